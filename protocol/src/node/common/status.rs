//! A node's condition, and what it waits for, for people.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use serde::Serialize;

use crate::beacon::generation::{Generation, Stage};
use crate::beacon::threshold;
use crate::block::{BlockHash, Height, ValidatorIndex, View};
use crate::chain::Genesis;
use crate::consensus::{Progress, ValidatorSet};
use crate::event::LinkId;
use crate::identity::{Address, Epoch, NetworkId, PeerId};
use crate::mesh::{Ban, Mesh, Pattern, PeerLink};
use crate::node::Node;
use crate::time::{BlockTime, Time};
use crate::wire::{Hash, Malformed};

/// A node's condition at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Status {
    /// Its address, where others can pay it.
    pub address: String,
    /// Its key.
    pub peer: PeerId,
    /// Its network.
    pub network: NetworkId,
    /// The network's name; empty if this node does not know it.
    pub name: String,
    /// Its index among the validators, if it is one.
    pub validator: Option<u16>,
    /// Whether it is a light node: it follows headers and proofs only.
    pub light: bool,
    /// n, how many validators there are.
    pub validators: u16,
    /// q = n − f, how many votes decide.
    pub quorum: u16,
    /// f, how many may be faulty.
    pub tolerated_faults: u16,
    /// The epoch.
    pub epoch: Epoch,
    /// The view the node is in.
    pub view: View,
    /// The height of the newest final block.
    pub height: Height,
    /// Its hash.
    pub block: BlockHash,
    /// The state root after it.
    pub state_root: Hash,
    /// Its agreed time.
    pub time: BlockTime,
    /// The height of the newest whole snapshot in the node's journal, where its next start begins to
    /// read.
    pub snapshot: Option<Height>,
    /// Established links.
    pub peers: Vec<PeerStatus>,
    /// Validators that are linked to a neighbour of this node, but not to this node.
    pub relayed: Vec<RelayedStatus>,
    /// Who is banned, and for how long.
    pub bans: Vec<BanStatus>,
    /// Patterns of peers and addresses that are always admitted.
    pub allow: Vec<String>,
    /// Patterns of peers and addresses that are never admitted.
    pub deny: Vec<String>,
    /// Pending transactions.
    pub waiting_transactions: u32,
    /// Whether the dice key was made by a dealer, who could know every roll.
    pub insecure_dealer: bool,
    /// K, how many validators' shares make a roll.
    pub dice_threshold: u16,
    /// The state of the dice key.
    pub dice: DiceStatus,
    /// Why nothing happens right now, in a sentence; empty if the node waits for nothing.
    pub waiting_for: String,
    /// Why this validator does not vote, if it does not.
    pub abstains: Option<&'static str>,
    /// Why the node halted, if it did.
    pub halted: Option<String>,
    /// The state of the network's keys, if the network is private.
    pub private: Option<PrivateStatus>,
    /// What it carried, if it is a relay. A relay knows nothing of the chain.
    pub relay: Option<RelayStatus>,
}

/// What a relay carried for others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RelayStatus {
    /// Messages that it relayed.
    pub carried: u64,
    /// Messages that it dropped because their link had exceeded its budget.
    pub refused: u64,
    /// Unsealed messages, which it does not relay. If there are many, the network is not private.
    pub in_the_clear: u64,
}

/// The state of a private network's keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PrivateStatus {
    /// The version of the key that this node uses; the first is 0.
    pub version: u32,
    /// Whether there is a newer key that this node was not given.
    pub is_left_out: bool,
    /// How many validators must approve a new key.
    pub endorsements_needed: u16,
    /// New keys that too few have approved so far.
    pub pending: Vec<RotationStatus>,
    /// Links to neighbours that have not proved to be members.
    pub strangers: u16,
}

/// A new key that too few have approved so far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RotationStatus {
    /// Its id.
    pub id: Hash,
    /// Its version.
    pub version: u32,
    /// The validators who approved it.
    pub endorsed_by: Vec<u16>,
    /// Who will have it.
    pub members: Vec<PeerId>,
}

/// The state of a network's dice key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DiceStatus {
    /// Which of the epoch's keys is in use; none while one is being made.
    pub version: Option<u32>,
    /// How many validators have a share of it.
    pub members: u16,
    /// How many of them have proved that they can use it. While these are fewer than the honest
    /// validators, the others count as faulty.
    pub usable_shares: u16,
    /// The same in words, or how far the making of the key is.
    pub state: String,
}

