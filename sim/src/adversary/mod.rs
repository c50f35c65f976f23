//! Hostile validators. Each is an honest node whose messages are changed, delayed or dropped by the
//! rules of its strategies, or two honest nodes with the same key ([`Scenario`]).
//!
//! A hostile validator knows what its node knows and signs with its own key only. Each of its
//! choices is a [decision](crate::decision), so that runs can be replayed and shrunk.

mod bodies;
mod dealing;
mod flooding;
mod forge;
mod scheme;
mod spending;
mod strategies;
mod twins;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bitcraps_protocol::beacon::generation::{Generation, Kind, Participant, Step};
use bitcraps_protocol::block::{ValidatorIndex, View};
use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::consensus::{Message, Statement};
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Action, Command, CommandId, Event, LinkId, Record, Refusal};
use bitcraps_protocol::identity::{Epoch, Keypair, PeerId};
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::node::{CannotStart, Node, Setup};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{
    Heard, Incoming, Observation, Outgoing, Packet, Simulation, To,
};
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use crate::config::Config;
use crate::decision::Decisions;
use crate::world::World;
pub use dealing::read;
pub(crate) use flooding::{PAYING_PUPPETS, puppet};
use forge::Forger;
pub use scheme::Scheme;
pub use strategies::{
    Act, Audience, How, Mutation, On, Rule, STRATEGIES, Strategy, named, playable,
};
pub use twins::{Round, Scenario, bare_twins, scenarios, twins};

/// Adds attacks to a drawn configuration.
pub(crate) fn draw(_config: &mut Config, _rng: &mut Rng) {}

/// Lets the player at a hostile node act.
pub(crate) fn play(_world: &mut World, _place: usize, _rng: &mut Rng) {}

/// Number of recent messages that are kept, to replay and to forge others from.
const HISTORY: usize = 128;

/// Maximum number of delayed messages. Further ones are sent at once.
const WAITING: usize = 1_024;

/// Name of the strategy with two nodes that share a key.
const TWINS: &str = "equivocate";

/// Time between two messages about a dice key.
const WORK_PAUSE: Duration = Duration::from_millis(300);

/// The node and the strategies of a hostile process.
#[derive(Clone, Debug)]
pub struct Part {
    place: u16,
    strategies: Vec<&'static Strategy>,
    scenario: Option<Scenario>,
    /// Whether the validators change.
    changes: bool,
}

impl Part {
    /// Assigns strategies to the `nth` hostile node. With more strategies than hostile nodes, each
    /// node gets several, otherwise one each in turn. Without any strategy it sends nothing.
    pub fn of(config: &Config, place: usize, nth: usize) -> Self {
        let names = &config.strategies;
        let hostile = usize::from(config.byzantine).max(1);
        let mine = |index: usize| match names.len() > hostile {
            true => index % hostile == nth % hostile,
            false => nth % names.len() == index,
        };
        let strategies = names.iter().enumerate().filter(|(index, _)| mine(*index));
        let strategies = strategies.filter_map(|(_, name)| named(name)).collect();
        let scenario = config.twins.clone().map(Scenario::Listed);
        Self { place: place as u16, strategies, scenario, changes: config.changes > 0 }
    }
}

