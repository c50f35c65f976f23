//! The lifecycle state of a node.

use crate::sys::sync::{Mutex, lock};

/// The lifecycle state, shared between threads.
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

    pub(crate) fn set_stopping(&self) {
        let mut step = lock(&self.0);
        if *step == Step::Running {
            *step = Step::Stopping;
        }
    }

    pub(crate) fn set_exited(&self, failure: Option<String>) {
        *lock(&self.0) = failure.map_or(Step::Stopped, Step::Failed);
    }
}
