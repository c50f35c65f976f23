//! The settings of a mesh.

use core::time::Duration;

use super::access::Access;
use super::broadcast::{ANNOUNCED_BYTES, DIGESTS, ID_BYTES, SIGHT_BYTES};
use super::budget::{Allowance, Rate};
use super::datagrams;
use super::lanes::LANES;
use super::membership::{ADDRESS_BOOK_BYTES, ENDPOINT_BYTES, REACHABLE};
use super::neighbours::AUTHORS;
use super::packet::Shorthand;
use super::reputation::REPUTATION_BYTES;
use crate::link::LinkId;
use crate::time::Time;
use crate::wire::limits::{MESSAGE_BYTES, NEIGHBOURS};

/// The settings of a mesh. Nodes of one network may have different ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Peers linked at once. A further one replaces another if both it and this node are
    /// validators, or if it has hardly any other links; otherwise it is refused. 64: enough for a
    /// full mesh of as many.
    pub links: usize,
    /// Further links: in their handshake, duplicates, or about to be refused.
    pub extra_links: usize,
    /// Peers that a node wants to link with; validators also link with all other validators. 6: one
    /// more than HyParView's active view.
    pub wanted_links: usize,
    /// Whether to exchange addresses of peers with neighbours.
    pub exchanges_contacts: bool,
    /// How long a handshake may take. 10 s: three frames over a bad radio link.
    pub handshake_timeout: Duration,
    /// How long a link may be idle before a ping is sent. 15 s: two pings may be lost before the
    /// other side's `silence_timeout`.
    pub ping_after: Duration,
    /// How long nothing may arrive, or a frame may wait to be sent, before the link is closed. 45
    /// s: well above the longest pause of a busy machine or a crowded radio.
    pub silence_timeout: Duration,
    /// The shortest time between two announcements of neighbours. 100 ms: a start, when all links
    /// come up together, then needs only two. It grows while many neighbours keep changing.
    pub announce_interval: Duration,
    /// Bytes handed to the driver and not yet `Sent`, per link; only a single message may exceed
    /// it. 64 KiB: an urgent message never waits for more.
    pub window_bytes: usize,
    /// Frames handed to the driver and not yet `Sent`, per link; only a single message may exceed
    /// it.
    pub window_frames: usize,
    /// Bytes queued in one lane of one link. A full lane drops its oldest message; a full control
    /// lane closes the link. 1 MiB: nearly three of the largest messages.
    pub lane_bytes: usize,
    /// Rate limits for what one link delivers: far above what a full network sends over one link,
    /// far below what a core can decrypt.
    pub allowance: Allowance,
    /// Gossip messages remembered in each of two generations, so that each is delivered once.
    /// 16,384: a few seconds at the highest rate that `allowance` admits.
    pub seen_messages: usize,
    /// The shortest time between the first two accepted attempts at one message, whoever makes
    /// them. It grows by half with every further one. 100 ms: well below honest repetitions.
    pub attempt_pause: Duration,
    /// Bytes of messages kept for peers that request them; the oldest are dropped first. 1 MiB:
    /// half a minute of a busy table's votes, or three of the largest messages.
    pub kept_bytes: usize,
    /// Bytes of such messages that one link may request.
    pub pulled: Rate,
    /// Duplicate messages that one link may deliver, beside four for each new one. A burst of
    /// 4,000: all that may be queued on a slow link when it is told to stop; 20 a second: a
    /// thirtieth of what a radio carries.
    pub repeated: Rate,
    /// Links that one address may open. A burst of 600: as many nodes behind one router, or on one
    /// machine, can reconnect at once; 20 a second: handshakes for a hundredth of a core.
    pub dials: Rate,
    /// New endpoints that this node's drivers may discover. 50 a second: about what radios and
    /// local networks announce; a flood of invented ones is cut off.
    pub discoveries: Rate,
    /// The operator's allow and deny lists.
    pub access: Access,
}

impl Config {
    /// Bytes that one link can make a mesh hold: queued, in flight and arriving messages,
    /// announcements and neighbours. Each queue may exceed its limit by one message.
    pub const fn bytes_per_link(&self) -> usize {
        let waiting = LANES * (self.lane_bytes + MESSAGE_BYTES);
        let under_way = self.window_bytes + MESSAGE_BYTES;
        let arriving = MESSAGE_BYTES;
        let datagrams = 2 * (MESSAGE_BYTES + datagrams::FRAME_BYTES);
        let said = ANNOUNCED_BYTES + DIGESTS * ID_BYTES + NEIGHBOURS * Shorthand::BYTES;
        waiting + under_way + arriving + datagrams + said + REACHABLE * ENDPOINT_BYTES
    }

    /// Bytes that a mesh holds at most beside its links: seen and kept messages, addresses and
    /// faults of peers.
    pub const fn shared_bytes(&self) -> usize {
        let seen = 2 * self.seen_messages * (SIGHT_BYTES + size_of::<Time>() + ID_BYTES);
        // The latest message may have any length.
        let kept = self.kept_bytes + 2 * MESSAGE_BYTES;
        let relays = AUTHORS * (self.links + self.extra_links) * size_of::<LinkId>();
        seen + kept + relays + ADDRESS_BOOK_BYTES + REPUTATION_BYTES
    }

    /// Bytes that a mesh holds at most, whatever others send, without the allocator's overhead.
    pub const fn most_bytes(&self) -> usize {
        (self.links + self.extra_links) * self.bytes_per_link() + self.shared_bytes()
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            links: 64,
            extra_links: 16,
            wanted_links: 6,
            exchanges_contacts: true,
            handshake_timeout: Duration::from_secs(10),
            ping_after: Duration::from_secs(15),
            silence_timeout: Duration::from_secs(45),
            announce_interval: Duration::from_millis(100),
            window_bytes: 64 * 1024,
            window_frames: 16,
            lane_bytes: 1024 * 1024,
            allowance: Allowance {
                bytes: Rate { burst: 32 * 1024 * 1024, per_second: 16 * 1024 * 1024 },
                frames: Rate { burst: 20_000, per_second: 10_000 },
                digests: Rate { burst: 20_000, per_second: 10_000 },
                work: Rate { burst: 50_000, per_second: 5_000 },
            },
            seen_messages: 16_384,
            attempt_pause: Duration::from_millis(100),
            kept_bytes: 1024 * 1024,
            pulled: Rate { burst: 4 * 1024 * 1024, per_second: 1024 * 1024 },
            repeated: Rate { burst: 4_000, per_second: 20 },
            dials: Rate { burst: 600, per_second: 20 },
            discoveries: Rate { burst: 256, per_second: 50 },
            access: Access::default(),
        }
    }
}
