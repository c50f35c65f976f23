//! A transaction that has been sent, with what peers have said about it.

use core::time::Duration;

use super::refusals::Refusal;
use crate::block::Height;
use crate::chain::{Nonce, Proof, Rejection, VerifiedTransaction};
use crate::collections::SortedMap;
use crate::event::{CommandError, CommandId, LinkId};
use crate::identity::PeerId;
use crate::light::{Reason, RejectReason};
use crate::node::common::signer::EXPIRES_AFTER_BLOCKS;
use crate::time::Time;

/// The initial interval for resending to peers that have not responded. It doubles each time.
pub(super) const MIN_RESEND_INTERVAL: Duration = Duration::from_secs(2);
/// The limit of that interval.
pub(super) const MAX_RESEND_INTERVAL: Duration = Duration::from_secs(16);

/// The peers that were asked about a transaction, each with its response, if any.
pub(super) type Statuses = SortedMap<LinkId, Option<Result<(), Reason>>>;

#[derive(Clone, Debug)]
pub(super) struct Sent {
    pub(super) command: CommandId,
    pub(super) transaction: VerifiedTransaction,
    pub(super) report: Report,
    pub(super) since: Time,
    /// The newest known height at that time.
    pub(super) height: Height,
    pub(super) statuses: Statuses,
    pub(super) resend_at: Time,
    pub(super) interval: Duration,
    /// Whether a copy may survive its refusal by all peers.
    pub(super) is_exposed: bool,
    /// Whether validators' refusals outweigh any acceptance or report of overload.
    pub(super) is_overruled: bool,
    pub(super) refusal: Option<Refusal>,
    /// Peers' proofs of inclusion, held until the block's header is known.
    pub(super) proofs: SortedMap<LinkId, (Height, Proof)>,
    /// Set once its nonce is known to be used.
    pub(super) used: Option<UsedNonce>,
    /// The height above which it is searched for.
    pub(super) searched: Height,
    /// Whether it is proved absent up to that height. Otherwise the search began at an estimate.
    pub(super) is_absent_below: bool,
}

/// The last report to the driver about a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Report {
    /// Nothing yet.
    Due,
    Accepted,
    /// That it was refused, but may still become final.
    InDoubt,
    /// It is the outbox's own no-op, of which the driver is told nothing.
    Never,
}

/// The finding that a transaction's nonce is used, by itself or by another.
#[derive(Clone, Copy, Debug)]
pub(super) struct UsedNonce {
    pub(super) at: Time,
    /// The highest block that can include the transaction.
    pub(super) height: Height,
}

impl Sent {
    pub(super) fn new(
        command: CommandId,
        transaction: VerifiedTransaction,
        report: Report,
        now: Time,
        height: Height,
    ) -> Self {
        let expires = transaction.transaction().expires;
        Self {
            command,
            transaction,
            report,
            since: now,
            height,
            statuses: SortedMap::new(),
            resend_at: now,
            interval: MIN_RESEND_INTERVAL,
            is_exposed: false,
            is_overruled: false,
            refusal: None,
            proofs: SortedMap::new(),
            used: None,
            searched: Height(expires.0.saturating_sub(EXPIRES_AFTER_BLOCKS)),
            is_absent_below: false,
        }
    }

    /// Its sender and nonce. Of the transactions that share them, at most one becomes final.
    pub(super) const fn slot(&self) -> (PeerId, Nonce) {
        let transaction = self.transaction.transaction();
        (transaction.sender.peer, transaction.nonce)
    }

    pub(super) const fn is_supported(&self, rules: u32) -> bool {
        self.transaction.transaction().operation.min_rules() <= rules
    }

    /// Whether a peer has accepted it, and is still believed.
    pub(super) fn is_accepted(&self) -> bool {
        !self.is_overruled
            && self.statuses.values().any(|response| matches!(response, Some(Ok(()))))
    }

    /// Whether it is tracked only until a block confirms its refusal. Its nonce is free.
    pub(super) fn is_refused(&self) -> bool {
        self.refusal.is_some() && !self.is_accepted()
    }

    /// Whether the next transaction may be signed. It could overtake one that waits for room.
    pub(super) fn admits_successor(&self) -> bool {
        let awaits_room = self.refusal.is_none() && refusals_in(&self.statuses).next().is_some();
        self.is_accepted() || self.report != Report::Due && !awaits_room
    }

    /// Whether nobody waits for it, so that it causes no polling.
    pub(super) fn is_dormant(&self) -> bool {
        self.report == Report::InDoubt && self.is_refused() && self.used.is_none()
    }

    /// Notes the proof that its nonce was unused at `height`.
    pub(super) fn note_unused(&mut self, height: Height) {
        self.searched = if self.is_absent_below { self.searched.max(height) } else { height };
        self.is_absent_below = true;
    }

    /// Whether a peer's refusal may pass, so that it is sent the transaction again.
    pub(super) fn is_worth_repeating(&self, reason: &Reason) -> bool {
        match reason.read() {
            // Its rival may be only pending.
            Some(RejectReason::Rejected(Rejection::NonceUsed { .. })) => self.used.is_none(),
            Some(RejectReason::MempoolFull | RejectReason::Rejected(Rejection::NoRoom)) => {
                self.report == Report::Accepted
            }
            Some(RejectReason::Rejected(_) | RejectReason::TooManyTables) | None => false,
        }
    }
}

/// The refusals among `statuses`. A used nonce is none, because the transaction itself may have
/// used it.
pub(super) fn refusals_in(statuses: &Statuses) -> impl Iterator<Item = (LinkId, CommandError)> {
    statuses.iter().filter_map(|(link, response)| {
        let error = match response.as_ref()?.as_ref().err()?.read() {
            Some(RejectReason::Rejected(Rejection::NonceUsed { .. })) => return None,
            Some(RejectReason::Rejected(rejection)) => rejection.into(),
            Some(RejectReason::MempoolFull) => CommandError::MempoolFull,
            Some(RejectReason::TooManyTables) => CommandError::TooManyTables,
            None => CommandError::UnknownRefusal,
        };
        Some((*link, error))
    })
}
