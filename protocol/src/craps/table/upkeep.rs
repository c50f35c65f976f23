//! The steps that a hosted table takes by itself: it unseats players, returns bets and closes
//! (`docs/craps.md`, "Upkeep"). No step costs a player expected value, and none is taken while the
//! dice are in the air.

use alloc::vec::Vec;

use super::super::terms::{Decided, Reserve, Side, Wager};
use super::super::{Bar, Bet, Chips, Dice, Moment, Player, Settlement};
use super::hosting::Ending;
use super::presence::{Presence, has_passed};
use super::{HandStage, Phase, Table};

/// In multiples of `shooter_ms`; a round can last two.
const ABANDONED_TURNS: u64 = 3;

/// The long timeouts of a hosted table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timeouts {
    /// The time for which pauses can hold a round with a bet that must play out.
    pause_ms: u64,
    /// The time without play after which a table closes, but at least [`ABANDONED_TURNS`].
    abandoned_ms: u64,
}

impl Timeouts {
    /// One hour and one day.
    pub(crate) const RULES: Self = Self { pause_ms: 3_600_000, abandoned_ms: 86_400_000 };
    /// For a simulation that scales timers down.
    pub(crate) const SCALED: Self = Self { pause_ms: 100, abandoned_ms: 4_000 };
}

/// A change at a hosted table that is not the direct result of a player's own action or of a roll.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TableEvent {
    /// A player was marked away.
    Away {
        /// The player.
        player: Player,
    },
    /// A player who was away has acted.
    Back {
        /// The player.
        player: Player,
    },
    /// A player lost the seat. It stays occupied while bets of theirs play out.
    Unseated {
        /// The player.
        player: Player,
        /// The reason.
        why: Unseated,
    },
    /// A bet was taken down and credited to its player.
    Returned {
        /// The player.
        player: Player,
        /// The bet.
        bet: Bet,
        /// Its stake, and any vig paid up front.
        chips: Chips,
    },
    /// A pause reached its time limit.
    Resumed,
    /// The last hand is over, and the table starts closing.
    LastHandOver,
    /// Nobody has played for a day, and the table starts closing.
    Abandoned,
    /// The table is gone, and its bank was credited to its owner.
    Closed {
        /// The owner.
        owner: Player,
        /// The bank.
        bank: Chips,
    },
}

/// The reason why a player lost the seat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unseated {
    /// The table is closing.
    Closing,
    /// The owner removed the player.
    Removed,
    /// The player was away for too long.
    Absent,
}

enum Step {
    Resume,
    LastHandOver,
    Abandon,
    Unseat(Player, Unseated),
    MarkAway(Player),
    Lapse(Player),
}

impl Table {
    /// Whether [`Table::upkeep`] would take a step.
    pub(crate) fn needs_upkeep(&self, at: Moment, timeouts: Timeouts) -> bool {
        self.next_step(at, timeouts).is_some()
    }

    /// Takes all steps that are due. The caller credits the chips in the events, and drops the
    /// table after [`TableEvent::Closed`].
    pub(crate) fn upkeep(&mut self, at: Moment, timeouts: Timeouts) -> Vec<TableEvent> {
        let mut events = self.take_steps(at, timeouts);
        // A player who has left can still take the last bet down.
        self.free_left_seats();
        events.extend(self.close_if_finished());
        events
    }

    /// Like [`Table::settle`] followed by [`Table::upkeep`]. The payouts do not depend on whether
    /// the table is hosted, and do not include the chips in the events.
    pub(crate) fn settle_with_upkeep(
        &mut self,
        dice: Dice,
        at: Moment,
        timeouts: Timeouts,
    ) -> (Settlement, Vec<TableEvent>) {
        if !self.is_hosted() {
            return (self.settle(dice, at), Vec::new());
        }
        self.count_roll();
        let mut settlement = self.settle(dice, at);
        let hosting = self.hosting_mut();
        (hosting.played, hosting.first_pause) = (at, hosting.paused.then_some(at));
        self.relieve_absent_shooter(at);
        let mut events = self.take_steps(at, timeouts);
        // A winner that stays up is a new bet, which a player without a seat cannot make.
        for winner in settlement.resolved.iter().filter(|resolved| resolved.stays) {
            let (player, bet) = (winner.player, winner.bet);
            if self.seat(player).is_err() && self.layout.wager(player, bet).is_some() {
                events.push(self.give_back(player, bet));
            }
        }
        settlement.left.extend(self.free_left_seats());
        settlement.shooter = self.shooter;
        events.extend(self.close_if_finished());
        (settlement, events)
    }

    /// Whether pauses have held a bet that must play out for as long as one round allows.
    pub(super) fn is_pause_used_up(&self, at: Moment, timeouts: Timeouts) -> bool {
        let first = self.hosting().and_then(|hosting| hosting.first_pause);
        first.is_some_and(|since| has_passed(timeouts.pause_ms, since, at))
            && self.layout.bets().any(|(_, bet, wager)| self.must_play_out(bet, &wager))
    }

