//! Allowances: per-account rate limits on the growth of every node's journal.
//!
//! Each chip in an account earns [`CHIP_RATE`] bytes per second, accumulating for up to
//! [`SAVED_MS`]. An exhausted account falls back to a small shared allowance. Income is linear in
//! chips, and unspent bytes move with transferred chips, so more accounts gain nothing.
//!
//! This is a leader's policy, not a rule: it delays transactions, and makes no block invalid. Nodes
//! derive allowances from the blocks and their times, so they nearly agree. A restart refills them.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;

use super::overlay::Delta;
use super::state::{State, StateEntry, StateKey};
use crate::collections::SortedMap;
use crate::craps::Chips;
use crate::identity::PeerId;
use crate::time::BlockTime;

/// The bytes per second that one chip earns.
pub(super) const CHIP_RATE: u64 = 4;

/// The maximum time for which an allowance accumulates.
pub(super) const SAVED_MS: u64 = 3_600_000;

/// The refill rate of the shared allowance, in bytes per second.
pub(super) const SHARED_RATE: u64 = 1000;

/// The capacity of the shared allowance, in bytes.
pub(super) const SHARED_SAVED: i64 = 256_000;

/// Maximum time beyond the parent block's for which a leader's clock may refill allowances. It
/// exceeds the lag of block time on an idle network.
pub(super) const REFILL_AHEAD_MS: u64 = 25_000;

/// Maximum debt of the shared allowance, which leaders without this policy can cause. It outlasts
/// [`REFILL_AHEAD_MS`], so that a leader whose clock is ahead sees it too.
const SHARED_DEBT: i64 = 32_000;

/// The bytes by which one block may overdraw the shared allowance: a few senders' turns.
const SHARED_OVERDRAFT: i64 = 600;

/// The journal bytes of a block without transactions, with four validators.
pub(super) const BLOCK_BYTES: u64 = 1200;

/// Maximum number of empty blocks charged to the next block's senders: as many as a transaction can
/// cause by waiting for a nonce, for agreed time or for a coin.
pub(super) const CHARGED_EMPTY_BLOCKS: u64 = 4;

/// Minimum wait for an allowance, so that checks stay rare while time stands still.
const MIN_WAIT_MS: u64 = 20;

/// Maximum number of tracked accounts. All others are treated as having a full allowance.
const TRACKED: usize = 16 * 1024;

/// The allowances after the finalized block.
#[derive(Clone, Debug)]
pub(super) struct Allowances {
    accounts: SortedMap<PeerId, Tracked>,
    shared: SharedAllowance,
}

/// The allowance to which exhausted accounts fall back.
#[derive(Clone, Copy, Debug)]
struct SharedAllowance {
    /// Saved bytes, negative for a debt.
    saved: i64,
    /// When they were counted.
    since: BlockTime,
}

/// The allowance of one account.
#[derive(Clone, Copy, Debug)]
struct Tracked {
    /// Saved bytes, negative for a debt.
    saved: i64,
    /// When they were counted.
    since: BlockTime,
    /// The balance at that time, so that [`Allowances::trim`] need not read the state.
    chips: Chips,
}

/// A transaction or a roll by the house, and who pays for it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Usage {
    pub(super) payer: PeerId,
    pub(super) bytes: u64,
    pub(super) payment: Option<Payment>,
}

/// A transfer of chips, which carries a proportional part of the payer's allowance.
#[derive(Clone, Copy, Debug)]
pub(super) struct Payment {
    pub(super) to: PeerId,
    pub(super) amount: Chips,
    /// The payer's balance afterwards.
    pub(super) left: Chips,
}

/// The allowance from which a transaction can be paid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Funding {
    Own,
    Shared,
}

/// The charges for one block.
#[derive(Clone, Debug, Default)]
pub(super) struct Bill {
    time: BlockTime,
    own: SortedMap<PeerId, u64>,
    shared: u64,
    payments: Vec<(PeerId, Payment)>,
}

/// The allowances that are left for the next block, and that block's bill.
pub(super) struct Budget<'a> {
    allowances: &'a Allowances,
    state: &'a State,
    /// The bills of its ancestors that are not final yet.
    unpaid: Vec<&'a Bill>,
    bill: Bill,
}

/// The allowances that a bill changes. Each account is read from the state once.
struct Changes<'a> {
    allowances: &'a Allowances,
    before: &'a State,
    time: BlockTime,
    loaded: SortedMap<PeerId, Tracked>,
}

