//! Parses the options that follow a bet: limits, skipped numbers and progressions.

use bitcraps_protocol::craps::{Bet, Chips, Number, Outcome, spoken};

use super::super::calls::{amount, place_unit};
use super::super::part::{Flat, Progression, Skip, Step, Steps, Wager, number_of};

/// The most presses that can be counted: more doublings would overflow any stake.
const MAX_PRESSES: u32 = 60;
/// `1,600` after a stake of 800 is one amount, because no progression falls by this factor.
const UNLIKELY_FALL: u64 = 50;
/// The largest factor between consecutive stakes of an ordinary progression.
const ORDINARY_FACTOR: u64 = 10;
/// The largest first and second numbers of a list that could count units, as `1 3 2 6` does.
const MAX_UNITS: [u64; 2] = [3, 10];
const SAME_BET: &str = "same bet keeps the last step of a progression: to keep the stake for one \
                        step, list the stakes, as in on a win 1x 2x";
const EXAMPLES: &str = "press, press one unit, on a win 20 30, double on a loss or at most 2";

/// An option of the preceding bets.
pub(super) enum BetOption {
    Limit(usize, Option<Bet>),
    Skip(Skip),
    Progression(Outcome, Change),
    /// More steps of the progression, after a comma.
    Step(String),
    /// Takes these chips off an adding progression after this outcome.
    Subtract(Outcome, Chips),
    Repeat,
    /// Keeps the stake, which is the default.
    Same,
}

/// The steps of a progression, some of which depend on the bet.
pub(super) enum Change {
    Steps(Steps),
    /// The words of a list of stakes.
    Listed(Vec<String>),
    /// A cycle such as `1-3-2-6`, which includes the first stake.
    Series(Vec<u64>),
    /// Adds this many units.
    Units(u64),
    /// D'Alembert, by these chips or else by the first stake.
    UpAndDown(Option<Chips>),
}

/// Parses an option, in lower case, that follows `latest`. Returns `None` if `text` is not one.
pub(super) fn parse(text: &str, latest: Option<&Wager>) -> Option<Result<BetOption, String>> {
    if let Some(Wager::Flat(Flat { progression: Some(progression), .. })) = latest
        && matches!(progression.steps, Steps::Listed(_))
        && !text.contains(char::is_whitespace)
        && (step(text).is_ok() || list(text).is_some())
    {
        return Some(Ok(BetOption::Step(text.into())));
    }
    let limits = ["at most", "up to", "no more than"];
    if let Some(rest) = limits.iter().find_map(|prefix| text.strip_prefix(prefix)) {
        return Some(
            limit(rest).ok_or_else(|| format!("{text:?}: expected a limit such as at most 2")),
        );
    }
    let words: Vec<&str> = text.split_whitespace().collect();
    let (words, outcome) = match words[..] {
        ["on" | "after", "a" | "each" | "every", outcome, ref rest @ ..]
        | [ref rest @ .., "on" | "after", "a" | "each" | "every", outcome] => match outcome {
            "win" | "hit" => (rest, Some(Outcome::Win)),
            "loss" => (rest, Some(Outcome::Lose)),
            _ => (&words[..], None),
        },
        _ => (&words[..], None),
    };
    if let Some(system) = system(words).filter(|_| outcome.is_none()) {
        return Some(system.map_err(|reason| format!("{text:?}: {reason}")));
    }
    let change = match (words, outcome) {
        (["subtract", chips], Some(on)) => {
            return Some(amount(chips).map(|chips| BetOption::Subtract(on, chips)));
        }
        (["except" | "skip" | "not", "the", "point"], None) => {
            return Some(Ok(BetOption::Skip(Skip::Point)));
        }
        (["unless", "covered"], None) => return Some(Ok(BetOption::Skip(Skip::Covered))),
        (["repeat"] | ["then", "repeat" | "regress"], None) => return Some(Ok(BetOption::Repeat)),
        (["same", "bet"], None) => return Some(Ok(BetOption::Same)),
        (["press", "to", ..], None) => return None,
        (["press", "it", rest @ ..] | ["press", rest @ ..], _) => press(rest),
        (["parlay", rest @ ..] | ["let", "it", "ride", rest @ ..], None | Some(Outcome::Win)) => {
            parlay(rest, latest)
        }
        (["full", "press"], _) => {
            Err("this could double the stake or add the winnings: write press to double it".into())
        }
        (["working"] | ["off"], None) => {
            Err("a strategy cannot call bets on or off: set works_on_come_out in the house rules"
                .into())
        }
        (words, Some(_)) => steps(words),
        (_, None) => return None,
    };
    let on = outcome.unwrap_or(Outcome::Win);
    let option = change.map(|change| BetOption::Progression(on, change));
    Some(option.map_err(|reason| format!("{text:?}: {reason}")))
}

