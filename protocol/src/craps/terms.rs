//! The types that make up a catalogue entry, and how an entry decides a bet on a roll.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::dice::Rolls;
use super::pays::{Rounding, Vig, VigWhen};
use super::ratio::greatest_common_divisor;
use super::rules::Limit;
use super::side_bets::{Memory, Roll, SideBet, Step};
use super::{Bet, Chips, Dice, Number, Ratio};

pub(super) struct Terms<'r> {
    /// When it may be made or added to.
    pub(super) opens: Opens,
    /// Whether it must stay up until it is decided. Side bets must after their first roll, whatever
    /// this says.
    pub(super) contract: bool,
    pub(super) limit: Limit,
    /// Its winning and losing conditions, and its payouts.
    pub(super) decided: Decided<'r>,
    /// Whether it is on by default, unless the player has called it.
    pub(super) works: bool,
    /// Its behaviour while off; `None` if it is always on.
    pub(super) when_off: Option<WhenOff>,
    /// Whether it stays up after a win.
    pub(super) stays: bool,
    /// The vig, and the amount it is charged on.
    pub(super) vig: Option<(Vig, VigOn)>,
    /// Whether every stake must be one that pays without rounding.
    pub(super) exact: bool,
    /// How its cost to the bank combines with that of other bets.
    pub(super) reserve: Reserve,
}

/// When a bet may be made or added to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Opens {
    /// At any time.
    Always,
    /// On the come-out.
    PuckOff,
    /// While there is a point.
    PuckOn,
    /// Before the first roll of a hand.
    NewHand,
    /// Before the first roll of a hand, or after any 7.
    AfterSeven,
    /// Never: a come or don't-come bet travels here.
    Travels,
    /// While its flat bet is up, up to a multiple of it.
    Behind { flat: Bet, cap: Ratio },
    /// Never: this table does not offer it.
    NotOffered,
}

/// The way a bet is decided.
#[derive(Clone, Copy)]
pub(super) enum Decided<'r> {
    /// By a single roll, independently of earlier ones.
    ByRoll {
        /// The rolls that win, and what they pay.
        pays: Pays,
        /// The rolls that lose.
        loses: Rolls,
        /// The rolls that return the stake.
        pushes: Rolls,
        /// The bet that it becomes on any other number.
        travels: Option<fn(Number) -> Bet>,
    },
    /// By several rolls, which a side bet tracks.
    ByHistory(SideBet<'r>),
}

/// The behaviour of a bet that is off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WhenOff {
    /// It neither wins nor loses, and stays up.
    Stays,
    /// The roll that would decide it returns the stake.
    Returned,
}

/// The amount that a vig is charged on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum VigOn {
    Stake,
    /// The potential win.
    Win,
}

/// How a bet's cost to the bank combines with that of others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reserve {
    /// It is a one-roll bet: only those that win on the same outcome add up.
    NextRoll,
    /// It is a flat bet without a number: only one side wins.
    Undecided(Side),
    /// It waits for its number or a 7, and is gone after either: only one side wins.
    Number(Number, Side),
    /// It may be off when a 7 ends the others, or outlast that, so it counts in full.
    InFull,
}

/// Which side a bet that waits for a number or a 7 is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    /// It wins on the number, like pass.
    Light,
    /// It wins on the 7, like don't pass.
    Dark,
}

/// A player's chips and state on one bet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Wager {
    pub(super) stake: Chips,
    pub(super) vig: Chips,
    /// Whether its player called it on or off, if they did.
    pub(super) called: Option<bool>,
    /// A side bet's progress.
    pub(super) memory: Memory,
}

/// The effect of a roll on a bet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It wins: stake and profit together.
    Wins(u128),
    /// It loses; for a composite bet, holds the return of its winning part.
    Loses(u128),
    /// It is returned.
    Pushes,
    /// It becomes another bet.
    Moves(Bet),
    /// It stays undecided, with this new state.
    GoesOn(Memory),
    Unchanged,
}

impl Wager {
    /// The stake plus the vig.
    pub(super) const fn chips(&self) -> u128 {
        self.stake.0 as u128 + self.vig.0 as u128
    }
}

