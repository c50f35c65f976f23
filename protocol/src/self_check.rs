//! The vocabulary of self-checks, which test a component's policy and bookkeeping.
//!
//! A component's check is in its child module `self_check`. It holds between calls, once the
//! outputs of inner components are handled, and changes nothing. Its limits are copies from the
//! documentation, so that it notices a changed constant. `fuzz/README.md` says when they run.

use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::link::LinkId;
use crate::time::Time;

/// The result of a self-check. The error describes the first broken rule.
pub(crate) type Checked = Result<(), String>;

/// Returns from a self-check with a formatted description, unless a condition holds.
macro_rules! ensure {
    ($condition:expr, $($description:tt)+) => {
        if !$condition {
            return Err(alloc::format!($($description)+));
        }
    };
}
pub(crate) use ensure;

/// Checks that there are at most `limit` of some `items`.
pub(crate) fn at_most(items: &str, count: usize, limit: usize) -> Checked {
    ensure!(count <= limit, "there are {count} {items}, but the limit is {limit}");
    Ok(())
}

/// Checks a counter, or the size of an index, against the `actual` number of `items`.
pub(crate) fn counted(items: &str, recorded: usize, actual: usize) -> Checked {
    ensure!(recorded == actual, "{recorded} {items} are recorded, but there are {actual}");
    Ok(())
}

/// Checks that a timer is running, and expires at most `limit` after `now`.
pub(crate) fn due_within(event: &str, due: Option<Time>, now: Time, limit: Duration) -> Checked {
    let Some(due) = due else { return Err(alloc::format!("{event} has no timer")) };
    let delay = due.since(now);
    ensure!(delay <= limit, "{event} is due in {delay:?}, but the limit is {limit:?}");
    Ok(())
}

/// The links for which a component may hold state.
#[derive(Debug)]
pub(crate) struct OpenLinks(Vec<LinkId>);

impl OpenLinks {
    pub(crate) fn new(links: impl IntoIterator<Item = LinkId>) -> Self {
        let mut links = Vec::from_iter(links);
        links.sort_unstable();
        Self(links)
    }

    /// Checks that no `entry` outlives its link.
    pub(crate) fn include(&self, entry: &str, links: impl IntoIterator<Item = LinkId>) -> Checked {
        for link in links {
            ensure!(self.0.binary_search(&link).is_ok(), "{entry} outlives link {link}");
        }
        Ok(())
    }

    /// Checks that exactly these links have an `entry`.
    pub(crate) fn equal(&self, entry: &str, links: impl IntoIterator<Item = LinkId>) -> Checked {
        let Self(links) = Self::new(links);
        for link in &self.0 {
            ensure!(links.binary_search(link).is_ok(), "link {link} lacks {entry}");
        }
        self.include(entry, links)
    }
}

/// Selects the events after which a driver calls a node's `self_check`.
///
/// A check takes time linear in the node's state, which grows with its events. So the interval is
/// 1/32 of the events so far, and a check's cost per event stays bounded.
#[derive(Clone, Debug)]
#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "not exported"))]
pub struct SelfCheckSchedule {
    min_interval: u64,
    events: u64,
    due: u64,
}

#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "not exported"))]
impl SelfCheckSchedule {
    /// Creates a schedule whose checks are at least `min_interval` events apart.
    pub const fn new(min_interval: u64) -> Self {
        Self { min_interval, events: 0, due: min_interval }
    }

    /// Counts an event. Returns whether a check is due.
    pub fn tick(&mut self) -> bool {
        self.events += 1;
        if self.events < self.due {
            return false;
        }
        self.due = self.events + self.min_interval.max(self.events / 32);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_become_rarer_as_events_add_up() {
        let mut schedule = SelfCheckSchedule::new(10);
        let mut checked = Vec::new();
        for event in 1..=100_000 {
            if schedule.tick() {
                checked.push(event);
            }
        }
        assert_eq!(checked[..3], [10, 20, 30]);
        assert!((200..250).contains(&checked.len()), "{} checks", checked.len());
    }

    #[test]
    fn a_missing_link_and_a_closed_one_are_told_apart() {
        let open = OpenLinks::new([2, 1].map(LinkId));
        let check = |links: &[u64]| open.equal("a queue", links.iter().copied().map(LinkId));
        assert_eq!(check(&[1, 2]), Ok(()));
        assert_eq!(check(&[1]), Err("link 2 lacks a queue".into()));
        assert_eq!(check(&[1, 2, 3]), Err("a queue outlives link 3".into()));
    }
}
