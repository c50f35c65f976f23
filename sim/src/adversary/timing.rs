//! Strategies that adapt to the view timeout. Each holds one message back until shortly before the
//! honest validators give up the view. The world reads their timers, which a real attacker would
//! have to estimate, and sets the time of release.

use std::mem;
use std::time::Duration;

use bitcraps_protocol::block::{Height, View};
use bitcraps_protocol::chain::{Operation, Transaction};
use bitcraps_protocol::consensus::{Message, Statement, Vote};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::Address;
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::simulation::{Outgoing, Packet, To};
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::strategies::{rule, strategy};
use super::{Act, Audience, Hostile, How, On, Rule, Strategy, forge};

const PUNCTUAL: &str = "punctual-leader";
const OVERDUE: &str = "overdue-leader";
const HIDING: &str = "hide-transaction";
const BLOCKING: &str = "block-reminder";
const DELAYING: &str = "delay-next-leader";
const STALLING: &str = "stall-next-voter";
pub(crate) const STARVING: &str = "starve-finality";
pub(super) const ADJACENT_PUNCTUAL: &str = "adjacent-punctual";
pub(super) const ADJACENT_OVERDUE: &str = "adjacent-overdue";
pub(crate) const EARLY_VOTER: &str = "early-voter";

/// The longest view timeout, after which a message is sent in any case.
const MAX_HOLD_MS: u32 = 30_000;

/// These strategies take the delay from the world, instead of drawing it.
const HOLD: Act = Act::Late { least_ms: 0, most_ms: MAX_HOLD_MS };

/// Without its notarize votes, each view waits for the slowest honest validator. Its finalize votes
/// keep it from counting as absent.
const PUNCTUAL_RULES: &[Rule] = &[
    rule(On::Proposal, 1_000, HOLD),
    rule(On::Notarize, 1_000, Act::Drop),
    rule(On::Nullify, 1_000, Act::Drop),
];

/// Its notarize votes stand in for those of honest validators that have already timed out.
const OVERDUE_RULES: &[Rule] =
    &[rule(On::Proposal, 1_000, HOLD), rule(On::Nullify, 1_000, Act::Drop)];

const HIDING_RULES: &[Rule] = &[
    rule(On::Transaction, 1_000, HOLD),
    rule(On::Proposal, 1_000, HOLD),
    rule(On::Nullify, 1_000, Act::Drop),
];

/// They are not in [`STRATEGIES`](super::STRATEGIES), from which seeds draw.
pub(crate) const AGAINST_TIMEOUT: &[Strategy] = &[
    strategy(
        44,
        PUNCTUAL,
        "proposes so late that its view ends just before the timeout",
        How::Rules(PUNCTUAL_RULES),
    ),
    strategy(
        44,
        OVERDUE,
        "proposes so late that its block is notarized just after the timeout",
        How::Rules(OVERDUE_RULES),
    ),
    strategy(
        44,
        HIDING,
        "shows its transactions to the leader only just before the voters time out",
        How::Rules(HIDING_RULES),
    ),
    strategy(
        44,
        BLOCKING,
        "hides its transactions, and makes the leader refuse the voters' reminders",
        How::Rules(HIDING_RULES),
    ),
    strategy(
        44,
        ADJACENT_PUNCTUAL,
        "is a punctual leader right after the other hostile validators",
        How::Rules(PUNCTUAL_RULES),
    ),
    strategy(
        44,
        ADJACENT_OVERDUE,
        "is an overdue leader right after the other hostile validators",
        How::Rules(OVERDUE_RULES),
    ),
    strategy(
        44,
        EARLY_VOTER,
        "is an adjacent leader whose proposal starts the timer of one voter long before the others",
        How::Rules(&[
            rule(On::Proposal, 1_000, HOLD),
            // They would start the other voters' timers.
            rule(On::Transaction, 1_000, Act::Drop),
            rule(On::Nullify, 1_000, Act::Drop),
        ]),
    ),
    strategy(
        44,
        DELAYING,
        "is a punctual leader that sends its proposal to the next leader last",
        How::Rules(&[
            rule(On::Proposal, 1_000, HOLD),
            rule(On::Notarize, 1_000, Act::Drop),
            rule(On::Nullify, 1_000, Act::Drop),
            // A finalization or a status would make the next leader request the notarization.
            rule(On::Finalize, 1_000, Act::OnlyTo(Audience::AllButNextLeader)),
            rule(On::Status, 1_000, Act::Drop),
        ]),
    ),
    strategy(
        44,
        STALLING,
        "is a punctual leader that sends one voter only its vote, and never the block",
        How::Rules(&[
            rule(On::Proposal, 1_000, HOLD),
            rule(On::Notarize, 1_000, Act::Drop),
            rule(On::Nullify, 1_000, Act::Drop),
            rule(On::BlockResponse, 1_000, Act::Drop),
        ]),
    ),
    strategy(
        44,
        STARVING,
        "notarizes but never finalizes, while the network delays each leader's votes to its timeout",
        How::Rules(&[
            rule(On::Proposal, 1_000, HOLD),
            rule(On::Finalize, 1_000, Act::Drop),
            // Its own node counts those votes, and would hand out the finalizations.
            rule(On::Status, 1_000, Act::Drop),
            rule(On::BlockResponse, 1_000, Act::Drop),
        ]),
    ),
];

