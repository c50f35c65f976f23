//! Snapshots: a whole state, split into independently verifiable parts. A part is a subtree of the
//! state tree: all entries of some buckets, with the Merkle path to the state root. A node that
//! knows the root from a certificate can accept parts from anybody.
//!
//! A bucket can have any size, so a large one is sent in slices: consecutive entries with a range
//! proof. Each slice is verified on its own.
//!
//! [`Assembly`] collects the parts of one state.

mod encoding;

use alloc::vec::Vec;

use super::merkle::RangeProof;
use super::state::{State, StateEntry, StateKey};
use super::tree::{DEPTH, Tree, bucket_of};
use crate::collections::{SortedMap, SortedSet};
use crate::wire::{Hash, List, encode};

/// A slice ends with the entry that brings it to this size. Only the last slice of a bucket may be
/// smaller, so a server cannot draw out a download with tiny ones.
const SLICE_BYTES: usize = 32 * 1024;

/// Maximum number of entries in one part: more than fit in a journal record.
const PART_ENTRIES: usize = 1 << 18;

type Entries = Vec<(StateKey, StateEntry)>;

/// Identifies a subtree of the state tree: the whole tree at depth 0, one bucket at depth 12.
/// It can also identify a slice of a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartId {
    depth: u8,
    index: u16,
    /// For a slice, the position of its first entry in the bucket.
    start: Option<u32>,
}

/// All entries of some buckets of a state, or a slice of one bucket, with their proof.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    id: PartId,
    entries: List<(StateKey, StateEntry), PART_ENTRIES>,
    /// The siblings of the path to the root, from the bottom up.
    siblings: List<Hash, { DEPTH as usize }>,
    /// For a slice, the proof within its bucket.
    range: Option<RangeProof>,
}

/// Collects the parts of one state.
#[derive(Clone, Debug)]
pub struct Assembly {
    root: Hash,
    missing: SortedSet<PartId>,
    /// The number of entries received so far of missing buckets that arrive in slices.
    received: SortedMap<PartId, u32>,
    entries: SortedMap<StateKey, StateEntry>,
}

/// The error returned for a part that does not belong to the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the snapshot part does not belong to the state")]
pub struct PartError;

impl PartId {
    /// The whole tree.
    pub(crate) const ROOT: Self = Self { depth: 0, index: 0, start: None };

    /// All parts of this depth, at most 12. Together they are a whole state.
    pub fn all(depth: u8) -> impl Iterator<Item = Self> {
        assert!(depth <= DEPTH, "the depth exceeds that of the state tree");
        (0..1 << depth).map(move |index| Self { depth, index, start: None })
    }

    /// Whether a part with this id can exist.
    pub const fn is_sound(self) -> bool {
        self.depth <= DEPTH && self.index >> self.depth == 0
    }

    /// The bucket to which `key` belongs.
    pub fn holding(key: &StateKey) -> Self {
        Self { depth: DEPTH, index: bucket_of(key), start: None }
    }

    /// Its two halves; `None` if it is one bucket.
    pub fn halves(self) -> Option<[Self; 2]> {
        let depth = self.depth + 1;
        let half = |side| Self { depth, index: 2 * self.index + side, start: None };
        (self.depth < DEPTH).then(|| [half(0), half(1)])
    }

    pub(crate) const fn is_slice(self) -> bool {
        self.start.is_some()
    }

    /// The bucket of a slice; any other id is unchanged.
    pub(super) const fn whole(self) -> Self {
        Self { start: None, ..self }
    }

    /// Whether a part with this id answers `request`. The first slice answers for its bucket.
    pub(super) fn answers(self, request: Self) -> bool {
        self == request || self.start == Some(0) && self.whole() == request
    }

    /// Its node in the [`Tree`].
    const fn node(self) -> u16 {
        (1 << self.depth) + self.index
    }

    /// Its buckets.
    fn buckets(self) -> core::ops::Range<u16> {
        let width = 1 << (DEPTH - self.depth);
        let first = self.index * width;
        first..first + width
    }
}

impl Part {
    /// The part's id.
    pub const fn id(&self) -> PartId {
        self.id
    }

    /// The number of entries in the part.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether it holds no entry.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether this proves that the state with this `root` has no entry at `key`.
    pub fn lacks(&self, key: &StateKey, root: &Hash) -> bool {
        // Buckets are sorted, so a slice must reach past the key, or to the bucket's end, on both
        // sides.
        let is_first = self.id.start.is_none_or(|start| start == 0);
        self.id.whole() == PartId::holding(key)
            && (is_first || self.entries.first().is_some_and(|(first, _)| first < key))
            && (self.next_start().is_none()
                || self.entries.last().is_some_and(|(last, _)| last > key))
            && self.root() == Some(*root)
            && self.entries.iter().all(|(other, _)| other != key)
    }

