//! The data of a page, as `page/src/types.js` declares it. Times are in microseconds. Long lists are
//! tuples, to keep the page small.

use bitcraps_protocol::collections::SortedMap;
use serde::Serialize;

use super::decode::Decoder;
use super::describe::{self, Content};
use super::header::Header;
use super::latency::Latency;
use super::periods::{self, Period, Phase, Totals};
use crate::checks::Violation;
use crate::config::{RunConfig, root};
use crate::decision::TimedFault;
use crate::recorder::{self, Column, Delays, Delivery, Kind, Timeline, VoteKind, is_window};
use crate::run::RunReport;

/// Maximum number of bytes of the fields of all messages. The latest messages keep theirs.
const MAX_FIELD_BYTES: usize = 4 << 20;

/// Maximum number of partitions in a page.
const MAX_PARTITIONS: usize = 1_000;

#[derive(Serialize)]
pub(super) struct Data<'a> {
    header: Header,
    end: u64,
    /// When the faults ended.
    healed: Option<u64>,
    /// The time to show first.
    pub(super) focus: Option<(u64, u64)>,
    violation: Option<&'a Violation>,
    nodes: Vec<Node>,
    overview: Overview,
    latency: Latency,
    periods: Vec<Totals>,
    /// Node, start and end.
    outages: Vec<(u16, u64, u64)>,
    partitions: Vec<Partition<'a>>,
    /// Time, node and description.
    faults: Vec<(u64, Option<u16>, String)>,
    accusations: Vec<Accusation>,
    /// Time, node and dice of the first settled rolls.
    rolls: &'a [(u64, u16, (u8, u8))],
    /// Time, node, kind and view.
    steps: Vec<(u64, u16, &'static str, u64)>,
    /// Time, node, kind, view and block.
    votes: Vec<(u64, u16, &'static str, u64, String)>,
    notes: &'a [(u64, u16, String)],
    /// The time in which no event was omitted, unless that is the whole run.
    complete: Option<(u64, u64)>,
    pub(super) messages: Messages,
}

#[derive(Serialize)]
struct Node {
    role: &'static str,
    hostile: bool,
}

#[derive(Serialize)]
struct Overview {
    interval: u64,
    /// For each column: the highest final height, the frames sent and not delivered so far, and the
    /// final blocks and settled rolls so far.
    columns: Vec<[u64; 5]>,
    /// For each node: how many blocks it is behind, and for how many columns.
    lags: Vec<Vec<(u64, u32)>>,
}

#[derive(Serialize)]
struct Accusation {
    at: u64,
    accuser: u16,
    accused: u16,
    offence: &'static str,
    /// The view of the later vote, as text, since it may have more than 53 bits.
    view: Option<String>,
    votes: Option<[String; 2]>,
    /// When the accuser received the first vote; `None` if the votes come from the chain.
    first_vote_at: Option<u64>,
}

#[derive(Serialize)]
struct Partition<'a> {
    from: u64,
    to: u64,
    /// The smaller side.
    nodes: &'a [u16],
}

/// Time of sending, sender, receiver, bytes, delivery, transit time, delays, content and envelope.
type Row = (u64, u16, u16, usize, u8, u64, u8, usize, usize);

#[derive(Serialize)]
pub(super) struct Messages {
    /// The time in which no frame was omitted.
    span: (u64, u64),
    /// Frames of the whole run.
    total: u64,
    /// Number of contents whose fields were omitted.
    abridged: usize,
    pub(super) rows: Vec<Row>,
    pub(super) contents: Vec<Content>,
    envelopes: Vec<String>,
}

impl<'a> Data<'a> {
    pub(super) fn new(header: Header, report: &'a RunReport, timeline: &'a Timeline) -> Self {
        let end = report.simulated_us.max(1);
        let nodes = nodes(&report.config);
        let overview = &timeline.overview;
        let (from, to) = timeline.span;
        let (outages, partitions) = (outages(timeline, end), partitions(timeline, end));
        let periods = divide(timeline, &outages, &partitions, end);
        let samples = periods::assign(&periods, &timeline.samples);
        let totals = periods.iter().zip(&samples).map(|(period, samples)| {
            Totals::new(*period, samples, &timeline.block_times, &timeline.roll_times)
        });
        Self {
            header,
            end,
            healed: timeline.healed,
            focus: (is_window(timeline.span) && from < end).then_some((from, to.min(end))),
            violation: report.violation.as_ref(),
            overview: Overview::new(timeline, nodes.len(), end),
            nodes,
            latency: Latency::new(&overview.blocks, &timeline.samples, &samples),
            periods: totals.collect(),
            outages,
            partitions,
            faults: faults(report, timeline),
            accusations: timeline.accusations.first.iter().map(accusation).collect(),
            rolls: &overview.first_rolls,
            steps: steps(timeline),
            votes: votes(timeline),
            notes: &timeline.said,
            complete: timeline.complete.map(|(from, to)| (from, to.min(end))),
            messages: Messages::new(report, timeline, end),
        }
    }
}

