//! Checks the collections of shares against their limits, and that a missing coin is requested.

use super::{Beacon, Stage};
use crate::self_check::{Checked, at_most, ensure};

impl Beacon {
    pub(crate) fn self_check(&self) -> Checked {
        let mut recorded = 0;
        for (view, collection) in &self.collections {
            recorded += usize::from(collection.stage == Stage::Recorded);
            at_most("shares of one coin", collection.shares.len(), self.threshold())?;
            let may_release = collection.attached || collection.stage != Stage::Open;
            ensure!(may_release || collection.own.is_none(), "the share of view {view} is early");

            let has_coin = collection.learned || collection.shares.len() == self.threshold();
            let is_missing = collection.stage == Stage::Final && !has_coin;
            match collection.ask {
                Some(ask) => {
                    ensure!(is_missing, "the shares of view {view} are requested without need");
                    let is_due = self.due.is_some_and(|due| due <= ask.at);
                    ensure!(is_due, "the request for the shares of view {view} has no timer");
                }
                None => ensure!(!is_missing, "the missing coin of view {view} is not requested"),
            }
        }
        let (config, pending) = (&self.setup.config, self.collections.len() - recorded);
        at_most("views with a recorded coin", recorded, config.recorded_views)?;
        at_most("views with an unrecorded coin", pending, config.pending_views)
    }
}
