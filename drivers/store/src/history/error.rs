//! History errors.

use std::io;

use bitcraps_api::{CauseCode, Code, RequestError};

use crate::journal::JournalError;

/// An error writing or reading the history.
#[derive(Debug, thiserror::Error)]
pub enum HistoryError {
    /// The database reported an error.
    #[error("history database error: {0}")]
    Store(redb::Error),
    /// The database is corrupt.
    #[error("the history database is unusable: {0}")]
    Damaged(&'static str),
    /// The database is closed, because the node is stopping or indexing failed.
    #[error("history is currently unavailable")]
    Closed,
    /// The journal contains a block that cannot be executed.
    #[error("{0}")]
    Journal(String),
    /// The journal cannot be read.
    #[error(transparent)]
    Reading(#[from] JournalError),
}

impl HistoryError {
    /// Returns whether the database is at fault, not the disk, another process or the journal.
    pub(super) fn is_damage(&self) -> bool {
        match self {
            Self::Store(redb::Error::Io(error)) => {
                matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
            }
            Self::Store(
                redb::Error::DatabaseAlreadyOpen
                | redb::Error::DatabaseClosed
                | redb::Error::PreviousIo,
            ) => false,
            Self::Store(_) | Self::Damaged(_) => true,
            Self::Closed | Self::Journal(_) | Self::Reading(_) => false,
        }
    }

    /// Returns whether the database's file failed with this `kind` of I/O error.
    pub(super) fn is_io(&self, kind: io::ErrorKind) -> bool {
        matches!(self, Self::Store(redb::Error::Io(error)) if error.kind() == kind)
    }

    /// Returns whether the process or the system has too many open files, which can pass.
    pub(super) fn is_out_of_files(&self) -> bool {
        matches!(
            self,
            Self::Store(redb::Error::Io(source)) | Self::Reading(JournalError::Io { source, .. })
                if crate::files::is_out_of_files(source)
        )
    }
}

impl From<HistoryError> for RequestError {
    fn from(error: HistoryError) -> Self {
        let next = if error.is_damage() {
            "it is being rebuilt, so try again in a moment"
        } else {
            "see the node's log for details"
        };
        Self::new(Code::Busy, CauseCode::STORAGE_ERROR, format!("{error}; {next}"))
    }
}

macro_rules! from_store_error {
    ($($error:ty),*) => {$(
        impl From<$error> for HistoryError {
            fn from(error: $error) -> Self {
                Self::Store(error.into())
            }
        }
    )*};
}

from_store_error!(
    redb::CommitError,
    redb::DatabaseError,
    redb::SetDurabilityError,
    redb::StorageError,
    redb::TableError,
    redb::TransactionError,
    io::Error
);
