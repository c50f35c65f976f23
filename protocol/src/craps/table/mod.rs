//! One table: its seats, puck, layout and bank. `seats` decides who may throw and when, `bets`
//! validates bets and take-downs, and `choice` lists the available bets. `hosting`,
//! `presence` and `upkeep` add rules 3, and `encoding` restores derived fields. This file handles
//! the bank and the settlement of a roll.

mod bets;
mod choice;
mod encoding;
mod hosting;
mod presence;
mod seats;
#[cfg(test)]
mod tests;
mod upkeep;

use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::layout::Layout;
use super::reserve::Exposure;
use super::settle::{self, Settlement};
use super::terms::{Opens, Terms, Wager};
use super::{Bet, Chips, Dice, Moment, Number, Player, Round, Rules, TableError};
use crate::block::View;
use crate::collections::SortedMap;
use crate::time::BlockTime;
use crate::wire::encode;

pub use choice::BetChoice;
use encoding::EncodedTable;
use hosting::Hand;
pub(crate) use upkeep::Timeouts;
pub use upkeep::{TableEvent, Unseated};

/// A craps table. Every call either succeeds entirely or is refused without effect.
///
/// The caller moves the chips: it debits the price of a bet for [`Table::bet`], and credits
/// players with the amounts that calls return. [`Table::held`] counts all chips in between.
///
/// # Examples
///
/// A pass line bet wins on a come-out 7:
///
/// ```
/// use bitcraps_protocol::block::Height;
/// use bitcraps_protocol::craps::{Bet, Chips, Dice, Moment, Player, RollTicket, Rules, Table};
/// use bitcraps_protocol::time::BlockTime;
///
/// let owner = Player([1; 32]);
/// let shooter = Player([2; 32]);
/// let at = Moment { height: Height(1), time: BlockTime(0) };
/// let mut table = Table::open(Rules::default(), owner, Chips(1_000), at)?;
///
/// table.sit(shooter)?;
/// table.bet(shooter, table.round(), Bet::Pass, Chips(10), at)?;
/// table.roll(Some(shooter), table.round(), at, RollTicket::default())?;
/// let settlement = table.settle(Dice::new(3, 4).ok_or("invalid dice")?, at);
/// assert_eq!(settlement.payouts[&shooter], Chips(20)); // The stake and the winnings.
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "EncodedTable")]
pub struct Table {
    rules: Rules,
    owner: Player,
    bank: Chips,
    round: Round,
    phase: Phase,
    point: Option<Number>,
    hand: Hand,
    seats: Vec<Seat>,
    shooter: Option<Player>,
    /// When the shooter's time started.
    turn: BlockTime,
    /// Whether the house threw the roll in progress.
    house_throws: bool,
    layout: Layout,
    history: VecDeque<Dice>,
    /// Deposits to the bank, deferred while a roll is in progress.
    queued: Chips,
    /// Withdrawals by the owner, deferred while a roll is in progress.
    asked: Chips,
    /// The bank's exposure to `layout`; updated with every change to it or to the point.
    #[serde(skip)]
    exposure: Exposure,
    /// The encoding of `rules`, which never change.
    #[serde(skip)]
    encoded_rules: Arc<[u8]>,
}

/// The stage of the hand, which decides which side bets may be made.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum HandStage {
    /// Nothing has been thrown.
    New,
    /// A 7 has just been thrown on the come-out.
    AfterSeven,
    /// Anything else has been thrown.
    Underway,
}

/// Whether the table is accepting bets or a roll is in progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Bets can be made and taken down.
    Betting {
        /// The last settlement, or the first bet on an empty layout.
        opened: Moment,
    },
    /// Everything is frozen until the dice are known.
    Rolling {
        /// The coin that will decide them.
        ticket: RollTicket,
    },
}

/// Identifies the coin that decides a roll.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollTicket {
    /// The coin's view.
    pub view: View,
    /// The version of the dice key that produces the coin.
    pub key_version: u32,
}

/// A player's seat at the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    /// The player.
    pub player: Player,
    /// Whether they agree to a roll before the betting window ends.
    pub ready: bool,
    /// Whether they have left but still have contract bets up.
    pub leaving: bool,
}