impl Default for Allowances {
    fn default() -> Self {
        let shared = SharedAllowance { saved: SHARED_SAVED, since: BlockTime::default() };
        Self { accounts: SortedMap::new(), shared }
    }
}

impl Allowances {
    /// The budget for a block at `time`. `state` is the finalized one.
    pub(super) fn budget<'a>(
        &'a self,
        state: &'a State,
        unpaid: Vec<&'a Bill>,
        time: BlockTime,
    ) -> Budget<'a> {
        Budget { allowances: self, state, unpaid, bill: Bill { time, ..Bill::default() } }
    }

    /// Applies the bill of a final block that makes the changes `delta` to the state `before`.
    pub(super) fn pay(&mut self, bill: &Bill, before: &State, delta: &Delta) {
        let time = bill.time;
        let mut changes = Changes { allowances: self, before, time, loaded: SortedMap::new() };
        for (peer, bytes) in &bill.own {
            let payer = changes.of(*peer);
            payer.saved = payer.saved.saturating_sub_unsigned(*bytes);
        }
        for (from, Payment { to, amount, left }) in &bill.payments {
            let payer = changes.of(*from);
            let whole = i128::from(amount.0) + i128::from(left.0);
            let part = i128::from(payer.saved) * i128::from(amount.0) / whole;
            let part = i64::try_from(part).unwrap_or(0);
            let part = part.clamp(-earned(*amount, REFILL_AHEAD_MS), earned(*amount, SAVED_MS));
            payer.saved -= part;
            let payee = changes.of(*to);
            payee.saved = payee.saved.saturating_add(part);
        }
        let mut owed = bill.shared;
        for (key, after) in &delta.entries {
            let StateKey::Account(peer) = key else { continue };
            // Savings are fixed before balances change: chips that arrive have earned nothing here.
            let account = changes.of(*peer);
            let left = after.as_ref().map_or(Chips::ZERO, StateEntry::chips);
            // A debt whose chips have left would never be repaid, so the shared allowance takes it.
            if after.is_some() && left < account.chips {
                let least = -earned(left, REFILL_AHEAD_MS);
                owed += account.saved.saturating_sub(least).min(0).unsigned_abs();
                account.saved = account.saved.max(least);
            }
            account.chips = left;
        }
        let changed = changes.loaded;
        self.accounts.extend(changed);
        let shared = self.shared(time).saturating_sub_unsigned(owed).max(-SHARED_DEBT);
        self.shared = SharedAllowance { saved: shared, since: time.max(self.shared.since) };
    }

    /// Stops tracking the accounts closest to a full allowance, once there are too many.
    pub(super) fn trim(&mut self, time: BlockTime) {
        if self.accounts.len() <= TRACKED {
            return;
        }
        let missing = |account: &Tracked| {
            earned(account.chips, SAVED_MS).saturating_sub(account.saved_at(account.chips, time))
        };
        let mut order: Vec<_> =
            self.accounts.iter().map(|(peer, account)| (missing(account), *peer)).collect();
        // A quarter goes at once, so that few blocks pay for this scan.
        let excess = order.len() - TRACKED * 3 / 4;
        let (_, first_kept, _) = order.select_nth_unstable(excess);
        self.accounts.retain(|peer, account| (missing(account), *peer) >= *first_kept);
    }

    /// An account's allowance in bytes.
    fn saved(&self, state: &State, peer: &PeerId, time: BlockTime) -> i64 {
        self.current(state, peer, time).saved
    }

    fn current(&self, state: &State, peer: &PeerId, time: BlockTime) -> Tracked {
        let chips = balance(state, peer);
        let (saved, since) = match self.accounts.get(peer) {
            Some(account) => (account.saved_at(chips, time), time.max(account.since)),
            None => (earned(chips, SAVED_MS), time),
        };
        Tracked { saved, since, chips }
    }

    fn shared(&self, time: BlockTime) -> i64 {
        let SharedAllowance { saved, since } = self.shared;
        let income = time.0.saturating_sub(since.0).saturating_mul(SHARED_RATE) / 1000;
        saved.saturating_add_unsigned(income).min(SHARED_SAVED)
    }
}

impl Tracked {
    /// The bytes saved at `time`. They may exceed the cap after chips have moved to a table.
    fn saved_at(&self, chips: Chips, time: BlockTime) -> i64 {
        let income = earned(chips, time.0.saturating_sub(self.since.0));
        self.saved.saturating_add(income).min(earned(chips, SAVED_MS)).max(self.saved)
    }
}

