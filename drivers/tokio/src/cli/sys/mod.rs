//! Platform support of the command line for Unix and Windows: signals, the terminal, the shell and
//! the sleep lock. Both platforms define the same items.

mod parent;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
pub(super) use self::unix::*;
#[cfg(windows)]
pub(super) use self::windows::*;
