//! Seats, the shooter, and when the dice may be thrown (`docs/craps.md`, "Seats, time and the
//! shooter").

use alloc::vec::Vec;

use super::super::terms::Wager;
use super::super::{Bet, Chips, Moment, Player, Round, TableError};
use super::{Phase, RollTicket, Seat, Table};
use crate::block::Height;
use crate::time::BlockTime;

/// Sitting, leaving and throwing.
impl Table {
    /// Gives `player` a seat, or the old one back if they left with contract bets up. The first
    /// player to sit is the shooter. A player who is away may sit down again.
    pub fn sit(&mut self, player: Player) -> Result<(), TableError> {
        self.expect_welcome(player)?;
        let (seats, is_away) = (self.seats.len(), self.is_away(player));
        match self.seats.iter_mut().find(|seat| seat.player == player) {
            Some(seat) if seat.leaving => seat.leaving = false,
            Some(_) if is_away => {}
            Some(_) => return Err(TableError::AlreadySeated),
            None if seats >= usize::from(self.rules.max_seats) => {
                return Err(TableError::TableFull { seats: self.rules.max_seats });
            }
            None => self.seats.push(Seat { player, ready: false, leaving: false }),
        }
        if self.is_hosted() && self.shooter.is_none() {
            // A house roll in progress does not count against the new shooter.
            self.house_throws = false;
        }
        self.shooter.get_or_insert(player);
        Ok(())
    }

    /// Takes down all bets of a player who leaves, except contract bets, and returns their chips.
    /// Contract bets play on, and keep the seat until they are decided. A shooter who leaves passes
    /// the dice.
    pub fn stand(&mut self, player: Player, at: Moment) -> Result<Chips, TableError> {
        self.opened()?;
        self.seat(player)?;
        let mut returned = Chips::ZERO;
        for bet in self.removable_bets_of(player) {
            returned = self.remove_bet(player, bet, returned);
        }
        self.vacate(player, at);
        Ok(returned)
    }

    /// Passes the dice to the next player, who may pass them on. Bets, puck and hand stay as they
    /// are. The next shooter gets the full time, within the limit for the round (see
    /// [`Table::deadline`]).
    pub fn pass_dice(
        &mut self,
        player: Player,
        round: Round,
        at: Moment,
    ) -> Result<(), TableError> {
        self.expect_round(round)?;
        self.seat(player)?;
        if self.shooter != Some(player) {
            return Err(TableError::NotTheShooter);
        }
        let next = self.player_after(player).filter(|next| *next != player && !self.is_away(*next));
        self.shooter = Some(next.ok_or(TableError::NobodyElse)?);
        self.turn = at.time;
        Ok(())
    }

    /// Marks the player as ready for a roll before the betting window ends.
    pub fn ready(&mut self, player: Player, round: Round) -> Result<(), TableError> {
        self.expect_round(round)?;
        let seat = self.seat(player)?;
        self.seats[seat].ready = true;
        Ok(())
    }

    /// Throws the dice: nothing can change until [`Table::settle`]. `by` is the shooter or, with
    /// `None`, the house. The house throws when the shooter's time is up, after which the dice pass
    /// on, and when nobody is seated and contract bets are up.
    pub fn roll(
        &mut self,
        by: Option<Player>,
        round: Round,
        at: Moment,
        ticket: RollTicket,
    ) -> Result<(), TableError> {
        self.expect_round(round)?;
        self.expect_roll(by, at)?;
        self.phase = Phase::Rolling { ticket };
        self.house_throws = by.is_none();
        Ok(())
    }
}

/// When the dice may be thrown.
impl Table {
    /// The block time at which the house throws; `None` if no bets are up, all of them are called
    /// off, the table is paused, or a roll is in progress.
    ///
    /// A new shooter gets the full time, but no round waits longer than twice that, however often
    /// the dice change hands.
    pub fn deadline(&self) -> Option<BlockTime> {
        let called_off = |(_, bet, wager): (Player, Bet, Wager)| self.is_called_off(bet, &wager);
        if self.layout.bets().all(called_off) { None } else { self.shooter_has_until() }
    }

    /// The shooter's deadline, after which a house throw is valid; `None` if no bets are up or a
    /// roll is in progress.
    ///
    /// It does not matter whether the bets are on: chains may contain throws for bets that were
    /// called off, and every node must be able to execute them.
    fn shooter_has_until(&self) -> Option<BlockTime> {
        let Phase::Betting { opened } = self.phase else { return None };
        if self.layout.is_empty() || self.is_paused() {
            return None;
        }
        // Nobody is seated, so the house plays the remaining bets out at once.
        if self.shooter.is_none() {
            return Some(opened.time);
        }
        let latest = opened.time.plus_millis(self.rules.shooter_ms.saturating_mul(2));
        Some(self.turn.plus_millis(self.rules.shooter_ms).min(latest))
    }

    /// The end of the betting window; both the block and the time must be reached. `None` if there
    /// is no player to wait for: see [`Table::waiting_for`]. Also `None` if a roll is in progress,
    /// the table is paused, or the window has yet to start with a bet.
    pub fn betting_until(&self) -> Option<Moment> {
        let Phase::Betting { opened } = self.phase else { return None };
        // With the puck on, the shooter can roll without any bet.
        let has_started = !self.layout.is_empty() || self.is_hosted() && self.point.is_some();
        let is_open = has_started && !self.is_paused() && self.waiting_for().next().is_some();
        is_open.then(|| self.window_end(opened))
    }

