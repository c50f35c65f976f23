//! How much of its peak throughput does a network keep under overload? Does memory stay bounded,
//! can another player still bet, and does every accepted transaction get a result?
//!
//! The benchmark starts `bitcraps node` processes on loopback and loads them over light-client
//! links: first in a closed loop to find the peak, then in open loops at multiples of it.
//! `README.md` describes the method, and `--help` the options.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a benchmark prints its results")]

mod api;
mod blocks;
mod generator;
mod link;
mod network;
mod options;
mod phase;
mod player;
mod process;
mod report;
mod transfers;
mod wallet;

use std::process::ExitCode;

use anyhow::{Result, ensure};

use options::Options;
use phase::{Load, Runner};
use report::Report;

fn main() -> ExitCode {
    run().unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::from(2)
    })
}

fn run() -> Result<ExitCode> {
    process::exec_if_launcher()?;
    let Some(options) = Options::parse()? else {
        print!("{}", options::HELP);
        return Ok(ExitCode::SUCCESS);
    };
    let runner = Runner::new(&options)?;
    let mut phases = vec![runner.run(Load::Peak)?];
    let peak = phases[0].final_per_second;
    ensure!(peak > 0.0, "no transaction became final in the peak phase");
    for &factor in &options.factors {
        phases.push(runner.run(Load::Open { factor, peak })?);
    }

    let report = Report::new(&options, runner.cpus().cloned(), phases);
    if options.json {
        println!("{}", serde_json::to_string_pretty(&report)?);
    } else {
        print!("{report}");
    }
    let failed = options.check && !report.meets_targets();
    Ok(if failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
}
