//! The format of advertisements, and of the frames that drivers exchange. They carry the node's
//! frames.
//!
//! ```text
//! advertised service data  1 ‖ network, 4 bytes ‖ node, 4 bytes ‖ open tables, 1 byte
//!
//! frame   = channel + 128 · ⌊length / 256⌋ ‖ length mod 256 ‖ a frame of the node of this length
//!                                                    channel 1 … 127
//!         | channel ‖ 0                              goodbye: the link is closed
//!         | 0 ‖ 1 ‖ nonce, u32 LE ‖ most, u16 LE     hello: a central asks for a link
//!         | 0 ‖ 2 ‖ nonce, u32 LE ‖ channel ‖ most, u16 LE
//!                                                    welcome; channel 0 refuses the link
//!         | 0 ‖ 3 … 6 ‖ …                            joining; see `join/frame.rs`
//! ```
//!
//! `most` is the longest frame that the sender can handle. The peripheral decides the length of
//! frames, because it learns the current MTU with every write, while the central may know an old
//! one.
//!
//! Every frame names its channel, because a notification reaches all subscribers of an adapter
//! (BlueZ before 5.76 cannot address one). It names its length, because BlueZ truncates
//! notifications when it puts several into one packet. Truncated frames are dropped.
//!
//! Nothing here is authenticated. The node's session on the link is.

use bitcraps_protocol::identity::{NetworkId, PeerId};
use bytes::{BufMut as _, Bytes, BytesMut};

/// The frame size that every connection supports, in bytes: the minimum Bluetooth LE MTU less the
/// header of a multiple-value notification.
pub const LEAST_FRAME_BYTES: u16 = 18;
/// The maximum frame size in bytes. BlueZ before 5.69 silently drops longer writes, and an
/// attribute has at most 512 bytes.
pub const MOST_FRAME_BYTES: u16 = 510;
/// Size of the header before a frame of the node, in bytes.
pub const HEADER_BYTES: u16 = 2;
/// Number of channels of an adapter.
pub(crate) const CHANNELS: u8 = 127;

const VERSION: u8 = 1;
const HELLO: u8 = 1;
const WELCOME: u8 = 2;

/// Identifies a link among those that an adapter has as a peripheral. Never 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Channel(pub(crate) u8);

/// Matches a welcome with its hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Nonce(pub(crate) u32);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Packet {
    /// A central asks for a link with frames of at most `most_bytes`.
    Hello { nonce: Nonce, most_bytes: u16 },
    /// The answer to a hello. The link is refused if there is no channel.
    Welcome { nonce: Nonce, channel: Option<Channel>, most_bytes: u16 },
    /// A frame of the node.
    Frame { channel: Channel, frame: Bytes },
    /// The link is closed.
    Bye { channel: Channel },
}

impl Packet {
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        match self {
            Self::Hello { nonce, most_bytes } => {
                bytes.put_slice(&[0, HELLO]);
                bytes.put_u32_le(nonce.0);
                bytes.put_u16_le(*most_bytes);
            }
            Self::Welcome { nonce, channel, most_bytes } => {
                bytes.put_slice(&[0, WELCOME]);
                bytes.put_u32_le(nonce.0);
                bytes.put_u8(channel.map_or(0, |channel| channel.0));
                bytes.put_u16_le(*most_bytes);
            }
            Self::Frame { channel, frame } => {
                let length = u16::try_from(frame.len()).expect("no more than the MTU");
                let [low, high] = length.to_le_bytes();
                assert!(channel.0 <= CHANNELS && high <= 1, "channel {channel:?}, {length} bytes");
                bytes.reserve(frame.len() + usize::from(HEADER_BYTES));
                bytes.put_slice(&[channel.0 | high << 7, low]);
                bytes.put_slice(frame);
            }
            Self::Bye { channel } => bytes.put_slice(&[channel.0, 0]),
        }
        bytes.freeze()
    }

    /// Returns `None` if the frame is invalid or truncated.
    pub(crate) fn decode(bytes: &Bytes) -> Option<Self> {
        match **bytes {
            [0, HELLO, a, b, c, d, low, high] => Some(Self::Hello {
                nonce: Nonce(u32::from_le_bytes([a, b, c, d])),
                most_bytes: u16::from_le_bytes([low, high]),
            }),
            [0, WELCOME, a, b, c, d, channel @ 0..=CHANNELS, low, high] => Some(Self::Welcome {
                nonce: Nonce(u32::from_le_bytes([a, b, c, d])),
                channel: (channel != 0).then_some(Channel(channel)),
                most_bytes: u16::from_le_bytes([low, high]),
            }),
            [channel @ 1..=CHANNELS, 0] => Some(Self::Bye { channel: Channel(channel) }),
            [first, low, ..] if first & CHANNELS != 0 => {
                let channel = Channel(first & CHANNELS);
                let length = u16::from_le_bytes([low, first >> 7]);
                let frame = bytes.slice(usize::from(HEADER_BYTES)..);
                let is_whole = !frame.is_empty() && frame.len() == usize::from(length);
                is_whole.then_some(Self::Frame { channel, frame })
            }
            _ => None,
        }
    }
}

