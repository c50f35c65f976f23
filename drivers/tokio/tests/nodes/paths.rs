//! Backup targets that are not where the operator believes, and data on disks that are mounted,
//! read-only or absent.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use rustix::process::Signal;
use serde_json::Value;

use crate::cli::blocking::{answer, command, json, json_of, run};
use crate::cli::{BITCRAPS, text};
use crate::cluster::block_until;
use crate::process::Process;
use crate::support::dealt_validator;

const NODE: [&str; 5] = ["node", "--listen", "off", "--lan", "off"];

fn pay(home: &Path) -> std::process::Output {
    let to = json(home, &["status"])["address"].as_str().unwrap().to_owned();
    run(home, &["transfer", &to, "1"])
}

/// Returns the data directory of a stopped validator that has made a payment.
fn used_validator(directory: &Path) -> PathBuf {
    let home = dealt_validator(directory);
    let node = Process::spawn_ready(&mut command(&home, &NODE));
    assert!(pay(&home).status.success());
    node.stop(Signal::TERM);
    home
}

/// Builds a command that runs after `mounts`, a shell script, in a mount namespace of its own.
fn with_mounts(mounts: &str, home: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new("unshare");
    command.args(["-rm", "sh", "-ec", &format!("{mounts}; exec \"$@\""), "sh", BITCRAPS]);
    command.arg("--data-dir").arg(home).args(arguments);
    command.current_dir(home.parent().unwrap()).stdin(Stdio::null());
    command
}

fn can_mount() -> bool {
    let mounted = Command::new("unshare").args("-rm mount -t tmpfs none /tmp".split(' ')).output();
    let can = mounted.is_ok_and(|output| output.status.success());
    if !can {
        crate::skip::left_out("`unshare` and user namespaces");
    }
    can
}

/// Returns the reason why `part` of the running node fails, if it does.
fn failure(home: &Path, part: &str) -> Option<String> {
    let reasons = json(home, &["status"])["life"]["reasons"].take();
    let found = reasons.as_array()?.iter().find(|reason| reason["part"] == part)?;
    Some(found["reason"].as_str()?.to_owned())
}

/// Starts a node in `directory`, and checks that the start, `status` and `doctor` report `cause`.
fn assert_reported(home: &Path, directory: &Path, cause: &str) {
    let mut node = command(home, &NODE);
    let mut node = Process::spawn_ready(node.current_dir(directory).stderr(Stdio::piped()));
    let reason = block_until("the target is checked", || failure(home, "backup-target"));
    assert!(reason.contains(cause), "{reason}");
    assert!(answer(home, &["status"]).contains(cause));
    let doctor = || {
        let output = command(home, &["doctor"]).current_dir(directory).output().unwrap();
        let report = text(&output.stdout);
        let is_failure = |line: &str| line.starts_with("FAIL   backups:") && line.contains(cause);
        assert!(report.lines().any(is_failure), "{report}");
    };
    doctor();
    node.signal(Signal::TERM);
    let log = node.read_stderr();
    assert!(log.contains(cause), "{log}");
    doctor();
}

#[test]
fn mistaken_target_is_refused_before_the_node_starts() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    for (setting, cause) in [
        ("backup = 'smb://localhost/backups'", "is not a plain local path"),
        (r#"backup = "D:\backups""#, "in single quotes"),
        ("backup = 'node/genesis'", "is a file"),
        ("backup_every = '5m'", "there is no backup target"),
    ] {
        fs::write(home.join("bitcraps.toml"), setting).unwrap();
        for arguments in [&NODE[..], &["config", "check"]] {
            let output = command(&home, arguments).current_dir(directory.path()).output().unwrap();
            let is_named = text(&output.stderr).contains(cause);
            assert!(output.status.code() == Some(2) && is_named, "{output:?}");
        }
    }
    assert!(!directory.path().join("smb:").exists());
    let new = directory.path().join("new");
    assert_eq!(run(&new, &["host", "--backup-every", "5m"]).status.code(), Some(2));
    assert!(!new.join("genesis").exists());
}

#[test]
fn target_is_remembered_until_it_is_turned_off() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let disk = directory.path().join("disk").display().to_string();
    // Returns whether the disk has the last block of a run with these flags.
    let is_backed_up = |flags: &[&str]| {
        let node = Process::spawn_ready(command(&home, &NODE).args(flags));
        assert!(pay(&home).status.success());
        node.stop(Signal::TERM);
        let verified = json(&home, &["backup", "verify", "--target", &disk]);
        verified["height"] == json(&home, &["store", "check"])["newest_block"]
    };
    assert!(is_backed_up(&["--backup", &disk]));
    assert!(is_backed_up(&["--backup-every", "30m"]));
    let made = json(&home, &["backup", "create"]);
    assert!(Path::new(&disk).join(made["name"].as_str().unwrap()).exists());
    for action in ["list", "verify", "prune"] {
        json(&home, &["backup", action]);
    }
    assert!(!is_backed_up(&["--backup", "off"]));
    assert!(!is_backed_up(&[]));
    assert_eq!(run(&home, &["backup", "create"]).status.code(), Some(2));
}

