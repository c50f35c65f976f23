//! Many runs and their summary. Runs do not depend on each other, so a swarm can be split without
//! coordination: shard i of m runs the seeds s with s mod m = i, and the reports are merged later.

use std::path::Path;
use std::sync::{Mutex, mpsc};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use bitcraps_protocol::collections::SortedMap;
use serde::{Deserialize, Serialize};

use crate::checks::{Check, Tally, add_faces, is_fair};
use crate::digest::Digest;
use crate::explore::baseline;
use crate::failure::FailedRun;
use crate::network::Traffic;
use crate::run::{self, RunOutcome, RunReport};
use crate::sometimes;
use crate::verdict::{Requested, Verdict};

/// Number of hexadecimal digits in the short form of an id.
const ID_DIGITS: usize = 8;
/// The size limit of a file of reports, which are merged in memory.
#[doc(hidden)]
pub const REPORTS_BYTES: usize = 3 << 30;

/// Seeds to run, and how to run them.
#[derive(Clone, Debug)]
pub struct Swarm {
    /// First seed.
    pub first: u64,
    /// Last seed, included.
    pub last: u64,
    /// Number of this shard, from 0, and number of shards.
    pub shard: (u64, u64),
    /// Number of parallel runs.
    pub jobs: usize,
    /// Time after which no more runs are started.
    pub budget: Option<Duration>,
}

/// Summary of many runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// Number of runs.
    pub runs: u64,
    /// Number of events.
    pub events: u64,
    /// Simulated time, in microseconds.
    pub simulated_us: u64,
    /// Digest of the digests of all runs, in the order of their seeds.
    pub digest: String,
    /// Blocks, rolls, bets and votes of honest nodes.
    pub tally: Tally,
    /// Frame counts by outcome.
    pub traffic: Traffic,
    /// Number of occurrences of each fault and rare state.
    pub counters: SortedMap<String, u64>,
    /// Number of times that hostile nodes followed each strategy.
    pub followed: SortedMap<String, u64>,
    /// Slowest recovery: the share of the time allowed that it took, in thousandths, and its seed.
    pub slowest: Option<(u64, u64)>,
    /// Seeds of the failed runs, by failure message.
    pub failures: SortedMap<String, Vec<u64>>,
    /// The failed check of each seed. The first one decides the exit code.
    pub failed: SortedMap<u64, Check>,
    /// Enabled faults that never happened, and rare states that were never reached.
    pub vacuous: Vec<String>,
    /// Number of runs that passed without a bet or without a settled roll.
    #[serde(default)]
    pub without_workload: u64,
    /// Number of runs with more faulty validators than the protocol tolerates.
    #[serde(default)]
    pub beyond_tolerance: u64,
}

impl Swarm {
    /// Returns the seeds of this shard.
    pub fn seeds(&self) -> impl Iterator<Item = u64> + use<> {
        let (index, count, last) = (self.shard.0, self.shard.1.max(1), self.last);
        let lowest = (self.first - self.first % count).checked_add(index).filter(|_| index < count);
        let first = self.first;
        let all = std::iter::successors(lowest, move |seed| seed.checked_add(count));
        all.skip_while(move |seed| *seed < first).take_while(move |seed| *seed <= last)
    }

    /// Returns the number of seeds of this shard.
    pub fn seed_count(&self) -> u64 {
        let after = |lowest| (self.last - lowest) / self.shard.1.max(1);
        self.seeds().next().map_or(0, |lowest: u64| u64::saturating_add(after(lowest), 1))
    }

