//! Operating-system support: child processes, signals, CPU affinity and resource usage.
//!
//! Affinity, usage figures and cleanup after `SIGKILL` need Linux. The rest works on any Unix.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{env, fs};

use anyhow::{Context as _, Result, ensure};
use serde::Serialize;
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

/// The first argument that makes the benchmark act as the launcher of another program.
const LAUNCH: &str = "--launch";

/// Returns a command for `program` whose process is killed if the benchmark is.
///
/// The child must request that itself, and `pre_exec` is unsafe. So the command runs the benchmark
/// again, which makes the request in [`exec_if_launcher`].
pub(crate) fn child_command(program: &Path) -> Result<Command> {
    let mut command = Command::new(env::current_exe()?);
    command.arg(LAUNCH).arg(std::path::absolute(program)?);
    Ok(command)
}

/// Replaces this process with the requested program if it was started by [`child_command`].
pub(crate) fn exec_if_launcher() -> Result<()> {
    let mut arguments = env::args_os().skip(1);
    if arguments.next().is_none_or(|first| first != LAUNCH) {
        return Ok(());
    }
    let program = arguments.next().context("no program to launch")?;
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    let error = Command::new(&program).args(arguments).exec();
    Err(error).with_context(|| format!("cannot run {}", program.display()))
}

/// Turns termination signals into errors, so that destructors stop validators and remove files.
pub(crate) struct Interrupt(Arc<AtomicBool>);

impl Interrupt {
    pub(crate) fn register() -> Result<Self> {
        let flag = Arc::new(AtomicBool::new(false));
        for signal in [SIGHUP, SIGINT, SIGTERM] {
            signal_hook::flag::register(signal, Arc::clone(&flag))?;
        }
        Ok(Self(flag))
    }

    /// Fails if a signal has arrived.
    pub(crate) fn check(&self) -> Result<()> {
        ensure!(!self.0.load(Ordering::Relaxed), "interrupted");
        Ok(())
    }
}

/// Disjoint CPU sets for the validators and the generator.
#[derive(Clone, Serialize)]
pub(crate) struct CpuSets {
    pub(crate) validators: Vec<usize>,
    pub(crate) generator: Vec<usize>,
}

impl CpuSets {
    /// Gives a quarter of the available CPUs, and at least one, to the generator. Returns `None` if
    /// there is only one CPU or the platform has no affinity.
    pub(crate) fn split() -> Result<Option<Self>> {
        let mut validators = affinity::get()?;
        let count = validators.len();
        if count < 2 {
            return Ok(None);
        }
        let generator = validators.split_off(count - (count / 4).max(1));
        Ok(Some(Self { validators, generator }))
    }

    /// Runs `spawn` on the validators' CPUs, which its children inherit, and then moves this thread
    /// to the generator's.
    pub(crate) fn spawn_pinned<T>(&self, spawn: impl FnOnce() -> Result<T>) -> Result<T> {
        affinity::set(&self.validators)?;
        let result = spawn();
        affinity::set(&self.generator)?;
        result
    }
}

#[cfg(target_os = "linux")]
mod affinity {
    use anyhow::{Context as _, Result};
    use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};

    pub(super) fn get() -> Result<Vec<usize>> {
        let set = sched_getaffinity(None).context("cannot read the CPU affinity; try --no-pin")?;
        Ok((0..CpuSet::MAX_CPU).filter(|cpu| set.is_set(*cpu)).collect())
    }

    pub(super) fn set(cpus: &[usize]) -> Result<()> {
        let mut set = CpuSet::new();
        cpus.iter().for_each(|cpu| set.set(*cpu));
        sched_setaffinity(None, &set).context("cannot set the CPU affinity; try --no-pin")
    }
}

#[cfg(not(target_os = "linux"))]
mod affinity {
    use anyhow::Result;

    pub(super) fn get() -> Result<Vec<usize>> {
        Ok(Vec::new())
    }

    pub(super) fn set(_cpus: &[usize]) -> Result<()> {
        Ok(())
    }
}

/// Returns the user and system CPU time of all threads of a process, if `/proc` has it.
pub(crate) fn cpu_time(pid: u32) -> Option<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // proc_pid_stat(5): the name, field 2, may contain spaces. `utime` and `stime` are 14 and 15.
    let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    let ticks: u64 = fields.map(|field| field.parse::<u64>().ok()).sum::<Option<_>>()?;
    Some(Duration::from_millis(ticks * 1000 / rustix::param::clock_ticks_per_second()))
}

/// Returns the peak resident set size of a process, if `/proc` has it.
pub(crate) fn peak_rss_bytes(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(line.split_whitespace().next()?.parse::<u64>().ok()? * 1024)
}

/// The bytes that a process has sent to storage, from proc_pid_io(5).
pub(crate) fn written_bytes(pid: u32) -> Option<u64> {
    let io = fs::read_to_string(format!("/proc/{pid}/io")).ok()?;
    io.lines().find_map(|line| line.strip_prefix("write_bytes: "))?.parse().ok()
}
