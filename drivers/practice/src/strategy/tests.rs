//! Tests of whole strategies.

use std::ops::ControlFlow;

use bitcraps_api::house::House;
use bitcraps_api::seat::Sight;
use bitcraps_protocol::chain::{TableEntry, TableId};
use bitcraps_protocol::craps::hand::{Action, Hand, Op, Step};
use bitcraps_protocol::craps::{Dice, Moment, RollResult, Rules};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::wire::Text;

use super::simulation::{self, Plan, Report, Roll};
use super::*;

const TEN: Stakes = Stakes { unit: Chips(5), minimum: Chips(5), maximum: Chips(50) };

fn missing(strategy: &str, point: Option<u8>, up: &[(&str, u64)]) -> String {
    let up: Vec<(Bet, Chips)> =
        up.iter().map(|(bet, amount)| (bet.parse().unwrap(), Chips(*amount))).collect();
    let strategy = Strategy::parse(strategy.as_bytes()).unwrap();
    let point = point.map(|point| Number::try_from(point).unwrap());
    let missing = strategy.missing(point, &up, |_| Some(TEN));
    let texts = missing.iter().map(|it| format!("{} {}", it.bet, it.amount));
    texts.collect::<Vec<_>>().join(", ")
}

#[test]
fn missing_bets_are_listed_in_order() {
    let molly = "pass 10\ncome 10, at most 2\nodds 2x";
    assert_eq!(missing(molly, None, &[]), "pass 10, come 10");
    assert_eq!(missing(molly, Some(6), &[("pass", 10)]), "come 10, odds:pass 20");
    let two = [("pass", 10), ("odds:pass", 20), ("come:5", 10), ("come:8", 10)];
    assert_eq!(missing(molly, Some(6), &two), "odds:come:5 20, odds:come:8 20");
    let cross = "come-out: pass 5\npoint: place 5 10, field 5";
    assert_eq!(missing(cross, None, &[]), "pass 5");
    assert_eq!(missing(cross, Some(9), &[("place:5", 10)]), "field 5");
}

#[test]
fn odds_fit_the_table() {
    let odds = |size: &str| missing(&format!("odds {size}"), Some(6), &[("pass", 11)]);
    assert_eq!(odds("2x"), "odds:pass 20");
    assert_eq!(odds("7"), "odds:pass 5");
    assert_eq!(odds("4"), "");
    assert_eq!(odds("full"), "odds:pass 50");
    assert_eq!(missing("odds come 5", Some(6), &[("pass", 10), ("come:4", 5)]), "odds:come:4 5");
}

#[test]
fn odds_are_taken_or_laid() {
    let up = [("pass", 10), ("dont_pass", 10), ("come:4", 5)];
    assert_eq!(missing("take double odds", Some(6), &up), "odds:pass 20, odds:come:4 10");
    assert_eq!(missing("lay full odds", Some(6), &up), "odds:dont_pass 50");
}

#[test]
fn built_in_strategies_are_found_by_name() {
    for name in Strategy::names() {
        assert!(Strategy::named(name).is_some_and(|it| !it.parts.is_empty()), "{name}");
    }
    assert_eq!(Strategy::named("Three"), None);
    assert_eq!(Strategy::named("3 Point Molly"), Strategy::named("3-point molly"));
}

fn parsed(text: &str) -> Strategy {
    Strategy::named(text).unwrap_or_else(|| Strategy::parse(text.as_bytes()).unwrap())
}

fn simulated(text: &str, rules: &Rules, hands: u64) -> (Report, Vec<Roll>) {
    let plan = Plan { hands, session: 10, bankroll: Chips(500), seed: 1, threads: 1 };
    let mut rolls = Vec::new();
    let report = simulation::trace(&parsed(text), rules, &plan, |roll| {
        rolls.push(roll);
        ControlFlow::Continue(())
    });
    (report.unwrap(), rolls)
}

/// A table with one player, who sees it as a node shows it.
struct Live {
    hand: Hand,
    last: Option<RollResult>,
}

impl Live {
    fn new() -> Self {
        Self { hand: Hand::new(Rules::default(), Chips(10_000), Hand::BANK).unwrap(), last: None }
    }

    fn view(&self) -> PlayerView {
        let table = self.hand.table().clone();
        let sight = Sight {
            id: TableId(1),
            entry: TableEntry { name: Text::new("test").unwrap(), owner: PeerId([0; 32]), table },
            player: PeerId(self.hand.player(None).0),
            account: Account::holding(Chips(self.hand.bankroll(None).try_into().unwrap())),
            at: Moment::default(),
            insecure_dealer: false,
            names: Vec::new(),
        };
        sight.view(self.last.clone())
    }

