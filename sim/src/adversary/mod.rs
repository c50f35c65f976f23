//! Hostile validators and players. Each is an honest node whose messages are changed, delayed or dropped by the
//! rules of its strategies, or two honest nodes with the same key ([`Scenario`]).
//!
//! A hostile validator knows what its node knows and signs with its own key only. Each of its
//! choices is a [decision](crate::decision), so that runs can be replayed and shrunk.

mod acts;
mod answers;
mod attacks;
mod blocks;
mod bodies;
mod certificates;
mod cheats;
mod custom;
mod dealing;
mod draw;
pub(crate) mod fields;
mod filling;
mod flooding;
mod forge;
mod founding;
mod games;
mod kept_shares;
mod leaders;
mod mutants;
mod near_misses;
pub(crate) mod overload;
mod player;
mod pushes;
mod rules;
mod scheme;
mod spending;
mod stranding;
mod strategies;
mod tables;
#[cfg(test)]
mod tests;
mod timing;
mod twin_nodes;
mod twins;
#[cfg(test)]
mod unlimited;
mod urgency;

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_protocol::beacon::CoinProof;
use bitcraps_protocol::beacon::generation::Participant;
use bitcraps_protocol::block::{BlockHash, View};
use bitcraps_protocol::chain::{Nonce, State};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{
    Action, Command, CommandError, CommandId, Event, LinkId, Notice, Record,
};
use bitcraps_protocol::identity::{Epoch, Keypair, PeerId};
use bitcraps_protocol::light::PushMessage;
use bitcraps_protocol::mesh::Attempt;
use bitcraps_protocol::node::{Node, Setup, StartError};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{
    Coverage, Heard, Incoming, LimitGroup, Observation, Outgoing, Packet, Simulation, To,
};
use bitcraps_protocol::time::Time;

use crate::config::RunConfig;
use crate::decision::Decisions;
use crate::extension::{Extensions, Original};
use attacks::Damage;
pub(crate) use blocks::with_body;
pub(crate) use bodies::end_in;
use cheats::Actor;
pub use custom::Attacker;
pub use dealing::read;
pub(crate) use draw::{access, draw, keeps_all_turns};
pub(crate) use fields::mutate;
pub(crate) use flooding::{PAYING_PUPPETS, puppet};
use forge::Forger;
use games::Flood;
pub(crate) use games::LOW_ACCOUNT_LIMITS;
use leaders::Turn;
pub(crate) use leaders::{AGAINST_PROBATION, FRAMING, needs_adjacent_leaders};
use mutants::Samples;
pub(crate) use near_misses::propose_near_miss;
use player::KnownDice;
pub(crate) use player::play;
pub use rules::{Act, Attack, Audience, Mutation, On, Rule};
pub use scheme::Scheme;
use stranding::Stranding;
pub use strategies::{How, STRATEGIES, Strategy, all_strategies, named, playable};
use timing::Held;
pub(crate) use timing::{
    AGAINST_TIMEOUT, EARLY_VOTER, Goal, STARVING, follows_timeout, is_starving,
};
pub use twins::{Round, Scenario, bare_twins, scenarios};
use urgency::Urgency;

/// Number of recent messages that are kept, to replay and to forge others from.
const HISTORY: usize = 128;

/// The size from which a message is worth looking for in the history, to save memory.
const LARGE_BYTES: usize = 2_048;

/// Name of the strategy with two nodes that share a key.
const TWINS: &str = "equivocate";

/// Time between two messages about a dice key.
const WORK_PAUSE: Duration = Duration::from_millis(300);

/// The node index and the strategies of a hostile process.
#[derive(Clone, Debug)]
pub struct Part {
    node: u16,
    strategies: Vec<&'static Strategy>,
    scenario: Option<Scenario>,
    /// Whether the validators change.
    changes: bool,
    /// Whether it is one of [`RunConfig::hostile_players`].
    is_player: bool,
    is_private: bool,
    is_never_banned: bool,
    /// Whether its strategies take their first rare chance for certain.
    is_urgent: bool,
}

