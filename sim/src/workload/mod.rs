//! Simulated honest players. Casual ones open tables, take seats, make bets of all kinds, roll, leave,
//! transfer chips, and try to spend more than they have. [`Workload`] can add regulars, who keep the
//! dice rolling, operations at the limits of the rules, and a crowd of accounts. Under rules 3,
//! players also host and join games, use a table owner's tools, and vanish from tables.

mod bets;
mod bystanders;
mod crowd;
mod edges;
pub(crate) mod games;
mod hosting;
mod house;
mod key_pause;
mod load;
mod newcomers;
pub mod owners;
mod regulars;
mod rush;
pub(crate) mod strategies;

use std::time::Duration;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Operation, TableEntry, TableId, rules};
use bitcraps_protocol::chat::{Room, Words};
use bitcraps_protocol::craps::{self, Bet, Chips, Phase, Round, Rules, Table};
use bitcraps_protocol::event::Command;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::Text;

use crate::adversary::{self, Strategy};
use crate::checks::{Check, Violation};
use crate::config::{RunConfig, Scaled, Workload};
use crate::world::World;
use bets::Bets;
use crowd::Crowd;
pub use crowd::MAX_CROWD;
use hosting::Absences;
pub(crate) use house::quick as quick_rules;
use key_pause::KeyPause;
use load::Load;
pub(crate) use newcomers::NEWCOMER_CHIPS;
use newcomers::Newcomers;
use regulars::Regulars;

/// Simulated time without a roll after which a run stops waiting for [`Workload::rolls`].
const ROLL_TIMEOUT: Duration = Duration::from_secs(1_800);

/// Simulated time after which a run stops waiting for its [`Workload::crowd`].
const CROWD_TIMEOUT: Duration = Duration::from_secs(60);

/// Simulated time between two checks of whether the workload is complete.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Largest number of full nodes among which regulars start at once.
const SMALL_NODES: usize = 64;

/// Their delay in larger networks. Until nodes have announced their neighbours, every node relays
/// every vote, which takes n³ frames.
const WARM_UP_US: u64 = 1_000_000;

/// Time between two checks of whether waiting players can roll.
const DICE_POLL_US: u64 = 100_000;

/// Mean time between two turns of the player who fills small blocks.
const RUSH_MS: u64 = 500;

/// The players of all nodes.
#[derive(Debug, Default)]
pub struct Player {
    workload: Option<Workload>,
    rng: Option<Rng>,
    bets: Bets,
    regulars: Option<Regulars>,
    crowd: Crowd,
    load: Load,
    absences: Absences,
    key_pause: KeyPause,
    /// Set if the genesis could not fund the players.
    newcomers: Option<Newcomers>,
    /// The strategies for which play goes on after the rolls are made.
    awaited: Vec<&'static Strategy>,
    asked: u32,
}

/// Kinds of operations.
#[derive(Clone, Copy, Debug)]
enum Kind {
    Transfer,
    Bet,
    Roll,
    Seat,
    Overspend,
}

const KINDS: [Kind; 5] = [Kind::Transfer, Kind::Bet, Kind::Roll, Kind::Seat, Kind::Overspend];

impl Player {
    /// Creates the players of a network.
    pub(crate) fn new(config: &RunConfig, rng: &Rng) -> Self {
        Self {
            workload: Some(config.workload),
            rng: Some(rng.fork("workload")),
            bets: Bets::new(),
            newcomers: config.exceeds_genesis().then(Newcomers::default),
            ..Self::default()
        }
    }

