//! Real nodes name the cause of a stall in their log, `status`, `doctor` and metrics.

use std::fs::{self, File};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, prlimit};
use tempfile::TempDir;

use crate::cli::blocking::{answer, command, json, run};
use crate::cli::text;
use crate::cluster::{Cluster, block_until};
use crate::deadline::Deadline;
use crate::http::blocking_get;
use crate::process::Process;
use crate::support::{FAKETIME_LIBRARY, dealt_validator, has};

/// Starts a node that logs at the default level.
fn start(home: &Path, variables: &[(&str, &str)]) -> Process {
    let mut node = command(home, &["node", "--listen", "127.0.0.1:0", "--lan", "off"]);
    node.envs(variables.iter().copied()).stderr(File::create(home.join("log")).unwrap());
    Process::spawn_ready(&mut node)
}

/// Starts a payment, so that the node needs a block.
fn start_payment(home: &Path) -> Process {
    let status = json(home, &["status"]);
    Process::spawn_quiet(&mut command(
        home,
        &["transfer", status["address"].as_str().unwrap(), "1"],
    ))
}

fn pay(home: &Path) {
    assert!(start_payment(home).child.wait().unwrap().success());
}

fn get(home: &Path, path: &str) -> String {
    blocking_get(UnixStream::connect(home.join("api.sock")).unwrap(), path).unwrap().body.unwrap()
}

fn doctor(home: &Path) -> String {
    text(&run(home, &["doctor"]).stdout)
}

/// Prints the first line of `output` that has all `parts`, if there is one.
fn find_line(output: &str, parts: &[&str]) -> Option<()> {
    let line = output.lines().find(|line| parts.iter().all(|part| line.contains(part)))?;
    println!("{line}");
    Some(())
}

#[track_caller]
fn assert_line(output: &str, parts: &[&str]) {
    assert!(find_line(output, parts).is_some(), "no {parts:?} in:\n{output}");
}

fn await_log(home: &Path, parts: &[&str]) {
    let log = || fs::read_to_string(home.join("log")).unwrap();
    block_until(&format!("the log has {parts:?}"), || find_line(&log(), parts));
}

fn slow_disk_library(directory: &Path) -> PathBuf {
    let library = directory.join("slow_disk.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/nodes/slow_disk.c");
    let cc = Command::new("cc").args(["-shared", "-fPIC", source, "-o"]).arg(&library).status();
    assert!(cc.unwrap().success());
    library
}

/// A sole validator whose syncs are delayed.
struct SlowDisk {
    node: Process,
    payment: Process,
    home: PathBuf,
    lag: PathBuf,
    _directory: TempDir,
}

impl SlowDisk {
    fn start(delay: Duration) -> Self {
        Self::with_variables(delay, &[])
    }

    fn with_variables(delay: Duration, others: &[(&str, &str)]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let library = slow_disk_library(directory.path());
        let home = dealt_validator(directory.path());
        let lag = directory.path().join("lag");
        let variables = [("LD_PRELOAD", library.to_str().unwrap()), ("LAG", lag.to_str().unwrap())];
        let node = start(&home, &[&variables, others].concat());
        pay(&home);
        fs::write(&lag, delay.as_millis().to_string()).unwrap();
        Self { node, payment: start_payment(&home), home, lag, _directory: directory }
    }

    fn assert_is_named(&self) {
        let home = &self.home;
        await_log(home, &["WARN", "stalled: ", "cause=\"disk\""]);
        assert_line(&answer(home, &["status"]), &["stalled ", "disk"]);
        assert_line(&get(home, "/v1/metrics"), &["bitcraps_stalled{cause=\"disk\"} 1"]);
        let doctor = doctor(home);
        assert_line(&doctor, &["FAIL   disk: "]);
        assert!(!doctor.contains("ok     disk") && !doctor.contains("machine's clock"), "{doctor}");
    }

    /// Waits for the node to exit, and returns its exit code and log.
    fn exit(&mut self) -> (Option<i32>, String) {
        let exit = block_until("the node exits", || self.node.child.try_wait().unwrap());
        (exit.code(), fs::read_to_string(self.home.join("log")).unwrap())
    }

