//! The strategy parser: one rule per line, with informal bet names.

mod conditions;
mod odds;
mod options;

use std::mem::discriminant;
use std::ops::Range;

use bitcraps_api::{saved_text, user_file, user_text};
use bitcraps_protocol::craps::spoken::{self, Typed};
use bitcraps_protocol::craps::{Chips, Number};

use super::calls::{self, amount};
use super::part::{Condition, Flat, Group, Part, Phase, Size, Skip, Test, Wager};
use super::{Stop, Strategy};
use crate::hands::BadLine;
use options::BetOption;

/// The maximum number of bets in a strategy.
const MAX_PARTS: usize = 200;
/// The maximum number of conditions of a bet.
const MAX_CONDITIONS: usize = 16;
/// The marks of comments in other formats, which the bet parser would skip like any punctuation.
const FOREIGN_COMMENTS: [&str; 3] = ["/*", "<!--", "~~"];
/// Those that mark a comment only at the start of a line.
const FOREIGN_LINE_COMMENTS: [&str; 6] = [";", "--", "%", "!", "'", "/"];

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
    let mut strategy =
        Strategy { about: String::new(), parts: Vec::new(), stop_loss: None, win_goal: None };
    let text = saved_text::without_fence(&text);
    // No bet starts with a 1, but `6. 12` is a place bet unless the lines are numbered.
    let is_numbered = text.lines().any(|line| matches!(split_number(line), Some((1, _))));
    let mut wait = None;
    for (number, line) in (1..).zip(text.lines()) {
        let (line, comment) = split_comment(line);
        if strategy.about.is_empty() && strategy.parts.is_empty() {
            // It is printed as a title.
            strategy.about = user_text::line(comment).trim().to_owned();
        }
        let line = without_marks(line, is_numbered).map_err(|reason| bad(number, reason))?;
        if !line.is_empty() {
            // Web pages have no-break spaces.
            let line = line.replace(char::is_whitespace, " ");
            read_line(&mut strategy, &mut wait, number, &line).map_err(|it| bad(number, it))?;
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

/// Splits a line at the first `#` or `//`.
fn split_comment(line: &str) -> (&str, &str) {
    let splits = ["#", "//"].into_iter().filter_map(|mark| line.split_once(mark));
    splits.min_by_key(|(before, _)| before.len()).unwrap_or((line, ""))
}

/// Removes the number or the bullet of a list item. Refuses any other mark before or in a rule.
fn without_marks(line: &str, is_numbered: bool) -> Result<&str, String> {
    let line = match split_number(line) {
        Some((_, rest)) if is_numbered => rest.trim(),
        Some((number, rest)) if rest.trim_start().starts_with(char::is_alphabetic) => {
            return Err(format!(
                "{number} could number the line or belong to the bet: number the lines from 1, or \
                 write it after the bet's name"
            ));
        }
        Some(_) | None => line.trim(),
    };
    let rule = line.trim_start_matches(['-', '*', '•']).trim_start();
    let starts = |mark: &&str| line.starts_with(mark) || rule.starts_with(mark);
    let mark = FOREIGN_COMMENTS.into_iter().find(|mark| line.contains(mark));
    match mark.or_else(|| FOREIGN_LINE_COMMENTS.into_iter().find(starts)) {
        Some(mark) if line.contains(char::is_alphanumeric) => {
            Err(format!("write # instead of {mark} for a comment, or remove {mark} to play it"))
        }
        Some(_) | None => Ok(rule),
    }
}

/// Splits the number of a list item from its text: `1. …`, `2) …`, `(3) …` or `Step 4: …`.
fn split_number(line: &str) -> Option<(u32, &str)> {
    let (label, rest) = line.split_once(['.', ')', ':'])?;
    let label = label.trim().to_lowercase();
    let number = label.trim_start_matches('(').trim_start_matches("step").trim().parse().ok()?;
    (!rest.starts_with(|symbol: char| symbol.is_ascii_digit())).then_some((number, rest))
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
        return Err("write the bets after the colon, on the same line".into());
    }
    let is_conditional = !only.is_empty();
    only.extend(wait.iter().map(|(_, condition)| condition.clone()));
    if only.len() > MAX_CONDITIONS {
        return Err(format!("a line can have at most {MAX_CONDITIONS} conditions"));
    }
    let part = |when, what| Part { line: number, when, only: only.clone(), what };
    // The parts of the latest call, to which options apply.
    let mut call = 0..0;
    let mut call_options: Vec<BetOption> = Vec::new();
    // Whether the call before it is of the same kind and has no options.
    let mut has_bare_twin = false;
    for piece in pieces(bets) {
        let (text, odds) = split_odds(piece);
        let lower = text.to_lowercase();
        if stop(&lower).is_some() {
            return Err("write a stop-loss or win goal on its own line".into());
        }
        let latest = strategy.parts[call.clone()].first().map(|part| &part.what);
        if let Some(option) = options::parse(&lower, latest) {
            let option = option?;
            if has_bare_twin && matches!(option, BetOption::Progression(..) | BetOption::Skip(_)) {
                return Err(format!(
                    "{text:?} could apply to the last bet or to the one before it too: put the \
                     last on its own line, or repeat the option after each"
                ));
            }
            option.check_order(&call_options)?;
            for flat in flats(&mut strategy.parts, &call, text)? {
                option.apply(flat)?;
            }
            call_options.push(option);
        } else if !text.is_empty() {
            let explain = |reason| match (call.is_empty(), bets.len() < line.len()) {
                (false, _) => options::explain(text, reason),
                (true, false) => conditions::hinted(line, reason),
                (true, true) => reason,
            };
            let wagers = wagers(text, &lower, &points(&only)).map_err(explain)?;
            for wager in &wagers {
                if let Wager::Odds { among, .. } = wager {
                    odds::check_number(among, &points(&only))?;
                }
            }
            has_bare_twin = call_options.is_empty()
                && matches!((latest, wagers.first()), (Some(Wager::Flat(one)), Some(Wager::Flat(other)))
                    if discriminant(&one.bet) == discriminant(&other.bet));
            call_options.clear();
            call = strategy.parts.len()..strategy.parts.len() + wagers.len();
            strategy.parts.extend(wagers.into_iter().map(|what| part(when, what)));
        }
        if let Some(odds) = odds {
            if is_conditional {
                return Err(
                    "the conditions could apply to the odds too, or only to the flat bet: \
                            write the odds on their own line"
                        .into(),
                );
            }
            let flats = flats(&mut strategy.parts, &call, piece)?;
            let behind = flats.iter().map(|flat| odds::behind(flat.bet, &odds.to_lowercase()));
            let behind = behind.collect::<Result<Vec<_>, _>>()?;
            // Odds open later than their flat bet, so its phase does not apply to them.
            strategy.parts.extend(behind.into_iter().map(|what| part(Phase::Open, what)));
        }
        if strategy.parts.len() > MAX_PARTS {
            return Err(format!("a strategy can list at most {MAX_PARTS} bets"));
        }
    }
    Ok(())
}

/// Splits `pass 10 with 2x odds` at `with`.
fn split_odds(text: &str) -> (&str, Option<&str>) {
    let lower = format!(" {}", text.to_ascii_lowercase());
    match lower.find(" with ").filter(|_| lower.contains("odds")) {
        Some(at) => (text[..at].trim(), Some(text[at + "with ".len()..].trim())),
        None => (text, None),
    }
}

/// Returns the bets of a call, to which the option `text` applies.
fn flats<'a>(
    parts: &'a mut [Part],
    call: &Range<usize>,
    text: &str,
) -> Result<Vec<&'a mut Flat>, String> {
    let flats = parts[call.clone()].iter_mut().map(|part| match &mut part.what {
        Wager::Flat(flat) => Some(flat),
        Wager::Odds { .. } | Wager::Down(_) => None,
    });
    let flats = flats.collect::<Option<Vec<_>>>().filter(|flats| !flats.is_empty());
    flats
        .ok_or_else(|| format!("{text:?} must follow a bet on the same line; odds take no options"))
}

