//! One node: its machines, and the ways between them.
//!
//! A [`Node`] decides nothing itself. [Events](Event) go to the machines that they concern
//! (`events.rs`), messages of neighbours to the machine that handles them (`receive.rs`), and what a
//! machine puts out goes to another machine or to the driver (`outputs.rs`). All packets that nodes
//! exchange, and how each travels, are in one table (`packet.rs`).
//!
//! A driver tells a node the [wall clock](Event::WallClock) when it starts and every minute or so:
//! validators state it in their votes, and tables open and close their windows by the median. A node
//! that is never told counts on from its newest final block. It plays, but it sends no direct
//! messages and no chat, whose numbers start from the wall clock.
//!
//! A [`LightNode`] follows headers and proofs only, and a [`Relay`] carries messages of a private
//! network that it cannot read. Both are driven like a node.

mod common;
mod full;
mod light;
mod relay;
#[cfg(feature = "simulation")]
mod simulated;
#[cfg(feature = "simulation")]
mod simulated_peers;
#[cfg(test)]
mod tests;

pub use crate::consensus::Past;
pub use common::newcomer::{Introduction, OldKey};
#[expect(deprecated, reason = "the released form stays")]
pub use common::output::LightAction;
pub use common::output::{LightOutput, NoProof, NotTaken, QuestionId, SubmissionId};
#[cfg(all(test, not(feature = "simulation")))]
pub(crate) use common::packet::Packet;
#[cfg(feature = "simulation")]
pub use common::packet::{Agreement, Packet};
pub use common::status::{
    BanStatus, DiceStatus, PeerStatus, PrivateStatus, RelayStatus, RelayedStatus, RotationStatus,
    Status,
};
pub use full::epochs::standing::{Leaving, Marked, Standing};
pub use full::privacy::members::{MemberChanges, Membership, Roster, Sponsors};
pub use full::setup::{CannotStart, Config, Setup};
pub use full::sync::snapshots::SnapshotConfig;
pub use full::{EXPIRES_AFTER_BLOCKS, Node};
use full::{MOST_OFFER_INTERVAL, OFFER_INTERVAL, OFFERED_AT_ONCE, mesh_input};
pub use light::{LightNode, LightSetup};
pub use relay::{Relay, RelaySetup};
#[cfg(feature = "simulation")]
pub use simulated::{Heard, Incoming, Outgoing, To, counted_variants};
