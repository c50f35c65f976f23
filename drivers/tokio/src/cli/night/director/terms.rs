//! Tells the host when a night does not get the terms that they have chosen.

use bitcraps_host::api::{CauseCode, Code, RequestError};
use bitcraps_protocol::night::director::{ChoiceError, Scene, Table};
use bitcraps_protocol::night::{Tournament, fair_rules};

use crate::cli::args::Host;
use crate::cli::output::{aside, grouped, quantity};

/// Whether a table is fit for the fair terms.
pub(super) fn has_fair_limits(scene: &Scene, table: &Table) -> bool {
    fair_rules(table.rules.clone(), scene.starting_score()) == table.rules
}

/// Warns of the options of a start that `tournament`, tonight's, does not follow.
pub(super) fn warn_of_terms(host: &Host, tournament: Option<&Tournament>) {
    let kind = tournament.map(|own| (own.come_outs, own.is_fair));
    if host.come_outs().is_some_and(|come_outs| kind != Some((come_outs, host.fair))) {
        aside(
            "warning: the night continues on its earlier terms; for this tournament, add --new-night",
        );
    }
    let Some(tournament) = tournament else { return };
    if let Some(buy_in) = host.buy_in.filter(|buy_in| *buy_in != tournament.chips) {
        aside(&format!(
            "warning: in this tournament, everybody still starts with {}; for {}, add --new-night",
            grouped(tournament.chips),
            grouped(buy_in)
        ));
    }
    let [.., stake] = tournament.stakes;
    if stake > tournament.chips {
        aside(&format!(
            "warning: the last round's stake of {} is above the buy-in of {}; lower --min, raise \
             --buy-in, or use --fair",
            grouped(stake),
            grouped(tournament.chips)
        ));
    }
    if host.rolls.or(host.rebuys).is_some() {
        aside("warning: a tournament has three rounds, and ignores --rolls and --rebuys");
    }
}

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
