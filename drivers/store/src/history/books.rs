//! Records the effects of final blocks in the books of accounts and banks.

use bitcraps_protocol::block::{BlockHash, Height};
use bitcraps_protocol::chain::game::{Movement, MovementKind};
use bitcraps_protocol::chain::{
    Cause, Effects, Operation, Slot, State, TableEffect, TableId, rules,
};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::craps::{Chips, Player, RollResult, Settlement, TableEvent};
use bitcraps_protocol::event::Position;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::wire::encode;
use redb::{Table, WriteTransaction};

use super::HistoryError;
use super::activity::{Activity, ActivityKind};
use super::buffer::{RowBuffer, RowCache, Seat};
use super::entry::{Entry, EntryKind, Owner, Session};
use super::replay::Executed;
use super::store::{ACTIVITY, BLOCKS, CHECKPOINTS, Coverage, ROLLS, TRANSACTIONS, fingerprint};

pub(super) struct BatchWriter<'t> {
    rows: RowBuffer<'t>,
    rolls: Table<'t, (u32, u64), u64>,
    checkpoints: Table<'t, u64, u64>,
    blocks: Table<'t, u64, (u64, u64)>,
    activity: Table<'t, u64, &'static [u8]>,
    transactions: Table<'t, u64, &'static [u8]>,
    facts: Option<Coverage>,
    /// Whether the batch has anything but empty blocks.
    pub(super) has_effects: bool,
}

/// The block being written.
#[derive(Clone, Copy)]
struct Stamp {
    height: u64,
    time: u64,
}

impl Owner {
    /// Returns the database key of its book.
    pub(super) fn key(self) -> Vec<u8> {
        match self {
            Self::Account(PeerId(key)) => [&[0][..], &key].concat(),
            Self::Bank(table) => [&[1][..], &table.to_be_bytes()].concat(),
        }
    }

    /// Returns the table number in a bank's key.
    pub(super) fn bank(key: &[u8]) -> Option<u32> {
        match key {
            [1, table @ ..] => Some(u32::from_be_bytes(table.try_into().ok()?)),
            _ => None,
        }
    }
}

impl<'t> BatchWriter<'t> {
    pub(super) fn open(
        writing: &'t WriteTransaction,
        cache: &'t mut RowCache,
    ) -> Result<Self, HistoryError> {
        Ok(Self {
            rows: RowBuffer::open(writing, cache)?,
            rolls: writing.open_table(ROLLS)?,
            checkpoints: writing.open_table(CHECKPOINTS)?,
            blocks: writing.open_table(BLOCKS)?,
            activity: writing.open_table(ACTIVITY)?,
            transactions: writing.open_table(TRANSACTIONS)?,
            facts: None,
            has_effects: false,
        })
    }

    /// Writes the buffered rows. Returns the new coverage, if it changed.
    pub(super) fn finish(mut self) -> Result<Option<Coverage>, HistoryError> {
        self.rows.flush()?;
        Ok(self.facts)
    }

    /// Returns the number of entries in memory.
    pub(super) const fn buffered(&self) -> usize {
        self.rows.entries()
    }

    /// Sets the coverage as of this batch.
    pub(super) const fn set_coverage(&mut self, facts: Coverage) {
        self.facts = Some(facts);
    }

    /// Records which block is indexed in `slot`.
    pub(super) fn identify(&mut self, slot: Slot, hash: BlockHash) -> Result<(), HistoryError> {
        self.blocks.insert(slot.height.0, (fingerprint(hash), slot.time.as_millis()))?;
        Ok(())
    }

    /// Records that a replay can start at `position` with the state at `height`.
    pub(super) fn checkpoint(
        &mut self,
        height: Height,
        position: Position,
    ) -> Result<(), HistoryError> {
        self.checkpoints.insert(height.0, position.0)?;
        Ok(())
    }

