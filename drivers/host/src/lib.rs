//! Runs a BitCraps node inside any program.
//!
//! The node is a state machine without I/O ([`bitcraps_protocol::node::Node`]). This crate gives it
//! a plain thread of its own, a clock, random numbers, a key and a journal on disk. It contains no
//! network code and needs no async runtime: those belong to drivers such as `bitcraps-tokio` and
//! `bitcraps-smol`.
//!
//! ```no_run
//! use bitcraps_host::data_dir::DataDir;
//! use bitcraps_host::{Host, Identity, Options};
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
//! * [`Host`] starts and stops a node. [`Handle`] talks to it from any thread.
//! * [`Links`] is the interface for transports. A transport opens links, passes received frames to
//!   each link's [`LinkInbound`] while there is credit, and sends the frames that its [`LinkSink`]
//!   gets.
//! * [`journal`] makes votes durable before they are sent. [`identity`] and [`lock`] ensure that
//!   each data directory has one key and one process that uses it.
//! * [`launch`] starts the node of a [data directory](data_dir) as its [settings](config) say.
//! * [`api`] answers requests of other programs on this machine.
//! * [`audit`] keeps a signed log of what the node did. [`backup`] copies what can be verified to
//!   another place.
//! * [`hands`] plays hands from a file, and [`strategy`] many of them by a plan.
//! * [`tcp`] is the common part of TCP transports, and [`lan`] finds nodes on the local network.

pub mod api;
pub mod audit;
pub mod backup;
pub mod clock;
pub mod config;
mod contacts;
pub mod data_dir;
pub mod exit;
mod faults;
mod files;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod handle;
pub mod hands;
mod history;
#[deprecated(since = "0.2.0", note = "use `data_dir`, with `DataDir` and `DataDirError`")]
pub mod home;
mod host;
pub mod identity;
pub mod inbox;
pub mod journal;
mod known_validators;
pub mod lan;
pub mod launch;
mod life;
mod links;
pub mod lock;
pub mod log;
mod machine;
mod memory;
mod metrics;
#[cfg(feature = "loom")]
mod models;
mod options;
pub mod redeem;
mod run;
pub mod secret;
mod services;
mod status;
pub mod strategy;
mod sync;
pub mod tcp;
mod trail;

pub use bitcraps_api::{house, saved_text, ticket};
pub use contacts::{Away, Unreachable};
pub use handle::Handle;
pub use host::{Exit, FailureKind, Host, StartError};
pub use identity::Identity;
pub use links::{LinkInbound, LinkOutbound, LinkSink, Links};
pub use options::{History, Options, RelayOptions};
pub use services::{Service, Services, Trouble};
