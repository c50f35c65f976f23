//! Limits that a run scales down, so that a few simulated seconds reach them.
//! Unlike a flaw, they must not make a run fail.

use std::fmt;

use bitcraps_protocol::simulation::LimitGroup;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::RunConfig;

/// A group of limits that is scaled down; see [`RunConfig::scaled`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
#[non_exhaustive]
pub enum Scaled {
    /// The budgets of links
    #[serde(rename = "small-budgets")]
    #[value(name = "small-budgets")]
    Budgets,
    /// The sizes of caches, pages and circuit tables
    #[serde(rename = "small-capacities")]
    #[value(name = "small-capacities")]
    Capacities,
    /// The long timers of tables and circuits
    #[serde(rename = "short-timers")]
    #[value(name = "short-timers")]
    Timers,
    /// The work in a block
    #[serde(rename = "small-blocks")]
    #[value(name = "small-blocks")]
    BlockWork,
    /// The wait for the attestations of a new dice key
    #[serde(rename = "short-key-wait")]
    #[value(name = "short-key-wait")]
    KeyWait,
    /// The table slots that are not reserved
    #[serde(rename = "few-table-slots")]
    #[value(name = "few-table-slots")]
    TableSlots,
}

impl Scaled {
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
}

/// Its name on the command line and in files.
impl fmt::Display for Scaled {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.to_possible_value().expect("no variant is skipped").get_name())
    }
}

impl RunConfig {
    pub(crate) fn is_scaled(&self, limits: Scaled) -> bool {
        self.scaled.contains(&limits)
    }

    pub(crate) fn scaled_groups(&self) -> impl Iterator<Item = LimitGroup> {
        self.scaled.iter().filter_map(|limits| limits.group())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::Requested;

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn scaled_limits_are_reached() {
        let mut config = RunConfig { faulty_ms: 5_000, stabilises_ms: 3_000, ..RunConfig::dealt() };
        config.link.clear = true;
        config.rules = Some(3);
        config.stand_in = true;
        config.scaled.insert(Scaled::Capacities);
        config.scaled.insert(Scaled::BlockWork);
        // Only some schedules have enough house rolls due in one block.
        let mut missing =
            vec!["transaction cache full", "coin cache full", "house roll limit reached"];
        let is_complete = (0..8).any(|seed| {
            let report = RunConfig { seed, ..config.clone() }.run().report;
            assert_eq!(report.violation, None);
            missing.retain(|state| !report.counters.contains_key(*state));
            assert_eq!(Requested::default().unmet(&[report]), [""; 0]);
            missing.is_empty()
        });
        assert!(is_complete, "{missing:?}");
    }
}
