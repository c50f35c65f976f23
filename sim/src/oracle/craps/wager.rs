//! One bet on the layout: its unit, commission and cost to the bank, and what a roll does to it
//! (`protocol/docs/craps.md`, "Whole chips", "On and off" and "Settlement").

use bitcraps_protocol::craps::{Bar, Bet, Dice, Number, Rounding, Rules, VigWhen};

use super::catalogue::{Entry, Kind, Pay, Side, Win, gcd, per, total, true_odds};
use super::side_bets::{Standing, Throw};

/// A player's stake and state on one bet.
#[derive(Clone, Debug, Default)]
pub(super) struct Wager {
    pub(super) stake: u128,
    /// The commission that was paid up front.
    pub(super) prepaid: u128,
    pub(super) called: Option<bool>,
    /// The rolls that a bet over several rolls has seen.
    pub(super) seen: Vec<Throw>,
}

/// A bet under the rules of a table and its current point.
#[derive(Clone, Copy)]
pub(super) struct Terms<'a> {
    pub(super) rules: &'a Rules,
    pub(super) entry: &'a Entry,
    pub(super) point: Option<u8>,
}

/// The effect of a roll on a bet.
#[derive(Clone, Copy, Debug)]
pub(super) enum Fate {
    /// It wins this profit, after any commission on the win.
    Wins(u128),
    /// It loses, except for this part of a composite bet.
    Loses(u128),
    Pushes,
    Travels(Bet),
    Stays,
}

impl Wager {
    pub(super) const fn chips(&self) -> u128 {
        self.stake + self.prepaid
    }

    pub(super) fn is_called_off(&self) -> bool {
        self.called == Some(false)
    }
}

