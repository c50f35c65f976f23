//! The predicted state, and how a block changes it: the opening of an epoch, coins, records of the
//! key generation, transactions, and rolls by the house, in this order.

use std::collections::VecDeque;
use std::sync::Arc;

use bitcraps_protocol::beacon::generation::{Deal, Generation};
use bitcraps_protocol::beacon::{CoinProof, DiceKey};
use bitcraps_protocol::block::{Header, Height, ValidatorIndex};
use bitcraps_protocol::chain::game::{Applicant, Game};
use bitcraps_protocol::chain::{
    Body, Genesis, Item, Meta, Name, Operation, PendingRoll, Proposal, Reconfiguration,
    SignedTransaction, Slot, TableEffect, TableId, Transaction, TransactionId, ValidatorCard,
};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::consensus::Decided;
use bitcraps_protocol::craps::{Chips, Dice, Moment};
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::simulation::{AccountLimits, LimitGroup};
use bitcraps_protocol::wire::{Hash, List, Text, decode, encode};

use super::bounds::{ACCOUNT_LIMITS, Work};
use super::craps::Table;
use super::crypto::{self, Verifier, hash, hash_bytes, merkle_root};
use super::rules::{self, Features};
use super::{Finding, keygen, require, same};
use crate::checks::Check;
use crate::report::transcript::abridge;

const BODY_BYTES: usize = 256 * 1024;
const TRANSACTION_BYTES: usize = 8 * 1024;
const ACCUSATION_BYTES: usize = 24 * 1024;

/// The predicted state after a block. Cloning it copies neither tables nor deals.
#[derive(Clone, Debug)]
pub(crate) struct Model {
    pub(crate) verifier: Verifier,
    pub(super) work_bits: u8,
    pub(super) features: Features,
    /// The block that is being executed, or was executed last.
    pub(crate) slot: Slot,
    pub(super) supply: Chips,
    pub(crate) epoch: Epoch,
    pub(super) cards: Arc<[ValidatorCard]>,
    /// The hash of the validators.
    pub(super) validators: Hash,
    pub(crate) accounts: SortedMap<PeerId, Account>,
    /// The queue of empty accounts, each with the height at which it was appended.
    pub(crate) empty: VecDeque<(PeerId, Height)>,
    pub(crate) account_limits: AccountLimits,
    /// The limits that are scaled down.
    pub(crate) scaled: Vec<LimitGroup>,
    pub(crate) games: SortedMap<PeerId, Game>,
    pub(crate) applicants: Vec<Applicant>,
    pub(super) names: SortedMap<PeerId, Name>,
    pub(crate) tables: SortedMap<TableId, OpenTable>,
    pub(crate) next_table: TableId,
    pub(crate) pending: Vec<PendingRoll>,
    /// The version and the hash of the dice key for new rolls.
    pub(crate) dice_key: Option<(u32, Hash)>,
    pub(super) dice_keys: SortedMap<(Epoch, u32), Arc<DiceKey>>,
    pub(super) deals: SortedMap<(Epoch, u32, ValidatorIndex), Arc<Deal>>,
    /// The key generations of this epoch and the next.
    pub(super) generations: SortedMap<Epoch, Generation>,
    pub(crate) reconfiguration: Option<Reconfiguration>,
    pub(crate) proposals: SortedMap<PeerId, Proposal>,
    pub(super) ends: Vec<Arc<Decided>>,
    pub(super) effects: Effects,
}

/// An open table.
#[derive(Clone, Debug)]
pub(crate) struct OpenTable {
    pub(super) name: Text<64>,
    pub(crate) game: Arc<Table>,
}

/// The effects of one block.
#[derive(Clone, Debug, Default)]
pub(crate) struct Effects {
    pub(crate) executed: Vec<Executed>,
    pub(crate) rolled: Vec<PendingRoll>,
    pub(crate) settled: Vec<(PendingRoll, Dice)>,
    /// The events at hosted tables, in order.
    pub(crate) tables: Vec<TableEffect>,
    /// The accounts that it wrote or removed, with their earlier values.
    pub(super) accounts: SortedMap<PeerId, Option<Account>>,
    pub(crate) removed_accounts: usize,
    pub(super) work: Work,
    pub(super) new_accounts: usize,
    pub(super) by_sender: SortedMap<PeerId, usize>,
}

/// A transaction in a block.
#[derive(Clone, Debug)]
pub(crate) struct Executed {
    pub(crate) id: TransactionId,
    pub(crate) transaction: Transaction,
    pub(crate) opened: Option<TableId>,
    /// The sender's balance after it.
    pub(crate) balance: Chips,
}

