//! The packets that nodes exchange over the mesh, and the table of how each travels.
//!
//! A new packet needs a variant of [`Packet`], its row in [`Packet::traits`], and its handler in
//! `Node::hand_over`.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::beacon::generation::SignedRecord;
use crate::beacon::{CoinShare, DiceKeyId};
use crate::block::{BlockHash, ValidatorIndex, View};
use crate::chain::{PartAnswer, PartId, SignedTransaction, TransactionId};
use crate::chat::SignedLine;
use crate::consensus::{Certified, Decided, Gathered, Message, Quorum, Statement, Vote, Voters};
use crate::identity::{Epoch, PeerId};
use crate::keyring::{Endorsed, Envelope, SEAL_BYTES};
use crate::light;
use crate::mesh::direct::Parcel;
use crate::mesh::{Lane, PAYLOAD_BYTES, Serial};
use crate::node::common::compact::Compact;
use crate::wire::{List, Malformed, decode, encode_exact};

/// The series of packets that move a node from one view to the next, by view. Each epoch has its own,
/// since closing blocks and the next epoch's first ones use the same views.
pub(crate) const fn views(Epoch(epoch): Epoch) -> u8 {
    2 * (epoch % 128) as u8
}

/// The series of packets that make a block final, by the block's view.
pub(crate) const fn final_views(epoch: Epoch) -> u8 {
    views(epoch) + 1
}

/// One message between two nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "for simulations"))]
pub enum Packet {
    /// From one consensus machine to others.
    Consensus(Message),
    /// A finalize vote with its voter's share of the view's coin: R1. The vote's signature does not
    /// cover the share.
    Finalize {
        /// The vote.
        vote: Vote,
        /// The dice key that makes the coin.
        key: DiceKeyId,
        /// The share.
        share: CoinShare,
    },
    /// A share of a coin by itself: R2, or the answer to a request.
    Share {
        /// The coin's view.
        view: View,
        /// The dice key that makes it.
        key: DiceKeyId,
        /// The validator whose share it claims to be.
        index: ValidatorIndex,
        /// The share.
        share: CoinShare,
    },
    /// Asks a neighbour for the shares of a coin that it knows.
    AskShares {
        /// The coin's view.
        view: View,
        /// The dice key that makes it.
        key: DiceKeyId,
        /// The validators whose shares the sender has.
        held: Voters,
    },
    /// A transaction on its way to a leader.
    Transaction(SignedTransaction),
    /// Asks a neighbour for the genesis, whose hash is the network that both named in the handshake.
    AskGenesis,
    /// The answer to [`AskGenesis`](Self::AskGenesis).
    Genesis(Bytes),
    /// A validator's part in making a dice key, on its way to a leader.
    KeyGeneration(SignedRecord),
    /// Asks a neighbour which snapshot it has.
    AskSnapshot,
    /// The answer to [`AskSnapshot`](Self::AskSnapshot), if there is a snapshot.
    Snapshot(Certified),
    /// Asks a neighbour for a part of the state after this block.
    AskPart {
        /// The block.
        block: BlockHash,
        /// Which part.
        part: PartId,
    },
    /// The answer to [`AskPart`](Self::AskPart).
    Part {
        /// The block.
        block: BlockHash,
        /// The part, or why there is none.
        answer: PartAnswer,
    },
    /// Asks a neighbour for headers and proofs. Only light nodes do: they want no gossip and cannot
    /// answer requests.
    AskLight(light::Question),
    /// The answer to [`AskLight`](Self::AskLight).
    Light(light::LightAnswer),
    /// A direct message to one peer: the receiver, or somebody to whom it relays the message.
    Letter(Parcel),
    /// A line of chat at a table.
    Chat(SignedLine),
    /// A leader's proposal without its transactions.
    Compact(Compact),
    /// A message between members of a private network.
    Sealed {
        /// How urgent it is, for relays.
        lane: Lane,
        /// Another packet, which must not be sealed again.
        envelope: Envelope,
    },
    /// Proves to a neighbour that the sender is a member of the private network.
    Hello,
    /// A new key of a private network.
    Rotation(Endorsed),
    /// Asks a neighbour for the newest [`Rotation`](Self::Rotation), because a message was sealed under
    /// a key that the sender does not have.
    AskRotation,
    /// Answers a [`Transaction`](Self::Transaction) that a light node told this node directly. Light
    /// nodes that do not submit transactions do not know it.
    Reaction {
        /// The transaction.
        id: TransactionId,
        /// What became of it.
        reaction: light::Reaction,
    },
    /// Says something about agreement on blocks in a later epoch than 0. Only neighbours that have
    /// greeted are sent it.
    InEpoch {
        /// The epoch.
        epoch: Epoch,
        /// What.
        agreement: Agreement,
    },
    /// Asks a neighbour how epochs ended, from this one on: who was away for long needs it to judge a
    /// [`Snapshot`](Self::Snapshot), or a [`Rotation`](Self::Rotation) in a private network.
    AskEnds(Epoch),
    /// The answer to [`AskEnds`](Self::AskEnds): some of the ends, one after the other.
    Ends(List<Decided, ENDS>),
    /// A sealed message between two neighbours of a relay. Only who has said that it understands
    /// circuits is sent it.
    Relayed {
        /// To the relay: for whom it is. From the relay: who sent it.
        peer: PeerId,
        /// The message.
        message: Bytes,
    },
}

