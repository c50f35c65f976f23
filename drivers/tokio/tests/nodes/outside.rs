//! What the machine around a node does to it: logs that nobody reads, long paths, odd permissions.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use crate::cluster::free_place;
use crate::support::{command, json, run};

/// A network of one validator.
fn alone(data_dir: PathBuf) -> PathBuf {
    let card = json(&data_dir, &["key", "card"])["card"].as_str().unwrap().to_owned();
    json(&data_dir, &["network", "new", "--validator", &card, "--insecure-dealer"]);
    data_dir
}

/// A node that is ready.
struct Node(Child);

impl Node {
    fn start(mut command: Command) -> Self {
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let is_ready = lines.any(|line| line.is_ok_and(|line| line.starts_with("ready:")));
        if !is_ready {
            let ended = child.wait_with_output().unwrap();
            panic!("{}", String::from_utf8_lossy(&ended.stderr));
        }
        Self(child)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_node_outlives_the_reader_of_its_log() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = alone(directory.path().join("node"));
    let run = ["node", "--listen", "127.0.0.1:0", "--log", "trace"];
    let mut node = Node::start(command(&data_dir, &run));
    drop(node.0.stderr.take());
    let to = json(&data_dir, &["status"])["address"].as_str().unwrap().to_owned();
    for _ in 0..3 {
        json(&data_dir, &["transfer", &to, "1"]);
    }
    assert_eq!(node.0.try_wait().unwrap(), None);
}

/// The status and body of the answer to a request without a body.
fn ask(at: &str, method: &str, path: &str) -> (u16, String) {
    let mut stream = TcpStream::connect(at).unwrap();
    let request = format!("{method} {path} HTTP/1.1\r\nhost: {at}\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
}

#[test]
fn supervisors_see_whether_a_node_is_well() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = alone(directory.path().join("node"));
    let health = |probe: &str| run(&data_dir, &["health", probe]).status.code();
    assert_eq!(health("live"), Some(3), "there is no node");

    let at = free_place();
    let node = ["node", "--listen", "127.0.0.1:0", "--monitor", &at];
    let node = Node::start(command(&data_dir, &node));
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
