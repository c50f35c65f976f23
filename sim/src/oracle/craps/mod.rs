//! The model of a craps table (`protocol/docs/craps.md`). `catalogue` is the table of bets and
//! payouts, `wager` what a roll does to one bet, `side_bets` the bets over several rolls, `house`
//! the house rules, `table` bets and settlement, `bank` the bank, and `seats` seats and time.
//! `hosting` and `upkeep` add hosted tables. Amounts are `u128`, so nothing overflows.

mod bank;
mod catalogue;
mod hosting;
mod house;
mod seats;
mod side_bets;
mod stored;
mod table;
mod upkeep;
mod wager;

pub(crate) use house::standard_rules;
pub(crate) use table::Table;
pub(crate) use upkeep::{Settled, Winnings};
