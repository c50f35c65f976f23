//! The house's program in a tournament: it drives the core's [`Director`] as `bitcraps host` does
//! (`protocol/docs/nights.md`), and signs its records.
//!
//! It also makes a host's own choices: it starts once the visitor is seated, grants every rematch,
//! and closes the table if the dice take too long. It never restarts, so it recovers nothing.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString as _};
use alloc::vec;
use alloc::vec::Vec;
use core::time::Duration;

use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Operation, SignedTransaction, TableAction, TableId};
use bitcraps_protocol::craps::{Chips, Round};
use bitcraps_protocol::identity::{Address, PeerId, ProofOfWork};
use bitcraps_protocol::night::director::{Action, Director, Input, Lobby, Scene, Settings};
use bitcraps_protocol::night::{Dossier, NightPlan, Roll};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::receipt::BuildReceiptError;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;
use serde::Serialize;

use crate::bots::Bots;
use crate::house::House;
use crate::rivals::{Cue, Rivals};
use crate::schedule::Schedule;
use crate::world::{VALIDATORS, World};

/// The come-outs in each of the three rounds, which makes 20 rolls on average.
const COME_OUTS: u32 = 2;
/// How long the lobby of a rematch shows the holder.
const LOBBY_TIME: Duration = Duration::from_secs(3);
/// How long the table stays open after the last roll, so that the pages show it first.
const LAST_ROLL_TIME: Duration = Duration::from_secs(2);

/// The state of the latest tournament that is not on the chain, as a host's node gives it to a
/// page. Players are given by key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NightView {
    /// The id of its table, which may have closed.
    pub table: u32,
    /// The block time at which it started, which identifies it.
    pub started_ms: u64,
    /// The director's plan, with the house's own scores.
    #[serde(flatten)]
    pub plan: NightPlan,
    /// The players who have had a bet decided.
    pub bettors: BTreeSet<String>,
    /// The same for all tournaments so far.
    pub season_bettors: BTreeSet<String>,
    /// The bots.
    pub bots: BTreeSet<String>,
    /// The players' buy-ins, once the table has closed.
    pub closed: Option<BTreeMap<String, u64>>,
}

pub(crate) struct Night {
    director: Director,
    rivals: Rivals,
    schedule: Schedule,
    /// The latest record, signed.
    dossier: Option<Dossier>,
    view: Option<NightView>,
    wants_rematch: bool,
}

impl Night {
    pub(crate) fn new(rivals: Rivals) -> Self {
        let mut options = Settings::default();
        options.tournament = Some(COME_OUTS);
        let mut director = Director::default();
        // No night has started at this time, so the options apply to the first.
        director.start(options, u64::MAX);
        let schedule = Schedule::default();
        Self { director, rivals, schedule, dossier: None, view: None, wants_rematch: false }
    }

    pub(crate) const fn view(&self) -> Option<&NightView> {
        self.view.as_ref()
    }

    /// Returns the record that every validator should hold.
    pub(crate) const fn dossier(&self) -> Option<&Dossier> {
        self.dossier.as_ref()
    }

    /// Notes the visitor's wish. It has no effect while the table is open.
    pub(crate) const fn request_rematch(&mut self) {
        self.wants_rematch = self.director.is_closed();
    }

    /// Takes one step on the state of `node`. Returns the transactions of the house and the bots.
    pub(crate) fn act(
        &mut self,
        world: &World,
        node: &Node,
        house: &mut House,
        bots: &mut Bots,
    ) -> Vec<SignedTransaction> {
        if !house.can_open(node) {
            return Vec::new();
        }
        let Some(mut scene) = Scene::of(node.state(), node.header().time, house.peer()) else {
            return house.open_tournament(node, bots);
        };
        scene.now_ms = world.wall_clock().as_millis();
        scene.bots = bots.addresses().map(|bot| bot.peer.to_string()).collect();
        let now = world.now();
        self.schedule.observe(&scene, now);
        self.score(world, &scene);
        let mut transactions = Vec::new();
        // The director needs the outcome of its last actions before it decides again.
        if !house.is_busy(node) {
            let actions = self.direct(&scene, now);
            transactions = if self.wants_rematch {
                house.open_tournament(node, bots)
            } else {
                let table = TableId(scene.table_id);
                let mut due = house.admissions(node, bots);
                due.extend(actions.into_iter().filter_map(|action| operation(table, action)));
                house.sign(node, due)
            };
            self.publish(node, house, &scene);
        }
        if let Some(tournament) = self.director.tournament() {
            let cue = Cue {
                table: TableId(scene.table_id),
                tournament,
                waited: self.schedule.waited(now),
                is_late: self.schedule.is_late(),
            };
            transactions.extend(self.rivals.act(node, bots, &cue));
        }
        transactions
    }

