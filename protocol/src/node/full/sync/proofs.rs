//! Answers light nodes' queries with headers and with proofs against the newest finalized state.
//! Caches the encoded proofs that subscribers share.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use bytes::Bytes;

use super::snapshots::WHOLE_BUCKET_BYTES;
use crate::beacon::Coin;
use crate::block::{BlockHash, Header, Height, View};
use crate::chain::{Chain, PartId, SignedTransaction, State, StateKey, TableId};
use crate::collections::SortedMap;
use crate::consensus::Finalization;
use crate::craps::{Moment, Round};
use crate::hooks::{self, Limit};
use crate::identity::{Epoch, PeerId};
use crate::light::{
    EntryProof, Found, HeaderChain, InclusionProver, Query, Recent, Request, Response,
    SubmitStatus, Unavailable,
};
use crate::receipt::{BuildReceiptError, RECEIPT_BYTES, Receipt, Rolls};
use crate::time::BlockTime;
use crate::wire::{List, decode_prefix, encode_exact};

/// Above this bucket size, absence is proved with a slice if the light node can read one.
const SMALL_BUCKET_BYTES: usize = 2048;
/// The size limit of the cached proofs of a block.
const PROOF_CACHE_BYTES: Limit<usize> = Limit::capacity(2 << 20, 1024, "proof cache full");
/// The size limit of the cached receipts.
const RECEIPT_CACHE_BYTES: Limit<usize> = Limit::capacity(2 << 20, 2048, "receipt cache full");

/// Data from recent blocks that proofs need and the state does not hold.
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub(super) struct ProofCache {
    rolls: Rolls,
    headers: Recent,
    transactions: InclusionProver,
    /// The newest header and its hash, if it has a finalization.
    tip: Option<(Header, BlockHash)>,
    proofs: EncodedProofs,
    /// The subscribed tables' timers after the newest block.
    timers: SortedMap<TableId, Timers>,
    receipts: Receipts,
}

/// The encoded proofs for the newest block. Cleared when it is full.
#[derive(Clone, Debug, Default)]
struct EncodedProofs {
    encoded: SortedMap<ProofKey, Option<Bytes>>,
    /// Their total size.
    bytes: usize,
}

/// The receipts that were requested, for no particular player.
#[derive(Clone, Debug, Default)]
struct Receipts {
    encoded: SortedMap<(TableId, Round), Bytes>,
    /// Their keys, oldest first.
    order: VecDeque<(TableId, Round)>,
    /// Their total size.
    bytes: usize,
    coins: SortedMap<(Epoch, View), Coin>,
}

/// The verdicts of a table that can change with a block's height or time alone: whether the shooter
/// and the house may roll in the next block, and whether they may once their time has come.
pub(super) type Timers = [bool; 4];

/// The part of an entry's proof that a subscriber already has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Known {
    Nothing,
    Entry,
    State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ProofKey {
    HeaderChain(Height),
    Entry(StateKey, Known),
}

impl ProofCache {
    pub(super) fn new(founders: Vec<PeerId>) -> Self {
        let rolls = Rolls::new(List::new(founders).expect("the genesis has the same limit"));
        let (headers, transactions, tip, proofs, timers, receipts) = Default::default();
        Self { rolls, headers, transactions, tip, proofs, timers, receipts }
    }

    /// Records a final block's header, rolls and transactions. `state` is the state after it.
    pub(super) fn add_block(
        &mut self,
        header: &Header,
        body: &Bytes,
        finalization: Option<&Finalization>,
        state: &State,
    ) {
        match self.rolls.note_with_tree(header, body, finalization, state) {
            Some(leaves) => self.transactions.note(header.height, leaves),
            None => self.transactions.note_body(header.height, body.clone()),
        }
        self.set_tip(header, finalization);
    }

    /// Records the newest final header, against which the state is proved.
    pub(super) fn set_tip(&mut self, header: &Header, finalization: Option<&Finalization>) {
        self.headers.note(header, finalization);
        self.tip = finalization.map(|finalization| (*header, finalization.block));
        (self.proofs, self.timers) = Default::default();
    }

    pub(super) const fn rolls(&self) -> &Rolls {
        &self.rolls
    }

    pub(super) const fn rolls_mut(&mut self) -> &mut Rolls {
        &mut self.rolls
    }

    pub(super) fn headers_above(&self, height: Height) -> Option<HeaderChain> {
        self.headers.above(height)
    }

    /// Returns the proof that a transaction is in a recent final block.
    pub(super) fn prove_final(&mut self, signed: &SignedTransaction) -> Option<SubmitStatus> {
        self.transactions.prove(signed)
    }

    /// The header against which this node can prove its finalized state, if there is one.
    pub(super) fn provable_header(&self, chain: &Chain) -> Option<Header> {
        self.tip.filter(|(_, hash)| *hash == chain.finalized().0).map(|(header, _)| header)
    }

