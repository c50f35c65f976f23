//! The rules that make up a strategy: each pairs a trigger with an action on the message. Triggers
//! and actions follow Malachite; small message mutations follow ByzzFuzz.

use bitcraps_protocol::beacon::generation::Kind;
use bitcraps_protocol::consensus::{Message, Statement};
use bitcraps_protocol::simulation::{Packet, To};

use super::{dealing, forge};

/// With some probability, changes what a node does with matching messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    /// Messages to which the rule applies.
    pub on: On,
    /// Probability, in thousandths.
    pub permille: u16,
    /// The action applied to them.
    pub act: Act,
}

/// The trigger of a rule: messages that a node is about to send, or has received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum On {
    /// Its own proposal.
    Proposal,
    /// Its own notarize vote.
    Notarize,
    /// Its own nullify vote.
    Nullify,
    /// Its own finalize vote, perhaps with its share of a coin.
    Finalize,
    /// Any vote of its own, and its proposals.
    Vote,
    /// Its own finalize vote with a share, or its share alone.
    Share,
    /// Its deal for a dice key.
    Deal,
    /// Its confirmation of the deals for a dice key.
    Attest,
    /// A certificate.
    Certificate,
    /// A certificate of the votes that it aggregated.
    Aggregate,
    /// Its status: current view and final height.
    Status,
    /// A response to a peer's request for blocks.
    BlockResponse,
    /// A transaction of its own, or one that it repeats.
    Transaction,
    /// A message that it relays.
    Relay,
    /// A received message.
    Heard,
    /// A received transaction.
    HeardTransaction,
    /// A response to one peer: blocks, a certificate, a share, a snapshot, an epoch's end or a proof.
    Response,
    /// A response that a light node or a node that is far behind depends on: rare, and worth forging.
    Proof,
    /// A record of the key generation, or a network key.
    Key,
    /// The block that it has built as a leader, before it proposes it.
    Block,
    /// No message: it enters a view.
    View,
}

/// An action applied to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Act {
    /// Drops the message.
    Drop,
    /// Delays the message.
    Late {
        /// Shortest delay.
        least_ms: u32,
        /// Longest delay.
        most_ms: u32,
    },
    /// Sends the message several times.
    Repeat,
    /// Sends the message to some peers only.
    OnlyTo(Audience),
    /// Sends a forged version instead.
    Instead(Mutation),
    /// Sends the message and a forged version.
    Also(Mutation),
    /// Sends the message to some peers, and a forged version to the others.
    Split(Mutation),
    /// Sends every peer a different forged version.
    EachItsOwn(Mutation),
    /// Sends the message and replays some old ones.
    Replay {
        /// Number of old messages.
        count: u8,
    },
    /// Sends the message and random bytes.
    Garbage,
    /// Sends the message, and two conflicting transactions to different peers.
    DoubleSpend,
    /// Sends the message and a bet on a roll that has already been thrown.
    LateBet,
    /// Sends the message and many transfers that their sender cannot pay.
    UnpayableFlood,
    /// Sends the message and many valid transfers from an account with one chip.
    PaymentFlood,
    /// Applies a generic attack to the message.
    Attack(Attack),
}

/// Attacks that apply to many kinds of message. Hostile players use them too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attack {
    /// One field is changed, and the message is hashed and signed again.
    Mutate,
    /// A message is sent again, perhaps in another epoch.
    Replay,
    /// A certificate falls short of a quorum of valid votes.
    WeakCertificate,
    /// A response contains blocks or a state that never became final.
    Fork,
    /// A valid block is proposed in the view of another leader.
    Usurp,
    /// The block gets every borderline entry that the node's own executor accepts.
    Stuff,
    /// The block gets an entry that the node's own executor rejects.
    IllegalEntry,
    /// A frame on a link is corrupted, truncated or replayed.
    DamageFrame,
    /// One peer gets more proposals, votes or requests than its limits allow.
    Burst,
}

