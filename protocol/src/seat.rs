//! One player's view of a table: their chips and bets, the bets available to them, and the time
//! left to bet. It is derived from the table, the account and the block time.

use alloc::vec::Vec;

use crate::chain::Rejection;
use crate::craps::{Bet, BetChoice, Chips, Moment, Number, Phase, Player, Round, Table};
use crate::identity::PeerId;
use crate::ledger::Account;
use crate::time::BlockTime;

/// One player's view of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PlayerView {
    /// The round of the next roll, or of the roll in progress.
    pub round: Round,
    /// Whether a roll is in progress; if so, bets cannot be made or taken down.
    pub rolling: bool,
    /// The point; `None` if the puck is off.
    pub point: Option<Number>,
    /// The shooter.
    pub shooter: Option<PeerId>,
    /// Whether the player has a seat, and has not left it.
    pub seated: bool,
    /// Milliseconds left in the betting window. `None` if a roll is in progress, no bet is up, or
    /// there is no player to wait for.
    pub betting_left_ms: Option<u64>,
    /// Milliseconds until the house rolls in the shooter's place; `None` if a roll is in progress
    /// or no bet is up.
    pub house_throws_in_ms: Option<u64>,
    /// The reason the player cannot roll; `None` if they can. A roll requested early is deferred
    /// until the betting window closes.
    pub cannot_roll: Option<Rejection>,
    /// The player's balance, excluding chips on tables.
    pub balance: Chips,
    /// The player's stakes on this table.
    pub on_table: Chips,
    /// The player's bets.
    pub bets: Vec<BetUp>,
    /// The bets that the player can make now, or could make if seated. Empty while a roll is in
    /// progress.
    pub choices: Vec<BetChoice>,
    /// The table's other bets, grouped by the reason they are unavailable.
    pub closed: Vec<ClosedBets>,
}

/// A bet that is up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BetUp {
    /// The bet.
    pub bet: Bet,
    /// The stake.
    pub stake: Chips,
    /// Whether the next roll can decide it.
    pub working: bool,
}

/// Bets that are currently unavailable for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClosedBets {
    /// The reason.
    pub why: Rejection,
    /// The bets.
    pub bets: Vec<Bet>,
}

impl PlayerView {
    /// Builds the view of `table` for `player` with `account`, assuming the next block is at `at`.
    pub fn of(table: &Table, player: PeerId, account: Account, at: Moment) -> Self {
        let (own, now) = (Player(player.0), at.time);
        let bets = table.bets().filter(|(owner, ..)| *owner == own).map(|(_, bet, stake)| {
            let working = table.is_working(own, bet).unwrap_or(true);
            BetUp { bet, stake, working }
        });
        let bets: Vec<BetUp> = bets.collect();
        let mut view = Self {
            round: table.round(),
            rolling: matches!(table.phase(), Phase::Rolling { .. }),
            point: table.point(),
            shooter: table.shooter().map(|shooter| PeerId(shooter.0)),
            seated: table.seats().iter().any(|seat| seat.player == own && !seat.leaving),
            betting_left_ms: table.betting_until().map(|until| left(until.time, now)),
            house_throws_in_ms: table.deadline().map(|until| left(until, now)),
            cannot_roll: table
                .roll_refusal(Some(own), at)
                .map(Rejection::Table)
                .filter(|why| !why.is_early()),
            balance: account.balance,
            on_table: Chips(bets.iter().map(|bet| bet.stake.0).sum()),
            bets,
            choices: Vec::new(),
            closed: Vec::new(),
        };
        for (bet, choice) in table.choices(own, account.balance) {
            match choice.map_err(Rejection::Table) {
                Ok(choice) => match account.covers(choice.minimum_price) {
                    Ok(()) => view.choices.push(choice),
                    Err(too_few) => view.close(bet, too_few.into()),
                },
                Err(why) => view.close(bet, why),
            }
        }
        view
    }

    fn close(&mut self, bet: Bet, why: Rejection) {
        match self.closed.iter_mut().find(|closed| closed.why == why) {
            Some(closed) => closed.bets.push(bet),
            None => self.closed.push(ClosedBets { why, bets: [bet].into() }),
        }
    }
}

/// Milliseconds from `now` until `until`; 0 if that has passed.
const fn left(until: BlockTime, now: BlockTime) -> u64 {
    until.as_millis().saturating_sub(now.as_millis())
}

