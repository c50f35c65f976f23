//! Syncs and reads the journal on background threads, so that the node can go on meanwhile.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use bitcraps_protocol::event::{Label, Position, Record};

use super::pages::{PageRequest, Pages};
use super::{Batch, Journal, JournalError};

/// A journal and its threads. Records appended during a sync are queued for the next batch.
pub struct Background {
    journal: Journal,
    queued: Vec<(Position, Record)>,
    /// The requests for blocks that may be among the queued records.
    deferred: Vec<PageRequest>,
    pages: Pages,
    stage: Stage,
    batches: Option<Sender<Batch>>,
    synced: Receiver<(Result<(), JournalError>, Duration)>,
    is_using_disk: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

/// The state of the batch in flight. There is at most one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Idle,
    /// The thread is syncing it, or the node has not collected the result yet.
    Syncing,
}

impl Background {
    /// Starts the sync thread, which calls `notify` with the newest position of each batch. The
    /// caller then collects the result with [`synced`](Self::synced).
    pub fn new(journal: Journal, notify: impl Fn(Position) + Send + 'static) -> io::Result<Self> {
        let (batches, requests) = channel::<Batch>();
        let (results, synced) = channel();
        let is_using_disk = Arc::new(AtomicBool::new(false));
        let in_sync = is_using_disk.clone();
        let work = move || {
            for batch in requests {
                in_sync.store(true, Ordering::Relaxed);
                let outcome = timed(|| batch.sync());
                in_sync.store(false, Ordering::Relaxed);
                // Fails only if the node has stopped.
                let _ = results.send(outcome);
                notify(batch.newest);
            }
        };
        let thread = thread::Builder::new().name("bitcraps-journal".to_owned()).spawn(work)?;
        let (batches, thread) = (Some(batches), Some(thread));
        Ok(Self {
            pages: Pages::start(&journal.directory)?,
            journal,
            queued: Vec::new(),
            deferred: Vec::new(),
            stage: Stage::Idle,
            batches,
            synced,
            is_using_disk,
            thread,
        })
    }

    /// Appends a record, which is durable after the next batch.
    pub fn append(&mut self, position: Position, record: Record) -> Result<(), JournalError> {
        if self.stage == Stage::Syncing {
            // S5: `end_sync` takes every appended record for durable, but the running sync might
            // miss this one.
            self.queued.push((position, record));
            return Ok(());
        }
        self.journal.append(position, &record)
    }

    /// Starts reading a page of the blocks that have been appended. An error is one of writing them.
    pub fn read(&mut self, request: PageRequest) -> Result<(), JournalError> {
        let end = request.from.0.saturating_add(request.blocks);
        let is_queued = |(_, record): &(_, Record)| matches!(record.label, Label::Block(height) if height.0 < end);
        if self.queued.iter().any(is_queued) {
            self.deferred.push(request);
        } else {
            self.journal.flush()?;
            self.pages.read(request, &self.journal.index);
        }
        Ok(())
    }

    /// Starts syncing the appended records, unless a batch is in flight.
    pub fn sync(&mut self) -> Result<(), JournalError> {
        if self.stage == Stage::Idle
            && let Some(batch) = self.journal.begin_sync()?
        {
            self.stage = Stage::Syncing;
            let batches = self.batches.as_ref().expect("open until this is dropped");
            batches.send(batch).expect("the thread runs until this is dropped");
        }
        Ok(())
    }

    /// Completes the batch that `notify` reported, and returns how long its sync took. After an
    /// error the batch is not durable, and the process must stop.
    pub fn synced(&mut self) -> Result<Duration, JournalError> {
        assert!(self.stage == Stage::Syncing, "each batch is reported once");
        let (result, took) = self.synced.recv().expect("the thread reports every batch");
        result?;
        self.journal.end_sync()?;
        self.stage = Stage::Idle;
        for (position, record) in std::mem::take(&mut self.queued) {
            self.journal.append(position, &record)?;
        }
        for request in std::mem::take(&mut self.deferred) {
            self.read(request)?;
        }
        Ok(took)
    }

    /// Returns whether the thread is in a sync at this moment.
    #[doc(hidden)]
    pub fn is_using_disk(&self) -> bool {
        self.is_using_disk.load(Ordering::Relaxed)
    }

    /// Makes everything durable.
    pub fn finish(mut self) -> Result<(), JournalError> {
        if self.stage == Stage::Syncing {
            self.synced()?;
        }
        self.journal.sync().map(drop)
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.batches = None;
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("this is a bug: the journal sync thread panicked");
        }
    }
}

/// Runs `sync`, and returns its duration without the waits for a core, which are not the disk's.
fn timed<T>(sync: impl FnOnce() -> T) -> (T, Duration) {
    let (began, delay_before) = (Instant::now(), scheduling_delay());
    let result = sync();
    let delay = scheduling_delay().zip(delay_before);
    let delay = delay.map_or(Duration::ZERO, |(after, before)| after.saturating_sub(before));
    (result, began.elapsed().saturating_sub(delay))
}

/// Returns how long the calling thread has waited for a core since its start. Only Linux tells.
fn scheduling_delay() -> Option<Duration> {
    if !cfg!(target_os = "linux") {
        return None;
    }
    let counters = std::fs::read_to_string("/proc/thread-self/schedstat").ok()?;
    counters.split(' ').nth(1)?.parse().ok().map(Duration::from_nanos)
}
