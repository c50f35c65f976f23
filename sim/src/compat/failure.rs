//! The predecessors of [`FailedRun`] and [`RecordedRun`].

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::config::Config;
use super::run::Outcome;
use crate::checks::Check;
use crate::decision::Decision;
use crate::failure::{FailedRun, RecordedRun, Replayed, write};
use crate::run::Watch;

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `FailedRun`")]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
// Unknown fields are allowed, because newer files have a `version`.
pub struct Failure {
    pub format: u32,
    pub commit: String,
    pub protocol: u16,
    pub config: Config,
    pub check: Check,
    pub message: String,
    pub digest: String,
    pub decisions: Vec<Decision>,
}

conversions! {
    Failure, FailedRun, config;
    format, commit, protocol, check, message, digest, decisions;
    version: None
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `RecordedRun`")]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "RecordedRun")]
pub struct SavedRun {
    pub format: u32,
    pub commit: String,
    pub protocol: u16,
    pub config: Config,
    pub check: Option<Check>,
    pub message: String,
    pub digest: String,
    pub decisions: Vec<Decision>,
}

conversions! {
    SavedRun, RecordedRun, config;
    format, commit, protocol, check, message, digest, decisions;
    version: None, requested: None
}

/// See the methods of [`FailedRun`] with the same names.
impl Failure {
    pub fn of(outcome: &Outcome) -> Option<Self> {
        FailedRun::of(&outcome.without_timeline()).map(Self::from)
    }

    pub fn read(path: &Path) -> anyhow::Result<Self> {
        FailedRun::read(path).map(Self::from)
    }

    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        write(self, path)
    }

    pub fn replay(&self, watch: Watch<'_>) -> (Replayed, Outcome) {
        let (replayed, outcome) = FailedRun::from(self.clone()).replay(watch);
        (replayed, outcome.into())
    }
}

/// See the methods of [`RecordedRun`] with the same names.
impl SavedRun {
    pub fn of(outcome: &Outcome) -> Self {
        RecordedRun::of(&outcome.without_timeline()).into()
    }

    pub fn read(path: &Path) -> anyhow::Result<Self> {
        RecordedRun::read(path).map(Self::from)
    }

    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        write(self, path)
    }

    pub fn needs_extensions(&self) -> bool {
        RecordedRun::from(self.clone()).needs_extensions()
    }

    pub fn replay(&self, watch: Watch<'_>) -> Outcome {
        RecordedRun::from(self.clone()).replay(watch).into()
    }

    pub fn into_failure(self) -> Option<Failure> {
        RecordedRun::from(self).into_failure().map(Failure::from)
    }
}
