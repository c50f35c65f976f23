//! Keeps recent diagnostics. A flood evicts only its own kind and reason, so rare ones stay.

use std::collections::VecDeque;

use bitcraps_api::DiagnosticView;
use bitcraps_protocol::collections::SortedMap;

const CAPACITY: usize = 300;

/// The diagnostics of each kind and reason, with their sequence numbers.
#[derive(Default)]
pub(super) struct Recent {
    groups: SortedMap<(String, String), VecDeque<(u64, DiagnosticView)>>,
    next: u64,
}

impl Recent {
    /// Adds a diagnostic. Beyond the capacity, evicts the oldest of the largest group.
    pub(super) fn push(&mut self, diagnostic: DiagnosticView) {
        let key = (diagnostic.kind.clone(), diagnostic.reason.clone());
        self.groups.entry(key).or_default().push_back((self.next, diagnostic));
        self.next += 1;
        if self.next > CAPACITY as u64
            && let Some(largest) = self.groups.values_mut().max_by_key(|group| group.len())
        {
            largest.pop_front();
        }
    }

    pub(super) fn to_vec(&self) -> Vec<DiagnosticView> {
        let mut all: Vec<_> = self.groups.values().flatten().collect();
        all.sort_by_key(|(number, _)| *number);
        all.into_iter().map(|(_, diagnostic)| diagnostic.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flood_does_not_evict_rare_diagnostics() {
        let mut recent = Recent::default();
        for time_ms in 0..1000 {
            let mut diagnostic = DiagnosticView::default();
            diagnostic.time_ms = time_ms;
            diagnostic.reason = if time_ms % 400 == 0 { "rare" } else { "flood" }.into();
            recent.push(diagnostic);
        }
        let times: Vec<_> = recent.to_vec().iter().map(|it| it.time_ms).collect();
        assert_eq!(times, [0, 400].into_iter().chain(702..1000).collect::<Vec<_>>());
    }
}
