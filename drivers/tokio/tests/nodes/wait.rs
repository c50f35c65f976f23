//! The limit of a wait for a future. Use it instead of tokio's `timeout` for what must happen.

use std::pin::pin;
use std::time::{Duration, Instant};

use tokio::time::timeout;

use crate::cluster::TIMEOUT;
use crate::deadline::Deadline;

/// The interval at which a wait checks its deadline.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The error of a wait that has reached its limit.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TimedOut;

/// Waits for `future`, for [`TIMEOUT`] on an idle machine and for longer on a busy one.
pub(crate) async fn in_time<T>(future: impl Future<Output = T>) -> Result<T, TimedOut> {
    before(Deadline::after(TIMEOUT), future).await
}

async fn before<T>(mut deadline: Deadline, future: impl Future<Output = T>) -> Result<T, TimedOut> {
    let mut future = pin!(future);
    while !deadline.has_passed() {
        if let Ok(output) = timeout(CHECK_INTERVAL, &mut future).await {
            return Ok(output);
        }
    }
    Err(TimedOut)
}

#[test]
fn limit_grows_with_the_shortage_of_cpu_time_up_to_a_bound() {
    for (share, expected_seconds) in [(1.0, 100), (0.5, 200), (0.125, 800), (0.0, 2000)] {
        let mut deadline = Deadline::after(Duration::from_secs(100));
        let start = Instant::now();
        let has_passed =
            |seconds: &u64| deadline.has_passed_at(start + Duration::from_secs(*seconds), || share);
        assert_eq!((0..10_000).find(has_passed), Some(expected_seconds), "{share}");
    }
}

#[tokio::test]
async fn wait_for_a_hang_fails() {
    let deadline = Deadline::after(Duration::from_millis(50));
    assert_eq!(before(deadline, std::future::pending::<()>()).await, Err(TimedOut));
}
