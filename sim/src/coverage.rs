//! Which rejections and faults of the core the runs of a swarm have triggered.

use std::collections::BTreeMap;

use crate::world::World;

/// Adds the rejections and faults of a finished run to its counters.
pub(crate) fn collect(_world: &mut World) {}

/// Returns the lines that say which rejections and faults these counters lack.
pub fn summary(_counters: &BTreeMap<String, u64>) -> Vec<String> {
    Vec::new()
}
