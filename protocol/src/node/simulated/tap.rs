//! Converts between the frames of [unencrypted links](crate::simulation::Simulation::clear_links)
//! and the messages in them, so that a fuzzer can change what any kind of node sends.

use alloc::vec::Vec;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::consensus::{self, Certificate, Request, Statement, Vote};
use crate::identity::{Context, Epoch, Keypair, NetworkId, PeerId};
use crate::keyring::{Keyring, StoredKeys};
use crate::light::{self, PushMessage, Query, Response, SubmitStatus};
use crate::mesh::Lane;
pub use crate::mesh::tap::{GossipHeader, MeshMessage};
use crate::mesh::tap::{MESH_KINDS, kinds};
use crate::node::common::compact::expand;
use crate::node::common::extension::{Extension, is_extension};
use crate::node::common::packet::PACKET_BYTES;
use crate::node::common::sealing::{Scope, Unsealed, seal, unseal};
use crate::node::{Agreement, Node, Packet};
use crate::time::Time;
use crate::wire::encode_exact;

/// A message of any layer, with the way in which it travels.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// Set if it is broadcast.
    pub gossip: Option<GossipHeader>,
    /// Its lane, if it is sealed with the network key.
    pub sealed: Option<Lane>,
    /// Its recipient, if it is sent to a relay.
    pub circuit: Option<PeerId>,
    /// The message itself.
    pub content: Content,
}

/// The content of a [`Message`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "most messages are packets")]
pub enum Content {
    /// A message of the mesh.
    Mesh(MeshMessage),
    /// A packet.
    Packet(Packet),
    /// A message of a subscription.
    Push(PushMessage),
    /// An extension.
    Extension(ExtensionMessage),
}

/// A message outside [`Packet`], whose variants are fixed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExtensionMessage(Extension);

/// Reads and writes frames with the network keys of one node.
#[derive(Debug)]
pub struct Tap(Keyring);

impl Tap {
    /// Creates a tap with a node's stored keys.
    pub fn new(network: NetworkId, keypair: &Keypair, keys: StoredKeys) -> Self {
        let context = Context { network, epoch: Epoch(0) };
        Self(Keyring::new(keys, keypair.clone(), context, Vec::new(), 0))
    }

    /// Returns the message in a frame, followed by its parts if it is a batch. Handshakes and
    /// fragments have none.
    pub fn read(&self, frame: &Bytes, from: PeerId, to: PeerId) -> Vec<Message> {
        let read = |mesh: MeshMessage| match mesh.payload() {
            Some((gossip, bytes)) => self.open(gossip, &bytes, from, to),
            None => Some(Message::unicast(Content::Mesh(mesh))),
        };
        MeshMessage::read(frame).into_iter().filter_map(read).collect()
    }

    /// Returns the frame for a message, unless that exceeds the size of a packet.
    pub fn write(&self, message: &Message, from: PeerId, to: PeerId) -> Option<Bytes> {
        let Message { gossip, sealed, circuit, ref content } = *message;
        let mut bytes = match content {
            Content::Mesh(mesh) => return Some(mesh.frame()),
            Content::Packet(packet) => encode_exact(packet),
            Content::Push(push) => push.encode(),
            Content::Extension(extension) => extension.0.encode(),
        };
        if bytes.len() > PACKET_BYTES {
            return None;
        }
        if let Some(lane) = sealed {
            bytes = seal(&self.0, None, lane, scope(gossip, from, circuit.unwrap_or(to)), bytes);
        }
        if let Some(peer) = circuit {
            bytes = encode_exact(&Packet::Relayed { peer, message: bytes });
        }
        Some(MeshMessage::carrying(gossip, bytes).frame())
    }

    fn open(
        &self,
        gossip: Option<GossipHeader>,
        bytes: &Bytes,
        from: PeerId,
        to: PeerId,
    ) -> Option<Message> {
        let content = Content::decode(bytes)?;
        let inner = if let Content::Packet(Packet::Relayed { peer, message }) = &content {
            let inner =
                self.open(gossip, message, from, *peer).filter(|inner| inner.sealed.is_some());
            inner.map(|inner| Message { circuit: Some(*peer), ..inner })
        } else if let Content::Packet(Packet::Sealed { lane, .. }) = content
            && let Unsealed::Open { message, .. } | Unsealed::Late { message, .. } =
                unseal(&self.0, Time::ZERO, scope(gossip, from, to), bytes.clone())
        {
            let content = Content::decode(&message)?;
            Some(Message { gossip, sealed: Some(lane), circuit: None, content })
        } else {
            None
        };
        inner.or(Some(Message { gossip, ..Message::unicast(content) }))
    }
}

const fn scope(gossip: Option<GossipHeader>, from: PeerId, to: PeerId) -> Scope {
    if gossip.is_some() { Scope::Everywhere } else { Scope::Between { from, to } }
}

impl Message {
    /// An unsealed message to a neighbour.
    pub const fn unicast(content: Content) -> Self {
        Self { gossip: None, sealed: None, circuit: None, content }
    }

    /// The name of its kind.
    pub const fn kind(&self) -> &'static str {
        content_kind(&self.content)
    }

    /// The names of all kinds.
    pub fn kinds() -> Vec<&'static str> {
        [MESH_KINDS, CONSENSUS_KINDS, PACKET_KINDS, CONTENT_KINDS].concat()
    }

    /// Returns the whole proposal, if this is a compact one whose transactions `node` has.
    pub fn expanded(&self, node: &Node) -> Option<Self> {
        let Content::Packet(packet) = &self.content else { return None };
        let content = Content::Packet(expand(&node.chain, &encode_exact(packet))?);
        Some(Self { content, ..*self })
    }
}