/// Returns the points on which these conditions can hold, or none if they do not name a point.
fn points(only: &[Condition]) -> Vec<Number> {
    let allows = |point: &Number, condition: &Condition| match &condition.test {
        Test::PointIn(numbers) => Some(numbers.contains(point) != condition.is_negated),
        Test::Rolls(_) | Test::Hits(_) | Test::Points(_) | Test::Ahead(_) | Test::Behind(_) => None,
    };
    let is_allowed = |point: &Number| {
        only.iter().filter_map(|condition| allows(point, condition)).min() == Some(true)
    };
    Number::POINTS.into_iter().filter(is_allowed).collect()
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

/// Splits at commas and semicolons, except between digits as in `1,000`.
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
fn wagers(text: &str, lower: &str, points: &[Number]) -> Result<Vec<Wager>, String> {
    match &words(lower)[..] {
        ["take", "down", name @ ..] | ["down", name @ ..] => Ok(vec![Wager::Down(group(name)?)]),
        ["press" | "regress", "to", stakes @ ..] => {
            let resize = |wager| match wager {
                Wager::Flat(flat) => Ok(Wager::Flat(Flat { resizes: true, ..flat })),
                Wager::Odds { .. } | Wager::Down(_) => {
                    Err("odds follow their flat bet: press or regress that instead".to_owned())
                }
            };
            call(&stakes.join(" "), points)?.into_iter().map(resize).collect()
        }
        ["regress", ..] => Err("give the new stakes, such as regress to $22 inside".into()),
        _ => match odds::parse(lower)? {
            Some(odds) => Ok(vec![odds]),
            None => call(text, points),
        },
    }
}

/// Whether `text` resembles none of the forms that [`wagers`] parses.
fn is_unknown_wager(text: &str) -> bool {
    let lower = text.to_lowercase();
    !matches!(words(&lower)[..], ["take", "down", ..] | ["down" | "press" | "regress", ..])
        && matches!(odds::parse(&lower), Ok(None))
        && calls::is_unknown(text)
}

/// Parses a call that is made on any of `points`. A bet that it leaves out on some of them stays off
/// the point.
fn call(text: &str, points: &[Number]) -> Result<Vec<Wager>, String> {
    if points.is_empty() {
        let needs_point = |point: &Number| calls::parse_with_point(text, Some(*point)).is_ok();
        let hinted = |reason| match Number::POINTS.into_iter().find(needs_point) {
            Some(point) => {
                format!("{reason}. Start the line with a condition such as point {point}:")
            }
            None => reason,
        };
        return Ok(calls::parse(text).map_err(hinted)?.into_iter().map(wager).collect());
    }
    let calls = points.iter().map(|point| calls::parse_with_point(text, Some(*point)));
    let calls = calls.collect::<Result<Vec<_>, _>>()?;
    let mut all: Vec<&(Typed, Chips)> = Vec::new();
    for stake in calls.iter().flatten() {
        match all.iter().find(|(bet, _)| *bet == stake.0) {
            None => all.push(stake),
            Some((_, amount)) if *amount == stake.1 => {}
            Some((bet, amount)) => {
                return Err(format!(
                    "{bet} would be {amount} or {}, depending on the point: write a line for each",
                    stake.1
                ));
            }
        }
    }
    let skipping = |stake: &(Typed, Chips)| match wager(stake.clone()) {
        Wager::Flat(flat) if calls.iter().any(|call| !call.contains(stake)) => {
            Wager::Flat(Flat { skip: Some(Skip::Point), ..flat })
        }
        wager => wager,
    };
    Ok(all.into_iter().map(skipping).collect())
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
    match odds::among(typed) {
        Ok(among) => Wager::Odds { among, size: Size::Chips(amount) },
        Err(bet) => Wager::Flat(Flat::new(bet, amount)),
    }
}

fn bad(line: u64, error: String) -> BadLine {
    BadLine { line, field: String::new(), error: user_text::line(&error) }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::Bet;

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

    fn rules(text: &str) -> Vec<Part> {
        let strategy = Strategy::parse(text.as_bytes());
        let parts = strategy.unwrap_or_else(|error| panic!("{text}: {error}")).parts;
        parts.into_iter().map(|part| Part { line: 0, ..part }).collect()
    }

    #[test]
    fn a_comma_between_digits_has_its_plain_meaning() {
        for (typed, meant) in [
            ("pass 5, on a win 10,20,2x", "pass 5, on a win 10 20 2x"),
            ("pass 5, on a win 1,000 20,000", "pass 5, on a win 1000 20000"),
            ("pass 200, on a loss 400 800 1,600, 3,200", "pass 200, on a loss 400 800 1600 3200"),
            ("pass 1,000, on a win $1,500", "pass 1000, on a win 1500"),
            ("pass 25, on a win 1,250", "pass 25, on a win 1250"),
            ("pass 1, $1,250 on a loss", "pass 1, on a loss 1250"),
            ("pass 25, on a win 50, 2,500, 5,000", "pass 25, on a win 50 2500 5000"),
            ("pass 25, on a win 12,500", "pass 25, on a win 12500"),
            ("pass 5,000, on a win 112,500", "pass 5000, on a win 112500"),
            ("pass 5, on a win 1,250,500", "pass 5, on a win 1250500"),
            ("pass 5, on a win 1,250x", "pass 5, on a win 1250x"),
            ("$44 inside, on a win 1,200", "$44 inside, on a win 1200"),
        ] {
            assert_eq!(rules(typed), rules(meant), "{typed}");
        }
    }

    #[test]
    fn an_ordinary_progression_is_never_played_as_one_stake() {
        assert_eq!(
            wrong("pass 50, on a win 75,100"),
            "line 1: \"75,100\" could be one stake or several: write 75100 or 75 100"
        );
        for text in ["on a loss 60 75,100", "on a win 60, 75,100", "100,200,400 on a loss"] {
            assert!(wrong(&format!("pass 50, {text}")).contains("one stake or several"), "{text}");
        }
        assert!(wrong("pass 5, on a win 1,000,20").contains("not a number of chips"));
    }

    #[test]
    fn table_phrases_mean_their_long_form() {
        for (typed, meant) in [
            ("pass 10 with 2x odds", "pass 10\nodds pass 2x"),
            ("come-out: Don't Pass 10 With $30 Odds", "come-out: dont pass 10\nodds:dont_pass 30"),
            ("come 5 with full odds, at most 2", "come 5, at most 2\ncome odds full"),
            ("come 5, at most 2, with 3 times odds", "come 5, at most 2\ncome odds 3x"),
            ("take triple odds on the pass line", "odds pass 3x"),
            ("odds 345x", "odds 3-4-5x"),
            ("6 each on 6 and 8, press one unit", "6 each on 6 and 8, press by 6"),
            ("place 5 5, press it 2 units after each hit", "place 5 5, press by 10"),
            ("place 6 6, press $6", "place 6 6, press by 6"),
            ("pass 5, let it ride twice", "pass 5, press twice"),
            ("field 5, double after a loss", "field 5, on a loss double"),
            ("place the 6 for 12, same bet", "place 6 12"),
            ("point 6,8: field 5", "point 6 or 8: field 5"),
            ("point 6: $16 inside", "point 6: place 5 5, place 8 6, place 9 5"),
            (
                "point 6 or 8: $16 inside",
                "point 6 or 8: place 5 5\npoint 6 or 8: place 8 6, skip the point\n\
                 point 6 or 8: place 9 5\npoint 6 or 8: place 6 6, skip the point",
            ),
        ] {
            assert_eq!(rules(typed), rules(meant), "{typed}");
        }
    }

    #[test]
    fn published_forms_mean_their_long_form() {
        for (typed, meant) in [
            ("```text\n1. pass 10\n2) odds 2x\n(3) 6 12\n```\n", "pass 10\nodds 2x\nplace 6 12"),
            ("Step 1: point: field 5\nStep 4. odds 2x", "point: field 5\nodds 2x"),
            ("6. 12", "place 6 12"),
            ("come\u{a0}out: come 5, at\u{a0}most 2", "come-out: come 5, at most 2"),
            ("pass 10, on a win 1-3-2-6", "pass 10, on a win 3x 2x 6x, then repeat"),
            ("pass 10, 10 – 20 – 40 on a loss", "pass 10, on a loss 20 40, then repeat"),
            ("pass 10, D’Alembert", "pass 10, on a loss add 10, on a win subtract 10"),
            ("pass 10, reverse d'alembert by 5", "pass 10, press by 5, on a loss subtract 5"),
            ("pass 10, Martingale system", "pass 10, double on a loss"),
        ] {
            assert_eq!(rules(typed), rules(meant), "{typed}");
        }
    }

    #[test]
    fn two_slashes_start_a_comment() {
        let text = "// Plain # pass\npass 10 // always\n// field 5\n# https://example.org\n---";
        assert_eq!(rules(text), rules("pass 10"));
        assert_eq!(Strategy::parse(text.as_bytes()).unwrap().about(), "Plain # pass");
    }

    #[test]
    fn line_with_two_meanings_is_refused_with_a_spelling_for_each() {
        for (line, advice, spellings) in [
            ("-- field 5", "# instead of --", ["# field 5", "- field 5"]),
            ("; field 5", "# instead of ;", ["# field 5", "field 5"]),
            ("/* field 5 */", "# instead of /*", ["# field 5", "field 5"]),
            ("4. odds 2x", "number the lines from 1", ["1. odds 2x", "odds come 4 2x"]),
            ("$41 no 4", "\"lay 4\"", ["lay 4 40", "$41 no:4"]),
            ("10 5", "\"10 on the 5\"", ["10 on the 5", "5 on the 10"]),
            ("point:", "on the same line", ["point: field 5", "field 5"]),
            (
                "come 25, on a win 1, 3, 2, 6",
                "units like 1-3-2-6",
                ["come 25, on a win 1-3-2-6", "come 25, on a win $1, 3, 2, 6"],
            ),
            (
                "come 25, 2 4 8 on a loss",
                "start with $2",
                ["come 25, 2x 4x 8x on a loss", "come 25, $2 4 8 on a loss"],
            ),
            (
                "come 10, on a loss 10 20 40",
                "as in 10-20, or start with $10",
                ["come 10, on a loss 10-20-40", "come 10, on a loss $10 20 40"],
            ),
            (
                "place 6 12, press, up to 48",
                "list the stakes",
                ["place 6 12, on a win 24 48", "place 6 12, press, up to 2"],
            ),
            (
                "place 6 12, same bet, press once",
                "on a win 1x 2x",
                ["place 6 12, on a win 1x 2x", "place 6 12, press once, same bet"],
            ),
            (
                "place 6 12, place 8 12, press",
                "repeat the option",
                ["place 6 12, press, place 8 12, press", "place 6 12\nplace 8 12, press"],
            ),
            ("odds on 6 2x", "point 6: odds pass", ["point 6: odds on 6 2x", "odds come 6 2x"]),
            ("odds 123x", "1-2-3x", ["odds 1-2-3x", "odds 120x"]),
            (
                "come 10 with 2-1/2x odds",
                "give them in chips",
                ["come 10 with 2-1-2x odds", "come 10 with $25 odds"],
            ),
        ] {
            let error = wrong(&format!("pass 10\n{line}"));
            assert!(error.starts_with("line 2: ") && error.contains(advice), "{line}: {error}");
            let [one, other] = spellings.map(|line| rules(&format!("pass 10\n{line}")));
            assert_ne!(one, other, "{line}");
        }
        for clear in
            ["pass 25, on a win 1 250", "pass 1, on a loss 2 4 8", "pass 5, field 5, press"]
        {
            assert!(!rules(clear).is_empty());
        }
    }

    #[test]
    fn errors_quote_an_unknown_option() {
        for option in ["working", "full press", "parlay", "press hard", "power press", "hedge 2"] {
            let error = wrong(&format!("place 6 12, {option}"));
            assert!(error.starts_with(&format!("line 1: {option:?}")), "{error}");
        }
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
            ("field 5, 1-3-2-6", "on a win 1-3-2-6"),
            ("field 5, on a win 10-20", "first stake of 5"),
            ("field 5, on a loss add 5, on a win subtract 1", "equal add"),
            ("after three rolls: field 5", "not a condition"),
            ("come-out, point 6: field 5", "no point on the come-out"),
            ("after 2 hits:\nfield 5", "on the same line"),
            ("field 5\nwait 3 rolls", "lines below it"),
            ("field 5\nstop-loss 5\nstop loss 6", "already set"),
            ("point: field 5, win goal 5", "its own line"),
            ("field 5\ntake down all", "take down everything"),
            ("take down place", "no bets found"),
            ("lay 2x odds on pass", "change or remove the verb"),
            ("field 5 with 2x odds", "field does not take these odds"),
            ("pass 5 with odds", "their size"),
            ("with 2x odds", "must follow a bet"),
            ("ahead 5: come 5 with 2x odds", "their own line"),
            ("field 5, press one unit", "press by 5"),
            ("point: $27 across", "such as point 4:"),
            ("point 4 or 6: $27 across", "needs a point of 4 or 5 or 9 or 10"),
            ("point 5 or 6: 702 across", "depending on the point"),
        ] {
            assert!(wrong(text).contains(expected), "{text}: {}", wrong(text));
        }
    }

    proptest::proptest! {
        #[test]
        #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
        fn any_text_is_read_or_refused(
            text in "[-#:;,$ 0-9a-z\n]{0,80}|.{0,80}",
            bytes in proptest::collection::vec(0u8..255, 0..80),
        ) {
            let _ = Strategy::parse(text.as_bytes());
            let _ = Strategy::parse(&bytes);
        }
    }
}
