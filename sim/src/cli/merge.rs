//! The command `merge`. It sorts reports into their swarms, and judges each swarm as `swarm` would.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_sim::aims::{self, Goal};
use bitcraps_sim::checks::Check;
use bitcraps_sim::config::{RunConfig, Scheduler};
use bitcraps_sim::record::{self, Context, Record};
use bitcraps_sim::run::RunReport;
use bitcraps_sim::swarm::{self, Summary};
use bitcraps_sim::tested::Tested;
use bitcraps_sim::verdict::{Requested, Verdict};
use clap::Args;
use serde::Serialize;

use super::junit::Junit;
use super::print;
use super::results::{Results, failure_name};
use super::shards::{self, Plans, Shard};
use super::summary::{counted, listed};
use super::{files, print_line, print_warning, rounding};

#[derive(Debug, Args)]
pub(super) struct Merge {
    /// Files written by `swarm --json`
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Accept that shards or seeds are missing, such as for one shard alone or an interrupted swarm.
    /// They are still listed
    #[arg(long)]
    partial: bool,
    /// Print the summary as JSON
    #[arg(long)]
    json: bool,
    /// Also print every goal and counter, and the coverage of guards
    #[arg(long)]
    details: bool,
    #[command(flatten)]
    junit: Junit,
}

#[derive(Serialize)]
struct Json<'a> {
    #[serde(flatten)]
    summary: &'a Summary,
    verdict: Verdict,
    /// Descriptions of the runs that have no report.
    missing: Vec<&'a String>,
    goals: Vec<Goal>,
}

/// The records of one swarm.
#[derive(Default)]
struct Group<'a> {
    scenario: Option<String>,
    requested: Option<Requested>,
    files: SortedSet<&'a Path>,
    plans: Plans,
    reports: SortedMap<u64, Vec<RunReport>>,
    /// The file of each failed seed.
    failed_in: SortedMap<u64, &'a Path>,
    /// The events that `run` has already found missing.
    vacuous: SortedSet<String>,
}

/// The results of one swarm, and where they come from.
struct Assessment<'a> {
    name: String,
    results: Results,
    files: SortedSet<&'a Path>,
    failed_in: SortedMap<u64, &'a Path>,
}

impl Merge {
    pub(super) fn run(self) -> anyhow::Result<u8> {
        for file in self.files.iter().filter(|_| self.junit.path().is_some()) {
            files::check(Some(file), &[self.junit.path()])?;
        }
        self.junit.begin("merge")?;
        let mut groups = Vec::new();
        for path in &self.files {
            add_file(&mut groups, path)?;
        }
        let mut swarms: Vec<Assessment<'_>> =
            join_releases(groups).into_iter().map(Group::judge).collect();
        let has_runs = swarms.iter().any(Assessment::has_runs);
        swarms.iter_mut().for_each(|swarm| swarm.results.is_partial = self.partial && has_runs);
        let summary = total(&swarms);
        let judged = swarms.iter().filter(|swarm| swarm.is_judged());
        let verdicts = judged.map(|swarm| swarm.results.verified().verdict());
        let verdict = verdicts.max().unwrap_or(Verdict::Incomplete);
        let suite =
            |swarm: &Assessment<'_>| swarm.results.suite(&swarm.name, |seed| swarm.kept(seed));
        self.junit.write(|| swarms.iter().map(suite).collect())?;
        print_line(&match self.json {
            true => {
                let reports = || swarms.iter().flat_map(|swarm| &swarm.results.reports);
                let (tested, goals) = (Tested::of(reports()), aims::goals(reports()));
                let missing = swarms.iter().flat_map(|swarm| &swarm.results.missing).collect();
                print::json(&Json { summary: &summary, verdict, missing, goals }, &tested)?
            }
            false => text(&swarms, verdict, self.details),
        })?;
        if has_runs && swarms.iter().any(|swarm| swarm.results.lacks_runs()) {
            print_warning(
                "runs are missing: add their files, or pass --partial if they are missing on purpose",
            );
        }
        Ok(match summary.exit_code() {
            // The rolls of one swarm do not count for another.
            0 if verdict != Verdict::Passed => Check::Vacuous.exit_code(),
            code => code,
        })
    }
}

