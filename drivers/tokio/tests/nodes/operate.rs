//! Operations: a node reports its activity, stops in time, respects its limits, and founds a
//! network with others unattended.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde_json::Value;

use crate::cli::blocking::{command, json, run};
use crate::cluster::{TIMEOUT, block_until, free_place};
use crate::deadline::Deadline;
use crate::http::blocking_get;
use crate::process::Process;
use crate::support::{dealt_validator, wait_for_startup};

/// The time after which supervisors kill a process.
const DRAIN: Duration = Duration::from_secs(8);

/// Sends SIGTERM, and checks that the node exits cleanly within [`DRAIN`] on an idle machine.
fn assert_stops_in_time(node: Process) {
    let (begun, mut deadline) = (Instant::now(), Deadline::after(DRAIN));
    assert_eq!(node.stop(Signal::TERM).code(), Some(0));
    let took = begun.elapsed();
    assert!(!deadline.has_passed(), "it took {took:?}");
}

/// The API's socket with this request written to it.
fn request(home: &Path, text: &str) -> UnixStream {
    let mut stream = UnixStream::connect(home.join("api.sock")).unwrap();
    stream.write_all(text.as_bytes()).unwrap();
    stream
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn node_stops_in_time_despite_open_connections() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let node = Process::spawn_quiet(&mut command(&home, &["node", "--listen", "127.0.0.1:0"]));
    wait_for_startup(&home);
    let life = request(&home, "GET /v1/life HTTP/1.1\r\nhost: localhost\r\n\r\n");
    let events = request(&home, "GET /v1/events HTTP/1.1\r\nhost: localhost\r\n\r\n");
    let half = request(&home, "POST /v1/chat HTTP/1.1\r\nhost: localhost\r\ncontent-length: 9\r\n");
    let idle = request(&home, "");
    let mut lines = BufReader::new(life).lines();
    let told = lines.find(|line| line.as_ref().is_ok_and(|line| line.starts_with('{')));
    let told: Value = serde_json::from_str(&told.unwrap().unwrap()).unwrap();
    assert!(["running", "degraded"].contains(&told["state"].as_str().unwrap()), "{told}");

    assert_stops_in_time(node);
    drop((events, half, idle));

    // One that still waits for others to found a network with it.
    let home = directory.path().join("founder");
    let [own, other, listen] = [free_place(), free_place(), free_place()];
    let found = format!("{own},{other}");
    let arguments = ["node", "--listen", &listen, "--monitor", &own, "--found", &found];
    let node = Process::spawn_quiet(&mut command(&home, &arguments));
    block_until("it initializes", || {
        let response = blocking_get(TcpStream::connect(&own).ok()?, "/health/startup").ok()?;
        response.body?.contains("initializing").then_some(())
    });
    assert_stops_in_time(node);
}

#[test]
fn systemd_learns_that_a_node_is_ready_alive_and_stopping() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let place = directory.path().join("notify");
    let socket = UnixDatagram::bind(&place).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut run = command(&home, &["node", "--listen", "127.0.0.1:0"]);
    run.env("NOTIFY_SOCKET", &place).env("WATCHDOG_USEC", "400000");
    let node = Process::spawn_quiet(&mut run);
    let until_told = |wanted: &str| {
        let mut told = Vec::new();
        while !told.last().is_some_and(|it: &String| it.starts_with(wanted)) {
            let mut bytes = [0; 4096];
            let length = socket.recv(&mut bytes).unwrap_or_else(|_| panic!("{wanted}: {told:?}"));
            told.push(String::from_utf8_lossy(&bytes[..length]).into_owned());
        }
    };
    for wanted in ["READY=1", "STATUS=", "WATCHDOG=1", "WATCHDOG=1"] {
        until_told(wanted);
    }
    assert_eq!(node.stop(Signal::TERM).code(), Some(0));
    until_told("STOPPING=1");
}

#[test]
fn a_part_that_fails_is_named_in_the_status_until_it_works() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let nowhere = directory.path().join("link").display().to_string();
    std::os::unix::fs::symlink("unmounted", &nowhere).unwrap();
    let node = ["node", "--listen", "127.0.0.1:0", "--backup", &nowhere];
    let _node = Process::spawn_quiet(&mut command(&home, &node));
    wait_for_startup(&home);
    let life = block_until("backups fail", || {
        let life = json(&home, &["status"])["life"].clone();
        let reasons = life["reasons"].as_array().unwrap().iter();
        reasons.clone().any(|it| it["part"] == "backup").then_some(life.clone())
    });
    assert_eq!(life["state"], "degraded");
    let words = String::from_utf8(run(&home, &["status"]).stdout).unwrap();
    assert!(words.contains("backup is failing: "), "{words}");
}

