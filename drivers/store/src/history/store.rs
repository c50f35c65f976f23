//! The file in which history is kept: which tables it has, and how it is opened.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{PoisonError, RwLock};

use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::wire::{decode, encode};
use redb::{
    Database, Durability, ReadTransaction, ReadableDatabase as _, ReadableTable as _,
    TableDefinition,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::HistoryError;
use super::books::Pen;

/// The file's name in the data directory.
pub(super) const FILE: &str = "history.redb";

/// The version of what is stored, [`BetResult`](bitcraps_protocol::craps::BetResult) included. A
/// file of another one is replaced.
const VERSION: u32 = 1;

/// Bytes of the file that are kept in memory; the operating system caches the rest.
const CACHE_BYTES: usize = 2 << 20;

/// [`Facts`].
const FACTS: TableDefinition<'_, (), &[u8]> = TableDefinition::new("facts");
/// [`Book`](super::entry::Book)s by their owners.
pub(super) const BOOKS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("books");
/// [`Entry`](super::entry::Entry)s by book and number.
pub(super) const ENTRIES: TableDefinition<'_, (u32, u64), &[u8]> = TableDefinition::new("entries");
/// The numbers of a book's entries at one table: book, table, number.
pub(super) const AT_TABLES: TableDefinition<'_, (u32, u32, u64), ()> =
    TableDefinition::new("at tables");
/// [`Session`](super::entry::Session)s by book and number.
pub(super) const SESSIONS: TableDefinition<'_, (u32, u64), &[u8]> =
    TableDefinition::new("sessions");
/// The sessions that go on, by table and book.
pub(super) const SEATS: TableDefinition<'_, (u32, u32), u64> = TableDefinition::new("seats");
/// The heights of the blocks in which dice were thrown, by table and round.
pub(super) const ROLLS: TableDefinition<'_, (u32, u64), u64> = TableDefinition::new("rolls");
/// The positions in the journal at which a replay can begin, by height.
pub(super) const CHECKPOINTS: TableDefinition<'_, u64, u64> = TableDefinition::new("checkpoints");

/// How far history reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Facts {
    version: u32,
    network: NetworkId,
    /// The height of the first state: genesis, or that after the blocks which are not here.
    pub begins: u64,
    /// The time of that state, in Unix milliseconds.
    pub since: u64,
    /// Whether that state was fetched from other nodes, so that earlier blocks were never here.
    pub fetched: bool,
    /// The height of the newest block that history has.
    pub height: u64,
}

impl Facts {
    pub(super) fn new(network: NetworkId, begins: u64, since: u64, fetched: bool) -> Self {
        Self { version: VERSION, network, begins, since, fetched, height: begins }
    }
}

/// The open file. It is closed while others may still hold the store, so that the next process or
/// node can open it.
pub(super) struct Store {
    path: PathBuf,
    network: NetworkId,
    database: RwLock<Option<Database>>,
}

impl Store {
    /// The file in `data_dir`, which is not open yet.
    pub(super) fn new(data_dir: &Path, network: NetworkId) -> Self {
        Self { path: data_dir.join(FILE), network, database: RwLock::new(None) }
    }

    /// Opens the file. A damaged one, or one of another version or network, is replaced by an empty
    /// one.
    pub(super) fn open(&self) -> Result<(), HistoryError> {
        match self.try_open() {
            Err(error) if error.is_damage() => self.replace(&error),
            opened => opened,
        }
    }

    /// Begins anew because of `why`.
    pub(super) fn replace(&self, why: &HistoryError) -> Result<(), HistoryError> {
        tracing::warn!(%why, "the file of the history is derived from the blocks again; nothing to do");
        self.close();
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
            Ok(()) | Err(_) => self.try_open(),
        }
    }

    fn try_open(&self) -> Result<(), HistoryError> {
        // Created here, so that only the owner can read it.
        let file = crate::files::private().read(true).write(true).create(true).open(&self.path)?;
        drop(file);
        let database = Database::builder().set_cache_size(CACHE_BYTES).create(&self.path)?;
        *self.database.write().unwrap_or_else(PoisonError::into_inner) = Some(database);
        let facts = self.facts()?;
        match facts {
            Some(facts) if facts.version != VERSION || facts.network != self.network => {
                self.close();
                Err(HistoryError::Damaged("it is of another version or network"))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Closes the file. Whoever still reads finds no history.
    pub(super) fn close(&self) {
        drop(self.database.write().unwrap_or_else(PoisonError::into_inner).take());
    }

    /// How far history reaches; `None` before its first state.
    pub(super) fn facts(&self) -> Result<Option<Facts>, HistoryError> {
        self.read(|reading| match reading.open_table(FACTS) {
            Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
            table => table?.get(())?.map(|bytes| stored(bytes.value())).transpose(),
        })
    }

    /// Reads one consistent state of the file.
    pub(super) fn read<T>(
        &self,
        read: impl FnOnce(&ReadTransaction) -> Result<T, HistoryError>,
    ) -> Result<T, HistoryError> {
        let database = self.database.read().unwrap_or_else(PoisonError::into_inner);
        read(&database.as_ref().ok_or(HistoryError::Closed)?.begin_read()?)
    }

    /// Writes all of a batch or nothing. What is not `durable` may be lost in a crash, up to the
    /// last batch that was; it is then derived again.
    pub(super) fn write<T>(
        &self,
        durable: bool,
        write: impl FnOnce(&mut Pen<'_>) -> Result<T, HistoryError>,
    ) -> Result<T, HistoryError> {
        let database = self.database.read().unwrap_or_else(PoisonError::into_inner);
        let mut writing = database.as_ref().ok_or(HistoryError::Closed)?.begin_write()?;
        let durability = if durable { Durability::Immediate } else { Durability::None };
        writing.set_durability(durability)?;
        // After a crash the file is not read as a whole.
        writing.set_quick_repair(durable);
        let mut pen = Pen::open(&writing)?;
        let written = write(&mut pen)?;
        let facts = pen.finish()?;
        if let Some(facts) = facts {
            writing.open_table(FACTS)?.insert((), &*encode(&facts))?;
        }
        writing.commit()?;
        Ok(written)
    }

    pub(super) const fn network(&self) -> NetworkId {
        self.network
    }
}

/// Reads a stored value.
pub(super) fn stored<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<T, HistoryError> {
    decode(bytes, bytes.len()).map_err(|_| HistoryError::Damaged("a value cannot be read"))
}
