//! The links' timers. A node may have hundreds of links, so an expiry must not visit them all.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::vec::Vec;

use super::link::{Due, Link};
use super::{Config, Lane, Mesh};
use crate::collections::SortedSet;
use crate::link::{CloseReason, LinkId};
use crate::time::Time;

/// When to check each link: at its deadline, or earlier if traffic has postponed that since.
#[derive(Clone, Debug, Default)]
pub(super) struct Timers {
    checks: SortedSet<(Time, LinkId)>,
    /// The time of the first check, which every event reads several times.
    first: Option<Time>,
}

impl Timers {
    pub(super) fn deadline(&self) -> Option<Time> {
        self.first
    }

    /// The links whose check is due by `time`.
    pub(super) fn expiring(&self, time: Time) -> Vec<LinkId> {
        self.checks.iter().take_while(|(at, _)| *at <= time).map(|(_, link)| *link).collect()
    }

    /// Brings a link's check forward to its deadline. Call it whenever that may have become
    /// earlier.
    pub(super) fn schedule(&mut self, link: LinkId, known: &mut Link, config: &Config) {
        let deadline = known.deadline(config);
        if known.check_at.is_none_or(|at| deadline < at) {
            self.cancel(link, known);
            known.check_at = Some(deadline);
            self.checks.insert((deadline, link));
            self.first = Some(self.first.map_or(deadline, |first| first.min(deadline)));
        }
    }

    pub(super) fn cancel(&mut self, link: LinkId, known: &mut Link) {
        if let Some(at) = known.check_at.take() {
            self.checks.remove(&(at, link));
            if self.first == Some(at) {
                self.first = self.checks.first().map(|(at, _)| *at);
            }
        }
    }
}

impl Mesh {
    /// Schedules a check of this link for its deadline.
    pub(super) fn schedule_check(&mut self, link: LinkId) {
        if let Some(known) = self.links.get_mut(&link) {
            self.timers.schedule(link, known, &self.config);
        }
    }

    /// Resumes, pings, resends or times out links where it is due.
    pub(super) fn check_links(&mut self, now: Time) {
        let mut links = self.timers.expiring(now);
        links.sort_unstable();
        links.iter().for_each(|link| self.resume(now, *link));
        links.iter().for_each(|link| self.check_liveness(now, *link));
        let due = |link| Some((link, self.links.get(&link)?.due(now, &self.config)?));
        for (link, due) in links.into_iter().filter_map(due).collect::<Vec<_>>() {
            match due {
                Due::TimeOut => self.close(now, link, CloseReason::TimedOut),
                Due::Datagram => self.flush(now, link),
                Due::Ping => self.push(now, link, Lane::Control, self.ping.clone().into()),
            }
        }
        self.coalesce_keep_alives(now);
        // Postpone checks until the first is really due, so that the node does not wake in vain.
        while let Some(&(at, link)) = self.timers.checks.first()
            && let Some(known) = self.links.get_mut(&link)
            && known.deadline(&self.config) > at
        {
            self.timers.cancel(link, known);
            self.timers.schedule(link, known, &self.config);
        }
    }
}
