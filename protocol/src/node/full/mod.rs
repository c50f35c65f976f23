//! The full node.

pub(crate) mod chat;
pub(crate) mod clock;
pub(crate) mod dice;
pub(crate) mod epochs;
pub(crate) mod events;
pub(crate) mod outputs;
pub(crate) mod pending;
pub(crate) mod privacy;
pub(crate) mod receive;
pub(crate) mod send;
pub(crate) mod setup;
pub(crate) mod sync;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use crate::beacon::generation::Participant;
use crate::beacon::{self, Beacon, Coin, CoinProof, DiceKeyId, ShareSecret};
use crate::block::{Commitments, Header, Height, Milestone, Parent, ValidatorIndex, View};
use crate::chain::{
    Accusation, Chain, Genesis, Operation, SignedTransaction, State, Transaction, TransactionId,
};
use crate::chat::Chat;
use crate::consensus::{Consensus, Demand, ValidatorSet};
use crate::craps::{Chips, Dice};
use crate::event::{Action, Command, CommandId, Endpoint, Event, LinkId, Notice, Record, Refusal};
use crate::hooks::Hooks;
use crate::identity::{Address, Context, Epoch, Keypair, PeerId};
use crate::keyring::Keyring;
use crate::light::{Recent, Settled};
use crate::mesh::direct::{self, DirectMessages};
use crate::mesh::{self, Buckets, Mesh};
use crate::receipt::Rolls;
use crate::rng::Rng;
use crate::session::LocalIdentity;
use crate::time::Time;
use crate::wire::{Hash, List};

#[cfg(feature = "simulation")]
use crate::node::simulated::{self, Variant as _};
use clock::Clock;
use privacy::Privacy;
use privacy::circuits::Circuits;
use receive::Gossip;
use setup::{CannotStart, Setup};
use sync::snapshots::Snapshots;
use sync::submissions::Submissions;

/// Identities whose opened tables are counted.
pub(crate) const OPENERS: usize = 1024;

/// After how many blocks a transaction made here expires: almost three hours at a block a second,
/// seconds when machines play.
pub const EXPIRES_AFTER_BLOCKS: u64 = 10_000;

/// How long after a block pending transactions are offered again; doubled each time.
pub(crate) const OFFER_INTERVAL: Duration = Duration::from_secs(1);
/// The longest of these pauses.
pub(crate) const MOST_OFFER_INTERVAL: Duration = Duration::from_secs(16);

/// How many pending transactions are offered at a time.
pub(crate) const OFFERED_AT_ONCE: usize = 64;

/// One node of a BitCraps network. See the crate's documentation for the contract with its driver.
#[derive(Debug)]
pub struct Node {
    pub(super) genesis: Genesis,
    pub(super) address: Address,
    pub(super) keypair: Keypair,
    pub(super) now: Time,
    pub(super) clock: Clock,
    pub(super) mesh: Mesh,
    pub(super) consensus: Consensus,
    pub(super) chain: Chain,
    /// One for each dice key that is in force or that rolls wait for.
    pub(super) beacons: BTreeMap<DiceKeyId, Beacon>,
    pub(super) beacon_config: beacon::Config,
    /// The epoch of what consensus puts out.
    pub(super) epoch: Epoch,
    /// Links to neighbours that understand later epochs than 0. Bounded by the mesh's number of links.
    pub(super) greeted: BTreeMap<LinkId, epochs::Greeting>,
    /// This node's part in making the dice keys of this epoch and the next one.
    pub(super) participants: BTreeMap<Epoch, Participant>,
    /// Whether it takes that part.
    pub(super) makes_keys: bool,
    /// Shares of keys that are not in force yet.
    pub(super) shares: BTreeMap<DiceKeyId, ShareSecret>,
    /// When to continue with that: one piece of work a millisecond, so that nothing else waits long.
    pub(super) work_at: Option<Time>,
    /// Validators whose misconduct while making a dice key was reported, which happens once for each.
    pub(super) accused: BTreeSet<ValidatorIndex>,
    /// What has to be met on the way to the present.
    pub(super) milestone: Option<Milestone>,
    /// Proofs against validators that are still to be submitted. At most one for each member of this
    /// epoch and the next one.
    pub(super) proofs: BTreeMap<PeerId, Accusation>,
    /// The number of invalid blocks that this node has built, and the latest error.
    pub(super) build_failures: (u64, Option<String>),
    /// Known coins whose rolls are not settled on the final chain yet.
    pub(super) coins: BTreeMap<View, (Coin, CoinProof)>,
    /// Views whose rolls are final and wait for their coin, with the dice key that makes it.
    pub(super) rolling: BTreeMap<View, DiceKeyId>,
    /// Whether the final state, `rolling` or `coins` changed after beacons were last told.
    pub(super) to_follow: bool,
    /// Proofs of the newest rolls.
    pub(super) rolls: Rolls,
    /// Headers for light nodes.
    pub(super) recent: Recent,
    /// Proofs for light nodes that their transactions are final.
    pub(super) settled: Settled,
    /// Links to light nodes, with what they submitted. Bounded by the mesh's number of links.
    pub(super) light_links: BTreeMap<LinkId, Submissions>,
    pub(super) openings: Buckets<PeerId>,
    pub(super) relay_limits: pending::RelayLimits,
    /// Direct messages of this node, and those that it relays.
    pub(super) direct: DirectMessages,
    pub(super) privacy: Privacy,
    pub(super) circuits: Circuits,
    pub(super) chat: Chat,
    /// This node's commands that are not final yet. The mempool bounds them.
    pub(super) commands: BTreeSet<CommandId>,
    /// Transactions that do nothing, and the commands in whose place they stand.
    pub(super) withdrawn: BTreeMap<TransactionId, CommandId>,
    /// How many nonces to leave free before the next own transaction: others may still hold
    /// transactions that an earlier process signed, which this one does not know.
    pub(super) nonce_gap: u64,
    pub(super) snapshots: Snapshots,
    pub(super) demand: Demand,
    pub(super) offer_at: Time,
    pub(super) offer_pause: Duration,
    /// When time alone may next change the demand.
    pub(super) demand_due: Option<Time>,
    /// The deadline of everything but the mesh.
    pub(super) due: Option<Time>,
    pub(super) gossip: Option<Gossip>,
    pub(super) halted: Option<String>,
    pub(super) actions: VecDeque<Action>,
    pub(super) hooks: Hooks,
    /// What a simulation holds back or observes.
    #[cfg(feature = "simulation")]
    pub(super) held: simulated::Held,
}