    fn assert_recovers(mut self) {
        fs::remove_file(&self.lag).unwrap();
        self.payment.child.wait().unwrap();
        pay(&self.home);
        await_log(&self.home, &["the stall has ended", "cause=\"disk\""]);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn hung_disk_is_named_also_once_it_blocks_the_nodes_thread() {
    let disk = SlowDisk::start(Duration::from_secs(3600));
    disk.assert_is_named();
    answer(&disk.home, &["health", "live"]);
    disk.assert_recovers();

    // The node's own thread writes the journal.
    let disk = SlowDisk::with_variables(Duration::from_secs(3600), &[("WRITES", "1")]);
    block_until("the watchdog notices", || {
        get(&disk.home, "/v1/status").contains("has blocked the node").then_some(())
    });
    disk.assert_is_named();
    disk.assert_recovers();
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn old_payment_is_busy_and_not_missing_while_the_index_is_behind() {
    let directory = tempfile::tempdir().unwrap();
    let (home, lag) = (dealt_validator(directory.path()), directory.path().join("lag"));
    let mut node = start(&home, &[]);
    let own = json(&home, &["status"])["address"].take();
    let paid = json(&home, &["transfer", own.as_str().unwrap(), "1"]);
    node.signal(Signal::TERM);
    node.child.wait().unwrap();

    fs::remove_file(home.join("history.redb")).unwrap();
    fs::write(&lag, "3600000").unwrap();
    let library = slow_disk_library(directory.path());
    let variables = [
        ("LD_PRELOAD", library.to_str().unwrap()),
        ("LAG", lag.to_str().unwrap()),
        ("THREAD", "bitcraps-hist"),
    ];
    let node = start(&home, &variables);
    let look_up = |id: &str| {
        let socket = UnixStream::connect(home.join("api.sock")).unwrap();
        blocking_get(socket, &format!("/v1/transactions/{id}")).unwrap().json()
    };
    let id = paid["id"].as_str().unwrap();
    let error = &look_up(id)["error"];
    assert_eq!([&error["code"], &error["effect"], &error["id"]], ["busy", "unknown", id]);

    // The index goes on without a file to spare, and must resume after that shortage.
    let pid = Pid::from_raw(node.child.id().try_into().unwrap());
    let none = Rlimit { current: Some(0), ..getrlimit(Resource::Nofile) };
    let limit = prlimit(pid, Resource::Nofile, none).unwrap();
    fs::remove_file(&lag).unwrap();
    await_log(&home, &["history is paused"]);
    prlimit(pid, Resource::Nofile, limit).unwrap();
    block_until("the history has the payment", || (look_up(id) == paid).then_some(()));
    assert_eq!(look_up(&"ab".repeat(32))["error"]["code"], "not_found");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn stop_on_a_hung_disk_is_aborted_in_time_and_blames_it() {
    let mut disk = SlowDisk::start(Duration::from_secs(3600));
    let (began, mut deadline) = (Instant::now(), Deadline::after(Duration::from_secs(10)));
    disk.node.signal(Signal::TERM);
    let (code, log) = disk.exit();
    assert!(!deadline.has_passed(), "{log}");
    // On any machine, it must not take the 60 seconds of a node that is short of CPU time.
    assert!(began.elapsed() < Duration::from_secs(55), "{log}");
    assert_line(&log, &["did not stop within", "Check the disk: a write is blocked"]);
    assert_eq!(code, Some(1));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn stop_that_is_short_of_cpu_time_ends_cleanly() {
    let mut disk = SlowDisk::with_variables(Duration::ZERO, &[("BUSY", "1")]);
    disk.node.signal(Signal::TERM);
    await_log(&disk.home, &["still stopping: waiting up to 60 seconds for the "]);
    fs::remove_file(&disk.lag).unwrap();
    let (code, log) = disk.exit();
    assert_eq!(code, Some(0), "{log}");
    assert!(!log.contains("has blocked the node"), "{log}");
    assert!(!log.contains("Check the disk"), "{log}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn ctrl_c_aborts_a_slow_stop_without_blaming_the_disk() {
    let mut disk = SlowDisk::with_variables(Duration::ZERO, &[("BUSY", "1")]);
    disk.node.signal(Signal::TERM);
    await_log(&disk.home, &["still stopping", "Ctrl-C aborts"]);
    disk.node.signal(Signal::INT);
    let (code, log) = disk.exit();
    assert_line(&log, &["did not stop within", "Check the CPU load: the ", " has not ended"]);
    assert_eq!(code, Some(1));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn sync_that_is_short_of_cpu_time_is_named_as_such() {
    let disk = SlowDisk::with_variables(Duration::ZERO, &[("BUSY", "1")]);
    await_log(&disk.home, &["WARN", "stalled: the node is short of CPU time"]);
    let status = answer(&disk.home, &["status"]);
    assert!(!status.contains("disk is slow"), "{status}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn slow_writes_are_not_taken_for_a_shortage_of_cpu_time() {
    let disk = SlowDisk::with_variables(Duration::from_millis(1500), &[("WRITES", "1")]);
    await_log(&disk.home, &["WARN", "stalled: "]);
    // A shortage would be named after ten seconds.
    std::thread::sleep(Duration::from_secs(12));
    let log = fs::read_to_string(disk.home.join("log")).unwrap();
    assert_line(&log, &["WARN", "stalled: ", "cause=\"disk\""]);
    assert!(!log.contains("CPU"), "{log}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn slow_disk_is_named() {
    let disk = SlowDisk::start(Duration::from_millis(600));
    block_until("the syncs count as slow", || {
        get(&disk.home, "/v1/status").contains("a journal sync takes").then_some(())
    });
    disk.assert_is_named();
    disk.assert_recovers();
}

#[test]
fn right_clock_is_not_blamed_for_block_time_that_is_ahead() {
    if !has("faketime", "the test of a clock that was ahead") {
        return;
    }
    let library = FAKETIME_LIBRARY.as_str();
    let fast = [("LD_PRELOAD", library), ("FAKETIME", "+30d"), ("DONT_FAKE_MONOTONIC", "1")];
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let node = start(&home, &fast);
    pay(&home);
    pay(&home);
    node.stop(Signal::TERM);
    // A real clock also dates the files.
    let later = SystemTime::now() + Duration::from_secs(30 * 86_400);
    File::open(home.join("genesis")).unwrap().set_modified(later).unwrap();

    let _node = start(&home, &[]);
    pay(&home);
    await_log(&home, &["WARN", "block time is 259", "cause=\"clock_was_ahead\""]);
    assert_line(&answer(&home, &["status"]), &["time      block time is 259"]);
    assert_line(&get(&home, "/v1/metrics"), &["bitcraps_block_time_ahead_seconds 259"]);
    let doctor = doctor(&home);
    assert_line(&doctor, &["time: block time is 259"]);
    assert!(!doctor.contains("s behind") && !doctor.contains("set-ntp"), "{doctor}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn absent_validators_are_named() {
    let mut cluster = Cluster::start(4).await;
    let home = cluster.members[0].data_dir.clone();
    let absent = cluster.members[3].client.status().await.unwrap().validator.unwrap();
    cluster.kill(3).await;
    block_until("a view of the absent leader fails", || {
        pay(&home);
        let status = json(&home, &["status"]);
        status["diagnostics"].as_array()?.iter().any(|it| it["leader"] == absent).then_some(())
    });
    await_log(&home, &["WARN", "view_failed", &format!("leader={absent}")]);
    assert_line(&answer(&home, &["status"]), &["recently ", "view "]);
    block_until("it is skipped", || {
        pay(&home);
        let status = json(&home, &["status"]);
        let mut skipped = status["skipped_leaders"].as_array()?.iter();
        skipped.any(|it| it["validator"] == absent && it["cause"] == "absent").then_some(())
    });
    let skipped = format!("validator {absent} does not lead");
    block_until("status and doctor name it", || {
        let texts = [answer(&home, &["status"]), doctor(&home)];
        texts.iter().all(|text| text.contains(&skipped)).then_some(())
    });

    cluster.kill(2).await;
    let _payment = start_payment(&home);
    block_until("both are missed", || {
        (json(&home, &["status"])["stall"]["validators"].as_array()?.len() == 2).then_some(())
    });
    await_log(&home, &["stalled: ", "cause=\"absent_validators\""]);
    assert_line(&doctor(&home), &["FAIL   progress: ", "validators "]);
    assert_line(&get(&home, "/v1/metrics"), &["bitcraps_stalled{cause=\"absent_validators\"} 1"]);
}

#[test]
fn dice_wait_is_reported_while_a_founder_is_missing() {
    let directory = tempfile::tempdir().unwrap();
    let [home, other] = ["one", "two"].map(|name| directory.path().join(name));
    let [one, two] = [&home, &other].map(|home| answer(home, &["key", "card"]));
    answer(&home, &["network", "new", "--validator", &one, "--validator", &two]);
    let _node = start(&home, &[]);
    let wait = block_until("the dice wait", || json(&home, &["status"]).get("dice_wait").cloned());
    assert_eq!(wait["cause"], "key_generation");
    assert_line(&answer(&home, &["status"]), &["the dice wait"]);
    assert_line(&doctor(&home), &[" dice: ", "the dice wait"]);
}
