//! The activity of the players at a hosted table: who is away, who has lost the right to a seat,
//! and whose bets have been off for too long (`docs/craps.md`, "Absent players").

use serde::{Deserialize, Serialize};

use super::super::terms::Wager;
use super::super::{Bet, Moment, Player, Rules};
use super::{Phase, Table, TableEvent};

/// The settlements without an action after which a player is away.
const AWAY_ROLLS: u32 = 5;
/// The periods without an action after which a player is away.
const AWAY_PERIODS: u64 = 5;
/// The settlements without an action or a bet after which a player loses the seat, provided that
/// [`UNSEAT_TURNS`] have passed too.
const UNSEAT_ROLLS: u32 = 12;
/// In multiples of `shooter_ms`, so that a fast shooter cannot unseat anybody in seconds.
const UNSEAT_TURNS: u64 = 10;
/// The periods without an action after which a player loses the seat, even with bets up.
const UNSEAT_PERIODS: u64 = 30;
/// The settlements after which bets that are called off lapse.
const LAPSE_ROLLS: u32 = 20;
/// The periods after which they lapse.
const LAPSE_PERIODS: u64 = 15;
/// A period is the table's `shooter_ms`, but at least this.
const MIN_PERIOD_MS: u64 = 60_000;
/// A timer needs one block for this much time: half as many as an idle network produces.
const MS_PER_BLOCK: u64 = 20_000;

/// One seated player's activity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Presence {
    pub(super) away: bool,
    /// Since the last action.
    idle: Span,
    /// The settlements since then at which the player had no bet.
    rolls_without_bets: u32,
    /// Since a bet was called off. Only a roll without such a bet clears it, so that calling a bet
    /// on and off again gains nothing.
    pub(super) off: Option<Span>,
}

/// The time and the settlements since something happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Span {
    since: Moment,
    rolls: u32,
}

impl Table {
    /// Whether `player` is seated but away: skipped as shooter, and not waited for. Any action at
    /// the table, including sitting down again, brings them back.
    pub fn is_away(&self, player: Player) -> bool {
        let presence = self.hosting().and_then(|hosting| hosting.players.get(&player));
        presence.is_some_and(|presence| presence.away)
    }

    /// Records that `player` has acted at the table. Call it after every accepted action.
    pub(crate) fn attend(&mut self, player: Player, at: Moment) -> Option<TableEvent> {
        if !self.is_hosted() {
            return None;
        }
        let (was_away, is_seated) = (self.is_away(player), self.seat(player).is_ok());
        let presence = Presence::new(at, self.has_bets_called_off(player));
        let players = &mut self.hosting_mut().players;
        if is_seated {
            let entry = players.entry(player).or_insert(presence);
            *entry = Presence { off: entry.off.or(presence.off), ..presence };
        } else {
            players.remove(&player);
        }
        self.relieve_absent_shooter(at);
        (was_away && is_seated).then_some(TableEvent::Back { player })
    }

    /// Counts the roll in progress for every seated player, before it is settled.
    pub(super) fn count_roll(&mut self) {
        let mut players = core::mem::take(&mut self.hosting_mut().players);
        for (player, presence) in &mut players {
            presence.idle = presence.idle.after_roll();
            // A shooter who let the time run out is away at once.
            if self.house_throws && self.shooter == Some(*player) {
                presence.idle.rolls = presence.idle.rolls.max(AWAY_ROLLS);
            }
            let has_no_bets = u32::from(!self.layout.has_bets_of(*player));
            presence.rolls_without_bets = presence.rolls_without_bets.saturating_add(has_no_bets);
            presence.off = match presence.off {
                Some(off) if self.has_bets_called_off(*player) => Some(off.after_roll()),
                Some(_) | None => None,
            };
        }
        self.hosting_mut().players = players;
    }

    /// Passes the dice from a shooter who is away to the next player who is not, if there is one.
    pub(super) fn relieve_absent_shooter(&mut self, at: Moment) {
        if matches!(self.phase, Phase::Betting { .. })
            && let Some(shooter) = self.shooter
            && self.is_away(shooter)
            && let Some(next) = self.player_after(shooter)
            && !self.is_away(next)
        {
            self.shooter = Some(next);
            self.turn = at.time;
        }
    }

    pub(super) fn has_bets_called_off(&self, player: Player) -> bool {
        self.layout.bets_of(player).any(|(bet, wager)| self.is_called_off(bet, &wager))
    }

    pub(super) fn is_called_off(&self, bet: Bet, wager: &Wager) -> bool {
        wager.called.is_some() && self.terms(bet).is_called_off(wager)
    }
}

impl Presence {
    pub(super) fn new(at: Moment, has_bets_off: bool) -> Self {
        let now = Span { since: at, rolls: 0 };
        Self { away: false, idle: now, rolls_without_bets: 0, off: has_bets_off.then_some(now) }
    }

    pub(super) const fn restart_timers(&mut self, at: Moment) {
        self.idle.since = at;
        if let Some(off) = &mut self.off {
            off.since = at;
        }
    }

    pub(super) fn goes_away(&self, rules: &Rules, at: Moment) -> bool {
        !self.away && (self.idle.rolls >= AWAY_ROLLS || self.idle.lasts(AWAY_PERIODS, rules, at))
    }

    pub(super) fn loses_seat(&self, rules: &Rules, at: Moment) -> bool {
        let takes_no_part = self.rolls_without_bets >= UNSEAT_ROLLS
            && has_passed(UNSEAT_TURNS * rules.shooter_ms, self.idle.since, at);
        takes_no_part || self.idle.lasts(UNSEAT_PERIODS, rules, at)
    }

    pub(super) fn lapses(&self, rules: &Rules, at: Moment) -> bool {
        self.off.is_some_and(|off| off.rolls >= LAPSE_ROLLS || off.lasts(LAPSE_PERIODS, rules, at))
    }
}

impl Span {
    const fn after_roll(self) -> Self {
        Self { rolls: self.rolls.saturating_add(1), ..self }
    }

    fn lasts(&self, periods: u64, rules: &Rules, at: Moment) -> bool {
        has_passed(periods * rules.shooter_ms.max(MIN_PERIOD_MS), self.since, at)
    }
}

/// Whether a timer of `millis` that started at `since` has expired. It needs blocks as well as
/// time, because block time jumps when a stopped network starts again.
pub(super) const fn has_passed(millis: u64, since: Moment, at: Moment) -> bool {
    at.time.0 >= since.time.plus_millis(millis).0
        && at.height.0 >= since.height.0.saturating_add(millis / MS_PER_BLOCK)
}
