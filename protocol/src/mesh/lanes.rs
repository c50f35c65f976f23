//! The outbound queue of one link, in lanes by priority.

#[cfg(any(test, feature = "simulation"))]
mod self_check;

use alloc::boxed::Box;
use alloc::collections::VecDeque;

use bytes::Bytes;

use super::broadcast::MessageId;
use crate::collections::SortedMap;

/// The number of lanes.
pub(super) const LANES: usize = 5;

/// A message's priority. A link sends nothing from a lane while an earlier one has messages, except
/// that [`Sync`](Self::Sync) gets a turn after every 16 messages that overtake it.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
pub enum Lane {
    /// Link and consensus control messages; never dropped once queued.
    Control,
    /// Votes, certificates and proposals.
    Votes,
    /// Transactions on their way to a leader.
    Transactions,
    /// Blocks and snapshots for nodes that are behind.
    Sync,
    /// Chat and direct messages.
    Talk,
}

impl Lane {
    const COUNT: usize = LANES;
    const ALL: [Self; Self::COUNT] =
        [Self::Control, Self::Votes, Self::Transactions, Self::Sync, Self::Talk];

    /// Whether it has a smaller in-flight limit, so that it does not delay urgent messages.
    pub(super) const fn gives_way(self) -> bool {
        match self {
            Self::Control | Self::Votes => false,
            Self::Transactions | Self::Sync | Self::Talk => true,
        }
    }

    const fn index(self) -> usize {
        match self {
            Self::Control => 0,
            Self::Votes => 1,
            Self::Transactions => 2,
            Self::Sync => 3,
            Self::Talk => 4,
        }
    }
}

/// A message's position in a series, such as views. The upper layer reports each series' progress,
/// and earlier messages are then dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Serial {
    /// The series.
    pub series: u8,
    /// The message's position in it.
    pub number: u64,
}

impl Serial {
    /// Whether it belongs to `series` and comes before `below`.
    pub(super) const fn is_before(self, series: u8, below: u64) -> bool {
        self.series == series && self.number < below
    }
}

/// The control lane is full, because the peer has not read anything for a long time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Overflow;

/// Overhead counted per queued message, in bytes; it bounds the number of small messages.
const MESSAGE_COST_BYTES: usize = 64;

/// How many messages may overtake one in the sync lane. Without a limit, a peer that fell behind
/// because its link is saturated would never receive the blocks that it requests.
const MAX_OVERTAKES: usize = 16;

/// A queued packet.
#[derive(Clone, Debug)]
pub(super) struct Waiting {
    pub(super) packet: Bytes,
    /// The id, if it is a broadcast.
    pub(super) id: Option<MessageId>,
    /// Its position in a series, which determines when it becomes obsolete.
    pub(super) serial: Option<Serial>,
}

impl From<Bytes> for Waiting {
    fn from(packet: Bytes) -> Self {
        Self { packet, id: None, serial: None }
    }
}

/// One link's lanes, each at most `lane_bytes` or one message.
#[derive(Clone, Debug)]
pub(super) struct Lanes {
    lane_bytes: usize,
    /// Allocated only while messages wait, which is rare on most links.
    lanes: Option<Box<[Queue; Lane::COUNT]>>,
    /// Queued broadcasts, and whether they still have to be sent.
    broadcasts: SortedMap<MessageId, bool>,
    /// The messages that have overtaken the oldest one in the sync lane.
    overtakes: usize,
}

#[derive(Clone, Debug, Default)]
struct Queue {
    messages: VecDeque<Waiting>,
    bytes: usize,
}

impl Lanes {
    pub(super) fn new(lane_bytes: usize) -> Self {
        Self { lane_bytes, lanes: None, broadcasts: SortedMap::new(), overtakes: 0 }
    }

    pub(super) const fn limit(&mut self, lane_bytes: usize) {
        self.lane_bytes = lane_bytes;
    }

    pub(super) fn has_queued(&self, lane: Lane) -> bool {
        self.queued_bytes(lane) > 0
    }

    /// Whether queueing a message and removing it again would change nothing.
    pub(super) fn is_unused(&self) -> bool {
        self.lanes.is_none() && self.broadcasts.is_empty() && self.overtakes == 0
    }

