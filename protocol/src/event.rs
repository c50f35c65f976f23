//! The boundary between the core and its driver: events in ([`Event`]), actions out ([`Action`]),
//! the local player's commands ([`Command`]) and why they are refused ([`Refusal`]), faults of
//! peers ([`Fault`]), and notices for people ([`Notice`]).
//!
//! Everything that a driver exchanges with the core is exported here.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use bytes::Bytes;

use crate::block::{BlockHash, Height, ValidatorIndex, View};
use crate::chain::{Operation, Rejection, SignedTransaction, TableId, TransactionId};
use crate::chat::{Line, Room, Words};
use crate::craps::{Dice, Round};
use crate::identity::PeerId;
use crate::keyring::NoRotation;
use crate::time::BlockTime;
use crate::wire::Hash;

#[allow(deprecated, reason = "the former name stays public")]
pub use crate::compat::event::Key;
pub use crate::link::{
    CloseReason, Direction, Endpoint, Fault, LinkId, LinkKind, Response, Severity, Suspicion,
};
pub use crate::record::{Label, Position, Record, RecordKey};

/// Something that happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A link came up.
    LinkUp {
        /// The driver's number for it.
        link: LinkId,
        /// What it guarantees.
        kind: LinkKind,
        /// Bytes of the largest frame it carries.
        mtu: u32,
        /// Who opened it.
        direction: Direction,
        /// The other end.
        endpoint: Endpoint,
    },
    /// A link went down. Nothing more arrives on it, and frames that were not yet `Sent` may be
    /// lost.
    LinkDown {
        /// The link.
        link: LinkId,
    },
    /// A frame arrived, not longer than the link's MTU.
    Received {
        /// The link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// The oldest unfinished [`Action::Send`] on this link has left.
    Sent {
        /// The link.
        link: LinkId,
    },
    /// This record and all before it are durable.
    Persisted {
        /// The newest durable record.
        position: Position,
    },
    /// Answers [`Action::Load`].
    Loaded {
        /// The requested key.
        key: RecordKey,
        /// The record's bytes, or `None` if there is no such record.
        bytes: Option<Bytes>,
    },
    /// The wall clock's time. Validators state it in their votes; no rule depends on it.
    WallClock {
        /// Milliseconds since the Unix epoch.
        unix_ms: u64,
    },
    /// An [`Action::Dial`] failed.
    DialFailed {
        /// The endpoint that was dialled.
        endpoint: Endpoint,
    },
    /// Discovery found a possible peer.
    Discovered {
        /// Its endpoint.
        endpoint: Endpoint,
    },
    /// Others can probably reach this node at this endpoint, which it may announce.
    Reachable {
        /// The endpoint.
        endpoint: Endpoint,
    },
    /// The operator wants a snapshot of the state after the next final block.
    SnapshotWanted,
    /// The deadline has passed.
    Tick,
}

/// Something for the driver to do. `Send`, `Persist` and `Load` complete as events.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Send a frame; frames of one link keep their order. Completes as [`Event::Sent`].
    Send {
        /// The link.
        link: LinkId,
        /// The frame, not longer than the link's MTU.
        frame: Bytes,
    },
    /// Append a record to the journal; positions are consecutive. Completes as
    /// [`Event::Persisted`]; if it cannot, the process must stop.
    Persist {
        /// The record's position.
        position: Position,
        /// The record.
        record: Record,
    },
    /// Read a durable record. Completes as [`Event::Loaded`].
    Load {
        /// The record's key.
        key: RecordKey,
    },
    /// Open a link. Completes as [`Event::LinkUp`] or [`Event::DialFailed`].
    Dial {
        /// The endpoint to dial.
        endpoint: Endpoint,
    },
    /// Close a link. No [`Event::LinkDown`] follows.
    Close {
        /// The link.
        link: LinkId,
        /// Why.
        reason: CloseReason,
    },
    /// Store the keys of the private network in place of the stored ones, and pass them to the node
    /// at its next start. They are as secret as the node's own key. If they are lost, a neighbour
    /// can supply the newest key again.
    KeepKeys(Bytes),
    /// Tell whoever is interested.
    Notify(Notice),
}

/// What the local player can ask for.
#[expect(clippy::large_enum_variant, reason = "few wait at one time, and few of them open tables")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Sign an operation with this node's key and submit it to the chain.
    Operate(Operation),
    /// Submit a transaction that another key signed.
    Submit(SignedTransaction),
    /// Send a chat line. It is sent at once or refused, and never goes on the chain.
    Say {
        /// The table or the peer.
        room: Room,
        /// The text.
        words: Words,
    },
    /// Propose a new network key for the members that [`Roster::plan`](crate::node::Roster::plan)
    /// lists. It is refused as unsound while that leaves an account undecided. It takes
    /// effect once f + 1 validators approve it; this one does. Only for validators.
    Rotate {
        /// Members to exclude, with those that they brought in; never validators.
        without: Vec<PeerId>,
        /// Peers to include in any case.
        with: Vec<PeerId>,
    },
    /// Approve a network key that another validator proposed.
    Endorse {
        /// The proposal's id, see [`Notice::RotationProposed`].
        rotation: Hash,
    },
    /// Leave the first rules, so that validators can change. It happens once the owners of q
    /// validators have asked for it, and is forgotten when the node stops. Only for validators.
    Upgrade,
}

/// Identifies an accepted command: the id of its transaction or of its chat line.
pub type CommandId = TransactionId;

