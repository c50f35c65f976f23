//! Rate-limits the log lines of a lasting fault, at intervals that grow to a day.

use std::time::Duration;

use bitcraps_protocol::time::Time;

/// The intervals between lines after the burst, in seconds. The last one repeats.
const INTERVALS: [u64; 5] = [60, 600, 3600, 6 * 3600, 24 * 3600];
/// The time without an event after which the next one counts as a new fault.
const RESET_AFTER: Duration = Duration::from_secs(3600);

/// The rate limit of one fault.
pub(crate) struct Throttle {
    burst: usize,
    admitted: usize,
    suppressed: u64,
    last_event: Time,
    next_line: Time,
}

impl Throttle {
    /// Creates a limit that admits the first `burst` events at once.
    pub(crate) const fn new(burst: usize) -> Self {
        Self { burst, admitted: 0, suppressed: 0, last_event: Time::ZERO, next_line: Time::ZERO }
    }

    /// Counts an event. If it may be logged, returns how many were suppressed since the last line.
    pub(crate) fn admit(&mut self, now: Time) -> Option<u64> {
        if now.since(std::mem::replace(&mut self.last_event, now)) >= RESET_AFTER {
            self.admitted = 0;
        } else if now < self.next_line {
            self.suppressed += 1;
            return None;
        }
        self.admitted += 1;
        let step = self.admitted.checked_sub(self.burst);
        let seconds = step.map_or(0, |step| INTERVALS[step.min(INTERVALS.len() - 1)]);
        self.next_line = now + Duration::from_secs(seconds);
        Some(std::mem::take(&mut self.suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn month_of_faults_gives_a_line_a_day_and_a_new_fault_one_at_once() {
        let mut throttle = Throttle::new(1);
        let mut admit = |seconds| throttle.admit(Time::ZERO + Duration::from_secs(seconds));
        let month = 30 * 24 * 3600;
        let lines: Vec<_> = (0..month).step_by(10).filter_map(&mut admit).collect();
        assert_eq!(lines, [&[0, 5, 59, 359, 2159][..], &[8639; 29]].concat());
        assert_eq!([3600, 3610, 3660].map(|it| admit(month + it)), [Some(6053), None, Some(1)]);
    }
}
