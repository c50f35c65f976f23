//! Gossip: decides on which links a message is pushed or only announced, and which messages to
//! request. It deals in links and messages, not sessions or queues.

mod cache;
mod message;
mod missing;
mod plumtree;
mod sampling;
mod seen;
#[cfg(test)]
mod tests;

pub(super) use message::{Broadcast, Hops, ID_BYTES, MessageId, Tree};
pub(super) use missing::ANNOUNCED_BYTES;
pub(super) use plumtree::{DIGESTS, Input, Limits, Output, Plumtree};
pub(super) use seen::SIGHT_BYTES;
