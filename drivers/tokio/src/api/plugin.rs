//! A program with some rights only, and how much of the node's time it gets.

use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::api::{Answer, Guest, IdempotencyKey, Route, Service};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

/// After each answer it waits so many times as long as the answer took.
pub(super) const REST: u32 = 4;
/// It waits at least so long, and at most so long.
const SHORTEST: Duration = Duration::from_millis(5);
const LONGEST: Duration = Duration::from_secs(2);

/// One such program.
pub(super) struct Visitor {
    guest: Arc<Guest>,
    /// When its next request is answered.
    due: Mutex<Instant>,
}

impl Visitor {
    pub(super) fn new(guest: Arc<Guest>) -> Self {
        Self { guest, due: Mutex::new(Instant::now()) }
    }

    /// Answers its requests one by one, with rests between them.
    pub(super) async fn answer(
        &self,
        service: &Service,
        route: Route,
        body: &[u8],
        key: Option<&IdempotencyKey>,
        wait: Duration,
    ) -> Answer {
        let mut due = self.due.lock().await;
        sleep_until(*due).await;
        let begun = Instant::now();
        *due = begun + SHORTEST;
        // The time for which these wait is not the node's.
        let waits = matches!(
            route,
            Route::Submit
                | Route::Transaction { .. }
                | Route::Events
                | Route::Follow(_)
                | Route::Life
        );
        if waits {
            drop(due);
            return service.answer_guest_with_key(&self.guest, route, body, key, sleep(wait)).await;
        }
        // Applies if the plugin disconnects, because the work that it started goes on.
        *due = begun + LONGEST;
        let answer = service.answer_guest(&self.guest, route, body, sleep(wait)).await;
        *due = Instant::now() + (REST * begun.elapsed()).clamp(SHORTEST, LONGEST);
        answer
    }
}
