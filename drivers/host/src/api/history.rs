//! `GET /v1/history`: what final blocks did to an account, and to the bank of its table.

use bitcraps_protocol::craps::{BetResult, Outcome};
use bitcraps_protocol::identity::PeerId;
use bitcraps_store::history::{self, Owner, Page, Scope, What};
use serde::{Deserialize, Serialize};

use super::elsewhere::elsewhere;
use super::{Code, Failure, ask, peer};
use crate::runtime::Handle;

/// The most entries in one answer.
pub const HISTORY_ENTRIES: usize = 10_000;

/// How many of the newest entries an answer has if the request does not say.
pub const HISTORY_LAST: usize = 50;

/// Which entries are wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistoryQuery {
    /// Only those at this table.
    pub table: Option<u32>,
    /// At most so many of the newest.
    pub last: Option<usize>,
    /// Only from this time on, in Unix milliseconds.
    pub since: Option<u64>,
    /// Whose; the node's own if missing.
    pub player: Option<PeerId>,
}

/// What final blocks did to an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryView {
    /// The account's key.
    pub player: String,
    /// The height at which history begins: 0 if this node has every block since genesis.
    pub begins: u64,
    /// The time of that block, in Unix milliseconds.
    pub begins_ms: u64,
    /// The newest block that history has.
    pub height: u64,
    /// The newest final block of the node. If it is higher, the node still derives history from its
    /// blocks.
    pub newest: u64,
    /// The account.
    pub account: LedgerView,
    /// If the request names a table that is or was the account's own: its bank.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<LedgerView>,
}

/// What happened to the chips of an account or a bank. `opening` and the `change`s of all entries
/// add up to `balance`, unless the request names a table: an account's entries elsewhere are then
/// left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerView {
    /// The chips before the first entry.
    pub opening: u64,
    /// The chips after the newest entry of all.
    pub balance: u64,
    /// What the entries add up to.
    pub change: i128,
    /// Whether earlier entries were left out, because there are more than were wanted or fit.
    pub more: bool,
    /// The entries, oldest first.
    pub entries: Vec<EntryView>,
    /// The sessions at tables to which they belong, oldest first.
    pub sessions: Vec<SessionView>,
}

/// An entry. What does not apply to it is missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryView {
    /// The height of the block that did it.
    pub height: u64,
    /// Its time, in Unix milliseconds.
    pub time_ms: u64,
    /// What happened: `carried`, `sit`, `stand`, `bet`, `down`, `roll`, `sent`, `received`,
    /// `opened`, `closed`, `funded` or `drew`.
    pub event: String,
    /// The chips that it added, or took if negative.
    pub change: i128,
    /// The chips after it.
    pub balance: u64,
    /// The table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<u32>,
    /// The table's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The number of the roll at this table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round: Option<u64>,
    /// The bet that was made or taken down, such as `place:6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bet: Option<String>,
    /// The stake that was added to the bet, without a commission.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub amount: Option<u64>,
    /// The dice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dice: Option<[u8; 2]>,
    /// The player's bets that the roll decided.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bets: Vec<ResultView>,
    /// The key of the account that sent, received or funded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// Of `carried`: the first and last block that are missing here and explain the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing: Option<[u64; 2]>,
}

/// How a bet ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultView {
    /// The kind of bet, such as `place:6`.
    pub bet: String,
    /// The stake.
    pub stake: u64,
    /// `win`, `lose` or `push`.
    pub result: Outcome,
    /// What it won, or lost if negative. A commission is deducted.
    pub net: i64,
    /// The chips paid to the player, with the stake unless that was lost or stays up.
    pub credited: u64,
    /// Whether the stake stays on the table.
    pub stays: bool,
}

/// A player's time at a table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionView {
    /// The table.
    pub table: u32,
    /// The table's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// When the player sat down, in Unix milliseconds.
    pub begun_ms: u64,
    /// When the seat was free again; missing while it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_ms: Option<u64>,
    /// Rolls that decided a bet of the player.
    pub rolls: u64,
    /// What the player won, or lost if negative. Bets that are up count as their stakes.
    pub net: i128,
    /// The stakes that are up.
    pub up: u64,
    /// Whether all its blocks are here. If not, `net` lacks what the missing ones did.
    pub complete: bool,
}

