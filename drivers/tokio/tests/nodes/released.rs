//! The data directories and backups of every release still open, and their games continue. See
//! `tests/released/README.md` for the data.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::Body;
use bitcraps_protocol::wire::decode;
use bitcraps_tokio::api_client::Client;
use flate2::read::GzDecoder;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cli::blocking::{answer, command, json, json_of};
use crate::cluster::{block_until, free_place};
use crate::process::Process;
use crate::support::wait_for_startup;

/// The variable that unlocks the sealed identity of 0.4.0, and the export of 0.6.0.
const PASSPHRASE: [(&str, &str); 1] = [("BITCRAPS_PASSPHRASE", "four walls of the old cellar")];
const BANK: i64 = 1_000;
/// With these files, a node would dial fixed ports, start bots, use other backups, or refuse to
/// start because its game was exported.
const OMITTED: [&str; 7] = [
    "peers",
    "known-peers",
    "bots",
    "backup-target",
    "game-backups",
    "game-backups.other",
    "moved",
];

/// Accounts, by name or public key, and their chips.
type Balances = &'static [(&'static str, u64)];

/// The state in which a release left its data.
struct Release {
    version: &'static str,
    /// The directory in the archive that holds `nodes`.
    network: &'static str,
    /// The path prefix of the backups to restore.
    backups: &'static str,
    /// The data directory whose identity decrypts them.
    backup_owner: &'static str,
    /// The validators' data directories, which are a quorum. The first one plays.
    nodes: &'static [&'static str],
    /// Only accounts that a start does not change: a sole validator settles old bets at once.
    balances: Balances,
    /// The state root of the highest backup.
    backup_root: &'static str,
    backup_balances: Balances,
}

const CELLAR_FOUNDER: &str = "b72384d22cbc6e5594cd8e5977e3569ae8bb858b8f823a6de21f19b03f4f18f4";
const CELLAR_GUEST: &str = "9d19f29c3fd0af05a168ad0252cfe08c6354a3cee4b42086f77eb6d8ac48bdc8";
const PORCH_BOT: &str = "craps1g4gwu5n3illo56ooxltrmgherf2pfxfoztoiojsql2f44x4tcbyozaadcrg4gfa";