/// The rotations in which `starve-finality` lets the validators measure fast links.
const MEASURED_ROTATIONS: u64 = 4;

/// A view whose leader is honest if the hostile ones are adjacent, since they end each rotation.
const EARLY_VOTERS_VIEW: View = View(2);

/// The transactions that a validator keeps pending: one in the tip, and one for this view.
const MAX_PENDING: usize = 2;

/// The event that a held message is timed for, just before the honest validators time out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// The proposal arrives, so that the notarization is late.
    Arrival,
    /// The proposal is notarized.
    Notarization,
    /// The transaction reaches the leader, whose block is then notarized.
    Inclusion,
    /// The proposal is notarized without the next leader, which stays one vote short.
    PartialNotarization,
    /// The proposal reaches the next leader, whose own block is then notarized.
    NextNotarization,
    /// The proposal is notarized without one voter, which the next view's quorum needs.
    NotarizationWithoutVoter,
    /// The proposal is notarized once the view is overdue for the one voter that already has it.
    OverdueForVoter,
}

/// A message that waits for the end of its view.
#[derive(Debug)]
pub(super) struct Held {
    view: View,
    goal: Goal,
    pub(super) until: Time,
    outgoing: Outgoing,
}

/// Whether a strategy is one of [`AGAINST_TIMEOUT`].
pub(crate) fn follows_timeout(name: &str) -> bool {
    AGAINST_TIMEOUT.iter().any(|strategy| strategy.name == name)
}

/// Whether `starve-finality` has begun in a node's epoch. Until its hostile leaders have had short
/// views, their initial lengths keep the timeout up.
pub(crate) fn is_starving(node: &Node) -> bool {
    let first = node.state().ends().last().map_or(0, |end| end.block.header.view.0);
    node.current_view().0 > first + MEASURED_ROTATIONS * node.validators().0.len() as u64
}

/// The view whose leader is stalled as a voter in the view after `hostile`.
const fn victims_view(hostile: View) -> View {
    View(hostile.0 + 2)
}

fn is_overdue(name: &str) -> bool {
    [OVERDUE, ADJACENT_OVERDUE].contains(&name)
}

impl Hostile {
    /// Returns the view and the goal of the message that it holds back.
    pub(crate) fn held(&self) -> Option<(View, Goal)> {
        self.held.as_ref().map(|held| (held.view, held.goal))
    }

    /// Sets the local time at which it sends that message.
    pub(crate) const fn hold_until(&mut self, until: Time) {
        if let Some(held) = &mut self.held {
            held.until = until;
        }
    }

