//! Re-buys, standings, tournaments and the owner's tools in line mode.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use bitcraps_api::{GameView, OperationRequest};
use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::night::REMATCH;
use clap::Subcommand as _;
use tokio::time::sleep;

use super::feed::{Feed, Update};
use super::text;
use crate::cli::args::game::{Game, GameCommand, join_name};
use crate::cli::args::{Change, Cli, Command};
use crate::cli::commands::account::rebuy;
use crate::cli::commands::hosting::{self, standings};
use crate::cli::commands::play::take_break;
use crate::cli::consistency;
use crate::cli::exit::{Usage, usage_summary};
use crate::cli::game::condition::Condition;
use crate::cli::game::text::news;
use crate::cli::game::{honours, plan, scores, tournament};
use crate::cli::output::hosting::LOBBY;
use crate::cli::output::{aside, grouped, names};
use crate::cli::screen::model::autoplay::Autoplay;
use crate::cli::screen::model::position::Position;
use crate::cli::screen::{feed as table_feed, model};
use crate::cli::session::Session;

/// The interval at which a tournament's automatic steps are checked.
const STEP_INTERVAL: Duration = Duration::from_secs(1);
const SCORES_POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The longest wait for this node's check of a tournament that has closed.
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

/// Prints the changes of the night. In a tournament, it also follows the table, for the player's
/// position and the automatic steps.
pub(in crate::cli::screen) async fn follow(
    session: &Session,
    table: u32,
    autoplay: &RefCell<Autoplay>,
) -> anyhow::Result<()> {
    let client = &session.client;
    let mut games = Feed::start(client.clone(), Some(table));
    let mut tables: Option<table_feed::Feed> = None;
    let (mut night, mut view) = (None, None);
    let mut printed = Vec::new();
    loop {
        tokio::select! {
            Some(Update { own, game, .. }) = games.next() => {
                if let Some(now) = &game {
                    announce(session, night.as_ref(), now, &own)?;
                    if tables.is_none() && now.tournament().is_some() {
                        tables = Some(table_feed::Feed::start(client.clone(), Some(table)));
                    }
                }
                night = game;
            }
            Some(update) = async { tables.as_mut()?.next().await } => match update {
                table_feed::Update::Table(game) => view = Some(game),
                table_feed::Update::HostStopped(_) | table_feed::Update::Tables(_) => {}
                table_feed::Update::Closed
                | table_feed::Update::Restored
                | table_feed::Update::Error(_) => view = None,
            },
            () = sleep(STEP_INTERVAL), if view.is_some() => {}
            else => return Ok(()),
        }
        let (Some(view), Some(game)) = (&view, &night) else { continue };
        // The table's update for a newer round is on its way.
        if game.round > Some(view.seat.round)
            || Position::of(game, view).is_some_and(|it| awaits_scores(autoplay, &it))
        {
            continue;
        }
        let lines = position(game, view);
        print_new(session, &printed, &lines)?;
        printed = lines;
        if let Some(step) = autoplay.borrow_mut().poll(game, view, Instant::now()) {
            if matches!(step, OperationRequest::Sit { .. }) {
                session.output.words("Taking your seat again. To leave, type: stand")?;
            }
            table_feed::submit_quietly(client, step);
        }
    }
}

/// Prints new requests to the host, the answers to a player's own, and changes of the contest.
fn announce(
    session: &Session,
    before: Option<&GameView>,
    now: &GameView,
    own: &str,
) -> anyhow::Result<()> {
    let known = before.map(|before| contest(before, own)).unwrap_or_default();
    print_new(session, &known, &contest(now, own))?;
    let mut news = news(before, now, own);
    if !news.is_empty() && now.host.peer == own {
        news.push("Answer with: admit PLAYER, rebuy PLAYER or decline PLAYER".into());
    }
    if let Some(round) = before.and_then(|before| tournament::round_news(before, now)) {
        news.push(round);
        news.extend(scores::summary(now));
    }
    print_new(session, &[], &news)
}

fn awaits_scores(autoplay: &RefCell<Autoplay>, position: &Position) -> bool {
    let come_outs = &mut autoplay.borrow_mut().come_outs;
    come_outs.observe(position, Instant::now());
    come_outs.is_stale(position)
}

fn print_new(session: &Session, known: &[String], lines: &[String]) -> anyhow::Result<()> {
    let mut new = lines.iter().filter(|line| !known.contains(line));
    Ok(new.try_for_each(|line| session.output.words(line))?)
}

