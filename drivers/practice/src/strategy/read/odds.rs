//! Parses odds: their size, and the flat bets that they go behind.

use bitcraps_protocol::craps::spoken::{self, Typed};
use bitcraps_protocol::craps::{Bet, Number};

use super::super::calls;
use super::super::part::{Size, Wager, is_laid, origin};

/// Parses odds with a verb or a relative size, in lower case. Returns `None` for any other text.
pub(super) fn parse(text: &str) -> Result<Option<Wager>, String> {
    let text = text.replace(" times", "x");
    let Some((verb @ ("take" | "taking" | "lay" | "laying"), rest)) =
        text.split_once(char::is_whitespace).filter(|_| text.contains("odds"))
    else {
        return Ok(sized(&text)?.map(|(among, size)| Wager::Odds { among, size }));
    };
    let (mut among, size) = any(rest.trim_start())?;
    among.retain(|odds| is_laid(*odds) == verb.starts_with("lay"));
    if among.is_empty() {
        return Err("odds are taken behind pass and come, and laid behind the don'ts: change or \
                    remove the verb"
            .into());
    }
    Ok(Some(Wager::Odds { among, size }))
}

/// Parses the text after `with` in `pass 10 with 2x odds`, in lower case.
pub(super) fn behind(flat: Bet, text: &str) -> Result<Wager, String> {
    let (mut among, size) = any(&text.replace(" times", "x"))?;
    let named = named_number(&among);
    among.retain(|odds| odds.flat().map(origin) == Some(flat));
    check_line_odds(named, &among, &[])?;
    if among.is_empty() {
        return Err(format!("{flat} does not take these odds: write them on their own line"));
    }
    Ok(Wager::Odds { among, size })
}

/// Refuses `odds on 6`, unless the line applies only on that point. Its number selects come and put
/// bets, but a line bet would get odds on any point.
pub(super) fn check_number(among: &[Bet], points: &[Number]) -> Result<(), String> {
    check_line_odds(named_number(among), among, points)
}

/// Returns the number of the come odds in `among`, if they all have the same.
fn named_number(among: &[Bet]) -> Option<Number> {
    let is_named = |on: &Number| {
        among.contains(&Bet::ComeOdds(*on)) || among.contains(&Bet::DontComeOdds(*on))
    };
    let mut named = Number::ALL.into_iter().filter(is_named);
    named.next().filter(|_| named.next().is_none())
}

fn check_line_odds(named: Option<Number>, among: &[Bet], points: &[Number]) -> Result<(), String> {
    let has_line = among.contains(&Bet::PassOdds) || among.contains(&Bet::DontPassOdds);
    match named {
        Some(number) if has_line && points != [number] => Err(format!(
            "odds on {number} could be behind a line bet or a come bet: write point {number}: odds \
             pass 2x, or odds come {number} 2x"
        )),
        Some(_) | None => Ok(()),
    }
}

/// Returns the odds bets that `typed` can mean, or the other bet that it names.
pub(super) fn among(typed: Typed) -> Result<Vec<Bet>, Bet> {
    match typed {
        Typed::Odds(odds) => Ok(odds.among().to_vec()),
        Typed::Bet(bet) if bet.flat().is_some() => Ok(vec![bet]),
        Typed::Bet(bet) => Err(bet),
    }
}

/// Parses odds with a relative size or a number of chips.
fn any(text: &str) -> Result<(Vec<Bet>, Size), String> {
    if let Some(sized) = sized(text)? {
        return Ok(sized);
    }
    let wrong =
        || "give the odds and their size, such as 2x odds, full odds or $20 odds".to_owned();
    let [(typed, amount)] =
        calls::parse(text).map_err(|_| wrong())?.try_into().map_err(|_| wrong())?;
    Ok((among(typed).map_err(|_| wrong())?, Size::Chips(amount)))
}

/// Parses odds with a relative size. Returns `None` if `text` has no such size.
fn sized(text: &str) -> Result<Option<(Vec<Bet>, Size)>, String> {
    let (first, last) = (text.split_whitespace().next(), text.split_whitespace().next_back());
    for word in [last, first].into_iter().flatten() {
        let Some(mut size) = size(word) else { continue };
        let rest = text.strip_suffix(word).or_else(|| text.strip_prefix(word)).unwrap_or(text);
        let name = match (rest.trim_end().strip_suffix(" to win"), size) {
            (Some(name), Size::Times(times)) => {
                size = Size::ToWin(times);
                name
            }
            _ => rest,
        };
        let among = among(spoken::bet(name).map_err(|error| error.to_string())?)
            .map_err(|bet| format!("only odds can be {word}: give an amount in chips for {bet}"))?;
        return Ok(Some((among, size)));
    }
    let is_multiple =
        |word: &&str| word.starts_with(char::is_numeric) && word.ends_with(['x', '×']);
    if let Some(word) = text.split_whitespace().find(is_multiple)
        && text.contains("odds")
        && size(word).is_none()
    {
        return Err(format!(
            "{word:?}: write odds like 10x, or like 1-2-3x with a multiple each for 4 and 10, 5 \
             and 9, and 6 and 8. For a fraction, give them in chips"
        ));
    }
    Ok(None)
}

/// Parses a relative size, such as `2x`, `3-4-5x` or `full`.
fn size(word: &str) -> Option<Size> {
    match word {
        "full" | "max" | "maximum" => Some(Size::Full),
        "single" => Some(Size::Times(1)),
        "double" => Some(Size::Times(2)),
        "triple" => Some(Size::Times(3)),
        word => match word.strip_suffix(['x', '×'])?.parse() {
            // As in house rules, this is short for 3-4-5x.
            Ok(345) => spoken::odds_multiples("345x").map(Size::PerNumber),
            // These digits could be a list, as in 123x.
            Ok(100..=999) if spoken::odds_multiples(word).is_none() => None,
            Ok(times) => Some(Size::Times(times)),
            Err(_) => spoken::odds_multiples(word).map(Size::PerNumber),
        },
    }
}
