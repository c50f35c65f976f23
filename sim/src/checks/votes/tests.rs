//! Evaluates the proof's table of cases. `protocol/proof/interpreter.py` describes its notation.

use bitcraps_protocol::block::{Closing, Height};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::{Hash, List};

use super::guards::MIN_JUMP;
use super::*;
use crate::checks::shares::Shares;

const CASES: &str = include_str!("../../../../protocol/proof/cases.txt");
const ROOT: &str = "0";
const VOTER: ValidatorIndex = ValidatorIndex(0);
const QUORUM: usize = 3;

/// The checks of one of four validators.
struct Case {
    votes: Votes,
    shares: Shares,
    last_cast: Option<Vote>,
}

impl Case {
    fn after(history: &str) -> Self {
        let mut case = Self {
            votes: Votes::new(block(ROOT), QUORUM),
            shares: Shares::new(4, 0, QUORUM),
            last_cast: None,
        };
        for step in history.split(';') {
            case.take(step);
        }
        case
    }

    /// Takes a step, and returns the rules that it breaks.
    fn take(&mut self, step: &str) -> SortedSet<&'static str> {
        let words: Vec<&str> = step.split_whitespace().collect();
        let mut broken = SortedSet::new();
        match words[..] {
            [] => {}
            ["lose"] => self.votes.lose(VOTER),
            ["recover", maximum] => self.votes.recover(VOTER, view(maximum)),
            ["notarization", path] => self.certify(&["notarize", path]),
            ["nullification", of, highest] => self.certify(&["nullify", of, highest]),
            ["finalization", path] => {
                path.split('/').for_each(|it| self.shares.finalized(0, view(it)));
            }
            ["cast", ..] => self.last_cast = Some(self.vote(&words[1..])),
            ["send"] => {
                let verdict = self.votes.seen(&self.last_cast.unwrap(), true);
                broken.extend(verdict.err().map(|_| "S5-send"));
            }
            ["share", path] => {
                let verdict = self.shares.given(0, view(path), None);
                broken.extend(verdict.err().into_iter().flat_map(|_| ["R1", "R2"]));
            }
            _ => {
                let vote = self.vote(&words);
                let ballot = self.votes.ballots.entry(VOTER).or_default();
                let rules = ballot.broken_by(vote.statement, &self.votes.facts);
                assert_eq!(self.votes.durable(vote).is_ok(), rules.is_empty());
                broken.extend(rules.iter().map(|(name, _)| name));
                self.shares.promised(0, &vote);
                self.last_cast = Some(vote);
            }
        }
        broken
    }

    fn certify(&mut self, words: &[&str]) {
        let statement = self.vote(words).statement;
        (0..QUORUM).for_each(|_| self.votes.facts.count(statement));
    }

    fn vote(&mut self, words: &[&str]) -> Vote {
        let statement = match *words {
            ["notarize", path] => {
                let Parent { view, hash } = block(path);
                self.votes.facts.add_block(hash, block(parent(path)), closing(path));
                Statement::Notarize { view, block: hash, time: BlockTime(0) }
            }
            ["finalize", path] => Statement::Finalize { view: view(path), block: block(path).hash },
            ["nullify", of, highest] => {
                Statement::Nullify { view: view(of), highest: view(highest) }
            }
            ["jump", to, highest] => {
                Statement::Nullify { view: View(view(to).0 + MIN_JUMP), highest: view(highest) }
            }
            _ => panic!("unknown step {words:?}"),
        };
        Vote { voter: VOTER, statement, signature: Signature([0; 64]) }
    }
}

fn view(path: &str) -> View {
    View(path.rsplit('/').next().unwrap().trim_end_matches(char::is_alphabetic).parse().unwrap())
}

fn block(path: &str) -> Parent {
    Parent { view: view(path), hash: Hash(blake3::hash(path.as_bytes()).into()) }
}

fn parent(path: &str) -> &str {
    path.rsplit_once('/').map_or(ROOT, |(parent, _)| parent)
}

fn closing(path: &str) -> Option<Closing> {
    let variant = path.chars().last().filter(|it| "xyz".contains(*it))?;
    let last = closing(parent(path)).map_or_else(|| block(parent(path)), |it| it.last);
    Some(Closing {
        last: if variant == 'z' { block(ROOT) } else { last },
        height: Height(0),
        epoch: Epoch(1),
        rules: variant.into(),
        validators: List::new(Vec::new()).unwrap(),
    })
}

#[test]
fn the_guards_agree_with_those_of_the_proof() {
    for line in CASES.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let [history, step, expected] = line.split('|').collect::<Vec<_>>()[..] else {
            panic!("a case has three columns: {line}");
        };
        assert_eq!(
            Case::after(history).take(step),
            expected.split_whitespace().collect(),
            "{line}"
        );
    }
}

#[test]
fn a_lost_vote_may_be_retransmitted_but_its_view_gets_no_new_one() {
    // The recovery's own bar is too low.
    let mut case = Case::after("nullify 5 4; lose; recover 1; notarization 5; notarization 6");
    assert_eq!(case.take("send"), SortedSet::new());
    assert_eq!(case.take("finalize 5"), SortedSet::from(["amnesia-vote"]));
    assert_eq!(case.take("finalize 6"), SortedSet::new());
}
