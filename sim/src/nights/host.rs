//! The host's program: it opens a night as `bitcraps host` does, and then executes the steps of the
//! real [`NightHost`].

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_protocol::chain::game::{Game, GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{Operation, TableAction, TableEntry, TableId, rules};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Chips, Round, Rules};
use bitcraps_protocol::event::{Command as NodeCommand, CommandId, Notice};
use bitcraps_protocol::night::director::Settings;
use bitcraps_protocol::night::host::{
    Command, Fetched, Finished, Input, Link, Setup, Shown, Sight, Step,
};
use bitcraps_protocol::night::{NightHost, NightId, Record, fair_rules};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::receipt::{BuildReceiptError, Receipt};
use bitcraps_protocol::simulation::Simulation;
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;

use super::link;
use super::plan::Plan;
use crate::world::{NodeKind, World};

const BANK: Chips = Chips(1_000_000);
/// The time after which a machine that awaits an answer counts as blocked.
const BLOCKED_AFTER: Duration = Duration::from_secs(2);

/// One run of the program, from its start to its stop.
#[derive(Default)]
pub(super) struct Host {
    /// The night after the latest step.
    pub(super) shown: Option<Shown>,
    /// The machine's latest record of each night.
    pub(super) published: SortedMap<NightId, Record>,
    /// The time at which the machine started.
    pub(super) began_at: Option<Time>,
    /// The host's commands that have no reply yet.
    pub(super) commands: SortedMap<u64, Command>,
    /// The inputs that the machine has yet to get.
    pub(super) inputs: VecDeque<Input>,
    /// The life of the process beside which it runs.
    pub(super) life: u32,
    node: usize,
    machine: Option<NightHost>,
    /// The number of the night that is being opened.
    opening: Option<u32>,
    /// The transactions of the start or of the machine's step, and whether one was refused.
    awaited: Option<(Vec<CommandId>, bool)>,
    /// The transactions of the host's own operations.
    own: Vec<CommandId>,
    last_command: u64,
    /// The node's height and links at the latest input, and the game with its table.
    seen: (u64, Vec<usize>),
    entries: Option<(Game, Option<TableEntry>)>,
    idle_at: Time,
}

/// The node cannot supply a receipt yet.
pub(super) struct Busy;

impl Host {
    /// Starts a program that opens the night of this `number`, unless that has begun.
    pub(super) fn new(world: &World, node: usize, number: u32) -> Self {
        Self { opening: Some(number), node, life: world.nodes[node].life, ..Self::default() }
    }

    /// Follows the transactions, and opens a night. Returns whether the machine can run.
    pub(super) fn prepare(&mut self, world: &mut World, plan: &Plan) -> bool {
        let outputs = std::mem::take(&mut world.program(self.node).notices);
        let Some(node) = world.node(self.node) else { return false };
        self.own.retain(|id| node.is_waiting(id));
        if let Some((ids, is_refused)) = &mut self.awaited {
            *is_refused |= outputs.iter().any(|output| {
                matches!(output, Notice::Failed { id, .. } | Notice::InDoubt { id, .. } if ids.contains(id))
            });
            ids.retain(|id| node.is_waiting(id));
        }
        if let Some((_, is_refused)) = self.awaited.take_if(|(ids, _)| ids.is_empty())
            && self.opening.is_none()
        {
            let finished = if is_refused { Finished::Refused } else { Finished::Done };
            self.inputs.push_back(Input::Finished(finished));
        }
        if let Some(number) = self.opening
            && self.awaited.is_none()
            && is_current(world, node)
        {
            if let Some(operation) = open_night(node, plan, number) {
                self.awaited = Some((submit(world, self.node, [operation]), false));
            } else {
                self.opening = None;
                self.inputs
                    .extend(self.machine.is_some().then_some(Input::Finished(Finished::Done)));
            }
        }
        self.machine.is_some() || self.opening.is_none()
    }

