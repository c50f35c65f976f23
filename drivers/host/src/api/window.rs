//! Refuses a betting time that is probably in seconds.

use bitcraps_api::RequestError;

/// The shortest betting time of a new table, other than none. A smaller number is more likely to be
/// meant in seconds than for programs.
pub const MIN_WINDOW_MS: u64 = 91;

/// Checks the house rule `window_ms` of a new table.
///
/// # Errors
///
/// If it is neither 0 nor at least [`MIN_WINDOW_MS`].
pub fn check_window(ms: u64) -> Result<(), RequestError> {
    if !(1..MIN_WINDOW_MS).contains(&ms) {
        return Ok(());
    }
    Err(RequestError::invalid(format!(
        "window_ms is in milliseconds: write {ms}000 for {ms} seconds, or 0 for no betting time"
    )))
}
