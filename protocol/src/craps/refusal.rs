//! Errors from table actions, with messages that say what to do instead.

use core::fmt;

use serde::{Deserialize, Serialize};

use super::{Bet, Chips, Moment, Number, Round, RulesRefusal};
use crate::time::BlockTime;

/// The reason a table refused an action. A refused action has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// The house rules are invalid.
    Rules(RulesRefusal),
    /// A table cannot open with an empty bank.
    EmptyBank,
    /// The table's chip total would overflow.
    TooManyChips,
    /// All seats are taken.
    TableFull {
        /// The number of seats.
        seats: u16,
    },
    /// The player has a seat already.
    AlreadySeated,
    /// The player has no seat, or has left it.
    NotSeated,
    /// A roll is in progress.
    Rolling,
    /// The action is not for the next roll's round.
    WrongRound {
        /// The next roll's round.
        current: Round,
    },
    /// The bet can be made only on the come-out.
    PuckOn {
        /// The point.
        point: Number,
    },
    /// The bet can be made only while the puck is on.
    PuckOff,
    /// The table does not offer this bet.
    NotOffered {
        /// The bet.
        bet: Bet,
    },
    /// The bet can be made only before the first roll of a hand.
    HandUnderway,
    /// The bet can be made only before the first roll of a hand or after a 7.
    NoSevenBefore,
    /// The bet cannot be made directly; it results from a come or don't-come bet travelling.
    OnlyTravels {
        /// The bet.
        bet: Bet,
    },
    /// An odds bet requires its flat bet.
    NoFlatBet {
        /// The flat bet.
        flat: Bet,
    },
    /// The amount is not a multiple of the bet's unit.
    NotAMultiple {
        /// The unit.
        unit: Chips,
    },
    /// The odds would exceed the allowed multiple of their flat bet.
    OverOddsCap {
        /// The maximum total odds.
        cap: Chips,
    },
    /// The stake would be below the table's minimum.
    UnderMinimum {
        /// The minimum.
        minimum: Chips,
    },
    /// The stake would be above the table's maximum.
    OverMaximum {
        /// The maximum.
        maximum: Chips,
    },
    /// The bet could win more than the table's limit for it.
    OverMaximumPayout {
        /// The maximum win.
        maximum: Chips,
    },
    /// All players together could win more on this bet than the table's limit.
    OverMaximumPayoutOfAll {
        /// The maximum combined win.
        maximum: Chips,
    },
    /// The player has as many bets up as the table allows.
    TooManyBets {
        /// The limit.
        limit: u16,
    },
    /// The bank could not pay the worst case.
    BankCannotCover {
        /// The worst-case payout, saturated at `u64::MAX`.
        needed: Chips,
        /// The bank's balance.
        bank: Chips,
    },
    /// The player has no such bet up.
    NoSuchBet {
        /// The bet.
        bet: Bet,
    },
    /// The amount to take down exceeds the stake.
    MoreThanIsUp {
        /// The stake.
        stake: Chips,
    },
    /// The bet must stay up until it is decided.
    ContractBet {
        /// The bet.
        bet: Bet,
    },
    /// The bet always works: it cannot be called on or off.
    AlwaysOn {
        /// The bet.
        bet: Bet,
    },
    /// The owner tried to withdraw reserved chips from the bank.
    Reserved {
        /// The amount that can be withdrawn.
        free: Chips,
    },
    /// The amount is zero.
    NoChips,
    /// The player is not the shooter.
    NotTheShooter,
    /// No other player is seated to take the dice.
    NobodyElse,
    /// The shooter needs a line bet to throw on the come-out.
    ShooterNeedsLineBet,
    /// The betting window is open and not everybody with bets is ready.
    BettingOpen {
        /// The block and the time at which the window closes; both must be reached.
        until: Moment,
    },
    /// The house cannot throw before the shooter's deadline.
    ShooterHasTime {
        /// The deadline.
        until: BlockTime,
    },
    /// No bet is up that a roll could decide.
    NothingToRoll,
    /// Only the owner may do this.
    NotTheOwner,
    /// Bets are still up.
    BetsUp,
}

