//! A new user's first minute after installing the program.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Output, Stdio};

use rustix::process::Signal;

use crate::cli::blocking::run;
use crate::cli::{BITCRAPS, text};
use crate::cluster::{block_until, free_place};
use crate::process::Process;
use crate::support::has;
use crate::terminal::Terminal;

fn paste(line: &str) -> Output {
    Command::new("sh").args(["-c", line]).output().unwrap()
}

#[test]
fn commands_in_a_new_data_directory_name_the_way_to_a_table_with_bots() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("home");
    let hint = format!("--data-dir {} host --bots 3 --open\n", home.display());
    for (command, code) in
        [("play", 3), ("status", 3), ("standings", 3), ("doctor", 1), ("node", 2), ("play", 3)]
    {
        let output = run(&home, &[command]);
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(printed.contains(&hint), "{command}: {printed}");
        assert_eq!(output.status.code(), Some(code), "{command}: {printed}");
    }
}

#[test]
fn practice_is_kept_out_of_the_default_directory_as_in_the_readme() {
    let home = tempfile::tempdir().unwrap();
    let hint = "bitcraps --data-dir ~/bitcraps-practice host --bots 3 --open\n";
    assert!(include_str!("../../../../README.md").contains(hint));
    for command in ["play", "doctor", "node"] {
        let mut program = Command::new(BITCRAPS);
        let output = program.env_clear().env("HOME", home.path()).arg(command).output().unwrap();
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(printed.contains(hint), "{command}: {printed}");
    }
}

#[tokio::test]
async fn practice_prints_one_link_and_a_guest_gets_no_log_of_connections() {
    if !has("tmux", "the screen of a practice game") {
        return;
    }
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let start = async |index: usize, arguments: &str, last: &str| {
        let directory = directories[index].path();
        let terminal = Terminal::open(directory).await;
        // Without a search path, no browser is opened.
        let program =
            format!("PATH=/nonexistent exec {BITCRAPS} --data-dir {}/home", directory.display());
        terminal
            .press(&[
                &format!("{program} {arguments} --lan off --listen {}", free_place()),
                "Enter",
            ])
            .await;
        terminal.wait_for(last).await;
        terminal
    };
    let history = ["capture-pane", "-p", "-J", "-S", "-"];
    let host = start(0, &format!("host --bots 1 --open --web {}", free_place()), "Type help").await;
    let printed = host.tmux(&history).await;
    let shown = ["#host=", "#ticket", "passphrase", "leaked", "▀"].map(|it| printed.contains(it));
    assert_eq!(shown, [true, false, false, false, false], "{printed}");

    host.press(&["link", "Enter"]).await;
    host.wait_for("places left").await;
    let printed = host.tmux(&history).await;
    let link = printed.split_whitespace().find(|word| word.contains("#ticket")).unwrap();
    let guest = start(1, &format!("join '{link}'"), "you are in the game").await;
    let printed = guest.tmux(&history).await;
    assert!(!printed.contains(" connected"), "{printed}");
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn dev_shows_its_table_with_names_and_its_link_in_a_small_terminal() {
    if !has("tmux", "the screen of `dev`") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let terminal = Terminal::open(directory.path()).await;
    let state = directory.path().join("state");
    let flags = format!("--nodes 1 --bots 2 --web 127.0.0.1:0 --state {}", state.display());
    terminal.press(&[&format!("exec {BITCRAPS} dev {flags}"), "Enter"]).await;
    terminal.wait_for("rolled ").await;
    let screen = terminal.wait_for("/#ticket").await;
    assert!(screen.starts_with("table     1 \"bots\"\n"), "{screen}");
    for expected in ["owned by Game host", "shooter   bot-"] {
        assert!(screen.contains(expected), "no {expected} in:\n{screen}");
    }
    let history = terminal.tmux(&["capture-pane", "-p", "-J", "-S", "-"]).await;
    assert!(history.contains("--data-dir friend join ticket"), "{history}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_commands_that_dev_prints_lead_to_a_first_roll() {
    let mut dev = Process::spawn(Command::new(BITCRAPS).arg("dev").stdout(Stdio::piped()));
    let mut lines = BufReader::new(dev.child.stdout.take().unwrap()).lines().map(Result::unwrap);
    lines.by_ref().find(|line| line.starts_with("Play from another terminal")).unwrap();
    let [sit, bet, roll] = [(); 3].map(|()| lines.next().unwrap());

    for line in [sit, bet] {
        let output = paste(&line);
        assert!(output.status.success(), "{line}: {output:?}");
    }
    // The dice come to a new player after the bots' turns.
    let rolled = block_until(&roll, || {
        let output = paste(&roll);
        println!("{output:?}");
        output.status.success().then_some(output)
    });
    assert!(String::from_utf8(rolled.stdout).unwrap().contains(" = "));

    dev.signal(Signal::INT);
    let report = lines.collect::<Vec<_>>().join("\n");
    assert!(dev.child.wait().unwrap().success(), "{report}");
    assert!(report.contains("chips conserved  yes"), "{report}");
}
