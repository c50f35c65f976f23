//! Per-player results of a settled roll.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Bet, Call, Chips, Dice, Number, Outcome, Player, Resolved, Round, Rules, Settlement};

/// The result of a roll for one player.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RollResult {
    /// The roll's round.
    pub round: Round,
    /// The dice.
    pub dice: Dice,
    /// The roll's effect on the line bets.
    pub call: Call,
    /// The stickman's call.
    pub words: String,
    /// The point after the roll; `None` if the puck is off.
    pub point: Option<Number>,
    /// The player's bets that the roll decided.
    pub bets: Vec<BetResult>,
    /// The player's bets that travelled to their numbers.
    pub moved: Vec<MovedBet>,
    /// The net result of all bets; negative for a loss.
    pub net: i64,
}

/// The result of one bet.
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
    /// The net win after any vig; negative for a loss.
    pub net: i64,
    /// The chips credited to the player's account.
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
    /// Extracts the result for `player` from a settlement at a table with these rules.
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
            moved: moved
                .map(|bet| MovedBet { from: bet.from, to: bet.to, stake: bet.stake })
                .collect(),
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
        let net = resolved.net(rules, point).max(i128::from(-i64::MAX));
        Self { bet, stake, result, net: i64::try_from(net).unwrap_or(i64::MAX), credited, stays }
    }
}

impl Resolved {
    /// The exact net win after any vig; negative for a loss. `point` is the one before the roll.
    pub fn net(&self, rules: &Rules, point: Option<Number>) -> i128 {
        // Vig paid up front was at risk along with the stake.
        let vig = self.bet.vig_up_front(self.stake, rules, point);
        let risked = if self.stays { 0 } else { u128::from(self.stake.0) + vig };
        i128::from(self.credited.0).saturating_sub_unsigned(risked)
    }
}
