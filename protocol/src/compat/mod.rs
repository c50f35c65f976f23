//! Deprecated items. Each stays available at its released path through a re-export.

#![allow(deprecated, reason = "this module defines them")]

pub(crate) mod names;

use bytes::Bytes;

use crate::block::{BlockHash, Height};
use crate::chain::{Chain, Operation, Reconfiguration, State, rules};
use crate::consensus::Consensus;
use crate::event::{Action, CloseReason, Endpoint, LinkId, Notice};
use crate::light::{Follower, Proven, Query, Response, Verified, VerifyError};
use crate::node::{
    HaltCause, LightNode, LightOutput, QueryError, RESTORED_GAME, Relay, RequestId, Status,
};

/// The predecessor of [`LightOutput`], which duplicates variants of [`Action`].
#[deprecated(since = "0.2.0", note = "use `LightOutput`, from `poll_output`")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LightAction {
    /// As [`Action::Send`].
    Send {
        /// The link to send on.
        link: LinkId,
        /// Not longer than the link's MTU.
        frame: Bytes,
    },
    /// As [`Action::Dial`].
    Dial {
        /// The endpoint to dial.
        endpoint: Endpoint,
    },
    /// As [`Action::Close`].
    Close {
        /// The ID.
        link: LinkId,
        /// The reason for closing it.
        reason: CloseReason,
    },
    /// As [`Action::Notify`].
    Notify(Notice),
    /// As [`LightOutput::Answer`].
    Answer {
        /// The ID.
        question: RequestId,
        /// The verified answer, or the reason why there is none.
        answer: Result<Proven, QueryError>,
    },
    /// As [`LightOutput::Keep`].
    Keep(Bytes),
    /// As [`Action::KeepKeys`].
    KeepKeys(Bytes),
}

impl LightAction {
    /// Returns `None` for `Submitted`, which only callers of the newer `submit` receive.
    fn of(output: LightOutput) -> Option<Self> {
        Some(match output {
            LightOutput::Submitted { .. } => return None,
            LightOutput::Action(action) => match action {
                Action::Send { link, frame } => Self::Send { link, frame },
                Action::Dial { endpoint } => Self::Dial { endpoint },
                Action::Close { link, reason } => Self::Close { link, reason },
                Action::KeepKeys(keys) => Self::KeepKeys(keys),
                Action::Notify(notice) => Self::Notify(notice),
                Action::Persist { .. } | Action::Load { .. } => {
                    unreachable!("light nodes and relays have no journal")
                }
            },
            LightOutput::Answer { question, answer } => Self::Answer { question, answer },
            LightOutput::Keep(bytes) => Self::Keep(bytes),
        })
    }
}

impl LightNode {
    /// Like [`poll_output`](Self::poll_output), but skips [`LightOutput::Submitted`].
    #[deprecated(since = "0.2.0", note = "use `poll_output`")]
    pub fn poll(&mut self) -> Option<LightAction> {
        core::iter::from_fn(|| self.poll_output()).find_map(LightAction::of)
    }
}

impl Relay {
    /// Like [`poll_output`](Self::poll_output).
    #[deprecated(since = "0.2.0", note = "use `poll_output`")]
    pub fn poll(&mut self) -> Option<LightAction> {
        self.poll_output().and_then(LightAction::of)
    }
}

pub(crate) mod chain {
    use crate::chain::{PartAnswer, StateEntry, StateKey};

    /// The former name of [`StateKey`].
    #[deprecated(since = "0.2.0", note = "use `StateKey`")]
    pub type Key = StateKey;

    /// The former name of [`StateEntry`].
    #[deprecated(since = "0.2.0", note = "use `StateEntry`")]
    pub type Entry = StateEntry;

    /// The former name of [`PartAnswer`].
    #[cfg_attr(not(feature = "simulation"), doc(hidden))]
    #[deprecated(since = "0.2.0", note = "use `PartAnswer`")]
    pub type Answer = PartAnswer;
}

pub(crate) mod hand {
    use crate::craps::hand::{PlayerState, StepResult};

    /// The former name of [`StepResult`].
    #[deprecated(since = "0.2.0", note = "use `StepResult`")]
    pub type Answer = StepResult;

    /// The former name of [`PlayerState`].
    #[deprecated(since = "0.2.0", note = "use `PlayerState`")]
    pub type Standing = PlayerState;
}

pub(crate) mod keyring {
    /// The former name of [`StoredKeys`](crate::keyring::StoredKeys).
    pub type Kept = crate::keyring::StoredKeys;
}

pub(crate) mod light {
    use crate::light::Response;

    /// The former name of [`Response`].
    #[deprecated(note = "use `Response`")]
    pub type Answer = Response;
}

pub(crate) mod mesh {
    use crate::mesh::direct;

    /// The former name of [`direct`].
    #[cfg_attr(not(feature = "simulation"), doc(hidden))]
    #[deprecated(note = "use `mesh::direct`")]
    pub mod post {
        pub use super::direct::{DirectMessage as Parcel, MessageId, TEXT_BYTES as LETTER_BYTES};
    }
}

pub(crate) mod event {
    use crate::event::RecordKey;

    /// The former name of [`RecordKey`].
    #[deprecated(note = "use `RecordKey`")]
    pub type Key = RecordKey;
}

impl Consensus {
    /// The former name of [`Consensus::with_checkpoints_every`].
    #[deprecated(note = "use `with_checkpoints_every`")]
    pub const fn with_bases_every(self, blocks: u64) -> Self {
        self.with_checkpoints_every(blocks)
    }
}

impl Chain {
    /// Whether this node votes for a closing block on `parent`. The upgrade from rules 1 happens
    /// only if the operators of a quorum have opted in.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "it ignores the closing block's rules")]
    pub fn may_close(&self, parent: &BlockHash) -> bool {
        self.wanted_rules(parent) > rules::FIRST || self.must_close(parent)
    }
}

impl HaltCause {
    /// Classifies the description of a halt as [`GameRestored`](Self::GameRestored) or
    /// [`Other`](Self::Other).
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `Node::halted` or `LightNode::halted`")]
    pub fn of(reason: &str) -> Self {
        if reason == RESTORED_GAME { Self::GameRestored } else { Self::Other }
    }
}

impl Status {
    /// Applies [`HaltCause::of`] to [`halted`](Self::halted).
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `Node::halted` or `LightNode::halted`")]
    pub fn halt_cause(&self) -> Option<HaltCause> {
        self.halted.as_deref().map(HaltCause::of)
    }
}

impl Follower {
    /// The former name of [`Follower::verify`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `verify`")]
    pub fn judge(
        &mut self,
        query: &Query,
        least: Height,
        response: Response,
    ) -> Result<Verified, VerifyError> {
        self.verify(query, least, response)
    }
}

impl State {
    /// The former name of [`State::reconfiguration`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `reconfiguration`")]
    pub fn council(&self) -> Option<&Reconfiguration> {
        self.reconfiguration()
    }
}

impl Operation {
    /// Whether it requires rules 2 or later.
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `min_rules`")]
    pub const fn needs_council(&self) -> bool {
        self.min_rules() >= rules::RECONFIGURATION
    }
}
