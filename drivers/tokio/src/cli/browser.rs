//! Opens links for `--open`.

use super::output::aside;
use super::sys;

/// Opens a link in the default browser.
pub(super) fn open_in_browser(link: &str) {
    if let Err(error) = sys::open_link(link) {
        aside(&format!("cannot open a browser ({error:#}); open the link yourself"));
    }
}
