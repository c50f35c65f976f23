//! The host's program: it opens the nights, and drives the real [`Director`] in the order in which
//! `bitcraps host` does.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bitcraps_protocol::chain::game::{GameOperation, InvitationTerms};
use bitcraps_protocol::chain::{Operation, TableAction, TableId, rules};
use bitcraps_protocol::craps::{Chips, Round, Rules};
use bitcraps_protocol::event::{Command, CommandId};
use bitcraps_protocol::identity::{Address, PeerId};
use bitcraps_protocol::night::director::{Action, Director, Linked, Presence, Scene, Settings};
use bitcraps_protocol::night::{Audit, Dossier, NightId, Record, Roll, fair_rules};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::receipt::{BuildReceiptError, Receipt};
use bitcraps_protocol::simulation::Flaws;
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;

use super::network::{HOST, Network, Process};
use super::plan::Plan;
use crate::workload::games::link;

const BANK: Chips = Chips(1_000_000);
/// The interval between steps while no block arrives.
const STEP_INTERVAL: Duration = Duration::from_secs(1);

/// One run of the program, from its start to a crash.
pub(super) struct Host {
    pub(super) director: Director,
    /// The records that the node has signed last.
    pub(super) published: Vec<Record>,
    /// The time of the first step.
    pub(super) began_at: Option<Time>,
    presence: Presence,
    /// The operations of the latest step. Those of one group are submitted together.
    queue: VecDeque<Vec<Operation>>,
    pending: Vec<CommandId>,
    next_step: Time,
    height: u64,
    flaws: Flaws,
}

/// The node cannot supply a receipt yet.
pub(super) struct Busy;

impl Host {
    /// Starts from the content of the file `nights`.
    pub(super) fn new(stored: Option<&str>, flaws: Flaws) -> Self {
        let parse = |json| serde_json::from_str(json).expect("a director reads its own state");
        let director: Director = stored.map(parse).unwrap_or_default();
        Self {
            presence: Presence::of(&director, Time::ZERO),
            director,
            published: Vec::new(),
            began_at: None,
            queue: VecDeque::new(),
            pending: Vec::new(),
            next_step: Time::ZERO,
            height: 0,
            flaws,
        }
    }

    /// Submits the next operations. Returns whether all are finished, and a step is due.
    pub(super) fn is_due(&mut self, network: &mut Network) -> bool {
        network.machines[HOST].outputs.clear();
        let Some(node) = network.node(HOST) else { return false };
        self.pending.retain(|id| node.is_waiting(id));
        let height = node.header().height.0;
        let others = (0..network.validators).filter_map(|index| network.node(index));
        let is_behind = others.map(|other| other.header().height.0).any(|tip| tip > height + 2);
        let has_dice =
            node.state().rules() == rules::NEWEST && node.state().meta().dice_key.is_some();
        if !self.pending.is_empty() || node.awaits_lost_blocks() || is_behind || !has_dice {
            return false;
        }
        if let Some(group) = self.queue.pop_front() {
            for operation in group {
                let id = network.call(HOST, |process, now| match process {
                    Process::Full(node) => node.submit(now, Command::Operate(operation)).ok(),
                    Process::Light(_) => None,
                });
                self.pending.extend(id.flatten());
            }
            return false;
        }
        if height == self.height && network.now < self.next_step {
            return false;
        }
        (self.height, self.next_step) = (height, network.now + STEP_INTERVAL);
        true
    }

    /// Whether the program has missed a step, because it waits for its node.
    pub(super) fn is_blocked(&self, now: Time) -> bool {
        now > self.next_step + STEP_INTERVAL
    }

    pub(super) fn submit(&mut self, operation: impl Into<Operation>) {
        self.queue.push_back(vec![operation.into()]);
    }

    /// Takes the next step towards the lobby of night `number`. Returns whether it has begun.
    pub(super) fn open_night(&mut self, node: &Node, plan: &Plan, number: u32) -> bool {
        let (state, own) = (node.state(), node.address().peer);
        if let Some(game) = state.game(&own).filter(|game| game.night >= number) {
            if game.invitation.is_none() {
                self.submit(invitation(plan, false));
            }
            return true;
        }
        match state.tables().find(|(_, entry)| entry.owner == own) {
            None => {
                let rules = Rules { window_ms: 8_000, shooter_ms: 15_000, ..Rules::default() };
                let rules = fair_rules(rules, plan.buy_in);
                self.submit(Operation::OpenTable { name: Text::default(), rules, bank: BANK });
            }
            Some((table, entry)) if !entry.table.is_paused() => {
                self.submit(Operation::Manage {
                    table,
                    action: TableAction::Pause { paused: true },
                });
            }
            Some((table, _)) => {
                self.submit(GameOperation::StartNight { table, buy_in: Chips(plan.buy_in) });
            }
        }
        false
    }

