//! A guest's program: it plays from what its own node proves, and executes the steps of the real
//! [`NightGuest`].

use std::time::Duration;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::game::{Claim, Game, GameOperation};
use bitcraps_protocol::chain::{Operation, StateEntry, StateKey, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Bet, Chips, Number, Phase, Player, Round, Table};
use bitcraps_protocol::event::{Command, CommandId, Notice};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::{Proven, Query, Unavailable};
use bitcraps_protocol::light::{QueryError, RequestId};
use bitcraps_protocol::night::{
    ChainNight, Dossier, GuestInput, GuestSetup, GuestStep, NightGuest, NightId, Report,
};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Simulation;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::List;

use super::draw::{one_in, pick};
use super::host::{Busy, fetch_receipt};
use super::link;
use crate::process::Process;
use crate::world::World;

/// Bets with their amounts.
type Bets = Vec<(Bet, u64)>;

/// The time after which a player gives up on an operation.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(20);
/// The time after which a shooter no longer waits for the others.
const READY_TIMEOUT: Duration = Duration::from_secs(9);
/// The longest time for which a guest reads before the first stake. The director waits longer.
const MAX_READING_MS: u64 = 40_000;
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// One run of the program, from its start to a reload.
pub(super) struct Guest {
    pub(super) nights: NightGuest,
    /// The flaws of `nights`. Enter them to give it an input.
    pub(super) simulation: Simulation,
    /// The scores and the verdict of each tournament, as they were last shown.
    pub(super) reports: SortedMap<NightId, Report>,
    /// The life of the process beside which it runs.
    pub(super) life: u32,
    machine: usize,
    host: PeerId,
    view: View,
    /// The night and the records that the machine was given last.
    night: Option<ChainNight>,
    dossiers: Vec<Dossier>,
    /// The rolls for which the light node has asked.
    requests: Vec<(RequestId, TableId, Round)>,
    pending: Option<Pending>,
    /// The bets that are yet to be made in a round, and the time at which it was first seen.
    turn: Option<(Round, Time, Bets)>,
    next_move: Time,
    /// The time that the guest takes to read before the night's first roll.
    reading_time: Duration,
    rng: Rng,
}

/// The proved state that a guest has.
#[derive(Default)]
struct View {
    height: Height,
    game: Option<Game>,
    /// The game's table, once it is known. The inner `None` is a closed one.
    table: Option<(TableId, Option<Table>)>,
    balance: u64,
}

/// An operation whose result the view does not show yet.
struct Pending {
    id: CommandId,
    done_at: Option<Height>,
    deadline: Time,
}

impl Guest {
    pub(super) fn new(world: &mut World, machine: usize, host: PeerId, rng: Rng) -> Self {
        let (flaws, life) = (world.simulation().flaws, world.nodes[machine].life);
        let rolls = &world.program(machine).files.rolls;
        let mut reading = rng.fork("reading");
        let is_slow = one_in(&mut reading, 12);
        Self {
            reading_time: if is_slow {
                Duration::from_millis(reading.below(MAX_READING_MS))
            } else {
                Duration::ZERO
            },
            nights: NightGuest::new(GuestSetup { keeps_receipts: true, rolls }),
            simulation: Simulation { flaws, ..Simulation::default() },
            reports: SortedMap::new(),
            life,
            machine,
            host,
            view: View::default(),
            night: None,
            dossiers: Vec::new(),
            requests: Vec::new(),
            pending: None,
            turn: None,
            next_move: Time::ZERO,
            rng,
        }
    }

    /// Reads the node, checks the scores, and makes a move. Only a guest who `joins` uses the link.
    pub(super) fn step(&mut self, world: &mut World, is_online: bool, joins: bool) {
        let height = self.view.height;
        self.read_state(world);
        self.read_outputs(world);
        self.feed(world, self.view.height != height);
        self.execute(world);
        if is_online && self.pending.is_none() && world.now >= self.next_move {
            self.next_move = world.now + Duration::from_millis(self.rng.below(600));
            if let Some(operation) = self.choose(world, joins) {
                self.submit(world, operation);
            }
        }
    }

    /// Whether the guest has seen the first come-out, and has yet to act on it.
    pub(super) fn is_reading(&self, now: Time) -> bool {
        let turn = self.turn.as_ref();
        turn.is_some_and(|(round, since, _)| round.0 == 1 && now < *since + self.reading_time)
    }

