//! One table: seats, shooter, time, layout and bank. A refused action changes nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use bitcraps_protocol::craps::{
    Bet, Chips, Dice, Moment, Moved, Number, Outcome, Phase, Player, Resolved, RollTicket, Round,
    Rules, Seat, Settlement, VigWhen,
};
use serde::{Deserialize, Serialize};

use super::catalogue::{Kind, Opens, POINTS, Side, total};
use super::house::House;
use super::wager::{Fate, Terms, Wager, returned};
use crate::oracle::{Illegal, require};

const MOST_CHIPS: u128 = u64::MAX as u128;
/// The rolls that a table remembers.
const HISTORY: usize = 32;

/// The predicted state of a table.
#[derive(Clone, Debug)]
pub(crate) struct Table {
    pub(super) house: Arc<House>,
    pub(crate) owner: Player,
    pub(crate) bank: u128,
    pub(crate) round: Round,
    pub(crate) phase: Phase,
    pub(crate) point: Option<u8>,
    pub(super) hand: Hand,
    pub(crate) seats: Vec<Seat>,
    pub(crate) shooter: Option<Player>,
    /// When the shooter's time started, in milliseconds of block time.
    pub(super) turn: u64,
    pub(super) house_throws: bool,
    pub(super) layout: BTreeMap<(Player, Bet), Wager>,
    pub(super) history: Vec<Dice>,
    /// Chips added to the bank, and asked of it, while the dice are in the air.
    pub(super) added: u128,
    pub(super) asked: u128,
}

/// The stage of the hand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Hand {
    New,
    AfterSeven,
    Underway,
}

/// The bank (`protocol/docs/craps.md`, "The bank").
impl Table {
    pub(crate) fn open(
        rules: &Rules,
        owner: Player,
        bank: Chips,
        at: Moment,
    ) -> Result<Self, Illegal> {
        require(bank.0 > 0, "the bank is empty")?;
        Ok(Self {
            house: Arc::new(House::new(rules)?),
            owner,
            bank: bank.0.into(),
            round: Round(1),
            phase: Phase::Betting { opened: at },
            point: None,
            hand: Hand::New,
            seats: Vec::new(),
            shooter: None,
            turn: at.time.0,
            house_throws: false,
            layout: BTreeMap::new(),
            history: Vec::new(),
            added: 0,
            asked: 0,
        })
    }

    /// Returns the chips that closing the table would return to its owner.
    pub(crate) fn close(&self, by: Player) -> Result<Chips, Illegal> {
        require(by == self.owner, "it is somebody else's table")?;
        self.opened()?;
        require(self.layout.is_empty(), "bets are up")?;
        Ok(chips(self.bank))
    }

    pub(crate) fn fund(&mut self, amount: Chips) -> Result<(), Illegal> {
        let amount = u128::from(amount.0);
        require(amount > 0 && self.held() + amount <= MOST_CHIPS, "the amount is out of bounds")?;
        *if self.opened().is_ok() { &mut self.bank } else { &mut self.added } += amount;
        Ok(())
    }

    /// Returns what is paid out now.
    pub(crate) fn draw(&mut self, by: Player, amount: Chips) -> Result<Chips, Illegal> {
        let wanted = u128::from(amount.0);
        require(by == self.owner, "it is somebody else's table")?;
        require(wanted > 0 && self.asked + wanted <= MOST_CHIPS, "the amount is out of bounds")?;
        if self.opened().is_err() {
            self.asked += wanted;
            return Ok(Chips(0));
        }
        require(wanted <= self.free(), "the bank must keep its reserve")?;
        self.bank -= wanted;
        Ok(amount)
    }

    /// Returns the amount that the owner may withdraw.
    pub(crate) fn free(&self) -> u128 {
        self.bank.saturating_sub(self.reserve().max(1))
    }

