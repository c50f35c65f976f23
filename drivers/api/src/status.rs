//! `GET /v1/status`: the node's status.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;

use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::{
    Abstention, Leaving, PrivateStatus, RelayStatus, Status, ValidatorReport,
};
use serde::{Deserialize, Serialize};

use crate::bluetooth::BluetoothView;
use crate::change::MarkView;
use crate::diagnosis::{DiceWaitView, SkippedLeaderView, StallView, TimeAheadView, UndecidedView};
use crate::gateway::IrohEndpoint;
use crate::life::LifeView;
use crate::trust::TrustView;

/// Converts the core's status to its JSON form.
pub fn status(status: &Status) -> StatusView {
    StatusView::of(status)
}

/// The node's status, with unreachable peers, plugins and other driver state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ConditionView {
    /// The core's status.
    #[serde(flatten)]
    pub status: StatusView,
    /// Why the node is not current, if it is not. The status then shows its last known block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale: Option<String>,
    /// Unreachable peers from the settings, tickets and local network discovery.
    #[serde(default)]
    pub unreachable: Vec<UnreachableView>,
    /// Validators with neither a direct nor a relayed connection.
    #[serde(default)]
    pub away: Vec<AwayView>,
    /// Validators that are connected, but whose votes do not arrive although blocks are finalized.
    #[serde(default)]
    pub silent: Vec<AwayView>,
    /// The URL of the web page, if the node serves it.
    #[serde(default)]
    pub web: Option<String>,
    /// The URL with which invitation links start, if there is a page that can reach the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link_page: Option<String>,
    /// The node's lifecycle state and failing components.
    #[serde(default)]
    pub life: Option<LifeView>,
    /// Validators with proven misbehaviour. The next change removes them.
    #[serde(default)]
    pub marked: Vec<MarkView>,
    /// Validators that announce a release with older rules.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older_validators: Vec<OlderValidatorView>,
    /// Whether the node may go offline, if it is a validator that a change removes.
    #[serde(default)]
    pub leaving: Option<LeavingView>,
    /// The node's plugins.
    #[serde(default)]
    pub plugins: Vec<PluginView>,
    /// The indexes of the validators whose votes for the current view have arrived.
    #[serde(default)]
    pub voted: Vec<u16>,
    /// The latest block built by this validator that failed its own check, and why. Indicates a bug.
    #[serde(default)]
    pub build_failure: Option<String>,
    /// A description of the rolls that a faulty dealer has stopped, with the remedy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stranded_rolls: Option<String>,
    /// Whether more transactions are pending than fit in the next block, so that some are refused.
    #[serde(default)]
    pub congested: bool,
    /// Whether this node's transactions are delayed because its account has used up its allowance.
    #[serde(default)]
    pub paced: bool,
    /// The public keys on the member list of a private network's current key, if the node has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<String>>,
    /// The parties that could know the dice in advance or stop play; `None` on a relay.
    #[serde(default)]
    pub trust: Option<TrustView>,
    /// The number of connected light nodes, including pages. They do not count against `links`.
    #[serde(default)]
    pub light_clients: u32,
    /// The number of those to which this node pushes changes.
    #[serde(default)]
    pub subscribers: u32,
    /// The gateways through which the node plays across the internet.
    #[serde(default)]
    pub gateways: Vec<GatewayView>,
    /// The routes of the peers that are linked over iroh, whose `path` is `other`.
    #[serde(default)]
    pub routes: Vec<RouteView>,
    /// The machine-readable cause of `halted`, such as `game_restored`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub halt_cause: Option<String>,
    /// The machine-readable cause of `abstains`, such as `journal_lost`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abstain_cause: Option<String>,
    /// The wait for the dice key, while no table can roll.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dice_wait: Option<DiceWaitView>,
    /// Why the node has waited too long for a block or for its disk, while that lasts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stall: Option<StallView>,
    /// The validators whose turns as leader the node skips.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub skipped_leaders: Vec<SkippedLeaderView>,
    /// Why block time is more than ten seconds ahead of the node's clock, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub block_time_ahead: Option<TimeAheadView>,
    /// The state of the radio, if the node uses Bluetooth.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bluetooth: Option<BluetoothView>,
    /// This node's transactions whose outcome it does not know yet, if there are any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undecided: Option<UndecidedView>,
}

