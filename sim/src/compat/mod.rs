//! Deprecated items. Each stays available at its released path through a re-export.
//!
//! [`Config`](config::Config) cannot gain a field, so it and all items that take, return or contain
//! it convert to their successors.

#![expect(deprecated, reason = "deprecated items use each other")]

/// Defines the conversions between a released type and its successor, given the field to convert,
/// the fields that they share, and the values of those that only the successor has.
macro_rules! conversions {
    ($old:ty, $new:ty, $converted:ident; $($field:ident),* $(; $($added:tt)*)?) => {
        impl From<$old> for $new {
            fn from(old: $old) -> Self {
                Self { $converted: old.$converted.into(), $($field: old.$field,)* $($($added)*)? }
            }
        }

        impl From<$new> for $old {
            fn from(new: $new) -> Self {
                Self { $converted: new.$converted.into(), $($field: new.$field),* }
            }
        }
    };
}

pub(crate) mod canary;
pub(crate) mod config;
pub(crate) mod failure;
pub(crate) mod messages;
pub(crate) mod names;
pub(crate) mod run;
pub(crate) mod runner;
pub(crate) mod scenario;
pub(crate) mod world;

fn convert<T, U: From<T>>(items: Vec<T>) -> Vec<U> {
    items.into_iter().map(U::from).collect()
}

fn upgraded(reports: &[run::Report]) -> Vec<crate::run::RunReport> {
    convert(reports.to_vec())
}

pub(crate) mod adversary {
    use super::config::Config;
    use crate::adversary::{Attacker, Part, Round};
    use crate::config::RunConfig;

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `RunConfig::with_twins`")]
    pub fn twins(nodes: u16, seed: u64, rounds: Vec<Round>) -> Config {
        RunConfig::with_twins(nodes, seed, rounds).into()
    }

    impl Part {
        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `new`")]
        pub fn of(config: &Config, node: usize, nth: usize) -> Self {
            Self::new(&config.upgraded(), node, nth)
        }
    }

    impl Attacker<'_> {
        /// The former name of [`Attacker::index`].
        #[doc(hidden)]
        #[deprecated(since = "0.5.0", note = "use `index`")]
        pub fn place(&self) -> usize {
            self.index()
        }
    }
}

pub(crate) mod plan {
    use std::collections::BTreeSet;

    use bitcraps_protocol::rng::Rng;

    use super::config::Config;
    use crate::decision::TimedFault;
    use crate::plan::{Roles, timed_faults};

