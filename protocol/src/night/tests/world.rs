//! A real table, the host's director with its driver, and a guest who audits the records.

use std::sync::LazyLock;

use super::*;
use crate::collections::{SortedMap, SortedSet};
use crate::craps::{Chips, Dice, Moment, RollTicket, Rules};
use crate::identity::Keypair;
use crate::night::director::{self, Member, Scene};
use crate::rng::Rng;

pub(super) static HOST: LazyLock<Keypair> = LazyLock::new(|| keypair(0));
pub(super) const ANNA: u8 = 0xaa;
pub(super) const BEN: u8 = 0xbb;
pub(super) const CLEO: u8 = 0xc0;
pub(super) const STRANGER: u8 = 0xdd;

/// The game as the blocks show it.
#[derive(Clone)]
pub(super) struct Chain {
    pub(super) started_ms: u64,
    pub(super) table_id: u32,
    pub(super) table: Option<Table>,
    pub(super) is_paused: bool,
    pub(super) members: SortedSet<u8>,
    pub(super) banned: SortedSet<u8>,
    pub(super) link_needs_approval: Option<bool>,
    /// By table and round.
    pub(super) rolls: SortedMap<(u32, u64), Roll>,
}

#[derive(Clone)]
pub(super) struct Backup {
    pub(super) chain: Chain,
    pub(super) nights: String,
}

pub(super) struct World {
    pub(super) chain: Chain,
    pub(super) director: Director,
    pub(super) options: Settings,
    pub(super) offline: SortedSet<u8>,
    /// Whether the host's node cannot supply receipts for now.
    pub(super) is_busy: bool,
    /// Whether the host's node has no receipts at all.
    pub(super) lacks_blocks: bool,
    /// Whether the host and the guest exchange records.
    pub(super) is_linked: bool,
    /// All that the host has ever signed.
    pub(super) signed: Vec<Record>,
    pub(super) now_ms: u64,
    pub(super) rng: Rng,
    /// The records on the host's node, which a restart loses.
    held: SortedMap<NightId, Dossier>,
    published: Vec<Record>,
    audits: SortedMap<NightId, Audit>,
}

pub(super) const fn peer(player: u8) -> PeerId {
    PeerId([player; 32])
}

fn open_table() -> Table {
    Table::open(Rules::default(), Player(HOST.peer().0), Chips(500_000), Moment::default()).unwrap()
}

impl Chain {
    fn round(&self) -> Option<u64> {
        self.table.as_ref().map(|table| table.round().0)
    }
}

impl World {
    /// Returns a tournament of three members with two come-outs per round, in its lobby.
    pub(super) fn in_lobby() -> Self {
        let chain = Chain {
            started_ms: 1_000,
            table_id: 1,
            table: Some(open_table()),
            is_paused: true,
            members: [ANNA, BEN, CLEO].into(),
            banned: SortedSet::new(),
            link_needs_approval: Some(false),
            rolls: SortedMap::new(),
        };
        let mut world = Self {
            chain,
            director: Director::default(),
            options: Settings { tournament: Some(2), ..Settings::default() },
            offline: SortedSet::new(),
            is_busy: false,
            lacks_blocks: false,
            is_linked: true,
            signed: Vec::new(),
            now_ms: 1_000,
            rng: Rng::new([0; 32]),
            held: SortedMap::new(),
            published: Vec::new(),
            audits: SortedMap::new(),
        };
        world.restore("{}");
        world
    }

    pub(super) fn started() -> Self {
        let mut world = Self::in_lobby();
        world.send(Input::StartChosen);
        world
    }

    /// Returns a tournament after three naturals. Anna was offline at the second, with 10 on Pass, and
    /// a stranger has bet on the third.
    pub(super) fn under_way() -> Self {
        let mut world = Self::started();
        world.play(&[ANNA, BEN, CLEO]);
        world.bet(ANNA, Bet::Pass, 10);
        world.set_offline(&[ANNA]);
        world.play(&[BEN, CLEO]);
        world.set_offline(&[]);
        world.play(&[ANNA, BEN, STRANGER]);
        world
    }

    pub(super) fn night(&self) -> NightId {
        NightId { host: HOST.peer(), started: BlockTime(self.chain.started_ms) }
    }

