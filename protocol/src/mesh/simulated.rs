//! The state of each link's budgets, for a simulation to count.

use super::{Mesh, Work};
use crate::identity::PeerId;
use crate::time::Time;

/// A budget of a link. An excess of work throttles the peer's messages of that kind; an excess of
/// outbound traffic pauses the link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum LinkBudget {
    /// Work for the peer's requests and submissions.
    Requests,
    /// Work for relayed transactions, chat and direct messages.
    Players,
    /// Work for relayed key records and recovery messages.
    Validators,
    /// Work for relayed proposals with unknown transactions.
    Proposals,
    /// Outbound bytes.
    Bytes,
    /// Outbound frames.
    Frames,
    /// Outbound announcements.
    Announcements,
}

impl Mesh {
    /// Returns the budgets that are exceeded now, each with the peer of its link.
    pub(crate) fn exceeded_budgets(&self, now: Time) -> impl Iterator<Item = (PeerId, LinkBudget)> {
        let links = self.links.values().filter_map(|link| Some((link.peer()?.address.peer, link)));
        links.flat_map(move |(peer, link)| {
            let meters = [
                (LinkBudget::Requests, &link.work[Work::Requests as usize]),
                (LinkBudget::Players, &link.work[Work::Players as usize]),
                (LinkBudget::Validators, &link.work[Work::Validators as usize]),
                (LinkBudget::Proposals, &link.work[Work::Proposals as usize]),
                (LinkBudget::Bytes, &link.pacer.bytes),
                (LinkBudget::Frames, &link.pacer.frames),
                (LinkBudget::Announcements, &link.pacer.digests),
            ];
            let exceeded = meters.into_iter().filter(move |(_, meter)| meter.is_exceeded(now));
            exceeded.map(move |(budget, _)| (peer, budget))
        })
    }
}
