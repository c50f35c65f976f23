//! The bots' manners towards people at their table: whoever sits down gets the dice soon, and the dice
//! wait while people bet.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bitcraps_host::api::{SeatView, TableView};

/// How long people have to bet or to say that they are ready, as at a table with the usual rules.
const BETTING_TIME: Duration = Duration::from_secs(20);

/// The people at the bots' table; the default is a table at which none are expected.
#[derive(Clone, Debug, Default)]
pub(super) struct People(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    /// Keys of the bots; everybody else is a person.
    bots: Option<BTreeSet<String>>,
    /// People who have had the dice.
    shooters: BTreeSet<String>,
}

impl People {
    /// All who sit at the table, except these `bots`.
    pub(super) fn except(bots: BTreeSet<String>) -> Self {
        let known = Known { bots: Some(bots), ..Known::default() };
        Self(Arc::new(Mutex::new(known)))
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a bot that has the dice passes them on, because somebody has not thrown them yet.
    pub(super) fn want_the_dice(&self, view: &TableView) -> bool {
        let mut known = self.lock();
        known.shooters.extend(view.shooter.clone());
        people(&known, view).any(|seat| !known.shooters.contains(&seat.player))
    }

    /// Whether somebody may still want to bet on the next roll.
    pub(super) fn are_betting(&self, view: &TableView, now_ms: u64) -> bool {
        let patience = u64::try_from(BETTING_TIME.as_millis()).unwrap_or(u64::MAX);
        let has_time = view.window_ends_ms.is_some_and(|end| now_ms < end.saturating_add(patience));
        has_time && people(&self.lock(), view).any(|seat| !seat.ready)
    }
}

fn people<'a>(known: &'a Known, view: &'a TableView) -> impl Iterator<Item = &'a SeatView> {
    let is_person = |player| known.bots.as_ref().is_some_and(|bots| !bots.contains(player));
    view.seats.iter().filter(move |seat| !seat.leaving && is_person(&seat.player))
}
