//! The game: one craps table as a pure state machine. It knows nothing of networks, accounts or
//! chains: players are opaque ids, and the caller supplies chips, dice and times. The rules are
//! described in `docs/craps.md`.
//!
//! Every call conserves chips and leaves the bank able to pay the worst case of the bets on the
//! layout. A refused call has no effect.
//!
//! [`Bet`] names the bets, `catalogue` defines each one using the types in `terms`, and
//! `side_bets` tracks those that span several rolls. [`Rules`] holds the house rules and pay
//! tables. [`Table`] accepts bets and rolls, `settle` computes payouts, `reserve` the bank's
//! required reserve, and [`odds`] the house edge of every bet. [`hand`] plays a scripted hand,
//! [`Quote`] says what a bet would win, [`RollResult`] summarizes a settled roll for one player,
//! and [`spoken`] parses bets and amounts typed by users.

mod bet;
mod call;
mod catalogue;
mod chips;
mod dice;
pub mod hand;
mod layout;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod model;
pub mod odds;
mod pays;
mod quote;
mod ratio;
mod refusal;
mod reserve;
mod result;
mod rules;
mod settle;
mod short_text;
mod side_bets;
pub mod spoken;
mod table;
mod terms;

#[cfg(test)]
mod tests;

pub use bet::{Bet, UnknownBetError};
pub use call::Call;
pub use chips::{Chips, Moment, Player, Round};
pub use dice::{
    Dice, DiceError, Faces, FieldersChoice, HardNumber, HornNumber, Number, NumberError,
    RepeaterPlus, Total,
};
pub use pays::{
    Field, Fire, Hardways, Hops, Ladder, Muggsy, PerNumber, Props, Repeat, Rounding, Sides,
    TwiceAsHard, TwiceOn, Vig, VigWhen,
};
pub use quote::Quote;
pub use ratio::{Ratio, RatioError};
pub use refusal::TableError;
pub use result::{BetResult, MovedBet, RollResult};
pub use rules::{Bar, Limit, Limits, OnComeOut, Rules, RulesError, Stays};
pub use settle::{Moved, Outcome, Resolved, Settlement};
pub(crate) use table::Timeouts;
pub use table::{BetChoice, Phase, RollTicket, Seat, Table, TableEvent, Unseated};
