//! On-disk storage for a BitCraps node. This crate has no network code and needs no async runtime.
//!
//! * [`data_dir`] holds the genesis, the network keys and known peers.
//! * [`journal`] makes votes durable before they are sent, and stores final blocks.
//! * [`backup`] copies the verifiable part of a journal to another location.
//! * [`identity`] and [`lock`] ensure that each data directory has one key and one process that
//!   uses it. [`secret`] protects keys in memory.
//!
//! Hidden items are meant only for the other BitCraps crates.

#[doc(hidden)]
pub mod access;
pub mod backup;
pub mod data_dir;
#[cfg(test)]
#[path = "../../host/tests/shared/deadline.rs"]
mod deadline;
#[doc(hidden)]
pub mod dealer_removal;
mod digits;
#[doc(hidden)]
pub mod files;
#[doc(hidden)]
pub mod history;
#[doc(hidden)]
pub mod host_options;
#[doc(hidden)]
pub mod idempotency_log;
pub mod identity;
pub mod journal;
#[doc(hidden)]
pub mod local_path;
pub mod lock;
#[doc(hidden)]
pub mod mount;
#[doc(hidden)]
pub mod nights_file;
mod owner;
#[doc(hidden)]
pub mod rescue;
#[doc(hidden)]
pub mod role;
pub mod secret;
#[cfg(test)]
#[path = "../../host/tests/shared/skip.rs"]
mod skip;
#[doc(hidden)]
pub mod tilde;
#[cfg(windows)]
mod windows;

pub use identity::Identity;
