//! The README's walk-through with the real program: two validators on two data directories, a
//! friend who joins by ticket, plays and leaves.

use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::process::Signal;
use serde_json::Value;

use crate::cli::blocking::{answer, command, json, run};
use crate::cli::{BITCRAPS, text};
use crate::cluster::{block_until, free_place};
use crate::process::Process;

/// Starts a node that logs only warnings, and waits until it is ready.
pub(crate) fn start_node(data_dir: &Path, arguments: &[&str]) -> Process {
    Process::spawn_ready(command(data_dir, arguments).args(["--log", "warn"]))
}

/// Waits until a node of a new network has the newest rules and knows their dice key.
pub(crate) fn wait_for_first_upgrade(data_dir: &Path) {
    block_until("epoch 1 has a dice key", || {
        let status = json(data_dir, &["status"]);
        status["dice"]["version"].as_u64().filter(|_| status["epoch"] == 1)
    });
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn two_friends_make_a_network_and_a_third_joins_plays_and_leaves() {
    let directory = tempfile::tempdir().unwrap();
    let home = |name: &str| -> PathBuf { directory.path().join(name) };
    let (alice, bob, carol) = (home("alice"), home("bob"), home("carol"));
    let (alice_card, bob_card) = (answer(&alice, &["key", "card"]), answer(&bob, &["key", "card"]));
    let new = ["network", "new", "--name", "friends", "--validator"];
    let made = run(&alice, &[&new[..], &[&alice_card, "--validator", &bob_card]].concat());
    assert!(made.status.success());
    assert!(text(&made.stderr).contains("a network of 2 tolerates no faulty validator"));

    let (alice_place, bob_place) = (free_place(), free_place());
    let alice_node = start_node(&alice, &["node", "--listen", &alice_place]);
    let genesis = alice.join("genesis").display().to_string();
    let bob_flags =
        ["node", "--listen", &bob_place, "--genesis", &genesis, "--peers", &alice_place];
    let bob_node = start_node(&bob, &bob_flags);

    // The house does not throw, however busy the machine is.
    let rules = home("rules.json").display().to_string();
    std::fs::write(&rules, r#"{"shooter_ms": 3600000}"#).unwrap();
    let open = ["table", "open", "kitchen", "20000", "--betting-time", "0", "--rules", &rules];
    let opened = json(&alice, &open);
    assert_eq!((&opened["state"], &opened["table"]), (&"final".into(), &1.into()));
    let ticket = answer(&alice, &["invite", "--chips", "500", "--table", "1"]);

    let carol_node = start_node(&carol, &["join", &ticket, "--listen", "127.0.0.1:0"]);
    assert!(carol_node.lines.contains(&"received 500 chips".to_owned()), "{:?}", carol_node.lines);
    let status = json(&carol, &["status"]);
    assert_eq!((&status["name"], &status["validator"]), (&"friends".into(), &Value::Null));
    assert!(answer(&carol, &["table", "list"]).contains("kitchen"));
    answer(&carol, &["sit", "1"]);
    let told = answer(&carol, &["bet", "1", "pass", "10"]);
    assert!(told.starts_with("10 more on pass, final in block "), "{told}");
    assert_eq!(json(&carol, &["balance"])["balance"], 490);
    for change in [
        &["bet", "1", "place:6", "12"][..],
        &["on", "1", "place:6"],
        &["down", "1", "place:6", "6"],
        &["off", "1", "place:6"],
    ] {
        assert!(answer(&carol, change).contains("final in block "), "{change:?}");
    }
    assert_eq!(json(&carol, &["balance"])["balance"], 484);
    answer(&alice, &["table", "fund", "1", "500"]);
    answer(&alice, &["table", "draw", "1", "100"]);
    let refused = run(&carol, &["table", "draw", "1", "1"]);
    assert!(text(&refused.stderr).contains("only the table's owner may do this"));
    assert_eq!(run(&carol, &["pass-dice", "1"]).status.code(), Some(1), "to nobody else");
    let shown = answer(&carol, &["table", "show", "1"]);
    assert!(shown.contains("you: pass 10, place:6 6 (off)"), "{shown}");
    let odds = answer(&carol, &["table", "odds", "1"]);
    assert!(odds.contains("1.414 %  7/495             pass\n"), "{odds}");
    let shown = json(&carol, &["table", "show", "1"]);
    assert_eq!((&shown["bank"], &shown["odds"][0]["bet"]), (&20_400.into(), &"pass".into()));
    let rolled = json(&carol, &["roll", "1"]);
    let dice = rolled["dice"].as_array().unwrap();
    assert!(dice.iter().all(|die| (1..=6).contains(&die.as_u64().unwrap())));

    // Refusals are answers: exit code 1, and nothing has moved.
    let refused = run(&carol, &["bet", "1", "pass", "1000000"]);
    assert_eq!(refused.status.code(), Some(1));
    let refused = run(&carol, &["bet", "1", "pass", "1", "--round", "99"]);
    assert_eq!(refused.status.code(), Some(1));

    let own = status["address"].as_str().unwrap();
    answer(&alice, &["transfer", own, "7"]);
    answer(&carol, &["stand", "1"]);
    assert!(answer(&carol, &["table", "show", "1"]).contains("kitchen"));

    let exported = answer(&carol, &["hand", "export", "1"]);
    let steps: Vec<Value> =
        exported.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!((&steps[0]["bank"], &steps[0]["table"]), (&20_000.into(), &1.into()), "{exported}");
    assert_eq!(steps[1]["dice"], rolled["dice"], "{exported}");
    assert_eq!(steps[2]["do"][0]["op"], "stand", "place:6 was off and stayed: {exported}");
    assert_eq!(run(&carol, &["hand", "export", "7"]).status.code(), Some(1));

    // A second reader of the ticket joins, but the chips are gone.
    let dave = home("dave");
    let dave_node = start_node(&dave, &["join", &ticket, "--listen", "127.0.0.1:0"]);
    let taken = "someone else has already redeemed this ticket's chips".to_owned();
    assert!(dave_node.lines.contains(&taken), "{:?}", dave_node.lines);

    assert_eq!(dave_node.stop(Signal::INT).code(), Some(0));
    assert_eq!(carol_node.stop(Signal::TERM).code(), Some(0));
    // Starting with a used ticket gives a notice, even on a node that has no record of it.
    for day in 0..2 {
        let carol_node = start_node(&carol, &["join", &ticket, "--listen", "127.0.0.1:0"]);
        let received = "you have already received this ticket's 500 chips".to_owned();
        assert!(carol_node.lines.contains(&received), "day {day}: {:?}", carol_node.lines);
        assert_eq!(carol_node.stop(Signal::TERM).code(), Some(0));
        std::fs::remove_file(carol.join("received")).unwrap();
    }
    assert_eq!(bob_node.stop(Signal::INT).code(), Some(0));
    assert_eq!(alice_node.stop(Signal::TERM).code(), Some(0));
    assert_eq!(run(&alice, &["status"]).status.code(), Some(3));
}

#[test]
fn two_processes_never_share_an_identity() {
    let directory = tempfile::tempdir().unwrap();
    let alone = directory.path().join("alone");
    let card = answer(&alone, &["key", "card"]);
    answer(&alone, &["network", "new", "--validator", &card]);
    let node = start_node(&alone, &["node", "--listen", "127.0.0.1:0"]);
    let second = run(&alone, &["node", "--listen", "127.0.0.1:0"]);
    assert_eq!(second.status.code(), Some(4), "{}", text(&second.stderr));
    assert_eq!(node.stop(Signal::TERM).code(), Some(0));
}

#[test]
fn invalid_configuration_fails_before_creating_files() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = directory.path().join("none");
    let mut command = command(&data_dir, &["node", "--api", "192.0.2.1:80"]);
    let output = command.env("BITCRAPS_LISTEN", "here").env("BITCRAPS_PEER", "x").output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(
        text(&output.stderr),
        "error: BITCRAPS_PEER: no such setting; did you mean BITCRAPS_PEERS?\n\
         listen: \"here\" is neither IP:PORT nor off (from the environment)\n\
         api: \"192.0.2.1:80\" is not a loopback address (from the command line)\n"
    );
    assert!(!data_dir.exists());
}

#[test]
fn a_whole_network_plays_in_one_command_inside_one_process_and_in_many() {
    for processes in [false, true] {
        let mut command = Command::new(BITCRAPS);
        command.env_clear().args(["dev", "--nodes", "4", "--bots", "4", "--rolls", "5", "--json"]);
        if processes {
            command.arg("--processes");
        }
        let output = command.output().unwrap();
        let (out, err) = (text(&output.stdout), text(&output.stderr));
        assert!(output.status.success(), "{out}{err}");
        let report: Value = serde_json::from_str(&out).unwrap();
        assert!(report["rolls"].as_u64() >= Some(5), "{out}");
        assert_eq!(report["roots_equal"], true, "{out}");
        for bytes in ["sent", "journal"].map(|it| &report["figures"]["bytes_per_block"][it]) {
            assert!((500..50_000).contains(&bytes.as_u64().unwrap()), "{out}");
        }
        let is_debug =
            BITCRAPS.ends_with("/debug/bitcraps") || BITCRAPS.ends_with("/full/bitcraps");
        assert_eq!(report["figures"]["debug_build"], is_debug, "{out}");
        assert_eq!(report["chips_conserved"], true, "{out}");
        assert_eq!(report["problems"], serde_json::json!([]), "{out}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn clients_of_a_host_are_told_the_truth_across_a_power_cut() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut command = Command::new(BITCRAPS);
    command.env_clear().args(["dev", "--processes", "--clients", "--host", "--json"]);
    command.args(["--chaos", "power", "--rounds", "1", "--seed", "1", "--save-history"]);
    let output = command.arg(file.path()).output().unwrap();
    let (out, err) = (text(&output.stdout), text(&output.stderr));
    assert!(output.status.success(), "{out}{err}");
    let report: Value = serde_json::from_str(&out).unwrap();
    assert!(report["acknowledged"].as_u64() >= Some(50), "{out}");
    let history: Value = serde_json::from_slice(&std::fs::read(file.path()).unwrap()).unwrap();
    assert_eq!(history["outages"][0]["fault"], "power");
    for node in ["node-0", "full", "light"] {
        let mut writes = history["writes"].as_array().unwrap().iter();
        assert!(writes.any(|it| it["node"] == node && it["effect"] == "final"), "{node}");
    }
}
