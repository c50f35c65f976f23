//! Calls at the table that name one or several bets: `$44 inside`, `$12 each on 6 and 8`,
//! `$5 hard 8`. Everything that [`spoken::stake`] accepts keeps its meaning.

use bitcraps_protocol::craps::spoken::{self, Typed};
use bitcraps_protocol::craps::{Bet, Chips, HardNumber, Number};

/// The place bets of each group.
const GROUPS: [(&str, &[Number]); 3] = [
    ("inside", &[Number::Five, Number::Six, Number::Eight, Number::Nine]),
    ("outside", &[Number::Four, Number::Five, Number::Nine, Number::Ten]),
    ("across", &Number::POINTS),
];

/// The words before a number that a group leaves out.
const EXCEPT: [&str; 3] = ["except", "but", "without"];

/// The dealers' names for the numbers of a horn. Longer names come first.
const HORN_NUMBERS: [(&[&str], &str); 10] = [
    (&["yo", "eleven"], "11"),
    (&["yo-leven"], "11"),
    (&["yo"], "11"),
    (&["aces"], "2"),
    (&["snake", "eyes"], "2"),
    (&["ace", "deuce"], "3"),
    (&["ace-deuce"], "3"),
    (&["boxcars"], "12"),
    (&["box", "cars"], "12"),
    (&["midnight"], "12"),
];

const FILLERS: [&str; 7] = ["all", "bet", "for", "numbers", "on", "place", "the"];

/// Parses a call into its bets and their stakes: at least one, and none of zero chips.
///
/// # Errors
///
/// Returns a message that says what to type instead.
pub fn parse(text: &str) -> Result<Vec<(Typed, Chips)>, String> {
    parse_with_point(text, None)
}

/// Like [`parse`], at a table with this point. A group leaves out the point if its total divides
/// only among the other numbers, as `27 across` does on a point of 4.
///
/// # Errors
///
/// Returns a message that says what to type instead.
pub fn parse_with_point(text: &str, point: Option<Number>) -> Result<Vec<(Typed, Chips)>, String> {
    let lower = text.to_lowercase();
    let words: Vec<&str> = lower.split_whitespace().collect();
    if let Some(numbered) = with_horn_number(&words) {
        return parse_with_point(&numbered, point);
    }
    if let Some((name, numbers)) = GROUPS.iter().find(|(name, _)| words.contains(name)) {
        return group(name, numbers, &words, point);
    }
    if let Some(at) = words.iter().position(|word| *word == "each") {
        return each(&words[..at], &words[at + 1..]);
    }
    // In `$41 no 4`, it is the name that has two meanings.
    if let [first, name @ ..] = &words[..]
        && spoken::chips(first).is_ok()
        && let Err(error) = spoken::bet(&name.join(" "))
        && error.names_two_bets()
    {
        return Err(error.to_string());
    }
    let stake = spoken::stake(text)
        .or_else(|error| amount_first(text).or_else(|| amount_after_for(&lower)).ok_or(error));
    let (typed, amount) = stake.map_err(|error| error.to_string())?;
    Ok(vec![(typed, spoken::some(amount).map_err(|error| error.to_string())?)])
}

/// Whether `text` resembles neither a bet nor a call of several.
pub(super) fn is_unknown(text: &str) -> bool {
    let is_keyword = |word: &str| word == "each" || GROUPS.iter().any(|(name, _)| *name == word);
    !text.to_lowercase().split_whitespace().any(is_keyword)
        && spoken::stake(text).is_err_and(|error| error.is_unknown_bet())
}

/// Rewrites a call with `horn high yo` as one with `horn high 11`.
fn with_horn_number(words: &[&str]) -> Option<String> {
    let at = words.windows(2).position(|pair| matches!(pair, ["horn", "high" | "hi"]))? + 2;
    let (before, after) = words.split_at(at);
    let (name, number) = HORN_NUMBERS.iter().find(|(name, _)| after.starts_with(name))?;
    Some([before, &[*number], &after[name.len()..]].concat().join(" "))
}

