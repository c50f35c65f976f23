//! Validators as processes of the real program over loopback TCP, set up with the real commands.
//! The blocks and states that they report are compared at each height.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bitcraps_api::{
    Code, EventView, OperationRequest, SupplyView, TransactionState, TransactionView,
};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Rules;
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::process::Child;
use tokio::time::sleep;

use crate::cli::{BITCRAPS, answer, command_for};
use crate::deadline::Deadline;
use crate::process::try_spawn_ready;
use crate::wait::in_time;

/// The variable that selects another node program for the same tests.
const NODE: &str = "BITCRAPS_TEST_NODE";
/// The limit of every wait on an idle machine. A [`Deadline`] extends it on a busy one.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(150);
/// The interval at which conditions are polled.
pub(crate) const LOOK: Duration = Duration::from_millis(20);
/// Chips that each validator starts with.
pub(crate) const CHIPS: u64 = 1_000_000;
/// Lines of each node's log that a failed test shows.
const LOG_LINES: usize = 10;

pub(crate) struct Cluster {
    pub(crate) members: Vec<Member>,
    pub(crate) agreement: Agreement,
    /// The number of members in the genesis. Only they start with chips.
    founders: usize,
    directory: tempfile::TempDir,
}

pub(crate) struct Member {
    pub(crate) name: String,
    pub(crate) data_dir: PathBuf,
    /// Its listening address.
    pub(crate) place: String,
    pub(crate) client: Client,
    pub(crate) program: PathBuf,
    peers: String,
    pub(crate) flags: Vec<String>,
    pub(crate) process: Option<Child>,
}

impl Cluster {
    /// Starts a network of `size` validators that all know each other.
    pub(crate) async fn start(size: usize) -> Self {
        let others = |index| (0..size).filter(|other| *other != index).collect();
        Self::wired(size, others, &[]).await
    }

    /// Starts a network of validators, each with its own list of peers and with these flags.
    pub(crate) async fn wired(
        size: usize,
        peers: impl Fn(usize) -> Vec<usize>,
        flags: &[&str],
    ) -> Self {
        let program = std::env::var_os(NODE).map_or_else(|| BITCRAPS.into(), PathBuf::from);
        Self::made_of(&vec![program; size], peers, flags).await
    }

    /// Starts a network with one node for each of these programs.
    pub(crate) async fn made_of(
        programs: &[PathBuf],
        peers: impl Fn(usize) -> Vec<usize>,
        flags: &[&str],
    ) -> Self {
        let cluster = Self::begun(programs, peers, flags, &[]).await;
        cluster.has_dice().await;
        cluster
    }

    /// Starts a network that is created with these options, without waiting for it.
    pub(crate) async fn begun(
        programs: &[PathBuf],
        peers: impl Fn(usize) -> Vec<usize>,
        flags: &[&str],
        options: &[&str],
    ) -> Self {
        Self::with_guests(programs, programs.len(), peers, flags, options).await
    }

    /// Starts a network in which only the first `founders` nodes are in the genesis.
    pub(crate) async fn with_guests(
        programs: &[PathBuf],
        founders: usize,
        peers: impl Fn(usize) -> Vec<usize>,
        flags: &[&str],
        options: &[&str],
    ) -> Self {
        // Some tests open hundreds of connections, and macOS allows 256 files by default.
        bitcraps_host::sys::open_files::raise_limit(4096);
        let size = programs.len();
        let directory = tempfile::tempdir().unwrap();
        let homes: Vec<_> =
            (1..=size).map(|n| directory.path().join(format!("node-{n}"))).collect();
        let mut cards = Vec::new();
        for home in &homes {
            cards.push(answer(home, &["key", "card"]).await);
        }
        let mut new = vec!["network", "new"];
        cards[..founders].iter().for_each(|card| new.extend(["--validator", card]));
        new.extend(options);
        answer(&homes[0], &new).await;
        let places: Vec<_> = (0..size).map(|_| free_place()).collect();
        let members =
            homes.into_iter().zip(&places).enumerate().map(|(index, (data_dir, place))| {
                let others: Vec<_> =
                    peers(index).into_iter().map(|it| places[it].clone()).collect();
                Member {
                    program: programs[index].clone(),
                    flags: flags.iter().map(|flag| (*flag).to_owned()).collect(),
                    name: data_dir.file_name().unwrap().to_str().unwrap().to_owned(),
                    client: Client::new(&data_dir),
                    data_dir,
                    place: place.clone(),
                    peers: others.join(","),
                    process: None,
                }
            });
        let members = members.collect();
        let mut cluster = Self { members, agreement: Agreement::default(), founders, directory };
        for index in 0..size {
            cluster.restart(index).await;
        }
        cluster
    }

