//! Command-line options.

use std::env;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::mesh;
use lexopt::Arg::{Long, Short, Value};
use lexopt::{Parser, ValueExt as _};

pub(crate) const HELP: &str = "\
Measures networks of validator processes, and prints each figure beside its target.

Usage: cargo bench -p bitcraps-benches --bench load -- [PART]... [OPTIONS]

Parts, in the order in which they run [default: all but night]:
  signature   the bare signature check
  transfers   CPU time per transfer at saturation
  bets        CPU time per bet at saturation, at 125 tables of 8 players
  crowded     a bet beside 20 others, and beside 640
  accounts    the node thread's longest turn, with many accounts and snapshots
  lone        a lone bet on an idle network
  fresh       a fresh read beside a lone bet, and 100 at once
  simulate    `bitcraps hand simulate`
  etcd        writes to an etcd cluster of the same size
  curve       latency against offered load, for BitCraps and etcd
  night       ten minutes of play at many tables
  overload    the peak throughput, and multiples of it

Options (cargo resolves relative paths from benches/):
  --program PATH   the bitcraps program [default: the release build in the target directory]
  --baseline PATH  an older bitcraps program, with which lone and simulate are compared
  --compare        also run transfers and bets on the baseline
  --etcd PATH      the etcd program [default: etcd in PATH]
  --seconds N      duration of each phase [default: 6; overload: 20; night: 600]
  --validators N   validator processes, and etcd members [default: 4]
  --links N        light-client links per validator [default: 48]
  --window N       transactions in flight at saturation [default: 1000]
  --accounts N     accounts: their number [default: 100000]
  --tables N       night: tables, of 20 players each [default: 500]
  --out DIR        curve: where to write latency.svg and latency.csv [default: beside this program]
  --factors A,B    overload: offered load, as multiples of the peak [default: 2,10]
  --drain N        overload: seconds to wait for outstanding transactions [default: 90]
  --no-pin         overload: do not pin the validators and the generator to separate CPUs
  --json           print JSON instead of tables
  --check          exit with 1 if a target is missed

Progress goes to standard error. The exit code is 2 if a part could not be run.
";

/// The default duration of a phase.
const PHASE: Duration = Duration::from_secs(6);

/// The longest phase. The other player of `overload` has chips for 500 s.
const MAX_SECONDS: u64 = 300;
const MAX_NIGHT_SECONDS: u64 = 3600;

/// A measurement that can be selected, in running order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    Signature,
    Transfers,
    Bets,
    Crowded,
    Accounts,
    Lone,
    Fresh,
    Simulate,
    Etcd,
    Curve,
    Night,
    /// Last, because it pins the benchmark's thread to a CPU.
    Overload,
}

impl Part {
    const ALL: [Self; 12] = [
        Self::Signature,
        Self::Transfers,
        Self::Bets,
        Self::Crowded,
        Self::Accounts,
        Self::Lone,
        Self::Fresh,
        Self::Simulate,
        Self::Etcd,
        Self::Curve,
        Self::Night,
        Self::Overload,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Signature => "signature",
            Self::Transfers => "transfers",
            Self::Bets => "bets",
            Self::Crowded => "crowded",
            Self::Accounts => "accounts",
            Self::Lone => "lone",
            Self::Fresh => "fresh",
            Self::Simulate => "simulate",
            Self::Etcd => "etcd",
            Self::Curve => "curve",
            Self::Night => "night",
            Self::Overload => "overload",
        }
    }

    fn named(name: &str) -> Result<Self> {
        Self::ALL.into_iter().find(|part| part.name() == name).with_context(|| {
            format!("unknown part `{name}`; the parts are {}", Self::ALL.map(Self::name).join(", "))
        })
    }
}

/// The settings of a run. [`HELP`] describes them.
pub(crate) struct Options {
    pub(crate) parts: SortedSet<Part>,
    pub(crate) program: PathBuf,
    pub(crate) baseline: Option<PathBuf>,
    pub(crate) compare: bool,
    pub(crate) etcd: Option<PathBuf>,
    pub(crate) accounts: usize,
    pub(crate) tables: usize,
    pub(crate) out: PathBuf,
    pub(crate) validators: usize,
    pub(crate) links: usize,
    pub(crate) window: Option<usize>,
    pub(crate) factors: Vec<f64>,
    pub(crate) duration: Option<Duration>,
    pub(crate) drain: Duration,
    pub(crate) pin: bool,
    pub(crate) json: bool,
    pub(crate) check: bool,
}

