//! A player who bets at several tables at once and leaves the rolls to the house. They fall due
//! together, and so exceed the work limits of small blocks.

use bitcraps_protocol::chain::{Operation, rules};
use bitcraps_protocol::craps::{Bet, Chips, Rules};
use bitcraps_protocol::wire::Text;

use super::{ask, house};
use crate::world::World;

/// As many as an account may open at once.
const TABLES: usize = 5;
const NAME: &str = "rush";

/// Lets the first honest player open the tables or, once most have no bets, bet at those.
pub(super) fn play(world: &mut World) {
    let node = (0..world.nodes.len()).find(|it| !world.roles.is_faulty(*it)).unwrap_or(0);
    let Some(state) = world.state_seen_by(node).filter(|it| it.rules() >= rules::HOSTED) else {
        return;
    };
    let name = Text::new(NAME).expect("a short name");
    let tables = || state.tables().filter(|(_, entry)| entry.name == name);
    let empty: Vec<_> = tables().filter(|(_, entry)| entry.table.bets().next().is_none()).collect();
    let mut operations = Vec::new();
    if tables().next().is_none() {
        let rules = Rules { shooter_ms: Rules::MIN_SHOOTER_MILLIS, ..house::quick() };
        operations = vec![Operation::OpenTable { name, rules, bank: Chips(2_000) }; TABLES];
    } else if empty.len() > TABLES / 2 {
        for (table, entry) in empty {
            let bet = Operation::Bet {
                table,
                round: entry.table.round(),
                bet: Bet::Field,
                amount: Chips(5),
            };
            operations.extend([Operation::Sit { table }, bet]);
        }
    }
    operations.into_iter().for_each(|operation| ask(world, node, operation));
}
