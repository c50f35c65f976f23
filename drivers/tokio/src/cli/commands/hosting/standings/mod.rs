//! `standings`: buy-ins, chips and net winnings of a game, as text, JSON or CSV.

mod export;
mod recorded;

use std::collections::BTreeSet;
use std::ops::Range;
use std::slice::{from_mut, from_ref};
use std::time::Duration;

use anyhow::Context as _;
use bitcraps_host::api::night::{Award, Check, NightResults};
use bitcraps_host::api::{
    CauseCode, Code, GameView, HistoryQuery, RankView, RequestError, StandingsView, parse_peer,
};
use bitcraps_tokio::api_client::{Client, ClientError};
use bitcraps_tokio::data_dir::DataDir;
use ratatui::text::Span;
use serde::Serialize;
use serde_json::json;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::cli::args::game::Standings;
use crate::cli::exit::Usage;
use crate::cli::game::text::local_time;
use crate::cli::game::{find, honours, scores, stored, tournament};
use crate::cli::output::{aside, grouped, listed, signed};
use crate::cli::session::{Session, timeline};

const MISSING_BLOCKS: &str = "A node that is light, prunes its history or joined later lacks the \
                              blocks of earlier nights: run this on the host's computer";
const STOPPED: &str = "note: the node is not running, so these standings are from when it stopped";
/// The name of a host who has none. It is reserved, so no player's label equals it.
const HOST: &str = "host";
/// The shortest label of an account without a name.
const KEY_DIGITS: usize = 8;
/// The time limit for searching the history, which a node may still be indexing.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(5);
const COLUMNS: [&str; 13] = [
    "period",
    "kind",
    "rank",
    "player",
    "key",
    "bought_in",
    "chips",
    "on_table",
    "net",
    "place",
    "received",
    "score",
    "missed",
];
/// The number of columns without `--wide`. Scripts rely on `net` being the last.
const NARROW_COLUMNS: usize = 9;
/// The number of columns with `--wide`, unless a tournament is among the nights.
const UNSCORED_COLUMNS: usize = 11;
const EQUAL_CHIPS: &str =
    "Everybody was topped up to equal chips; buy-ins are only what the host added.";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Period {
    Tonight,
    Overall,
}

/// The JSON result, with the requested periods.
#[derive(Serialize)]
struct Report<'a> {
    host: &'a str,
    table: u32,
    night: u32,
    started_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    tonight: Option<&'a StandingsView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    overall: Option<&'a StandingsView>,
    #[serde(skip_serializing_if = "Option::is_none")]
    score_check: Option<&'a Check>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    awards: &'a [Award],
}

/// The origin of a game's view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    Node,
    /// The journal of a node that is not running.
    Journal,
}

pub(crate) async fn run(session: &Session, arguments: Standings) -> anyhow::Result<()> {
    let Standings { tonight, overall, night, nights, csv, wide, export, game } = arguments;
    if let Some(path) = export {
        return export::run(session, game.host, night, &path).await;
    }
    let csv = csv.then_some(if wide { COLUMNS.len() } else { NARROW_COLUMNS });
    let is_numbered = nights || night.is_some();
    let (game, source) = current(&session.client, game.host, is_numbered).await?;
    // Programs tell from the exit code that the node has stopped, and read JSON as a success.
    let is_stale = source == Source::Journal && !is_numbered;
    let stopped = stopped_error(game.night);
    if is_stale && session.output.json {
        return Err(stopped);
    }
    if source == Source::Journal && is_numbered {
        aside(STOPPED);
    }
    let game = with_bettors(&session.client, game, u64::MAX).await;
    if nights {
        return print_nights(session, game, csv).await;
    }
    if let Some(night) = night {
        let game = numbered(&session.client, game, night).await?;
        note_unchecked(&session.client, from_ref(&game));
        if let Some(columns) = csv {
            return print_csv(columns, &[(format!("night {night}"), &game, Period::Tonight)]);
        }
        return session.output.answer(&Report::of(&game, &[Period::Tonight]), || {
            let started = local_time(timeline(&session.client).local_ms(game.started_ms));
            format!("Night {night} ({started})\n{}", text(&game, Period::Tonight))
        });
    }
    let periods: &[Period] = match (tonight, overall) {
        (true, false) => &[Period::Tonight],
        (false, true) => &[Period::Overall],
        _ => &[Period::Tonight, Period::Overall],
    };
    if !overall && (source == Source::Journal || game.round.is_none()) {
        note_unchecked(&session.client, from_ref(&game));
    }
    if let Some(columns) = csv {
        let section = |period: &Period| (period.name().to_owned(), &game, *period);
        print_csv(columns, &periods.iter().map(section).collect::<Vec<_>>())?;
    } else {
        session.output.answer(&Report::of(&game, periods), || {
            let section =
                |period: &Period| format!("{}\n{}", period.title(&game), text(&game, *period));
            periods.iter().map(section).collect::<Vec<_>>().join("\n\n")
        })?;
    }
    if is_stale { Err(stopped) } else { Ok(()) }
}

