//! The fuzz target `session`: two sessions with an attacker on the link between them.

use alloc::collections::VecDeque;
use alloc::vec;
use alloc::vec::Vec;
use std::sync::LazyLock;

use bytes::Bytes;

use crate::choices::{Choices, Decisions};
use crate::collections::SortedSet;
use crate::event::LinkKind;
use crate::identity::{Keypair, ProofOfWork};
use crate::rng::Rng;
use crate::session::{LocalIdentity, Outcome, Session};
use crate::wire::Hash;
use crate::wire::limits::MESSAGE_BYTES;

const BITS: u8 = 4;
/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 128;
/// The start of an input in which the peer itself is hostile.
const HOSTILE_PEER: &[u8] = b"hostile:";
/// The flags of a record's first and last fragment.
const FIRST: u8 = 1;
const LAST: u8 = 2;
/// The most records that a hostile peer sends: enough for two messages of the smallest fragments.
const HOSTILE_RECORDS: usize = 4_096;

static IDENTITIES: LazyLock<[LocalIdentity; 2]> = LazyLock::new(|| {
    [1, 2].map(|seed| {
        let keypair = Keypair::from_seed([seed; 32]);
        let proof = ProofOfWork::mine(keypair.peer(), BITS);
        LocalIdentity::new(&keypair, proof, Hash([7; 32]), BITS)
    })
});

/// One end of a link.
struct End {
    session: Session,
    open: bool,
    failed: bool,
    /// Messages sealed here.
    sealed: Vec<Bytes>,
    /// The indexes of those that the other end has received.
    delivered: SortedSet<usize>,
    /// Frames in flight to the other end.
    flight: VecDeque<Bytes>,
    /// Frames that were in flight earlier.
    past: Vec<Bytes>,
}

struct Link {
    kind: LinkKind,
    ends: [End; 2],
}

/// Fuzzes a session. The input chooses the kind of link, the messages of both ends, and which
/// frames are modified, duplicated, delayed or dropped.
///
/// An established end knows its peer's identity. It receives only messages that the peer sealed: in
/// order and without gaps on a stream, and at most once on a datagram link. A fault is permanent,
/// and occurs only after the attacker has interfered.
///
/// After the prefix `hostile:`, the peer seals fragments with any flags instead. Its receiver must
/// reassemble exactly the well-formed messages, and never buffer more than the longest.
pub fn session(bytes: &[u8]) {
    let hostile = bytes.strip_prefix(HOSTILE_PEER);
    let mut choices = Choices::new(hostile.unwrap_or(bytes));
    let kind = choices.pick(&[LinkKind::Stream, LinkKind::Datagram]);
    let mtu = choices.pick(&[Session::MIN_MTU, 300, 512, 4096, 1 << 20]);
    let [alice, bob] = &*IDENTITIES;
    let (left, first) = Session::initiate(alice, Rng::new([1; 32]), mtu, kind);
    let right = Session::accept(bob, Rng::new([2; 32]), mtu, kind);
    let mut link = Link { kind, ends: [End::new(left, Some(first)), End::new(right, None)] };
    if hostile.is_some() {
        return link.send_hostile_fragments(&mut choices);
    }
    for _ in 0..STEPS {
        if choices.is_over() {
            break;
        }
        link.step(&mut choices);
    }
}

impl End {
    fn new(session: Session, first: Option<Bytes>) -> Self {
        let (sealed, past, delivered) = (vec![], vec![], SortedSet::new());
        let flight = first.into_iter().collect();
        Self { session, open: false, failed: false, sealed, delivered, flight, past }
    }
}

impl Link {
    fn step(&mut self, choices: &mut Choices<'_>) {
        let kind = choices.below(10);
        let from = choices.index(2);
        match kind {
            0..=2 => {
                // The next frame arrives unmodified.
                if let Some(frame) = self.ends[from].flight.pop_front() {
                    self.ends[from].past.push(frame.clone());
                    self.arrive(from, frame);
                }
            }
            3 | 4 => self.seal(from, choices),
            5 => {
                // Reorder: the newest frame goes first.
                self.ends[from].flight.rotate_right(1.min(self.ends[from].flight.len()));
            }
            6 => _ = self.ends[from].flight.pop_front(),
            7 => {
                let past = &self.ends[from].past;
                if !past.is_empty() {
                    let frame = past[choices.index(past.len())].clone();
                    self.arrive(from, frame);
                }
            }
            8 => {
                let flight = &self.ends[from].flight;
                let frame = flight.front().or(self.ends[from].past.last()).cloned();
                let mut frame = frame.unwrap_or_default().to_vec();
                change(&mut frame, choices);
                self.arrive(from, Bytes::from(frame));
            }
            _ => {
                let frame = choices.bytes(255);
                self.arrive(from, Bytes::from(frame));
            }
        }
    }

    fn seal(&mut self, from: usize, choices: &mut Choices<'_>) {
        let end = &mut self.ends[from];
        let length = choices.pick(&[0, 1, 7, 230, 231, 1000, 70_000]);
        // Messages are distinct, so that each arrival can be identified.
        let mut message = vec![choices.byte(); length];
        let number = (end.sealed.len() as u64).to_le_bytes();
        let (at, count) = (0, length.min(number.len()));
        message[at..count].copy_from_slice(&number[..count]);
        if !end.open || end.failed {
            return;
        }
        match end.session.seal(&message) {
            Ok(frames) => {
                end.flight.extend(frames);
                end.sealed.push(Bytes::from(message));
            }
            Err(too_long) => assert!(length > too_long.limit, "{length} bytes are refused"),
        }
    }

