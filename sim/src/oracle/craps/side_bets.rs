//! Bets over several rolls. Each keeps the list of rolls since it was made, and is decided by that
//! list alone (`protocol/docs/craps.md`, "Bets over several rolls").

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::{self, Dice, Ratio};
use bitcraps_protocol::wire::{decode, encode};

use super::catalogue::{Outcomes, POINTS, Pay, total, ways};

/// Pays by score. A score between two entries pays as the lower one.
pub(super) type Ladder = SortedMap<usize, Pay>;

/// A roll, with the point before it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Throw {
    pub(super) dice: Dice,
    pub(super) point: Option<u8>,
}

/// The rule that decides a multi-roll bet.
#[derive(Clone, Debug)]
pub(super) enum SideBet {
    /// By its score at the next 7 or the seven-out, or as soon as the score is `complete`.
    Scored { score: Score, pays: Ladder, until_seven_out: bool, complete: Option<usize> },
    /// At the seven-out, by the point whose repeats pay best.
    Replay(Vec<(u8, Ladder)>),
    /// By exact sequences of rolls.
    Sequence(Vec<(&'static [Step], Pay)>),
}

/// The quantity that a bet counts.
#[derive(Clone, Copy, Debug)]
pub(super) enum Score {
    DifferentTotals(&'static [u8]),
    Hits(Outcomes),
    /// The most hits of a single one of these outcomes.
    HitsOfOne(Outcomes),
    DifferentDoubles,
    PointsInAllWays,
    PointsMade,
    PassWins,
    Rolls,
}

/// One roll of a sequence.
#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Seven,
    Point,
}

/// Where a bet stands after a roll.
#[derive(Clone, Copy, Debug)]
pub(super) enum Standing {
    Open,
    Lost,
    Paid(Pay),
}

impl SideBet {
    /// Decides the bet by all rolls that it has seen; there is at least one.
    pub(super) fn after(&self, seen: &[Throw]) -> Standing {
        let last = seen[seen.len() - 1];
        let is_seven = total(last.dice) == 7;
        let is_seven_out = is_seven && last.point.is_some();
        let ended = |pay: Option<Pay>| pay.map_or(Standing::Lost, Standing::Paid);
        match self {
            Self::Scored { score, pays, until_seven_out, complete } => {
                let score = score.of(seen);
                let is_over = if *until_seven_out { is_seven_out } else { is_seven };
                if is_over || *complete == Some(score) {
                    return ended(pay_at(pays, score));
                }
                Standing::Open
            }
            Self::Replay(ladders) if is_seven_out => {
                let times = |point| seen.iter().filter(|it| it.made() == Some(point)).count();
                let pays = ladders.iter().filter_map(|(point, pays)| pay_at(pays, times(*point)));
                ended(pays.reduce(|best, pay| if pay.exceeds(best) { pay } else { best }))
            }
            Self::Replay(_) => Standing::Open,
            Self::Sequence(wins) => {
                let follows = |steps: &[Step]| {
                    steps.len() >= seen.len()
                        && steps.iter().zip(seen).all(|(step, throw)| match step {
                            Step::Seven => total(throw.dice) == 7,
                            Step::Point => POINTS.contains(&total(throw.dice)),
                        })
                };
                match wins.iter().find(|(steps, _)| follows(steps)) {
                    Some((steps, pay)) if steps.len() == seen.len() => Standing::Paid(*pay),
                    Some(_) => Standing::Open,
                    None => Standing::Lost,
                }
            }
        }
    }

    /// Everything that it can pay.
    pub(super) fn pays(&self) -> Vec<Pay> {
        match self {
            Self::Scored { pays, .. } => pays.values().copied().collect(),
            Self::Replay(ladders) => {
                ladders.iter().flat_map(|(_, pays)| pays.values().copied()).collect()
            }
            Self::Sequence(wins) => wins.iter().map(|(_, pay)| *pay).collect(),
        }
    }
}

impl Score {
    fn of(self, seen: &[Throw]) -> usize {
        let rolls = || seen.iter().map(|throw| throw.dice);
        match self {
            Self::DifferentTotals(of) => distinct(rolls().map(total).filter(|it| of.contains(it))),
            Self::Hits(of) => rolls().filter(|dice| of.has(*dice)).count(),
            Self::HitsOfOne(of) => {
                let hits = |dice| rolls().filter(|other| *other == dice).count();
                rolls().filter(|dice| of.has(*dice)).map(hits).max().unwrap_or(0)
            }
            Self::DifferentDoubles => distinct(rolls().map(Dice::faces).filter(|(a, b)| a == b)),
            Self::PointsInAllWays => {
                let is_complete = |point: &&u8| {
                    let faces = rolls().filter(|dice| total(*dice) == **point).map(Dice::faces);
                    distinct(faces.map(|(a, b)| a.min(b))) as u128 == ways(**point).div_ceil(2)
                };
                POINTS.iter().filter(is_complete).count()
            }
            Self::PointsMade => distinct(seen.iter().filter_map(Throw::made)),
            Self::PassWins => {
                let is_natural =
                    |it: &Throw| it.point.is_none() && matches!(total(it.dice), 7 | 11);
                seen.iter().filter(|it| is_natural(it) || it.made().is_some()).count()
            }
            Self::Rolls => seen.len(),
        }
    }
}

impl Throw {
    /// The point that this roll made.
    fn made(&self) -> Option<u8> {
        self.point.filter(|point| *point == total(self.dice))
    }
}

/// Reads a pay table of the house rules.
pub(super) fn ladder(pays: &craps::Ladder) -> Ladder {
    let rungs: SortedMap<u8, Ratio> = decode(&encode(pays), usize::MAX).expect("it is such a map");
    rungs.into_iter().map(|(score, pay)| (score.into(), pay.into())).collect()
}

/// Returns the payout of a score; `None` if it loses.
pub(super) fn pay_at(pays: &Ladder, score: usize) -> Option<Pay> {
    pays.range(..=score).next_back().map(|(_, pay)| *pay)
}

fn distinct<T: Ord>(items: impl Iterator<Item = T>) -> usize {
    items.collect::<SortedSet<T>>().len()
}