/// Returns the error of a node that has stopped in this `night`.
fn stopped_error(night: u32) -> anyhow::Error {
    let message = format!(
        "the node is not running, so it has only the standings from when it stopped. To read them \
         without this error, use --night {night} or --nights"
    );
    ClientError::Refused(RequestError::new(Code::Unreachable, CauseCode::NODE_UNREACHABLE, message))
        .into()
}

/// Formats one period, with the verdict on a tournament's scores.
fn text(game: &GameView, period: Period) -> String {
    [lines(game, period), verdict(game, period)].concat().join("\n")
}

/// Returns the lines about a tournament's scores that follow the [`lines`] of `period`.
pub(crate) fn verdict(game: &GameView, period: Period) -> Vec<String> {
    match period {
        Period::Tonight => [honours::awards(game), scores::lines(game)].concat(),
        Period::Overall => Vec::from_iter(honours::wins(game).map(|wins| format!("Wins: {wins}."))),
    }
}

/// Names the nights whose record on this computer is missing, unfinished or not checked.
fn note_unchecked(client: &Client, games: &[GameView]) {
    let data_dir = DataDir::new(client.data_dir());
    let missing = recorded::missing(&data_dir, games);
    if !missing.is_empty() {
        aside(&format!(
            "note: this computer has no record of {}, so its places may be wrong. The blocks do \
             not show a tournament's final scores, latecomers or received chips",
            list_nights(&missing)
        ));
    }
    let unfinished = recorded::unfinished(&data_dir, games);
    if !unfinished.is_empty() {
        aside(&format!(
            "note: the record of {} lacks the end of the tournament, so its places may be wrong. \
             A running node fetches the rest from a peer that has it",
            list_nights(&unfinished)
        ));
    }
    let is_unchecked =
        |game: &&GameView| game.score_check.as_ref().is_some_and(|check| !check.is_computed);
    let signed = Vec::from_iter(games.iter().filter(is_unchecked).map(|game| game.night));
    if let Some(first) = signed.first() {
        aside(&format!(
            "note: the scores of {} are the host's signed word. To check them, run: bitcraps \
             standings --night {first} --export night-{first}.night",
            list_nights(&signed)
        ));
    }
}

/// Formats ascending numbers of nights: `night 2` or `nights 1 to 4, 6`.
fn list_nights(numbers: &[u32]) -> String {
    let runs = numbers.chunk_by(|one, next| one + 1 == *next).map(|run| match run {
        [first, _, .., last] => format!("{first} to {last}"),
        short => short.iter().map(u32::to_string).collect::<Vec<_>>().join(", "),
    });
    let noun = if numbers.len() == 1 { "night" } else { "nights" };
    format!("{noun} {}", runs.collect::<Vec<_>>().join(", "))
}

/// Prints a night's alarms beside an output that has no place for them.
fn print_warnings(game: &GameView) {
    for alarm in scores::alarms(game) {
        aside(&format!("WARNING: night {}: {alarm}", game.night));
    }
}

/// Marks the players who have broken even with a bet in a night that lasted until `end_ms`.
async fn with_bettors(client: &Client, mut game: GameView, end_ms: u64) -> GameView {
    let even = game.tonight.players.iter().filter(|row| !row.has_bet && row.net == 0);
    let even = even.map(|row| row.player.peer.clone()).collect();
    let bettors = bettors(client, game.table, game.started_ms..end_ms, even).await;
    game.apply(&NightResults { started_ms: game.started_ms, bettors, ..NightResults::default() });
    game
}

