//! Pending DKG records: at most one deal and one attestation per validator. The first is retained;
//! a conflicting one is rejected and serves as evidence. A complaint outranks other attestations.

use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{BlockError, Body, Chain};
use crate::beacon::generation::{
    Generation, InclusionError, Kind, RecordError, SignedRecord, Statement, VerifiedRecord,
};
use crate::block::ValidatorIndex;
use crate::collections::SortedMap;
use crate::hooks::flaw;
use crate::identity::NetworkId;
use crate::wire::Hash;

/// The reason why a record was not added. Nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordPoolError {
    /// It is already pending.
    #[error("it is already pending")]
    Known,
    /// It is invalid regardless of the state.
    #[error(transparent)]
    InvalidRecord(RecordError),
    /// The finalized state does not allow it.
    #[error(transparent)]
    Bad(InclusionError),
    /// Another record of its author is pending.
    #[error("its author already has a pending record")]
    Occupied,
    /// It shows that its author broke the rules.
    #[error("validator {} {}", .0.author, .0.offence.what())]
    Evidence(Evidence),
}

/// Proof that a validator broke the rules of the key generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Evidence {
    /// The offending validator.
    pub author: ValidatorIndex,
    /// Its offence.
    pub offence: Offence,
    /// The signed proof: one record, or two that contradict each other.
    pub records: Vec<SignedRecord>,
}

/// A validator's violation of the rules. Stored in the state by index: append new variants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Offence {
    /// It sent an invalid deal.
    BadDeal,
    /// It dealt twice in one run.
    TwoDeals,
    /// It complained about a valid deal.
    FalseComplaint,
    /// It dealt a share that does not match its deal's commitments.
    WrongShare,
    /// It signed two votes that contradict each other.
    TwoVotes,
}

/// The pending records.
#[derive(Clone, Debug, Default)]
pub(super) struct Records {
    waiting: SortedMap<(ValidatorIndex, Kind), (Hash, Arc<VerifiedRecord>)>,
}

impl Offence {
    /// A human-readable description of the offence, to follow the validator's name.
    pub const fn what(self) -> &'static str {
        match self {
            Self::BadDeal => "sent an invalid deal of the dice key",
            Self::TwoDeals => "sent two different deals of one dice key",
            Self::FalseComplaint => "complained about a valid deal of the dice key",
            Self::WrongShare => "dealt a share of the dice key that does not fit",
            Self::TwoVotes => "signed two votes that contradict each other",
        }
    }
}

impl Chain {
    /// Whether a record is too far ahead to be stored and relayed.
    ///
    /// This epoch's members are fixed, so a record may be one version ahead. A later version of the
    /// next epoch's key may have other members, so its records cannot be verified yet.
    pub(super) fn is_premature(&self, signed: &SignedRecord) -> bool {
        let Some(record) = signed.heading() else { return false };
        let exceeds = |generation: Option<&Generation>, lead: u32| {
            let Some(generation) = generation else { return false };
            generation.epoch == record.epoch
                && record.version.saturating_sub(generation.version) > lead
        };
        let state = self.state();
        (exceeds(state.generation(), 1) || exceeds(state.next_generation(), 0))
            && !flaw!(EarlyRecordsTrusted)
            && signed.read().is_ok()
    }

    /// Compares the records of a valid block with the pending deals. Relays skip a dealer's
    /// neighbours, so two deals that it sent to different ones meet only here.
    pub(super) fn find_second_deals(&mut self, body: &Body) {
        let state = self.blocks.state();
        let generations = [state.generation(), state.next_generation()];
        let compare = |signed: &SignedRecord| {
            let heading = signed.heading()?;
            let is_next = heading.epoch != state.meta().epoch;
            let records = if is_next { &self.next_records } else { &self.records };
            let pending = records.get(heading.author, Kind::Deal)?;
            if pending.signed() == signed || pending.record().epoch != heading.epoch {
                return None;
            }
            let included = self.memo.record_of(signed, self.terms.network, generations)?.ok()?;
            contradiction(pending, &included)
        };
        self.second_deals = body.key_generation.iter().filter_map(compare).collect();
    }

