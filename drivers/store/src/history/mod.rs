//! What final blocks did to accounts, to tables' banks and to dice, kept to be looked up fast.
//!
//! A thread of its own reads the journal beside the node, executes the blocks once more (`replay`),
//! and writes what they did (`books`) into one file in the data directory (`store`). So the node's
//! thread does nothing for it, and no vote waits. The file can be lost at any time: everything in it
//! is derived from the blocks again, as far back as the journal has them. What blocks did that are
//! missing is carried in as one sum for each account, so that all entries of an account add up to
//! its balance.

mod books;
mod entry;
mod error;
mod pages;
mod past;
mod play;
mod proofs;
mod replay;
mod store;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::Position;
use futures_channel::oneshot;
use redb::ReadableTable as _;

use crate::journal::{self, Follower};
pub use entry::{Book, Entry, Owner, Session, What};
pub use error::HistoryError;
pub use pages::{Page, Scope};
pub use past::{Past, Told};
pub use play::Played;
pub use proofs::NoBlocks;
use replay::{Next, Replay};
pub use store::Facts;
use store::{CHECKPOINTS, Store};

/// How often new blocks are read while nobody asks.
const FOLLOW_EVERY: Duration = Duration::from_secs(2);
/// How often they are looked for while somebody waits for a block.
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// How long one batch is collected at most.
const BATCH: Duration = Duration::from_millis(250);
/// How often a batch is made durable. A crash costs no more than deriving what came after it again.
const DURABLE_EVERY: Duration = Duration::from_secs(10);
/// How long an answer waits for the newest blocks. The thread has a low priority, so on a busy
/// machine a few blocks take it seconds. With the wait for a transaction that may follow, this stays
/// below the time after which a client gives up.
const PATIENCE: Duration = Duration::from_secs(15);

/// The history of one node.
pub struct History {
    store: Store,
    journal: PathBuf,
    genesis: Genesis,
    is_stopped: AtomicBool,
    asks: Sender<Ask>,
}

/// Somebody waits until history has the block of this height.
struct Ask {
    height: u64,
    until: Instant,
    reply: oneshot::Sender<()>,
}

/// Keeps the history for as long as it exists.
pub struct Keeper {
    history: Arc<History>,
    thread: Option<JoinHandle<()>>,
}

impl Keeper {
    /// Begins to keep the history of the node with the journal in `data_dir`.
    pub fn start(data_dir: &Path, genesis: Genesis) -> std::io::Result<Self> {
        let (asks, asked) = channel();
        let history = Arc::new(History {
            store: Store::new(data_dir, genesis.network()),
            journal: journal::directory(data_dir),
            genesis,
            is_stopped: AtomicBool::new(false),
            asks,
        });
        let kept = history.clone();
        let thread = thread::Builder::new().name("bitcraps-history".to_owned());
        let thread = thread.spawn(move || kept.keep(&asked))?;
        Ok(Self { history, thread: Some(thread) })
    }

    /// What it keeps.
    pub fn history(&self) -> Arc<History> {
        self.history.clone()
    }
}

impl Drop for Keeper {
    fn drop(&mut self) {
        self.history.is_stopped.store(true, Ordering::Relaxed);
        // Wakes the thread, if it still runs.
        let (reply, _) = oneshot::channel();
        let _ = self.history.asks.send(Ask { height: 0, until: Instant::now(), reply });
        if self.thread.take().is_some_and(|thread| thread.join().is_err()) {
            tracing::error!("this is a bug: the thread that keeps the history panicked");
        }
        self.history.store.close();
    }
}

/// Makes this thread less urgent than the node's own.
pub fn be_polite() {
    // Where this is not possible, it is merely less polite.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::nice(10);
}

impl History {
    /// Waits until history has the block of this height, but not for long.
    pub async fn catch_up(&self, height: u64) {
        let (reply, done) = oneshot::channel();
        let until = Instant::now() + PATIENCE;
        if self.asks.send(Ask { height, until, reply }).is_ok() {
            // Dropped if history cannot be kept: the reading says so.
            let _ = done.await;
        }
    }

    /// How far history reaches; `None` before its first block.
    pub fn facts(&self) -> Result<Option<Facts>, HistoryError> {
        self.store.facts()
    }

    /// Follows the journal until the node stops.
    fn keep(&self, asked: &Receiver<Ask>) {
        be_polite();
        let mut was_replaced = false;
        let mut kept = self.store.open();
        while let Err(error) = kept.and_then(|()| self.follow(asked)) {
            if error.is_damage() && !was_replaced {
                was_replaced = true;
                kept = self.store.replace(&error);
                continue;
            }
            tracing::error!(%error, "history is not kept until the next start; check the disk. `history.redb` can be deleted");
            break;
        }
        self.store.close();
    }

