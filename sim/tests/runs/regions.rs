//! Networks in regions, timelines that count from the first roll, and sweeps over them.

use std::fs;

use bitcraps_protocol::collections::SortedSet;
use bitcraps_sim::Runner;
use bitcraps_sim::config::regions::RegionMatrix;
use bitcraps_sim::config::{DiceKeySource, RunConfig, Scheduler};
use bitcraps_sim::decision::{Decision, TimedFault};
use bitcraps_sim::extension::{CustomCheck, Extensions};
use bitcraps_sim::failure::{FailedRun, RecordedRun, Replayed};
use bitcraps_sim::run::Watch;
use bitcraps_sim::scenario::{NetworkOptions, Timeline};
use bitcraps_sim::world::World;
use serde_json::json;

use crate::shell::Shell;

/// No two directions have the same latency.
const MATRIX: &str = "ms,Near,Far Away\nNear,4,60\nFar Away,80,10\n";

const FIVE_REGIONS: &str = include_str!("../../scenarios/five-regions.csv");

/// Options for a run with little more than its timeline and its recovery.
const SHORT: &str = "--stand-in --clear --dice-key dealer --until 1ms --blocks 1 --tables 1";

fn config(timeline: &str, scheduler: Scheduler) -> RunConfig {
    let mut options = NetworkOptions::default();
    options.regions = Some(RegionMatrix::parse(MATRIX).expect("it is valid"));
    options.timeline = Some(Timeline::parse(timeline).expect("it is valid"));
    (options.stand_in, options.clear) = (true, true);
    (options.blocks, options.tables) = (Some(1), Some(1));
    (options.dice_key, options.scheduler) = (Some(DiceKeySource::Dealer), Some(scheduler));
    let mut config = options.config(1).expect("the options are valid");
    config.faulty_ms = 1;
    config
}

fn recording() -> Runner<'static> {
    Runner::new().watch(Watch { timeline: Some((0, u64::MAX)), ..Watch::default() })
}

