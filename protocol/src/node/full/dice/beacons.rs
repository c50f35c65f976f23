//! One beacon per dice key, and the coins that final rolls are waiting for.
//!
//! Only finalized keys get a beacon, because on another fork the same ID may name a different key.

use alloc::vec::Vec;

use crate::beacon::{self, Beacon, Coin, CoinProof, CoinShare, DiceKeyId, ShareSecret};
use crate::block::{BlockHash, ValidatorIndex, View};
use crate::chain::{Chain, PendingRoll, State, TableId};
use crate::collections::{SortedMap, SortedSet};
use crate::craps::{Dice, Round};
use crate::event::Notice;
use crate::time::Time;

#[derive(Debug, Default)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub(super) struct Beacons {
    /// One for each dice key that is in use or that a roll is waiting for.
    by_key: SortedMap<DiceKeyId, Beacon>,
    /// This validator's shares of keys that are not in use yet.
    future_shares: SortedMap<DiceKeyId, ShareSecret>,
    /// Known coins whose rolls are not yet settled in a final block.
    coins: SortedMap<View, (Coin, CoinProof)>,
    /// The views of final rolls that are waiting for their coin, each with its dice key.
    rolling: SortedMap<View, DiceKeyId>,
    /// Known dice that are reported only with their settlement, because a redraw could replace
    /// them.
    withheld: SortedMap<TableId, (PendingRoll, Dice)>,
    /// Cleared when the finalized state, `rolling` or `coins` changes.
    is_current: bool,
}

impl Beacons {
    /// Passes an input to the beacon of `key`, if there is one, and returns that beacon.
    pub(super) fn handle(
        &mut self,
        now: Time,
        key: DiceKeyId,
        input: beacon::Input,
    ) -> Option<&Beacon> {
        let beacon = self.by_key.get_mut(&key)?;
        beacon.handle(now, input);
        Some(beacon)
    }

    #[cfg(any(test, feature = "simulation"))]
    pub(super) fn all(&self) -> impl Iterator<Item = &Beacon> {
        self.by_key.values()
    }

    pub(super) fn handle_all(&mut self, now: Time, input: beacon::Input) {
        self.by_key.values_mut().for_each(|beacon| beacon.handle(now, input));
    }

    pub(super) fn hurry(&mut self, now: Time) {
        self.by_key.values_mut().for_each(|beacon| beacon.hurry(now));
    }

    pub(super) fn set_unicast(&mut self, now: Time, key: DiceKeyId, view: View, is_unicast: bool) {
        if let Some(beacon) = self.by_key.get_mut(&key) {
            beacon.set_unicast(now, view, is_unicast);
        }
    }

    pub(super) fn poll(&mut self) -> Option<(DiceKeyId, beacon::Output)> {
        self.by_key.iter_mut().find_map(|(key, beacon)| Some((*key, beacon.poll()?)))
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.by_key.values().filter_map(Beacon::deadline).min()
    }

    pub(super) const fn invalidate(&mut self) {
        self.is_current = false;
    }

    /// Creates beacons for the keys that `state` uses or that rolls are waiting for, and drops the
    /// others. `view` is the current view.
    pub(super) fn update_keys(
        &mut self,
        now: Time,
        state: &State,
        view: View,
        create: impl Fn(DiceKeyId) -> Beacon,
    ) {
        if self.is_current {
            return;
        }
        let epoch = state.meta().epoch;
        let mut wanted: SortedSet<DiceKeyId> = pending_rolls(state).into_values().collect();
        wanted.extend(state.meta().dice_key.map(|version| DiceKeyId { epoch, version }));
        // These beacons have not been informed yet that their rolls are settled.
        wanted.extend(self.rolling.values());
        self.by_key.retain(|key, _| wanted.contains(key));
        for key in wanted {
            if !self.by_key.contains_key(&key) {
                let mut beacon = create(key);
                if let Some(secret) = self.future_shares.remove(&key) {
                    beacon.adopt(secret);
                }
                self.future_shares.retain(|other, _| other.epoch >= key.epoch);
                beacon.handle(now, beacon::Input::Entered { view });
                self.by_key.insert(key, beacon);
            }
        }
    }

