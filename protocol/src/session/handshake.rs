//! The Noise XX handshake, which authenticates both sides.
//!
//! The prologue binds [`VERSION`]. The encrypted payloads of messages 2 and 3 contain the network
//! and the identity with its proof of work, and a signature that binds the identity to the sender's
//! static Noise key and role. Noise itself proves possession of the static key. The network is not
//! in the prologue, so that a peer of another network gets a different fault than one that does not
//! speak the protocol.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};
use snow::Builder;
use snow::params::{CipherChoice, DHChoice, HashChoice};
use snow::resolvers::{CryptoResolver, DefaultResolver};
use snow::types::{Cipher, Dh, Hash, Random};
use zeroize::Zeroizing;

use super::channel::{Channel, Transport};
use super::{NOISE_BYTES, TAG_BYTES};
use crate::identity::{
    Address, Context, Domain, Epoch, Keypair, NetworkId, ProofOfWork, Signature,
};
use crate::link::Fault;
use crate::rng::Rng;
use crate::wire::{VERSION, decode, encode};

const PROTOCOL: &str = "Noise_XX_25519_ChaChaPoly_BLAKE2s";
const STATIC_KEY: &str = "bitcraps 2026 session static key";
const KEY_BYTES: usize = 32;
/// Maximum size of encoded credentials: network, key, proof of work and signature.
const CREDENTIALS_BYTES: usize = 32 + 32 + 10 + 64;
/// Size of the longest handshake message, the second: an ephemeral key, an encrypted static key
/// and encrypted credentials.
const MESSAGE_BYTES: usize = KEY_BYTES + (KEY_BYTES + TAG_BYTES) + (CREDENTIALS_BYTES + TAG_BYTES);

const _: () = assert!(MESSAGE_BYTES < super::Session::MIN_MTU as usize);
const _: () = assert!(MESSAGE_BYTES < NOISE_BYTES);

/// This node's identity for all its sessions, and the requirements for peers.
#[cfg_attr(feature = "simulation", derive(Clone))]
pub struct LocalIdentity {
    address: Address,
    network: NetworkId,
    work_bits: u8,
    static_key: Zeroizing<[u8; KEY_BYTES]>,
    pub(super) initiator: Vec<u8>,
    pub(super) responder: Vec<u8>,
    #[cfg(any(test, feature = "simulation"))]
    is_clear: bool,
}

impl LocalIdentity {
    /// Prepares the handshakes of `keypair` with its proof of work, on `network`, where proofs need
    /// `work_bits` leading zero bits.
    pub fn new(keypair: &Keypair, proof: ProofOfWork, network: NetworkId, work_bits: u8) -> Self {
        let address = Address { peer: keypair.peer(), proof };
        let static_key = keypair.derive(STATIC_KEY);
        let mut pair = DefaultResolver
            .resolve_dh(&DHChoice::Curve25519)
            .expect("the build enables Curve25519");
        pair.set(&*static_key);
        let credentials = |role: Role| {
            let bytes = role.binds(pair.pubkey());
            let signature = keypair.sign(Domain::Session, &context(network), &bytes);
            encode(&Credentials { network, address, signature })
        };
        Self {
            address,
            network,
            work_bits,
            initiator: credentials(Role::Initiator),
            responder: credentials(Role::Responder),
            static_key,
            #[cfg(any(test, feature = "simulation"))]
            is_clear: false,
        }
    }

    /// Prepares unauthenticated handshakes and unencrypted sessions, for large simulations. Both
    /// sides of a link must use it.
    #[cfg(any(test, feature = "simulation"))]
    pub fn in_the_clear(address: Address, network: NetworkId, work_bits: u8) -> Self {
        let credentials = encode(&Credentials { network, address, signature: Signature([0; 64]) });
        Self {
            address,
            network,
            work_bits,
            initiator: credentials.clone(),
            responder: credentials,
            static_key: Zeroizing::new([0; KEY_BYTES]),
            is_clear: true,
        }
    }

    /// Claims another node's address in handshakes, with this node's keys and signatures.
    #[cfg(feature = "simulation")]
    #[must_use]
    pub fn claiming(mut self, address: Address) -> Self {
        for bytes in [&mut self.initiator, &mut self.responder] {
            let own: Credentials = decode(bytes, CREDENTIALS_BYTES).expect("encoded here");
            *bytes = encode(&Credentials { address, ..own });
        }
        self
    }

    /// This node's own address.
    pub const fn address(&self) -> Address {
        self.address
    }

    /// Creates the cryptographic state of a handshake.
    fn channel(&self, rng: Rng, role: Role) -> Channel {
        #[cfg(any(test, feature = "simulation"))]
        if self.is_clear {
            return Channel::Clear;
        }
        let parameters = PROTOCOL.parse().expect("a Noise protocol name");
        let prologue = [b"bitcraps/session/".as_slice(), &VERSION.to_le_bytes()].concat();
        let builder = Builder::with_resolver(parameters, Box::new(SeededResolver(rng)))
            .prologue(&prologue)
            .and_then(|builder| builder.local_private_key(&*self.static_key))
            .expect("each is set once");
        let noise = match role {
            Role::Initiator => builder.build_initiator(),
            Role::Responder => builder.build_responder(),
        };
        Channel::Noise(Box::new(noise.expect("XX needs a local static key only, and it is set")))
    }

    const fn credentials(&self, role: Role) -> &Vec<u8> {
        match role {
            Role::Initiator => &self.initiator,
            Role::Responder => &self.responder,
        }
    }
}

