//! `bitcraps play` in a real terminal, that of tmux, driven by keys, against a real node. Without tmux this
//! is left out, loudly. And the same table line by line, through a pipe.

use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bitcraps_api::{ChatRequest, OperationRequest};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional};
use tokio::net::{UnixListener, UnixStream};
use tokio::process::Command;
use tokio::time::sleep;

use crate::api::Node;
use crate::cli::{BITCRAPS, command, fails, text};
use crate::cluster::{TIMEOUT, free_place, until};
use crate::deadline::Deadline;
use crate::night;
use crate::process::send_sigterm;
use crate::support::has;
use crate::wait::in_time;

/// A field bet wins on 16 of 36 rolls: so many lose in a row once in 10 billion times.
const ROLLS: usize = 40;

/// A terminal of 80 columns and 24 lines with a shell in it.
pub(crate) struct Terminal {
    socket: String,
}

impl Terminal {
    pub(crate) async fn open(directory: &Path) -> Self {
        let terminal = Self { socket: directory.join("tmux").display().to_string() };
        let shell = "env -i PS1='ready> ' LANG=C.UTF-8 TERM=screen PATH=/usr/bin:/bin sh";
        terminal
            .tmux(&["-f", "/dev/null", "new-session", "-d", "-x", "80", "-y", "24", shell])
            .await;
        terminal.wait_for("ready>").await;
        terminal
    }

