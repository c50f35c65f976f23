//! The periodic check that all chips add up to the supply. It reads every account, so it runs on a
//! thread of its own.

use std::thread::{self, JoinHandle};
use std::time::Duration;

use bitcraps_protocol::chain::State;
use bitcraps_protocol::time::Time;

use crate::runtime::metrics::Metrics;
use crate::sys::sync::StdArc;

const INTERVAL: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct SupplyCheck {
    /// `None` before the first check.
    due_at: Option<Time>,
    thread: Option<JoinHandle<()>>,
}

impl SupplyCheck {
    /// Starts a check if one is due and the previous one has ended. The first runs on the calling
    /// thread, so that the metrics exist as soon as the node has started.
    pub(crate) fn run_if_due(&mut self, now: Time, state: &State, metrics: &StdArc<Metrics>) {
        let is_running = self.thread.as_ref().is_some_and(|thread| !thread.is_finished());
        if is_running || self.due_at.is_some_and(|due_at| now < due_at) {
            return;
        }
        let is_first = self.due_at.replace(now + INTERVAL).is_none();
        self.thread = if is_first { None } else { spawn(state.clone(), metrics.clone()) };
        if self.thread.is_none() {
            metrics.counted.check_supply(state);
        }
    }
}

/// Returns `None` if the system cannot start a thread.
fn spawn(state: State, metrics: StdArc<Metrics>) -> Option<JoinHandle<()>> {
    let thread = thread::Builder::new().name("bitcraps-supply".to_owned());
    thread.spawn(move || metrics.counted.check_supply(&state)).ok()
}

#[cfg(all(test, not(feature = "loom")))]
mod tests {
    use bitcraps_protocol::testing::TestChain;

    use super::*;

    #[test]
    fn later_checks_run_on_another_thread_once_per_interval() {
        let chain = TestChain::new(1, 1);
        let mut check = SupplyCheck::default();
        // Whether a thread was used, and whether the result was recorded.
        let mut run = |seconds| {
            let metrics = StdArc::new(Metrics::new());
            check.run_if_due(Time::ZERO + Duration::from_secs(seconds), chain.state(), &metrics);
            let used_thread = check.thread.take().map(|thread| thread.join().unwrap()).is_some();
            let text = metrics.encode();
            let line = text.lines().find(|line| line.starts_with("bitcraps_supply_conserved"));
            (used_thread, line.and_then(|line| line.rsplit(' ').next()?.parse().ok()) == Some(1.0))
        };
        assert_eq!([run(0), run(59), run(60)], [(false, true), (false, false), (true, true)]);
    }
}
