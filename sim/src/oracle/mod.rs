//! A reference model that follows the final blocks and predicts the whole state: accounts, tables,
//! dice keys and validators (`sim/docs/oracle.md`).
//!
//! It is written from `protocol/docs`. Of the core it uses only plain data types, accessors and the
//! encoding, never the code that it judges.
//!
//! `model` executes a block, with `ledger` for transactions, `tables` and `craps` for tables,
//! `keygen` for dice keys, `reconfiguration` for validators, `games` for hosted games and `bounds`
//! for the limits on work and empty accounts; `rules` lists the differences between rule versions.
//! `headers` checks the linkage and time of blocks, `state` compares states and roots, and
//! `clients` checks notices. `crypto` has hashes, signatures and coins. `validity` judges single
//! messages and records for the fuzz target `peer`.

mod bounds;
mod clients;
mod craps;
mod crypto;
mod frozen;
mod games;
mod headers;
mod keygen;
mod ledger;
mod model;
pub(crate) mod nights;
mod reconfiguration;
mod rules;
mod state;
mod tables;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
mod unattended;
#[cfg(any(test, feature = "fuzzing-peer"))]
mod validity;

use std::fmt::{Debug, Display};

use bitcraps_protocol::block::{BlockHash, Header, Height, Parent};
use bitcraps_protocol::chain::{Genesis, Operation, State};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::Block;
use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::event::{Command, CommandId, Notice};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::simulation::{AccountLimits, LimitGroup};

use crate::checks::Check;
use crate::report::transcript::{self, abridge};
use clients::Clients;
pub(crate) use craps::{Settled, Table, standard_rules};
pub(crate) use crypto::{Verifier, quorum};
pub(crate) use frozen::FREEZE_VIEWS;
pub(crate) use headers::{highest, leaders, stated_times};
pub(crate) use model::{Effects, Model, describe};
pub(crate) use reconfiguration::{MAY_BE_RESTORED, contradict};
pub(crate) use state::Comparison;
pub(crate) use unattended::{Governance, Local, PRECEDENCE_MS, PROPOSAL_MS};
#[cfg(any(test, feature = "fuzzing-peer"))]
pub(crate) use validity::Validity;

/// Maximum lead of a node over the oracle, which needs every block to continue.
const MOST_LAG: u64 = 64;

/// A failed check, and what happened.
pub(crate) type Finding = (Check, String);

/// A finding, with the node at fault if that is not the one that reported the block.
type Fault = (Option<usize>, Finding);

/// Why an action is illegal.
pub(crate) type Illegal = &'static str;

/// The final chain, and the state that it must lead to.
#[derive(Clone, Debug)]
pub struct Oracle {
    model: Model,
    comparison: Comparison,
    /// The newest height whose state was compared entry by entry.
    compared: Option<Height>,
    clients: Clients,
    /// The final blocks, from height 1 on.
    blocks: Vec<Final>,
    /// Blocks above them, final or not.
    candidates: SortedMap<(Height, BlockHash), Block>,
    /// Final blocks above them that wait for their ancestors.
    ahead: SortedMap<Height, BlockHash>,
    /// Every version of every account; `None` from its removal on.
    history: SortedMap<(PeerId, Height), Option<Account>>,
}

/// A final block.
#[derive(Clone, Debug)]
struct Final {
    header: Header,
    hash: BlockHash,
    transactions: u32,
}

/// Queries about the final chain.
impl Oracle {
    /// Returns the height of the newest final block that the oracle has executed.
    pub const fn height(&self) -> Height {
        Height(self.blocks.len() as u64)
    }

    /// Returns the header of a final block; `None` for genesis and above [`height`](Self::height).
    pub fn header(&self, height: Height) -> Option<&Header> {
        Some(&self.block(height)?.header)
    }

    /// Returns the hash of a final block; for height 0, the network's id.
    pub fn hash(&self, height: Height) -> Option<BlockHash> {
        let genesis = (height == Height(0)).then_some(self.model.verifier.network);
        genesis.or_else(|| Some(self.block(height)?.hash))
    }

