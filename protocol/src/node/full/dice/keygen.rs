//! This validator's participation in generating the dice keys of the current and the next epoch.

use alloc::vec::Vec;
use core::time::Duration;

use crate::beacon::generation::{Generation, Participant, SignedRecord, Step};
use crate::block::ValidatorIndex;
use crate::chain::{Chain, State, rules};
use crate::collections::SortedMap;
use crate::identity::{Epoch, PeerId};
use crate::node::common::signer::Signer;
use crate::time::Time;

/// The interval between steps, which keeps key generation from delaying other work.
const STEP_INTERVAL: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub(super) struct KeyGenerator {
    participants: SortedMap<Epoch, Participant>,
    is_disabled: bool,
    next_step: Option<Time>,
}

impl KeyGenerator {
    #[cfg(feature = "simulation")]
    pub(super) const fn disable(&mut self) {
        self.is_disabled = true;
    }

    pub(super) const fn deadline(&self) -> Option<Time> {
        self.next_step
    }

    /// Joins the generations in `state`, leaves those that are over, and schedules the next step.
    pub(super) fn schedule(&mut self, now: Time, state: &State, signer: &Signer) {
        if self.is_disabled {
            return;
        }
        let membership = |generation: &Generation| {
            Some((generation.epoch, member_index(state, generation, signer.peer())?))
        };
        let joined: Vec<(Epoch, ValidatorIndex)> =
            generations(state).filter_map(membership).collect();
        self.participants
            .retain(|epoch, _| joined.iter().any(|(joined_epoch, _)| joined_epoch == epoch));
        for (epoch, index) in joined {
            let join = || Participant::new(signer.network(), index, signer.keypair());
            let participant = self.participants.entry(epoch).or_insert_with(join);
            if participant.index() != index {
                // A different validator change is now being prepared.
                *participant = join();
            }
        }
        if !self.participants.is_empty() {
            self.next_step.get_or_insert(now + STEP_INTERVAL);
        }
    }

    /// Performs one step if one is due. Unless the result is idle, the caller schedules the next.
    pub(super) fn step(&mut self, now: Time, chain: &mut Chain) -> Step {
        if self.next_step.take_if(|at| *at <= now).is_none() {
            return Step::Idle;
        }
        // Precompute before attesting: once all have attested, the next block may activate the key.
        if chain.work_ahead() {
            return Step::Opened;
        }
        // Only the final state is used: an attestation to the deals of an abandoned fork would be
        // rejected.
        let state = chain.state();
        let mut steps = generations(state).filter_map(|generation| {
            let participant = self.participants.get_mut(&generation.epoch)?;
            let index = participant.index();
            // Only where V5 excuses two deals, because an older release may have made this one.
            participant.set_binds_members(chain.may_have_had_other_members(generation.epoch));
            let deals = |version, dealer| state.deal_in(generation.epoch, version, dealer);
            let is_pending = |kind| chain.is_said(generation, index, kind);
            Some(participant.step(generation, &deals, is_pending))
        });
        steps.find(|step| !matches!(step, Step::Idle)).unwrap_or(Step::Idle)
    }

    /// Returns this validator's records that are not in a block yet.
    pub(super) fn pending<'a>(
        &'a self,
        chain: &'a Chain,
    ) -> impl Iterator<Item = &'a SignedRecord> {
        self.participants
            .iter()
            .flat_map(|(epoch, participant)| chain.records_of(*epoch, participant.index()))
    }
}

/// The generations to take part in. A blocked preparation must not become ready.
fn generations(state: &State) -> impl Iterator<Item = &Generation> {
    let next = if state.is_preparation_blocked() { None } else { state.next_generation() };
    [state.generation(), next].into_iter().flatten()
}

/// Returns the index of `peer` in a generation, unless this release does not know its epoch's
/// rules.
fn member_index(state: &State, generation: &Generation, peer: PeerId) -> Option<ValidatorIndex> {
    let preparing =
        state.reconfiguration().and_then(|reconfiguration| reconfiguration.preparing.as_ref());
    let is_next = generation.epoch > state.meta().epoch;
    if is_next && preparing.is_none_or(|next| next.rules > rules::NEWEST) {
        return None;
    }
    let index = generation.members.iter().position(|member| member.peer == peer)?;
    u16::try_from(index).ok().map(ValidatorIndex)
}