impl Part {
    /// Assigns strategies to the `nth` hostile node. With more strategies than hostile nodes, each
    /// node gets several, otherwise one each in turn. In a small network all get the generic ones, and hostile players
    /// follow all of those unless they would be banned for it. A validator without any strategy sends
    /// nothing.
    pub fn new(config: &RunConfig, node: usize, nth: usize) -> Self {
        let all = config.strategies.iter().filter_map(|name| named(name));
        let (mut generic, specific): (Vec<_>, Vec<_>) =
            all.partition(|it| it.is_generic() && draw::is_small(config));
        let hostile = usize::from(config.byzantine).max(1);
        let mine = |index: usize| match specific.len() > hostile {
            true => index % hostile == nth % hostile,
            false => nth % specific.len() == index,
        };
        let player = node.checked_sub(usize::from(config.nodes));
        let is_player = player.is_some_and(|nth| nth < usize::from(config.hostile_players));
        let is_never_banned = draw::never_bans(config);
        if is_player && is_never_banned {
            generic = playable().filter(|it| it.is_generic()).collect();
        }
        let own = specific.iter().enumerate().filter(|(index, _)| mine(*index));
        Self {
            node: node as u16,
            strategies: own.map(|(_, strategy)| *strategy).chain(generic).collect(),
            scenario: config.twins.clone().map(Scenario::Listed),
            changes: config.changes > 0,
            is_player,
            is_private: config.private,
            is_urgent: config.awaits_strategies && config.workload.rolls > 0,
            is_never_banned,
        }
    }
}

