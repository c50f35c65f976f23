//! A node's metrics as text, including the results of its health checks.

use super::health::Probe;
use crate::runtime::Handle;

impl Handle {
    /// What the node measures, in the OpenMetrics format:
    /// <https://prometheus.io/docs/specs/om/open_metrics_spec>.
    pub fn metrics(&self) -> String {
        self.registry().text(self, services(self))
    }
}

/// The parts of the node, and whether each works.
fn services(handle: &Handle) -> Vec<(String, bool)> {
    let checks = Probe::Ready.examine(Some(handle)).checks.into_iter();
    let own = handle.services().all().into_iter();
    checks
        .map(|check| (check.name, check.ok))
        .chain(own.map(|service| (service.name.to_owned(), service.trouble.is_none())))
        .collect()
}
