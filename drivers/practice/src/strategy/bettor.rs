//! A strategy in play: the state that it keeps between rolls, and its orders before each roll.
//!
//! The parts are visited once per roll, so a roll has a bounded number of orders whether or not
//! the table accepts them.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Bet, Call, Chips, Number, Outcome};

use super::part::{Counts, Flat, Group, Progression, Wager, origin};
use super::warnings::{Note, Notes};
use super::{Order, Stakes, Stop, Strategy};

/// One session of a strategy.
#[derive(Clone, Debug)]
pub(super) struct Bettor<'a> {
    strategy: &'a Strategy,
    counts: Counts,
    hand_net: i128,
    session_net: i128,
    stop: Option<Stop>,
    /// The length of each part's streak.
    streaks: Vec<usize>,
    /// The part that last set each bet's stake, and whose streak its outcome counts for.
    owners: SortedMap<Bet, usize>,
    /// The position in two passes over the parts, of which the second is for odds. `None` until
    /// the first order after a roll.
    cursor: Option<usize>,
    /// The bets that the part at the cursor has dealt with.
    visited: Vec<Bet>,
    pub(super) notes: Notes,
}

impl<'a> Bettor<'a> {
    pub(super) fn new(strategy: &'a Strategy) -> Self {
        Self {
            strategy,
            counts: Counts::default(),
            hand_net: 0,
            session_net: 0,
            stop: None,
            streaks: vec![0; strategy.parts.len()],
            owners: SortedMap::new(),
            cursor: None,
            visited: Vec::new(),
            notes: Notes::default(),
        }
    }

    pub(super) const fn stop(&self) -> Option<Stop> {
        self.stop
    }

    /// Records a roll, with the outcome and net result of each bet that it decided.
    pub(super) fn rolled(
        &mut self,
        call: Call,
        decided: impl Iterator<Item = (Bet, Outcome, i128)>,
    ) {
        let mut total = 0;
        let before = (call == Call::SevenOut).then(|| self.streaks.clone());
        for (bet, outcome, net) in decided {
            total += net;
            let is_hit = outcome == Outcome::Win && matches!(bet, Bet::Place(_) | Bet::Buy(_));
            self.counts.hits += u64::from(is_hit);
            if let Some(&part) = self.owners.get(&origin(bet))
                && let Some(progression) = self.progression(part)
                && outcome != Outcome::Push
            {
                self.streaks[part] = progression.streak_after(self.streaks[part], outcome);
            }
        }
        // Otherwise a pressed bet that was taken down would return pressed for the next shooter.
        for (part, before) in before.into_iter().flatten().enumerate() {
            let on = self.progression(part).map(|progression| progression.on);
            if on == Some(Outcome::Win) && self.streaks[part] == before {
                self.streaks[part] = 0;
            }
        }
        self.counts.rolls += 1;
        self.counts.points += u64::from(call == Call::PointMade);
        self.settle(total, call == Call::SevenOut);
    }

