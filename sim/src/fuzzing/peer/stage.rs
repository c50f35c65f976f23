//! Runs the script of a situation without faults, and keeps a copy of the network at each moment at
//! which the neighbour sends a new form of message.

use std::sync::Arc;
use std::time::Duration;

use bitcraps_protocol::chain::{Operation, State, rules};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::{Address, Keypair, PeerId, ProofOfWork};
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::mesh::Rate;
use bitcraps_protocol::node::Config;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Flaws, LimitGroup, Signatures, Simulation, Verdicts};
use bitcraps_protocol::testing::{GenesisBuilder, TABLE, keypairs};

use super::host::{Host, Plan};
use super::kinds::{Role, number_of};
use super::net::Net;
use super::parts::parts_of;
use super::play::{HOST, Play};
use super::samples::{Sample, Samples};
use crate::adversary::fields::{Path, Value};
use crate::checks::Check;

const WORK_BITS: u8 = 1;
const CHIPS: u64 = 100_000;
/// The bound for one stage of a script.
const PATIENCE: Duration = Duration::from_secs(60);

/// A network in which a message of the neighbour was about to arrive.
#[derive(Debug)]
pub(super) struct Moment {
    pub(super) scene: String,
    pub(super) net: Net,
    pub(super) held: Arc<Sample>,
    pub(super) receivers: Vec<usize>,
    pub(super) samples: Samples,
    /// The paths of the held message that no earlier moment of the scene has for this role, and those of
    /// the options and lists that no earlier moment of the situation fills.
    pub(super) new_paths: SortedSet<Path>,
    /// Whether play needs the neighbour, or an operator, because other validators have lost votes.
    pub(super) may_stall: bool,
}

/// A network and the script that it plays.
#[derive(Clone, Copy)]
pub(super) struct Situation {
    pub(super) name: &'static str,
    /// Validators first. Light nodes have no chips until they claim an invitation.
    pub(super) roles: &'static [Role],
    pub(super) neighbour: usize,
    pub(super) is_private: bool,
    pub(super) configure: fn(&mut Plan),
    pub(super) script: fn(&mut Stage),
}

pub(super) struct Stage {
    pub(super) net: Net,
    pub(super) moments: Vec<Moment>,
    pub(super) samples: Samples,
    pub(super) may_stall: bool,
    /// The options and lists that have content in a held message.
    pub(super) filled: SortedSet<String>,
    name: &'static str,
    scene: &'static str,
    kinds: Vec<u8>,
    seen: SortedSet<(Role, u8, Path)>,
}

/// Small limits, which short scripts and floods reach.
fn config() -> Config {
    let mut config = Config::default();
    (config.snapshots.interval, config.snapshots.threshold) = (16, 14);
    (config.mesh.seen_messages, config.mesh.kept_bytes) = (96, 16 << 10);
    config.mesh.lane_bytes = 64 << 10;
    let denied = ["address:10.0.0.0/8", "address:198.51.*"].map(str::parse);
    config.mesh.access.deny = denied.map(|it| it.expect("it is a pattern")).into();
    config.mesh.dials = Rate { burst: 10_000, per_second: 10_000 };
    config
}

impl Situation {
    pub(super) fn play(self, flaws: Flaws) -> Stage {
        let Self { name, roles, neighbour, .. } = self;
        let keypairs = keypairs(roles.len());
        let having = |has: fn(Role) -> bool| {
            keypairs.iter().zip(roles).filter(move |it| has(*it.1)).map(|it| it.0)
        };
        let genesis = GenesisBuilder::new(having(|role| role == Role::Validator));
        let genesis =
            genesis.fund(having(Role::is_full), CHIPS).name(name).work_bits(WORK_BITS).build();
        let address = |peer| Address { peer, proof: ProofOfWork::mine(peer, WORK_BITS) };
        let signatures = Signatures::Remembered(Verdicts::with_room_for(14));
        let flaws = flaws.and_scaled(LimitGroup::Capacities);
        let mut plan = Plan {
            network: genesis.network(),
            genesis,
            roles: roles.to_vec(),
            addresses: keypairs.iter().map(Keypair::peer).map(address).collect(),
            signer: signatures.equip(&keypairs[neighbour]),
            keypairs,
            neighbour,
            config: config(),
            simulation: Simulation {
                flaws,
                signatures,
                clear_links: true,
                ..Simulation::default()
            },
            is_private: self.is_private,
            offloads: false,
            has_faulty_dealer: false,
        };
        (self.configure)(&mut plan);
        let key = self.is_private.then(|| NetworkKey::first(&mut Rng::new(plan.network.0)));
        let host = |(node, role): (usize, &Role)| {
            let key = key.clone().filter(|_| *role != Role::Relay);
            Host::new(&plan, node, key.map_or_else(StoredKeys::nothing, StoredKeys::of))
        };
        let hosts = roles.iter().enumerate().map(host).collect();
        let mut stage = Stage {
            net: Net::new(plan, hosts),
            moments: Vec::new(),
            samples: Samples::default(),
            may_stall: false,
            filled: SortedSet::new(),
            name,
            scene: "",
            kinds: Vec::new(),
            seen: SortedSet::new(),
        };
        (self.script)(&mut stage);
        stage
    }
}

impl Stage {
    /// Begins a scene, whose moments are those of these kinds of message.
    pub(super) fn scene(&mut self, scene: &'static str, kinds: &str) {
        (self.scene, self.kinds) = (scene, kinds.split_whitespace().map(number_of).collect());
        self.seen.clear();
    }

