//! Former public paths, kept for compatibility.

#![allow(deprecated, reason = "this module defines them")]

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `api_client`")]
pub mod client;

pub use bitcraps_host::home;

#[doc(hidden)]
pub use crate::backup::target;