/// Adds the records of a file to their groups. An empty file is a group of its own.
fn add_file<'a>(groups: &mut Vec<Group<'a>>, path: &'a Path) -> anyhow::Result<()> {
    let records = record::read(path)?;
    if records.is_empty() {
        groups.push(Group { files: SortedSet::from([path]), ..Group::default() });
    }
    let is_old = |it: &Record| it.context.requested.is_none() && it.context.vacuous.is_none();
    if records.iter().any(is_old) {
        print_warning(&format!(
            "{} does not record its swarm's seeds and options, so missing runs and events may go \
             unnoticed: repeat the swarm with this release",
            path.display()
        ));
    }
    let guessed =
        guess_plan(records.iter().filter(|it| is_old(it)).map(|it| it.report.config.seed));
    // Only the last lines of a file know that its budget has ended.
    let mut plans = SortedMap::<(usize, Shard), u64>::new();
    for mut record in records {
        if record.context.vacuous.is_some() {
            record.context.requested.get_or_insert_with(Requested::nothing);
        }
        rounding::warn(path, &record.report.config);
        let plan = record.context.swarm.as_ref().map(shards::plan).transpose();
        let plan = plan.with_context(|| format!("{}: invalid key `swarm`", path.display()))?;
        let plan = plan.or(guessed.filter(|_| is_old(&record)));
        let index = groups.iter().position(|group| group.accepts(&record)).unwrap_or_else(|| {
            groups.push(Group::default());
            groups.len() - 1
        });
        if let Some((shard, last)) = plan {
            plans.entry((index, shard)).and_modify(|it| *it = last.min(*it)).or_insert(last);
        }
        groups[index].add(record, path);
    }
    for ((index, shard), last) in plans {
        groups[index].plans.entry(shard).and_modify(|it| *it = last.max(*it)).or_insert(last);
    }
    Ok(())
}

/// Joins the shards of one swarm that different releases ran. Their scenarios differ even for the
/// same options, because each release has its own defaults and draws.
fn join_releases(groups: Vec<Group<'_>>) -> Vec<Group<'_>> {
    let mut joined: Vec<Group<'_>> = Vec::new();
    for group in groups {
        let Some(swarm) = joined.iter_mut().find(|swarm| swarm.is_completed_by(&group)) else {
            joined.push(group);
            continue;
        };
        print_warning(&format!(
            "{} and {} are from different releases, and count as one swarm: make sure that they \
             had the same options",
            swarm.name(),
            group.name()
        ));
        swarm.files.extend(group.files);
        for (shard, last) in group.plans {
            swarm.plans.entry(shard).and_modify(|it| *it = last.max(*it)).or_insert(last);
        }
        swarm.failed_in.extend(group.failed_in);
        swarm.vacuous.extend(group.vacuous);
        swarm.reports.extend(group.reports);
    }
    joined
}

/// Recognises a shard that does not record its range by its evenly spaced seeds. Only the seeds
/// between its first two are required, because a budget may have ended the other shards earlier.
fn guess_plan(seeds: impl Iterator<Item = u64>) -> Option<(Shard, u64)> {
    let seeds = Vec::from_iter(seeds.collect::<SortedSet<u64>>());
    let &[first, second, ..] = &seeds[..] else { return None };
    let count = second - first;
    let is_even = seeds.windows(2).all(|pair| pair[1] - pair[0] == count);
    is_even.then_some((Shard { range: (first, second), count, index: first % count }, second))
}

impl<'a> Group<'a> {
    /// Without a recorded scenario, two networks for one seed show that there are two swarms.
    fn accepts(&self, Record { report, context }: &Record) -> bool {
        let scenario = context.swarm.as_ref().map(|origin| &origin.scenario);
        let same_seed = self.reports.get(&report.config.seed).and_then(|reports| reports.first());
        !self.reports.is_empty()
            && self.scenario.as_ref() == scenario
            && self.requested == context.requested
            && same_seed.is_none_or(|other| other.config == report.config)
    }

    /// Whether `other` has further seeds of the same range and network, from another release.
    fn is_completed_by(&self, other: &Self) -> bool {
        let overlaps = |one: &Shard| {
            other.plans.keys().any(|it| it.range.0 <= one.range.1 && one.range.0 <= it.range.1)
        };
        let versions = |group: &Self| Tested::of(group.reports.values().flatten()).versions;
        // Reports that were stored by 0.8.0 lack this field.
        let requested = |group: &Self| {
            group.requested.clone().map(|all| Requested { attacks_among_drawn: false, ..all })
        };
        let is_drawn = self.requested.as_ref().is_some_and(|it| it.among_drawn.is_some());
        self.scenario.is_some()
            && other.scenario.is_some()
            && requested(self) == requested(other)
            && self.plans.keys().any(overlaps)
            && !other.reports.keys().any(|seed| self.reports.contains_key(seed))
            && versions(self).is_disjoint(&versions(other))
            && (is_drawn || self.network() == other.network())
    }

    /// Returns the configuration of its runs, without the parts that their seed or release chose.
    fn network(&self) -> Option<RunConfig> {
        let mut config = self.reports.values().flatten().next()?.config.clone();
        config.seed = 0;
        config.strategies.clear();
        config.rules = config.rules.min(Some(rules::REDRAW));
        config.scheduler = Scheduler::Sequential;
        config.pauses_for_key = false;
        Some(config)
    }

    fn name(&self) -> String {
        listed(self.files.iter().map(|path| path.display()), self.files.len() as u64)
    }

    fn add(&mut self, Record { report, context }: Record, path: &'a Path) {
        let Context { requested, swarm, vacuous } = context;
        self.scenario = swarm.map(|origin| origin.scenario);
        self.requested = requested;
        self.vacuous.extend(vacuous.into_iter().flatten());
        self.files.insert(path);
        if report.violation.is_some() {
            self.failed_in.insert(report.config.seed, path);
        }
        self.reports.entry(report.config.seed).or_default().push(report);
    }

    fn judge(self) -> Assessment<'a> {
        let name = self.name();
        let Self { requested, files, plans, reports, failed_in, vacuous, .. } = self;
        let missing = match reports.is_empty() {
            true => vec![format!("{name} has no report")],
            false => shards::missing(&plans, &reports.keys().copied().collect()),
        };
        let reports: Vec<RunReport> = reports.into_values().flatten().collect();
        let requested = requested.unwrap_or_else(|| guess_requested(&reports));
        let mut results = Results::new(reports, requested, missing);
        extend_distinct(&mut results.summary.vacuous, vacuous);
        Assessment { name, results, files, failed_in }
    }
}