    /// Starts the machine from the content of the file `nights`.
    pub(super) fn begin(&mut self, world: &mut World, plan: &Plan) {
        let Some(sight) = self.sight(world) else { return };
        let stored = world.program(self.node).files.director.as_deref();
        let parse = |json| serde_json::from_str(json).expect("a director reads its own state");
        let mut options = Settings::default();
        options.tournament = Some(plan.come_outs);
        let setup =
            Setup { stored: stored.map(parse).unwrap_or_default(), options, ..Setup::default() };
        self.machine = Some(NightHost::new(setup, world.now, &sight));
        (self.began_at, self.idle_at) = (Some(world.now), world.now);
    }

    /// Queues a command.
    pub(super) fn command(&mut self, command: Command) {
        self.last_command += 1;
        self.commands.insert(self.last_command, command.clone());
        self.inputs.push_back(Input::Command(self.last_command, command));
    }

    /// Takes the inputs that are due. The answers to their steps wait for the next call.
    pub(super) fn take_inputs(&mut self, world: &World) -> VecDeque<Input> {
        let (Some(node), Some(machine)) = (world.node(self.node), &self.machine) else {
            return VecDeque::new();
        };
        if machine.is_idle() {
            self.idle_at = world.now;
        }
        let height = node.header().height.0;
        let links = Vec::from_iter(world.linked_with(self.node));
        let mut has_changed = self.seen.1 != links;
        let has_block = self.seen.0 != height;
        if has_block {
            let game = node.state().game(&node.address().peer);
            let entries = game.map(|game| (game.clone(), node.state().table(game.table).cloned()));
            has_changed |= self.entries != entries;
            self.entries = entries;
        }
        self.seen = (height, links);
        if has_changed {
            self.inputs.push_back(Input::Changed);
        } else if has_block || machine.deadline().is_some_and(|at| at <= world.now) {
            self.inputs.push_back(Input::Tick);
        }
        std::mem::take(&mut self.inputs)
    }

    /// Gives the machine an input.
    pub(super) fn handle(&mut self, world: &World, input: Input) {
        let Some(sight) = self.sight(world) else { return };
        self.machine.as_mut().expect("it has begun").handle(world.now, &sight, input);
    }

    /// Executes the machine's steps up to one that is left to the game.
    pub(super) fn poll(&mut self, world: &mut World, plan: &Plan) -> Option<Step> {
        loop {
            let node = world.node(self.node)?;
            let step = self.machine.as_mut()?.poll()?;
            let operations = match &step {
                Step::FetchRoll(table, round) => {
                    let _hooks =
                        Simulation { flaws: world.simulation().flaws, ..Simulation::default() }
                            .enter();
                    let fetched = Fetched::of(node.rolls().material(*table, *round));
                    self.inputs.push_back(Input::Roll(fetched));
                    continue;
                }
                // Nobody gets chips from outside the game.
                Step::ReadLedgers(_, players) => {
                    let ledgers = players.iter().map(|player| (*player, Vec::new()));
                    self.inputs.push_back(Input::Ledgers(ledgers.collect()));
                    continue;
                }
                Step::BeginNight(_) => {
                    self.opening = Some(node.state().game(&node.address().peer)?.night + 1);
                    return Some(step);
                }
                Step::Submit(operations) => operations.clone(),
                Step::RenewLink { needs_approval } => vec![invitation(plan, *needs_approval)],
                Step::Store(_)
                | Step::Publish(_)
                | Step::Show(_)
                | Step::Tell(_)
                | Step::Reply(..) => {
                    return Some(step);
                }
            };
            let ids = submit(world, self.node, operations);
            let is_refused = ids.is_empty();
            self.awaited = Some((ids, is_refused));
            return Some(step);
        }
    }

    /// Submits an operation of the host's own, beside those of the machine.
    pub(super) fn operate(&mut self, world: &mut World, operation: Operation) {
        self.own.extend(submit(world, self.node, [operation]));
    }

