//! An honest host is never accused, and its record becomes final, whatever happens to its files.

use std::format;

use super::world::Backup;
use super::*;
use crate::rng::Rng;

const ALL: [u8; 3] = [ANNA, BEN, CLEO];

fn stranger() -> Claim {
    Claim::Excluded { roll: 3, player: peer(STRANGER) }
}

impl World {
    /// Asserts that the guest has checked the host's final standings. Returns the claims.
    #[track_caller]
    fn assert_final(&self) -> Vec<Claim> {
        let Report { tournament, check, .. } = self.report();
        assert!(check.is_final && check.is_computed && check.alarms.is_empty(), "{check:?}");
        assert_eq!(tournament.standings(), self.director.tournament().unwrap().standings());
        check.claims
    }

    fn finish(&mut self) {
        if self.chain.is_paused {
            self.send(Input::StartChosen);
        }
        (0..6).for_each(|_| drop(self.play(&ALL)));
        assert!(self.chain.table.is_none());
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.rng.below(choices.len() as u64) as usize]
    }

    fn play_at_random(&mut self) {
        for player in [ANNA, BEN, CLEO, STRANGER] {
            let bet = self.pick(&[Bet::Pass, Bet::Pass, Bet::DontPass, Bet::Field]);
            if self.rng.below(4) > 0 && !self.chain.banned.contains(&player) {
                self.bet(player, bet, 10);
            }
        }
        // A player goes offline with a bet up.
        if self.rng.below(3) == 0 {
            let player = self.pick(&[ANNA, BEN, STRANGER]);
            self.set_offline(&[player]);
            self.offline.clear();
        }
        let (first, second) = self.pick(&[(3, 4), (3, 4), (3, 3), (6, 6), (1, 1)]);
        self.throw(first, second);
    }

    fn restore_at_random(&mut self, backups: &mut Vec<Backup>) {
        let index = self.rng.below(backups.len() as u64) as usize;
        let Backup { chain, nights } = backups[index].clone();
        if self.pick(&[true, false]) {
            self.chain = chain;
            backups.truncate(index + 1);
        }
        let current = self.backup().nights;
        let nights = self.pick(&[&nights[..], &nights[..], &current[..], "{}"]);
        self.restore(nights);
    }
}

fn toggle(players: &mut crate::collections::SortedSet<u8>, player: u8) {
    if !players.remove(&player) {
        players.insert(player);
    }
}

fn run_random_night(seed: u16) {
    let mut world = World::in_lobby();
    world.rng = Rng::new([0; 32]).fork(&format!("{seed}"));
    let mut backups = vec![world.backup()];
    for _ in 0..40 {
        let player = world.pick(&ALL);
        match world.rng.below(32) {
            0 => toggle(&mut world.chain.members, player),
            1 => toggle(&mut world.chain.banned, player),
            2 | 3 => world.is_busy ^= true,
            4 | 5 => world.is_linked ^= true,
            6 => drop(world.restart()),
            7..10 => backups.push(world.backup()),
            10..14 => world.restore_at_random(&mut backups),
            14 => {
                let come_outs = world.pick(&[None, Some(1), Some(2)]);
                world.send(Input::TournamentChosen(come_outs));
            }
            15 if world.pick(&[true, false]) => world.chain.table = None,
            15 => {
                let keeps_table = world.pick(&[true, false]);
                world.begin_night(keeps_table);
                world.tick();
            }
            _ if world.chain.is_paused => drop(world.send(Input::StartChosen)),
            _ => world.play_at_random(),
        }
        // The program can miss a block, as it does if it is killed.
        if world.rng.below(4) > 0 {
            world.tick();
        }
        for report in world.reports() {
            assert_eq!(report.check.alarms, [], "seed {seed}");
        }
    }
    (world.is_busy, world.is_linked) = (false, true);
    world.tick();
    world.close();
    for (index, later) in world.signed.iter().enumerate() {
        for earlier in world.signed[..index].iter().filter(|other| other.night == later.night) {
            let conflicts = [later.conflict_with(earlier), earlier.conflict_with(later)];
            let is_ordered =
                [earlier.revision <= later.revision, later.revision <= earlier.revision];
            let is_accused = (0..2).any(|side| is_ordered[side] && conflicts[side].is_some());
            assert!(!is_accused, "seed {seed}: {conflicts:?}\n{earlier:?}\n{later:?}");
        }
    }
    let report = world.report_of(world.night());
    let checked = report.map(|Report { tournament, check, .. }| {
        assert!(check.is_final && check.alarms.is_empty(), "seed {seed}: {check:?}");
        tournament.standings()
    });
    assert_eq!(checked, world.director.tournament().map(Tournament::standings), "seed {seed}");
}

