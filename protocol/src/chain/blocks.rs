//! The finalized state, and the tree of executed blocks above it that may still be finalized. Each
//! of these is stored as a delta.

use alloc::vec::Vec;
use core::iter::successors;

use super::allowance::{Allowances, Bill};
use super::epochs::Last;
use super::execute::{Effects, Outcome, Slot};
use super::key_wait::KeyAge;
use super::outages::{MaxGap, Outages};
use super::overlay::{Delta, Overlay};
use super::state::State;
use super::table_index::Timer;
use super::transaction::TableId;
use crate::block::{BlockHash, Height, View};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::time::BlockTime;

/// Maximum number of executed blocks above the finalized one. Beyond that, the childless block with
/// the lowest view is evicted, and is executed again if needed. What then remains is a chain of
/// notarized blocks, one per view.
const UNFINALIZED: usize = 256;

/// The gap between block times from which the network counts as idle.
const IDLE_MS: u64 = 5000;

/// How often validators without an allowance get a turn to change the validators.
const PERIOD_MS: u64 = 5000;

/// The finalized block with its state, and the executed blocks above it.
#[derive(Clone, Debug)]
pub(super) struct Blocks {
    state: State,
    tip: BlockHash,
    finalized: BlockInfo,
    executed: SortedMap<BlockHash, Executed>,
    /// The wake-up times of tables that were asleep. Their shooter's deadline passed long before,
    /// so this node, as leader, grants the same time again. This is local policy, not a rule.
    woken: SortedMap<TableId, BlockTime>,
}

/// An executed block's slot and outlook.
#[derive(Clone, Copy, Debug)]
pub(super) struct BlockInfo {
    pub(super) slot: Slot,
    pub(super) outlook: Outlook,
    /// If it closes its epoch, the last ordinary block before it.
    pub(super) last: Option<Last>,
    /// The empty blocks up to this one that nobody has paid for, except those of an idle network.
    pub(super) unbilled: u64,
    /// Whether it is the first block of a [`PERIOD_MS`].
    pub(super) opens_period: bool,
    pub(super) outages: Outages,
    /// `None` if this node has not seen the block that put the dice key in force.
    pub(super) key: Option<KeyAge>,
}

/// The properties of a block's state that determine when the next blocks are needed.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Outlook {
    /// The earliest deadline for a house roll.
    pub(super) deadline: Option<BlockTime>,
    /// The earliest end of a betting window after this block's time.
    pub(super) betting_ends: Option<BlockTime>,
    /// The account that pays for an empty block, if a betting window needs one to end.
    pub(super) window_payer: Option<PeerId>,
    /// The view from which no roll needs blocks for its coin.
    pub(super) rolling_until: View,
    /// Whether a dice key is being generated, and does not just wait for its timer.
    pub(super) generating: bool,
    /// The earliest time at which the timer of a key generation expires.
    pub(super) stage_ends: Option<BlockTime>,
}

#[derive(Clone, Debug)]
struct Executed {
    parent: BlockHash,
    info: BlockInfo,
    delta: Delta,
    effects: Effects,
    bill: Bill,
}

impl Blocks {
    pub(super) fn new(state: State, tip: BlockHash, slot: Slot) -> Self {
        let outlook = Outlook::of(&Overlay { base: &state, deltas: Vec::new() }, slot);
        let outages = Outages::default();
        let finalized = BlockInfo {
            slot,
            outlook,
            last: None,
            unbilled: 0,
            opens_period: true,
            outages,
            key: None,
        };
        Self { state, tip, finalized, executed: SortedMap::new(), woken: SortedMap::new() }
    }

    pub(super) const fn state(&self) -> &State {
        &self.state
    }

    /// The latest finalized block.
    pub(super) const fn tip(&self) -> BlockHash {
        self.tip
    }

    pub(super) const fn finalized(&self) -> &BlockInfo {
        &self.finalized
    }

    /// The number of executed blocks above the finalized one.
    #[cfg(test)]
    pub(super) fn unfinalized(&self) -> usize {
        self.executed.len()
    }

    /// The slot and outlook of the finalized block or of one executed above it.
    pub(super) fn info(&self, block: &BlockHash) -> Option<&BlockInfo> {
        if *block == self.tip {
            return Some(&self.finalized);
        }
        self.executed.get(block).map(|executed| &executed.info)
    }

