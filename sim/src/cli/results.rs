//! The results of one swarm, as `swarm` and `merge` print them.

use std::path::PathBuf;

use bitcraps_sim::aims;
use bitcraps_sim::run::Report;
use bitcraps_sim::swarm::{self, Summary};
use bitcraps_sim::tested::Tested;
use bitcraps_sim::verdict::{Requested, Verdict};

use super::junit::{Case, Suite};
use super::print;
use super::summary::counted;

/// The reports of one swarm, and what is missing from them.
pub(super) struct Results {
    pub(super) reports: Vec<Report>,
    pub(super) requested: Requested,
    /// The summary of `reports`, which does not know of `missing`.
    pub(super) summary: Summary,
    /// Descriptions of the runs that have no report.
    pub(super) missing: Vec<String>,
}

impl Results {
    pub(super) fn new(reports: Vec<Report>, requested: Requested, missing: Vec<String>) -> Self {
        let reports = swarm::merge(reports);
        let summary = Summary::with(&reports, &requested);
        Self { reports, requested, summary, missing }
    }

    /// Returns the summary that decides the verdict. In it, missing runs count as vacuous.
    pub(super) fn verified(&self) -> Summary {
        let mut summary = self.summary.clone();
        summary.vacuous.extend_from_slice(&self.missing);
        summary
    }

    /// Formats the summary, ending with the verdict. `kept` returns the file of a failed seed.
    pub(super) fn text(&self, kept: impl Fn(u64) -> PathBuf) -> String {
        let mut text = String::new();
        for goal in aims::goals(&self.reports) {
            text += &format!("aimed at {goal}\n");
        }
        if !self.reports.is_empty() {
            text += &print::summary(&self.summary, &Tested::of(&self.reports), kept);
        }
        text.extend(self.missing.iter().map(|missing| format!("MISSING: {missing}\n")));
        let verdict = self.verified().verdict();
        format!("{text}{verdict}: {}\n", self.reason(verdict))
    }

    fn reason(&self, verdict: Verdict) -> String {
        let runs = counted(self.summary.runs, "run");
        let failed = self.reports.iter().filter(|report| report.violation.is_some()).count();
        if failed > 0 {
            format!("{failed} of {runs} failed")
        } else if verdict == Verdict::Violated {
            format!("the statistics of {runs} failed a check")
        } else if self.reports.is_empty() {
            "nothing was tested".to_owned()
        } else if !self.missing.is_empty() {
            format!("no check failed in {runs}, but others are missing")
        } else if !self.summary.vacuous.is_empty() {
            format!("no check failed in {runs}, but an expected event never happened")
        } else if verdict == Verdict::Incomplete {
            format!("no check failed in {runs}, but none had a bet and a settled roll")
        } else {
            let is_incomplete = |report: &&Report| {
                Summary::with(std::slice::from_ref(*report), &self.requested).verdict()
                    != Verdict::Passed
            };
            match self.reports.iter().filter(is_incomplete).count() {
                0 => format!("no check failed in {runs}"),
                count => format!("no check failed in {runs}, {count} of them incomplete"),
            }
        }
    }

    pub(super) fn suite(&self, name: &str, kept: impl Fn(u64) -> PathBuf) -> Suite {
        let mut suite = Suite::of_runs(name, &self.reports, &self.requested, &self.summary, kept);
        if !self.missing.is_empty() {
            suite.cases.push(Case::failed("completion", "incomplete", self.missing.join("\n")));
        }
        suite
    }
}

/// Returns the name of the file in which a swarm saves a failed run.
pub(super) fn failure_name(seed: u64) -> String {
    format!("fail-{seed}.sim")
}
