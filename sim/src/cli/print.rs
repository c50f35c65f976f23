//! Reports and summaries as text.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::mesh::Tally;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::coverage::{self, is_variant};
use bitcraps_sim::failure::FailedRun;
use bitcraps_sim::network::Traffic;
use bitcraps_sim::owners::Changed;
use bitcraps_sim::run::{RunOutcome, RunReport, Views};
use bitcraps_sim::samples::{Outcome, Sample};
use bitcraps_sim::swarm::Summary;
use bitcraps_sim::tested::Tested;
use bitcraps_sim::timing::Percentiles;
use bitcraps_sim::topology::Topology;
use bitcraps_sim::{faults, sometimes};
use serde::Serialize;

use super::files::replay_command;
use super::progress::Observed;
use super::resources::{DEBUG_BUILD, Resources};
use super::summary;

/// Maximum number of timed faults that a report lists without `--details`.
const LISTED_FAULTS: usize = 6;

/// The report of one run.
pub(super) struct Printed<'a> {
    pub(super) outcome: &'a RunOutcome,
    pub(super) summary: &'a Summary,
    pub(super) observed: &'a Observed,
    pub(super) resources: Resources,
    /// The file in which the run is saved if it failed.
    pub(super) kept: &'a Path,
    /// Whether to add the traffic and all counters, which fill more than a screen.
    pub(super) has_details: bool,
}

/// Formats the report of one run, beginning with the verdict.
pub(super) fn report(printed: &Printed<'_>) -> String {
    let Printed { outcome, summary, observed, resources, kept, has_details } = *printed;
    let report = &outcome.report;
    let RunReport { config, tally, .. } = report;
    let mut text = summary::verdict(report, summary, kept) + &vacuous(summary);
    for warning in report.warnings() {
        let _ = writeln!(text, "WARNING: {warning}");
    }
    text += &Tested::of([report]).to_string();
    text += &summary::attacks(report, &observed.caught);
    text += &injected_faults(outcome, has_details);
    let _ = writeln!(
        text,
        "\nseed {}: {} validators, {} of them hostile, {}; topology {}, {}",
        config.seed,
        config.nodes,
        config.byzantine,
        others(config),
        topology(config.topology),
        if config.link.clear { "links not encrypted" } else { "links encrypted" }
    );
    text += &flaws_limits_and_scripts(config);
    let _ = writeln!(
        text,
        "{} simulated in {}, {} events{}",
        seconds(report.simulated_us),
        seconds(report.real_us),
        report.events,
        used(resources)
    );
    if resources.debug_build {
        let _ = writeln!(text, "{DEBUG_BUILD}");
    }
    let _ = writeln!(
        text,
        "height {}, view {}, {} views nullified, {} distinct votes",
        tally.height, tally.view, tally.nullified, tally.votes
    );
    let _ = writeln!(
        text,
        "{} settled rolls, {} bets; time to final {}; time to dice {}",
        report.settled_rolls(),
        report.bets(),
        latency(report.timing.to_final),
        latency(report.timing.to_dice)
    );
    text += &unfinished(&outcome.samples);
    if let Some(micros) = report.diagnosis.first_block_us {
        let _ = writeln!(text, "first block final after {}", seconds(micros));
    }
    if let Some(first) = observed.first_roll {
        let time = seconds(first.simulated_us);
        let _ = writeln!(text, "first roll settled at height {}, after {time}", first.height);
    }
    if let Some(pause) = &report.diagnosis.longest_pause {
        let _ = writeln!(text, "longest pause: {pause}");
    }
    if !report.diagnosis.operator_steps.is_empty() {
        let steps = counters(report.diagnosis.operator_steps.iter());
        let _ = writeln!(text, "operators' steps: {steps}");
    }
    if let Some(Views { least, most, diameter, connected }) = report.views {
        let apart = if connected { "" } else { "; not all honest nodes are connected" };
        let _ = writeln!(text, "links: {least} to {most} per node, diameter {diameter}{apart}");
    }
    for Changed { validators, blocks, ms, bytes } in &report.changed {
        let _ = writeln!(
            text,
            "validators changed to {validators}, {ms} ms after the approval, with {blocks} blocks that hold \
             {bytes} bytes"
        );
    }
    if let Some(liveness) = report.liveness {
        let _ = writeln!(
            text,
            "recovery: {} nodes, diameter {}; took {} of {} allowed ({} ‰)",
            liveness.core,
            liveness.diameter,
            seconds(liveness.needed_us),
            seconds(liveness.bound_us),
            liveness.permille()
        );
    }
    text += &nights(report, has_details);
    text += &script(report, has_details);
    text += &if has_details { details(report) } else { HINT.to_owned() };
    let _ = writeln!(text, "digest {}", report.digest);
    text
}

