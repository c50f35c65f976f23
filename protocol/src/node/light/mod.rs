//! The light node. It connects to full nodes, follows the headers that a quorum signs, answers
//! queries with its peers' proofs (`queries.rs`), has them push changes (`subscription.rs`), and
//! submits transactions (`outbox/`) and chat (`chat.rs`) through them. It executes nothing, stores
//! no block bodies, does not vote and relays nothing.

mod chat;
mod extensions;
mod nights;
mod outbox;
mod queries;
mod receive;
#[cfg(any(test, feature = "simulation"))]
mod self_check;
mod subscription;

use alloc::collections::VecDeque;
use alloc::string::ToString;
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use super::common::chat::Messenger;
use super::common::extension::BLOCK_LEAVES;
use super::common::mesh_io::mesh_input;
use super::common::nights::Nights;
use super::common::own::Own;
use super::common::packet::{Packet, Traits};
use super::common::sealing::{Scope, replay_epochs, seal};
use super::common::signer::{Signer, nonce_gap};
use super::common::status::{DiceStatus, PrivateStatus, Status};
use crate::block::{Header, Height, Milestone, View};
use crate::chain::{Genesis, Nonce, Operation, Rejection, SignedTransaction, TransactionId};
use crate::collections::SortedMap;
use crate::consensus::halt::Halt;
use crate::event::{
    Action, Command, CommandError, CommandId, Endpoint, Event, Fault, LinkId, Notice,
};
use crate::hooks::{self, Hooks};
use crate::identity::{Context, Epoch, PeerId};
use crate::keyring::{Keyring, RotationError, StoredKeys};
use crate::light::{Follower, Query, QueryError, RequestId};
use crate::mesh::{self, Lane, Mesh, direct};
use crate::time::{BlockTime, Time};
use crate::wire::Hash;
use outbox::{Outbox, POLL_INTERVAL};
use queries::{MIN_POLL_INTERVAL, Peer, PendingQuery};
use subscription::Subscriber;

/// The role of a [`Node`](super::Node) that follows only headers, and verifies its peers' proofs of
/// everything else. It has no journal. A node dereferences to it.
///
/// # Examples
///
/// A query's result arrives as a notice. This node has no links, so its query fails:
///
/// ```
/// # use bitcraps_protocol::chain::{Genesis, ValidatorCard};
/// # use bitcraps_protocol::identity::{Keypair, ProofOfWork};
/// # use bitcraps_protocol::time::{BlockTime, Time};
/// # use bitcraps_protocol::wire::Text;
/// use bitcraps_protocol::event::{Action, Event, Notice};
/// use bitcraps_protocol::light::{Query, QueryError};
/// use bitcraps_protocol::node::{Node, Setup};
///
/// # let host = Keypair::from_seed([1; 32]);
/// # let cards = vec![ValidatorCard::new(&host, ProofOfWork::mine(host.peer(), 8))];
/// # let time = BlockTime(1_800_000_000_000);
/// # let genesis = Genesis::new(Text::new("kitchen")?, cards, vec![], time, 8)?;
/// let keypair = Keypair::from_seed([2; 32]);
/// let proof = ProofOfWork::mine(keypair.peer(), genesis.proof_of_work_bits);
/// let mut node = Node::new(Setup::light(genesis, keypair, proof, [3; 32]), Time::ZERO, [])?;
///
/// let id = node.ask(Time::ZERO, Query::Headers)?;
/// let result = loop {
///     match node.poll() {
///         Some(Action::Notify(Notice::Answered { request, result })) if request == id => {
///             break result;
///         }
///         Some(_) => {} // A real driver executes the other actions.
///         None => node.handle(node.deadline().ok_or("the node has halted")?, Event::Tick),
///     }
/// };
/// assert_eq!(result.err(), Some(QueryError::NoNeighbour));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub struct Light {
    signer: Signer,
    now: Time,
    pub(super) mesh: Mesh,
    follower: Follower,
    genesis_root: Hash,
    peers: SortedMap<LinkId, Peer>,
    /// The latest turn given to a peer. Peers are asked in the order of their turns.
    last_turn: u64,
    poll_at: Time,
    poll_interval: Duration,
    queries: SortedMap<RequestId, PendingQuery>,
    next_query: RequestId,
    /// Queries for the node's own use, whose answers the driver does not get.
    internal: SortedMap<RequestId, Query>,
    subscriber: Subscriber,
    /// Whether new peers are asked for their directory.
    wants_directory: bool,
    pub(super) outbox: Outbox,
    messenger: Messenger,
    mutes: chat::Mutes,
    nights: Nights,
    /// The last wall clock reading, and when it was taken.
    clock: Option<(BlockTime, Time)>,
    halted: Option<Halt>,
    keyring: Keyring,
    /// Whether peers use a network key that this node does not have.
    saw_unknown_key: bool,
    outputs: VecDeque<Action>,
    hooks: Hooks,
}