const RELEASES: [Release; 8] = [
    Release {
        version: "0.1.0",
        network: "private",
        backups: "backups/",
        backup_owner: "friends/alice",
        nodes: &["anna", "bert", "cora"],
        balances: &[(CELLAR_FOUNDER, 990_740), (CELLAR_GUEST, 100)],
        backup_root: "8913a1d38338079dcbc94cf19329afe1af2c7ab279b0cfa3eb43e16972afcfb4",
        backup_balances: &[
            ("b66ac0636f95619fd8f01e9ec88a70d8a25e6423fea5546b218e33b354706901", 744_501),
            ("ea80834258499efdef165a8f52971b3d8bca1c985ae5b46397a227bb88a2ce9d", 4_856),
        ],
    },
    Release {
        version: "0.2.0",
        network: "private",
        backups: "backups/179819320",
        backup_owner: "club/anna",
        nodes: &["anna", "bert", "cora"],
        balances: &[(CELLAR_FOUNDER, 990_710), (CELLAR_GUEST, 100)],
        backup_root: "3953e89a53ed3c2c3cb7e3e31fa01253a2ebb5c317fa1a23e79c3b5d3d159918",
        backup_balances: &[("anna", 646_930), ("Pia Müller", 8_985)],
    },
    Release {
        version: "0.3.0",
        network: "friday",
        backups: "backups/",
        backup_owner: "friday/anna",
        nodes: &["anna"],
        balances: &[("Lou", 501), ("dirk", 500)],
        backup_root: "e40451acc9cc448b224951efeabdb1b1040817dcab544fdcb28f893143209236",
        backup_balances: &[("anna", 99_937_599), ("Cora Müller", 476)],
    },
    Release {
        version: "0.4.0",
        network: "cellar",
        backups: "cellar/hana/game-backups/1794",
        backup_owner: "cellar/hana",
        nodes: &["hana"],
        balances: &[("pia", 805), ("maya", 800)],
        backup_root: "105930928a98314716b37b5add01e660cb24c5df7d797a9411193496be6d4f02",
        backup_balances: &[("pia", 805), ("bot-1", 765)],
    },
    Release {
        version: "0.5.0",
        network: "porch",
        backups: "porch/backups/",
        backup_owner: "porch/ines",
        nodes: &["ines"],
        balances: &[("omar", 428), ("lena", 400)],
        backup_root: "0f2627ff9f1c15eee07d279615bc912e804829389854f90e42327b9967d3b5ec",
        backup_balances: &[("omar", 428), ("bot-1", 400)],
    },
    Release {
        version: "0.6.0",
        network: "league",
        backups: "disk/",
        backup_owner: "league/anna",
        nodes: &["anna"],
        balances: &[("bert", 667)],
        backup_root: "f3b75a6791c5333a64baecdf79c2836400047e32a3d068c36813c6bcca952f73",
        backup_balances: &[("bert", 667)],
    },
    Release {
        version: "0.7.0",
        network: "cup",
        backups: "disk/",
        backup_owner: "cup/anna",
        nodes: &["anna"],
        balances: &[("bert", 585), ("eve", 440), ("lou", 510)],
        backup_root: "f08d245c5316fff7a886978e714310ebdb91a8326f9e319c4b05678f82c0537d",
        backup_balances: &[("bert", 585), ("eve", 440), ("lou", 510)],
    },
    Release {
        version: "0.8.0",
        network: "cup",
        backups: "disk/",
        backup_owner: "cup/anna",
        nodes: &["anna"],
        balances: &[("bert", 515), ("eve", 500), ("lou", 500)],
        backup_root: "5baa11ea43afff53168a3405b7ca1d59b984649e708bb6b64123b5257b0eb4e2",
        backup_balances: &[("bert", 515), ("eve", 500), ("lou", 500)],
    },
];

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn data_of_every_release_keeps_its_balances_and_plays_on() {
    for Release { version, nodes, balances, backup_root, backup_balances, .. } in RELEASES {
        println!("release {version}");
        let directory = unpack(version);
        let directory = directory.path();

        let addresses: Vec<String> = nodes.iter().map(|_| free_place()).collect();
        let mut running = Vec::new();
        for (index, name) in nodes.iter().enumerate() {
            let mut flags = vec!["--listen", &addresses[index]];
            flags.extend(addresses[..index].iter().flat_map(|peer| ["--peers", peer]));
            running.push(start(&directory.join(name), &flags));
        }
        let player = directory.join(nodes[0]);
        assert_balances(&player, balances);
        settle_a_roll(&player);
        drop(running);

        let restored = directory.join("restored");
        let target = directory.join("backups");
        let mut restore = command(&restored, &["backup", "restore", "--target"]);
        assert_eq!(json_of(restore.arg(target).envs(PASSPHRASE))["state_root"], backup_root);
        // It stands for `host --public`, which would also begin a night.
        let _ = std::fs::remove_file(restored.join("game-state"));
        // A restored validator does not vote, so its state stays that of the backup.
        let node = start(&restored, &["--listen", "off"]);
        assert_balances(&restored, backup_balances);
        drop(node);
        if nodes.len() == 1 {
            let _node = start(&restored, &["--listen", "off", "--accept-lost-journal"]);
            settle_a_roll(&restored);
        }
    }
}

