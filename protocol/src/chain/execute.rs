//! Block execution: a pure function of the parent's state, the block's slot and its body. Coins
//! come first and settle their rolls, followed by DKG records, transactions, house rolls and the
//! upkeep of tables. A rejected step changes nothing.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::allowance::{Payment, Usage};
use super::body::Body;
use super::game::Movement;
use super::memo::Memo;
use super::mempool::Mempool;
use super::overlay::{Delta, Overlay, Writes};
use super::policy::Policy;
use super::reconfiguration::Revival;
use super::rules::Features;
use super::state::{
    Meta, Name, OPEN_TABLES, OPEN_TABLES_PER_ACCOUNT, PendingRoll, StateEntry, StateKey, TableEntry,
};
use super::tables::{Cause, TableEffect};
use super::work::Work;
use super::{
    BlockError, Nonce, Operation, Rejection, TableAction, TableId, Transaction, TransactionId,
    ValidatorCard, VerifiedTransaction,
};
use crate::beacon::generation::InclusionError;
use crate::beacon::{CoinProof, DiceKey};
use crate::block::{Commitments, Height, ValidatorIndex, View};
use crate::collections::SortedMap;
use crate::craps::{
    self, Chips, Dice, Moment, Player, RollTicket, Round, Settlement, Table, TableEvent,
};
use crate::hooks::flaw;
use crate::identity::{Address, Epoch, NetworkId, PeerId};
use crate::ledger::{self, Account};
use crate::time::BlockTime;
use crate::wire::{Hash, List, Text, limits};

/// The minimum time between a player's name changes under rules 2: one day of block time.
pub const NAME_MS: u64 = 24 * 3_600_000;

/// The parts of a block's header that executing its body depends on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Slot {
    /// Its view, whose coin decides the rolls in it.
    pub view: View,
    /// Its distance from genesis.
    pub height: Height,
    /// Its agreed time.
    pub time: BlockTime,
}

/// The effects of executing a block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// Its transactions with their senders and the tables they opened, in order.
    pub executed: Vec<(TransactionId, PeerId, Option<TableId>)>,
    /// The sender's balance after each of these transactions.
    pub balances: Vec<Chips>,
    /// The rolls that wait for this view's coin.
    pub rolled: Vec<(TableId, Round)>,
    /// The earlier rolls that it settled.
    pub settled: Vec<(TableId, Round, Dice)>,
    /// The settlement of each of them, and the table's bank after it.
    pub settlements: Vec<(Settlement, Chips)>,
    /// The events at hosted tables, in order.
    pub tables: Vec<TableEffect>,
    /// Whether the generation of the dice key advanced.
    pub key_generation: bool,
    /// Validators excluded from the key generation for a bad deal.
    pub excluded: Vec<ValidatorIndex>,
    /// The chips that its game operations moved, in order.
    pub movements: Vec<Movement>,
}

/// Settings of the genesis that every block needs.
#[derive(Clone, Debug)]
pub(super) struct Terms {
    pub(super) network: NetworkId,
    /// The cards of the genesis' validators.
    pub(super) founders: Arc<List<ValidatorCard, { limits::VALIDATORS }>>,
    pub(super) proof_of_work_bits: u8,
}

/// A block that is being executed.
pub(super) struct Execution<'a> {
    pub(super) terms: &'a Terms,
    pub(super) slot: Slot,
    pub(super) below: Overlay<'a>,
    pub(super) writes: Writes<'a>,
    pub(super) records: usize,
    pub(super) revival: Revival,
    pub(super) policy: Policy,
    by_sender: SortedMap<PeerId, usize>,
    new_accounts: usize,
    pub(super) work: Work,
    usages: Vec<Usage>,
    pub(super) effects: Effects,
}

/// The result of executing a block.
pub(super) struct Outcome {
    pub(super) delta: Delta,
    pub(super) commitments: Commitments,
    /// Whether the block has rolls under a dice key that may still be retired.
    pub(super) has_unconfirmed_rolls: bool,
    /// Whether the block revives a superseded change of validators.
    pub(super) revives_change: bool,
    /// The transactions and rolls that are paid from allowances.
    pub(super) usages: Vec<Usage>,
    pub(super) effects: Effects,
}

