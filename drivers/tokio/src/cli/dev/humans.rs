//! How bots treat human players: a new player gets the dice soon, and bots wait while humans bet.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bitcraps_host::api::{SeatView, TableView};

/// The time humans get to bet or signal ready, the same as under the default rules.
const BETTING_TIME: Duration = Duration::from_secs(20);

/// The human players at the bots' table. The default expects none.
#[derive(Clone, Debug, Default)]
pub(super) struct Humans(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    /// The bots' keys; all other players are human.
    bots: Option<BTreeSet<String>>,
    /// The players who have been the shooter.
    shooters: BTreeSet<String>,
}

impl Humans {
    /// Treats every seated player except `bots` as human.
    pub(super) fn except(bots: BTreeSet<String>) -> Self {
        let known = Known { bots: Some(bots), ..Known::default() };
        Self(Arc::new(Mutex::new(known)))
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

    /// Returns whether a human may still bet on the next roll.
    pub(super) fn are_betting(&self, view: &TableView, now_ms: u64) -> bool {
        let window_ms = u64::try_from(BETTING_TIME.as_millis()).unwrap_or(u64::MAX);
        let has_time =
            view.window_ends_ms.is_some_and(|end| now_ms < end.saturating_add(window_ms));
        has_time && humans(&self.lock(), view).any(|seat| !seat.ready)
    }
}

fn humans<'a>(known: &'a Known, view: &'a TableView) -> impl Iterator<Item = &'a SeatView> {
    let is_human = |player| known.bots.as_ref().is_some_and(|bots| !bots.contains(player));
    view.seats.iter().filter(move |seat| !seat.leaving && is_human(&seat.player))
}
