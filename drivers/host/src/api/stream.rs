//! What one reader of `GET /v1/events` gets: the events that are kept, and before them what the chain
//! tells of the time when the reader was away.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::time::{Duration, Instant};

use bitcraps_api::event;
use bitcraps_store::history::{History, HistoryError, Past, Told, be_polite};
use bytes::Bytes;
use serde::Serialize;

use super::answer::json;
use super::elsewhere::elsewhere;
use super::events::{After, EventId, Events, Follow, Found, Place};
use super::{Code, Failure, StatusView, TableSummary};
use crate::sys::sync::StdArc;

/// How many blocks are told at a time.
const PAGE: usize = 64;
/// How long one page may take, so that the thread of a reader that has gone ends soon.
const PAGE_TIME: Duration = Duration::from_millis(250);
/// How long the journal may lack a block that is final, or the node its history.
const PATIENCE: Duration = Duration::from_secs(60);
/// How often it is looked for.
const LOOK_EVERY: Duration = Duration::from_millis(5);

/// The events for one reader.
pub struct EventStream {
    events: StdArc<Events>,
    /// The number of the next one.
    next: u64,
    place: Place,
    /// Where to read what the reader has missed of the chain, if it wants that.
    history: Option<StdArc<History>>,
    past: Option<Past>,
    /// Since when the chain lacks what is wanted.
    lacks: Option<Instant>,
    ready: VecDeque<Bytes>,
    server_sent: bool,
    hears_chat: bool,
}

/// Where events are missing.
#[derive(Serialize)]
struct Missed {
    r#type: &'static str,
    /// How many are known to be missing.
    events: u64,
    /// Whether the node has restarted, so that nobody has counted them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    restarted: bool,
    /// The first and last block that are missing, too.
    #[serde(skip_serializing_if = "Option::is_none")]
    blocks: Option<(u64, u64)>,
}

impl Missed {
    const fn events(events: u64) -> Self {
        Self { r#type: "missed", events, restarted: false, blocks: None }
    }
}

/// The state to which all later events apply.
#[derive(Serialize)]
pub(super) struct Snapshot {
    pub(super) r#type: &'static str,
    pub(super) status: StatusView,
    /// The open tables; `None` if the node does not know them by itself.
    pub(super) tables: Option<Vec<TableSummary>>,
}

impl EventStream {
    /// All further events.
    pub(super) fn from_now_on(events: &StdArc<Events>, hears_chat: bool) -> Self {
        let EventId { next, place, .. } = events.newest();
        Self {
            events: events.clone(),
            next,
            place,
            history: None,
            past: None,
            lacks: None,
            ready: VecDeque::new(),
            server_sent: false,
            hears_chat,
        }
    }

    /// What `follow` asks for. With `history` it tells the blocks that the reader has missed. The
    /// second value is whether a snapshot is wanted; see [`begin_with`](Self::begin_with).
    pub(super) fn new(
        events: &StdArc<Events>,
        follow: Follow,
        history: Option<StdArc<History>>,
        hears_chat: bool,
    ) -> Result<(Self, bool), Failure> {
        let mut stream = Self::from_now_on(events, hears_chat);
        stream.server_sent = follow.server_sent;
        let refuse = |message: String| Err(Failure::new(Code::Refused, message));
        match follow.after {
            None => return Ok((stream, follow.snapshot)),
            Some(After::Block(height)) => {
                let Place { height: newest, told } = stream.place;
                let newest = newest - u64::from(told == 0);
                if height > newest {
                    return refuse(format!(
                        "block {height} is not final here: the newest one is {newest}"
                    ));
                }
                stream.place = Place::after(height);
            }
            Some(After::Event(seen)) if seen.run.network != events.run.network => {
                return refuse("this event_id comes from another network".into());
            }
            Some(After::Event(seen)) => {
                let is_this_run = seen.run == events.run;
                if is_this_run && seen.next > stream.next {
                    return refuse("this node has not sent the event with this event_id".into());
                }
                stream.place = seen.place;
                stream.next = if is_this_run { seen.next } else { events.oldest() };
                if !is_this_run {
                    let missed = Missed { restarted: true, ..Missed::events(0) };
                    stream.ready.push_back(stream.written(&json(&missed), None));
                }
            }
        }
        stream.history = history;
        let goes_on = stream.ready.is_empty()
            && events.place_before(stream.next).is_some_and(|place| stream.place >= place);
        Ok((stream, follow.snapshot && !goes_on))
    }