impl Terms<'_> {
    /// Describes the payouts: `7 to 6`, `1 to 1 or 2 to 1`, `24 to 1 up to 999 to 1`.
    pub(super) fn pays(&self) -> String {
        let profits = self.profits();
        let ratios: Vec<String> =
            profits.iter().map(|(over, under)| format!("{over} to {under}")).collect();
        let mut text = match &*ratios {
            [] => return "nothing".into(),
            [one] => one.clone(),
            [one, other] => format!("{one} or {other}"),
            [least, .., most] => format!("{least} up to {most}"),
        };
        if self.vig.is_some() {
            text.push_str(", less commission");
        }
        text
    }

    pub(super) fn works(&self, wager: &Wager) -> bool {
        self.when_off.is_none() || wager.called.unwrap_or(self.works)
    }

    /// Whether its player called the bet off, so that no roll decides it until it is called on.
    pub(super) fn is_called_off(&self, wager: &Wager) -> bool {
        self.when_off.is_some() && wager.called == Some(false)
    }

    /// Whether a bet must stay up until it is decided.
    pub(super) const fn is_contract(&self, wager: &Wager) -> bool {
        self.contract || wager.memory.has_started()
    }

    pub(super) fn fate(&self, wager: &Wager, roll: Roll) -> Fate {
        let fate = match self.decided {
            Decided::ByHistory(side_bet) => match side_bet.step(wager.memory, roll) {
                Step::GoesOn(memory) => Fate::GoesOn(memory),
                Step::Wins(pays) => Fate::Wins(u128::from(wager.stake.0) + pays.of(wager.stake)),
                Step::Pushes => Fate::Pushes,
                Step::Loses => Fate::Loses(0),
            },
            Decided::ByRoll { pays, loses, pushes, travels } => {
                if let Some(part) = pays.part(roll.dice) {
                    self.paid(pays.worth(part, wager.stake), wager.stake)
                } else if loses.contains(roll.dice) {
                    Fate::Loses(0)
                } else if pushes.contains(roll.dice) {
                    Fate::Pushes
                } else if let (Some(travels), Some(number)) =
                    (travels, Number::from_total(roll.dice.total()))
                {
                    Fate::Moves(travels(number))
                } else {
                    Fate::Unchanged
                }
            }
        };
        match (fate, self.when_off) {
            (Fate::Wins(_) | Fate::Loses(_) | Fate::Pushes, Some(when_off))
                if !self.works(wager) =>
            {
                match when_off {
                    WhenOff::Stays => Fate::Unchanged,
                    WhenOff::Returned => Fate::Pushes,
                }
            }
            (fate, _) => fate,
        }
    }

    /// The result if one part of a bet wins. If it returns less than the whole stake, the bet
    /// loses.
    fn paid(&self, worth: u128, stake: Chips) -> Fate {
        let stake = u128::from(stake.0);
        match worth.cmp(&stake) {
            core::cmp::Ordering::Less => Fate::Loses(worth),
            core::cmp::Ordering::Equal => Fate::Pushes,
            core::cmp::Ordering::Greater => {
                Fate::Wins(worth - self.vig_of_win(worth - stake, stake))
            }
        }
    }

    /// The vig deducted from a win.
    fn vig_of_win(&self, win: u128, stake: u128) -> u128 {
        match self.vig {
            Some((vig, of)) if vig.when == VigWhen::OnWin => match of {
                VigOn::Stake => vig.on(stake).min(win),
                VigOn::Win => vig.on(win).min(win),
            },
            Some(_) | None => 0,
        }
    }

    /// The vig paid up front on `stake`.
    pub(super) fn vig_up_front(&self, stake: Chips) -> u128 {
        match self.vig {
            Some((vig, of)) if vig.when == VigWhen::Upfront => match of {
                VigOn::Stake => vig.on(u128::from(stake.0)),
                VigOn::Win => vig.on(self.max_profit(stake)),
            },
            Some(_) | None => 0,
        }
    }

    /// The maximum win of a stake, before vig.
    pub(super) fn max_profit(&self, stake: Chips) -> u128 {
        match &self.decided {
            Decided::ByRoll { pays, .. } => {
                let worths = pays.parts().map(|part| pays.worth(part, stake));
                worths.max().unwrap_or(0).saturating_sub(u128::from(stake.0))
            }
            Decided::ByHistory(side_bet) => {
                side_bet.pays().into_iter().map(|pays| pays.of(stake)).max().unwrap_or(0)
            }
        }
    }

    /// The distinct payouts on the whole stake, before vig, as ratios in lowest terms in ascending
    /// order.
    pub(super) fn profits(&self) -> Vec<(u64, u64)> {
        let stake = self.paid_unit();
        let mut profits: Vec<u128> = match self.decided {
            Decided::ByRoll { pays, .. } => {
                let worths = pays.parts().map(|part| pays.worth(part, Chips(stake)));
                worths.map(|worth| worth.saturating_sub(u128::from(stake))).collect()
            }
            Decided::ByHistory(side_bet) => {
                side_bet.pays().into_iter().map(|pays| pays.of(Chips(stake))).collect()
            }
        };
        profits.retain(|profit| *profit > 0);
        profits.sort_unstable();
        profits.dedup();
        let ratio = |profit: u128| {
            let profit = u64::try_from(profit).unwrap_or(u64::MAX);
            let common = greatest_common_divisor(profit, stake);
            (profit / common, stake / common)
        };
        profits.into_iter().map(ratio).collect()
    }

    /// The bank's net payout for a bet that wins `win` before vig.
    pub(super) fn cost(&self, wager: &Wager, win: u128) -> u128 {
        let vig = self.vig_of_win(win, u128::from(wager.stake.0));
        win.saturating_sub(vig + u128::from(wager.vig.0))
    }

    /// Calls `each` with disjoint sets of rolls and the bank's net payout for a one-roll bet on
    /// them. Other rolls cost nothing.
    pub(super) fn for_each_cost(&self, wager: &Wager, mut each: impl FnMut(Rolls, u128)) {
        let Decided::ByRoll { pays, .. } = &self.decided else {
            return each(Rolls::NONE.others(), self.cost(wager, self.max_profit(wager.stake)));
        };
        let mut earlier = Rolls::NONE;
        for part in pays.parts() {
            let cost = pays.worth(part, wager.stake).saturating_sub(u128::from(wager.stake.0));
            each(part.rolls.without(earlier), cost);
            earlier = earlier.or(part.rolls);
        }
    }

    /// The bet's unit: amounts must be multiples of it.
    pub(super) fn unit(&self) -> u64 {
        match self.vig {
            _ if !self.exact => self.shares(),
            Some((vig, _)) if vig.rounding == Rounding::Exact => self.exact_unit(),
            Some(_) | None => self.paid_unit(),
        }
    }

    /// The smallest stake for which every profit and the commission need no rounding.
    pub(super) fn exact_unit(&self) -> u64 {
        let unit = self.paid_unit();
        let Some((vig, of)) = self.vig else { return unit };
        let (over, under) = vig.rate.terms();
        let (over, under) = (u64::from(over), u64::from(under));
        let base = match of {
            VigOn::Stake => unit,
            VigOn::Win => u64::try_from(self.max_profit(Chips(unit))).unwrap_or(u64::MAX),
        };
        let missing = under / greatest_common_divisor(under, base.saturating_mul(over));
        unit.saturating_mul(missing)
    }

    /// The smallest stake for which every profit needs no rounding.
    fn paid_unit(&self) -> u64 {
        let unders = match &self.decided {
            Decided::ByRoll { pays, .. } => {
                let unders = pays.parts().map(|part| part.ratio.terms().1);
                unders.fold(1, least_common_multiple)
            }
            Decided::ByHistory(side_bet) => {
                let unders = side_bet.pays().into_iter().map(|pays| pays.terms().1);
                unders.fold(1, least_common_multiple)
            }
        };
        self.shares().saturating_mul(unders)
    }

    /// The smallest stake that wins anything, given the bet's unit.
    fn smallest(&self, unit: u64) -> u64 {
        match &self.decided {
            Decided::ByRoll { pays, .. } if !self.exact => {
                let parts = pays.parts().map(|part| part.ratio.terms());
                let least = parts.map(|(over, under)| under.div_ceil(over.max(1)));
                u64::from(least.max().unwrap_or(1)) * self.shares()
            }
            Decided::ByRoll { .. } | Decided::ByHistory(_) => unit,
        }
    }

    pub(super) fn minimum(&self) -> Chips {
        self.minimum_for(self.unit())
    }

    /// Like [`Self::minimum`], given the bet's unit.
    pub(super) fn minimum_for(&self, unit: u64) -> Chips {
        let least = self.limit.min.0.max(self.smallest(unit));
        if least == unit {
            return Chips(unit);
        }
        Chips(least.checked_next_multiple_of(unit).unwrap_or(least))
    }

    /// The maximum stake that a table accepts, ignoring the odds cap and the win limits.
    pub(super) fn maximum(&self) -> Chips {
        let Chips(max) = self.limit.max;
        let unit = self.unit();
        // Odds have no limit of their own, and rounding a limit below the unit would give zero.
        if max == u64::MAX || max < unit { self.limit.max } else { Chips(max - max % unit) }
    }

    /// The smallest accepted stake that pays without rounding; the minimum if there is none.
    pub(super) fn exact_stake(&self) -> Chips {
        let minimum = self.minimum();
        let exact = minimum.0.checked_next_multiple_of(self.exact_unit()).map(Chips);
        exact.filter(|stake| *stake <= self.limit.max).unwrap_or(minimum)
    }

    /// The number of shares that a stake is split into.
    fn shares(&self) -> u64 {
        match self.decided {
            Decided::ByRoll { pays, .. } => u64::from(pays.shares),
            Decided::ByHistory(_) => 1,
        }
    }

    /// Whether the player has the edge. Only for bets decided by a single roll.
    pub(super) fn favours_player(&self) -> bool {
        let Decided::ByRoll { pays, loses, .. } = self.decided else { return false };
        let scale: u128 = pays.parts().map(|part| u128::from(part.ratio.terms().1)).product();
        let stake = scale * u128::from(pays.shares);
        let ways = |rolls: Rolls| u128::from(rolls.ways());
        let worth = |part: Part| {
            let (over, under) = part.ratio.terms();
            let share = scale * u128::from(part.shares);
            ways(part.rolls) * (share + share * u128::from(over) / u128::from(under))
        };
        let won: u128 = pays.parts().map(worth).sum();
        let decided = pays.parts().fold(loses, |all, part| all.or(part.rolls));
        won > stake * ways(decided)
    }
}

