//! The fair terms: their limits, a latecomer's start, the roll-off, and who wins under them.

#![allow(clippy::float_arithmetic, reason = "percentages for the manual, and nothing but tests")]

use std::println;

use proptest::prelude::*;

use super::*;
use crate::choices::Choices;
use crate::craps::model::any_house;
use crate::craps::odds::Offer;
use crate::craps::{Limit, Limits, Number, PerNumber, Ratio, Total};
use crate::rng::Rng;
use crate::testing::sampling;

impl Game {
    pub(super) fn fair(chips: u64, come_outs: u32) -> Self {
        let rules = fair_rules(Rules::default(), chips);
        let tournament = Tournament::new(chips, come_outs, &rules, 1);
        let table = Table::open(rules, Player([BANK; 32]), Chips(500_000), Moment::default());
        Self { table: table.unwrap(), tournament }
    }

    fn roll_at_random(&mut self, rng: &mut Rng) {
        self.roll(rng.below(6) as u8 + 1, rng.below(6) as u8 + 1);
    }

    /// Plays to the end with `count` players, who all bet the stake on the pass line.
    fn finish_in_a_tie(&mut self, count: u8, rng: &mut Rng) {
        while !self.tournament.is_over() {
            assert!(self.tournament.roll_off(&key(0)).is_empty());
            if self.table.point().is_none() {
                (0..count).for_each(|player| self.bet_on_come_out(player, Style::Cautious));
            }
            self.roll_at_random(rng);
        }
    }

    fn places(&self) -> Vec<Option<u64>> {
        self.tournament.standings().iter().map(|row| row.place).collect()
    }
}

fn kinds(limits: &mut Limits) -> [&mut Limit; 7] {
    let Limits { line, place, field, hardways, props, sides, own } = limits;
    [line, place, field, hardways, props, sides, own]
}

fn any_chips() -> impl Strategy<Value = u64> {
    prop_oneof![Just(0), 0..100u64, 0..5_000u64, any::<u64>(), Just(u64::MAX)]
}

fn any_limit() -> impl Strategy<Value = Limit> {
    let min = prop_oneof![Just(1), 1..200u64, 1..=u64::MAX];
    (min, any_chips(), any_chips(), any_chips()).prop_map(|(min, stake, win, win_of_all)| {
        let above = |chips| Chips(min.saturating_add(chips));
        let (max, max_win, max_win_of_all) = (above(stake), above(win), above(win_of_all));
        Limit { min: Chips(min), max, max_win, max_win_of_all }
    })
}

fn any_odds() -> impl Strategy<Value = PerNumber<Ratio>> {
    let ratios = [(0, 1), (1, 3), (1, 1), (3, 2), (1_000, 1)];
    let ratios = ratios.map(|(over, under)| Ratio::to(over, under));
    prop::array::uniform5(prop::sample::select(ratios.to_vec())).prop_map(|odds| {
        let [two_twelve, three_eleven, four_ten, five_nine, six_eight] = odds;
        PerNumber { two_twelve, three_eleven, four_ten, five_nine, six_eight }
    })
}