#[cfg(test)]
mod tests {
    use std::string::ToString;

    use super::*;
    use crate::block::Height;
    use crate::craps::{RollTicket, Rules};

    const ANNA: PeerId = PeerId([1; 32]);
    const BERT: PeerId = PeerId([2; 32]);

    fn at(height: u64, seconds: u64) -> Moment {
        Moment { height: Height(height), time: BlockTime(seconds * 1000) }
    }

    fn table() -> Table {
        let owner = Player([9; 32]);
        let mut table = Table::open(Rules::default(), owner, Chips(10_000), at(1, 0)).unwrap();
        table.sit(Player(ANNA.0)).unwrap();
        table.sit(Player(BERT.0)).unwrap();
        table
    }

    fn bet(table: &mut Table, player: PeerId, bet: Bet, amount: u64, at: Moment) {
        table.bet(Player(player.0), table.round(), bet, Chips(amount), at).unwrap();
    }

    fn view(table: &Table, player: PeerId, balance: u64, at: Moment) -> PlayerView {
        PlayerView::of(table, player, Account::holding(Chips(balance)), at)
    }

    #[test]
    fn the_time_to_bet_is_counted_from_the_first_bet_in_agreed_time() {
        let mut table = table();
        let empty = view(&table, ANNA, 100, at(2, 5));
        assert_eq!((empty.betting_left_ms, empty.house_throws_in_ms), (None, None));
        assert!(empty.cannot_roll.unwrap().to_string().contains("line bet"));
        bet(&mut table, BERT, Bet::Pass, 10, at(2, 100));
        bet(&mut table, ANNA, Bet::Pass, 10, at(3, 101));
        let open = view(&table, ANNA, 90, at(4, 108));
        assert_eq!(open.betting_left_ms, Some(12_000));
        assert_eq!(open.house_throws_in_ms, Some(52_000));
        assert_eq!(open.cannot_roll, None, "an early throw waits");
        let over = view(&table, ANNA, 90, at(5, 130));
        assert_eq!((over.betting_left_ms, over.house_throws_in_ms), (Some(0), Some(30_000)));
        table.ready(Player(BERT.0), table.round()).unwrap();
        assert_eq!(view(&table, ANNA, 90, at(4, 108)).betting_left_ms, None);
        assert!(view(&table, BERT, 90, at(4, 108)).cannot_roll.is_some(), "Anna has the dice");
    }

    #[test]
    fn chips_bets_and_reasons_are_those_of_the_player() {
        let mut table = table();
        bet(&mut table, ANNA, Bet::Pass, 10, at(1, 1));
        bet(&mut table, ANNA, Bet::AnySeven, 2, at(1, 1));
        let anna = view(&table, ANNA, 5, at(2, 2));
        assert_eq!((anna.balance, anna.on_table, anna.bets.len()), (Chips(5), Chips(12), 2));
        let reason = |view: &PlayerView, bet: Bet| {
            let closed = view.closed.iter().find(|closed| closed.bets.contains(&bet));
            closed.map(|closed| closed.why.to_string())
        };
        let six = Bet::Place(Number::Six);
        let too_few = "this needs 6 chips, but the account has 5";
        assert_eq!(reason(&anna, six).as_deref(), Some(too_few));
        assert!(reason(&anna, Bet::Come).unwrap().starts_with("the puck is off"));
        let pass = anna.choices.iter().find(|choice| choice.bet == Bet::Pass).unwrap();
        assert_eq!((pass.minimum, pass.maximum), (Chips(1), Chips(5)));
        let bert = view(&table, BERT, 100, at(2, 2));
        assert_eq!((bert.on_table, bert.bets.len(), bert.seated), (Chips(0), 0, true));
        assert_eq!(reason(&bert, six), None);
    }

    #[test]
    fn nothing_can_be_bet_while_the_dice_are_in_the_air() {
        let mut table = table();
        bet(&mut table, ANNA, Bet::Pass, 10, at(1, 1));
        table.roll(Some(Player(ANNA.0)), table.round(), at(2, 2), RollTicket::default()).unwrap();
        let rolling = view(&table, ANNA, 90, at(2, 2));
        assert!(rolling.rolling && rolling.choices.is_empty());
        assert_eq!(rolling.closed.len(), 1, "one reason for all");
        assert_eq!((rolling.betting_left_ms, rolling.house_throws_in_ms), (None, None));
    }
}