    /// Reads the scene, and brings the director up to date with it. A liar does not `listen` to the
    /// records on its node.
    pub(super) fn read(&mut self, network: &Network, plan: &Plan, listens: bool) -> Option<Scene> {
        let node = network.node(HOST)?;
        let mut scene = Scene::of(node.state(), node.header().time, node.address().peer)?;
        scene.now_ms = network.unix_ms();
        if self.began_at.is_none() {
            let mut options = Settings::default();
            options.tournament = Some(plan.come_outs);
            self.director.start(options, scene.started_ms);
        }
        let began_at = *self.began_at.get_or_insert(network.now);
        let peers = network.machines[HOST].links.keys().map(|index| &network.machines[*index]);
        let pages = peers.map(|machine| (machine.address.peer.to_string(), machine.is_light));
        let pages = BTreeMap::from_iter(pages);
        for (key, seat) in scene.table.iter_mut().flat_map(|table| &mut table.seats) {
            seat.is_page = pages.get(key).copied();
        }
        let linked = Linked::from_iter(pages.into_keys().map(|key| (key, None)));
        let now = Time::ZERO + network.now.since(began_at);
        scene.offline = self.presence.update(&scene, &linked, now);
        if listens {
            self.recover(node, &scene);
        }
        while let Some((table, round)) = self.director.wanted_roll(&scene) {
            match fetch_roll(node, table, round, self.flaws) {
                Ok(Some(roll)) => self.director.add_roll(&scene, &roll),
                Ok(None) => _ = self.director.note_missing_roll(&scene),
                Err(Busy) => break,
            }
        }
        Some(scene)
    }

    /// Returns the director's records that the node has yet to sign.
    pub(super) fn new_records(&mut self, own: PeerId) -> Vec<Record> {
        let records = Vec::from_iter(self.director.records(own));
        let before = std::mem::replace(&mut self.published, records.clone());
        records.into_iter().filter(|record| !before.contains(record)).collect()
    }

    /// Queues the operations for an action of the director.
    pub(super) fn perform(
        &mut self,
        network: &Network,
        plan: &Plan,
        table: TableId,
        action: Action,
    ) {
        let address = |key: &str| -> Address {
            let mut addresses = network.machines.iter().map(|machine| machine.address);
            addresses.find(|address| address.peer.to_string() == key).expect("it is a player's key")
        };
        let manage = |action| Operation::Manage { table, action };
        let operation = match action {
            Action::CallLastHand => manage(TableAction::LastHand { called: true }),
            Action::CancelLastHand => manage(TableAction::LastHand { called: false }),
            Action::Pause => manage(TableAction::Pause { paused: true }),
            Action::Resume => manage(TableAction::Pause { paused: false }),
            Action::RestartBetting => {
                let both = [true, false].map(|paused| manage(TableAction::Pause { paused }));
                return self.queue.push_back(both.into());
            }
            Action::DeclineRebuy(key) => {
                GameOperation::Decline { player: address(&key).peer }.into()
            }
            Action::TopUp { player, amount } => {
                GameOperation::Grant { player: address(&player), amount: Chips(amount) }.into()
            }
            Action::Unseat(key) => {
                let player = address(&key).peer;
                let both = [TableAction::Remove { player }, TableAction::Readmit { player }];
                return self.queue.push_back(both.map(manage).into());
            }
            Action::Readmit(key) => manage(TableAction::Readmit { player: address(&key).peer }),
            Action::Close => Operation::CloseTable { table },
            Action::RequireApproval(is_needed) => invitation(plan, is_needed).into(),
            other => unreachable!("the simulator lacks the action {other:?}"),
        };
        self.submit(operation);
    }

    fn recover(&mut self, node: &Node, scene: &Scene) {
        let night = NightId { host: node.address().peer, started: BlockTime(scene.started_ms) };
        let round = scene.table.as_ref().map(|table| table.round);
        for single in node.night_records(night).into_iter().flat_map(Dossier::parts) {
            if self.director.hear(scene, single.latest())
                && let Ok(audit) = audit_record(node, single, round, self.flaws)
            {
                self.director.recover_from(scene, &audit);
            }
        }
    }
}

/// Feeds an audit the rolls that its record covers, as far as the node has them.
pub(super) fn audit_record(
    node: &Node,
    dossier: Dossier,
    round: Option<u64>,
    flaws: Flaws,
) -> Result<Audit, Busy> {
    let Record { table, next_roll, .. } = *dossier.latest();
    let mut audit = Audit::new(dossier, round);
    while let Some(round) = audit.wanted_roll().filter(|round| *round < next_roll) {
        let Some(roll) = fetch_roll(node, table, round, flaws)? else { break };
        audit.add_roll(roll);
    }
    Ok(audit)
}

/// Returns a roll from a full node's own blocks; `None` if they lack it.
pub(super) fn fetch_roll(
    node: &Node,
    table: TableId,
    round: u64,
    flaws: Flaws,
) -> Result<Option<Roll>, Busy> {
    Ok(fetch_receipt(node, table, round)?.map(|receipt| roll_of(&receipt, flaws)))
}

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

pub(super) fn roll_of(receipt: &Receipt, flaws: Flaws) -> Roll {
    Roll::of(receipt).expect("a receipt shows a roll").with_flaws(flaws)
}

fn invitation(plan: &Plan, needs_approval: bool) -> GameOperation {
    let (key, buy_in, expires) = (link(0).peer(), Chips(plan.buy_in), BlockTime(u64::MAX));
    GameOperation::Invite(InvitationTerms { key, buy_in, places: 32, expires, needs_approval })
}
