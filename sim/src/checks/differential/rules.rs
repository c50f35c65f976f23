//! Draws house rules: valid ones that differ from the standard in many fields, and ones with a
//! single field at or just beyond its bounds.

use bitcraps_protocol::craps::{
    Bar, Chips, Ladder, PerNumber, Ratio, Repeat, Rounding, Rules, TwiceOn, VigWhen,
};

use super::Draws;
use crate::oracle::standard_rules;

const DAY_MS: u64 = 86_400_000;

/// Rules that a table accepts.
pub(super) fn valid(draws: &mut Draws<'_>) -> Rules {
    let mut rules = standard_rules();
    for _ in 0..draws.pick(&[0, 4, 30, 80]) {
        rules.allow_player_edge = true;
        change_play(&mut rules, draws);
    }
    if draws.rarely(2) {
        rules.window_ms = draws.pick(&[0, 1, 1_000]);
        rules.shooter_ms = draws.pick(&[1_000, 3_000]);
        rules.window_blocks = draws.pick(&[2, 3]);
        rules.max_seats = draws.pick(&[20, 3, 2]);
        rules.max_bets = draws.pick(&[128, 32, 3]);
    }
    rules.crapless = draws.rarely(4);
    rules
}

/// The standard rules with one change, which may be invalid or favour the player.
pub(super) fn doubtful(draws: &mut Draws<'_>) -> Rules {
    let mut rules = standard_rules();
    match draws.below(20) {
        0 => rules.window_blocks = draws.pick(&[2, 1, 1_000, 1_001]),
        1 => {
            (rules.window_ms, rules.shooter_ms) = (0, draws.pick(&[1_000, 999, DAY_MS, DAY_MS + 1]))
        }
        2 => rules.window_ms = rules.shooter_ms + draws.below(2),
        3 => rules.max_seats = draws.pick(&[1, 0, 32, 33]),
        4 => rules.max_bets = draws.pick(&[1, 0, 128, 129]),
        5 => rules.vig.rate = draws.pick(&[Ratio::EVEN, Ratio::to(101, 100)]),
        6 => rules.odds.five_nine = Ratio::to(1_000 + draws.below(2) as u32, 1),
        7 => rules.limits.place.min = Chips(draws.pick(&[1_000_000, 1_000_001, 0])),
        8 => rules.sides.repeater_plus_3.times = draws.pick(&[15, 16, 6, 0]),
        9 => rules.sides.fire.pays = Ladder::new(&[(draws.pick(&[6, 7, 0, 3]), 24)]),
        10 => rules.bar = Bar::None,
        11..15 => change_ratio(&mut rules, draws),
        _ => change_play(&mut rules, draws),
    }
    rules
}

/// Describes rules by the fields in which they differ from the standard.
pub(super) fn describe(rules: &Rules) -> String {
    let [rules, standard] =
        [rules, &standard_rules()].map(|it| serde_json::to_value(it).expect("plain data"));
    let mut text = "the standard house rules".to_owned();
    let mut pending = vec![(String::new(), &rules, &standard)];
    while let Some((path, value, usual)) = pending.pop() {
        match value.as_object() {
            _ if value == usual => {}
            Some(fields) => pending.extend(
                fields.iter().rev().map(|(key, it)| (format!("{path}.{key}"), it, &usual[key])),
            ),
            None => text += &format!(", {} = {value}", path.trim_start_matches('.')),
        }
    }
    text
}