/// Terms of ratios are small enough for the result to fit.
fn least_common_multiple(unit: u64, under: u32) -> u64 {
    let under = u64::from(under);
    if unit == 1 || under == 1 {
        return unit * under;
    }
    (unit / greatest_common_divisor(unit, under)).saturating_mul(under)
}

/// Which rolls win and what they pay, for a stake that is split into equal shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pays {
    parts: [Part; 4],
    shares: u8,
}

/// Shares of a stake that win together while the others lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Part {
    pub(super) rolls: Rolls,
    pub(super) ratio: Ratio,
    shares: u8,
}

impl Pays {
    /// No roll wins.
    pub(super) const NOTHING: Self =
        Self { parts: [Part { rolls: Rolls::NONE, ratio: Ratio::EVEN, shares: 1 }; 4], shares: 1 };

    /// The whole stake wins on `rolls`.
    pub(super) fn on(rolls: Rolls, ratio: Ratio) -> Self {
        Self::NOTHING.and_on(rolls, ratio)
    }

    /// The whole stake also wins on `rolls`.
    pub(super) fn and_on(self, rolls: Rolls, ratio: Ratio) -> Self {
        self.with(Part { rolls, ratio, shares: 1 })
    }

    /// A stake split into this many shares.
    pub(super) const fn split(shares: u8) -> Self {
        Self { shares, ..Self::NOTHING }
    }

