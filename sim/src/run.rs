//! One run: a fault phase, then a recovery phase in which the healed network must make progress.

use std::cell::RefCell;
use std::fs::File;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::time::Instant;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::simulation::Flaws;
use bitcraps_protocol::time::Time;
use serde::{Deserialize, Serialize};

use crate::checks::{Check, Tally, Violation};
use crate::config::RunConfig;
use crate::decision::{Decision, TimedFault};
use crate::diagnosis::Diagnosis;
use crate::extension::{self, Extensions};
use crate::isolated::Test;
use crate::network::Traffic;
use crate::nights::{self, NightsReport};
use crate::owners::Changed;
use crate::recorder::Timeline;
use crate::samples::Sample;
use crate::timing::{SteadyPlay, Timing};
use crate::world::{self, World};

/// The recordings to make of a run, besides its report.
#[derive(Clone, Copy, Debug, Default)]
pub struct Watch<'a> {
    /// File for a trace of every event.
    pub trace: Option<&'a Path>,
    /// If set, a timeline is recorded, with the frames that are sent in this span of microseconds.
    pub timeline: Option<(u64, u64)>,
    /// Called periodically and at the end, to show progress.
    pub progress: Option<fn(&World)>,
}

/// The result of a run.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RunReport {
    /// The [version](crate::VERSION) that made the run; `None` if stored by 0.5.0 or earlier.
    #[serde(default)]
    pub version: Option<String>,
    /// The configuration.
    pub config: RunConfig,
    /// Digest of everything that happened, in hexadecimal.
    pub digest: String,
    /// The first violation, if there was one.
    pub violation: Option<Violation>,
    /// Number of events.
    pub events: u64,
    /// Simulated time, in microseconds.
    pub simulated_us: u64,
    /// Real time, in microseconds. It is not part of the digest.
    pub real_us: u64,
    /// Frame counts by outcome.
    pub traffic: Traffic,
    /// The links of honest nodes at the end, if nodes choose their links.
    #[serde(default)]
    pub views: Option<Views>,
    /// Gossip that the honest nodes running at the end have received.
    #[serde(default)]
    pub gossip: bitcraps_protocol::mesh::Tally,
    /// Blocks, rolls, bets and votes of honest nodes.
    pub tally: Tally,
    /// Number of occurrences of each fault and rare state, by name.
    pub counters: SortedMap<String, u64>,
    /// Number of times that hostile nodes followed each strategy.
    #[serde(default)]
    pub followed: SortedMap<String, u64>,
    /// The recovery phase, if it was reached.
    pub liveness: Option<Liveness>,
    /// Changes of the validators.
    #[serde(default)]
    pub changed: Vec<Changed>,
    /// The latencies that players saw.
    #[serde(default)]
    pub timing: Timing,
    /// The same without the start-up and the recovery, if enough rolls were requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steady_play: Option<SteadyPlay>,
    /// The longest pause, and the diagnostics of sound nodes.
    #[serde(default)]
    pub diagnosis: Diagnosis,
    /// Descriptions of the requested faults that had no effect, or less than was asked. Empty after
    /// a violation, which ends a run early.
    #[serde(default)]
    pub ineffective_faults: Vec<String>,
    /// Those of them that had no effect at all.
    #[serde(default)]
    pub idle_faults: crate::verdict::IdleFaults,
    /// The results and the events of the tournaments, if the configuration has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nights: Option<NightsReport>,
}

/// The duration of the recovery phase, and its deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Liveness {
    /// Number of nodes that had to make progress.
    pub core: u32,
    /// Greatest distance between two of them, in links.
    pub diameter: u32,
    /// Time allowed, in microseconds. It includes `waited_us`.
    pub bound_us: u64,
    /// Time taken, in microseconds.
    pub needed_us: u64,
    /// The part of that time spent waiting for faulty leaders to time out, or for content.
    #[serde(default)]
    pub waited_us: u64,
}

impl Liveness {
    /// Returns the time taken as a share of the time allowed, in thousandths.
    pub const fn permille(&self) -> u64 {
        match (self.needed_us * 1_000).checked_div(self.bound_us) {
            Some(permille) => permille,
            None => 0,
        }
    }
}

/// The report of a run, with the data needed to replay and render it.
#[derive(Debug)]
#[non_exhaustive]
pub struct RunOutcome {
    /// The report.
    pub report: RunReport,
    /// Every decision made against the network.
    pub decisions: Vec<Decision>,
    /// The timeline, if one was requested.
    pub timeline: Option<Timeline>,
    /// The timed faults that were injected, each with its time in microseconds.
    pub faults: Vec<(u64, TimedFault)>,
    /// Every wait of a player at a sound node, in the order of submission.
    pub samples: Vec<Sample>,
}

