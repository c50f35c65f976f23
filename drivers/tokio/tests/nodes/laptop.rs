//! `host` on a laptop: few open files, and a system that sleeps when idle.

use std::process::Stdio;

use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::net::TcpSocket;
use tokio::process::{Child, Command};

use crate::cli::{BITCRAPS, answer, json};
use crate::cluster::{free_place, until};
use crate::wait::in_time;

/// A running `host` whose invitation has been printed.
struct Host {
    directory: TempDir,
    process: Child,
    page: String,
    peers: String,
}

impl Host {
    /// Starts `host` from a shell that first runs `setup` in the test's directory.
    async fn start(setup: &str) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let (page, peers) = (free_place(), free_place());
        let mut command = Command::new("/bin/sh");
        command.env_clear().current_dir(directory.path()).kill_on_drop(true);
        command.args([
            "-ec",
            &format!("{setup}\nexec \"$@\""),
            "sh",
            BITCRAPS,
            "--data-dir",
            "home",
        ]);
        command.args(["host", "--no-qr", "--lan", "off", "--web", &page, "--listen", &peers]);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        read_until(process.stdout.as_mut().unwrap(), "#ticket").await;
        Self { directory, process, page, peers }
    }

    /// Bets, and waits until the history shows that.
    async fn bets(&self) {
        let home = self.directory.path().join("home");
        answer(&home, &["sit", "1"]).await;
        answer(&home, &["bet", "1", "pass", "10"]).await;
        let has_bet = async || json(&home, &["history"]).await.to_string().contains("\"pass\"");
        until("the history has the bet", async || has_bet().await.then_some(())).await;
    }
}

/// Returns the first line that contains `text`, and may discard later output.
async fn read_until(pipe: impl AsyncRead + Unpin, text: &str) -> String {
    let mut lines = BufReader::new(pipe).lines();
    let found = async {
        loop {
            let line = lines.next_line().await.unwrap().expect(text);
            if line.contains(text) {
                return line;
            }
        }
    };
    in_time(found).await.expect(text)
}

#[tokio::test]
async fn idle_connections_leave_files_for_play_under_a_hard_limit_of_256() {
    bitcraps_host::sys::open_files::raise_limit(4096);
    let mut host = Host::start("ulimit -n 256").await;
    read_until(host.process.stderr.as_mut().unwrap(), "only 256 open files").await;
    let mut connections = Vec::new();
    // By default, macOS has only one loopback address.
    let addresses = if std::net::UdpSocket::bind("127.0.0.16:0").is_ok() { 16 } else { 1 };
    for number in 0..240 {
        let last = 1 + number % addresses;
        for address in [&host.page, &host.peers] {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind(([127, 0, 0, last], 0).into()).unwrap();
            // The node may have reset it already.
            connections.extend(socket.connect(address.parse().unwrap()).await);
        }
    }
    answer(&host.directory.path().join("home"), &["status"]).await;
    host.bets().await;
    host.process.kill().await.unwrap();
    let log = host.process.wait_with_output().await.unwrap().stderr;
    assert!(!crate::cli::text(&log).contains("open files"), "{}", crate::cli::text(&log));
}

#[cfg(target_os = "linux")]
#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn the_soft_file_limit_is_raised() {
    use rustix::process::{Pid, Resource, Rlimit, prlimit};

    let host = Host::start("ulimit -n 1024; ulimit -Sn 256").await;
    let pid = Pid::from_raw(host.process.id().unwrap().try_into().unwrap());
    let any = Rlimit { current: Some(512), maximum: Some(1024) };
    let raised = prlimit(pid, Resource::Nofile, any).unwrap();
    assert_eq!(raised.current, Some(1024));
}

/// Returns shell commands that put a stand-in for `systemd-inhibit` with this body on the path.
#[cfg(target_os = "linux")]
fn inhibitor(body: &str) -> String {
    format!(
        "printf '#!/bin/sh\\n%s\\n' '{body}' > systemd-inhibit; chmod +x systemd-inhibit
         export PATH=$PWD:/usr/bin:/bin LOCK=$PWD/lock"
    )
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_sleep_lock_ends_with_a_killed_host() {
    let body = r#"echo "$1" > "$LOCK"; shift 4; "$@"; rm "$LOCK""#;
    // On a loaded machine, `host` may stop waiting for the lock.
    let mut host = until("a host has the lock", async || {
        let mut host = Host::start(&inhibitor(body)).await;
        let line = read_until(host.process.stderr.as_mut().unwrap(), " sleep").await;
        line.contains("sleep is blocked").then_some(host)
    })
    .await;
    let lock = host.directory.path().join("lock");
    let read = || std::fs::read_to_string(&lock).ok();
    host.bets().await;
    assert_eq!(read().as_deref(), Some("--what=idle\n"));
    host.process.kill().await.unwrap();
    until("the lock is released", async || read().is_none().then_some(())).await;
}

#[cfg(target_os = "linux")]
#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_sleep_lock_that_fails_hangs_or_is_ignored_causes_only_a_warning() {
    let ignored = inhibitor(r#"shift 4; "$@""#) + " XDG_CURRENT_DESKTOP=XFCE";
    for setup in [inhibitor("exit 1"), inhibitor("read -r line"), ignored] {
        let mut host = Host::start(&setup).await;
        read_until(host.process.stderr.as_mut().unwrap(), "cannot prevent sleep").await;
    }
}
