//! Stable codes for refusals, so that a client can word them itself. A released code never changes.

use alloc::string::{String, ToString as _};
use core::fmt::Display;

use bitcraps_protocol::chain::Rejection;
use bitcraps_protocol::craps::Refusal as AtTable;
use bitcraps_protocol::event::Refusal;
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

impl From<&Refusal> for Cause {
    fn from(refusal: &Refusal) -> Self {
        match refusal {
            Refusal::Rejected(rejection) => rejection.into(),
            Refusal::MempoolFull => Self::new("mempool_full"),
            Refusal::TooManyTables => Self::new("table_rate_limit"),
            Refusal::NotAtTable => Self::new("not_at_table"),
            Refusal::TooMuchTalk => Self::new("chat_rate_limit"),
            Refusal::TooManyLetters => Self::new("too_many_undelivered"),
            Refusal::ToOneself => Self::new("to_oneself"),
            Refusal::NoRotation(_) => Self::new("no_rotation"),
            Refusal::NotAuthentic => Self::new("not_authentic"),
            Refusal::Halted => Self::new("halted"),
            Refusal::Muted => Self::new("muted"),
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

impl From<&AtTable> for Cause {
    fn from(refusal: &AtTable) -> Self {
        match refusal {
            AtTable::Rules(_) => Self::new("invalid_rules"),
            AtTable::EmptyBank => Self::new("empty_bank"),
            AtTable::TooManyChips => Self::new("too_many_chips"),
            AtTable::TableFull { seats } => Self::with("table_full", seats),
            AtTable::AlreadySeated => Self::new("already_seated"),
            AtTable::NotSeated => Self::new("not_seated"),
            AtTable::Rolling => Self::new("rolling"),
            AtTable::WrongRound { current } => Self::with("wrong_round", current),
            AtTable::PuckOn { point } => Self::with("puck_on", point),
            AtTable::PuckOff => Self::new("puck_off"),
            AtTable::NotOffered { bet } => Self::with("not_offered", bet),
            AtTable::HandUnderway => Self::new("hand_underway"),
            AtTable::NoSevenBefore => Self::new("no_seven_before"),
            AtTable::OnlyTravels { bet } => Self::with("only_travels", bet),
            AtTable::NoFlatBet { flat } => Self::with("no_flat_bet", flat),
            AtTable::NotAMultiple { unit } => Self::with("not_a_multiple", unit),
            AtTable::OverOddsCap { cap } => Self::with("over_odds_cap", cap),
            AtTable::UnderMinimum { minimum } => Self::with("under_minimum", minimum),
            AtTable::OverMaximum { maximum } => Self::with("over_maximum", maximum),
            AtTable::OverMaximumPayout { maximum } => Self::with("over_maximum_payout", maximum),
            AtTable::OverMaximumPayoutOfAll { maximum } => {
                Self::with("over_maximum_payout_of_all", maximum)
            }
            AtTable::TooManyBets { limit } => Self::with("too_many_bets", limit),
            AtTable::BankCannotCover { .. } => Self::new("bank_cannot_cover"),
            AtTable::NoSuchBet { bet } => Self::with("no_such_bet", bet),
            AtTable::MoreThanIsUp { stake } => Self::with("more_than_is_up", stake),
            AtTable::ContractBet { bet } => Self::with("contract_bet", bet),
            AtTable::AlwaysOn { bet } => Self::with("always_on", bet),
            AtTable::Reserved { free } => Self::with("reserved", free),
            AtTable::NoChips => Self::new("no_chips"),
            AtTable::NotTheShooter => Self::new("not_the_shooter"),
            AtTable::NobodyElse => Self::new("nobody_else"),
            AtTable::ShooterNeedsLineBet => Self::new("shooter_needs_line_bet"),
            AtTable::BettingOpen { .. } => Self::new("betting_open"),
            AtTable::ShooterHasTime { .. } => Self::new("shooter_has_time"),
            AtTable::NothingToRoll => Self::new("nothing_to_roll"),
            AtTable::NotTheOwner => Self::new("not_the_owner"),
            AtTable::BetsUp => Self::new("bets_up"),
            AtTable::Removed => Self::new("removed"),
            AtTable::Closing => Self::new("closing"),
            AtTable::Paused => Self::new("paused"),
            AtTable::PauseUsedUp => Self::new("pause_used_up"),
            AtTable::TooMuchOff { limit } => Self::with("too_much_off", limit),
        }
    }
}
