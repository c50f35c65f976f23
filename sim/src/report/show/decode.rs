//! Describes the contents of frames. It unwraps the layers of a link (datagram, session record, mesh
//! packet) by their wire format, and leaves the message inside to the core's decoder. Encrypted
//! records are only named: the simulator does not have the keys of a session.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::light::PushMessage;
use bitcraps_protocol::simulation::Packet;
use bytes::Bytes;

use super::describe::{self, Content, Topic};
use crate::config::LinkConfig;
use crate::recorder::Frame;

/// The kinds of datagrams, and the bytes of their header: kind, number and acknowledgements.
const PIECE: u8 = 0x20;
const LAST_PIECE: u8 = 0x21;
const ACKNOWLEDGEMENT: u8 = 0x22;
const DATAGRAM_HEADER_BYTES: usize = 7;

/// Maximum number of datagrams that are joined to one frame.
const MAX_PIECES: u16 = 1_024;

/// The kind of a session frame that holds a record, and the bytes around the record's plain text.
const RECORD: u8 = 4;
const RECORD_HEADER_BYTES: usize = 9;
const TAG_BYTES: usize = 16;

/// The flags of a record that holds a whole message.
const WHOLE: u8 = 3;

/// A frame without the layers of its link.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Payload {
    /// A message of a node.
    Message(Bytes),
    /// Anything else, with its description.
    Other(Topic, String),
}

/// Unwraps the frames of one run.
pub(super) struct Decoder<'a> {
    link: &'a LinkConfig,
    /// Every recorded datagram, by its number on its link.
    datagrams: SortedMap<(LinkId, u16), &'a Bytes>,
    /// The frames that were joined from several datagrams, by the number of the first.
    joined: SortedMap<(LinkId, u16), Option<(Bytes, u16)>>,
}

impl<'a> Decoder<'a> {
    pub(super) fn new(link: &'a LinkConfig, frames: impl Iterator<Item = &'a Frame>) -> Self {
        let datagrams = frames
            .filter(|_| link.datagram)
            .filter_map(|frame| Some(((frame.link, number(&frame.bytes)?), &frame.bytes)));
        Self { link, datagrams: datagrams.collect(), joined: SortedMap::new() }
    }

    /// Returns what a frame carries, and how: as gossip, or as a part of something longer.
    pub(super) fn unwrap(&mut self, frame: &Frame) -> (Payload, String) {
        if !self.link.datagram {
            return self.session(&frame.bytes);
        }
        if frame.bytes.first() == Some(&ACKNOWLEDGEMENT) {
            return other(Topic::Link, "Acknowledgement of datagrams");
        }
        let Some(number) = number(&frame.bytes) else { return malformed("datagram") };
        let link = frame.link;
        let continues = |back: &u16| {
            let before = self.datagrams.get(&(link, number.wrapping_sub(*back)));
            before.is_some_and(|it| it[0] == PIECE)
        };
        let index = (1..MAX_PIECES).take_while(continues).count() as u16;
        let first = number.wrapping_sub(index);
        let datagrams = &self.datagrams;
        let joined =
            self.joined.entry((link, first)).or_insert_with(|| join(datagrams, link, first));
        let incomplete = || other(Topic::Other, "Part of a frame that was not recorded in full");
        let Some((bytes, count)) = joined.clone() else { return incomplete() };
        let (payload, mut how) = self.session(&bytes);
        let has_start = first == 0 || self.datagrams.contains_key(&(link, first.wrapping_sub(1)));
        if !has_start && !matches!(bytes.first(), Some(1..=RECORD)) {
            return incomplete();
        }
        if count > 1 {
            let separator = if how.is_empty() { "" } else { "; " };
            how = format!("{how}{separator}datagram {} of {count}", index + 1);
        }
        (payload, how)
    }

    fn session(&self, frame: &Bytes) -> (Payload, String) {
        match frame.first() {
            Some(step @ 1..RECORD) => other(Topic::Link, &format!("Handshake, step {step} of 3")),
            Some(&RECORD) if !self.link.clear => other(Topic::Encrypted, "Encrypted record"),
            Some(&RECORD) if frame.len() > RECORD_HEADER_BYTES + TAG_BYTES => {
                if frame[RECORD_HEADER_BYTES] != WHOLE {
                    return other(Topic::Other, "Part of a message that needs several records");
                }
                let packet = frame.slice(RECORD_HEADER_BYTES + 1..frame.len() - TAG_BYTES);
                mesh(&packet).unwrap_or_else(|| malformed("mesh packet"))
            }
            _ => malformed("frame"),
        }
    }
}

