//! Tells the host that a fast clock has left the game's time ahead.

use std::time::Duration;

use bitcraps_host::api::Timeline;
use bitcraps_host::api::night::counted;
use bitcraps_host::clock::unix_ms;
use bitcraps_host::runtime::Handle;
use tokio::time::sleep;

use crate::cli::output::aside;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Prints one note, as soon as block time is ahead of this machine's clock.
pub(super) async fn report(handle: &Handle) -> std::convert::Infallible {
    loop {
        if let Some(lead_ms) = Timeline::lead_ms(handle.status().time.as_millis(), unix_ms()) {
            aside(&format!(
                "note: the game's time is {} ahead of this computer's clock. If the clock is \
                 wrong, correct it. Otherwise a clock was once fast, and you can play on: nights \
                 and links follow this clock, betting time is a little longer, and receipts show \
                 the game's time",
                rounded(lead_ms)
            ));
            return std::future::pending().await;
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn rounded(ms: u64) -> String {
    match (ms / 1000 + 30) / 60 {
        minutes @ ..120 => counted(minutes, "minute"),
        minutes @ 120..2880 => counted((minutes + 30) / 60, "hour"),
        minutes => counted((minutes + 720) / 1440, "day"),
    }
}
