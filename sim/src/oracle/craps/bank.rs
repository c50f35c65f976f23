//! A table's bank and its reserve (`protocol/docs/craps.md`, "The bank").

use std::sync::Arc;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Bet, Chips, Moment, Phase, Player, Round, Rules};

use super::catalogue::{Kind, Side};
use super::house::House;
use super::table::{Hand, MOST_CHIPS, Table, chips};
use super::wager::{Wager, returned};
use crate::oracle::{Illegal, require};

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
            layout: SortedMap::new(),
            history: Vec::new(),
            added: 0,
            asked: 0,
            hosting: None,
            has_short_timers: false,
            faulty_dealers: Vec::new(),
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
        require(!self.is_closing(), "the table is closing")?;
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
        let mut layout = self.layout.clone();
        if self.is_hosted() && !self.is_closing() {
            layout.extend(self.layout.keys().filter_map(|flat| self.full_odds(*flat)));
        }
        self.bank.saturating_sub(self.reserve_for(&layout).max(1))
    }

    /// The maximum odds behind a bet; `None` unless it is a flat bet with a number.
    fn full_odds(&self, (player, bet): (Player, Bet)) -> Option<((Player, Bet), Wager)> {
        let is_behind = |kind: &Kind| matches!(kind, Kind::Odds { flat, .. } if *flat == bet);
        let (odds, _) = self.house.bets.iter().find(|(_, entry)| is_behind(&entry.kind))?;
        let terms = self.terms(*odds);
        let most = terms.behind()?.1.of(self.layout[&(player, bet)].stake);
        Some(((player, *odds), Wager { stake: most - most % terms.unit(), ..Wager::default() }))
    }

    pub(super) fn reserve(&self) -> u128 {
        self.reserve_for(&self.layout)
    }

    fn reserve_for(&self, layout: &SortedMap<(Player, Bet), Wager>) -> u128 {
        let (mut next_roll, mut in_full) = ([0; 36], 0);
        // Both sides of each number; 0 stands for the bets that have none yet.
        let mut numbers = [[0; 2]; 13];
        for ((_, bet), wager) in layout {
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
