//! Resource usage of the process on Linux and Windows.

pub(crate) fn open_files() -> Option<u64> {
    #[cfg(windows)]
    return super::windows::open_handles();
    // Exclude the descriptor that reads the directory.
    #[cfg(not(windows))]
    Some(std::fs::read_dir("/proc/self/fd").ok()?.count().saturating_sub(1) as u64)
}
