//! Follows the hosts' signed records: executes a [`NightGuest`] for each game, and stores the records
//! with its verdicts.
//!
//! It runs on a thread of its own, which sleeps until there is a block, a record, a new peer or a
//! request.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::path::Path;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};
use std::thread::{self, JoinHandle, Thread};
use std::time::{Duration, Instant};

use bitcraps_api::reads::Source as _;
use bitcraps_api::{Code, RequestError, proofs};
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::chain::game::Game;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{
    ChainNight, Dossier, GuestInput, GuestStep, NightGuest, NightId, Report,
};
use bitcraps_protocol::node::{Node, Role};
use bitcraps_protocol::receipt::{Asked, Receipt, Trust};
use bitcraps_protocol::time::Time;
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::data_dir::layout::NIGHT_RECORDS;
use futures_channel::oneshot;

use super::night_records::{self, StoredNight};
use super::reads::progress::Progress;
use super::reads::reader::Reader;
use super::reads::source::Untracked;
use super::receipt::find_material;
use super::submitter::Unpark;
use super::{Consistency, ask};
use crate::runtime::Handle;
use crate::sys::sync::{Mutex, StdArc, lock};

const SERVICE: &str = "scores";
const ADVICE: &str = "`bitcraps standings` has the scores that the rolls give, and \
    `standings --export FILE` the evidence";
/// The number of games that a node follows.
const MAX_GAMES: usize = 8;
/// The number of a game's latest records that its machine is offered.
const OFFERED_NIGHTS: usize = 3;
/// The longest time for which the first request about a night waits for its record.
const FIRST_WAIT: Duration = Duration::from_secs(1);
/// The minimum interval between steps while a tournament runs, and otherwise.
const BUSY_INTERVAL: Duration = Duration::from_millis(100);
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// The time after a block in which a running tournament's next record is expected. Other records
/// are noticed within a second.
const RECORD_WAIT: Duration = Duration::from_secs(2);
/// The longest sleep.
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
    /// The nights in whose games the node's user has shown interest, the latest first.
    asked: Mutex<VecDeque<NightId>>,
    /// The requests that wait for a night's first record, each with the end of its patience.
    waiting: Mutex<Vec<(NightId, Instant, oneshot::Sender<()>)>>,
    /// Each verdict with the records that it was made for.
    reports: Mutex<SortedMap<NightId, (Dossier, Report)>>,
    has_news: AtomicBool,
    is_stopping: AtomicBool,
}

/// A game's latest night on the chain.
#[derive(Clone, Copy)]
struct Latest {
    night: ChainNight,
    /// `None` once the table has closed.
    round: Option<Round>,
}

struct Worker {
    handle: Handle,
    progress: StdArc<Progress>,
    shared: StdArc<Shared>,
    data_dir: DataDir,
    /// The origin of the machines' time.
    started_at: Instant,
    guests: SortedMap<PeerId, NightGuest>,
    /// The tables whose rolls the node has read from its blocks since it started.
    recalled: SortedSet<TableId>,
    /// The node's version of its records in the file, and the time of that write.
    stored: Option<(u64, Instant)>,
    has_unstored_report: bool,
    is_store_urgent: bool,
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
            started_at: Instant::now(),
            guests: SortedMap::new(),
            recalled: SortedSet::new(),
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

    /// Follows a night's game from now on. Returns whether this is the first request about the night.
    pub(super) fn follow(&self, night: NightId) -> bool {
        let Some(thread) = &self.thread else { return false };
        let is_new = self.shared.add_night(night);
        if is_new {
            self.shared.wake(thread.thread());
        }
        is_new
    }

