//! The words for the host: its machine's refusals and news.

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::night::director::ChoiceError;
use bitcraps_protocol::night::host::News;

use crate::cli::output::hosting::LOBBY;
use crate::cli::output::{aside, grouped, quantity};

/// Returns the API's error for a choice that the director has refused.
pub(super) fn refusal(error: ChoiceError) -> RequestError {
    let cause = match error {
        ChoiceError::InTournament
        | ChoiceError::NightHasBegun
        | ChoiceError::OtherTable
        | ChoiceError::TableOpen => CauseCode::TABLE_OPEN,
        ChoiceError::GoalPassed { .. } => CauseCode::GOAL_PASSED,
        ChoiceError::TableClosed => CauseCode::TABLE_CLOSED,
        ChoiceError::NotInLobby | ChoiceError::NotResumed => CauseCode::PAUSED,
        ChoiceError::NotShooter | ChoiceError::StakeIsUp => CauseCode::CANNOT_SKIP,
        ChoiceError::Rolling => CauseCode::ROLLING,
        ChoiceError::NobodyElse => CauseCode::NOBODY_ELSE,
        ChoiceError::Failed => CauseCode::INTERNAL_ERROR,
        ChoiceError::TooFewChips { level, cost } => {
            let message = format!(
                "topping everybody up to {} takes {}, which is over half of yours: play again \
                 without equal chips",
                grouped(level),
                quantity(cost, "chip")
            );
            return RequestError::new(Code::Refused, CauseCode::INSUFFICIENT_FUNDS, message);
        }
        ChoiceError::OutOfRange { .. } => return RequestError::invalid(error.to_string()),
    };
    RequestError::new(Code::Refused, cause, error.to_string())
}

/// Prints what the host must know, and logs the rest.
pub(super) fn tell(news: News) {
    match news {
        News::StateLost => aside(
            "warning: the file `nights` lacks this night. A tournament waits until a guest returns its \
             record, or until you type: start",
        ),
        News::Recovered => {
            aside("note: the tournament continues from the record that a guest has kept")
        }
        News::EmptyStart => aside("note: the night has begun, but nobody is seated yet"),
        News::MostOffline => aside(
            "warning: over half of the players are offline, and miss their stakes. To wait for \
             them, type: pause",
        ),
        News::LacksRoll(round) => aside(&format!(
            "warning: this node lacks the block of roll {round}, so it cannot score the tournament. \
             The guests' scores go on; to end it, type: last-hand"
        )),
        News::TopUpRefused => {
            aside("warning: a player lacks equal chips until you can pay; `table draw` frees some");
        }
        News::Lobby(true) => {
            tracing::info!("the night is {LOBBY}: `bitcraps game start`")
        }
        News::Lobby(false) => tracing::info!("the night has left the lobby"),
        News::FreeingSeat(player) => {
            tracing::info!(%player, "freeing the seat of a player")
        }
        News::RestartingBetting => {
            tracing::info!("restarting the betting time for a player's first stake");
        }
    }
}
