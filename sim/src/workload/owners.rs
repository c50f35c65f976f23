//! Simulated node owners. They upgrade the network's rules and change the validator set as people
//! do with `bitcraps network`: one proposes, the others approve, and some withdraw an approval.
//! Players join and leave the set.

use bitcraps_protocol::beacon::generation::MEMBERS;
use bitcraps_protocol::block::{Closing, Height};
use bitcraps_protocol::chain::{
    Change, JOINING, Operation, Reconfiguration, State, ValidatorCard, rules,
};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::Decided;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::wire::{Hash, List};
use serde::{Deserialize, Serialize};

use crate::checks::Checks;
use crate::config::{RunConfig, Script};
use crate::plan::shuffle;
use crate::world::World;
use crate::world::stranded::has_stranded_rolls;

/// The owners' polling interval, in microseconds.
const LOOK_EVERY_US: u64 = 50_000;

/// The interval at which they repeat a request to leave rules 1, in microseconds. Otherwise a
/// validator whose attempt has failed waits ten minutes.
const REPEAT_US: u64 = 3_000_000;

/// Attempts to draw a change without too many faulty validators, before it is left empty.
const TRIES: usize = 16;

/// Chips for somebody who joins without an account, and so could not approve.
const WELCOME: Chips = Chips(1_000);

/// The shared state of all owners.
#[derive(Debug, Default)]
pub struct Owners {
    rng: Option<Rng>,
    /// The number of changes to make.
    wanted: usize,
    /// Number of times that they may still abandon a change for another one.
    whims: u16,
    /// Whether the faults are over. Then only sound nodes that are running join.
    is_finishing: bool,
    /// The newest epoch of any sound node.
    epoch: Epoch,
    /// The block that began the newest preparation in that epoch.
    since: Option<Height>,
    /// The rules with which honest nodes start the network.
    pub(crate) first_rules: u32,
    /// The newest rules of any sound node; 0 before the first epoch has ended.
    rules: u32,
    /// The rules that the network must reach.
    final_rules: u32,
    /// Whether an upgrade to rules 3 has found bets on a table, and is not counted yet.
    has_upgraded_in_play: bool,
    /// Whether they have stranded rolls redrawn, by an upgrade or by removing the dealer.
    redraws: bool,
    wish: Option<Wish>,
    /// The requests to upgrade, by node, life, rules and occasion.
    asked: SortedSet<(usize, u32, u32, (Epoch, u64))>,
    /// The same by node and rules, which is never cleared.
    requested: SortedSet<(usize, u32)>,
    /// The completed changes.
    pub changed: Vec<Changed>,
}

/// A change in progress.
#[derive(Clone, Debug)]
struct Wish {
    /// The epoch that it ends.
    epoch: Epoch,
    change: Change,
    hash: Hash,
    /// Whether its preparation has begun at least once.
    has_begun: bool,
}

/// A completed validator change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Changed {
    /// Number of validators after it.
    pub validators: u16,
    /// Blocks from its approval to the first one of the new validators.
    pub blocks: u64,
    /// The duration of those blocks, in milliseconds.
    pub ms: u64,
    /// The bytes of those blocks' bodies.
    pub bytes: u64,
}

impl Owners {
    pub(crate) fn new(config: &RunConfig, rng: &Rng) -> Self {
        let mut rng = rng.fork("owners");
        let has_reconfiguration = config.changes > 0 && rng.below(2) == 0;
        let first_rules = config.rules.unwrap_or(if has_reconfiguration {
            rules::RECONFIGURATION
        } else {
            rules::FIRST
        });
        let final_rules = config.final_rules();
        let (wanted, whims) = (usize::from(config.changes), config.changes.div_ceil(2));
        Self { rng: Some(rng), wanted, whims, first_rules, final_rules, ..Self::default() }
    }

    /// Stops the owners from starting further changes.
    pub const fn rest(&mut self) {
        (self.wanted, self.final_rules) = (0, rules::FIRST);
    }

    /// Ends the faults: the remaining changes exclude faulty and stopped nodes.
    pub(crate) fn finish(&mut self) {
        (self.is_finishing, self.whims) = (true, 0);
        // A validator whose attempt to upgrade has failed waits ten minutes, unless it is asked again.
        self.asked.clear();
    }

    pub(crate) const fn allow_redraws(&mut self) {
        self.redraws = true;
    }

    pub(crate) const fn redraws(&self) -> bool {
        self.redraws
    }

    /// Whether a stranded roll needs them to act.
    fn must_redraw(&self, world: &World) -> bool {
        self.redraws && has_stranded_rolls(world)
    }

