//! Simulates whole BitCraps networks in one thread: real nodes on simulated links, disks and
//! clocks, with simulated players and hostile validators. Everything follows from one seed.
//!
//! Start with [`Runner`], which runs, replays and shrinks a [`RunConfig`](config::RunConfig), with
//! any [`extension`]s of your own.
//!
//! In a run, faults are first injected into the [`world`] according to [`decision`]s, which are
//! drawn from the seed or replayed from a list. Then the world is healed and must make progress.
//! The [`checks`] observe the nodes throughout. The nodes run the real core; only the oracle and
//! the test models repeat its rules, in order to check it.
//!
//! The core's [stability rules](bitcraps_protocol#stability) apply to this crate too.

pub mod adversary;
pub mod checks;
pub mod config;
mod explore;
pub mod extension;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
pub mod isolated;
pub mod nights;
pub mod oracle;
mod report;
pub mod run;
mod runner;
pub mod workload;
pub mod world;

pub use self::config::{latency, plan, scenario, topology};
pub use self::explore::{canary, coverage, determinism, shrink, sometimes, swarm, sweep};
pub use self::report::{
    compare, diagnosis, failure, faults, recorder, samples, show, timing, verdict,
};
pub use self::runner::Runner;
pub use self::workload::owners;
pub use self::world::{air, decision, digest, network, process, queue};
#[doc(hidden)]
pub use self::{explore::aims, report::record, report::tested};

/// The version of the simulator. A seed draws another run in another version, so reports and saved
/// runs name it.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
