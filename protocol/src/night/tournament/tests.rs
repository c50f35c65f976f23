mod fair;
mod story;

use super::*;
use crate::craps::{Bet, Chips, Moment, Player, RollTicket, Rules};
use crate::rng::Rng;

const BANK: u8 = 9;

/// A tournament with 500 chips at a real table. Players are numbered.
#[derive(Clone)]
struct Game {
    table: Table,
    tournament: Tournament,
}

/// The guide's three suggestions, and ways to avoid playing.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Style {
    Cautious,
    Bold,
    Contrary,
    BetsOnce,
    Hedges,
    ArrivesLate,
}

const fn key(player: u8) -> PeerId {
    PeerId([player; 32])
}

impl Game {
    /// Returns a tournament as stored by 0.8.0 without the fair terms, whose table takes any bet.
    fn new(come_outs: u32) -> Self {
        let rules = Rules::default();
        let tournament =
            Tournament { is_fair: false, ..Tournament::new(500, come_outs, &rules, 1) };
        let table = Table::open(rules, Player([BANK; 32]), Chips(500_000), Moment::default());
        Self { table: table.unwrap(), tournament }
    }

    fn bet(&mut self, player: u8, bet: Bet, amount: u64) {
        let player = Player([player; 32]);
        self.table.sit(player).ok();
        self.table.bet(player, self.table.round(), bet, Chips(amount), Moment::default()).unwrap();
    }

    /// Lets the house throw.
    fn roll(&mut self, first: u8, second: u8) {
        let mut later = Moment::default();
        (later.height.0, later.time.0) = (1_000, 1_000_000);
        self.table.roll(None, self.table.round(), later, RollTicket::default()).unwrap();
        self.tournament.settle(&mut self.table, Dice::new(first, second).unwrap());
    }

    fn scores(&self) -> Vec<i64> {
        self.tournament.scores.values().map(|it| it.score).collect()
    }

    fn leaders(&self) -> Vec<usize> {
        let scores = self.scores();
        (0..scores.len()).filter(|at| scores.iter().all(|it| *it <= scores[*at])).collect()
    }

    fn bet_on_come_out(&mut self, player: u8, style: Style) {
        let bets: &[Bet] = match style {
            Style::BetsOnce if self.tournament.played > 0 => &[],
            Style::ArrivesLate if self.tournament.round() < ROUNDS => &[],
            Style::Cautious | Style::Bold | Style::BetsOnce | Style::ArrivesLate => &[Bet::Pass],
            Style::Contrary => &[Bet::DontPass],
            Style::Hedges => &[Bet::Pass, Bet::DontPass],
        };
        for bet in bets {
            if self.table.is_working(Player([player; 32]), *bet).is_none() {
                self.bet(player, *bet, self.tournament.stake());
            }
        }
    }

    fn take_double_odds(&mut self, player: u8) {
        let stake = self.tournament.stake();
        let most = (self.tournament.limit(&key(player)) - stake).min(2 * stake);
        let choice =
            self.table.choice_of(Player([player; 32]), Bet::PassOdds, Chips(most)).unwrap();
        if choice.maximum.0 <= most {
            self.bet(player, Bet::PassOdds, choice.maximum.0);
        }
    }

    fn play_come_out(&mut self, styles: [Style; 4], rng: &mut Rng) {
        let mut die = || rng.below(6) as u8 + 1;
        (0..).zip(styles).for_each(|(player, style)| self.bet_on_come_out(player, style));
        self.roll(die(), die());
        for (player, style) in (0..).zip(styles) {
            let has_arrived = style == Style::ArrivesLate && self.tournament.round() == ROUNDS;
            if self.table.point().is_some() && (style == Style::Bold || has_arrived) {
                self.take_double_odds(player);
            }
        }
        while self.table.point().is_some() {
            self.roll(die(), die());
        }
    }
}

#[test]
fn missing_and_hedged_stakes_are_subtracted_once_per_come_out() {
    let mut game = Game::new(1);
    game.bet(0, Bet::Pass, 10);
    game.bet(1, Bet::Pass, 10);
    game.bet(1, Bet::DontPass, 6);
    game.bet(BANK, Bet::Pass, 10);
    game.table.sit(Player([2; 32])).unwrap();
    game.roll(2, 2);
    game.roll(2, 3);
    assert_eq!((game.scores(), game.tournament.played), ([500, 494, 490].into(), 0));
    game.roll(1, 3);
    assert_eq!((game.scores(), game.tournament.stake()), ([510, 498, 490].into(), 25));
}

