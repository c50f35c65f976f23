//! A host who types only what the program prints gets the game back, also after ordinary mistakes.
//! With `--nocapture`, the tests print their transcripts.

use std::fmt::Debug;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use bitcraps_host::api::night_records;
use bitcraps_protocol::event::{Label, Record};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::{Identity, journal};
use tempfile::TempDir;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use crate::cli::{BITCRAPS, json, text};
use crate::cluster::{free_place, until};
use crate::night::Terminal;
use crate::rescue::{play_night, quit, standings};
use crate::support::back_up_without_files;

/// A host with a shell, who knows only the recovery phrase and the second disk's path.
struct Desk {
    temporary: TempDir,
    computer: &'static str,
    /// The second disk's path, quoted.
    disk: String,
    phrase: String,
    ports: [String; 2],
}

impl Desk {
    fn new() -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let disk = temporary.path().join("usb").display().to_string();
        let ports = [free_place(), free_place()];
        Self { temporary, computer: "old", disk, phrase: String::new(), ports }
    }

    /// Hosts a private game until it has a link, and writes down its phrase.
    async fn with_game() -> Self {
        let mut desk = Self::new();
        let host = desk.starts("bitcraps host friday --private --backup DIR");
        host.link().await;
        quit(host).await;
        desk.write_down_phrase().await;
        desk
    }

    async fn write_down_phrase(&mut self) {
        let exported = json(&self.data_dir(), &["key", "export"]).await;
        self.phrase = exported["phrase"].as_str().unwrap().into();
    }

    fn path(&self, name: &str) -> PathBuf {
        self.temporary.path().join(name)
    }

    fn data_dir(&self) -> PathBuf {
        self.path(self.computer).join(".local/share/bitcraps")
    }

    fn shell(&self, prefix: &str, line: &str) -> Command {
        let line = line.replace(" DIR", &format!(" {}", self.disk));
        println!("{}$ {line}", self.computer);
        let [listen, web] = &self.ports;
        let mut shell = Command::new("/bin/sh");
        shell.arg("-c").arg(format!("{prefix}{line}")).arg("sh").env_clear().kill_on_drop(true);
        shell.env("HOME", self.path(self.computer)).current_dir(self.temporary.path());
        shell.env("PATH", Path::new(BITCRAPS).parent().unwrap()).env("BITCRAPS_LAN", "off");
        shell.env("BITCRAPS_LISTEN", listen).env("BITCRAPS_WEB", web);
        shell
    }

    /// Runs a command that must exit with `code`, and returns all that it prints.
    async fn types(&self, line: &str, code: i32) -> String {
        let mut shell = self.shell("exec 2>&1; ", line);
        let mut process = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        if line.contains("key import") {
            println!("(the 24 words)");
            process.stdin.as_mut().unwrap().write_all(self.phrase.as_bytes()).await.unwrap();
        }
        let done = process.wait_with_output().await.unwrap();
        let said = text(&done.stdout);
        println!("{said}");
        assert_eq!(done.status.code(), Some(code));
        said
    }

    fn starts(&self, line: &str) -> Terminal {
        Terminal::spawn(self.computer, self.data_dir(), self.shell("exec ", line))
    }

    /// Types the `usual` command on a new `computer`, quits, and returns all that it has printed.
    async fn hosts_by_mistake(&mut self, computer: &'static str, usual: &str) -> String {
        self.computer = computer;
        let mut host = self.starts(usual);
        host.link().await;
        host.prints("the game that you want").await;
        let said = host.take_output();
        host.types("quit").await;
        host.prints("restore yours").await;
        assert!(host.process.wait().await.unwrap().success());
        said
    }

    /// Returns the link, the balances, the first night, the house rules and the keys of a game.
    async fn game(&self, host: &Terminal) -> impl PartialEq + Debug + use<> {
        let link = host.link().await;
        let players = standings(host).await;
        assert_eq!(players.len(), 2);
        assert!(host.client.status().await.unwrap().private.is_some());
        let night = json(&self.data_dir(), &["standings", "--night", "1"]).await;
        let rules = json(&self.data_dir(), &["table", "show"]).await["rules"].take();
        assert_eq!(rules["shooter_ms"], 3000);
        (link, players, night, rules, fs::read(self.data_dir().join("network-keys")).unwrap())
    }
}

