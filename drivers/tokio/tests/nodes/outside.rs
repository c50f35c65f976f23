//! A node in an awkward environment: unread logs, long paths and unusual permissions.

use std::net::TcpStream;
use std::process::Stdio;

use serde_json::Value;

use crate::cli::blocking::{command, json, run};
use crate::cluster::free_place;
use crate::http::blocking_send;
use crate::process::Process;
use crate::support::dealt_validator;

#[test]
fn a_node_outlives_the_reader_of_its_log() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    let run = ["node", "--listen", "127.0.0.1:0", "--log", "trace"];
    let mut node = Process::spawn_ready(command(&data_dir, &run).stderr(Stdio::piped()));
    drop(node.child.stdout.take());
    drop(node.child.stderr.take());
    let to = json(&data_dir, &["status"])["address"].as_str().unwrap().to_owned();
    for _ in 0..3 {
        json(&data_dir, &["transfer", &to, "1"]);
    }
    assert_eq!(node.child.try_wait().unwrap(), None);
}

/// The status and body of the answer to a request without a body.
fn ask(at: &str, method: &str, path: &str) -> (u16, String) {
    let request = format!("{method} {path} HTTP/1.1\r\nhost: {at}\r\nconnection: close\r\n\r\n");
    let response = blocking_send(TcpStream::connect(at).unwrap(), &request).unwrap();
    (response.status, response.body.unwrap())
}

#[test]
fn health_probes_report_node_state() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    let health = |probe: &str| run(&data_dir, &["health", probe]).status.code();
    assert_eq!(health("live"), Some(3), "there is no node");

    let at = free_place();
    let node = ["node", "--listen", "127.0.0.1:0", "--monitor", &at];
    let node = Process::spawn_ready(command(&data_dir, &node).stderr(Stdio::piped()));
    let to = json(&data_dir, &["status"])["address"].as_str().unwrap().to_owned();
    json(&data_dir, &["transfer", &to, "1"]);
    for (probe, alias) in [("live", "/health"), ("ready", "/ready"), ("startup", "/health/startup")]
    {
        assert_eq!(health(probe), Some(0), "{probe}");
        for path in [alias, &format!("/health/{probe}")] {
            let (status, body) = ask(&at, "GET", path);
            let view: Value = serde_json::from_str(&body).unwrap();
            assert_eq!((status, &view["ok"]), (200, &Value::Bool(true)), "{path}: {view}");
        }
    }
    let (status, metrics) = ask(&at, "GET", "/metrics");
    assert!(status == 200 && metrics.contains("\nbitcraps_height "), "{metrics}");
    assert_eq!(ask(&at, "GET", "/v1/status").0, 404, "nothing else is served");
    assert_eq!(ask(&at, "POST", "/health").0, 405);
    drop(node);
    assert_eq!(health("live"), Some(3));
}
