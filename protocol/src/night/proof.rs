//! A tournament's result as one file, which proves its places offline (`docs/formats.md`, Night
//! results).

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::{Audit, Dossier, Report, Roll};
use crate::consensus::Decided;
use crate::craps::Round;
use crate::identity::PeerId;
use crate::receipt::{Asked, Receipt, Trust, VerifyReceiptError};
use crate::wire::{DecodeError, Text, decode, encode};

/// The host's records of a tournament, and the receipts of its rolls.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NightProof {
    dossier: Dossier,
    /// The exporter's labels for the players. Nothing proves them.
    labels: Vec<(PeerId, Text<{ NightProof::LABEL_BYTES }>)>,
    /// The epoch ends, which the receipts share.
    ends: Vec<Decided>,
    receipts: Vec<Receipt>,
}

/// The reason why a [`NightProof`] proves nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ProofError {
    /// The bytes do not start with [`NightProof::MAGIC`].
    #[error("it is not a version 1 result of a night")]
    Magic,
    /// The fields are not canonically encoded.
    #[error("its fields are {0}")]
    Malformed(DecodeError),
    /// A record's signature is invalid.
    #[error("the host has not signed this record for this network")]
    Signature,
    /// The host has made it an ordinary night.
    #[error("the night was no tournament")]
    Cancelled,
    /// A roll that the record covers has no receipt.
    #[error("the receipt of roll {0} is missing")]
    MissingRoll(u64),
    /// A receipt is invalid.
    #[error("the receipt of roll {0} fails at {1}")]
    BadRoll(u64, VerifyReceiptError),
    /// A receipt is from another owner's table.
    #[error("roll {0} is not from a table of this host")]
    ForeignRoll(u64),
    /// There is a receipt after the last roll that counts.
    #[error("roll {0} is not part of the tournament")]
    ExtraRoll(u64),
    /// The receipts are valid, but the host has scored other rolls.
    #[error("the host's record is about other rolls than these")]
    OtherRolls,
}

impl NightProof {
    /// The first bytes of the file.
    pub const MAGIC: &[u8] = b"bitcraps night 1\n";
    /// The size limit of the file.
    pub const MAX_BYTES: usize = 64 << 20;
    const LABEL_BYTES: usize = 128;

    /// Collects a result. `receipts` must have their epoch ends, and be those that an [`Audit`] of
    /// `dossier` wants, in that order. Labels that are too long are left out.
    pub fn new<'a>(
        dossier: Dossier,
        mut receipts: Vec<Receipt>,
        labels: impl IntoIterator<Item = (PeerId, &'a str)>,
    ) -> Self {
        let ends = receipts.iter_mut().map(|receipt| core::mem::take(&mut receipt.ends));
        let ends = ends.max_by_key(Vec::len).unwrap_or_default();
        let labels =
            labels.into_iter().filter_map(|(key, label)| Some((key, Text::new(label).ok()?)));
        Self { dossier, labels: labels.collect(), ends, receipts }
    }

    /// Encodes the file.
    pub fn encode(&self) -> Vec<u8> {
        [Self::MAGIC, &encode(self)].concat()
    }

    /// Decodes a file without verifying it.
    pub fn decode(bytes: &[u8]) -> Result<Self, ProofError> {
        let fields = bytes.strip_prefix(Self::MAGIC).ok_or(ProofError::Magic)?;
        decode(fields, Self::MAX_BYTES).map_err(ProofError::Malformed)
    }

    /// Returns the host's records.
    pub const fn dossier(&self) -> &Dossier {
        &self.dossier
    }

    /// Returns the exporter's label for a player, which is not proved.
    pub fn label(&self, key: PeerId) -> Option<&str> {
        self.labels.iter().find(|(player, _)| *player == key).map(|(_, label)| &**label)
    }

    /// Returns the receipts with their epoch ends.
    pub fn receipts(&self) -> impl Iterator<Item = Receipt> {
        self.receipts.iter().map(|receipt| {
            let epoch = usize::try_from(receipt.header.epoch.0).unwrap_or(usize::MAX);
            Receipt { ends: self.ends.iter().take(epoch).cloned().collect(), ..receipt.clone() }
        })
    }

    /// Verifies the records and every receipt, and computes the scores. The report has an alarm if
    /// the host has signed other scores.
    pub fn verify(&self, trust: Trust<'_>) -> Result<Report, ProofError> {
        let network = match trust {
            Trust::Genesis(genesis) => genesis.network(),
            Trust::Header(header) => header.network,
            Trust::End(end) => end.block.header.network,
        };
        self.dossier.verify(network).map_err(|_| ProofError::Signature)?;
        let record = self.dossier.latest();
        let mut audit = Audit::new(self.dossier.normalised(), None).without_refetch();
        for receipt in self.receipts() {
            let round = receipt.claim.round.0;
            let wanted = audit.wanted_roll().ok_or(ProofError::ExtraRoll(round))?;
            if round != wanted {
                return Err(ProofError::MissingRoll(wanted));
            }
            let asked =
                Asked { table: Some(record.table), round: Some(Round(round)), player: None };
            receipt.verify(trust, &asked).end.map_err(|error| ProofError::BadRoll(round, error))?;
            if receipt.table.table.owner().0 != record.night.host.0 {
                return Err(ProofError::ForeignRoll(round));
            }
            audit.add_roll(Roll::of(&receipt).expect("a valid receipt shows a roll"));
        }
        if let Some(wanted) = audit.wanted_roll().filter(|wanted| *wanted < record.next_roll) {
            return Err(ProofError::MissingRoll(wanted));
        }
        if !audit.has_same_rolls() {
            return Err(ProofError::OtherRolls);
        }
        // The file cannot show that a table without a signed end has closed.
        if record.is_final() {
            audit.note_missing_roll();
        }
        audit.report(None).ok_or(ProofError::Cancelled)
    }
}
