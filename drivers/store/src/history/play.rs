//! Tracks a player's net result at one table from a given height.

use bitcraps_protocol::identity::PeerId;
use redb::ReadableTable as _;

use super::entry::{Entry, Owner};
use super::pages::{book, first_since};
use super::store::{AT_TABLES, ENTRIES, stored};
use super::{History, HistoryError};

/// A player's running result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Played {
    /// The number of the first uncounted entry, or 0 before the first update.
    next: u64,
    /// The net change in balance from play. Stakes on the table count as spent.
    pub change: i128,
    /// The height of the newest counted block. No block is counted twice, so a rebuild of the index
    /// does not affect `change`.
    pub height: u64,
    /// Set when an update skips blocks that the index lacks. The caller clears it.
    pub has_gap: bool,
    /// The number of rebuilds when `next` was set. A rebuild may renumber the entries.
    rebuilds: u32,
}

impl Played {
    /// Starts with `up` chips on the table, which count as spent.
    pub fn with_stakes(up: u64) -> Self {
        Self::resume(0, -i128::from(up))
    }

    /// Continues a count that was `change` after the block at `height`.
    pub fn resume(height: u64, change: i128) -> Self {
        Self { change, height, ..Self::default() }
    }
}

impl History {
    /// Adds to `played` the uncounted entries after the block at `since`. Returns the height up to
    /// which it is complete.
    pub fn follow_play(
        &self,
        player: PeerId,
        table: u32,
        since: u64,
        played: &mut Played,
    ) -> Result<u64, HistoryError> {
        let (since, rebuilds) = (since.max(played.height), self.store.rebuilds());
        let Some(facts) = self.store.facts()? else { return Ok(0) };
        self.store.read(|reading| {
            if self.store.rebuilds() != rebuilds {
                // `facts` may describe the replaced file.
                return Ok(0);
            }
            let mut now = Played {
                next: if played.rebuilds == rebuilds { played.next } else { 0 },
                change: played.change,
                height: since.max(facts.height),
                has_gap: played.has_gap || facts.begins > since,
                rebuilds,
            };
            let Some(book) = book(reading, Owner::Account(player))? else {
                *played = now;
                return Ok(facts.height);
            };
            let entries = reading.open_table(ENTRIES)?;
            let entry = |number: u64| -> Result<Entry, HistoryError> {
                let found = entries.get((book.id, number))?;
                stored(found.ok_or(HistoryError::Damaged("an entry is missing"))?.value())
            };
            if now.next == 0 {
                now.next = first_since(book.entries, |number| Ok(entry(number)?.height > since))?;
            }
            let at_tables = reading.open_table(AT_TABLES)?;
            let uncounted = (book.id, table, now.next)..=(book.id, table, u64::MAX);
            now.next = book.entries + 1;
            for found in at_tables.range(uncounted)? {
                let number = found?.0.value().2;
                let Entry { change, what, height, .. } = entry(number)?;
                // The index may have advanced since `facts` was read.
                if height > facts.height {
                    now.next = number;
                    break;
                }
                // An earlier call may have found the index still short of `since`.
                now.change += if what.is_play() && height > since { change } else { 0 };
            }
            *played = now;
            Ok(facts.height)
        })
    }
}
