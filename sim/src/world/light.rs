//! Drives light nodes: submits their players' commands, requests proofs and subscribes as a
//! client does, and passes everything that they accept to
//! [`Beliefs`](super::beliefs::Beliefs).

use std::collections::VecDeque;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Operation, StateKey, TableId, TransactionId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::{Action, Command, CommandError, CommandId, Notice};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::{Proven, Query, RequestId};
use bitcraps_protocol::node::{Light, Node};
use bitcraps_protocol::receipt::Trust;
use bitcraps_protocol::wire::List;
use bytes::Bytes;

use super::World;
use super::beliefs::Belief;
use super::subscriptions::Receipts;
use crate::process::Process;
use crate::recorder::Kind;

/// Largest number of light nodes that send a query with every command. With more, they take turns.
const CURIOUS: u64 = 8;
/// Largest number of light nodes that subscribe.
const SUBSCRIBERS: usize = 6;
/// Number of blocks after which a subscriber moves on to the next table.
const BLOCKS_PER_TABLE: u64 = 64;
/// Number of distinct saved headers that light nodes can share.
const SHARED_HEADERS: usize = 16;

/// The driver's state for one light node.
#[derive(Debug, Default)]
pub(super) struct Client {
    /// Commands of the current process that are neither accepted nor refused yet.
    pub(super) submissions: SortedMap<CommandId, Command>,
    /// Unanswered queries of the current process.
    pub(super) requests: SortedMap<RequestId, Query>,
    /// The height of the newest pushed entries, if the current process has subscribed.
    pub(super) pushed: Option<Height>,
    pub(super) receipts: Receipts,
    /// The table that it subscribes to, if it does not move from one to the next.
    pub(super) table: Option<TableId>,
    /// Whether it has only the links that it dials.
    pub(super) dials_itself: bool,
}

/// The headers that light nodes have saved last. Each includes certificates, so that thousands of
/// copies would take hundreds of megabytes.
#[derive(Debug, Default)]
pub(super) struct SavedHeaders(VecDeque<Bytes>);

impl SavedHeaders {
    fn intern(&mut self, bytes: Bytes) -> Bytes {
        if let Some(known) = self.0.iter().find(|known| **known == bytes) {
            return known.clone();
        }
        self.0.truncate(SHARED_HEADERS - 1);
        self.0.push_front(bytes.clone());
        bytes
    }
}

impl World {
    /// Returns the running light node with this index.
    pub fn light_node(&self, node: usize) -> Option<&Node<Light>> {
        self.nodes[node].process.as_ref().and_then(Process::light)
    }

    /// Whether a node's player is waiting for the result of a command.
    pub(crate) fn is_waiting(&self, node: usize) -> bool {
        let it = &self.nodes[node];
        !(it.commands.is_empty() && it.client.submissions.is_empty())
    }

    /// Submits a command at a light node, if it is running.
    pub(super) fn submit_light(
        &mut self,
        index: usize,
        command: Command,
    ) -> Option<Result<CommandId, CommandError>> {
        self.subscribe(index);
        let query = self.query_for(index, &command);
        if let Command::Operate(operation) = &command {
            self.checks.attempted(index, operation);
        }
        let is_timed = self.is_timed(index);
        let it = &mut self.cluster.nodes[index];
        let now = it.clock.local(self.cluster.now);
        let Some(Process::Light(node)) = &mut it.machine.process else { return None };
        let outcome = node.submit(now, command.clone());
        match outcome {
            Ok(id) if is_timed => self.stopwatch.queued(self.cluster.now, index, id, &command),
            Err(_) if is_timed => self.stopwatch.refused(self.cluster.now, index, &command),
            Ok(_) | Err(_) => {}
        }
        if let Ok(submission) = outcome {
            it.client.submissions.insert(submission, command);
        }
        if let Some(query) = query
            && let Ok(request) = node.ask(now, query)
        {
            it.client.requests.insert(request, query);
        }
        self.note(Kind::Submit, index, u64::from(outcome.is_ok()));
        self.drain_actions(index);
        Some(outcome)
    }

    /// Starts a query at a light node. Returns `None` if that is down or refuses it.
    pub(crate) fn query(&mut self, index: usize, query: Query) -> Option<RequestId> {
        let it = &mut self.cluster.nodes[index];
        let Some(Process::Light(node)) = &mut it.machine.process else { return None };
        let request = node.ask(it.machine.clock.local(self.cluster.now), query).ok();
        it.client.requests.extend(request.map(|request| (request, query)));
        self.drain_actions(index);
        request
    }

