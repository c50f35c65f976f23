//! The history database: its schema and lifecycle.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, PoisonError, RwLock};
use std::{fs, io};

use bitcraps_protocol::block::BlockHash;
use bitcraps_protocol::identity::NetworkId;
use bitcraps_protocol::wire::{decode, encode};
use redb::{
    Database, Durability, ReadTransaction, ReadableDatabase as _, ReadableTable as _,
    StorageBackend, TableDefinition,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::HistoryError;
use super::backend::Backend;
use super::books::BatchWriter;
use super::buffer::RowCache;
use super::overlay::Overlay;

pub(super) const FILE: &str = "history.redb";
/// A replaced file. It may hold the only record of pruned blocks.
pub(super) const DAMAGED_FILE: &str = "history.redb.damaged";

/// The schema version, which also covers [`BetResult`](bitcraps_protocol::craps::BetResult). A
/// file of another version is replaced.
const VERSION: u32 = 1;

/// The size of the database's cache. The operating system caches the rest.
const CACHE_BYTES: usize = 2 << 20;

/// The largest file whose checksums are verified when it is opened, which reads all of it. redb
/// does not verify them on ordinary reads.
const MAX_VERIFIED_BYTES: u64 = 256 << 20;

/// [`Coverage`].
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
/// The active sessions, by table and book.
pub(super) const SEATS: TableDefinition<'_, (u32, u32), u64> = TableDefinition::new("seats");
/// The heights of the blocks in which dice were thrown, by table and round.
pub(super) const ROLLS: TableDefinition<'_, (u32, u64), u64> = TableDefinition::new("rolls");
/// The positions in the journal at which a replay can begin, by height.
pub(super) const CHECKPOINTS: TableDefinition<'_, u64, u64> = TableDefinition::new("checkpoints");
/// A block's time and its [`Activity`](super::Activity), by height. Files stored by 0.2.0 and
/// earlier lack this table, and their blocks have no such events.
pub(super) const ACTIVITY: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("activity");
/// The [`fingerprint`] and time of each indexed block, by height. Files stored by 0.3.0 and
/// earlier lack them.
pub(super) const BLOCKS: TableDefinition<'_, u64, (u64, u64)> = TableDefinition::new("blocks");
/// The [transactions](super::transactions) of each block that has any, by height. Blocks
/// stored by 0.6.0 and earlier have no row.
pub(super) const TRANSACTIONS: TableDefinition<'_, u64, &[u8]> =
    TableDefinition::new("transactions");

/// The range of blocks that the history covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    version: u32,
    network: NetworkId,
    /// The height of the first state: genesis, or the state after the unavailable blocks.
    pub begins: u64,
    /// The time of that state, in Unix milliseconds.
    pub since: u64,
    /// Whether that state was downloaded, so that this node never had the earlier blocks.
    pub fetched: bool,
    /// The height of the newest indexed block.
    pub height: u64,
}

impl Coverage {
    pub(super) fn new(network: NetworkId, begins: u64, since: u64, fetched: bool) -> Self {
        Self { version: VERSION, network, begins, since, fetched, height: begins }
    }
}

/// The database handle. It can be closed while other references remain, so that the next process
/// or node can open the file.
pub(super) struct Store {
    path: PathBuf,
    network: NetworkId,
    database: RwLock<Option<Database>>,
    /// Whether a read has met damage since the file was opened.
    is_damaged: AtomicBool,
    rebuilds: AtomicU32,
    /// The number of calls to the disk that are in progress.
    disk_calls: Arc<AtomicU32>,
    /// Lets a test fill the disk.
    #[cfg(test)]
    pub(super) is_full: Arc<AtomicBool>,
}

impl Store {
    /// Creates a handle for the file in `data_dir`, without opening it.
    pub(super) fn new(data_dir: &Path, network: NetworkId) -> Self {
        Self {
            path: data_dir.join(FILE),
            network,
            database: RwLock::new(None),
            is_damaged: AtomicBool::new(false),
            rebuilds: AtomicU32::new(0),
            disk_calls: Arc::default(),
            #[cfg(test)]
            is_full: Arc::default(),
        }
    }

