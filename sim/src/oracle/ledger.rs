//! Transactions: nonces and expiry, transfers, names, and the chips that move between accounts and
//! tables.

use std::sync::Arc;

use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Name, Operation, PendingRoll, TableId, Transaction};
use bitcraps_protocol::craps::{Chips, Phase, Player, RollTicket, Round, Rules};
use bitcraps_protocol::identity::{Address, PeerId};
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::simulation::LimitGroup;
use bitcraps_protocol::wire::Text;

use super::craps::Table;
use super::model::{Model, OpenTable};
use super::{Illegal, require};

const NONCE_GAP: u64 = 64;
const EXPIRY_BLOCKS: u64 = 100_000;
const BLOCK_TRANSACTIONS_PER_ACCOUNT: usize = 64;
const TABLES: usize = 4096;
const TABLES_PER_ACCOUNT: u16 = 16;
const PENDING_ROLLS: usize = 1024;
const SCALED_PENDING_ROLLS: usize = 4;
const NAME_MS: u64 = 86_400_000;

impl Model {
    /// Executes a transaction with this many signed bytes. Returns the table that it opened.
    pub(super) fn transaction(
        &mut self,
        transaction: &Transaction,
        bytes: usize,
    ) -> Result<Option<TableId>, Illegal> {
        let Transaction { sender: address, nonce, expires, operation } = transaction;
        let (sender, height) = (address.peer, self.slot.height.0);
        let is_claim = matches!(operation, Operation::Game(GameOperation::Claim(_)));
        let used = self.accounts.get(&sender).map(|account| account.nonce.0);
        let used = used.or(is_claim.then_some(0)).ok_or("the sender has no account")?;
        require(nonce.0 > used, "its nonce is used")?;
        require(nonce.0 - used <= NONCE_GAP, "its nonce is too far ahead")?;
        require(expires.0 >= height, "it has expired")?;
        require(expires.0 - height <= EXPIRY_BLOCKS, "it expires too late")?;
        let sent = self.effects.by_sender.entry(sender).or_default();
        *sent += 1;
        require(*sent <= BLOCK_TRANSACTIONS_PER_ACCOUNT, "its sender has too many in the block")?;
        self.charge_transaction(operation, bytes)?;

        let next_table = self.next_table;
        self.operate(address, operation)?;
        self.account(sender).nonce = *nonce;
        Ok((self.next_table != next_table).then_some(next_table))
    }

    fn operate(&mut self, address: &Address, operation: &Operation) -> Result<(), Illegal> {
        let sender = address.peer;
        if let Operation::Sit { table } = *operation {
            self.require_may_sit(table, &sender)?;
        }
        let (at, player) = (self.moment(), Player(sender.0));
        let mut returned = Chips(0);
        match *operation {
            Operation::Transfer { to, amount } => self.transfer(sender, &to, amount)?,
            Operation::OpenTable { ref name, ref rules, bank } => {
                self.open(sender, name, rules, bank)?
            }
            Operation::CloseTable { table } => self.close_table(table, player)?,
            Operation::Manage { table, action } => self.table(table)?.manage(player, action, at)?,
            Operation::Fund { table, amount } => {
                self.debit(sender, amount)?;
                self.table(table)?.fund(amount)?;
            }
            Operation::Draw { table, amount } => {
                returned = self.table(table)?.draw(player, amount)?
            }
            Operation::Sit { table } => self.table(table)?.sit(player)?,
            Operation::Stand { table } => returned = self.table(table)?.stand(player, at)?,
            Operation::Bet { table, round, bet, amount } => {
                let funds = self.accounts[&sender].balance;
                let price = self.table(table)?.bet((player, round), bet, amount, funds, at)?;
                self.debit(sender, price)?;
            }
            Operation::TakeDown { table, round, bet, amount } => {
                returned = self.table(table)?.take_down((player, round), bet, amount)?;
            }
            Operation::SetWorking { table, round, bet, on } => {
                self.table(table)?.call((player, round), bet, on)?;
            }
            Operation::Ready { table, round } => self.table(table)?.ready((player, round))?,
            Operation::PassDice { table, round } => {
                self.table(table)?.pass_dice((player, round), at)?
            }
            Operation::Roll { table, round } => self.roll(table, Some((player, round)))?,
            Operation::SetName { ref name } => self.set_name(sender, name)?,
            Operation::Propose { ref change } => self.propose(sender, change)?,
            Operation::Approve { proposer, change } => self.approve(sender, proposer, change)?,
            Operation::Accuse { validator, ref accusation } => {
                self.accuse(validator, accusation)?
            }
            Operation::Game(ref operation) => self.operate_game(address, operation)?,
            Operation::WithdrawApproval { proposer, change } => {
                self.withdraw_approval(sender, proposer, change)?
            }
        }
        self.credit(sender, returned);
        self.after_action(player, operation);
        Ok(())
    }

