//! Re-buys, standings and the owner's tools in line mode.

use bitcraps_host::api::GameView;
use clap::{CommandFactory as _, Subcommand as _};

use super::feed::{Feed, Update};
use super::text;
use crate::cli::args::game::Game;
use crate::cli::args::game::GameCommand;
use crate::cli::args::{Cli, Command, reworded};
use crate::cli::exit::{Usage, usage_summary};
use crate::cli::freshness;
use crate::cli::host::game::text::news;
use crate::cli::host::{game, standings};
use crate::cli::output::aside;
use crate::cli::session::Session;

/// Prints new requests to the host, the answers to a player's own, and changes of the contest.
pub(in crate::cli::screen) async fn announce(session: &Session, table: u32) -> anyhow::Result<()> {
    let (mut feed, mut before) = (Feed::start(session.client.clone(), Some(table)), None);
    while let Some(Update { own, game, .. }) = feed.next().await {
        if let Some(now) = &game {
            let known = before.as_ref().map(|before| contest(before, &own)).unwrap_or_default();
            for line in contest(now, &own).iter().filter(|line| !known.contains(line)) {
                session.output.words(line)?;
            }
            let news = news(before.as_ref(), now, &own);
            news.iter().try_for_each(|line| session.output.words(line))?;
            if !news.is_empty() && now.host.peer == own {
                session
                    .output
                    .words("Answer with: admit PLAYER, rebuy PLAYER or decline PLAYER")?;
            }
        }
        before = game;
    }
    Ok(())
}

/// Describes the night's terms, its lobby, and the place of the account `own`, one line each.
fn contest(game: &GameView, own: &str) -> Vec<String> {
    let is_host = game.host.peer == own;
    let lobby = game.is_in_lobby().then(|| match is_host {
        true => "The night waits in the lobby. Once everybody is in, type: start".to_owned(),
        false => text::sentence(game::plan::LOBBY),
    });
    let race = text::race(game, own).map(|race| text::sentence(&race));
    // The input may be a script, which decides for itself whether to sit.
    let seat = (race.is_none() && text::needs_seat(game, own))
        .then(|| "To be counted in tonight, you need a seat: sit".to_owned());
    let advice = (is_host && race.is_some()).then(|| text::BANK_ADVICE.to_owned());
    [text::terms(game), lobby, seat, race, advice].into_iter().flatten().collect()
}

/// Says how to get to the next night of `host`, after a table of theirs has closed.
pub(in crate::cli::screen) async fn offer_rematch(session: &Session, host: &str) {
    let Ok(GameView { night, table, table_name, .. }) = session.client.game(host).await else {
        return;
    };
    aside(&match table_name {
        Some(_) => format!("Night {night} is open. To join it: bitcraps play {table} --plain"),
        None => "If the host plays again, join the next night with: bitcraps play --plain".into(),
    });
}

/// Returns whether the table is known to belong to a game without breaks.
pub(in crate::cli::screen) async fn are_breaks_off(session: &Session, table: u32) -> bool {
    let Ok(table) = session.client.table(table).await else { return false };
    session.client.game(&table.owner).await.is_ok_and(|game| game::plan::are_breaks_off(&game))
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
    let client = freshness::client(session.client.clone(), demand.unwrap_or_default()).await?;
    let session = &Session { client, output: session.output };
    let owner = async || session.client.table(table).await.map(|table| table.owner);
    match command {
        Command::Standings(mut arguments) => {
            arguments.game.host.get_or_insert(owner().await?);
            standings::run(session, arguments).await
        }
        Command::Rebuy(mut arguments) => {
            arguments.game.host.get_or_insert(owner().await?);
            game::rebuy(session, arguments).await
        }
        Command::Break(mut arguments) => {
            arguments.game.host.get_or_insert(owner().await?);
            game::plan::take_break(session, arguments).await
        }
        Command::Game(GameCommand::Tool(mut command)) => {
            if let Some(chosen) = command.table_mut() {
                chosen.get_or_insert(table);
            }
            if let Game::Show(chosen) = &mut command {
                chosen.host.get_or_insert(owner().await?);
            }
            game::run(session, command).await
        }
        Command::Game(_) => Err(Usage("stop the node, and run that in a shell".into()).into()),
        _ => unreachable!("`parse` starts every line with one of these commands"),
    }
}

/// Parses a line in which the word `game` is optional. `rebuy` is the player's request, and
/// `rebuy PLAYER` the host's payment.
fn parse(line: &str) -> Result<Cli, Usage> {
    let words = split(line);
    let start: &[&str] = match words[..] {
        ["game" | "standings" | "break", ..] | ["rebuy"] => &["bitcraps"],
        ["rebuy", next, ..] if next.starts_with("--") => &["bitcraps"],
        _ => &["bitcraps", "game"],
    };
    Cli::command().try_get_matches_from(start.iter().chain(&words)).and_then(Cli::of).map_err(
        |error| {
            let why = usage_summary(&reworded(error));
            Usage(format!("{why}; type help for a list of commands"))
        },
    )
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
        for line in ["rebuy \"Anna Lee\" 1,000", "game rebuy \"Anna Lee\" 1000"] {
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
