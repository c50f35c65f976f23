//! What a player has won and lost at one table, followed from a height on.

use bitcraps_protocol::identity::PeerId;
use redb::ReadableTable as _;

use super::entry::{Entry, Owner};
use super::pages::{book, first_since};
use super::store::{AT_TABLES, ENTRIES, stored};
use super::{History, HistoryError};

/// How far a player was followed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Played {
    /// The number of the first entry that is not counted yet; 0 before the first look.
    next: u64,
    /// What playing has added to the account, or taken from it. Stakes on the table count as taken.
    pub change: i128,
}

impl Played {
    /// A player with these stakes on the table, which count as taken.
    pub fn with_stakes(up: u64) -> Self {
        Self { next: 0, change: -i128::from(up) }
    }
}

impl History {
    /// Adds to `played` what happened since, of all after the block at `since`. Returns the height up to
    /// which that is complete.
    pub fn follow_play(
        &self,
        player: PeerId,
        table: u32,
        since: u64,
        played: &mut Played,
    ) -> Result<u64, HistoryError> {
        let Some(facts) = self.store.facts()? else { return Ok(0) };
        self.store.read(|reading| {
            let Some(book) = book(reading, Owner::Account(player))? else { return Ok(()) };
            let entries = reading.open_table(ENTRIES)?;
            let entry = |number: u64| -> Result<Entry, HistoryError> {
                let found = entries.get((book.id, number))?;
                stored(found.ok_or(HistoryError::Damaged("an entry is missing"))?.value())
            };
            let mut now = *played;
            if now.next == 0 {
                now.next = first_since(book.entries, |number| Ok(entry(number)?.height > since))?;
            }
            let at_tables = reading.open_table(AT_TABLES)?;
            for found in at_tables.range((book.id, table, now.next)..=(book.id, table, u64::MAX))? {
                let Entry { change, what, .. } = entry(found?.0.value().2)?;
                now.change += if what.is_play() { change } else { 0 };
            }
            now.next = book.entries + 1;
            *played = now;
            Ok(())
        })?;
        Ok(facts.height)
    }
}
