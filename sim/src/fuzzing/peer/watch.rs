//! Passes what honest nodes do to the simulator's [`Checks`], and checks what light nodes and chat
//! tell their users.

use std::hint::black_box;
use std::ops::Range;
use std::sync::Arc;

use bitcraps_protocol::block::{BlockHash, Header, Height};
use bitcraps_protocol::chain::{State, TableId};
use bitcraps_protocol::chat::{Line, Room};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::{Dice, Player, Round};
use bitcraps_protocol::event::{Action, Command, CommandId, Label, Notice, Record, Suspicion};
use bitcraps_protocol::fuzzing::assert_printable;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::light::{Proven, Query};
use bitcraps_protocol::node::MemberChanges;
use bitcraps_protocol::simulation::Observation;
use bitcraps_protocol::testing::START_MS;
use bitcraps_protocol::time::Time;

use super::host::Plan;
use super::kinds::Role;
use super::net::Net;
use super::outputs::Voters;
use super::play::HOST;
use crate::checks::{Check, Checks, Heard};
use crate::plan::Roles;
use crate::report::transcript::abridge;
use bitcraps_protocol::node::AnyNode;

/// The facts that the checks have collected.
#[derive(Clone, Debug)]
pub(super) struct Watch {
    checks: Checks,
    /// Whether the validators have gone back in time, so that there may be several chains.
    pub(super) has_branches: bool,
    /// The blocks that any full node has finalized, with their states if known. The neighbour's
    /// node counts, because only its messages are forged.
    blocks: SortedMap<BlockHash, Option<State>>,
    dice: Vec<(TableId, Round, Dice)>,
    pub(super) voters: Voters,
    /// The last header of each node that has been checked.
    tips: SortedMap<usize, Header>,
    /// The lines of honest users, with their authors and rooms. No two have the same words.
    pub(super) lines: SortedMap<String, (usize, Room)>,
    letters: SortedMap<CommandId, String>,
    /// The lines that each node has shown, by its life.
    shown: SortedSet<(usize, String, u32)>,
    /// The number of key rotations that honest operators have proposed or approved.
    rotations: u32,
    /// Whether the last of them leaves out the neighbour.
    is_excluded: bool,
}

impl Watch {
    pub(super) fn new(plan: &Plan) -> Self {
        let roles = Roles { byzantine: [plan.neighbour].into(), ..Roles::default() };
        let signatures = plan.simulation.signatures.clone();
        let mut checks = Checks::passive(&roles, &plan.genesis, signatures, &plan.keypairs);
        checks.wall_clock(Time::ZERO, START_MS);
        Self {
            checks,
            has_branches: false,
            blocks: SortedMap::new(),
            dice: Vec::new(),
            voters: Voters::new(),
            tips: SortedMap::new(),
            lines: SortedMap::new(),
            letters: SortedMap::new(),
            shown: SortedSet::new(),
            rotations: 0,
            is_excluded: false,
        }
    }
}

const fn is_penalty(action: &Action) -> bool {
    matches!(action, Action::Notify(Notice::Misbehaved { .. }))
}

impl Net {
    #[track_caller]
    pub(super) fn fail(&self, check: Check, node: usize, message: &str) -> ! {
        panic!("{check} at {}: {message}", self.plan.name(node))
    }

    pub(super) fn watch(&mut self) -> &mut Watch {
        Arc::make_mut(&mut self.watch)
    }

    /// Reports something about an honest node to the checks that assume one chain.
    pub(super) fn check(&mut self, node: usize, report: impl FnOnce(&mut Checks, Time)) {
        if node == self.plan.neighbour || self.watch.has_branches {
            return;
        }
        let now = self.now;
        report(&mut self.watch().checks, now);
        if let Some(violation) = self.watch().checks.violation() {
            self.fail(
                violation.check,
                violation.node.map_or(node, usize::from),
                &violation.message,
            );
        }
    }

    #[track_caller]
    pub(super) fn require(
        &self,
        holds: bool,
        check: Check,
        node: usize,
        message: impl FnOnce() -> String,
    ) {
        if !holds && node != self.plan.neighbour {
            self.fail(check, node, &message());
        }
    }

    pub(super) fn check_start(&mut self, node: usize, first_record: usize) {
        let host = self.nodes[node].clone();
        let height = host.node().map_or(Height(0), |it| it.header().height);
        let ended =
            host.disk.records.iter().rev().find_map(|it| match Entry::from_bytes(&it.bytes) {
                Ok(Entry::Ended(ended) | Entry::BaseInEpoch { ended, .. }) => {
                    Some(Epoch(ended.end.block.header.epoch.0 + 1))
                }
                _ => None,
            });
        let epoch = host.node().map(|it| it.validators().1.epoch).min(ended).unwrap_or_default();
        self.watch().tips.remove(&node);
        self.check(node, |checks, _| {
            checks.restarted(node, height, first_record > 0);
            checks.began_in(node, epoch);
        });
    }

