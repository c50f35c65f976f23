//! Text for the end of a tournament: the awards, the wins across nights, and the requests for a
//! rematch. The core decides all three.

use std::cmp::Reverse;

use bitcraps_api::GameView;

use super::scores::name;
use crate::cli::output::listed;

/// Returns a line for each player's award: `Award for anna. Big win: 150 on one roll.`.
pub(crate) fn awards(game: &GameView) -> Vec<String> {
    let lines = game.awards.iter();
    lines
        .map(|award| format!("Award for {}. {}.", name(game, &award.key), award.describe()))
        .collect()
}

/// Lists the winners of the game's tournaments, best first: `anna 2, ben 1 (holder)`.
pub(crate) fn wins(game: &GameView) -> Option<String> {
    let plan = game.plan.as_ref()?;
    let mut winners = Vec::from_iter(&plan.wins);
    winners.sort_by_key(|(_, wins)| Reverse(**wins));
    let parts = Vec::from_iter(winners.into_iter().map(|(key, wins)| {
        let mark = if plan.holders.contains(key) { " (holder)" } else { "" };
        format!("{} {wins}{mark}", name(game, key))
    }));
    (!parts.is_empty()).then(|| parts.join(", "))
}

/// Says who wants a rematch: `anna and ben ask for a rematch`.
pub(crate) fn rematch(game: &GameView) -> Option<String> {
    let names = Vec::from_iter(game.plan.as_ref()?.rematch.iter().map(|key| name(game, key)));
    let verb = match names.len() {
        0 => return None,
        1 => "asks",
        _ => "ask",
    };
    Some(format!(
        "{} {verb} for a rematch",
        listed(&Vec::from_iter(names.iter().map(String::as_str)))
    ))
}

/// Tells the host if a further player has asked since `before`.
pub(crate) fn rematch_news(before: &GameView, now: &GameView) -> Option<String> {
    let count = |game: &GameView| game.plan.as_ref().map_or(0, |plan| plan.rematch.len());
    if count(now) <= count(before) {
        return None;
    }
    Some(format!("{}; type: again", rematch(now)?))
}

/// Whether the table has closed on a tournament in which the player with this key has a score.
pub(crate) fn may_ask_for_rematch(game: &GameView, key: &str) -> bool {
    let mut rows = game.tonight.players.iter();
    game.table_name.is_none()
        && rows.any(|row| row.player.peer == key && row.score.is_some() && !row.is_banned)
}