/// A hostile process. It has the same interface as a node, and takes its choices from
/// [`Decisions`].
#[derive(Debug)]
pub struct Hostile {
    node: u16,
    /// The node with the links and, for twins, a second one that has the same key and receives the
    /// same messages.
    inner: Vec<Node>,
    forger: Forger,
    /// Its rules, each with the name of the strategy.
    rules: Vec<(&'static str, Rule)>,
    /// Whether it has no strategy, and sends nothing.
    is_silent: bool,
    /// Whether it passes on no coin share, and is otherwise honest.
    keeps_shares: bool,
    scenario: Option<Scenario>,
    /// The peers that receive each twin's messages, by view.
    rounds: SortedMap<View, Round>,
    rng: Rng,
    links: SortedMap<LinkId, PeerId>,
    history: VecDeque<Packet>,
    waiting: SortedMap<(Time, u64), Outgoing>,
    /// The message that waits until the honest validators almost time out.
    held: Option<Held>,
    /// Its pending transactions that only start view timers, and the last view that it has seen.
    demand: Vec<CommandId>,
    demand_view: View,
    /// Number of delayed messages so far.
    sequence: u64,
    attempt: Attempt,
    /// Its key, if it takes part in key generation instead of the inner node.
    makes_keys: Option<Keypair>,
    /// Its key generation state, by epoch.
    participants: SortedMap<Epoch, Participant>,
    /// Set if it deals in order to strand rolls.
    stranding: Option<Stranding>,
    /// Draws the rules that it announces to each peer, if it lies about them.
    false_greetings: Option<Rng>,
    /// Time of its next key generation step.
    works_at: Time,
    /// Number of transaction floods so far.
    floods: u64,
    /// The list that its player floods under rules 3, and the number of moves that it has spent on it.
    game_flood: Option<(Flood, u32)>,
    /// The settings of the inner nodes.
    simulation: Simulation,
    is_private: bool,
    is_never_banned: bool,
    /// A second account, with which it plays against itself.
    accomplice: Actor,
    /// The last nonce that its player used.
    nonce: Nonce,
    /// The last nonce of the account with which it overloads links.
    overload_nonce: Nonce,
    dice: Option<KnownDice>,
    /// Messages to forge others from, if it has rules for the beginning of a view.
    samples: Samples,
    /// The last view for which it has followed those rules; `None` if it has none.
    view: Option<View>,
    /// When it may send the next unsolicited forgery, and how many it has sent.
    forges_at: Time,
    forgeries: u32,
    stuffed_blocks: u32,
    /// In how many blocks its executor has rejected an entry, by reason; the maximum once it has
    /// proposed such a block.
    chances: SortedMap<String, u32>,
    /// A coin that is on the chain already.
    old_coin: Option<CoinProof>,
    /// Whether a few coins exceed the work limit of a block.
    has_small_blocks: bool,
    /// The forged snapshot that it has offered.
    offered: Option<(BlockHash, State)>,
    /// The last subscription that it has received.
    subscription: Option<PushMessage>,
    damage: Option<Damage>,
    extensions: Extensions,
    /// The random stream of a custom strategy. Replays do not draw from `rng`.
    custom_rng: Rng,
    custom_timers: custom::Timers,
    /// The strategy behind the current action.
    following: &'static str,
    /// The turn of the message that it is about to send.
    turn: Turn,
    urgency: Urgency,
    /// Number of hostile actions, by strategy and kind.
    followed: SortedMap<(&'static str, &'static str), u64>,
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
    ) -> Result<Self, StartError> {
        let Part {
            node: index,
            strategies,
            scenario,
            changes,
            is_player,
            is_private,
            is_never_banned,
            is_urgent,
        } = part;
        let parts = setup();
        let deals = strategies.iter().any(|it| it.makes_keys())
            && (changes || !parts.genesis.is_insecure());
        let simulation = Simulation {
            holds_outgoing: true,
            holds_incoming: true,
            makes_no_key: deals,
            // Only what honest nodes reject counts.
            coverage: Coverage::default(),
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
        let rules: Vec<_> = rules.collect();
        let has_rule = |on: On| rules.iter().any(|(_, rule)| rule.on == on);
        let count = if scenario.is_some() { 2 } else { 1 };
        let mut inner = (0..count)
            .map(|_| Node::simulated(setup(), &simulation, now, records.iter().cloned()))
            .collect::<Result<Vec<_>, _>>()?;
        for node in &mut inner {
            node.ignore_policies();
            node.disable_probation();
            node.set_dealer_removal(false);
        }
        if has_rule(On::Block) {
            inner[0].hold_blocks();
        }
        let view = has_rule(On::View).then(|| inner[0].current_view());
        let accomplice = simulation.signatures.equip(&puppet(flooding::PUPPETS + u64::from(index)));
        let (validators, context) = inner[0].validators();
        let forger = Forger::new(keypair, validators.clone(), context, &simulation);
        Ok(Self {
            node: index,
            inner,
            forger,
            rules,
            is_silent: strategies.is_empty() && scenario.is_none() && !is_player,
            keeps_shares: false,
            scenario,
            rounds: SortedMap::new(),
            extensions: Extensions::default(),
            custom_rng: rng.fork("custom"),
            custom_timers: custom::Timers::default(),
            game_flood: Flood::draw(simulation.account_limits, &mut rng.fork("game flood"))
                .filter(|_| is_player && !is_private)
                .map(|flood| (flood, 0)),
            rng,
            links: SortedMap::new(),
            history: VecDeque::new(),
            waiting: SortedMap::new(),
            held: None,
            demand: Vec::new(),
            demand_view: View(0),
            sequence: 0,
            attempt: Attempt(128),
            makes_keys: deals.then_some(parts.keypair),
            participants: SortedMap::new(),
            stranding: None,
            false_greetings: None,
            works_at: now + WORK_PAUSE,
            floods: 0,
            is_private,
            is_never_banned,
            accomplice: Actor::new(accomplice, parts.genesis.proof_of_work_bits),
            nonce: Nonce(0),
            overload_nonce: Nonce(0),
            dice: None,
            samples: Samples::default(),
            view,
            forges_at: now,
            forgeries: 0,
            stuffed_blocks: 0,
            chances: SortedMap::new(),
            old_coin: None,
            has_small_blocks: simulation.flaws.is_scaled(LimitGroup::BlockWork),
            offered: None,
            subscription: None,
            damage: None,
            following: TWINS,
            turn: Turn::default(),
            urgency: Urgency::of_rare_chances(if is_urgent { &strategies } else { &[] }),
            followed: SortedMap::new(),
            simulation,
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
        self.release_held(now);
        self.run_custom_timers(now, decisions);
        if self.works_at <= now {
            self.works_at = now + WORK_PAUSE;
            if self.makes_keys.is_some() {
                self.work_on_keys(now, decisions);
            }
        }
        self.release_shares(now, decisions);
        loop {
            let mut quiet = true;
            while let Some(incoming) = self.inner[0].incoming() {
                quiet = false;
                self.hear(now, incoming, decisions);
            }
            if let Some(block) = self.inner[0].built() {
                quiet = false;
                self.follow_epoch();
                self.lead(now, block, decisions);
            }
            let view = self.inner[0].current_view();
            if self.view.is_some_and(|before| before != view) {
                self.view = Some(view);
                self.follow_epoch();
                self.enter_view(now, decisions);
            }
            self.create_demand(now);
            for copy in 0..self.inner.len() {
                while let Some(outgoing) = self.inner[copy].outgoing() {
                    quiet = false;
                    self.say(now, copy, outgoing, decisions);
                }
            }
            if let Some(twin) = self.inner.get_mut(1) {
                while let Some(action) = twin.poll() {
                    quiet &= matches!(action, Action::Notify(Notice::Diagnosed(_)));
                    twin_nodes::execute(twin, now, action);
                }
            }
            if quiet {
                return;
            }
        }
    }

    /// Returns the next action.
    pub fn poll(&mut self) -> Option<Action> {
        let mut action = self.inner[0].poll()?;
        if let Action::Notify(Notice::Rolled { table, round, dice, .. }) = action {
            self.dice = Some((table, round, dice));
        }
        self.damage_frame(&mut action);
        Some(action)
    }

    /// Returns the process's next deadline.
    pub fn deadline(&self) -> Option<Time> {
        let inner = self.inner.iter().filter_map(Node::deadline).chain(self.custom_timers.next());
        let works = self.makes_keys.is_some().then_some(self.works_at);
        let held = self.held.as_ref().map(|held| held.until);
        inner.chain(self.waiting.keys().next().map(|(at, _)| *at)).chain(works).chain(held).min()
    }

    /// Submits a command of the player.
    pub fn submit(
        &mut self,
        now: Time,
        command: Command,
        decisions: &mut Decisions,
    ) -> Result<CommandId, CommandError> {
        let outcome = self.inner[0].submit(now, command);
        self.settle(now, decisions);
        outcome
    }

    /// Requests an upgrade; see [`Full::upgrade_to`](bitcraps_protocol::node::Full::upgrade_to).
    pub(crate) fn upgrade_to(
        &mut self,
        now: Time,
        version: u32,
        decisions: &mut Decisions,
    ) -> Result<CommandId, CommandError> {
        let outcome = self.inner[0].upgrade_to(now, version);
        self.settle(now, decisions);
        outcome
    }

    /// Makes those of these strategies that it follows take their next chance for certain.
    pub(crate) fn take_any_chance(&mut self, strategies: &[&Strategy]) {
        self.urgency = Urgency::of_all_chances(strategies);
    }

    /// Returns the wrapped honest node, which owns the links.
    pub fn node(&self) -> &Node {
        &self.inner[0]
    }

    /// Returns and resets the number of hostile actions, by strategy and kind.
    pub fn take_followed(&mut self) -> SortedMap<(&'static str, &'static str), u64> {
        std::mem::take(&mut self.followed)
    }

    /// Returns the next observation of the wrapped honest nodes.
    pub fn observation(&mut self) -> Option<Observation> {
        self.inner.iter_mut().find_map(|node| node.observation())
    }

    fn hear(&mut self, now: Time, mut incoming: Incoming, decisions: &mut Decisions) {
        if self.keeps_shares {
            kept_shares::discard_share(&mut incoming);
        }
        let mut heard = None;
        let mut is_large = false;
        match incoming.heard() {
            Heard::PeerUp(link, peer) => {
                self.links.insert(link, peer);
            }
            Heard::PeerDown(link, _) => {
                self.links.remove(&link);
            }
            Heard::Message(link, message) => {
                if let Some(Ok(it @ PushMessage::Subscribe(_))) = PushMessage::decode(message) {
                    self.subscription = Some(it);
                }
                is_large = message.len() > LARGE_BYTES;
                heard = self.node().decode(message).ok().map(|packet| (link, forge::plain(packet)));
            }
        }
        if let Some((link, packet)) = heard {
            if self.custom_receive(now, link, &packet, decisions) == Original::Drop {
                return;
            }
            if let Some(part) = self.forged_part(&packet) {
                return self.send_to(now, link, attacks::encode_in(&part, Epoch(0)), false);
            }
            self.back_overdue_proposal(now, &packet);
            let is_transaction = matches!(packet, Packet::Transaction(_));
            let matching =
                |on: On| on == On::Heard || (on == On::HeardTransaction && is_transaction);
            // Many neighbours send the same certificate, and clones share its memory.
            let earlier = is_large.then(|| self.history.iter().rfind(|it| **it == packet));
            self.remember(earlier.flatten().cloned().unwrap_or(packet));
            if let Some((Rule { act: Act::Drop, .. }, _)) = self.chance(matching, decisions) {
                return self.followed("heard nothing");
            }
        }
        if let Some(twin) = self.inner.get_mut(1) {
            twin.take(now, incoming.clone());
        }
        self.inner[0].take(now, incoming);
    }

    fn say(&mut self, now: Time, copy: usize, outgoing: Outgoing, decisions: &mut Decisions) {
        self.follow_epoch();
        if self.keeps_shares {
            return self.say_without_share(now, outgoing);
        }
        if self.is_silent {
            return self.followed("kept silent");
        }
        if let Some(Ok(message)) = PushMessage::decode(&outgoing.message) {
            return self.say_push(now, outgoing, &message, decisions);
        }
        let Ok(packet) = self.node().decode(&outgoing.message).map(forge::plain) else { return };
        if self.custom_send(now, &packet, decisions) == Original::Drop {
            return;
        }
        if self.reveals_held(&packet) {
            return;
        }
        let greeting = self.stranding.as_ref().and_then(|it| it.greeting(&packet));
        if let Some(greeting) = greeting.or_else(|| self.false_greeting(&packet)) {
            return self.inner[0].release(now, Outgoing::new(outgoing.to, &greeting));
        }
        if let Some(answer) = self.stranding.as_ref().and_then(|it| it.void_receipt(&packet)) {
            self.following = "bad-shares";
            self.followed("offered the receipt of a pending roll");
            return self.inner[0].release(now, Outgoing::new(outgoing.to, &answer));
        }
        let own = matches!(outgoing.to, To::Everybody { .. } | To::Reminder { .. });
        if own {
            self.remember(packet.clone());
        }
        if self.scenario.is_some() {
            return self.say_as_twin(now, copy, outgoing, &packet, decisions);
        }
        self.turn = Turn::of(&packet, &self.forger);
        let matching = |on: On| rules::is_about(on, &packet, outgoing.to);
        match self.chance(matching, decisions) {
            Some((rule, rng)) => self.act(now, rule.act, outgoing, &packet, rng),
            None => self.inner[0].release(now, outgoing),
        }
    }

    /// Makes forgeries fit the epoch that the node is in.
    fn follow_epoch(&mut self) {
        let (validators, context) = self.inner[0].validators();
        if context.epoch != self.forger.context.epoch {
            let keypair = self.forger.keypair.clone();
            self.forger = Forger::new(keypair, validators.clone(), context, &self.simulation);
        }
    }

    /// Chooses a matching rule at random. Returns it with a random stream for its action.
    fn chance(
        &mut self,
        matching: impl Fn(On) -> bool,
        decisions: &mut Decisions,
    ) -> Option<(Rule, Rng)> {
        // Other attacks could replace its deal, or get it excluded.
        if self.stranding.as_ref().is_some_and(|it| !it.has_key()) {
            return None;
        }
        let rules = &self.rules;
        // Until it is a validator, other nodes would ignore the messages of most strategies.
        let is_validator = self.forger.member.is_some();
        let matching = |strategy: &str, rule: &Rule| {
            matching(rule.on)
                && self.turn.suits(strategy, rule.on)
                && (is_validator || matches!(rule.act, Act::Attack(_)))
        };
        if !rules.iter().any(|(strategy, rule)| matching(strategy, rule)) {
            return None;
        }
        let choice = decisions.choose(self.node, &mut self.rng, |rng| {
            let taken = (1..).zip(rules).find(|(_, (strategy, rule))| {
                matching(strategy, rule) && rng.below(1_000) < u64::from(rule.permille)
            });
            let taken = taken.or_else(|| {
                let forced = (1..).zip(rules).filter(|(_, (strategy, rule))| {
                    self.urgency.forces(strategy, rule.on) && matching(strategy, rule)
                });
                forced.min_by_key(|_| rng.below(u64::MAX))
            });
            taken.map_or(0, |(number, _)| number | (rng.below(1 << 24) as u32) << 8)
        });
        let (strategy, rule) = *rules.get((choice as usize & 0xff).checked_sub(1)?)?;
        if !matching(strategy, &rule) {
            return None;
        }
        self.following = strategy;
        Some((rule, details(choice)))
    }

    fn remember(&mut self, packet: Packet) {
        if self.view.is_some() {
            self.samples.add(&packet);
        }
        if matches!(packet, Packet::Genesis(_) | Packet::AskGenesis) {
            return;
        }
        if self.history.len() == HISTORY {
            self.history.pop_front();
        }
        self.history.push_back(packet);
    }

    fn followed(&mut self, what: &'static str) {
        self.urgency.note_action(self.following);
        *self.followed.entry((self.following, what)).or_default() += 1;
    }
}

/// Returns the random stream of a choice. It depends on the choice alone, so that a choice keeps
/// its meaning when others are removed.
fn details(choice: u32) -> Rng {
    Rng::new(blake3::derive_key("bitcraps-sim 2026 choice", &choice.to_le_bytes()))
}

/// Returns a random element; `None` if there is none.
fn pick<'a, T>(from: &'a [T], rng: &mut Rng) -> Option<&'a T> {
    from.get(rng.below(from.len().max(1) as u64) as usize)
}
