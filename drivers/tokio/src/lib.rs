//! Runs a BitCraps node inside a tokio program.
//!
//! [`runtime::Running`] starts the node of a data directory, with TCP links and optionally
//! Bluetooth. [`api_client::Client`] queries a running node and submits transactions, using the
//! types in [`api`]. The node itself runs on a dedicated thread (`bitcraps-host`); this crate only
//! provides its I/O.
//!
//! # Features
//!
//! * `cli` (default): the `bitcraps` and `bitcraps-player` binaries. Not needed to embed a node.
//! * `bluetooth`, `bluetooth-vendored`: Bluetooth LE links, with the system's or a bundled libdbus.
//! * `internet`: links over iroh through routers, and the `gateway` command.
//! * `s3`: backups to an S3-compatible store.
//!
//! The core's [stability rules](bitcraps_protocol#stability) apply to this crate too.

pub mod api;
pub mod api_client;

pub use bitcraps_api::ticket;
pub use bitcraps_host::config;
pub use bitcraps_store::data_dir;
pub use bitcraps_tokio_node::runtime;