impl Table {
    /// The number of recent rolls that a table stores.
    pub const HISTORY: usize = 32;

    /// Opens a table on the come-out of round 1. The caller debits `bank` from the owner.
    pub fn open(rules: Rules, owner: Player, bank: Chips, at: Moment) -> Result<Self, TableError> {
        rules.validate()?;
        if bank == Chips::ZERO {
            return Err(TableError::EmptyBank);
        }
        Ok(Self {
            exposure: Exposure::of(core::iter::empty(), &rules, None),
            encoded_rules: encode(&rules).into(),
            rules,
            owner,
            bank,
            round: Round(1),
            phase: Phase::Betting { opened: at },
            point: None,
            hand: Hand { stage: HandStage::New, hosting: None, faulty_dealers: Vec::new() },
            seats: Vec::new(),
            shooter: None,
            turn: at.time,
            house_throws: false,
            layout: Layout::default(),
            history: VecDeque::new(),
            queued: Chips::ZERO,
            asked: Chips::ZERO,
        })
    }

    /// Closes the table and returns the bank to its owner. The caller drops the table.
    pub fn close(&mut self, by: Player) -> Result<Chips, TableError> {
        if by != self.owner {
            return Err(TableError::NotTheOwner);
        }
        self.opened()?;
        if !self.layout.is_empty() {
            return Err(TableError::BetsUp);
        }
        Ok(core::mem::take(&mut self.bank))
    }

    /// Adds `amount`, which the caller debits, to the bank. While a roll is in progress, the
    /// deposit is deferred to the next round.
    pub fn fund(&mut self, amount: Chips) -> Result<(), TableError> {
        if amount == Chips::ZERO {
            return Err(TableError::NoChips);
        }
        self.expect_not_closing()?;
        self.held().checked_add(amount).ok_or(TableError::TooManyChips)?;
        let into = match self.phase {
            Phase::Betting { .. } => &mut self.bank,
            Phase::Rolling { .. } => &mut self.queued,
        };
        into.0 += amount.0;
        Ok(())
    }

    /// Withdraws unreserved chips from the bank and returns them. While a roll is in progress it
    /// returns zero, and the settlement pays out as much of the amount as is then unreserved. At
    /// least one chip stays in the bank.
    pub fn draw(&mut self, by: Player, amount: Chips) -> Result<Chips, TableError> {
        if by != self.owner {
            return Err(TableError::NotTheOwner);
        }
        if amount == Chips::ZERO {
            return Err(TableError::NoChips);
        }
        match self.phase {
            Phase::Betting { .. } => {
                let free = self.drawable();
                if amount > free {
                    return Err(TableError::Reserved { free });
                }
                self.bank.0 -= amount.0;
                Ok(amount)
            }
            Phase::Rolling { .. } => {
                self.asked = self.asked.checked_add(amount).ok_or(TableError::TooManyChips)?;
                Ok(Chips::ZERO)
            }
        }
    }

    /// Records the dealers whose faulty dice key has frozen the roll in progress.
    pub(crate) fn blame_dealers(&mut self, dealers: impl Iterator<Item = Player>) {
        const MAX_NAMED: usize = 128;
        self.hand.faulty_dealers.extend(dealers);
        self.hand.faulty_dealers.truncate(MAX_NAMED);
    }

    /// Binds the roll in progress to another coin. Bets and shooter stay as they are.
    pub(crate) const fn redraw(&mut self, ticket: RollTicket) {
        self.phase = Phase::Rolling { ticket };
    }

    /// Throws and settles these dice, without any check of whether a roll is allowed.
    pub(super) fn throw(&mut self, dice: Dice) -> Settlement {
        self.phase = Phase::Rolling { ticket: RollTicket::default() };
        self.settle(dice, Moment::default())
    }

