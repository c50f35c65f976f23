//! Tells the host about arrivals, requests and the end of the night.

use std::time::{Duration, Instant};

use bitcraps_api::{CauseCode, GameView, PersonView};
use bitcraps_host::api::bank_name;
use bitcraps_host::runtime::Handle;
use bitcraps_host::sys::clock::unix_ms;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::Notice;
use bitcraps_tokio::api_client::ClientError;
use futures_util::StreamExt as _;
use serde_json::json;
use tokio::time::sleep;

use super::key_requests::KeyRequests;
use super::received::Reports;
use super::signal;
use crate::cli::bot::humans::Humans;
use crate::cli::game::page::word;
use crate::cli::game::standings::{self, Period};
use crate::cli::game::{honours, plan, progress, room, scores, tournament};
use crate::cli::output::labels;
use crate::cli::session::Session;

/// The minimum interval between two reads of the game, and the interval while a line is held back.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The polls for which a newcomer without a name is not reported. A name can be set only after
/// joining, and usually follows in the next block.
const NAME_POLLS: u32 = 20;
/// The polls for which the closing lines wait for the node's own check of a tournament.
const CHECK_POLLS: u32 = 40;

/// Prints the changes of the node's own game. Returns only if printing fails.
pub(crate) async fn report(
    session: &Session,
    node: &Handle,
    humans: &Humans,
) -> anyhow::Result<()> {
    let host = &node.status().peer.to_string();
    let mut before = None;
    let mut asking = KeyRequests::default();
    let mut unnamed = Unnamed::default();
    let mut received = Reports::default();
    let mut check_polls = 0;
    let mut transactions =
        signal::on(node, |notice| matches!(notice, Notice::Finalized { transactions: 1.., .. }));
    // The director reports what empty blocks do to the game.
    let mut game_changes = node.game_changes();
    loop {
        let mut is_up_to_date = false;
        // A node that stops ends the command; any other failure is temporary.
        if let Ok(mut game) = session.client.game(host).await
            && is_settled(&game, &mut check_polls)
            // A table that is being replaced in its lobby has not ended a night.
            && !(node.is_night_starting() && before.as_ref().is_some_and(GameView::is_in_lobby))
        {
            // Bots and unnamed newcomers take up room too.
            let full = room::news(before.as_ref(), &game);
            game.overall.players.retain(|row| !humans.is_bot(&row.player.peer));
            unnamed.hold_back(&mut game, before.as_ref());
            let mut lines = changes(before.as_ref(), &game);
            lines.extend(received.news(&session.client, &game).await);
            lines.extend(full);
            let waiting = match session.client.key_copies().await {
                Ok(copies) => Some(copies.waiting),
                // Only pages ask for keys.
                Err(ClientError::Refused(error)) if error.cause.is(CauseCode::NO_PAGE) => {
                    Some(Vec::new())
                }
                Err(_) => None,
            };
            if let Some(waiting) = waiting {
                // Nothing announces that a request has expired.
                is_up_to_date =
                    waiting.is_empty() && unnamed.0.is_empty() && !received.is_behind(&game);
                lines.extend(asking.news(waiting, Instant::now()));
            }
            if !lines.is_empty() {
                session.output.answer(&json!({ "news": lines }), || lines.join("\n"))?;
            }
            before = Some(game);
        }
        sleep(POLL_INTERVAL).await;
        if is_up_to_date {
            tokio::select! {
                Some(()) = transactions.recv() => {}
                Some(()) = game_changes.next() => {}
                () = link_expiry(node, before.as_ref()) => {}
            }
        }
    }
}

/// Waits until the game's link is due to expire, by the wall clock.
async fn link_expiry(node: &Handle, game: Option<&GameView>) {
    let link = game.and_then(|game| game.invitation.as_ref());
    let Some(expires_ms) = link.filter(|link| !link.expired).map(|link| link.expires_ms) else {
        return std::future::pending().await;
    };
    node.wait_for(move |_| (unix_ms() >= expires_ms).then_some(())).await;
}

/// Whether the host's program and the node's check have caught up with the game, so that its
/// standings can be final. `check_polls` counts the calls that have waited for the check.
fn is_settled(game: &GameView, check_polls: &mut u32) -> bool {
    *check_polls = if scores::is_pending(game) { check_polls.saturating_add(1) } else { 0 };
    if (1..=CHECK_POLLS).contains(check_polls) {
        return false;
    }
    game.round.is_some() || game.plan.as_ref().is_some_and(|plan| plan.next_break.is_none())
}

