//! Settles a roll. Every bet is decided by the puck as it was before the roll, so the order of
//! bets and players does not matter.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::layout::Layout;
use super::reserve::Exposure;
use super::side_bets::Roll;
use super::terms::{Fate, Terms, Wager};
use super::{Bet, Chips, Dice, Number, Player, Round, Rules};
use crate::collections::SortedMap;

/// The result of a roll.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settlement {
    /// The roll's round.
    pub round: Round,
    /// The dice.
    pub dice: Dice,
    /// The amount to credit each player, always above zero. Includes the owner's withdrawal.
    pub payouts: SortedMap<Player, Chips>,
    /// The owner's withdrawal from the bank, requested while the roll was in progress.
    pub drawn: Chips,
    /// The bets that were decided, in canonical order (player, then bet).
    pub resolved: Vec<Resolved>,
    /// The bets that travelled to their numbers, in canonical order.
    pub moved: Vec<Moved>,
    /// The point before the roll; `None` if the puck was off.
    pub point_before: Option<Number>,
    /// The point after the roll.
    pub point_after: Option<Number>,
    /// Whether a 7 ended the hand, which passes the dice.
    pub seven_out: bool,
    /// Players who had left and whose last bet is now decided; their seats are free.
    pub left: Vec<Player>,
    /// The next shooter.
    pub shooter: Option<Player>,
}

/// A decided bet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolved {
    /// The player.
    pub player: Player,
    /// The bet.
    pub bet: Bet,
    /// The stake.
    pub stake: Chips,
    /// The outcome.
    pub result: Outcome,
    /// The amount credited to the player: the profit, plus the stake unless it stays up or is
    /// lost. For a losing composite bet, the return of its winning part. If the vig is charged up
    /// front and the bet stays up, the next vig is deducted.
    pub credited: Chips,
    /// Whether the stake is still up.
    pub stays: bool,
}

/// The outcome of a bet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// It was paid.
    Win,
    /// The bank took the stake.
    Lose,
    /// The stake was returned.
    Push,
}

/// A come or don't-come bet that travelled to its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Moved {
    /// The player.
    pub player: Player,
    /// The bet before the roll.
    pub from: Bet,
    /// The bet after it.
    pub to: Bet,
    /// The stake.
    pub stake: Chips,
}

/// The bank and point after a roll, with the bets that it decided or moved.
pub(super) struct Settled {
    pub(super) bank: Chips,
    pub(super) point: Option<Number>,
    pub(super) resolved: Vec<Resolved>,
    pub(super) moved: Vec<Moved>,
}

/// The effect of one roll on one bet.
pub(super) enum After {
    /// It is decided.
    Decided {
        result: Outcome,
        /// The amount to credit the player.
        credited: u128,
        /// The wager that stays up, if any.
        stays: Option<Wager>,
    },
    /// It stays up, perhaps as another bet.
    Up(Bet, Wager),
}

/// Applies one roll to one bet. Used both to settle tables and to compute edges in `odds`.
pub(super) fn decide(terms: &Terms<'_>, bet: Bet, wager: Wager, roll: Roll) -> After {
    let decided = |result, credited| After::Decided { result, credited, stays: None };
    match terms.fate(&wager, roll) {
        Fate::Wins(worth) => {
            if !terms.stays {
                return decided(Outcome::Win, worth);
            }
            let vig = terms.vig_up_front(wager.stake);
            // A winner whose profit cannot pay its next vig comes down.
            let Some(credited) = worth.checked_sub(u128::from(wager.stake.0) + vig) else {
                return decided(Outcome::Win, worth);
            };
            let wager = Wager { vig: fits(vig), ..wager };
            After::Decided { result: Outcome::Win, credited, stays: Some(wager) }
        }
        Fate::Loses(worth) => decided(Outcome::Lose, worth),
        Fate::Pushes => decided(Outcome::Push, wager.chips()),
        Fate::Moves(to) => After::Up(to, wager),
        Fate::GoesOn(memory) => After::Up(bet, Wager { memory, ..wager }),
        Fate::Unchanged => After::Up(bet, wager),
    }
}

