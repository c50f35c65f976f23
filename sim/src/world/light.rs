//! Drives light nodes: submits their players' commands, requests proofs and subscribes as a
//! client does, and passes everything that they accept to
//! [`Beliefs`](super::beliefs::Beliefs).

use std::collections::BTreeMap;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Operation, StateKey, TableId};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::{Command, CommandId, Notice, Refusal};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::light::{Proven, Subject};
use bitcraps_protocol::node::{LightNode, LightOutput, NotTaken, QuestionId, SubmissionId};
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

/// The driver's state for one light node.
#[derive(Debug, Default)]
pub(super) struct Client {
    /// The newest header that the node has saved.
    pub(super) kept: Option<Bytes>,
    /// Commands of the current process that are neither accepted nor refused yet.
    pub(super) submissions: BTreeMap<SubmissionId, Command>,
    /// Unanswered queries of the current process.
    pub(super) questions: BTreeMap<QuestionId, Subject>,
    /// The height of the newest pushed entries, if the current process has subscribed.
    pub(super) pushed: Option<Height>,
    pub(super) receipts: Receipts,
}

impl World {
    /// Returns the running light node with this index.
    pub fn light_node(&self, place: usize) -> Option<&LightNode> {
        self.places[place].process.as_ref().and_then(Process::light)
    }

    /// Whether a node's player is waiting for the result of a command.
    pub(crate) fn is_waiting(&self, place: usize) -> bool {
        let it = &self.places[place];
        !(it.commands.is_empty() && it.client.submissions.is_empty())
    }

    /// Submits a command at a light node. Returns the refusal, if it is refused at once.
    pub(super) fn submit_light(&mut self, place: usize, command: Command) -> Option<Refusal> {
        self.subscribe(place);
        let subject = self.subject_for(place, &command);
        let it = &mut self.places[place];
        let now = it.clock.local(self.now);
        let Some(Process::Light(node)) = &mut it.process else { return None };
        let outcome = node.submit(now, command.clone());
        if let Ok(submission) = outcome {
            it.client.submissions.insert(submission, command);
        }
        if let Some(subject) = subject
            && let Ok(question) = node.ask(now, subject)
        {
            it.client.questions.insert(question, subject);
        }
        self.note(Kind::Submit, place, u64::from(outcome.is_ok()));
        self.carry_out(place);
        outcome.err()
    }

    /// Starts a query at a light node, if it is running.
    pub(super) fn query(&mut self, place: usize, subject: Subject) {
        let it = &mut self.places[place];
        let Some(Process::Light(node)) = &mut it.process else { return };
        if let Ok(question) = node.ask(it.clock.local(self.now), subject) {
            it.client.questions.insert(question, subject);
        }
        self.carry_out(place);
    }

    /// Subscribes to a light node's account, and to a table with its game and rolls. A third of the
    /// processes never subscribe.
    pub(super) fn subscribe(&mut self, place: usize) {
        let (number, it) = (place - self.config.full_places(), &mut self.places[place]);
        if number >= SUBSCRIBERS || (number + it.life as usize).is_multiple_of(3) {
            return;
        }
        let tables: Vec<_> =
            self.beliefs.newest_state().iter().flat_map(|it| it.tables()).collect();
        let turn = number + (it.height.0 / BLOCKS_PER_TABLE) as usize;
        let table = tables.get(turn % tables.len().max(1));
        let keys =
            table.iter().flat_map(|(id, it)| [StateKey::Table(*id), StateKey::Game(it.owner)]);
        let keys = keys.chain([StateKey::Account(it.keypair.peer())]).collect();
        // Receipts are verified with real signatures only.
        let rolls = table.map(|(id, _)| *id).filter(|_| !self.config.stand_in);
        if let Some(Process::Light(node)) = &mut it.process {
            node.subscribe(it.clock.local(self.now), List::new(keys).expect("three keys"), rolls);
            it.client.pushed.get_or_insert(Height(0));
            it.client.receipts.follow(rolls);
        }
    }

    /// Checks what a light node was pushed.
    fn believe_pushes(&mut self, place: usize) {
        while let Some(Process::Light(node)) = &mut self.places[place].process
            && let Some((subject, proven)) = node.poll_update()
        {
            if let Proven::Entry(header, _) = &proven {
                self.count("light node was pushed an entry");
                if self.places[place].client.pushed.replace(header.height) > Some(header.height) {
                    let message = format!("a light node went back to height {}", header.height);
                    self.violate(crate::checks::Check::Agreement, place, message);
                }
            } else if let Subject::Receipt { table, round, .. } = subject {
                self.count("light node was pushed a receipt");
                self.check_pushed_roll(place, table, round);
            }
            self.on_proven(place, subject, proven);
        }
    }

    /// Subscribes a light node to a table, which makes it a spectator.
    pub(super) fn watch_table(&mut self, place: usize, table: TableId) {
        let it = &mut self.places[place];
        let now = it.clock.local(self.now);
        let Some(Process::Light(node)) = &mut it.process else { return };
        let keys = List::new(vec![StateKey::Table(table)]).expect("one key");
        node.subscribe(now, keys, Some(table));
        it.client.receipts.follow(Some(table));
        self.carry_out(place);
    }

