//! The exit codes of programs that run a node, and the error messages that go with them.

use std::error::Error;
use std::io;

use bitcraps_api::user_file::is_over_limit;
use bitcraps_api::{Cause, CauseCode};
use bitcraps_store::backup::BackupError;
use bitcraps_store::data_dir::DataDirError;
use bitcraps_store::files;
use bitcraps_store::identity::{GivenError, IdentityError};
use bitcraps_store::journal::JournalError;
use bitcraps_store::lock::LockError;

use crate::config::Problems;
use crate::launch::LaunchError;
use crate::observe::audit::AuditError;
use crate::runtime::{Exit, FailureKind, StartError};

/// A negative result, or an error without a specific code.
pub const NO: u8 = 1;
/// Invalid arguments or settings.
pub const USAGE: u8 = 2;
/// The node is unreachable.
pub const UNREACHABLE: u8 = 3;
/// Refused for safety.
pub const UNSAFE: u8 = 4;
/// The disk is full.
pub const DISK_FULL: u8 = 5;
/// An I/O error.
pub const DISK: u8 = 6;
/// Interrupted by Ctrl-C, as shells report it.
pub const INTERRUPTED: u8 = 130;

/// An invalid argument.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Usage(pub String);

/// The error of a node that stopped because of a failure.
#[derive(Debug, thiserror::Error)]
#[error("the node has stopped: {reason}")]
pub struct Stopped {
    reason: String,
    kind: FailureKind,
    cause: Option<Cause>,
}

impl Stopped {
    /// Creates the error for a node that halted itself with `reason`.
    pub const fn halted(reason: String) -> Self {
        Self { reason, kind: FailureKind::Halted, cause: None }
    }

    /// Adds the cause of the halt, if it is known.
    #[must_use]
    pub fn because(self, cause: Option<Cause>) -> Self {
        Self { cause, ..self }
    }

    /// Returns the machine-readable cause.
    pub fn to_cause(&self) -> Cause {
        let code = match self.kind {
            FailureKind::Halted => CauseCode::HALTED,
            FailureKind::DiskFull => CauseCode::DISK_FULL,
            FailureKind::Disk | FailureKind::Journal => CauseCode::STORAGE_ERROR,
            FailureKind::Panicked => CauseCode::INTERNAL_ERROR,
        };
        self.cause.clone().unwrap_or_else(|| code.into())
    }

    /// Returns an error unless the node stopped on request.
    pub fn check(exit: Exit) -> Result<(), Self> {
        match exit {
            Exit::Stopped => Ok(()),
            Exit::Failed { reason, kind } => Err(Self { reason, kind, cause: None }),
        }
    }
}

/// Joins an error and its causes into one message, skipping causes that it already contains.
pub fn sentence<'a>(chain: impl Iterator<Item = &'a (dyn Error + 'static)>) -> String {
    let mut text = String::new();
    for cause in chain.map(ToString::to_string) {
        if text.is_empty() {
            text = cause;
        } else if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Returns the exit code for an error chain: [`DISK_FULL`] if any cause is a full disk, otherwise
/// the first code that `code_of` returns, or [`NO`].
pub fn code<'a>(
    chain: impl Iterator<Item = &'a (dyn Error + 'static)> + Clone,
    code_of: impl FnMut(&'a (dyn Error + 'static)) -> Option<u8>,
) -> u8 {
    let is_full = |error: &(dyn Error + 'static)| {
        let error = error.downcast_ref::<io::Error>();
        error.is_some_and(|error| files::is_full(error.kind()) && !is_over_limit(error))
    };
    if chain.clone().any(is_full) {
        return DISK_FULL;
    }
    let mut chain = chain;
    chain.find_map(code_of).unwrap_or(NO)
}

