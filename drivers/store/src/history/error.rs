//! What can be wrong with the history.

use std::io;

use bitcraps_api::{Code, Failure};

use crate::journal::JournalError;

/// Why history cannot be kept or read.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The library that keeps the file reports an error.
    #[error("the file of the history: {0}")]
    Store(redb::Error),
    /// The file holds something that was never written.
    #[error("the file of the history is of no use: {0}")]
    Damaged(&'static str),
    /// The file is closed, because the node stops or history could not be kept.
    #[error("the node keeps no history at the moment")]
    Closed,
    /// The journal holds something that cannot be executed.
    #[error("{0}")]
    Journal(String),
    /// The journal cannot be read.
    #[error(transparent)]
    Reading(#[from] JournalError),
}

impl HistoryError {
    /// Whether the file is no good, so that it has to be made again. Otherwise the disk, another
    /// process or the journal is in the way.
    pub(super) fn is_damage(&self) -> bool {
        match self {
            Self::Store(redb::Error::Io(error)) => {
                matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
            }
            Self::Store(redb::Error::DatabaseAlreadyOpen | redb::Error::DatabaseClosed) => false,
            Self::Store(_) | Self::Damaged(_) => true,
            Self::Closed | Self::Journal(_) | Self::Reading(_) => false,
        }
    }
}

impl From<HistoryError> for Failure {
    fn from(error: HistoryError) -> Self {
        Self::new(Code::Busy, format!("{error}; the node's log says more"))
    }
}

macro_rules! from_the_library {
    ($($error:ty),*) => {$(
        impl From<$error> for HistoryError {
            fn from(error: $error) -> Self {
                Self::Store(error.into())
            }
        }
    )*};
}

from_the_library!(
    redb::CommitError,
    redb::DatabaseError,
    redb::SetDurabilityError,
    redb::StorageError,
    redb::TableError,
    redb::TransactionError,
    io::Error
);
