//! A model of key generation, written from `docs/dice.md`, The dice key. It knows who cheats whom, and
//! so needs no cryptography.

use crate::beacon::generation::{Generation, Record, Stage, Statement};
use crate::block::{Height, ValidatorIndex};
use crate::collections::{SortedMap, SortedSet};
use crate::time::BlockTime;

/// A step with K records ends after this many blocks, and one for each member.
const DEADLINE_BLOCKS: u64 = 32;
/// D1.
const TIMER_MS: u64 = 5_000;

pub(super) struct Model {
    members: usize,
    /// The victim of each cheating dealer.
    victims: SortedMap<ValidatorIndex, ValidatorIndex>,
    /// The block in which the step began.
    began: Height,
    state: State,
}

/// The state in which the model and the core must agree.
#[derive(Debug, Default, PartialEq, Eq)]
struct State {
    version: u32,
    step: Step,
    /// The expiry of the timer, while it runs.
    expiry: Option<BlockTime>,
    dealers: SortedSet<ValidatorIndex>,
    attested: SortedSet<ValidatorIndex>,
    excluded: SortedSet<ValidatorIndex>,
    /// The dealers whose deals make up the key.
    counted: SortedSet<ValidatorIndex>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Step {
    #[default]
    Deal,
    Attest,
    Key,
}

impl Model {
    /// At most f dealers may cheat.
    pub(super) fn new(members: usize, victims: SortedMap<ValidatorIndex, ValidatorIndex>) -> Self {
        Self { members, victims, began: Height(0), state: State::default() }
    }

    /// Applies a member's genuine record. Returns whether the block may contain it.
    pub(super) fn include(&mut self, record: &Record) -> bool {
        let (state, author) = (&mut self.state, record.author);
        if record.version != state.version {
            return false;
        }
        match (&record.statement, state.step) {
            (Statement::Deal(_), Step::Deal) => {
                !state.excluded.contains(&author) && state.dealers.insert(author)
            }
            (Statement::Attest(_), Step::Attest | Step::Key) => {
                let has_cheated = |dealer: &&_| self.victims.get(*dealer) == Some(&author);
                state.excluded.extend(state.dealers.iter().filter(has_cheated));
                state.attested.insert(author)
            }
            (Statement::Deal(_), Step::Attest | Step::Key) | (Statement::Attest(_), Step::Deal) => {
                false
            }
        }
    }

    /// Takes the step that is due at the end of a block. It has a `time` if the rules have the timer.
    pub(super) fn end_block(&mut self, height: Height, time: Option<BlockTime>, has_record: bool) {
        let State { step, dealers, attested, excluded, counted, .. } = &self.state;
        let remaining = dealers - excluded;
        match step {
            Step::Deal => {
                let (records, eligible) = (dealers.len(), self.members - excluded.len());
                if records == eligible || self.has_timed_out(records, height, time, has_record) {
                    self.begin(Step::Attest, height);
                }
            }
            Step::Attest if remaining.len() < self.threshold() => self.begin_run(height),
            Step::Attest => {
                let records = attested.len();
                if records == self.members || self.has_timed_out(records, height, time, has_record)
                {
                    self.state.counted = remaining;
                    self.begin(Step::Key, height);
                }
            }
            // A late complaint retires the key.
            Step::Key if !counted.is_disjoint(excluded) => self.begin_run(height),
            Step::Key => {}
        }
    }

    /// Whether there is a key, of which this member can compute its share.
    pub(super) fn has_share(&self, member: ValidatorIndex) -> bool {
        let has_cheated = |dealer| self.victims.get(dealer) == Some(&member);
        self.state.step == Step::Key && !self.state.counted.iter().any(has_cheated)
    }

    pub(super) fn assert_matches(&self, generation: &Generation, height: Height) {
        let step = match generation.stage {
            Stage::Dealing { .. } => Step::Deal,
            Stage::Attesting { .. } => Step::Attest,
            Stage::Active => Step::Key,
            Stage::Exhausted => panic!("more than f dealers are excluded in block {height}"),
        };
        let state = State {
            version: generation.version,
            step,
            expiry: generation.stage.ends_at(),
            dealers: generation.deals.keys().copied().collect(),
            attested: generation.attested.clone(),
            excluded: generation.excluded.clone(),
            counted: generation.counted.clone(),
        };
        assert_eq!(
            state, self.state,
            "the core (left) differs from the model after block {height}"
        );
    }

    /// Whether a step with so many records ends at a deadline. Starts and stops its timer.
    fn has_timed_out(
        &mut self,
        records: usize,
        height: Height,
        time: Option<BlockTime>,
        has_record: bool,
    ) -> bool {
        if records < self.threshold() {
            return false;
        }
        if height.0 >= self.began.0 + DEADLINE_BLOCKS + self.members as u64 {
            return true;
        }
        match time {
            // D1 and D3.
            Some(time) if !has_record => {
                time >= *self.state.expiry.get_or_insert(time.plus_millis(TIMER_MS))
            }
            // D2.
            Some(_) | None => {
                self.state.expiry = None;
                false
            }
        }
    }

    const fn threshold(&self) -> usize {
        self.members - (self.members - 1) / 3
    }

    fn begin_run(&mut self, height: Height) {
        let excluded = core::mem::take(&mut self.state.excluded);
        self.state = State { version: self.state.version + 1, excluded, ..State::default() };
        self.began = height;
    }

    const fn begin(&mut self, step: Step, height: Height) {
        (self.state.step, self.state.expiry, self.began) = (step, None, height);
    }
}
