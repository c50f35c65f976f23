//! The results of each ten minutes, so that a good start cannot hide a later slowdown.

use std::time::Duration;

use super::MIN_PERCENT_ON_TIME;
use super::table::PERIOD;
use crate::network::Network;
use crate::report::Section;

const WINDOW: Duration = Duration::from_secs(600);
const PERIODS_PER_WINDOW: u32 = (WINDOW.as_secs() / PERIOD.as_secs()) as u32;

pub(super) struct Windows {
    /// The bets that are due in each window, and how many of them were on time.
    bets: Vec<(usize, usize)>,
    /// Taken at the start of each window, and at the end.
    readings: Vec<Reading>,
}

/// The cumulative CPU time and disk writes of all validators.
struct Reading {
    elapsed: Duration,
    cpu_time: Duration,
    written_bytes: u64,
}

impl Windows {
    pub(super) fn new(periods: u32, bets_per_period: usize) -> Self {
        let starts = (0..periods).step_by(PERIODS_PER_WINDOW as usize);
        let due = |start| PERIODS_PER_WINDOW.min(periods - start) as usize * bets_per_period;
        Self { bets: starts.map(|start| (due(start), 0)).collect(), readings: Vec::new() }
    }

    /// Counts a bet that was due in this period and was final on time.
    pub(super) fn count_on_time(&mut self, period: u32) {
        self.bets[(period / PERIODS_PER_WINDOW) as usize].1 += 1;
    }

    /// Whether a window has begun that has no reading yet.
    pub(super) fn is_reading_due(&self, elapsed: Duration) -> bool {
        let count = self.readings.len();
        count < self.bets.len() && elapsed >= WINDOW * count as u32
    }

    pub(super) fn add_reading(&mut self, elapsed: Duration, network: &Network) {
        if let (Some(cpu_time), Some(written_bytes)) = (network.cpu_time(), network.written_bytes())
        {
            self.readings.push(Reading { elapsed, cpu_time, written_bytes });
        }
    }

    pub(super) fn report(&self, section: &mut Section) {
        let percent = |(due, on_time): &(usize, usize)| 100.0 * *on_time as f64 / *due as f64;
        let percents: Vec<f64> = self.bets.iter().map(percent).collect();
        let worst = percents.iter().copied().reduce(f64::min);
        section
            .add("worst_percent_on_time", "the same in the worst ten minutes, %", worst)
            .at_least(MIN_PERCENT_ON_TIME);
        let pairs = self.readings.iter().zip(self.readings.iter().skip(1));
        for (index, (percent, (from, to))) in percents.iter().zip(pairs).enumerate() {
            let seconds = (to.elapsed - from.elapsed).as_secs_f64();
            section.notes.push(format!(
                "from minute {}: {percent:.2} % on time; all validators use {:.2} cores and write \
                 {:.1} MB/s",
                10 * index,
                (to.cpu_time - from.cpu_time).as_secs_f64() / seconds,
                (to.written_bytes - from.written_bytes) as f64 / 1e6 / seconds,
            ));
        }
    }
}
