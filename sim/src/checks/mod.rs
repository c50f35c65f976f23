//! The invariants that must hold in every run, under any faults. The checks observe what sound
//! nodes (honest, and without lost records) report, write and send. The first violation ends the
//! run. The [`oracle`](crate::oracle) checks the effects of final blocks.

mod agreement;
mod branches;
mod clocks;
mod closing;
mod dice;
pub(crate) mod differential;
mod evidence;
mod forgeries;
mod games;
mod keys;
mod ledger;
#[cfg(any(test, feature = "fuzzing-peer"))]
pub(crate) mod memory;
mod pace;
mod records;
mod shares;
mod tally;
mod terms;
mod timeouts;
mod unattended;
mod violation;
mod votes;

use std::time::Duration;

use bitcraps_protocol::block::{BlockHash, Height, ValidatorIndex, View};
use bitcraps_protocol::chain::{Genesis, Operation, PendingRoll, State, TableId};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::consensus::Vote;
use bitcraps_protocol::craps::{Dice, Round};
use bitcraps_protocol::event::{Command, CommandId, Fault, Notice, Suspicion};
use bitcraps_protocol::identity::{Epoch, Keypair};
use bitcraps_protocol::simulation::{AccountLimits, LimitGroup, Signatures};
use bitcraps_protocol::time::Time;

use crate::oracle::{Oracle, Verifier};
use crate::plan::Roles;
use crate::report::transcript;
use crate::world::SimNode;

use agreement::Agreement;
pub(crate) use branches::{Branches, is_jump};
use clocks::Clocks;
use closing::ClosingTables;
use dice::DiceTable;
use differential::Differential;
use evidence::Evidences;
pub use evidence::Heard;
use forgeries::Forgeries;
use keys::AllKeys;
use ledger::Ledger;
use pace::Pace;
pub use tally::{Caught, Tally, add_faces, is_fair};
use terms::Terms;
use timeouts::Timeouts;
pub(crate) use unattended::Unattended;
pub use violation::{Check, Violation};

/// All checks of one run.
#[derive(Clone, Debug)]
pub struct Checks {
    faulty: SortedSet<usize>,
    byzantine: SortedSet<usize>,
    terms: Terms,
    agreement: Agreement,
    ledger: Ledger,
    pace: Pace,
    dice: DiceTable,
    evidences: Evidences,
    keys: AllKeys,
    oracle: Oracle,
    differential: Option<Differential>,
    clocks: Clocks,
    closing: ClosingTables,
    forgeries: Option<Forgeries>,
    timeouts: Timeouts,
    pub(crate) unattended: Unattended,
    /// Nodes whose state comes from a snapshot, and has not been compared entry by entry since.
    loaded: SortedSet<usize>,
    /// Whether the votes that nodes receive are reported, which they are not in large networks.
    overhears: bool,
    /// When each block first became final, and the bytes of its body.
    finals: Known<Height, (Time, usize)>,
    /// Number of times that each rare state was reached, by name.
    pub reached: SortedMap<&'static str, u64>,
    /// The counts for sound nodes so far.
    pub tally: Tally,
    /// The hostile nodes that sound ones have found out.
    pub caught: Caught,
    nullified: SortedSet<(Epoch, View)>,
    /// Whether there may be several chains, which these checks cannot follow.
    has_ended: bool,
    violation: Option<Violation>,
}

/// Largest number of accounts whose chips are added up at every node, not only once for each state.
const AUDITED_ACCOUNTS: usize = 128;

/// The result of a check.
pub(crate) type Verdict = Result<(), (Check, String)>;

impl Checks {
    /// Creates the checks for a network.
    pub(crate) fn new(
        roles: &Roles,
        genesis: &Genesis,
        signatures: Signatures,
        nodes: &[SimNode],
    ) -> Self {
        let has_signatures = !matches!(signatures, Signatures::StandIn(_));
        let keypairs: Vec<Keypair> = nodes.iter().map(|node| node.keypair.clone()).collect();
        Self {
            differential: Some(Differential::new(genesis, nodes)),
            forgeries: Some(Forgeries::new(has_signatures.then(|| genesis.clone()))),
            clocks: Clocks::new(nodes),
            ..Self::passive(roles, genesis, signatures, &keypairs)
        }
    }

