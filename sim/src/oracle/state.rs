//! Compares a node's state with the model, entry by entry, and recomputes the state root
//! (`protocol/docs/formats.md`, "The chain"). Only entries that changed are hashed again.

use std::fmt::Debug;
use std::sync::Arc;

use bitcraps_protocol::chain::{EmptyAccount, EmptyAccounts, State, StateEntry, StateKey, TableId};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Hash;

use super::craps::Table;
use super::crypto::{hash, merkle_node, merkle_root, merkle_seal};
use super::model::Model;
use super::{Finding, same};
use crate::checks::Check;

pub(super) const BUCKETS: usize = 4096;

/// The last state that matched the model, with its Merkle tree.
#[derive(Clone, Debug)]
pub(crate) struct Comparison {
    entries: SortedMap<StateKey, StateEntry>,
    /// The predictions that the tables in `entries` matched.
    tables: SortedMap<TableId, Arc<Table>>,
    leaves: SortedMap<usize, SortedMap<StateKey, Hash>>,
    /// The tree over the buckets; the children of node i are 2i and 2i + 1.
    nodes: SortedMap<usize, Hash>,
    /// The hash of an empty subtree of each height, which `nodes` leaves out.
    empty: Vec<Hash>,
    /// The keys that the current comparison has found, and the buckets that it has changed.
    found: Vec<StateKey>,
    changed: SortedSet<usize>,
}

impl Comparison {
    pub(crate) fn new() -> Self {
        Self {
            entries: SortedMap::new(),
            tables: SortedMap::new(),
            leaves: SortedMap::new(),
            nodes: SortedMap::new(),
            empty: empty_subtrees(),
            found: Vec::new(),
            changed: SortedSet::new(),
        }
    }

    /// Checks that `state` is what the model predicts, and that `root` is its root.
    pub(crate) fn compare(
        &mut self,
        model: &Model,
        state: &State,
        root: Hash,
    ) -> Result<(), Finding> {
        let height = model.slot.height;
        let found = |check: Check| {
            move |why| check.broken(format!("in the state after height {height}, {why}"))
        };
        self.found.clear();
        self.dice(model, state).map_err(found(Check::Dice))?;
        self.validators(model, state).map_err(found(Check::Validators))?;
        self.ledger(model, state).map_err(found(Check::Prediction))?;
        self.games(model, state).map_err(found(Check::Prediction))?;
        self.empty_accounts(model, state).map_err(found(Check::Prediction))?;
        let predicted = self.root();
        same("the node's root", &state.root(), &predicted).map_err(found(Check::StateRoot))?;
        same("the header's root", &root, &predicted).map_err(found(Check::StateRoot))
    }

    fn dice(&mut self, model: &Model, state: &State) -> Result<(), String> {
        same("the list of pending rolls", &state.meta().pending[..], &model.pending)?;
        for (key, epoch, actual) in [
            (StateKey::Generation, model.epoch, state.generation()),
            (StateKey::NextGeneration, model.next_epoch(), state.next_generation()),
        ] {
            same(format_args!("{key:?}"), &actual, &model.generations.get(&epoch))?;
            actual
                .into_iter()
                .for_each(|it| self.put(key, StateEntry::Generation(Box::new(it.clone()))));
        }
        let keys = state.dice_keys().map(|(epoch, key)| ((epoch, key.version), key));
        same_entries("a dice key", keys, model.dice_keys.iter().map(|(id, key)| (*id, &**key)))?;
        for (&(epoch, version), key) in &model.dice_keys {
            self.put_once(StateKey::DiceKey(epoch, version), || {
                StateEntry::DiceKey((**key).clone())
            });
        }
        for (&(epoch, version, dealer), deal) in &model.deals {
            let key = StateKey::Deal(epoch, version, dealer);
            if state.deal_in(epoch, version, dealer).is_none() {
                return Err(format!("{key:?} is missing"));
            }
            self.put_once(key, || StateEntry::Deal(Box::new((**deal).clone())));
        }
        Ok(())
    }

    fn validators(&mut self, model: &Model, state: &State) -> Result<(), String> {
        same_entries(
            "a proposal",
            state.proposals(),
            model.proposals.iter().map(|(by, it)| (*by, it)),
        )?;
        for (proposer, proposal) in &model.proposals {
            self.put(
                StateKey::Proposal(*proposer),
                StateEntry::Proposal(Box::new(proposal.clone())),
            );
        }
        same("the reconfiguration", &state.reconfiguration(), &model.reconfiguration.as_ref())?;
        if let Some(reconfiguration) = &model.reconfiguration {
            self.put(
                StateKey::Reconfiguration,
                StateEntry::Reconfiguration(Box::new(reconfiguration.clone())),
            );
        }
        same("the number of ends", &state.ends().count(), &model.ends.len())?;
        for (epoch, end) in (0..).map(Epoch).zip(&model.ends) {
            self.put_once(StateKey::End(epoch), || StateEntry::End(Box::new((**end).clone())));
        }
        Ok(())
    }

