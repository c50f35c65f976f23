//! The rules of which strategies consist: which messages they apply to, and what is done with them.
//! Triggers and actions follow Malachite, small mutations of messages ByzzFuzz.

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

/// Messages that a node wants to send, or has received.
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
    /// A certificate of the votes that it gathered.
    Gathered,
    /// Its status: present view and final height.
    Status,
    /// An answer to a peer's request.
    Answer,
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
    /// It is dropped.
    Drop,
    /// It is sent late.
    Late {
        /// Shortest delay.
        least_ms: u32,
        /// Longest delay.
        most_ms: u32,
    },
    /// It is sent several times.
    Repeat,
    /// It is sent to some peers only.
    OnlyTo(Audience),
    /// A forged version is sent instead.
    Instead(Mutation),
    /// It is sent, and so is a forged version.
    Also(Mutation),
    /// Some peers get it, the others a forged version.
    Split(Mutation),
    /// Every peer gets a different forged version.
    EachItsOwn(Mutation),
    /// It is sent, and so are some old messages.
    Replay {
        /// Number of old messages.
        count: u8,
    },
    /// It is sent, and so are random bytes.
    Garbage,
    /// It is sent, and so are two conflicting transactions, to different peers.
    DoubleSpend,
    /// It is sent, and so is a bet on a roll that has already been thrown.
    LateBet,
    /// It is sent, and so are many transfers that their sender cannot pay.
    UnpayableFlood,
    /// It is sent, and so are many valid transfers from an account with one chip.
    PaymentFlood,
    /// A generic attack is made with it.
    Attack(Attack),
}

/// Attacks that work on many kinds of message. Hostile players make them too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attack {
    /// One field is changed, and the message is hashed and signed again.
    Mutate,
    /// A message is sent again, perhaps in another epoch.
    Replay,
    /// A certificate falls short of a quorum of valid votes.
    WeakCertificate,
    /// An answer is about blocks or a state that never became final.
    Fork,
    /// A valid block is proposed in the view of another leader.
    Usurp,
    /// The block gets every doubtful entry that the node's own executor accepts.
    Stuff,
    /// The block gets an entry that the node's own executor rejects.
    IllegalEntry,
    /// A frame on a link is changed, cut short or replayed.
    DamageFrame,
    /// One peer gets more proposals, votes or requests than its limits allow.
    Burst,
}

/// Peers that get a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audience {
    /// One peer.
    One,
    /// A random number of peers.
    Some,
    /// So many that a quorum lacks one vote.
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
    /// A false status, or a changed answer.
    Lie,
    /// A deal with wrong shares for some.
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
    /// A confirmation of deals that nobody made.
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
            matches!(packet, Packet::Consensus(Message::Certificate(_) | Message::Gathered(_)))
        }
        On::Gathered => matches!(packet, Packet::Consensus(Message::Gathered(_))),
        On::Status => matches!(packet, Packet::Consensus(Message::Status(_))),
        On::Answer => {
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