impl Light {
    pub(super) fn assemble(
        genesis: Genesis,
        own: Own,
        mesh: mesh::Config,
        keys: StoredKeys,
        headers: Option<Bytes>,
        now: Time,
    ) -> Self {
        let Own { keypair, proof, identity, rng } = own;
        let bits = genesis.proof_of_work_bits;
        let peers: Vec<PeerId> = genesis.validators.iter().map(|card| card.address.peer).collect();
        let mut mesh = Mesh::new(identity, rng.fork("mesh"), mesh);
        mesh.become_client();
        let validators = mesh::Input::Validators { peers: peers.iter().copied().collect() };
        mesh.handle(now, validators);
        let context = Context { network: genesis.network(), epoch: Epoch(0) };
        let name = || Hash::of("bitcraps 2026 shared genesis root", &context.network);
        let genesis_root = *hooks::cached(name, || genesis.state_root());
        let mut follower = Follower::new(genesis);
        let faults = follower.validators().faults();
        if let Some(bytes) = headers {
            follower.resume(&bytes);
        }
        let signer = Signer::new(keypair.clone(), proof, context.network);
        let gap = nonce_gap(&mut rng.fork("nonces"));
        let mut node = Self {
            now,
            mesh,
            follower,
            genesis_root,
            peers: SortedMap::new(),
            last_turn: 0,
            poll_at: now,
            poll_interval: MIN_POLL_INTERVAL,
            queries: SortedMap::new(),
            next_query: RequestId(0),
            internal: SortedMap::new(),
            subscriber: Subscriber::default(),
            wants_directory: false,
            outbox: Outbox::new(signer.clone(), gap, rng.fork("commands").bytes32(), now),
            messenger: Messenger::new(signer.clone(), bits, rng.fork("post"), now),
            nights: Nights::new(context.network, signer.peer()),
            signer,
            mutes: chat::Mutes::default(),
            clock: None,
            halted: None,
            keyring: Keyring::new(keys, keypair, context, peers, faults),
            saw_unknown_key: false,
            outputs: VecDeque::new(),
            hooks: Hooks::current(),
        };
        if node.follower.epoch() > Epoch(0) {
            // Otherwise the founders could still replace the network key.
            node.enter_epoch();
        }
        node
    }

    pub(super) fn finish_start(&mut self, wants_directory: bool, milestone: Option<Milestone>) {
        self.wants_directory = wants_directory;
        if let Some(Err(halt)) = milestone.map(|milestone| self.follower.pin(milestone)) {
            self.halt(halt);
        }
    }

    pub(super) fn handle(&mut self, now: Time, event: Event) {
        let _hooks = self.hooks.enter();
        self.now = now;
        if self.halted.is_some() {
            return;
        }
        if let Event::WallClock { unix_ms } = event {
            self.clock = Some((BlockTime(unix_ms), now));
            self.messenger.handle(self.now, direct::Input::WallClock { unix_ms });
        }
        if let Some(input) = mesh_input(event) {
            self.mesh.handle(now, input);
        }
        self.run_until_idle();
    }

    pub(super) fn submit(
        &mut self,
        now: Time,
        command: Command,
    ) -> Result<CommandId, CommandError> {
        let _hooks = self.hooks.enter();
        self.now = now;
        if self.halted.is_some() {
            return Err(CommandError::Halted);
        }
        let id = match command {
            Command::Operate(operation) => self.outbox.submit(now, operation)?,
            Command::Submit(signed) => {
                let network = self.follower.genesis().network();
                let transaction = {
                    // Even a simulated light node accepts only a real signature here.
                    let _hooks = hooks::suspend();
                    signed.verify(network).map_err(|_| CommandError::Authentication)?
                };
                self.outbox.submit_signed(now, self.follower.height(), transaction)?
            }
            Command::Say { room, words } => {
                let id = self.send_chat(room, words)?;
                self.outbox.acknowledge(id);
                id
            }
            Command::Rotate { .. } | Command::Endorse { .. } => {
                return Err(CommandError::Rotation(RotationError::NotAValidator));
            }
            Command::Upgrade => return Err(CommandError::Rejected(Rejection::NotAValidator)),
        };
        self.poll_at = self.poll_at.min(now + POLL_INTERVAL);
        self.run_until_idle();
        Ok(id)
    }

