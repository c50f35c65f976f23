//! Checks the scores of tournaments: follows the hosts' signed records, feeds each night's [`Audit`]
//! with verified receipts, and stores the result.
//!
//! It runs on a thread of its own, which sleeps until there is a block, a record, a new peer or a
//! request.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::path::Path;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::thread::{self, JoinHandle, Thread};
use std::time::{Duration, Instant};

use bitcraps_api::proofs;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{Audit, Dossier, NightId, Record, Report, Roll, Term};
use bitcraps_protocol::node::{LightNode, Node};
use bitcraps_protocol::receipt::{Asked, Trust};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::data_dir::layout::NIGHT_RECORDS;

use super::Consistency;
use super::night_records::{self, StoredNight};
use super::reads::progress::Progress;
use super::reads::reader::Reader;
use super::receipt::find_material;
use super::submitter::Unpark;
use super::{Code, RequestError, ask};
use crate::runtime::Handle;
use crate::runtime::records::RecordCall;
use crate::sys::sync::{Mutex, StdArc, lock};

const SERVICE: &str = "scores";
const ADVICE: &str = "`bitcraps standings` has the scores that the rolls give, and \
    `standings --export FILE` the evidence";
/// The number of games that a node follows.
const MAX_GAMES: usize = 8;
/// The number of a game's latest tournaments that are checked.
const CHECKED_NIGHTS: usize = 2;
/// The minimum interval between steps while a tournament runs, and otherwise.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// The time after a block in which a running tournament's next record is expected. Other records
/// are noticed within a second.
const RECORD_WAIT: Duration = Duration::from_secs(2);
/// The longest sleep, and the longest delay before a missing receipt is requested again.
const MAX_WAIT: Duration = Duration::from_secs(30);
/// The minimum interval between writes during a tournament. Its end and an alarm do not wait.
const STORE_INTERVAL: Duration = Duration::from_secs(1);

/// The checks of one node. Dropping it stops its thread.
pub(super) struct NightChecker {
    shared: StdArc<Shared>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    /// The hosts in whose games the node's user has shown interest, the latest first.
    hosts: Mutex<VecDeque<PeerId>>,
    /// Each verdict with the records that it was made for.
    reports: Mutex<BTreeMap<NightId, (Dossier, Report)>>,
    has_news: AtomicBool,
    is_stopping: AtomicBool,
}

/// A game's latest night on the chain.
#[derive(Clone, Copy)]
struct Latest {
    night: NightId,
    table: TableId,
    /// `None` once the table has closed.
    round: Option<u64>,
}

struct Worker {
    handle: Handle,
    progress: StdArc<Progress>,
    shared: StdArc<Shared>,
    data_dir: DataDir,
    /// The checks that are not final.
    audits: BTreeMap<NightId, Running>,
    /// The nights whose record has named another table than the chain. They stay unchecked.
    misplaced: BTreeSet<NightId>,
    /// The node's own finished nights whose rolls it has had in memory since it started.
    recalled: BTreeSet<NightId>,
    /// The node's version of its records in the file, and the time of that write.
    stored: Option<(u64, Instant)>,
    has_unstored_report: bool,
    is_store_urgent: bool,
}

struct Running {
    audit: Audit,
    /// The time from which a receipt that was missing is requested again, and the last delay.
    retry: Option<(Instant, Duration)>,
}

/// The night records of a full or light node.
trait Records {
    fn version(&self) -> u64;
    fn all(&self) -> Vec<&Dossier>;
}

impl NightChecker {
    pub(super) fn start(handle: &Handle, progress: StdArc<Progress>, data_dir: &Path) -> Self {
        let shared = StdArc::new(Shared::default());
        if handle.status().relay.is_some() {
            return Self { shared, thread: None };
        }
        let worker = Worker {
            handle: handle.clone(),
            progress,
            shared: shared.clone(),
            data_dir: DataDir::new(data_dir),
            audits: BTreeMap::new(),
            misplaced: BTreeSet::new(),
            recalled: BTreeSet::new(),
            stored: None,
            has_unstored_report: false,
            is_store_urgent: false,
        };
        let thread = thread::Builder::new().name("bitcraps-nights".into());
        let thread = thread.spawn(move || worker.run()).inspect_err(|error| {
            tracing::error!(%error, "scores cannot be checked; raise the thread limit and restart");
        });
        if let Ok(thread) = &thread {
            subscribe(handle, shared.clone(), thread.thread().clone());
        }
        Self { shared, thread: thread.ok() }
    }

    /// Follows the game of `host` from now on.
    pub(super) fn follow(&self, host: PeerId) {
        if self.shared.add_host(host)
            && let Some(thread) = &self.thread
        {
            self.shared.wake(thread.thread());
        }
    }

