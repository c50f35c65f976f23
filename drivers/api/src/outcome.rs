//! Tracks the outcomes of transactions recently submitted to this node.

use alloc::string::{String, ToString as _};

use alloc::collections::VecDeque;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Rejection, TableId, TransactionId};
use bitcraps_protocol::collections::{self, SortedMap};
use bitcraps_protocol::craps::{Dice, Round};
use bitcraps_protocol::event::{CommandError, Notice};

use crate::{Cause, Effect};

/// The maximum number of transactions, and of rolls, tracked. The oldest are evicted first.
const CAPACITY: usize = 4096;

/// The current outcome of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Not submitted to this node since it started, or already evicted.
    Unknown,
    /// Awaiting finalization or, for a roll, settlement.
    Waiting,
    /// Finalized.
    Final {
        /// The height of its block.
        height: Height,
        /// The new table, if the transaction opened one.
        table: Option<TableId>,
        /// The dice, if the transaction was a roll.
        dice: Option<Dice>,
    },
    /// The transaction can no longer be finalized.
    Failed {
        /// The cause.
        reason: String,
    },
}

/// Collects outcomes from notices.
#[derive(Debug, Default)]
pub struct Outcomes {
    transactions: BoundedMap<TransactionId, Entry>,
    rolls: BoundedMap<(TableId, Round), Dice>,
}

#[derive(Debug, Default)]
struct Entry {
    roll: Option<(TableId, Round)>,
    end: Option<Result<(Height, Option<TableId>), Failure>>,
}

type Failure = (CommandError, Effect);

#[derive(Debug)]
struct BoundedMap<K, V> {
    entries: SortedMap<K, V>,
    order: VecDeque<K>,
}

impl Outcomes {
    /// Starts tracking an accepted transaction and the roll that it requests, if any. Their
    /// notices may already have arrived.
    pub fn expect(&mut self, id: TransactionId, roll: Option<(TableId, Round)>) {
        self.transactions.entry(id).or_default().roll = roll;
    }

    /// Removes a transaction so that it can be resubmitted.
    pub fn forget(&mut self, id: TransactionId) {
        if self.transactions.entries.remove(&id).is_some() {
            self.transactions.order.retain(|other| *other != id);
        }
    }

    /// Processes a notice. Returns whether an outcome may have changed.
    pub fn note(&mut self, notice: &Notice) -> bool {
        match notice {
            Notice::Done { transaction, height, table, .. } => {
                self.transactions.entry(*transaction).or_default().end =
                    Some(Ok((*height, *table)));
            }
            Notice::Failed { transaction: Some(transaction), error, .. } => {
                let failure = Err((error.clone(), Effect::None));
                self.transactions.entry(*transaction).or_default().end = Some(failure);
            }
            // A search of the blocks may have settled the doubt already.
            Notice::InDoubt { transaction, error, is_last: true, .. } => {
                let doubt = Err((error.clone(), Effect::Unknown));
                self.transactions.entry(*transaction).or_default().end.get_or_insert(doubt);
            }
            Notice::Settled { table, round, dice } => {
                self.rolls
                    .entry((*table, *round))
                    .and_modify(|known| *known = *dice)
                    .or_insert(*dice);
            }
            // The dice are known, but until the bets are paid the table takes no new ones.
            Notice::Rolled { .. }
            | Notice::Accepted { .. }
            | Notice::Failed { transaction: None, .. }
            | Notice::InDoubt { is_last: false, .. }
            | Notice::Answered { .. }
            | Notice::Pushed { .. }
            | Notice::Directory(_)
            | Notice::Diagnosed(_)
            | Notice::PeerUp { .. }
            | Notice::PeerDown { .. }
            | Notice::Misbehaved { .. }
            | Notice::Suspicious { .. }
            | Notice::Evidence { .. }
            | Notice::Entered { .. }
            | Notice::Finalized { .. }
            | Notice::RotationProposed { .. }
            | Notice::KeyChanged { .. }
            | Notice::LeftOut
            | Notice::Abstains { .. }
            | Notice::Said { .. }
            | Notice::Delivered { .. }
            | Notice::Undelivered { .. }
            | Notice::Halted { .. } => return false,
        }
        true
    }

    /// Returns the roll that a tracked transaction requested, if any.
    pub fn roll(&self, id: TransactionId) -> Option<(TableId, Round)> {
        self.transactions.entries.get(&id)?.roll
    }

    /// Returns the cause of a transaction's failure, if it failed.
    pub fn cause(&self, id: TransactionId) -> Option<Cause> {
        self.failure(id).map(|(error, _)| error.into())
    }

    /// Returns whether a transaction can have had an effect, if it failed.
    pub fn effect(&self, id: TransactionId) -> Option<Effect> {
        self.failure(id).map(|(_, effect)| *effect)
    }

    /// Returns the chain's reason for a transaction's failure, if it failed.
    #[doc(hidden)]
    pub fn rejection(&self, id: TransactionId) -> Option<&Rejection> {
        self.failure(id)?.0.rejection()
    }

    fn failure(&self, id: TransactionId) -> Option<&Failure> {
        self.transactions.entries.get(&id)?.end.as_ref()?.as_ref().err()
    }

