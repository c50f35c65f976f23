//! The nodes' balances with `--clients`.

/// A node's chips for ordinary payments.
const FUNDS: u64 = 1_000_000_000_000;
/// The sum that the clients pass between the nodes. Every second node starts with one.
pub(super) const LARGE_SUM: u64 = 10 * FUNDS;

/// Returns the balance of node `index` in the genesis.
pub(super) fn initial_chips(index: usize) -> u64 {
    if index.is_multiple_of(2) { FUNDS + LARGE_SUM } else { FUNDS }
}
