//! The backups of a running node. Each target is written at the start, on its schedule, whenever the
//! node reaches a new [`Stage`], and once more when it has stopped.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bitcraps_host::Handle;
use bitcraps_host::config::Settings;
use bitcraps_host::launch::exit::sentence;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::night::{NightId, Terms};
use bitcraps_protocol::node::Node;
use bitcraps_store::backup::location::{Concern, Location};
use bitcraps_store::backup::{Backup, Directory, Run, Schedule, Target};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::journal;
use bitcraps_store::rescue::is_game;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::target::{self, OPEN_ADVICE};
use super::{Source, chain_of, unix_seconds};
use crate::task::blocking;

/// A failed backup is retried after this multiple of the time that it took, so that a disk that
/// returns is used soon, and a large backup that never fits does not keep the node busy.
const RETRY_FACTOR: u32 = 20;
const MIN_RETRY_DELAY: Duration = Duration::from_secs(5);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(5 * 60);
/// The interval at which the journal is checked for an awaited block.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time for which a backup waits for the block that caused it.
const JOURNAL_TIMEOUT: Duration = Duration::from_secs(30);
/// The time for which a stop waits for its backups. They normally take milliseconds.
pub const FINAL_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest time for which the last local backup delays the one to the configured target.
const LOCAL_HEAD_START: Duration = Duration::from_secs(2);

/// The names of the health checks.
const CONFIGURED: &str = "backup";
const GAME: &str = "game-backup";

const FAILURE_HINT: &str = "check the `backup` setting, and the target's free space and \
                           permissions; `bitcraps backup create` retries immediately";

const PROBLEM_HINT: &str = "backups continue; `bitcraps backup list` shows them";

/// The backups of a running node, which end when this is dropped.
pub struct Backups {
    source: Source,
    handle: Handle,
    jobs: Mutex<(Vec<Job>, JoinSet<()>)>,
}

/// The last backup to one target, which is abandoned when this is dropped.
#[derive(Debug)]
pub struct FinalBackup {
    /// The target.
    pub place: String,
    /// Whether it is the target of the `backup` setting.
    pub is_configured: bool,
    task: JoinSet<FinalResult>,
}

/// The last block in a backup with any problem that did not prevent it, or else the failure.
type FinalResult = Result<(Height, Option<String>), String>;

/// The backups to one target.
#[derive(Clone)]
struct Job {
    name: &'static str,
    source: Source,
    target: Arc<dyn Target>,
    /// The target, if it is a directory whose disk may be absent.
    location: Option<Location>,
    /// Locked during a backup, which continues on its thread if its task is aborted.
    schedule: Arc<tokio::sync::Mutex<Schedule>>,
}

/// The facts whose change should not wait for the schedule: an older backup would bring back other
/// validators, a night without its result, or a link or key that was replaced.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Stage {
    epoch: Epoch,
    network_key: Option<u32>,
    /// The night of the node's own game, and whether its table is open.
    night: Option<(u32, bool)>,
    invitation: Option<PeerId>,
    /// The terms of that night's tournament once it has started, and whether its record is final.
    tournament: Option<(Terms, bool)>,
}

impl Backups {
    /// Starts the backups to the target of `config`, and to `game-backups` if the directory has a
    /// game.
    pub(crate) fn start(handle: &Handle, source: Source, config: &Settings) -> Self {
        let backups = Self { source, handle: handle.clone(), jobs: Mutex::default() };
        let data_dir = DataDir::new(&backups.source.data_dir);
        let is_game = is_game(&data_dir) && !handle.status().light;
        match config.backup_target().map(|place| target::open(&place, data_dir.directory())) {
            None => {}
            Some(Ok(target)) => {
                let every = config.backup_interval(is_game);
                let job = Job::configured(backups.source.clone(), target, every);
                backups.add(Job { location: config.backup_location(), ..job });
            }
            // Only a remembered target gets this far.
            Some(Err(error)) => handle.services().fails(CONFIGURED, error.to_string(), OPEN_ADVICE),
        }
        if is_game {
            backups.add_game();
        }
        backups
    }

    /// Starts a hosted game's local backups, unless they are running.
    pub fn add_game(&self) {
        self.add(Job::game(self.source.clone()));
    }

    fn add(&self, job: Job) {
        let (jobs, tasks) = &mut *self.jobs.lock().unwrap_or_else(PoisonError::into_inner);
        if jobs.iter().all(|other| other.name != job.name) {
            jobs.push(job.clone());
            let handle = self.handle.clone();
            tasks.spawn(async move { job.run(&handle).await });
        }
    }

    /// Starts the last backup to every target, and returns the local one first. Call it when the
    /// node has stopped.
    pub fn finish(self) -> Vec<FinalBackup> {
        let (mut jobs, schedules) = self.jobs.into_inner().unwrap_or_else(PoisonError::into_inner);
        drop(schedules);
        // A supervisor may kill the process at any time, and the local backup is the quicker one.
        jobs.sort_by_key(|job| job.name == CONFIGURED);
        let mut previous = None;
        let start = |job: Job| {
            let (is_running, ended) = oneshot::channel::<()>();
            let previous = previous.replace(ended);
            let place = job.target.place();
            let is_configured = job.name == CONFIGURED;
            let mut task = JoinSet::new();
            task.spawn(async move {
                let _is_running = is_running;
                if let Some(previous) = previous {
                    let _ = timeout(LOCAL_HEAD_START, previous).await;
                }
                job.finish().await
            });
            FinalBackup { place, is_configured, task }
        };
        jobs.into_iter().map(start).collect()
    }
}

