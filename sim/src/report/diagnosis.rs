//! What the sound nodes of a run say about it: their diagnostics by reason, and the longest pause
//! with its cause. These are the explanations that a real node logs.

use std::fmt;
use std::time::Duration;

use bitcraps_protocol::block::View;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::diagnostic::Diagnostic;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::Time;
use serde::{Deserialize, Serialize};

/// The interval at which nodes are asked what they wait for, between blocks.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// The explanations of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Diagnosis {
    /// The longest failed view, stall, or wait of all dice, at the nodes with the newest block.
    pub longest_pause: Option<Pause>,
    /// The number of diagnostics of all sound nodes, by `kind/reason`.
    pub counts: SortedMap<String, u64>,
    /// The events of a script in which validators go back in time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub script: Vec<ScriptEvent>,
    /// When the first block became final, in microseconds.
    #[serde(default)]
    pub first_block_us: Option<u64>,
    /// How often the simulator did something for a node that takes a person in a real network.
    #[serde(default)]
    pub operator_steps: SortedMap<String, u64>,
}

/// A step of a script or one of its effects, such as a backup, a restore, a jump or a reset.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ScriptEvent {
    /// Its time, in microseconds.
    pub at_us: u64,
    /// The node, if the description does not name it.
    pub node: Option<u16>,
    /// The event in words.
    pub description: String,
}

impl fmt::Display for ScriptEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node.map(|node| format!(", node {node}")).unwrap_or_default();
        write!(f, "at {:.3} s{node}: {}", self.at_us as f64 / 1e6, self.description)
    }
}

/// A time in which a block was due but none became final, or in which no table could roll.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Pause {
    /// Its start, in microseconds.
    pub from_us: u64,
    /// Its length, in microseconds.
    pub length_us: u64,
    /// The stable name of its cause, such as `absent_validators`.
    pub cause: String,
    /// The most frequent explanation of the cause that was given most often meanwhile.
    pub description: String,
}

impl fmt::Display for Pause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [length, from] = [self.length_us, self.from_us].map(|us| us as f64 / 1e6);
        write!(f, "{length:.3} s from {from:.3} s: {}", self.description)
    }
}

/// Collects a [`Diagnosis`]. It never changes the run.
#[derive(Clone, Debug, Default)]
pub(crate) struct Collector {
    counts: SortedMap<(&'static str, &'static str), u64>,
    longest: Option<Pause>,
    /// The view of the newest final block, and its time.
    newest: (View, Time),
    next_sample: Time,
    stall: Option<OpenPause>,
    dice_wait: Option<OpenPause>,
    script: Vec<ScriptEvent>,
    first_block: Option<Time>,
    operator_steps: SortedMap<String, u64>,
}

#[derive(Clone, Debug)]
struct OpenPause {
    from: Time,
    /// How often each description was given, by cause.
    causes: SortedMap<&'static str, SortedMap<String, u32>>,
}

impl Collector {
    /// Counts a sound node's diagnostic.
    pub(crate) fn record(&mut self, now: Time, node: &Node, diagnostic: &Diagnostic) {
        *self.counts.entry((diagnostic.kind(), diagnostic.reason())).or_default() += 1;
        if let Diagnostic::ViewFailed { waited, .. } = diagnostic
            && node.header().view >= self.newest.0
        {
            let mut pause = None;
            extend(&mut pause, self.start(now, *waited), diagnostic.reason(), diagnostic);
            self.close(now, pause);
        }
    }

    pub(crate) fn has_counted(&self, kind: &'static str, reason: &'static str) -> bool {
        self.counts.contains_key(&(kind, reason))
    }

    /// Notes a final block. Returns whether it is the first.
    pub(crate) fn note_first_block(&mut self, now: Time) -> bool {
        let is_first = self.first_block.is_none();
        self.first_block.get_or_insert(now);
        is_first
    }

    /// Counts a step that no real node takes by itself (`sim/docs/world.md`, "Operators' steps").
    pub(crate) fn operator_step(&mut self, step: &str) {
        *self.operator_steps.entry(step.into()).or_default() += 1;
    }

    /// Whether it is time for a [sample](Self::sample), even without a new block.
    pub(crate) fn is_sample_due(&self, now: Time) -> bool {
        self.next_sample <= now
    }

    /// Asks a sound node, whose own clock shows `local`, what it waits for.
    pub(crate) fn sample(&mut self, now: Time, node: &Node, local: Time) {
        let view = node.header().view;
        if view > self.newest.0 {
            self.newest = (view, now);
            let stall = self.stall.take();
            self.close(now, stall);
        } else if view < self.newest.0 || now < self.next_sample {
            return;
        }
        self.next_sample = now + SAMPLE_INTERVAL;
        if let Some(stall) = node.stall(local) {
            let from = self.start(now, stall.waited);
            extend(&mut self.stall, from, stall.cause.name(), &stall);
        }
        // Without blocks, the dice key waits for the same as everything else.
        if let Some(mut wait) = node.dice_wait(local).filter(|_| self.stall.is_none()) {
            wait.remaining = None;
            wait.stage_remaining = None;
            extend(&mut self.dice_wait, now, wait.cause.name(), &wait);
        } else {
            let wait = self.dice_wait.take();
            self.close(now, wait);
        }
    }

    pub(crate) fn script_event(&mut self, now: Time, node: Option<usize>, description: String) {
        let node = node.map(|node| node as u16);
        self.script.push(ScriptEvent { at_us: now.as_micros(), node, description });
    }

    /// Makes a new block of this view count as progress, even if a lost branch had higher views.
    pub(crate) fn newest_view(&mut self, view: View) {
        self.newest.0 = self.newest.0.min(View(view.0.saturating_sub(1)));
    }

    /// Notes that the last validator has stopped, which no node may be left to report.
    pub(crate) fn lost_validators(&mut self, now: Time) {
        extend(&mut self.stall, now, "absent_validators", &"no validator is running");
    }

    /// Returns the diagnosis of a run that ends `now`.
    pub(crate) fn finish(mut self, now: Time) -> Diagnosis {
        [self.stall.take(), self.dice_wait.take()].into_iter().for_each(|it| self.close(now, it));
        let name = |((kind, reason), count)| (format!("{kind}/{reason}"), count);
        let counts = self.counts.into_iter().map(name).collect();
        Diagnosis {
            longest_pause: self.longest,
            counts,
            script: self.script,
            first_block_us: self.first_block.map(Time::as_micros),
            operator_steps: self.operator_steps,
        }
    }

    fn start(&self, now: Time, waited: Duration) -> Time {
        let start = now.as_micros().saturating_sub(waited.as_micros() as u64);
        Time::from_micros(start).max(self.newest.1)
    }

    fn close(&mut self, now: Time, pause: Option<OpenPause>) {
        let Some(OpenPause { from, causes }) = pause else { return };
        let length_us = now.since(from).as_micros() as u64;
        if length_us > self.longest.as_ref().map_or(0, |it| it.length_us)
            && let Some((cause, given)) =
                causes.into_iter().max_by_key(|it| it.1.values().sum::<u32>())
            && let Some((description, _)) = given.into_iter().max_by_key(|it| it.1)
        {
            let from_us = from.as_micros();
            self.longest = Some(Pause { from_us, length_us, cause: cause.into(), description });
        }
    }
}

fn extend(pause: &mut Option<OpenPause>, from: Time, cause: &'static str, why: &dyn fmt::Display) {
    let pause = pause.get_or_insert(OpenPause { from, causes: SortedMap::new() });
    pause.from = pause.from.min(from);
    *pause.causes.entry(cause).or_default().entry(why.to_string()).or_default() += 1;
}
