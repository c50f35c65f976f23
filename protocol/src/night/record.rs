//! A night's record: its plan, and all that a tournament's scores need beside the receipts, signed by
//! the host (`docs/nights.md`, The record).
//!
//! The host signs a new revision after every change. A restore can take the host's state back, so a
//! record also lists the points from which that state was continued. An honest host never changes
//! what lies before them.

mod encoding;

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::tournament::MAX_PLAYERS;
use super::{Anchor, NightView, Roll, Ruling, RulingKind, Score, Terms, Tournament};
use crate::chain::TableId;
use crate::identity::{
    Context, Domain, Epoch, Keypair, NetworkId, PeerId, Signature, SignatureError,
};
use crate::time::BlockTime;
use crate::wire::{List, encode};

/// The most rulings in a record. A player needs one to enter, and only the host causes more.
pub const MAX_RULINGS: usize = 1024;
pub(super) const MAX_RESTARTS: usize = 64;
/// The size limit of a signed record. A dossier has up to four.
const MAX_BYTES: usize = 71 * 1024;

/// The identity of a night. Unlike its number, the start differs after a restore has undone it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NightId {
    /// The game's host.
    pub host: PeerId,
    /// The block time at which the night started.
    pub started: BlockTime,
}

/// The host's account of a night, up to a roll. An ordinary night has no terms, rulings or scores.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Record {
    /// The night.
    pub night: NightId,
    /// The night's number in its game.
    pub number: u32,
    /// The night's table.
    pub table: TableId,
    /// A number that grows with every change.
    pub revision: u64,
    /// The points from which the host's state was continued. The last made this record.
    pub restarts: List<Restart, MAX_RESTARTS>,
    /// The terms.
    pub terms: Terms,
    /// The rulings, in the order of their rolls. Those from `next_roll` on may still change.
    pub rulings: List<Ruling, MAX_RULINGS>,
    /// The players who are banned from the table. They may change until the record is final.
    pub banned: List<PeerId, MAX_PLAYERS>,
    /// Whether and how the tournament has ended.
    pub stage: Stage,
    /// The table's round of the first roll that the scores lack.
    pub next_roll: u64,
    /// The hash of the rolls before it, which tells the branches of a restored chain apart.
    pub rolls_hash: crate::wire::Hash,
    /// The number of come-outs that those rolls have decided.
    pub played: u32,
    /// The host's scores after those rolls.
    pub scores: List<(PeerId, Score), MAX_PLAYERS>,
    /// The proof of the night, once the scores include a roll.
    pub anchor: Option<Anchor>,
    /// The plan and the results, without the tournament; `None` as stored by 0.8.0.
    pub view: Option<Box<NightView>>,
}

/// A start of the host's program, or another point from which it has scored anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Restart {
    /// A number that no other restart has: the host's clock in milliseconds.
    pub id: u64,
    /// The first roll about which earlier records may say something else.
    pub roll: u64,
}

/// The progress of a night's tournament.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Stage {
    /// The table is open.
    Running,
    /// The table has closed, and all its rolls are scored.
    Ended,
    /// The next night began before that. Later rolls do not count. Stored by 0.8.0.
    Abandoned,
    /// The night is no tournament.
    Ordinary,
    /// The host has not started it, and may still choose other terms.
    Lobby,
}

/// A [`Record`] with its host's signature, which may not be verified yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedRecord {
    record: Record,
    signature: Signature,
}

/// The first point in which a record contradicts an earlier revision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "RecordChange"))]
#[non_exhaustive]
pub struct Change {
    /// The part that differs.
    pub kind: ChangeKind,
    /// The first roll that it affects.
    pub roll: u64,
    /// The player whom it concerns.
    pub player: Option<PeerId>,
}

/// The subject of a [`Change`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(rename = "RecordChangeKind"))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ChangeKind {
    /// The terms.
    Terms,
    /// A freed seat.
    FreedSeat,
    /// Whether a player competes.
    Admission,
    /// The rolls that count.
    Rolls,
    /// The end, or who was banned at it.
    End,
}

impl Record {
    /// Signs the record. The key must be the host's.
    pub fn sign(self, keypair: &Keypair, network: NetworkId) -> SignedRecord {
        let signature = keypair.sign(Domain::NightRecord, &context(network), &encode(&self));
        SignedRecord { record: self, signature }
    }

    /// Whether the host will sign no other scores, unless it is restored.
    pub const fn is_final(&self) -> bool {
        matches!(self.stage, Stage::Ended | Stage::Abandoned)
    }

    /// Whether the record has the night's results, of a tournament or not.
    pub fn is_complete(&self) -> bool {
        let is_closed = self.view.as_ref().is_some_and(|view| view.results.closed.is_some());
        self.is_final() || self.stage == Stage::Ordinary && is_closed
    }

