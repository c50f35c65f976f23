//! The kind of node that a data directory belongs to.

use crate::data_dir::{AUDIT_DIRECTORY, DataDir, DataDirError};
use crate::journal;

/// The file that records the role of the last run.
pub const FILE: &str = "role";
/// The file with a light node's latest header.
pub const HEADER_FILE: &str = "light";

/// A kind of node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Stores and executes blocks, as a validator or a player.
    Full,
    /// Follows headers and verifies proofs.
    Light,
    /// Forwards encrypted traffic, and has no genesis.
    Relay,
}

impl Role {
    /// Returns the role of the last run in `data_dir`. A directory with a genesis and a journal, or
    /// one that is still unused, is a full node's.
    pub fn of(data_dir: &DataDir) -> Self {
        let directory = data_dir.directory();
        let has = |name| directory.join(name).exists();
        let stored = Self::stored(data_dir);
        // Every other node has a genesis, and an audit log once it has run.
        let may_be_relay = !data_dir.has_genesis() && !has(AUDIT_DIRECTORY);
        if may_be_relay && (stored == Some(Self::Relay) || data_dir.was_invited()) {
            return Self::Relay;
        }
        if journal::is_unused(&journal::directory(directory)).is_ok_and(|unused| !unused) {
            return Self::Full;
        }
        match stored {
            Some(role @ (Self::Full | Self::Light)) => role,
            // Earlier releases did not record the role.
            Some(Self::Relay) | None if has(HEADER_FILE) => Self::Light,
            Some(Self::Relay) | None => Self::Full,
        }
    }

    /// Records this role for the next run.
    pub fn remember(self, data_dir: &DataDir) -> Result<(), DataDirError> {
        if Self::stored(data_dir) == Some(self) {
            return Ok(());
        }
        data_dir.write(FILE, format!("{}\n", self.name()).as_bytes())
    }

    fn stored(data_dir: &DataDir) -> Option<Self> {
        let text = data_dir.read(FILE).ok()??;
        [Self::Full, Self::Light, Self::Relay].into_iter().find(|role| role.name() == text.trim())
    }

    const fn name(self) -> &'static str {
        match self {
            Self::Full => "full",
            Self::Light => "light",
            Self::Relay => "relay",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_is_recorded_or_inferred_and_a_journal_overrides_it() {
        let role = |files: &[(&str, &str)]| {
            let home = tempfile::tempdir().unwrap();
            let data_dir = DataDir::new(home.path());
            for (name, text) in files {
                data_dir.write(name, text.as_bytes()).unwrap();
            }
            Role::of(&data_dir)
        };
        let (genesis, peers, header) = (("genesis", ""), ("peers", ""), (HEADER_FILE, ""));
        assert_eq!(role(&[]), Role::Full);
        assert_eq!(role(&[genesis, peers]), Role::Full);
        assert_eq!(role(&[peers]), Role::Relay);
        assert_eq!(role(&[peers, (FILE, "full\n"), ("journal/0.journal", "")]), Role::Relay);
        assert_eq!(role(&[(FILE, "relay\n")]), Role::Relay);
        assert_eq!(role(&[(FILE, "relay\n"), genesis]), Role::Full);
        assert_eq!(role(&[genesis, header]), Role::Light);
        assert_eq!(role(&[genesis, header, (FILE, "full\n")]), Role::Full);
        assert_eq!(role(&[genesis, (FILE, "light\n")]), Role::Light);
        assert_eq!(role(&[genesis, (FILE, "light\n"), ("journal/0.journal", "")]), Role::Full);
    }
}