fn any_rules() -> impl Strategy<Value = Rules> {
    // An array of these strategies would overflow the stack of an unoptimised build.
    let limits = prop::collection::vec(prop::option::of(any_limit().boxed()), 7);
    let parts = (any::<[u8; 23]>(), limits, any_odds().boxed(), any_odds().boxed());
    parts.prop_map(|(bytes, limits, odds, dont_odds)| {
        let mut rules = Rules { odds, dont_odds, ..any_house(&mut Choices::new(&bytes)) };
        for (kind, limit) in kinds(&mut rules.limits).into_iter().zip(limits) {
            *kind = limit.unwrap_or(*kind);
        }
        rules
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: sampling::choose(16, 512),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn fair_rules_only_lower_maximums_and_keep_bets_possible(
        mut rules in any_rules(),
        chips in any_chips(),
    ) {
        let mut fair = fair_rules(rules.clone(), chips);
        prop_assert_eq!(fair.validate(), Ok(()));
        prop_assert_eq!(&fair_rules(fair.clone(), chips), &fair);
        for bet in Bet::all() {
            let is_possible = |rules| {
                let (offer, win) = (Offer::of(bet, rules)?, Offer::win_at_minimum(bet, rules));
                Some(offer.minimum <= offer.maximum && win <= offer.maximum_win)
            };
            if !(rules.exact_units && matches!(bet, Bet::Yes(_) | Bet::No(_) | Bet::Next(_))) {
                prop_assert_eq!(is_possible(&fair), is_possible(&rules), "{}", bet);
            }
        }

        for number in Number::ALL {
            prop_assert!(fair.odds.on(number).is_at_most(*rules.odds.on(number)));
            prop_assert!(fair.dont_odds.on(number).is_at_most(*rules.dont_odds.on(number)));
        }
        prop_assert!(fair.max_bets <= rules.max_bets);
        for (lowered, before) in kinds(&mut fair.limits).into_iter().zip(kinds(&mut rules.limits)) {
            prop_assert!(lowered.max <= before.max && lowered.max_win <= before.max_win);
            (lowered.max, lowered.max_win) = (before.max, before.max_win);
        }
        let Rules { odds, dont_odds, max_bets, shooter_ms, .. } = rules;
        prop_assert!(fair.shooter_ms <= shooter_ms);
        prop_assert_eq!(Rules { odds, dont_odds, max_bets, shooter_ms, ..fair }, rules);
    }

    #[test]
    fn fair_table_accepts_every_stake(rules in any_rules(), chips in any_chips()) {
        let fair = fair_rules(rules.clone(), chips);
        let stakes = Tournament::new(chips, 8, &rules, 1).stakes;
        prop_assert_eq!(Tournament::new(chips, 8, &fair, 1).stakes, stakes);
        prop_assert!(stakes.is_sorted());
        prop_assert!(stakes[2] <= chips.max(rules.limits.line.min.0));

        let (bank, at) = (Chips(u64::MAX / 2), Moment::default());
        let table = Table::open(fair, Player([BANK; 32]), bank, at).unwrap();
        let lines = [Bet::Pass, Bet::DontPass].into_iter();
        for line in lines.filter(|line| Offer::of(*line, &rules).is_some()) {
            // No bank can cover more.
            for stake in stakes.into_iter().filter(|stake| *stake <= bank.0) {
                let (mut table, player) = (table.clone(), Player([0; 32]));
                table.sit(player).unwrap();
                prop_assert_eq!(table.bet(player, table.round(), line, Chips(stake), at), Ok(()));
            }
        }
    }
}

#[test]
fn fair_limits_follow_the_buy_in() {
    for (chips, stakes, maximums) in [
        (0, [1, 1, 1], [1, 11, 1, 1, 5, 1, 7]),
        (500, [10, 25, 50], [75, 30, 25, 10, 5, 5, 7]),
        (1_000, [20, 50, 100], [150, 60, 50, 20, 10, 10, 10]),
    ] {
        let mut rules = fair_rules(Rules::default(), chips);
        assert_eq!(Tournament::new(chips, 8, &rules, 1).stakes, stakes);
        assert_eq!(kinds(&mut rules.limits).map(|limit| limit.max.0), maximums);
        let odds = Number::POINTS.map(|point| rules.odds.on(point).of(Chips(10)));
        assert_eq!(odds, [20, 5, 5, 5, 5, 20]);
        assert_eq!((rules.dont_odds, rules.max_bets), (PerNumber::all(Ratio::EVEN), 4));
    }
}

#[test]
fn fair_table_offers_every_bet_and_limits_long_shots_by_their_win() {
    let player = Player([0; 32]);
    let [usual, fair] = [Game::new(1), Game::fair(500, 1)].map(|game| {
        let choices = game.table.choices(player, Chips(500));
        let open = choices.filter_map(|(bet, choice)| Some((bet, choice.ok()?.maximum.0)));
        SortedMap::from_iter(open)
    });
    assert_eq!(Vec::from_iter(fair.keys()), Vec::from_iter(usual.keys()));
    let bets = ["pass", "field", "hard:6", "any_craps", "boxcars", "next:12", "small", "fire"];
    assert_eq!(bets.map(|bet| fair[&bet.parse().unwrap()]), [75, 25, 8, 5, 2, 2, 5, 1]);
}

#[test]
fn fair_latecomer_starts_with_the_buy_in_less_the_missed_stakes() {
    for (mut game, start) in [(Game::fair(500, 2), 480), (Game::new(2), 350)] {
        for _ in 0..2 {
            game.bet(0, Bet::DontPass, 75);
            game.roll(3, 4);
        }
        assert_eq!(game.tournament.position(&key(1), false).result.score, start);
        game.bet(1, Bet::Pass, 25);
        game.roll(3, 4);
        let late = Score { score: start + 25, missed: 20, skipped: 2 };
        assert_eq!(game.tournament.score(&key(1)), Some(late));
    }
}

#[test]
fn roll_off_decides_every_tie_and_favours_no_key() {
    const PLAYERS: u8 = 3;
    let count = sampling::choose(90, 3_000);
    let (fresh, mut rng) = (Game::fair(500, 1), Rng::new([3; 32]));
    let mut wins: SortedMap<_, u32> = (0..PLAYERS).map(|player| (key(player), 0)).collect();
    for _ in 0..count {
        let mut game = fresh.clone();
        game.finish_in_a_tie(PLAYERS, &mut rng);
        let rows = game.tournament.standings();
        assert_eq!(Vec::from_iter(rows.iter().map(|row| row.place)), [1, 2, 3].map(Some));
        assert!(rows.is_sorted_by(|one, next| one.roll_off > next.roll_off));
        *wins.get_mut(&rows[0].key).unwrap() += 1;
    }
    let share = 1.0 / f64::from(PLAYERS);
    let expected = f64::from(count) * share;
    let deviation = (expected * (1.0 - share)).sqrt();
    let is_likely = |wins: &u32| (f64::from(*wins) - expected).abs() < 3.5 * deviation;
    assert!(wins.values().all(is_likely), "{wins:?}");
}

#[test]
fn roll_off_also_ends_a_shortened_night_and_involves_only_equal_scores() {
    let mut game = Game::fair(500, 8);
    for (player, stake) in [(0, 10), (1, 10), (2, 20)] {
        game.bet(player, Bet::Pass, stake);
    }
    game.roll(3, 4);
    assert_eq!(game.places(), [1, 2, 2].map(Some));
    game.tournament.has_ended = true;
    assert_eq!(game.places(), [1, 2, 3].map(Some));
    let has_thrown = |player| !game.tournament.roll_off(&key(player)).is_empty();
    assert_eq!([0, 1, 2].map(has_thrown), [true, true, false]);
}

#[test]
fn equal_scores_share_a_place_without_the_fair_terms() {
    let mut game = Game::new(1);
    game.finish_in_a_tie(2, &mut Rng::new([3; 32]));
    assert_eq!(game.places(), [Some(1); 2]);
    assert!(game.tournament.roll_off(&key(0)).is_empty());
}

/// A way to play a whole tournament.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Plan {
    /// The stake on this line.
    Stake(Bet),
    /// The stake on pass, with up to double odds.
    Bold,
    /// The maximum on this line at the first come-out, and then the stake on pass.
    AllInOnce(Bet),
    /// The maximum on this line.
    Maximum(Bet),
    /// The maximum on this line, with full odds.
    FullOdds(Bet),
    /// The maximum on pass, and on as many of these bets as the table takes.
    Spreads(&'static [Bet]),
    /// The stake on pass, and one-roll long shots while it trails in the last round.
    LongShots,
    /// The stake on pass, and the maximum with full odds while it trails in the last round.
    Raises,
    /// Misses as many come-outs as a place allows, and is then bold.
    Sleeps,
}

/// Cautious, Bold and Contrary.
const WAYS: [Plan; 3] = [Plan::Stake(Bet::Pass), Plan::Bold, Plan::Stake(Bet::DontPass)];
const ALL_IN: &[Plan] = &[Plan::AllInOnce(Bet::Pass)];
const TWO_KEYS: &[Plan] = &[Plan::AllInOnce(Bet::Pass), Plan::AllInOnce(Bet::DontPass)];
const NUMBERS: &[Bet] = &[
    Bet::Place(Number::Six),
    Bet::Place(Number::Eight),
    Bet::Field,
    Bet::Place(Number::Five),
    Bet::Place(Number::Nine),
];
/// Next 4, next 10 and the eleven: the likeliest one-roll long shots that win the table's limit.
const LONG_SHOTS: [Bet; 3] = [Bet::Next(Total::ALL[2]), Bet::Next(Total::ALL[8]), Bet::Yo];
const PUTS: &[Bet] = &[
    Bet::Put(Number::Four),
    Bet::PutOdds(Number::Four),
    Bet::Put(Number::Ten),
    Bet::PutOdds(Number::Ten),
];

/// A fourth player, who competes with the three ways.
struct Rival {
    name: &'static str,
    /// One for each key.
    plans: &'static [Plan],
    /// The most that the keys may win together.
    max_percent: f64,
}

/// The first two bounds are the targets of the fair terms. The others only detect a change.
const RIVALS: [Rival; 11] = [
    Rival { name: "all in at once, then cautious", plans: ALL_IN, max_percent: 25.0 },
    Rival {
        name: "two keys, all in on opposite lines, then cautious",
        plans: TWO_KEYS,
        max_percent: 40.0,
    },
    Rival {
        name: "the maximum with full odds, always",
        plans: &[Plan::FullOdds(Bet::Pass)],
        max_percent: 40.0,
    },
    Rival {
        name: "the maximum on pass, place bets and the field",
        plans: &[Plan::Spreads(NUMBERS)],
        max_percent: 40.0,
    },
    Rival {
        name: "the maximum on pass, and on puts with odds",
        plans: &[Plan::Spreads(PUTS)],
        max_percent: 40.0,
    },
    Rival {
        name: "long shots while behind in the last round",
        plans: &[Plan::LongShots],
        max_percent: 40.0,
    },
    Rival {
        name: "the maximum with full odds while behind in the last round",
        plans: &[Plan::Raises],
        max_percent: 40.0,
    },
    Rival {
        name: "sleeps through the first half, then bold",
        plans: &[Plan::Sleeps],
        max_percent: 10.0,
    },
    Rival {
        name: "two keys on opposite lines all night, at the stake",
        plans: &[Plan::Stake(Bet::Pass), Plan::Stake(Bet::DontPass)],
        max_percent: 35.0,
    },
    Rival {
        name: "two keys on opposite lines all night, at the maximum",
        plans: &[Plan::Maximum(Bet::Pass), Plan::Maximum(Bet::DontPass)],
        max_percent: 70.0,
    },
    Rival {
        name: "the same, with full odds",
        plans: &[Plan::FullOdds(Bet::Pass), Plan::FullOdds(Bet::DontPass)],
        max_percent: 80.0,
    },
];

struct Entrant {
    player: u8,
    key: PeerId,
    plan: Plan,
}

/// The three ways, and the keys of at most one rival.
struct Contest<'a> {
    entrants: Vec<&'a Entrant>,
    /// The wins of each way, and then of the rival.
    wins: [u32; 4],
    /// The number of winners who did not lead before the last round.
    new_leaders: u32,
}

impl Entrant {
    fn place_bets(&self, game: &mut Game, best_of_ways: i64) {
        let tournament = &game.tournament;
        let (stake, played) = (tournament.stake(), tournament.played);
        if self.plan == Plan::Sleeps && played < tournament.length() / 2 {
            return;
        }
        let Position { result, limit, .. } = tournament.position(&self.key, false);
        let trails = tournament.round() == ROUNDS && result.score <= best_of_ways;
        let (line, most, odds) = match self.plan {
            Plan::Stake(line) => (line, stake, 0),
            Plan::Bold | Plan::Sleeps => (Bet::Pass, stake, 2 * stake),
            Plan::AllInOnce(line) if played == 0 => (line, limit, 0),
            Plan::Maximum(line) => (line, limit, 0),
            Plan::FullOdds(line) => (line, limit, limit),
            Plan::Spreads(_) => (Bet::Pass, limit, 0),
            Plan::Raises if trails => (Bet::Pass, limit, limit),
            Plan::AllInOnce(_) | Plan::LongShots | Plan::Raises => (Bet::Pass, stake, 0),
        };
        if game.table.point().is_none() {
            // The stake counts even if the score is lower.
            let chips = most.min(self.spare(game, limit)).max(stake);
            game.bet(self.player, line, chips.min(game.table.rules().limits.line.max.0));
        } else if odds > 0 {
            self.bet_up_to(game, line.odds().unwrap(), odds, limit);
        }
        if let Plan::Spreads(bets) = self.plan {
            bets.iter().for_each(|bet| self.bet_up_to(game, *bet, limit, limit));
        }
        if self.plan == Plan::LongShots && trails {
            LONG_SHOTS.iter().for_each(|bet| self.bet_up_to(game, *bet, limit, limit));
        }
    }

    /// Makes a bet that is not up, as far as the table and the score's `limit` allow.
    fn bet_up_to(&self, game: &mut Game, bet: Bet, most: u64, limit: u64) {
        let player = Player([self.player; 32]);
        if game.table.is_working(player, bet).is_some() {
            return;
        }
        let most = Chips(most.min(self.spare(game, limit)));
        match game.table.choice_of(player, bet, most) {
            Ok(choice) if choice.maximum <= most => game.bet(self.player, bet, choice.maximum.0),
            Ok(_) | Err(_) => {}
        }
    }

    fn spare(&self, game: &Game, limit: u64) -> u64 {
        let own = game.table.bets().filter(|(player, ..)| *player == Player([self.player; 32]));
        limit.saturating_sub(own.map(|(.., stake)| stake.0).sum())
    }
}

impl Contest<'_> {
    /// Counts a tournament as if nobody else had played.
    fn count(&mut self, before_last_round: &Tournament, end: &Tournament) {
        let mut own = end.clone();
        own.scores.retain(|key, _| self.entrants.iter().any(|entrant| entrant.key == *key));
        let rows = own.standings();
        assert_eq!((rows[0].place, rows[1].place), (Some(1), Some(2)));
        let winner = self.entrants.iter().position(|entrant| entrant.key == rows[0].key).unwrap();
        self.wins[winner.min(WAYS.len())] += 1;
        let earlier = |key: &PeerId| before_last_round.scores[key].score;
        let has_trailed = own.scores.keys().any(|other| earlier(other) > earlier(&rows[0].key));
        self.new_leaders += u32::from(has_trailed);
    }
}

