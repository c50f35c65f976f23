//! Real commands are traced, and then started again from the states that a power cut can leave of
//! their files. `cargo test-all` starts a sample of the states, and `.ci/long crashes` all.

use std::cell::RefCell;
use std::fs;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};

use bitcraps_api::OperationRequest;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::ProofOfWork;
use bitcraps_store::Identity;
use bitcraps_store::data_dir::layout;
use bitcraps_store::data_dir::layout::TABLE;
use bitcraps_store::files::crash::{Crash, Trace, VARIABLE};
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use tempfile::TempDir;

use crate::cli::{answer, command, json, run, text};
use crate::cluster::{free_place, until};
use crate::night::Terminal;
use crate::process::send_sigterm;
use crate::sampling;
use crate::support::back_up_without_files;
use crate::wait::in_time;

/// Part of the line with the group link.
const LINK: &str = "ticket3";
/// The page would take a third of each start.
const NO_PAGE: &str = "off";
/// The number of states of a scenario that `cargo test-all` starts.
const SAMPLE: usize = 4;
/// A point with more combinations than this is covered by its single deviations.
const COMBINATIONS: usize = 1;
/// Parts of the paths that hold only work in progress.
const STAGING: [&str; 2] = [".unfinished", "restore-source/"];
/// The ends of the names of files that are written in place. Any other file is always whole.
const IN_PLACE: [&str; 8] =
    [".journal", "durable", ".log", ".redb", "idempotency-keys", "invitations", "lock", ".game"];
/// The ends of the names of files that may have unsynced data when a command has finished: a
/// segment's last mark, the watermark, the audit log's last lines, and the lock.
const LAZY: [&str; 4] = [".journal", "durable", ".log", "lock"];

/// The results that have been reported so far.
#[derive(Clone, Debug, Default)]
struct Promise {
    link: Option<String>,
    /// The number of payments of one chip. Each has its number as its idempotency key.
    payments: u64,
    backup_height: Option<u64>,
    /// The command that is running, which its user repeats after a power cut.
    unfinished: Option<Vec<String>>,
}

/// The data directories and the backup disk of one computer.
struct Computer {
    root: PathBuf,
    trace: Trace,
    /// The names and commands of the nodes. The first is the host.
    nodes: Vec<(&'static str, Vec<String>)>,
    /// The promise before the first acknowledgement, and after each.
    promises: Vec<Promise>,
    payee: String,
    /// The paths of all states so far.
    seen: SortedSet<String>,
    _parent: TempDir,
}

impl Computer {
    fn new(web: &str, host_options: &[&str]) -> Self {
        let parent = tempfile::tempdir().unwrap();
        let root = parent.path().join("root");
        fs::create_dir_all(root.join("disk")).unwrap();
        let listen = free_place();
        let disk = root.join("disk").display().to_string();
        let host = ["host", "--no-qr", "--listen", &listen, "--web", web, "--backup", &disk];
        Self {
            trace: Trace::begin(&root).unwrap(),
            root,
            nodes: vec![("host", owned(&[&host, host_options].concat()))],
            promises: vec![Promise::default()],
            payee: Identity::generate(ProofOfWork::DEFAULT_BITS).unwrap().address().to_string(),
            seen: SortedSet::new(),
            _parent: parent,
        }
    }

    fn link(&self) -> String {
        self.promises.last().unwrap().link.clone().unwrap()
    }

    fn path(&self, name: &str) -> String {
        self.root.join(name).display().to_string()
    }

    /// Starts a new trace, in which the present files are durable. No process may be running.
    fn forget_the_past(self) -> Self {
        drop(self.trace);
        let promises = self.promises[self.promises.len() - 1..].to_vec();
        Self { trace: Trace::begin(&self.root).unwrap(), promises, ..self }
    }

