//! How often the aimed draws of a swarm reach their goals. The checks of a rare state prove nothing
//! if the runs that are meant to reach it usually miss.

use std::fmt;

use bitcraps_protocol::collections::SortedMap;

use crate::config::RunConfig;
use crate::run::RunReport;

/// The number of runs of one aim from which half of them must reach each goal.
const RUNS: u64 = 6;

/// The share of drawn runs that may pass without a settled roll, in percent, and the number of runs
/// from which that is required.
const IDLE_PERCENT: usize = 2;
const RUNS_FOR_ROLLS: usize = 200;

/// The success rate of an aimed draw for one of its goals.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Goal {
    /// The name of the draw.
    pub aim: &'static str,
    /// The counter that it should reach, or the strategy that it should follow.
    pub name: &'static str,
    /// Number of runs that reached it.
    pub reached: u64,
    /// Number of runs with this aim, except those that a violation ended.
    pub runs: u64,
}

impl Goal {
    /// Whether fewer than half of the runs reached it.
    pub const fn is_missed(&self) -> bool {
        2 * self.reached < self.runs
    }
}

impl fmt::Display for Goal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { aim, name, reached, runs } = self;
        write!(formatter, "{aim}: \"{name}\" in {reached} of {runs} runs")
    }
}

/// Returns the goals of the drawn runs among `reports`.
pub fn goals<'a>(reports: impl IntoIterator<Item = &'a RunReport>) -> Vec<Goal> {
    let mut goals = SortedMap::new();
    for report in reports.into_iter().filter(|it| it.violation.is_none()) {
        let (drawn, aim) = RunConfig::drawn_with_aim(report.config.seed);
        let Some(aim) = aim.filter(|_| drawn == report.config) else { continue };
        for name in aim.goals.iter().copied() {
            let new = Goal { aim: aim.name, name, reached: 0, runs: 0 };
            let goal = goals.entry((aim.name, name)).or_insert(new);
            let is_reached =
                report.counters.contains_key(name) || report.followed.contains_key(name);
            goal.reached += u64::from(is_reached);
            goal.runs += 1;
        }
    }
    goals.into_values().collect()
}

/// Describes the goals that the `drawn` runs reach too seldom, including that of a settled roll.
pub(crate) fn missed(drawn: &[&RunReport]) -> Vec<String> {
    let is_missed = |goal: &Goal| goal.runs >= RUNS && goal.is_missed();
    let goals = goals(drawn.iter().copied()).into_iter().filter(is_missed);
    let mut missed: Vec<_> = goals.map(|goal| format!("the goal of {goal}")).collect();
    let runs = drawn.len();
    let idle = drawn.iter().filter(|it| it.violation.is_none() && it.settled_rolls() == 0).count();
    if runs >= RUNS_FOR_ROLLS && 100 * idle >= IDLE_PERCENT * runs {
        missed.push(format!("a settled roll in {idle} of {runs} runs"));
    }
    missed
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reports of these seeds that have settled a roll and reached nothing else.
    fn reports(seeds: impl Iterator<Item = u64>) -> Vec<RunReport> {
        let config = RunConfig { faulty_ms: 1, stabilises_ms: 1, blocks: 1, ..RunConfig::dealt() };
        let mut report = config.run().report;
        report.tally.rolls[5] = 1;
        seeds.map(|seed| RunReport { config: RunConfig::drawn(seed), ..report.clone() }).collect()
    }

    fn missed_by(reports: &[RunReport]) -> Vec<String> {
        missed(&reports.iter().collect::<Vec<_>>())
    }

    fn aim_of(seed: u64) -> Option<&'static str> {
        RunConfig::drawn_with_aim(seed).1.map(|aim| aim.name)
    }

    #[test]
    fn half_of_the_runs_of_an_aim_must_reach_its_goal() {
        let mut reports = reports((1..).filter(|it| aim_of(*it) == Some("key fork")).take(6));
        assert_eq!(missed_by(&reports[..5]), [""; 0]);
        for report in &mut reports[..2] {
            report.counters.insert("key fork repaired".to_owned(), 1);
        }
        let expected = "the goal of key fork: \"key fork repaired\" in 2 of 6 runs";
        assert_eq!(missed_by(&reports), [expected]);
        reports[2].counters.insert("key fork repaired".to_owned(), 1);
        assert_eq!(missed_by(&reports), [""; 0]);
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn under_two_percent_of_runs_may_have_no_roll() {
        let mut reports = reports((1..).filter(|it| aim_of(*it).is_none()).take(200));
        reports[..3].iter_mut().for_each(|report| report.tally.rolls[5] = 0);
        assert_eq!(missed_by(&reports), [""; 0]);
        reports[3].tally.rolls[5] = 0;
        assert_eq!(missed_by(&reports), ["a settled roll in 4 of 200 runs"]);
    }
}
