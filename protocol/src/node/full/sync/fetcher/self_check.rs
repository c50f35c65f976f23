//! Checks that the offers of snapshots end with their links and their download.

use super::Fetcher;
use crate::self_check::{Checked, OpenLinks, ensure};

impl Fetcher {
    pub(crate) fn self_check(&self, open: &OpenLinks) -> Checked {
        let progress = &self.progress;
        let Some(download) = &self.download else {
            let is_reset = progress.requested.is_empty()
                && progress.verified.is_empty()
                && progress.deferred.is_empty()
                && progress.ends.is_empty();
            ensure!(is_reset, "requests or offers outlive their download");
            return Ok(());
        };
        open.include("an unverified offer", progress.deferred.iter().map(|(link, _)| *link))?;
        download.self_check(open)
    }
}