    /// Settles the roll in progress and opens betting for the next round. The caller credits the
    /// payouts.
    ///
    /// # Panics
    ///
    /// If no roll is in progress.
    pub fn settle(&mut self, dice: Dice, at: Moment) -> Settlement {
        assert!(matches!(self.phase, Phase::Rolling { .. }), "no roll is in progress");
        let held = self.held();
        let (layout, exposure) = (&mut self.layout, &mut self.exposure);
        let settled = settle::settle(layout, exposure, &self.rules, self.point, self.bank, dice);
        let (round, point_before) = (self.round, self.point);
        let seven_out = point_before.is_some() && dice.total() == 7;
        self.bank = settled.bank;
        self.point = settled.point;
        self.hand.stage = match dice.total() {
            7 if seven_out => HandStage::New,
            7 => HandStage::AfterSeven,
            _ => HandStage::Underway,
        };
        if seven_out || self.house_throws {
            self.shooter = self.shooter.and_then(|shooter| self.player_after(shooter));
        }
        let left = self.free_left_seats();
        self.open_next_round(dice, at);

        let drawn = self.settle_bank_requests();
        let mut payouts: SortedMap<Player, Chips> = SortedMap::new();
        let mut paid = 0;
        let mut pay = |player, credited: u64| {
            if credited > 0 {
                let sum = payouts.entry(player).or_default();
                *sum = sum.checked_add(Chips(credited)).expect("a table's chips fit");
                paid += u128::from(credited);
            }
        };
        for own in settled.resolved.chunk_by(|one, next| one.player == next.player) {
            pay(own[0].player, own.iter().map(|one| one.credited.0).sum());
        }
        pay(self.owner, drawn.0);
        assert_eq!(u128::from(held.0), u128::from(self.held().0) + paid, "chips are conserved");
        Settlement {
            round,
            dice,
            payouts,
            drawn,
            resolved: settled.resolved,
            moved: settled.moved,
            point_before,
            point_after: self.point,
            seven_out,
            left,
            shooter: self.shooter,
        }
    }
}

/// Queries.
impl Table {
    /// The house rules.
    pub const fn rules(&self) -> &Rules {
        &self.rules
    }

    /// The player who opened the table and owns its bank.
    pub const fn owner(&self) -> Player {
        self.owner
    }

    /// The bank's balance, including its reserve.
    pub const fn bank(&self) -> Chips {
        self.bank
    }

    /// The bank's balance plus deposits deferred during a roll.
    pub const fn funds(&self) -> Chips {
        Chips(self.bank.0 + self.queued.0)
    }

    /// The seats, in the order in which the dice are passed.
    pub fn seats(&self) -> &[Seat] {
        &self.seats
    }

    /// The shooter; `None` if no player is seated.
    pub const fn shooter(&self) -> Option<Player> {
        self.shooter
    }

    /// The point; `None` if the puck is off.
    pub const fn point(&self) -> Option<Number> {
        self.point
    }

    /// Whether the table is accepting bets or a roll is in progress.
    pub const fn phase(&self) -> Phase {
        self.phase
    }

    /// If the roll in progress is redrawn, the validators who froze it by dealing invalid shares of
    /// its dice key. Otherwise empty.
    pub fn faulty_dealers(&self) -> &[Player] {
        &self.hand.faulty_dealers
    }

    /// The round of the next roll, or of the roll in progress.
    pub const fn round(&self) -> Round {
        self.round
    }

    /// Every bet that is up, in canonical order (player, then bet).
    pub fn bets(&self) -> impl Iterator<Item = (Player, Bet, Chips)> {
        self.layout.bets().map(|(player, bet, wager)| (player, bet, wager.stake))
    }

    /// The number of bets that are up.
    pub(crate) const fn bet_count(&self) -> usize {
        self.layout.len()
    }

    /// Whether a bet is working on the next roll; `None` if the player has no such bet.
    pub fn is_working(&self, player: Player, bet: Bet) -> Option<bool> {
        let wager = self.layout.wager(player, bet)?;
        Some(self.terms(bet).works(&wager))
    }

    /// The dice of a round, if it is among the last [`Table::HISTORY`].
    pub(crate) fn dice_of(&self, round: Round) -> Option<Dice> {
        let age = usize::try_from(self.round.0.checked_sub(round.0)?).ok()?;
        self.history.get(self.history.len().checked_sub(age)?).copied()
    }

