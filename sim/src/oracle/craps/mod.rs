//! The model of a craps table (`protocol/docs/craps.md`). `catalogue` is the table of bets and
//! payouts, `wager` what a roll does to one bet, `side_bets` the bets over several rolls, `house`
//! the house rules, and `table` seats, time and the bank. Amounts are `u128`, so nothing overflows.

mod catalogue;
mod house;
mod side_bets;
mod stored;
mod table;
mod wager;

pub(crate) use house::standard_rules;
pub(crate) use table::Table;
