//! Remembers the backup target, and reports a directory that is not where the operator expects, as
//! the service `backup-target`.

use std::path::Path;
use std::time::Duration;

use bitcraps_host::Handle;
use bitcraps_host::config::Settings;
use bitcraps_store::backup::location;
use bitcraps_store::backup::location::{Concern, Location};
use bitcraps_store::data_dir::DataDir;
use bitcraps_store::rescue::remember_target;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::task::blocking;

const SERVICE: &str = "backup-target";
/// How long a start waits for the first check, which an unreachable file server blocks.
const START_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay between checks doubles from the first to the last, so that the first backup is
/// recorded soon.
const FIRST_DELAY: Duration = Duration::from_millis(500);
const LAST_DELAY: Duration = Duration::from_secs(60);
/// The longest delay during a concern, so that a disk that returns is noticed soon.
const CONCERN_DELAY: Duration = Duration::from_secs(5);

/// Remembers the `backup` setting, and checks the directory until the result is dropped. Call it
/// before the first backup, which includes that record, and hides that the directory was empty.
pub(crate) async fn watch_target(config: &Settings, handle: &Handle) -> JoinSet<()> {
    let data_dir = DataDir::new(&config.data_dir.value);
    if let Some(place) = config.backup.value.clone() {
        blocking(move || remember(&data_dir, &place)).await;
    } else if config.is_backup_off() {
        blocking(move || forget(&data_dir)).await;
    }
    let mut task = JoinSet::new();
    if let Some(location) = config.backup_location() {
        let (has_checked, checked) = oneshot::channel();
        task.spawn(watch(location, handle.clone(), has_checked));
        let _ = timeout(START_TIMEOUT, checked).await;
    }
    task
}

fn remember(data_dir: &DataDir, place: &str) {
    if let Err(error) = remember_target(data_dir, Path::new(place)) {
        tracing::warn!(%error, "cannot remember the backup target; name it at every start");
    }
}

fn forget(data_dir: &DataDir) {
    match location::forget(data_dir) {
        Ok(None) => {}
        Ok(Some(place)) => {
            tracing::warn!(place, "backups to this target are now off; the existing ones stay");
        }
        Err(error) => tracing::warn!(%error, "cannot forget the backup target; check the file"),
    }
}

async fn watch(location: Location, handle: Handle, has_checked: oneshot::Sender<()>) {
    let first = location.clone();
    let emptied = blocking(move || check_at_start(&first)).await;
    let mut has_checked = Some(has_checked);
    let mut delay = FIRST_DELAY;
    while !handle.has_stopped() {
        let location = location.clone();
        let check = move || {
            location.remember();
            location.concern()
        };
        match blocking(check).await.or_else(|| emptied.clone()) {
            Some(Concern { reason, next }) => {
                handle.services().fails(SERVICE, reason, next);
                delay = delay.min(CONCERN_DELAY);
            }
            None => handle.services().works(SERVICE),
        }
        drop(has_checked.take());
        sleep(delay).await;
        delay = LAST_DELAY.min(delay * 2);
    }
}

/// Returns the concern that only a start can notice, unless a lasting one explains it.
fn check_at_start(location: &Location) -> Option<Concern> {
    if location.concern().is_some() {
        return None;
    }
    if let Some(remark) = location.remark() {
        tracing::warn!("backup: {remark}");
    }
    if location.is_new() && location.shares_disk() {
        tracing::warn!(
            "the backups are on the same disk as the data directory, and would be lost with it; \
             mount or choose another disk"
        );
    }
    location.emptied()
}
