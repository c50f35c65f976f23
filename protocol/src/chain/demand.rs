//! Block demand: whether there is anything to propose, and when that may change. In between, the
//! network is idle, even with bets on the tables.

use alloc::vec::Vec;

use super::admission::weight;
use super::allowance::Funding;
use super::blocks::Outlook;
use super::execute::Execution;
use super::mempool::{Readiness, SENDER_WEIGHT};
use super::outages::Outages;
use super::{Chain, Nonce, Rejection, SignedTransaction, TableId, VerifiedTransaction};
use crate::block::{BlockHash, Height};
use crate::collections::SortedSet;
use crate::craps;
use crate::identity::PeerId;
use crate::time::BlockTime;

/// The transaction weight per sender that is always trial-executed.
pub(super) const LIGHT_WEIGHT: u64 = 8;

/// The budget for weight beyond that: its burst, and its refill per ms (a fifth of a core).
const HEAVY_BURST: u64 = 4 * SENDER_WEIGHT;
const HEAVY_PER_MS: u64 = 8;

/// How long a sender's check is postponed when that budget is exhausted.
const HEAVY_RETRY_MS: u64 = 50;

/// Senders that are checked on each parent even when content has been found, so that a busy network
/// also notices those that are stuck.
const SAMPLED_SENDERS: usize = 16;

/// The idle time after which a block's time, which derives from the last votes, counts as stale.
const STALE_MS: u64 = 1000;

/// The progress of the search for content on one parent.
#[derive(Clone, Debug, Default)]
pub(super) struct Search {
    parent: BlockHash,
    /// Senders that are not checked yet.
    open: SortedSet<PeerId>,
    /// Senders to check again, and when.
    later: SortedSet<(BlockTime, PeerId)>,
    /// When to check the tables again; `None` for never.
    tables_at: Option<BlockTime>,
    /// The end of the wait for attestations, while rolls wait.
    rolls_at: Option<BlockTime>,
    /// The cached result and its time. `true` stays valid at later times, because the passage of
    /// time only makes more transactions valid.
    answer: Option<(BlockTime, bool)>,
    /// The latest transaction that was found to be content.
    content: Option<(PeerId, Nonce)>,
    /// Whether a voter waits for a transaction that this leader could not admit.
    is_reminded: bool,
    /// The start and end of the period without content.
    idle: Option<(BlockTime, BlockTime)>,
    /// The heavy weight that was tried recently, and when.
    heavy: (u64, BlockTime),
}

/// The result of checking a sender's pending transactions.
struct Prospect {
    /// `None` if they are all in the parent's chain already, or were too heavy to try.
    readiness: Option<Readiness>,
    /// When time alone may change it.
    retry_at: Option<BlockTime>,
    /// The transaction that can be in the next block.
    content: Option<Nonce>,
}

impl Search {
    /// Discards the last answer, because the finalized state or the pending records have changed.
    pub(super) const fn invalidate(&mut self) {
        self.answer = None;
        self.tables_at = Some(BlockTime(0));
    }

    /// Whether the network was idle on `parent`, so that the next block's time is stale.
    pub(super) fn has_slept_on(&self, parent: &BlockHash) -> bool {
        let is_long = |(from, until): (BlockTime, BlockTime)| from.plus_millis(STALE_MS) < until;
        self.parent == *parent && self.idle.is_some_and(is_long)
    }
}

impl Chain {
    /// Whether a leader has anything to propose in a block at `time` on `parent`: DKG records,
    /// pending transactions or house rolls. Also true if a valid transaction waits for a missing
    /// nonce, because the gap is skipped after a few blocks. False if `parent` is unknown.
    pub fn has_content(&mut self, parent: &BlockHash, time: BlockTime) -> bool {
        self.clock = time;
        let Some(outlook) = self.blocks.info(parent).map(|info| info.outlook) else {
            return false;
        };
        let rolls_at = self.rolls_wait_until(parent);
        if self.search.parent != *parent || self.search.rolls_at != rolls_at {
            self.begin_search(parent, time);
            self.search.rolls_at = rolls_at;
        }
        match self.search.answer {
            Some((of, answer)) if of == time || (answer && of < time) => answer,
            Some(_) | None => {
                let answer = self.find_content(parent, time, outlook);
                self.search.answer = Some((time, answer));
                self.search.idle = match self.search.idle {
                    Some((since, _)) => Some((since, time)),
                    None => (!answer).then_some((time, time)),
                };
                answer
            }
        }
    }

