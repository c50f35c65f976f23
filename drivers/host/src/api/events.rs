//! The newest events of a node, kept once for all who read them, and the ids with which a reader goes
//! on where it was.

use std::collections::VecDeque;
use std::fmt;
use std::str::FromStr;
use std::task::{Context, Poll, Waker};

use bitcraps_api::event;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::NetworkId;
use bytes::Bytes;

use super::answer::json;
use super::{Code, Failure};
use crate::sys::sync::{Mutex, lock};

/// The most wakers that are stored between two events; far more than there can be readers.
const WAKERS: usize = 4096;

/// The most events that are kept, which is how far a reader may be behind before it misses some.
const EVENTS: usize = 2048;
/// The most bytes of them.
const BYTES: usize = 512 * 1024;

/// How far a reader is in the events that follow from the chain: `told` of those of the block at
/// `height`, and all of earlier blocks. A block's first event is that it is final, and then come the
/// rolls that it settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub(crate) height: u64,
    pub(crate) told: u32,
}

impl Place {
    /// After everything that the block at `height` did.
    pub(crate) const fn after(height: u64) -> Self {
        Self { height: height + 1, told: 0 }
    }
}

/// How far a reader is, as a short text: `79985c01f2a9-1042-18-2`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EventId {
    pub(super) run: Run,
    /// How many events of this run there were.
    pub(super) next: u64,
    pub(super) place: Place,
}

/// A network, and one run of a node in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Run {
    /// The first bytes of the network's id.
    pub(super) network: u16,
    /// Drawn when the node starts.
    number: u32,
}

impl fmt::Display for EventId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { run: Run { network, number }, next, place: Place { height, told } } = self;
        write!(formatter, "{network:04x}{number:08x}-{next}-{height}-{told}")
    }
}

impl FromStr for EventId {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut parts = text.split('-');
        let run = parts.next().filter(|run| run.len() == 12 && run.is_ascii()).ok_or(())?;
        let digits = |part: &str| u32::from_str_radix(part, 16).map_err(drop);
        let network = u16::try_from(digits(&run[..4])?).map_err(drop)?;
        let run = Run { network, number: digits(&run[4..])? };
        let mut number = || parts.next().ok_or(())?.parse::<u64>().map_err(drop);
        let (next, height, told) = (number()?, number()?, number()?);
        let place = Place { height, told: u32::try_from(told).map_err(drop)? };
        if parts.next().is_some() { Err(()) } else { Ok(Self { run, next, place }) }
    }
}

/// The newest events of one run of a node.
pub(super) struct Events {
    pub(super) run: Run,
    kept: Mutex<Kept>,
}

struct Kept {
    events: VecDeque<Event>,
    /// How many there were before them.
    dropped: u64,
    bytes: usize,
    /// After all of them.
    place: Place,
    /// Readers that wait for the next one.
    waiting: Vec<Waker>,
    are_over: bool,
}

/// An event as readers get it.
#[derive(Clone)]
pub(super) struct Event {
    /// An object, to which each reader's id is added.
    pub(super) json: Bytes,
    before: Place,
    pub(super) after: Place,
    /// Whether it is about what people say.
    pub(super) is_chat: bool,
}

/// What there is for a reader.
pub(super) enum Found {
    Event(Event),
    /// The events that it wants are no longer kept; this is the first that is.
    Lost(u64),
    /// The node has stopped.
    End,
}

impl Event {
    /// Whether it follows from the chain, so that a replay of the blocks tells it, too.
    pub(super) fn is_of_chain(&self) -> bool {
        self.before != self.after
    }
}

impl Events {
    /// The events of a node that is at this height.
    pub(super) fn new(network: NetworkId, height: u64) -> Self {
        let [first, second, ..] = network.0;
        let mut number = [0; 4];
        // Without random bytes the node would not have started; two equal runs would only hide a gap.
        let _ = getrandom::fill(&mut number);
        let network = u16::from_be_bytes([first, second]);
        let run = Run { network, number: u32::from_be_bytes(number) };
        let kept = Kept {
            events: VecDeque::new(),
            dropped: 0,
            bytes: 0,
            place: Place::after(height),
            waiting: Vec::new(),
            are_over: false,
        };
        Self { run, kept: Mutex::new(kept) }
    }

    /// Adds an event, and wakes those who wait for it.
    pub(super) fn add(&self, notice: &Notice) {
        let mut kept = lock(&self.kept);
        let (before, after) = kept.place.around(notice);
        let json = json(&event(notice));
        kept.bytes += json.len();
        kept.place = after;
        let is_chat = matches!(
            notice,
            Notice::Said { .. } | Notice::Delivered { .. } | Notice::Undelivered { .. }
        );
        kept.events.push_back(Event { json, before, after, is_chat });
        while kept.events.len() > EVENTS || kept.bytes > BYTES {
            let Some(oldest) = kept.events.pop_front() else { break };
            kept.bytes -= oldest.json.len();
            kept.dropped += 1;
        }
        let waiting = std::mem::take(&mut kept.waiting);
        drop(kept);
        waiting.into_iter().for_each(Waker::wake);
    }