/// Parses a betting system that is given by its name.
fn system(words: &[&str]) -> Option<Result<BetOption, String>> {
    let words = words.strip_suffix(&["system"]).unwrap_or(words);
    let (on, words) = match words {
        ["reverse" | "contra", rest @ ..] => (Outcome::Win, rest),
        _ => (Outcome::Lose, words),
    };
    let (name, rest) = words.split_first()?;
    let change = match (name.replace(['\'', '’'], "").as_str(), rest) {
        ("martingale", []) => Ok(Change::Steps(Steps::Doubling)),
        ("dalembert", []) => Ok(Change::UpAndDown(None)),
        ("dalembert", ["by", chips]) => amount(chips).map(|it| Change::UpAndDown(Some(it))),
        (name, []) if series(name).is_some() => {
            Err(format!("say when it advances: on a win {name}, or on a loss {name}"))
        }
        _ => return None,
    };
    Some(change.map(|change| BetOption::Progression(on, change)))
}

/// Returns the error for `text`, which follows a bet and is not an option. `reason` is why it is not
/// a bet either.
pub(super) fn explain(text: &str, reason: String) -> String {
    if super::is_unknown_wager(text) {
        format!("{text:?} is neither a bet nor an option such as {EXAMPLES}")
    } else if reason.starts_with('"') {
        reason
    } else {
        format!("{text:?}: {reason}")
    }
}

impl BetOption {
    /// Fails if the option cannot come after `earlier` ones of the same call.
    pub(super) fn check_order(&self, earlier: &[Self]) -> Result<(), String> {
        let changes_stake = matches!(self, Self::Progression(..) | Self::Step(_) | Self::Repeat);
        if changes_stake && earlier.iter().any(|option| matches!(option, Self::Same)) {
            return Err(SAME_BET.into());
        }
        Ok(())
    }

    /// Applies the option to `flat`.
    pub(super) fn apply(&self, flat: &mut Flat) -> Result<(), String> {
        match self {
            Self::Limit(most, None) if *most > Number::ALL.len() => {
                return Err(format!(
                    "a limit counts bets, so {most} has no effect: to limit the stake, list the \
                     stakes, as in on a win 2x 4x"
                ));
            }
            Self::Limit(most, counting) => {
                let has_several = matches!(flat.bet, Bet::Come | Bet::DontCome | Bet::Place(_));
                if !has_several && counting.is_none() {
                    return Err("only come, don't come and place bets take a limit, unless it \
                                counts another bet: at most 2 counting come"
                        .into());
                }
                (flat.most, flat.counting) = (*most, *counting);
            }
            Self::Skip(_) if number_of(flat.bet).is_none() => {
                return Err(format!("{} has no number to skip: remove this option", flat.bet));
            }
            Self::Skip(skip) if flat.skip.is_some_and(|other| other != *skip) => {
                return Err("choose either except the point or unless covered".into());
            }
            Self::Skip(skip) => flat.skip = Some(*skip),
            Self::Progression(..) if flat.progression.is_some() => {
                return Err("a bet can have one progression: remove the other".into());
            }
            Self::Progression(on, change) => {
                let steps = change.steps(flat)?;
                let repeats = matches!(change, Change::Series(_));
                flat.progression = Some(Progression { on: *on, steps, repeats });
            }
            Self::Subtract(outcome, chips) => match &mut flat.progression {
                Some(Progression { on, steps, .. })
                    if on != outcome && *steps == Steps::Adding(*chips) =>
                {
                    *steps = Steps::UpAndDown(*chips);
                }
                Some(_) | None => {
                    return Err("subtract must follow an equal add: write on a loss add 5, on a \
                                win subtract 5"
                        .into());
                }
            },
            Self::Step(word) => {
                if let Some(Progression { steps: Steps::Listed(steps), .. }) = &mut flat.progression
                {
                    push_steps(steps, flat.amount, word)?;
                }
            }
            Self::Repeat => match &mut flat.progression {
                Some(Progression { steps: Steps::Listed(_), repeats, .. }) => *repeats = true,
                Some(_) | None => {
                    return Err("only a progression with a last step can start over: write \
                                press twice, then repeat"
                        .into());
                }
            },
            Self::Same => match &flat.progression {
                Some(Progression { steps: Steps::Listed(_), repeats: false, .. }) | None => {}
                Some(_) => return Err(SAME_BET.into()),
            },
        }
        Ok(())
    }
}

