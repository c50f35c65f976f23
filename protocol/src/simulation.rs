//! What a simulator may change about a [`Node`](crate::node::Node), and what it may see of it:
//! [`Simulation`] goes into [`Node::simulated`](crate::node::Node::simulated).
//!
//! The feature `simulation` only adds. A node made by `Node::new` behaves the same with it and
//! without it, no driver calls anything in here, and nothing of it is ever negotiated with a peer.

pub use crate::chain::simulated::Draft;
pub use crate::consensus::twins;
pub use crate::hooks::{Coverage, Flaw, Flaws, Shared, Signatures, Simulation, Verdicts};
pub use crate::node::{Agreement, Heard, Incoming, Outgoing, Packet, To, counted_variants};
pub use crate::observation::Observation;
