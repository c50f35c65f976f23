//! An index of the effects of final blocks on accounts, table banks, rolls and games.
//!
//! A background thread (`indexing`) tails the journal, re-executes the blocks (`replay`), and writes
//! their effects (`books`) in batches (`buffer`) to a database in the data directory (`store`), so
//! indexing never delays the node's thread or a vote. A damaged database is rebuilt from the
//! blocks, as far back as the journal has them. The effect of missing blocks is recorded as one sum
//! per account, so that an account's entries always add up to its balance. After any other error,
//! the database is reopened with a backoff (`outage`).

mod activity;
mod backend;
mod books;
mod buffer;
mod entry;
mod error;
mod indexing;
mod last;
mod nights;
mod outage;
mod overlay;
mod pages;
mod past;
mod play;
mod proofs;
mod replay;
mod store;
mod stored_rolls;
mod table;
#[cfg(test)]
mod tests;
mod transactions;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::Position;
use bitcraps_protocol::identity::NetworkId;
use futures_channel::oneshot;
use redb::ReadableTable as _;

use crate::journal::{self, Follower};
pub use activity::{Activity, ActivityKind, ActivityPage};
pub use entry::{Book, Entry, EntryKind, Owner, Session};
pub use error::HistoryError;
use indexing::Indexing;
pub use last::{LastFinal, final_hash, last_final};
pub use nights::night_starts;
#[doc(hidden)]
pub use outage::Outage;
pub use pages::{Page, Scope};
pub use past::{Past, PastItem};
pub use play::Played;
pub use proofs::NoBlocks;
pub use store::Coverage;
use store::{CHECKPOINTS, Store};
#[doc(hidden)]
pub use stored_rolls::StoredRolls;
#[doc(hidden)]
pub use table::{TableItem, TableReplay};

/// How long a request waits for the newest blocks. The thread has low priority, so a few blocks
/// can take seconds on a busy machine. Even with a following wait for a transaction, this stays
/// below the client's timeout.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(15);

/// The maximum number of immediate rebuilds in one run. More point to a failing disk or a bug.
const MAX_REBUILDS: u32 = 16;

/// The history of one node.
pub struct History {
    store: Store,
    journal: PathBuf,
    genesis: Genesis,
    is_stopped: AtomicBool,
    has_ended: AtomicBool,
    waiters: Sender<Waiter>,
    outage: Mutex<Option<Outage>>,
}

/// A request to be woken once the block at `height` is indexed.
struct Waiter {
    height: u64,
    until: Instant,
    reply: oneshot::Sender<()>,
}

/// Owns the indexing thread, and stops it on drop.
pub struct Indexer {
    history: Arc<History>,
    thread: Option<JoinHandle<()>>,
}

impl Indexer {
    /// Starts indexing the journal in `data_dir`.
    pub fn start(data_dir: &Path, genesis: Genesis) -> std::io::Result<Self> {
        let (waiters, incoming) = channel();
        let history = Arc::new(History {
            store: Store::new(data_dir, genesis.network()),
            journal: journal::directory(data_dir),
            genesis,
            is_stopped: AtomicBool::new(false),
            has_ended: AtomicBool::new(false),
            waiters,
            outage: Mutex::default(),
        });
        let shared = history.clone();
        let thread = thread::Builder::new().name("bitcraps-history".to_owned());
        let thread = thread.spawn(move || shared.run(&incoming))?;
        Ok(Self { history, thread: Some(thread) })
    }

    /// Returns a handle for queries.
    pub fn history(&self) -> Arc<History> {
        self.history.clone()
    }
}

impl Drop for Indexer {
    fn drop(&mut self) {
        self.history.is_stopped.store(true, Ordering::Relaxed);
        // Wakes the thread, if it still runs.
        let (reply, _) = oneshot::channel();
        let _ = self.history.waiters.send(Waiter { height: 0, until: Instant::now(), reply });
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("this is a bug: the history thread panicked");
        }
        // Closing makes all batches durable, and is most of the work of a stop. On a busy machine
        // the indexing thread would take ten times as long, and it cannot raise its priority again.
        self.history.store.close();
        self.history.has_ended.store(true, Ordering::Relaxed);
    }
}

/// Returns the height that the index of a stopped node has reached, or 0 if it cannot be read.
/// It is only a lower bound: a crash can lose ten minutes of empty blocks. It changes nothing.
pub(crate) fn indexed_height(data_dir: &Path, network: NetworkId) -> Height {
    let store = Store::new(data_dir, network);
    let is_open = store.inspect().is_ok();
    let facts = if is_open { store.facts().ok().flatten() } else { None };
    store.close();
    Height(facts.map_or(0, |facts| facts.height))
}