impl Node {
    /// A node that resumes where its journal ends. `records` is all that the journal holds, oldest
    /// first, from its beginning or from a checkpoint whose snapshot is whole; nothing for a new node.
    ///
    /// # Errors
    ///
    /// If the journal is damaged or another node's.
    pub fn new(
        setup: Setup,
        now: Time,
        records: impl IntoIterator<Item = Record>,
    ) -> Result<Self, CannotStart> {
        let (past, begins) = (setup.past, setup.begins);
        let Setup { genesis, keypair, proof, .. } = &setup;
        let identity =
            LocalIdentity::new(keypair, *proof, genesis.network(), genesis.proof_of_work_bits);
        let mut node = Self::assemble(setup, identity, Hooks::default(), now);
        node.recover(now, past, begins, records)?;
        Ok(node)
    }

    /// The node's machines before the journal is read.
    pub(super) fn assemble(setup: Setup, identity: LocalIdentity, hooks: Hooks, now: Time) -> Self {
        let Setup { genesis, keypair, proof, seed, config, keys, .. } = setup;
        let rng = Rng::new(seed);
        let chain = Chain::new(&genesis).with_hooks(hooks.clone());
        let network = chain.network();
        let context = Context { network, epoch: Epoch(0) };
        let peers: Vec<PeerId> = genesis.validators.iter().map(|card| card.address.peer).collect();
        let validators = ValidatorSet::new(peers.clone(), &context).with_hooks(hooks.clone());
        let header = genesis_header(&genesis, &chain);
        let work = config.mesh.allowance.work;
        let mut mesh = Mesh::new(identity, rng.fork("mesh"), config.mesh);
        mesh.handle(now, mesh::Input::Validators { peers: peers.iter().copied().collect() });
        let address = Address { peer: keypair.peer(), proof };
        let author = direct::Author {
            keypair: keypair.clone(),
            address,
            network,
            work_bits: genesis.proof_of_work_bits,
        };
        let faults = validators.faults();
        let keyring = Keyring::new(keys, keypair.clone(), context, peers.clone(), faults);
        let rolls = Rolls::new(List::new(peers).expect("as many as the genesis lists"));
        if keyring.key().is_some() {
            mesh.take_role(mesh::CircuitRole::End);
        }
        Self {
            address,
            mesh,
            consensus: Consensus::new(
                context,
                validators,
                Some(&keypair),
                header,
                config.consensus,
                now,
                rng.fork("consensus"),
            )
            .with_checkpoints_every(config.snapshots.interval),
            chain,
            beacons: BTreeMap::new(),
            beacon_config: config.beacon,
            epoch: Epoch(0),
            greeted: BTreeMap::new(),
            participants: BTreeMap::new(),
            makes_keys: true,
            shares: BTreeMap::new(),
            work_at: None,
            accused: BTreeSet::new(),
            milestone: None,
            proofs: BTreeMap::new(),
            build_failures: (0, None),
            genesis,
            keypair,
            now,
            clock: Clock::new(now),
            coins: BTreeMap::new(),
            rolling: BTreeMap::new(),
            to_follow: true,
            rolls,
            recent: Recent::default(),
            settled: Settled::default(),
            light_links: BTreeMap::new(),
            openings: Buckets::new(config.openings, OPENERS),
            relay_limits: pending::RelayLimits::new(now),
            direct: DirectMessages::new(now, author, rng.fork("post")),
            privacy: Privacy::new(keyring, rng.fork("keyring"), now),
            circuits: Circuits::new(address.peer, work),
            chat: Chat::new(now),
            commands: BTreeSet::new(),
            withdrawn: BTreeMap::new(),
            nonce_gap: pending::nonce_gap(&mut rng.fork("nonces")),
            snapshots: Snapshots::new(config.snapshots),
            demand: Demand::default(),
            offer_at: now,
            offer_pause: OFFER_INTERVAL,
            demand_due: None,
            due: None,
            gossip: None,
            halted: None,
            actions: VecDeque::new(),
            hooks,
            #[cfg(feature = "simulation")]
            held: simulated::Held::default(),
        }
    }

