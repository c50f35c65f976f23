//! Tests that `run`, `replay`, `swarm` and `merge` agree, and that missing runs pass only on request.

use serde_json::{Value, json};
use xml::reader::XmlEvent;

use crate::shell::{Shell, wait_until};

/// Options for a short run that settles a roll.
const PLAYED: &str = "--profile lan --stand-in --clear --until 200ms --blocks 1 --rolls 1";

/// Options for a shorter run without a game.
const IDLE: &str = "--profile lan --stand-in --clear --until 200ms --blocks 1 --tables 0";

/// A strategy that has no chance to act.
const UNUSED_STRATEGY: &str = "--strategy bad-shares --dice-key dealer";

/// Returns each case of a JUnit file as its name, followed by `failure` or `skipped` if it has one.
fn cases(shell: &Shell, file: &str) -> Vec<String> {
    let mut cases: Vec<String> = Vec::new();
    for event in xml::EventReader::from_str(&shell.read(file)) {
        let XmlEvent::StartElement { name, attributes, .. } = event.expect("it is XML") else {
            continue;
        };
        match (name.local_name.as_str(), cases.last_mut()) {
            ("testcase", _) => cases.push(attributes[0].value.clone()),
            (status @ ("failure" | "skipped"), Some(case)) => *case += &format!(" {status}"),
            _ => {}
        }
    }
    cases
}