    fn follow(&self, asked: &Receiver<Ask>) -> Result<(), HistoryError> {
        let mut facts = self.store.facts()?;
        let beginning = self.beginning(facts)?;
        let mut replay = Replay::new(&self.journal, &self.genesis, beginning);
        let mut waiting: Vec<Ask> = Vec::new();
        let (mut durable_at, mut is_durable) = (Instant::now(), true);
        while !self.is_stopped.load(Ordering::Relaxed) {
            let before = facts;
            let durable = Instant::now() >= durable_at;
            let is_all = self.write_batch(&mut replay, &mut facts, durable)?;
            if facts != before {
                is_durable = durable;
                if durable {
                    durable_at = Instant::now() + DURABLE_EVERY;
                }
            }
            let (height, now) = (facts.map_or(0, |facts| facts.height), Instant::now());
            for ask in waiting.extract_if(.., |ask| height >= ask.height || now >= ask.until) {
                // Fails only if the request was cancelled.
                let _ = ask.reply.send(());
            }
            let patience = match (is_all, waiting.is_empty()) {
                (true, true) => FOLLOW_EVERY,
                (true, false) => LOOK_EVERY,
                (false, _) => Duration::ZERO,
            };
            match asked.recv_timeout(patience) {
                Ok(ask) => waiting.push(ask),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => break,
            }
            waiting.extend(asked.try_iter());
        }
        if is_durable { Ok(()) } else { self.store.write(true, |_| Ok(())) }
    }

    /// Where to begin to read the journal: at the newest checkpoint that history has passed, if it
    /// is still there.
    fn beginning(&self, facts: Option<Facts>) -> Result<Position, HistoryError> {
        let Some(facts) = facts else { return Ok(Position(0)) };
        let checkpoint = self.checkpoint_before(facts.height + 1)?;
        Ok(checkpoint.map_or(Position(0), |(_, position)| position))
    }

    /// The newest checkpoint in the journal below this height.
    fn checkpoint_before(&self, height: u64) -> Result<Option<(u64, Position)>, HistoryError> {
        self.store.read(|reading| {
            let checkpoints = match reading.open_table(CHECKPOINTS) {
                Err(redb::TableError::TableDoesNotExist(_)) => return Ok(None),
                checkpoints => checkpoints?,
            };
            let Some(newest) = checkpoints.range(..height)?.next_back() else { return Ok(None) };
            let (height, position) = newest?;
            let (height, position) = (height.value(), Position(position.value()));
            Ok(Follower::has(&self.journal, position).then_some((height, position)))
        })
    }

    /// Writes what comes next in the journal, for a while; whether that is all there is.
    fn write_batch(
        &self,
        replay: &mut Replay,
        facts: &mut Option<Facts>,
        durable: bool,
    ) -> Result<bool, HistoryError> {
        let until = Instant::now() + BATCH;
        let Some(first) = self.next_news(replay, *facts)? else { return Ok(true) };
        let (reached, is_all) = self.store.write(durable, |pen| {
            let (mut reached, mut next) = (*facts, first);
            loop {
                match &next {
                    Next::Checkpoint(height, position) => pen.checkpoint(*height, *position)?,
                    Next::State { slot, fetched } => {
                        let height = slot.height.0;
                        let missing = match reached {
                            Some(facts) => Some((facts.height + 1, height)),
                            None => (height > 0).then_some((1, height)),
                        };
                        pen.carry_in(replay.state(), *slot, missing)?;
                        let (network, since) = (self.store.network(), slot.time.as_millis());
                        let facts =
                            reached.get_or_insert(Facts::new(network, height, since, *fetched));
                        facts.height = height;
                    }
                    Next::Block(executed) => {
                        pen.block(executed, replay.state())?;
                        if let Some(facts) = &mut reached {
                            facts.height = executed.decided.block.header.height.0;
                        }
                    }
                }
                let is_over = Instant::now() >= until || self.is_stopped.load(Ordering::Relaxed);
                let news = if is_over { None } else { self.next_news(replay, reached)? };
                match news {
                    Some(news) => next = news,
                    None => {
                        if let Some(facts) = reached {
                            pen.reaches(facts);
                        }
                        return Ok((reached, !is_over));
                    }
                }
            }
        })?;
        *facts = reached;
        Ok(is_all)
    }

    /// The next thing in the journal that history does not have yet.
    fn next_news(
        &self,
        replay: &mut Replay,
        facts: Option<Facts>,
    ) -> Result<Option<Next>, HistoryError> {
        let height = facts.map(|facts| facts.height);
        while let Some(next) = replay.next()? {
            let is_news = match &next {
                Next::Checkpoint(..) => true,
                Next::State { slot, .. } => height.is_none_or(|height| slot.height.0 > height),
                Next::Block(executed) => {
                    height.is_none_or(|height| executed.decided.block.header.height.0 > height)
                }
            };
            if is_news {
                return Ok(Some(next));
            }
            if self.is_stopped.load(Ordering::Relaxed) {
                break;
            }
        }
        Ok(None)
    }
}