impl Terms<'_> {
    /// The side, number and pay of a bet that waits for a number or a 7.
    pub(super) fn race(&self) -> Option<(Side, u8, Pay)> {
        match self.entry.kind {
            Kind::Line(side) => Some((side, self.point?, Pay::EVEN)),
            Kind::Flat { side, number, .. } => Some((side, number, Pay::EVEN)),
            Kind::Odds { side, number, .. } => {
                let number = number.or(self.point)?;
                Some((side, number, true_odds(side, number)))
            }
            Kind::Number { side, number, pay, .. } => Some((side, number, pay)),
            Kind::Hard { number, pay } => Some((Side::Number, number, pay)),
            Kind::Come(_) | Kind::OneRoll { .. } | Kind::Several(_) => None,
        }
    }

    fn pays(&self) -> Vec<Pay> {
        match &self.entry.kind {
            Kind::OneRoll { wins, .. } => wins.iter().map(|win| win.pay).collect(),
            Kind::Several(side_bet) => side_bet.pays(),
            _ => vec![self.race().map_or(Pay::EVEN, |(.., pay)| pay)],
        }
    }

    /// Stakes are multiples of this.
    pub(super) fn unit(&self) -> u128 {
        if self.entry.rounds {
            return 1;
        }
        let lcm = |unit, pay: &Pay| unit / gcd(unit, pay.under) * pay.under;
        let unit = self.pays().iter().fold(1, lcm);
        match (&self.entry.kind, self.commission_base(unit)) {
            (Kind::OneRoll { shares, .. }, _) => unit * shares,
            (_, Some(base)) if self.rules.vig.rounding == Rounding::Exact => {
                let rate = Pay::from(self.rules.vig.rate);
                unit * Pay::new(base * rate.over, rate.under).under
            }
            (_, _) => unit,
        }
    }

    /// Whether a stake is large enough: at least the minimum, and able to win a chip.
    pub(super) fn is_enough(&self, stake: u128) -> bool {
        stake >= u128::from(self.entry.limit.min.0) && (!self.entry.rounds || self.best(stake) > 0)
    }

    /// The largest profit of a stake, before commission.
    pub(super) fn best(&self, stake: u128) -> u128 {
        match &self.entry.kind {
            Kind::OneRoll { shares, wins } => {
                let best = wins.iter().map(|win| returned(*shares, win, stake)).max();
                best.unwrap_or(0).saturating_sub(stake)
            }
            Kind::Several(side_bet) => {
                side_bet.pays().iter().map(|pay| pay.of(stake)).max().unwrap_or(0)
            }
            _ => self.race().map_or(stake, |(.., pay)| pay.of(stake)),
        }
    }

    /// The flat bet of odds, and the largest odds as a multiple of it.
    pub(super) fn behind(&self) -> Option<(Bet, Pay)> {
        let Kind::Odds { flat, .. } = self.entry.kind else { return None };
        let (side, number, _) = self.race()?;
        let multiples = match side {
            Side::Number => &self.rules.odds,
            Side::Seven => &self.rules.dont_odds,
        };
        Some((flat, (*per(multiples, number)).into()))
    }

    /// The base of the commission: the stake of a buy, the win of a lay.
    fn commission_base(&self, stake: u128) -> Option<u128> {
        let Kind::Number { side, pay, commission: true, .. } = self.entry.kind else { return None };
        Some(if side == Side::Number { stake } else { pay.of(stake) })
    }

    /// The commission on a stake, if the house charges it at this time.
    pub(super) fn commission(&self, when: VigWhen, stake: u128) -> u128 {
        let vig = self.rules.vig;
        let Some(base) = self.commission_base(stake).filter(|_| vig.when == when) else { return 0 };
        let Pay { over, under } = vig.rate.into();
        let rounded = match vig.rounding {
            Rounding::Down | Rounding::Exact => base * over / under,
            Rounding::Nearest => (2 * base * over + under) / (2 * under),
            Rounding::Up => (base * over).div_ceil(under),
        };
        rounded.max(vig.minimum.0.into())
    }

    /// The most that the bank pays for the bet out of its own chips.
    pub(super) fn cost(&self, wager: &Wager) -> u128 {
        let commission = self.commission(VigWhen::OnWin, wager.stake) + wager.prepaid;
        self.best(wager.stake).saturating_sub(commission)
    }

    pub(super) fn is_contract(&self, wager: &Wager) -> bool {
        match self.entry.kind {
            Kind::Line(side) => side == Side::Number && self.point.is_some(),
            Kind::Flat { contract, .. } => contract,
            Kind::Several(_) => !wager.seen.is_empty(),
            Kind::Come(_)
            | Kind::Odds { .. }
            | Kind::Number { .. }
            | Kind::Hard { .. }
            | Kind::OneRoll { .. } => false,
        }
    }

    /// Whether the bet is on for the next roll.
    pub(super) fn works(&self, wager: &Wager) -> bool {
        let works = |by_default| wager.called.unwrap_or(by_default || self.point.is_some());
        self.entry.on_come_out.is_none_or(works)
    }

    /// Applies a roll to a bet.
    pub(super) fn roll(&self, wager: &mut Wager, dice: Dice) -> Fate {
        let fate = self.roll_while_on(wager, dice);
        match (fate, &self.entry.kind) {
            _ if self.works(wager) => fate,
            (Fate::Wins(_) | Fate::Loses(_), Kind::Odds { .. }) => Fate::Pushes,
            _ => Fate::Stays,
        }
    }

    fn roll_while_on(&self, wager: &mut Wager, dice: Dice) -> Fate {
        let (stake, rolled) = (wager.stake, total(dice));
        let returns = |chips: u128| match chips.checked_sub(stake) {
            None => Fate::Loses(chips),
            Some(0) => Fate::Pushes,
            Some(profit) => {
                Fate::Wins(profit.saturating_sub(self.commission(VigWhen::OnWin, stake)))
            }
        };
        if let Some((side, number, pay)) = self.race() {
            let is_easy = dice.faces().0 != dice.faces().1;
            return match (side, &self.entry.kind) {
                _ if rolled != number && rolled != 7 => Fate::Stays,
                (_, Kind::Hard { .. }) if is_easy => Fate::Loses(0),
                _ if (side == Side::Seven) == (rolled == 7) => returns(stake + pay.of(stake)),
                _ => Fate::Loses(0),
            };
        }
        match &self.entry.kind {
            Kind::Line(side) => {
                self.first_roll(*side, rolled).map_or(Fate::Stays, |it| returns(it * stake))
            }
            Kind::Come(side) => match self.first_roll(*side, rolled) {
                Some(multiple) => returns(multiple * stake),
                None => {
                    let number = Number::from_total(rolled).expect("a 7 decides the bet");
                    Fate::Travels(match side {
                        Side::Number => Bet::ComeOn(number),
                        Side::Seven => Bet::DontComeOn(number),
                    })
                }
            },
            Kind::OneRoll { shares, wins } => {
                let win = wins.iter().find(|win| win.on.has(dice));
                returns(win.map_or(0, |win| returned(*shares, win, stake)))
            }
            Kind::Several(side_bet) => {
                wager.seen.push(Throw { dice, point: self.point });
                match side_bet.after(&wager.seen) {
                    Standing::Open => Fate::Stays,
                    Standing::Lost => Fate::Loses(0),
                    Standing::Paid(pay) => returns(stake + pay.of(stake)),
                }
            }
            Kind::Flat { .. } | Kind::Odds { .. } | Kind::Number { .. } | Kind::Hard { .. } => {
                unreachable!("these bets have a number while they are up")
            }
        }
    }

    /// The stakes that the first roll of a line or come bet returns; `None` if it sets a number.
    fn first_roll(&self, side: Side, rolled: u8) -> Option<u128> {
        let barred = match self.rules.bar {
            Bar::Two => Some(2),
            Bar::Three => Some(3),
            Bar::Twelve => Some(12),
            Bar::None => None,
        };
        match (side, rolled) {
            _ if self.rules.crapless && rolled != 7 => None,
            (Side::Seven, _) if barred == Some(rolled) => Some(1),
            (Side::Number, 7 | 11) | (Side::Seven, 2 | 3 | 12) => Some(2),
            (Side::Seven, 7 | 11) | (Side::Number, 2 | 3 | 12) => Some(0),
            _ => None,
        }
    }
}

/// The return of a one-roll bet if this part of it wins: those shares and their profit.
pub(super) const fn returned(shares: u128, win: &Win, stake: u128) -> u128 {
    let part = stake / shares * win.shares;
    part + win.pay.of(part)
}
