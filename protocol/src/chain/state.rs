//! The chain's state: accounts, tables, dice keys and metadata, each an entry under its own key,
//! with one Merkle root over all of them. [`State`] is the finalized state. The changes of
//! unfinalized blocks are stored as deltas (see `overlay`). `entries` stores the entries, `tree`
//! their hashes, and `table_index` finds tables by their timers and players.

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::entries::Entries;
use super::game::{Applicants, Game};
use super::overlay::Delta;
use super::pruning::{EmptyAccount, EmptyAccounts};
use super::reconfiguration::{Proposal, Reconfiguration};
use super::table_index::TableIndex;
use super::tree::{StateProof, Tree, TreeView};
use super::{TableId, rules};
use crate::beacon::DiceKey;
use crate::beacon::generation::{Deal, Generation};
use crate::block::{ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::consensus::Decided;
use crate::craps::{Chips, Round, Table};
use crate::hooks;
use crate::identity::{Epoch, PeerId};
use crate::ledger::Account;
use crate::time::BlockTime;
use crate::wire::{Hash, List, Text, encode, limits};

/// Maximum number of rolls awaiting their coins, over all tables. Further rolls are rejected.
pub const PENDING_ROLLS: usize = 1024;

/// Maximum number of open tables.
pub const OPEN_TABLES: u32 = 4096;

/// Maximum number of open tables per account.
pub const OPEN_TABLES_PER_ACCOUNT: u16 = 16;

/// The key of an entry in the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum StateKey {
    /// The singleton [`Meta`].
    Meta,
    /// The progress of generating the epoch's dice key; none if a dealer made the key.
    Generation,
    /// A dice key by its epoch and version. Retired keys are kept for the receipts of their rolls.
    DiceKey(Epoch, u32),
    /// A deal of a dice key, by its epoch, version and dealer; kept while validators may still need
    /// their shares of it.
    Deal(Epoch, u32, ValidatorIndex),
    /// An account.
    Account(PeerId),
    /// An open table.
    Table(TableId),
    /// The [`Reconfiguration`]; from rules 2 on.
    // The simulator draws fields in the order of their serde names, so saved runs depend on it.
    #[serde(rename = "Council")]
    Reconfiguration,
    /// A validator's latest [`Proposal`].
    Proposal(PeerId),
    /// The progress of generating the next epoch's dice key.
    NextGeneration,
    /// The end of this epoch; never removed.
    End(Epoch),
    /// A player's [`Name`]; from rules 2 on.
    Name(PeerId),
    /// The [`Game`] that an account hosts; from rules 3 on.
    Game(PeerId),
    /// The [`Applicants`], if there are any; from rules 3 on.
    Applicants,
    /// The [`EmptyAccounts`] queue, unless it is empty; from rules 3 on.
    EmptyAccounts,
    /// An account's position in that queue.
    EmptyAccount(PeerId),
}

/// An entry in the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StateEntry {
    /// At [`StateKey::Meta`].
    Meta(Meta),
    /// At [`StateKey::Generation`] and [`StateKey::NextGeneration`].
    Generation(Box<Generation>),
    /// At [`StateKey::DiceKey`].
    DiceKey(DiceKey),
    /// At [`StateKey::Deal`].
    Deal(Box<Deal>),
    /// At [`StateKey::Account`].
    Account(Account),
    /// At [`StateKey::Table`].
    Table(Box<TableEntry>),
    /// At [`StateKey::Reconfiguration`].
    // The simulator draws fields in the order of their serde names, so saved runs depend on it.
    #[serde(rename = "Council")]
    Reconfiguration(Box<Reconfiguration>),
    /// At [`StateKey::Proposal`].
    Proposal(Box<Proposal>),
    /// At [`StateKey::End`].
    End(Box<Decided>),
    /// At [`StateKey::Name`].
    Name(Name),
    /// At [`StateKey::Game`].
    Game(Box<Game>),
    /// At [`StateKey::Applicants`].
    Applicants(Applicants),
    /// At [`StateKey::EmptyAccounts`].
    EmptyAccounts(EmptyAccounts),
    /// At [`StateKey::EmptyAccount`].
    EmptyAccount(EmptyAccount),
}

