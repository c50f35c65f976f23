//! The parts of [`bitcraps_host::sys`] that need tokio: the API's local socket, changes of the
//! network, and processes that end with the node. Both platforms define the same items.
//!
//! Public only for `bitcraps-tokio`, and may change in any release.

mod network;
#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use self::unix as platform;
#[cfg(windows)]
use self::windows as platform;

pub(crate) use self::network::NetworkChanges;
pub(crate) use self::platform::process::{ProcessGroup, check_executable, executables};
pub use self::platform::socket::connect;
pub(crate) use self::platform::socket::{LocalListener, check_socket};
pub(crate) use self::platform::{
    DEFAULT_PATH, INHERITED_VARIABLES, PORT_IN_USE, is_foreign_to_root, is_listener_gone,
};
