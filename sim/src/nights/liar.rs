//! A host that signs other records than its director makes. Where it can, it gives them the scores
//! that fit, so that only the lie itself can betray it.

use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{Dossier, Record, Ruling, RulingKind, Stage};
use bitcraps_protocol::simulation::Flaws;
use bitcraps_protocol::wire::{List, decode, encode};

use super::host::audit_record;
use super::network::{HOST, Network};
use super::plan::{Lie, LieKind};

/// The chips that it adds to a score, a stake or a line bet.
pub(super) const EXTRA: i64 = 77;

pub(super) struct Liar {
    pub(super) lie: Lie,
    /// The first false record.
    pub(super) first: Option<Record>,
    /// The player whose seat it invents.
    accomplice: Option<PeerId>,
}

/// A liar's substitute for a true record.
pub(super) enum Forgery {
    /// It publishes this record, which may be the true one.
    Publish(Record),
    /// It publishes this record from a node that has dropped the earlier ones.
    Replace(Record),
    /// It publishes the true record, and gives this one to a guest.
    Whisper(Record),
    Withhold,
}

impl Liar {
    pub(super) const fn new(lie: Lie) -> Self {
        Self { lie, first: None, accomplice: None }
    }

    pub(super) fn forge(&mut self, network: &Network, truth: &Record) -> Forgery {
        let (kind, is_first) = (self.lie.kind, self.first.is_none());
        let is_due = !is_first || kind == LieKind::FalseSeat || truth.next_roll > self.lie.after;
        let mut record = truth.clone();
        match kind {
            _ if !is_due => {}
            LieKind::HiddenRolls if !is_first => return Forgery::Withhold,
            LieKind::HiddenRolls => record.stage = Stage::Ended,
            LieKind::TwoFaces if !is_first => {}
            LieKind::Terms | LieKind::TwoFaces => record.terms.stakes[0] += EXTRA as u64,
            LieKind::Score => {
                let mut scores = record.scores.to_vec();
                scores.iter_mut().take(1).for_each(|(_, result)| result.score += EXTRA);
                record.scores = List::new(scores).expect("they fitted");
            }
            LieKind::InventedSeat => {
                self.accomplice = self.accomplice.or(record.scores.first().map(|(key, _)| *key));
                let seat = self.accomplice.map(|player| freed_seat(truth.terms.first_roll, player));
                let rulings = seat.into_iter().chain(truth.rulings.iter().copied()).collect();
                record.rulings = List::new(rulings).expect("a short night has few rulings");
            }
            LieKind::FalseSeat => {
                let mut rulings = record.rulings.to_vec();
                for ruling in &mut rulings {
                    if let RulingKind::FreedSeat { line, .. } = &mut ruling.kind {
                        *line += EXTRA;
                    }
                }
                record.rulings = List::new(rulings).expect("they fitted");
            }
        }
        if record == *truth {
            return Forgery::Publish(record);
        }
        if kind != LieKind::Score {
            rescore(network, &mut record);
        }
        self.first.get_or_insert_with(|| record.clone());
        match kind {
            LieKind::TwoFaces => Forgery::Whisper(record),
            LieKind::Terms | LieKind::InventedSeat if is_first => Forgery::Replace(record),
            LieKind::Score
            | LieKind::Terms
            | LieKind::InventedSeat
            | LieKind::FalseSeat
            | LieKind::HiddenRolls => Forgery::Publish(record),
        }
    }
}

pub(super) fn sign(network: &Network, record: Record) -> Dossier {
    Dossier::new(record.sign(&network.machines[HOST].keypair, network.genesis.network()))
}

/// Other crates can build a [`Ruling`] only from its encoding.
fn freed_seat(roll: u64, player: PeerId) -> Ruling {
    let bytes = encode(&(roll, RulingKind::FreedSeat { player, line: EXTRA }));
    decode(&bytes, bytes.len()).expect("it is the encoding of a ruling")
}

fn rescore(network: &Network, record: &mut Record) {
    let node = network.node(HOST).expect("a host signs only while it runs");
    let dossier = sign(network, record.clone());
    let audit = audit_record(node, dossier, Some(record.next_roll), Flaws::NONE).ok();
    let report = audit.and_then(|audit| audit.report(None)).expect("the director has these rolls");
    let peers = network.machines.iter().map(|machine| machine.address.peer);
    let scores = peers.filter_map(|peer| Some((peer, report.tournament.score(&peer.to_string())?)));
    record.scores = List::new(scores.collect()).expect("a game has few players");
}