    /// Returns the newest epoch of any sound node.
    pub(crate) const fn epoch(&self) -> Epoch {
        self.epoch
    }

    /// Returns a value that grows with every upgrade from later rules than 1, and every change.
    pub(crate) fn progress(&self) -> (usize, u32) {
        (self.changed.len(), self.rules.max(rules::RECONFIGURATION))
    }

    /// Whether an upgrade or changes remain to be made.
    pub fn waits(&self, world: &World) -> bool {
        let must_upgrade = self.rules.max(rules::FIRST) < self.final_rules;
        (must_upgrade || self.changed.len() < self.wanted || self.must_redraw(world))
            && usize::from(world.run_config.nodes) <= MEMBERS
    }

    /// Records the changes that a new final state of a sound node shows.
    pub(crate) fn observe(&mut self, checks: &Checks, state: &State) {
        let (Some(reconfiguration), epoch) = (state.reconfiguration(), state.meta().epoch) else {
            return;
        };
        let is_new = |end: &Closing| end.epoch > self.epoch;
        let ends = state.ends().filter(|_| epoch > self.epoch).filter_map(Decided::as_end);
        for end in ends.filter(is_new).collect::<Vec<_>>() {
            // An upgrade changes no validator.
            if std::mem::replace(&mut self.rules, end.rules) != end.rules {
                let has_bets = state.tables().any(|(_, it)| it.table.bets().next().is_some());
                self.has_upgraded_in_play = has_bets && end.rules >= rules::HOSTED;
                self.since = None;
                continue;
            }
            let (since, first) = (self.since.take().unwrap_or(end.height), end.height.next());
            let (time, bytes) = checks.span(since, first).unwrap_or_default();
            let validators = end.validators.len() as u16;
            let (blocks, ms) = (first.0 - since.0, time.as_millis() as u64);
            self.changed.push(Changed { validators, blocks, ms, bytes: bytes as u64 });
        }
        self.epoch = self.epoch.max(epoch);
        if epoch == self.epoch {
            self.since = self.since.max(reconfiguration.preparing.as_ref().map(|it| it.since));
        }
    }

    /// Describes what the change in progress is waiting for.
    pub fn missing(&self, world: &World) -> String {
        let wish = self.wish.as_ref().filter(|_| self.rules >= self.final_rules);
        let (Some(wish), Some(chief)) = (wish, chief(world)) else {
            return format!("the network has not reached rules {}", self.final_rules);
        };
        let state = world.node(chief).expect("it runs").state();
        let node = |peer: &PeerId| node_of(world, peer);
        if let Some(next) = state.next_generation() {
            let members: Vec<_> = next.members.iter().map(|member| node(&member.peer)).collect();
            let (stage, attested, deals) = (&next.stage, &next.attested, next.deals.keys());
            let dealt: Vec<_> = deals.map(|index| members[usize::from(index.0)]).collect();
            return format!(
                "{stage:?} among nodes {members:?}, of whom {dealt:?} have dealt and {attested:?} have \
                 a share"
            );
        }
        let proposal = state.proposals().find(|(_, proposal)| proposal.change == wish.change);
        match proposal {
            Some((_, proposal)) => {
                let by: Vec<_> = proposal.approvals.iter().map(node).collect();
                format!("approved by nodes {by:?}")
            }
            None => "not proposed".to_owned(),
        }
    }

    /// Runs the owners once. Returns the time until the next poll, in microseconds.
    pub(crate) fn act(&mut self, world: &mut World) -> u64 {
        let Some(mut rng) = self.rng.take() else { return LOOK_EVERY_US };
        if std::mem::take(&mut self.has_upgraded_in_play) {
            world.count("upgraded with bets up");
        }
        self.look(world, &mut rng);
        self.rng = Some(rng);
        LOOK_EVERY_US
    }

