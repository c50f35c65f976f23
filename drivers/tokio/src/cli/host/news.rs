//! Tells the host about arrivals, requests and the end of the night.

use std::time::Duration;

use bitcraps_host::api::{GameView, PersonView};
use serde_json::json;
use tokio::time::sleep;

use super::game::page::{self, word};
use super::standings::{self, Period};
use crate::cli::session::Session;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Prints the changes of the game of `host`. Returns only if printing fails.
pub(super) async fn report(session: &Session, host: &str) -> anyhow::Result<()> {
    let (mut before, mut asking) = (None, Vec::new());
    loop {
        // A node that stops ends the command; any other failure is temporary.
        if let Ok(game) = session.client.game(host).await {
            let mut lines = changes(before.as_ref(), &game);
            if let Ok(copies) = session.client.key_copies().await {
                let new = copies.waiting.iter().filter(|player| !asking.contains(*player));
                lines.extend(new.map(|player| page::request(player, "type:")));
                asking = copies.waiting;
            }
            if !lines.is_empty() {
                session.output.answer(&json!({ "news": lines }), || lines.join("\n"))?;
            }
            before = Some(game);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Describes what has changed. Without `before`, lists only the open requests.
fn changes(before: Option<&GameView>, now: &GameView) -> Vec<String> {
    let mut lines = Vec::new();
    // Otherwise a removed or muted player could fill the host's terminal.
    let is_heard = |it: &PersonView| !now.removed.contains(it) && !now.muted.contains(it);
    if let Some(before) = before {
        for row in now.overall.players.iter().filter(|row| !row.is_guest && is_heard(&row.player)) {
            let mut earlier = before.overall.players.iter().filter(|it| !it.is_guest);
            match earlier.find(|it| it.player.peer == row.player.peer) {
                None => lines.push(format!("{} has joined", row.player.called)),
                Some(it) if it.player.called != row.player.called => {
                    lines.push(format!("{} is now {}", it.player.called, row.player.called));
                }
                Some(_) => {}
            }
        }
    }
    // A request is repeated under a new label, because the old one no longer works.
    for player in now.waiting.iter().filter(|it| is_heard(it)) {
        if before.is_none_or(|before| !before.waiting.contains(player)) {
            let (label, word) = (&player.called, word(player));
            lines.push(format!("{label} asks to join; type: admit {word}, or: decline {word}"));
        }
    }
    for player in now.rebuys.iter().filter(|it| is_heard(it)) {
        if before.is_none_or(|before| !before.rebuys.contains(player)) {
            let (label, word) = (&player.called, word(player));
            lines
                .push(format!("{label} asks for a re-buy; type: rebuy {word}, or: decline {word}"));
        }
    }
    if now.table_name.is_none() && before.is_some_and(|before| before.table_name.is_some()) {
        lines.push(format!("the table has closed. {}", Period::Tonight.title(now)));
        lines.extend(standings::lines(now, Period::Tonight));
        lines.push("Type quit to stop. The same command starts the next night.".into());
    }
    lines
}
