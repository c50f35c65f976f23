//! Runs a table of the core against its model, with drawn house rules and dice. `hosted` adds the
//! steps for rules 3.

#[cfg(any(test, feature = "fuzzing"))]
mod guided;
mod hosted;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{
    self, Chips, Dice, Moment, Player, RollTicket, Round, Settlement, TableEvent,
};
use bitcraps_protocol::simulation::TableAccess;
use bitcraps_protocol::time::BlockTime;

use super::{Draws, actions, agree, rules};
use crate::oracle::{Settled, Table, describe, same};
use crate::report::transcript;

const PLAYERS: [Player; 4] = [Player([1; 32]), Player([2; 32]), Player([3; 32]), Player([4; 32])];
const OWNER: Player = PLAYERS[3];

/// Two tables that must stay equal.
#[derive(Debug)]
pub(crate) struct TablePair {
    actual: craps::Table,
    pub(crate) model: Table,
    now: Moment,
    /// Whether sevens are rare and points are made often, so that long shots win.
    is_hot: bool,
    /// The number of players who have vanished: the first ones.
    absent: usize,
    /// The events on which both have agreed.
    pub(crate) events: Vec<TableEvent>,
}

impl TablePair {
    /// Tries a few borderline house rules, and opens a table with valid ones.
    pub(crate) fn open(draws: &mut Draws<'_>) -> Result<Self, String> {
        let now = Moment { height: Height(1), time: BlockTime(1) };
        let open = |rules: craps::Rules, bank: Chips| {
            transcript::situation(|| {
                format!("opening a table with a bank of {} and {}", bank.0, rules::describe(&rules))
            });
            let predicted = Table::open(&rules, OWNER, bank, now);
            agree(|| "house rules".into(), craps::Table::open(rules, OWNER, bank, now), predicted)
        };
        for _ in 0..draws.below(4) {
            open(rules::doubtful(draws), Chips(1))?;
        }
        let bank = Chips(draws.pick(&[100_000_000, 100_000_000, 50_000, 500, u64::MAX - 10_000]));
        let (actual, model) = open(rules::valid(draws), bank)?.ok_or("valid rules are refused")?;
        Ok(Self { actual, model, now, is_hot: draws.rarely(2), absent: 0, events: Vec::new() })
    }

    /// Does one thing at both tables. Returns the settlement if that was to settle a roll.
    pub(crate) fn step(&mut self, draws: &mut Draws<'_>) -> Result<Option<Settlement>, String> {
        if self.model.opened().is_err() && !draws.rarely(4) {
            return self.settle(draws).map(Some);
        }
        if self.model.is_hosted() && draws.rarely(16) {
            return self.hosted_step(draws).map(|()| None);
        }
        self.wait_and_act(draws).map(|()| None)
    }

    fn wait_and_act(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        let Ok(opened) = self.model.opened() else {
            return self.act(draws);
        };
        let rules = self.model.rules();
        let window =
            (opened.height.0 + u64::from(rules.window_blocks), opened.time.0 + rules.window_ms);
        let timeout = self.model.timeout().unwrap_or(0);
        let (height, time) = match draws.below(16) {
            0..11 => return self.act(draws),
            11 => {
                self.now.time.0 += draws.pick(&[1, rules.shooter_ms / 2, rules.shooter_ms]);
                return self.act(draws);
            }
            12 | 13 => (
                window.0 - draws.below(2),
                draws.pick(&[window.1, timeout]).saturating_sub(draws.below(2)),
            ),
            _ => (window.0, timeout.max(window.1)),
        };
        self.now = Moment {
            height: self.now.height.max(Height(height)),
            time: self.now.time.max(BlockTime(time)),
        };
        let by = self.model.shooter.filter(|_| draws.rarely(2));
        self.roll(by.map(|shooter| (shooter, self.model.round)))
    }

    pub(crate) fn compare(&self) -> Result<(), String> {
        self.model
            .compare(&self.actual)
            .map_err(|why| format!("in round {}, {why}", self.model.round))
    }

    fn act(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        let present = &PLAYERS[self.absent..];
        let (player, operation) = actions::at_table(draws, TableId(1), &self.model, present);
        self.operate(player, &operation)
    }

