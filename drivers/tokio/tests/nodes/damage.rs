//! `doctor` against a real start, for every file of real data directories and every kind of damage.
//! The files are listed, not named, so that new ones are covered.

use std::fs;
use std::io::Seek as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, lchown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use bitcraps_protocol::collections::SortedMap;
use rustix::process::{Signal, geteuid};
use serde_json::Value;
use tokio::net::TcpSocket;

use crate::cli::BITCRAPS;
use crate::cli::blocking::{command, json, run};
use crate::cluster::block_until;
use crate::doctor::copy;
use crate::process::Process;
use crate::sampling::sample;

/// The user who runs the commands if the test runs as root, whom permissions do not restrict.
const NOBODY: u32 = 65_534;
const ROLES: [&str; 4] = ["validator", "player", "light", "relay"];
const SETTINGS: &str = "listen = '127.0.0.1:0'\nlan = 'off'\napi = '127.0.0.1:0'\n";
/// With these, a start also depends on the audit log and the plugin's directory.
const VALIDATOR_SETTINGS: &str = "security = 'staging'\nweb = '127.0.0.1:0'\n\
    [[plugin]]\nname = 'idle'\nrun = ['/bin/sh', '-c', ':']\n";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Damage {
    Missing,
    Empty,
    Truncated,
    Garbage,
    FromOtherNode,
    FromOtherNetwork,
    /// A directory in place of a file, or a file in place of a directory.
    WrongType,
    Unreadable,
    ReadOnly,
}

const DAMAGES: [Damage; 9] = [
    Damage::Missing,
    Damage::Empty,
    Damage::Truncated,
    Damage::Garbage,
    Damage::FromOtherNode,
    Damage::FromOtherNetwork,
    Damage::WrongType,
    Damage::Unreadable,
    Damage::ReadOnly,
];

/// Starts a node. Returns its `ready` line, or its standard error if it exits first.
fn try_start(mut command: Command) -> Result<(Process, Value), String> {
    let mut log = tempfile::tempfile().unwrap();
    command.arg("--json").stdout(Stdio::piped()).stderr(log.try_clone().unwrap());
    let mut node = Process::spawn(&mut command);
    let parse = |line: &str| serde_json::from_str::<Value>(line).unwrap();
    if node.read_until(|line| parse(line)["ready"] == true) {
        let ready = parse(node.lines.last().unwrap());
        return Ok((node, ready));
    }
    log.rewind().unwrap();
    Err(std::io::read_to_string(log).unwrap())
}

/// The stopped nodes of a private network, one for each of [`ROLES`].
struct Network {
    directory: PathBuf,
    relay_ticket: String,
    /// Reserves the nodes' former ports, so that restarted nodes do not dial those of other tests.
    ports: Vec<TcpSocket>,
}

impl Network {
    /// Runs the nodes until all are synced, and calls `while_running` before it stops them.
    fn create(directory: PathBuf, while_running: impl FnOnce(&Self)) -> Self {
        let homes = ROLES.map(|role| directory.join(role));
        let [validator, player, light, relay] = &homes;
        for home in &homes {
            fs::create_dir_all(home).unwrap();
            let more = if home == validator { VALIDATOR_SETTINGS } else { "" };
            fs::write(home.join("bitcraps.toml"), format!("{SETTINGS}{more}")).unwrap();
        }
        let card = json(validator, &["key", "card"]);
        json(validator, &["network", "new", "--private", "--validator", text(&card["card"])]);
        let start = |home, arguments: &[&str]| try_start(command(home, arguments)).unwrap();
        let mut nodes = vec![start(validator, &["node"])];
        // Tickets of later epochs leave a milestone.
        block_until("epoch 1", || (json(validator, &["status"])["epoch"] != 0).then_some(()));
        let invite = |flags: &[&str]| {
            text(&json(validator, &[&["invite"], flags].concat())["ticket"]).to_owned()
        };
        let relay_ticket = invite(&["--relay"]);
        nodes.push(start(player, &["join", &invite(&["--chips", "5"])]));
        nodes.push(start(light, &["join", &invite(&["--chips", "5"]), "--light"]));
        nodes.push(start(relay, &["relay", &relay_ticket]));
        for home in &homes {
            block_until("it is synced", || {
                run(home, &["health", "ready"]).status.success().then_some(())
            });
        }
        let mut network = Self { directory, relay_ticket, ports: Vec::new() };
        while_running(&network);
        for (node, ready) in nodes.into_iter().rev() {
            assert!(node.stop(Signal::TERM).success());
            let socket = TcpSocket::new_v4().unwrap();
            socket.set_reuseaddr(true).unwrap();
            // Best effort: another process may have taken it already.
            let _ = socket.bind(text(&ready["listen"]).parse().unwrap());
            network.ports.push(socket);
        }
        network
    }

    fn home(&self, role: &str) -> PathBuf {
        self.directory.join(role)
    }

