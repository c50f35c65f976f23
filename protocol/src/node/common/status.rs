//! The status report that every kind of node provides.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use serde::Serialize;

use crate::beacon::threshold;
use crate::block::{BlockHash, Height, ValidatorIndex, View};
use crate::chain::Genesis;
use crate::consensus::ValidatorSet;
use crate::event::LinkId;
use crate::identity::{Address, Epoch, NetworkId, PeerId};
use crate::keyring::Keyring;
use crate::mesh::{Ban, Mesh, Pattern, PeerLink};
use crate::time::BlockTime;
use crate::wire::Hash;

/// A node's status at one point in time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Status {
    /// The node's payment address.
    pub address: String,
    /// The node's public key.
    pub peer: PeerId,
    /// The network ID.
    pub network: NetworkId,
    /// The network's name; empty if this node does not know it.
    pub name: String,
    /// The validator index, if it is a validator.
    pub validator: Option<u16>,
    /// Whether this is a light node, which follows only headers and proofs.
    pub light: bool,
    /// n, the number of validators.
    pub validators: u16,
    /// q = n − f, the number of votes in a quorum.
    pub quorum: u16,
    /// f, the number of faulty validators tolerated.
    pub tolerated_faults: u16,
    /// The epoch.
    pub epoch: Epoch,
    /// The current view.
    pub view: View,
    /// The height of the newest final block.
    pub height: Height,
    /// The hash of that block.
    pub block: BlockHash,
    /// The state root after that block.
    pub state_root: Hash,
    /// The agreed time of that block.
    pub time: BlockTime,
    /// The height of the newest complete snapshot in the journal, where the next start begins.
    pub snapshot: Option<Height>,
    /// Established links.
    pub peers: Vec<PeerStatus>,
    /// Validators that are linked to a peer of this node, but not to this node.
    pub relayed: Vec<RelayedStatus>,
    /// Active bans.
    pub bans: Vec<BanStatus>,
    /// Patterns of peers and addresses that are always admitted.
    pub allow: Vec<String>,
    /// Patterns of peers and addresses that are never admitted.
    pub deny: Vec<String>,
    /// The number of pending transactions.
    pub waiting_transactions: u32,
    /// Whether the dice key comes from a trusted dealer, who could predict every roll.
    pub insecure_dealer: bool,
    /// K, the number of validators' shares needed for a roll.
    pub dice_threshold: u16,
    /// The state of the dice key.
    pub dice: DiceStatus,
    /// A description of what the node is waiting for; empty if nothing.
    pub waiting_for: String,
    /// Why this validator does not vote, if it does not.
    pub abstains: Option<&'static str>,
    /// Why the node halted, if it did. [`Node::halted`](crate::node::Node::halted) has the cause.
    pub halted: Option<String>,
    /// The state of the network's keys, if the network is private.
    pub private: Option<PrivateStatus>,
    /// Traffic counters, if this is a relay. A relay knows nothing about the chain.
    pub relay: Option<RelayStatus>,
}

/// A relay's traffic counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct RelayStatus {
    /// Messages forwarded.
    pub carried: u64,
    /// Messages dropped because their link exceeded its rate limit.
    pub refused: u64,
    /// Unsealed messages, which are not forwarded. Many indicate that the network is not private.
    pub in_the_clear: u64,
}

/// The state of a private network's keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PrivateStatus {
    /// The version of the key that this node uses; the first is 0.
    pub version: u32,
    /// Whether this node was excluded from a newer key.
    pub is_left_out: bool,
    /// The number of validators that must approve a new key.
    pub endorsements_needed: u16,
    /// Proposed keys that need more approvals.
    pub pending: Vec<RotationStatus>,
    /// Links to peers that have not proved to be members.
    pub strangers: u16,
}

/// A proposed network key that needs more approvals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RotationStatus {
    /// The rotation's ID.
    pub id: Hash,
    /// The key's version.
    pub version: u32,
    /// The validators who approved it.
    pub endorsed_by: Vec<u16>,
    /// The members that will receive the key.
    pub members: Vec<PeerId>,
}

/// The state of a network's dice key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DiceStatus {
    /// The version of the epoch's key in use; `None` during key generation.
    pub version: Option<u32>,
    /// The number of validators that hold a share.
    pub members: u16,
    /// The number that have attested a usable share. While this is below the number of honest
    /// validators, the rest count as faulty.
    pub usable_shares: u16,
    /// A description of the key's state, or of the progress of its generation.
    pub state: String,
}

/// One established link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PeerStatus {
    /// The remote peer.
    pub peer: PeerId,
    /// The link.
    pub link: LinkId,
    /// The transport that carries the link; see [`Endpoint`](crate::event::Endpoint).
    pub transport: u8,
    /// The remote endpoint, in the transport's notation.
    pub endpoint: String,
    /// The round-trip time, if known: a recent sample on a datagram link, otherwise the
    /// handshake's.
    pub round_trip: Option<Duration>,
    /// The validator index, if it is a validator.
    pub validator: Option<u16>,
    /// Penalty points for faults; at [`BANNED_AT`](crate::mesh::BANNED_AT) it is banned.
    pub points: u32,
}

/// A current ban.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BanStatus {
    /// The banned party: `peer:` and a key, or `address:` and a host.
    pub culprit: String,
    /// The time until the ban expires.
    pub remaining: Duration,
}

/// A validator that is reached through a peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RelayedStatus {
    /// The validator.
    pub peer: PeerId,
    /// The validator's index.
    pub validator: u16,
}

impl PrivateStatus {
    /// Creates a status without pending rotations and strangers; `None` in an open network.
    pub(crate) fn of(keyring: &Keyring) -> Option<Self> {
        Some(Self {
            version: keyring.key()?.version(),
            is_left_out: keyring.is_left_out(),
            endorsements_needed: keyring.needed() as u16,
            pending: Vec::new(),
            strangers: 0,
        })
    }
}

impl Status {
    /// Creates a status with the node's identity and links, and no chain data.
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
            endpoint: known.endpoint.to_string(),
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

    /// Like [`Status::new`], with the data from the genesis and the validator set.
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
