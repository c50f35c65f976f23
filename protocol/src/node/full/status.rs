//! Builds a full node's [`Status`], including the description of what it is waiting for.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use super::Full;
use super::diagnostics::AWAITS_DISK;
use super::epochs::removal::automatic_removal;
use crate::beacon::generation::{Generation, Stage};
use crate::beacon::threshold;
use crate::block::ValidatorIndex;
use crate::chain::State;
use crate::chain::rules::Features;
use crate::collections::{SortedMap, SortedSet};
use crate::consensus::Progress;
use crate::consensus::halt::Halt;
use crate::consensus::jump::JumpWait;
use crate::diagnostic::Validators;
use crate::identity::PeerId;
use crate::node::common::neighbours::NeighbourHeights;
use crate::node::common::status::{DiceStatus, RelayedStatus, Status};

/// The age of an unsynced vote from which the disk is what a validator waits for. It is below the
/// shortest view timeout, after which a sole validator may get no further event.
const SLOW_SYNC: Duration = Duration::from_millis(200);

const AWAITS_LOST_BLOCKS: &str = "the game went back to an earlier state, and waits about 20 s for \
    nodes that have later blocks: friends should start their nodes now";
const DISPUTED_BRANCH: &str = "a peer has other blocks than this node, and claims that they are \
    current: the game may have been restored from a backup. Connect to its host to find out";
const DISPUTED_BY_VALIDATORS: &str = "peers have other blocks than this node, and claim that those \
    are current. Ask the validators' operators: if the network plays on from a backup without this \
    node's last blocks, run `bitcraps store reset` here, and start the node again";
const TOO_MANY_LOST: &str = ". If a third of the validators or more have lost their journals or \
    started from old copies, start each of those with --accept-lost-journal";

impl Full {
    pub(in crate::node) fn status(&self) -> Status {
        let _hooks = self.hooks.enter();
        let validators = self.consensus.validators();
        let finalized = self.consensus.finalized();
        let others = validators.indexes().filter_map(|index| {
            let peer = validators.peer(index)?;
            let relayed = peer != self.signer.peer() && !self.mesh.is_linked(peer);
            let is_relayed = relayed && self.mesh.is_near(peer);
            is_relayed.then_some(RelayedStatus { peer, validator: index.0 })
        });
        Status {
            validator: self.consensus.index().map(|index| index.0),
            insecure_dealer: self.chain.state().is_dealt(),
            epoch: finalized.epoch,
            view: self.consensus.view(),
            height: finalized.height,
            block: self.consensus.finalized_hash(),
            state_root: finalized.commitments.state,
            time: finalized.time,
            snapshot: self.sync.newest_snapshot(),
            relayed: others.collect(),
            waiting_transactions: self.chain.mempool_len() as u32,
            dice: self.dice_status(),
            waiting_for: self.waiting_for(),
            abstains: self.consensus.abstains(),
            halted: self.halted().map(|halt| halt.reason.clone()),
            private: self.privacy.status(),
            ..Status::of_network(
                self.address(),
                self.chain.network(),
                &self.genesis,
                validators,
                &self.mesh,
            )
        }
    }

    pub(in crate::node) const fn halted(&self) -> Option<&Halt> {
        self.actions.halted()
    }

    pub(in crate::node) fn neighbour_heights(&self) -> NeighbourHeights {
        let _hooks = self.hooks.enter();
        if self.privacy.keyring().is_left_out() {
            return NeighbourHeights::default();
        }
        let (validators, own) = (self.consensus.validators(), self.header().height);
        let by_validator: SortedMap<_, _> =
            self.consensus.claims().filter_map(|(index, height)| index.zip(height)).collect();
        let mut heights: Vec<_> = by_validator.into_values().collect();
        heights.sort_unstable();
        let level = heights.iter().filter(|height| **height <= own).count()
            + usize::from(self.consensus.index().is_some());
        NeighbourHeights {
            sources: self.consensus.claims().count(),
            claimed: self.consensus.claims().filter_map(|(_, height)| height).max(),
            vouched: heights.iter().rev().nth(validators.faults()).copied(),
            is_level_with_quorum: level >= validators.quorum(),
        }
    }

    fn dice_status(&self) -> DiceStatus {
        let (members, (usable, state)) = match self.chain.state().generation() {
            None => {
                let members = self.genesis.validators.len();
                let state = "dealt by the creator of the genesis, who could know every roll";
                (members, (members, state.to_string()))
            }
            Some(generation) => {
                let members = generation.members.len();
                (members, describe_generation(generation, members, generation.threshold()))
            }
        };
        DiceStatus {
            version: self.chain.state().meta().dice_key,
            members: members as u16,
            usable_shares: usable as u16,
            state,
        }
    }

