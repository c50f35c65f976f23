//! Summaries of a whole run whose size does not depend on its length: the height of every node and
//! the traffic at regular times, and the latencies of blocks.

use std::collections::VecDeque;

use bitcraps_protocol::block::BlockHash;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Round;

/// Maximum number of columns. When it is reached, their interval doubles.
const MAX_COLUMNS: usize = 1_024;

/// The interval between columns at the start, in microseconds.
const FIRST_INTERVAL_US: u64 = 250;

/// Maximum number of points in a series.
const MAX_POINTS: usize = 4_096;

/// Number of proposals that are remembered until their block is final.
const MAX_PROPOSALS: usize = 256;

/// Number of rolls that are kept from the start of a run.
const FIRST_ROLLS: usize = 6;

/// The state of the network at one time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Column {
    /// The final height of each node. Nodes beyond the end are at height 0.
    pub(crate) heights: Vec<u64>,
    /// The highest final height of the current branch.
    pub(crate) best: u64,
    /// Frames sent so far.
    pub(crate) sent: u64,
    /// Frames so far that were dropped or held back.
    pub(crate) undelivered: u64,
}

/// A latency, and the time at which the wait ended, in microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Point {
    pub(crate) at: u64,
    pub(crate) latency_us: u64,
}

/// Latencies in the order of time. A long series keeps the slowest of each `group` samples.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Series {
    pub(crate) points: Vec<Point>,
    pub(crate) group: u64,
    count: u64,
}

/// The summaries of a run.
#[derive(Clone, Debug)]
pub struct Overview {
    /// Column `i` is the state at `(i + 1) * interval_us`.
    pub(crate) columns: Vec<Column>,
    pub(crate) interval_us: u64,
    /// The state after the last event.
    pub(crate) current: Column,
    /// From the first vote for a block until it is final at the first node.
    pub(crate) blocks: Series,
    /// The time, the first node and the dice of the first settled rolls.
    pub(crate) first_rolls: Vec<(u64, u16, (u8, u8))>,
    last_settled: SortedMap<TableId, Round>,
    proposals: VecDeque<(BlockHash, u64)>,
}

impl Default for Overview {
    fn default() -> Self {
        Self {
            columns: Vec::new(),
            interval_us: FIRST_INTERVAL_US,
            current: Column::default(),
            blocks: Series::default(),
            first_rolls: Vec::new(),
            last_settled: SortedMap::new(),
            proposals: VecDeque::new(),
        }
    }
}

impl Overview {
    /// Adds the columns before `now`, and returns the current state for a change at that time.
    pub(crate) fn advance(&mut self, now: u64) -> &mut Column {
        while (self.columns.len() as u64 + 1) * self.interval_us < now {
            self.columns.push(self.current.clone());
            if self.columns.len() == MAX_COLUMNS {
                self.columns = self.columns.drain(..).skip(1).step_by(2).collect();
                self.interval_us *= 2;
            }
        }
        &mut self.current
    }

    /// Records the final height of a node.
    pub(super) fn reached(&mut self, now: u64, node: usize, height: u64) {
        let current = self.advance(now);
        if current.heights.len() <= node {
            current.heights.resize(node + 1, 0);
        }
        current.heights[node] = height;
        current.best = current.best.max(height);
    }

    /// Records a vote for a block. The first one is its proposal.
    pub(super) fn voted(&mut self, now: u64, block: BlockHash) {
        if self.proposals.iter().rev().any(|(known, _)| *known == block) {
            return;
        }
        if self.proposals.len() == MAX_PROPOSALS {
            self.proposals.pop_front();
        }
        self.proposals.push_back((block, now));
    }

    /// Records that a block is final at a node. Returns whether no node has reported it before.
    pub(super) fn finalized(
        &mut self,
        now: u64,
        node: usize,
        height: u64,
        block: BlockHash,
    ) -> bool {
        let is_new = height > self.current.best;
        if is_new
            && let Some((_, proposed)) = self.proposals.iter().find(|(known, _)| *known == block)
        {
            self.blocks.push(Point { at: now, latency_us: now.saturating_sub(*proposed) });
        }
        self.reached(now, node, height);
        is_new
    }

    /// Keeps the dice of a newly settled roll, if it is among the first.
    pub(super) fn keep_dice(&mut self, now: u64, node: usize, faces: (u8, u8)) {
        if self.first_rolls.len() < FIRST_ROLLS {
            self.first_rolls.push((now, node as u16, faces));
        }
    }

    /// Records that a roll is settled at a node. Returns whether no node has reported it before.
    pub(super) fn settle(&mut self, table: TableId, round: Round) -> bool {
        let is_new = self.last_settled.get(&table).is_none_or(|last| round > *last);
        if is_new {
            self.last_settled.insert(table, round);
        }
        is_new
    }
}

impl Default for Series {
    fn default() -> Self {
        Self { points: Vec::new(), group: 1, count: 0 }
    }
}

impl Series {
    pub(super) fn push(&mut self, point: Point) {
        let slower = |one: Point, other: Point| {
            if other.latency_us > one.latency_us { other } else { one }
        };
        let starts_group = self.count.is_multiple_of(self.group);
        self.count += 1;
        if let Some(last) = self.points.last_mut().filter(|_| !starts_group) {
            *last = slower(*last, point);
            return;
        }
        if self.points.len() == MAX_POINTS {
            self.points = self.points.chunks(2).map(|pair| slower(pair[0], pair[1])).collect();
            self.group *= 2;
        }
        self.points.push(point);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_of_a_long_run_are_bounded_and_keep_their_times() {
        let mut overview = Overview::default();
        for second in 1..=36_000 {
            overview.reached(second * 1_000_000, 1, second);
        }
        assert!((MAX_COLUMNS / 2..MAX_COLUMNS).contains(&overview.columns.len()));
        for (index, column) in overview.columns.iter().enumerate() {
            let second = (index as u64 + 1) * overview.interval_us / 1_000_000;
            assert_eq!(column.heights, [0, second]);
        }
    }

    #[test]
    fn a_long_series_keeps_its_spikes() {
        let mut series = Series::default();
        for at in 0..100_000 {
            series.push(Point { at, latency_us: if at % 30_001 == 7 { 900 } else { 10 } });
        }
        assert_eq!((series.group, series.points.len()), (32, 3_125));
        let spikes = series.points.iter().filter(|it| it.latency_us == 900).map(|it| it.at);
        assert_eq!(spikes.collect::<Vec<_>>(), [7, 30_008, 60_009, 90_010]);
    }
}
