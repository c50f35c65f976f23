//! Readers of the released types that have only a message.

use crate::swarm::Summary;

impl Summary {
    /// Returns a sentence for each entry of [`vacuous`](Self::vacuous).
    #[doc(hidden)]
    pub fn vacuous_sentences(&self) -> impl Iterator<Item = String> {
        self.vacuous.iter().map(|missing| match missing.starts_with("strategy ") {
            true => format!("{missing} was never followed"),
            false => format!("{missing} never happened"),
        })
    }
}

/// Whether a node has refused its journal because of an invalid end of an epoch.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn is_bad_end(error: &bitcraps_protocol::node::StartError) -> bool {
    error.0.ends_with(&bitcraps_protocol::chain::BlockError::BadEnd.to_string())
}
