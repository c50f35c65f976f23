//! Records a run: as a trace, to compare it with another, or as a timeline, to draw it.
//!
//! A timeline's overview and measurements cover the whole run. Of events and frames it keeps a
//! bounded number: the last ones or, if it was given a window of time, those in the window.

mod accusations;
mod frames;
pub(crate) mod notes;
mod overview;

use std::collections::VecDeque;
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::time::Duration;

use bitcraps_protocol::block::BlockHash;
use bitcraps_protocol::cluster::edge_of;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::{Statement, Vote};
use bitcraps_protocol::diagnostic::Diagnostic;
use bitcraps_protocol::event::LinkId;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use crate::checks::Checks;
use crate::decision::TimedFault;
use crate::digest::Digest;
use crate::network::{Fate, Network};
use crate::samples::Sample;
pub(crate) use accusations::Accusation;
use accusations::Accusations;
use frames::Frames;
pub(crate) use frames::{Delays, Delivery, Frame};
use overview::Overview;
pub(crate) use overview::{Column, Series};

/// Kinds of events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum Kind {
    /// A process started.
    Start,
    /// A process ended.
    Stop,
    /// A link came up.
    LinkUp,
    /// A link went down.
    LinkDown,
    /// A node closed a link.
    Close,
    /// A frame arrived.
    Received,
    /// A frame left.
    Sent,
    /// Records became durable.
    Persisted,
    /// A node received the wall-clock time.
    WallClock,
    /// A deadline passed.
    Tick,
    /// A player submitted a command.
    Submit,
    /// A node entered a view.
    Entered,
    /// A block became final at a node.
    Finalized,
    /// A node learned the dice of a view.
    Rolled,
    /// A hash of the trace so far.
    Checkpoint,
}

impl Kind {
    /// All kinds, in the order of their numbers.
    pub const ALL: [Self; 15] = [
        Self::Start,
        Self::Stop,
        Self::LinkUp,
        Self::LinkDown,
        Self::Close,
        Self::Received,
        Self::Sent,
        Self::Persisted,
        Self::WallClock,
        Self::Tick,
        Self::Submit,
        Self::Entered,
        Self::Finalized,
        Self::Rolled,
        Self::Checkpoint,
    ];
}

/// One entry of a trace or a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Happening {
    /// Simulated time, in microseconds.
    pub at: u64,
    /// Kind of event.
    pub kind: Kind,
    /// Node.
    pub node: u16,
    /// A number whose meaning depends on the kind, such as a view.
    pub what: u64,
    /// Digest of the run after the event.
    pub digest: u64,
}

/// The path of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flight {
    /// Time of sending, in microseconds.
    pub sent: u64,
    /// Time of arrival, in microseconds.
    pub arrives: u64,
    /// Sender.
    pub from: u16,
    /// Receiver.
    pub to: u16,
}

/// A vote that a node sends for the first time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SaidVote {
    /// Simulated time, in microseconds.
    pub at: u64,
    /// Voter.
    pub node: u16,
    /// Kind of vote.
    pub kind: VoteKind,
    /// View of the vote.
    pub view: u64,
    /// The block, unless it is a nullify vote.
    pub block: Option<BlockHash>,
}

/// Kinds of votes in a drawing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteKind {
    /// A leader's notarize vote, which is its proposal.
    Propose,
    /// A notarize vote.
    Notarize,
    /// A nullify vote.
    Nullify,
    /// A finalize vote.
    Finalize,
}

