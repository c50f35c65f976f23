//! The full node.
//!
//! [`Full`] only routes: driver events to its components (`events.rs`), packets to their handlers
//! (`receive.rs`), and consensus outputs to other components or the driver (`outputs.rs`). State
//! and policy live in the components, whose fields are private and which never refer to `Full`. In
//! each subdirectory, `mod.rs` holds the routing for the components beside it.

mod actions;
mod chat;
mod clock;
pub(super) mod config;
mod diagnostics;
mod dice;
pub(super) mod epochs;
mod events;
pub(super) mod offload;
mod outputs;
pub(super) mod pending;
pub(super) mod privacy;
mod proposer;
mod receive;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
mod send;
mod status;
pub(super) mod sync;

use alloc::string::String;
use alloc::vec::Vec;

use super::common::chat::Messenger;
use super::common::own::Own;
use super::common::signer::{Signer, nonce_gap};
use super::common::variants::{Variant as _, count_notice};
#[cfg(feature = "simulation")]
use super::simulated;
use crate::block::{Commitments, Header, Height, Milestone, Parent, View};
use crate::chain::{Chain, Genesis, State};
use crate::collections::SortedMap;
use crate::consensus::{Consensus, ValidatorSet};
use crate::event::{Action, Command, CommandError, CommandId, Endpoint, Event, LinkId, Notice};
use crate::hooks::Hooks;
use crate::identity::{Address, Context, Epoch, PeerId};
use crate::keyring::{Keyring, StoredKeys};
use crate::mesh::{self, Mesh};
use crate::time::{BlockTime, Time, earliest};
use crate::wire::Hash;
use actions::Actions;
use clock::Clock;
use config::Config;
use dice::DiceState;
use epochs::Epochs;
use offload::Offload;
use pending::Pending;
use privacy::{Circuits, Privacy};
use proposer::Proposer;
use receive::Gossip;
use sync::StateSync;

/// The role of a [`Node`](super::Node) that executes every block, and validates if the chain lists
/// its key. A node dereferences to it.
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub struct Full {
    // The `pub(super)` fields are those that `simulated.rs` and the tests use.
    genesis: Genesis,
    signer: Signer,
    pub(super) now: Time,
    clock: Clock,
    pub(super) mesh: Mesh,
    pub(super) consensus: Consensus,
    pub(super) chain: Chain,
    proposer: Proposer,
    pub(super) dice: DiceState,
    pub(super) epochs: Epochs,
    pub(super) pending: Pending,
    pub(super) sync: StateSync,
    pub(super) privacy: Privacy,
    circuits: Circuits,
    messenger: Messenger,
    pub(super) offload: Offload,
    pub(super) gossip: Option<Gossip>,
    pub(super) actions: Actions,
    pub(super) hooks: Hooks,
    /// Messages and observations that a simulation intercepts.
    #[cfg(feature = "simulation")]
    pub(super) held: simulated::Held,
}

/// The reason why a node cannot start from its journal.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct StartError(pub String);

impl Full {
    /// Creates the components in their genesis state.
    pub(super) fn assemble(
        genesis: Genesis,
        own: Own,
        config: Config,
        keys: StoredKeys,
        now: Time,
    ) -> Self {
        let Own { keypair, proof, identity, rng } = own;
        let mut chain = Chain::new(&genesis).with_idle_interval(config.consensus.idle_quiet);
        chain.set_policies(true);
        let network = chain.network();
        let context = Context { network, epoch: Epoch(0) };
        let peers: Vec<PeerId> = genesis.validators.iter().map(|card| card.address.peer).collect();
        let validators = ValidatorSet::new(peers.clone(), &context);
        let header = genesis_header(&genesis, &chain);
        let work = config.mesh.allowance.work;
        let mut mesh = Mesh::new(identity, rng.fork("mesh"), config.mesh);
        mesh.accept_clients();
        mesh.handle(now, mesh::Input::Validators { peers: peers.iter().copied().collect() });
        let faults = validators.faults();
        let keyring = Keyring::new(keys, keypair.clone(), context, peers.clone(), faults);
        if keyring.key().is_some() {
            mesh.take_role(mesh::CircuitRole::End);
        }
        let (signer, bits) = (Signer::new(keypair, proof, network), genesis.proof_of_work_bits);
        Self {
            genesis,
            now,
            clock: Clock::new(now),
            mesh,
            consensus: Consensus::new(
                context,
                validators,
                Some(signer.keypair()),
                header,
                config.consensus,
                now,
                rng.fork("consensus"),
            )
            .with_checkpoints_every(config.snapshots.interval),
            chain,
            proposer: Proposer::new(),
            dice: DiceState::new(config.beacon),
            epochs: Epochs::new(),
            pending: Pending::new(config.openings, nonce_gap(&mut rng.fork("nonces")), now),
            sync: StateSync::new(config.snapshots, network, signer.peer(), peers),
            privacy: Privacy::new(keyring, network, rng.fork("keyring"), work, now),
            circuits: Circuits::new(signer.peer(), work),
            messenger: Messenger::new(signer.clone(), bits, rng.fork("post"), now),
            signer,
            offload: Offload::default(),
            gossip: None,
            actions: Actions::default(),
            hooks: Hooks::current(),
            #[cfg(feature = "simulation")]
            held: simulated::Held::default(),
        }
    }

    /// Applies the parts of the setup that must not affect the replay of the journal.
    pub(super) fn finish_start(&mut self, config: &Config, milestone: Option<Milestone>) {
        self.start_diagnostics();
        self.epochs.set_removes_dealers(config.removes_dealers);
        self.offload.set_limit(config.jobs);
        if let Some(milestone) = milestone {
            self.expect_milestone(milestone);
        }
    }