/// Chain-wide metadata and totals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    /// The total supply of chips, fixed at genesis.
    pub supply: Chips,
    /// The epoch whose validators decide the next block.
    pub epoch: Epoch,
    /// Hash of those validators, in index order.
    pub validators: Hash,
    /// The version of the dice key for rolls in the next block; `None` while there is no key and no
    /// dice can be rolled.
    pub dice_key: Option<u32>,
    /// That key's hash; zero while there is none.
    pub dice_key_hash: Hash,
    /// The number of the next table.
    pub next_table: TableId,
    /// The number of open tables.
    pub open_tables: u32,
    /// Rolls that wait for their coins, oldest first.
    pub pending: List<PendingRoll, PENDING_ROLLS>,
}

/// A roll that waits for its coin.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingRoll {
    /// The epoch in which it was rolled.
    pub epoch: Epoch,
    /// The view whose coin determines the dice.
    pub view: View,
    /// The version of the dice key for that coin.
    pub key_version: u32,
    /// The table.
    pub table: TableId,
    /// The roll's round.
    pub round: Round,
}

/// An open table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableEntry {
    /// The table's name.
    pub name: Text<{ limits::NAME_BYTES }>,
    /// The account that opened it and funds its bank.
    pub owner: PeerId,
    /// The game.
    pub table: Table,
}

/// A player's display name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Name {
    /// The name, which need not be unique.
    pub name: Text<{ limits::NAME_BYTES }>,
    /// When it was chosen.
    pub since: BlockTime,
}

/// The state after the latest finalized block. Clones share their memory, and a block copies only
/// the parts that it changes.
#[derive(Clone, Debug)]
pub struct State {
    content: Arc<Content>,
}

#[derive(Clone, Debug)]
struct Content {
    entries: Entries,
    tables: TableIndex,
    tree: Tree,
    chips: Chips,
    /// A hash chain over the additions and removals of accounts, and the changes of names.
    roster: Hash,
}

impl StateEntry {
    /// The chips in this entry.
    pub(super) fn chips(&self) -> Chips {
        match self {
            Self::Account(account) => account.balance,
            Self::Table(entry) => entry.table.held(),
            Self::Game(game) => game.escrow(),
            Self::Meta(_)
            | Self::Applicants(_)
            | Self::Generation(_)
            | Self::DiceKey(_)
            | Self::Deal(_)
            | Self::Reconfiguration(_)
            | Self::Proposal(_)
            | Self::EmptyAccounts(_)
            | Self::EmptyAccount(_)
            | Self::End(_)
            | Self::Name(_) => Chips(0),
        }
    }

    pub(super) fn table(&self) -> Option<&TableEntry> {
        match self {
            Self::Table(entry) => Some(entry),
            _ => None,
        }
    }

    pub(super) fn generation(&self) -> Option<&Generation> {
        match self {
            Self::Generation(generation) => Some(generation),
            _ => None,
        }
    }

    pub(super) fn deal(&self) -> Option<&Deal> {
        match self {
            Self::Deal(deal) => Some(deal),
            _ => None,
        }
    }

    /// The entry's leaf in the state tree.
    pub(super) fn leaf(&self, key: &StateKey) -> Hash {
        const DIGEST: &str = "bitcraps 2026 state entry";
        /// The index of [`StateEntry::Table`] in the encoding.
        const TABLE: u32 = 5;
        let Some(TableEntry { name, owner, table }) = self.table() else {
            return Hash::of(DIGEST, &(key, self));
        };
        // The same bytes as above, but the table's house rules are not encoded again.
        Hash::of_bytes(DIGEST, &table.encode_after(&encode(&(key, TABLE, name, owner))))
    }
}