#[test]
fn random_crashes_and_restores_end_in_checked_scores() {
    // The last three have found faults.
    [0, 1, 2, 317, 421, 1057].into_iter().for_each(run_random_night);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn many_random_crashes_and_restores_end_in_checked_scores() {
    let count = std::env::var("NIGHTS").map_or(300, |count| count.parse().unwrap());
    (3..count).for_each(run_random_night);
}

#[test]
fn guest_computes_the_scores_with_an_absent_players_stake_and_without_a_stranger() {
    let mut world = World::under_way();
    world.finish();
    assert_eq!(world.assert_final(), [stranger()]);
    let standings = world.report().tournament.standings();
    let rows = Vec::from_iter(standings.iter().map(|row| (row.result.score, row.place)));
    // A roll-off has ordered Anna and Ben.
    assert_eq!(rows, [(670, Some(1)), (670, Some(2)), (620, Some(3))]);
    assert_eq!(standings[2].key, peer(CLEO));
}

#[test]
fn guest_returns_the_record_to_a_host_with_the_first_backup_or_none() {
    for nights in [World::in_lobby().backup().nights, "{}".into()] {
        for is_closed in [false, true] {
            let mut world = World::under_way();
            if is_closed {
                world.finish();
            }
            let before = world.director.tournament().unwrap().standings();
            world.restore(&nights);
            assert_eq!(world.director.tournament().unwrap().standings(), before);
            world.finish();
            assert_eq!(world.assert_final()[0], stranger());
        }
    }
}

#[test]
fn host_without_its_state_or_a_record_still_counts_every_roll() {
    let mut world = World::under_way();
    let before = world.director.tournament().unwrap().standings();
    world.is_linked = false;
    assert_eq!(world.restore("{}"), [Action::Pause]);
    world.send(Input::StartChosen);
    assert_eq!(world.director.tournament().unwrap().standings(), before);
    world.is_linked = true;
    world.finish();
    assert_eq!(world.assert_final()[0], stranger());
}

#[test]
fn strangers_cannot_fill_the_record() {
    let mut world = World::started();
    for stranger in 1..=5 {
        world.play(&[ANNA, stranger]);
    }
    let listed = Ruling { roll: 1, kind: RulingKind::Included(peer(ANNA)) };
    assert_eq!(world.dossier().latest().rulings.to_vec(), [listed]);
}

#[test]
fn rulings_come_back_with_the_blocks_that_a_restore_had_undone() {
    let first = World::started().backup();
    let mut world = World::under_way();
    let friends = core::mem::replace(&mut world.chain, first.chain);
    world.restart();
    assert_eq!(world.director.tournament().unwrap().played, 0);
    world.chain = friends;
    world.tick();
    world.finish();
    assert_eq!(world.assert_final(), [stranger()]);
}

#[test]
fn restore_that_reopens_a_table_which_had_rolled_on_is_no_conflict() {
    let mut world = World::started();
    for _ in 0..7 {
        world.bet(ANNA, Bet::Pass, 50);
        world.throw(3, 4);
    }
    let open = world.chain.clone();
    world.tick();
    world.assert_final();
    world.chain = open;
    world.restart();
    world.assert_final();
}

#[test]
fn scores_from_undone_rolls_give_way_to_the_record_of_this_chain() {
    let mut world = World::started();
    let first = world.backup();
    world.play(&[ANNA]);
    let undone = world.backup();
    world.chain = first.chain;
    world.restore(&first.nights);
    world.play(&[BEN]);
    world.restore(&undone.nights);
    world.finish();
    world.assert_final();
}

#[test]
fn host_without_the_blocks_keeps_the_result_that_it_has_signed() {
    let mut world = World::under_way();
    let older = world.backup().nights;
    world.finish();
    let result = world.report().tournament.standings();
    world.lacks_blocks = true;
    for nights in ["{}", &World::in_lobby().backup().nights, &older] {
        world.restore(nights);
        assert_eq!(world.assert_final()[0], stranger());
        assert_eq!(world.report().tournament.standings(), result);
    }
}

#[test]
fn roll_that_the_host_lacks_is_not_dropped() {
    let mut world = World::started();
    world.lacks_blocks = true;
    world.play(&[ANNA]);
    assert_eq!(world.director.tournament().unwrap().next_roll, Some(1));
    world.lacks_blocks = false;
    world.finish();
    assert_eq!(world.assert_final(), []);
    assert_eq!(world.report().tournament.scores[&peer(ANNA)].missed, 0);
}

#[test]
fn last_rolls_count_although_the_next_night_began_before_they_were_scored() {
    let mut world = World::under_way();
    let night = world.night();
    world.is_busy = true;
    (0..3).for_each(|_| drop(world.play(&[CLEO])));
    world.begin_night(false);
    world.restart();
    world.is_busy = false;
    world.restart();
    let Report { tournament, check, .. } = world.report_of(night).unwrap();
    assert_eq!((check.is_final, check.claims, tournament.played), (true, vec![stranger()], 6));
    assert_eq!(world.director.results().next().unwrap().tournament, Some(tournament));
}

#[test]
fn next_night_at_the_same_table_drops_no_roll_of_the_tournament() {
    let mut world = World::under_way();
    let night = world.night();
    world.begin_night(true);
    world.chain.is_paused = false;
    (0..4).for_each(|_| drop(world.play(&ALL)));
    let check = world.report_of(night).unwrap().check;
    assert_eq!((check.is_final, check.rolls, check.claims), (true, 6, vec![stranger()]));
    assert_eq!(world.report_of(world.night()), None);
}

#[test]
fn new_terms_are_shown_unless_they_are_chosen_in_the_lobby() {
    let change = change(ChangeKind::Terms, 1, None);
    for (mut world, claims) in
        [(World::started(), vec![Claim::Changed { change }]), (World::in_lobby(), vec![])]
    {
        world.send(Input::TournamentChosen(Some(1)));
        world.finish();
        assert_eq!(world.assert_final(), claims);
    }
}

#[test]
fn recovered_night_is_not_signed_with_the_recording_of_another() {
    let mut lost = World::under_way();
    lost.finish();
    let first = lost.backup();
    lost.begin_night(false);
    lost.tick();
    lost.finish();
    let mut world = World::started();
    (world.chain, world.now_ms) = (first.chain, lost.now_ms);
    world.restore(&first.nights);
    world.begin_night(false);
    world.tick();
    world.director.recover(&lost.director);
    world.restart();
    assert_eq!(world.director.results().count(), 3);
    assert!(world.signed.iter().all(|record| record.night != lost.night()));
}

#[test]
fn recovered_rulings_of_the_same_rolls_replace_those_of_a_closed_night() {
    let mut world = World::under_way();
    world.chain.members.remove(&CLEO);
    world.tick();
    world.chain.members.insert(CLEO);
    world.finish();
    let lost = world.director.clone();
    world.is_linked = false;
    world.restore(&World::started().backup().nights);
    assert_ne!(world.director.tournament(), lost.tournament());
    world.director.recover(&lost);
    world.restart();
    assert_eq!(world.director.tournament(), lost.tournament());
    let [.., wrong, right] = &world.signed[..] else { panic!("too few records") };
    assert_eq!((right.rulings.len(), right.conflict_with(wrong)), (5, None));
}

#[test]
fn more_restarts_than_a_record_lists_accuse_nobody() {
    let mut world = World::under_way();
    let undone = world.dossier().latest().clone();
    world.is_linked = false;
    world.chain = World::started().chain;
    for _ in 0..70 {
        world.restart();
    }
    let latest = world.signed.last().unwrap();
    assert_eq!((latest.restarts.len(), latest.conflict_with(&undone)), (64, None));
}

#[test]
fn results_of_over_a_hundred_nights_are_kept() {
    let mut world = World::in_lobby();
    for _ in 0..120 {
        world.begin_night(true);
        world.tick();
    }
    let mut recovered: Director = serde_json::from_str("{}").unwrap();
    core::mem::swap(&mut recovered, &mut world.director);
    world.tick();
    world.director.recover(&recovered);
    assert_eq!([&recovered, &world.director].map(|state| state.results().count()), [121; 2]);
}

/// Returns the file `nights` of release 0.7.0 after one come-out, which Ben has skipped.
fn released_nights(closed: &str) -> String {
    let (anna, ben) = (peer(ANNA), peer(BEN));
    let settings = r#"{"rolls":null,"rebuys":null,"bots":0,"tournament":2}"#;
    format!(
        r#"{{"options":{settings},"settings":{settings},"tonight":{{"results":{{"started_ms":1000,
        "bettors":[],"closed":{closed},"tournament":{{"chips":500,"stakes":[10,25,50],"come_outs":2,
        "played":1,"next_roll":2,"scores":{{"{anna}":{{"score":510,"missed":0,"skipped":0}},
        "{ben}":{{"score":490,"missed":10,"skipped":1}}}}}}}},"first_round":1,
        "contest":{{"lobby":"over","equal_chips":500}}}}}}"#
    )
}

