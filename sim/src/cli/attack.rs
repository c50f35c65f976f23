//! The commands `twins` and `strategies`.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use bitcraps_sim::adversary::{self, How, Round};
use bitcraps_sim::checks::Check;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::failure::FailedRun;
use bitcraps_sim::scenario::NetworkOptions;
use bitcraps_sim::tested::Tested;

use super::junit::{Case, Junit};
use super::{files, print_line};

/// Runs every twins scenario, or a sample. Returns the exit code of the first that fails.
pub(super) fn twins(
    nodes: u16,
    rounds: u32,
    most: usize,
    seed: u64,
    rules: Option<u32>,
    keep: Option<PathBuf>,
    junit: &Junit,
) -> anyhow::Result<u8> {
    let scenarios = scenarios(nodes, rounds, most)?;
    junit.begin("twins")?;
    let mut cases = Vec::new();
    let (total, mut failed, mut code) = (scenarios.len(), 0, 0);
    let mut options = NetworkOptions::default();
    options.rules = rules;
    let RunConfig { rules, dice_key, .. } = options.config(seed)?;
    let (mut tested, mut has_played) = (Tested::default(), false);
    for (nth, rounds) in scenarios.into_iter().enumerate() {
        let mut config = RunConfig::with_twins(nodes, seed, rounds);
        config.rules = rules;
        config.dice_key = dice_key;
        let outcome = config.run();
        tested.add(&outcome.report);
        has_played |= outcome.report.workload_happened();
        let name = format!("scenario {nth}");
        let Some(violation) = &outcome.report.violation else {
            cases.push(Case::passed(name));
            continue;
        };
        cases.push(Case::failed(name, violation.check, violation));
        failed += 1;
        print_line(&format!("scenario {nth}: {violation}"))?;
        if code == 0 {
            code = violation.check.exit_code();
            if let (Some(path), Some(failure)) = (&keep, FailedRun::of(&outcome)) {
                files::prepare(path, files::Kind::SavedRun)?;
                failure.write(path).with_context(|| format!("writing {}", path.display()))?;
            }
        }
    }
    print_line(&format!(
        "{tested}{total} scenarios of {rounds} views among {nodes} nodes: {failed} failed"
    ))?;
    if code == 0 && total > 0 && !has_played {
        let text = "INCOMPLETE: no scenario had a bet and a settled roll; raise --max";
        print_line(text)?;
        cases.push(Case::failed("coverage", "incomplete", text));
        code = Check::Vacuous.exit_code();
    }
    conclude(code, cases, junit)
}

/// Runs the same scenarios with consensus machines alone. Returns the exit code.
pub(super) fn bare_twins(
    nodes: u16,
    rounds: u32,
    most: usize,
    seed: u64,
    junit: &Junit,
) -> anyhow::Result<u8> {
    let scenarios = scenarios(nodes, rounds, most)?;
    junit.begin("twins")?;
    let mut cases = Vec::new();
    let (total, mut failed) = (scenarios.len(), 0);
    for (nth, scenario) in scenarios.iter().enumerate() {
        // The panic prints the violation to standard error.
        if std::panic::catch_unwind(|| adversary::bare_twins(nodes, seed, scenario)).is_err() {
            failed += 1;
            let text = format!("scenario {nth} fails: {scenario:?}");
            print_line(&text)?;
            cases.push(Case::failed(format!("scenario {nth}"), Check::Agreement, text));
        } else {
            cases.push(Case::passed(format!("scenario {nth}")));
        }
    }
    super::print_version()?;
    print_line(&format!(
        "{total} scenarios of {rounds} views among {nodes} consensus machines: {failed} failed"
    ))?;
    conclude(if failed == 0 { 0 } else { Check::Agreement.exit_code() }, cases, junit)
}

/// Writes the results. Returns `code`, unless no scenario has run.
fn conclude(code: u8, cases: Vec<Case>, junit: &Junit) -> anyhow::Result<u8> {
    if !cases.is_empty() {
        return junit.write_cases("twins", cases).map(|()| code);
    }
    let text = "INCOMPLETE: nothing was tested; raise --max";
    print_line(text)?;
    junit.write_cases("twins", vec![Case::failed("completion", "incomplete", text)])?;
    Ok(Check::Vacuous.exit_code())
}

fn scenarios(nodes: u16, rounds: u32, most: usize) -> anyhow::Result<Vec<Vec<Round>>> {
    ensure!((2..=64).contains(&nodes), "--nodes must be from 2 to 64");
    ensure!((1..=12).contains(&rounds), "--rounds must be from 1 to 12");
    Ok(adversary::scenarios(u32::from(nodes) - 1, rounds, most))
}

/// Lists all strategies.
pub(super) fn strategies() -> anyhow::Result<u8> {
    for strategy in adversary::all_strategies() {
        let how = match strategy.how {
            How::Rules(_) => String::new(),
            How::Twins => " (two nodes with one key)".to_owned(),
            How::Faults(by) => format!(" (by {by})"),
            How::Absent(why) => format!(" (not simulated: {why})"),
        };
        let (number, name) = (strategy.number, strategy.name);
        print_line(&format!("{number:>2} {name:<22} {}{how}", strategy.what))?;
    }
    Ok(0)
}