impl State {
    /// The empty state before genesis.
    pub(super) fn empty() -> Self {
        Content::empty().into()
    }

    /// Builds a state from these entries; `None` if their chips do not add up to the supply.
    pub(super) fn from_entries(entries: SortedMap<StateKey, StateEntry>) -> Option<Self> {
        let Some(StateEntry::Meta(meta)) = entries.get(&StateKey::Meta) else { return None };
        let chips = meta.supply;
        if crate::ledger::total(entries.values().map(StateEntry::chips)) != Some(chips) {
            return None;
        }
        let mut content = Content { chips, ..Content::empty() };
        let leaves = entries.iter().map(|(key, entry)| (*key, Some(entry.leaf(key)))).collect();
        let (delta, _) = TreeView { base: &content.tree, deltas: Vec::new() }.change(&leaves);
        content.tree.apply(delta);
        for (key, entry) in entries {
            content.set(key, Some(entry));
        }
        Some(content.into())
    }

    /// An account, if there is one for this key.
    pub fn account(&self, peer: &PeerId) -> Option<Account> {
        match self.content.entries.get(&StateKey::Account(*peer))? {
            StateEntry::Account(account) => Some(*account),
            _ => None,
        }
    }

    /// All accounts, in the order of their keys.
    pub fn accounts(&self) -> impl Iterator<Item = (PeerId, Account)> + '_ {
        self.content.entries.iter().filter_map(|(key, entry)| match (key, entry) {
            (StateKey::Account(peer), StateEntry::Account(account)) => Some((*peer, *account)),
            _ => None,
        })
    }

    /// An open table.
    pub fn table(&self, id: TableId) -> Option<&TableEntry> {
        match self.content.entries.get(&StateKey::Table(id))? {
            StateEntry::Table(entry) => Some(entry),
            _ => None,
        }
    }

    /// All open tables, in the order of opening.
    pub fn tables(&self) -> impl Iterator<Item = (TableId, &TableEntry)> + '_ {
        let first = StateKey::Table(TableId(0));
        self.content.entries.range(first..).map_while(|(key, entry)| match (key, entry) {
            (StateKey::Table(id), StateEntry::Table(entry)) => Some((*id, &**entry)),
            _ => None,
        })
    }

    /// A current or retired dice key of this chain.
    pub fn dice_key(&self, epoch: Epoch, version: u32) -> Option<&DiceKey> {
        match self.content.entries.get(&StateKey::DiceKey(epoch, version))? {
            StateEntry::DiceKey(key) => Some(key),
            _ => None,
        }
    }

    /// All dice keys of this chain, with their epochs, oldest first.
    pub fn dice_keys(&self) -> impl Iterator<Item = (Epoch, &DiceKey)> + '_ {
        let first = StateKey::DiceKey(Epoch(0), 0);
        self.content.entries.range(first..).map_while(|(key, entry)| match (key, entry) {
            (StateKey::DiceKey(epoch, _), StateEntry::DiceKey(dice_key)) => {
                Some((*epoch, dice_key))
            }
            _ => None,
        })
    }

    /// The progress of generating the epoch's dice key; `None` if a dealer made it.
    pub fn generation(&self) -> Option<&Generation> {
        self.content.entries.get(&StateKey::Generation)?.generation()
    }

    /// Whether the dice key came from a dealer, who could predict every roll.
    pub fn is_dealt(&self) -> bool {
        self.generation().is_none()
    }

    /// A deal of this epoch's DKG run with this version, if it is still stored.
    pub fn deal(&self, version: u32, dealer: ValidatorIndex) -> Option<&Deal> {
        self.deal_in(self.meta().epoch, version, dealer)
    }

    /// A deal of any epoch, if it is still stored.
    pub fn deal_in(&self, epoch: Epoch, version: u32, dealer: ValidatorIndex) -> Option<&Deal> {
        self.content.entries.get(&StateKey::Deal(epoch, version, dealer))?.deal()
    }

    /// The progress of generating the next epoch's dice key; `None` if no change is being prepared.
    pub fn next_generation(&self) -> Option<&Generation> {
        self.content.entries.get(&StateKey::NextGeneration)?.generation()
    }

    /// The current validators, rules and prepared change; `None` under rules 1.
    pub fn reconfiguration(&self) -> Option<&Reconfiguration> {
        match self.content.entries.get(&StateKey::Reconfiguration)? {
            StateEntry::Reconfiguration(reconfiguration) => Some(reconfiguration),
            _ => None,
        }
    }

    /// The rules version by which the next block is executed.
    pub fn rules(&self) -> u32 {
        rules::or_first(self.reconfiguration().map(|reconfiguration| reconfiguration.rules))
    }

    /// The validators' proposals, by their proposers.
    pub fn proposals(&self) -> impl Iterator<Item = (PeerId, &Proposal)> + '_ {
        let first = StateKey::Proposal(PeerId([0; 32]));
        self.content.entries.range(first..).map_while(|(key, entry)| match (key, entry) {
            (StateKey::Proposal(peer), StateEntry::Proposal(proposal)) => {
                Some((*peer, &**proposal))
            }
            _ => None,
        })
    }

    /// The ends of all earlier epochs, oldest first.
    pub fn ends(&self) -> impl Iterator<Item = &Decided> + '_ {
        self.content.entries.range(StateKey::End(Epoch(0))..).map_while(|(_, entry)| match entry {
            StateEntry::End(end) => Some(&**end),
            _ => None,
        })
    }

    /// All names that players chose.
    pub fn names(&self) -> impl Iterator<Item = (PeerId, &Name)> + '_ {
        let first = StateKey::Name(PeerId([0; 32]));
        self.content.entries.range(first..).map_while(|(key, entry)| match (key, entry) {
            (StateKey::Name(peer), StateEntry::Name(name)) => Some((*peer, name)),
            _ => None,
        })
    }

    /// A cache key for data derived from the set of accounts and their [names](Self::names): two
    /// states with the same key have the same of both. Balances do not affect it. It is not part of
    /// the protocol, and differs between nodes.
    pub fn roster_key(&self) -> Hash {
        self.content.roster
    }

    /// A player's display name, if one is set.
    pub fn name(&self, peer: &PeerId) -> Option<&Name> {
        match self.content.entries.get(&StateKey::Name(*peer))? {
            StateEntry::Name(name) => Some(name),
            _ => None,
        }
    }

    /// The chain-wide metadata.
    pub fn meta(&self) -> &Meta {
        match self.content.entries.get(&StateKey::Meta) {
            Some(StateEntry::Meta(meta)) => meta,
            _ => unreachable!("genesis writes the metadata and nothing removes it"),
        }
    }

    /// The total supply of chips.
    pub fn supply(&self) -> Chips {
        self.meta().supply
    }

    /// Whether all balances and all chips at tables add up to the supply. This counts every entry;
    /// after every block the chain asserts the same for the changes alone.
    pub fn conserved(&self) -> bool {
        crate::ledger::total(self.content.entries.values().map(StateEntry::chips))
            == Some(self.supply())
    }

    /// The state root.
    pub fn root(&self) -> Hash {
        self.content.tree.root()
    }

    /// The entry at `key` with the proof that it is in this state.
    pub fn prove(&self, key: &StateKey) -> Option<(&StateEntry, StateProof)> {
        Some((self.content.entries.get(key)?, self.content.tree.prove(key)?))
    }

    pub(crate) fn entry(&self, key: &StateKey) -> Option<&StateEntry> {
        self.content.entries.get(key)
    }

    /// The Merkle leaf of the entry at `key`, which changes whenever the entry does.
    pub(crate) fn leaf(&self, key: &StateKey) -> Option<Hash> {
        self.content.tree.leaf(key)
    }

    pub(super) fn entries_from(
        &self,
        first: StateKey,
    ) -> impl Iterator<Item = (&StateKey, &StateEntry)> {
        self.content.entries.range(first..)
    }

    pub(super) fn table_index(&self) -> &TableIndex {
        &self.content.tables
    }

    pub(super) fn tree(&self) -> &Tree {
        &self.content.tree
    }

    /// Whether both states are the same memory, as those of simulated nodes usually are.
    #[cfg(feature = "simulation")]
    #[doc(hidden)]
    pub fn ptr_eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.content, &other.content)
    }

    /// Applies the changes of the next block. In a simulation, nodes share the result.
    pub(super) fn apply(&mut self, delta: Delta) {
        let Some(root) = delta.tree.root() else { return };
        self.content = hooks::same(
            || root,
            || {
                Arc::make_mut(&mut self.content).apply(delta);
                self.content.clone()
            },
        );
    }

    /// Applies changes that were not hashed. The tree is stale until [`rehash`](Self::rehash).
    pub(super) fn apply_unhashed(&mut self, delta: Delta) {
        Arc::make_mut(&mut self.content).apply(delta);
    }

    /// Updates the tree for the entries at `keys`, which may have changed or been removed.
    pub(super) fn rehash(&mut self, keys: impl Iterator<Item = StateKey>) {
        let leaves =
            keys.map(|key| (key, self.entry(&key).map(|entry| entry.leaf(&key)))).collect();
        let (delta, _) = TreeView { base: self.tree(), deltas: Vec::new() }.change(&leaves);
        Arc::make_mut(&mut self.content).tree.apply(delta);
    }

    /// The state that `name` stands for. The nodes of a simulation make it once, and share it.
    pub(super) fn shared(name: Hash, make: impl FnOnce() -> Self) -> Self {
        Self { content: hooks::same(|| name, || make().content) }
    }
}

