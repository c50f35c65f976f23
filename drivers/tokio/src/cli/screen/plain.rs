//! Line mode: prints each event once, and reads `bitcraps` commands without the table argument.

use std::cell::RefCell;
use std::future::pending;
use std::io::{self, IsTerminal as _};
use std::thread;
use std::time::Instant;

use bitcraps_api::{CauseCode, ChatRequest, OperationRequest, TableSummary, saved_text};
use bitcraps_host::api::table_named;
use bitcraps_protocol::craps::spoken;
use clap::Subcommand as _;
use tokio::signal::ctrl_c;
use tokio::sync::mpsc::{Receiver, channel};

use super::model::autoplay::Autoplay;
use super::night;
use super::pick::Task;
use crate::cli::args::{Change, Cli, Command};
use crate::cli::commands::hosting::table::watch;
use crate::cli::commands::{account, play};
use crate::cli::exit::{Usage, cause, sentence};
use crate::cli::outcome::{print_doubt, send, wait_until_final};
use crate::cli::output::{aside, seat, words};
use crate::cli::session::Session;

const LINE_BYTES: usize = 64 << 10;

const HELP: &str = "\
sit, stand            take or leave a seat; sit also ends being away
bet pass 10           place a bet; also: pass 10, $44 inside, $12 each on 6 and 8
stake, stake dont     in a tournament, bet the stake on pass, or on don't pass
down place 6          take a bet down
on place 6, off …     turn a bet on or off
ready, roll           finish betting, roll the dice
pass-dice             pass the dice to the next player
table                 show the table
bets, bets hard       list the open bets, and why the others are closed
say TEXT              send a chat message
name NAME             choose the name that the others see
rebuy                 ask the host for more chips; rebuy --cancel withdraws that
break [--end]         ask for a break, or end it
standings, show       show the standings; show the game
quit                  quit; you keep your seat and your bets
For the table's owner:
admit anna, decline … answer a request to join; also: admit --all
rebuy anna [CHIPS]    pay a re-buy
remove anna, mute …   remove or mute a player; readmit and unmute undo that
skip                  pass the dice on from the shooter, whose seat is freed
goal 50, rebuys 1     set the night's number of rolls, or limit re-buys; also: off
tournament on         make the night a tournament, before its first roll; also: off
bots 3, again         set the number of bots; begin the next night
start                 end the lobby: everybody is in
pause, resume         stop and continue play
last-hand [--cancel]  close the table after the seven-out";

/// Prints the table's events and executes commands until the input ends.
pub(super) async fn run(
    session: &Session,
    table: Option<u32>,
    tables: &[TableSummary],
) -> anyhow::Result<()> {
    let mut lines = lines();
    let table = match table {
        Some(table) => table,
        None => choose(session, tables, &mut lines).await?,
    };
    if let Some(trust) = session.client.status().await?.trust() {
        aside(&trust.dice);
    }
    if io::stdin().is_terminal() {
        aside("Type help for a list of commands.");
    }
    let owner = session.client.table(table).await?.owner;
    let autoplay = RefCell::default();
    let ended = tokio::select! {
        watched = watch::run(session, table) => watched,
        typed = read_commands(session, table, &mut lines, &autoplay) => typed,
        announced = night::plain::follow(session, table, &autoplay) => announced,
        interrupted = ctrl_c() => Ok(interrupted?),
    };
    if ended.as_ref().is_err_and(|error| cause(error) == CauseCode::NO_SUCH_TABLE.with(table)) {
        night::plain::offer_rematch(session, &owner).await;
    }
    ended
}

/// Reads lines from standard input on a detached thread.
fn lines() -> Receiver<Result<String, Usage>> {
    let (sender, lines) = channel(1);
    thread::spawn(move || {
        for line in saved_text::lines(io::stdin().lock(), LINE_BYTES) {
            let line = line.map_err(|error| Usage(format!("cannot read standard input: {error}")));
            if sender.blocking_send(line).is_err() {
                return;
            }
        }
    });
    lines
}

async fn choose(
    session: &Session,
    tables: &[TableSummary],
    lines: &mut Receiver<Result<String, Usage>>,
) -> anyhow::Result<u32> {
    session.output.words(&words::tables(tables))?;
    aside("Which table? Type its number or name.");
    let Some(line) = lines.recv().await.transpose()? else {
        return Err(Usage("specify a table: bitcraps play TABLE".into()).into());
    };
    match line.trim().parse() {
        Ok(number) => Ok(number),
        Err(_) => Ok(table_named(tables, line.trim()).map_err(Usage)?),
    }
}

