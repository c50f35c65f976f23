//! Faults of release 0.5.0 that a test can put back, to show that the operator model finds them.

use std::cell::Cell;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::rescue) enum Flaw {
    /// A restore sees only the network of the data directory, even if that has no block.
    DirectoryGenesisWins,
    /// A restore keeps an old copy's `nights` beside newer blocks.
    OldNightsStay,
    /// A game that may have been private starts as a public one, and `host --private` says to omit
    /// the flag.
    PrivacyDoubtIsForgotten,
}

thread_local! {
    static ACTIVE: Cell<Option<Flaw>> = const { Cell::new(None) };
}

impl Flaw {
    pub(in crate::rescue) fn is_on(self) -> bool {
        ACTIVE.get() == Some(self)
    }

    /// Runs `work` with this flaw, which other threads do not see.
    pub(super) fn during<T>(self, work: impl FnOnce() -> T) -> T {
        ACTIVE.set(Some(self));
        let result = work();
        ACTIVE.set(None);
        result
    }
}
