//! The data directory: the network's genesis and keys, and an accepted invitation. The identity,
//! journal, audit log and API socket share the directory but are managed by their own modules.

#[doc(hidden)]
pub mod layout;

use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use bitcraps_api::endpoint::{is_endpoint, is_peer_address};
use bitcraps_api::saved_text::decoded;
use bitcraps_api::ticket::{GroupPass, GroupTicket, HINTS, Invitation, Ticket};
use bitcraps_api::user_file;
use bitcraps_protocol::block::Milestone;
use bitcraps_protocol::chain::{Genesis, GenesisError};
use bitcraps_protocol::identity::{Epoch, NetworkId, PeerId};
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::wire::{ArmorError, DecodeError, is_cut_short, limits};

use crate::{access, files, mount};

/// The arguments of a game with bots, which leaves the default directory free for a real one.
/// Windows shells do not expand `~`.
pub(crate) const PRACTICE: &str = if cfg!(windows) {
    "--data-dir bitcraps-practice host --bots 3 --open"
} else {
    "--data-dir ~/bitcraps-practice host --bots 3 --open"
};

/// The audit log's directory in the data directory.
pub const AUDIT_DIRECTORY: &str = "audit";
const GENESIS: &str = "genesis";
const PEERS: &str = "peers";
const TICKET: &str = "ticket";
const GROUP_TICKET: &str = "group-ticket";
const KEYS: &str = layout::NETWORK_KEYS;
const RECEIVED: &str = "received";
const MILESTONE: &str = "milestone";
const REMEMBERED: &str = "known-peers";
const PORT: &str = "port";
const VERIFIED: &str = "backup-verified";
const GAME_BACKUPS: &str = "game-backups";
const MOVED: &str = "moved";
/// The read limit for small text files.
const TEXT_BYTES: u64 = 64 * 1024;
/// The maximum number of peers remembered across runs.
const MAX_REMEMBERED: usize = 16;
/// The maximum number of redeemed invitations on record.
const MAX_RECEIVED: usize = 100;

/// A node's data directory.
#[derive(Clone, Debug)]
pub struct DataDir {
    path: PathBuf,
}

/// An error accessing a data directory, a genesis file or a key file.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// A file could not be read or written.
    #[error("cannot use {path}: {source}", path = path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The file is not a genesis.
    #[error("{path} is not a genesis file: {reason}", path = path.display())]
    NotGenesis {
        /// The file.
        path: PathBuf,
        /// The decoding error.
        reason: DecodeError,
    },
    /// The genesis decodes but fails validation.
    #[error("the genesis in {path} is invalid: {reason}", path = path.display())]
    BadGenesis {
        /// The file.
        path: PathBuf,
        /// The violated rule.
        reason: GenesisError,
    },
    /// The file is not a network key.
    #[error("the network key in {path} {reason}", path = path.display())]
    NotKey {
        /// The file.
        path: PathBuf,
        /// The parse error.
        reason: ArmorError,
    },
    /// The file does not hold the keys of a private network.
    #[error(
        "{path} is not a valid network key file: {reason}; move the file away, ask a member for \
         an invitation and join again",
        path = path.display()
    )]
    NotKeys {
        /// The file.
        path: PathBuf,
        /// The decoding error.
        reason: DecodeError,
    },
    /// The data directory belongs to another network.
    #[error(
        "the data directory {directory} belongs to the network \"{name}\" ({there}), not to \
         {wanted}; choose another --data-dir. If that is its successor, keep your key and chips \
         with `bitcraps network successor join`",
        directory = directory.display(), there = there.short(), wanted = wanted.short()
    )]
    OtherNetwork {
        /// The data directory.
        directory: PathBuf,
        /// The name of its network.
        name: String,
        /// The id of its network.
        there: NetworkId,
        /// The requested network.
        wanted: NetworkId,
    },
    /// The data directory has no genesis yet.
    #[error(
        "the data directory {directory} has no network yet\n  \
         to play with bots: bitcraps {PRACTICE}\n  \
         to join friends: bitcraps join TICKET\n  \
         to set up several validators: bitcraps network new --help",
        directory = directory.display()
    )]
    NoNetwork {
        /// The data directory.
        directory: PathBuf,
    },
}

