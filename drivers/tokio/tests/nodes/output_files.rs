//! Options that name an output file keep a file of another kind.

use std::fs;

use crate::cli::blocking::{answer, command};
use crate::cli::text;

#[test]
fn outputs_replace_only_their_own_kind_without_a_copy() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    for (line, name) in [
        ("bugreport --out report", "report"),
        ("hand simulate knockout --hands 10 --svg chart", "chart"),
        ("export-page .", "main.js"),
        ("man --out .", "bitcraps-table-open.1"),
    ] {
        fs::write(at(name), "an hour of work").unwrap();
        for warnings in [1, 0] {
            let mut command = command(&at("node"), &Vec::from_iter(line.split(' ')));
            let output = command.current_dir(&directory).output().unwrap();
            let said = text(&output.stderr);
            assert!(output.status.success(), "{line}: {said}");
            assert_eq!(said.matches(".bak").count(), warnings, "{line}: {said}");
        }
        assert_eq!(fs::read_to_string(at(&format!("{name}.bak"))).unwrap(), "an hour of work");
    }
}

#[test]
fn a_new_network_keeps_the_genesis_that_it_replaces() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    let card = answer(&at("node"), &["key", "card"]);
    let card = card.split_whitespace().max_by_key(|word| word.len()).unwrap();
    let out = at("network").display().to_string();
    let found = || {
        answer(&at("node"), &["network", "new", "--validator", card, "--out", &out]);
        fs::read(&out).unwrap()
    };
    let (first, second) = (found(), found());
    assert!(first != second && fs::read(at("network.bak")).unwrap() == first);
}

#[test]
fn file_that_cannot_be_copied_stops_the_command() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    // The name leaves no room for `.bak`, which stops even root.
    let name = "a".repeat(255);
    fs::write(at(&name), "an hour of work").unwrap();
    let line = ["hand", "simulate", "knockout", "--hands", "10", "--svg", &name];
    let output = command(&at("node"), &line).current_dir(&directory).output().unwrap();
    let said = text(&output.stderr);
    assert!(!output.status.success() && said.contains("cannot be copied first"), "{said}");
    assert_eq!(fs::read_to_string(at(&name)).unwrap(), "an hour of work");
}
