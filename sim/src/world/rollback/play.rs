//! What the host and the players do between two rollbacks.

use bitcraps_protocol::chain::{Accusation, Change, Operation, ValidatorCard};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{Evidence, Statement};
use bitcraps_protocol::craps::{Bet, Chips, Player};
use bitcraps_protocol::event::{Command, CommandId};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::wire::{List, Text};

use super::{MAX_VALIDATORS, Rollback};
use crate::checks::Violation;
use crate::owners::empty_change;
use crate::workload::quick_rules;

/// Enough chips for the bank of a table and the bets of all nights.
const HOST_CHIPS: u64 = 600;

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
            let operation = next_move(host, script.host);
            let roll = match operation {
                Operation::Roll { table, round } => Some((table, round)),
                _ => None,
            };
            pending = script.operate(script.host, operation);
            thrown = roll.filter(|_| pending.is_some()).or(thrown);
            Some(missing)
        })
    }

    pub(super) fn can_join(&self, node: usize) -> bool {
        self.players().contains(&node)
            && self.validators().len() < MAX_VALIDATORS
            && self.world.node(node).is_some()
            && self.host().state().account(&self.world.address(node).peer).is_some()
    }

    /// Requires a new epoch, with the same validators, one more or one less.
    pub(super) fn change_validators(
        &mut self,
        joiner: Option<usize>,
        leaver: Option<usize>,
    ) -> Result<(), Violation> {
        let state = self.host().state();
        if state.reconfiguration().is_none() {
            return Ok(());
        }
        let epoch = state.meta().epoch;
        let mut approvers = self.validators();
        let card = joiner.map(|node| &self.world.nodes[node]);
        let card = card.map(|it| ValidatorCard::new(&it.keypair, it.proof));
        let join = List::new(card.into_iter().collect()).expect("at most one");
        let leave = leaver.map(|node| self.world.address(node).peer);
        let leave = List::new(leave.into_iter().collect()).expect("at most one");
        let change = Change { join, leave, ..empty_change() };
        approvers.extend(joiner);
        let proposer = self.world.address(self.host).peer;
        self.operate(self.host, Operation::Propose { change: change.clone().into() });
        // Only a pending approval delays the next one. An older command that cannot be executed may
        // stay pending until the approval overtakes it.
        let mut submitted = SortedMap::new();
        self.wait(|script| {
            if script.host().state().meta().epoch > epoch {
                return None;
            }
            let proposal = script.host().state().proposals().find(|(by, _)| *by == proposer);
            let approvals = proposal.map(|(_, it)| it.approvals.clone());
            for node in &approvers {
                let peer = script.world.address(*node).peer;
                let is_due = approvals.as_ref().is_some_and(|it| !it.contains(&peer));
                let pending = &script.world.nodes[*node].commands;
                if is_due && submitted.get(node).is_none_or(|id| !pending.contains_key(id)) {
                    let approval = Operation::Approve { proposer, change: change.hash() };
                    submitted.extend(script.operate(*node, approval).map(|id| (*node, id)));
                }
            }
            Some(format!("epoch {} does not end", epoch.0))
        })?;
        self.world.count("epoch ended between rollbacks");
        Ok(())
    }

    /// Lets everybody accuse a validator with two of its votes, of which one was lost.
    pub(super) fn accuse(&mut self) -> Result<(), Violation> {
        let (validators, context) = self.host().validators();
        let epoch = context.epoch;
        let accuse = |votes: Evidence| {
            let validator = validators.peer(votes.first.voter)?;
            let accusation = Accusation::Votes { epoch, votes: Box::new(votes) }.into();
            Some(Operation::Accuse { validator, accusation })
        };
        let evidence = {
            let _hooks = self.world.simulation.enter();
            self.world.history.branches.evidence(validators, &context)
        };
        let operations: Vec<_> = evidence.iter().copied().filter_map(accuse).collect();
        for Evidence { first, second } in evidence {
            let [one, other] = [first, second].map(|vote| describe(vote.statement));
            self.world.log(
                None,
                format!("Validator {} has voted to {one} and to {other}", first.voter.0),
            );
        }
        if operations.is_empty() {
            return Ok(());
        }
        let members = self.world.run_config.member_count();
        for turn in 0..members.max(operations.len()) {
            self.operate(turn % members, operations[turn % operations.len()].clone());
        }
        self.world.count("restored validator accused");
        self.pause(500_000)
    }

    /// Lets the richest member help out a host that the workload has left poor. Its backups must hold
    /// enough chips to play without the others.
    pub(super) fn fund_host(&mut self) -> Result<(), Violation> {
        let balance = |script: &Self, node: usize| {
            let account = script.host().state().account(&script.world.address(node).peer);
            account.map_or(0, |it| it.balance.0)
        };
        let members = self.players().into_iter().chain(self.validators());
        let richest = members.max_by_key(|node| balance(self, *node));
        let is_poor = balance(self, self.host) < HOST_CHIPS;
        let Some(payer) = richest.filter(|node| is_poor && *node != self.host) else {
            return Ok(());
        };
        let to = self.world.address(self.host);
        self.operate(payer, Operation::Transfer { to, amount: Chips(balance(self, payer) / 2) });
        self.wait(|script| {
            script.world.is_waiting(payer).then(|| "the host is not paid".to_owned())
        })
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

fn describe(statement: Statement) -> String {
    match statement {
        Statement::Notarize { view, block, .. } => {
            format!("notarize {} in view {view}", block.short())
        }
        Statement::Finalize { view, block } => format!("finalize {} in view {view}", block.short()),
        Statement::Nullify { view, highest } => {
            format!("nullify the views after {highest} up to {view}")
        }
    }
}

/// Returns the next step towards a roll at the host's own table.
fn next_move(host: &Node, index: usize) -> Operation {
    let name = Text::new(format!("rollback {index}")).expect("a short name");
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
