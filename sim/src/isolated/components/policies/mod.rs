//! Checks the actions that a validator takes by itself, and the valid content that it refuses
//! (`protocol/docs/epochs.md`), on both sides of each condition.

pub(super) mod accusations;
pub(super) mod changes;
mod dice;
pub(super) mod key_wait;
pub(super) mod outages;
mod probe;
pub(super) mod proposals;
pub(super) mod reserves;
mod stage;
pub(super) mod void_receipts;
