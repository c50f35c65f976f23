//! Checks the sources and the requests of a snapshot download.

use super::Download;
use crate::self_check::{Checked, OpenLinks, at_most, ensure};

impl Download {
    pub(crate) fn self_check(&self, open: &OpenLinks) -> Checked {
        let known = self.sources.keys().chain(&self.bad_sources);
        let known = known.chain(self.latencies.keys()).chain(&self.slicing);
        open.include("a snapshot's source", known.copied())?;
        let uses_bad_source = self.bad_sources.iter().any(|link| self.is_source(*link));
        ensure!(!uses_bad_source, "a peer that sent a bad part is still a source");
        for target in self.target.iter().chain(self.trial.as_ref().map(|trial| &trial.target)) {
            let asked = || target.asked.values().map(|request| request.link);
            for link in asked() {
                ensure!(
                    self.is_source(link),
                    "a part is awaited from link {link}, which is no source"
                );
                let count = asked().filter(|other| *other == link).count();
                at_most("requests for parts to one source", count, 2)?;
            }
        }
        let has_request = self.requests().next().is_some();
        ensure!(has_request || !self.has_sources(), "a download has sources, but asks none");
        at_most("multiples of a part's timeout", self.backoff as usize, 4)
    }
}
