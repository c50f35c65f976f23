//! The verdict on up to two records, written from `docs/nights.md`, Conflicts and The audit. It
//! shares only the scoring of a roll with the audit; the simulator has a model of that.

use alloc::vec::Vec;

use super::{Table, bettor, list};
use crate::collections::SortedSet;
use crate::night::{
    Alarm, Change, ChangeKind, Claim, Record, Report, Ruling, RulingKind, Stage, Tournament,
};

#[derive(Default)]
pub(super) struct Oracle {
    /// The records so far, by revision.
    records: Vec<Record>,
    /// The alarms of the last comparison of scores. They stay while no other is possible.
    differences: Vec<Alarm>,
}

impl Oracle {
    /// Checks the report of a guest who has got one more record, and all rolls of the table.
    pub(super) fn check(&mut self, record: &Record, table: Table, report: &Report) {
        self.records.push(record.clone());
        self.records.sort_by_key(|record| record.revision);
        let (earlier, latest) = (&self.records[0], &self.records[self.records.len() - 1]);
        let change = change(earlier, latest);
        let conflict = change.clone().filter(|change| !is_excused(change, earlier, latest));
        let inputs = if conflict.is_some() { settled(earlier, latest) } else { latest.clone() };
        let (covered, own) =
            (table.score(&inputs, latest.next_roll), table.score(&inputs, u64::MAX));

        let has_receipts = covered.is_over() || covered.next_roll >= Some(latest.next_roll);
        let has_same_rolls = has_receipts && covered.rolls_hash() == latest.rolls_hash;
        if has_same_rolls {
            self.differences = differences(latest, &covered);
        }
        let lacks_receipts = !has_receipts && table.is_closed;
        let is_computed = !lacks_receipts || !self.differences.is_empty();
        let shown = if is_computed { own.clone() } else { latest.as_signed() };
        let has_ended = latest.stage == Stage::Ended;
        let next_roll = own.next_roll.expect("it has a first roll");

        let mut alarms = Vec::from_iter(conflict.clone().map(|change| Alarm::Conflict { change }));
        alarms.extend(self.differences.iter().cloned());
        let findings = [
            (has_receipts && !has_same_rolls, Claim::OtherRolls),
            (
                has_ended && next_roll > latest.next_roll,
                Claim::UnsignedRolls { roll: latest.next_roll },
            ),
            (lacks_receipts, Claim::MissingRolls { roll: next_roll }),
            (latest.terms.first_roll > 1, Claim::LateStart { roll: latest.terms.first_roll }),
            (!latest.banned.is_empty(), Claim::Banned { player: bettor() }),
            (has_ended && !shown.is_over(), Claim::EarlyEnd { played: shown.played }),
        ];
        let found = findings.into_iter().filter(|(is_found, _)| *is_found);
        let mut claims = Vec::from_iter(found.map(|(_, claim)| claim));
        if conflict.is_none() {
            claims.extend(change.map(|change| Claim::Changed { change }));
        }
        claims.extend(exclusions(latest, &inputs, next_roll));

        let Report { tournament, check, .. } = report;
        assert_eq!(check.rolls, next_roll - inputs.terms.first_roll, "the number of checked rolls");
        assert_same("alarms", &check.alarms, &alarms);
        assert_same("claims", &check.claims, &claims);
        assert_eq!(check.is_computed, is_computed, "whether the scores are checked");
        let is_final = has_ended && has_same_rolls && next_roll == latest.next_roll;
        assert_eq!(check.is_final, is_final, "whether the verdict is final");
        assert_eq!(tournament.scores, shown.scores, "the scores that are shown");
    }
}

