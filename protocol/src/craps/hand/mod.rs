//! Hands played from a script with given dice, without a network: for practice, teaching,
//! regression tests and disputes. The format is described in `docs/craps.md`, "Hand files".
//!
//! A script has one unnamed player, or several that are named in its actions. Every player starts
//! with the same bankroll and takes a seat with their first bet.

mod name;

use alloc::vec::Vec;
use core::fmt;
use core::ops::RangeInclusive;

use serde::{Deserialize, Serialize, Serializer};

use super::table::Table;
use super::{Bet, Chips, Dice, Moment, Number, Outcome, Player, Rules, Settlement, TableError};
use crate::collections::{SortedMap, SortedSet};
pub use name::{Name, NameError};

/// A table and the bankrolls of its players.
#[derive(Clone, Debug)]
pub struct Hand {
    table: Table,
    bankroll: Chips,
    /// The bankrolls of all who have played, at most [`Hand::MAX_PLAYERS`].
    bankrolls: SortedMap<Player, u128>,
}

/// Actions between two rolls, and then the roll.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// The actions before the roll.
    #[serde(default, rename = "do", skip_serializing_if = "Vec::is_empty")]
    pub actions: Vec<Action>,
    /// The dice, if they are thrown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dice: Option<Dice>,
}

/// One action.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Action {
    /// The kind of action.
    pub op: Op,
    /// The bet, for actions that concern one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bet: Option<Bet>,
    /// The chips to bet, take down (all, if omitted), fund or draw.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amount: Option<Chips>,
    /// Calls a new bet on or off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working: Option<bool>,
    /// The player, if the script has several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub player: Option<Name>,
}

/// The kinds of actions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Op {
    /// Make a bet or add to it.
    Bet,
    /// Take a bet or a part of it down.
    Down,
    /// Call a bet on.
    On,
    /// Call a bet off.
    Off,
    /// Leave the table, taking down all removable bets.
    Stand,
    /// Deposit chips in the bank.
    Fund,
    /// Withdraw chips from the bank.
    Draw,
}

/// An invalid [`Action`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid `{field}` in the action at index {index}: {reason}")]
pub struct ActionError {
    /// Its index in the step.
    pub index: usize,
    /// The invalid field.
    pub field: &'static str,
    /// The reason.
    pub reason: &'static str,
}

#[derive(Clone, Copy, Debug)]
enum ValidAction {
    Bet { bet: Bet, amount: Chips, working: Option<bool> },
    Down { bet: Bet, amount: Option<Chips> },
    Call { bet: Bet, on: bool },
    Stand,
    Fund(Chips),
    Draw(Chips),
}

/// The result of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StepResult {
    /// The result of each action, in order.
    #[serde(rename = "do")]
    pub actions: Vec<Done>,
    /// The dice.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dice: Option<Dice>,
    /// The point after the roll; 0 is off.
    pub point: u8,
    /// The bankroll of the unnamed player, without the bets.
    pub bankroll: u128,
    /// The unnamed player's bets that are up, and their stakes.
    pub up: SortedMap<Bet, Chips>,
    /// The bets that the dice decided.
    pub settled: Vec<Settled>,
    /// The named players who acted, had a bet decided, or have bets up.
    #[serde(skip_serializing_if = "SortedMap::is_empty")]
    pub players: SortedMap<Name, PlayerState>,
}

/// The bankroll and the bets of a named player.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PlayerState {
    /// The chips that are not on bets.
    pub bankroll: u128,
    /// The bets that are up, and their stakes.
    pub up: SortedMap<Bet, Chips>,
}

/// A decided bet, serialised as a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settled {
    /// The bet.
    pub bet: Bet,
    /// The outcome.
    pub result: Outcome,
    /// The amount credited to its player.
    pub credited: Chips,
    /// Whether it is still up.
    pub stays: Stays,
    /// The player; omitted if unnamed.
    pub player: Option<Name>,
}

/// The result of one action.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Done {
    /// Whether it was accepted.
    #[serde(flatten)]
    pub result: Verdict,
    /// The player's bankroll afterwards; for `fund` and `draw` the bank.
    pub bankroll: u128,
}