    pub(super) fn check_record(&mut self, node: usize, label: Label, entry: &Entry) {
        self.check(node, |checks, now| {
            checks.written(now, node, entry);
            if let Label::Base { height, follows: false } = label {
                checks.fetched(node, height);
            }
        });
    }

    pub(super) fn check_durable(&mut self, node: usize, positions: Range<usize>) {
        const VOTE_BYTES: usize = 160;
        for position in positions {
            let bytes = &self.nodes[node].disk.records[position].bytes;
            if bytes.len() <= VOTE_BYTES
                && let Ok(Entry::Vote(vote)) = Entry::from_bytes(bytes)
            {
                self.check(node, |checks, now| checks.promised(now, node, vote));
            }
        }
    }

    /// Checks a node after an event.
    pub(super) fn check_node(&mut self, node: usize) {
        // A check after every event would take a fifth of an input's time.
        if self.events.is_multiple_of(7) {
            self.self_check(node);
        }
        let is_ahead = self.nodes[node].deadline().is_none_or(|due| due > self.now);
        self.require(is_ahead, Check::Deadline, node, || "its deadline has passed".into());
        while let Some(AnyNode::Full(full)) = &mut self.host(node).process
            && full.has_observations()
        {
            match full.observation() {
                Some(Observation::Share { view, with, .. }) => {
                    let is_pending = full.state().meta().pending.iter().any(|it| it.view == view);
                    self.check(node, |checks, now| {
                        if is_pending {
                            checks.rolls_in_state(node, view);
                        }
                        checks.shared(now, node, view, with);
                    });
                }
                // A node rejects a malformed proposal together with its vote.
                Some(Observation::Heard { justification: Some(_), .. })
                    if self.log.iter().flatten().any(is_penalty) => {}
                Some(Observation::Heard { vote, justification, window }) => {
                    let heard = Heard { vote, justification, window };
                    self.check(node, |checks, now| checks.heard(now, node, heard));
                }
                _ => {}
            }
        }
        if self.tip(node) != self.watch.tips.get(&node) {
            self.check_tip(node);
        }
    }

    pub(super) fn tip(&self, node: usize) -> Option<&Header> {
        let host = &self.nodes[node];
        host.node().map(|it| it.header()).or_else(|| host.light()?.follower().tip())
    }

    fn check_tip(&mut self, node: usize) {
        let (Some(&tip), host) = (self.tip(node), self.nodes[node].clone()) else { return };
        let before = self.watch().tips.insert(node, tip).map_or(Height(0), |it| it.height);
        let is_forward = tip.height >= before || self.watch.has_branches;
        self.require(is_forward, Check::Agreement, node, || format!("it goes back to {tip:?}"));
        if let Some(light) = host.light() {
            let heights = (before.min(tip.height).0..=tip.height.0).rev().map(Height);
            for header in heights.map_while(|height| light.follower().header(height)) {
                self.state_of(node, header);
            }
        } else if let Some(full) = host.node().filter(|_| tip.height > Height(0)) {
            self.validity().learn_state(full.state());
            self.watch().blocks.insert(tip.hash(), Some(full.state().clone()));
            self.check(node, |checks, now| {
                checks.came_to_rest(now, node);
                checks.state(now, node, tip.height, full.state());
            });
            let is_conserved = !self.watch.has_branches || full.state().conserved();
            self.require(is_conserved, Check::Conservation, node, || {
                "the chips do not add up".into()
            });
            let failure = full.last_build_failure();
            self.require(failure.is_none(), Check::Liveness, node, || format!("{failure:?}"));
        }
    }

    /// Checks a header that a light node has accepted, and returns its state if that is known.
    fn state_of(&self, node: usize, header: &Header) -> Option<&State> {
        let state = self.watch.blocks.get(&header.hash());
        self.require(state.is_some(), Check::Agreement, node, || {
            format!(
                "it believes a header of height {} that no full node has finalized",
                header.height
            )
        });
        state?.as_ref()
    }

    fn check_proven(&self, node: usize, query: Query, proven: &Proven) {
        let is_true = match (query, proven) {
            (Query::Headers, Proven::Headers(header)) => {
                self.watch.blocks.contains_key(&header.hash())
            }
            (Query::Entry(key), Proven::Entry(header, entry)) => {
                let has_entry =
                    |it: &State| it.prove(&key).map(|(real, _)| real) == entry.as_deref();
                self.state_of(node, header).is_none_or(has_entry)
            }
            (Query::Receipt { table, round, player }, Proven::Receipt(receipt, proven)) => {
                let has_table = |it: &State| it.table(table) == Some(&receipt.table);
                self.state_of(node, &proven.header).is_none_or(has_table)
                    && (proven.table, proven.round) == (table, round)
                    && (player.is_none() || proven.player == player)
                    && self.watch.dice.contains(&(table, round, proven.settlement.dice))
            }
            _ => false,
        };
        self.require(is_true, Check::Client, node, || {
            format!("its answer to {query:?} is false: {}", abridge(&format!("{proven:?}"), 400))
        });
    }

