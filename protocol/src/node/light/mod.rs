//! A light node: it is linked to full nodes, follows the headers that their quorum signs, answers its
//! owner's questions with what its neighbours prove, and has them pass on its transactions
//! (`outbox.rs`) and chat (`light_talk.rs`). It executes nothing, keeps no block bodies, does not vote
//! and relays nothing.
//!
//! It asks one neighbour after the other for headers, so that none alone decides how far behind this
//! node is. A question goes to the most reliable neighbour first and then to the others, until one
//! proves an answer. A neighbour whose proof does not hold loses its link.

pub(crate) mod chat;
pub(crate) mod outbox;

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use bytes::Bytes;

use crate::block::{Header, Height, Milestone, View};
use crate::chain::{
    Genesis, Nonce, Operation, Rejection, SignedTransaction, StateKey, TransactionId,
};
use crate::chat::Chat;
use crate::consensus::{Decided, Message};
use crate::event::{Action, Command, Endpoint, Event, Fault, LinkId, Notice, Refusal};
use crate::hooks::Hooks;
use crate::identity::{Address, Context, Epoch, Keypair, PeerId, ProofOfWork};
use crate::keyring::{Heard, Kept, Keyring, NetworkKey, NoRotation};
use crate::light::{Follower, Found, Judged, Lack, Lie, LightAnswer, Proven, Question, Subject};
use crate::mesh::direct::{self, DirectMessages};
use crate::mesh::{self, Mesh};
#[expect(deprecated, reason = "the released form stays")]
use crate::node::common::output::LightAction;
use crate::node::common::output::{LightOutput, NoProof, QuestionId, SubmissionId};
use crate::node::common::packet::{Packet, Traits};
use crate::node::common::sealing::{Place, Unsealed, seal, unseal};
use crate::node::full::pending::nonce_gap;
use crate::node::full::privacy::learn_ends;
use crate::node::full::receive::{Delivery, FromMesh, FromPeer, suspicion};
use crate::node::full::sync::snapshots::READS_SLICES;
use crate::node::light::outbox::{LOOK_EVERY, Outbox};
use crate::node::{DiceStatus, PrivateStatus, Status, mesh_input};
use crate::rng::Rng;
use crate::session::LocalIdentity;
use crate::time::{BlockTime, Time};
use crate::wire::{Hash, Malformed};

/// Entries above which a whole bucket is a wasteful absence proof.
const CROWDED_ENTRIES: usize = 64;

/// The pause between two requests for headers while there are new ones.
const SHORTEST_PAUSE: Duration = Duration::from_secs(1);
/// The longest pause. It is doubled while there are none.
const LONGEST_PAUSE: Duration = Duration::from_secs(16);
/// How long a neighbour may take to answer.
const PATIENCE: Duration = Duration::from_secs(5);
/// How long a question may wait for an answer in all.
const MOST_PATIENCE: Duration = Duration::from_secs(20);
/// Questions that may wait at a time; a further one is refused.
const QUESTIONS: usize = 64;

/// What a light node is made of.
#[derive(Debug)]
pub struct LightSetup {
    /// The network it follows; must have passed [`Genesis::check`].
    pub genesis: Genesis,
    /// Its identity, which must not be a validator's.
    pub keypair: Keypair,
    /// The proof of work of that identity.
    pub proof: ProofOfWork,
    /// Entropy, drawn anew for each process.
    pub seed: [u8; 32],
    /// Links and lanes.
    pub mesh: mesh::Config,
    /// The bytes of the last [`LightOutput::Keep`]. They are checked like a neighbour's answer.
    pub kept: Option<Bytes>,
    /// As in [`Setup::keys`](crate::node::Setup::keys).
    pub keys: Kept,
}

