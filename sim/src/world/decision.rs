//! The decisions made against the network in a run: faults and choices of hostile nodes, as a list
//! that can be saved, shortened and replayed.
//!
//! A decision about a frame is identified by its link and sequence number, one about a node by its
//! time, and a hostile node's choice by the number of its earlier choices. A decision therefore
//! keeps its meaning when others are removed from the list.

use std::sync::Arc;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::rng::Rng;
use serde::{Deserialize, Serialize};

/// The `place` of the choices that are steps of a script. No node has this index.
const SCRIPT: u16 = u16::MAX;

/// One fault, one choice of a hostile node, or one step of a script.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    /// A fault of a frame.
    Frame {
        /// Sender.
        from: u16,
        /// Receiver.
        to: u16,
        /// Number of frames sent in this direction before, over all links of the two nodes.
        nth: u64,
        /// The fault.
        fault: FrameFault,
    },
    /// A fault at a given time.
    Timed {
        /// Simulated time, in microseconds.
        at: u64,
        /// The fault.
        fault: TimedFault,
    },
    /// A fault at a time that counts from the first settled roll, wherever a replay has that roll.
    AfterFirstRoll {
        /// Simulated time since that roll, in microseconds.
        after: u64,
        /// The fault.
        fault: TimedFault,
    },
    /// A choice of a hostile node or, if `node` is 65535, a step of a script.
    Choice {
        /// The node.
        #[serde(rename = "place")]
        node: u16,
        /// Number of its earlier choices.
        nth: u64,
        /// The action, as its strategy defines it. 0 is honest behaviour and is never recorded.
        choice: u32,
    },
}

/// Faults of frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FrameFault {
    /// The frame is lost. On a stream it is retransmitted and arrives late.
    Lost,
    /// The frame arrives a second time, this many microseconds later.
    Duplicated(u64),
    /// The frame is delayed by this many microseconds.
    Delayed(u64),
}

/// Faults that happen at a given time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TimedFault {
    /// A process crashes.
    Crash {
        /// The node.
        #[serde(rename = "place")]
        node: u16,
        /// Share of the records not yet durable that survive, in thousandths.
        kept_permille: u32,
        /// Number of records that are lost although the disk had reported them as durable.
        lied: u32,
    },
    /// A process crashes and its disk is lost.
    Wipe {
        /// The node.
        #[serde(rename = "place")]
        node: u16,
    },
    /// A disk is full.
    Full {
        /// The node.
        #[serde(rename = "place")]
        node: u16,
    },
    /// A disk becomes unreadable. A process that tries to read it stops.
    Unreadable {
        /// The node.
        #[serde(rename = "place")]
        node: u16,
    },
    /// A durable record is corrupted, which its checksum reveals when it is read.
    Rot {
        /// The node.
        #[serde(rename = "place")]
        node: u16,
        /// The record's position, as the share of older records in thousandths.
        permille: u32,
    },
    /// A process restarts, and its disk is repaired.
    Restart {
        /// The node.
        #[serde(rename = "place")]
        node: u16,
    },
    /// A partition: frames from `left` to `right` are stopped and, unless `one_way`, those back
    /// too.
    Cut {
        /// Identifies the partition for `Heal`.
        id: u16,
        /// One side.
        left: Vec<u16>,
        /// The other side. Nodes on neither side are not affected.
        right: Vec<u16>,
        /// Whether frames from `right` to `left` pass.
        one_way: bool,
        /// Whether links go down. Otherwise they stay up and carry nothing.
        breaks: bool,
    },
    /// A partition ends.
    Heal {
        /// The partition.
        id: u16,
    },
    /// A wall clock jumps.
    Jump {
        /// The node.
        #[serde(rename = "place")]
        node: u16,
        /// Size of the jump, in milliseconds.
        by_ms: i64,
    },
}

impl Decision {
    /// Returns the number and the encoding of a script's step.
    pub(crate) const fn as_script_step(&self) -> Option<(u64, u32)> {
        match *self {
            Self::Choice { node: SCRIPT, nth, choice } => Some((nth, choice)),
            Self::Choice { .. }
            | Self::Frame { .. }
            | Self::Timed { .. }
            | Self::AfterFirstRoll { .. } => None,
        }
    }

