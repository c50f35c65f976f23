//! Running a node, and the commands that inspect, configure, back up and repair it.

pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod bugreport;
pub(crate) mod configuration;
pub(crate) mod doctor;
pub(crate) mod health;
pub(crate) mod key;
pub(crate) mod status;
pub(crate) mod store;