    /// Records the balances in `state` that no indexed block explains: all of them when history
    /// starts, or the changes made by the `missing` blocks (an inclusive range of heights).
    pub(super) fn carry_in(
        &mut self,
        state: &State,
        slot: Slot,
        missing: Option<(u64, u64)>,
    ) -> Result<(), HistoryError> {
        let at = Stamp { height: slot.height.0, time: slot.time.as_millis() };
        for (peer, account) in state.accounts() {
            self.carry(at, Owner::Account(peer), 0, account.balance, missing)?;
        }
        for (id, entry) in state.tables() {
            let owner = Owner::Bank(id.0);
            self.rows.book(owner)?.table = Some((entry.owner, entry.name.to_string()));
            self.carry(at, owner, id.0, entry.table.funds(), missing)?;
        }
        for id in self.rows.banks()?.into_iter().filter(|id| state.table(TableId(*id)).is_none()) {
            self.carry(at, Owner::Bank(id), id, Chips::ZERO, missing)?;
        }
        if missing.is_some() {
            self.log(at, vec![Activity::new(ActivityKind::Missed)])?;
        }
        self.carry_seats(at, state)
    }

    fn carry(
        &mut self,
        at: Stamp,
        owner: Owner,
        table: u32,
        now: Chips,
        missing: Option<(u64, u64)>,
    ) -> Result<(), HistoryError> {
        match difference(self.rows.book(owner)?.balance, now) {
            0 => Ok(()),
            change => self.note(at, owner, table, change, EntryKind::Carried { missing }),
        }
    }

    /// Continues the sessions of the players seated in `state`, and ends all others.
    fn carry_seats(&mut self, at: Stamp, state: &State) -> Result<(), HistoryError> {
        let mut taken = SortedSet::new();
        for (id, entry) in state.tables() {
            for seat in entry.table.seats() {
                let book = self.rows.book(Owner::Account(PeerId(seat.player.0)))?.id;
                taken.insert((id.0, book));
                self.sit(at, id.0, PeerId(seat.player.0), false)?;
                self.change_session((id.0, book), |session| {
                    session.whole = false;
                    session.up = up(state, id, PeerId(seat.player.0));
                })?;
            }
        }
        let seats = self.rows.seats((0, 0), (u32::MAX, u32::MAX))?;
        for seat in seats.into_iter().filter(|seat| !taken.contains(seat)) {
            self.change_session(seat, |session| session.whole = false)?;
            self.rows.free_seat(seat, at.time)?;
        }
        Ok(())
    }

    /// Records the effects of a block. `state` is the state after it.
    pub(super) fn block(&mut self, executed: &Executed, state: &State) -> Result<(), HistoryError> {
        let Executed { decided, body, effects, rules } = executed;
        let header = &decided.block.header;
        let at = Stamp { height: header.height.0, time: header.time.as_millis() };
        let is_hosted = state.reconfiguration().is_some_and(|it| it.rules >= rules::HOSTED);
        let (mut at_tables, mut log) = (Vec::new(), Vec::new());
        let settlements = effects.settled.iter().zip(&effects.settlements);
        for (index, ((id, ..), (settlement, bank))) in settlements.enumerate() {
            let rules = rules.get(id).ok_or(HistoryError::Damaged("a table has no rules"))?;
            let results = RollResult::all(settlement, rules);
            at_tables.extend(settlement.left.iter().map(|player| (*id, PeerId(player.0))));
            at_tables.extend(results.iter().map(|(player, _)| (*id, PeerId(player.0))));
            self.roll(at, *id, settlement, results, *bank)?;
            self.table_effects(at, caused_by(effects, Cause::Settlement(index)), &mut log)?;
        }
        let Effects { executed, balances, rolled, .. } = effects;
        if !executed.is_empty() {
            self.transactions.insert(at.height, &*super::transactions::row(effects))?;
        }
        let transactions = body.transactions.iter().zip(executed.iter().zip(balances));
        for (index, (signed, ((_, sender, opened), balance))) in transactions.enumerate() {
            let transaction = signed.read();
            let transaction = transaction.map_err(|_| {
                HistoryError::Journal("a final transaction cannot be decoded".into())
            })?;
            let operation = &transaction.operation;
            let caused = caused_by(effects, Cause::Transaction(index));
            let movements = moved_by(effects, index);
            for movement in movements {
                self.movement(at, movement)?;
            }
            // The balance already includes the chips that the table's upkeep then returned.
            let change = difference(self.rows.book(Owner::Account(*sender))?.balance, *balance)
                - credited_to(*sender, caused);
            at_tables.extend(operation.place().map(|(id, _)| (id, *sender)));
            // A hosted table winds down, and reports its closing as an effect.
            if !(is_hosted && matches!(operation, Operation::CloseTable { .. })) {
                self.operation(at, *sender, operation, *opened, change)?;
            }
            if is_hosted {
                log.extend(Activity::of_operation(*sender, operation, movements, state));
            }
            self.table_effects(at, caused, &mut log)?;
        }
        self.table_effects(at, caused_by(effects, Cause::Time), &mut log)?;
        for (id, round) in rolled {
            self.rolls.insert((id.0, round.0), at.height)?;
        }
        let released =
            |it: &&Activity| matches!(it.kind, ActivityKind::Unseated | ActivityKind::Returned);
        at_tables.extend(
            log.iter().filter(released).filter_map(|it| Some((TableId(it.table?), it.player?))),
        );
        at_tables.sort_unstable();
        at_tables.dedup();
        for players in at_tables.chunk_by(|one, other| one.0 == other.0) {
            self.follow_seats(at, players, state)?;
        }
        self.log(at, log)
    }

