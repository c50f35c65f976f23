//! The operations of which the loads consist.

use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::craps::{Bet, Chips, Round, Rules};
use bitcraps_protocol::identity::Address;
use bitcraps_protocol::wire::Text;

use crate::client::Step;
use crate::wallet::SENDERS;

/// A multiple of the unit of most bets.
pub(crate) const STAKE: Chips = Chips(6);

pub(crate) const BANK: Chips = Chips(10_000_000_000);

/// A large prime, which scatters consecutive transfers over the payees.
const STRIDE: usize = 1_000_003;

/// Endless transfers, from each sender in turn. `payees` starts with the senders.
pub(crate) fn transfers(payees: Vec<Address>) -> impl Iterator<Item = Step> {
    (0..usize::MAX).map(move |index| {
        let sender = index % SENDERS;
        // Never the sender itself: such a transfer does nothing.
        let distance = 1 + index.wrapping_mul(STRIDE) % (payees.len() - 1);
        let to = payees[(sender + distance) % payees.len()];
        (sender, Operation::Transfer { to, amount: Chips(1) })
    })
}

/// Rules under which the house does not roll for a day, so that every bet is for the first round.
pub(crate) fn rules_without_rolls() -> Rules {
    Rules { window_ms: 0, shooter_ms: Rules::MAX_MILLIS, ..Rules::default() }
}

/// Opens the tables with the indices `0..count` on a new network.
pub(crate) fn open_tables(count: usize, rules: Rules) -> impl Iterator<Item = Step> {
    let name = Text::new("load").expect("the name is short");
    let operation = Operation::OpenTable { name, rules, bank: BANK };
    (0..count).map(move |index| (index % SENDERS, operation.clone()))
}

pub(crate) const fn sit(table: usize) -> Operation {
    Operation::Sit { table: table_id(table) }
}

pub(crate) const fn bet(table: usize, round: Round, bet: Bet) -> Operation {
    Operation::Bet { table: table_id(table), round, bet, amount: STAKE }
}

pub(crate) const fn table_id(index: usize) -> TableId {
    TableId(index as u32 + 1)
}