impl Rules {
    /// Returns the outcome of a flat `bet` for these dice and the `point` before them; `None` if it
    /// stays undecided.
    pub(crate) fn outcome(&self, bet: Bet, point: Option<Number>, dice: Dice) -> Option<Outcome> {
        let roll = Roll { dice, point, after: next_point(self, point, dice) };
        let wager = Wager { stake: Chips(1), ..Wager::default() };
        match decide(&Terms::of(bet, self, point), bet, wager, roll) {
            After::Decided { result, .. } => Some(result),
            After::Up(..) => None,
        }
    }
}

/// The point after a roll (`docs/craps.md`, "A hand").
pub(super) fn next_point(rules: &Rules, point: Option<Number>, dice: Dice) -> Option<Number> {
    match point {
        None => rules.point_of(dice),
        Some(on) if dice.total() == 7 || dice.total() == on.total() => None,
        Some(on) => Some(on),
    }
}

/// Decides every bet of `layout` by one roll, and updates its `exposure`. The bank must hold its
/// reserve.
pub(super) fn settle(
    layout: &mut Layout,
    exposure: &mut Exposure,
    rules: &Rules,
    point: Option<Number>,
    bank: Chips,
    dice: Dice,
) -> Settled {
    let roll = Roll { dice, point, after: next_point(rules, point, dice) };
    let (mut resolved, mut moved) = (Vec::new(), Vec::new());
    let (mut taken, mut paid) = (0, 0);
    layout.update(|player, bet, wager| {
        // A shortcut: this roll cannot affect the bet, so its terms need not be built.
        if !roll.is_seven()
            && bet.waits_for(point).is_some_and(|number| number.total() != dice.total())
        {
            return Some((bet, wager));
        }
        let (terms, stake) = (Terms::of(bet, rules, point), wager.stake);
        let after = match decide(&terms, bet, wager, roll) {
            After::Decided { result, credited, stays: up } => {
                taken += wager.chips();
                paid += credited + up.map_or(0, |up| up.chips());
                let (credited, stays) = (fits(credited), up.is_some());
                resolved.push(Resolved { player, bet, stake, result, credited, stays });
                up.map(|up| (bet, up))
            }
            After::Up(to, up) => {
                if to != bet {
                    moved.push(Moved { player, from: bet, to, stake });
                }
                Some((to, up))
            }
        };
        let costs_the_same = after.is_some_and(|(to, up)| to == bet && up.vig == wager.vig)
            && (roll.after == point || !bet.is_on_the_line());
        if !costs_the_same {
            exposure.remove(&terms, &wager);
            if let Some((to, up)) = after {
                exposure.add(&Terms::of(to, rules, roll.after), &up);
            }
        }
        after
    });
    let left = (u128::from(bank.0) + taken).checked_sub(paid).expect("the reserve covers payouts");
    let mut settled = Settled { bank: fits(left), point: roll.after, resolved, moved };
    settled.take_down_what_the_bank_cannot_cover(layout, exposure, rules);
    settled
}

impl Settled {
    /// Winners that stay up need their next win reserved. If the bank cannot reserve it for all of
    /// them, all come down: any choice would favour some players.
    fn take_down_what_the_bank_cannot_cover(
        &mut self,
        layout: &mut Layout,
        exposure: &mut Exposure,
        rules: &Rules,
    ) {
        // Other outcomes release at least their cost.
        let has_winners = self.resolved.iter().any(|resolved| resolved.stays);
        if !has_winners || exposure.is_covered_by(self.bank) {
            return;
        }
        for winner in self.resolved.iter_mut().filter(|resolved| resolved.stays) {
            let up = layout.remove(winner.player, winner.bet).expect("it stayed up");
            exposure.remove(&Terms::of(winner.bet, rules, self.point), &up);
            winner.stays = false;
            winner.credited = fits(u128::from(winner.credited.0) + up.chips());
        }
        assert!(exposure.is_covered_by(self.bank), "the reserve exceeds the bank");
    }
}

/// Converts a sum of one table's chips, which always fit.
fn fits(chips: u128) -> Chips {
    Chips(u64::try_from(chips).expect("a table's chips fit in u64"))
}
