//! Checks the final proposals and approvals that sound validators have submitted without a command.
//! A transaction's expiry shows the height at which it was signed, so the [model](Governance) judges
//! it by the state that its sender had then.

use std::sync::Arc;

use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::chain::{Operation, State, Transaction, TransactionId, rules};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::{Command, CommandId};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::wire::Hash;

use super::{Check, Checks, Verdict};
use crate::oracle::{Governance, Local};

/// The blocks after which a transaction that a node signs expires.
const LIFETIME: u64 = 10_000;

/// The commands of the operators, and the states that their nodes have had.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unattended {
    states: SortedMap<Height, Arc<Governance>>,
    commands: SortedSet<CommandId>,
    /// The changes that the operator of a sound node has proposed or approved.
    pub(crate) wanted: SortedSet<Hash>,
    /// The rules that each operator has ever requested.
    pub(crate) upgrades: SortedSet<(PeerId, u32)>,
    pub(crate) is_removal_manual: bool,
}

impl Unattended {
    /// Records a command that a sound node has accepted.
    pub(super) fn commanded(&mut self, id: CommandId, command: &Command) {
        self.commands.insert(id);
        self.wanted.extend(match command {
            Command::Operate(Operation::Propose { change }) => Some(change.hash()),
            Command::Operate(Operation::Approve { change, .. }) => Some(*change),
            _ => None,
        });
    }

    /// Records the final state of a sound node.
    pub(crate) fn observe(&mut self, header: &Header, state: &State) {
        if !self.states.contains_key(&header.height)
            && let Some(new) = Governance::of(state, header.view)
        {
            let same = self.states.values().next_back().filter(|last| ***last == new).cloned();
            self.states.insert(header.height, same.unwrap_or_else(|| Arc::new(new)));
        }
    }
}

impl Checks {
    /// Checks a final transaction.
    pub(super) fn check_unattended(
        &mut self,
        id: &TransactionId,
        transaction: &Transaction,
    ) -> Verdict {
        let Transaction { sender, operation, expires, .. } = transaction;
        let Unattended { states, commands, upgrades, is_removal_manual, .. } = &self.unattended;
        let own = sender.peer;
        let governs = matches!(
            operation,
            Operation::Propose { .. }
                | Operation::Approve { .. }
                | Operation::WithdrawApproval { .. }
        );
        if !governs || commands.contains(id) || self.terms.is_faulty(&own) {
            return Ok(());
        }
        let height = Height(expires.0.saturating_sub(LIFETIME));
        // All nodes may have finalized that block together with the next one.
        let Some(state) = states.get(&height) else {
            self.reach("check of an automatic vote skipped");
            return Ok(());
        };
        let judge = |requested| {
            let removes_dealers = !is_removal_manual;
            let local =
                Local { own, now: None, removes_dealers, requested, announced: rules::NEWEST };
            state.permits(&local, operation)
        };
        let requests = upgrades.range((own, 0)..=(own, u32::MAX));
        let permission =
            requests.map(|(_, version)| judge(Some(*version))).fold(judge(None), Result::or);
        self.reach("automatic vote checked");
        permission.map_err(|why| {
            let message = format!(
                "validator {own:?} submits {operation:?} by itself at height {height}, \
                 although {why}"
            );
            Check::Client.broken(message)
        })
    }
}