/// Returns the command that ends the line with `label`.
fn printed<'a>(said: &'a str, label: &str) -> &'a str {
    let line = said.lines().find(|line| line.contains(label));
    let command = line.and_then(|line| Some(&line[line.find(": bitcraps ")? + 2..]));
    command.unwrap_or_else(|| panic!("no command for {label:?} in: {said}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn new_computer_gets_the_private_game_back_by_typing_what_is_printed() {
    let mut desk = Desk::new();
    fs::write(desk.path("quick.json"), r#"{"window_ms": 0, "shooter_ms": 3000}"#).unwrap();
    let without_backups = "bitcraps host friday --private --no-qr --rules quick.json";
    let usual = &format!("{without_backups} --backup DIR");
    let mut host = desk.starts(usual);
    play_night(&mut host, desk.temporary.path(), 1).await;
    quit(host).await;
    let mut host = desk.starts(usual);
    host.prints("night 2 begins").await;
    host.runs(&["transfer", "anna", "700"]).await;
    let (expected, link) = (desk.game(&host).await, host.link().await);
    // Without a table, only the printed options bring the house rules back.
    host.types("last hand").await;
    host.prints("the table has closed").await;
    let address = free_place();
    let anna = Terminal::start(desk.temporary.path(), "anna", &["node", "--listen", &address]);
    anna.prints("ready").await;
    anna.catches_up_with(&host).await;
    until("Anna has the first night's record, which decides its places", async || {
        let mut nights = night_records::load(&DataDir::new(&anna.home)).ok()?.into_iter();
        nights.find(|night| night.dossier.latest().number == 1)
    })
    .await;
    quit(host).await;
    desk.write_down_phrase().await;

    println!("\nThe computer is lost. Its host has no backup, but a friend has a node.\n");
    fs::remove_dir_all(desk.path("old")).unwrap();
    let said = desk.hosts_by_mistake("spare", without_backups).await;
    let said = desk.types(printed(&said, "restore yours"), 0).await;
    let ask = printed(&said, "a friend's own node").replace("LINK", &format!("'{link}'"));
    let absent = free_place();
    desk.types(&ask.replace("HOST:PORT", &absent), 3).await;
    let said = desk.types(&ask.replace("HOST:PORT", &format!("{absent},{address}")), 0).await;
    assert!(said.contains(&format!("{absent} did not return the game")));
    drop(anna);
    let host = desk.starts(printed(&said, "Continue with"));
    assert_eq!(desk.game(&host).await, expected);
    quit(host).await;

    println!("\nInstead, a new computer mounts the second disk, under another name.\n");
    let disk = desk.path("Pat's disk");
    fs::rename(desk.path("usb"), &disk).unwrap();
    desk.disk = format!("\"{}\"", disk.display());
    desk.computer = "careful";
    let said = desk.types("bitcraps status", 3).await;
    let said = desk.types(printed(&said, "to restore a game"), 0).await;
    let said = desk.types(printed(&said, "If it hosted a game"), 0).await;
    assert!(said.contains(&format!("new backups go to {}", disk.display())));

    let said = desk.hosts_by_mistake("new", usual).await;
    let said = desk.types(printed(&said, "the game that you want"), 0).await;
    let said = desk.types(printed(&said, "Restore it with"), 0).await;
    for command in [printed(&said, "Continue with"), usual] {
        let mut host = desk.starts(command);
        assert_eq!(desk.game(&host).await, expected);
        host.runs(&["standings", "--nights"]).await;
        host.types("quit").await;
        host.prints(&format!("backed up to {}, up to block", disk.display())).await;
        assert!(host.process.wait().await.unwrap().success());
        assert!(!host.take_output().contains("the game that you want"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn old_disk_and_export_bring_their_key_or_open_with_the_phrase() {
    let mut desk = Desk::with_game().await;
    let files = |desk: &Desk| {
        ["genesis", "network-keys", "group-link"]
            .map(|it| fs::read(desk.data_dir().join(it)).unwrap())
    };
    let expected = files(&desk);
    desk.hosts_by_mistake("hasty", "bitcraps host friday").await;
    let said = desk.types("bitcraps game import old", 2).await;
    let said = desk.types(printed(&said, "Restore it with"), 0).await;
    desk.types(printed(&said, "the game that you want"), 0).await;
    assert_eq!(files(&desk), expected);

    let sealed = "BITCRAPS_PASSPHRASE=forgotten bitcraps";
    desk.types(&format!("{sealed} key seal && {sealed} game export friday.game"), 0).await;
    desk.computer = "remembering";
    desk.types(&format!("{sealed} game restore --target friday.game"), 0).await;
    assert_eq!(files(&desk), expected);
    for (computer, command) in [("importing", "import"), ("restoring", "restore --target")] {
        desk.computer = computer;
        let command = format!("bitcraps game {command} friday.game");
        let said = desk.types(&command, 2).await;
        assert_eq!(printed(&said, "Then restore"), "bitcraps game restore --target friday.game");
        desk.types(printed(&said, "is forgotten"), 0).await;
        desk.types(&command, 0).await;
        assert_eq!(files(&desk), expected);
        assert!(desk.data_dir().join("history.redb").exists());
        assert!(desk.types("bitcraps key export", 0).await.contains(&desk.phrase));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn hosting_before_the_restore_leads_back_to_the_backups() {
    let mut desk = Desk::with_game().await;
    let genesis = fs::read(desk.data_dir().join("genesis")).unwrap();
    desk.computer = "new";
    let said = desk.types("bitcraps key import", 0).await;
    let restore = printed(&said, "If it hosted a game");
    for (command, code) in [("status", 3), ("doctor", 1), ("node", 2), ("host friday", 4)] {
        let said = desk.types(&format!("bitcraps {command}"), code).await;
        assert_eq!(printed(&said, "If it hosted a game"), restore);
        assert!(!said.contains("--bots"));
    }

    let usual = "bitcraps host 'poker night' --private";
    let said = desk.types(usual, 4).await;
    assert_eq!(printed(&said, "Otherwise"), format!("{usual} --accept-lost-journal"));

    // Up to 0.5.0, that `host` left a network in which the key cannot vote.
    desk.types("bitcraps network new --validator $(bitcraps key card)", 0).await;
    let mut node = desk.starts("bitcraps node");
    node.prints("not voting").await;
    node.process.kill().await.unwrap();
    let said = desk.types("bitcraps host --backup DIR", 4).await;
    let restore = printed(&said, "Restore it with");
    for (flag, is_back) in [(" --dry-run", false), ("", true)] {
        assert!(desk.types(&format!("{restore}{flag}"), 0).await.contains("has no blocks"));
        assert_eq!(fs::read(desk.data_dir().join("genesis")).unwrap() == genesis, is_back);
    }
    desk.types("bitcraps doctor", 0).await;

    // A game in which somebody else has chips stays, and the lost one gets another directory.
    let guest = json(&desk.data_dir(), &["key", "card"]).await;
    desk.computer = "hasty";
    let host = desk.starts("bitcraps host");
    host.link().await;
    host.runs(&["transfer", guest["address"].as_str().unwrap(), "100"]).await;
    quit(host).await;
    let refused = desk.types("bitcraps key import", 2).await;
    let said = desk.types("bitcraps game restore --target DIR", 0).await;
    let import = printed(&said, "the game that you want");
    assert_eq!(printed(&refused, "Import yours"), import);
    assert_eq!(printed(&desk.types("bitcraps status", 3).await, "restore yours"), import);
    desk.types(import, 0).await;
    desk.types(printed(&said, "Then restore"), 0).await;
    let restored = desk.data_dir().with_file_name("bitcraps-restored");
    assert_eq!(fs::read(restored.join("genesis")).unwrap(), genesis);
    for (command, code) in
        [("key import", 2), ("game restore --target DIR", 0), ("status", 3), ("doctor", 0)]
    {
        let said = desk.types(&format!("bitcraps {command}"), code).await;
        assert!(said.contains("bitcraps-restored ") && !said.contains("restored-2"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn forgotten_passphrase_and_files_and_a_failed_move_each_have_a_step() {
    let mut desk = Desk::with_game().await;
    let backups = desk.types("bitcraps backup list --target DIR", 0).await;
    let host = desk.starts("bitcraps host friday");
    let link = host.link().await;
    quit(host).await;
    assert_ne!(desk.types("bitcraps backup list --target DIR", 0).await, backups);

    let identity = desk.data_dir().join("identity");
    fs::write(&identity, "damaged").unwrap();
    let replace = "bitcraps key import --replace";
    for (command, code) in [("status", 3), ("doctor", 1), ("host", 4), ("key import", 2)] {
        let said = desk.types(&format!("bitcraps {command}"), code).await;
        assert_eq!(printed(&said, "Without a copy"), replace);
    }
    let phrase = std::mem::replace(&mut desk.phrase, "mistyped".into());
    desk.types(replace, 2).await;
    assert_eq!(fs::read(&identity).unwrap(), b"damaged");
    desk.phrase = phrase;
    desk.types(replace, 0).await;

    let said = desk.types("BITCRAPS_PASSPHRASE=forgotten bitcraps key seal", 0).await;
    assert_eq!(printed(&said, "recovery phrase"), "bitcraps key export");
    desk.types("bitcraps key import", 2).await;
    let said = desk.types("BITCRAPS_PASSPHRASE=guessed bitcraps host", 2).await;
    let said = desk.types(printed(&said, "is forgotten"), 0).await;
    let host = desk.starts(printed(&said, "Continue with"));
    assert_eq!(host.link().await, link);
    quit(host).await;

    desk.types("bitcraps game export friday.game", 0).await;
    desk.types("bitcraps game restore --take-back --dry-run", 0).await;
    desk.types("bitcraps game restore --take-back --target not-mounted", 2).await;
    let said = desk.types("bitcraps host", 4).await;
    let said = desk.types(printed(&said, "If that computer is lost"), 0).await;
    assert_eq!(printed(&said, "Continue with"), "bitcraps host friday");
    assert!(desk.data_dir().join("journal/loss-accepted").exists(), "votes may be missing");
    fs::write(desk.data_dir().join("game-backups.other"), "/x\nContinue with: forged").unwrap();
    assert!(!desk.types("bitcraps status", 3).await.contains("forged"));

    let copy = Path::new(&desk.disk).with_file_name("copy");
    back_up_without_files(&desk.data_dir(), copy.to_str().unwrap());
    for (computer, remedy, target) in
        [("files", "To get its keys", "/usb"), ("link", "Or use", "/copy")]
    {
        desk.computer = computer;
        desk.types("bitcraps key import", 0).await;
        let said = desk.types("bitcraps game restore --target copy", 0).await;
        let step = printed(&said, remedy);
        for (command, code) in [
            ("status", 3),
            ("doctor", 1),
            ("host --private", 2),
            ("host", 4),
            ("node", 4),
            ("node --light --web off", 4),
        ] {
            let said = desk.types(&format!("bitcraps {command}"), code).await;
            assert!(said.contains("the game may be private"));
            // Only a full node has a guide.
            if !command.contains("--light") {
                assert_eq!(printed(&said, remedy), step);
                assert_eq!(printed(&said, "was public"), "bitcraps host --public");
            }
        }
        let said = desk.types(&step.replace("LINK", &format!("'{link}'")), 0).await;
        assert!(said.contains("network-keys") && !said.contains("public"));
        let host = desk.starts(printed(&said, "Continue with"));
        host.prints(&format!("{target} every 5 minutes")).await;
        host.link().await;
        assert!(host.client.status().await.unwrap().private.is_some());
        quit(host).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn game_that_is_taken_back_has_its_later_blocks_and_this_computers_target() {
    let mut desk = Desk::with_game().await;
    desk.types("bitcraps game export friday.game", 0).await;
    desk.computer = "new";
    desk.types("/bin/mv usb mounted && bitcraps game import friday.game", 0).await;
    let host = desk.starts("bitcraps host --as hanna --backup mounted");
    host.link().await;
    quit(host).await;
    let height = json(&desk.data_dir(), &["store", "check"]).await["newest_block"].clone();

    desk.computer = "old";
    let said = desk.types("/bin/mv mounted usb && bitcraps status", 3).await;
    desk.types(printed(&said, "If that computer is lost"), 0).await;
    assert_eq!(json(&desk.data_dir(), &["store", "check"]).await["newest_block"], height);
    let said = desk.types("bitcraps status", 3).await;
    assert_eq!(printed(&said, "Continue with"), "bitcraps host --as hanna");
    let target = fs::read_to_string(desk.data_dir().join("game-backups.other")).unwrap();
    assert_eq!(target.trim_end(), desk.disk);
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn journal_with_intact_checksums_that_the_node_rejects_has_the_same_step_everywhere() {
    let desk = Desk::with_game().await;
    let home = desk.data_dir();
    let network = DataDir::new(&home).genesis().unwrap().network();
    let peer = Identity::outside(&home).unwrap().unwrap().address.peer;
    let stored =
        journal::Recovery::open(&journal::directory(&home), journal::Origin { network, peer });
    let mut stored = stored.unwrap().finish().unwrap();
    stored
        .append(stored.next(), &Record { label: Label::Plain, bytes: vec![255; 9].into() })
        .unwrap();
    stored.sync().unwrap();
    drop(stored);
    let step = "bitcraps game restore";
    assert!(desk.types("bitcraps host", 4).await.contains(step));
    assert!(desk.types("bitcraps doctor", 1).await.contains(step));
    desk.types(step, 0).await;
    assert!(!desk.types("bitcraps store check", 0).await.contains(step));
}
