//! The CPU time of `bitcraps hand simulate`, in rounds that alternate with the baseline.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use crate::Bench;
use crate::child::Process;
use crate::process;
use crate::report::Section;

const MIN_SPEED_UP: f64 = 2.0;

/// A built-in strategy of every release.
const STRATEGY: &str = "3-point molly";

const HANDS_PER_ROUND: u64 = 50_000;

/// Seconds of the phase for each round, which roughly takes that long with a baseline.
const SECONDS_PER_ROUND: u64 = 2;

pub(crate) fn run(bench: &Bench) -> Result<Section> {
    let options = &bench.options;
    let rounds = options.phase().as_secs().div_ceil(SECONDS_PER_ROUND);
    let (mut current, mut baseline) = (0.0, 0.0);
    for seed in 1..=rounds {
        current += simulate(bench, &options.program, seed)?;
        if let Some(program) = &options.baseline {
            baseline += simulate(bench, program, seed)?;
        }
    }

    let (mut section, hands) = (Section::default(), (rounds * HANDS_PER_ROUND) as f64);
    let baseline = options.baseline.is_some().then_some(baseline);
    section.add("hands_per_second", "hands per CPU second", hands / current);
    let rate = baseline.map(|seconds| hands / seconds);
    section.add("baseline_hands_per_second", "baseline: hands per CPU second", rate);
    let speed_up = baseline.map(|seconds| seconds / current);
    section.add("speed_up", "times as fast as the baseline", speed_up).at_least(MIN_SPEED_UP);
    section.notes.extend(baseline.is_none().then(|| "pass --baseline PATH for the ratio".into()));
    Ok(section)
}

/// Runs one round, and returns the CPU seconds of all its threads.
fn simulate(bench: &Bench, program: &Path, seed: u64) -> Result<f64> {
    let home = tempfile::Builder::new().prefix("bitcraps-load-").tempdir()?;
    let mut command = process::child_command(program)?;
    command.env_clear().env("HOME", home.path()).args(["hand", "simulate", STRATEGY, "--json"]);
    command.args(["--hands", &HANDS_PER_ROUND.to_string(), "--seed", &seed.to_string()]);
    let children = || children_cpu_seconds().context("cannot read /proc; this part needs Linux");
    let before = children()?;
    let mut process = Process::spawn(command, home.path().join("log"))?;
    let status = process.wait(&bench.interrupt)?;
    ensure!(status.success(), "{} failed ({status}):\n{}", program.display(), process.log_tail());
    Ok(children()? - before)
}

/// The CPU time of all child processes that have been waited for.
fn children_cpu_seconds() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // proc_pid_stat(5): the name is field 2, and `cutime` and `cstime` are 16 and 17.
    let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(13).take(2);
    let ticks: u64 = fields.map(|field| field.parse::<u64>().ok()).sum::<Option<_>>()?;
    Some(ticks as f64 / rustix::param::clock_ticks_per_second() as f64)
}
