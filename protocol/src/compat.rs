//! Deprecated items. Each stays available at its released path through a re-export.

#![allow(deprecated, reason = "this module defines them")]

use bytes::Bytes;

use crate::consensus::Consensus;
use crate::event::{Action, CloseReason, Endpoint, LinkId, Notice};
use crate::light::Proven;
use crate::node::{LightNode, LightOutput, NoProof, QuestionId, Relay};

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
        question: QuestionId,
        /// The verified answer, or the reason why there is none.
        answer: Result<Proven, NoProof>,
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
    use crate::light::LightAnswer;

    /// The former name of [`LightAnswer`].
    #[deprecated(note = "use `LightAnswer`")]
    pub type Answer = LightAnswer;
}

pub(crate) mod mesh {
    use crate::mesh::direct;

    /// The former name of [`direct`].
    #[cfg_attr(not(feature = "simulation"), doc(hidden))]
    #[deprecated(note = "use `mesh::direct`")]
    pub mod post {
        pub use super::direct::{MessageId, Parcel, TEXT_BYTES as LETTER_BYTES};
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