    fn look(&mut self, world: &mut World, rng: &mut Rng) {
        let Some(chief) = chief(world) else { return };
        let state = world.node(chief).expect("it runs").state();
        let must_redraw = self.must_redraw(world);
        if must_redraw {
            self.final_rules = self.final_rules.max(rules::REDRAW);
        }
        let due = self.due_rules(world);
        if state.rules() < due {
            // Nodes get the first rules by themselves.
            if due <= self.first_rules && world.nodes[chief].height == Height(0) {
                return;
            }
            return self.upgrade(world, due);
        }
        let Some(reconfiguration) = state.reconfiguration().cloned() else { return };
        let epoch = state.meta().epoch;
        if epoch < self.epoch {
            return;
        }
        let preparing = reconfiguration.preparing.as_ref().map(|it| it.change);
        let is_finishing = self.is_finishing;
        self.wish.take_if(|wish| {
            let mut joining =
                wish.change.join.iter().map(|card| node_of(world, &card.address.peer));
            let is_stuck =
                is_finishing && !joining.all(|it| it.is_some_and(|it| is_there(world, it)));
            wish.epoch < epoch || is_stuck
        });
        // They occasionally abandon a change.
        if self.wish.is_some() && preparing.is_some() && self.whims > 0 && rng.below(8) == 0 {
            (self.wish, self.whims) = (None, self.whims - 1);
        }
        // An earlier change could remove the dealer or its victim.
        let is_early = !is_finishing && world.run_config.has_script(Script::StrandedRoll);
        let wants_change = self.changed.len() < self.wanted && !is_early;
        if self.wish.is_none() && (wants_change || must_redraw) {
            let change = if wants_change {
                draw(world, &reconfiguration, is_finishing, rng)
            } else {
                empty_change()
            };
            let hash = change.hash();
            self.wish = Some(Wish { epoch, change, hash, has_begun: false });
        }
        if reconfiguration.rules >= rules::HOSTED && !is_finishing && rng.below(8) == 0 {
            return withdraw(world, chief, rng);
        }
        let Some(wish) = &mut self.wish else { return };
        if preparing == Some(wish.hash) {
            wish.has_begun = true;
            return;
        }
        let wish = wish.clone();
        let asks = asks(world, &reconfiguration, &wish, chief);
        for (node, operation) in asks {
            // Not all owners act at every poll.
            if rng.below(2) == 0 {
                if wish.has_begun {
                    world.diagnosis.operator_step("change approved again");
                }
                world.submit(node, Command::Operate(operation));
            }
        }
    }

    /// Returns the rules that the owners want by now.
    fn due_rules(&self, world: &World) -> u32 {
        let is_early = |ms: u64| !self.is_finishing && world.now.as_micros() < ms * 1_000;
        match world.run_config.upgrade_ms.is_some_and(is_early) {
            true => self.first_rules,
            false => self.final_rules,
        }
    }

    /// Asks every validator to upgrade: once per process, and again after an attempt has failed.
    fn upgrade(&mut self, world: &mut World, version: u32) {
        // Configurations without these fields keep their meaning, for saved runs.
        let repeats = world.run_config.rules.is_some()
            || world.run_config.upgrade_ms.is_some()
            || self.redraws;
        for index in world.checks.validating().to_vec() {
            let Some(state) = world.node(index).map(|node| node.state()) else { continue };
            let attempt = match state.reconfiguration() {
                Some(reconfiguration) if reconfiguration.preparing.is_some() && !self.redraws => {
                    continue;
                }
                Some(reconfiguration) => reconfiguration.next_version.into(),
                None if repeats => world.now.as_micros() / REPEAT_US,
                None => 0,
            };
            let (life, epoch) = (world.nodes[index].life, state.meta().epoch);
            if self.asked.insert((index, life, version, (epoch, attempt))) {
                let is_repeated = !self.requested.insert((index, version));
                world.diagnosis.operator_step(if version <= self.first_rules {
                    "upgrade requested after a start with older rules"
                } else if is_repeated {
                    "upgrade requested again"
                } else {
                    "upgrade requested"
                });
                world.upgrade(index, version);
            }
        }
    }
}

/// Lets a validator withdraw its approval of a proposal, whether or not it has given one.
fn withdraw(world: &mut World, chief: usize, rng: &mut Rng) {
    let proposals: Vec<_> = world.node(chief).expect("it runs").state().proposals().collect();
    let Some((proposer, proposal)) = proposals.get(rng.below(proposals.len() as u64) as usize)
    else {
        return;
    };
    let operation =
        Operation::WithdrawApproval { proposer: *proposer, change: proposal.change.hash() };
    let validators = world.checks.validating();
    let node = validators[rng.below(validators.len() as u64) as usize];
    world.submit(node, Command::Operate(operation));
}

/// The running sound node that is furthest ahead.
pub(crate) fn chief(world: &World) -> Option<usize> {
    let runs = |node: &usize| world.is_sound(*node) && world.node(*node).is_some();
    let nodes = 0..world.run_config.full_node_count();
    nodes.filter(runs).max_by_key(|node| world.nodes[*node].height)
}

fn node_of(world: &World, peer: &PeerId) -> Option<usize> {
    world.node_of_peer(peer)
}

