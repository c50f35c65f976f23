//! The worker threads of nodes that offload: each job finishes after a random delay, so results
//! arrive out of order, and those of a process that has stopped are lost.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{Event, Job};
use bitcraps_protocol::identity::KeyCache;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;

use super::{Task, World};
use crate::process::Process;

/// The longest duration of a signature job, in microseconds.
pub(super) const SIGNATURES_MICROS: u64 = 3_000;
/// The longest duration of a snapshot job, in microseconds: a few blocks.
const SNAPSHOT_MICROS: u64 = 60_000;

/// The running jobs of all nodes.
#[derive(Debug)]
pub(super) struct Jobs {
    /// By number, each with the node and life of its process.
    running: SortedMap<u64, (usize, u32, Job)>,
    started: u64,
    rng: Rng,
}

impl Jobs {
    pub(super) const fn new(rng: Rng) -> Self {
        Self { running: SortedMap::new(), started: 0, rng }
    }

    /// Draws whether a new process offloads.
    pub(super) fn draw_use(&mut self) -> bool {
        self.rng.below(4) > 0
    }
}

impl World {
    pub(super) fn start_job(&mut self, index: usize, job: Job) {
        let longest = if job.signatures() > 0 { SIGNATURES_MICROS } else { SNAPSHOT_MICROS };
        let at = Time::from_micros(self.now.as_micros() + 1 + self.jobs.rng.below(longest));
        self.jobs.started += 1;
        self.jobs.running.insert(self.jobs.started, (index, self.nodes[index].life, job));
        self.cluster.schedule(at, Task::JobDone { number: self.jobs.started });
    }

    pub(super) fn finish_job(&mut self, number: u64) {
        if let Some(suspension) = &self.nodes[self.jobs.running[&number].0].suspension {
            return self.cluster.schedule(suspension.until, Task::JobDone { number });
        }
        let (index, life, job) = self.jobs.running.remove(&number).expect("a job finishes once");
        let it = &mut self.cluster.nodes[index].machine;
        let (true, Some(Process::Honest(node))) = (it.life == life, &mut it.process) else {
            return self.count("job lost in a crash");
        };
        let is_snapshot = job.signatures() == 0;
        node.handle(
            it.clock.local(self.cluster.now),
            Event::Ran(job.run(&mut KeyCache::default())),
        );
        self.count(if is_snapshot { "snapshot job finished" } else { "signature job finished" });
        self.drain_actions(index);
    }
}