    /// Opens the file, or replaces it if it is damaged, is a directory, or has another version or
    /// network. A file that this user may not open is left alone.
    pub(super) fn open(&self) -> Result<(), HistoryError> {
        match self.try_open() {
            Err(error) if error.is_damage() || self.is_directory(&error) => self.replace(&error),
            opened => opened,
        }
    }

    /// Windows reports an attempt to open a directory as a denied access.
    fn is_directory(&self, error: &HistoryError) -> bool {
        error.is_io(io::ErrorKind::IsADirectory) || (cfg!(windows) && self.path.is_dir())
    }

    /// Replaces the file with an empty one, and logs `why`.
    pub(super) fn replace(&self, why: &HistoryError) -> Result<(), HistoryError> {
        tracing::warn!(
            %why,
            "rebuilding the history from the stored blocks. A pruned node loses the bets, rolls \
             and sessions of older blocks, but no chips. One old file is kept as `{DAMAGED_FILE}`"
        );
        self.close();
        self.is_damaged.store(false, Ordering::SeqCst);
        self.rebuilds.fetch_add(1, Ordering::SeqCst);
        set_aside(&self.path)?;
        self.try_open()
    }

    /// Returns the number of times that the file was replaced since the node started.
    pub(super) fn rebuilds(&self) -> u32 {
        self.rebuilds.load(Ordering::SeqCst)
    }

    /// Fails if a read on any thread has met damage.
    pub(super) fn check_reads(&self) -> Result<(), HistoryError> {
        if self.is_damaged.load(Ordering::SeqCst) {
            return Err(HistoryError::Damaged("a query met damaged data"));
        }
        Ok(())
    }

    pub(super) fn try_open(&self) -> Result<(), HistoryError> {
        // Created here, so that only the owner can read it.
        let file = crate::files::private().read(true).write(true).create(true).open(&self.path)?;
        let bytes = file.metadata()?.len();
        let backend = Backend::new(file, self.disk_calls.clone())?;
        #[cfg(test)]
        let backend = backend.full_while(self.is_full.clone());
        self.open_on(backend, bytes)
    }

    /// Opens the file of a stopped node for reading. Even a repair leaves it unchanged.
    pub(super) fn inspect(&self) -> Result<(), HistoryError> {
        // Before the open, which would wait for the writer of a pipe.
        let metadata = fs::metadata(&self.path)?;
        if !metadata.is_file() {
            return Err(HistoryError::Damaged("it is not a file"));
        }
        self.open_on(Overlay::new(fs::File::open(&self.path)?)?, metadata.len())
    }

