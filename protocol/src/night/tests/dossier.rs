use data_encoding::HEXLOWER;

use super::*;
use crate::wire::{decode, encode};

fn revision(revision: u64, edit: impl FnOnce(&mut Record)) -> Dossier {
    let mut record = record(golden_dossier().night(), revision);
    edit(&mut record);
    dossier(record)
}

fn merged<'a>(dossiers: impl IntoIterator<Item = &'a Dossier>) -> Dossier {
    let merge = |mut held: Dossier, other: Dossier| {
        held.merge(&other);
        held
    };
    dossiers.into_iter().cloned().reduce(merge).unwrap()
}

#[test]
fn later_revision_replaces_one_that_it_continues() {
    let [old, new] = [1, 2].map(|number| revision(number, |record| record.next_roll = number));
    let mut held = old.clone();
    assert_eq!([&new, &new, &old].map(|other| held.merge(other)), [true, false, false]);
    assert_eq!(held, new);
}

#[test]
fn conflict_outlasts_later_records_and_nodes_agree_on_one() {
    let [first, second, third, fourth] =
        [1, 2, 3, 4].map(|number| revision(number, |record| record.terms.chips = number));
    let (one, other) = (merged([&first, &second]), merged([&third, &fourth]));
    let excused = revision(5, plead_restore);
    let held = merged([&one, &other, &excused]);
    assert_eq!(held, merged([&other, &excused, &one]));
    assert_eq!(held.conflict(), Some(change(ChangeKind::Terms, 1, None)));
}

#[test]
fn peer_cannot_arrange_honest_records_as_evidence() {
    let [old, new] = [1, 2].map(|number| {
        Record { next_roll: number, ..record(golden_dossier().night(), number) }
            .sign(&HOST, NETWORK)
    });
    let arranged = encode(&(&old, Some(&new), Some([&new, &old])));
    let arranged: Dossier = decode(&arranged, Dossier::MAX_BYTES).unwrap();
    assert_eq!((arranged.verify(NETWORK), arranged.conflict()), (Ok(()), None));
    assert_eq!(arranged.normalised(), Dossier::new(new));
}

#[test]
fn signature_binds_the_host_the_network_and_the_night() {
    let own = golden_dossier().latest().clone();
    assert_eq!(golden_dossier().verify(NETWORK), Ok(()));
    assert!(golden_dossier().verify(Hash([2; 32])).is_err());
    assert!(Dossier::new(own.clone().sign(&keypair(1), NETWORK)).verify(NETWORK).is_err());
    let other = record(NightId { started: BlockTime(5), ..own.night }, 1);
    let [own, other] = [own, other].map(|record| record.sign(&HOST, NETWORK));
    let mixed = encode(&(own, Some(other), None::<()>));
    assert!(Dossier::decode(&mixed).unwrap().verify(NETWORK).is_err());
}

#[test]
fn largest_dossier_is_within_the_limit() {
    let (player, most) = (peer(ANNA), u64::MAX);
    let ruling = Ruling { roll: most, kind: RulingKind::FreedSeat { player, line: i64::MIN } };
    let score = Score { score: i64::MIN, missed: most, skipped: u32::MAX };
    let largest = Record {
        restarts: list([Restart { id: most, roll: most }; 64]),
        rulings: list([ruling; MAX_RULINGS]),
        banned: list([player; 160]),
        scores: list([(player, score); 160]),
        ..golden_dossier().latest().clone()
    };
    // The other numbers and the signature take less than this.
    assert!(4 * (encode(&largest).len() + 200) <= Dossier::MAX_BYTES);
}

#[test]
fn record_encoding_is_unchanged() {
    let (anna, ben) = (peer(ANNA).to_string(), peer(BEN).to_string());
    let fields = [
        "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c", // The host.
        "e807 01 01 09",          // The start, number, table and revision.
        "01 01 01",               // The restarts.
        "f403 0a 19 32 02 01 00", // The terms.
        &["04 0200", &anna, "31 0301", &ben, "0402", &ben, "0503"].concat(), // The rulings.
        &["01", &ben].concat(),   // The bans.
        "01 07",                  // The stage and the next roll.
        &"cc".repeat(32),         // The hash of the rolls.
        &["06 01", &anna, "d407 0a 01"].concat(), // The come-outs and the scores.
        "627621e4f9e55ce37bed15ee5ea21e8082a332036b58296a995bd782cbeaa516", // The signature.
        "a05fb26aa6d095b15443fa0b1326dd19bd14d248c6ddff527fcb3cc01cb02b03",
        "00 00", // No earlier records.
    ];
    let golden = fields.concat().replace(' ', "");
    assert_eq!(HEXLOWER.encode(&golden_dossier().encode()), golden);
    assert_eq!(Dossier::decode(&HEXLOWER.decode(golden.as_bytes()).unwrap()), Ok(golden_dossier()));
}

#[test]
fn hashes_of_rolls_and_dossiers_are_unchanged() {
    let mut world = World::started();
    world.play(&[ANNA]);
    let mut tournament = Tournament::on(TERMS);
    let mut roll = world.chain.rolls[&(1, 1)].clone();
    roll.id = Hash([7; 32]);
    tournament.add_roll(&roll);
    assert_eq!(
        [tournament.rolls_hash(), golden_dossier().hash()].map(|hash| hash.to_string()),
        [
            "1dd0e7b4adb019ef29b17c12cca91eb0045e0da11b35baf69b1835448b3de403",
            "1e315bf85e99958c89a071b68727f238df19d2bfef6edeec3abc9aa8b2261d4f"
        ]
    );
}
