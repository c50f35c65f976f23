//! Options that name an output file keep a file of another kind.

use std::fs;

use crate::cli::blocking::{answer, command};
use crate::cli::text;

#[test]
fn outputs_replace_only_their_own_kind_without_a_copy() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    let card = answer(&at("node"), &["key", "card"]);
    let card = card.split_whitespace().max_by_key(|word| word.len()).unwrap();
    for (line, name) in [
        ("bugreport --out report", "report"),
        ("hand simulate knockout --hands 10 --svg chart", "chart"),
        (&format!("network new --validator {card} --out network"), "network"),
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
fn output_is_written_with_a_warning_if_no_copy_can_be_made() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    // The name leaves no room for `.bak`, which stops even root.
    let name = "a".repeat(255);
    fs::write(at(&name), "placeholder").unwrap();
    let line = ["hand", "simulate", "knockout", "--hands", "10", "--svg", &name];
    let mut command = command(&at("node"), &line);
    let output = command.current_dir(&directory).env("TMPDIR", at("missing")).output().unwrap();
    let said = text(&output.stderr);
    assert!(output.status.success() && said.contains("cannot be copied first"), "{said}");
    assert!(fs::read_to_string(at(&name)).unwrap().contains("<svg"));
}

#[test]
fn file_that_cannot_be_copied_is_renamed() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    let card = answer(&at("node"), &["key", "card"]);
    let card = card.split_whitespace().max_by_key(|word| word.len()).unwrap();
    let notes = "an hour of work".repeat(100_000);
    fs::write(at("network"), &notes).unwrap();
    let program =
        command(&at("node"), &["network", "new", "--validator", card, "--out", "network"]);
    // The limit on file sizes leaves room for the genesis, but not for the copy.
    let output = std::process::Command::new("/bin/sh")
        .env_clear()
        .args(["-c", "trap '' XFSZ; ulimit -f 100; exec \"$@\"", "sh"])
        .arg(program.get_program())
        .args(program.get_args())
        .current_dir(&directory)
        .output()
        .unwrap();
    let said = text(&output.stderr);
    assert!(output.status.success() && said.contains("network.bak"), "{said}");
    assert!(fs::read_to_string(at("network.bak")).unwrap() == notes);
    assert!(fs::read(at("network")).unwrap().len() < notes.len());
}
