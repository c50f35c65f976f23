//! Confirms refusals before they are reported (`docs/outcomes.md`).
//!
//! A peer that refuses a transaction may be behind, or may lie and submit it later. A refusal is
//! therefore believed only from validators of which none may be faulty. Otherwise a block has to
//! rule the transaction out: a no-op uses its nonce, or its round passes. If that takes too long,
//! the command is reported as in doubt, and the transaction stays tracked.

use alloc::vec::Vec;
use core::time::Duration;

use super::sent::{MAX_RESEND_INTERVAL, Report, Sent, Statuses, refusals_in};
use super::{MAX_PENDING, Outbox, Peer, STATUS_TIMEOUT};
use crate::block::{Height, ValidatorIndex};
use crate::chain::{Rejection, TableEntry, TableId, TransactionId};
use crate::collections::SortedMap;
use crate::craps::TableError;
use crate::event::{CommandError, LinkId, Notice};
use crate::hooks::flaw;
use crate::light::Follower;
use crate::time::Time;

/// The time that a block has to confirm a refusal before it is reported.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that trusted validators have to respond before other peers get a transaction.
const TRUSTED_HEAD_START: Duration = Duration::from_millis(500);
/// The delay of a no-op that is probably not needed, because the round has passed.
const NO_OP_DELAY: Duration = Duration::from_secs(1);
/// The time in which a block must include a transaction whose peers are silent or disagree.
const INCLUSION_TIMEOUT: Duration = Duration::from_secs(25);
/// The number of blocks that must pass in that time before the transaction counts as skipped.
const MIN_MISSED_BLOCKS: u64 = 2;

/// A refusal that no block has confirmed yet.
#[derive(Clone, Debug)]
pub(super) struct Refusal {
    pub(super) error: CommandError,
    report_at: Time,
    no_op_at: Time,
    no_op_interval: Duration,
    /// The height at which the round of its table was last checked.
    checked: Height,
    /// A height at which the round of its operation had passed.
    pub(super) round_passed: Option<Height>,
}

impl Outbox {
    /// Stops believing an acceptance or a report of overload, if an honest validator has refused the
    /// transaction and no block has it. One peer's lie would otherwise keep it pending until it expires.
    pub(super) fn overrule_acceptances(&mut self, follower: &Follower) {
        let validators = follower.validators();
        if flaw!(AcceptanceBelieved) {
            return;
        }
        let is_pending =
            |sent: &&mut Sent| !sent.is_overruled && !sent.is_refused() && sent.used.is_none();
        for sent in self.sent.values_mut().filter(is_pending) {
            // During a stall, the acceptance may be true and the refusals stale.
            if self.now < sent.since + INCLUSION_TIMEOUT
                || !sent.has_missed_blocks(follower.height())
            {
                continue;
            }
            let is_refusal = |link| match sent.statuses.get(&link) {
                Some(Some(Err(reason))) => !sent.is_worth_repeating(reason),
                Some(Some(Ok(())) | None) | None => false,
            };
            sent.is_overruled =
                count_validators(&self.peers, follower, &is_refusal) > validators.faults();
            sent.is_exposed |= sent.is_overruled;
        }
    }

    /// Acts on the peers' acceptance or refusal of each transaction.
    pub(super) fn apply_statuses(&mut self, follower: &Follower) {
        let height = follower.height();
        for id in self.ids() {
            let Some(sent) = self.sent.get_mut(&id) else { continue };
            let reason = prevailing_reason(&sent.statuses, &self.peers, follower);
            let is_late = self.now >= sent.since + STATUS_TIMEOUT;
            let is_withheld = sent.is_withheld(self.now, &self.peers, follower);
            let all_responded = self.peers.iter().all(|(link, peer)| {
                matches!(sent.statuses.get(link), Some(Some(_)))
                    || is_withheld && !peer.is_trusted(follower)
            });
            if flaw!(RefusalBelieved)
                && let Some(error) = reason.clone()
            {
                self.fail(&id, error);
            } else if sent.is_accepted() {
                self.accept(&id);
            } else if sent.refusal.is_some() {
                self.confirm_refusal(&id, height);
            } else if let Some(error) = reason
                && sent.used.is_none()
                && (all_responded || is_late)
            {
                sent.is_exposed |= !all_responded;
                self.on_refused(&id, error);
                self.confirm_refusal(&id, height);
            } else if self.now >= sent.since + INCLUSION_TIMEOUT {
                self.accept(&id);
            }
        }
    }

    fn on_refused(&mut self, id: &TransactionId, error: CommandError) {
        let Some(sent) = self.sent.get_mut(id) else { return };
        let rejection = error.rejection();
        let is_overload =
            error == CommandError::MempoolFull || rejection == Some(&Rejection::NoRoom);
        if sent.report == Report::Never && !is_overload {
            // The no-op is invalid too, so no confirmation is about to come.
            let slot = sent.slot();
            let rivals = self.sent.iter().filter(|(_, other)| other.slot() == slot);
            let refused: Vec<_> = rivals
                .filter_map(|(id, other)| Some((*id, other.refusal.as_ref()?.error.clone())))
                .collect();
            self.fail(id, error);
            return refused.into_iter().for_each(|(id, error)| self.report_doubt(&id, error));
        }
        // No copy can survive, or nobody waits for the result, so no confirmation is needed.
        if !sent.is_exposed || sent.report == Report::Never {
            return self.fail(id, error);
        }
        let is_transient = is_overload || sent.report == Report::Accepted && rejection.is_none();
        if is_transient && !sent.is_overruled {
            // A no-op would find no room either. It is sent again, and other peers may accept it.
            return self.accept(id);
        }
        self.dry_runs.on_refusal(self.now);
        let transaction = sent.transaction.transaction();
        if transaction.sender.peer != self.signer.peer() || !transaction.operation.needs_account() {
            // No no-op can replace a claim or another account's transaction.
            return self.give_up(id, error);
        }
        let can_wait = matches!(rejection, Some(Rejection::Table(TableError::WrongRound { .. })));
        sent.refusal = Some(Refusal {
            error,
            report_at: self.now + CONFIRMATION_TIMEOUT,
            no_op_at: self.now + if can_wait { NO_OP_DELAY } else { Duration::ZERO },
            no_op_interval: CONFIRMATION_TIMEOUT,
            checked: Height(0),
            round_passed: None,
        });
    }

