//! How bots treat human players: a new player gets the dice soon, bots wait while humans bet, and
//! they begin no hand while a human is expected.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bitcraps_api::{SeatView, TableView};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::night::Tournament;

/// The human players at the bots' table. The default expects none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Humans(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    /// The bots' keys; all other players are human.
    bots: Option<SortedSet<String>>,
    /// The players who have been the shooter.
    shooters: SortedSet<String>,
    /// The time that humans get to bet, beyond the table's betting window.
    extra_time: Duration,
    wait: Wait,
    /// The tournament that the humans play, whose stakes bots must bet too.
    tournament: Option<Tournament>,
}

/// When bots wait for a human to sit down.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Wait {
    #[default]
    Never,
    /// Until one has sat down.
    Once,
    /// Whenever none is seated.
    Always,
}

impl Humans {
    /// Treats every seated player except `bots` as human.
    pub(crate) fn set_bots(&self, bots: SortedSet<String>) {
        self.lock().bots = Some(bots);
    }

    pub(crate) fn add_bot(&self, key: String) {
        self.lock().bots.get_or_insert_default().insert(key);
    }

    pub(crate) fn set_extra_time(&self, time: Duration) {
        self.lock().extra_time = time;
    }

    pub(crate) fn set_wait(&self, wait: Wait) {
        self.lock().wait = wait;
    }

    pub(crate) fn set_tournament(&self, tournament: Option<Tournament>) {
        self.lock().tournament = tournament;
    }

    pub(super) fn tournament(&self) -> Option<Tournament> {
        self.lock().tournament.clone()
    }

    pub(crate) fn bots(&self) -> SortedSet<String> {
        self.lock().bots.clone().unwrap_or_default()
    }

    pub(crate) fn is_bot(&self, player: &str) -> bool {
        self.lock().bots.as_ref().is_some_and(|bots| bots.contains(player))
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether a bot should pass the dice because a human has not been the shooter yet.
    pub(super) fn want_the_dice(&self, view: &TableView) -> bool {
        let mut known = self.lock();
        known.shooters.extend(view.shooter.clone());
        humans(&known, view).any(|seat| !known.shooters.contains(&seat.player))
    }

    /// Returns whether bots should wait for a human to sit down. They still play out a point.
    pub(super) fn are_expected(&self, view: &TableView) -> bool {
        let mut known = self.lock();
        let is_seated = humans(&known, view).next().is_some();
        if is_seated && known.wait == Wait::Once {
            known.wait = Wait::Never;
        }
        known.wait != Wait::Never && !is_seated && view.point.is_none()
    }

    /// Returns whether a human may still bet on the next roll.
    pub(super) fn are_betting(&self, view: &TableView, now_ms: u64) -> bool {
        let known = self.lock();
        let extra_ms = u64::try_from(known.extra_time.as_millis()).unwrap_or(u64::MAX);
        let has_time = view.window_ends_ms.is_some_and(|end| now_ms < end.saturating_add(extra_ms));
        has_time && humans(&known, view).any(|seat| !seat.ready)
    }
}

fn humans<'a>(known: &'a Known, view: &'a TableView) -> impl Iterator<Item = &'a SeatView> {
    let is_human = |player| known.bots.as_ref().is_some_and(|bots| !bots.contains(player));
    view.seats.iter().filter(move |seat| !seat.leaving && is_human(&seat.player))
}
