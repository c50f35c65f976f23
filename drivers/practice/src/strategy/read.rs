//! The strategy parser: one rule per line, with informal bet names.

mod conditions;
mod options;

use bitcraps_api::{user_file, user_text};
use bitcraps_protocol::craps::spoken::{self, Typed};
use bitcraps_protocol::craps::{Bet, Chips};

use super::calls::{self, amount};
use super::part::{Condition, Flat, Group, Part, Size, Wager};
use super::{Stop, Strategy};
use crate::hands::BadLine;

/// The maximum number of bets in a strategy.
const MAX_PARTS: usize = 200;
/// The maximum number of conditions of a bet.
const MAX_CONDITIONS: usize = 16;

/// The names of the groups that can be taken down.
pub(super) const GROUPS: [(&str, Group); 6] = [
    ("everything", Group::Everything),
    ("place", Group::Place),
    ("buy", Group::Buy),
    ("lay", Group::Lay),
    ("hardways", Group::Hardways),
    ("odds", Group::Odds),
];

pub(super) fn strategy(file: &[u8]) -> Result<Strategy, BadLine> {
    if file.len() > Strategy::MAX_BYTES {
        let most = Strategy::MAX_BYTES;
        return Err(bad(1, format!("a strategy must be at most {most} bytes long")));
    }
    let text = user_file::text(file).map_err(|cause| bad(1, cause.to_string()))?;
    let mut strategy = Strategy {
        about: String::new(),
        parts: Vec::new(),
        stop_loss: None,
        win_goal: None,
        headings: Vec::new(),
    };
    let mut wait = None;
    for (number, line) in (1..).zip(text.lines()) {
        let (line, comment) = line.split_once('#').unwrap_or((line, ""));
        if strategy.about.is_empty() && strategy.parts.is_empty() {
            // It is printed as a title.
            strategy.about = user_text::line(comment).trim().to_owned();
        }
        // Allow list bullets.
        let line = line.trim().trim_start_matches(['-', '*', '•']).trim_start();
        if !line.is_empty() {
            read_line(&mut strategy, &mut wait, number, line).map_err(|it| bad(number, it))?;
        }
    }
    if strategy.parts.iter().all(|part| matches!(part.what, Wager::Down(_))) {
        return Err(bad(1, "no bets found: write one per line, such as pass 10".into()));
    }
    match wait {
        Some((line, _)) if strategy.parts.iter().all(|part| part.line < line) => {
            Err(bad(line, "wait applies to the lines below it: move it above its bets".into()))
        }
        Some(_) | None => Ok(strategy),
    }
}

/// Adds a line to `strategy`. `wait` is the latest `wait` line and its condition.
fn read_line(
    strategy: &mut Strategy,
    wait: &mut Option<(u64, Condition)>,
    number: u64,
    line: &str,
) -> Result<(), String> {
    let lower = line.to_lowercase();
    if let ["wait", "for", count @ ..] | ["wait", count @ ..] = &words(&lower)[..] {
        let test = conditions::count(count).ok_or("expected a line such as wait 3 rolls")?;
        *wait = Some((number, Condition { test, is_negated: false }));
        return Ok(());
    }
    if pieces(&lower).next().is_some_and(|first| stop(first).is_some()) {
        return pieces(&lower).try_for_each(|text| set_stop(strategy, text));
    }
    let (when, mut only, bets) = conditions::split(line)?;
    if pieces(bets).next().is_none() && bets.len() < line.len() {
        if !only.is_empty() {
            return Err("write the bets after the colon, on the same line".into());
        }
        strategy.headings.push(number);
    }
    only.extend(wait.iter().map(|(_, condition)| condition.clone()));
    if only.len() > MAX_CONDITIONS {
        return Err(format!("a line can have at most {MAX_CONDITIONS} conditions"));
    }
    // The first part of the latest call, to which options apply.
    let mut call = strategy.parts.len();
    for text in pieces(bets) {
        let lower = text.to_lowercase();
        if stop(&lower).is_some() {
            return Err("write a stop-loss or win goal on its own line".into());
        }
        let latest = strategy.parts[call..].first().map(|part| &part.what);
        if let Some(option) = options::parse(&lower, latest) {
            let option = option?;
            let misplaced =
                || format!("{text:?} must follow a bet on the same line; odds take no options");
            if call == strategy.parts.len() {
                return Err(misplaced());
            }
            for part in &mut strategy.parts[call..] {
                let Wager::Flat(flat) = &mut part.what else { return Err(misplaced()) };
                option.apply(flat)?;
            }
            continue;
        }
        let has_conditions = bets.len() < line.len();
        let hinted =
            |reason| if has_conditions { reason } else { conditions::hinted(line, reason) };
        let part = |what| Part { line: number, when, only: only.clone(), what };
        call = strategy.parts.len();
        strategy.parts.extend(wagers(text, &lower).map_err(hinted)?.into_iter().map(part));
        if strategy.parts.len() > MAX_PARTS {
            return Err(format!("a strategy can list at most {MAX_PARTS} bets"));
        }
    }
    Ok(())
}

