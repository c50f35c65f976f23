//! One real node, and a chain that the test decides with the keys of the other validators.
//!
//! The node fetches each block as a final one, so views and time can be skipped at no cost. Its
//! monotonic clock hardly moves, so no view times out. Every transaction that it submits by itself
//! is compared with the [model](Governance) at once, and the [`History`] of rolls with the state.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use bitcraps_protocol::beacon::generation::SignedRecord;
use bitcraps_protocol::beacon::{DiceKeyId, ShareSecret};
use bitcraps_protocol::block::{Header, Parent, ValidatorIndex, View};
use bitcraps_protocol::chain::{
    Chain, Change, Genesis, Nonce, Operation, SignedTransaction, Slot, State, Transaction,
    ValidatorCard, VerifiedTransaction, rules,
};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::{
    Block, Decided, Finalization, Justification, Message, Notarization, Request, Statement, Status,
    ViewRequest, Vote,
};
use bitcraps_protocol::event::{Event, LinkId, Record};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::node::{JournalState, Node, Setup};
use bitcraps_protocol::receipt::History;
use bitcraps_protocol::simulation::{Agreement, Outgoing, Packet, Simulation, To};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::List;
use bytes::Bytes;

use super::super::fixture::{Identity, RICH, STAND_IN, START, genesis};
use super::super::neighbours::Rig;
use super::super::same;
use super::super::script::{GREETING, in_epoch};
use crate::adversary;
use crate::isolated::conformance::response_to;
use crate::isolated::rng::TestRng;
use crate::oracle::{Governance, Local, quorum};

/// The accounts besides those of the first validators.
const PLAYERS: usize = 8;

/// The monotonic time of one block, in which the budgets of links refill.
const STEP: Duration = Duration::from_millis(5);

/// The settings for cheap signatures, with which no receipt and no accusation by votes verifies.
pub(super) fn stand_in() -> Simulation {
    Simulation { signatures: STAND_IN, ..Simulation::default() }
}

pub(super) struct Stage {
    pub(super) genesis: Genesis,
    /// The owners of the accounts, starting with the first validators.
    pub(super) members: Vec<Identity>,
    /// The member whose node is tested. It is a validator only among four or more.
    pub(super) own: usize,
    pub(super) rig: Rig<Node>,
    pub(super) chain: Chain,
    /// The node's wall clock, and the earliest time of the next block.
    pub(super) clock: BlockTime,
    /// The earliest view of the next block.
    pub(super) view: View,
    /// The members that neither vote nor lead.
    pub(super) absent: SortedSet<usize>,
    /// The final headers, with their leaders and those of the views that they skip.
    pub(super) history: Vec<(Header, usize, Vec<usize>)>,
    /// The dice keys whose coins are never recorded.
    pub(super) withheld: SortedSet<DiceKeyId>,
    pub(super) shares: SortedMap<DiceKeyId, Vec<ShareSecret>>,
    /// Reads the rolls from the final blocks alone.
    pub(super) rolls: History,
    pub(super) removes_dealers: bool,
    pub(super) requested: Option<u32>,
    /// The validators against which the node has evidence that it has not submitted.
    pub(super) unaccused: SortedSet<PeerId>,
    /// The node's transactions that are in its mempool.
    pub(super) pending: Vec<SignedTransaction>,
    /// The node's votes in this epoch, and its proposals.
    pub(super) votes: Vec<Statement>,
    pub(super) proposed: Vec<Block>,
    /// The node's last request for the views of the others.
    view_request: Option<ViewRequest>,
    /// The key generation records that it has sent to single neighbours.
    pub(super) sent_records: Vec<(LinkId, SignedRecord)>,
    greetings: SortedMap<usize, u32>,
    notarization: Option<Notarization>,
    simulation: Simulation,
    source: LinkId,
}