/// Parses a positive number of chips.
pub(super) fn amount(text: &str) -> Result<Chips, String> {
    spoken::chips(text).and_then(spoken::some).map_err(|error| format!("{text:?}: {error}"))
}

/// Divides a total among place bets: six chips on the 6 and the 8 for every five on the others.
fn group(
    name: &str,
    numbers: &[Number],
    words: &[&str],
    point: Option<Number>,
) -> Result<Vec<(Typed, Chips)>, String> {
    let words = words.iter().copied().filter(|word| *word != name && !FILLERS.contains(word));
    let words: Vec<&str> = words.collect();
    let (words, except) = match &words[..] {
        [rest @ .., word, number] if EXCEPT.contains(word) => {
            let number = if *number == "point" { point } else { number.parse().ok() };
            let wrong = || format!("name the number to leave out, such as \"{name} except 5\"");
            (rest, Some(number.ok_or_else(wrong)?))
        }
        all => (all, None),
    };
    let without =
        |left: Option<Number>| numbers.iter().copied().filter(move |on| Some(*on) != left);
    let unit = |left| without(left).map(place_unit).sum::<u64>();
    let whole = unit(except);
    let Ok(Chips(total)) = amount(&words.join(" ")) else {
        return Err(format!("give the total of all its numbers, such as \"{} {name}\"", 2 * whole));
    };
    let divides = |left: &Option<Number>| total.is_multiple_of(unit(*left));
    let Some(left) = [except, except.or(point)].into_iter().find(divides) else {
        let below = (total - total % whole).max(whole);
        let points = numbers.iter().filter(|on| except.is_none() && divides(&Some(**on)));
        let points: Vec<String> = points.map(Number::to_string).collect();
        let hint = match points.join(" or ") {
            none if none.is_empty() => none,
            points => format!(". {total} {name} needs a point of {points}, which it leaves out"),
        };
        return Err(format!(
            "{total} does not divide among the numbers: {name} takes multiples of {whole}, such as \
             {below}{hint}"
        ));
    };
    let stake = |on| (Typed::Bet(Bet::Place(on)), Chips(total / unit(left) * place_unit(on)));
    Ok(without(left).map(stake).collect())
}

/// Returns the usual unit of a place bet on one of the six points.
pub(super) const fn place_unit(number: Number) -> u64 {
    if matches!(number, Number::Six | Number::Eight) { 6 } else { 5 }
}

/// Parses the words around `each`: `$12 each on 6 and 8`, or `buy 4 and 10 for 20 each`.
fn each(before: &[&str], after: &[&str]) -> Result<Vec<(Typed, Chips)>, String> {
    let wrong = || "name an amount and its bets, such as \"12 each on 6 and 8\"".to_owned();
    let (stake, names) = match before {
        [stake] => (stake, after),
        [names @ .., "for", stake] | [names @ .., stake] if after.is_empty() => (stake, names),
        _ => return Err(wrong()),
    };
    let stake = amount(stake).map_err(|_| wrong())?;
    let named = || names.iter().copied().filter(|word| !FILLERS.contains(word));
    if named().eq(["hardways"]) || named().eq(["hard", "ways"]) {
        return Ok(HardNumber::ALL.map(|on| (Typed::Bet(Bet::Hard(on)), stake)).into());
    }
    let is_number = |word: &str| word.parse::<Number>().is_ok();
    let (mut bets, mut family) = (Vec::new(), String::new());
    for name in names.split(|word| matches!(*word, "and" | "&")) {
        // In `buy 4 and 10`, the 10 is bought too.
        let text = match name {
            [] => return Err(wrong()),
            [number] | ["the", number] if is_number(number) => format!("{family} {number}"),
            _ => {
                let words = name.iter().copied().filter(|word| !is_number(word));
                family = words.collect::<Vec<_>>().join(" ");
                name.join(" ")
            }
        };
        let text = text.trim();
        let bet = spoken::whole_bet(text).map_err(|error| format!("{text:?}: {error}"))?;
        if bets.contains(&(Typed::Bet(bet), stake)) {
            return Err(format!("{bet} is named twice: name each bet once"));
        }
        bets.push((Typed::Bet(bet), stake));
    }
    Ok(bets)
}