    /// Sends a no-op for a refused transaction, and reports the refusal, if either is due.
    fn confirm_refusal(&mut self, id: &TransactionId, height: Height) {
        let Some(slot) = self.sent.get(id).map(Sent::slot) else { return };
        let has_rival = self.sent.values().any(|other| other.slot() == slot && !other.is_refused());
        let Some(sent) = self.sent.get_mut(id) else { return };
        let Some(refusal) = &mut sent.refusal else { return };
        let error = (self.now >= refusal.report_at).then(|| refusal.error.clone());
        if self.now >= refusal.no_op_at && !has_rival && sent.used.is_none() {
            refusal.no_op_at = self.now + refusal.no_op_interval;
            refusal.no_op_interval = (refusal.no_op_interval * 2).min(MAX_RESEND_INTERVAL);
            if let Some(no_op) = self.signer.no_op_for(&sent.transaction)
                && !self.sent.contains_key(&no_op.id())
            {
                self.track(Sent::new(no_op.id(), no_op, Report::Never, self.now, height));
            }
        }
        if let Some(error) = error {
            self.report_doubt(id, error);
        }
    }

    /// Reports a refusal that may be false, unless one has been reported.
    fn report_doubt(&mut self, id: &TransactionId, error: CommandError) {
        let Some(sent) = self.sent.get_mut(id) else { return };
        if !matches!(sent.report, Report::Due | Report::Accepted) {
            return;
        }
        sent.report = Report::InDoubt;
        let doubt = Notice::InDoubt { id: sent.command, transaction: *id, error, is_last: false };
        self.notify(doubt);
        // Dormant transactions do not count as in flight, so they need a limit of their own.
        let dormant: Vec<_> = self.sent.values().filter(|sent| sent.is_dormant()).collect();
        if dormant.len() > MAX_PENDING
            && let Some(oldest) = dormant.iter().min_by_key(|sent| sent.since)
            && let Some(refusal) = &oldest.refusal
        {
            self.give_up(&oldest.transaction.id(), refusal.error.clone());
        }
    }

    /// Notes the refused transactions whose round has passed, according to a table's proof.
    pub(super) fn check_rounds(&mut self, id: TableId, height: Height, entry: Option<&TableEntry>) {
        for sent in self.sent.values_mut() {
            if let Some((table, Some(round))) = sent.transaction.transaction().operation.place()
                && table == id
                && let Some(refusal) = &mut sent.refusal
            {
                // A table that has closed is not queried again.
                refusal.checked = if entry.is_some() { height } else { Height(u64::MAX) };
                if entry.is_some_and(|entry| entry.table.round() > round) {
                    refusal.round_passed.get_or_insert(height);
                }
            }
        }
    }
}

/// The reason for a refusal that most validators gave, or else most peers. Any one peer may lie.
pub(super) fn prevailing_reason(
    statuses: &Statuses,
    peers: &SortedMap<LinkId, Peer>,
    follower: &Follower,
) -> Option<CommandError> {
    let refusals: Vec<(LinkId, CommandError)> = refusals_in(statuses).collect();
    let support = |reason: &&CommandError| {
        let links = || refusals.iter().filter(|(_, other)| other == *reason).map(|(link, _)| *link);
        let has_given = |link| links().any(|other| other == link);
        (count_validators(peers, follower, &has_given), links().count())
    };
    // Reversed, so that the oldest link wins a tie.
    refusals.iter().rev().map(|(_, reason)| reason).max_by_key(support).cloned()
}

/// The number of validators with a link for which `holds` is true.
pub(super) fn count_validators(
    peers: &SortedMap<LinkId, Peer>,
    follower: &Follower,
    holds: &dyn Fn(LinkId) -> bool,
) -> usize {
    let validators = follower.validators();
    let is_counted = |index: &ValidatorIndex| {
        let id = validators.peer(*index);
        peers.iter().any(|(link, peer)| id == Some(peer.id) && holds(*link))
    };
    validators.indexes().filter(is_counted).count()
}

impl Sent {
    /// Whether only trusted validators get it for now, so that their refusal needs no confirmation.
    pub(super) fn is_withheld(
        &self,
        now: Time,
        peers: &SortedMap<LinkId, Peer>,
        follower: &Follower,
    ) -> bool {
        !self.is_exposed
            && now < self.since + TRUSTED_HEAD_START
            && peers.values().any(|peer| peer.is_trusted(follower))
    }

    /// Whether the chain, now at `height`, has had enough blocks to include it.
    const fn has_missed_blocks(&self, height: Height) -> bool {
        height.0 >= self.height.0.saturating_add(MIN_MISSED_BLOCKS)
    }

    /// The table whose proof at `height` may confirm its refusal.
    pub(super) fn table_to_check(&self, height: Height) -> Option<TableId> {
        let refusal = self.refusal.as_ref()?;
        let (table, round) = self.transaction.transaction().operation.place()?;
        let is_open = refusal.round_passed.is_none() && self.used.is_none();
        (is_open && round.is_some() && refusal.checked < height).then_some(table)
    }
}