/// Link statistics of honest nodes that choose their own links.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Views {
    /// Fewest links of a node.
    pub least: u32,
    /// Most links of a node.
    pub most: u32,
    /// Greatest distance between two nodes, in links between honest nodes.
    pub diameter: u32,
    /// Whether all of them are connected by such links.
    pub connected: bool,
}

/// Highest median recovery time of drawn runs. It is two to three times the usual one.
const MOST_MEDIAN_US: u64 = 2_000_000;

/// Returns an error message if many drawn runs, taken together, recover too slowly. The deadline
/// of a single run has to allow for bad luck, but the median is stable.
pub fn recovery_regression<'a>(drawn: impl Iterator<Item = &'a RunReport>) -> Option<String> {
    let mut times: Vec<u64> = drawn.filter_map(|it| Some(it.liveness?.needed_us)).collect();
    times.sort_unstable();
    let median =
        *times.get(times.len() / 2).filter(|_| times.len() >= crate::explore::baseline::RUNS)?;
    (median > MOST_MEDIAN_US).then(|| {
        let (median, most) = (median / 1_000, MOST_MEDIAN_US / 1_000);
        format!("the median recovery takes {median} ms; at most {most} ms are allowed")
    })
}

impl RunConfig {
    /// Runs the configuration, with decisions drawn from its seed. [`Runner`](crate::Runner) has
    /// further options.
    pub fn run(&self) -> RunOutcome {
        execute(self, None, Watch::default(), &Extensions::default(), true, 1)
    }
}

/// Repeats a run. Tests outside its network are repeated only if they may be what `failed`, which
/// is a check and its message.
pub(crate) fn replay(
    config: &RunConfig,
    listed: &[Decision],
    watch: Watch<'_>,
    failed: Option<(Check, &str)>,
    extensions: &Extensions,
    threads: usize,
) -> RunOutcome {
    let mut outcome = execute(config, Some(listed), watch, extensions, false, threads);
    // Up to 0.8.0, every long run ended with component and conformance tests.
    let test = failed.and_then(|(_, message)| Test::failing_with(message));
    let report = &mut outcome.report;
    if let (Some(test), None) = (test, &report.violation) {
        let violation = test.run(config.seed, &config.flaws).err();
        report.violation = violation.map(|found| Violation { at: report.simulated_us, ..found });
        report.counters.insert("saved test repeated".to_owned(), 1);
    }
    outcome
}

/// Runs a configuration and, if it is a drawn one that passes, its calm run. If that fails, the
/// outcome is the calm run's, so that it is the one to be saved, replayed and shown.
pub(crate) fn execute(
    config: &RunConfig,
    listed: Option<&[Decision]>,
    watch: Watch<'_>,
    extensions: &Extensions,
    with_calm_run: bool,
    threads: usize,
) -> RunOutcome {
    let tests = SideTests::Differential;
    let mut outcome = execute_alone(config, listed, watch, extensions, tests, threads);
    let report = &mut outcome.report;
    let is_due = with_calm_run && listed.is_none() && report.violation.is_none();
    let Some(calm) = config.calm_run().filter(|_| is_due && report.is_drawn()) else {
        return outcome;
    };
    let run = |watch| execute_alone(&calm, None, watch, &Extensions::default(), tests, 1);
    let measured = run(Watch::default()).report;
    if measured.violation.is_some() {
        return run(watch);
    }
    report.real_us += measured.real_us;
    let is_goal = |name: &str| name.starts_with("wait for ") || name == "gathered share broadcast";
    for (name, count) in measured.counters.into_iter().filter(|it| is_goal(&it.0)) {
        *report.counters.entry(name).or_default() += count;
    }
    outcome
}

/// The tests that a run makes outside its network. They do not affect the digest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SideTests {
    None,
    Differential,
}

