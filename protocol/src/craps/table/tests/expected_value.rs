//! Closing, removal and timers never cost a player expected value, by the exact odds.

use num_rational::BigRational;

use super::*;
use crate::choices::Choices;
use crate::craps::model::any_house;
use crate::craps::odds::worth;
use crate::craps::{Bar, Resolved};
use crate::wire::Hash;

/// Side bets whose exact odds take long to compute. They are made only where no side bet may be
/// returned, so that a correct table never needs their odds.
const SLOW: [Bet; 8] = [
    Bet::All,
    Bet::HotHand,
    Bet::Replay,
    Bet::HotRoller,
    Bet::Fire,
    Bet::RideTheLine,
    Bet::HotShooter,
    Bet::SizzlingSix,
];

#[test]
fn closing_and_removal_finish_and_never_cost_a_player_expected_value() {
    let (mut returned, mut played_out) = (0, 0);
    for seed in crate::testing::sampling::sample(0..2000_usize, 11) {
        let random = |part| Hash::of("bitcraps test wind-down", &(seed as u64, part)).0;
        let bytes: Vec<u8> = (0..128_u8).flat_map(random).collect();
        let choices = &mut Choices::new(&bytes);
        let mut run = Run { game: Game::with(any_rules(choices)), seed, returned: 0 };
        for _ in 0..choices.below(6) {
            run.make_bets(choices);
            if run.game.table.deadline().is_some() {
                run.game.house_rolls();
                run.settle(choices);
            }
        }
        run.make_bets(choices);
        match choices.below(4) {
            0 if run.game.table.deadline().is_some() => run.game.house_rolls(),
            1 => run.check(|game| game.wait(16 * MINUTE)),
            _ => {}
        }
        let closes = choices.rarely(2);
        run.check(|game| if closes { game.close() } else { game.remove(BERT) });
        let is_up = |table: &Table| table.bets().any(|(player, ..)| closes || player == BERT);
        if matches!(run.game.table.phase(), Phase::Rolling { .. }) {
            run.settle(choices);
        }
        played_out += usize::from(is_up(&run.game.table));
        for roll in 0.. {
            if !is_up(&run.game.table) {
                break;
            }
            assert!(roll < 200, "seed {seed}: it does not finish");
            run.game.house_rolls();
            run.settle(choices);
        }
        let table = &run.game.table;
        assert!(table.seats().iter().all(|seat| seat.player != BERT), "seed {seed}");
        assert_eq!(table.held() == Chips::ZERO, closes, "seed {seed}");
        returned += run.returned;
    }
    assert!(returned > 500 && played_out > 50, "{returned} returned, {played_out} played out");
}

fn any_rules(choices: &mut Choices<'_>) -> Rules {
    let mut rules = any_house(choices);
    if choices.rarely(2) {
        rules.allow_player_edge = true;
        rules.bar = choices.pick(&[Bar::None, Bar::Twelve]);
        let mut pays = |low, high| Ratio::to(choices.pick(&[low, high]), 1);
        rules.place.six_eight = pays(1, 2);
        rules.place_to_lose.four_ten = pays(1, 2);
        rules.hardways.six_eight = pays(10, 11);
        rules.field.twelve = pays(3, 9);
        rules.props.two_twelve = pays(35, 90);
        rules.sides.small = pays(34, 60);
        rules.sides.point_seven = pays(7, 20);
    }
    rules
}

struct Run {
    game: Game,
    seed: usize,
    /// The number of returned bets that were compared with their exact worth.
    returned: usize,
}

impl Run {
    fn make_bets(&mut self, choices: &mut Choices<'_>) {
        let has_edge = self.game.table.rules().allow_player_edge;
        let all = Vec::from_iter(Bet::all().filter(|bet| has_edge || !SLOW.contains(bet)));
        let usual = "pass dont_pass come dont_come put:5 odds:pass odds:dont_pass place:6 hard:8 \
                     place_to_lose:4 buy:4 lay:10 field horn small point_seven";
        let usual = Vec::from_iter(usual.split(' ').map(bet));
        for _ in 0..12 {
            let player = choices.pick(&[ANNA, BERT]);
            let from = if choices.rarely(3) { &all } else { &usual };
            let bet = choices.pick(from);
            let bet = bet.odds().filter(|_| choices.rarely(4)).unwrap_or(bet);
            let chips = self.game.table.terms(bet).minimum().0 * (1 + choices.below(20));
            // Many of these are refused.
            let _ = self.game.try_bet(player, bet, chips);
            if choices.rarely(3) {
                let _ = self.game.call(player, bet, choices.rarely(2));
            }
        }
    }

    fn check(&mut self, step: impl FnOnce(&mut Game) -> Vec<TableEvent>) {
        let before = self.game.table.clone();
        let events = step(&mut self.game);
        self.compare(&before, &events, &[]);
    }

    /// Settles the roll, and compares the result with that of a table without upkeep.
    fn settle(&mut self, choices: &mut Choices<'_>) {
        let dice = Dice::all().nth(choices.index(36)).unwrap();
        let mut plain = self.game.table.clone();
        let expected = plain.settle(dice, self.game.at);
        let (settlement, events) =
            self.game.table.settle_with_upkeep(dice, self.game.at, Timeouts::RULES);
        assert_eq!(settlement.payouts, expected.payouts, "seed {}", self.seed);
        self.compare(&plain, &events, &settlement.resolved);
    }

    /// Checks bet by bet that each is unchanged and can still be decided, or that its player got
    /// at least its worth. A winner in `decided` has been paid, and is owed only its chips.
    fn compare(&mut self, before: &Table, events: &[TableEvent], decided: &[Resolved]) {
        let (after, seed, mut paid) = (&self.game.table, self.seed, 0);
        for (player, bet, wager) in before.layout.bets() {
            if let Some(up) = after.layout.wager(player, bet) {
                assert_eq!(Wager { called: wager.called, ..up }, wager, "seed {seed}: {bet}");
                let is_on = after.is_working(player, bet) == Some(true);
                let may_be_off = after.seat(player).is_ok();
                assert!(is_on || may_be_off, "seed {seed}: {bet} cannot be decided");
                continue;
            }
            let chips = saturated(wager.chips());
            assert!(
                events.contains(&Returned { player, bet, chips }),
                "seed {seed}: {bet} is lost"
            );
            paid += chips.0;
            if !decided.iter().any(|it| (it.player, it.bet, it.stays) == (player, bet, true)) {
                let worth = worth(bet, wager, before.point, &before.rules);
                let is_fair = BigRational::from_integer(chips.0.into()) >= worth;
                assert!(is_fair, "seed {seed}: {bet} is worth {worth}, but {chips} were returned");
                self.returned += 1;
            }
        }
        if let Some(Closed { bank, .. }) = events.last() {
            paid += bank.0;
        }
        assert_eq!(after.held().0 + paid, before.held().0, "seed {seed}: chips are conserved");
    }
}
