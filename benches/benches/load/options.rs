//! Command-line options.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bitcraps_protocol::mesh;
use lexopt::Arg::{Long, Short};
use lexopt::{Parser, ValueExt as _};

pub(crate) const HELP: &str = "\
Measures a network of validator processes at its peak throughput and under overload.

Usage: cargo bench -p bitcraps-benches --bench load -- [OPTIONS]

  --program PATH   the bitcraps program; cargo resolves a relative path from benches/
                   [default: the release build in the target directory]
  --validators N   validator processes [default: 4]
  --links N        light-client links per validator [default: 48]
  --window N       transactions in flight in the peak phase [default: 1000]
  --factors A,B    offered load of the other phases, as multiples of the peak [default: 2,10]
  --seconds N      duration of each phase [default: 20]
  --drain N        seconds to wait for outstanding transactions after a phase [default: 90]
  --no-pin         do not pin the validators and the generator to separate CPUs
  --json           print JSON instead of a table
  --check          exit with 1 if a target is missed
";

/// The settings of a run. [`HELP`] describes them.
pub(crate) struct Options {
    pub(crate) program: PathBuf,
    pub(crate) validators: usize,
    pub(crate) links: usize,
    pub(crate) window: usize,
    pub(crate) factors: Vec<f64>,
    pub(crate) duration: Duration,
    pub(crate) drain: Duration,
    pub(crate) pin: bool,
    pub(crate) json: bool,
    pub(crate) check: bool,
}

impl Options {
    /// Parses the arguments of this process. Returns `None` if they ask for help.
    pub(crate) fn parse() -> Result<Option<Self>> {
        let mut options = Self {
            program: default_program()?,
            validators: 4,
            links: 48,
            window: 1000,
            factors: vec![2.0, 10.0],
            duration: Duration::from_secs(20),
            drain: Duration::from_secs(90),
            pin: true,
            json: false,
            check: false,
        };
        let mut parser = Parser::from_env();
        while let Some(argument) = parser.next()? {
            match argument {
                Long("program") => options.program = parser.value()?.into(),
                Long("validators") => {
                    options.validators = number("validators", &value(&mut parser)?, 1..=16)?;
                }
                Long("links") => options.links = number("links", &value(&mut parser)?, 1..=63)?,
                Long("window") => {
                    options.window = number("window", &value(&mut parser)?, 1..=50_000)?;
                }
                Long("factors") => {
                    let list = value(&mut parser)?;
                    let factors = list.split(',').map(|it| number("factors", it, 1.0..=100.0));
                    options.factors = factors.collect::<Result<_>>()?;
                }
                // The other player's chips last for 500 s.
                Long("seconds") => options.duration = seconds("seconds", &mut parser)?,
                Long("drain") => options.drain = seconds("drain", &mut parser)?,
                Long("no-pin") => options.pin = false,
                Long("json") => options.json = true,
                Long("check") => options.check = true,
                Long("help") | Short('h') => return Ok(None),
                // Added by `cargo bench`.
                Long("bench") => {}
                _ => return Err(argument.unexpected().into()),
            }
        }
        options.validate()?;
        Ok(Some(options))
    }

    fn validate(&self) -> Result<()> {
        // A validator also has links to the other validators and to the other player.
        let most = mesh::Config::default().links - self.validators;
        ensure!(
            self.links <= most,
            "--links must be at most {most} with {} validators",
            self.validators
        );
        ensure!(
            self.program.is_file(),
            "{} does not exist. Build it with `cargo build --release -p bitcraps-tokio`, or pass \
             --program PATH",
            self.program.display()
        );
        Ok(())
    }
}

/// Cargo builds benchmarks in `release/deps`, and programs in `release`.
fn default_program() -> Result<PathBuf> {
    let benchmark = std::env::current_exe().context("cannot locate the benchmark")?;
    Ok(benchmark.ancestors().nth(2).unwrap_or(&benchmark).join("bitcraps"))
}

fn value(parser: &mut Parser) -> Result<String> {
    Ok(parser.value()?.string()?)
}

fn seconds(option: &str, parser: &mut Parser) -> Result<Duration> {
    number(option, &value(parser)?, 1..=300).map(Duration::from_secs)
}

fn number<T>(option: &str, text: &str, range: RangeInclusive<T>) -> Result<T>
where
    T: FromStr + PartialOrd + Display,
{
    text.parse().ok().filter(|number| range.contains(number)).with_context(|| {
        format!("--{option} takes numbers from {} to {}, not `{text}`", range.start(), range.end())
    })
}
