//! The workload of a run for which none was chosen.

use std::time::Duration;

use super::NetworkOptions;
use crate::config::{Faults, MILLION};
use crate::topology::Topology;

/// Largest network in which casual players reliably reach a roll within the default fault phase.
pub(super) const CASUAL_NODES: usize = 16;

/// Largest network in which a view is cheap enough to play at a few tables only.
const SMALL_NODES: usize = 64;

/// Latency above which views may time out for a long time.
const SLOW_LINK_US: u64 = 1_000_000;

const ROLLS: u32 = 10;

/// The tables of a larger network, and the mean time between two actions of its players.
const MANY_TABLES: u16 = 20;
const BUSY_INTERVAL: Duration = Duration::from_millis(20);

impl NetworkOptions {
    /// Adds a workload that settles rolls, if these options choose none and the network is too large
    /// for the default one. The fault phase then lasts until the rolls are settled, so options with
    /// which the network may never play stay as they are. At any size, such a run also plays until
    /// every hostile strategy has acted.
    ///
    /// # Errors
    ///
    /// As for [`config`](Self::config).
    pub fn with_default_workload(mut self) -> anyhow::Result<Self> {
        let config = self.config(self.seed())?;
        let is_chosen = self.is_predefined()
            || self.until.or(self.every).is_some()
            || self.rolls.is_some()
            || self.blocks.is_some()
            || self.tables.is_some()
            || config.tournament.is_some();
        let may_stall = self.timeline.is_some()
            || !(config.flaws.is_empty() && config.scaled.is_empty() && config.scripts.is_empty())
            || config.faulty() > config.tolerated()
            || config.faults.loss_ppm > MILLION / 10
            || config.link.latency.typical() > SLOW_LINK_US;
        self.awaits_strategies = config.byzantine > 0 && !is_chosen && !may_stall;
        let is_radio = matches!(config.topology, Topology::Radio { .. });
        if config.exceeds_genesis() && !self.is_predefined() && !is_radio {
            // Thousands of players need more than a few tables, whatever else was chosen.
            self.tables.get_or_insert(MANY_TABLES);
            self.every.get_or_insert(BUSY_INTERVAL);
        }
        if is_chosen || may_stall || config.node_count() <= CASUAL_NODES {
            return Ok(self);
        }
        self.rolls = Some(ROLLS);
        // Views are what costs, so many tables share a few. That would leave requested faults and
        // attacks no time, and radios lack the bandwidth.
        let needs_time = config.faults != Faults::default()
            || !self.strategies.is_empty()
            || self.absent.or(self.upgrade).is_some()
            || is_radio;
        if config.node_count() > SMALL_NODES && !needs_time {
            self.tables = Some(MANY_TABLES);
            self.every = Some(BUSY_INTERVAL);
            self.until = Some(Duration::from_secs(1));
            self.blocks = Some(1);
        }
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use super::super::options::tests::options;

    #[test]
    fn only_a_plain_run_of_a_larger_network_gets_a_workload() {
        let config = |line: &str| options(line).with_default_workload().unwrap().config(1).unwrap();
        let flags = "--nodes 300 --byzantine 99 --rolls 10 --blocks 1 --tables 20 --every 20";
        let awaiting = |line: &str| {
            let mut config = options(line).config(1).unwrap();
            config.awaits_strategies = config.byzantine > 0;
            config
        };
        assert_eq!(config("--nodes 300 --byzantine 99"), awaiting(flags));
        assert_eq!(config("--byzantine 1"), awaiting("--byzantine 1"));
        for line in ["--nodes 31", "--nodes 70 --crashes 5", "--nodes 70 --strategy censor"] {
            assert_eq!(config(line), awaiting(&format!("{line} --rolls 10")), "{line}");
        }
        let crowd = "--light 3000 --rolls 100";
        assert_eq!(config(crowd), awaiting(&format!("{crowd} --tables 20 --every 20")));
        for line in [
            "--nodes 16",
            "--byzantine 1 --until 2s",
            "--nodes 31 --until 2s",
            "--nodes 31 --tables 0",
            "--nodes 31 --byzantine 11",
            "--nodes 31 --loss 50%",
            "--nodes 31 --latency 60s",
            "--nodes 31 --profile lan",
            "--nodes 31 --scale short-timers",
            "--nodes 31 --byzantine 1 --script overload",
        ] {
            assert_eq!(config(line), options(line).config(1).unwrap(), "{line}");
        }
    }
}