/// Plays as many tournaments as the variable `TOURNAMENTS` says, prints a table, and checks it.
///
/// No fair score depends on another, so all rivals share one table and its dice, which saves time.
#[expect(clippy::print_stdout, reason = "the manual quotes these figures")]
fn measure(chips: u64, rivals: &[Rival]) {
    let count: u32 = std::env::var("TOURNAMENTS").map_or(2_000, |text| text.parse().unwrap());
    let plans = WAYS.iter().chain(rivals.iter().flat_map(|rival| rival.plans));
    let entrant = |(player, plan): (u8, &Plan)| Entrant { player, key: key(player), plan: *plan };
    let entrants = Vec::from_iter((BANK + 1..).zip(plans).map(entrant));
    let (ways, others) = entrants.split_at(WAYS.len());
    let mut others = others.iter();
    let keys = [0].into_iter().chain(rivals.iter().map(|rival| rival.plans.len()));
    let mut contests = Vec::from_iter(keys.map(|keys| Contest {
        entrants: ways.iter().chain(others.by_ref().take(keys)).collect(),
        wins: [0; 4],
        new_leaders: 0,
    }));

    let (fresh, mut rng) = (Game::fair(chips, Tournament::COME_OUTS), Rng::new([1; 32]));
    let mut play_roll = |game: &mut Game| {
        let scores = ways.iter().map(|way| game.tournament.position(&way.key, false).result.score);
        let best = scores.max().unwrap();
        entrants.iter().for_each(|entrant| entrant.place_bets(game, best));
        game.roll_at_random(&mut rng);
    };
    for _ in 0..count {
        let mut game = fresh.clone();
        while game.tournament.round() < ROUNDS {
            play_roll(&mut game);
        }
        let before = game.tournament.clone();
        while !game.tournament.is_over() {
            play_roll(&mut game);
        }
        contests.iter_mut().for_each(|contest| contest.count(&before, &game.tournament));
    }

    let percent = |part: u32| 100.0 * f64::from(part) / f64::from(count);
    println!("{count} tournaments with {chips} chips");
    println!("| rival | wins | cautious | bold | contrary | new leader in the last round |");
    let names = ["none"].into_iter().chain(rivals.iter().map(|rival| rival.name));
    for (name, contest) in names.zip(&contests) {
        let [cautious, bold, contrary, rival] = contest.wins.map(percent);
        let cells = [rival, cautious, bold, contrary, percent(contest.new_leaders)];
        println!("| {name} | {} |", cells.map(|cell| format!("{cell:.1} %")).join(" | "));
    }
    assert!(contests[0].wins[..WAYS.len()].iter().all(|wins| percent(*wins) >= 15.0));
    assert!(contests[0].new_leaders * 3 >= count);
    for (rival, contest) in rivals.iter().zip(&contests[1..]) {
        assert!(percent(contest.wins[WAYS.len()]) <= rival.max_percent, "{}", rival.name);
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn fair_terms_meet_their_targets_with_500_chips() {
    measure(500, &RIVALS);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn fair_terms_meet_their_targets_with_the_default_buy_in() {
    measure(1_000, &RIVALS[..2]);
}