    /// Waits for the dice key, whose generation changes the state without any transaction.
    pub(crate) async fn has_dice(&self) {
        let mut deadline = Deadline::after(TIMEOUT);
        loop {
            let mut statuses = Vec::new();
            for member in self.running() {
                statuses.push(member.client.status().await.unwrap());
            }
            let mut keys = statuses.iter().map(|status| &status.dice);
            if keys.all(|dice| dice.version.is_some() && dice.usable_shares == dice.members) {
                return;
            }
            assert!(!deadline.has_passed(), "somebody has no share of the dice key: {statuses:?}");
            sleep(LOOK).await;
        }
    }

    /// Returns the path of a further data directory.
    pub(crate) fn home(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Starts a stopped node, and follows its final blocks.
    pub(crate) async fn restart(&mut self, index: usize) {
        let genesis = self.directory.path().join("node-1/genesis");
        let member = &mut self.members[index];
        assert!(member.process.is_none());
        member.process = Some(member.spawn(&genesis).await);
        self.agreement.follow(member).await;
    }

    /// Ends a node with SIGTERM.
    pub(crate) async fn stop(&mut self, index: usize) {
        use rustix::process::{Pid, Signal, kill_process};
        let mut process = self.members[index].process.take().unwrap();
        let id = Pid::from_raw(process.id().unwrap().cast_signed()).unwrap();
        kill_process(id, Signal::TERM).unwrap();
        process.wait().await.unwrap();
    }

    /// Ends a node with SIGKILL.
    pub(crate) async fn kill(&mut self, index: usize) {
        self.members[index].process.take().unwrap().kill().await.unwrap();
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.process.is_some())
    }

    /// Returns the chip supply that each running node reports, even if it is cut off.
    pub(crate) async fn supplies(&self) -> Vec<SupplyView> {
        let mut supplies = Vec::new();
        for member in self.running() {
            let supply = member.client.accepting_stale().supply().await.unwrap();
            self.agreement.note_supply(&member.name, &supply, CHIPS * self.founders as u64);
            supplies.push(supply);
        }
        supplies
    }

    /// Waits until all running nodes have every block that is now final at any of them.
    pub(crate) async fn spread(&self) {
        let heights = async || self.supplies().await.into_iter().map(|supply| supply.height);
        let goal = heights().await.max();
        until("all nodes have the news", async || (heights().await.min() >= goal).then_some(()))
            .await;
    }

    /// Waits until all running nodes are at the same height, and therefore in the same state.
    pub(crate) async fn level(&self) -> SupplyView {
        until("all nodes are at one height", async || {
            let supplies = self.supplies().await;
            let first = supplies.first().cloned()?;
            supplies.iter().all(|supply| *supply == first).then_some(first)
        })
        .await
    }
}

impl Drop for Cluster {
    /// If the test failed, prints the end of each node's log before it is deleted.
    fn drop(&mut self) {
        for member in self.members.iter().filter(|_| std::thread::panicking()) {
            let log = std::fs::read_to_string(member.data_dir.join("log")).unwrap_or_default();
            for line in log.lines().skip(log.lines().count().saturating_sub(LOG_LINES)) {
                eprintln!("{}: {line}", member.name);
            }
        }
    }
}

