//! The predecessors of [`RunReport`] and [`RunOutcome`], and the functions that return them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::config::Config;
use crate::checks::{Tally, Violation};
use crate::decision::Decision;
use crate::extension::Extensions;
use crate::network::Traffic;
use crate::owners::Changed;
use crate::recorder::Timeline;
use crate::run::{Liveness, RunOutcome, RunReport, Views, Watch, execute, recovery_regression};
use crate::timing::Timing;

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `RunReport`")]
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Report {
    pub config: Config,
    pub digest: String,
    pub violation: Option<Violation>,
    pub events: u64,
    pub simulated_us: u64,
    pub real_us: u64,
    pub traffic: Traffic,
    #[serde(default)]
    pub views: Option<Views>,
    #[serde(default)]
    pub gossip: bitcraps_protocol::mesh::Tally,
    pub tally: Tally,
    pub counters: BTreeMap<String, u64>,
    #[serde(default)]
    pub followed: BTreeMap<String, u64>,
    pub liveness: Option<Liveness>,
    #[serde(default)]
    pub changed: Vec<Changed>,
    #[serde(default)]
    pub timing: Timing,
}

conversions! {
    Report, RunReport, config;
    digest, violation, events, simulated_us, real_us, traffic, views, gossip, tally,
    counters, followed, liveness, changed, timing;
    version: None, steady_play: None, ineffective_faults: Vec::new(),
    idle_faults: Default::default(), diagnosis: Default::default()
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `RunOutcome`")]
#[derive(Debug)]
pub struct Outcome {
    pub report: Report,
    pub decisions: Vec<Decision>,
    pub timeline: Option<Timeline>,
}

conversions!(Outcome, RunOutcome, report; decisions, timeline);

impl Report {
    pub(super) fn upgraded(&self) -> RunReport {
        self.clone().into()
    }
}

impl Outcome {
    /// Converts all but the timeline, which is large.
    pub(super) fn without_timeline(&self) -> RunOutcome {
        let decisions = self.decisions.clone();
        RunOutcome { report: self.report.upgraded(), decisions, timeline: None }
    }
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `RunConfig::run` or `Runner`")]
pub fn run(config: &Config, listed: Option<&[Decision]>, watch: Watch<'_>) -> Outcome {
    run_with(config, listed, watch, &Extensions::default())
}

/// Like [`run`], with a custom strategy and custom checks.
#[doc(hidden)]
#[deprecated(since = "0.5.0", note = "use `Runner::extensions`")]
pub fn run_with(
    config: &Config,
    listed: Option<&[Decision]>,
    watch: Watch<'_>,
    extensions: &Extensions,
) -> Outcome {
    execute(&config.upgraded(), listed, watch, extensions, true, 1).into()
}

/// Like [`run`], without the isolated tests. The digest is the same.
#[doc(hidden)]
#[deprecated(since = "0.5.0", note = "use `Runner::isolated_tests`")]
pub fn run_network(config: &Config, listed: Option<&[Decision]>, watch: Watch<'_>) -> Outcome {
    execute(&config.upgraded(), listed, watch, &Extensions::default(), false, 1).into()
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `recovery_regression`")]
pub fn slow_recovery<'a>(drawn: impl Iterator<Item = &'a Report>) -> Option<String> {
    recovery_regression(drawn.map(Report::upgraded).collect::<Vec<_>>().iter())
}