impl<'a> Execution<'a> {
    pub(super) fn new(terms: &'a Terms, slot: Slot, below: Overlay<'a>) -> Self {
        let mut block = Self {
            terms,
            slot,
            writes: Writes::new(below.clone()),
            below,
            records: 0,
            revival: Revival::Refused,
            policy: Policy::default(),
            by_sender: SortedMap::new(),
            new_accounts: 0,
            work: Work::default(),
            usages: Vec::new(),
            effects: Effects::default(),
        };
        if flaw!(RedrawOnNullify) {
            block.redraw_late_rolls();
        }
        block
    }

    /// Implements the flaw `RedrawOnNullify`.
    fn redraw_late_rolls(&mut self) {
        let (pending, view) = (&self.writes.meta().pending, self.slot.view);
        let is_late = |roll: &PendingRoll| roll.view.0 + 2 < view.0;
        if pending.iter().any(is_late) {
            let redrawn = |roll: &PendingRoll| {
                if is_late(roll) { PendingRoll { view, ..*roll } } else { *roll }
            };
            let pending = List::new(pending.iter().map(redrawn).collect());
            self.writes.meta_mut().pending = pending.expect("the length is unchanged");
        }
    }

    pub(super) const fn slot(&self) -> Slot {
        self.slot
    }

    /// The last nonce that an account used; zero if there is no such account.
    pub(super) fn nonce(&self, peer: &PeerId) -> Nonce {
        self.writes.account(peer).unwrap_or_default().nonce
    }

    /// The tables at which a house roll is due, according to the state before this block.
    pub(super) fn due(&self) -> Vec<TableId> {
        let meta = self.below.meta();
        if meta.dice_key.is_none() || self.are_rolls_paused() || self.rolls_wait() {
            return Vec::new();
        }
        let redraws = self.below.redraws();
        // Redraws are exempt from the limit on pending rolls (F5).
        if !self.has_room_for_roll() {
            return redraws.collect();
        }
        let at = self.moment();
        let tables = self.below.tables_by_deadline(at.time);
        let due = tables.iter().filter(|(_, entry)| entry.table.system_roll_due(at));
        redraws.chain(due.map(|(id, _)| *id)).collect()
    }

    /// Whether a transaction would start a betting window or shooter timer at this block's time.
    pub(super) fn starts_timer(&self, transaction: &Transaction) -> bool {
        let place = transaction.operation.place();
        let Some(entry) = place.and_then(|(table, _)| self.writes.table(table)) else {
            return false;
        };
        let has_bets = entry.table.bettors().next().is_some();
        match transaction.operation {
            Operation::Bet { .. } => !has_bets || entry.table.is_asleep(),
            Operation::SetWorking { .. }
            | Operation::Manage { action: TableAction::Pause { paused: false }, .. } => {
                entry.table.is_asleep()
            }
            Operation::PassDice { .. } | Operation::Stand { .. } => {
                has_bets && entry.table.shooter() == Some(player(transaction.sender.peer))
            }
            _ => false,
        }
    }

    /// Executes a whole body, whose Merkle root is `root`.
    pub(super) fn run(
        mut self,
        body: &Body,
        root: Hash,
        mempool: &Mempool,
        memo: &mut Memo,
    ) -> Result<Outcome, BlockError> {
        self.revival = Revival::Allowed;
        for proof in body.coins.iter() {
            self.record(proof, memo)?;
        }
        for (index, signed) in body.key_generation.iter().enumerate() {
            let generations = [self.writes.generation(), self.writes.next_generation()];
            let record = memo
                .record_of(signed, self.terms.network, generations)
                .ok_or(BlockError::BadRecord { index, why: InclusionError::NoGeneration })?
                .map_err(|why| BlockError::InvalidRecord { index, why })?;
            self.key_generation(&record).map_err(|why| BlockError::BadRecord { index, why })?;
        }
        for (index, signed) in body.transactions.iter().enumerate() {
            let transaction = memo
                .transaction(signed, self.terms.network, mempool)
                .map_err(|why| BlockError::NotAuthentic { index, why })?;
            self.transaction(transaction).map_err(|why| BlockError::Rejected { index, why })?;
        }
        for table in body.rolls.iter().copied() {
            self.house_roll(table).map_err(|why| BlockError::SystemRoll { table, why })?;
        }
        Ok(self.finish(root, memo))
    }