/// Runs a configuration without its calm run.
pub(crate) fn execute_alone(
    config: &RunConfig,
    listed: Option<&[Decision]>,
    watch: Watch<'_>,
    extensions: &Extensions,
    tests: SideTests,
    threads: usize,
) -> RunOutcome {
    let started = Instant::now();
    let mut slot = None;
    let result = catch_unwind(AssertUnwindSafe(|| {
        let world = slot.insert(World::create(config.clone(), listed, extensions.clone()));
        world.progress = watch.progress;
        world.set_threads(threads);
        if tests == SideTests::None {
            world.checks.only_observe();
        }
        if let Some(path) = watch.trace {
            let file = File::create(path).expect("the trace file can be created");
            world.recorder.trace_into(file).expect("the trace can be written");
        }
        if let Some(span) = watch.timeline {
            world.recorder.keep_timeline(span);
        }
        let (liveness, result) = phases(world);
        (liveness, result.and_then(|()| test_component_flaws(world)))
    }));
    let Some(mut world) = slot else {
        let mut outcome = not_started(config, started, result.err());
        extensions.annotate(&mut outcome.report);
        return outcome;
    };
    let (violation, liveness) = match result {
        Ok((liveness, Ok(()))) => (None, liveness),
        Ok((liveness, Err(violation))) => (Some(violation), liveness),
        Err(panic) => (Some(panicked(world.now, panic.as_ref())), None),
    };
    world.recorder.finish().expect("the trace can be written");
    world.count_relayed();
    watch.progress.into_iter().for_each(|progress| progress(&world));
    crate::coverage::collect(&mut world);
    let reached = world.counters.iter().chain(&world.checks.reached);
    let counters = reached.map(|(name, count)| (name.to_string(), *count));
    let followed = world.followed.iter().map(|(name, count)| (name.to_string(), *count));
    let (ineffective_faults, idle_faults) = match violation {
        Some(_) => Default::default(),
        None => world.ineffective_faults(),
    };
    let mut report = RunReport {
        version: Some(crate::VERSION.to_owned()),
        ineffective_faults,
        idle_faults,
        nights: world.nights.take(),
        digest: format!("{:016x}", world.digest.value()),
        violation,
        events: world.events,
        simulated_us: world.now.as_micros(),
        real_us: started.elapsed().as_micros() as u64,
        traffic: world.network.traffic,
        views: world.views(),
        gossip: world.gossip(),
        tally: world.checks.tally.clone(),
        counters: counters.collect(),
        followed: followed.collect(),
        liveness,
        changed: world.owners.changed.clone(),
        timing: world.stopwatch.timing(),
        steady_play: world.stopwatch.steady_play(config.nodes, config.workload.rolls as usize),
        diagnosis: std::mem::take(&mut world.diagnosis).finish(world.now),
        config: config.clone(),
    };
    world.extensions.annotate(&mut report);
    let samples = world.stopwatch.samples(world.now);
    world.recorder.ended(&samples, listed.is_some());
    let faults = std::mem::take(&mut world.recorder.faults);
    let timeline = world.recorder.take_timeline();
    RunOutcome { report, decisions: world.decisions.made().to_vec(), timeline, faults, samples }
}

fn not_started(
    config: &RunConfig,
    started: Instant,
    panic: Option<Box<dyn std::any::Any + Send>>,
) -> RunOutcome {
    let violation = panic.map(|panic| panicked(Time::ZERO, panic.as_ref()));
    let report = RunReport {
        version: Some(crate::VERSION.to_owned()),
        ineffective_faults: Vec::new(),
        idle_faults: Default::default(),
        nights: None,
        config: config.clone(),
        digest: String::new(),
        violation,
        events: 0,
        simulated_us: 0,
        real_us: started.elapsed().as_micros() as u64,
        traffic: Traffic::default(),
        views: None,
        gossip: Default::default(),
        tally: Tally::default(),
        counters: SortedMap::new(),
        followed: SortedMap::new(),
        liveness: None,
        changed: Vec::new(),
        timing: Timing::default(),
        steady_play: None,
        diagnosis: Diagnosis::default(),
    };
    RunOutcome {
        report,
        decisions: Vec::new(),
        timeline: None,
        faults: Vec::new(),
        samples: Vec::new(),
    }
}