/// Returns those of `players` who had a bet decided at `table` in a period, as far as the node's
/// history shows it in time. A light node has none.
pub(crate) async fn bettors(
    client: &Client,
    table: u32,
    period_ms: Range<u64>,
    players: Vec<String>,
) -> BTreeSet<String> {
    let mut bettors = BTreeSet::new();
    let search = async {
        for key in players {
            let (table, since, player) =
                (Some(table), Some(period_ms.start), parse_peer(&key).ok());
            let query = HistoryQuery { table, since, player, last: None };
            let Ok(history) = client.history(&query).await else { return };
            let mut entries = history.account.entries.iter();
            if entries.any(|entry| !entry.bets.is_empty() && entry.time_ms < period_ms.end) {
                bettors.insert(key);
            }
        }
    };
    let _ = timeout(HISTORY_TIMEOUT, search).await;
    bettors
}

/// Returns the game from the node or, if that is not running, from its journal. Unless the caller
/// `needs_journal`, a journal that cannot be read is reported as the stopped node, with its advice.
async fn current(
    client: &Client,
    host: Option<String>,
    needs_journal: bool,
) -> anyhow::Result<(GameView, Source)> {
    let error = match find::game(client, host.as_deref()).await {
        Err(error) if matches!(error.downcast_ref(), Some(ClientError::Unreachable { .. })) => {
            error
        }
        result => return Ok((result?, Source::Node)),
    };
    let data_dir = DataDir::new(client.data_dir());
    let read = move || -> anyhow::Result<_> {
        let Some(mut game) = stored::game(&data_dir, host.as_deref())? else { return Ok(None) };
        recorded::complete(&data_dir, from_mut(&mut game));
        Ok(Some(game))
    };
    match spawn_blocking(read).await? {
        Ok(Some(game)) => Ok((game, Source::Journal)),
        Err(cause) if needs_journal => Err(cause),
        Ok(None) | Err(_) => Err(error),
    }
}

/// Returns the game at the end of a night, or now for the current one.
async fn numbered(client: &Client, game: GameView, night: u32) -> anyhow::Result<GameView> {
    if night == game.night {
        return Ok(game);
    }
    expect_night(&game, night)?;
    let mut nights = all_nights(client, game.clone()).await?.into_iter();
    let found = nights.find(|game| game.night == night);
    let found = found.with_context(|| {
        let record = export::stored_night(&DataDir::new(client.data_dir()), &game, night);
        let export = match record {
            Ok(Some(_)) => ", or add --export FILE and verify that file",
            Ok(None) | Err(_) => "",
        };
        format!("night {night} is not stored here. {MISSING_BLOCKS}{export}")
    })?;
    // A restore from a friend's node returns the blocks, but not the host's list of bettors.
    let end_ms = nights.next().map_or(u64::MAX, |next| next.started_ms);
    Ok(with_bettors(client, found, end_ms).await)
}

fn expect_night(game: &GameView, night: u32) -> Result<(), Usage> {
    if (1..=game.night).contains(&night) {
        return Ok(());
    }
    Err(Usage(format!(
        "there is no night {night}; the latest is night {}. For a list, use --nights",
        game.night
    )))
}

async fn all_nights(client: &Client, game: GameView) -> anyhow::Result<Vec<GameView>> {
    let data_dir = DataDir::new(client.data_dir());
    let read = move || -> anyhow::Result<_> {
        let mut nights = stored::earlier_nights(&data_dir, &game)?;
        recorded::complete(&data_dir, &mut nights);
        nights.push(game);
        Ok(nights)
    };
    spawn_blocking(read).await?.context("cannot read the earlier nights")
}