    /// Settles all rolls that wait for this coin.
    pub(super) fn record(&mut self, proof: &CoinProof, memo: &mut Memo) -> Result<(), BlockError> {
        let view = proof.view;
        let Meta { epoch, pending, .. } = self.writes.meta();
        let Some(&first) = pending.iter().find(|roll| (roll.epoch, roll.view) == (*epoch, view))
        else {
            return Err(BlockError::NoPendingRoll { view });
        };
        let (due, later): (Vec<PendingRoll>, Vec<PendingRoll>) = pending
            .iter()
            .copied()
            .partition(|roll| (roll.epoch, roll.view) == (first.epoch, first.view));
        let work = self.work_after_settling(&due).ok_or(BlockError::TooManySettlements { view })?;
        let coin = memo
            .coin(
                proof,
                self.dice_key(first.epoch, first.key_version),
                self.terms.network,
                first.epoch,
            )
            .map_err(|_| BlockError::BadCoin { view })?;
        self.work = work;
        self.writes.meta_mut().pending = List::new(later).expect("the list only shrank");
        for PendingRoll { table, round, .. } in due {
            let dice = Dice::from_bytes(coin.dice_bytes(table.0, round.0));
            self.settle(table, round, dice);
        }
        Ok(())
    }

    /// Executes a transaction, or returns why it cannot come next in this block.
    pub(super) fn transaction(&mut self, signed: &VerifiedTransaction) -> Result<(), Rejection> {
        let Transaction { sender, nonce, operation, .. } = signed.transaction();
        let account = sender_account(self.writes.account(&sender.peer), operation)?;
        check_envelope(&account, signed.transaction(), self.slot.height)?;
        let sent = self.by_sender.get(&sender.peer).copied().unwrap_or(0);
        if sent >= limits::BLOCK_TRANSACTIONS_PER_ACCOUNT
            || self.effects.executed.len() >= limits::BLOCK_TRANSACTIONS
        {
            return Err(Rejection::NoRoom);
        }
        let work = self.work_after_transaction(signed).ok_or(Rejection::NoRoom)?;
        let opened = self.operate(sender, operation)?;
        self.work = work;
        if let Some((table, _)) = operation.place() {
            self.after_table_operation(sender.peer, table);
        }
        let account = self.writes.account_mut(sender.peer);
        if !flaw!(NonceReused) {
            account.nonce = *nonce;
        }
        let left = account.balance;
        self.by_sender.insert(sender.peer, sent + 1);
        self.effects.executed.push((signed.id(), sender.peer, opened));
        self.effects.balances.push(left);
        let payment = match operation {
            Operation::Transfer { to, amount } => {
                Some(Payment { to: to.peer, amount: *amount, left })
            }
            Operation::Game(operation) => operation.payment(left),
            _ => None,
        };
        self.usages.push(Usage {
            payer: sender.peer,
            bytes: signed.signed().size() as u64,
            payment,
        });
        Ok(())
    }

