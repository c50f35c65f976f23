//! `standings`: buy-ins, chips and net winnings of a game, as text, JSON or CSV.

mod export;
mod recorded;

use std::slice::{from_mut, from_ref};

use anyhow::Context as _;
use bitcraps_host::api::night::{Award, Check, NightResults};
use bitcraps_host::api::{CauseCode, Code, GameView, RequestError, StandingsView};
use bitcraps_tokio::api_client::{Client, ClientError};
use bitcraps_tokio::data_dir::DataDir;
use serde::Serialize;
use serde_json::json;
use tokio::task::spawn_blocking;

use crate::cli::args::game::Standings;
use crate::cli::exit::Usage;
use crate::cli::game::standings::{
    Period, bettors, is_scored, lines, name, ranking, stored, verdict,
};
use crate::cli::game::{find, scores, tournament};
use crate::cli::output::words::local_time;
use crate::cli::output::{aside, listed, signed};
use crate::cli::session::{Session, timeline};

const MISSING_BLOCKS: &str = "A node that is light, prunes its history or joined later lacks the \
                              blocks of earlier nights: run this on the host's computer";
const STOPPED: &str = "note: the node is not running, so these standings are from when it stopped";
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

    #[test]
    fn consecutive_nights_are_listed_as_a_range() {
        let texts = [&[2][..], &[1, 2], &[1, 2, 3, 4, 6]].map(list_nights);
        assert_eq!(texts, ["night 2", "nights 1, 2", "nights 1 to 4, 6"]);
    }
}