    /// Lets a random player act. Returns the time until the next action, in microseconds.
    pub(crate) fn play(&mut self, world: &mut World) -> u64 {
        let (Some(workload), Some(rng)) = (self.workload, &mut self.rng) else { return u64::MAX };
        let wait = 1 + rng.below(2 * workload.every_ms.max(1) * 1_000);
        if workload.operations > 0 && self.asked >= workload.operations {
            return wait;
        }
        let awaits_rolls = world.run_config.awaits_rolls();
        let is_large = world.run_config.full_node_count() > SMALL_NODES;
        if is_large && awaits_rolls && world.now.as_micros() < WARM_UP_US {
            return WARM_UP_US - world.now.as_micros();
        }
        let has_regulars = workload.regulars || awaits_rolls;
        if let Some(newcomers) = self.newcomers.as_mut().filter(|_| has_regulars) {
            let regulars = self.regulars.get_or_insert_with(|| Regulars::new(world));
            regulars.nodes().iter().for_each(|node| newcomers.fund(world, *node));
        }
        let only_awaits_dice = !self.awaited.is_empty() && !world.run_config.awaits_strategies;
        if self.key_pause.applies(world) || only_awaits_dice && world.awaited_key().is_some() {
            return DICE_POLL_US;
        }
        let node = rng.below(world.run_config.member_count() as u64) as usize;
        // The same numbers are drawn whether or not the node is up, so that the actions of others
        // stay the same when a crash is removed from a run.
        let mut rng = rng.fork(&self.asked.to_string());
        self.asked += 1;
        if world.is_in_tournament() {
            bystanders::play(world, node, &mut rng);
            return wait;
        }
        let node = match &mut self.newcomers {
            Some(newcomers) => newcomers.assign_turn(world, node, &mut rng.fork("newcomers")),
            None => node,
        };
        if workload.crowd > 0 {
            let payer = (0..world.nodes.len()).find(|node| !world.roles.is_faulty(*node));
            self.crowd.grow(world, payer.unwrap_or(0), workload.crowd);
            // The others act less often, which keeps the run short.
            if rng.fork("crowd").below(8) > 0 {
                return wait;
            }
        }
        self.load.play(world);
        if world.run_config.is_scaled(Scaled::BlockWork)
            && rng.fork("rush").below(RUSH_MS) < workload.every_ms
        {
            rush::play(world);
        }
        // Among many nodes, busy tables make the views expensive that most strategies wait for.
        let needs_rolls = self.awaited.is_empty() || self.awaited.iter().any(|it| it.needs_rolls());
        if has_regulars && (needs_rolls || !is_large) {
            let regulars = self.regulars.get_or_insert_with(|| Regulars::new(world));
            regulars.play(world, &self.bets, &self.absences, &workload, &rng);
        }
        if world.state_seen_by(node).is_none() {
            return wait;
        }
        if world.roles.byzantine.contains(&node) {
            adversary::play(world, node, &mut rng);
            return wait;
        }
        if self.absences.has_vanished(world, node) || load::occupies(world, node) {
            return wait;
        }
        let hosts = workload.varied && rng.fork("hosts").below(4) == 0;
        if hosts && hosting::play(world, node, &mut self.absences, &mut rng.fork("hosting")) {
            return wait;
        }
        if world.run_config.private && rng.fork("keys").below(12) == 0 {
            change_keys(world, node, &mut rng);
            return wait;
        }
        let has_games = world.state_seen_by(node).is_some_and(|it| it.rules() >= rules::HOSTED);
        if has_games && rng.fork("games").below(4) == 0 {
            // Does not use up the turn, or short runs would often end before their first roll.
            games::play(world, node, &mut rng.fork("game"));
        }
        if workload.varied && rng.fork("chat").below(24) == 0 {
            chat(world, node, self.asked, &mut rng);
            return wait;
        }
        if workload.varied && rng.fork("edges").below(3) == 0 {
            let operations = edges::operations(world, node, &mut rng);
            operations.into_iter().flatten().for_each(|operation| ask(world, node, operation));
            return wait;
        }
        if has_regulars && rng.fork("casual").below(3) > 0 {
            return wait;
        }
        if workload.lively {
            self.act(world, node, &workload, &mut rng);
            return wait;
        }
        let Some(operation) = self.operation(world, node, &workload, &mut rng) else {
            return wait;
        };
        ask(world, node, operation);
        wait
    }

    /// Lets a lively player act, or a shooter throw the dice.
    fn act(&self, world: &mut World, node: usize, workload: &Workload, rng: &mut Rng) {
        if rng.below(3) == 0 {
            return throw(world, &self.absences, rng);
        }
        let is_player = !world.checks.validating().contains(&node);
        if is_player && rng.below(40) == 0 {
            world.leave(node);
            return world.count("player left the network");
        }
        let Some(state) = world.state_seen_by(node) else { return };
        let me = world.address(node).peer;
        if state.account(&me).is_none() {
            return;
        }
        let newcomer = world.nodes[..world.run_config.member_count()].iter().enumerate().find_map(
            |(other, it)| {
                let unknown = state.account(&it.keypair.peer()).is_none();
                unknown.then(|| world.address(other))
            },
        );
        if let Some(to) = newcomer.filter(|_| self.newcomers.is_none() && rng.below(4) == 0) {
            world.count("newcomer joined");
            return ask(world, node, Operation::Transfer { to, amount: NEWCOMER_CHIPS });
        }
        let own = state.tables().find(|(_, entry)| entry.owner == me).map(|(id, _)| id);
        let tables: Vec<_> = state.tables().collect();
        let sits = |table: &Table| table.seats().iter().any(|seat| seat.player.0 == me.0);
        let seated: Vec<_> = tables.iter().filter(|(_, entry)| sits(&entry.table)).collect();
        let operation = match rng.below(20) {
            0 => own.map(|table| Operation::Fund { table, amount: Chips(1 + rng.below(500)) }),
            1 => own.map(|table| Operation::Draw { table, amount: Chips(1 + rng.below(2_000)) }),
            2..12 if !seated.is_empty() => {
                let (id, entry) = seated[rng.below(seated.len() as u64) as usize];
                self.bets.at(*id, &entry.table, craps::Player(me.0), workload.varied, rng)
            }
            _ => self.operation(world, node, workload, rng),
        };
        if let Some(operation) = operation {
            ask(world, node, operation);
        }
    }

