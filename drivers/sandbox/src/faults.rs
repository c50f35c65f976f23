//! The visitor's controls, and their bound.
//!
//! Crashes and cuts are unlimited, because they never threaten safety. A validator that has lost
//! its journal or shared its key may contradict its own votes, and four validators tolerate only
//! one such fault. With two, the network could fork or stop for good.

use alloc::vec::Vec;

use bitcraps_protocol::consensus::Statement;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::journal::Entry;
use serde::Serialize;

use crate::world::{Source, VALIDATORS, World};

/// A validator that is more blocks behind than this is shown as catching up.
const MAX_LAG_BLOCKS: u64 = 3;

/// A fault that the visitor can inject into a validator, or its repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Control {
    /// Drop its node and its unsynced records.
    Crash,
    /// Start it from its journal.
    Restart,
    /// Close its links, and refuse new ones.
    CutOff,
    /// End a cut.
    Reconnect,
    /// Restart it with an empty journal.
    Wipe,
    /// Run a second node with its key, until the chain has marked that key.
    VoteTwice,
}

/// The control is not offered for that validator now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this control is not offered for the validator now")]
pub struct NotOfferedError;

/// One validator, as the panel shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ValidatorView {
    /// Its state.
    pub state: ValidatorState,
    /// The height of the newest block in its journal.
    pub height: u64,
    /// Whether the chain records that it has equivocated.
    pub is_marked: bool,
    /// The controls that are offered for it.
    pub controls: Vec<Control>,
}

/// The state of a validator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ValidatorState {
    /// It is healthy.
    Voting,
    /// Its node is not running.
    Crashed,
    /// It has no links.
    CutOff,
    /// It fetches blocks that it has missed.
    CatchingUp,
    /// Its journal lacks some of its votes, and it has not finished amnesia recovery.
    Abstaining,
    /// A second node uses its key.
    Duplicated,
}

#[derive(Default)]
pub(crate) struct Faults {
    /// Which have not voted since a restart. Beside a copy, too few would vouch for them.
    is_in_doubt: [bool; VALIDATORS],
    /// The validator whose key has been copied. Its journal may lack the copy's votes, so it counts
    /// as the one faulty validator from then on, even if it is never caught.
    cheat: Option<usize>,
    /// Whether copies of it are started until it is marked.
    is_cheating: bool,
    copies: usize,
    is_marked: bool,
    is_recovering: [bool; VALIDATORS],
}

impl Control {
    /// All controls, in the order of their numbers in the WebAssembly interface.
    pub const ALL: [Self; 6] =
        [Self::Crash, Self::Restart, Self::CutOff, Self::Reconnect, Self::Wipe, Self::VoteTwice];
}

impl ValidatorState {
    pub(crate) const fn can_vote(self) -> bool {
        matches!(self, Self::Voting | Self::CatchingUp | Self::Duplicated)
    }
}

impl Faults {
    pub(crate) fn apply(
        &mut self,
        world: &mut World,
        validator: usize,
        control: Control,
    ) -> Result<(), NotOfferedError> {
        if validator >= VALIDATORS || !self.offers(world, validator, control) {
            return Err(NotOfferedError);
        }
        if self.cheat == Some(validator) {
            self.stop_cheating(world);
        }
        match control {
            Control::Crash => world.crash(validator),
            Control::Restart => {
                self.is_in_doubt[validator] = true;
                world.start(validator);
            }
            Control::CutOff => world.set_cut_off(validator, true),
            Control::Reconnect => world.set_cut_off(validator, false),
            Control::Wipe => {
                self.is_recovering[validator] = true;
                world.wipe(validator);
            }
            Control::VoteTwice => {
                self.cheat = Some(validator);
                self.is_cheating = true;
                self.start_copy(world);
            }
        }
        Ok(())
    }

    pub(crate) fn on_durable(&mut self, world: &mut World, from: Source, entry: &Entry) {
        let Entry::Vote(vote) = entry else { return };
        if !from.is_copy && core::mem::take(&mut self.is_in_doubt[from.validator]) {
            self.start_copy(world);
        }
        // A finalize vote shows that it holds a new notarization, the last step of recovery.
        if self.is_recovering[from.validator]
            && !from.is_copy
            && matches!(vote.statement, Statement::Finalize { .. })
            && world.node(from.validator).is_some_and(|node| node.status().abstains.is_none())
        {
            self.is_recovering[from.validator] = false;
            self.start_copy(world);
        }
    }

    pub(crate) fn on_notice(&mut self, world: &mut World, from: Source, notice: &Notice) {
        if let Notice::Abstains { .. } = notice {
            // One of two nodes with a key has received the other's vote before casting its own.
            self.is_recovering[from.validator] |= !from.is_copy;
            world.remove_copy();
            self.start_copy(world);
        }
        // Evidence is not enough: a crash of its holder can lose the accusation.
        if matches!(notice, Notice::Finalized { .. })
            && !self.is_marked
            && let Some(cheat) = self.cheat
            && let Some(node) = world.node(from.validator)
        {
            let key = node.genesis().validators[cheat].address.peer;
            self.is_marked = node.standing().marked.iter().any(|marked| marked.peer == key);
            if self.is_marked {
                self.stop_cheating(world);
            }
        }
    }

    pub(crate) fn describe(&self, world: &World) -> [ValidatorView; VALIDATORS] {
        core::array::from_fn(|validator| ValidatorView {
            state: self.state(world, validator),
            height: world.height_of(validator).0,
            is_marked: self.is_marked && self.cheat == Some(validator),
            controls: Control::ALL
                .into_iter()
                .filter(|control| self.offers(world, validator, *control))
                .collect(),
        })
    }

    fn state(&self, world: &World, validator: usize) -> ValidatorState {
        if world.node(validator).is_none() {
            ValidatorState::Crashed
        } else if world.is_cut_off(validator) {
            ValidatorState::CutOff
        } else if self.is_recovering[validator] {
            ValidatorState::Abstaining
        } else if self.is_cheating && self.cheat == Some(validator) {
            ValidatorState::Duplicated
        } else if world.height_of(validator).0 + MAX_LAG_BLOCKS < world.height().0 {
            ValidatorState::CatchingUp
        } else {
            ValidatorState::Voting
        }
    }

    fn offers(&self, world: &World, validator: usize, control: Control) -> bool {
        let is_running = world.node(validator).is_some();
        let may_be_faulty = || {
            self.cheat.is_none_or(|cheat| cheat == validator)
                && (0..VALIDATORS).all(|it| self.state(world, it) == ValidatorState::Voting)
        };
        match control {
            Control::Crash => is_running,
            Control::Restart => !is_running,
            Control::CutOff => is_running && !world.is_cut_off(validator),
            Control::Reconnect => world.is_cut_off(validator),
            Control::Wipe => may_be_faulty(),
            Control::VoteTwice => !self.is_marked && may_be_faulty(),
        }
    }

    /// Starts a copy if one is wanted, with another witness than the last.
    fn start_copy(&mut self, world: &mut World) {
        let Some(cheat) = self.cheat else { return };
        let is_voting = !self.is_recovering[cheat] && !self.is_in_doubt[cheat];
        if self.is_cheating && is_voting && !world.has_copy() {
            self.copies += 1;
            world.start_copy(cheat, (cheat + 1 + self.copies % (VALIDATORS - 1)) % VALIDATORS);
        }
    }

    fn stop_cheating(&mut self, world: &mut World) {
        self.is_cheating = false;
        world.remove_copy();
    }
}