    /// Calls `run` with each seed in parallel, until the budget is spent or there is an error.
    pub(crate) fn execute(
        &self,
        run: impl Fn(u64) -> anyhow::Result<RunOutcome> + Sync,
        mut seen: impl FnMut(&RunReport, Option<&FailedRun>) -> anyhow::Result<()>,
    ) -> (Vec<RunReport>, anyhow::Result<()>) {
        let (started, mut reports) = (Instant::now(), Vec::new());
        let has_time = |_: &u64| self.budget.is_none_or(|budget| started.elapsed() < budget);
        let run = |seed| {
            let outcome = run(seed)?;
            Ok((FailedRun::of(&outcome), outcome.report))
        };
        let seeds = self.seeds().take_while(has_time);
        let result = in_parallel(self.jobs, seeds, run, |(failure, report)| {
            let result = seen(&report, failure.as_ref());
            reports.push(report);
            result
        });
        (merge_reports(reports), result)
    }
}

/// Applies `work` to all items on `jobs` threads, and passes each result to `done` on this thread.
/// Stops at the first error.
pub fn in_parallel<T, R: Send>(
    jobs: usize,
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T) -> anyhow::Result<R> + Sync,
    mut done: impl FnMut(R) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let items = Mutex::new(items);
    let next = || items.lock().ok()?.next();
    std::thread::scope(|scope| {
        let (sender, receiver) = mpsc::channel();
        for _ in 0..jobs.max(1) {
            let (sender, next, work) = (sender.clone(), &next, &work);
            let worker =
                move || while next().is_some_and(|item| sender.send(work(item)).is_ok()) {};
            let thread = std::thread::Builder::new().spawn_scoped(scope, worker);
            thread.context("cannot start a thread: lower --jobs")?;
        }
        drop(sender);
        receiver.into_iter().try_for_each(|result| done(result?))
    })
}

impl Summary {
    /// Summarises reports, which must be in the order of their seeds, and checks that the
    /// `requested` events happened. [`Requested::inferred`] takes those from the reports.
    pub fn new(reports: &[RunReport], requested: &Requested) -> Self {
        let mut summary = Self::default();
        let mut digest = Digest::default();
        for report in reports {
            summary.add(report);
            digest.bytes(report.digest.as_bytes());
        }
        summary.digest = format!("{:016x}", digest.value());
        for (whose, faces) in count_faces(reports) {
            if !is_fair(&faces) {
                let said = format!("{}, {whose}: {faces:?}", Check::FairDice);
                summary.failures.entry(said).or_default();
                summary.failed.insert(u64::MAX, Check::FairDice);
            }
        }
        if requested.only_checks {
            summary.without_workload = 0;
        }
        summary.vacuous = requested.unmet(reports);
        let drawn: Vec<&RunReport> = reports.iter().filter(|it| it.is_drawn()).collect();
        let slow_recovery = run::recovery_regression(drawn.iter().copied());
        for slow in slow_recovery.into_iter().chain(baseline::regressions(&drawn)) {
            summary.failures.entry(format!("{}: {slow}", Check::Liveness)).or_default();
            summary.failed.entry(u64::MAX).or_insert(Check::Liveness);
        }
        summary.vacuous.extend(baseline::missing_guards(&drawn));
        summary.vacuous.extend(crate::aims::missed(&drawn));
        summary.vacuous.extend(sometimes::unreached(&drawn));
        summary
    }

    fn add(&mut self, report: &RunReport) {
        let seed = report.config.seed;
        self.runs += 1;
        self.without_workload +=
            u64::from(report.violation.is_none() && !report.workload_happened());
        self.beyond_tolerance += u64::from(report.config.beyond_tolerance().is_some());
        self.events += report.events;
        self.simulated_us += report.simulated_us;
        self.tally.add(&report.tally);
        self.traffic.add(&report.traffic);
        for (name, count) in &report.counters {
            *self.counters.entry(name.clone()).or_default() += count;
        }
        for (name, count) in &report.followed {
            *self.followed.entry(name.clone()).or_default() += count;
        }
        if let Some(liveness) = report.liveness {
            self.slowest = self.slowest.max(Some((liveness.permille(), seed)));
        }
        if let Some(violation) = &report.violation {
            let said = format!("{}: {}", violation.check, normal(&violation.message));
            self.failures.entry(said).or_default().push(seed);
            self.failed.insert(seed, violation.check);
        }
    }

