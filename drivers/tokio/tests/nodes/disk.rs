//! Real nodes with a full or corrupted disk, and with a sealed identity.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::cli::blocking::{command, json, run};
use crate::cli::{BITCRAPS, text};
use crate::cluster::block_until;
use crate::process::Process;
use crate::support::dealt_validator;

/// Payments that must fill the little room that the node is given.
const PAYMENTS: usize = 2_000;

/// Runs the node until it is ready. No file of its may grow beyond so many kilobytes.
fn start(data_dir: &Path, kilobytes: Option<u64>, passphrase: Option<&str>) -> Process {
    let limit = kilobytes.map_or("unlimited".to_owned(), |limit| (2 * limit).to_string());
    let mut command = Command::new("sh");
    let script = format!("trap '' XFSZ; ulimit -f {limit}; exec \"$0\" \"$@\"");
    command.env_clear().arg("-c").arg(script).arg(BITCRAPS).arg("--data-dir").arg(data_dir);
    command.args(["node", "--listen", "127.0.0.1:0", "--log", "error"]).stdin(Stdio::null());
    if let Some(passphrase) = passphrase {
        command.env("BITCRAPS_PASSPHRASE", passphrase);
    }
    Process::spawn_ready(command.stderr(Stdio::piped()))
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_full_disk_ends_the_node_with_its_own_code_and_nothing_is_lost() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    let mut node = start(&data_dir, Some(150), None);
    let to = json(&data_dir, &["status"])["address"].as_str().unwrap().to_owned();
    let mut height = 0;
    for _ in 0..PAYMENTS {
        let paid = run(&data_dir, &["transfer", &to, "1", "--json"]);
        if !paid.status.success() {
            break;
        }
        let paid: Value = serde_json::from_slice(&paid.stdout).unwrap();
        height = paid["height"].as_u64().unwrap();
    }
    let said = node.read_stderr();
    assert_eq!(node.child.wait().unwrap().code(), Some(5), "{said}");
    assert!(said.contains("free some disk space and restart"), "{said}");

    let checked = json(&data_dir, &["store", "check"]);
    assert_eq!(checked["sound"], true, "{checked}");
    let node = start(&data_dir, None, None);
    let status = json(&data_dir, &["status"]);
    assert!(status["height"].as_u64().unwrap() >= height && height > 0, "{status}");
    assert!(run(&data_dir, &["transfer", &to, "1"]).status.success());
    drop(node);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn services_name_a_disk_error_and_recover_without_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    let obstacles = ["audit/00000000000000000000.log", "history.redb", "role"];
    for name in obstacles {
        std::fs::create_dir_all(data_dir.join(name).join("in the way")).unwrap();
    }
    let _node = start(&data_dir, None, None);
    let services = ["audit", "history", "state-files"];
    let failing = || {
        let status = text(&run(&data_dir, &["status"]).stdout);
        services.map(|name| status.contains(&format!("{name} is failing")))
    };
    block_until("all of them fail", || (failing() == [true; 3]).then_some(()));
    let said = text(&run(&data_dir, &["history"]).stderr);
    assert!(said.contains("history is paused") && said.contains("os error"), "{said}");
    let said = text(&run(&data_dir, &["doctor"]).stdout);
    assert!(said.contains("`history.redb`, and it resumes by itself"), "{said}");
    for line in ["FAIL   audit: ", "warn   history: ", "warn   state-files: "] {
        assert!(said.contains(line), "{said}");
    }

    for name in obstacles {
        std::fs::rename(data_dir.join(name), directory.path().join(name.replace('/', "-")))
            .unwrap();
    }
    block_until("all of them work", || (failing() == [false; 3]).then_some(()));
    assert!(json(&data_dir, &["history"])["account"].is_object());
    assert_eq!(json(&data_dir, &["audit", "verify"])["events"]["started"], 1);
    assert!(data_dir.join("role").is_file());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn host_stores_its_options_rules_and_address_once_it_can() {
    let directory = tempfile::tempdir().unwrap();
    let home = directory.path().join("host");
    json(&home, &["key", "card"]);
    let obstacles = ["night-rules.json", "link-address"].map(|name| home.join(name));
    obstacles.iter().for_each(|path| std::fs::create_dir(path).unwrap());
    let web = crate::cluster::free_place();
    let address = web.replace("127.0.0.1", "craps.example");
    let line = format!("host --min 5 --listen off --web {web} --web-url http://{address}/");
    let host =
        crate::night::Terminal::start(directory.path(), "host", &Vec::from_iter(line.split(' ')));
    host.prints("Type help").await;
    obstacles.iter().for_each(|path| std::fs::remove_dir(path).unwrap());
    crate::rescue::quit(host).await;
    let read = |name| std::fs::read_to_string(home.join(name)).unwrap();
    assert!(read("host-options").contains("--min=5\n"));
    assert!(read("night-rules.json").starts_with('{'));
    assert_eq!(read("link-address"), address);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn bot_joins_once_it_can_write_its_files() {
    let directory = tempfile::tempdir().unwrap();
    let (data_dir, log) = (directory.path().join("host"), directory.path().join("log"));
    json(&data_dir, &["key", "card"]);
    std::fs::write(data_dir.join("bots"), "in the way").unwrap();
    let mut host = command(&data_dir, &["host", "--bots", "1", "--lan", "off"]);
    host.args(["--listen", "127.0.0.1:0", "--web", "127.0.0.1:0"]).stdout(Stdio::null());
    let _host = Process::spawn(host.stderr(std::fs::File::create(&log).unwrap()));
    block_until("the bot pauses", || {
        std::fs::read_to_string(&log).unwrap().contains("bot-1 pauses until").then_some(())
    });
    std::fs::remove_file(data_dir.join("bots")).unwrap();
    block_until("the bot joins", || {
        run(&data_dir, &["balance", "bot-1"]).status.success().then_some(())
    });
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn corrupt_journal_is_refused_checked_and_repaired() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    let node = start(&data_dir, None, None);
    let to = json(&data_dir, &["status"])["address"].as_str().unwrap().to_owned();
    for _ in 0..5 {
        assert!(run(&data_dir, &["transfer", &to, "1"]).status.success());
    }
    let in_use = run(&data_dir, &["store", "check"]);
    assert_eq!(in_use.status.code(), Some(4), "{}", text(&in_use.stderr));
    drop(node);

    // The first file ends with epoch 0, which has no blocks.
    let files = std::fs::read_dir(data_dir.join("journal")).unwrap();
    let files = files.map(|file| file.unwrap().path());
    let journal = files.filter(|file| file.extension().is_some_and(|it| it == "journal")).max();
    let journal = journal.unwrap();
    let mut bytes = std::fs::read(&journal).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&journal, bytes).unwrap();
    let refused = run(&data_dir, &["node", "--listen", "127.0.0.1:0"]);
    let said = text(&refused.stderr);
    assert_eq!(refused.status.code(), Some(4), "{said}");
    assert!(said.contains("is damaged at byte") && said.contains("store repair"), "{said}");
    assert_eq!(run(&data_dir, &["store", "check"]).status.code(), Some(4));
    let would = json(&data_dir, &["store", "repair", "--dry-run"]);
    let did = json(&data_dir, &["store", "repair"]);
    assert_eq!((&would["blocks"], &would["changed"]), (&did["blocks"], &Value::Bool(false)));
    assert!(did["blocks"].as_u64().unwrap() > 0, "{did}");
    assert_eq!(json(&data_dir, &["store", "check"])["after_loss"], true);

    // It was the only validator: nobody can vouch for it, and it does not vote.
    let node = start(&data_dir, None, None);
    let status = json(&data_dir, &["status"]);
    assert!(status["abstains"].is_string(), "{status}");
    assert_eq!(status["height"], did["newest_block"]);
    drop(node);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn sealed_identity_needs_passphrase_and_restores_from_phrase() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    let with = |data_dir: &Path, passphrase: &str, arguments: &[&str]| {
        command(data_dir, arguments).env("BITCRAPS_PASSPHRASE", passphrase).output().unwrap()
    };
    let open = json(&data_dir, &["key", "export"]);
    assert!(with(&data_dir, "right", &["key", "seal"]).status.success());
    let absent = run(&data_dir, &["node"]);
    assert_eq!(absent.status.code(), Some(2));
    assert!(text(&absent.stderr).contains("is sealed: give its passphrase"));
    let wrong = with(&data_dir, "wrong", &["key", "export"]);
    assert_eq!(wrong.status.code(), Some(2));
    assert!(text(&wrong.stderr).contains("another passphrase"));
    let right = with(&data_dir, "right", &["key", "export", "--json"]);
    assert_eq!(serde_json::from_slice::<Value>(&right.stdout).unwrap(), open);
    drop(start(&data_dir, None, Some("right")));

    let new = directory.path().join("new");
    let mut import = command(&new, &["key", "import", "--json"]);
    let mut import = import.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let phrase = open["phrase"].as_str().unwrap();
    import.stdin.take().unwrap().write_all(phrase.as_bytes()).unwrap();
    let imported = import.wait_with_output().unwrap();
    let imported: Value = serde_json::from_slice(&imported.stdout).unwrap();
    assert_eq!(imported["address"], open["address"]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_backup_made_under_load_restores_and_a_changed_one_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    let target = directory.path().join("backups");
    let target = target.to_str().unwrap();
    let node = start(&data_dir, None, None);
    let to = json(&data_dir, &["status"])["address"].as_str().unwrap().to_owned();
    for has_snapshot in [false, true] {
        if has_snapshot {
            json(&data_dir, &["store", "snapshot"]);
        }
        for _ in 0..5 {
            assert!(run(&data_dir, &["transfer", &to, "1"]).status.success());
        }
        let made = json(&data_dir, &["backup", "create", "--target", target]);
        assert!(made["height"].as_u64().unwrap() > 0, "{made}");
    }
    let phrase = json(&data_dir, &["key", "export"])["phrase"].as_str().unwrap().to_owned();
    drop(node);
    let listed = json(&data_dir, &["backup", "list", "--target", target]);
    assert_eq!(listed.as_array().unwrap().len(), 2);
    assert_eq!((&listed[0]["full"], &listed[1]["full"]), (&true.into(), &false.into()));

    // The newest backup needs neither of the other files, but their damage fails a verification.
    let check = |verb| {
        let output = run(&data_dir, &["--json", "backup", verb, "--target", target]);
        (output.status.code().unwrap(), serde_json::from_slice::<Value>(&output.stdout).unwrap())
    };
    let (code, verified) = check("verify");
    assert_eq!((code, &verified["damaged"], &verified["files"]), (0, &json!([]), &json!(2)));
    let mut paths = std::fs::read_dir(target).unwrap().map(|entry| entry.unwrap().path());
    let history = paths.find(|path| path.extension().unwrap() == "history").unwrap();
    for path in [Path::new(target).join(listed[0]["name"].as_str().unwrap()), history.clone()] {
        let intact = std::fs::read(&path).unwrap();
        std::fs::write(&path, &intact[..intact.len() - 1]).unwrap();
        let (code, verified) = check("verify");
        let name = path.file_name().unwrap().to_str();
        assert_eq!((code, &verified["damaged"]), (1, &json!([name])));
        let (code, listed) = check("list");
        assert_eq!(
            (code == 0, listed[0]["restorable"] == true),
            (path == history, path == history)
        );
        std::fs::write(&path, intact).unwrap();
    }
    std::fs::remove_file(history).unwrap();
    let gap = json!([[listed[0]["height"].as_u64().unwrap() + 1, listed[1]["after"]]]);
    let (code, verified) = check("verify");
    assert_eq!((code, &verified["missing_blocks"]), (0, &gap));
    assert_eq!(check("list").1[1]["missing_blocks"], gap);

    let new = directory.path().join("new");
    let mut import = command(&new, &["key", "import"]);
    let mut import = import.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    import.stdin.take().unwrap().write_all(phrase.as_bytes()).unwrap();
    assert!(import.wait().unwrap().success());
    let dry = json(&new, &["backup", "restore", "--dry-run", "--target", target]);
    assert!(!new.join("journal").exists());
    let restored = json(&new, &["backup", "restore", "--target", target]);
    assert_eq!(restored["state_root"], dry["state_root"]);
    let node = start(&new, None, None);
    let status = json(&new, &["status"]);
    assert_eq!(status["state_root"], restored["state_root"]);
    assert_eq!(status["height"], restored["height"]);
    assert!(status["abstains"].is_string(), "{status}");
    drop(node);
    assert_eq!(json(&new, &["audit", "verify"])["first"], 0);
    let again = run(&new, &["backup", "restore", "--target", target]);
    assert_eq!(again.status.code(), Some(2), "{}", text(&again.stderr));

    let name = listed[1]["name"].as_str().unwrap();
    let file = Path::new(target).join(name);
    let mut bytes = std::fs::read(&file).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&file, &bytes).unwrap();
    let refused = run(&data_dir, &["backup", "verify", "--target", target]);
    assert_eq!(refused.status.code(), Some(4), "{}", text(&refused.stderr));
    std::fs::write(&file, &bytes[..middle]).unwrap();
    let refused = run(&data_dir, &["backup", "verify", "--target", target]);
    assert_eq!(refused.status.code(), Some(4), "{}", text(&refused.stderr));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn snapshot_is_made_on_demand_and_refusals_are_audited() {
    let directory = tempfile::tempdir().unwrap();
    let data_dir = dealt_validator(directory.path());
    let node = start(&data_dir, None, None);
    let status = json(&data_dir, &["status"]);
    assert_eq!(status["snapshot"], Value::Null);
    let made = json(&data_dir, &["store", "snapshot"])["height"].clone();
    assert!(made.as_u64().unwrap() > status["height"].as_u64().unwrap(), "{made}");

    let to = status["address"].as_str().unwrap();
    let refused = run(&data_dir, &["transfer", to, "99999999999"]);
    assert_eq!(refused.status.code(), Some(1), "{}", text(&refused.stderr));
    assert_eq!(run(&data_dir, &["table", "show", "77"]).status.code(), Some(1));
    drop(node);

    let node = start(&data_dir, None, None);
    assert_eq!(json(&data_dir, &["status"])["snapshot"], made);
    drop(node);
    let exported = text(&run(&data_dir, &["audit", "export"]).stdout);
    let entries = exported.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let refusals: Vec<Value> = entries.filter(|entry| entry["event"] == "refused").collect();
    let [refusal] = &refusals[..] else { panic!("{refusals:?}") };
    assert_eq!(refusal["request"], "POST /v1/transactions");
    assert_eq!(refusal["code"], "refused");
    assert!(refusal["reason"].as_str().unwrap().contains("chips"), "{refusal}");
    assert_eq!(json(&data_dir, &["audit", "verify"])["events"]["refused"], 1);
}
