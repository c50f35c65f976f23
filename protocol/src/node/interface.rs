//! [`Node`]: the interface between a driver and a node of any [`Role`].

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::{Deref, DerefMut};
use core::time::Duration;

use super::common::neighbours::NeighbourHeights;
use super::common::status::Status;
use super::full::{Full, StartError};
use super::light::Light;
use super::relay::Relay;
use super::role::{Role, Setup};
use crate::chain::{SignedTransaction, TransactionId};
use crate::chat::{Line, Room};
use crate::collections::SortedMap;
use crate::consensus::halt::Halt;
use crate::event::{Action, Command, CommandError, CommandId, Endpoint, Event, Record};
use crate::hooks;
use crate::identity::{PeerId, SignatureError};
use crate::night::{Dossier, NightId};
use crate::time::Time;
use crate::wire::DecodeError;

/// A node of a BitCraps network. The [crate documentation](crate) describes how to drive it.
///
/// Every role is driven by the same four methods: [`handle`](Self::handle),
/// [`submit`](Self::submit), [`poll`](Self::poll) and [`deadline`](Self::deadline). A node
/// dereferences to its role, which has the methods that only it can offer.
///
/// | type | setup | its role adds |
/// |---|---|---|
/// | `Node`, which is `Node<Full>` | [`Setup::new`] | [`Full::state`] and other reads of the chain |
/// | `Node<Light>` | [`Setup::light`] | [`Light::ask`] and [`Light::subscribe`] |
/// | `Node<Relay>` | [`Setup::relay`] | nothing |
///
/// A reference to any of them converts to one to `Node<dyn Role>`. [`AnyNode`] owns a node whose
/// role is chosen at run time.
///
/// With the feature `simulation`, a node can be cloned. That panics if it has an encrypted link.
///
/// # Examples
///
/// A sole validator, set up as in the crate's example, transfers chips:
///
/// ```
/// # use bitcraps_protocol::chain::{Genesis, ValidatorCard};
/// # use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
/// # use bitcraps_protocol::time::{BlockTime, Time};
/// # use bitcraps_protocol::wire::Text;
/// use bitcraps_protocol::chain::Operation;
/// use bitcraps_protocol::craps::Chips;
/// use bitcraps_protocol::event::{Action, Event, Notice};
/// use bitcraps_protocol::node::{Node, Setup};
///
/// # let keypair = Keypair::from_seed([1; 32]);
/// # let proof = ProofOfWork::mine(keypair.peer(), 8);
/// # let card = ValidatorCard::new(&keypair, proof);
/// # let chips = vec![(card.address, Chips(1_000))];
/// # let time = BlockTime(1_800_000_000_000);
/// # let genesis = Genesis::new(Text::new("kitchen")?, vec![card], chips, time, 8)?;
/// # let friend = Address::mine(Keypair::from_seed([3; 32]).peer(), 8);
/// let mut now = Time::ZERO;
/// let mut node = Node::new(Setup::new(genesis, keypair, proof, [2; 32]), now, [])?;
///
/// node.submit(now, Operation::Transfer { to: friend, amount: Chips(10) }.into())?;
/// loop {
///     match node.poll() {
///         // A real driver writes and syncs the record first.
///         Some(Action::Persist { position, .. }) => {
///             node.handle(now, Event::Persisted { position });
///         }
///         Some(Action::Notify(Notice::Done { .. })) => break,
///         Some(Action::Notify(Notice::Failed { error, .. })) => Err(error)?,
///         Some(_) => {}
///         None => {
///             now = node.deadline().ok_or("the node has halted")?;
///             node.handle(now, Event::Tick);
///         }
///     }
/// }
/// assert_eq!(node.state().account(&friend.peer).map(|account| account.balance), Some(Chips(10)));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct Node<R: ?Sized = Full>(pub(super) R);