    /// Creates checks that only observe, for nodes whose clocks do not drift. They run no
    /// differential tests, and forge no proofs.
    pub(crate) fn passive(
        roles: &Roles,
        genesis: &Genesis,
        signatures: Signatures,
        nodes: &[Keypair],
    ) -> Self {
        let faulty: SortedSet<usize> = roles.byzantine.union(&roles.liars).copied().collect();
        let peers = || nodes.iter().map(Keypair::peer);
        let founders = genesis.validators.iter().map(|card| card.address.peer).collect();
        let threshold =
            genesis.dealt().map_or_else(|| genesis.dice_threshold(), |dealt| dealt.key.threshold);
        let hostile = roles.byzantine.iter().map(|node| nodes[*node].peer());
        let stand_in = match signatures {
            Signatures::StandIn(secret) => Some(secret),
            Signatures::Strict | Signatures::Remembered(_) => None,
        };
        Self {
            terms: Terms::new(
                Verifier { network: genesis.network(), stand_in },
                founders,
                usize::from(threshold),
                peers(),
                roles,
                signatures,
            ),
            faulty,
            byzantine: roles.byzantine.clone(),
            agreement: Agreement::new(genesis.network(), nodes.len()),
            ledger: Ledger::new(genesis),
            pace: Pace::new(),
            dice: DiceTable::new(genesis, nodes.iter()),
            evidences: Evidences::default(),
            keys: AllKeys::new(hostile.collect()),
            oracle: Oracle::new(genesis, stand_in),
            differential: None,
            clocks: Clocks::new(&[]),
            closing: ClosingTables::default(),
            forgeries: None,
            timeouts: Timeouts::default(),
            unattended: Unattended::default(),
            loaded: SortedSet::new(),
            overhears: false,
            caught: Caught::default(),
            finals: Known::new(),
            reached: SortedMap::new(),
            tally: Tally { faces: vec![0; 36], faces_of_hostile: vec![0; 36], ..Tally::default() },
            nullified: SortedSet::new(),
            has_ended: false,
            violation: None,
        }
    }

    /// Leaves out the differential tests and the forged proofs, like [`passive`](Self::passive).
    pub(crate) fn only_observe(&mut self) {
        (self.differential, self.forgeries) = (None, None);
    }

    /// Scales down a group of the oracle's limits.
    pub(crate) fn scale_down(&mut self, group: LimitGroup) {
        self.oracle.scale_down(group);
    }

    /// Replaces the oracle's thresholds for empty accounts.
    pub(crate) const fn set_account_limits(&mut self, limits: AccountLimits) {
        self.oracle.set_account_limits(limits);
    }

    /// Returns the first violation, once.
    pub fn violation(&mut self) -> Option<Violation> {
        self.violation.take()
    }

    /// Whether a violation waits to be taken.
    pub(crate) const fn is_violated(&self) -> bool {
        self.violation.is_some()
    }

    /// Reports a violation found elsewhere.
    #[track_caller]
    pub fn violate(&mut self, now: Time, check: Check, node: usize, message: String) {
        transcript::rule(&message);
        let (at, node) = (now.as_micros(), Some(node as u16));
        self.violation.get_or_insert(Violation { at, check, node, message });
    }

    /// Ends the checks that assume one chain. Violations found elsewhere are still reported.
    pub(crate) const fn end(&mut self) {
        self.has_ended = true;
    }

    fn judge(&mut self, now: Time, node: usize, verdict: Verdict) {
        if let (Err((check, message)), false) = (verdict, self.has_ended) {
            self.violate(now, check, node, message);
        }
    }

    /// Returns the reference model, with the final headers and balances.
    pub const fn oracle(&self) -> &Oracle {
        &self.oracle
    }

    /// Records that a sound node has accepted a command.
    pub fn submitted(&mut self, now: Time, node: usize, id: CommandId, command: &Command) {
        self.unattended.commanded(id, command);
        let verdict = self.oracle.submitted(node, id, command);
        self.judge(now, node, verdict);
    }

    /// Records that a light node's player has submitted an operation.
    pub(crate) fn attempted(&mut self, node: usize, operation: &Operation) {
        self.oracle.attempted(node, operation);
    }

