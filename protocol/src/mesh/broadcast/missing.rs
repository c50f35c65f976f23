//! Messages that were announced but have not arrived, and when to request them.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::mem;
use core::time::Duration;

use super::message::MessageId;
use crate::collections::{SortedMap, SortedSet};
use crate::link::LinkId;
use crate::time::Time;

/// Maximum links tracked as holders of one message.
const HOLDERS: usize = 8;

/// Maximum missing messages that one link may be the first to announce. Bounds floods of fake ids.
const FIRST_ANNOUNCED: u16 = 512;

/// The minimum delay between an announcement and the request: longer than one more hop plus the
/// announcement batching delay.
const MIN_REQUEST_DELAY: Duration = Duration::from_millis(150);
/// The maximum delay, for congested trees. On a congested radio every message waits for seconds at
/// every hop, and requesting it too soon only causes a duplicate.
const MAX_REQUEST_DELAY: Duration = Duration::from_secs(10);
/// The minimum timeout before the next holder is tried. Retrying sooner causes duplicates.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(300);

/// The size of one entry, in bytes.
const WANTED_BYTES: usize =
    size_of::<(MessageId, Wanted, Time, MessageId)>() + HOLDERS * size_of::<LinkId>();
/// Maximum memory for one link's announcements, in bytes.
pub(in crate::mesh) const ANNOUNCED_BYTES: usize = FIRST_ANNOUNCED as usize * WANTED_BYTES;

/// The missing messages, at most [`FIRST_ANNOUNCED`] for each link.
#[derive(Clone, Debug)]
pub(super) struct Missing {
    messages: SortedMap<MessageId, Wanted>,
    due: SortedSet<(Time, MessageId)>,
    /// How many of them each link was the first to announce.
    first: SortedMap<LinkId, u16>,
    /// The smoothed delay between a message's announcement and its arrival over the tree.
    lateness: Duration,
}

#[derive(Clone, Debug)]
struct Wanted {
    first: LinkId,
    announced: Time,
    due: Time,
    holders: VecDeque<LinkId>,
    /// The link that it was last requested from.
    asked: Option<LinkId>,
}

/// The tracking state of a message that has just arrived.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Arrival {
    /// The other links that have it.
    pub(super) holders: Vec<LinkId>,
    /// The link that it was last requested from.
    pub(super) asked: Option<LinkId>,
}