    fn read_state(&mut self, world: &mut World) {
        let (host, own) = (self.host, world.address(self.machine).peer);
        let view = &mut self.view;
        let is_push = |notice: &mut Notice| matches!(notice, Notice::Pushed { .. });
        for notice in world.program(self.machine).notices.extract_if(.., is_push) {
            if let Notice::Pushed { query, proven } = notice {
                view.update(query, proven);
            }
        }
        world.call(self.machine, |process, now| match process {
            Process::Honest(node) if node.header().height == view.height => {}
            Process::Honest(node) => {
                let (state, game) = (node.state(), node.state().game(&host));
                let table = |id| (id, state.table(id).map(|entry| entry.table.clone()));
                *view = View {
                    height: node.header().height,
                    game: game.cloned(),
                    table: game.map(|game| table(game.table)),
                    balance: state.account(&own).unwrap_or_default().balance.0,
                };
            }
            Process::Light(node) => {
                let table = view.game.as_ref().map(|game| game.table);
                view.table.take_if(|(id, _)| Some(*id) != table);
                let keys = [StateKey::Game(host), StateKey::Account(own)];
                let keys = keys.into_iter().chain(table.map(StateKey::Table)).collect();
                node.subscribe(now, List::new(keys).expect("three keys fit"), None);
            }
            Process::Hostile(_) | Process::Relay(_) => unreachable!("a guest is an honest player"),
        });
    }

    fn read_outputs(&mut self, world: &mut World) {
        let _hooks = self.simulation.enter();
        for output in std::mem::take(&mut world.program(self.machine).notices) {
            match output {
                Notice::Answered { request: asked, result: answer } => {
                    let request = self.requests.extract_if(.., |(id, ..)| *id == asked).next();
                    let Some((_, table, round)) = request else { continue };
                    let input = match &answer {
                        Ok(Proven::Receipt(receipt, _)) => GuestInput::Receipt(receipt),
                        Err(QueryError::Unavailable(Unavailable::Unknown)) => {
                            GuestInput::NoRoll(table, round)
                        }
                        Ok(_) | Err(_) => GuestInput::Unavailable(table, round),
                    };
                    self.nights.handle(world.now, input);
                }
                Notice::Done { id, height, .. } => {
                    if let Some(pending) = self.pending.as_mut().filter(|own| own.id == id) {
                        pending.done_at = Some(height);
                    }
                }
                Notice::Failed { id, .. } | Notice::InDoubt { id, .. } => {
                    self.pending.take_if(|pending| pending.id == id);
                }
                _ => {}
            }
        }
        self.pending.take_if(|pending| {
            let is_shown = pending.done_at.is_some_and(|height| height <= self.view.height);
            is_shown || world.now >= pending.deadline
        });
    }

    /// Tells the machine what the node has learnt.
    fn feed(&mut self, world: &World, has_block: bool) {
        let _hooks = self.simulation.enter();
        let (Some(game), Some((id, table))) = (&self.view.game, &self.view.table) else { return };
        let (host, now) = (self.host, world.now);
        let night = NightId { host, started: game.started };
        let night = ChainNight { id: night, table: *id, is_open: table.is_some() };
        if self.night.replace(night) != Some(night) {
            self.dossiers.clear();
            self.turn = None;
            self.nights.handle(now, GuestInput::Nights(&[night]));
        }
        if has_block {
            self.nights.handle(now, GuestInput::Block);
        }
        if let Some(table) = table {
            self.nights.handle(now, GuestInput::Round(*id, table.round()));
        }
        if !world.dossiers(self.machine).eq(&self.dossiers) {
            self.dossiers = world.dossiers(self.machine).cloned().collect();
            self.dossiers.iter().for_each(|own| self.nights.handle(now, GuestInput::Records(own)));
        }
        if self.nights.deadline().is_some_and(|at| at <= now) {
            self.nights.handle(now, GuestInput::Tick);
        }
    }

    fn execute(&mut self, world: &mut World) {
        while let Some(step) = self.nights.poll() {
            match step {
                GuestStep::Follow(night) => world.follow_night(self.machine, night),
                GuestStep::FetchRoll(table, round) => self.fetch(world, table, round),
                // The world stores the node's own.
                GuestStep::StoreRecords => {}
                GuestStep::StoreRolls => {
                    world.program(self.machine).files.rolls = self.nights.encode_rolls()
                }
                GuestStep::Show => {
                    let reports =
                        self.nights.nights().filter_map(|id| Some((id, self.nights.report(id)?)));
                    self.reports = reports.collect();
                }
            }
        }
    }

    fn fetch(&mut self, world: &mut World, table: TableId, round: Round) {
        let _hooks = self.simulation.enter();
        let fetched = match world.node(self.machine) {
            Some(node) => fetch_receipt(node, table, round.0),
            None => {
                match world.query(self.machine, Query::Receipt { table, round, player: None }) {
                    Some(request) => return self.requests.push((request, table, round)),
                    None => Err(Busy),
                }
            }
        };
        let input = match &fetched {
            Ok(Some(receipt)) => GuestInput::Receipt(receipt),
            Ok(None) => GuestInput::NoRoll(table, round),
            Err(Busy) => GuestInput::Unavailable(table, round),
        };
        self.nights.handle(world.now, input);
    }

