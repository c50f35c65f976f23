//! The mesh's part of reading and writing the frames of unencrypted links.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Attempt;
use super::broadcast::{Hops, Tree};
use super::membership::MembershipMessage;
use super::packet::Packet;
use crate::session::{plain_frame, plain_message};

/// Defines a list of names, and a function that names a value. Its match is exhaustive, so a new
/// variant breaks the build.
macro_rules! kinds {
    ($list:ident, $function:ident($type:ty) {
        $($name:literal => $pattern:pat,)* $(else $rest:pat => $named:expr,)*
    }) => {
        pub(crate) const $list: &[&str] = &[$($name),*];

        const fn $function(value: &$type) -> &'static str {
            match value {
                $($pattern => $name,)*
                $($rest => $named,)*
            }
        }
    };
}
pub(crate) use kinds;

kinds!(MESH_KINDS, kind_of(Packet) {
    "Ping" => Packet::Ping,
    "Neighbours" => Packet::Neighbours(_),
    "Announce" => Packet::Announce(_),
    "Graft" => Packet::Graft(_),
    "Prune" => Packet::Prune(_),
    "Batch" => Packet::Batch(_),
    "Introduction" => Packet::Membership(MembershipMessage::Introduction { .. }),
    "Newcomer" => Packet::Membership(MembershipMessage::Newcomer { .. }),
    "Exchange" => Packet::Membership(MembershipMessage::Exchange(_)),
    "Exchanged" => Packet::Membership(MembershipMessage::Exchanged(_)),
    else Packet::Payload(_) | Packet::Gossip { .. } => "undecodable",
});

/// A message between the meshes of two neighbours.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeshMessage(Packet);

/// The fields that the mesh adds to a broadcast message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GossipHeader {
    attempt: Attempt,
    hops: Hops,
    tree: Tree,
}

impl MeshMessage {
    /// Returns the message in a frame, followed by its parts if it is a batch.
    pub(crate) fn read(frame: &Bytes) -> Vec<Self> {
        let decode = |bytes: &Bytes| Packet::decode(bytes).ok().map(Self);
        let Some(whole) = plain_message(frame).as_ref().and_then(decode) else { return vec![] };
        let parts = if let Packet::Batch(parts) = &whole.0 { parts.to_vec() } else { vec![] };
        [whole].into_iter().chain(parts.iter().filter_map(decode)).collect()
    }

    pub(crate) fn carrying(gossip: Option<GossipHeader>, body: Bytes) -> Self {
        Self(match gossip {
            Some(GossipHeader { attempt, hops, tree }) => {
                Packet::Gossip { attempt, hops, tree, body }
            }
            None => Packet::Payload(body),
        })
    }

    /// The inverse of [`carrying`](Self::carrying).
    pub(crate) fn payload(&self) -> Option<(Option<GossipHeader>, Bytes)> {
        if let Packet::Gossip { attempt, hops, tree, ref body } = self.0 {
            return Some((Some(GossipHeader { attempt, hops, tree }), body.clone()));
        }
        if let Packet::Payload(body) = &self.0 { Some((None, body.clone())) } else { None }
    }

    pub(crate) fn frame(&self) -> Bytes {
        plain_frame(&self.0.encode())
    }

    pub(crate) const fn kind(&self) -> &'static str {
        kind_of(&self.0)
    }
}
