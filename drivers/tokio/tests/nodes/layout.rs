//! The table of a data directory's files agrees with the manual, the source and real nodes.

use std::fs::{self, File};
use std::path::Path;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_store::data_dir::layout;
use bitcraps_store::data_dir::layout::{Rule, Saved, TABLE};
use flate2::read::GzDecoder;
use serde_json::{Value, json};

use crate::cli::blocking::{answer, command, json, json_of};
use crate::cluster::{free_place, until};
use crate::docs;
use crate::night::Terminal;
use crate::process::send_sigterm;
use crate::support::back_up_without_files;

const ADVICE: &str = "add it to drivers/store/src/data_dir/layout.rs";

#[test]
fn manual_has_the_table() {
    let word = |is_so| if is_so { "yes" } else { "no" };
    let mut expected = SortedMap::new();
    for row in TABLE {
        let [saved, winner] = match row.saved {
            Saved::No => ["no", ""],
            Saved::Chain => ["yes", "longest chain"],
            Saved::Attached(Rule::Record) => ["yes", "rewritten"],
            Saved::Attached(Rule::HighestKey) => ["yes", "newest key"],
            Saved::Attached(Rule::Union) => ["yes", "merged"],
            Saved::Attached(Rule::UnionIfNewer | Rule::Joined) => ["yes", "merged if behind"],
            Saved::Attached(Rule::Newer) => ["yes", "newer"],
            Saved::Attached(Rule::Optional) => ["yes", "newer, optional"],
            Saved::Attached(Rule::WithBlocks) => ["yes", "with the blocks"],
            Saved::Attached(Rule::Own) => ["yes", "own"],
        };
        let cells = [word(row.is_secret), saved, word(row.is_exported()), winner];
        expected.extend(row.names.iter().map(|name| (*name, cells)));
    }
    let (_, page) =
        docs::files("md").find(|it| it.0.ends_with("drivers/docs/operate/storage.md")).unwrap();
    for line in page.lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        let [_, names, _, secret, saved, exported, winner, _] = cells[..] else { continue };
        for name in names.split(", ").map(|name| name.trim_matches(['`', '/'])) {
            assert_eq!(Some([secret, saved, exported, winner]), expected.remove(name), "{name}");
        }
    }
    assert!(expected.is_empty(), "storage.md lacks {expected:?}");
}

/// Finds the files that are written too rarely for the test with real nodes.
#[test]
fn table_has_every_file_that_a_constant_names() {
    let crates = [
        "store/src",
        "host/src",
        "tokio-node/src",
        "tokio/src/cli/commands/hosting",
        "tokio/src/cli/commands/start",
        "tokio/src/cli/game",
        "tokio/src/cli/night",
        "tokio/src/cli/restore",
    ];
    let sources = docs::files("rs")
        .filter(|(path, _)| path.ancestors().any(|it| crates.iter().any(|own| it.ends_with(own))));
    let mut found = Vec::new();
    for line in sources.flat_map(|(_, text)| text.lines()) {
        if let Some((constant, value)) = line.split_once(": &str = \"")
            && (constant.ends_with("FILE") || constant.ends_with("FILE_NAME"))
        {
            found.extend(value.strip_suffix("\";").filter(|name| !name.contains([' ', '_', '/'])));
        }
    }
    assert!(found.contains(&"timeline"), "{found:?}");
    found.retain(|name| layout::find(name).is_none());
    assert_eq!(found, [""; 0], "{ADVICE}");
}

fn names_in(home: &Path) -> Vec<String> {
    let entries = fs::read_dir(home).unwrap();
    entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
}

fn assert_listed(home: &Path) {
    for name in names_in(home) {
        assert!(layout::find(&name).is_some(), "{} has {name}: {ADVICE}", home.display());
    }
}

/// Returns the contents of the files that backups must bring back.
fn attached(home: &Path) -> SortedMap<String, Vec<u8>> {
    assert_listed(home);
    let mut names = names_in(home);
    names.push("bots/1/identity".into());
    let is_copied = |saved| matches!(saved, Saved::Attached(rule) if rule != Rule::Record);
    names.retain(|name| is_copied(layout::find(name).unwrap().saved));
    let read = |name: String| fs::read(home.join(&name)).ok().map(|bytes| (name, bytes));
    names.into_iter().filter_map(read).collect()
}

