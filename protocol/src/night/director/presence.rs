//! Finds the players who have lost their connection to the host. It reads no clock.
//!
//! A player who has never been linked to the host may play through another node, and so is never
//! offline.

use core::time::Duration;

use super::{Director, Scene};
use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::night::HoldKind;
use crate::time::Time;

/// The age at which a page's heartbeat, which is due every two seconds, is missing.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(3);
/// The time without a link or heartbeat after which a player is offline. It allows for a reload.
const GRACE: Duration = Duration::from_secs(4);
/// The time that pages get to find a host that has restarted.
const RESTART_GRACE: Duration = Duration::from_secs(10);

/// The keys that are linked to the host, each with the age of its heartbeat if it sends any.
pub(crate) type Linked = SortedMap<PeerId, Option<Duration>>;

/// The connections of a night's players, over time.
#[derive(Clone, Debug)]
pub(crate) struct Presence {
    /// The players who have been linked, each with the time from which a missing one is offline.
    deadlines: SortedMap<PeerId, Option<Time>>,
    /// The seated players in the latest scene, and whether each was ready.
    seats: SortedMap<PeerId, bool>,
    /// The members who have had a seat tonight. The chain shows that only once a bet is decided.
    have_sat: SortedSet<PeerId>,
    /// The start of the night in the latest scene.
    started_ms: Option<u64>,
    /// The players for whom the table rested before this start, until each is linked.
    awaited: SortedSet<PeerId>,
}

impl Presence {
    /// Continues after a start of the host's program. A tournament that was resting goes on
    /// only once its players are back, and not merely because they have time to reconnect.
    pub(crate) fn of(director: &Director, now: Time) -> Self {
        let is_resting =
            director.tonight.hold.as_ref().is_some_and(|own| own.kind == HoldKind::Rest);
        let mut expected = director.pages.clone();
        match director.tournament() {
            Some(tournament) if is_resting && !tournament.has_ended => {
                expected.extend(tournament.scores.keys().copied());
                Self { awaited: expected.clone(), ..Self::new(&expected, now) }
            }
            Some(_) | None => Self::new(&expected, now),
        }
    }

    /// Expects the `pages` that were seated before this start.
    fn new(pages: &SortedSet<PeerId>, now: Time) -> Self {
        let deadlines = pages.iter().map(|key| (*key, Some(now + RESTART_GRACE))).collect();
        let (seats, awaited) = Default::default();
        Self { deadlines, seats, have_sat: pages.clone(), started_ms: None, awaited }
    }

    /// Returns tonight's players who are offline.
    pub(crate) fn update(
        &mut self,
        scene: &Scene,
        linked: &Linked,
        now: Time,
    ) -> SortedSet<PeerId> {
        let seats = scene.table.iter().flat_map(|table| &table.seats);
        let seats = seats.filter(|(_, seat)| !seat.is_leaving);
        let seats: SortedMap<_, _> = seats.map(|(key, seat)| (*key, seat.is_ready)).collect();
        if self.started_ms.replace(scene.started_ms).is_some_and(|last| last != scene.started_ms) {
            self.have_sat.clear();
        }
        self.have_sat.retain(|key| scene.members.contains_key(key));
        self.have_sat.extend(seats.keys().copied());
        let is_due = |deadline: &Option<Time>| deadline.is_some_and(|at| now >= at);
        // Whoever sits down or gets ready has a way to the table.
        self.deadlines.retain(|key, at| !is_due(at) || seats.get(key) <= self.seats.get(key));
        for key in linked.keys() {
            self.deadlines.entry(*key).or_default();
        }
        self.deadlines.retain(|key, _| {
            let takes_part = scene.members.get(key).is_some_and(|member| member.takes_part);
            (takes_part || self.have_sat.contains(key)) && !scene.bots.contains(key)
        });
        self.seats = seats;
        for (key, deadline) in &mut self.deadlines {
            // A link without heartbeats has the age `None`, which is below any timeout.
            let is_present = linked.get(key).is_some_and(|age| *age < Some(HEARTBEAT_TIMEOUT));
            if is_present {
                *deadline = None;
            } else if deadline.is_none() {
                *deadline = Some(now + GRACE);
            }
        }
        self.awaited.retain(|key| self.deadlines.get(key).is_some_and(Option::is_some));
        let offline =
            self.deadlines.iter().filter(|(key, at)| is_due(at) || self.awaited.contains(*key));
        offline.map(|(key, _)| *key).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Member, Seat, Table};
    use super::*;

    const ANNA: PeerId = PeerId([1; 32]);

    fn scene(anna: Seat) -> Scene {
        let seats = [(ANNA, anna)].into();
        Scene { table: Some(Table { seats, ..Table::default() }), ..Scene::default() }
    }

    /// Returns the first second in which Anna is offline, given her link in each second.
    fn offline_at(pages: &[PeerId], link: impl Fn(u64) -> Linked) -> Option<u64> {
        let start = Time::ZERO;
        let mut presence = Presence::new(&pages.iter().copied().collect(), start);
        (0..60).find(|second| {
            let now = start + Duration::from_secs(*second);
            !presence.update(&scene(Seat::default()), &link(*second), now).is_empty()
        })
    }

    fn link(is_open: bool, age: Option<u64>) -> Linked {
        is_open.then(|| (ANNA, age.map(Duration::from_secs))).into_iter().collect()
    }

    #[test]
    fn closed_and_frozen_pages_are_offline_within_seconds() {
        assert_eq!(offline_at(&[], |second| link(second == 0, None)), Some(5));
        assert_eq!(offline_at(&[], |second| link(true, Some(second))), Some(7));
        assert_eq!(offline_at(&[ANNA], |_| link(false, None)), Some(10));
    }

    #[test]
    fn reloads_programs_and_players_behind_other_nodes_are_not_offline() {
        assert_eq!(offline_at(&[], |second| link(second % 4 == 0, Some(0))), None);
        assert_eq!(offline_at(&[], |_| link(true, None)), None);
        assert_eq!(offline_at(&[], |_| link(false, None)), None);
    }

    #[test]
    fn member_whose_seat_is_freed_before_any_bet_stays_offline_for_the_night() {
        let members = SortedMap::from([(ANNA, Member::default())]);
        let seated = Scene { members: members.clone(), ..scene(Seat::default()) };
        let freed = Scene { members, ..Scene::default() };
        let next_night = Scene { started_ms: 1, ..freed.clone() };
        let mut presence = Presence::new(&[ANNA].into(), Time::ZERO);
        let now = Time::ZERO + RESTART_GRACE;
        presence.update(&seated, &Linked::new(), Time::ZERO);
        let counts = [seated, freed, next_night]
            .map(|scene| presence.update(&scene, &Linked::new(), now).len());
        assert_eq!(counts, [1, 1, 0]);
    }

    #[test]
    fn player_who_acts_without_a_link_is_no_longer_offline() {
        let start = Time::ZERO;
        let mut presence = Presence::new(&[ANNA].into(), start);
        let counts =
            [(0, false), (20, false), (21, true), (60, false)].map(|(second, is_ready)| {
                let scene = scene(Seat { is_ready, ..Seat::default() });
                presence.update(&scene, &Linked::new(), start + Duration::from_secs(second)).len()
            });
        assert_eq!(counts, [0, 1, 0, 0]);
    }
}
