//! Regulars: players who go straight to a table, and bet and throw without a pause.

use bitcraps_protocol::chain::{Operation, State, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{self, Bet, Chips, Phase, Round, Rules, Table};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::Text;

use super::bets::Bets;
use super::hosting::Absences;
use super::{ask, house, pick};
use crate::config::Workload;
use crate::world::World;

/// About this many players bet in a round at a table, however many are seated.
const BETTORS: u64 = 4;

/// The most seats at a hosted table at which everybody gets ready. At a larger one, that would
/// multiply the transactions of a round to save at most a block.
const READY_SEATS: usize = 8;

/// The guests of each table in a network that exceeds its genesis. If all were regulars, thousands
/// would race for the seats, and full nodes would win them all.
const SAMPLED_GUESTS: usize = 11;

/// The honest players, and the rounds in which they have acted.
#[derive(Debug)]
pub(super) struct Regulars {
    /// The node indexes of the honest players. The first ones open the tables.
    nodes: Vec<usize>,
    acted: SortedMap<usize, (TableId, Round)>,
}

impl Regulars {
    pub(super) fn new(world: &World) -> Self {
        let honest = |node: &usize| !world.roles.byzantine.contains(node);
        let players = world.run_config.member_count();
        let mut nodes: Vec<usize> = (0..players).filter(honest).collect();
        if world.run_config.exceeds_genesis() {
            let tables = usize::from(world.run_config.workload.tables).clamp(1, nodes.len());
            let guests = nodes.split_off(tables);
            let step = guests.len().div_ceil(tables * SAMPLED_GUESTS).max(1);
            nodes.extend(guests.into_iter().step_by(step));
        }
        Self { nodes, acted: SortedMap::new() }
    }

    /// Returns their node indexes.
    pub(super) fn nodes(&self) -> &[usize] {
        &self.nodes
    }

    /// Lets every player act that is not waiting for a command.
    pub(super) fn play(
        &mut self,
        world: &mut World,
        bets: &Bets,
        absences: &Absences,
        workload: &Workload,
        rng: &Rng,
    ) {
        let mut rng = rng.fork("regulars");
        for nth in 0..self.nodes.len() {
            let node = self.nodes[nth];
            if world.is_waiting(node) || absences.has_vanished(world, node) {
                continue;
            }
            for operation in self.turn(world, nth, bets, workload, &mut rng) {
                ask(world, node, operation);
            }
        }
    }

    /// Returns the next operations of the `nth` player.
    fn turn(
        &mut self,
        world: &World,
        nth: usize,
        bets: &Bets,
        workload: &Workload,
        rng: &mut Rng,
    ) -> Vec<Operation> {
        let node = self.nodes[nth];
        let me = world.address(node).peer;
        let Some(state) = world.state_seen_by(node) else { return Vec::new() };
        let Some(account) = state.account(&me) else { return Vec::new() };
        let wanted = usize::from(workload.tables);
        let hosts = (nth..wanted).step_by(self.nodes.len()).count();
        let usable = state.tables().filter(|(_, entry)| is_usable(&entry.table, me)).count();
        if usize::from(account.tables) < hosts && usable < wanted {
            return vec![open(account.balance, workload.varied, self.nodes.len() / wanted, rng)];
        }
        let Some((id, table)) = table_of(state, me, nth, wanted) else { return Vec::new() };
        let player = craps::Player(me.0);
        let Phase::Betting { .. } = table.phase() else { return Vec::new() };
        let round = table.round();
        if table.is_paused() {
            // Its owner may never resume.
            let leaves = table.owner() != player && rng.below(20) == 0;
            return Vec::from_iter(leaves.then_some(Operation::Stand { table: id }));
        }
        if !is_seated(table, me) {
            let mut operations = vec![Operation::Sit { table: id }];
            if table.shooter().is_none() {
                // The host sits down first, and so knows that it will have the dice.
                if table.owner() == player {
                    operations.extend(throw(id, table, player, rng));
                } else if rng.below(100) > 0 {
                    operations.clear();
                }
            }
            return operations;
        }
        let is_new_round = self.acted.insert(node, (id, round)) != Some((id, round));
        let is_shooter = table.shooter() == Some(player);
        let mut operations = Vec::new();
        if is_new_round && rng.below(table.seats().len() as u64) < BETTORS {
            let count = if workload.varied { 1 + rng.below(3) } else { 1 };
            let bet = |_| bets.at(id, table, player, workload.varied, rng);
            operations.extend((0..count).filter_map(bet));
        }
        // At a hosted table, an early roll waits for players without bets too.
        let is_awaited = is_new_round && table.is_hosted() && table.seats().len() <= READY_SEATS;
        if is_shooter {
            operations.extend(throw(id, table, player, rng));
        } else if is_awaited || !operations.is_empty() && rng.below(2) == 0 {
            operations.push(Operation::Ready { table: id, round });
        }
        operations
    }
}

/// Returns the operation that opens a table for about `guests` players.
pub(super) fn open(balance: Chips, varied: bool, guests: usize, rng: &mut Rng) -> Operation {
    let seats = u16::try_from(guests + 1).unwrap_or(u16::MAX).min(Rules::MAX_SEATS);
    let mut rules = if varied { house::draw(rng) } else { house::quick() };
    if !varied {
        rules.max_seats = rules.max_seats.max(seats);
    }
    // A small bank soon refuses bets that it cannot cover.
    let share = if varied { pick(&[4, 4, 4, 100], rng) } else { 4 };
    let name = Text::new("craps").expect("a short name");
    Operation::OpenTable { name, rules, bank: Chips(1 + balance.0 / share) }
}

/// Returns the table at which the `nth` player sits or should sit.
fn table_of(state: &State, me: PeerId, nth: usize, wanted: usize) -> Option<(TableId, &Table)> {
    let tables = || state.tables().map(|(id, entry)| (id, &entry.table));
    let has_room =
        |(_, table): &(TableId, &Table)| table.seats().len() < usize::from(table.rules().max_seats);
    let usable = || tables().filter(|(_, table)| is_usable(table, me));
    tables()
        .find(|(_, table)| is_seated(table, me))
        .or_else(|| usable().filter(has_room).find(|(_, table)| table.owner().0 == me.0))
        .or_else(|| usable().nth(nth % wanted.max(1)).filter(has_room))
}

/// Whether the owner lets a player sit down and bet.
fn is_usable(table: &Table, me: PeerId) -> bool {
    !table.is_closing() && !table.is_paused() && !table.is_removed(craps::Player(me.0))
}

fn is_seated(table: &Table, me: PeerId) -> bool {
    table.seats().iter().any(|seat| seat.player.0 == me.0 && !seat.leaving)
}

/// Returns the shooter's roll, after a line bet if one is needed.
fn throw(id: TableId, table: &Table, me: craps::Player, rng: &mut Rng) -> Vec<Operation> {
    let round = table.round();
    let is_line = |(of, bet, _): (_, Bet, _)| of == me && matches!(bet, Bet::Pass | Bet::DontPass);
    let mut operations = Vec::new();
    if table.point().is_none() && !table.bets().any(is_line) {
        let is_dark = !table.rules().crapless && rng.below(3) == 0;
        let bet = if is_dark { Bet::DontPass } else { Bet::Pass };
        operations.push(Operation::Bet { table: id, round, bet, amount: Chips(10) });
    }
    operations.push(Operation::Roll { table: id, round });
    operations
}
