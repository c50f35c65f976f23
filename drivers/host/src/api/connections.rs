//! Shares the connections of one listener so that short requests always get through.
//!
//! Streams and long waits may each use a third of the connections. When all are taken, a new one
//! replaces the one that has been idle longest. A connection is idle unless the node is working on
//! its request, so that includes clients that send or read slowly.

use std::time::{Duration, Instant};

use bitcraps_api::{CauseCode, Code, RequestError};
use bitcraps_protocol::collections::SortedMap;
use futures_channel::oneshot;

use super::ApiRequest;
use super::request::Pace;
use super::route::WAIT;
use crate::sys::sync::{Mutex, StdArc, lock};

/// How long a connection may be idle without risk of eviction.
const IDLE_GRACE: Duration = Duration::from_millis(500);
/// How long a request waits for a transaction while too many others wait.
const SHORT_WAIT: Duration = Duration::from_secs(1);
/// How often a full listener looks for room.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The open connections of one listener.
#[derive(Clone)]
pub struct Connections(StdArc<Mutex<State>>);

/// One admitted connection. Dropping it frees its slot.
pub struct Connection {
    all: Connections,
    id: u64,
}

/// Protects a connection from eviction until it is dropped.
pub struct ActiveRequest {
    all: Connections,
    id: u64,
    activity: Activity,
}

struct State {
    share: usize,
    next_id: u64,
    /// Dropping a sender signals the eviction.
    open: SortedMap<u64, (Activity, oneshot::Sender<()>)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Activity {
    IdleSince(Instant),
    Short,
    Waiting,
    Streaming,
}

impl Connections {
    /// Allows `share` streams, `share` long waits, and three times as many connections.
    pub fn new(share: usize) -> Self {
        Self(StdArc::new(Mutex::new(State { share, next_id: 0, open: SortedMap::new() })))
    }

    /// Waits for a slot, using the runtime's `sleep`. The driver must close the connection when the
    /// returned receiver completes.
    pub async fn admit<F: Future>(
        &self,
        sleep: impl Fn(Duration) -> F,
    ) -> (Connection, oneshot::Receiver<()>) {
        loop {
            if let Some(admitted) = self.try_admit(Instant::now()) {
                return admitted;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn try_admit(&self, now: Instant) -> Option<(Connection, oneshot::Receiver<()>)> {
        let mut state = lock(&self.0);
        if state.open.len() >= 3 * state.share {
            let idle = state.open.iter().filter_map(|(id, (activity, _))| match activity {
                Activity::IdleSince(since) => Some((*since, *id)),
                Activity::Short | Activity::Waiting | Activity::Streaming => None,
            });
            let (_, oldest) = idle.min().filter(|(since, _)| *since + IDLE_GRACE <= now)?;
            state.open.remove(&oldest);
        }
        let (id, (evict, evicted)) = (state.next_id, oneshot::channel());
        state.next_id += 1;
        state.open.insert(id, (Activity::IdleSince(now), evict));
        Some((Connection { all: self.clone(), id }, evicted))
    }
}

impl Connection {
    /// Starts a request that has been read completely. Keep the result until the response is ready,
    /// or until its stream ends.
    ///
    /// # Errors
    ///
    /// If the request is for a stream and too many are open.
    pub fn start(&self, request: &ApiRequest) -> Result<ActiveRequest, RequestError> {
        let mut state = lock(&self.all.0);
        let has_room =
            |wanted| state.open.values().filter(|(it, _)| *it == wanted).count() < state.share;
        let pace = request.policy().pace;
        let streams = pace == Pace::Streams;
        if streams && !has_room(Activity::Streaming) {
            let message =
                format!("too many streams are open ({}): close one and retry", state.share);
            return Err(RequestError::new(Code::Busy, CauseCode::TOO_MANY_REQUESTS, message));
        }
        let activity = if streams {
            Activity::Streaming
        } else if pace == Pace::Waits && has_room(Activity::Waiting) {
            Activity::Waiting
        } else {
            Activity::Short
        };
        state.open.entry(self.id).and_modify(|(current, _)| *current = activity);
        Ok(ActiveRequest { all: self.all.clone(), id: self.id, activity })
    }
}

impl ActiveRequest {
    /// How long this request may wait for a block, or for the outcome of a transaction.
    pub fn wait_limit(&self) -> Duration {
        if self.activity == Activity::Short { SHORT_WAIT } else { WAIT }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        lock(&self.all.0).open.remove(&self.id);
    }
}

impl Drop for ActiveRequest {
    fn drop(&mut self) {
        let idle = Activity::IdleSince(Instant::now());
        lock(&self.all.0).open.entry(self.id).and_modify(|(current, _)| *current = idle);
    }
}

#[cfg(all(test, not(feature = "loom")))]
mod tests {
    use super::*;
    use crate::api::Follow;

    #[test]
    fn streams_and_waits_are_limited_to_their_shares() {
        let all = Connections::new(1);
        let [a, b, c] = [(); 3].map(|()| all.try_admit(Instant::now()).unwrap().0);
        let stream = a.start(&ApiRequest::Events(Follow::default())).unwrap();
        assert_eq!(b.start(&ApiRequest::Life).err().map(|it| it.code), Some(Code::Busy));
        let wait = b.start(&ApiRequest::Submit).unwrap();
        assert_eq!(wait.wait_limit(), WAIT);
        assert_eq!(c.start(&ApiRequest::Submit).unwrap().wait_limit(), SHORT_WAIT);
        drop(stream);
        assert!(c.start(&ApiRequest::Life).is_ok());
    }

    #[test]
    fn a_full_listener_evicts_only_the_longest_idle_connection() {
        let (all, now) = (Connections::new(1), Instant::now());
        let mut open = [(); 3].map(|()| all.try_admit(now).unwrap());
        let _stream = open[0].0.start(&ApiRequest::Events(Follow::default())).unwrap();
        assert!(all.try_admit(now).is_none());
        assert!(all.try_admit(now + IDLE_GRACE).is_some());
        assert_eq!(
            open.each_mut().map(|(_, evicted)| evicted.try_recv().is_err()),
            [false, true, false]
        );
    }
}
