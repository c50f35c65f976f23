//! What a bet would win and lose, for screens that explain it. A quote reads the catalogue entry
//! that settles the bet. It does not say whether a table would accept the stake.

use alloc::string::String;
use alloc::vec::Vec;

use super::dice::Rolls;
use super::side_bets::{Roll, SideBet};
use super::terms::{Decided, Fate, Terms, Wager};
use super::{Bet, Chips, Dice, Number, Rules};

/// The terms of a new bet under a table's rules.
pub struct Quote<'r>(Terms<'r>);

impl<'r> Quote<'r> {
    /// Quotes `bet` with the puck on `point` or, if that is `None`, off.
    pub fn of(bet: Bet, rules: &'r Rules, point: Option<Number>) -> Self {
        Self(Terms::of(bet, rules, point))
    }

    /// Describes the payouts, such as `7 to 6`.
    pub fn pays(&self) -> String {
        self.0.pays()
    }

    /// The betting unit; amounts must be multiples of it.
    pub fn unit(&self) -> Chips {
        Chips(self.0.unit())
    }

    /// Whether the bank charges a vig.
    pub const fn has_vig(&self) -> bool {
        self.0.vig.is_some()
    }

    /// Whether the bet works on the next roll, unless its player calls it on or off.
    pub const fn works(&self) -> bool {
        self.0.works
    }

    /// Whether the bet stays up after a win.
    pub const fn stays_after_win(&self) -> bool {
        self.0.stays
    }

    /// The totals, in ascending order, on which the bet or a share of it can win. For a side bet
    /// that counts certain rolls, their totals.
    pub fn totals(&self) -> Vec<u8> {
        let rolls = match self.0.decided {
            Decided::ByRoll { pays, .. } => pays.won(),
            Decided::ByHistory(
                SideBet::Totals { of, .. } | SideBet::Times { of, .. } | SideBet::Twice { of, .. },
            ) => of,
            Decided::ByHistory(
                SideBet::Doubles(_)
                | SideBet::Ways(_)
                | SideBet::Points { .. }
                | SideBet::PassWins(_)
                | SideBet::Replays(_)
                | SideBet::Rolls(_)
                | SideBet::Sequence { .. },
            ) => Rolls::NONE,
        };
        (2..=12).filter(|total| rolls.without(Rolls::totals(&[*total])) != rolls).collect()
    }

    /// The player's net result if the bet works and the next roll shows `dice`, after rounding and
    /// any vig. `None` if that roll does not decide the bet, and for a side bet.
    pub fn net(&self, stake: Chips, dice: Dice) -> Option<i64> {
        let Decided::ByRoll { .. } = self.0.decided else { return None };
        let wager = Wager { stake, called: Some(true), ..Wager::default() };
        // Only side bets look at the puck.
        match self.0.fate(&wager, Roll { dice, point: None, after: None }) {
            Fate::Wins(worth) | Fate::Loses(worth) => {
                Some(difference(worth, u128::from(stake.0) + self.0.vig_up_front(stake)))
            }
            Fate::Pushes => Some(0),
            Fate::Moves(_) | Fate::GoesOn(_) | Fate::Unchanged => None,
        }
    }

    /// The profits of a side bet in the order of its pay table: by point from 4 up if it has one
    /// for each, and then by score. Empty for other bets.
    pub fn prizes(&self, stake: Chips) -> Vec<i64> {
        let Decided::ByHistory(side_bet) = self.0.decided else { return Vec::new() };
        side_bet.pays().iter().map(|pays| difference(pays.of(stake), 0)).collect()
    }
}

/// `worth` less `price`, saturated. Both are a stake times a ratio at most, far below 2^127.
fn difference(worth: u128, price: u128) -> i64 {
    (worth as i128 - price as i128).clamp(i64::MIN.into(), i64::MAX.into()) as i64
}