/// A hostile process. It has the same interface as a node, and takes its choices from
/// [`Decisions`].
#[derive(Debug)]
pub struct Hostile {
    place: u16,
    /// The node with the links and, for twins, a second one that has the same key and receives the
    /// same messages.
    inner: Vec<Node>,
    forger: Forger,
    /// Its rules, each with the name of the strategy.
    rules: Vec<(&'static str, Rule)>,
    /// Whether it has no strategy, and sends nothing.
    is_silent: bool,
    scenario: Option<Scenario>,
    /// Which peers hear which twin, by view.
    rounds: BTreeMap<View, Round>,
    rng: Rng,
    links: BTreeMap<LinkId, PeerId>,
    history: VecDeque<Packet>,
    waiting: BTreeMap<(Time, u64), Outgoing>,
    /// Number of delayed messages so far.
    sequence: u64,
    attempt: Attempt,
    /// Its key, if it takes part in making dice keys in place of the inner node.
    makes_keys: Option<Keypair>,
    /// Its part in that, by epoch.
    participants: BTreeMap<Epoch, Participant>,
    /// Time of its next step in making the dice key.
    works_at: Time,
    /// Number of transaction floods so far.
    floods: u64,
    /// The strategy behind the present action.
    following: &'static str,
    /// Number of hostile actions, by strategy and kind.
    followed: BTreeMap<(&'static str, &'static str), u64>,
}

impl Hostile {
    /// Creates a hostile process.
    ///
    /// # Errors
    ///
    /// As for [`Node::simulated`].
    pub fn new(
        part: Part,
        setup: impl Fn() -> Setup,
        simulation: &Simulation,
        rng: Rng,
        now: Time,
        records: Vec<Record>,
    ) -> Result<Self, CannotStart> {
        let Part { place, strategies, scenario, changes } = part;
        let parts = setup();
        let deals = strategies.iter().any(|it| it.makes_keys())
            && (changes || !parts.genesis.is_insecure());
        let simulation = Simulation {
            holds_outgoing: true,
            holds_incoming: true,
            makes_no_key: deals,
            ..simulation.clone()
        };
        let keypair: Keypair = simulation.signatures.equip(&parts.keypair);
        let twins = strategies.iter().any(|strategy| strategy.how == How::Twins);
        let scenario = scenario.or_else(|| twins.then_some(Scenario::Drawn));
        let rules = strategies.iter().flat_map(|strategy| {
            let rules: &[Rule] = match strategy.how {
                How::Rules(rules) => rules,
                How::Twins | How::Faults(_) | How::Absent(_) => &[],
            };
            rules.iter().map(|rule| (strategy.name, *rule))
        });
        let count = if scenario.is_some() { 2 } else { 1 };
        let inner = (0..count)
            .map(|_| Node::simulated(setup(), &simulation, now, records.iter().cloned()))
            .collect::<Result<Vec<_>, _>>()?;
        let (validators, context) = inner[0].validators();
        let forger = Forger::new(keypair, validators.clone(), context);
        Ok(Self {
            place,
            inner,
            forger,
            rules: rules.collect(),
            is_silent: strategies.is_empty() && scenario.is_none(),
            scenario,
            rounds: BTreeMap::new(),
            rng,
            links: BTreeMap::new(),
            history: VecDeque::new(),
            waiting: BTreeMap::new(),
            sequence: 0,
            attempt: Attempt(128),
            makes_keys: deals.then_some(parts.keypair),
            participants: BTreeMap::new(),
            works_at: now + WORK_PAUSE,
            floods: 0,
            following: TWINS,
            followed: BTreeMap::new(),
        })
    }

    /// Handles an event.
    pub fn handle(&mut self, now: Time, event: Event, decisions: &mut Decisions) {
        if let (Event::WallClock { .. } | Event::Tick, Some(twin)) = (&event, self.inner.get_mut(1))
        {
            twin.handle(now, event.clone());
        }
        self.inner[0].handle(now, event);
        self.settle(now, decisions);
    }

    /// Processes waiting messages in both directions.
    pub fn settle(&mut self, now: Time, decisions: &mut Decisions) {
        while let Some(entry) = self.waiting.first_entry().filter(|entry| entry.key().0 <= now) {
            let outgoing = entry.remove();
            self.inner[0].release(now, outgoing);
        }
        if self.works_at <= now {
            self.works_at = now + WORK_PAUSE;
            if self.makes_keys.is_some() {
                self.work_on_keys(now, decisions);
            }
        }
        loop {
            let mut quiet = true;
            while let Some(incoming) = self.inner[0].incoming() {
                quiet = false;
                self.hear(now, incoming, decisions);
            }
            for copy in 0..self.inner.len() {
                while let Some(outgoing) = self.inner[copy].outgoing() {
                    quiet = false;
                    self.say(now, copy, outgoing, decisions);
                }
            }
            if let Some(twin) = self.inner.get_mut(1) {
                while let Some(action) = twin.poll() {
                    quiet = false;
                    carry_out(twin, now, action);
                }
            }
            if quiet {
                return;
            }
        }
    }

    /// Returns the next action.
    pub fn poll(&mut self) -> Option<Action> {
        self.inner[0].poll()
    }

    /// Returns when the process wants to be called next.
    pub fn deadline(&self) -> Option<Time> {
        let inner = self.inner.iter().filter_map(Node::deadline);
        let works = self.makes_keys.is_some().then_some(self.works_at);
        inner.chain(self.waiting.keys().next().map(|(at, _)| *at)).chain(works).min()
    }

    /// Submits a command of the player.
    pub fn submit(
        &mut self,
        now: Time,
        command: Command,
        decisions: &mut Decisions,
    ) -> Result<CommandId, Refusal> {
        let outcome = self.inner[0].submit(now, command);
        self.settle(now, decisions);
        outcome
    }

