//! Sweeps: runs that differ in one parameter, each value with several seeds, and their latencies
//! and traffic as a table and as a plot.

mod plot;

use anyhow::{Context as _, ensure};
use serde::Serialize;

use crate::config::RunConfig;
use crate::latency::Latency;
use crate::run::RunReport;
use crate::scenario::{NetworkOptions, units};
use crate::timing::Percentiles;

/// Default number of validators in a sweep of the hostile share: each 10% is one validator.
const HOSTILE_NODES: u16 = 10;

/// A parameter that a sweep can vary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Parameter {
    /// Number of validators [default values: 4,7,10,16]
    Nodes,
    /// Share or number of hostile validators [default values: 0%,10%,20%,30%, of 10 validators]
    Hostile,
    /// Constant latency of links [default values: 5ms,20ms,50ms,100ms]
    Latency,
    /// Share of lost frames [default values: 0%,1%,2%,5%,10%]
    Loss,
}

impl Parameter {
    /// Returns its name on the command line.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Hostile => "hostile",
            Self::Latency => "latency",
            Self::Loss => "loss",
        }
    }

    /// Returns its name and unit as the heading of a column.
    pub const fn column(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Hostile => "hostile_percent",
            Self::Latency => "latency_ms",
            Self::Loss => "loss_percent",
        }
    }

    /// Returns the options for each of the comma-separated `values`, in ascending order, with the
    /// value in the unit of [`Self::column`].
    pub fn variants(
        self,
        base: &NetworkOptions,
        values: Option<&str>,
    ) -> anyhow::Result<Vec<(f64, NetworkOptions)>> {
        let values = values.unwrap_or(match self {
            Self::Nodes => "4,7,10,16",
            Self::Hostile => "0%,10%,20%,30%",
            Self::Latency => "5ms,20ms,50ms,100ms",
            Self::Loss => "0%,1%,2%,5%,10%",
        });
        let (mut varied, mut is_clear) = (Vec::new(), false);
        for value in values.split(',').map(str::trim).filter(|value| !value.is_empty()) {
            let digits = value.bytes().take_while(u8::is_ascii_digit).count();
            let is_group = digits == 3 && value.starts_with('0') && !varied.is_empty();
            ensure!(!is_group, "commas separate the values: write 1000 instead of 1,000");
            let context = || format!("{} = {value}", self.name());
            let options = self.set(base.clone(), value).with_context(context)?;
            let config = options.config(options.seed()).with_context(context)?;
            is_clear |= config.link.clear;
            varied.push((self.value(&config), options));
        }
        ensure!(!varied.is_empty(), "there are no values: separate them with commas, as in 4,7,10");
        // Large networks do not encrypt links by default; bytes are comparable only if none does.
        varied.iter_mut().for_each(|(_, options)| options.clear |= is_clear);
        varied.sort_by(|one, other| one.0.total_cmp(&other.0));
        varied.dedup_by_key(|(value, _)| *value);
        Ok(varied)
    }

    /// Whether `options` set this parameter.
    pub const fn is_set_in(self, options: &NetworkOptions) -> bool {
        match self {
            Self::Nodes => options.nodes.is_some(),
            Self::Hostile => options.byzantine.is_some(),
            Self::Latency => options.latency.is_some(),
            Self::Loss => options.loss.is_some() || options.loss_ppm.is_some(),
        }
    }

    fn set(self, mut options: NetworkOptions, value: &str) -> anyhow::Result<NetworkOptions> {
        match self {
            Self::Nodes => options.nodes = Some(units::number(value)?),
            Self::Hostile => {
                options.byzantine = Some(units::amount(value)?);
                if options.base.is_none() {
                    options.nodes.get_or_insert(HOSTILE_NODES);
                }
                if options.config(options.seed())?.byzantine == 0 {
                    options.strategies.clear();
                }
            }
            Self::Latency => {
                let micros = units::milliseconds(value)?.as_micros() as u64;
                options.latency = Some(Latency::Constant { micros });
            }
            Self::Loss => options.loss = Some(units::rate(value)?),
        }
        Ok(options)
    }

    fn value(self, config: &RunConfig) -> f64 {
        match self {
            Self::Nodes => config.nodes.into(),
            Self::Hostile => {
                (1e4 * f64::from(config.byzantine) / f64::from(config.nodes)).round() / 1e2
            }
            Self::Latency => config.link.latency.typical() as f64 / 1e3,
            Self::Loss => f64::from(config.faults.loss_ppm) / 1e4,
        }
    }
}

/// The result of a sweep.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Sweep {
    /// The parameter that was varied.
    pub parameter: Parameter,
    /// One point for each value, in ascending order.
    pub points: Vec<Point>,
}

/// The runs with one value of the parameter. Failed runs are counted, and not measured.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Point {
    /// The value, in the unit of [`Parameter::column`].
    pub value: f64,
    /// Number of runs.
    pub runs: usize,
    /// Number of failed runs.
    pub failed: usize,
    /// Number of runs that passed without a bet or without a settled roll.
    pub without_workload: usize,
    /// Each run's median time to final, in milliseconds.
    pub to_final_ms: Option<Spread>,
    /// Each run's median time to dice, in milliseconds.
    pub to_dice_ms: Option<Spread>,
    /// Bytes sent per node and final block.
    pub bytes_per_node_and_block: Option<Spread>,
    /// Bytes sent by all nodes in the whole run.
    pub bytes_total: Option<Spread>,
}

