//! Answers light nodes' queries with headers and with proofs against the newest finalized state.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::Bytes;

use super::snapshots::WHOLE_BUCKET_BYTES;
use crate::block::{Header, Height};
use crate::chain::{Body, Chain, PartId, SignedTransaction, State, StateKey};
use crate::consensus::Finalization;
use crate::identity::PeerId;
use crate::light::{Found, Lack, LightAnswer, Question, Reaction, Recent, Settled, Subject, Trail};
use crate::receipt::{NoReceipt, Rolls};
use crate::wire::List;

/// Above this bucket size, absence is proved with a slice if the light node can read one.
const SMALL_BUCKET_BYTES: usize = 2048;

/// Data from recent blocks that proofs need and the state does not hold.
#[derive(Debug)]
pub(super) struct ProofCache {
    rolls: Rolls,
    headers: Recent,
    transactions: Settled,
}

impl ProofCache {
    pub(super) fn new(founders: Vec<PeerId>) -> Self {
        let rolls = Rolls::new(List::new(founders).expect("the genesis has the same limit"));
        Self { rolls, headers: Recent::default(), transactions: Settled::default() }
    }

    /// Records a final block's header and rolls. `state` is the state after it.
    pub(super) fn add_block(
        &mut self,
        header: &Header,
        body: &Bytes,
        finalization: Option<&Finalization>,
        state: &State,
    ) {
        self.rolls.note(header, body, finalization, state);
        self.headers.note(header, finalization);
    }

    pub(super) fn add_transactions(&mut self, height: Height, body: &Bytes) {
        let body = Body::decode(body).expect("this node has executed the block");
        self.transactions.note(height, body.to_leaves());
    }

    pub(super) const fn rolls(&self) -> &Rolls {
        &self.rolls
    }

    pub(super) fn headers_above(&self, height: Height) -> Option<Trail> {
        self.headers.above(height)
    }

    /// Returns the proof that a transaction is in a recent final block.
    pub(super) fn prove_final(&self, signed: &SignedTransaction) -> Option<Reaction> {
        self.transactions.find(signed)
    }

    pub(super) fn answer(&self, chain: &Chain, query: Question, reads_slices: bool) -> LightAnswer {
        let (subject, trail) = (query.subject, self.headers_above(query.above));
        let is_current = || {
            let last = trail.as_ref().and_then(|trail| trail.headers.last());
            last.is_some_and(|last| last.hash() == chain.finalized().0)
        };
        let found = match subject {
            Subject::Headers if is_current() => Found::Headers,
            Subject::Entry(key) if is_current() => prove_entry(chain.state(), &key, reads_slices),
            Subject::Headers | Subject::Entry(_) => Found::Nothing(Lack::Behind),
            Subject::Receipt { table, round, player } => {
                match self.rolls.material(table, round).and_then(|it| it.receipt(player)) {
                    Ok(receipt) => Found::Receipt(Box::new(receipt)),
                    Err(none) => Found::Nothing(none.into()),
                }
            }
        };
        LightAnswer { subject, trail, found }
    }
}

fn prove_entry(state: &State, key: &StateKey, reads_slices: bool) -> Found {
    if let Some((entry, proof)) = state.prove(key) {
        return Found::Entry(Box::new(entry.clone()), proof);
    }
    let bucket = PartId::holding(key);
    let part = if reads_slices {
        state.subtree(bucket, SMALL_BUCKET_BYTES).or_else(|| state.slice_around(key))
    } else {
        state.subtree(bucket, WHOLE_BUCKET_BYTES)
    };
    part.map_or(Found::Nothing(Lack::TooLarge), |part| Found::Absent(Box::new(part)))
}

impl From<NoReceipt> for Lack {
    fn from(none: NoReceipt) -> Self {
        match none {
            NoReceipt::Unknown | NoReceipt::BadCoin(_) => Self::Unknown,
            NoReceipt::Unsettled => Self::Unsettled,
            NoReceipt::Unsigned => Self::Unsigned,
            NoReceipt::NoBet => Self::NoBet,
        }
    }
}
