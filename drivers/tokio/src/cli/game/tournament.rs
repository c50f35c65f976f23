//! A tournament as terminals show it: its rounds, the stake that is due, and the winner. The rules
//! are in the core, and [`scores`](super::scores) says whether this node has checked the figures.

use std::time::Duration;

use bitcraps_api::{GameView, PlayerView, TableView};
use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::night::{Tournament, counted};
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::time::{Instant, sleep};

use crate::cli::output::{grouped, listed, signed};

/// The time after which a removal from a tournament's table is taken for a ban.
const READMISSION_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Describes how far the tournament is: `round 2 of 3, come-out 1 of 8, stake 25`.
pub(crate) fn progress(tournament: &Tournament) -> String {
    if tournament.is_over() {
        return "the last come-out is decided".into();
    }
    format!(
        "round {} of {}, come-out {} of {}, stake {}",
        tournament.round(),
        tournament.stakes.len(),
        tournament.come_out(),
        tournament.come_outs,
        grouped(tournament.stake())
    )
}

/// Returns the sentence that completes a tournament's rules.
pub(crate) fn round_length(come_outs: u32) -> String {
    format!("Each round has {}.", counted(come_outs, "come-out"))
}

/// Announces a round that has begun since `before`, with the standings.
pub(crate) fn round_news(before: &GameView, now: &GameView) -> Option<String> {
    let round = |game: &GameView| {
        let is_running = game.round.is_some() && !game.is_in_lobby();
        game.tournament().filter(|_| is_running).map(Tournament::round)
    };
    let number = round(now).filter(|number| round(before) != Some(*number))?;
    let start = format!("Round {number}: the stake is {}.", grouped(now.tournament()?.stake()));
    let places = now.tonight.players.iter().filter_map(|row| {
        Some(format!("{}. {} {}", row.place?, row.player.called, score(row.score?)))
    });
    let places = places.collect::<Vec<_>>().join(", ");
    Some(if places.is_empty() { start } else { format!("{start} Standings: {places}.") })
}

/// Returns the names of the players in first place, and their score.
pub(crate) fn leaders(game: &GameView) -> Option<(Vec<&str>, i64)> {
    let mut first = game.tonight.players.iter().filter(|row| row.place == Some(1)).peekable();
    let best = first.peek()?.score?;
    Some((first.map(|row| row.player.called.as_str()).collect(), best))
}

/// Names the winner, once the table has closed and this node has the last scores.
pub(crate) fn winner(game: &GameView) -> Option<String> {
    if game.table_name.is_some() || lacks_last_rolls(game) {
        return None;
    }
    let (names, best) = leaders(game)?;
    let verb = if names.len() == 1 { "wins the tournament" } else { "share first place" };
    let mut first = game.tonight.players.iter().filter(|row| row.place == Some(1));
    let how = if first.any(|row| !row.roll_off.is_empty()) { ", after a roll-off" } else { "" };
    Some(format!("{} {verb} with {}{how}", listed(&names), score(best)))
}

/// Returns the sentence about a tournament that has closed.
pub(crate) fn outcome(game: &GameView) -> Option<String> {
    if game.table_name.is_none() && lacks_last_rolls(game) {
        return Some("This node is still checking the last rolls.".into());
    }
    Some(format!("{}.", winner(game)?))
}

/// Whether this node checks the scores, and further rolls may change them.
fn lacks_last_rolls(game: &GameView) -> bool {
    let is_running = |tournament: &Tournament| !tournament.has_ended && !tournament.is_over();
    game.score_check.is_some() && game.tournament().is_some_and(is_running)
}

/// Formats a score, which has a sign only if it is negative.
pub(crate) fn score(score: i64) -> String {
    u64::try_from(score).map_or_else(|_| signed(score), grouped)
}

/// Returns a player's chips on pass and on don't pass.
pub(crate) fn line_bets(table: &TableView, player: &str) -> [u64; 2] {
    [Bet::Pass, Bet::DontPass].map(|line| {
        let line = line.to_string();
        let bet = table.bets.iter().find(|bet| bet.player == player && bet.bet == line);
        bet.map_or(0, |bet| bet.amount)
    })
}

/// Returns a player's chips on pass, minus those on don't pass.
pub(crate) fn line(table: &TableView, player: &str) -> i64 {
    let [pass, dont_pass] =
        line_bets(table, player).map(|chips| i64::try_from(chips).unwrap_or(i64::MAX));
    pass - dont_pass
}

/// Returns `seat`, or a later view if it shows a new removal from the tournament of `host`. The
/// host frees a seat by removing and readmitting its player, which must not look like a ban.
pub(crate) async fn after_readmission(
    client: &Client,
    host: &str,
    before: Option<&PlayerView>,
    mut seat: PlayerView,
) -> Result<PlayerView, ClientError> {
    let is_new = is_removed(&seat) && !before.is_some_and(is_removed);
    if is_new && client.game(host).await.is_ok_and(|game| game.tournament().is_some()) {
        let deadline = Instant::now() + READMISSION_TIMEOUT;
        while is_removed(&seat) && Instant::now() < deadline {
            sleep(POLL_INTERVAL).await;
            seat = client.seat(seat.table, None).await?;
        }
    }
    Ok(seat)
}

fn is_removed(seat: &PlayerView) -> bool {
    seat.hosting.as_ref().is_some_and(|hosting| hosting.removed.contains(&seat.player))
}