impl FinalBackup {
    /// Waits until the backup is complete, has failed, or has taken [`FINAL_TIMEOUT`].
    pub async fn result(self) -> FinalResult {
        self.task.join_all().await.pop().expect("it has one task")
    }
}

impl Job {
    fn configured(source: Source, target: Box<dyn Target>, every: Duration) -> Self {
        Self::new(CONFIGURED, source, target, Schedule::NODE.every(every))
    }

    fn game(source: Source) -> Self {
        let target = Directory::new(&DataDir::new(&source.data_dir).game_backups());
        Self::new(GAME, source, Box::new(target), Schedule::GAME)
    }

    fn new(name: &'static str, source: Source, target: Box<dyn Target>, plan: Schedule) -> Self {
        let schedule = Arc::new(plan.keeping(source.kept_blocks).into());
        Self { name, source, target: target.into(), location: None, schedule }
    }

    /// Runs the schedule forever. It follows the stage of `node`, and reports to its health checks.
    async fn run(&self, node: &Handle) -> ! {
        // The last run may have ended without its backup.
        let mut reached = Stage::of(node).await;
        let mut current = None;
        loop {
            if let Some((stage, height)) = reached {
                current = Some(stage);
                // The backup reports a journal that never gets there.
                let _ = timeout(JOURNAL_TIMEOUT, self.wait_for_block(height)).await;
                self.schedule.lock().await.expedite();
            }
            let wait = self.run_once(node).await;
            reached = timeout(wait, Stage::after(node, current)).await.ok();
        }
    }

    /// Makes the backup that is due, if any. Returns the time until the next run.
    async fn run_once(&self, node: &Handle) -> Duration {
        let Self { name, source, target, schedule, .. } = self.clone();
        if let Some(Concern { reason, next }) = self.absence().await {
            node.services().fails(name, reason, next);
            return MIN_RETRY_DELAY;
        }
        let mut schedule = schedule.lock_owned().await;
        let metrics = (name == CONFIGURED).then(|| node.clone());
        let work = move || {
            let latest =
                |backup: &Backup| metrics.iter().for_each(|node| node.note_backup(backup.created));
            schedule.run(source.subject(), &*target, unix_seconds(), latest)
        };
        let began = Instant::now();
        let (wait, failure) = match blocking(work).await {
            Ok(Run { wait, problem: None, .. }) => (wait, None),
            Ok(Run { wait, problem: Some(problem), .. }) => {
                (wait.min(MAX_RETRY_DELAY), Some((problem, PROBLEM_HINT)))
            }
            Err(error) => {
                let wait = (began.elapsed() * RETRY_FACTOR).clamp(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
                (wait, Some((sentence(chain_of(&error)), FAILURE_HINT)))
            }
        };
        match failure {
            None => node.services().works(name),
            Some((error, next)) => node.services().fails(name, error, next),
        }
        wait
    }

    /// Returns the reason why nothing may be written to the target now, if there is one.
    async fn absence(&self) -> Option<Concern> {
        let location = self.location.clone()?;
        blocking(move || location.absence()).await
    }

    /// Waits until the journal has the block at `height`, which the node executes before it stores it.
    async fn wait_for_block(&self, height: Height) {
        loop {
            let directory = journal::directory(&self.source.data_dir);
            let origin = self.source.subject().origin();
            let stored = blocking(move || journal::highest_block(&directory, origin)).await;
            if stored.ok().is_none_or(|stored| stored >= height) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn finish(self) -> FinalResult {
        let Self { source, target, schedule, .. } = self.clone();
        let backup = async {
            let schedule = schedule.lock_owned().await;
            if let Some(absence) = self.absence().await {
                return Err(absence.reason);
            }
            let work = move || schedule.finish(source.subject(), &*target, unix_seconds());
            blocking(work).await.map_err(|error| sentence(chain_of(&error)))
        };
        match timeout(FINAL_TIMEOUT, backup).await {
            Ok(result) => result,
            Err(_) => Err(format!("it took over {} seconds", FINAL_TIMEOUT.as_secs())),
        }
    }
}

impl Stage {
    /// Waits until the node has left `current`.
    async fn after(handle: &Handle, current: Option<Self>) -> (Self, Height) {
        let own = handle.clone();
        let probe = move |node: Option<&Node>| {
            let next = Self::read(&own, node?);
            // Checked last: the night's first backup must have the file with its terms.
            (Some(next.0) != current && !own.is_night_starting()).then_some(next)
        };
        handle.wait_for(probe).await
    }

    /// Returns the stage of a running full node, and a height that has reached it.
    async fn of(handle: &Handle) -> Option<(Self, Height)> {
        let own = handle.clone();
        let (sender, receiver) = oneshot::channel();
        // The backups may have ended meanwhile.
        handle.query(move |node| _ = sender.send(Self::read(&own, node)));
        receiver.await.ok()
    }

    fn read(handle: &Handle, node: &Node) -> (Self, Height) {
        let status = handle.status();
        let epoch = status.epoch;
        let network_key = status.private.as_ref().map(|private| private.version);
        let state = node.state();
        let host = node.address().peer;
        let game = state.game(&host);
        let night = game.map(|game| (game.night, state.table(game.table).is_some()));
        let invitation = game.and_then(|game| Some(game.invitation.as_ref()?.terms.key));
        let records =
            game.and_then(|game| node.night_records(NightId { host, started: game.started }));
        let tournament = records.map(|own| (own.latest().terms, own.latest().is_final()));
        (Self { epoch, network_key, night, invitation, tournament }, node.header().height)
    }
}