/// The recorded events of a run, for a drawing.
#[derive(Clone, Debug, Default)]
pub struct Timeline {
    /// Events, in order.
    pub happenings: Vec<Happening>,
    /// Votes, in order.
    pub votes: Vec<SaidVote>,
    /// Frames sent within `span`.
    pub flights: Vec<Flight>,
    /// Timed faults.
    pub faults: Vec<(u64, TimedFault)>,
    /// Notes, each with its time and node.
    pub said: Vec<(u64, u16, String)>,
    /// Time span whose frames are kept, in microseconds.
    pub span: (u64, u64),
    /// The time range without dropped events, in microseconds; `None` if that is the whole run.
    pub complete: Option<(u64, u64)>,
    /// When the faults ended, in microseconds.
    pub healed: Option<u64>,
    /// Whether the decisions of the run came from a list instead of its seed.
    pub replayed: bool,
    /// Starts and stops of processes, which are kept longer than other events.
    pub processes: Vec<Happening>,
    /// The frames that a page can show.
    pub frames: Frames,
    /// The summary of the whole run.
    pub overview: Overview,
    /// The first accusation of each validator.
    pub accusations: Accusations,
    /// Every wait of a player, in the order of submission.
    pub samples: Vec<Sample>,
    /// When each block first became final, in microseconds and in order.
    pub block_times: Vec<u64>,
    /// When each roll was first settled, in microseconds and in order.
    pub roll_times: Vec<u64>,
    /// The last votes of each node.
    pub recent_votes: SortedMap<u16, VecDeque<SaidVote>>,
}

/// Maximum lengths of the lists in a timeline.
const MAX_HAPPENINGS: usize = 60_000;
const MAX_VOTES: usize = 40_000;
const MAX_FLIGHTS: usize = 250_000;
const MAX_FAULTS: usize = 10_000;
const MAX_NOTES: usize = 5_000;

/// Maximum number of characters of a note.
const MAX_NOTE_CHARS: usize = 240;

/// Number of a node's votes among which a repeated one is recognised.
const RECENT_VOTES: usize = 64;

/// A vote that is repeated within this time is shown only once.
const REPEATED_US: u64 = 10_000_000;

/// Diagnostics with one reason become one note within this time.
const DIAGNOSTIC_INTERVAL: Duration = Duration::from_millis(100);

/// Size of an entry in a trace file.
pub const ENTRY_BYTES: usize = 32;

/// Number of entries between two checkpoints.
pub const CHECKPOINT_EVERY: u64 = 4_096;

/// First bytes of a trace file.
pub const MAGIC: &[u8; 8] = b"bcsimtr1";

#[derive(Debug)]
struct Trace {
    file: BufWriter<File>,
    chain: blake3::Hasher,
    entries: u64,
}

/// Records events. It never changes the run.
#[derive(Debug, Default)]
pub struct Recorder {
    trace: Option<Trace>,
    timeline: Option<Timeline>,
    /// The timed faults so far, with their times in microseconds. They are always recorded.
    pub(crate) faults: Vec<(u64, TimedFault)>,
    /// The reason of the latest diagnostic that became a note, and when.
    last_diagnostic: Option<(&'static str, Time)>,
}

impl Recorder {
    /// Writes a trace to `file` from now on.
    pub fn trace_into(&mut self, file: File) -> std::io::Result<()> {
        let mut file = BufWriter::new(file);
        file.write_all(MAGIC)?;
        self.trace = Some(Trace { file, chain: blake3::Hasher::new(), entries: 0 });
        Ok(())
    }

    /// Records a timeline from now on, with the frames sent within `span` (in microseconds).
    pub fn keep_timeline(&mut self, span: (u64, u64)) {
        self.timeline = Some(Timeline { span, ..Timeline::default() });
    }

    /// Returns the timeline, if one was recorded.
    pub fn take_timeline(&mut self) -> Option<Timeline> {
        let mut timeline = self.timeline.take()?;
        // The scheduler may have run short windows of time node by node.
        timeline.happenings.sort_by_key(|it| it.at);
        timeline.processes.sort_by_key(|it| it.at);
        timeline.votes.sort_by_key(|it| it.at);
        timeline.said.sort_by_key(|it| it.0);
        timeline.block_times.sort_unstable();
        timeline.roll_times.sort_unstable();
        timeline.flights.sort_by_key(|it| it.sent);
        timeline.frames.list.make_contiguous().sort_by_key(|it| it.sent);
        Some(timeline)
    }

    /// Writes the rest of the trace.
    pub fn finish(&mut self) -> std::io::Result<()> {
        self.trace.take().map_or(Ok(()), |mut trace| trace.file.flush())
    }

