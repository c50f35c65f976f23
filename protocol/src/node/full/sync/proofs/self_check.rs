//! Checks the sizes of the caches that subscribers share.

use bytes::Bytes;

use super::{EncodedProofs, ProofCache, ProofKey, Receipts};
use crate::self_check::{Checked, at_most, counted};

const MAX_BYTES: usize = 2 << 20;

impl ProofCache {
    pub(crate) fn self_check(&self) -> Checked {
        let EncodedProofs { encoded: proofs, bytes: proof_bytes } = &self.proofs;
        let size =
            |proof: &Option<Bytes>| size_of::<ProofKey>() + proof.as_ref().map_or(0, Bytes::len);
        counted("bytes of cached proofs", *proof_bytes, proofs.values().map(size).sum())?;
        // The cache is cleared before the proof that follows an excess.
        let largest = proofs.values().map(size).max().unwrap_or(0);
        at_most("bytes of cached proofs", proof_bytes - largest, MAX_BYTES)?;

        let Receipts { encoded, order, bytes, .. } = &self.receipts;
        counted("cached receipts", order.len(), encoded.len())?;
        counted("bytes of cached receipts", *bytes, encoded.values().map(Bytes::len).sum())?;
        at_most("bytes of cached receipts", *bytes, MAX_BYTES)
    }
}