    /// A pending transaction that [`has_content`](Self::has_content) has found for `parent`.
    pub(crate) fn found_content(&self, parent: &BlockHash) -> Option<&SignedTransaction> {
        let (peer, nonce) = self.search.content.filter(|_| self.search.parent == *parent)?;
        Some(self.mempool.at(&peer, nonce)?.signed())
    }

    /// Notes a transaction that a voter has sent this leader, and that the mempool has refused. If
    /// it can run the voter's timer, a block on `parent` is due, for which its sender pays.
    pub(crate) fn note_refused_reminder(
        &mut self,
        parent: &BlockHash,
        transaction: &VerifiedTransaction,
    ) {
        let (sender, time) = (transaction.transaction().sender.peer, self.clock);
        let is_idle =
            self.search.parent == *parent && matches!(self.search.answer, Some((_, false)));
        if is_idle
            && self.budget(parent, time).affords(&sender, 0)
            && self.trial(parent, time, transaction).err().is_none_or(|why| why.is_early())
        {
            self.bill_abandoned(Some(sender));
            self.search.is_reminded = true;
            self.search.invalidate();
        }
    }

    /// When the result of [`has_content`](Self::has_content) may next change through time alone.
    pub(crate) fn next_check(&self, parent: &BlockHash) -> Option<BlockTime> {
        if self.search.parent != *parent {
            return None;
        }
        let Search { later, tables_at, rolls_at, .. } = &self.search;
        let sender_at = later.first().map(|(time, _)| *time);
        let stage_ends = self.blocks.info(parent).and_then(|info| info.outlook.stage_ends);
        [sender_at, *tables_at, *rolls_at, stage_ends].into_iter().flatten().min()
    }

    /// Whether blocks on `parent` are needed soon even without content: a roll that is not frozen
    /// awaits its coin, a betting window needs blocks, or a DKG is running without a timer.
    pub fn is_brisk(&self, parent: &BlockHash) -> bool {
        self.blocks.info(parent).is_some_and(|info| {
            // By the parent's time, because a view that turned brisk late would time out at once.
            let can_pay = |payer| self.budget(parent, info.slot.time).affords(&payer, 0);
            let Outlook { rolling_until, generating, window_payer, .. } = info.outlook;
            info.slot.view < rolling_until || generating || window_payer.is_some_and(can_pay)
        })
    }

    /// The earliest deadline for a house roll in the state after `parent`.
    pub fn next_deadline(&self, parent: &BlockHash) -> Option<BlockTime> {
        self.blocks.info(parent)?.outlook.deadline
    }

    /// Whether the block on `parent` takes one urgent transaction of each validator that cannot
    /// pay.
    pub(super) fn takes_urgent(&self, parent: &BlockHash) -> bool {
        self.blocks.info(parent).is_some_and(|info| info.opens_period)
    }

    /// The tables at which the house rolls in this block on `parent`.
    pub(super) fn due(&self, parent: &BlockHash, block: &Execution<'_>) -> Vec<TableId> {
        let time = block.slot().time;
        let budget = self.budget(parent, time.max(self.clock));
        let can_pay =
            |id| block.below.table_payer(id).is_none_or(|payer| budget.affords(&payer, 0));
        let outages = self.blocks.info(parent).map_or_else(Outages::default, |info| {
            info.outages.extend(info.slot.time, time, self.max_gap)
        });
        let is_in_grace =
            |id| self.grace_until(id, block, &outages).is_some_and(|until| time < until);
        let redraws: SortedSet<TableId> = block.below.redraws().collect();
        let may_roll = |id: &TableId| redraws.contains(id) || !is_in_grace(*id) && can_pay(*id);
        block.due().into_iter().filter(may_roll).collect()
    }

