//! Checks the size of the address book, the links of its entries, and their backoffs.

use core::time::Duration;

use super::{AddressBook, Entry, State};
use crate::collections::SortedMap;
use crate::identity::PeerId;
use crate::link::Endpoint;
use crate::self_check::{Checked, OpenLinks, at_most, due_within, ensure};
use crate::time::Time;

impl AddressBook {
    pub(crate) fn self_check(&self, now: Time, open: &OpenLinks) -> Checked {
        at_most("endpoints in the address book", self.entries.len(), 256)?;
        let mut reports = SortedMap::<PeerId, usize>::new();
        for (endpoint, entry) in &self.entries {
            entry.self_check(now, open)?;
            if entry.is_own {
                continue;
            }
            at_most("bytes in a reported endpoint", endpoint.bytes.len(), 128)?;
            ensure!(endpoint.transport != Endpoint::PAGE, "a page endpoint may be dialled");
            if let Some(reporter) = entry.reporter {
                *reports.entry(reporter).or_default() += 1;
            }
        }
        at_most("endpoints from one reporter", reports.into_values().max().unwrap_or(0), 32)
    }
}

impl Entry {
    fn self_check(&self, now: Time, open: &OpenLinks) -> Checked {
        let within =
            |event, due, seconds| due_within(event, Some(due), now, Duration::from_secs(seconds));
        within("a dial after refusals", self.rests_until, 240)?;
        match self.state {
            State::Idle { until } => within("the end of an endpoint's backoff", until, 60),
            State::Dialled { until } => within("a dial's timeout", until, 30),
            State::Linked { link, .. } => open.include("an endpoint in use", [link]),
            State::Oneself => Ok(()),
        }
    }
}
