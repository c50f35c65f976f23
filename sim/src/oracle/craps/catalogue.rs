//! Every bet that a table offers: when it may be made, what decides it, and what it pays
//! (`protocol/docs/craps.md`, "Bets").

use bitcraps_protocol::craps::{Bet, Chips, Dice, Limit, PerNumber, Ratio, Rules, TwiceOn};

use super::side_bets::{Ladder, Score, SideBet, Step, ladder};

/// The points of a standard table.
pub(super) const POINTS: &[u8] = &[4, 5, 6, 8, 9, 10];
const CRAPS: &[u8] = &[2, 3, 12];
const HORN: &[u8] = &[2, 3, 11, 12];
const LOW: &[u8] = &[2, 3, 4, 5, 6];
const HIGH: &[u8] = &[8, 9, 10, 11, 12];
const ALL_BUT_SEVEN: &[u8] = &[2, 3, 4, 5, 6, 8, 9, 10, 11, 12];

/// One bet under one table's rules.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) kind: Kind,
    pub(super) opens: Opens,
    pub(super) limit: Limit,
    /// Whether it works on the come-out by default; `None` if it cannot be called off.
    pub(super) on_come_out: Option<bool>,
    /// Whether it stays up after a win.
    pub(super) stays: bool,
    /// Whether it takes stakes whose profit is rounded down.
    pub(super) rounds: bool,
}

/// The rule that decides a bet.
#[derive(Clone, Debug)]
pub(super) enum Kind {
    /// Pass or don't pass.
    Line(Side),
    /// Come or don't come, before its first roll.
    Come(Side),
    /// A travelled or put bet.
    Flat { side: Side, number: u8, contract: bool },
    /// Odds behind `flat`; on the point if there is no number.
    Odds { side: Side, number: Option<u8>, flat: Bet },
    /// A number against the 7.
    Number { side: Side, number: u8, pay: Pay, commission: bool },
    /// A double against the 7 and the easy ways.
    Hard { number: u8, pay: Pay },
    /// The next roll, with the stake split into equal shares.
    OneRoll { shares: u128, wins: Vec<Win> },
    /// Several rolls.
    Several(SideBet),
}

/// Whether a bet wins on its number or on the 7.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Number,
    Seven,
}

/// When a bet may be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Opens {
    Always,
    PuckOff,
    PuckOn,
    NewHand,
    AfterSeven,
    Never,
}

/// The shares of a one-roll bet that win on some outcomes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Win {
    pub(super) on: Outcomes,
    pub(super) shares: u128,
    pub(super) pay: Pay,
}

/// A profit per stake, in lowest terms.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pay {
    pub(super) over: u128,
    pub(super) under: u128,
}

/// A set of the 36 outcomes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Outcomes(u64);

/// The entry of a bet; `None` if a table with these rules does not offer it.
pub(super) fn entry(bet: Bet, rules: &Rules) -> Option<Entry> {
    is_offered(bet, rules.crapless).then(|| describe(bet, rules))
}

fn is_offered(bet: Bet, crapless: bool) -> bool {
    match bet {
        Bet::ComeOn(on)
        | Bet::ComeOdds(on)
        | Bet::Put(on)
        | Bet::PutOdds(on)
        | Bet::Place(on)
        | Bet::Buy(on)
        | Bet::Lay(on) => crapless || POINTS.contains(&on.total()),
        Bet::PlaceToLose(on) => POINTS.contains(&on.total()),
        Bet::DontComeOn(on) | Bet::DontComeOdds(on) => !crapless && POINTS.contains(&on.total()),
        Bet::DontPass
        | Bet::DontPassOdds
        | Bet::DontCome
        | Bet::Fire
        | Bet::RideTheLine
        | Bet::Replay
        | Bet::HotShooter
        | Bet::Muggsy
        | Bet::PointSeven
        | Bet::SevenPoint
        | Bet::SevenPointSeven => !crapless,
        _ => true,
    }
}