impl LightSetup {
    /// A new light node in an open network, with nothing kept and the default policy.
    pub fn new(genesis: Genesis, keypair: Keypair, proof: ProofOfWork, seed: [u8; 32]) -> Self {
        let (mesh, keys) = (mesh::Config::default(), Kept::nothing());
        Self { genesis, keypair, proof, seed, mesh, kept: None, keys }
    }
}

/// A full node at the other end of a link.
#[derive(Debug, Default)]
struct Neighbour {
    /// How many answers it did not give.
    failures: u32,
    /// Whether it was told that this node reads slices of buckets.
    sends_slices: bool,
    /// This node's height when it asked for headers, and when that was, until there is an answer.
    asked: Option<(Height, Time)>,
}

/// A question that waits for an answer.
#[derive(Debug)]
struct PendingQuestion {
    subject: Subject,
    ends: Time,
    /// The neighbour that was asked last, this node's height then, and until when to wait.
    asked: Option<(LinkId, Height, Time)>,
    tried: BTreeSet<LinkId>,
    why: NoProof,
}

/// A light node. It is driven like a [`Node`](crate::node::Node), but has no journal.
#[derive(Debug)]
pub struct LightNode {
    pub(crate) address: Address,
    pub(crate) now: Time,
    mesh: Mesh,
    follower: Follower,
    genesis_root: Hash,
    neighbours: BTreeMap<LinkId, Neighbour>,
    /// The neighbour that was asked for headers last.
    last_asked: LinkId,
    look_at: Time,
    pause: Duration,
    pending: BTreeMap<QuestionId, PendingQuestion>,
    next_question: QuestionId,
    /// Questions of the outbox, which are not answered to the owner.
    of_outbox: BTreeMap<QuestionId, Subject>,
    pub(crate) outbox: Outbox,
    pub(crate) keypair: Keypair,
    pub(crate) chat: Chat,
    pub(crate) direct: DirectMessages,
    /// The wall clock, and when it was told.
    pub(crate) clock: Option<(BlockTime, Time)>,
    halted: Option<String>,
    keyring: Keyring,
    /// Whether neighbours use a network key that this node does not have.
    hears_sealed: bool,
    outputs: VecDeque<LightOutput>,
}

impl LightNode {
    /// A light node without links.
    pub fn new(setup: LightSetup, now: Time) -> Self {
        let LightSetup { genesis, keypair, proof, .. } = &setup;
        let identity =
            LocalIdentity::new(keypair, *proof, genesis.network(), genesis.proof_of_work_bits);
        Self::assemble(setup, identity, Hooks::default(), now)
    }

    pub(crate) fn assemble(
        setup: LightSetup,
        identity: LocalIdentity,
        hooks: Hooks,
        now: Time,
    ) -> Self {
        let LightSetup { genesis, keypair, proof, seed, mesh, kept, keys } = setup;
        let rng = Rng::new(seed);
        let bits = genesis.proof_of_work_bits;
        let peers: Vec<PeerId> = genesis.validators.iter().map(|card| card.address.peer).collect();
        let mut mesh = Mesh::new(identity, rng.fork("mesh"), mesh);
        let validators = mesh::Input::Validators { peers: peers.iter().copied().collect() };
        mesh.handle(now, validators);
        let context = Context { network: genesis.network(), epoch: Epoch(0) };
        let genesis_root = genesis.state_root();
        let mut follower = Follower::new(genesis).with_hooks(hooks);
        let faults = follower.validators().faults();
        if let Some(bytes) = kept {
            follower.resume(&bytes);
        }
        let address = Address { peer: keypair.peer(), proof };
        let gap = nonce_gap(&mut rng.fork("nonces"));
        let (network, work_bits) = (context.network, bits);
        let author = direct::Author { keypair: keypair.clone(), address, network, work_bits };
        let mut node = Self {
            address,
            now,
            mesh,
            follower,
            genesis_root,
            neighbours: BTreeMap::new(),
            last_asked: LinkId(0),
            look_at: now,
            pause: SHORTEST_PAUSE,
            pending: BTreeMap::new(),
            next_question: QuestionId(0),
            of_outbox: BTreeMap::new(),
            outbox: Outbox::new(keypair.clone(), address, network, gap, now),
            chat: Chat::new(now),
            direct: DirectMessages::new(now, author, rng.fork("post")),
            clock: None,
            halted: None,
            keyring: Keyring::new(keys, keypair.clone(), context, peers, faults),
            keypair,
            hears_sealed: false,
            outputs: VecDeque::new(),
        };
        if node.follower.epoch() > Epoch(0) {
            // Otherwise the founders could still replace the network key.
            node.enter_epoch();
        }
        node
    }

