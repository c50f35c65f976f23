//! Scheduled backups of a running node, and verification of backups by replay. [`target`] opens a
//! backup location.

#[cfg(feature = "s3")]
mod bucket;
mod jobs;
#[cfg(feature = "s3")]
mod settings;
pub mod target;
pub(crate) mod watch;

use std::error::Error;
use std::path::PathBuf;

use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::identity::Keypair;
use bitcraps_store::backup::Subject;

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
    /// The number of blocks that the node keeps, if it prunes its journal.
    pub kept_blocks: Option<u64>,
    /// Whether the node's network is private.
    pub is_private: bool,
}

impl Source {
    fn subject(&self) -> Subject<'_> {
        Subject::new(&self.data_dir, &self.genesis, &self.keypair).private(self.is_private)
    }
}

/// Returns the current time in seconds since the Unix epoch.
pub fn unix_seconds() -> u64 {
    bitcraps_host::sys::clock::unix_ms() / 1000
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
