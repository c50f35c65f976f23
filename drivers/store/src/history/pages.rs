//! Paged reads of a book. Reads only the returned entries, plus a binary search for the first.

use bitcraps_protocol::chain::State;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use redb::{ReadOnlyTable, ReadTransaction, ReadableTable, TableError};

use super::entry::{Book, Entry, Owner, Session};
use super::store::{AT_TABLES, BOOKS, Coverage, ENTRIES, SESSIONS, stored};
use super::{History, HistoryError};

/// The page size limit, in bytes of stored entries. Their JSON is about ten times as large.
const PAGE_BYTES: usize = 512 * 1024;

/// The maximum number of entries in a page that is read forwards.
const PAGE_ENTRIES: usize = if cfg!(test) { 4 } else { 1000 };

/// A query for entries of a book.
#[derive(Clone, Copy, Debug)]
pub struct Scope {
    pub owner: Owner,
    /// Restricts the entries to this table.
    pub table: Option<u32>,
    /// The maximum number of entries, counted from the newest.
    pub last: usize,
    /// The earliest time, in Unix milliseconds.
    pub since: u64,
}

/// Entries of a book, oldest first.
#[derive(Debug, Default)]
pub struct Page {
    /// The indexed range, or `None` before the first block.
    pub facts: Option<Coverage>,
    /// The owner's book, if there is one.
    pub book: Option<Book>,
    pub entries: Vec<Entry>,
    /// Whether the time range has earlier entries.
    pub has_more: bool,
    /// The sessions to which the entries belong, oldest first.
    pub sessions: Vec<Session>,
    /// The names of the tables that the entries refer to.
    pub names: SortedMap<u32, String>,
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

    /// Returns whether every account's book ends with its balance in `state`.
    pub(super) fn has_balances_of(&self, state: &State) -> Result<bool, HistoryError> {
        self.store.read(|reading| {
            for (peer, account) in state.accounts() {
                let book = book(reading, Owner::Account(peer))?;
                if book.map_or(0, |book| book.balance.0) != account.balance.0 {
                    return Ok(false);
                }
            }
            Ok(true)
        })
    }

    /// Reads the oldest entries in `scope` from number `from` on. Also returns the number at which
    /// the next page starts, if there is one.
    pub fn page_from(&self, scope: Scope, from: u64) -> Result<(Page, Option<u64>), HistoryError> {
        let facts = self.store.facts()?;
        if facts.is_none() {
            return Ok((Page::default(), None));
        }
        self.store.read(|reading| {
            let Some(book) = book(reading, scope.owner)? else {
                return Ok((Page { facts, ..Page::default() }, None));
            };
            let mut page = Page { facts, book: Some(book.clone()), ..Page::default() };
            let next = page.read_from(reading, &book, scope, from)?;
            Ok((page, next))
        })
    }

    /// Returns the owner of a table, open or closed.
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
        let (entries, at_tables) = (reading.open_table(ENTRIES)?, reading.open_table(AT_TABLES)?);
        let first = first_in(&entries, book, scope)?;
        let mut bytes = 0;
        for number in numbers(&at_tables, book, scope, first)?.rev() {
            self.has_more = self.entries.len() == scope.last || bytes > PAGE_BYTES;
            if self.has_more {
                break;
            }
            let (size, entry) = entry(&entries, book, number?)?;
            bytes += size;
            self.entries.push(entry);
        }
        self.entries.reverse();
        self.read_sessions(reading, book)?;
        self.read_names(reading)
    }

    fn read_from(
        &mut self,
        reading: &ReadTransaction,
        book: &Book,
        scope: Scope,
        from: u64,
    ) -> Result<Option<u64>, HistoryError> {
        let (entries, at_tables) = (reading.open_table(ENTRIES)?, reading.open_table(AT_TABLES)?);
        let mut first = first_in(&entries, book, scope)?.max(from);
        if (scope.last as u64) < book.entries
            && let Some(omitted) = numbers(&at_tables, book, scope, first)?.nth_back(scope.last)
        {
            (first, self.has_more) = (omitted? + 1, true);
        }
        let (mut bytes, mut next) = (0, None);
        for number in numbers(&at_tables, book, scope, first)? {
            if self.entries.len() == PAGE_ENTRIES || bytes > PAGE_BYTES {
                next = Some(number?);
                break;
            }
            let (size, entry) = entry(&entries, book, number?)?;
            bytes += size;
            self.entries.push(entry);
        }
        self.read_sessions(reading, book)?;
        self.read_names(reading)?;
        Ok(next)
    }

    fn read_sessions(
        &mut self,
        reading: &ReadTransaction,
        book: &Book,
    ) -> Result<(), HistoryError> {
        let wanted: SortedSet<u64> = self.entries.iter().map(|entry| entry.session).collect();
        let sessions = reading.open_table(SESSIONS)?;
        for number in wanted.into_iter().filter(|number| *number > 0) {
            let session = sessions.get((book.id, number))?;
            let session = session.ok_or(HistoryError::Damaged("a session is missing"))?;
            self.sessions.push(stored(session.value())?);
        }
        Ok(())
    }

    fn read_names(&mut self, reading: &ReadTransaction) -> Result<(), HistoryError> {
        let tables: SortedSet<u32> = self.entries.iter().map(|entry| entry.table).collect();
        for table in tables.into_iter().filter(|table| *table > 0) {
            let name = book(reading, Owner::Bank(table))?.and_then(|bank| bank.table);
            self.names.extend(name.map(|(_, name)| (table, name)));
        }
        Ok(())
    }
}

pub(super) type Entries = ReadOnlyTable<(u32, u64), &'static [u8]>;
type Numbers<'a> = Box<dyn DoubleEndedIterator<Item = Result<u64, HistoryError>> + 'a>;

/// Returns an entry and its stored size.
pub(super) fn entry(
    entries: &Entries,
    book: &Book,
    number: u64,
) -> Result<(usize, Entry), HistoryError> {
    let found = entries.get((book.id, number))?;
    let found = found.ok_or(HistoryError::Damaged("an entry is missing"))?;
    Ok((found.value().len(), stored(found.value())?))
}

/// Returns the number of the first entry in the time range of `scope`.
fn first_in(entries: &Entries, book: &Book, scope: Scope) -> Result<u64, HistoryError> {
    match scope.since {
        0 => Ok(1),
        since => first_since(book.entries, |it| Ok(entry(entries, book, it)?.1.time >= since)),
    }
}

/// Returns the numbers, from `first` on, of the entries at the table of `scope`, or of all.
fn numbers<'a>(
    at_tables: &'a ReadOnlyTable<(u32, u32, u64), ()>,
    book: &Book,
    scope: Scope,
    first: u64,
) -> Result<Numbers<'a>, HistoryError> {
    let Some(table) = scope.table else { return Ok(Box::new((first..=book.entries).map(Ok))) };
    let range = (book.id, table, first)..=(book.id, table, u64::MAX);
    let found = at_tables.range(range)?;
    Ok(Box::new(found.map(|found| Ok(found?.0.value().2))))
}

pub(super) fn book(reading: &ReadTransaction, owner: Owner) -> Result<Option<Book>, HistoryError> {
    let books = match reading.open_table(BOOKS) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(None),
        books => books?,
    };
    let found = books.get(&*owner.key())?;
    found.map(|bytes| stored(bytes.value())).transpose()
}

/// Returns the first number in `1..=count` for which the monotonic predicate `is_late` holds, or
/// `count + 1` if there is none.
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
