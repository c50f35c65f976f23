//! Operating system facilities: clocks, memory and file limits, output, local sockets and locks.

pub mod clock;
#[cfg(unix)]
#[doc(hidden)]
pub mod hangup;
pub(crate) mod memory;
pub mod open_files;
#[doc(hidden)]
pub mod output;
#[cfg(any(windows, test))]
pub mod powershell;
pub(crate) mod process;
#[cfg(unix)]
pub mod socket;
pub(crate) mod sync;
pub(crate) mod threads;
#[cfg(windows)]
pub mod windows;

/// Returns `path` for a command in a message. On Windows, where the default data directory often
/// contains a space, it is quoted for PowerShell.
#[doc(hidden)]
pub fn path_argument(path: &std::path::Path) -> String {
    #[cfg(windows)]
    return powershell::quote(&path.to_string_lossy());
    #[cfg(not(windows))]
    path.display().to_string()
}