    /// Returns the current outcome of a transaction.
    pub fn get(&self, id: TransactionId) -> Outcome {
        let Some(entry) = self.transactions.entries.get(&id) else { return Outcome::Unknown };
        let (height, table) = match &entry.end {
            None => return Outcome::Waiting,
            Some(Err((CommandError::Rejected(Rejection::NonceUsed { .. }), Effect::None))) => {
                let reason = "this nonce is already used by another transaction: send it again";
                return Outcome::Failed { reason: reason.into() };
            }
            Some(Err((error, _))) => return Outcome::Failed { reason: error.to_string() },
            Some(Ok(end)) => *end,
        };
        let Some(roll) = entry.roll else { return Outcome::Final { height, table, dice: None } };
        match self.rolls.entries.get(&roll) {
            Some(dice) => Outcome::Final { height, table, dice: Some(*dice) },
            None => Outcome::Waiting,
        }
    }
}

impl<K: Copy + Ord, V> BoundedMap<K, V> {
    fn entry(&mut self, key: K) -> collections::Entry<'_, K, V> {
        if !self.entries.contains_key(&key) {
            if self.order.len() == CAPACITY
                && let Some(oldest) = self.order.pop_front()
            {
                self.entries.remove(&oldest);
            }
            self.order.push_back(key);
        }
        self.entries.entry(key)
    }
}

impl<K, V> Default for BoundedMap<K, V> {
    fn default() -> Self {
        Self { entries: SortedMap::new(), order: VecDeque::new() }
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::block::View;
    use bitcraps_protocol::wire::Hash;

    use super::*;

    fn done(id: TransactionId) -> Notice {
        Notice::Done { id, transaction: id, height: Height(3), table: None }
    }

    #[test]
    fn roll_is_pending_until_settled_in_any_notice_order() {
        let (id, table, round) = (Hash([1; 32]), TableId(1), Round(2));
        let dice = Dice::new(2, 5).expect("two faces");
        let rolled = Notice::Rolled { table, round, dice, view: View(4) };
        let settled = Notice::Settled { table, round, dice };
        let finalized = Outcome::Final { height: Height(3), table: None, dice: Some(dice) };
        let mut outcomes = Outcomes::default();
        assert_eq!(outcomes.get(id), Outcome::Unknown);
        outcomes.expect(id, Some((table, round)));
        assert_eq!(outcomes.get(id), Outcome::Waiting);
        assert!(outcomes.note(&done(id)));
        assert!(!outcomes.note(&rolled));
        assert_eq!(outcomes.get(id), Outcome::Waiting);
        assert!(outcomes.note(&settled));
        assert_eq!(outcomes.get(id), finalized);
        assert_eq!(outcomes.roll(id), Some((table, round)));

        let mut outcomes = Outcomes::default();
        outcomes.note(&settled);
        outcomes.note(&done(id));
        outcomes.expect(id, Some((table, round)));
        assert_eq!(outcomes.get(id), finalized);
    }

    #[test]
    fn oldest_transaction_is_evicted_first() {
        let id = |number: usize| Hash::of("bitcraps test", &(number as u64));
        let mut outcomes = Outcomes::default();
        for number in 0..=CAPACITY {
            outcomes.note(&done(id(number)));
        }
        assert_eq!(outcomes.get(id(0)), Outcome::Unknown);
        let finalized = Outcome::Final { height: Height(3), table: None, dice: None };
        assert_eq!(outcomes.get(id(1)), finalized);
        assert_eq!(outcomes.get(id(CAPACITY)), finalized);
    }

    #[test]
    fn failed_transaction_has_a_cause() {
        let mut outcomes = Outcomes::default();
        let id = Hash([1; 32]);
        outcomes.expect(id, None);
        assert_eq!(outcomes.cause(id), None);
        let error = Rejection::Withdrawn.into();
        outcomes.note(&Notice::Failed { id, transaction: Some(id), error });
        assert_eq!(outcomes.cause(id).unwrap().code, "withdrawn");
        assert_eq!(outcomes.effect(id), Some(Effect::None));
    }

    #[test]
    fn doubt_leaves_the_effect_unknown_until_a_failure_settles_it() {
        let (mut outcomes, id, transaction) = (Outcomes::default(), Hash([1; 32]), Hash([2; 32]));
        let next = bitcraps_protocol::chain::Nonce(1);
        let error = || Rejection::NonceUsed { next }.into();
        let doubt = |is_last| Notice::InDoubt { id, transaction, error: error(), is_last };
        outcomes.expect(transaction, None);
        assert!(!outcomes.note(&doubt(false)));
        assert_eq!(outcomes.get(transaction), Outcome::Waiting);
        outcomes.note(&doubt(true));
        assert_eq!(outcomes.effect(transaction), Some(Effect::Unknown));
        outcomes.note(&Notice::Failed { id, transaction: Some(transaction), error: error() });
        outcomes.note(&doubt(true));
        assert_eq!(outcomes.effect(transaction), Some(Effect::None));
        let outcome = outcomes.get(transaction);
        assert!(matches!(outcome, Outcome::Failed { reason } if reason.contains("by another")));
    }
}