    /// The start of the following slice; `None` unless this is a slice that has one.
    fn next_start(&self) -> Option<u32> {
        let end = self.id.start?.checked_add(self.len().try_into().ok()?)?;
        (end < self.range.as_ref()?.leaves).then_some(end)
    }

    /// The state root that this part proves; `None` if it is invalid.
    fn root(&self) -> Option<Hash> {
        if !self.id.is_sound() || self.siblings.len() != usize::from(self.id.depth) {
            return None;
        }
        let leaves = self.entries.iter().map(|(key, entry)| (*key, entry.leaf(key)));
        if let Some(start) = self.id.start {
            let bucket =
                self.range.as_ref()?.root(start, leaves.map(|(_, leaf)| leaf).collect())?;
            return Some(Tree::root_above(bucket, &self.siblings, self.id.node()));
        }
        let leaves: SortedMap<StateKey, Hash> = leaves.collect();
        let range = self.id.buckets();
        let is_sound = leaves.len() == self.entries.len()
            && leaves.keys().all(|key| range.contains(&bucket_of(key)));
        is_sound.then(|| Tree::subtree(range, &leaves, &self.siblings, self.id.node()))
    }
}

impl State {
    /// A part of this state; `None` if there is no such part, or if its entries exceed `bytes`:
    /// then take its halves. `bytes` does not apply to a single bucket.
    pub fn part(&self, id: PartId, bytes: usize) -> Option<Part> {
        self.subtree(id, if id.depth < DEPTH { bytes } else { usize::MAX })
    }

    /// Like [`part`](Self::part), but `bytes` also applies to a single bucket.
    pub(crate) fn subtree(&self, id: PartId, bytes: usize) -> Option<Part> {
        if !id.is_sound() || id.is_slice() {
            return None;
        }
        let mut keys = id.buckets().flat_map(|bucket| self.tree().keys(bucket));
        let (entries, size) = self.take_entries(&mut keys, bytes.saturating_add(1));
        if size > bytes { None } else { self.part_of(id, entries, None) }
    }

    /// The slice `id`, or the first slice of the bucket `id`; `None` if there is no such slice.
    pub(crate) fn slice(&self, id: PartId) -> Option<Part> {
        if !id.is_sound() || id.depth < DEPTH {
            return None;
        }
        self.slice_of(id, id.start.unwrap_or(0) as usize, usize::MAX, SLICE_BYTES)
    }

    /// The slice with the two neighbours of an absent `key`; `None` if its bucket is empty.
    pub(crate) fn slice_around(&self, key: &StateKey) -> Option<Part> {
        let id = PartId::holding(key);
        let rank = self.tree().bucket(id.index).rank(key);
        // A key before the bucket's first entry has only one neighbour.
        self.slice_of(id, rank.saturating_sub(1), rank.min(1) + 1, usize::MAX)
    }

    fn slice_of(&self, id: PartId, start: usize, count: usize, bytes: usize) -> Option<Part> {
        let bucket = self.tree().bucket(id.index);
        let mut keys = bucket.leaves_from(start).take(count).map(|(key, _)| key);
        let (entries, _) = self.take_entries(&mut keys, bytes);
        if entries.is_empty() {
            return None;
        }
        let range = bucket.prove(start..start + entries.len());
        self.part_of(PartId { start: Some(start.try_into().ok()?), ..id }, entries, Some(range))
    }

