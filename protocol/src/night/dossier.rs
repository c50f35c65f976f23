//! The records that a node keeps of one night: the latest, and those that it contradicts.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Change, ChangeKind, NightId, NightView, Record, Report, SignedRecord, Stage};
use crate::identity::{NetworkId, SignatureError};
use crate::wire::{DecodeError, Hash, decode, encode};

/// The signed records of one night that are worth keeping. A decoded dossier is not verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dossier {
    latest: SignedRecord,
    /// An earlier record that `latest` contradicts, as it may after a restore.
    superseded: Option<Box<SignedRecord>>,
    /// Two records that no honest host signs, the earlier first. Only another such pair replaces them.
    conflict: Option<Box<[SignedRecord; 2]>>,
}

impl Dossier {
    /// The size limit of an encoded dossier.
    pub const MAX_BYTES: usize = 288 * 1024;

    /// Returns a dossier of one record.
    pub const fn new(record: SignedRecord) -> Self {
        Self { latest: record, superseded: None, conflict: None }
    }

    /// Encodes the dossier, for storing it.
    pub fn encode(&self) -> Vec<u8> {
        encode(self)
    }

    /// Decodes a dossier without verifying it.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        decode(bytes, Self::MAX_BYTES)
    }

    /// Verifies every signature, and that all records are of one night.
    pub fn verify(&self, network: NetworkId) -> Result<(), SignatureError> {
        for signed in self.records() {
            if signed.record().night != self.night() {
                return Err(SignatureError);
            }
            signed.verify(network)?;
        }
        Ok(())
    }

    /// Returns the night.
    pub const fn night(&self) -> NightId {
        self.latest().night
    }

    /// Returns the record with the highest revision.
    pub const fn latest(&self) -> &Record {
        self.latest.record()
    }

    /// Returns an earlier record that the latest contradicts: one with other terms if there is any,
    /// and otherwise the newest.
    pub fn superseded(&self) -> Option<&Record> {
        self.superseded.as_deref().map(SignedRecord::record)
    }

    /// Returns the night as the host has signed it, with the scores of this node's `report` instead,
    /// if it has one.
    pub fn view(&self, report: Option<&Report>) -> NightView {
        let record = self.latest();
        let mut view = record.view.as_deref().cloned().unwrap_or_default();
        view.results.started_ms = record.night.started.as_millis();
        let signed = || (record.stage != Stage::Ordinary).then(|| record.as_signed());
        view.set_tournament(report.map(|report| report.tournament.clone()).or_else(signed));
        view
    }

    /// Whether a verdict on this dossier also holds for `other`, because only the plan differs.
    pub fn has_same_scores(&self, other: &Self) -> bool {
        let scores =
            |signed: &SignedRecord| Record { revision: 0, view: None, ..signed.record().clone() };
        self.records().map(scores).eq(other.records().map(scores))
    }

    /// Returns a dossier for each of the superseded and the latest record, in that order.
    pub fn parts(&self) -> impl Iterator<Item = Self> {
        self.superseded.as_deref().into_iter().chain([&self.latest]).cloned().map(Self::new)
    }

    /// Returns the point in which two records prove that the host has lied.
    pub fn conflict(&self) -> Option<Change> {
        let [earlier, later] = self.conflict.as_deref()?;
        // In the wrong order, two honest records would look like a conflict.
        if earlier.order() > later.order() {
            return None;
        }
        later.record().conflict_with(earlier.record())
    }

    /// Returns the earlier of the two records in a [conflict](Self::conflict).
    pub(super) fn contradicted(&self) -> Option<&Record> {
        // A stored pair counts only if it really is a conflict.
        self.conflict()?;
        let [earlier, _] = self.conflict.as_deref()?;
        Some(earlier.record())
    }

    /// Adds the records of another verified dossier of this night. Returns whether that was news.
    pub fn merge(&mut self, other: &Self) -> bool {
        let mut records = Vec::from_iter(self.records().chain(other.records()));
        records.sort_by_key(|signed| signed.order());
        records.dedup();
        let merged = Self::of(&records);
        let is_news = merged != *self;
        *self = merged;
        is_news
    }

    /// Returns the dossier with only what its records warrant, whatever a peer has put into it.
    pub(crate) fn normalised(&self) -> Self {
        let mut dossier = Self::new(self.latest.clone());
        dossier.merge(self);
        dossier
    }

    pub(crate) fn hash(&self) -> Hash {
        Hash::of("bitcraps 2026 night dossier", self)
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = &SignedRecord> {
        let conflict = self.conflict.as_deref().into_iter().flatten();
        [&self.latest].into_iter().chain(self.superseded.as_deref()).chain(conflict)
    }

    /// Chooses among `records`, which are in order. The choice depends on nothing else, so nodes
    /// that exchange their dossiers end up with the same.
    fn of(records: &[&SignedRecord]) -> Self {
        let (&latest, earlier) = records.split_last().expect("a dossier has a record");
        let contradicted = earlier.iter().filter_map(|&old| {
            // A small change must not displace a change of the terms.
            let has_other_terms =
                latest.record().change_from(old.record())?.kind == ChangeKind::Terms;
            Some(((has_other_terms, has_other_terms && old.record().has_rolls()), old))
        });
        let superseded = contradicted.max_by_key(|(weight, _)| *weight);
        let superseded = superseded.map(|(_, old)| Box::new(old.clone()));
        let mut pairs = (1..records.len())
            .flat_map(|later| (0..later).map(move |earlier| [records[earlier], records[later]]));
        let conflict = pairs.find(|[old, new]| new.record().conflict_with(old.record()).is_some());
        let conflict = conflict.map(|pair| Box::new(pair.map(SignedRecord::clone)));
        Self { latest: latest.clone(), superseded, conflict }
    }
}
