//! The dossiers that a node holds, within a limit on their size.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use crate::collections::SortedMap;
use crate::identity::PeerId;
use crate::night::{Dossier, NightId};
use crate::time::BlockTime;

/// The size limit of the dossiers that are kept: about four thousand usual nights. Above it, the
/// oldest night of the largest game gives way, and the node's own game last.
const MAX_BYTES: usize = if cfg!(test) { 64 << 10 } else { 8 << 20 };
/// The number of nights that are held of a game that only peers follow.
const RELAYED_NIGHTS: usize = 2;

#[derive(Clone, Debug)]
pub(super) struct Archive {
    own: PeerId,
    games: SortedMap<PeerId, GameRecords>,
    version: u64,
}

/// The dossiers of one game, each with its encoded size.
#[derive(Clone, Debug, Default)]
struct GameRecords {
    is_kept: bool,
    nights: SortedMap<BlockTime, (Dossier, usize)>,
    bytes: usize,
}

impl Archive {
    pub(super) const fn new(own: PeerId) -> Self {
        Self { own, games: SortedMap::new(), version: 0 }
    }

    pub(super) fn get(&self, night: NightId) -> Option<&Dossier> {
        self.games.get(&night.host)?.nights.get(&night.started).map(|(dossier, _)| dossier)
    }

    /// Lists a game's nights, oldest first.
    pub(super) fn nights_of(&self, host: PeerId) -> impl DoubleEndedIterator<Item = BlockTime> {
        self.games.get(&host).into_iter().flat_map(|game| game.nights.keys().copied())
    }

    pub(super) fn kept(&self) -> impl Iterator<Item = &Dossier> {
        let games = self.games.values().filter(|game| game.is_kept);
        games.flat_map(|game| game.nights.values()).map(|(dossier, _)| dossier)
    }

    pub(super) const fn version(&self) -> u64 {
        self.version
    }

    /// Keeps all nights of a game from now on.
    pub(super) fn keep(&mut self, host: PeerId) {
        let game = self.games.entry(host).or_default();
        if !core::mem::replace(&mut game.is_kept, true) && !game.nights.is_empty() {
            self.version += 1;
        }
    }

    /// Drops a game that is no longer followed, unless it has nights to keep.
    pub(super) fn release(&mut self, host: PeerId) {
        if self.games.get(&host).is_some_and(|game| !game.is_kept || game.nights.is_empty()) {
            self.games.remove(&host);
        }
    }

    /// Adds a verified dossier. Returns whether it was news.
    pub(super) fn merge(&mut self, dossier: &Dossier) -> bool {
        let NightId { host, started } = dossier.night();
        let game = self.games.entry(host).or_default();
        let merged = match game.nights.get(&started) {
            None => dossier.normalised(),
            Some((held, _)) => {
                let mut held = held.clone();
                if !held.merge(dossier) {
                    return false;
                }
                held
            }
        };
        let bytes = merged.encode().len();
        let replaced = game.nights.insert(started, (merged, bytes));
        game.bytes = game.bytes + bytes - replaced.map_or(0, |(_, bytes)| bytes);
        if game.is_kept {
            self.version += 1;
            self.make_room();
        } else if game.nights.len() > RELAYED_NIGHTS {
            game.drop_oldest();
        }
        true
    }

    fn make_room(&mut self) {
        loop {
            let kept = self.games.iter_mut().filter(|(_, game)| game.is_kept && game.bytes > 0);
            let mut total = 0;
            let kept = kept.inspect(|(_, game)| total += game.bytes);
            let largest = kept.max_by_key(|(host, game)| (**host != self.own, game.bytes));
            match largest {
                Some((_, game)) if total > MAX_BYTES => game.drop_oldest(),
                Some(_) | None => return,
            }
        }
    }
}

impl GameRecords {
    fn drop_oldest(&mut self) {
        self.bytes -= self.nights.pop_first().map_or(0, |(_, (_, bytes))| bytes);
    }
}
