//! Scheduled backups of a running node (incremental every hour, cumulative every day), and
//! verification of backups by replay. [`target`] opens a backup location.

#[cfg(feature = "s3")]
mod bucket;
mod compat;
mod jobs;
#[cfg(feature = "s3")]
mod settings;
pub mod target;
pub(crate) mod watch;

use std::error::Error;
use std::path::PathBuf;

pub use bitcraps_host::backup::{
    Backup, BackupError, EVERY, FULL_EVERY, KEPT_DAYS, Target, UNFINISHED_HOURS, Unusable,
    Verified, verify,
};
use bitcraps_host::backup::{Catalog, Subject};
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;

#[doc(hidden)]
#[expect(deprecated, reason = "released paths")]
pub use self::compat::{keep_making, run_game_schedule};
#[doc(hidden)]
pub use self::jobs::{Backups, FINAL_TIMEOUT, FinalBackup};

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