/// Reads the query of `GET /v1/history`.
pub(super) fn query(text: &str) -> Result<HistoryQuery, Failure> {
    let bad = |message: String| Failure::new(Code::BadRequest, message);
    let number = |name: &str, said: &str| {
        said.parse::<u64>().map_err(|_| bad(format!("{name} is a number, not {said:?}")))
    };
    let mut query = HistoryQuery::default();
    for pair in text.split('&').filter(|pair| !pair.is_empty()) {
        let (name, said) = pair.split_once('=').unwrap_or((pair, ""));
        let is_first = match name {
            "table" => {
                let table = u32::try_from(number(name, said)?);
                let table = table.map_err(|_| bad(format!("there is no table {said}")))?;
                query.table.replace(table).is_none()
            }
            "last" => {
                let last = usize::try_from(number(name, said)?).unwrap_or(usize::MAX);
                if !(1..=HISTORY_ENTRIES).contains(&last) {
                    return Err(bad(format!("last is from 1 to {HISTORY_ENTRIES}, not {said}")));
                }
                query.last.replace(last).is_none()
            }
            "since" => query.since.replace(number(name, said)?).is_none(),
            "player" => query.player.replace(peer(said)?).is_none(),
            _ => {
                let known = "the query may be table, last, since and player";
                return Err(bad(format!("unexpected {pair:?}: {known}")));
            }
        };
        if !is_first {
            return Err(bad(format!("{name} is there twice")));
        }
    }
    Ok(query)
}

/// Answers `GET /v1/history`.
pub(super) async fn find(handle: &Handle, query: HistoryQuery) -> Result<HistoryView, Failure> {
    let history = handle.history().ok_or_else(Failure::halted)?;
    let known = ask::query(handle, |node| (node.address().peer, node.header().height.0));
    let (own, newest) = known.await?;
    history.catch_up(newest).await;
    elsewhere(move || {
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
            let message = "the node still derives history from its blocks; try again in a moment";
            return Err(Failure::new(Code::Busy, message));
        }
        let bank = match query.table {
            Some(table) if history.owner_of(table)? == Some(player) => {
                let scope = Scope { owner: Owner::Bank(table), table: None, ..scope };
                Some(LedgerView::of(history.page(scope)?))
            }
            Some(_) | None => None,
        };
        Ok(HistoryView {
            player: player.to_string(),
            begins: facts.map_or(0, |facts| facts.begins),
            begins_ms: facts.map_or(0, |facts| facts.since),
            height: facts.map_or(0, |facts| facts.height),
            newest,
            account: LedgerView::of(page),
            bank,
        })
    })
    .await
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
            What::Carried { missing } => {
                let missing = missing.map(|(first, last)| [first, last]);
                Self { missing, ..view("carried") }
            }
            What::Sat => view("sit"),
            What::Left => view("stand"),
            What::Bet { round, bet, amount } => Self {
                round: Some(round),
                bet: Some(bet.to_string()),
                amount: Some(amount.0),
                ..view("bet")
            },
            What::TookDown { round, bet } => {
                Self { round: Some(round), bet: Some(bet.to_string()), ..view("down") }
            }
            What::Rolled { round, dice, bets } => {
                let bets = bets.iter().map(ResultView::of).collect();
                Self { round: Some(round), dice: Some(dice), bets, ..view("roll") }
            }
            What::Sent { to } => with("sent", to),
            What::Received { from } => with("received", from),
            What::Opened => view("opened"),
            What::Closed => view("closed"),
            What::Funded { by } => with("funded", by),
            What::Drew => view("drew"),
        }
    }
}

impl ResultView {
    fn of(one: &BetResult) -> Self {
        let BetResult { bet, stake, result, net, credited, stays, .. } = *one;
        Self { bet: bet.to_string(), stake: stake.0, result, net, credited: credited.0, stays }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_says_what_is_wrong_with_it() {
        let id = "1f".repeat(32);
        let all = format!("table=3&last=20&since=1800000000000&player={id}");
        let wanted = HistoryQuery {
            table: Some(3),
            last: Some(20),
            since: Some(1_800_000_000_000),
            player: Some(PeerId([0x1f; 32])),
        };
        assert_eq!(query(&all), Ok(wanted));
        assert_eq!(query(""), Ok(HistoryQuery::default()));
        let wrong = [
            ("table=one", "table is a number"),
            ("table=99999999999", "no table"),
            ("last=0", "from 1 to 10000"),
            ("last=10001", "from 1 to 10000"),
            ("last=5&last=6", "twice"),
            ("since=-1", "since is a number"),
            ("player=me", "the account"),
            ("before=1", "unexpected"),
            ("table", "table is a number"),
        ];
        for (text, why) in wrong {
            let failure = query(text).unwrap_err();
            assert!(failure.message.contains(why), "{text}: {failure}");
        }
    }
}
