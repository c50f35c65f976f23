//! Validity of a run beyond its checks: whether the requested events happened, and whether a
//! violation is to be expected.

use std::fmt;

use bitcraps_protocol::collections::SortedSet;
use serde::{Deserialize, Serialize};

use crate::config::{Faults, RunConfig};
use crate::run::RunReport;

/// Number of drawn runs at which each kind of drawn fault must have happened. A single drawn fault
/// may have no effect, such as the crash of a node that is down already.
const DRAWN_RUNS: usize = 50;

/// Expected number of frame faults at or above which it is an error if none happened.
const EXPECTED: u64 = 50;

/// The counter of runs in which honest founders have refused a proposal of older first rules.
pub(crate) const OLDER_RULES_REFUSED: &str = "older first rules refused";

/// The result of one or more runs, from best to worst; see
/// [`Summary::verdict`](crate::swarm::Summary::verdict).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Verdict {
    /// No check failed, the game was played, and the [`Requested`] events happened. Faults
    /// that did less than was asked are among the [warnings](RunReport::warnings).
    Passed,
    /// No check failed, but something was not tested.
    Incomplete,
    /// A check failed.
    Violated,
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Passed => "PASSED",
            Self::Incomplete => "INCOMPLETE",
            Self::Violated => "VIOLATED",
        })
    }
}

/// The events that the user requested. If they do not happen, the test proves nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Requested {
    /// If the configurations are drawn from seeds: the faults that were requested in addition.
    /// Otherwise all faults of the configurations count as requested.
    pub among_drawn: Option<Faults>,
    /// Strategies that must be followed.
    pub strategies: Vec<String>,
    /// Number of changes of the validators.
    pub changes: u16,
    /// Number of exclusions.
    pub exclusions: u16,
    /// Number of settled rolls.
    pub rolls: u32,
    /// Whether hostile validators were requested in addition to drawn configurations.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub attacks_among_drawn: bool,
    /// Whether not even a roll is needed, as for a saved failure, which only has to stop failing.
    #[serde(skip)]
    pub only_checks: bool,
}

/// The configured faults that never acted in a run. Its
/// [`ineffective_faults`](RunReport::ineffective_faults) give the reasons.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct IdleFaults {
    /// The first hundred such faults of the timeline.
    pub scripted: Vec<String>,
    /// The kinds of random faults of which none acted.
    pub kinds: Vec<String>,
}

/// Computes a number from a report.
type Measure = fn(&RunReport) -> u64;

impl Requested {
    /// Returns a request for nothing, not even for the faults that a configuration enables.
    pub fn nothing() -> Self {
        Self { among_drawn: Some(Faults::default()), ..Self::default() }
    }

    /// Returns what the configurations of `reports` request, as far as it cannot have been drawn.
    pub fn inferred(reports: &[RunReport]) -> Self {
        let Some((first, rest)) =
            reports.split_first().filter(|_| !reports.iter().all(RunReport::is_drawn))
        else {
            return Self::nothing();
        };
        // What all runs have in common was not drawn.
        let common = |of: fn(&RunConfig) -> u32| {
            let is_common = rest.iter().all(|it| of(&it.config) == of(&first.config));
            if is_common { of(&first.config) } else { 0 }
        };
        Self {
            rolls: common(|config| config.workload.rolls),
            changes: common(|config| config.changes.into()) as u16,
            exclusions: common(|config| config.exclusions.into()) as u16,
            ..Self::default()
        }
    }

    /// Returns the requested events that happened in no run. Each item names a fault, a strategy,
    /// or the first change, exclusion or roll that is missing.
    pub fn unmet(&self, reports: &[RunReport]) -> Vec<String> {
        let mut missing = Vec::new();
        if self.only_checks {
            return missing;
        }
        // A violation ends a run early.
        if !reports.is_empty() && reports.iter().all(|report| report.violation.is_none()) {
            missing.extend(self.missing_timed_faults(reports));
            missing.extend(self.missing_play(reports));
            missing.extend(self.missing_attack(reports));
            missing.extend(self.faults_idle_in_all(reports));
        }
        if self.among_drawn.is_none() || reports.len() >= DRAWN_RUNS {
            missing.extend(missing_frame_faults(reports));
        }
        let mut seen = SortedSet::new();
        missing.retain(|name| seen.insert(name.clone()));
        missing
    }