#[test]
fn released_night_keeps_its_places_and_a_running_one_goes_on() {
    let places = |tournament: &Tournament| {
        Vec::from_iter(tournament.standings().iter().map(|row| (row.result.score, row.place)))
    };
    for (closed, expected) in
        [("{}", [(510, Some(1)), (490, Some(2))]), ("null", [(670, Some(1)), (650, Some(2))])]
    {
        let mut world = World::in_lobby();
        (world.chain.is_paused, world.is_linked) = (false, false);
        world.bet(ANNA, Bet::Pass, 10);
        world.throw(3, 4);
        world.chain.table.take_if(|_| closed != "null");
        world.restore(&released_nights(closed));
        (0..5).for_each(|_| drop(world.play(&[ANNA, BEN])));
        assert_eq!(places(world.director.tournament().unwrap()), expected);
        world.begin_night(false);
        world.restart();
        let first = world.director.results().next().unwrap();
        assert_eq!(places(first.tournament.as_ref().unwrap()), expected);
        let is_signed =
            world.signed.iter().any(|record| record.night.started.0 == 1_000 && record.has_rolls());
        assert_eq!(is_signed, closed == "null");
    }
}

#[test]
fn ban_in_a_restored_file_outlasts_an_end_that_was_signed_without_it() {
    let mut world = World::under_way();
    world.is_linked = false;
    world.chain.banned.insert(ANNA);
    world.tick();
    world.close();
    let complete = world.backup();
    world.restore("{}");
    world.is_linked = true;
    world.tick();
    world.tick();
    assert_eq!(world.report().tournament.banned, [].into());
    world.restore(&complete.nights);
    world.assert_final();
    assert_eq!(world.report().tournament.banned, [peer(ANNA)].into());
}