    /// Returns the verdict. It is incomplete if something was never tested, or if no run has played
    /// the game.
    pub fn verdict(&self) -> Verdict {
        if !self.failed.is_empty() {
            Verdict::Violated
        } else if !self.vacuous.is_empty() || self.without_workload == self.runs {
            Verdict::Incomplete
        } else {
            Verdict::Passed
        }
    }

    /// Returns the exit code: that of the first failure, 14 if the verdict is incomplete, or 0.
    pub fn exit_code(&self) -> u8 {
        match self.failed.values().next() {
            Some(check) => check.exit_code(),
            None if self.verdict() == Verdict::Passed => 0,
            None => Check::Vacuous.exit_code(),
        }
    }
}

/// Counts how often each of the 36 outcomes was thrown: in total, under honest and hostile leaders,
/// and with each strategy. The dice must be fair in each group, since nobody may influence them.
pub fn count_faces(reports: &[RunReport]) -> SortedMap<String, Vec<u64>> {
    let mut faces = SortedMap::<String, Vec<u64>>::new();
    for report in reports {
        let Tally { faces: all, faces_of_hostile: hostile, .. } = &report.tally;
        let honest: Vec<u64> =
            all.iter().zip(hostile).map(|(all, hostile)| all - hostile).collect();
        let mut add = |whose: &str, more: &[u64]| {
            add_faces(faces.entry(whose.to_owned()).or_default(), more);
        };
        add("all leaders", all);
        add("honest leaders", &honest);
        add("hostile leaders", hostile);
        let (twins, scheme) = (report.config.twins.is_some(), report.config.scheme);
        let schemes = scheme.map(|scheme| format!("{scheme:?}"));
        let strategies = report.config.strategies.iter().cloned().chain(schemes);
        for strategy in strategies.chain(twins.then(|| "twins".to_owned())) {
            add(&format!("all leaders beside {strategy}"), all);
            add(&format!("hostile leaders with {strategy}"), hostile);
        }
    }
    faces
}

/// Replaces the numbers, hexadecimal ids and lists of them in a message by `#`, so that equal
/// failures are counted together.
fn normal(message: &str) -> String {
    let mut normal = String::new();
    for piece in message.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric()) {
        let word = piece.trim_end_matches(|letter: char| !letter.is_ascii_alphanumeric());
        let is_id = word.len() >= ID_DIGITS && word.bytes().all(|it| it.is_ascii_hexdigit());
        for (index, letter) in piece.char_indices() {
            if !(letter.is_ascii_digit() || is_id && index < word.len()) {
                normal.push(letter);
            } else if normal.ends_with("#, ") {
                normal.truncate(normal.len() - ", ".len());
            } else if !normal.ends_with('#') {
                normal.push('#');
            }
        }
    }
    normal.chars().take(160).collect()
}

/// Reads a file of reports, one per line.
pub fn read_reports(path: &Path) -> anyhow::Result<Vec<RunReport>> {
    Ok(bitcraps_api::user_file::read_values(path, REPORTS_BYTES)?)
}

