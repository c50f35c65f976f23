//! The chat of a light node. Full nodes pass its lines on, and bring it those of the tables where it
//! has a seat or that it owns.

use alloc::vec::Vec;

use crate::chain::TableId;
use crate::chat::{Line, Room, SignedLine, Verdict, Words};
use crate::event::{CommandId, Fault, LinkId, Notice, Refusal};
use crate::identity::{Address, Context, Epoch, PeerId};
use crate::mesh::direct;
use crate::node::common::packet::Packet;
use crate::node::full::chat::{Content, command_id};
use crate::node::light::LightNode;
use crate::time::BlockTime;
use crate::wire::{List, decode, encode};

impl LightNode {
    /// The latest lines in a room, oldest first.
    pub fn lines(&self, room: Room) -> impl Iterator<Item = &Line> {
        self.chat.lines(room)
    }

    /// Says something as this node's player. At a table where the player has no seat, and that they
    /// do not own, nobody hears it.
    pub(crate) fn say(&mut self, room: Room, words: Words) -> Result<CommandId, Refusal> {
        match room {
            Room::Table(table) => self.say_at(table, words),
            Room::Peer(peer) => self.write(peer, words),
        }
    }

    fn say_at(&mut self, table: TableId, words: Words) -> Result<CommandId, Refusal> {
        let (at, context) = (self.wall_clock(), self.talk_context());
        let speaker = (&self.keypair, self.address, &context);
        let (signed, line) = self.chat.say(self.now, at, speaker, table, words)?;
        let id = signed.id();
        let packet = Packet::Chat(signed);
        for link in self.links().collect::<Vec<_>>() {
            self.unicast(link, &packet);
        }
        self.notify(Notice::Said { room: Room::Table(table), line });
        Ok(id)
    }

    fn write(&mut self, peer: PeerId, words: Words) -> Result<CommandId, Refusal> {
        let Address { peer: own, .. } = self.address;
        if peer == own {
            return Err(Refusal::ToOneself);
        }
        let text = List::new(encode(&Content::Words(words.clone())));
        let text = text.expect("a direct message has room for a line");
        self.chat.affords(self.now)?;
        let submitted = self.direct.submit(self.now, peer, text);
        let id = submitted.map_err(|direct::Full| Refusal::TooManyLetters)?;
        let line = self.chat.write(self.now, self.wall_clock(), own, peer, words)?;
        self.notify(Notice::Said { room: Room::Peer(peer), line });
        Ok(command_id(id))
    }

    /// A neighbour brings a line. Whether its author may speak at the table is the neighbour's to know.
    pub(crate) fn on_chat(&mut self, link: LinkId, line: &SignedLine) {
        if line.author().peer == self.address.peer {
            return;
        }
        let (at, context) = (self.wall_clock(), self.talk_context());
        match self.chat.judge(self.now, at, link, line, &context) {
            Verdict::News(heard) => {
                self.notify(Notice::Said { room: Room::Table(line.table()), line: heard });
            }
            // Every neighbour brings it.
            Verdict::Idle => {}
            Verdict::Forged => self.penalise(link, Fault::BadSignature),
        }
    }

    pub(crate) fn tell_direct(&mut self, input: direct::Input) {
        self.direct.handle(self.now, input);
    }

    pub(crate) fn on_direct(&mut self, output: direct::Output) {
        match output {
            direct::Output::Send { link, parcel } => self.unicast(link, &Packet::Letter(parcel)),
            direct::Output::Deliver { from, message } => {
                let at = self.wall_clock();
                // What cannot be read is its author's fault, and not the neighbour's.
                if let Ok(Content::Words(words)) = decode(&message, message.len())
                    && let Ok(line) = self.chat.hear(self.now, at, from, words)
                {
                    self.notify(Notice::Said { room: Room::Peer(from), line });
                }
            }
            direct::Output::Arrived { to, id } => {
                self.notify(Notice::Delivered { id: command_id(id), to });
            }
            direct::Output::Lost { to, id } => {
                self.notify(Notice::Undelivered { id: command_id(id), to });
            }
            direct::Output::Blame { link, fault } => self.penalise(link, fault),
            direct::Output::Spend { .. } => {}
        }
    }

    /// The wall clock, or the time of the newest header if nobody told it.
    fn wall_clock(&self) -> BlockTime {
        let Some((time, told)) = self.clock else { return self.status().time };
        let elapsed = u64::try_from(self.now.since(told).as_millis()).unwrap_or(u64::MAX);
        time.plus_millis(elapsed)
    }

    fn talk_context(&self) -> Context {
        Context { network: self.follower().genesis().network(), epoch: Epoch(0) }
    }
}