    /// Returns an account after the block of this height; `None` if it did not exist then, and
    /// above [`height`](Self::height).
    pub fn account(&self, peer: &PeerId, height: Height) -> Option<Account> {
        let mut versions = self.history.range((*peer, Height(0))..=(*peer, height));
        versions.next_back().and_then(|(_, account)| *account).filter(|_| height <= self.height())
    }

    /// Whether a final block has this transaction.
    pub fn has_executed(&self, id: &bitcraps_protocol::chain::TransactionId) -> bool {
        self.clients.is_included(id)
    }

    /// Returns the balance of an [`account`](Self::account).
    pub fn balance(&self, peer: &PeerId, height: Height) -> Option<Chips> {
        self.account(peer, height).map(|account| account.balance)
    }

    /// Returns the validators of the newest final block, in index order.
    pub fn validators(&self) -> Vec<PeerId> {
        self.model.validators()
    }

    fn block(&self, height: Height) -> Option<&Final> {
        self.blocks.get(usize::try_from(height.0.checked_sub(1)?).ok()?)
    }
}

/// Inputs from the checks.
impl Oracle {
    /// `stand_in` is the secret of a run whose signatures are keyed hashes.
    pub(crate) fn new(genesis: &Genesis, stand_in: Option<[u8; 32]>) -> Self {
        let model = Model::new(genesis, stand_in);
        Self {
            history: model
                .accounts
                .iter()
                .map(|(peer, it)| ((*peer, Height(0)), Some(*it)))
                .collect(),
            model,
            comparison: Comparison::new(),
            compared: None,
            clients: Clients::default(),
            blocks: Vec::new(),
            candidates: SortedMap::new(),
            ahead: SortedMap::new(),
        }
    }

    /// Returns an oracle with the same limits that has executed no block.
    pub(crate) fn renewed(&self, genesis: &Genesis) -> Self {
        let mut oracle = Self::new(genesis, self.model.verifier.stand_in);
        oracle.model.scaled.clone_from(&self.model.scaled);
        oracle.model.account_limits = self.model.account_limits;
        oracle
    }

    pub(crate) fn scale_down(&mut self, group: LimitGroup) {
        self.model.scaled.push(group);
    }

    /// Replaces the thresholds for empty accounts.
    pub(crate) const fn set_account_limits(&mut self, limits: AccountLimits) {
        self.model.account_limits = limits;
    }

    pub(crate) const fn model(&self) -> &Model {
        &self.model
    }

    pub(crate) const fn comparison(&self) -> &Comparison {
        &self.comparison
    }

    /// Stores a block that may become final. It fills the gap if all sound nodes skip that block.
    pub(crate) fn candidate(&mut self, block: &Block) {
        if block.header.height > self.height() {
            let id = (block.header.height, crypto::hash("block header", &block.header));
            self.candidates.entry(id).or_insert_with(|| block.clone());
        }
    }

    /// Learns that a block is final, and so are its ancestors.
    pub(crate) fn finalized(&mut self, header: &Header) {
        let (mut height, mut hash) = (header.height, crypto::hash("block header", header));
        while height > self.height() {
            self.ahead.insert(height, hash);
            let Some(block) = self.candidates.get(&(height, hash)) else { return };
            (height, hash) = (Height(height.0 - 1), block.header.parent.hash);
        }
    }

    /// Executes the next final block, if it is known.
    pub(crate) fn advance(&mut self) -> Result<Option<(Block, Effects)>, Fault> {
        let height = self.height().next();
        let Some(hash) = self.ahead.get(&height).copied() else { return Ok(None) };
        let Some(block) = self.candidates.remove(&(height, hash)) else { return Ok(None) };
        self.ahead.remove(&height);
        self.candidates = self.candidates.split_off(&(height.next(), BlockHash::default()));

        let (header, before) = (block.header, self.model.slot);
        let parent = self.hash(self.height()).expect("it was executed");
        let is_first = height == Height(1) || header.epoch != self.model.epoch;
        let effects =
            headers::check(&block, Parent { view: before.view, hash: parent }, before, is_first)
                .and_then(|()| self.model.execute(&header, &block.body))
                .map_err(|finding| (None, finding))?;
        self.blocks.push(Final { header, hash, transactions: effects.executed.len() as u32 });
        let written = effects
            .accounts
            .keys()
            .map(|peer| ((*peer, height), self.model.accounts.get(peer).copied()));
        self.history.extend(written);
        let told = self.clients.block(&self.blocks, &effects);
        told.map_err(|(node, why)| (Some(node), Check::Client.broken(why)))?;
        Ok(Some((block, effects)))
    }

