//! Measures the latencies that players see: from a command to its final block, and from a roll
//! command to its dice. A wait that ends in another way leaves a sample too.

use std::time::Duration;

use bitcraps_protocol::block::{Height, View};
use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::{Command, CommandId, Notice};
use bitcraps_protocol::time::Time;
use serde::{Deserialize, Serialize};

use crate::samples::{DICE, Outcome, Sample, operation_name};

/// The latencies of a run, in simulated time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// From the submission of a command until its node reports it as final.
    pub to_final: Percentiles,
    /// From the submission of a roll until its node shows the dice.
    pub to_dice: Percentiles,
}

/// Play after the start-up: from the first roll that is settled after two rotations of the leaders,
/// to the last one before the recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SteadyPlay {
    /// Its length, in microseconds.
    pub length_us: u64,
    /// The number of rolls after that first one.
    pub rolls: u64,
    /// The latencies of the commands that began and ended meanwhile.
    pub timing: Timing,
    /// The longest time between two final blocks, in microseconds.
    pub longest_pause_us: u64,
    /// The longest view timeout of a sound validator, in microseconds.
    #[serde(default)]
    pub longest_timeout_us: u64,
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

/// Collects latencies from the commands and notices of sound nodes.
#[derive(Debug, Default)]
pub struct Stopwatch {
    /// The commands that light nodes have neither accepted nor refused yet.
    queued: SortedMap<(usize, CommandId), Wait>,
    /// The accepted commands, by their transaction.
    commands: SortedMap<(usize, CommandId), Wait>,
    rolls: SortedMap<(usize, TableId, Round), DiceWait>,
    /// The newest final block.
    newest: (Height, View),
    /// When each block first became final, in microseconds.
    blocks: Vec<u64>,
    /// The longest view timeout after each of those times, in microseconds.
    timeouts: SortedMap<u64, u64>,
    /// When each roll was first settled, with the view of the newest block.
    settled: SortedMap<(TableId, Round), (u64, View)>,
    /// Whether the recovery has begun, which stops validators.
    is_play_over: bool,
    /// The samples of [`Timing::to_final`], in the order of time.
    pub to_final: Vec<Sample>,
    /// The samples of [`Timing::to_dice`], in the order of time.
    pub to_dice: Vec<Sample>,
    /// The waits that ended with another outcome than [`Outcome::Done`].
    unsuccessful: Vec<Sample>,
}

/// A wait that has not ended.
#[derive(Clone, Copy, Debug)]
struct Wait {
    since: Time,
    node: usize,
    operation: &'static str,
}

#[derive(Clone, Copy, Debug)]
struct DiceWait {
    wait: Wait,
    /// The latest command for this roll.
    command: CommandId,
    /// Whether that command has failed. The dice may still come, after another throw.
    has_failed: bool,
}

impl Stopwatch {
    /// Records that a node has accepted a command.
    pub(crate) fn submitted(&mut self, now: Time, node: usize, id: CommandId, command: &Command) {
        let Some(wait) = Wait::of(now, node, command) else { return };
        // The wait at a light node has begun earlier.
        let wait = Wait { operation: DICE, ..*self.commands.entry((node, id)).or_insert(wait) };
        if let Command::Operate(Operation::Roll { table, round }) = command {
            let new = DiceWait { wait, command: id, has_failed: false };
            let roll = self.rolls.entry((node, *table, *round)).or_insert(new);
            *roll = DiceWait { wait: roll.wait, ..new };
        }
    }

    /// Records that a node has refused a command at once.
    pub(crate) fn refused(&mut self, now: Time, node: usize, command: &Command) {
        let wait = Wait::of(now, node, command);
        self.unsuccessful.extend(wait.map(|wait| wait.end(now, Outcome::Failed)));
    }

    /// Records a command at a light node, which asks a full node before it accepts or refuses it.
    pub(crate) fn queued(&mut self, now: Time, node: usize, id: CommandId, command: &Command) {
        self.queued.extend(Wait::of(now, node, command).map(|wait| ((node, id), wait)));
    }

    /// Records a notice from a light node, which may be the first result of a queued command.
    pub(crate) fn dequeue(&mut self, now: Time, node: usize, notice: &Notice) {
        let (id, outcome) = match notice {
            Notice::Accepted { id, transaction } => {
                if let Some(wait) = self.queued.remove(&(node, *id)) {
                    self.commands.entry((node, *transaction)).or_insert(wait);
                }
                return;
            }
            Notice::Failed { id, .. } => (id, Outcome::Failed),
            Notice::InDoubt { id, is_last: true, .. } => (id, Outcome::InDoubt),
            // A refusal that was in doubt can turn out to be false.
            Notice::Done { id, .. } => (id, Outcome::Done),
            _ => return,
        };
        if let Some(wait) = self.queued.remove(&(node, *id)) {
            self.keep(wait.end(now, outcome));
        }
    }

