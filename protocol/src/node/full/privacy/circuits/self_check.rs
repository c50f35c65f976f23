//! Checks the number of circuits, their relays and their rate limits.

use super::Circuits;
use crate::collections::SortedSet;
use crate::mesh::Rate;
use crate::self_check::{Checked, OpenLinks, at_most, ensure};

const MAX_ACCEPTED: usize = 128;

impl Circuits {
    pub(crate) fn self_check(&self, open: &OpenLinks) -> Checked {
        let circuits = || self.circuits.values();
        open.include("a circuit", circuits().map(|circuit| circuit.relay))?;
        let peers = SortedSet::from_iter(circuits().map(|circuit| circuit.peer));
        ensure!(peers.len() == self.circuits.len(), "a peer has two circuits");
        let own = circuits().filter(|circuit| circuit.is_own).count();
        at_most("circuits that this node has opened", own, 3)?;
        at_most("circuits that peers have opened", self.circuits.len() - own, MAX_ACCEPTED)?;
        let (replacements, key_sync) =
            (Rate { burst: 64, per_second: 16 }, Rate { burst: 64, per_second: 4 });
        self.replacements.self_check("replacing circuits", replacements, MAX_ACCEPTED)?;
        self.key_sync_limits.self_check("key sync messages", key_sync, MAX_ACCEPTED)?;
        self.work.check_buckets("a circuit's work", MAX_ACCEPTED)
    }
}
