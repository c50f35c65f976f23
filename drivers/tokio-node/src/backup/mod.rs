//! Scheduled backups of a running node (incremental every hour, full every day), and verification
//! of backups by replay. [`target`] opens a backup location.

#[cfg(feature = "s3")]
mod bucket;
#[cfg(feature = "s3")]
mod settings;
pub mod target;
pub(crate) mod watch;

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::Handle;
pub use bitcraps_host::backup::{
    Backup, BackupError, EVERY, FULL_EVERY, KEPT_DAYS, Target, UNFINISHED_HOURS, Unusable,
    Verified, verify,
};
use bitcraps_host::backup::{Catalog, Directory, Run, Schedule, Subject};
use bitcraps_host::data_dir::DataDir;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;

const RETRY_DELAY: Duration = Duration::from_secs(5 * 60);

const FAILURE_HINT: &str = "check the `backup` setting, and the target's free space and \
                           permissions; `bitcraps backup create` retries immediately";

const PROBLEM_HINT: &str = "backups continue; `bitcraps backup list` shows them";

/// The node to back up.
#[derive(Clone, Debug)]
pub struct Source {
    /// The node's data directory.
    pub data_dir: PathBuf,
    /// The genesis of the node's network.
    pub genesis: Genesis,
    /// The node's key, which encrypts the backups.
    pub keypair: Keypair,
}

impl Source {
    /// Returns this node's newest backup in `target`, if it can be the base of an incremental one.
    pub fn newest(&self, target: &dyn Target) -> Result<Option<Backup>, BackupError> {
        self.subject().base(&mut self.catalog(target)?, None)
    }

    /// Creates an incremental backup in `target`, or a full one if `full` or there is no base.
    pub fn create(&self, target: &dyn Target, full: bool) -> Result<Backup, BackupError> {
        let base = if full { None } else { self.newest(target)? };
        let after = base.map(|base| base.newest).unwrap_or_default();
        let key = (&self.keypair, self.genesis.network());
        let genesis = self.genesis.encode();
        bitcraps_host::backup::create(&self.data_dir, &genesis, key, target, after, unix_seconds())
    }

    fn subject(&self) -> Subject<'_> {
        Subject::new(&self.data_dir, &self.genesis, &self.keypair)
    }

    fn catalog<'a>(&self, target: &'a dyn Target) -> Result<Catalog<'a>, BackupError> {
        Catalog::open(target, self.subject().origin(), unix_seconds())
    }
}

/// Runs the backup schedule for `target` until the future is dropped.
pub async fn keep_making(source: Source, target: Box<dyn Target>) {
    run_schedule(None, source, target).await;
}

/// Like [`keep_making`], and reports to the health checks and metrics of the node behind `handle`.
pub(crate) async fn run_schedule(handle: Option<Handle>, source: Source, target: Box<dyn Target>) {
    let health = handle.as_ref().map(|handle| (handle, "backup"));
    follow(Schedule::NODE, source, target.into(), health, handle.clone()).await
}

/// Makes a hosted game's local backups, and reports to the health checks of its node.
#[doc(hidden)]
pub async fn run_game_schedule(handle: &Handle, source: Source) -> ! {
    let target = Arc::new(Directory::new(&DataDir::new(&source.data_dir).game_backups()));
    follow(Schedule::GAME, source, target, Some((handle, "game-backup")), None).await
}

async fn follow(
    mut schedule: Schedule,
    source: Source,
    target: Arc<dyn Target>,
    health: Option<(&Handle, &'static str)>,
    metrics: Option<Handle>,
) -> ! {
    loop {
        let source = source.clone();
        let target = Arc::clone(&target);
        let metrics = metrics.clone();
        let work = move || {
            let latest =
                |backup: &Backup| metrics.iter().for_each(|node| node.note_backup(backup.created));
            (schedule.run(source.subject(), &*target, unix_seconds(), latest), schedule)
        };
        let result;
        (result, schedule) = crate::task::blocking(work).await;
        let (wait, failure) = match result {
            Ok(Run { wait, problem: None, .. }) => (wait, None),
            Ok(Run { wait, problem: Some(problem), .. }) => {
                (wait.min(RETRY_DELAY), Some((problem, PROBLEM_HINT)))
            }
            Err(error) => {
                (RETRY_DELAY, Some((bitcraps_host::exit::sentence(chain_of(&error)), FAILURE_HINT)))
            }
        };
        match (health, failure) {
            (Some((node, name)), None) => node.services().works(name),
            (Some((node, name)), Some((error, next))) => node.services().fails(name, error, next),
            (None, Some((error, next))) => tracing::error!(error, next, "backups need attention"),
            (None, None) => {}
        }
        tokio::time::sleep(wait).await;
    }
}

/// Returns the current time in seconds since the Unix epoch.
pub fn unix_seconds() -> u64 {
    bitcraps_host::clock::unix_ms() / 1000
}

/// Returns the time `hours` ago, in seconds since the Unix epoch.
pub fn hours_ago(hours: u64) -> u64 {
    unix_seconds().saturating_sub(hours.saturating_mul(60 * 60))
}

fn chain_of<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error: &&'a (dyn Error + 'static)| (*error).source())
}