    fn progression(&self, part: usize) -> Option<&'a Progression> {
        let Wager::Flat(flat) = &self.strategy.parts[part].what else { return None };
        flat.progression.as_ref()
    }

    /// Adds `net` to the results, and prepares for the next roll.
    pub(super) fn settle(&mut self, net: i128, is_new_hand: bool) {
        self.hand_net += net;
        self.session_net += net;
        if is_new_hand {
            (self.counts, self.hand_net) = (Counts::default(), 0);
        }
        self.stop = self.stop.or_else(|| self.strategy.stop_at(self.session_net));
        self.cursor = None;
        self.visited.clear();
    }

    /// Visits all parts again before this roll.
    pub(super) fn restart(&mut self) {
        self.cursor = self.cursor.map(|_| 0);
        self.visited.clear();
    }

    /// Returns the next order before this roll and the index of its part, if it has one. `stakes`
    /// returns the amounts that can be added to a bet.
    pub(super) fn next(
        &mut self,
        point: Option<Number>,
        up: &[(Bet, Chips)],
        mut stakes: impl FnMut(Bet) -> Option<Stakes>,
    ) -> Option<(Option<usize>, Order)> {
        if self.stop.is_some() {
            return self.take_down(Group::Everything, up).map(|order| (None, order));
        }
        if self.cursor.is_none() {
            let staked: i128 = up.iter().map(|(_, stake)| i128::from(stake.0)).sum();
            self.counts.ahead = self.hand_net - staked;
        }
        let parts = &self.strategy.parts;
        for cursor in self.cursor.unwrap_or(0)..2 * parts.len() {
            let (index, is_odds_pass) = (cursor % parts.len(), cursor >= parts.len());
            let part = &parts[index];
            let order = match &part.what {
                Wager::Flat(flat) if !is_odds_pass && self.visited.is_empty() => {
                    self.visited.push(flat.bet);
                    self.flat(index, flat, point, up, &mut stakes)
                }
                Wager::Down(group) if !is_odds_pass && part.applies(point, &self.counts) => {
                    self.take_down(*group, up)
                }
                Wager::Odds { .. } if is_odds_pass && part.applies(point, &self.counts) => {
                    self.odds(index, point, up, &mut stakes)
                }
                Wager::Flat(_) | Wager::Down(_) | Wager::Odds { .. } => None,
            };
            if let Some(order) = order {
                self.cursor = Some(cursor);
                return Some((Some(index), order));
            }
            self.visited.clear();
        }
        self.cursor = Some(2 * parts.len());
        None
    }

    /// Records that the table accepted an order of `part`.
    pub(super) fn accepted(&mut self, part: Option<usize>, order: Order) {
        let Some(part) = part else { return };
        self.notes.mark_used(part);
        if matches!(self.strategy.parts[part].what, Wager::Flat(_)) {
            self.owners.insert(order.bet(), part);
        }
    }

    fn flat(
        &mut self,
        index: usize,
        flat: &Flat,
        point: Option<Number>,
        up: &[(Bet, Chips)],
        stakes: &mut impl FnMut(Bet) -> Option<Stakes>,
    ) -> Option<Order> {
        let bet = flat.bet;
        let applies = self.strategy.parts[index].applies(point, &self.counts);
        let standing = up.iter().find(|(up, _)| *up == bet).map(|(_, stake)| *stake);
        let is_skipped = applies && flat.is_skipped(point, up);
        let has_work = match standing {
            None => applies && !is_skipped && flat.has_room(up),
            // A bet is pressed as it is paid, even if that roll ended the part's phase.
            Some(_) => {
                is_skipped
                    || applies && flat.resizes
                    || flat.progression.is_some() && self.owners.get(&bet) == Some(&index)
            }
        };
        if !has_work || self.is_overridden(index, bet, point) {
            return None;
        }
        let standing = standing.unwrap_or(Chips::ZERO);
        let wanted = if is_skipped { Chips::ZERO } else { flat.stake(self.streaks[index]) };
        if wanted <= standing {
            let amount = Chips(standing.0 - wanted.0);
            if amount == Chips::ZERO {
                self.accepted(Some(index), Order::Bet { bet, amount });
                return None;
            }
            return Some(Order::TakeDown { bet, amount });
        }
        let mut amount = Chips(wanted.0 - standing.0);
        // A progression stops at the table's limit. A first stake above it is an error.
        if wanted > flat.amount {
            let room = match stakes(bet) {
                Some(stakes) => stakes.maximum,
                None if standing > Chips::ZERO => Chips::ZERO,
                None => return None,
            };
            if room < amount {
                let allowed = Chips(standing.0 + room.0);
                self.notes.note(index, Note::Capped { bet, on: None, wanted, allowed });
                amount = room;
            }
        }
        (amount > Chips::ZERO).then_some(Order::Bet { bet, amount })
    }

    fn odds(
        &mut self,
        index: usize,
        point: Option<Number>,
        up: &[(Bet, Chips)],
        stakes: &mut impl FnMut(Bet) -> Option<Stakes>,
    ) -> Option<Order> {
        let Wager::Odds { among, size } = &self.strategy.parts[index].what else { return None };
        for (bet, flat) in super::without_odds(among, up) {
            if self.visited.contains(&bet) || self.is_overridden(index, bet, point) {
                continue;
            }
            self.visited.push(bet);
            let note = |note| self.notes.note(index, note);
            if let Some(amount) = stakes(bet).and_then(|it| size.stake(bet, flat, point, it, note))
            {
                return Some(Order::Bet { bet, amount });
            }
        }
        None
    }

    fn take_down(&mut self, group: Group, up: &[(Bet, Chips)]) -> Option<Order> {
        let is_next = |bet: &Bet| group.removes(*bet) && !self.visited.contains(bet);
        let &(bet, amount) = up.iter().find(|(bet, _)| is_next(bet))?;
        self.visited.push(bet);
        Some(Order::TakeDown { bet, amount })
    }

    /// Returns whether another part decides about `bet` now: a take-down, or the last one that
    /// presses or regresses it.
    fn is_overridden(&mut self, index: usize, bet: Bet, point: Option<Number>) -> bool {
        for (other, part) in self.strategy.parts.iter().enumerate().rev() {
            if matches!(part.what, Wager::Down(group) if group.contains(bet))
                && part.applies(point, &self.counts)
            {
                self.notes.mark_used(other);
                return true;
            }
        }
        let last = self.strategy.parts.iter().rposition(|part| {
            matches!(&part.what, Wager::Flat(flat) if flat.resizes && flat.bet == bet)
                && part.applies(point, &self.counts)
        });
        last.is_some_and(|last| last != index)
    }
}
