//! The bets currently available to a player. They are found by running the table's own checks on
//! trial amounts, so they match what [`Table::bet`] accepts.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::super::terms::Opens;
use super::super::{Bet, Chips, Player, TableError};
use super::Table;

/// A bet that a player can make, or add to, right now.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct BetChoice {
    /// The bet.
    pub bet: Bet,
    /// The betting unit; amounts must be multiples of it.
    pub unit: Chips,
    /// The minimum amount.
    pub minimum: Chips,
    /// The cost of the minimum amount, including any vig paid up front.
    pub minimum_price: Chips,
    /// The maximum amount, given the table limits, the existing stake and the bank's cover. Also
    /// capped by what the player can afford, but never below `minimum`.
    pub maximum: Chips,
    /// The payout, such as `7 to 6`.
    pub pays: String,
}

/// Bets that a player can make.
impl Table {
    /// Lists the table's bets for `player`, who has `chips` to spend: each with its limits, or
    /// with the reason it would be refused. A player without a seat is treated as seated. Omits
    /// bets that are not offered or cannot be made directly.
    pub fn choices(
        &self,
        player: Player,
        chips: Chips,
    ) -> impl Iterator<Item = (Bet, Result<BetChoice, TableError>)> {
        let is_taken =
            |bet: &Bet| !matches!(self.terms(*bet).opens, Opens::NotOffered | Opens::Travels);
        Bet::all().filter(is_taken).map(move |bet| (bet, self.choice_of(player, bet, chips)))
    }

    /// Like [`Table::choices`], for one bet.
    pub fn choice_of(
        &self,
        player: Player,
        bet: Bet,
        chips: Chips,
    ) -> Result<BetChoice, TableError> {
        let choice = self.choice_without_pays(player, bet, chips)?;
        Ok(BetChoice { pays: self.terms(bet).pays(), ..choice })
    }

    /// Like [`Table::choice_of`], but leaves `pays` empty, which takes longest to compute.
    pub(in super::super) fn choice_without_pays(
        &self,
        player: Player,
        bet: Bet,
        chips: Chips,
    ) -> Result<BetChoice, TableError> {
        self.opened()?;
        self.expect_welcome(player)?;
        self.expect_not_paused()?;
        let terms = self.terms(bet);
        let unit = Chips(terms.unit());
        let price = |amount| {
            self.acceptable_wager(&terms, player, bet, amount)?;
            self.price(player, bet, amount)
        };
        let standing = self.layout.wager(player, bet).unwrap_or_default().stake.0;
        let (minimum, minimum_price) = match price(unit) {
            Err(TableError::UnderMinimum { minimum }) => {
                let minimum = Chips(minimum.0.saturating_sub(standing).max(unit.0));
                (minimum, price(minimum)?)
            }
            other => (unit, other?),
        };
        // Binary search in units, bounded above by the player's chips.
        let (mut fits, mut above) = (minimum.0 / unit.0, (chips.0 / unit.0).saturating_add(1));
        let mut next = above - 1;
        while fits + 1 < above {
            let total = match price(Chips(next * unit.0)) {
                Ok(price) if price <= chips => {
                    fits = next;
                    None
                }
                Err(TableError::OverMaximum { maximum }) => Some(maximum),
                Err(TableError::OverOddsCap { cap }) => Some(cap),
                Ok(_) | Err(_) => {
                    above = next;
                    None
                }
            };
            // A refusal that names a stake limit gives the upper bound directly.
            if let Some(total) = total {
                above = (total.0.saturating_sub(standing) / unit.0).saturating_add(1);
                next = above - 1;
            } else {
                next = fits + (above - fits) / 2;
            }
        }
        let maximum = Chips(fits * unit.0);
        Ok(BetChoice { bet, unit, minimum, minimum_price, maximum, pays: String::new() })
    }
}
