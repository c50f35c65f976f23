//! `GET /v1/history`: the balance changes of an account and of its table's bank.

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::craps::{BetResult, Outcome};
use bitcraps_protocol::identity::PeerId;
use bitcraps_store::history::{self, EntryKind, Owner, Page, Scope};
use serde::{Deserialize, Serialize};

use super::ask;
use super::blocking::spawn_blocking;
use super::query_string::Query;
use super::reads::reader::Reader;
use crate::runtime::Handle;

/// The maximum number of entries in a response.
pub const HISTORY_ENTRIES: usize = 10_000;

/// The default number of entries in a response.
pub const HISTORY_LAST: usize = 50;
/// The values of `since` besides 0: the Unix milliseconds from 1973 to the year 5138. No recent time
/// in another unit is among them.
pub const HISTORY_SINCE: std::ops::RangeInclusive<u64> = 100_000_000_000..=99_999_999_999_999;

/// The parameters of `GET /v1/history`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryQuery {
    /// Only entries at this table.
    pub table: Option<u32>,
    /// The maximum number of entries, counted from the latest.
    pub last: Option<usize>,
    /// Only entries from this time on, in Unix milliseconds.
    pub since: Option<u64>,
    /// The account; this node's by default.
    pub player: Option<PeerId>,
}

/// The balance history of an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct HistoryView {
    /// The account's public key.
    pub player: String,
    /// The height at which the history starts; 0 if this node has every block since genesis.
    pub begins: u64,
    /// The time of that block, in Unix milliseconds.
    pub begins_ms: u64,
    /// The height of the latest indexed block.
    pub height: u64,
    /// The height of the latest finalized block. If it exceeds `height`, the node is still
    /// indexing.
    pub newest: u64,
    /// The account's ledger.
    pub account: LedgerView,
    /// The bank's ledger, if the request names a table that the account owns or owned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<LedgerView>,
}

/// The position of a page of `GET /v1/history/pages`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HistoryCursor {
    /// Whether to read the ledger of the table's bank instead of the account's.
    pub bank: bool,
    /// The `next` of the previous page, or 0 for the first page.
    pub from: u64,
}

/// A part of a ledger, for reading all of it from the oldest entry on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct HistoryPageView {
    /// The height of the latest indexed block.
    pub height: u64,
    /// The height of the latest finalized block.
    pub newest: u64,
    /// The entries of this page.
    pub ledger: LedgerView,
    /// The `from` of the next page, or `null` on the last one.
    pub next: Option<u64>,
}

/// The ledger of an account or a bank. `opening` plus the `change` of all entries equals
/// `balance`, unless a table filter omits some of the account's entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct LedgerView {
    /// The balance before the first entry.
    pub opening: u64,
    /// The current balance.
    pub balance: u64,
    /// The sum of the entries' changes.
    pub change: i128,
    /// Whether earlier entries were omitted because of `last` or the size limit.
    pub more: bool,
    /// The entries, oldest first.
    pub entries: Vec<EntryView>,
    /// The table sessions to which the entries belong, oldest first.
    pub sessions: Vec<SessionView>,
}

/// A ledger entry. Fields that do not apply are absent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct EntryView {
    /// The block height.
    pub height: u64,
    /// The block time, in Unix milliseconds.
    pub time_ms: u64,
    /// The kind of entry: `carried`, `sit`, `stand`, `bet`, `down`, `roll`, `sent`, `received`,
    /// `opened`, `closed`, `funded`, `drew`, `returned`, `unseated`, `escrowed`, `refunded`,
    /// `bought_in` or `granted`.
    pub event: String,
    /// The change in balance.
    pub change: i128,
    /// The balance after this entry.
    pub balance: u64,
    /// The table id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<u32>,
    /// The table's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The round at this table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<u64>,
    /// The bet that was made, taken down or returned, such as `place:6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bet: Option<String>,
    /// The stake added to the bet, excluding commission.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amount: Option<u64>,
    /// The dice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dice: Option<[u8; 2]>,
    /// The player's bets that the roll decided.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bets: Vec<ResultView>,
    /// The counterparty's public key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// For `carried`: the first and last height of the blocks that caused the change and that this
    /// node lacks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<[u64; 2]>,
}

/// The result of a bet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct ResultView {
    /// The kind of bet, such as `place:6`.
    pub bet: String,
    /// The stake.
    pub stake: u64,
    /// The outcome of the bet.
    pub result: Outcome,
    /// The net win after commission, or the loss if negative.
    pub net: i64,
    /// The chips paid to the player, including the stake unless it was lost or stays up.
    pub credited: u64,
    /// Whether the stake stays on the table.
    pub stays: bool,
}

/// A player's session at a table, from taking a seat until the seat is free.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct SessionView {
    /// The table id.
    pub table: u32,
    /// The table's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The start of the session, in Unix milliseconds.
    pub begun_ms: u64,
    /// The end of the session, in Unix milliseconds. Absent while it lasts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// The number of rolls that decided a bet of the player.
    pub rolls: u64,
    /// The net win, or the loss if negative. Bets that are up count at their stakes.
    pub net: i128,
    /// The sum of the stakes that are up.
    pub up: u64,
    /// Whether this node has all blocks of the session. If not, `net` omits the missing ones.
    pub complete: bool,
}

