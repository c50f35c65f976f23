//! Discovered devices, with their claimed identities and retry backoff.

use std::time::Duration;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::time::Time;

use crate::greeting::{Beacon, Card};
use crate::radio::{Adapter, Device, Port};

/// Maximum number of devices. The least recently seen is evicted first.
const MOST: usize = 256;
/// Time for which a device counts as in range after its last advertisement: several cycles of the
/// slowest scan.
const NEAR: Duration = Duration::from_secs(90);
/// Silence after which a device counts as having been away: longer than a cycle of any scan.
const AWAY: Duration = Duration::from_secs(20);
/// Shortest time between two reports of the same device to the node.
const TELL_EVERY: Duration = Duration::from_secs(10);
/// Pause after the first failure. It doubles with each further one, up to [`LONGEST_PAUSE`].
const PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// Time allowed for the first attempt to connect. It doubles with each failure, up to
/// [`MAX_CONNECT_TIMEOUT`], so that slow devices are not cut off every time. The node does not wait
/// longer for a dial.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(8);
const MAX_CONNECT_TIMEOUT: Duration = Duration::from_secs(20);

/// A device discovered by an adapter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// Its advertisement.
    pub beacon: Beacon,
    /// Signal strength in dBm, if known.
    pub rssi: Option<i16>,
    heard: Time,
    told: Option<Time>,
    failures: u32,
    try_from: Time,
}

#[derive(Debug, Default)]
pub(crate) struct Sightings {
    seen: SortedMap<Port, Sighting>,
}

impl Sightings {
    pub(crate) fn note(&mut self, now: Time, port: Port, beacon: Beacon, rssi: Option<i16>) {
        if let Some(known) = self.seen.get_mut(&port) {
            // Its absence explains the failures, so a guest who returns need not wait.
            if known.heard + AWAY <= now {
                known.try_from = now;
            }
            known.rssi = rssi.or(known.rssi);
            (known.beacon, known.heard) = (beacon, now);
            return;
        }
        if self.seen.len() >= MOST
            && let Some((oldest, _)) = self.seen.iter().min_by_key(|(_, it)| it.heard)
        {
            let oldest = oldest.clone();
            self.seen.remove(&oldest);
        }
        let sighting =
            Sighting { beacon, rssi, heard: now, told: None, failures: 0, try_from: now };
        self.seen.insert(port, sighting);
    }

    /// Whether to report this device to the node now. If so, remembers the time.
    pub(crate) fn is_to_be_told(&mut self, now: Time, port: &Port) -> bool {
        let Some(known) = self.seen.get_mut(port) else { return false };
        let recently = known.told.is_some_and(|told| now < told + TELL_EVERY);
        let tells = !recently && known.try_from <= now;
        if tells {
            known.told = Some(now);
        }
        tells
    }

    /// Returns the adapters that can reach a device now, the one with the strongest signal first.
    pub(crate) fn ways(&self, now: Time, device: &Device) -> Vec<Port> {
        let mut ways: Vec<(&Port, &Sighting)> = self
            .seen
            .iter()
            .filter(|(port, it)| port.device == *device && it.try_from <= now)
            .filter(|(_, it)| now < it.heard + NEAR)
            .collect();
        ways.sort_by_key(|(_, it)| std::cmp::Reverse(it.rssi));
        ways.into_iter().map(|(port, _)| port.clone()).collect()
    }

    /// Returns the identity that a device claims.
    pub(crate) fn card(&self, device: &Device) -> Option<Card> {
        let known = self.seen.iter().find(|(port, _)| port.device == *device);
        known.map(|(_, it)| it.beacon.card)
    }

    pub(crate) fn connect_timeout(&self, port: &Port) -> Duration {
        let failures = self.seen.get(port).map_or(0, |it| it.failures);
        CONNECT_TIMEOUT.saturating_mul(1 << failures.min(16)).min(MAX_CONNECT_TIMEOUT)
    }