    /// Whether the decision still applies in a network with only this many `nodes`. Removes other
    /// nodes from partitions.
    pub fn is_among(&mut self, nodes: u16) -> bool {
        match self {
            Self::Frame { from, to, .. } => *from < nodes && *to < nodes,
            Self::Choice { node, .. } => *node < nodes || *node == SCRIPT,
            Self::Timed { fault, .. } | Self::AfterFirstRoll { fault, .. } => match fault {
                TimedFault::Crash { node, .. }
                | TimedFault::Wipe { node }
                | TimedFault::Full { node }
                | TimedFault::Unreadable { node }
                | TimedFault::Rot { node, .. }
                | TimedFault::Restart { node }
                | TimedFault::Jump { node, .. } => *node < nodes,
                TimedFault::Cut { left, right, .. } => {
                    left.retain(|node| *node < nodes);
                    right.retain(|node| *node < nodes);
                    true
                }
                TimedFault::Heal { .. } => true,
            },
        }
    }
}

/// The source of decisions, and the record of those that were made.
#[derive(Debug)]
pub struct Decisions {
    source: Source,
    chances: SortedMap<u16, u64>,
    made: Vec<Decision>,
}

#[derive(Clone, Debug)]
enum Source {
    /// Decisions are drawn at random when they are needed.
    Drawn,
    /// Decisions are looked up in a list. Others are not made.
    Listed(Arc<Listed>),
}

#[derive(Debug)]
struct Listed {
    frames: SortedMap<(u16, u16, u64), Vec<FrameFault>>,
    choices: SortedMap<(u16, u64), u32>,
}

impl Decisions {
    /// Creates a source that draws decisions at random. Timed faults are drawn in advance.
    pub fn drawn(timed: &[(u64, TimedFault)]) -> Self {
        let made =
            timed.iter().map(|(at, fault)| Decision::Timed { at: *at, fault: fault.clone() });
        Self { source: Source::Drawn, chances: SortedMap::new(), made: made.collect() }
    }

    /// Adds the faults that count from the first roll.
    pub(super) fn and_after_first_roll(mut self, faults: &[(u64, TimedFault)]) -> Self {
        let faults = faults.iter().cloned();
        self.made.extend(faults.map(|(after, fault)| Decision::AfterFirstRoll { after, fault }));
        self
    }

    /// Returns the faults that count from the first roll, with their times since that roll.
    pub(super) fn after_first_roll(&self) -> impl Iterator<Item = (u64, &TimedFault)> {
        self.made.iter().filter_map(|decision| {
            let Decision::AfterFirstRoll { after, fault } = decision else { return None };
            Some((*after, fault))
        })
    }

    /// Creates a source that replays exactly these decisions. Also returns the timed ones.
    pub fn listed(list: &[Decision]) -> (Self, Vec<(u64, TimedFault)>) {
        let (mut frames, mut choices) = (SortedMap::<_, Vec<FrameFault>>::new(), SortedMap::new());
        let mut timed = Vec::new();
        for decision in list {
            match decision {
                Decision::Frame { from, to, nth, fault } => {
                    frames.entry((*from, *to, *nth)).or_default().push(*fault);
                }
                Decision::Timed { at, fault } => timed.push((*at, fault.clone())),
                // They get their times during the run.
                Decision::AfterFirstRoll { .. } => {}
                Decision::Choice { node, nth, choice } => {
                    choices.insert((*node, *nth), *choice);
                }
            }
        }
        let source = Source::Listed(Arc::new(Listed { frames, choices }));
        (Self { source, chances: SortedMap::new(), made: list.to_vec() }, timed)
    }

    /// Decides the faults of a frame: drawn with `draw`, or as listed.
    pub fn frame(
        &mut self,
        (from, to, nth): (u16, u16, u64),
        draw: impl FnOnce() -> Option<FrameFault>,
    ) -> Vec<FrameFault> {
        match &self.source {
            Source::Drawn => {
                let fault = draw();
                self.made.extend(fault.map(|fault| Decision::Frame { from, to, nth, fault }));
                fault.into_iter().collect()
            }
            Source::Listed(listed) => {
                listed.frames.get(&(from, to, nth)).cloned().unwrap_or_default()
            }
        }
    }

