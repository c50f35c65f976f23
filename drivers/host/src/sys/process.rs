//! Resource usage of the process on Linux.

use std::fs;

pub(crate) fn open_files() -> Option<u64> {
    // Exclude the descriptor that reads the directory.
    Some(fs::read_dir("/proc/self/fd").ok()?.count().saturating_sub(1) as u64)
}
