//! `GET /v1/status`: the node's condition.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::{Leaving, PrivateStatus, RelayStatus, Standing, Status};
use serde::{Deserialize, Serialize};

use crate::change::MarkView;
use crate::life::LifeView;

/// The node's condition, without whom it misses.
pub fn status(status: &Status) -> StatusView {
    StatusView::of(status)
}

/// The node's condition, and whom it misses.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ConditionView {
    /// The condition.
    #[serde(flatten)]
    pub status: StatusView,
    /// Peers from the settings, from tickets and from the local network that cannot be reached.
    #[serde(default)]
    pub unreachable: Vec<UnreachableView>,
    /// Validators to which there is no connection, not even through others.
    #[serde(default)]
    pub away: Vec<AwayView>,
    /// Where the page for browsers is, if the node serves it.
    #[serde(default)]
    pub web: Option<String>,
    /// Where the node is in its life, and what does not work.
    #[serde(default)]
    pub life: Option<LifeView>,
    /// Validators that provably broke the rules, and will be left out.
    #[serde(default)]
    pub marked: Vec<MarkView>,
    /// Whether the node may go offline, if it is a validator that a change leaves out.
    #[serde(default)]
    pub leaving: Option<LeavingView>,
    /// The programs that the node runs beside itself.
    #[serde(default)]
    pub plugins: Vec<PluginView>,
    /// The indexes of the validators whose votes in the present view have arrived.
    #[serde(default)]
    pub voted: Vec<u16>,
    /// The latest block built by this validator that failed its own check, and why. Indicates a bug.
    #[serde(default)]
    pub build_failure: Option<String>,
    /// Whether more transactions are pending than the next block can take, so that some are refused.
    #[serde(default)]
    pub congested: bool,
    /// Whether this node's transactions are delayed because its account has used up its allowance.
    #[serde(default)]
    pub paced: bool,
    /// The keys on the member list of a private network's current key, if the node has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<String>>,
}

/// A program that a node runs beside itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PluginView {
    /// Its name.
    pub name: String,
    /// `running`, `waiting` to be started again, `finished` or `off`.
    pub state: String,
    /// Since when, in Unix milliseconds.
    pub since_ms: u64,
    /// How often it was started again.
    pub restarts: u64,
    /// How it ended last, if it failed.
    pub reason: Option<String>,
    /// Since when it has not taken an event that waits for it, in Unix milliseconds.
    pub unread_since_ms: Option<u64>,
    /// What it may ask the node for, in words.
    pub rights: String,
    /// The chips that are left of its budget, if it may play.
    pub left: Option<u64>,
}

/// Whether a validator that a change leaves out may go offline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LeavingView {
    /// Whether it may.
    pub may_go: bool,
    /// The same in a sentence, and if not, until when.
    pub state: String,
}

/// A peer that cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct UnreachableView {
    /// Its address.
    pub endpoint: String,
    /// Why, in a few words.
    pub reason: String,
    /// Since when, in Unix milliseconds.
    pub since_ms: u64,
}

/// A validator to which there is no connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AwayView {
    /// Its index.
    pub validator: u16,
    /// Its key.
    pub peer: String,
    /// When it was last connected, in Unix milliseconds, or else when this node started.
    pub since_ms: u64,
}