    fn transfer(&mut self, from: PeerId, to: &Address, amount: Chips) -> Result<(), Illegal> {
        require(amount.0 > 0, "it transfers nothing")?;
        self.create_account(to)?;
        self.debit(from, amount)?;
        self.credit(to.peer, amount);
        Ok(())
    }

    fn open(
        &mut self,
        owner: PeerId,
        name: &Text<64>,
        rules: &Rules,
        bank: Chips,
    ) -> Result<(), Illegal> {
        let has_room =
            self.accounts[&owner].tables < TABLES_PER_ACCOUNT && self.tables.len() < TABLES;
        require(has_room, "too many tables are open")?;
        self.debit(owner, bank)?;
        let mut game = Table::open(rules, Player(owner.0), bank, self.moment())?;
        game.has_short_timers = self.scaled.contains(&LimitGroup::Timers);
        if self.features.hosted {
            game.host(self.moment());
        }
        let game = Arc::new(game);
        self.tables.insert(self.next_table, OpenTable { name: name.clone(), game });
        self.next_table.0 += 1;
        self.account(owner).tables += 1;
        Ok(())
    }

    /// Throws the dice for the shooter, or for the house if `by` is `None`.
    pub(super) fn roll(
        &mut self,
        table: TableId,
        by: Option<(Player, Round)>,
    ) -> Result<(), Illegal> {
        require(!self.is_next_epoch_ready(), "the dice rest until the epoch ends")?;
        let (key_version, _) = self.dice_key.ok_or("there is no dice key")?;
        // F4.
        let is_carried = |it: &PendingRoll| it.table == table && it.epoch != self.epoch;
        let carried = self.pending.iter().position(is_carried).filter(|_| by.is_none());
        let frozen = carried.map(|index| self.pending.remove(index));
        let is_scaled = self.scaled.contains(&LimitGroup::PendingRolls);
        let limit = if is_scaled { SCALED_PENDING_ROLLS } else { PENDING_ROLLS };
        let has_room = frozen.is_some() || self.counted_rolls() < limit;
        require(has_room, "too many rolls are pending")?;
        let (epoch, view, at) = (self.epoch, self.slot.view, self.moment());
        let game = self.table(table)?;
        let ticket = RollTicket { view, key_version };
        match frozen {
            Some(_) => game.phase = Phase::Rolling { ticket },
            None => game.roll(by, at, ticket)?,
        }
        let roll = PendingRoll { epoch, view, key_version, table, round: game.round };
        self.pending.push(roll);
        self.effects.rolled.push(roll);
        Ok(())
    }

    fn set_name(&mut self, peer: PeerId, name: &Text<64>) -> Result<(), Illegal> {
        require(self.features.names, "these rules have no names")?;
        if self.features.free_names && name.is_empty() {
            self.names.remove(&peer);
            return Ok(());
        }
        let since = self.slot.time;
        let is_free = self.names.get(&peer).is_none_or(|old| since.0 >= old.since.0 + NAME_MS);
        require(is_free || self.features.free_names, "a name is kept for a day")?;
        self.names.insert(peer, Name { name: name.clone(), since });
        Ok(())
    }

    pub(super) fn table(&mut self, id: TableId) -> Result<&mut Table, Illegal> {
        Ok(Arc::make_mut(&mut self.tables.get_mut(&id).ok_or("there is no such table")?.game))
    }

    /// An account to change; it is created if necessary.
    pub(super) fn account(&mut self, peer: PeerId) -> &mut Account {
        self.effects.accounts.entry(peer).or_insert_with(|| self.accounts.get(&peer).copied());
        self.accounts.entry(peer).or_default()
    }

    pub(super) fn credit(&mut self, peer: PeerId, amount: Chips) {
        self.account(peer).balance.0 += amount.0;
    }

    pub(super) fn debit(&mut self, peer: PeerId, amount: Chips) -> Result<(), Illegal> {
        let balance = &mut self.account(peer).balance.0;
        *balance = balance.checked_sub(amount.0).ok_or("it overdraws the account")?;
        Ok(())
    }
}