impl Change {
    fn steps(&self, flat: &Flat) -> Result<Steps, String> {
        match (self, flat.bet) {
            (Self::Steps(steps), _) => Ok(steps.clone()),
            (Self::Listed(words), _) => {
                let mut steps = Vec::new();
                for word in words {
                    push_steps(&mut steps, flat.amount, word)?;
                }
                if !words.iter().any(|word| word.contains(['$', '€', '£', '¥'])) {
                    check_plain_list(&steps, flat.amount)?;
                }
                Ok(Steps::Listed(steps))
            }
            (Self::Series(series), _) => {
                let step: fn(u64) -> Step = match series[0] {
                    1 => Step::Times,
                    first if first == flat.amount.0 => |chips| Step::Chips(Chips(chips)),
                    _ => {
                        return Err(format!(
                            "a series starts with 1 for units, or with the first stake of {}: \
                             write it like 1-3-2-6, or list the next stakes with spaces",
                            flat.amount.0
                        ));
                    }
                };
                Ok(Steps::Listed(series[1..].iter().copied().map(step).collect()))
            }
            (Self::UpAndDown(chips), _) => Ok(Steps::UpAndDown(chips.unwrap_or(flat.amount))),
            (Self::Units(count), Bet::Place(on)) if Number::POINTS.contains(&on) => {
                Ok(Steps::Adding(Chips(count.saturating_mul(place_unit(on)))))
            }
            (Self::Units(_), bet) => {
                Err(format!("{bet} has no usual unit: give the chips, as in press by 5"))
            }
        }
    }
}

fn limit(text: &str) -> Option<BetOption> {
    let (most, counting) = match text.split_once(" counting ") {
        Some((most, other)) => (most, Some(spoken::whole_bet(other.trim()).ok()?)),
        None => (text, None),
    };
    Some(BetOption::Limit(most.trim().parse().ok()?, counting))
}

fn press(words: &[&str]) -> Result<Change, String> {
    let adding = |chips| amount(chips).map(|chips| Change::Steps(Steps::Adding(chips)));
    match words {
        ["by", count, "unit" | "units"] | [count, "unit" | "units"] => match *count {
            "a" | "one" => Ok(Change::Units(1)),
            "two" => Ok(Change::Units(2)),
            "three" => Ok(Change::Units(3)),
            count => amount(count).map(|Chips(count)| Change::Units(count)),
        },
        ["by", chips] => adding(chips),
        [chips] if chips.starts_with('$') => adding(chips),
        _ => doublings(words).ok_or_else(|| {
            "expected press, press twice, press 3 times, press one unit or press by 6".into()
        }),
    }
}

/// Adding the winnings doubles the stake of a bet that pays even money.
fn parlay(words: &[&str], latest: Option<&Wager>) -> Result<Change, String> {
    if let Some(Wager::Flat(Flat { bet, .. })) = latest
        && !matches!(bet, Bet::Pass | Bet::DontPass | Bet::Come | Bet::DontCome)
    {
        return Err(format!(
            "{bet} is not a line or come bet: list its stakes, as in on a win 20 30"
        ));
    }
    doublings(words).ok_or_else(|| "expected parlay, parlay twice or parlay 3 times".into())
}