    /// Returns the latest verdict on a night, if it is a tournament with a record.
    pub(super) fn report(&self, night: NightId) -> Option<Report> {
        lock(&self.shared.reports).get(&night).map(|(_, report)| report.clone())
    }
}

impl Drop for NightChecker {
    fn drop(&mut self) {
        self.shared.is_stopping.store(true, Ordering::Release);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            // A panic has been printed already.
            let _ = thread.join();
        }
    }
}

impl Shared {
    /// Returns whether the host is new.
    fn add_host(&self, host: PeerId) -> bool {
        let mut hosts = lock(&self.hosts);
        let is_new = !hosts.contains(&host);
        hosts.retain(|other| *other != host);
        hosts.push_front(host);
        hosts.truncate(MAX_GAMES);
        is_new
    }

    fn wake(&self, thread: &Thread) {
        if !self.has_news.swap(true, Ordering::AcqRel) {
            thread.unpark();
        }
    }

    fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Acquire)
    }
}

impl Worker {
    fn run(mut self) {
        self.load();
        let mut expects_until = Instant::now() + RECORD_WAIT;
        while !self.shared.is_stopping() {
            let began = Instant::now();
            let has_games = self.block_on_step();
            let is_busy = !self.audits.is_empty();
            let expects_record = has_games && is_busy && began < expects_until;
            if !expects_record && !self.has_unstored_report {
                let retries = self.audits.values().filter_map(|running| running.retry);
                let until = retries.map(|(at, _)| at).fold(began + MAX_WAIT, Instant::min);
                self.sleep(until, true);
            }
            self.sleep(began + if is_busy { BUSY_INTERVAL } else { IDLE_INTERVAL }, false);
            if self.shared.has_news.swap(false, Ordering::AcqRel) {
                expects_until = Instant::now() + RECORD_WAIT;
            }
        }
    }

    fn sleep(&self, until: Instant, ends_with_news: bool) {
        while !self.shared.is_stopping()
            && let Some(left) = until.checked_duration_since(Instant::now())
        {
            if ends_with_news && self.shared.has_news.load(Ordering::Acquire) {
                return;
            }
            thread::park_timeout(left);
        }
    }

    /// Takes a step, unless the node stops first. Returns whether any game is followed.
    fn block_on_step(&mut self) -> bool {
        let waker = Waker::from(StdArc::new(Unpark(thread::current())));
        let shared = self.shared.clone();
        let mut step = pin!(self.step());
        while !shared.is_stopping() {
            match step.as_mut().poll(&mut Context::from_waker(&waker)) {
                Poll::Ready(result) => return result.unwrap_or(false),
                Poll::Pending => thread::park(),
            }
        }
        false
    }

    fn load(&mut self) {
        let nights = night_records::load(&self.data_dir).unwrap_or_else(|error| {
            tracing::warn!(%error, "the records of earlier tournaments are fetched from peers again");
            Vec::new()
        });
        let mut by_age = Vec::from_iter(nights.iter().map(|night| night.dossier.night()));
        by_age.sort_by_key(|night| night.started);
        by_age.into_iter().for_each(|night| _ = self.shared.add_host(night.host));
        let dossiers = nights.iter().map(|night| Box::new(night.dossier.clone()));
        self.handle.call_records(dossiers.map(RecordCall::Add));
        let reports = nights.into_iter().filter_map(|StoredNight { dossier, report }| {
            Some((dossier.night(), (dossier, report?)))
        });
        lock(&self.shared.reports).extend(reports);
    }

    async fn step(&mut self) -> Result<bool, RequestError> {
        let games = self.games().await?;
        if games.is_empty() {
            return Ok(false);
        }
        self.handle.call_records(games.iter().map(|game| RecordCall::Follow(game.night)));
        let nights = Vec::from_iter(games.iter().map(|game| game.night));
        let dossiers = self.with_records(move |records| latest_of(records, &nights)).await?;
        self.audits.retain(|night, _| dossiers.iter().any(|dossier| dossier.night() == *night));
        for dossier in dossiers {
            let record = dossier.latest();
            let game = games.iter().find(|game| game.night == record.night);
            // The rolls of another table would pass for the night's.
            if game.is_some_and(|game| game.table != record.table) {
                self.misplaced.insert(record.night);
            }
            if !self.misplaced.contains(&record.night) {
                self.check(dossier, game.and_then(|game| game.round)).await;
            }
        }
        self.report_alarms(&games);
        self.store().await?;
        Ok(true)
    }

