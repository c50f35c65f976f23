//! Finds the requested faults that had no effect, or less than was asked. It never changes the run.

use bitcraps_protocol::collections::{SortedMap, SortedSet};

use super::World;
use super::phase::Anchor;
use crate::config::RunConfig;
use crate::decision::TimedFault;
use crate::verdict::IdleFaults;

/// Maximum number of timed faults that a report describes. The others are counted.
const MAX_DESCRIBED: usize = 5;

/// Maximum number of scripted faults that a report lists as idle.
const MAX_IDLE: usize = 100;

const NO_FIRST_ROLL: &str = "never happened: the fault phase ended without a settled roll. Remove \
    the faults that stop play, or raise --until";

/// Tells whether a fault is of one kind.
type IsKind = fn(&TimedFault) -> bool;

/// The effects of the timed faults so far. Faults are identified by their index in the plan.
#[derive(Debug, Default)]
pub(super) struct FaultAudit {
    /// For each node, a disk fault that has yet to stop its process, and the number of that process.
    disks: SortedMap<u16, (usize, u32)>,
    /// The partitions that have yet to separate two running nodes, by id.
    cuts: SortedMap<u16, usize>,
    /// The ineffective faults, each with the end of a sentence that explains it.
    findings: SortedMap<usize, &'static str>,
    /// Those of them that acted, but ended early.
    shortened: SortedSet<usize>,
    /// The end of the fault phase, in microseconds.
    end_us: u64,
}

impl World {
    /// Examines a timed fault just before it is applied.
    pub(super) fn audit_fault(&mut self, index: usize) {
        self.audit_cuts();
        let finding = match self.timed[index].1 {
            TimedFault::Crash { node, .. } => {
                self.audit_disk(node);
                self.running_life(node).is_none().then_some("found the node already down")
            }
            TimedFault::Wipe { node } => {
                self.audit_disk(node);
                None
            }
            TimedFault::Full { node } | TimedFault::Unreadable { node } => {
                match self.running_life(node) {
                    None => Some("had no effect: the node was down"),
                    Some(_) if self.has_failing_disk(node) => {
                        Some("overlaps another fault of that disk")
                    }
                    Some(life) => {
                        self.audit_disk(node);
                        self.fault_audit.disks.insert(node, (index, life));
                        None
                    }
                }
            }
            TimedFault::Restart { node } => {
                self.audit_disk(node);
                (self.running_life(node).is_some() && !self.has_failing_disk(node)).then_some(
                    "found the node running: of overlapping faults, the first to end restarts it",
                )
            }
            TimedFault::Cut { id, .. } => {
                self.fault_audit.cuts.insert(id, index);
                None
            }
            TimedFault::Heal { id } => {
                self.audit_healed(id);
                self.is_cut_still_to_come(index, id)
                    .then_some("came before its start, so the partition lasted until the recovery")
            }
            TimedFault::Jump { by_ms, .. } => {
                (by_ms == 0).then_some("had no effect: it is less than a millisecond")
            }
            TimedFault::Rot { .. } => None,
        };
        self.fault_audit.findings.extend(finding.map(|finding| (index, finding)));
    }

    /// Whether a timed fault is yet to begin.
    pub(crate) fn has_faults_to_come(&self) -> bool {
        self.timed.iter().any(|(at, fault)| *at > self.now.as_micros() && !is_end(fault))
            && self.network.faulty
    }

    /// Examines the faults that are open or have not begun when the fault phase ends.
    pub(crate) fn audit_remaining_faults(&mut self) {
        // A tournament that stalls has ended the faults already.
        if !self.network.faulty {
            return;
        }
        self.fault_audit.end_us = self.now.as_micros();
        self.audit_cuts();
        while let Some(&id) = self.fault_audit.cuts.keys().next() {
            self.audit_healed(id);
        }
        while let Some(&node) = self.fault_audit.disks.keys().next() {
            self.audit_disk(node);
        }
        let scripted = (0..self.timed.len()).filter(|index| self.is_after_first_roll(*index));
        let scripted = self.run_config.timeline.iter().chain(scripted.map(|it| &self.timed[it]));
        let lasting = lasting_outages(scripted.collect());
        for (index, (at, fault)) in self.timed.iter().enumerate() {
            if *at > self.fault_audit.end_us && !is_end(fault) {
                self.fault_audit.findings.insert(index, "lies after the fault phase");
            } else if let TimedFault::Crash { node, .. } | TimedFault::Wipe { node } = *fault
                && lasting.get(&node) == Some(at)
                && self.running_life(node).is_some()
            {
                self.fault_audit.findings.insert(index, "ended early, with an overlapping fault");
                self.fault_audit.shortened.insert(index);
            }
        }
        // If they have no times yet, they only get some to be described.
        for index in self.anchor_faults(self.now) {
            if !is_end(&self.timed[index].1) {
                self.fault_audit.findings.insert(index, NO_FIRST_ROLL);
            }
        }
    }