    fn operation(
        &self,
        world: &World,
        node: usize,
        workload: &Workload,
        rng: &mut Rng,
    ) -> Option<Operation> {
        let state = world.state_seen_by(node)?;
        let me = world.address(node).peer;
        let account = state.account(&me)?;
        let open = state.tables().count();
        if open < usize::from(workload.tables) && rng.below(2) == 0 {
            if workload.varied {
                return Some(regulars::open(account.balance, true, 0, rng));
            }
            let crapless = workload.lively && rng.below(3) == 0;
            let rules = Rules { crapless, ..house::quick() };
            let name = Text::new("craps").ok()?;
            let bank = Chips(1 + account.balance.0 / 4);
            return Some(Operation::OpenTable { name, rules, bank });
        }
        let to = world.address(rng.below(world.run_config.member_count() as u64) as usize);
        let kind = draw_kind(workload, rng);
        let choice = state.tables().nth(rng.below(open as u64) as usize);
        match (kind, choice) {
            (Kind::Overspend, _) => {
                Some(Operation::Transfer { to, amount: Chips(account.balance.0 + 1) })
            }
            (Kind::Transfer, _) | (_, None) => {
                Some(Operation::Transfer { to, amount: Chips(1 + rng.below(100)) })
            }
            (kind, Some((id, entry))) => {
                let table = &entry.table;
                let seated = table.seats().iter().any(|seat| seat.player.0 == me.0)
                    && !table.is_away(craps::Player(me.0));
                Some(at_table(kind, id, table, seated, entry.owner == me, &self.bets.all, rng))
            }
        }
    }
}

/// Adds regulars and varied rules to a drawn configuration.
pub(crate) fn draw(config: &mut RunConfig, rng: &mut Rng) {
    let workload = &mut config.workload;
    workload.varied = rng.below(4) > 0;
    // Each roll costs CPU time in proportion to the square of the number of validators.
    workload.regulars = config.nodes <= 7 && rng.below(3) == 0;
}

/// Continues a run until its rolls are made, its crowd is paid, its strategies have acted and its
/// scripts have ended.
pub(crate) fn complete(world: &mut World) -> Result<(), Violation> {
    let Workload { rolls: wanted, crowd, .. } = world.run_config.workload;
    let start = world.now;
    while !world.player.crowd.is_complete(crowd) && world.now - start < CROWD_TIMEOUT {
        world.run_until(world.now + POLL_INTERVAL)?;
    }
    let rolls = |world: &World| world.checks.tally.rolls.iter().sum::<u64>();
    let (mut made, mut since) = (rolls(world), world.now);
    while made < u64::from(wanted) {
        if world.now - since > ROLL_TIMEOUT {
            let message = format!(
                "only {made} of {wanted} rolls were made, and none in the last {} simulated seconds",
                ROLL_TIMEOUT.as_secs()
            );
            let at = world.now.as_micros();
            return Err(Violation { at, check: Check::Vacuous, node: None, message });
        }
        world.run_until(world.now + POLL_INTERVAL)?;
        if rolls(world) > made {
            (made, since) = (rolls(world), world.now);
        }
    }
    strategies::complete(world)?;
    crate::world::run_scripts(world)
}

fn pick<T: Copy>(items: &[T], rng: &mut Rng) -> T {
    items[rng.below(items.len() as u64) as usize]
}

/// Lets a validator propose a new network key, or approve one that is pending.
fn change_keys(world: &mut World, index: usize, rng: &mut Rng) {
    let private = world.node(index).and_then(|node| node.status().private);
    let command = match private.as_ref().and_then(|it| it.pending.first()) {
        Some(rotation) => Command::Endorse { rotation: rotation.id },
        None if rng.below(4) > 0 => return,
        None => {
            let with = world.nodes.iter().map(|it| it.keypair.peer()).collect();
            Command::Rotate { without: Vec::new(), with }
        }
    };
    world.submit(index, command);
}