/// Returns the exit code for an error of this crate or for a missing or inaccessible file, and
/// `None` for other errors.
pub fn code_of(error: &(dyn Error + 'static)) -> Option<u8> {
    use io::ErrorKind::{IsADirectory, NotADirectory, NotFound, PermissionDenied};
    if let Some(error) = error.downcast_ref::<io::Error>() {
        let kinds = [NotFound, PermissionDenied, IsADirectory, NotADirectory];
        return (kinds.contains(&error.kind()) || is_over_limit(error)).then_some(USAGE);
    }
    if error.is::<Problems>() || error.is::<Usage>() {
        return Some(USAGE);
    }
    if error.is::<LockError>() {
        return Some(UNSAFE);
    }
    if let Some(stopped) = error.downcast_ref::<Stopped>() {
        return Some(match stopped.kind {
            FailureKind::DiskFull => DISK_FULL,
            FailureKind::Disk => DISK,
            FailureKind::Journal | FailureKind::Halted | FailureKind::Panicked => UNSAFE,
        });
    }
    if let Some(error) = error.downcast_ref::<AuditError>() {
        return Some(match error {
            AuditError::Io { .. } => USAGE,
            AuditError::Broken { .. } => UNSAFE,
        });
    }
    if let Some(error) = error.downcast_ref::<LaunchError>() {
        return Some(match error {
            LaunchError::Home(error) => data_dir(error),
            LaunchError::Identity(error) => identity(error),
            LaunchError::Start(error) => start(error),
        });
    }
    if let Some(error) = error.downcast_ref::<GivenError>() {
        return Some(match error {
            GivenError::File(error) => identity(error),
            GivenError::NotText | GivenError::Bad(_) => USAGE,
        });
    }
    let known = error.downcast_ref::<BackupError>().map(backup);
    known
        .or_else(|| error.downcast_ref::<JournalError>().map(journal))
        .or_else(|| error.downcast_ref::<DataDirError>().map(data_dir))
        .or_else(|| error.downcast_ref::<IdentityError>().map(identity))
        .or_else(|| error.downcast_ref::<StartError>().map(start))
}

fn data_dir(error: &DataDirError) -> u8 {
    match error {
        DataDirError::NoNetwork { .. }
        | DataDirError::NotGenesis { .. }
        | DataDirError::NotKeys { .. }
        | DataDirError::NotKey { .. }
        | DataDirError::BadGenesis { .. }
        | DataDirError::Io { .. } => USAGE,
        DataDirError::OtherNetwork { .. } => UNSAFE,
    }
}

fn identity(error: &IdentityError) -> u8 {
    match error {
        IdentityError::Io { .. }
        | IdentityError::NeedsPassphrase { .. }
        | IdentityError::WrongPassphrase { .. }
        | IdentityError::Exists { .. }
        | IdentityError::BadPhrase(_) => USAGE,
        IdentityError::Exposed { .. }
        | IdentityError::Tampered { .. }
        | IdentityError::Invalid { .. }
        | IdentityError::Missing { .. }
        | IdentityError::Locked(_) => UNSAFE,
    }
}

fn start(error: &StartError) -> u8 {
    match error {
        StartError::Lock(_) | StartError::Refused(_) => UNSAFE,
        StartError::Journal(error) => journal(error),
        StartError::Keys(error) => data_dir(error),
        StartError::Entropy(_) | StartError::Thread(_) => NO,
    }
}

/// Returns the exit code for a backup error.
pub fn backup(error: &BackupError) -> u8 {
    match error {
        BackupError::Io { .. } | BackupError::NotBackup { .. } | BackupError::Exists { .. } => {
            USAGE
        }
        BackupError::Journal(error) => journal(error),
        BackupError::Foreign { .. } | BackupError::Damaged { .. } | BackupError::Missing { .. } => {
            UNSAFE
        }
    }
}

fn journal(error: &JournalError) -> u8 {
    if error.is_disk_full() {
        DISK_FULL
    } else if error.is_system() {
        DISK
    } else {
        UNSAFE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_over_its_limit_is_not_a_full_disk() {
        let code = |error: &(dyn Error + 'static)| code([error].into_iter(), code_of);
        assert_eq!(code(&bitcraps_api::user_file::bytes_from(&b"ab"[..], 1).unwrap_err()), USAGE);
        assert_eq!(code(&io::Error::from(io::ErrorKind::FileTooLarge)), DISK_FULL);
    }

    #[test]
    fn a_cause_that_is_quoted_is_not_repeated() {
        let (whole, part) = (Usage("in short: the cause".into()), Usage("the cause".into()));
        let chain: [&(dyn Error + 'static); 2] = [&whole, &part];
        assert_eq!(sentence(chain.into_iter()), "in short: the cause");
        let (first, second) = (Usage("in short".into()), Usage("the cause".into()));
        let chain: [&(dyn Error + 'static); 2] = [&first, &second];
        assert_eq!(sentence(chain.into_iter()), "in short: the cause");
        assert_eq!(code_of(&first), Some(USAGE));
    }

    #[test]
    fn a_full_disk_and_a_missing_file_have_one_code_in_every_command() {
        let path = || std::path::PathBuf::from("file");
        let code_for = |kind: io::ErrorKind| {
            let source = || io::Error::from(kind);
            let errors: [Box<dyn Error>; 4] = [
                Box::new(source()),
                Box::new(DataDirError::Io { path: path(), source: source() }),
                Box::new(IdentityError::Io { path: path(), source: source() }),
                Box::new(LaunchError::Home(DataDirError::Io { path: path(), source: source() })),
            ];
            errors.map(|error| {
                let first: &(dyn Error + 'static) = &*error;
                code(std::iter::successors(Some(first), |error| (*error).source()), code_of)
            })
        };
        assert_eq!(code_for(io::ErrorKind::StorageFull), [DISK_FULL; 4]);
        assert_eq!(code_for(io::ErrorKind::NotFound), [USAGE; 4]);
    }
}
