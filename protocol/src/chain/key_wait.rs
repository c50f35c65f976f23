//! The wait before the first roll under a dice key that lacks attestations (`docs/epochs.md`, F6).
//! This is not a validity rule. A block that a quorum finalizes is executed regardless.

use super::Chain;
use super::execute::Execution;
use super::rules::Features;
use crate::beacon::generation::{SignedRecord, VerifiedRecord};
use crate::block::{BlockHash, Header, ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::hooks::{self, LimitGroup, flaw};
use crate::identity::PeerId;
use crate::time::BlockTime;

/// How long leaders wait for a validator's attestation.
const WAIT_MS: u64 = 60_000;
const SCALED_WAIT_MS: u64 = 1_500;

/// Voters wait less by one part in this many, so that a leader with a fast clock keeps its view.
const VOTER_MARGIN: u64 = 6;

/// The failed views without a final roll after which a leader waits for the key's full age, as
/// a validator does that knows of no absence. One alone may be chance, as when a new one is late.
const MAX_FAILURES: u8 = 2;

/// The local knowledge that shortens the wait.
#[derive(Clone, Debug, Default)]
pub(super) struct KeyWait {
    /// Since when validators have been absent.
    absences: SortedMap<PeerId, BlockTime>,
    failures: Failures,
    /// Whether the wait always counts from the key, as if no absence were known.
    #[cfg(test)]
    pub(super) is_never_shortened: bool,
}

/// The views that have failed under one key while a shortened wait was over.
#[derive(Clone, Copy, Debug, Default)]
struct Failures {
    key_since: BlockTime,
    count: u8,
    last: View,
}

/// The dice key in the state after a block.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeyAge {
    /// The time of the block that put it in force.
    pub(super) since: BlockTime,
    /// Whether it has been used while it lacked attestations.
    pub(super) has_rolled: bool,
}

/// The condition that keeps rolls out of a block that this node builds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum RollGuard {
    #[default]
    Nothing,
    /// A valid complaint in the block.
    Complaint,
    /// That, or a missing attestation.
    Attestations,
}

impl KeyWait {
    /// Notes a final roll, which shows that a quorum has stopped waiting.
    pub(super) const fn on_roll(&mut self) {
        self.failures.count = 0;
    }

    fn failures_under(&self, key: KeyAge) -> u8 {
        if self.failures.key_since == key.since { self.failures.count } else { 0 }
    }
}

impl Chain {
    /// Sets since when validators have been absent.
    pub(crate) fn set_absences(&mut self, absences: SortedMap<PeerId, BlockTime>) {
        self.key_wait.absences = absences;
    }

    /// Whether any validator is known to be absent.
    pub(crate) fn has_absences(&self) -> bool {
        !self.key_wait.absences.is_empty()
    }

    /// Makes the wait count from the key, as if no absence were known.
    #[cfg(test)]
    pub(crate) const fn never_shorten_key_wait(&mut self) {
        self.key_wait.is_never_shortened = true;
    }

    /// Notes that a present leader's `view` on `parent` has failed, perhaps because other
    /// validators still wait.
    pub(crate) fn note_disputed_view(
        &mut self,
        parent: &BlockHash,
        view: View,
        proposal: Option<&Header>,
    ) {
        let Some(key) = self.new_unconfirmed_key(parent) else { return };
        // A voter that still waits refuses a roll, and such a leader proposes nothing.
        let may_be_refusal =
            proposal.map_or(!key.has_rolled, |header| header.commitments.has_rolls);
        if may_be_refusal
            && self.key_wait.failures.last != view
            && self.rolls_wait_until(parent).is_none()
        {
            let count = self.key_wait.failures_under(key) + 1;
            self.key_wait.failures = Failures { key_since: key.since, count, last: view };
        }
    }

    /// Until when the rolls after `parent` wait for attestations; `None` if they do not wait.
    pub(crate) fn rolls_wait_until(&self, parent: &BlockHash) -> Option<BlockTime> {
        let key = self.new_unconfirmed_key(parent)?;
        let until = self.leader_waits_from(parent, key)?.plus_millis(self.key_wait_ms());
        (self.blocks.info(parent)?.slot.time.max(self.clock) < until).then_some(until)
    }

    /// Returns the roll guard for this node's block on `parent`.
    pub(super) fn roll_guard(&self, parent: &BlockHash, block: &Execution<'_>) -> RollGuard {
        if self.awaits_complaint(block) {
            return RollGuard::Attestations;
        }
        let is_recent = |since| self.is_younger(since, block, self.key_wait_ms());
        let Some(key) = self.key_of(parent, block).filter(|key| is_recent(key.since)) else {
            return RollGuard::Nothing;
        };
        if block.opens_epoch() || self.leader_waits_from(parent, key).is_some_and(is_recent) {
            RollGuard::Attestations
        } else {
            RollGuard::Complaint
        }
    }

