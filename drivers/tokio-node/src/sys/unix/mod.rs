//! Linux, macOS and other Unix systems.

pub(super) mod process;
mod reaper;
pub(super) mod socket;

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::io::Errno;

/// The search path of plugins if `PATH` is not set.
pub(crate) const DEFAULT_PATH: &str = "/usr/local/bin:/usr/bin:/bin";
pub(crate) const PORT_IN_USE: &str =
    "stop the process using the port (see `ss -ltnp`), or choose another address";
/// The environment variables that a plugin inherits; others may hold secrets.
pub(crate) const INHERITED_VARIABLES: &[&str] = &[
    "HOME",
    "USER",
    "LANG",
    "LC_ALL",
    "LC_CTYPE",
    "TZ",
    "TMPDIR",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
    "http_proxy",
    "https_proxy",
    "no_proxy",
    "XDG_RUNTIME_DIR",
];

/// Returns whether the listening socket itself failed, not one connection or the file limit.
pub(crate) fn is_listener_gone(error: &io::Error) -> bool {
    let errors = [Errno::INVAL, Errno::BADF, Errno::NOTSOCK, Errno::OPNOTSUPP];
    Errno::from_io_error(error).is_some_and(|errno| errors.contains(&errno))
}

/// Returns whether this process is root, and another user owns `file` or the link to it.
pub(crate) fn is_foreign_to_root(file: &Path) -> bool {
    let is_roots = |found: io::Result<std::fs::Metadata>| found.is_ok_and(|file| file.uid() == 0);
    rustix::process::geteuid().is_root()
        && !(is_roots(file.metadata()) && is_roots(file.symlink_metadata()))
}