impl Member {
    /// Starts a node. Its port may be in use for an instant, because a process that another test is
    /// spawning inherits the socket with which the port was chosen.
    async fn spawn(&self, genesis: &Path) -> Child {
        for _ in 0..20 {
            match self.try_spawn(genesis).await {
                Ok(child) => return child,
                Err(log) if log.contains("Address already in use") => sleep(10 * LOOK).await,
                Err(log) => panic!("{} ended: {log}", self.name),
            }
        }
        panic!("{} finds {} taken", self.name, self.place);
    }

    /// Starts a node. Returns its output as the error if it exits at once.
    async fn try_spawn(&self, genesis: &Path) -> Result<Child, String> {
        let before = std::fs::metadata(self.data_dir.join("log")).map_or(0, |it| it.len());
        let mut appending = std::fs::OpenOptions::new();
        appending.append(true).create(true);
        let log = appending.open(self.data_dir.join("log")).unwrap();
        let mut command = command_for(&self.program, &self.data_dir, &["node"]);
        if !self.flags.iter().any(|flag| flag == "--log") {
            command.args(["--log", "warn"]);
        }
        command.arg("--genesis").arg(genesis).args(["--listen", &self.place]);
        let key = genesis.with_extension("key");
        if key.exists() {
            command.arg("--network-key").arg(key);
        }
        if !self.peers.is_empty() {
            command.args(["--peers", &self.peers]);
        }
        command.args(&self.flags).stderr(log);
        if let Ok((child, _)) = try_spawn_ready(command).await {
            return Ok(child);
        }
        let log = std::fs::read(self.data_dir.join("log")).unwrap();
        Err(String::from_utf8_lossy(&log[before as usize..]).into_owned())
    }

    /// Executes an operation that must succeed. A restarted node may reuse the nonce of a
    /// transaction that is still pending elsewhere. If the operation fails for that reason, it is
    /// retried.
    pub(crate) async fn execute(&self, operation: OperationRequest) -> TransactionView {
        let last_words = Mutex::new(String::new());
        let say = |words: String| *last_words.lock().unwrap() = words;
        let executed = async {
            loop {
                match self.client.execute(operation.clone(), |why| say(why.to_owned())).await {
                    Ok(done) => return done,
                    Err(ClientError::Refused(failure)) if failure.code == Code::Failed => {
                        say(failure.message);
                    }
                    Err(error) => panic!("{}: {operation:?}: {error}", self.name),
                }
            }
        };
        let done = in_time(executed).await;
        done.unwrap_or_else(|_| panic!("{}: {operation:?}: {last_words:?}", self.name))
    }

    /// Opens a table at which a roll does not wait for other players.
    pub(crate) async fn open_table(&self, bank: u64) -> u32 {
        self.open_table_with(Rules { window_ms: 0, shooter_ms: 1000, ..Rules::default() }, bank)
            .await
    }

    /// Opens a table at which the house does not throw, however busy the machine is.
    pub(crate) async fn open_patient_table(&self, bank: u64) -> u32 {
        let rules = Rules { window_ms: 0, shooter_ms: 3_600_000, ..Rules::default() };
        self.open_table_with(rules, bank).await
    }

    async fn open_table_with(&self, rules: Rules, bank: u64) -> u32 {
        let name = "kitchen".to_owned();
        let open = OperationRequest::OpenTable { name, rules: Some(Box::new(rules)), bank };
        match self.execute(open).await.state {
            TransactionState::Final { table: Some(table), .. } => table,
            state => panic!("no table: {state:?}"),
        }
    }

    /// Pays one chip to `to`, which takes a quorum.
    pub(crate) async fn pay(&self, to: &str) {
        self.execute(OperationRequest::Transfer { to: to.to_owned(), amount: 1 }).await;
    }