impl DataDir {
    /// The data directory at `directory`, which need not exist yet.
    pub fn new(directory: &Path) -> Self {
        Self { path: directory.to_owned() }
    }

    /// Returns the directory's path.
    pub fn directory(&self) -> &Path {
        &self.path
    }

    /// Returns the path of the genesis file.
    pub fn genesis_path(&self) -> PathBuf {
        self.path.join(GENESIS)
    }

    /// Returns the directory of a hosted game's automatic backups.
    #[doc(hidden)]
    pub fn game_backups(&self) -> PathBuf {
        self.path.join(GAME_BACKUPS)
    }

    /// Returns the path of the file that prevents a start once the game has been exported.
    #[doc(hidden)]
    pub fn moved_marker(&self) -> PathBuf {
        self.path.join(MOVED)
    }

    /// Reads the network's genesis.
    pub fn genesis(&self) -> Result<Genesis, DataDirError> {
        match read_genesis(&self.genesis_path()) {
            Err(DataDirError::Io { source, .. }) if source.kind() == io::ErrorKind::NotFound => {
                Err(match mount::check_links(&self.genesis_path()) {
                    Ok(()) => DataDirError::NoNetwork { directory: self.path.clone() },
                    Err(source) => DataDirError::Io { path: self.genesis_path(), source },
                })
            }
            other => other,
        }
    }

    /// Returns the free disk space in bytes, or `u64::MAX` if unknown.
    pub fn free_bytes(&self) -> u64 {
        files::free_bytes(&self.path)
    }

    /// Records that a backup was verified at `at`, in Unix seconds.
    pub fn note_verified(&self, at: u64) -> io::Result<()> {
        files::create_whole(&self.path.join(VERIFIED), format!("{at}\n").as_bytes())
    }

    /// Returns when a backup was last verified, in Unix seconds, if known.
    pub fn verified_at(&self) -> Option<u64> {
        std::fs::read_to_string(self.path.join(VERIFIED)).ok()?.trim().parse().ok()
    }

    /// Returns whether a genesis file exists, valid or not.
    pub fn has_genesis(&self) -> bool {
        self.genesis_path().exists()
    }

    /// Returns whether an invitation was accepted in this directory.
    pub fn was_invited(&self) -> bool {
        self.path.join(PEERS).exists()
    }

    /// Stores `genesis`. Fails if the directory belongs to another network.
    pub fn adopt(&self, genesis: &Genesis) -> Result<(), DataDirError> {
        self.check_network(genesis.network())?;
        self.write(GENESIS, &genesis.encode())
    }

    /// Fails if the directory belongs to a network other than `wanted`.
    pub fn check_network(&self, wanted: NetworkId) -> Result<(), DataDirError> {
        let present = match self.genesis() {
            Ok(present) => present,
            Err(DataDirError::NoNetwork { .. }) => return Ok(()),
            Err(error) => return Err(error),
        };
        if present.network() == wanted {
            return Ok(());
        }
        Err(DataDirError::OtherNetwork {
            directory: self.path.clone(),
            name: present.name.to_string(),
            there: present.network(),
            wanted,
        })
    }

    /// Returns the peers listed in the accepted invitation, as `HOST:PORT`.
    pub fn peers(&self) -> Result<Vec<String>, DataDirError> {
        let text = self.read(PEERS)?.unwrap_or_default();
        let lines = text.lines().map(str::trim).filter(|line| is_endpoint(line));
        Ok(lines.take(HINTS).map(Into::into).collect())
    }

    /// Returns the peers that earlier runs were given or connected to, as `HOST:PORT` or
    /// `KEY@GATEWAY`.
    pub fn remembered_peers(&self) -> Result<Vec<String>, DataDirError> {
        Ok(self.remembered().into_iter().map(|(_, peer)| peer).collect())
    }