    pub(super) fn bet(&mut self, player: u8, bet: Bet, chips: u64) {
        let Some(table) = &mut self.chain.table else { return };
        let player = Player([player; 32]);
        table.sit(player).ok();
        table.bet(player, table.round(), bet, Chips(chips), Moment::default()).ok();
    }

    /// Lets the house throw, if it can. The host's program does not see it yet.
    pub(super) fn throw(&mut self, first: u8, second: u8) {
        let Chain { table: Some(table), is_paused: false, .. } = &mut self.chain else { return };
        let mut later = Moment::default();
        (later.height.0, later.time.0) = (1_000, 1_000_000);
        if table.roll(None, table.round(), later, RollTicket::default()).is_ok() {
            let mut roll = Roll::settle(table, Dice::new(first, second).unwrap());
            roll.id = Hash(self.rng.bytes32());
            self.chain.rolls.insert((self.chain.table_id, roll.round), roll);
        }
    }

    /// Plays a come-out, in which these players win the stake on Pass.
    pub(super) fn play(&mut self, players: &[u8]) -> Vec<Action> {
        let stake = self.director.tournament().map_or(10, Tournament::stake);
        players.iter().for_each(|player| self.bet(*player, Bet::Pass, stake));
        self.throw(3, 4);
        self.tick()
    }

    pub(super) fn set_offline(&mut self, players: &[u8]) -> Vec<Action> {
        self.offline = players.iter().copied().collect();
        self.tick()
    }

    pub(super) fn close(&mut self) -> Vec<Action> {
        self.chain.table = None;
        self.tick()
    }

    /// Begins the next night on the chain.
    pub(super) fn begin_night(&mut self, keeps_table: bool) {
        self.now_ms += 1;
        (self.chain.started_ms, self.chain.is_paused) = (self.now_ms, true);
        if !keeps_table || self.chain.table.is_none() {
            self.chain.table_id += 1;
            self.chain.table = Some(open_table());
        }
    }

    pub(super) fn backup(&self) -> Backup {
        let nights = serde_json::to_string(&self.director).unwrap();
        Backup { chain: self.chain.clone(), nights }
    }

    pub(super) fn restart(&mut self) -> Vec<Action> {
        self.restore(&self.backup().nights)
    }

    /// Starts the host's program with this file `nights`. The guest connects after the first step.
    pub(super) fn restore(&mut self, nights: &str) -> Vec<Action> {
        self.director = serde_json::from_str(nights).unwrap();
        self.director.start(self.options, self.chain.started_ms);
        self.held.clear();
        self.published.clear();
        self.tick()
    }

    pub(super) fn tick(&mut self) -> Vec<Action> {
        self.send(Input::Tick)
    }

    /// Takes steps until the director has no action and no new record. Returns the actions.
    pub(super) fn send(&mut self, input: Input) -> Vec<Action> {
        let mut all = self.step(input);
        for _ in 0..10 {
            let signed = self.signed.len();
            let actions = self.step(Input::Tick);
            if actions.is_empty() && self.signed.len() == signed {
                return all;
            }
            all.extend(actions);
        }
        panic!("the director does not settle: {all:?}");
    }

    /// Returns the records that the guest holds of the latest night.
    pub(super) fn dossier(&self) -> &Dossier {
        self.audits[&self.night()].dossier()
    }

    /// Returns the guest's verdict on a night.
    pub(super) fn report_of(&self, night: NightId) -> Option<Report> {
        self.audits.get(&night)?.report()
    }

    pub(super) fn report(&self) -> Report {
        self.report_of(self.night()).unwrap()
    }

    pub(super) fn reports(&self) -> impl Iterator<Item = Report> {
        self.audits.values().filter_map(|audit| audit.report())
    }

    /// Returns the audit of a guest who arrives now.
    pub(super) fn audit(&self, dossier: Dossier) -> Audit {
        let mut audit = Audit::new(dossier, self.chain.round());
        feed(&mut audit, &self.chain.rolls, u64::MAX);
        audit
    }

