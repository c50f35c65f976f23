//! Checks that a seed gives the same run in several processes, also of different builds.

use std::num::NonZeroU8;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail, ensure};

use crate::compare;
use crate::run::RunReport;

/// A seed whose runs differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The seed.
    pub seed: u64,
    /// Digests, one for each program.
    pub digests: Vec<String>,
    /// The first event in which the traces of two of them differ.
    pub where_they_part: String,
}

/// Runs a seed with each program, each time in a new process with these additional `flags`.
pub fn check(
    programs: &[PathBuf],
    seed: u64,
    flags: &[String],
) -> anyhow::Result<Option<Difference>> {
    compare_runs(programs.len(), seed, |nth, trace| {
        Ok(run(&programs[nth], seed, flags, trace)?.digest)
    })
}

/// The result of [`check_threads`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ThreadCheck {
    /// The reason why the run cannot use threads, if it cannot. Nothing is compared then.
    pub skipped: Option<&'static str>,
    /// The difference between the runs, if there is one.
    pub difference: Option<Difference>,
}

/// Like [`check`], for one program with windows on each of these numbers of threads.
pub fn check_threads(
    program: &Path,
    threads: &[NonZeroU8],
    seed: u64,
    flags: &[String],
) -> anyhow::Result<ThreadCheck> {
    ensure!(threads.len() > 1, "give several numbers of threads to compare, such as 1,2,8");
    let run_nth = |nth: usize, trace: Option<&Path>| {
        let added = ["--scheduler=windows".to_owned(), format!("--threads={}", threads[nth])];
        run(program, seed, &[flags, &added].concat(), trace)
    };
    let first = run_nth(0, None)?;
    let skipped = first.config.why_sequential();
    let count = if skipped.is_some() { 1 } else { threads.len() };
    let difference = compare_runs(count, seed, |nth, trace| match (nth, trace) {
        (0, None) => Ok(first.digest.clone()),
        _ => Ok(run_nth(nth, trace)?.digest),
    })?;
    Ok(ThreadCheck { skipped, difference })
}

/// Compares the digests of `count` runs. `run` executes one, with a file for its trace if needed.
fn compare_runs(
    count: usize,
    seed: u64,
    run: impl Fn(usize, Option<&Path>) -> anyhow::Result<String>,
) -> anyhow::Result<Option<Difference>> {
    let digests: Vec<String> =
        (0..count).map(|nth| run(nth, None)).collect::<anyhow::Result<_>>()?;
    let Some(differs) = digests.iter().position(|digest| *digest != digests[0]) else {
        return Ok(None);
    };
    let directory = std::env::temp_dir();
    let name = |side: &str| directory.join(format!("bitcraps-sim-{}-{side}", std::process::id()));
    let paths = [name("one"), name("other")];
    run(0, Some(&paths[0]))?;
    run(differs, Some(&paths[1]))?;
    let traces = [compare::read(&paths[0])?, compare::read(&paths[1])?];
    paths.iter().for_each(|path| drop(std::fs::remove_file(path)));
    let where_they_part = compare::describe(&traces[0], &traces[1])
        .unwrap_or_else(|| "the runs do not differ when they are traced".to_owned());
    Ok(Some(Difference { seed, digests, where_they_part }))
}

fn run(
    program: &Path,
    seed: u64,
    flags: &[String],
    trace: Option<&Path>,
) -> anyhow::Result<RunReport> {
    let mut command = Command::new(program);
    command.args(["run", "--draw", "--json", "--seed", &seed.to_string()]).args(flags);
    if let Some(trace) = trace {
        command.arg("--trace").arg(trace);
    }
    let output = command.output().with_context(|| format!("running {}", program.display()))?;
    let Ok(report) = bitcraps_api::house::parse(&output.stdout) else {
        bail!(
            "{} gave no report for seed {seed}: {}",
            program.display(),
            String::from_utf8_lossy(&output.stderr)
        );
    };
    Ok(report)
}
