//! Shows a page of the installed book in a browser, and finds out whether that worked.

use std::time::Duration;

use anyhow::{Context as _, bail};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::time::timeout;

use super::pages::Page;
use super::server::{IDLE_TIMEOUT, Server};
use crate::cli::sys;

/// How long a browser may take to start. A slower one still gets the page, after the text.
const OPEN_TIMEOUT: Duration = Duration::from_secs(8);
const ESCAPED_IN_ANCHOR: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');

/// Shows a page, and describes where it is. Returns `None` if there is no book or no desktop.
pub(super) fn show(page: &Page, anchor: Option<&str>) -> anyhow::Result<Option<String>> {
    let Some(file) = page.installed_file() else { return Ok(None) };
    if !sys::has_desktop() {
        return Ok(None);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    if sys::BROWSERS_READ_FILES {
        return runtime.block_on(open_file(&file.to_string_lossy())).map(Some);
    }
    let mut url = page.url();
    if let Some(anchor) = anchor {
        url = format!("{url}#{}", utf8_percent_encode(anchor, ESCAPED_IN_ANCHOR));
    }
    runtime.block_on(serve_and_open(&url)).map(Some)
}

async fn open_file(file: &str) -> anyhow::Result<String> {
    let opened = timeout(OPEN_TIMEOUT, sys::open_link(file)).await;
    opened.context("no browser has opened in time")?.context("no browser opens")?;
    Ok(file.to_owned())
}

/// Opens a page on a local server. Only the browser's request proves that the page is shown: the
/// opener can succeed without showing it, or run for as long as the browser.
async fn serve_and_open(url: &str) -> anyhow::Result<String> {
    let started = timeout(OPEN_TIMEOUT, Server::start()).await;
    let mut server = started?.context("the book's server does not start")?;
    let link = format!("http://{}/{url}", server.address);
    let shown = timeout(OPEN_TIMEOUT, async {
        tokio::select! {
            biased;
            requested = server.page_requested() => requested,
            Err(error) = sys::open_link(&link) => Err(error.context("no browser opens")),
        }
    });
    let is_shown = match shown.await {
        Ok(Ok(())) => true,
        Ok(Err(error)) => return Err(error),
        Err(_timeout) => false,
    };
    // A slow browser may still come. Otherwise the server soon ends by itself.
    let process = server.detach();
    if !is_shown {
        bail!("no browser has asked for {link}");
    }
    let minutes = IDLE_TIMEOUT.as_secs() / 60;
    Ok(format!(
        "{link}\nprocess {process} serves the book to this computer until idle for {minutes} minutes"
    ))
}