#[test]
fn borrowed_chips_can_lose_but_not_win_and_a_broke_player_can_win_the_stake() {
    let mut game = Game::new(2);
    game.bet(0, Bet::Pass, 500);
    game.bet(1, Bet::Pass, 2_000);
    game.bet(2, Bet::DontPass, 2_000);
    game.roll(3, 4);
    assert_eq!(game.scores(), [1_000, 1_000, -1_500]);
    game.bet(2, Bet::Pass, 100);
    game.bet(2, "any7".parse().unwrap(), 10);
    game.roll(3, 4);
    assert_eq!(game.scores(), [990, 990, -1_490]);
}

#[test]
fn new_key_starts_no_higher_than_last_place_and_needs_half_of_the_come_outs() {
    for (line, start) in [(Bet::Pass, 465), (Bet::DontPass, 300)] {
        let mut game = Game::new(1);
        for _ in 0..2 {
            game.bet(0, line, 100);
            game.roll(3, 4);
        }
        game.bet(1, Bet::Pass, 50);
        game.roll(3, 4);
        let late = game.tournament.score(&key(1)).unwrap();
        assert_eq!(late, Score { score: start + 50, missed: 35, skipped: 2 });
        let scores = game.tournament.scores.values();
        assert_eq!(Vec::from_iter(scores.map(|it| game.tournament.has_place(*it))), [true, false]);

        let over = game.tournament.clone();
        game.bet(0, Bet::Pass, 50);
        game.roll(3, 4);
        assert_eq!(game.tournament, over);
    }
}

#[test]
fn returned_line_bet_scores_exactly_like_one_that_stays_up() {
    let mut game = Game::new(Tournament::MAX_COME_OUTS);
    let mut rng = Rng::new([2; 32]);
    while !game.tournament.is_over() {
        if game.table.point().is_none() {
            let (round, stake) = (game.table.round().0, game.tournament.stake().cast_signed());
            game.bet_on_come_out(0, Style::Cautious);
            game.bet_on_come_out(1, Style::Contrary);
            // Player 0 has come back and chosen the other side.
            for (player, line) in [(0, -stake), (2, stake), (3, -stake)] {
                game.tournament.free_seat(round, &key(player), line);
            }
        }
        game.roll(rng.below(6) as u8 + 1, rng.below(6) as u8 + 1);
        assert_eq!(game.scores()[..2], game.scores()[2..]);
    }
}

#[test]
fn stakes_stay_within_the_limits_of_the_table() {
    let mut rules = Rules::default();
    (rules.limits.line.min, rules.limits.line.max) = (Chips(20), Chips(40));
    assert_eq!(Tournament::new(500, 8, &rules, 1).stakes, [20, 25, 40]);
    assert_eq!(Tournament::new(0, 8, &Rules::default(), 1).stakes, [1, 1, 1]);
}

/// Wins are counted by score alone, without the rule that would deny the fourth player a place.
#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn playing_is_rewarded_and_the_last_round_matters() {
    let count = 1_000;
    let fresh = Game::fair(500, Tournament::COME_OUTS);
    let mut rng = Rng::new([1; 32]);
    for fourth in [Style::BetsOnce, Style::Hedges, Style::ArrivesLate] {
        let styles = [Style::Cautious, Style::Bold, Style::Contrary, fourth];
        let (mut wins, mut changes) = ([0; 4], 0);
        for _ in 0..count {
            let mut game = fresh.clone();
            while game.tournament.round() < ROUNDS {
                game.play_come_out(styles, &mut rng);
            }
            let before = game.leaders();
            while !game.tournament.is_over() {
                game.play_come_out(styles, &mut rng);
            }
            let winners = game.leaders();
            winners.iter().for_each(|winner| wins[*winner] += 1);
            changes += u32::from(winners.iter().all(|winner| !before.contains(winner)));
        }
        assert!(wins[3] < count / 20 && changes >= count / 3, "{fourth:?}: {wins:?}, {changes}");
    }
}
