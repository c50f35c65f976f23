//! What the audit log records of a node's notices.

use bitcraps_protocol::event::Notice;
use serde::{Deserialize, Serialize};

/// What the audit log records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Event {
    /// The node started.
    Started {
        /// The program's version.
        version: String,
        /// Its address.
        address: String,
        /// The address on which it accepts peers, or `off`.
        listen: String,
        /// The configured peers.
        peers: Vec<String>,
        /// Whether it votes although its journal was lost, because it was told to.
        overridden: bool,
    },
    /// A peer has connected.
    Connected {
        /// Its key.
        peer: String,
    },
    /// A peer has disconnected.
    Disconnected {
        /// Its key.
        peer: String,
    },
    /// A peer broke the protocol.
    Misbehaved {
        /// Its key, if known.
        peer: Option<String>,
        /// The rule that it broke.
        fault: String,
        /// What was done about it. Entries of older versions lack it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        response: Option<String>,
    },
    /// A peer behaved like an attacker.
    Suspicious {
        /// The behaviour.
        suspicion: String,
        /// Its key, if known.
        peer: Option<String>,
        /// How much it matters.
        severity: String,
        /// What was done about it.
        response: String,
    },
    /// A validator provably contradicted itself.
    Evidence {
        /// Its index.
        validator: u16,
        /// The contradiction.
        what: String,
    },
    /// A transaction of this node is final.
    Done {
        /// The transaction.
        transaction: String,
        /// The block that holds it.
        height: u64,
        /// The table it opened.
        table: Option<u32>,
    },
    /// A transaction of this node can no longer become final.
    Failed {
        /// The transaction.
        transaction: String,
        /// Why.
        reason: String,
    },
    /// The API refused a request that would have changed something, or whose sender had no access.
    Refused {
        /// Its method and path.
        request: String,
        /// The error code of the API.
        code: String,
        /// Why.
        reason: String,
    },
    /// A validator proposed or approved a new key of the private network.
    KeyProposed {
        /// The id of the proposal.
        key: String,
        /// How many validators approve it.
        endorsed_by: u16,
    },
    /// The private network has a new key.
    KeyChanged {
        /// How many keys came before it.
        version: u32,
    },
    /// The private network has a new key that this node was not given.
    LeftOut,
    /// This validator does not vote.
    Abstains {
        /// Why.
        reason: String,
    },
    /// The node has halted.
    Halted {
        /// Why.
        reason: String,
    },
    /// Some events are missing, because they came faster than they could be written.
    Missed {
        /// How many.
        events: u64,
    },
}

impl Event {
    /// The event that records `notice`; `None` if it is not worth a record.
    pub(super) fn of(notice: &Notice) -> Option<Self> {
        Some(match notice {
            Notice::PeerUp { peer, .. } => Self::Connected { peer: peer.to_string() },
            Notice::PeerDown { peer } => Self::Disconnected { peer: peer.to_string() },
            Notice::Misbehaved { peer, fault, response, .. } => Self::Misbehaved {
                peer: peer.map(|peer| peer.to_string()),
                fault: format!("{fault:?}"),
                response: Some(response.to_string()),
            },
            Notice::Suspicious { suspicion, peer, severity, response } => Self::Suspicious {
                suspicion: suspicion.to_string(),
                peer: peer.map(|peer| peer.to_string()),
                severity: severity.to_string(),
                response: response.to_string(),
            },
            Notice::Evidence { validator, what } => {
                Self::Evidence { validator: validator.0, what: (*what).to_owned() }
            }
            Notice::Done { id, height, table } => Self::Done {
                transaction: id.to_string(),
                height: height.0,
                table: table.map(|table| table.0),
            },
            Notice::Failed { id, rejection } => {
                Self::Failed { transaction: id.to_string(), reason: rejection.to_string() }
            }
            Notice::RotationProposed { id, by, .. } => {
                Self::KeyProposed { key: id.to_string(), endorsed_by: *by }
            }
            Notice::KeyChanged { version } => Self::KeyChanged { version: *version },
            Notice::LeftOut => Self::LeftOut,
            Notice::Abstains { reason } => Self::Abstains { reason: (*reason).to_owned() },
            Notice::Halted { reason } => Self::Halted { reason: reason.clone() },
            Notice::Entered { .. }
            | Notice::Finalized { .. }
            | Notice::Rolled { .. }
            | Notice::Settled { .. } => return None,
            // What people say to each other is private.
            Notice::Said { .. } | Notice::Delivered { .. } | Notice::Undelivered { .. } => {
                return None;
            }
        })
    }
}