    fn take_steps(&mut self, at: Moment, timeouts: Timeouts) -> Vec<TableEvent> {
        let mut events = Vec::new();
        while let Some(step) = self.next_step(at, timeouts) {
            self.take_step(step, at, &mut events);
        }
        events
    }

    /// The first step that is due. Each step removes its own cause, so that few follow each other.
    fn next_step(&self, at: Moment, timeouts: Timeouts) -> Option<Step> {
        let hosting = self.hosting()?;
        if matches!(self.phase, Phase::Rolling { .. }) {
            return None;
        }
        let first = |is_due: &dyn Fn(Player, &Presence) -> bool| {
            hosting
                .players
                .iter()
                .find(|(who, presence)| is_due(**who, presence))
                .map(|(who, _)| *who)
        };
        if hosting.ending == Ending::Closing {
            return first(&|_, _| true).map(|player| Step::Unseat(player, Unseated::Closing));
        }
        let abandoned_ms = timeouts.abandoned_ms.max(ABANDONED_TURNS * self.rules.shooter_ms);
        if has_passed(abandoned_ms, hosting.played, at) {
            return Some(Step::Abandon);
        }
        let is_deserted = || {
            !hosting.paused
                && first(&|_, presence| !presence.away).is_none()
                && self.deadline().is_none()
        };
        if self.is_last_hand() && (self.hand.stage == HandStage::New || is_deserted()) {
            return Some(Step::LastHandOver);
        }
        if let Some(player) = first(&|player, _| self.is_removed(player)) {
            return Some(Step::Unseat(player, Unseated::Removed));
        }
        // The players' timers do not count during a pause. They restart when it ends.
        if hosting.paused {
            return self.is_pause_used_up(at, timeouts).then_some(Step::Resume);
        }
        if let Some(player) = first(&|_, presence| presence.goes_away(&self.rules, at)) {
            return Some(Step::MarkAway(player));
        }
        if let Some(player) = first(&|_, presence| presence.loses_seat(&self.rules, at)) {
            return Some(Step::Unseat(player, Unseated::Absent));
        }
        first(&|_, presence| presence.lapses(&self.rules, at)).map(Step::Lapse)
    }

    fn take_step(&mut self, step: Step, at: Moment, events: &mut Vec<TableEvent>) {
        match step {
            Step::Resume => {
                self.resume(at);
                events.push(TableEvent::Resumed);
            }
            Step::LastHandOver => {
                self.begin_closing();
                events.push(TableEvent::LastHandOver);
            }
            Step::Abandon => {
                self.begin_closing();
                events.push(TableEvent::Abandoned);
            }
            Step::Unseat(player, why) => {
                events.push(TableEvent::Unseated { player, why });
                self.release(player, |_| true, events);
                self.hosting_mut().players.remove(&player);
                self.vacate(player, at);
            }
            Step::MarkAway(player) => {
                self.hosting_mut()
                    .players
                    .entry(player)
                    .and_modify(|presence| presence.away = true);
                self.relieve_absent_shooter(at);
                events.push(TableEvent::Away { player });
            }
            Step::Lapse(player) => {
                self.release(player, |wager| wager.called == Some(false), events);
                self.hosting_mut().players.entry(player).and_modify(|presence| presence.off = None);
            }
        }
    }

    /// Returns the selected bets of a player, except those that must play out, which are called on.
    fn release(
        &mut self,
        player: Player,
        select: fn(&Wager) -> bool,
        events: &mut Vec<TableEvent>,
    ) {
        let bets: Vec<_> = self.layout.bets_of(player).filter(|(_, wager)| select(wager)).collect();
        for (bet, wager) in bets {
            if !self.must_play_out(bet, &wager) {
                events.push(self.give_back(player, bet));
            } else if self.expect_callable(bet).is_ok() {
                self.put_bet(player, bet, Wager { called: Some(true), ..wager });
            }
        }
    }

    /// Whether a bet is a contract, or could be worth more to its player than its chips.
    fn must_play_out(&self, bet: Bet, wager: &Wager) -> bool {
        let terms = self.terms(bet);
        terms.is_contract(wager)
            || match (terms.decided, terms.reserve) {
                (Decided::ByHistory(_), _) => self.rules.allow_player_edge,
                (Decided::ByRoll { .. }, Reserve::Undecided(side)) => {
                    side == Side::Dark && self.rules.bar == Bar::None
                }
                // This includes don't bets behind a number, but no odds, which are fair.
                (
                    Decided::ByRoll { .. },
                    Reserve::Number(..) | Reserve::NextRoll | Reserve::InFull,
                ) => terms.favours_player(),
            }
    }

    fn give_back(&mut self, player: Player, bet: Bet) -> TableEvent {
        TableEvent::Returned { player, bet, chips: self.remove_bet(player, bet, Chips::ZERO) }
    }

    fn close_if_finished(&mut self) -> Option<TableEvent> {
        if !self.is_closing() {
            return None;
        }
        let owner = self.owner;
        // It is refused while a roll is in progress or bets still play out.
        let bank = self.close(owner).ok()?;
        Some(TableEvent::Closed { owner, bank })
    }
}