    /// See [`Node::expect_milestone`](crate::node::Node::expect_milestone). Call it before anything else.
    pub fn expect_milestone(&mut self, milestone: Milestone) {
        if let Err(Lie::Contradiction(reason)) = self.follower.expect_milestone(milestone) {
            self.halt(reason);
        }
    }

    /// See [`Node::faults`](crate::node::Node::faults).
    pub fn faults(&self) -> Vec<u8> {
        self.mesh.faults()
    }

    /// See [`Node::recall_faults`](crate::node::Node::recall_faults).
    pub fn recall_faults(
        &mut self,
        now: Time,
        faults: &[u8],
        elapsed: Duration,
    ) -> Result<(), Malformed> {
        self.mesh.recall_faults(now, faults, elapsed)
    }

    /// Handles what happened at `now`, which must not be earlier than at the last call.
    pub fn handle(&mut self, now: Time, event: Event) {
        self.now = now;
        if self.halted.is_some() {
            return;
        }
        if let Event::WallClock { unix_ms } = event {
            self.clock = Some((BlockTime(unix_ms), now));
            self.chat.wall_clock(unix_ms);
            self.tell_direct(direct::Input::WallClock { unix_ms });
        }
        if let Some(input) = mesh_input(event) {
            self.mesh.handle(now, input);
        }
        self.settle_down();
    }

    /// Asks the neighbours, one after the other. [`LightOutput::Answer`] has the result.
    ///
    /// # Errors
    ///
    /// If the node has halted or too many questions are waiting.
    pub fn ask(&mut self, now: Time, subject: Subject) -> Result<QuestionId, NoProof> {
        self.now = now;
        if self.halted.is_some() {
            return Err(NoProof::Halted);
        }
        if self.pending.len() - self.of_outbox.len() >= QUESTIONS {
            return Err(NoProof::Full);
        }
        let id = self.add_question(subject);
        self.settle_down();
        Ok(id)
    }

    /// Carries out a command. An operation is signed with this node's key; what another key, such as
    /// that of an invitation, has signed is sent as it is. [`LightOutput::Submitted`] says whether the
    /// transaction is on its way.
    ///
    /// # Errors
    ///
    /// If it cannot even be tried. Nothing has changed.
    pub fn submit(&mut self, now: Time, command: Command) -> Result<SubmissionId, Refusal> {
        self.now = now;
        if self.halted.is_some() {
            return Err(Refusal::Halted);
        }
        let id = match command {
            Command::Operate(operation) => self.outbox.operate(now, operation)?,
            Command::Submit(signed) => {
                let network = self.follower.genesis().network();
                let transaction = signed.verify(network).map_err(|_| Refusal::NotAuthentic)?;
                self.outbox.take(now, self.follower.height(), transaction)?
            }
            Command::Say { room, words } => {
                let id = self.say(room, words)?;
                self.outbox.note(id)
            }
            Command::Rotate { .. } | Command::Endorse { .. } => {
                return Err(Refusal::NoRotation(NoRotation::NotAValidator));
            }
            Command::Upgrade => return Err(Refusal::Rejected(Rejection::NotAValidator)),
        };
        self.look_at = self.look_at.min(now + LOOK_EVERY);
        self.settle_down();
        Ok(id)
    }

