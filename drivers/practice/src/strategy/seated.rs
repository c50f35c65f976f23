//! A strategy played at a real table, from a player's successive views of it.

use bitcraps_api::PlayerView;
use bitcraps_protocol::craps::Chips;

use super::bettor::Bettor;
use super::{Order, Stop, Strategy, layout, stakes_in};

/// One session of a strategy at a table.
#[derive(Clone, Debug)]
pub struct Seated<'a> {
    strategy: &'a Strategy,
    bettor: Bettor<'a>,
    /// The round of the latest view.
    round: u64,
    /// The player's balance and stakes in the latest view.
    worth: i128,
    /// The first bet before this roll that was over the budget.
    unaffordable: Option<Order>,
}

impl<'a> Seated<'a> {
    /// Starts a session. The counts of the current hand start from `view`.
    pub fn new(strategy: &'a Strategy, view: &PlayerView) -> Self {
        let bettor = Bettor::new(strategy);
        Self { strategy, bettor, round: view.round, worth: worth(view), unaffordable: None }
    }

    /// Records the roll since the previous view, if any. Call it with every view.
    ///
    /// If rolls were missed, the change in the player's chips counts toward the stop-loss and the
    /// win goal, the counts of the hand restart, and progressions stay where they are.
    pub fn observe(&mut self, view: &PlayerView) {
        if view.round < self.round {
            return;
        }
        match &view.last_roll {
            _ if view.round == self.round => {}
            Some(roll) if roll.round.0 == self.round && view.round == self.round + 1 => {
                let decided = roll.bets.iter().map(|it| (it.bet, it.result, it.net.into()));
                self.bettor.rolled(roll.call, decided);
            }
            Some(_) | None => self.bettor.settle(worth(view) - self.worth, true),
        }
        self.unaffordable = self.unaffordable.filter(|_| view.round == self.round);
        (self.round, self.worth) = (view.round, worth(view));
    }

    /// Returns the next order before this roll, leaving out bets that the table does not take now.
    ///
    /// Call it while betting is open, with a view that shows the result of the previous order. A
    /// bet of more than `budget` means that the player cannot afford the rest of the strategy. If
    /// the strategy has state, any other order is returned only once per roll.
    pub fn order(&mut self, view: &PlayerView, budget: Chips) -> Option<Order> {
        if self.strategy.is_stateless() {
            return self.strategy.next(view).map(|(bet, amount)| Order::Bet { bet, amount });
        }
        let (point, up) = layout(view);
        while let Some((part, order)) = self.bettor.next(point, &up, |bet| stakes_in(view, bet)) {
            if let Order::Bet { bet, amount } = order {
                if !stakes_in(view, bet).is_some_and(|stakes| stakes.take(amount)) {
                    continue;
                }
                if amount > budget {
                    // Later lines may still take bets down.
                    self.unaffordable.get_or_insert(order);
                    continue;
                }
            }
            self.bettor.accepted(part, order);
            return Some(order);
        }
        self.unaffordable.filter(|it| matches!(it, Order::Bet { amount, .. } if *amount > budget))
    }

    /// Makes [`Self::order`] reconsider this roll, after the table refused a bet.
    pub fn retry(&mut self) {
        self.bettor.restart();
    }

    /// Returns the limit that ended the session, if any. Line and come bets may still be up.
    pub const fn stop(&self) -> Option<Stop> {
        self.bettor.stop()
    }
}

fn worth(view: &PlayerView) -> i128 {
    i128::from(view.balance) + i128::from(view.on_table)
}