/// Lets a player write at a random table, whether or not it sits there.
fn chat(world: &mut World, node: usize, number: u32, rng: &mut Rng) {
    let tables = world.state_seen_by(node).into_iter().flat_map(|state| state.tables());
    let tables: Vec<TableId> = tables.map(|(id, _)| id).collect();
    if let (false, Ok(words)) = (tables.is_empty(), Words::new(format!("line {number}"))) {
        world.submit(node, Command::Say { room: Room::Table(pick(&tables, rng)), words });
    }
}

fn ask(world: &mut World, node: usize, operation: Operation) {
    match world.submit(node, Command::Operate(operation)) {
        Some(Ok(_)) => world.count("operation accepted"),
        Some(Err(_)) => world.count("operation refused"),
        None => {}
    }
}

/// Lets the shooter of a random table throw the dice, after a line bet if one is needed, or let the
/// time run out.
fn throw(world: &mut World, absences: &Absences, rng: &mut Rng) {
    let nodes = world.run_config.member_count();
    let looks = rng.below(nodes as u64) as usize;
    let Some(state) = world.state_seen_by(looks) else { return };
    let waiting = |(id, entry): (TableId, &TableEntry)| {
        let table = &entry.table;
        let (Phase::Betting { .. }, Some(shooter)) = (table.phase(), table.shooter()) else {
            return None;
        };
        let has_line = |bet: &Bet| matches!(bet, Bet::Pass | Bet::DontPass);
        let has_line = table.bets().any(|(of, bet, _)| of == shooter && has_line(&bet));
        Some((id, table.round(), shooter, table.point().is_none() && !has_line))
    };
    let tables: Vec<_> = state.tables().filter_map(waiting).collect();
    let nth = rng.below(tables.len().max(1) as u64) as usize;
    let Some((table, round, shooter, needs_line)) = tables.get(nth).copied() else { return };
    let is_shooter = |node: &usize| world.address(*node).peer.0 == shooter.0;
    let Some(node) = (0..nodes).find(is_shooter) else { return };
    let is_missing = world.roles.byzantine.contains(&node) || absences.has_vanished(world, node);
    if is_missing || rng.below(8) == 0 {
        return world.count("shooter let the time pass");
    }
    if needs_line {
        let bet = if rng.below(3) == 0 { Bet::DontPass } else { Bet::Pass };
        ask(world, node, Operation::Bet { table, round, bet, amount: Chips(10) });
    }
    ask(world, node, Operation::Roll { table, round });
}

/// Chooses an operation at a table.
fn at_table(
    kind: Kind,
    id: TableId,
    table: &Table,
    seated: bool,
    owner: bool,
    bets: &[Bet],
    rng: &mut Rng,
) -> Operation {
    let round = table.round();
    // Occasionally, the previous round.
    let round = if rng.below(20) == 0 { Round(round.0.wrapping_sub(1)) } else { round };
    match kind {
        _ if !seated => Operation::Sit { table: id },
        Kind::Roll if matches!(table.phase(), Phase::Betting { .. }) && rng.below(3) > 0 => {
            Operation::Roll { table: id, round }
        }
        Kind::Roll => Operation::Ready { table: id, round },
        Kind::Seat if owner && rng.below(4) == 0 => Operation::CloseTable { table: id },
        Kind::Seat => Operation::Stand { table: id },
        Kind::Bet | Kind::Transfer | Kind::Overspend => {
            let bet = bets[rng.below(bets.len() as u64) as usize];
            if rng.below(8) == 0 {
                return Operation::TakeDown { table: id, round, bet, amount: None };
            }
            let amount = Chips(5 * (1 + rng.below(12)));
            Operation::Bet { table: id, round, bet, amount }
        }
    }
}

fn draw_kind(workload: &Workload, rng: &mut Rng) -> Kind {
    let total: u64 = workload.mix.iter().map(|share| u64::from(*share)).sum();
    let mut left = rng.below(total.max(1));
    for (kind, share) in KINDS.into_iter().zip(workload.mix) {
        match left.checked_sub(u64::from(share)) {
            Some(rest) => left = rest,
            None => return kind,
        }
    }
    Kind::Transfer
}

/// Returns the heights of all running nodes.
pub fn heights(world: &World) -> impl Iterator<Item = (usize, Height)> + '_ {
    let up = |node: &usize| world.node(*node).is_some();
    (0..world.nodes.len()).filter(up).map(|node| (node, world.nodes[node].height))
}