/// Bytes of a relayed message beside the message itself.
pub(crate) const RELAYED_BYTES: usize = 40;

/// Number of ends in one answer, which is also limited in bytes.
pub(crate) const ENDS: usize = 64;

/// What nodes say to agree on blocks. In epoch 0 each is a packet of its own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "for simulations"))]
pub enum Agreement {
    /// As [`Packet::Consensus`].
    Consensus(Message),
    /// As [`Packet::Finalize`].
    Finalize {
        /// The vote.
        vote: Vote,
        /// The dice key that makes the coin.
        key: DiceKeyId,
        /// The share.
        share: CoinShare,
    },
    /// As [`Packet::Compact`].
    Compact(Compact),
}

/// Bytes of the longest message: there is room to seal it.
pub(crate) const PACKET_BYTES: usize = PAYLOAD_BYTES - SEAL_BYTES - 2;

/// How a packet travels and what it costs: its row in the table [`Packet::traits`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Traits {
    /// How urgent it is.
    pub(crate) lane: Lane,
    /// Whether it is for everybody. What is for one neighbour is not accepted as gossip.
    pub(crate) is_gossip: bool,
    /// Whose statement it is, if a relay can tell.
    pub(crate) author: Option<Author>,
    /// What it costs the link that delivers it, in the units of
    /// [`Allowance::work`](crate::mesh::Allowance::work): requests that only the sender profits from,
    /// and work that no author's budget covers. Requests that a node repeats when it is behind cost
    /// least. Where the cost depends on what is in the packet, its handler charges for it.
    pub(crate) work: u64,
    /// Whether a private network seals it. What is encrypted for its receivers anyway travels as it
    /// is, and reaches those who do not have the network's key.
    pub(crate) is_sealed: bool,
    /// Until when it matters.
    pub(crate) serial: Option<Serial>,
    /// Whether it is relayed again when its author repeats it.
    pub(crate) is_repeated: bool,
}

/// Whose statement a packet is.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Author {
    Validator(ValidatorIndex),
    Peer(PeerId),
}

impl Packet {
    /// The packet that says this in an epoch.
    #[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "for simulations"))]
    pub fn of_agreement(epoch: Epoch, agreement: Agreement) -> Self {
        if epoch > Epoch(0) {
            return Self::InEpoch { epoch, agreement };
        }
        match agreement {
            Agreement::Consensus(message) => Self::Consensus(message),
            Agreement::Finalize { vote, key, share } => Self::Finalize { vote, key, share },
            Agreement::Compact(compact) => Self::Compact(compact),
        }
    }

