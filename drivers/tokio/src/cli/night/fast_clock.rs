//! Tells the host that a fast clock has left the game's time ahead.

use bitcraps_host::api::Timeline;
use bitcraps_host::runtime::Handle;
use bitcraps_host::sys::clock::unix_ms;
use bitcraps_protocol::night::counted;

use crate::cli::output::aside;

/// Prints one note, as soon as block time is ahead of this machine's clock.
pub(crate) async fn report(handle: &Handle) -> std::convert::Infallible {
    let own = handle.clone();
    let lead = move || Timeline::lead_ms(own.status().time.as_millis(), unix_ms());
    let lead_ms = match lead() {
        Some(lead_ms) => lead_ms,
        None => handle.wait_for(move |_| lead()).await,
    };
    aside(&format!(
        "note: the game's time is {} ahead of this computer's clock. If the clock is wrong, correct \
         it. Otherwise a clock was once fast, and you can play on: nights and links follow this \
         clock, betting time is a little longer, and receipts show the game's time",
        rounded(lead_ms)
    ));
    std::future::pending().await
}

fn rounded(ms: u64) -> String {
    match (ms / 1000 + 30) / 60 {
        minutes @ ..120 => counted(minutes, "minute"),
        minutes @ 120..2880 => counted((minutes + 30) / 60, "hour"),
        minutes => counted((minutes + 720) / 1440, "day"),
    }
}
