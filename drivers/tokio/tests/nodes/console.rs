//! The console of `host`: names, bots, and its behaviour while play has stopped.

use bitcraps_api::OperationRequest;
use bitcraps_tokio::api_client::Client;
use rustix::process::{Pid, Signal, kill_process};

use crate::cli::{BITCRAPS, json, run, text};
use crate::cluster::{free_place, until};
use crate::night::Terminal;
use crate::support::has;
use crate::terminal;
use crate::wait::in_time;

async fn interrupt(terminal: &mut Terminal) {
    let pid = Pid::from_raw(terminal.process.id().unwrap().cast_signed()).unwrap();
    kill_process(pid, Signal::INT).unwrap();
    assert!(terminal.process.wait().await.unwrap().success());
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn console_responds_without_a_quorum_and_names_the_missing_validator() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let listen = free_place();
    let hosting = ["host", "--listen", &listen, "--web", "off", "--no-qr"];
    let mut host = Terminal::start(directory, "host", &hosting);
    let link = host.prints("ticket3").await.trim().to_owned();
    let mut ben = Terminal::join(directory, "Ben B", &link, &["--validate"]);
    // An application that is final before the name is first shown with the key.
    let hint = host.prints("confirm 'Ben B'").await;
    assert!(hint.contains("wants to validate") && hint.ends_with("'Ben B'"), "{hint}");
    host.types(hint.split_once("agree with: ").unwrap().1).await;
    until("Ben validates", async || ben.client.status().await.unwrap().validator).await;
    until("Ben votes", async || {
        let condition = ben.client.condition().await.unwrap();
        let is_complete = condition.away.is_empty() && condition.status.dice.usable_shares == 2;
        is_complete.then_some(())
    })
    .await;

    interrupt(&mut ben).await;
    assert!(ben.prints("play stops for everybody").await.ends_with("--remove 'Ben B'"));
    host.prints("Play has stopped. Waiting for Ben B").await;
    host.take_output();
    for line in ["pause", "status", "link"] {
        host.types(line).await;
    }
    host.prints("this node reaches 1 of 2 validators").await;
    host.prints("ticket3").await;

    let mut ben = Terminal::join(directory, "Ben B", &link, &[]);
    host.prints("Play continues.").await;
    host.prints("paused table 1").await;

    ben.process.kill().await.unwrap();
    host.types("resume").await;
    host.types("quit").await;
    host.prints("a command has not finished").await;
    assert_eq!(host.process.wait().await.unwrap().code(), Some(1));

    let mut host = Terminal::start(directory, "host", &hosting);
    host.types("link").await;
    host.types("quit").await;
    host.prints("ticket3").await;
    assert!(host.process.wait().await.unwrap().success());
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn bots_wait_for_a_human_and_players_are_named() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let listen = free_place();
    // The house does not roll within the test's timeouts.
    let mut hosting = vec!["host", "--bots", "1", "--betting-time", "300"];
    hosting.extend(["--listen", &listen, "--web", "off", "--no-qr"]);
    let mut host = Terminal::start(directory, "host", &hosting);
    let link = host.prints("ticket3").await.trim().to_owned();
    let table = async || host.client.table(1).await.unwrap();
    until("the bot sits down", async || table().await.shooter).await;

    // Joining takes several blocks, in which a bot that did not wait would bet.
    let anna = Terminal::join(directory, "anna", &link, &[]);
    host.prints("anna has joined").await;
    let waiting = table().await;
    assert_eq!((waiting.round, waiting.bets), (1, vec![]));

    let key = anna.key().await;
    anna.runs(&["sit", "1"]).await;
    until("anna gets the dice, and the bot bets", async || {
        let table = table().await;
        (table.shooter.as_ref() == Some(&key) && !table.bets.is_empty()).then_some(())
    })
    .await;
    let bet = OperationRequest::Bet { table: 1, round: 1, bet: "pass".into(), amount: 5 };
    anna.client.execute(bet, |_| {}).await.unwrap();
    // The bot keeps the dice once she has had them.
    let pass = OperationRequest::PassDice { table: 1, round: 1 };
    for operation in [pass, OperationRequest::Ready { table: 1, round: 1 }] {
        anna.client.execute(operation, |_| {}).await.unwrap();
    }
    until("the bot rolls and bets again", async || {
        let table = table().await;
        (table.round == 2 && table.bets.iter().any(|bet| bet.player != key)).then_some(())
    })
    .await;
    anna.catches_up_with(&host).await;
    anna.runs(&["bet", "1", "field", "5"]).await;
    let own = host.key().await;
    assert_eq!(host.client.game(&own).await.unwrap().host.called, "Game host");

    host.types("quit").await;
    let warning = host.prints("are still up").await;
    assert!(warning.contains("anna") && warning.contains("bot-1"), "{warning}");
    let output = host.take_output();
    assert!(!output.contains(&key[..8]) && !output.contains("is now"), "{output}");
}