    fn promise(&mut self, change: impl FnOnce(&mut Promise)) {
        let mut promise = self.promises.last().unwrap().clone();
        change(&mut promise);
        self.promises.push(promise);
        self.trace.acknowledge().unwrap();
    }

    fn start(&self, name: &'static str, arguments: &[&str]) -> Terminal {
        let mut command = command(&self.root.join(name), arguments);
        command.env(VARIABLE, &self.root);
        Terminal::spawn(name, self.root.join(name), command)
    }

    async fn host(&mut self) -> Terminal {
        let host = self.start("host", &borrowed(&self.nodes[0].1));
        let link = host.prints(LINK).await.trim().to_owned();
        self.promise(|promise| promise.link = Some(link));
        host
    }

    /// Runs a command, after which its changes of the `written` files must be durable.
    async fn run(&mut self, name: &str, arguments: &[&str], written: &[&str]) -> String {
        let mut command = command(&self.root.join(name), arguments);
        let output = command.env(VARIABLE, &self.root).output().await.unwrap();
        assert!(output.status.success(), "{arguments:?}: {}", text(&output.stderr));
        let unsynced = self.trace.unsynced().unwrap();
        for file in written {
            assert!(!unsynced.contains(&Path::new(name).join(file)), "{arguments:?}: {file}");
        }
        text(&output.stdout).trim().to_owned()
    }

    /// Runs a command while no node is running. All that it writes must then be durable.
    async fn run_alone(&mut self, name: &str, arguments: &[&str]) -> String {
        let output = self.run(name, arguments, &[]).await;
        self.assert_durable(arguments);
        output
    }

    async fn pay(&mut self) {
        let payee = self.payee.clone();
        let key = (self.promises.last().unwrap().payments + 1).to_string();
        self.run("host", &["transfer", &payee, "1", "--idempotency-key", &key], &[]).await;
        self.promise(|promise| promise.payments += 1);
    }

    async fn stop(&mut self, nodes: impl IntoIterator<Item = Terminal>) {
        for mut node in nodes {
            send_sigterm(node.process.id().unwrap());
            assert!(node.process.wait().await.unwrap().success());
        }
        self.assert_durable(&["stop"]);
    }

    fn assert_durable(&mut self, command: &[&str]) {
        let mut unsynced = self.trace.unsynced().unwrap();
        unsynced.retain(|path| !LAZY.iter().any(|end| path.to_str().unwrap().ends_with(end)));
        assert!(unsynced.is_empty(), "{command:?} leaves unsynced: {unsynced:?}");
    }

    /// Returns all states, and checks what needs no start.
    fn crashes(&mut self) -> Vec<Crash> {
        let crashes = self.trace.crashes(COMBINATIONS, None).unwrap();
        for Crash { state, .. } in &crashes {
            self.seen.extend(state.paths().map(str::to_owned));
            for path in state.damaged().filter(|path| !STAGING.iter().any(|it| path.contains(it))) {
                assert!(IN_PLACE.iter().any(|end| path.ends_with(end)), "{path} can be torn");
            }
        }
        crashes
    }

    /// Checks the states, up to `workers` at once.
    async fn assert_survives(mut self, workers: usize) {
        let crashes = self.crashes();
        let count = crashes.len();
        println!("{count} states");
        // A node also reads the backup target that it remembers.
        fs::remove_dir_all(&self.root).unwrap();
        // The sample includes the last state, which has the most promises to keep.
        let sample = sampling::sample(crashes.iter().rev(), count.div_ceil(SAMPLE));
        let waiting = RefCell::new(sample.rev());
        let next = || waiting.borrow_mut().next();
        let worker = async |_| {
            let copy = Relocation::of(&self);
            while let Some(Crash { state, acknowledged }) = next() {
                let promise = &self.promises[*acknowledged];
                state.write_to(copy.root.path()).unwrap();
                let checked = AssertUnwindSafe(self.check(&copy, promise)).catch_unwind().await;
                assert!(checked.is_ok(), "after {promise:?}, with these files:\n{state:?}");
            }
        };
        join_all((0..workers).map(worker)).await;
    }

