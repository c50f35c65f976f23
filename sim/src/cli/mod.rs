//! The commands of `bitcraps-sim`, their options and exit codes.

mod attack;
mod canaries;
mod components;
mod determinism;
mod files;
mod flags;
mod help;
mod junit;
mod merge;
mod nights;
mod print;
mod progress;
mod resources;
mod results;
mod rounding;
mod run;
mod saved;
mod shards;
mod signals;
mod summary;
mod swarm;
mod sweep;
mod threads;
#[cfg(windows)]
mod windows;

use std::error::Error as _;
use std::io::{self, Write as _};
use std::path::PathBuf;

use anyhow::{Context as _, anyhow};
use clap::error::ContextKind;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use flags::seeds;
use junit::Junit;

/// The command line.
#[derive(Debug, Parser)]
#[command(name = "bitcraps-sim", version)]
pub(crate) struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run one network, described by options or a scenario file
    Run(Box<run::Run>),
    /// Run many seeds; each draws its own network unless --profile, --scenario or --config is given
    Swarm(Box<swarm::Swarm>),
    /// Vary one parameter; write time to finality, time to dice and traffic as CSV and SVG
    Sweep(Box<sweep::Sweep>),
    /// Replay a saved run
    Replay(saved::Replay),
    /// Minimise a failed run while the same check still fails
    Shrink(saved::Shrink),
    /// Render a saved run as an HTML page
    Show(saved::Show),
    /// Show the first event in which two traces differ
    Diff {
        /// First trace
        one: PathBuf,
        /// Second trace
        other: PathBuf,
    },
    /// Run each seed in two processes and compare the digests
    CheckDeterminism {
        /// Seeds to run, as FIRST..LAST (inclusive)
        #[arg(long, value_parser = seeds, default_value = "1..20")]
        seeds: (u64, u64),
        /// Another build of this program, such as a debug build, that also runs each seed twice
        #[arg(long, value_name = "PROGRAM")]
        other: Option<PathBuf>,
        /// Instead, run each seed with `--scheduler windows` on each of these numbers of threads,
        /// such as 1,2,8
        #[arg(long, value_name = "N,N", value_delimiter = ',', conflicts_with = "other")]
        threads: Vec<std::num::NonZeroU8>,
        #[command(flatten)]
        junit: Junit,
        /// Additional options for `run`; --draw and --seed are already set
        #[arg(last = true)]
        flags: Vec<String>,
    },
    /// Inject deliberate flaws into the core, one per run, and verify that the checks catch each
    Canary {
        /// Run only this canary
        name: Option<String>,
        /// Also shrink each run that caught a canary to at most 20 decisions, and replay it
        #[arg(long)]
        shrink: bool,
        /// Save the runs that caught a canary to this directory
        #[arg(long, value_name = "DIRECTORY")]
        keep: Option<PathBuf>,
        /// Number of canaries to run in parallel
        #[arg(long, default_value_t = 1)]
        jobs: usize,
        /// Print JSON, one line per canary
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        junit: Junit,
    },
    /// Run two nodes with one validator's key, for every pattern of which peers each reaches
    Twins {
        /// Number of validators
        #[arg(long, default_value_t = 4)]
        nodes: u16,
        /// Number of views in which the twins may reach different peers
        #[arg(long, default_value_t = 5)]
        rounds: u32,
        /// Maximum number of scenarios; a sample is taken if there are more
        #[arg(long, default_value_t = 1_000)]
        max: usize,
        /// Random seed for links, disks and players
        #[arg(long, default_value_t = 1)]
        seed: u64,
        /// Rules version with which the network starts [default: the newest]
        #[arg(long, value_name = "VERSION", conflicts_with = "consensus")]
        rules: Option<u32>,
        /// Run the consensus machines alone, without mesh and chain: ten times as fast
        #[arg(long, conflicts_with = "keep")]
        consensus: bool,
        /// File to save the first failure to
        #[arg(long, value_name = "FILE")]
        keep: Option<PathBuf>,
        #[command(flatten)]
        junit: Junit,
    },
    /// Play whole tournaments, with crashes, restores, absent guests and a lying host
    Nights(nights::Nights),
    /// Test single parts of the core against their documented rules, without a network
    Components(components::Components),
    /// List the strategies of hostile validators
    Strategies,
    /// Combine the reports of shards and swarms, and check that none is missing
    Merge(merge::Merge),
}

/// Prints why a command could not be run.
pub(crate) fn print_error(error: &anyhow::Error) {
    // Write errors are ignored: standard error may be closed.
    let _ = writeln!(io::stderr(), "bitcraps-sim: {error:#}");
}

fn print_warning(text: &str) {
    // Write errors are ignored: standard error may be closed.
    let _ = writeln!(io::stderr(), "bitcraps-sim: warning: {text}");
}

impl Cli {
    /// Parses the arguments. Exits after printing the help, or an error that is not about a value.
    pub(crate) fn read() -> anyhow::Result<Self> {
        let matches = help::arrange(Self::command()).try_get_matches();
        matches.and_then(|matches| Self::from_arg_matches(&matches)).map_err(|error| {
            let context = |kind| error.get(kind).map(ToString::to_string);
            match (
                context(ContextKind::InvalidArg),
                context(ContextKind::InvalidValue),
                error.source(),
            ) {
                (Some(option), Some(value), Some(cause)) => {
                    anyhow!("invalid value '{value}' for '{option}': {cause}")
                }
                _ => error.exit(),
            }
        })
    }

    /// Runs the command and returns its exit code.
    pub(crate) fn run(self) -> anyhow::Result<u8> {
        bitcraps_sim::run::quiet_panics();
        signals::handle_as_first_process().context("cannot handle signals")?;
        match self.command {
            Command::Run(command) => command.run(),
            Command::Swarm(command) => command.run(),
            Command::Sweep(command) => command.run(),
            Command::Replay(command) => command.run(),
            Command::Shrink(command) => command.run(),
            Command::Show(command) => command.run(),
            Command::Diff { one, other } => determinism::diff(&one, &other),
            Command::CheckDeterminism { seeds, other, threads, junit, flags } => {
                files::check(other.as_deref(), &[junit.path()])?;
                determinism::check(seeds, other.as_deref(), &threads, &flags, &junit)
            }
            Command::Canary { name, shrink, keep, jobs, json, junit } => {
                files::check(None, &[junit.path()])?;
                files::check_directory(keep.as_deref())?;
                canaries::hunt(name.as_deref(), shrink, keep.as_deref(), jobs, json, &junit)
            }
            Command::Twins { nodes, rounds, max, seed, consensus: true, junit, .. } => {
                files::check(None, &[junit.path()])?;
                attack::bare_twins(nodes, rounds, max, seed, &junit)
            }
            Command::Twins { nodes, rounds, max, seed, rules, keep, junit, .. } => {
                files::check(None, &[keep.as_deref(), junit.path()])?;
                attack::twins(nodes, rounds, max, seed, rules, keep, &junit)
            }
            Command::Nights(command) => command.run(),
            Command::Components(command) => command.run(),
            Command::Strategies => attack::strategies(),
            Command::Merge(command) => command.run(),
        }
    }
}

fn print_version() -> anyhow::Result<()> {
    print_line(&format!("version: {}", bitcraps_sim::VERSION))
}

fn print_line(text: &str) -> anyhow::Result<()> {
    match writeln!(io::stdout().lock(), "{}", text.trim_end()) {
        // The reader, such as `head`, has closed the pipe.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        result => Ok(result?),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    #[test]
    fn the_options_are_consistent() {
        super::help::arrange(super::Cli::command()).debug_assert();
    }
}