#[test]
fn limits_and_security_levels_are_enforced() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let refused = |security: &str| {
        let output = run(&home, &["node", "--listen", "127.0.0.1:0", "--security", security]);
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    };
    let (code, said) = refused("high");
    assert_eq!(code, Some(2), "{said}");
    for demand in ["backups: set backup to", "an allow list"] {
        assert!(said.contains(demand), "{said}");
    }
    let backups = directory.path().join("backups").display().to_string();
    let sealed =
        ["node", "--listen", "127.0.0.1:0", "--security", "production", "--backup", &backups];
    let output = run(&home, &sealed);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success() && said.contains("a sealed identity"), "{said}");

    let mut node = command(&home, &["node", "--log-format", "json"]);
    node.envs([("BITCRAPS_MAX_GAMES", "1"), ("BITCRAPS_PORT", "0"), ("BITCRAPS_DEBUG", "true")]);
    node.envs([("BITCRAPS_LAN", "off"), ("BITCRAPS_MAX_BANDWIDTH_MBPS", "10")]);
    let log = directory.path().join("log");
    node.stdout(Stdio::null()).stderr(std::fs::File::create(&log).unwrap());
    let _node = Process::spawn(&mut node);
    wait_for_startup(&home);
    json(&home, &["table", "open", "one", "1000"]);
    let output = run(&home, &["table", "open", "two", "1000"]);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success() && said.contains("max_games"), "{said}");
    let log = std::fs::read_to_string(log).unwrap();
    let lines = log.lines().filter(|line| !line.starts_with("warning: "));
    let lines: Vec<Value> = lines.map(|line| serde_json::from_str(line).unwrap()).collect();
    let is_final = |line: &&Value| line["message"] == "final" && line["height"].as_u64() > Some(0);
    assert!(lines.iter().any(|line| is_final(&line) && line["level"] == "debug"), "{log}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_connection_lasts_no_longer_than_a_session_may() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    // The waits are shorter than the handshake timeout, which also ends the connection.
    for (limit, ends, wait_ms) in [("off", false, 2500), ("1s", true, 9000)] {
        let at = free_place();
        let node = ["node", "--listen", &at, "--session-timeout", limit];
        let _node = Process::spawn_quiet(&mut command(&home, &node));
        wait_for_startup(&home);
        let mut stream = TcpStream::connect(&at).unwrap();
        stream.set_read_timeout(Some(Duration::from_millis(wait_ms))).unwrap();
        // Nothing arrives before this side begins: either the node hangs up, or time passes.
        let has_ended = stream.read(&mut [0; 64]).is_ok();
        assert_eq!(has_ended, ends, "{limit}");
    }
}

#[test]
fn missing_address_is_a_usage_error_unless_the_node_may_wait_for_it() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    for (wait, code, text) in [("off", 2, "set `listen_wait`"), ("1s", 1, "waiting up to 1 s")] {
        let output = run(&home, &["node", "--listen", "203.0.113.77:7711", "--listen-wait", wait]);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{errors}");
        assert!(errors.contains(text), "{errors}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_choice_of_removing_dealers_is_remembered() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let is_off = |flags: &[&str]| {
        let log = directory.path().join("log");
        let mut node =
            command(&home, &[&["node", "--listen", "off", "--lan", "off"], flags].concat());
        node.stderr(std::fs::File::create(&log).unwrap());
        assert_stops_in_time(Process::spawn_ready(&mut node));
        std::fs::read_to_string(log).unwrap().contains("not removed automatically")
    };
    let starts = [&[][..], &["--remove-dealers", "off"], &[], &["--remove-dealers", "on"], &[]];
    assert_eq!(starts.map(is_off), [false, true, true, false, false]);
    assert_eq!(run(&home, &["node", "--remove-dealers", "no"]).status.code(), Some(2));

    assert!(is_off(&["--remove-dealers", "off"]));
    let target = directory.path().join("backups");
    let target = target.to_str().unwrap();
    json(&home, &["backup", "create", "--target", target]);
    std::fs::remove_file(home.join("remove-dealers")).unwrap();
    json(&home, &["backup", "restore", "--replace", "--target", target]);
    assert!(is_off(&[]), "a restore brings the choice back");
}

