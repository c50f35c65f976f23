//! The interface of consensus: its inputs, its outputs, and its configuration.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

#[cfg(doc)]
use super::Consensus;
use super::{
    Block, Certified, CompactProposal, Decided, Entry, Evidence, Finalization, Message, Vote,
};
#[cfg(feature = "simulation")]
use super::{Notarization, Nullification};
use crate::block::{BlockHash, Commitments, Height, ValidatorIndex, View};
use crate::collections::SortedSet;
use crate::identity::{Epoch, PeerId};
use crate::link::{Fault, LinkId, Suspicion};
use crate::record::{Position, Record};
use crate::time::BlockTime;

/// Consensus timing. This is local policy, which may differ between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// The view timeout Δ until views have been measured. One second suits the internet.
    pub timeout_initial: Duration,
    /// Minimum of Δ. Below this, scheduling noise and disk syncs look like failures.
    pub timeout_min: Duration,
    /// Maximum of Δ, which also bounds the stall after an outage.
    pub timeout_max: Duration,
    /// How long an idle leader waits before proposing an empty block while something depends on new
    /// blocks ([`Demand::brisk`]).
    pub idle_brisk: Duration,
    /// How long an idle leader waits while nothing depends on new blocks.
    pub idle_quiet: Duration,
    /// Maximum interval between retransmitting own votes and requesting those of neighbours. Own
    /// votes are retransmitted at most once per n × 100 ms, for n validators.
    pub resend_max: Duration,
    /// The interval between status messages to neighbours. It grows while all of them report the
    /// same status.
    pub status_interval: Duration,
    /// The timeout of a request to a neighbour, after which others are tried. It grows up to
    /// eightfold when views are slow.
    pub answer_timeout: Duration,
    /// The validator count from which votes are aggregated: n messages instead of n², at the cost
    /// of two more hops to finality. All nodes of a network should use the same value.
    pub gathers_from: usize,
    /// Whether votes are also aggregated in epoch 0, where older releases may not support it.
    pub gathers_early: bool,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            timeout_initial: Duration::from_secs(1),
            timeout_min: Duration::from_millis(250),
            timeout_max: Duration::from_secs(30),
            idle_brisk: Duration::from_millis(200),
            idle_quiet: Duration::from_secs(10),
            resend_max: Duration::from_secs(5),
            status_interval: Duration::from_secs(2),
            answer_timeout: Duration::from_millis(500),
            gathers_from: 64,
            gathers_early: false,
        }
    }
}

/// An input to the consensus state machine.
#[derive(Clone, Debug)]
pub enum Input {
    /// A link to a neighbour is ready.
    LinkUp {
        /// The link.
        link: LinkId,
        /// The neighbour.
        peer: PeerId,
    },
    /// A link to a neighbour has closed.
    LinkDown {
        /// The link.
        link: LinkId,
    },
    /// A neighbour sent or relayed a message.
    Received {
        /// The link.
        link: LinkId,
        /// The message, not verified.
        message: Message,
    },
    /// A neighbour sent a message from a different epoch.
    ReceivedIn {
        /// The link.
        link: LinkId,
        /// Its epoch.
        epoch: Epoch,
        /// The message, not verified.
        message: Message,
    },
    /// A neighbour relayed a proposal whose body this node could not reconstruct.
    Proposed {
        /// The link.
        link: LinkId,
        /// The proposal without its body, not verified.
        compact_proposal: CompactProposal,
    },
    /// The journal is durable up to this position.
    Persisted(Position),
    /// The demand for blocks changed. It applies to every tip until it changes again.
    Demand(Demand),
    /// The response to [`Output::Build`].
    Built {
        /// The parent it was built on.
        parent: BlockHash,
        /// The body.
        body: Bytes,
        /// The commitments for the header.
        commitments: Commitments,
    },
    /// The response to [`Output::Validate`].
    Validated {
        /// The block.
        block: BlockHash,
        /// Whether the result of executing it matches the header's commitments.
        valid: bool,
    },
    /// Do not vote for this block, although it is valid.
    Unwanted(BlockHash),
    /// The response to [`Output::Load`].
    Loaded {
        /// The requested height.
        height: Height,
        /// The block, if the journal holds it.
        decided: Option<Decided>,
    },
    /// Journal a state snapshot. If its block is ahead of the latest finalized block, it replaces
    /// that block. The caller must have verified it with [`Consensus::is_final`].
    Snapshot {
        /// The block.
        certified: Certified,
        /// Its state, encoded for the journal.
        parts: Vec<Record>,
    },
    /// Write an extra checkpoint after the next finalized block.
    CheckpointWanted,
    /// Whether a snapshot download is in progress, which pauses the fetching of finalized blocks.
    Fetching(bool),
    /// The wall-clock time, used to timestamp notarize votes.
    WallClock(BlockTime),
    /// [`Consensus::deadline`] has passed.
    Tick,
    /// The demand for a block on `tip` changed. Its [content](Demand::content) lapses when another
    /// block becomes the tip, because that block may hold it, and when the view changes.
    DemandOn {
        /// The block on which it was measured.
        tip: BlockHash,
        /// The demand.
        demand: Demand,
    },
}

