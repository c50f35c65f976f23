//! The CPU time that servers use during a phase, from Linux's `/proc`.

use std::fs;
use std::ops::AddAssign;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use bitcraps_protocol::collections::SortedMap;

use crate::process;
use crate::signature::{Checks, Sampler};

/// A running measurement. Its start and end are printed, so that a script can attach a profiler.
pub(crate) struct Meter {
    phase: String,
    started: Instant,
    before: Vec<Reading>,
    generator_before: Duration,
    sampler: Sampler,
}

/// The resources used in one or more phases.
#[derive(Default)]
pub(crate) struct Usage {
    pub(crate) elapsed: Duration,
    /// The CPU time of the average server, including threads that have exited.
    pub(crate) cpu: Duration,
    /// The same for its remaining threads, by name. Linux cuts names to 15 bytes.
    pub(crate) threads: SortedMap<String, Duration>,
    pub(crate) generator: Duration,
    pub(crate) checks: Checks,
}

/// The CPU time of a process so far.
struct Reading {
    pid: u32,
    total: Duration,
    /// By id and name.
    threads: SortedMap<(String, String), Duration>,
}

impl Meter {
    pub(crate) fn start(phase: &str, pids: &[u32]) -> Result<Self> {
        let list: Vec<_> = pids.iter().map(u32::to_string).collect();
        eprintln!("measuring {phase} pids {}", list.join(","));
        Ok(Self {
            phase: phase.into(),
            sampler: Sampler::start(),
            before: pids.iter().map(|pid| Reading::of(*pid)).collect::<Result<_>>()?,
            generator_before: cpu_time(std::process::id())?,
            started: Instant::now(),
        })
    }

    pub(crate) fn stop(self) -> Result<Usage> {
        let mut usage = Usage {
            elapsed: self.started.elapsed(),
            generator: cpu_time(std::process::id())? - self.generator_before,
            ..Usage::default()
        };
        let servers = self.before.len() as u32;
        for before in &self.before {
            let after = Reading::of(before.pid)?;
            usage.cpu += (after.total - before.total) / servers;
            for (thread, time) in after.threads {
                let earlier = before.threads.get(&thread).copied().unwrap_or_default();
                *usage.threads.entry(thread.1).or_default() +=
                    time.saturating_sub(earlier) / servers;
            }
        }
        usage.checks = self.sampler.stop();
        eprintln!("measured {}", self.phase);
        Ok(usage)
    }
}

impl Usage {
    /// The average server's CPU time for each of `count` operations, in microseconds.
    pub(crate) fn micros_each(&self, count: usize) -> f64 {
        1e6 * self.cpu.as_secs_f64() / count as f64
    }

    /// The same, in signature checks.
    pub(crate) fn checks_each(&self, count: usize) -> f64 {
        self.micros_each(count) / self.checks.micros()
    }

    /// Converts CPU time to the mean number of busy cores.
    pub(crate) fn cores(&self, time: Duration) -> f64 {
        time.div_duration_f64(self.elapsed)
    }
}

impl AddAssign for Usage {
    fn add_assign(&mut self, other: Self) {
        self.elapsed += other.elapsed;
        self.cpu += other.cpu;
        self.generator += other.generator;
        self.checks += other.checks;
        for (name, time) in other.threads {
            *self.threads.entry(name).or_default() += time;
        }
    }
}

impl Reading {
    fn of(pid: u32) -> Result<Self> {
        let total = cpu_time(pid)?;
        // A thread may exit while it is read.
        let threads = fs::read_dir(format!("/proc/{pid}/task"))?.filter_map(|task| {
            let task = task.ok()?;
            let read = |file| fs::read_to_string(task.path().join(file)).ok();
            let nanos = read("schedstat")?.split_whitespace().next()?.parse().ok()?;
            let (id, name) = (task.file_name().into_string().ok()?, read("comm")?);
            Some(((id, name.trim().to_owned()), Duration::from_nanos(nanos)))
        });
        Ok(Self { pid, total, threads: threads.collect() })
    }
}

fn cpu_time(pid: u32) -> Result<Duration> {
    process::cpu_time(pid).context("cannot read CPU times from /proc; this part needs Linux")
}
