//! The options with which a program starts, replays and shrinks runs.

use std::fmt;
use std::sync::Arc;

use crate::config::{Config, Scaled};
use crate::decision::Decision;
use crate::extension::Extensions;
use crate::failure::{Failure, Replayed, SavedRun};
use crate::run::{self, Outcome, Report, Watch};
use crate::shrink;
use crate::swarm::Swarm;

/// Options for runs, beyond their [`Config`]. Set them, then call [`run`](Self::run),
/// [`swarm`](Self::swarm), [`replay`](Self::replay) or [`shrink`](Self::shrink).
///
/// ```no_run
/// use bitcraps_sim::RunOptions;
/// use bitcraps_sim::config::{Config, Scaled};
/// use bitcraps_sim::failure::Failure;
///
/// # fn main() -> anyhow::Result<()> {
/// let options = RunOptions::new().scale(Scaled::Timers).isolated_tests(false);
/// let outcome = options.run(&Config { seed: 7, ..Config::default() });
/// if let Some(failure) = Failure::of(&outcome) {
///     options.shrink(failure, 100, |_| {}).write("failure.sim".as_ref())?;
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
#[must_use]
pub struct RunOptions<'a> {
    extensions: Arc<dyn Fn() -> Extensions + Send + Sync + 'a>,
    watch: Watch<'a>,
    decisions: Option<&'a [Decision]>,
    scaled: Vec<Scaled>,
    has_isolated_tests: bool,
}

impl<'a> RunOptions<'a> {
    /// Returns the default options: no extensions or recordings, decisions drawn from the seed, the
    /// configuration's limits, and isolated tests.
    pub fn new() -> Self {
        Self {
            extensions: Arc::new(Extensions::default),
            watch: Watch::default(),
            decisions: None,
            scaled: Vec::new(),
            has_isolated_tests: true,
        }
    }

    /// Sets the custom strategy and checks. `create` is called once for each run, so that no state
    /// carries over.
    pub fn extensions(mut self, create: impl Fn() -> Extensions + Send + Sync + 'a) -> Self {
        self.extensions = Arc::new(create);
        self
    }

    /// Sets the recordings of a single run or replay. Swarms and shrinking record nothing.
    pub const fn watch(mut self, watch: Watch<'a>) -> Self {
        self.watch = watch;
        self
    }

    /// Makes new runs take exactly these decisions, instead of drawing them from the seed.
    pub const fn decisions(mut self, decisions: &'a [Decision]) -> Self {
        self.decisions = Some(decisions);
        self
    }

    /// Scales down a group of limits in new runs. Their reports and saved runs record it.
    pub fn scale(mut self, limits: Scaled) -> Self {
        self.scaled.push(limits);
        self
    }

    /// Sets whether long new runs end with the [`isolated`](crate::isolated) tests, which do not
    /// affect the digest. A replay repeats them only if they may be what failed.
    pub const fn isolated_tests(mut self, is_enabled: bool) -> Self {
        self.has_isolated_tests = is_enabled;
        self
    }

    /// Runs one configuration.
    pub fn run(&self, config: &Config) -> Outcome {
        self.start(config.clone(), self.watch)
    }

    /// Runs the seeds of `swarm` with the configurations that `config` returns. Calls `seen` after
    /// each run. Returns the reports in the order of their seeds.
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

    /// Runs a [swarm](Self::swarm) until the first error of `config` or `seen`, and returns that
    /// with the reports so far.
    pub fn try_swarm(
        &self,
        swarm: &Swarm,
        config: impl Fn(u64) -> anyhow::Result<Config> + Sync,
        seen: impl FnMut(&Report, Option<&Failure>) -> anyhow::Result<()>,
    ) -> (Vec<Report>, anyhow::Result<()>) {
        swarm.execute(|seed| Ok(self.start(config(seed)?, Watch::default())), seen)
    }

    /// Replays a failed run, and compares the result with the recorded one.
    pub fn replay(&self, failure: &Failure) -> (Replayed, Outcome) {
        let Failure { config, decisions, check, .. } = failure;
        let outcome =
            run::replay(config, decisions, self.watch, Some(*check), &(self.extensions)());
        (failure.compare(&outcome.report), outcome)
    }

    /// Replays a run that passed or failed.
    pub fn replay_saved(&self, saved: &SavedRun) -> Outcome {
        run::replay(&saved.config, &saved.decisions, self.watch, saved.check, &(self.extensions)())
    }

    /// Shrinks `failure` with at most `attempts` runs. Calls `seen` with the best result after each
    /// pass. If one of several custom checks failed, the same one fails in the result.
    pub fn shrink(&self, failure: Failure, attempts: u32, seen: impl FnMut(&Failure)) -> Failure {
        shrink::execute(failure, attempts, &*self.extensions, seen)
    }

    fn start(&self, mut config: Config, watch: Watch<'_>) -> Outcome {
        for limits in &self.scaled {
            config.scale(*limits);
        }
        run::execute(&config, self.decisions, watch, &(self.extensions)(), self.has_isolated_tests)
    }
}

impl Default for RunOptions<'_> {
    fn default() -> Self {
        Self::new()
    }
}

impl fmt::Debug for RunOptions<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("RunOptions")
            .field("watch", &self.watch)
            .field("decisions", &self.decisions)
            .field("scaled", &self.scaled)
            .field("has_isolated_tests", &self.has_isolated_tests)
            .finish_non_exhaustive()
    }
}