/// The route of a link over iroh.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct RouteView {
    /// The peer's public key.
    pub peer: String,
    /// `direct` on a UDP path, or `relayed` by a gateway.
    pub route: String,
}

/// A validator that announces a release with older rules.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct OlderValidatorView {
    /// The validator's public key.
    pub peer: String,
    /// The newest rules that it claims to support.
    pub rules: u32,
}

/// The node's connection to one of its gateways.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct GatewayView {
    /// The gateway's address, without its token.
    pub gateway: String,
    /// The node's own address at this gateway, as `KEY@GATEWAY`. Other nodes take it in `peers`.
    pub endpoint: String,
    /// Whether the node is connected to the gateway.
    pub connected: bool,
    /// The reason why it is not, once known, or else a recent problem such as throttling.
    pub problem: Option<GatewayProblem>,
}

/// The reason why a gateway cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
#[error("{reason}; {next}")]
pub struct GatewayProblem {
    /// The step that failed: `name`, `connection`, `certificate`, `protocol` or `access`.
    pub kind: String,
    /// A short description of the cause.
    pub reason: String,
    /// The suggested fix.
    pub next: String,
}

/// The status of a plugin process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct PluginView {
    /// The plugin's name.
    pub name: String,
    /// `running`, `waiting` (for a restart), `finished` or `off`.
    pub state: String,
    /// The time of the last state change, in Unix milliseconds.
    pub since_ms: u64,
    /// The number of restarts.
    pub restarts: u64,
    /// The cause of the last exit, if it was a failure.
    pub reason: Option<String>,
    /// The time since which an event has been waiting unread, in Unix milliseconds.
    pub unread_since_ms: Option<u64>,
    /// A human-readable list of the plugin's rights.
    pub rights: String,
    /// The remaining budget in chips, if the plugin may play.
    pub left: Option<u64>,
}

/// The status of a validator that a change removes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct LeavingView {
    /// Whether the node may go offline.
    pub may_go: bool,
    /// A human-readable explanation, including how long the node must stay online.
    pub state: String,
}

/// An unreachable peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct UnreachableView {
    /// The peer's network address.
    pub endpoint: String,
    /// A short description of the cause.
    pub reason: String,
    /// The time since which it has been unreachable, in Unix milliseconds.
    pub since_ms: u64,
}

/// A validator that is disconnected or does not vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct AwayView {
    /// The validator's index.
    pub validator: u16,
    /// The validator's public key.
    pub peer: String,
    /// The time when it was last seen, or else of this node's start, in Unix milliseconds.
    pub since_ms: u64,
}