    /// Returns a hostile node's choice: drawn with `draw`, or as listed. It behaves honestly (0)
    /// if the list does not contain the choice.
    pub fn choose(&mut self, node: u16, rng: &mut Rng, draw: impl FnOnce(&mut Rng) -> u32) -> u32 {
        let nth = self.chances.entry(node).or_default();
        let key = (node, *nth);
        *nth += 1;
        match &self.source {
            Source::Drawn => {
                let choice = draw(rng);
                if choice != 0 {
                    self.made.push(Decision::Choice { node, nth: key.1, choice });
                }
                choice
            }
            Source::Listed(listed) => listed.choices.get(&key).copied().unwrap_or(0),
        }
    }

    /// Returns a source for one node's next choices, which another thread can use.
    pub(super) fn fork(&self, node: u16) -> Self {
        let mut chances = SortedMap::new();
        chances.insert(node, self.chances.get(&node).copied().unwrap_or(0));
        Self { source: self.source.clone(), chances, made: Vec::new() }
    }

    /// Records the choices that were made with a [fork](Self::fork).
    pub(super) fn join(&mut self, fork: Self) {
        self.chances.extend(fork.chances);
        self.made.extend(fork.made);
    }

    /// Returns the numbers and encodings of the script's steps that were made or listed.
    pub(crate) fn script_steps(&self) -> Vec<(u64, u32)> {
        self.made.iter().filter_map(Decision::as_script_step).collect()
    }

    /// Records a drawn step of a script. Returns its number.
    pub(crate) fn add_script_step(&mut self, choice: u32) -> u64 {
        let nth = self.script_steps().len() as u64;
        self.made.push(Decision::Choice { node: SCRIPT, nth, choice });
        nth
    }

    /// Returns all decisions that were made or listed.
    pub fn made(&self) -> &[Decision] {
        &self.made
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrinking_keeps_only_decisions_about_remaining_nodes() {
        let (left, right) = (vec![0, 5], vec![1, 4]);
        let cut = TimedFault::Cut { id: 0, left, right, one_way: false, breaks: false };
        let mut cut = Decision::Timed { at: 1, fault: cut };
        assert!(cut.is_among(4));
        let (left, right) = (vec![0], vec![1]);
        let smaller = TimedFault::Cut { id: 0, left, right, one_way: false, breaks: false };
        assert_eq!(cut, Decision::Timed { at: 1, fault: smaller });
        let wipe = |node| Decision::Timed { at: 1, fault: TimedFault::Wipe { node } };
        assert!(wipe(3).is_among(4) && !wipe(4).is_among(4));
        let mut frame = Decision::Frame { from: 0, to: 4, nth: 2, fault: FrameFault::Lost };
        assert!(!frame.is_among(4));
    }

    #[test]
    fn drawn_decisions_replay_from_their_list() {
        let crash = TimedFault::Crash { node: 1, kept_permille: 0, lied: 0 };
        let mut drawn = Decisions::drawn(&[(7, crash)]);
        let mut rng = Rng::new([1; 32]);
        let lost = || Some(FrameFault::Lost);
        let frames: Vec<_> = (0..10)
            .map(|nth| drawn.frame((0, 1, nth), || if nth % 3 == 0 { lost() } else { None }))
            .collect();
        let choices: Vec<_> =
            (0..10).map(|_| drawn.choose(2, &mut rng, |rng| rng.below(3) as u32)).collect();
        let (mut listed, timed) = Decisions::listed(drawn.made());
        assert_eq!(timed.len(), 1);
        let again: Vec<_> = (0..10).map(|nth| listed.frame((0, 1, nth), || None)).collect();
        assert_eq!(again, frames);
        let again: Vec<_> = (0..10).map(|_| listed.choose(2, &mut rng, |_| 9)).collect();
        assert_eq!(again, choices);
        assert_eq!(listed.made(), drawn.made());
    }
}
