//! A hosted game survives the loss of its journal or disk, and a move to another computer. With
//! `--nocapture`, the test prints its transcript.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use crate::cli::blocking::{json, run};
use crate::cli::{answer, fails, text};
use crate::cluster::{free_place, until};
use crate::night::{Terminal, chips, roll};
use crate::support::dealt_validator;

pub(crate) async fn quit(mut host: Terminal) {
    host.types("quit").await;
    assert!(host.process.wait().await.unwrap().success());
}

pub(crate) async fn standings(host: &Terminal) -> Vec<(String, u64, u64, i128)> {
    host.runs(&["standings", "--overall"]).await;
    chips(&host.client.game(&host.key().await).await.unwrap())
}

/// Plays a few rolls with two friends, and the last hand.
pub(crate) async fn play_night(host: &mut Terminal, directory: &Path, table: u32) {
    let link = host.link().await;
    let friends = ["anna", "ben"].map(|name| Terminal::join(directory, name, &link, &[]));
    for friend in &friends {
        friend.prints("ready").await;
        if table == 1 {
            friend.prints("your name is").await;
        }
        friend.catches_up_with(host).await;
        friend.runs(&["sit", &table.to_string()]).await;
    }
    assert!(roll(table, &friends.each_ref()).await);
    host.types("last hand").await;
    while roll(table, &friends.each_ref()).await {}
    for mut friend in friends {
        friend.process.kill().await.unwrap();
    }
}

/// Runs the command at the end of the refusal of `host` in a shell.
async fn follow_advice(home: &Path, hosting: &[&str], cause: &str) {
    let refusal = fails(home, hosting).await;
    println!("$ bitcraps host\n{refusal}");
    assert!(refusal.contains(cause), "{refusal}");
    shell(last_advice(&refusal, "Restore it with: "));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn game_survives_a_deleted_journal_and_a_move() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = temporary.path();
    let rules = directory.join("quick.json");
    fs::write(&rules, r#"{"window_ms": 0, "shooter_ms": 3000}"#).unwrap();
    let listen = free_place();
    let web = free_place();
    let mut hosting = vec!["host", "--no-qr", "--listen", &listen, "--web", &web];
    hosting.extend(["--rules", rules.to_str().unwrap()]);
    let old = directory.join("old");
    let mut expected = Vec::new();
    let mut link = String::new();
    for night in [1, 2] {
        let mut host = Terminal::start(directory, "old", &hosting);
        play_night(&mut host, directory, night).await;
        expected = standings(&host).await;
        link = host.link().await;
        host.runs(&["game", "key-copies", "off"]).await;
        quit(host).await;
    }
    assert_eq!(expected.len(), 2);

    let height = json(&old, &["store", "check"])["newest_block"].clone();
    fs::remove_dir_all(old.join("journal")).unwrap();
    assert!(String::from_utf8_lossy(&run(&old, &["doctor"]).stdout).contains("game restore"));
    assert_eq!(json(&old, &["game", "restore", "--dry-run"])["height"], height);
    let insisting = [&hosting[..], &["--accept-lost-journal"]].concat();
    assert!(fails(&old, &insisting).await.contains("game restore"));
    follow_advice(&old, &hosting, "journal is missing").await;
    assert_eq!(run(&old, &["backup", "restore", "--dry-run"]).status.code(), Some(2));
    fs::remove_file(old.join("genesis")).unwrap();
    follow_advice(&old, &hosting, "genesis is missing").await;
    let host = Terminal::start(directory, "old", &hosting);
    host.prints("night 3 begins").await;
    assert_eq!(standings(&host).await, expected);
    quit(host).await;

    let new = directory.join("new");
    let path = directory.join("friday.game");
    let file = path.to_str().unwrap();
    println!("{}", answer(&old, &["game", "export", file]).await);
    assert!(fails(&old, &hosting).await.contains("exported to another computer"));
    let whole = fs::read(&path).unwrap();
    fs::write(&path, &whole[..whole.len() - 1]).unwrap();
    assert!(fails(&new, &["game", "import", file]).await.contains("complete copy"));
    fs::write(&path, whole).unwrap();
    assert!(fails(&directory.join("anna"), &["game", "import", file]).await.contains("has a key"));
    println!("{}", answer(&new, &["game", "import", file]).await);
    assert!(new.join("key-copies.off").exists());
    let mut host = Terminal::start(directory, "new", &hosting);
    assert_eq!(host.link().await, link);
    assert_eq!(standings(&host).await, expected);
    host.runs(&["name", "hanna"]).await;
    play_night(&mut host, directory, 3).await;
    quit(host).await;
    assert!(fails(&new, &["game", "import", file]).await.contains("has a key or a game"));

    fs::remove_file(&path).unwrap();
    let repeated = run(&old, &["game", "export", file]);
    assert_eq!(repeated.status.code(), Some(4));
    assert!(text(&repeated.stderr).contains("was exported"));
    let height = json(&new, &["game", "export", file])["height"].clone();
    answer(&old, &["game", "import", file]).await;
    assert_eq!(json(&old, &["store", "check"])["newest_block"], height);
}

/// A game's host with a second disk, which the test stops and starts.
struct Laptop {
    temporary: TempDir,
    home: PathBuf,
    second: String,
    ports: [String; 2],
}

impl Laptop {
    fn new() -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let home = temporary.path().join("laptop");
        let second = temporary.path().join("second").display().to_string();
        Self { temporary, home, second, ports: [free_place(), free_place()] }
    }

    fn hosting<'a>(&'a self, flags: &[&'a str]) -> Vec<&'a str> {
        let [listen, web] = &self.ports;
        [&["host", "--no-qr", "--listen", listen, "--web", web], flags].concat()
    }

    fn host(&self, flags: &[&str]) -> Terminal {
        Terminal::start(self.temporary.path(), "laptop", &self.hosting(flags))
    }

    /// Returns the height of the second disk's highest backup.
    fn backed_up(&self) -> u64 {
        let listed = json(&self.home, &["backup", "list", "--target", &self.second]);
        let heights = listed.as_array().unwrap().iter().map(|it| it["height"].as_u64().unwrap());
        heights.max().unwrap_or_default()
    }

    /// Starts the game with the command that `said` ends with.
    fn continue_as(&self, said: &str) -> Terminal {
        let (_, flags) = last_advice(said, "Continue with: ").split_once(" host").unwrap();
        // A terminal adds this option itself.
        let line = format!("host{}", flags.replace(" --lan off", ""));
        Terminal::start(self.temporary.path(), "laptop", &Vec::from_iter(line.split(' ')))
    }
}

async fn terminate(mut node: Terminal) {
    let pid = Pid::from_raw(node.process.id().unwrap().cast_signed()).unwrap();
    kill_process(pid, Signal::TERM).unwrap();
    assert!(node.process.wait().await.unwrap().success());
}

/// Returns the rest of the last line that has `label`.
fn last_advice<'a>(said: &'a str, label: &str) -> &'a str {
    let (_, rest) = said.rsplit_once(label).unwrap_or_else(|| panic!("no advice in: {said}"));
    rest.lines().next().unwrap()
}