/// Returns what was requested of a swarm that does not record it. Its seeds may draw other networks
/// by now, so a drawn swarm is recognised by having another network for each seed.
fn guess_requested(reports: &[RunReport]) -> Requested {
    let implied = Requested::inferred(reports);
    let by_seed: SortedMap<_, _> = reports.iter().map(|it| (it.config.seed, &it.config)).collect();
    let configs: Vec<_> = by_seed.into_values().collect();
    let [first, _, ..] = configs[..] else { return implied };
    let is_drawn = configs.windows(2).all(|pair| {
        (&pair[0].link, pair[0].faults, &pair[0].workload)
            != (&pair[1].link, pair[1].faults, &pair[1].workload)
    });
    // Strategies that are not named are drawn from the seed.
    let are_named = configs.iter().all(|config| config.strategies == first.strategies);
    let strategies = if are_named { first.strategies.clone() } else { Vec::new() };
    Requested { strategies, ..if is_drawn { Requested::nothing() } else { implied } }
}

impl Assessment<'_> {
    fn has_runs(&self) -> bool {
        !self.results.reports.is_empty()
    }

    /// Whether it gets a verdict. An empty file that `--partial` accepts gets none.
    fn is_judged(&self) -> bool {
        self.has_runs() || self.results.lacks_runs()
    }

    /// Returns the file of a failed seed. Shards usually keep it beside their reports.
    fn kept(&self, seed: u64) -> PathBuf {
        let name = failure_name(seed);
        let files = self.failed_in.get(&seed).into_iter().chain(&self.files);
        let mut beside = files.map(|file| file.with_file_name(&name));
        beside.find(|path| path.exists()).unwrap_or_else(|| name.clone().into())
    }
}

/// Returns the counts of all swarms, with the findings of each. Their statistics are not pooled:
/// equal seeds throw equal dice.
fn total(swarms: &[Assessment<'_>]) -> Summary {
    if let [swarm] = swarms {
        return swarm.results.verified();
    }
    let reports = swarms.iter().flat_map(|swarm| swarm.results.reports.iter().cloned());
    let mut total = Summary {
        failures: SortedMap::new(),
        failed: SortedMap::new(),
        vacuous: Vec::new(),
        ..Summary::new(&swarm::merge_reports(reports.collect()), &Requested::nothing())
    };
    for summary in swarms.iter().map(|swarm| swarm.results.verified()) {
        for (message, seeds) in summary.failures {
            total.failures.entry(message).or_default().extend(seeds);
        }
        for (seed, check) in summary.failed {
            // The more severe failure has the lower exit code.
            let kept = total.failed.entry(seed).or_insert(check);
            *kept = std::cmp::min_by_key(*kept, check, |check| check.exit_code());
        }
        extend_distinct(&mut total.vacuous, summary.vacuous);
    }
    total
}

fn extend_distinct(list: &mut Vec<String>, items: impl IntoIterator<Item = String>) {
    for item in items {
        if !list.contains(&item) {
            list.push(item);
        }
    }
}

fn text(swarms: &[Assessment<'_>], verdict: Verdict, has_details: bool) -> String {
    let text = |swarm: &Assessment<'_>| swarm.results.text(has_details, |seed| swarm.kept(seed));
    if let [swarm] = swarms {
        return text(swarm);
    }
    let section = |swarm: &Assessment<'_>| match swarm.is_judged() {
        true => format!("== {} ==\n{}\n", swarm.name, text(swarm)),
        false => format!("MISSING: {}\n\n", swarm.results.missing.join("; ")),
    };
    let count = counted(swarms.iter().filter(|swarm| swarm.is_judged()).count() as u64, "swarm");
    let sections: String = swarms.iter().map(section).collect();
    format!("{sections}{verdict}: the worst verdict of {count}")
}
