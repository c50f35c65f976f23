//! A host whose backup target hangs is interrupted or killed, and loses nothing.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use bitcraps_store::backup::{Directory, Target as _};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::cli::blocking::json;
use crate::cli::{answer, command};
use crate::cluster::{free_place, until};
use crate::night::Terminal;
use crate::wait::in_time;

fn start(directory: &Path, target: &str) -> Terminal {
    let listen = free_place();
    let flags = ["host", "--listen", &listen, "--web", "off", "--no-qr", "--backup", target];
    Terminal::start(directory, "host", &flags)
}

fn signal(host: &Terminal, signal: Signal) {
    let id = Pid::from_raw(host.process.id().unwrap().cast_signed()).unwrap();
    kill_process(id, signal).unwrap();
}

fn backups(target: &str) -> Vec<String> {
    Directory::new(Path::new(target)).list_names().unwrap()
}

/// Returns a host that is stopping and waits for `target`, and the pipe whose opening blocks it.
async fn stop_while_hanging(
    directory: &Path,
    target: &str,
    request: Signal,
) -> (Terminal, PathBuf) {
    fs::create_dir(target).unwrap();
    let host = start(directory, target);
    host.prints(" sleep").await;
    // A stop reads no earlier backup, unless that seems to have more blocks.
    let first = until("the first backup", async || backups(target).pop()).await;
    let pipe = Path::new(target).join(format!("{}-999.backup", first.rsplit_once('-').unwrap().0));
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    host.runs(&["name", "hanna"]).await;
    signal(&host, request);
    assert_eq!(
        host.prints("the local backup").await,
        format!(
            "the local backup is complete; waiting up to 60 seconds for the backup to {target}. \
             Ctrl-C skips it"
        )
    );
    (host, pipe)
}

async fn interrupt(host: &mut Terminal) {
    signal(host, Signal::INT);
    let exit = until("the host exits", async || host.process.try_wait().unwrap()).await;
    assert_eq!(exit.code(), Some(0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn ctrl_c_ends_the_wait_for_a_hanging_target() {
    let directory = tempfile::tempdir().unwrap();
    let target = directory.path().join("anna's nas").display().to_string();
    let (mut host, pipe) = stop_while_hanging(directory.path(), &target, Signal::INT).await;
    interrupt(&mut host).await;
    let warning = host.prints("lacks the last blocks: you skipped").await;

    let mut host = start(directory.path(), &target);
    let notice = format!("still comparing the journal with the backups in {target}");
    host.prints(&notice).await;
    interrupt(&mut host).await;
    let listing = format!("still listing the backups in {target}");
    let waits = [
        (&["status"][..], &notice),
        (&["backup", "list", "--target", &target], &listing),
        (&["game", "restore"], &listing),
    ];
    for (arguments, notice) in waits {
        let mut process = command(&host.home, arguments).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(process.stderr.take().unwrap()).lines();
        let line = in_time(lines.next_line()).await.unwrap().unwrap().unwrap();
        assert!(line.starts_with(notice), "{line}");
        process.kill().await.unwrap();
    }

    fs::remove_file(pipe).unwrap();
    let (_, advice) = warning.split_once("run: ").unwrap();
    assert!(Command::new("sh").args(["-c", advice]).output().unwrap().status.success());
    assert_eq!(
        json(&host.home, &["backup", "verify", "--target", &target])["height"],
        json(&host.home, &["store", "check"])["newest_block"]
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn game_that_is_killed_during_the_wait_is_restored_and_joined_at_once() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let target = directory.join("nas").display().to_string();
    let (mut host, _) = stop_while_hanging(directory, &target, Signal::TERM).await;
    host.process.kill().await.unwrap();
    fs::remove_dir_all(&target).unwrap();
    let height = json(&host.home, &["store", "check"])["newest_block"].as_u64().unwrap();
    fs::remove_dir_all(host.home.join("journal")).unwrap();
    assert_eq!(json(&host.home, &["game", "restore"])["height"], height);

    // The restored host makes no block for longer than a claim's first attempt lasts.
    let roles: [(_, &[&str]); 2] = [("ben", &[]), ("lea", &["--light"])];
    for (name, _) in roles {
        answer(&directory.join(name), &["key", "card"]).await;
    }
    let host = start(directory, &target);
    let link = host.prints("ticket3").await;
    for player in roles.map(|(name, flags)| Terminal::join(directory, name, link.trim(), flags)) {
        // A refusal or a welcome back says "already in this game".
        let report = player.prints(" in th").await;
        assert!(report.starts_with("you are in the game, with a buy-in"), "{report}");
    }
}
