//! The index of blocks. While there are few, it has the place of each block; with more of them,
//! only that of every second, fourth and so on, so that its memory is bounded. The others are found
//! by reading on from an earlier block.

use std::collections::{BTreeMap, VecDeque};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::{Label, Position};

use super::Place;

/// The most places in the index: about 3 MB.
const PLACES: usize = 65_536;

/// The places of all blocks whose heights are multiples of a stride.
#[derive(Debug)]
pub(super) struct Index {
    places: BTreeMap<Height, Place>,
    /// The places of the checkpoints, by the height of the first block after each. There are at
    /// most as many as segments.
    checkpoints: BTreeMap<Height, Place>,
    stride: u64,
    most: usize,
    /// The first and last heights of each run of consecutive blocks. There is a gap where the node
    /// downloaded a state instead of blocks. If there are too many runs, the oldest is forgotten.
    runs: VecDeque<(Height, Height)>,
    /// Set if the next block begins a run, because the last record was the checkpoint of a
    /// downloaded state.
    anew: Option<Height>,
}

/// The most runs that are remembered.
const RUNS: usize = 1024;

impl Index {
    pub(super) fn new() -> Self {
        Self::with_room_for(PLACES)
    }

    fn with_room_for(most: usize) -> Self {
        Self {
            places: BTreeMap::new(),
            checkpoints: BTreeMap::new(),
            stride: 1,
            most,
            runs: VecDeque::new(),
            anew: None,
        }
    }

    /// Adds a record.
    pub(super) fn note_record(&mut self, label: Label, place: Place) {
        match label {
            Label::Block(height) => self.note(height, place),
            Label::Base { height, follows } => self.note_checkpoint(height, follows, place),
            Label::Plain | Label::Whole(_) => {}
        }
    }

    /// Adds a block if its height is a multiple of the stride. If there are too many places, every
    /// second one is removed.
    pub(super) fn note(&mut self, height: Height, place: Place) {
        self.extend_run(height);
        if !height.0.is_multiple_of(self.stride) {
            return;
        }
        self.places.insert(height, place);
        if self.places.len() > self.most {
            self.stride *= 2;
            let stride = self.stride;
            self.places.retain(|height, _| height.0.is_multiple_of(stride));
        }
    }

    /// Adds a checkpoint of this height. If it `follows` its block, all blocks since the last
    /// checkpoint are there.
    pub(super) fn note_checkpoint(&mut self, height: Height, follows: bool, place: Place) {
        match (follows, self.anew, self.runs.back_mut()) {
            (true, Some(first), _) if first <= height => {
                self.anew = None;
                self.begin_run(first, height);
            }
            (true, None, Some((_, last))) => *last = height.max(*last),
            (true, Some(_), _) => {}
            (true, None, None) | (false, _, _) => self.anew = Some(height.next()),
        }
        self.checkpoints.insert(height.next(), place);
    }

    /// The nearest known place at or before a block, from which to search for it. `None` if that is
    /// the beginning of the journal.
    pub(super) fn before(&self, height: Height) -> Option<(Height, Place)> {
        let block = self.places.range(..=height).next_back();
        let checkpoint = self.checkpoints.range(..=height).next_back();
        let nearest = block.into_iter().chain(checkpoint).max_by_key(|(height, _)| **height);
        nearest.map(|(height, place)| (*height, *place))
    }

    /// The newest checkpoint that has at least the newest `keep` blocks after it.
    pub(super) fn checkpoint_below(&self, height: Height, keep: u64) -> Option<Place> {
        let most = Height(height.0.saturating_sub(keep));
        self.checkpoints.range(..=most).next_back().map(|(_, place)| *place)
    }

    /// Removes everything before the segment `first`, which begins with a checkpoint.
    pub(super) fn forget_before(&mut self, first: Position) {
        self.places.retain(|_, place| place.segment >= first);
        self.checkpoints.retain(|_, place| place.segment >= first);
        let Some((oldest, _)) = self.checkpoints.first_key_value() else { return };
        let oldest = *oldest;
        self.runs.retain(|(_, last)| *last >= oldest);
        if let Some((begin, _)) = self.runs.front_mut() {
            *begin = oldest.max(*begin);
        }
    }

    /// The height of the newest block.
    pub(super) fn newest(&self) -> Option<Height> {
        self.runs.back().map(|(_, last)| *last)
    }

    /// The first run with blocks at or above `from`, and only that part of it.
    pub(super) fn run(&self, from: Height) -> Option<(Height, Height)> {
        let (first, last) = self.runs.iter().find(|(_, last)| *last >= from)?;
        Some((from.max(*first), *last))
    }

    fn extend_run(&mut self, height: Height) {
        let begins_anew = self.anew.take().is_some();
        match self.runs.back_mut() {
            Some((_, last)) if height <= *last => {}
            Some((_, last)) if !begins_anew && height == last.next() => *last = height,
            Some(_) | None => self.begin_run(height, height),
        }
    }

    fn begin_run(&mut self, first: Height, last: Height) {
        if self.runs.len() == RUNS {
            self.runs.pop_front();
        }
        self.runs.push_back((first, last));
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::event::Position;

    use super::*;

    #[test]
    fn memory_is_bounded_and_every_block_lies_close_behind_a_known_one() {
        let mut index = Index::with_room_for(8);
        let place = |height| Place { segment: Position(0), offset: height };
        for height in 1..=1000 {
            index.note(Height(height), place(height));
            assert!(index.places.len() <= 8);
        }
        assert_eq!(index.newest(), Some(Height(1000)));
        assert_eq!(index.run(Height(0)), Some((Height(1), Height(1000))));
        index.note(Height(2000), place(2000));
        assert_eq!(index.run(Height(7)), Some((Height(7), Height(1000))));
        assert_eq!(index.run(Height(1001)), Some((Height(2000), Height(2000))));
        assert_eq!(index.run(Height(2001)), None);
        assert_eq!(index.stride, 128);
        for height in 128..=1000 {
            let known = height - height % 128;
            assert_eq!(index.before(Height(height)), Some((Height(known), place(known))));
        }
        assert_eq!(index.before(Height(127)), None);
    }
}
