//! The metrics, alerts and dashboard in `deploy/prometheus`, put to a real Prometheus that scrapes four
//! real validators. Without `prometheus` and `promtool` on the `PATH` this is left out, loudly, and
//! without `faketime` the part about wrong clocks and old backups.

use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use bitcraps_api::OperationRequest;
use bitcraps_protocol::collections::SortedSet;
use serde_json::Value;

use crate::cli::{BITCRAPS, answer};
use crate::cluster::{Cluster, block_until, free_place};
use crate::http::blocking_get;
use crate::process::Process;
use crate::support::{FAKETIME_LIBRARY, has};

const DEPLOY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/deploy/prometheus");

/// A Prometheus that scrapes every second.
struct Prometheus {
    _process: Process,
    at: String,
}

impl Prometheus {
    fn start(directory: &Path, targets: &[String]) -> Self {
        let at = free_place();
        let config = format!(
            "global: {{ scrape_interval: 1s, evaluation_interval: 1s }}\n\
             rule_files: [{DEPLOY}/alerts.yml]\n\
             scrape_configs:\n\
             - job_name: bitcraps\n  static_configs: [{{ targets: {targets:?} }}]\n"
        );
        std::fs::create_dir_all(directory).unwrap();
        std::fs::write(directory.join("prometheus.yml"), config).unwrap();
        let mut command = Command::new("prometheus");
        command
            .arg(format!("--config.file={}", directory.join("prometheus.yml").display()))
            .arg(format!("--storage.tsdb.path={}", directory.join("data").display()))
            .arg(format!("--web.listen-address={at}"))
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(directory.join("log")).unwrap());
        Self { _process: Process::spawn(&mut command), at }
    }

    /// The samples that a query gives; none if Prometheus does not answer yet.
    fn ask(&self, query: &str) -> Vec<Value> {
        let encoded: String = query.bytes().map(|byte| format!("%{byte:02x}")).collect();
        let Ok(stream) = TcpStream::connect(&self.at) else { return Vec::new() };
        let body = blocking_get(stream, &format!("/api/v1/query?query={encoded}")).unwrap().json();
        assert!(body["error"].is_null(), "{query}: {body}");
        body["data"]["result"].as_array().cloned().unwrap_or_default()
    }

    /// Waits until all queries give something.
    fn answers(&self, queries: &[String]) {
        for query in queries {
            block_until(query, || self.ask(query).pop());
        }
    }
}

/// The queries of the dashboard that have data on this system, as Grafana sends them.
fn dashboard() -> Vec<String> {
    let text = std::fs::read_to_string(format!("{DEPLOY}/dashboard.json")).unwrap();
    let dashboard: Value = serde_json::from_str(&text).unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let queries = panels.flat_map(|panel| panel["targets"].as_array().unwrap().iter());
    let sent = |query: &Value| {
        let query = query["expr"].as_str().unwrap().replace("$__rate_interval", "10s");
        query.replace("$job", "bitcraps").replace("$instance", ".*")
    };
    // These gauges come from `/proc`.
    let linux_only = ["bitcraps_resident_memory_bytes", "bitcraps_open_files"];
    let has_data = |query: &String| {
        cfg!(target_os = "linux") || !linux_only.iter().any(|gauge| query.contains(gauge))
    };
    queries.map(sent).filter(has_data).collect()
}

/// The name and expression of each alert, as Prometheus has read them.
fn alerts(prometheus: &Prometheus) -> Vec<(String, String)> {
    let stream = TcpStream::connect(&prometheus.at).unwrap();
    let body = blocking_get(stream, "/api/v1/rules").unwrap().json();
    let rules = body["data"]["groups"][0]["rules"].as_array().unwrap().iter();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    rules.map(|rule| (text(&rule["name"]), text(&rule["query"]))).collect()
}