/// Changes one thing that affects payouts or limits, within its bounds.
fn change_play(rules: &mut Rules, draws: &mut Draws<'_>) {
    let sides = &mut rules.sides;
    match draws.below(16) {
        0..4 => change_ratio(rules, draws),
        4..8 => {
            let (works, stays) = (&mut rules.works_on_come_out, &mut rules.stays_after_win);
            let flags = [
                &mut rules.put_is_contract,
                &mut rules.exact_units,
                &mut rules.field.five_for_nine,
                &mut sides.fire.at_once,
                &mut works.come_odds,
                &mut works.dont_come_odds,
                &mut works.put_odds,
                &mut works.place,
                &mut works.buy,
                &mut works.lay,
                &mut works.hardways,
                &mut works.big,
                &mut works.yes_no,
                &mut stays.place,
                &mut stays.buy,
                &mut stays.lay,
                &mut stays.hardways,
                &mut stays.big,
                &mut stays.yes_no,
            ];
            *one_of(flags, draws) ^= true;
        }
        8 => rules.bar = draws.pick(&[Bar::Twelve, Bar::Two, Bar::Three, Bar::None]),
        9 => {
            let roundings = [Rounding::Up, Rounding::Down, Rounding::Nearest, Rounding::Exact];
            rules.vig.when = draws.pick(&[VigWhen::OnWin, VigWhen::Upfront]);
            rules.vig.rounding = draws.pick(&roundings);
            rules.vig.rate = ratio(draws.below(4), draws.pick(&[20, 25, 7, 4]));
            rules.vig.minimum = Chips(draws.pick(&[1, 0, 5]));
        }
        10 => {
            let it = &mut rules.limits;
            let limits = [
                &mut it.line,
                &mut it.place,
                &mut it.field,
                &mut it.hardways,
                &mut it.props,
                &mut it.sides,
                &mut it.own,
            ];
            let limit = one_of(limits, draws);
            limit.min = Chips(draws.pick(&[1, 5, 12]));
            limit.max = Chips(draws.pick(&[u64::MAX, 600, 60]));
            limit.max_win = Chips(draws.pick(&[u64::MAX, 3_000, 120]));
            limit.max_win_of_all = Chips(draws.pick(&[u64::MAX, 4_000, 150]));
        }
        11..14 => {
            let others = [
                &mut sides.fire.pays,
                &mut sides.hot_hand,
                &mut sides.ride_the_line,
                &mut sides.different_doubles,
                &mut sides.hot_roller,
                &mut sides.hot_shooter,
            ];
            // Low scores pay, so that most hands reach one.
            let scores = draws.pick(&[1, 2, 3])..=6;
            let rungs: Vec<_> =
                scores.map(|it| (it, u32::from(it) + draws.below(3) as u32 - 1)).collect();
            *one_of(others.into_iter().chain(each(&mut sides.replay)), draws) = Ladder::new(&rungs);
        }
        14 => {
            let plus = [
                &mut sides.repeater_plus_1,
                &mut sides.repeater_plus_2,
                &mut sides.repeater_plus_3,
            ];
            let (times, pays) =
                (1 + draws.below(4) as u8, ratio(draws.below(60), 1 + draws.below(3)));
            *one_of(plus.into_iter().chain(each(&mut sides.repeater)), draws) =
                Repeat { times, pays };
        }
        _ => {
            sides.twice_as_hard.on = draws.pick(&[TwiceOn::OneHardway, TwiceOn::OneDouble]);
            sides.twice_as_hard.pays = ratio(draws.pick(&[8, 9, 12, 13]), 1);
        }
    }
}

fn change_ratio(rules: &mut Rules, draws: &mut Draws<'_>) {
    let Rules {
        odds,
        dont_odds,
        place,
        place_to_lose,
        big,
        field,
        hardways,
        props,
        hops,
        sides,
        ..
    } = rules;
    let single = [
        big,
        &mut field.two,
        &mut field.twelve,
        &mut hardways.four_ten,
        &mut hardways.six_eight,
        &mut props.any_seven,
        &mut props.any_craps,
        &mut props.two_twelve,
        &mut props.three_eleven,
        &mut props.over_under,
        &mut props.low_high,
        &mut props.fielders_ends,
        &mut props.fielders_middle,
        &mut hops.easy,
        &mut hops.hard,
        &mut sides.small,
        &mut sides.tall,
        &mut sides.all,
        &mut sides.flaming_four,
        &mut sides.sizzling_six,
        &mut sides.muggsy.come_out,
        &mut sides.muggsy.point,
        &mut sides.point_seven,
        &mut sides.seven_point,
        &mut sides.seven_point_seven,
    ];
    let by_number = [odds, dont_odds, place, place_to_lose].into_iter().flat_map(each);
    let pay = one_of(single.into_iter().chain(by_number), draws);
    let (over, under) = pay.terms();
    *pay = match draws.below(3) {
        0 | 1 => ratio(u64::from(over) + draws.pick(&[1, 2, 3, 5, 6]), under.into()),
        _ => ratio(draws.below(40), 1 + draws.below(8)),
    };
}

fn ratio(over: u64, under: u64) -> Ratio {
    let divides = |it: &u64| over.is_multiple_of(*it) && under.is_multiple_of(*it);
    let common = (1..=under).rev().find(divides).unwrap_or(1);
    Ratio::to((over / common) as u32, (under / common) as u32)
}

fn each<T>(values: &mut PerNumber<T>) -> [&mut T; 5] {
    let PerNumber { two_twelve, three_eleven, four_ten, five_nine, six_eight } = values;
    [two_twelve, three_eleven, four_ten, five_nine, six_eight]
}

fn one_of<T>(items: impl IntoIterator<Item = T>, draws: &mut Draws<'_>) -> T {
    draws.any(items.into_iter()).expect("the list is not empty")
}