    pub(crate) fn note(&mut self, now: Time, kind: Kind, node: usize, what: u64, digest: Digest) {
        if self.trace.is_none() && self.timeline.is_none() {
            return;
        }
        let happening = Happening {
            at: now.as_micros(),
            kind,
            node: node as u16,
            what,
            digest: digest.value(),
        };
        if let Some(trace) = &mut self.trace {
            trace.write(&happening);
        }
        if let Some(Timeline { happenings, processes, span, complete, .. }) = &mut self.timeline {
            if matches!(kind, Kind::Start | Kind::Stop) {
                push(processes, happening, |it| it.at, MAX_FAULTS, *span, complete);
            }
            match kind {
                Kind::Start
                | Kind::Stop
                | Kind::LinkDown
                | Kind::Entered
                | Kind::Finalized
                | Kind::Rolled => {
                    push(happenings, happening, |it| it.at, MAX_HAPPENINGS, *span, complete);
                }
                Kind::LinkUp
                | Kind::Close
                | Kind::Received
                | Kind::Sent
                | Kind::Persisted
                | Kind::WallClock
                | Kind::Tick
                | Kind::Submit
                | Kind::Checkpoint => {}
            }
        }
    }

    pub(crate) fn say(&mut self, now: Time, node: usize, what: impl FnOnce() -> String) {
        if let Some(Timeline { said, span, complete, .. }) = &mut self.timeline {
            let text = what().chars().take(MAX_NOTE_CHARS).collect();
            push(said, (now.as_micros(), node as u16, text), |it| it.0, MAX_NOTES, *span, complete);
        }
    }

    /// Notes a diagnostic, unless a node has just given the same reason. Hundreds of nodes would
    /// otherwise displace all other notes.
    pub(crate) fn diagnosed(&mut self, now: Time, node: usize, diagnostic: &Diagnostic) {
        let reason = diagnostic.reason();
        let is_new = |(last, at)| last != reason || now.since(at) >= DIAGNOSTIC_INTERVAL;
        if self.last_diagnostic.is_none_or(is_new) {
            self.last_diagnostic = Some((reason, now));
            self.say(now, node, || diagnostic.to_string());
        }
    }

    pub(crate) fn vote(&mut self, now: Time, node: usize, vote: &Vote, leads: bool) {
        let Some(timeline) = &mut self.timeline else { return };
        let (kind, block) = match vote.statement {
            Statement::Notarize { block, .. } if leads => (VoteKind::Propose, Some(block)),
            Statement::Notarize { block, .. } => (VoteKind::Notarize, Some(block)),
            Statement::Nullify { .. } => (VoteKind::Nullify, None),
            Statement::Finalize { block, .. } => (VoteKind::Finalize, Some(block)),
        };
        let (at, node, view) = (now.as_micros(), node as u16, vote.view().0);
        let said = SaidVote { at, node, kind, view, block };
        let Timeline { votes, recent_votes, overview, span, complete, .. } = timeline;
        let recent = recent_votes.entry(node).or_default();
        if recent.iter().any(|it| it.at + REPEATED_US > at && SaidVote { at, ..*it } == said) {
            return;
        }
        if recent.len() == RECENT_VOTES {
            recent.pop_front();
        }
        recent.push_back(said);
        if let Some(block) = block {
            overview.voted(at, block);
        }
        push(votes, said, |it| it.at, MAX_VOTES, *span, complete);
    }

    pub(crate) fn inflict(&mut self, now: Time, fault: &TimedFault) {
        self.faults.push((now.as_micros(), fault.clone()));
        if let Some(Timeline { faults, overview, span, complete, .. }) = &mut self.timeline {
            if let TimedFault::Wipe { node } = fault {
                overview.reached(now.as_micros(), usize::from(*node), 0);
            }
            push(faults, (now.as_micros(), fault.clone()), |it| it.0, MAX_FAULTS, *span, complete);
        }
    }

    /// Records that a node starts from a backup of this height, or from nothing.
    pub(crate) fn went_back(&mut self, now: Time, node: usize, height: u64) {
        if let Some(timeline) = &mut self.timeline {
            timeline.overview.reached(now.as_micros(), node, height);
        }
    }

    /// Records the height of a new final block, which may be below that of a lost branch.
    pub(crate) fn newest_height(&mut self, now: Time, height: u64) {
        if let Some(timeline) = &mut self.timeline {
            let column = timeline.overview.advance(now.as_micros());
            column.best = column.best.min(height);
        }
    }