    /// Waits until the node has a record of a night that it follows, but at most a moment.
    pub(super) async fn await_records(&self, night: NightId) {
        let Some(thread) = &self.thread else { return };
        let (sender, receiver) = oneshot::channel();
        lock(&self.shared.waiting).push((night, Instant::now() + FIRST_WAIT, sender));
        thread.thread().unpark();
        // The thread drops the sender either way.
        let _ = receiver.await;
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
    /// Returns whether the night is new.
    fn add_night(&self, night: NightId) -> bool {
        let mut asked = lock(&self.asked);
        let is_new = !asked.contains(&night);
        asked.retain(|other| other.host != night.host);
        asked.push_front(night);
        asked.truncate(MAX_GAMES);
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
            lock(&self.shared.waiting).retain(|(_, until, _)| Instant::now() < *until);
            let is_busy = self.is_checking();
            let expects_record = has_games && is_busy && began < expects_until;
            if !expects_record && !self.has_unstored_report {
                let retries = self.guests.values().filter_map(NightGuest::deadline);
                let retries = retries.map(|at| self.started_at + at.since(Time::ZERO));
                self.sleep(retries.fold(began + MAX_WAIT, Instant::min), true);
            }
            if !is_busy {
                self.sleep(began + IDLE_INTERVAL, false);
            }
            while let Some(left) = (began + BUSY_INTERVAL).checked_duration_since(Instant::now()) {
                thread::park_timeout(left);
            }
            if self.shared.has_news.swap(false, Ordering::AcqRel) {
                expects_until = Instant::now() + RECORD_WAIT;
            }
        }
        lock(&self.shared.waiting).clear();
    }

    /// Whether a tournament's verdict is not final.
    fn is_checking(&self) -> bool {
        let reports = lock(&self.shared.reports);
        let mut nights = self.guests.values().filter_map(|guest| guest.nights().next_back());
        nights.any(|night| reports.get(&night).is_some_and(|(_, report)| !report.check.is_final))
    }

    fn sleep(&self, until: Instant, ends_with_news: bool) {
        while !self.shared.is_stopping()
            && let Some(left) = until.checked_duration_since(Instant::now())
        {
            let is_awaited = !lock(&self.shared.waiting).is_empty();
            if is_awaited || ends_with_news && self.shared.has_news.load(Ordering::Acquire) {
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
            tracing::warn!(%error, "the records of earlier nights are fetched from peers again");
            Vec::new()
        });
        let mut by_age = Vec::from_iter(nights.iter().map(|night| night.dossier.night()));
        by_age.sort_by_key(|night| night.started);
        by_age.into_iter().for_each(|night| _ = self.shared.add_night(night));
        for night in &nights {
            self.handle.add_night_records(night.dossier.clone());
        }
        let reports = nights.into_iter().filter_map(|StoredNight { dossier, report }| {
            Some((dossier.night(), (dossier, report?)))
        });
        lock(&self.shared.reports).extend(reports);
    }

    async fn step(&mut self) -> Result<bool, RequestError> {
        // A host's last record arrives just before its link closes, and a light node then gets no proof.
        let status = self.handle.status();
        let is_cut_off = status.light && status.peers.is_empty();
        let games = if is_cut_off { Vec::new() } else { self.games().await.unwrap_or_default() };
        if games.is_empty() {
            if self.stored.is_some() {
                self.store().await?;
            }
            return Ok(false);
        }
        self.guests.retain(|host, _| games.iter().any(|game| game.night.id.host == *host));
        for game in &games {
            let latest = game.night.id;
            let dossiers =
                ask::query_any(&self.handle, move |node| latest_of(node, latest)).await?;
            self.check(*game, &dossiers).await;
            let has_record = dossiers.iter().any(|dossier| dossier.night() == latest);
            lock(&self.shared.waiting).retain(|(night, ..)| *night != latest || !has_record);
        }
        self.report_alarms(&games);
        self.store().await?;
        Ok(true)
    }

    /// Returns the games to follow. A full node adds its own, and those of validators that it has
    /// joined.
    async fn games(&self) -> Result<Vec<Latest>, RequestError> {
        let hosts = Vec::from_iter(lock(&self.shared.asked).iter().map(|night| night.host));
        if !self.handle.status().light {
            let validators = self.handle.standing().validators.clone();
            return ask::query(&self.handle, |node| games_of(node, hosts, validators)).await;
        }
        let prover = &Untracked { handle: &self.handle };
        let mut games = Vec::new();
        for host in hosts {
            let Some(game) = prover.game_entry(host).await?.1 else {
                lock(&self.shared.asked).retain(|other| other.host != host);
                continue;
            };
            let round = match prover.table_entry(game.table).await {
                Ok((_, entry)) => Some(entry.table.round()),
                Err(error) if error.code == Code::NotFound => None,
                Err(error) => return Err(error),
            };
            games.push(Latest::of(host, &game, round));
        }
        Ok(games)
    }

