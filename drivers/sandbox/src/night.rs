//! The house's program in a tournament: it executes the steps of the core's [`NightHost`], as
//! `bitcraps host` does (`protocol/docs/nights.md`).
//!
//! It also gives a host's commands: it starts once the visitor is seated, grants every rematch, and
//! closes the table if the dice take too long. It never restarts, so it stores nothing.

use alloc::vec;
use alloc::vec::Vec;
use core::mem::take;
use core::time::Duration;

use bitcraps_protocol::chain::{Operation, SignedTransaction, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::director::Scene;
use bitcraps_protocol::night::host::{
    Command, Fetched, Finished, Input, Request, Setup, Sight, Step,
};
use bitcraps_protocol::night::{Dossier, NightHost, NightPlan};
use bitcraps_protocol::node::Node;
use bitcraps_protocol::time::Time;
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

/// The house's latest tournament.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct NightView {
    /// The id of its table, which may have closed.
    pub table: u32,
    /// The plan, with the house's own scores. Pages have it from the signed record.
    #[serde(skip)]
    pub plan: NightPlan,
    /// The players' buy-ins, once the table has closed.
    pub closed: Option<SortedMap<PeerId, u64>>,
}

pub(crate) struct Night {
    /// `None` until the first night has begun.
    host: Option<NightHost>,
    rivals: Rivals,
    schedule: Schedule,
    /// The signed records that not every validator may hold yet.
    dossiers: Vec<Dossier>,
    view: Option<NightView>,
    /// The inputs that wait for the next block.
    inputs: Vec<Input>,
    task: Option<Task>,
}

/// The machine's step that the house is executing.
enum Task {
    /// These operations are yet to be signed.
    Sign(Vec<Operation>),
    /// They are on their way.
    Submitted,
    /// The next night is yet to be opened.
    Open,
}

impl Night {
    pub(crate) fn new(rivals: Rivals) -> Self {
        let (schedule, dossiers, inputs) = Default::default();
        Self { host: None, rivals, schedule, dossiers, view: None, inputs, task: None }
    }

    pub(crate) const fn view(&self) -> Option<&NightView> {
        self.view.as_ref()
    }

    /// Returns the records that every validator should hold.
    pub(crate) fn dossiers(&self) -> &[Dossier] {
        &self.dossiers
    }

    /// Notes the visitor's wish. The machine refuses it while the table is open.
    pub(crate) fn request_rematch(&mut self) {
        self.inputs.push(Input::Command(0, Command::Again { lobby: true, equal_chips: false }));
    }

    /// Notes a request in the table's chat.
    pub(crate) fn hear(&mut self, request: Request) {
        self.inputs.push(Input::Request(request));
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
        let Some(mut sight) = node.night_sight(house.peer(), world.wall_clock().as_millis()) else {
            return house.open_tournament(node, bots);
        };
        sight.scene.bots = bots.addresses().map(|bot| bot.peer).collect();
        let now = world.now();
        self.schedule.observe(&sight.scene, now);
        let mut inputs = take(&mut self.inputs);
        let is_free = !house.is_busy(node);
        if self.task.take_if(|task| is_free && matches!(task, Task::Submitted)).is_some() {
            inputs.push(Input::Finished(Finished::Done));
        }
        inputs.push(Input::Tick);
        if self.task.is_none() && self.may_start(&sight.scene, now) {
            inputs.push(Input::Command(0, Command::Start));
        }
        inputs.into_iter().for_each(|input| self.handle(world, node, house, &sight, input));
        let mut transactions =
            if is_free { self.submit(node, house, bots, &sight.scene, now) } else { Vec::new() };
        if let Some(NightView {
            plan: NightPlan { tournament: Some(tournament), .. }, table, ..
        }) = &self.view
        {
            let (waited, is_late) = (self.schedule.waited(now), self.schedule.is_late());
            let cue = Cue { table: TableId(*table), tournament, waited, is_late };
            transactions.extend(self.rivals.act(node, bots, &cue));
        }
        transactions
    }

    fn may_start(&self, scene: &Scene, now: Time) -> bool {
        let is_in_lobby =
            self.view.as_ref().is_some_and(|view| view.table == scene.table_id && view.plan.lobby);
        let mut seats = scene.table.iter().flat_map(|table| table.seats.keys());
        is_in_lobby
            && seats.any(|key| !scene.bots.contains(key))
            && (scene.night == 1 || self.schedule.waited(now) >= LOBBY_TIME)
    }

    fn handle(&mut self, world: &World, node: &Node, house: &House, sight: &Sight, input: Input) {
        let now = world.now();
        let host = self.host.get_or_insert_with(|| {
            let mut setup = Setup::default();
            setup.options.tournament = Some(COME_OUTS);
            NightHost::new(setup, now, sight)
        });
        host.handle(now, sight, input);
        while let Some(step) = host.poll() {
            match step {
                Step::Publish(record) => {
                    self.dossiers.retain(|older| {
                        older.night() != record.night && older.latest().number + 1 >= record.number
                    });
                    self.dossiers
                        .push(Dossier::new(record.sign(house.keypair(), node.header().network)));
                }
                Step::Show(shown) => {
                    let (plan, closed) = (shown.view.plan, shown.view.results.closed);
                    self.view = Some(NightView { table: shown.table.0, plan, closed });
                }
                Step::FetchRoll(table, round) => {
                    host.handle(now, sight, Input::Roll(fetch(world, table, round)))
                }
                // The sandbox keeps no history, so it shows no received chips.
                Step::ReadLedgers(..) => host.handle(now, sight, Input::Ledgers(SortedMap::new())),
                Step::Submit(operations) => self.task = Some(Task::Sign(operations)),
                Step::BeginNight(_) => self.task = Some(Task::Open),
                // The link has one place, which the visitor takes before the start.
                Step::RenewLink { .. } => {
                    host.handle(now, sight, Input::Finished(Finished::Refused))
                }
                Step::Store(_) | Step::Tell(_) | Step::Reply(..) => {}
            }
        }
    }

    /// Returns the house's next transactions.
    fn submit(
        &mut self,
        node: &Node,
        house: &mut House,
        bots: &Bots,
        scene: &Scene,
        now: Time,
    ) -> Vec<SignedTransaction> {
        let close = Operation::CloseTable { table: TableId(scene.table_id) };
        let has_shown_roll = self.schedule.waited(now) >= LAST_ROLL_TIME;
        let is_late = scene
            .table
            .as_ref()
            .is_some_and(|table| self.schedule.must_close(table.has_point) && !table.is_closing);
        let operations = match self.task.take() {
            Some(Task::Open) => {
                self.task = Some(Task::Submitted);
                return house.open_tournament(node, bots);
            }
            Some(Task::Sign(operations)) if has_shown_roll || !operations.contains(&close) => {
                self.task = Some(Task::Submitted);
                operations
            }
            None if is_late && has_shown_roll => vec![close],
            waiting => {
                self.task = waiting;
                Vec::new()
            }
        };
        house.sign(node, [house.admissions(node, bots), operations].concat())
    }
}

/// Returns a roll from any validator that has its receipt.
fn fetch(world: &World, table: TableId, round: Round) -> Fetched {
    let nodes = (0..VALIDATORS).filter_map(|validator| world.node(validator));
    let mut result = Fetched::Missing;
    for node in nodes {
        match Fetched::of(node.rolls().material(table, round)) {
            found @ Fetched::Found(..) => return found,
            Fetched::Busy => result = Fetched::Busy,
            Fetched::Missing => {}
        }
    }
    result
}