    /// This many shares win on each of `rolls`.
    pub(super) fn share_on(self, shares: u8, rolls: Rolls, ratio: Ratio) -> Self {
        self.with(Part { rolls, ratio, shares })
    }

    fn with(mut self, part: Part) -> Self {
        let free = self.parts.iter_mut().find(|free| free.rolls == Rolls::NONE);
        *free.expect("a bet has at most four different pays") = part;
        self
    }

    /// The winning parts.
    pub(super) fn parts(&self) -> impl Iterator<Item = Part> {
        self.parts.iter().copied().take_while(|part| part.rolls != Rolls::NONE)
    }

    /// The part that these dice win.
    fn part(&self, dice: Dice) -> Option<Part> {
        self.parts.iter().find(|part| part.rolls.contains(dice)).copied()
    }

    /// A stake's return if this part wins: its shares plus their profit.
    fn worth(&self, part: Part, stake: Chips) -> u128 {
        let each = if self.shares > 1 { stake.0 / u64::from(self.shares) } else { stake.0 };
        let share = Chips(each * u64::from(part.shares));
        u128::from(share.0) + part.ratio.of(share)
    }

    pub(super) fn won(&self) -> Rolls {
        self.parts().fold(Rolls::NONE, |all, part| all.or(part.rolls))
    }
}
