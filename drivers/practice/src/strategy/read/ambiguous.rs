//! Finds the lines of a strategy that have another plausible meaning. Nothing here affects play.

use std::mem::discriminant;
use std::ops::Range;

use bitcraps_api::ambiguity::{self, read_as};
use bitcraps_protocol::craps::{Bet, Chips, Number};

use super::super::part::{Flat, Part, Step, Steps, Wager};
use super::options::{BetOption, Change};

/// The marks of comments in other formats. The bet parser skips them like any punctuation.
const COMMENT_MARKS: [&str; 4] = ["//", "/*", "<!--", "~~"];
/// Those that mark a comment only at the start of a line.
const LEADING_MARKS: [&str; 5] = [";", "--", "%", "!", "'"];
/// The largest first and second numbers of a list that looks like units.
const UNITS: [u64; 2] = [3, 10];

/// A call and its options, as they were written.
pub(super) struct Call<'a> {
    pub(super) text: &'a str,
    /// The indexes of its parts in the strategy.
    pub(super) parts: Range<usize>,
    pub(super) options: Vec<(&'a str, BetOption)>,
}

/// Checks a line for the mark of a comment, and for a number that is not part of a numbering.
pub(super) fn marks(line: &str) -> Option<String> {
    if let Some(mark) = comment_mark(line) {
        let advice = format!("write # instead of {mark} for a comment");
        return Some(read_as(line, "a line to play", &advice));
    }
    let (number, rest) = super::split_number(line)?;
    rest.trim_start().starts_with(char::is_alphabetic).then(|| {
        let advice = "remove the number, or number the lines from 1";
        read_as(line, &format!("a bet on the {number}"), advice)
    })
}

/// Adds a hint to the error about a line that seems to have a comment.
pub(super) fn with_comment_hint(line: &str, reason: String) -> String {
    match comment_mark(line) {
        Some(mark) => format!("{reason}; a comment starts with #, not {mark}"),
        None => reason,
    }
}

fn comment_mark(line: &str) -> Option<&'static str> {
    let leading = LEADING_MARKS.into_iter().find(|mark| line.starts_with(mark));
    leading.or_else(|| COMMENT_MARKS.into_iter().find(|mark| line.contains(mark)))
}

/// Checks the multiples of odds in the bets of a line.
pub(super) fn multiples(bets: &str) -> Option<String> {
    let odds = super::pieces(bets).filter(|piece| piece.to_lowercase().contains("odds"));
    odds.flat_map(str::split_whitespace)
        .filter(|word| word.ends_with(['x', 'X', '×']))
        .find_map(|word| ambiguity::odds(word, Some("for a fraction, give the odds in chips")))
}

