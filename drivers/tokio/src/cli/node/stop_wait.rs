//! The waits of a node that is stopping. Each has a usual limit, which is extended while the
//! process works or waits for a core. A blocked disk or a deadlock does not extend it.

use std::future::pending;
use std::pin::pin;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use bitcraps_host::runtime::Activity;
use bitcraps_host::{Exit, Handle};
use bitcraps_tokio_node::runtime::Running;
use futures_util::future::join;
use tokio::signal::ctrl_c;
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::cli::output::aside;

/// The limits for the queries behind the warnings of a stopping node.
const WARNINGS: Limits = Limits { usual: Duration::from_secs(2), longest: Duration::from_secs(10) };
/// The limits of the shutdown. With the warnings, and one second for blocking tasks, the usual one
/// stays within Docker's ten seconds, and the longest within [`SUPERVISOR_TIMEOUT`].
const SHUTDOWN: Limits = Limits { usual: Duration::from_secs(6), longest: Duration::from_secs(60) };
/// The time between SIGTERM and SIGKILL in `dev` and in the files under `deploy`.
pub(crate) const SUPERVISOR_TIMEOUT: Duration = Duration::from_secs(75);

const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
/// The number of consecutive samples without work after which a node counts as stuck.
const STUCK_SAMPLES: u32 = 8;

#[derive(Clone, Copy)]
struct Limits {
    usual: Duration,
    longest: Duration,
}

/// The state of one wait.
struct Wait {
    limits: Limits,
    /// The number of samples since the last busy one.
    quiet_samples: u32,
}

/// Runs `warnings`, unless the node is too slow to respond: it must still stop.
pub(super) async fn warn(handle: &Handle, warnings: impl Future) {
    tokio::select! {
        _ = warnings => {}
        _ = expiry(handle, WARNINGS) => {}
    }
}

/// Stops the node, and gives up before a supervisor would kill it.
pub(super) async fn stop(running: Running) -> anyhow::Result<Exit> {
    let (handle, began) = (running.handle().clone(), Instant::now());
    // Outlives the error, because dropping it would end the part that the error names.
    let mut stopping = pin!(running.stop());
    let activity = tokio::select! {
        biased;
        exit = &mut stopping => return Ok(exit),
        activity = expiry(&handle, SHUTDOWN) => activity,
        () = offer_abort(&handle) => handle.activity(),
    };
    Err(anyhow!(abort_message(began.elapsed(), handle.unfinished_part(), activity)))
}

/// Waits until the time is up, and returns what the node was doing then.
async fn expiry(handle: &Handle, limits: Limits) -> Activity {
    let (sender, expired) = oneshot::channel();
    let (handle, began) = (handle.clone(), Instant::now());
    let watch = move || {
        let mut wait = Wait { limits, quiet_samples: 0 };
        while !sender.is_closed() {
            thread::sleep(SAMPLE_INTERVAL);
            let activity = handle.activity();
            if wait.is_over(began.elapsed(), activity) {
                // Fails only if the wait has just ended.
                let _ = sender.send(activity);
                return;
            }
        }
    };
    // A task would find the runtime's threads busy with waking it.
    if let Err(error) = thread::Builder::new().name("bitcraps-stop".to_owned()).spawn(watch) {
        tracing::warn!(
            %error,
            "cannot start a thread; raise the process limit"
        );
        sleep(limits.usual).await;
    }
    expired.await.unwrap_or(Activity::Idle)
}

impl Wait {
    /// Takes a sample, and returns whether to give up.
    fn is_over(&mut self, elapsed: Duration, activity: Activity) -> bool {
        self.quiet_samples = match activity {
            Activity::Busy => 0,
            Activity::Blocked | Activity::Idle => self.quiet_samples + 1,
        };
        let is_stuck = self.quiet_samples >= STUCK_SAMPLES;
        elapsed >= if is_stuck { self.limits.usual } else { self.limits.longest }
    }
}

