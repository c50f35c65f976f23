//! One node: its machine, and its user's open requests.

use std::sync::Arc;

use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::Genesis;
use bitcraps_protocol::cluster::Machine;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::{Command, CommandId, Job};
use bitcraps_protocol::identity::{Address, Keypair, NetworkId, PeerId};
use bitcraps_protocol::keyring::StoredKeys;
use bitcraps_protocol::light::{Query, RequestId};
use bitcraps_protocol::node::tap::Tap;
use bitcraps_protocol::node::{AnyNode, Config, JournalState, Node, Setup, StartError};
use bitcraps_protocol::simulation::Simulation;
use bitcraps_protocol::time::Time;

use super::budgets::Traffic;
use super::kinds::Role;
use super::needless::Requests;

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
pub(super) struct Host {
    pub(super) machine: Machine<AnyNode>,
    pub(super) journal_state: JournalState,
    /// Reads frames with the machine's keys.
    pub(super) tap: Arc<Tap>,
    /// The jobs of the current process that have not run yet.
    pub(super) jobs: Vec<Job>,
    pub(super) traffic: Traffic,
    pub(super) requests: Requests,
    pub(super) user: User,
}

bitcraps_protocol::cluster_host!(Host, AnyNode);

/// The user of the current process, with the requests that have no result yet.
#[derive(Clone, Debug, Default)]
pub(super) struct User {
    pub(super) submissions: SortedMap<CommandId, Command>,
    pub(super) commands: SortedSet<CommandId>,
    pub(super) queries: SortedMap<RequestId, Query>,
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
            journal_state: JournalState::Known,
            tap: plan.tap(node, &keys),
            machine: Machine { keys, ..Machine::default() },
            jobs: Vec::new(),
            traffic: Traffic::default(),
            requests: Requests::default(),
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
        self.jobs.clear();
        (self.traffic, self.requests) = Default::default();
        let mut seed = [node as u8; 32];
        seed[0] = (self.life + 1) as u8;
        let (genesis, keypair) = (plan.genesis.clone(), plan.keypairs[node].clone());
        let (proof, keys) = (plan.addresses[node].proof, self.keys.clone());
        let jobs = if plan.offloads { usize::MAX } else { 0 };
        let config = Config { jobs, requests_directories: true, ..plan.config.clone() };
        let is_honest = node != plan.neighbour;
        let simulation = Simulation {
            observed: is_honest,
            overheard: is_honest,
            makes_no_key: plan.has_faulty_dealer && !is_honest,
            ..plan.simulation.clone()
        };
        let begins = self.disk.checkpoint();
        let process = match plan.roles[node] {
            Role::Validator | Role::Full => {
                let setup = Setup::new(genesis, keypair, proof, seed);
                let setup = Setup { config, past: self.journal_state, begins, keys, ..setup };
                let records = self.disk.since(begins.0 as usize).to_vec();
                Node::simulated(setup, &simulation, now, records)?.into()
            }
            Role::Light => {
                let setup = Setup::light(genesis, keypair, proof, seed);
                let setup = Setup { config, headers: self.headers.clone(), keys, ..setup };
                Node::simulated(setup, &simulation, now, [])?.into()
            }
            Role::Relay => {
                let (network, work_bits) = (genesis.network(), genesis.proof_of_work_bits);
                let setup = Setup::relay(network, work_bits, keypair, proof, seed);
                Node::simulated(Setup { config, ..setup }, &simulation, now, [])?.into()
            }
        };
        self.run(process);
        if self.journal_state == JournalState::Accepted {
            self.journal_state = JournalState::Known;
        }
        Ok(begins.0 as usize)
    }

    pub(super) fn is_halted(&self) -> bool {
        self.process.as_ref().is_some_and(|node| node.halted().is_some())
    }
}

/// Drops a node's observations.
pub(super) fn drop_observations(node: &mut AnyNode) {
    while node.full_mut().is_some_and(|full| full.observation().is_some()) {}
}