    async fn check(&self, copy: &Relocation, promise: &Promise) {
        let root = copy.root.path();
        let (home, disk) = (root.join("host"), root.join("disk").display().to_string());
        if let Some(unfinished) = &promise.unfinished {
            // It may refuse if it had finished. The start shows whether it had.
            println!("{}", text(&run(&home, &borrowed(&copy.apply(unfinished))).await.stderr));
        }
        if let Some(height) = promise.backup_height {
            let verified = json(&home, &["backup", "verify", "--target", &disk]).await;
            assert!(verified["height"].as_u64().unwrap() >= height, "{verified}");
            assert_eq!(verified["attachment"]["state"], "intact");
        }
        let mut nodes = Vec::new();
        for (name, arguments) in &self.nodes {
            answer(&root.join(name), &["store", "check"]).await;
            nodes.push(Terminal::start(root, name, &borrowed(&copy.apply(arguments))));
        }
        let link = nodes[0].prints_or_exits(LINK).await.unwrap();
        if let Some(promised) = &promise.link {
            assert_eq!(pass(&link), pass(promised), "the link has changed");
        }
        let paid = pay_and_count(&nodes[0], &self.payee).await;
        assert!(paid > promise.payments, "{paid} payments");
        if promise.payments > self.promises[0].payments {
            let key = promise.payments.to_string();
            answer(&home, &["transfer", &self.payee, "1", "--idempotency-key", &key]).await;
            let balance = nodes[0].client.account(&self.payee).await.unwrap().balance;
            assert_eq!(balance, paid, "a retry has paid twice");
        }
        let history = json(&home, &["history", "--player", &self.payee]).await;
        assert_eq!(
            history["account"]["entries"].as_array().unwrap().len() as u64,
            paid,
            "{history}"
        );
        for mut node in nodes {
            assert_eq!(node.process.try_wait().unwrap(), None);
            node.process.kill().await.unwrap();
        }
        answer(&home, &["audit", "verify"]).await;
    }
}

/// Another directory and other ports for a computer's commands.
struct Relocation {
    root: TempDir,
    old_root: String,
    places: SortedMap<String, String>,
}

impl Relocation {
    fn of(computer: &Computer) -> Self {
        let words = computer.nodes.iter().flat_map(|(_, words)| words);
        let places = words.filter(|word| word.parse::<SocketAddr>().is_ok());
        Self {
            root: tempfile::tempdir().unwrap(),
            old_root: computer.root.display().to_string(),
            places: places.map(|place| (place.clone(), free_place())).collect(),
        }
    }

