//! A chain on which any player sends any transaction, for the chain's tests and the fuzz target
//! `transactions`.

#![allow(clippy::unwrap_used, reason = "tests and fuzzers look for panics")]

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;

use super::*;
use crate::consensus;
use crate::craps::{Bet, Chips, Round};
use crate::identity::{Context, Epoch, Keypair};
use crate::testing::{self, CHIPS, TestChain, Tip, address, quick_rules};
use crate::wire::{List, Text};

pub(super) fn validator(index: u8) -> Keypair {
    TestChain::validator(index.into())
}

pub(super) fn card(index: u8) -> ValidatorCard {
    testing::card(&validator(index))
}

pub(super) fn open(bank: u64) -> Operation {
    Operation::OpenTable { name: Text::new("t").unwrap(), rules: quick_rules(), bank: Chips(bank) }
}

/// An event in a [`ChainModel`].
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// A player sends a transaction, perhaps an invalid one.
    Ask { player: usize, skip: u64, what: What },
    /// A leader proposes after this many milliseconds; the block may be dropped later.
    Block { millis: u64, lost: bool },
    /// All blocks except this many newest ones become final.
    Finalize { keep: usize },
}

/// A player's operation, with tables by number and players by index.
#[derive(Clone, Debug)]
pub(crate) enum What {
    Transfer { to: usize, amount: u64 },
    Open { bank: u64 },
    Close { table: u32 },
    Sit { table: u32 },
    Stand { table: u32 },
    Bet { table: u32, late: u64, bet: Bet, amount: u64 },
    TakeDown { table: u32, bet: Bet, amount: Option<u64> },
    Call { table: u32, bet: Bet, on: bool },
    Fund { table: u32, amount: u64 },
    Draw { table: u32, amount: u64 },
    Ready { table: u32 },
    PassDice { table: u32 },
    Roll { table: u32 },
}

/// A chain that proposes blocks and another that follows it.
pub(crate) struct ChainModel {
    pub(super) leader: TestChain,
    pub(super) follower: Chain,
    /// The chain of blocks above the finalized one, oldest first.
    branch: Vec<Tip>,
    view: View,
    pub(super) settled: usize,
}

impl ChainModel {
    pub(crate) fn new() -> Self {
        let leader = TestChain::new(1, 4);
        let follower = leader.follower();
        let view = leader.tip.slot.view;
        let mut model = Self { leader, follower, branch: Vec::new(), view, settled: 0 };
        // A table and a shooter, so that most later operations are valid.
        model.ask(0, 0, &What::Open { bank: 6000 });
        model.block(1, false);
        for player in 1..4 {
            model.ask(player, 0, &What::Sit { table: 1 });
        }
        model.block(1, false);
        model.finalize(0);
        model
    }

    pub(crate) fn step(&mut self, step: &Step) {
        match step {
            Step::Ask { player, skip, what } => self.ask(*player, *skip, what),
            Step::Block { millis, lost } => self.block(*millis, *lost),
            Step::Finalize { keep } => self.finalize(*keep),
        }
        assert_eq!(self.leader.chain.self_check().and(self.follower.self_check()), Ok(()));
    }

    pub(super) fn ask(&mut self, player: usize, skip: u64, what: &What) {
        let round = |table: u32| {
            let entry = self.leader.state().table(TableId(table));
            entry.map_or(Round(1), |entry| entry.table.round())
        };
        let operation = match *what {
            What::Transfer { to, amount } => {
                let to = address(&self.leader.players[to]);
                Operation::Transfer { to, amount: Chips(amount) }
            }
            What::Open { bank } => open(bank),
            What::Close { table } => Operation::CloseTable { table: TableId(table) },
            What::Sit { table } => Operation::Sit { table: TableId(table) },
            What::Stand { table } => Operation::Stand { table: TableId(table) },
            What::Bet { table, late, bet, amount } => {
                let round = Round(round(table).0 - late.min(1));
                let (table, amount) = (TableId(table), Chips(amount));
                Operation::Bet { table, round, bet, amount }
            }
            What::TakeDown { table, bet, amount } => Operation::TakeDown {
                table: TableId(table),
                round: round(table),
                bet,
                amount: amount.map(Chips),
            },
            What::Call { table, bet, on } => {
                Operation::SetWorking { table: TableId(table), round: round(table), bet, on }
            }
            What::Fund { table, amount } => {
                Operation::Fund { table: TableId(table), amount: Chips(amount) }
            }
            What::Draw { table, amount } => {
                Operation::Draw { table: TableId(table), amount: Chips(amount) }
            }
            What::Ready { table } => {
                Operation::Ready { table: TableId(table), round: round(table) }
            }
            What::PassDice { table } => {
                Operation::PassDice { table: TableId(table), round: round(table) }
            }
            What::Roll { table } => Operation::Roll { table: TableId(table), round: round(table) },
        };
        let nonce = self.leader.chain.next_nonce(&self.leader.players[player].peer()).unwrap();
        let transaction = self.leader.sign(player, nonce.0 + skip, operation);
        let _ = self.leader.chain.submit(transaction);
    }

