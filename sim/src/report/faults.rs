//! Timed faults and lists of nodes in words, for the report of a run and for its page.

use std::fmt;

use bitcraps_protocol::collections::SortedMap;

use crate::decision::TimedFault;
use crate::diagnosis::ScriptEvent;

/// Maximum number of ranges in a list of nodes. A longer list is only counted.
const MAX_RANGES: usize = 8;

/// A timed fault in words.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Described {
    /// Its time, in microseconds.
    pub at_us: u64,
    /// The nodes that it concerns, unless the text names them.
    pub nodes: Vec<u16>,
    /// Its description.
    pub text: String,
}

/// Describes the faults before the `script`, which describes its own. Partitions are numbered from
/// 1.
pub fn describe(faults: &[(u64, TimedFault)], script: &[ScriptEvent]) -> Vec<Described> {
    let start = script.first().map_or(u64::MAX, |event| event.at_us);
    let (mut numbers, mut partitions) = (SortedMap::new(), 0);
    let described = faults.iter().filter(|(at, _)| *at < start).filter_map(|(at, fault)| {
        if let TimedFault::Cut { id, .. } = fault {
            partitions += 1;
            numbers.insert(*id, partitions);
        }
        // Shrinking can leave the end of a partition without its start.
        if matches!(fault, TimedFault::Heal { id } if !numbers.contains_key(id)) {
            return None;
        }
        Some(Described::new(*at, fault, |id| numbers[&id]))
    });
    described.collect()
}

/// Joins equal faults that hit several nodes at once.
pub fn group(mut faults: Vec<Described>) -> Vec<Described> {
    faults.dedup_by(|later, earlier| {
        let is_same = later.at_us == earlier.at_us && later.text == earlier.text;
        if is_same {
            earlier.nodes.append(&mut later.nodes);
        }
        is_same
    });
    faults
}

impl Described {
    /// Describes a fault. `number` returns the number to show for the id of a partition.
    pub(crate) fn new(at_us: u64, fault: &TimedFault, number: impl Fn(u16) -> usize) -> Self {
        let (node, text) = match fault {
            TimedFault::Crash { node, lied: 0, .. } => (Some(node), "Crash".to_owned()),
            TimedFault::Crash { node, lied, .. } => {
                (Some(node), format!("Crash; the disk loses up to {lied} durable records"))
            }
            TimedFault::Wipe { node } => (Some(node), "Crash; the disk is lost".to_owned()),
            TimedFault::Full { node } => (Some(node), "Disk full".to_owned()),
            TimedFault::Unreadable { node } => (Some(node), "Disk unreadable".to_owned()),
            TimedFault::Rot { node, .. } => {
                (Some(node), "A journal record is corrupted".to_owned())
            }
            TimedFault::Restart { node } => (Some(node), "Restart".to_owned()),
            TimedFault::Jump { node, by_ms } => {
                (Some(node), format!("Wall clock jumps by {by_ms} ms"))
            }
            TimedFault::Heal { id } => (None, format!("Partition {} heals", number(*id))),
            TimedFault::Cut { id, left, right, one_way, breaks } => {
                let (left, right) = (nodes(left), nodes(right));
                let sides = if *one_way {
                    format!("no frames from {left} to {right}")
                } else {
                    format!("{left} cut off from {right}")
                };
                let links = if *breaks { "go down" } else { "stay up" };
                (None, format!("Partition {}: {sides}; links {links}", number(*id)))
            }
        };
        Self { at_us, nodes: node.into_iter().copied().collect(), text }
    }

    /// Writes the fault, with the `origin` of its time in front of that.
    pub(crate) fn write(&self, formatter: &mut fmt::Formatter<'_>, origin: &str) -> fmt::Result {
        write!(formatter, "at {origin}{:.3} s", self.at_us as f64 / 1e6)?;
        if !self.nodes.is_empty() {
            write!(formatter, ", {}", nodes(&self.nodes))?;
        }
        write!(formatter, ": {}", self.text)
    }
}

impl fmt::Display for Described {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(formatter, "")
    }
}

/// Names nodes as a timeline does, such as `nodes 0-2,5`.
pub(crate) fn nodes(nodes: &[u16]) -> String {
    let mut sorted = nodes.to_vec();
    sorted.sort_unstable();
    sorted.dedup();
    let ranges = sorted.chunk_by(|one, next| one + 1 == *next).map(|range| match range {
        [first, .., last] => format!("{first}-{last}"),
        _ => range[0].to_string(),
    });
    let ranges: Vec<String> = ranges.collect();
    match sorted[..] {
        [node] => format!("node {node}"),
        _ if (1..=MAX_RANGES).contains(&ranges.len()) => format!("nodes {}", ranges.join(",")),
        _ => format!("{} nodes", sorted.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_numbered_and_equal_faults_share_a_line() {
        let crash = |node| TimedFault::Crash { node, kept_permille: 0, lied: 0 };
        let (id, left, right) = (u16::MAX, vec![0], (1..20).step_by(2).collect());
        let faults = [
            (0, TimedFault::Heal { id: 7 }),
            (1_000, TimedFault::Cut { id, left, right, one_way: false, breaks: true }),
            (2_000, crash(5)),
            (2_000, crash(2)),
            (2_000, crash(3)),
            (2_000, TimedFault::Heal { id }),
            (3_000, crash(4)),
        ];
        let lines: Vec<_> = group(describe(&faults, &[])).iter().map(ToString::to_string).collect();
        let expected = [
            "at 0.001 s: Partition 1: node 0 cut off from 10 nodes; links go down",
            "at 0.002 s, nodes 2-3,5: Crash",
            "at 0.002 s: Partition 1 heals",
            "at 0.003 s, node 4: Crash",
        ];
        assert_eq!(lines, expected);
    }
}
