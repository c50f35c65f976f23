//! The local player's pending commands, and the policy for admitting and re-offering transactions.
//!
//! The transactions themselves are in the chain's mempool.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;
use core::time::Duration;

use crate::block::View;
use crate::chain::{Chain, Nonce, Operation, Rejection, Transaction, VerifiedTransaction};
use crate::collections::SortedMap;
use crate::event::CommandId;
use crate::identity::{Epoch, PeerId};
use crate::mesh::{Bucket, Buckets, Rate};
use crate::node::full::config::Config;
use crate::time::Time;

/// The maximum number of pending transactions per client while the network is congested.
pub(crate) const CONGESTED_SHARE: usize = 3;
/// The maximum number of identities tracked for the rate limit on opening tables.
const MAX_OPENERS: usize = 1024;

/// How long the local player's commands stay pending while none of them is valid.
const INVALID_TIMEOUT: Duration = Duration::from_secs(5);

/// The initial interval between offers. It doubles after each offer; a final block resets it.
const OFFER_INTERVAL: Duration = Duration::from_secs(1);
const MAX_OFFER_INTERVAL: Duration = Duration::from_secs(16);
/// An offer costs one frame per peer, so the interval is multiplied for every this many links.
const LINKS_PER_INTERVAL: usize = 8;

#[derive(Clone, Debug)]
pub(crate) struct Pending {
    /// Local commands that are not final yet. Bounded by the mempool.
    commands: SortedMap<CommandId, LocalCommand>,
    /// Those that another transaction with their nonce has replaced in the mempool, and why. Peers
    /// may still hold them.
    displaced: SortedMap<CommandId, (VerifiedTransaction, Rejection)>,
    /// The number of nonces that the next own transaction skips. Peers may still hold transactions
    /// that a previous process signed.
    nonce_gap: u64,
    openings: Buckets<PeerId>,
    /// Rate limits, in KiB, for relaying executable transactions from validators, those from other
    /// peers, and those that cannot be executed yet. Their sum is below the frames that every
    /// release allows a link.
    relay_validators: Bucket,
    relay_ready: Bucket,
    relay_deferred: Bucket,
    offer_at: Time,
    offer_interval: Duration,
    /// When to withdraw the own commands, while none of them is valid.
    withdraw_at: Option<Time>,
    /// The last view whose leader was reminded of a transaction.
    reminded_in: Option<(Epoch, View)>,
}

#[derive(Clone, Copy, Debug)]
struct LocalCommand {
    is_claim: bool,
}

impl Pending {
    pub(crate) const fn new(openings: Rate, nonce_gap: u64, now: Time) -> Self {
        Self {
            commands: SortedMap::new(),
            displaced: SortedMap::new(),
            nonce_gap,
            openings: Buckets::new(openings, MAX_OPENERS),
            relay_validators: Bucket::new(now, Rate { burst: 4096, per_second: 4000 }),
            relay_ready: Bucket::new(now, Rate { burst: 8192, per_second: 4000 }),
            relay_deferred: Bucket::new(now, Rate { burst: 256, per_second: 32 }),
            offer_at: now,
            offer_interval: OFFER_INTERVAL,
            withdraw_at: None,
            reminded_in: None,
        }
    }

    pub(crate) fn has_reminded(&self, view: (Epoch, View)) -> bool {
        self.reminded_in == Some(view)
    }

    pub(crate) const fn note_reminder(&mut self, view: (Epoch, View)) {
        self.reminded_in = Some(view);
    }

    /// Returns the nonce for the next transaction of `own`; `None` if it has no account and
    /// `operation` needs one.
    pub(super) fn next_nonce(
        &self,
        chain: &Chain,
        own: &PeerId,
        operation: &Operation,
    ) -> Option<Nonce> {
        let next = match chain.next_nonce(own) {
            Some(next) => next,
            None if operation.needs_account() => return None,
            // Without an account, only the pending transactions show which nonces are taken.
            None => {
                let last = chain.waiting_of(own).last().map(|pending| pending.transaction().nonce);
                Nonce(last.unwrap_or_default().0.saturating_add(1))
            }
        };
        Some(Nonce(next.0.saturating_add(self.nonce_gap)))
    }