    fn log(&mut self, at: Stamp, log: Vec<Activity>) -> Result<(), HistoryError> {
        if !log.is_empty() {
            self.activity.insert(at.height, &*encode(&(at.time, log)))?;
        }
        Ok(())
    }

    /// Records the steps that hosted tables took by themselves, and appends them to `log`.
    fn table_effects(
        &mut self,
        at: Stamp,
        effects: &[TableEffect],
        log: &mut Vec<Activity>,
    ) -> Result<(), HistoryError> {
        for effect in effects {
            let (table, account) =
                (effect.table.0, |player: Player| Owner::Account(PeerId(player.0)));
            match effect.event {
                TableEvent::Returned { player, bet, chips } => {
                    let what = EntryKind::Returned { bet };
                    self.note(at, account(player), table, chips.0.into(), what)?;
                }
                TableEvent::Unseated { player, .. } => {
                    self.note(at, account(player), table, 0, EntryKind::Unseated)?;
                }
                TableEvent::Closed { owner, bank } => {
                    self.close(at, table, PeerId(owner.0), bank.0.into())?;
                }
                TableEvent::Away { .. }
                | TableEvent::Back { .. }
                | TableEvent::Resumed
                | TableEvent::LastHandOver
                | TableEvent::Abandoned => {}
            }
            log.push(Activity::of_effect(effect));
        }
        Ok(())
    }

    /// Returns a closed table's bank to its owner, and ends the sessions there.
    fn close(
        &mut self,
        at: Stamp,
        table: u32,
        owner: PeerId,
        bank: i128,
    ) -> Result<(), HistoryError> {
        self.note(at, Owner::Bank(table), table, -bank, EntryKind::Closed)?;
        self.note(at, Owner::Account(owner), table, bank, EntryKind::Closed)?;
        let seats = self.rows.seats((table, 0), (table, u32::MAX))?;
        seats.into_iter().try_for_each(|seat| self.rows.free_seat(seat, at.time))
    }

    /// Records the chips that a game operation moved.
    fn movement(&mut self, at: Stamp, movement: &Movement) -> Result<(), HistoryError> {
        let Movement { host, kind, amount, .. } = *movement;
        let amount = i128::from(amount.0);
        let mut note = |peer, change, what| self.note(at, Owner::Account(peer), 0, change, what);
        match kind {
            MovementKind::Escrow => note(host, -amount, EntryKind::Escrowed),
            MovementKind::Refund => note(host, amount, EntryKind::Refunded),
            MovementKind::BuyIn(player) => note(player, amount, EntryKind::BoughtIn { host }),
            MovementKind::Grant(player) => {
                note(host, -amount, EntryKind::Granted { to: player })?;
                note(player, amount, EntryKind::BoughtIn { host })
            }
        }
    }

