//! A journal whose disk works in the background, so that a node relays messages meanwhile.

use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use bitcraps_protocol::event::{Position, Record};

use super::{Batch, Journal, JournalError};

/// A journal and the thread that waits for its disk. Records that come while it does are held back:
/// they belong to the next batch.
pub struct Background {
    journal: Journal,
    held: Vec<(Position, Record)>,
    stage: Stage,
    batches: Option<Sender<Batch>>,
    synced: Receiver<(Result<(), JournalError>, Duration)>,
    thread: Option<JoinHandle<()>>,
}

/// How far the one batch is that may be under way.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// There is none.
    Idle,
    /// The disk has it.
    Syncing,
    /// It became durable within this time, which the node does not know yet.
    Durable(Duration),
}

impl Background {
    /// `tell` is called on the other thread after each batch, with its newest position. Then
    /// [`synced`](Self::synced) says how it went.
    pub fn new(journal: Journal, tell: impl Fn(Position) + Send + 'static) -> io::Result<Self> {
        let (batches, asked) = channel::<Batch>();
        let (answers, synced) = channel();
        let work = move || {
            for batch in asked {
                let began = Instant::now();
                let result = batch.sync();
                // Nobody listens to a node that has ended.
                let _ = answers.send((result, began.elapsed()));
                tell(batch.newest);
            }
        };
        let thread = thread::Builder::new().name("bitcraps-journal".to_owned()).spawn(work)?;
        let (batches, thread) = (Some(batches), Some(thread));
        Ok(Self { journal, held: Vec::new(), stage: Stage::Idle, batches, synced, thread })
    }

    /// Appends a record, which is durable after the next batch.
    pub fn append(&mut self, position: Position, record: Record) -> Result<(), JournalError> {
        if self.stage == Stage::Syncing {
            self.held.push((position, record));
            return Ok(());
        }
        self.journal.append(position, &record)
    }

    /// The journal with every record that was appended, to be read. Waits for the disk if it is at work.
    pub fn whole(&mut self) -> Result<&mut Journal, JournalError> {
        if self.stage == Stage::Syncing {
            let (result, took) = self.synced.recv().expect("the thread answers for each batch");
            result?;
            self.journal.end_sync()?;
            self.stage = Stage::Durable(took);
            for (position, record) in std::mem::take(&mut self.held) {
                self.journal.append(position, &record)?;
            }
        }
        Ok(&mut self.journal)
    }

    /// Lets the disk make durable what was appended, unless a batch is under way.
    pub fn sync(&mut self) -> Result<(), JournalError> {
        if self.stage == Stage::Idle
            && let Some(batch) = self.journal.begin_sync()?
        {
            self.stage = Stage::Syncing;
            let batches = self.batches.as_ref().expect("open until this is dropped");
            batches.send(batch).expect("the thread works until then");
        }
        Ok(())
    }

    /// Ends the batch that was told of. Returns how long the disk took; after an error the batch is
    /// not durable, and the process must stop.
    pub fn synced(&mut self) -> Result<Duration, JournalError> {
        self.whole()?;
        match std::mem::replace(&mut self.stage, Stage::Idle) {
            Stage::Durable(took) => Ok(took),
            Stage::Idle | Stage::Syncing => unreachable!("each batch is told of once"),
        }
    }

    /// Makes everything durable.
    pub fn finish(mut self) -> Result<(), JournalError> {
        self.whole()?.sync().map(drop)
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.batches = None;
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("this is a bug: the thread that syncs the journal panicked");
        }
    }
}
