//! The command `canary`.

use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::ensure;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_sim::canary::{CANARIES, Canary, DECISIONS, Trial};
use bitcraps_sim::checks::Check;
use bitcraps_sim::scenario::suggest_flaw;

use super::junit::{Case, Junit};
use super::{files, print_line};

#[derive(serde::Serialize)]
struct Json<'a> {
    #[serde(flatten)]
    trial: &'a Trial,
    version: &'a str,
}

/// Tries all canaries, or the one with this name. Returns the exit code.
pub(super) fn hunt(
    name: Option<&str>,
    shrink: bool,
    keep: Option<&Path>,
    jobs: usize,
    json: bool,
    junit: &Junit,
) -> anyhow::Result<u8> {
    let chosen: Vec<&Canary> =
        CANARIES.iter().filter(|it| name.is_none_or(|name| it.name == name)).collect();
    let name = name.unwrap_or_default();
    ensure!(!chosen.is_empty(), "there is no canary {name:?}: {}", suggest_flaw(name));
    junit.begin("canary")?;
    if !json {
        print_line(&header(shrink))?;
    }
    let (next, problem) = (AtomicUsize::new(0), Mutex::new(Ok(())));
    let failed = AtomicUsize::new(0);
    let cases = Mutex::new(SortedMap::new());
    std::thread::scope(|scope| {
        for _ in 0..jobs.max(1) {
            scope.spawn(|| {
                while let Some(canary) = chosen.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let trial = canary.trial(shrink);
                    failed.fetch_add(usize::from(!trial.has_passed(shrink)), Ordering::Relaxed);
                    cases
                        .lock()
                        .expect("nobody panics with it")
                        .insert(trial.name, case(&trial, shrink));
                    if let Err(error) = print_trial(&trial, shrink, keep, json) {
                        *problem.lock().expect("nobody panics with it") = Err(error);
                        return;
                    }
                }
            });
        }
    });
    problem.into_inner().expect("nobody panics with it")?;
    let cases = cases.into_inner().expect("nobody panics with it");
    junit.write_cases("canary", cases.into_values().collect())?;
    let failed = failed.into_inner();
    if !json {
        super::print_version()?;
        let well = chosen.len() - failed;
        print_line(&match shrink {
            true => format!(
                "{well} of {} caught and shrunk to at most {DECISIONS} decisions",
                chosen.len()
            ),
            false => format!("{well} of {} caught", chosen.len()),
        })?;
    }
    Ok(if failed == 0 { 0 } else { Check::Vacuous.exit_code() })
}

fn case(trial: &Trial, shrink: bool) -> Case {
    match trial.has_passed(shrink) {
        true => Case::passed(trial.name),
        false => Case::failed(trial.name, Check::Vacuous, line(trial, shrink)),
    }
}

fn print_trial(trial: &Trial, shrink: bool, keep: Option<&Path>, json: bool) -> anyhow::Result<()> {
    if let (Some(keep), Some(caught)) = (keep, &trial.caught) {
        let path = keep.join(format!("canary-{}.sim", trial.name));
        caught.failure.write(files::prepare(&path, files::Kind::SavedRun)?)?;
    }
    let versioned = Json { trial, version: bitcraps_sim::VERSION };
    print_line(&if json { serde_json::to_string(&versioned)? } else { line(trial, shrink) })
}

fn header(shrink: bool) -> String {
    let line = format!("{:<26} {:>5} {:>6}  {:<16}", "canary", "seed", "within", "caught by");
    if shrink { format!("{line} {:>6} {:>5}  replay", "before", "after") } else { line }
}

fn line(trial: &Trial, shrink: bool) -> String {
    let Trial { name, within, caught, .. } = trial;
    let Some(caught) = caught else {
        return format!("{name:<26} {:>5} {within:>6}  NOT CAUGHT", "-");
    };
    let check = caught.failure.check.to_string();
    let line = format!("{name:<26} {:>5} {within:>6}  {check:<16}", caught.seed);
    if !shrink {
        return line;
    }
    let after = caught.failure.decisions.len();
    let replay = match (caught.replays, after > DECISIONS) {
        (false, _) => "DIFFERS",
        (true, true) => "same, but TOO LONG",
        (true, false) => "same",
    };
    format!("{line} {:>6} {after:>5}  {replay}", caught.before)
}