    pub(crate) fn failed(&mut self, now: Time, port: &Port) {
        if let Some(known) = self.seen.get_mut(port) {
            let pause = PAUSE.saturating_mul(1 << known.failures.min(16)).min(LONGEST_PAUSE);
            known.failures = known.failures.saturating_add(1);
            known.try_from = now + pause;
        }
    }

    pub(crate) fn succeeded(&mut self, now: Time, port: &Port) {
        if let Some(known) = self.seen.get_mut(port) {
            (known.failures, known.try_from) = (0, now);
        }
    }

    /// Forgets the devices heard by an adapter that was removed.
    pub(crate) fn forget(&mut self, adapter: &Adapter) {
        self.seen.retain(|port, _| port.adapter != *adapter);
    }

    /// Returns the devices in range.
    pub(crate) fn near(&self, now: Time) -> impl Iterator<Item = (&Port, &Sighting)> {
        self.seen.iter().filter(move |(_, it)| now < it.heard + NEAR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    fn port(adapter: &str, device: usize) -> Port {
        let device = Device(format!("{device:05}").into());
        Port { adapter: Adapter(adapter.into()), device }
    }

    const BEACON: Beacon = Beacon { card: Card { network: [1; 4], node: [2; 4] }, tables: 0 };

    #[test]
    fn strongest_adapter_is_tried_first_and_failures_back_off() {
        let mut sightings = Sightings::default();
        sightings.note(at(0), port("hci0", 1), BEACON, Some(-80));
        sightings.note(at(0), port("hci1", 1), BEACON, Some(-50));
        let ways = |sightings: &Sightings, seconds| {
            let ways = sightings.ways(at(seconds), &port("", 1).device);
            ways.into_iter().map(|port| port.adapter.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(ways(&sightings, 0), ["hci1", "hci0"]);
        for (failed, pause, timeout) in [(10, 1, 8), (20, 2, 16), (30, 4, 20)] {
            assert_eq!(sightings.connect_timeout(&port("hci1", 1)), Duration::from_secs(timeout));
            sightings.failed(at(failed), &port("hci1", 1));
            assert_eq!(ways(&sightings, failed + pause - 1), ["hci0"]);
            assert_eq!(ways(&sightings, failed + pause), ["hci1", "hci0"]);
        }
        sightings.succeeded(at(40), &port("hci1", 1));
        sightings.failed(at(40), &port("hci1", 1));
        assert_eq!(ways(&sightings, 41), ["hci1", "hci0"]);
        assert!(ways(&sightings, 90).is_empty(), "it was last heard long ago");
        sightings.forget(&Adapter("hci1".into()));
        assert_eq!(ways(&sightings, 41), ["hci0"]);
    }

    #[test]
    fn discovery_reports_are_throttled_and_delayed_after_failure() {
        let mut sightings = Sightings::default();
        sightings.note(at(0), port("hci0", 1), BEACON, None);
        let told: Vec<u64> =
            (0..25).filter(|it| sightings.is_to_be_told(at(*it), &port("hci0", 1))).collect();
        assert_eq!(told, [0, 10, 20]);
        sightings.failed(at(30), &port("hci0", 1));
        assert!(!sightings.is_to_be_told(at(30), &port("hci0", 1)));
        assert!(sightings.is_to_be_told(at(31), &port("hci0", 1)));
    }

    #[test]
    fn only_a_device_that_was_away_skips_its_backoff() {
        for (heard, ways) in [(19, 0), (20, 1)] {
            let mut sightings = Sightings::default();
            sightings.note(at(0), port("hci0", 1), BEACON, None);
            (0..7).for_each(|_| sightings.failed(at(10), &port("hci0", 1)));
            sightings.note(at(heard), port("hci0", 1), BEACON, None);
            assert_eq!(sightings.ways(at(heard), &port("", 1).device).len(), ways);
        }
    }

    #[test]
    fn oldest_sightings_are_evicted_at_the_limit() {
        let mut sightings = Sightings::default();
        (0..1000).for_each(|it| sightings.note(at(it as u64), port("hci0", it), BEACON, None));
        assert_eq!(sightings.seen.len(), MOST);
        assert!(sightings.seen.contains_key(&port("hci0", 999)));
    }
}