/// Checks the calls of a line. `parts` are those of the strategy.
pub(super) fn calls(calls: &[Call<'_>], parts: &[Part]) -> Option<String> {
    let own = calls.iter().find_map(|call| {
        parts[call.parts.clone()].iter().find_map(|part| match &part.what {
            Wager::Flat(flat) => stakes(call, flat).or_else(|| without_effect(call, flat)),
            Wager::Odds { among, .. } => odds_on_number(call, among, part),
            Wager::Down(_) => None,
        })
    });
    own.or_else(|| trailing_option(calls, parts))
}

/// Checks a list of plain numbers, which could count units or include the first stake, as a series
/// with dashes does.
fn stakes(call: &Call<'_>, flat: &Flat) -> Option<String> {
    let Steps::Listed(steps) = &flat.progression.as_ref()?.steps else { return None };
    let listed = call.options.iter().filter(|(_, option)| {
        matches!(option, BetOption::Progression(_, Change::Listed(_)) | BetOption::Step(_))
    });
    let text = listed.map(|(text, _)| *text).collect::<Vec<_>>().join(", ");
    if text.is_empty() || text.contains(['$', '€', '£', '¥']) {
        return None;
    }
    let chips = steps.iter().map(|step| match step {
        Step::Chips(Chips(chips)) => Some(*chips),
        Step::Times(_) => None,
    });
    let chips: Vec<u64> = chips.collect::<Option<_>>()?;
    let joined = |sign| chips.iter().map(u64::to_string).collect::<Vec<_>>().join(sign);
    let first = *chips.first()?;
    let is_series = chips.len() > 1;
    let is_small = chips.iter().zip(UNITS).all(|(chips, most)| *chips <= most);
    let (taken, other) = if first == flat.amount.0 && is_series {
        ("the stakes after the first", format!("{} for a cycle that includes it", joined("-")))
    } else if first >= flat.amount.0 || !is_small {
        return None;
    } else if first == 1 && is_series {
        ("chips", format!("{} for units", joined("-")))
    } else {
        ("chips", format!("{}x for multiples of the first stake", joined("x ")))
    };
    Some(read_as(&text, taken, &format!("write {other}, or start with ${first} to keep this")))
}

/// Checks for an option that changes nothing as it is read: `press, up to 48`, `same bet, press`.
fn without_effect(call: &Call<'_>, flat: &Flat) -> Option<String> {
    let progression = flat.progression.as_ref()?;
    let keeps_last = matches!(progression.steps, Steps::Listed(_)) && !progression.repeats;
    let start = call.options.iter().position(|(_, it)| matches!(it, BetOption::Progression(..)))?;
    call.options.iter().enumerate().find_map(|(index, (text, option))| {
        if matches!(option, BetOption::Limit(most, None) if *most > Number::ALL.len()) {
            let advice = "to limit the stake, list the stakes, as in on a win 2x 4x";
            return Some(read_as(text, "a number of bets", advice));
        }
        (matches!(option, BetOption::Same) && (index < start || !keeps_last)).then(|| {
            let advice = "to keep the stake for one step, list the stakes, as in on a win 1x 2x";
            read_as(text, "no step of the progression", advice)
        })
    })
}

/// Checks `odds on 6`, whose number selects come and put bets, but not the point.
fn odds_on_number(call: &Call<'_>, among: &[Bet], part: &Part) -> Option<String> {
    let is_named = |on: &Number| {
        among.contains(&Bet::ComeOdds(*on)) || among.contains(&Bet::DontComeOdds(*on))
    };
    let named: Vec<Number> = Number::ALL.into_iter().filter(is_named).collect();
    let [number] = named[..] else { return None };
    let has_line = among.contains(&Bet::PassOdds) || among.contains(&Bet::DontPassOdds);
    (has_line && super::points(&part.only) != [number]).then(|| {
        let taken = format!("odds behind line bets on every point, and other bets on the {number}");
        let advice = format!(
            "start the line with \"point {number}:\", or name the bet, as in odds come {number}"
        );
        read_as(call.text, &taken, &advice)
    })
}

/// Checks `place 6 12, place 8 12, press`, where the option could be meant for both bets.
fn trailing_option(calls: &[Call<'_>], parts: &[Part]) -> Option<String> {
    let [.., before, last] = calls else { return None };
    let family = |call: &Call<'_>| match &parts.get(call.parts.start)?.what {
        Wager::Flat(flat) => Some(discriminant(&flat.bet)),
        Wager::Odds { .. } | Wager::Down(_) => None,
    };
    let (option, _) = last
        .options
        .iter()
        .find(|(_, it)| matches!(it, BetOption::Progression(..) | BetOption::Skip(_)))?;
    (before.options.is_empty() && family(before) == family(last)).then(|| {
        let advice = "repeat it after each bet, or put this bet on its own line";
        read_as(option, &format!("an option of {:?} only", last.text), advice)
    })
}

#[cfg(test)]
mod tests {
    use crate::strategy::Strategy;

    #[test]
    fn ambiguous_line_names_the_meaning_taken() {
        for (line, taken) in [
            ("// field 5", "a line to play: write # instead of //"),
            ("-- field 5", "a line to play: write # instead of --"),
            ("; stop-loss 50", "a line to play: write # instead of ;"),
            ("come 5, // field 5", "a line to play"),
            ("4. odds 2x", "a bet on the 4"),
            ("10 5", "5 chips on the 10"),
            ("come 25, on a win 1, 3, 2, 6", "chips: write 1-3-2-6 for units"),
            ("come 25, on a win 1,3,2,6", "chips: write 1-3-2-6 for units"),
            ("come 25, 2 4 8 on a loss", "chips: write 2x 4x 8x for"),
            ("come 10, on a loss 10 20 40", "the stakes after the first: write 10-20-40"),
            ("place 6 12, press, up to 48", "a number of bets"),
            ("place 6 12, same bet, press once", "no step"),
            ("place 6 12, place 8 12, press", "an option of \"place 8 12\" only"),
            ("odds on 6 2x", "odds behind line bets on every point"),
            ("come 10 with 2-1/2x odds", "2x on 4 and 10, 1x on 5 and 9"),
        ] {
            let strategy = Strategy::parse(format!("pass 10\n{line}").as_bytes()).expect(line);
            let [warning] = strategy.warnings() else { panic!("{line} has one warning") };
            assert_eq!(warning.line, 2);
            assert!(warning.message.contains(&format!(" is read as {taken}")), "{warning}");
        }
    }

    #[test]
    fn clear_strategy_causes_no_warning() {
        for text in [
            "# https://example.org\n---\n- pass 10; field 5 # // not this",
            "1. pass 10\n4. odds 2x",
            "6. 12\n8 12\n5 5\nplace 10 5",
            "pass 25, on a win 1-3-2-6",
            "pass 25, on a win $1, 3, 2, 6",
            "pass 25, on a win 1 250",
            "pass 10, on a loss 10-20-40",
            "pass 1, on a loss 2 4 8",
            "place 6 30, on a win 12 6",
            "place 6 12, press once, same bet, up to 2",
            "place 6 12, press, place 8 12, press",
            "pass 10, field 5, press",
            "pass 10\npoint 6: odds on 6 2x\nodds come 6 2x",
        ] {
            assert_eq!(Strategy::parse(text.as_bytes()).expect(text).warnings(), [], "{text}");
        }
        for name in Strategy::names() {
            assert_eq!(Strategy::named(name).unwrap().warnings(), [], "{name}");
        }
    }

    #[test]
    fn error_in_a_foreign_comment_names_the_mark() {
        let error = Strategy::parse(b"pass 10 // always").unwrap_err().error;
        assert!(error.ends_with("; a comment starts with #, not //"), "{error}");
    }
}