    /// Returns the honest node inside, which has the links.
    pub fn node(&self) -> &Node {
        &self.inner[0]
    }

    /// Returns and resets the number of hostile actions, by strategy and kind.
    pub fn take_followed(&mut self) -> BTreeMap<(&'static str, &'static str), u64> {
        std::mem::take(&mut self.followed)
    }

    /// Returns the next observation of the honest nodes inside.
    pub fn observation(&mut self) -> Option<Observation> {
        self.inner.iter_mut().find_map(Node::observation)
    }

    fn hear(&mut self, now: Time, incoming: Incoming, decisions: &mut Decisions) {
        let mut heard = None;
        match incoming.heard() {
            Heard::PeerUp(link, peer) => {
                self.links.insert(link, peer);
            }
            Heard::PeerDown(link, _) => {
                self.links.remove(&link);
            }
            Heard::Message(_, message) => heard = Packet::decode(message).ok().map(forge::plain),
        }
        if let Some(packet) = heard {
            let is_transaction = matches!(packet, Packet::Transaction(_));
            let matching =
                |on: On| on == On::Heard || (on == On::HeardTransaction && is_transaction);
            self.remember(packet);
            if let Some((Rule { act: Act::Drop, .. }, _)) = self.chance(matching, decisions) {
                return self.followed("heard nothing");
            }
        }
        if let Some(twin) = self.inner.get_mut(1) {
            twin.take(now, incoming.clone());
        }
        self.inner[0].take(now, incoming);
    }

    /// Sends its messages about the dice keys of this epoch and the next one, repeatedly until they are
    /// on the chain.
    fn work_on_keys(&mut self, now: Time, decisions: &mut Decisions) {
        let state = self.inner[0].state();
        let generations = [state.generation(), state.next_generation()].into_iter().flatten();
        let epochs: Vec<Epoch> = generations.map(|generation| generation.epoch).collect();
        self.participants.retain(|epoch, _| epochs.contains(epoch));
        epochs.into_iter().for_each(|epoch| self.work_on_key(now, epoch, decisions));
    }

    fn work_on_key(&mut self, now: Time, epoch: Epoch, decisions: &mut Decisions) {
        let state = self.inner[0].state();
        let generations = [state.generation(), state.next_generation()];
        let is_it = |generation: &&Generation| generation.epoch == epoch;
        let Some(generation) = generations.into_iter().flatten().find(is_it) else { return };
        let keypair = self.makes_keys.as_ref().expect("asked before");
        let own = keypair.peer();
        let Some(index) = generation.members.iter().position(|member| member.peer == own) else {
            return;
        };
        let index = ValidatorIndex(index as u16);
        let new = || Participant::new(self.forger.context.network, index, keypair);
        let participant = self.participants.entry(epoch).or_insert_with(new);
        if participant.index() != index {
            *participant = new();
        }
        let said = loop {
            let deals = |version, dealer| state.deal_in(epoch, version, dealer);
            match participant.step(generation, &deals, |_| false) {
                Step::Say(signed) => break signed,
                Step::Opened | Step::Share(..) => {}
                Step::Idle => return,
            }
        };
        self.attempt = self.attempt.next();
        let to = To::Everybody { attempt: self.attempt };
        let outgoing = Outgoing::new(to, &Packet::KeyGeneration(said));
        self.say(now, 0, outgoing, decisions);
    }

    fn say(&mut self, now: Time, copy: usize, outgoing: Outgoing, decisions: &mut Decisions) {
        let (validators, context) = self.inner[0].validators();
        if context.epoch != self.forger.context.epoch {
            let keypair = self.forger.keypair.clone();
            self.forger = Forger::new(keypair, validators.clone(), context);
        }
        if self.is_silent {
            return self.followed("kept silent");
        }
        let Ok(packet) = outgoing.packet().map(forge::plain) else { return };
        let own = matches!(outgoing.to, To::Everybody { .. } | To::Reminder { .. });
        if own {
            self.remember(packet.clone());
        }
        if self.scenario.is_some() {
            return self.say_as_twin(now, copy, outgoing, &packet, decisions);
        }
        let relayed = matches!(outgoing.to, To::Others { .. });
        let matching = |on: On| is_about(on, &packet, relayed);
        match self.chance(matching, decisions) {
            Some((rule, rng)) => self.act(now, rule.act, outgoing, &packet, rng),
            None => self.inner[0].release(now, outgoing),
        }
    }

