//! A guest's verdict on a host who signs something untrue.

use super::*;
use crate::block::Height;
use crate::craps::Moment;

/// Returns the host's next record, after `edit`.
fn forge(record: &Record, edit: impl FnOnce(&mut Record)) -> Record {
    let mut record = Record { revision: record.revision + 1, ..record.clone() };
    edit(&mut record);
    record
}

impl World {
    /// Returns the verdict of a guest who has the honest records, and then gets these.
    fn check_of(&self, lies: &[Record]) -> Check {
        let mut held = self.dossier().clone();
        for lie in lies {
            assert!(held.merge(&dossier(lie.clone())));
        }
        self.audit(held).report(None).unwrap().check
    }

    /// Returns the report of a guest who gets only this record.
    fn report_on(&self, lie: Record, witness: Option<&SeatWitness>) -> Report {
        self.audit(dossier(lie)).report(witness).unwrap()
    }

    fn forge(&self, edit: impl FnOnce(&mut Record)) -> Record {
        forge(self.dossier().latest(), edit)
    }
}

fn ended_early() -> World {
    let mut world = World::with_freed_seat();
    world.close();
    world
}

fn raise_cleo(record: &mut Record) {
    let mut scores = record.scores.to_vec();
    scores[2].1.score = 900;
    record.scores = list(scores);
}

fn add_ruling(record: &mut Record, roll: u64, kind: RulingKind) {
    record.rulings = list(record.rulings.iter().copied().chain([Ruling { roll, kind }]));
}

fn freed(player: u8, line: i64) -> RulingKind {
    RulingKind::FreedSeat { player: peer(player), line }
}

#[test]
fn changed_score_is_an_alarm_with_both_figures() {
    let world = ended_early();
    let lie = world.forge(|record| {
        raise_cleo(record);
        record.played = 6;
    });
    let Report { tournament, check, .. } = world.report_on(lie, None);
    assert_eq!(tournament, world.report().tournament);
    let sentences = check.alarms.iter().map(|alarm| alarm.describe(&|_| "Cleo".into()));
    assert_eq!(
        Vec::from_iter(sentences),
        [
            "The host gives Cleo a score of 900, but the rolls give a score of 495.",
            "The host counts 6 come-outs, but the rolls show 3."
        ]
    );
}

#[test]
fn changed_score_is_not_shown_even_if_it_cannot_be_compared() {
    let world = ended_early();
    let dodges: [(fn(&mut Record), _); 3] = [
        (|record| record.rolls_hash = Hash([9; 32]), Claim::OtherRolls),
        (|record| record.next_roll += 1, Claim::MissingRolls { roll: 4 }),
        (|record| record.next_roll = u64::MAX, Claim::MissingRolls { roll: 4 }),
    ];
    for (dodge, claim) in dodges {
        let lie = forge(&world.forge(raise_cleo), dodge);
        let Report { tournament, check, .. } = world.report_on(lie, None);
        assert_eq!(tournament, world.report().tournament);
        assert!(check.is_computed && !check.is_final && check.claims.contains(&claim), "{check:?}");
    }
}

#[test]
fn scores_do_not_follow_the_lie_in_a_conflict() {
    let lies: [fn(&mut Record); 2] =
        [|record| record.rulings = List::default(), |record| record.terms.chips += 100];
    let mut running = World::with_freed_seat();
    running.tick();
    for (world, edit) in
        [&running, &ended_early()].into_iter().flat_map(|world| lies.map(|edit| (world, edit)))
    {
        let mut held = world.dossier().clone();
        held.merge(&dossier(Record { revision: u64::MAX, ..world.forge(edit) }));
        let report = world.audit(held).report(None).unwrap();
        assert!(matches!(report.check.alarms[..], [Alarm::Conflict { .. }, ..]));
        assert_eq!(report.tournament.scores, world.report().tournament.scores);
    }
}

