//! Runs a BitCraps node with TCP links and the local API on the smol async runtime, for small
//! machines. Nothing in its dependency tree uses tokio.
//!
//! The node itself runs on its own thread in `bitcraps-host`, like everything that does not wait
//! on a socket. This crate only transports frames, requests and responses.

pub mod api;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod http;
pub mod runtime;
mod tasks;
pub mod tcp;