    /// Chooses what a client looks up along with a command.
    fn subject_for(&mut self, place: usize, command: &Command) -> Option<Subject> {
        let rng = &mut self.curiosity;
        if rng.below(u64::from(self.config.light)) >= CURIOUS {
            return None;
        }
        let own = self.places[place].keypair.peer();
        let tables: Vec<_> = self.beliefs.newest_state()?.tables().collect();
        let table = tables.get(rng.below(tables.len() as u64) as usize);
        Some(match (rng.below(8), table, command) {
            (0, ..) => Subject::Entry(StateKey::Account(PeerId(rng.bytes32()))),
            (1, _, Command::Operate(Operation::Transfer { to, .. })) => {
                Subject::Entry(StateKey::Account(to.peer))
            }
            (1..5, Some((_, entry)), Command::Operate(Operation::Game(_))) => {
                Subject::Entry(StateKey::Game(entry.owner))
            }
            // Receipts are verified with real signatures only.
            (2, Some((table, entry)), _) if !self.config.stand_in => {
                let round = Round(entry.table.round().0.saturating_sub(1));
                Subject::Receipt { table: *table, round, player: None }
            }
            (2..6, Some((table, _)), _) => Subject::Entry(StateKey::Table(*table)),
            _ => Subject::Entry(StateKey::Account(own)),
        })
    }

    /// Executes the outputs of a light node.
    pub(super) fn carry_out_light(&mut self, place: usize) {
        self.believe_headers(place);
        self.believe_pushes(place);
        while let Some(Process::Light(node)) = &mut self.places[place].process
            && let Some(output) = node.poll_output()
        {
            match output {
                LightOutput::Action(action) => self.execute(place, action),
                LightOutput::Keep(bytes) => self.places[place].client.kept = Some(bytes),
                LightOutput::Submitted { submission, answer } => {
                    self.on_submitted(place, submission, answer);
                }
                LightOutput::Answer { question, answer } => {
                    let subject = self.places[place].client.questions.remove(&question);
                    match subject.zip(answer.ok()) {
                        Some((subject, proven)) => self.on_proven(place, subject, proven),
                        None => self.count("light node got no proof"),
                    }
                }
            }
        }
    }

    /// Checks the headers that a light node has accepted since the last call.
    fn believe_headers(&mut self, place: usize) {
        let Some(follower) = self.light_node(place).map(LightNode::follower) else { return };
        let (before, height) = (self.places[place].height, follower.height());
        let new = (before.0.saturating_add(1)..=height.0).rev().map(Height);
        let headers: Vec<_> = new.map_while(|height| follower.header(height).copied()).collect();
        self.places[place].height = height;
        for header in headers {
            self.believe(place, header.height, Belief::Block(header.hash()));
        }
    }

    fn on_submitted(
        &mut self,
        place: usize,
        submission: SubmissionId,
        answer: Result<CommandId, NotTaken>,
    ) {
        let command = self.places[place].client.submissions.remove(&submission);
        match command.zip(answer.ok()) {
            Some((command, id)) => {
                self.count("operation accepted");
                self.count("light node's command accepted");
                if matches!(&command, Command::Operate(it) if it.as_claim().is_some()) {
                    self.count("light node claimed an invitation");
                }
                self.accepted(place, id, &command);
            }
            None => self.count("operation refused"),
        }
    }

    fn on_proven(&mut self, place: usize, subject: Subject, proven: Proven) {
        match (proven, subject) {
            (Proven::Entry(header, entry), Subject::Entry(key)) => {
                self.believe(place, header.height, Belief::Block(header.hash()));
                self.believe(place, header.height, Belief::Entry(key, entry));
            }
            (Proven::Receipt(receipt, proven), Subject::Receipt { table, round, .. }) => {
                let (header, dice) = (proven.header, proven.settlement.dice);
                self.count("light node verified a receipt");
                let trusted = [Trust::Genesis(&self.genesis), Trust::Header(&header)];
                self.checks.receipt(self.now, place, &receipt, &trusted);
                self.believe(place, header.height, Belief::Block(header.hash()));
                self.believe(place, header.height, Belief::Dice(table, round, dice));
            }
            (proven, subject) => {
                let message = format!("a light node answers {subject:?} with {proven:?}");
                self.violate(crate::checks::Check::Agreement, place, message);
            }
        }
    }

    /// Passes a light node's notice to the checks, once they know the blocks that it knows.
    pub(super) fn believe_notice(&mut self, place: usize, notice: &Notice) {
        let height = self.places[place].height;
        self.believe(place, height, Belief::Notice(notice.clone()));
        if let Notice::Settled { table, round, dice } | Notice::Rolled { table, round, dice, .. } =
            *notice
        {
            self.believe(place, height, Belief::Dice(table, round, dice));
        }
    }
}
