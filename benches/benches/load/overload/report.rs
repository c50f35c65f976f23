//! The results of a run, their comparison with the targets, and their text form.

use std::fmt;

use serde::Serialize;

use super::player::PlayerTotals;
use super::transfers::TransferTotals;
use crate::counts::Counts;
use crate::options::Options;
use crate::process::CpuSets;

const MIN_PERCENT_OF_PEAK: f64 = 80.0;
const MAX_BET_MS: u128 = 2000;

/// The results of a run. `--json` prints these fields at the top level.
#[derive(Serialize)]
pub(crate) struct Report {
    validators: usize,
    links_per_validator: usize,
    seconds_per_phase: u64,
    cpus: Option<CpuSets>,
    phases: Vec<PhaseReport>,
    /// Serialized with those of the other parts.
    #[serde(skip)]
    pub(crate) missed_targets: Vec<String>,
}

/// The results of a phase. CPU and memory figures are `None` without `/proc`.
#[derive(Serialize)]
pub(crate) struct PhaseReport {
    pub(crate) name: String,
    /// `None` in the closed loop.
    pub(crate) wanted_per_second: Option<f64>,
    pub(crate) offered_per_second: f64,
    pub(crate) final_per_second: f64,
    pub(crate) percent_of_peak: f64,
    /// Per CPU second of the average validator.
    pub(crate) final_per_validator_cpu_second: Option<f64>,
    /// CPU seconds per second, of all validators together.
    pub(crate) validator_cores: Option<f64>,
    pub(crate) generator_cores: Option<f64>,
    pub(crate) largest_rss_bytes: Option<u64>,
    pub(crate) not_sent: Counts,
    pub(crate) transfers: TransferTotals,
    pub(crate) player: PlayerTotals,
    pub(crate) warnings: Vec<String>,
}

impl Report {
    pub(crate) fn new(options: &Options, cpus: Option<CpuSets>, phases: Vec<PhaseReport>) -> Self {
        Self {
            validators: options.validators,
            links_per_validator: options.links,
            seconds_per_phase: super::duration(options).as_secs(),
            cpus,
            missed_targets: phases.iter().flat_map(PhaseReport::missed_targets).collect(),
            phases,
        }
    }

    fn write_table(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut row = |label: &str, cell: fn(&PhaseReport) -> String| {
            write!(out, "{label:<32}")?;
            self.phases.iter().try_for_each(|phase| write!(out, "{:>10}", cell(phase)))?;
            writeln!(out)
        };
        row("", |it| it.name.clone())?;
        row("wanted/s", |it| cell(it.wanted_per_second, 0))?;
        row("offered/s", |it| format!("{:.0}", it.offered_per_second))?;
        row("final/s", |it| format!("{:.0}", it.final_per_second))?;
        row("% of peak", |it| format!("{:.0}", it.percent_of_peak))?;
        row("final per validator CPU second", |it| cell(it.final_per_validator_cpu_second, 0))?;
        row("cores used by validators", |it| cell(it.validator_cores, 2))?;
        row("cores used by the generator", |it| cell(it.generator_cores, 2))?;
        row("largest validator RSS, MB", |it| {
            cell(it.largest_rss_bytes.map(|b| b / 1_000_000), 0)
        })?;
        row("not sent", |it| it.not_sent.total().to_string())?;
        row("refused", |it| it.transfers.refused.total().to_string())?;
        row("accepted, then dropped", |it| it.transfers.dropped.total().to_string())?;
        row("accepted, unanswered", |it| it.transfers.unanswered.to_string())?;
        row("  of which lost", |it| it.transfers.lost.to_string())?;
        row("no response", |it| it.transfers.no_response.to_string())?;
        row("other player: final bets", |it| it.player.final_bets.to_string())?;
        row("  failed bets", |it| it.player.failed_bets.to_string())?;
        row("  refusals", |it| it.player.refused.total().to_string())?;
        row("  median latency, ms", |it| cell(it.player.median_ms, 0))?;
        row("  maximum latency, ms", |it| cell(it.player.max_ms, 0))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { validators, links_per_validator: links, seconds_per_phase: seconds, .. } = self;
        write!(out, "Validators: {validators}, links to each: {links}, {seconds} s per phase, ")?;
        match &self.cpus {
            Some(CpuSets { validators, generator }) => {
                writeln!(out, "validators on CPUs {validators:?}, generator on {generator:?}\n")?;
            }
            None => writeln!(out, "not pinned\n")?,
        }
        self.write_table(out)?;
        writeln!(out)?;
        self.phases.iter().try_for_each(|phase| phase.write_details(out))
    }
}

impl PhaseReport {
    fn missed_targets(&self) -> Vec<String> {
        let Self { name, percent_of_peak: percent, transfers, player, .. } = self;
        let TransferTotals { unanswered, no_response, .. } = transfers;
        let slowest = player.max_ms.unwrap_or(0);
        let targets = [
            (
                *percent >= MIN_PERCENT_OF_PEAK,
                format!("throughput is {percent:.1} % of peak, below {MIN_PERCENT_OF_PEAK} %"),
            ),
            (
                slowest <= MAX_BET_MS,
                format!("the slowest bet took {slowest} ms, above {MAX_BET_MS} ms"),
            ),
            (player.failed_bets == 0, format!("bets that failed: {}", player.failed_bets)),
            (*unanswered == 0, format!("accepted transactions without a result: {unanswered}")),
            (*no_response == 0, format!("submissions without a response: {no_response}")),
        ];
        let missed = targets.into_iter().filter(|(is_met, _)| !is_met);
        missed.map(|(_, text)| format!("{name}: {text}")).collect()
    }

    fn write_details(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        let breakdowns = [
            ("not sent", &self.not_sent),
            ("refused", &self.transfers.refused),
            ("dropped", &self.transfers.dropped),
            ("other player refused", &self.player.refused),
        ];
        for (label, counts) in breakdowns.iter().filter(|(_, counts)| counts.total() > 0) {
            writeln!(out, "{name}: {label}: {counts}")?;
        }
        if self.transfers.signed_late > 0 {
            writeln!(out, "{name}: signed during the phase: {}", self.transfers.signed_late)?;
        }
        self.warnings.iter().try_for_each(|warning| writeln!(out, "{name}: warning: {warning}"))
    }
}

/// Formats a figure that may be unavailable. Integers ignore `decimals`.
fn cell(value: Option<impl fmt::Display>, decimals: usize) -> String {
    value.map_or_else(|| "-".into(), |value| format!("{value:.decimals$}"))
}