    /// Executes all orders, and returns the bets that are then up.
    fn bet(&mut self, seated: &mut Seated<'_>) -> Vec<(Bet, Chips)> {
        loop {
            let view = self.view();
            seated.observe(&view);
            let (op, bet, amount) = match seated.order(&view, Chips(u64::MAX)) {
                Some(Order::Bet { bet, amount }) => (Op::Bet, bet, amount),
                Some(Order::TakeDown { bet, amount }) => (Op::Down, bet, amount),
                None => return layout(&view).1,
            };
            let actions = vec![Action { amount: Some(amount), ..Action::with(op, bet) }];
            self.hand.step(&Step { actions, dice: None }).unwrap();
        }
    }

    fn roll(&mut self, dice: Dice) {
        let settlement = self.hand.roll(dice);
        self.last = Some(RollResult::of(&settlement, &Rules::default(), self.hand.player(None)));
    }
}

/// Plays at a live table, and returns the bets before each of these totals and after the last.
fn played(text: &str, totals: &[u8]) -> Vec<String> {
    let (strategy, mut live) = (parsed(text), Live::new());
    let mut seated = Seated::new(&strategy, &live.view());
    let mut layouts = Vec::new();
    for total in totals.iter().chain([&7]) {
        let up = live.bet(&mut seated).into_iter().map(|(bet, stake)| format!("{bet} {stake}"));
        layouts.push(up.collect::<Vec<_>>().join(", "));
        live.roll(Dice::new(total / 2, total - total / 2).unwrap());
    }
    layouts
}