    /// Records a roll's payouts and its effect on the bank.
    fn roll(
        &mut self,
        at: Stamp,
        id: TableId,
        settlement: &Settlement,
        results: Vec<(Player, RollResult)>,
        bank: Chips,
    ) -> Result<(), HistoryError> {
        let (first, second) = settlement.dice.faces();
        let (round, dice) = (settlement.round.0, [first, second]);
        for (player, RollResult { bets, .. }) in results {
            // Bets that only travelled to their numbers are still up.
            if bets.is_empty() {
                continue;
            }
            let peer = PeerId(player.0);
            let credited = bets.iter().map(|bet| i128::from(bet.credited.0)).sum();
            let what = EntryKind::Rolled { round, dice, bets };
            self.note(at, Owner::Account(peer), id.0, credited, what)?;
            let book = self.rows.book(Owner::Account(peer))?.id;
            self.change_session((id.0, book), |session| session.rolls += 1)?;
        }

        let own = Owner::Bank(id.0);
        let drawn = i128::from(settlement.drawn.0);
        let change = difference(self.rows.book(own)?.balance, bank) + drawn;
        if !settlement.resolved.is_empty() || change != 0 {
            self.note(at, own, id.0, change, EntryKind::Rolled { round, dice, bets: Vec::new() })?;
        }
        if drawn > 0 {
            let owner = self.rows.book(own)?.table.as_ref().map(|(owner, _)| *owner);
            let owner = owner.ok_or(HistoryError::Damaged("a bank has no owner"))?;
            self.note(at, own, id.0, -drawn, EntryKind::Drew)?;
            self.note(at, Owner::Account(owner), id.0, drawn, EntryKind::Drew)?;
        }
        Ok(())
    }

    /// Records an operation that changed its sender's balance by `change`.
    fn operation(
        &mut self,
        at: Stamp,
        sender: PeerId,
        operation: &Operation,
        opened: Option<TableId>,
        change: i128,
    ) -> Result<(), HistoryError> {
        let own = Owner::Account(sender);
        let mut with_bank = |table: u32, what: EntryKind| {
            self.note(at, Owner::Bank(table), table, -change, what.clone())?;
            self.note(at, own, table, change, what)
        };
        match operation {
            Operation::Transfer { to, .. } if to.peer == sender => Ok(()),
            Operation::Transfer { to, .. } => {
                self.note(at, own, 0, change, EntryKind::Sent { to: to.peer })?;
                let what = EntryKind::Received { from: sender };
                self.note(at, Owner::Account(to.peer), 0, -change, what)
            }
            Operation::OpenTable { name, .. } => {
                let table = opened.map_or(0, |id| id.0);
                self.rows.book(Owner::Bank(table))?.table = Some((sender, name.to_string()));
                self.note(at, Owner::Bank(table), table, -change, EntryKind::Opened)?;
                self.note(at, own, table, change, EntryKind::Opened)
            }
            Operation::CloseTable { table } => self.close(at, table.0, sender, change),
            Operation::Fund { table, .. } => with_bank(table.0, EntryKind::Funded { by: sender }),
            // A draw during a roll is applied with the settlement.
            Operation::Draw { .. } if change == 0 => Ok(()),
            Operation::Draw { table, .. } => with_bank(table.0, EntryKind::Drew),
            Operation::Sit { table } => {
                self.sit(at, table.0, sender, true)?;
                self.note(at, own, table.0, change, EntryKind::Sat)
            }
            Operation::Stand { table } => self.note(at, own, table.0, change, EntryKind::Left),
            Operation::Bet { table, round, bet, amount } => {
                let what = EntryKind::Bet { round: round.0, bet: *bet, amount: *amount };
                self.note(at, own, table.0, change, what)
            }
            Operation::TakeDown { table, round, bet, .. } => self.note(
                at,
                own,
                table.0,
                change,
                EntryKind::TookDown { round: round.0, bet: *bet },
            ),
            Operation::Ready { .. }
            | Operation::Roll { .. }
            | Operation::SetWorking { .. }
            | Operation::PassDice { .. }
            | Operation::Propose { .. }
            | Operation::Approve { .. }
            | Operation::SetName { .. }
            | Operation::Accuse { .. }
            | Operation::WithdrawApproval { .. } => Ok(()),
            // Their chips are in the block's movements and table effects.
            Operation::Game(_) | Operation::Manage { .. } => Ok(()),
        }
    }

    /// Adds an entry to a book, and to the player's session at the table.
    fn note(
        &mut self,
        at: Stamp,
        owner: Owner,
        table: u32,
        change: i128,
        what: EntryKind,
    ) -> Result<(), HistoryError> {
        let book = self.rows.book(owner)?;
        let balance = u64::try_from(i128::from(book.balance.0) + change);
        let balance = balance.map_err(|_| HistoryError::Damaged("a balance is out of range"))?;
        book.balance = Chips(balance);
        book.entries += 1;
        let (id, number, balance) = (book.id, book.entries, book.balance);
        // An owner's bank operations do not count as play.
        let plays = matches!(owner, Owner::Account(_)) && what.is_play();
        let session = if plays {
            self.change_session((table, id), |session| session.change += change)?
        } else {
            0
        };
        let Stamp { height, time } = at;
        let entry = Entry { height, time, table, session, change, balance, what };
        self.rows.add_entry(id, number, &entry);
        Ok(())
    }