fn nodes(config: &RunConfig) -> Vec<Node> {
    let roles = crate::world::roles(config, &root(config.seed));
    let full = config.players.saturating_sub(config.light);
    let groups = [
        ("validator", config.nodes),
        ("player", full),
        ("light", config.players - full),
        ("relay", config.relays),
    ];
    let names = groups.into_iter().flat_map(|(role, count)| (0..count).map(move |_| role));
    let node = |(index, role)| Node { role, hostile: roles.byzantine.contains(&index) };
    names.enumerate().map(node).collect()
}

impl Overview {
    fn new(timeline: &Timeline, nodes: usize, end: u64) -> Self {
        let mut overview = timeline.overview.clone();
        let last = overview.advance(end).clone();
        overview.columns.push(last);
        let lags = |node: usize| {
            let mut runs: Vec<(u64, u32)> = Vec::new();
            for Column { heights, best, .. } in &overview.columns {
                let lag = best.saturating_sub(heights.get(node).copied().unwrap_or(0));
                match runs.last_mut() {
                    Some((last, count)) if *last == lag => *count += 1,
                    _ => runs.push((lag, 1)),
                }
            }
            runs
        };
        let totals = |(number, column): (u64, &Column)| {
            let count = |times: &[u64]| {
                times.partition_point(|at| *at <= number * overview.interval_us) as u64
            };
            let (blocks, rolls) = (count(&timeline.block_times), count(&timeline.roll_times));
            [column.best, column.sent, column.undelivered, blocks, rolls]
        };
        Self {
            interval: overview.interval_us,
            columns: (1..).zip(&overview.columns).map(totals).collect(),
            lags: (0..nodes).map(lags).collect(),
        }
    }
}

