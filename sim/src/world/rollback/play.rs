//! What the host and the players do between two rollbacks.

use bitcraps_protocol::chain::{Change, Operation, ValidatorCard};
use bitcraps_protocol::craps::{Bet, Chips, Player};
use bitcraps_protocol::event::{Command, CommandId};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::wire::{List, Text};

use super::{MAX_VALIDATORS, Rollback};
use crate::checks::Violation;
use crate::owners::empty_change;
use crate::workload::quick_rules;

const TABLE: &str = "rollback";

impl Rollback<'_> {
    /// Requires that the host settles this many rolls of its own making, while others pay it.
    pub(super) fn roll(&mut self, rolls: u32) -> Result<(), Violation> {
        let mut pending: Option<CommandId> = None;
        let mut made = 0;
        let mut thrown = None;
        self.wait(|script| {
            script.pay_host();
            let host = script.host();
            let missing = format!("play does not resume: {}", host.waiting_for());
            if pending.is_some_and(|id| host.is_waiting(&id)) {
                return Some(missing);
            }
            let has_passed = |(table, round): &mut _| {
                host.state().table(*table).is_some_and(|entry| entry.table.round() > *round)
            };
            made += u32::from(thrown.take_if(has_passed).is_some());
            if made == rolls {
                return None;
            }
            let operation = next_move(host);
            let roll = match operation {
                Operation::Roll { table, round } => Some((table, round)),
                _ => None,
            };
            pending = script.operate(script.host, operation);
            thrown = roll.filter(|_| pending.is_some()).or(thrown);
            Some(missing)
        })
    }

    /// Requires a new epoch, with the same validators or one more.
    pub(super) fn change_validators(&mut self) -> Result<(), Violation> {
        let state = self.host().state();
        if state.reconfiguration().is_none() {
            return Ok(());
        }
        let epoch = state.meta().epoch;
        let mut approvers = self.validators();
        let can_join = |node: &usize| {
            let has_account = state.account(&self.world.address(*node).peer).is_some();
            approvers.len() < MAX_VALIDATORS && self.world.node(*node).is_some() && has_account
        };
        let joiner = self.players().into_iter().find(can_join).filter(|_| self.rng.below(2) == 0);
        let card = joiner.map(|node| &self.world.places[node]);
        let card = card.map(|it| ValidatorCard::new(&it.keypair, it.proof));
        let join = List::new(card.into_iter().collect()).expect("at most one");
        let change = Change { join, ..empty_change() };
        approvers.extend(joiner);
        let proposer = self.world.address(self.host).peer;
        self.operate(self.host, Operation::Propose { change: change.clone().into() });
        self.wait(|script| {
            if script.host().state().meta().epoch > epoch {
                return None;
            }
            let proposal = script.host().state().proposals().find(|(by, _)| *by == proposer);
            let approvals = proposal.map(|(_, it)| it.approvals.clone());
            for node in &approvers {
                let peer = script.world.address(*node).peer;
                let is_due = approvals.as_ref().is_some_and(|it| !it.contains(&peer));
                if is_due && !script.world.is_waiting(*node) {
                    script.operate(*node, Operation::Approve { proposer, change: change.hash() });
                }
            }
            Some(format!("epoch {} does not end", epoch.0))
        })?;
        self.world.count("epoch ended between rollbacks");
        Ok(())
    }

    /// Lets everybody accuse a validator with its jump and a vote of a lost branch.
    pub(super) fn accuse(&mut self) -> Result<(), Violation> {
        let host = self.host();
        let Some((vote, accusation)) = self.world.history.branches.accusation(host.header()) else {
            return Ok(());
        };
        let validator = host.validators().0.peer(vote.voter).expect("a voter of this epoch");
        for node in 0..self.world.run_config.member_count() {
            self.operate(
                node,
                Operation::Accuse { validator, accusation: accusation.clone().into() },
            );
        }
        self.world.count("restored validator accused");
        self.pause(500_000)
    }

    fn pay_host(&mut self) {
        let node = self.rng.below(4 * self.world.run_config.member_count() as u64) as usize;
        if node < self.world.run_config.member_count()
            && node != self.host
            && !self.world.is_waiting(node)
        {
            let to = self.world.address(self.host);
            self.operate(node, Operation::Transfer { to, amount: Chips(1) });
        }
    }

    fn operate(&mut self, node: usize, operation: Operation) -> Option<CommandId> {
        self.world.submit(node, Command::Operate(operation))?.ok()
    }
}

/// Returns the next step towards a roll at the host's own table.
fn next_move(host: &Node) -> Operation {
    let name = Text::new(TABLE).expect("a short name");
    let me = Player(host.address().peer.0);
    let mut tables = host.state().tables();
    let Some((table, entry)) = tables.find(|(_, it)| it.name == name && !it.table.is_closing())
    else {
        return Operation::OpenTable { name, rules: quick_rules(), bank: Chips(300) };
    };
    let round = entry.table.round();
    if entry.table.seats().iter().all(|seat| seat.player != me) || entry.table.is_away(me) {
        Operation::Sit { table }
    } else if entry.table.bets().next().is_none() {
        Operation::Bet { table, round, bet: Bet::Pass, amount: Chips(5) }
    } else {
        Operation::Roll { table, round }
    }
}