impl Changes<'_> {
    fn of(&mut self, peer: PeerId) -> &mut Tracked {
        let load = || self.allowances.current(self.before, &peer, self.time);
        self.loaded.entry(peer).or_insert_with(load)
    }
}

impl Budget<'_> {
    /// The allowance that can pay for `bytes` and a block of their own; `None` if `payer` must
    /// wait.
    pub(super) fn funding(&self, payer: &PeerId, bytes: u64) -> Option<Funding> {
        if self.lacking(payer, bytes, 0) == 0 {
            return Some(Funding::Own);
        }
        let shared = self.shared();
        let is_open = shared >= 0 && self.bill.shared < (shared + SHARED_OVERDRAFT).unsigned_abs();
        is_open.then_some(Funding::Shared)
    }

    pub(super) fn affords(&self, payer: &PeerId, bytes: u64) -> bool {
        self.funding(payer, bytes).is_some()
    }

    /// The milliseconds until `payer` can [afford](Self::affords) `bytes`.
    pub(super) fn wait_ms(&self, payer: &PeerId, bytes: u64) -> u64 {
        let shared_ms = (self.shared().min(0).unsigned_abs() * 1000).div_ceil(SHARED_RATE);
        let lacking = self.lacking(payer, bytes, 0);
        let rate = earned(balance(self.state, payer), 1000).unsigned_abs();
        let own_ms = if rate == 0 { u64::MAX } else { lacking.saturating_mul(1000).div_ceil(rate) };
        shared_ms.min(own_ms).max(MIN_WAIT_MS)
    }

    /// Charges `payer` for `bytes` and its part of the blocks. Its own allowance pays, and may go
    /// into debt, if a leader could have found it sufficient; otherwise the shared one pays.
    pub(super) fn charge(&mut self, payer: PeerId, bytes: u64, blocks_bytes: u64) {
        if self.lacking(&payer, bytes, REFILL_AHEAD_MS) == 0 {
            *self.bill.own.entry(payer).or_default() += bytes + blocks_bytes;
        } else {
            self.bill.shared += bytes + blocks_bytes;
        }
    }

    /// Charges for `usages`, splitting the cost of `blocks` blocks evenly between them.
    pub(super) fn into_bill(mut self, usages: &[Usage], blocks: u64) -> Bill {
        for Usage { payer, bytes, payment } in usages {
            self.charge(*payer, *bytes, blocks * BLOCK_BYTES / usages.len() as u64);
            self.bill.payments.extend(payment.map(|payment| (*payer, payment)));
        }
        self.bill
    }

    /// The shortfall of `payer`'s allowance for `bytes` and a block, `millis` from now.
    fn lacking(&self, payer: &PeerId, bytes: u64, millis: u64) -> u64 {
        let bills = self.unpaid.iter().copied().chain([&self.bill]);
        let owed: u64 = bills.filter_map(|bill| bill.own.get(payer)).sum();
        let saved = self.allowances.saved(self.state, payer, self.bill.time.plus_millis(millis));
        saved.saturating_sub_unsigned(owed + bytes + BLOCK_BYTES).min(0).unsigned_abs()
    }

    /// The shared allowance before this block.
    fn shared(&self) -> i64 {
        let owed = self.unpaid.iter().map(|bill| bill.shared).sum();
        self.allowances.shared(self.bill.time).saturating_sub_unsigned(owed).max(-SHARED_DEBT)
    }
}

fn balance(state: &State, peer: &PeerId) -> Chips {
    state.account(peer).map_or(Chips::ZERO, |account| account.balance)
}

/// The bytes that `chips` earn in `millis`.
fn earned(chips: Chips, millis: u64) -> i64 {
    let bytes =
        u128::from(chips.0) * u128::from(CHIP_RATE) * u128::from(millis.min(SAVED_MS)) / 1000;
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trimming_keeps_the_most_depleted_accounts() {
        let (chips, since) = (Chips(100), BlockTime(5));
        let full = earned(chips, SAVED_MS);
        let mut allowances = Allowances::default();
        for spent in 0..=TRACKED as i64 {
            let peer = PeerId(*blake3::hash(&spent.to_le_bytes()).as_bytes());
            allowances.trim(since);
            assert_eq!(allowances.accounts.len() as i64, spent);
            allowances.accounts.insert(peer, Tracked { saved: full - spent, since, chips });
        }
        allowances.trim(since);
        assert_eq!(allowances.accounts.len(), TRACKED * 3 / 4);
        let least_spent = allowances.accounts.values().map(|it| full - it.saved).min();
        assert_eq!(least_spent, Some(TRACKED as i64 / 4 + 1));
    }
}