    /// The arguments that start a node again.
    fn restart(&self, role: &str) -> Vec<&str> {
        if role == "relay" { vec!["relay", &self.relay_ticket] } else { vec!["node"] }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// Lists `directory` itself and everything readable below it, except sockets.
fn list(directory: &Path) -> Vec<PathBuf> {
    let mut paths = vec![directory.to_owned()];
    for entry in fs::read_dir(directory).into_iter().flatten() {
        let path = entry.unwrap().path();
        if path.is_dir() || path.is_file() {
            paths.extend(list(&path));
        }
    }
    paths.sort();
    paths
}

/// The paths below `home`, with their contents and modification times.
fn snapshot(home: &Path) -> impl PartialEq + use<> {
    let state = |path: PathBuf| {
        let modified = fs::metadata(&path).and_then(|it| it.modified()).ok();
        (fs::read(&path).ok(), modified, path)
    };
    list(home).into_iter().map(state).collect::<Vec<_>>()
}

fn doctor(mut command: Command) -> Vec<Value> {
    let output = command.args(["doctor", "--json"]).output().unwrap();
    let view: Value = serde_json::from_slice(&output.stdout).unwrap();
    view["checks"].as_array().unwrap().clone()
}

/// The failed checks, except for free disk space, which depends on the machine.
fn alarms(checks: &[Value]) -> Vec<&Value> {
    checks.iter().filter(|it| it["ok"] == false && it["name"] != "disk").collect()
}

fn expect_no_alarm(home: &Path) -> Vec<Value> {
    let checks = doctor(command(home, &[]));
    assert_eq!(alarms(&checks), Vec::<&Value>::new(), "{}", home.display());
    checks
}

/// Checks that `doctor` finds nothing in any role, running or stopped, and knows the role.
fn expect_no_false_alarms(network: &Network) {
    for (role, name) in ROLES.into_iter().zip(["validator", "player", "light node", "relay"]) {
        let home = network.home(role);
        expect_no_alarm(&home);
        if role == "validator" {
            // The others need it as their peer.
            continue;
        }
        let stopped = network.directory.join(format!("stopped-{role}"));
        copy(&home, &stopped);
        let verdict = expect_no_alarm(&stopped).pop().unwrap();
        assert_eq!(verdict["state"], format!("not running; can start as a {name}"));
    }
}

impl Damage {
    /// Damages `path`. `donor` is the same path in another node's directory, where that applies.
    fn apply(self, path: &Path, donor: Option<&Path>) {
        let is_directory = path.is_dir();
        let remove = || {
            if is_directory { fs::remove_dir_all(path) } else { fs::remove_file(path) }.unwrap();
        };
        let set_mode = |mode| fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
        match self {
            Self::Missing => remove(),
            Self::Empty if is_directory => {
                remove();
                fs::create_dir(path).unwrap();
            }
            Self::Empty => fs::write(path, "").unwrap(),
            Self::Truncated => {
                let bytes = fs::read(path).unwrap();
                fs::write(path, &bytes[..bytes.len() / 2]).unwrap();
            }
            Self::Garbage => fs::write(path, [0xf7; 300]).unwrap(),
            Self::FromOtherNode | Self::FromOtherNetwork if is_directory => {
                remove();
                copy(donor.unwrap(), path);
            }
            Self::FromOtherNode | Self::FromOtherNetwork => {
                fs::copy(donor.unwrap(), path).unwrap();
            }
            Self::WrongType => {
                remove();
                if is_directory { fs::write(path, "") } else { fs::create_dir(path) }.unwrap();
            }
            Self::Unreadable => set_mode(0),
            Self::ReadOnly => set_mode(if is_directory { 0o500 } else { 0o400 }),
        }
    }
}

struct Case {
    role: &'static str,
    /// Relative to the data directory; empty for the directory itself.
    file: PathBuf,
    damage: Damage,
    donor: Option<PathBuf>,
}

fn cases(network: &Network, other: &Network) -> Vec<Case> {
    let mut cases = Vec::new();
    for role in ROLES {
        let home = network.home(role);
        for path in list(&home) {
            let file = path.strip_prefix(&home).unwrap();
            for damage in DAMAGES {
                let donors: Vec<PathBuf> = match damage {
                    Damage::FromOtherNode => {
                        ROLES.iter().filter(|it| **it != role).map(|it| network.home(it)).collect()
                    }
                    Damage::FromOtherNetwork => vec![other.home(role)],
                    _ => Vec::new(),
                };
                let donor = donors.iter().map(|it| it.join(file)).find(|it| it.exists());
                let applies = match damage {
                    _ if path == home => matches!(damage, Damage::Unreadable | Damage::ReadOnly),
                    Damage::Truncated | Damage::Garbage => path.is_file(),
                    _ => donors.is_empty() || donor.is_some(),
                };
                if applies {
                    cases.push(Case { role, file: file.to_owned(), damage, donor });
                }
            }
        }
    }
    cases
}

/// Runs commands as a user to whom file permissions apply.
struct User {
    program: PathBuf,
    /// The id to switch to, if the test runs as root.
    id: Option<u32>,
}

impl User {
    fn new(directory: &Path) -> Self {
        let program = PathBuf::from(BITCRAPS);
        if !geteuid().is_root() {
            return Self { program, id: None };
        }
        // The build directory may be closed to other users. Another process writes the copy,
        // because a file that this one has open for writing could not be executed.
        let copied = directory.join("bitcraps");
        if fs::hard_link(&program, &copied).is_err() {
            assert!(Command::new("cp").arg(&program).arg(&copied).status().unwrap().success());
        }
        fs::set_permissions(directory, fs::Permissions::from_mode(0o755)).unwrap();
        let user = Self { program: copied, id: Some(NOBODY) };
        if user.command(directory).arg("--version").output().is_ok() {
            return user;
        }
        crate::skip::left_out("a second user for file permissions");
        Self { program, id: None }
    }

    fn command(&self, home: &Path) -> Command {
        let mut command = Command::new(&self.program);
        command.env_clear().arg("--data-dir").arg(home).stdin(Stdio::null());
        // Without its settings file, a node would use a fixed port and announce itself.
        command.envs([("BITCRAPS_LISTEN", "127.0.0.1:0"), ("BITCRAPS_LAN", "off")]);
        if let Some(id) = self.id {
            command.uid(id).gid(id);
        }
        command
    }

    fn take(&self, home: &Path) {
        for path in list(home).into_iter().filter(|_| self.id.is_some()) {
            lchown(path, self.id, self.id).unwrap();
        }
    }
}

/// The text of a failed check before its first command, which standard error shows with flags.
fn cause(check: &Value) -> &str {
    text(&check["state"]).split("bitcraps ").next().unwrap()
}

/// Returns whether the node starts, or how `doctor` disagrees with it.
fn compare(network: &Network, user: &User, home: &Path, role: &str) -> Result<bool, String> {
    let before = snapshot(home);
    let checks = doctor(user.command(home));
    if snapshot(home) != before {
        return Err("doctor changed the directory".into());
    }
    let can_start = checks.iter().any(|it| it["name"] == "node" && it["ok"] == true);
    let alarms = alarms(&checks);
    let mut start = user.command(home);
    start.args(network.restart(role));
    match try_start(start) {
        Ok(_) if can_start => Ok(true),
        Ok(_) => Err(format!("it starts, but doctor says {alarms:?}")),
        Err(log) if can_start => Err(format!("doctor finds no obstacle, but: {log}")),
        Err(log) if alarms.iter().any(|it| log.contains(cause(it))) => Ok(false),
        Err(log) => Err(format!("doctor says {alarms:?}, but the start says: {log}")),
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn doctor_and_a_start_agree_on_healthy_and_damaged_data_directories() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let (network, other) = std::thread::scope(|scope| {
        let other = scope.spawn(|| Network::create(directory.join("other"), |_| {}));
        (Network::create(directory.join("own"), expect_no_false_alarms), other.join().unwrap())
    });
    let verdict = expect_no_alarm(&network.home("validator")).pop().unwrap();
    assert_eq!(verdict["state"], "not running; can start as a validator");
    let (light, _) = try_start(command(&network.home("light"), &["node"])).unwrap();
    assert_eq!(json(&network.home("light"), &["status"])["light"], true, "without --light");
    assert!(light.stop(Signal::TERM).success());

    let (user, home) = (User::new(directory), directory.join("damaged"));
    let (mut counts, mut disagreements) = (SortedMap::<_, [u32; 2]>::new(), Vec::new());
    for Case { role, file, damage, donor } in sample(cases(&network, &other).into_iter(), 23) {
        copy(&network.home(role), &home);
        let path = home.join(&file);
        let mode = fs::metadata(&path).unwrap().mode();
        damage.apply(&path, donor.as_deref());
        user.take(&home);
        match compare(&network, &user, &home, role) {
            Ok(starts) => counts.entry(damage).or_default()[usize::from(starts)] += 1,
            Err(how) => disagreements.push(format!("{role}, {file:?}, {damage:?}: {how}")),
        }
        if matches!(damage, Damage::Unreadable | Damage::ReadOnly) {
            // The start may have removed the file.
            let _ = fs::set_permissions(&path, fs::Permissions::from_mode(mode));
        }
        fs::remove_dir_all(&home).unwrap();
    }
    for role in ROLES {
        let home = network.home(role);
        let files = list(&home).into_iter().map(|it| it.strip_prefix(&home).unwrap().to_owned());
        println!("{role}: {:?}", files.collect::<Vec<_>>());
    }
    for (damage, [refused, started]) in &counts {
        println!("{damage:?}: both refuse {refused}, both start {started}");
    }
    assert!(disagreements.is_empty(), "{}", disagreements.join("\n"));
    assert!([0, 1].iter().all(|outcome| counts.values().any(|counts| counts[*outcome] > 0)));
}