#[test]
fn rewritten_record_is_a_conflict_or_with_a_restart_a_claim() {
    use ChangeKind::{Admission, End, FreedSeat, Rolls, Terms};

    let world = ended_early();
    let lies: [(fn(&mut Record), _); 12] = [
        (|record| record.terms.stakes[2] = 5, change(Terms, 1, None)),
        (|record| record.terms.is_fair ^= true, change(Terms, 1, None)),
        (|record| record.terms.first_roll = 2, change(Terms, 1, None)),
        (|record| record.table.0 = 2, change(Terms, 1, None)),
        (|record| record.stage = Stage::Cancelled, change(Terms, 1, None)),
        (|record| record.rulings = List::default(), change(FreedSeat, 2, Some(ANNA))),
        (|record| add_ruling(record, 2, freed(ANNA, -10)), change(FreedSeat, 2, Some(ANNA))),
        (
            |record| add_ruling(record, 1, RulingKind::Excluded(peer(BEN))),
            change(Admission, 1, Some(BEN)),
        ),
        (|record| add_ruling(record, 3, RulingKind::LostRoll), change(Rolls, 3, None)),
        (|record| record.next_roll = 2, change(Rolls, 2, None)),
        (|record| record.banned = list([peer(BEN)]), change(End, 4, None)),
        (|record| record.stage = Stage::Running, change(End, 4, None)),
    ];
    for (edit, change) in lies {
        let lie = Record { revision: u64::MAX, ..world.forge(edit) };
        let alarms = world.check_of(core::slice::from_ref(&lie)).alarms;
        assert_eq!(alarms[0], Alarm::Conflict { change: change.clone() });
        let mut excused = lie;
        plead_restore(&mut excused);
        let claims = world.check_of(&[excused]).claims;
        assert_eq!(claims.last(), Some(&Claim::Changed { change }));
    }
}

#[test]
fn small_changes_do_not_hide_a_change_of_the_terms() {
    let world = World::with_freed_seat();
    let edits: [fn(&mut Record); 3] = [
        |record| record.terms.stakes[2] = 5,
        |record| record.next_roll -= 1,
        |record| record.next_roll += 1,
    ];
    let mut lies = vec![world.dossier().latest().clone()];
    for edit in edits {
        lies.push(forge(&forge(lies.last().unwrap(), edit), plead_restore));
    }
    let change = change(ChangeKind::Terms, 1, None);
    assert_eq!(world.check_of(&lies[1..]).claims.last(), Some(&Claim::Changed { change }));
}

#[test]
fn played_tournament_cannot_be_cancelled() {
    let world = ended_early();
    let mut lie = Record { stage: Stage::Cancelled, number: 0, ..record(world.night(), 99) };
    plead_restore(&mut lie);
    let mut held = world.dossier().clone();
    held.merge(&dossier(lie));
    let Report { tournament, check, .. } = world.audit(held.clone()).report(None).unwrap();
    assert_eq!((tournament, check.is_final), (world.report().tournament, false));
    assert_eq!(World::started().audit(held).report(None), None, "a restore has undone the rolls");
}

#[test]
fn every_input_on_the_hosts_word_is_a_claim() {
    let world = ended_early();
    let lies: [(fn(&mut Record), _); 6] = [
        (
            |record| add_ruling(record, 3, freed(CLEO, 25)),
            Claim::FreedSeat { roll: 3, player: key(CLEO), line: 25 },
        ),
        (
            |record| add_ruling(record, 0, RulingKind::Excluded(peer(BEN))),
            Claim::Excluded { roll: 0, player: key(BEN) },
        ),
        (|record| add_ruling(record, 1, RulingKind::LostRoll), Claim::LostRoll { roll: 1 }),
        (|record| record.banned = list([peer(BEN)]), Claim::Banned { player: key(BEN) }),
        (|record| record.terms.first_roll = 2, Claim::LateStart { roll: 2 }),
        (|record| record.next_roll = 2, Claim::UnsignedRolls { roll: 2 }),
    ];
    for (edit, claim) in lies {
        let claims = world.report_on(world.forge(edit), None).check.claims;
        assert!(claims.contains(&claim), "{claim:?} is not in {claims:?}");
    }
}

#[test]
fn extreme_records_are_audited_without_a_panic() {
    let world = ended_early();
    let extremes = [0, 1, u64::MAX];
    let cases = extremes.into_iter().flat_map(|size| extremes.map(|roll| (size, roll)));
    for (size, roll) in cases {
        let (count, line) = (size as u32, if size == 1 { i64::MIN } else { i64::MAX });
        let lie = world.forge(|record| {
            record.terms =
                Terms { chips: size, stakes: [size; 3], come_outs: count, is_fair: true, ..TERMS };
            (record.terms.first_roll, record.next_roll, record.played) = (roll, size, count);
            record.scores =
                list([(peer(BEN), Score { score: line, missed: size, skipped: count })]);
            add_ruling(record, u64::MAX, RulingKind::LostRoll);
            add_ruling(record, roll, freed(STRANGER, line));
        });
        let signed = lie.as_signed();
        let Report { tournament, check, .. } = world.report_on(lie, None);
        assert!(!check.alarms.is_empty() || !check.claims.is_empty());
        for shown in [signed, tournament] {
            assert_eq!(shown.standings().len(), shown.scores.len());
            assert!(shown.position(&key(CLEO), true).limit >= shown.due(0, false));
        }
    }
}

