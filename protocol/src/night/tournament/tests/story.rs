use alloc::vec;

use super::*;
use crate::night::winning_totals;

/// Lets the house throw, and has `story` follow the roll.
fn throw(game: &mut Game, story: &mut Story, first: u8, second: u8) {
    let mut later = Moment::default();
    (later.height.0, later.time.0) = (1_000, 1_000_000);
    game.table.roll(None, game.table.round(), later, RollTicket::default()).unwrap();
    let roll = Roll::settle(&mut game.table, Dice::new(first, second).unwrap());
    story.add_roll(&mut game.tournament, &roll);
}

#[test]
fn events_name_busts_leaders_big_results_rounds_and_missed_stakes_in_that_order() {
    let (mut game, mut story) = (Game::new(1), Story::default());
    game.bet(1, Bet::Pass, 100);
    game.bet(2, Bet::DontPass, 500);
    game.bet(3, Bet::Pass, 4);
    throw(&mut game, &mut story, 3, 4);
    assert_eq!(
        story.events,
        [
            StoryEvent::Bust { key: key(2) },
            StoryEvent::Lead { keys: vec![key(1)] },
            StoryEvent::BigWin { key: key(1), amount: 100 },
            StoryEvent::Round { round: 2, stake: 25 },
            StoryEvent::Missed { key: key(3), amount: 6 },
        ]
    );
    assert_eq!(story.changes[&key(3)], ScoreChange { bets: 4, missed: 6 });

    for (player, amount) in [(1, 80), (2, 25), (3, 25)] {
        game.bet(player, Bet::Pass, amount);
    }
    throw(&mut game, &mut story, 2, 4);
    assert_eq!((story.round, &story.events[..]), (Some(2), &[][..]), "a point decides nothing");
    assert_eq!(story.awards(&game.tournament), []);
    throw(&mut game, &mut story, 3, 4);
    assert_eq!(
        story.events,
        [
            StoryEvent::BigLoss { key: key(1), amount: 80 },
            StoryEvent::LastComeOut,
            StoryEvent::Round { round: 3, stake: 50 },
        ]
    );
}

#[test]
fn awards_differ_where_they_can_and_state_what_happened() {
    let (mut game, mut story) = (Game::new(1), Story::default());
    game.table.sit(Player([1; 32])).unwrap();
    game.table.sit(Player([5; 32])).unwrap();
    for (stake, [first, second]) in [(10, [1, 1]), (25, [3, 4]), (50, [5, 6])] {
        for (player, bet) in [(1, Bet::Pass), (2, Bet::Pass), (3, Bet::Pass), (4, Bet::DontPass)] {
            game.bet(player, bet, stake);
        }
        throw(&mut game, &mut story, first, second);
    }
    let awards = story.awards(&game.tournament);
    assert_eq!(
        Vec::from_iter(awards.iter().map(|award| (award.key, award.describe()))),
        [
            (key(1), "Big win: 50 on one roll".into()),
            (key(2), "Comeback: climbed 75 from a low".into()),
            (key(3), "Streak: won 2 come-outs in a row".into()),
            (key(4), "Contrarian: 3 come-outs on Don't pass".into()),
            (key(5), "Spectator: watched the dice".into()),
        ]
    );
}

#[test]
fn players_who_stay_level_never_lead() {
    let (mut game, mut story) = (Game::new(1), Story::default());
    for stake in [10, 25, 50] {
        (1..=8).for_each(|player| game.bet(player, Bet::Pass, stake));
        throw(&mut game, &mut story, 3, 4);
        assert!(!story.events.iter().any(|event| matches!(event, StoryEvent::Lead { .. })));
    }
    let awards = story.awards(&game.tournament);
    assert!(awards.iter().all(|award| award.kind != AwardKind::FrontRunner), "{awards:?}");
}

#[test]
fn totals_add_up_leaders_are_first_and_everybody_gets_an_award() {
    for seed in 0..40 {
        let mut rng = Rng::new([seed; 32]);
        let (mut game, mut story) = (Game::new(2), Story::default());
        game.tournament.is_fair = seed % 2 == 0;
        while !game.tournament.is_over() {
            // One more player arrives after each come-out.
            for player in 0..=game.tournament.played as u8 {
                let line = if rng.below(3) == 0 { Bet::DontPass } else { Bet::Pass };
                let bet = if game.table.point().is_some() { Bet::Field } else { line };
                if player == 0 || rng.below(4) > 0 {
                    game.bet(player, bet, [10, 25, 50, 400][rng.below(4) as usize]);
                }
            }
            throw(&mut game, &mut story, 1 + rng.below(6) as u8, 1 + rng.below(6) as u8);
            for (key, result) in &game.tournament.scores {
                let Totals { start, won, lost, missed } = story.totals[key];
                assert_eq!(start + won as i64 - (lost + missed) as i64, result.score, "{seed}");
                assert_eq!(missed, result.missed, "{seed}");
            }
            let first = game.tournament.standings().into_iter().filter(|row| row.place == Some(1));
            assert_eq!(game.tournament.leaders(), Vec::from_iter(first.map(|row| row.key)));
        }
        let awarded = story.awards(&game.tournament).into_iter().map(|award| award.key);
        let players = game.tournament.standings().into_iter().map(|row| row.key);
        assert_eq!(Vec::from_iter(awarded), Vec::from_iter(players), "{seed}");
    }
}

#[test]
fn risk_follows_the_start_the_score_and_the_stake() {
    let tournament = Game::new(1).tournament;
    for (score, on_table, risk) in [
        (500, 74, Risk::Usual),
        (900, 75, Risk::Big),
        (60, 29, Risk::Usual),
        (60, 30, Risk::Big),
        (60, 60, Risk::AllIn),
        (15, 10, Risk::Usual),
        (-20, 10, Risk::Usual),
        (0, 0, Risk::Usual),
    ] {
        assert_eq!(tournament.risk(score, on_table), risk, "{on_table} of {score}");
    }
}

#[test]
fn each_line_needs_its_totals() {
    let mut game = Game::new(1);
    let needs =
        |game: &Game| [Bet::Pass, Bet::DontPass].map(|bet| winning_totals(&game.table, bet));
    assert_eq!(needs(&game), [[7, 11], [2, 3]]);
    game.bet(1, Bet::Pass, 10);
    game.roll(2, 4);
    assert_eq!(needs(&game), [[6], [7]]);
}
