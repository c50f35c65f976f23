//! The shutdown of `host`: notifies the players, and prints the standings.

use std::time::Duration;

use bitcraps_api::{GameView, RankView};
use bitcraps_host::config::Settings;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_tokio_node::runtime::Running;
use serde_json::json;
use tokio::time::sleep;

use super::backups;
use super::director::{self, Machine};
use crate::cli::game::scores;
use crate::cli::game::standings::{self, Period};
use crate::cli::output::aside;
use crate::cli::output::labels::Labels;
use crate::cli::session::Session;

/// The time that the last record gets to reach the players before their links close.
const DELIVERY_TIME: Duration = Duration::from_millis(400);

pub(crate) async fn report(
    config: &Settings,
    session: &Session,
    running: &Running,
    machine: &Machine,
) {
    let Ok(game) = session.client.game(&running.address().peer.to_string()).await else { return };
    if let Some(reminder) = backups::reminder(config, &game) {
        aside(&format!("warning: {reminder}"));
    }
    // The caller allows little time.
    tokio::join!(tell_players(running, machine, &game), print_standings(session, &game));
}

async fn tell_players(running: &Running, machine: &Machine, game: &GameView) {
    // A night that is over loses nothing.
    if game.round.is_some()
        && director::stop(running, machine).await
        && !running.handle().status().peers.is_empty()
    {
        sleep(DELIVERY_TIME).await;
    }
}

async fn print_standings(session: &Session, game: &GameView) {
    let has_played = |row: &RankView| row.player != game.host || row.has_bet || row.on_table > 0;
    let has_players = game.tonight.players.iter().any(has_played);
    if has_players {
        let mut lines = vec![Period::Tonight.title(game)];
        lines.extend(standings::lines(game, Period::Tonight));
        lines.extend(scores::lines(game));
        // After a hangup there is no terminal.
        let _ = session.output.answer(&json!({ "news": lines }), || lines.join("\n"));
    }
    warn_of_open_table(session, game, has_players).await;
}

async fn warn_of_open_table(session: &Session, game: &GameView, has_players: bool) {
    const FINISH: &str = "To finish the night, start again and type: last-hand";
    let Ok(table) = session.client.table(game.table).await else { return };
    let players: SortedSet<_> = table.bets.iter().map(|bet| &bet.player).collect();
    if players.is_empty() {
        if has_players {
            aside(&format!("The table stays open. {FINISH}"));
        }
        return;
    }
    let labels = Labels::fetch(&session.client, players.iter().copied()).await;
    let names: Vec<_> = players.iter().map(|player| labels.of(player)).collect();
    let names = names.join(", ");
    aside(&format!("warning: bets of {names} are still up, and stay on the table. {FINISH}"));
}