    fn overhear(&mut self) {
        let Some((from, to, frame)) = self.net.next_frame() else { return };
        let role = self.net.plan.roles[to];
        for message in self.net.read(&frame, from, to) {
            let whole = self.net.nodes[from].node().and_then(|it| message.expanded(it));
            for held in whole.into_iter().chain([message]).map(Sample::new) {
                self.samples.add(&held);
                let kind = number_of(held.message.kind());
                if from != self.net.plan.neighbour || !self.kinds.contains(&kind) {
                    continue;
                }
                let new_paths = self.note_paths(held.value(), role, kind);
                if !new_paths.is_empty() {
                    let mut net = self.net.clone();
                    self.moments.push(Moment {
                        scene: format!("{}: {}", self.name, self.scene),
                        receivers: net.intercept(&frame, held.message.gossip.is_some()),
                        net,
                        held,
                        samples: self.samples.clone(),
                        new_paths,
                        may_stall: self.may_stall,
                    });
                }
            }
        }
    }

    /// Returns the paths in which a message has a new form.
    fn note_paths(&mut self, message: &Value, role: Role, kind: u8) -> SortedSet<Path> {
        let fields = message.fields();
        let paths = fields.iter().map(|field| field.path.clone());
        let mut new_paths =
            SortedSet::from_iter(paths.filter(|path| self.seen.insert((role, kind, path.clone()))));
        // An entry without named fields, such as a number, has the path of its list.
        for part in parts_of(message) {
            if part.is_filled && self.filled.insert(part.name) {
                new_paths.insert(fields[part.index].path.clone());
            }
        }
        new_paths
    }

    fn run(&mut self, span: Duration, mut is_done: impl FnMut(&mut Net) -> bool) -> bool {
        let end = self.net.now + span;
        while !is_done(&mut self.net) {
            self.overhear();
            if !self.net.step(end) {
                return false;
            }
        }
        true
    }

    pub(super) fn wait(&mut self, millis: u64) {
        self.run(Duration::from_millis(millis), |_| false);
    }

    pub(super) fn until(&mut self, goal: &str, is_done: impl FnMut(&mut Net) -> bool) {
        if !self.run(PATIENCE, is_done) {
            let processes = self.net.nodes.iter().filter_map(|it| it.process.as_ref());
            let causes = Vec::from_iter(
                processes.map(|it| it.status()).map(|it| (it.height, it.waiting_for)),
            );
            let message =
                format!("\"{}\" waits over {PATIENCE:?} for {goal}: {causes:?}", self.scene);
            self.net.fail(Check::Liveness, HOST, &message);
        }
    }

    /// Runs until a message of this kind is about to arrive at any node, unless one has.
    pub(super) fn until_overheard(&mut self, kind: &str) {
        let end = self.net.now + PATIENCE;
        loop {
            self.overhear();
            if self.samples.get(kind, false).is_some() {
                return;
            }
            assert!(self.net.step(end), "no node sends {kind}");
        }
    }

    pub(super) fn until_state(&mut self, goal: &str, is_done: impl Fn(&State) -> bool) {
        self.until(goal, |net| net.nodes[HOST].node().is_some_and(|it| is_done(it.state())));
    }

    /// Starts a node unless it runs, and links it to these peers.
    pub(super) fn join(&mut self, node: usize, peers: &[usize]) {
        if !self.net.is_live(node) {
            self.net.start(node);
        }
        peers.iter().for_each(|peer| self.net.connect(node, *peer));
    }

    /// Starts a full mesh of the first nodes, and waits for the newest rules and a dice key.
    pub(super) fn found(&mut self, nodes: usize) {
        (0..nodes).for_each(|node| self.join(node, &Vec::from_iter(0..node)));
        self.until_state("a dice key", |it| {
            it.rules() == rules::NEWEST && it.meta().dice_key.is_some()
        });
    }

    /// Waits until a node has the block that the host has now.
    pub(super) fn catch_up(&mut self, node: usize) {
        let view = |net: &Net, node| net.tip(node).map(|it| it.view);
        let newest = view(&self.net, HOST);
        self.until("a node to catch up", |net| view(net, node) >= newest);
    }

    /// Lets a user act, and waits for each result.
    pub(super) fn play(&mut self, node: usize, plays: &[Play]) {
        for play in plays {
            if self.net.plan.roles[node].is_full() {
                self.catch_up(node);
            }
            let failures = self.net.nodes[node].user.failures;
            self.net.play(node, *play, usize::from(node == HOST));
            self.until("a result", |net| net.nodes[node].user.is_idle());
            let has_failed = self.net.nodes[node].user.failures > failures;
            assert!(has_failed == (*play == Play::Overdraw), "{play:?} at node {node} has failed");
        }
    }

    pub(super) fn execute(&mut self, node: usize, operation: impl Into<Operation>) {
        self.net.submit(node, Command::Operate(operation.into()));
        self.until("a result", |net| net.nodes[node].user.is_idle());
    }

    /// Lets the shooter bet and roll, and waits for the settlement.
    pub(super) fn roll(&mut self) {
        let round = self.net.round(TABLE);
        let shooter = self.net.state().and_then(|it| it.table(TABLE)?.table.shooter());
        let shooter = shooter.and_then(|it| self.net.plan.node_of(PeerId(it.0)));
        let is_come_out = self.net.state().and_then(|it| it.table(TABLE)?.table.point()).is_none();
        let bet = if is_come_out { Play::PassBet } else { Play::FieldBet };
        self.play(shooter.expect("the table has a shooter"), &[bet, Play::Roll]);
        self.until_state("a settlement", |it| {
            it.table(TABLE).is_some_and(|it| it.table.round() > round)
        });
    }
}