    /// The nonce for this node's next transaction, if its account has used nonces up to `used`.
    pub fn next_nonce(&self, used: Nonce) -> Nonce {
        self.outbox.next_nonce(used)
    }

    /// As [`Node::presign`](crate::node::Node::presign), with a nonce from [`Self::next_nonce`].
    pub fn presign(&self, operation: Operation, nonce: Nonce, lifetime: u64) -> SignedTransaction {
        let expires = Height(self.follower.height().0.saturating_add(lifetime));
        self.outbox.sign_with(operation, nonce, expires).signed().clone()
    }

    /// As [`Node::withdrawals`](crate::node::Node::withdrawals).
    pub fn withdrawals(&self) -> Vec<(TransactionId, SignedTransaction)> {
        let pairs = self.outbox.withdrawals().into_iter();
        pairs.map(|(id, nothing)| (id, nothing.signed().clone())).collect()
    }

    fn add_question(&mut self, subject: Subject) -> QuestionId {
        let (id, now) = (self.next_question, self.now);
        self.next_question = QuestionId(id.0 + 1);
        let pending = PendingQuestion {
            subject,
            ends: now + MOST_PATIENCE,
            asked: None,
            tried: BTreeSet::new(),
            why: NoProof::NoNeighbour,
        };
        self.pending.insert(id, pending);
        id
    }

    /// The next thing for the driver to do.
    pub fn poll_output(&mut self) -> Option<LightOutput> {
        self.outputs.pop_front()
    }

    /// The same in the form that was released first.
    #[deprecated(since = "0.2.0", note = "use `poll_output`")]
    #[expect(deprecated, reason = "the released form stays")]
    pub fn poll(&mut self) -> Option<LightAction> {
        core::iter::from_fn(|| self.poll_output()).find_map(LightAction::of)
    }

    /// When to send a tick if nothing else happens. Lies ahead of the last call.
    pub fn deadline(&self) -> Option<Time> {
        if self.halted.is_some() {
            return None;
        }
        let look = (!self.neighbours.is_empty()).then_some(self.look_at);
        let asked = self.pending.values().filter_map(|it| it.asked.map(|(_, _, until)| until));
        let ends = self.pending.values().map(|it| it.ends);
        let others = [self.mesh.deadline(), self.direct.deadline(), self.outbox.deadline()];
        others.into_iter().flatten().chain(look).chain(asked).chain(ends).min()
    }

    /// The headers that it has verified.
    pub const fn follower(&self) -> &Follower {
        &self.follower
    }

    /// The endpoints of [`Event::Discovered`] whose node is linked, whoever opened the link.
    pub fn reached(&self) -> impl Iterator<Item = &Endpoint> {
        self.mesh.reached()
    }