    /// Records a command that a node has accepted.
    pub(super) fn accepted(&mut self, node: usize, id: CommandId, command: &Command) {
        self.check(node, |checks, now| checks.submitted(now, node, id, command));
        match command {
            Command::Operate(_) => drop(self.host(node).user.commands.insert(id)),
            Command::Say { room: Room::Peer(_), words } => {
                self.host(node).user.commands.insert(id);
                self.watch().letters.insert(id, words.to_string());
            }
            Command::Rotate { .. } | Command::Endorse { .. } if node != self.plan.neighbour => {
                self.watch().rotations += 1;
                self.watch().is_excluded =
                    matches!(command, Command::Rotate { without, .. } if !without.is_empty());
            }
            _ => {}
        }
    }

    /// Takes the answers and the first results of a light node, and checks all other notices.
    pub(super) fn on_notice(&mut self, node: usize, notice: Notice) {
        let user = &mut self.host(node).user;
        match notice {
            Notice::Diagnosed(diagnostic) => drop(black_box(diagnostic.to_string())),
            Notice::Answered { request, result } => {
                let query = user.queries.remove(&request).expect("a query has one answer");
                user.failures += usize::from(result.is_err());
                result.iter().for_each(|proven| self.check_proven(node, query, proven));
            }
            Notice::Pushed { query, proven } => {
                if let (Proven::Entry(header, _), Some(view)) = (&proven, &mut user.pushed) {
                    let is_forward = std::mem::replace(view, header.view) <= header.view;
                    self.require(is_forward, Check::Client, node, || {
                        format!("it shows an older {query:?}")
                    });
                }
                self.check_proven(node, query, &proven);
            }
            Notice::Accepted { id, transaction } => {
                if let Some(command) = user.submissions.remove(&id) {
                    self.accepted(node, transaction, &command);
                }
            }
            Notice::Failed { id, transaction, .. }
                if let Some(command) = user.submissions.remove(&id) =>
            {
                user.failures += 1;
                // An equal operation that is queued can become the same transaction.
                if user.submissions.values().all(|other| *other != command)
                    && let (Some(signed), Command::Operate(operation)) = (transaction, command)
                {
                    self.check(node, |checks, now| checks.refused(now, node, signed, &operation));
                }
            }
            Notice::InDoubt { id, transaction, .. } => {
                user.submissions.remove(&id);
                user.commands.remove(&transaction);
                user.failures += 1;
                self.check(node, |checks, now| checks.notified(now, node, &notice));
            }
            notice => self.check_notice(node, &notice),
        }
    }