/// Parses how often a stake is doubled. No words mean always.
fn doublings(words: &[&str]) -> Option<Change> {
    let count = match words {
        [] => return Some(Change::Steps(Steps::Doubling)),
        ["once"] => 1,
        ["twice"] => 2,
        [count, "times"] => count.parse().ok().filter(|count| (1..=MAX_PRESSES).contains(count))?,
        _ => return None,
    };
    Some(Change::Steps(Steps::Listed((1..=count).map(|press| Step::Times(1 << press)).collect())))
}

fn steps(words: &[&str]) -> Result<Change, String> {
    match words {
        [] => Err("list the next stakes, as in on a win 20 30 or on a loss double".into()),
        ["double"] | ["double", "it" | "up"] => Ok(Change::Steps(Steps::Doubling)),
        ["add", chips] => Ok(Change::Steps(Steps::Adding(amount(chips)?))),
        _ => Ok(match series(&words.join(" ")) {
            Some(series) => Change::Series(series),
            None => Change::Listed(words.iter().map(|word| (*word).into()).collect()),
        }),
    }
}

/// Parses two or more positive numbers that are separated by dashes.
fn series(text: &str) -> Option<Vec<u64>> {
    let numbers = text.split(['-', '–']).map(|part| part.trim().parse().ok().filter(|it| *it > 0));
    numbers.collect::<Option<Vec<u64>>>().filter(|numbers| numbers.len() > 1)
}

/// Refuses a list of bare numbers that starts as a series with dashes does: with the first stake, or
/// with a few units.
fn check_plain_list(steps: &[Step], Chips(stake): Chips) -> Result<(), String> {
    let chips = steps.iter().map(|step| match step {
        Step::Chips(Chips(chips)) => Some(*chips),
        Step::Times(_) => None,
    });
    let Some(chips) = chips.collect::<Option<Vec<u64>>>() else { return Ok(()) };
    let first = chips[0];
    if first == stake {
        return Err(format!(
            "the list could include the first stake or follow it: join a cycle with dashes, as in \
             {first}-{}, or start with ${first} to bet {first} twice",
            chips.get(1).copied().unwrap_or(first.saturating_mul(2))
        ));
    }
    if first < stake && chips.iter().zip(MAX_UNITS).all(|(chips, most)| *chips <= most) {
        return Err(format!(
            "the list could count units or chips: write units like 1-3-2-6 or 2x 4x, or start \
             with ${first} for chips"
        ));
    }
    Ok(())
}

/// Appends the steps of `word` to those of a bet whose stake starts at `first`.
///
/// A comma that could separate either thousands or steps separates thousands. It is
/// refused only if the steps would be an ordinary progression, as `75,100` is after 50. One stake
/// would then be at least 100 times the previous one.
fn push_steps(steps: &mut Vec<Step>, first: Chips, word: &str) -> Result<(), String> {
    let stake = |step: &Step| match step {
        Step::Chips(chips) => chips.0,
        Step::Times(times) => first.0.saturating_mul(*times),
    };
    let before = steps.last().map_or(first.0, stake);
    match (step(word), list(word)) {
        (Ok(one), Some(several)) if stake(&several[0]).saturating_mul(UNLIKELY_FALL) > before => {
            let joined = word.replace(',', "");
            let spaced = word.replace(',', " ");
            let neighbour = before.max(stake(&several[1]));
            if stake(&several[0]).saturating_mul(ORDINARY_FACTOR) >= neighbour {
                return Err(format!(
                    "{word:?} could be one stake or several: write {joined} or {spaced}"
                ));
            }
            steps.push(one);
        }
        (Err(_), Some(several)) => steps.extend(several),
        (one, _) => steps.push(one?),
    }
    Ok(())
}

/// Parses two or more steps that are separated by commas alone. `1,050` is not such a list.
fn list(word: &str) -> Option<Vec<Step>> {
    let steps = word.split(',').map(|part| step(part).ok().filter(|_| !part.starts_with('0')));
    steps.collect::<Option<Vec<_>>>().filter(|steps| steps.len() > 1)
}

fn step(word: &str) -> Result<Step, String> {
    match word.strip_suffix(['x', '×']) {
        Some(times) => amount(times).map(|times| Step::Times(times.0)),
        None => amount(word).map(Step::Chips),
    }
}