/// Splits `stop-loss 200` or `win goal 100` into its kind and its amount.
fn stop(text: &str) -> Option<(Stop, &str)> {
    let names = [
        ("stop-loss", Stop::Loss),
        ("stop loss", Stop::Loss),
        ("loss limit", Stop::Loss),
        ("win goal", Stop::Win),
    ];
    let split = |(name, stop): &(&str, Stop)| Some((*stop, text.strip_prefix(name)?));
    names.iter().find_map(split).map(|(stop, rest)| (stop, rest.trim_start_matches([':', ' '])))
}

fn set_stop(strategy: &mut Strategy, text: &str) -> Result<(), String> {
    let (stop, chips) = stop(text).ok_or("write a stop-loss or win goal on its own line")?;
    let limit = match stop {
        Stop::Loss => &mut strategy.stop_loss,
        Stop::Win => &mut strategy.win_goal,
    };
    match limit.replace(amount(chips)?) {
        None => Ok(()),
        Some(_) => Err(format!("the {stop} is already set: remove one")),
    }
}

fn words(text: &str) -> Vec<&str> {
    text.split_whitespace().collect()
}

/// Splits at commas and semicolons, except for thousands separators as in `1,000`.
fn pieces(text: &str) -> impl Iterator<Item = &str> {
    let bytes = text.as_bytes();
    let is_digit = |index: usize| bytes.get(index).is_some_and(u8::is_ascii_digit);
    let mut index = 0;
    let split = move |symbol: char| {
        let at = index;
        index += symbol.len_utf8();
        symbol == ';' || symbol == ',' && !(at > 0 && is_digit(at - 1) && is_digit(at + 1))
    };
    text.split(split).map(str::trim).filter(|piece| !piece.is_empty())
}

/// Parses a call, a press or regress, or a take-down. `lower` is `text` in lower case.
fn wagers(text: &str, lower: &str) -> Result<Vec<Wager>, String> {
    match &words(lower)[..] {
        ["take", "down", name @ ..] | ["down", name @ ..] => Ok(vec![Wager::Down(group(name)?)]),
        ["press" | "regress", "to", call @ ..] => {
            let resize = |stake| match wager(stake) {
                Wager::Flat(flat) => Ok(Wager::Flat(Flat { resizes: true, ..flat })),
                Wager::Odds { .. } | Wager::Down(_) => {
                    Err("odds follow their flat bet: press or regress that instead".to_owned())
                }
            };
            calls::parse(&call.join(" "))?.into_iter().map(resize).collect()
        }
        ["regress", ..] => Err("give the new stakes, such as regress to $22 inside".into()),
        _ => match sized_odds(text)? {
            Some(odds) => Ok(vec![odds]),
            None => Ok(calls::parse(text)?.into_iter().map(wager).collect()),
        },
    }
}

fn group(words: &[&str]) -> Result<Group, String> {
    let is_filler = |word: &&str| matches!(*word, "the" | "my" | "bets");
    let name = words.iter().copied().filter(|word| !is_filler(word)).collect::<Vec<_>>().join(" ");
    let names = || GROUPS.map(|(name, _)| name).join(", ");
    match GROUPS.iter().find(|(known, _)| *known == name) {
        Some((_, group)) => Ok(*group),
        None if name == "all" => Err("all is the name of a bet: write take down everything".into()),
        None => spoken::whole_bet(&name)
            .map(Group::One)
            .map_err(|_| format!("cannot take down {name:?}: name a bet, or one of {}", names())),
    }
}

fn wager((typed, amount): (Typed, Chips)) -> Wager {
    match odds(typed) {
        Ok(among) => Wager::Odds { among, size: Size::Chips(amount) },
        Err(bet) => Wager::Flat(Flat::new(bet, amount)),
    }
}

/// Returns the odds bets that `typed` can mean, or the other bet that it names.
fn odds(typed: Typed) -> Result<Vec<Bet>, Bet> {
    match typed {
        Typed::Odds(odds) => Ok(odds.among().to_vec()),
        Typed::Bet(bet) if bet.flat().is_some() => Ok(vec![bet]),
        Typed::Bet(bet) => Err(bet),
    }
}

/// Parses odds with a relative size. Returns `None` if `text` has no such size.
fn sized_odds(text: &str) -> Result<Option<Wager>, String> {
    let (first, last) = (text.split_whitespace().next(), text.split_whitespace().next_back());
    for word in [last, first].into_iter().flatten() {
        let Some(mut size) = size(word) else { continue };
        let rest = text.strip_suffix(word).or_else(|| text.strip_prefix(word)).unwrap_or(text);
        let lower = rest.to_lowercase();
        let name = match (lower.trim_end().strip_suffix(" to win"), size) {
            (Some(name), Size::Times(times)) => {
                size = Size::ToWin(times);
                name
            }
            _ => rest,
        };
        let among = odds(spoken::bet(name).map_err(|misread| misread.to_string())?)
            .map_err(|bet| format!("only odds can be {word}: give an amount in chips for {bet}"))?;
        return Ok(Some(Wager::Odds { among, size }));
    }
    Ok(None)
}

