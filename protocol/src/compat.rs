//! Deprecated items. Each stays available at its released path through a re-export.

#![allow(deprecated, reason = "this module defines them")]

use bytes::Bytes;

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
