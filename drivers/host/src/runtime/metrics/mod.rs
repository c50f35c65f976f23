//! What one node measures, in the OpenMetrics format. Each node has a registry of its own, because
//! several may run in one process.
//!
//! The node's thread counts what happens ([`Counted`]), and a reading adds the node's condition
//! ([`Shown`]).

mod counted;
mod shown;

use std::fmt;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Metric, Registry, Unit};

use crate::runtime::Handle;
pub(crate) use counted::Counted;
use shown::Shown;

/// Everything begins with this.
const PREFIX: &str = "bitcraps";

/// A gauge that is left out until its value is known.
#[derive(Clone, Default)]
struct Known(Family<[(&'static str, &'static str); 0], Real>);

impl Known {
    fn set(&self, value: f64) {
        self.0.get_or_create(&[]).set(value);
    }

    fn forget(&self) {
        self.0.clear();
    }
}

/// One label and its value.
type Label = [(&'static str, String); 1];
type Whole = Gauge<u64, AtomicU64>;
type Real = Gauge<f64, AtomicU64>;

/// The registry of one node.
pub(crate) struct Metrics {
    registry: Registry,
    pub(crate) counted: Counted,
    shown: Shown,
    startup: Known,
}

impl Metrics {
    pub(crate) fn new() -> Self {
        let mut book = Book(Registry::with_prefix(PREFIX));
        let startup = book.known(
            "app_startup_duration",
            "Time from the beginning of the start until everything ran",
            Some(Unit::Seconds),
        );
        let (counted, shown) = (Counted::new(&mut book), Shown::new(&mut book));
        Self { registry: book.0, counted, shown, startup }
    }

    /// The start took so long.
    pub(crate) fn has_started(&self, within: Duration) {
        self.startup.set(within.as_secs_f64());
    }

    /// Encodes all metrics of the node behind `handle`. `parts` are its services and their health.
    pub(crate) fn text(&self, handle: &Handle, parts: Vec<(String, bool)>) -> String {
        let _reading = self.shown.update(handle, parts);
        let mut text = String::new();
        encode(&mut text, &self.registry).expect("a string takes everything");
        text
    }
}

impl fmt::Debug for Metrics {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Metrics").finish_non_exhaustive()
    }
}

/// Registers metrics as it makes them. Help texts have no full stop: the registry adds it.
struct Book(Registry);

impl Book {
    fn add<M: Metric + Clone + Default>(&mut self, name: &str, help: &str) -> M {
        let metric = M::default();
        self.0.register(name, help, metric.clone());
        metric
    }

    fn with_unit<M: Metric + Clone>(&mut self, name: &str, help: &str, unit: Unit, metric: M) -> M {
        self.0.register_with_unit(name, help, unit, metric.clone());
        metric
    }

    fn count(&mut self, name: &str, help: &str) -> Counter {
        self.add(name, help)
    }

    fn counts(&mut self, name: &str, help: &str) -> Family<Label, Counter> {
        self.add(name, help)
    }

    fn whole(&mut self, name: &str, help: &str) -> Whole {
        self.add(name, help)
    }

    /// A gauge that is left out until its value is known.
    fn known(&mut self, name: &str, help: &str, unit: Option<Unit>) -> Known {
        let known = Known::default();
        match unit {
            Some(unit) => self.0.register_with_unit(name, help, unit, known.0.clone()),
            None => self.0.register(name, help, known.0.clone()),
        }
        known
    }

    fn bytes(&mut self, name: &str, help: &str) -> Whole {
        self.with_unit(name, help, Unit::Bytes, Whole::default())
    }

    /// A histogram of durations, with these upper bounds in seconds.
    fn durations(&mut self, name: &str, help: &str, bounds: &[f64]) -> Histogram {
        let histogram = Histogram::new(bounds.iter().copied());
        self.with_unit(name, help, Unit::Seconds, histogram)
    }
}