impl fmt::Debug for LocalIdentity {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "LocalIdentity({:?})", self.address.peer)
    }
}

/// The handshake payload: the sender's identity.
#[derive(Serialize, Deserialize)]
struct Credentials {
    network: NetworkId,
    address: Address,
    signature: Signature,
}

/// The role of one side in the handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Initiator,
    Responder,
}

impl Role {
    /// The bytes that an identity signs to claim a static key in this role.
    fn binds(self, static_key: &[u8]) -> Vec<u8> {
        let role = match self {
            Self::Initiator => 0,
            Self::Responder => 1,
        };
        let mut bytes = static_key.to_vec();
        bytes.push(role);
        bytes
    }
}

const fn context(network: NetworkId) -> Context {
    Context { network, epoch: Epoch(0) }
}

/// One of the three handshake messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    First,
    Second,
    Third,
}

/// The result of reading the expected message.
pub(super) enum Progress {
    /// Send the second message and wait for the third.
    Answered { handshake: Box<Handshake>, second: Vec<u8> },
    /// The peer is authenticated. The initiator must still send the third message.
    Done { address: Address, transport: Transport, third: Option<Vec<u8>> },
}

/// A handshake that is waiting for the peer's next message.
#[cfg_attr(feature = "simulation", derive(Clone))]
pub(super) struct Handshake {
    channel: Channel,
    awaits: Step,
    credentials: Vec<u8>,
    network: NetworkId,
    work_bits: u8,
}

impl Handshake {
    /// Starts as the initiator, with the first message.
    pub(super) fn initiate(identity: &LocalIdentity, rng: Rng) -> (Self, Vec<u8>) {
        let mut handshake = Self::new(identity, rng, Role::Initiator, Step::Second);
        let first = handshake.write(&[]);
        (handshake, first)
    }

    /// Starts as the responder.
    pub(super) fn accept(identity: &LocalIdentity, rng: Rng) -> Self {
        Self::new(identity, rng, Role::Responder, Step::First)
    }

    fn new(identity: &LocalIdentity, rng: Rng, role: Role, awaits: Step) -> Self {
        Self {
            channel: identity.channel(rng, role),
            awaits,
            credentials: identity.credentials(role).clone(),
            network: identity.network,
            work_bits: identity.work_bits,
        }
    }

    /// Whether this is the next expected message.
    pub(super) fn expects(&self, step: Step) -> bool {
        self.awaits == step
    }

    /// Reads the expected message and writes the next.
    pub(super) fn read(mut self: Box<Self>, message: &[u8]) -> Result<Progress, Fault> {
        match self.awaits {
            Step::First => {
                self.channel.read(message, &mut [])?;
                let second = self.write_credentials();
                self.awaits = Step::Third;
                Ok(Progress::Answered { handshake: self, second })
            }
            Step::Second => {
                let address = self.check(message, Role::Responder)?;
                let third = self.write_credentials();
                Ok(Progress::Done { address, transport: self.finish(), third: Some(third) })
            }
            Step::Third => {
                let address = self.check(message, Role::Initiator)?;
                Ok(Progress::Done { address, transport: self.finish(), third: None })
            }
        }
    }

    /// Reads and verifies the peer's credentials, cheapest check first.
    fn check(&mut self, message: &[u8], role: Role) -> Result<Address, Fault> {
        let mut payload = [0; CREDENTIALS_BYTES];
        let length = self.channel.read(message, &mut payload)?;
        let credentials: Credentials = decode(&payload[..length], CREDENTIALS_BYTES)?;
        if credentials.network != self.network {
            return Err(Fault::WrongNetwork);
        }
        if !credentials.address.is_worth(self.work_bits) {
            return Err(Fault::TooLittleWork);
        }
        // A simulation's plaintext handshake has no static key to bind.
        let Some(key) = self.channel.remote_static() else { return Ok(credentials.address) };
        credentials
            .address
            .peer
            .verify(
                Domain::Session,
                &context(self.network),
                &role.binds(key),
                &credentials.signature,
            )
            .map_err(|_| Fault::WrongIdentity)?;
        Ok(credentials.address)
    }

    fn write_credentials(&mut self) -> Vec<u8> {
        let credentials = core::mem::take(&mut self.credentials);
        self.write(&credentials)
    }

    fn write(&mut self, payload: &[u8]) -> Vec<u8> {
        let mut message = vec![0; MESSAGE_BYTES];
        let length = self.channel.write(payload, &mut message);
        message.truncate(length);
        message
    }

    fn finish(self) -> Transport {
        self.channel.finish()
    }
}

impl fmt::Debug for Handshake {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Handshake(awaits {:?})", self.awaits)
    }
}

/// Snow's own cryptography with injected randomness, which it needs once per handshake.
struct SeededResolver(Rng);

impl CryptoResolver for SeededResolver {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        Some(Box::new(Source(self.0.clone())))
    }

    fn resolve_dh(&self, choice: &DHChoice) -> Option<Box<dyn Dh>> {
        DefaultResolver.resolve_dh(choice)
    }

    fn resolve_hash(&self, choice: &HashChoice) -> Option<Box<dyn Hash>> {
        DefaultResolver.resolve_hash(choice)
    }

    fn resolve_cipher(&self, choice: &CipherChoice) -> Option<Box<dyn Cipher>> {
        DefaultResolver.resolve_cipher(choice)
    }
}

struct Source(Rng);

impl Random for Source {
    fn try_fill_bytes(&mut self, destination: &mut [u8]) -> Result<(), snow::Error> {
        self.0.fill(destination);
        Ok(())
    }
}
