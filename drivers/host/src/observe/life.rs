//! A node's lifecycle state, with the failing checks and services that degrade it.

use bitcraps_api::{LifeState, LifeView, ReasonView};

use super::health::{CheckView, Probe};
use crate::runtime::Handle;
use crate::runtime::life::Step;

impl Handle {
    /// Returns the node's lifecycle state and the reasons for any degradation.
    pub fn life(&self) -> LifeView {
        let step = self.phase().step();
        let state = match step {
            Step::Stopping => LifeState::Stopping,
            Step::Stopped => LifeState::Stopped,
            Step::Failed(reason) => {
                let next = "check the exit code and the last line of the log".into();
                let reason = ReasonView::new("node".into(), reason, next, None);
                return LifeView::new(LifeState::Error, vec![reason]);
            }
            Step::Running => {
                let reasons = self.troubles();
                let is_healthy = reasons.is_empty();
                let state = if is_healthy { LifeState::Running } else { LifeState::Degraded };
                return LifeView::new(state, reasons);
            }
        };
        LifeView::new(state, Vec::new())
    }

    fn troubles(&self) -> Vec<ReasonView> {
        let failed = |check: CheckView| {
            let next = check.next.filter(|_| !check.ok)?;
            Some(ReasonView::new(check.name, check.state, next, check.since_ms))
        };
        let checks = Probe::Ready.examine(Some(self)).checks.into_iter().filter_map(failed);
        let parts = self.services().all().into_iter().filter_map(|service| {
            let trouble = service.trouble?;
            let (name, next) = (service.name.to_owned(), trouble.next.to_owned());
            Some(ReasonView::new(name, trouble.reason, next, Some(trouble.since_ms)))
        });
        let isolation = self.is_isolated().then(|| {
            let reason = "this node is isolated from all peers and pages";
            let next = "to connect it, restart it without --isolated";
            ReasonView::new("isolation".into(), reason.into(), next.into(), None)
        });
        isolation.into_iter().chain(checks).chain(parts).collect()
    }
}