    pub(super) fn reserve(&self) -> u128 {
        let (mut next_roll, mut in_full) = ([0; 36], 0);
        // Both sides of each number; 0 stands for the bets that have none yet.
        let mut numbers = [[0; 2]; 13];
        for ((_, bet), wager) in &self.layout {
            let terms = self.terms(*bet);
            match &terms.entry.kind {
                Kind::OneRoll { shares, wins } => {
                    for win in wins {
                        let profit =
                            returned(*shares, win, wager.stake).saturating_sub(wager.stake);
                        let outcomes = (0..36).filter(|index| win.on.has_index(*index));
                        outcomes.for_each(|index| next_roll[index] += profit);
                    }
                }
                Kind::Line(side)
                | Kind::Come(side)
                | Kind::Flat { side, .. }
                | Kind::Odds { side, .. } => {
                    let number = terms.race().map_or(0, |(_, number, _)| usize::from(number));
                    numbers[number][usize::from(*side == Side::Seven)] += terms.cost(wager);
                }
                Kind::Number { .. } | Kind::Hard { .. } | Kind::Several(_) => {
                    in_full += terms.cost(wager)
                }
            }
        }
        let numbers: u128 = numbers.into_iter().map(|[one, other]| one.max(other)).sum();
        next_roll.into_iter().max().unwrap_or(0) + numbers + in_full
    }

    pub(super) fn held(&self) -> u128 {
        self.bank + self.added + self.layout.values().map(Wager::chips).sum::<u128>()
    }
}

/// Bets (`protocol/docs/craps.md`, "Bets").
impl Table {
    /// Adds to a bet for a player who has `funds`. Returns the price.
    pub(crate) fn bet(
        &mut self,
        (player, round): (Player, Round),
        bet: Bet,
        amount: Chips,
        funds: Chips,
        at: Moment,
    ) -> Result<Chips, Illegal> {
        self.expect_round(round)?;
        self.seat(player)?;
        let before = self.layout.get(&(player, bet)).cloned().unwrap_or_default();
        let stake = before.stake + u128::from(amount.0);
        require(self.is_open(bet), "the bet cannot be made now")?;
        let terms = self.terms(bet);
        require(before.seen.is_empty(), "the bet has seen a roll")?;
        require(amount.0 > 0 && stake % terms.unit() == 0, "the amount does not fit the unit")?;
        self.check_limits(player, bet, stake)?;
        let wager =
            Wager { stake, prepaid: terms.commission(VigWhen::Upfront, stake), ..before.clone() };
        let price = wager.chips() - before.chips();
        require(price <= funds.0.into(), "the player cannot pay for it")?;
        require(self.held() + price <= MOST_CHIPS, "the table cannot hold so many chips")?;

        let was_empty = self.layout.is_empty();
        let replaced = self.layout.insert((player, bet), wager);
        if self.reserve() > self.bank {
            self.layout.remove(&(player, bet));
            self.layout.extend(replaced.map(|wager| ((player, bet), wager)));
            return Err("the bank cannot cover it");
        }
        if was_empty {
            (self.phase, self.turn) = (Phase::Betting { opened: at }, at.time.0);
        }
        Ok(chips(price))
    }

    /// Whether the table offers a bet at this stage of the hand.
    pub(crate) fn is_open(&self, bet: Bet) -> bool {
        self.house.bets.get(&bet).is_some_and(|entry| match entry.opens {
            Opens::Always => true,
            Opens::PuckOff => self.point.is_none(),
            Opens::PuckOn => self.point.is_some(),
            Opens::NewHand => self.hand == Hand::New,
            Opens::AfterSeven => self.hand != Hand::Underway,
            Opens::Never => false,
        })
    }

