//! A node that must not disturb the original of which it is a copy.

use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::process::Stdio;

use rustix::process::Signal;

use crate::cli::blocking::{answer, command, json, run};
use crate::cli::text;
use crate::process::Process;
use crate::support::dealt_validator;

#[test]
fn isolated_node_plays_without_its_ports_peers_gateways_and_backup_target() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    // It stands for a peer and a gateway, and holds the port as the original would.
    let outside = TcpListener::bind("127.0.0.1:0").unwrap();
    outside.set_nonblocking(true).unwrap();
    let at = outside.local_addr().unwrap().to_string();
    let stored = [("known-peers", format!("reached {at}\n")), ("via", format!("https://{at}/\n"))];
    for (name, content) in &stored {
        fs::write(data_dir.join(name), content).unwrap();
    }
    let target = directory.path().join("backups");

    let mut node = command(&data_dir, &["node", "--isolated", "--bluetooth", "on"]);
    node.args(["--listen", &at, "--web", &at, "--peers", &at, "--backup"]).arg(&target);
    let node = Process::spawn_ready(node.stderr(Stdio::piped()));
    let status = json(&data_dir, &["status"]);
    assert_eq!(status["life"]["reasons"][0]["part"], "isolation");
    answer(&data_dir, &["transfer", status["address"].as_str().unwrap(), "1"]);
    for command in ["status", "doctor"] {
        let said = text(&run(&data_dir, &[command]).stdout);
        assert!(said.contains("restart it without --isolated"), "{said}");
    }
    drop(node);

    assert_eq!(outside.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    assert!(!target.exists());
    for (name, content) in stored {
        assert_eq!(fs::read_to_string(data_dir.join(name)).unwrap(), content);
    }

    fs::create_dir(&target).unwrap();
    fs::write(target.join("of the original"), "").unwrap();
    let record = data_dir.join("game-backups.other");
    assert!(!record.exists());
    fs::write(record, target.to_str().unwrap()).unwrap();
    Process::spawn_ready(&mut command(&data_dir, &["node", "--isolated"])).stop(Signal::TERM);
    assert_eq!(fs::read_dir(&target).unwrap().count(), 1);

    let join = run(&data_dir, &["join", "ticket", "--isolated"]);
    assert!(text(&join.stderr).contains("remove `isolated`"), "{}", text(&join.stderr));
}