/// Reads the parameters of `GET /v1/history` other than `player`, which may be a label.
pub(super) fn query(query: &mut Query<'_>) -> Result<HistoryQuery, RequestError> {
    let (table, last) = (query.number("table")?, query.number("last")?);
    if let Some(last) = last.filter(|last| !(1..=HISTORY_ENTRIES).contains(last)) {
        let message = format!("last must be from 1 to {HISTORY_ENTRIES}, not {last}");
        return Err(RequestError::invalid(message));
    }
    let since = query.number("since")?;
    // Zero is the start in any unit.
    if let Some(ms) = since.filter(|ms| *ms != 0 && !HISTORY_SINCE.contains(ms)) {
        let advice = if ms < *HISTORY_SINCE.start() {
            "before 1974: multiply a Unix time in seconds by 1000, or give 0 for all entries"
        } else {
            "after the year 5000: convert microseconds or nanoseconds"
        };
        return Err(RequestError::invalid(format!("since={ms} is in Unix milliseconds, {advice}")));
    }
    Ok(HistoryQuery { table, last, since, player: None })
}

/// Reads the cursor of `GET /v1/history/pages`.
pub(super) fn cursor(query: &mut Query<'_>) -> Result<HistoryCursor, RequestError> {
    Ok(HistoryCursor { from: query.number("from")?.unwrap_or(0), bank: query.flag("bank")? })
}

/// Handles `GET /v1/history/pages`.
pub(super) async fn page(
    reader: &Reader<'_>,
    query: HistoryQuery,
    cursor: HistoryCursor,
) -> Result<HistoryPageView, RequestError> {
    let history = reader.handle.history().ok_or_else(RequestError::halted)?;
    let known = ask::query(reader.handle, |node| (node.address().peer, node.header().height.0));
    let (own, newest) = known.await?;
    history.catch_up(newest).await;
    // Even a missing bank is a statement about the index, so that has to be recent enough.
    if reader.is_strict && cursor.bank {
        let index = history.clone();
        let facts = spawn_blocking(move || Ok(index.facts()?)).await?;
        reader.note_indexed(facts.map_or(0, |facts| facts.height)).await;
    }
    let read = spawn_blocking(move || {
        let player = query.player.unwrap_or(own);
        let (owner, table) = match (cursor.bank, query.table) {
            (false, table) => (Owner::Account(player), table),
            (true, Some(table)) if history.owner_of(table)? == Some(player) => {
                (Owner::Bank(table), None)
            }
            (true, _) => {
                let message = "bank needs a table that the account owns or owned";
                return Err(RequestError::new(Code::NotFound, CauseCode::NOT_OWNER, message));
            }
        };
        let (last, since) = (query.last.unwrap_or(usize::MAX), query.since.unwrap_or(0));
        let (page, next) = history.page_from(Scope { owner, table, last, since }, cursor.from)?;
        let height = page.facts.map(|facts| facts.height);
        if height.is_none() && newest > 0 {
            return Err(still_indexing());
        }
        let height = height.unwrap_or(0);
        Ok(HistoryPageView { height, newest, ledger: LedgerView::of(page), next })
    });
    let view = read.await?;
    reader.note_indexed(view.height).await;
    Ok(view)
}

fn still_indexing() -> RequestError {
    RequestError::new(
        Code::Busy,
        CauseCode::CATCHING_UP,
        "the node is still indexing its history; try again in a moment",
    )
}

/// Handles `GET /v1/history`.
pub(super) async fn find(
    reader: &Reader<'_>,
    query: HistoryQuery,
) -> Result<HistoryView, RequestError> {
    let history = reader.handle.history().ok_or_else(RequestError::halted)?;
    let known = ask::query(reader.handle, |node| (node.address().peer, node.header().height.0));
    let (own, newest) = known.await?;
    history.catch_up(newest).await;
    let read = spawn_blocking(move || {
        let player = query.player.unwrap_or(own);
        let scope = Scope {
            owner: Owner::Account(player),
            table: query.table,
            last: query.last.unwrap_or(match query.since {
                Some(_) => HISTORY_ENTRIES,
                None => HISTORY_LAST,
            }),
            since: query.since.unwrap_or(0),
        };
        let page = history.page(scope)?;
        let facts = page.facts;
        if facts.is_none() && newest > 0 {
            return Err(still_indexing());
        }
        let bank = match query.table {
            Some(table) if history.owner_of(table)? == Some(player) => {
                let scope = Scope { owner: Owner::Bank(table), table: None, ..scope };
                Some(history.page(scope)?)
            }
            Some(_) | None => None,
        };
        let bank_height = bank.as_ref().and_then(|page| page.facts).map(|facts| facts.height);
        let view = HistoryView {
            player: player.to_string(),
            begins: facts.map_or(0, |facts| facts.begins),
            begins_ms: facts.map_or(0, |facts| facts.since),
            height: facts.map_or(0, |facts| facts.height),
            newest,
            account: LedgerView::of(page),
            bank: bank.map(LedgerView::of),
        };
        Ok((view, bank_height))
    });
    let (view, bank_height) = read.await?;
    reader.note_indexed(view.height).await;
    if let Some(height) = bank_height {
        reader.note_indexed(height).await;
    }
    Ok(view)
}