    /// There are no more events. Readers get what is kept.
    pub(super) fn end(&self) {
        let mut kept = lock(&self.kept);
        kept.are_over = true;
        let waiting = std::mem::take(&mut kept.waiting);
        drop(kept);
        waiting.into_iter().for_each(Waker::wake);
    }

    /// After all events so far.
    pub(super) fn newest(&self) -> EventId {
        let kept = lock(&self.kept);
        let next = kept.dropped + kept.events.len() as u64;
        EventId { run: self.run, next, place: kept.place }
    }

    /// The number of the first event that is kept.
    pub(super) fn oldest(&self) -> u64 {
        lock(&self.kept).dropped
    }

    /// How far the chain was before the event with this number, or is now. `None` if the event is no
    /// longer kept.
    pub(super) fn place_before(&self, number: u64) -> Option<Place> {
        let kept = lock(&self.kept);
        let index = usize::try_from(number.checked_sub(kept.dropped)?).ok()?;
        Some(kept.events.get(index).map_or(kept.place, |event| event.before))
    }

    /// The event with this number, once there is one.
    pub(super) fn poll(&self, number: u64, context: &Context<'_>) -> Poll<Found> {
        let mut kept = lock(&self.kept);
        let Some(index) = number.checked_sub(kept.dropped) else {
            return Poll::Ready(Found::Lost(kept.dropped));
        };
        let event = usize::try_from(index).ok().and_then(|index| kept.events.get(index));
        if let Some(event) = event {
            return Poll::Ready(Found::Event(event.clone()));
        }
        if kept.are_over {
            return Poll::Ready(Found::End);
        }
        if !kept.waiting.iter().any(|waker| waker.will_wake(context.waker())) {
            // Disconnected readers leave their wakers behind. The others register again.
            if kept.waiting.len() >= WAKERS {
                kept.waiting.drain(..).for_each(Waker::wake);
            }
            kept.waiting.push(context.waker().clone());
        }
        Poll::Pending
    }
}

impl Place {
    /// The places before and after an event.
    fn around(self, notice: &Notice) -> (Self, Self) {
        match notice {
            Notice::Finalized { height, .. } => {
                // A block between them was final before events were followed.
                let follows = self.height + u64::from(self.told > 0) == height.0;
                let before = if follows { self } else { Self { height: height.0, told: 0 } };
                (before, Self { height: height.0, told: 1 })
            }
            Notice::Settled { .. } => (self, Self { told: self.told + 1, ..self }),
            _ => (self, self),
        }
    }
}

/// What `GET /v1/events` is asked for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Follow {
    /// What the reader has seen; if missing, it wants what happens from now on.
    pub after: Option<After>,
    /// Whether to begin with a snapshot, or to send one where events are missing.
    pub snapshot: bool,
    /// Whether to write server-sent events instead of lines of JSON.
    pub server_sent: bool,
}

/// What a reader has seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum After {
    /// This event.
    Event(EventId),
    /// The blocks up to this height.
    Block(u64),
}

impl FromStr for After {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        if let Ok(height) = text.parse() {
            return Ok(Self::Block(height));
        }
        text.parse().map(Self::Event).map_err(|()| {
            let message = format!(
                "after is the event_id of an event, or the height of a block, not {text:?}"
            );
            Failure::new(Code::BadRequest, message)
        })
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::block::{Height, View};
    use bitcraps_protocol::chain::TableId;
    use bitcraps_protocol::craps::{Dice, Round};
    use bitcraps_protocol::time::BlockTime;

    use super::*;

    fn finalized(height: u64) -> Notice {
        let (hash, time) = (Default::default(), BlockTime(0));
        let (height, view) = (Height(height), View(height));
        Notice::Finalized { height, view, hash, time, transactions: 0 }
    }

    #[test]
    fn an_id_reads_back_and_nothing_else_is_one() {
        let events = Events::new(NetworkId::default(), 17);
        events.add(&finalized(18));
        let id = events.newest();
        assert_eq!(id.to_string().parse(), Ok(id));
        assert!(id.to_string().ends_with("-1-18-1"), "{id}");
        for bad in [
            "",
            "x",
            "79985c01f2a9",
            "79985c01f2a9-1-2",
            "79985c01f2a9-1-2-3-4",
            "é9985c01f2a-1-2-3",
        ] {
            assert!(bad.parse::<EventId>().is_err(), "{bad}");
        }
        assert_eq!("18".parse(), Ok(After::Block(18)));
        assert!("18 ".parse::<After>().is_err());
    }

    #[test]
    fn a_place_tells_which_events_of_the_chain_a_reader_has() {
        let dice = Dice::new(2, 5).expect("two faces");
        let settled = Notice::Settled { table: TableId(1), round: Round(1), dice };
        let events = Events::new(NetworkId::default(), 17);
        let notices = [finalized(18), settled.clone(), settled, finalized(19), finalized(30)];
        notices.iter().for_each(|notice| events.add(notice));
        let place = |height, told| Place { height, told };
        let places = (0..=5).map(|number| events.place_before(number));
        // Before the last one there is a gap, which a reader closes from the chain.
        let expected = [(18, 0), (18, 1), (18, 2), (18, 3), (30, 0), (30, 1)];
        let expected = expected.map(|(height, told)| Some(place(height, told)));
        assert_eq!(places.collect::<Vec<_>>(), expected);
    }
}