    /// Records a notice from a node.
    pub(crate) fn notified(&mut self, now: Time, node: usize, notice: &Notice) {
        if let Notice::Finalized { height, view, .. } = notice
            && *height > self.newest.0
        {
            self.newest = (*height, *view);
            self.blocks.push(now.as_micros());
        } else if let Notice::Settled { table, round, .. } = notice
            && !self.is_play_over
        {
            self.settled.entry((*table, *round)).or_insert((now.as_micros(), self.newest.1));
        }
        if let Notice::Done { transaction: id, .. } = notice {
            self.end_command(now, node, *id, Outcome::Done);
        } else if let Notice::Failed { transaction: Some(id), .. } = notice {
            self.end_command(now, node, *id, Outcome::Failed);
        } else if let Notice::InDoubt { transaction: id, is_last: true, .. } = notice {
            self.end_command(now, node, *id, Outcome::InDoubt);
        } else if let Notice::Rolled { table, round, .. } | Notice::Settled { table, round, .. } =
            notice
        {
            let roll = self.rolls.remove(&(node, *table, *round));
            self.to_dice.extend(roll.map(|roll| roll.wait.end(now, Outcome::Done)));
        }
    }

    /// Records that a process has stopped, and so forgotten its commands. Its successor may still
    /// show the dice.
    pub(crate) fn stopped(&mut self, now: Time, node: usize) {
        for waits in [&mut self.queued, &mut self.commands] {
            let lost = waits.take_if(|_, wait| wait.node == node);
            self.unsuccessful
                .extend(lost.into_values().map(|wait| wait.end(now, Outcome::Stopped)));
        }
    }

    fn end_command(&mut self, now: Time, node: usize, id: CommandId, outcome: Outcome) {
        let Some(wait) = self.commands.remove(&(node, id)) else { return };
        self.keep(wait.end(now, outcome));
        if outcome == Outcome::Failed {
            for roll in self.rolls.values_mut().filter(|roll| roll.command == id) {
                roll.has_failed = true;
            }
        }
    }

    fn keep(&mut self, sample: Sample) {
        if sample.outcome == Outcome::Done {
            self.to_final.push(sample);
        } else {
            self.unsuccessful.push(sample);
        }
    }

    /// Records the timeout with which a validator has entered a view.
    pub(crate) fn note_timeout(&mut self, timeout: Duration) {
        let longest = self.timeouts.entry(self.blocks.last().copied().unwrap_or(0)).or_default();
        *longest = (timeout.as_micros() as u64).max(*longest);
    }

    pub(crate) const fn end_play(&mut self) {
        self.is_play_over = true;
    }

    /// Measures the steady part of the first `rolls` rolls, if there is one.
    pub(crate) fn steady_play(&self, validators: u16, rolls: usize) -> Option<SteadyPlay> {
        let mut settled: Vec<_> = self.settled.values().copied().collect();
        settled.sort_unstable();
        settled.truncate(rolls);
        settled.retain(|(_, view)| view.0 > 2 * u64::from(validators));
        let [(start, _), .., (end, _)] = settled[..] else { return None };
        let within = |samples: &[Sample]| {
            let is_within = |it: &&Sample| it.submitted_us >= start && it.ended_us <= end;
            Percentiles::of(samples.iter().filter(is_within))
        };
        let pauses = self.blocks.windows(2).filter(|it| it[0] >= start && it[1] <= end);
        let timeouts = self.timeouts.range(start..end).map(|(_, timeout)| *timeout);
        Some(SteadyPlay {
            length_us: end - start,
            rolls: settled.len() as u64 - 1,
            timing: Timing { to_final: within(&self.to_final), to_dice: within(&self.to_dice) },
            longest_pause_us: pauses.map(|it| it[1].saturating_sub(it[0])).max()?,
            longest_timeout_us: timeouts.max().unwrap_or(0),
        })
    }

    /// Returns the distributions of the samples so far.
    pub fn timing(&self) -> Timing {
        Timing {
            to_final: Percentiles::of(&self.to_final),
            to_dice: Percentiles::of(&self.to_dice),
        }
    }

    /// Returns all samples in the order of submission. Waits that have not ended are pending `now`.
    pub fn samples(&self, now: Time) -> Vec<Sample> {
        // Nobody waits for the dice of a throw that has failed.
        let rolls = self.rolls.values().filter(|roll| !roll.has_failed).map(|roll| &roll.wait);
        let open = self.queued.values().chain(self.commands.values()).chain(rolls);
        let mut samples = [&self.to_final[..], &self.to_dice, &self.unsuccessful].concat();
        samples.extend(open.map(|wait| wait.end(now, Outcome::Pending)));
        samples.sort_by_key(|sample| (sample.submitted_us, sample.node, sample.ended_us));
        samples
    }
}

impl Wait {
    /// Returns the wait for a command, if it is an operation.
    fn of(since: Time, node: usize, command: &Command) -> Option<Self> {
        let Command::Operate(operation) = command else { return None };
        Some(Self { since, node, operation: operation_name(operation) })
    }

