//! The connection between the API and the program that runs a night, `bitcraps host`. That program
//! publishes the night's state, and receives the host's requests.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use bitcraps_api::names::BANK_PREFIX;
#[doc(hidden)]
pub use bitcraps_api::names::UNNAMED_HOST;
use bitcraps_api::night::{NightPlan, NightResults};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::wire::limits::NAME_BYTES;
use bytes::Bytes;
use futures_channel::{mpsc, oneshot};
use serde::{Deserialize, Serialize};

use super::hub::Timeout;
use super::{CauseCode, Code, RequestError};
use crate::sys::sync::{Mutex, StdArc, lock};

/// The path to which a [`NightRequest`] is posted.
pub const NIGHT_PATH: &str = "/v1/night";
/// The maximum number of requests that wait for the program.
const MAX_PENDING: usize = 8;

/// A request to the running `bitcraps host`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
#[non_exhaustive]
pub enum NightRequest {
    /// Changes nothing. Any node accepts it.
    Show {},
    /// Sets the goal, and cancels a last hand that the previous goal has called.
    SetGoal {
        /// The number of rolls from the start of the night, up to 10,000; `None` for no goal.
        rolls: Option<u32>,
    },
    /// Sets the limit on re-buys.
    SetRebuys {
        /// The number of re-buys per player, up to 100; `None` for no limit.
        limit: Option<u32>,
    },
    /// Adds or removes bots.
    SetBots {
        /// The number of bots, up to 8.
        count: u8,
    },
    /// Starts the next night, once the table has closed.
    PlayAgain {},
    /// Ends the wait in the lobby: everybody is in. Repeating it changes nothing.
    Start {},
    /// Starts the next night on these terms, once the table has closed.
    Rematch {
        /// Whether it waits in the lobby, as every night of `host --lobby` does.
        #[serde(default)]
        lobby: bool,
        /// Whether the host tops up every member to the largest stack of the last night.
        #[serde(default)]
        equal_chips: bool,
    },
    /// Chooses whether the night is a tournament, before its first roll. Once the table has closed,
    /// it applies to the next night. A tournament's table has limits, so the choice can replace the
    /// night with a new one, at another table.
    SetTournament {
        /// The number of come-outs in each of the three rounds, usually 8 and at most 100; `None`
        /// for an ordinary night.
        come_outs: Option<u32>,
    },
}

/// The settings of the current night or, once its table has closed, of the next one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct NightSettings {
    /// The number of rolls; `None` without a goal.
    pub rolls: Option<u32>,
    /// The number of re-buys per player; `None` without a limit.
    pub rebuys: Option<u32>,
    /// The number of bots.
    pub bots: u8,
    /// The maximum number of bots; 0 unless `bitcraps host` runs this node.
    pub max_bots: u8,
    /// Whether the night waits for the host to say that everybody is in.
    #[serde(default)]
    pub in_lobby: bool,
    /// The number of come-outs in each round of a tournament; `None` for an ordinary night.
    pub tournament: Option<u32>,
    /// Whether that tournament has the fair terms, as all do that began under 0.9.0 or later.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_fair: bool,
}

/// Everything that the program publishes. Players are given by key.
#[derive(Clone, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct NightState {
    pub settings: NightSettings,
    pub plan: NightPlan,
    pub results: NightResults,
    /// The results of the night before.
    pub previous: Option<NightResults>,
    /// The players who had a bet decided on any night.
    pub season_bettors: BTreeSet<String>,
    pub bots: BTreeSet<String>,
}

/// The part of the API that the program shares.
#[derive(Default)]
#[doc(hidden)]
pub struct NightLink {
    state: Mutex<Option<StdArc<NightState>>>,
    requests: Mutex<Option<mpsc::Sender<PendingNightRequest>>>,
    /// The table of the latest pause that the program has not taken.
    paused: Mutex<Option<u32>>,
    is_stopping: AtomicBool,
    /// The latest response to a page, with its height and state. Anybody can ask, so a request
    /// must not cost a query on the node's thread.
    response: Mutex<Option<(Height, StdArc<NightState>, Bytes)>>,
}

