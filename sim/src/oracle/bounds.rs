//! The limits on a block's work and on empty accounts. Comments cite the rules of
//! `protocol/docs/epochs.md`.

use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Operation, PendingRoll, TableId};
use bitcraps_protocol::identity::{Address, PeerId};
use bitcraps_protocol::simulation::{AccountLimits, LimitGroup};

use super::crypto::has_work;
use super::model::{Model, peers};
use super::{Illegal, require};

/// The thresholds of Q2 and Q3.
pub(super) const ACCOUNT_LIMITS: AccountLimits =
    AccountLimits { kept: 32_768, throttled: 65_536, idle_blocks: 100_000 };

const BLOCK_NEW_ACCOUNTS: usize = 64;
const BLOCK_REMOVALS: usize = 64;
const SETTLEMENT_WORK: usize = 4_096;
const TRANSACTION_WORK: usize = 12_288;
const HOUSE_ROLL_WORK: usize = 4_096;
/// The limit of W1 and of W3 in a run with small blocks.
const SCALED_WORK: usize = 2;

/// The work that a block has used.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Work {
    settlements: usize,
    transactions: usize,
    house_rolls: usize,
}

/// Work in a block (W1 to W3).
impl Model {
    /// W1.
    pub(super) fn charge_coin(&mut self, rolls: &[PendingRoll]) -> Result<(), Illegal> {
        let is_first = self.effects.settled.is_empty();
        let work: usize = rolls.iter().map(|roll| 1 + self.bets_at(roll.table) / 16).sum();
        self.effects.work.settlements += work;
        let fits = is_first || self.effects.work.settlements <= self.work_limit(SETTLEMENT_WORK);
        require(fits || !self.features.bounds, "exceeds the work of a block")
    }

    /// W2, for a transaction with this many signed bytes.
    pub(super) fn charge_transaction(
        &mut self,
        operation: &Operation,
        bytes: usize,
    ) -> Result<(), Illegal> {
        let further = match *operation {
            Operation::Bet { table, .. }
            | Operation::Draw { table, .. }
            | Operation::CloseTable { table }
            | Operation::Manage { table, .. } => self.bets_at(table) / 16,
            Operation::Game(GameOperation::Claim(_)) => 3,
            Operation::Game(GameOperation::Apply { .. }) => 6,
            Operation::Game(_) => 1,
            Operation::Roll { table, .. } => {
                self.bets_at(table) / 128 + 1 + self.bets_at(table) / 16
            }
            Operation::Propose { ref change } => 4 * change.join.len(),
            Operation::Accuse { .. } => 100,
            Operation::Sit { table }
            | Operation::Stand { table }
            | Operation::Fund { table, .. }
            | Operation::TakeDown { table, .. }
            | Operation::SetWorking { table, .. }
            | Operation::Ready { table, .. }
            | Operation::PassDice { table, .. } => self.bets_at(table) / 128,
            Operation::Transfer { .. }
            | Operation::OpenTable { .. }
            | Operation::SetName { .. }
            | Operation::Approve { .. }
            | Operation::WithdrawApproval { .. } => 0,
        };
        self.effects.work.transactions += 1 + (bytes + 64) / 1_024 + further;
        let fits = self.effects.work.transactions <= TRANSACTION_WORK;
        require(fits || !self.features.bounds, "it exceeds the work of a block")
    }

    /// W3. The first roll fits even a scaled-down limit.
    pub(super) fn charge_house_roll(&mut self, table: TableId) -> Result<(), Illegal> {
        let is_first = self.effects.work.house_rolls == 0;
        self.effects.work.house_rolls += 1 + self.bets_at(table) / 16;
        let fits = is_first || self.effects.work.house_rolls <= self.work_limit(HOUSE_ROLL_WORK);
        require(fits || !self.features.bounds, "that exceeds the work of a block")
    }

    fn work_limit(&self, real: usize) -> usize {
        if self.scaled.contains(&LimitGroup::BlockWork) { SCALED_WORK } else { real }
    }

    fn bets_at(&self, table: TableId) -> usize {
        self.tables.get(&table).map_or(0, |it| it.game.bet_count())
    }
}

/// Empty accounts (Q1 to Q3).
impl Model {
    /// Creates an account, unless it exists (Q3).
    pub(super) fn create_account(&mut self, address: &Address) -> Result<(), Illegal> {
        if self.accounts.contains_key(&address.peer) {
            return Ok(());
        }
        require(has_work(address, self.work_bits), "the payee has too little proof of work")?;
        let allowed = match self.empty.len() as u64 / self.account_limits.throttled {
            0 => BLOCK_NEW_ACCOUNTS,
            k @ 1..=64 => usize::from(self.slot.height.0.is_multiple_of(1 << (k - 1))),
            _ => 0,
        };
        self.effects.new_accounts += 1;
        require(self.effects.new_accounts <= allowed, "too many new accounts")?;
        self.account(address.peer);
        Ok(())
    }

    /// Q1 and Q2, at the end of a block.
    pub(super) fn remove_empty_accounts(&mut self) {
        if !self.features.bounds {
            return;
        }
        let (height, limits) = (self.slot.height, self.account_limits);
        for (peer, before) in &self.effects.accounts {
            let account = self.accounts[peer];
            if *before != Some(account) {
                self.empty.retain(|(queued, _)| queued != peer);
                self.empty.extend((account.balance.0 == 0).then_some((*peer, height)));
            }
        }
        for _ in 0..BLOCK_REMOVALS {
            let Some(&(peer, since)) = self.empty.front() else { return };
            if self.empty.len() as u64 <= limits.kept || since.0 + limits.idle_blocks > height.0 {
                return;
            }
            self.empty.pop_front();
            if self.is_in_use(&peer) {
                self.empty.push_back((peer, height));
                continue;
            }
            self.effects.accounts.insert(peer, self.accounts.remove(&peer));
            self.effects.removed_accounts += 1;
            self.names.remove(&peer);
            self.games.remove(&peer);
        }
    }

    fn is_in_use(&self, peer: &PeerId) -> bool {
        let mut tables = self.tables.values().map(|it| &it.game);
        let invitation = self.games.get(peer).and_then(|game| game.invitation.as_ref());
        self.validates(peer)
            || self.preparing().is_some_and(|it| peers(&it.cards).contains(peer))
            || self.proposals.values().any(|it| peers(&it.change.join).contains(peer))
            || invitation.is_some_and(|it| it.escrow.0 > 0)
            || tables
                .any(|it| it.owner.0 == peer.0 || it.seats.iter().any(|it| it.player.0 == peer.0))
    }
}