/// The node's condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusView {
    /// The node's address, to which others pay.
    pub address: String,
    /// Its key.
    pub peer: String,
    /// The network's id.
    pub network: String,
    /// The name of the network.
    pub name: String,
    /// The node's index among the validators, if it is one.
    pub validator: Option<u16>,
    /// Whether it is a light node, which follows headers and proofs only.
    #[serde(default)]
    pub light: bool,
    /// How many validators there are.
    pub validators: u16,
    /// How many of them must sign a block.
    pub quorum: u16,
    /// How many of them may fail or cheat without harm.
    pub tolerated_faults: u16,
    /// The period in which the present validators serve.
    pub epoch: u64,
    /// The present view, which is an attempt to agree on a block.
    pub view: u64,
    /// The height of the newest final block.
    pub height: u64,
    /// Its hash.
    pub block: String,
    /// The state root after it.
    pub state_root: String,
    /// Its time as the validators agreed on it, in Unix milliseconds.
    pub time_ms: u64,
    /// The height of the newest complete snapshot in the node's journal, at which its next start
    /// begins to read.
    #[serde(default)]
    pub snapshot: Option<u64>,
    /// The connected peers, and the validators that are reached through them.
    pub peers: Vec<PeerView>,
    /// The bans in force.
    #[serde(default)]
    pub bans: Vec<BanView>,
    /// Patterns of peers that are always admitted and never banned.
    #[serde(default)]
    pub allow: Vec<String>,
    /// Patterns of peers that are not admitted.
    #[serde(default)]
    pub deny: Vec<String>,
    /// How many transactions wait for a block.
    pub waiting_transactions: u64,
    /// Whether a single dealer made the dice key and could therefore know every roll in advance.
    pub insecure_dealer: bool,
    /// How many validators' shares are needed to throw the dice.
    pub dice_threshold: u16,
    /// The state of the dice key.
    pub dice: DiceView,
    /// What the node waits for, in a sentence; empty if nothing.
    pub waiting_for: String,
    /// Why this validator does not vote, if it does not.
    pub abstains: Option<String>,
    /// Why the node has halted, if it has.
    pub halted: Option<String>,
    /// The state of the network keys, if the network is private.
    #[serde(default)]
    pub private: Option<PrivateView>,
    /// What it has relayed, if it is a relay.
    #[serde(default)]
    pub relay: Option<RelayView>,
}

/// A connected peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerView {
    /// Its key.
    pub peer: String,
    /// How it is reached.
    pub path: Path,
    /// Its address; empty if relayed.
    pub endpoint: String,
    /// The round-trip time in microseconds, if known: over Bluetooth a recent one, over TCP one
    /// from when the link came up.
    pub round_trip_us: Option<u64>,
    /// Its index among the validators, if it is one.
    pub validator: Option<u16>,
    /// Penalty points for faults. They decrease by 10 a minute; 100 lead to a ban.
    #[serde(default)]
    pub points: u32,
}

/// How a peer is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Path {
    /// Over TCP.
    Tcp,
    /// Over Bluetooth LE.
    Ble,
    /// Through another peer that is connected to it.
    Relayed,
    /// Over a transport that this program does not know.
    Other,
}

/// A ban in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BanView {
    /// Who is banned: `peer:` and a key, or `address:` and a host.
    pub culprit: String,
    /// How many seconds it still lasts.
    pub seconds: u64,
}

/// The state of the network's dice key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiceView {
    /// The version of the key in use in this epoch; none while the first is being generated.
    pub version: Option<u32>,
    /// How many validators have a share of it.
    pub members: u16,
    /// How many of them have proved that their share works.
    pub usable_shares: u16,
    /// The same in words, or the progress of the key generation.
    pub state: String,
}

/// The state of the keys of a private network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrivateView {
    /// How many keys came before the one that this node uses.
    pub version: u32,
    /// Whether there is a newer key that this node was not given.
    pub left_out: bool,
    /// How many validators must approve a new key.
    pub endorsements_needed: u16,
    /// Proposed keys that too few validators have approved yet.
    pub pending: Vec<PendingKeyView>,
    /// How many links lead to neighbours that have not proved to be members.
    pub strangers: u16,
}

/// A proposed key that too few validators have approved yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingKeyView {
    /// Its id, with which it is approved.
    pub id: String,
    /// How many keys came before it.
    pub version: u32,
    /// The indexes of the validators that have approved it.
    pub endorsed_by: Vec<u16>,
    /// The keys of the members who will get it.
    pub members: Vec<String>,
}

/// What a relay has relayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelayView {
    /// Messages that it relayed.
    pub carried: u64,
    /// Messages that exceeded the budget of the link on which they came.
    pub refused: u64,
    /// Unencrypted messages, which a relay does not pass on.
    pub in_the_clear: u64,
}

/// The answer of `POST /v1/snapshots`. The snapshot is complete once the status shows one above
/// `newest`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotView {
    /// The height of the newest snapshot so far.
    pub newest: Option<u64>,
}

impl ConditionView {
    /// The condition `status`, and whom the node misses.
    pub fn new(status: StatusView, unreachable: Vec<UnreachableView>, away: Vec<AwayView>) -> Self {
        Self {
            status,
            unreachable,
            away,
            web: None,
            life: None,
            marked: Vec::new(),
            leaving: None,
            plugins: Vec::new(),
            voted: Vec::new(),
            build_failure: None,
            congested: false,
            paced: false,
            members: None,
        }
    }

