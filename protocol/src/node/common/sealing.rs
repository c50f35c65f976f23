//! The seal on messages of a private network. In an open network, messages travel as they are.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::Serialize;

use crate::event::Fault;
use crate::identity::PeerId;
use crate::keyring::{KeyId, Keyring, Opened};
use crate::mesh::Lane;
use crate::node::common::packet::Packet;
use crate::time::Time;
use crate::wire::encode;

/// Where a sealed message may be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) enum Place {
    /// Anywhere: it is gossip.
    Everywhere,
    /// At one neighbour of its author, so that nobody can replay it to somebody else.
    Between { from: PeerId, to: PeerId },
}

impl Place {
    /// What the seal is bound to: relays can change neither place nor urgency.
    fn bytes(self, lane: Lane) -> Vec<u8> {
        encode(&(lane, self))
    }
}

/// An encoded packet as it travels: sealed if the network is private, under the newest key or the
/// given one, which `keyring` must have.
pub(crate) fn seal(
    keyring: &Keyring,
    key: Option<KeyId>,
    lane: Lane,
    place: Place,
    message: Bytes,
) -> Bytes {
    match keyring.seal(key, &place.bytes(lane), &message) {
        Some(envelope) => Packet::Sealed { lane, envelope }.encode(),
        None => message,
    }
}

/// What was found in a message that came over the mesh.
pub(crate) enum Unsealed {
    /// A message of a member, or one that needs no seal.
    Open { message: Bytes, key: Option<KeyId> },
    /// A message of a member that does not have the newest key.
    Late { message: Bytes, key: KeyId },
    /// A seal under a key that this node does not have.
    Foreign,
    /// A seal that no member made, or not for this place.
    Forged,
    /// A message that only members send, without a seal.
    Clear,
    /// Bytes that are no message.
    Bad(Fault),
}

/// Opens a message of a private network.
pub(crate) fn unseal(keyring: &Keyring, now: Time, place: Place, message: Bytes) -> Unsealed {
    match Packet::decode(&message) {
        Ok(Packet::Sealed { lane, envelope }) => {
            let key = envelope.key;
            match keyring.open(now, &place.bytes(lane), &envelope) {
                Opened::Message(message) => Unsealed::Open { message, key: Some(key) },
                Opened::Late(message) => Unsealed::Late { message, key },
                Opened::Foreign => Unsealed::Foreign,
                Opened::Forged => Unsealed::Forged,
            }
        }
        Ok(packet) if packet.traits().is_sealed => Unsealed::Clear,
        Ok(_) => Unsealed::Open { message, key: None },
        Err(malformed) => Unsealed::Bad(malformed.into()),
    }
}
