//! A node's metrics in the OpenMetrics format. Each node has its own registry, because several may
//! run in one process.
//!
//! The node's thread updates the [`Counters`]. Each scrape refreshes the [`Gauges`] from the
//! status.

mod clock_offset;
mod counters;
mod gauges;

use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Metric, Registry, Unit};

use crate::runtime::Handle;
pub(crate) use counters::Counters;
use gauges::Gauges;

const PREFIX: &str = "bitcraps";

/// A gauge that is omitted until it has a value.
struct OptionalGauge(Family<NoLabels, FloatGauge>);

impl OptionalGauge {
    fn set(&self, value: f64) {
        self.0.get_or_create(&[]).set(value);
    }

    fn clear(&self) {
        self.0.clear();
    }
}

/// An integer gauge that is omitted while its value is unknown.
struct OptionalIntGauge(Family<NoLabels, IntGauge>);

impl OptionalIntGauge {
    fn set(&self, value: Option<u64>) {
        match value {
            Some(value) => {
                self.0.get_or_create(&[]).set(value);
            }
            None => self.0.clear(),
        }
    }
}

type NoLabels = [(&'static str, &'static str); 0];
/// One label and its value.
type Label = [(&'static str, String); 1];
type IntGauge = Gauge<u64, AtomicU64>;
type FloatGauge = Gauge<f64, AtomicU64>;

pub(crate) struct Metrics {
    registry: Registry,
    pub(crate) counted: Counters,
    gauges: Gauges,
    startup: OptionalGauge,
}

impl Metrics {
    pub(crate) fn new() -> Self {
        let mut reg = Registrar(Registry::with_prefix(PREFIX));
        let startup = reg.optional(
            "app_startup_duration",
            "Time from startup until all services were running",
            Some(Unit::Seconds),
        );
        let (counted, gauges) = (Counters::new(&mut reg), Gauges::new(&mut reg));
        Self { registry: reg.0, counted, gauges, startup }
    }

    pub(crate) fn has_started(&self, within: Duration) {
        self.startup.set(within.as_secs_f64());
    }

    /// Encodes all metrics of the node behind `handle`. `parts` are its services and their health.
    pub(crate) fn text(&self, handle: &Handle, parts: Vec<(String, bool)>) -> String {
        let _scrape = self.gauges.update(handle, parts);
        self.encode()
    }

    /// Encodes the metrics without sampling the gauges.
    pub(crate) fn encode(&self) -> String {
        let mut text = String::new();
        encode(&mut text, &self.registry).expect("writing to a string cannot fail");
        text
    }
}

/// Creates and registers metrics. Help texts have no full stop, because the registry adds it.
struct Registrar(Registry);

impl Registrar {
    fn add<M: Metric + Clone + Default>(&mut self, name: &str, help: &str) -> M {
        let metric = M::default();
        self.0.register(name, help, metric.clone());
        metric
    }

    fn with_unit<M: Metric + Clone + Default>(&mut self, name: &str, help: &str, unit: Unit) -> M {
        let metric = M::default();
        self.0.register_with_unit(name, help, unit, metric.clone());
        metric
    }

    /// Registers a gauge that is omitted until it has a value.
    fn optional(&mut self, name: &str, help: &str, unit: Option<Unit>) -> OptionalGauge {
        OptionalGauge(match unit {
            Some(unit) => self.with_unit(name, help, unit),
            None => self.add(name, help),
        })
    }

    /// A histogram of durations, with these upper bounds in seconds.
    fn histogram(&mut self, name: &str, help: &str, bounds: &[f64]) -> Histogram {
        let histogram = Histogram::new(bounds.iter().copied());
        self.0.register_with_unit(name, help, Unit::Seconds, histogram.clone());
        histogram
    }
}