    /// Whether the night is a tournament that has left its lobby.
    pub const fn has_started(&self) -> bool {
        !matches!(self.stage, Stage::Ordinary | Stage::Lobby)
    }

    /// Whether the scores include a roll.
    pub const fn has_rolls(&self) -> bool {
        self.next_roll > self.terms.first_roll && self.has_started()
    }

    /// Whether `first` can be the first roll of the night that the record names.
    pub(super) fn begins_with(&self, first: &Roll) -> bool {
        if !self.terms.has_entry_list {
            return first.block.is_none_or(|(time, _)| time >= self.night.started);
        }
        first.is_of(self.anchor.as_ref(), self.night, self.number, self.table)
    }

    /// Returns the tournament with the host's scores, which are not checked.
    pub fn as_signed(&self) -> Tournament {
        let mut tournament = self.before_first_roll();
        tournament.assume(self);
        tournament.has_ended = self.is_final();
        tournament
    }

    /// Returns the tournament with its terms, rulings and bans, ready for the rolls.
    pub(super) fn before_first_roll(&self) -> Tournament {
        let mut tournament = Tournament::on(self.terms).with_rulings(&self.rulings);
        tournament.banned = self.banned.iter().copied().collect();
        tournament
    }

    /// Returns the first point in which this record contradicts an `earlier` one of its night.
    pub fn change_from(&self, earlier: &Self) -> Option<Change> {
        let change = |kind, roll| Some(Change { kind, roll, player: None });
        // A plan binds the host to nothing.
        if earlier.view.is_some() && !earlier.has_started() {
            return None;
        }
        let frame =
            |record: &Self| (record.terms, record.number, record.table, record.has_started());
        if frame(self) != frame(earlier) {
            return change(ChangeKind::Terms, self.terms.first_roll.min(earlier.terms.first_roll));
        }
        let settled = self.next_roll.min(earlier.next_roll);
        let (own, theirs) = (self.rulings_before(settled), earlier.rulings_before(settled));
        let differing = (0..own.len().max(theirs.len()))
            .map(|index| [own.get(index), theirs.get(index)])
            .find(|[own, theirs]| own != theirs);
        if let Some(ruling) = differing.and_then(|pair| pair.into_iter().flatten().min()) {
            return Some(Change::of(ruling));
        }
        if self.next_roll == earlier.next_roll && self.rolls_hash != earlier.rolls_hash {
            return change(ChangeKind::Rolls, settled.saturating_sub(1));
        }
        if self.next_roll < earlier.next_roll {
            return change(ChangeKind::Rolls, settled);
        }
        let is_same_end = (self.stage, self.next_roll, &self.banned, &self.rulings)
            == (earlier.stage, earlier.next_roll, &earlier.banned, &earlier.rulings);
        if earlier.is_final() && !is_same_end {
            return change(ChangeKind::End, earlier.next_roll);
        }
        None
    }

    /// Returns the change from an `earlier` record if no restart accounts for it. No honest host
    /// signs two such records.
    pub fn conflict_with(&self, earlier: &Self) -> Option<Change> {
        let restarts = self.restarts.iter().chain(earlier.restarts.iter());
        let mut unshared = restarts.filter(|restart| {
            !self.restarts.contains(restart) || !earlier.restarts.contains(restart)
        });
        self.change_from(earlier)
            .filter(|change| unshared.all(|restart| change.roll < restart.roll))
    }

    fn rulings_before(&self, roll: u64) -> Vec<Ruling> {
        self.rulings.iter().filter(|ruling| ruling.roll < roll).copied().collect()
    }
}

impl SignedRecord {
    /// Returns the content.
    pub const fn record(&self) -> &Record {
        &self.record
    }

    /// Verifies that the night's host has signed the record for this network, and that it is not
    /// too large to pass on.
    pub fn verify(&self, network: NetworkId) -> Result<(), SignatureError> {
        let bytes = encode(&self.record);
        if bytes.len() > MAX_BYTES {
            return Err(SignatureError);
        }
        self.record.night.host.verify(
            Domain::NightRecord,
            &context(network),
            &bytes,
            &self.signature,
        )
    }

    /// A total order, in which later revisions come last.
    pub(super) const fn order(&self) -> (u64, Signature) {
        (self.record.revision, self.signature)
    }
}

impl Change {
    fn of(ruling: &Ruling) -> Self {
        let (kind, player) = match ruling.kind {
            RulingKind::FreedSeat { player, .. } => (ChangeKind::FreedSeat, Some(player)),
            RulingKind::Excluded(player) | RulingKind::Included(player) => {
                (ChangeKind::Admission, Some(player))
            }
            RulingKind::LostRoll => (ChangeKind::Rolls, None),
        };
        Self { kind, roll: ruling.roll, player }
    }
}

/// A night can outlast an epoch, so its records are signed for epoch 0.
const fn context(network: NetworkId) -> Context {
    Context { network, epoch: Epoch(0) }
}