    /// Returns the games to follow. A full node adds its own, and those of validators that it has
    /// joined.
    async fn games(&self) -> Result<Vec<Latest>, RequestError> {
        let hosts = Vec::from(lock(&self.shared.hosts).clone());
        if !self.handle.status().light {
            let validators = self.handle.standing().validators.clone();
            return ask::query(&self.handle, |node| games_of(node, hosts, validators)).await;
        }
        let prove = |query| ask::prove(&self.handle, query);
        let mut games = Vec::new();
        for host in hosts {
            let Some(game) = proofs::game_entry(prove, host).await?.1 else {
                lock(&self.shared.hosts).retain(|other| *other != host);
                continue;
            };
            let round = match proofs::table_entry(prove, game.table).await {
                Ok((_, entry)) => Some(entry.table.round().0),
                Err(error) if error.code == Code::NotFound => None,
                Err(error) => return Err(error),
            };
            let night = NightId { host, started: game.started };
            games.push(Latest { night, table: game.table, round });
        }
        Ok(games)
    }

    /// Brings one night's verdict up to date.
    async fn check(&mut self, dossier: Dossier, round: Option<u64>) {
        let night = dossier.night();
        let is_settled = lock(&self.shared.reports).get(&night).is_some_and(|(checked, report)| {
            *checked == dossier && report.check.is_final && round.is_none()
        });
        if is_settled {
            let is_from_file = self.audits.remove(&night).is_none();
            if night.host == self.handle.status().peer
                && self.recalled.insert(night)
                && is_from_file
            {
                self.recall_rolls(dossier.latest()).await;
            }
            return;
        }
        let new = || Running { audit: Audit::new(dossier.clone(), round), retry: None };
        let mut running = self.audits.remove(&night).unwrap_or_else(new);
        running.audit.set_dossier(&dossier);
        running.audit.set_round(round);
        let delay = running.retry.map_or(Duration::ZERO, |(_, delay)| delay);
        running.retry.take_if(|(at, _)| *at <= Instant::now());
        while running.retry.is_none()
            && let Some(wanted) = running.audit.wanted_roll()
        {
            match self.fetch(dossier.latest().table, wanted).await {
                Ok(roll) => running.audit.add_roll(roll),
                Err(error) if error.code == Code::NotFound => running.audit.note_missing_roll(),
                Err(error) => {
                    tracing::debug!(%error, roll = wanted, "the check waits for a receipt")
                }
            }
            if running.audit.wanted_roll() == Some(wanted) {
                let delay = (2 * delay).clamp(BUSY_INTERVAL, MAX_WAIT);
                running.retry = Some((Instant::now() + delay, delay));
            }
        }
        let report = running.audit.report(None);
        if report.is_some() {
            self.audits.insert(night, running);
        }
        let mut reports = lock(&self.shared.reports);
        let checked = report.map(|report| (dossier, report));
        if reports.get(&night) != checked.as_ref() {
            self.has_unstored_report = true;
            // The lock delays its reader until the report is in place.
            self.handle.note_game_change();
            let Some((dossier, report)) = checked else { return drop(reports.remove(&night)) };
            self.is_store_urgent |= dossier.latest().is_final() || !report.check.alarms.is_empty();
            reports.insert(night, (dossier, report));
        }
    }

    /// Reads the rolls of a night that was checked before this start, for guests who come back.
    async fn recall_rolls(&self, record: &Record) {
        for round in record.terms.first_roll..record.next_roll {
            if self.fetch(record.table, round).await.is_err() {
                return;
            }
        }
    }

    /// Returns a roll whose receipt this node has verified.
    async fn fetch(&self, table: TableId, round: u64) -> Result<Roll, RequestError> {
        let receipt = if self.handle.status().light {
            let prove = |query| ask::prove(&self.handle, query);
            *proofs::receipt(prove, table, Round(round), None).await?.0
        } else {
            let reader = Reader::new(&self.handle, &self.progress, Consistency::default());
            let (material, genesis) = find_material(&reader, table, Round(round)).await?;
            // Guests on phones need it too, and can get only what the node has in memory.
            self.handle.call_records([RecordCall::Recall(Box::new(material.clone()))]);
            let receipt = material.receipt(None)?;
            if let Err(error) = receipt.verify(Trust::Genesis(&genesis), &Asked::default()).end {
                return Err(RequestError::invalid(error.to_string()));
            }
            receipt
        };
        Ok(Roll::of(&receipt).expect("a valid receipt shows a roll"))
    }

    /// Has `status` name the first alarm about a game's latest night.
    fn report_alarms(&self, games: &[Latest]) {
        let reports = lock(&self.shared.reports);
        if reports.is_empty() {
            return;
        }
        let mut latest = games.iter().filter_map(|game| reports.get(&game.night));
        match latest.find_map(|(_, report)| report.check.alarms.first()) {
            Some(alarm) => {
                let sentence = alarm.describe(&|key| format!("{key:.8}"));
                self.handle.services().fails(SERVICE, sentence.trim_end_matches('.'), ADVICE);
            }
            None => self.handle.services().works(SERVICE),
        }
    }