impl Model {
    /// The state before the first block.
    pub(crate) fn new(genesis: &Genesis, stand_in: Option<[u8; 32]>) -> Self {
        let accounts = genesis
            .accounts()
            .map(|(peer, balance)| (peer, Account { balance, ..Account::default() }));
        let heirs = genesis.inheritance().into_iter().flat_map(|it| &it.heirs);
        let mut model = Self {
            verifier: Verifier { network: hash("genesis", genesis), stand_in },
            work_bits: genesis.proof_of_work_bits,
            features: rules::FIRST,
            slot: Slot { time: genesis.time, ..Slot::default() },
            supply: Chips(genesis.accounts().map(|(_, chips)| chips.0).sum()),
            epoch: Epoch(0),
            cards: genesis.validators.to_vec().into(),
            validators: hash("validators", &peers(&genesis.validators)),
            accounts: accounts.collect(),
            empty: VecDeque::new(),
            account_limits: ACCOUNT_LIMITS,
            scaled: Vec::new(),
            games: SortedMap::new(),
            applicants: Vec::new(),
            names: heirs.filter_map(|heir| Some((heir.peer, heir.name.clone()?))).collect(),
            tables: SortedMap::new(),
            next_table: TableId(1),
            pending: Vec::new(),
            dice_key: None,
            dice_keys: SortedMap::new(),
            deals: SortedMap::new(),
            generations: SortedMap::new(),
            reconfiguration: None,
            proposals: SortedMap::new(),
            ends: Vec::new(),
            effects: Effects::default(),
        };
        if let Some(dealt) = genesis.dealt() {
            model.dice_key = Some((dealt.key.version, hash("dice key", &dealt.key)));
            model.dice_keys.insert((Epoch(0), dealt.key.version), Arc::new(dealt.key.clone()));
        } else {
            model.generations.insert(Epoch(0), keygen::begin(Epoch(0), 0, &model.cards, Height(0)));
        }
        model
    }

    /// Executes the next block, and compares the result with its header, except for the state root.
    /// After an error the model is useless.
    pub(crate) fn execute(&mut self, header: &Header, bytes: &[u8]) -> Result<Effects, Finding> {
        self.execute_body(header, bytes).map_err(|(check, why)| {
            (check, format!("the final block of height {}: {why}", header.height))
        })
    }

    fn execute_body(&mut self, header: &Header, bytes: &[u8]) -> Result<Effects, Finding> {
        let malformed = |why| Check::Execution.broken(format!("its body cannot be decoded: {why}"));
        self.slot = Slot { view: header.view, height: header.height, time: header.time };
        let body: Body = if let Some(opening) = bytes.strip_prefix(&[127, 1]) {
            let (end, body) = decode(opening, BODY_BYTES).map_err(malformed)?;
            let opened = self.open_epoch(header, end);
            opened
                .map_err(|why| Check::Validators.broken(format!("it opens an epoch, but {why}")))?;
            self.convert_tables();
            body
        } else if bytes.starts_with(&[127, 0]) {
            let message = "the node has a closing block, but the oracle expects the epoch to go on \
                           with an ordinary one";
            return Err(Check::Validators.broken(message.into()));
        } else if self.must_close_after(header.parent.view) {
            let message = "the node has an ordinary block, but the oracle expects a closing one: \
                           its epoch is over";
            return Err(Check::Validators.broken(message.into()));
        } else {
            decode(bytes, BODY_BYTES).map_err(malformed)?
        };
        let upkeep_group = self.upkeep_group();
        for proof in body.coins.iter() {
            let settled = self.settle(proof);
            settled.map_err(|why| {
                Check::Dice.broken(format!("the coin of view {} {why}", proof.view))
            })?;
        }
        let mut recorded = Vec::new();
        for record in body.key_generation.iter() {
            let applied = self.record(record);
            let illegal = |why| Check::Dice.broken(format!("a key generation record {why}"));
            recorded.push(applied.map_err(illegal)?);
        }
        for signed in body.transactions.iter() {
            self.signed_transaction(signed)?;
        }
        for table in body.rolls.iter() {
            let rolled = self.charge_house_roll(*table).and_then(|()| self.roll(*table, None));
            rolled.map_err(|why| {
                Check::Execution.broken(format!("the house throws at table {}, but {why}", table.0))
            })?;
        }
        self.keep_up_tables(upkeep_group);
        self.advance_generations(&recorded);
        self.lapse_preparation();
        self.remove_empty_accounts();
        self.check_commitments(header, bytes, &body).map_err(|why| Check::StateRoot.broken(why))?;
        let dice_key = self.dice_key.map(|(_, hash)| hash).unwrap_or_default();
        same("its dice key", &header.commitments.dice_key, &dice_key)
            .map_err(|why| Check::Dice.broken(why))?;
        Ok(std::mem::take(&mut self.effects))
    }

