//! `history`: the history of an account and of a table's bank, as text, JSON or CSV. Output is
//! complete, and printed page by page.

use std::io::{self, Write};
use std::time::Duration;

use anyhow::ensure;
use bitcraps_api::{Code, user_text};
use bitcraps_host::api;
use bitcraps_host::api::{
    EntryView, HISTORY_LAST, HistoryCursor, HistoryQuery, HistoryView, LedgerView, ResultView,
    SessionView,
};
use bitcraps_tokio::api_client::{Client, ClientError};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ZonedDateTime};

use crate::cli::args;
use crate::cli::exit::Usage;
use crate::cli::output::labels::Labels;
use crate::cli::output::words::dice_text;
use crate::cli::output::{Output, aside, grouped, json, quantity, signed};
use crate::cli::session::{Session, timeline};

const COLUMNS: [&str; 14] = [
    "ledger", "time", "event", "change", "balance", "table", "name", "round", "bet", "amount",
    "dice", "results", "peer", "block",
];

/// The interval at which an export polls a lagging index.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of polls in a row without progress after which an export fails.
const STALLED_POLLS: u32 = 30;

pub(crate) async fn run(session: &Session, arguments: args::History) -> anyhow::Result<()> {
    let args::History { table, last, since, player, csv } = arguments;
    let since = since.map(|input| parse_time(&input, &ZonedDateTime::now())).transpose()?;
    let since = since.map(|since| timeline(&session.client).block_ms(since));
    // The API takes a time outside this range for one in another unit.
    let (earliest, latest) = api::HISTORY_SINCE.into_inner();
    let since = since.map(|ms| if ms < earliest { 0 } else { ms.min(latest) });
    // An export has everything, unless a range is given.
    let since = since.or((csv && last.is_none()).then_some(0));
    let player = match player {
        Some(name) if bitcraps_api::names::is_label(&name) => {
            Some(session.client.account(&name).await?.peer)
        }
        other => other,
    };
    let player = player.map(|player| bitcraps_api::parse_peer(&player)).transpose();
    let query = HistoryQuery {
        table,
        last: last.map(|last| usize::try_from(last).unwrap_or(usize::MAX)),
        since,
        player: player.map_err(|failure| Usage(failure.message))?,
    };
    let view = if csv || session.output.json {
        complete_history(&session.client, &query).await?
    } else {
        let view = session.client.history(&query).await?;
        if view.height < view.newest {
            report_indexing(view.height, view.newest);
        }
        view
    };
    let pages = |ledger, bank| Pages::new(&session.client, &query, view.height, ledger, bank);
    let (account, bank) =
        (pages(&view.account, false), view.bank.as_ref().map(|it| pages(it, true)));
    if csv {
        print_csv(account, bank).await
    } else if session.output.json {
        print_json(&view, account, bank).await
    } else {
        print_text(&view, account, bank, session.output).await
    }
}