#[test]
fn every_frame_takes_half_the_round_trip_between_its_regions() {
    for scheduler in [Scheduler::Sequential, Scheduler::Windows] {
        let mut config = config("", scheduler);
        // The recovery stops a validator.
        config.faulty_ms = 100;
        let outcome = recording().run(&config);
        assert_eq!(outcome.report.violation, None);
        let region = |node: u16| config.region_of(node.into()).unwrap();
        let flights = outcome.timeline.unwrap().flights.into_iter();
        let delays = flights
            .map(|flight| (region(flight.from), region(flight.to), flight.arrives - flight.sent));
        let expected = [
            ("Near", "Near", 2_000),
            ("Near", "Far Away", 30_000),
            ("Far Away", "Near", 40_000),
            ("Far Away", "Far Away", 5_000),
        ];
        assert_eq!(delays.collect::<SortedSet<_>>(), expected.into());
        let latency = &config.link.latency;
        assert_eq!((latency.least(), latency.most()), (2_000, 40_000));
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn faults_count_from_the_first_roll_and_replay_on_any_threads() {
    let timeline = "at first-roll partition far away for 300ms; at first-roll + 1500ms crash 3";
    for scheduler in [Scheduler::Sequential, Scheduler::Windows] {
        let config = config(timeline, scheduler);
        let outcome = recording().extensions(|| Extensions::default().check(NoCrash)).run(&config);
        let message = &outcome.report.violation.as_ref().unwrap().message;
        let first_roll: u64 = message.parse().unwrap();
        let recorded = outcome.timeline.as_ref().unwrap();
        let after = recorded.faults.iter().map(|(at, _)| (at - first_roll) / 10_000);
        assert_eq!(after.collect::<Vec<_>>(), [0, 30, 150], "in hundredths of a second");
        assert_eq!(recorded.healed, Some(first_roll + 2_500_000));

        let saved = serde_json::to_string(&RecordedRun::of(&outcome)).unwrap();
        let replayed =
            Runner::new().threads(2).replay_saved(&serde_json::from_str(&saved).unwrap());
        assert_eq!(replayed.report.digest, outcome.report.digest);
        assert_eq!(replayed.report.warnings(), [""; 0]);
    }
}

/// Fails if a node has crashed, with the time of the first roll.
struct NoCrash;

impl CustomCheck for NoCrash {
    fn on_end(&mut self, world: &World) -> Result<(), String> {
        match world.first_roll() {
            Some(first) if world.counters.contains_key("crash") => {
                Err(first.simulated_us.to_string())
            }
            Some(_) | None => Ok(()),
        }
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn shrinking_keeps_the_fault_that_matters_and_drops_the_regions() {
    let timeline = "at first-roll partition 1 for 100ms; at first-roll + 400ms crash 3";
    let runner = Runner::new().extensions(|| Extensions::default().check(NoCrash));
    let failure = FailedRun::of(&runner.run(&config(timeline, Scheduler::Sequential))).unwrap();
    let shrunk = runner.shrink(failure.clone(), 30, |_| {});
    let fault = TimedFault::Crash { node: 3, kept_permille: 0, lied: 0 };
    assert_eq!(shrunk.decisions, [Decision::AfterFirstRoll { after: 100_000, fault }]);
    assert_eq!(shrunk.decisions[0].to_string(), "at first-roll + 0.100 s, node 3: Crash");
    assert_eq!(shrunk.config.regions(), None);
    assert_ne!(shrunk.message, failure.message, "the first roll has moved");
    assert_eq!(runner.replay(&shrunk).0, Replayed::Same);
}

#[test]
fn a_run_without_a_first_roll_is_incomplete_and_names_the_faults() {
    let timeline = "at 0s crash all; at first-roll + 2s partition 0 for 1s";
    let ran = Shell::new().expect(14, &format!("run {SHORT} --every 1s --timeline '{timeline}'"));
    assert!(ran.stdout.starts_with("INCOMPLETE"), "{}", ran.stdout);
    ran.says("VACUOUS: the partition at first-roll + 2.000 s").says(
        "the partition at first-roll + 2.000 s never happened: the fault phase ended without a \
         settled roll",
    );
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn faults_without_effect_are_named_by_their_time_since_the_first_roll() {
    let timeline = "at first-roll crash 3; at first-roll + 100ms crash 3; \
                    at 2s partition 0; at first-roll heal";
    let line = format!("swarm --profile lan {SHORT} --seeds 1..2 --timeline '{timeline}'");
    Shell::new()
        .expect(14, &line)
        .says("VACUOUS: the crash of node 3 at first-roll + 0.100 s")
        .says("the end of a partition at first-roll + 0.000 s came before its start");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_scenario_finds_its_matrix_and_its_run_replays_without_it() {
    let shell = Shell::new();
    fs::create_dir(shell.path("plans")).unwrap();
    shell.write("plans/Two.csv", MATRIX);
    let scenario = "regions = 'Two.csv'\nplace = ['node 2 in Far Away', 'Near']\nlatency = '0..1ms'\n\
                    timeline = 'at first-roll crash Far Away for 100ms'";
    shell.write("plans/two.toml", scenario);
    let ran = shell.expect(0, &format!("run plans/two.toml {SHORT} --save run.sim --json"));
    shell.write("report.json", &ran.stdout);
    let regions = json!({
        "names": ["Near", "Far Away"],
        "round_trips_us": [[4_000, 60_000], [80_000, 10_000]],
        "placement": [0, 0, 1, 0],
    });
    let added = json!({"uniform": {"least": 0, "most": 1_000}});
    let config = &ran.json()["config"];
    assert_eq!(
        config["link"]["latency"],
        json!({"regional": {"regions": regions, "added": added}})
    );

    fs::remove_dir_all(shell.path("plans")).unwrap();
    shell.expect(0, "replay run.sim").says("The run passes as recorded.");
    let again = shell.expect(0, "run --config report.json --json").json();
    assert_eq!((&again["config"], &again["digest"]), (config, &ran.json()["digest"]));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_close_quorum_may_skip_the_views_of_a_remote_validator() {
    let shell = Shell::new();
    shell.write("regions.csv", FIVE_REGIONS);
    let line = "run --nodes 10 --regions regions.csv --place 'node 0 in ap-northeast; sa-east' \
                --stand-in --clear --dice-key dealer --until 1s --every 20 --tables 1 --blocks 1";
    shell.expect(0, line);
}

#[test]
fn mistakes_with_regions_are_usage_errors() {
    let shell = Shell::new();
    shell.write("two.csv", MATRIX);
    shell.write("bad.csv", ",a,b\na,1,fast");
    shell.write("lost.toml", "\nregions = 'lost.csv'");
    for (line, error) in [
        ("run --regions bad.csv", "bad.csv: line 2: \"fast\" is not a round-trip time"),
        ("run lost.toml", "lost.toml: line 2: regions: "),
        ("run --place near", "add --regions FILE"),
        ("run --regions two.csv --place mars", "the regions are Near, Far Away"),
        ("run --regions two.csv --nodes 0", "at least one validator"),
        ("run --regions two.csv --profile ble", "radios cannot reach other regions"),
        ("run --regions two.csv --place near --timeline 'at 1s crash far away'", "must have nodes"),
        ("run --tables 0 --timeline 'at first-roll crash 1'", "raise --tables"),
        ("sweep nodes 4 --regions two.csv --csv two.csv", "two.csv is used twice"),
        ("sweep players", "players has no default values"),
    ] {
        assert_eq!(shell.expect(2, line).says(error).stdout, "", "{line}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_sweep_of_players_in_five_regions_reports_its_tails() {
    let shell = Shell::new();
    shell.write("regions.csv", FIVE_REGIONS);
    let line = format!("sweep players 0,1 --regions regions.csv --seeds 1..1 --rolls 2 {SHORT}");
    let table = shell.expect(0, &line).stdout;
    let line = format!("run --players 1 --regions regions.csv --rolls 2 {SHORT} --json");
    let timing = &shell.expect(0, &line).json()["timing"];
    let ms = |wait: &str, key: &str| timing[wait][key].as_f64().unwrap() / 1e3;

    let csv = shell.read("sweep.csv");
    let rows: Vec<Vec<&str>> = csv.lines().map(|line| line.split(',').collect()).collect();
    let cell = |name: &str| rows[2][rows[0].iter().position(|it| *it == name).unwrap()].parse();
    assert_eq!(cell("players"), Ok(1.0));
    let row: Vec<&str> = table.lines().nth(2).unwrap().split_whitespace().collect();
    for (wait, column) in [("to_final", 5), ("to_dice", 9)] {
        let (p90, max) = (ms(wait, "p90_us"), ms(wait, "max_us"));
        assert_eq!(cell(&format!("{wait}_p90_ms_median")), Ok(p90));
        assert_eq!(cell(&format!("{wait}_max_ms_max")), Ok(max));
        assert_eq!(row[column..column + 2], [format!("{p90:.0}"), format!("{max:.0}")]);
    }
}