    fn check_commitments(&self, header: &Header, bytes: &[u8], body: &Body) -> Result<(), String> {
        let items = (body.coins.iter().map(Item::Coin))
            .chain(body.key_generation.iter().map(Item::KeyGeneration))
            .chain(body.transactions.iter().map(Item::Transaction))
            .chain(body.rolls.iter().copied().map(Item::Roll));
        let root = merkle_root(items.map(|item| hash("body entry", &item)).collect());
        let commitments = &header.commitments;
        same("its network", &header.network, &self.verifier.network)?;
        same("its epoch", &header.epoch, &self.epoch)?;
        same("the hash of its body", &header.body, &hash_bytes("block body", bytes))?;
        same("the root of its entries", &commitments.transactions, &root)?;
        same("the hash of its validators", &commitments.validators, &self.validators)?;
        same("has_rolls", &commitments.has_rolls, &!self.effects.rolled.is_empty())
    }

    /// Settles every roll that waits for this coin.
    fn settle(&mut self, proof: &CoinProof) -> Result<(), &'static str> {
        let due: Vec<_> = self.pending.extract_if(.., |roll| roll.view == proof.view).collect();
        let first = due.first().ok_or("is recorded, but no roll waits for it")?;
        require(first.epoch == self.epoch, "is recorded after its epoch")?;
        self.charge_coin(&due)?;
        let key = &self.dice_keys[&(first.epoch, first.key_version)];
        require(proof.shares.len() == usize::from(key.threshold), "has not exactly K shares")?;
        let members = || proof.shares.iter().map(|(index, _)| usize::from(index.0));
        let is_ordered = members().chain([key.members.len()]).is_sorted_by(|one, next| one < next);
        require(is_ordered, "has shares of strangers, or out of order")?;
        let coin =
            crypto::coin(self.verifier.network, first, proof).ok_or("has a malformed share")?;
        for roll in due {
            let dice = crypto::dice(coin, &roll);
            let winnings = self.settle_table(roll.table, dice)?;
            self.record_standings(roll.table, &winnings);
            self.effects.settled.push((roll, dice));
        }
        Ok(())
    }

    fn signed_transaction(&mut self, signed: &SignedTransaction) -> Result<(), Finding> {
        let (bytes, signature) = crypto::unwrap_signed(signed);
        let fits = |it: &Transaction| {
            bytes.len() <= TRANSACTION_BYTES || matches!(it.operation, Operation::Accuse { .. })
        };
        let Some(transaction) = decode(&bytes, ACCUSATION_BYTES).ok().filter(fits) else {
            return Err(Check::Execution.broken("a transaction is malformed".into()));
        };
        let (sender, nonce) = (transaction.sender.peer, transaction.nonce);
        if !self.verifier.verify(&sender, "transaction", Epoch(0), &bytes, &signature) {
            return Err(Check::Signature.broken(format!("{sender:?} did not sign its transaction")));
        }
        if self.accounts.get(&sender).is_some_and(|account| nonce <= account.nonce) {
            return Err(Check::DoubleSpend.broken(format!("{sender:?} reuses nonce {}", nonce.0)));
        }
        let opened = self.transaction(&transaction, bytes.len()).map_err(|why| {
            let operation = describe(&transaction.operation);
            Check::Execution.broken(format!("{operation} by {sender:?} is illegal: {why}"))
        })?;
        let (id, balance) = (hash_bytes("transaction", &bytes), self.accounts[&sender].balance);
        self.effects.executed.push(Executed { id, transaction, opened, balance });
        Ok(())
    }

    /// Whether a transaction would be legal as the only content of the next block.
    pub(crate) fn admits(&self, slot: Slot, transaction: &Transaction) -> Result<(), &'static str> {
        Self { slot, ..self.clone() }
            .transaction(transaction, encode(transaction).len())
            .map(|_| ())
    }

    pub(crate) fn validators(&self) -> Vec<PeerId> {
        peers(&self.cards)
    }

    pub(super) fn meta(&self) -> Meta {
        Meta {
            supply: self.supply,
            epoch: self.epoch,
            validators: self.validators,
            dice_key: self.dice_key.map(|(version, _)| version),
            dice_key_hash: self.dice_key.map(|(_, hash)| hash).unwrap_or_default(),
            next_table: self.next_table,
            open_tables: self.tables.len() as u32,
            pending: List::new(self.pending.clone()).expect("rolls are refused at the limit"),
        }
    }

    pub(super) const fn moment(&self) -> Moment {
        Moment { height: self.slot.height, time: self.slot.time }
    }
}

pub(super) fn peers(cards: &[ValidatorCard]) -> Vec<PeerId> {
    cards.iter().map(|card| card.address.peer).collect()
}

/// An operation in one short line.
pub(crate) fn describe(operation: &Operation) -> String {
    abridge(&format!("{operation:?}"), 120)
}
