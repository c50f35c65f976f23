//! Tells the host why a night does not get the terms that they have chosen.

use bitcraps_host::api::{CauseCode, Code, RequestError};
use bitcraps_protocol::night::director::ChoiceError;

use crate::cli::output::{grouped, quantity};

/// Returns the API's error for a choice that the director has refused.
pub(super) fn refusal(error: ChoiceError) -> RequestError {
    let cause = match error {
        ChoiceError::InTournament | ChoiceError::NightHasBegun => CauseCode::TABLE_OPEN,
        ChoiceError::GoalPassed { .. } => CauseCode::GOAL_PASSED,
        ChoiceError::TableClosed => CauseCode::TABLE_CLOSED,
        ChoiceError::NotInLobby => CauseCode::PAUSED,
        ChoiceError::TooFewChips { level, cost } => {
            let message = format!(
                "topping everybody up to {} takes {}, which is over half of yours: play again \
                 without equal chips",
                grouped(level),
                quantity(cost, "chip")
            );
            return RequestError::new(Code::Refused, CauseCode::INSUFFICIENT_FUNDS, message);
        }
        _ => return RequestError::invalid(error.to_string()),
    };
    RequestError::new(Code::Refused, cause, error.to_string())
}
