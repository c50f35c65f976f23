//! The records that a node keeps of one night: the latest, and those that it contradicts.

use alloc::boxed::Box;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Change, NightId, Record, SignedRecord};
use crate::identity::{NetworkId, SignatureError};
use crate::wire::{DecodeError, Hash, decode, encode};

/// The signed records of one night that are worth keeping. A decoded dossier is not verified.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dossier {
    latest: SignedRecord,
    /// The newest earlier record that `latest` contradicts, as it may after a restore.
    superseded: Option<Box<SignedRecord>>,
    /// Two records that no honest host signs, the earlier first. They are never dropped.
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

    /// Returns the newest earlier record that the latest contradicts.
    pub fn superseded(&self) -> Option<&Record> {
        self.superseded.as_deref().map(SignedRecord::record)
    }

    /// Returns a dossier for each of the superseded and the latest record, in that order.
    pub fn parts(&self) -> impl Iterator<Item = Self> {
        self.superseded.as_deref().into_iter().chain([&self.latest]).cloned().map(Self::new)
    }

    /// Returns the point in which two records prove that the host has lied.
    pub fn conflict(&self) -> Option<Change> {
        let [earlier, later] = self.conflict.as_deref()?;
        if earlier.order() > later.order() {
            return None;
        }
        later.record().conflict_with(earlier.record())
    }

    /// Adds the records of another verified dossier of this night. Returns whether that was news.
    pub fn merge(&mut self, other: &Self) -> bool {
        let mut records = Vec::from_iter(self.records().chain(other.records()));
        records.sort_by_key(|signed| signed.order());
        records.dedup();
        let merged = Self::of(&records, self.conflict().and(self.conflict.clone()));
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

    /// Chooses among `records`, which are in order.
    fn of(records: &[&SignedRecord], conflict: Option<Box<[SignedRecord; 2]>>) -> Self {
        let (&latest, earlier) = records.split_last().expect("a dossier has a record");
        let is_contradicted =
            |old: &&&SignedRecord| latest.record().change_from(old.record()).is_some();
        let superseded = earlier.iter().rfind(is_contradicted).map(|&old| Box::new(old.clone()));
        let conflict = conflict.or_else(|| {
            let mut pairs = (1..records.len()).flat_map(|later| {
                (0..later).map(move |earlier| [records[earlier], records[later]])
            });
            let pair =
                pairs.find(|[old, new]| new.record().conflict_with(old.record()).is_some())?;
            Some(Box::new(pair.map(SignedRecord::clone)))
        });
        Self { latest: latest.clone(), superseded, conflict }
    }
}