    fn operate(&mut self, player: Player, operation: &Operation) -> Result<(), String> {
        if !matches!(operation, Operation::Roll { .. }) {
            self.note(|| format!("player {}: {operation:?}", player.0[0]));
        }
        let Self { actual, model, now, .. } = self;
        let (now, none) = (*now, |()| Chips(0));
        let (actual, predicted) = match *operation {
            Operation::Roll { round, .. } => return self.roll(Some((player, round))),
            Operation::Bet { round, bet, amount, .. } => {
                let price = actual.price(player, bet, amount);
                let paid =
                    price.and_then(|it| actual.bet(player, round, bet, amount, now).map(|()| it));
                (paid, model.bet((player, round), bet, amount, Chips(u64::MAX), now))
            }
            Operation::TakeDown { round, bet, amount, .. } => (
                actual.take_down(player, round, bet, amount),
                model.take_down((player, round), bet, amount),
            ),
            Operation::SetWorking { round, bet, on, .. } => (
                actual.set_working(player, round, bet, on).map(none),
                model.call((player, round), bet, on).map(none),
            ),
            Operation::Ready { round, .. } => {
                (actual.ready(player, round).map(none), model.ready((player, round)).map(none))
            }
            Operation::PassDice { round, .. } => (
                actual.pass_dice(player, round, now).map(none),
                model.pass_dice((player, round), now).map(none),
            ),
            Operation::Sit { .. } => (actual.sit(player).map(none), model.sit(player).map(none)),
            Operation::Stand { .. } => (actual.stand(player, now), model.stand(player, now)),
            Operation::Fund { amount, .. } => {
                (actual.fund(amount).map(none), model.fund(amount).map(none))
            }
            Operation::Draw { amount, .. } => {
                (actual.draw(player, amount), model.draw(player, amount))
            }
            Operation::Manage { action, .. } => {
                let predicted = model.manage(player, action, now).map(none);
                // The chain refuses these before it calls the table.
                if player != OWNER || !actual.is_hosted() {
                    return agree(|| describe(operation), Err::<(), _>(()), predicted).map(drop);
                }
                (TableAccess(actual).manage(action, now).map(none), predicted)
            }
            Operation::CloseTable { .. } if actual.is_hosted() && player == OWNER => {
                TableAccess(actual).close();
                (Ok(Chips(0)), model.request_close(player).map(none))
            }
            Operation::CloseTable { .. } => (actual.clone().close(player), model.close(player)),
            _ => unreachable!("only operations at a table are drawn"),
        };
        let Some((actual, predicted)) = agree(|| describe(operation), actual, predicted)? else {
            return Ok(());
        };
        same(format_args!("the amount that {operation:?} moves"), &actual, &predicted)?;
        self.after_action(player).map_err(|why| format!("after {operation:?}, {why}"))
    }

    fn roll(&mut self, by: Option<(Player, Round)>) -> Result<(), String> {
        self.note(|| match by {
            Some((player, round)) => format!("player {} rolls in round {round}", player.0[0]),
            None => "the house rolls".into(),
        });
        let (now, ticket) = (self.now, RollTicket::default());
        let (is_due, deadline) = (self.actual.system_roll_due(now), self.model.deadline());
        let round = by.map_or(self.model.round, |(_, round)| round);
        let actual = self.actual.roll(by.map(|(player, _)| player), round, now, ticket);
        let predicted = self.model.roll(by, now, ticket);
        let who = if by.is_some() { "a roll by a player" } else { "a roll by the house" };
        agree(|| who.into(), actual, predicted)?;
        let must_throw = predicted.is_ok() && deadline.is_some();
        match by {
            Some((player, _)) if predicted.is_ok() => self.after_action(player),
            Some(_) => Ok(()),
            None => same("whether the house must throw", &is_due, &must_throw),
        }
    }

    fn settle(&mut self, draws: &mut Draws<'_>) -> Result<Settlement, String> {
        self.settle_on(self.dice(draws))
    }

    fn settle_on(&mut self, dice: Dice) -> Result<Settlement, String> {
        self.compare()?;
        self.note(|| format!("the dice show {dice}"));
        self.now = Moment { height: self.now.height.next(), time: self.now.time.plus_millis(1) };
        let (actual, actual_events) = TableAccess(&mut self.actual).settle(dice, self.now);
        let Settled { settlement: predicted, events, winnings } = self.model.settle(dice, self.now);
        for (actual, predicted) in actual.resolved.iter().zip(&predicted.resolved) {
            let [actual, predicted] =
                [actual, predicted].map(|it| (it.bet, it.stake, it.result, it.credited, it.stays));
            same(
                format_args!("on {dice}, a result (bet, stake, outcome, credit, stays)"),
                &actual,
                &predicted,
            )?;
        }
        same("the settlement", &actual, &predicted)?;
        let mut nets = SortedMap::new();
        for bet in &actual.resolved {
            *nets.entry(bet.player).or_default() +=
                bet.net(self.actual.rules(), actual.point_before);
        }
        same("the players' net winnings", &nets, &winnings.players)?;
        same("the bank's net winnings", &-nets.values().sum::<i128>(), &winnings.bank)?;
        self.follow(actual_events, &events).map_err(|why| format!("after {dice}, {why}"))?;
        Ok(actual)
    }

    /// Lets a whole betting window pass.
    fn close_window(&mut self) {
        self.now.height.0 += u64::from(self.model.rules().window_blocks);
        self.now.time.0 += self.model.rules().window_ms;
    }

    /// Adds a step to the transcript, with the current height and time.
    fn note(&self, text: impl FnOnce() -> String) {
        transcript::step(|| {
            format!("height {}, {} ms: {}", self.now.height, self.now.time.0, text())
        });
    }

    fn dice(&self, draws: &mut Draws<'_>) -> Dice {
        let mut faces = (1 + draws.below(6) as u8, 1 + draws.below(6) as u8);
        if self.is_hot && faces.0 + faces.1 == 7 && !draws.rarely(6) {
            let total = self.model.point.filter(|_| !draws.rarely(3));
            let total = total.unwrap_or_else(|| draws.pick(&[2, 3, 11, 12]));
            faces = (total / 2, total - total / 2);
        }
        Dice::new(faces.0, faces.1).expect("both faces are 1 to 6")
    }
}