/// A measurement over several seeds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Spread {
    /// The median.
    pub median: f64,
    /// The lowest.
    pub min: f64,
    /// The highest.
    pub max: f64,
}

impl Sweep {
    /// Returns a CSV table with one row per value. Missing measurements are empty.
    pub fn csv(&self) -> anyhow::Result<Vec<u8>> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        let counts = [self.parameter.column(), "runs", "failed", "without_workload"];
        let measured = ["to_final_ms", "to_dice_ms", "bytes_per_node_and_block", "bytes_total"];
        let measured =
            measured.map(|name| ["median", "min", "max"].map(|it| format!("{name}_{it}")));
        writer.write_record(
            counts.into_iter().chain(measured.iter().flatten().map(String::as_str)),
        )?;
        for point in &self.points {
            let Point { value, runs, failed, without_workload, .. } = *point;
            let counts = [runs, failed, without_workload].map(|count| count.to_string());
            let Point { to_final_ms, to_dice_ms, bytes_per_node_and_block, bytes_total, .. } =
                *point;
            let measured =
                [to_final_ms, to_dice_ms, bytes_per_node_and_block, bytes_total].map(|it| {
                    it.map(|it| [it.median, it.min, it.max].map(|it| it.to_string()))
                        .unwrap_or_default()
                });
            let row = [value.to_string()].into_iter().chain(counts);
            writer.write_record(row.chain(measured.into_iter().flatten()))?;
        }
        Ok(writer.into_inner()?)
    }

    /// Returns a plot in SVG, with one panel each for time to final, time to dice and bytes.
    pub fn svg(&self) -> String {
        plot::svg(self)
    }
}

impl Point {
    /// Summarises the runs with one value.
    pub fn new(value: f64, reports: &[RunReport]) -> Self {
        let passed: Vec<_> = reports.iter().filter(|report| report.violation.is_none()).collect();
        let spread = |measure: fn(&RunReport) -> Option<f64>| {
            Spread::of(passed.iter().copied().filter_map(measure).collect())
        };
        Self {
            value,
            runs: reports.len(),
            failed: reports.len() - passed.len(),
            without_workload: passed.iter().filter(|it| !it.workload_happened()).count(),
            to_final_ms: spread(|report| median_ms(&report.timing.to_final)),
            to_dice_ms: spread(|report| median_ms(&report.timing.to_dice)),
            bytes_per_node_and_block: spread(|report| {
                let share = report.config.node_count() as u64 * report.tally.height;
                Some(report.traffic.bytes.checked_div(share)? as f64)
            }),
            bytes_total: spread(|report| Some(report.traffic.bytes as f64)),
        }
    }
}

impl Spread {
    fn of(mut samples: Vec<f64>) -> Option<Self> {
        samples.sort_by(f64::total_cmp);
        let (min, max, count) = (*samples.first()?, *samples.last()?, samples.len());
        let median = samples[(count - 1) / 2].midpoint(samples[count / 2]);
        Some(Self { median: (median * 1e3).round() / 1e3, min, max })
    }
}

fn median_ms(percentiles: &Percentiles) -> Option<f64> {
    (percentiles.count > 0).then(|| percentiles.p50_us as f64 / 1e3)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checks::{Check, Violation};

    #[test]
    fn values_are_sorted_and_converted_to_the_unit_of_the_column() {
        let values = |parameter: Parameter, values| {
            let varied = parameter.variants(&NetworkOptions::default(), values).unwrap();
            varied.into_iter().map(|(value, _)| value).collect::<Vec<_>>()
        };
        assert_eq!(values(Parameter::Hostile, Some("33%, 1, 10%,0")), [0.0, 10.0, 30.0]);
        assert_eq!(values(Parameter::Latency, Some("1s,500us,7")), [0.5, 7.0, 1_000.0]);
        assert_eq!(values(Parameter::Nodes, Some("04,07")), [4.0, 7.0]);
        assert_eq!(values(Parameter::Loss, None), [0.0, 1.0, 2.0, 5.0, 10.0]);
    }

    #[test]
    fn failed_runs_and_missing_samples_are_not_measured() {
        let config = RunConfig { faulty_ms: 1, stabilises_ms: 1, blocks: 1, ..RunConfig::dealt() };
        let mut reports = vec![config.run().report; 5];
        for (report, ms) in reports.iter_mut().zip([40, 10, 20, 90, 900]) {
            report.timing = Default::default();
            (report.timing.to_final.count, report.timing.to_final.p50_us) = (1, ms * 1_000);
            (report.tally.height, report.traffic.bytes) = (5, ms * 20);
        }
        let message = String::new();
        reports[4].violation = Some(Violation { at: 0, check: Check::Dice, node: None, message });
        let sweep = Sweep { parameter: Parameter::Loss, points: vec![Point::new(0.5, &reports)] };
        let csv = String::from_utf8(sweep.csv().unwrap()).unwrap();
        assert_eq!(csv.lines().nth(1), Some("0.5,5,1,4,30,10,90,,,,30,10,90,600,200,1800"));
    }
}
