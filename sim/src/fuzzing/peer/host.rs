//! One machine: its process, its disk and its user's open requests.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::event::{Command, CommandId, Event, Label, Position, Record, RecordKey};
use bitcraps_protocol::identity::{Address, Keypair, NetworkId, PeerId};
use bitcraps_protocol::journal::Beginnings;
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::light::Query;
use bitcraps_protocol::node::tap::Tap;
use bitcraps_protocol::node::{
    Config, JournalState, LightEvent, LightNode, LightOutput, LightSetup, Node, Relay, RelaySetup,
    RequestId, Setup, StartError, Status, SubmissionId,
};
use bitcraps_protocol::simulation::Simulation;
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::budgets::Traffic;
use super::kinds::Role;

/// The constants of a network.
#[derive(Debug)]
pub(super) struct Plan {
    pub(super) genesis: Genesis,
    pub(super) network: NetworkId,
    pub(super) roles: Vec<Role>,
    pub(super) keypairs: Vec<Keypair>,
    pub(super) addresses: Vec<Address>,
    /// The hostile node.
    pub(super) neighbour: usize,
    /// Its key pair, whose signatures enter the cache of verified ones.
    pub(super) signer: Keypair,
    pub(super) config: Config,
    pub(super) simulation: Simulation,
    pub(super) is_private: bool,
    pub(super) offloads: bool,
    /// Whether a script generates the dice key in the neighbour's name.
    pub(super) has_faulty_dealer: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Process {
    Full(Box<Node>),
    Light(Box<LightNode>),
    Relay(Box<Relay>),
}

#[derive(Clone, Debug)]
pub(super) struct Host {
    pub(super) process: Option<Process>,
    pub(super) deadline: Option<Time>,
    /// The number of starts.
    pub(super) life: u8,
    /// All records, of which the first `durable` survive a crash.
    pub(super) journal: Vec<Record>,
    pub(super) durable: usize,
    pub(super) journal_state: JournalState,
    pub(super) keys: StoredKeys,
    /// Reads frames with these keys.
    pub(super) tap: Arc<Tap>,
    pub(super) saved_headers: Option<Bytes>,
    pub(super) traffic: Traffic,
    pub(super) user: User,
}

/// The user of the current process, with the requests that have no result yet.
#[derive(Clone, Debug, Default)]
pub(super) struct User {
    pub(super) submissions: BTreeMap<SubmissionId, Command>,
    pub(super) commands: BTreeSet<CommandId>,
    pub(super) queries: BTreeMap<RequestId, Query>,
    /// The number of requests that have failed.
    pub(super) failures: usize,
    /// The view of the newest pushed entry, while it subscribes.
    pub(super) pushed: Option<View>,
}

impl Plan {
    pub(super) fn peer(&self, node: usize) -> PeerId {
        self.addresses[node].peer
    }

    pub(super) fn node_of(&self, peer: PeerId) -> Option<usize> {
        self.addresses.iter().position(|it| it.peer == peer)
    }

    pub(super) fn name(&self, node: usize) -> String {
        let hostile = if node == self.neighbour { "hostile " } else { "" };
        format!("{hostile}{} {node}", self.roles[node].name())
    }

    pub(super) fn honest(&self) -> impl Iterator<Item = usize> + use<> {
        let neighbour = self.neighbour;
        (0..self.roles.len()).filter(move |node| *node != neighbour)
    }

    pub(super) fn tap(&self, node: usize, keys: &StoredKeys) -> Arc<Tap> {
        Arc::new(Tap::new(self.network, &self.keypairs[node], keys.clone()))
    }

    /// Whether two nodes have a use for a link.
    pub(super) fn may_link(&self, one: usize, other: usize) -> bool {
        one != other && (self.roles[one].is_full() || self.roles[other].is_full())
    }
}

impl User {
    pub(super) fn is_idle(&self) -> bool {
        self.submissions.is_empty() && self.commands.is_empty() && self.queries.is_empty()
    }
}

impl Host {
    pub(super) fn new(plan: &Plan, node: usize, keys: StoredKeys) -> Self {
        Self {
            process: None,
            deadline: None,
            life: 0,
            journal: Vec::new(),
            durable: 0,
            journal_state: JournalState::Known,
            tap: plan.tap(node, &keys),
            keys,
            saved_headers: None,
            traffic: Traffic::default(),
            user: User::default(),
        }
    }

