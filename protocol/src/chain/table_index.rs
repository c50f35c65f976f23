//! Indexes of the open tables by id, timer and player, so that no block scans all of them. They are
//! derived from the finalized state and never serialised. A query adds the few tables that
//! unfinalized blocks have changed.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use super::TableId;
use super::overlay::Overlay;
use super::state::{StateKey, TableEntry};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::time::BlockTime;

/// A point in time or a height that a table waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// The time of a house roll.
    Deadline,
    /// The time at which the betting window ends.
    BettingEnds,
    /// The height that the betting window needs before a pending throw.
    WindowHeight,
}

/// The indexes of a finalized state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct TableIndex {
    /// In ascending order.
    open: Vec<TableId>,
    /// One set for each [`Timer`].
    timers: [SortedSet<(u64, TableId)>; 3],
    /// Every table's owner and the players who hold its seats.
    users: SortedSet<(PeerId, TableId)>,
}

impl Timer {
    pub(super) const ALL: [Self; 3] = [Self::Deadline, Self::BettingEnds, Self::WindowHeight];

    /// Its value at a table; `None` if it is not running.
    pub(super) fn of(self, entry: &TableEntry) -> Option<u64> {
        #[cfg(test)]
        super::tests::count_timer();
        match self {
            Self::Deadline => entry.table.deadline().map(|time| time.0),
            Self::BettingEnds => entry.table.betting_until().map(|until| until.time.0),
            Self::WindowHeight => entry.table.window_height().map(|height| height.0),
        }
    }
}

impl TableIndex {
    /// Records that a table was opened, changed or closed.
    pub(super) fn update(
        &mut self,
        id: TableId,
        before: Option<&TableEntry>,
        after: Option<&TableEntry>,
    ) {
        set_open(&mut self.open, id, after.is_some());
        for (timer, running) in Timer::ALL.into_iter().zip(&mut self.timers) {
            let [before, after] = [before, after].map(|entry| timer.of(entry?));
            if before != after {
                if let Some(at) = before {
                    running.remove(&(at, id));
                }
                running.extend(after.map(|at| (at, id)));
            }
        }
        if !users(before).eq(users(after)) {
            for peer in users(before) {
                self.users.remove(&(peer, id));
            }
            self.users.extend(users(after).map(|peer| (peer, id)));
        }
    }

    /// The tables that `peer` owns or has a seat at.
    pub(super) fn tables_of(&self, peer: PeerId) -> impl Iterator<Item = TableId> {
        self.users.range((peer, TableId(0))..=(peer, TableId(u32::MAX))).map(|(_, id)| *id)
    }
}

impl<'a> Overlay<'a> {
    /// The ids of all open tables, in ascending order.
    pub(super) fn table_ids(&self) -> Cow<'a, [TableId]> {
        let mut open = Cow::Borrowed(self.base.table_index().open.as_slice());
        for (id, entry) in self.changed_tables() {
            if open.binary_search(&id).is_ok() != entry.is_some() {
                set_open(open.to_mut(), id, entry.is_some());
            }
        }
        open
    }

    /// The tables at which `timer` is at least `from`, with its value, earliest first.
    pub(super) fn timers(&self, timer: Timer, from: u64) -> impl Iterator<Item = (u64, TableId)> {
        let mut changed = SortedSet::new();
        for (id, entry) in self.changed_tables() {
            let at = entry.and_then(|entry| timer.of(entry)).filter(|at| *at >= from);
            changed.extend(at.map(|at| (at, id)));
        }
        let finalized = self.base.table_index().timers[timer as usize].range((from, TableId(0))..);
        let unchanged = finalized.copied().filter(|(_, id)| !self.has_changed(*id, usize::MAX));
        let (mut changed, mut unchanged) = (changed.into_iter().peekable(), unchanged.peekable());
        core::iter::from_fn(move || {
            let other = unchanged.peek().copied();
            changed
                .next_if(|next| other.is_none_or(|other| *next < other))
                .or_else(|| unchanged.next())
        })
    }

    /// The tables whose deadline is at `time` or before, and one with the next deadline after it.
    pub(super) fn tables_by_deadline(&self, time: BlockTime) -> SortedMap<TableId, &'a TableEntry> {
        let mut tables = SortedMap::new();
        for (deadline, id) in self.timers(Timer::Deadline, 0) {
            tables.extend(self.table(id).map(|entry| (id, entry)));
            if deadline > time.0 {
                break;
            }
        }
        tables
    }

    /// The latest state of each table that the deltas have changed; `None` if it is closed.
    pub(super) fn changed_tables(&self) -> impl Iterator<Item = (TableId, Option<&'a TableEntry>)> {
        self.deltas.iter().copied().enumerate().flat_map(move |(newer, delta)| {
            delta.tables().filter(move |(id, _)| !self.has_changed(*id, newer))
        })
    }

    /// Whether any of the `newest` deltas changes this table.
    fn has_changed(&self, id: TableId, newest: usize) -> bool {
        self.deltas
            .iter()
            .take(newest)
            .any(|delta| delta.entries.contains_key(&StateKey::Table(id)))
    }
}

fn set_open(open: &mut Vec<TableId>, id: TableId, is_open: bool) {
    match (open.binary_search(&id), is_open) {
        (Err(at), true) => open.insert(at, id),
        (Ok(at), false) => {
            open.remove(at);
        }
        (Ok(_), true) | (Err(_), false) => {}
    }
}

fn users(entry: Option<&TableEntry>) -> impl Iterator<Item = PeerId> {
    let seats = entry.map_or(&[][..], |entry| entry.table.seats());
    seats.iter().map(|seat| PeerId(seat.player.0)).chain(entry.map(|entry| entry.owner))
}
