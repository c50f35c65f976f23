//! `history`: the history of an account and of a table's bank, as text or CSV.

use std::fmt::Write as _;
use std::io::Write as _;

use bitcraps_host::api::{
    self, EntryView, HistoryQuery, HistoryView, LedgerView, ResultView, SessionView,
};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ZonedDateTime};

use super::args;
use super::exit::Usage;
use super::labels::Labels;
use super::output::words::dice_text;
use super::output::{aside, grouped, signed};
use super::session::Session;

const COLUMNS: [&str; 14] = [
    "ledger", "time", "event", "change", "balance", "table", "name", "round", "bet", "amount",
    "dice", "results", "peer", "block",
];

pub(crate) async fn run(session: &Session, arguments: args::History) -> anyhow::Result<()> {
    let args::History { table, last, since, player, csv } = arguments;
    let since = since.map(|input| parse_time(&input, &ZonedDateTime::now())).transpose()?;
    let player = match player {
        Some(name) if api::names::is_label(&name) => {
            Some(session.client.account(&name).await?.peer)
        }
        other => other,
    };
    let player = player.map(|player| api::peer(&player)).transpose();
    let query = HistoryQuery {
        table,
        last: last.map(|last| usize::try_from(last).unwrap_or(usize::MAX)),
        since,
        player: player.map_err(|failure| Usage(failure.message))?,
    };
    let view = session.client.history(&query).await?;
    if view.height < view.newest {
        aside(&format!(
            "the node is still indexing its history: at block {} of {}",
            view.height, view.newest
        ));
    }
    if csv {
        let mut out = std::io::stdout().lock();
        out.write_all(&to_csv(&view)?)?;
        return Ok(out.flush()?);
    }
    let entries = view.bank.iter().chain([&view.account]).flat_map(|ledger| &ledger.entries);
    let labels = Labels::fetch(&session.client, entries.flat_map(|entry| &entry.peer)).await;
    session.output.answer(&view, || words(&view, &labels, &TimeZone::system()))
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

/// Formats the history as text: entries first, then sessions.
fn words(view: &HistoryView, labels: &Labels, zone: &TimeZone) -> String {
    let mut text = String::new();
    let mut line = |line: &str| {
        writeln!(text, "{line}").expect("writing to a string cannot fail");
    };
    let at = |unix_ms| time(unix_ms).to_zoned_datetime(zone.clone()).strftime("%F %T").to_string();
    let mut ledger = |name: &str, ledger: &LedgerView| {
        line(&format!("{name}: {} chips", grouped(ledger.balance)));
        if ledger.more {
            line("  earlier entries omitted; use --last N to show more");
        }
        for entry in &ledger.entries {
            let (change, balance) = (signed(entry.change), grouped(entry.balance));
            let describe = describe(entry, labels);
            line(&format!("  {}  {change:>10}  {balance:>12}  {describe}", at(entry.time_ms)));
        }
        if ledger.entries.is_empty() {
            line("  no entries in this period");
        }
        for session in &ledger.sessions {
            let until = session.ended_ms.map_or("now".to_owned(), &at);
            line(&format!("session {} to {until}: {}", at(session.begun_ms), result(session)));
        }
    };
    ledger("account", &view.account);
    if let Some(bank) = &view.bank {
        ledger("table bank", bank);
    }
    if view.begins > 0 {
        line(&format!(
            "history begins at block {} ({}): this node does not have earlier blocks",
            view.begins,
            at(view.begins_ms)
        ));
    }
    text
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

/// Formats the entries as CSV with a header row.
fn to_csv(view: &HistoryView) -> anyhow::Result<Vec<u8>> {
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record(COLUMNS)?;
    let bank = view.bank.iter().map(|bank| ("bank", bank));
    for (name, ledger) in [("account", &view.account)].into_iter().chain(bank) {
        for entry in &ledger.entries {
            let number = |number: Option<u64>| number.map(|it| it.to_string()).unwrap_or_default();
            let text = |text: &Option<String>| escape_formula(text.as_deref().unwrap_or_default());
            let dice = entry.dice.map(|[first, second]| format!("{first} {second}"));
            table.write_record([
                name.to_owned(),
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
                escape_formula(&results(&entry.bets)),
                text(&entry.peer),
                entry.height.to_string(),
            ])?;
        }
    }
    Ok(table.into_inner()?)
}

/// Prefixes an apostrophe to text that a spreadsheet would evaluate as a formula.
pub(super) fn escape_formula(text: &str) -> String {
    let is_formula = text.starts_with(['=', '+', '-', '@', '\t', '\r', '\n']);
    if is_formula { format!("'{text}") } else { text.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let account = LedgerView {
            opening: 100,
            balance: 90,
            change: -10,
            more: false,
            entries: vec![entry],
            sessions: Vec::new(),
        };
        let view = HistoryView {
            player: "ab".repeat(32),
            begins: 0,
            begins_ms: 0,
            height: 1,
            newest: 1,
            account,
            bank: None,
        };
        let text = String::from_utf8(to_csv(&view).unwrap()).unwrap();
        let (head, rest) = text.split_once('\n').unwrap();
        assert_eq!(head, COLUMNS.join(","));
        let start = "account,2027-01-15T08:00:00Z,bet,-10,90,1,\"'=1+1, \"\"x\"\"\",";
        assert!(rest.starts_with(start), "{rest}");
    }
}