/// Why a command was refused. Nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The transaction is invalid after those of its sender that are already pending.
    Rejected(Rejection),
    /// Too many transactions are pending.
    MempoolFull,
    /// This identity opens tables too often.
    TooManyTables,
    /// Only the players seated at a table and its owner may chat there.
    NotAtTable,
    /// Too many chat lines in a short time.
    TooMuchTalk,
    /// Too many direct messages are not yet delivered.
    TooManyLetters,
    /// A direct message to this node itself.
    ToOneself,
    /// The network key cannot be proposed or approved.
    NoRotation(NoRotation),
    /// The submitted bytes are not a transaction signed for this network.
    NotAuthentic,
    /// The node has stopped; [`Notice::Halted`] gave the reason.
    Halted,
}

/// Something worth telling people; never needed for correctness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// The handshake on a link succeeded, and the peer was admitted.
    PeerUp {
        /// The peer.
        peer: PeerId,
        /// The link.
        link: LinkId,
    },
    /// The last link to a peer went down.
    PeerDown {
        /// The peer.
        peer: PeerId,
    },
    /// A peer broke the protocol.
    Misbehaved {
        /// The link.
        link: LinkId,
        /// The peer, if the handshake got that far.
        peer: Option<PeerId>,
        /// What it did.
        fault: Fault,
        /// What this node did about it.
        response: Response,
    },
    /// Behaviour that is typical of an attack.
    Suspicious {
        /// The kind of behaviour.
        suspicion: Suspicion,
        /// Who, if known: a neighbour, or the validator whose signatures show it.
        peer: Option<PeerId>,
        /// How serious it is.
        severity: Severity,
        /// What this node did about it.
        response: Response,
    },
    /// A validator provably contradicted itself.
    Evidence {
        /// The validator.
        validator: ValidatorIndex,
        /// What it did, in words.
        what: &'static str,
    },
    /// This node entered a view.
    Entered {
        /// The view.
        view: View,
    },
    /// A block became final.
    Finalized {
        /// Its height.
        height: Height,
        /// Its view.
        view: View,
        /// Its hash.
        hash: BlockHash,
        /// Its agreed time.
        time: BlockTime,
        /// How many transactions it holds.
        transactions: u32,
    },
    /// A command's transaction is final.
    Done {
        /// The command.
        id: CommandId,
        /// The block that holds it. A light node may name a later one, in whose state it found the
        /// nonce used.
        height: Height,
        /// The table it opened, if it opened one.
        table: Option<TableId>,
    },
    /// A command's transaction can no longer be included. It has had no effect, unless the reason is
    /// [`Rejection::NonceUsed`] and the node has not executed the blocks that might hold it.
    Failed {
        /// The command.
        id: CommandId,
        /// Why.
        rejection: Rejection,
    },
    /// The dice of a final roll are known.
    Rolled {
        /// The table.
        table: TableId,
        /// The roll's round.
        round: Round,
        /// The dice.
        dice: Dice,
        /// The view of the block that holds the roll; its coin decides the dice.
        view: View,
    },
    /// A roll was settled on the chain.
    Settled {
        /// The table.
        table: TableId,
        /// The roll's round.
        round: Round,
        /// The dice.
        dice: Dice,
    },
    /// A chat line from this node's player or from somebody else.
    Said {
        /// The table or the peer.
        room: Room,
        /// The line, with its author and time.
        line: Line,
    },
    /// A direct message was delivered.
    Delivered {
        /// The command that sent it.
        id: CommandId,
        /// Its receiver.
        to: PeerId,
    },
    /// No acknowledgement came for a direct message, and this node has stopped sending it.
    Undelivered {
        /// The command that sent it.
        id: CommandId,
        /// Its receiver.
        to: PeerId,
    },
    /// A validator proposed or approved a new key for this private network.
    RotationProposed {
        /// The proposal's id.
        id: Hash,
        /// The new key's version; the first key has 0.
        version: u32,
        /// How many validators have approved it.
        by: u16,
        /// How many must.
        needed: u16,
    },
    /// This private network has a new key.
    KeyChanged {
        /// The key's version; the first key has 0.
        version: u32,
    },
    /// This private network has a new key that this node did not get.
    LeftOut,
    /// This validator does not vote for the time being.
    Abstains {
        /// Why.
        reason: &'static str,
    },
    /// This node has stopped.
    Halted {
        /// Why, in a sentence that says what to do.
        reason: String,
    },
}

impl From<Rejection> for Refusal {
    fn from(rejection: Rejection) -> Self {
        Self::Rejected(rejection)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rejected(rejection) => rejection.fmt(formatter),
            Self::MempoolFull => formatter
                .write_str("too many transactions are pending: try again after the next block"),
            Self::TooManyTables => formatter
                .write_str("too many tables opened in a short time: try again in a few seconds"),
            Self::NotAtTable => formatter
                .write_str("only seated players and the table's owner chat here: sit down first"),
            Self::TooMuchTalk => {
                formatter.write_str("too many chat lines at once: try again in a few seconds")
            }
            Self::TooManyLetters => formatter.write_str(
                "too many of your messages are still undelivered: try again in half a minute",
            ),
            Self::ToOneself => formatter
                .write_str("that is this node's own address: name the peer you want to write to"),
            Self::NoRotation(reason) => reason.fmt(formatter),
            Self::NotAuthentic => formatter.write_str(
                "not a transaction signed for this network: check the network's id and the key \
                 it was signed with",
            ),
            Self::Halted => {
                formatter.write_str("the node has stopped: its status and its log say why")
            }
        }
    }
}

impl core::error::Error for Refusal {}