/// One established link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PeerStatus {
    /// Who is there.
    pub peer: PeerId,
    /// The link.
    pub link: LinkId,
    /// Which transport carries it; see [`Endpoint`](crate::event::Endpoint).
    pub transport: u8,
    /// Where that is, as the transport names it.
    pub endpoint: String,
    /// How long a frame and its answer took, if known: recently on a datagram link, during the
    /// handshake on others.
    pub round_trip: Option<Duration>,
    /// Its index among the validators, if it is one.
    pub validator: Option<u16>,
    /// Penalty points for faults; at [`BANNED_AT`](crate::mesh::BANNED_AT) it is banned.
    pub points: u32,
}

/// A current ban.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BanStatus {
    /// Who is banned: `peer:` and a key, or `address:` and a host.
    pub culprit: String,
    /// How long it still lasts.
    pub remaining: Duration,
}

/// A validator that is reached through a neighbour.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RelayedStatus {
    /// Who.
    pub peer: PeerId,
    /// Its index among the validators.
    pub validator: u16,
}

impl Node {
    /// What is known of the faults of others, for [`recall_faults`](Self::recall_faults) in the next
    /// process.
    pub fn faults(&self) -> Vec<u8> {
        self.mesh.faults()
    }

    /// Takes up what [`faults`](Self::faults) returned `elapsed` ago: points and bans go on from there.
    ///
    /// # Errors
    ///
    /// If `faults` is something else; nothing is changed then.
    pub fn recall_faults(
        &mut self,
        now: Time,
        faults: &[u8],
        elapsed: Duration,
    ) -> Result<(), Malformed> {
        self.mesh.recall_faults(now, faults, elapsed)
    }
}

impl Status {
    /// What any kind of node says of itself and its links. It follows no chain yet.
    pub(crate) fn new(
        address: Address,
        network: NetworkId,
        mesh: &Mesh,
        index: impl Fn(&PeerId) -> Option<ValidatorIndex>,
    ) -> Self {
        let peer = |known: PeerLink<'_>| PeerStatus {
            peer: known.address.peer,
            link: known.link,
            transport: known.endpoint.transport,
            round_trip: known.round_trip,
            endpoint: String::from_utf8_lossy(&known.endpoint.bytes).into_owned(),
            validator: index(&known.address.peer).map(|index| index.0),
            points: known.points,
        };
        let ban =
            |ban: Ban| BanStatus { culprit: ban.culprit.to_string(), remaining: ban.remaining };
        let texts = |patterns: &[Pattern]| patterns.iter().map(Pattern::to_string).collect();
        Self {
            address: address.to_string(),
            peer: address.peer,
            network,
            name: String::new(),
            validator: None,
            light: false,
            validators: 0,
            quorum: 0,
            tolerated_faults: 0,
            epoch: Epoch(0),
            view: View(0),
            height: Height(0),
            block: network,
            state_root: Hash::default(),
            time: BlockTime::default(),
            snapshot: None,
            peers: mesh.peers().map(peer).collect(),
            relayed: Vec::new(),
            bans: mesh.bans().map(ban).collect(),
            allow: texts(&mesh.access().allow),
            deny: texts(&mesh.access().deny),
            waiting_transactions: 0,
            insecure_dealer: false,
            dice_threshold: 0,
            dice: DiceStatus { version: None, members: 0, usable_shares: 0, state: String::new() },
            waiting_for: String::new(),
            abstains: None,
            halted: None,
            private: None,
            relay: None,
        }
    }

    /// The same of a node that knows the network's genesis.
    pub(crate) fn of_network(
        address: Address,
        network: NetworkId,
        genesis: &Genesis,
        validators: &ValidatorSet,
        mesh: &Mesh,
    ) -> Self {
        Self {
            name: genesis.name.to_string(),
            validators: validators.len() as u16,
            quorum: validators.quorum() as u16,
            tolerated_faults: validators.faults() as u16,
            insecure_dealer: genesis.is_insecure(),
            dice_threshold: threshold(validators.len()),
            ..Self::new(address, network, mesh, |peer| validators.index(peer))
        }
    }
}

impl Node {
    /// The node's condition now.
    pub fn status(&self) -> Status {
        let validators = self.consensus.validators();
        let finalized = self.consensus.finalized();
        let others = validators.indexes().filter_map(|index| {
            let peer = validators.peer(index)?;
            let relayed = peer != self.address.peer && !self.mesh.is_linked(peer);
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
            snapshot: self.snapshots.newest(),
            relayed: others.collect(),
            waiting_transactions: self.chain.mempool_len() as u32,
            dice: self.dice_status(),
            waiting_for: self.waiting_for(),
            abstains: self.consensus.abstains(),
            halted: self.halted.clone(),
            private: self.private_status(),
            ..Status::of_network(
                self.address,
                self.chain.network(),
                &self.genesis,
                validators,
                &self.mesh,
            )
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
                (members, describe(generation, members, generation.threshold()))
            }
        };
        DiceStatus {
            version: self.chain.state().meta().dice_key,
            members: members as u16,
            usable_shares: usable as u16,
            state,
        }
    }