    pub(super) fn check_notice(&mut self, node: usize, notice: &Notice) {
        let (plan, is_full) = (self.plan.clone(), self.plan.roles[node].is_full());
        let is_honest = |peer| plan.node_of(peer).is_some_and(|it| it != plan.neighbour);
        if let Notice::Done { transaction: id, .. }
        | Notice::Failed { transaction: Some(id), .. }
        | Notice::Delivered { id, .. }
        | Notice::Undelivered { id, .. } = notice
        {
            let user = &mut self.host(node).user;
            user.commands.remove(id);
            user.failures += usize::from(matches!(notice, Notice::Failed { .. }));
        }
        let (holds, check) = match *notice {
            Notice::Finalized { height, view, hash, .. } if is_full => {
                self.watch().blocks.entry(hash).or_default();
                return self.check(node, |checks, now| {
                    checks.notified(now, node, notice);
                    checks.finalized(now, node, height, view, hash);
                });
            }
            Notice::Finalized { hash, .. } => {
                (self.watch.blocks.contains_key(&hash), Check::Agreement)
            }
            Notice::Rolled { table, round, dice, .. } | Notice::Settled { table, round, dice } => {
                if is_full {
                    self.watch().dice.push((table, round, dice));
                    self.check(node, |checks, now| checks.notified(now, node, notice));
                }
                (self.watch.dice.contains(&(table, round, dice)), Check::Dice)
            }
            Notice::Done { .. } | Notice::Failed { .. } => {
                self.check(node, |checks, now| checks.notified(now, node, notice));
                let highest =
                    self.watch.tips.values().chain(self.tip(node)).map(|it| it.height).max();
                let is_early =
                    matches!(notice, Notice::Done { height, .. } if Some(*height) > highest);
                (!is_early, Check::Client)
            }
            Notice::Evidence { validator, what } => {
                return self.check(node, |checks, now| checks.accused(now, node, validator, what));
            }
            // A restored validator may contradict its lost votes.
            Notice::Suspicious { suspicion: Suspicion::Equivocation, .. }
                if self.watch.has_branches =>
            {
                return;
            }
            Notice::Misbehaved { peer, link, fault, response } => {
                assert_printable(&format!("{link} {fault} {response}"));
                (!peer.is_some_and(is_honest), Check::Blame)
            }
            Notice::Suspicious { peer, suspicion, severity, response } => {
                assert_printable(&format!("{suspicion} {severity} {response}"));
                (!peer.is_some_and(is_honest), Check::Blame)
            }
            Notice::Halted { .. } => (self.is_on_abandoned_branch(node), Check::Halted),
            Notice::LeftOut => (false, Check::Exclusion),
            Notice::KeyChanged { .. } if node == plan.neighbour && self.watch.is_excluded => {
                self.fail(Check::Exclusion, node, "an excluded member gets the new key")
            }
            Notice::KeyChanged { version } => (version <= self.watch.rotations, Check::Exclusion),
            Notice::Said { room, ref line } if is_honest(line.from) => {
                (self.is_new_line(node, room, line), Check::Client)
            }
            Notice::Said { room, ref line } => (
                plan.node_of(line.from).is_some() && self.may_chat(node, room, line),
                Check::Client,
            ),
            Notice::Delivered { id, to }
                if is_honest(to) && self.watch.letters.contains_key(&id) =>
            {
                let Watch { shown, letters, lines, .. } = &*self.watch;
                let has_arrived = shown
                    .iter()
                    .any(|(at, words, _)| plan.peer(*at) == to && *words == letters[&id]);
                (has_arrived || !lines.contains_key(&letters[&id]), Check::Client)
            }
            _ => return,
        };
        self.require(holds, check, node, || format!("it reports {notice:?}"));
    }

    /// Whether a follower has a block that the restored host has lost. It must then halt.
    fn is_on_abandoned_branch(&self, node: usize) -> bool {
        let has_tip = |record: &Record| matches!(Entry::from_bytes(&record.bytes), Ok(Entry::Decided(it)) if Some(&it.block.header) == self.tip(node));
        self.watch.has_branches
            && self.plan.roles[node] != Role::Validator
            && !self.nodes[HOST].disk.records.iter().any(has_tip)
    }

    /// Whether the author of a line may write in its room, as far as the node can know.
    fn may_chat(&self, node: usize, room: Room, line: &Line) -> bool {
        let (Room::Table(id), Some(full)) = (room, self.nodes[node].node()) else { return true };
        full.state().table(id).is_some_and(|it| {
            let (table, author) = (&it.table, Player(line.from.0));
            let is_seated = table.seats().iter().any(|seat| seat.player == author);
            (is_seated || table.owner() == author)
                && !table.is_muted(author)
                && !table.is_removed(author)
        })
    }

    /// Whether a line is one that its author has written for this reader, who has not seen it yet.
    fn is_new_line(&mut self, node: usize, room: Room, line: &Line) -> bool {
        let words = line.words.to_string();
        let is_real = self.watch.lines.get(&words).is_some_and(|&(author, written)| {
            let expected = match room {
                Room::Peer(_) if author != node => Room::Peer(self.plan.peer(node)),
                _ => room,
            };
            self.plan.peer(author) == line.from && written == expected
        });
        let life = self.nodes[node].life;
        is_real && self.watch().shown.insert((node, words, life))
    }

    /// Asks a node for everything that its operator can see. None of that may panic.
    pub(super) fn inspect(&self, node: usize) {
        black_box(self.nodes[node].process.as_ref().map(|process| process.status()));
        if let Some(full) = self.nodes[node].node() {
            black_box(full.stall(self.now).map(|it| it.to_string()));
            black_box(full.dice_wait(self.now).map(|it| it.to_string()));
            black_box(Vec::from_iter(full.skipped_leaders().iter().map(ToString::to_string)));
            black_box((full.standing(), full.validator_endpoints(), full.awaits_lost_blocks()));
            if let Ok(roster) = full.roster() {
                let mut changes = MemberChanges::default();
                changes.without.insert(self.plan.peer(self.plan.neighbour));
                black_box((roster.is_traced(), roster.plan(&changes)));
            }
        }
    }

    pub(super) fn self_check(&self, node: usize) {
        if let Some(Err(rule)) = self.nodes[node].process.as_ref().map(AnyNode::self_check) {
            self.fail(Check::Differential, node, &rule);
        }
    }
}