    /// Holds back its proposal or its transaction.
    pub(super) fn hold(&mut self, now: Time, outgoing: Outgoing, packet: &Packet) {
        let Some(vote) = forge::vote_of(packet) else {
            return match self.following {
                BLOCKING => self.hide_behind_rivals(now, outgoing, packet),
                _ => self.hide(now, outgoing),
            };
        };
        let goal = match self.following {
            STARVING if is_starving(self.node()) => return self.give_up(now, packet),
            STARVING => return self.inner[0].release(now, outgoing),
            DELAYING => Goal::PartialNotarization,
            STALLING => {
                self.announce_to_victim(now, vote);
                Goal::NotarizationWithoutVoter
            }
            EARLY_VOTER => {
                self.send_to_leader(now, EARLY_VOTERS_VIEW, &outgoing.message);
                Goal::OverdueForVoter
            }
            name if is_overdue(name) => Goal::Arrival,
            _ => Goal::Notarization,
        };
        self.followed("held a proposal until the timeout");
        self.replace_held(now, vote.view(), goal, outgoing);
    }

    /// Nullifies its own view instead of proposing, so that no timer runs out in it.
    fn give_up(&mut self, now: Time, packet: &Packet) {
        let Packet::Consensus(Message::Proposal(proposal)) = packet else { return };
        let header = proposal.block.header;
        self.followed("gave up its view");
        self.vote_now(now, Statement::Nullify { view: header.view, highest: header.parent.view });
    }

    fn vote_now(&mut self, now: Time, statement: Statement) {
        let vote = self.forger.sign(statement);
        let message = self.forger.encode(Packet::Consensus(Message::Vote(vote)));
        let to = To::Everybody { attempt: Attempt::default() };
        self.inner[0].release(now, Outgoing { to, message });
    }

    /// Makes one voter request the held block in vain, so that its retries have backed off by the
    /// time that it needs the block.
    fn announce_to_victim(&mut self, now: Time, vote: Vote) {
        let message = self.forger.encode(Packet::Consensus(Message::Vote(vote)));
        self.send_to_leader(now, victims_view(vote.view()), &message);
    }

    fn send_to_leader(&mut self, now: Time, view: View, message: &Bytes) {
        let leader = self.forger.validators.peer(self.forger.validators.leader(view));
        for (link, peer) in self.links.clone() {
            if Some(peer) == leader {
                self.whisper(now, link, message.clone());
            }
        }
    }

    /// Sends a transaction to all but the leader. Nobody relays it between linked validators.
    fn hide(&mut self, now: Time, outgoing: Outgoing) {
        let view = self.node().current_view();
        let Some(rest) = self.send_to_voters(now, view, &outgoing) else { return };
        // The leader gets only the first, because later nonces are useless without it.
        if self.held.as_ref().is_none_or(|held| held.view != view) {
            self.followed("hid a transaction from the leader");
            self.replace_held(now, view, Goal::Inclusion, rest);
        }
    }

    /// Holds back a no-op, and sends two rivals with its nonce: a payment to the voters, and an
    /// unpayable no-op to the leader. The payment expires sooner, so only the held no-op can
    /// replace the leader's.
    fn hide_behind_rivals(&mut self, now: Time, outgoing: Outgoing, packet: &Packet) {
        let Packet::Transaction(signed) = packet else { return };
        let Ok(no_op) = signed.read() else { return };
        let view = self.node().current_view();
        // Its node also offers the transactions of others again.
        let is_demand = no_op.does_nothing() && no_op.sender == self.node().address();
        if !is_demand || self.held.as_ref().is_some_and(|held| held.view == view) {
            return;
        }
        let Some(payee) = self.links.values().next().copied() else { return };
        let rival = |to: Address, amount: Chips, expires: Height| {
            let operation = Operation::Transfer { to, amount };
            let rival = Transaction { operation, expires, ..no_op.clone() };
            let rival = rival.sign(&self.forger.keypair, self.forger.context.network);
            self.forger.encode(Packet::Transaction(rival.signed().clone()))
        };
        let payee = Address { peer: payee, ..no_op.sender };
        let payment = rival(payee, Chips(1), Height(no_op.expires.0 - 1));
        let unpayable = rival(no_op.sender, Chips(u64::MAX), no_op.expires);
        self.send_to_leader(now, view, &unpayable);
        self.send_to_voters(now, view, &Outgoing { to: outgoing.to, message: payment });
        self.followed("hid a transaction from the leader");
        self.replace_held(now, view, Goal::Inclusion, outgoing);
    }

