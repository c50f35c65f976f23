//! Limits that a simulation can scale down, so that a short run reaches them.

use super::Hooks;

/// Limits that are scaled down together. All nodes of one world must agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "not exported"))]
#[non_exhaustive]
pub enum LimitGroup {
    /// The sizes of caches, of a page of epoch ends and of the circuit table.
    Capacities,
    /// The long timeouts of hosted tables and circuits.
    Timers,
    /// The work of a block's settlements and house rolls.
    BlockWork,
    /// The number of pending rolls.
    PendingRolls,
    /// The wait for the attestations of a new dice key.
    KeyWait,
    /// The table slots that are not reserved.
    TableSlots,
}

/// A limit, and its value in a simulation that scales down its group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limit<T> {
    pub(crate) real: T,
    pub(crate) scaled: T,
    pub(crate) group: LimitGroup,
    /// The counter that a simulation increments when the limit is exceeded.
    pub(crate) counter: &'static str,
}

impl Limit<usize> {
    pub(crate) const fn capacity(real: usize, scaled: usize, counter: &'static str) -> Self {
        Self { real, scaled, group: LimitGroup::Capacities, counter }
    }
}

impl Hooks {
    /// Whether `value` is above the limit.
    pub(crate) fn exceeds<T: Copy + PartialOrd>(&self, value: T, limit: Limit<T>) -> bool {
        let exceeds = value > if self.is_scaled(limit.group) { limit.scaled } else { limit.real };
        if exceeds {
            self.count(limit.counter);
        }
        exceeds
    }
}

#[cfg(feature = "simulation")]
impl Hooks {
    pub(crate) const fn is_scaled(&self, group: LimitGroup) -> bool {
        self.flaws.is_scaled(group)
    }

    /// Increments one of the simulation's counters.
    pub(crate) fn count(&self, counter: &'static str) {
        self.coverage.count(counter);
    }
}

#[cfg(not(feature = "simulation"))]
#[expect(clippy::unused_self, reason = "only a simulation has state here")]
impl Hooks {
    pub(crate) const fn is_scaled(&self, _: LimitGroup) -> bool {
        false
    }

    pub(crate) const fn count(&self, _: &'static str) {}
}