    /// The node's condition now. It knows nothing that only the state tells.
    pub fn status(&self) -> Status {
        let (validators, genesis) = (self.follower.validators(), self.follower.genesis());
        let network = genesis.network();
        let waiting_for = if self.hears_sealed {
            "neighbours use a network key that this node does not have: the network is private, or has \
             a new key; ask a member for an invitation"
        } else if self.neighbours.is_empty() {
            "no full node is linked that headers and proofs could be asked of"
        } else if self.follower.tip().is_none() {
            "no neighbour has sent a final header yet"
        } else {
            ""
        };
        let tip = self.follower.tip();
        let status = Status::of_network(self.address, network, genesis, validators, &self.mesh);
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
            halted: self.halted.clone(),
            private: self.keyring.key().map(|key| PrivateStatus {
                version: key.version(),
                is_left_out: self.keyring.is_left_out(),
                endorsements_needed: self.keyring.needed() as u16,
                pending: Vec::new(),
                strangers: 0,
            }),
            ..status
        }
    }

    /// Bytes held because of what neighbours did, except for headers.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn held(&self) -> usize {
        let size = |it: &PendingQuestion| size_of::<PendingQuestion>() + it.tried.len() * 8;
        self.mesh.held() + self.pending.values().map(size).sum::<usize>()
    }

    fn settle_down(&mut self) {
        loop {
            while let Some(output) = self.mesh.poll() {
                self.on_mesh(output);
            }
            while let Some(output) = self.direct.poll() {
                self.on_direct(output);
            }
            if self.mesh.deadline().is_some_and(|deadline| deadline <= self.now) {
                self.mesh.handle(self.now, mesh::Input::Tick);
                continue;
            }
            if self.direct.deadline().is_some_and(|deadline| deadline <= self.now) {
                self.tell_direct(direct::Input::Tick);
                continue;
            }
            if self.halted.is_some() || !(self.look() | self.pursue() | self.work_on_outbox()) {
                break;
            }
        }
        let now = self.now;
        assert!(self.deadline().is_none_or(|deadline| deadline > now), "deadlines lie ahead");
    }

    fn on_mesh(&mut self, output: mesh::Output) {
        match output.into() {
            FromMesh::ForDriver(action) => {
                let suspicion = suspicion(&action);
                [Some(action), suspicion].into_iter().flatten().for_each(|it| self.act(it));
            }
            FromMesh::Peer(FromPeer::Up { link, peer }) => {
                self.neighbours.insert(link, Neighbour::default());
                self.outbox.link_up(link);
                self.tell_direct(direct::Input::LinkUp { link, peer: peer.peer });
                self.notify(Notice::PeerUp { peer: peer.peer, link });
                // The first question also tells the neighbour that this is a light node.
                self.ask_for_headers(link);
            }
            FromMesh::Peer(FromPeer::Down { link, peer }) => {
                self.neighbours.remove(&link);
                self.outbox.link_down(link);
                self.tell_direct(direct::Input::LinkDown { link });
                for pending in self.pending.values_mut() {
                    pending.tried.remove(&link);
                    if pending.asked.is_some_and(|(asked, ..)| asked == link) {
                        pending.asked = None;
                    }
                }
                if !self.mesh.is_linked(peer) {
                    self.notify(Notice::PeerDown { peer });
                }
            }
            FromMesh::Peer(FromPeer::Message(delivery)) => {
                // Gossip left before the neighbour knew that this is a light node.
                if delivery.gossip.is_none() {
                    self.open(delivery);
                }
            }
        }
    }

    /// Opens the seal of a message, if the network is private.
    fn open(&mut self, delivery: Delivery) {
        let Delivery { link, peer, message, .. } = delivery;
        if self.keyring.key().is_none() {
            return self.on_message(link, &message);
        }
        let place = Place::Between { from: peer, to: self.address.peer };
        match unseal(&self.keyring, self.now, place, message) {
            Unsealed::Open { message, .. } => self.on_message(link, &message),
            Unsealed::Foreign => {
                // Once is enough: either the answer gives this node the key, or it was left out.
                if !core::mem::replace(&mut self.hears_sealed, true) {
                    self.unicast(link, &Packet::AskRotation);
                }
            }
            // Relayed, or from a member with an old key, to which full nodes send the new one.
            Unsealed::Late { .. } | Unsealed::Forged => {}
            Unsealed::Clear => self.penalise(link, Fault::Unsealed),
            Unsealed::Bad(fault) => self.penalise(link, fault),
        }
    }

    fn on_rotation(&mut self, link: LinkId, heard: Result<Heard, Fault>) {
        match heard {
            Ok(Heard::Known | Heard::Pending) => {}
            Ok(heard @ (Heard::Changed | Heard::LeftOut)) => {
                self.hears_sealed = heard == Heard::LeftOut;
                let kept = self.keyring.kept().encode();
                self.act(Action::KeepKeys(kept.into()));
                let version = self.keyring.key().map_or(0, NetworkKey::version);
                self.notify(match heard {
                    Heard::LeftOut => Notice::LeftOut,
                    _ => Notice::KeyChanged { version },
                });
                self.look_at = self.now;
            }
            // It may be of a later epoch.
            Err(_) => {
                if let Some(epoch) = self.keyring.wants_end_of() {
                    self.unicast(link, &Packet::AskEnds(epoch));
                }
            }
        }
    }

    fn on_ends(&mut self, link: LinkId, ends: &[Decided]) {
        if self.keyring.wants_end_of().is_none() || ends.is_empty() {
            return;
        }
        match learn_ends(&mut self.keyring, self.now, ends, self.follower.validators().hooks()) {
            Ok(Some((_, heard))) => self.on_rotation(link, Ok(heard)),
            // There may be more of them.
            Ok(None) => self.on_rotation(link, Err(Fault::BadSignature)),
            Err(fault) => self.penalise(link, fault),
        }
    }

    fn on_message(&mut self, link: LinkId, message: &Bytes) {
        match Packet::decode(message) {
            Ok(Packet::Light(answer)) => self.on_answer(link, answer),
            Ok(Packet::Consensus(Message::Status(status))) => {
                if status.finalized > self.follower.height() {
                    self.look_at = self.look_at.min(self.now + SHORTEST_PAUSE);
                }
            }
            Ok(Packet::Reaction { id, reaction }) => self.outbox.on_reaction(link, &id, reaction),
            Ok(Packet::Chat(line)) => self.on_chat(link, &line),
            Ok(Packet::Letter(parcel)) => {
                self.tell_direct(direct::Input::Received { link, parcel })
            }
            Ok(Packet::Rotation(endorsed)) => {
                let heard = self.keyring.hear(self.now, &endorsed);
                self.on_rotation(link, heard);
            }
            Ok(Packet::Ends(ends)) => self.on_ends(link, &ends),
            Ok(Packet::Sealed { .. }) => self.hears_sealed = true,
            // Full nodes send other packets until they know that this is a light node.
            Ok(_) => {}
            Err(malformed) => self.penalise(link, malformed.into()),
        }
    }

    fn on_answer(&mut self, link: LinkId, answer: LightAnswer) {
        let subject = answer.subject;
        let mut least = None;
        let mut ids: Vec<QuestionId> = Vec::new();
        if subject == Subject::Headers {
            let neighbour = self.neighbours.get_mut(&link);
            least = neighbour.and_then(|it| it.asked.take()).map(|(height, _)| height);
        }
        for (id, pending) in &self.pending {
            if let Some((asked, height, _)) = pending.asked
                && (asked, pending.subject) == (link, subject)
            {
                least = least.max(Some(height));
                ids.push(*id);
            }
        }
        // Nothing waits for an answer that comes too late.
        let Some(least) = least else { return };
        if self.request_slices(link, &answer.found) && !matches!(answer.found, Found::Absent(_)) {
            // Retry; the proof now fits.
            for (_, pending) in self.pending.iter_mut().filter(|(id, _)| ids.contains(id)) {
                pending.asked = None;
            }
            return;
        }
        let before = self.follower.height();
        let epoch = self.follower.epoch();
        let judged = self.follower.judge(&subject, least, answer);
        if self.follower.epoch() != epoch {
            self.enter_epoch();
            self.keyring.begin_handover(self.now);
        }
        if self.follower.lacks_end() {
            self.ask_for_end();
        }
        self.report_progress(before);
        match judged {
            Ok(Judged::Proven(proven)) => {
                for id in ids {
                    self.pending.remove(&id);
                    self.answer(id, Ok(proven.clone()));
                }
            }
            Ok(Judged::Nothing(lack)) => self.try_others(&ids, NoProof::Lack(lack)),
            Err(Lie::Unproven(fault)) => {
                self.try_others(&ids, NoProof::Lied);
                self.penalise(link, fault);
            }
            Err(Lie::Contradiction(reason)) => self.halt(reason),
        }
    }

    /// Asks a neighbour for compact absence proofs when its answer first shows a crowded bucket.
    /// Returns whether it did.
    fn request_slices(&mut self, link: LinkId, found: &Found) -> bool {
        let is_crowded = matches!(found, Found::Nothing(Lack::TooLarge))
            || matches!(found, Found::Absent(part) if part.len() > CROWDED_ENTRIES);
        let Some(neighbour) = self.neighbours.get_mut(&link) else { return false };
        let is_first = is_crowded && !core::mem::replace(&mut neighbour.sends_slices, true);
        if is_first {
            self.unicast(link, &READS_SLICES);
        }
        is_first
    }

    /// Asks how the epoch ended, unless that is under way.
    fn ask_for_end(&mut self) {
        let subject = Subject::Entry(StateKey::End(self.follower.epoch()));
        if self.of_outbox.values().all(|asked| *asked != subject) {
            let id = self.add_question(subject);
            self.of_outbox.insert(id, subject);
        }
    }

    /// The next validators are known.
    fn enter_epoch(&mut self) {
        let (validators, epoch) = (self.follower.validators(), self.follower.epoch());
        let peers: Vec<PeerId> =
            validators.indexes().filter_map(|index| validators.peer(index)).collect();
        let faults = validators.faults();
        let input = mesh::Input::Validators { peers: peers.iter().copied().collect() };
        self.mesh.handle(self.now, input);
        self.keyring.enter_epoch(epoch, peers, faults);
        self.look_at = self.now;
    }

    /// The neighbour that was asked has no answer to these questions.
    fn try_others(&mut self, ids: &[QuestionId], why: NoProof) {
        for id in ids {
            if let Some(pending) = self.pending.get_mut(id) {
                pending.tried.extend(pending.asked.take().map(|(link, ..)| link));
                pending.why = why;
            }
        }
    }

    /// Reports the newest header, if it is above `before`.
    fn report_progress(&mut self, before: Height) {
        let Some(tip) = self.follower.tip().filter(|tip| tip.height > before) else { return };
        let Header { height, view, time, .. } = *tip;
        let hash = tip.hash();
        self.pause = SHORTEST_PAUSE;
        self.look_at = self.look_at.min(self.now + self.pause);
        // A header does not say how many transactions its block has.
        self.notify(Notice::Finalized { height, view, hash, time, transactions: 0 });
        if let Some(kept) = self.follower.kept() {
            self.outputs.push_back(LightOutput::Keep(kept.into()));
        }
    }

    fn halt(&mut self, reason: String) {
        for id in core::mem::take(&mut self.pending).into_keys() {
            self.answer(id, Err(NoProof::Halted));
        }
        self.outbox.halt();
        self.work_on_outbox();
        self.halted = Some(reason.clone());
        self.notify(Notice::Halted { reason });
    }

    /// Asks the next neighbour for headers, if it is time. Returns whether it did.
    fn look(&mut self) -> bool {
        if self.now < self.look_at || self.neighbours.is_empty() {
            return false;
        }
        if self.outbox.is_busy() {
            self.pause = LOOK_EVERY;
        }
        self.look_at = self.now + self.pause;
        self.pause = (self.pause * 2).clamp(SHORTEST_PAUSE, LONGEST_PAUSE);
        let after = self.neighbours.range(LinkId(self.last_asked.0 + 1)..).map(|(link, _)| *link);
        let next = after.chain(self.neighbours.keys().copied()).next();
        if let Some(link) = next {
            self.last_asked = link;
            self.ask_for_headers(link);
        }
        true
    }

    fn ask_for_headers(&mut self, link: LinkId) {
        let (above, now) = (self.follower.height(), self.now);
        let Some(neighbour) = self.neighbours.get_mut(&link) else { return };
        if let Some((_, since)) = neighbour.asked {
            if now < since + PATIENCE {
                return;
            }
            neighbour.failures = neighbour.failures.saturating_add(1);
        }
        neighbour.asked = Some((above, now));
        self.unicast(link, &Packet::AskLight(Question { above, subject: Subject::Headers }));
    }

    /// Sends questions to neighbours, and gives up those that nobody can answer. Returns whether it
    /// sent any.
    fn pursue(&mut self) -> bool {
        let now = self.now;
        let mut asked = false;
        for id in self.pending.keys().copied().collect::<Vec<_>>() {
            let Some(pending) = self.pending.get_mut(&id) else { continue };
            if let Some((link, _, until)) = pending.asked {
                if now < until && now < pending.ends {
                    continue;
                }
                pending.asked = None;
                pending.tried.insert(link);
                pending.why = NoProof::TooSlow;
                if let Some(neighbour) = self.neighbours.get_mut(&link) {
                    neighbour.failures = neighbour.failures.saturating_add(1);
                }
            }
            let untried = self.neighbours.iter().filter(|(link, _)| !pending.tried.contains(link));
            let next = untried.min_by_key(|(_, it)| it.failures).map(|(link, _)| *link);
            let is_over = now >= pending.ends;
            match next.filter(|_| !is_over) {
                Some(link) => {
                    let above = self.follower.height();
                    pending.asked = Some((link, above, now + PATIENCE));
                    let subject = pending.subject;
                    self.unicast(link, &Packet::AskLight(Question { above, subject }));
                    asked = true;
                }
                // Time is up, or all neighbours were asked.
                None if is_over || pending.why != NoProof::NoNeighbour => {
                    let why = pending.why;
                    self.pending.remove(&id);
                    self.answer(id, Err(why));
                }
                None => {}
            }
        }
        asked
    }

    /// Has the outbox do what is due. Returns whether anything was.
    fn work_on_outbox(&mut self) -> bool {
        self.outbox.advance(self.now, &self.follower);
        let mut was_due = false;
        while let Some(output) = self.outbox.poll() {
            was_due = true;
            match output {
                outbox::Output::Tell(link, signed) => {
                    self.unicast(link, &Packet::Transaction(signed));
                }
                outbox::Output::Prove(subject) => {
                    let id = self.add_question(subject);
                    self.of_outbox.insert(id, subject);
                }
                outbox::Output::AskForHeaders(link) => self.ask_for_headers(link),
                outbox::Output::Submitted(submission, answer) => {
                    self.outputs.push_back(LightOutput::Submitted { submission, answer });
                }
                outbox::Output::Notify(notice) => self.notify(notice),
                outbox::Output::Blame(link, fault) => self.penalise(link, fault),
            }
        }
        was_due
    }

    /// The links to full nodes.
    pub(crate) fn links(&self) -> impl Iterator<Item = LinkId> {
        self.neighbours.keys().copied()
    }

    pub(crate) fn unicast(&mut self, link: LinkId, packet: &Packet) {
        let Some(to) = self.mesh.peer(link) else { return };
        let place = Place::Between { from: self.address.peer, to };
        let (Traits { lane, is_sealed, .. }, message) = (packet.traits(), packet.encode());
        let message =
            if is_sealed { seal(&self.keyring, None, lane, place, message) } else { message };
        self.mesh.handle(self.now, mesh::Input::Unicast { link, lane, message });
    }

    pub(crate) fn penalise(&mut self, link: LinkId, fault: Fault) {
        self.mesh.handle(self.now, mesh::Input::Penalise { link, fault });
    }

    fn answer(&mut self, question: QuestionId, answer: Result<Proven, NoProof>) {
        match self.of_outbox.remove(&question) {
            Some(subject) => self.outbox.on_proof(&subject, &answer),
            None => self.outputs.push_back(LightOutput::Answer { question, answer }),
        }
    }

    fn act(&mut self, action: Action) {
        self.outputs.push_back(LightOutput::Action(action));
    }

    pub(crate) fn notify(&mut self, notice: Notice) {
        self.act(Action::Notify(notice));
    }
}