/// Parses a relative size of odds, such as `2x`, `3-4-5x` or `full`.
fn size(word: &str) -> Option<Size> {
    let word = word.to_lowercase();
    match word.as_str() {
        "full" | "max" | "maximum" => Some(Size::Full),
        "single" => Some(Size::Times(1)),
        "double" => Some(Size::Times(2)),
        word => match word.strip_suffix(['x', '×'])?.parse() {
            Ok(times) => Some(Size::Times(times)),
            Err(_) => spoken::odds_multiples(word).map(Size::PerNumber),
        },
    }
}

fn bad(line: u64, error: String) -> BadLine {
    BadLine { line, field: String::new(), error: user_text::line(&error) }
}

#[cfg(test)]
mod tests {
    use super::super::part::Phase;
    use super::*;

    fn wrong(text: &str) -> String {
        Strategy::parse(text.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn informal_syntax_is_accepted() {
        let plain =
            Strategy::parse(b"point: place 6 1200, field 5\ncome 10, at most 2\nodds 2x").unwrap();
        let typed = "\u{feff}\r\n- Point: Place the 6 $1,200; 5 on field\r\n* Come line 10 chips, up to 2 # two\r\n2x odds\r\n";
        let typed = Strategy::parse(typed.as_bytes()).unwrap();
        let what = |strategy: &Strategy| -> Vec<(Phase, Wager)> {
            strategy.parts.iter().map(|part| (part.when, part.what.clone())).collect()
        };
        assert_eq!(what(&typed), what(&plain));
        assert_eq!(Strategy::parse(b"# Field: fun\nfield 5").unwrap().about(), "Field: fun");
        assert_eq!(what(&Strategy::parse(b"place:6 12").unwrap()).len(), 1);
    }

    #[test]
    fn errors_name_their_line() {
        assert_eq!(wrong("pass 10\n\npas 10"), "line 3: \"pas\": not a bet: did you mean pass?");
        assert!(wrong("pass").starts_with("line 1: how many chips?"), "{}", wrong("pass"));
        assert!(wrong("pass 0").contains("zero"));
        assert!(wrong("pass 2x").contains("only odds can be 2x"));
        assert!(
            wrong("later: pass 10").contains("before the colon"),
            "{}",
            wrong("later: pass 10")
        );
        assert!(wrong("pass 10, at most 2").contains("only come"));
        assert!(wrong("come 10, at most two").contains("at most 2"));
        assert!(wrong("# nothing").contains("no bets found"));
        assert!(wrong(&"x".repeat(Strategy::MAX_BYTES + 1)).contains("at most"));
        assert!(wrong("\u{0}\u{1}").starts_with("line 1:"));
    }

    #[test]
    fn amounts_keep_their_commas() {
        assert_eq!(pieces("a 1,000,b 5, c 1").collect::<Vec<_>>(), ["a 1,000", "b 5", "c 1"]);
        let parsed = Strategy::parse(b"pass 1,000").unwrap();
        assert_eq!(parsed.parts[0].what, Wager::Flat(Flat::new(Bet::Pass, Chips(1000))));
    }

    #[test]
    fn rules_that_cannot_be_played_are_refused() {
        for (text, expected) in [
            ("press twice", "must follow a bet"),
            ("pass 5\nodds 2x, press", "odds take no options"),
            ("field 5, except the point", "no number to skip"),
            ("field 5, press, on a loss double", "one progression"),
            ("field 5, press, then repeat", "last step"),
            ("field 5, on a win 10 0", "zero"),
            ("after three rolls: field 5", "not a condition"),
            ("come-out, point 6: field 5", "no point on the come-out"),
            ("after 2 hits:\nfield 5", "on the same line"),
            ("field 5\nwait 3 rolls", "lines below it"),
            ("field 5\nstop-loss 5\nstop loss 6", "already set"),
            ("point: field 5, win goal 5", "its own line"),
            ("field 5\ntake down all", "take down everything"),
            ("take down place", "no bets found"),
        ] {
            assert!(wrong(text).contains(expected), "{text}: {}", wrong(text));
        }
    }

    proptest::proptest! {
        #[test]
        fn any_text_is_read_or_refused(
            text in "[-#:;,$ 0-9a-z\n]{0,80}|.{0,80}",
            bytes in proptest::collection::vec(0u8..255, 0..80),
        ) {
            let _ = Strategy::parse(text.as_bytes());
            let _ = Strategy::parse(&bytes);
        }
    }
}