    /// Returns [`headers_above`](Self::headers_above), encoded.
    pub(super) fn encoded_header_chain(&mut self, height: Height) -> Option<Bytes> {
        self.cached(ProofKey::HeaderChain(height), |cache| {
            Some(encode_exact(&cache.headers_above(height)?))
        })
    }

    /// Returns the encoded [`EntryProof`] of a key in the newest state; `None` if it is too large.
    pub(super) fn encoded_entry(
        &mut self,
        state: &State,
        key: &StateKey,
        known: Known,
    ) -> Option<Bytes> {
        if known == Known::State {
            return Some(encode_exact(&EntryProof::SameState));
        }
        self.cached(ProofKey::Entry(*key, known), |_| {
            Some(encode_exact(&match prove_entry(state, key, true) {
                Found::Entry(_, proof) if known == Known::Entry => EntryProof::SameEntry(proof),
                Found::Entry(entry, proof) => EntryProof::Entry(entry, proof),
                Found::Absent(part) => EntryProof::Absent(part),
                Found::Nothing(_) | Found::Headers | Found::Receipt(_) => return None,
            }))
        })
    }

    fn cached(
        &mut self,
        key: ProofKey,
        build: impl FnOnce(&Self) -> Option<Bytes>,
    ) -> Option<Bytes> {
        if let Some(known) = self.proofs.encoded.get(&key) {
            return known.clone();
        }
        if hooks::exceeds(self.proofs.bytes, PROOF_CACHE_BYTES) {
            self.proofs = EncodedProofs::default();
        }
        let built = build(self);
        self.proofs.bytes += size_of::<ProofKey>() + built.as_ref().map_or(0, Bytes::len);
        self.proofs.encoded.insert(key, built.clone());
        built
    }

    /// Returns the encoded receipt of a roll, for no particular player.
    pub(super) fn encoded_receipt(
        &mut self,
        table: TableId,
        round: Round,
    ) -> Result<Bytes, Unavailable> {
        let Receipts { encoded, order, bytes, coins } = &mut self.receipts;
        if let Some(known) = encoded.get(&(table, round)) {
            return Ok(known.clone());
        }
        let receipt = encode_exact(&self.rolls.material(table, round)?.accepted_receipt(coins)?);
        *bytes += receipt.len();
        encoded.insert((table, round), receipt.clone());
        order.push_back((table, round));
        while hooks::exceeds(*bytes, RECEIPT_CACHE_BYTES) {
            let oldest = order.pop_front().and_then(|roll| encoded.remove(&roll));
            *bytes -= oldest.expect("the size is their sum").len();
        }
        Ok(receipt)
    }

    /// Returns the timers of a table after the newest block, which has this header and state.
    pub(super) fn timers(&mut self, id: Option<TableId>, header: &Header, state: &State) -> Timers {
        let Some((id, entry)) = id.and_then(|id| Some((id, state.table(id)?))) else {
            return Timers::default();
        };
        *self.timers.entry(id).or_insert_with(|| {
            let (table, height) = (&entry.table, header.height.next());
            // A light node may be ahead of the block's time, but not of its height.
            let (now, later, shooter) = (header.time, BlockTime(u64::MAX), table.shooter());
            [(shooter, now), (shooter, later), (None, now), (None, later)]
                .map(|(by, time)| table.roll_refusal(by, Moment { height, time }).is_none())
        })
    }

    fn receipt(
        &mut self,
        table: TableId,
        round: Round,
        player: Option<PeerId>,
    ) -> Result<Receipt, Unavailable> {
        let encoded = self.encoded_receipt(table, round)?;
        if encoded.len() > RECEIPT_BYTES {
            return Err(Unavailable::TooLarge);
        }
        Ok(decode_prefix::<Receipt>(&encoded)
            .map_err(|_| Unavailable::TooLarge)?
            .for_player(player)?)
    }

    pub(super) fn answer(
        &mut self,
        chain: &Chain,
        request: Request,
        reads_slices: bool,
    ) -> Response {
        let (query, header_chain) = (request.query, self.headers_above(request.above));
        let is_current = self.provable_header(chain).is_some();
        let found = match query {
            Query::Headers if is_current => Found::Headers,
            Query::Entry(key) if is_current => prove_entry(chain.state(), &key, reads_slices),
            Query::Headers | Query::Entry(_) => Found::Nothing(Unavailable::Behind),
            Query::Receipt { table, round, player } => match self.receipt(table, round, player) {
                Ok(receipt) => Found::Receipt(Box::new(receipt)),
                Err(reason) => Found::Nothing(reason),
            },
        };
        Response { query, header_chain, found }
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
    part.map_or(Found::Nothing(Unavailable::TooLarge), |part| Found::Absent(Box::new(part)))
}

impl From<BuildReceiptError> for Unavailable {
    fn from(none: BuildReceiptError) -> Self {
        match none {
            BuildReceiptError::Unknown | BuildReceiptError::BadCoin(_) => Self::Unknown,
            BuildReceiptError::Unsettled => Self::Unsettled,
            BuildReceiptError::Unsigned => Self::Unsigned,
            BuildReceiptError::NoBet => Self::NoBet,
        }
    }
}