    /// Checks that an operation whose refusal a light node has confirmed never takes effect.
    pub(crate) fn refused(&mut self, now: Time, node: usize, id: CommandId, operation: &Operation) {
        let verdict = self.oracle.refused(node, id, operation);
        self.judge(now, node, verdict);
    }

    /// Checks a notice from a sound node.
    pub fn notified(&mut self, now: Time, node: usize, notice: &Notice) {
        // Two blocks at one height are a fork rather than a false notice.
        if let Notice::Finalized { height, view, hash, .. } = *notice {
            let verdict = self.agreement.agree(height, view, hash);
            self.judge(now, node, verdict);
        }
        let verdict = self.oracle.notified(node, notice);
        self.judge(now, node, verdict);
    }

    /// Records a reading of a node's wall clock.
    pub fn wall_clock(&mut self, now: Time, unix_ms: u64) {
        self.clocks.read(now, unix_ms);
    }

    /// Checks a final block that a node reports.
    pub fn finalized(
        &mut self,
        now: Time,
        node: usize,
        height: Height,
        view: View,
        hash: BlockHash,
    ) {
        self.terms.of_view(view).shares.finalized(node, view);
        let verdict = self.agreement.finalized(node, height, view, hash);
        self.judge(now, node, verdict);
        self.tally.height = self.tally.height.max(height.0);
        self.finals.entry(height).or_insert((now, 0));
    }

    /// Records that a node's final state has a roll that waits for the coin of this view.
    pub fn rolls_in_state(&mut self, node: usize, view: View) {
        self.terms.of_view(view).shares.rolls_in_state(node, view);
    }

    /// Records that a node restarts from a journal whose last block has this height. `with_state`
    /// is true if the journal begins with a checkpoint.
    pub fn restarted(&mut self, node: usize, height: Height, with_state: bool) {
        if with_state {
            self.inherits(node);
        }
        self.agreement.restarted(node, height);
        self.oracle.restarted(node, height);
        self.evidences.restarted(node);
    }

    /// Records that a node has lost its whole journal.
    pub fn lost_journal(&mut self, node: usize) {
        self.terms.lost_journal(node);
    }

    /// Records the epoch in which a starting node's journal ends.
    pub fn began_in(&mut self, node: usize, epoch: Epoch) {
        self.terms.enter(node, epoch);
    }

    /// Records that a node starts to write a fetched state, after the block of this height.
    pub fn fetched(&mut self, node: usize, height: Height) {
        self.inherits(node);
        self.agreement.fetched(node, height);
        self.reach("state fetched");
    }

    fn inherits(&mut self, node: usize) {
        self.loaded.insert(node);
        self.pace.refilled();
        self.terms.iter_mut().for_each(|term| term.shares.inherits(node));
    }

    /// Runs the checks that are due once a node has executed all actions of an event.
    pub fn came_to_rest(&mut self, now: Time, node: usize) {
        let verdict = self.agreement.came_to_rest(node).and(self.oracle.came_to_rest(node));
        self.judge(now, node, verdict);
    }

    /// Records that a node has entered a view.
    pub fn entered(&mut self, view: View) {
        self.tally.view = self.tally.view.max(view.0);
    }

    /// Checks the state of a node after the block of this height.
    pub fn state(&mut self, now: Time, node: usize, height: Height, state: &State) {
        let is_new = !self.ledger.knows(height, state);
        if is_new {
            self.new_state(now, node, height, state);
        } else if !self.ledger.has_checked(state)
            && state.accounts().nth(AUDITED_ACCOUNTS).is_none()
        {
            // The root might be stale.
            let verdict = self.ledger.state(height, state);
            self.judge(now, node, verdict);
        }
        let verdict = self.compare(node, height, state);
        self.judge(now, node, verdict);
    }

