//! Limits that a run scales down, so that a few simulated seconds reach them.
//!
//! A `Config` stores their names in [`Config::flaws`], because it cannot gain a field. Unlike a
//! flaw, they must not make a run fail.

use bitcraps_protocol::simulation::LimitGroup;

use super::{Config, is_setting};

/// A group of limits that is scaled down; see [`RunOptions::scale`](crate::RunOptions::scale).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scaled {
    /// The budgets of links.
    Budgets,
    /// The sizes of caches, pages and circuit tables.
    Capacities,
    /// The long timers of tables and circuits.
    Timers,
    /// The work in a block.
    BlockWork,
    /// The wait for the attestations of a new dice key.
    KeyWait,
    /// The table slots that are not reserved.
    TableSlots,
}

impl Scaled {
    const ALL: [Self; 6] = [
        Self::Budgets,
        Self::Capacities,
        Self::Timers,
        Self::BlockWork,
        Self::KeyWait,
        Self::TableSlots,
    ];

    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }

    /// The limits that the core scales down itself. Budgets are ordinary settings.
    const fn group(self) -> Option<LimitGroup> {
        match self {
            Self::Budgets => None,
            Self::Capacities => Some(LimitGroup::Capacities),
            Self::Timers => Some(LimitGroup::Timers),
            Self::BlockWork => Some(LimitGroup::BlockWork),
            Self::KeyWait => Some(LimitGroup::KeyWait),
            Self::TableSlots => Some(LimitGroup::TableSlots),
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Budgets => "small-budgets",
            Self::Capacities => "small-capacities",
            Self::Timers => "short-timers",
            Self::BlockWork => "small-blocks",
            Self::KeyWait => "short-key-wait",
            Self::TableSlots => "few-table-slots",
        }
    }
}

impl Config {
    pub(crate) fn is_scaled(&self, limits: Scaled) -> bool {
        self.flaws.iter().any(|name| name == limits.name())
    }

    pub(crate) fn scaled_groups(&self) -> impl Iterator<Item = LimitGroup> {
        self.flaws.iter().filter_map(|name| Scaled::named(name)?.group())
    }

    /// Replaces the flaws, and keeps the scaled-down limits and the scripts.
    pub(crate) fn set_flaws(&mut self, names: &[String]) {
        self.flaws.retain(|name| is_setting(name) && !names.contains(name));
        self.flaws.extend_from_slice(names);
    }

    pub(crate) fn scale(&mut self, limits: Scaled) {
        if !self.is_scaled(limits) {
            self.flaws.push(limits.name().to_owned());
        }
    }

    /// Whether the nodes have a deliberate flaw. Scaled-down limits and scripts do not count.
    pub fn is_flawed(&self) -> bool {
        self.flaws.iter().any(|name| !is_setting(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{Watch, run};
    use crate::verdict::Requested;

    #[test]
    fn new_flaws_keep_scaled_limits() {
        let mut config = Config { flaws: vec!["nonce-reused".to_owned()], ..Config::default() };
        config.scale(Scaled::Timers);
        config.set_flaws(&["unpaced".to_owned()]);
        assert_eq!(config.flaws, ["short-timers", "unpaced"]);
    }

    #[test]
    fn scaled_limits_are_reached() {
        let mut config = Config { faulty_ms: 5_000, stabilises_ms: 3_000, ..Config::default() };
        config.link.clear = true;
        config.rules = Some(3);
        config.stand_in = true;
        config.scale(Scaled::Capacities);
        config.scale(Scaled::BlockWork);
        // Only some schedules have enough house rolls due in one block.
        let mut missing =
            vec!["transaction cache full", "coin cache full", "house roll limit reached"];
        let is_complete = (0..8).any(|seed| {
            let report = run(&Config { seed, ..config.clone() }, None, Watch::default()).report;
            assert_eq!(report.violation, None);
            missing.retain(|state| !report.counters.contains_key(*state));
            assert_eq!(Requested::default().missing(&[report]), [""; 0]);
            missing.is_empty()
        });
        assert!(is_complete, "{missing:?}");
    }
}