/// Whether an action was accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// It was executed.
    Accepted(What),
    /// It was refused and had no effect.
    Refused(RefusalReason),
}

/// An accepted action, by its bet or its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum What {
    /// An action on this bet.
    Bet(Bet),
    /// An action without a bet.
    Op(Op),
}

/// The reason an action was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum RefusalReason {
    /// The table refused it.
    Table(TableError),
    /// The player cannot afford it.
    Broke(Broke),
}

/// The player cannot afford a bet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Broke {
    /// The bankroll is below the bet's price.
    NotEnoughChips {
        /// The price of the bet.
        needed: Chips,
    },
}

/// Whether a decided bet is still up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Stays {
    /// It stays up.
    Stays,
    /// It came down.
    Down,
}

/// The owner of the bank.
const HOUSE: Player = Player([0; 32]);

/// The player of a script without names.
const UNNAMED: Player = Player([1; 32]);

impl Step {
    /// Checks that all actions are valid.
    pub fn check(&self) -> Result<(), ActionError> {
        self.valid_actions().map(drop)
    }

    fn valid_actions(&self) -> Result<Vec<ValidAction>, ActionError> {
        let read = |(index, action): (usize, &Action)| {
            action.valid().map_err(|(field, reason)| ActionError { index, field, reason })
        };
        self.actions.iter().enumerate().map(read).collect()
    }
}

impl Action {
    /// An action on a bet.
    pub const fn with(op: Op, bet: Bet) -> Self {
        Self { op, bet: Some(bet), amount: None, working: None, player: None }
    }

    /// An action without a bet.
    pub const fn plain(op: Op) -> Self {
        Self { op, bet: None, amount: None, working: None, player: None }
    }

    fn valid(&self) -> Result<ValidAction, (&'static str, &'static str)> {
        let bet = self.bet.ok_or(("bet", "this needs the name of a bet"));
        let expect = |holds: bool, field, reason| if holds { Ok(()) } else { Err((field, reason)) };
        match self.op {
            Op::Bet => {}
            Op::Down | Op::On | Op::Off | Op::Stand | Op::Fund | Op::Draw => expect(
                self.working.is_none(),
                "working",
                "only valid with op \"bet\": use op \"on\" or \"off\" for an existing bet",
            )?,
        }
        match self.op {
            Op::Bet => {
                let amount = self.amount.ok_or(("amount", "a bet needs an amount"))?;
                Ok(ValidAction::Bet { bet: bet?, amount, working: self.working })
            }
            Op::Down => Ok(ValidAction::Down { bet: bet?, amount: self.amount }),
            Op::On | Op::Off => {
                expect(self.amount.is_none(), "amount", "a bet is called on or off as a whole")?;
                Ok(ValidAction::Call { bet: bet?, on: self.op == Op::On })
            }
            Op::Stand => {
                let reason = "stand takes all bets down: omit this field";
                expect(self.bet.is_none(), "bet", reason)?;
                expect(self.amount.is_none(), "amount", reason)?;
                Ok(ValidAction::Stand)
            }
            Op::Fund | Op::Draw => {
                expect(self.bet.is_none(), "bet", "fund and draw take no bet: omit this field")?;
                expect(self.player.is_none(), "player", "the bank is its owner's")?;
                let amount = self.amount.ok_or(("amount", "fund and draw need an amount"))?;
                Ok(if self.op == Op::Fund {
                    ValidAction::Fund(amount)
                } else {
                    ValidAction::Draw(amount)
                })
            }
        }
    }
}

impl Hand {
    /// The default bank: enough for every bet.
    pub const BANK: Chips = Chips(1 << 62);

    /// The largest bankroll.
    pub const MAX_BANKROLL: Chips = Chips(1 << 61);

    /// The maximum number of players in a hand.
    pub const MAX_PLAYERS: u16 = 4096;

    /// A new hand with the puck off, at a table with this bank. Every player begins with
    /// `bankroll`, which is at most [`Hand::MAX_BANKROLL`].
    pub fn new(rules: Rules, bankroll: Chips, bank: Chips) -> Result<Self, TableError> {
        if bankroll > Self::MAX_BANKROLL {
            return Err(TableError::TooManyChips);
        }
        let table = Table::open(rules, HOUSE, bank, Moment::default())?;
        Ok(Self { table, bankroll, bankrolls: SortedMap::new() })
    }

