//! Stable codes for refusals, so that a client can word them itself. A released code never changes.

use alloc::string::{String, ToString as _};
use core::fmt::Display;

use bitcraps_protocol::chain::Rejection;
use bitcraps_protocol::craps::TableError;
use bitcraps_protocol::event::CommandError;
use serde::{Deserialize, Serialize};

/// The machine-readable cause of a refusal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Cause {
    /// A stable code, such as `puck_on` or `no_flat_bet`. Later releases may add codes.
    pub code: String,
    /// The point, bet, round or limit that a table's refusal names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

impl Cause {
    fn new(code: &str) -> Self {
        Self { code: code.into(), value: None }
    }

    fn with(code: &str, value: &dyn Display) -> Self {
        Self { code: code.into(), value: Some(value.to_string()) }
    }
}

impl From<&CommandError> for Cause {
    fn from(refusal: &CommandError) -> Self {
        match refusal {
            CommandError::Rejected(rejection) => rejection.into(),
            CommandError::MempoolFull => Self::new("mempool_full"),
            CommandError::TooManyTables => Self::new("table_rate_limit"),
            CommandError::NotAtTable => Self::new("not_at_table"),
            CommandError::TooMuchTalk => Self::new("chat_rate_limit"),
            CommandError::TooManyLetters => Self::new("too_many_undelivered"),
            CommandError::ToOneself => Self::new("to_oneself"),
            CommandError::NoRotation(_) => Self::new("no_rotation"),
            CommandError::NotAuthentic => Self::new("not_authentic"),
            CommandError::Halted => Self::new("halted"),
            CommandError::Muted => Self::new("muted"),
        }
    }
}

impl From<&Rejection> for Cause {
    fn from(rejection: &Rejection) -> Self {
        match rejection {
            Rejection::NoAccount => Self::new("no_account"),
            Rejection::NonceUsed { .. } => Self::new("nonce_used"),
            Rejection::NonceTooFar => Self::new("nonce_too_far"),
            Rejection::Expired { .. } => Self::new("expired"),
            Rejection::ExpiryTooFar => Self::new("expiry_too_far"),
            Rejection::NoRoom => Self::new("no_room"),
            Rejection::NothingToTransfer => Self::new("nothing_to_transfer"),
            Rejection::InsufficientFunds { .. } => Self::new("insufficient_funds"),
            Rejection::TooLittleWork { .. } => Self::new("too_little_work"),
            Rejection::NoSuchTable { .. } => Self::new("no_such_table"),
            Rejection::NotOwner => Self::new("not_owner"),
            Rejection::TooManyTables => Self::new("too_many_tables"),
            Rejection::NoDiceKey => Self::new("no_dice_key"),
            Rejection::Withdrawn => Self::new("withdrawn"),
            Rejection::Table(refusal) => refusal.into(),
            Rejection::OldRules => Self::new("old_rules"),
            Rejection::NotAValidator => Self::new("not_a_validator"),
            Rejection::NoSuchProposal => Self::new("no_such_proposal"),
            Rejection::BadChange(_) => Self::new("bad_change"),
            Rejection::DiceRest => Self::new("validators_changing"),
            Rejection::NameKept { .. } => Self::new("name_rate_limit"),
            Rejection::NothingToProve => Self::new("nothing_to_prove"),
            Rejection::NotProved => Self::new("not_proved"),
            Rejection::Game(_) => Self::new("game_refused"),
            Rejection::AlreadyPreparing => Self::new("already_preparing"),
            Rejection::NotApproved => Self::new("not_approved"),
        }
    }
}

impl From<&TableError> for Cause {
    fn from(refusal: &TableError) -> Self {
        match refusal {
            TableError::Rules(_) => Self::new("invalid_rules"),
            TableError::EmptyBank => Self::new("empty_bank"),
            TableError::TooManyChips => Self::new("too_many_chips"),
            TableError::TableFull { seats } => Self::with("table_full", seats),
            TableError::AlreadySeated => Self::new("already_seated"),
            TableError::NotSeated => Self::new("not_seated"),
            TableError::Rolling => Self::new("rolling"),
            TableError::WrongRound { current } => Self::with("wrong_round", current),
            TableError::PuckOn { point } => Self::with("puck_on", point),
            TableError::PuckOff => Self::new("puck_off"),
            TableError::NotOffered { bet } => Self::with("not_offered", bet),
            TableError::HandUnderway => Self::new("hand_underway"),
            TableError::NoSevenBefore => Self::new("no_seven_before"),
            TableError::OnlyTravels { bet } => Self::with("only_travels", bet),
            TableError::NoFlatBet { flat } => Self::with("no_flat_bet", flat),
            TableError::NotAMultiple { unit } => Self::with("not_a_multiple", unit),
            TableError::OverOddsCap { cap } => Self::with("over_odds_cap", cap),
            TableError::UnderMinimum { minimum } => Self::with("under_minimum", minimum),
            TableError::OverMaximum { maximum } => Self::with("over_maximum", maximum),
            TableError::OverMaximumPayout { maximum } => Self::with("over_maximum_payout", maximum),
            TableError::OverMaximumPayoutOfAll { maximum } => {
                Self::with("over_maximum_payout_of_all", maximum)
            }
            TableError::TooManyBets { limit } => Self::with("too_many_bets", limit),
            TableError::BankCannotCover { .. } => Self::new("bank_cannot_cover"),
            TableError::NoSuchBet { bet } => Self::with("no_such_bet", bet),
            TableError::MoreThanIsUp { stake } => Self::with("more_than_is_up", stake),
            TableError::ContractBet { bet } => Self::with("contract_bet", bet),
            TableError::AlwaysOn { bet } => Self::with("always_on", bet),
            TableError::Reserved { free } => Self::with("reserved", free),
            TableError::NoChips => Self::new("no_chips"),
            TableError::NotTheShooter => Self::new("not_the_shooter"),
            TableError::NobodyElse => Self::new("nobody_else"),
            TableError::ShooterNeedsLineBet => Self::new("shooter_needs_line_bet"),
            TableError::BettingOpen { .. } => Self::new("betting_open"),
            TableError::ShooterHasTime { .. } => Self::new("shooter_has_time"),
            TableError::NothingToRoll => Self::new("nothing_to_roll"),
            TableError::NotTheOwner => Self::new("not_the_owner"),
            TableError::BetsUp => Self::new("bets_up"),
            TableError::Removed => Self::new("removed"),
            TableError::Closing => Self::new("closing"),
            TableError::Paused => Self::new("paused"),
            TableError::PauseUsedUp => Self::new("pause_used_up"),
            TableError::TooMuchOff { limit } => Self::with("too_much_off", limit),
        }
    }
}