    /// Stores the peers given to this run, replacing earlier ones that were never reached.
    pub fn remember_given_peers(&self, peers: &[String]) -> Result<(), DataDirError> {
        let before = self.remembered();
        let reached: Vec<_> =
            before.iter().filter(|(is_reached, _)| *is_reached).cloned().collect();
        let is_new = |peer: &&String| reached.iter().all(|(_, other)| other != *peer);
        let given = peers.iter().filter(is_new).map(|peer| (false, peer.clone()));
        let known: Vec<_> = given.chain(reached.iter().cloned()).take(MAX_REMEMBERED).collect();
        if known == before { Ok(()) } else { self.write_remembered(&known) }
    }

    /// Records a successful connection to `peer`.
    pub fn remember_peer(&self, peer: &str) -> Result<(), DataDirError> {
        let mut known = self.remembered();
        if !is_peer_address(peer)
            || known.iter().any(|(is_reached, other)| *is_reached && other == peer)
        {
            return Ok(());
        }
        known.retain(|(_, other)| other != peer);
        known.insert(0, (true, peer.to_owned()));
        self.write_remembered(&known)
    }

    /// Returns the stored peers, each with whether it was ever reached.
    fn remembered(&self) -> Vec<(bool, String)> {
        // The addresses are learned again, so a damaged file must not prevent a start.
        let text = self.read(REMEMBERED).ok().flatten().unwrap_or_default();
        let peer = |line: &str| {
            let (word, peer) = line.split_once(' ')?;
            is_peer_address(peer).then(|| (word == "reached", peer.to_owned()))
        };
        text.lines().filter_map(peer).take(MAX_REMEMBERED).collect()
    }

    fn write_remembered(&self, peers: &[(bool, String)]) -> Result<(), DataDirError> {
        let line = |(is_reached, peer): &(bool, String)| {
            format!("{} {peer}\n", if *is_reached { "reached" } else { "given" })
        };
        let lines: String = peers.iter().take(MAX_REMEMBERED).map(line).collect();
        self.write(REMEMBERED, lines.as_bytes())
    }

    /// Returns the port on which the last run listened for peers, if stored.
    pub fn last_port(&self) -> Option<u16> {
        self.read(PORT).ok()??.trim().parse().ok()
    }

    /// Stores the port for the next run.
    pub fn remember_port(&self, port: u16) -> Result<(), DataDirError> {
        self.write(PORT, format!("{port}\n").as_bytes())
    }