    /// Whether none of the host's commands and operations is under way.
    pub(super) fn is_free(&self) -> bool {
        self.commands.is_empty() && self.own.is_empty()
    }

    /// Whether the program takes no steps, because it waits for its node.
    pub(super) fn is_blocked(&self, now: Time) -> bool {
        self.machine.is_none() || now > self.idle_at + BLOCKED_AFTER
    }

    /// Returns what the machine sees, unless the node has stopped.
    fn sight(&self, world: &World) -> Option<Sight> {
        let node = world.node(self.node)?;
        let unix_ms = world.nodes[self.node].clock.unix_ms(world.now);
        let mut sight =
            node.night_sight(node.address().peer, unix_ms).expect("the night has begun");
        let links = world.linked_with(self.node).map(|other| {
            let is_page = world.run_config.node_kind(other) == NodeKind::Light;
            (world.address(other).peer, Link { is_page, heartbeat_age: None })
        });
        sight.links = links.collect();
        sight.has_pending = self.awaited.is_some() || !self.own.is_empty();
        Some(sight)
    }
}

/// Returns a roll's receipt from a full node's own blocks; `None` if they lack it.
pub(super) fn fetch_receipt(
    node: &Node,
    table: TableId,
    round: u64,
) -> Result<Option<Receipt>, Busy> {
    match node.rolls().material(table, Round(round)) {
        Ok(material) => Ok(Some(material.receipt(None).expect("the chain proves its coins"))),
        Err(BuildReceiptError::Unknown) => Ok(None),
        Err(_) => Err(Busy),
    }
}

/// Whether the host's node has caught up, and can roll dice.
fn is_current(world: &World, node: &Node) -> bool {
    let others = (0..world.run_config.nodes.into()).filter_map(|index| world.node(index));
    let is_behind =
        others.map(|other| other.header().height.0).any(|tip| tip > node.header().height.0 + 2);
    let has_dice = node.state().rules() == rules::NEWEST && node.state().meta().dice_key.is_some();
    has_dice && !is_behind && !node.awaits_lost_blocks()
}

/// Returns the next operation towards the lobby of night `number`; `None` once that has begun.
fn open_night(node: &Node, plan: &Plan, number: u32) -> Option<Operation> {
    let (state, own) = (node.state(), node.address().peer);
    let game = state.game(&own);
    if let Some(game) = game.filter(|game| game.night >= number) {
        return game.invitation.is_none().then(|| invitation(plan, false));
    }
    Some(match state.tables().find(|(_, entry)| entry.owner == own) {
        None => {
            let rules = Rules { window_ms: 8_000, shooter_ms: 15_000, ..Rules::default() };
            let rules = fair_rules(rules, plan.buy_in);
            Operation::OpenTable { name: Text::default(), rules, bank: BANK }
        }
        Some((table, _)) if game.is_some_and(|game| game.table == table) => {
            Operation::CloseTable { table }
        }
        Some((table, entry)) if !entry.table.is_paused() => {
            Operation::Manage { table, action: TableAction::Pause { paused: true } }
        }
        Some((table, _)) => GameOperation::StartNight { table, buy_in: Chips(plan.buy_in) }.into(),
    })
}

fn submit(
    world: &mut World,
    node: usize,
    operations: impl IntoIterator<Item = Operation>,
) -> Vec<CommandId> {
    let commands = operations.into_iter().map(NodeCommand::Operate);
    commands.filter_map(|command| world.begin_command(node, command)?.ok()).collect()
}

fn invitation(plan: &Plan, needs_approval: bool) -> Operation {
    let (key, buy_in, expires) = (link().peer(), Chips(plan.buy_in), BlockTime(u64::MAX));
    GameOperation::Invite(InvitationTerms { key, buy_in, places: 32, expires, needs_approval })
        .into()
}
