//! What a light node and a relay hand to their driver.

use core::fmt;

use bytes::Bytes;

use crate::event::{Action, CloseReason, CommandId, Endpoint, LinkId, Notice, Refusal};
use crate::light::{Lack, Proven};

/// What a light node or a relay wants done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LightOutput {
    /// As for a full node. Without a journal there is never a `Persist` or a `Load`.
    Action(Action),
    /// Answers a question of the node's owner.
    Answer {
        /// The question.
        question: QuestionId,
        /// What was proved, or why nothing was.
        answer: Result<Proven, NoProof>,
    },
    /// Whether a transaction of the node's owner is on its way. If it is, a notice tells its end:
    /// [`Notice::Done`] or [`Notice::Failed`].
    Submitted {
        /// The submission.
        submission: SubmissionId,
        /// The id of the transaction, or why there is none.
        answer: Result<CommandId, NotTaken>,
    },
    /// Store these bytes for the next start, where that is cheap. They replace the ones stored
    /// before and go into [`LightSetup::kept`](crate::node::LightSetup::kept).
    Keep(Bytes),
}

/// Names a question of the node's owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct QuestionId(pub u64);

/// Names what the node's owner submitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SubmissionId(pub u64);

/// Why a transaction of a light node is not on its way. A refusal is what its neighbours say, and
/// nobody can prove it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NotTaken {
    /// It is refused, as a full node would refuse its own player's.
    Refused(Refusal),
    /// The account that it needs could not be proved.
    Unproven(NoProof),
    /// The neighbours refuse it for a reason that this version does not know.
    Unnamed,
    /// The neighbours, all of version 0.1.0, have made blocks without it and did not say why.
    Silence,
}

/// Why nothing was proved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoProof {
    /// There was no neighbour to ask.
    NoNeighbour,
    /// No neighbour that was asked had an answer; this is the last one's reason.
    Lack(Lack),
    /// Nobody answered in time.
    TooSlow,
    /// The neighbours that were asked gave proofs that do not hold, and there was no other.
    Lied,
    /// Too many questions are waiting already.
    Full,
    /// The node has halted.
    Halted,
}

/// The form in which [`LightOutput`] was released first: it repeats variants of [`Action`].
#[deprecated(since = "0.2.0", note = "use `LightOutput`, from `poll_output`")]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LightAction {
    /// As [`Action::Send`].
    Send {
        /// On which link.
        link: LinkId,
        /// Not longer than the link's MTU.
        frame: Bytes,
    },
    /// As [`Action::Dial`].
    Dial {
        /// To where.
        endpoint: Endpoint,
    },
    /// As [`Action::Close`].
    Close {
        /// Which.
        link: LinkId,
        /// Why.
        reason: CloseReason,
    },
    /// As [`Action::Notify`].
    Notify(Notice),
    /// As [`LightOutput::Answer`].
    Answer {
        /// Which.
        question: QuestionId,
        /// What was proved, or why nothing was.
        answer: Result<Proven, NoProof>,
    },
    /// As [`LightOutput::Keep`].
    Keep(Bytes),
    /// As [`Action::KeepKeys`].
    KeepKeys(Bytes),
}

#[expect(deprecated, reason = "the released form stays")]
impl LightAction {
    /// `None` for what the released form does not have: it comes only to those who submit something.
    pub(crate) fn of(output: LightOutput) -> Option<Self> {
        Some(match output {
            LightOutput::Submitted { .. } => return None,
            LightOutput::Action(action) => match action {
                Action::Send { link, frame } => Self::Send { link, frame },
                Action::Dial { endpoint } => Self::Dial { endpoint },
                Action::Close { link, reason } => Self::Close { link, reason },
                Action::KeepKeys(keys) => Self::KeepKeys(keys),
                Action::Notify(notice) => Self::Notify(notice),
                Action::Persist { .. } | Action::Load { .. } => {
                    unreachable!("there is no journal")
                }
            },
            LightOutput::Answer { question, answer } => Self::Answer { question, answer },
            LightOutput::Keep(bytes) => Self::Keep(bytes),
        })
    }
}

impl fmt::Display for NoProof {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoNeighbour => formatter.write_str("no full node is linked to be asked"),
            Self::Lack(lack) => lack.fmt(formatter),
            Self::TooSlow => formatter.write_str("no neighbour answered in time"),
            Self::Lied => formatter.write_str(
                "the neighbours that were asked gave proofs that do not hold, and no other is linked",
            ),
            Self::Full => formatter.write_str("too many questions wait for an answer already"),
            Self::Halted => formatter.write_str("the node has stopped working"),
        }
    }
}

impl core::error::Error for NoProof {}

impl fmt::Display for NotTaken {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(refusal) => refusal.fmt(formatter),
            Self::Unproven(reason) => reason.fmt(formatter),
            Self::Silence => formatter.write_str(
                "it did not get into the next blocks, and the neighbours are too old to say why: check \
                 the bet, the round and your balance",
            ),
            Self::Unnamed => formatter.write_str(
                "the neighbours refuse it for a reason that this version does not know: update it",
            ),
        }
    }
}

impl core::error::Error for NotTaken {}