    /// Informs the beacons which final rolls are waiting for a coin. Returns `None` if nothing has
    /// changed since the last call; otherwise whether the rolls did, and the new rolls with known
    /// dice.
    pub(super) fn update_rolls(&mut self, now: Time, state: &State) -> Option<(bool, Vec<Notice>)> {
        if self.is_current {
            return None;
        }
        let (pending, mut notices) = (pending_rolls(state), Vec::new());
        // If they changed, the next pass drops the beacons that only settled rolls needed.
        self.is_current = pending == self.rolling;
        if !self.is_current {
            let before = core::mem::replace(&mut self.rolling, pending.clone());
            for (view, key) in before.iter().filter(|(view, _)| !pending.contains_key(view)) {
                self.handle(now, *key, beacon::Input::Recorded { view: *view });
            }
            for (view, key) in pending.into_iter().filter(|(view, _)| !before.contains_key(view)) {
                self.handle(now, key, beacon::Input::Final { view });
                notices.extend(self.rolled(state, view));
            }
        }
        Some((!self.is_current, notices))
    }

    /// Drops the coins of final views that no roll is waiting for.
    pub(super) fn prune_coins(&mut self, finalized: View) {
        self.coins.retain(|view, _| *view > finalized || self.rolling.contains_key(view));
    }

    /// Stores a coin. Returns the dice of the final rolls that were waiting for it.
    pub(super) fn add_coin(&mut self, state: &State, proof: CoinProof, coin: Coin) -> Vec<Notice> {
        let view = proof.view;
        self.coins.insert(view, (coin, proof));
        self.invalidate();
        if self.rolling.contains_key(&view) { self.rolled(state, view) } else { Vec::new() }
    }

    pub(super) fn has_coin(&self, view: View) -> bool {
        self.coins.contains_key(&view)
    }

    /// Whether a known coin settles a roll that is still pending at `tip`.
    pub(super) fn has_coin_to_record(&self, chain: &Chain, tip: &BlockHash) -> bool {
        !self.coins.is_empty() && chain.unrecorded(tip).iter().any(|view| self.has_coin(*view))
    }

    pub(super) fn coin_proofs(&self) -> Vec<CoinProof> {
        self.coins.values().map(|(_, proof)| proof.clone()).collect()
    }

    /// Stores this validator's secret share of a key.
    pub(super) fn add_secret(&mut self, key: DiceKeyId, secret: ShareSecret) {
        match self.by_key.get_mut(&key) {
            Some(beacon) => beacon.adopt(secret),
            None => {
                self.future_shares.insert(key, secret);
            }
        }
    }

    #[cfg(feature = "simulation")]
    pub(super) fn has_secret(&self, key: DiceKeyId) -> Option<bool> {
        self.by_key.get(&key).map(Beacon::has_secret)
    }

    #[cfg(feature = "simulation")]
    pub(super) fn has_own_share(&self, key: DiceKeyId, view: View) -> Option<bool> {
        if !self.rolling.contains_key(&view) {
            return None;
        }
        let beacon = self.by_key.get(&key)?;
        Some(beacon.share_to_serve(view).is_some())
    }

    pub(super) fn shares(&self, key: DiceKeyId, view: View) -> Vec<(ValidatorIndex, CoinShare)> {
        self.by_key.get(&key).map(|beacon| beacon.known_shares(view)).unwrap_or_default()
    }

    /// R1: returns this node's share for the rolls in `block`, to attach to its finalize vote.
    /// Returns `None` if their key is not final here yet; the share is then released under R2.
    pub(super) fn vote_for_rolls(
        &mut self,
        now: Time,
        chain: &Chain,
        view: View,
        block: &BlockHash,
    ) -> Option<(DiceKeyId, CoinShare)> {
        let (key, hash) = chain.roll_key(block)?;
        // The block is not final, so on its fork this ID may name another key than the beacon's.
        if chain.state().dice_key(key.epoch, key.version)?.hash() != hash {
            return None;
        }
        // Just after a start, the secret is not open yet. The share must then not count as sent.
        if !self.by_key.get(&key)?.has_secret() {
            return None;
        }
        Some((key, self.handle(now, key, beacon::Input::Voted { view })?.attachment(view)?))
    }