    /// Describes the ineffective faults of a complete run, and names those that never acted. Those
    /// that the seed draws were not requested, and are left out.
    pub(crate) fn ineffective_faults(&self) -> (Vec<String>, IdleFaults) {
        let config = &self.run_config;
        if let Some(script) = config.calm_script() {
            let is_timed =
                config.faulty_ms != RunConfig::default().faulty_ms && !script.has_hostile_leaders();
            let finding = format!("--until had no effect: the script {script} has no fault phase");
            return (Vec::from_iter(is_timed.then_some(finding)), IdleFaults::default());
        }
        let drawn = RunConfig::drawn(config.seed);
        if (config.faults, &config.timeline, config.absent_ms, config.upgrade_ms)
            == (drawn.faults, &drawn.timeline, drawn.absent_ms, drawn.upgrade_ms)
            && config.after_first_roll.is_empty()
        {
            return Default::default();
        }
        let findings = &self.fault_audit.findings;
        let described = findings.iter().take(MAX_DESCRIBED);
        let described =
            described.map(|(index, finding)| format!("{} {finding}", self.subject(*index)));
        let others = findings.len().saturating_sub(MAX_DESCRIBED);
        let others = (others > 0).then(|| format!("further faults without effect: {others}"));
        let options = self.ineffective_options().map(|(_, finding)| finding.to_owned());
        (described.chain(others).chain(options).collect(), self.idle_faults())
    }

    fn idle_faults(&self) -> IdleFaults {
        let FaultAudit { findings, shortened, .. } = &self.fault_audit;
        let is_idle = |index: &usize| {
            let is_end = is_end(&self.timed[*index].1);
            findings.contains_key(index) && !shortened.contains(index) && !is_end
        };
        let scripted = findings.keys().copied().filter(is_idle).filter(|index| {
            self.is_after_first_roll(*index)
                || self.run_config.timeline.contains(&self.timed[*index])
        });
        let faults = self.run_config.faults;
        let counted: [(&str, u16, IsKind); 3] = [
            ("partition", faults.cuts, |it| matches!(it, TimedFault::Cut { .. })),
            ("full disk", faults.full_disks, |it| matches!(it, TimedFault::Full { .. })),
            ("unreadable disk", faults.unreadable_disks, |it| {
                matches!(it, TimedFault::Unreadable { .. })
            }),
        ];
        let counted = counted.into_iter().filter(|(_, count, is_kind)| {
            let mut planned = (0..self.timed.len()).filter(|index| is_kind(&self.timed[*index].1));
            *count > 0 && planned.all(|index| is_idle(&index))
        });
        let others = self.ineffective_options().filter_map(|(kind, _)| kind);
        IdleFaults {
            scripted: scripted.take(MAX_IDLE).map(|index| self.subject(index)).collect(),
            kinds: counted.map(|(kind, ..)| kind).chain(others).map(str::to_owned).collect(),
        }
    }

    /// Returns each finding about an option, with the kind of fault if that never acted.
    fn ineffective_options(&self) -> impl Iterator<Item = (Option<&'static str>, &'static str)> {
        let RunConfig { faults, absent_ms, upgrade_ms, .. } = self.run_config;
        let traffic = self.network.traffic;
        let end_ms = self.fault_audit.end_us / 1_000;
        let never = |counter: &str| !self.counters.contains_key(counter);
        let plans = |is: fn(&TimedFault) -> bool| self.timed.iter().any(|(_, fault)| is(fault));
        let findings = [
            (
                upgrade_ms.is_some_and(|ms| ms >= end_ms),
                None,
                "the upgrade lies after the fault phase, so it was made without faults: raise --until",
            ),
            (
                absent_ms > end_ms,
                None,
                "the absence ended early, with the fault phase: raise --until",
            ),
            (
                faults.loss_ppm.max(faults.burst_ppm) > 0 && traffic.lost + traffic.resent == 0,
                Some("frame lost"),
                "no frame was lost: raise the rate or --until",
            ),
            (
                faults.duplicate_ppm > 0 && traffic.duplicated == 0,
                Some("frame duplicated"),
                "no frame was duplicated: use --datagram, and raise the rate or --until",
            ),
            (
                faults.delay_ppm > 0 && (traffic.delayed == 0 || faults.delay_most_ms == 0),
                Some("frame delayed"),
                "no frame was delayed: raise the rate, faults.delay_most_ms or --until",
            ),
            (
                faults.restarts_at_milestones && never("restarted at a milestone"),
                Some("restart at a milestone"),
                "no node restarted at a milestone: raise --until",
            ),
            (
                plans(|it| matches!(it, TimedFault::Crash { lied: 1.., .. })) && never("disk lied"),
                Some("disk lied"),
                "no disk lost a durable record",
            ),
            (
                plans(|it| matches!(it, TimedFault::Rot { .. }))
                    && never("damaged journal refused")
                    && never("read error"),
                Some("damaged journal refused"),
                "no node read a corrupted record",
            ),
        ];
        findings
            .into_iter()
            .filter_map(|(applies, kind, finding)| applies.then_some((kind, finding)))
    }

