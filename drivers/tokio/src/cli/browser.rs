//! Opens links for `--open`.

use std::time::Duration;

use tokio::time::timeout;

use super::output::aside;
use super::sys;

/// An opener that runs for longer has started a browser, and ends with it.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(8);

/// Opens a link in the default browser, and reports a failure when it is known.
pub(super) fn open_in_browser(link: &str) {
    let link = link.to_owned();
    tokio::spawn(async move {
        if let Ok(Err(error)) = timeout(FAILURE_TIMEOUT, sys::open_link(&link)).await {
            aside(&format!("cannot open a browser ({error:#}); open the link yourself"));
        }
    });
}