impl LedgerView {
    fn of(page: Page) -> Self {
        let balance = page.book.map_or(0, |book| book.balance.0);
        let before = |entry: &history::Entry| i128::from(entry.balance.0) - entry.change;
        let opening = page.entries.first().map_or(i128::from(balance), before);
        let names = &page.names;
        let sessions = page.sessions.iter().map(|session| SessionView {
            table: session.table,
            name: names.get(&session.table).cloned(),
            begun_ms: session.begun,
            ended_ms: session.ended,
            rolls: session.rolls,
            net: session.change + i128::from(session.up.0),
            up: session.up.0,
            complete: session.whole,
        });
        Self {
            opening: u64::try_from(opening).unwrap_or_default(),
            balance,
            change: page.entries.iter().map(|entry| entry.change).sum(),
            more: page.has_more,
            sessions: sessions.collect(),
            entries: page
                .entries
                .into_iter()
                .map(|entry| {
                    let name = names.get(&entry.table).cloned();
                    EntryView { name, ..EntryView::of(entry) }
                })
                .collect(),
        }
    }
}

impl EntryView {
    fn of(entry: history::Entry) -> Self {
        let history::Entry { height, time, table, change, balance, what, .. } = entry;
        let table = Some(table).filter(|table| *table > 0);
        let view = |event: &str| Self {
            height,
            time_ms: time,
            event: event.to_owned(),
            change,
            balance: balance.0,
            table,
            ..Self::default()
        };
        let with = |event: &str, peer: PeerId| Self { peer: Some(peer.to_string()), ..view(event) };
        match what {
            EntryKind::Carried { missing } => {
                let missing = missing.map(|(first, last)| [first, last]);
                Self { missing, ..view("carried") }
            }
            EntryKind::Sat => view("sit"),
            EntryKind::Left => view("stand"),
            EntryKind::Bet { round, bet, amount } => Self {
                round: Some(round),
                bet: Some(bet.to_string()),
                amount: Some(amount.0),
                ..view("bet")
            },
            EntryKind::TookDown { round, bet } => {
                Self { round: Some(round), bet: Some(bet.to_string()), ..view("down") }
            }
            EntryKind::Rolled { round, dice, bets } => {
                let bets = bets.iter().map(ResultView::of).collect();
                Self { round: Some(round), dice: Some(dice), bets, ..view("roll") }
            }
            EntryKind::Sent { to } => with("sent", to),
            EntryKind::Received { from } => with("received", from),
            EntryKind::Opened => view("opened"),
            EntryKind::Closed => view("closed"),
            EntryKind::Funded { by } => with("funded", by),
            EntryKind::Drew => view("drew"),
            EntryKind::Returned { bet } => Self { bet: Some(bet.to_string()), ..view("returned") },
            EntryKind::Unseated => view("unseated"),
            EntryKind::Escrowed => view("escrowed"),
            EntryKind::Refunded => view("refunded"),
            EntryKind::BoughtIn { host } => with("bought_in", host),
            EntryKind::Granted { to } => with("granted", to),
        }
    }
}

impl ResultView {
    fn of(one: &BetResult) -> Self {
        let BetResult { bet, stake, result, net, credited, stays, .. } = *one;
        Self { bet: bet.to_string(), stake: stake.0, result, net, credited: credited.0, stays }
    }
}

/// Adds the reason and the fix to the error of a history that is paused.
pub(super) fn name_outage(handle: &Handle, mut error: RequestError) -> RequestError {
    if error.code == Code::Busy
        && error.cause.is(CauseCode::STORAGE_ERROR)
        && let Some(outage) = handle.history().and_then(|history| history.outage())
    {
        error.message = format!("history is paused: {}; {}", outage.reason, outage.next);
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_errors_name_the_invalid_parameter() {
        let query = |text: &str| query(&mut Query::split(&format!("?{text}")).1);
        let wanted = HistoryQuery {
            table: Some(3),
            last: Some(20),
            since: Some(1_800_000_000_000),
            player: None,
        };
        assert_eq!(query("table=3&last=20&since=1800000000000"), Ok(wanted));
        assert_eq!(query(""), Ok(HistoryQuery::default()));
        let wrong = [
            ("table=one", "table must be a whole number"),
            ("table=99999999999", "table must be a whole number in range"),
            ("last=0", "from 1 to 10000"),
            ("last=10001", "from 1 to 10000"),
            ("last=5&last=6", "only once"),
            ("since=-1", "since must be a whole number"),
            ("since=1800000000", "multiply a Unix time in seconds by 1000"),
            ("table", "table must be a whole number"),
        ];
        for (text, why) in wrong {
            let failure = query(text).unwrap_err();
            assert!(failure.message.contains(why), "{text}: {failure}");
        }
    }
}