    /// Reads the keys of a private network. The result is empty for a public network.
    pub fn keys(&self) -> Result<StoredKeys, DataDirError> {
        let path = self.path.join(KEYS);
        match std::fs::read(&path) {
            Ok(bytes) => {
                StoredKeys::decode(&bytes).map_err(|reason| DataDirError::NotKeys { path, reason })
            }
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(DataDirError::Io { path, source: error })
            }
            // An interrupted restore must not make the network public.
            Err(_) if self.has_unreadable_keys() => {
                let source = io::Error::other(format!(
                    "a restore has moved it to {}; repeat that restore, or fix the file's \
                     permissions and move it back",
                    layout::UNREADABLE_KEYS
                ));
                Err(DataDirError::Io { path, source })
            }
            Err(_) => Ok(StoredKeys::nothing()),
        }
    }

    /// Returns whether a restore has moved aside network keys that it could not read.
    pub(crate) fn has_unreadable_keys(&self) -> bool {
        self.path.join(layout::UNREADABLE_KEYS).symlink_metadata().is_ok()
    }

    /// Returns whether that restore was interrupted before it had replaced them.
    pub(crate) fn awaits_restored_keys(&self) -> bool {
        self.has_unreadable_keys() && self.path.join(KEYS).symlink_metadata().is_err()
    }

    /// Stores the keys of a private network.
    pub fn keep_keys(&self, keys: &[u8]) -> Result<(), DataDirError> {
        self.write(KEYS, keys)
    }

    /// Stores a private network's `key`, unless the same or a newer key is already stored.
    pub fn adopt_key(&self, key: NetworkKey) -> Result<(), DataDirError> {
        let before = self.keys()?;
        let after = before.clone().with(key);
        if after == before { Ok(()) } else { self.keep_keys(&after.encode()) }
    }

    /// Like [`adopt_key`](Self::adopt_key), with the key read from a text file.
    pub fn adopt_key_in(&self, path: &Path) -> Result<(), DataDirError> {
        let text = user_file::read_text(path, user_file::TEXT_BYTES)
            .map_err(|error| DataDirError::Io { path: path.to_owned(), source: error.cause })?;
        let key = text.parse();
        self.adopt_key(
            key.map_err(|reason| DataDirError::NotKey { path: path.to_owned(), reason })?,
        )
    }

    /// Stores an accepted invitation: its peers and key, and the ticket itself if it carries chips.
    pub fn accept(&self, ticket: &Ticket) -> Result<(), DataDirError> {
        let hints = ticket.hints.iter().map(|hint| hint.to_string()).collect::<Vec<_>>();
        if self.was_invited() || !self.path.join(AUDIT_DIRECTORY).exists() {
            let peers = hints.iter().map(|hint| format!("{hint}\n")).collect::<String>();
            self.write(PEERS, peers.as_bytes())?;
        } else {
            // The audit log shows that a node has run here without an invitation. It may be the
            // host, whose port others know, so do not mark it as invited.
            self.remember_given_peers(&hints)?;
        }
        if let Some(key) = &ticket.key {
            self.adopt_key(key.clone())?;
        }
        if ticket.voucher.is_some() {
            self.write(TICKET, ticket.to_string().as_bytes())?;
        }
        Ok(())
    }

    /// Stores an accepted invitation of any epoch.
    pub fn accept_invitation(&self, invitation: &Invitation) -> Result<(), DataDirError> {
        self.accept(&invitation.ticket)?;
        let Some(Milestone { epoch, closing }) = invitation.milestone else { return Ok(()) };
        if self.milestone().is_ok_and(|known| known.is_some_and(|known| known.epoch >= epoch)) {
            return Ok(());
        }
        self.write(MILESTONE, format!("{} {closing}\n", epoch.0).as_bytes())
    }

    /// Stores an accepted group invitation. Its pass replaces any earlier one.
    pub fn accept_group(&self, ticket: &GroupTicket) -> Result<(), DataDirError> {
        self.accept_invitation(&ticket.invitation)?;
        self.write(GROUP_TICKET, ticket.to_string().as_bytes())
    }

    /// Returns the pass of the accepted group invitation, unless its claim has a final result.
    pub fn group_pass(&self) -> Result<Option<GroupPass>, DataDirError> {
        Ok(self.read(GROUP_TICKET)?.and_then(|text| Some(text.parse::<GroupTicket>().ok()?.pass)))
    }

    /// Removes the stored group invitation.
    pub fn remove_group_pass(&self) -> Result<(), DataDirError> {
        self.remove(GROUP_TICKET)
    }

    /// Returns the start of the newest invitation's epoch, or `None` for epoch 0.
    pub fn milestone(&self) -> Result<Option<Milestone>, DataDirError> {
        let Some(text) = self.read(MILESTONE)? else { return Ok(None) };
        let milestone = text.trim().split_once(' ').and_then(|(epoch, closing)| {
            Some(Milestone { epoch: Epoch(epoch.parse().ok()?), closing: closing.parse().ok()? })
        });
        // The milestone protects against forged chains, so damage must not be ignored.
        let damaged = || {
            let what = "it is damaged: move the file away, ask a member of the network for a new \
                ticket and join again";
            let source = io::Error::new(io::ErrorKind::InvalidData, what);
            DataDirError::Io { path: self.path.join(MILESTONE), source }
        };
        milestone.ok_or_else(damaged).map(Some)
    }

    /// Returns the accepted invitation whose chips are still unclaimed, if any.
    pub fn ticket(&self) -> Result<Option<Ticket>, DataDirError> {
        // The file is written atomically, so one that does not parse is corrupt and unusable.
        Ok(self.read(TICKET)?.and_then(|text| text.parse().ok()))
    }

    /// Removes the stored ticket once its chips are claimed.
    pub fn ticket_is_used(&self) -> Result<(), DataDirError> {
        self.remove(TICKET)
    }

    pub(crate) fn remove(&self, name: &str) -> Result<(), DataDirError> {
        let path = self.path.join(name);
        files::ignore_missing(files::remove_file(&path))
            .map_err(|source| DataDirError::Io { path, source })
    }

    /// Returns the chips received from the invitation with the one-time key `from`, if recorded.
    pub fn received_from(&self, from: &PeerId) -> Result<Option<u64>, DataDirError> {
        let text = self.read(RECEIVED)?.unwrap_or_default();
        let key = from.to_string();
        let amount = |line: &str| line.strip_prefix(&key)?.trim().parse().ok();
        Ok(text.lines().find_map(amount))
    }

    /// Records the chips received from an invitation's one-time key, to avoid a second claim.
    pub fn note_received(&self, from: &PeerId, amount: u64) -> Result<(), DataDirError> {
        if self.received_from(from)?.is_some() {
            return Ok(());
        }
        let text = self.read(RECEIVED)?.unwrap_or_default();
        let known: Vec<&str> = text.lines().collect();
        let newest = &known[known.len().saturating_sub(MAX_RECEIVED - 1)..];
        let mut lines: String = newest.iter().map(|line| format!("{line}\n")).collect();
        lines.push_str(&format!("{from} {amount}\n"));
        self.write(RECEIVED, lines.as_bytes())
    }

    /// Reads up to 64 KiB of the text file `name`; `None` if it does not exist.
    #[doc(hidden)]
    pub fn read(&self, name: &str) -> Result<Option<String>, DataDirError> {
        let path = self.path.join(name);
        let read = std::fs::File::open(&path).and_then(|file| {
            let mut bytes = Vec::new();
            file.take(TEXT_BYTES).read_to_end(&mut bytes)?;
            io::read_to_string(&decoded(&bytes)[..])
        });
        match read {
            Ok(text) => Ok(Some(text)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(DataDirError::Io { path, source }),
        }
    }

    /// Replaces the file `name` atomically.
    #[doc(hidden)]
    pub fn write(&self, name: &str, bytes: &[u8]) -> Result<(), DataDirError> {
        write_whole(&self.path.join(name), bytes)
    }

    /// Predicts whether [`write`](Self::write) can replace the file `name`. It changes nothing.
    #[doc(hidden)]
    pub fn check_write(&self, name: &str) -> Result<(), DataDirError> {
        let path = self.path.join(name);
        let unfinished = files::unfinished(&path);
        [path, unfinished].into_iter().try_for_each(|path| {
            access::replaceable(&path).map_err(|source| DataDirError::Io { path, source })
        })
    }
}

