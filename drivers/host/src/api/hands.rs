//! Exports the hands of a table as a script that anybody can replay. They are derived from the
//! final blocks since it opened. Each exported action is also played offline, so that a script that
//! would not replay is an error.
//!
//! A hand ends with a seven-out that leaves no bet on the table. While bets stay up the hand goes
//! on, so that each hand can be replayed from an empty table. A player's other chips do not
//! influence a settlement, so every player begins with [`BANKROLL`]. A bet that a hosted table
//! returns or calls on appears as its player's own action.

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_practice::hands::HandLine;
use bitcraps_protocol::chain::{Body, Cause, Effects, Operation, State, TableId};
use bitcraps_protocol::craps::hand::{Action, Hand, Name, Op, Step, Verdict};
use bitcraps_protocol::craps::{Bet, Chips, Dice, Player, Round, Rules, Settlement, TableEvent};
use bitcraps_protocol::identity::PeerId;

/// The chips with which every player of an exported hand begins: more than anybody has, and a
/// number that every JSON reader represents exactly.
pub const BANKROLL: Chips = Chips(1 << 52);

/// The maximum number of actions per step. Further actions start a new step.
const ACTIONS: usize = 256;

/// Derives the hands of one table from the chain's blocks.
#[derive(Debug)]
pub(super) struct Hands {
    id: TableId,
    script: Option<Script>,
}

/// The script of an open table, and the offline hand that plays it.
#[derive(Debug)]
struct Script {
    id: TableId,
    hand: Hand,
    round: Round,
    /// The bank, if the next step begins a hand.
    begins: Option<Chips>,
    /// The actions since the last step.
    actions: Vec<Action>,
    roll: Option<Roll>,
    lines: Vec<HandLine>,
}

/// A roll in progress, with the deposits that wait for its settlement.
#[derive(Debug)]
struct Roll {
    queued: Chips,
}

impl Hands {
    pub(super) const fn new(table: TableId) -> Self {
        Self { id: table, script: None }
    }

    /// Applies the next block, and returns the lines that it completes. Only its `effects` and the
    /// `state` after it reveal the steps that a hosted table takes by itself.
    pub(super) fn apply(
        &mut self,
        body: &Body,
        effects: &Effects,
        state: &State,
    ) -> Result<Vec<HandLine>, RequestError> {
        if let Some(script) = &mut self.script
            && let Some(index) = effects.settled.iter().position(|(table, ..)| *table == self.id)
        {
            let (Settlement { dice, drawn, .. }, _) = effects.settlements[index];
            script.settle(dice, drawn)?;
            script.take_down_returned(effects, Cause::Settlement(index))?;
        }
        for (index, signed) in body.transactions.iter().enumerate() {
            let transaction = signed.read().map_err(broken)?;
            self.operation(
                transaction.sender.peer,
                &transaction.operation,
                effects.executed[index].2,
            )?;
            if let Some(script) = &mut self.script {
                script.take_down_returned(effects, Cause::Transaction(index))?;
            }
        }
        let Some(script) = &mut self.script else { return Ok(Vec::new()) };
        if body.rolls.contains(&self.id) {
            script.throw();
        }
        script.take_down_returned(effects, Cause::Time)?;
        // The table calls bets on without an event.
        if let Some(entry) = state.table(self.id) {
            for (player, bet, _) in entry.table.bets() {
                let is_working = entry.table.is_working(player, bet);
                if is_working != script.hand.table().is_working(player, bet) {
                    script.call(player, bet, is_working == Some(true))?;
                }
            }
        }
        Ok(std::mem::take(&mut script.lines))
    }

    /// Returns the actions since the last roll. Call it after the last block.
    pub(super) fn finish(&mut self) -> Vec<HandLine> {
        let Some(mut script) = self.script.take() else { return Vec::new() };
        script.flush(None);
        script.lines
    }

    fn operation(
        &mut self,
        sender: PeerId,
        operation: &Operation,
        opened: Option<TableId>,
    ) -> Result<(), RequestError> {
        if let Operation::OpenTable { rules, bank, .. } = operation
            && opened == Some(self.id)
        {
            self.script = Some(Script::new(self.id, rules.clone(), *bank)?);
        }
        match (&mut self.script, operation.place()) {
            (Some(script), Some((table, _))) if table == self.id => {
                script.operation(Player(sender.0), operation)
            }
            _ => Ok(()),
        }
    }
}

impl Script {
    fn new(id: TableId, rules: Rules, bank: Chips) -> Result<Self, RequestError> {
        let hand = Hand::new(rules, BANKROLL, bank).map_err(broken)?;
        let (actions, lines) = (Vec::new(), Vec::new());
        Ok(Self { id, hand, round: Round(1), begins: Some(bank), actions, roll: None, lines })
    }

