//! A host who types only what the program prints gets the game back, also after ordinary mistakes.
//! With `--nocapture`, the tests print their transcripts.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use serde_json::Value;
use tempfile::TempDir;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;

use crate::cli::{BITCRAPS, json, text};
use crate::cluster::free_place;
use crate::night::Terminal;
use crate::rescue::{play_night, quit, standings};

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

    async fn first_night(&self) -> Value {
        json(&self.data_dir(), &["standings", "--night", "1"]).await
    }
}

/// Returns the command that ends the line with `label`.
fn printed<'a>(said: &'a str, label: &str) -> &'a str {
    let line = said.lines().find(|line| line.contains(label));
    let command = line.and_then(|line| Some(&line[line.find(": bitcraps ")? + 2..]));
    command.unwrap_or_else(|| panic!("no command for {label:?} in: {said}"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_computer_gets_the_private_game_back_by_typing_what_is_printed() {
    let mut desk = Desk::new();
    fs::write(desk.path("quick.json"), r#"{"window_ms": 0, "shooter_ms": 3000}"#).unwrap();
    let mut host =
        desk.starts("bitcraps host friday --private --no-qr --rules quick.json --backup DIR");
    play_night(&mut host, desk.temporary.path(), 1).await;
    quit(host).await;
    let host = desk.starts("bitcraps host --no-qr --backup DIR");
    host.prints("night 2 begins").await;
    host.runs(&["transfer", "anna", "700"]).await;
    let expected = (host.link().await, standings(&host).await, desk.first_night().await);
    assert_eq!(expected.1.len(), 2);
    quit(host).await;
    desk.write_down_phrase().await;
    let keys = fs::read(desk.data_dir().join("network-keys")).unwrap();

    println!("\nThe computer is lost. A new one mounts the second disk under another name.\n");
    fs::remove_dir_all(desk.path("old")).unwrap();
    let disk = desk.path("Pat's disk");
    fs::rename(desk.path("usb"), &disk).unwrap();
    desk.disk = format!("\"{}\"", disk.display());
    desk.computer = "new";
    let said = desk.types("bitcraps status", 3).await;
    let said = desk.types(printed(&said, "to restore a game"), 0).await;
    let said = desk.types(printed(&said, "If it hosted a game"), 0).await;
    let mut host = desk.starts(printed(&said, "Continue with"));
    assert_eq!((host.link().await, standings(&host).await, desk.first_night().await), expected);
    assert!(host.client.status().await.unwrap().private.is_some());
    assert_eq!(fs::read(desk.data_dir().join("network-keys")).unwrap(), keys);
    host.runs(&["standings", "--nights"]).await;
    host.types("quit").await;
    host.prints(&format!("backed up to {}, up to block", disk.display())).await;
    assert!(host.process.wait().await.unwrap().success());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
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

    // A game with blocks stays, and the lost one gets another directory.
    desk.computer = "hasty";
    let host = desk.starts("bitcraps host");
    host.link().await;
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
    for (command, code) in [("key import", 2), ("game restore --target DIR", 0)] {
        let said = desk.types(&format!("bitcraps {command}"), code).await;
        assert!(said.contains("bitcraps-restored ") && !said.contains("restored-2"));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forgotten_flag_passphrase_and_files_and_a_failed_move_each_have_a_step() {
    let mut desk = Desk::with_game().await;
    let backups = desk.types("bitcraps backup list --target DIR", 0).await;
    let host = desk.starts("bitcraps host");
    let link = host.link().await;
    let usual = format!("bitcraps host --backup {}", desk.disk);
    assert_eq!(printed(&host.prints("To resume").await, "To resume"), usual);
    assert_eq!(printed(&desk.types("bitcraps status", 0).await, "To resume"), usual);
    quit(host).await;
    assert_eq!(printed(&desk.types("bitcraps doctor", 0).await, "To resume"), usual);
    assert_eq!(desk.types("bitcraps backup list --target DIR", 0).await, backups);
    let said = desk.types("bitcraps backup create", 0).await;
    desk.types(printed(&said, "To write one"), 0).await;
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
    assert!(!desk.types("bitcraps status", 0).await.contains("To resume"));
    quit(host).await;

    desk.types("bitcraps game export friday.game", 0).await;
    desk.types("bitcraps game restore --take-back --dry-run", 0).await;
    desk.types("bitcraps game restore --take-back --target not-mounted", 2).await;
    let said = desk.types("bitcraps host", 4).await;
    let said = desk.types(printed(&said, "If that computer is lost"), 0).await;
    assert_eq!(printed(&said, "Continue with"), usual);
    assert!(desk.data_dir().join("journal/loss-accepted").exists(), "votes may be missing");
    fs::write(desk.data_dir().join("game-backups.other"), "/x\nContinue with: forged").unwrap();
    assert!(!desk.types("bitcraps status", 3).await.contains("forged"));

    desk.types("/bin/mkdir copy && /bin/cp usb/*.backup copy", 0).await;
    for (computer, remedy, target) in
        [("files", "To get its keys", "/usb"), ("link", "Or use", "/copy")]
    {
        desk.computer = computer;
        desk.types("bitcraps key import", 0).await;
        let said = desk.types("bitcraps game restore --target copy", 0).await;
        let step = printed(&said, remedy);
        for (command, code) in [("status", 3), ("doctor", 0), ("host --private", 2)] {
            let said = desk.types(&format!("bitcraps {command}"), code).await;
            assert_eq!(printed(&said, remedy), step);
        }
        let said = desk.types(&step.replace("LINK", &format!("'{link}'")), 0).await;
        assert!(said.contains("network-keys") && !said.contains("public"));
        assert!(printed(&said, "Continue with").ends_with(target));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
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
    assert_eq!(printed(&said, "Continue with"), format!("bitcraps host --backup {}", desk.disk));
}
