//! Checks that every signature check is needed, counted, and will be handed out.

use super::{Checks, Stage};
use crate::collections::SortedSet;
use crate::self_check::{Checked, counted, ensure};

impl Checks {
    pub(crate) fn self_check(&self) -> Checked {
        let queued = SortedSet::from_iter(&self.queue);
        let mut unfinished = 0;
        for (id, check) in &self.entries {
            let is_needed = match check.stage {
                Stage::Queued => {
                    ensure!(queued.contains(id), "a signature check is never handed out");
                    check.holders > 0 || check.is_for_block
                }
                Stage::Running => true,
                Stage::Finished(_) => check.holders > 0,
            };
            ensure!(is_needed, "a signature check is kept although nothing waits for it");
            unfinished += usize::from(!matches!(check.stage, Stage::Finished(_)));
        }
        counted("unfinished signature checks", self.unfinished, unfinished)
    }

    pub(crate) fn holders(&self) -> usize {
        self.entries.values().map(|check| check.holders).sum()
    }
}