    /// The time before which `block` has no house roll at a table that has just woken up, or whose
    /// round was interrupted by one of `outages`.
    fn grace_until(
        &self,
        id: TableId,
        block: &Execution<'_>,
        outages: &Outages,
    ) -> Option<BlockTime> {
        let after_outage =
            block.below.table(id).and_then(|entry| outages.grace_until(&entry.table));
        self.blocks.grace_until(id).max(after_outage)
    }

    /// Notes that a sender has a new transaction. Unless it `was_ready`, it is checked at once,
    /// because its readiness decides whether the transaction is relayed and kept.
    pub(super) fn note_arrival(&mut self, peer: PeerId, was_ready: bool) {
        self.search.open.insert(peer);
        // The new transaction may be content, so a cached `false` is stale.
        self.search.answer = self.search.answer.filter(|(_, has_content)| *has_content);
        let parent = self.search.parent;
        if !was_ready && self.knows(&parent) {
            self.review(&parent, self.clock, &peer);
        }
    }

    fn begin_search(&mut self, parent: &BlockHash, time: BlockTime) {
        let senders = self.mempool.senders(PeerId(parent.0));
        self.search = Search {
            parent: *parent,
            open: senders.iter().copied().collect(),
            tables_at: Some(BlockTime(0)),
            idle: if self.search.parent == *parent { self.search.idle } else { None },
            heavy: self.search.heavy,
            ..Search::default()
        };
        if senders.len() > SAMPLED_SENDERS {
            // Ready senders come first and deferred ones last: sample both.
            let (first, last) = (senders.iter(), senders.iter().rev());
            for peer in first.take(SAMPLED_SENDERS / 2).chain(last.take(SAMPLED_SENDERS / 2)) {
                self.review(parent, time, peer);
            }
        }
    }

    fn find_content(&mut self, parent: &BlockHash, time: BlockTime, outlook: Outlook) -> bool {
        let closes = (self.must_close(parent) || self.tries_upgrade(parent, time))
            && self.closing_on(parent).is_some();
        if closes || self.must_open(parent) || self.search.is_reminded {
            return true;
        }
        if self.search.tables_at.is_some_and(|at| at <= time) {
            let next = self.tables_need_block_at(parent, time, outlook);
            self.search.tables_at = next;
            if next.is_some_and(|at| at <= time) {
                return true;
            }
        }
        if outlook.stage_ends.is_some_and(|end| end <= time) || self.expects_record(parent, time) {
            return true;
        }
        while let Some((retry_at, peer)) = self.search.later.first().copied()
            && retry_at <= time
        {
            self.search.later.pop_first();
            if self.review(parent, time, &peer) {
                return true;
            }
        }
        // This ends, because `review` removes a sender without content from `open`.
        while let Some(peer) = self.search.open.first().copied() {
            if self.review(parent, time, &peer) {
                return true;
            }
        }
        false
    }

    /// The next time a table needs a block: for a house roll, to advance agreed time past its
    /// betting window, or for a betting window whose blocks could not be paid for at once.
    fn tables_need_block_at(
        &self,
        parent: &BlockHash,
        time: BlockTime,
        outlook: Outlook,
    ) -> Option<BlockTime> {
        let budget = self.budget(parent, time);
        let paid_at = |payer: PeerId| {
            if budget.affords(&payer, 0) {
                time
            } else {
                time.plus_millis(budget.wait_ms(&payer, 0))
            }
        };
        let window = match outlook.window_payer {
            Some(payer) if !self.is_brisk(parent) => Some(paid_at(payer)),
            Some(_) | None => None,
        };
        let throw = match outlook.deadline {
            Some(deadline) if deadline <= time => {
                let block = self.next_block(parent, time)?;
                // An outage that has just ended shows only in later blocks, so these are needed.
                let outages = self.blocks.info(parent)?.outages;
                let due = block.due();
                let tables = block.below.tables_by_deadline(block.slot().time);
                let tables = tables.into_iter().filter_map(|(id, entry)| {
                    let deadline = entry.table.deadline()?;
                    if !due.contains(&id) {
                        return (deadline > time).then_some(deadline);
                    }
                    let paid = block.below.table_payer(id).map_or(time, paid_at);
                    Some(
                        self.grace_until(id, &block, &outages)
                            .map_or(paid, |until| until.max(paid)),
                    )
                });
                tables.min()
            }
            later => later,
        };
        [window, throw, outlook.betting_ends].into_iter().flatten().min()
    }

