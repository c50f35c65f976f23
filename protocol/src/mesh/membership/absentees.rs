//! Detects silent validators, so that they are dialled directly. They may be in another cluster of
//! nodes whose active views are full, or behind relays that drop everything.

use core::time::Duration;

use crate::collections::{SortedMap, SortedSet};
use crate::identity::PeerId;
use crate::time::Time;
use crate::wire::limits::VALIDATORS;

/// How long a validator may be silent while others are heard. A waiting validator resends its
/// votes twice in this time.
const SILENCE: Duration = Duration::from_secs(10);
/// How long all validators may be silent before this node assumes that it is cut off.
const SOLITUDE: Duration = Duration::from_secs(30);
/// The initial backoff for a validator that was reached but stays silent; doubles each time.
const FOUND: Duration = Duration::from_secs(30);
/// How long to search for one validator before the next. Every search may cost both sides a useful
/// link.
const SEARCH: Duration = Duration::from_secs(10);
/// The maximum backoff.
const MOST_FOUND: Duration = Duration::from_secs(900);

/// Tracks when each validator was last heard.
#[derive(Clone, Debug)]
pub(super) struct Absentees {
    own: PeerId,
    validators: SortedMap<PeerId, Validator>,
    /// When one of the others was last heard.
    latest: Time,
    /// The validator being searched for, and the end of that search.
    sought: Option<(PeerId, Time)>,
}

#[derive(Clone, Copy, Debug)]
struct Validator {
    heard: Time,
    /// The number of times it was reached and stayed silent.
    found: u32,
    /// The end of its backoff.
    rests_until: Time,
}

impl Absentees {
    pub(super) const fn new(own: PeerId) -> Self {
        Self { own, validators: SortedMap::new(), latest: Time::ZERO, sought: None }
    }

    /// Sets the validators. New ones start as just heard.
    pub(super) fn elect(&mut self, now: Time, peers: SortedSet<PeerId>) {
        let fresh = Validator { heard: now, found: 0, rests_until: now };
        let known = |peer| (peer, self.validators.get(&peer).copied().unwrap_or(fresh));
        self.validators = peers.into_iter().take(VALIDATORS).map(known).collect();
        self.latest = self.latest.max(now);
    }

    pub(super) fn is_validator(&self, peer: PeerId) -> bool {
        self.validators.contains_key(&peer)
    }

    /// The number of validators that may be faulty.
    pub(super) fn faults(&self) -> usize {
        self.validators.len().saturating_sub(1) / 3
    }

    pub(super) fn heard(&mut self, now: Time, peer: PeerId) {
        if let Some(validator) = self.validators.get_mut(&peer) {
            *validator = Validator { heard: now, found: 0, rests_until: now };
            self.latest = now;
        }
    }

    /// Starts searching for a peer, which suspends other searches for a while.
    pub(super) fn seek(&mut self, now: Time, peer: PeerId) {
        if self.sought.is_none_or(|(sought, until)| sought != peer || until <= now) {
            self.sought = Some((peer, now + SEARCH));
        }
    }

    /// Records a link to a peer and starts its backoff; returns whether it was missing.
    pub(super) fn met(&mut self, now: Time, peer: PeerId) -> bool {
        let was_missed = self.is_missed(now, peer);
        if was_missed {
            self.seek(now, peer);
        }
        if was_missed && let Some(validator) = self.validators.get_mut(&peer) {
            let pause = FOUND.saturating_mul(1 << validator.found.min(16));
            validator.rests_until = now + pause.min(MOST_FOUND);
            validator.found = validator.found.saturating_add(1);
        }
        was_missed
    }

    /// Whether to search for a validator: it is silent while others are heard, or all have long
    /// been silent, and no other search is running.
    pub(super) fn is_missed(&self, now: Time, peer: PeerId) -> bool {
        let Some(validator) = self.validators.get(&peer) else { return false };
        let silence = now.since(self.latest);
        self.is_validator(self.own)
            && peer != self.own
            && now.since(validator.heard) >= SILENCE
            && validator.rests_until <= now
            && self.sought.is_none_or(|(sought, until)| sought == peer || until <= now)
            && (silence < SILENCE / 2 || silence >= SOLITUDE)
    }

    /// When to check for silent validators again.
    pub(super) fn deadline(&self, now: Time) -> Option<Time> {
        self.is_validator(self.own).then(|| now + SILENCE / 4)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    fn peer(number: u8) -> PeerId {
        PeerId([number; 32])
    }

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    fn four() -> Absentees {
        let mut absentees = Absentees::new(peer(0));
        absentees.elect(at(0), (0..4).map(peer).collect());
        absentees
    }

    #[test]
    fn silent_validator_is_sought_with_backoff() {
        let mut absentees = four();
        let mut searches = Vec::new();
        for second in 1..400 {
            absentees.heard(at(second), peer(1));
            assert!(!absentees.is_missed(at(second), peer(0)));
            assert!(!absentees.is_missed(at(second), peer(1)));
            assert!(!absentees.is_missed(at(second), peer(9)));
            if absentees.met(at(second), peer(2)) {
                searches.push(second);
            }
        }
        assert_eq!(searches, [10, 40, 100, 220]);
        absentees.heard(at(400), peer(2));
        absentees.heard(at(410), peer(1));
        assert!(!absentees.is_missed(at(409), peer(2)));
        assert!(absentees.met(at(410), peer(2)));
    }

    #[test]
    fn absentees_are_sought_one_at_a_time() {
        let mut absentees = four();
        for second in 1..=15 {
            absentees.heard(at(second), peer(1));
        }
        let missed = |absentees: &Absentees, second| {
            [2, 3].map(|number| absentees.is_missed(at(second), peer(number)))
        };
        assert_eq!(missed(&absentees, 15), [true, true]);
        absentees.seek(at(15), peer(3));
        assert_eq!(missed(&absentees, 16), [false, true]);
        assert!(absentees.met(at(16), peer(3)));
        assert_eq!(missed(&absentees, 17), [false, false], "it has time to speak");
        absentees.heard(at(24), peer(1));
        assert_eq!(missed(&absentees, 25), [true, false]);
    }

    #[test]
    fn total_silence_marks_all_absent_only_after_a_delay() {
        let absentees = four();
        assert!((0..30).all(|second| !absentees.is_missed(at(second), peer(2))));
        assert!((1..4).all(|number| absentees.is_missed(at(30), peer(number))));
    }

    #[test]
    fn only_validators_look_for_validators() {
        let mut absentees = Absentees::new(peer(9));
        absentees.elect(at(0), (0..4).map(peer).collect());
        assert!(!absentees.is_missed(at(40), peer(1)));
        assert_eq!(absentees.deadline(at(0)), None);
    }
}
