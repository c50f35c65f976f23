//! Limits on radio time and connections, and the schedule for scanning that follows from them.

use std::ops::RangeInclusive;
use std::time::Duration;

use bitcraps_protocol::time::Time;

use crate::greeting::MOST_FRAME_BYTES;

/// The time between advertising packets that a radio requests. A scanner misses most of them, and
/// a guest needs four to join, so Linux's default of 1.28 s is too long.
#[doc(hidden)]
pub const ADVERTISING_INTERVAL: RangeInclusive<Duration> =
    Duration::from_millis(100)..=Duration::from_millis(150);

/// The power profile of a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Profile {
    /// Runs on a battery: scans less and keeps fewer connections.
    Mobile,
    /// Runs on mains power.
    #[default]
    Desktop,
}

/// Limits on radio time and connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Maximum number of links that an adapter opens.
    pub outbound: usize,
    /// Maximum number of links that an adapter accepts. It stops advertising when it has that many,
    /// unless guests can get a ticket from it.
    pub inbound: usize,
    /// The minimum signal strength of a usable device, in dBm. Below −90, connections are
    /// unstable.
    pub least_rssi: i16,
    /// Scanning schedule of an adapter with few links, while its node looks for the game or a peer.
    pub seeking: Cycle,
    /// Scanning schedule at all other times.
    pub settled: Cycle,
    /// The maximum number of links for which the `seeking` schedule applies.
    pub few: usize,
    /// The interval for renewing the advertisement. Controllers drop it when a connection is made.
    pub advertise_every: Duration,
    /// The maximum frame size in bytes.
    pub frame_bytes: u16,
    /// The delay before a failed radio is restarted.
    pub retry_after: Duration,
}

/// A schedule that alternates between scanning and pausing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cycle {
    /// The duration of a scan.
    pub on: Duration,
    /// The pause between scans.
    pub off: Duration,
}

impl Cycle {
    const fn of_seconds(on: u64, off: u64) -> Self {
        Self { on: Duration::from_secs(on), off: Duration::from_secs(off) }
    }
}

impl Profile {
    /// Returns the limits for this profile. Phones support about seven connections, and laptops
    /// about as many in each role.
    pub fn policy(self) -> Policy {
        let common = Policy {
            outbound: 6,
            inbound: 6,
            least_rssi: -90,
            // Always with a pause: some controllers cannot connect while they scan, and some
            // report an advertiser only once per scan.
            seeking: Cycle::of_seconds(9, 1),
            settled: Cycle::of_seconds(5, 10),
            few: 2,
            advertise_every: Duration::from_secs(10),
            frame_bytes: MOST_FRAME_BYTES,
            retry_after: Duration::from_secs(5),
        };
        match self {
            Self::Desktop => common,
            Self::Mobile => Policy {
                outbound: 3,
                inbound: 4,
                seeking: Cycle::of_seconds(5, 10),
                settled: Cycle::of_seconds(3, 15),
                few: 1,
                advertise_every: Duration::from_secs(30),
                ..common
            },
        }
    }
}

/// Whether an adapter is scanning, and until when.
#[derive(Clone, Debug)]
pub(crate) struct Duty {
    is_on: bool,
    until: Time,
}

impl Duty {
    /// Starts with a scan at `now`.
    pub(crate) const fn new(now: Time) -> Self {
        Self { is_on: false, until: now }
    }

    /// Returns true to start scanning, false to stop, and `None` for no change. An adapter that is
    /// `connecting` does not scan, and starts again right after.
    pub(crate) fn turn(&mut self, now: Time, cycle: Cycle, connecting: bool) -> Option<bool> {
        if connecting {
            self.until = now;
            return std::mem::take(&mut self.is_on).then_some(false);
        }
        // The cycle may have changed to one with a shorter phase.
        self.until = self.until.min(now + if self.is_on { cycle.on } else { cycle.off });
        if now < self.until {
            return None;
        }
        self.is_on = !self.is_on;
        self.until = now + if self.is_on { cycle.on } else { cycle.off };
        Some(self.is_on)
    }

    /// Returns when to call `turn` again.
    pub(crate) const fn until(&self) -> Time {
        self.until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Time {
        Time::ZERO + Duration::from_secs(seconds)
    }

    #[test]
    fn scanning_follows_duty_cycle_and_pauses_while_connecting() {
        let cycle = Cycle::of_seconds(5, 10);
        let mut duty = Duty::new(at(0));
        let mut turn = |seconds, connecting| duty.turn(at(seconds), cycle, connecting);
        assert_eq!(turn(0, false), Some(true));
        assert_eq!(turn(4, false), None);
        assert_eq!(turn(5, false), Some(false));
        assert_eq!(turn(14, false), None);
        assert_eq!(turn(15, false), Some(true));
        assert_eq!(turn(16, true), Some(false));
        assert_eq!(turn(17, true), None);
        assert_eq!(turn(18, false), Some(true));
        assert_eq!(duty.until(), at(23));
    }

    #[test]
    fn mobile_profile_scans_less_than_desktop() {
        let (phone, laptop) = (Profile::Mobile.policy(), Profile::Desktop.policy());
        let share = |cycle: Cycle| cycle.on.as_secs() * 100 / (cycle.on + cycle.off).as_secs();
        assert_eq!((share(laptop.seeking), share(laptop.settled)), (90, 33));
        assert_eq!((share(phone.seeking), share(phone.settled)), (33, 16));
        assert!(phone.outbound + phone.inbound <= 7);
    }
}