impl Options {
    /// Parses the arguments of this process. Returns `None` if they ask for help.
    pub(crate) fn parse() -> Result<Option<Self>> {
        let benchmark = env::current_exe().context("cannot locate the benchmark")?;
        let ancestor = |levels| benchmark.ancestors().nth(levels).unwrap_or(&benchmark);
        let mut options = Self {
            parts: SortedSet::new(),
            // Cargo builds benchmarks in `release/build/PACKAGE/HASH/out`, and programs in `release`.
            program: ancestor(5).join("bitcraps"),
            baseline: None,
            compare: false,
            etcd: find_in_path("etcd"),
            accounts: 100_000,
            tables: 500,
            out: ancestor(1).into(),
            validators: 4,
            links: 48,
            window: None,
            factors: vec![2.0, 10.0],
            duration: None,
            drain: Duration::from_secs(90),
            pin: true,
            json: false,
            check: false,
        };
        let mut parser = Parser::from_env();
        while let Some(argument) = parser.next()? {
            match argument {
                Value(name) => _ = options.parts.insert(Part::named(&name.string()?)?),
                Long("baseline") => options.baseline = Some(parser.value()?.into()),
                Long("compare") => options.compare = true,
                Long("etcd") => options.etcd = Some(parser.value()?.into()),
                Long("out") => options.out = parser.value()?.into(),
                Long("accounts") => {
                    options.accounts = number("accounts", &value(&mut parser)?, 1000..=1_000_000)?;
                }
                Long("tables") => {
                    options.tables = number("tables", &value(&mut parser)?, 1..=4000)?
                }
                Long("program") => options.program = parser.value()?.into(),
                Long("validators") => {
                    options.validators = number("validators", &value(&mut parser)?, 1..=16)?;
                }
                Long("links") => options.links = number("links", &value(&mut parser)?, 1..=63)?,
                Long("window") => {
                    options.window = Some(number("window", &value(&mut parser)?, 1..=50_000)?);
                }
                Long("factors") => {
                    let list = value(&mut parser)?;
                    let factors = list.split(',').map(|it| number("factors", it, 1.0..=100.0));
                    options.factors = factors.collect::<Result<_>>()?;
                }
                Long("seconds") => options.duration = Some(seconds("seconds", &mut parser)?),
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
        if options.parts.is_empty() {
            options.parts.extend(Part::ALL.into_iter().filter(|part| *part != Part::Night));
        }
        options.validate()?;
        Ok(Some(options))
    }

    /// The duration of a phase, for parts without a default of their own.
    pub(crate) fn phase(&self) -> Duration {
        self.duration.unwrap_or(PHASE)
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
            self.phase().as_secs() <= MAX_SECONDS || self.parts.iter().eq([&Part::Night]),
            "--seconds must be at most {MAX_SECONDS}, unless night is the only part"
        );
        ensure!(!self.compare || self.baseline.is_some(), "--compare needs --baseline PATH");
        for (option, path) in [("baseline", &self.baseline), ("etcd", &self.etcd)] {
            let Some(path) = path else { continue };
            ensure!(path.is_file(), "--{option}: {} does not exist", path.display());
        }
        ensure!(
            self.program.is_file(),
            "{} does not exist. Build it with `cargo build --release -p bitcraps-tokio`, or pass \
             --program PATH",
            self.program.display()
        );
        Ok(())
    }
}

fn find_in_path(program: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?).map(|dir| dir.join(program)).find(|it| it.is_file())
}

fn value(parser: &mut Parser) -> Result<String> {
    Ok(parser.value()?.string()?)
}

fn seconds(option: &str, parser: &mut Parser) -> Result<Duration> {
    number(option, &value(parser)?, 1..=MAX_NIGHT_SECONDS).map(Duration::from_secs)
}

fn number<T>(option: &str, text: &str, range: RangeInclusive<T>) -> Result<T>
where
    T: FromStr + PartialOrd + Display,
{
    text.parse().ok().filter(|number| range.contains(number)).with_context(|| {
        format!("--{option} takes numbers from {} to {}, not `{text}`", range.start(), range.end())
    })
}
