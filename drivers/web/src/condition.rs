//! The status of the page's node, including the stages before the light node starts.

use alloc::string::{String, ToString as _};

use bitcraps_api::{StatusView, TrustView};
use bitcraps_protocol::node::{HaltCause, Status};
use serde::{Serialize, Serializer};

use crate::setup::Start;

/// The status of the page's node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Condition {
    /// Whether the node is connected to a full node.
    pub online: bool,
    /// Whether a node sent an invalid proof or signature. Such data is discarded.
    pub deceived: bool,
    /// The status, as in `GET /v1/status`.
    #[serde(flatten)]
    pub known: Known,
}

/// The status fields that are available so far.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "only one value exists")]
pub enum Known {
    /// The light node's status.
    Node(#[serde(serialize_with = "with_derived_keys")] StatusView),
    /// The status before the genesis has arrived.
    Newcomer(Newcomer),
}

/// The subset of [`StatusView`] that is reported before the genesis has arrived.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Newcomer {
    address: String,
    peer: String,
    network: String,
    name: String,
    height: u64,
    time_ms: u64,
    validators: u16,
    quorum: u16,
    insecure_dealer: bool,
    waiting_for: String,
    halted: Option<String>,
}

impl Condition {
    pub(crate) fn of_node(status: &Status, deceived: bool) -> Self {
        let known = Known::Node(bitcraps_api::status(status));
        Self { online: !status.peers.is_empty(), deceived, known }
    }

    pub(crate) fn of_newcomer(start: &Start, waiting_for: &str) -> Self {
        let address = start.address();
        let known = Known::Newcomer(Newcomer {
            address: address.to_string(),
            peer: address.peer.to_string(),
            network: start.network.to_string(),
            name: start.name.clone(),
            height: 0,
            time_ms: 0,
            validators: 0,
            quorum: 0,
            insecure_dealer: false,
            waiting_for: waiting_for.into(),
            halted: None,
        });
        Self { online: false, deceived: false, known }
    }
}

/// Serializes the status with the key `trust`, as in `GET /v1/status`, and with `restored`: whether
/// the node has halted because the game was restored from a backup.
fn with_derived_keys<S: Serializer>(status: &StatusView, serializer: S) -> Result<S::Ok, S::Error> {
    #[derive(Serialize)]
    struct Extended<'a> {
        #[serde(flatten)]
        status: &'a StatusView,
        trust: Option<TrustView>,
        restored: bool,
    }
    let restored = status.halted.as_deref().map(HaltCause::of) == Some(HaltCause::GameRestored);
    Extended { status, trust: status.trust(), restored }.serialize(serializer)
}
