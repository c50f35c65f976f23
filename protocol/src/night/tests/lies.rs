//! A guest's verdict on a host who signs something untrue.

use super::*;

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
        self.audit(held).report().unwrap().check
    }

    /// Returns the report of a guest who gets only this record.
    fn report_on(&self, lie: Record) -> Report {
        self.audit(dossier(lie)).report().unwrap()
    }

    fn forge(&self, edit: impl FnOnce(&mut Record)) -> Record {
        forge(self.dossier().latest(), edit)
    }
}

fn ended_early() -> World {
    let mut world = World::under_way();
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
    let Report { tournament, check, .. } = world.report_on(lie);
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
fn score_that_cannot_be_compared_is_never_shown_as_checked() {
    let world = ended_early();
    let dodges: [(fn(&mut Record), _); 3] = [
        (|record| record.rolls_hash = Hash([9; 32]), Claim::OtherRolls),
        (|record| record.next_roll += 1, Claim::MissingRolls { roll: 4 }),
        (|record| record.next_roll = u64::MAX, Claim::MissingRolls { roll: 4 }),
    ];
    for (dodge, claim) in dodges {
        let lie = forge(&world.forge(raise_cleo), dodge);
        let Report { tournament, check, .. } = world.report_on(lie);
        assert_eq!(check.is_computed, tournament == world.report().tournament);
        assert_eq!(check.is_computed, claim == Claim::OtherRolls);
        assert!(!check.is_final && check.claims.contains(&claim), "{check:?}");
    }
}

#[test]
fn scores_do_not_follow_the_lie_in_a_conflict() {
    let lies: [fn(&mut Record); 2] =
        [|record| record.rulings = List::default(), |record| record.terms.chips += 100];
    let mut running = World::under_way();
    running.tick();
    for (world, edit) in
        [&running, &ended_early()].into_iter().flat_map(|world| lies.map(|edit| (world, edit)))
    {
        let mut held = world.dossier().clone();
        held.merge(&dossier(Record { revision: u64::MAX, ..world.forge(edit) }));
        let report = world.audit(held).report().unwrap();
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
        (|record| record.stage = Stage::Ordinary, change(Terms, 1, None)),
        (|record| record.rulings = List::default(), change(Admission, 1, Some(ANNA))),
        (|record| add_ruling(record, 2, freed(ANNA, -10)), change(FreedSeat, 2, Some(ANNA))),
        (
            |record| add_ruling(record, 2, RulingKind::Excluded(peer(BEN))),
            change(Admission, 2, Some(BEN)),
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
    let world = World::under_way();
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
    let mut lie = Record { stage: Stage::Ordinary, number: 0, ..record(world.night(), 99) };
    plead_restore(&mut lie);
    let mut held = world.dossier().clone();
    held.merge(&dossier(lie));
    let Report { tournament, check, .. } = world.audit(held.clone()).report().unwrap();
    assert_eq!((tournament, check.is_final), (world.report().tournament, false));
    assert_eq!(World::started().audit(held).report(), None, "a restore has undone the rolls");
}

#[test]
fn every_input_on_the_hosts_word_is_a_claim() {
    let world = ended_early();
    let lies: [(fn(&mut Record), _); 5] = [
        (
            |record| add_ruling(record, 2, RulingKind::Excluded(peer(BEN))),
            Claim::Excluded { roll: 2, player: peer(BEN) },
        ),
        (|record| record.rulings = List::default(), Claim::Excluded { roll: 1, player: peer(BEN) }),
        (|record| record.banned = list([peer(BEN)]), Claim::Banned { player: peer(BEN) }),
        (|record| record.terms.first_roll = 2, Claim::LateStart { roll: 2 }),
        (|record| record.next_roll = 2, Claim::UnsignedRolls { roll: 2 }),
    ];
    for (edit, claim) in lies {
        let claims = world.report_on(world.forge(edit)).check.claims;
        assert!(claims.contains(&claim), "{claim:?} is not in {claims:?}");
    }
}

#[test]
fn freed_seats_lost_rolls_and_a_cut_count_only_in_a_record_that_is_marked_as_old() {
    let world = ended_early();
    let lies: [(fn(&mut Record), _); 4] = [
        (
            |record| add_ruling(record, 3, freed(CLEO, 25)),
            Claim::FreedSeat { roll: 3, player: peer(CLEO), line: 25 },
        ),
        (
            |record| add_ruling(record, 1, freed(1, 0)),
            Claim::FreedSeat { roll: 1, player: peer(1), line: 0 },
        ),
        (|record| add_ruling(record, 1, RulingKind::LostRoll), Claim::LostRoll { roll: 1 }),
        (
            |record| (record.stage, record.next_roll) = (Stage::Abandoned, 2),
            Claim::EarlyEnd { played: 1 },
        ),
    ];
    for (edit, claim) in lies {
        let mut lie = world.forge(edit);
        assert_eq!(world.report_on(lie.clone()).tournament, world.report().tournament);
        lie.terms.has_entry_list = false;
        let check = world.report_on(lie).check;
        assert!(check.is_old_record && check.claims.contains(&claim), "{claim:?}: {check:?}");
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
        let Report { tournament, check, .. } = world.report_on(lie);
        assert!(!check.alarms.is_empty() || !check.claims.is_empty());
        for shown in [signed, tournament] {
            assert_eq!(shown.standings().len(), shown.scores.len());
            assert!(shown.position(&peer(CLEO), true).limit >= shown.due(0, false));
        }
    }
}