    pub(super) fn handle(&mut self, now: Time, event: Event) {
        let _hooks = self.hooks.enter();
        self.now = now;
        if self.actions.is_halted() {
            return;
        }
        let is_due = self.clock.alarm().is_some_and(|due| due <= now);
        match event {
            // Fast path: a writable link usually just makes the mesh send more frames.
            Event::Sent { link } if !is_due => {
                self.mesh.handle(now, mesh::Input::Sent { link });
                if self.flush_frames() {
                    return;
                }
            }
            // Keep-alives, announcements and duplicates also end in the mesh.
            Event::Received { link, frame } if !is_due => {
                self.mesh.handle(now, mesh::Input::Received { link, frame });
                if self.flush_frames() {
                    return self.chain.set_clock(self.wall_clock());
                }
            }
            event => self.route(event),
        }
        self.run_until_idle();
    }

    pub(super) fn submit(
        &mut self,
        now: Time,
        command: Command,
    ) -> Result<CommandId, CommandError> {
        let _hooks = self.hooks.enter();
        let result = self.run_command(now, command);
        if let Err(error) = &result {
            error.count();
        }
        result
    }

    fn run_command(&mut self, now: Time, command: Command) -> Result<CommandId, CommandError> {
        self.now = now;
        if self.actions.is_halted() {
            return Err(CommandError::Halted);
        }
        let id = match command {
            Command::Operate(operation) => self.submit_local(self.sign(operation)?)?,
            Command::Submit(signed) => {
                let transaction =
                    self.chain.verify_once(&signed).map_err(|_| CommandError::Authentication)?;
                self.submit_local(transaction)?
            }
            Command::Say { room, words } => self.send_chat(room, words)?,
            Command::Rotate { without, with } => self.rotate(&without, &with)?,
            Command::Endorse { rotation } => self.endorse(rotation)?,
            Command::Upgrade => self.request_upgrade(crate::chain::rules::NEWEST)?,
        };
        self.notify(Notice::Accepted { id, transaction: id });
        self.run_until_idle();
        Ok(id)
    }

    pub(super) fn poll(&mut self) -> Option<Action> {
        let action = self.actions.pop();
        // Most actions are frames, which reach no hook.
        if let Some(Action::Send { .. }) = action {
            return action;
        }
        let _hooks = self.hooks.enter();
        // Jobs come last, so that all signatures of an event share one.
        let action = action.or_else(|| self.next_job().map(Action::Run));
        if let Some(Action::Notify(notice)) = &action {
            count_notice(notice);
        }
        action
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        if self.actions.is_halted() {
            return None;
        }
        earliest([self.mesh.deadline(), self.clock.alarm()])
    }

    /// Returns the finalized state: accounts and tables.
    pub const fn state(&self) -> &State {
        self.chain.state()
    }

    /// Returns the network's genesis.
    pub const fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// Returns the header of the newest final block, which commits to its epoch's validators.
    pub const fn header(&self) -> &Header {
        self.consensus.finalized()
    }

    /// Returns this node's address.
    pub const fn address(&self) -> Address {
        self.signer.address()
    }

    /// Returns this node's estimate of agreed time, which decides whether a transaction is too
    /// early.
    pub fn wall_clock(&self) -> BlockTime {
        let _hooks = self.hooks.enter();
        self.clock.agreed_time(self.now, &self.consensus, &self.chain)
    }

    /// Returns counters of how gossip reached this node.
    pub const fn gossip_tally(&self) -> &mesh::Tally {
        self.mesh.tally()
    }

    pub(super) fn validator_endpoints(&self) -> SortedMap<PeerId, Vec<Endpoint>> {
        let others = self.validator_peers().filter(|peer| *peer != self.signer.peer());
        let endpoints = |peer| self.mesh.announced_by(peer).chain(self.page_endpoints_of(peer));
        others.map(|peer| (peer, endpoints(peer).cloned().collect())).collect()
    }

    /// Returns the links to validators. An overloaded driver should deliver their frames first.
    pub fn validator_links(&self) -> impl Iterator<Item = LinkId> {
        let is_validator = |peer| self.consensus.validators().index(&peer).is_some();
        self.mesh.peers().filter(move |peer| is_validator(peer.address.peer)).map(|peer| peer.link)
    }

    /// Frees caches when memory is low. Signatures and coins that arrive again are verified again.
    pub fn shrink_caches(&mut self) {
        let _hooks = self.hooks.enter();
        self.chain.shrink_caches();
    }

    fn validator_peers(&self) -> impl Iterator<Item = PeerId> {
        let validators = self.consensus.validators();
        validators.indexes().filter_map(|index| validators.peer(index))
    }

    fn notify(&mut self, notice: Notice) {
        self.actions.push(Action::Notify(notice));
    }
}

/// The parent of block 1.
fn genesis_header(genesis: &Genesis, chain: &Chain) -> Header {
    let meta = chain.state().meta();
    Header {
        network: chain.network(),
        epoch: Epoch(0),
        view: View(0),
        height: Height(0),
        parent: Parent::default(),
        time: genesis.time,
        body: Hash::default(),
        commitments: Commitments {
            transactions: Hash::default(),
            state: chain.state().root(),
            validators: meta.validators,
            dice_key: meta.dice_key_hash,
            has_rolls: false,
        },
        justification: Hash::default(),
    }
}