/// The node.
impl Stage {
    /// Returns a network under these rules. From rules 2 on, it has no dice key yet.
    pub(super) fn new(
        validators: usize,
        first_rules: u32,
        simulation: Simulation,
        rng: &mut TestRng,
    ) -> Result<Self> {
        let mut members = Identity::many(validators + PLAYERS, rng);
        members.iter_mut().for_each(|it| it.keypair = simulation.signatures.equip(&it.keypair));
        let genesis = genesis(&members, validators, |_| RICH)?;
        let own = if validators < 4 { validators } else { rng.below(validators as u64) as usize };
        let simulation = Simulation { clear_links: true, holds_outgoing: true, ..simulation };
        let (rig, source) =
            boot(&genesis, &members[own], &simulation, Vec::new(), JournalState::Known, rng)?;
        let mut stage = Self {
            chain: Chain::new(&genesis),
            rolls: History::new(rig.machine.header().commitments.dice_key),
            genesis,
            members,
            own,
            rig,
            clock: START,
            view: View(1),
            absent: SortedSet::new(),
            history: Vec::new(),
            withheld: SortedSet::new(),
            shares: SortedMap::new(),
            removes_dealers: true,
            requested: None,
            unaccused: SortedSet::new(),
            pending: Vec::new(),
            votes: Vec::new(),
            proposed: Vec::new(),
            view_request: None,
            sent_records: Vec::new(),
            greetings: SortedMap::new(),
            notarization: None,
            simulation,
            source,
        };
        stage.chain.want_start_with(first_rules);
        stage.idle()?;
        stage.idle()?;
        Ok(stage)
    }

    /// Restarts the node, which forgets the requested upgrade and the greetings.
    pub(super) fn restart(&mut self, rng: &mut TestRng) -> Result<()> {
        let past = JournalState::Known;
        let journal = std::mem::take(&mut self.rig.journal);
        (self.rig, self.source) =
            boot(&self.genesis, &self.members[self.own], &self.simulation, journal, past, rng)?;
        self.rig.machine.set_dealer_removal(self.removes_dealers);
        self.requested = None;
        self.greetings.clear();
        self.wait_until(self.clock)?;
        // The others vouch for its journal (J1).
        let Some(request) = self.view_request.take() else { return Ok(()) };
        let context = self.rig.machine.validators().1;
        for (index, member) in (0..).map(ValidatorIndex).zip(self.validators()) {
            if member != self.own {
                let key = &self.members[member].keypair;
                self.tell(Message::ViewResponse(response_to(
                    &request,
                    index,
                    key,
                    &context,
                    View(0),
                )))?;
            }
        }
        Ok(())
    }

    /// Advances the node's wall clock, unless it is past `time`.
    pub(super) fn wait_until(&mut self, time: BlockTime) -> Result<()> {
        self.clock = self.clock.max(time);
        self.rig.now = self.rig.now + STEP;
        self.rig.give(Event::WallClock { unix_ms: self.clock.0 })?;
        self.rig.give(Event::Tick)?;
        self.observe()
    }

    /// Links a member for a moment, in which it announces these rules.
    pub(super) fn greet(&mut self, member: usize, version: u32) -> Result<()> {
        let link = self.link(member, version)?;
        self.rig.disconnect(link)
    }

    /// Links a member, which announces these rules.
    pub(super) fn link(&mut self, member: usize, version: u32) -> Result<LinkId> {
        let link = self.rig.connect(&self.members[member])?;
        let at_least = View(u64::MAX - u64::from(version - 1));
        let greeting = Message::Request(Request::Notarization { at_least });
        self.rig.unicast(link, &Packet::Consensus(greeting))?;
        if self.validators().contains(&member) {
            self.greetings.insert(member, version);
        }
        Ok(link)
    }

    pub(super) fn send(&mut self, packet: &Packet) -> Result<()> {
        self.rig.unicast(self.source, packet)?;
        self.observe()
    }

    pub(super) fn tell(&mut self, message: Message) -> Result<()> {
        self.send(&in_epoch(self.rig.machine.validators().1.epoch, message))
    }