/// Lists the timed faults, and counts those of frames. Returns nothing if there were none.
fn injected_faults(outcome: &RunOutcome, has_details: bool) -> String {
    let RunReport { diagnosis, traffic, .. } = &outcome.report;
    let timed = faults::group(faults::describe(&outcome.faults, &diagnosis.script));
    let listed = if has_details { timed.len() } else { LISTED_FAULTS };
    let mut lines: Vec<String> = timed.iter().take(listed).map(ToString::to_string).collect();
    if timed.len() > listed {
        lines.push(format!("and {} more", timed.len() - listed));
    }
    let frames = [
        (traffic.lost, "lost"),
        (traffic.resent, "retransmitted"),
        (traffic.duplicated, "duplicated"),
        (traffic.delayed, "delayed"),
    ];
    for (count, fault) in frames.into_iter().filter(|(count, _)| *count > 0) {
        lines.push(format!("{} {fault}", summary::counted(count, "frame")));
    }
    if lines.is_empty() { String::new() } else { format!("faults:\n  {}\n", lines.join("\n  ")) }
}

/// Counts the waits without a result, which the percentiles leave out.
fn unfinished(samples: &[Sample]) -> String {
    let has_result = |sample: &&Sample| matches!(sample.outcome, Outcome::Done | Outcome::Failed);
    match samples.iter().filter(|sample| !has_result(sample)).count() {
        0 => String::new(),
        count => {
            format!("{count} of {} waits for a command or dice never finished\n", samples.len())
        }
    }
}

/// Lists the results of the tournaments, and with details their events.
pub(super) fn nights(report: &RunReport, has_details: bool) -> String {
    let Some(nights) = &report.nights else { return String::new() };
    let mut text = String::new();
    for result in &nights.results {
        let _ = writeln!(text, "tournament of node {}: {result}", nights.host);
    }
    for event in nights.log.iter().filter(|_| has_details) {
        let _ = writeln!(text, "  {event}");
    }
    text
}

/// Lists the events of the script. Those of a run that passed are only counted, unless details are on.
fn script(report: &RunReport, has_details: bool) -> String {
    let events = &report.diagnosis.script;
    let Some(first) = events.first() else { return String::new() };
    let start = seconds(first.at_us);
    let mut text = format!("going back in time: {} events from {start} on\n", events.len());
    for event in events.iter().filter(|_| has_details || report.violation.is_some()) {
        let _ = writeln!(text, "  {event}");
    }
    text
}

const HINT: &str = "--details adds the traffic, and all faults and attacks\n";

fn details(report: &RunReport) -> String {
    let faults = counters(report.counters.iter().filter(|it| !is_variant(it.0)));
    let mut lines = vec![frames(&report.traffic), gossip(&report.gossip), bytes(report), faults];
    if !report.followed.is_empty() {
        lines.push(format!("strategies: {}", counters(report.followed.iter())));
    }
    if !report.diagnosis.counts.is_empty() {
        lines.push(format!("diagnostics: {}", counters(report.diagnosis.counts.iter())));
    }
    lines.join("\n") + "\n"
}

/// Formats the expected events that never happened.
pub(super) fn vacuous(summary: &Summary) -> String {
    let mut text = String::new();
    for missing in &summary.vacuous {
        let verb =
            if missing.starts_with("strategy ") { "was never followed" } else { "never happened" };
        let _ = writeln!(text, "VACUOUS: {missing} {verb}");
    }
    if !text.is_empty() {
        text.push_str(
            "  That part was not tested. Unless an option rules it out, try a longer --until.\n",
        );
    }
    text
}

