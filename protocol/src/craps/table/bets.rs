//! Making, calling and taking down bets (`docs/craps.md`, "Bets").

use alloc::vec::Vec;

use super::super::terms::{Opens, Terms, Wager};
use super::super::{Bet, Chips, Moment, Player, Round, TableError};
use super::{HandStage, Phase, Table, saturated};

/// At a hosted table, one player's bets that are called off may win the bank divided by this.
const OFF_LIMIT_DIVISOR: u64 = 10;

/// Actions on bets.
impl Table {
    /// The cost of adding `amount` to a bet: the amount plus any vig paid up front.
    pub fn price(&self, player: Player, bet: Bet, amount: Chips) -> Result<Chips, TableError> {
        let standing = self.layout.wager(player, bet).unwrap_or_default();
        let stake = standing.stake.checked_add(amount).ok_or(TableError::TooManyChips)?;
        let vig = bet.vig_up_front(stake, &self.rules, self.point);
        let vig = vig.saturating_sub(u128::from(standing.vig.0));
        let price =
            u64::try_from(u128::from(amount.0) + vig).map_err(|_| TableError::TooManyChips)?;
        Ok(Chips(price))
    }

    /// Whether the player has this bet, and it must stay up until it is decided.
    pub fn is_contract(&self, player: Player, bet: Bet) -> bool {
        self.layout.wager(player, bet).is_some_and(|wager| self.terms(bet).is_contract(&wager))
    }

    /// Whether a bet may be called on and off.
    pub fn is_callable(&self, bet: Bet) -> bool {
        self.terms(bet).when_off.is_some()
    }

    /// Adds `amount` to a bet. The caller debits the player its [`Table::price`].
    ///
    /// The first bet on an empty layout restarts the betting window.
    pub fn bet(
        &mut self,
        player: Player,
        round: Round,
        bet: Bet,
        amount: Chips,
        at: Moment,
    ) -> Result<(), TableError> {
        self.expect_round(round)?;
        self.expect_welcome(player)?;
        self.expect_not_paused()?;
        self.seat(player)?;
        let terms = Terms::of(bet, &self.rules, self.point);
        let wager = self.acceptable_wager(&terms, player, bet, amount)?;
        if self.layout.is_empty() {
            self.phase = Phase::Betting { opened: at };
            self.turn = at.time;
            if let Some(hosting) = &mut self.hand.hosting {
                hosting.played = at;
            }
        }
        self.exposure.replace(&terms, self.layout.put(player, bet, wager), &wager);
        Ok(())
    }

    /// Calls a bet on or off until the player changes the call or the bet comes down.
    pub fn set_working(
        &mut self,
        player: Player,
        round: Round,
        bet: Bet,
        on: bool,
    ) -> Result<(), TableError> {
        self.expect_round(round)?;
        let wager = self.layout.wager(player, bet).ok_or(TableError::NoSuchBet { bet })?;
        self.expect_callable(bet)?;
        if self.is_hosted() {
            // A bet that plays out must not be called off again.
            self.expect_welcome(player)?;
            self.seat(player)?;
        }
        let wager = Wager { called: Some(on), ..wager };
        self.expect_within_off_limit(player, bet, wager)?;
        self.put_bet(player, bet, wager);
        Ok(())
    }

    /// Takes down a bet and the odds behind it; returns their stakes and any vig paid up front.
    /// With an `amount` below the stake, only that much comes down: the remainder must be a valid
    /// stake, and odds above the new cap come down too.
    pub fn take_down(
        &mut self,
        player: Player,
        round: Round,
        bet: Bet,
        amount: Option<Chips>,
    ) -> Result<Chips, TableError> {
        self.expect_round(round)?;
        let wager = self.layout.wager(player, bet).ok_or(TableError::NoSuchBet { bet })?;
        if self.terms(bet).is_contract(&wager) {
            return Err(TableError::ContractBet { bet });
        }
        let Some(amount) = amount.filter(|amount| *amount != wager.stake) else {
            let mut returned = Chips::ZERO;
            if let Some(odds) = self.odds_behind(player, bet) {
                returned = self.remove_bet(player, odds, returned);
            }
            return Ok(self.remove_bet(player, bet, returned));
        };
        let reduced = self.reduced_wager(bet, wager, amount)?;
        self.put_bet(player, bet, reduced);
        let mut returned = wager.chips() - reduced.chips();
        if let Some(odds) = self.odds_behind(player, bet) {
            returned += self.cut_to_cap(player, odds, reduced.stake);
        }
        Ok(saturated(returned))
    }
}

