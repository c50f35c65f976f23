//! Who won what: a settled roll as one player sees it.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::terms::Terms;
use super::{Bet, Call, Chips, Dice, Number, Outcome, Player, Resolved, Round, Rules, Settlement};

/// What a roll did to one player's bets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RollResult {
    /// The roll's round.
    pub round: Round,
    /// The dice.
    pub dice: Dice,
    /// What the roll meant for the line.
    pub call: Call,
    /// The same in the stickman's words.
    pub words: String,
    /// Where the puck is after the roll; `None` is off.
    pub point: Option<Number>,
    /// The player's bets that the roll decided.
    pub bets: Vec<BetResult>,
    /// The player's bets that travelled to their numbers.
    pub moved: Vec<MovedBet>,
    /// The sum of what the bets won and lost; negative if the player lost more.
    pub net: i64,
}

/// How one bet ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct BetResult {
    /// The bet.
    pub bet: Bet,
    /// The stake.
    pub stake: Chips,
    /// Whether it won, lost or was returned.
    pub result: Outcome,
    /// What it won, or lost if negative. A commission is deducted.
    pub net: i64,
    /// What the player's account was credited.
    pub credited: Chips,
    /// Whether the stake is still up.
    pub stays: bool,
}

/// A come or don't-come bet that travelled to its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct MovedBet {
    /// The bet before the roll.
    pub from: Bet,
    /// The bet after it.
    pub to: Bet,
    /// The stake.
    pub stake: Chips,
}

impl RollResult {
    /// What `settlement`, at a table with these rules, did to the bets of `player`.
    pub fn of(settlement: &Settlement, rules: &Rules, player: Player) -> Self {
        let call = Call::of(settlement);
        let own = settlement.resolved.iter().filter(|resolved| resolved.player == player);
        let bets: Vec<BetResult> =
            own.map(|resolved| BetResult::of(resolved, rules, settlement.point_before)).collect();
        let moved = settlement.moved.iter().filter(|moved| moved.player == player);
        Self {
            round: settlement.round,
            dice: settlement.dice,
            call,
            words: call.words(settlement.dice),
            point: settlement.point_after,
            moved: moved.map(|it| MovedBet { from: it.from, to: it.to, stake: it.stake }).collect(),
            net: bets.iter().fold(0, |sum: i64, bet| sum.saturating_add(bet.net)),
            bets,
        }
    }

    /// The result for everybody who had a bet that this roll decided or moved.
    pub fn all(settlement: &Settlement, rules: &Rules) -> Vec<(Player, Self)> {
        let decided = settlement.resolved.iter().map(|resolved| resolved.player);
        let mut players: Vec<Player> =
            decided.chain(settlement.moved.iter().map(|moved| moved.player)).collect();
        players.sort_unstable();
        players.dedup();
        players.into_iter().map(|player| (player, Self::of(settlement, rules, player))).collect()
    }
}

impl BetResult {
    fn of(resolved: &Resolved, rules: &Rules, point: Option<Number>) -> Self {
        let Resolved { bet, stake, result, credited, stays, .. } = *resolved;
        // A commission that was paid up front went up with the stake.
        let vig = Terms::of(bet, rules, point).vig_up_front(stake);
        let risked = if stays { 0 } else { u128::from(stake.0) + vig };
        Self { bet, stake, result, net: difference(credited, risked), credited, stays }
    }
}

/// `credited - risked`, within the bounds of the type.
fn difference(credited: Chips, risked: u128) -> i64 {
    let credited = u128::from(credited.0);
    let size = i64::try_from(credited.abs_diff(risked)).unwrap_or(i64::MAX);
    if credited < risked { -size } else { size }
}
