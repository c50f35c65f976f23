//! Observability of a running node: the audit log, health checks, logging and metrics.

pub mod audit;
pub mod health;
mod life;
pub mod log;
mod metrics;
mod stale;
mod token_bucket;
