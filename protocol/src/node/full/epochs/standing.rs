//! How validators stand: who is marked, who has voted in the present view, and whether this node may
//! leave (`docs/epochs.md`, V2 and E8).

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Serialize;

use crate::block::{Height, View};
use crate::chain::{Invalid, Offence, State, StateEntry, StateKey};
use crate::consensus::Decided;
use crate::identity::{Epoch, PeerId};
use crate::node::Node;
use crate::wire::{Text, limits};

/// How the validators stand, this node among them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Standing {
    /// Validators that provably broke the rules.
    pub marked: Vec<Marked>,
    /// Whether this node may go offline, if a change leaves it out.
    pub leaving: Option<Leaving>,
    /// The validators whose votes in the present view have arrived here, in order.
    pub voted: Vec<u16>,
    /// How many blocks built by this node have failed its own check since it started. They are
    /// never proposed. Anything but 0 indicates a bug.
    pub build_failures: u64,
    /// A description of the latest such failure.
    pub last_build_failure: Option<String>,
    /// The member list of a private network's current key, if this node has one.
    pub members: Option<Vec<PeerId>>,
    /// Whether more transactions are pending than the next block can take, so that clients with
    /// several pending ones are refused.
    pub is_congested: bool,
    /// Whether this node's own transactions are delayed because its account has used up its allowance.
    pub is_paced: bool,
    /// How many transactions were evicted from the mempool since the node started.
    pub evictions: u64,
}

/// A validator that provably broke the rules. The next change leaves it out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Marked {
    /// Who.
    pub peer: PeerId,
    /// What it is called, if it chose a name.
    pub name: Option<Text<{ limits::NAME_BYTES }>>,
    /// What it did.
    pub offence: Offence,
}

/// How far a validator that a change leaves out has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub enum Leaving {
    /// It still counts: the others need it until a block of the next epoch is final.
    MustStay {
        /// The last height at which the change may become ready. After that nothing has changed.
        until: Height,
    },
    /// The next epoch has begun without it.
    MayGo,
}

impl Node {
    /// How the validators stand in the final state.
    pub fn standing(&self) -> Standing {
        let state = self.chain.state();
        let progress = self.consensus.progress();
        let voted = progress.notarize.union(&progress.nullify).map(|index| index.0).collect();
        let members = self.privacy.keyring().members().map(Iterator::collect);
        let (build_failures, last_build_failure) = self.build_failures.clone();
        let standing = Standing {
            members,
            voted,
            build_failures,
            last_build_failure,
            is_congested: self.chain.is_congested(),
            is_paced: self.chain.is_paced(&self.address.peer),
            evictions: self.chain.evictions(),
            ..Standing::default()
        };
        let Some(council) = state.council() else { return standing };
        let own = self.address.peer;
        let marked = council.marks.iter().map(|(peer, offence)| Marked {
            peer: *peer,
            name: state.name(peer).map(|name| name.name.clone()),
            offence: *offence,
        });
        let leaving = if council.has(&own) {
            let stays = |card: &crate::chain::ValidatorCard| card.address.peer == own;
            let next = council.preparing.as_ref();
            let next = next.filter(|next| !next.cards.iter().any(stays));
            next.map(|next| Leaving::MustStay { until: next.until() })
        } else {
            self.validated_last(state).then_some(Leaving::MayGo)
        };
        Standing { marked: marked.collect(), leaving, ..standing }
    }

    /// A description of the latest block built by this node that failed its own check.
    pub fn last_build_failure(&self) -> Option<&str> {
        self.build_failures.1.as_deref()
    }

    pub(crate) fn note_build_failure(&mut self, view: View, invalid: &Invalid) {
        let (count, last) = &mut self.build_failures;
        *count += 1;
        *last = Some(format!("this validator built an invalid block in view {view}: {invalid}"));
    }

    /// Whether this node validated in the last epoch.
    fn validated_last(&self, state: &State) -> bool {
        let own = self.address.peer;
        match state.meta().epoch.0 {
            0 => false,
            1 => self.genesis.validators.iter().any(|card| card.address.peer == own),
            epoch => {
                let begun_by = state.entry(&StateKey::End(Epoch(epoch - 2)));
                let Some(StateEntry::End(end)) = begun_by else { return false };
                Decided::as_end(end).is_some_and(|closing| closing.validators.contains(&own))
            }
        }
    }
}
