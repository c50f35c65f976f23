//! Decides whether the director needs a step although nothing has happened.
//!
//! Some decisions follow from time alone, such as who is offline, so the director ticks while
//! anything is in progress, and for a while afterwards. Then only an event wakes it.

use std::time::Duration;

use tokio::time::Instant;

/// The interval between steps while nothing happens.
const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// The time after the last activity for which ticks continue. It outlasts the time that
/// [`Presence`](super::Presence) gives a player to come back.
const QUIET_AFTER: Duration = Duration::from_secs(12);

/// The schedule of the director's ticks.
pub(super) struct Pace {
    stepped_at: Instant,
    active_at: Instant,
}

impl Pace {
    pub(super) const fn new(now: Instant) -> Self {
        Self { stepped_at: now, active_at: now }
    }

    /// Notes that something has changed, or is still in progress.
    pub(super) const fn on_activity(&mut self, now: Instant) {
        self.active_at = now;
    }

    /// Notes the end of a step.
    pub(super) const fn on_step(&mut self, now: Instant) {
        self.stepped_at = now;
    }

    /// Returns the time of the next tick, which may have passed, or `None` if the night is idle.
    pub(super) fn deadline(&self) -> Option<Instant> {
        (self.stepped_at < self.active_at + QUIET_AFTER).then(|| self.stepped_at + TICK_INTERVAL)
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::night::director::{
        Director, Input, Linked, Presence, Scene, Seat, Table,
    };
    use bitcraps_protocol::time::Time;

    use super::*;

    /// Takes every tick that is due, and returns their times in seconds after `start`.
    fn ticks(pace: &mut Pace, start: Instant) -> Vec<u64> {
        let tick = || {
            let now = pace.deadline()?;
            pace.on_step(now);
            Some((now - start).as_secs())
        };
        std::iter::from_fn(tick).take(100).collect()
    }

    #[test]
    fn ticks_end_after_an_activity_and_only_another_one_resumes_them() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut pace = Pace::new(start);
        assert_eq!(ticks(&mut pace, start), Vec::from_iter(1..=12));
        pace.on_step(at(20));
        assert_eq!(pace.deadline(), None);
        pace.on_activity(at(25));
        assert!(pace.deadline().is_some_and(|deadline| deadline <= at(25)));
        pace.on_step(at(25));
        assert_eq!(ticks(&mut pace, start), Vec::from_iter(26..=37));
    }

    #[test]
    fn ticks_outlast_the_time_that_a_page_gets_to_come_back() {
        let mut seat = Seat::default();
        seat.is_page = Some(true);
        let mut table = Table::default();
        table.seats.insert("anna".into(), seat);
        let mut scene = Scene::default();
        scene.table = Some(table);
        let mut director = Director::default();
        director.handle(&scene, Input::Tick).unwrap();
        let start = Instant::now();
        // After a restart, and after the loss of a link.
        for (first, expected) in [(Linked::new(), 10), ([("anna".into(), None)].into(), 5)] {
            let mut presence = Presence::of(&director, Time::ZERO);
            presence.update(&scene, &first, Time::ZERO);
            let offline_at = ticks(&mut Pace::new(start), start).into_iter().find(|second| {
                let now = Time::ZERO + Duration::from_secs(*second);
                !presence.update(&scene, &Linked::new(), now).is_empty()
            });
            assert_eq!(offline_at, Some(expected));
        }
    }
}