/// An advertisement: the node's identity and the number of open tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Beacon {
    /// The node.
    pub card: Card,
    /// Number of open tables in its network. 255 stands for 255 or more.
    pub tables: u8,
}

/// The identity that a node claims: enough to recognise nodes of the same network, and itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Card {
    /// First bytes of the identifier of its network.
    pub network: [u8; 4],
    /// First bytes of its key.
    pub node: [u8; 4],
}

impl Card {
    /// Returns the card of `peer` in `network`.
    pub fn of(network: NetworkId, peer: PeerId) -> Self {
        Self { network: first(&network.0), node: first(&peer.0) }
    }
}

impl Beacon {
    /// Encodes the advertisement.
    pub fn encode(self) -> Bytes {
        let Card { network, node } = self.card;
        Bytes::from([&[VERSION][..], &network, &node, &[self.tables]].concat())
    }

    /// Decodes an advertisement, or returns `None` if it has another version. Further bytes are
    /// ignored, for later versions.
    pub fn decode(data: &[u8]) -> Option<Self> {
        let (&[VERSION], rest) = data.split_first_chunk::<1>()? else { return None };
        let (network, rest) = rest.split_first_chunk()?;
        let (node, rest) = rest.split_first_chunk()?;
        let (&[tables], _) = rest.split_first_chunk()?;
        Some(Self { card: Card { network: *network, node: *node }, tables })
    }
}

fn first(bytes: &[u8; 32]) -> [u8; 4] {
    [bytes[0], bytes[1], bytes[2], bytes[3]]
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn packets_round_trip_and_fit_the_minimum_frame() {
        let packets = [
            Packet::Hello { nonce: Nonce(0x0102_0304), most_bytes: 510 },
            Packet::Welcome { nonce: Nonce(7), channel: Some(Channel(127)), most_bytes: 20 },
            Packet::Welcome { nonce: Nonce(7), channel: None, most_bytes: 20 },
            Packet::Frame { channel: Channel(1), frame: Bytes::from_static(&[0; 16]) },
            Packet::Bye { channel: Channel(9) },
        ];
        for packet in packets {
            let bytes = packet.encode();
            assert!(bytes.len() <= usize::from(LEAST_FRAME_BYTES), "{packet:?}");
            assert_eq!(Packet::decode(&bytes), Some(packet));
        }
    }

    #[test]
    fn a_frame_that_is_cut_short_is_lost() {
        for length in [1, 16, 255, 256, 257, 508] {
            let frame = Bytes::from(vec![7; length]);
            let whole = Packet::Frame { channel: Channel(127), frame };
            let bytes = whole.encode();
            for left in 0..bytes.len() {
                assert_eq!(Packet::decode(&bytes.slice(..left)), None, "{left} of {length}");
            }
            assert_eq!(Packet::decode(&bytes), Some(whole));
        }
    }

    #[test]
    fn beacon_round_trips_and_invalid_ones_are_ignored() {
        let beacon = Beacon { card: Card { network: *b"netw", node: *b"node" }, tables: 3 };
        assert_eq!(beacon.encode().len(), 10, "with flags and a long UUID 31 of 31 bytes");
        assert_eq!(Beacon::decode(&beacon.encode()), Some(beacon));
        assert_eq!(Beacon::decode(b"\x01netwnode\x03 and more"), Some(beacon));
        for other in [&b""[..], b"\x02netwnode\x03", b"\x01netwnode"] {
            assert_eq!(Beacon::decode(other), None);
        }
    }

    proptest! {
        #[test]
        fn decoded_packets_reencode_to_the_same_bytes(
            bytes in proptest::collection::vec(any::<u8>(), 0..40),
        ) {
            let bytes = Bytes::from(bytes);
            if let Some(packet) = Packet::decode(&bytes) {
                prop_assert_eq!(packet.encode(), bytes);
            }
        }
    }
}