    pub(super) fn has_broadcasts(&self) -> bool {
        !self.broadcasts.is_empty()
    }

    fn queued_bytes(&self, lane: Lane) -> usize {
        self.lanes.as_ref().map_or(0, |lanes| lanes[lane.index()].bytes)
    }

    /// Adds a message. A full lane drops its oldest ones. A broadcast that is already queued is not
    /// added again.
    pub(super) fn push(&mut self, lane: Lane, message: Waiting) -> Result<(), Overflow> {
        if let Some(id) = message.id
            && self.broadcasts.insert(id, true).is_some()
        {
            return Ok(());
        }
        let queue = &mut self.lanes.get_or_insert_default()[lane.index()];
        queue.push(message);
        while queue.bytes > self.lane_bytes && queue.messages.len() > 1 {
            match lane {
                Lane::Control => return Err(Overflow),
                Lane::Votes | Lane::Transactions | Lane::Sync | Lane::Talk => {
                    if let Some(id) = queue.pop().and_then(|victim| victim.id) {
                        self.broadcasts.remove(&id);
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether a further message of `bytes` would fill more than half of the control lane.
    pub(super) fn risks_overflow(&self, lane: Lane, bytes: usize) -> bool {
        let queued = self.queued_bytes(lane);
        lane == Lane::Control && queued > 0 && queued + bytes > self.lane_bytes / 2
    }

    /// The accounted size of the queued messages, in bytes.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn held(&self) -> usize {
        Lane::ALL.into_iter().map(|lane| self.queued_bytes(lane)).sum()
    }

    /// The size of the next message.
    pub(super) fn next_bytes(&mut self) -> Option<usize> {
        self.next().map(|(_, bytes)| bytes)
    }

    /// The lane and the size of the next message.
    pub(super) fn next(&mut self) -> Option<(Lane, usize)> {
        let lanes = self.lanes.as_mut()?;
        let overdue = (self.overtakes >= MAX_OVERTAKES).then_some(Lane::Sync);
        for lane in overdue.into_iter().chain(Lane::ALL) {
            let queue = &mut lanes[lane.index()];
            while let Some(front) = queue.messages.front() {
                let needed = front.id.is_none_or(|id| self.broadcasts.get(&id) == Some(&true));
                if needed {
                    return Some((lane, front.packet.len()));
                }
                // Withdrawn and obsolete broadcasts are only marked until they reach the front.
                if let Some(id) = queue.pop().and_then(|unneeded| unneeded.id) {
                    self.broadcasts.remove(&id);
                }
            }
        }
        self.lanes = None;
        None
    }

    /// The next message and its lane.
    pub(super) fn peek(&mut self) -> Option<(Lane, &Bytes)> {
        let (lane, _) = self.next()?;
        Some((lane, &self.lanes.as_ref()?[lane.index()].messages.front()?.packet))
    }

    /// Removes the next message.
    pub(super) fn pop(&mut self) -> Option<Bytes> {
        let (lane, _) = self.next()?;
        let message = self.lanes.as_mut()?[lane.index()].pop()?;
        let overtakes = lane < Lane::Sync && self.has_queued(Lane::Sync);
        self.overtakes = if overtakes { self.overtakes + 1 } else { 0 };
        if let Some(id) = message.id {
            self.broadcasts.remove(&id);
        }
        // An emptied map would keep its root node allocated.
        if self.broadcasts.is_empty() {
            self.broadcasts = SortedMap::new();
        }
        Some(message.packet)
    }

    /// Skips the sync lane's turn ahead of more urgent lanes. Returns whether it had one.
    pub(super) fn skip_sync_turn(&mut self) -> bool {
        let has_turn = self.overtakes >= MAX_OVERTAKES;
        if has_turn {
            self.overtakes = 0;
        }
        has_turn
    }

    /// Drops a broadcast that the peer already has.
    pub(super) fn withdraw(&mut self, id: MessageId) {
        if let Some(needed) = self.broadcasts.get_mut(&id) {
            *needed = false;
        }
    }

    /// Drops messages of `series` before `below`.
    pub(super) fn pass(&mut self, series: u8, below: u64) {
        for message in
            self.lanes.iter().flat_map(|lanes| lanes.iter()).flat_map(|queue| &queue.messages)
        {
            if message.serial.is_some_and(|serial| serial.is_before(series, below))
                && let Some(id) = message.id
                && let Some(needed) = self.broadcasts.get_mut(&id)
            {
                *needed = false;
            }
        }
    }
}

impl Queue {
    fn push(&mut self, message: Waiting) {
        self.bytes += message.packet.len() + MESSAGE_COST_BYTES;
        self.messages.push_back(message);
    }

    fn pop(&mut self) -> Option<Waiting> {
        let message = self.messages.pop_front()?;
        self.bytes -= message.packet.len() + MESSAGE_COST_BYTES;
        // A new buffer is likelier to be in the CPU's cache.
        if self.messages.is_empty() {
            self.messages = VecDeque::new();
        }
        Some(message)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;
    use alloc::vec::Vec;

    use super::*;

    fn drain(lanes: &mut Lanes) -> Vec<Bytes> {
        core::iter::from_fn(|| lanes.pop()).collect()
    }

    #[test]
    fn urgent_lanes_go_first_and_each_keeps_its_order() {
        let mut lanes = Lanes::new(1000);
        for (lane, text) in [
            (Lane::Sync, "sync"),
            (Lane::Votes, "vote 1"),
            (Lane::Transactions, "transaction"),
            (Lane::Control, "control"),
            (Lane::Votes, "vote 2"),
        ] {
            lanes.push(lane, Bytes::from(text).into()).unwrap();
        }
        assert_eq!(lanes.next_bytes(), Some(7));
        assert_eq!(drain(&mut lanes), ["control", "vote 1", "vote 2", "transaction", "sync"]);
        assert_eq!(lanes.next_bytes(), None);
    }

    #[test]
    fn urgent_lanes_do_not_starve_the_sync_lane() {
        let mut lanes = Lanes::new(10_000);
        for (lane, text, count) in [(Lane::Sync, "sync", 2), (Lane::Votes, "vote", 40)] {
            (0..count).for_each(|_| lanes.push(lane, Bytes::from(text).into()).unwrap());
        }
        let mut expected = vec!["vote"; 42];
        (expected[16], expected[33]) = ("sync", "sync");
        assert_eq!(drain(&mut lanes), expected);
    }

    #[test]
    fn a_full_lane_drops_its_oldest_but_control_overflows() {
        let mut lanes = Lanes::new(3 * 164);
        for number in 0..10 {
            assert_eq!(lanes.push(Lane::Votes, Bytes::from(vec![number; 100]).into()), Ok(()));
        }
        let newest: Vec<Bytes> = (7..10).map(|number| Bytes::from(vec![number; 100])).collect();
        assert_eq!(drain(&mut lanes), newest);
        assert_eq!(
            lanes.push(Lane::Sync, Bytes::from(vec![0; 1000]).into()),
            Ok(()),
            "one always fits"
        );
        for _ in 0..3 {
            assert_eq!(lanes.push(Lane::Control, Bytes::from(vec![0; 100]).into()), Ok(()));
        }
        assert_eq!(lanes.push(Lane::Control, Bytes::new().into()), Err(Overflow));
    }

    #[test]
    fn withdrawn_and_obsolete_broadcasts_are_not_sent() {
        let mut lanes = Lanes::new(10_000);
        let broadcast = |number: u8, series| Waiting {
            packet: Bytes::from(vec![number]),
            id: Some(MessageId::of(crate::mesh::Attempt(0), &[number])),
            serial: Some(Serial { series, number: u64::from(number) }),
        };
        for number in 0..8 {
            lanes.push(Lane::Votes, broadcast(number, number % 2)).unwrap();
            lanes.push(Lane::Votes, broadcast(number, number % 2)).unwrap();
        }
        lanes.pass(1, 6);
        lanes.withdraw(MessageId::of(crate::mesh::Attempt(0), &[4]));
        assert_eq!(drain(&mut lanes), [0, 2, 6, 7].map(|number| Bytes::from(vec![number])));
        assert!(lanes.broadcasts.is_empty());
        assert_eq!(lanes.held(), 0);
    }
}