/// Returns the response to `query` once the index has every block that was final at the first one.
async fn complete_history(client: &Client, query: &HistoryQuery) -> anyhow::Result<HistoryView> {
    let (mut target, mut progress) = (None, IndexProgress::default());
    loop {
        match client.history(query).await {
            Ok(view) => {
                let target = *target.get_or_insert(view.newest);
                if view.height >= target {
                    return Ok(view);
                }
                report_indexing(view.height, target);
                progress.record(view.height)?;
            }
            // The index has no block yet.
            Err(ClientError::Refused(failure)) if failure.code == Code::Busy => {
                aside("the node is still indexing its history");
                progress.record(0)?;
            }
            Err(error) => return Err(error.into()),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn report_indexing(height: u64, newest: u64) {
    aside(&format!("the node is still indexing its history: at block {height} of {newest}"));
}

/// The progress of a lagging index.
#[derive(Default)]
struct IndexProgress {
    highest: u64,
    stalled_polls: u32,
}

impl IndexProgress {
    /// Records the `height` at one poll, and fails if the index has stalled.
    fn record(&mut self, height: u64) -> anyhow::Result<()> {
        self.stalled_polls = if height > self.highest { 0 } else { self.stalled_polls + 1 };
        self.highest = self.highest.max(height);
        ensure!(
            self.stalled_polls < STALLED_POLLS,
            "the node's history index is not advancing past block {}, so the export would be \
             incomplete; run `bitcraps doctor`, and try again",
            self.highest
        );
        Ok(())
    }
}

/// The pages of one ledger, oldest first.
struct Pages<'a> {
    client: &'a Client,
    query: HistoryQuery,
    /// The height of the index at the latest response.
    height: u64,
    /// The whole range, if one response had room for it.
    whole: Option<LedgerView>,
    next: Option<HistoryCursor>,
    /// The sessions of the pages so far.
    sessions: Vec<SessionView>,
}

impl<'a> Pages<'a> {
    /// Creates the pages of `query`, to which the node has responded with the `newest` entries,
    /// from an index at `height`.
    fn new(
        client: &'a Client,
        query: &HistoryQuery,
        height: u64,
        newest: &LedgerView,
        bank: bool,
    ) -> Self {
        let wanted = query.last.unwrap_or(query.since.map_or(HISTORY_LAST, |_| usize::MAX));
        let is_cut = newest.more && newest.entries.len() < wanted;
        Self {
            client,
            query: HistoryQuery { last: Some(wanted).filter(|it| *it < usize::MAX), ..*query },
            height,
            whole: (!is_cut).then(|| newest.clone()),
            next: is_cut.then_some(HistoryCursor { bank, from: 0 }),
            sessions: Vec::new(),
        }
    }

    async fn next(&mut self) -> anyhow::Result<Option<LedgerView>> {
        let page = match (self.whole.take(), self.next) {
            (Some(whole), _) => whole,
            (None, None) => return Ok(None),
            (None, Some(cursor)) => {
                let page = self.client.history_page(&self.query, cursor).await?;
                ensure!(
                    page.height >= self.height,
                    "the node began to rebuild its history index, so this output is incomplete; \
                     run the command again"
                );
                self.height = page.height;
                self.next = page.next.map(|from| HistoryCursor { from, ..cursor });
                // The end may move, so `last` only finds the first page.
                self.query.last = None;
                page.ledger
            }
        };
        // A session can span pages.
        let key = |session: &SessionView| (session.begun_ms, session.table);
        self.sessions.retain(|earlier| page.sessions.iter().all(|it| key(it) != key(earlier)));
        self.sessions.extend_from_slice(&page.sessions);
        self.sessions.sort_by_key(|session| session.begun_ms);
        Ok(Some(page))
    }
}

/// Prints one line of JSON in the form of a [`HistoryView`].
async fn print_json(
    view: &HistoryView,
    account: Pages<'_>,
    bank: Option<Pages<'_>>,
) -> anyhow::Result<()> {
    let HistoryView { player, begins, begins_ms, height, newest, account: _, bank: _ } = view;
    let mut out = io::BufWriter::new(io::stdout());
    write!(out, r#"{{"player":{},"begins":{begins},"begins_ms":{begins_ms},"#, json(player)?)?;
    write!(out, r#""height":{height},"newest":{newest}"#)?;
    for (name, pages) in [("account", Some(account)), ("bank", bank)] {
        let Some(mut pages) = pages else { continue };
        write!(out, r#","{name}":{{"entries":["#)?;
        let (mut start, mut balance, mut change, mut comma) = (None, 0, 0, "");
        while let Some(page) = pages.next().await? {
            start.get_or_insert((page.opening, page.more));
            (balance, change) = (page.balance, change + page.change);
            for entry in &page.entries {
                write!(out, "{}{}", std::mem::replace(&mut comma, ","), json(entry)?)?;
            }
        }
        let ((opening, more), sessions) = (start.unwrap_or_default(), json(&pages.sessions)?);
        write!(out, r#"],"opening":{opening},"balance":{balance},"change":{change},"#)?;
        write!(out, r#""more":{more},"sessions":{sessions}}}"#)?;
    }
    writeln!(out, "}}")?;
    Ok(out.flush()?)
}

/// Parses a date, a date and time, or a duration before `now` into Unix milliseconds.
fn parse_time(input: &str, now: &ZonedDateTime) -> Result<u64, Usage> {
    let input = input.trim();
    let invalid = || {
        Usage(format!(
            "{input:?} is not a valid time: use a date such as 2026-12-17, a date and time such as \
             \"2026-12-17 20:30\", or a duration such as 3h or 2d"
        ))
    };
    let time = if let Ok(span) = input.parse::<Span>() {
        // `-2d` means the same as `2d`.
        now.checked_sub(span.abs()).map_err(|_| invalid())?.timestamp()
    } else if let Ok(time) = input.parse::<Timestamp>() {
        time
    } else {
        let local: DateTime = input.parse().map_err(|_| invalid())?;
        local.to_zoned_datetime(now.time_zone().clone()).map_err(|_| invalid())?.timestamp()
    };
    Ok(u64::try_from(time.as_millisecond()).unwrap_or(0))
}

fn time(unix_ms: u64) -> Timestamp {
    let ms = i64::try_from(unix_ms).ok();
    ms.and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or(Timestamp::MAX)
}

/// Prints each ledger as text: entries first, then sessions.
async fn print_text(
    view: &HistoryView,
    account: Pages<'_>,
    bank: Option<Pages<'_>>,
    output: Output,
) -> anyhow::Result<()> {
    let zone = TimeZone::system();
    let timeline = timeline(account.client);
    let at = |block_ms| {
        time(timeline.local_ms(block_ms))
            .to_zoned_datetime(zone.clone())
            .strftime("%F %T")
            .to_string()
    };
    for (name, pages) in [("account", Some(account)), ("table bank", bank)] {
        let Some(mut pages) = pages else { continue };
        let mut is_first = true;
        while let Some(page) = pages.next().await? {
            let mut lines = Vec::new();
            if std::mem::take(&mut is_first) {
                lines.push(format!("{name}: {}", quantity(page.balance, "chip")));
            }
            if page.more {
                lines.push("  earlier entries omitted; use --last N to show more".into());
            }
            let peers = page.entries.iter().flat_map(|entry| &entry.peer);
            let labels = Labels::fetch(pages.client, peers).await;
            lines.extend(page.entries.iter().map(|entry| {
                let (change, balance) = (signed(entry.change), grouped(entry.balance));
                let describe = describe(entry, &labels);
                format!("  {}  {change:>10}  {balance:>12}  {describe}", at(entry.time_ms))
            }));
            if page.entries.is_empty() {
                lines.push("  no entries in this period".into());
            }
            output.words(&lines.join("\n"))?;
        }
        for session in &pages.sessions {
            let (begun, until) = (at(session.begun_ms), session.ended_ms.map_or("now".into(), at));
            output.words(&format!("session {begun} to {until}: {}", result(session)))?;
        }
    }
    if view.begins > 0 {
        output.words(&format!(
            "history begins at block {} ({}): this node does not have earlier blocks",
            view.begins,
            at(view.begins_ms)
        ))?;
    }
    Ok(())
}

fn result(session: &SessionView) -> String {
    let table_label = table_label(Some(session.table), session.name.as_deref());
    let rolls = if session.rolls == 1 { "roll" } else { "rolls" };
    let up = match session.up {
        0 => String::new(),
        up => format!(", {} of it on the table", grouped(up)),
    };
    let incomplete = if session.complete { "" } else { ", incomplete: some blocks are missing" };
    format!("{table_label}, {} {rolls}, net {}{up}{incomplete}", session.rolls, signed(session.net))
}

fn table_label(table: Option<u32>, name: Option<&str>) -> String {
    match (table, name) {
        (Some(table), Some(name)) => format!("table {table} \"{name}\""),
        (Some(table), None) => format!("table {table}"),
        (None, _) => String::new(),
    }
}

fn describe(entry: &EntryView, labels: &Labels) -> String {
    let table_label = table_label(entry.table, entry.name.as_deref());
    let peer = entry.peer.as_deref().map(|key| labels.of(key)).unwrap_or_default();
    let bet = entry.bet.as_deref().unwrap_or_default();
    let round = entry.round.unwrap_or_default();
    match entry.event.as_str() {
        "carried" => match entry.missing {
            None => "network created".to_owned(),
            Some([first, last]) => {
                format!("carried forward: blocks {first} to {last} are missing")
            }
        },
        "sit" => format!("sat down at {table_label}"),
        "stand" => format!("left {table_label}"),
        "bet" => {
            let amount = entry.amount.map(grouped).unwrap_or_default();
            format!("bet {bet} {amount} on roll {round}, {table_label}")
        }
        "down" => format!("took down {bet} before roll {round}, {table_label}"),
        "roll" => {
            let dice = entry.dice.map(dice_text).unwrap_or_default();
            let results = results(&entry.bets);
            let results = if results.is_empty() { results } else { format!(": {results}") };
            format!("roll {round} was {dice}{results}, {table_label}")
        }
        "sent" => format!("sent to {peer}"),
        "received" => format!("received from {peer}"),
        "opened" => format!("opened {table_label}"),
        "closed" => format!("closed {table_label}"),
        "funded" => format!("added to the bank of {table_label} by {peer}"),
        "drew" => format!("withdrawn from the bank of {table_label}"),
        "returned" => format!("{bet} was returned by {table_label}"),
        "unseated" => format!("lost the seat at {table_label}"),
        "escrowed" => "set aside for an invitation".to_owned(),
        "refunded" => "unused chips of an invitation".to_owned(),
        "bought_in" => format!("buy-in from {peer}"),
        "granted" => format!("buy-in paid to {peer}"),
        other => format!("{other} {table_label}"),
    }
}

fn results(bets: &[ResultView]) -> String {
    let result = |one: &ResultView| {
        let net = grouped(one.net.unsigned_abs());
        match one.net {
            ..0 => format!("{} lost {net}", one.bet),
            0 => format!("{} came back", one.bet),
            1.. => format!("{} won {net}", one.bet),
        }
    };
    bets.iter().map(result).collect::<Vec<_>>().join(", ")
}

/// Prints the entries as CSV with a header row.
async fn print_csv(account: Pages<'_>, bank: Option<Pages<'_>>) -> anyhow::Result<()> {
    let mut out = io::stdout();
    writeln!(out, "{}", COLUMNS.join(","))?;
    for (name, pages) in [("account", Some(account)), ("bank", bank)] {
        let Some(mut pages) = pages else { continue };
        while let Some(page) = pages.next().await? {
            out.write_all(&csv_rows(name, &page.entries)?)?;
        }
    }
    Ok(out.flush()?)
}

fn csv_rows(ledger: &str, entries: &[EntryView]) -> anyhow::Result<Vec<u8>> {
    let mut table = csv::Writer::from_writer(Vec::new());
    for entry in entries {
        let number = |number: Option<u64>| number.map(|it| it.to_string()).unwrap_or_default();
        let text = |text: &Option<String>| user_text::cell(text.as_deref().unwrap_or_default());
        let dice = entry.dice.map(|[first, second]| format!("{first} {second}"));
        table.write_record([
            ledger.to_owned(),
            time(entry.time_ms).to_string(),
            entry.event.clone(),
            entry.change.to_string(),
            entry.balance.to_string(),
            number(entry.table.map(u64::from)),
            text(&entry.name),
            number(entry.round),
            text(&entry.bet),
            number(entry.amount),
            dice.unwrap_or_default(),
            user_text::cell(&results(&entry.bets)),
            text(&entry.peer),
            entry.height.to_string(),
        ])?;
    }
    Ok(table.into_inner()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_export_waits_only_while_the_index_advances() {
        let mut progress = IndexProgress::default();
        for height in 1..=3 {
            for _ in 0..STALLED_POLLS {
                progress.record(height).unwrap();
            }
        }
        assert!(progress.record(2).is_err());
    }

    #[test]
    fn since_accepts_dates_times_and_durations() {
        let now: ZonedDateTime = "2026-12-18T12:00:00+01:00[Europe/Berlin]".parse().unwrap();
        let at = |input: &str| {
            let ms = parse_time(input, &now).unwrap_or_else(|_| panic!("{input}"));
            time(ms).to_string()
        };
        let cases = [
            ("3h", "2026-12-18T08:00:00Z"),
            ("45m", "2026-12-18T10:15:00Z"),
            ("2d", "2026-12-16T11:00:00Z"),
            ("2 days", "2026-12-16T11:00:00Z"),
            ("1d 12h", "2026-12-16T23:00:00Z"),
            ("2026-12-17", "2026-12-16T23:00:00Z"),
            ("2026-12-17 20:30", "2026-12-17T19:30:00Z"),
            (" 2026-12-17T20:30:05 ", "2026-12-17T19:30:05Z"),
            ("2026-12-17T20:30:05Z", "2026-12-17T20:30:05Z"),
        ];
        for (input, expected) in cases {
            assert_eq!(at(input), expected, "{input}");
        }
        for invalid in ["", "soon", "2026-13-01", "17.12.", "99999999999y"] {
            assert!(parse_time(invalid, &now).is_err(), "{invalid}");
        }
    }

    #[test]
    fn csv_escapes_formula_like_table_names() {
        let entry = EntryView {
            time_ms: 1_800_000_000_000,
            event: "bet".into(),
            change: -10,
            balance: 90,
            table: Some(1),
            name: Some("=1+1, \"x\"".into()),
            ..EntryView::default()
        };
        let rest = String::from_utf8(csv_rows("account", &[entry]).unwrap()).unwrap();
        let start = "account,2027-01-15T08:00:00Z,bet,-10,90,1,\"'=1+1, \"\"x\"\"\",";
        assert!(rest.starts_with(start), "{rest}");
    }
}