    /// The last [`Table::HISTORY`] rolls, oldest first.
    pub fn history(&self) -> impl Iterator<Item = Dice> {
        self.history.iter().copied()
    }

    /// All chips on the table: the bank, deferred deposits and every bet.
    pub fn held(&self) -> Chips {
        let bank = u128::from(self.bank.0) + u128::from(self.queued.0);
        let held = bank + self.layout.chips();
        Chips(u64::try_from(held).expect("no bet is accepted beyond what fits"))
    }

    /// Splits [`Table::held`] by owner, as if no bet had been made: each stake with its prepaid
    /// vig, and the bank.
    pub(crate) fn refunds(&self) -> impl Iterator<Item = (Player, Chips)> {
        let stakes =
            self.layout.bets().map(|(player, _, wager)| (player, saturated(wager.chips())));
        stakes.chain([(self.owner, self.funds())])
    }

    /// The chips reserved for the bets that are up; never more than the bank's balance.
    pub fn reserve(&self) -> Chips {
        Chips(u64::try_from(self.exposure.worst()).expect("no bet is accepted beyond the bank"))
    }

    /// The chips that the owner may withdraw: the bank less its reserve, but never the last chip.
    /// A hosted table also keeps the reserve for the odds that its players may still take, unless
    /// it is closing.
    pub fn drawable(&self) -> Chips {
        let takes_odds = self.is_hosted() && !self.is_closing();
        let kept = if takes_odds { self.reserve_with_full_odds() } else { self.reserve() };
        Chips(self.bank.0.saturating_sub(kept.0.max(1)))
    }

    /// The reserve with the maximum odds behind every flat bet.
    fn reserve_with_full_odds(&self) -> Chips {
        let mut exposure = self.exposure.clone();
        for (_, bet, wager) in self.layout.bets() {
            // Existing odds are within their cap.
            if bet.flat().is_some() {
                exposure.remove(&self.terms(bet), &wager);
            } else if let Some((odds, full)) = self.full_odds(bet, wager.stake) {
                exposure.add(&self.terms(odds), &full);
            }
        }
        saturated(exposure.worst())
    }

    /// The largest odds behind `stake` on `flat` now. A player without a seat may sit down again.
    fn full_odds(&self, flat: Bet, stake: Chips) -> Option<(Bet, Wager)> {
        let odds = flat.odds()?;
        let terms = self.terms(odds);
        let Opens::Behind { cap, .. } = terms.opens else { return None };
        let (cap, unit) = (cap.of(stake), u128::from(terms.unit()));
        Some((odds, Wager { stake: saturated(cap - cap % unit), ..Wager::default() }))
    }

    fn opened(&self) -> Result<Moment, TableError> {
        match self.phase {
            Phase::Betting { opened } => Ok(opened),
            Phase::Rolling { .. } => Err(TableError::Rolling),
        }
    }

    fn expect_round(&self, round: Round) -> Result<(), TableError> {
        self.opened()?;
        if round == self.round {
            Ok(())
        } else {
            Err(TableError::WrongRound { current: self.round })
        }
    }

    fn terms(&self, bet: Bet) -> Terms<'_> {
        Terms::of(bet, &self.rules, self.point)
    }

    /// Applies the deposits and withdrawals deferred during the roll; returns the chips withdrawn.
    fn settle_bank_requests(&mut self) -> Chips {
        self.bank.0 += core::mem::take(&mut self.queued).0;
        let asked = core::mem::take(&mut self.asked);
        if asked == Chips::ZERO {
            return Chips::ZERO;
        }
        let drawn = asked.min(self.drawable());
        self.bank.0 -= drawn.0;
        drawn
    }

    fn open_next_round(&mut self, dice: Dice, at: Moment) {
        if self.history.len() == Self::HISTORY {
            self.history.pop_front();
        }
        self.history.push_back(dice);
        self.round = self.round.next();
        self.phase = Phase::Betting { opened: at };
        self.turn = at.time;
        self.house_throws = false;
        self.hand.faulty_dealers.clear();
        for seat in &mut self.seats {
            seat.ready = false;
        }
    }
}

fn saturated(chips: u128) -> Chips {
    Chips(u64::try_from(chips).unwrap_or(u64::MAX))
}