/// Executes commands until the input ends. With empty input, keeps watching the table.
async fn read_commands(
    session: &Session,
    table: u32,
    lines: &mut Receiver<Result<String, Usage>>,
    autoplay: &RefCell<Autoplay>,
) -> anyhow::Result<()> {
    let mut is_typed = false;
    while let Some(line) = lines.recv().await.transpose()? {
        is_typed = true;
        if matches!(line.trim(), "quit" | "q" | "exit") {
            return Ok(());
        }
        if let Err(error) = act(session, table, line.trim(), autoplay).await {
            aside(&format!("error: {}", sentence(&error)));
        }
    }
    if !is_typed {
        pending::<()>().await;
    }
    Ok(())
}

async fn act(
    session: &Session,
    table: u32,
    line: &str,
    autoplay: &RefCell<Autoplay>,
) -> anyhow::Result<()> {
    let Session { client, output } = session;
    let line = line.strip_prefix("bitcraps ").unwrap_or(line);
    let (command, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    match command {
        "stand" => autoplay.borrow_mut().on_stand(),
        "say" => {}
        _ => autoplay.borrow_mut().on_input(Instant::now()),
    }
    match command {
        "" => output.words(&seat::standing(&client.seat(table, None).await?))?,
        "help" | "?" => {
            let breaks_off = night::plain::are_breaks_off(session, table).await;
            let lines = HELP.lines().filter(|line| !(breaks_off && line.starts_with("break ")));
            output.words(&lines.collect::<Vec<_>>().join("\n"))?;
        }
        "table" => {
            let (view, seat) = (client.table(table).await?, client.seat(table, None).await?);
            output.words(&seat::screen(&view, &seat, &client.status().await?.waiting_for, 0))?;
        }
        "bets" => {
            for item in Task::Bet.items(&client.seat(table, None).await?, rest) {
                output.words(&format!("{}: {}", item.name, item.detail))?;
            }
        }
        // The table watcher prints the result.
        "roll" => {
            let round = client.table(table).await?.round;
            play::announce_wait(session, table).await;
            let roll = send(client, OperationRequest::Roll { table, round }, &print_doubt).await?;
            wait_until_final(client, &roll.id, &print_doubt).await?;
        }
        "stake" => night::plain::stake(session, table, rest, autoplay).await?,
        "name" if !rest.is_empty() => {
            let change = Change { no_wait: false, idempotency_key: None };
            account::name(session, Some(rest.trim().into()), change).await?;
        }
        "say" => drop(client.chat(&ChatRequest::at(table, rest.trim().to_owned())).await?),
        _ if night::plain::is_command(command) => night::plain::act(session, table, line).await?,
        _ => {
            let (command, rest) = if is_bare_bet(line) { ("bet", line) } else { (command, rest) };
            let table = table.to_string();
            let words = ["bitcraps", command, &table].into_iter().chain(rest.split_whitespace());
            match Cli::of_words(&Vec::from_iter(words)).map(|cli| cli.command) {
                Ok(Command::Play(command)) => play::run(session, command).await?,
                Ok(_) => return Err(unknown(command)),
                Err(error) => {
                    let text = error.to_string();
                    let first = text.lines().next().unwrap_or_default();
                    let why = first.strip_prefix("error: ").unwrap_or(first);
                    return Err(Usage(format!("{why}; type help for a list of commands")).into());
                }
            }
        }
    }
    Ok(())
}

/// Returns whether a line looks like a bet without the word `bet`. It may still be invalid.
fn is_bare_bet(line: &str) -> bool {
    let first = line.split_whitespace().next().unwrap_or_default().to_lowercase();
    let has_number = line.contains(|symbol: char| symbol.is_ascii_digit());
    match first.as_str() {
        // The bet parser skips this word, but `on come 6` only turns a bet on.
        "on" => false,
        "bet" if line.starts_with("bet") => false,
        first => spoken::stake(line).is_ok() || (has_number && !Command::has_subcommand(first)),
    }
}

fn unknown(command: &str) -> anyhow::Error {
    Usage(format!("unknown command {command}; type help for a list")).into()
}

#[cfg(test)]
mod tests {
    use super::is_bare_bet;

    #[test]
    fn commands_are_not_parsed_as_bets() {
        for line in ["on odds come 6", "On come 6", "down place 6", "bet 10 on 5", "hello"] {
            assert!(!is_bare_bet(line), "{line}");
        }
        for line in ["pass 10", "odds 20", "Bet pass 10", "place 10 on the 5"] {
            assert!(is_bare_bet(line), "{line}");
        }
    }
}