    /// Begins with this snapshot, which was made after all events up to `at`.
    pub(super) fn begin_with(&mut self, snapshot: &Snapshot, at: EventId) {
        (self.next, self.place) = (at.next, at.place);
        self.ready.push_back(self.written(&json(snapshot), Some(at)));
    }

    /// The next event; `None` after the last one.
    pub async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(line) = self.ready.pop_front() {
                return Some(line);
            }
            if let Some(history) = self.history.clone()
                && let Some(until) = self.events.place_before(self.next)
                && self.place < until
            {
                self.fill_in(history, until).await;
                continue;
            }
            let (events, number) = (&self.events, self.next);
            match poll_fn(|context| events.poll(number, context)).await {
                Found::End => return None,
                Found::Lost(first) => {
                    let missed = json(&Missed::events(first - self.next));
                    self.next = first;
                    return Some(self.written(&missed, None));
                }
                Found::Event(event) => {
                    self.next += 1;
                    // A node that was killed may finalize a block once more that it had told.
                    if event.is_of_chain() && event.after <= self.place {
                        continue;
                    }
                    self.place = self.place.max(event.after);
                    if event.is_chat && !self.hears_chat {
                        continue;
                    }
                    return Some(self.written(&event.json, Some(self.id())));
                }
            }
        }
    }

    /// The id after everything that was told.
    pub fn id(&self) -> EventId {
        EventId { run: self.events.run, next: self.next, place: self.place }
    }

    /// Reads some of the blocks that come before `until`.
    async fn fill_in(&mut self, history: StdArc<History>, until: Place) {
        let (past, from) = (self.past.take(), self.place.height);
        let read = elsewhere(move || {
            be_polite();
            let page = read_page(&history, past, from, until);
            if matches!(&page, Ok((_, page, true)) if page.is_empty()) || page.is_err() {
                std::thread::sleep(LOOK_EVERY);
            }
            Ok(page)
        });
        let lacks = match read.await {
            Ok(Ok((past, page, is_all))) => {
                let lacks = is_all && page.is_empty();
                self.past = Some(past);
                page.into_iter().for_each(|told| self.tell(told, until));
                lacks
            }
            // A node that has just started opens its history a moment later.
            Ok(Err(error)) => {
                tracing::debug!(%error, "blocks cannot be told again yet");
                true
            }
            Err(_) => return self.give_up(until),
        };
        if self.place >= until {
            self.past = None;
        }
        if !lacks {
            self.lacks = None;
        } else if self.lacks.get_or_insert_with(Instant::now).elapsed() > PATIENCE {
            self.give_up(until);
        }
    }

    /// Tells a block, as far as it comes before `until` and was not told yet.
    fn tell(&mut self, told: Told, until: Place) {
        let (height, notices) = match told {
            Told::Nothing => return,
            Told::Missing(first, last) => return self.lack(first, last, until),
            Told::Block(height, notices) => (height, notices),
        };
        for (index, notice) in (0..).zip(notices) {
            let at = Place { height, told: index };
            if at < self.place || at >= until {
                continue;
            }
            self.place = Place { height, told: index + 1 };
            self.ready.push_back(self.written(&json(&event(&notice)), Some(self.id())));
        }
        self.place = self.place.max(Place::after(height).min(until));
    }

    /// The rest of the blocks before `until` cannot be told.
    fn give_up(&mut self, until: Place) {
        self.past = None;
        self.lacks = None;
        let first = self.place.height;
        let last = if until.told == 0 { until.height.saturating_sub(1) } else { until.height };
        self.lack(first, last.max(first), until);
    }

    fn lack(&mut self, first: u64, last: u64, until: Place) {
        let missed = Missed { blocks: Some((first, last)), ..Missed::events(0) };
        self.ready.push_back(self.written(&json(&missed), None));
        self.place = self.place.max(Place::after(last).min(until));
    }

    /// An event in the form that the reader wants, with the id after it.
    fn written(&self, json: &[u8], id: Option<EventId>) -> Bytes {
        let (mut head, mut event) = (String::new(), json.to_vec());
        if let Some(id) = id {
            event.truncate(event.len() - "}".len());
            event.extend_from_slice(format!(",\"event_id\":\"{id}\"}}").as_bytes());
            head = format!("id: {id}\n");
        }
        match self.server_sent {
            true => [head.as_bytes(), b"data: ", &event, b"\n\n"].concat().into(),
            false => [&event[..], b"\n"].concat().into(),
        }
    }
}

