//! The reasons why the director refuses a choice of the host.

use crate::night::counted;

/// The reason why a choice of the host was ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChoiceError {
    /// A number is outside its range.
    #[error("{what} must be from {min} to {max}")]
    OutOfRange {
        /// The name of the setting.
        what: &'static str,
        /// The lowest value.
        min: u32,
        /// The highest value.
        max: u32,
    },
    /// A tournament has no goal or re-buys.
    #[error(
        "a tournament has three rounds and no re-buys: to end it early, call the last hand. For an \
         ordinary night, use `tournament off` first"
    )]
    InTournament,
    /// The first roll has fixed the kind of night.
    #[error("this night has begun: call the last hand, and then choose")]
    NightHasBegun,
    /// The goal is not above the rolls so far.
    #[error("this night has had {}: choose more, or call the last hand", counted(*played, "roll"))]
    GoalPassed {
        /// The number of rolls so far.
        played: u64,
    },
    /// There is no table to start.
    #[error("the table has closed: use `again`")]
    TableClosed,
    /// The table is paused, but not for the lobby.
    #[error("the night has begun: to end its pause, use `resume`")]
    NotInLobby,
    /// The table has no tournament's limits, or has had them for another kind of night.
    #[error("this night's table is for another kind of night: call the last hand, and then choose")]
    OtherTable,
    /// The next night cannot begin yet.
    #[error("the table is still open: call the last hand first")]
    TableOpen,
    /// The table has refused to resume.
    #[error("the table has not resumed: try again")]
    NotResumed,
    /// The player to skip is not the shooter.
    #[error("the dice have already passed on")]
    NotShooter,
    /// A table frees no seat during a roll.
    #[error("the dice are rolling, so the shooter keeps them; try again after the roll")]
    Rolling,
    /// The shooter is alone.
    #[error("nobody else is seated to take the dice")]
    NobodyElse,
    /// A removal would return a tournament's stake.
    #[error(
        "that would return the player's stake before its come-out: try again after the roll. \
         While `host` runs, `game remove` waits for it"
    )]
    StakeIsUp,
    /// The chain has refused the host's operation.
    #[error("the table has refused that: try again")]
    Failed,
    /// Equal chips would leave too little for a bank.
    #[error("topping everybody up to {level} takes {cost} chips, which is over half of yours")]
    TooFewChips {
        /// The level of equal chips.
        level: u64,
        /// The sum of the top-ups.
        cost: u64,
    },
}
