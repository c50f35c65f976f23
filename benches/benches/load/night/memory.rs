//! The validators' resident memory over time, and the test of whether it is level.

use std::fs;
use std::time::Duration;

use serde_json::json;

use crate::report::Section;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

/// Memory is level if no validator's median in the last quarter of the run exceeds that in the
/// second by more than this. The first quarter is left out, because caches fill in it.
const MAX_GROWTH_PERCENT: f64 = 10.0;

pub(super) struct Memory {
    pids: Vec<u32>,
    /// Each validator's samples, in megabytes.
    samples: Vec<Vec<f64>>,
    sample_at: Duration,
}

impl Memory {
    pub(super) fn new(pids: Vec<u32>) -> Self {
        Self { samples: vec![Vec::new(); pids.len()], pids, sample_at: Duration::ZERO }
    }

    pub(super) fn sample_if_due(&mut self, elapsed: Duration) {
        if elapsed < self.sample_at {
            return;
        }
        self.sample_at += SAMPLE_INTERVAL;
        for (pid, samples) in self.pids.iter().zip(&mut self.samples) {
            samples.extend(resident_megabytes(*pid));
        }
    }

    pub(super) fn latest(&self) -> Vec<f64> {
        self.samples.iter().filter_map(|samples| samples.last().copied()).collect()
    }

    pub(super) fn report(&self, section: &mut Section) {
        let quarters: Vec<_> = self.samples.iter().filter_map(|it| quarter_medians(it)).collect();
        let growth = quarters.iter().map(|[_, second, _, last]| 100.0 * (last / second - 1.0));
        let (label, growth) =
            ("RSS growth from the 2nd to the 4th quarter, %", growth.reduce(f64::max));
        section.add("rss_growth_percent", label, growth).at_most(MAX_GROWTH_PERCENT);
        let largest = self.samples.iter().flatten().copied().reduce(f64::max);
        section.add("largest_rss_mb", "largest validator RSS, MB", largest);
        for (index, medians) in quarters.iter().enumerate() {
            section
                .notes
                .push(format!("validator {index}, median RSS by quarter: {medians:.0?} MB"));
        }
        section.series = json!({ "rss_mb_by_validator_and_second": self.samples });
    }
}

/// Returns `None` if there are fewer than four samples.
fn quarter_medians(samples: &[f64]) -> Option<[f64; 4]> {
    let median = |quarter: usize| {
        let bound = |quarter| quarter * samples.len() / 4;
        let mut samples = samples[bound(quarter)..bound(quarter + 1)].to_vec();
        samples.sort_by(f64::total_cmp);
        samples[samples.len() / 2]
    };
    (samples.len() >= 4).then(|| std::array::from_fn(median))
}

fn resident_megabytes(pid: u32) -> Option<f64> {
    // proc_pid_statm(5): the second field is the resident set, in pages.
    let statm = fs::read_to_string(format!("/proc/{pid}/statm")).ok()?;
    let pages: usize = statm.split_whitespace().nth(1)?.parse().ok()?;
    Some((pages * rustix::param::page_size()) as f64 / 1e6)
}
