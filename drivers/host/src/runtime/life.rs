//! Whether a node is running, stopping or has ended.

use crate::sys::sync::{Mutex, lock};

/// What has happened to a node so far.
#[derive(Debug, Default)]
pub(crate) struct Phase(Mutex<Step>);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Step {
    #[default]
    Running,
    Stopping,
    Stopped,
    Failed(String),
}

impl Phase {
    pub(crate) fn step(&self) -> Step {
        lock(&self.0).clone()
    }

    /// It was told to stop.
    pub(crate) fn is_to_stop(&self) {
        let mut step = lock(&self.0);
        if *step == Step::Running {
            *step = Step::Stopping;
        }
    }

    /// It has ended, because of `failure` if there is one.
    pub(crate) fn has_ended(&self, failure: Option<String>) {
        *lock(&self.0) = failure.map_or(Step::Stopped, Step::Failed);
    }
}
