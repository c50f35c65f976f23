//! The predecessors of [`Trial`] and [`Detection`].

use serde::Serialize;

use super::config::Config;
use super::failure::Failure;
use crate::canary::{Canary, DECISIONS, Detection, Trial};

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Trial`")]
#[derive(Debug, Serialize)]
pub struct Fate {
    pub name: &'static str,
    pub within: u64,
    pub caught: Option<Caught>,
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `Detection`")]
#[derive(Debug, Serialize)]
pub struct Caught {
    pub seed: u64,
    pub before: usize,
    pub failure: Failure,
    pub replays: bool,
}

conversions!(Caught, Detection, failure; seed, before, replays);

impl Fate {
    /// See [`Trial::has_passed`].
    pub fn is_well(&self, shrunk: bool) -> bool {
        let is_small = |caught: &Caught| caught.failure.decisions.len() <= DECISIONS;
        self.caught.as_ref().is_some_and(|it| it.replays && (!shrunk || is_small(it)))
    }
}

impl Canary {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `run_config`")]
    pub fn config(&self, seed: u64) -> Config {
        self.run_config(seed).into()
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `trial`")]
    pub fn hunt(&self, shrink: bool) -> Fate {
        let Trial { name, within, caught } = self.trial(shrink);
        Fate { name, within, caught: caught.map(Caught::from) }
    }
}