impl Content {
    fn decode(bytes: &[u8]) -> Option<Self> {
        if is_extension(bytes) {
            return Extension::decode(bytes).ok().map(ExtensionMessage).map(Self::Extension);
        }
        let push = PushMessage::decode(bytes).map(|push| push.map(Self::Push));
        push.unwrap_or_else(|| Packet::decode(bytes).map(Self::Packet)).ok()
    }
}

kinds!(CONTENT_KINDS, content_kind(Content) {
    "Offer" => Content::Push(PushMessage::Offer),
    "Subscribe" => Content::Push(PushMessage::Subscribe(_)),
    "Push" => Content::Push(PushMessage::Push(_)),
    "Directory" => Content::Push(PushMessage::Directory(_)),
    "Capabilities" => Content::Extension(ExtensionMessage(Extension::Capabilities(_))),
    "AskLeaves" => Content::Extension(ExtensionMessage(Extension::AskLeaves(_))),
    "Leaves" => Content::Extension(ExtensionMessage(Extension::Leaves { .. })),
    "AskDryRun" => Content::Extension(ExtensionMessage(Extension::AskDryRun { .. })),
    "DryRun" => Content::Extension(ExtensionMessage(Extension::DryRun { .. })),
    "Night" => Content::Extension(ExtensionMessage(Extension::Night(_))),
    "UnknownExtension" => Content::Extension(ExtensionMessage(Extension::Unknown { .. })),
    else Content::Mesh(mesh) => mesh.kind(),
    else Content::Packet(packet) => packet_kind(packet),
});

kinds!(PACKET_KINDS, packet_kind(Packet) {
    "FinalizeWithShare" =>
        Packet::Finalize { .. } | Packet::InEpoch { agreement: Agreement::Finalize { .. }, .. },
    "Compact" => Packet::Compact(_) | Packet::InEpoch { agreement: Agreement::Compact(_), .. },
    "Share" => Packet::Share { .. },
    "AskShares" => Packet::AskShares { .. },
    "Transaction" => Packet::Transaction(_),
    "AskGenesis" => Packet::AskGenesis,
    "Genesis" => Packet::Genesis(_),
    "KeyGeneration" => Packet::KeyGeneration(_),
    "AskSnapshot" => Packet::AskSnapshot,
    "Snapshot" => Packet::Snapshot(_),
    "AskPart" => Packet::AskPart { .. },
    "Part" => Packet::Part { .. },
    "AskHeaders" => Packet::AskLight(light::Request { query: Query::Headers, .. }),
    "AskEntry" => Packet::AskLight(light::Request { query: Query::Entry(_), .. }),
    "AskReceipt" => Packet::AskLight(light::Request { query: Query::Receipt { .. }, .. }),
    "Headers" => Packet::Light(Response { query: Query::Headers, .. }),
    "Entry" => Packet::Light(Response { query: Query::Entry(_), .. }),
    "Receipt" => Packet::Light(Response { query: Query::Receipt { .. }, .. }),
    "Letter" => Packet::Letter(_),
    "Chat" => Packet::Chat(_),
    "Sealed" => Packet::Sealed { .. },
    "Hello" => Packet::Hello,
    "Rotation" => Packet::Rotation(_),
    "AskRotation" => Packet::AskRotation,
    "Taken" => Packet::Reaction { status: SubmitStatus::Taken, .. },
    "Included" => Packet::Reaction { status: SubmitStatus::Final { .. }, .. },
    "Refused" => Packet::Reaction { status: SubmitStatus::Refused(_), .. },
    "AskEnds" => Packet::AskEnds(_),
    "Ends" => Packet::Ends(_),
    "Relayed" => Packet::Relayed { .. },
    else Packet::Consensus(message)
    | Packet::InEpoch { agreement: Agreement::Consensus(message), .. } => consensus_kind(message),
});

kinds!(CONSENSUS_KINDS, consensus_kind(consensus::Message) {
    "Proposal" => consensus::Message::Proposal(_),
    "Notarize" => consensus::Message::Vote(Vote { statement: Statement::Notarize { .. }, .. }),
    "Nullify" => consensus::Message::Vote(Vote { statement: Statement::Nullify { .. }, .. }),
    "Finalize" => consensus::Message::Vote(Vote { statement: Statement::Finalize { .. }, .. }),
    "Notarization" => consensus::Message::Certificate(Certificate::Notarization(_)),
    "Nullification" => consensus::Message::Certificate(Certificate::Nullification(..)),
    "Status" => consensus::Message::Status(_),
    "AskNotarization" => consensus::Message::Request(Request::Notarization { .. }),
    "AskBlock" => consensus::Message::Request(Request::Block { .. }),
    "AskDecided" => consensus::Message::Request(Request::Decided { .. }),
    "AskCertificate" => consensus::Message::Request(Request::Certificate { .. }),
    "ViewRequest" => consensus::Message::ViewRequest(_),
    "BroadcastViewResponse" => consensus::Message::BroadcastViewResponse(_),
    "ViewResponse" => consensus::Message::ViewResponse(_),
    "Block" => consensus::Message::Block(_),
    "Decided" => consensus::Message::Decided(_),
    "VoteSummary" => consensus::Message::VoteSummary(_),
    "Aggregate" => consensus::Message::Aggregate(_),
});
