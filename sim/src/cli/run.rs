//! The command `run`.

use std::path::{Path, PathBuf};

use bitcraps_protocol::collections::SortedMap;
use bitcraps_sim::Runner;
use bitcraps_sim::checks::Caught;
use bitcraps_sim::failure::RecordedRun;
use bitcraps_sim::record::Origin;
use bitcraps_sim::run::{RunOutcome, RunReport, Watch};
use bitcraps_sim::swarm::Summary;
use bitcraps_sim::tested::Tested;
use bitcraps_sim::verdict::{Requested, Verdict};
use bitcraps_sim::world::FirstRoll;
use bitcraps_sim::{samples, show};
use clap::Args;
use serde::Serialize;

use super::flags::{RunFlags, warn_of_size};
use super::junit::{Junit, Suite};
use super::print::Printed;
use super::resources::Resources;
use super::summary::counted;
use super::threads::Threads;
use super::{files, print, print_line, progress, rounding};

#[derive(Debug, Args)]
pub(super) struct Run {
    /// Scenario file; the same as --scenario
    #[arg(value_name = "SCENARIO", conflicts_with_all = ["scenario", "config", "draw"])]
    file: Option<PathBuf>,
    /// Random seed [default: the file's seed, or 1]
    #[arg(long)]
    seed: Option<u64>,
    #[command(flatten)]
    threads: Threads,
    /// Write a trace of every event to this file, for `diff`
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// File to save the run to if it fails, for `replay` [default: fail.sim, or the --save file]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Save the run, passed or failed, to this file, for `replay`
    #[arg(long, value_name = "FILE")]
    save: Option<PathBuf>,
    /// Save the run, passed or failed, as a self-contained HTML page
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Write the latency of every command and roll to this file, as CSV
    #[arg(long, value_name = "FILE")]
    csv: Option<PathBuf>,
    /// Also print the traffic, and how often each fault and attack happened
    #[arg(long)]
    details: bool,
    /// Print the report as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    junit: Junit,
    #[command(flatten)]
    flags: RunFlags,
}

/// A JSON report, with derived fields.
#[derive(Serialize)]
pub(super) struct Json<'a> {
    #[serde(flatten)]
    report: &'a RunReport,
    tested: Tested,
    settled_rolls: u64,
    workload_happened: bool,
    idle_strategies: SortedMap<&'static str, &'static str>,
    warnings: Vec<String>,
    verdict: Verdict,
    requested: &'a Requested,
    #[serde(skip_serializing_if = "Option::is_none")]
    swarm: Option<&'a Origin>,
    #[serde(skip_serializing_if = "Option::is_none")]
    vacuous: Option<&'a [String]>,
    #[serde(skip_serializing_if = "Option::is_none")]
    caught: Option<&'a Caught>,
    #[serde(skip_serializing_if = "Option::is_none")]
    first_roll: Option<FirstRoll>,
    #[serde(flatten)]
    resources: Option<Resources>,
}

impl<'a> Json<'a> {
    pub(super) fn of(report: &'a RunReport, requested: &'a Requested) -> Self {
        Self {
            report,
            tested: Tested::of([report]),
            settled_rolls: report.settled_rolls(),
            workload_happened: report.workload_happened(),
            idle_strategies: report.idle_strategies(),
            warnings: report.warnings(),
            verdict: Summary::new(std::slice::from_ref(report), requested).verdict(),
            requested,
            swarm: None,
            vacuous: None,
            caught: None,
            first_roll: None,
            resources: None,
        }
    }

    pub(super) fn in_swarm(self, origin: &'a Origin) -> Self {
        Self { swarm: Some(origin), ..self }
    }
}

impl Run {
    pub(super) fn run(mut self) -> anyhow::Result<u8> {
        self.flags.scenario = self.flags.scenario.or(self.file);
        self.flags.options.seed = self.seed;
        let mut options = self.flags.resolve()?;
        if self.flags.file().is_none() {
            options = options.with_default_workload()?;
        }
        let config = options.config(options.seed())?;
        warn_of_size(&config);
        let [trace, out, save, html, csv] =
            [&self.trace, &self.out, &self.save, &self.html, &self.csv].map(Option::as_deref);
        self.flags.check_outputs(&options, &[trace, out, save, html, csv, self.junit.path()])?;
        self.junit.begin("run")?;
        let trace = trace.map(|path| files::prepare(path, files::Kind::Trace)).transpose()?;

        let outcome = Runner::new()
            .threads(self.threads.count(&config))
            .watch(watch(trace, html))
            .run(&config);
        let observed = &progress::finish();
        if let (Some(file), Some(base)) = (self.flags.file(), &options.base) {
            // Options that change the configuration also change the digest.
            match base.digest().filter(|_| config == base.config) {
                Some(digest) => rounding::check(file, &config, base.version(), || {
                    outcome.report.digest == digest
                })?,
                None if config.rounded_number() == base.config.rounded_number() => {
                    rounding::warn(file, &config);
                }
                None => {}
            }
        }
        let (report, resources) = (&outcome.report, Resources::used());
        let reports = std::slice::from_ref(report);
        let requested = options.requested();
        let summary = Summary::new(reports, &requested);
        let out = out.or(save).unwrap_or(Path::new("fail.sim"));
        let text = if self.json {
            let (vacuous, resources) = (Some(&summary.vacuous[..]), Some(resources));
            serde_json::to_string(&Json {
                vacuous,
                caught: Some(&observed.caught),
                first_roll: observed.first_roll,
                resources,
                ..Json::of(report, &requested)
            })?
        } else {
            let (summary, has_details) = (&summary, self.details);
            print::report(&Printed {
                outcome: &outcome,
                summary,
                observed,
                resources,
                kept: out,
                has_details,
            })
        };
        print_line(&text)?;

        let failed = report.violation.as_ref().map(|_| out).filter(|out| Some(*out) != save);
        for path in failed.into_iter().chain(save) {
            let mut saved = RecordedRun::of(&outcome);
            saved.requested = saved.check.is_none().then(|| requested.clone());
            saved.write(files::prepare(path, files::Kind::SavedRun)?)?;
        }
        if let Some(path) = save {
            files::announce("the run", path);
        }
        write_outputs(&outcome, &requested, html, csv)?;
        let kept = |_| out.to_owned();
        self.junit.write(|| vec![Suite::of_runs("run", reports, &requested, &summary, kept)])?;
        Ok(summary.exit_code())
    }
}

/// Writes the page and the latency samples of a run, if they have a path.
pub(super) fn write_outputs(
    outcome: &RunOutcome,
    requested: &Requested,
    html: Option<&Path>,
    csv: Option<&Path>,
) -> anyhow::Result<()> {
    if let Some(path) = html {
        write_page(path, &show::render(outcome, requested))?;
    }
    if let Some(path) = csv {
        let table = samples::csv(&outcome.report.config, &outcome.samples)?;
        files::write(path, files::Kind::Samples, table)?;
        files::announce(&counted(outcome.samples.len() as u64, "latency sample"), path);
    }
    Ok(())
}

pub(super) fn write_page(path: &Path, page: &str) -> anyhow::Result<()> {
    files::write(path, files::Kind::Page, page)?;
    files::announce("the page", path);
    Ok(())
}

/// Returns the recording options for these outputs. Long runs show their progress.
pub(super) fn watch<'a>(trace: Option<&'a Path>, html: Option<&Path>) -> Watch<'a> {
    Watch { trace, timeline: html.map(|_| (0, u64::MAX)), progress: Some(progress::show) }
}
