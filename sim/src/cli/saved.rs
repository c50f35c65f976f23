//! The commands for saved runs: `replay`, `shrink` and `show`.

use std::path::PathBuf;

use anyhow::Context as _;
use bitcraps_sim::checks::Check;
use bitcraps_sim::failure::{Failure, SavedRun};
use bitcraps_sim::run::Watch;
use bitcraps_sim::swarm::Summary;
use bitcraps_sim::{show, shrink};
use clap::Args;

use super::flags::seeds;
use super::print::Printed;
use super::progress::{self, Progress};
use super::resources::Resources;
use super::run::watch;
use super::{files, print, print_line, rounding};

#[derive(Debug, Args)]
pub(super) struct Replay {
    /// Saved run, as written by `run` or `swarm`
    file: PathBuf,
    /// Write a trace of every event to this file, for `diff`
    #[arg(long, value_name = "FILE")]
    trace: Option<PathBuf>,
    /// Save the run as a self-contained HTML page
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Also print the traffic, and how often each fault and attack happened
    #[arg(long)]
    details: bool,
}

#[derive(Debug, Args)]
pub(super) struct Shrink {
    /// Failed run
    file: PathBuf,
    /// File to save the result to [default: FILE itself]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Maximum number of runs to try
    #[arg(long, default_value_t = 2_000)]
    attempts: u32,
}

#[derive(Debug, Args)]
pub(super) struct Show {
    /// Saved run
    file: PathBuf,
    /// File to write the page to
    #[arg(long, value_name = "FILE", default_value = "run.html")]
    html: PathBuf,
    /// View to zoom in on, with its votes and messages [default: the whole run]
    #[arg(long)]
    view: Option<u64>,
    /// Time range to zoom in on, as FIRST..LAST in milliseconds [default: the view's range]
    #[arg(long, value_parser = seeds)]
    messages: Option<(u64, u64)>,
}

impl Replay {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        let saved = SavedRun::read(&self.file)?;
        let (trace, html) = (self.trace.as_deref(), self.html.as_deref());
        files::check(Some(&self.file), &[trace, html])?;
        let outcome = saved.replay(watch(trace, html));
        print_line(&print::report(&Printed {
            report: &outcome.report,
            summary: &Summary::default(),
            caught: &progress::finish(),
            resources: Resources::used(),
            kept: &self.file,
            has_details: self.details,
        }))?;
        let check = outcome.report.violation.as_ref().map(|violation| violation.check);
        let (code, is_same) =
            (check.map_or(0, Check::exit_code), outcome.report.digest == saved.digest);
        rounding::check(&self.file, &saved.config, || is_same)?;
        let (sentence, code) = match (saved.check, check) {
            (None, None) if is_same => ("The run passes as recorded.", code),
            (None, None) => ("The run passes, but differs from the recorded one.", code),
            (None, Some(_)) => ("The run fails, but passed when it was recorded.", code),
            (Some(_), _) if saved.check != check => ("The recorded failure does not occur.", code),
            (Some(_), _) if is_same => ("The run fails as recorded.", code),
            (Some(_), _) => (
                "The same check fails, but the run differs from the recorded one.",
                Check::Determinism.exit_code(),
            ),
        };
        print_line(sentence)?;
        html.map(|path| files::write(path, show::html(&outcome))).transpose()?;
        Ok(code)
    }
}

impl Shrink {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        let failure = Failure::read(&self.file)?;
        let out = self.out.as_deref().unwrap_or(&self.file);
        files::check(None, &[Some(out)])?;
        rounding::check(&self.file, &failure.config, || {
            failure.replay(Watch::default()).1.report.digest == failure.digest
        })?;
        let before = failure.decisions.len();
        let (mut progress, mut kept) = (Progress::new(0), Ok(()));
        let smaller = shrink::shrink(failure, self.attempts, |best| {
            progress.shrinks(best);
            // Saved each time, so that an interrupted command leaves its best result.
            kept = best.write(out);
        });
        progress.end();
        kept.and_then(|()| smaller.write(out))?;
        print_line(&format!("shrunk from {before} to {} decisions", smaller.decisions.len()))?;
        print_line(&print::decisions(&smaller))?;
        Ok(0)
    }
}

impl Show {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        let saved = SavedRun::read(&self.file)?;
        files::check(Some(&self.file), &[Some(&self.html)])?;
        rounding::warn(&self.file, &saved.config);
        let page = match (self.view, self.messages) {
            (None, None) => show::html(&saved.replay(watch(None, Some(&self.html)))),
            _ => self.enlarged(&saved)?,
        };
        progress::finish();
        files::write(&self.html, page)?;
        Ok(0)
    }

    /// Returns a page with the messages of one view or span of time.
    fn enlarged(&self, saved: &SavedRun) -> anyhow::Result<String> {
        let replay = |span| {
            let outcome = saved.replay(Watch { timeline: Some(span), ..watch(None, None) });
            let timeline = outcome.timeline.context("the network could not be started")?;
            anyhow::Ok((outcome.report, timeline))
        };
        let (_, first) = replay((0, 0))?;
        let view = self.view.or_else(|| show::last_view(&first));
        let of_view = view.and_then(|view| show::span_of(&first, view));
        let micros = |ms: u64| ms.saturating_mul(1_000);
        let span = self.messages.map(|(from, to)| (micros(from), micros(to))).or(of_view);
        let (report, timeline) = replay(span.unwrap_or_default())?;
        Ok(show::page(&report, &timeline, view.filter(|_| span.is_some())))
    }
}
