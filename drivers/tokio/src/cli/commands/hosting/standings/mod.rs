//! `standings`: buy-ins, chips and net winnings of a game, as text, JSON or CSV.

mod csv_file;
mod export;
mod recorded;

use std::slice::from_mut;

use anyhow::Context as _;
use bitcraps_api::{CauseCode, Code, GameView, RequestError, StandingsView};
use bitcraps_protocol::night::{Award, Check};
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio::api_client::{Client, ClientError};
use serde::Serialize;
use serde_json::json;
use tokio::task::spawn_blocking;

use crate::cli::args::game::Standings;
use crate::cli::exit::{No, Usage};
use crate::cli::game::standings::{Period, is_scored, lines, name, stored, verdict};
use crate::cli::game::{find, scores, tournament};
use crate::cli::output::words::local_time;
use crate::cli::output::{aside, listed, signed, write_stdout};
use crate::cli::session::{Session, timeline};

const MISSING_BLOCKS: &str = "A node that is light, prunes its history or joined later lacks the \
                              blocks of earlier nights: run this on the host's computer";
const STOPPED: &str = "note: the node is not running, so these standings are from when it stopped";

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
    let Standings { tonight, overall, night, nights, csv, export, game } = arguments;
    let client = &session.client;
    if let Some(path) = export {
        return export::run(session, game.host, night, &path).await;
    }
    let is_numbered = nights || night.is_some();
    let (game, source) = current(client, game.host, is_numbered).await?;
    if source == Source::Journal {
        // Other validators may have played on at an open table.
        if game.round.is_some() && !is_numbered && !client.consistency().stale {
            return Err(stopped_error());
        }
        aside(STOPPED);
    }
    let latest = game.night;
    let mut games = match night {
        Some(night) => vec![numbered(client, game, night).await?],
        None if nights => all_nights(client, game).await?,
        None => vec![game],
    };
    if nights && games.len() < latest as usize {
        aside(&format!("note: some nights are missing. {MISSING_BLOCKS}"));
    }
    let periods: &[Period] = match (tonight || is_numbered, overall) {
        (true, _) => &[Period::Tonight],
        (false, true) => &[Period::Overall],
        (false, false) => &[Period::Tonight, Period::Overall],
    };
    if !overall {
        withhold_unsure_places(&mut games, latest);
    }
    if csv {
        let name = |game: &GameView, period: Period| match is_numbered {
            true => format!("night {}", game.night),
            false => period.name().to_owned(),
        };
        let sections = games
            .iter()
            .flat_map(|game| periods.iter().map(move |own| (name(game, *own), game, *own)));
        write_stdout(&csv_file::encode(&Vec::from_iter(sections))?)?;
    } else if nights {
        print_nights(session, &games)?;
    } else {
        let game = &games[0];
        let title = |period: Period| match night {
            Some(night) => format!(
                "Night {night} ({})",
                local_time(timeline(client).local_ms(game.started_ms))
            ),
            None => period.title(game),
        };
        session.output.answer(&Report::of(game, periods), || {
            let section = |period: &Period| format!("{}\n{}", title(*period), text(game, *period));
            periods.iter().map(section).collect::<Vec<_>>().join("\n\n")
        })?;
    }
    games.retain(|game| !overall && !scores::alarms(game).is_empty());
    if games.is_empty() {
        return Ok(());
    }
    // These outputs have no place for the alarms.
    if csv || nights {
        games.iter().for_each(print_warnings);
    }
    let numbers = list_nights(&Vec::from_iter(games.iter().map(|game| game.night)));
    Err(No(format!("the host's record of {numbers} is wrong; --export saves the evidence")).into())
}

fn stopped_error() -> anyhow::Error {
    let message = "the node is not running, and the night is not over: start it, or add --stale for \
                   the standings from when it stopped";
    ClientError::Refused(RequestError::new(Code::Unreachable, CauseCode::NODE_UNREACHABLE, message))
        .into()
}

/// Formats one period, with the verdict on a tournament's scores.
fn text(game: &GameView, period: Period) -> String {
    [lines(game, period), verdict(game, period)].concat().join("\n")
}

/// Drops the places of the nights that are over, if this computer lacks their record or its end, and
/// names those whose scores it has not checked. `latest` is the number of the game's latest night.
fn withhold_unsure_places(games: &mut [GameView], latest: u32) {
    let mut unsure = Vec::new();
    for game in games.iter_mut().filter(|game| game.round.is_none() || game.night < latest) {
        let is_running = game.tournament().is_some_and(|own| !own.has_ended && !own.is_over());
        // A tournament stored by 0.7.0 has no record, and never ends.
        let has_record = game.score_check.is_some() || game.plan.iter().any(|plan| plan.lobby);
        if game.plan.is_none() || is_running && has_record {
            game.tonight.players.iter_mut().for_each(|row| row.place = None);
            unsure.push(game.night);
        }
    }
    if !unsure.is_empty() {
        aside(&format!(
            "note: this computer lacks the host's final record of {}, so it shows no places. Run \
             this on the host's computer, or wait until this node has fetched the record",
            list_nights(&unsure)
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
        result => {
            let mut game = result?;
            // A night stored by 0.8.0 or earlier may have results, but no record.
            if game.plan.is_none() && game.round.is_none() {
                recorded::complete(&DataDir::new(client.data_dir()), from_mut(&mut game))?;
            }
            return Ok((game, Source::Node));
        }
    };
    let data_dir = DataDir::new(client.data_dir());
    let read = move || -> anyhow::Result<_> {
        let Some(mut game) = stored::game(&data_dir, host.as_deref())? else { return Ok(None) };
        recorded::complete(&data_dir, from_mut(&mut game))?;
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
    let nights = all_nights(client, game.clone()).await?;
    nights.into_iter().find(|game| game.night == night).with_context(|| {
        let record = export::stored_night(&DataDir::new(client.data_dir()), &game, Some(night));
        let export = match record {
            Ok(Some(_)) => ", or add --export FILE and verify that file",
            Ok(None) | Err(_) => "",
        };
        format!("night {night} is not stored here. {MISSING_BLOCKS}{export}")
    })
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
        recorded::complete(&data_dir, &mut nights)?;
        nights.push(game);
        Ok(nights)
    };
    spawn_blocking(read).await?.context("cannot read the earlier nights")
}

fn print_nights(session: &Session, nights: &[GameView]) -> anyhow::Result<()> {
    let reports: Vec<_> = nights.iter().map(|game| Report::of(game, &[Period::Tonight])).collect();
    session.output.answer(&json!({ "nights": reports }), || {
        let timeline = timeline(&session.client);
        let line = |game: &GameView| {
            let players = Vec::from_iter(game.tonight.shown());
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consecutive_nights_are_listed_as_a_range() {
        let texts = [&[2][..], &[1, 2], &[1, 2, 3, 4, 6]].map(list_nights);
        assert_eq!(texts, ["night 2", "nights 1, 2", "nights 1 to 4, 6"]);
    }
}
