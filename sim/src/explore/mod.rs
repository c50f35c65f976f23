//! Tools that execute many runs: to find failures, shrink them, and test the simulator itself.

#[doc(hidden)]
pub mod aims;
pub(crate) mod baseline;
pub mod canary;
pub mod coverage;
pub mod determinism;
pub mod shrink;
pub mod sometimes;
pub mod swarm;
pub mod sweep;