/// Parses `$5 hard 8` or `10 pass`. If the bet can have a number, only a currency sign tells a
/// leading amount from it.
fn amount_first(text: &str) -> Option<(Typed, Chips)> {
    let (first, rest) = text.trim().split_once(char::is_whitespace)?;
    let (amount, typed) = (spoken::chips(first).ok()?, spoken::bet(rest.trim()).ok()?);
    let is_plain = matches!(
        typed,
        Typed::Bet(Bet::Pass | Bet::DontPass | Bet::Come | Bet::DontCome | Bet::Field)
    );
    let is_clear = is_plain && spoken::bet(text).is_err();
    (is_clear || first.contains(['$', '€', '£', '¥'])).then_some((typed, amount))
}

/// Parses `place the 6 for 12`.
fn amount_after_for(lower: &str) -> Option<(Typed, Chips)> {
    let (name, amount) = lower.split_once(" for ")?;
    Some((spoken::bet(name).ok()?, spoken::chips(amount).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bets(text: &str) -> String {
        let stakes = parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        stakes.iter().map(|(bet, amount)| format!("{bet} {amount}")).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn calls_name_their_bets() {
        for (call, expected) in [
            ("$44 inside", "place:5 10, place:6 12, place:8 12, place:9 10"),
            ("Place the inside for 22 chips", "place:5 5, place:6 6, place:8 6, place:9 5"),
            ("outside 20", "place:4 5, place:5 5, place:9 5, place:10 5"),
            ("32 across", "place:4 5, place:5 5, place:6 6, place:8 6, place:9 5, place:10 5"),
            ("$12 each on the 6 and 8", "place:6 12, place:8 12"),
            ("6 & 8 for 6 each", "place:6 6, place:8 6"),
            ("buy 4 and 10 20 each", "buy:4 20, buy:10 20"),
            ("1 each on all the hardways", "hard:4 1, hard:6 1, hard:8 1, hard:10 1"),
            ("$5 hard 8", "hard:8 5"),
            ("$5 horn high yo", "horn_high:11 5"),
            ("Horn Hi ace deuce 10", "horn_high:3 10"),
            ("5 on horn high midnight", "horn_high:12 5"),
            ("$10 place 5", "place:5 10"),
            ("place 5 10", "place:5 10"),
            ("Buy the 4 for $20", "buy:4 20"),
            ("10 pass line", "pass 10"),
            ("17 inside except the 5", "place:6 6, place:8 6, place:9 5"),
        ] {
            assert_eq!(bets(call), expected);
        }
    }

    #[test]
    fn a_group_leaves_out_the_point_only_if_its_total_requires_it() {
        let on = |text, point: u8| parse_with_point(text, Number::from_total(point));
        assert_eq!(on("$54 across", 4), parse("54 across except 4"));
        assert_eq!(on("26 across except the point", 8), parse("26 across but the 8"));
        assert_eq!(on("60 outside", 4), parse("60 outside"));
        assert!(on("27 across", 6).unwrap_err().contains("needs a point of 4 or 5 or 9 or 10"));
    }

    #[test]
    fn ambiguous_calls_are_refused() {
        for call in [
            "10 hard 8",
            "6 odds",
            "place 6 and 8",
            "inside",
            "0 across",
            "5 each",
            "6 each on 6 and 6",
        ] {
            assert!(parse(call).is_err(), "{call}");
        }
        assert_eq!(
            parse("$45 inside").unwrap_err(),
            "45 does not divide among the numbers: inside takes multiples of 22, such as 44"
        );
    }
}