    pub(super) fn tip(&self) -> Tip {
        self.branch.last().copied().unwrap_or(self.leader.tip)
    }

    pub(super) fn block(&mut self, millis: u64, lost: bool) {
        let tip = self.tip();
        self.view = self.view.next();
        let slot = Slot { view: self.view, ..tip.next(millis) };
        let (header, body) = self.leader.propose(tip, slot);
        assert_eq!(self.leader.chain.check(&header, &body), Ok(()), "what it built itself");
        assert_eq!(self.follower.check(&header, &body), Ok(()), "what another built");
        if !lost {
            self.branch.push(Tip::of(&header));
        }
    }

    pub(crate) fn finalize(&mut self, keep: usize) {
        let count = self.branch.len().saturating_sub(keep);
        for tip in self.branch.drain(..count) {
            let finalized = self.leader.chain.finalize(&tip.hash);
            self.settled += finalized.effects.settled.len();
            assert_eq!(self.follower.finalize(&tip.hash).effects, finalized.effects);
            assert_eq!(self.leader.state().root(), self.follower.state().root());
            assert_eq!(self.leader.state().supply(), Chips(4 * CHIPS));
            assert!(self.leader.state().conserved());
            self.leader.tip = tip;
        }
        for tip in [self.leader.tip].iter().chain(&self.branch) {
            assert!(self.leader.chain.knows(&tip.hash) && self.follower.knows(&tip.hash));
        }
    }
}

/// One of every operation.
pub(crate) fn operations() -> Vec<Operation> {
    let (table, round, bet) = (TableId(1), Round(2), Bet::Pass);
    let amount = Chips(12);
    let leave = List::new(vec![card(0).address.peer]).unwrap();
    let change = Change { leave, join: List::new(vec![card(1)]).unwrap(), rules: Some(3) };
    vec![
        Operation::Transfer { to: address(&validator(0)), amount },
        open(6000),
        Operation::CloseTable { table },
        Operation::Sit { table },
        Operation::Stand { table },
        Operation::Bet { table, round, bet, amount },
        Operation::TakeDown { table, round, bet, amount: Some(amount) },
        Operation::SetWorking { table, round, bet, on: true },
        Operation::Fund { table, amount },
        Operation::Draw { table, amount },
        Operation::Ready { table, round },
        Operation::PassDice { table, round },
        Operation::Roll { table, round },
        Operation::Propose { change: Box::new(change) },
        Operation::Approve { proposer: card(0).address.peer, change: Hash([1; 32]) },
        Operation::SetName { name: Text::new("anna").unwrap() },
        Operation::Accuse { validator: card(0).address.peer, accusation: Box::new(accusation()) },
        game::Claim::sign(&validator(0), Hash([1; 32]), card(0).address.peer, PeerId([2; 32]))
            .into(),
        game::GameOperation::StartNight { table, buy_in: amount }.into(),
        Operation::Manage { table, action: TableAction::Remove { player: card(0).address.peer } },
        Operation::WithdrawApproval { proposer: card(0).address.peer, change: Hash([1; 32]) },
    ]
}

/// An accusation against a validator that signed two conflicting votes.
fn accusation() -> Accusation {
    let (key, context) = (validator(0), Context { network: Hash([1; 32]), epoch: Epoch(1) });
    let vote = |highest| {
        let said = consensus::Statement::Nullify { view: View(9), highest: View(highest) };
        said.sign(ValidatorIndex(0), &key, &context).into_inner()
    };
    let votes = consensus::Evidence { first: vote(3), second: vote(4) };
    Accusation::Votes { epoch: context.epoch, votes: Box::new(votes) }
}
