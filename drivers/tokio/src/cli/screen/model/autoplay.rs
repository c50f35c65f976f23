//! The steps that `play` takes by itself in a tournament: Ready, the roll of an idle shooter, and
//! the return to a seat that was freed. It never bets, and does no I/O.

use std::time::{Duration, Instant};

use bitcraps_api::{GameView, OperationRequest};

use super::Game;
use super::position::Position;
use super::stake::ComeOuts;
use crate::cli::game::tournament::line_bets;

const SIT_DELAY: Duration = Duration::from_secs(1);
/// The time from a roll, or from the stake, until Ready.
const READY_DELAY: Duration = Duration::from_secs(4);
/// The same after input, and for a player who skipped the last stake.
const QUIET_DELAY: Duration = Duration::from_secs(8);
const SHOOTER_DELAY: Duration = Duration::from_secs(12);
/// The interval for repeating a step that has had no effect.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::cli::screen) struct Autoplay {
    /// The last situation, and since when it has held.
    situation: Option<(Situation, Instant)>,
    input_at: Option<Instant>,
    sent_at: Option<Instant>,
    /// `None` until the player has a seat or a score, or leaves.
    wants_seat: Option<bool>,
    has_skipped: bool,
    pub(in crate::cli::screen) come_outs: ComeOuts,
}

/// Any change of this restarts the delays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Situation {
    round: u64,
    on_table: u64,
    due: u64,
    is_seated: bool,
    is_shooter: bool,
    is_paused: bool,
}

impl Autoplay {
    /// Notes that the player is choosing bets.
    pub(in crate::cli::screen) const fn on_input(&mut self, now: Instant) {
        self.input_at = Some(now);
    }

    /// Notes that the player leaves by choice.
    pub(in crate::cli::screen) const fn on_stand(&mut self) {
        self.wants_seat = Some(false);
    }

    /// Returns the step that is due.
    pub(in crate::cli::screen) fn poll(
        &mut self,
        game: &GameView,
        view: &Game,
        now: Instant,
    ) -> Option<OperationRequest> {
        let tournament = game.tournament().filter(|it| !it.is_over())?;
        let seat = &view.seat;
        let hosting = seat.hosting.as_ref().filter(|it| !it.closing)?;
        let situation = Situation {
            round: seat.round,
            on_table: seat.on_table,
            due: Position::of(game, view).map_or(0, |position| position.due),
            is_seated: seat.seated,
            is_shooter: seat.shooter.as_ref() == Some(&seat.player),
            is_paused: hosting.paused,
        };
        let waited = now.duration_since(self.observe(situation, now));
        let age = |at: Option<Instant>| at.map_or(Duration::MAX, |at| now.duration_since(at));
        if seat.rolling || age(self.sent_at) < RETRY_INTERVAL {
            return None;
        }
        let (table, round) = (seat.table, seat.round);
        let step = if !seat.seated || seat.away {
            if seat.player.parse().is_ok_and(|key| tournament.score(&key).is_some()) {
                self.wants_seat.get_or_insert(true);
            }
            let may_sit = !hosting.removed.contains(&seat.player) && waited >= SIT_DELAY;
            (may_sit && self.wants_seat == Some(true)).then_some(OperationRequest::Sit { table })
        } else if hosting.paused || age(self.input_at) < QUIET_DELAY {
            None
        } else if situation.is_shooter {
            shooter_step(view).filter(|_| waited >= SHOOTER_DELAY)
        } else {
            let is_due = match situation.due {
                0 => waited >= READY_DELAY,
                1.. => self.has_skipped && waited >= QUIET_DELAY,
            };
            (is_due && hosting.waiting_for.contains(&seat.player))
                .then_some(OperationRequest::Ready { table, round })
        };
        step.inspect(|_| self.sent_at = Some(now))
    }

    /// Returns the time since which `situation` has held.
    fn observe(&mut self, situation: Situation, now: Instant) -> Instant {
        let before = match self.situation {
            Some((known, since)) if known == situation => return since,
            other => other.map(|(before, _)| before),
        };
        if situation.is_seated && !before.is_some_and(|before| before.is_seated) {
            self.wants_seat = Some(true);
        }
        if let Some(before) = before {
            if before.round != situation.round {
                self.has_skipped |= before.due > 0;
                self.input_at = None;
            } else if before.due > 0 && situation.due == 0 {
                self.has_skipped = false;
                self.input_at = None;
            }
        }
        self.sent_at = None;
        self.situation = Some((situation, now));
        now
    }
}

/// Rolls once betting is over, or passes the dice if only others have a line bet.
fn shooter_step(view: &Game) -> Option<OperationRequest> {
    let seat = &view.seat;
    let (table, round) = (seat.table, seat.round);
    if seat.cannot_roll.is_none() {
        let is_over = seat.betting_left_ms.is_none_or(|ms| ms == 0);
        return is_over.then_some(OperationRequest::Roll { table, round });
    }
    let away = &seat.hosting.as_ref()?.away;
    let mut others = view.table.seats.iter().filter(|it| it.player != seat.player && !it.leaving);
    let can_another_roll =
        others.any(|it| !away.contains(&it.player) && line_bets(&view.table, &it.player) != [0, 0]);
    can_another_roll.then_some(OperationRequest::PassDice { table, round })
}