    pub(crate) async fn tmux(&self, arguments: &[&str]) -> String {
        let mut tmux = Command::new("tmux");
        let output = tmux.args(["-u", "-S", &self.socket]).args(arguments).output().await.unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    pub(crate) async fn press(&self, keys: &[&str]) {
        self.tmux(&[&["send-keys"], keys].concat()).await;
    }

    /// Returns the contents of the terminal.
    pub(crate) async fn picture(&self) -> String {
        self.tmux(&["capture-pane", "-p"]).await
    }

    /// Waits until the terminal shows one of these texts, and returns all that it shows.
    async fn wait_for_any(&self, texts: &[&str]) -> String {
        let mut deadline = Deadline::after(TIMEOUT);
        loop {
            let picture = self.picture().await;
            if texts.iter().any(|text| picture.contains(text)) {
                return picture;
            }
            assert!(!deadline.has_passed(), "no {texts:?} in:\n{picture}");
            sleep(Duration::from_millis(50)).await;
        }
    }

    pub(crate) async fn wait_for(&self, text: &str) -> String {
        self.wait_for_any(&[text]).await
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let mut tmux = std::process::Command::new("tmux");
        let _ = tmux.args(["-S", &self.socket, "kill-server"]).output();
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn keys_lead_from_the_seat_to_a_paid_bet() {
    if !has("tmux", "a session in a terminal") {
        return;
    }
    let node = Node::start().await;
    let table = node.open_table().await;
    let directory = tempfile::tempdir().unwrap();
    let terminal = Terminal::open(directory.path()).await;
    let play = format!("{BITCRAPS} --data-dir {} play", node.data_dir.display());

    terminal.press(&[&play, "Enter"]).await;
    terminal.wait_for("Space sit down").await;
    terminal.press(&["Space"]).await;
    terminal.wait_for("Your seat: final").await;
    for roll in 1.. {
        assert!(roll < ROLLS, "the field never wins");
        // Without a point the shooter needs a bet on the line.
        terminal.press(&["p", "f"]).await;
        terminal.wait_for("Space roll the dice").await;
        let seat = node.client.seat(table, None).await.unwrap();
        if seat.bets.iter().all(|bet| bet.bet != "field") {
            terminal.wait_for("10 on field: final").await;
        }
        terminal.press(&["Space"]).await;
        let next = format!("roll {}", seat.round + 1);
        let picture = terminal.wait_for(&next).await;
        if picture.contains("You win") {
            break;
        }
    }
    let seat = node.client.seat(table, None).await.unwrap();
    assert!(seat.last_roll.is_some_and(|roll| roll.net > 0));

    terminal.press(&["q"]).await;
    let picture = terminal.wait_for("You are still seated at table 1").await;
    assert!(picture.contains("ready>") && !picture.contains("Players"), "{picture}");
    // The shell reads lines and shows them, as before.
    terminal.press(&["clear; stty -a", "Enter"]).await;
    let modes = terminal.wait_for("icanon").await;
    assert!(!modes.contains("-icanon") && !modes.contains("-echo "), "{modes}");

    let pid = directory.path().join("pid");
    let known = format!("sh -c 'echo $$ > {}; exec {play}'; echo ended with $?", pid.display());
    terminal.press(&["clear; ", &known, "Enter"]).await;
    terminal.wait_for("Players").await;
    let pid = std::fs::read_to_string(pid).unwrap();
    send_sigterm(pid.trim().parse().unwrap());
    let picture = terminal.wait_for("ended with").await;
    assert!(!picture.contains("Players"), "{picture}");
    terminal.press(&["clear; stty -a", "Enter"]).await;
    let modes = terminal.wait_for("icanon").await;
    assert!(!modes.contains("-icanon") && !modes.contains("-echo "), "{modes}");
}

/// Forwards the API of the node in `data_dir` to `directory`, and counts the requests.
fn forward_api(data_dir: &Path, directory: &Path) -> Arc<AtomicU64> {
    let listener = UnixListener::bind(directory.join("api.sock")).unwrap();
    let (socket, requests) = (data_dir.join("api.sock"), Arc::new(AtomicU64::new(0)));
    let counter = requests.clone();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            counter.fetch_add(1, Ordering::Relaxed);
            let mut node = UnixStream::connect(&socket).await.unwrap();
            tokio::spawn(async move { copy_bidirectional(&mut client, &mut node).await });
        }
    });
    requests
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn idle_screens_neither_draw_nor_poll_and_still_show_each_change() {
    /// The table, the seat, the status, the chat and the game.
    const REQUESTS_PER_BLOCK: u64 = 5;
    if !has("tmux", "an idle terminal") {
        return;
    }
    let node = Node::start().await;
    let table = node.open_table().await;
    node.client.execute(OperationRequest::Sit { table }, |_| {}).await.unwrap();
    let height = async || node.client.status().await.unwrap().height;
    for (words, first_text) in [("play", "Players"), ("table watch", "come-out roll")] {
        let directory = tempfile::tempdir().unwrap();
        let requests = forward_api(&node.data_dir, directory.path());
        let terminal = Terminal::open(directory.path()).await;
        let line = format!("{BITCRAPS} --data-dir {} {words}", directory.path().display());
        terminal.press(&[&line, "Enter"]).await;
        terminal.wait_for(first_text).await;
        let output = directory.path().join("output");
        terminal.tmux(&["pipe-pane", &format!("cat >> {}", output.display())]).await;
        let counters = async || {
            let bytes = std::fs::metadata(&output).map_or(0, |file| file.len());
            (height().await, requests.load(Ordering::Relaxed), bytes)
        };
        // The first windows may include the work of the start.
        let mut deadline = Deadline::after(TIMEOUT);
        loop {
            let (started, before) = (Instant::now(), counters().await);
            sleep(Duration::from_secs(4)).await;
            let after = counters().await;
            let checks = started.elapsed().as_secs() / 5 + 1;
            let allowed = (after.0 - before.0) * REQUESTS_PER_BLOCK + checks;
            if after.2 == before.2 && after.1 - before.1 <= allowed {
                break;
            }
            assert!(!deadline.has_passed(), "{words}: from {before:?} to {after:?}");
        }

        let message = format!("hello {}", words.len());
        node.client.chat(&ChatRequest::at(table, message.clone())).await.unwrap();
        terminal.wait_for(&message).await;
        let round = node.client.table(table).await.unwrap().round;
        let bet = OperationRequest::Bet { table, round, bet: "field".into(), amount: 17 };
        node.client.execute(bet, |_| {}).await.unwrap();
        terminal.wait_for(if words == "play" { "17 on the table" } else { "field 17" }).await;
        let down = OperationRequest::TakeDown { table, round, bet: "field".into(), amount: None };
        node.client.execute(down, |_| {}).await.unwrap();
        if words == "play" {
            terminal.tmux(&["resize-window", "-x", "60", "-y", "20"]).await;
            terminal.wait_for("too small").await;
        }
    }
}

#[tokio::test]
async fn a_pipe_gets_lines_and_gives_commands() {
    let node = Node::start().await;
    node.open_table().await;
    let mut play = Command::new(BITCRAPS);
    play.env_clear().arg("--data-dir").arg(&node.data_dir).arg("play");
    play.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut play = play.spawn().unwrap();
    let mut typed = play.stdin.take().unwrap();
    let mut said = BufReader::new(play.stdout.take().unwrap()).lines();
    let mut hear = async |text: &str| {
        let heard = async {
            while let Some(line) = said.next_line().await.unwrap() {
                if line.contains(text) {
                    return;
                }
            }
            panic!("it never said {text:?}");
        };
        in_time(heard).await.unwrap_or_else(|_| panic!("no {text:?}"));
    };
    let mut type_line =
        async |line: &str| typed.write_all(format!("{line}\n").as_bytes()).await.unwrap();
    hear("table     1").await;
    type_line("sit").await;
    hear("final in block").await;
    type_line("pass 10").await;
    hear("10 more on pass").await;
    type_line("nonsense").await;
    type_line("bets hard").await;
    hear("hard 8: ").await;
    type_line("roll").await;
    hear("roll 1: ").await;
    hear("You have").await;
    type_line("quit").await;
    let output = in_time(play.wait_with_output()).await.unwrap().unwrap();
    let complaints = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && complaints.contains("nonsense"), "{complaints}");
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn terminals_go_from_the_lobby_to_a_rematch() {
    if !has("tmux", "a night in terminals") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let hosting =
        format!("host --as hanna --lobby --rolls 9 --no-qr --web off --listen {}", free_place());
    let host =
        night::Terminal::start(directory.path(), "hanna", &Vec::from_iter(hosting.split(' ')));
    let invitation = host.prints("ticket3").await;
    let ticket = &invitation[invitation.find("ticket3").unwrap()..];
    let maya = night::Terminal::join(directory.path(), "maya", ticket, &[]);
    maya.prints("your name is").await;
    let play = async |node: &night::Terminal| {
        let terminal = Terminal::open(&node.home).await;
        terminal
            .press(&[&format!("{BITCRAPS} --data-dir {} play", node.home.display()), "Enter"])
            .await;
        terminal.wait_for("Lobby of night 1").await;
        terminal
    };
    let guest = play(&maya).await;
    let owner = play(&host).await;
    guest.wait_for("Here (1): you").await;
    assert!(fails(&maya.home, &["bet", "pass", "10"]).await.contains("waiting in the lobby"));
    let mut plain = command(&maya.home, &["play", "--plain"]);
    plain.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut plain = plain.spawn().unwrap();
    let mut lines = BufReader::new(plain.stdout.take().unwrap()).lines();
    let mut hear = async |text: &str| loop {
        let line = in_time(lines.next_line()).await.expect(text).unwrap().expect(text);
        if line.contains(text) {
            break;
        }
    };
    hear("Waiting in the lobby").await;

    owner.press(&["Enter"]).await;
    guest.wait_for("9 of 9 rolls left").await;
    maya.runs(&["bet", "field", "10"]).await;
    guest.wait_for("1st; net").await;
    hear("1st; net").await;
    host.runs(&["chat", "1", "welcome"]).await;
    // A pipe gets chat without the host's mark.
    hear("hanna: welcome").await;
    guest.wait_for("hanna (host): welcome").await;

    host.runs(&["table", "close", "1"]).await;
    let ended = in_time(plain.wait_with_output()).await.unwrap().unwrap();
    assert_eq!(ended.status.code(), Some(1));
    assert!(text(&ended.stderr).contains("join the next night with"), "{ended:?}");
    owner.wait_for("e play again with equal chips").await;
    owner.press(&["e"]).await;
    guest.wait_for("Night 2 is open at table 2").await;
    guest.press(&["Enter"]).await;
    guest.wait_for("Lobby of night 2").await;
    guest.wait_for("Here (1): you").await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn guest_chooses_a_name_and_sees_the_standings_while_the_host_has_stopped() {
    if !has("tmux", "a stop of the host in a terminal") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let hosting = format!("host --lobby --no-qr --web off --listen {}", free_place());
    let hosting = Vec::from_iter(hosting.split(' '));
    let mut host = night::Terminal::start(directory.path(), "host", &hosting);
    let link = host.prints("ticket3").await;
    let joining = ["join", link.trim(), "--light", "--listen", "off"];
    let maya = night::Terminal::start(directory.path(), "maya", &joining);
    maya.prints("in another terminal").await;
    maya.prints("you have no name yet").await;
    let guest = Terminal::open(&maya.home).await;
    guest.press(&[&format!("{BITCRAPS} --data-dir {} play", maya.home.display()), "Enter"]).await;
    guest.wait_for("Lobby of night 1").await;
    guest.wait_for("Press n to choose your name").await;
    guest.press(&["n", "maya", "Enter"]).await;
    guest.wait_for("Your name: final").await;

    host.types("quit").await;
    let picture = guest.wait_for("The host has stopped.").await;
    assert!(picture.starts_with(" Standings"), "{picture}");
    host.process.wait().await.unwrap();
    let _host = night::Terminal::start(directory.path(), "host", &hosting);
    guest.wait_for("Lobby of night 1").await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn line_mode_plays_a_tournament_and_returns_to_a_freed_seat() {
    // A tournament gets a new table, with its limits.
    const TABLE: u32 = 2;
    let directory = tempfile::tempdir().unwrap();
    let hosting = format!("host --buy-in 500 --no-qr --web off --listen {}", free_place());
    let mut host =
        night::Terminal::start(directory.path(), "host", &Vec::from_iter(hosting.split(' ')));
    let link = host.prints("ticket3").await;
    let maya = night::Terminal::join(directory.path(), "maya", link.trim(), &[]);
    host.prints("maya has joined").await;
    host.types("tournament 1").await;
    host.prints("A stake that you skip counts as lost").await;
    maya.catches_up_with(&host).await;
    let mut play =
        night::Terminal::attach("play", maya.home.clone(), command(&maya.home, &["play"]));
    play.types("sit").await;
    play.prints("A stake that you skip counts as lost").await;
    until("maya sits", async || host.client.table(TABLE).await.unwrap().shooter).await;
    host.types("start").await;
    play.prints("Round 1 of 3, come-out 1 of 1, stake 10; score 500, limit 500.").await;
    assert!(fails(&maya.home, &["rebuy"]).await.contains("a tournament has no re-buys"));

    let player = maya.key().await;
    let remove = OperationRequest::Remove { table: TABLE, player: player.clone() };
    for operation in [remove, OperationRequest::Readmit { table: TABLE, player }] {
        host.client.execute(operation, |_| {}).await.unwrap();
        maya.catches_up_with(&host).await;
    }
    play.prints("Taking your seat again.").await;
    until("maya sits again", async || maya.client.table(TABLE).await.unwrap().shooter).await;
    for (round, stake) in [(1, 10), (2, 25), (3, 50)] {
        host.prints(&format!("Round {round}: the stake is {stake}.")).await;
        play.prints(&format!("Round {round} of 3")).await;
        play.types("stake").await;
        play.prints(&format!("{stake} more on pass")).await;
        until("the stake is decided", async || {
            // The last roll closes the table, which `roll` may report as an error.
            command(&maya.home, &["roll", &TABLE.to_string()]).output().await.unwrap();
            maya.client.table(TABLE).await.ok().is_none_or(|it| it.bets.is_empty()).then_some(())
        })
        .await;
    }
    let winner = host.prints("maya wins the tournament with").await;
    play.prints(&winner).await;
    play.prints(&host.prints("Award for maya. ").await).await;
    let advice = play.prints("To ask for a rematch: ").await;
    assert!(!play.take_output().contains("removed you"));
    let score = winner.rsplit(' ').next().unwrap();
    assert!(host.runs(&["standings", "--nights"]).await.ends_with(&format!("maya, score {score}")));
    let csv = host.runs(&["standings", "--tonight", "--csv"]).await;
    let first = csv.lines().nth(1).unwrap();
    assert!(first.contains(",1,maya,") && first.ends_with(&format!(",0,{score},0")), "{csv}");

    // The advice begins with the program and its data directory.
    let command = advice.split(' ').skip_while(|word| *word != "chat");
    maya.runs(&Vec::from_iter(command)).await;
    host.prints("maya asks for a rematch; type: again").await;
    assert!(host.runs(&["status"]).await.contains("maya asks for a rematch"));
    host.types("again").await;
    host.prints("night 3 waits in the lobby").await;
    let shown = host.runs(&["game", "show"]).await;
    // She has played against nobody.
    assert!(!shown.contains("(holder)") && !shown.contains("asks for a rematch"), "{shown}");
}
