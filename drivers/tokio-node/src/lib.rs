//! A BitCraps node's I/O on tokio. Internal: programs embed a node through `bitcraps-tokio`.
//!
//! They are a separate package so that release builds can optimise them, but not the command line.

pub mod api;
pub mod backup;
#[doc(hidden)]
pub mod features;
pub mod fetch;
pub mod internet;
pub mod plugin;
pub mod radio;
pub mod runtime;
#[cfg(all(test, unix))]
#[path = "../../host/tests/shared/skip.rs"]
mod skip;
#[doc(hidden)]
pub mod sys;
mod task;
pub mod tcp;
pub mod web;
