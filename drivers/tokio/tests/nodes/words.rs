//! Commands, tickets and files as people type, paste and save them.

use std::path::Path;

use serde_json::Value;

use crate::cli::blocking::{answer, json, run};
use crate::cli::text;
use crate::support::one_validator;
use crate::walkthrough::start_node;

/// The exit code of wrong usage.
const USAGE: Option<i32> = Some(2);

/// What a command that is typed wrong says.
fn misread(data_dir: &Path, arguments: &[&str]) -> String {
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
    let unknown = misread(&host, &["sit", "kichen"]);
    assert!(unknown.contains("did you mean \"Kitchen\" (table 1)?"), "{unknown}");

    answer(&host, &["sit", "kitchen"]);
    let unclear = misread(&host, &["bet", "kitchen", "place", "6"]);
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
    let number = misread(&host, &["sit", "99999999999"]);
    assert!(number.contains("expected a whole number from 0 to 4294967295"), "{number}");

    let receipt = directory.path().join("receipt").display().to_string();
    answer(&host, &["receipt", "1:1", "--out", &receipt]);
    let header = answer(&host, &["network", "header"]);
    answer(&host, &["verify", &receipt, "--header", &format!("header: {}.", wrapped(&header, 64))]);
    let cut = misread(&host, &["verify", &receipt, "--header", &header[..300]]);
    assert!(cut.contains("incomplete: only its first 300 characters"), "{cut}");

    let ticket = answer(&host, &["invite", "--chips", "50"]);
    let guest = directory.path().join("guest");
    let cut = misread(&guest, &["join", &ticket[..80], "--listen", "127.0.0.1:0"]);
    assert!(cut.contains("incomplete: only its first 80 characters"), "{cut}");
    let pasted = format!("ticket: <{}>.", wrapped(&ticket, 76));
    let _guest = start_node(&guest, &["join", &pasted, "--listen", "127.0.0.1:0", "--lan", "off"]);
    let kept = misread(&guest, &["table", "fund", "kitchen", "5"]);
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
