//! Requests the advertising interval, and falls back to the system's own where that is refused.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::policy::ADVERTISING_INTERVAL;
use crate::radio::Adapter;

/// Consecutive refusals after which the interval is no longer requested. A single one may have
/// another cause, but bluer leaks every refused advertisement.
const MAX_REFUSALS: u8 = 3;

/// One adapter's request for [`ADVERTISING_INTERVAL`].
#[derive(Debug, Default)]
pub(crate) struct IntervalRequest {
    refusals: u8,
}

impl IntervalRequest {
    /// Calls `attempt` with the interval, and again without it if that fails.
    pub(crate) async fn register<T, E, F: Future<Output = Result<T, E>>>(
        &mut self,
        adapter: &Adapter,
        mut attempt: impl FnMut(Option<RangeInclusive<Duration>>) -> F,
    ) -> Result<T, E> {
        if self.refusals == MAX_REFUSALS {
            return attempt(None).await;
        }
        // BlueZ reports the same error for every cause, so only a second attempt identifies it.
        if let Ok(handle) = attempt(Some(ADVERTISING_INTERVAL)).await {
            self.refusals = 0;
            return Ok(handle);
        }
        let handle = attempt(None).await?;
        self.refusals += 1;
        if self.refusals == MAX_REFUSALS {
            tracing::warn!(%adapter, "Bluetooth refuses a short advertising interval, so guests \
                may take a minute to join; update Linux and BlueZ, or use another adapter");
        }
        Ok(handle)
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    /// The attempts of one renewal: whether each has the interval, and its result.
    type Renewal = &'static [(bool, Result<(), &'static str>)];

    const ACCEPTED: Renewal = &[(true, Ok(()))];
    const REFUSED: Renewal = &[(true, Err("invalid")), (false, Ok(()))];
    const BROKEN: Renewal = &[(true, Err("invalid")), (false, Err("busy"))];
    const NOT_REQUESTED: Renewal = &[(false, Ok(()))];

    async fn assert_renewals(renewals: &[Renewal]) {
        let mut request = IntervalRequest::default();
        for renewal in renewals {
            let mut expected = renewal.iter();
            let attempt = |interval| {
                let (has_interval, result) = expected.next().unwrap();
                assert_eq!(interval, has_interval.then_some(ADVERTISING_INTERVAL));
                ready(*result)
            };
            let result = request.register(&Adapter("hci0".into()), attempt).await;
            assert_eq!((result, expected.len()), (renewal.last().unwrap().1, 0));
        }
    }

    #[tokio::test]
    async fn adapter_that_refuses_the_interval_advertises_without_it() {
        assert_renewals(&[REFUSED, REFUSED, REFUSED, NOT_REQUESTED, NOT_REQUESTED]).await;
    }

    #[tokio::test]
    async fn transient_and_unrelated_failures_keep_the_interval() {
        assert_renewals(&[REFUSED, REFUSED, ACCEPTED, REFUSED, REFUSED, BROKEN, ACCEPTED]).await;
    }
}
