use std::fs::{self, File};

use super::*;
use crate::files;

/// Returns every outcome of `work` on a directory with the file `a`, except the torn ones. Each is
/// the number of acknowledgements, followed by the files.
fn outcomes(work: impl FnOnce(&Path, &mut Trace)) -> Vec<String> {
    let (_parent, root, mut trace) = traced();
    trace.record(|trace| work(&root, trace));
    let mut outcomes = SortedSet::new();
    for Crash { state, acknowledged } in trace.crashes(usize::MAX, None).unwrap() {
        if !state.0.values().any(|item| matches!(item, state::Item::Torn { .. })) {
            state.write_to(&root).unwrap();
            let file = |name| format!(" {name}={}", fs::read_to_string(root.join(name)).unwrap());
            let files: String = recorder::walk(&root).unwrap().keys().map(file).collect();
            outcomes.insert(format!("{acknowledged}{files}"));
        }
    }
    outcomes.into_iter().collect()
}

fn traced() -> (tempfile::TempDir, PathBuf, Trace) {
    let parent = tempfile::tempdir().unwrap();
    let root = parent.path().join("root");
    fs::create_dir(&root).unwrap();
    fs::write(root.join("a"), "x").unwrap();
    let trace = Trace::begin(&root).unwrap();
    (parent, root, trace)
}

#[test]
fn unsynced_data_is_missing_zeroed_or_complete() {
    let found = outcomes(|root, _| fs::write(root.join("a"), "xy").unwrap());
    assert_eq!(found, ["0 a=x", "0 a=x\0", "0 a=xy"]);
}

#[test]
fn syncing_a_file_does_not_sync_its_name() {
    let found = outcomes(|root, trace| {
        fs::write(root.join("b"), "y").unwrap();
        files::sync_data(&File::open(root.join("b")).unwrap()).unwrap();
        trace.acknowledge().unwrap();
    });
    assert_eq!(found, ["0 a=x b=", "0 a=x b=\0", "1 a=x", "1 a=x b=y"]);
}

#[test]
fn changes_of_different_names_are_independent() {
    let found = outcomes(|root, _| {
        File::create(root.join("b")).unwrap();
        fs::remove_file(root.join("a")).unwrap();
    });
    assert_eq!(found, ["0", "0 a=x", "0 a=x b=", "0 b="]);
}

#[test]
fn whole_file_is_old_or_new_and_then_durable() {
    let found = outcomes(|root, trace| {
        files::create_whole(&root.join("a"), b"y").unwrap();
        trace.acknowledge().unwrap();
    });
    let unfinished = ["0 a=x a.unfinished=", "0 a=x a.unfinished=\0", "0 a=x a.unfinished=y"];
    assert_eq!(found, [&["0 a=x"][..], &unfinished, &["1 a=y"]].concat());
}

#[test]
fn comparison_finds_what_the_model_rules_out() {
    for (left, is_possible) in [("x\0z", true), ("xy", true), ("\0yz", false), ("", false)] {
        let (_parent, root, mut trace) = traced();
        fs::write(root.join("a"), "xyz").unwrap();
        let paths = trace.compare(|| fs::write(root.join("a"), left).unwrap()).unwrap();
        assert_eq!(paths.is_empty(), is_possible, "{left:?}");
    }
    let (_parent, root, mut trace) = traced();
    let paths = trace.compare(|| fs::rename(root.join("a"), root.join("b")).unwrap()).unwrap();
    assert_eq!(paths, ["a", "b"].map(PathBuf::from));
}
