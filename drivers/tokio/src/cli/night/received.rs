//! Finds the chips that members get from outside the game during a night, and tells the host.
//!
//! The amounts come from the node's history, so they are right again after a restart or a restore.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bitcraps_host::api::{EntryView, GameView, HistoryCursor, HistoryQuery, parse_peer};
use bitcraps_tokio::api_client::Client;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::cli::output::grouped;
use crate::cli::output::labels::Labels;

/// The time limit for a search that something waits for.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(5);
/// The minimum interval between searches in the background.
const SEARCH_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum interval between reports on one player, so that nobody can fill the terminal.
const REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// The number of senders that a report names.
const MAX_SENDERS: usize = 3;

/// A night, as the history identifies it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Scope {
    pub(super) host: String,
    pub(super) table: u32,
    pub(super) started_ms: u64,
}

/// Each member's chips apart from tonight's buy-ins and winnings. Receiving chips changes them.
pub(super) type Surpluses = BTreeMap<String, i128>;

/// Keeps the members' received chips current, without holding up its caller.
#[derive(Default)]
pub(super) struct Tracker {
    scope: Scope,
    /// Each member's surplus before the latest search, and the received chips that it found.
    known: BTreeMap<String, (i128, u64)>,
    /// At most one.
    search: JoinSet<BTreeMap<String, (i128, u64)>>,
    searched_at: Option<Instant>,
}

/// The amount and the time of the latest report on each player.
#[derive(Default)]
pub(super) struct Reports(BTreeMap<String, (u64, Instant)>);

/// The chips that one member has got from outside the game.
#[derive(Default)]
struct Income {
    transfers: i128,
    /// One more than are named, at most.
    senders: BTreeSet<String>,
    /// The net flow from other tables and games, and its peak.
    elsewhere: i128,
    peak_elsewhere: i128,
}

impl Tracker {
    /// Takes over a finished search, and starts one for the members whose surplus has changed.
    /// Returns whether another call must follow.
    pub(super) fn follow(&mut self, client: &Client, scope: Scope, mut members: Surpluses) -> bool {
        if scope != self.scope {
            *self = Self { scope, ..Self::default() };
        }
        if let Some(Ok(found)) = self.search.try_join_next() {
            self.known.extend(found);
        }
        self.known.retain(|key, _| members.contains_key(key));
        members.retain(|key, now| self.known.get(key).is_none_or(|(before, _)| *before != *now));
        let is_due = self.searched_at.is_none_or(|at| at.elapsed() >= SEARCH_INTERVAL);
        let is_behind = !members.is_empty();
        if is_due && self.search.is_empty() && is_behind {
            self.searched_at = Some(Instant::now());
            self.search.spawn(search(client.clone(), self.scope.clone(), members));
        }
        is_behind || !self.search.is_empty()
    }

    /// Searches for all members and waits, because the night's figures are about to become final.
    pub(super) async fn finish(&mut self, client: &Client, scope: Scope, members: Surpluses) {
        let found = timeout(SEARCH_TIMEOUT, search(client.clone(), scope.clone(), members)).await;
        *self = Self { scope, known: found.unwrap_or_default(), ..Self::default() };
    }

    /// Returns a member's received chips, once they are known.
    pub(super) fn received(&self, key: &str) -> Option<u64> {
        self.known.get(key).map(|(_, chips)| *chips)
    }
}

