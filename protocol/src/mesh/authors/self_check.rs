//! Checks the number of tracked authors and their rate limits.

use super::Authors;
use crate::link::LinkId;
use crate::mesh::Rate;
use crate::self_check::{Checked, at_most, ensure};

impl Authors {
    pub(crate) fn self_check(&self, name: &str, rate: Rate) -> Checked {
        at_most("tracked authors", self.authors.len(), 1024)?;
        ensure!(self.budget == rate, "the rate limit on {name} is {:?}, not {rate:?}", self.budget);
        self.authors.values().try_for_each(|author| author.budget.self_check(name, rate))
    }

    /// The link of each author's route.
    pub(crate) fn routes(&self) -> impl Iterator<Item = LinkId> {
        self.authors.values().filter_map(|author| author.route)
    }
}