    /// Starts a session, unless the player already has one at this table.
    fn sit(
        &mut self,
        at: Stamp,
        table: u32,
        player: PeerId,
        whole: bool,
    ) -> Result<(), HistoryError> {
        let book = self.rows.book(Owner::Account(player))?;
        let seat = (table, book.id);
        if self.rows.session(seat)?.is_some() {
            return Ok(());
        }
        let book = self.rows.book(Owner::Account(player))?;
        book.sessions += 1;
        let number = book.sessions;
        let session = Session {
            table,
            begun: at.time,
            ended: None,
            whole,
            rolls: 0,
            change: 0,
            up: Chips::ZERO,
        };
        self.rows.take_seat(seat, number, session)
    }

    /// Updates the active session at a seat and returns its number, or 0 if there is none.
    fn change_session(
        &mut self,
        seat: Seat,
        change: impl FnOnce(&mut Session),
    ) -> Result<u64, HistoryError> {
        let Some((number, session)) = self.rows.session(seat)? else { return Ok(0) };
        change(session);
        Ok(number)
    }

    /// Updates or ends sessions after actions at a table or a settled roll. `players` are of one
    /// table and sorted, like its bets, so that one pass over those suffices.
    fn follow_seats(
        &mut self,
        at: Stamp,
        players: &[(TableId, PeerId)],
        state: &State,
    ) -> Result<(), HistoryError> {
        let table = players.first().and_then(|(id, _)| state.table(*id)).map(|it| &it.table);
        let seats = table.map(|table| table.seats()).unwrap_or_default();
        let mut bets = table.into_iter().flat_map(|table| table.bets()).peekable();
        for &(id, player) in players {
            let mut up = 0;
            while let Some((whose, _, stake)) = bets.next_if(|(whose, ..)| whose.0 <= player.0) {
                up += if whose.0 == player.0 { stake.0 } else { 0 };
            }
            let seat = (id.0, self.rows.book(Owner::Account(player))?.id);
            if seats.iter().any(|seat| seat.player.0 == player.0) {
                self.change_session(seat, |session| session.up = Chips(up))?;
            } else {
                self.rows.free_seat(seat, at.time)?;
            }
        }
        Ok(())
    }
}

/// Returns the table effects with this cause. They are ordered by cause.
fn caused_by(effects: &Effects, cause: Cause) -> &[TableEffect] {
    let later = &effects.tables[effects.tables.partition_point(|it| it.cause < cause)..];
    &later[..later.partition_point(|it| it.cause == cause)]
}

/// Returns the movements of the transaction with this index. They are ordered by transaction.
fn moved_by(effects: &Effects, index: usize) -> &[Movement] {
    let all = &effects.movements;
    let later = &all[all.partition_point(|it| it.transaction < index)..];
    &later[..later.partition_point(|it| it.transaction == index)]
}

/// Returns the chips that `effects` credited to an account.
fn credited_to(peer: PeerId, effects: &[TableEffect]) -> i128 {
    let credit = |effect: &TableEffect| match effect.event {
        TableEvent::Returned { player, chips, .. }
        | TableEvent::Closed { owner: player, bank: chips } => {
            (player.0 == peer.0).then_some(i128::from(chips.0))
        }
        TableEvent::Away { .. }
        | TableEvent::Back { .. }
        | TableEvent::Unseated { .. }
        | TableEvent::Resumed
        | TableEvent::LastHandOver
        | TableEvent::Abandoned => None,
    };
    effects.iter().filter_map(credit).sum()
}

/// Returns a player's total stakes at a table.
fn up(state: &State, id: TableId, player: PeerId) -> Chips {
    let bets = state.table(id).into_iter().flat_map(|entry| entry.table.bets());
    Chips(bets.filter(|(whose, ..)| whose.0 == player.0).map(|(.., stake)| stake.0).sum())
}

fn difference(before: Chips, after: Chips) -> i128 {
    i128::from(after.0) - i128::from(before.0)
}