#[test]
fn progressions_follow_their_streak() {
    let stakes = |text: &str, totals: &[u8]| {
        let stake = |up: &String| up.rsplit(' ').next().unwrap_or_default().to_owned();
        played(text, totals).iter().map(stake).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(stakes("pass 5, double on a loss", &[2, 4, 7, 7]), "5 10 10 20 5");
    assert_eq!(stakes("dont pass 5, on a loss add 1", &[7, 12, 11, 2]), "5 6 6 7 5");
    assert_eq!(stakes("field 5, d'alembert", &[5, 5, 3, 3, 3, 5]), "5 10 15 10 5 5 10");
    assert_eq!(stakes("field 5, on a win 1-3-2-6", &[3, 3, 3, 3, 3, 5]), "5 15 10 30 5 15 5");
    assert_eq!(stakes("field 5, on a win 15, 10", &[3, 3, 3, 5]), "5 15 10 10 5");
    assert_eq!(stakes("place 6 6, press twice, then regress", &[4, 6, 6, 6]), "6 6 12 24 6");
    assert_eq!(stakes("place 6 6, press by 6", &[4, 6, 6, 7]), "6 6 12 18 6");
    assert_eq!(stakes("place 6 6, press\nafter 2 hits: down place", &[4, 6, 6, 7]), "6 6 12  6");
    assert_eq!(stakes("dont pass 5, press", &[4, 7, 4, 4]), "5 5 10 10 5");
    assert_eq!(stakes("come 5, at most 1, press", &[4, 5, 5, 11]), " 5 5 10 20");
}

#[test]
fn counts_restart_with_each_shooter() {
    assert_eq!(
        played("wait 2 rolls\nfield 5", &[4, 5, 7, 7, 7]),
        ["", "", "field 5", "", "", "field 5"]
    );
    assert_eq!(played("after 1 point: field 5", &[7, 4, 4]), ["", "", "", "field 5"]);
    assert_eq!(
        played(
            "point: place 6 30\nafter 1 hit: regress to place 6 6\nafter 2 hits: down place",
            &[4, 6, 6, 7, 5]
        ),
        ["", "place:6 30", "place:6 6", "", "", "place:6 30"]
    );
}

#[test]
fn stop_takes_bets_down_and_lets_the_line_play_out() {
    let text = "win goal 7, stop-loss 10\npass 5\nodds 1x\npoint: place 6 6";
    let all = "pass 5, odds:pass 5, place:6 6";
    assert_eq!(played(text, &[4, 6, 7]), ["pass 5", all, "pass 5", ""]);
    assert_eq!(played(text, &[2, 3, 7]), ["pass 5", "pass 5", "", ""]);
}

#[test]
fn missed_rolls_count_toward_the_stop_loss() {
    let (strategy, mut live) = (parsed("stop-loss 5\nfield 5"), Live::new());
    let mut seated = Seated::new(&strategy, &live.view());
    live.bet(&mut seated);
    live.roll(Dice::new(3, 3).unwrap());
    live.roll(Dice::new(4, 4).unwrap());
    assert_eq!((live.bet(&mut seated), seated.stop()), (vec![], Some(Stop::Loss)));
}

#[test]
fn bet_over_the_budget_comes_last() {
    let (strategy, live) = (parsed("pass 50, press\nfield 5"), Live::new());
    let mut seated = Seated::new(&strategy, &live.view());
    let orders = [(); 3].map(|()| seated.order(&live.view(), Chips(10)).map(Order::bet));
    assert_eq!(orders, [Bet::Field, Bet::Pass, Bet::Pass].map(Some));
}

#[test]
fn live_play_makes_the_simulated_bets() {
    let twice = "pass 5\nodds 1x\nodds 2x\nfield 5\npoint: field 7";
    for name in ["hammerlock", "risk 12", "two numbers and two place", "press and regress", twice] {
        let (strategy, mut live) = (parsed(name), Live::new());
        let mut seated = Seated::new(&strategy, &live.view());
        for roll in simulated(name, &Rules::default(), 4).1 {
            assert_eq!(live.bet(&mut seated), Vec::from_iter(roll.up), "{name}");
            live.roll(roll.dice);
        }
    }
}

#[test]
fn stopped_sessions_are_shorter() {
    let (report, rolls) = simulated("stop-loss 10\nwin goal 10\nfield 10", &Rules::default(), 200);
    let stops = report.stops.unwrap();
    assert_eq!((report.hands, report.sessions, stops.stop_loss + stops.win_goal), (20, 20, 20));
    assert_eq!(rolls.iter().filter(|roll| !roll.up.is_empty()).count(), 20);
}

#[test]
fn bets_that_come_down_do_not_count_as_wagered() {
    let figures = |text| {
        let (report, _) = simulated(text, &Rules::default(), 100);
        (report.mean, report.computed_mean.map(|mean| format!("{mean:.6}")), report.bet_per_hand)
    };
    // Place bets are off on the come-out anyway.
    assert_eq!(figures("place inside"), figures("point: $22 inside"));
    assert_eq!(figures("dont pass 5\npoint 6: take down dont pass").1, None);
}

#[test]
fn lines_that_are_not_played_as_written_get_a_warning() {
    use WarningKind::{Capped, TooSmall, Unused};
    let warnings = |text: &str| simulated(text, &Rules::default(), 60).0.warnings;
    for (text, line, kind) in [
        ("pass 10\nodds 10x", 2, Capped),
        ("pass 10, press\nodds 100", 2, Capped),
        ("field 600,000, press", 1, Capped),
        ("pass 10\nodds 4", 2, TooSmall),
        ("come-out: field 5, come 5", 1, Unused),
        ("point: pass 5", 1, Unused),
        ("field 5\nodds 2x", 2, Unused),
        ("pass 5\nafter 1 hit: field 5", 2, Unused),
        ("pass 5\npoint: take down pass", 2, Unused),
        ("field 5\npoint: field 5", 2, Unused),
    ] {
        let found: Vec<_> = warnings(text).iter().map(|it| (it.line, it.kind)).collect();
        assert_eq!(found, [(line, kind)], "{text}");
    }
    assert_eq!(
        warnings("pass 10\nodds 10x")[0].to_string(),
        "line 2: the table caps this bet: for example, odds of 100 on the 4 were played as 30"
    );
    for text in
        ["squeeze play", "risk 12", "place 6-8 and move", "pass 10\ndont come 10\nodds 3-4-5x"]
    {
        assert_eq!(warnings(text), [], "{text}");
    }
}

/// The values are those of crapssim 0.4.1 on the same dice, from
/// `benches/strategies/compare.py --sessions 5`.
#[test]
fn examples_end_with_the_same_chips_as_in_crapssim() {
    let house = House::parse(include_bytes!("crapssim.json")).unwrap();
    let rules = house.rules("").unwrap();
    for (name, expected) in [
        ("pass and two come", 80),
        ("pass and place 6-8", 104),
        ("place inside", 272),
        ("place 6-8", 156),
        ("place 6-8 and move", 167),
        ("two numbers and two place", 232),
        ("iron cross with pass", 393),
        ("hammerlock", -297),
        ("risk 12", -70),
        ("knockout", 500),
        ("dice doctor", -885),
        ("press and regress", 173),
        ("place 6-8 and lay one", -479),
        ("world and big 6-8", -181),
        ("buy 4-10", 95),
        ("lay 5-9", -828),
        ("put 6 with odds", 454),
        ("3-point molly", 962),
        ("3-point dolly", -631),
        ("squeeze play", 878),
        ("double tap", 562),
    ] {
        let (report, _) = simulated(name, &rules, 50);
        let net: i64 = report.results.iter().map(|(net, hands)| net * hands.cast_signed()).sum();
        assert_eq!(net, expected, "{name}");
    }
}
