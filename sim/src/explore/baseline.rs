//! Compares a swarm of drawn runs with the usual behaviour of the core. A single run has to allow for
//! bad luck, but medians over many runs are stable, and common rejections always occur.

use bitcraps_protocol::collections::SortedMap;

use crate::coverage;
use crate::run::RunReport;
use crate::timing::Percentiles;

/// Minimum number of drawn runs for the comparison.
pub(crate) const RUNS: usize = 200;

/// A quantity of a run, and the limit for its median.
struct Measure {
    name: &'static str,
    of: fn(&RunReport) -> Option<u64>,
    limit: u64,
}

/// Each limit is about twice the usual median.
const MEASURES: [Measure; 4] = [
    Measure { name: "ms to final", of: |it| millis(it.timing.to_final), limit: 400 },
    Measure { name: "ms to dice", of: |it| millis(it.timing.to_dice), limit: 280 },
    Measure {
        name: "nullified views per 1,000",
        of: |it| (1_000 * it.tally.nullified).checked_div(it.tally.view),
        limit: 130,
    },
    Measure {
        name: "bytes per block and node",
        of: |it| it.traffic.bytes.checked_div(it.tally.height * it.config.node_count() as u64),
        limit: 7_000,
    },
];

fn millis(times: Percentiles) -> Option<u64> {
    (times.count > 0).then_some(times.p50_us / 1_000)
}

/// Describes each median of `drawn` that exceeds its limit.
pub(crate) fn regressions(drawn: &[&RunReport]) -> Vec<String> {
    let check = |Measure { name, of, limit }: &Measure| {
        let mut values: Vec<u64> = drawn.iter().filter_map(|report| of(report)).collect();
        values.sort_unstable();
        let median = values.get(values.len() / 2).filter(|_| drawn.len() >= RUNS)?;
        (median > limit)
            .then(|| format!("the median run has {median} {name}; the limit is {limit}"))
    };
    MEASURES.iter().filter_map(check).collect()
}

/// Returns the common rejections and faults that no run of `drawn` has triggered.
pub(crate) fn missing_guards(drawn: &[&RunReport]) -> Vec<String> {
    if drawn.len() < RUNS {
        return Vec::new();
    }
    let counters: SortedMap<_, _> = drawn.iter().flat_map(|it| it.counters.clone()).collect();
    coverage::missed_common(&counters).into_iter().map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::RunConfig;

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn only_a_large_swarm_is_compared() {
        let config = RunConfig { faulty_ms: 3_000, stabilises_ms: 3_000, ..RunConfig::dealt() };
        let mut report = config.run().report;
        assert_eq!(regressions(&[&report; RUNS]), [""; 0]);
        report.timing.to_final.p50_us = 401_000;
        let expected = "the median run has 401 ms to final; the limit is 400";
        assert_eq!(regressions(&[&report; RUNS]), [expected]);
        assert!(missing_guards(&[&report; RUNS]).contains(&"Fault::BadShare".to_owned()));
        let few = [&report; RUNS - 1];
        assert_eq!((regressions(&few), missing_guards(&few)), (vec![], vec![]));
    }
}