#[test]
fn removal_of_dealers_follows_flag_variable_file_and_remembered_flag() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    // An empty variable counts as unset.
    let with = |variable: &str, arguments: &[&str]| {
        let mut command = command(&home, arguments);
        command.env("BITCRAPS_REMOVE_DEALERS", variable);
        command
    };
    let is_off = |variable: &str, flags: &[&str]| {
        let mut node = with(variable, &["node", "--listen", "off", "--lan", "off"]);
        let mut node = Process::spawn_ready(node.args(flags).stderr(Stdio::piped()));
        node.signal(Signal::TERM);
        node.read_stderr().contains("not removed automatically")
    };
    let assert_applies = |variable: &str, value: &str, origin: &str| {
        let view = crate::cli::blocking::json_of(&mut with(variable, &["config", "show"]));
        let mut settings = view["settings"].as_array().unwrap().iter();
        let shown = settings.find(|it| it["name"] == "remove_dealers").unwrap();
        assert_eq!(shown["value"], value);
        assert!(shown["origin"].as_str().unwrap().ends_with(origin), "{shown}");
        assert_eq!(is_off(variable, &[]), value == "off", "{shown}");
    };
    assert_applies("off", "off", "BITCRAPS_REMOVE_DEALERS");
    assert_applies("", "on", "default");
    // As release 0.5.0 wrote it.
    std::fs::write(home.join("remove-dealers"), "off\n").unwrap();
    assert_applies("", "off", "remove-dealers");
    std::fs::write(home.join("bitcraps.toml"), "remove_dealers = true").unwrap();
    assert_applies("", "on", "bitcraps.toml");
    assert_applies("off", "off", "BITCRAPS_REMOVE_DEALERS");
    assert!(is_off("on", &["--remove-dealers", "off"]));
}

/// Each value and where it comes from, in all the ways in which it can be set.
#[test]
fn the_settings_say_where_they_come_from() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("bitcraps.toml"), "links = 7\nprofile = 'server'")
        .unwrap();
    let mut show = command(directory.path(), &["config", "show", "--json", "--log", "info"]);
    let show = show.env("BITCRAPS_PORT", "7000").env("BITCRAPS_SESSION_TIMEOUT", "12h");
    let view: Value = serde_json::from_slice(&show.output().unwrap().stdout).unwrap();
    let settings = view["settings"].as_array().unwrap();
    let of = |name: &str| {
        let setting = settings.iter().find(|it| it["name"] == name).unwrap();
        [&setting["value"], &setting["origin"]].map(|it| it.as_str().unwrap().to_owned())
    };
    let file = directory.path().join("bitcraps.toml").display().to_string();
    assert_eq!(of("links"), ["7", &file]);
    assert_eq!(of("listen"), ["0.0.0.0:7000", "the variable BITCRAPS_PORT"]);
    assert_eq!(of("session_timeout"), ["12h", "the variable BITCRAPS_SESSION_TIMEOUT"]);
    assert_eq!(of("log"), ["info", "the command line"]);
    assert_eq!(of("monitor"), ["127.0.0.1:7714", "the profile server"]);
    assert_eq!(of("exchange"), ["on", "default"]);

    std::fs::write(directory.path().join("bitcraps.toml"), "links = 0\nlan = 'maybe'").unwrap();
    let check = run(directory.path(), &["config", "check"]);
    let said = String::from_utf8(check.stderr).unwrap();
    assert_eq!(check.status.code(), Some(2));
    assert!(said.contains("links: \"0\"") && said.contains("lan: \"maybe\""), "{said}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn four_nodes_found_a_network_and_wiped_node_rejoins() {
    let directory = tempfile::tempdir().unwrap();
    let monitors: Vec<String> = (0..4).map(|_| free_place()).collect();
    let places: Vec<String> = (0..4).map(|_| free_place()).collect();
    let (found, peers) = (monitors.join(","), places.join(","));
    let home = |index: usize| directory.path().join(format!("node-{index}"));
    let start = |index: usize| {
        let (listen, monitor) = (&places[index], &monitors[index]);
        let arguments = ["node", "--listen", listen, "--monitor", monitor];
        let others = ["--found", &found, "--peers", &peers, "--lan", "off"];
        Process::spawn_quiet(&mut command(&home(index), &[&arguments[..], &others].concat()))
    };
    let mut nodes: Vec<Process> = (0..4).map(start).collect();
    let ready = |index: usize| {
        block_until("it is caught up", || {
            run(&home(index), &["health", "ready"]).status.success().then_some(())
        });
        json(&home(index), &["status"])
    };
    let first = ready(0);
    for index in 1..4 {
        assert_eq!(ready(index)["network"], first["network"]);
    }
    assert_eq!(first["validators"], 4);

    drop(nodes.pop());
    std::fs::remove_dir_all(home(3)).unwrap();
    nodes.push(start(3));
    let back = ready(3);
    assert_eq!((&back["network"], &back["validator"]), (&first["network"], &Value::Null));
}