/// The demand for a new block, which determines how long an idle leader waits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Demand {
    /// There is a transaction, a due roll or an unrecorded coin.
    pub content: bool,
    /// Something depends on new blocks, such as a betting window or a deadline.
    pub brisk: bool,
}

/// An action that the node must perform for consensus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Append to the journal.
    Persist(Position, Entry),
    /// Broadcast to all nodes. The attempt number changes when the same message is sent again, so
    /// that gossip does not drop it as a duplicate.
    Broadcast {
        /// The message.
        message: Message,
        /// 0 the first time.
        attempt: u8,
    },
    /// Send to one neighbour.
    Send {
        /// The link.
        link: LinkId,
        /// The message.
        message: Message,
    },
    /// Send an own vote to the neighbour that aggregates it.
    Hand {
        /// The link.
        link: LinkId,
        /// The vote.
        vote: Vote,
    },
    /// Send to one neighbour, which is in an earlier epoch.
    SendIn {
        /// The link.
        link: LinkId,
        /// The neighbour's epoch.
        epoch: Epoch,
        /// The message.
        message: Message,
    },
    /// The broadcast message being handled is valid: relay it.
    Relay,
    /// The neighbour violated the protocol.
    Blame {
        /// The link to it.
        link: LinkId,
        /// The violation.
        fault: Fault,
    },
    /// Build a block body, and respond with [`Input::Built`].
    Build {
        /// The parent, whose state is known.
        parent: BlockHash,
        /// The block's view.
        view: View,
        /// The block's height.
        height: Height,
        /// The block's agreed time.
        time: BlockTime,
        /// Omit transactions, because too many blocks are unfinalized or because the first block
        /// built for this view was invalid.
        empty: bool,
    },
    /// Execute a block whose parent's state is known, and respond with [`Input::Validated`].
    Validate(Arc<Block>),
    /// Read a finalized block from the journal, and respond with [`Input::Loaded`].
    Load(Height),
    /// The block is finalized; its parent was reported earlier. Carries the block's own
    /// finalization, unless it was finalized through a descendant.
    Decide(Arc<Block>, Option<Finalization>),
    /// The epoch has ended and the next has begun. Its last block was reported earlier. Messages
    /// output before this belong to the old epoch.
    Ended(Box<Decided>),
    /// A validator equivocated; reported once for each validator.
    Accuse(Evidence),
    /// A validator exceeded the limit on signed messages for one view.
    Suspect {
        /// The validator.
        validator: ValidatorIndex,
        /// The kind of suspicion.
        suspicion: Suspicion,
    },
    /// This node entered a view.
    Entered(View),
    /// This validator has lost track of its own votes and does not vote until that is safe.
    Forgotten,
    /// Consensus cannot continue: more than f validators are faulty, or there is a bug. The string
    /// describes the cause.
    Halt(String),
}

/// An action of this node, recorded for the simulator.
#[cfg(feature = "simulation")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Observation {
    /// It broadcast a vote of its own, for the first time or again.
    Vote(Vote),
    /// It assembled or accepted a notarization that it did not hold.
    Notarization(Notarization),
    /// It assembled or accepted a nullification that it did not hold.
    Nullification(Nullification),
    /// It assembled or accepted a finalization that it did not hold.
    Finalization(Finalization),
}

/// Progress of the current view, for status displays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The view.
    pub view: View,
    /// Its leader.
    pub leader: ValidatorIndex,
    /// Whether its proposal has arrived.
    pub proposed: bool,
    /// The validators whose notarize votes have arrived.
    pub notarize: SortedSet<ValidatorIndex>,
    /// The validators whose nullify votes have arrived.
    pub nullify: SortedSet<ValidatorIndex>,
    /// The validators whose finalize votes for the highest notarized block have arrived; `None` if
    /// that block is finalized.
    pub finalize: Option<SortedSet<ValidatorIndex>>,
    /// The number of votes that a certificate needs.
    pub quorum: usize,
    /// The demand for a new block.
    pub demand: Demand,
}
