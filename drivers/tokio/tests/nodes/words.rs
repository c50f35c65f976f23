//! Commands, tickets and files as people type, paste and save them.

use std::path::Path;
use std::process::Stdio;

use serde_json::{Value, json};

use crate::cli::blocking::{answer, command, json, run};
use crate::cli::{BITCRAPS, text};
use crate::http::{request, unix};
use crate::process::Process;
use crate::support::one_validator;
use crate::walkthrough::start_node;

/// The exit code of wrong usage.
const USAGE: Option<i32> = Some(2);

/// Returns the error message of a mistyped command.
fn error(data_dir: &Path, arguments: &[&str]) -> String {
    let output = run(data_dir, arguments);
    let told = text(&output.stderr);
    assert_eq!(output.status.code(), USAGE, "{arguments:?}: {told}{}", text(&output.stdout));
    told
}

/// A text in lines of `width`, as mail programs break it.
fn wrapped(text: &str, width: usize) -> String {
    let lines: Vec<_> = text.as_bytes().chunks(width).map(String::from_utf8_lossy).collect();
    lines.join("\n")
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_host_and_a_guest_type_as_people_do() {
    let directory = tempfile::tempdir().unwrap();
    let (host, _) = one_validator(directory.path());
    let _node = start_node(&host, &["node", "--listen", "127.0.0.1:0", "--lan", "off"]);

    let limits = ["--min", "5", "--max", "$500", "--odds", "10x", "--betting-time", "70"];
    answer(&host, &[&["table", "open", "Kitchen", "20,000"][..], &limits].concat());
    let table = json(&host, &["table", "show", "kitchen"]);
    let rules = &table["rules"];
    assert_eq!((&table["bank"], &rules["limits"]["place"]["min"]), (&20_000.into(), &5.into()));
    assert_eq!(rules["odds"]["six_eight"], "10:1");
    assert_eq!((&rules["window_ms"], &rules["shooter_ms"]), (&70_000.into(), &110_000.into()));
    let unknown = error(&host, &["sit", "kichen"]);
    assert!(unknown.contains("did you mean \"Kitchen\" (table 1)?"), "{unknown}");

    answer(&host, &["sit", "kitchen"]);
    let unclear = error(&host, &["bet", "kitchen", "place", "6"]);
    assert!(unclear.contains("place:6 without an amount"), "{unclear}");
    while json(&host, &["table", "show", "1"])["point"] == Value::Null {
        answer(&host, &["bet", "1", "Pass", "Line", "$10"]);
        answer(&host, &["roll", "1"]);
    }
    answer(&host, &["bet", "1", "odds", "10"]);
    answer(&host, &["down", "1", "odds"]);
    answer(&host, &["bet", "1", "place", "6", "12"]);
    answer(&host, &["off", "1", "place", "six"]);
    let bets = json(&host, &["table", "show", "1"])["bets"].to_string();
    assert!(bets.contains("place:6") && !bets.contains("odds:pass"), "{bets}");
    let point = json(&host, &["table", "show", "1"])["point"].to_string();
    answer(&host, &["down", "1", "place", "6"]);
    answer(&host, &["bet", "1", if matches!(&*point, "6" | "8") { "26" } else { "27" }, "across"]);
    let bets = json(&host, &["table", "show", "1"])["bets"].to_string();
    assert_eq!(bets.matches("place:").count(), 5, "{bets}");
    assert!(!bets.contains(&format!("place:{point}")), "{bets}");
    let number = error(&host, &["sit", "99999999999"]);
    assert!(number.contains("is not in 0..=4294967295"), "{number}");

    let receipt = directory.path().join("receipt").display().to_string();
    answer(&host, &["receipt", "1:1", "--out", &receipt]);
    let header = answer(&host, &["network", "header"]);
    answer(&host, &["verify", &receipt, "--header", &format!("header: {}.", wrapped(&header, 64))]);
    let cut = error(&host, &["verify", &receipt, "--header", &header[..300]]);
    assert!(cut.contains("incomplete: only its first 300 characters"), "{cut}");

    let ticket = answer(&host, &["invite", "--chips", "50"]);
    let guest = directory.path().join("guest");
    let cut = error(&guest, &["join", &ticket[..80], "--listen", "127.0.0.1:0"]);
    assert!(cut.contains("incomplete: only its first 80 characters"), "{cut}");
    let pasted = format!("ticket: <{}>.", wrapped(&ticket, 76));
    let _guest = start_node(&guest, &["join", &pasted, "--listen", "127.0.0.1:0", "--lan", "off"]);
    let kept = error(&guest, &["table", "fund", "kitchen", "5"]);
    assert!(kept.contains("--gift"), "{kept}");
    answer(&guest, &["table", "fund", "kitchen", "5", "--gift"]);
}

#[test]
fn odds_show_only_stakes_that_a_table_takes() {
    let directory = tempfile::tempdir().unwrap();
    let rules = directory.path().join("house.json");
    let place = r#"{"limits":{"place":{"min":25,"max":1000}}}"#;
    let units = place.encode_utf16().flat_map(u16::to_le_bytes);
    std::fs::write(&rules, [0xff, 0xfe].into_iter().chain(units).collect::<Vec<u8>>()).unwrap();
    let rules = rules.display().to_string();
    let view = json(directory.path(), &["odds", "place", "6", "--rules", &rules]);
    let stakes = ["unit", "minimum", "possible_stake"].map(|field| view[field].as_u64());
    assert_eq!(stakes, [Some(6), Some(30), Some(30)]);
    let shown = answer(directory.path(), &["odds", "place", "6", "--rules", &rules]);
    assert!(shown.contains("\na stake of 30 costs 30\n"), "{shown}");
    let shown = answer(directory.path(), &["odds", "Hop", "6-4", "--rules", "crapless"]);
    assert!(shown.starts_with("hop:4-6: "), "{shown}");
}

#[test]
fn offline_commands_need_no_home_and_an_empty_hand_file_warns() {
    let stderr = |arguments: &[&str]| {
        let mut command = std::process::Command::new(BITCRAPS);
        for name in ["HOME", "XDG_DATA_HOME", "BITCRAPS_DATA_DIR"] {
            command.env_remove(name);
        }
        let output = command.args(arguments).stdin(Stdio::null()).output().unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", text(&output.stderr));
        text(&output.stderr)
    };
    stderr(&["odds", "pass"]);
    stderr(&["hand", "simulate", "iron cross", "--hands", "50"]);
    assert!(stderr(&["hand", "play", "-"]).contains("warning: nothing was played"));
}

#[test]
fn a_bankroll_below_the_first_bet_never_reaches_the_goal() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("strategy");
    std::fs::write(&path, "pass 10\nwin goal 10").unwrap();
    let simulate = |flags: &str| {
        let mut arguments = vec!["hand", "simulate", path.to_str().unwrap()];
        arguments.extend("--hands 500 --seed 1 --bankroll 9".split(' '));
        arguments.extend(flags.split_whitespace());
        answer(directory.path(), &arguments)
    };
    assert!(simulate("").contains(" 0.0 % of sessions reached the win goal before going broke"));
    let report: Value = serde_json::from_str(&simulate("--json")).unwrap();
    assert_eq!(report["goal_before_ruin_percent"]["value"], json!(0.0));
    assert_eq!(report["stops"]["win_goal_before_ruin"], 0);
    assert!(report["stops"]["win_goal"].as_u64() > Some(0));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn commands_default_to_the_table_of_the_seat_or_the_only_one() {
    let directory = tempfile::tempdir().unwrap();
    let (home, _) = one_validator(directory.path());
    let runs = |line: &str| answer(&home, &Vec::from_iter(line.split(' ')));
    let refuses = |line: &str| error(&home, &Vec::from_iter(line.split(' ')));
    refuses("bet 1 pass 0");
    assert_eq!(run(&home, &["bet", "kitchen", "pass", "10"]).status.code(), Some(3));
    let _node = start_node(&home, &["node", "--listen", "127.0.0.1:0", "--lan", "off"]);
    assert!(refuses("sit").contains("no table is open"));

    runs("table open kitchen 20000 --betting-time 0");
    for line in ["table close", "table draw 5", "table fund 5", "bet 1 pass"] {
        refuses(line);
    }
    runs("sit");
    runs("table open porch 20000 --betting-time 0");
    runs("sit porch");
    let several = "you sit at several tables: name one after the command, such as 1 (\"kitchen\")";
    assert!(refuses("stand").contains(several) && refuses("bet pass 10").contains(several));
    runs("stand 1");
    runs("table open hard 1000");

    for line in ["bet pass 10", "bet hard 8 5", "off hard 8", "on hard 8", "down hard 8 2"] {
        runs(line);
    }
    runs("table close 3");
    assert!(refuses("bet 3 field").contains("at table 3, play has ended"));
    runs("bet 2 3 field");
    let unambiguous = run(&home, &["bet", "4", "field"]);
    assert_eq!((unambiguous.status.code(), &*text(&unambiguous.stderr)), (Some(0), ""));
    let table = json(&home, &["table", "show"]);
    assert_eq!((&table["id"], &table["seat"]["on_table"]), (&json!(2), &json!(20)));
    runs("roll");
    runs("chat 2 hello");
    assert_eq!(runs("chat"), "you: hello");
    assert!(runs("table stats").starts_with("table 2: 1 roll in"));
    assert_eq!(runs("hand export"), runs("hand export 2"));
    runs("receipt 1 --json");
    runs("table open attic 1000");
    for line in ["bet place 4 5", "off 4", "down 4"] {
        runs(line);
    }
    runs("stand");
    assert!(refuses("sit").contains("several tables are open, and you sit at none"));
}

#[tokio::test]
async fn input_with_two_meanings_is_refused_and_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let (host, _) = one_validator(directory.path());
    let arguments = ["node", "--listen", "127.0.0.1:0", "--lan", "off", "--log", "warn"];
    let _node = Process::spawn_ready(&mut command(&host, &arguments));
    for (name, content) in [
        ("rules", r#"{"limits": {"field": {"max": 5.000}}}"#),
        ("hand", "/* later\n{\"bankroll\": 9}"),
        ("crapless", "{}"),
        ("knockout", "field 5"),
    ] {
        std::fs::write(directory.path().join(name), content).unwrap();
    }
    let run = |line: &str| {
        let arguments: Vec<&str> = line.split(' ').collect();
        command(&host, &arguments).current_dir(directory.path()).output().unwrap()
    };
    for line in ["table open hard 9000", "sit", "hand simulate ./knockout --hands 50"] {
        assert!(run(line).status.success(), "{line}");
    }
    let nonce = || json(&host, &["balance"])["nonce"].as_u64().unwrap();
    let before = nonce();

    for (line, advice) in [
        ("table open second 1000 --rules rules", "5.000 could be 5 or 5000"),
        ("table open second 1000 --rules crapless", "write ./crapless for the file"),
        ("table open second 1000 --odds 2-1/2x", "2.5x, or like 1-2-3x"),
        ("bet no 4 41", "\"lay 4\""),
        ("bet 1 10 5", "\"5 on the 10\" or \"10 on the 5\""),
        ("bet hard 8 12", "\"1 8 12\" or \"1 hard 8 12\""),
        ("odds no 4", "\"no:4\""),
        ("odds pass --log verbose", "is not a level"),
        ("hand play hand", "this comment is not closed"),
        ("hand simulate knockout --hands 50", "write ./knockout for the file"),
        ("node --session-timeout 120", "write 120s, 120m or 120h"),
    ] {
        let output = run(line);
        let stderr = text(&output.stderr);
        assert!(output.status.code() == Some(2) && stderr.contains(advice), "{line}: {stderr}");
    }
    for (operation, advice) in [
        (r#""open_table", "name": "b", "bank": 500.000"#, "could be 500 or 500000"),
        (r#""open_table", "name": "b", "bank": 9, "rules": {"odds": 2, "odds": 5}"#, "repeated"),
        (r#""bet", "table": 1, "round": 1, "bet": "no 4", "amount": 41"#, "could be a lay"),
    ] {
        let body = format!(r#"{{"operation": {{"type": {operation}}}, "wait": true}}"#);
        let request = request("POST /v1/transactions", "Content-Type: application/json\r\n", &body);
        let (status, response) = unix(&host.join("api.sock"), &request).await;
        assert!(status == 400 && response.to_string().contains(advice), "{response}");
    }
    assert_eq!(nonce(), before);
}
