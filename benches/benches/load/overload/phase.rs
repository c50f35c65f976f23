//! One phase of the benchmark: start a network, offer load, drain, and collect the results.
//!
//! Each phase has a new network, so it inherits no backlog, used nonces or memory from another.

use std::time::Duration;

use anyhow::Result;

use super::generator::{Generator, Pacing};
use super::report::PhaseReport;
use super::transfers::Transfers;
use crate::link::SUBMISSIONS_PER_SECOND;
use crate::network::Network;
use crate::options::Options;
use crate::process::{self, CpuSets, Interrupt};
use crate::wallet::SENDERS;

/// The throughput for which transfers are presigned while the peak is unknown.
const ASSUMED_PEAK: f64 = 5000.0;

/// Transfers that are presigned for queues to absorb, beyond those that can become final.
const BACKLOG: usize = 64 * SENDERS;

/// The default number of transactions in flight in the peak phase.
const WINDOW: usize = 1000;

/// The share of a rate from which it counts as reached.
const REACHED_SHARE: f64 = 0.95;

#[derive(Clone, Copy)]
pub(crate) enum Load {
    /// A closed loop that saturates the network.
    Peak,
    /// An open loop at `factor` times `peak` submissions a second.
    Open { factor: f64, peak: f64 },
}

/// Runs phases with the same settings.
pub(crate) struct Runner<'a> {
    options: &'a Options,
    cpus: Option<CpuSets>,
    interrupt: &'a Interrupt,
}

impl<'a> Runner<'a> {
    pub(crate) fn new(options: &'a Options, interrupt: &'a Interrupt) -> Result<Self> {
        let cpus = if options.pin { CpuSets::split()? } else { None };
        Ok(Self { options, cpus, interrupt })
    }

    pub(crate) const fn cpus(&self) -> Option<&CpuSets> {
        self.cpus.as_ref()
    }

    pub(crate) fn run(&self, load: Load) -> Result<PhaseReport> {
        eprintln!("Running phase {}", load.name());
        let Options { program, validators, .. } = self.options;
        let mut network = Network::start(program, *validators, self.cpus(), self.interrupt)?;
        let report = self.measure(&network, load);
        // A signal from the terminal also stops the validators, and a validator's exit causes other
        // errors. Report the first cause.
        self.interrupt.check()?;
        network.check_running()?;
        report
    }

    fn measure(&self, network: &Network, load: Load) -> Result<PhaseReport> {
        let (options, duration) = (self.options, super::duration(self.options));
        let transfers = Transfers::presign(network.id, load.transfers_needed(duration));
        let mut generator = Generator::connect(network, options.links, transfers, self.interrupt)?;
        let pacing =
            load.rate().map_or(Pacing::Window(options.window.unwrap_or(WINDOW)), Pacing::Rate);

        let cpu_times = || [network.cpu_time(), process::cpu_time(std::process::id())];
        let before = cpu_times();
        let offered = generator.offer(pacing, duration)?;
        let after = cpu_times();
        let mut outcome = generator.drain(&offered, options.drain)?;

        let [validator_cpu, generator_cpu] =
            [0, 1].map(|index| Some((after[index]? - before[index]?).as_secs_f64()));
        let (seconds, finalized) = (offered.elapsed.as_secs_f64(), outcome.finalized as f64);
        let (offered_rate, final_rate) = (offered.sent as f64 / seconds, finalized / seconds);
        outcome.warnings.extend(match pacing {
            Pacing::Window(_) => self.link_bound_peak(offered_rate),
            Pacing::Rate(wanted) => self.shortfall(wanted, offered_rate),
        });
        Ok(PhaseReport {
            name: load.name(),
            wanted_per_second: load.rate(),
            offered_per_second: offered_rate,
            final_per_second: final_rate,
            percent_of_peak: load.peak().map_or(100.0, |peak| 100.0 * final_rate / peak),
            final_per_validator_cpu_second: validator_cpu
                .map(|cpu| finalized * options.validators as f64 / cpu),
            validator_cores: validator_cpu.map(|cpu| cpu / seconds),
            generator_cores: generator_cpu.map(|cpu| cpu / seconds),
            largest_rss_bytes: network.peak_rss_bytes(),
            not_sent: offered.not_sent,
            transfers: outcome.transfers,
            player: outcome.player,
            warnings: outcome.warnings,
        })
    }

    /// Returns a warning if the links' rate limit, not the network, may have set the peak.
    fn link_bound_peak(&self, offered: f64) -> Option<String> {
        let links = self.options.links * self.options.validators;
        let limit = links as f64 * SUBMISSIONS_PER_SECOND as f64;
        (offered >= REACHED_SHARE * limit).then(|| {
            format!("the links allow only {limit} submissions a second; the peak may be higher")
        })
    }

    /// Returns a warning if the offered rate fell short of the wanted one.
    fn shortfall(&self, wanted: f64, offered: f64) -> Option<String> {
        let per_validator = wanted / self.options.validators as f64;
        let needed = (per_validator / SUBMISSIONS_PER_SECOND as f64).ceil() as usize;
        let warning =
            format!("offered {offered:.0} of the wanted {wanted:.0} submissions a second");
        if needed > self.options.links {
            let links = self.options.links;
            return Some(format!(
                "{warning}, which need {needed} links per validator, not {links}"
            ));
        }
        (offered < REACHED_SHARE * wanted).then_some(warning)
    }
}

impl Load {
    fn name(self) -> String {
        match self {
            Self::Peak => "peak".into(),
            Self::Open { factor, .. } => format!("{factor}x"),
        }
    }

    const fn peak(self) -> Option<f64> {
        match self {
            Self::Peak => None,
            Self::Open { peak, .. } => Some(peak),
        }
    }

    const fn rate(self) -> Option<f64> {
        match self {
            Self::Peak => None,
            Self::Open { factor, peak } => Some(factor * peak),
        }
    }

    /// Estimates the number of distinct transfers. Under overload most submissions are retries.
    fn transfers_needed(self, duration: Duration) -> usize {
        let count = |rate: f64| (rate * duration.as_secs_f64()) as usize;
        match self {
            Self::Peak => count(ASSUMED_PEAK),
            // Accounts on links with fewer accounts get more turns than the average.
            Self::Open { factor, peak } => {
                count(1.25 * factor * peak).min(count(1.5 * peak) + BACKLOG)
            }
        }
    }
}
