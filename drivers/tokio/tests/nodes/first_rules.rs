//! Founders who name the first rules, disagree about them, or have created two networks.

use std::fs;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Stdio;

use crate::cli::blocking::{answer, command, json, run};
use crate::cli::text;
use crate::cluster::{block_until, free_place};
use crate::http::blocking_get;
use crate::process::Process;

fn start(home: &Path, flags: &[&str]) -> Process {
    Process::spawn_ready(command(home, &["node", "--lan", "off"]).args(flags))
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn two_founders_reach_the_named_rules_by_following_the_advice() {
    let directory = tempfile::tempdir().unwrap();
    let [anna, ben, moved] = ["anna", "ben", "moved"].map(|name| directory.path().join(name));
    let [one, two] = [&anna, &ben].map(|home| answer(home, &["key", "card"]));
    let new = ["network", "new", "--validator", &one, "--validator", &two, "--first-rules", "4"];
    assert!(answer(&anna, &new).contains("node --genesis FILE --first-rules 4"));
    answer(&ben, &[&new[..], &["--name", "second"]].concat());
    let at = free_place();
    let _anna = start(&anna, &["--listen", &at]);
    let status = answer(&anna, &["status"]);
    assert!(status.contains("the same genesis"), "{status}");
    assert!(!status.contains("successor") && !status.contains("upgrade"), "{status}");

    let genesis = anna.join("genesis");
    let joining = ["--genesis", genesis.to_str().unwrap(), "--listen", "off", "--peers", &at];
    let refusal = text(&run(&ben, &[&["node"], &joining[..]].concat()).stderr);
    assert!(refusal.contains("take your key along"), "{refusal}");
    fs::create_dir(&moved).unwrap();
    fs::copy(ben.join("identity"), moved.join("identity")).unwrap();
    let flags = ["--accept-lost-journal", "--first-rules", "5"];
    let dissenter = start(&moved, &[&joining[..], &flags[..]].concat());
    block_until("the disagreement is named", || {
        (json(&anna, &["status"])["stall"]["cause"] == "first_rules").then_some(())
    });
    block_until("the released alert fires", || {
        let socket = UnixStream::connect(anna.join("api.sock")).unwrap();
        let metrics = blocking_get(socket, "/v1/metrics").unwrap().body.unwrap();
        metrics.contains("bitcraps_stalled{cause=\"other\"} 1").then_some(())
    });
    drop(dissenter);

    let _ben = start(&moved, &[&joining[..], &["--first-rules", "4"]].concat());
    block_until("the first block", || (json(&anna, &["status"])["height"] != 0).then_some(()));
    assert_eq!(json(&anna, &["network", "changes"])["rules"], 4);
}

#[test]
fn host_founds_no_network_without_games_and_awaits_the_upgrade_of_one() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("host");
    let host = ["host", "--listen", "off", "--web", "off", "--lan", "off", "--first-rules", "1"];
    let output = run(&home, &host);
    let said = text(&output.stderr);
    assert!(output.status.code() == Some(2) && said.contains("--first-rules auto"), "{said}");
    assert!(!home.join("first-rules").exists(), "a refused value is remembered");

    answer(&home, &["network", "new", "--validator", &answer(&home, &["key", "card"])]);
    let log = directory.path().join("stderr");
    let stderr = fs::File::create(&log).unwrap();
    let _host = Process::spawn(command(&home, &host).stdout(Stdio::null()).stderr(stderr));
    block_until("the advice", || {
        text(&fs::read(&log).unwrap()).contains("waiting for an upgrade").then_some(())
    });
    block_until("the upgrade", || {
        answer(&home, &["network", "upgrade"]).contains("nothing to upgrade").then_some(())
    });
}