    /// Rolls a table's dice for its shooter or, if `by` is `None`, for the house. The house also
    /// redraws a roll of an earlier epoch (`docs/epochs.md`, F4).
    pub(super) fn roll(
        &mut self,
        table: TableId,
        by: Option<(PeerId, Round)>,
    ) -> Result<(), Rejection> {
        if self.are_rolls_paused() {
            return Err(Rejection::DiceRest);
        }
        let meta = self.writes.meta();
        let epoch = meta.epoch;
        let key_version = meta.dice_key.ok_or(Rejection::NoDiceKey)?;
        if self.rolls_wait() {
            return Err(Rejection::DiceRest);
        }
        let is_carried = |roll: &PendingRoll| roll.table == table && roll.epoch < epoch;
        let is_redraw = by.is_none() && meta.pending.iter().any(is_carried);
        if !is_redraw && !self.has_room_for_roll() {
            return Err(Rejection::NoRoom);
        }
        let at = self.moment();
        let view = if flaw!(CoinByHeight) { View(self.slot.height.0) } else { self.slot.view };
        let ticket = RollTicket { view, key_version };
        let round = self.at_table(table, |game| {
            let round = by.map_or(game.round(), |(_, round)| round);
            if is_redraw {
                game.redraw(ticket);
                return Ok(round);
            }
            game.roll(by.map(|(peer, _)| player(peer)), round, at, ticket).map(|()| round)
        })?;
        let roll = PendingRoll { epoch, view, key_version, table, round };
        let meta = self.writes.meta_mut();
        let pending =
            meta.pending.iter().copied().filter(|other| !is_carried(other)).chain([roll]).collect();
        meta.pending = List::new(pending).expect("checked above that there is room");
        self.effects.rolled.push((table, round));
        // A house roll has no transaction whose sender could pay for its block.
        if by.is_none()
            && let Some(payer) = self.below.table_payer(table)
        {
            self.usages.push(Usage { payer, bytes: 0, payment: None });
        }
        Ok(())
    }

    /// Like [`rejection_of`](Self::rejection_of), if the sender may lack an account.
    pub(super) fn dry_run(&mut self, transaction: &Transaction) -> Option<Rejection> {
        let account = self.writes.account(&transaction.sender.peer);
        let missing = sender_account(account, &transaction.operation).err();
        missing.or_else(|| self.rejection_of(transaction))
    }

    /// Why the operation would be rejected, apart from nonce and expiry; `None` if it would not.
    pub(super) fn rejection_of(&mut self, transaction: &Transaction) -> Option<Rejection> {
        self.operate(&transaction.sender, &transaction.operation).err()
    }

    pub(super) fn finish(mut self, transactions: Hash, memo: &mut Memo) -> Outcome {
        let has_unconfirmed_rolls = !self.effects.rolled.is_empty() && self.is_key_unconfirmed();
        self.keep_up_tables();
        self.advance_generations(memo);
        self.advance_preparation();
        self.prune_accounts();
        let meta = self.writes.meta();
        let (validators, dice_key) = (meta.validators, meta.dice_key_hash);
        let has_rolls = !self.effects.rolled.is_empty();
        let (delta, state) = self.writes.finish();
        self.effects.key_generation = delta.touches_generation();
        let balanced = delta.imbalance(&self.below) == 0;
        assert!(balanced || flaw!(ChipsFromNothing), "a block created or destroyed chips");
        let commitments = Commitments { transactions, state, validators, dice_key, has_rolls };
        let revives_change = self.revival == Revival::Executed;
        Outcome {
            delta,
            commitments,
            has_unconfirmed_rolls,
            revives_change,
            usages: self.usages,
            effects: self.effects,
        }
    }

