//! Checks the sizes of the caches that subscribers share.

use bytes::Bytes;

use super::{Piece, ProofCache, Receipts};
use crate::self_check::{Checked, at_most, counted};

const MAX_BYTES: usize = 2 << 20;

impl ProofCache {
    pub(crate) fn self_check(&self) -> Checked {
        let (pieces, piece_bytes) = &self.pieces;
        let size =
            |piece: &Option<Bytes>| size_of::<Piece>() + piece.as_ref().map_or(0, Bytes::len);
        counted("bytes of cached proofs", *piece_bytes, pieces.values().map(size).sum())?;
        // The cache is cleared before the proof that follows an excess.
        let largest = pieces.values().map(size).max().unwrap_or(0);
        at_most("bytes of cached proofs", piece_bytes - largest, MAX_BYTES)?;

        let Receipts { encoded, order, bytes, .. } = &self.receipts;
        counted("cached receipts", order.len(), encoded.len())?;
        counted("bytes of cached receipts", *bytes, encoded.values().map(Bytes::len).sum())?;
        at_most("bytes of cached receipts", *bytes, MAX_BYTES)
    }
}