/// Describes the player's position in a tournament, one line each.
pub(in crate::cli::screen) fn position(game: &GameView, view: &model::Game) -> Vec<String> {
    let Some(position) = Position::of(game, view) else { return Vec::new() };
    let state = text::sentence(&format!("{}; {}", position.progress(), position.purse()));
    let due = (position.due > 0).then(|| {
        let chips = grouped(position.due);
        format!("{chips} due on roll {}. Type {}", view.seat.round, stake_commands(view))
    });
    [Some(state), position.target(game), position.excess(), due].into_iter().flatten().collect()
}

const fn stake_commands(view: &model::Game) -> &'static str {
    if view.table.rules.crapless { "stake for Pass" } else { "stake for Pass, or: stake dont" }
}

/// Bets the stake that is due, on the line that `side` names, and takes a seat if necessary.
pub(in crate::cli::screen) async fn stake(
    session: &Session,
    table: u32,
    side: &str,
    autoplay: &RefCell<Autoplay>,
) -> anyhow::Result<()> {
    let (view, position) = loop {
        let (view, position) = read_position(session, table).await?;
        if !awaits_scores(autoplay, &position) {
            break (view, position);
        }
        sleep(SCORES_POLL_INTERVAL).await;
    };
    let line = match side.to_lowercase().replace(|it: char| !it.is_alphanumeric(), "").as_str() {
        "" => position.side(),
        "pass" => Bet::Pass,
        "dont" | "dontpass" => Bet::DontPass,
        _ => return Err(Usage(format!("type {}", stake_commands(&view))).into()),
    };
    let amount = position.stake_on(line).context("no stake is due on this roll")?;
    let change = Change { no_wait: false, idempotency_key: None };
    if !view.seat.seated {
        session.submit(OperationRequest::Sit { table }, change.clone()).await?;
    }
    let bet =
        OperationRequest::Bet { table, round: view.seat.round, bet: line.to_string(), amount };
    let done = format!("{} more on {}, ", grouped(amount), names::spoken_name(line));
    session.play(table, bet, change, &done).await
}

async fn read_position(session: &Session, table: u32) -> anyhow::Result<(model::Game, Position)> {
    let (view, _) = table_feed::read(&session.client, table).await?;
    let game = session.client.game(&view.table.owner).await?;
    let position = Position::of(&game, &view).filter(|_| game.table == table);
    let position = position.context(match game.plan {
        Some(_) => "a stake is due only while you play in a tournament",
        None => {
            "this node has not heard of a tournament; the host sends the terms to those who sit"
        }
    })?;
    Ok((view, position))
}

/// Describes the night's terms, its lobby, and the place of the account `own`, one line each.
fn contest(game: &GameView, own: &str) -> Vec<String> {
    let is_host = game.host.peer == own;
    let lobby = game.is_in_lobby().then(|| match is_host {
        true => "The night waits in the lobby. Once everybody is in, type: start".to_owned(),
        false => text::sentence(LOBBY),
    });
    let race = text::race(game, own).map(|race| text::sentence(&race));
    // The input may be a script, which decides for itself whether to sit.
    let seat = (race.is_none() && plan::needs_seat(game, own))
        .then(|| "To be counted in tonight, you need a seat: sit".to_owned());
    let advice = (is_host && race.is_some()).then(|| text::BANK_ADVICE.to_owned());
    let name = text::is_unnamed(game, own).then(|| "To choose your name, type: name NAME".into());
    let rest = plan::is_tournament_resting(game).then(|| text::sentence(plan::TOURNAMENT_REST));
    let lines = [lobby, rest, seat, name, race, advice].into_iter().flatten();
    Condition::of(game).terms.into_iter().chain(lines).chain(scores::warnings(game)).collect()
}

/// Names a tournament's winner and the way to the next night, after a table of `host` has closed.
pub(in crate::cli::screen) async fn offer_rematch(session: &Session, host: &str) {
    let deadline = Instant::now() + CHECK_TIMEOUT;
    let game = loop {
        let Ok(game) = session.client.game(host).await else { return };
        if !scores::is_pending(&game) || Instant::now() >= deadline {
            break game;
        }
        sleep(SCORES_POLL_INTERVAL).await;
    };
    if let Some(outcome) = tournament::outcome(&game) {
        aside(&outcome);
    }
    if game.table_name.is_none() {
        honours::awards(&game).iter().chain(&scores::lines(&game)).for_each(|line| aside(line));
        let own = session.client.status().await.map(|status| status.peer).unwrap_or_default();
        if honours::may_ask_for_rematch(&game, &own) {
            aside(&format!("To ask for a rematch: bitcraps chat {host} {REMATCH}"));
        }
    }
    let GameView { night, table, table_name, .. } = game;
    aside(&match table_name {
        Some(_) => format!("Night {night} is open. To join it: bitcraps play {table} --plain"),
        None => "If the host plays again, join the next night with: bitcraps play --plain".into(),
    });
}

