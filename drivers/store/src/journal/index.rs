//! A sparse block index with bounded memory. It starts with the location of every block and, as it
//! fills up, keeps only every second, fourth and so on. Other blocks are found by scanning forward
//! from an indexed one.

use std::collections::VecDeque;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{Label, Position};

use super::Location;

/// The maximum number of indexed blocks: about 3 MB.
const MAX_LOCATIONS: usize = 65_536;

/// The locations of the blocks whose heights are multiples of a stride.
#[derive(Debug)]
pub(super) struct Index {
    locations: SortedMap<Height, Location>,
    /// Checkpoint locations, at most one per segment, by the height of the following block.
    checkpoints: SortedMap<Height, Location>,
    stride: u64,
    limit: usize,
    /// The first and last heights of each run of consecutive blocks. A gap occurs where the node
    /// downloaded a state instead of blocks. Beyond `MAX_RUNS`, the oldest run is evicted.
    runs: VecDeque<(Height, Height)>,
    /// Set after the checkpoint of a downloaded state: the next block starts a new run.
    new_run: Option<Height>,
}

/// The maximum number of runs.
const MAX_RUNS: usize = 1024;

impl Index {
    pub(super) fn new() -> Self {
        Self::with_capacity(MAX_LOCATIONS)
    }

    fn with_capacity(limit: usize) -> Self {
        Self {
            locations: SortedMap::new(),
            checkpoints: SortedMap::new(),
            stride: 1,
            limit,
            runs: VecDeque::new(),
            new_run: None,
        }
    }

    /// Adds a record.
    pub(super) fn note_record(&mut self, label: Label, location: Location) {
        match label {
            Label::Block(height) => self.note(height, location),
            Label::Base { height, follows } => self.note_checkpoint(height, follows, location),
            Label::Plain | Label::Whole(_) => {}
        }
    }

    /// Adds a block if its height is a multiple of the stride, which doubles when full.
    pub(super) fn note(&mut self, height: Height, location: Location) {
        self.extend_run(height);
        if !height.0.is_multiple_of(self.stride) {
            return;
        }
        self.locations.insert(height, location);
        if self.locations.len() > self.limit {
            self.stride *= 2;
            let stride = self.stride;
            self.locations.retain(|height, _| height.0.is_multiple_of(stride));
        }
    }

    /// Adds a checkpoint at `height`. If it `follows` its block, all blocks since the previous
    /// checkpoint are present.
    pub(super) fn note_checkpoint(&mut self, height: Height, follows: bool, location: Location) {
        match (follows, self.new_run, self.runs.back_mut()) {
            (true, Some(first), _) if first <= height => {
                self.new_run = None;
                self.begin_run(first, height);
            }
            (true, None, Some((_, last))) => *last = height.max(*last),
            (true, Some(_), _) => {}
            (true, None, None) | (false, _, _) => self.new_run = Some(height.next()),
        }
        self.checkpoints.insert(height.next(), location);
    }

    /// Returns the nearest indexed location at or before a block, or `None` if the scan must start
    /// at the beginning of the journal.
    pub(super) fn before(&self, height: Height) -> Option<Location> {
        let block = self.locations.range(..=height).next_back();
        let checkpoint = self.checkpoints.range(..=height).next_back();
        block.into_iter().chain(checkpoint).map(|(_, location)| *location).max()
    }

    /// Returns the newest checkpoint that precedes the newest `keep` blocks.
    pub(super) fn checkpoint_below(&self, height: Height, keep: u64) -> Option<Location> {
        let limit = Height(height.0.saturating_sub(keep));
        self.checkpoints.range(..=limit).next_back().map(|(_, location)| *location)
    }

    /// Removes everything before the segment `first`, which begins with a checkpoint.
    pub(super) fn forget_before(&mut self, first: Position) {
        self.locations.retain(|_, location| location.segment >= first);
        self.checkpoints.retain(|_, location| location.segment >= first);
        let Some((oldest, _)) = self.checkpoints.first_key_value() else { return };
        let oldest = *oldest;
        self.runs.retain(|(_, last)| *last >= oldest);
        if let Some((begin, _)) = self.runs.front_mut() {
            *begin = oldest.max(*begin);
        }
    }

    /// Returns the height of the newest block.
    pub(super) fn newest(&self) -> Option<Height> {
        self.runs.back().map(|(_, last)| *last)
    }

    /// Returns up to `count` consecutive block heights, from the first at or above `from`.
    pub(super) fn heights(&self, from: Height, count: u64) -> impl Iterator<Item = Height> {
        let heights = self.run(from).into_iter().flat_map(|(first, last)| first.0..=last.0);
        heights.take(usize::try_from(count).unwrap_or(usize::MAX)).map(Height)
    }

    /// Returns the first run with blocks at or above `from`, clipped to start no lower.
    fn run(&self, from: Height) -> Option<(Height, Height)> {
        let (first, last) = self.runs.iter().find(|(_, last)| *last >= from)?;
        Some((from.max(*first), *last))
    }

    fn extend_run(&mut self, height: Height) {
        let starts_run = self.new_run.take().is_some();
        match self.runs.back_mut() {
            Some((_, last)) if height <= *last => {}
            Some((_, last)) if !starts_run && height == last.next() => *last = height,
            Some(_) | None => self.begin_run(height, height),
        }
    }

    fn begin_run(&mut self, first: Height, last: Height) {
        if self.runs.len() == MAX_RUNS {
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
    fn memory_and_scan_distance_are_bounded() {
        let mut index = Index::with_capacity(8);
        let location = |height| Location { segment: Position(0), offset: height };
        for height in 1..=1000 {
            index.note(Height(height), location(height));
            assert!(index.locations.len() <= 8);
        }
        assert_eq!(index.newest(), Some(Height(1000)));
        assert_eq!(index.run(Height(0)), Some((Height(1), Height(1000))));
        index.note(Height(2000), location(2000));
        assert_eq!(index.run(Height(7)), Some((Height(7), Height(1000))));
        assert_eq!(index.run(Height(1001)), Some((Height(2000), Height(2000))));
        assert_eq!(index.run(Height(2001)), None);
        assert_eq!(index.stride, 128);
        for height in 128..=1000 {
            let known = height - height % 128;
            assert_eq!(index.before(Height(height)), Some(location(known)));
        }
        assert_eq!(index.before(Height(127)), None);
    }
}