    /// Names the attack that is missing, if hostile validators with drawn strategies never acted.
    /// Those without a strategy act by their silence, or by a script.
    fn missing_attack(&self, reports: &[RunReport]) -> Option<String> {
        let is_idle = |report: &RunReport| {
            let RunConfig { byzantine, strategies, .. } = &report.config;
            *byzantine > 0
                && !strategies.is_empty()
                && !strategies.iter().any(|name| report.followed.contains_key(name))
                && !report.counters.contains_key(OLDER_RULES_REFUSED)
        };
        // Named strategies are reported one by one.
        let is_requested =
            self.strategies.is_empty() && (self.among_drawn.is_none() || self.attacks_among_drawn);
        (is_requested && reports.iter().all(is_idle))
            .then(|| "an attack of a hostile validator".to_owned())
    }

    /// Returns the requested faults that acted in no run.
    fn faults_idle_in_all(&self, reports: &[RunReport]) -> Vec<String> {
        let Some((first, rest)) = reports.split_first() else { return Vec::new() };
        let IdleFaults { scripted, kinds } = &first.idle_faults;
        let scripted = scripted
            .iter()
            .filter(|name| rest.iter().all(|other| other.idle_faults.scripted.contains(name)));
        let kinds = kinds.iter().filter(|name| {
            self.among_drawn.is_none()
                && rest.iter().all(|other| other.idle_faults.kinds.contains(name))
        });
        scripted.chain(kinds).cloned().collect()
    }

    fn missing_timed_faults(&self, reports: &[RunReport]) -> Vec<String> {
        let asked = self.among_drawn.filter(|_| reports.len() < DRAWN_RUNS);
        let is_enabled = |of: fn(Faults) -> u16| {
            reports.iter().any(|report| of(asked.unwrap_or(report.config.faults)) > 0)
        };
        let happened = |name: &&str| reports.iter().any(|it| it.counters.contains_key(*name));
        let kinds = [
            (&["crash"][..], (|faults| faults.crashes) as fn(Faults) -> u16),
            (&["disk lied"], |faults| faults.liars),
            (&["disk wiped"], |faults| faults.wipes),
            (&["damaged journal refused"], |faults| faults.rotten),
            (&["wall clock jumped"], |faults| faults.clock_jumps),
            (&["partition", "one-way partition"], |faults| faults.cuts),
        ];
        let missing =
            kinds.iter().filter(|(names, of)| is_enabled(*of) && !names.iter().any(happened));
        missing.map(|(names, _)| names[0].to_owned()).collect()
    }

    fn missing_play(&self, reports: &[RunReport]) -> Vec<String> {
        let is_idle = |name: &&String| !reports.iter().any(|it| it.followed.contains_key(*name));
        let idle = self.strategies.iter().filter(is_idle);
        let mut missing: Vec<_> = idle.map(|name| format!("strategy {name}")).collect();
        let goals: [(&str, u64, Measure); 3] = [
            ("validator change", self.changes.into(), |report| report.changed.len() as u64),
            ("exclusion", self.exclusions.into(), |report| {
                report.counters.get("member excluded").copied().unwrap_or(0)
            }),
            ("settled roll", self.rolls.into(), RunReport::settled_rolls),
        ];
        let features = [
            (
                "light node followed the chain",
                (|config| config.light > 0) as fn(&RunConfig) -> bool,
            ),
            ("relay forwarded", |config| config.relays > 0 && config.private),
        ];
        for (name, is_enabled) in features.into_iter().filter(|_| self.among_drawn.is_none()) {
            let happened = reports.iter().any(|report| report.counters.contains_key(name));
            if !happened && reports.iter().any(|report| is_enabled(&report.config)) {
                missing.push(name.to_owned());
            }
        }
        let nights = || reports.iter().filter_map(|report| report.nights.as_ref());
        if nights().next().is_some() && nights().all(|nights| nights.results.is_empty()) {
            missing.push("a tournament with a checked result".to_owned());
        }
        for (name, asked, measure) in goals {
            let most = reports.iter().map(measure).max().unwrap_or(0);
            if most < asked {
                missing.push(format!("{name} {} of the {asked} asked for", most + 1));
            }
        }
        missing
    }
}

fn missing_frame_faults(reports: &[RunReport]) -> Vec<String> {
    let rates: [(&str, Measure, Measure); 4] = [
        (
            "frame lost",
            |it| it.config.faults.loss_ppm.into(),
            |it| it.traffic.lost + it.traffic.resent,
        ),
        ("burst of losses", |it| it.config.faults.burst_ppm.into(), |it| it.traffic.bursts),
        (
            "frame duplicated",
            |it| u64::from(it.config.faults.duplicate_ppm) * u64::from(it.config.link.datagram),
            |it| it.traffic.duplicated,
        ),
        ("frame delayed", |it| it.config.faults.delay_ppm.into(), |it| it.traffic.delayed),
    ];
    let missing = rates.into_iter().filter(|(_, rate, happened)| {
        let expected: u64 = reports.iter().map(|it| rate(it) * it.traffic.sent / 4_000_000).sum();
        expected >= EXPECTED && reports.iter().all(|report| happened(report) == 0)
    });
    missing.map(|(name, ..)| name.to_owned()).collect()
}

