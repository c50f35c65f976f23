//! Buffers the rows that blocks add or change, and writes each table in key order.
//!
//! Consecutive transactions touch unrelated pages of the database. Sorted, a batch reads and writes
//! each page once, however small the database's cache is. Books and active sessions stay cached
//! between batches.

use std::collections::HashMap;
use std::collections::hash_map::Entry as Slot;
use std::ops::Range;

use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::wire::encode;
use redb::{ReadableTable as _, ReadableTableMetadata as _, Table, WriteTransaction};

use super::HistoryError;
use super::entry::{Book, Entry, Owner, Session};
use super::store::{AT_TABLES, BOOKS, ENTRIES, SEATS, SESSIONS, stored};

/// The number of buffered entries at which they are written: about 16 MB.
pub(super) const MAX_ENTRIES: usize = 1 << 17;
/// The number of cached books or seats, of about 150 bytes each, above which they are all dropped.
const MAX_CACHED: usize = 112_000;

/// A table's number and a book's id.
pub(super) type Seat = (u32, u32);

/// Books and seats as the database has them. It must be dropped if a batch fails.
#[derive(Default)]
pub(super) struct RowCache {
    books: HashMap<Owner, Cached<Book>>,
    /// The number and content of each seat's active session, if it has one.
    seats: HashMap<Seat, Option<(u64, Cached<Session>)>>,
}

struct Cached<T> {
    row: T,
    is_dirty: bool,
}

/// The tables of books, entries and sessions, with the changes that are not written yet.
pub(super) struct RowBuffer<'t> {
    books: Table<'t, &'static [u8], &'static [u8]>,
    entries: Table<'t, (u32, u64), &'static [u8]>,
    at_tables: Table<'t, (u32, u32, u64), ()>,
    sessions: Table<'t, (u32, u64), &'static [u8]>,
    seats: Table<'t, Seat, u64>,
    cache: &'t mut RowCache,
    /// The id of the next new book.
    next_book: u64,
    dirty_books: Vec<Owner>,
    dirty_seats: Vec<Seat>,
    /// The keys of new entries, and their places in `encoded`.
    new_entries: Vec<((u32, u64), Range<usize>)>,
    encoded: Vec<u8>,
    new_at_tables: Vec<(u32, u32, u64)>,
}

impl<'t> RowBuffer<'t> {
    pub(super) fn open(
        writing: &'t WriteTransaction,
        cache: &'t mut RowCache,
    ) -> Result<Self, HistoryError> {
        let books = writing.open_table(BOOKS)?;
        Ok(Self {
            next_book: books.len()?,
            books,
            entries: writing.open_table(ENTRIES)?,
            at_tables: writing.open_table(AT_TABLES)?,
            sessions: writing.open_table(SESSIONS)?,
            seats: writing.open_table(SEATS)?,
            cache,
            dirty_books: Vec::new(),
            dirty_seats: Vec::new(),
            new_entries: Vec::new(),
            encoded: Vec::new(),
            new_at_tables: Vec::new(),
        })
    }

    /// Returns the number of entries that are not written yet.
    pub(super) const fn entries(&self) -> usize {
        self.new_entries.len()
    }

    /// Adds the entry with this number to the book with this id.
    pub(super) fn add_entry(&mut self, id: u32, number: u64, entry: &Entry) {
        let start = self.encoded.len();
        self.encoded.extend_from_slice(&encode(entry));
        self.new_entries.push(((id, number), start..self.encoded.len()));
        if entry.table > 0 {
            self.new_at_tables.push((id, entry.table, number));
        }
    }

    /// Returns the book of `owner`, creating it if needed.
    pub(super) fn book(&mut self, owner: Owner) -> Result<&mut Book, HistoryError> {
        let cached = match self.cache.books.entry(owner) {
            Slot::Occupied(slot) => slot.into_mut(),
            Slot::Vacant(slot) => {
                let row = match self.books.get(&*owner.key())? {
                    Some(bytes) => stored(bytes.value())?,
                    None => {
                        let id = u32::try_from(self.next_book)
                            .map_err(|_| HistoryError::Damaged("there are too many books"))?;
                        self.next_book += 1;
                        Book { id, balance: Chips::ZERO, entries: 0, sessions: 0, table: None }
                    }
                };
                slot.insert(Cached { row, is_dirty: false })
            }
        };
        if !std::mem::replace(&mut cached.is_dirty, true) {
            self.dirty_books.push(owner);
        }
        Ok(&mut cached.row)
    }