    /// Takes the evidence that the last checked block has completed.
    pub(crate) fn take_second_deals(&mut self) -> Vec<Evidence> {
        core::mem::take(&mut self.second_deals)
    }

    /// Drops the pending record that made a locally built body invalid, if a record was the cause.
    pub(crate) fn drop_invalid_record(&mut self, body: &[u8], invalid: &BlockError) {
        if let BlockError::InvalidRecord { index, .. } | BlockError::BadRecord { index, .. } =
            invalid
            && let Ok(body) = Body::decode(body)
            && let Some(id) = body.key_generation.get(*index).map(SignedRecord::id)
        {
            for records in [&mut self.records, &mut self.next_records] {
                records.waiting.retain(|_, (pending, _)| *pending != id);
            }
            self.search.invalidate();
        }
    }
}

impl Records {
    pub(super) fn iter(&self) -> impl Iterator<Item = &VerifiedRecord> {
        self.waiting.values().map(|(_, record)| &**record)
    }

    /// The attestations with complaints.
    pub(super) fn complaints(&self) -> impl Iterator<Item = &VerifiedRecord> {
        self.iter().filter(|record| complains(record))
    }

    pub(super) fn contains(&self, id: &Hash) -> bool {
        self.waiting.values().any(|(known, _)| known == id)
    }

    /// The pending record of this kind by this validator.
    pub(super) fn get(&self, author: ValidatorIndex, kind: Kind) -> Option<&VerifiedRecord> {
        self.waiting.get(&(author, kind)).map(|(_, record)| &**record)
    }

    /// Adds `record`; `verified` is the result of checking it against the finalized state.
    pub(super) fn insert(
        &mut self,
        record: Arc<VerifiedRecord>,
        verified: Result<(), InclusionError>,
    ) -> Result<(), RecordPoolError> {
        let said = record.record();
        let place = (said.author, said.statement.kind());
        if let Some((_, earlier)) = self.waiting.get(&place)
            && (earlier.record().version >= said.version || complains(earlier))
            // Otherwise its author could keep a complaint from leaders while voters insist on it.
            && !(complains(&record) && verified.is_ok() && !complains(earlier))
        {
            return Err(contradiction(earlier, &record)
                .map_or(RecordPoolError::Occupied, RecordPoolError::Evidence));
        }
        match verified {
            Ok(()) => {}
            Err(InclusionError::Early) if !complains(&record) => {}
            Err(bad) if bad.is_false_complaint() => {
                return Err(RecordPoolError::Evidence(Evidence {
                    author: said.author,
                    offence: Offence::FalseComplaint,
                    records: vec![record.signed().clone()],
                }));
            }
            Err(bad) => return Err(RecordPoolError::Bad(bad)),
        }
        self.waiting.insert(place, (record.signed().id(), record));
        Ok(())
    }

    /// Removes what the finalized state includes or rules out.
    pub(super) fn keep_possible(&mut self, network: NetworkId, generation: &Generation) {
        self.waiting.retain(|_, (_, record)| {
            matches!(generation.expects(network, record), Ok(()) | Err(InclusionError::Early))
        });
    }
}

/// Complaints are expensive to verify, so they are verified on arrival and never deferred.
fn complains(record: &VerifiedRecord) -> bool {
    match &record.record().statement {
        Statement::Deal(_) => false,
        Statement::Attest(attest) => !attest.complaints.is_empty(),
    }
}

fn contradiction(earlier: &VerifiedRecord, later: &VerifiedRecord) -> Option<Evidence> {
    let (one, other) = (earlier.record(), later.record());
    let twice = match (&one.statement, &other.statement) {
        (Statement::Deal(one), Statement::Deal(other)) => one != other,
        // After a restart an honest validator may leave out a complaint that others have made.
        (Statement::Attest(_), _) | (_, Statement::Attest(_)) => false,
    };
    if !twice || one.version != other.version {
        return None;
    }
    Some(Evidence {
        author: one.author,
        offence: Offence::TwoDeals,
        records: vec![earlier.signed().clone(), later.signed().clone()],
    })
}
