//! Counts of events by their reason.

use std::fmt;

use bitcraps_protocol::collections::SortedMap;
use serde::Serialize;

#[derive(Default, Serialize)]
pub(crate) struct Counts(SortedMap<String, u64>);

impl Counts {
    pub(crate) fn add(&mut self, reason: &str) {
        match self.0.get_mut(reason) {
            Some(count) => *count += 1,
            None => _ = self.0.insert(reason.to_owned(), 1),
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        for (reason, count) in other.0 {
            *self.0.entry(reason).or_default() += count;
        }
    }

    /// Lists the counts after `title`, unless there are none.
    pub(crate) fn note(&self, title: &str) -> Option<String> {
        (self.total() > 0).then(|| format!("{title}: {self}"))
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.values().sum()
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts: Vec<_> = self.0.iter().map(|(why, count)| format!("{count} {why}")).collect();
        out.write_str(&counts.join(", "))
    }
}
