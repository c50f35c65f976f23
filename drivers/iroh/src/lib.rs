//! BitCraps links over iroh: dial by key, hole punching and relays.
//!
//! [`Iroh`] keeps a node connected to its gateways, and opens and accepts [`Stream`]s. Each stream
//! is one QUIC connection, which starts through a gateway and moves to a direct path if hole
//! punching succeeds. `bitcraps-tokio-node` runs a link on it with the framing of TCP. An iroh key
//! proves nothing about a player: the Noise handshake on the link does.
//!
//! The crate contacts only the given gateways, peers met there, the system's resolver, and the
//! proxy in `HTTPS_PROXY`.

mod client;
mod keys;
mod pages;
mod pool;
mod problem;
mod proxy;
mod resolver;
mod socket;
mod stream;
mod supervisor;
mod transport;

pub use client::{Client, RootsError, relay_url};
pub use keys::Keys;
pub use stream::{RouteWatcher, Stream};
pub use transport::{Iroh, IrohConfig, connect};