/// Returns the first point in which a later record changes an earlier one.
fn change(earlier: &Record, later: &Record) -> Option<Change> {
    let change = |kind, roll| Some(Change { kind, roll, player: None });
    if later.terms != earlier.terms {
        return change(ChangeKind::Terms, later.terms.first_roll.min(earlier.terms.first_roll));
    }
    let rulings_at = |record: &Record, roll| {
        Vec::from_iter(record.rulings.iter().copied().filter(|ruling| ruling.roll == roll))
    };
    let mut scored = 1..later.next_roll.min(earlier.next_roll);
    if let Some(roll) = scored.find(|roll| rulings_at(earlier, *roll) != rulings_at(later, *roll)) {
        return Some(Change { kind: ChangeKind::Admission, roll, player: Some(bettor()) });
    }
    if later.next_roll < earlier.next_roll {
        return change(ChangeKind::Rolls, later.next_roll);
    }
    // The hashes do not show which roll differs, so it may be the last.
    if later.next_roll == earlier.next_roll && later.rolls_hash != earlier.rolls_hash {
        return change(ChangeKind::Rolls, later.next_roll - 1);
    }
    let has_same_end = later.stage == earlier.stage
        && later.next_roll == earlier.next_roll
        && later.rulings == earlier.rulings
        && later.banned == earlier.banned;
    if earlier.stage == Stage::Ended && !has_same_end {
        return change(ChangeKind::End, earlier.next_roll);
    }
    None
}

/// The later record lists all restarts of the earlier one.
fn is_excused(change: &Change, earlier: &Record, later: &Record) -> bool {
    later.restarts[earlier.restarts.len()..].iter().any(|restart| restart.roll <= change.roll)
}

/// Returns the terms and rulings that count after a conflict: the earlier record's, as far as it
/// binds the host.
fn settled(earlier: &Record, later: &Record) -> Record {
    let is_settled =
        |ruling: &&Ruling| earlier.stage == Stage::Ended || ruling.roll < earlier.next_roll;
    let old = earlier.rulings.iter().filter(is_settled);
    let new = later.rulings.iter().filter(|ruling| !is_settled(ruling));
    Record { rulings: list(old.chain(new).copied()), ..earlier.clone() }
}

fn differences(record: &Record, own: &Tournament) -> Vec<Alarm> {
    let signed_players = record.scores.iter().map(|(player, _)| player);
    let mut alarms = Vec::new();
    for &player in SortedSet::from_iter(signed_players.chain(own.scores.keys())) {
        let signed = record.scores.iter().rfind(|(key, _)| *key == player).map(|(_, score)| *score);
        let computed = own.score(&player);
        if signed != computed {
            alarms.push(Alarm::WrongScore { player, signed, computed });
        }
    }
    if record.played != own.played {
        alarms.push(Alarm::WrongCount { signed: record.played, computed: own.played });
    }
    alarms
}

/// Lists the bettor's exclusions, and its first bet without an entry that none of those explains.
fn exclusions(latest: &Record, inputs: &Record, next_roll: u64) -> Vec<Claim> {
    let [included, excluded] = [RulingKind::Included(bettor()), RulingKind::Excluded(bettor())];
    let is_listed = |roll: &u64| {
        let mut rulings = inputs.rulings.iter().filter(|ruling| ruling.roll <= *roll);
        let last = rulings.rfind(|ruling| ruling.kind == included || ruling.kind == excluded);
        last.is_some_and(|ruling| ruling.kind == included)
    };
    let rulings = latest.rulings.iter().filter(|ruling| ruling.kind == excluded);
    let mut rolls = Vec::from_iter(rulings.map(|ruling| ruling.roll));
    // The host may still list a player at a roll that it has not scored.
    let end =
        if latest.stage == Stage::Ended { next_roll } else { next_roll.min(latest.next_roll) };
    if let Some(first) = (inputs.terms.first_roll..end).find(|roll| !is_listed(roll))
        && rolls.iter().all(|roll| first < *roll)
    {
        rolls.push(first);
    }
    rolls.into_iter().map(|roll| Claim::Excluded { roll, player: bettor() }).collect()
}

#[track_caller]
fn assert_same<T: PartialEq + core::fmt::Debug>(what: &str, found: &[T], specified: &[T]) {
    let is_same = found.len() == specified.len()
        && found.iter().all(|finding| specified.contains(finding))
        && specified.iter().all(|finding| found.contains(finding));
    assert!(is_same, "the audit has the {what} {found:?}, but should have {specified:?}");
}