    /// Returns the dice of a view's final rolls, if its coin is known and no redraw is possible.
    fn rolled(&mut self, state: &State, view: View) -> Vec<Notice> {
        let Some((coin, _)) = self.coins.get(&view) else { return Vec::new() };
        let mut notices = Vec::new();
        for roll in state.meta().awaiting_coins().filter(|roll| roll.view == view) {
            let dice = Dice::from_bytes(coin.dice_bytes(roll.table.0, roll.round.0));
            if state.may_redraw(roll) {
                self.withheld.insert(roll.table, (*roll, dice));
            } else {
                notices.push(notice(roll, dice));
            }
        }
        notices
    }

    /// Returns the withheld dice of the rolls that a final block has `settled`, leading to `state`.
    pub(super) fn release(
        &mut self,
        state: &State,
        settled: &[(TableId, Round, Dice)],
    ) -> Vec<Notice> {
        let mut notices = Vec::new();
        let meta = state.meta();
        self.withheld.retain(|table, (roll, dice)| {
            // A roll from an earlier epoch was redrawn (F3, F4). Its first dice are void, even if
            // the new ones happen to match.
            if roll.epoch == meta.epoch && settled.contains(&(*table, roll.round, *dice)) {
                notices.push(notice(roll, *dice));
            }
            meta.awaiting_coins().any(|pending| pending == roll)
        });
        notices
    }
}

const fn notice(roll: &PendingRoll, dice: Dice) -> Notice {
    Notice::Rolled { table: roll.table, round: roll.round, dice, view: roll.view }
}

/// Returns the views of the rolls that are waiting for a coin, each with its dice key.
fn pending_rolls(state: &State) -> SortedMap<View, DiceKeyId> {
    let rolls = state.meta().awaiting_coins();
    rolls
        .map(|roll| (roll.view, DiceKeyId { epoch: roll.epoch, version: roll.key_version }))
        .collect()
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::block::Header;
    use crate::chain::Operation;
    use crate::craps::{Bet, Chips};
    use crate::testing::{TestChain, quick_rules};
    use crate::wire::Text;

    #[test]
    fn coin_reveals_only_the_rolls_of_its_view() {
        let mut net = TestChain::new(1, 2);
        let (tables, round) = ([TableId(1), TableId(2)], Round(1));
        let mut nonces = [0, 0];
        let mut execute = |net: &mut TestChain, player: usize, operation| {
            nonces[player] += 1;
            net.chain.submit(net.sign(player, nonces[player], operation)).unwrap();
            // The block records no coin, so rolls keep waiting.
            let slot = net.tip.next(1000);
            let (body, commitments) = net.chain.build(&net.tip.hash, slot, vec![], false).unwrap();
            let header = net.header(net.tip, slot, commitments);
            net.commit(&Header { body: Header::body_hash(&body), ..header }, &body);
        };
        for table in tables {
            let (name, rules) = (Text::new("t").unwrap(), quick_rules());
            execute(&mut net, 0, Operation::OpenTable { name, rules, bank: Chips(5_000) });
            execute(&mut net, 1, Operation::Sit { table });
            execute(
                &mut net,
                1,
                Operation::Bet { table, round, bet: Bet::Pass, amount: Chips(10) },
            );
        }
        let views = tables.map(|table| {
            execute(&mut net, 1, Operation::Roll { table, round });
            net.tip.slot.view
        });

        let (state, mut beacons) = (net.state(), Beacons::default());
        beacons.update_rolls(Time::ZERO, state);
        let epoch = state.meta().epoch;
        for (table, view) in tables.into_iter().zip(views) {
            let proof = net.coin(view);
            let key = state.dice_key(epoch, 0).unwrap();
            let coin = proof.verify(key, net.genesis.network(), epoch).unwrap();
            let dice = Dice::from_bytes(coin.dice_bytes(table.0, round.0));
            let expected = vec![Notice::Rolled { table, round, dice, view }];
            assert_eq!(beacons.add_coin(state, proof, coin), expected);
        }
    }
}