    pub(super) fn local(&self) -> Local {
        Local {
            own: self.peer(self.own),
            now: Some(self.clock),
            removes_dealers: self.removes_dealers,
            requested: self.requested,
            announced: self.greetings.values().copied().min().unwrap_or(rules::NEWEST),
        }
    }

    /// Reads the node's final state for the model.
    pub(super) fn governance(&self) -> Result<Governance> {
        let node = &self.rig.machine;
        Governance::of(node.state(), node.header().view).context("the network has rules 1")
    }

    /// Checks the transactions that the node has submitted by itself.
    fn observe(&mut self) -> Result<()> {
        let earlier = self.pending.clone();
        for operation in self.take_submitted()? {
            if let Operation::Accuse { validator, .. } = &operation {
                ensure!(self.unaccused.remove(validator), "it accuses {validator:?} without cause");
                continue;
            }
            if let Err(why) = self.governance()?.permits(&self.local(), &operation) {
                bail!("it submits {operation:?} by itself, although {why}");
            }
            for signed in earlier.iter().filter(|it| self.pending.contains(it)) {
                ensure!(
                    signed.read()?.operation != operation,
                    "it repeats a pending {operation:?}"
                );
            }
        }
        Ok(())
    }

    /// Reads the node's messages. Returns its new operations, which later blocks include.
    pub(super) fn take_submitted(&mut self) -> Result<Vec<Operation>> {
        let mut operations = Vec::new();
        while let Some(Outgoing { to, message }) = self.rig.machine.outgoing() {
            let packet = match (to, Packet::decode(&message)) {
                (To::Everybody { .. }, Ok(packet)) => packet,
                (To::Link(link), Ok(Packet::KeyGeneration(signed))) => {
                    self.sent_records.push((link, signed));
                    continue;
                }
                _ => continue,
            };
            match packet {
                Packet::Transaction(signed) => {
                    let transaction = signed.read()?;
                    operations.push(transaction.operation.clone());
                    self.pending.push(signed);
                    // The transaction of an earlier process may have its nonce.
                    _ = self.chain.submit(
                        transaction.sign(&self.members[self.own].keypair, self.chain.network()),
                    );
                }
                Packet::KeyGeneration(signed) => {
                    let state = self.rig.machine.state();
                    if adversary::read(&signed).is_some_and(|it| it.epoch > state.meta().epoch) {
                        let next = state.reconfiguration().and_then(|it| it.preparing.as_ref());
                        let is_known = next.is_some_and(|it| it.rules <= rules::NEWEST);
                        let can_begin = is_known && !self.governance()?.is_preparation_blocked();
                        ensure!(can_begin, "it generates the key of an epoch that cannot begin");
                    }
                }
                Packet::Consensus(message)
                | Packet::InEpoch { agreement: Agreement::Consensus(message), .. } => match message
                {
                    Message::Vote(vote) => self.votes.push(vote.statement),
                    Message::ViewRequest(request) => self.view_request = Some(request),
                    Message::Proposal(proposal) => self.proposed.push(proposal.block),
                    _ => {}
                },
                _ => {}
            }
        }
        self.pending.retain(|it| self.rig.machine.is_waiting(&it.id()));
        Ok(operations)
    }
}

/// The members.
impl Stage {
    pub(super) fn peer(&self, member: usize) -> PeerId {
        self.members[member].peer()
    }

    pub(super) fn member(&self, peer: PeerId) -> usize {
        self.members.iter().position(|it| it.peer() == peer).expect("only members take part")
    }

    /// The current validators, by index.
    pub(super) fn validators(&self) -> Vec<usize> {
        let set = self.rig.machine.validators().0;
        set.indexes().filter_map(|it| set.peer(it)).map(|it| self.member(it)).collect()
    }

    /// The validators that the test plays.
    pub(super) fn others(&self) -> Vec<usize> {
        self.validators().into_iter().filter(|it| *it != self.own).collect()
    }

