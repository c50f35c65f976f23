//! Parses the conditions before a line's colon.

use bitcraps_protocol::craps::Number;

use super::super::calls::amount;
use super::super::part::{Condition, Phase, Test};

/// The accepted spellings of each phase.
const PHASES: [(&str, Phase); 9] = [
    ("come-out", Phase::ComeOut),
    ("come out", Phase::ComeOut),
    ("comeout", Phase::ComeOut),
    ("on the come-out", Phase::ComeOut),
    ("no point", Phase::ComeOut),
    ("point", Phase::Point),
    ("with a point", Phase::Point),
    ("point on", Phase::Point),
    ("always", Phase::Open),
];

/// The first words of conditions with which no bet can start.
const KEYWORDS: [&str; 7] = ["after", "before", "ahead", "not", "point", "if", "when"];

const EXAMPLES: &str = "come-out, point, point 6 or 8, after 3 rolls, before 2 hits or ahead 50";

/// Splits a line into its phase, its other conditions and the rest.
pub(super) fn split(line: &str) -> Result<(Phase, Vec<Condition>, &str), String> {
    let none = Ok((Phase::Open, Vec::new(), line));
    let Some((before, rest)) = line.split_once(':') else { return none };
    let before = before.to_lowercase().replace(" and ", ", ");
    let (mut when, mut only) = (Phase::Open, Vec::new());
    for (index, text) in super::pieces(&before).enumerate() {
        let phase = match (PHASES.iter().find(|(name, _)| *name == text), condition(text)) {
            (Some((_, phase)), _) => *phase,
            (None, Some(condition)) => {
                let has_point = matches!(condition.test, Test::PointIn(_));
                only.push(condition);
                if has_point { Phase::Point } else { Phase::Open }
            }
            // The colon belongs to a bet, such as `place:6`.
            (None, None) if index == 0 && !is_keyword(text) => return none,
            (None, None) => {
                return Err(format!("{text:?} is not a condition: write one such as {EXAMPLES}"));
            }
        };
        if when != Phase::Open && phase != Phase::Open && phase != when {
            return Err("there is no point on the come-out: remove one of the two".into());
        }
        if phase != Phase::Open {
            when = phase;
        }
    }
    if super::pieces(&before).next().is_none() { none } else { Ok((when, only, rest)) }
}

/// Adds a hint to `reason` if the line seems to start with an unknown condition.
pub(super) fn hinted(line: &str, reason: String) -> String {
    match line.split_once(": ") {
        Some((time, _)) if !time.contains(|symbol: char| symbol.is_ascii_digit()) => {
            format!("{reason}; before the colon, expected a condition such as {EXAMPLES}")
        }
        _ => reason,
    }
}

/// Parses a count such as `3 rolls`.
pub(super) fn count(words: &[&str]) -> Option<Test> {
    let [number, unit] = words else { return None };
    let number = number.parse().ok()?;
    match unit.strip_suffix('s').unwrap_or(unit) {
        "roll" => Some(Test::Rolls(number)),
        "hit" => Some(Test::Hits(number)),
        "point" => Some(Test::Points(number)),
        _ => None,
    }
}

fn is_keyword(text: &str) -> bool {
    text.split_whitespace().next().is_some_and(|word| KEYWORDS.contains(&word))
}

fn condition(text: &str) -> Option<Condition> {
    let is_filler = |word: &&str| matches!(*word, "if" | "when" | "is" | "by" | "the");
    let mut words: Vec<&str> = text.split_whitespace().filter(|word| !is_filler(word)).collect();
    let not = words.iter().take(2).position(|word| *word == "not");
    let mut is_negated = not.map(|at| words.remove(at)).is_some();
    let test = match &words[..] {
        ["after", rest @ ..] => count(rest)?,
        ["before", rest @ ..] => {
            is_negated = !is_negated;
            count(rest)?
        }
        ["ahead", chips] => Test::Ahead(amount(chips).ok()?),
        ["behind", chips] => Test::Behind(amount(chips).ok()?),
        ["point", numbers @ ..] => {
            let numbers = numbers.iter().flat_map(|word| word.split(','));
            let numbers = numbers.filter(|word| *word != "or");
            let numbers = numbers.map(|word| word.parse().ok()).collect::<Option<Vec<Number>>>();
            Test::PointIn(numbers.filter(|numbers| !numbers.is_empty())?)
        }
        _ => return None,
    };
    Some(Condition { test, is_negated })
}