impl Reports {
    /// Returns a line for each player who has received more since the last report.
    pub(super) async fn news(&mut self, client: &Client, game: &GameView) -> Vec<String> {
        let rows: Vec<_> = game.tonight.players.iter().filter(|row| row.received > 0).collect();
        self.0.retain(|key, _| rows.iter().any(|row| row.player.peer == *key));
        let host = game.host.peer.clone();
        let scope = Scope { host, table: game.table, started_ms: game.started_ms };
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
            let origin = match timeout(SEARCH_TIMEOUT, Income::read(client, &scope, key)).await {
                Ok(Some(income)) => income.origin(client).await,
                Ok(None) | Err(_) => "outside the game".into(),
            };
            let name = &row.player.called;
            let chips = grouped(row.received);
            let unit = if row.received == 1 { "chip" } else { "chips" };
            lines.push(format!("{name} has received {chips} {unit} tonight, from {origin}"));
        }
        lines
    }

    /// Whether a line about `game` is still held back.
    pub(super) fn is_behind(&self, game: &GameView) -> bool {
        let reported = |key| self.0.get(key).map_or(0, |(chips, _)| *chips);
        game.tonight.players.iter().any(|row| reported(&row.player.peer) != row.received)
    }
}

/// Returns the surpluses with the received chips, as far as the history is available.
async fn search(client: Client, scope: Scope, members: Surpluses) -> BTreeMap<String, (i128, u64)> {
    let mut found = BTreeMap::new();
    for (key, surplus) in members {
        let Some(income) = Income::read(&client, &scope, &key).await else { break };
        found.insert(key, (surplus, income.total()));
    }
    found
}

impl Income {
    /// Returns `None` if the history is unavailable or behind.
    async fn read(client: &Client, scope: &Scope, key: &str) -> Option<Self> {
        let player = Some(parse_peer(key).ok()?);
        let query = HistoryQuery { since: Some(scope.started_ms), player, table: None, last: None };
        let mut income = Self::default();
        let mut next = Some(0);
        while let Some(from) = next {
            let page = client.history_page(&query, HistoryCursor { bank: false, from }).await;
            let page = page.ok().filter(|page| page.height >= page.newest)?;
            page.ledger.entries.iter().for_each(|entry| income.add(scope, entry));
            next = page.next;
        }
        Some(income)
    }

    fn add(&mut self, scope: &Scope, entry: &EntryView) {
        match entry.event.as_str() {
            "received" => {
                self.transfers += entry.change;
                if self.senders.len() <= MAX_SENDERS {
                    self.senders.extend(entry.peer.clone());
                }
            }
            "sent" | "carried" => {}
            "bought_in" if entry.peer.as_ref() == Some(&scope.host) => {}
            _ if entry.table == Some(scope.table) => {}
            // A second key can also hand over chips through a table's bank or a game of its own.
            _ => {
                self.elsewhere += entry.change;
                self.peak_elsewhere = self.peak_elsewhere.max(self.elsewhere);
            }
        }
    }

    fn total(&self) -> u64 {
        u64::try_from(self.transfers + self.peak_elsewhere).unwrap_or(u64::MAX)
    }

    async fn origin(&self, client: &Client) -> String {
        let labels = Labels::fetch(client, self.senders.iter()).await;
        let named = self.senders.iter().take(MAX_SENDERS).map(|key| labels.of(key));
        let mut origins: Vec<_> = named.collect();
        origins.extend((self.senders.len() > MAX_SENDERS).then_some("others"));
        origins.extend((self.peak_elsewhere > 0).then_some("another table or game"));
        origins.join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transfers_and_gains_elsewhere_count_even_if_they_are_handed_back() {
        let scope = Scope { host: "host".into(), table: 1, started_ms: 0 };
        let mut income = Income::default();
        for (event, table, peer, change, total) in [
            ("bought_in", None, Some("host"), 500, 0),
            ("roll", Some(1), None, 40, 0),
            ("received", None, Some("ben"), 100, 100),
            ("sent", None, Some("ben"), -100, 100),
            ("opened", Some(2), None, -50, 100),
            ("closed", Some(2), None, 70, 120),
            ("bought_in", None, Some("ben"), 5, 125),
            ("funded", Some(3), None, -25, 125),
        ] {
            let peer = peer.map(str::to_owned);
            let entry =
                EntryView { event: event.into(), table, peer, change, ..EntryView::default() };
            income.add(&scope, &entry);
            assert_eq!(income.total(), total, "{event}");
        }
    }
}
