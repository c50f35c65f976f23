//! The steps that a hosted table takes by itself (`protocol/docs/craps.md`, "Upkeep" and "Bets that
//! play out"). The numbers in comments are those of the steps there.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{
    Bar, Bet, Dice, Moment, Player, Settlement, TableEvent, Unseated, VigWhen,
};

use super::catalogue::{Kind, Side};
use super::hosting::{AWAY_ROLLS, Ending, Timer, has_come};
use super::house::favours_player;
use super::table::{Hand, Table, chips};

const DAY_MS: u64 = 86_400_000;
const SHORT_DAY_MS: u64 = 4_000;
const MINUTE_MS: u64 = 60_000;

/// The result of settling a roll.
#[derive(Clone, Debug)]
pub(crate) struct Settled {
    pub(crate) settlement: Settlement,
    /// The effects of the upkeep after it.
    pub(crate) events: Vec<TableEvent>,
    pub(crate) winnings: Winnings,
}

/// The net results of a roll, for a game's standings (`protocol/docs/games.md`, T1 to T3).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Winnings {
    /// The sum of each player with a decided bet, even if it is zero.
    pub(crate) players: SortedMap<Player, i128>,
    pub(crate) bank: i128,
}

#[derive(Clone, Copy)]
enum Step {
    Unseat(Player, Unseated),
    Abandon,
    EndLastHand,
    Resume,
    MarkAway(Player),
    ReleaseOff(Player),
}

impl Table {
    /// Follows an accepted action of `player`. The caller credits the chips in the events, and
    /// deletes the table after [`TableEvent::Closed`].
    pub(crate) fn after_action(&mut self, player: Player, at: Moment) -> Vec<TableEvent> {
        if !self.is_hosted() {
            return Vec::new();
        }
        let back = self.attend(player, at);
        self.skip_absent_shooter(at);
        back.into_iter().chain(self.upkeep(at)).collect()
    }

    /// Settles the roll in the air, and opens the next round.
    pub(crate) fn settle(&mut self, dice: Dice, at: Moment) -> Settled {
        if self.is_hosted() {
            self.count_roll();
        }
        let before = self.bank + self.added;
        let mut settlement = self.settle_bets(dice, at);
        let winnings = self.winnings(&settlement, before);
        let mut events = Vec::new();
        if let Some(hosting) = &mut self.hosting {
            hosting.play_timer = Timer(at);
            hosting.pause_timer = hosting.paused.then_some(Timer(at));
            self.skip_absent_shooter(at);
            self.take_steps(at, &mut events);
            for winner in settlement.resolved.iter().filter(|it| it.stays) {
                let key = (winner.player, winner.bet);
                if self.seat(winner.player).is_err() && self.layout.contains_key(&key) {
                    events.push(self.give_back(key));
                }
            }
            settlement.left.extend(self.free_seats());
            settlement.shooter = self.shooter;
            events.extend(self.deletion());
        }
        Settled { settlement, events, winnings }
    }

    pub(crate) fn upkeep(&mut self, at: Moment) -> Vec<TableEvent> {
        let mut events = Vec::new();
        if self.is_hosted() && self.opened().is_ok() {
            self.take_steps(at, &mut events);
            self.free_seats();
            events.extend(self.deletion());
        }
        events
    }

    /// Whether the upkeep at the end of a block has a step to take.
    pub(crate) fn is_due(&self, at: Moment) -> bool {
        self.next_step(at).is_some()
    }

    /// The moments at which a timer makes a difference; for generating test input.
    pub(crate) fn timers(&self) -> impl Iterator<Item = Moment> {
        self.steps().into_iter().map(|(due, _)| due).chain(self.pause_limit())
    }

    fn winnings(&self, settlement: &Settlement, bank_before: u128) -> Winnings {
        let signed = |amount: u128| i128::from(chips(amount).0);
        let mut players = SortedMap::new();
        for bet in &settlement.resolved {
            let stake = u128::from(bet.stake.0);
            let paid = stake + self.terms(bet.bet).commission(VigWhen::Upfront, stake);
            *players.entry(bet.player).or_default() +=
                i128::from(bet.credited.0) - if bet.stays { 0 } else { signed(paid) };
        }
        let bank = signed(self.bank) + i128::from(settlement.drawn.0) - signed(bank_before);
        Winnings { players, bank }
    }