    /// Brings the verdicts on one game up to date.
    async fn check(&mut self, Latest { night, round }: Latest, dossiers: &[Dossier]) {
        let now = |worker: &Self| Time::ZERO + worker.started_at.elapsed();
        let known = self.guests.remove(&night.id.host);
        let is_new = known.is_none();
        let mut guest = known.unwrap_or_default();
        guest.handle(now(self), GuestInput::Nights(&[night]));
        if let Some(round) = round {
            guest.handle(now(self), GuestInput::Round(night.table, round));
        }
        for dossier in dossiers {
            let stored = if is_new {
                lock(&self.shared.reports).get(&dossier.night()).cloned()
            } else {
                None
            };
            match stored.filter(|(checked, _)| checked.has_same_scores(dossier)) {
                Some((_, report)) => guest.handle(now(self), GuestInput::Checked(dossier, &report)),
                None => guest.handle(now(self), GuestInput::Records(dossier)),
            }
        }
        // Guests on phones can get only the receipts that the node has in memory.
        if night.id.host == self.handle.status().peer {
            for dossier in dossiers {
                self.recall_rolls(dossier).await;
            }
        }
        guest.handle(now(self), GuestInput::Block);
        while let Some(step) = guest.poll() {
            match step {
                GuestStep::Follow(night) => self.handle.follow_night(night),
                GuestStep::FetchRoll(table, round) => {
                    if let Some(dossier) = dossiers.iter().find(|own| own.latest().table == table) {
                        self.recall_rolls(dossier).await;
                    }
                    let fetched = self.fetch(table, round).await;
                    let input = match &fetched {
                        Ok(receipt) => GuestInput::Receipt(receipt),
                        Err(error) if error.code == Code::NotFound => {
                            GuestInput::NoRoll(table, round)
                        }
                        Err(error) => {
                            tracing::debug!(%error, roll = round.0, "the check waits for a receipt");
                            GuestInput::Unavailable(table, round)
                        }
                    };
                    guest.handle(now(self), input);
                }
                GuestStep::Show => self.show(&guest),
                // The node's records are stored with the verdicts, and one pass reads the rolls again.
                GuestStep::StoreRecords | GuestStep::StoreRolls => {}
            }
        }
        self.guests.insert(night.id.host, guest);
    }

    fn show(&mut self, guest: &NightGuest) {
        let mut reports = lock(&self.shared.reports);
        for dossier in guest.dossiers() {
            let night = dossier.night();
            let checked = guest.report(night).map(|report| (dossier.clone(), report));
            if reports.get(&night) == checked.as_ref() {
                continue;
            }
            self.has_unstored_report = true;
            let Some((dossier, report)) = checked else {
                reports.remove(&night);
                continue;
            };
            self.is_store_urgent |= dossier.latest().is_final() || !report.check.alarms.is_empty();
            reports.insert(night, (dossier, report));
        }
        // The lock delays its reader until the reports are in place.
        self.handle.note_game_change();
    }

    /// Has a full node read a tournament's rolls from its blocks in one pass, unless it has them.
    async fn recall_rolls(&mut self, dossier: &Dossier) {
        let record = dossier.latest();
        let (table, first) = (record.table, Round(record.terms.first_roll));
        let Some(history) = self.handle.history().filter(|_| record.has_rolls()) else { return };
        if self.handle.status().light || !self.recalled.insert(table) {
            return;
        }
        let lacks = move |node: &Node| node.rolls().material(table, first).is_err();
        if ask::query(&self.handle, lacks).await != Ok(true) {
            return;
        }
        history.catch_up(self.handle.status().height.0).await;
        // Without this pass, each roll is read when it is needed.
        let Ok(Some(mut rolls)) = history.rolls_from(table, first) else { return };
        for round in first.0..record.next_roll {
            match rolls.material(table, Round(round)) {
                Ok(Some(material)) if !self.shared.is_stopping() => {
                    self.handle.recall_roll(material);
                }
                Ok(_) | Err(_) => return,
            }
        }
    }