    /// Concludes a node's disk fault, which has acted if it stopped the process that it began in.
    fn audit_disk(&mut self, node: u16) {
        let Some((index, life)) = self.fault_audit.disks.remove(&node) else { return };
        if self.running_life(node).is_some() || self.nodes[usize::from(node)].life != life {
            let finding = "had no effect: no disk operation failed before it ended";
            self.fault_audit.findings.insert(index, finding);
        }
    }

    fn audit_cuts(&mut self) {
        let mut cuts = std::mem::take(&mut self.fault_audit.cuts);
        cuts.retain(|_, index| !self.separates_neighbours(&self.timed[*index]));
        self.fault_audit.cuts = cuts;
    }

    fn audit_healed(&mut self, id: u16) {
        if let Some(index) = self.fault_audit.cuts.remove(&id) {
            let finding = "had no effect: it never separated two running neighbours";
            self.fault_audit.findings.insert(index, finding);
        }
    }

    /// Whether the end of a partition, which counts from the first roll, has overtaken its start.
    fn is_cut_still_to_come(&self, end: usize, id: u16) -> bool {
        let is_later_start = |(at, fault): &(u64, TimedFault)| {
            matches!(fault, TimedFault::Cut { id: other, .. } if *other == id)
                && *at > self.timed[end].0
        };
        self.is_after_first_roll(end) && self.timed.iter().any(is_later_start)
    }

    fn is_after_first_roll(&self, index: usize) -> bool {
        self.phase.anchor.is_some_and(|anchor| index >= anchor.index)
    }

    /// Names a timed fault with its time as the timeline has it, which is the same for every seed.
    fn subject(&self, index: usize) -> String {
        let (at, fault) = &self.timed[index];
        let (origin, micros) = match self.phase.anchor {
            Some(Anchor { origin, .. }) if self.is_after_first_roll(index) => {
                ("first-roll + ", at - origin.as_micros())
            }
            Some(_) | None => ("", *at),
        };
        format!("{} at {origin}{:.3} s", noun(fault), micros as f64 / 1e6)
    }

    fn separates_neighbours(&self, (at, fault): &(u64, TimedFault)) -> bool {
        let TimedFault::Cut { left, right, breaks, .. } = fault else { return false };
        if !breaks && *at == self.now.as_micros() {
            return false;
        }
        let running = |side: &[u16]| -> SortedSet<usize> {
            let nodes = side.iter().copied();
            nodes.filter(|node| self.running_life(*node).is_some()).map(usize::from).collect()
        };
        let right = running(right);
        let mut pairs = running(left).into_iter().flat_map(|node| self.pairs.of(node));
        pairs.any(|pair| self.pairs[*pair].ends.iter().any(|end| right.contains(end)))
    }

    /// Returns the number of a node's process, if one is running.
    fn running_life(&self, node: u16) -> Option<u32> {
        let node = self.nodes.get(usize::from(node))?;
        node.process.is_some().then_some(node.life)
    }

    fn has_failing_disk(&self, node: u16) -> bool {
        let disk = &self.nodes[usize::from(node)].disk;
        disk.full || disk.unreadable
    }
}

/// Returns the nodes that the timeline stops and does not restart, each with the time.
fn lasting_outages(mut timeline: Vec<&(u64, TimedFault)>) -> SortedMap<u16, u64> {
    timeline.sort_by_key(|(at, _)| *at);
    let mut outages = SortedMap::new();
    for (at, fault) in timeline {
        if let TimedFault::Crash { node, .. } | TimedFault::Wipe { node } = fault {
            outages.insert(*node, *at);
        } else if let TimedFault::Restart { node } = fault {
            outages.remove(node);
        }
    }
    outages
}

const fn is_end(fault: &TimedFault) -> bool {
    matches!(fault, TimedFault::Restart { .. } | TimedFault::Heal { .. })
}

fn noun(fault: &TimedFault) -> String {
    let (noun, node) = match fault {
        TimedFault::Crash { node, .. } => ("crash", node),
        TimedFault::Wipe { node } => ("wipe", node),
        TimedFault::Full { node } => ("full disk", node),
        TimedFault::Unreadable { node } => ("unreadable disk", node),
        TimedFault::Rot { node, .. } => ("corrupted record", node),
        TimedFault::Restart { node } => ("restart", node),
        TimedFault::Jump { node, .. } => ("clock jump", node),
        TimedFault::Cut { .. } => return "the partition".to_owned(),
        TimedFault::Heal { .. } => return "the end of a partition".to_owned(),
    };
    format!("the {noun} of node {node}")
}
