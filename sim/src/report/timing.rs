//! Measures the latencies that players see: from a command to its final block, and from a roll
//! command to its dice.

use std::collections::BTreeMap;

use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::{Command, CommandId, Notice};
use bitcraps_protocol::time::Time;
use serde::{Deserialize, Serialize};

/// The latencies of a run, in simulated time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// From the submission of a command until its node reports it as final.
    pub to_final: Percentiles,
    /// From the submission of a roll until its node shows the dice.
    pub to_dice: Percentiles,
}

/// The distribution of a latency. All are 0 if there was no sample.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Percentiles {
    /// Number of samples.
    pub count: u64,
    /// The median, in microseconds.
    pub p50_us: u64,
    /// The 90th percentile, in microseconds.
    pub p90_us: u64,
    /// The maximum, in microseconds.
    pub max_us: u64,
}

/// One measured latency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// When the wait ended, in microseconds.
    pub at: u64,
    /// The latency, in microseconds.
    pub latency_us: u64,
}

/// Collects latencies from the commands and notices of sound nodes.
#[derive(Debug, Default)]
pub struct Stopwatch {
    commands: BTreeMap<(usize, CommandId), Time>,
    rolls: BTreeMap<(usize, TableId, Round), Time>,
    /// The samples of [`Timing::to_final`], in the order of time.
    pub to_final: Vec<Sample>,
    /// The samples of [`Timing::to_dice`], in the order of time.
    pub to_dice: Vec<Sample>,
}

impl Stopwatch {
    /// Records that a node has accepted a command.
    pub(crate) fn submitted(&mut self, now: Time, node: usize, id: CommandId, command: &Command) {
        let Command::Operate(operation) = command else { return };
        self.commands.insert((node, id), now);
        if let Operation::Roll { table, round } = operation {
            self.rolls.entry((node, *table, *round)).or_insert(now);
        }
    }

    /// Records a notice from a node.
    pub(crate) fn notified(&mut self, now: Time, node: usize, notice: &Notice) {
        let since = |start: Time| Sample {
            at: now.as_micros(),
            latency_us: (now - start).as_micros() as u64,
        };
        if let Notice::Done { id, .. } = notice {
            self.to_final.extend(self.commands.remove(&(node, *id)).map(since));
        } else if let Notice::Failed { id, .. } = notice {
            self.commands.remove(&(node, *id));
        } else if let Notice::Rolled { table, round, .. } | Notice::Settled { table, round, .. } =
            notice
        {
            self.to_dice.extend(self.rolls.remove(&(node, *table, *round)).map(since));
        }
    }

    /// Returns the distributions of the samples so far.
    pub fn timing(&self) -> Timing {
        Timing {
            to_final: Percentiles::of(&self.to_final),
            to_dice: Percentiles::of(&self.to_dice),
        }
    }
}

impl Percentiles {
    /// Returns the nearest-rank percentiles of these samples.
    fn of(samples: &[Sample]) -> Self {
        let mut sorted: Vec<u64> = samples.iter().map(|sample| sample.latency_us).collect();
        sorted.sort_unstable();
        let percentile = |percent: usize| {
            let rank = (sorted.len() * percent).div_ceil(100);
            rank.checked_sub(1).map_or(0, |index| sorted[index])
        };
        Self {
            count: sorted.len() as u64,
            p50_us: percentile(50),
            p90_us: percentile(90),
            max_us: percentile(100),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_use_the_nearest_rank() {
        let samples: Vec<Sample> =
            (1..=20).rev().map(|latency_us| Sample { at: 0, latency_us }).collect();
        let expected = Percentiles { count: 20, p50_us: 10, p90_us: 18, max_us: 20 };
        assert_eq!(Percentiles::of(&samples), expected);
        assert_eq!(Percentiles::of(&[]), Percentiles::default());
    }
}