    pub(crate) const fn clear_nonce_gap(&mut self) {
        self.nonce_gap = 0;
    }

    /// Whether to accept a transaction from the local player, whose account is `own`.
    pub(super) fn admits_local(&self, chain: &Chain, own: &PeerId, new: &Transaction) -> bool {
        // The nonce window already limits the node's own account, so congestion does not.
        let foreign = self.commands.len().saturating_sub(chain.waiting_of(own).count());
        admits(chain, new, if new.sender.peer == *own { 0 } else { foreign })
    }

    pub(crate) fn add_command(&mut self, id: CommandId, is_claim: bool) {
        self.displaced.remove(&id);
        self.commands.insert(id, LocalCommand { is_claim });
    }

    pub(super) fn has_command(&self, id: &CommandId) -> bool {
        self.commands.contains_key(id)
    }

    /// Whether a command that is excluded for this reason can become valid again: a removed account
    /// can be created again, and a host can make room for a claim.
    pub(super) fn may_revive(&self, id: &CommandId, rejection: &Rejection) -> bool {
        let is_claim = self.commands.get(id).is_some_and(|command| command.is_claim);
        *rejection == Rejection::NoAccount || is_claim && matches!(rejection, Rejection::Game(_))
    }

    #[cfg(feature = "simulation")]
    pub(super) fn displaced(&self, id: &CommandId) -> Option<&VerifiedTransaction> {
        self.displaced.get(id).map(|(transaction, _)| transaction)
    }

    pub(crate) const fn withdraw_at(&self) -> Option<Time> {
        self.withdraw_at
    }

    /// Runs the timer for invalid commands while the own account `is_blocked`. Returns whether it
    /// has expired, and then restarts it.
    pub(super) fn take_withdrawal(&mut self, now: Time, is_blocked: bool) -> bool {
        if !is_blocked {
            self.withdraw_at = None;
            return false;
        }
        let is_due = self.withdraw_at.take_if(|at| *at <= now).is_some();
        self.withdraw_at.get_or_insert(now + INVALID_TIMEOUT);
        is_due
    }

    /// Stops tracking a command. Returns whether it was one of the local player's.
    pub(crate) fn remove_command(&mut self, id: &CommandId) -> bool {
        self.displaced.remove(id);
        self.commands.remove(id).is_some()
    }

    /// Keeps a transaction that was replaced in the mempool, if it is a local command. Returns
    /// whether the result of any local command depends on its replacement.
    pub(super) fn displace(&mut self, old: VerifiedTransaction, rejection: Rejection) -> bool {
        let slot = |command: &VerifiedTransaction| {
            (command.transaction().sender.peer, command.transaction().nonce)
        };
        let taken = slot(&old);
        if self.commands.contains_key(&old.id()) {
            self.displaced.insert(old.id(), (old, rejection));
        }
        self.displaced.values().any(|(command, _)| slot(command) == taken)
    }

    /// Returns the displaced commands that can no longer be included, and why each was displaced.
    pub(super) fn excluded(&self, chain: &Chain) -> Vec<(CommandId, Rejection)> {
        let excluded = self.displaced.values().filter_map(|(command, rejection)| {
            let (id, exclusion) = (command.id(), chain.exclusion(command)?);
            Some((id, if self.may_revive(&id, &exclusion) { exclusion } else { rejection.clone() }))
        });
        excluded.collect()
    }

    /// Returns the displaced commands whose nonces were used in skipped blocks.
    pub(super) fn skipped(&self, chain: &Chain) -> Vec<(CommandId, Rejection)> {
        self.displaced.values().filter_map(|(command, _)| chain.skipped(command)).collect()
    }