/// Checks before a bet is made.
impl Table {
    /// The player's bet after adding `amount`, if the rules allow it and the bank can cover it.
    pub(super) fn acceptable_wager(
        &self,
        terms: &Terms<'_>,
        player: Player,
        bet: Bet,
        amount: Chips,
    ) -> Result<Wager, TableError> {
        let cap = self.expect_open(terms, player, bet)?;
        let unit = Chips(terms.unit());
        let standing = self.layout.wager(player, bet);
        if standing.is_some_and(|wager| wager.memory.has_started()) {
            return Err(TableError::ContractBet { bet });
        }
        let wager = standing.unwrap_or_default();
        let stake = wager.stake.checked_add(amount).ok_or(TableError::TooManyChips)?;
        if !amount.0.is_multiple_of(unit.0) {
            return Err(TableError::NotAMultiple { unit });
        }
        let minimum = terms.minimum_for(unit.0);
        if amount == Chips::ZERO || stake < minimum {
            return Err(TableError::UnderMinimum { minimum });
        }
        if let Some(cap) = cap
            && u128::from(stake.0) > cap
        {
            return Err(TableError::OverOddsCap { cap: saturated(cap - cap % u128::from(unit.0)) });
        }
        if stake > terms.limit.max {
            return Err(TableError::OverMaximum { maximum: terms.maximum() });
        }
        let win = terms.max_profit(stake);
        if win > u128::from(terms.limit.max_win.0) {
            return Err(TableError::OverMaximumPayout { maximum: terms.limit.max_win });
        }
        // Most bets are so far from the limits that this bound decides both of them.
        let all_wins = self.exposure.wins() + win;
        if all_wins > u128::from(terms.limit.max_win_of_all.0) {
            self.expect_within_payout_of_all(terms, player, bet, win)?;
        }
        if standing.is_none() && self.layout.count_of(player) >= usize::from(self.rules.max_bets) {
            return Err(TableError::TooManyBets { limit: self.rules.max_bets });
        }
        let vig = terms.vig_up_front(stake);
        let price = u128::from(amount.0) + vig.saturating_sub(u128::from(wager.vig.0));
        if u128::from(self.held().0) + price > u128::from(u64::MAX) {
            return Err(TableError::TooManyChips);
        }
        let wager = Wager { stake, vig: saturated(vig), ..wager };
        if all_wins > u128::from(self.bank.0) {
            self.expect_cover(terms, standing, wager)?;
        }
        self.expect_within_off_limit(player, bet, wager)?;
        Ok(wager)
    }

    /// Checks the limit on all players' winnings on `bet`, if `player` could win `win` on it.
    fn expect_within_payout_of_all(
        &self,
        terms: &Terms<'_>,
        player: Player,
        bet: Bet,
        win: u128,
    ) -> Result<(), TableError> {
        let others = self.layout.wagers_on(bet).filter(|(other, _)| *other != player);
        let of_others: u128 = others.map(|(_, wager)| terms.max_profit(wager.stake)).sum();
        let maximum = terms.limit.max_win_of_all;
        if of_others + win > u128::from(maximum.0) {
            return Err(TableError::OverMaximumPayoutOfAll { maximum });
        }
        Ok(())
    }

    /// The player's bet after taking `amount` down, if the rules allow it. Not for contract bets.
    fn reduced_wager(&self, bet: Bet, wager: Wager, amount: Chips) -> Result<Wager, TableError> {
        let terms = self.terms(bet);
        let unit = Chips(terms.unit());
        if amount == Chips::ZERO {
            return Err(TableError::NoChips);
        }
        let less = wager.stake.checked_sub(amount);
        let stake = less.ok_or(TableError::MoreThanIsUp { stake: wager.stake })?;
        if !amount.0.is_multiple_of(unit.0) {
            return Err(TableError::NotAMultiple { unit });
        }
        let minimum = terms.minimum_for(unit.0);
        if stake < minimum {
            return Err(TableError::UnderMinimum { minimum });
        }
        Ok(Wager { stake, vig: saturated(terms.vig_up_front(stake)), ..wager })
    }