thread_local! {
    /// Source location of the last panic on this thread.
    static LOCATION: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Installs a panic hook that prints nothing: panics of a run are reported as violations, with
/// their source location.
pub fn quiet_panics() {
    std::panic::set_hook(Box::new(note_panic_location));
}

/// Stores the source location of a panic for [`panic_message`].
pub(crate) fn note_panic_location(info: &std::panic::PanicHookInfo<'_>) {
    LOCATION.set(info.location().map(ToString::to_string).unwrap_or_default());
}

/// A panic on its way from a worker to the thread of its run.
#[derive(Debug)]
pub(crate) struct Panic {
    payload: Box<dyn std::any::Any + Send>,
    location: String,
}

impl Panic {
    /// Wraps the panic that this thread has just caught.
    pub(crate) fn caught(payload: Box<dyn std::any::Any + Send>) -> Self {
        Self { payload, location: LOCATION.take() }
    }

    /// Continues the panic on this thread.
    pub(crate) fn resume(self) -> ! {
        LOCATION.set(self.location);
        resume_unwind(self.payload)
    }
}

pub(crate) fn panicked(now: Time, panic: &(dyn std::any::Any + Send)) -> Violation {
    Violation {
        at: now.as_micros(),
        check: Check::Panic,
        node: None,
        message: panic_message(panic),
    }
}

/// Returns the message and source location of the panic that this thread has just caught.
pub(crate) fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().cloned();
    let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
    let text = text.unwrap_or_else(|| "a panic without a message".to_owned());
    LOCATION.with(|location| format!("{text} ({})", location.borrow()))
}

fn phases(world: &mut World) -> (Option<Liveness>, Result<(), Violation>) {
    if let Some(result) = world::waits::run(world) {
        return (None, result.and_then(|()| check_end(world)));
    }
    let played = nights::play(world);
    // The recovery's checks assume one chain.
    if played.is_err() || world.has_branches() {
        return (None, played.and_then(|()| check_end(world)));
    }
    if let Err(violation) = world.run_timed_faults().and_then(|()| crate::workload::complete(world))
    {
        return (None, Err(violation));
    }
    world.audit_remaining_faults();
    world.stopwatch.end_play();
    let (liveness, result) = world::recover(world);
    (Some(liveness), result.and_then(|()| check_end(world)))
}

/// Runs the checks that follow the last event.
fn check_end(world: &mut World) -> Result<(), Violation> {
    account(world)?;
    world.self_check_all()?;
    extension::ended(world)
}

/// Runs the component test that exposes the run's flaws, if the network cannot.
fn test_component_flaws(world: &World) -> Result<(), Violation> {
    let config = &world.run_config;
    if crate::canary::component_flaws(&config.flaws) == Flaws::NONE {
        return Ok(());
    }
    let result = Test::WITH_FLAWS.run(config.seed, &config.flaws);
    result.map_err(|violation| Violation { at: world.now.as_micros(), ..violation })
}

/// Checks that every frame is accounted for.
fn account(world: &World) -> Result<(), Violation> {
    let at = world.now.as_micros();
    balance(&world.network.traffic, world.in_flight()).map_err(|message| Violation {
        at,
        check: Check::Accounting,
        node: None,
        message,
    })
}

fn balance(traffic: &Traffic, in_flight: u64) -> Result<(), String> {
    let Traffic { sent, duplicated, delivered, lost, overflowed, cut, dead, .. } = *traffic;
    if sent + duplicated == delivered + lost + overflowed + cut + dead + in_flight {
        return Ok(());
    }
    Err(format!(
        "{sent} frames and {duplicated} copies were sent; {delivered} delivered, {lost} lost, \
         {overflowed} dropped, {cut} cut off, {dead} too late, {in_flight} in flight"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_swarm_whose_median_recovery_triples_is_caught() {
        let report = not_started(&RunConfig::default(), Instant::now(), None).report;
        let swarm = |runs: u64, median_us: u64| -> Vec<RunReport> {
            let liveness = |run| {
                let needed_us = 2 * median_us * run / runs;
                Some(Liveness { core: 3, diameter: 1, bound_us: 0, needed_us, waited_us: 0 })
            };
            (0..runs).map(|run| RunReport { liveness: liveness(run), ..report.clone() }).collect()
        };
        assert_eq!(recovery_regression(swarm(200, 800_000).iter()), None);
        assert!(recovery_regression(swarm(200, 2_400_000).iter()).is_some());
        assert_eq!(recovery_regression(swarm(20, 2_400_000).iter()), None, "too few to tell");
    }

    #[test]
    fn unaccounted_or_double_counted_frame_is_caught() {
        let (delivered, lost, overflowed, cut, dead) = (1, 2, 3, 4, 5);
        let traffic = Traffic {
            sent: 18,
            duplicated: 3,
            delivered,
            lost,
            overflowed,
            cut,
            dead,
            ..Traffic::default()
        };
        assert_eq!(balance(&traffic, 6), Ok(()));
        assert!(balance(&traffic, 5).is_err());
        assert!(balance(&Traffic { delivered: 2, ..traffic }, 6).is_err());
    }
}