    /// Describes what the node is waiting for; empty if nothing.
    pub fn waiting_for(&self) -> String {
        let _hooks = self.hooks.enter();
        if self.actions.is_halted() {
            return "the node has halted and does nothing more".to_string();
        }
        if self.consensus.disk_wait(self.now) >= SLOW_SYNC {
            return AWAITS_DISK.to_string();
        }
        if let Some(reason) = self.describe_own_wait() {
            return reason;
        }
        let validators = self.consensus.validators();
        let reachable = self
            .mesh
            .peers()
            .filter_map(|known| validators.index(&known.address.peer))
            .chain(self.consensus.index())
            .collect();
        let reason = describe_view(&self.consensus.progress(), validators.len(), &reachable);
        if reason.is_empty() && self.chain.is_paced(&self.signer.peer()) {
            return "this account is rate-limited: it has sent too many transactions for its \
                    balance"
                .to_string();
        }
        if reason.is_empty() && self.is_at_stranded_table() {
            return describe_stranded(self.chain.state()).unwrap_or_default();
        }
        if reason.is_empty() {
            if let Some(wait) = self.dice_wait(self.now) {
                return wait.to_string();
            }
            return match self.pending_rejection() {
                Some(why) => format!(
                    "a pending transaction has become invalid ({why}): it fails within seconds if \
                     your account has a chip"
                ),
                None => String::new(),
            };
        }
        match self.blocking_invalid_block(self.now) {
            Some((_, invalid)) => format!("{reason}; {invalid}"),
            None => reason,
        }
    }

    /// Describes why this node itself cannot take part yet.
    pub(super) fn describe_own_wait(&self) -> Option<String> {
        if let Some(reason) = self.privacy.missing_key().or_else(|| self.epochs.catching_up()) {
            return Some(reason);
        }
        if let Some(reason) = self.consensus.abstains() {
            let advice = if self.consensus.is_recovery_stuck() { TOO_MANY_LOST } else { "" };
            return Some(format!("this validator does not vote: {reason}{advice}"));
        }
        if self.consensus.awaits_lost_blocks() {
            return Some(AWAITS_LOST_BLOCKS.to_string());
        }
        let quorum = self.consensus.validators().quorum();
        let jump = self.consensus.jump_wait().map(|wait| describe_jump(&wait, quorum));
        match (self.describe_dispute(), jump) {
            (Some(dispute), Some(jump)) => Some(format!("{dispute}. Otherwise: {jump}")),
            (dispute, jump) => jump.or_else(|| dispute.map(String::from)),
        }
    }

    fn describe_dispute(&self) -> Option<&'static str> {
        if self.consensus.is_epoch_disputed() {
            return Some(DISPUTED_BY_VALIDATORS);
        }
        if !self.consensus.is_branch_disputed() {
            return None;
        }
        let is_validator = self.consensus.index().is_some();
        Some(if is_validator { DISPUTED_BY_VALIDATORS } else { DISPUTED_BRANCH })
    }

    /// Returns whether this is the only validator, and waits for peers to send the blocks that its
    /// journal lacks.
    pub fn awaits_lost_blocks(&self) -> bool {
        let _hooks = self.hooks.enter();
        self.consensus.awaits_lost_blocks()
    }

    /// Returns the peers that have sent this process such blocks, and how many each has sent. A
    /// peer may have withheld later ones.
    #[doc(hidden)]
    pub fn recovered_blocks(&self) -> impl Iterator<Item = (PeerId, u64)> {
        self.consensus.fetched_blocks()
    }

    fn is_at_stranded_table(&self) -> bool {
        let state = self.chain.state();
        let tables = state.stranded_rolls().filter_map(|roll| state.table(roll.table));
        tables
            .flat_map(|entry| entry.table.seats())
            .any(|seat| seat.player.0 == self.signer.peer().0)
    }
}

/// Describes the wait of a joint jump, and the operator's next step.
fn describe_jump(wait: &JumpWait, quorum: usize) -> String {
    const RESTORED: &str = "this validator was restored";
    match wait {
        JumpWait::Restart(silent) if silent.is_empty() => {
            "this validator has restarted, and is agreeing with the others on where to continue"
                .to_string()
        }
        JumpWait::Restart(silent) => format!(
            "this validator has restarted, and votes once it has heard from enough others: start \
             or connect {}",
            Validators(silent)
        ),
        JumpWait::Quorum(silent) if silent.is_empty() => {
            format!("{RESTORED}, and is agreeing with the others on where to continue")
        }
        JumpWait::Quorum(silent) => format!(
            "{RESTORED}, and votes once {quorum} validators agree on where to continue: start {}, \
             with --accept-lost-journal after a restore",
            Validators(silent)
        ),
        JumpWait::Blocks => format!(
            "{RESTORED}, and is fetching later blocks from its peers. If its height stops growing \
             for a minute, restart it"
        ),
        JumpWait::Ancestors => {
            "this validator is fetching the blocks from which play continues. If that lasts, \
             connect it directly to another validator"
                .to_string()
        }
        JumpWait::Votes(silent) => format!(
            "this validator has jumped to a later view, and cannot vote until a quorum follows: \
             start or restart {} with --accept-lost-journal",
            Validators(silent)
        ),
    }
}

