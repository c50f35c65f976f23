//! Windows 10 and later.

pub(super) mod process;
pub(super) mod socket;

use std::io;
use std::path::Path;

/// The search path of plugins if `PATH` is not set.
pub(crate) const DEFAULT_PATH: &str = r"C:\Windows\System32";
pub(crate) const PORT_IN_USE: &str =
    "stop the process using the port (see `netstat -ano`), or choose another address";
/// The environment variables that a plugin inherits; others may hold secrets. Without `SystemRoot`,
/// a program cannot use the network.
pub(crate) const INHERITED_VARIABLES: &[&str] = &[
    "SystemRoot",
    "SystemDrive",
    "windir",
    "ComSpec",
    "PATHEXT",
    "TEMP",
    "TMP",
    "USERNAME",
    "USERPROFILE",
    "APPDATA",
    "LOCALAPPDATA",
    "ProgramData",
    "ProgramFiles",
    "TZ",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "HTTP_PROXY",
    "HTTPS_PROXY",
    "NO_PROXY",
];

const WSAEBADF: i32 = 10009;
const WSAEINVAL: i32 = 10022;
const WSAENOTSOCK: i32 = 10038;
const WSAEOPNOTSUPP: i32 = 10045;
const WSAENETDOWN: i32 = 10050;

/// Returns whether the listening socket itself failed, not one connection.
pub(crate) fn is_listener_gone(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(WSAEBADF | WSAEINVAL | WSAENOTSOCK | WSAEOPNOTSUPP | WSAENETDOWN)
    )
}

/// Always `false`: there is no root user.
pub(crate) fn is_foreign_to_root(_file: &Path) -> bool {
    false
}