    /// Subscribes to a light node's account, and to a table with its game and rolls. A third of the
    /// processes never subscribe, and a program makes its own subscription.
    pub(super) fn subscribe(&mut self, index: usize) {
        let (number, it) =
            (index - self.run_config.full_node_count(), &mut self.cluster.nodes[index]);
        let is_spared = number >= SUBSCRIBERS || (number + it.life as usize).is_multiple_of(3);
        if is_spared || it.program.is_some() {
            return;
        }
        let tables: Vec<_> =
            self.beliefs.newest_state().iter().flat_map(|it| it.tables()).collect();
        let turn = number + (it.height.0 / BLOCKS_PER_TABLE) as usize;
        let chosen = tables.iter().find(|(id, _)| Some(*id) == it.client.table);
        let table = chosen.or(tables.get(turn % tables.len().max(1)));
        let keys =
            table.iter().flat_map(|(id, it)| [StateKey::Table(*id), StateKey::Game(it.owner)]);
        let keys = keys.chain([StateKey::Account(it.keypair.peer())]).collect();
        // Receipts are verified with real signatures only.
        let rolls = table.map(|(id, _)| *id).filter(|_| !self.run_config.stand_in);
        if let Some(Process::Light(node)) = &mut it.machine.process {
            node.subscribe(
                it.machine.clock.local(self.cluster.now),
                List::new(keys).expect("three keys"),
                rolls,
            );
            it.client.pushed.get_or_insert(Height(0));
            it.client.receipts.follow(rolls);
        }
    }

    /// Checks what a light node was pushed.
    fn believe_push(&mut self, index: usize, query: Query, proven: Proven) {
        if let Proven::Entry(header, _) = &proven {
            self.count("light node was pushed an entry");
            if self.nodes[index].client.pushed.replace(header.height) > Some(header.height) {
                let message = format!("a light node went back to height {}", header.height);
                self.violate(crate::checks::Check::Agreement, index, message);
            }
        } else if let Query::Receipt { table, round, .. } = query {
            self.count("light node was pushed a receipt");
            self.check_pushed_roll(index, table, round);
        }
        self.on_proven(index, query, proven);
    }

    /// Subscribes a light node to a table, which makes it a spectator.
    pub(super) fn watch_table(&mut self, index: usize, table: TableId) {
        let it = &mut self.cluster.nodes[index];
        let now = it.clock.local(self.cluster.now);
        let Some(Process::Light(node)) = &mut it.machine.process else { return };
        let keys = List::new(vec![StateKey::Table(table)]).expect("one key");
        node.subscribe(now, keys, Some(table));
        it.client.receipts.follow(Some(table));
        self.drain_actions(index);
    }

    /// Chooses what a client looks up along with a command.
    fn query_for(&mut self, node: usize, command: &Command) -> Option<Query> {
        let rng = &mut self.curiosity;
        if rng.below(u64::from(self.run_config.light)) >= CURIOUS {
            return None;
        }
        let own = self.cluster.nodes[node].keypair.peer();
        let tables: Vec<_> = self.beliefs.newest_state()?.tables().collect();
        let table = tables.get(rng.below(tables.len() as u64) as usize);
        Some(match (rng.below(8), table, command) {
            (0, ..) => Query::Entry(StateKey::Account(PeerId(rng.bytes32()))),
            (1, _, Command::Operate(Operation::Transfer { to, .. })) => {
                Query::Entry(StateKey::Account(to.peer))
            }
            (1..5, Some((_, entry)), Command::Operate(Operation::Game(_))) => {
                Query::Entry(StateKey::Game(entry.owner))
            }
            // Receipts are verified with real signatures only.
            (2, Some((table, entry)), _) if !self.run_config.stand_in => {
                let round = Round(entry.table.round().0.saturating_sub(1));
                Query::Receipt { table: *table, round, player: None }
            }
            (2..6, Some((table, _)), _) => Query::Entry(StateKey::Table(*table)),
            _ => Query::Entry(StateKey::Account(own)),
        })
    }

    /// Executes the actions of a light node.
    pub(super) fn drain_light_actions(&mut self, index: usize) {
        self.believe_headers(index);
        while let Some(action) = self.nodes[index].process.as_mut().and_then(Process::poll) {
            match action {
                Action::Notify(notice) => self.on_light_notice(index, notice),
                action => self.execute(index, action),
            }
        }
    }

    pub(super) fn keep_headers(&mut self, index: usize, bytes: Bytes) {
        self.nodes[index].headers = Some(self.saved_headers.intern(bytes));
    }

