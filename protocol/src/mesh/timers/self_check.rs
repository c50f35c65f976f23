//! Checks that every link has one timer, which expires by the link's deadline.

use alloc::boxed::Box;

use super::Timers;
use crate::link_map::LinkMap;
use crate::mesh::Config;
use crate::mesh::link::Link;
use crate::self_check::{Checked, counted, ensure};

impl Timers {
    pub(crate) fn self_check(&self, links: &LinkMap<Box<Link>>, config: &Config) -> Checked {
        counted("link timers", self.checks.len(), links.len())?;
        for (at, id) in &self.checks {
            let link = links.get(id).filter(|link| link.check_at == Some(*at));
            let is_in_time = link.is_some_and(|link| *at <= link.deadline(config));
            ensure!(
                is_in_time,
                "the timer of link {id} is stale, or later than the link's deadline"
            );
        }
        let first = self.checks.first().map(|(at, _)| *at);
        ensure!(self.first == first, "the cached first link timer is stale");
        Ok(())
    }
}