    /// Completes the handshake, and then compares the receiver with a model of reassembly.
    fn send_hostile_fragments(&mut self, choices: &mut Choices<'_>) {
        for from in [0, 1, 0] {
            let frame = self.ends[from].flight.pop_front().expect("a handshake has three steps");
            self.arrive(from, frame);
        }
        let [sender, receiver] = self.ends.each_mut().map(|end| &mut end.session);
        let overhead = sender.seal_any_record(FIRST | LAST, 0).map(|empty| {
            assert_eq!(receiver.handle(&empty), Ok(vec![Outcome::Message(Bytes::new())]));
            empty.len()
        });
        let overhead = overhead.expect("the session is open");
        let (mut buffered, mut sent) = (None, 0);
        while !choices.is_over() && sent < HOSTILE_RECORDS {
            let (flags, length) = (choices.below(5) as u8, choices.pick(&[usize::MAX, 0, 1, 200]));
            for _ in 0..choices.pick(&[1, 2, 7, HOSTILE_RECORDS / 2]) {
                let frame = sender.seal_any_record(flags, length).expect("the session is open");
                let total = buffered.unwrap_or(0) + frame.len() - overhead;
                let is_legal = flags <= FIRST | LAST
                    && (flags & FIRST != 0) == buffered.is_none()
                    && (self.kind == LinkKind::Stream || flags == FIRST | LAST)
                    && total <= MESSAGE_BYTES;
                let Ok(outcomes) = receiver.handle(&frame) else {
                    return assert!(!is_legal, "a legal record with flags {flags} is a fault");
                };
                assert!(is_legal, "a record with flags {flags} is accepted, with {total} bytes");
                let is_complete = flags & LAST != 0;
                let message = is_complete.then(|| Outcome::Message(vec![0; total].into()));
                assert!(outcomes == Vec::from_iter(message), "it reassembles something else");
                buffered = (!is_complete).then_some(total);
                assert_eq!(receiver.held(), buffered.unwrap_or(0));
                sent += 1;
                // Long messages would make the input slow.
                if is_complete && total > 1_000 {
                    sent += 64;
                    break;
                }
            }
        }
    }

    /// Delivers a frame from the end `from` to the other.
    fn arrive(&mut self, from: usize, frame: Bytes) {
        let [left, right] = &mut self.ends;
        let (sender, receiver) = if from == 0 { (left, right) } else { (right, left) };
        let outcomes = match receiver.session.handle(&frame) {
            Ok(outcomes) => outcomes,
            Err(_) => {
                receiver.failed = true;
                return;
            }
        };
        assert!(!receiver.failed, "a fault is final");
        for outcome in outcomes {
            match outcome {
                Outcome::Reply(frame) => receiver.flight.push_back(frame),
                Outcome::Established(address) => {
                    assert_eq!(address, IDENTITIES[from].address());
                    assert!(!core::mem::replace(&mut receiver.open, true), "established once");
                }
                Outcome::Message(message) => {
                    assert!(receiver.open, "no message before that");
                    let next = sender.delivered.len();
                    let which = match self.kind {
                        LinkKind::Stream => Some(next),
                        LinkKind::Datagram => (0..sender.sealed.len()).find(|index| {
                            sender.sealed[*index] == message && !sender.delivered.contains(index)
                        }),
                    };
                    let sealed = which.and_then(|which| sender.sealed.get(which));
                    assert_eq!(sealed, Some(&message), "it was sealed by the other end");
                    sender.delivered.extend(which);
                }
            }
        }
    }
}

fn change(frame: &mut Vec<u8>, choices: &mut Choices<'_>) {
    let at = choices.below(1 << 16) as usize % (frame.len() + 1);
    match choices.below(4) {
        0 => frame.truncate(at),
        1 => frame.insert(at, choices.byte()),
        _ if at == frame.len() => {}
        2 => frame[at] ^= 1 << choices.below(8),
        _ => frame[at] = choices.byte(),
    }
}

/// Inputs with a handshake and messages of every length in both directions, one of them with a
/// modified frame; and with a hostile peer.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for (kind, mtu, disturbed) in [(0, 4, None), (1, 4, None), (0, 0, Some(8)), (1, 2, Some(7))] {
        let mut decisions = Decisions::default();
        decisions.put(kind, 2).put(mtu, 5);
        for from in [0, 1, 0] {
            decisions.put(0, 10).put(from, 2);
        }
        for message in 0..7 {
            for from in [0, 1] {
                decisions.put(3, 10).put(from, 2).put(message, 7).put(90 + message, 256);
                decisions.put(0, 10).put(from, 2).put(0, 10).put(from, 2);
            }
        }
        if let Some(step) = disturbed {
            decisions.put(3, 10).put(0, 2).put(1, 7).put(5, 256);
            decisions.put(step, 10).put(0, 2).put(9, 1 << 16).put(2, 4).put(3, 8);
        }
        seeds.push(decisions.into_bytes());
    }
    for (kind, mtu) in [(0, 3), (1, 3)] {
        // A message in two fragments, and then one that never ends.
        let mut decisions = Decisions::default();
        decisions.put(kind, 2).put(mtu, 5);
        for (flags, count) in [(FIRST, 0), (LAST, 0), (FIRST, 0), (0, 3)] {
            decisions.put(flags.into(), 5).put(0, 4).put(count, 4);
        }
        seeds.push([HOSTILE_PEER, &decisions.into_bytes()].concat());
    }
    seeds
}