/// Returns a warning with the first example, if requested faults had no effect in some runs.
pub(super) fn ineffective_faults(reports: &[RunReport]) -> Option<String> {
    let mut affected =
        reports.iter().filter_map(|it| Some((it.config.seed, it.ineffective_faults.first()?)));
    let (seed, example) = affected.next()?;
    Some(format!(
        "a fault did not act as requested in {} of {}; seed {seed}: {example}",
        1 + affected.count(),
        summary::counted(reports.len() as u64, "run")
    ))
}

/// Formats a summary of several runs as JSON, with the added keys `version` and `tested`.
pub(super) fn json(summary: &impl Serialize, tested: &Tested) -> serde_json::Result<String> {
    #[derive(Serialize)]
    struct Json<'a, T> {
        #[serde(flatten)]
        summary: &'a T,
        version: &'a str,
        tested: &'a Tested,
    }
    serde_json::to_string(&Json { summary, version: bitcraps_sim::VERSION, tested })
}

/// Formats the summary of a swarm. `kept` returns the file of a failed seed.
pub(super) fn summary(
    summary: &Summary,
    tested: &Tested,
    has_details: bool,
    kept: impl Fn(u64) -> PathBuf,
) -> String {
    let Summary { runs, events, simulated_us, tally, .. } = summary;
    let mut text =
        format!("{runs} runs, {events} events, {} simulated\n{tested}", seconds(*simulated_us));
    let (rolls, bets) = (tally.rolls.iter().sum::<u64>(), tally.bets.values().sum::<u64>());
    let _ = writeln!(text, "{} blocks, {rolls} rolls, {bets} bets", tally.height);
    text += &if has_details { swarm_details(summary) } else { SWARM_HINT.to_owned() };
    if let Some((permille, seed)) = summary.slowest {
        let _ = writeln!(text, "slowest recovery: {permille} ‰ of the time allowed, seed {seed}");
    }
    for (said, seeds) in &summary.failures {
        let _ = writeln!(text, "FAILED {} times: {said}", seeds.len());
        for seed in seeds.iter().take(3) {
            let _ = writeln!(text, "  {}", replay_command(&kept(*seed)));
        }
    }
    let Summary { runs, without_workload, beyond_tolerance, .. } = summary;
    if *without_workload > 0 {
        let _ = writeln!(
            text,
            "WARNING: the workload never happened in {without_workload} of {runs} runs: no bet or \
             no settled roll"
        );
    }
    if *beyond_tolerance > 0 {
        let _ = writeln!(
            text,
            "WARNING: {beyond_tolerance} of {runs} runs have more faulty validators than the \
             protocol tolerates. A violation in those is expected and is not a bug."
        );
    }
    text += &vacuous(summary);
    let _ = writeln!(text, "{} failures; digest {}", summary.failed.len(), summary.digest);
    text
}

const SWARM_HINT: &str = "--details adds all goals, the counters and the coverage of guards\n";

fn swarm_details(summary: &Summary) -> String {
    let Summary { tally, traffic, counters, followed, .. } = summary;
    let mut text =
        format!("{} views, {} nullified\n{}\n", tally.view, tally.nullified, frames(traffic));
    let made: Vec<Bet> = tally.bets.keys().filter_map(|bet| bet.parse().ok()).collect();
    let kinds: SortedSet<String> = made.iter().copied().map(sometimes::kind).collect();
    let _ = writeln!(
        text,
        "bets: {} of {} different ones, {} of {} kinds",
        made.len(),
        Bet::all().count(),
        kinds.len(),
        sometimes::kinds().len()
    );
    for (name, count) in counters.iter().filter(|it| !is_variant(it.0)) {
        let _ = writeln!(text, "  {name:<40} {count:>10}");
    }
    for (name, count) in followed {
        let _ = writeln!(text, "  strategy {name:<31} {count:>10}");
    }
    for line in coverage::summary(counters) {
        let _ = writeln!(text, "{line}");
    }
    text
}

/// Lists what failed, the flaws, scaled limits and scripts, and all decisions of the run.
pub(super) fn decisions(failure: &FailedRun) -> String {
    let mut text = format!("{}: {}\n", failure.check, failure.message);
    text += &flaws_limits_and_scripts(&failure.config);
    if let Some(plan) = &failure.config.tournament {
        let _ = writeln!(text, "tournament: {plan}");
    }
    for decision in &failure.decisions {
        let _ = writeln!(text, "  {decision}");
    }
    text
}