/// A request whose sender waits for the result.
#[doc(hidden)]
pub struct PendingNightRequest {
    pub request: NightRequest,
    pub reply: oneshot::Sender<Result<(), RequestError>>,
}

impl NightLink {
    /// Returns the stream of the host's requests.
    pub fn requests(&self) -> mpsc::Receiver<PendingNightRequest> {
        let (sender, receiver) = mpsc::channel(MAX_PENDING);
        *lock(&self.requests) = Some(sender);
        receiver
    }

    /// Replaces the state that the API shows.
    pub fn publish(&self, state: NightState) {
        *lock(&self.state) = Some(StdArc::new(state));
    }

    /// Returns whether this node has submitted a pause of `table` since the last call. The chain
    /// does not show a pause during a break.
    pub fn take_pause(&self, table: u32) -> bool {
        lock(&self.paused).take() == Some(table)
    }

    /// Makes the requests of pages fail, so that they do not take the host to be back.
    pub fn stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    pub(super) fn note_pause(&self, table: u32) {
        *lock(&self.paused) = Some(table);
    }

    pub(super) fn state(&self) -> Option<StdArc<NightState>> {
        lock(&self.state).clone()
    }

    pub(super) fn cache_response(&self, height: Height, state: StdArc<NightState>, body: Bytes) {
        *lock(&self.response) = Some((height, state, body));
    }

    /// Returns the cached response, unless the height or the state has changed since.
    pub(super) fn cached_response(&self, height: Height) -> Option<Bytes> {
        let (cached_at, state, body) = lock(&self.response).clone()?;
        (cached_at == height && StdArc::ptr_eq(&state, &self.state()?)).then_some(body)
    }

    /// Passes a request to the program, and returns the settings after it.
    pub(super) async fn request(
        &self,
        request: NightRequest,
        mut timeout: Timeout<'_>,
    ) -> Result<NightSettings, RequestError> {
        if request != (NightRequest::Show {}) {
            let mut result = self.send(request)?;
            let replied = poll_fn(|context| match Pin::new(&mut result).poll(context) {
                Poll::Ready(result) => Poll::Ready(result.unwrap_or(Err(RequestError::halted()))),
                Poll::Pending => timeout.as_mut().poll(context).map(|()| {
                    let message = "it is still waiting for the network; check `bitcraps status`";
                    Err(RequestError::new(Code::Failed, CauseCode::NOT_FINAL, message))
                }),
            });
            replied.await?;
        }
        Ok(self.state().map(|state| state.settings).unwrap_or_default())
    }

    fn send(
        &self,
        request: NightRequest,
    ) -> Result<oneshot::Receiver<Result<(), RequestError>>, RequestError> {
        let mut requests = lock(&self.requests);
        let Some(requests) = requests.as_mut() else {
            let message = "only a running `bitcraps host` can do this: start it, or ask the host";
            return Err(RequestError::new(Code::Refused, CauseCode::NOT_HOSTING, message));
        };
        let (reply, result) = oneshot::channel();
        match requests.try_send(PendingNightRequest { request, reply }) {
            Ok(()) => Ok(result),
            Err(error) if error.is_full() => Err(RequestError::new(
                Code::Busy,
                CauseCode::TOO_MANY_REQUESTS,
                "earlier requests are still waiting: try again",
            )),
            Err(_) => Err(RequestError::halted()),
        }
    }
}

/// Returns the name of the bank's account while the host plays as `name` on the page.
#[doc(hidden)]
pub fn bank_name(name: &str) -> String {
    let mut name = format!("{BANK_PREFIX}{name}");
    while name.len() > NAME_BYTES {
        name.pop();
    }
    name
}

/// Returns the name that the host has chosen, given that of the bank's account.
pub(super) fn own_name(account: &str) -> Option<&str> {
    let name = account.strip_prefix(BANK_PREFIX).unwrap_or(account);
    (!name.is_empty() && name != UNNAMED_HOST).then_some(name)
}
