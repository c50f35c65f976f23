//! What the whole process uses, as Linux tells it.

use std::fs;

/// How many files and sockets it has open.
pub(crate) fn open_files() -> Option<u64> {
    // Reading the list opens one more.
    Some(fs::read_dir("/proc/self/fd").ok()?.count().saturating_sub(1) as u64)
}