    impl Roles {
        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `draw`")]
        pub fn drawn(config: &Config, rng: &Rng) -> Self {
            Self::draw(&config.upgraded(), rng)
        }
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `Roles::outcasts`")]
    pub fn outcasts(config: &Config, roles: &Roles) -> BTreeSet<usize> {
        roles.outcasts(&config.upgraded())
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `Roles::absentee`")]
    pub fn absentee(config: &Config, roles: &Roles) -> Option<usize> {
        roles.absentee(&config.upgraded())
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `timed_faults`")]
    pub fn draw(config: &Config, roles: &Roles, rng: &Rng) -> Vec<(u64, TimedFault)> {
        timed_faults(&config.upgraded(), roles, rng)
    }
}

pub(crate) mod show {
    use super::run::{Outcome, Report};
    use crate::recorder::Timeline;
    use crate::run::RunOutcome;
    use crate::show::{render, render_view};
    use crate::verdict::Requested;

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `render`")]
    pub fn html(outcome: &Outcome) -> String {
        let requested = Requested::implied_by(std::slice::from_ref(&outcome.report));
        let timeline = outcome.timeline.clone();
        render(&RunOutcome { timeline, ..outcome.without_timeline() }, &requested)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `render_view`")]
    pub fn page(report: &Report, timeline: &Timeline, view: Option<u64>) -> String {
        let requested = Requested::implied_by(std::slice::from_ref(report));
        render_view(&report.upgraded(), timeline, view, &requested)
    }
}

pub(crate) mod shrink {
    use super::failure::Failure;
    use super::runner::RunOptions;

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `Runner::shrink`")]
    pub fn shrink(failure: Failure, attempts: u32, seen: impl FnMut(&Failure)) -> Failure {
        RunOptions::new().shrink(failure, attempts, seen)
    }
}

pub(crate) mod sometimes {
    use super::run::Report;

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `unreached`")]
    pub fn missed(reports: &[Report], is_drawn: impl Fn(&Report) -> bool) -> Vec<String> {
        let drawn = reports.iter().filter(|report| is_drawn(report));
        let drawn: Vec<_> = drawn.map(Report::upgraded).collect();
        crate::sometimes::unreached(&Vec::from_iter(&drawn))
    }
}

pub(crate) mod swarm {
    use std::collections::BTreeMap;
    use std::path::Path;

    use super::config::Config;
    use super::failure::Failure;
    use super::run::Report;
    use super::runner::RunOptions;
    use super::{convert, upgraded};
    use crate::swarm::{Summary, Swarm, count_faces, merge_reports, read_reports};
    use crate::sweep::Point;
    use crate::verdict::Requested;

    impl Swarm {
        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `Runner::swarm`")]
        pub fn run(
            &self,
            config: impl Fn(u64) -> Config + Sync,
            seen: impl FnMut(&Report, Option<&Failure>),
        ) -> Vec<Report> {
            RunOptions::new().swarm(self, config, seen)
        }

        /// Like [`Self::run`], but stops at the first error of `config` or `seen`, and returns it
        /// with the reports so far.
        #[doc(hidden)]
        #[deprecated(since = "0.5.0", note = "use `Runner::try_swarm`")]
        pub fn try_run(
            &self,
            config: impl Fn(u64) -> anyhow::Result<Config> + Sync,
            seen: impl FnMut(&Report, Option<&Failure>) -> anyhow::Result<()>,
        ) -> (Vec<Report>, anyhow::Result<()>) {
            RunOptions::new().try_swarm(self, config, seen)
        }
    }

    impl Summary {
        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `new` and `Requested::inferred`")]
        pub fn of(reports: &[Report]) -> Self {
            let reports = upgraded(reports);
            Self::new(&reports, &Requested::inferred(&reports))
        }

        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `new`")]
        pub fn with(reports: &[Report], requested: &Requested) -> Self {
            Self::new(&upgraded(reports), requested)
        }
    }

    impl Point {
        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `new`")]
        pub fn of(value: f64, reports: &[Report]) -> Self {
            Self::new(value, &upgraded(reports))
        }
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `count_faces`")]
    pub fn faces(reports: &[Report]) -> BTreeMap<String, Vec<u64>> {
        count_faces(&upgraded(reports))
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `Requested::unmet`")]
    pub fn vacuous(reports: &[Report]) -> Vec<String> {
        Requested::default().missing(reports)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `read_reports`")]
    pub fn read(path: &Path) -> anyhow::Result<Vec<Report>> {
        read_reports(path).map(convert)
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `merge_reports`")]
    pub fn merge(reports: Vec<Report>) -> Vec<Report> {
        convert(merge_reports(convert(reports)))
    }
}

pub(crate) mod verdict {
    use super::config::Config;
    use super::run::Report;
    use super::upgraded;
    use crate::verdict::Requested;

    impl Requested {
        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `inferred`")]
        pub fn implied_by(reports: &[Report]) -> Self {
            Self::inferred(&upgraded(reports))
        }

        #[doc(hidden)]
        #[deprecated(since = "0.6.0", note = "use `unmet`")]
        pub fn missing(&self, reports: &[Report]) -> Vec<String> {
            self.unmet(&upgraded(reports))
        }
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `RunReport::settled_rolls`")]
    pub fn settled_rolls(report: &Report) -> u64 {
        report.upgraded().settled_rolls()
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `RunReport::bets`")]
    pub fn bets(report: &Report) -> u64 {
        report.upgraded().bets()
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `RunReport::workload_happened`")]
    pub fn workload_happened(report: &Report) -> bool {
        report.upgraded().workload_happened()
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `RunReport::warnings`")]
    pub fn warnings(report: &Report) -> Vec<String> {
        report.upgraded().warnings()
    }

    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `RunConfig::beyond_tolerance`")]
    pub fn beyond_tolerance(config: &Config) -> Option<String> {
        config.upgraded().beyond_tolerance()
    }
}