    fn operation(&mut self, who: Player, operation: &Operation) -> Result<(), RequestError> {
        let has_bets = self.has_bets(who);
        match (operation, &mut self.roll) {
            (Operation::Stand { .. }, _) if has_bets => {
                self.play(own(who, Action::plain(Op::Stand)))?;
            }
            (Operation::Bet { bet, amount, .. }, _) => {
                self.free_a_seat_for(who)?;
                self.play(own(
                    who,
                    Action { amount: Some(*amount), ..Action::with(Op::Bet, *bet) },
                ))?;
            }
            (Operation::TakeDown { bet, amount, .. }, _) => {
                self.play(own(who, Action { amount: *amount, ..Action::with(Op::Down, *bet) }))?;
            }
            (Operation::SetWorking { bet, on, .. }, _) => self.call(who, *bet, *on)?,
            (Operation::Roll { .. }, _) => self.throw(),
            (Operation::Fund { amount, .. }, Some(roll)) => roll.queued.0 += amount.0,
            // The settlement says how much of it is paid.
            (Operation::Draw { .. }, Some(_)) => {}
            (Operation::Fund { amount, .. }, None) => self.move_chips(Op::Fund, *amount)?,
            (Operation::Draw { amount, .. }, None) => self.move_chips(Op::Draw, *amount)?,
            (
                Operation::Transfer { .. }
                | Operation::OpenTable { .. }
                | Operation::CloseTable { .. }
                | Operation::Sit { .. }
                | Operation::Stand { .. }
                | Operation::Ready { .. }
                | Operation::PassDice { .. }
                | Operation::Propose { .. }
                | Operation::Approve { .. }
                | Operation::SetName { .. }
                | Operation::Accuse { .. }
                | Operation::Game(_)
                | Operation::Manage { .. }
                | Operation::WithdrawApproval { .. },
                _,
            ) => {}
        }
        Ok(())
    }

    /// Starts a roll, or redraws the one in progress, which keeps its deferred chips.
    fn throw(&mut self) {
        self.roll.get_or_insert(Roll { queued: Chips::ZERO });
    }

    /// Settles the roll in progress. `drawn` is the owner's deferred withdrawal.
    fn settle(&mut self, dice: Dice, drawn: Chips) -> Result<(), RequestError> {
        let roll = self.roll.take().ok_or_else(|| broken("a settlement has no roll"))?;
        self.flush(Some(dice));
        let seven_out = self.hand.roll(dice).seven_out;
        self.round = self.round.next();
        self.move_chips(Op::Fund, roll.queued)?;
        self.move_chips(Op::Draw, drawn)?;
        let table = self.hand.table();
        // No hand can begin with an empty bank.
        if seven_out && table.bets().next().is_none() && table.bank() > Chips::ZERO {
            // The new hand's bank includes the two actions above.
            self.actions.clear();
            self.begins = Some(table.bank());
            self.hand = Hand::new(table.rules().clone(), BANKROLL, table.bank()).map_err(broken)?;
        }
        Ok(())
    }

    fn take_down_returned(&mut self, effects: &Effects, cause: Cause) -> Result<(), RequestError> {
        for effect in &effects.tables {
            // Odds may already have come down with their flat bet.
            if let TableEvent::Returned { player, bet, .. } = effect.event
                && (effect.table, effect.cause) == (self.id, cause)
                && self.hand.table().is_working(player, bet).is_some()
            {
                self.play(own(player, Action::with(Op::Down, bet)))?;
            }
        }
        Ok(())
    }

    /// Offline, players keep their seats until they stand. If all are taken, one without bets goes.
    fn free_a_seat_for(&mut self, who: Player) -> Result<(), RequestError> {
        let table = self.hand.table();
        let seated = || table.seats().iter().map(|seat| seat.player);
        let is_full = table.seats().len() >= usize::from(table.rules().max_seats);
        if !is_full || seated().any(|player| player == who) {
            return Ok(());
        }
        let idle = seated().find(|player| !self.has_bets(*player));
        idle.map_or(Ok(()), |idle| self.play(own(idle, Action::plain(Op::Stand))))
    }

    fn has_bets(&self, who: Player) -> bool {
        self.hand.table().bets().any(|(player, ..)| player == who)
    }

    fn call(&mut self, who: Player, bet: Bet, on: bool) -> Result<(), RequestError> {
        self.play(own(who, Action::with(if on { Op::On } else { Op::Off }, bet)))
    }

    fn move_chips(&mut self, op: Op, amount: Chips) -> Result<(), RequestError> {
        if amount == Chips::ZERO {
            return Ok(());
        }
        self.play(Action { amount: Some(amount), ..Action::plain(op) })
    }

    fn play(&mut self, action: Action) -> Result<(), RequestError> {
        let played = self.hand.step(&Step { actions: vec![action], dice: None });
        for done in played.map_err(|bad| broken(bad.reason))?.actions {
            if let Verdict::Refused(why) = done.result {
                return Err(broken(why));
            }
        }
        if self.actions.len() >= ACTIONS {
            self.flush(None);
        }
        self.actions.push(action);
        Ok(())
    }

    /// Emits a step with the collected actions and the dice.
    fn flush(&mut self, dice: Option<Dice>) {
        if self.actions.is_empty() && dice.is_none() {
            return;
        }
        if let Some(bank) = self.begins.take() {
            let (table, round) = (self.id, self.round);
            let rules = Box::new(self.hand.table().rules().clone());
            self.lines.push(HandLine::Begins { table, round, rules, bankroll: BANKROLL, bank });
        }
        let actions = std::mem::take(&mut self.actions);
        self.lines.push(HandLine::Step(Step { actions, dice }));
    }
}

fn own(who: Player, action: Action) -> Action {
    Action { player: Some(Name::from(who)), ..action }
}

fn broken(what: impl std::fmt::Display) -> RequestError {
    RequestError::new(
        Code::Halted,
        CauseCode::STORAGE_ERROR,
        format!("the journal's blocks are inconsistent: {what}"),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redraw_keeps_a_deferred_deposit() {
        let table = TableId(1);
        let mut script = Script::new(table, Rules::default(), Chips(1_000)).unwrap();
        script.throw();
        let fund = Operation::Fund { table, amount: Chips(50) };
        script.operation(Player([1; 32]), &fund).unwrap();
        script.throw();
        script.settle(Dice::new(3, 4).unwrap(), Chips::ZERO).unwrap();
        assert_eq!(script.hand.table().bank(), Chips(1_050));
    }
}