    /// The members that the test plays and that are not validators, the last one first.
    pub(super) fn players(&self) -> Vec<usize> {
        let validators = self.validators();
        (0..self.members.len())
            .rev()
            .filter(|it| *it != self.own && !validators.contains(it))
            .collect()
    }

    /// The quorum that signs certificates.
    pub(super) fn signers(&self) -> Vec<usize> {
        let present = self.others().into_iter().filter(|it| !self.absent.contains(it));
        present.take(quorum(self.validators().len())).collect()
    }

    pub(super) fn leader(&self, view: View) -> usize {
        self.validators()[usize::from(self.rig.machine.validators().0.leader(view).0)]
    }

    /// Signs a vote in the current epoch.
    pub(super) fn vote(&self, member: usize, statement: Statement) -> Vote {
        let (set, context) = self.rig.machine.validators();
        let index: ValidatorIndex = set.index(&self.peer(member)).expect("only validators vote");
        statement.sign(index, &self.members[member].keypair, &context).into_inner()
    }

    pub(super) fn quorum_of(&self, statement: Statement) -> Vec<Vote> {
        self.signers().into_iter().map(|it| self.vote(it, statement)).collect()
    }

    pub(super) fn change(&self, leave: &[usize], join: &[usize], rules: Option<u32>) -> Change {
        let card = |it: &Identity| ValidatorCard::new(&it.keypair, it.address.proof);
        let leave = List::new(leave.iter().map(|it| self.peer(*it)).collect()).expect("a few");
        let join = List::new(join.iter().map(|it| card(&self.members[*it])).collect());
        Change { leave, join: join.expect("a few"), rules }
    }

    pub(super) fn approval(&self, proposer: usize, change: &Change) -> Operation {
        Operation::Approve { proposer: self.peer(proposer), change: change.hash() }
    }
}

/// The chain.
impl Stage {
    pub(super) const fn state(&self) -> &State {
        self.chain.state()
    }

    pub(super) const fn tip(&self) -> Slot {
        self.chain.finalized().1
    }

    /// Whether the next block opens an epoch.
    pub(super) fn has_ended(&self) -> bool {
        self.rig.machine.validators().1.epoch > self.state().meta().epoch
    }

    /// Signs a transaction that only the next block can include.
    pub(super) fn sign(&self, member: usize, operation: Operation) -> VerifiedTransaction {
        let Identity { keypair, address } = &self.members[member];
        let nonce = self.chain.next_nonce(&address.peer).unwrap_or(Nonce(1));
        let expires = self.tip().height.next();
        Transaction { sender: *address, nonce, expires, operation }
            .sign(keypair, self.chain.network())
    }

    /// Offers an operation for the next block.
    pub(super) fn queue(&mut self, member: usize, operation: Operation) -> Result<()> {
        Ok(self.chain.submit(self.sign(member, operation)).map(drop)?)
    }

    /// Finalizes a block with an operation, which must be valid.
    pub(super) fn execute(&mut self, member: usize, operation: Operation) -> Result<()> {
        let signed = self.sign(member, operation.clone());
        let trial = self.chain.trial(&self.chain.finalized().0, self.clock, &signed);
        trial.map_err(|why| anyhow!("{operation:?} is rejected: {why}"))?;
        self.chain.submit(signed)?;
        self.block()
    }

    /// Has a change proposed and approved, which begins its preparation.
    pub(super) fn pass(&mut self, proposer: usize, change: &Change) -> Result<()> {
        self.execute(proposer, propose(change))?;
        let mut approvers = self.others();
        approvers.retain(|it| *it != proposer);
        approvers.extend(change.join.iter().map(|card| self.member(card.address.peer)));
        for member in approvers {
            self.queue(member, self.approval(proposer, change))?;
        }
        self.block()
    }

    /// Finalizes a block with all that is pending or due.
    pub(super) fn block(&mut self) -> Result<()> {
        self.decide(false)
    }

