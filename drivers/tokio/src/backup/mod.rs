//! Makes backups of a running node, one every hour and a full one every day, and verifies backups
//! by replaying them.

#[cfg(feature = "s3")]
mod bucket;
#[cfg(feature = "s3")]
mod settings;
pub mod target;

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bitcraps_host::Handle;
use bitcraps_host::backup::{self, Listing, Records};
pub use bitcraps_host::backup::{Backup, BackupError, Target};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::Position;
use bitcraps_protocol::identity::{Keypair, ProofOfWork};
use bitcraps_protocol::keyring::Kept;
use bitcraps_protocol::node::{CannotStart, Config, Node, Past, Setup};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;

/// How often a running node backs up what is new.
pub const EVERY: Duration = Duration::from_secs(60 * 60);
/// How often it makes a full backup.
pub const FULL_EVERY: Duration = Duration::from_secs(24 * 60 * 60);
/// How long backups are kept.
pub const KEPT_DAYS: u64 = 30;
/// After how many hours an unfinished backup counts as abandoned.
pub const UNFINISHED_HOURS: u64 = 24;
/// How long a running node waits after a failed backup.
const AFTER_FAILURE: Duration = Duration::from_secs(5 * 60);

/// What to do about backups that fail.
const BACKUP_NEXT: &str = "check the place that `backup` in the settings names, and its room and \
                           permissions; `bitcraps backup create` tries at once";

/// Why a backup cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Unusable {
    /// It cannot be read.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// It can be read, but no node can start from it.
    #[error("no node can start from {name}: {reason}")]
    Refused {
        /// The backup.
        name: String,
        /// Why.
        reason: String,
    },
}

/// The end of the chain in a verified backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The network.
    pub genesis: Genesis,
    /// The height of its last block.
    pub height: Height,
    /// The state root after that block, which agrees with its header.
    pub state_root: Hash,
}

/// The node whose backups are made.
#[derive(Clone, Debug)]
pub struct Source {
    /// Its data directory.
    pub data_dir: PathBuf,
    /// Its network.
    pub genesis: Genesis,
    /// Its key.
    pub keypair: Keypair,
}

impl Source {
    /// Returns the newest backup of this node in `target` on which another one can build.
    pub fn newest(&self, target: &dyn Target) -> Result<Option<Backup>, BackupError> {
        let mut backups = backup::list(target)?.backups;
        backups.retain(|it| self.is_own(it));
        let whole = |it: &&Backup| backup::chain(&backups, it).is_ok();
        Ok(backups.iter().rev().find(whole).cloned())
    }

    /// Backs up what is new since the newest backup in `target`, or everything if `full`.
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

    /// Makes the backup that is due and deletes old ones. Returns how long to wait for the next, and
    /// tells `newest` when the newest one was made.
    fn keep_up(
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
                "cannot read a backup; remove it: until then no old one is deleted"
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
        // What an unreadable one needs cannot be said.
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

/// Makes backups in `target` until the future is dropped.
pub async fn keep_making(source: Source, target: Box<dyn Target>) {
    keep_making_for(None, source, target).await;
}

/// Does the same for the node behind `handle`, whose health and metrics then tell of it.
pub(crate) async fn keep_making_for(
    handle: Option<Handle>,
    source: Source,
    target: Box<dyn Target>,
) {
    let target: Arc<dyn Target> = target.into();
    loop {
        let (source, to, told) = (source.clone(), Arc::clone(&target), handle.clone());
        let work = move || {
            let newest = |backup: &Backup| {
                if let Some(handle) = &told {
                    handle.note_backup(backup.created);
                }
            };
            source.keep_up(&*to, &newest)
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
                    Some(handle) => handle.services().fails("backup", error, BACKUP_NEXT),
                    None => tracing::error!(error, next = BACKUP_NEXT, "the backup failed"),
                }
                AFTER_FAILURE
            }
        };
        tokio::time::sleep(wait).await;
    }
}

/// Replays a backup (the last of `chain`, after those it builds on) as a starting node would, and
/// checks every state against its block's header. The votes behind the blocks are not checked
/// again.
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
    // Somebody who takes no part: nothing that is read is signed or sent.
    let Hash(observer) = Hash::of_bytes("bitcraps 2026 observer", &*keypair.seed());
    let observer = Keypair::from_seed(observer);
    let setup = Setup {
        genesis: genesis.clone(),
        keypair: observer,
        proof: ProofOfWork(0),
        seed: [0; 32],
        config: Config::default(),
        past: Past::Known,
        begins: Position(0),
        keys: Kept::nothing(),
    };
    let node = Node::new(setup, Time::ZERO, records.by_ref());
    let newest = records.finish()?;
    let node = node.map_err(|CannotStart(reason)| refused(reason))?;
    let status = node.status();
    if status.height < newest {
        return Err(refused(format!("it reaches height {} only", status.height)));
    }
    Ok(Verified { genesis, height: status.height, state_root: node.state().root() })
}

/// The current time in seconds since the Unix epoch.
pub fn unix_seconds() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// The time `hours` ago, in seconds since the Unix epoch.
pub fn hours_ago(hours: u64) -> u64 {
    unix_seconds().saturating_sub(hours.saturating_mul(60 * 60))
}

fn chain_of<'a>(
    error: &'a (dyn Error + 'static),
) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error: &&'a (dyn Error + 'static)| (*error).source())
}
