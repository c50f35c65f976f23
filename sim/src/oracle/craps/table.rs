//! One table: its state, bets and settlement. A refused action changes nothing.

use std::sync::Arc;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{
    Bet, Chips, Dice, Moment, Moved, Number, Outcome, Phase, Player, Resolved, Round, Rules, Seat,
    Settlement, VigWhen,
};
use serde::{Deserialize, Serialize};

use super::catalogue::{Opens, POINTS, total};
use super::hosting::{Hosting, Timer};
use super::house::House;
use super::wager::{Fate, Terms, Wager};
use crate::oracle::{Illegal, require};

pub(super) const MOST_CHIPS: u128 = u64::MAX as u128;
/// One player's bets that are called off can win at most this fraction of a hosted table's bank.
const OFF_SHARE: u128 = 10;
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
    pub(super) layout: SortedMap<(Player, Bet), Wager>,
    pub(super) history: Vec<Dice>,
    /// Chips added to the bank, and asked of it, while the dice are in the air.
    pub(super) added: u128,
    pub(super) asked: u128,
    pub(super) hosting: Option<Hosting>,
    /// Whether the timeouts of a pause and of an abandoned table are scaled down.
    pub(crate) has_short_timers: bool,
    /// The dealers that have frozen the roll in the air, if it is redrawn.
    pub(crate) faulty_dealers: Vec<Player>,
}

/// The stage of the hand.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Hand {
    New,
    AfterSeven,
    Underway,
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
        require(!self.is_paused(), "the table is paused")?;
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

        if wager.is_called_off() {
            self.check_off_total(player, bet, stake)?;
        }

        let was_empty = self.layout.is_empty();
        let replaced = self.layout.insert((player, bet), wager);
        if self.reserve() > self.bank {
            self.layout.remove(&(player, bet));
            self.layout.extend(replaced.map(|wager| ((player, bet), wager)));
            return Err("the bank cannot cover it");
        }
        if was_empty {
            (self.phase, self.turn) = (Phase::Betting { opened: at }, at.time.0);
            self.hosting.iter_mut().for_each(|hosting| hosting.play_timer = Timer(at));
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

    /// Whether a bet that the table offers can be called on and off.
    pub(crate) fn can_be_called(&self, bet: Bet) -> bool {
        self.house.bets[&bet].on_come_out.is_some()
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
        require(!self.is_hosted() || self.seat(player).is_ok(), "the player is not seated")?;
        let stake = self.layout.get(&(player, bet)).ok_or("there is no such bet")?.stake;
        require(self.can_be_called(bet), "the bet always works")?;
        if !on {
            self.check_off_total(player, bet, stake)?;
        }
        self.layout.entry((player, bet)).and_modify(|wager| wager.called = Some(on));
        Ok(())
    }

    /// "Limit on bets called off", if `bet` were off with this stake.
    fn check_off_total(&self, player: Player, bet: Bet, stake: u128) -> Result<(), Illegal> {
        let total = self.other_off_total(player, bet) + self.terms(bet).best(stake);
        require(!self.is_hosted() || total <= self.bank / OFF_SHARE, "too much is called off")
    }

    /// The player's off total without `bet`.
    fn other_off_total(&self, player: Player, bet: Bet) -> u128 {
        let others = self.bets_of(player).filter(|it| *it != bet);
        let wagers = others.map(|it| (it, &self.layout[&(player, it)]));
        let off = wagers.filter(|(_, wager)| wager.is_called_off());
        off.map(|(it, wager)| self.terms(it).best(wager.stake)).sum()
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
    pub(super) fn reduce(&mut self, player: Player, bet: Bet, stake: u128) -> u128 {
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
        let covered = if self.is_hosted() && self.can_be_called(bet) && stake > 0 {
            let room = (self.bank / OFF_SHARE).saturating_sub(self.other_off_total(player, bet));
            winning(room).saturating_sub(stake)
        } else {
            winning(self.bank.saturating_sub(self.reserve()))
        };
        (unit, [limit.min.0.into(), stake, most.saturating_sub(stake), covered])
    }

    pub(crate) fn rules(&self) -> &Rules {
        &self.house.rules
    }

    pub(super) fn terms(&self, bet: Bet) -> Terms<'_> {
        Terms { rules: self.rules(), entry: &self.house.bets[&bet], point: self.point }
    }
}

/// Queries for generating fuzz input.
#[cfg(any(test, feature = "fuzzing"))]
impl Table {
    pub(crate) fn wagers(&self) -> impl Iterator<Item = (Player, Bet)> + '_ {
        self.layout.keys().copied()
    }

    pub(crate) fn is_called_off(&self, player: Player, bet: Bet) -> bool {
        self.layout.get(&(player, bet)).is_some_and(Wager::is_called_off)
    }

    /// The dice on which a bet wins, travels or pushes; failing that, those on which it stays up.
    pub(crate) fn best_dice(&self, (player, bet): (Player, Bet), among: &[Dice]) -> Vec<Dice> {
        let (terms, wager) = (self.terms(bet), &self.layout[&(player, bet)]);
        let rank = |dice: &Dice| match terms.roll(&mut wager.clone(), *dice) {
            Fate::Wins(_) | Fate::Travels(_) | Fate::Pushes => 2,
            Fate::Stays => 1,
            Fate::Loses(_) => 0,
        };
        let best = among.iter().map(rank).max();
        among.iter().copied().filter(|dice| Some(rank(dice)) == best).collect()
    }
}

/// Settlement (`protocol/docs/craps.md`, "Settlement").
impl Table {
    /// Settles the roll in the air, and opens the next round, without any upkeep.
    pub(super) fn settle_bets(&mut self, dice: Dice, at: Moment) -> Settlement {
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
        self.faulty_dealers.clear();
        if std::mem::take(&mut self.house_throws) || seven_out {
            self.shooter = self.next_shooter();
        }
        self.seats.iter_mut().for_each(|seat| seat.ready = false);
        self.history.push(dice);
        self.history.drain(..self.history.len().saturating_sub(HISTORY));
        self.round = Round(round.0 + 1);
        (self.phase, self.turn) = (Phase::Betting { opened: at }, at.time.0);

        let mut payouts = SortedMap::<Player, Chips>::new();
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
        let (mut resolved, mut moved, mut layout) = (Vec::new(), Vec::new(), SortedMap::new());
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

pub(super) fn chips(amount: u128) -> Chips {
    Chips(u64::try_from(amount).expect("a table holds at most 2^64 - 1 chips"))
}
