//! Backups to a real S3-compatible server in its own process: without faults, with a failure during
//! an upload, and with modified objects.
//!
//! `BITCRAPS_S3_SERVER` names the program `s3s-fs`. If it is not set, the tests print a notice and
//! are skipped.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::thread::sleep;
use std::time::Duration;

use bitcraps_store::backup::HEADER_BYTES;
use serde_json::{Value, json};

use crate::cli::blocking::{command, json_of};
use crate::cluster::block_until;
use crate::fault::{Fault, Faults};
use crate::process::Process;
use crate::support::dealt_validator;

const TARGET: &str = "s3://chips/backups/alice";

/// The server, its files, and a validator without a network around it.
struct S3Fixture {
    node: Process,
    _server: Option<Process>,
    faults: Faults,
    /// Last, so that it is removed after the processes are killed.
    directory: tempfile::TempDir,
}

impl S3Fixture {
    fn start() -> Option<Self> {
        let Some(program) = std::env::var_os("BITCRAPS_S3_SERVER") else {
            crate::skip::left_out("an S3 server, named by BITCRAPS_S3_SERVER");
            return None;
        };
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir_all(directory.path().join("store/chips")).unwrap();
        let at = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let mut server = Command::new(program);
        server
            .args(["--host", "127.0.0.1", "--port", &at.port().to_string()])
            .args(["--access-key", "ID", "--secret-key", "SECRET"])
            .arg(directory.path().join("store"));
        let server = Process::spawn_quiet(&mut server);
        block_until("the server starts", || TcpStream::connect(at).ok());
        let faults = Faults::before(at);
        let node = start_node(directory.path(), faults.address());
        let s3 = Self { node, _server: Some(server), faults, directory };
        // After that one, the node makes no backup that a test's faults could hit.
        block_until("the node backs up its first change of epoch", || {
            let hourly = s3.json(&["backup", "list", "--target", "s3://chips/hourly"]);
            hourly.as_array()?.iter().any(|backup| backup["height"] != 0).then_some(())
        });
        Some(s3)
    }

    fn data_dir(&self) -> PathBuf {
        self.directory.path().join("node")
    }

    fn command(&self, data_dir: &Path, arguments: &[&str]) -> Command {
        s3_command(data_dir, self.faults.address(), arguments)
    }

    fn run(&self, arguments: &[&str]) -> Output {
        self.command(&self.data_dir(), arguments).output().unwrap()
    }

    fn json(&self, arguments: &[&str]) -> Value {
        json_of(&mut self.command(&self.data_dir(), arguments))
    }

    fn backup(&self, command: &str) -> Value {
        self.json(&["backup", command, "--target", TARGET])
    }

    /// Fills some blocks.
    fn pay(&self) {
        let to = self.json(&["status"])["address"].as_str().unwrap().to_owned();
        for _ in 0..5 {
            self.json(&["transfer", &to, "1"]);
        }
    }

    /// The objects in the bucket, as the server keeps them: all that is no note of its own.
    fn objects(&self) -> Vec<PathBuf> {
        let mut found = Vec::new();
        let mut waiting = vec![self.directory.path().join("store/chips")];
        while let Some(directory) = waiting.pop() {
            for entry in fs::read_dir(directory).unwrap() {
                let path = entry.unwrap().path();
                match path.is_dir() {
                    true => waiting.push(path),
                    false => found.push(path),
                }
            }
        }
        found.sort();
        found
    }
}

/// Builds a command with the address and credentials of the store.
fn s3_command(data_dir: &Path, store: SocketAddr, arguments: &[&str]) -> Command {
    let mut command = command(data_dir, arguments);
    command.env("AWS_ENDPOINT_URL", format!("http://{store}"));
    command.env("AWS_ACCESS_KEY_ID", "ID").env("AWS_SECRET_ACCESS_KEY", "SECRET");
    command
}