    /// Handles what happened at `now`, which must not be earlier than at the last call. Never fails:
    /// a peer's mistake becomes an action.
    pub fn handle(&mut self, now: Time, event: Event) {
        self.now = now;
        if self.halted.is_some() {
            return;
        }
        let is_due = self.due.is_some_and(|due| due <= now);
        match event {
            // A link has room again, which concerns the mesh alone unless it says more than frames.
            Event::Sent { link } if !is_due => {
                self.mesh.handle(now, mesh::Input::Sent { link });
                if self.pass_frames_on() {
                    return;
                }
            }
            event => self.route(event),
        }
        self.settle_down();
    }

    /// Carries out a command of the local player, or refuses it and changes nothing.
    ///
    /// # Errors
    ///
    /// The [`Refusal`] says why, as judged after all that is pending already.
    pub fn submit(&mut self, now: Time, command: Command) -> Result<CommandId, Refusal> {
        let result = self.run_command(now, command);
        #[cfg(feature = "simulation")]
        result.as_ref().err().into_iter().for_each(|why| why.count(&self.hooks.coverage));
        result
    }

    fn run_command(&mut self, now: Time, command: Command) -> Result<CommandId, Refusal> {
        self.now = now;
        if self.halted.is_some() {
            return Err(Refusal::Halted);
        }
        let id = match command {
            Command::Operate(operation) => {
                let transaction = self.sign(operation)?;
                self.submit_transaction(transaction)?
            }
            Command::Submit(signed) => {
                let transaction = self.chain.verify(signed).map_err(|_| Refusal::NotAuthentic)?;
                self.submit_transaction(transaction)?
            }
            Command::Say { room, words } => self.say(room, words)?,
            Command::Rotate { without, with } => self.rotate(&without, &with)?,
            Command::Endorse { rotation } => self.endorse(rotation)?,
            Command::Upgrade => self.want_upgrade()?,
        };
        self.settle_down();
        Ok(id)
    }

    /// The next thing for the driver to do.
    pub fn poll(&mut self) -> Option<Action> {
        #[cfg(feature = "simulation")]
        if let Some(Action::Notify(notice)) = self.actions.front() {
            simulated::count_notice(notice, &self.hooks.coverage);
        }
        self.actions.pop_front()
    }

    /// When to send a tick if nothing else happens. Lies ahead of the last `handle`.
    pub fn deadline(&self) -> Option<Time> {
        if self.halted.is_some() {
            return None;
        }
        self.mesh.deadline().into_iter().chain(self.due).min()
    }

