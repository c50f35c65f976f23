//! How much does a transaction cost a validator, compared with one signature check and with a write
//! to etcd? Does that depend on the size of a table or of the state? How soon is a bet final, from
//! an idle network to an overloaded one?
//!
//! The benchmark starts `bitcraps node` processes on loopback and loads them over light-client
//! links. `--help` lists the parts and options. `.ci/long load` runs the default parts and
//! `.ci/long soak` runs `night`, both with the `dist` profile.
//!
//! Each part starts a new network with default settings and journals in `TMPDIR`, which should be
//! on a disk. The generator sends presigned transactions from 1,000 accounts.
//!
//! * CPU time is that of the average validator: all threads, kernel included, until its history has
//!   indexed the last block. It has a resolution of 10 ms, and is divided by the final
//!   transactions.
//! * Latency is wall-clock time from when a request was due until it is reported final. Open loops
//!   add up to 2 ms of timer granularity.
//! * A target that cannot be measured does not fail `--check`. Those for `--baseline` assume a
//!   release build of 0.2.0 (`git archive d3dbe0b9`).
//!
//! To profile, run the executable that `cargo bench --no-run` names. Each phase prints `measuring
//! PHASE pids A,B,C,D` and `measured PHASE` to standard error.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a benchmark prints its results")]

mod accounts;
mod api;
mod child;
mod client;
mod counts;
mod curve;
mod etcd;
mod fresh;
mod link;
mod lone;
mod meter;
mod network;
mod night;
mod operations;
mod options;
mod overload;
mod plot;
mod process;
mod report;
mod saturation;
mod signature;
mod simulate;
mod tally;
mod wallet;

use std::process::ExitCode;

use anyhow::Result;

use options::{Options, Part};
use process::Interrupt;
use report::Report;

/// The context of every part.
struct Bench {
    options: Options,
    interrupt: Interrupt,
}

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
    let bench = Bench { options, interrupt: Interrupt::register()? };
    let (options, mut report) = (&bench.options, Report::default());
    for (index, &part) in options.parts.iter().enumerate() {
        eprintln!("[{}/{}] {}", index + 1, options.parts.len(), part.name());
        match run_part(&bench, part, &mut report) {
            Ok(text) if !options.json => println!("{}\n{text}", part.name()),
            Ok(_) => {}
            Err(error) => {
                bench.interrupt.check()?;
                // The other parts' results are still worth having.
                eprintln!("error: {}: {error:#}", part.name());
                report.add_error(part, &error);
            }
        }
    }
    if options.json {
        println!("{}", serde_json::to_string_pretty(&report)?);
    } else {
        print!("{report}");
    }
    Ok(report.exit_code(options.check))
}

/// Runs a part, adds its results to the report, and returns them as text.
fn run_part(bench: &Bench, part: Part, report: &mut Report) -> Result<String> {
    let section = match part {
        Part::Signature => signature::run(),
        Part::Transfers => saturation::transfers(bench)?,
        Part::Bets => saturation::bets(bench)?,
        Part::Crowded => saturation::crowded(bench)?,
        Part::Accounts => accounts::run(bench)?,
        Part::Lone => lone::run(bench)?,
        Part::Fresh => fresh::run(bench)?,
        Part::Simulate => simulate::run(bench)?,
        Part::Etcd => etcd::run(bench)?,
        Part::Curve => curve::run(bench)?,
        Part::Night => night::run(bench)?,
        Part::Overload => return Ok(report.add_overload(overload::run(bench)?)),
    };
    Ok(report.add(part, section))
}