    /// Starts a process from the disk. Returns the position of the first record that it has read.
    pub(super) fn start(
        &mut self,
        plan: &Plan,
        node: usize,
        now: Time,
    ) -> Result<usize, StartError> {
        self.life += 1;
        self.traffic = Traffic::default();
        let mut seed = [node as u8; 32];
        seed[0] = self.life;
        let (genesis, keypair) = (plan.genesis.clone(), plan.keypairs[node].clone());
        let (proof, keys) = (plan.addresses[node].proof, self.keys.clone());
        let (mesh, is_honest) = (plan.config.mesh.clone(), node != plan.neighbour);
        let simulation = Simulation {
            observed: is_honest,
            overheard: is_honest,
            makes_no_key: plan.has_faulty_dealer && !is_honest,
            ..plan.simulation.clone()
        };
        let mut checkpoints = Beginnings::default();
        for (position, record) in (0..).map(Position).zip(&self.journal) {
            checkpoints.note(position, record.label);
        }
        let begins = checkpoints.newest().unwrap_or_default();
        self.process = Some(match plan.roles[node] {
            Role::Validator | Role::Full => {
                let (config, past) = (plan.config.clone(), self.journal_state);
                let setup = Setup { genesis, keypair, proof, seed, config, past, begins, keys };
                let records = self.journal[begins.0 as usize..].to_vec();
                let mut node = Node::simulated(setup, &simulation, now, records)?;
                node.enable_diagnostics();
                if plan.offloads {
                    node.enable_offloading();
                }
                Process::Full(Box::new(node))
            }
            Role::Light => {
                let kept = self.saved_headers.clone();
                let setup = LightSetup { genesis, keypair, proof, seed, mesh, kept, keys };
                let mut node = LightNode::simulated(setup, &simulation, now);
                node.request_directories();
                Process::Light(Box::new(node))
            }
            Role::Relay => {
                let (network, work_bits) = (genesis.network(), genesis.proof_of_work_bits);
                let setup = RelaySetup { network, work_bits, keypair, proof, seed, mesh };
                Process::Relay(Box::new(Relay::simulated(setup, &simulation, now)))
            }
        });
        if self.journal_state == JournalState::Accepted {
            self.journal_state = JournalState::Known;
        }
        Ok(begins.0 as usize)
    }

    pub(super) fn node(&self) -> Option<&Node> {
        if let Some(Process::Full(node)) = &self.process { Some(node) } else { None }
    }

    /// Returns the newest record of a final block.
    pub(super) fn load(&self, RecordKey::Block(height): RecordKey) -> Option<Bytes> {
        let record = self.journal.iter().rfind(|record| record.label == Label::Block(height));
        record.map(|record| record.bytes.clone())
    }

    pub(super) fn is_halted(&self) -> bool {
        self.node().and_then(Node::halted).or_else(|| self.light()?.halted()).is_some()
    }

    pub(super) fn light(&self) -> Option<&LightNode> {
        if let Some(Process::Light(node)) = &self.process { Some(node) } else { None }
    }
}

/// Calls a method that all kinds of node have.
macro_rules! any {
    ($process:expr, $node:ident => $call:expr) => {
        match $process {
            Process::Full($node) => $call,
            Process::Light($node) => $call,
            Process::Relay($node) => $call,
        }
    };
}

impl Process {
    pub(super) fn handle(&mut self, now: Time, event: Event) {
        any!(self, node => node.handle(now, event));
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        any!(self, node => node.deadline())
    }

    pub(super) fn self_check(&self) -> Result<(), String> {
        any!(self, node => node.self_check())
    }

    pub(super) fn status(&self) -> Status {
        any!(self, node => node.status())
    }

    /// Takes over the penalties and bans of the previous process, as a driver does.
    pub(super) fn recall_faults(&mut self, now: Time, previous: &Self) {
        let faults = any!(previous, node => node.faults());
        let recalled = any!(self, node => node.recall_faults(now, &faults, Default::default()));
        recalled.expect("saved faults can be read");
    }

    pub(super) fn poll(&mut self) -> Option<LightEvent> {
        match self {
            Self::Full(node) => node.poll().map(LightOutput::Action).map(LightEvent::Output),
            Self::Light(node) => node.poll_event(),
            Self::Relay(node) => node.poll_output().map(LightEvent::Output),
        }
    }

    /// Drops the observations, diagnostics and pushed updates.
    pub(super) fn drop_reports(&mut self) {
        match self {
            Self::Full(node) => {
                while node.observation().is_some() || node.poll_diagnostic().is_some() {}
            }
            Self::Light(node) => while node.poll_update().is_some() {},
            Self::Relay(_) => {}
        }
    }

    /// Runs the offloaded jobs, newest first.
    pub(super) fn run_jobs(&mut self, now: Time) {
        let Self::Full(node) = self else { return };
        let next = || node.poll_signature_job().or_else(|| node.poll_snapshot_job());
        for job in Vec::from_iter(std::iter::from_fn(next)).into_iter().rev() {
            node.finish_job(now, job.run(&mut Default::default()));
        }
    }
}