impl<R: Role> Node<R> {
    /// Creates a node, and restores a full one from its journal.
    ///
    /// `records` is the journal, oldest first, from the beginning or from a checkpoint whose
    /// snapshot is complete. It is empty for a new node, a light node and a relay. Pass only this
    /// node's own records: the signatures in their blocks are not verified again.
    ///
    /// A network that has no blocks starts with the newest rules, unless it has more than 128
    /// validators. An existing network keeps its rules.
    ///
    /// # Errors
    ///
    /// Fails if a record is malformed or inconsistent with the earlier ones, or if the role has no
    /// journal. Success does not show that the journal is intact: a missing or altered vote goes
    /// unnoticed, and so may another node's journal.
    /// [`JournalFile`](crate::journal::JournalFile) detects most of that, and states its limits.
    pub fn new(
        setup: Setup<R>,
        now: Time,
        records: impl IntoIterator<Item = Record>,
    ) -> Result<Self, StartError> {
        let _hooks = hooks::suspend();
        R::start(setup, now, &mut records.into_iter()).map(Self)
    }
}

impl<R: Role + ?Sized> Node<R> {
    /// Handles an event. `now` must not be earlier than in the previous call.
    ///
    /// Never fails: a peer's misbehaviour is reported as an action.
    pub fn handle(&mut self, now: Time, event: Event) {
        self.0.handle(now, event);
    }

    /// Starts a command of the local player. Its results arrive as notices with the returned id;
    /// [`CommandId`] gives their order.
    ///
    /// # Errors
    ///
    /// Fails and changes nothing if the node can tell at once that the command would fail. A full
    /// node tries it after the transactions that are already pending.
    pub fn submit(&mut self, now: Time, command: Command) -> Result<CommandId, CommandError> {
        self.0.submit(now, command)
    }

    /// Returns the next action. Call it until it returns `None`, after `new` and after every
    /// method that takes `&mut self`.
    pub fn poll(&mut self) -> Option<Action> {
        self.0.poll()
    }

    /// Returns when the next [`Event::Tick`] is due; always later than the last call's `now`.
    pub fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }

    /// Returns the node's current status. A light node leaves out what needs the state, and a relay
    /// all about the chain.
    pub fn status(&self) -> Status {
        self.0.status()
    }

    /// Returns why the node has halted, or `None` if it is running. It is set by the time that
    /// [`Notice::Halted`](crate::event::Notice::Halted) is polled.
    pub fn halted(&self) -> Option<&Halt> {
        self.0.halted()
    }

    /// Compares the final heights that the neighbours claim with this node's.
    pub fn neighbour_heights(&self) -> NeighbourHeights {
        self.0.neighbour_heights()
    }

    /// Returns the [discovered](Event::Discovered) endpoints whose node is connected, in either
    /// direction.
    pub fn reached(&self) -> impl Iterator<Item = &Endpoint> {
        self.0.mesh().reached()
    }

    /// Returns the other validators, with the endpoints that each announced on its open links. A
    /// driver stores them and reports them as [`Event::Discovered`] after a restart, except for the
    /// page endpoints, which are for tickets. A relay knows no validators.
    pub fn validator_endpoints(&self) -> SortedMap<PeerId, Vec<Endpoint>> {
        self.0.validator_endpoints()
    }

    /// Returns this node's own pending transactions, each with a no-op that can be submitted to
    /// cancel it. Whichever of the two becomes final first excludes the other.
    pub fn withdrawals(&self) -> Vec<(TransactionId, SignedTransaction)> {
        self.0.withdrawals()
    }

    /// Returns the latest chat lines in a room, oldest first.
    pub fn lines(&self, room: Room) -> impl Iterator<Item = &Line> {
        self.0.lines(room)
    }

    /// Follows a game's latest `night`, and keeps its records. A full node also fetches the game's
    /// earlier ones, and serves them to peers. Call it again after each block, which repeats lost
    /// requests. At most eight games are followed, and none by a relay.
    pub fn follow_night(&mut self, now: Time, night: NightId) {
        self.0.follow_night(now, night);
    }

    /// Returns the verified records of a night.
    pub fn night_records(&self, night: NightId) -> Option<&Dossier> {
        self.0.night_records(night)
    }

    /// Lists the records of all games that the driver has followed. It should store them, and
    /// [add](Self::add_night_records) them after a restart.
    pub fn all_night_records(&self) -> impl Iterator<Item = &Dossier> {
        self.0.all_night_records()
    }

    /// Returns a number that grows whenever that list changes.
    pub fn night_records_version(&self) -> u64 {
        self.0.night_records_version()
    }

    /// Adds stored records.
    ///
    /// # Errors
    ///
    /// Fails if a signature is invalid.
    pub fn add_night_records(
        &mut self,
        now: Time,
        dossier: &Dossier,
    ) -> Result<(), SignatureError> {
        self.0.add_night_records(now, dossier)
    }

    /// Serializes the peers' penalty points and bans, for [`recall_faults`](Self::recall_faults).
    pub fn faults(&self) -> Vec<u8> {
        self.0.mesh().faults()
    }

    /// Restores the penalty points and bans that [`faults`](Self::faults) returned `elapsed` ago.
    ///
    /// # Errors
    ///
    /// Fails and changes nothing if `faults` is malformed.
    pub fn recall_faults(
        &mut self,
        now: Time,
        faults: &[u8],
        elapsed: Duration,
    ) -> Result<(), DecodeError> {
        self.0.mesh_mut().recall_faults(now, faults, elapsed)
    }
}