    async fn store(&mut self) -> Result<(), RequestError> {
        let version = self.with_records(|records| records.version()).await?;
        let stored = self.stored.map_or(0, |(version, _)| version);
        self.has_unstored_report |= version != stored;
        let is_due = self.stored.is_none_or(|(_, at)| at.elapsed() >= STORE_INTERVAL);
        if !self.has_unstored_report || !(is_due || self.is_store_urgent) {
            return Ok(());
        }
        let all = |records: &dyn Records| Vec::from_iter(records.all().into_iter().cloned());
        let dossiers = self.with_records(all).await?;
        let mut reports = lock(&self.shared.reports);
        let nights = dossiers.into_iter().map(|dossier| {
            let checked = reports.get(&dossier.night()).filter(|(checked, _)| *checked == dossier);
            StoredNight { report: checked.map(|(_, report)| report.clone()), dossier }
        });
        let nights = Vec::from_iter(nights);
        let held = BTreeSet::from_iter(nights.iter().map(|own| own.dossier.night()));
        reports.retain(|night, _| held.contains(night));
        drop(reports);
        let (data_dir, text) = (self.data_dir.clone(), night_records::encode(nights));
        let write = move || data_dir.write(NIGHT_RECORDS, text.as_bytes());
        self.handle.write_with_retries("the records of tournaments", write);
        self.stored = Some((version, Instant::now()));
        (self.has_unstored_report, self.is_store_urgent) = (false, false);
        Ok(())
    }

    async fn with_records<T: Send + 'static>(
        &self,
        query: impl FnOnce(&dyn Records) -> T + Send + 'static,
    ) -> Result<T, RequestError> {
        if self.handle.status().light {
            ask::query_light(&self.handle, |node| query(node)).await
        } else {
            ask::query(&self.handle, |node| query(node)).await
        }
    }
}

impl Records for Node {
    fn version(&self) -> u64 {
        self.night_records_version()
    }

    fn all(&self) -> Vec<&Dossier> {
        self.all_night_records().collect()
    }
}

impl Records for LightNode {
    fn version(&self) -> u64 {
        self.night_records_version()
    }

    fn all(&self) -> Vec<&Dossier> {
        self.all_night_records().collect()
    }
}

/// Wakes the thread when a record may have arrived.
fn subscribe(handle: &Handle, shared: StdArc<Shared>, thread: Thread) {
    let (watcher, waiter) = (shared.clone(), thread.clone());
    let mut version = 0;
    handle.every_second(move |node| {
        let current = node.night_records_version();
        if std::mem::replace(&mut version, current) != current {
            watcher.wake(&waiter);
        }
        if watcher.is_stopping() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    let is_light = handle.status().light;
    handle.subscribe(move |notice| {
        match notice {
            Notice::Finalized { .. } | Notice::PeerUp { .. } => shared.wake(&thread),
            // A light node hears only the tables at which it plays.
            Notice::Said { line, .. }
                if is_light && matches!(Term::parse(&line.words), Some(Term::Tournament(_))) =>
            {
                shared.add_host(line.from);
                shared.wake(&thread);
            }
            _ => {}
        }
        if shared.is_stopping() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
}

fn games_of(node: &Node, asked: Vec<PeerId>, validators: Vec<PeerId>) -> Vec<Latest> {
    let (state, own) = (node.state(), node.address().peer);
    let joined = validators
        .into_iter()
        .filter(|host| state.game(host).is_some_and(|game| game.members.contains_key(&own)));
    let mut games = Vec::<Latest>::new();
    for host in [own].into_iter().chain(asked).chain(joined) {
        let Some(game) = state.game(&host) else { continue };
        if games.len() < MAX_GAMES && games.iter().all(|other| other.night.host != host) {
            let round = state.table(game.table).map(|entry| entry.table.round().0);
            let night = NightId { host, started: game.started };
            games.push(Latest { night, table: game.table, round });
        }
    }
    games
}

/// Returns each game's latest dossiers, up to its night in `nights`.
fn latest_of(records: &dyn Records, nights: &[NightId]) -> Vec<Dossier> {
    let all = records.all();
    let of_game = |latest: &NightId| {
        let own = all.iter().rev().filter(move |dossier| {
            dossier.night().host == latest.host && dossier.night().started <= latest.started
        });
        Vec::from_iter(own.take(CHECKED_NIGHTS).map(|dossier| (*dossier).clone()))
    };
    nights.iter().flat_map(of_game).collect()
}
