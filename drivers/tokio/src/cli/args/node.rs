//! Arguments for operators: the commands for nodes, keys, journal, audit log and backups.

use std::path::PathBuf;

use bitcraps_api::{OperationRequest, RequestError};
use bitcraps_store::backup::UNFINISHED_HOURS;
use clap::{Args, Subcommand};

use super::TicketText;
use super::help::{IMPORT_HELP, REPAIR_HELP, RESTORE_HELP, SEAL_HELP, SNAPSHOT_HELP};
use super::node_flags::NodeFlags;

#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    #[command(flatten)]
    pub(crate) flags: NodeFlags,
    /// The genesis file written by `network new`; needed only on the first start
    #[arg(long, value_name = "FILE")]
    pub(crate) genesis: Option<PathBuf>,
    /// The key file written by `network new --private`; needed only on the first start
    #[arg(long, value_name = "FILE")]
    pub(crate) network_key: Option<PathBuf>,
    /// Vote even though this validator's journal was lost, and too few peers can tell how far it
    /// had voted. It may contradict an earlier vote and be penalized. Use only with three
    /// validators or fewer, after too many lost journals, or if `status` asks for it
    #[arg(long)]
    pub(crate) accept_lost_journal: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Join {
    #[command(flatten)]
    pub(crate) ticket: TicketText,
    #[command(flatten)]
    pub(crate) flags: NodeFlags,
}

/// Checks a name before the node starts.
pub(super) fn player_name(name: &str) -> Result<String, RequestError> {
    OperationRequest::SetName { name: name.to_owned() }.into_operation().map(|_| name.to_owned())
}

#[derive(Debug, Args)]
pub(crate) struct JoinAs {
    /// The name that the host and the other players see; it is set once the account exists
    #[arg(long, value_parser = player_name)]
    pub(crate) name: Option<String>,
    /// Apply to become a validator; the current validators confirm with `network confirm`
    #[arg(long)]
    pub(crate) validate: bool,
    /// Read the network's genesis from this file instead of fetching it from a node
    #[arg(long, value_name = "FILE")]
    pub(crate) genesis: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) join: Join,
}

#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Key {
    /// Print this node's validator card, creating an identity if there is none
    Card,
    /// Encrypt the identity with a passphrase
    #[command(after_help = SEAL_HELP)]
    Seal {
        #[command(flatten)]
        new: NewPassphrase,
    },
    /// Remove the passphrase; the key is then protected only by file permissions
    Unseal,
    /// Change the passphrase
    Passphrase {
        #[command(flatten)]
        new: NewPassphrase,
    },
    /// Print the recovery phrase: 24 words from which the key can be restored
    Export,
    /// Restore the identity from its recovery phrase
    #[command(after_help = IMPORT_HELP)]
    Import {
        /// Replace the identity file of the same key, if its passphrase is forgotten
        #[arg(long)]
        replace: bool,
        /// Make room by moving the directory's key and game to `set-aside-N`, if nobody has joined
        #[arg(long, conflicts_with = "replace")]
        set_aside: bool,
        #[command(flatten)]
        new: NewPassphrase,
    },
}

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct NewPassphrase {
    /// Read the new passphrase from the first line of this file, which only its owner may read
    /// [default: prompt]
    #[arg(long, value_name = "FILE")]
    pub(crate) new_passphrase_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Show every setting and where its value comes from
    Show,
    /// Validate the configuration and list all problems; exit code 2 if there are any
    Check,
    /// Print a commented configuration file with every setting
    Template,
}

#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum Audit {
    /// Check that this node signed every entry and that none is missing
    Verify,
    /// Count the events of each kind
    Report,
    /// Print all events as JSON lines
    Export,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct BackupTarget {
    /// Backup location: a directory, or s3://BUCKET/PREFIX [default: the node's own target]
    #[arg(long, value_name = "TARGET")]
    pub(crate) target: Option<String>,
}

#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Backup {
    /// Create a backup; the node may be running
    Create {
        #[command(flatten)]
        target: BackupTarget,
        /// Put all old blocks into the backup itself, and not into history files
        #[arg(long)]
        full: bool,
        /// Only show what would be backed up
        #[arg(long)]
        dry_run: bool,
    },
    /// List the backups, oldest first, and whether each can be restored
    List {
        #[command(flatten)]
        target: BackupTarget,
    },
    /// Replay a backup as a starting node would; without a name, also check all other files
    Verify {
        #[command(flatten)]
        target: BackupTarget,
        /// Name of the backup [default: this identity's, as it was played last]
        name: Option<String>,
    },
    /// Verify a backup and restore it into the data directory
    #[command(after_help = RESTORE_HELP)]
    Restore {
        #[command(flatten)]
        target: BackupTarget,
        /// Name of the backup [default: this identity's, as it was played last]
        name: Option<String>,
        /// Move an existing journal aside, even if it has blocks that the backup lacks
        #[arg(long)]
        replace: bool,
        /// Only run the checks; write nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Delete this node's old backups whose blocks intact files have, and incomplete backups
    Prune {
        #[command(flatten)]
        target: BackupTarget,
        /// Keep backups younger than this many days
        #[arg(long, default_value_t = 30)]
        keep_days: u64,
        /// Keep incomplete backups started within this many hours, which may still be in progress
        #[arg(long, default_value_t = UNFINISHED_HOURS)]
        unfinished_hours: u64,
        /// Only show what would be deleted
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Subcommand)]
#[command(defer = true)]
pub(crate) enum Store {
    /// Check the whole journal of a stopped node, without modifying it
    Check,
    /// Repair the journal of a stopped node from its intact blocks and snapshots
    #[command(after_help = REPAIR_HELP)]
    Repair {
        /// Take the blocks from this earlier journal, such as journal.damaged-1
        #[arg(long, value_name = "DIR")]
        from: Option<PathBuf>,
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Set a stopped node's blocks aside, to follow a game that was restored from a backup
    Reset {
        /// Only show what would be done
        #[arg(long)]
        dry_run: bool,
    },
    /// Take a snapshot at the next final block, to speed up the next start
    #[command(after_help = SNAPSHOT_HELP)]
    Snapshot,
}