/// The status of a node and its network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StatusView {
    /// The node's account address, for receiving chips.
    pub address: String,
    /// The node's public key.
    pub peer: String,
    /// The network's id.
    pub network: String,
    /// The name of the network.
    pub name: String,
    /// The node's validator index, if it is a validator.
    pub validator: Option<u16>,
    /// Whether this is a light node, which follows only headers and proofs.
    #[serde(default)]
    pub light: bool,
    /// The number of validators.
    pub validators: u16,
    /// The number of validators that must sign a block.
    pub quorum: u16,
    /// The number of faulty or malicious validators that the network tolerates.
    pub tolerated_faults: u16,
    /// The current epoch: the period during which the validator set is fixed.
    pub epoch: u64,
    /// The current consensus view: one attempt to agree on a block.
    pub view: u64,
    /// The height of the latest finalized block.
    pub height: u64,
    /// The hash of that block.
    pub block: String,
    /// The state root after that block.
    pub state_root: String,
    /// The agreed time of that block, in Unix milliseconds.
    pub time_ms: u64,
    /// The height of the latest complete snapshot in the journal, from which the next start
    /// replays.
    #[serde(default)]
    pub snapshot: Option<u64>,
    /// The connected peers, and the validators reached through them.
    pub peers: Vec<PeerView>,
    /// The active bans.
    #[serde(default)]
    pub bans: Vec<BanView>,
    /// Patterns of peers that are always admitted and never banned.
    #[serde(default)]
    pub allow: Vec<String>,
    /// Patterns of peers that are not admitted.
    #[serde(default)]
    pub deny: Vec<String>,
    /// The number of pending transactions.
    pub waiting_transactions: u64,
    /// Whether a single dealer generated the dice key and could therefore predict every roll.
    pub insecure_dealer: bool,
    /// The number of validator shares needed for a roll.
    pub dice_threshold: u16,
    /// The state of the dice key.
    pub dice: DiceView,
    /// A human-readable description of what the node is waiting for, or an empty string.
    pub waiting_for: String,
    /// The reason why this validator is not voting, if any.
    pub abstains: Option<String>,
    /// The reason why the node halted, if it did.
    pub halted: Option<String>,
    /// The state of the network keys, if the network is private.
    #[serde(default)]
    pub private: Option<PrivateView>,
    /// Relay counters, if the node is a relay.
    #[serde(default)]
    pub relay: Option<RelayView>,
}

/// A connected peer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PeerView {
    /// The peer's public key.
    pub peer: String,
    /// The transport.
    pub path: Path,
    /// The peer's network address; empty if relayed.
    pub endpoint: String,
    /// The round-trip time in microseconds, if known. It is a recent measurement over Bluetooth,
    /// and measured at connection time over TCP.
    pub round_trip_us: Option<u64>,
    /// The peer's validator index, if it is a validator.
    pub validator: Option<u16>,
    /// Penalty points for faults. They decay by 10 per minute; 100 cause a ban.
    #[serde(default)]
    pub points: u32,
}

/// The transport over which a peer is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum Path {
    /// Over TCP.
    Tcp,
    /// Over Bluetooth LE.
    Ble,
    /// Through another peer that is connected to it.
    Relayed,
    /// Over another transport, such as iroh.
    Other,
}

/// An active ban.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct BanView {
    /// The banned party: `peer:KEY` or `address:HOST`.
    pub culprit: String,
    /// The remaining duration in seconds.
    pub seconds: u64,
}

/// The state of the network's dice key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DiceView {
    /// The version of this epoch's active key, or `None` while the first is being generated.
    pub version: Option<u32>,
    /// The number of validators that hold a share.
    pub members: u16,
    /// The number of validators that have proved their share valid.
    pub usable_shares: u16,
    /// A human-readable summary, or the progress of key generation.
    pub state: String,
}

/// The key state of a private network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PrivateView {
    /// The version of the key that this node uses, counted from 0.
    pub version: u32,
    /// Whether there is a newer key that this node did not receive.
    pub left_out: bool,
    /// The number of validators that must approve a new key.
    pub endorsements_needed: u16,
    /// Proposed keys awaiting approval.
    pub pending: Vec<PendingKeyView>,
    /// The number of links to neighbours that have not proved membership.
    pub strangers: u16,
}

/// A proposed network key awaiting approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PendingKeyView {
    /// The proposal id, used to approve it.
    pub id: String,
    /// The key's version, counted from 0.
    pub version: u32,
    /// The indexes of the validators that have approved it.
    pub endorsed_by: Vec<u16>,
    /// The public keys of the members that will receive it.
    pub members: Vec<String>,
}

/// A relay's message counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RelayView {
    /// Messages forwarded.
    pub carried: u64,
    /// Messages dropped because they exceeded the incoming link's budget.
    pub refused: u64,
    /// Messages dropped because they were not encrypted.
    pub in_the_clear: u64,
}