    /// Finalizes a block that has only coins.
    pub(super) fn idle(&mut self) -> Result<()> {
        self.decide(true)
    }

    /// Returns a child of the final block, with the commitments of its parent.
    pub(super) fn child(&self, time: BlockTime, body: Bytes) -> Block {
        let justification = Justification { parent: self.notarization.clone(), skipped: None };
        let header = Header {
            network: self.chain.network(),
            epoch: self.rig.machine.validators().1.epoch,
            view: self.view,
            height: self.tip().height.next(),
            parent: Parent { view: self.tip().view, hash: self.chain.finalized().0 },
            time,
            body: Header::body_hash(&body),
            commitments: self.rig.machine.header().commitments,
            justification: justification.hash(),
        };
        Block { header, body, justification }
    }

    fn decide(&mut self, is_empty: bool) -> Result<()> {
        self.wait_until(self.tip().time.plus_millis(1))?;
        while self.absent.contains(&self.leader(self.view)) {
            self.view = self.view.next();
        }
        let slot = Slot { view: self.view, height: self.tip().height.next(), time: self.clock };
        let coins = self.coins()?;
        let built = self.chain.build(&self.chain.finalized().0, slot, coins, is_empty);
        let (body, commitments) = built.context("the chain has lost its tip")?;
        let mut block = self.child(slot.time, body);
        block.header.commitments = commitments;
        let header = block.header;
        self.chain.check(&header, &block.body)?;
        let decided = self.certify(block)?;
        self.tell(Message::Status(Status { view: self.tip().view, finalized: slot.height }))?;
        if let Some(closing) = decided.as_end() {
            self.chain.end_epoch(decided.clone());
            self.notarization = None;
            self.votes.clear();
            self.greetings.retain(|it, _| closing.validators.contains(&self.members[*it].peer()));
        } else {
            let skipped = (header.parent.view.0 + 1..slot.view.0).map(|it| self.leader(View(it)));
            let skipped = skipped.take(self.members.len());
            self.history.push((header, self.leader(slot.view), skipped.collect()));
            let pending = self.state().meta().pending.to_vec();
            self.chain.finalize(&header.hash());
            self.check_rolls(&decided.block, &pending)?;
            self.notarization = Some(decided.notarization.clone());
        }
        self.view = self.tip().view.next();
        self.tell(Message::Decided(List::new(vec![decided])?))?;
        let node = &self.rig.machine;
        same(
            "its height and view",
            (node.header().height, node.current_view()),
            (self.tip().height, self.view),
        )
    }

    fn certify(&self, proposed: Block) -> Result<Decided> {
        let Header { view, time, .. } = proposed.header;
        let block = proposed.hash();
        let votes = self.quorum_of(Statement::Notarize { view, block, time });
        let notarization = Notarization::forge(view, block, &votes).context("too many votes")?;
        let votes = self.quorum_of(Statement::Finalize { view, block });
        Ok(Decided {
            block: proposed,
            notarization,
            finalization: Finalization::forge(view, block, &votes),
        })
    }
}

pub(super) fn propose(change: &Change) -> Operation {
    Operation::Propose { change: Box::new(change.clone()) }
}

/// Starts a node, and links the neighbour that serves it.
fn boot(
    genesis: &Genesis,
    own: &Identity,
    simulation: &Simulation,
    journal: Vec<Record>,
    past: JournalState,
    rng: &mut TestRng,
) -> Result<(Rig<Node>, LinkId)> {
    let setup = Setup::new(genesis.clone(), own.keypair.clone(), own.address.proof, rng.bytes32());
    let node = Node::simulated(Setup { past, ..setup }, simulation, Time::ZERO, journal.clone())?;
    let mut rig = Rig::new(node, genesis.network());
    rig.journal = journal;
    let source = rig.join(rng)?;
    rig.unicast(source, &GREETING)?;
    Ok((rig, source))
}