    /// Checks a node's state after a block. The first state of the newest height is compared entry
    /// by entry, and so is one that `was_loaded` from a journal or snapshot; others only by their
    /// root. Returns whether it was compared entry by entry.
    pub(crate) fn state(
        &mut self,
        node: usize,
        height: Height,
        state: &State,
        was_loaded: bool,
    ) -> Result<bool, Finding> {
        self.clients.has_state(node);
        if height.0 > self.height().0 + MOST_LAG {
            let missing = self.height().next();
            let message = format!("no sound node has stored the final block of height {missing}");
            return Err(Check::Durability.broken(message));
        }
        let Some(root) = self.header(height).map(|it| it.commitments.state) else {
            return Ok(false);
        };
        if height == self.height() && (self.compared.replace(height) != Some(height) || was_loaded)
        {
            return self.comparison.compare(&self.model, state, root).map(|()| true);
        }
        let what = format_args!("the state root after height {height}");
        same(what, &state.root(), &root).map(|()| false).map_err(|why| Check::StateRoot.broken(why))
    }

    pub(crate) fn restarted(&mut self, node: usize, height: Height) {
        self.clients.restarted(node, height);
    }

    pub(crate) fn attempted(&mut self, node: usize, operation: &Operation) {
        self.clients.attempted(node, operation);
    }

    pub(crate) fn refused(
        &mut self,
        node: usize,
        id: CommandId,
        operation: &Operation,
    ) -> Result<(), Finding> {
        self.clients.refused(node, id, operation).map_err(|why| Check::Client.broken(why))
    }

    pub(crate) fn submitted(
        &mut self,
        node: usize,
        id: CommandId,
        command: &Command,
    ) -> Result<(), Finding> {
        self.clients.submitted(node, id, command).map_err(|why| Check::Client.broken(why))
    }

    pub(crate) fn notified(&mut self, node: usize, notice: &Notice) -> Result<(), Finding> {
        let is_roll = matches!(notice, Notice::Rolled { .. } | Notice::Settled { .. });
        let check = if is_roll { Check::Dice } else { Check::Client };
        self.clients.notified(&self.blocks, node, notice).map_err(|why| check.broken(why))
    }

    pub(crate) fn came_to_rest(&mut self, node: usize) -> Result<(), Finding> {
        self.clients.came_to_rest(node).map_err(|why| Check::Client.broken(why))
    }
}

#[track_caller]
fn require(holds: bool, otherwise: Illegal) -> Result<(), Illegal> {
    if holds {
        return Ok(());
    }
    transcript::rule(otherwise);
    Err(otherwise)
}

/// Compares a value of the core with the oracle's.
#[track_caller]
pub(crate) fn same<T: PartialEq + Debug + ?Sized>(
    what: impl Display,
    actual: &T,
    predicted: &T,
) -> Result<(), String> {
    if actual == predicted {
        return Ok(());
    }
    // Long values are cut to the words around their first difference.
    let [actual, predicted] = [actual, predicted].map(|it| format!("{it:?}"));
    let common = actual.bytes().zip(predicted.bytes()).take_while(|(one, other)| one == other);
    let far = &actual.as_bytes()[..common.count().saturating_sub(200)];
    let start = far.iter().rposition(|byte| *byte == b' ');
    let [actual, predicted] = [actual, predicted].map(|text| match start {
        Some(start) => format!("…{}", abridge(&text[start..], 320)),
        None => abridge(&text, 320),
    });
    let message = format!("{what} is {actual}, but the oracle predicts {predicted}");
    transcript::rule(&message);
    Err(message)
}
