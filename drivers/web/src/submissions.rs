//! Matches the node's answers to the tasks' commands.
//!
//! A player who reads a refusal will try again. An operation that spends chips therefore stays
//! pending until its refusal is confirmed.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bitcraps_api::{Effect, RequestError};
use bitcraps_protocol::event::{Action, Command, CommandError, CommandId, Notice};
use bitcraps_protocol::node::{LightEvent, LightNode, LightOutput, SubmissionId, SubmitError};
use bitcraps_protocol::time::Time;

use crate::bridge::Slot;

type Answer = Result<CommandId, RequestError>;

/// Both collections are bounded by the page's pending requests.
#[derive(Default)]
pub(crate) struct Submissions {
    /// The commands without an answer, and whether each spends chips.
    open: BTreeMap<SubmissionId, (Slot<Answer>, bool)>,
    /// The transactions that spend chips, and have no result yet.
    spending: Vec<CommandId>,
}

impl Submissions {
    pub(crate) fn start(
        &mut self,
        node: &mut LightNode,
        now: Time,
        command: Command,
        slot: Slot<Answer>,
    ) {
        let spends = matches!(&command, Command::Operate(it) if it.spending().is_some());
        match node.submit(now, command) {
            Ok(id) => drop(self.open.insert(id, (slot, spends))),
            Err(refusal) => slot.set(Some(Err(refusal.into()))),
        }
    }

    pub(crate) fn answer(&mut self, submission: SubmissionId, answer: Answer) {
        if let Some((slot, spends)) = self.open.remove(&submission) {
            self.spending.extend(answer.as_ref().ok().filter(|_| spends));
            slot.set(Some(answer));
        }
    }

    /// Handles a refusal, and converts any other event.
    pub(crate) fn filter(&mut self, event: LightEvent) -> Option<LightOutput> {
        let output = match event {
            LightEvent::Refused {
                submission: Some(submission), id, error, is_confirmed, ..
            } => {
                let is_abandoned = error == SubmitError::Refused(CommandError::Halted);
                let error = RequestError::from(error);
                let answer = match self.open.get(&submission)? {
                    _ if is_confirmed => Err(error.with_effect(Effect::None, Some(id))),
                    (_, true) if !is_abandoned => Ok(id),
                    _ => Err(error.uncertain(Some(id))),
                };
                self.answer(submission, answer);
                return None;
            }
            LightEvent::Refused { id, .. } if self.spending.contains(&id) => return None,
            LightEvent::Resolved(notice) => LightOutput::Action(Action::Notify(notice)),
            other => other.into_output()?,
        };
        if let LightOutput::Action(Action::Notify(notice)) = &output
            && let Notice::Done { id, .. } | Notice::Failed { id, .. } = notice
        {
            self.spending.retain(|other| other != id);
        }
        Some(output)
    }
}