    fn check_limits(&self, player: Player, bet: Bet, stake: u128) -> Result<(), Illegal> {
        let terms = self.terms(bet);
        let limit = terms.entry.limit;
        require(terms.is_enough(stake), "the stake is below the minimum")?;
        require(stake <= limit.max.0.into(), "the stake is above the maximum")?;
        if let Some((flat, multiple)) = terms.behind() {
            let flat = self.layout.get(&(player, flat)).ok_or("the odds have no flat bet")?;
            require(stake <= multiple.of(flat.stake), "the odds exceed their multiple")?;
        }
        let win = terms.best(stake);
        require(win <= limit.max_win.0.into(), "it could win more than the limit")?;
        let others = self.layout.iter().filter(|((who, it), _)| *it == bet && *who != player);
        let others: u128 = others.map(|(_, wager)| terms.best(wager.stake)).sum();
        require(
            win + others <= limit.max_win_of_all.0.into(),
            "all could win more than the limit",
        )?;
        let further = self.bets_of(player).filter(|it| *it != bet).count();
        require(further < self.rules().max_bets.into(), "the player has too many bets up")
    }

    pub(crate) fn call(
        &mut self,
        (player, round): (Player, Round),
        bet: Bet,
        on: bool,
    ) -> Result<(), Illegal> {
        self.expect_round(round)?;
        let wager = self.layout.get_mut(&(player, bet)).ok_or("there is no such bet")?;
        require(self.house.bets[&bet].on_come_out.is_some(), "the bet always works")?;
        wager.called = Some(on);
        Ok(())
    }

    /// Returns what comes down, with the odds that the rest no longer carries.
    pub(crate) fn take_down(
        &mut self,
        (player, round): (Player, Round),
        bet: Bet,
        amount: Option<Chips>,
    ) -> Result<Chips, Illegal> {
        self.expect_round(round)?;
        let wager = self.layout.get(&(player, bet)).ok_or("there is no such bet")?;
        let terms = self.terms(bet);
        require(!terms.is_contract(wager), "it is a contract bet")?;
        let amount = amount.map_or(wager.stake, |amount| amount.0.into());
        require((1..=wager.stake).contains(&amount), "the amount is not up")?;
        let rest = wager.stake - amount;
        let can_stay = rest.is_multiple_of(terms.unit()) && terms.is_enough(rest);
        require(rest == 0 || can_stay, "the rest is no valid stake")?;

        let mut down = self.reduce(player, bet, rest);
        for odds in self.bets_of(player).collect::<Vec<_>>() {
            let terms = self.terms(odds);
            if let Some((_, multiple)) = terms.behind().filter(|(flat, _)| *flat == bet) {
                let carried = multiple.of(rest) / terms.unit() * terms.unit();
                down += self.reduce(player, odds, carried);
            }
        }
        Ok(chips(down))
    }

    /// Cuts a bet down to at most `stake`. Returns the chips that come down.
    fn reduce(&mut self, player: Player, bet: Bet, stake: u128) -> u128 {
        let wager = self.layout.remove(&(player, bet)).expect("the bet is up");
        let (before, stake) = (wager.chips(), stake.min(wager.stake));
        if stake == 0 {
            return before;
        }
        let prepaid = self.terms(bet).commission(VigWhen::Upfront, stake);
        self.layout.insert((player, bet), Wager { stake, prepaid, ..wager });
        before - stake - prepaid
    }

    pub(crate) fn bet_count(&self) -> usize {
        self.layout.len()
    }

    pub(crate) fn bets_of(&self, player: Player) -> impl Iterator<Item = Bet> + '_ {
        let from_first = self.layout.range((player, Bet::Pass)..).map(|(key, _)| *key);
        from_first.take_while(move |(who, _)| *who == player).map(|(_, bet)| bet)
    }

    /// The unit of a bet, and amounts at the edges of its limits; for generating test input.
    pub(crate) fn edges(&self, player: Player, bet: Bet) -> (u128, [u128; 4]) {
        if !self.house.bets.contains_key(&bet) {
            return (1, [1; 4]);
        }
        let stake_on = |bet| self.layout.get(&(player, bet)).map_or(0, |wager| wager.stake);
        let (terms, stake) = (self.terms(bet), stake_on(bet));
        let (unit, limit) = (terms.unit(), terms.entry.limit);
        let winning = |chips: u128| chips * unit / terms.best(unit).max(1);
        let most = match terms.behind() {
            Some((flat, multiple)) => multiple.of(stake_on(flat)),
            None => u128::from(limit.max.0).min(winning(limit.max_win.0.into())),
        };
        let covered = winning(self.bank.saturating_sub(self.reserve()));
        (unit, [limit.min.0.into(), stake, most.saturating_sub(stake), covered])
    }

    pub(crate) fn rules(&self) -> &Rules {
        &self.house.rules
    }

    pub(super) fn terms(&self, bet: Bet) -> Terms<'_> {
        Terms { rules: self.rules(), entry: &self.house.bets[&bet], point: self.point }
    }
}

