//! A game as text: its state, its open requests, and the changes between two views of it.

use bitcraps_api::GameView;
use bitcraps_host::api::Timeline;

use super::condition::Condition;
use super::{room, tournament};
use crate::cli::output::words::local_time;
use crate::cli::output::{grouped, plain, quantity};

/// Describes a game. Its host also sees the commands that answer requests.
pub(crate) fn game(
    game: &GameView,
    condition: &Condition,
    is_host: bool,
    timeline: &Timeline,
) -> String {
    let started = local_time(timeline.local_ms(game.started_ms));
    let state = match (game.closing, game.paused, game.last_hand) {
        (true, ..) => ", closing",
        (false, true, true) => ", paused, last hand",
        (false, true, false) => ", paused",
        (false, false, true) => ", last hand",
        (false, false, false) => "",
    };
    let table = match &game.table_name {
        Some(name) => format!("{} \"{}\"{state}", game.table, plain(name)),
        None => format!("{}, closed", game.table),
    };
    let escrow = game.invitation.as_ref().filter(|link| link.escrow > 0);
    let escrow =
        escrow.map(|link| format!("{} set aside for the link", quantity(link.escrow, "chip")));
    [
        line("host", &game.host.called),
        line("night", &format!("{}, since {started}", game.night)),
        line("table", &table),
        night(condition, is_host),
        line("buy-in", &quantity(game.buy_in, "chip")),
        line("escrow", &escrow.unwrap_or_default()),
        line("members", &list(game.overall.players.iter().map(|row| &row.player.called))),
        line("removed", &list(game.removed.iter().map(|player| &player.called))),
        line("muted", &list(game.muted.iter().map(|player| &player.called))),
        requests(game, is_host),
    ]
    .concat()
}

/// Formats a night's condition as labelled lines.
pub(crate) fn night(condition: &Condition, is_host: bool) -> String {
    let mut previous = "";
    let lines = condition.rows(is_host).into_iter().map(|(label, text)| {
        line(if std::mem::replace(&mut previous, label) == label { "" } else { label }, &text)
    });
    lines.collect()
}

/// Lists the open requests by kind, and any lack of room for new members.
pub(crate) fn requests(game: &GameView, is_host: bool) -> String {
    let kinds = [
        ("waiting", &game.waiting, "to let them in: bitcraps game admit --all"),
        ("re-buys", &game.rebuys, "to approve one: bitcraps game rebuy PLAYER"),
    ];
    let lines = kinds.map(|(label, players, hint)| {
        let names = list(players.iter().map(|player| &player.called));
        let has_hint = is_host && !names.is_empty();
        line(label, &if has_hint { format!("{names}; {hint}") } else { names })
    });
    let room = if is_host { room::advice(game) } else { room::state(game) };
    [lines.concat(), line("room", &room.unwrap_or_default())].concat()
}

/// Returns the sentences that tell the account `own` what has changed: requests, received chips and
/// a full game for the host, and the answer to its re-buy request for a player.
pub(crate) fn news(before: Option<&GameView>, now: &GameView, own: &str) -> Vec<String> {
    if now.host.peer == own {
        let kinds = [
            (&now.waiting, before.map(|game| &game.waiting), "to join"),
            (&now.rebuys, before.map(|game| &game.rebuys), "for a re-buy"),
        ];
        let new = kinds.into_iter().flat_map(|(players, known, wish)| {
            let known = known.map_or(&[][..], Vec::as_slice);
            let new = players
                .iter()
                .filter(move |player| known.iter().all(|old| old.peer != player.peer));
            new.map(move |player| format!("Request from {} {wish}.", player.called))
        });
        let known = before.map_or(&[][..], |game| &game.tonight.players);
        let received = now.tonight.players.iter().filter_map(|row| {
            let old = known.iter().find(|old| old.player.peer == row.player.peer);
            let is_news = row.received > old.map_or(0, |old| old.received);
            let name = &row.player.called;
            is_news
                .then(|| format!("{name} has received chips: {} tonight.", grouped(row.received)))
        });
        return new.chain(received).chain(room::news(before, now)).collect();
    }
    let Some(before) = before else { return Vec::new() };
    match bought_in(now, own).saturating_sub(bought_in(before, own)) {
        0 if wants_rebuy(before, own) && !wants_rebuy(now, own) => {
            vec!["Your re-buy request was declined or withdrawn.".to_owned()]
        }
        0 => Vec::new(),
        chips if now.tournament().is_some() => {
            vec![format!("The host has added {}.", quantity(chips, "chip"))]
        }
        chips => vec![format!("You bought in for {}.", quantity(chips, "chip"))],
    }
}

/// Returns the total of a player's buy-ins on all nights.
pub(crate) fn bought_in(game: &GameView, player: &str) -> u64 {
    let row = game.overall.players.iter().find(|row| row.player.peer == player);
    row.map_or(0, |row| row.bought_in)
}

/// Returns a member's chips, including those on the game's table.
pub(crate) fn chips(game: &GameView, player: &str) -> Option<u64> {
    game.overall.players.iter().find(|row| row.player.peer == player).map(|row| row.chips)
}

pub(crate) fn wants_rebuy(game: &GameView, player: &str) -> bool {
    game.rebuys.iter().any(|rebuy| rebuy.peer == player)
}

fn list<'a>(labels: impl Iterator<Item = &'a String>) -> String {
    labels.map(String::as_str).collect::<Vec<_>>().join(", ")
}

/// Formats a labelled line, or nothing if `value` is empty.
pub(crate) fn line(label: &str, value: &str) -> String {
    if value.is_empty() { String::new() } else { format!("{label:<9} {value}\n") }
}

/// Returns the lines of `status` about a night: for a guest with their chips, and for the host with
/// the open requests.
pub(crate) fn status(game: &GameView, condition: &Condition, own: &str) -> String {
    let is_host = game.host.peer == own;
    let state = if game.table_name.is_some() { "" } else { ", closed" };
    let place = format!("{} of {}, at table {}{state}", game.night, game.host.called, game.table);
    let rest = if is_host {
        requests(game, true)
    } else {
        let chips = chips(game, own).map(grouped);
        let score = game.tournament().and_then(|tournament| tournament.score(&own.parse().ok()?));
        let score = score.map(|entry| tournament::score(entry.score));
        let rows = [("chips", chips), ("score", score)];
        rows.map(|(label, value)| line(label, &value.unwrap_or_default())).concat()
    };
    [line("night", &place), night(condition, is_host), rest].concat()
}
