//! A light node's chat. Full nodes broadcast its lines, and send it those of the tables where it is
//! seated or that it owns.

use alloc::vec::Vec;

use super::LightNode;
use crate::chat::{Line, Room, SignedLine, Verdict, Words};
use crate::event::{CommandId, Fault, LinkId, Notice, Refusal};
use crate::node::common::chat::Output;
use crate::node::common::packet::Packet;
use crate::time::BlockTime;

impl LightNode {
    /// Returns the latest lines in a room, oldest first.
    pub fn lines(&self, room: Room) -> impl Iterator<Item = &Line> {
        self.messenger.lines(room)
    }

    /// Sends a line. Full nodes drop it if the player is neither seated at the table nor its owner.
    pub(super) fn send_chat(&mut self, room: Room, words: Words) -> Result<CommandId, Refusal> {
        let at = self.wall_clock();
        let (id, line) = match room {
            Room::Peer(peer) => self.messenger.send_direct(self.now, at, peer, words)?,
            Room::Table(table) => {
                let (signed, line) = self.messenger.post(self.now, at, table, words)?;
                let (id, packet) = (signed.id(), Packet::Chat(signed));
                for link in self.peers.keys().copied().collect::<Vec<_>>() {
                    self.unicast(link, &packet);
                }
                (id, line)
            }
        };
        self.notify(Notice::Said { room, line });
        Ok(id)
    }

    /// Handles a line from a peer, which is trusted to check that the author may post at the table.
    pub(super) fn on_chat(&mut self, link: LinkId, line: &SignedLine) {
        if line.author().peer == self.signer.peer() {
            return;
        }
        match self.messenger.receive(self.now, self.wall_clock(), link, line) {
            Verdict::News(received) => {
                self.notify(Notice::Said { room: Room::Table(line.table()), line: received });
            }
            // Every peer sends a copy.
            Verdict::Idle => {}
            Verdict::Forged => self.penalise(link, Fault::BadSignature),
        }
    }

    pub(super) fn drain_messenger(&mut self) {
        let at = self.wall_clock();
        while let Some(output) = self.messenger.poll(self.now, || at) {
            match output {
                Output::Send(link, parcel) => self.unicast(link, &Packet::Letter(parcel)),
                Output::Notify(notice) => self.notify(notice),
                Output::Penalise(link, fault) => self.penalise(link, fault),
                Output::Charge(..) => {}
            }
        }
    }

    /// Returns the wall clock, or the newest header's time if the driver has not supplied one.
    fn wall_clock(&self) -> BlockTime {
        let Some((time, read_at)) = self.clock else {
            return self.follower.tip().map_or(self.follower.genesis().time, |tip| tip.time);
        };
        time.plus_millis(u64::try_from(self.now.since(read_at).as_millis()).unwrap_or(u64::MAX))
    }
}
