//! The order in which a run handles its events.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{RunConfig, Scaled, Script};
use crate::adversary::STARVING;

/// The longest window. It bounds how late a peer learns of a closed link.
const MAX_WINDOW: Duration = Duration::from_millis(20);

/// The order in which a run handles its events. It is part of the run, whereas the number of threads
/// is not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Scheduler {
    /// One event after another, on one thread
    #[default]
    Sequential,
    /// Node by node within each window of the shortest link delay, on any number of threads
    Windows,
}

impl Scheduler {
    pub(super) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl RunConfig {
    /// Returns why the run handles one event after another, if it does. It then uses one thread.
    pub fn why_sequential(&self) -> Option<&'static str> {
        if self.scheme.is_some() || self.starves_finality() {
            Some("the omniscient adversary inspects the receiver of every frame")
        } else if self.link.channels.is_some() {
            Some("radios share their channels")
        } else if self.is_scaled(Scaled::Budgets) || self.has_script(Script::Overload) {
            Some("budgets are checked after every event")
        } else if self.link.latency.least() == 0 {
            Some("a frame may arrive without a delay")
        } else if self.scheduler == Scheduler::Sequential {
            Some("its scheduler is sequential: add --scheduler windows")
        } else {
            None
        }
    }

    /// Whether the network delays votes for the strategy `starve-finality`.
    pub(crate) fn starves_finality(&self) -> bool {
        self.strategies.iter().any(|name| name == STARVING)
    }

    /// Returns the time within which no node can affect another, if the run has windows.
    pub(crate) fn lookahead(&self) -> Option<Duration> {
        let least = Duration::from_micros(self.link.latency.least());
        self.why_sequential().is_none().then_some(least.min(MAX_WINDOW))
    }
}
