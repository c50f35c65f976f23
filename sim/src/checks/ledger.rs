//! Checks the ledger: at every node and after every block, balances, tables and escrows add up to
//! the supply of chips, and all nodes have the same state at the same height.

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Genesis, State};
use bitcraps_protocol::wire::Hash;

use super::{Check, Known, Verdict};

/// The supply, and the states seen so far.
#[derive(Clone, Debug)]
pub(super) struct Ledger {
    supply: u128,
    roots: Known<Height, Hash>,
    /// The states that were checked last, by height modulo the length.
    recent: [Option<State>; 4],
}

impl Ledger {
    pub(super) fn new(genesis: &Genesis) -> Self {
        let supply = genesis.accounts().map(|(_, chips)| u128::from(chips.0)).sum();
        Self { supply, roots: Known::new(), recent: Default::default() }
    }

    /// Whether a state with this root was checked at this height.
    pub(super) fn knows(&self, height: Height, state: &State) -> bool {
        self.roots.get(&height) == Some(&state.root())
    }

    /// Whether this state shares its memory with one that was checked recently.
    pub(super) fn has_checked(&self, state: &State) -> bool {
        self.recent.iter().flatten().any(|checked| checked.ptr_eq(state))
    }

    /// Checks the state of a node after the block of this height.
    pub(super) fn state(&mut self, height: Height, state: &State) -> Verdict {
        let accounts = state.accounts().map(|(_, account)| u128::from(account.balance.0));
        let tables = state.tables().map(|(_, entry)| u128::from(entry.table.held().0));
        let invitations = state.games().filter_map(|(_, game)| game.invitation.as_ref());
        let escrows = invitations.map(|invitation| u128::from(invitation.escrow.0));
        self.money(height, accounts.chain(tables).chain(escrows).sum())?;
        super::games::state(state)?;
        self.recent[height.0 as usize % self.recent.len()] = Some(state.clone());
        self.root(height, state.root())
    }

    fn money(&self, height: Height, total: u128) -> Verdict {
        if total != self.supply {
            let message =
                format!("there are {total} chips after height {height}, not {}", self.supply);
            return Err(Check::Conservation.broken(message));
        }
        Ok(())
    }

    fn root(&mut self, height: Height, root: Hash) -> Verdict {
        let known = *self.roots.entry(height).or_insert(root);
        if known != root {
            let message = format!("there are two different states after height {height}");
            return Err(Check::StateRoot.broken(message));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ledger() -> Ledger {
        Ledger { supply: 100, roots: Known::new(), recent: Default::default() }
    }

    fn check(verdict: Verdict) -> Option<Check> {
        verdict.err().map(|(check, _)| check)
    }

    #[test]
    fn supply_off_by_one_chip_is_caught() {
        assert_eq!(check(ledger().money(Height(1), 100)), None);
        assert_eq!(check(ledger().money(Height(1), 99)), Some(Check::Conservation));
        assert_eq!(check(ledger().money(Height(1), 101)), Some(Check::Conservation));
    }

    #[test]
    fn one_height_has_one_state() {
        let mut ledger = ledger();
        assert_eq!(check(ledger.root(Height(1), Hash([1; 32]))), None);
        assert_eq!(check(ledger.root(Height(2), Hash([2; 32]))), None);
        assert_eq!(check(ledger.root(Height(1), Hash([1; 32]))), None);
        assert_eq!(check(ledger.root(Height(1), Hash([3; 32]))), Some(Check::StateRoot));
    }
}
