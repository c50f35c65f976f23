//! The two clocks of a host: a monotonic one that drives the node and advances during suspend, and
//! the wall clock, which the node only reports to peers.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bitcraps_protocol::time::Time;

/// The start of 2026. A clock before it has not been set.
pub(crate) const MIN_CLOCK_MS: u64 = 1_767_225_600_000;

/// A monotonic clock that starts at [`Time::ZERO`].
#[derive(Clone, Debug)]
pub struct Clock {
    origin: Reading,
}

impl Clock {
    /// Starts a clock.
    pub fn start() -> Self {
        Self { origin: read() }
    }

    /// The time since the start. On Linux, macOS and Windows it includes the time for which the
    /// machine was suspended; elsewhere deadlines may fire late after that, but never early.
    pub fn now(&self) -> Time {
        Time::ZERO + since(&self.origin)
    }
}

/// The wall clock in milliseconds since the Unix epoch; 0 if it is set to an earlier time.
pub fn unix_ms() -> u64 {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX)
}

/// The CPU time that the calling thread has used; `None` except on Linux.
pub(crate) fn thread_cpu_time() -> Option<Duration> {
    #[cfg(target_os = "linux")]
    return Some(read_clock(rustix::time::ClockId::ThreadCPUTime));
    #[cfg(not(target_os = "linux"))]
    None
}

#[cfg(unix)]
type Reading = Duration;

#[cfg(unix)]
fn read() -> Reading {
    #[cfg(target_os = "linux")]
    return read_clock(rustix::time::ClockId::Boottime);
    // On macOS this clock advances during sleep, unlike the one behind `Instant`.
    #[cfg(not(target_os = "linux"))]
    read_clock(rustix::time::ClockId::Monotonic)
}

#[cfg(unix)]
fn read_clock(clock: rustix::time::ClockId) -> Duration {
    let reading = rustix::time::clock_gettime(clock);
    let seconds = u64::try_from(reading.tv_sec).unwrap_or_default();
    let nanos = u32::try_from(reading.tv_nsec).unwrap_or_default();
    Duration::new(seconds, nanos)
}

#[cfg(unix)]
fn since(origin: &Reading) -> Duration {
    read().saturating_sub(*origin)
}

#[cfg(not(unix))]
type Reading = std::time::Instant;

#[cfg(not(unix))]
fn read() -> Reading {
    Reading::now()
}

#[cfg(not(unix))]
fn since(origin: &Reading) -> Duration {
    origin.elapsed()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clock_starts_at_zero_and_goes_forward() {
        let clock = Clock::start();
        let first = clock.now();
        std::thread::sleep(Duration::from_millis(2));
        let second = clock.now();
        assert!(first < Time::from_micros(1_000_000));
        assert!(second - first >= Duration::from_millis(2));
    }

    #[test]
    fn the_wall_clock_is_set_after_the_year_2020() {
        assert!(unix_ms() > 1_577_836_800_000);
    }
}