#[test]
fn target_of_another_computer_degrades_the_node_and_is_not_created() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let disk = directory.path().join("disk");
    for place in [disk.to_str().unwrap(), r"D:\backups", "s3://bucket/a"] {
        fs::write(home.join("game-backups.other"), place).unwrap();
        let mut node = command(&home, &NODE);
        // Without credentials, no store is contacted.
        node.env_remove("AWS_ACCESS_KEY_ID").env_remove("AWS_SECRET_ACCESS_KEY");
        let node = Process::spawn_ready(node.current_dir(directory.path()));
        let reason = block_until("the backups fail", || failure(&home, "backup"));
        assert!(reason.contains(place), "{reason}");
        node.stop(Signal::TERM);
    }
    assert!(!disk.exists() && !directory.path().join(r"D:\backups").exists());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn link_to_an_absent_disk_is_reported_and_the_node_starts() {
    const CAUSE: &str = "is a link to unmounted";
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let link = directory.path().join("link");
    symlink("unmounted", &link).unwrap();
    fs::write(home.join("bitcraps.toml"), format!("backup = '{}/backups'", link.display()))
        .unwrap();
    assert_reported(&home, directory.path(), CAUSE);
    let check = run(&home, &["config", "check"]);
    assert!(check.status.success() && text(&check.stderr).contains(CAUSE), "{check:?}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn relative_target_is_a_failure_only_once_it_leads_elsewhere() {
    const REMARK: &str = "depends on the working directory; to be safe, use its full path";
    let directory = tempfile::tempdir().unwrap();
    let home = used_validator(directory.path());
    let usual = directory.path().canonicalize().unwrap();
    let other = tempfile::tempdir().unwrap();
    fs::write(home.join("bitcraps.toml"), "backup = 'backups'").unwrap();
    let run_in = |directory: &Path, arguments: &[&str]| {
        command(&home, arguments).current_dir(directory).output().unwrap()
    };
    let assert_remarked = |directory: &Path| {
        let doctor = run_in(directory, &["doctor"]);
        let report = text(&doctor.stdout);
        let is_remark = |line: &str| line.starts_with("ok     backups:") && line.contains(REMARK);
        assert!(report.lines().any(is_remark), "{report}");
        doctor.status.code()
    };
    for arguments in [["backup", "create"], ["config", "check"]] {
        let output = run_in(&usual, &arguments);
        assert!(output.status.success() && text(&output.stderr).contains(REMARK), "{output:?}");
    }

    let mut node = command(&home, &NODE);
    let mut node = Process::spawn_ready(node.current_dir(&usual).stderr(Stdio::piped()));
    block_until("the target is recorded", || home.join("backup-target").exists().then_some(()));
    assert!(pay(&home).status.success());
    assert_eq!(json(&home, &["status"])["life"]["reasons"], Value::Array(Vec::new()));
    assert_eq!([assert_remarked(&usual), assert_remarked(other.path())], [Some(0); 2]);
    node.signal(Signal::TERM);
    let log = node.read_stderr();
    assert!(log.contains(REMARK), "{log}");
    assert_remarked(&usual);

    let earlier = format!("earlier backups are in {}", usual.join("backups").display());
    assert_reported(&home, other.path(), &earlier);
}

#[test]
fn directory_that_an_earlier_release_made_for_a_url_stays_in_use() {
    let directory = tempfile::tempdir().unwrap();
    let home = used_validator(directory.path());
    let backup = |arguments: &[&str]| {
        let mut command = command(&home, &["backup"]);
        command.args(arguments).args(["--target", "smb://localhost/a"]);
        command.current_dir(directory.path()).output().unwrap().status.code()
    };
    assert_eq!([backup(&["create", "--dry-run"]), backup(&["create"])], [Some(2); 2]);
    fs::create_dir_all(directory.path().join("smb:/localhost/a")).unwrap();
    assert_eq!([backup(&["create"]), backup(&["verify"])], [Some(0); 2]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn backups_wait_for_an_unmounted_disk_and_write_nothing_in_its_place() {
    if !can_mount() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let disk = directory.path().join("disk");
    fs::create_dir(&disk).unwrap();
    let mut first = with_mounts("mount -t tmpfs none disk", &home, &NODE);
    let node = Process::spawn_ready(first.args(["--backup", "disk/backups"]));
    block_until("the target is recorded", || home.join("backup-target").exists().then_some(()));
    node.stop(Signal::TERM);
    assert_eq!(run(&home, &["backup", "create"]).status.code(), Some(2));
    assert_reported(&home, directory.path(), "no disk is mounted at");

    // The disk returns once the test has written to the pipe.
    let pipe = directory.path().join("plug");
    let mounts = "mkfifo plug; (timeout 60 cat plug; mount -t tmpfs none disk) >/dev/null 2>&1 & :";
    let mut node = Process::spawn_ready(with_mounts(mounts, &home, &NODE).stderr(Stdio::piped()));
    block_until("the backups wait", || failure(&home, "backup"));
    assert!(pay(&home).status.success());
    fs::write(pipe, "").unwrap();
    let failing = || failure(&home, "backup").or_else(|| failure(&home, "backup-target"));
    block_until("the backups resume", || failing().is_none().then_some(()));
    node.signal(Signal::TERM);
    let log = node.read_stderr();
    assert!(log.contains("backed up to"), "{log}");
    assert_eq!(fs::read_dir(&disk).unwrap().count(), 0);
}

#[test]
fn unmounted_disk_on_another_file_system_is_a_warning() {
    if !can_mount() {
        return;
    }
    const UNMOUNTED: &str = "mount -t tmpfs none /run; mkdir -p /run/media/stick";
    const CAUSE: &str =
        "no disk is mounted for /run/media/stick, so it is on the file system of /run";
    let directory = tempfile::tempdir().unwrap();
    let home = used_validator(directory.path());
    fs::write(home.join("bitcraps.toml"), "backup = '/run/media/stick'").unwrap();
    let doctor = |mounts: &str| {
        let script = format!(r#"{mounts}; "$1" "$2" "$3" backup create"#);
        let output = with_mounts(&script, &home, &["doctor"]).output().unwrap();
        let report = text(&output.stdout);
        assert!(!report.contains("FAIL   backup"), "{report}");
        [text(&output.stderr).contains(CAUSE), report.contains(&format!("warn   backups: {CAUSE}"))]
    };
    assert_eq!(doctor(UNMOUNTED), [true; 2]);
    assert_eq!(doctor(&format!("{UNMOUNTED}; mount -t tmpfs none /run/media/stick")), [false; 2]);
}

#[test]
fn backup_off_forgets_the_target_unless_a_directory_has_that_name() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let off = directory.path().join("off");
    let run_with = |target: &str| {
        let mut node = command(&home, &NODE);
        node.args(["--backup", target]).current_dir(directory.path()).stderr(Stdio::piped());
        let mut node = Process::spawn_ready(&mut node);
        node.signal(Signal::TERM);
        node.read_stderr()
    };
    let records = ["backup-target", "game-backups.other"].map(|name| home.join(name));
    fs::create_dir(&off).unwrap();
    let mut node = command(&home, &NODE);
    let output = node.args(["--backup", "off"]).current_dir(directory.path()).output().unwrap();
    let has_advice = text(&output.stderr).contains("write ./off");
    assert!(output.status.code() == Some(2) && has_advice, "{output:?}");
    let log = run_with("./off");
    assert!(log.contains("backed up to ./off"), "{log}");

    let renamed = directory.path().join("renamed");
    fs::rename(&off, &renamed).unwrap();
    fs::write(&records[1], format!("{}\n", renamed.display())).unwrap();
    let log = run_with("none");
    assert!(log.contains("now off") && log.contains("renamed"), "{log}");
    assert!(!off.exists() && !records[0].exists());
    assert_eq!(fs::read_to_string(&records[1]).unwrap(), "");
    json(&home, &["backup", "verify", "--target", renamed.to_str().unwrap()]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn renamed_backups_are_listed_with_their_dates_and_restored() {
    let directory = tempfile::tempdir().unwrap();
    let home = used_validator(directory.path());
    let target = directory.path().join("stick");
    let backup = |arguments: &[&str]| {
        let mut command = command(&home, &["backup"]);
        command.args(arguments).arg("--target").arg(&target).env("TZ", "UTC");
        command
    };
    let missing = backup(&["list"]).output().unwrap();
    assert!(missing.status.success() && text(&missing.stderr).contains("does not exist"));
    let mut made = json_of(&mut backup(&["create"]));
    let time = jiff::Timestamp::from_second(made["created"].as_i64().unwrap()).unwrap();
    let listed = text(&backup(&["list"]).output().unwrap().stdout);
    let end = time.strftime("made %F %T; secrets: the node had none\n").to_string();
    assert!(listed.ends_with(&end), "{listed}");

    for name in ["before-upgrade.backup", "friday-2026-12-30.backup", "no extension"] {
        fs::rename(target.join(made["name"].as_str().unwrap()), target.join(name)).unwrap();
        made["name"] = name.into();
        if name.ends_with(".backup") {
            let listed = json_of(&mut backup(&["list"]));
            assert_eq!(listed[0]["attachment"]["state"], "intact");
            for (key, value) in made.as_object().unwrap() {
                assert_eq!(listed[0][key], *value);
            }
            assert_eq!(json_of(&mut backup(&["verify"]))["height"], made["height"]);
        }
        assert_eq!(json_of(&mut backup(&["restore", "--replace", name]))["height"], made["height"]);
    }
}

#[test]
fn journal_at_a_mount_point_is_repaired_and_restored() {
    if !can_mount() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let home = used_validator(directory.path());
    let mount = "mount --bind node/journal node/journal";
    let mounted = |arguments: &[&str]| json_of(&mut with_mounts(mount, &home, arguments));
    let height = mounted(&["backup", "create", "--target", "saved"])["height"].clone();
    let paths = fs::read_dir(home.join("journal")).unwrap().map(|it| it.unwrap().path());
    let segment =
        paths.filter(|it| it.extension().is_some_and(|it| it == "journal")).max().unwrap();
    let mut bytes = fs::read(&segment).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&segment, bytes).unwrap();

    let read_only = format!("{mount}; mount -o remount,bind,ro node/journal");
    let restore = ["backup", "restore", "--replace", "--target", "saved"];
    for arguments in [&["store", "repair"][..], &restore] {
        let dry = with_mounts(&read_only, &home, arguments).arg("--dry-run").output().unwrap();
        assert_eq!(dry.status.code(), Some(6), "{dry:?}");
        let aside = mounted(arguments)["aside"].clone();
        assert_eq!(Path::new(aside.as_str().unwrap()).parent().unwrap(), home.join("journal"));
        assert_eq!(mounted(&["store", "check"])["sound"], true);
    }
    assert_eq!(mounted(&["store", "check"])["newest_block"], height);
}

#[test]
fn journal_on_a_read_only_disk_is_checked_unless_it_is_in_use() {
    if !can_mount() {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let home = used_validator(directory.path());
    let mounts = "mount --bind node node; mount -o remount,bind,ro node";
    let read_only = |arguments: &[&str]| with_mounts(mounts, &home, arguments).output().unwrap();
    assert!(text(&read_only(&["doctor"]).stdout).contains("remount the disk"));
    assert_eq!(read_only(&["store", "check"]).status.code(), Some(0));
    let _node = Process::spawn_ready(&mut command(&home, &NODE));
    assert!(text(&read_only(&["store", "check"]).stderr).contains("is in use"));
}

#[test]
fn broken_link_is_not_taken_for_lost_data() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    for (number, path) in [home.join("journal"), home.clone()].iter().enumerate() {
        fs::rename(path, directory.path().join(number.to_string())).unwrap();
        symlink("unmounted", path).unwrap();
        let cause = format!("{} is a link to unmounted", path.display());
        for arguments in [&NODE[..], &["host", "--web", "off"], &["store", "repair", "--dry-run"]] {
            let refused = run(&home, arguments);
            assert!(text(&refused.stderr).contains(&cause), "{arguments:?}: {refused:?}");
        }
        let report = text(&run(&home, &["doctor"]).stdout);
        assert!(report.contains(&cause) && !report.contains("join"), "{report}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn node_whose_journal_is_removed_stops_without_confirming() {
    let directory = tempfile::tempdir().unwrap();
    let home = dealt_validator(directory.path());
    let mut node = Process::spawn_ready(command(&home, &NODE).stderr(Stdio::piped()));
    let to = json(&home, &["status"])["address"].as_str().unwrap().to_owned();
    fs::rename(home.join("journal"), directory.path().join("trash")).unwrap();
    assert!(!run(&home, &["transfer", &to, "1"]).status.success());
    let log = node.read_stderr();
    assert!(log.lines().last().unwrap().contains("removed or replaced"), "{log}");
    assert_eq!(node.child.wait().unwrap().code(), Some(4));

    fs::rename(directory.path().join("trash"), home.join("journal")).unwrap();
    let _node = Process::spawn_ready(&mut command(&home, &NODE));
    assert!(pay(&home).status.success());
}