/// Reads blocks for a while, from this height on and before `until`. Returns whether the journal has no
/// more.
fn read_page(
    history: &History,
    past: Option<Past>,
    from: u64,
    until: Place,
) -> Result<(Past, Vec<Told>, bool), HistoryError> {
    let (mut page, begun) = (Vec::new(), Instant::now());
    let mut past = past.map_or_else(|| history.past(from), Ok)?;
    while page.len() < PAGE && begun.elapsed() < PAGE_TIME {
        let Some(told) = past.next()? else { return Ok((past, page, true)) };
        // What comes before the first block is not told.
        let Some(last) = told.last() else { continue };
        page.push(told);
        if Place::after(last) >= until {
            break;
        }
    }
    Ok((past, page, false))
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use bitcraps_protocol::event::Notice;
    use bitcraps_protocol::identity::NetworkId;

    use super::*;

    /// What there is now: an event, or the end.
    fn now(stream: &mut EventStream) -> Poll<Option<String>> {
        let next = pin!(stream.next()).poll(&mut Context::from_waker(Waker::noop()));
        next.map(|line| line.map(|line| String::from_utf8(line.to_vec()).expect("it is JSON")))
    }

    fn said(number: usize) -> Notice {
        Notice::Halted { reason: number.to_string() }
    }

    #[test]
    fn a_reader_that_is_too_slow_is_told_how_much_it_missed() {
        let events = StdArc::new(Events::new(NetworkId::default(), 0));
        let mut stream = EventStream::from_now_on(&events, true);
        assert_eq!(now(&mut stream), Poll::Pending);
        (0..5000).for_each(|number| events.add(&said(number)));
        let oldest = events.oldest();
        assert!((1..5000).contains(&oldest));
        let missed = format!("{{\"type\":\"missed\",\"events\":{oldest}}}\n");
        assert_eq!(now(&mut stream), Poll::Ready(Some(missed)));
        events.end();
        for number in oldest..5000 {
            let Poll::Ready(Some(line)) = now(&mut stream) else { panic!("{number} is missing") };
            let expected = format!("{{\"type\":\"halted\",\"reason\":\"{number}\",\"event_id\":\"");
            assert!(line.starts_with(&expected), "{line}");
        }
        assert_eq!(now(&mut stream), Poll::Ready(None));
    }

    #[test]
    fn a_reader_goes_on_after_the_event_it_has_seen() {
        let events = StdArc::new(Events::new(NetworkId::default(), 0));
        (0..3).for_each(|number| events.add(&said(number)));
        let mut first = EventStream::from_now_on(&events, true);
        events.add(&said(3));
        assert!(now(&mut first).is_ready());
        let seen = first.id();
        (4..6).for_each(|number| events.add(&said(number)));
        let open = |events: &StdArc<Events>, seen: EventId| {
            let after = Some(After::Event(seen));
            let follow = Follow { after, snapshot: true, server_sent: true };
            EventStream::new(events, follow, None, true)
        };
        let Ok((mut second, false)) = open(&events, seen) else { panic!("nothing is missing") };
        let Poll::Ready(Some(line)) = now(&mut second) else { panic!("there are two more") };
        let id = second.id();
        let expected = format!(
            "id: {id}\ndata: {{\"type\":\"halted\",\"reason\":\"4\",\"event_id\":\"{id}\"}}\n\n"
        );
        assert_eq!(line, expected);

        // The node was started again.
        let events = StdArc::new(Events::new(NetworkId::default(), 0));
        let Ok((mut third, true)) = open(&events, seen) else { panic!("a snapshot is needed") };
        let expected = "data: {\"type\":\"missed\",\"events\":0,\"restarted\":true}\n\n";
        assert_eq!(now(&mut third), Poll::Ready(Some(expected.into())));
        let future = EventId { next: 9, ..events.newest() };
        assert!(open(&events, future).is_err());
    }
}