    /// What it says about agreement on blocks, and in which epoch; otherwise the packet itself.
    #[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "for simulations"))]
    #[expect(clippy::result_large_err, reason = "either way it is a packet")]
    pub fn into_agreement(self) -> Result<(Epoch, Agreement), Self> {
        match self {
            Self::Consensus(message) => Ok((Epoch(0), Agreement::Consensus(message))),
            Self::Finalize { vote, key, share } => {
                Ok((Epoch(0), Agreement::Finalize { vote, key, share }))
            }
            Self::Compact(compact) => Ok((Epoch(0), Agreement::Compact(compact))),
            Self::InEpoch { epoch, agreement } => Ok((epoch, agreement)),
            other => Err(other),
        }
    }

    /// The epoch whose validators its author is one of, if it is a validator's.
    pub(crate) const fn epoch(&self) -> Epoch {
        match self {
            Self::InEpoch { epoch, .. } => *epoch,
            Self::Share { key, .. } => key.epoch,
            _ => Epoch(0),
        }
    }

    /// The table of packets.
    pub(crate) const fn traits(&self) -> Traits {
        use Lane::{Control, Sync, Talk, Transactions, Votes};
        match self {
            Self::Consensus(message) => of_consensus(message, Epoch(0)),
            // Shares of coins are needed after their view is over.
            Self::Finalize { vote, .. } => gossip(Votes).by_validator(vote.voter),
            Self::Share { index, .. } => gossip(Votes).by_validator(*index),
            // One answer for each validator.
            Self::AskShares { .. } => direct(Control).costs(5),
            // Its author is known once its signature is checked.
            Self::Transaction(_) => gossip(Transactions),
            // Encodes a whole genesis; a node asks for it once.
            Self::AskGenesis => direct(Control).costs(500),
            Self::Genesis(_) => direct(Sync),
            Self::KeyGeneration(_) => gossip(Transactions),
            Self::AskSnapshot => direct(Control).costs(1),
            Self::Snapshot(_) => direct(Sync),
            Self::AskPart { .. } => direct(Control).costs(1),
            Self::Part { .. } => direct(Sync),
            Self::AskLight(question) => direct(Control).costs(match question.subject {
                light::Subject::Headers => 1,
                light::Subject::Entry(_) => 5,
                // Checks a quorum's shares of the coin.
                light::Subject::Receipt { .. } => 1000,
            }),
            Self::Light(_) => direct(Sync),
            Self::Letter(_) => direct(Talk).unsealed(),
            Self::Chat(line) => gossip(Talk).by_peer(line.author().peer),
            // Its transactions were compared with the header and looked up in vain.
            Self::Compact(Compact { headline, .. }) => proposal(&headline.vote, Epoch(0)).costs(5),
            Self::Sealed { lane, .. } => gossip(*lane),
            Self::Hello => direct(Control).costs(1),
            Self::Rotation(_) => gossip(Control).unsealed(),
            // The answer encodes a copy of the key for each member.
            Self::AskRotation => direct(Control).costs(5).unsealed(),
            Self::Reaction { .. } => direct(Control),
            Self::AskEnds(_) => direct(Control).costs(5).unsealed(),
            Self::Ends(_) => direct(Sync).unsealed(),
            // Its message is sealed, and says how urgent it is.
            Self::Relayed { .. } => direct(Control).unsealed(),
            Self::InEpoch { epoch, agreement } => match agreement {
                Agreement::Consensus(message) => of_consensus(message, *epoch),
                Agreement::Finalize { vote, .. } => gossip(Votes).by_validator(vote.voter),
                Agreement::Compact(Compact { headline, .. }) => {
                    proposal(&headline.vote, *epoch).costs(5)
                }
            },
        }
    }

    /// Whether it is for everybody.
    #[cfg(feature = "simulation")]
    pub const fn is_gossip(&self) -> bool {
        self.traits().is_gossip
    }