fn divide(
    timeline: &Timeline,
    outages: &[(u16, u64, u64)],
    partitions: &[Partition<'_>],
    end: u64,
) -> Vec<Period> {
    let outages = outages.iter().map(|&(_, from, to)| Period { from, to, phase: Phase::Outage });
    let partitions = partitions.iter();
    let partitions =
        partitions.map(|&Partition { from, to, .. }| Period { from, to, phase: Phase::Partition });
    let (first_roll, healed) = (timeline.roll_times.first().copied(), timeline.healed);
    periods::divide(outages.chain(partitions).collect(), first_roll, healed.unwrap_or(end), end)
}

fn accusation((accused, accusation): (&u16, &recorder::Accusation)) -> Accusation {
    let recorder::Accusation { at, accuser, offence, votes, first_vote_at, .. } = *accusation;
    let votes = votes.map(|votes| [votes.first, votes.second]);
    Accusation {
        at,
        accuser,
        accused: *accused,
        offence,
        view: votes.map(|[_, second]| second.view().0.to_string()),
        votes: votes.map(|votes| votes.map(|vote| describe::statement(&vote.statement))),
        first_vote_at,
    }
}

/// Returns the timed faults, and then the events of the script.
fn faults(report: &RunReport, timeline: &Timeline) -> Vec<(u64, Option<u16>, String)> {
    let script = &report.diagnosis.script;
    let timed = crate::faults::describe(&timeline.faults, script).into_iter();
    let timed = timed.map(|fault| (fault.at_us, fault.nodes.first().copied(), fault.text));
    timed.chain(script.iter().map(|it| (it.at_us, it.node, it.description.clone()))).collect()
}

fn outages(timeline: &Timeline, end: u64) -> Vec<(u16, u64, u64)> {
    let (mut outages, mut down) = (Vec::new(), SortedMap::new());
    for it in &timeline.processes {
        if it.kind == Kind::Stop {
            down.insert(it.node, it.at);
        } else if let Some(since) = down.remove(&it.node) {
            outages.push((it.node, since, it.at));
        }
    }
    outages.extend(down.into_iter().map(|(node, since)| (node, since, end)));
    outages
}

fn partitions(timeline: &Timeline, end: u64) -> Vec<Partition<'_>> {
    let (mut partitions, mut active) = (Vec::<Partition<'_>>::new(), SortedMap::new());
    for (at, fault) in &timeline.faults {
        if let TimedFault::Cut { id, .. } | TimedFault::Heal { id } = fault
            && let Some(index) = active.remove(id)
        {
            let partition: &mut Partition<'_> = &mut partitions[index];
            partition.to = *at;
        }
        if let TimedFault::Cut { id, left, right, .. } = fault {
            active.insert(*id, partitions.len());
            let nodes = if left.len() <= right.len() { left } else { right };
            let to = timeline.healed.filter(|healed| healed >= at).unwrap_or(end);
            partitions.push(Partition { from: *at, to, nodes });
        }
    }
    partitions.split_off(partitions.len().saturating_sub(MAX_PARTITIONS))
}

fn steps(timeline: &Timeline) -> Vec<(u64, u16, &'static str, u64)> {
    let names = [
        (Kind::Start, "start"),
        (Kind::Stop, "stop"),
        (Kind::Entered, "entered"),
        (Kind::Finalized, "finalized"),
        (Kind::Rolled, "rolled"),
    ];
    let steps = timeline.happenings.iter().filter_map(|it| {
        let (_, name) = names.iter().find(|(kind, _)| *kind == it.kind)?;
        Some((it.at, it.node, *name, it.what))
    });
    steps.collect()
}

fn votes(timeline: &Timeline) -> Vec<(u64, u16, &'static str, u64, String)> {
    let votes = timeline.votes.iter().map(|vote| {
        let kind = match vote.kind {
            VoteKind::Propose => "propose",
            VoteKind::Notarize => "notarize",
            VoteKind::Nullify => "nullify",
            VoteKind::Finalize => "finalize",
        };
        let block = vote.block.map(|block| block.short()).unwrap_or_default();
        (vote.at, vote.node, kind, vote.view, block)
    });
    votes.collect()
}

impl Messages {
    fn new(report: &RunReport, timeline: &Timeline, end: u64) -> Self {
        let frames = &timeline.frames;
        let first = frames.list.front().filter(|_| frames.evicted > 0);
        let from = first.map_or(timeline.span.0, |frame| frame.sent);
        let to = frames.full_at.unwrap_or(timeline.span.1);
        let mut messages = Self {
            span: (from.min(end), to.min(end)),
            total: report.traffic.sent + report.traffic.duplicated,
            abridged: 0,
            rows: Vec::new(),
            contents: Vec::new(),
            envelopes: Vec::new(),
        };
        let mut decoder = Decoder::new(&report.config.link, frames.list.iter());
        let (mut contents, mut envelopes) = (SortedMap::new(), SortedMap::new());
        let mut field_bytes = 0;
        for frame in frames.list.iter().rev() {
            let (payload, envelope) = decoder.unwrap(frame);
            let content = *contents.entry(payload).or_insert_with_key(|payload| {
                let mut content = payload.content();
                field_bytes += content.fields.len();
                if field_bytes > MAX_FIELD_BYTES && !content.fields.is_empty() {
                    content.fields = String::new();
                    messages.abridged += 1;
                }
                messages.contents.push(content);
                messages.contents.len() - 1
            });
            let envelope = *envelopes.entry(envelope).or_insert_with_key(|envelope| {
                messages.envelopes.push(envelope.clone());
                messages.envelopes.len() - 1
            });
            let (delivery, at) = match frame.delivery {
                Delivery::Delivered(at) => (0, at),
                Delivery::InFlight(at) => (1, at),
                Delivery::LinkDown(at) => (2, at),
                Delivery::Held => (3, frame.sent),
                Delivery::Lost => (4, frame.sent),
                Delivery::Overflowed => (5, frame.sent),
                Delivery::Cut => (6, frame.sent),
            };
            let Delays { duplicate, retransmitted, delayed, held } = frame.delays;
            let bits = [held, delayed, retransmitted, duplicate];
            let delays = bits.into_iter().fold(0, |sum, bit| sum << 1 | u8::from(bit));
            let (sent, from, to, size) = (frame.sent, frame.from, frame.to, frame.bytes.len());
            let row = (sent, from, to, size, delivery, at - sent, delays, content, envelope);
            messages.rows.push(row);
        }
        messages.rows.reverse();
        messages
    }
}