/// The table of payouts, in the order of the documentation.
fn describe(bet: Bet, rules: &Rules) -> Entry {
    use Side::{Number as For, Seven as Against};
    use Step::{Point, Seven};
    let Rules { limits, props, sides, hops, field, .. } = rules;
    let (works, stays) = (&rules.works_on_come_out, &rules.stays_after_win);

    let line = |kind, opens| Entry::new(kind, opens, limits.line);
    let flat = |side, number, contract, opens| line(Kind::Flat { side, number, contract }, opens);
    let odds = |side, number: Option<u8>, flat, on_come_out| {
        let opens = if number.is_some() { Opens::Always } else { Opens::PuckOn };
        Entry { on_come_out, ..Entry::new(Kind::Odds { side, number, flat }, opens, UNLIMITED) }
    };
    let standing = |kind, limit, works, stays| Entry {
        on_come_out: Some(works),
        stays,
        ..Entry::new(kind, Opens::Always, limit)
    };
    let number = |side, number, pay| Kind::Number { side, number, pay, commission: false };
    let place = |side, on, pays: &PerNumber<Ratio>| {
        standing(number(side, on, (*per(pays, on)).into()), limits.place, works.place, stays.place)
    };
    let bought = |side, number, works, stays| {
        let kind = Kind::Number { side, number, pay: true_odds(side, number), commission: true };
        standing(kind, limits.place, works, stays)
    };
    let big = |on| standing(number(For, on, rules.big.into()), limits.place, works.big, stays.big);
    let yes_no = |side, on| {
        let kind = number(side, on, true_odds(side, on).less_two_percent());
        Entry {
            rounds: !rules.exact_units,
            ..standing(kind, limits.own, works.yes_no, stays.yes_no)
        }
    };

    let on = |of: &[u8], pay: Ratio| Win { on: totals(of), shares: 1, pay: pay.into() };
    let split = |shares, wins: &[Win]| {
        Entry::new(Kind::OneRoll { shares, wins: wins.to_vec() }, Opens::Always, limits.props)
    };
    let prop = |of: &[u8], pay| split(1, &[on(of, pay)]);
    let horn =
        |total| on(&[total], if total % 10 == 2 { props.two_twelve } else { props.three_eleven });
    let any_seven = on(&[7], props.any_seven);
    let hard_hops = Win { on: doubles(2..=5), shares: 1, pay: hops.hard.into() };

    let several = |opens, side_bet| Entry::new(Kind::Several(side_bet), opens, limits.sides);
    let of_hand = |score, pays, complete| {
        several(Opens::NewHand, SideBet::Scored { score, pays, until_seven_out: true, complete })
    };
    let to_seven = |score, pays, complete| {
        several(
            Opens::AfterSeven,
            SideBet::Scored { score, pays, until_seven_out: false, complete },
        )
    };
    let reach = |score, goal: usize, pay: Ratio| {
        to_seven(score, Ladder::from([(goal, pay.into())]), Some(goal))
    };
    let collect = |of: &'static [u8], pay| reach(Score::DifferentTotals(of), of.len(), pay);
    let repeat = |of: &[u8], times: u8, pay| reach(Score::Hits(totals(of)), times.into(), pay);
    let sequence = |wins: &[(&'static [Step], Ratio)]| {
        let wins = wins.iter().map(|(steps, pay)| (*steps, (*pay).into())).collect();
        several(Opens::PuckOff, SideBet::Sequence(wins))
    };

    match bet {
        Bet::Pass => line(Kind::Line(For), Opens::PuckOff),
        Bet::DontPass => line(Kind::Line(Against), Opens::PuckOff),
        Bet::Come => line(Kind::Come(For), Opens::PuckOn),
        Bet::DontCome => line(Kind::Come(Against), Opens::PuckOn),
        Bet::ComeOn(n) => flat(For, n.total(), true, Opens::Never),
        Bet::DontComeOn(n) => flat(Against, n.total(), false, Opens::Never),
        Bet::Put(n) => flat(For, n.total(), rules.put_is_contract, Opens::PuckOn),

        Bet::PassOdds => odds(For, None, Bet::Pass, None),
        Bet::DontPassOdds => odds(Against, None, Bet::DontPass, None),
        Bet::ComeOdds(n) => odds(For, Some(n.total()), Bet::ComeOn(n), Some(works.come_odds)),
        Bet::PutOdds(n) => odds(For, Some(n.total()), Bet::Put(n), Some(works.put_odds)),
        Bet::DontComeOdds(n) => {
            odds(Against, Some(n.total()), Bet::DontComeOn(n), Some(works.dont_come_odds))
        }

        Bet::Place(n) => place(For, n.total(), &rules.place),
        Bet::PlaceToLose(n) => place(Against, n.total(), &rules.place_to_lose),
        Bet::Buy(n) => bought(For, n.total(), works.buy, stays.buy),
        Bet::Lay(n) => bought(Against, n.total(), works.lay, stays.lay),
        Bet::BigSix => big(6),
        Bet::BigEight => big(8),
        Bet::Hard(n) => {
            let (number, pays) = (n.number().total(), rules.hardways);
            let pay = if ways(number) == 3 { pays.four_ten } else { pays.six_eight }.into();
            standing(Kind::Hard { number, pay }, limits.hardways, works.hardways, stays.hardways)
        }
        Bet::Yes(n) => yes_no(For, n.total()),
        Bet::No(n) => yes_no(Against, n.total()),

        Bet::Field => {
            let even = on(&[3, 4, if field.five_for_nine { 5 } else { 9 }, 10, 11], Ratio::EVEN);
            let wins = [even, on(&[2], field.two), on(&[12], field.twelve)];
            Entry { limit: limits.field, ..split(1, &wins) }
        }
        Bet::AnySeven => split(1, &[any_seven]),
        Bet::AnyCraps => prop(CRAPS, props.any_craps),
        Bet::Two => split(1, &[horn(2)]),
        Bet::Three => split(1, &[horn(3)]),
        Bet::Yo => split(1, &[horn(11)]),
        Bet::Boxcars => split(1, &[horn(12)]),
        Bet::Hop(faces) => {
            let (low, high) = faces.get();
            let pay = if low == high { hops.hard } else { hops.easy }.into();
            let on = Outcomes::of(|a, b| (a.min(b), a.max(b)) == (low, high));
            split(1, &[Win { on, shares: 1, pay }])
        }
        Bet::HopSevens => split(3, &[on(&[7], hops.easy)]),
        Bet::CAndE => split(2, &[on(CRAPS, props.any_craps), horn(11)]),
        Bet::Horn => split(4, &[2, 3, 11, 12].map(horn)),
        Bet::HornHigh(high) => {
            let shares = |total| if total == high.get() { 2 } else { 1 };
            split(5, &[2, 3, 11, 12].map(|total| Win { shares: shares(total), ..horn(total) }))
        }
        Bet::World => split(5, &[horn(2), horn(3), horn(11), horn(12), any_seven]),
        Bet::ThreeWay => split(3, &[2, 3, 12].map(horn)),
        Bet::HiLo => split(2, &[2, 12].map(horn)),
        Bet::Buffalo => split(5, &[hard_hops, any_seven]),
        Bet::BuffaloYo => split(5, &[hard_hops, horn(11)]),
        Bet::OverSeven => prop(HIGH, props.over_under),
        Bet::UnderSeven => prop(LOW, props.over_under),
        Bet::Low => split(1, &[on(&[2], props.low_high), on(&[3, 4, 5, 6], Ratio::EVEN)]),
        Bet::High => split(1, &[on(&[12], props.low_high), on(&[8, 9, 10, 11], Ratio::EVEN)]),
        Bet::Fielders(choice) => match choice.get() {
            1 => prop(&[2, 3, 4], props.fielders_ends),
            2 => prop(&[4, 9, 10], props.fielders_middle),
            _ => prop(&[10, 11, 12], props.fielders_ends),
        },
        Bet::Next(total) => {
            let total = total.get();
            let pay = Pay::new(36 - ways(total), ways(total)).less_two_percent();
            let entry = split(1, &[Win { on: totals(&[total]), shares: 1, pay }]);
            Entry { limit: limits.own, rounds: !rules.exact_units, ..entry }
        }

        Bet::Fire => {
            of_hand(Score::PointsMade, ladder(&sides.fire.pays), sides.fire.at_once.then_some(6))
        }
        Bet::RideTheLine => of_hand(Score::PassWins, ladder(&sides.ride_the_line), None),
        Bet::HotShooter => of_hand(Score::Rolls, ladder(&sides.hot_shooter), None),
        Bet::Replay => {
            let ladders = POINTS.iter().map(|point| (*point, ladder(per(&sides.replay, *point))));
            several(Opens::NewHand, SideBet::Replay(ladders.collect()))
        }
        Bet::Small => collect(LOW, sides.small),
        Bet::Tall => collect(HIGH, sides.tall),
        Bet::All => collect(ALL_BUT_SEVEN, sides.all),
        Bet::HotHand => {
            to_seven(Score::DifferentTotals(ALL_BUT_SEVEN), ladder(&sides.hot_hand), Some(10))
        }
        Bet::FlamingFour => collect(HORN, sides.flaming_four),
        Bet::SizzlingSix => collect(POINTS, sides.sizzling_six),
        Bet::Repeater(n) => {
            let rule = per(&sides.repeater, n.total());
            repeat(&[n.total()], rule.times, rule.pays)
        }
        Bet::RepeaterPlus(choice) => match choice.get() {
            1 => repeat(&[2, 12], sides.repeater_plus_1.times, sides.repeater_plus_1.pays),
            2 => repeat(&[3, 11], sides.repeater_plus_2.times, sides.repeater_plus_2.pays),
            _ => repeat(HORN, sides.repeater_plus_3.times, sides.repeater_plus_3.pays),
        },
        Bet::DifferentDoubles => {
            to_seven(Score::DifferentDoubles, ladder(&sides.different_doubles), None)
        }
        Bet::HotRoller => to_seven(Score::PointsInAllWays, ladder(&sides.hot_roller), None),
        Bet::TwiceAsHard => {
            let score = match sides.twice_as_hard.on {
                TwiceOn::AnyTwoHardways => Score::Hits(doubles(2..=5)),
                TwiceOn::OneHardway => Score::HitsOfOne(doubles(2..=5)),
                TwiceOn::OneDouble => Score::HitsOfOne(doubles(1..=6)),
            };
            reach(score, 2, sides.twice_as_hard.pays)
        }
        Bet::Muggsy => {
            sequence(&[(&[Seven], sides.muggsy.come_out), (&[Point, Seven], sides.muggsy.point)])
        }
        Bet::PointSeven => sequence(&[(&[Point, Seven], sides.point_seven)]),
        Bet::SevenPoint => sequence(&[(&[Seven, Point], sides.seven_point)]),
        Bet::SevenPointSeven => sequence(&[(&[Seven, Point, Seven], sides.seven_point_seven)]),
    }
}

/// The limit of odds, which only their flat bet restricts.
const UNLIMITED: Limit = Limit {
    min: Chips(1),
    max: Chips(u64::MAX),
    max_win: Chips(u64::MAX),
    max_win_of_all: Chips(u64::MAX),
};

impl Entry {
    const fn new(kind: Kind, opens: Opens, limit: Limit) -> Self {
        Self { kind, opens, limit, on_come_out: None, stays: false, rounds: false }
    }
}

impl Pay {
    pub(super) const EVEN: Self = Self { over: 1, under: 1 };

    pub(super) const fn new(over: u128, under: u128) -> Self {
        let common = gcd(over, under);
        Self { over: over / common, under: under / common }
    }

    /// The profit on `chips`, rounded down.
    pub(super) const fn of(self, chips: u128) -> u128 {
        chips * self.over / self.under
    }

    pub(super) const fn exceeds(self, other: Self) -> bool {
        self.over * other.under > other.over * self.under
    }

    const fn less_two_percent(self) -> Self {
        Self::new(self.over * 98, self.under * 100)
    }
}

impl From<Ratio> for Pay {
    fn from(ratio: Ratio) -> Self {
        let (over, under) = ratio.terms();
        Self { over: over.into(), under: under.into() }
    }
}

impl Outcomes {
    fn of(includes: impl Fn(u8, u8) -> bool) -> Self {
        let included = (0..36).filter(|index| includes(index / 6 + 1, index % 6 + 1));
        Self(included.map(|index| 1 << index).sum())
    }

    pub(super) const fn has(self, dice: Dice) -> bool {
        let (first, second) = dice.faces();
        self.has_index((first - 1) as usize * 6 + (second - 1) as usize)
    }

    pub(super) const fn has_index(self, index: usize) -> bool {
        self.0 >> index & 1 == 1
    }

    pub(super) const fn count(self) -> u128 {
        self.0.count_ones() as u128
    }
}

fn totals(totals: &[u8]) -> Outcomes {
    Outcomes::of(|first, second| totals.contains(&(first + second)))
}

fn doubles(faces: std::ops::RangeInclusive<u8>) -> Outcomes {
    Outcomes::of(|first, second| first == second && faces.contains(&first))
}

pub(super) const fn total(dice: Dice) -> u8 {
    dice.faces().0 + dice.faces().1
}

/// Returns how many of the 36 outcomes have this total.
pub(super) const fn ways(total: u8) -> u128 {
    (if total <= 7 { total - 1 } else { 13 - total }) as u128
}

pub(super) const fn true_odds(side: Side, number: u8) -> Pay {
    match side {
        Side::Number => Pay::new(ways(7), ways(number)),
        Side::Seven => Pay::new(ways(number), ways(7)),
    }
}

/// The value for a number.
pub(super) const fn per<T>(values: &PerNumber<T>, number: u8) -> &T {
    match ways(number) {
        1 => &values.two_twelve,
        2 => &values.three_eleven,
        3 => &values.four_ten,
        4 => &values.five_nine,
        _ => &values.six_eight,
    }
}

pub(super) const fn gcd(one: u128, other: u128) -> u128 {
    if other == 0 { one } else { gcd(other, one % other) }
}
