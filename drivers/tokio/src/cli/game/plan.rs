//! A night's plan as players see it: breaks, rests, the limit on re-buys, and who needs a seat.

use bitcraps_api::GameView;
use bitcraps_protocol::night::{Hold, HoldKind, NightPlan};

pub(crate) const NO_BREAKS: &str =
    "the host has turned breaks off; ask the host to pause the table";
pub(crate) const TOURNAMENT_REST: &str = "play rests: over half of the players are offline. It \
                                          goes on when they return, or when the host resumes";
pub(crate) const HOW_TO_START: &str = "When everybody is in, type: start";

/// Returns the break or rest, if the table is paused for one.
pub(crate) fn hold(game: &GameView) -> Option<&Hold> {
    if !game.paused {
        return None;
    }
    game.plan.as_ref()?.hold.as_ref()
}

/// Whether a tournament rests for players who are offline. No guest can end that.
pub(crate) fn is_tournament_resting(game: &GameView) -> bool {
    game.tournament().is_some() && hold(game).is_some_and(|hold| hold.kind == HoldKind::Rest)
}

/// Whether the host's program would ignore a request for a break.
pub(crate) fn are_breaks_off(game: &GameView) -> bool {
    game.plan.as_ref().is_some_and(|plan| plan.breaks_off)
}

/// Whether `player` has lost the connection to the host.
pub(crate) fn is_offline(plan: &NightPlan, player: &str) -> bool {
    player.parse().is_ok_and(|key| plan.offline.contains(&key))
}

/// Whether the host's program would decline a re-buy for `player`.
pub(crate) fn is_out_of_rebuys(game: &GameView, player: &str) -> bool {
    let row = game.tonight.players.iter().find(|row| row.player.peer == player);
    let (key, bought_in) = (player.parse().unwrap_or_default(), row.map_or(0, |row| row.bought_in));
    game.plan.as_ref().is_some_and(|plan| !plan.allows_rebuy(&key, bought_in, game.buy_in))
}

/// Explains why a player [`is_out_of_rebuys`].
pub(crate) fn no_rebuys(game: &GameView) -> &'static str {
    match game.tournament() {
        Some(_) => {
            "a tournament has no re-buys; if you run out, you get the stake at each come-out"
        }
        None => "you have had all re-buys that the host allows tonight",
    }
}

/// Returns whether the member `own` needs a seat to be listed in the lobby or to get equal chips.
pub(crate) fn needs_seat(game: &GameView, own: &str) -> bool {
    let has_equal_chips = game.plan.as_ref().is_some_and(|plan| plan.equal_chips.is_some());
    (game.is_in_lobby() || has_equal_chips || game.tournament().is_some()) && may_play(game, own)
}

fn may_play(game: &GameView, own: &str) -> bool {
    let is_member = game.overall.players.iter().any(|row| row.player.peer == own);
    let may_sit = game.host.peer != own && game.removed.iter().all(|it| it.peer != own);
    game.round.is_some() && is_member && may_sit
}
