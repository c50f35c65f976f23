//! A light node's chat. Full nodes broadcast its lines, and send it those of the tables where it is
//! seated, that it owns or that it has subscribed to.

use alloc::vec::Vec;

use super::Light;
use crate::block::Height;
use crate::chain::{StateEntry, StateKey, TableId};
use crate::chat::{Line, ROOMS, Room, SignedLine, Verdict, Words};
use crate::collections::SortedMap;
use crate::event::{CommandError, CommandId, Fault, LinkId, Notice};
use crate::identity::PeerId;
use crate::light::{Proven, Query};
use crate::node::common::chat::{Output, silenced};
use crate::node::common::packet::Packet;
use crate::time::BlockTime;

/// The number of blocks for which a proven table's mutes apply. An unmute is seen only if the table
/// is queried again, so after that the node relies on its peers' check.
const MUTE_BLOCKS: u64 = 32;

/// The muted and removed players of up to [`ROOMS`] proven tables; the oldest proof is evicted.
#[derive(Clone, Debug, Default)]
pub(super) struct Mutes(SortedMap<TableId, (Height, Vec<PeerId>)>);

impl Mutes {
    pub(super) fn note(&mut self, query: &Query, proven: &Proven) {
        let (Query::Entry(StateKey::Table(id)), Proven::Entry(header, entry)) = (query, proven)
        else {
            return;
        };
        self.0.remove(id);
        let Some(StateEntry::Table(entry)) = entry.as_deref() else { return };
        let players: Vec<PeerId> = silenced(&entry.table).collect();
        if !players.is_empty() {
            self.0.insert(*id, (header.height, players));
        }
        if self.0.len() > ROOMS
            && let Some((&oldest, _)) = self.0.iter().min_by_key(|(_, (height, _))| *height)
        {
            self.0.remove(&oldest);
        }
    }

    fn covers(&self, table: TableId, peer: PeerId, now: Height) -> bool {
        self.0.get(&table).is_some_and(|(proven, players)| {
            now.0.saturating_sub(proven.0) <= MUTE_BLOCKS && players.contains(&peer)
        })
    }
}

impl Light {
    pub(in crate::node) fn lines(&self, room: Room) -> impl Iterator<Item = &Line> {
        self.messenger.lines(room)
    }

    /// Sends a line. Full nodes drop it if the player is neither seated at the table nor its owner.
    pub(super) fn send_chat(
        &mut self,
        room: Room,
        words: Words,
    ) -> Result<CommandId, CommandError> {
        let at = self.wall_clock();
        let (id, line) = match room {
            Room::Peer(peer) => self.messenger.send_direct(self.now, at, peer, words)?,
            Room::Table(table) if self.is_silenced(table, self.signer.peer()) => {
                return Err(CommandError::Muted);
            }
            Room::Table(table) => {
                let finalized = self.finalized_time();
                let (signed, line) = self.messenger.post(self.now, at, finalized, table, words)?;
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

    fn is_silenced(&self, table: TableId, peer: PeerId) -> bool {
        self.mutes.covers(table, peer, self.follower.height())
    }

    /// Handles a line from a peer, which is trusted to check that the author may post at the table.
    pub(super) fn on_chat(&mut self, link: LinkId, line: &SignedLine) {
        let author = line.author().peer;
        if author == self.signer.peer() || self.is_silenced(line.table(), author) {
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

    /// Routes the messenger's outputs. Returns whether there were any.
    pub(super) fn drain_messenger(&mut self) -> bool {
        let (at, mut has_output) = (self.wall_clock(), false);
        while let Some(output) = self.messenger.poll(self.now, || at) {
            has_output = true;
            match output {
                Output::Send(link, direct_message) => {
                    self.unicast(link, &Packet::Letter(direct_message))
                }
                Output::Notify(notice) => self.notify(notice),
                Output::Penalise(link, fault) => self.penalise(link, fault),
                Output::Charge(..) => {}
            }
        }
        has_output
    }

    fn finalized_time(&self) -> BlockTime {
        self.follower.tip().map_or(self.follower.genesis().time, |tip| tip.time)
    }

    /// Returns the wall clock, or the newest header's time if the driver has not supplied one.
    fn wall_clock(&self) -> BlockTime {
        let Some((time, read_at)) = self.clock else { return self.finalized_time() };
        time.plus_millis(u64::try_from(self.now.since(read_at).as_millis()).unwrap_or(u64::MAX))
    }
}
