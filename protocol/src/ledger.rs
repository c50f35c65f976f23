//! Accounts and transfers. Chips are never created or destroyed: every debit is credited elsewhere
//! in the same step, and the chain asserts the total after every block.

use serde::{Deserialize, Serialize};

use crate::craps::Chips;
#[cfg(doc)]
use crate::wire::limits;

/// A sender's transaction sequence number: strictly increasing, with gaps of up to
/// [`limits::NONCE_GAP`].
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Nonce(pub u64);

/// The account of one identity. It is removed only after all its transactions have expired, so that
/// none can be replayed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// Chips that can be spent. Stakes and banks are counted at their tables.
    pub balance: Chips,
    /// The highest nonce used so far.
    pub nonce: Nonce,
    /// The number of open tables that it owns.
    pub tables: u16,
}

/// The error returned when a balance does not cover an amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this needs {} chips, but the account has {}", .need.0, .have.0)]
pub struct BalanceError {
    /// The available balance.
    pub have: Chips,
    /// The required amount.
    pub need: Chips,
}

impl Account {
    /// Creates an account with the given balance.
    pub fn holding(balance: Chips) -> Self {
        Self { balance, ..Self::default() }
    }

    /// Checks that the balance covers `amount`.
    pub fn covers(&self, amount: Chips) -> Result<(), BalanceError> {
        if self.balance < amount {
            return Err(BalanceError { have: self.balance, need: amount });
        }
        Ok(())
    }

    /// Subtracts `amount`. Nothing changes if the balance does not cover it.
    pub fn debit(&mut self, amount: Chips) -> Result<(), BalanceError> {
        self.covers(amount)?;
        self.balance = Chips(self.balance.0 - amount.0);
        Ok(())
    }

    /// Adds `amount`, which must come from another account or from a table.
    pub fn credit(&mut self, amount: Chips) {
        let balance = self.balance.0.checked_add(amount.0);
        self.balance = Chips(balance.expect("the total supply fits in 64 bits"));
    }
}

/// Moves `amount` from one account to another. Nothing changes if `from` does not cover it.
pub fn transfer(from: &mut Account, to: &mut Account, amount: Chips) -> Result<(), BalanceError> {
    from.debit(amount)?;
    to.credit(amount);
    Ok(())
}

/// The sum of `amounts`, or `None` if it exceeds 64 bits.
pub fn total(amounts: impl IntoIterator<Item = Chips>) -> Option<Chips> {
    amounts.into_iter().try_fold(0u64, |sum, amount| sum.checked_add(amount.0)).map(Chips)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_overdraft_moves_nothing() {
        let mut from = Account::holding(Chips(5));
        let mut to = Account::holding(Chips(1));
        let refused = BalanceError { have: Chips(5), need: Chips(6) };
        assert_eq!(transfer(&mut from, &mut to, Chips(6)), Err(refused));
        assert_eq!((from.balance, to.balance), (Chips(5), Chips(1)));
        assert_eq!(transfer(&mut from, &mut to, Chips(5)), Ok(()));
        assert_eq!((from.balance, to.balance), (Chips(0), Chips(6)));
    }

    #[test]
    fn a_sum_beyond_64_bits_is_none() {
        assert_eq!(total([Chips(1), Chips(u64::MAX - 1)]), Some(Chips(u64::MAX)));
        assert_eq!(total([Chips(2), Chips(u64::MAX - 1)]), None);
    }

    proptest! {
        #[test]
        fn transfers_conserve_chips(
            balances in prop::array::uniform4(0u64..1000),
            transfers in prop::collection::vec((0usize..4, 0usize..4, 0u64..1500), 0..64),
        ) {
            let mut accounts = balances.map(|balance| Account::holding(Chips(balance)));
            let before = total(accounts.iter().map(|account| account.balance));
            for (from, to, amount) in transfers {
                if let Ok([from, to]) = accounts.get_disjoint_mut([from, to]) {
                    let _ = transfer(from, to, Chips(amount));
                }
            }
            prop_assert_eq!(total(accounts.iter().map(|account| account.balance)), before);
        }
    }
}