    /// Compares a state with the oracle's prediction.
    fn compare(&mut self, node: usize, height: Height, state: &State) -> Verdict {
        // After a violation the oracle may have stopped in the middle of a block.
        if self.violation.is_some()
            || !self.oracle.state(node, height, state, self.loaded.contains(&node))?
        {
            return Ok(());
        }
        self.loaded.remove(&node);
        let mut marked = state
            .reconfiguration()
            .into_iter()
            .flat_map(|reconfiguration| reconfiguration.marks.keys());
        if let Some(sound) = marked.find(|peer| !self.terms.is_faulty(peer)) {
            return Err(
                Check::Accountability.broken(format!("sound validator {sound:?} is marked"))
            );
        }
        self.closing.check(state.tables().map(|(id, entry)| (id, &entry.table)))?;
        let (Some(forgeries), Some(differential)) = (&mut self.forgeries, &mut self.differential)
        else {
            return Ok(());
        };
        forgeries.state(&self.oracle, state)?;
        differential.state(&self.oracle, state)?;
        if std::mem::take(&mut differential.has_redrawn) {
            self.reach("frozen roll redrawn in a differential test");
        }
        Ok(())
    }

    /// Checks a state that no node has had before.
    fn new_state(&mut self, now: Time, node: usize, height: Height, state: &State) {
        let verdict = self.ledger.state(height, state).and_then(|()| self.dice.state(state));
        self.judge(now, node, verdict);
        for generation in [state.generation(), state.next_generation()].into_iter().flatten() {
            match self.keys.generation(generation) {
                Ok(news) => news.into_iter().for_each(|what| self.reach(what)),
                Err(broken) => self.judge(now, node, Err(broken)),
            }
        }
        if state.games().any(|(_, game)| game.bank.tonight != 0) {
            self.reach("state with standings");
        }
        if let Some(generation) = state.generation() {
            if state.meta().dice_key.is_none() {
                self.reach("block final before there was a dice key");
            }
            let roll_of_old = |roll: &PendingRoll| roll.key_version < generation.version;
            if state.meta().pending.iter().any(roll_of_old) {
                self.reach("roll waited for a retired key");
            }
            if state.meta().pending.iter().any(|roll| roll.epoch < generation.epoch) {
                self.reach("frozen roll carried over");
            }
        }
    }

    /// Returns the time from the first of these blocks to the last, and their body bytes.
    pub fn span(&self, first: Height, last: Height) -> Option<(Duration, usize)> {
        let (begin, end) = (self.finals.get(&first)?.0, self.finals.get(&last)?.0);
        let bytes = self.finals.range(first..=last).map(|(_, (_, bytes))| bytes).sum();
        Some((end - begin, bytes))
    }

    /// Returns the node that leads a view in this node's epoch.
    pub fn leader(&mut self, node: usize, view: View) -> Option<usize> {
        self.terms.at(node).leader(view)
    }

    /// Returns the epoch of a node, if it is sound.
    pub fn epoch_at(&self, node: usize) -> Epoch {
        self.terms.epoch_at(node)
    }

    /// Returns the validators of the newest epoch.
    pub fn validating(&self) -> &[usize] {
        self.terms.validating()
    }

    /// Returns the size of the largest validator set so far.
    pub fn most_validators(&self) -> usize {
        self.terms.most_validators()
    }

    /// Counts a rare state.
    pub fn reach(&mut self, what: &'static str) {
        *self.reached.entry(what).or_default() += 1;
    }

    /// Checks a coin share that a sound node sends, with its finalize vote for a block or alone.
    pub fn shared(&mut self, now: Time, node: usize, view: View, with: Option<BlockHash>) {
        let verdict = self.terms.of_view(view).shares.given(node, view, with);
        self.judge(now, node, verdict);
        if with.is_none() {
            self.reach("share given after finality");
        }
    }

    /// Returns the node that has this index among the validators of the epoch of `node`.
    pub(crate) fn validator_node(
        &mut self,
        node: usize,
        validator: ValidatorIndex,
    ) -> Option<usize> {
        self.terms.at(node).node(validator)
    }

    /// Returns the node that a vote names as its voter in the epoch of `node`, if it is faulty.
    pub(crate) fn faulty_voter(&mut self, node: usize, vote: &Vote) -> Option<usize> {
        self.validator_node(node, vote.voter).filter(|voter| self.faulty.contains(voter))
    }

    /// Whether a vote's signature is valid in the epoch of `node`.
    pub(crate) fn is_signed(&mut self, node: usize, vote: &Vote) -> bool {
        let term = self.terms.at(node);
        let _hooks = term.simulation.enter();
        vote.verify(&term.validators, &term.context).is_some()
    }

