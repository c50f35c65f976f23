//! Runs a BitCraps node inside any program.
//!
//! The node is a sans-IO state machine ([`bitcraps_protocol::node::Node`]). This crate gives it a
//! dedicated thread, a clock, randomness, a key and an on-disk journal. It also contains the
//! runtime-independent parts of the transports and the local API. Drivers such as `bitcraps-tokio`
//! and `bitcraps-smol` add the asynchronous I/O.
//!
//! ```no_run
//! use bitcraps_host::{Host, Options};
//! use bitcraps_store::Identity;
//! use bitcraps_store::data_dir::DataDir;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let path = std::path::Path::new("/var/lib/game");
//! let genesis = DataDir::new(path).genesis()?;
//! let (identity, _) = Identity::load_or_create(path, genesis.proof_of_work_bits, None)?;
//! let host = Host::start(Options::new(path, genesis, identity))?;
//! println!("at height {}", host.handle().status().height);
//! # Ok(())
//! # }
//! ```
//!
//! # Layers
//!
//! Each module uses only those below it; `tests/layers.rs` checks that.
//!
//! * [`launch`] starts the node of a data directory from its settings.
//! * [`api`] serves the local API.
//! * [`net`] has the shared TCP transport code, local peer discovery and the choice of gateways.
//! * [`observe`] has the signed audit log, health checks, logging and metrics.
//! * [`runtime`] runs the node's thread. [`Host`] starts and stops it, and [`Handle`] talks to it
//!   from any thread. A transport opens links through [`Links`], passes received frames to each
//!   link's [`LinkInbound`] while there is credit, and sends the frames that its [`LinkSink`] gets.
//! * [`config`] loads and validates the settings.
//! * [`sys`] has clocks, the limit on open files and local sockets.
//!
//! The API's shared types are in [`bitcraps_api`], storage in [`bitcraps_store`], and offline play in
//! [`bitcraps_practice`].
//!
//! The core's [stability rules](bitcraps_protocol#stability) apply to this crate too.

pub mod api;
pub mod config;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
pub mod launch;
pub mod net;
pub mod observe;
pub mod runtime;
pub mod sys;

pub use config::{History, Options, RelayOptions};
pub use observe::log;
pub use runtime::{
    Away, Exit, FailureKind, Gateways, Handle, Host, LinkInbound, LinkOutbound, LinkSink, Links,
    Route, Service, Services, StartError, Trouble, Unreachable,
};
