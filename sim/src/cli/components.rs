//! The command `components`.

use std::num::NonZeroUsize;
use std::time::Instant;

use anyhow::{bail, ensure};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_sim::canary::{self, CANARIES};
use bitcraps_sim::checks::Violation;
use bitcraps_sim::isolated::{Suite, Test};
use bitcraps_sim::scenario::suggest_flaw;
use bitcraps_sim::swarm::in_parallel;
use clap::Args;
use serde::Serialize;

use super::flags::seeds;
use super::junit::{Case, Junit};
use super::{files, print_line};

#[derive(Debug, Args)]
pub(super) struct Components {
    /// Seeds with which to run each test, as FIRST..LAST (inclusive)
    #[arg(long, value_parser = seeds, default_value = "1..2")]
    seeds: (u64, u64),
    /// Number of tests to run in parallel
    #[arg(long, default_value = "1")]
    jobs: NonZeroUsize,
    /// Run only the tests of this suite
    #[arg(long, ignore_case = true)]
    suite: Option<Suite>,
    /// Run only the test with this name; may be repeated
    #[arg(long, value_name = "NAME")]
    test: Vec<String>,
    /// Inject the flaw of this canary, and run only the tests that take it
    #[arg(long, value_name = "NAME")]
    flaw: Vec<String>,
    /// Print the suite and the name of each test, instead of running it
    #[arg(long, conflicts_with_all = ["seeds", "json", "junit"])]
    list: bool,
    /// Print JSON, one line per test and seed
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    junit: Junit,
}

/// The result of one test with one seed.
#[derive(Serialize)]
struct Report {
    version: &'static str,
    suite: Suite,
    test: &'static str,
    seed: u64,
    real_us: u64,
    violation: Option<Violation>,
    /// The command that repeats it.
    command: String,
}

impl Components {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        let tests = self.select()?;
        if self.list {
            let line = |test: &Test| format!("{:<12} {}", test.suite().name(), test.name);
            return print_line(&Vec::from_iter(tests.iter().map(line)).join("\n")).map(|()| 0);
        }
        files::check(None, &[self.junit.path()])?;
        self.junit.begin("components")?;

        let (first, last) = self.seeds;
        let runs = (first..=last).flat_map(|seed| tests.iter().map(move |test| (*test, seed)));
        let (mut count, mut failed, mut cases) = (0, SortedMap::new(), SortedMap::new());
        let work = |(test, seed)| self.report(test, seed);
        in_parallel(self.jobs.get(), runs, work, |report| {
            let order = (report.seed, report.suite, report.test);
            count += 1;
            failed.extend(report.violation.as_ref().map(|violation| (order, violation.check)));
            if self.junit.path().is_some() {
                cases.insert(order, report.case());
            }
            if self.json {
                return print_line(&serde_json::to_string(&report)?);
            }
            report.failure().map_or(Ok(()), |text| print_line(&text))
        })?;

        self.junit.write_cases("components", cases.into_values().collect())?;
        if !self.json {
            super::print_version()?;
            let passed = count - failed.len();
            print_line(&format!("seeds {first}..{last}: {passed} of {count} tests passed"))?;
        }
        Ok(failed.values().next().map_or(0, |check| check.exit_code()))
    }

    /// Returns the tests that the options select. There is at least one.
    fn select(&self) -> anyhow::Result<Vec<Test>> {
        let is_in_suite = |test: &Test| self.suite.is_none_or(|suite| test.suite() == suite);
        let mut tests = Vec::from_iter(Test::all().filter(is_in_suite));
        let has_name = |test: &Test, name: &str| test.name.eq_ignore_ascii_case(name.trim());
        for name in &self.test {
            let place = self.suite.map(|suite| format!(" in the suite {}", suite.name()));
            ensure!(
                tests.iter().any(|test| has_name(test, name)),
                "there is no test {name:?}{}: see `bitcraps-sim components --list`",
                place.unwrap_or_default()
            );
        }
        if !self.test.is_empty() {
            tests.retain(|test| self.test.iter().any(|name| has_name(test, name)));
        }
        for name in &self.flaw {
            ensure!(
                canary::flaw(name).is_some(),
                "there is no flaw {name:?}: {}",
                suggest_flaw(name)
            );
            tests.retain(|test| test.takes_flaw(name));
            if !tests.is_empty() {
                continue;
            }
            let is_taken = |name: &&str| Test::all().any(|test| test.takes_flaw(name));
            if is_taken(&name.as_str()) {
                bail!("none of the selected tests takes the flaw {name}: omit --suite and --test");
            }
            let taken = Vec::from_iter(CANARIES.iter().map(|canary| canary.name).filter(is_taken));
            bail!(
                "these tests take only the flaws {}: use `bitcraps-sim canary {name}`",
                taken.join(", ")
            );
        }
        Ok(tests)
    }

    fn report(&self, test: Test, seed: u64) -> anyhow::Result<Report> {
        let started = Instant::now();
        let violation = test.run(seed, &self.flaw).err();
        let (suite, name) = (test.suite().name(), shlex::try_quote(test.name)?);
        let flaws = String::from_iter(self.flaw.iter().map(|name| format!(" --flaw {name}")));
        Ok(Report {
            version: bitcraps_sim::VERSION,
            suite: test.suite(),
            test: test.name,
            seed,
            real_us: started.elapsed().as_micros() as u64,
            violation,
            command: format!(
                "bitcraps-sim components --suite {suite} --test {name} --seeds {seed}..{seed}{flaws}"
            ),
        })
    }
}

impl Report {
    fn failure(&self) -> Option<String> {
        let Violation { check, message, .. } = self.violation.as_ref()?;
        Some(format!("seed {}: {check}: {message}\n  {}", self.seed, self.command))
    }

    fn case(&self) -> Case {
        let name = format!("{}: {}, seed {}", self.suite.name(), self.test, self.seed);
        match self.violation.as_ref().zip(self.failure()) {
            Some((violation, text)) => Case::failed(name, violation.check, text),
            None => Case::passed(name),
        }
    }
}
