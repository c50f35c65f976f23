//! Parses the options that follow a bet: limits, skipped numbers and progressions.

use bitcraps_protocol::craps::{Bet, Outcome, spoken};

use super::super::calls::amount;
use super::super::part::{Flat, Progression, Skip, Step, Steps, Wager, number_of};

/// The most presses that can be counted: more doublings would overflow any stake.
const MAX_PRESSES: u32 = 60;

/// An option of the preceding bets.
pub(super) enum BetOption {
    Limit(usize, Option<Bet>),
    Skip(Skip),
    Progression(Outcome, Steps),
    /// Another step of the progression, after a comma.
    Step(Step),
    Repeat,
}

/// Parses an option, in lower case, that follows `latest`. Returns `None` if `text` is not one.
pub(super) fn parse(text: &str, latest: Option<&Wager>) -> Option<Result<BetOption, String>> {
    if let Some(Wager::Flat(Flat { progression: Some(progression), .. })) = latest
        && matches!(progression.steps, Steps::Listed(_))
        && !text.contains(char::is_whitespace)
        && let Ok(step) = step(text)
    {
        return Some(Ok(BetOption::Step(step)));
    }
    let limits = ["at most", "up to", "no more than"];
    if let Some(rest) = limits.iter().find_map(|prefix| text.strip_prefix(prefix)) {
        return Some(
            limit(rest).ok_or_else(|| format!("{text:?}: expected a limit such as at most 2")),
        );
    }
    let words: Vec<&str> = text.split_whitespace().collect();
    let progression = |on, steps: Result<Steps, _>| steps.map(|it| BetOption::Progression(on, it));
    Some(match words[..] {
        ["except" | "skip" | "not", "the", "point"] => Ok(BetOption::Skip(Skip::Point)),
        ["unless", "covered"] => Ok(BetOption::Skip(Skip::Covered)),
        ["repeat"] | ["then", "repeat" | "regress"] => Ok(BetOption::Repeat),
        ["press", "to", ..] => return None,
        ["press", ref rest @ ..] => progression(Outcome::Win, presses(rest)),
        ["on", "a", "win", ref rest @ ..] | [ref rest @ .., "on", "a", "win"] => {
            progression(Outcome::Win, steps(rest))
        }
        ["on", "a", "loss", ref rest @ ..] | [ref rest @ .., "on", "a", "loss"] => {
            progression(Outcome::Lose, steps(rest))
        }
        _ => return None,
    })
}

impl BetOption {
    pub(super) fn apply(&self, flat: &mut Flat) -> Result<(), String> {
        match self {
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
            Self::Skip(_) if flat.skip.is_some() => {
                return Err("choose either except the point or unless covered".into());
            }
            Self::Skip(skip) => flat.skip = Some(*skip),
            Self::Progression(..) if flat.progression.is_some() => {
                return Err("a bet can have one progression: remove the other".into());
            }
            Self::Progression(on, steps) => {
                let steps = steps.clone();
                flat.progression = Some(Progression { on: *on, steps, repeats: false });
            }
            Self::Step(step) => {
                if let Some(Progression { steps: Steps::Listed(steps), .. }) = &mut flat.progression
                {
                    steps.push(*step);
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
        }
        Ok(())
    }
}

fn limit(text: &str) -> Option<BetOption> {
    let (most, counting) = match text.split_once(" counting ") {
        Some((most, other)) => (most, Some(spoken::whole_bet(other.trim()).ok()?)),
        None => (text, None),
    };
    Some(BetOption::Limit(most.trim().parse().ok()?, counting))
}

fn presses(words: &[&str]) -> Result<Steps, String> {
    let count = match words {
        [] => return Ok(Steps::Doubling),
        ["by", chips] => return Ok(Steps::Adding(amount(chips)?)),
        ["once"] => Some(1),
        ["twice"] => Some(2),
        [count, "times"] => count.parse().ok().filter(|count| (1..=MAX_PRESSES).contains(count)),
        _ => None,
    };
    let count = count.ok_or("expected press, press twice, press 3 times or press by 6")?;
    Ok(Steps::Listed((1..=count).map(|press| Step::Times(1 << press)).collect()))
}

fn steps(words: &[&str]) -> Result<Steps, String> {
    match words {
        [] => Err("list the next stakes, as in on a win 20 30 or on a loss double".into()),
        ["double"] => Ok(Steps::Doubling),
        ["add", chips] => Ok(Steps::Adding(amount(chips)?)),
        _ => words.iter().copied().map(step).collect::<Result<_, _>>().map(Steps::Listed),
    }
}

fn step(word: &str) -> Result<Step, String> {
    match word.strip_suffix(['x', '×']) {
        Some(times) => amount(times).map(|times| Step::Times(times.0)),
        None => amount(word).map(Step::Chips),
    }
}