async fn print_nights(session: &Session, game: GameView, csv: Option<usize>) -> anyhow::Result<()> {
    let count = game.night as usize;
    let nights = all_nights(&session.client, game).await?;
    if nights.len() < count {
        aside(&format!("note: some nights are missing. {MISSING_BLOCKS}"));
    }
    note_unchecked(&session.client, &nights);
    if let Some(columns) = csv {
        let sections =
            nights.iter().map(|game| (format!("night {}", game.night), game, Period::Tonight));
        return print_csv(columns, &sections.collect::<Vec<_>>());
    }
    nights.iter().for_each(print_warnings);
    let reports: Vec<_> = nights.iter().map(|game| Report::of(game, &[Period::Tonight])).collect();
    session.output.answer(&json!({ "nights": reports }), || {
        let timeline = timeline(&session.client);
        let line = |game: &GameView| {
            let players = ranking(game, Period::Tonight);
            let best = players.first().filter(|row| row.place.is_some() && row.net > 0);
            let best = best.map(|row| format!("{} {}", name(game, row), signed(row.net)));
            let best = if is_scored(&game.tonight) {
                tournament::leaders(game).map(|(names, score)| {
                    format!("{}, score {}", listed(&names), tournament::score(score))
                })
            } else {
                best
            };
            let started = local_time(timeline.local_ms(game.started_ms));
            let line = format!("{:>5}  {started}  {:>7}", game.night, players.len());
            best.map_or_else(|| line.clone(), |best| format!("{line}  {best}"))
        };
        let header = "night  started           players  top winner".to_owned();
        [header].into_iter().chain(nights.iter().map(line)).collect::<Vec<_>>().join("\n")
    })
}

impl<'a> Report<'a> {
    fn of(game: &'a GameView, periods: &[Period]) -> Self {
        let wanted = |period: Period| periods.contains(&period).then(|| period.of(game));
        Self {
            host: &game.host.peer,
            table: game.table,
            night: game.night,
            started_ms: game.started_ms,
            tonight: wanted(Period::Tonight),
            overall: wanted(Period::Overall),
            score_check: wanted(Period::Tonight).and(game.score_check.as_ref()),
            awards: if periods.contains(&Period::Tonight) { &game.awards } else { &[] },
        }
    }
}

impl Period {
    pub(crate) fn title(self, game: &GameView) -> String {
        match (self, game.night) {
            (Self::Tonight, night) => format!("Tonight (night {night})"),
            (Self::Overall, 1) => "Overall (1 night)".to_owned(),
            (Self::Overall, nights) => format!("Overall ({nights} nights)"),
        }
    }

    const fn of(self, game: &GameView) -> &StandingsView {
        match self {
            Self::Tonight => &game.tonight,
            Self::Overall => &game.overall,
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Tonight => "tonight",
            Self::Overall => "overall",
        }
    }
}

/// Formats one period as aligned lines, starting with the header. Only players have a place or a
/// dash, so no name can pass for the bank.
pub(crate) fn lines(game: &GameView, period: Period) -> Vec<String> {
    let view = period.of(game);
    let mut rows =
        vec![["#", "player", "buy-ins", "chips", "net", "score", "missed", ""].map(str::to_owned)];
    for row in &ranking(game, period) {
        let name = name(game, row);
        let role = match (row.player.peer == game.host.peer, row.is_guest) {
            (true, _) if name == HOST => "",
            (true, _) => HOST,
            (false, _) if row.is_late && row.score.is_some() => {
                scores::reason_for_no_place(row.is_banned)
            }
            (false, _) if row.is_late && (row.has_bet || row.on_table > 0) => "late",
            (false, true) => "guest",
            (false, false) => "",
        };
        let mut notes = Vec::from_iter((!role.is_empty()).then(|| role.to_owned()));
        notes.extend(scores::roll_off(&row.roll_off));
        notes.extend((row.received > 0).then(|| format!("received {}", grouped(row.received))));
        let (bought_in, chips) = (grouped(row.bought_in), grouped(row.chips));
        rows.push([
            row.place.map_or("-".to_owned(), |place| place.to_string()),
            name.into(),
            bought_in,
            chips,
            signed(row.net),
            row.score.map(tournament::score).unwrap_or_default(),
            row.missed.map(grouped).unwrap_or_default(),
            notes.join("  "),
        ]);
    }
    let mut unranked = |name: &str, chips: &str, net: i128| {
        rows.push(["", name, "", chips, &signed(net), "", "", ""].map(str::to_owned));
    };
    if view.others_net != 0 {
        unranked("others", "", view.others_net);
    }
    unranked("bank", &grouped(view.bank_chips), view.bank_net);
    let players: i128 = view.players.iter().map(|row| row.net).sum();
    unranked("total", "", players + view.others_net + view.bank_net);

    let width = |text: &str| Span::raw(text).width();
    let widest = |column: usize| rows.iter().map(|row| width(&row[column])).max().unwrap_or(0);
    let [ranks, names, buy_ins, balances, nets, scores, misses] = [0, 1, 2, 3, 4, 5, 6].map(widest);
    let line = |[rank, name, bought_in, chips, net, score, missed, notes]: &[String; 8]| {
        let gap = " ".repeat(names - width(name));
        let numbers = format!("{bought_in:>buy_ins$}  {chips:>balances$}  {net:>nets$}");
        let numbers = if is_scored(view) {
            format!("{numbers}  {score:>scores$}  {missed:>misses$}")
        } else {
            numbers
        };
        format!("{rank:>ranks$}  {name}{gap}  {numbers}  {notes}").trim_end().to_owned()
    };
    let is_level = is_scored(view) || game.plan.as_ref().is_some_and(|it| it.equal_chips.is_some());
    let note = (is_level && period == Period::Tonight).then(|| EQUAL_CHIPS.to_owned());
    rows.iter().map(line).chain(note).collect()
}

