//! Operations at the edge of what the rules allow: exact balances, the last free chip of a bank,
//! other people's tables, and operations at any moment of a round.

use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::craps::{Chips, Round};
use bitcraps_protocol::identity::{Address, PeerId, ProofOfWork};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::Text;

use super::{pick, regulars};
use crate::world::World;

/// Chooses operations for a node's player, without regard to whether they are allowed.
pub(super) fn operations(world: &World, node: usize, rng: &mut Rng) -> Option<Vec<Operation>> {
    let state = world.state_seen_by(node)?;
    let me = world.address(node);
    let balance = state.account(&me.peer)?.balance;
    let other = world.address(rng.below(world.run_config.member_count() as u64) as usize);
    let tables: Vec<_> = state.tables().collect();
    if tables.is_empty() || rng.below(4) == 0 {
        return Some(vec![match rng.below(8) {
            0 => Operation::Transfer { to: me, amount: Chips(balance.0 + rng.below(2)) },
            1 => Operation::Transfer { to: other, amount: Chips(0) },
            2 | 3 => Operation::Transfer { to: stranger(rng), amount: Chips(1 + rng.below(3)) },
            4 | 5 => Operation::SetName { name: Text::new(pick(&["anna", "ben", ""], rng)).ok()? },
            6 => regulars::open(Chips(balance.0 / 8), true, 0, rng),
            _ => Operation::Sit { table: TableId(u32::MAX) },
        }]);
    }
    let (id, entry) = pick(&tables, rng);
    let table = &entry.table;
    let round = Round(table.round().0.saturating_add_signed(pick(&[0, 0, 0, 0, -1, 1], rng)));
    let free = table.drawable().0;
    let mine: Vec<_> = table.bets().filter(|(of, ..)| of.0 == me.peer.0).collect();
    Some(match rng.below(12) {
        0 => vec![Operation::Fund { table: id, amount: Chips(rng.below(200)) }],
        1 | 2 => {
            // The chips go back, so that the game goes on.
            let amount = Chips(free + rng.below(2));
            let draw = Operation::Draw { table: id, amount };
            let back = (entry.owner == me.peer).then_some(Operation::Fund { table: id, amount });
            [draw].into_iter().chain(back).collect()
        }
        3 => vec![Operation::PassDice { table: id, round }],
        4 => vec![Operation::Roll { table: id, round }],
        5 => vec![Operation::Ready { table: id, round }],
        6 => vec![Operation::Stand { table: id }],
        7 => vec![Operation::Sit { table: id }],
        8 => vec![Operation::CloseTable { table: id }],
        _ if mine.is_empty() => return None,
        9 => {
            let (_, bet, _) = pick(&mine, rng);
            vec![Operation::SetWorking { table: id, round, bet, on: rng.below(2) == 0 }]
        }
        _ => {
            let (_, bet, Chips(stake)) = pick(&mine, rng);
            let part = pick(&[0, 1, stake - 1, stake, stake + 1], rng);
            let amount = (rng.below(3) > 0).then_some(Chips(part));
            vec![Operation::TakeDown { table: id, round, bet, amount }]
        }
    })
}

/// Returns an address without an account. Half of them lack the proof of work.
fn stranger(rng: &mut Rng) -> Address {
    Address { peer: PeerId(rng.bytes32()), proof: ProofOfWork(rng.below(u64::MAX)) }
}