    pub(crate) fn flies(&mut self, sent: Time, arrives: Time, from: usize, to: usize) {
        if let Some(timeline) = &mut self.timeline {
            let (sent, arrives) = (sent.as_micros(), arrives.as_micros());
            if (timeline.span.0..timeline.span.1).contains(&sent) {
                let (from, to) = (from as u16, to as u16);
                let (flight, span) = (Flight { sent, arrives, from, to }, timeline.span);
                push(&mut timeline.flights, flight, |it| it.sent, MAX_FLIGHTS, span, &mut None);
            }
        }
    }

    /// Records a frame right after the network has decided its fate.
    pub fn sent(&mut self, now: Time, network: &Network, link: LinkId, bytes: &Bytes, fate: &Fate) {
        let Some(timeline) = &mut self.timeline else { return };
        let column = timeline.overview.advance(now.as_micros());
        column.sent += 1;
        column.undelivered += u64::from(fate.arrives.is_none());
        let (from, to) = network.ends(edge_of(link));
        let frame = Frame {
            sent: now.as_micros(),
            from,
            to,
            link,
            bytes: bytes.clone(),
            delivery: Delivery::Lost,
            delays: Delays::default(),
        };
        timeline.frames.sent(timeline.span, frame, fate, &network.traffic);
    }

    /// Records that a frame reaches its receiver, or would if its link were still up.
    pub fn arrived(&mut self, now: Time, sent_on: LinkId, bytes: &Bytes, is_up: bool) {
        if let Some(timeline) = &mut self.timeline {
            timeline.frames.arrived(now.as_micros(), sent_on, bytes, is_up);
        }
    }

    /// Records the final blocks and settled rolls among the notices of a node.
    pub fn notified(&mut self, now: Time, node: usize, notice: &Notice) {
        let Some(timeline) = &mut self.timeline else { return };
        let Timeline { overview, block_times, roll_times, .. } = timeline;
        if let Notice::Finalized { height, hash, .. } = notice
            && overview.finalized(now.as_micros(), node, height.0, *hash)
        {
            block_times.push(now.as_micros());
        } else if let Notice::Settled { table, round, dice } = notice
            && overview.settle(*table, *round)
        {
            roll_times.push(now.as_micros());
            overview.keep_dice(now.as_micros(), node, dice.faces());
            let (table, round, (first, second)) = (table.0, round.0, dice.faces());
            self.say(now, node, || {
                format!("settles round {round} at table {table}: dice {first} and {second}")
            });
        }
    }

    /// Records that a sound node has evidence against another, which has the key `accused`.
    pub(crate) fn accused(
        &mut self,
        now: Time,
        node: usize,
        (index, accused): (usize, PeerId),
        offence: &'static str,
    ) {
        if let Some(timeline) = &mut self.timeline {
            let (at, accuser) = (now.as_micros(), node as u16);
            let accusation =
                Accusation { at, accuser, accused, offence, votes: None, first_vote_at: None };
            timeline.accusations.first.entry(index as u16).or_insert(accusation);
        }
    }

    /// Records a vote that a node has received and handled, if it may become evidence.
    pub(crate) fn heard(&mut self, now: Time, node: usize, vote: Vote, checks: &mut Checks) {
        if let Some(Timeline { accusations, .. }) = &mut self.timeline
            && let Some(voter) = checks.faulty_voter(node, &vote)
        {
            let is_signed = |vote: &Vote| checks.is_signed(node, vote);
            accusations.heard(now.as_micros(), node as u16, (voter as u16, vote), is_signed);
        }
    }

    /// Looks for evidence in a journal entry of a sound node.
    pub(crate) fn written(&mut self, node: usize, entry: &Entry, checks: &mut Checks) {
        if let Some(Timeline { accusations, .. }) = &mut self.timeline
            && let Entry::Decided(decided) = entry
        {
            accusations.decided(&decided.block, |vote| checks.is_signed(node, vote));
        }
    }

    /// Records that the faults have ended.
    pub fn healed(&mut self, now: Time) {
        if let Some(timeline) = &mut self.timeline {
            timeline.healed.get_or_insert(now.as_micros());
        }
    }

