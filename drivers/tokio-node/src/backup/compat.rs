//! Deprecated items, which the parent module re-exports.

use bitcraps_host::Handle;

use super::jobs::Job;
use super::{EVERY, Source, Target};

/// Runs the backup schedule for `target` until the future is dropped.
#[doc(hidden)]
#[deprecated(since = "0.5.0", note = "a `Running` node makes its configured backups")]
pub async fn keep_making(source: Source, target: Box<dyn Target>) {
    Job::configured(source, target, EVERY).run(None).await;
}

/// Makes a hosted game's local backups, and reports to the health checks of its node.
#[doc(hidden)]
#[deprecated(since = "0.5.0", note = "a `Running` node makes its game's backups")]
pub async fn run_game_schedule(handle: &Handle, source: Source) -> ! {
    Job::game(source).run(Some(handle)).await
}
