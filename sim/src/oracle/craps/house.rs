//! House rules: the standard ones, and which ones a table may have (`protocol/docs/craps.md`,
//! "House rules").

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{
    self, Bar, Bet, Chips, Field, Fire, Hardways, Hops, Limit, Limits, Muggsy, OnComeOut,
    PerNumber, Props, Ratio, Repeat, Rounding, Rules, Sides, Stays, TwiceAsHard, TwiceOn, Vig,
    VigWhen,
};
use bitcraps_protocol::wire::encode;

use super::catalogue::{self, Entry, Kind, Pay, per, true_odds, ways};
use super::side_bets::{Ladder, ladder, pay_at};
use crate::oracle::{Illegal, require};

const DAY_MS: u64 = 86_400_000;
/// The published ride-the-line tables, from 3 wins on. The first also pushes on 2.
const RIDE_THE_LINE: [[u32; 9]; 7] = [
    [1, 2, 4, 6, 8, 15, 20, 25, 50],
    [1, 2, 4, 6, 12, 20, 30, 40, 75],
    [1, 2, 3, 6, 10, 20, 30, 40, 100],
    [1, 2, 3, 4, 10, 15, 20, 30, 150],
    [1, 2, 5, 8, 10, 20, 30, 40, 50],
    [0, 3, 5, 7, 12, 20, 25, 30, 100],
    [0, 2, 4, 7, 10, 15, 25, 40, 150],
];

/// Valid house rules, with the bets that they offer.
#[derive(Debug)]
pub(super) struct House {
    pub(super) rules: Rules,
    pub(super) encoded: Vec<u8>,
    pub(super) bets: SortedMap<Bet, Entry>,
}

impl House {
    pub(super) fn new(rules: &Rules) -> Result<Self, Illegal> {
        check_bounds(rules)?;
        let offered = |bet| Some((bet, catalogue::entry(bet, rules)?));
        let bets: SortedMap<Bet, Entry> = Bet::all().filter_map(offered).collect();
        if !rules.allow_player_edge {
            require(rules.crapless || rules.bar != Bar::None, "don't bets have no bar")?;
            require(!bets.values().any(favours_player), "a bet favours the player")?;
            require(is_published(&rules.sides), "a side bet pays more than a published table")?;
        }
        Ok(Self { rules: rules.clone(), encoded: encode(rules), bets })
    }
}

fn check_bounds(rules: &Rules) -> Result<(), Illegal> {
    let Limits { line, place, field, hardways, props, sides, own } = rules.limits;
    let admits = |limit: &Limit| 1 <= limit.min.0 && limit.min <= limit.max;
    let limits = [line, place, field, hardways, props, sides, own];
    require(limits.iter().all(admits), "a limit admits no stake")?;
    require(!Pay::from(rules.vig.rate).exceeds(Pay::EVEN), "the commission is above 100 %")?;
    let mut multiples = (2..=6).flat_map(|on| [*per(&rules.odds, on), *per(&rules.dont_odds, on)]);
    require(!multiples.any(|it| Pay::from(it).exceeds(Pay::new(1000, 1))), "odds above 1000x")?;
    require((2..=1000).contains(&rules.window_blocks), "window_blocks is out of bounds")?;
    let shooter_ms = rules.window_ms.max(1000)..=DAY_MS;
    require(shooter_ms.contains(&rules.shooter_ms), "window_ms or shooter_ms is out of bounds")?;
    require((1..=32).contains(&rules.max_seats), "max_seats is out of bounds")?;
    require((1..=128).contains(&rules.max_bets), "max_bets is out of bounds")?;

    let sides = &rules.sides;
    let tops = [
        (&sides.fire.pays, 6),
        (&sides.hot_hand, 10),
        (&sides.ride_the_line, 31),
        (&sides.different_doubles, 6),
        (&sides.hot_roller, 6),
        (&sides.hot_shooter, 100),
    ];
    for (pays, top) in tops.into_iter().chain([4, 5, 6].map(|on| (per(&sides.replay, on), 7))) {
        let pays = ladder(pays);
        let is_reachable = pays.keys().all(|score| (1..=top).contains(score));
        require((1..=16).contains(&pays.len()) && is_reachable, "a pay table is invalid")?;
    }
    require(repeats(sides).all(|it| (1..=15).contains(&it.times)), "repeats are out of bounds")
}