    /// Takes entries until their encoded size reaches `bytes`, and returns them with that size.
    fn take_entries<'a>(
        &self,
        keys: &mut impl Iterator<Item = &'a StateKey>,
        bytes: usize,
    ) -> (Entries, usize) {
        let (mut entries, mut size) = (Vec::new(), 0);
        while size < bytes
            && let Some(key) = keys.next()
        {
            let entry = self.entry(key).expect("the tree has the keys of the entries");
            size += encode(&(key, entry)).len();
            entries.push((*key, entry.clone()));
        }
        (entries, size)
    }

    fn part_of(&self, id: PartId, entries: Entries, range: Option<RangeProof>) -> Option<Part> {
        let siblings =
            List::new(self.tree().siblings(id.node())).expect("paths fit the tree depth");
        Some(Part { id, entries: List::new(entries).ok()?, siblings, range })
    }

    /// The state made of these parts, which must be verified and complete. `None` if their chips do
    /// not add up to the supply.
    pub fn of_parts(parts: Vec<Part>) -> Option<Self> {
        let entries = parts.into_iter().flat_map(|part| part.entries.into_vec());
        Self::from_entries(entries.collect())
    }

    /// This state in parts of about `bytes` each, for storage.
    ///
    /// A bucket above both `bytes` and 32 KiB is spread over several parts with the same id. Those
    /// prove nothing on their own, but [`of_parts`](Self::of_parts) of every release reads them.
    pub fn parts(&self, bytes: usize) -> Vec<Part> {
        let mut open: Vec<PartId> = PartId::all(0).collect();
        let mut parts = Vec::new();
        while let Some(id) = open.pop() {
            match (self.subtree(id, bytes), id.halves()) {
                (Some(part), _) => parts.push(part),
                (None, Some(halves)) => open.extend(halves),
                (None, None) => {
                    let mut keys = self.tree().keys(id.index).peekable();
                    while keys.peek().is_some() {
                        let (entries, _) = self.take_entries(&mut keys, SLICE_BYTES);
                        parts.push(
                            self.part_of(id, entries, None).expect("a slice has few entries"),
                        );
                    }
                }
            }
        }
        parts
    }
}

impl Assembly {
    /// Starts collecting the state with this root, in parts of this depth.
    pub fn new(root: Hash, depth: u8) -> Self {
        Self {
            root,
            missing: PartId::all(depth).collect(),
            received: SortedMap::new(),
            entries: SortedMap::new(),
        }
    }

