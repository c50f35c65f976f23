//! Errors from table actions, with messages that say what to do instead.

use serde::{Deserialize, Serialize};

use super::{Bet, Chips, Moment, Number, Round, RulesError};
use crate::time::BlockTime;

/// The reason a table refused an action. A refused action has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum TableError {
    /// The house rules are invalid.
    #[error(transparent)]
    Rules(RulesError),
    /// A table cannot open with an empty bank.
    #[error("a table needs a bank: fund it when opening it")]
    EmptyBank,
    /// The table's chip total would overflow.
    #[error("too many chips for one table: use fewer")]
    TooManyChips,
    /// All seats are taken.
    #[error("all {seats} seats are taken: wait for one or watch")]
    TableFull {
        /// The number of seats.
        seats: u16,
    },
    /// The player has a seat already.
    #[error("you are already seated at this table")]
    AlreadySeated,
    /// The player has no seat, or has left it.
    #[error("you have no seat at this table: sit down first")]
    NotSeated,
    /// A roll is in progress.
    #[error("the dice are in the air: wait until the roll is settled")]
    Rolling,
    /// The action is not for the next roll's round.
    #[error("that round is not open: the next roll is round {current}. Try again")]
    WrongRound {
        /// The next roll's round.
        current: Round,
    },
    /// The bet can be made only on the come-out.
    #[error(
        "the point is {point}: this bet opens on the next come-out; come and don't come are open \
         now"
    )]
    PuckOn {
        /// The point.
        point: Number,
    },
    /// The bet can be made only while the puck is on.
    #[error(
        "the puck is off: this bet opens once there is a point; pass and don't pass are open now"
    )]
    PuckOff,
    /// The table does not offer this bet.
    #[error("this table does not offer {bet}: see its odds for the available bets")]
    NotOffered {
        /// The bet.
        bet: Bet,
    },
    /// The bet can be made only before the first roll of a hand.
    #[error("the hand is under way: this bet opens before the first roll of the next shooter")]
    HandUnderway,
    /// The bet can be made only before the first roll of a hand or after a 7.
    #[error("the hand is under way: this bet opens on the come-out after any 7")]
    NoSevenBefore,
    /// The bet cannot be made directly; it results from a come or don't-come bet travelling.
    #[error("{bet} cannot be made directly: bet come or don't come and let it travel")]
    OnlyTravels {
        /// The bet.
        bet: Bet,
    },
    /// An odds bet requires its flat bet.
    #[error("these odds go behind {flat}, which you do not have up")]
    NoFlatBet {
        /// The flat bet.
        flat: Bet,
    },
    /// The amount is not a multiple of the bet's unit.
    #[error("the stake must be a multiple of {unit}, so that it can be paid exactly")]
    NotAMultiple {
        /// The unit.
        unit: Chips,
    },
    /// The odds would exceed the allowed multiple of their flat bet.
    #[error("your flat bet allows odds of at most {cap} in total")]
    OverOddsCap {
        /// The maximum total odds.
        cap: Chips,
    },
    /// The stake would be below the table's minimum.
    #[error("the minimum on this bet is {minimum}")]
    UnderMinimum {
        /// The minimum.
        minimum: Chips,
    },
    /// The stake would be above the table's maximum.
    #[error("the maximum on this bet is {maximum}")]
    OverMaximum {
        /// The maximum.
        maximum: Chips,
    },
    /// The bet could win more than the table's limit for it.
    #[error("this bet may win at most {maximum} at this table: bet less")]
    OverMaximumPayout {
        /// The maximum win.
        maximum: Chips,
    },
    /// All players together could win more on this bet than the table's limit.
    #[error("all players together may win at most {maximum} on this bet at this table: bet less")]
    OverMaximumPayoutOfAll {
        /// The maximum combined win.
        maximum: Chips,
    },
    /// The player has as many bets up as the table allows.
    #[error("you have {limit} bets up, which is this table's limit: take one down first")]
    TooManyBets {
        /// The limit.
        limit: u16,
    },
    /// The bank could not pay the worst case.
    #[error("the bank of {bank} cannot cover this: the worst case would cost {needed}. Bet less")]
    BankCannotCover {
        /// The worst-case payout, saturated at `u64::MAX`.
        needed: Chips,
        /// The bank's balance.
        bank: Chips,
    },
    /// The player has no such bet up.
    #[error("you have no {bet} up")]
    NoSuchBet {
        /// The bet.
        bet: Bet,
    },
    /// The amount to take down exceeds the stake.
    #[error("you have only {stake} on this bet to take down")]
    MoreThanIsUp {
        /// The stake.
        stake: Chips,
    },
    /// The bet must stay up until it is decided.
    #[error("{bet} is a contract bet now: it stays up until it wins or loses")]
    ContractBet {
        /// The bet.
        bet: Bet,
    },
    /// The bet always works: it cannot be called on or off.
    #[error("{bet} always works: it cannot be called on or off")]
    AlwaysOn {
        /// The bet.
        bet: Bet,
    },
    /// The owner tried to withdraw reserved chips from the bank.
    #[error("the bank must keep its reserve: draw at most {free}")]
    Reserved {
        /// The amount that can be withdrawn.
        free: Chips,
    },
    /// The amount is zero.
    #[error("the amount is zero: enter at least one chip")]
    NoChips,
    /// The player is not the shooter.
    #[error("another player has the dice: only the shooter can roll")]
    NotTheShooter,
    /// No other player is seated to take the dice.
    #[error("there is no other player to pass the dice to: roll, or leave the table")]
    NobodyElse,
    /// The shooter needs a line bet to throw on the come-out.
    #[error("the shooter needs a line bet on the come-out: bet pass or don't pass first")]
    ShooterNeedsLineBet,
    /// The betting window is open and not everybody is ready.
    #[error(
        "betting is open until block {} and time {}: wait until then, or until the other \
         players are ready",
        .until.height, .until.time
    )]
    BettingOpen {
        /// The block and the time at which the window closes; both must be reached.
        until: Moment,
    },
    /// The house cannot throw before the shooter's deadline.
    #[error("the shooter has until {until} to throw: wait until then")]
    ShooterHasTime {
        /// The deadline.
        until: BlockTime,
    },
    /// No bet is up that a roll could decide.
    #[error("no bet is up that a roll could decide: make one first")]
    NothingToRoll,
    /// Only the owner may do this.
    #[error("only the table's owner may do this")]
    NotTheOwner,
    /// Bets are still up.
    #[error("bets are still up: close the table when they are decided")]
    BetsUp,
    /// The owner has removed the player.
    #[error("the table's owner has removed you: ask to be readmitted, or play at another table")]
    Removed,
    /// The table is closing.
    #[error("this table is closing once its remaining bets are decided: use another table")]
    Closing,
    /// The owner has paused the table.
    #[error("the table is paused: wait until its owner resumes play")]
    Paused,
    /// Pauses have held this round's bets for as long as they may.
    #[error("bets have waited an hour for this roll: pause again after it")]
    PauseUsedUp,
    /// The player's bets that are called off would reserve too much of the bank.
    #[error(
        "your bets that are off may win at most {limit} in total, a tenth of the bank: take some \
         down, or leave them on"
    )]
    TooMuchOff {
        /// The maximum combined win, before vig.
        limit: Chips,
    },
}

impl From<RulesError> for TableError {
    fn from(refusal: RulesError) -> Self {
        Self::Rules(refusal)
    }
}