    /// Checks that a bet is open; for an odds bet, returns the cap set by its flat bet.
    fn expect_open(
        &self,
        terms: &Terms<'_>,
        player: Player,
        bet: Bet,
    ) -> Result<Option<u128>, TableError> {
        match (terms.opens, self.point) {
            (Opens::NotOffered, _) => Err(TableError::NotOffered { bet }),
            (Opens::Travels, _) => Err(TableError::OnlyTravels { bet }),
            (Opens::PuckOff | Opens::NewHand | Opens::AfterSeven, Some(point)) => {
                Err(TableError::PuckOn { point })
            }
            (Opens::PuckOn, None) => Err(TableError::PuckOff),
            (Opens::NewHand, None) if self.hand.stage != HandStage::New => {
                Err(TableError::HandUnderway)
            }
            (Opens::AfterSeven, None) if self.hand.stage == HandStage::Underway => {
                Err(TableError::NoSevenBefore)
            }
            (Opens::Behind { flat, cap }, _) => {
                let flat_bet = self.layout.wager(player, flat);
                Ok(Some(cap.of(flat_bet.ok_or(TableError::NoFlatBet { flat })?.stake)))
            }
            (Opens::Always | Opens::PuckOff | Opens::NewHand | Opens::AfterSeven, _)
            | (Opens::PuckOn, Some(_)) => Ok(None),
        }
    }

    /// Checks that a bet may be called on and off.
    pub(in super::super) fn expect_callable(&self, bet: Bet) -> Result<(), TableError> {
        if self.is_callable(bet) { Ok(()) } else { Err(TableError::AlwaysOn { bet }) }
    }

    /// Checks the limit on bets that are called off, if `player` had `wager` on `bet`
    /// (`docs/craps.md`, "Limit on bets called off").
    fn expect_within_off_limit(
        &self,
        player: Player,
        bet: Bet,
        wager: Wager,
    ) -> Result<(), TableError> {
        if !self.is_hosted() || wager.called != Some(false) {
            return Ok(());
        }
        let others = self.layout.bets_of(player).filter(|(other, _)| *other != bet);
        let off = others.chain([(bet, wager)]).filter(|(_, wager)| wager.called == Some(false));
        let total: u128 = off.map(|(bet, wager)| self.terms(bet).max_profit(wager.stake)).sum();
        let limit = Chips(self.bank.0 / OFF_LIMIT_DIVISOR);
        if total > u128::from(limit.0) { Err(TableError::TooMuchOff { limit }) } else { Ok(()) }
    }

    /// Checks that the bank could pay the worst case with `wager` in place of `standing`.
    fn expect_cover(
        &self,
        terms: &Terms<'_>,
        standing: Option<Wager>,
        wager: Wager,
    ) -> Result<(), TableError> {
        let mut exposure = self.exposure.clone();
        exposure.replace(terms, standing, &wager);
        let needed = exposure.worst();
        if needed > u128::from(self.bank.0) {
            return Err(TableError::BankCannotCover { needed: saturated(needed), bank: self.bank });
        }
        Ok(())
    }
}

/// Helpers.
impl Table {
    pub(super) fn removable_bets_of(&self, player: Player) -> Vec<Bet> {
        let bets = self.layout.bets_of(player);
        let removable = bets.filter(|(bet, wager)| !self.terms(*bet).is_contract(wager));
        removable.map(|(bet, _)| bet).collect()
    }

    fn odds_behind(&self, player: Player, behind: Bet) -> Option<Bet> {
        behind.odds().filter(|odds| self.layout.wager(player, *odds).is_some())
    }

    /// Reduces `odds` to the cap for a flat bet of `flat`; returns the chips taken down.
    fn cut_to_cap(&mut self, player: Player, odds: Bet, flat: Chips) -> u128 {
        let wager = self.layout.wager(player, odds).expect("the odds were found up");
        let terms = self.terms(odds);
        let Opens::Behind { cap, .. } = terms.opens else { return 0 };
        let (cap, unit) = (cap.of(flat), u128::from(terms.unit()));
        if u128::from(wager.stake.0) <= cap {
            return 0;
        }
        let stake = saturated(cap / unit * unit);
        if stake == Chips::ZERO {
            self.remove_bet(player, odds, Chips::ZERO);
            return wager.chips();
        }
        let cut = Wager { stake, ..wager };
        self.put_bet(player, odds, cut);
        wager.chips() - cut.chips()
    }

    pub(super) fn put_bet(&mut self, player: Player, bet: Bet, wager: Wager) {
        let terms = Terms::of(bet, &self.rules, self.point);
        self.exposure.replace(&terms, self.layout.put(player, bet, wager), &wager);
    }

    /// Removes a bet that is up and adds its chips to `returned`.
    pub(super) fn remove_bet(&mut self, player: Player, bet: Bet, returned: Chips) -> Chips {
        let wager = self.layout.remove(player, bet).expect("the bet was found up");
        self.exposure.remove(&Terms::of(bet, &self.rules, self.point), &wager);
        saturated(u128::from(returned.0) + wager.chips())
    }
}