fn repeats(sides: &Sides) -> impl Iterator<Item = Repeat> {
    let plus = [sides.repeater_plus_1, sides.repeater_plus_2, sides.repeater_plus_3];
    (2..=6).map(|on| *per(&sides.repeater, on)).chain(plus)
}

pub(super) fn favours_player(entry: &Entry) -> bool {
    match &entry.kind {
        Kind::Number { side, number, pay, .. } => pay.exceeds(true_odds(*side, *number)),
        Kind::Hard { number, pay } => pay.exceeds(Pay::new(ways(7) + ways(*number) - 1, 1)),
        Kind::OneRoll { shares, wins } => {
            let share: u128 = wins.iter().map(|win| win.pay.under).product();
            let returns =
                wins.iter().map(|it| it.on.count() * it.shares * (share + it.pay.of(share)));
            returns.sum::<u128>() > 36 * shares * share
        }
        Kind::Line(_)
        | Kind::Come(_)
        | Kind::Flat { .. }
        | Kind::Odds { .. }
        | Kind::Several(_) => false,
    }
}

/// Whether no bet over several rolls pays more than a published table.
fn is_published(own: &Sides) -> bool {
    let published = standard_rules().sides;
    let is_within = |own: &craps::Ladder, most: &craps::Ladder| {
        let (own, most): (Ladder, Ladder) = (ladder(own), ladder(most));
        own.keys().chain(most.keys()).all(|score| {
            let most = pay_at(&most, *score);
            pay_at(&own, *score).is_none_or(|own| most.is_some_and(|most| !own.exceeds(most)))
        })
    };
    let at_most = |own: Ratio, most: Ratio| !Pay::from(own).exceeds(most.into());
    let ratios = |it: &Sides| {
        let sequences = [it.point_seven, it.seven_point, it.seven_point_seven];
        let totals = [it.small, it.tall, it.all, it.flaming_four, it.sizzling_six];
        totals.into_iter().chain(sequences).chain([it.muggsy.come_out, it.muggsy.point])
    };
    let ladders = |it: &Sides| {
        let replay = [4, 5, 6].map(|on| per(&it.replay, on));
        let others = [&it.hot_hand, &it.different_doubles, &it.hot_roller, &it.hot_shooter];
        others.into_iter().chain(replay).cloned().collect::<Vec<_>>()
    };
    let twice = match own.twice_as_hard.on {
        TwiceOn::AnyTwoHardways => 5,
        TwiceOn::OneHardway => 12,
        TwiceOn::OneDouble => 8,
    };
    let fires = [published.fire.pays.clone(), craps::Ladder::new(&[(4, 10), (5, 200), (6, 2000)])];
    ratios(own).zip(ratios(&published)).all(|(own, most)| at_most(own, most))
        && ladders(own).iter().zip(&ladders(&published)).all(|(own, most)| is_within(own, most))
        && repeats(own)
            .zip(repeats(&published))
            .all(|(own, most)| own.times >= most.times && at_most(own.pays, most.pays))
        && at_most(own.twice_as_hard.pays, Ratio::to(twice, 1))
        && fires.iter().any(|most| is_within(&own.fire.pays, most))
        && (0..RIDE_THE_LINE.len()).any(|it| is_within(&own.ride_the_line, &ride_the_line(it)))
}

fn ride_the_line(table: usize) -> craps::Ladder {
    let push = (table == 0).then_some((2, 0));
    craps::Ladder::new(&push.into_iter().chain((3..).zip(RIDE_THE_LINE[table])).collect::<Vec<_>>())
}