/// A network of one validator, which runs and backs itself up into the bucket.
fn start_node(directory: &Path, store: SocketAddr) -> Process {
    let data_dir = dealt_validator(directory);
    let run = ["node", "--listen", "127.0.0.1:0", "--backup", "s3://chips/hourly"];
    Process::spawn_ready(s3_command(&data_dir, store, &run).stderr(Stdio::null()))
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[test]
fn backups_in_a_bucket_restore_and_changed_ones_are_refused() {
    let Some(s3) = S3Fixture::start() else { return };
    for _ in 0..2 {
        s3.pay();
        assert!(s3.backup("create")["height"].as_u64().unwrap() > 0);
    }
    let listed = s3.backup("list");
    assert_eq!(listed.as_array().unwrap().len(), 2);
    assert!(listed.as_array().unwrap().iter().all(|backup| backup["restorable"] == true));

    let verified = s3.backup("verify");
    assert_eq!((&verified["height"], &verified["files"]), (&listed[1]["height"], &1.into()));
    let new = s3.directory.path().join("new");
    let phrase = s3.json(&["key", "export"])["phrase"].as_str().unwrap().to_owned();
    let mut import = s3.command(&new, &["key", "import"]);
    let mut import = import.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    std::io::Write::write_all(&mut import.stdin.take().unwrap(), phrase.as_bytes()).unwrap();
    assert!(import.wait().unwrap().success());
    let restore = ["backup", "restore", "--target", TARGET];
    let restored = json_of(&mut s3.command(&new, &restore));
    assert_eq!(restored["state_root"], verified["state_root"]);
    assert_eq!(json_of(&mut s3.command(&new, &["store", "check"]))["after_loss"], true);

    // Every object that the last backup consists of: a byte changed, cut off, and gone.
    let mine = |path: &PathBuf| path.to_string_lossy().contains("backups/alice");
    let mut objects: Vec<PathBuf> = s3.objects().into_iter().filter(mine).collect();
    assert_eq!(listed[1]["attachment"]["state"], "intact");
    let name = listed[1]["name"].as_str().unwrap();
    let header = fs::read(objects.iter().find(|path| path.ends_with(name)).unwrap()).unwrap();
    objects.retain(|path| fs::read(path).unwrap().starts_with(&header[..HEADER_BYTES]));
    assert_eq!(objects.len(), 2, "an index and its part: {objects:?}");
    let verify = || s3.run(&["backup", "verify", "--target", TARGET, name]);
    for object in objects {
        let whole = fs::read(&object).unwrap();
        let middle = whole.len() / 2;
        let mut changed = whole.clone();
        changed[middle] ^= 1;
        for bytes in [&changed[..], &whole[..middle]] {
            fs::write(&object, bytes).unwrap();
            assert!(!verify().status.success(), "{}", object.display());
        }
        fs::remove_file(&object).unwrap();
        assert!(!verify().status.success(), "without {}", object.display());
        fs::write(&object, whole).unwrap();
    }
    assert!(verify().status.success());

    let prune = ["backup", "prune", "--target", TARGET, "--keep-days", "0"];
    s3.pay();
    s3.json(&["store", "snapshot"]);
    s3.pay();
    block_until("a backup begins at the snapshot", || {
        (s3.backup("create")["full"] == false).then_some(())
    });
    assert!(s3.json(&prune)["removed"].as_array().unwrap().len() >= 2);
    assert_eq!(s3.backup("list").as_array().unwrap().len(), 1);
    let verified = s3.backup("verify");
    assert_eq!((&verified["files"], &verified["missing_blocks"]), (&2.into(), &json!([])));
}

#[test]
fn partial_upload_is_unlisted_and_pruned() {
    let Some(s3) = S3Fixture::start() else { return };
    s3.pay();
    s3.backup("create");
    let before = s3.objects();
    let prune = |dry: bool| {
        let dry: &[&str] = if dry { &["--dry-run"] } else { &[] };
        let prune = ["backup", "prune", "--target", TARGET, "--unfinished-hours", "0"];
        s3.json(&[&prune[..], dry].concat())["unfinished"].as_array().unwrap().len()
    };
    let create = ["backup", "create", "--full", "--target", TARGET];

    // The store refuses the index, after it took the parts: the command fails, and cleans up.
    s3.faults.set(Fault::Refuse);
    let refused = s3.run(&create);
    assert_eq!(refused.status.code(), Some(2), "{}", text(&refused));
    assert!(text(&refused).contains("503"), "{}", text(&refused));
    s3.faults.set(Fault::None);
    assert_eq!(s3.objects(), before, "nothing is left");

    // The connection breaks whenever the index is sent, and so does each that would clean up.
    s3.faults.set(Fault::Cut);
    let cut = s3.run(&create);
    assert_eq!(cut.status.code(), Some(2), "{}", text(&cut));
    s3.faults.set(Fault::None);
    assert!(s3.objects().len() > before.len(), "its part is left");

    // The command is killed while the store is silent.
    s3.faults.set(Fault::Stall);
    let mut killed = s3.command(&s3.data_dir(), &create).spawn().unwrap();
    s3.faults.wait_for_stall();
    killed.kill().unwrap();
    killed.wait().unwrap();
    s3.faults.set(Fault::None);

    assert_eq!(s3.backup("list").as_array().unwrap().len(), 1, "only what is whole");
    assert_eq!(s3.backup("verify")["files"], 1);
    sleep(Duration::from_secs(1));
    assert_eq!((prune(true), prune(false), prune(false)), (2, 2, 0));
    assert_eq!(s3.objects(), before);

    // It continues from its earlier state.
    s3.pay();
    let name = &s3.backup("create")["name"];
    assert_eq!(s3.backup("verify")["backup"], *name);
}

#[test]
fn unreachable_store_and_bad_credentials_are_reported() {
    let Some(s3) = S3Fixture::start() else { return };
    let data_dir = s3.data_dir();
    let list = ["backup", "list", "--target", TARGET];
    let wrong = s3.command(&data_dir, &list).env("AWS_SECRET_ACCESS_KEY", "OTHER").output();
    let wrong = wrong.unwrap();
    assert_eq!(wrong.status.code(), Some(2));
    assert!(text(&wrong).contains("SignatureDoesNotMatch"), "{}", text(&wrong));
    let none = s3.command(&data_dir, &list).env_remove("AWS_ACCESS_KEY_ID").output().unwrap();
    assert_eq!(none.status.code(), Some(2));
    assert!(text(&none).contains("s3.toml (mode 600)"), "{}", text(&none));
    let mut away = s3.command(&data_dir, &list);
    let away = away.env("AWS_ENDPOINT_URL", "http://127.0.0.1:1").output().unwrap();
    assert_eq!(away.status.code(), Some(2));
    assert!(text(&away).contains("cannot list s3://chips/backups/alice"), "{}", text(&away));
    let other = s3.run(&["backup", "list", "--target", "s3:///backups"]);
    assert!(text(&other).contains("the bucket name is missing"), "{}", text(&other));
}

/// Stores an empty object or creates a bucket, without credentials.
fn put(server: SocketAddr, path: &str) -> Option<()> {
    let mut stream = TcpStream::connect(server).ok()?;
    let request = format!("PUT /{path} HTTP/1.1\r\nHost: {server}\r\nContent-Length: 0\r\n\r\n");
    std::io::Write::write_all(&mut stream, request.as_bytes()).ok()?;
    BufReader::new(stream).lines().next()?.ok()?.contains(" 200 ").then_some(())
}

#[test]
#[ignore = "needs a server at BITCRAPS_S3_ADDRESS; `.ci/long seaweedfs` starts one"]
fn long_listing_and_failed_read_lose_no_backup() {
    let server = std::env::var("BITCRAPS_S3_ADDRESS").unwrap().parse().unwrap();
    block_until("the bucket is created", || put(server, "chips"));
    // They sort before the backups, and fill the first page of a listing.
    for number in 0..1100 {
        block_until("an object is stored", || {
            put(server, &format!("chips/backups/alice/0{number}"))
        });
    }
    let directory = tempfile::tempdir().unwrap();
    let faults = Faults::before(server);
    let node = start_node(directory.path(), faults.address());
    let mut s3 = S3Fixture { node, _server: None, faults, directory };
    let mut newest = Value::Null;
    for flags in [&[][..], &[], &["--full"], &[]] {
        s3.pay();
        newest = s3.json(&[&["backup", "create", "--target", TARGET], flags].concat());
    }
    s3.node.child.kill().unwrap();
    s3.node.child.wait().unwrap();
    fs::remove_dir_all(s3.data_dir().join("journal")).unwrap();
    sleep(Duration::from_secs(1));

    let name = newest["name"].as_str().unwrap();
    let prune = ["backup", "prune", "--target", TARGET, "--keep-days", "0"];
    // First the newest backup's index, then the content of all.
    for object in [&*name.to_owned().leak(), "/00000000"] {
        s3.faults.set(Fault::FailRead(object));
        for command in [&["backup", "restore", "--target", TARGET][..], &prune] {
            let failed = s3.run(command);
            assert!(!failed.status.success(), "{command:?}");
            assert!(text(&failed).contains(object), "{}", text(&failed));
        }
    }
    s3.faults.set(Fault::None);
    assert_eq!(s3.backup("list").as_array().unwrap().len(), 4);
    assert_eq!(s3.json(&prune)["removed"].as_array().unwrap().len(), 3);
    assert_eq!(s3.backup("restore")["backup"], name);
    assert_eq!(s3.json(&["store", "check"])["newest_block"], newest["height"]);
}
