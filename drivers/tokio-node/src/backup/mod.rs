//! Scheduled backups of a running node (incremental every hour, full every day), and verification
//! of backups by replay. [`target`] opens a backup location.

#[cfg(feature = "s3")]
mod bucket;
#[cfg(feature = "s3")]
mod settings;
pub mod target;

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::Handle;
use bitcraps_host::backup::{self, Listing, Records};
pub use bitcraps_host::backup::{Backup, BackupError, Target};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::{Keypair, ProofOfWork};
use bitcraps_protocol::node::{CannotStart, Node, Setup};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;

/// The interval between incremental backups.
pub const EVERY: Duration = Duration::from_secs(60 * 60);
/// The interval between full backups.
pub const FULL_EVERY: Duration = Duration::from_secs(24 * 60 * 60);
/// The retention period of backups, in days.
pub const KEPT_DAYS: u64 = 30;
/// The age in hours at which an incomplete backup counts as abandoned.
pub const UNFINISHED_HOURS: u64 = 24;
const RETRY_DELAY: Duration = Duration::from_secs(5 * 60);

const FAILURE_HINT: &str = "check the `backup` setting, and the target's free space and \
                           permissions; `bitcraps backup create` retries immediately";

/// An error from [`verify`].
#[derive(Debug, thiserror::Error)]
pub enum Unusable {
    /// The backup cannot be read.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The backup is readable, but a node cannot start from it.
    #[error("cannot start a node from {name}: {reason}")]
    Refused {
        /// The backup's name.
        name: String,
        /// The reason.
        reason: String,
    },
}

/// The tip of the chain in a verified backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The network's genesis.
    pub genesis: Genesis,
    /// The height of the last block.
    pub height: Height,
    /// The state root after that block, which matches the block's header.
    pub state_root: Hash,
}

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
    /// Returns this node's newest backup in `target` that can be the base of an incremental one.
    pub fn newest(&self, target: &dyn Target) -> Result<Option<Backup>, BackupError> {
        let mut backups = backup::list(target)?.backups;
        backups.retain(|it| self.is_own(it));
        let is_complete = |it: &&Backup| backup::chain(&backups, it).is_ok();
        Ok(backups.iter().rev().find(is_complete).cloned())
    }

    /// Creates an incremental backup in `target`, or a full one if `full` or there is no base.
    pub fn create(&self, target: &dyn Target, full: bool) -> Result<Backup, BackupError> {
        let before = if full { None } else { self.newest(target)? };
        let after = before.map_or(Height(0), |before| before.newest);
        let key = (&self.keypair, self.genesis.network());
        backup::create(&self.data_dir, &self.genesis.encode(), key, target, after, unix_seconds())
    }

    fn is_own(&self, backup: &Backup) -> bool {
        let origin = backup.origin;
        (origin.network, origin.peer) == (self.genesis.network(), self.keypair.peer())
    }

    /// Creates the backup that is due, prunes old ones, and returns the time until the next. Calls
    /// `newest` with the newest backup.
    fn run_due(
        &self,
        target: &dyn Target,
        newest: &dyn Fn(&Backup),
    ) -> Result<Duration, BackupError> {
        let age = |backup: Option<&Backup>| {
            let created = backup.map_or(0, |backup| backup.created);
            Duration::from_secs(unix_seconds().saturating_sub(created))
        };
        let Listing { backups, unreadable } = backup::list(target)?;
        let own: Vec<Backup> = backups.into_iter().filter(|it| self.is_own(it)).collect();
        for error in &unreadable {
            let error = bitcraps_host::exit::sentence(chain_of(error));
            tracing::warn!(
                error,
                "cannot read a backup; old backups are not pruned until it is removed"
            );
        }
        own.last().into_iter().for_each(newest);
        let newest_full = own.iter().rfind(|it| it.after == Height(0));
        if age(newest_full) >= FULL_EVERY {
            newest(&self.create(target, true)?);
        } else if age(own.last()) >= EVERY {
            newest(&self.create(target, false)?);
        } else {
            return Ok(EVERY - age(own.last()));
        }
        // An unreadable backup may depend on any of the others.
        if !unreadable.is_empty() {
            return Ok(EVERY);
        }
        let oldest = hours_ago(KEPT_DAYS * 24);
        for old in backup::obsolete(&own, oldest) {
            target.remove(&old.name)?;
        }
        for left in target.leftovers(hours_ago(UNFINISHED_HOURS))? {
            target.remove_leftover(&left)?;
        }
        Ok(EVERY)
    }
}

/// Runs the backup schedule for `target` until the future is dropped.
pub async fn keep_making(source: Source, target: Box<dyn Target>) {
    run_schedule(None, source, target).await;
}

/// Like [`keep_making`], and reports to the health checks and metrics of the node behind `handle`.
pub(crate) async fn run_schedule(handle: Option<Handle>, source: Source, target: Box<dyn Target>) {
    let target: Arc<dyn Target> = target.into();
    loop {
        let (source, to, reporter) = (source.clone(), Arc::clone(&target), handle.clone());
        let work = move || {
            let newest = |backup: &Backup| {
                if let Some(handle) = &reporter {
                    handle.note_backup(backup.created);
                }
            };
            source.run_due(&*to, &newest)
        };
        let wait = match crate::task::blocking(work).await {
            Ok(wait) => {
                if let Some(handle) = &handle {
                    handle.services().works("backup");
                }
                wait
            }
            Err(error) => {
                let error = bitcraps_host::exit::sentence(chain_of(&error));
                match &handle {
                    Some(handle) => handle.services().fails("backup", error, FAILURE_HINT),
                    None => tracing::error!(error, next = FAILURE_HINT, "backup failed"),
                }
                RETRY_DELAY
            }
        };
        tokio::time::sleep(wait).await;
    }
}

/// Verifies the last backup of `chain`, and those it depends on, by replaying them as a starting
/// node would.
///
/// Checks every state root against its block's header. Does not re-verify the votes.
pub fn verify(
    (target, chain): (&dyn Target, &[Backup]),
    keypair: &Keypair,
) -> Result<Verified, Unusable> {
    let name = chain.last().map(|last| last.name.clone()).unwrap_or_default();
    let refused = |reason: String| Unusable::Refused { name: name.clone(), reason };
    let mut records = Records::open(target, chain, keypair);
    let genesis = Genesis::decode(&records.genesis()?);
    let genesis = genesis.map_err(|malformed| refused(format!("its genesis {malformed}")))?;
    genesis.check().map_err(|refusal| refused(refusal.to_string()))?;
    if chain.iter().any(|backup| backup.origin.network != genesis.network()) {
        return Err(refused("its genesis belongs to another network".into()));
    }
    // A non-validator identity, so that the replay signs and sends nothing.
    let Hash(observer) = Hash::of_bytes("bitcraps 2026 observer", &*keypair.seed());
    let observer = Keypair::from_seed(observer);
    let setup = Setup::new(genesis.clone(), observer, ProofOfWork(0), [0; 32]);
    let node = Node::new(setup, Time::ZERO, records.by_ref());
    let newest = records.finish()?;
    let node = node.map_err(|CannotStart(reason)| refused(reason))?;
    let status = node.status();
    if status.height < newest {
        return Err(refused(format!("it only reaches height {}", status.height)));
    }
    Ok(Verified { genesis, height: status.height, state_root: node.state().root() })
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