    fn end(self, now: Time, outcome: Outcome) -> Sample {
        let (submitted_us, ended_us) = (self.since.as_micros(), now.as_micros());
        Sample {
            submitted_us,
            ended_us,
            node: self.node as u16,
            operation: self.operation,
            outcome,
        }
    }
}

impl Percentiles {
    /// Returns the nearest-rank percentiles of these samples.
    pub(crate) fn of<'a>(samples: impl IntoIterator<Item = &'a Sample>) -> Self {
        let mut sorted: Vec<u64> = samples.into_iter().map(Sample::waited_us).collect();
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
    use bitcraps_protocol::craps::Dice;
    use bitcraps_protocol::event::CommandError;
    use bitcraps_protocol::wire::Hash;

    use super::*;

    fn bet(submitted_us: u64, ended_us: u64) -> Sample {
        Sample { submitted_us, ended_us, node: 0, operation: "bet", outcome: Outcome::Done }
    }

    #[test]
    fn every_wait_leaves_one_sample_that_starts_at_its_submission() {
        let (at, id, table) = (Time::from_micros, |byte| Hash([byte; 32]), TableId(1));
        let roll = |round| Command::Operate(Operation::Roll { table, round: Round(round) });
        let sit = Command::Operate(Operation::Sit { table });
        let error = CommandError::NotAtTable;
        let failed = |id| Notice::Failed { id, transaction: Some(id), error: error.clone() };
        let mut watch = Stopwatch::default();

        // A light node accepts a roll late, and never hears of its other command.
        watch.queued(at(1), 7, id(1), &roll(1));
        watch.queued(at(2), 7, id(2), &sit);
        watch.dequeue(at(20), 7, &Notice::Accepted { id: id(1), transaction: id(9) });
        watch.submitted(at(20), 7, id(9), &roll(1));
        let done = Notice::Done { id: id(1), transaction: id(9), height: Height(1), table: None };
        watch.dequeue(at(21), 7, &done);
        watch.notified(at(21), 7, &done);
        let dice = Dice::new(1, 2).unwrap();
        watch.notified(at(22), 7, &Notice::Settled { table, round: Round(1), dice });

        watch.refused(at(30), 0, &sit);
        watch.submitted(at(31), 0, id(3), &roll(2));
        watch.notified(at(32), 0, &failed(id(3)));
        watch.submitted(at(33), 0, id(4), &sit);
        let doubt = Notice::InDoubt { id: id(4), transaction: id(4), error, is_last: true };
        watch.notified(at(34), 0, &doubt);
        watch.submitted(at(35), 0, id(5), &roll(3));
        watch.stopped(at(36), 0);

        let row = |it: &Sample| (it.submitted_us, it.ended_us, it.node, it.operation, it.outcome);
        let expected = [
            (1, 21, 7, "roll", Outcome::Done),
            (1, 22, 7, DICE, Outcome::Done),
            (2, 99, 7, "sit", Outcome::Pending),
            (30, 30, 0, "sit", Outcome::Failed),
            (31, 32, 0, "roll", Outcome::Failed),
            (33, 34, 0, "sit", Outcome::InDoubt),
            (35, 36, 0, "roll", Outcome::Stopped),
            (35, 99, 0, DICE, Outcome::Pending),
        ];
        assert_eq!(watch.samples(at(99)).iter().map(row).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn steady_play_omits_two_rotations_and_the_recovery() {
        let blocks = vec![10, 100, 130, 140, 900];
        let roll = |(nth, at): (u8, &u64)| {
            ((TableId(1), Round(nth.into())), (*at, View(8 + u64::from(nth))))
        };
        let settled = (0..).zip(&blocks).map(roll).collect();
        let to_final = [bet(99, 130), bet(133, 140), bet(891, 900)];
        let timeouts = [(10, 9), (100, 5), (130, 6), (140, 8)].into();
        let watch = Stopwatch {
            blocks,
            timeouts,
            settled,
            to_final: to_final.into(),
            ..Stopwatch::default()
        };
        let timing = Timing { to_final: Percentiles::of(&to_final[1..2]), ..Timing::default() };
        let expected = SteadyPlay {
            length_us: 40,
            rolls: 2,
            timing,
            longest_pause_us: 30,
            longest_timeout_us: 6,
        };
        assert_eq!([4, 2].map(|rolls| watch.steady_play(4, rolls)), [Some(expected), None]);
    }

    #[test]
    fn percentiles_use_the_nearest_rank() {
        let samples: Vec<Sample> = (1..=20).rev().map(|ended_us| bet(0, ended_us)).collect();
        let expected = Percentiles { count: 20, p50_us: 10, p90_us: 18, max_us: 20 };
        assert_eq!(Percentiles::of(&samples), expected);
        assert_eq!(Percentiles::of(&[]), Percentiles::default());
    }
}