    fn open_on(&self, backend: impl StorageBackend, bytes: u64) -> Result<(), HistoryError> {
        let database = contained(|| {
            let mut database =
                Database::builder().set_cache_size(CACHE_BYTES).create_with_backend(backend)?;
            if (1..=MAX_VERIFIED_BYTES).contains(&bytes) {
                // A repair returns to an earlier commit, from which indexing continues.
                database.check_integrity()?;
            }
            Ok(database)
        })?;
        *self.database.write().unwrap_or_else(PoisonError::into_inner) = Some(database);
        let facts = self.facts()?;
        match facts {
            Some(facts) if facts.version != VERSION || facts.network != self.network => {
                self.close();
                Err(HistoryError::Damaged("it belongs to another version or network"))
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.database.read().unwrap_or_else(PoisonError::into_inner).is_some()
    }

    pub(super) fn is_using_disk(&self) -> bool {
        self.disk_calls.load(Ordering::Relaxed) > 0
    }

    /// Makes all batches durable, and closes the file. Later reads fail with
    /// [`HistoryError::Closed`].
    pub(super) fn close(&self) {
        let database = self.database.write().unwrap_or_else(PoisonError::into_inner).take();
        // Closing commits, which may meet damage. The next start finds it too.
        drop(catch_unwind(AssertUnwindSafe(|| drop(database))));
    }

    /// Returns the indexed range, or `None` before the first state.
    pub(super) fn facts(&self) -> Result<Option<Coverage>, HistoryError> {
        self.read(|reading| match reading.open_table(FACTS) {
            Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
            table => table?.get(())?.map(|bytes| stored(bytes.value())).transpose(),
        })
    }

    /// Returns the height, fingerprint and time of the first known block from `height` on.
    pub(super) fn block_from(&self, height: u64) -> Result<Option<(u64, u64, u64)>, HistoryError> {
        self.read(|reading| match reading.open_table(BLOCKS) {
            Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
            table => Ok(table?.range(height..)?.next().transpose()?.map(|(height, row)| {
                let (fingerprint, time) = row.value();
                (height.value(), fingerprint, time)
            })),
        })
    }

    /// Runs a query. Damage that it meets makes the indexing thread rebuild the file.
    pub(super) fn read<T>(
        &self,
        read: impl FnOnce(&ReadTransaction) -> Result<T, HistoryError>,
    ) -> Result<T, HistoryError> {
        let database = self.database.read().unwrap_or_else(PoisonError::into_inner);
        let database = database.as_ref().ok_or(HistoryError::Closed)?;
        let result = contained(|| read(&database.begin_read()?));
        if result.as_ref().is_err_and(HistoryError::is_damage) {
            self.is_damaged.store(true, Ordering::SeqCst);
        }
        result
    }

    /// Writes a batch atomically. A crash may lose the batches since the last durable one, which
    /// are then derived again. `write` returns whether this one must be durable.
    pub(super) fn write(
        &self,
        cache: &mut RowCache,
        write: impl FnOnce(&mut BatchWriter<'_>) -> Result<bool, HistoryError>,
    ) -> Result<(), HistoryError> {
        let database = self.database.read().unwrap_or_else(PoisonError::into_inner);
        let database = database.as_ref().ok_or(HistoryError::Closed)?;
        contained(|| {
            let mut writing = database.begin_write()?;
            let mut writer = BatchWriter::open(&writing, cache)?;
            let durable = write(&mut writer)?;
            let facts = writer.finish()?;
            if let Some(facts) = facts {
                writing.open_table(FACTS)?.insert((), &*encode(&facts))?;
            }
            let durability = if durable { Durability::Immediate } else { Durability::None };
            writing.set_durability(durability)?;
            // Avoids a scan of the whole file after a crash.
            writing.set_quick_repair(durable);
            Ok(writing.commit()?)
        })
    }

    pub(super) const fn network(&self) -> NetworkId {
        self.network
    }
}

/// Runs `work`, and reports a panic as damage: redb panics on pages that it cannot parse. The
/// database is then replaced, so its state after the panic does not matter.
fn contained<T>(work: impl FnOnce() -> Result<T, HistoryError>) -> Result<T, HistoryError> {
    let damaged = HistoryError::Damaged("a page cannot be read");
    catch_unwind(AssertUnwindSafe(work)).unwrap_or(Err(damaged))
}

/// Renames the file to [`DAMAGED_FILE`], or removes an empty directory in its place. The larger of
/// two damaged files is kept, so that a failed rebuild does not overwrite the original.
fn set_aside(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        return fs::remove_dir(path);
    }
    let kept = path.with_file_name(DAMAGED_FILE);
    let bytes = |path: &Path| fs::symlink_metadata(path).map_or(0, |it| it.len());
    let is_smaller = bytes(path) < bytes(&kept);
    let moved =
        if is_smaller { crate::files::remove_file(path) } else { crate::files::rename(path, kept) };
    crate::files::ignore_missing(moved)
}

/// Returns the first 8 bytes of a block's hash.
pub(super) fn fingerprint(hash: BlockHash) -> u64 {
    u64::from_le_bytes(*hash.0.first_chunk().expect("a hash has 32 bytes"))
}

pub(super) fn stored<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> Result<T, HistoryError> {
    decode(bytes, bytes.len()).map_err(|_| HistoryError::Damaged("a value cannot be decoded"))
}