/// The standard rules, as the documentation states them.
pub(crate) fn standard_rules() -> Rules {
    let to = Ratio::to;
    let one = |over| to(over, 1);
    let none = Chips(u64::MAX);
    let any = Limit { min: Chips(1), max: Chips(1_000_000), max_win: none, max_win_of_all: none };
    let capped = Limit { max_win: Chips(1_000_000), max_win_of_all: Chips(10_000_000), ..any };
    Rules {
        crapless: false,
        bar: Bar::Twelve,
        odds: by_number([3, 3, 3, 4, 5].map(one)),
        dont_odds: by_number([one(6); 5]),
        place: by_number([to(11, 2), to(11, 4), to(9, 5), to(7, 5), to(7, 6)]),
        place_to_lose: by_number([to(5, 11), to(5, 11), to(5, 11), to(5, 8), to(4, 5)]),
        big: one(1),
        vig: Vig {
            when: VigWhen::OnWin,
            rate: to(1, 20),
            rounding: Rounding::Up,
            minimum: Chips(1),
        },
        put_is_contract: true,
        field: Field { two: one(2), twelve: one(3), five_for_nine: false },
        hardways: Hardways { four_ten: one(7), six_eight: one(9) },
        props: Props {
            any_seven: one(4),
            any_craps: one(7),
            two_twelve: one(30),
            three_eleven: one(15),
            over_under: one(1),
            low_high: one(5),
            fielders_ends: one(4),
            fielders_middle: one(2),
        },
        hops: Hops { easy: one(15), hard: one(30) },
        sides: standard_sides(),
        exact_units: false,
        works_on_come_out: OnComeOut {
            come_odds: false,
            dont_come_odds: true,
            put_odds: true,
            place: false,
            buy: false,
            lay: false,
            hardways: false,
            big: false,
            yes_no: false,
        },
        stays_after_win: Stays {
            place: true,
            buy: true,
            lay: true,
            hardways: true,
            big: true,
            yes_no: true,
        },
        limits: Limits {
            line: any,
            place: any,
            field: any,
            hardways: any,
            props: capped,
            sides: capped,
            own: any,
        },
        allow_player_edge: false,
        window_blocks: 2,
        window_ms: 20_000,
        shooter_ms: 60_000,
        max_seats: 20,
        max_bets: 32,
    }
}

fn standard_sides() -> Sides {
    let (one, rungs) = (|over| Ratio::to(over, 1), craps::Ladder::new);
    let repeat = |(times, pays)| Repeat { times, pays: one(pays) };
    let replay = [(120, 1000), (120, 1000), (120, 1000), (95, 500), (70, 100)];
    Sides {
        fire: Fire { pays: rungs(&[(4, 24), (5, 249), (6, 999)]), at_once: false },
        small: one(34),
        tall: one(34),
        all: one(175),
        hot_hand: rungs(&[(9, 20), (10, 80)]),
        flaming_four: one(70),
        sizzling_six: one(12),
        repeater: by_number([(2, 40), (3, 50), (4, 65), (5, 80), (6, 90)].map(repeat)),
        repeater_plus_1: repeat((1, 2)),
        repeater_plus_2: repeat((1, 1)),
        repeater_plus_3: repeat((7, 99)),
        ride_the_line: ride_the_line(2),
        replay: by_number(replay.map(|(three, four)| rungs(&[(3, three), (4, four)]))),
        different_doubles: rungs(&[(3, 4), (4, 8), (5, 15), (6, 100)]),
        hot_roller: rungs(&[(2, 5), (3, 10), (4, 20), (5, 50), (6, 200)]),
        hot_shooter: rungs(&[(8, 0), (16, 2), (24, 4), (32, 6), (40, 11), (45, 29), (51, 99)]),
        muggsy: Muggsy { come_out: one(2), point: one(3) },
        point_seven: one(7),
        seven_point: one(7),
        seven_point_seven: one(50),
        twice_as_hard: TwiceAsHard { on: TwiceOn::AnyTwoHardways, pays: one(5) },
    }
}

fn by_number<T>(
    [two_twelve, three_eleven, four_ten, five_nine, six_eight]: [T; 5],
) -> PerNumber<T> {
    PerNumber { two_twelve, three_eleven, four_ten, five_nine, six_eight }
}