    fn operate(
        &mut self,
        address: &Address,
        operation: &Operation,
    ) -> Result<Option<TableId>, Rejection> {
        let sender = address.peer;
        self.check_membership(sender, operation)?;
        let at = self.moment();
        let who = player(sender);
        match operation {
            Operation::Game(operation) => self.operate_game(address, operation)?,
            Operation::Transfer { to, amount } => self.transfer(sender, to, *amount)?,
            Operation::OpenTable { name, rules, bank } => {
                self.expect_room_for_table(sender)?;
                self.account(sender)?.covers(*bank)?;
                let mut table = Table::open(rules.clone(), who, *bank, at)?;
                if self.hosts_tables() {
                    table.host(at);
                }
                let entry = TableEntry { name: name.clone(), owner: sender, table };
                return Ok(Some(self.open(entry, *bank)));
            }
            Operation::CloseTable { table } => self.close(sender, *table)?,
            Operation::Manage { table, action } => self.manage(sender, *table, *action)?,
            Operation::Sit { table } => self.at_table(*table, |game| game.sit(who))?,
            Operation::Stand { table } => {
                let returned = self.at_table(*table, |game| game.stand(who, at))?;
                self.update(sender, |account| account.credit(returned));
            }
            Operation::Bet { table, round, bet, amount } => {
                let entry =
                    self.writes.table(*table).ok_or(Rejection::NoSuchTable { table: *table })?;
                let price = entry.table.price(who, *bet, *amount).map_err(Rejection::Table)?;
                self.account(sender)?.covers(price)?;
                self.at_table(*table, |game| game.bet(who, *round, *bet, *amount, at))?;
                self.update(sender, |account| {
                    account.debit(price).expect("checked before the table took the bet");
                });
            }
            Operation::TakeDown { table, round, bet, amount } => {
                let down = |game: &mut Table| game.take_down(who, *round, *bet, *amount);
                let returned = self.at_table(*table, down)?;
                self.update(sender, |account| account.credit(returned));
            }
            Operation::SetWorking { table, round, bet, on } => {
                self.at_table(*table, |game| game.set_working(who, *round, *bet, *on))?;
            }
            Operation::Fund { table, amount } => {
                self.account(sender)?.covers(*amount)?;
                self.at_table(*table, |game| game.fund(*amount))?;
                self.update(sender, |account| {
                    account.debit(*amount).expect("checked before the table took it");
                });
            }
            Operation::Draw { table, amount } => {
                let drawn = self.at_table(*table, |game| game.draw(who, *amount))?;
                self.update(sender, |account| account.credit(drawn));
            }
            Operation::Ready { table, round } => {
                self.at_table(*table, |game| game.ready(who, *round))?;
            }
            Operation::PassDice { table, round } => {
                self.at_table(*table, |game| game.pass_dice(who, *round, at))?;
            }
            Operation::Roll { table, round } => self.roll(*table, Some((sender, *round)))?,
            Operation::Propose { change } => self.propose(sender, change)?,
            Operation::Approve { proposer, change } => self.approve(sender, *proposer, *change)?,
            Operation::WithdrawApproval { proposer, change } => {
                self.withdraw_approval(sender, *proposer, *change)?;
            }
            Operation::SetName { name } => self.set_name(sender, name)?,
            Operation::Accuse { validator, accusation } => self.accuse(*validator, accusation)?,
        }
        Ok(None)
    }

    fn transfer(&mut self, from: PeerId, to: &Address, amount: Chips) -> Result<(), Rejection> {
        if amount == Chips(0) {
            return Err(Rejection::NothingToTransfer);
        }
        let mut payer = self.account(from)?;
        payer.covers(amount)?;
        // A no-op. Below, the second copy of the account would overwrite the debit.
        if to.peer == from {
            if flaw!(ChipsFromNothing) {
                self.update(from, |account| account.credit(amount));
            }
            return Ok(());
        }
        let mut payee = match self.writes.account(&to.peer) {
            Some(account) => account,
            None => self.new_account(to)?,
        };
        ledger::transfer(&mut payer, &mut payee, amount)?;
        self.writes.set_account(from, payer);
        self.writes.set_account(to.peer, payee);
        Ok(())
    }

    fn set_name(
        &mut self,
        sender: PeerId,
        name: &Text<{ limits::NAME_BYTES }>,
    ) -> Result<(), Rejection> {
        let rules = self.writes.reconfiguration().ok_or(Rejection::OldRules)?.rules;
        let is_free = Features::of(rules).free_names;
        if is_free && name.is_empty() {
            self.writes.remove(StateKey::Name(sender));
            return Ok(());
        }
        let since = self.slot.time;
        if !is_free && let Some(before) = self.writes.name(&sender) {
            let until = before.since.plus_millis(NAME_MS);
            if since < until {
                return Err(Rejection::NameKept { until });
            }
        }
        self.writes
            .set(StateKey::Name(sender), StateEntry::Name(Name { name: name.clone(), since }));
        Ok(())
    }

    pub(super) fn new_account(&mut self, address: &Address) -> Result<Account, Rejection> {
        let bits = self.terms.proof_of_work_bits;
        if !address.is_worth(bits) {
            return Err(Rejection::TooLittleWork { bits });
        }
        if self.new_accounts >= self.new_account_limit() {
            return Err(Rejection::NoRoom);
        }
        self.new_accounts += 1;
        Ok(Account::default())
    }

