//! The command `swarm`.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_sim::digest::Digest;
use bitcraps_sim::failure::FailedRun;
use bitcraps_sim::record::Origin;
use bitcraps_sim::run::{RunOutcome, RunReport};
use bitcraps_sim::scenario::{NetworkOptions, units};
use bitcraps_sim::swarm;
use bitcraps_sim::verdict::Requested;
use clap::Args;

use super::flags::{RunFlags, seeds, shard, warn_of_size};
use super::junit::Junit;
use super::progress::Progress;
use super::results::{Results, failure_name};
use super::run::Json;
use super::shards::Shard;
use super::summary::counted;
use super::{files, print_error, print_line, signals};

/// Number of seeds whose configurations are checked before the first run, and number of those that
/// identify a scenario.
const CHECKED_SEEDS: usize = 100;

#[derive(Debug, Args)]
pub(super) struct Swarm {
    /// Seeds to run, as FIRST..LAST (inclusive)
    #[arg(long, value_parser = seeds, default_value = "1..100")]
    seeds: (u64, u64),
    /// Run only the seeds whose remainder modulo M is I
    #[arg(long, value_name = "I/M", value_parser = shard, default_value = "0/1")]
    shard: (u64, u64),
    /// Number of parallel runs
    #[arg(long, default_value_t = 1)]
    jobs: usize,
    /// Start no more runs after this time, such as 90s, 10m or 2h
    #[arg(long, value_parser = units::duration)]
    budget: Option<Duration>,
    /// Write the reports to this file as JSON, one per line, as soon as each run ends
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Directory to save failed runs to [default: the current directory]
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
    /// Also print every goal and counter, and the coverage of guards
    #[arg(long)]
    details: bool,
    #[command(flatten)]
    junit: Junit,
    #[command(flatten)]
    flags: RunFlags,
}

/// The state of a running swarm, which the workers and the signal handler share.
struct Session {
    shard: Shard,
    scenario: String,
    requested: Requested,
    keep: PathBuf,
    log: Option<Log>,
    junit: Junit,
    has_details: bool,
    progress: Progress,
    started: Instant,
    budget: Option<Duration>,
    is_budget_spent: bool,
    last_started: Option<u64>,
    running: SortedSet<u64>,
    reports: Vec<RunReport>,
    is_concluded: bool,
}

impl Swarm {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        let shard = Shard { range: self.seeds, index: self.shard.0, count: self.shard.1 };
        let swarm = shard.up_to(self.seeds.1);
        let mut options = self.flags.resolve()?;
        options.draw |= options.profile.is_none() && self.flags.file().is_none();
        let config = |seed| options.config(seed).with_context(|| format!("seed {seed}"));
        swarm.seeds().take(CHECKED_SEEDS).try_for_each(|seed| config(seed).map(drop))?;
        config(self.seeds.0).iter().for_each(warn_of_size);
        self.flags.check_outputs(&options, &[self.json.as_deref(), self.junit.path()])?;
        files::check_directory(self.keep.as_deref())?;
        self.junit.begin("swarm")?;
        let session = Arc::new(Mutex::new(Session {
            shard,
            scenario: identify(&options)?,
            requested: options.requested(),
            keep: self.keep.unwrap_or_default(),
            log: self.json.as_deref().map(Log::create).transpose()?,
            junit: self.junit,
            has_details: self.details,
            progress: Progress::new(swarm.seed_count()).within(self.budget),
            started: Instant::now(),
            budget: self.budget,
            is_budget_spent: self.budget.is_some_and(|budget| budget.is_zero()),
            last_started: None,
            running: SortedSet::new(),
            reports: Vec::new(),
            is_concluded: false,
        }));
        let stopped = Arc::clone(&session);
        signals::on_stop(move |signal| {
            let mut session = lock(&stopped);
            session.stop(signal).unwrap_or_else(|error| print_error(&error));
            // The other threads must write nothing more until the process has ended.
            std::mem::forget(session);
        })
        .context("cannot handle signals")?;

        let seeds = swarm.seeds().take_while(|seed| lock(&session).start(*seed));
        let run = |seed| {
            let config = config(seed)?;
            let outcome = config.run();
            lock(&session).finish(outcome)
        };
        let result = swarm::in_parallel(self.jobs, seeds, run, Ok);
        let code = lock(&session).conclude();
        result.and(code)
    }
}

fn lock(session: &Mutex<Session>) -> MutexGuard<'_, Session> {
    session.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns a digest of the networks that `options` describe, whichever seeds are run.
fn identify(options: &NetworkOptions) -> anyhow::Result<String> {
    let mut digest = Digest::default();
    for seed in 0..CHECKED_SEEDS as u64 {
        digest.bytes(&serde_json::to_vec(&options.config(seed).ok())?);
    }
    Ok(format!("{:016x}", digest.value()))
}

impl Session {
    /// Returns whether a seed may start.
    fn start(&mut self, seed: u64) -> bool {
        if !self.is_budget_spent {
            self.last_started = Some(seed);
            self.running.insert(seed);
        }
        !self.is_budget_spent
    }