    /// Feeds the director the rolls that it wants, from any validator that has their receipts.
    fn score(&mut self, world: &World, scene: &Scene) {
        while let Some((table, round)) = self.director.wanted_roll(scene) {
            let mut nodes = (0..VALIDATORS).filter_map(|validator| world.node(validator));
            let mut is_coming = false;
            let material = nodes.find_map(|node| {
                let material = node.rolls().material(table, Round(round));
                is_coming |= !matches!(material, Err(BuildReceiptError::Unknown));
                material.ok()
            });
            match material {
                Some(material) => {
                    let receipt = material.receipt(None).expect("the chain proves its coins");
                    let roll = Roll::of(&receipt).expect("a receipt shows a roll");
                    self.director.add_roll(scene, &roll);
                }
                None if is_coming => return,
                None => _ = self.director.note_missing_roll(scene),
            }
        }
    }

    /// Returns the director's actions, and the close of a tournament that is out of time.
    fn direct(&mut self, scene: &Scene, now: Time) -> Vec<Action> {
        let waited = self.schedule.waited(now);
        let Some(table) = &scene.table else {
            let rematch = Input::RematchChosen { equal_chips: false };
            self.handle(scene, Input::Tick);
            return if self.wants_rematch { self.handle(scene, rematch) } else { Vec::new() };
        };
        self.wants_rematch = false;
        let mut actions = self.handle(scene, Input::Tick);
        let has_visitor = table.seats.keys().any(|key| !scene.bots.contains(key));
        let may_start = has_visitor && (scene.night == 1 || waited >= LOBBY_TIME);
        if self.director.lobby() == Lobby::Waiting && table.is_paused && may_start {
            actions = self.handle(scene, Input::StartChosen);
        }
        if self.schedule.must_close(table.has_point) && !table.is_closing {
            actions = vec![Action::Close];
        }
        actions.retain(|action| *action != Action::Close || waited >= LAST_ROLL_TIME);
        actions
    }

    fn handle(&mut self, scene: &Scene, input: Input) -> Vec<Action> {
        self.director.handle(scene, input).expect("the house only makes valid choices")
    }

    /// Signs the latest record if it has changed, and updates the view.
    fn publish(&mut self, node: &Node, house: &House, scene: &Scene) {
        if let Some(record) = self.director.records(house.peer()).last()
            && self.dossier.as_ref().is_none_or(|signed| *signed.latest() != record)
        {
            self.dossier = Some(Dossier::new(record.sign(house.keypair(), node.header().network)));
        }
        let results = self.director.results().next_back().expect("they include the latest night");
        self.view = Some(NightView {
            table: scene.table_id,
            started_ms: scene.started_ms,
            plan: self.director.plan(scene),
            bettors: results.bettors.clone(),
            season_bettors: self.director.season_bettors().clone(),
            bots: scene.bots.clone(),
            closed: results.closed.clone(),
        });
    }
}

fn operation(table: TableId, action: Action) -> Option<Operation> {
    let manage = |action| Operation::Manage { table, action };
    let peer = |key: String| PeerId(key.parse::<Hash>().expect("a key").0);
    let operation = match action {
        Action::Pause => manage(TableAction::Pause { paused: true }),
        Action::Resume => manage(TableAction::Pause { paused: false }),
        Action::Close => Operation::CloseTable { table },
        Action::DeclineRebuy(key) => GameOperation::Decline { player: peer(key) }.into(),
        Action::TopUp { player, amount } => {
            // Only a new account needs its proof of work.
            let player = Address { peer: peer(player), proof: ProofOfWork(0) };
            GameOperation::Grant { player, amount: Chips(amount) }.into()
        }
        // The others need a goal, a player with a link to the host, or a free place in the game.
        _ => return None,
    };
    Some(operation)
}
