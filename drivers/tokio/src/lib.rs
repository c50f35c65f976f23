//! Runs a BitCraps node inside a tokio program: [`runtime::Running`] starts the node of a data
//! directory, with TCP links, and Bluetooth ones if built with them; [`client::Client`] asks it
//! questions and submits transactions, in the types of [`api`].
//!
//! The `bitcraps` command is made of these modules. The node itself runs on a plain thread of its
//! own (`bitcraps-host`); nothing here takes part in its decisions.

pub mod api;
pub mod backup;
pub mod client;
mod compat;
pub mod fetch;
pub mod plugin;
pub mod radio;
pub mod runtime;
mod task;
pub mod tcp;
pub mod web;

pub use bitcraps_host::{audit, config, data_dir, hands, house, lan, strategy, ticket};

pub use self::compat::*;