impl fmt::Display for Refusal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rules(refusal) => refusal.fmt(formatter),
            Self::EmptyBank => formatter.write_str("a table needs a bank: fund it when opening it"),
            Self::TooManyChips => formatter.write_str("too many chips for one table: use fewer"),
            Self::TableFull { seats } => {
                write!(formatter, "all {seats} seats are taken: wait for one or watch")
            }
            Self::AlreadySeated => formatter.write_str("you are already seated at this table"),
            Self::NotSeated => {
                formatter.write_str("you have no seat at this table: sit down first")
            }
            Self::Rolling => {
                formatter.write_str("the dice are in the air: wait until the roll is settled")
            }
            Self::WrongRound { current } => {
                write!(
                    formatter,
                    "that round is not open: the next roll is round {current}. Try again"
                )
            }
            Self::PuckOn { point } => write!(
                formatter,
                "the point is {point}: this bet opens on the next come-out; come and don't come \
                 are open now"
            ),
            Self::PuckOff => formatter.write_str(
                "the puck is off: this bet opens once there is a point; pass and don't pass are \
                 open now",
            ),
            Self::NotOffered { bet } => {
                write!(
                    formatter,
                    "this table does not offer {bet}: see its odds for the available bets"
                )
            }
            Self::HandUnderway => formatter.write_str(
                "the hand is under way: this bet opens before the first roll of the next shooter",
            ),
            Self::NoSevenBefore => formatter
                .write_str("the hand is under way: this bet opens on the come-out after any 7"),
            Self::OnlyTravels { bet } => write!(
                formatter,
                "{bet} cannot be made directly: bet come or don't come and let it travel"
            ),
            Self::NoFlatBet { flat } => {
                write!(formatter, "these odds go behind {flat}, which you do not have up")
            }
            Self::NotAMultiple { unit } => write!(
                formatter,
                "the stake must be a multiple of {unit}, so that it can be paid exactly"
            ),
            Self::OverOddsCap { cap } => {
                write!(formatter, "your flat bet allows odds of at most {cap} in total")
            }
            Self::UnderMinimum { minimum } => {
                write!(formatter, "the minimum on this bet is {minimum}")
            }
            Self::OverMaximum { maximum } => {
                write!(formatter, "the maximum on this bet is {maximum}")
            }
            Self::OverMaximumPayout { maximum } => {
                write!(formatter, "this bet may win at most {maximum} at this table: bet less")
            }
            Self::OverMaximumPayoutOfAll { maximum } => write!(
                formatter,
                "all players together may win at most {maximum} on this bet at this table: bet less"
            ),
            Self::TooManyBets { limit } => write!(
                formatter,
                "you have {limit} bets up, which is this table's limit: take one down first"
            ),
            Self::BankCannotCover { needed, bank } => write!(
                formatter,
                "the bank of {bank} cannot cover this: the worst case would cost {needed}. Bet \
                 less"
            ),
            Self::NoSuchBet { bet } => write!(formatter, "you have no {bet} up"),
            Self::MoreThanIsUp { stake } => {
                write!(formatter, "you have only {stake} on this bet to take down")
            }
            Self::ContractBet { bet } => {
                write!(formatter, "{bet} is a contract bet now: it stays up until it wins or loses")
            }
            Self::AlwaysOn { bet } => {
                write!(formatter, "{bet} always works: it cannot be called on or off")
            }
            Self::Reserved { free } => {
                write!(formatter, "the bank must keep its reserve: draw at most {free}")
            }
            Self::NoChips => formatter.write_str("the amount is zero: enter at least one chip"),
            Self::NotTheShooter => {
                formatter.write_str("another player has the dice: only the shooter can roll")
            }
            Self::NobodyElse => formatter.write_str(
                "there is no other player to pass the dice to: roll, or leave the table",
            ),
            Self::ShooterNeedsLineBet => formatter.write_str(
                "the shooter needs a line bet on the come-out: bet pass or don't pass first",
            ),
            Self::BettingOpen { until } => write!(
                formatter,
                "betting is open until block {} and time {}: wait until then, or until all \
                 players with bets are ready",
                until.height, until.time
            ),
            Self::ShooterHasTime { until } => {
                write!(formatter, "the shooter has until {until} to throw: wait until then")
            }
            Self::NothingToRoll => {
                formatter.write_str("no bet is up that a roll could decide: make one first")
            }
            Self::NotTheOwner => formatter.write_str("only the table's owner may do this"),
            Self::BetsUp => {
                formatter.write_str("bets are still up: close the table when they are decided")
            }
        }
    }
}

impl core::error::Error for Refusal {}

impl From<RulesRefusal> for Refusal {
    fn from(refusal: RulesRefusal) -> Self {
        Self::Rules(refusal)
    }
}