    /// The table at which it is played.
    pub const fn table(&self) -> &Table {
        &self.table
    }

    /// The id at the [table](Self::table) of a player in the script.
    pub fn player(&self, player: Option<Name>) -> Player {
        player.map_or(UNNAMED, Name::player)
    }

    /// A player's chips that are not on bets.
    pub fn bankroll(&self, player: Option<Name>) -> u128 {
        self.bankroll_of(player.map_or(UNNAMED, Name::player))
    }

    /// Makes a bet of the unnamed player, or adds to it.
    pub fn bet(&mut self, bet: Bet, amount: Chips) -> Result<(), RefusalReason> {
        self.make(UNNAMED, bet, amount, None)
    }

    /// Takes down `amount` of the unnamed player's bet, or all of it.
    ///
    /// # Errors
    ///
    /// If the table refuses.
    pub fn take_down(&mut self, bet: Bet, amount: Option<Chips>) -> Result<(), RefusalReason> {
        let returned = self.table.take_down(UNNAMED, self.table.round(), bet, amount);
        self.returned(UNNAMED, returned)
    }

    /// The unit of a bet, and the amounts that the unnamed player could add to it with `chips` to
    /// spend. Faster than [`Table::choice_of`].
    ///
    /// # Errors
    ///
    /// If the table would refuse every amount.
    pub fn amounts(
        &self,
        bet: Bet,
        chips: Chips,
    ) -> Result<(Chips, RangeInclusive<Chips>), TableError> {
        let choice = self.table.choice_without_pays(UNNAMED, bet, chips)?;
        Ok((choice.unit, choice.minimum..=choice.maximum))
    }

    /// Rolls these dice and pays all players.
    pub fn roll(&mut self, dice: Dice) -> Settlement {
        let settlement = self.table.throw(dice);
        for (player, credited) in &settlement.payouts {
            self.credit(*player, *credited);
        }
        settlement
    }

    /// Plays a step. If any of its actions is invalid, none is applied.
    pub fn step(&mut self, step: &Step) -> Result<StepResult, ActionError> {
        let valid_actions = step.valid_actions()?;
        let mut concerned = SortedSet::new();
        let mut actions = Vec::new();
        for (action, valid) in step.actions.iter().zip(valid_actions) {
            let player = action.player.map_or(UNNAMED, Name::player);
            concerned.insert(player);
            actions.push(self.act(player, action.op, valid));
        }
        let settled = step.dice.map(|dice| self.throw(dice)).unwrap_or_default();
        concerned.extend(settled.iter().filter_map(|one| one.player).map(Name::player));
        concerned.extend(self.table.bets().map(|(player, ..)| player));
        concerned.remove(&UNNAMED);
        let standing = |player| {
            let standing = PlayerState { bankroll: self.bankroll_of(player), up: self.up(player) };
            (Name::from(player), standing)
        };
        Ok(StepResult {
            actions,
            dice: step.dice,
            point: self.table.point().map_or(0, Number::total),
            bankroll: self.bankroll_of(UNNAMED),
            up: self.up(UNNAMED),
            settled,
            players: concerned.into_iter().map(standing).collect(),
        })
    }

