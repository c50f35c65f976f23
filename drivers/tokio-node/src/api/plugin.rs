//! Throttles a plugin's requests to limit its share of the node's time.

use std::sync::Arc;
use std::time::Duration;

use bitcraps_host::api::{ApiRequest, ApiResponse, Call, Caller, Guest, Service};
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep, sleep_until};

/// The pause after a response, as a multiple of the time that the request took.
pub(super) const PAUSE_FACTOR: u32 = 4;
/// The bounds of that pause.
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_secs(2);

pub(super) struct ThrottledPlugin {
    guest: Arc<Guest>,
    /// The earliest time for its next request.
    due: Mutex<Instant>,
}

impl ThrottledPlugin {
    pub(super) fn new(guest: Arc<Guest>) -> Self {
        Self { guest, due: Mutex::new(Instant::now()) }
    }

    /// Handles the plugin's requests one at a time, with a pause after each. The plugin replaces
    /// the caller of `call`.
    pub(super) async fn answer<'a>(
        &'a self,
        service: &Service,
        mut request: ApiRequest,
        mut call: Call<'a>,
        wait: Duration,
    ) -> ApiResponse {
        call.caller = Caller::Plugin(&self.guest);
        if matches!(request, ApiRequest::Consistent(..)) {
            // Waiting for a block costs nothing, and must not hold up the plugin's bets.
            drop(self.take_turn().await);
            request = match service.await_demand(request, call.caller, sleep(wait)).await {
                Ok(request) => request,
                Err(answer) => return answer.into(),
            };
        }
        let mut due = self.take_turn().await;
        let started = Instant::now();
        if request.is_mostly_idle() {
            drop(due);
            return service.serve(request, call, sleep(wait)).await;
        }
        // Applies if the plugin disconnects, because the work that it started continues.
        *due = started + MAX_PAUSE;
        let answer = service.serve(request, call, sleep(wait)).await;
        *due = Instant::now() + (PAUSE_FACTOR * started.elapsed()).clamp(MIN_PAUSE, MAX_PAUSE);
        answer
    }

    async fn take_turn(&self) -> MutexGuard<'_, Instant> {
        let mut due = self.due.lock().await;
        sleep_until(*due).await;
        *due = Instant::now() + MIN_PAUSE;
        due
    }
}