    /// Sends a message to all but the leader of a view. Returns the leader's copy, if it is linked.
    fn send_to_voters(&mut self, now: Time, view: View, outgoing: &Outgoing) -> Option<Outgoing> {
        let leader = self.forger.validators.peer(self.forger.validators.leader(view));
        let mut rest = None;
        for (link, peer) in self.links.clone() {
            let message = outgoing.message.clone();
            if Some(peer) == leader {
                let to = To::Whisper { link, attempt: Attempt::default() };
                rest = Some(Outgoing { to, message });
            } else {
                self.whisper(now, link, message);
            }
        }
        rest
    }

    fn replace_held(&mut self, now: Time, view: View, goal: Goal, outgoing: Outgoing) {
        let until = now + Duration::from_millis(MAX_HOLD_MS.into());
        if let Some(older) = self.held.replace(Held { view, goal, until, outgoing }) {
            self.inner[0].release(now, older.outgoing);
        }
    }

    /// Sends the held message, if its time has come.
    pub(super) fn release_held(&mut self, now: Time) {
        let Some(held) = self.held.take_if(|held| held.until <= now) else { return };
        match held.goal {
            Goal::PartialNotarization => {
                if let Some(rest) = self.send_to_voters(now, held.view.next(), &held.outgoing) {
                    self.replace_held(now, held.view, Goal::NextNotarization, rest);
                }
            }
            Goal::NotarizationWithoutVoter => {
                self.send_to_voters(now, victims_view(held.view), &held.outgoing);
            }
            Goal::Arrival
            | Goal::Notarization
            | Goal::Inclusion
            | Goal::NextNotarization
            | Goal::OverdueForVoter => {
                self.inner[0].release(now, held.outgoing);
            }
        }
    }

    /// Whether a packet is a retransmitted vote for the held proposal. Peers would request the block.
    pub(super) fn reveals_held(&self, packet: &Packet) -> bool {
        let Some((vote, (view, goal))) = forge::vote_of(packet).zip(self.held()) else {
            return false;
        };
        goal != Goal::Inclusion && vote.view() == view && Some(vote.voter) == self.forger.member
    }

    /// Votes for an overdue accomplice's proposal, if its own node has timed out and will not.
    pub(super) fn back_overdue_proposal(&mut self, now: Time, packet: &Packet) {
        let Packet::Consensus(Message::Proposal(proposal)) = packet else { return };
        let (view, node) = (proposal.vote.view(), self.node());
        let has_timed_out = node.current_view() == view && now >= node.view_deadline();
        let follows = self.rules.iter().any(|(strategy, _)| is_overdue(strategy));
        if has_timed_out && follows && self.forger.member.is_some() {
            let (block, time) = (proposal.block.hash(), node.wall_clock());
            self.vote_now(now, Statement::Notarize { view, block, time });
        }
    }

    /// Whether it shows transactions only to voters.
    fn hides_transactions(&self) -> bool {
        self.rules.iter().any(|(strategy, _)| [HIDING, BLOCKING].contains(strategy))
    }

    /// Starts the honest validators' timers with a transaction: in each view if it hides them from
    /// the leader, and otherwise in its own, and in the next if it delays that one's leader.
    pub(super) fn create_demand(&mut self, now: Time) {
        let view = self.node().current_view();
        if mem::replace(&mut self.demand_view, view) == view {
            return;
        }
        let leads = self.forger.member == Some(self.forger.validators.leader(view));
        let is_slow = self.rules.iter().any(|(strategy, _)| follows_timeout(strategy));
        let delays_leader = matches!(self.held(), Some((_, Goal::NextNotarization)));
        if !(self.hides_transactions() || is_slow && leads || delays_leader) {
            return;
        }
        let node = &mut self.inner[0];
        // The leader has something to order. A further rival would be left over for the next one.
        let is_busy = node.view_deadline() <= now + node.view_timeout();
        if is_busy && self.rules.iter().any(|(strategy, _)| *strategy == BLOCKING) {
            return;
        }
        self.demand.retain(|id| node.is_waiting(id));
        if self.demand.len() < MAX_PENDING {
            let transfer = Operation::Transfer { to: node.address(), amount: Chips(1) };
            // It is refused while the node has no chips.
            self.demand.extend(node.submit(now, Command::Operate(transfer)));
        }
    }
}