    fn expects_record(&self, parent: &BlockHash, time: BlockTime) -> bool {
        let mut records = self.records.iter().chain(self.next_records.iter()).peekable();
        if records.peek().is_none() {
            return false;
        }
        let block = self.next_block(parent, time);
        block.is_some_and(|block| records.any(|record| block.expects(record).is_ok()))
    }

    /// Checks a sender and records the result. Returns whether it has something for the next block.
    fn review(&mut self, parent: &BlockHash, time: BlockTime, peer: &PeerId) -> bool {
        let (tried, since) = self.search.heavy;
        let mut heavy = tried.saturating_sub(time.0.abs_diff(since.0).saturating_mul(HEAVY_PER_MS));
        let Prospect { readiness, retry_at, content } =
            self.prospect(parent, time, peer, &mut heavy);
        self.search.heavy = (heavy, time);
        self.search.later.extend(retry_at.map(|at| (at, *peer)));
        if let Some(readiness) = readiness {
            self.mempool.set_readiness(peer, readiness);
        }
        if let Some(nonce) = content {
            self.mempool.note_content(peer, nonce);
            self.search.content = Some((*peer, nonce));
            self.search.open.insert(*peer);
        } else {
            self.search.open.remove(peer);
        }
        content.is_some()
    }

    /// Trial-executes a sender's transactions as a leader would. The two must agree, or blocks
    /// would be produced for a transaction that is never included.
    fn prospect(
        &self,
        parent: &BlockHash,
        time: BlockTime,
        peer: &PeerId,
        heavy: &mut u64,
    ) -> Prospect {
        let mut prospect = Prospect { readiness: None, retry_at: None, content: None };
        let Some(mut block) = self.next_block(parent, time) else { return prospect };
        let used = block.nonce(peer);
        let (budget, height, mut tried) = (self.budget(parent, time), block.slot().height, 0);
        for transaction in self.mempool.queue(peer, used, Height(u64::MAX)) {
            if tried >= SENDER_WEIGHT {
                break;
            }
            let bytes = transaction.signed().size() as u64;
            let readiness = match budget.funding(peer, bytes) {
                Some(Funding::Own) => Readiness::Ready,
                Some(Funding::Shared) => Readiness::Shared,
                None if tried == 0
                    && self.takes_urgent(parent)
                    && self.mempool.is_urgent(transaction) =>
                {
                    Readiness::Ready
                }
                None => {
                    let retry_at = Some(time.plus_millis(budget.wait_ms(peer, bytes)));
                    return Prospect { readiness: Some(Readiness::Paced), retry_at, content: None };
                }
            };
            let weight = weight(self.state(), transaction);
            tried += weight;
            if tried > LIGHT_WEIGHT {
                if *heavy >= HEAVY_BURST {
                    prospect.retry_at = Some(time.plus_millis(HEAVY_RETRY_MS));
                    break;
                }
                *heavy += weight;
            }
            let Err(rejection) = block.transaction(transaction) else {
                let content = Some(transaction.transaction().nonce);
                return Prospect { readiness: Some(readiness), retry_at: None, content };
            };
            if rejection.is_early() {
                prospect.readiness = Some(Readiness::Early);
            }
            prospect.readiness.get_or_insert(Readiness::Blocked);
            match rejection {
                Rejection::Table(craps::TableError::BettingOpen { until })
                    if until.height <= height =>
                {
                    prospect.retry_at = prospect.retry_at.into_iter().chain([until.time]).min();
                }
                Rejection::NoRoom => break,
                _ => {}
            }
        }
        prospect
    }
}