    fn choose(&mut self, world: &World, joins: bool) -> Option<Operation> {
        let (host, own) = (self.host, world.address(self.machine).peer);
        let game = self.view.game.as_ref()?;
        if joins && game.members.get(&own).is_none_or(|member| member.is_guest) {
            let is_waiting = game.invitation.as_ref()?.waiting.contains(&own);
            let claim = || Claim::sign(&link(), world.genesis().network(), host, own);
            return (!is_waiting).then(|| GameOperation::Claim(claim()).into());
        }
        let (id, Some(table)) = self.view.table.as_ref()? else { return None };
        let (id, round, player) = (*id, table.round(), Player(own.0));
        let seat = table.seats().iter().find(|seat| seat.player == player && !seat.leaving);
        let Some(seat) = seat.filter(|_| !table.is_away(player)) else {
            self.next_move = world.now + RETRY_DELAY;
            let may_sit = !table.is_removed(player) && !table.is_closing();
            return may_sit.then_some(Operation::Sit { table: id });
        };
        if table.is_paused() || !matches!(table.phase(), Phase::Betting { .. }) {
            return None;
        }
        let report = self.reports.get(&NightId { host, started: game.started });
        let stake = report.map_or(game.buy_in.0 / 50, |report| report.tournament.stake());
        let most = self.view.balance.min(table.rules().limits.line.max.0);
        self.turn.take_if(|(seen, ..)| *seen != round);
        let (_, since, bets) = self.turn.get_or_insert_with(|| {
            (round, world.now, draw_bets(table.point().is_some(), stake, most, &mut self.rng))
        });
        let bet = |bet, amount: u64| Operation::Bet {
            table: id,
            round,
            bet,
            amount: Chips(amount.min(most)),
        };
        if round.0 == 1 && world.now < *since + self.reading_time {
            return None;
        }
        if let Some((kind, amount)) = bets.pop() {
            return Some(bet(kind, amount));
        }
        if table.shooter() != Some(player) {
            return (!seat.ready).then_some(Operation::Ready { table: id, round });
        }
        let has_line = table
            .bets()
            .any(|(owner, bet, _)| owner == player && matches!(bet, Bet::Pass | Bet::DontPass));
        if table.point().is_none() && !has_line {
            let pass_dice = Operation::PassDice { table: id, round };
            return Some(if most > 0 { bet(Bet::Pass, stake) } else { pass_dice });
        }
        let waits = table.waiting_for().any(|other| other != player);
        let is_due = !waits || world.now >= *since + READY_TIMEOUT;
        is_due.then_some(Operation::Roll { table: id, round })
    }

    fn submit(&mut self, world: &mut World, operation: Operation) {
        if let Some(Ok(id)) = world.begin_command(self.machine, Command::Operate(operation)) {
            let deadline = world.now + OPERATION_TIMEOUT;
            self.pending = Some(Pending { id, done_at: None, deadline });
        }
    }
}

impl View {
    fn update(&mut self, query: Query, proven: Proven) {
        let (Query::Entry(key), Proven::Entry(header, entry)) = (query, proven) else { return };
        self.height = header.height;
        match (key, entry.map(|entry| *entry)) {
            (_, Some(StateEntry::Game(game))) => self.game = Some(*game),
            (_, Some(StateEntry::Account(account))) => self.balance = account.balance.0,
            (StateKey::Table(id), Some(StateEntry::Table(entry))) => {
                self.table = Some((id, Some(entry.table)));
            }
            (StateKey::Table(id), None) => self.table = Some((id, None)),
            _ => {}
        }
    }
}

/// Draws a player's bets for one roll: mostly the stake, and else what the scores must correct.
fn draw_bets(has_point: bool, stake: u64, most: u64, rng: &mut Rng) -> Vec<(Bet, u64)> {
    let mut bets = match rng.below(12) {
        _ if has_point => Vec::new(),
        0..4 => vec![(Bet::Pass, stake)],
        4..7 => vec![(Bet::DontPass, stake)],
        7 | 8 => vec![(Bet::Pass, stake), (Bet::DontPass, 1 + rng.below(stake.max(1)))],
        9 => vec![(Bet::Pass, 1 + rng.below(stake.max(1)))],
        10 => vec![(pick(rng, &[Bet::Pass, Bet::DontPass]), most)],
        _ => Vec::new(),
    };
    if one_in(rng, 5) {
        let others = [Bet::PassOdds, Bet::Field, Bet::AnySeven, Bet::Come, Bet::Place(Number::Six)];
        bets.push((pick(rng, &others), pick(rng, &[stake, 6, 30, most])));
    }
    bets
}