impl Missing {
    pub(super) const fn new() -> Self {
        Self {
            messages: SortedMap::new(),
            due: SortedSet::new(),
            first: SortedMap::new(),
            lateness: Duration::ZERO,
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        self.due.first().map(|(due, _)| *due)
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        self.messages.len() * WANTED_BYTES
    }

    /// The current smoothed delay of messages on the tree.
    pub(super) const fn lateness(&self) -> Duration {
        self.lateness
    }

    /// The current delay before a missing message is requested.
    fn request_delay(&self) -> Duration {
        (self.lateness * 2).clamp(MIN_REQUEST_DELAY, MAX_REQUEST_DELAY)
    }

    /// Notes that a peer has a message that is missing here.
    pub(super) fn announced(&mut self, now: Time, link: LinkId, id: MessageId) {
        if let Some(wanted) = self.messages.get_mut(&id) {
            if wanted.holders.len() < HOLDERS && !wanted.holders.contains(&link) {
                wanted.holders.push_back(link);
            }
            return;
        }
        let count = self.first.entry(link).or_default();
        if *count >= FIRST_ANNOUNCED {
            return;
        }
        *count += 1;
        let due = now + self.request_delay();
        self.due.insert((due, id));
        let holders = VecDeque::from([link]);
        let wanted = Wanted { first: link, announced: now, due, holders, asked: None };
        self.messages.insert(id, wanted);
    }

    /// Notes that a message has arrived. Unless it comes from the link that it was last requested
    /// from, the tree delivered it, and its lateness counts even after a request. Otherwise
    /// requests on a slow tree would always come too soon.
    pub(super) fn arrived(&mut self, now: Time, link: LinkId, id: MessageId) -> Arrival {
        let Some(wanted) = self.remove(id) else { return Arrival::default() };
        if wanted.asked != Some(link) {
            self.lateness = (self.lateness * 7 + now.since(wanted.announced)) / 8;
        }
        Arrival { holders: wanted.holders.into(), asked: wanted.asked }
    }

    /// The messages to request now, by link. Those without further holders are dropped until they
    /// are announced again.
    pub(super) fn overdue(&mut self, now: Time) -> SortedMap<LinkId, Vec<MessageId>> {
        let request_delay = self.request_delay();
        let mut requests: SortedMap<LinkId, Vec<MessageId>> = SortedMap::new();
        while let Some(&(due, id)) = self.due.first()
            && due <= now
        {
            let Some(wanted) = self.messages.get_mut(&id) else { break };
            let Some(holder) = wanted.holders.pop_front() else {
                self.remove(id);
                continue;
            };
            wanted.asked = Some(holder);
            let next = now + RESPONSE_TIMEOUT.max(request_delay);
            let due = mem::replace(&mut wanted.due, next);
            self.due.remove(&(due, id));
            self.due.insert((next, id));
            requests.entry(holder).or_default().push(id);
        }
        requests
    }

    /// Notes that a link went down.
    pub(super) fn link_down(&mut self, link: LinkId) {
        self.first.remove(&link);
        for wanted in self.messages.values_mut() {
            wanted.holders.retain(|holder| *holder != link);
        }
    }

    fn remove(&mut self, id: MessageId) -> Option<Wanted> {
        let wanted = self.messages.remove(&id)?;
        self.due.remove(&(wanted.due, id));
        if let Some(count) = self.first.get_mut(&wanted.first) {
            *count = count.saturating_sub(1);
        }
        Some(wanted)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use super::*;
    use crate::mesh::Attempt;

    fn id(number: u64) -> MessageId {
        MessageId::of(Attempt(0), &number.to_le_bytes())
    }

    fn at(millis: u64) -> Time {
        Time::from_micros(millis * 1000)
    }

    #[test]
    fn announcers_are_tried_in_turn_before_giving_up() {
        let mut missing = Missing::new();
        missing.announced(at(0), LinkId(1), id(0));
        missing.announced(at(10), LinkId(2), id(0));
        missing.announced(at(10), LinkId(2), id(0));
        assert_eq!(missing.overdue(at(149)), SortedMap::new());
        assert_eq!(missing.deadline(), Some(at(150)));
        assert_eq!(missing.overdue(at(150)), SortedMap::from([(LinkId(1), vec![id(0)])]));
        assert_eq!(missing.deadline(), Some(at(450)));
        assert_eq!(missing.overdue(at(450)), SortedMap::from([(LinkId(2), vec![id(0)])]));
        assert_eq!(missing.overdue(at(750)), SortedMap::new());
        assert_eq!(missing.deadline(), None);
        assert!(missing.messages.is_empty() && missing.due.is_empty());
    }

    #[test]
    fn announcements_are_limited_per_link() {
        let mut missing = Missing::new();
        (0..10_000).for_each(|number| missing.announced(at(0), LinkId(1), id(number)));
        assert_eq!(missing.messages.len(), usize::from(FIRST_ANNOUNCED));
        missing.announced(at(0), LinkId(2), id(20_000));
        assert_eq!(missing.messages.len(), usize::from(FIRST_ANNOUNCED) + 1);
        missing.link_down(LinkId(1));
        let requests = missing.overdue(at(1000));
        assert_eq!(requests, SortedMap::from([(LinkId(2), vec![id(20_000)])]));
        assert_eq!(missing.messages.len(), 1);
    }

    #[test]
    fn arrived_and_abandoned_messages_leave_room_for_announcements() {
        let mut missing = Missing::new();
        for number in 0..4 * u64::from(FIRST_ANNOUNCED) {
            let start = number * 1000;
            missing.announced(at(start), LinkId(1), id(number));
            let requests = missing.overdue(at(start + 500));
            assert_eq!(requests, SortedMap::from([(LinkId(1), vec![id(number)])]));
            if number % 2 == 0 {
                missing.arrived(at(start + 600), LinkId(1), id(number));
            } else {
                assert_eq!(missing.overdue(at(start + 900)), SortedMap::new());
            }
        }
    }

    #[test]
    fn a_slow_tree_is_given_more_time() {
        let mut missing = Missing::new();
        for number in 0..100 {
            missing.announced(at(number * 1000), LinkId(1), id(number));
            let arrival = missing.arrived(at(number * 1000 + 140), LinkId(2), id(number));
            assert_eq!(arrival, Arrival { holders: vec![LinkId(1)], asked: None });
        }
        missing.announced(at(200_000), LinkId(1), id(1000));
        let due = missing.deadline().unwrap();
        assert!(at(200_250) < due && due <= at(200_280), "{due:?}");

        // It becomes slower, so that everything is asked for before it comes.
        for number in 0..100 {
            let start = 300_000 + number * 5_000;
            let id = id(2_000 + number);
            missing.announced(at(start), LinkId(1), id);
            missing.overdue(at(start + 800));
            missing.arrived(at(start + 800), LinkId(2), id);
        }
        missing.announced(at(900_000), LinkId(1), id(3_000));
        assert!(missing.deadline().unwrap() > at(901_500));
        // What is asked for says nothing of the tree.
        for number in 0..100 {
            let start = 1_000_000 + number * 5_000;
            let id = id(4_000 + number);
            missing.announced(at(start), LinkId(1), id);
            missing.overdue(at(start + 4_000));
            missing.arrived(at(start + 4_900), LinkId(1), id);
        }
        missing.announced(at(2_000_000), LinkId(1), id(5_000));
        assert!(missing.deadline().unwrap() <= at(2_001_600));
    }
}
