//! News of a night's progress for the host's console: the lobby, rounds, connections and breaks.

use bitcraps_api::GameView;
use bitcraps_protocol::night::NightPlan;

use super::condition::{Condition, describe_hold};
use super::plan::{HOW_TO_START, hold};
use super::{scores, tournament};

/// Describes, for the host's console, what the host's program has done between two views.
pub(crate) fn news(before: &GameView, now: &GameView) -> Vec<String> {
    let is_reached = |plan: &NightPlan| {
        plan.goal.zip(now.round).is_some_and(|(goal, round)| goal.left(round) <= 1)
    };
    let mut lines = Vec::new();
    let [old, new] = [before, now].map(Condition::of);
    if before.night == now.night && before.tournament().is_some() != now.tournament().is_some() {
        lines.extend(new.terms.iter().cloned());
    }
    if now.is_in_lobby() && !before.is_in_lobby() {
        lines.push(format!("in the lobby: {} so far. {HOW_TO_START}", new.attendance()));
    } else if now.is_in_lobby() && new.players.len() > old.players.len() {
        lines.push(format!("in the lobby: {} so far", new.attendance()));
    } else if before.is_in_lobby() && !now.paused && now.round.is_some() {
        lines.push("everybody is in: bets are open".into());
    }
    lines.extend(tournament::round_news(before, now));
    let known = scores::warnings(before);
    lines.extend(scores::warnings(now).into_iter().filter(|warning| !known.contains(warning)));
    // On other nights, phones come and go without consequence.
    if now.is_in_lobby() || now.tournament().is_some() {
        lines.extend(connection_news(&old, &new, now));
    }
    // A game that is full needs other advice than a new link.
    if !now.is_full
        && let (Some(old), Some(new)) = (old.link, new.link)
    {
        lines.extend(new.news(&old));
    }
    match (hold(before), hold(now)) {
        (None, Some(hold)) => {
            lines.push(format!("{}; to play on, type: resume", describe_hold(now, hold)))
        }
        (Some(_), None) if !now.paused && now.round.is_some() => lines.push("play goes on".into()),
        _ => {}
    }
    if now.last_hand && !before.last_hand && now.plan.as_ref().is_some_and(is_reached) {
        lines.push("the rolls are running out: this is the last hand".into());
    }
    lines
}

fn connection_news(before: &Condition, now: &Condition, game: &GameView) -> Vec<String> {
    let changed = now.players.iter().filter(|player| {
        before.players.iter().any(|old| old.peer == player.peer && old.offline != player.offline)
            && game.muted.iter().all(|muted| muted.peer != player.peer)
    });
    let state = |is_offline| if is_offline { "offline" } else { "back" };
    changed.map(|player| format!("{} is {}", player.called, state(player.offline))).collect()
}