/// An accepted snapshot request. The snapshot is complete once `snapshot` in the node's status
/// exceeds `newest`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SnapshotView {
    /// The height of the latest snapshot before the request.
    pub newest: Option<u64>,
}

impl ConditionView {
    /// Combines the core's status with the unreachable peers and disconnected validators.
    pub fn new(status: StatusView, unreachable: Vec<UnreachableView>, away: Vec<AwayView>) -> Self {
        Self {
            trust: status.trust(),
            status,
            stale: None,
            unreachable,
            away,
            silent: Vec::new(),
            web: None,
            link_page: None,
            life: None,
            marked: Vec::new(),
            older_validators: Vec::new(),
            stranded_rolls: None,
            leaving: None,
            plugins: Vec::new(),
            voted: Vec::new(),
            build_failure: None,
            congested: false,
            paced: false,
            members: None,
            light_clients: 0,
            subscribers: 0,
            gateways: Vec::new(),
            routes: Vec::new(),
            halt_cause: None,
            abstain_cause: None,
            dice_wait: None,
            skipped_leaders: Vec::new(),
            stall: None,
            block_time_ahead: None,
            bluetooth: None,
            undecided: None,
        }
    }

    /// Adds the validator, membership and congestion details from `standing`.
    #[must_use]
    pub fn with_standing(self, standing: &ValidatorReport) -> Self {
        let marked = standing.marked.iter().map(MarkView::of).collect();
        let older = |(peer, rules): &(PeerId, u32)| OlderValidatorView {
            peer: peer.to_string(),
            rules: *rules,
        };
        let leaving = standing.leaving.map(LeavingView::of);
        let members =
            standing.members.as_ref().map(|it| it.iter().map(PeerId::to_string).collect());
        let build_failure = standing.last_build_failure.clone();
        let (congested, paced) = (standing.is_congested, standing.is_paced);
        Self {
            marked,
            older_validators: standing.older_validators.iter().map(older).collect(),
            stranded_rolls: standing.stranded_rolls.clone(),
            leaving,
            members,
            voted: standing.voted.clone(),
            build_failure,
            congested,
            paced,
            light_clients: standing.light_clients,
            subscribers: standing.subscribers,
            abstain_cause: standing.abstention.map(|cause| cause.name().into()),
            ..self
        }
    }

    /// Returns whether the node abstains because of `cause`.
    pub fn abstains_for(&self, cause: Abstention) -> bool {
        self.abstain_cause.as_deref() == Some(cause.name())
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
    /// Creates a view of a peer that has been unreachable since `since_ms`.
    pub fn new(endpoint: String, reason: String, since_ms: u64) -> Self {
        Self { endpoint, reason, since_ms }
    }
}

impl GatewayView {
    /// Creates a view of the gateway of the node's own `endpoint`, which is not connected yet.
    pub fn new(endpoint: &IrohEndpoint) -> Self {
        let gateway = endpoint.gateway.to_string();
        Self { gateway, endpoint: endpoint.to_string(), connected: false, problem: None }
    }
}

impl RouteView {
    /// Creates a view of the route to `peer`.
    pub fn new(peer: PeerId, is_direct: bool) -> Self {
        Self { peer: peer.to_string(), route: if is_direct { "direct" } else { "relayed" }.into() }
    }

    /// Whether packets bypass the gateway.
    pub fn is_direct(&self) -> bool {
        self.route == "direct"
    }

    /// Whether this is the route of the link that `view` describes.
    pub fn is_of(&self, view: &PeerView) -> bool {
        view.path == Path::Other && view.peer == self.peer
    }
}

impl GatewayProblem {
    /// Creates a problem of the given `kind`, with the suggested fix `next`.
    pub fn new(kind: &str, reason: String, next: &str) -> Self {
        Self { kind: kind.into(), reason, next: next.into() }
    }
}

impl AwayView {
    /// Creates a view of a validator that has been disconnected since `since_ms`.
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