    /// The players who must be ready before the shooter can roll early, in seat order. At a hosted
    /// table these are all others who are not away; elsewhere, all others with bets.
    pub fn waiting_for(&self) -> impl Iterator<Item = Player> {
        let unready = self.seats.iter().filter(|seat| !seat.ready && !seat.leaving);
        unready.map(|seat| seat.player).filter(|player| {
            let counts = if self.is_hosted() {
                !self.is_away(*player)
            } else {
                self.layout.has_bets_of(*player)
            };
            counts && self.shooter != Some(*player)
        })
    }

    /// The height that the betting window must reach, if a shooter's throw is pending.
    pub(crate) fn window_height(&self) -> Option<Height> {
        let Phase::Betting { opened } = self.phase else { return None };
        if self.shooter.is_none() || self.deadline().is_none() {
            return None;
        }
        Some(self.window_end(opened).height)
    }

    pub(crate) fn bettors(&self) -> impl Iterator<Item = Player> {
        self.seats.iter().map(|seat| seat.player).filter(|player| self.layout.has_bets_of(*player))
    }

    /// Whether bets are up but all are called off or paused, so that the table has no deadline.
    pub(crate) fn is_asleep(&self) -> bool {
        matches!(self.phase, Phase::Betting { .. })
            && !self.layout.is_empty()
            && self.deadline().is_none()
    }

    /// Whether the house must throw now.
    pub fn system_roll_due(&self, at: Moment) -> bool {
        self.deadline().is_some() && self.roll_refusal(None, at).is_none()
    }

    /// The reason a roll by `by` (`None` for the house) would be refused now, if any.
    pub fn roll_refusal(&self, by: Option<Player>, at: Moment) -> Option<TableError> {
        self.expect_roll(by, at).err()
    }
}

impl Table {
    /// The index in `seats` of a player who has not left.
    pub(super) fn seat(&self, player: Player) -> Result<usize, TableError> {
        let place = |seat: &Seat| seat.player == player && !seat.leaving;
        self.seats.iter().position(place).ok_or(TableError::NotSeated)
    }

    fn expect_roll(&self, by: Option<Player>, at: Moment) -> Result<(), TableError> {
        let opened = self.opened()?;
        self.expect_not_paused()?;
        match by {
            Some(player) => self.expect_throw(player)?,
            None => self.expect_house_throw(at)?,
        }
        // The betting window protects nobody if no player is seated, or all others are ready.
        if self.shooter.is_none() || by.is_some() && self.waiting_for().next().is_none() {
            return Ok(());
        }
        let until = self.window_end(opened);
        if at.height < until.height || at.time < until.time {
            return Err(TableError::BettingOpen { until });
        }
        Ok(())
    }

    /// The shooter needs a line bet on the come-out, unless only contract bets are up. With the
    /// puck on none is needed, because a new shooter could not make one.
    fn expect_throw(&self, player: Player) -> Result<(), TableError> {
        self.seat(player)?;
        if self.shooter != Some(player) {
            return Err(TableError::NotTheShooter);
        }
        let is_line_bet = |bet| self.layout.wager(player, bet).is_some();
        let has_line_bet = is_line_bet(Bet::Pass) || is_line_bet(Bet::DontPass);
        let is_contract =
            |(_, bet, wager): (Player, Bet, Wager)| self.terms(bet).is_contract(&wager);
        let only_contracts = || !self.layout.is_empty() && self.layout.bets().all(is_contract);
        if self.point.is_none() && !has_line_bet && !only_contracts() {
            return Err(TableError::ShooterNeedsLineBet);
        }
        Ok(())
    }

    fn expect_house_throw(&self, at: Moment) -> Result<(), TableError> {
        let until = self.shooter_has_until().ok_or(TableError::NothingToRoll)?;
        if at.time < until { Err(TableError::ShooterHasTime { until }) } else { Ok(()) }
    }

    /// Marks a player as having left, and passes the dice on if they have them.
    pub(super) fn vacate(&mut self, player: Player, at: Moment) {
        for seat in self.seats.iter_mut().filter(|seat| seat.player == player) {
            *seat = Seat { player, ready: false, leaving: true };
        }
        if self.shooter == Some(player) {
            self.shooter = self.player_after(player);
            self.turn = at.time;
        }
        self.free_left_seats();
    }

    fn window_end(&self, opened: Moment) -> Moment {
        let blocks = u64::from(self.rules.window_blocks);
        Moment {
            height: Height(opened.height.0.saturating_add(blocks)),
            time: opened.time.plus_millis(self.rules.window_ms),
        }
    }

    /// The shooter after `player`: the next player who has not left, possibly the same one. Those
    /// who are away are skipped, unless everybody is.
    pub(super) fn player_after(&self, player: Player) -> Option<Player> {
        let place = self.seats.iter().position(|seat| seat.player == player)?;
        let (before, after) = self.seats.split_at(place + 1);
        let seated = after.iter().chain(before).filter(|seat| !seat.leaving);
        seated.map(|seat| seat.player).min_by_key(|next| self.is_away(*next))
    }

    /// Frees the seats of players who left and have no bets up; returns them.
    pub(super) fn free_left_seats(&mut self) -> Vec<Player> {
        if !self.seats.iter().any(|seat| seat.leaving) {
            return Vec::new();
        }
        let is_gone = |seat: &Seat| seat.leaving && !self.layout.has_bets_of(seat.player);
        let gone = self.seats.iter().filter(|seat| is_gone(seat)).map(|seat| seat.player).collect();
        self.seats.retain(|seat| !is_gone(seat));
        gone
    }
}