/// Explains a wait that was extended, and then waits for Ctrl-C.
async fn offer_abort(handle: &Handle) {
    sleep(SHUTDOWN.usual + 2 * SAMPLE_INTERVAL).await;
    let offer = async {
        let (part, seconds) = (handle.unfinished_part(), SHUTDOWN.longest.as_secs());
        aside(&format!(
            "still stopping: waiting up to {seconds} seconds for {part}. Ctrl-C aborts"
        ));
    };
    // The first poll subscribes to the signal, which must precede the offer.
    if let (Err(_), ()) = join(ctrl_c(), offer).await {
        pending::<()>().await;
    }
}

fn abort_message(waited: Duration, part: &str, activity: Activity) -> String {
    let cause = match activity {
        Activity::Blocked => {
            format!("Check the disk: a write is blocked, and {part} has not ended")
        }
        Activity::Busy => format!("Check the CPU load: {part} has not ended"),
        Activity::Idle => format!("It was waiting for {part}"),
    };
    format!(
        "the node did not stop within {} seconds and was aborted; all confirmed data is stored. \
         {cause}",
        waited.as_secs()
    )
}

#[cfg(test)]
mod tests {
    use Activity::{Blocked, Busy, Idle};

    use super::*;

    /// Returns how long a wait lasts if the node is busy for `busy_seconds`, and `then` for ever.
    fn duration(limits: Limits, busy_seconds: u64, then: Activity) -> Duration {
        let mut wait = Wait { limits, quiet_samples: 0 };
        let is_over = |elapsed: &Duration| {
            let is_busy = *elapsed <= Duration::from_secs(busy_seconds);
            wait.is_over(*elapsed, if is_busy { Busy } else { then })
        };
        (1..1000).map(|sample| sample * SAMPLE_INTERVAL).find(is_over).unwrap()
    }

    #[test]
    fn wait_is_extended_only_while_the_node_is_busy() {
        for (limits, busy_seconds, then, expected_seconds) in [
            (SHUTDOWN, 0, Blocked, 6),
            (SHUTDOWN, 4, Blocked, 6),
            (SHUTDOWN, 0, Idle, 6),
            (SHUTDOWN, 20, Blocked, 22),
            (SHUTDOWN, 0, Busy, 60),
            (WARNINGS, 0, Blocked, 2),
            (WARNINGS, 0, Busy, 10),
        ] {
            let expected = Duration::from_secs(expected_seconds);
            assert_eq!(duration(limits, busy_seconds, then), expected, "{busy_seconds} {then:?}");
        }
    }

    #[test]
    fn longest_stop_ends_before_a_supervisor_kills_the_node() {
        assert!(WARNINGS.longest + SHUTDOWN.longest + Duration::from_secs(1) < SUPERVISOR_TIMEOUT);
        let seconds = SUPERVISOR_TIMEOUT.as_secs();
        for (file, setting) in [
            ("systemd/bitcraps.service", "TimeoutStopSec="),
            ("container/compose.yml", "stop_grace_period: "),
            ("kubernetes/bitcraps.yaml", "terminationGracePeriodSeconds: "),
        ] {
            let path = format!("{}/deploy/{file}", env!("CARGO_MANIFEST_DIR"));
            let text = std::fs::read_to_string(path).unwrap();
            assert!(text.contains(&format!("{setting}{seconds}")), "{file}");
        }
    }

    #[test]
    fn only_a_blocked_write_blames_the_disk() {
        for (activity, cause) in [
            (Blocked, "Check the disk: a write is blocked, and the history index has not ended"),
            (Busy, "Check the CPU load: the history index has not ended"),
            (Idle, "It was waiting for the history index"),
        ] {
            assert_eq!(
                abort_message(SHUTDOWN.usual, "the history index", activity),
                format!(
                    "the node did not stop within 6 seconds and was aborted; all confirmed data \
                     is stored. {cause}"
                )
            );
        }
    }
}
