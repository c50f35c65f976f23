use super::*;
use crate::craps::Round;
use crate::receipt::model::{self, Net};
use crate::receipt::{Receipt, Trust};

/// A tournament that has ended early, after three real rolls. The table had a fourth.
struct Played {
    net: Net,
    receipts: Vec<Receipt>,
    record: Record,
}

impl Played {
    fn new() -> Self {
        let mut net = Net::new(3, "night");
        let rounds = [(); 4].map(|()| net.roll());
        let receipts = rounds.map(|round| net.receipt(round, None)).to_vec();
        let mut scored = Tournament::on(TERMS);
        receipts[..3].iter().for_each(|receipt| scored.add_roll(&Roll::of(receipt).unwrap()));
        let scores = scored.scores.iter().map(|(key, score)| (parse_peer(key).unwrap(), *score));
        let record = Record {
            stage: Stage::Abandoned,
            next_roll: 4,
            rolls_hash: scored.rolls_hash(),
            played: scored.played,
            scores: list(scores),
            ..record(NightId { host: model::keypair(0).peer(), started: BlockTime(1) }, 1)
        };
        Self { net, receipts, record }
    }

    fn rolls(&self, rounds: &[usize]) -> Vec<Receipt> {
        rounds.iter().map(|round| self.receipts[round - 1].clone()).collect()
    }

    fn verify(
        &self,
        record: Record,
        signer: u16,
        rolls: Vec<Receipt>,
    ) -> Result<Report, ProofError> {
        let genesis = &self.net.ledger.genesis;
        let signed = record.sign(&model::keypair(signer), genesis.network());
        let file = NightProof::new(Dossier::new(signed), rolls, []).encode();
        NightProof::decode(&file)?.verify(Trust::Genesis(genesis))
    }
}

#[test]
fn export_proves_its_places_only_with_the_signed_rolls() {
    let played = Played::new();
    let verify = |rolls| played.verify(played.record.clone(), 0, rolls);
    let Report { tournament, check, .. } = verify(played.rolls(&[1, 2, 3])).unwrap();
    assert_eq!(tournament.standings(), played.record.as_signed().standings());
    assert_eq!((tournament.scores.len(), check.is_final, check.alarms), (2, true, vec![]));
    for (rounds, error) in [
        (&[][..], ProofError::MissingRoll(1)),
        (&[1, 3], ProofError::MissingRoll(2)),
        (&[1, 2], ProofError::MissingRoll(3)),
        (&[2, 1, 3], ProofError::MissingRoll(1)),
        (&[1, 1, 2, 3], ProofError::MissingRoll(2)),
        (&[1, 2, 3, 4], ProofError::ExtraRoll(4)),
    ] {
        assert_eq!(verify(played.rolls(rounds)), Err(error));
    }
    let mut other_dice = played.rolls(&[1, 2, 3]);
    let total = other_dice[0].claim.dice.total();
    other_dice[0].claim.dice = Dice::new(1, if total == 2 { 2 } else { 1 }).unwrap();
    let mut renumbered = played.rolls(&[2]);
    renumbered[0].claim.round = Round(1);
    for rolls in [other_dice, renumbered] {
        assert!(matches!(verify(rolls), Err(ProofError::BadRoll(1, _))));
    }
}

#[test]
fn export_needs_a_true_record_of_the_tables_owner() {
    let played = Played::new();
    let verify = |edit: fn(&mut Record), signer| {
        let mut record = played.record.clone();
        edit(&mut record);
        played.verify(record, signer, played.rolls(&[1, 2, 3]))
    };
    assert_eq!(verify(|_| {}, 1), Err(ProofError::Signature));
    let as_guest = |record: &mut Record| record.night.host = model::keypair(1).peer();
    assert_eq!(verify(as_guest, 1), Err(ProofError::ForeignRoll(1)));
    assert_eq!(verify(|record| record.rolls_hash.0[0] ^= 1, 0), Err(ProofError::OtherRolls));
    assert!(matches!(verify(|record| record.table.0 = 2, 0), Err(ProofError::BadRoll(1, _))));
    let alarms = verify(|record| record.scores = List::default(), 0).unwrap().check.alarms;
    assert!(matches!(alarms[..], [Alarm::WrongScore { .. }, Alarm::WrongScore { .. }]));
    let cancelled = Record { stage: Stage::Cancelled, ..record(played.record.night, 1) };
    assert_eq!(played.verify(cancelled, 0, vec![]), Err(ProofError::Cancelled));
}

#[test]
fn export_encoding_is_unchanged() {
    let proof = NightProof::new(golden_dossier(), vec![], [(peer(ANNA), "Anna")]);
    let labels = [&[1][..], &[ANNA; 32], b"\x04Anna"].concat();
    let golden =
        [&b"bitcraps night 1\n"[..], &golden_dossier().encode(), &labels, &[0, 0]].concat();
    assert_eq!(proof.encode(), golden);
    assert_eq!(NightProof::decode(&golden), Ok(proof));
    assert_eq!(NightProof::decode(&golden[1..]), Err(ProofError::Magic));
    let longer = [&golden[..], &[0]].concat();
    assert!(matches!(NightProof::decode(&longer), Err(ProofError::Malformed(_))));
}
