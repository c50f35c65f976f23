//! An idle `host` sleeps, and events still wake it in time. `benches/idle` measures it.

use std::fs;
use std::time::{Duration, Instant};

use bitcraps_protocol::collections::SortedMap;
use tokio::process::Command;
use tokio::time::sleep;

use crate::cli::BITCRAPS;
use crate::cluster::{LOOK, free_place};
use crate::deadline::Deadline;
use crate::manual::ask_for_spare_key;
use crate::night::Terminal;

/// The time over which wake-ups are counted. An idle network has two blocks in it.
const WINDOW_SECONDS: u64 = 20;
/// The first windows may include the ticks that follow a start, or a snapshot.
const WINDOWS: usize = 5;
/// The wake-ups of all threads in a second without a block. A host with two guests has about 8.
const MAX_QUIET_RATE: f64 = 11.0;

/// Returns how often each thread of a process has gone to sleep.
fn wake_ups(process: u32) -> SortedMap<u32, u64> {
    let threads = fs::read_dir(format!("/proc/{process}/task")).unwrap();
    let counts = threads.filter_map(|thread| {
        let thread = thread.ok()?;
        let status = fs::read_to_string(thread.path().join("status")).ok()?;
        let count =
            status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))?;
        Some((thread.file_name().to_str()?.parse().ok()?, count.trim().parse().ok()?))
    });
    counts.collect()
}

/// Waits for a window in which the main thread, which runs the host's loops, wakes less often than
/// a single loop that polls every second would, and in which no other thread polls quickly.
async fn falls_asleep(host: &Terminal) {
    let process = host.process.id().unwrap();
    let mut windows = Vec::new();
    while windows.len() < WINDOWS {
        let (mut of_main_thread, mut rates) = (0, Vec::new());
        for _ in 0..WINDOW_SECONDS {
            let (started, before) = (Instant::now(), wake_ups(process));
            sleep(Duration::from_secs(1)).await;
            let mut counts = wake_ups(process);
            for (thread, count) in &mut counts {
                *count -= before.get(thread).unwrap_or(&0);
            }
            of_main_thread += counts[&process];
            rates.push(counts.values().sum::<u64>() as f64 / started.elapsed().as_secs_f64());
        }
        // A block costs more wake-ups on a busy disk or CPU. Polling shows in the seconds between.
        rates.sort_by(f64::total_cmp);
        if of_main_thread < WINDOW_SECONDS && rates[rates.len() / 4] <= MAX_QUIET_RATE {
            return;
        }
        windows.push((of_main_thread, rates));
    }
    panic!("the host stays awake; wake-ups of its main thread, and per second: {windows:.0?}");
}

/// Waits for `text`, for a time that grows only on a busy machine.
async fn prints_within(host: &Terminal, seconds: u64, text: &str) {
    let mut deadline = Deadline::after(Duration::from_secs(seconds));
    let mut printed = String::new();
    while !printed.contains(text) {
        assert!(!deadline.has_passed(), "no {text:?} within {seconds} s");
        sleep(LOOK).await;
        printed += &host.take_output();
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn host_with_two_guests_sleeps_and_reports_a_key_request_and_a_lost_guest_in_time() {
    let directory = tempfile::tempdir().unwrap();
    let (listen, web) = (free_place(), free_place());
    let hosting = ["host", "--lobby", "--listen", &listen, "--web", &web, "--no-qr"];
    let host = Terminal::start(directory.path(), "host", &hosting);
    let link = host.link().await;
    let anna = Terminal::join(directory.path(), "Anna", &link, &[]);
    let mut ben = Terminal::join(directory.path(), "Ben", &link, &["--light"]);
    host.prints("Anna").await;
    host.prints("Ben").await;
    falls_asleep(&host).await;

    ask_for_spare_key(&web, &anna.home);
    prints_within(&host, 2, "return Anna").await;
    // A player has four seconds to come back. Idle blocks alone would take over ten.
    ben.process.kill().await.unwrap();
    prints_within(&host, 8, "Ben is offline").await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn host_without_a_page_sleeps() {
    let (directory, listen) = (tempfile::tempdir().unwrap(), free_place());
    let hosting = ["host", "--listen", &listen, "--web", "off", "--no-qr"];
    let host = Terminal::start(directory.path(), "host", &hosting);
    host.prints("ticket").await;
    falls_asleep(&host).await;
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn host_sleeps_until_the_machine_gets_an_address() {
    const CABLE: &str = "ip link add wlan0 up type veth peer name router; ip link set router up";
    let isolated = |script: &str| {
        let mut command = Command::new("unshare");
        command.args(["-rn", "sh", "-ec", script, "sh"]).kill_on_drop(true);
        command
    };
    if !isolated(CABLE).output().await.is_ok_and(|output| output.status.success()) {
        return crate::skip::left_out("`unshare`, `ip` and user namespaces");
    }
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("host");
    let mut command = isolated(&format!("ip link set lo up; {CABLE}; exec \"$@\""));
    command.args([BITCRAPS, "--data-dir"]).arg(&home).args(["host", "--no-qr"]);
    let host = Terminal::spawn("host", home, command);
    host.link().await;
    falls_asleep(&host).await;

    let process = host.process.id().unwrap().to_string();
    let mut connect = Command::new("nsenter");
    connect.args(["--target", &process, "--user", "--net", "--preserve-credentials"]);
    connect.args("ip address add 192.168.1.2/24 dev wlan0".split(' '));
    assert!(connect.status().await.unwrap().success());
    // A new address must last for three seconds.
    prints_within(&host, 6, "address has changed to 192.168.1.2").await;
}