/// Whether a node runs and is not faulty.
fn is_there(world: &World, node: usize) -> bool {
    world.node(node).is_some() && !world.roles.faulty().contains(&node)
}

/// Returns the commands that a change still needs, with their senders.
fn asks(
    world: &World,
    reconfiguration: &Reconfiguration,
    wish: &Wish,
    chief: usize,
) -> Vec<(usize, Operation)> {
    let state = world.node(chief).expect("it runs").state();
    let joining = wish.change.join.iter().map(|card| card.address.peer);
    let nodes = reconfiguration.peers().chain(joining).filter_map(|peer| node_of(world, &peer));
    let nodes: Vec<usize> = nodes.filter(|node| world.node(*node).is_some()).collect();
    let proposal = state.proposals().find(|(_, proposal)| proposal.change == wish.change);
    let Some((proposer, proposal)) = proposal else {
        let sound = nodes.into_iter().find(|node| {
            world.is_sound(*node) && reconfiguration.has(&world.nodes[*node].keypair.peer())
        });
        let propose = |node| (node, Operation::Propose { change: Box::new(wish.change.clone()) });
        return sound.map(propose).into_iter().collect();
    };
    let said = |node: usize| {
        let peer = world.nodes[node].keypair.peer();
        if state.account(&peer).is_none() {
            let to = world.address(node);
            return Some((chief, Operation::Transfer { to, amount: WELCOME }));
        }
        // After a failed preparation, another approval restarts it.
        let again = wish.has_begun && world.is_sound(node);
        (again || !proposal.approvals.contains(&peer))
            .then(|| (node, Operation::Approve { proposer, change: wish.hash }))
    };
    nodes.into_iter().filter_map(said).collect()
}

/// Draws a change after which at most f validators are faulty.
fn draw(
    world: &World,
    reconfiguration: &Reconfiguration,
    is_finishing: bool,
    rng: &mut Rng,
) -> Change {
    let faulty = world.roles.faulty();
    let present: Vec<PeerId> = reconfiguration.peers().collect();
    let nodes: Vec<usize> = (0..world.run_config.full_node_count()).collect();
    let (inside, mut outside): (Vec<usize>, Vec<usize>) =
        nodes.into_iter().partition(|node| present.contains(&world.nodes[*node].keypair.peer()));
    let outcasts = world.roles.outcasts(&world.run_config);
    let absentee = world.roles.absentee(&world.run_config);
    outside.retain(|node| {
        let is_available =
            if is_finishing { is_there(world, *node) } else { Some(*node) != absentee };
        is_available && !outcasts.contains(node)
    });
    for _ in 0..TRIES {
        let (mut leave, mut join) = (inside.clone(), outside.clone());
        shuffle(&mut leave, rng);
        shuffle(&mut join, rng);
        leave.truncate(rng.below(leave.len() as u64 + 1) as usize);
        join.truncate(rng.below(join.len() as u64 + 1) as usize);
        let stay = inside.iter().filter(|node| !leave.contains(node));
        let next: Vec<usize> = stay.chain(&join).copied().collect();
        let bad = next.iter().filter(|node| faulty.contains(node)).count();
        if next.is_empty() || leave.len() + join.len() == 0 || bad > (next.len() - 1) / 3 {
            continue;
        }
        let peer = |node: usize| world.nodes[node].keypair.peer();
        let card = |node: usize| {
            let node = &world.nodes[node];
            ValidatorCard::new(&node.keypair, node.proof)
        };
        return Change {
            leave: List::new(leave.into_iter().map(peer).collect()).expect("at most all"),
            join: List::new(join.into_iter().map(card).take(JOINING).collect()).expect("few"),
            rules: None,
        };
    }
    empty_change()
}

/// A change that only removes the marked validators.
pub(crate) fn empty_change() -> Change {
    Change { leave: List::default(), join: List::default(), rules: None }
}

#[cfg(test)]
mod tests {
    use crate::config::RunConfig;

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn validators_change_while_players_play() {
        let (mut runs, mut ended) = (0, 0);
        for seed in bitcraps_protocol::testing::sampling::sample(1..=6, 3) {
            let config = RunConfig { seed, players: 3, changes: 2, ..RunConfig::dealt() };
            let report = config.run().report;
            assert_eq!((&report.violation, report.changed.len()), (&None, 2), "seed {seed}");
            runs += 1;
            ended += report.counters.get("epoch ended").copied().unwrap_or_default();
        }
        assert!(ended > runs * 7, "the first change is the upgrade, which all seven nodes see");
    }
}
