//! Recognizes a node whose process is suspended, as by Ctrl-Z. Its socket still accepts
//! connections, so requests would only time out.

use std::convert::Infallible;
use std::fmt;
use std::path::Path;
use std::time::Duration;

use bitcraps_api::user_file;
use bitcraps_store::lock::{Lock, LockError};
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::output::aside;
use super::sys;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The suspended process that holds a data directory.
pub(crate) struct Suspended(u32);

impl Suspended {
    pub(crate) fn find(data_dir: &Path) -> Option<Self> {
        let process = user_file::read_text(&data_dir.join("lock"), 32).ok()?.trim().parse().ok()?;
        // The file outlives its process, whose id may have been reused.
        let is_held = || matches!(Lock::check(data_dir), Err(LockError::Held { .. }));
        (sys::is_suspended(process) && is_held()).then_some(Self(process))
    }

    /// Waits until the node is suspended.
    pub(crate) async fn wait(data_dir: &Path) -> Self {
        loop {
            sleep(POLL_INTERVAL).await;
            let data_dir = data_dir.to_owned();
            if let Ok(Some(found)) = spawn_blocking(move || Self::find(&data_dir)).await {
                return found;
            }
        }
    }

    pub(crate) fn problem(&self) -> String {
        format!("the node's process {} is suspended, as by Ctrl-Z", self.0)
    }

    pub(crate) fn remedy(&self) -> String {
        format!("type `fg` in its terminal; if it has none, run `kill -CONT {}`", self.0)
    }
}

impl fmt::Display for Suspended {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.problem(), self.remedy())
    }
}

/// Prints a note once the node is suspended. The command keeps waiting, because the node will
/// handle its request when it resumes.
pub(super) async fn report(data_dir: &Path) -> Infallible {
    aside(&format!("note: {}", Suspended::wait(data_dir).await));
    std::future::pending().await
}
