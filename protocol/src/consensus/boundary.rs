//! The interface of consensus: its inputs, its outputs, and its configuration.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

#[cfg(doc)]
use super::Consensus;
use super::{Block, Certified, Decided, Entry, Evidence, Finalization, Headline, Message, Vote};
#[cfg(feature = "simulation")]
use super::{Notarization, Nullification};
use crate::block::{BlockHash, Commitments, Height, ValidatorIndex, View};
use crate::identity::{Epoch, PeerId};
use crate::link::{Fault, LinkId, Suspicion};
use crate::record::{Position, Record};
use crate::time::BlockTime;

/// Timing, as local policy: nodes may differ in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// Δ, the view time-out, until views have been measured. One second suits the internet.
    pub timeout_initial: Duration,
    /// Minimum of Δ. Below this, scheduling noise and disk syncs look like failures.
    pub timeout_min: Duration,
    /// Maximum of Δ, which also bounds the silence after an outage.
    pub timeout_max: Duration,
    /// How long a leader with nothing to order waits before it proposes an empty block, while
    /// somebody waits for blocks ([`Demand::brisk`]).
    pub idle_brisk: Duration,
    /// The same while nobody waits for blocks.
    pub idle_quiet: Duration,
    /// Longest pause between two rounds of re-sending one's own votes and asking neighbours for
    /// theirs. Own votes are re-sent at most once every 100 ms for each validator in the set.
    pub resend_max: Duration,
    /// How often neighbours are sent this node's status, less often while all of them have the
    /// same one.
    pub status_interval: Duration,
    /// How long neighbours have to answer a request before others are asked; up to eight times as
    /// long where views take long.
    pub answer_timeout: Duration,
    /// From how many validators on votes are gathered: n messages in place of n², for two more hops
    /// to finality. All nodes of a network should agree on it.
    pub gathers_from: usize,
    /// Whether votes are gathered in epoch 0 too. Programs may take part there that do not know it.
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

/// An event for the consensus machine.
#[derive(Clone, Debug)]
pub enum Input {
    /// A link to a neighbour is ready.
    LinkUp {
        /// The link.
        link: LinkId,
        /// The neighbour.
        peer: PeerId,
    },
    /// A link to a neighbour is gone.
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
    /// A neighbour sent a message in another epoch than this node's.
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
        headline: Headline,
    },
    /// The journal is durable up to here.
    Persisted(Position),
    /// What there is to order on the current tip changed.
    Demand(Demand),
    /// Answers [`Output::Build`].
    Built {
        /// The parent it was built on.
        parent: BlockHash,
        /// The body.
        body: Bytes,
        /// What the header will commit to.
        commitments: Commitments,
    },
    /// Answers [`Output::Validate`].
    Validated {
        /// The block.
        block: BlockHash,
        /// Whether executing it gives what its header commits to.
        valid: bool,
    },
    /// This node does not vote for a block, although it is valid.
    Unwanted(BlockHash),
    /// Answers [`Output::Load`].
    Loaded {
        /// The height asked for.
        height: Height,
        /// The block, if the journal holds it.
        decided: Option<Decided>,
    },
    /// Journal a snapshot of a final block's state. If the block is ahead of this node's newest
    /// final one, it replaces it. The caller verified it with [`Consensus::is_final`].
    Snapshot {
        /// The block.
        certified: Certified,
        /// Its state, encoded for the journal.
        parts: Vec<Record>,
    },
    /// Write a checkpoint after the next block that becomes final, besides those that are due.
    BaseWanted,
    /// Whether a whole state is being fetched. Until it is here, this node does not fetch final
    /// blocks.
    Fetching(bool),
    /// The wall clock, which notarize votes state.
    WallClock(BlockTime),
    /// [`Consensus::deadline`] has passed.
    Tick,
}

/// What there is to order, which decides how long an idle leader waits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Demand {
    /// There is a transaction, a due roll or an unrecorded coin.
    pub content: bool,
    /// Somebody waits for new blocks: a betting window, a deadline.
    pub brisk: bool,
}

/// Something that the node must do for consensus.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Append to the journal.
    Persist(Position, Entry),
    /// Broadcast to all nodes. The attempt number changes when the same message is sent again, so
    /// that gossip does not drop it as a duplicate.
    Broadcast {
        /// What.
        message: Message,
        /// 0 the first time.
        attempt: u8,
    },
    /// Send to one neighbour.
    Send {
        /// The link.
        link: LinkId,
        /// What.
        message: Message,
    },
    /// Send an own vote to the neighbour that gathers it.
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
        /// That epoch.
        epoch: Epoch,
        /// What.
        message: Message,
    },
    /// The broadcast message being handled is valid: relay it.
    Relay,
    /// The neighbour broke the protocol.
    Blame {
        /// The link to it.
        link: LinkId,
        /// How.
        fault: Fault,
    },
    /// Build a block body. Answered with [`Input::Built`].
    Build {
        /// The parent, whose state is known.
        parent: BlockHash,
        /// The block's view.
        view: View,
        /// The block's height.
        height: Height,
        /// The block's agreed time.
        time: BlockTime,
        /// Leave transactions out, because too many blocks are not final yet, or because the
        /// first block built for this view was invalid.
        empty: bool,
    },
    /// Execute a block whose parent's state is known. Answered with [`Input::Validated`].
    Validate(Arc<Block>),
    /// Read a final block from the journal. Answered with [`Input::Loaded`].
    Load(Height),
    /// The block is final, and its parent was reported before it. Carries the block's own
    /// finalization, unless it became final as an ancestor.
    Decide(Arc<Block>, Option<Finalization>),
    /// The epoch is over, and the next one has begun. Its last block was decided before. Messages
    /// that were put out before this are of the old epoch.
    Ended(Box<Decided>),
    /// A validator equivocated; reported once for each validator.
    Accuse(Evidence),
    /// A validator signed more messages about one view than are processed.
    Suspect {
        /// Which.
        validator: ValidatorIndex,
        /// The kind of suspicion.
        suspicion: Suspicion,
    },
    /// This node entered a view.
    Entered(View),
    /// This validator has lost track of its own votes and does not vote until that is safe.
    Forgotten,
    /// Consensus cannot go on: more than f validators are faulty, or this program has a bug. The
    /// text says what was seen.
    Halt(String),
}

/// Something that this node did, recorded for simulations.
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
    /// Whose notarize votes have arrived.
    pub notarize: BTreeSet<ValidatorIndex>,
    /// Whose nullify votes have arrived.
    pub nullify: BTreeSet<ValidatorIndex>,
    /// Whose finalize votes for the newest notarized block have arrived; `None` if that block is
    /// final.
    pub finalize: Option<BTreeSet<ValidatorIndex>>,
    /// How many votes make a certificate.
    pub quorum: usize,
    /// What there is to order.
    pub demand: Demand,
}