/// Seats and time (`protocol/docs/craps.md`, "Seats, time and the shooter").
impl Table {
    pub(crate) fn sit(&mut self, player: Player) -> Result<(), Illegal> {
        if let Some(seat) = self.seats.iter_mut().find(|seat| seat.player == player) {
            require(seat.leaving, "the player is seated already")?;
            seat.leaving = false;
        } else {
            require(self.seats.len() < self.rules().max_seats.into(), "the table is full")?;
            self.seats.push(Seat { player, ready: false, leaving: false });
        }
        self.shooter = self.shooter.or(Some(player));
        Ok(())
    }

    /// Returns the chips of the bets that come down.
    pub(crate) fn stand(&mut self, player: Player, at: Moment) -> Result<Chips, Illegal> {
        self.opened()?;
        let seat = self.seat(player)?;
        let is_free = |bet: &Bet| !self.terms(*bet).is_contract(&self.layout[&(player, *bet)]);
        let bets: Vec<Bet> = self.bets_of(player).filter(is_free).collect();
        let down = bets.into_iter().map(|bet| self.reduce(player, bet, 0)).sum();
        self.seats[seat] = Seat { player, ready: false, leaving: true };
        if self.shooter == Some(player) {
            (self.shooter, self.turn) = (self.next_shooter(), at.time.0);
        }
        self.free_seats();
        Ok(chips(down))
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
        require(self.next_shooter() != Some(player), "nobody else is seated")?;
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
                let has_bets = |seat: &&Seat| self.bets_of(seat.player).next().is_some();
                let mut bettors = self.seats.iter().filter(has_bets);
                bettors.all(|seat| seat.ready || seat.leaving || seat.player == player)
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
        let opened = self.opened().ok().filter(|_| !self.layout.is_empty())?.time.0;
        let allowed = self.rules().shooter_ms;
        Some(self.shooter.map_or(opened, |_| (self.turn + allowed).min(opened + 2 * allowed)))
    }

    /// The block time at which an honest leader makes the house throw.
    pub(crate) fn deadline(&self) -> Option<u64> {
        self.timeout().filter(|_| self.layout.values().any(|wager| wager.called != Some(false)))
    }

    pub(crate) const fn opened(&self) -> Result<Moment, Illegal> {
        match self.phase {
            Phase::Betting { opened } => Ok(opened),
            Phase::Rolling { .. } => Err("the dice are in the air"),
        }
    }

    fn expect_round(&self, round: Round) -> Result<(), Illegal> {
        self.opened()?;
        require(round == self.round, "it is for another round")
    }

    fn seat(&self, player: Player) -> Result<usize, Illegal> {
        let is_seated = |seat: &Seat| seat.player == player && !seat.leaving;
        self.seats.iter().position(is_seated).ok_or("the player is not seated")
    }

    fn next_shooter(&self) -> Option<Player> {
        let shooter = self.seats.iter().position(|seat| Some(seat.player) == self.shooter)?;
        let mut next = self.seats.iter().cycle().skip(shooter + 1).take(self.seats.len());
        next.find(|seat| !seat.leaving).map(|seat| seat.player)
    }

    /// Frees the seats of players who left and have no bets. Returns those players.
    fn free_seats(&mut self) -> Vec<Player> {
        let left = self.seats.iter().filter(|seat| seat.leaving).map(|seat| seat.player);
        let gone: Vec<Player> = left.filter(|it| self.bets_of(*it).next().is_none()).collect();
        self.seats.retain(|seat| !gone.contains(&seat.player));
        gone
    }
}

