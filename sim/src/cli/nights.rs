//! The command `nights`.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::sync::Mutex;

use anyhow::ensure;
use bitcraps_sim::canary;
use bitcraps_sim::checks::Check;
use bitcraps_sim::nights::{self, GOALS, GameReport};
use bitcraps_sim::scenario::suggest_flaw;
use clap::Args;

use super::flags::seeds;
use super::junit::{Case, Junit};
use super::{files, print_line};

/// The number of games from which every goal must be reached.
const GAMES_FOR_GOALS: usize = 400;

#[derive(Debug, Args)]
pub(super) struct Nights {
    /// Seeds to run, as FIRST..LAST (inclusive)
    #[arg(long, value_parser = seeds, default_value = "1..20")]
    seeds: (u64, u64),
    /// Number of games to run in parallel
    #[arg(long, default_value = "1")]
    jobs: NonZeroUsize,
    /// Inject the flaw of this canary
    #[arg(long, value_name = "NAME")]
    flaw: Vec<String>,
    /// Print each game's plan, incidents and signed records
    #[arg(long)]
    details: bool,
    #[command(flatten)]
    junit: Junit,
}

impl Nights {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        for name in &self.flaw {
            ensure!(
                canary::flaw(name).is_some(),
                "there is no flaw {name:?}: {}",
                suggest_flaw(name)
            );
        }
        files::check(None, &[self.junit.path()])?;
        self.junit.begin("nights")?;
        let reports = self.play()?;
        let mut counters = BTreeMap::from_iter(GOALS.iter().map(|goal| (*goal, 0)));
        for (name, count) in reports.values().flat_map(|report| &report.counters) {
            *counters.entry(name).or_default() += count;
        }
        for (name, count) in &counters {
            print_line(&format!("{count:>7}  {name}"))?;
        }
        let cases = reports.values().map(|GameReport { seed, violation, .. }| match violation {
            Some(violation) => Case::failed(format!("seed {seed}"), violation.check, violation),
            None => Case::passed(format!("seed {seed}")),
        });
        let mut cases = Vec::from_iter(cases);
        let missed = Vec::from_iter(GOALS.iter().filter(|goal| counters[**goal] == 0).copied());
        let gap = if counters.get(nights::LOST) == Some(&(reports.len() as u64)) {
            Some("INCOMPLETE: every tournament was lost, so no result was checked".to_owned())
        } else if reports.len() >= GAMES_FOR_GOALS && !missed.is_empty() {
            Some(format!("INCOMPLETE: never reached: {}", missed.join(", ")))
        } else {
            None
        };
        cases.extend(gap.iter().map(|gap| Case::failed("coverage", "incomplete", gap)));
        self.junit.write_cases("nights", cases)?;
        let failed =
            Vec::from_iter(reports.values().filter_map(|report| report.violation.as_ref()));
        super::print_version()?;
        print_line(&format!("{} of {} games passed", reports.len() - failed.len(), reports.len()))?;
        if let Some(violation) = failed.first() {
            return Ok(violation.check.exit_code());
        }
        let Some(gap) = gap else { return Ok(0) };
        print_line(&gap)?;
        Ok(Check::Vacuous.exit_code())
    }

    /// Plays the games, and prints each failure at once. Returns the reports by seed.
    fn play(&self) -> anyhow::Result<BTreeMap<u64, GameReport>> {
        let seeds = Mutex::new(self.seeds.0..=self.seeds.1);
        let next = || seeds.lock().expect("nobody panics with it").next();
        let work = || {
            let reports = std::iter::from_fn(next).map(|seed| {
                let mut report = nights::play(seed, &self.flaw);
                self.print(&mut report).map(|()| (seed, report))
            });
            reports.collect::<anyhow::Result<Vec<_>>>()
        };
        std::thread::scope(|scope| {
            let workers = Vec::from_iter((0..self.jobs.get()).map(|_| scope.spawn(work)));
            let mut reports = BTreeMap::new();
            for worker in workers {
                reports.extend(worker.join().expect("a game's panic is a violation")?);
            }
            Ok(reports)
        })
    }

    /// Prints what is wanted of a game, and drops its log.
    fn print(&self, report: &mut GameReport) -> anyhow::Result<()> {
        let log = std::mem::take(&mut report.log);
        if self.details {
            print_line(&log.join("\n"))?;
        }
        let Some(violation) = &report.violation else { return Ok(()) };
        let flaws = String::from_iter(self.flaw.iter().map(|name| format!(" --flaw {name}")));
        let seed = report.seed;
        print_line(&format!(
            "seed {seed}: {violation}\n  bitcraps-sim nights --seeds {seed}..{seed}{flaws} --details"
        ))
    }
}