/// The metrics in a query.
fn metrics(query: &str) -> SortedSet<String> {
    let words = query.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    words.filter(|word| word.starts_with("bitcraps_")).map(Into::into).collect()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn each_alert_fires_for_its_cause_and_for_nothing_else() {
    if !has("promtool", "the tests of the alerts") {
        return;
    }
    let tests = format!("{DEPLOY}/alerts_test.yml");
    let output = Command::new("promtool").args(["test", "rules", &tests]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let rules = std::fs::read_to_string(format!("{DEPLOY}/alerts.yml")).unwrap();
    let tests = std::fs::read_to_string(tests).unwrap();
    for name in rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(tests.contains(&format!("alertname=\"{name}\"")), "{name} is not tested");
    }
}

/// A program that runs nodes whose clock is three hours behind, and who date their backups by it.
fn behind(directory: &Path) -> PathBuf {
    let path = directory.join("behind");
    let library = &*FAKETIME_LIBRARY;
    let script = format!(
        "#!/bin/sh\nexport LD_PRELOAD='{library}' FAKETIME=-3h\n\
         DONT_FAKE_MONOTONIC=1 exec {BITCRAPS} \"$@\"\n"
    );
    std::fs::write(&path, script).unwrap();
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    path
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn a_prometheus_sees_four_nodes_and_what_happens_to_them() {
    if !has("prometheus", "the test of metrics, alerts and dashboard") {
        return;
    }
    let mut cluster = Cluster::start(4).await;
    let places: Vec<String> = (0..4).map(|_| free_place()).collect();
    let backups = cluster.home("backups").display().to_string();
    for (index, place) in places.iter().enumerate() {
        cluster.kill(index).await;
        let flags = ["--monitor", place, "--backup", &backups].map(str::to_owned);
        cluster.members[index].flags.extend(flags);
        cluster.restart(index).await;
    }
    let prometheus = Prometheus::start(&cluster.home("prometheus"), &places);

    let host = &cluster.members[0];
    let table = host.open_table(1000).await;
    host.execute(OperationRequest::Sit { table }).await;
    for (member, place) in cluster.members.iter().zip(&places) {
        let made = format!("bitcraps_backup_timestamp_seconds{{instance=\"{place}\"}}");
        tokio::task::block_in_place(|| prometheus.answers(&[made]));
        answer(&member.data_dir, &["backup", "verify", "--target", &backups]).await;
    }
    let round = host.client.table(table).await.unwrap().round;
    // The house throws if the shooter takes too long.
    let bet = OperationRequest::Bet { table, round, bet: "pass".into(), amount: 5 };
    host.execute(bet).await;

    let alerts = tokio::task::block_in_place(|| {
        prometheus.answers(&dashboard());
        prometheus.answers(&["count(bitcraps_backup_verified_timestamp_seconds) == 4".to_owned()]);
        let alerts = alerts(&prometheus);
        for (name, query) in &alerts {
            prometheus.answers(&Vec::from_iter(metrics(query)));
            // A scrape that times out on a busy machine raises an alert until the next one.
            block_until(&format!("no {name}"), || prometheus.ask(query).is_empty().then_some(()));
        }
        alerts
    });
    let query = |name: &str| alerts.iter().find(|(it, _)| it == name).unwrap().1.clone();

    if has("faketime", "the alerts about a wrong clock and an old backup") {
        cluster.kill(3).await;
        let member = &mut cluster.members[3];
        member.program = behind(&member.data_dir);
        *member.flags.last_mut().unwrap() = member.data_dir.join("backups").display().to_string();
        cluster.restart(3).await;
        let causes = ["BitcrapsClockWrong", "BitcrapsBackupStale"].map(query);
        tokio::task::block_in_place(|| prometheus.answers(&causes));
    }
    cluster.kill(3).await;
    let causes = ["BitcrapsNodeDown", "BitcrapsValidatorAway"].map(query);
    tokio::task::block_in_place(|| prometheus.answers(&causes));
    let quorum = query("BitcrapsNoQuorum");
    assert_eq!(prometheus.ask(&quorum), Vec::<Value>::new(), "three of four are enough");
    cluster.kill(2).await;
    let causes = [quorum, query("BitcrapsNoBlocks"), query("BitcrapsWaitsForValidators")];
    tokio::task::block_in_place(|| prometheus.answers(&causes));
}