    /// Whether a transaction is within its sender's rate limit for opening tables, counting pending
    /// openings. Always true for other operations.
    pub(super) fn may_open(&mut self, now: Time, chain: &Chain, new: &VerifiedTransaction) -> bool {
        let opens = |pending: &&VerifiedTransaction| {
            matches!(pending.transaction().operation, Operation::OpenTable { .. })
        };
        if !opens(&new) {
            return true;
        }
        let sender = new.transaction().sender.peer;
        let openings = chain.waiting_of(&sender).filter(opens).count() as u64 + 1;
        self.openings.affords(now, &sender, Config::OPENING_COSTS * openings)
    }

    /// Charges the owner of a new table, whichever node admitted the transaction.
    pub(super) fn charge_opening(&mut self, now: Time, owner: &PeerId) {
        self.openings.charge(now, owner, Config::OPENING_COSTS);
    }

    /// Applies the rate limit for relaying. Eviction always makes room in the mempool, so without
    /// it spam would spread freely and peers would blame this node for flooding. Transactions that
    /// are not relayed are offered later, unless they are invalid.
    ///
    /// Linked validators need no relaying, so their load must not use up the limit of other peers.
    pub(super) fn may_relay(
        &mut self,
        now: Time,
        bytes: usize,
        is_ready: bool,
        is_from_validator: bool,
    ) -> bool {
        let bucket = match (is_ready, is_from_validator) {
            (true, true) => &mut self.relay_validators,
            (true, false) => &mut self.relay_ready,
            (false, _) => &mut self.relay_deferred,
        };
        bucket.take(now, bytes.div_ceil(1024) as u64)
    }

    pub(super) const fn offer_at(&self) -> Time {
        self.offer_at
    }

    /// Schedules the next offer after one to this many links.
    pub(super) fn back_off(&mut self, now: Time, links: usize) {
        self.offer_at = now + scaled(self.offer_interval, links);
        self.offer_interval = (self.offer_interval * 2).min(MAX_OFFER_INTERVAL);
    }

    /// Brings the next offer to this many links forward, to at most the initial interval from now.
    pub(crate) fn hurry(&mut self, now: Time, links: usize) {
        self.offer_at = self.offer_at.min(now + scaled(OFFER_INTERVAL, links));
    }

    pub(crate) const fn reset_backoff(&mut self) {
        self.offer_interval = OFFER_INTERVAL;
    }

    /// Delays the next offer after a fresh broadcast.
    pub(crate) fn postpone_offer(&mut self, now: Time) {
        self.offer_at = self.offer_at.max(now + OFFER_INTERVAL);
    }
}

/// Scales an interval between offers by the number of links.
fn scaled(interval: Duration, links: usize) -> Duration {
    let factor = (links / LINKS_PER_INTERVAL).max(1) as u32;
    (interval * factor).min(MAX_OFFER_INTERVAL)
}

/// Whether to accept a transaction from a client that already has `pending` here. Overload is
/// refused where it enters the network, so that relaying nodes have room for everything accepted.
pub(crate) fn admits(chain: &Chain, transaction: &Transaction, pending: usize) -> bool {
    let is_over_share = chain.is_congested() && pending >= CONGESTED_SHARE;
    chain.has_room(transaction) && (!is_over_share || chain.bypasses_congestion(transaction))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_from_validators_leaves_room_to_relay_for_other_peers() {
        let mut pending = Pending::new(Rate { burst: 1, per_second: 1 }, 0, Time::ZERO);
        let relayed = (0..10_000).filter(|_| pending.may_relay(Time::ZERO, 140, true, true));
        assert_eq!(relayed.count(), 4096);
        assert!(pending.may_relay(Time::ZERO, 140, true, false));
    }

    #[test]
    fn new_link_cuts_the_offer_backoff_short_and_never_extends_it() {
        let mut pending = Pending::new(Rate { burst: 1, per_second: 1 }, 0, Time::ZERO);
        (0..5).for_each(|_| pending.back_off(Time::ZERO, 1));
        assert_eq!(pending.offer_at(), Time::ZERO + MAX_OFFER_INTERVAL);
        pending.hurry(Time::ZERO, 1);
        pending.hurry(Time::ZERO + OFFER_INTERVAL / 2, 1);
        assert_eq!(pending.offer_at(), Time::ZERO + OFFER_INTERVAL);
    }
}
