//! Checks that a seed gives the same run in several processes, also of different builds.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail};

use crate::compare;
use crate::run::RunReport;

/// The environment variable that makes the `run` command skip the [isolated](crate::isolated)
/// tests, which do not affect the digest. An older build would reject a flag.
pub const NETWORK_ONLY: &str = "BITCRAPS_SIM_NETWORK_ONLY";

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
    let digest = |program: &PathBuf| run(program, seed, flags, None);
    let digests: Vec<String> = programs.iter().map(digest).collect::<anyhow::Result<_>>()?;
    let Some(differs) = digests.iter().position(|digest| *digest != digests[0]) else {
        return Ok(None);
    };
    let directory = std::env::temp_dir();
    let name = |side: &str| directory.join(format!("bitcraps-sim-{}-{side}", std::process::id()));
    let paths = [name("one"), name("other")];
    run(&programs[0], seed, flags, Some(&paths[0]))?;
    run(&programs[differs], seed, flags, Some(&paths[1]))?;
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
) -> anyhow::Result<String> {
    let mut command = Command::new(program);
    command.args(["run", "--draw", "--json", "--seed", &seed.to_string()]).args(flags);
    command.env(NETWORK_ONLY, "1");
    if let Some(trace) = trace {
        command.arg("--trace").arg(trace);
    }
    let output = command.output().with_context(|| format!("running {}", program.display()))?;
    let Ok(report) = serde_json::from_slice::<RunReport>(&output.stdout) else {
        bail!(
            "{} gave no report for seed {seed}: {}",
            program.display(),
            String::from_utf8_lossy(&output.stderr)
        );
    };
    Ok(report.digest)
}
