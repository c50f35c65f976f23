//! How a newcomer gets a network's genesis from a node. It knows the network's id and, if the network
//! is private, its key.

use bytes::Bytes;

use crate::chain::Genesis;
use crate::identity::{Context, Epoch, Keypair, NetworkId, PeerId};
use crate::keyring::{Kept, Keyring, NetworkKey};
use crate::mesh::Lane;
use crate::node::common::packet::Packet;
use crate::node::common::sealing::{Place, Unsealed, seal, unseal};
use crate::time::Time;

/// The other side uses a key that the newcomer does not have: the network is private, and the ticket
/// holds no key or an old one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OldKey;

/// The request for the genesis and its answer, on a link between a newcomer and a node. Both are
/// sealed if the network is private.
#[derive(Debug)]
pub struct Introduction {
    keyring: Keyring,
    own: PeerId,
    peer: PeerId,
}

impl Introduction {
    /// Between the owner of the keypair `own` and `peer`, sealed with `key` if the network is private.
    pub fn new(network: NetworkId, key: Option<NetworkKey>, own: &Keypair, peer: PeerId) -> Self {
        let kept = key.map_or_else(Kept::nothing, Kept::of);
        let context = Context { network, epoch: Epoch(0) };
        let keyring = Keyring::new(kept, own.clone(), context, alloc::vec::Vec::new(), 0);
        Self { keyring, own: own.peer(), peer }
    }

    /// The request for the genesis of the network that both named in the handshake.
    pub fn request(&self) -> Bytes {
        self.say(&Packet::AskGenesis)
    }

    /// The answer with the genesis.
    pub fn answer(&self, genesis: &Genesis) -> Bytes {
        self.say(&Packet::Genesis(genesis.encode().into()))
    }

    /// The genesis in an answer; `None` if the message is something else. The newcomer must compare
    /// the hash of the genesis with the network's id.
    ///
    /// # Errors
    ///
    /// If the newcomer lacks the key to read any answer.
    pub fn read_answer(&self, message: Bytes) -> Result<Option<Genesis>, OldKey> {
        Ok(match self.hear(message)? {
            Some(Packet::Genesis(bytes)) => Genesis::decode(&bytes).ok(),
            Some(_) | None => None,
        })
    }

    /// Whether a message is the request.
    pub fn is_request(&self, message: Bytes) -> bool {
        self.hear(message) == Ok(Some(Packet::AskGenesis))
    }

    fn say(&self, packet: &Packet) -> Bytes {
        let place = Place::Between { from: self.own, to: self.peer };
        seal(&self.keyring, None, Lane::Control, place, packet.encode())
    }

    fn hear(&self, message: Bytes) -> Result<Option<Packet>, OldKey> {
        if self.keyring.key().is_none() {
            let packet = Packet::decode(&message);
            return if let Ok(Packet::Sealed { .. }) = packet {
                Err(OldKey)
            } else {
                Ok(packet.ok())
            };
        }
        let place = Place::Between { from: self.peer, to: self.own };
        match unseal(&self.keyring, Time::ZERO, place, message) {
            Unsealed::Open { message, .. } => Ok(Packet::decode(&message).ok()),
            Unsealed::Foreign => Err(OldKey),
            Unsealed::Late { .. } | Unsealed::Forged | Unsealed::Clear | Unsealed::Bad(_) => {
                Ok(None)
            }
        }
    }
}
