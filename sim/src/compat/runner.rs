//! The predecessor of [`Runner`].

use super::config::Config;
use super::convert;
use super::failure::{Failure, SavedRun};
use super::run::{Outcome, Report};
use crate::Runner;
use crate::config::{RunConfig, Scaled};
use crate::decision::Decision;
use crate::extension::Extensions;
use crate::failure::{FailedRun, Replayed};
use crate::run::{RunReport, Watch};
use crate::swarm::Swarm;

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Runner`")]
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct RunOptions<'a> {
    runner: Runner<'a>,
    scaled: Vec<Scaled>,
}

/// See the methods of [`Runner`] with the same names.
impl<'a> RunOptions<'a> {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn extensions(self, create: impl Fn() -> Extensions + Send + Sync + 'a) -> Self {
        Self { runner: self.runner.extensions(create), ..self }
    }

    pub const fn watch(mut self, watch: Watch<'a>) -> Self {
        self.runner.watch = watch;
        self
    }

    pub const fn decisions(mut self, decisions: &'a [Decision]) -> Self {
        self.runner.decisions = Some(decisions);
        self
    }

    /// Adds to [`RunConfig::scaled`] of new runs.
    pub fn scale(mut self, limits: Scaled) -> Self {
        self.scaled.push(limits);
        self
    }

    pub const fn isolated_tests(mut self, is_enabled: bool) -> Self {
        self.runner.has_isolated_tests = is_enabled;
        self
    }

    pub fn run(&self, config: &Config) -> Outcome {
        self.runner.run(&self.scaled_down(config.clone())).into()
    }

    pub fn swarm(
        &self,
        swarm: &Swarm,
        config: impl Fn(u64) -> Config + Sync,
        mut seen: impl FnMut(&Report, Option<&Failure>),
    ) -> Vec<Report> {
        let seen = |report: &Report, failure: Option<&Failure>| {
            seen(report, failure);
            Ok(())
        };
        self.try_swarm(swarm, |seed| Ok(config(seed)), seen).0
    }

    pub fn try_swarm(
        &self,
        swarm: &Swarm,
        config: impl Fn(u64) -> anyhow::Result<Config> + Sync,
        mut seen: impl FnMut(&Report, Option<&Failure>) -> anyhow::Result<()>,
    ) -> (Vec<Report>, anyhow::Result<()>) {
        let config = |seed| config(seed).map(|config| self.scaled_down(config));
        let seen = |report: &RunReport, failure: Option<&FailedRun>| {
            seen(&report.clone().into(), failure.cloned().map(Failure::from).as_ref())
        };
        let (reports, result) = self.runner.try_swarm(swarm, config, seen);
        (convert(reports), result)
    }

    pub fn replay(&self, failure: &Failure) -> (Replayed, Outcome) {
        let (replayed, outcome) = self.runner.replay(&failure.clone().into());
        (replayed, outcome.into())
    }

    pub fn replay_saved(&self, saved: &SavedRun) -> Outcome {
        self.runner.replay_saved(&saved.clone().into()).into()
    }

    pub fn shrink(
        &self,
        failure: Failure,
        attempts: u32,
        mut seen: impl FnMut(&Failure),
    ) -> Failure {
        self.runner.shrink(failure.into(), attempts, |best| seen(&best.clone().into())).into()
    }

    fn scaled_down(&self, config: Config) -> RunConfig {
        let mut config = RunConfig::from(config);
        config.scaled.extend(&self.scaled);
        config
    }
}
