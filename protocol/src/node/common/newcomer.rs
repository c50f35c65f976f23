//! Fetching the genesis. A newcomer knows only the network ID and, for a private network, the key.

use bytes::Bytes;

use crate::chain::Genesis;
use crate::identity::{Context, Epoch, Keypair, NetworkId, PeerId};
use crate::keyring::{Keyring, NetworkKey, StoredKeys};
use crate::mesh::Lane;
use crate::node::common::packet::Packet;
use crate::node::common::sealing::{Scope, Unsealed, seal, unseal};
use crate::time::Time;

/// The peer uses a key that the newcomer lacks: the network is private, and the ticket has no key
/// or an outdated one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OldKey;

/// Encodes and decodes the genesis request and response between a newcomer and a node. Both are
/// sealed if the network is private.
#[derive(Debug)]
pub struct Introduction {
    keyring: Keyring,
    own: PeerId,
    peer: PeerId,
}

impl Introduction {
    /// Creates one side of an exchange with `peer`. A private network requires `key`.
    pub fn new(network: NetworkId, key: Option<NetworkKey>, own: &Keypair, peer: PeerId) -> Self {
        let kept = key.map_or_else(StoredKeys::nothing, StoredKeys::of);
        let context = Context { network, epoch: Epoch(0) };
        let keyring = Keyring::new(kept, own.clone(), context, alloc::vec::Vec::new(), 0);
        Self { keyring, own: own.peer(), peer }
    }

    /// Encodes the request for the genesis of the network agreed in the handshake.
    pub fn request(&self) -> Bytes {
        self.seal(&Packet::AskGenesis)
    }

    /// Encodes the response.
    pub fn answer(&self, genesis: &Genesis) -> Bytes {
        self.seal(&Packet::Genesis(genesis.encode().into()))
    }

    /// Decodes a response; returns `None` for any other message. The caller must check that the
    /// hash of the genesis equals the network ID.
    ///
    /// # Errors
    ///
    /// Fails if the message is sealed with a key that the newcomer lacks.
    pub fn read_answer(&self, message: Bytes) -> Result<Option<Genesis>, OldKey> {
        Ok(match self.open(message)? {
            Some(Packet::Genesis(bytes)) => Genesis::decode(&bytes).ok(),
            Some(_) | None => None,
        })
    }

    /// Returns whether `message` is the genesis request.
    pub fn is_request(&self, message: Bytes) -> bool {
        self.open(message) == Ok(Some(Packet::AskGenesis))
    }

    fn seal(&self, packet: &Packet) -> Bytes {
        let scope = Scope::Between { from: self.own, to: self.peer };
        seal(&self.keyring, None, Lane::Control, scope, packet.encode())
    }

    fn open(&self, message: Bytes) -> Result<Option<Packet>, OldKey> {
        if self.keyring.key().is_none() {
            let packet = Packet::decode(&message);
            return if let Ok(Packet::Sealed { .. }) = packet {
                Err(OldKey)
            } else {
                Ok(packet.ok())
            };
        }
        let scope = Scope::Between { from: self.peer, to: self.own };
        match unseal(&self.keyring, Time::ZERO, scope, message) {
            Unsealed::Open { message, .. } => Ok(Packet::decode(&message).ok()),
            Unsealed::Foreign => Err(OldKey),
            Unsealed::Late { .. } | Unsealed::Forged | Unsealed::Clear | Unsealed::Bad(_) => {
                Ok(None)
            }
        }
    }
}
