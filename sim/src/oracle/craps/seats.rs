//! Seats, the shooter, and when the dice may be thrown (`protocol/docs/craps.md`, "Seats, time and
//! the shooter").

use bitcraps_protocol::craps::{Bet, Chips, Moment, Phase, Player, RollTicket, Round, Seat};

use super::table::{Table, chips};
use crate::oracle::{Illegal, require};

impl Table {
    pub(crate) fn sit(&mut self, player: Player) -> Result<(), Illegal> {
        require(!self.is_closing(), "the table is closing")?;
        require(!self.is_removed(player), "the player is removed")?;
        let is_away = self.is_away(player);
        if let Some(seat) = self.seats.iter_mut().find(|seat| seat.player == player) {
            require(seat.leaving || is_away, "the player is seated already")?;
            seat.leaving = false;
        } else {
            require(self.seats.len() < self.rules().max_seats.into(), "the table is full")?;
            self.seats.push(Seat { player, ready: false, leaving: false });
        }
        if self.shooter.is_none() {
            self.shooter = Some(player);
            self.house_throws &= !self.is_hosted();
        }
        Ok(())
    }

    /// Returns the chips of the bets that come down.
    pub(crate) fn stand(&mut self, player: Player, at: Moment) -> Result<Chips, Illegal> {
        self.opened()?;
        self.seat(player)?;
        let is_free = |bet: &Bet| !self.terms(*bet).is_contract(&self.layout[&(player, *bet)]);
        let bets: Vec<Bet> = self.bets_of(player).filter(is_free).collect();
        let down = bets.into_iter().map(|bet| self.reduce(player, bet, 0)).sum();
        self.leave(player, at);
        Ok(chips(down))
    }

    /// Ends a seated player's stay, and passes on the dice.
    pub(super) fn leave(&mut self, player: Player, at: Moment) {
        let seat = self.seat(player).expect("the player is seated");
        self.seats[seat] = Seat { player, ready: false, leaving: true };
        if self.shooter == Some(player) {
            (self.shooter, self.turn) = (self.next_shooter(), at.time.0);
        }
        self.free_seats();
    }

    pub(crate) fn ready(&mut self, (player, round): (Player, Round)) -> Result<(), Illegal> {
        self.expect_round(round)?;
        let seat = self.seat(player)?;
        self.seats[seat].ready = true;
        Ok(())
    }

    pub(crate) fn pass_dice(
        &mut self,
        (player, round): (Player, Round),
        at: Moment,
    ) -> Result<(), Illegal> {
        self.expect_round(round)?;
        require(self.shooter == Some(player), "the player is not the shooter")?;
        let can_take = |next| next != player && !self.is_away(next);
        require(self.next_shooter().is_some_and(can_take), "nobody else can take the dice")?;
        (self.shooter, self.turn) = (self.next_shooter(), at.time.0);
        Ok(())
    }

    /// Throws the dice for the shooter, or for the house if `by` is `None`.
    pub(crate) fn roll(
        &mut self,
        by: Option<(Player, Round)>,
        at: Moment,
        ticket: RollTicket,
    ) -> Result<(), Illegal> {
        let opened = self.opened()?;
        require(!self.is_paused(), "the table is paused")?;
        let may_be_early = match by {
            Some((player, round)) => {
                self.expect_round(round)?;
                require(self.shooter == Some(player), "the player is not the shooter")?;
                let has_line =
                    self.bets_of(player).any(|it| matches!(it, Bet::Pass | Bet::DontPass));
                let only_contracts = !self.layout.is_empty()
                    && self.layout.iter().all(|((_, bet), it)| self.terms(*bet).is_contract(it));
                let may_throw = self.point.is_some() || has_line || only_contracts;
                require(may_throw, "the shooter has no line bet")?;
                let counts = |seat: &&Seat| match self.hosting {
                    Some(_) => !self.is_away(seat.player),
                    None => self.bets_of(seat.player).next().is_some(),
                };
                let mut awaited = self.seats.iter().filter(counts);
                awaited.all(|seat| seat.ready || seat.leaving || seat.player == player)
            }
            None => {
                let timeout = self.timeout().ok_or("no bet is up")?;
                require(at.time.0 >= timeout, "the shooter still has time")?;
                self.shooter.is_none()
            }
        };
        let is_closed = at.height.0 >= opened.height.0 + u64::from(self.rules().window_blocks)
            && at.time.0 >= opened.time.0 + self.rules().window_ms;
        require(may_be_early || is_closed, "betting is still open")?;
        (self.phase, self.house_throws) = (Phase::Rolling { ticket }, by.is_none());
        Ok(())
    }

    /// The block time from which the house may throw.
    pub(crate) fn timeout(&self) -> Option<u64> {
        let opened =
            self.opened().ok().filter(|_| !self.layout.is_empty() && !self.is_paused())?.time.0;
        let allowed = self.rules().shooter_ms;
        Some(self.shooter.map_or(opened, |_| (self.turn + allowed).min(opened + 2 * allowed)))
    }

    /// The block time at which an honest leader makes the house throw.
    pub(crate) fn deadline(&self) -> Option<u64> {
        self.timeout().filter(|_| self.layout.values().any(|wager| !wager.is_called_off()))
    }

    pub(crate) const fn opened(&self) -> Result<Moment, Illegal> {
        match self.phase {
            Phase::Betting { opened } => Ok(opened),
            Phase::Rolling { .. } => Err("the dice are in the air"),
        }
    }

    pub(super) fn expect_round(&self, round: Round) -> Result<(), Illegal> {
        self.opened()?;
        require(round == self.round, "it is for another round")
    }

    pub(super) fn seat(&self, player: Player) -> Result<usize, Illegal> {
        let is_seated = |seat: &Seat| seat.player == player && !seat.leaving;
        self.seats.iter().position(is_seated).ok_or("the player is not seated")
    }

    pub(super) fn next_shooter(&self) -> Option<Player> {
        let shooter = self.seats.iter().position(|seat| Some(seat.player) == self.shooter)?;
        let next = self.seats.iter().cycle().skip(shooter + 1).take(self.seats.len());
        next.filter(|seat| !seat.leaving).map(|seat| seat.player).min_by_key(|it| self.is_away(*it))
    }

    /// Frees the seats of players who left and have no bets. Returns those players.
    pub(super) fn free_seats(&mut self) -> Vec<Player> {
        let left = self.seats.iter().filter(|seat| seat.leaving).map(|seat| seat.player);
        let gone: Vec<Player> = left.filter(|it| self.bets_of(*it).next().is_none()).collect();
        self.seats.retain(|seat| !gone.contains(&seat.player));
        gone
    }
}
