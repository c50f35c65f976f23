use super::*;
use crate::chain::game::GameOperation;
use crate::craps::{Chips, Round};
use crate::receipt::model::{self, Net};
use crate::receipt::{Receipt, Trust};

/// A tournament that has ended early, after four real rolls.
pub(super) struct Played {
    pub(super) net: Net,
    pub(super) receipts: Vec<Receipt>,
    pub(super) record: Record,
}

impl Played {
    pub(super) fn new() -> Self {
        let mut net = Net::hosted(3, "night");
        let host = model::keypair(0).peer();
        net.act(0, GameOperation::StartNight { table: TABLE, buy_in: Chips(500) }.into());
        net.advance();
        let started = net.ledger.state().game(&host).unwrap().started;
        let rounds = [(); 4].map(|()| net.roll());
        let receipts = rounds.map(|round| net.receipt(round, None)).to_vec();
        let terms = Terms { has_entry_list: true, ..TERMS };
        let players = [1, 2].map(|index| RulingKind::Included(model::keypair(index).peer()));
        let rulings = players.map(|kind| Ruling { roll: 1, kind });
        let mut scored = Tournament::on(terms).with_rulings(&rulings);
        receipts.iter().for_each(|receipt| scored.add_roll(&Roll::of(receipt).unwrap()));
        let record = Record {
            terms,
            rulings: list(rulings),
            stage: Stage::Ended,
            next_roll: 5,
            rolls_hash: scored.rolls_hash(),
            played: scored.played,
            scores: list(scored.scores),
            anchor: net.rolls.material(TABLE, Round(1)).unwrap().anchor(),
            view: Some(Default::default()),
            ..record(NightId { host, started }, 1)
        };
        Self { net, receipts, record }
    }

    pub(super) fn sign(&self, record: Record, signer: u16) -> Dossier {
        Dossier::new(record.sign(&model::keypair(signer), self.net.ledger.genesis.network()))
    }

    fn rolls(&self, rounds: &[usize]) -> Vec<Receipt> {
        rounds.iter().map(|round| self.receipts[round - 1].clone()).collect()
    }

    fn file(&self, record: Record, signer: u16, rolls: Vec<Receipt>) -> Vec<u8> {
        let genesis = self.net.ledger.genesis.clone();
        NightProof::new(genesis, self.sign(record, signer), rolls, []).encode()
    }

    /// Verifies a file without any other.
    fn verify(
        &self,
        record: Record,
        signer: u16,
        rolls: Vec<Receipt>,
    ) -> Result<Report, ProofError> {
        let proof = NightProof::decode(&self.file(record, signer, rolls))?;
        proof.verify(Trust::Genesis(proof.genesis().unwrap()))
    }
}

#[test]
fn export_proves_its_places_only_with_the_signed_rolls() {
    let played = Played::new();
    let verify = |rolls| played.verify(played.record.clone(), 0, rolls);
    let Report { tournament, check, .. } = verify(played.rolls(&[1, 2, 3, 4])).unwrap();
    assert_eq!(tournament.standings(), played.record.as_signed().standings());
    assert_eq!((tournament.scores.len(), check.is_final, check.alarms), (2, true, vec![]));
    for (rounds, error) in [
        (&[][..], ProofError::MissingRoll(1)),
        (&[1, 3], ProofError::MissingRoll(2)),
        (&[1, 2], ProofError::MissingRoll(3)),
        (&[2, 1, 3], ProofError::MissingRoll(1)),
        (&[1, 1, 2, 3], ProofError::MissingRoll(2)),
    ] {
        assert_eq!(verify(played.rolls(rounds)), Err(error));
    }
    let mut other_dice = played.rolls(&[1, 2, 3, 4]);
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
        played.verify(record, signer, played.rolls(&[1, 2, 3, 4]))
    };
    assert_eq!(verify(|_| {}, 1), Err(ProofError::Signature));
    let as_guest = |record: &mut Record| record.night.host = model::keypair(1).peer();
    assert_eq!(verify(as_guest, 1), Err(ProofError::ForeignRoll(1)));
    assert_eq!(verify(|record| record.rolls_hash.0[0] ^= 1, 0), Err(ProofError::OtherRolls));
    assert!(matches!(verify(|record| record.table.0 = 2, 0), Err(ProofError::BadRoll(1, _))));
    let alarms = verify(|record| record.scores = List::default(), 0).unwrap().check.alarms;
    assert!(matches!(alarms[..], [Alarm::WrongScore { .. }, Alarm::WrongScore { .. }]));
    let as_old = |record: &mut Record| {
        (record.terms.has_entry_list, record.stage, record.next_roll) =
            (false, Stage::Abandoned, 4);
    };
    assert_eq!(verify(as_old, 0), Err(ProofError::ExtraRoll(4)));
    let cancelled = Record { stage: Stage::Ordinary, ..record(played.record.night, 1) };
    assert_eq!(played.verify(cancelled, 0, vec![]), Err(ProofError::NoTournament));
}

#[test]
fn rolls_prove_no_other_night_than_their_own() {
    let played = Played::new();
    let edits: [fn(&mut Record); 5] = [
        |record| record.number = 2,
        |record| record.night.started.0 -= 1,
        |record| record.night.started.0 += 3_600_000,
        |record| record.anchor = None,
        |record| {
            (record.terms.has_entry_list, record.anchor, record.view) = (false, None, None);
            record.night.started.0 += 3_600_000;
        },
    ];
    for edit in edits {
        let mut record = played.record.clone();
        edit(&mut record);
        assert_eq!(played.verify(record, 0, played.receipts.clone()), Err(ProofError::OtherNight));
    }
}

#[test]
fn file_that_is_cut_short_is_called_incomplete() {
    let played = Played::new();
    let file = played.file(played.record.clone(), 0, played.receipts.clone());
    for length in (NightProof::MARK.len()..file.len()).step_by(97) {
        assert_eq!(NightProof::decode(&file[..length]), Err(ProofError::Incomplete), "{length}");
    }
}

#[test]
fn export_encodings_are_unchanged() {
    let labels = [&[1][..], &[ANNA; 32], b"\x04Anna"].concat();
    let fields = [&golden_dossier().encode()[..], &labels, &[0, 0]].concat();
    let stored = [&b"bitcraps night 1\n"[..], &fields].concat();
    let proof = NightProof::decode(&stored).unwrap();
    assert_eq!((proof.dossier(), proof.label(peer(ANNA))), (&golden_dossier(), Some("Anna")));
    assert_eq!((proof.genesis(), proof.encode()), (None, stored.clone()));
    assert_eq!(NightProof::decode(&stored[1..]), Err(ProofError::Magic));
    let longer = [&stored[..], &[0]].concat();
    assert!(matches!(NightProof::decode(&longer), Err(ProofError::Malformed(_))));

    let genesis = Net::hosted(3, "night").ledger.genesis;
    let proof = NightProof::new(genesis.clone(), golden_dossier(), vec![], [(peer(ANNA), "Anna")]);
    assert_eq!(
        proof.encode(),
        [&b"bitcraps night 2\n"[..], &fields, &crate::wire::encode(&genesis)].concat()
    );
}
