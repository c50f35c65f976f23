//! `bitcraps doctor` on set-ups that are broken in one way each, and what a report of a fault holds.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use rustix::process::{Pid, Signal, WaitOptions, waitpid};
use serde_json::Value;

use crate::cli::blocking::{command, json, run};
use crate::cluster::{block_until, free_place};
use crate::process::Process;
use crate::support::{dealt_validator, wait_for_startup};

/// A way to break a validator's setup, and the expected diagnosis.
struct Case {
    name: &'static str,
    /// Breaks the data directory, and returns the environment variables to set.
    breaks: fn(&Path, &mut Broken) -> Vec<(&'static str, String)>,
    /// The check that must fail, and what it must name.
    check: &'static str,
    cause: &'static str,
}

/// Resources that must stay alive while the setup is broken.
#[derive(Default)]
struct Broken {
    listener: Option<TcpListener>,
    node: Option<Process>,
}

/// The data directory of the only validator of a network, which has run.
fn validator(directory: &Path) -> PathBuf {
    let home = dealt_validator(directory);
    let node = Process::spawn_quiet(&mut command(&home, &["node", "--listen", "127.0.0.1:0"]));
    wait_for_startup(&home);
    let to = json(&home, &["status"])["address"].as_str().unwrap().to_owned();
    json(&home, &["transfer", &to, "1"]);
    drop(node);
    home
}

fn examine(home: &Path, variables: &[(&str, String)]) -> (Value, Option<i32>) {
    let mut doctor = command(home, &["doctor", "--json"]);
    let there = [("BITCRAPS_LISTEN", "127.0.0.1:0"), ("BITCRAPS_LAN", "off")];
    let output = doctor.envs(there).envs(variables.iter().cloned()).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    let view = serde_json::from_slice(&output.stdout);
    (view.unwrap_or_else(|error| panic!("{error}: {said}")), output.status.code())
}

const CASES: [Case; 15] = [
    Case {
        name: "a setting is wrong",
        breaks: |home, _| {
            fs::write(home.join("bitcraps.toml"), "lisen = '127.0.0.1:1'").unwrap();
            vec![]
        },
        check: "settings",
        cause: "did you mean listen?",
    },
    Case {
        name: "others can read the identity",
        breaks: |home, _| {
            fs::set_permissions(home.join("identity"), fs::Permissions::from_mode(0o644)).unwrap();
            vec![]
        },
        check: "identity",
        cause: "readable by other users (mode 644)",
    },
    Case {
        name: "the passphrase's file is missing",
        breaks: |home, _| {
            let file = home.with_file_name("passphrase");
            fs::write(&file, "correct horse battery staple").unwrap();
            fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
            let name = file.display().to_string();
            json(home, &["key", "seal", "--new-passphrase-file", &name]);
            vec![("BITCRAPS_PASSPHRASE_FILE", format!("{name}.txt"))]
        },
        check: "identity",
        cause: "passphrase.txt",
    },
    Case {
        name: "there is no network",
        breaks: |home, _| {
            fs::remove_file(home.join("genesis")).unwrap();
            vec![]
        },
        check: "network",
        cause: "has no network yet",
    },
    Case {
        name: "the genesis is damaged",
        breaks: |home, _| {
            fs::write(home.join("genesis"), "genesis").unwrap();
            vec![]
        },
        check: "network",
        cause: "a genesis is a binary file",
    },
    Case {
        name: "the journal is damaged",
        breaks: |home, _| {
            let journal = fs::read_dir(home.join("journal")).unwrap().map(|it| it.unwrap().path());
            let file = journal.filter(|it| it.extension().is_some_and(|it| it == "journal")).min();
            let file = file.unwrap();
            let mut bytes = fs::read(&file).unwrap();
            let middle = bytes.len() / 2;
            bytes[middle] ^= 1;
            fs::write(&file, bytes).unwrap();
            vec![]
        },
        check: "journal",
        cause: "is damaged at byte",
    },
    Case {
        name: "another program uses the port",
        breaks: |_, broken| {
            let listener = broken.listener.insert(TcpListener::bind("127.0.0.1:0").unwrap());
            vec![("BITCRAPS_LISTEN", listener.local_addr().unwrap().to_string())]
        },
        check: "ports",
        cause: "Address already in use",
    },
    Case {
        name: "two settings name the same port",
        breaks: |_, _| {
            let place = free_place();
            vec![("BITCRAPS_LISTEN", place.clone()), ("BITCRAPS_MONITOR", place)]
        },
        check: "ports",
        cause: "Address already in use",
    },
    Case {
        name: "a validator is configured as a light node",
        breaks: |_, _| vec![("BITCRAPS_LIGHT", "on".into())],
        check: "role",
        cause: "the key of a validator",
    },
    Case {
        name: "the identity does not meet the security level",
        breaks: |home, _| {
            let place = home.with_file_name("backups").display().to_string();
            vec![("BITCRAPS_SECURITY", "production".into()), ("BITCRAPS_BACKUP", place)]
        },
        check: "security",
        cause: "requires a sealed identity",
    },
    Case {
        name: "nobody is where the peers should be",
        breaks: |_, _| vec![("BITCRAPS_PEERS", free_place())],
        check: "peers",
        cause: "connection refused",
    },
    Case {
        name: "the clock was set back",
        breaks: |home, _| {
            let file = fs::File::options().append(true).open(home.join("identity")).unwrap();
            file.set_modified(SystemTime::now() + Duration::from_secs(3600)).unwrap();
            vec![]
        },
        check: "clock",
        cause: "s behind",
    },
    Case {
        name: "backups go to where none can be",
        breaks: |home, _| {
            let place = home.join("genesis").join("backups").display().to_string();
            vec![("BITCRAPS_BACKUP", place)]
        },
        check: "settings",
        cause: "genesis/backups",
    },
    Case {
        name: "backups have stopped",
        breaks: |home, _| {
            let place = home.with_file_name("backups").display().to_string();
            fs::create_dir_all(&place).unwrap();
            vec![("BITCRAPS_BACKUP", place)]
        },
        check: "backups",
        cause: "no backup of this node",
    },
    Case {
        name: "the other validators are away",
        breaks: |home, broken| {
            let beside = |name: &str| home.with_file_name(name);
            let [one, two] = ["one", "two"].map(|name| {
                let home = beside(name);
                json(&home, &["key", "card"])["card"].as_str().unwrap().to_owned()
            });
            json(&beside("one"), &["network", "new", "--validator", &one, "--validator", &two]);
            fs::remove_dir_all(home).unwrap();
            fs::rename(beside("one"), home).unwrap();
            let mut node = command(home, &["node", "--listen", "127.0.0.1:0"]);
            broken.node = Some(Process::spawn_quiet(&mut node));
            wait_for_startup(home);
            vec![]
        },
        check: "quorum",
        cause: "1 of 2 validators are reachable",
    },
];

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn doctor_diagnoses_broken_setups_and_passes_healthy_ones() {
    let directory = tempfile::tempdir().unwrap();
    let sound = validator(directory.path());
    let (view, code) = examine(&sound, &[]);
    assert_eq!((view["ok"].as_bool(), code), (Some(true), Some(0)), "{view:#}");
    for Case { name, breaks, check, cause } in CASES {
        let directory = tempfile::tempdir().unwrap();
        let home = directory.path().join("node");
        copy(&sound, &home);
        let mut broken = Broken::default();
        let variables = breaks(&home, &mut broken);
        let (view, code) = examine(&home, &variables);
        let checks = view["checks"].as_array().unwrap();
        let wrong: Vec<&Value> = checks.iter().filter(|it| it["ok"] == false).collect();
        let named = wrong.iter().find(|it| it["name"] == check);
        let named = named.unwrap_or_else(|| panic!("{name}: {view:#}"));
        assert!(named["state"].as_str().unwrap().contains(cause), "{name}: {named:#}");
        assert!(!named["next"].as_str().unwrap().is_empty(), "{name}: {named:#}");
        assert_eq!((view["ok"].as_bool(), code), (Some(false), Some(1)), "{name}");
    }
}

/// Copies a stopped node with the permissions of its files.
pub(crate) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let (kind, to) = (entry.file_type().unwrap(), to.join(entry.file_name()));
        if kind.is_dir() {
            copy(&entry.path(), &to);
        } else if kind.is_file() {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

#[test]
fn health_prints_one_document_and_names_failing_parts() {
    let directory = tempfile::tempdir().unwrap();
    let cards = ["one", "two"].map(|name| json(&directory.path().join(name), &["key", "card"]));
    let [one, two] = cards.each_ref().map(|it| it["card"].as_str().unwrap());
    let home = directory.path().join("one");
    json(&home, &["network", "new", "--validator", one, "--validator", two]);
    let mut node = command(&home, &["node", "--listen", "off", "--lan", "off", "--backup"]);
    std::os::unix::fs::symlink("unmounted", directory.path().join("link")).unwrap();
    node.arg(directory.path().join("link"));
    let _node = Process::spawn_quiet(&mut node);
    wait_for_startup(&home);
    let (view, code) = block_until("the backup fails", || {
        let output = run(&home, &["health", "ready", "--json"]);
        let view: Value = serde_json::from_slice(&output.stdout).unwrap();
        (view["failing"][0]["part"] == "backup").then_some((view, output.status.code()))
    });
    assert_eq!((&view["ok"], code), (&Value::Bool(false), Some(1)));
}

#[test]
fn bug_report_has_the_listed_files_and_no_secrets() {
    let directory = tempfile::tempdir().unwrap();
    let home = validator(directory.path());
    let mut run = command(&home, &["node", "--listen", "127.0.0.1:0", "--api", "127.0.0.1:0"]);
    let _node = Process::spawn_quiet(&mut run);
    wait_for_startup(&home);
    let ticket = json(&home, &["invite", "--chips", "7"])["ticket"].as_str().unwrap().to_owned();
    let phrase = json(&home, &["key", "export"]);
    let file = directory.path().join("report.tar.gz");
    let mut report = command(&home, &["bugreport", "--json", "--out"]);
    let report = report.arg(&file).env("BITCRAPS_PEERS", &ticket).output().unwrap();
    let view: Value = serde_json::from_slice(&report.stdout).unwrap();
    let listed = view["contains"].as_array().unwrap().iter();
    let listed: Vec<String> =
        listed.map(|it| format!("bitcraps-report/{}", it["name"].as_str().unwrap())).collect();

    let packed = flate2::read::GzDecoder::new(fs::File::open(&file).unwrap());
    let (mut names, mut all) = (Vec::new(), String::new());
    for entry in tar::Archive::new(packed).entries().unwrap() {
        let mut entry = entry.unwrap();
        names.push(entry.path().unwrap().display().to_string());
        entry.read_to_string(&mut all).unwrap();
    }
    assert_eq!(names, listed);
    assert!(names.contains(&"bitcraps-report/diagnostics.json".to_owned()), "{names:?}");
    assert!(all.contains("bitcraps_height") && all.contains("\"quorum\""), "{all}");
    let token = fs::read_to_string(home.join("api.token")).unwrap();
    for secret in [ticket.as_str(), token.trim(), phrase["phrase"].as_str().unwrap()] {
        assert!(!all.contains(secret), "{secret}");
    }
}

#[test]
#[cfg(not(any(feature = "bluetooth", feature = "s3")))]
fn advice_to_install_a_feature_keeps_those_of_the_build() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let built = if cfg!(feature = "internet") { "internet," } else { "" };
    for (variable, value, missing) in [
        ("BITCRAPS_BLUETOOTH", "on", "bluetooth-vendored"),
        ("BITCRAPS_BACKUP", "s3://bucket/a", "s3"),
    ] {
        let (view, _) = examine(&home, &[(variable, value.into())]);
        assert!(view.to_string().contains(&format!("--features {built}{missing}")), "{view}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn suspended_node_is_named_by_doctor_a_second_start_and_a_waiting_command() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let start = ["node", "--listen", "off"];
    let node = Process::spawn_ready(&mut command(&home, &start));
    node.signal(Signal::STOP);
    waitpid(Some(Pid::from_child(&node.child)), WaitOptions::UNTRACED).unwrap();
    let problem = format!("the node's process {} is suspended, as by Ctrl-Z", node.child.id());

    let (view, code) = examine(&home, &[]);
    let check = view["checks"].as_array().unwrap().iter().find(|it| it["name"] == "node").unwrap();
    assert_eq!((code, check["state"].as_str()), (Some(1), Some(problem.as_str())));
    assert!(!view.to_string().contains("is in use"), "{view}");
    let second = run(&home, &start);
    assert_eq!(second.status.code(), Some(4));
    assert!(String::from_utf8_lossy(&second.stderr).contains(&problem));

    let mut balance =
        Process::spawn(command(&home, &["balance"]).stdout(Stdio::null()).stderr(Stdio::piped()));
    let mut lines = BufReader::new(balance.child.stderr.take().unwrap()).lines();
    assert!(lines.next().unwrap().unwrap().starts_with(&format!("note: {problem}")));
    node.signal(Signal::CONT);
    assert!(balance.child.wait().unwrap().success());
}