/// Plays the start of a private night, with a bot, a guest's full node and a light node.
async fn play(directory: &Path, disk: &str) {
    let [listen, web, api] = [(); 3].map(|()| free_place());
    let mut hosting = vec!["host", "--no-qr", "--bots", "1", "--backup", disk];
    hosting.extend(["--listen", &listen, "--web", &web, "--api", &api, "--remove-dealers", "off"]);
    let host = Terminal::start(directory, "host", &hosting);
    let link = host.link().await;
    let guest = Terminal::join(directory, "guest", &link, &["--validate", "--backup", disk]);
    let ticket = host.runs(&["invite", "--chips", "100"]).await;
    let light = Terminal::join(directory, "light", &ticket, &["--light"]);
    host.runs(&["game", "key-copies", "off"]).await;
    host.runs(&["game", "goal", "30"]).await;
    guest.prints("your name is").await;
    light.prints("your name is").await;
    let bot = host.home.join("bots/1");
    until("the bot runs", async || bot.join("audit").exists().then_some(())).await;
    for mut node in [light, guest, host] {
        assert_listed(&node.home);
        send_sigterm(node.process.id().unwrap());
        assert!(node.process.wait().await.unwrap().success());
        assert_listed(&node.home);
    }
    assert_listed(&bot);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn files_of_real_nodes_are_listed_restored_and_moved() {
    let temporary = tempfile::tempdir().unwrap();
    let at = |name: &str| temporary.path().join(name);
    let disk = at("disk").display().to_string();
    play(temporary.path(), &disk).await;

    for (name, needed) in [("host", "nights"), ("guest", "known-validators")] {
        let new = at(&format!("new-{name}"));
        fs::create_dir(&new).unwrap();
        fs::copy(at(name).join("identity"), new.join("identity")).unwrap();
        answer(&new, &["backup", "restore", "--target", &disk]);
        assert_eq!(attached(&new), attached(&at(name)));
        assert!(new.join(needed).exists(), "{needed}");
    }

    let host = at("host");
    let verify = ["backup", "verify", "--target", &disk];
    let files = json(&host, &verify)["attachment"].clone();
    let secrets = json!(["bots/1/identity", "group-link", "invitations", "network-keys"]);
    assert_eq!((&files["state"], &files["secrets"]), (&json!("intact"), &secrets));
    let listed = |home: &Path| {
        let all = json(home, &["backup", "list", "--target", &disk]);
        let mut all = all.as_array().unwrap().iter().map(|backup| &backup["attachment"]);
        all.find(|other| other["name"] == files["name"]).unwrap().clone()
    };
    assert_eq!(listed(&host), files);
    assert_eq!(listed(&at("guest"))["state"], "encrypted");

    let file = at("plain.game").display().to_string();
    answer(&host, &["game", "export", &file]);
    answer(&at("second"), &["game", "import", &file]);
    assert_eq!(attached(&at("second")), attached(&host));
    assert!(at("second/remove-dealers").exists() && at("second/game-backups.other").exists());
    assert!(at("second/history.redb").exists());

    let file = at("sealed.game").display().to_string();
    fs::write(at("second/idempotency-keys"), "a ticket").unwrap();
    with_passphrase(&at("second"), &["key", "seal"]);
    with_passphrase(&at("second"), &["game", "export", &file]);
    assert_eq!(entries(&file), ["bitcraps-game-3", "identity"]);
    with_passphrase(&at("third"), &["game", "import", &file]);
    assert_eq!(attached(&at("third")), attached(&at("second")));
    assert_eq!(fs::read(at("third/idempotency-keys")).unwrap(), b"a ticket");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn closed_night_returns_with_files_that_turn_up_after_a_start() {
    let temporary = tempfile::tempdir().unwrap();
    let at = |name: &str| temporary.path().join(name);
    let [listen, web] = [(); 2].map(|()| free_place());
    let hosting = ["host", "--no-qr", "--listen", &listen, "--web", &web];
    let mut host = Terminal::start(temporary.path(), "old", &hosting);
    let ben = Terminal::join(temporary.path(), "ben", &host.link().await, &[]);
    ben.prints("your name is").await;
    host.catches_up_with(&ben).await;
    host.runs(&["game", "last-hand"]).await;
    host.prints("table has closed").await;
    host.runs(&["game", "rebuy", "ben", "500"]).await;
    host.runs(&["game", "again"]).await;
    let first_night = |name| json(&at(name), &["standings", "--night", "1"])["tonight"].clone();
    let closed = first_night("old");
    drop(ben);
    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());

    let [whole, bare] = ["old/game-backups", "bare"].map(|name| at(name).display().to_string());
    back_up_without_files(&at("old"), &bare);
    fs::create_dir(at("new")).unwrap();
    fs::copy(at("old/identity"), at("new/identity")).unwrap();
    let is_in_doubt = |flag: &str, value: &str| {
        json(&at("new"), &["game", "restore", flag, value])["privacy_unknown"] == true
    };
    assert!(is_in_doubt("--target", &bare));
    let declared = [&hosting[..], &["--public"]].concat();
    let mut host = Terminal::start(temporary.path(), "new", &declared);
    host.link().await;
    assert_ne!(first_night("new"), closed);
    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
    assert!(!is_in_doubt("--target", &bare), "the host has decided");
    assert!(!is_in_doubt("--target", &whole));
    let host = Terminal::start(temporary.path(), "new", &hosting);
    host.link().await;
    assert_eq!(first_night("new"), closed);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn files_that_turn_up_replace_the_options_only_before_a_start() {
    let temporary = tempfile::tempdir().unwrap();
    let at = |name: &str| temporary.path().join(name);
    let [whole, part] = ["old/game-backups", "part"].map(|name| at(name).display().to_string());
    let listen = free_place();
    let host = async |name, buy_in| {
        let hosting = ["host", "--no-qr", "--listen", &listen, "--web", "off", "--buy-in", buy_in];
        let mut host = Terminal::start(temporary.path(), name, &hosting);
        host.prints("Ctrl-C stops").await;
        // Backups of one height are ordered by their time in seconds.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        host.types("quit").await;
        assert!(host.process.wait().await.unwrap().success());
    };
    host("old", "100").await;
    answer(&at("old"), &["backup", "create", "--target", &part]);
    host("old", "5000").await;
    back_up_without_files(&at("old"), &part);

    for (name, expected) in [("patient", "--buy-in=5000"), ("hasty", "--buy-in=100")] {
        fs::create_dir(at(name)).unwrap();
        fs::copy(at("old/identity"), at(name).join("identity")).unwrap();
        answer(&at(name), &["game", "restore", "--target", &part]);
        if name == "hasty" {
            host(name, "100").await;
        } else {
            // A start that fails does not count.
            let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
            let listen = taken.local_addr().unwrap().to_string();
            let hosting = ["host", "--listen", &listen, "--web", "off"];
            let mut failed = Terminal::start(temporary.path(), name, &hosting);
            failed.prints("in use").await;
            assert_eq!(failed.process.wait().await.unwrap().code(), Some(2));
        }
        answer(&at(name), &["game", "restore", "--target", &whole]);
        let options = fs::read_to_string(at(name).join("host-options")).unwrap();
        assert!(options.contains(expected), "{name}: {options}");
    }
}

fn with_passphrase(home: &Path, arguments: &[&str]) -> Value {
    json_of(command(home, arguments).env("BITCRAPS_PASSPHRASE", "four walls of the old cellar"))
}

/// Returns the names in an export, without its backup.
fn entries(file: &str) -> Vec<String> {
    let mut archive = tar::Archive::new(GzDecoder::new(File::open(file).unwrap()));
    let entries = archive.entries().unwrap();
    let names = entries.map(|entry| entry.unwrap().path().unwrap().display().to_string());
    names.filter(|name| !name.ends_with(".backup")).collect()
}