    /// Whether this node refuses its vote if a block on `parent` rolls under an unconfirmed key.
    pub(super) fn refuses_early_rolls(&self, parent: &BlockHash, block: &Execution<'_>) -> bool {
        let wait_ms = self.key_wait_ms();
        let is_recent = |since| self.is_younger(since, block, wait_ms - wait_ms / VOTER_MARGIN);
        self.awaits_complaint(block)
            || self.key_of(parent, block).is_some_and(|key| {
                is_recent(key.since)
                    && (block.opens_epoch() || self.waits_from(parent, key).is_some_and(is_recent))
            })
    }

    /// The pending complaints that keep rolls out of blocks, however old the key is. Earlier rules
    /// give every leader a turn before a key comes into force.
    fn blocking_complaints(&self) -> impl Iterator<Item = &VerifiedRecord> {
        let applies = self.has_policies
            && Features::of(self.state().rules()).stage_timers
            && !flaw!(ComplaintIgnored);
        applies.then(|| self.records.complaints()).into_iter().flatten()
    }

    /// One such complaint, which is enough to keep a leader from proposing rolls.
    pub(crate) fn blocking_complaint(&self) -> Option<&SignedRecord> {
        if flaw!(ComplaintNotSpread) {
            return None;
        }
        self.blocking_complaints().next().map(VerifiedRecord::signed)
    }

    /// Whether a block that has not run yet could include such a complaint. Its rolls would be
    /// stranded whether or not it does.
    fn awaits_complaint(&self, block: &Execution<'_>) -> bool {
        self.blocking_complaints().any(|record| block.expects(record).is_ok())
    }

    /// The key after `parent`, if it lacks attestations and is younger than the full wait.
    fn new_unconfirmed_key(&self, parent: &BlockHash) -> Option<KeyAge> {
        let info = self.blocks.info(parent)?;
        let key = info.key?;
        let is_new = info.slot.time.max(self.clock) < key.since.plus_millis(self.key_wait_ms());
        if !is_new {
            return None;
        }
        self.blocks.overlay(parent)?.generation()?.awaits_attestations().then_some(key)
    }

    fn key_of(&self, parent: &BlockHash, block: &Execution<'_>) -> Option<KeyAge> {
        if block.opens_epoch() {
            return Some(KeyAge { since: block.slot.time, has_rolled: false });
        }
        self.blocks.info(parent)?.key
    }

    fn leader_waits_from(&self, parent: &BlockHash, key: KeyAge) -> Option<BlockTime> {
        if self.key_wait.failures_under(key) >= MAX_FAILURES {
            return Some(key.since);
        }
        self.waits_from(parent, key)
    }

    /// The start of the wait: when the last validator without an attestation left, and at the
    /// latest when the key came into force. `None` once the key has been used.
    fn waits_from(&self, parent: &BlockHash, key: KeyAge) -> Option<BlockTime> {
        #[cfg(test)]
        if self.key_wait.is_never_shortened {
            return Some(key.since);
        }
        if key.has_rolled {
            return None;
        }
        let state = self.blocks.overlay(parent)?;
        let generation = state.generation()?;
        let members = (0..).map(ValidatorIndex).zip(generation.members.iter());
        // This runs after every event, so it walks both sorted lists instead of searching.
        let mut attested = generation.attested.iter().peekable();
        let missing =
            members.filter(|(index, _)| attested.next_if(|next| *next == index).is_none());
        let mut latest: Option<BlockTime> = None;
        for (index, member) in missing {
            let Some(&left) = self.key_wait.absences.get(&member.peer) else {
                return Some(key.since);
            };
            // A member that has dealt was there a moment ago, even if its votes do not arrive.
            if generation.deals.contains_key(&index) {
                return Some(key.since);
            }
            latest = latest.max(Some(left));
        }
        Some(latest.map_or(key.since, |latest| latest.min(key.since)))
    }

    /// The local clock counts as well as the block's time: refused blocks do not advance block
    /// time, and must not extend the wait.
    fn is_younger(&self, since: BlockTime, block: &Execution<'_>, age_ms: u64) -> bool {
        block.slot.time.max(self.clock) < since.plus_millis(age_ms)
    }

    fn key_wait_ms(&self) -> u64 {
        match (self.has_policies, hooks::is_scaled(LimitGroup::KeyWait)) {
            (false, _) => 0,
            (true, false) => WAIT_MS,
            (true, true) => SCALED_WAIT_MS,
        }
    }
}

impl Execution<'_> {
    /// Whether rolls wait, so that absent validators can still complain about the dice key.
    pub(super) fn rolls_wait(&self) -> bool {
        match self.policy.roll_guard {
            RollGuard::Nothing => false,
            RollGuard::Complaint => {
                self.writes.generation().is_some_and(|generation| generation.has_complaint())
            }
            RollGuard::Attestations => self.is_key_unconfirmed(),
        }
    }

    /// Whether a complaint can still retire the dice key, or has done so in this block.
    pub(super) fn is_key_unconfirmed(&self) -> bool {
        self.writes.generation().is_some_and(|generation| generation.may_be_retired())
    }

    fn opens_epoch(&self) -> bool {
        self.writes.meta().epoch != self.below.meta().epoch
    }
}
