//! Deprecated items, which the parent module re-exports.

use super::jobs::Job;
use super::{Source, Target};

/// Runs the backup schedule for `target` until the future is dropped.
#[doc(hidden)]
#[deprecated(since = "0.5.0", note = "a `Running` node makes its configured backups")]
pub async fn keep_making(source: Source, target: Box<dyn Target>) {
    Job::configured(source, target).run(None).await;
}