/// Rewrites a file of JSON values as it was stored by 0.4.0.
fn downgrade(shell: &Shell, file: &str) {
    let text = shell.read(file);
    let lines = serde_json::Deserializer::from_str(&text).into_iter::<Value>().map(|value| {
        let mut value = value.expect("it is JSON");
        let object = value.as_object_mut().expect("it is an object");
        object.retain(|key, _| !["requested", "swarm", "verdict"].contains(&key.as_str()));
        format!("{value}\n")
    });
    shell.write(file, lines.collect::<String>());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn all_commands_agree_about_a_run() {
    let vacuous = format!("{PLAYED} {UNUSED_STRATEGY}");
    let flawed = format!("{IDLE} --flaw quorum-2f");
    for (options, word, code, expected) in [
        (PLAYED, "PASSED", 0, &["seed 1"][..]),
        (IDLE, "INCOMPLETE", 14, &["seed 1 skipped", "coverage failure"]),
        (&vacuous, "INCOMPLETE", 14, &["seed 1 skipped", "coverage failure"]),
        (&flawed, "VIOLATED", 10, &["seed 1 failure"]),
    ] {
        let shell = Shell::new();
        let run = shell.expect(code, &format!("run {options} --json"));
        assert_eq!(run.json()["verdict"], word.to_lowercase());
        shell.write("run.json", run.stdout);
        for line in [
            &format!("run {options} --save run.sim"),
            "replay run.sim",
            &format!("swarm {options} --seeds 1..1 --json swarm.jsonl"),
            "merge swarm.jsonl",
            "merge run.json",
        ] {
            let stdout = shell.expect(code, &format!("{line} --junit junit.xml")).stdout;
            let is_single = line.starts_with("run") || line.starts_with("replay");
            let verdict = if is_single { stdout.lines().next() } else { stdout.lines().last() };
            assert_eq!(verdict.unwrap().split(':').next(), Some(word), "{line}\n{stdout}");
            let is_vacuous = stdout.contains("VACUOUS: strategy bad-shares");
            assert_eq!(is_vacuous, options == vacuous, "{line}");
            assert_eq!(cases(&shell, "junit.xml"), expected, "{line}");
        }
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_swarm_that_passes_counts_its_incomplete_runs() {
    let shell = Shell::new();
    shell.expect(0, &format!("swarm {PLAYED} --seeds 1..2 --json runs"));
    let text = shell.read("runs");
    let (first, second) = text.split_once('\n').unwrap();
    let mut idle: Value = serde_json::from_str(second).unwrap();
    idle["tally"]["bets"] = json!({});
    shell.write("runs", format!("{first}\n{idle}"));
    let merge = shell.expect(0, "merge runs --junit junit.xml");
    merge.says("PASSED: no check failed in 2 runs, 1 of them incomplete");
    assert_eq!(cases(&shell, "junit.xml"), ["seed 1", "seed 2 skipped"]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn scenarios_with_the_same_seeds_get_separate_verdicts() {
    let shell = Shell::new();
    shell.expect(0, &format!("swarm {PLAYED} --seeds 1..2 --json calm"));
    shell.expect(10, &format!("swarm {IDLE} --seeds 1..2 --flaw quorum-2f --json flawed"));
    shell.expect(14, &format!("swarm {IDLE} --seeds 1..2 {UNUSED_STRATEGY} --json vacuous"));
    shell.expect(14, &format!("swarm {IDLE} --seeds 1..2 --json idle"));
    for _ in ["this release", "0.4.0"] {
        let summary = shell.expect(10, "merge --json calm flawed calm").json();
        assert_eq!((&summary["runs"], &summary["verdict"]), (&json!(4), &json!("violated")));
        shell.expect(10, "merge flawed calm").says("VIOLATED: 2 of 2 runs failed");
        shell.expect(14, "merge calm vacuous").says("VACUOUS: strategy bad-shares");
        shell.expect(0, "merge calm calm");
        shell.expect(14, "merge calm idle").says("none had a bet and a settled roll");
        ["calm", "flawed", "vacuous", "idle"].iter().for_each(|file| downgrade(&shell, file));
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_missing_shard_or_seed_is_named() {
    let shell = Shell::new();
    for index in 0..2 {
        shell.expect(0, &format!("swarm {PLAYED} --seeds 1..4 --shard {index}/2 --json {index}"));
    }
    shell.expect(0, "merge 0 1");
    let lost = "MISSING: shard 1/2 of seeds 1..4 has no report for 2 seeds: 1, 3\nINCOMPLETE: ";
    shell.expect(14, "merge 0 --junit junit.xml").says(lost);
    assert_eq!(cases(&shell, "junit.xml").last().unwrap(), "completion failure");

    // Another scenario does not stand in for the shard, but a repeated seed does.
    shell.expect(0, &format!("swarm {PLAYED} --seeds 1..4 --nodes 5 --json other"));
    shell.expect(14, "merge 0 other").says(lost);
    shell.write("cut", shell.read("1").lines().next().unwrap());
    shell.expect(14, "merge 0 cut").says("has no report for 1 seed: 3");
    shell.expect(0, &format!("swarm {PLAYED} --seeds 3..3 --json again"));
    shell.expect(0, "merge 0 cut again");

    downgrade(&shell, "0");
    downgrade(&shell, "1");
    shell.expect(0, "merge 0 1").says("warning: 0 does not record");
    shell.expect(14, "merge 0").says("MISSING: shard 1/2");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_partial_merge_lists_missing_runs_and_passes() {
    let shell = Shell::new();
    shell.expect(0, &format!("swarm {PLAYED} --seeds 1..2 --shard 1/2 --json one"));
    shell.write("empty", "");
    let lost = "shard 0/2 of seeds 1..2 has no report for 1 seed: 2";
    shell.expect(14, "merge one").says("pass --partial");
    let strict = shell.expect(14, "merge one --json").says("pass --partial").json();
    assert_eq!((&strict["missing"], &strict["vacuous"]), (&json!([lost]), &json!([lost])));

    let merge = shell.expect(0, "merge one --partial --junit junit.xml");
    merge.says(&format!("MISSING: {lost}\nPASSED: no check failed in 1 run; others are missing"));
    assert_eq!(merge.stderr, "");
    assert_eq!(cases(&shell, "junit.xml"), ["seed 1", "completion skipped"]);

    let merge = shell.expect(0, "merge one empty --partial");
    merge.says("MISSING: empty has no report\n\nPASSED: the worst verdict of 1 swarm");
    let partial = shell.expect(0, "merge one empty --partial --json").json();
    assert_eq!(partial["missing"], json!([lost, "empty has no report"]));
    assert_eq!((&partial["verdict"], &partial["vacuous"]), (&json!("passed"), &json!([])));
}

#[test]
fn a_partial_merge_fails_for_everything_but_missing_runs() {
    let shell = Shell::new();
    let shard = format!("swarm {IDLE} --seeds 1..2 --shard 1/2");
    shell.expect(10, &format!("{shard} --flaw quorum-2f --json flawed"));
    shell.expect(10, "merge flawed --partial").says("VIOLATED: 1 of 1 run failed");
    shell.expect(14, &format!("{shard} {UNUSED_STRATEGY} --json vacuous"));
    shell.expect(14, "merge vacuous --partial").says("an expected event never happened");
    shell.write("empty", "");
    shell.expect(14, "merge empty --partial --junit junit.xml").says("nothing was tested");
    assert_eq!(cases(&shell, "junit.xml"), ["completion failure"]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn nothing_tested_is_not_a_pass() {
    let shell = Shell::new();
    shell.expect(14, "swarm --seeds 1..2 --shard 3/4 --json empty").says("use more seeds");
    shell.expect(14, "swarm --budget 0s").says("INCOMPLETE: nothing was tested");
    shell.expect(14, "twins --max 0").says("INCOMPLETE: nothing was tested");
    shell.expect(14, "merge empty").says("INCOMPLETE: nothing was tested");
    shell.expect(0, &format!("swarm {PLAYED} --seeds 1..1 --json one"));
    shell.expect(14, "merge one empty").says("MISSING: empty has no report");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn seeds_after_the_budget_are_not_missing() {
    let shell = Shell::new();
    let swarm = format!("swarm {PLAYED} --seeds 1..999999999 --jobs 2 --budget 1ms --json runs");
    shell.expect(0, &swarm).says("the budget ended after seed");
    shell.expect(0, "merge runs");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_saved_run_that_records_no_request_is_judged_by_its_configuration() {
    let shell = Shell::new();
    shell.expect(14, &format!("run {PLAYED} {UNUSED_STRATEGY} --save run.sim"));
    let mut saved = bitcraps_sim::failure::RecordedRun::read(&shell.path("run.sim")).unwrap();
    saved.requested = None;
    saved.write(&shell.path("run.sim")).unwrap();
    let replay = shell.expect(14, "replay run.sim --junit junit.xml");
    assert!(replay.stdout.starts_with("INCOMPLETE: "), "{}", replay.stdout);
    assert_eq!(cases(&shell, "junit.xml"), ["seed 1 skipped", "coverage failure"]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_report_used_as_a_configuration_requests_what_its_run_did() {
    let shell = Shell::new();
    let run = shell.expect(14, &format!("run {PLAYED} {UNUSED_STRATEGY} --json"));
    shell.write("run.json", &run.stdout);
    shell.expect(14, "run --config run.json");
    downgrade(&shell, "run.json");
    shell.expect(14, "run --config run.json");

    // The same network, as another release may have drawn it from the seed.
    let mut drawn = run.json();
    drawn["vacuous"] = serde_json::json!([]);
    drawn["requested"] = serde_json::to_value(bitcraps_sim::verdict::Requested::nothing()).unwrap();
    shell.write("run.json", drawn.to_string());
    shell.expect(0, "run --config run.json");
    downgrade(&shell, "run.json");
    shell.expect(0, "run --config run.json");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_other_commands_write_their_runs_as_junit() {
    let shell = Shell::new();
    let short = "--until 200ms --blocks 1 --stand-in --clear";
    shell.expect(14, &format!("sweep nodes 4,5 --seeds 1..1 {IDLE} --junit junit.xml"));
    assert_eq!(cases(&shell, "junit.xml"), ["seed 1 skipped", "coverage failure"].repeat(2));
    for (line, expected) in [
        ("twins --rounds 1 --max 1".to_owned(), &["scenario 0"][..]),
        ("twins --rounds 1 --max 2 --consensus".to_owned(), &["scenario 0", "scenario 1"]),
        ("canary share-on-notarize".to_owned(), &["share-on-notarize"]),
        (format!("check-determinism --seeds 1..1 -- {short}"), &["seed 1"]),
    ] {
        shell.expect(0, &line.replacen(' ', " --junit junit.xml ", 1));
        assert_eq!(cases(&shell, "junit.xml"), expected, "{line}");
    }
}

#[test]
fn a_killed_command_leaves_no_earlier_pass_in_its_junit_file() {
    let shell = Shell::new();
    shell.expect(0, &format!("run {PLAYED} --nodes 1 --junit junit.xml"));
    let run = shell.spawn("run --until 100h --junit junit.xml");
    wait_until(|| shell.read("junit.xml").contains("did not finish"));
    drop(run);
    assert_eq!(cases(&shell, "junit.xml"), ["completion failure"]);
}

#[cfg(unix)]
mod signals {
    use std::fs::File;
    use std::os::unix::process::ExitStatusExt as _;
    use std::process::{Command, ExitStatus};

    use super::*;
    use crate::shell::Background;

    /// Sends a signal to the process `id`, and waits for `child`.
    fn stop(child: &mut Background, id: u32, signal: &str) -> ExitStatus {
        let kill = Command::new("sh").arg("-c").arg(format!("kill -s {signal} {id}")).status();
        assert!(kill.expect("there is a shell").success());
        wait_until(|| child.0.try_wait().expect("it is a child").is_some());
        child.0.wait().expect("it has ended")
    }

    fn start(shell: &Shell, mut command: Command) -> Background {
        let out = File::create(shell.path("out")).expect("the file can be written");
        Background(command.stdout(out).spawn().expect("it starts"))
    }

    const FAILING: &str = "swarm --profile lan --stand-in --clear --flaw quorum-2f \
        --seeds 1..999999999 --json runs --junit junit.xml";

    #[test]
    fn a_stopped_swarm_names_its_failed_and_running_seeds() {
        for (name, number) in [("INT", 2), ("TERM", 15)] {
            let shell = Shell::new();
            let mut swarm = start(&shell, shell.command(&format!("{FAILING} --jobs 2")));
            wait_until(|| shell.read("out").matches("FAILED seed ").count() >= 2);
            let id = swarm.0.id();
            assert_eq!(stop(&mut swarm, id, name).signal(), Some(number));

            let out = shell.read("out");
            let (_, stopped) = out.split_once(&format!("STOPPED by SIG{name}\n")).expect(&out);
            let seeds = |label: &str| -> Vec<u64> {
                let list = stopped.lines().find_map(|line| line.strip_prefix(label)).unwrap();
                list.split(", ").filter_map(|seed| seed.parse().ok()).collect()
            };
            let failed = seeds("  failed seeds: ");
            assert_eq!(failed.len(), shell.read("runs").lines().count());
            let mut started = [failed, seeds("  running seeds: ")].concat();
            started.sort_unstable();
            assert_eq!(started, Vec::from_iter(1..=started.len() as u64));
            assert_eq!(cases(&shell, "junit.xml").last().unwrap(), "completion failure");
            shell.expect(10, "merge runs").says("MISSING: ");
        }
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_stopped_swarm_names_a_long_run_and_does_not_wait_for_it() {
        let shell = Shell::new();
        let line = "swarm --profile lan --until 100h --seeds 4711..4712";
        let mut swarm = start(&shell, shell.command(line));
        let id = swarm.0.id();
        // Only a run keeps a thread other than the first busy for several clock ticks.
        let is_busy = |thread: std::fs::DirEntry| {
            let stat = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
            let user_ticks = stat.split(' ').nth(13).and_then(|ticks| ticks.parse::<u64>().ok());
            thread.file_name() != *id.to_string() && user_ticks > Some(5)
        };
        wait_until(|| {
            std::fs::read_dir(format!("/proc/{id}/task")).unwrap().flatten().any(is_busy)
        });
        assert_eq!(stop(&mut swarm, id, "TERM").signal(), Some(15));
        let out = shell.read("out");
        let stopped = "STOPPED by SIGTERM\n  running seeds: 4711\n  failed seeds: none\n";
        assert!(out.starts_with(stopped), "{out}");
        assert!(out.ends_with("INCOMPLETE: nothing was tested\n"), "{out}");
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn the_first_process_of_a_container_ends_on_sigterm() {
        let namespace = ["--map-root-user", "--pid", "--fork", "--kill-child"];
        let probe = Command::new("unshare").args(namespace).arg("true").output();
        if !probe.is_ok_and(|output| output.status.success()) {
            return crate::skip::left_out("`unshare` and user namespaces");
        }
        for (line, file, text) in [
            (FAILING, "out", "FAILED seed 1"),
            ("run --until 100h --junit junit.xml", "junit.xml", "did not finish"),
        ] {
            let shell = Shell::new();
            let sim = shell.command(line);
            let mut command = Command::new("unshare");
            command.args(namespace).arg(sim.get_program()).args(sim.get_args());
            command.current_dir(shell.path("."));
            let mut parent = start(&shell, command);
            wait_until(|| shell.read(file).contains(text));
            let children = format!("/proc/{0}/task/{0}/children", parent.0.id());
            let first = std::fs::read_to_string(children).unwrap().trim().parse().unwrap();
            assert_eq!(stop(&mut parent, first, "TERM").code(), Some(143), "{line}");
            assert_eq!(shell.read("out").contains("STOPPED by SIGTERM"), line == FAILING);
        }
    }
}