impl<R: ?Sized> Deref for Node<R> {
    type Target = R;

    fn deref(&self) -> &R {
        &self.0
    }
}

impl<R: ?Sized> DerefMut for Node<R> {
    fn deref_mut(&mut self) -> &mut R {
        &mut self.0
    }
}

/// A node whose role is chosen at run time. It dereferences to a [`Node`].
#[derive(Debug)]
#[cfg_attr(feature = "simulation", derive(Clone))]
pub enum AnyNode {
    /// A full node.
    Full(Box<Node>),
    /// A light node.
    Light(Box<Node<Light>>),
    /// A relay.
    Relay(Box<Node<Relay>>),
}

impl AnyNode {
    /// Returns the node if it is a full one.
    pub fn full(&self) -> Option<&Node> {
        if let Self::Full(node) = self { Some(node) } else { None }
    }

    /// Returns the node if it is a full one.
    pub fn full_mut(&mut self) -> Option<&mut Node> {
        if let Self::Full(node) = self { Some(node) } else { None }
    }

    /// Returns the node if it is a light one.
    pub fn light(&self) -> Option<&Node<Light>> {
        if let Self::Light(node) = self { Some(node) } else { None }
    }

    /// Returns the node if it is a light one.
    pub fn light_mut(&mut self) -> Option<&mut Node<Light>> {
        if let Self::Light(node) = self { Some(node) } else { None }
    }
}

impl From<Node> for AnyNode {
    fn from(node: Node) -> Self {
        Self::Full(Box::new(node))
    }
}

impl From<Node<Light>> for AnyNode {
    fn from(node: Node<Light>) -> Self {
        Self::Light(Box::new(node))
    }
}

impl From<Node<Relay>> for AnyNode {
    fn from(node: Node<Relay>) -> Self {
        Self::Relay(Box::new(node))
    }
}

impl Deref for AnyNode {
    type Target = Node<dyn Role>;

    fn deref(&self) -> &Self::Target {
        match self {
            Self::Full(node) => &**node,
            Self::Light(node) => &**node,
            Self::Relay(node) => &**node,
        }
    }
}

impl DerefMut for AnyNode {
    fn deref_mut(&mut self) -> &mut Self::Target {
        match self {
            Self::Full(node) => &mut **node,
            Self::Light(node) => &mut **node,
            Self::Relay(node) => &mut **node,
        }
    }
}
