//! The loop of the indexing thread, which decides when to read the journal and when to commit.
//!
//! The node never wakes this thread; only a request does. The state root is compared with the
//! newest header once per batch, before the commit. Reads see every commit at once, but only some
//! commits are synced.

use std::sync::atomic::Ordering;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use bitcraps_protocol::chain::Effects;

use super::books::BatchWriter;
use super::buffer::{MAX_ENTRIES, RowCache};
use super::replay::{Next, Replay};
use super::store::fingerprint;
use super::{Coverage, History, HistoryError, Waiter};

/// The poll interval for new blocks while no request is waiting.
const IDLE_POLL: Duration = Duration::from_secs(2);
/// The poll interval while a request waits for a block.
pub(super) const FAST_POLL: Duration = Duration::from_millis(5);
/// The age at which a batch is cut short for a request that it satisfies.
const MIN_BATCH_TIME: Duration = Duration::from_millis(250);
/// The age at which a batch ends in any case. Once a book has pages of its own, every batch that
/// adds to it rewrites them, so the load on the disk depends on the number of batches.
const MAX_BATCH_TIME: Duration = Duration::from_secs(60);
/// Half of the blocks that the most pruned journal retains, so that a lost batch can be derived again.
const MAX_BATCH_BLOCKS: u64 = 2048;
/// The number of entries per poll from which a batch stays open for the next poll, unless a request
/// is waiting.
const BUSY_ENTRIES: usize = 64;
/// The interval between durable commits. After a crash, later batches are derived again.
pub(super) const SYNC_INTERVAL: Duration = Duration::from_secs(10);
/// The same while only empty blocks are unsynced. A sync writes more than the journal does for
/// such a block.
const IDLE_SYNC_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// The state of the indexing thread that outlasts a rebuild.
pub(super) struct Indexing<'a> {
    history: &'a History,
    incoming: &'a Receiver<Waiter>,
    waiting: Vec<Waiter>,
    /// Whether a rebuild is under way. If that fails too, the next one waits.
    pub(super) is_rebuilding: bool,
}

/// Decides which commits are durable.
#[derive(Default)]
struct SyncSchedule {
    synced_at: Option<Instant>,
    /// Whether anything but empty blocks has been indexed since.
    has_effects: bool,
}

impl<'a> Indexing<'a> {
    pub(super) const fn new(history: &'a History, incoming: &'a Receiver<Waiter>) -> Self {
        Self { history, incoming, waiting: Vec::new(), is_rebuilding: false }
    }

    /// Indexes the journal until the node stops or an error occurs.
    pub(super) fn follow(&mut self) -> Result<(), HistoryError> {
        let History { store, journal, genesis, .. } = self.history;
        let (mut facts, mut cache) = (store.facts()?, RowCache::default());
        let mut replay = Replay::new(journal, genesis, self.history.beginning(facts)?);
        let mut syncs = SyncSchedule::default();
        while !self.is_stopped() {
            store.check_reads()?;
            let mut is_all = true;
            if let Some(first) = self.next_unindexed(&mut replay, facts)? {
                let before = facts;
                let mut is_durable = false;
                store.write(&mut cache, |writer| {
                    is_all = self.fill_batch(writer, first, &mut replay, &mut facts)?;
                    replay.check()?;
                    syncs.has_effects |= writer.has_effects;
                    is_durable = syncs.is_due(Instant::now());
                    Ok(is_durable)
                })?;
                if is_durable && facts != before {
                    syncs = SyncSchedule { synced_at: Some(Instant::now()), has_effects: false };
                }
            }
            self.is_rebuilding &= !is_all;
            self.history.set_outage(None);
            self.wake_waiters(facts);
            self.wait(match (is_all, self.waiting.is_empty()) {
                (true, true) => IDLE_POLL,
                (true, false) => FAST_POLL,
                (false, _) => Duration::ZERO,
            });
        }
        Ok(())
    }

    /// Waits for `delay` after an error. Returns `false` if the node is stopping.
    pub(super) fn pause(&mut self, delay: Duration) -> bool {
        let until = Instant::now() + delay;
        while !self.is_stopped() {
            match self.history.store.facts() {
                Ok(facts) => self.wake_waiters(facts),
                // Their reads fail at once.
                Err(_) => self.waiting.clear(),
            }
            let Some(left) = until.checked_duration_since(Instant::now()) else { return true };
            self.wait(left);
        }
        false
    }

    /// Wakes the requests whose block is within `facts`, or whose time is up.
    fn wake_waiters(&mut self, facts: Option<Coverage>) {
        let now = Instant::now();
        for waiter in self.waiting.extract_if(.., |waiter| waiter.is_ready(facts, now)) {
            // Fails only if the request was cancelled.
            let _ = waiter.reply.send(());
        }
    }