impl From<Content> for State {
    fn from(content: Content) -> Self {
        Self { content: Arc::new(content) }
    }
}

impl Content {
    fn empty() -> Self {
        let (entries, tables) = Default::default();
        Self { entries, tables, tree: Tree::empty(), chips: Chips(0), roster: Hash::default() }
    }

    fn apply(&mut self, delta: Delta) {
        let mut chips = i128::from(self.chips.0);
        for (key, entry) in delta.entries {
            let held = |entry: Option<&StateEntry>| {
                i128::from(entry.map_or(Chips(0), StateEntry::chips).0)
            };
            chips += held(entry.as_ref());
            chips -= held(self.set(key, entry).as_deref());
        }
        self.tree.apply(delta.tree);
        let Some(StateEntry::Meta(meta)) = self.entries.get(&StateKey::Meta) else {
            unreachable!("genesis writes the metadata and nothing removes it")
        };
        assert_eq!(chips, i128::from(meta.supply.0), "a block created or destroyed chips");
        self.chips = meta.supply;
    }

    /// Writes or removes an entry, but not its leaf. Returns the previous one.
    fn set(&mut self, key: StateKey, entry: Option<StateEntry>) -> Option<Arc<StateEntry>> {
        if let StateKey::Table(id) = key {
            let before = self.entries.get(&key).and_then(StateEntry::table);
            self.tables.update(id, before, entry.as_ref().and_then(StateEntry::table));
        }
        let changes_roster = match key {
            StateKey::Account(_) => entry.is_some() != self.entries.get(&key).is_some(),
            StateKey::Name(_) => true,
            _ => false,
        };
        if changes_roster {
            self.roster = Hash::of("bitcraps 2026 roster", &(self.roster, key, &entry));
        }
        self.entries.set(key, entry)
    }
}

impl StateProof {
    /// Whether this proves that the state with this `root` has `entry` at `key`.
    pub fn verify(&self, root: &Hash, key: &StateKey, entry: &StateEntry) -> bool {
        self.root(key, entry.leaf(key)) == Some(*root)
    }
}