    /// Saves and reports a run.
    fn finish(&mut self, outcome: RunOutcome) -> anyhow::Result<()> {
        // Decided only here, so that a line records it and `merge` can tell it from an
        // interruption.
        self.is_budget_spent = self.budget.is_some_and(|budget| self.started.elapsed() >= budget);
        let failure = FailedRun::of(&outcome);
        let report = outcome.report;
        let seed = report.config.seed;
        let origin = self.origin();
        self.running.remove(&seed);
        self.reports.push(report.clone());
        self.log.as_mut().map(|log| log.append(&report, &self.requested, &origin)).transpose()?;
        if let Some((failure, violation)) = failure.zip(report.violation.as_ref()) {
            let path = self.kept(seed);
            failure.write(files::prepare(&path, files::Kind::SavedRun)?)?;
            self.progress.end();
            let replay = files::replay_command(&path);
            print_line(&format!("FAILED seed {seed}: {violation}\n  {replay}"))?;
        }
        self.progress.ran(&report);
        Ok(())
    }

    /// Reports what is known when a signal arrives.
    fn stop(&mut self, signal: &str) -> anyhow::Result<()> {
        if self.is_concluded {
            return Ok(());
        }
        self.progress.end();
        let failed = self.reports.iter().filter(|report| report.violation.is_some());
        let failed = failed.map(|report| report.config.seed).collect();
        // First, because the summary of a large swarm takes a while.
        let printed = print_line(&format!(
            "STOPPED by {signal}\n  running seeds: {}\n  failed seeds: {}",
            list(&self.running),
            list(&failed)
        ));
        self.conclude().and(printed)
    }

    /// Writes the results. Returns the exit code.
    fn conclude(&mut self) -> anyhow::Result<u8> {
        self.is_concluded = true;
        self.progress.end();
        let missing = self.missing();
        let results =
            Results::new(std::mem::take(&mut self.reports), self.requested.clone(), missing);
        let kept = |seed| self.kept(seed);
        let written = self.junit.write(|| vec![results.suite("swarm", kept)]);
        let seeds = self.shard.up_to(self.shard.range.1).seed_count();
        if let Some(last) = self.budget_ended_after().filter(|_| results.summary.runs < seeds) {
            print_line(&format!(
                "the budget ended after seed {last}; {} has {}",
                self.shard,
                counted(seeds, "seed")
            ))?;
        }
        print_line(&results.text(self.has_details, kept))?;
        written?;
        let origin = self.origin();
        self.log.take().map(|log| log.sort(&results, &origin)).transpose()?;
        Ok(results.verified().exit_code())
    }

    /// Describes the seeds that should have a report and have none.
    fn missing(&self) -> Vec<String> {
        let shard = self.shard;
        if shard.up_to(shard.range.1).seed_count() == 0 {
            return vec![format!("{shard} has no seed: use more seeds or fewer shards")];
        }
        let present = self.reports.iter().map(|report| report.config.seed).collect();
        let missing = shard.missing(self.budget_ended_after().unwrap_or(shard.range.1), &present);
        let running = (!self.running.is_empty())
            .then(|| format!("seeds that started and did not finish: {}", list(&self.running)));
        missing.into_iter().chain(running).collect()
    }

    fn budget_ended_after(&self) -> Option<u64> {
        self.last_started.filter(|_| self.is_budget_spent)
    }

    fn origin(&self) -> Origin {
        self.shard.origin(&self.scenario, self.budget_ended_after())
    }

    fn kept(&self, seed: u64) -> PathBuf {
        self.keep.join(failure_name(seed))
    }
}

fn list(seeds: &SortedSet<u64>) -> String {
    let seeds: Vec<String> = seeds.iter().map(u64::to_string).collect();
    if seeds.is_empty() { "none".to_owned() } else { seeds.join(", ") }
}

/// The file of reports. Each is written at once, so that an interrupted swarm keeps them.
struct Log {
    path: PathBuf,
    file: File,
    last_seed: u64,
    is_sorted: bool,
}

impl Log {
    fn create(path: &Path) -> anyhow::Result<Self> {
        files::prepare(path, files::Kind::Reports)?;
        let file =
            File::create(path).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(Self { path: path.to_owned(), file, last_seed: 0, is_sorted: true })
    }

    fn append(
        &mut self,
        report: &RunReport,
        requested: &Requested,
        origin: &Origin,
    ) -> anyhow::Result<()> {
        self.is_sorted &= self.last_seed <= report.config.seed;
        self.last_seed = report.config.seed;
        let line = serde_json::to_string(&Json::of(report, requested).in_swarm(origin))? + "\n";
        let written = self.file.write_all(line.as_bytes());
        written.with_context(|| format!("writing {}", self.path.display()))
    }

    /// Replaces the file by one in the order of the seeds, if parallel runs ended out of order.
    fn sort(self, results: &Results, origin: &Origin) -> anyhow::Result<()> {
        if self.is_sorted || !self.path.symlink_metadata().is_ok_and(|it| it.is_file()) {
            return Ok(());
        }
        let mut temporary = self.path.as_os_str().to_owned();
        temporary.push(".sorting");
        let mut sorted = Self::create(Path::new(&temporary))?;
        results.reports.iter().try_for_each(|it| sorted.append(it, &results.requested, origin))?;
        // Windows cannot replace an open file.
        drop((self.file, sorted));
        fs::rename(&temporary, &self.path)
            .with_context(|| format!("writing {}", self.path.display()))
    }
}