    /// Returns a receipt that this node has verified.
    async fn fetch(&self, table: TableId, round: Round) -> Result<Receipt, RequestError> {
        if self.handle.status().light {
            let prover = &Untracked { handle: &self.handle };
            return Ok(*proofs::receipt(prover, table, round, None).await?.0);
        }
        let reader = Reader::new(&self.handle, &self.progress, Consistency::default());
        let (material, genesis) = find_material(&reader, table, round).await?;
        self.handle.recall_roll(material.clone());
        let receipt = material.receipt(None)?;
        match receipt.verify(Trust::Genesis(&genesis), &Asked::default()).result {
            Ok(_) => Ok(receipt),
            Err(error) => Err(RequestError::invalid(error.to_string())),
        }
    }

    /// Has `status` name the first alarm about a game's latest night.
    fn report_alarms(&self, games: &[Latest]) {
        let reports = lock(&self.shared.reports);
        if reports.is_empty() {
            return;
        }
        let mut latest = games.iter().filter_map(|game| reports.get(&game.night.id));
        match latest.find_map(|(_, report)| report.check.alarms.first()) {
            Some(alarm) => {
                let sentence = alarm.describe(&|key| key.short());
                self.handle.services().fails(SERVICE, sentence.trim_end_matches('.'), ADVICE);
            }
            None => self.handle.services().works(SERVICE),
        }
    }

    async fn store(&mut self) -> Result<(), RequestError> {
        let version = ask::query_any(&self.handle, Node::night_records_version).await?;
        let stored = self.stored.map_or(0, |(version, _)| version);
        self.has_unstored_report |= version != stored;
        let is_due = self.stored.is_none_or(|(_, at)| at.elapsed() >= STORE_INTERVAL);
        if !self.has_unstored_report || !(is_due || self.is_store_urgent) {
            return Ok(());
        }
        let all = |node: &Node<dyn Role>| node.all_night_records().cloned().collect::<Vec<_>>();
        let dossiers = ask::query_any(&self.handle, all).await?;
        let mut reports = lock(&self.shared.reports);
        let nights = dossiers.into_iter().map(|dossier| {
            let checked = reports
                .get(&dossier.night())
                .filter(|(checked, _)| checked.has_same_scores(&dossier));
            StoredNight { report: checked.map(|(_, report)| report.clone()), dossier }
        });
        let nights = Vec::from_iter(nights);
        let held = SortedSet::from_iter(nights.iter().map(|own| own.dossier.night()));
        reports.retain(|night, _| held.contains(night));
        drop(reports);
        let (data_dir, text) = (self.data_dir.clone(), night_records::encode(nights));
        let write = move || data_dir.write(NIGHT_RECORDS, text.as_bytes());
        self.handle.write_with_retries("the records of nights", write);
        self.stored = Some((version, Instant::now()));
        (self.has_unstored_report, self.is_store_urgent) = (false, false);
        Ok(())
    }
}

impl Latest {
    const fn of(host: PeerId, game: &Game, round: Option<Round>) -> Self {
        let id = NightId { host, started: game.started };
        Self { night: ChainNight { id, table: game.table, is_open: round.is_some() }, round }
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
    handle.subscribe(move |notice| {
        if matches!(notice, Notice::Finalized { .. } | Notice::PeerUp { .. }) {
            shared.wake(&thread);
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
        if games.len() < MAX_GAMES && games.iter().all(|other| other.night.id.host != host) {
            let round = state.table(game.table).map(|entry| entry.table.round());
            games.push(Latest::of(host, game, round));
        }
    }
    games
}

/// Returns a game's last dossiers up to its `latest` night, newest first.
fn latest_of(node: &Node<dyn Role>, latest: NightId) -> Vec<Dossier> {
    let mut own: Vec<_> = node.all_night_records().collect();
    own.retain(|dossier| dossier.night().host == latest.host && dossier.night() <= latest);
    own.into_iter().rev().take(OFFERED_NIGHTS).cloned().collect()
}
