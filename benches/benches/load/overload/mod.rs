//! How much of its peak throughput does a network keep under overload? Does memory stay bounded,
//! can another player still bet, and does every accepted transaction get a result?
//!
//! The load is first a closed loop to find the peak, then open loops at multiples of it. Each
//! phase lasts 20 s by default.
//!
//! Retries count as offered load. A link sends at most 100 submissions a second, a node's limit;
//! the rest are reported as not sent. Another player, with 1,000 chips and its own link, bets twice
//! a second. Clients do not poll, so a transaction that a node loses is counted.
//!
//! `--check` requires 80 % of the peak in every phase, every bet final within 2 s, and no
//! transaction unanswered or without a response.

mod blocks;
mod generator;
mod phase;
mod player;
mod report;
mod transfers;

use std::time::Duration;

use anyhow::{Result, ensure};

use crate::Bench;
use crate::options::Options;
use phase::{Load, Runner};
pub(crate) use report::Report;

const PHASE: Duration = Duration::from_secs(20);

pub(crate) fn run(Bench { options, interrupt }: &Bench) -> Result<Report> {
    let runner = Runner::new(options, interrupt)?;
    let mut phases = vec![runner.run(Load::Peak)?];
    let peak = phases[0].final_per_second;
    ensure!(peak > 0.0, "no transaction became final in the peak phase");
    for &factor in &options.factors {
        phases.push(runner.run(Load::Open { factor, peak })?);
    }
    Ok(Report::new(options, runner.cpus().cloned(), phases))
}

fn duration(options: &Options) -> Duration {
    options.duration.unwrap_or(PHASE)
}
