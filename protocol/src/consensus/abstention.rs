//! Why a validator does not vote. `amnesia.rs` decides that.

use serde::Serialize;

/// The reason why a validator does not vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Abstention {
    /// Another process has voted with its key, and only the operator can let it vote again.
    KeyInUse,
    /// Another process has voted with its key. It recovers once that process has stopped.
    KeyInUseAsking,
    /// Its journal was lost, and only the operator can let it vote again.
    JournalLost,
    /// Its journal was lost, and it is asking the other validators for their views.
    JournalLostAsking,
    /// Its journal was lost, and it is waiting for a view in which it cannot have voted.
    JournalLostWaiting,
}

impl Abstention {
    /// Returns the stable name, such as `journal_lost`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::KeyInUse => "key_in_use",
            Self::KeyInUseAsking => "key_in_use_asking",
            Self::JournalLost => "journal_lost",
            Self::JournalLostAsking => "journal_lost_asking",
            Self::JournalLostWaiting => "journal_lost_waiting",
        }
    }

    /// Returns a human-readable description.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::KeyInUse => {
                "there are votes with its key that it did not cast: another process uses a copy of \
                 its data directory, or this copy is outdated. Stop the other process, then start \
                 this one with --accept-lost-journal"
            }
            Self::KeyInUseAsking => {
                "there are votes with its key that it did not cast: another process uses a \
                 copy of its data directory, or this copy is outdated. Stop the other process; \
                 this one is asking the other validators when it may vote again"
            }
            Self::JournalLost => {
                "its journal was lost, and this network has too few validators for automatic \
                 recovery: start it with --accept-lost-journal if no other process uses its key"
            }
            Self::JournalLostAsking => {
                "its journal was lost, and it is asking the other validators for their views"
            }
            Self::JournalLostWaiting => {
                "its journal was lost, and it is waiting for a view it cannot have voted in"
            }
        }
    }
}