    /// Returns the nonce for this node's next transaction, if its account has used those up to
    /// `used`.
    pub fn next_nonce(&self, used: Nonce) -> Nonce {
        self.outbox.next_nonce(used)
    }

    /// As [`Full::presign`](super::Full::presign), with a nonce from [`Self::next_nonce`].
    pub fn presign(&self, operation: Operation, nonce: Nonce, lifetime: u64) -> SignedTransaction {
        self.signer.sign(operation, nonce, self.follower.height(), lifetime).signed().clone()
    }

    /// Returns one of the last 128 transactions that were signed for a [`Command::Operate`], and a
    /// height at which its nonce was unused.
    #[doc(hidden)]
    pub fn recently_signed(&self, id: TransactionId) -> Option<(SignedTransaction, Height)> {
        self.outbox.recently_signed(id)
    }

    /// Declares that no block up to `height` includes a stored transaction that has just been
    /// submitted again. The search of the later blocks can then rule it out.
    #[doc(hidden)]
    pub fn note_absent(&mut self, id: TransactionId, height: Height) {
        self.outbox.note_absent(id, height);
    }

    pub(super) fn withdrawals(&self) -> Vec<(TransactionId, SignedTransaction)> {
        self.outbox.withdrawals()
    }

    pub(super) fn poll(&mut self) -> Option<Action> {
        // Updates come first, so that no other notice makes the driver read an outdated entry.
        match self.subscriber.take_update() {
            Some((query, proven)) => Some(Action::Notify(Notice::Pushed { query, proven })),
            None => self.outputs.pop_front(),
        }
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        if self.halted.is_some() {
            return None;
        }
        let others = [self.mesh.deadline(), self.messenger.deadline(), self.outbox.deadline()];
        let requests = [self.query_deadline(), self.subscriber.deadline()];
        others.into_iter().chain(requests).flatten().min()
    }

    /// Returns the verified headers.
    pub const fn follower(&self) -> &Follower {
        &self.follower
    }

    pub(super) fn validator_endpoints(&self) -> SortedMap<PeerId, Vec<Endpoint>> {
        let validators = self.follower.validators();
        let peers = validators.indexes().filter_map(|index| validators.peer(index));
        peers.map(|peer| (peer, self.mesh.announced_by(peer).cloned().collect())).collect()
    }

    /// Returns whether peers use a network key that this node does not have.
    pub const fn lacks_network_key(&self) -> bool {
        self.saw_unknown_key
    }

    pub(super) fn status(&self) -> Status {
        let _hooks = self.hooks.enter();
        let (validators, genesis) = (self.follower.validators(), self.follower.genesis());
        let network = genesis.network();
        let waiting_for = if self.saw_unknown_key {
            "peers use a network key that this node does not have: the network is private, or has \
             a new key; ask a member for an invitation"
        } else if self.peers.is_empty() {
            "no full node is linked, so headers and proofs cannot be requested"
        } else if self.follower.tip().is_none() {
            "no peer has sent a final header yet"
        } else {
            ""
        };
        let tip = self.follower.tip();
        let status =
            Status::of_network(self.signer.address(), network, genesis, validators, &self.mesh);
        Status {
            light: true,
            insecure_dealer: genesis.is_insecure() && self.follower.epoch() == Epoch(0),
            epoch: self.follower.epoch(),
            view: tip.map_or(View(0), |tip| tip.view),
            height: self.follower.height(),
            block: tip.map_or(network, Header::hash),
            state_root: tip.map_or(self.genesis_root, |tip| tip.commitments.state),
            time: tip.map_or(genesis.time, |tip| tip.time),
            dice: DiceStatus {
                members: validators.len() as u16,
                state: "a light node does not know the state of the dice key".to_string(),
                ..status.dice
            },
            waiting_for: waiting_for.to_string(),
            halted: self.halted().map(|halt| halt.reason.clone()),
            private: PrivateStatus::of(&self.keyring),
            ..status
        }
    }