    fn act(&mut self, player: Player, op: Op, valid: ValidAction) -> Done {
        let round = self.table.round();
        let (what, result) = match valid {
            ValidAction::Bet { bet, amount, working } => {
                (What::Bet(bet), self.make(player, bet, amount, working))
            }
            ValidAction::Down { bet, amount } => {
                let returned = self.table.take_down(player, round, bet, amount);
                (What::Bet(bet), self.returned(player, returned))
            }
            ValidAction::Call { bet, on } => {
                let called = self.table.set_working(player, round, bet, on);
                (What::Bet(bet), called.map_err(RefusalReason::Table))
            }
            ValidAction::Stand => {
                let returned = self.table.stand(player, Moment::default());
                (What::Op(op), self.returned(player, returned))
            }
            ValidAction::Fund(amount) => {
                (What::Op(op), self.table.fund(amount).map_err(RefusalReason::Table))
            }
            ValidAction::Draw(amount) => {
                let drawn = self.table.draw(HOUSE, amount);
                (What::Op(op), drawn.map(drop).map_err(RefusalReason::Table))
            }
        };
        let bankroll = match valid {
            ValidAction::Fund(_) | ValidAction::Draw(_) => u128::from(self.table.bank().0),
            ValidAction::Bet { .. }
            | ValidAction::Down { .. }
            | ValidAction::Call { .. }
            | ValidAction::Stand => self.bankroll_of(player),
        };
        let result = match result {
            Ok(()) => Verdict::Accepted(what),
            Err(why) => Verdict::Refused(why),
        };
        Done { result, bankroll }
    }

    fn make(
        &mut self,
        player: Player,
        bet: Bet,
        amount: Chips,
        working: Option<bool>,
    ) -> Result<(), RefusalReason> {
        let needed = self.table.price(player, bet, amount).map_err(RefusalReason::Table)?;
        let left = self.bankroll_of(player).checked_sub(u128::from(needed.0));
        let left = left.ok_or(RefusalReason::Broke(Broke::NotEnoughChips { needed }))?;
        // Checked first, so that a refused call does not leave the bet on the table.
        if working.is_some() {
            self.table.expect_callable(bet).map_err(RefusalReason::Table)?;
        }
        self.admit(player).map_err(RefusalReason::Table)?;
        let round = self.table.round();
        self.table
            .bet(player, round, bet, amount, Moment::default())
            .map_err(RefusalReason::Table)?;
        if let Some(on) = working {
            let called = self.table.set_working(player, round, bet, on);
            called.expect("checked above");
        }
        self.bankrolls.insert(player, left);
        Ok(())
    }

    /// Seats a player who has no seat yet.
    fn admit(&mut self, player: Player) -> Result<(), TableError> {
        let crowded = self.bankrolls.len() >= usize::from(Self::MAX_PLAYERS);
        if crowded && !self.bankrolls.contains_key(&player) {
            return Err(TableError::TableFull { seats: Self::MAX_PLAYERS });
        }
        match self.table.sit(player) {
            Ok(()) | Err(TableError::AlreadySeated) => Ok(()),
            Err(refusal) => Err(refusal),
        }
    }

    fn throw(&mut self, dice: Dice) -> Vec<Settled> {
        let decided = self.roll(dice).resolved.into_iter();
        decided
            .map(|one| Settled {
                bet: one.bet,
                result: one.result,
                credited: one.credited,
                stays: if one.stays { Stays::Stays } else { Stays::Down },
                player: (one.player != UNNAMED).then_some(Name::from(one.player)),
            })
            .collect()
    }

    fn returned(
        &mut self,
        player: Player,
        chips: Result<Chips, TableError>,
    ) -> Result<(), RefusalReason> {
        self.credit(player, chips.map_err(RefusalReason::Table)?);
        Ok(())
    }

    fn credit(&mut self, player: Player, chips: Chips) {
        *self.bankrolls.entry(player).or_insert(self.bankroll.0.into()) += u128::from(chips.0);
    }

    fn bankroll_of(&self, player: Player) -> u128 {
        self.bankrolls.get(&player).copied().unwrap_or(u128::from(self.bankroll.0))
    }

    fn up(&self, player: Player) -> SortedMap<Bet, Chips> {
        let own = self.table.bets().filter(|(owner, ..)| *owner == player);
        own.map(|(_, bet, stake)| (bet, stake)).collect()
    }
}

impl Serialize for Settled {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { bet, result, credited, stays, player } = self;
        match player {
            None => (bet, result, credited, stays).serialize(serializer),
            Some(player) => (bet, result, credited, stays, player).serialize(serializer),
        }
    }
}

impl fmt::Display for RefusalReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Table(refusal) => refusal.fmt(formatter),
            Self::Broke(Broke::NotEnoughChips { needed }) => {
                write!(formatter, "not enough chips: that bet costs {needed}")
            }
        }
    }
}

impl core::error::Error for RefusalReason {}