    /// The parts that are still missing.
    pub fn missing(&self) -> impl Iterator<Item = PartId> + '_ {
        self.missing.iter().copied()
    }

    /// A measure of the data received: the number of complete buckets plus that of entries.
    pub(super) fn progress(&self) -> usize {
        let missing: usize = self.missing().map(|id| id.buckets().len()).sum();
        PartId::ROOT.buckets().len() - missing + self.entries.len()
    }

    /// The next slice of the missing part `id` if some have arrived, otherwise `id`.
    pub(super) fn remainder(&self, id: PartId) -> PartId {
        PartId { start: self.received.get(&id).copied(), ..id }
    }

    /// Whether this part is still missing.
    pub fn lacks(&self, id: PartId) -> bool {
        self.missing.contains(&id)
    }

    /// Replaces a missing part by its two halves.
    pub fn split(&mut self, id: PartId) -> Result<(), PartError> {
        let halves = id.halves().ok_or(PartError)?;
        if self.missing.remove(&id) {
            self.missing.extend(halves);
        }
        Ok(())
    }

    /// Adds one of the missing parts, or a slice of one that leaves no gap.
    ///
    /// # Errors
    ///
    /// If the part does not belong to this state or is not missing. The assembly is unchanged.
    pub fn add(&mut self, part: Part) -> Result<(), PartError> {
        let id = part.id.whole();
        let received = self.received.get(&id).copied().unwrap_or(0);
        let leaves_gap = part.id.start.is_some_and(|start| start > received);
        if !self.missing.contains(&id) || leaves_gap || part.root() != Some(self.root) {
            return Err(PartError);
        }
        match part.next_start() {
            // Otherwise a server could draw out the download with tiny slices.
            Some(_) if encode(&part.entries).len() < SLICE_BYTES => return Err(PartError),
            Some(next) => {
                self.received.insert(id, next.max(received));
            }
            None => {
                self.received.remove(&id);
                self.missing.remove(&id);
            }
        }
        self.entries.extend(part.entries.into_vec());
        Ok(())
    }

    /// The state, once nothing is missing. `None` before that, or if its chips do not add up to the
    /// supply, which cannot happen with a certified state.
    pub fn finish(self) -> Option<State> {
        if !self.missing.is_empty() {
            return None;
        }
        let state = State::from_entries(self.entries)?;
        (state.root() == self.root).then_some(state)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chain::tests::{crowd, crowded_peer, wide_state};
    use crate::craps::Chips;
    use crate::ledger::Account;
    use crate::wire::{decode, limits};

    fn first_missing(assembly: &Assembly) -> Option<PartId> {
        assembly.missing().next()
    }

    fn assembled(state: &State, bytes: usize) -> Option<State> {
        let mut assembly = Assembly::new(state.root(), 0);
        while let Some(id) = first_missing(&assembly) {
            match state.part(id, bytes) {
                Some(part) => assembly.add(part).unwrap(),
                None => assembly.split(id).unwrap(),
            }
        }
        assembly.finish()
    }

    #[test]
    fn state_is_assembled_from_parts_of_any_size() {
        let state = wide_state(300);
        for bytes in [1, 200, 4_000, 1 << 20] {
            let again = assembled(&state, bytes).unwrap();
            assert_eq!(again.root(), state.root());
            assert!(again.conserved());
            assert_eq!(again.accounts().count(), state.accounts().count());
        }
    }

    #[test]
    fn tampered_or_duplicate_part_is_refused() {
        let state = wide_state(300);
        let parts = state.parts(1_000);
        assert!(parts.len() > 4);
        let part = parts.iter().find(|part| part.len() > 2).unwrap().clone();
        let with = |change: &dyn Fn(&mut Entries)| {
            let mut entries = part.entries.clone().into_vec();
            change(&mut entries);
            Part { entries: List::new(entries).unwrap(), ..part.clone() }
        };
        let richer = StateEntry::Account(Account::holding(Chips(2)));
        let elsewhere = parts.iter().find(|it| it.id != part.id && !it.is_empty()).unwrap();
        let foreign = elsewhere.entries.iter().next().unwrap().clone();
        let bad = [
            with(&|entries| drop(entries.pop())),
            with(&|entries| entries.push(entries[0].clone())),
            with(&|entries| entries.push(foreign.clone())),
            with(&|entries| entries[0].1 = richer.clone()),
            Part { id: elsewhere.id, ..part.clone() },
            Part { siblings: elsewhere.siblings.clone(), ..part.clone() },
            Part { siblings: List::new(Vec::new()).unwrap(), ..part.clone() },
            Part { id: PartId { depth: 13, index: 0, start: None }, ..part.clone() },
            Part { id: PartId { depth: 1, index: 2, start: None }, ..part.clone() },
        ];
        for bad in bad {
            assert_ne!(bad.root(), Some(state.root()));
            let mut assembly = Assembly::new(state.root(), part.id.depth);
            let before: Vec<PartId> = assembly.missing().collect();
            assert_eq!(assembly.add(bad), Err(PartError));
            assert_eq!(assembly.missing().collect::<Vec<_>>(), before);
        }
        let mut assembly = Assembly::new(state.root(), part.id.depth);
        assert_eq!(assembly.add(part.clone()), Ok(()));
        assert_eq!(assembly.add(part), Err(PartError), "once is enough");
        assert!(assembly.finish().is_none());
    }

    #[test]
    fn a_part_survives_the_wire() {
        for part in wide_state(40).parts(1_000) {
            let bytes = encode(&part);
            assert_eq!(decode::<Part>(&bytes, limits::MESSAGE_BYTES), Ok(part));
        }
    }

    fn crowded_key(number: u32) -> StateKey {
        StateKey::Account(crowded_peer(number))
    }

    #[test]
    fn forged_short_and_out_of_order_slices_are_refused() {
        let state = crowd(&wide_state(0), 3_000);
        let id = PartId::holding(&crowded_key(0));
        let first = state.slice(id).unwrap();
        let mut swapped = first.entries.to_vec();
        swapped.swap(0, 1);
        let mut assembly = Assembly::new(state.root(), DEPTH);
        for bad in [
            Part { entries: List::new(swapped).unwrap(), ..first.clone() },
            crowd(&wide_state(0), 3_001).slice(id).unwrap(),
            state.slice_of(id, 0, 10, usize::MAX).unwrap(),
            state.slice(PartId { start: Some(2_999), ..id }).unwrap(),
        ] {
            assert_eq!(assembly.add(bad), Err(PartError));
            assert!(assembly.entries.is_empty());
        }
        assert_eq!(assembly.add(first), Ok(()));
        assert_eq!(state.slice(PartId { start: Some(u32::MAX), ..id }), None);
    }

    #[test]
    fn a_slice_proves_absence_only_between_its_entries() {
        let state = crowd(&wide_state(0), 70);
        for absent in (0..=140).step_by(2) {
            let proof = state.slice_around(&crowded_key(absent)).unwrap();
            let lacks = |number| proof.lacks(&crowded_key(number), &state.root());
            assert!(lacks(absent));
            assert!(!(1..140).step_by(2).any(lacks));
        }
    }

    #[test]
    fn the_slice_encoding_is_stable() {
        let golden = data_encoding::HEXLOWER.decode(include_str!("slice-1.hex").trim().as_bytes());
        let slice = crowd(&wide_state(0), 5).slice_around(&crowded_key(4)).unwrap();
        assert_eq!(decode(&golden.unwrap(), limits::MESSAGE_BYTES), Ok(slice));
    }
}