    /// Checks a node's accusation of a validator.
    pub fn accused(&mut self, now: Time, node: usize, validator: ValidatorIndex, what: &str) {
        self.evidences.accused(node, validator);
        let accused = self.validator_node(node, validator);
        self.caught.accused.extend(accused.filter(|it| self.byzantine.contains(it)));
        if accused.is_none_or(|accused| !self.faulty.contains(&accused)) {
            let message = format!("sound validator {validator} is accused: it {what}");
            self.violate(now, Check::Accountability, node, message);
        }
    }

    /// Checks a node after it has received and handled a vote.
    pub fn heard(&mut self, now: Time, node: usize, heard: Heard) {
        self.overhears = true;
        self.terms.heard(node, &heard.vote, &self.faulty);
        let term = self.terms.at(node);
        if term.node(heard.vote.voter).is_some_and(|voter| self.faulty.contains(&voter)) {
            let _hooks = term.simulation.enter();
            let verdict = self.evidences.heard(node, heard, &term.validators, &term.context);
            self.judge(now, node, verdict);
        }
    }

    /// Checks a fault for which a node blames a peer.
    pub fn blamed(&mut self, now: Time, node: usize, culprit: usize, fault: Fault) {
        if self.byzantine.contains(&culprit) {
            self.caught.penalised.insert(culprit);
        } else {
            let message = format!("honest node {culprit} is blamed for {fault:?}");
            self.violate(now, Check::Blame, node, message);
        }
    }

    /// Checks a sound node's suspicion. As for [`accused`](Self::accused), a node that lost
    /// durable records may contradict itself without being hostile. [`blamed`](Self::blamed)
    /// checks faults of links.
    pub fn suspected(&mut self, now: Time, node: usize, suspect: usize, suspicion: Suspicion) {
        if !self.faulty.contains(&suspect) {
            let message = format!("sound node {suspect} is suspected of {suspicion}");
            self.violate(now, Check::Blame, node, message);
        }
    }

    /// Checks the dice that a node reports for a final roll.
    pub fn rolled(&mut self, now: Time, node: usize, table: TableId, round: Round, dice: Dice) {
        match self.dice.shown(table, round, dice) {
            Ok(None) => {}
            Ok(Some(view)) => {
                let face = self.tally.count_roll(dice);
                let leader = self.terms.of_view(view).leader(view);
                if leader.is_some_and(|leader| self.byzantine.contains(&leader)) {
                    self.tally.faces_of_hostile[face] += 1;
                }
            }
            Err(broken) => self.judge(now, node, Err(broken)),
        }
    }

    /// Notes the view for which a node reports a roll's dice.
    pub(crate) fn rolled_in(&mut self, table: TableId, round: Round, view: View) {
        self.dice.note_view(table, round, view);
    }

    /// Checks a roll that is settled on the chain.
    pub fn settled(&mut self, now: Time, node: usize, table: TableId, round: Round, dice: Dice) {
        self.rolled(now, node, table, round, dice);
    }
}

/// A map of the facts that the checks have observed.
type Known<K, V> = SortedMap<K, V>;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::RunConfig;
    use crate::extension::Extensions;
    use crate::world::World;

    /// Four validators of whom the first is hostile, and nothing has happened yet.
    pub(super) fn world() -> World {
        let config = RunConfig { byzantine: 1, ..RunConfig::dealt() };
        let world = (1..).map(|seed| {
            World::create(RunConfig { seed, ..config.clone() }, None, Extensions::default())
        });
        let mut worlds = world.filter(|world| world.roles.byzantine.contains(&0));
        worlds.next().expect("somebody is hostile")
    }

    pub(super) fn caught(checks: &mut Checks) -> Option<Check> {
        checks.violation().map(|violation| violation.check)
    }

    #[test]
    fn accusing_or_blaming_an_honest_node_is_caught() {
        let checks = &mut world().checks;
        checks.accused(Time::ZERO, 2, ValidatorIndex(0), "lied");
        checks.blamed(Time::ZERO, 2, 0, Fault::Malformed);
        assert_eq!(caught(checks), None);
        checks.accused(Time::ZERO, 2, ValidatorIndex(1), "lied");
        assert_eq!(caught(checks), Some(Check::Accountability));
        checks.blamed(Time::ZERO, 2, 1, Fault::Malformed);
        assert_eq!(caught(checks), Some(Check::Blame));
    }
}
