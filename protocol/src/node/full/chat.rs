//! Chat: direct messages to one peer, and lines at tables. None of it touches the chain.

use alloc::vec::Vec;

use crate::chain::TableId;
use crate::chat::{Line, Room, SignedLine, TooMuch, Verdict, Words};
use crate::craps::Player;
use crate::event::{CommandId, Fault, LinkId, Notice, Refusal};
use crate::identity::{Context, Epoch, PeerId};
use crate::mesh::Attempt;
use crate::mesh::direct::{self, MessageId};
use crate::node::Node;
use crate::node::common::packet::Packet;
use crate::wire::{Hash, List, decode, encode};

/// The text of a direct message.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(crate) enum Content {
    /// A line for people.
    Words(Words),
}

impl Node {
    /// The latest lines in a room, oldest first.
    pub fn lines(&self, room: Room) -> impl Iterator<Item = &Line> {
        self.chat.lines(room)
    }

    /// Says something as this node's player.
    pub(crate) fn say(&mut self, room: Room, words: Words) -> Result<CommandId, Refusal> {
        match room {
            Room::Table(table) => self.say_at(table, words),
            Room::Peer(peer) => self.write(peer, words),
        }
    }

    fn say_at(&mut self, table: TableId, words: Words) -> Result<CommandId, Refusal> {
        let own = self.address.peer;
        if !self.may_speak(table, own) {
            return Err(Refusal::NotAtTable);
        }
        let (at, context) = (self.wall_clock(), self.talk_context());
        let speaker = (&self.keypair, self.address, &context);
        let (signed, line) = self.chat.say(self.now, at, speaker, table, words)?;
        let id = signed.id();
        self.bring_to_light_nodes(&signed);
        self.broadcast(&Packet::Chat(signed), Attempt::default());
        self.notify(Notice::Said { room: Room::Table(table), line });
        Ok(id)
    }

    fn write(&mut self, peer: PeerId, words: Words) -> Result<CommandId, Refusal> {
        let own = self.address.peer;
        if peer == own {
            return Err(Refusal::ToOneself);
        }
        let text = List::new(encode(&Content::Words(words.clone())));
        let text = text.expect("a direct message has room for a line");
        let at = self.wall_clock();
        self.chat.affords(self.now)?;
        let submitted = self.direct.submit(self.now, peer, text);
        let id = submitted.map_err(|direct::Full| Refusal::TooManyLetters)?;
        let line = self.chat.write(self.now, at, own, peer, words)?;
        self.notify(Notice::Said { room: Room::Peer(peer), line });
        Ok(command_id(id))
    }

    /// Whether somebody has a seat at a table or owns it, in the final state of this node.
    fn may_speak(&self, table: TableId, peer: PeerId) -> bool {
        let Some(entry) = self.chain.state().table(table) else { return false };
        let mut seats = entry.table.seats().iter();
        entry.owner == peer || seats.any(|seat| seat.player == Player(peer.0))
    }

    /// A neighbour sent a line. If its author may not speak at the table, this node may be behind, and
    /// takes the line later.
    pub(crate) fn on_chat(&mut self, link: LinkId, line: &SignedLine) {
        let author = line.author();
        if author.peer == self.address.peer {
            // This node's own line comes back.
            return self.spend(link, 1);
        }
        if !self.may_speak(line.table(), author.peer) {
            self.forget();
            return self.spend(link, 1);
        }
        let (at, context) = (self.wall_clock(), self.talk_context());
        match self.chat.judge(self.now, at, link, line, &context) {
            Verdict::News(heard) => {
                self.notify(Notice::Said { room: Room::Table(line.table()), line: heard });
                self.bring_to_light_nodes(line);
                if self.gossip.is_none() && self.light_links.contains_key(&link) {
                    // A light node tells its neighbours only.
                    self.broadcast(&Packet::Chat(line.clone()), Attempt::default());
                } else {
                    self.relay();
                }
            }
            Verdict::Idle => self.spend(link, 1),
            Verdict::Forged => self.penalise(link, Fault::BadSignature),
        }
    }

    /// Light nodes get no gossip, but what is said where their players may speak.
    fn bring_to_light_nodes(&mut self, line: &SignedLine) {
        let links = self.light_links.keys().copied();
        let (author, table) = (line.author().peer, line.table());
        let hears = |link: &LinkId| {
            let peer = self.mesh.peer(*link);
            peer.is_some_and(|peer| peer != author && self.may_speak(table, peer))
        };
        for link in links.filter(hears).collect::<Vec<_>>() {
            self.unicast(link, &Packet::Chat(line.clone()));
        }
    }

    pub(crate) fn tell_direct(&mut self, input: direct::Input) {
        self.direct.handle(self.now, input);
    }

    pub(crate) fn on_direct(&mut self, output: direct::Output) {
        match output {
            direct::Output::Send { link, parcel } => self.unicast(link, &Packet::Letter(parcel)),
            direct::Output::Deliver { from, message } => {
                match decode(&message, message.len()) {
                    Ok(Content::Words(words)) => self.on_words(from, words),
                    // Its author's fault, and not that of the neighbour that brought it.
                    Err(_) => {}
                }
            }
            direct::Output::Arrived { to, id } => {
                self.notify(Notice::Delivered { id: command_id(id), to });
            }
            direct::Output::Lost { to, id } => {
                self.notify(Notice::Undelivered { id: command_id(id), to });
            }
            direct::Output::Blame { link, fault } => self.penalise(link, fault),
            direct::Output::Spend { link, work } => self.spend(link, work),
        }
    }

    fn on_words(&mut self, from: PeerId, words: Words) {
        let at = self.wall_clock();
        if let Ok(line) = self.chat.hear(self.now, at, from, words) {
            self.notify(Notice::Said { room: Room::Peer(from), line });
        }
    }

    const fn talk_context(&self) -> Context {
        Context { network: self.chain.network(), epoch: Epoch(0) }
    }
}

/// The id of the command that sent a direct message.
pub(crate) fn command_id(id: MessageId) -> CommandId {
    Hash::of("bitcraps 2026 letter", &id)
}

impl From<TooMuch> for Refusal {
    fn from(TooMuch: TooMuch) -> Self {
        Self::TooMuchTalk
    }
}
