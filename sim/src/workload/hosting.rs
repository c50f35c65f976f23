//! Honest behaviour at hosted tables: owners use their tools, and players vanish and come back.

use std::time::Duration;

use bitcraps_protocol::chain::{Operation, TableAction, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Player, Round, Table};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;

use super::{ask, pick};
use crate::config::Scaled;
use crate::world::World;

/// The lengths of an absence. The longest is enough to lose the seat at a fast table.
const ABSENCES_MS: [u64; 3] = [500, 2_000, 15_000];

/// The players who have vanished, by node, with the time at which each comes back.
#[derive(Debug, Default)]
pub(super) struct Absences(SortedMap<usize, Time>);

impl Absences {
    pub(super) fn has_vanished(&self, world: &World, node: usize) -> bool {
        self.0.get(&node).is_some_and(|until| world.now < *until)
    }
}

/// Lets the owner or a player of a hosted table that `node` sees act. Returns whether there is one.
pub(super) fn play(world: &mut World, node: usize, absences: &mut Absences, rng: &mut Rng) -> bool {
    let tables = world.state_seen_by(node).into_iter().flat_map(|state| state.tables());
    // Closing, pausing or leaving a table before its first roll often leaves a run without any.
    let includes_new = rng.below(8) == 0;
    let suits = |table: &Table| table.is_hosted() && (includes_new || table.round() > Round(1));
    let tables: Vec<_> = tables.filter(|(_, entry)| suits(&entry.table)).collect();
    if tables.is_empty() {
        return false;
    }
    let (id, entry) = pick(&tables, rng);
    let table = &entry.table;
    let seated: Vec<Player> = table.seats().iter().map(|seat| seat.player).collect();
    let vanishes = !seated.is_empty() && !table.is_paused() && rng.below(4) == 0;
    let (actor, operations) = if vanishes {
        let player = pick(&seated, rng);
        (player, last_operations(id, table, player, rng))
    } else if world.run_config.is_scaled(Scaled::Timers)
        && table.point().is_some()
        && rng.below(2) == 0
    {
        // Uses up the pause, and then asks for more.
        let action = TableAction::Pause { paused: true };
        (table.owner(), vec![Operation::Manage { table: id, action }])
    } else {
        // A run that waits for its rolls must not depend on an owner who may leave the network.
        let may_pause = !world.run_config.awaits_rolls();
        (table.owner(), owner_operations(id, table, may_pause, rng))
    };
    let is_free =
        |it: &usize| !world.roles.byzantine.contains(it) && !absences.has_vanished(world, *it);
    let Some(actor) = world.node_of_peer(&PeerId(actor.0)).filter(is_free) else { return true };
    operations.into_iter().for_each(|operation| ask(world, actor, operation));
    if vanishes {
        absences.0.insert(actor, world.now + Duration::from_millis(pick(&ABSENCES_MS, rng)));
        world.count("player vanished from a table");
    }
    true
}

/// A player who vanishes leaves the bets up, or first calls off those that can be.
fn last_operations(id: TableId, table: &Table, player: Player, rng: &mut Rng) -> Vec<Operation> {
    let (round, calls_off) = (table.round(), rng.below(2) == 0);
    let bets = table.bets().filter(|(of, ..)| calls_off && *of == player).map(|(_, bet, _)| bet);
    bets.filter(|bet| table.clone().set_working(player, round, *bet, false).is_ok())
        .map(|bet| Operation::SetWorking { table: id, round, bet, on: false })
        .collect()
}

/// Chooses one of the owner's tools. Most pauses and removals are undone soon.
fn owner_operations(id: TableId, table: &Table, may_pause: bool, rng: &mut Rng) -> Vec<Operation> {
    let guests = table.seats().iter().map(|seat| seat.player).filter(|it| *it != table.owner());
    let guests: Vec<Player> = guests.collect();
    let mut any = |players: &[Player]| (!players.is_empty()).then(|| PeerId(pick(players, rng).0));
    let (guest, removed, muted) = (any(&guests), any(table.removed()), any(table.muted()));
    let action = match (rng.below(16), guest, removed, muted) {
        (3.., ..) if table.is_paused() => TableAction::Pause { paused: false },
        (0, ..) => return vec![Operation::CloseTable { table: id }],
        (1 | 2, ..) => {
            // The chips go back, so that the game goes on.
            let amount = table.drawable();
            let draw = Operation::Draw { table: id, amount };
            return vec![draw, Operation::Fund { table: id, amount }];
        }
        (3..9, _, Some(player), _) => TableAction::Readmit { player },
        (3..6, Some(player), ..) => TableAction::Remove { player },
        (9, .., Some(player)) => TableAction::Mute { player, muted: false },
        (9 | 10, Some(player), ..) => TableAction::Mute { player, muted: true },
        (11 | 12, ..) => TableAction::LastHand { called: !table.is_last_hand() },
        (13.., ..) => TableAction::Pause { paused: may_pause },
        _ => return Vec::new(),
    };
    vec![Operation::Manage { table: id, action }]
}
