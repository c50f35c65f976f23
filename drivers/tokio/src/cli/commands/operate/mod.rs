//! The group Operate: commands that run, inspect, configure, back up and repair a node.

pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod bugreport;
pub(crate) mod configuration;
pub(crate) mod doctor;
pub(crate) mod health;
pub(crate) mod key;
pub(crate) mod node;
mod reset;
pub(crate) mod status;
pub(crate) mod store;