    pub(crate) async fn address(&self) -> String {
        self.client.status().await.unwrap().address
    }
}

/// The block and state that nodes have reported for each height, which must be unique.
#[derive(Clone, Default)]
pub(crate) struct Agreement(Arc<Mutex<Said>>);

#[derive(Default)]
struct Said {
    blocks: SortedMap<u64, (String, String)>,
    states: SortedMap<u64, (String, SupplyView)>,
    differences: Vec<String>,
}

impl Agreement {
    /// Notes every block that a node finalizes until it ends.
    async fn follow(&self, member: &Member) {
        let mut events = member.client.events().await.unwrap();
        let (agreement, name) = (self.clone(), member.name.clone());
        tokio::spawn(async move {
            while let Ok(Some(event)) = events.next().await {
                if let EventView::Finalized { height, hash, .. } = event {
                    agreement.note_block(&name, height, hash);
                }
            }
        });
    }

    fn note_block(&self, name: &str, height: u64, hash: String) {
        let mut said = self.0.lock().unwrap();
        let first = said.blocks.entry(height).or_insert_with(|| (name.to_owned(), hash.clone()));
        if first.1 != hash {
            let difference = format!("block {height}: {name} has {hash}, {first:?}");
            said.differences.push(difference);
        }
    }

    fn note_supply(&self, name: &str, supply: &SupplyView, chips: u64) {
        assert!(supply.conserved && supply.supply == chips, "{name}: {supply:?}");
        assert_eq!(supply.accounts + supply.tables, chips, "{name}: {supply:?}");
        let mut said = self.0.lock().unwrap();
        let of = (name.to_owned(), supply.clone());
        let first = said.states.entry(supply.height).or_insert(of);
        if first.1 != *supply {
            let difference = format!("state {}: {name} has {supply:?}, {first:?}", supply.height);
            said.differences.push(difference);
        }
    }

    pub(crate) fn holds(&self) {
        let said = self.0.lock().unwrap();
        assert!(said.differences.is_empty(), "{:?}", said.differences);
    }
}

/// Returns the pause before the next poll of a wait that began at `start`, and fails the test once
/// that has timed out. A poll may run a command, so a long wait polls less often.
fn pause(what: &str, start: Instant, deadline: &mut Deadline) -> Duration {
    assert!(!deadline.has_passed(), "in vain: {what}");
    (start.elapsed() / 8).clamp(LOOK, 25 * LOOK)
}

/// Polls `condition` until it returns a value.
pub(crate) async fn until<T>(what: &str, mut condition: impl AsyncFnMut() -> Option<T>) -> T {
    let (start, mut deadline) = (Instant::now(), Deadline::after(TIMEOUT));
    loop {
        if let Some(found) = condition().await {
            return found;
        }
        sleep(pause(what, start, &mut deadline)).await;
    }
}

/// Like [`until`], but blocks the thread.
pub(crate) fn block_until<T>(what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let (start, mut deadline) = (Instant::now(), Deadline::after(TIMEOUT));
    loop {
        if let Some(found) = condition() {
            return found;
        }
        std::thread::sleep(pause(what, start, &mut deadline).max(5 * LOOK));
    }
}

/// Returns a free port below the ephemeral range, so that no outgoing connection takes it while its
/// node is down.
pub(crate) fn free_place() -> String {
    static GIVEN: Mutex<SortedSet<u16>> = Mutex::new(SortedSet::new());
    loop {
        let mut bytes = [0; 2];
        getrandom::fill(&mut bytes).unwrap();
        let port = 10_000 + u16::from_le_bytes(bytes) % 20_000;
        if GIVEN.lock().unwrap().insert(port)
            && let Ok(listener) = TcpListener::bind(("127.0.0.1", port))
        {
            return listener.local_addr().unwrap().to_string();
        }
    }
}