/// Formats a line with those that the configuration has, if it has any.
fn flaws_limits_and_scripts(config: &RunConfig) -> String {
    let lists = [
        ("flaws", config.flaws.clone()),
        ("scaled limits", config.scaled.iter().map(ToString::to_string).collect()),
        ("scripts", config.scripts.iter().map(ToString::to_string).collect()),
    ];
    let lists = lists.iter().filter(|(_, names)| !names.is_empty());
    let parts: Vec<_> =
        lists.map(|(kind, names)| format!("{kind}: {}", names.join(", "))).collect();
    if parts.is_empty() { String::new() } else { parts.join("; ") + "\n" }
}

/// Formats the nodes that are not validators.
fn others(config: &RunConfig) -> String {
    let total = config.node_count() - usize::from(config.nodes);
    let kinds =
        [(config.light, "light"), (config.hostile_players, "hostile"), (config.relays, "relaying")];
    let kinds = kinds.iter().filter(|(count, _)| *count > 0);
    let kinds: Vec<_> = kinds.map(|(count, kind)| format!("{count} {kind}")).collect();
    match kinds.is_empty() {
        true => format!("{total} other nodes"),
        false => format!("{total} other nodes ({})", kinds.join(", ")),
    }
}

fn used(resources: Resources) -> String {
    let cpu = resources.cpu_us.map(|micros| format!("; CPU time {}", seconds(micros)));
    let memory =
        resources.peak_memory_bytes.map(|it| format!(", peak memory {} MB", it / 1_000_000));
    cpu.into_iter().chain(memory).collect()
}

fn latency(Percentiles { count, p50_us, p90_us, .. }: Percentiles) -> String {
    match count {
        0 => "not measured".to_owned(),
        _ => format!("{} ms (p90 {} ms)", p50_us / 1_000, p90_us / 1_000),
    }
}

/// Formats a topology as `--topology` takes it.
fn topology(topology: Topology) -> String {
    match topology {
        Topology::Full => "full".to_owned(),
        Topology::Star => "star".to_owned(),
        Topology::Ring => "ring".to_owned(),
        Topology::SmallWorld { neighbours, .. } => format!("small-world:{neighbours}"),
        Topology::Radio { radius } => format!("radio:{radius}"),
        Topology::Islands { count } => format!("islands:{count}"),
    }
}

fn frames(traffic: &Traffic) -> String {
    let Traffic { sent, delivered, lost, duplicated, resent, delayed, cut, held, dead, .. } =
        traffic;
    format!(
        "frames: {sent} sent, {delivered} delivered, {lost} lost, {duplicated} duplicated, \
         {resent} retransmitted, {delayed} delayed, {cut} lost to partitions, {held} held back by \
         partitions, {dead} arrived after their link was down"
    )
}

fn gossip(tally: &Tally) -> String {
    let Tally { new, repeated, hops, most_hops, asked_for, .. } = tally;
    let mean = hops * 10 / new.max(&1);
    format!(
        "gossip: {new} first copies, {repeated} repeated ({} ‰), {}.{} hops on average and \
         {most_hops} at most, {asked_for} requested",
        tally.redundancy_permille(),
        mean / 10,
        mean % 10
    )
}

/// Formats the bytes sent per node and final block, and what flooding would take: each message sent
/// once over every link, without the overhead of frames.
fn bytes(report: &RunReport) -> String {
    let share = report.config.node_count() as u64 * report.tally.height.max(1);
    format!(
        "bytes: {} per node and final block; flooding the messages would take {}",
        report.traffic.bytes / share,
        report.gossip.flood_bytes / share
    )
}

fn counters<'a>(counters: impl Iterator<Item = (&'a String, &'a u64)>) -> String {
    let parts: Vec<String> = counters.map(|(name, count)| format!("{name} {count}")).collect();
    if parts.is_empty() { "no faults".to_owned() } else { parts.join(", ") }
}

pub(super) fn seconds(micros: u64) -> String {
    format!("{}.{:03} s", micros / 1_000_000, micros / 1_000 % 1_000)
}
