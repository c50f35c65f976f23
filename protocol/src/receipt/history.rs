//! The roll history of a chain, derived from the throws and coins in its blocks.

use alloc::vec::Vec;

use super::rolls::throw;
use crate::beacon::CoinId;
use crate::block::{Header, View};
use crate::chain::{Body, PENDING_ROLLS, TableId};
use crate::collections::SortedMap;
use crate::craps::{Dice, Round};
use crate::wire::Hash;

/// Follows finalized blocks and reports the dice of each roll as it is settled. It verifies
/// neither finality nor coin shares; use a [`Receipt`](super::Receipt) where proof is needed.
#[derive(Debug, Default)]
pub struct History {
    /// The versions of the chain's dice keys, by their hashes.
    keys: SortedMap<Hash, u32>,
    /// The active dice key after the previous block; the next block's rolls use it.
    in_force: Hash,
    /// Rolls without a coin, oldest first; at most [`PENDING_ROLLS`], evicting the oldest.
    pending: Vec<UnsettledRoll>,
    /// The newest roll of each table: one entry for each table that was ever rolled.
    newest: SortedMap<TableId, Round>,
    /// The views of those that are not settled, even if their dice key is unknown.
    rolling: SortedMap<TableId, View>,
}

/// A roll that waits for its coin.
#[derive(Clone, Copy, Debug)]
struct UnsettledRoll {
    coin: CoinId,
    table: TableId,
    round: Round,
}

impl History {
    /// Starts at the first block, given the hash of the dice key that is active after genesis.
    pub fn new(dice_key: Hash) -> Self {
        Self { in_force: dice_key, ..Self::default() }
    }

    /// Registers the version of the dice key with this hash.
    pub fn know(&mut self, key: Hash, version: u32) {
        self.keys.insert(key, version);
    }

    /// Processes the next finalized block and returns the rolls that it settles.
    pub fn note(&mut self, header: &Header, body: &Body) -> Vec<(TableId, Round, Dice)> {
        let mut settled = Vec::new();
        for proof in body.coins.iter() {
            let (due, later): (Vec<_>, Vec<_>) =
                self.pending.iter().copied().partition(|roll| roll.coin.view == proof.view);
            let coin = due.first().and_then(|roll| proof.combine(&roll.coin));
            self.pending = later;
            self.rolling.retain(|_, view| *view != proof.view);
            for UnsettledRoll { table, round, .. } in due {
                let dice = |bytes| (table, round, Dice::from_bytes(bytes));
                settled.extend(coin.map(|coin| dice(coin.dice_bytes(table.0, round.0))));
            }
        }
        for (table, round, _) in body.items().filter_map(|item| throw(&item)) {
            let is_redraw = self.rolling.insert(table, header.view).is_some();
            if is_redraw {
                self.pending.retain(|roll| roll.table != table);
            }
            // A table's first roll is round 1; a house throw does not state its round.
            let round = match (round, self.newest.get(&table)) {
                (Some(stated), _) => stated,
                (None, Some(newest)) if is_redraw => *newest,
                (None, Some(newest)) => newest.next(),
                (None, None) => Round(1),
            };
            self.newest.insert(table, round);
            let Some(key_version) = self.keys.get(&self.in_force).copied() else { continue };
            let Header { network, epoch, view, .. } = *header;
            if self.pending.len() == PENDING_ROLLS {
                self.pending.remove(0);
            }
            let coin = CoinId { network, epoch, key_version, view };
            self.pending.push(UnsettledRoll { coin, table, round });
        }
        self.in_force = header.commitments.dice_key;
        settled
    }
}
