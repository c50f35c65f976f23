//! The commands `diff` and `check-determinism`.

use std::num::NonZeroU8;
use std::path::Path;

use anyhow::{Context as _, ensure};
use bitcraps_sim::checks::Check;
use bitcraps_sim::{compare, determinism};

use super::junit::{Case, Junit};
use super::print_line;

/// Prints the first event in which two traces differ. Returns the exit code.
pub(super) fn diff(one: &Path, other: &Path) -> anyhow::Result<u8> {
    let Some(text) = compare::describe(&compare::read(one)?, &compare::read(other)?) else {
        return Ok(0);
    };
    print_line(&text)?;
    Ok(Check::Determinism.exit_code())
}

/// Runs each seed twice with this build and with `other`, or once on each number of `threads`.
/// Returns the exit code.
pub(super) fn check(
    (first, last): (u64, u64),
    other: Option<&Path>,
    threads: &[NonZeroU8],
    flags: &[String],
    junit: &Junit,
) -> anyhow::Result<u8> {
    let own = std::env::current_exe().context("finding this program")?;
    // Each build twice, each time in a separate process.
    let mut programs = vec![own.clone(), own];
    programs.extend(other.into_iter().chain(other).map(Path::to_owned));
    junit.begin("check-determinism")?;
    let mut code = 0;
    let mut cases = Vec::new();
    for seed in first..=last {
        let name = format!("seed {seed}");
        let difference = match threads {
            [] => determinism::check(&programs, seed, flags)?,
            _ => {
                let checked = determinism::check_threads(&programs[0], threads, seed, flags)?;
                if let Some(reason) = checked.skipped {
                    print_line(&format!("seed {seed}: skipped, because {reason}"))?;
                    continue;
                }
                checked.difference
            }
        };
        if let Some(difference) = difference {
            print_line(&format!("seed {seed}: {}", difference.digests.join(", ")))?;
            print_line(&difference.where_they_part)?;
            code = Check::Determinism.exit_code();
            cases.push(Case::failed(name, Check::Determinism, difference.where_they_part));
        } else {
            cases.push(Case::passed(name));
        }
    }
    let count = cases.len();
    ensure!(count > 0, "none of these runs can use threads: try more seeds");
    junit.write_cases("check-determinism", cases)?;
    super::print_version()?;
    let verdict = if code == 0 { "no difference" } else { "not deterministic" };
    let builds = if other.is_some() { "two builds" } else { "one build" };
    let counts: Vec<_> = threads.iter().map(ToString::to_string).collect();
    let compared = match threads {
        [] => format!("two processes of {builds}"),
        _ => format!("{count} of them on {} threads", counts.join(", ")),
    };
    print_line(&format!("seeds {first}..{last}, {compared} each: {verdict}"))?;
    Ok(code)
}