/// The first byte of an extension.
const EXTENSION_TAG: u8 = 126;

impl Payload {
    /// Describes the payload.
    pub(super) fn content(&self) -> Content {
        match self {
            Self::Message(bytes) => match (Packet::decode(bytes), PushMessage::decode(bytes)) {
                (Ok(packet), _) => describe::packet(&packet),
                (_, Some(Ok(message))) => describe::push_message(&message),
                (Err(_), _) => Content {
                    topic: Topic::Other,
                    summary: match bytes.first() {
                        Some(&EXTENSION_TAG) => "Extension".to_owned(),
                        _ => "Malformed message".to_owned(),
                    },
                    fields: bytes.iter().take(64).map(|byte| format!("{byte:02x} ")).collect(),
                },
            },
            Self::Other(topic, summary) => {
                Content { topic: *topic, summary: summary.clone(), fields: String::new() }
            }
        }
    }
}

/// Returns the number of a datagram that carries a piece of a frame.
fn number(datagram: &[u8]) -> Option<u16> {
    let [kind, low, high, ..] = *datagram.first_chunk::<DATAGRAM_HEADER_BYTES>()?;
    matches!(kind, PIECE | LAST_PIECE).then_some(u16::from_le_bytes([low, high]))
}

/// Returns the frame that starts with datagram `first`, and the number of its datagrams.
fn join(
    datagrams: &SortedMap<(LinkId, u16), &Bytes>,
    link: LinkId,
    first: u16,
) -> Option<(Bytes, u16)> {
    let mut frame = Vec::new();
    for index in 0..MAX_PIECES {
        let datagram = datagrams.get(&(link, first.wrapping_add(index)))?;
        frame.extend_from_slice(&datagram[DATAGRAM_HEADER_BYTES..]);
        if datagram[0] == LAST_PIECE {
            return Some((frame.into(), index + 1));
        }
    }
    None
}

/// Reads a packet of the mesh. Its first byte is the variant of the core's `mesh::packet::Packet`.
fn mesh(packet: &Bytes) -> Option<(Payload, String)> {
    let message = |rest: &[u8]| {
        let (length, bytes) = varint(rest)?;
        (bytes.len() == length).then(|| Payload::Message(packet.slice_ref(bytes)))
    };
    let list = |what: &str, rest: &[u8]| {
        Some(other(Topic::Link, &format!("{what} ({})", varint(rest)?.0)))
    };
    match &packet[..] {
        [0] => Some(other(Topic::Link, "Ping")),
        [1, rest @ ..] => list("List of neighbours", rest),
        [2, rest @ ..] => Some((message(rest)?, "unicast".to_owned())),
        [3, attempt, hops, _tree, rest @ ..] => {
            Some((message(rest)?, format!("gossip, hop count {hops}, attempt {attempt}")))
        }
        [4, 0] => Some(other(Topic::Link, "Acknowledgement")),
        [5, 0] => Some(other(Topic::Link, "Notice of a large message")),
        [5, 1, id @ ..] if id == [0; 17] => Some(other(Topic::Link, "Notice: reads batches")),
        [4, rest @ ..] => list("Announcement of gossip messages", rest),
        [5, rest @ ..] => list("Graft: request for gossip messages", rest),
        [6, tree] => Some(other(Topic::Link, &format!("Prune gossip tree {tree}"))),
        [7, ..] => Some(other(Topic::Link, "Membership: exchange of contacts")),
        [8, rest @ ..] => list("Batch of messages", rest),
        _ => None,
    }
}

/// Reads a length in LEB128, and returns it with the bytes after it.
fn varint(bytes: &[u8]) -> Option<(usize, &[u8])> {
    let last = bytes.iter().take(4).position(|byte| byte & 0x80 == 0)?;
    let (digits, rest) = bytes.split_at(last + 1);
    Some((digits.iter().rev().fold(0, |sum, byte| sum << 7 | usize::from(byte & 0x7f)), rest))
}

fn other(topic: Topic, summary: &str) -> (Payload, String) {
    (Payload::Other(topic, summary.to_owned()), String::new())
}

fn malformed(what: &str) -> (Payload, String) {
    other(Topic::Other, &format!("Malformed {what}"))
}