/// Describes the rolls that wait for a retired dice key, and how to have them redrawn.
pub(super) fn describe_stranded(state: &State) -> Option<String> {
    let first = state.stranded_rolls().next()?;
    let dealer = state.faulty_dealers(first).next()?.short();
    let others = match state.stranded_rolls().count() - 1 {
        0 => String::new(),
        count => format!(" (and at {count} more)"),
    };
    let mut remedy = if Features::of(state.rules()).redraws {
        format!("approve `bitcraps network change --remove {dealer}`")
    } else {
        "run `bitcraps network upgrade`".to_string()
    };
    if let Some((change, reconfiguration)) = automatic_removal(state).zip(state.reconfiguration()) {
        remedy.push_str(
            ". Validators do so by themselves within about two minutes, unless they run with \
             `--remove-dealers off`",
        );
        let remaining = reconfiguration.after(&change).map_or(0, |cards| cards.len());
        if usize::from(threshold(remaining)) == remaining {
            remedy.push_str(&format!(
                ". The remaining {remaining} must then all stay online until you add a validator"
            ));
        }
    }
    Some(format!(
        "the roll at table {}{others} is stuck, because validator {dealer} dealt an invalid share \
         of the dice key; it is redrawn once a quorum of validators {remedy}",
        first.table.0
    ))
}

/// Returns the number of usable shares of a dice key, and a description of its state.
fn describe_generation(generation: &Generation, members: usize, needed: u16) -> (usize, String) {
    let attested = generation.attested.len();
    match generation.stage {
        Stage::Dealing { .. } => {
            let dealt = generation.deals.len();
            (0, format!("generating: {dealt} of {members} validators have dealt shares"))
        }
        Stage::Attesting { .. } => {
            (0, format!("generating: {attested} of {members} validators have opened their shares"))
        }
        Stage::Active => {
            let mut state = format!(
                "in use: {attested} of {members} validators have a usable share, and {needed} \
                 shares make a roll"
            );
            if attested < members {
                let missing = missing_validators(members, &generation.attested);
                state.push_str(&format!("; not confirmed by {missing}"));
            }
            (attested, state)
        }
        Stage::Exhausted => {
            let excluded = generation.excluded.len();
            (
                0,
                format!(
                    "generation failed: {excluded} of {members} validators dealt invalid shares"
                ),
            )
        }
    }
}

/// Describes what a view waits for. `reachable` are this node, if it is a validator, and the
/// validators that it is directly linked to.
fn describe_view(
    progress: &Progress,
    validators: usize,
    reachable: &SortedSet<ValidatorIndex>,
) -> String {
    let Progress { quorum, leader, view, .. } = progress;
    let votes = |voters: &SortedSet<ValidatorIndex>| {
        let (count, missing) = (voters.len(), missing_validators(validators, voters));
        format!("{quorum} of {validators} votes; {count} arrived, waiting for {missing}")
    };
    if let Some(finalize) = &progress.finalize
        && finalize.len() < *quorum
    {
        return format!("making the last block final needs {}", votes(finalize));
    }
    if !progress.nullify.is_empty() {
        return format!("view {view} failed; skipping it needs {}", votes(&progress.nullify));
    }
    if progress.proposed || !progress.notarize.is_empty() {
        return format!("the block of view {view} needs {}", votes(&progress.notarize));
    }
    if progress.demand.content {
        let linked = if reachable.contains(leader) { "" } else { ", to which there is no link" };
        return format!("waiting for a block of view {view} from validator {leader}{linked}");
    }
    String::new()
}

/// Lists the validators that are not in `voters`.
fn missing_validators(validators: usize, voters: &SortedSet<ValidatorIndex>) -> String {
    let all = (0..validators).map(|index| ValidatorIndex(index as u16));
    let missing: Vec<_> = all.filter(|index| !voters.contains(index)).collect();
    if missing.is_empty() { "the last step".to_string() } else { Validators(&missing).to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::block::View;
    use crate::consensus::Demand;

    fn progress() -> Progress {
        Progress {
            view: View(9),
            leader: ValidatorIndex(2),
            proposed: false,
            notarize: SortedSet::new(),
            nullify: SortedSet::new(),
            finalize: None,
            quorum: 3,
            demand: Demand::default(),
        }
    }

    #[test]
    fn the_description_lists_the_missing_votes() {
        let set = |indexes: &[u16]| indexes.iter().copied().map(ValidatorIndex).collect();
        let linked: SortedSet<_> = set(&[0, 1]);
        let describe = |progress: Progress| describe_view(&progress, 4, &linked);
        assert_eq!(describe(progress()), "");
        assert_eq!(
            describe(Progress { proposed: true, notarize: set(&[0, 2]), ..progress() }),
            "the block of view 9 needs 3 of 4 votes; 2 arrived, waiting for validators 1, 3"
        );
        assert_eq!(
            describe(Progress { finalize: Some(set(&[0, 1])), ..progress() }),
            "making the last block final needs 3 of 4 votes; 2 arrived, waiting for validators 2, 3"
        );
        assert_eq!(
            describe(Progress { nullify: set(&[0, 1, 3]), ..progress() }),
            "view 9 failed; skipping it needs 3 of 4 votes; 3 arrived, waiting for validator 2"
        );
        let demand = Demand { content: true, brisk: false };
        assert_eq!(
            describe(Progress { demand, ..progress() }),
            "waiting for a block of view 9 from validator 2, to which there is no link"
        );
    }
}