    /// Returns the numbers of all tables whose banks have a book.
    pub(super) fn banks(&mut self) -> Result<Vec<u32>, HistoryError> {
        self.flush()?;
        let mut banks = Vec::new();
        for book in self.books.range(&[1][..]..)? {
            banks.extend(Owner::bank(book?.0.value()));
        }
        Ok(banks)
    }

    /// Returns the seats with an active session, from `first` to `last`.
    pub(super) fn seats(&self, first: Seat, last: Seat) -> Result<Vec<Seat>, HistoryError> {
        self.seats.range(first..=last)?.map(|seat| Ok(seat?.0.value())).collect()
    }

    /// Returns the number and content of a seat's active session, if it has one.
    pub(super) fn session(
        &mut self,
        seat: Seat,
    ) -> Result<Option<(u64, &mut Session)>, HistoryError> {
        let active = match self.cache.seats.entry(seat) {
            Slot::Occupied(slot) => slot.into_mut(),
            Slot::Vacant(slot) => slot.insert(match self.seats.get(seat)?.map(|it| it.value()) {
                None => None,
                Some(number) => {
                    let bytes = self.sessions.get((seat.1, number))?;
                    let bytes =
                        bytes.ok_or(HistoryError::Damaged("a seat's session is missing"))?;
                    Some((number, Cached { row: stored(bytes.value())?, is_dirty: false }))
                }
            }),
        };
        let Some((number, cached)) = active else { return Ok(None) };
        if !std::mem::replace(&mut cached.is_dirty, true) {
            self.dirty_seats.push(seat);
        }
        Ok(Some((*number, &mut cached.row)))
    }

    /// Starts a session at a free seat.
    pub(super) fn take_seat(
        &mut self,
        seat: Seat,
        number: u64,
        session: Session,
    ) -> Result<(), HistoryError> {
        self.seats.insert(seat, number)?;
        self.cache.seats.insert(seat, Some((number, Cached { row: session, is_dirty: true })));
        self.dirty_seats.push(seat);
        Ok(())
    }

    /// Ends the active session at a seat, if there is one, at `time`.
    pub(super) fn free_seat(&mut self, seat: Seat, time: u64) -> Result<(), HistoryError> {
        if let Some((number, session)) = self.session(seat)? {
            let ended = Session { ended: Some(time), up: Chips::ZERO, ..*session };
            self.sessions.insert((seat.1, number), &*encode(&ended))?;
            self.seats.remove(seat)?;
        }
        self.cache.seats.remove(&seat);
        Ok(())
    }

    /// Writes all changes.
    pub(super) fn flush(&mut self) -> Result<(), HistoryError> {
        self.new_entries.sort_unstable_by_key(|(key, _)| *key);
        for (key, place) in self.new_entries.drain(..) {
            self.entries.insert(key, &self.encoded[place])?;
        }
        self.encoded.clear();
        self.new_at_tables.sort_unstable();
        for key in self.new_at_tables.drain(..) {
            self.at_tables.insert(key, ())?;
        }
        self.dirty_books.sort_unstable();
        for owner in self.dirty_books.drain(..) {
            let cached = self.cache.books.get_mut(&owner).expect("dirty books stay cached");
            cached.is_dirty = false;
            self.books.insert(&*owner.key(), &*encode(&cached.row))?;
        }
        self.dirty_seats.sort_unstable_by_key(|(_, book)| *book);
        for seat in self.dirty_seats.drain(..) {
            if let Some(Some((number, cached))) = self.cache.seats.get_mut(&seat) {
                cached.is_dirty = false;
                self.sessions.insert((seat.1, *number), &*encode(&cached.row))?;
            }
        }
        if self.cache.books.len().max(self.cache.seats.len()) > MAX_CACHED {
            *self.cache = RowCache::default();
        }
        Ok(())
    }
}