/// Settlement (`protocol/docs/craps.md`, "Settlement").
impl Table {
    /// Settles the roll in the air, and opens the next round.
    pub(crate) fn settle(&mut self, dice: Dice, at: Moment) -> Settlement {
        let (round, before, rolled) = (self.round, self.point, total(dice));
        let held = self.held() - self.added;
        let (mut resolved, moved) = self.decide_bets(dice);
        let credited: u128 = resolved.iter().map(|it| u128::from(it.credited.0)).sum();
        self.bank = held - credited - self.layout.values().map(Wager::chips).sum::<u128>();

        let seven_out = before.is_some() && rolled == 7;
        self.point = match before {
            None if rolled != 7 && (self.rules().crapless || POINTS.contains(&rolled)) => {
                Some(rolled)
            }
            _ => before.filter(|point| rolled != *point && rolled != 7),
        };
        if self.reserve() > self.bank {
            for winner in resolved.iter_mut().filter(|it| it.stays) {
                winner.credited.0 += chips(self.reduce(winner.player, winner.bet, 0)).0;
                winner.stays = false;
            }
        }
        self.bank += std::mem::take(&mut self.added);
        let drawn = std::mem::take(&mut self.asked).min(self.free());
        self.bank -= drawn;

        self.hand = match rolled {
            7 if seven_out => Hand::New,
            7 => Hand::AfterSeven,
            _ => Hand::Underway,
        };
        if std::mem::take(&mut self.house_throws) || seven_out {
            self.shooter = self.next_shooter();
        }
        self.seats.iter_mut().for_each(|seat| seat.ready = false);
        self.history.push(dice);
        self.history.drain(..self.history.len().saturating_sub(HISTORY));
        self.round = Round(round.0 + 1);
        (self.phase, self.turn) = (Phase::Betting { opened: at }, at.time.0);

        let mut payouts = BTreeMap::<Player, Chips>::new();
        let credits = resolved.iter().map(|it| (it.player, it.credited));
        for (player, amount) in credits.chain([(self.owner, chips(drawn))]).filter(|it| it.1.0 > 0)
        {
            payouts.entry(player).or_default().0 += amount.0;
        }
        Settlement {
            round,
            dice,
            payouts,
            drawn: chips(drawn),
            resolved,
            moved,
            point_before: before.and_then(Number::from_total),
            point_after: self.point.and_then(Number::from_total),
            seven_out,
            left: self.free_seats(),
            shooter: self.shooter,
        }
    }

    fn decide_bets(&mut self, dice: Dice) -> (Vec<Resolved>, Vec<Moved>) {
        let (mut resolved, mut moved, mut layout) = (Vec::new(), Vec::new(), BTreeMap::new());
        for ((player, bet), mut wager) in std::mem::take(&mut self.layout) {
            let (terms, stake) = (self.terms(bet), chips(wager.stake));
            let (result, credited, stays) = match terms.roll(&mut wager, dice) {
                // The commission for the next round comes out of the profit.
                Fate::Wins(profit) if terms.entry.stays && profit >= wager.prepaid => {
                    (Outcome::Win, profit - wager.prepaid, true)
                }
                Fate::Wins(profit) => (Outcome::Win, wager.stake + profit, false),
                Fate::Loses(part) => (Outcome::Lose, part, false),
                Fate::Pushes => (Outcome::Push, wager.chips(), false),
                Fate::Travels(to) => {
                    moved.push(Moved { player, from: bet, to, stake });
                    layout.insert((player, to), wager);
                    continue;
                }
                Fate::Stays => {
                    layout.insert((player, bet), wager);
                    continue;
                }
            };
            resolved.push(Resolved {
                player,
                bet,
                stake,
                result,
                credited: chips(credited),
                stays,
            });
            layout.extend(stays.then_some(((player, bet), wager)));
        }
        self.layout = layout;
        (resolved, moved)
    }
}

fn chips(amount: u128) -> Chips {
    Chips(u64::try_from(amount).expect("a table holds at most 2^64 - 1 chips"))
}