/// The recipients of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// One peer.
    One,
    /// A random number of peers.
    Some,
    /// Enough peers to leave a quorum one vote short.
    QuorumLessOne,
    /// All but the leader of the next view.
    AllButNextLeader,
}

/// Forgeries of a message, signed with the node's own key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutation {
    /// Another view, one up or down.
    View,
    /// A view far ahead.
    FarView,
    /// Another block, known or invented.
    Block,
    /// Another of the three kinds of vote.
    Kind,
    /// A nullify vote for the same view that claims any earlier notarization.
    Nullify,
    /// A finalize vote for the same view.
    Finalize,
    /// Another time.
    Time,
    /// A proposal on another parent, or with another justification.
    Parent,
    /// A proposal with another body, state root, epoch or network.
    Payload,
    /// The same statement in the name of another validator.
    Voter,
    /// A proposal for a view that another validator leads.
    Usurped,
    /// A signature for another epoch or network.
    Context,
    /// A signature that careless verifiers accept: S above the order of the group, or a small-order
    /// point.
    Signature,
    /// A certificate with too few, repeated or unrelated votes.
    Certificate,
    /// Another encoding of the same message.
    Encoding,
    /// The share of a coin is missing.
    NoShare,
    /// The share of a coin is wrong.
    Share,
    /// A false status, or a modified response.
    FalseResponse,
    /// A deal with invalid shares for some members.
    Shares,
    /// A deal with a polynomial of another degree.
    Degree,
    /// A deal with the one-time key of another dealer.
    CopiedKey,
    /// A deal whose secret depends on another dealer's.
    RogueKey,
    /// A deal with an invalid one-time key.
    NoKey,
    /// A second valid deal.
    SecondDeal,
    /// A confirmation with complaints about good deals.
    FalseComplaint,
    /// A confirmation of deals that do not exist.
    OtherDeals,
    /// A deal for the next version of the key, which may have other members.
    EarlyDeal,
    /// A proposal with a closing, opening or ordinary body, regardless of its position.
    BodyKind,
}

/// Whether a rule for `on` applies to a message that the node wants to send.
pub(super) fn is_about(on: On, packet: &Packet, to: To) -> bool {
    if matches!(to, To::Others { .. }) {
        return on == On::Relay;
    }
    let statement = forge::vote_of(packet).map(|vote| vote.statement);
    match on {
        On::Proposal => matches!(packet, Packet::Consensus(Message::Proposal(_))),
        On::Notarize => matches!(statement, Some(Statement::Notarize { .. })),
        On::Nullify => matches!(statement, Some(Statement::Nullify { .. })),
        On::Finalize => matches!(statement, Some(Statement::Finalize { .. })),
        On::Vote => statement.is_some(),
        On::Share => matches!(packet, Packet::Finalize { .. } | Packet::Share { .. }),
        On::Certificate => {
            matches!(packet, Packet::Consensus(Message::Certificate(_) | Message::Aggregate(_)))
        }
        On::Aggregate => matches!(packet, Packet::Consensus(Message::Aggregate(_))),
        On::Status => matches!(packet, Packet::Consensus(Message::Status(_))),
        On::BlockResponse => {
            matches!(packet, Packet::Consensus(Message::Block(_) | Message::Decided(_)))
        }
        On::Transaction => matches!(packet, Packet::Transaction(_)),
        On::Deal => dealing::kind_of(packet) == Some(Kind::Deal),
        On::Attest => dealing::kind_of(packet) == Some(Kind::Attest),
        On::Response => {
            matches!(to, To::Link(_)) && !matches!(packet, Packet::Consensus(Message::Status(_)))
        }
        On::Proof => matches!(
            packet,
            Packet::Consensus(Message::Decided(_))
                | Packet::Snapshot(_)
                | Packet::Part { .. }
                | Packet::Ends(_)
                | Packet::Light(_)
                | Packet::Reaction { .. }
        ),
        On::Key => matches!(packet, Packet::KeyGeneration(_) | Packet::Rotation(_)),
        On::Relay | On::Heard | On::HeardTransaction | On::Block | On::View => false,
    }
}