/// Reads and validates the genesis file at `path`.
pub fn read_genesis(path: &Path) -> Result<Genesis, DataDirError> {
    let failed = |source| DataDirError::Io { path: path.to_owned(), source };
    let bytes = user_file::read(path, limits::GENESIS_BYTES).map_err(|it| failed(it.cause))?;
    let genesis = Genesis::decode(&bytes).map_err(|reason| match genesis_damage(&bytes) {
        Some(cause) => failed(io::Error::new(io::ErrorKind::InvalidData, cause)),
        None => DataDirError::NotGenesis { path: path.to_owned(), reason },
    })?;
    genesis.check().map_err(|reason| DataDirError::BadGenesis { path: path.to_owned(), reason })?;
    Ok(genesis)
}

/// Explains why `bytes` are not a genesis, if the cause is a common one.
fn genesis_damage(bytes: &[u8]) -> Option<&'static str> {
    if bytes.is_empty() {
        Some("the genesis file is empty. Copy it again")
    } else if decoded(bytes) != bytes || user_file::text(bytes).is_ok() {
        Some("it is text, but a genesis is a binary file. Copy the file itself, not its content")
    } else if is_cut_short::<Genesis>(bytes) {
        Some("the genesis file is incomplete. Copy it again")
    } else {
        None
    }
}

/// Atomically writes a file that only its owner can read, creating its directory if needed.
pub fn write_whole(path: &Path, bytes: &[u8]) -> Result<(), DataDirError> {
    let directory = path.parent().map_or(Ok(()), files::create_private_directory);
    let written = directory.and_then(|()| files::create_whole(path, bytes));
    written.map_err(|source| DataDirError::Io { path: path.to_owned(), source })
}