/// Lowers the calling thread's scheduling priority below that of the node's thread.
pub fn lower_thread_priority() {
    // Best effort: otherwise the thread runs at normal priority.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::nice(10);
}

impl History {
    /// Waits until the block at `height` is indexed, for up to 15 seconds.
    pub async fn catch_up(&self, height: u64) {
        self.catch_up_within(height, CATCH_UP_TIMEOUT).await;
    }

    /// Waits until the block at `height` is indexed, for up to `timeout` and the current batch.
    pub async fn catch_up_within(&self, height: u64, timeout: Duration) {
        let (reply, done) = oneshot::channel();
        let until = Instant::now() + timeout;
        if self.waiters.send(Waiter { height, until, reply }).is_ok() {
            // The sender is dropped if indexing failed, which the following read reports.
            let _ = done.await;
        }
    }

    /// Has the block at `height` indexed soon, without waiting for it.
    pub fn request(&self, height: u64) {
        let (reply, _) = oneshot::channel();
        // Fails only if indexing has stopped, which reads report.
        let _ =
            self.waiters.send(Waiter { height, until: Instant::now() + CATCH_UP_TIMEOUT, reply });
    }

    /// Returns the indexed range, or `None` before the first block.
    pub fn facts(&self) -> Result<Option<Coverage>, HistoryError> {
        self.store.facts()
    }

    /// Returns why indexing is paused, if it is.
    #[doc(hidden)]
    pub fn outage(&self) -> Option<Outage> {
        self.outage.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns whether a call to the disk is in progress.
    #[doc(hidden)]
    pub fn is_using_disk(&self) -> bool {
        self.store.is_using_disk()
    }

    /// Returns whether the [`Indexer`] is being dropped, or has been.
    #[doc(hidden)]
    pub fn is_stopping(&self) -> bool {
        self.is_stopped.load(Ordering::Relaxed)
    }

    /// Returns whether the thread has ended and the database is closed.
    #[doc(hidden)]
    pub fn has_ended(&self) -> bool {
        self.has_ended.load(Ordering::Relaxed)
    }

    /// Records an outage or its end, and logs the start of one.
    fn set_outage(&self, outage: Option<Outage>) {
        if let (None, Some(Outage { reason, next, .. })) = (self.outage(), &outage) {
            tracing::warn!(error = reason, "history is paused; {next}");
        }
        *self.outage.lock().unwrap_or_else(PoisonError::into_inner) = outage;
    }

    /// Indexes the journal until the node stops.
    fn run(&self, incoming: &Receiver<Waiter>) {
        // In a trace, the journal's syncs wait for those of this thread.
        if std::env::var_os(crate::files::crash::VARIABLE).is_none() {
            lower_thread_priority();
        }
        let mut indexing = Indexing::new(self, incoming);
        let mut opened = self.store.open();
        while let Err(error) = opened.and_then(|()| indexing.follow()) {
            let may_rebuild = !indexing.is_rebuilding && self.store.rebuilds() < MAX_REBUILDS;
            if !(error.is_damage() && may_rebuild) {
                let outage = Outage::of(&error, self.outage().as_ref());
                let delay = outage.delay;
                self.set_outage(Some(outage));
                // After an I/O error, redb refuses all work until it is reopened.
                if !error.is_out_of_files() {
                    self.store.close();
                }
                if !indexing.pause(delay) {
                    break;
                }
            }
            opened = if error.is_damage() {
                indexing.is_rebuilding = true;
                self.store.replace(&error)
            } else if self.store.is_open() {
                Ok(())
            } else {
                self.store.open()
            };
        }
    }

    /// Returns the position to resume from: the newest indexed checkpoint, if it still exists.
    fn beginning(&self, facts: Option<Coverage>) -> Result<Position, HistoryError> {
        let Some(facts) = facts else { return Ok(Position(0)) };
        let checkpoint = self.checkpoint_before(facts.height + 1)?;
        Ok(checkpoint.map_or(Position(0), |(_, position)| position))
    }

    /// Returns the newest checkpoint in the journal below `height`.
    fn checkpoint_before(&self, height: u64) -> Result<Option<(u64, Position)>, HistoryError> {
        self.store.read(|reading| {
            let checkpoints = match reading.open_table(CHECKPOINTS) {
                Err(redb::TableError::TableDoesNotExist(_)) => return Ok(None),
                checkpoints => checkpoints?,
            };
            // A repair or restore moves the checkpoints to other positions.
            for row in checkpoints.range(..height)?.rev() {
                let (height, position) = row?;
                let position = Position(position.value());
                if Follower::has_checkpoint(&self.journal, position, height.value()) {
                    return Ok(Some((height.value(), position)));
                }
            }
            Ok(None)
        })
    }
}