    fn expect_room_for_table(&self, owner: PeerId) -> Result<(), Rejection> {
        let meta = self.writes.meta();
        let full = self.account(owner)?.tables >= OPEN_TABLES_PER_ACCOUNT
            || meta.open_tables >= OPEN_TABLES
            || self.are_tables_reserved(owner)
            || meta.next_table == TableId(u32::MAX);
        if full { Err(Rejection::TooManyTables) } else { Ok(()) }
    }

    fn open(&mut self, entry: TableEntry, bank: Chips) -> TableId {
        self.update(entry.owner, |account| {
            account.debit(bank).expect("checked before the table was made");
            account.tables += 1;
        });
        let meta = self.writes.meta_mut();
        let id = meta.next_table;
        meta.open_tables += 1;
        meta.next_table = TableId(id.0 + 1);
        self.writes.set_table(id, entry);
        id
    }

    fn settle(&mut self, table: TableId, round: Round, dice: Dice) {
        let at = self.moment();
        let timeouts = self.timeouts();
        let game = &mut self
            .writes
            .table_mut(table)
            .expect("a table cannot close while its dice are in the air")
            .table;
        let funds = game.funds();
        let (settlement, events) = game.settle_with_upkeep(dice, at, timeouts);
        // A table that has just closed has handed its bank over in the event.
        let bank = match events.last() {
            Some(TableEvent::Closed { bank, .. }) => *bank,
            _ => game.bank(),
        };
        self.record_standings(table, &settlement, funds, bank);
        for (who, payout) in &settlement.payouts {
            self.update(PeerId(who.0), |account| account.credit(*payout));
        }
        self.apply_events(table, Cause::Settlement(self.effects.settled.len()), events);
        self.effects.settled.push((table, round, dice));
        self.effects.settlements.push((settlement, bank));
    }

    fn at_table<T>(
        &mut self,
        id: TableId,
        act: impl FnOnce(&mut Table) -> Result<T, craps::TableError>,
    ) -> Result<T, Rejection> {
        let entry = self.writes.table_mut(id).ok_or(Rejection::NoSuchTable { table: id })?;
        act(&mut entry.table).map_err(Rejection::Table)
    }

    pub(super) fn account(&self, peer: PeerId) -> Result<Account, Rejection> {
        self.writes.account(&peer).ok_or(Rejection::NoAccount)
    }

    pub(super) fn update(&mut self, peer: PeerId, change: impl FnOnce(&mut Account)) {
        // A credit recreates an account that was pruned.
        change(self.writes.account_mut(peer));
    }

    pub(super) fn dice_key(&self, epoch: Epoch, version: u32) -> &DiceKey {
        match self.writes.entry(&StateKey::DiceKey(epoch, version)) {
            Some(StateEntry::DiceKey(key)) => key,
            _ => unreachable!("the state holds every pending roll's key"),
        }
    }

    pub(super) const fn moment(&self) -> Moment {
        Moment { height: self.slot.height, time: self.slot.time }
    }
}

/// The account against which a transaction is checked: an empty one if the operation creates it.
pub(super) fn sender_account(
    account: Option<Account>,
    operation: &Operation,
) -> Result<Account, Rejection> {
    match account {
        Some(account) => Ok(account),
        None if operation.needs_account() => Err(Rejection::NoAccount),
        None => Ok(Account::default()),
    }
}

/// Checks a transaction's nonce and expiry for a block at `height`.
pub(super) fn check_envelope(
    account: &Account,
    transaction: &Transaction,
    height: Height,
) -> Result<(), Rejection> {
    let Transaction { nonce, expires, .. } = transaction;
    if *nonce <= account.nonce {
        return Err(Rejection::NonceUsed { next: Nonce(account.nonce.0.saturating_add(1)) });
    }
    if nonce.0 - account.nonce.0 > limits::NONCE_GAP {
        return Err(Rejection::NonceTooFar);
    }
    if height > *expires {
        return Err(Rejection::Expired { expires: *expires });
    }
    if expires.0 - height.0 > limits::EXPIRY_BLOCKS {
        return Err(Rejection::ExpiryTooFar);
    }
    Ok(())
}

pub(super) const fn player(peer: PeerId) -> Player {
    Player(peer.0)
}