/// Returns the alarms of Anna's witness about a claim of her freed seat. She sees round 1, bets 10 on
/// Pass in round 2, loses her seat, and is back in round 5.
fn objections(roll: u64, line: i64, edit: fn(&mut Record)) -> Vec<Alarm> {
    let (mut world, mut witness) = (World::started(), SeatWitness::new(peer(ANNA)));
    let mut observe =
        |world: &World| witness.observe(world.chain.table.as_ref().unwrap(), Height(0));
    observe(&world);
    world.play(&[BEN, CLEO]);
    world.bet(ANNA, Bet::Pass, 10);
    observe(&world);
    world.set_offline(&[ANNA]);
    (0..3).for_each(|_| drop(world.play(&[BEN, CLEO])));
    observe(&world);
    let lie = world.forge(|record| {
        record.rulings = list([Ruling { roll, kind: freed(ANNA, line) }]);
        edit(record);
    });
    let mut alarms = world.report_on(lie, Some(&witness)).check.alarms;
    alarms.retain(|alarm| matches!(alarm, Alarm::WrongSeat { .. }));
    alarms
}

#[test]
fn witness_objects_to_a_false_claim_about_its_seat() {
    let keep = |_: &mut Record| {};
    for (roll, signed, seen) in [(2, -10, 10), (2, 0, 10), (3, -25, 0)] {
        assert_eq!(objections(roll, signed, keep), [Alarm::WrongSeat { roll, signed, seen }]);
    }
    assert_eq!(objections(2, 10, keep), []);
    assert_eq!(objections(1, 10, keep), [], "the bet may be from before the witness");
    assert_eq!(objections(2, 0, plead_restore), [], "a restore may have undone the bet");
    assert_eq!(objections(2, -10, plead_restore).len(), 1);
}

#[test]
fn witness_objects_only_if_it_is_certain() {
    let mut world = World::started();
    let first = world.chain.table.clone().unwrap();
    world.play(&[ANNA]);
    let seated = world.chain.table.clone().unwrap();
    world.bet(ANNA, Bet::Pass, 10);
    let betting = world.chain.table.clone().unwrap();
    let mut taken_down = betting.clone();
    let anna = Player(peer(ANNA).0);
    taken_down.stand(anna, Moment::default()).unwrap();
    let freed = taken_down.clone();
    taken_down.sit(anna).unwrap();
    let cases: [(&[&Table], _); 6] = [
        (&[&seated], Some(0)),
        (&[&betting, &freed], Some(10)),
        (&[&betting, &taken_down], None),
        (&[&betting, &first], None),
        (&[&freed], None),
        (&[], None),
    ];
    for (index, (states, seen)) in cases.into_iter().enumerate() {
        let mut witness = SeatWitness::new(peer(ANNA));
        witness.observe(&first, Height(0));
        states.iter().for_each(|table| witness.observe(table, Height(0)));
        let expected = seen.map(|seen| Alarm::WrongSeat { roll: 2, signed: 5, seen });
        assert_eq!(witness.objection(peer(ANNA), 2, 5), expected, "case {index}");
        assert_eq!(witness.objection(peer(BEN), 2, 5), None);
        witness.note_bet(2);
        assert_eq!(witness.objection(peer(ANNA), 2, 5), None);
    }
}

#[test]
fn witness_is_unsure_until_it_has_seen_the_block_of_every_bet() {
    let mut world = World::started();
    world.play(&[ANNA]);
    world.bet(ANNA, Bet::Pass, 10);
    let table = world.chain.table.unwrap();
    let mut witness = SeatWitness::new(peer(ANNA));
    let mut objects = |bets: usize, finals: &[u64], height| {
        (0..bets).for_each(|_| witness.note_bet(2));
        finals.iter().for_each(|height| witness.note_final(2, Height(*height)));
        witness.observe(&table, Height(height));
        witness.objection(peer(ANNA), 2, 5).is_some()
    };
    assert!(!objects(2, &[7], 7), "the second bet has no outcome, and may be in a later block");
    assert!(!objects(0, &[9], 8));
    assert!(objects(0, &[], 9));
}