fn is_scored(view: &StandingsView) -> bool {
    view.players.iter().any(|row| row.score.is_some())
}

/// Lists those who can win first, and omits a host who has neither bought in nor bet.
fn ranking(game: &GameView, period: Period) -> Vec<RankView> {
    // Older nodes report no places.
    let mut game = game.clone();
    game.rank_players();
    let mut rows = period.of(&game).players.clone();
    rows.retain(|row| {
        row.player != game.host || row.has_bet || row.bought_in > 0 || row.on_table > 0
    });
    rows.sort_by_key(|row| row.place.is_none());
    rows
}

fn name<'a>(game: &GameView, row: &'a RankView) -> &'a str {
    let label = &row.player.called;
    // An account without a name is labelled with the start of its key.
    let is_unnamed = label.len() >= KEY_DIGITS && row.player.peer.starts_with(label);
    if is_unnamed && row.player.peer == game.host.peer { HOST } else { label }
}

/// Prints the first `columns` of each section's rows, with its name as their period.
fn print_csv(columns: usize, sections: &[(String, &GameView, Period)]) -> anyhow::Result<()> {
    let has_scores = sections.iter().any(|(_, game, period)| is_scored(period.of(game)));
    if has_scores && columns == NARROW_COLUMNS {
        aside(
            "note: a tournament is ranked by its score. To add the place and the score, use --wide",
        );
    }
    for (_, game, _) in sections.iter().filter(|(.., period)| *period == Period::Tonight) {
        print_warnings(game);
    }
    let columns = if has_scores { columns } else { columns.min(UNSCORED_COLUMNS) };
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record(&COLUMNS[..columns])?;
    for (section, game, period) in sections {
        let view = period.of(game);
        for row in &view.players {
            let cells = [
                section.clone(),
                "player".to_owned(),
                row.rank.to_string(),
                bitcraps_host::user_text::cell(&row.player.called),
                row.player.peer.clone(),
                row.bought_in.to_string(),
                row.chips.to_string(),
                row.on_table.to_string(),
                row.net.to_string(),
                row.place.map(|place| place.to_string()).unwrap_or_default(),
                if *period == Period::Tonight { row.received.to_string() } else { String::new() },
                row.score.map(|score| score.to_string()).unwrap_or_default(),
                row.missed.map(|missed| missed.to_string()).unwrap_or_default(),
            ];
            table.write_record(&cells[..columns])?;
        }
        let bank_chips = view.bank_chips.to_string();
        for (kind, chips, net) in
            [("others", "", view.others_net), ("bank", bank_chips.as_str(), view.bank_net)]
        {
            let net = net.to_string();
            let cells = [section.as_str(), kind, "", "", "", "", chips, "", &net, "", "", "", ""];
            table.write_record(&cells[..columns])?;
        }
    }
    Ok(crate::cli::output::write_stdout(&table.into_inner()?)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const UNNAMED_HOST: &str = "87acb39d";

    /// A label, buy-ins and net winnings.
    type Row = (&'static str, u64, i64);

    pub(super) fn game(tonight: &[Row], overall: &[Row]) -> GameView {
        let person = |label: &str| json!({"peer": format!("{label}00"), "called": label});
        let standings = |rows: &[Row]| {
            let players = rows.iter().zip(1..).map(|((label, bought_in, net), rank)| {
                json!({"rank": rank, "player": person(label), "bought_in": bought_in, "chips": 7,
                       "on_table": 0, "net": net, "is_guest": false})
            });
            let net: i64 = rows.iter().map(|row| row.2).sum();
            json!({"players": players.collect::<Vec<_>>(), "others_net": 0, "bank_net": -net,
                   "bank_chips": 0})
        };
        let view = json!({
            "host": person(UNNAMED_HOST), "table": 1, "table_name": null, "paused": false,
            "last_hand": false, "closing": false, "removed": [], "muted": [], "night": 2,
            "started_ms": 0, "buy_in": 500, "invitation": null, "waiting": [], "rebuys": [],
            "tonight": standings(tonight), "overall": standings(overall),
        });
        serde_json::from_value(view).unwrap()
    }

    fn ranked(game: &GameView, period: Period) -> Vec<String> {
        let lines = lines(game, period);
        let rows = lines[1..lines.len() - 2].iter();
        rows.map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
    }

    #[test]
    fn host_is_listed_only_after_playing_and_never_has_a_place() {
        let tonight = [("anna", 500, 5), (UNNAMED_HOST, 0, 0), ("ben", 500, -5)];
        let game = game(&tonight, &[(UNNAMED_HOST, 0, 9), ("anna", 500, 5), ("ben", 500, -5)]);
        assert_eq!(ranked(&game, Period::Tonight), ["1 anna 500 7 +5", "2 ben 500 7 -5"]);
        let overall = ["1 anna 500 7 +5", "2 ben 500 7 -5", "- host 0 7 +9"];
        assert_eq!(ranked(&game, Period::Overall), overall);
    }

    #[test]
    fn consecutive_nights_are_listed_as_a_range() {
        let texts = [&[2][..], &[1, 2], &[1, 2, 3, 4, 6]].map(list_nights);
        assert_eq!(texts, ["night 2", "nights 1, 2", "nights 1 to 4, 6"]);
    }

    #[test]
    fn buy_ins_of_a_night_with_equal_chips_are_explained() {
        let mut game = game(&[("anna", 37, 5)], &[("anna", 537, 5)]);
        game.plan = serde_json::from_value(json!({"equal_chips": 500})).unwrap();
        let has_note = |period| lines(&game, period).last().unwrap() == EQUAL_CHIPS;
        assert_eq!([Period::Tonight, Period::Overall].map(has_note), [true, false]);
    }

    #[test]
    fn latecomer_has_no_place_tonight_and_received_chips_follow_the_released_columns() {
        let rows = [("ben", 500, -1), ("maya", 500, -101)];
        let mut game = game(&rows, &rows);
        let contenders = Some(["maya00".to_owned()].into());
        let received = [("maya00".to_owned(), 499)].into();
        game.apply(&NightResults { contenders, received, ..NightResults::default() });
        assert_eq!(
            ranked(&game, Period::Tonight),
            ["1 maya 500 7 -101 received 499", "- ben 500 7 -1 late"]
        );
        assert_eq!(ranked(&game, Period::Overall), ["1 ben 500 7 -1", "2 maya 500 7 -101"]);
    }

    #[test]
    fn breaking_even_wins_only_with_a_bet_and_a_closed_night_takes_no_latecomers() {
        let rows = [("anna", 500, 0), ("ben", 500, 0), ("late", 500, 0), ("maya", 1_000, -5)];
        let mut game = game(&rows, &rows);
        let closed = ["anna00", "ben00", "maya00"].map(|key| (key.to_owned(), 500));
        let bettors = ["ben00".to_owned()].into();
        game.apply(&NightResults {
            bettors,
            closed: Some(closed.into()),
            ..NightResults::default()
        });
        let tonight = ["1 ben 500 7 0", "2 maya 500 7 -5", "- anna 500 7 0"];
        assert_eq!(ranked(&game, Period::Tonight), tonight);
        let ranks = game.tonight.players.iter().map(|row| (row.rank, row.place));
        assert_eq!(ranks.collect::<Vec<_>>(), [(1, None), (1, Some(1)), (3, Some(2))]);
        assert_eq!(game.overall.players.len(), 4);
    }
}