    /// The deadline of everything but the mesh.
    fn find_due(&self) -> Option<Time> {
        let offer = self.has_something_to_offer().then_some(self.offer_at);
        [
            self.consensus.deadline(),
            self.beacons_deadline(),
            self.work_at,
            offer,
            self.demand_due,
            self.snapshots.deadline(),
            self.direct.deadline(),
            self.circuits_deadline(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// The final state: accounts and tables.
    pub const fn state(&self) -> &State {
        self.chain.state()
    }

    /// The network's genesis.
    pub const fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// Proofs of the newest rolls.
    pub const fn rolls(&self) -> &Rolls {
        &self.rolls
    }

    /// The header of the newest final block, which names the validators of its epoch.
    pub const fn header(&self) -> &Header {
        self.consensus.finalized()
    }

    /// How gossip reached this node.
    pub const fn gossip_tally(&self) -> &mesh::Tally {
        self.mesh.tally()
    }

    /// The endpoints of [`Event::Discovered`] whose node is linked, whoever opened the link.
    pub fn reached(&self) -> impl Iterator<Item = &Endpoint> {
        self.mesh.reached()
    }

    /// The other validators, each with the endpoints that it announced on its open links. A driver
    /// stores them and reports them as [`Event::Discovered`] after a restart.
    pub fn validator_endpoints(&self) -> BTreeMap<PeerId, Vec<Endpoint>> {
        let present = self.consensus.validators();
        let peers = present.indexes().filter_map(|index| present.peer(index));
        let others = peers.filter(|peer| *peer != self.address.peer);
        others.map(|peer| (peer, self.mesh.announced_by(peer).cloned().collect())).collect()
    }

    /// The links to validators. A driver that falls behind should deliver their frames first.
    pub fn validator_links(&self) -> impl Iterator<Item = LinkId> {
        let is_validator = |peer| self.consensus.validators().index(&peer).is_some();
        self.mesh.peers().filter(move |it| is_validator(it.address.peer)).map(|it| it.link)
    }

    /// The links to light nodes. A driver that falls behind should deliver their frames last.
    pub fn light_links(&self) -> impl Iterator<Item = LinkId> {
        self.light_links.keys().copied()
    }

    /// Frees what it keeps only to save work, for a driver that is short of memory. Signatures and coins
    /// that come again are then verified again.
    pub fn shrink_caches(&mut self) {
        self.chain.shrink_caches();
    }

    /// This node's address.
    pub const fn address(&self) -> Address {
        self.address
    }

    /// This node's own transactions that are not final yet, each with one that does nothing and can
    /// be submitted in its place. Whichever of the two becomes final first excludes the other.
    pub fn withdrawals(&self) -> Vec<(TransactionId, SignedTransaction)> {
        let own = self.chain.waiting_of(&self.address.peer);
        let effective = own.filter(|own| !own.transaction().does_nothing());
        let pairs = effective.map(|own| {
            let nothing = Operation::Transfer { to: self.address, amount: Chips(1) };
            let in_its_place = Transaction { operation: nothing, ..own.transaction().clone() };
            let signed = in_its_place.sign(&self.keypair, self.chain.network());
            (own.id(), signed.signed().clone())
        });
        pairs.collect()
    }

    /// Signs `operation` with the next free nonce without submitting it, so that a driver can store
    /// it before [`Command::Submit`]. It expires after `lifetime` blocks. The nonce is not reserved.
    ///
    /// # Errors
    ///
    /// If this node has no account.
    pub fn presign(
        &self,
        operation: Operation,
        lifetime: u64,
    ) -> Result<SignedTransaction, Refusal> {
        let expires = Height(self.header().height.0.saturating_add(lifetime));
        let transaction = Transaction { expires, ..self.sign(operation)?.transaction().clone() };
        Ok(transaction.sign(&self.keypair, self.chain.network()).signed().clone())
    }

    /// Whether this transaction is pending here.
    pub fn is_waiting(&self, id: &TransactionId) -> bool {
        self.chain.contains(id)
    }

    fn notify(&mut self, notice: Notice) {
        self.actions.push_back(Action::Notify(notice));
    }

    /// The dice of a view's rolls, once its coin is known here and they are final.
    fn dice(&self, view: View) -> impl Iterator<Item = Notice> + '_ {
        let pending = self.chain.state().meta().pending.iter();
        let rolls = pending.filter(move |roll| roll.view == view);
        let coin = self.coins.get(&view).map(|(coin, _)| coin);
        coin.into_iter().flat_map(move |coin| {
            rolls.clone().map(move |roll| Notice::Rolled {
                table: roll.table,
                round: roll.round,
                dice: Dice::from_bytes(coin.dice_bytes(roll.table.0, roll.round.0)),
                view,
            })
        })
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

/// The mesh's input if the event is about links, addresses or time.
pub(crate) fn mesh_input(event: Event) -> Option<mesh::Input> {
    match event {
        Event::LinkUp { link, kind, mtu, direction, endpoint } => {
            Some(mesh::Input::LinkUp { link, kind, mtu, direction, endpoint })
        }
        Event::LinkDown { link } => Some(mesh::Input::LinkDown { link }),
        Event::Received { link, frame } => Some(mesh::Input::Received { link, frame }),
        Event::Sent { link } => Some(mesh::Input::Sent { link }),
        Event::Discovered { endpoint } => Some(mesh::Input::Discovered { endpoint }),
        Event::Reachable { endpoint } => Some(mesh::Input::Reachable { endpoint }),
        Event::DialFailed { endpoint } => Some(mesh::Input::DialFailed { endpoint }),
        Event::Tick => Some(mesh::Input::Tick),
        Event::Persisted { .. }
        | Event::Loaded { .. }
        | Event::WallClock { .. }
        | Event::SnapshotWanted => None,
    }
}