    /// Adds `first` and the following items to a batch. Returns whether it reached the end of the
    /// journal.
    fn fill_batch(
        &mut self,
        writer: &mut BatchWriter<'_>,
        first: Next,
        replay: &mut Replay,
        facts: &mut Option<Coverage>,
    ) -> Result<bool, HistoryError> {
        let (began, mut next, mut polled) = (Instant::now(), Some(first), 0);
        let last_height = replay.tip().0.height.0 + MAX_BATCH_BLOCKS;
        loop {
            if let Some(next) = &next {
                self.write(writer, next, replay, facts)?;
                self.wait(Duration::ZERO);
            } else if self.waiting.is_empty() && writer.buffered() >= polled + BUSY_ENTRIES {
                polled = writer.buffered();
                self.wait(IDLE_POLL);
            } else {
                return Ok(true);
            }
            let now = Instant::now();
            let is_full =
                writer.buffered() >= MAX_ENTRIES || replay.tip().0.height.0 >= last_height;
            let is_wanted = self.waiting.iter().any(|it| it.is_ready(*facts, now));
            let limit = if is_wanted { MIN_BATCH_TIME } else { MAX_BATCH_TIME };
            if is_full || now >= began + limit || self.is_stopped() {
                return Ok(false);
            }
            next = self.next_unindexed(replay, *facts)?;
        }
    }

    /// Adds one item to a batch, and advances `facts`.
    fn write(
        &self,
        writer: &mut BatchWriter<'_>,
        next: &Next,
        replay: &Replay,
        facts: &mut Option<Coverage>,
    ) -> Result<(), HistoryError> {
        // A checkpoint counts, because pruning follows it.
        writer.has_effects |=
            !matches!(next, Next::Block(executed) if executed.effects == Effects::default());
        match next {
            Next::Checkpoint(height, position) => return writer.checkpoint(*height, *position),
            Next::State { slot, fetched } => {
                let height = slot.height.0;
                let missing = match facts {
                    Some(facts) => Some((facts.height + 1, height)),
                    None => (height > 0).then_some((1, height)),
                };
                writer.carry_in(replay.state(), *slot, missing)?;
                let (network, since) = (self.history.store.network(), slot.time.as_millis());
                facts.get_or_insert(Coverage::new(network, height, since, *fetched)).height =
                    height;
            }
            Next::Block(executed) => {
                writer.block(executed, replay.state())?;
                if let Some(facts) = facts {
                    facts.height = executed.decided.block.header.height.0;
                }
            }
        }
        if let Some(facts) = facts {
            writer.set_coverage(*facts);
        }
        let (slot, hash) = replay.tip();
        writer.identify(slot, hash)
    }

    /// Returns the next item in the journal that is not indexed yet.
    fn next_unindexed(
        &self,
        replay: &mut Replay,
        facts: Option<Coverage>,
    ) -> Result<Option<Next>, HistoryError> {
        while let Some(next) = replay.next_unchecked()? {
            let height = replay.tip().0.height.0;
            match facts {
                Some(facts) if height <= facts.height && !matches!(next, Next::Checkpoint(..)) => {
                    self.check_branch(replay, facts)?;
                }
                Some(facts) if matches!(next, Next::State { .. }) => {
                    return self.check_branch(replay, facts).map(|()| Some(next));
                }
                Some(_) | None => return Ok(Some(next)),
            }
            if self.is_stopped() {
                break;
            }
        }
        Ok(None)
    }

    /// Fails if the replayed block is not the one that was indexed at its height, as after a sole
    /// validator was restored from a backup. A journal that is merely behind keeps its index.
    fn check_branch(&self, replay: &Replay, facts: Coverage) -> Result<(), HistoryError> {
        let (slot, hash) = replay.tip();
        let height = slot.height.0;
        let is_same = match self.history.store.block_from(height.min(facts.height))? {
            // The journal or the index has a gap here, but block times never decrease along a chain.
            Some((at, _, time)) if at < height => time <= slot.time.as_millis(),
            Some((at, _, time)) if at > height => time >= slot.time.as_millis(),
            Some((_, indexed, _)) => indexed == fingerprint(hash),
            // An index without fingerprints can only be compared by its result.
            None if height == facts.height => self.history.has_balances_of(replay.state())?,
            None => true,
        };
        is_same.then_some(()).ok_or(HistoryError::Damaged("it has blocks that were discarded"))
    }

    /// Collects new requests, and sleeps for up to `timeout` if there are none.
    fn wait(&mut self, timeout: Duration) {
        // The request that announced the stop may have been collected already.
        if !timeout.is_zero() && !self.is_stopped() {
            self.waiting.extend(self.incoming.recv_timeout(timeout).ok());
        }
        self.waiting.extend(self.incoming.try_iter());
    }

    fn is_stopped(&self) -> bool {
        self.history.is_stopped.load(Ordering::Relaxed)
    }
}

impl SyncSchedule {
    fn is_due(&self, now: Instant) -> bool {
        let interval = if self.has_effects { SYNC_INTERVAL } else { IDLE_SYNC_INTERVAL };
        self.synced_at.is_none_or(|synced_at| now >= synced_at + interval)
    }
}

impl Waiter {
    /// Returns whether its block is within `facts`, or its time is up.
    fn is_ready(&self, facts: Option<Coverage>, now: Instant) -> bool {
        facts.map_or(0, |facts| facts.height) >= self.height || now >= self.until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn play_is_synced_after_ten_seconds_and_empty_blocks_after_ten_minutes() {
        let start = Instant::now();
        for (synced_at, has_effects, first_second) in
            [(None, false, 0), (Some(start), true, 10), (Some(start), false, 600)]
        {
            let schedule = SyncSchedule { synced_at, has_effects };
            let is_due = |second: &u64| schedule.is_due(start + Duration::from_secs(*second));
            assert_eq!((0..3600).find(is_due), Some(first_second));
        }
    }
}