/// Returns whether the table is known to belong to a game without breaks.
pub(in crate::cli::screen) async fn are_breaks_off(session: &Session, table: u32) -> bool {
    let Ok(table) = session.client.table(table).await else { return false };
    session.client.game(&table.owner).await.is_ok_and(|game| plan::are_breaks_off(&game))
}

/// Returns whether [`act`] handles the lines that start with `word`.
pub(in crate::cli::screen) fn is_command(word: &str) -> bool {
    matches!(word, "game" | "standings" | "break") || Game::has_subcommand(word)
}

/// Runs a command for this table and its game.
pub(in crate::cli::screen) async fn act(
    session: &Session,
    table: u32,
    line: &str,
) -> anyhow::Result<()> {
    let Cli { command, demand, .. } = parse(line)?;
    let client = consistency::client(&session.client, demand.unwrap_or_default()).await?;
    let session = &Session { client, output: session.output };
    let owner = async || session.client.table(table).await.map(|table| table.owner);
    match command {
        Command::Standings(mut arguments) => {
            arguments.game.host.get_or_insert(owner().await?);
            standings::run(session, arguments).await
        }
        Command::Rebuy(mut arguments) => {
            arguments.game.host.get_or_insert(owner().await?);
            rebuy::run(session, arguments).await
        }
        Command::Break(mut arguments) => {
            arguments.game.host.get_or_insert(owner().await?);
            take_break::run(session, arguments).await
        }
        Command::Game(GameCommand::Tool(mut command)) => {
            if let Some(chosen) = command.table_mut() {
                chosen.get_or_insert(table);
            }
            if let Game::Show(chosen) = &mut command {
                chosen.host.get_or_insert(owner().await?);
            }
            hosting::game::run(session, command).await
        }
        Command::Game(_) => Err(Usage("stop the node, and run that in a shell".into()).into()),
        _ => unreachable!("`parse` starts every line with one of these commands"),
    }
}

/// Parses a line in which the word `game` is optional. `rebuy` is the player's request, and
/// `rebuy PLAYER` the host's payment.
fn parse(line: &str) -> Result<Cli, Usage> {
    let mut words: Vec<_> = split(line).into_iter().map(String::from).collect();
    join_name(&mut words);
    let words: Vec<_> = words.iter().map(String::as_str).collect();
    let start: &[&str] = match words[..] {
        ["game" | "standings" | "break", ..] | ["rebuy"] => &["bitcraps"],
        ["rebuy", next, ..] if next.starts_with("--") => &["bitcraps"],
        _ => &["bitcraps", "game"],
    };
    Cli::of_words(&[start, &words].concat()).map_err(|error| {
        let why = usage_summary(&error);
        Usage(format!("{why}; type help for a list of commands"))
    })
}

/// Splits a line at whitespace, except between double quotes.
fn split(line: &str) -> Vec<&str> {
    let parts = line.split('"').zip([false, true].into_iter().cycle());
    let words = parts.flat_map(|(part, is_quoted)| match is_quoted {
        true => vec![part],
        false => part.split_whitespace().collect(),
    });
    words.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Command, Usage> {
        super::parse(line).map(|cli| cli.command)
    }

    #[test]
    fn rebuy_is_a_payment_only_with_a_player() {
        assert!(matches!(parse("rebuy"), Ok(Command::Rebuy(it)) if !it.cancel));
        assert!(matches!(parse("rebuy --cancel"), Ok(Command::Rebuy(it)) if it.cancel));
        for line in
            ["rebuy Anna Lee 1000", "rebuy \"Anna Lee\" 1,000", "game rebuy \"Anna Lee\" 1000"]
        {
            let Ok(Command::Game(GameCommand::Tool(Game::Rebuy { player, chips, .. }))) =
                parse(line)
            else {
                panic!("{line}")
            };
            assert_eq!((player.as_str(), chips), ("Anna Lee", Some(1000)));
        }
        assert!(parse("mute").unwrap_err().0.contains("<PLAYER>"));
    }
}