/// Merges the reports of several shards, in the order of their seeds and without duplicates. Runs
/// of one seed are all kept if their configurations, digests or violations differ.
pub fn merge_reports(mut reports: Vec<RunReport>) -> Vec<RunReport> {
    reports.sort_by_cached_key(|report| (report.config.seed, report.digest.clone()));
    let mut merged: Vec<RunReport> = Vec::with_capacity(reports.len());
    for report in reports {
        let mut same_seed =
            merged.iter().rev().take_while(|it| it.config.seed == report.config.seed);
        let is_duplicate = same_seed.any(|it| {
            it.digest == report.digest
                && it.violation == report.violation
                && it.config == report.config
        });
        if !is_duplicate {
            merged.push(report);
        }
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Runner;
    use crate::checks::Violation;
    use crate::config::RunConfig;

    fn summary(reports: &[RunReport]) -> Summary {
        Summary::new(reports, &Requested::inferred(reports))
    }

    #[test]
    fn every_seed_is_in_exactly_one_shard() {
        let shard = |index| {
            let shard = (index, 4);
            Swarm { first: 10, last: 99, shard, jobs: 1, budget: None }
        };
        let mut all: Vec<u64> = (0..4).flat_map(|index| shard(index).seeds()).collect();
        all.sort_unstable();
        assert_eq!(all, (10..=99).collect::<Vec<_>>());
        assert_eq!([0, 1, 2, 3].map(|index| shard(index).seed_count()), [22, 22, 23, 23]);
        let last = Swarm { first: u64::MAX - 1, last: u64::MAX, ..shard(3) };
        assert_eq!(last.seeds().collect::<Vec<_>>(), [u64::MAX]);
    }

    #[test]
    fn dice_that_only_a_hostile_leader_loads_are_noticed() {
        let config = RunConfig { faulty_ms: 1, stabilises_ms: 1, blocks: 1, ..RunConfig::dealt() };
        let mut report = config.run().report;
        report.tally.faces = vec![1_000; 36];
        report.tally.faces_of_hostile = vec![30; 36];
        let fair = |report: &RunReport| summary(std::slice::from_ref(report)).failed.is_empty();
        assert!(fair(&report));
        (report.tally.faces_of_hostile[3], report.tally.faces_of_hostile[9]) = (90, 0);
        assert!(is_fair(&report.tally.faces));
        assert!(!fair(&report));
    }

    #[test]
    fn merging_drops_only_identical_runs() {
        let config = RunConfig { faulty_ms: 1, stabilises_ms: 1, blocks: 1, ..RunConfig::dealt() };
        let passed = config.run().report;
        let violation = Violation { at: 0, check: Check::Dice, node: None, message: String::new() };
        let failed = RunReport { violation: Some(violation), ..passed.clone() };
        let larger = RunReport { config: RunConfig { nodes: 5, ..config }, ..passed.clone() };
        let summary = summary(&merge_reports(vec![passed.clone(), failed, larger, passed]));
        assert_eq!((summary.runs, summary.verdict()), (3, Verdict::Violated));
    }

    #[test]
    fn no_run_or_no_roll_is_not_a_pass() {
        let idle = Summary { runs: 2, without_workload: 2, ..Summary::default() };
        assert_eq!(Summary { runs: 3, ..idle.clone() }.exit_code(), 0);
        for summary in [summary(&[]), idle] {
            assert_eq!((summary.verdict(), summary.exit_code()), (Verdict::Incomplete, 14));
        }
    }

    #[test]
    fn normalization_masks_numbers_and_ids() {
        assert_eq!(normal("node 12 is at 3 of 45"), normal("node 7 is at 333 of 5"));
        for id in ["12ab34c5", "abcdefab", "00000000"] {
            assert_eq!(
                normal(&format!("{id} uses nonce 3, a bad fee")),
                "# uses nonce #, a bad fee"
            );
        }
        assert_eq!(normal("nodes [1, 2, 3] waited 5ms"), "nodes [#] waited #ms");
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn shards_merge_to_the_same_summary_as_one_run() {
        let config = |seed| {
            let config = RunConfig { seed, ..RunConfig::dealt() };
            RunConfig { faulty_ms: 300, stabilises_ms: 300, blocks: 1, ..config }
        };
        let swarm = |shard, jobs| Swarm { first: 1, last: 6, shard, jobs, budget: None };
        let whole = Runner::new().swarm(&swarm((0, 1), 2), config, |_, _| {});
        let parts = (0..3)
            .rev()
            .flat_map(|index| Runner::new().swarm(&swarm((index, 3), 1), config, |_, _| {}));
        let merged = merge_reports(parts.collect());
        assert_eq!(summary(&merged), summary(&whole));
        assert_eq!(summary(&whole).runs, 6);
    }
}
