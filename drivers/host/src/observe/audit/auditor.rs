//! Sends audit events other than the node's notices.

use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use super::{Event, QUEUE_CAPACITY};
use crate::observe::token_bucket::TokenBucket;

const BURST: u64 = 32;
/// The interval in seconds at which one more refusal may be logged.
const REFILL_SECONDS: u64 = 2;
/// The maximum number of logged characters of a request.
const REQUEST_BYTES: usize = 128;

/// Sends events to the audit log. Cheap to clone; never blocks.
#[derive(Clone, Debug)]
pub struct Auditor {
    pub(super) sender: SyncSender<Event>,
    /// Rate-limits logged refusals, so that repeated requests cannot fill the disk.
    budget: Arc<Mutex<TokenBucket>>,
}

/// Events queued until [`start`](super::start) is called.
#[derive(Debug)]
pub struct Waiting(pub(super) Receiver<Event>);

impl Auditor {
    /// Creates an auditor and the queue to pass to [`start`](super::start).
    pub fn new() -> (Self, Waiting) {
        let (sender, receiver) = sync_channel(QUEUE_CAPACITY);
        let budget = TokenBucket::new(BURST, REFILL_SECONDS, Instant::now());
        (Self { sender, budget: Arc::new(Mutex::new(budget)) }, Waiting(receiver))
    }

    /// Logs that the API refused `request`, a method and a path. After a burst of 32, logs one
    /// refusal every two seconds, with the number of suppressed ones.
    pub fn refused(&self, request: &str, code: &str, reason: &str) {
        let cut = |text: &str| text.chars().take(REQUEST_BYTES).collect();
        let (request, code, reason) = (cut(request), code.to_owned(), cut(reason));
        let mut budget = self.budget.lock().unwrap_or_else(PoisonError::into_inner);
        if !budget.admits(Instant::now()) {
            return;
        }
        let missed = std::mem::take(&mut budget.suppressed);
        drop(budget);
        if missed > 0 {
            self.send(Event::Missed { events: missed });
        }
        self.send(Event::Refused { request, code, reason });
    }

    fn send(&self, event: Event) {
        if let Err(TrySendError::Full(_)) = self.sender.try_send(event) {
            self.budget.lock().unwrap_or_else(PoisonError::into_inner).suppressed += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn refusals_are_rate_limited() {
        let begun = Instant::now();
        let mut budget = TokenBucket::new(BURST, REFILL_SECONDS, begun);
        let mut within = |seconds: u64| {
            let now = begun + Duration::from_secs(seconds);
            (0..100).filter(|_| budget.admits(now)).count()
        };
        let counts = [0, 1, 2, 3, 8, 1_000_000].map(&mut within);
        assert_eq!(counts, [32, 0, 1, 0, 3, 32]);
    }

    #[test]
    fn suppressed_refusals_are_counted() {
        let (auditor, waiting) = Auditor::new();
        for _ in 0..40 {
            auditor.refused(&"x".repeat(1000), "refused", "no");
        }
        let events: Vec<Event> = waiting.0.try_iter().collect();
        assert_eq!(events.len(), 32);
        let request = "x".repeat(REQUEST_BYTES);
        let (code, reason) = ("refused".to_owned(), "no".to_owned());
        assert_eq!(events[0], Event::Refused { request, code, reason });
        assert_eq!(auditor.budget.lock().unwrap().suppressed, 8);
    }
}