    /// The same with how the validators stand.
    #[must_use]
    pub fn with_standing(self, standing: &Standing) -> Self {
        let marked = standing.marked.iter().map(MarkView::of).collect();
        let leaving = standing.leaving.map(LeavingView::of);
        let members =
            standing.members.as_ref().map(|it| it.iter().map(PeerId::to_string).collect());
        let build_failure = standing.last_build_failure.clone();
        let (congested, paced) = (standing.is_congested, standing.is_paced);
        Self {
            marked,
            leaving,
            members,
            voted: standing.voted.clone(),
            build_failure,
            congested,
            paced,
            ..self
        }
    }
}

impl LeavingView {
    fn of(leaving: Leaving) -> Self {
        match leaving {
            Leaving::MustStay { until } => Self {
                may_go: false,
                state: format!(
                    "this validator is to leave: keep the node running until the next epoch begins. \
                     If the others are not ready by height {until}, it stays"
                ),
            },
            _ => Self {
                may_go: true,
                state: "this node has left the validators, and may go offline".into(),
            },
        }
    }
}

impl UnreachableView {
    /// The peer at `endpoint`, which has been out of reach since `since_ms`.
    pub fn new(endpoint: String, reason: String, since_ms: u64) -> Self {
        Self { endpoint, reason, since_ms }
    }
}

impl AwayView {
    /// The validator with this index and key, which has been away since `since_ms`.
    pub fn new(validator: u16, peer: PeerId, since_ms: u64) -> Self {
        Self { validator, peer: peer.to_string(), since_ms }
    }
}

impl StatusView {
    pub(crate) fn of(status: &Status) -> Self {
        let linked = status.peers.iter().map(|peer| PeerView {
            peer: peer.peer.to_string(),
            path: Path::of(peer.transport),
            endpoint: peer.endpoint.clone(),
            round_trip_us: peer.round_trip.map(|it| it.as_micros() as u64),
            validator: peer.validator,
            points: peer.points,
        });
        let bans = status.bans.iter().map(|ban| BanView {
            culprit: ban.culprit.clone(),
            seconds: ban.remaining.as_millis().div_ceil(1000) as u64,
        });
        let relayed = status.relayed.iter().map(|peer| PeerView {
            peer: peer.peer.to_string(),
            path: Path::Relayed,
            endpoint: String::new(),
            round_trip_us: None,
            validator: Some(peer.validator),
            points: 0,
        });
        let peers = linked.chain(relayed);
        Self {
            address: status.address.clone(),
            peer: status.peer.to_string(),
            network: status.network.to_string(),
            name: status.name.clone(),
            validator: status.validator,
            light: status.light,
            validators: status.validators,
            quorum: status.quorum,
            tolerated_faults: status.tolerated_faults,
            epoch: status.epoch.0,
            view: status.view.0,
            height: status.height.0,
            block: status.block.to_string(),
            state_root: status.state_root.to_string(),
            time_ms: status.time.as_millis(),
            snapshot: status.snapshot.map(|height| height.0),
            peers: peers.collect(),
            bans: bans.collect(),
            allow: status.allow.clone(),
            deny: status.deny.clone(),
            waiting_transactions: status.waiting_transactions as u64,
            insecure_dealer: status.insecure_dealer,
            dice_threshold: status.dice_threshold,
            dice: DiceView {
                version: status.dice.version,
                members: status.dice.members,
                usable_shares: status.dice.usable_shares,
                state: status.dice.state.clone(),
            },
            waiting_for: status.waiting_for.clone(),
            abstains: status.abstains.map(Into::into),
            halted: status.halted.clone(),
            private: status.private.as_ref().map(PrivateView::of),
            relay: status.relay.map(|RelayStatus { carried, refused, in_the_clear }| RelayView {
                carried,
                refused,
                in_the_clear,
            }),
        }
    }
}

impl Path {
    const fn of(transport: u8) -> Self {
        match transport {
            0 => Self::Tcp,
            1 => Self::Ble,
            _ => Self::Other,
        }
    }
}

impl PrivateView {
    fn of(status: &PrivateStatus) -> Self {
        let pending = status.pending.iter().map(|it| PendingKeyView {
            id: it.id.to_string(),
            version: it.version,
            endorsed_by: it.endorsed_by.clone(),
            members: it.members.iter().map(PeerId::to_string).collect(),
        });
        Self {
            version: status.version,
            left_out: status.is_left_out,
            endorsements_needed: status.endorsements_needed,
            pending: pending.collect(),
            strangers: status.strangers,
        }
    }
}
