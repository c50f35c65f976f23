//! Standings, checked against the players' balances.

use super::*;
use crate::chain::game::{GUESTS, Member};
use crate::craps::VigWhen;
use crate::rng::Rng;

const BETS: [&str; 8] = ["pass", "come", "field", "buy:4", "buy:10", "lay:6", "lay:9", "place:8"];

impl Night {
    fn table(&self) -> &craps::Table {
        &self.net.state().table(TABLE).unwrap().table
    }

    fn assert_zero_sum(&self) {
        for period in [Period::Tonight, Period::Overall] {
            let standings = self.game().standings(period, Some(self.table()));
            let members: i128 = standings.rows.iter().map(|row| row.net).sum();
            assert_eq!(members + standings.others + standings.bank, 0);
        }
    }

    /// Rolls as the shooter, and settles.
    fn roll(&mut self) {
        let (table, round) = (TABLE, self.table().round());
        self.block(1);
        self.block(1);
        let shooter = self.table().shooter().map(|it| PeerId(it.0));
        let who = (1..=12).find(|who| Some(peer(*who)) == shooter).unwrap();
        let transaction = self.sign(who, Operation::Roll { table, round });
        self.net.chain.submit(transaction).unwrap();
        self.block(1);
        self.block(1);
    }
}

#[test]
fn standings_match_balances_and_sum_to_zero() {
    for (seed, when) in [(1, VigWhen::Upfront), (2, VigWhen::OnWin)] {
        let mut rules = quick_rules();
        rules.vig.when = when;
        let (mut night, mut rng, table) = (Night::at(rules), Rng::new([seed; 32]), TABLE);
        // Player 2 becomes the last guest, so that player 3 counts as one of the others.
        night.edit_game(|game| {
            let guest = Member { is_guest: true, ..Member::default() };
            game.members.extend((1..GUESTS).map(|it| (PeerId([it as u8; 32]), guest)));
        });
        night.run(HOST, Op::Invite(night.terms(1000, 2)));
        night.run(9, night.claim(9));
        night.run(REGULAR, Operation::Sit { table });
        let bet = |night: &Night, name: &str, amount| {
            let (round, bet) = (night.table().round(), name.parse().unwrap());
            Operation::Bet { table, round, bet, amount: Chips(amount) }
        };
        night.run(REGULAR, bet(&night, "pass", 10));
        night.run(REGULAR, bet(&night, "field", 10));
        night.roll();
        for who in [3, 9, HOST] {
            night.run(who, Operation::Sit { table });
        }
        let mut deferred = 0;
        for step in 0..20 {
            for who in [REGULAR, 3, 9, HOST] {
                let name = BETS[rng.below(8) as usize];
                let _ = night.attempt(who, bet(&night, name, 60));
                let _ = night.attempt(who, bet(&night, "pass", 10));
            }
            if step == 10 {
                night.run(HOST, Op::StartNight { table, buy_in: Chips(1) });
            }
            let round = night.table().round();
            while night.block(100_000).effects.rolled.is_empty() {}
            // This block records no coin, so that these are executed during the roll.
            for operation in [
                Operation::Fund { table, amount: Chips(7) },
                Operation::Draw { table, amount: Chips(3) },
            ] {
                night.net.chain.submit(night.sign(HOST, operation)).unwrap();
            }
            let slot = night.net.tip.next(1);
            let (body, commitments) =
                night.net.chain.build(&night.net.tip.hash, slot, vec![], false).unwrap();
            let header = night.net.header(night.net.tip, slot, commitments);
            night.net.chain.check(&header, &body).unwrap();
            night.net.tip = Tip::of(&header);
            night.net.chain.finalize(&night.net.tip.hash);
            deferred += night.block(1).effects.settlements[0].0.drawn.0;
            assert_eq!(night.table().round(), round.next());
            night.assert_zero_sum();
        }
        assert_eq!(deferred, 60);
        for who in [REGULAR, 3, 9, HOST] {
            night.run(who, Operation::Stand { table });
        }
        while night.table().bets().next().is_some() {
            night.block(100_000);
        }
        let (game, gain) = (night.game(), |who| i128::from(night.balance(who).unwrap()));
        let net = |who| game.members[&peer(who)].net.overall;
        assert_eq!(net(REGULAR), gain(REGULAR) - 10_000);
        assert_eq!(net(9), gain(9) - 1000);
        assert_eq!(net(HOST), gain(HOST) - (2000 - 20 * 4));
        assert_eq!(game.others.overall, gain(3) - 10_000);
        assert_eq!(game.bank.overall, i128::from(night.table().bank().0) - (6000 + 20 * 4));
        assert!(game.others.overall != 0 && game.bank.overall != game.bank.tonight);
        night.run(HOST, Op::Forget { player: peer(9) });
        night.assert_zero_sum();
        // A guest has not had its buy-in.
        assert_eq!(night.run(REGULAR, night.claim(REGULAR)).len(), 1);
    }
}

#[test]
fn rows_are_ranked_and_absent_members_are_left_out_of_tonight() {
    let mut night = Night::new();
    night.run(HOST, grant(9, 50));
    night.run(HOST, Op::StartNight { table: TABLE, buy_in: Chips(1) });
    night.run(HOST, grant(10, 70));
    night.run(10, Operation::Sit { table: TABLE });
    let (bet, round) = (craps::Bet::Pass, Round(1));
    night.run(10, Operation::Bet { table: TABLE, round, bet, amount: Chips(20) });
    night.edit_game(|game| game.members.get_mut(&peer(9)).unwrap().net.overall = -5);
    let rows = |period| {
        let rows = night.game().standings(period, Some(night.table())).rows.into_iter();
        rows.map(|it| (it.player, (it.rank, it.bought_in.0, it.net, it.staked.0)))
            .collect::<Vec<_>>()
    };
    let mut expected = vec![(peer(HOST), (1, 0, 0, 0)), (peer(10), (1, 70, 0, 20))];
    expected.sort();
    assert_eq!(rows(Period::Tonight), expected);
    expected.push((peer(9), (3, 50, -5, 0)));
    assert_eq!(rows(Period::Overall), expected);
}