    pub(super) const fn halted(&self) -> Option<&Halt> {
        self.halted.as_ref()
    }

    fn run_until_idle(&mut self) {
        loop {
            while let Some(output) = self.mesh.poll() {
                self.on_mesh(output);
            }
            if self.drain_messenger() {
                continue;
            }
            if self.mesh.deadline().is_some_and(|deadline| deadline <= self.now) {
                self.mesh.handle(self.now, mesh::Input::Tick);
                continue;
            }
            if self.messenger.deadline().is_some_and(|deadline| deadline <= self.now) {
                self.messenger.handle(self.now, direct::Input::Tick);
                continue;
            }
            if self.halted.is_some() {
                break;
            }
            // `|` does not short-circuit, so each of them runs in every pass.
            let has_worked = self.drive_subscription()
                | self.poll_headers()
                | self.drive_queries()
                | self.drive_outbox();
            if !has_worked {
                break;
            }
        }
        let now = self.now;
        assert!(
            self.deadline().is_none_or(|deadline| deadline > now),
            "the next deadline is in the future"
        );
    }

    /// Switches to the validators of the follower's new epoch.
    fn enter_epoch(&mut self) {
        let (validators, epoch) = (self.follower.validators(), self.follower.epoch());
        let peers: Vec<PeerId> =
            validators.indexes().filter_map(|index| validators.peer(index)).collect();
        let faults = validators.faults();
        let input = mesh::Input::Validators { peers: peers.iter().copied().collect() };
        self.mesh.handle(self.now, input);
        replay_epochs(&mut self.keyring, self.follower.ends(), epoch);
        self.keyring.enter_epoch(epoch, peers, faults);
        self.subscriber.renew(self.now);
        self.poll_at = self.now;
    }

    fn halt(&mut self, halt: Halt) {
        for id in core::mem::take(&mut self.queries).into_keys() {
            self.answer(id, Err(QueryError::Halted));
        }
        self.outbox.halt();
        self.drive_outbox();
        let reason = halt.reason.clone();
        self.halted = Some(halt);
        self.notify(Notice::Halted { reason });
    }

    /// Advances the outbox and routes its outputs. Returns whether there were any.
    fn drive_outbox(&mut self) -> bool {
        self.outbox.advance(self.now, &self.follower);
        let mut has_output = false;
        while let Some(output) = self.outbox.poll() {
            has_output = true;
            match output {
                outbox::Output::Send(link, signed) => {
                    self.unicast(link, &Packet::Transaction(signed));
                }
                outbox::Output::Prove(query) => {
                    let id = self.add_query(query);
                    self.internal.insert(id, query);
                }
                outbox::Output::RequestHeaders(link) => self.request_headers(link),
                outbox::Output::Probe(link) => _ = self.peer_supports(link, BLOCK_LEAVES),
                outbox::Output::Request(link, request) => {
                    self.send(link, Lane::Control, true, request.encode());
                }
                outbox::Output::Notify(notice) => self.notify(notice),
                // A proof of inclusion may be valid on the peer's branch.
                outbox::Output::Penalise(link, Fault::BadBlock)
                    if self.may_be_on_other_branch(link) => {}
                outbox::Output::Penalise(link, fault) => self.penalise(link, fault),
            }
        }
        has_output
    }

    fn unicast(&mut self, link: LinkId, packet: &Packet) {
        let Traits { lane, is_sealed, .. } = packet.traits();
        self.send(link, lane, is_sealed, packet.encode());
    }

    fn send(&mut self, link: LinkId, lane: Lane, is_sealed: bool, message: Bytes) {
        let Some(to) = self.mesh.peer(link) else { return };
        let scope = Scope::Between { from: self.signer.peer(), to };
        let message =
            if is_sealed { seal(&self.keyring, None, lane, scope, message) } else { message };
        self.mesh.handle(self.now, mesh::Input::Unicast { link, lane, message });
    }

    fn penalise(&mut self, link: LinkId, fault: Fault) {
        self.mesh.handle(self.now, mesh::Input::Penalise { link, fault });
    }

    fn act(&mut self, action: Action) {
        self.outputs.push_back(action);
    }

    fn notify(&mut self, notice: Notice) {
        self.act(Action::Notify(notice));
    }
}