/// Backups up to 0.4.0 hold neither a private game's key nor its link's secret.
#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn released_backups_of_unknown_privacy_start_once_declared_public() {
    for Release { version, backup_balances, .. } in &RELEASES[2..4] {
        let directory = unpack(version);
        let restored = directory.path().join("restored");
        let target = directory.path().join("backups");
        let mut restore = command(&restored, &["game", "restore", "--target"]);
        assert_eq!(json_of(restore.arg(target).envs(PASSPHRASE))["privacy_unknown"], true);
        let refused = command(&restored, &["node"]).envs(PASSPHRASE).output().unwrap();
        assert_eq!(refused.status.code(), Some(4), "{refused:?}");
        let flags = ["host", "--public", "--listen", "off", "--web", "off", "--lan", "off"];
        let host = Process::spawn_quiet(command(&restored, &flags).envs(PASSPHRASE));
        wait_for_startup(&restored);
        drop(host);
        let node = start(&restored, &["--listen", "off"]);
        assert_balances(&restored, backup_balances);
        drop(node);
    }
}

/// Up to 0.8.0, such a game ran as a public one, and made backups without a key.
#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn released_game_that_ran_with_unknown_privacy_waits_for_its_keys() {
    let directory = tempfile::tempdir().unwrap();
    let at = |name: &str| directory.path().join(name);
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/0.6.0/data.tar.gz");
    tar::Archive::new(GzDecoder::new(File::open(archive).unwrap())).unpack(at("")).unwrap();
    let is_in_doubt = |data_dir: &Path, target: &str| {
        let mut restore = command(data_dir, &["game", "restore", "--target"]);
        json_of(restore.arg(at(target)))["privacy_unknown"] == true
    };
    let [stored, restored] = ["league/doubt", "restored"].map(at);
    std::fs::create_dir(&restored).unwrap();
    std::fs::copy(stored.join("identity"), restored.join("identity")).unwrap();
    assert!(is_in_doubt(&restored, "league/doubt/game-backups"));
    for data_dir in [&stored, &restored] {
        let flags = ["--listen", "off", "--isolated"];
        let refused = command(data_dir, &["node"]).args(flags).output().unwrap();
        assert_eq!(refused.status.code(), Some(4), "{refused:?}");
        assert!(!is_in_doubt(data_dir, "disk"));
        let _node = start(data_dir, &flags);
        assert!(json(data_dir, &["status"])["private"].is_object());
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn released_export_imports_and_its_link_completes_a_released_backup() {
    let directory = unpack("0.4.0");
    let [imported, restored] = ["imported", "restored"].map(|name| directory.path().join(name));
    let file = directory.path().join("cellar.game").display().to_string();
    json_of(command(&imported, &["game", "import", &file]).envs(PASSPHRASE));
    let node = start(&imported, &["--listen", "127.0.0.1:0"]);
    assert_balances(&imported, RELEASES[3].backup_balances);
    let link = |data_dir| {
        let current = Client::new(data_dir);
        let runtime = tokio::runtime::Runtime::new().unwrap();
        runtime.block_on(current.current_invitation()).unwrap().ticket
    };
    let ticket = link(&imported);
    drop(node);

    let mut restore = command(&restored, &["game", "restore", "--link", &ticket, "--target"]);
    let done = json_of(restore.arg(directory.path().join("backups")).envs(PASSPHRASE));
    assert_eq!(done["privacy_unknown"], false);
    let _node = start(&restored, &["--listen", "127.0.0.1:0"]);
    let [old, new] = [ticket, link(&restored)].map(|it| it.parse::<RoutedTicket>().unwrap());
    assert!(old.invitation.ticket.key.is_some());
    assert_eq!((new.invitation.ticket.key, new.pass), (old.invitation.ticket.key, old.pass));
}

/// Since 0.5.0, backups and exports hold a game's secrets and the host's record of its nights.
#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn released_season_returns_whole_from_its_directory_backup_and_export() {
    let directory = unpack("0.5.0");
    let [original, restored, imported] =
        ["ines", "restored", "imported"].map(|name| directory.path().join(name));
    let mut restore = command(&restored, &["game", "restore", "--target"]);
    assert_eq!(json_of(restore.arg(directory.path().join("backups")))["privacy_unknown"], false);
    let file = directory.path().join("porch.game").display().to_string();
    json(&imported, &["game", "import", &file]);

    for data_dir in [&restored, &imported] {
        assert_eq!(json(&data_dir.join("bots/1"), &["key", "card"])["address"], PORCH_BOT);
    }
    let check = |data_dir: PathBuf| {
        println!("{}", data_dir.display());
        // The first night ended at its goal. The chain alone would add Lena, who came later, and
        // Omar's later re-buy.
        let nights = json(&data_dir, &["standings", "--nights"]);
        let rows = nights["nights"][0]["tonight"]["players"].as_array().unwrap().iter();
        let rows = rows.map(|row| json!([row["player"]["called"], row["bought_in"], row["place"]]));
        assert_eq!(
            rows.collect::<Vec<_>>(),
            [json!(["ines", 0, null]), json!(["bot-1", 400, null]), json!(["omar", 400, 1])]
        );

        let height = json(&data_dir, &["store", "check"])["newest_block"].as_u64().unwrap();
        let web = free_place();
        let flags = ["--listen", "127.0.0.1:0", "--web", &web, "--lan", "off", "--private"];
        let mut host = command(&data_dir, &["--json", "host", "porch"]);
        let mut host =
            Process::spawn(host.args(flags).stdout(Stdio::piped()).stderr(Stdio::null()));
        assert!(host.read_until(|line| line.contains(r#""hosting""#)), "{:?}", host.lines);
        let hosting: Value = serde_json::from_str(host.lines.last().unwrap()).unwrap();
        assert_eq!(hosting["short_code"]["code"], "HWAW-3TCE");
        assert_ne!(json(&data_dir, &["status"])["private"], Value::Null);
        assert_balances(&data_dir, RELEASES[4].balances);
        assert_block_was_requested(&data_dir, height);
    };
    // A restored game waits twenty seconds for its friends' blocks.
    std::thread::scope(|scope| {
        for data_dir in [original, restored, imported] {
            scope.spawn(move || check(data_dir));
        }
    });
}

/// Checks that a `host` which started at an old block has not waited for an idle one.
fn assert_block_was_requested(data_dir: &Path, height: u64) {
    let (client, runtime) = (Client::new(data_dir), tokio::runtime::Runtime::new().unwrap());
    let unhex = |text: &str| bitcraps_api::unhex(text).unwrap();
    block_until("the host's no-op is final", || {
        let blocks = runtime.block_on(client.blocks(height)).unwrap().blocks;
        let last: Header = decode(&unhex(&blocks[0].header), usize::MAX).unwrap();
        let is_recent = bitcraps_host::sys::clock::unix_ms() < last.time.as_millis() + 600_000;
        let bodies = blocks[1..].iter().map(|it| Body::decode(&unhex(&it.body)).unwrap());
        let mut sent = bodies.flat_map(|body| body.transactions.into_vec());
        (is_recent || sent.any(|it| it.read().unwrap().does_nothing())).then_some(())
    });
}

/// Since 0.6.0, an export can be encrypted, and a night's record has latecomers and received chips.
#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn released_places_and_settings_return_from_a_backup_and_an_encrypted_export() {
    let directory = unpack("0.6.0");
    let [original, restored, imported] =
        ["anna", "restored", "imported"].map(|name| directory.path().join(name));
    let mut restore = command(&restored, &["game", "restore", "--target"]);
    json_of(restore.arg(directory.path().join("backups")));
    let file = directory.path().join("encrypted.game").display().to_string();
    json_of(command(&imported, &["game", "import", &file]).envs(PASSPHRASE));

    for data_dir in [&original, &restored, &imported] {
        println!("{}", data_dir.display());
        let nights = json(data_dir, &["standings", "--nights"]);
        let rows = nights["nights"][0]["tonight"]["players"].as_array().unwrap().iter();
        let rows = rows.map(|row| json!([row["player"]["called"], row["received"], row["place"]]));
        assert_eq!(
            rows.collect::<Vec<_>>(),
            [json!(["eve", 0, null]), json!(["bert", 70, 1]), json!(["anna", 0, null])]
        );
        for name in ["network-keys", "group-link", "remove-dealers"] {
            let read = |data_dir: &Path| std::fs::read(data_dir.join(name)).unwrap();
            assert_eq!(read(data_dir), read(&original), "{name}");
        }
    }
}

/// Extracts a release's validators and exports, its `backups`, and their identity in `restored`.
fn unpack(version: &str) -> TempDir {
    let release = RELEASES.iter().find(|release| release.version == version).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let archive = format!("{}/tests/released/{version}/data.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let mut archive = tar::Archive::new(GzDecoder::new(File::open(archive).unwrap()));
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = String::from_utf8(entry.path_bytes().into_owned()).unwrap();
        if let Some(destination) = destination(release, &path) {
            let destination = directory.path().join(destination);
            std::fs::create_dir_all(destination.parent().unwrap()).unwrap();
            entry.unpack(destination).unwrap();
        }
    }
    // The owner of the backups may be one of the validators.
    let restored = directory.path().join("restored");
    let owner = release.backup_owner;
    let owner = owner.strip_prefix(&format!("{}/", release.network)).unwrap_or(owner);
    std::fs::create_dir(&restored).unwrap();
    std::fs::copy(directory.path().join(owner).join("identity"), restored.join("identity"))
        .unwrap();
    directory
}

/// Where a file of the archive is extracted, if these tests use it.
fn destination(release: &Release, path: &str) -> Option<String> {
    let Some((parent, name)) = path.rsplit_once('/') else { return Some(path.to_owned()) };
    if path.starts_with(release.backups) {
        return Some(format!("backups/{name}"));
    }
    match path.strip_prefix(&format!("{}/", release.network)) {
        Some(path) => {
            let mut parts = path.split('/');
            let is_used =
                release.nodes.contains(&parts.next()?) && !OMITTED.contains(&parts.next()?);
            is_used.then(|| path.to_owned())
        }
        None => (parent == release.backup_owner).then(|| path.to_owned()),
    }
}

fn start(data_dir: &Path, flags: &[&str]) -> Process {
    let mut node = command(data_dir, &["node", "--lan", "off", "--log", "warn"]);
    Process::spawn_ready(node.args(flags).envs(PASSPHRASE).stderr(Stdio::piped()))
}

/// Checks the stored balances, also of a restored node that is alone.
fn assert_balances(data_dir: &Path, balances: Balances) {
    for (account, chips) in balances {
        assert_eq!(
            json(data_dir, &["balance", "--stale", account])["balance"],
            *chips,
            "{account}"
        );
    }
}

/// Plays a come-out roll at a new table, and checks the payouts of a pass and a field bet.
fn settle_a_roll(data_dir: &Path) {
    answer(data_dir, &["table", "open", "later", &BANK.to_string(), "--betting-time", "0"]);
    answer(data_dir, &["sit", "later"]);
    answer(data_dir, &["bet", "later", "pass", "1"]);
    answer(data_dir, &["bet", "later", "field", "10"]);
    answer(data_dir, &["roll", "later"]);
    let table = block_until("the roll is settled", || {
        Some(json(data_dir, &["table", "show", "later"])).filter(|table| table["round"] == 2)
    });
    let [first, second] = [0, 1].map(|die| table["history"][0][die].as_u64().unwrap());
    let pass = match first + second {
        7 | 11 => 1,
        2 | 3 | 12 => -1,
        _ => 0,
    };
    let field = match first + second {
        5..=8 => -10,
        2 => 20,
        12 => 30,
        _ => 10,
    };
    assert_eq!(table["bank"], BANK - pass - field, "{table}");
}