    fn take_steps(&mut self, at: Moment, events: &mut Vec<TableEvent>) {
        while let Some(step) = self.next_step(at) {
            match step {
                Step::Unseat(player, why) => {
                    events.push(TableEvent::Unseated { player, why });
                    self.release(player, |_| true, events);
                    self.hosted().players.remove(&player);
                    self.leave(player, at);
                }
                Step::Abandon => {
                    self.begin_closing();
                    events.push(TableEvent::Abandoned);
                }
                Step::EndLastHand => {
                    self.begin_closing();
                    events.push(TableEvent::LastHandOver);
                }
                Step::Resume => {
                    self.resume(at);
                    events.push(TableEvent::Resumed);
                }
                Step::MarkAway(player) => {
                    self.hosted().players.entry(player).and_modify(|it| it.away = true);
                    self.skip_absent_shooter(at);
                    events.push(TableEvent::Away { player });
                }
                Step::ReleaseOff(player) => {
                    self.release(player, |called| called == Some(false), events);
                    self.hosted().players.entry(player).and_modify(|it| it.off = None);
                }
            }
        }
    }

    fn next_step(&self, at: Moment) -> Option<Step> {
        self.steps().into_iter().find(|(due, _)| has_come(*due, at)).map(|(_, step)| step)
    }

    /// The steps that apply now or after some time, in order, each with the moment when it is due.
    fn steps(&self) -> Vec<(Moment, Step)> {
        let (Some(hosting), Ok(now)) = (&self.hosting, self.opened()) else { return Vec::new() };
        let players = || hosting.players.iter().map(|(player, presence)| (*player, presence));
        // 1
        if hosting.ending == Ending::Closing {
            return players().map(|(it, _)| (now, Step::Unseat(it, Unseated::Closing))).collect();
        }
        // 2
        let turn = self.rules().shooter_ms;
        let day = if self.has_short_timers { SHORT_DAY_MS } else { DAY_MS };
        let mut steps = vec![(hosting.play_timer.past(day.max(3 * turn)), Step::Abandon)];
        // 3 and 4
        let is_stalled = !hosting.paused
            && players().all(|(_, it)| it.away)
            && self.layout.values().all(|it| it.is_called_off());
        if hosting.ending == Ending::LastHand && (self.hand == Hand::New || is_stalled) {
            steps.push((now, Step::EndLastHand));
        }
        // 5
        let removed = players().filter(|(it, _)| hosting.removed.contains(it));
        steps.extend(removed.map(|(it, _)| (now, Step::Unseat(it, Unseated::Removed))));
        // 6
        if hosting.paused {
            steps.extend(self.pause_limit().map(|limit| (limit, Step::Resume)));
            return steps;
        }
        // 7
        let period = turn.max(MINUTE_MS);
        for (player, it) in players().filter(|(_, it)| !it.away) {
            let due =
                if it.idle_rolls >= AWAY_ROLLS { now } else { it.idle_timer.past(5 * period) };
            steps.push((due, Step::MarkAway(player)));
        }
        // 8
        for (player, it) in players() {
            let limit = if it.rolls_without_bets >= 12 { 10 * turn } else { 30 * period };
            steps.push((it.idle_timer.past(limit), Step::Unseat(player, Unseated::Absent)));
        }
        // 9
        for (player, it) in players() {
            let due = |(timer, rolls): (Timer, u32)| match rolls {
                20.. => now,
                _ => timer.past(15 * period),
            };
            steps.extend(it.off.map(|off| (due(off), Step::ReleaseOff(player))));
        }
        steps
    }

    /// Releases the player's bets whose call `is_chosen`.
    fn release(
        &mut self,
        player: Player,
        is_chosen: fn(Option<bool>) -> bool,
        events: &mut Vec<TableEvent>,
    ) {
        let bets = self.bets_of(player).map(|bet| (player, bet));
        for key in bets.filter(|key| is_chosen(self.layout[key].called)).collect::<Vec<_>>() {
            if !self.must_play_out(key) {
                events.push(self.give_back(key));
            } else if self.can_be_called(key.1) {
                self.layout.entry(key).and_modify(|wager| wager.called = Some(true));
            }
        }
    }

    pub(super) fn must_play_out(&self, key: (Player, Bet)) -> bool {
        let (terms, rules) = (self.terms(key.1), self.rules());
        terms.is_contract(&self.layout[&key])
            || match terms.entry.kind {
                Kind::Line(Side::Seven) => self.point.is_some() || rules.bar == Bar::None,
                Kind::Come(Side::Seven) => rules.bar == Bar::None,
                Kind::Flat { side, .. } => side == Side::Seven,
                Kind::Several(_) => rules.allow_player_edge,
                Kind::Number { .. } | Kind::Hard { .. } | Kind::OneRoll { .. } => {
                    favours_player(terms.entry)
                }
                Kind::Line(Side::Number) | Kind::Come(Side::Number) | Kind::Odds { .. } => false,
            }
    }

    fn give_back(&mut self, (player, bet): (Player, Bet)) -> TableEvent {
        TableEvent::Returned { player, bet, chips: chips(self.reduce(player, bet, 0)) }
    }

    fn deletion(&self) -> Option<TableEvent> {
        let closed = TableEvent::Closed { owner: self.owner, bank: chips(self.bank) };
        (self.is_closing() && self.layout.is_empty()).then_some(closed)
    }
}
