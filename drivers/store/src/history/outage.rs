//! The reason, the advice and the retry delay of a failure to index.

use std::io::ErrorKind;
use std::time::Duration;

use super::HistoryError;
use crate::files;
use crate::journal::JournalError;

/// The bounds of the delay after an I/O error, which doubles with each failed attempt.
const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(16);
/// The delay after damage that a rebuild has not fixed. Each attempt may replay the whole journal.
const DAMAGE_DELAY: Duration = Duration::from_secs(300);

/// The reason why no blocks are being indexed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The error.
    pub reason: String,
    /// The suggested fix.
    pub next: &'static str,
    /// The delay before the next attempt.
    pub(super) delay: Duration,
}

impl Outage {
    /// Describes `error`. If it has ended a retry, `before` is the outage so far.
    pub(super) fn of(error: &HistoryError, before: Option<&Self>) -> Self {
        let backoff = before.map_or(FIRST_DELAY, |before| MAX_DELAY.min(2 * before.delay));
        let (next, delay) = match error {
            _ if error.is_out_of_files() => ("raise `ulimit -n`", FIRST_DELAY),
            _ if error.is_damage() => {
                ("check the disk; it is rebuilt within five minutes", DAMAGE_DELAY)
            }
            _ if error.is_io(ErrorKind::PermissionDenied) => {
                ("fix the owner and permissions of `history.redb` and its directory", backoff)
            }
            HistoryError::Store(redb::Error::Io(error)) if files::is_full(error.kind()) => {
                ("free some disk space, and it resumes by itself", backoff)
            }
            HistoryError::Store(_) | HistoryError::Damaged(_) | HistoryError::Closed => {
                ("check the disk and `history.redb`, and it resumes by itself", backoff)
            }
            HistoryError::Reading(JournalError::Io { .. }) => {
                ("check the disk, and it resumes by itself", backoff)
            }
            HistoryError::Journal(_) | HistoryError::Reading(_) => {
                ("stop the node, and run `bitcraps store check`", DAMAGE_DELAY)
            }
        };
        Self { reason: error.to_string(), next, delay }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_of_a_full_disk_back_off_to_a_bound() {
        let error = std::io::Error::from(ErrorKind::StorageFull).into();
        let first = Some(Outage::of(&error, None));
        let outages = std::iter::successors(first, |it| Some(Outage::of(&error, Some(it))));
        let seconds: Vec<_> = outages.take(7).map(|it| it.delay.as_secs()).collect();
        assert_eq!(seconds, [1, 2, 4, 8, 16, 16, 16]);
    }
}
