//! Reads parts of a book. Only what is returned is read, and a few entries to find where it begins.

use std::collections::{BTreeMap, BTreeSet};

use redb::{ReadTransaction, ReadableTable, TableError};

use super::entry::{Book, Entry, Owner, Session};
use super::store::{AT_TABLES, BOOKS, ENTRIES, Facts, SESSIONS, stored};
use super::{History, HistoryError};

/// Bytes of stored entries after which a page ends. In JSON they are some ten times as long.
const PAGE_BYTES: usize = 512 * 1024;

/// Which entries of a book are wanted.
#[derive(Clone, Copy, Debug)]
pub struct Scope {
    pub owner: Owner,
    /// Only those at this table.
    pub table: Option<u32>,
    /// At most so many of the newest.
    pub last: usize,
    /// Only from this time on, in Unix milliseconds.
    pub since: u64,
}

/// Entries of a book, oldest first.
#[derive(Debug, Default)]
pub struct Page {
    /// How far history reaches; `None` before its first block.
    pub facts: Option<Facts>,
    /// The owner's book, if anything ever happened.
    pub book: Option<Book>,
    pub entries: Vec<Entry>,
    /// Whether there are earlier ones within the wanted time.
    pub has_more: bool,
    /// The sessions to which the entries belong, oldest first.
    pub sessions: Vec<Session>,
    /// The names of the tables in them.
    pub names: BTreeMap<u32, String>,
}

impl History {
    /// Reads the newest entries in `scope`.
    pub fn page(&self, scope: Scope) -> Result<Page, HistoryError> {
        let facts = self.store.facts()?;
        if facts.is_none() {
            return Ok(Page::default());
        }
        self.store.read(|reading| {
            let Some(book) = book(reading, scope.owner)? else {
                return Ok(Page { facts, ..Page::default() });
            };
            let mut page = Page { facts, book: Some(book.clone()), ..Page::default() };
            page.read(reading, &book, scope)?;
            Ok(page)
        })
    }

    /// Whose table this is or was.
    pub fn owner_of(
        &self,
        table: u32,
    ) -> Result<Option<bitcraps_protocol::identity::PeerId>, HistoryError> {
        if self.store.facts()?.is_none() {
            return Ok(None);
        }
        let bank = self.store.read(|reading| book(reading, Owner::Bank(table)))?;
        Ok(bank.and_then(|bank| bank.table).map(|(owner, _)| owner))
    }
}

impl Page {
    fn read(
        &mut self,
        reading: &ReadTransaction,
        book: &Book,
        scope: Scope,
    ) -> Result<(), HistoryError> {
        let entries = reading.open_table(ENTRIES)?;
        let entry = |number: u64| -> Result<(usize, Entry), HistoryError> {
            let found = entries.get((book.id, number))?;
            let found = found.ok_or(HistoryError::Damaged("an entry is missing"))?;
            Ok((found.value().len(), stored(found.value())?))
        };
        let first = match scope.since {
            0 => 1,
            since => first_since(book.entries, |number| Ok(entry(number)?.1.time >= since))?,
        };
        let mut bytes = 0;
        let mut take = |number: u64, page: &mut Self| -> Result<bool, HistoryError> {
            page.has_more = page.entries.len() == scope.last || bytes > PAGE_BYTES;
            if !page.has_more {
                let (size, entry) = entry(number)?;
                bytes += size;
                page.entries.push(entry);
            }
            Ok(!page.has_more)
        };
        match scope.table {
            None => {
                for number in (first..=book.entries).rev() {
                    if !take(number, self)? {
                        break;
                    }
                }
            }
            Some(table) => {
                let at_tables = reading.open_table(AT_TABLES)?;
                let range = (book.id, table, first)..=(book.id, table, u64::MAX);
                for found in at_tables.range(range)?.rev() {
                    if !take(found?.0.value().2, self)? {
                        break;
                    }
                }
            }
        }
        self.entries.reverse();
        self.read_sessions(reading, book)?;
        self.read_names(reading)
    }

    fn read_sessions(
        &mut self,
        reading: &ReadTransaction,
        book: &Book,
    ) -> Result<(), HistoryError> {
        let wanted: BTreeSet<u64> = self.entries.iter().map(|entry| entry.session).collect();
        let sessions = reading.open_table(SESSIONS)?;
        for number in wanted.into_iter().filter(|number| *number > 0) {
            let session = sessions.get((book.id, number))?;
            let session = session.ok_or(HistoryError::Damaged("a session is missing"))?;
            self.sessions.push(stored(session.value())?);
        }
        Ok(())
    }

    fn read_names(&mut self, reading: &ReadTransaction) -> Result<(), HistoryError> {
        let tables: BTreeSet<u32> = self.entries.iter().map(|entry| entry.table).collect();
        for table in tables.into_iter().filter(|table| *table > 0) {
            let name = book(reading, Owner::Bank(table))?.and_then(|bank| bank.table);
            self.names.extend(name.map(|(_, name)| (table, name)));
        }
        Ok(())
    }
}

pub(super) fn book(reading: &ReadTransaction, owner: Owner) -> Result<Option<Book>, HistoryError> {
    let books = match reading.open_table(BOOKS) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(None),
        books => books?,
    };
    let found = books.get(&*owner.key())?;
    found.map(|bytes| stored(bytes.value())).transpose()
}

/// The first of `count` numbers, from 1 on, for which `is_late` holds, as it then does for all
/// later ones; `count` + 1 if there is none.
pub(super) fn first_since(
    count: u64,
    is_late: impl Fn(u64) -> Result<bool, HistoryError>,
) -> Result<u64, HistoryError> {
    let (mut low, mut high) = (1, count + 1);
    while low < high {
        let middle = low + (high - low) / 2;
        if is_late(middle)? { high = middle } else { low = middle + 1 }
    }
    Ok(low)
}