/// Runs a printed command in a shell, and returns all that it prints.
fn shell(command: &str) -> String {
    let mut shell = std::process::Command::new("/bin/sh");
    // A node would warn that the tests' own variable is no setting.
    let done = shell.args(["-c", command]).env_remove("BITCRAPS_PYTHON").output().unwrap();
    let said = text(&done.stderr) + &text(&done.stdout);
    println!("$ {command}\n{said}");
    assert!(done.status.success());
    said
}

fn said_by(home: &Path, arguments: &[&str]) -> String {
    let done = run(home, arguments);
    text(&done.stdout) + &text(&done.stderr)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn private_game_returns_from_its_second_disk() {
    let laptop = Laptop::new();
    let Laptop { home, second, .. } = &laptop;
    let mut host = laptop.host(&["--backup", second]);
    let note = [host.prints("After a loss").await, host.prints("Then restore").await];
    let link = host.link().await;
    let friend = Terminal::join(laptop.temporary.path(), "anna", &link, &[]);
    friend.prints("your name is").await;
    host.runs(&["game", "key-copies", "off"]).await;

    // The end of the night is backed up at once, and what follows it by the stop.
    let before = host.client.supply().await.unwrap().height;
    host.types("last hand").await;
    host.prints("the table has closed").await;
    until("the night is backed up", async || (laptop.backed_up() > before).then_some(())).await;
    host.runs(&["transfer", "anna", "700"]).await;
    let expected = json(home, &["balance", "anna"])["balance"].clone();
    drop(friend);
    terminate(host).await;
    assert_eq!(json(home, &["store", "check"])["newest_block"], laptop.backed_up());
    let phrase = json(home, &["key", "export"])["phrase"].as_str().unwrap().to_owned();
    fs::remove_dir_all(home).unwrap();
    for file in fs::read_dir(second).unwrap().map(|it| it.unwrap()) {
        let renamed = format!("friday {}", file.file_name().display());
        fs::rename(file.path(), file.path().with_file_name(renamed)).unwrap();
    }

    let [import, restore] = note.each_ref().map(|line| last_advice(line, "with: "));
    shell(&format!("echo {phrase} | {import}"));
    let mistyped = fails(home, &["game", "restore", "--target", "not-mounted"]).await;
    assert!(mistyped.contains("no backup of this key in"), "{mistyped}");
    let restored = shell(restore);
    assert!(!restored.contains("warning"), "{restored}");
    let host = laptop.continue_as(&restored);
    host.prints(&format!("backed up to {second} every 5 minutes")).await;
    assert_eq!(host.link().await, link);
    assert!(host.client.status().await.unwrap().private.is_some());
    assert_eq!(json(home, &["balance", "anna"])["balance"], expected);
    assert!(home.join("key-copies.off").exists());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn every_command_gives_an_old_copy_the_same_next_step() {
    let laptop = Laptop::new();
    let Laptop { home, second, .. } = &laptop;
    let host = laptop.host(&["--backup", second]);
    host.link().await;
    terminate(host).await;
    let copy = home.with_extension("copy");
    shell(&format!("cp -Rp '{}' '{}'", home.display(), copy.display()));
    let node = ["node", "--listen", "off"];
    let backing_up = [&node[..], &["--backup", second]].concat();
    let running = Terminal::start(laptop.temporary.path(), "laptop", &backing_up);
    running.prints("ready").await;
    running.runs(&["name", "hanna"]).await;
    terminate(running).await;
    let height = json(home, &["store", "check"])["newest_block"].clone();
    assert_eq!(height, laptop.backed_up());
    let local = home.join("game-backups").display().to_string();
    let verified = json(home, &["backup", "verify", "--target", &local]);
    assert_eq!(verified["height"], height, "`node` backs a game up");

    let hosting = laptop.hosting(&[]);
    let agree_on = |trouble: &str| {
        let commands: [&[&str]; 8] = [
            &hosting,
            &node,
            &["status"],
            &["balance"],
            &["doctor"],
            &["store", "check"],
            &["store", "repair", "--dry-run"],
            &["game", "export", "unused.game"],
        ];
        let steps = commands.map(|command| {
            let said = said_by(home, command);
            assert!(said.contains(trouble), "{command:?}: {said}");
            assert!(!said.contains("store repair`"), "{command:?}: {said}");
            last_advice(&said, "Restore it with: ").to_owned()
        });
        assert!(steps.iter().all(|step| *step == steps[0]), "{steps:?}");
        shell(&steps[0])
    };
    fs::remove_dir_all(home).unwrap();
    fs::rename(copy, home).unwrap();
    agree_on("lacks its newest blocks");
    assert_eq!(json(home, &["store", "check"])["newest_block"], height);
    fs::remove_file(home.join("network-keys")).unwrap();
    agree_on("network keys are missing");
    for segment in fs::read_dir(home.join("journal")).unwrap().map(|it| it.unwrap().path()) {
        if segment.extension().is_some_and(|extension| extension == "journal") {
            let length = fs::metadata(&segment).unwrap().len();
            File::options().write(true).open(segment).unwrap().set_len(length / 2).unwrap();
        }
    }
    agree_on("journal is damaged");
    for journal in ["journal", "journal.damaged-1", "journal.damaged-2"] {
        fs::remove_dir_all(home.join(journal)).unwrap();
    }
    let insisting = [&node[..], &["--accept-lost-journal"]].concat();
    assert!(fails(home, &insisting).await.contains("game restore"));
    agree_on("journal is missing");

    // A restore that was killed before its last file is completed by the next one.
    fs::remove_file(home.join("journal/loss-accepted")).unwrap();
    let (status, restored) = (said_by(home, &["status"]), answer(home, &["game", "restore"]).await);
    let [before, after] = [&status, &restored].map(|said| last_advice(said, "Continue with: "));
    assert!(status.contains("host --accept-lost-journal"), "{status}");
    assert_eq!(before.replace(" --accept-lost-journal", ""), after);
    let host = laptop.continue_as(&restored);
    host.link().await;
    host.runs(&["balance", "hanna"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn outdated_export_is_warned_of_and_gives_way_to_a_newer_one() {
    let laptop = Laptop::new();
    let directory = laptop.temporary.path();
    let (old, new) = (&laptop.home, &directory.join("new"));
    let files = ["first", "second"].map(|name| directory.join(name).display().to_string());
    let [first, second] = files.each_ref().map(String::as_str);
    let host = laptop.host(&[]);
    let friend = Terminal::join(directory, "anna", &host.link().await, &[]);
    friend.prints("your name is").await;
    terminate(friend).await;
    terminate(host).await;
    answer(old, &["game", "export", first]).await;

    // An import that was killed while it unpacked leaves only this directory.
    fs::create_dir_all(new.join("move.unfinished")).unwrap();
    assert!(fails(new, &laptop.hosting(&[])).await.contains("import of this game was interrupted"));
    answer(new, &["game", "import", first]).await;
    let host = Terminal::start(directory, "new", &laptop.hosting(&[]));
    host.link().await;
    host.runs(&["name", "hanna"]).await;
    terminate(host).await;
    let height = json(new, &["game", "export", second])["height"].clone();

    assert!(fails(new, &["game", "import", first]).await.contains("lacks"));
    assert!(said_by(old, &["game", "import", first]).contains("as it left this computer"));
    assert!(!said_by(old, &["game", "import", second]).contains("warning"));
    assert_eq!(json(old, &["store", "check"])["newest_block"], height);

    fs::remove_file(first).unwrap();
    answer(&directory.join("anna"), &["game", "export", first]).await;
    let imported = answer(&directory.join("anna-2"), &["game", "import", first]).await;
    assert!(imported.ends_with(" node"), "a player hosts nothing: {imported}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_backs_up_a_new_epoch_at_once() {
    let mut laptop = Laptop::new();
    laptop.home = dealt_validator(laptop.temporary.path());
    // It starts without blocks, and the next backup on the schedule is an hour away.
    let flags = ["node", "--listen", "off", "--backup", &laptop.second];
    let _node = Terminal::start(laptop.temporary.path(), "node", &flags);
    until("the first epoch is backed up", async || (laptop.backed_up() > 0).then_some(())).await;
}
