//! Reads the members' ledgers from the node's history, and tells the host who has received chips.

use std::time::Duration;

use bitcraps_api::GameView;
use bitcraps_host::api::{EntryView, HistoryCursor, HistoryQuery};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::host::{Income, Movement, MovementKind};
use bitcraps_tokio::api_client::Client;
use tokio::time::{Instant, timeout};

use crate::cli::output::labels::Labels;
use crate::cli::output::quantity;

/// The time limit for reading ledgers.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The minimum interval between reports on one player, so that nobody can fill the terminal.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// The number of senders that a report names.
const MAX_SENDERS: usize = 3;

/// The amount and the time of the latest report on each player.
#[derive(Default)]
pub(super) struct Reports(SortedMap<String, (u64, Instant)>);

impl Reports {
    /// Returns a line for each player who has received more since the last report.
    pub(super) async fn news(&mut self, client: &Client, game: &GameView) -> Vec<String> {
        let rows: Vec<_> = game.tonight.players.iter().filter(|row| row.received > 0).collect();
        self.0.retain(|key, _| rows.iter().any(|row| row.player.peer == *key));
        let mut lines = Vec::new();
        for row in rows {
            let key = &row.player.peer;
            let last = self.0.get(key);
            if last
                .is_some_and(|(chips, at)| *chips == row.received || at.elapsed() < REPORT_INTERVAL)
            {
                continue;
            }
            self.0.insert(key.clone(), (row.received, Instant::now()));
            let origin = origin(client, game, row.player.key()).await;
            let (name, chips) = (&row.player.called, quantity(row.received, "chip"));
            lines.push(format!("{name} has received {chips} tonight, from {origin}"));
        }
        lines
    }

    /// Whether a line about `game` is still held back.
    pub(super) fn is_behind(&self, game: &GameView) -> bool {
        let reported = |key| self.0.get(key).map_or(0, |(chips, _)| *chips);
        game.tonight.players.iter().any(|row| reported(&row.player.peer) != row.received)
    }
}

/// Returns the players' ledgers since a block time, as far as the history has them in time.
pub(super) async fn ledgers(
    client: Client,
    since_ms: u64,
    players: Vec<PeerId>,
) -> SortedMap<PeerId, Vec<Movement>> {
    let mut ledgers = SortedMap::new();
    let read = async {
        for player in players {
            ledgers.insert(player, ledger(&client, since_ms, player).await?);
        }
        Some(())
    };
    let _ = timeout(READ_TIMEOUT, read).await;
    ledgers
}

/// Returns `None` if the history is unavailable or behind.
async fn ledger(client: &Client, since_ms: u64, player: PeerId) -> Option<Vec<Movement>> {
    let query =
        HistoryQuery { since: Some(since_ms), player: Some(player), table: None, last: None };
    let mut ledger = Vec::new();
    let mut next = Some(0);
    while let Some(from) = next {
        let page = client.history_page(&query, HistoryCursor { bank: false, from }).await;
        let page = page.ok().filter(|page| page.height >= page.newest)?;
        ledger.extend(page.ledger.entries.iter().filter_map(movement));
        next = page.next;
    }
    Some(ledger)
}

/// Decodes an entry, unless it only carries the balance forward.
fn movement(entry: &EntryView) -> Option<Movement> {
    let peer = entry.peer.as_ref().and_then(|peer| peer.parse().ok());
    let kind = match (entry.event.as_str(), peer, entry.table) {
        ("carried", ..) => return None,
        ("received", Some(from), _) => MovementKind::Received(from),
        ("sent", ..) => MovementKind::Sent,
        ("bought_in", Some(host), _) => MovementKind::BoughtIn(host),
        (.., Some(table)) if !entry.bets.is_empty() => MovementKind::Decided(table),
        (.., table) => MovementKind::Other(table),
    };
    Some(Movement { kind, change: entry.change })
}

/// Says where a player's received chips are from.
async fn origin(client: &Client, game: &GameView, player: PeerId) -> String {
    let Some(ledger) = ledgers(client.clone(), game.started_ms, vec![player]).await.remove(&player)
    else {
        return "outside the game".into();
    };
    let income = Income::of(game.host.key(), game.table, &ledger);
    let named = Vec::from_iter(income.senders.iter().take(MAX_SENDERS).map(PeerId::to_string));
    let labels = Labels::fetch(client, named.iter()).await;
    let mut origins = Vec::from_iter(named.iter().map(|key| labels.of(key)));
    origins.extend((income.senders.len() > MAX_SENDERS).then_some("others"));
    origins.extend(income.has_gained_elsewhere.then_some("another table or game"));
    if origins.is_empty() { "outside the game".into() } else { origins.join(", ") }
}
