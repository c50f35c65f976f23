//! Running a node, and the commands that inspect, configure, back up and repair it.

mod admission;
mod arrival;
pub(super) mod audit;
pub(super) mod backup;
pub(super) mod backup_wait;
pub(super) mod bugreport;
pub(super) mod configuration;
pub(super) mod doctor;
pub(super) mod health;
pub(super) mod key;
pub(super) mod metrics;
pub(super) mod node;
pub(super) mod reset;
pub(super) mod status;
pub(super) mod stop_wait;
pub(super) mod store;