    /// Chooses a matching rule at random. Returns it with a random stream for its action.
    fn chance(
        &mut self,
        matching: impl Fn(On) -> bool,
        decisions: &mut Decisions,
    ) -> Option<(Rule, Rng)> {
        let rules = &self.rules;
        // Until it is a validator, nobody would listen to its lies.
        if self.forger.member.is_none() || !rules.iter().any(|(_, rule)| matching(rule.on)) {
            return None;
        }
        let choice = decisions.choose(self.place, &mut self.rng, |rng| {
            let taken = (1..).zip(rules).find(|(_, (_, rule))| {
                matching(rule.on) && rng.below(1_000) < u64::from(rule.permille)
            });
            taken.map_or(0, |(number, _)| number | (rng.below(1 << 24) as u32) << 8)
        });
        let (strategy, rule) = *rules.get((choice as usize & 0xff).checked_sub(1)?)?;
        if !matching(rule.on) {
            return None;
        }
        self.following = strategy;
        Some((rule, details(choice)))
    }

    fn act(&mut self, now: Time, act: Act, outgoing: Outgoing, packet: &Packet, mut rng: Rng) {
        let rng = &mut rng;
        match act {
            Act::Drop => self.followed("kept silent"),
            Act::Late { least_ms, most_ms } => {
                let ms = u64::from(least_ms) + rng.below(u64::from(most_ms - least_ms) + 1);
                self.followed("spoke late");
                self.wait(now, Duration::from_millis(ms), outgoing);
            }
            Act::Repeat => {
                self.followed("repeated itself");
                self.inner[0].release(now, outgoing.clone());
                for _ in 0..4 {
                    let again = self.again(&outgoing);
                    self.inner[0].release(now, again);
                }
            }
            Act::OnlyTo(audience) => {
                self.followed("spoke to some");
                for link in self.audience(audience, packet, rng) {
                    self.whisper(now, link, outgoing.message.clone());
                }
            }
            Act::Instead(mutation) => {
                let false_end = match (mutation, outgoing.packet()) {
                    (Mutation::Lie, Ok(sent)) => forge::false_end(sent, self.inner[0].state(), rng),
                    _ => None,
                };
                match false_end.or_else(|| self.mutate(packet, mutation, rng)) {
                    Some(message) => {
                        self.inner[0].release(now, Outgoing { to: outgoing.to, message });
                    }
                    // The forgery may need messages that have not arrived yet. It is tried again.
                    None if dealing::kind_of(packet).is_some() => self.followed("kept silent"),
                    None => self.inner[0].release(now, outgoing),
                }
            }
            Act::Also(mutation) => {
                let other = self.mutate(packet, mutation, rng);
                self.inner[0].release(now, outgoing.clone());
                if let Some(message) = other {
                    self.tell_all(now, Attempt::default(), message);
                }
            }
            Act::Split(mutation) => {
                let Some(other) = self.mutate(packet, mutation, rng) else {
                    return self.inner[0].release(now, outgoing);
                };
                let first = self.audience(Audience::Some, packet, rng);
                for link in self.links.keys().copied().collect::<Vec<_>>() {
                    let message = if first.contains(&link) { &outgoing.message } else { &other };
                    self.whisper(now, link, message.clone());
                }
            }
            Act::EachItsOwn(mutation) => {
                for link in self.links.keys().copied().collect::<Vec<_>>() {
                    let other = self.mutate(packet, mutation, rng);
                    self.whisper(now, link, other.unwrap_or_else(|| outgoing.message.clone()));
                }
            }
            Act::Replay { count } => {
                self.followed("replayed");
                self.inner[0].release(now, outgoing);
                for _ in 0..count {
                    let index = rng.below(self.history.len().max(1) as u64) as usize;
                    let Some(old) = self.history.get(index) else { break };
                    self.attempt = self.attempt.next();
                    let again = self.forger.encode(old.clone());
                    self.tell_all(now, self.attempt, again);
                }
            }
            Act::Garbage => {
                self.followed("spoke nonsense");
                self.inner[0].release(now, outgoing.clone());
                let mut bytes = vec![0; rng.below(4_096) as usize];
                rng.fill(&mut bytes);
                if rng.below(2) == 0 {
                    // A valid beginning, so that decoding continues.
                    bytes.splice(0..0, outgoing.message[..outgoing.message.len() / 2].to_vec());
                }
                let to = To::Everybody { attempt: Attempt::default() };
                self.inner[0].release(now, Outgoing { to, message: Bytes::from(bytes) });
            }
            Act::DoubleSpend => {
                self.inner[0].release(now, outgoing);
                self.double_spend(now, rng);
            }
            Act::LateBet => {
                self.inner[0].release(now, outgoing);
                self.bet_late(now, rng);
            }
            Act::UnpayableFlood => {
                self.inner[0].release(now, outgoing);
                self.flood(now, flooding::PUPPETS, Chips(2));
            }
            Act::PaymentFlood => {
                self.inner[0].release(now, outgoing);
                self.flood(now, PAYING_PUPPETS, Chips(1));
            }
        }
    }

