//! Runs a BitCraps node with TCP links and the local API on the async runtime smol, for small
//! machines. Nothing in its dependency tree uses tokio.
//!
//! The node itself runs on its own thread and belongs to `bitcraps-host`, like everything that does
//! not wait for a socket. This crate only transfers frames, requests and answers.

pub mod api;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod http;
pub mod runtime;
mod tasks;
pub mod tcp;