    /// Why nothing happens right now, in a sentence; empty if the node waits for nothing.
    pub fn waiting_for(&self) -> String {
        if self.halted.is_some() {
            return "the node has halted and does nothing more".to_string();
        }
        if let Some(reason) = self.misses_key().or_else(|| self.is_on_its_way()) {
            return reason;
        }
        if let Some(reason) = self.consensus.abstains() {
            return format!("this validator does not vote: {reason}");
        }
        let validators = self.consensus.validators();
        let reachable = self
            .mesh
            .peers()
            .filter_map(|known| validators.index(&known.address.peer))
            .chain(self.consensus.index())
            .collect();
        let sentence = sentence(&self.consensus.progress(), validators.len(), &reachable);
        if sentence.is_empty() && self.chain.is_paced(&self.address.peer) {
            return "this account is rate-limited: it has sent many transactions for the chips that it holds".to_string();
        }
        sentence
    }
}

/// How many shares of a dice key are usable, and in words how far the making of the key is.
fn describe(generation: &Generation, members: usize, threshold: u16) -> (usize, String) {
    let attested = generation.attested.len();
    match generation.stage {
        Stage::Dealing { .. } => {
            let dealt = generation.deals.len();
            (0, format!("being made: {dealt} of {members} validators have dealt shares"))
        }
        Stage::Attesting { .. } => {
            (0, format!("being made: {attested} of {members} validators have opened their shares"))
        }
        Stage::Active => {
            let state = format!(
                "in use: {attested} of {members} validators have a usable share, and {threshold} \
                 shares make a roll"
            );
            (attested, state)
        }
        Stage::Exhausted => {
            let excluded = generation.excluded.len();
            (0, format!("cannot be made: {excluded} of {members} validators dealt invalid shares"))
        }
    }
}

/// Describes what a view waits for. `reachable` are this node, if it is a validator, and the
/// validators that it is directly linked to.
fn sentence(
    progress: &Progress,
    validators: usize,
    reachable: &BTreeSet<ValidatorIndex>,
) -> String {
    let Progress { quorum, leader, view, .. } = progress;
    let votes = |here: &BTreeSet<ValidatorIndex>| {
        let (count, missing) = (here.len(), names(validators, here));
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

/// The validators that are not in `here`, for a sentence.
fn names(validators: usize, here: &BTreeSet<ValidatorIndex>) -> String {
    let all = (0..validators).map(|index| ValidatorIndex(index as u16));
    let missing: Vec<String> =
        all.filter(|index| !here.contains(index)).map(|index| index.to_string()).collect();
    match missing.as_slice() {
        [] => "the last step".to_string(),
        [one] => format!("validator {one}"),
        several if several.len() <= 8 => format!("validators {}", several.join(", ")),
        several => format!("{} validators", several.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::Demand;

    fn progress() -> Progress {
        Progress {
            view: View(9),
            leader: ValidatorIndex(2),
            proposed: false,
            notarize: BTreeSet::new(),
            nullify: BTreeSet::new(),
            finalize: None,
            quorum: 3,
            demand: Demand::default(),
        }
    }

    #[test]
    fn the_sentence_names_what_is_missing() {
        let set = |indexes: &[u16]| indexes.iter().copied().map(ValidatorIndex).collect();
        let linked: BTreeSet<_> = set(&[0, 1]);
        let say = |progress: Progress| sentence(&progress, 4, &linked);
        assert_eq!(say(progress()), "");
        assert_eq!(
            say(Progress { proposed: true, notarize: set(&[0, 2]), ..progress() }),
            "the block of view 9 needs 3 of 4 votes; 2 arrived, waiting for validators 1, 3"
        );
        assert_eq!(
            say(Progress { finalize: Some(set(&[0, 1])), ..progress() }),
            "making the last block final needs 3 of 4 votes; 2 arrived, waiting for validators 2, 3"
        );
        assert_eq!(
            say(Progress { nullify: set(&[0, 1, 3]), ..progress() }),
            "view 9 failed; skipping it needs 3 of 4 votes; 3 arrived, waiting for validator 2"
        );
        let demand = Demand { content: true, brisk: false };
        assert_eq!(
            say(Progress { demand, ..progress() }),
            "waiting for a block of view 9 from validator 2, to which there is no link"
        );
    }
}