    /// Sends a message of a twin to the peers that hear this twin in this view.
    fn say_as_twin(
        &mut self,
        now: Time,
        copy: usize,
        outgoing: Outgoing,
        packet: &Packet,
        decisions: &mut Decisions,
    ) {
        match outgoing.to {
            To::Everybody { .. } => {}
            // Reminders of earlier messages are not sent.
            To::Reminder { .. } => return,
            To::Others { .. } if copy == 1 => return,
            To::Link(_) if copy == 1 && matches!(packet, Packet::Consensus(Message::Status(_))) => {
                return;
            }
            To::Others { .. } | To::Link(_) | To::Whisper { .. } => {
                return self.inner[0].release(now, outgoing);
            }
        }
        let view = match packet {
            Packet::Consensus(Message::Certificate(certificate)) => certificate.view(),
            Packet::Consensus(Message::Gathered(gathered)) => gathered.quorum.view(),
            Packet::Share { view, .. } => *view,
            _ => match forge::vote_of(packet) {
                Some(vote) => vote.view(),
                // Transactions are not sent.
                None => return,
            },
        };
        let round = self.round(now, view, decisions);
        if round == Round::ONE {
            if copy == 0 {
                self.inner[0].release(now, outgoing);
            }
            return;
        }
        self.following = TWINS;
        self.followed("spoke as twins");
        for (nth, link) in self.links.keys().copied().enumerate().collect::<Vec<_>>() {
            if round.hears(copy, nth) {
                self.whisper(now, link, outgoing.message.clone());
            }
        }
    }

    fn round(&mut self, now: Time, view: View, decisions: &mut Decisions) -> Round {
        if let Some(round) = self.rounds.get(&view) {
            return *round;
        }
        let round = match self.scenario.as_ref() {
            Some(Scenario::Listed(rounds)) => {
                let nth = view.0.saturating_sub(1) as usize;
                rounds.get(nth).copied().unwrap_or(Round::ONE)
            }
            Some(Scenario::Drawn) | None => {
                let choice = decisions.choose(self.place, &mut self.rng, |rng| {
                    if rng.below(4) == 0 { 0 } else { 1 + rng.below(u64::from(u32::MAX)) as u32 }
                });
                if choice == 0 { Round::ONE } else { Round::drawn(&mut details(choice)) }
            }
        };
        if round != Round::ONE
            && let Some(twin) = self.inner.get_mut(1)
        {
            // A transaction of the second twin, so that the blocks of the two differ.
            let operation = Operation::Transfer { to: twin.address(), amount: Chips(1) };
            let _ = twin.submit(now, Command::Operate(operation));
        }
        self.rounds.insert(view, round);
        self.rounds = self.rounds.split_off(&View(view.0.saturating_sub(HISTORY as u64)));
        round
    }

    fn mutate(&mut self, packet: &Packet, mutation: Mutation, rng: &mut Rng) -> Option<Bytes> {
        let history = self.history.make_contiguous();
        let state = self.inner[0].state();
        let message = self.forger.mutate(packet, mutation, history, state, rng)?;
        self.followed("forged");
        Some(message)
    }

    fn audience(&self, audience: Audience, packet: &Packet, rng: &mut Rng) -> Vec<LinkId> {
        let mut links: Vec<LinkId> = self.links.keys().copied().collect();
        crate::plan::shuffle(&mut links, rng);
        let count = match audience {
            Audience::One => 1,
            Audience::Some => rng.below(links.len() as u64 + 1) as usize,
            // Its own vote counts too.
            Audience::QuorumLessOne => self.forger.validators.quorum().saturating_sub(2),
            Audience::AllButNextLeader => {
                let view = forge::vote_of(packet).map(|vote| vote.view()).unwrap_or_default();
                let leader = self.forger.validators.leader(view.next());
                let leader = self.forger.validators.peer(leader);
                links.retain(|link| self.links.get(link).copied() != leader);
                links.len()
            }
        };
        links.truncate(count);
        links
    }

