//! Nodes whose output is blocked, and whose terminal or parent goes away.

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Command, Stdio};

use bitcraps_store::lock::Lock;
use bitcraps_tokio::api_client::Client;
use rustix::process::Signal;
use serde_json::Value;

use crate::cli::blocking::{command, json};
use crate::cli::{BITCRAPS, text};
use crate::cluster::{TIMEOUT, block_until, until};
use crate::process::Process;
use crate::support::{dealt_validator, has, wait_for_startup};
use crate::terminal::Terminal;

const HOST: &str = "host --listen 127.0.0.1:0 --lan off --web off --no-qr";

/// Spawns `command` with both streams on a full socket, like that of a journald that has stalled.
/// Returns the other end, whose first lines are empty.
fn spawn_blocked(mut command: Command) -> (Process, UnixStream) {
    let (reader, mut writer) = UnixStream::pair().unwrap();
    writer.set_nonblocking(true).unwrap();
    while writer.write(b"\n").is_ok() {}
    writer.set_nonblocking(false).unwrap();
    reader.set_read_timeout(Some(TIMEOUT)).unwrap();
    command.stdout(OwnedFd::from(writer.try_clone().unwrap())).stderr(OwnedFd::from(writer));
    (Process::spawn(&mut command), reader)
}

/// Makes a transaction final, and returns its height.
fn pay(home: &Path) -> u64 {
    let to = json(home, &["status"])["address"].as_str().unwrap().to_owned();
    json(home, &["transfer", &to, "1"])["height"].as_u64().unwrap()
}

fn exit_code(process: &mut Process) -> Option<i32> {
    block_until("it exits", || process.child.try_wait().unwrap()).code()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn node_works_and_stops_while_its_output_is_blocked() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let arguments = ["node", "--listen", "off", "--lan", "off", "--log", "debug"];
    let (mut node, _unread) = spawn_blocked(command(&home, &arguments));
    wait_for_startup(&home);
    pay(&home);
    node.signal(Signal::TERM);
    assert_eq!(exit_code(&mut node), Some(0));
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn dropped_lines_are_counted_and_reported_when_the_output_resumes() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("host");
    let mut hosting = command(&home, &HOST.split(' ').collect::<Vec<_>>());
    hosting.args(["--log-format", "json"]).stdin(Stdio::piped());
    let (mut host, reader) = spawn_blocked(hosting);
    wait_for_startup(&home);
    let client = Client::new(&home);
    let mut input = host.child.stdin.take().unwrap();
    // Each error quotes the word, and the queue holds 1 MiB. For an unknown command, the search for
    // similar ones would take most of the time.
    let line = format!("status {}\n", "x".repeat(4000));
    input.write_all(line.repeat(300).as_bytes()).unwrap();
    let counted = until("the queue overflows", async || {
        let mut metrics = client.metrics().await.unwrap();
        loop {
            let line = text(&metrics.next().await.unwrap().expect("the metric exists"));
            if let Some(count) = line.strip_prefix("bitcraps_log_dropped_lines_total ") {
                return Some(count.trim().parse::<u64>().unwrap()).filter(|count| *count > 0);
            }
        }
    })
    .await;

    let mut lines = BufReader::new(reader).lines().map(Result::unwrap);
    let notice = lines.find(|line| line.contains("lines were dropped")).unwrap();
    let notice: Value = serde_json::from_str(&notice).unwrap();
    assert!(notice["dropped"].as_u64().unwrap() >= counted, "{notice}");
    input.write_all(b"quit\n").unwrap();
    assert!(lines.any(|line| line == "stopping"));
    assert_eq!(exit_code(&mut host), Some(0));
}

#[tokio::test]
async fn closing_the_terminal_stops_a_host_cleanly_with_its_last_backup() {
    if !has("tmux", "the test of a closed terminal") {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("host");
    let code = directory.path().join("code");
    let terminal = Terminal::open(directory.path()).await;
    // The inner shell survives the signal to report the exit code; its child inherits no handler.
    let hosting = format!("{BITCRAPS} --data-dir {} {HOST}", home.display());
    let script = format!("sh -c 'trap : HUP; {hosting}; echo $? >{}'", code.display());
    terminal.press(&[&script, "Enter"]).await;
    terminal.wait_for("Type help").await;
    let highest = || {
        let backups = json(&home, &["backup", "list", "--target", &game_backups(&home)]);
        backups.as_array().unwrap().iter().filter_map(|it| it["height"].as_u64()).max()
    };
    block_until("the first backup is made", highest);
    let height = pay(&home);
    drop(terminal);
    let read = || std::fs::read_to_string(&code).ok().filter(|text| !text.is_empty());
    assert_eq!(block_until("the host exits", read), "0\n");
    assert!(highest() >= Some(height));
}

fn game_backups(home: &Path) -> String {
    home.join("game-backups").display().to_string()
}

#[test]
fn node_under_nohup_outlives_the_signal_and_its_output() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let mut nohup = Command::new("nohup");
    nohup.arg(BITCRAPS).arg("--data-dir").arg(&home).stdin(Stdio::null()).stderr(Stdio::piped());
    let mut node = Process::spawn_ready(nohup.args(["node", "--listen", "off", "--lan", "off"]));
    drop((node.child.stdout.take(), node.child.stderr.take()));
    node.signal(Signal::HUP);
    pay(&home);
    assert_eq!(node.stop(Signal::TERM).code(), Some(0));
}

#[test]
fn completions_and_man_page_end_quietly_at_a_closed_pipe() {
    for arguments in [&["completions", "bash"][..], &["man"]] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut command = Command::new(BITCRAPS);
        let output = command.env_clear().args(arguments).stdout(writer).output().unwrap();
        assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), String::new()));
    }
}

#[test]
fn nodes_of_dev_stop_when_it_is_killed() {
    let directory = tempfile::tempdir().unwrap();
    let mut dev = command(directory.path(), &["dev", "--processes", "--nodes", "2", "--bots", "1"]);
    dev.args(["--rolls", "1000000", "--state"]).arg(directory.path());
    let dev = Process::spawn_quiet(&mut dev);
    let homes = ["node-0", "node-1"].map(|name| directory.path().join(name));
    homes.iter().for_each(|home| wait_for_startup(home));
    dev.stop(Signal::KILL);
    for home in homes {
        block_until("the node releases its lock", || Lock::check(&home).ok());
    }
}
