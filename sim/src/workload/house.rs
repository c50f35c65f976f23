//! Random house rules, so that runs cover more than the standard pay tables and limits.

use bitcraps_protocol::craps::{
    Bar, Chips, Limit, OnComeOut, Ratio, Rounding, Rules, Stays, TwiceOn, VigWhen,
};
use bitcraps_protocol::rng::Rng;

use super::pick;

/// Returns the standard rules with the shortest timers that still let a shooter throw.
pub(crate) fn quick() -> Rules {
    Rules { window_ms: 0, shooter_ms: 3_000, ..Rules::default() }
}

/// Draws house rules. About one in twelve is invalid.
pub(super) fn draw(rng: &mut Rng) -> Rules {
    let mut rules = quick();
    draw_options(&mut rules, rng);
    if rng.below(2) == 0 {
        draw_pays(&mut rules, rng);
    }
    if rng.below(2) == 0 {
        draw_limits(&mut rules, rng);
    }
    rules.window_blocks = pick(&[2, 2, 2, 3, 5], rng);
    rules.window_ms = pick(&[0, 0, 0, 100, 400], rng);
    rules.shooter_ms = pick(&[1_000, 1_000, 3_000], rng);
    if rng.below(12) == 0 {
        invalidate(&mut rules, rng);
    }
    rules
}

fn draw_options(rules: &mut Rules, rng: &mut Rng) {
    rules.bar = pick(&[Bar::Twelve, Bar::Two, Bar::Three], rng);
    rules.crapless = rng.below(4) == 0;
    rules.exact_units = rng.below(4) == 0;
    rules.vig.when = pick(&[VigWhen::Upfront, VigWhen::OnWin], rng);
    rules.vig.rounding =
        pick(&[Rounding::Exact, Rounding::Nearest, Rounding::Up, Rounding::Down], rng);
    rules.vig.minimum = Chips(rng.below(3));
    let mut flag = || rng.below(2) == 0;
    rules.put_is_contract = flag();
    rules.works_on_come_out = OnComeOut {
        come_odds: flag(),
        dont_come_odds: flag(),
        put_odds: flag(),
        place: flag(),
        buy: flag(),
        lay: flag(),
        hardways: flag(),
        big: flag(),
        yes_no: flag(),
    };
    rules.stays_after_win = Stays {
        place: flag(),
        buy: flag(),
        lay: flag(),
        hardways: flag(),
        big: flag(),
        yes_no: flag(),
    };
}

fn draw_pays(rules: &mut Rules, rng: &mut Rng) {
    let mut ratio = |choices: &[(u32, u32)]| {
        let (over, under) = pick(choices, rng);
        Ratio::to(over, under)
    };
    rules.odds.four_ten = ratio(&[(1, 1), (5, 2), (10, 1)]);
    rules.odds.six_eight = ratio(&[(1, 1), (5, 2), (10, 1)]);
    rules.dont_odds.five_nine = ratio(&[(2, 1), (6, 1)]);
    rules.field.twelve = ratio(&[(2, 1), (3, 1)]);
    rules.hardways.four_ten = ratio(&[(7, 1), (15, 2)]);
    rules.props.any_craps = ratio(&[(7, 1), (15, 2)]);
    rules.props.two_twelve = ratio(&[(29, 1), (30, 1), (33, 1)]);
    rules.props.three_eleven = ratio(&[(14, 1), (15, 1), (16, 1)]);
    rules.hops.easy = ratio(&[(14, 1), (15, 1)]);
    rules.vig.rate = ratio(&[(1, 20), (1, 25), (1, 10)]);
    rules.field.five_for_nine = rng.below(2) == 0;
    rules.sides.fire.at_once = rng.below(2) == 0;
    rules.sides.twice_as_hard.on =
        pick(&[TwiceOn::AnyTwoHardways, TwiceOn::OneHardway, TwiceOn::OneDouble], rng);
    rules.allow_player_edge = rng.below(2) == 0;
}

/// Draws limits that ordinary stakes reach.
fn draw_limits(rules: &mut Rules, rng: &mut Rng) {
    let limits = &mut rules.limits;
    let groups = [
        &mut limits.line,
        &mut limits.place,
        &mut limits.field,
        &mut limits.hardways,
        &mut limits.props,
        &mut limits.sides,
        &mut limits.own,
    ];
    for limit in groups {
        *limit = Limit {
            min: Chips(pick(&[1, 5, 10], rng)),
            max: Chips(pick(&[30, 60, 500], rng)),
            max_win: Chips(pick(&[200, 5_000, u64::MAX], rng)),
            max_win_of_all: Chips(pick(&[600, 20_000, u64::MAX], rng)),
        };
    }
    rules.max_seats = pick(&[2, 3, 20], rng);
    rules.max_bets = pick(&[3, 8, 32], rng);
}

/// Moves one rule just beyond its bound.
fn invalidate(rules: &mut Rules, rng: &mut Rng) {
    match rng.below(11) {
        0 => rules.window_blocks = Rules::MIN_WINDOW_BLOCKS - 1,
        1 => rules.window_ms = Rules::MAX_MILLIS + 1,
        2 => rules.shooter_ms = Rules::MIN_SHOOTER_MILLIS - 1,
        3 => rules.max_seats = pick(&[0, Rules::MAX_SEATS + 1], rng),
        4 => rules.max_bets = pick(&[0, Rules::MAX_BETS + 1], rng),
        5 => rules.limits.field.min = Chips(0),
        6 => rules.limits.place.min = Chips(rules.limits.place.max.0 + 1),
        7 => rules.vig.rate = Ratio::to(21, 20),
        8 => rules.odds.five_nine = Ratio::to(Rules::MAX_ODDS + 1, 1),
        9 => (rules.allow_player_edge, rules.props.any_seven) = (false, Ratio::to(51, 10)),
        _ => (rules.allow_player_edge, rules.crapless, rules.bar) = (false, false, Bar::None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::root;

    #[test]
    fn most_drawn_rules_are_valid_and_invalidated_ones_never() {
        let mut rng = root(1);
        let valid = (0..100).filter(|_| draw(&mut rng).validate().is_ok()).count();
        assert!((60..100).contains(&valid), "{valid}");
        for _ in 0..60 {
            let mut rules = quick();
            invalidate(&mut rules, &mut rng);
            assert!(rules.validate().is_err(), "{rules:?}");
        }
    }
}