    fn apply(&self, words: &[String]) -> Vec<String> {
        let words = words.iter().map(|word| self.places.get(word).unwrap_or(word));
        words.map(|word| word.replace(&self.old_root, self.root.path().to_str().unwrap())).collect()
    }
}

/// Pays one chip, and returns the payee's balance. A restarted node may sign with the nonce of a
/// payment that is about to become final, so a failure is retried.
pub(crate) async fn pay_and_count(node: &Terminal, payee: &str) -> u64 {
    let transfer = OperationRequest::Transfer { to: payee.to_owned(), amount: 1 };
    let pay = async || node.client.execute(transfer.clone(), |_| {}).await.ok();
    let paid = in_time(until("a payment is final", pay));
    paid.await.expect("a payment becomes final");
    node.client.account(payee).await.unwrap().balance
}

/// Returns the parts of a link that admit a guest.
fn pass(link: &str) -> impl PartialEq + std::fmt::Debug + use<> {
    let ticket: bitcraps_api::ticket::RoutedTicket = link.trim().parse().unwrap();
    (ticket.pass, ticket.invitation.ticket.key)
}

fn owned(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

fn borrowed(words: &[String]) -> Vec<&str> {
    words.iter().map(String::as_str).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn first_night_survives_every_power_cut() {
    let mut computer = Computer::new(NO_PAGE, &["--api", &free_place()]);
    let host = computer.host().await;
    computer.pay().await;
    computer.run("host", &["invite", "--chips", "5"], &["invitations", "api.token"]).await;
    for play in [&["sit", "1"][..], &["bet", "1", "pass", "5"], &["roll", "1"]] {
        host.runs(play).await;
    }
    host.client.make_snapshot().await.unwrap();
    computer.pay().await;
    computer.pay().await;
    let create = ["backup", "create", "--json", "--target", &computer.path("disk")];
    let made: serde_json::Value = computer.run("host", &create, &[]).await.parse().unwrap();
    computer.promise(|promise| promise.backup_height = Some(made["height"].as_u64().unwrap()));
    computer.stop([host]).await;
    computer.assert_survives(16).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn validator_change_survives_every_power_cut() {
    let mut computer = Computer::new(NO_PAGE, &[]);
    let (host, listen) = (computer.host().await, free_place());
    let join = ["join", &computer.link(), "--validate", "--listen", &listen];
    let guest = computer.start("guest", &join);
    host.prints("wants to validate").await;
    let key = guest.key().await;
    computer.stop([guest, host]).await;

    let mut computer = computer.forget_the_past();
    let peer =
        computer.nodes[0].1.iter().skip_while(|it| *it != "--listen").nth(1).unwrap().clone();
    let node = ["node", "--listen", &listen, "--peers", &peer];
    computer.nodes.push(("guest", owned(&node)));
    let (host, guest) = (computer.host().await, computer.start("guest", &node));
    guest.prints("ready").await;
    guest.catches_up_with(&host).await;
    host.runs(&["network", "confirm", &key]).await;
    until("the guest validates", async || guest.client.status().await.unwrap().validator).await;
    computer.pay().await;
    computer.stop([guest, host]).await;
    computer.assert_survives(3).await;
}

/// Plays a night, and moves the data directory to `old`.
async fn lost_game() -> Computer {
    let mut computer = Computer::new(NO_PAGE, &[]);
    let host = computer.host().await;
    computer.pay().await;
    computer.stop([host]).await;
    fs::rename(computer.path("host"), computer.path("old")).unwrap();
    fs::create_dir(computer.path("host")).unwrap();
    computer
}

/// Traces `command`, which brings the game back, and the start after it.
async fn assert_return_survives(computer: Computer, command: &[&str]) {
    fs::remove_dir_all(computer.path("old")).unwrap();
    let mut computer = computer.forget_the_past();
    computer.promises[0].unfinished = Some(owned(command));
    computer.run_alone("host", command).await;
    computer.promise(|promise| promise.unfinished = None);
    let host = computer.host().await;
    computer.pay().await;
    computer.stop([host]).await;
    // A restored host first waits for its friends' nodes.
    computer.assert_survives(24).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn restore_survives_every_power_cut() {
    let computer = lost_game().await;
    fs::copy(computer.path("old/identity"), computer.path("host/identity")).unwrap();
    let disk = computer.path("disk");
    assert_return_survives(computer, &["game", "restore", "--target", &disk]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn import_survives_every_power_cut() {
    let computer = lost_game().await;
    let file = computer.path("friday.game");
    answer(&computer.root.join("old"), &["game", "export", &file]).await;
    assert_return_survives(computer, &["game", "import", &file]).await;
}

/// Covers the files that the other scenarios lack, without starts.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn files_of_every_row_are_whole_and_durable() {
    let mut computer = Computer::new(&free_place(), &["--bots", "1", "--api", &free_place()]);
    let host = computer.host().await;
    let invite = ["invite", "--chips", "5", "--idempotency-key", "first"];
    let ticket = computer.run("host", &invite, &["invitations", "api.token"]).await;
    let join = |name, ticket: &str, role| {
        computer.start(name, &["join", ticket, role, "--name", name, "--listen", "off"])
    };
    let guests = [join("guest", &computer.link(), "--validate"), join("light", &ticket, "--light")];
    for guest in &guests {
        guest.prints("your name is").await;
    }
    host.prints("wants to validate").await;
    computer.run("guest", &["network", "apply", "--withdraw"], &[]).await;
    // The node removes the file by itself, at any time after it has answered.
    let application = Path::new("guest/application");
    until("the application is durably removed", async || {
        let is_gone = !computer.root.join(application).exists();
        (is_gone && !computer.trace.unsynced().unwrap().contains(application)).then_some(())
    })
    .await;
    for switch in ["off", "on"] {
        computer.run("host", &["game", "key-copies", switch], &["key-copies.off"]).await;
    }
    host.runs(&["game", "goal", "30"]).await;
    let bot = host.home.join("bots/1/audit");
    until("the bot runs", async || bot.exists().then_some(())).await;
    computer.stop(guests.into_iter().chain([host])).await;

    let other_rules = ["--new-night", "--min", "5", "--remove-dealers", "off"].map(String::from);
    computer.nodes[0].1.extend(other_rules);
    let host = computer.host().await;
    computer.stop([host]).await;

    let [file, next, bare] = ["successor", "next", "bare"].map(|name| computer.path(name));
    let card = computer.run_alone("host", &["key", "card"]).await;
    let found = ["network", "successor", "found", "--validator", &card, "--out", &file];
    computer.run_alone("host", &found).await;
    let key = computer.path("successor.key");
    let join = ["network", "successor", "join", &file, "--into", &next, "--network-key", &key];
    computer.run_alone("host", &join).await;
    computer.run_alone("light", &["store", "reset"]).await;
    computer.run_alone("host", &["backup", "create", "--target", &bare]).await;
    computer.crashes();

    // These need a page, a gateway, a local network or a tournament. A move writes them again.
    for name in ["key-copies", "via", "via-roots", "link-address", "night-records"] {
        fs::write(computer.root.join("host").join(name), "\n").unwrap();
    }
    fs::remove_dir_all(&bare).unwrap();
    back_up_without_files(&computer.root.join("host"), &bare);
    fs::create_dir(computer.path("restored")).unwrap();
    fs::copy(computer.path("host/identity"), computer.path("restored/identity")).unwrap();
    fs::write(computer.path(&format!("guest/journal/{:020}.journal", 0)), "damage").unwrap();
    let mut computer = computer.forget_the_past();
    let export = computer.path("friday.game");
    computer.run_alone("guest", &["store", "repair"]).await;
    computer.run_alone("restored", &["game", "restore", "--target", &bare]).await;
    computer.run_alone("host", &["game", "export", &export]).await;
    computer.run_alone("laptop", &["key", "card"]).await;
    computer.run_alone("laptop", &["game", "restore", "--set-aside", "--target", &export]).await;
    computer.run_alone("moved", &["game", "import", &export]).await;
    let guest = bitcraps_store::data_dir::DataDir::new(&computer.root.join("guest"));
    let link = computer.link().parse().unwrap();
    // Only a node with a radio would store this.
    computer.trace.record(|_| bitcraps_host::api::RadioOffer::store_ticket(&guest, &link)).unwrap();
    computer.assert_durable(&["join", "--bluetooth", "on"]);
    computer.crashes();

    let rows = computer.seen.iter().filter_map(|path| layout::find(path.split_once('/')?.1));
    let covered: SortedSet<_> = rows.map(|row| row.names).collect();
    let is_written = |names: &[&str]| names != ["night-rules-*.json"]; // Stored by 0.8.0.
    let missing = TABLE.iter().filter(|row| is_written(row.names) && !covered.contains(row.names));
    let missing: Vec<_> = missing.collect();
    assert!(missing.is_empty(), "write a file of each of these rows in this test: {missing:?}");
}
