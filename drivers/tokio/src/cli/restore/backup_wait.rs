//! The waits for backup targets at a start, at a stop, and for advice. A target can hang, as a file
//! server does without Wi-Fi, so a wait that lasts names it, and Ctrl-C ends it.

use std::future::pending;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{io, thread};

use bitcraps_host::config::Settings;
use bitcraps_store::backup;
use bitcraps_store::backup::{Directory, Target as _, location};
use bitcraps_store::data_dir::DataDir;
use bitcraps_tokio_node::backup::{Backups, FINAL_TIMEOUT};
use futures_util::future::join;
use tokio::signal::ctrl_c;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::cli::output::{aside, grouped};
use crate::cli::sys::{self, Signals};

/// The time after which a stop names the configured target. An earlier Ctrl-C is ignored, so that a
/// double press does not skip a target that works.
const TARGET_DELAY: Duration = Duration::from_secs(1);
/// The same for the local backup, which an impatient user should not skip.
const LOCAL_DELAY: Duration = Duration::from_secs(5);
/// The time after which a comparison with the backups names the target.
const COMPARISON_DELAY: Duration = Duration::from_secs(3);
/// The interval between the signs of life of a restore or a verification.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

/// Says that backups are still being read, until the result is dropped.
pub(crate) fn show_progress() -> mpsc::Sender<()> {
    let (is_running, ended) = mpsc::channel();
    let began = Instant::now();
    thread::spawn(move || {
        while ended.recv_timeout(PROGRESS_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            aside(&format!(
                "still reading the backups after {} seconds; a year's blocks take several minutes",
                began.elapsed().as_secs()
            ));
        }
    });
    is_running
}

/// Runs `compare`, which blocks while it reads the target, and names the target if that lasts.
pub(crate) fn comparing<T>(config: &Settings, compare: impl FnOnce() -> T) -> T {
    let activity = "comparing the journal with";
    let _is_running = target(config).map(|place| name_if_slow(activity, place));
    compare()
}

/// Waits until the directory `place` responds, and names it if that lasts. A bucket has timeouts.
pub(crate) fn reach(place: &str) {
    wait_for(place, |folder| backup::list(folder));
}

/// Like [`reach`], for a command that opens few of its files, however many it has.
pub(crate) fn reach_names(place: &str) {
    wait_for(place, Directory::list_names);
}

fn wait_for<T>(place: &str, list: impl FnOnce(&Directory) -> T) {
    if !place.contains("://") {
        let _is_running = name_if_slow("listing", place.to_owned());
        // The command that follows reports any error.
        list(&Directory::new(Path::new(place)));
    }
}

/// Runs `search`, which blocks while it reads the folders below `place`, and names that if it lasts.
pub(crate) fn searching<T>(place: Option<&str>, search: impl FnOnce() -> T) -> T {
    let _is_running = place.map(|place| name_if_slow("searching for", place.to_owned()));
    search()
}

/// Names `place` after a delay, unless the result is dropped first.
fn name_if_slow(activity: &'static str, place: String) -> mpsc::Sender<()> {
    let (is_running, ended) = mpsc::channel();
    thread::spawn(move || {
        if ended.recv_timeout(COMPARISON_DELAY) == Err(RecvTimeoutError::Timeout) {
            aside(&format!(
                "still {activity} the backups in {place}. If that target does not respond, \
                 reconnect or unmount it; Ctrl-C cancels"
            ));
        }
    });
    is_running
}

/// Like [`comparing`], for a start, which has taken over the signals. A request to stop ends the
/// process: the node has not started, and `prepare` must survive a crash anyway.
pub(crate) fn at_start<T>(config: &Settings, prepare: impl FnOnce() -> T) -> io::Result<T> {
    let mut watchdog = JoinSet::<()>::new();
    if target(config).is_some() {
        let mut signals = Signals::new()?;
        watchdog.spawn(async move {
            sleep(COMPARISON_DELAY).await;
            signals.recv().await;
            std::process::exit(0);
        });
    }
    Ok(comparing(config, prepare))
}

fn target(config: &Settings) -> Option<String> {
    let remembered = || location::remembered(&DataDir::new(&config.data_dir.value));
    config.backup.value.clone().or_else(remembered)
}

/// Writes every backup target of a node that has stopped, the local one first.
pub(crate) async fn at_stop(backups: Backups) {
    let mut has_local = false;
    for backup in backups.finish() {
        let place = backup.place.clone();
        let is_configured = backup.is_configured;
        let delay = if is_configured { TARGET_DELAY } else { LOCAL_DELAY };
        let result = tokio::select! {
            biased;
            result = backup.result() => result,
            () = offer_skip(&place, delay, has_local) => Err("you skipped its backup".into()),
        };
        match result {
            Ok((height, problem)) => {
                has_local |= !is_configured && problem.is_none();
                if is_configured {
                    aside(&format!("backed up to {place}, up to block {}", grouped(height.0)));
                }
                if let Some(problem) = problem {
                    aside(&format!("warning: the backups in {place} need attention: {problem}"));
                }
            }
            Err(problem) => aside(&format!(
                "warning: {place} lacks the last blocks: {problem}. Once the target works, run: \
                 bitcraps backup create --target {}",
                sys::quote(&place).unwrap_or_else(|| "TARGET".into())
            )),
        }
    }
}

/// Names the target after `delay`, and then waits for Ctrl-C. Other requests to stop do not count,
/// because closing terminals and supervisors repeat theirs.
async fn offer_skip(place: &str, delay: Duration, has_local: bool) {
    sleep(delay).await;
    let local = if has_local { "the local backup is complete; " } else { "" };
    let seconds = FINAL_TIMEOUT.as_secs();
    let offer = async {
        aside(&format!(
            "{local}waiting up to {seconds} seconds for the backup to {place}. Ctrl-C skips it"
        ));
    };
    // The first poll subscribes to the signal, which must precede the offer.
    if let (Err(_), ()) = join(ctrl_c(), offer).await {
        pending::<()>().await;
    }
}