    fn ledger(&mut self, model: &Model, state: &State) -> Result<(), String> {
        same("the summary", state.meta(), &model.meta())?;
        self.put(StateKey::Meta, StateEntry::Meta(model.meta()));
        same_entries("a table", state.tables().map(|(id, _)| id), model.tables.keys().copied())?;
        for ((id, actual), predicted) in state.tables().zip(model.tables.values()) {
            let key = StateKey::Table(id);
            let is_known = self.tables.get(&id).is_some_and(|it| Arc::ptr_eq(it, &predicted.game))
                && matches!(self.entries.get(&key), Some(StateEntry::Table(it)) if **it == *actual);
            if is_known {
                self.found.push(key);
                continue;
            }
            same("the name", &actual.name, &predicted.name)
                .and_then(|()| same("the owner", &actual.owner.0, &predicted.game.owner.0))
                .and_then(|()| predicted.game.compare(&actual.table))
                .map_err(|why| format!("at table {}: {why}", id.0))?;
            self.tables.insert(id, predicted.game.clone());
            self.put(key, StateEntry::Table(Box::new(actual.clone())));
        }
        self.tables.retain(|id, _| model.tables.contains_key(id));
        same_entries(
            "an account",
            state.accounts(),
            model.accounts.iter().map(|(of, it)| (*of, *it)),
        )?;
        for (peer, account) in &model.accounts {
            self.put(StateKey::Account(*peer), StateEntry::Account(*account));
        }
        same_entries("a name", state.names(), model.names.iter().map(|(of, it)| (*of, it)))?;
        for (peer, name) in &model.names {
            self.put(StateKey::Name(*peer), StateEntry::Name(name.clone()));
        }
        Ok(())
    }

    fn games(&mut self, model: &Model, state: &State) -> Result<(), String> {
        same_entries("a game", state.games(), model.games.iter().map(|(of, it)| (*of, it)))?;
        for (host, game) in &model.games {
            self.put(StateKey::Game(*host), StateEntry::Game(Box::new(game.clone())));
        }
        let actual = state.applicants();
        let listed = actual.into_iter().flat_map(|it| it.current(BlockTime(0)));
        same_entries("an applicant", listed, model.applicants.iter())?;
        if let Some(applicants) = actual.filter(|_| !model.applicants.is_empty()) {
            self.put(StateKey::Applicants, StateEntry::Applicants(applicants.clone()));
        }
        Ok(())
    }

    /// Only the root covers the links of the queue.
    fn empty_accounts(&mut self, model: &Model, state: &State) -> Result<(), String> {
        let at = |index: usize| model.empty.get(index).map(|(peer, _)| *peer);
        for (index, &(peer, since)) in model.empty.iter().enumerate() {
            let (older, newer) = (index.checked_sub(1).and_then(at), at(index + 1));
            let entry = StateEntry::EmptyAccount(EmptyAccount { since, older, newer });
            self.put(StateKey::EmptyAccount(peer), entry);
        }
        let queue = model.empty.back().map(|&(newest, _)| {
            let count = model.empty.len() as u64;
            StateEntry::EmptyAccounts(EmptyAccounts { count, oldest: at(0), newest: Some(newest) })
        });
        let actual = state.prove(&StateKey::EmptyAccounts).map(|(entry, _)| entry);
        same("the queue of empty accounts", &actual, &queue.as_ref())?;
        queue.into_iter().for_each(|entry| self.put(StateKey::EmptyAccounts, entry));
        Ok(())
    }

    /// Adds an entry that never changes under its key.
    fn put_once(&mut self, key: StateKey, entry: impl FnOnce() -> StateEntry) {
        if self.entries.contains_key(&key) { self.found.push(key) } else { self.put(key, entry()) }
    }

    fn put(&mut self, key: StateKey, entry: StateEntry) {
        self.found.push(key);
        if self.entries.get(&key) != Some(&entry) {
            self.change_bucket(&key).insert(key, hash("state entry", &(key, &entry)));
            self.entries.insert(key, entry);
        }
    }

    fn change_bucket(&mut self, key: &StateKey) -> &mut SortedMap<StateKey, Hash> {
        let bucket = bucket_of(key);
        self.changed.insert(bucket);
        self.leaves.entry(bucket).or_default()
    }

    fn root(&mut self) -> Hash {
        if self.found.len() < self.entries.len() {
            let found: SortedSet<&StateKey> = self.found.iter().collect();
            let gone: Vec<_> =
                self.entries.keys().filter(|key| !found.contains(key)).copied().collect();
            for key in gone {
                self.entries.remove(&key);
                self.change_bucket(&key).remove(&key);
            }
        }
        let mut parents = SortedSet::new();
        for bucket in std::mem::take(&mut self.changed) {
            let root = merkle_root(self.leaves[&bucket].values().copied().collect());
            self.nodes.insert(BUCKETS + bucket, root);
            parents.insert((BUCKETS + bucket) / 2);
        }
        while let Some(node) = parents.pop_last().filter(|node| *node > 0) {
            self.nodes.insert(node, merkle_node(self.node(2 * node), self.node(2 * node + 1)));
            parents.insert(node / 2);
        }
        merkle_seal(BUCKETS, self.node(1))
    }

    fn node(&self, index: usize) -> Hash {
        let height = BUCKETS.ilog2() - index.ilog2();
        *self.nodes.get(&index).unwrap_or(&self.empty[height as usize])
    }
}

pub(super) fn bucket_of(key: &StateKey) -> usize {
    let Hash([high, low, ..]) = hash("state bucket", key);
    usize::from(u16::from_be_bytes([high, low])) % BUCKETS
}

/// Returns the hash of an empty subtree of each height.
pub(super) fn empty_subtrees() -> Vec<Hash> {
    let parent = |node: &Hash| Some(merkle_node(*node, *node));
    let empty = std::iter::successors(Some(merkle_root(Vec::new())), parent);
    empty.take(BUCKETS.ilog2() as usize + 1).collect()
}

fn same_entries<T: PartialEq + Debug>(
    what: &str,
    actual: impl Iterator<Item = T>,
    mut predicted: impl Iterator<Item = T>,
) -> Result<(), String> {
    actual.map(Some).chain([None]).try_for_each(|entry| same(what, &entry, &predicted.next()))
}