/// The newcomers without a name, with the number of polls since they arrived.
#[derive(Default)]
struct Unnamed(SortedMap<String, u32>);

impl Unnamed {
    /// Removes from `game` the newcomers whose name may still follow.
    fn hold_back(&mut self, game: &mut GameView, before: Option<&GameView>) {
        let Some(before) = before else { return };
        let known: SortedSet<_> = people(before).map(|person| &person.peer).collect();
        let new = people(game).filter(|person| !has_name(person) && !known.contains(&person.peer));
        let polls = |peer: &String| self.0.get(peer).map_or(0, |polls| polls + 1);
        self.0 = new.map(|person| (person.peer.clone(), polls(&person.peer))).collect();
        let is_due =
            |person: &PersonView| self.0.get(&person.peer).is_none_or(|n| *n >= NAME_POLLS);
        game.overall.players.retain(|row| is_due(&row.player));
        game.waiting.retain(is_due);
    }
}

fn people(game: &GameView) -> impl Iterator<Item = &PersonView> {
    game.overall.players.iter().map(|row| &row.player).chain(&game.waiting)
}

fn has_name(person: &PersonView) -> bool {
    labels::has_name(&person.peer, &person.called)
}

/// Returns the subject of a sentence about `person`.
fn subject(person: &PersonView) -> &str {
    if has_name(person) { &person.called } else { "somebody without a name" }
}

/// Describes what has changed. Without `before`, lists only the open requests.
fn changes(before: Option<&GameView>, now: &GameView) -> Vec<String> {
    let mut lines = Vec::new();
    // Otherwise a removed or muted player could fill the host's terminal.
    let is_heard = |it: &PersonView| !now.removed.contains(it) && !now.muted.contains(it);
    if let Some(before) = before {
        for row in now.overall.players.iter().filter(|row| !row.is_guest && is_heard(&row.player)) {
            let name = subject(&row.player);
            let mut earlier = before.overall.players.iter().filter(|it| !it.is_guest);
            match earlier.find(|it| it.player.peer == row.player.peer) {
                None => lines.push(format!("{name} has joined")),
                // The bank's account makes way for the host's page.
                Some(it) if row.player == now.host && *name == bank_name(&it.player.called) => {}
                Some(it) if it.player.called != row.player.called => {
                    lines.push(format!("{} is now {name}", subject(&it.player)));
                }
                Some(_) => {}
            }
        }
    }
    // A request is repeated under a new label, because the old one no longer works.
    for player in now.waiting.iter().filter(|it| is_heard(it)) {
        if before.is_none_or(|before| !before.waiting.contains(player)) {
            let (name, word) = (subject(player), word(player));
            lines.push(format!("{name} asks to join; type: admit {word}, or: decline {word}"));
        }
    }
    // The host's program declines the requests beyond the limit.
    let is_open = |it: &PersonView| is_heard(it) && !plan::is_out_of_rebuys(now, &it.peer);
    for player in now.rebuys.iter().filter(|it| is_open(it)) {
        if before.is_none_or(|before| !before.rebuys.contains(player)) {
            let (name, word) = (subject(player), word(player));
            lines.push(format!("{name} asks for a re-buy; type: rebuy {word}, or: decline {word}"));
        }
    }
    lines.extend(before.iter().flat_map(|before| progress::news(before, now)));
    if now.table_name.is_none() && before.is_some_and(|before| before.table_name.is_some()) {
        lines.push(format!("the table has closed. {}", Period::Tonight.title(now)));
        lines.extend(standings::lines(now, Period::Tonight));
        lines.extend(tournament::winner(now));
        lines.extend(standings::verdict(now, Period::Tonight));
        if now.score_check.is_some() {
            lines.push("To save a proof of the places, type: standings --export FILE.night".into());
        }
        lines.push("Type again to play another night, or quit to stop.".into());
        if now.tournament().is_none() {
            lines.push("For a rematch with equal chips, type: again --equal-chips".into());
        }
    }
    lines.extend(before.and_then(|before| honours::rematch_news(before, now)));
    lines
}
