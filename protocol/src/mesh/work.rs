//! Work budgets that throttle a link instead of penalising its peer.
//!
//! An honest peer relays messages that turn out to be stale here, and requests what others have
//! made it need. Upper layers charge for that work, and skip further messages of the same kind
//! while the link is over budget. Each kind has a budget of [`Allowance::work`](super::Allowance).

use super::Mesh;
use crate::link::LinkId;
use crate::time::Time;

/// A kind of work. Players cannot use up the budget for the messages of validators.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    /// The peer's requests and submissions, and the pushes of a subscription.
    Requests,
    /// Relayed transactions, chat and direct messages.
    Players,
    /// Relayed messages of validators that no limit per view covers.
    Validators,
    /// Relayed proposals with unknown transactions.
    Proposals,
}

impl Work {
    pub(super) const COUNT: usize = 4;
}

impl Mesh {
    /// Charges a link for work, even if that exceeds its budget.
    pub(crate) fn charge(&mut self, now: Time, link: LinkId, kind: Work, work: u64) {
        if let Some(known) = self.links.get_mut(&link) {
            known.work[kind as usize].charge(now, work);
        }
    }

    /// Whether a link is over its budget for this kind of work.
    pub(crate) fn is_throttled(&self, now: Time, link: LinkId, kind: Work) -> bool {
        self.links.get(&link).is_some_and(|known| known.work[kind as usize].is_exceeded(now))
    }
}