    /// The message's bytes.
    #[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "for simulations"))]
    pub fn encode(&self) -> Bytes {
        let bytes = encode_exact(self);
        assert!(bytes.len() <= self.most_bytes(), "the limits of the parts add up");
        bytes
    }

    /// Reads a message of a neighbour.
    #[cfg_attr(not(feature = "simulation"), expect(unreachable_pub, reason = "for simulations"))]
    pub fn decode(bytes: &[u8]) -> Result<Self, Malformed> {
        let packet: Self = decode(bytes, PAYLOAD_BYTES)?;
        if bytes.len() > packet.most_bytes() { Err(Malformed::TooLarge) } else { Ok(packet) }
    }

    const fn most_bytes(&self) -> usize {
        let is_outermost = matches!(self, Self::Sealed { .. } | Self::Relayed { .. });
        if is_outermost { PAYLOAD_BYTES } else { PACKET_BYTES }
    }
}

/// The part of the table about consensus. Votes matter until their view is over: whoever still
/// needs them is helped with the newest certificate, and whoever lacks a final block asks for it.
const fn of_consensus(message: &Message, epoch: Epoch) -> Traits {
    use Lane::{Control, Sync, Votes};
    let traits = match message {
        Message::Proposal(it) => proposal(&it.vote, epoch),
        Message::Vote(vote) => {
            let series = match vote.statement {
                Statement::Notarize { .. } | Statement::Nullify { .. } => views(epoch),
                Statement::Finalize { .. } => final_views(epoch),
            };
            gossip(Votes).until(series, vote.view())
        }
        Message::Gathered(Gathered { quorum: Quorum::Notarization(it), .. }) => {
            gossip(Votes).until(views(epoch), it.view)
        }
        Message::Gathered(Gathered { quorum: Quorum::Finalization(it), .. }) => {
            gossip(Votes).until(final_views(epoch), it.view)
        }
        Message::Certificate(certificate) => direct(Votes).until(views(epoch), certificate.view()),
        Message::Inquiry(_) | Message::Testimony(_) => gossip(Votes).costs(1),
        Message::Answer(_) => direct(Votes).costs(1),
        Message::Status(_) => direct(Control),
        Message::Request(_) => direct(Control).costs(1),
        Message::Holdings(_) => direct(Control).costs(5),
        // The current view waits for it, so it must not queue behind transactions.
        Message::Block(_) => direct(Votes),
        Message::Decided(_) => direct(Sync),
    };
    match message.author() {
        Some(index) => traits.by_validator(index),
        None => traits,
    }
}

/// A packet for everybody.
const fn gossip(lane: Lane) -> Traits {
    Traits { is_gossip: true, ..direct(lane) }
}

/// A packet for one neighbour.
const fn direct(lane: Lane) -> Traits {
    Traits {
        lane,
        is_gossip: false,
        author: None,
        work: 0,
        is_sealed: true,
        serial: None,
        is_repeated: true,
    }
}

/// A packet that carries a block to everybody. No leader repeats its proposal: whoever lacks it asks
/// for the block.
const fn proposal(vote: &Vote, epoch: Epoch) -> Traits {
    let traits = gossip(Lane::Votes).by_validator(vote.voter);
    let traits = traits.until(final_views(epoch), vote.view());
    Traits { is_repeated: false, ..traits }
}

impl Traits {
    const fn by_validator(self, index: ValidatorIndex) -> Self {
        Self { author: Some(Author::Validator(index)), ..self }
    }

    const fn by_peer(self, peer: PeerId) -> Self {
        Self { author: Some(Author::Peer(peer)), ..self }
    }

    const fn costs(self, work: u64) -> Self {
        Self { work, ..self }
    }

    const fn unsealed(self) -> Self {
        Self { is_sealed: false, ..self }
    }

    const fn until(self, series: u8, View(number): View) -> Self {
        Self { serial: Some(Serial { series, number }), ..self }
    }
}
