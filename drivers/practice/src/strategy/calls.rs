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

const FILLERS: [&str; 7] = ["all", "bet", "for", "numbers", "on", "place", "the"];

/// Parses a call into its bets and their stakes: at least one, and none of zero chips.
///
/// # Errors
///
/// Returns a message that says what to type instead.
pub fn parse(text: &str) -> Result<Vec<(Typed, Chips)>, String> {
    let lower = text.to_lowercase();
    let words: Vec<&str> = lower.split_whitespace().collect();
    if let Some((name, numbers)) = GROUPS.iter().find(|(name, _)| words.contains(name)) {
        return group(name, numbers, &words);
    }
    if let Some(at) = words.iter().position(|word| *word == "each") {
        return each(&words[..at], &words[at + 1..]);
    }
    let stake = spoken::stake(text).or_else(|misread| amount_first(text).ok_or(misread));
    let (typed, amount) = stake.map_err(|misread| misread.to_string())?;
    Ok(vec![(typed, spoken::some(amount).map_err(|misread| misread.to_string())?)])
}

/// Parses a positive number of chips.
pub(super) fn amount(text: &str) -> Result<Chips, String> {
    spoken::chips(text).and_then(spoken::some).map_err(|misread| format!("{text:?}: {misread}"))
}

/// Divides a total among place bets: six chips on the 6 and the 8 for every five on the others.
fn group(name: &str, numbers: &[Number], words: &[&str]) -> Result<Vec<(Typed, Chips)>, String> {
    let share = |number: &Number| if matches!(number, Number::Six | Number::Eight) { 6 } else { 5 };
    let unit: u64 = numbers.iter().map(share).sum();
    let rest = words.iter().copied().filter(|word| *word != name && !FILLERS.contains(word));
    let Ok(Chips(total)) = amount(&rest.collect::<Vec<_>>().join(" ")) else {
        return Err(format!("give the total of all its numbers, such as \"{} {name}\"", 2 * unit));
    };
    if !total.is_multiple_of(unit) {
        let below = (total - total % unit).max(unit);
        return Err(format!(
            "{total} does not divide among the numbers: {name} takes multiples of {unit}, such as \
             {below}"
        ));
    }
    let stake = |number| (Typed::Bet(Bet::Place(number)), Chips(total / unit * share(&number)));
    Ok(numbers.iter().copied().map(stake).collect())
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
        let bet = spoken::whole_bet(text).map_err(|misread| format!("{text:?}: {misread}"))?;
        if bets.contains(&(Typed::Bet(bet), stake)) {
            return Err(format!("{bet} is named twice: name each bet once"));
        }
        bets.push((Typed::Bet(bet), stake));
    }
    Ok(bets)
}

/// Parses `$5 hard 8`. Only a currency sign tells a leading amount from a number.
fn amount_first(text: &str) -> Option<(Typed, Chips)> {
    let (first, rest) = text.trim().split_once(char::is_whitespace)?;
    let amount = spoken::chips(first).ok().filter(|_| first.contains(['$', '€', '£', '¥']))?;
    Some((spoken::bet(rest.trim()).ok()?, amount))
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
            ("$10 place 5", "place:5 10"),
            ("place 5 10", "place:5 10"),
        ] {
            assert_eq!(bets(call), expected);
        }
    }

    #[test]
    fn ambiguous_calls_are_refused() {
        for call in
            ["10 hard 8", "place 6 and 8", "inside", "0 across", "5 each", "6 each on 6 and 6"]
        {
            assert!(parse(call).is_err(), "{call}");
        }
        assert_eq!(
            parse("$45 inside").unwrap_err(),
            "45 does not divide among the numbers: inside takes multiples of 22, such as 44"
        );
    }
}