#[tokio::test]
async fn game_continues_after_ctrl_z_and_bg_and_the_console_after_fg() {
    if !has("tmux", "the test of job control") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("host");
    let terminal = terminal::Terminal::open(directory.path()).await;
    let options = "--listen 127.0.0.1:0 --lan off --web off --no-qr";
    let command = format!("{BITCRAPS} --data-dir {} host {options}", home.display());
    terminal.press(&[&command, "Enter"]).await;
    terminal.wait_for("Type help").await;

    terminal.press(&["C-z"]).await;
    terminal.wait_for("Stopped").await;
    terminal.press(&["clear; bg", "Enter", "echo $((6 * 7))nd line", "Enter"]).await;
    terminal.wait_for("42nd line").await;
    let client = Client::new(&home);
    let pause = client.execute(OperationRequest::Pause { table: 1 }, |_| {});
    in_time(pause).await.expect("the job is suspended").unwrap();

    terminal.press(&["clear; echo $((6 * 9))th line; fg", "Enter"]).await;
    terminal.wait_for("54th line").await;
    terminal.press(&["resume", "Enter"]).await;
    terminal.wait_for("resumed table 1").await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn host_hears_of_a_full_or_expired_link_and_only_a_guest_at_a_terminal_joins_after_renewal() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let hosting = format!("host --players 1 --lobby --min 5 --web off --listen {}", free_place());
    let mut host = Terminal::start(directory, "host", &Vec::from_iter(hosting.split(' ')));
    let link = host.prints("ticket3").await.trim().to_owned();
    let rules = host.prints("house rules: standard, minimum 5,").await;
    let mary = Terminal::join(directory, "Mary Ann 🎲", &link, &[]);
    host.prints("The link is full. To admit new players, type: invite").await;
    host.prints("in the lobby: Mary Ann").await;
    let ben = Terminal::join(directory, "ben", &link, &[]);
    ben.prints("this game is full").await;
    for command in [&["status"][..], &["game", "show"], &["doctor"]] {
        let shown = text(&run(&mary.home, command).await.stdout);
        for expected in [rules.split_once(": ").unwrap().1, "full, 1 of 1 place taken"] {
            assert!(shown.contains(expected), "no {expected} in:\n{shown}");
        }
    }
    let status = json(&mary.home, &["status"]).await;
    assert_eq!(status["chips"], 1_000);
    assert_eq!(status["night"]["link"]["state"], "full");
    let printed = host.take_output();
    let counts = ["The link is full", "type: start"].map(|text| printed.matches(text).count());
    assert_eq!(counts, [1, 1], "{printed}");

    if has("tmux", "the guest who waits for a place") {
        let cleo = terminal::Terminal::open(directory).await;
        let home = directory.join("cleo");
        let options = "--name cleo --listen 127.0.0.1:0 --lan off";
        let command = format!("{BITCRAPS} --data-dir {} join {link} {options}", home.display());
        cleo.press(&[&command, "Enter"]).await;
        cleo.wait_for("this game is full").await;
        host.types("invite --players 3").await;
        cleo.wait_for("your name is cleo").await;
    }
    host.types("say it's Ben's turn").await;
    host.types("say").await;
    host.prints("you: it's Ben's turn").await;
    host.types("kick mary ann").await;
    host.prints("removed Mary Ann 🎲").await;
    host.types("invite --players 3 --expires 10s").await;
    host.prints("The link has expired").await;
    // Ben's output is a pipe, as in a script. The link had a place for ten seconds.
    let printed = ben.take_output();
    assert!(!printed.contains("you are in the game"), "{printed}");
}