    /// Records the end of a run: the latencies of its commands, and whether it was a replay.
    pub fn ended(&mut self, samples: &[Sample], is_replay: bool) {
        if let Some(timeline) = &mut self.timeline {
            timeline.replayed = is_replay;
            timeline.samples = samples.to_vec();
        }
    }
}

/// Whether a span selects a part of a run, rather than all of it or nothing.
pub(crate) fn is_window(span: (u64, u64)) -> bool {
    span.0 < span.1 && span != (0, u64::MAX)
}

/// Appends to a list of at most `max` entries in the order of time. A full list drops its oldest
/// quarter, but nothing from the start of a window on: then it drops the new entry. `complete` is
/// narrowed to the time in which nothing was dropped.
fn push<T>(
    list: &mut Vec<T>,
    entry: T,
    time: fn(&T) -> u64,
    max: usize,
    span: (u64, u64),
    complete: &mut Option<(u64, u64)>,
) {
    if list.len() >= max {
        let (from, to) = complete.get_or_insert((0, u64::MAX));
        let oldest = &list[..max / 4];
        let dropped = oldest.partition_point(|it| !is_window(span) || time(it) < span.0);
        if dropped == 0 {
            *to = time(&entry).min(*to);
            return;
        }
        list.drain(..dropped);
        *from = time(&list[0]).max(*from);
    }
    list.push(entry);
}

impl Happening {
    /// Encodes the entry for a trace file.
    pub fn to_bytes(self) -> [u8; ENTRY_BYTES] {
        let mut bytes = [0; ENTRY_BYTES];
        bytes[..8].copy_from_slice(&self.at.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.what.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.digest.to_le_bytes());
        bytes[24..26].copy_from_slice(&self.node.to_le_bytes());
        bytes[26] = self.kind as u8;
        bytes
    }

    /// Decodes an entry of a trace file.
    pub fn from_bytes(bytes: &[u8; ENTRY_BYTES]) -> Option<Self> {
        let word = |at: usize| bytes[at..at + 8].try_into().ok().map(u64::from_le_bytes);
        Some(Self {
            at: word(0)?,
            what: word(8)?,
            digest: word(16)?,
            node: u16::from_le_bytes([bytes[24], bytes[25]]),
            kind: *Kind::ALL.get(usize::from(bytes[26]))?,
        })
    }
}

impl Trace {
    fn write(&mut self, happening: &Happening) {
        self.entries += 1;
        let bytes = happening.to_bytes();
        self.chain.update(&bytes);
        self.put(&bytes);
        if self.entries.is_multiple_of(CHECKPOINT_EVERY) {
            let hash = self.chain.finalize();
            let (mut what, mut digest) = ([0; 8], [0; 8]);
            what.copy_from_slice(&hash.as_bytes()[..8]);
            digest.copy_from_slice(&hash.as_bytes()[8..16]);
            let checkpoint = Happening {
                kind: Kind::Checkpoint,
                what: u64::from_le_bytes(what),
                digest: u64::from_le_bytes(digest),
                ..*happening
            };
            self.put(&checkpoint.to_bytes());
        }
    }

    /// Panics if the disk is full, since an incomplete trace is useless.
    fn put(&mut self, bytes: &[u8]) {
        self.file.write_all(bytes).expect("the trace can be written");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_list_keeps_the_window_or_else_the_end() {
        let kept = |span| {
            let (mut list, mut complete) = (Vec::new(), None);
            (0..100).for_each(|at| push(&mut list, at, |at| *at, 8, span, &mut complete));
            (list, complete)
        };
        assert_eq!(kept((0, u64::MAX)), ((92..100).collect(), Some((92, u64::MAX))));
        assert_eq!(kept((41, 45)), ((41..49).collect(), Some((41, 49))));
    }

    #[test]
    fn entries_survive_the_file() {
        for (index, kind) in Kind::ALL.into_iter().enumerate() {
            assert_eq!(kind as usize, index);
            let happening = Happening { at: 1, kind, node: 2, what: 3, digest: 4 };
            assert_eq!(Happening::from_bytes(&happening.to_bytes()), Some(happening));
        }
    }
}
