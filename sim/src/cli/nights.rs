//! The command `nights`.

use std::num::NonZeroUsize;
use std::path::PathBuf;

use anyhow::ensure;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_sim::checks::Check;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::failure::FailedRun;
use bitcraps_sim::nights::{self, GOALS};
use bitcraps_sim::run::{RunOutcome, RunReport};
use bitcraps_sim::scenario::suggest_flaw;
use bitcraps_sim::verdict::Requested;
use bitcraps_sim::{canary, swarm};
use clap::Args;

use super::flags::seeds;
use super::junit::{Case, Junit};
use super::progress::Progress;
use super::results::failure_name;
use super::run::Json;
use super::{files, print, print_line};

/// The number of games from which every goal must be reached.
const GAMES_FOR_GOALS: usize = 400;

#[derive(Debug, Args)]
pub(super) struct Nights {
    /// Seeds to run, as FIRST..LAST (inclusive)
    #[arg(long, value_parser = seeds, default_value = "1..20")]
    seeds: (u64, u64),
    /// Number of games to run in parallel
    #[arg(long, default_value = "1")]
    jobs: NonZeroUsize,
    /// Inject the flaw of this canary into every node, host and guest
    #[arg(long, value_name = "NAME")]
    flaw: Vec<String>,
    /// Print each game's incidents and signed records, and how often each goal was reached
    #[arg(long)]
    details: bool,
    /// Write the reports to this file as JSON, one per line
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Directory to save failed games to [default: the current directory]
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
    #[command(flatten)]
    junit: Junit,
}

impl Nights {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        for name in &self.flaw {
            ensure!(
                canary::flaw(name).is_some(),
                "there is no flaw {name:?}: {}",
                suggest_flaw(name)
            );
        }
        files::check(None, &[self.json.as_deref(), self.junit.path()])?;
        files::check_directory(self.keep.as_deref())?;
        self.junit.begin("nights")?;
        let reports = self.play()?;
        self.write_json(&reports)?;
        let count =
            |name: &str| reports.iter().filter_map(|own| own.counters.get(name)).sum::<u64>();
        if self.details {
            GOALS.iter().try_for_each(|goal| print_line(&format!("{:>7}  {goal}", count(goal))))?;
        }
        let missed = Vec::from_iter(GOALS.iter().filter(|goal| count(goal) == 0).copied());
        let gap = if count(nights::LOST) == count("tournament") {
            Some("INCOMPLETE: every tournament was lost, so no result was checked".to_owned())
        } else if let Some(flaw) = self.flaw.first()
            && reports.iter().all(|report| report.violation.is_none())
        {
            Some(format!(
                "INCOMPLETE: no game exposed the flaw, which may need another network: try \
                 `bitcraps-sim canary {flaw}`"
            ))
        } else if reports.len() >= GAMES_FOR_GOALS && !missed.is_empty() {
            Some(format!("INCOMPLETE: never reached: {}", missed.join(", ")))
        } else {
            None
        };
        let cases = reports.iter().map(|RunReport { config, violation, .. }| {
            let name = format!("seed {}", config.seed);
            match violation {
                Some(violation) => Case::failed(name, violation.check, violation),
                None => Case::passed(name),
            }
        });
        let gaps = gap.iter().map(|gap| Case::failed("coverage", "incomplete", gap));
        self.junit.write_cases("nights", cases.chain(gaps).collect())?;
        let failed = Vec::from_iter(reports.iter().filter_map(|report| report.violation.as_ref()));
        super::print_version()?;
        print_line(&format!(
            "{} tournaments with {} scored rolls reached {} of {} goals\n{} of {} games passed",
            count("tournament"),
            count("roll scored"),
            GOALS.len() - missed.len(),
            GOALS.len(),
            reports.len() - failed.len(),
            reports.len()
        ))?;
        if let Some(violation) = failed.first() {
            return Ok(violation.check.exit_code());
        }
        let Some(gap) = gap else { return Ok(0) };
        print_line(&gap)?;
        Ok(Check::Vacuous.exit_code())
    }

    /// Plays the games, and prints each failure at once. Returns the reports in the order of the seeds.
    fn play(&self) -> anyhow::Result<Vec<RunReport>> {
        let (first, last) = self.seeds;
        let mut progress = Progress::new((last - first).saturating_add(1));
        let mut reports = SortedMap::new();
        let play = |seed| {
            let mut config = RunConfig::drawn_night(seed);
            config.flaws.clone_from(&self.flaw);
            config.check()?;
            Ok(config.run())
        };
        swarm::in_parallel(self.jobs.get(), first..=last, play, |outcome: RunOutcome| {
            if self.details || outcome.report.violation.is_some() {
                progress.end();
                self.print(&outcome)?;
            }
            progress.ran(&outcome.report);
            reports.insert(outcome.report.config.seed, outcome.report);
            Ok(())
        })?;
        progress.end();
        Ok(reports.into_values().collect())
    }

    /// Prints what is wanted of a game, and saves it if it has failed.
    fn print(&self, outcome: &RunOutcome) -> anyhow::Result<()> {
        let (report, seed) = (&outcome.report, outcome.report.config.seed);
        if self.details {
            print_line(format!("seed {seed}\n{}", print::nights(report, true)).trim_end())?;
        }
        let Some((failure, violation)) = FailedRun::of(outcome).zip(report.violation.as_ref())
        else {
            return Ok(());
        };
        let path =
            self.keep.clone().unwrap_or_default().join(format!("night-{}", failure_name(seed)));
        failure.write(files::prepare(&path, files::Kind::SavedRun)?)?;
        print_line(&format!("FAILED seed {seed}: {violation}\n  {}", files::replay_command(&path)))
    }

    fn write_json(&self, reports: &[RunReport]) -> anyhow::Result<()> {
        let Some(path) = &self.json else { return Ok(()) };
        let requested = Requested::nothing();
        let line = |report| Ok(serde_json::to_string(&Json::of(report, &requested))? + "\n");
        let lines: anyhow::Result<String> = reports.iter().map(line).collect();
        files::write(path, files::Kind::Reports, lines?)
    }
}