    /// The state after a block.
    pub(super) fn overlay(&self, block: &BlockHash) -> Option<Overlay<'_>> {
        let mut deltas = Vec::new();
        let mut at = *block;
        while at != self.tip {
            let executed = self.executed.get(&at)?;
            if !executed.delta.entries.is_empty() {
                deltas.push(&executed.delta);
            }
            at = executed.parent;
        }
        Some(Overlay { base: &self.state, deltas })
    }

    /// The bills of a block and its ancestors that are not finalized yet.
    pub(super) fn unpaid(&self, block: &BlockHash) -> Vec<&Bill> {
        let chain = successors(self.executed.get(block), |child| self.executed.get(&child.parent));
        chain.map(|executed| &executed.bill).collect()
    }

    /// Stores an executed block, whose parent must be known.
    pub(super) fn insert(
        &mut self,
        hash: BlockHash,
        parent: BlockHash,
        slot: Slot,
        outcome: Outcome,
        bill: Bill,
        max_gap: MaxGap,
    ) {
        let Outcome { delta, commitments, effects, usages, has_unconfirmed_rolls, .. } = outcome;
        let before = *self.info(&parent).expect("a block is executed on its parent");
        let Outlook { window_payer, betting_ends, .. } = before.outlook;
        let outlook_may_change = delta.touches_tables_or_dice()
            || window_payer.is_some()
            || betting_ends.is_some_and(|end| end <= slot.time);
        let is_free = window_payer.is_some() || slot.time >= before.slot.time.plus_millis(IDLE_MS);
        let unbilled = if usages.is_empty() { before.unbilled + u64::from(!is_free) } else { 0 };
        let opens_period = slot.time.0 / PERIOD_MS > before.slot.time.0 / PERIOD_MS;
        let outages = before.outages.extend(before.slot.time, slot.time, max_gap);
        let has_new_key = delta.touches_generation()
            && self
                .overlay(&parent)
                .is_some_and(|overlay| overlay.meta().dice_key_hash != commitments.dice_key);
        let key = if has_new_key {
            Some(KeyAge { since: slot.time, has_rolled: false })
        } else {
            before.key
        };
        let key =
            key.map(|key| KeyAge { has_rolled: key.has_rolled || has_unconfirmed_rolls, ..key });
        let info = BlockInfo { slot, last: None, unbilled, opens_period, outages, key, ..before };
        self.executed.insert(hash, Executed { parent, info, delta, effects, bill });
        if outlook_may_change {
            let overlay = self.overlay(&hash).expect("just inserted on a known parent");
            let outlook = Outlook::of(&overlay, slot);
            self.executed.entry(hash).and_modify(|executed| executed.info.outlook = outlook);
        }
        self.make_room(&hash);
    }

    /// Stores a closing block, which does not change the state.
    pub(super) fn insert_closing(&mut self, hash: BlockHash, parent: BlockHash, info: BlockInfo) {
        let (delta, effects, bill) = Default::default();
        self.executed.insert(hash, Executed { parent, info, delta, effects, bill });
        self.make_room(&hash);
    }

    /// Finalizes a child of the latest finalized block, and drops all blocks that do not descend
    /// from it. Its bill is paid from `allowances`.
    pub(super) fn finalize(&mut self, hash: &BlockHash, allowances: &mut Allowances) -> Effects {
        let block = self.executed.remove(hash).expect("only executed blocks are finalized");
        assert_eq!(block.parent, self.tip, "blocks are finalized in order");
        self.note_woken(&block);
        allowances.pay(&block.bill, &self.state, &block.delta);
        self.state.apply(block.delta);
        allowances.trim(block.info.slot.time);
        self.tip = *hash;
        self.finalized = block.info;
        let mut order: Vec<(Height, BlockHash)> =
            self.executed.iter().map(|(hash, block)| (block.info.slot.height, *hash)).collect();
        // Parents come first, so one pass drops whole branches.
        order.sort_unstable();
        for (_, hash) in order {
            let parent = self.executed[&hash].parent;
            if parent != self.tip && !self.executed.contains_key(&parent) {
                self.executed.remove(&hash);
            }
        }
        block.effects
    }

    fn note_woken(&mut self, block: &Executed) {
        for (id, entry) in block.delta.tables() {
            let before = self.state.table(id);
            match entry {
                Some(after) if after.table.deadline().is_some() => {
                    if before.is_some_and(|before| before.table.is_asleep()) {
                        self.woken.insert(id, block.info.slot.time);
                    }
                }
                // It rolls, sleeps or is closed.
                _ => drop(self.woken.remove(&id)),
            }
        }
    }

    /// The end of the grace period before a house roll at a table that has just woken up.
    pub(super) fn grace_until(&self, id: TableId) -> Option<BlockTime> {
        let table = &self.state.table(id)?.table;
        if table.is_asleep() {
            // It has woken up in a block that is not final, so its grace period has not started.
            return Some(BlockTime(u64::MAX));
        }
        // The grace period is for the shooter, so a table without one has none.
        table.shooter()?;
        let woken = self.woken.get(&id)?;
        Some(woken.plus_millis(table.rules().shooter_ms))
    }

    fn make_room(&mut self, newest: &BlockHash) {
        if self.executed.len() <= UNFINALIZED {
            return;
        }
        let parents: SortedSet<BlockHash> =
            self.executed.values().map(|block| block.parent).collect();
        let victim = self
            .executed
            .iter()
            .filter(|(hash, _)| *hash != newest && !parents.contains(*hash))
            .min_by_key(|(_, block)| block.info.slot.view)
            .map(|(hash, _)| *hash);
        if let Some(victim) = victim {
            self.executed.remove(&victim);
        }
    }
}

impl Outlook {
    /// The outlook after the block in `slot`, whose state is `overlay`.
    fn of(overlay: &Overlay<'_>, slot: Slot) -> Self {
        let first = |timer, from| overlay.timers(timer, from).next().map(|(at, _)| BlockTime(at));
        let short = overlay.timers(Timer::WindowHeight, slot.height.next().0.saturating_add(1));
        let payers = short.filter_map(|(_, id)| Some((id, overlay.table_payer(id)?)));
        let richest = payers.max_by_key(|(id, peer)| (overlay.balance(peer), *id));
        let current = overlay.generation().filter(|generation| generation.is_running());
        let next = match overlay.next_generation() {
            Some(_) if overlay.is_preparation_blocked() => None,
            next => next,
        };
        let timers =
            || current.into_iter().chain(next).map(|generation| generation.stage.ends_at());
        let after_block = slot.time.0.checked_add(1);
        Self {
            deadline: first(Timer::Deadline, 0),
            betting_ends: after_block.and_then(|from| first(Timer::BettingEnds, from)),
            window_payer: richest.map(|(_, peer)| peer),
            rolling_until: overlay.rolls_need_blocks_until(),
            generating: timers().any(|timer| timer.is_none()),
            stage_ends: timers().flatten().min(),
        }
    }
}
