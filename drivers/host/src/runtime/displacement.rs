//! Makes a restored node back off while another node seems to use its key.
//!
//! A peer keeps the newer of two links with one key, and does not say why it closes the other. A
//! copy and its original therefore displace each other in turn. The copy can be told apart: none of
//! its links to that peer has ever lasted. This is only a guess, so the pause is bounded, and the
//! peer can still dial this node.

use std::time::Duration;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::Endpoint;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::time::Time;

/// A connection of this age was not displaced, because the original redials within 15 seconds.
const LASTING: Duration = Duration::from_secs(20);
/// The number of short connections in a row after which dials pause.
const MAX_DROPS: u32 = 3;
/// The bounds of the pause, which doubles with each further drop.
const FIRST_PAUSE: Duration = Duration::from_secs(30);
const MAX_PAUSE: Duration = Duration::from_secs(240);
/// The maximum number of tracked peers, and of endpoints. Further ones are dialled as usual.
const MAX_TRACKED: usize = 256;

/// The reason in the log and the status.
pub(super) const REASON: &str = "it keeps dropping this restored node, so dials pause for up to \
    four minutes. If the original still runs, stop this copy, or start it with --isolated";

/// The connections of a restored node since its start.
#[derive(Default)]
pub(super) struct Displacement {
    peers: SortedMap<PeerId, Record>,
    owners: SortedMap<Endpoint, PeerId>,
}

#[derive(Default)]
struct Record {
    connected_at: Option<Time>,
    has_lasted: bool,
    drops: u32,
    paused_until: Option<Time>,
}

impl Displacement {
    /// Records a link to `peer`, with its endpoint if this node has dialled it.
    pub(super) fn connected(&mut self, now: Time, peer: PeerId, dialled: Option<&Endpoint>) {
        if self.peers.len() < MAX_TRACKED || self.peers.contains_key(&peer) {
            self.peers.entry(peer).or_default().connected_at.get_or_insert(now);
        }
        if let Some(endpoint) = dialled.filter(|_| self.owners.len() < MAX_TRACKED) {
            self.owners.insert(endpoint.clone(), peer);
        }
    }

    /// Records the end of the last link to `peer`.
    pub(super) fn disconnected(&mut self, now: Time, peer: PeerId) {
        let Some(record) = self.peers.get_mut(&peer) else { return };
        let Some(since) = record.connected_at.take() else { return };
        record.has_lasted |= now.since(since) >= LASTING;
        record.drops = if record.has_lasted { 0 } else { record.drops.saturating_add(1) };
        let pause = |more| FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(more)).min(MAX_PAUSE);
        record.paused_until = record.drops.checked_sub(MAX_DROPS).map(|more| now + pause(more));
    }

    /// Records a failed dial or handshake. An outage explains the drops before it.
    pub(super) fn unreachable(&mut self, endpoint: &Endpoint) {
        if let Some(record) = self.owners.get(endpoint).and_then(|it| self.peers.get_mut(it)) {
            record.drops = 0;
        }
    }

    pub(super) fn is_paused(&self, now: Time, endpoint: &Endpoint) -> bool {
        let record = self.owners.get(endpoint).and_then(|peer| self.peers.get(peer));
        record.and_then(|it| it.paused_until).is_some_and(|until| now < until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::endpoint::endpoint_of;

    /// Returns the pause after each connection. Both are in seconds, and 0 is a failed dial.
    fn pauses<const N: usize>(connections: [u64; N]) -> [u64; N] {
        let (mut displacement, mut now) = (Displacement::default(), Time::ZERO);
        let (peer, endpoint) = (PeerId([1; 32]), endpoint_of("a.example:1"));
        connections.map(|seconds| {
            if seconds == 0 {
                displacement.unreachable(&endpoint);
            } else {
                displacement.connected(now, peer, Some(&endpoint));
                now = now + Duration::from_secs(seconds);
                displacement.disconnected(now, peer);
            }
            let dropped_at = now;
            while displacement.is_paused(now, &endpoint) {
                now = now + Duration::from_secs(1);
            }
            now.since(dropped_at).as_secs()
        })
    }

    #[test]
    fn copy_backs_off_until_a_connection_lasts() {
        assert_eq!(pauses([2, 15, 2, 2, 2, 2, 2, 20]), [0, 0, 30, 60, 120, 240, 240, 0]);
    }

    #[test]
    fn original_and_the_peer_of_a_restarting_node_never_back_off() {
        assert_eq!(pauses([20, 2, 2, 2, 2]), [0; 5]);
        assert_eq!(pauses([2, 0, 2, 0, 2, 0, 2]), [0; 7]);
    }
}
