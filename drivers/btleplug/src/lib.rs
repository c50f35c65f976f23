//! Bluetooth LE links for a BitCraps node, so that machines in radio range play without a network.
//!
//! * [`transport`] decides which devices to connect to, which frame belongs to which link, when
//!   to scan and advertise. It is a pure state machine without radio, clock or thread.
//! * [`radio`] defines what the transport needs of a radio. The feature `radio` adds the module
//!   `system`, which implements it: btleplug as the central and, on Linux, bluer as the peripheral.
//! * [`Bluetooth`] runs the two on a thread and connects them to the [host](bitcraps_host).
//! * `join` gives a guest the ticket and the genesis of a game in range.
//! * [`greeting`] is the format of frames and advertisements; [`policy`] limits radio time and
//!   connections.
//!
//! A link carries frames of 16 to 508 bytes, which may be lost, repeated and reordered; the node's
//! mesh numbers and repeats them. The handshake on the link proves who the peer is.
//!
//! `README.md` beside this crate has the limits and how to test with a real BlueZ.

pub mod greeting;
#[doc(hidden)]
pub mod join;
mod look_around;
mod monitor;
#[cfg(any(feature = "radio", test))]
mod platform;
pub mod policy;
pub mod radio;
mod run;
mod sightings;
#[cfg(feature = "radio")]
pub mod system;
pub mod transport;

pub use greeting::{Beacon, Card};
pub use look_around::{inspect, look_around};
pub use monitor::Monitor;
pub use policy::{Policy, Profile};
pub use run::{Bluetooth, Config, Near, Report};
pub use sightings::Sighting;
pub use transport::TRANSPORT;