    pub(crate) fn forget_headers(&mut self, index: usize) {
        self.nodes[index].headers = None;
    }

    /// Handles answers, and the first result of each command.
    fn on_light_notice(&mut self, node: usize, notice: Notice) {
        self.stopwatch.dequeue(self.now, node, &notice);
        self.tell_program(node, &notice);
        let client = &mut self.nodes[node].client;
        match notice {
            Notice::Pushed { query, proven } => self.believe_push(node, query, proven),
            Notice::Answered { request, result } => {
                match client.requests.remove(&request).zip(result.ok()) {
                    Some((query, proven)) => self.on_proven(node, query, proven),
                    None => self.count("light node got no proof"),
                }
            }
            Notice::Accepted { id, transaction }
                if let Some(command) = client.submissions.remove(&id) =>
            {
                self.on_accepted(node, transaction, &command);
            }
            Notice::Failed { id, transaction, .. }
                if let Some(command) = client.submissions.remove(&id) =>
            {
                self.count("operation refused");
                transaction.into_iter().for_each(|signed| self.on_refused(node, signed, &command));
            }
            Notice::InDoubt { id, is_last, .. } => {
                let is_first = client.submissions.remove(&id).is_some();
                if is_first || !is_last {
                    self.count("light node left a refusal unconfirmed");
                }
                if is_first {
                    self.count("operation refused")
                } else {
                    self.on_notice(node, notice)
                }
            }
            notice => self.on_notice(node, notice),
        }
    }

    /// Has the checks make sure that a refused transaction never becomes final.
    fn on_refused(&mut self, node: usize, transaction: TransactionId, command: &Command) {
        self.count("light node confirmed a refusal");
        // An equal operation that is queued can become the same transaction.
        if let Command::Operate(operation) = command
            && self.nodes[node].client.submissions.values().all(|other| other != command)
            && !self.has_branches()
        {
            self.checks.refused(self.now, node, transaction, operation);
        }
    }

    /// Checks the headers that a light node has accepted since the last call.
    fn believe_headers(&mut self, node: usize) {
        let Some(follower) = self.light_node(node).map(|light| light.follower()) else { return };
        let (before, height) = (self.nodes[node].height, follower.height());
        let new = (before.0.saturating_add(1)..=height.0).rev().map(Height);
        let headers: Vec<_> = new.map_while(|height| follower.header(height).copied()).collect();
        self.nodes[node].height = height;
        for header in headers {
            self.believe(node, header.height, Belief::Block(header.hash()));
        }
    }

    fn on_accepted(&mut self, node: usize, transaction: TransactionId, command: &Command) {
        self.count("operation accepted");
        self.count("light node's command accepted");
        if matches!(command, Command::Operate(Operation::Bet { .. })) {
            self.count("light node's bet accepted");
        }
        if matches!(command, Command::Operate(operation) if operation.as_claim().is_some()) {
            self.count("light node claimed an invitation");
        }
        self.accepted(node, transaction, command);
    }

    fn on_proven(&mut self, node: usize, query: Query, proven: Proven) {
        match (proven, query) {
            (Proven::Entry(header, entry), Query::Entry(key)) => {
                self.believe(node, header.height, Belief::Block(header.hash()));
                self.believe(node, header.height, Belief::Entry(key, entry));
            }
            (Proven::Receipt(receipt, proven), Query::Receipt { table, round, .. }) => {
                let (header, dice) = (proven.header, proven.settlement.dice);
                self.count("light node verified a receipt");
                let trusted = [Trust::Genesis(&self.genesis), Trust::Header(&header)];
                self.checks.receipt(self.now, node, &receipt, &trusted);
                self.believe(node, header.height, Belief::Block(header.hash()));
                self.believe(node, header.height, Belief::Dice(table, round, dice));
            }
            (proven, query) => {
                let message = format!("a light node answers {query:?} with {proven:?}");
                self.violate(crate::checks::Check::Agreement, node, message);
            }
        }
    }

    /// Passes a light node's notice to the checks, once they know the blocks that it knows.
    pub(super) fn believe_notice(&mut self, node: usize, notice: &Notice) {
        let height = self.nodes[node].height;
        self.believe(node, height, Belief::Notice(notice.clone()));
        if let Notice::Settled { table, round, dice } | Notice::Rolled { table, round, dice, .. } =
            *notice
        {
            self.believe(node, height, Belief::Dice(table, round, dice));
        }
    }
}