    /// Broadcasts a message, or sends it to every peer if it may not be broadcast.
    fn tell_all(&mut self, now: Time, attempt: Attempt, message: Bytes) {
        if Packet::decode(&message).is_ok_and(|packet| !packet.is_gossip()) {
            for link in self.links.keys().copied().collect::<Vec<_>>() {
                let (to, message) = (To::Link(link), message.clone());
                self.inner[0].release(now, Outgoing { to, message });
            }
            return;
        }
        let to = To::Everybody { attempt };
        self.inner[0].release(now, Outgoing { to, message });
    }

    fn whisper(&mut self, now: Time, link: LinkId, message: Bytes) {
        let to = To::Whisper { link, attempt: Attempt::default() };
        self.inner[0].release(now, Outgoing { to, message });
    }

    fn wait(&mut self, now: Time, delay: Duration, outgoing: Outgoing) {
        if self.waiting.len() >= WAITING {
            return self.inner[0].release(now, outgoing);
        }
        self.sequence += 1;
        self.waiting.insert((now + delay, self.sequence), outgoing);
    }

    /// Returns the message with a new attempt number, so that it does not count as a duplicate.
    fn again(&mut self, outgoing: &Outgoing) -> Outgoing {
        self.attempt = self.attempt.next();
        let attempt = self.attempt;
        let to = match outgoing.to {
            To::Everybody { .. } | To::Reminder { .. } => To::Everybody { attempt },
            To::Others { link, author, .. } => To::Others { link, attempt, author },
            To::Link(link) => To::Link(link),
            To::Whisper { link, .. } => To::Whisper { link, attempt },
        };
        Outgoing { to, message: outgoing.message.clone() }
    }

    fn remember(&mut self, packet: Packet) {
        if !matches!(packet, Packet::Genesis(_) | Packet::AskGenesis) {
            self.history.push_back(packet);
        }
        if self.history.len() > HISTORY {
            self.history.pop_front();
        }
    }

    fn followed(&mut self, what: &'static str) {
        *self.followed.entry((self.following, what)).or_default() += 1;
    }
}

/// Returns the random stream of a choice. It depends on the choice alone, so that a choice keeps
/// its meaning when others are removed.
fn details(choice: u32) -> Rng {
    Rng::new(blake3::derive_key("bitcraps-sim 2026 choice", &choice.to_le_bytes()))
}

/// Executes an action of the second twin. It has no disk: its records are durable at once, and lost
/// in a crash.
fn carry_out(twin: &mut Node, now: Time, action: Action) {
    match action {
        Action::Persist { position, .. } => twin.handle(now, Event::Persisted { position }),
        Action::Load { key } => twin.handle(now, Event::Loaded { key, bytes: None }),
        Action::Send { .. }
        | Action::Dial { .. }
        | Action::Close { .. }
        | Action::KeepKeys(_)
        | Action::Notify(_) => {}
    }
}

/// Whether a rule for `on` applies to a message that the node wants to send.
fn is_about(on: On, packet: &Packet, relayed: bool) -> bool {
    if relayed {
        return on == On::Relay;
    }
    let statement = forge::vote_of(packet).map(|vote| vote.statement);
    match on {
        On::Proposal => matches!(packet, Packet::Consensus(Message::Proposal(_))),
        On::Notarize => matches!(statement, Some(Statement::Notarize { .. })),
        On::Nullify => matches!(statement, Some(Statement::Nullify { .. })),
        On::Finalize => matches!(statement, Some(Statement::Finalize { .. })),
        On::Vote => statement.is_some(),
        On::Share => matches!(packet, Packet::Finalize { .. } | Packet::Share { .. }),
        On::Certificate => {
            matches!(packet, Packet::Consensus(Message::Certificate(_) | Message::Gathered(_)))
        }
        On::Gathered => matches!(packet, Packet::Consensus(Message::Gathered(_))),
        On::Status => matches!(packet, Packet::Consensus(Message::Status(_))),
        On::Answer => {
            matches!(packet, Packet::Consensus(Message::Block(_) | Message::Decided(_)))
        }
        On::Transaction => matches!(packet, Packet::Transaction(_)),
        On::Deal => dealing::kind_of(packet) == Some(Kind::Deal),
        On::Attest => dealing::kind_of(packet) == Some(Kind::Attest),
        On::Relay | On::Heard | On::HeardTransaction => false,
    }
}