impl RunReport {
    /// Returns the number of rolls in final blocks.
    pub fn settled_rolls(&self) -> u64 {
        self.tally.rolls.iter().sum()
    }

    /// Returns the number of bets in final blocks.
    pub fn bets(&self) -> u64 {
        self.tally.bets.values().sum()
    }

    /// Whether the game was played: at least one bet was made and one roll settled.
    pub fn workload_happened(&self) -> bool {
        self.bets() > 0 && self.settled_rolls() > 0
    }

    /// Returns the warnings that limit how far the report can be trusted.
    pub fn warnings(&self) -> Vec<String> {
        let is_idle = self.violation.is_none() && !self.workload_happened();
        let idle = is_idle.then(|| {
            format!(
                "the workload never happened: {} bets, {} settled rolls. The run says nothing \
                 about the game. Use --rolls 10 or a longer --until.",
                self.bets(),
                self.settled_rolls()
            )
        });
        let faults = self.ineffective_faults.iter().cloned();
        self.config
            .beyond_tolerance()
            .into_iter()
            .chain(self.config.size_warning())
            .chain(idle)
            .chain(faults)
            .chain(self.nights.iter().flat_map(|nights| nights.warnings.clone()))
            .collect()
    }

    /// Whether the configuration is the one that its seed draws.
    pub(crate) fn is_drawn(&self) -> bool {
        self.config == RunConfig::drawn(self.config.seed)
    }
}

impl RunConfig {
    /// Returns a warning if more validators are faulty than the network tolerates.
    pub fn beyond_tolerance(&self) -> Option<String> {
        let (faulty, tolerated) = (self.faulty(), self.tolerated());
        (faulty > tolerated).then(|| {
            format!(
                "too many faulty validators: {faulty} of {}, where the protocol tolerates \
                 {tolerated}. A violation is expected and is not a bug. Use --nodes {} to tolerate \
                 {faulty}.",
                self.nodes,
                3 * u32::from(faulty) + 1
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report() -> RunReport {
        let config = RunConfig { faulty_ms: 1, stabilises_ms: 1, blocks: 1, ..RunConfig::dealt() };
        config.run().report
    }

    #[test]
    fn a_drawn_fault_must_happen_only_in_a_large_swarm() {
        let mut report = report();
        report.config.faults.crashes = 1;
        let missing = |among_drawn, runs| {
            Requested { among_drawn, ..Requested::default() }.unmet(&vec![report.clone(); runs])
        };
        assert_eq!(missing(None, 1), ["crash"]);
        assert_eq!(missing(Some(Faults::default()), 1), [""; 0]);
        assert_eq!(missing(Some(Faults::default()), DRAWN_RUNS), ["crash"]);
        assert_eq!(missing(Some(Faults { cuts: 1, ..Faults::default() }), 1), ["partition"]);
    }

    #[test]
    fn hostile_validators_and_faults_must_act_in_some_run() {
        let active = report();
        let mut idle = active.clone();
        (idle.config.byzantine, idle.config.strategies) = (1, vec!["censor".to_owned()]);
        idle.idle_faults = IdleFaults { scripted: vec!["wipe".into()], kinds: vec!["loss".into()] };
        let (attack, drawn) = ("an attack of a hostile validator", Requested::nothing());
        for (requested, expected) in [
            (Requested::default(), &[attack, "wipe", "loss"][..]),
            (drawn.clone(), &["wipe"]),
            (Requested { attacks_among_drawn: true, ..drawn }, &[attack, "wipe"]),
            (Requested { only_checks: true, ..Requested::default() }, &[]),
        ] {
            assert_eq!(requested.unmet(std::slice::from_ref(&idle)), expected);
            assert_eq!(requested.unmet(&[idle.clone(), active.clone()]), [""; 0]);
        }
    }

    #[test]
    fn strategies_changes_and_rolls_must_happen_as_asked() {
        let mut report = report();
        report.followed.insert("censor".to_owned(), 1);
        report.tally.rolls = [0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0];
        let strategies = vec!["censor".to_owned(), "deaf".to_owned()];
        let requested = Requested { strategies, changes: 3, rolls: 5, ..Requested::default() };
        let expected = [
            "strategy deaf",
            "validator change 1 of the 3 asked for",
            "settled roll 3 of the 5 asked for",
        ];
        assert_eq!(requested.unmet(&[report]), expected);
    }
}
