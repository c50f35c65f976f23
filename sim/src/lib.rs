//! Simulates whole BitCraps networks in one thread: real nodes on simulated links, disks and
//! clocks, with simulated players and hostile validators. Everything follows from one seed.
//!
//! [`run::run`] executes one run. First, faults are injected into the [`world`] according to
//! [`decision`]s, which are drawn from the seed or replayed from a list. Then the world is healed
//! and must make progress. The [`checks`] observe the nodes throughout. The nodes run the real core;
//! only the oracle and the test models repeat its rules, in order to check it.

pub mod adversary;
pub mod air;
mod baseline;
pub mod canary;
pub mod checks;
pub mod clock;
pub mod compare;
pub mod config;
pub mod coverage;
pub mod decision;
pub mod determinism;
pub mod digest;
pub mod disk;
mod draw;
pub mod extension;
pub mod failure;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
pub mod latency;
pub mod network;
pub mod oracle;
pub mod owners;
pub mod plan;
pub mod process;
pub mod queue;
pub mod recorder;
pub mod run;
#[cfg(test)]
#[path = "../../protocol/src/sampling.rs"]
mod sampling;
pub mod scenario;
pub mod show;
pub mod shrink;
pub mod sometimes;
pub mod swarm;
pub mod sweep;
pub mod timing;
pub mod topology;
pub mod verdict;
pub mod workload;
pub mod world;
