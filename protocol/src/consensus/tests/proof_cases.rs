//! Evaluates the proof's table of cases on [`Ballot`]. `proof/interpreter.py` describes its notation.

use alloc::vec::Vec;

use crate::block::{ValidatorIndex, View};
use crate::collections::SortedSet;
use crate::consensus::ballot::Ballot;
use crate::consensus::branches::MIN_JUMP;
use crate::consensus::{Statement, Vote};
use crate::identity::Signature;
use crate::time::BlockTime;
use crate::wire::Hash;

const CASES: &str = include_str!("../../../proof/cases.txt");

/// The rules that depend only on a validator's own votes.
const BALLOT_RULES: [&str; 7] = [
    "S1-finalize",
    "S1-notarize",
    "S1-nullify",
    "S1-order",
    "S2-promise",
    "S3-other",
    "S3-promise",
];

fn view(path: &str) -> View {
    View(path.rsplit('/').next().unwrap().trim_end_matches(char::is_alphabetic).parse().unwrap())
}

/// The vote of a step, if it casts one.
fn statement(step: &str) -> Option<Statement> {
    let block = |path: &str| Hash(blake3::hash(path.as_bytes()).into());
    let words: Vec<&str> = step.split_whitespace().skip_while(|word| *word == "cast").collect();
    Some(match words[..] {
        ["notarize", path] => {
            Statement::Notarize { view: view(path), block: block(path), time: BlockTime(0) }
        }
        ["finalize", path] => Statement::Finalize { view: view(path), block: block(path) },
        ["nullify", of, highest] => Statement::Nullify { view: view(of), highest: view(highest) },
        ["jump", to, highest] => {
            Statement::Nullify { view: View(view(to).0 + MIN_JUMP), highest: view(highest) }
        }
        ["notarization" | "nullification" | "finalization", ..]
        | ["recover" | "send" | "share", ..]
        | [] => return None,
        _ => panic!("unknown step {step:?}"),
    })
}

fn ballot_after(history: &str) -> Ballot {
    let mut ballot = Ballot::default();
    let remembered = history.rsplit("lose").next().unwrap();
    let mut current = View(1);
    for statement in remembered.split(';').filter_map(statement) {
        ballot.overtake(current, statement.view());
        current = current.max(statement.view());
        ballot.record(&Vote { voter: ValidatorIndex(0), statement, signature: Signature([0; 64]) });
    }
    ballot
}

#[test]
fn the_ballot_agrees_with_the_guards_of_the_proof() {
    let mut covered = SortedSet::new();
    for line in CASES.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let [history, step, broken] = line.split('|').collect::<Vec<_>>()[..] else {
            panic!("a case has three columns: {line}");
        };
        let Some(vote) = statement(step) else { continue };
        let broken = broken.split_whitespace().find(|rule| BALLOT_RULES.contains(rule));
        covered.extend(broken);
        let mut ballot = ballot_after(history);
        assert_eq!(ballot.allows(&vote), broken.is_none(), "{line}");
        // The model neither prunes nor checkpoints, so these must allow nothing more.
        ballot.settle(View(vote.view().0 - 1));
        let mut resumed = Ballot::default();
        resumed.resume(ballot.cast().clone());
        // A restart only forgoes the finalize votes of overtaken views.
        let is_forgone =
            matches!(vote, Statement::Finalize { view, .. } if ballot.is_overtaken(view));
        if !is_forgone {
            assert_eq!(resumed.allows(&vote), broken.is_none(), "after pruning: {line}");
        }
    }
    assert_eq!(covered, BALLOT_RULES.into());
}
