//! Checks that the view of a sound leader is not given up before its timeout. Otherwise a hostile
//! validator could cancel any view, while the network still looks live. The exception is a
//! leader whose views have timed out twice, which may be on probation.

use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::Block;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::time::Time;

use super::{Check, Checks, Verdict};

/// Number of recent views that are remembered.
const VIEWS: usize = 64;

/// A view that lasts this long was not skipped, unless links are slow.
const WAIT: Duration = Duration::from_millis(200);

/// L2 forgets a timeout after 60 s of block time, which may lag by the idle interval and a failed
/// view.
const MEMORY: Duration = Duration::from_secs(90);

/// The start of recent views.
#[derive(Clone, Debug, Default)]
pub(super) struct Timeouts {
    /// The shortest view timeout; zero if the check does not apply.
    shortest: Duration,
    /// When the first sound node entered each view; `None` once a sound validator has given it up.
    entered: SortedMap<View, Option<Time>>,
    /// The first two views of each sound leader that were given up, including exempt ones, and when
    /// any of its views last was.
    timed_out: SortedMap<usize, (SortedSet<View>, Time)>,
    /// The number of views of any leader that were given up only after a wait.
    waits: u64,
    /// Whether no node puts leaders on probation.
    keeps_all_turns: bool,
}

impl Checks {
    /// Sets how long validators must wait for a sound leader. Zero turns the check off.
    pub(crate) const fn require_timeouts(&mut self, shortest: Duration) {
        self.timeouts.shortest = shortest;
    }

    /// Removes the exception for leaders that may be on probation.
    pub(crate) const fn forbid_probation(&mut self) {
        self.timeouts.keeps_all_turns = true;
    }

    /// Returns the number of views in which sound validators have waited in vain.
    pub(crate) const fn timed_out_views(&self) -> u64 {
        self.timeouts.waits
    }

    /// Records that a sound node has entered a view.
    pub(crate) fn began_view(&mut self, now: Time, view: View) {
        self.timeouts.entered(now, view);
    }

    /// Exempts a view that tries to leave rules 1, if a validator is faulty. Its greeting can announce
    /// older rules to some validators, which then refuse the block at once (`epochs.md`, "First change").
    pub(super) fn saw_proposal(&mut self, block: &Block) {
        if block.is_closing() && block.header.epoch == Epoch(0) && !self.faulty.is_empty() {
            self.excuse_view(block.header.view);
        }
    }

    /// Exempts a view whose block sound validators may refuse at once.
    pub(crate) fn excuse_view(&mut self, view: View) {
        self.timeouts.entered.insert(view, None);
    }

    /// Checks a sound validator's vote to nullify a view.
    pub(crate) fn gave_up(&mut self, now: Time, node: usize, view: View) {
        let leader = self.leader(node, view);
        let sound_leader = leader.filter(|it| !self.faulty.contains(it));
        let verdict = self.timeouts.nullified(now, view, sound_leader);
        self.judge(now, node, verdict);
    }
}

impl Timeouts {
    fn entered(&mut self, now: Time, view: View) {
        // With windows, an earlier node may be reported later.
        if let Some(first) = self.entered.entry(view).or_insert(Some(now)) {
            *first = now.min(*first);
        }
        if self.entered.len() > VIEWS {
            self.entered.pop_first();
        }
    }

    /// Checks a sound validator's vote to nullify a view.
    fn nullified(&mut self, now: Time, view: View, sound_leader: Option<usize>) -> Verdict {
        let entered = self.entered.get_mut(&view).and_then(Option::take);
        self.waits += u64::from(entered.is_some_and(|at| now.since(at) >= WAIT));
        let Some(leader) = sound_leader else { return Ok(()) };
        let (timed_out, latest) = self.timed_out.entry(leader).or_default();
        if now.since(std::mem::replace(latest, now)) > MEMORY {
            timed_out.clear();
        }
        match entered.map(|at| now.since(at)) {
            _ if timed_out.len() == 2 => Ok(()),
            Some(waited) if waited < self.shortest => {
                let waited = waited.as_millis();
                let message =
                    format!("it gives up view {view} of a sound leader after {waited} ms");
                Err(Check::VoteDiscipline.broken(message))
            }
            Some(_) | None => {
                if !self.keeps_all_turns {
                    timed_out.insert(view);
                }
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_nullify_vote_has_to_wait_for_the_timeout() {
        let mut timeouts = Timeouts { shortest: Duration::from_millis(200), ..Timeouts::default() };
        (1..=7).for_each(|view| timeouts.entered(Time::ZERO, View(view)));
        let mut passes = |ms: u64, view, leader| {
            timeouts.nullified(Time::from_micros(ms * 1_000), View(view), leader).is_ok()
        };
        assert!(!passes(199, 1, Some(0)));
        assert!(passes(200, 2, Some(0)));
        assert!(passes(1, 3, None) && passes(2, 3, Some(1)));
        assert!(!passes(1, 4, Some(0)), "one timeout is no reason to skip it");
        assert!(passes(200, 5, Some(0)) && passes(1, 6, Some(0)) && !passes(1, 7, Some(1)));
        let later = Time::ZERO + 2 * MEMORY;
        timeouts.entered(later, View(9));
        assert!(timeouts.nullified(later, View(9), Some(0)).is_err(), "its timeouts are forgotten");
    }

    #[test]
    fn earlier_timeouts_excuse_nothing_in_a_run_without_probation() {
        let mut timeouts =
            Timeouts { shortest: WAIT, keeps_all_turns: true, ..Timeouts::default() };
        let passes = [(1, WAIT), (2, WAIT), (3, WAIT / 2)].map(|(view, waited)| {
            timeouts.entered(Time::ZERO, View(view));
            timeouts.nullified(Time::ZERO + waited, View(view), Some(0)).is_ok()
        });
        assert_eq!(passes, [true, true, false]);
    }
}