    pub(super) fn scene(&self) -> Scene {
        let Chain { table, is_paused, members, banned, .. } = &self.chain;
        let table = table.as_ref().map(|table| director::Table {
            is_paused: *is_paused,
            rules: fair_rules(table.rules().clone(), 500),
            removed: banned.iter().copied().map(peer).collect(),
            ..director::Table::of(table)
        });
        let member = |player: &u8| Member {
            takes_part: true,
            has_bet: self.chain.rolls.contains_key(&(self.chain.table_id, 1)),
            is_player: table.is_none() || !banned.contains(player),
            bought_in: 500,
            chips: 500,
            ..Member::default()
        };
        Scene {
            host: HOST.peer(),
            now_ms: self.now_ms,
            started_ms: self.chain.started_ms,
            table_id: self.chain.table_id,
            link_needs_approval: self.chain.link_needs_approval,
            buy_in: 500,
            members: members.iter().map(|player| (peer(*player), member(player))).collect(),
            offline: self.offline.iter().copied().map(peer).collect(),
            table,
            ..Scene::default()
        }
    }

    /// One step of the host's driver, and then of the guest's.
    fn step(&mut self, input: Input) -> Vec<Action> {
        self.now_ms += 1;
        let scene = self.scene();
        self.score(&scene);
        let actions = self.director.handle(&scene, input).unwrap_or_default();
        let records = Vec::from_iter(self.director.records(HOST.peer()));
        for record in records.iter().filter(|record| !self.published.contains(record)) {
            merge(&mut self.held, &dossier(record.clone()));
            self.signed.push(record.clone());
        }
        self.published = records;
        actions.iter().for_each(|action| self.execute(action));
        if self.is_linked {
            self.exchange();
        }
        for audit in self.audits.values_mut() {
            let is_current = audit.dossier().latest().table.0 == self.chain.table_id;
            audit.set_round(if is_current { self.chain.round() } else { None });
            feed(audit, &self.chain.rolls, u64::MAX);
        }
        actions
    }

    fn score(&mut self, scene: &Scene) {
        let none = SortedMap::new();
        let rolls = if self.lacks_blocks { &none } else { &self.chain.rolls };
        for single in self.held.get(&self.night()).into_iter().flat_map(Dossier::parts) {
            if self.director.hear(scene, single.latest()) && !self.is_busy {
                let end = single.latest().next_roll;
                let mut audit = Audit::new(single, self.chain.round());
                feed(&mut audit, rolls, end);
                self.director.recover_from(scene, &audit);
            }
        }
        for _ in 0..1_000 {
            let Some((table, round)) = self.director.wanted_roll(scene) else { return };
            match rolls.get(&(table.0, round)) {
                _ if self.is_busy => return,
                Some(roll) => self.director.add_roll(scene, roll, None),
                None if self.director.note_missing_roll(scene) => return,
                None => {}
            }
        }
        panic!("the director wants rolls without end");
    }

    fn exchange(&mut self) {
        for audit in self.audits.values() {
            merge(&mut self.held, audit.dossier());
        }
        for (night, dossier) in &self.held {
            let audit = self.audits.entry(*night);
            audit.or_insert_with(|| Audit::new(dossier.clone(), None)).set_dossier(dossier);
        }
    }

    fn execute(&mut self, action: &Action) {
        let chain = &mut self.chain;
        match action {
            Action::Pause => chain.is_paused = true,
            Action::Resume => chain.is_paused = false,
            Action::Close => chain.table = None,
            Action::RequireApproval(is_needed) => chain.link_needs_approval = Some(*is_needed),
            // The same step may have closed the table.
            Action::Unseat(_) if chain.table.is_none() => {}
            Action::Unseat(key) => {
                let player = Player(key.0);
                chain.table.as_mut().unwrap().stand(player, Moment::default()).unwrap();
            }
            Action::Readmit(key) => chain.banned.retain(|player| peer(*player) != *key),
            Action::CallLastHand
            | Action::CancelLastHand
            | Action::RestartBetting
            | Action::Ban(_)
            | Action::DeclineRebuy(_)
            | Action::TopUp { .. } => panic!("unexpected {action:?}"),
        }
    }
}

fn merge(held: &mut SortedMap<NightId, Dossier>, dossier: &Dossier) {
    held.entry(dossier.night()).or_insert_with(|| dossier.clone()).merge(dossier);
}

/// Gives an audit the rolls that it wants, before round `end`.
fn feed(audit: &mut Audit, rolls: &SortedMap<(u32, u64), Roll>, end: u64) {
    for _ in 0..1_000 {
        let Some(round) = audit.wanted_roll().filter(|round| *round < end) else { return };
        match rolls.get(&(audit.dossier().latest().table.0, round)) {
            Some(roll) => audit.add_roll(roll.clone()),
            None => return audit.note_missing_roll(),
        }
    }
    panic!("the audit wants rolls without end");
}
