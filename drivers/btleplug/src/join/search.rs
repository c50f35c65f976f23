//! A guest's search for a game: it scans, and asks one node after another.
//!
//! Advertisements and refusals are not authenticated, so no device can end the search while another
//! may still answer. A device that poses as the game tests one guess per attempt, and attempts are
//! [`PAUSE`] apart and end after [`SEARCH_TIMEOUT`].

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;

use super::exchange::Exchange;
use super::{Credential, Found, JoinError};
use crate::greeting::Beacon;
use crate::policy::{Duty, Policy, Profile};
use crate::radio::{Adapter, Command, Condition, Event, Port, Role, Token};

/// The time limit of the whole search.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(120);
/// The time limit unless a node has been seen that has not refused.
const SCAN_TIMEOUT: Duration = Duration::from_secs(60);
/// The time to wait for another adapter after one is reported off.
const ADAPTER_TIMEOUT: Duration = Duration::from_secs(5);
/// The time to connect, and then for the exchange. Each further attempt on a device adds as much.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);
/// The least time to connect in a further attempt. It outlasts a request that the system has lost,
/// which fails after the 30 s of ATT's transaction timeout.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(40);
/// The pause between attempts, in which the adapter scans.
const PAUSE: Duration = Duration::from_secs(1);
/// The pause before a device is asked again.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);
/// The number of devices to remember. The last in line is evicted.
const MAX_CANDIDATES: usize = 64;

/// Outputs of a [`Search`].
#[derive(Debug)]
pub enum Output {
    /// A command to the radio.
    Radio(Command),
    /// News for the guest.
    Progress(Progress),
    /// The result. The search must not be used afterwards.
    Done(Box<Result<Found, JoinError>>),
}

/// News of a [`Search`], which displays as a line for the guest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The search goes on, and nothing else has been reported for a while.
    Searching,
    /// A device is asked for the first time.
    Asking(Port),
    /// That attempt has failed.
    Failed(JoinError),
}

/// A guest's search for the game of a [`Credential`].
pub struct Search {
    credential: Credential,
    policy: Policy,
    rng: Rng,
    began: Time,
    /// The adapters that are on.
    adapters: SortedMap<Adapter, Duty>,
    /// The last loss of an adapter, with its cause.
    adapter_off: Option<(Time, String)>,
    candidates: SortedMap<Port, Candidate>,
    attempt: Option<Attempt>,
    attempt_at: Time,
    progress_at: Time,
    outputs: VecDeque<Output>,
}

/// A device that advertises a network which fits the credential.
#[derive(Default)]
struct Candidate {
    rssi: Option<i16>,
    attempts: u32,
    retry_at: Time,
    /// The most telling of its failures.
    failure: Option<JoinError>,
}

struct Attempt {
    port: Port,
    /// Counts the attempts on this device, from 1.
    number: u32,
    until: Time,
    /// `None` while connecting.
    exchange: Option<Exchange>,
}

impl Search {
    /// Starts a search that asks for frames of at most `frame_bytes`. `rng` must be secret, and
    /// used for nothing else.
    pub fn new(now: Time, credential: Credential, frame_bytes: u16, rng: Rng) -> Self {
        Self {
            credential,
            // Somebody is waiting, so even a machine on battery scans at the full rate.
            policy: Policy { frame_bytes, ..Profile::Desktop.policy() },
            rng,
            began: now,
            adapters: SortedMap::new(),
            adapter_off: None,
            candidates: SortedMap::new(),
            attempt: None,
            attempt_at: now + PAUSE,
            progress_at: now + PROGRESS_INTERVAL,
            outputs: VecDeque::new(),
        }
    }

    /// Handles an event of the radio.
    pub fn handle(&mut self, now: Time, event: Event) {
        match event {
            Event::Adapter { adapter, condition: Condition::On { .. } } => {
                self.adapters.insert(adapter, Duty::new(now));
            }
            Event::Adapter { adapter, condition: Condition::Off { reason } } => {
                self.lose(now, &adapter, &reason);
            }
            Event::Gone { adapter } => self.lose(now, &adapter, "it was removed; plug it in"),
            Event::Seen { port, rssi, data } => self.seen(port, rssi, &data),
            Event::Connected { port } => self.connected(now, &port),
            Event::Unreachable { port, reason } => {
                if self.attempt.as_ref().is_some_and(|attempt| attempt.port == port) {
                    self.fail(now, JoinError::Unreachable(reason));
                }
            }
            Event::Disconnected { port } => {
                if self.exchange(&port).is_some() {
                    self.fail(now, JoinError::Unreachable("the connection was lost".into()));
                }
            }
            Event::Received { port, role: Role::Central, frame, .. } => {
                match self.exchange(&port).map(|exchange| exchange.handle(now, &frame)) {
                    Some(Ok(Some(found))) => return self.finish(Ok(found)),
                    Some(Err(error)) => self.fail(now, error),
                    Some(Ok(None)) | None => {}
                }
            }
            Event::Received { role: Role::Peripheral, .. }
            | Event::Unheard { .. }
            | Event::Left { .. } => {}
        }
        self.tick(now);
    }

    /// Does everything that is due at `now`.
    pub fn tick(&mut self, now: Time) {
        if let Some(attempt) = self.attempt.as_ref().filter(|attempt| attempt.until <= now) {
            self.fail(now, attempt.timeout_error());
        }
        if self.ends_at() <= now {
            return self.finish(Err(self.error()));
        }
        let next = self.choose(now);
        for (adapter, duty) in &mut self.adapters {
            if let Some(on) = duty.turn(now, self.policy.seeking, self.attempt.is_some()) {
                let adapter = adapter.clone();
                self.outputs.push_back(Output::Radio(Command::Scan { adapter, on }));
            }
        }
        self.outputs.extend(next.map(|port| Output::Radio(Command::Connect { port })));
        if let Some(Attempt { port, exchange: Some(exchange), .. }) = &mut self.attempt {
            for frame in exchange.poll(now) {
                let port = port.clone();
                let send = Command::Send { port, role: Role::Central, frame, token: Token(0) };
                self.outputs.push_back(Output::Radio(send));
            }
        }
        if self.progress_at <= now {
            self.report(now, Progress::Searching);
        }
    }

    /// Returns the next output, oldest first.
    pub fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    /// Returns when to call [`tick`](Self::tick) if nothing happens before.
    pub fn deadline(&self) -> Time {
        let latest = self.ends_at().min(self.progress_at);
        if let Some(Attempt { until, exchange, .. }) = &self.attempt {
            return exchange.iter().map(Exchange::deadline).fold(latest.min(*until), Time::min);
        }
        let attempts = self.candidates.values().map(|it| it.retry_at.max(self.attempt_at));
        attempts.chain(self.adapters.values().map(Duty::until)).fold(latest, Time::min)
    }

    fn ends_at(&self) -> Time {
        let limit = self.began + SEARCH_TIMEOUT;
        let may_succeed =
            self.attempt.is_some() || self.candidates.values().any(|it| !it.has_refused());
        limit.min(match &self.adapter_off {
            Some((since, _)) if self.adapters.is_empty() => *since + ADAPTER_TIMEOUT,
            _ if !may_succeed => self.began + SCAN_TIMEOUT,
            _ => limit,
        })
    }

    fn error(&self) -> JoinError {
        if self.adapters.is_empty() {
            let reason = self.adapter_off.as_ref().map(|(_, reason)| reason.as_str());
            let reason = reason.unwrap_or("no adapter responds; restart the Bluetooth service");
            return JoinError::Radio(reason.into());
        }
        // Nodes of other games refuse too, so a refusal counts only if all agree.
        let failures = self.candidates.values().map(|it| (!it.has_refused(), &it.failure));
        failures
            .max()
            .map_or(JoinError::NotFound, |(_, it)| it.clone().unwrap_or(JoinError::NoAnswer))
    }

    fn lose(&mut self, now: Time, adapter: &Adapter, reason: &str) {
        self.adapters.remove(adapter);
        self.adapter_off = Some((now, format!("{adapter}: {reason}")));
        self.candidates.retain(|port, _| port.adapter != *adapter);
        if self.attempt.take_if(|attempt| attempt.port.adapter == *adapter).is_some() {
            self.attempt_at = now + PAUSE;
        }
    }

    fn seen(&mut self, port: Port, rssi: Option<i16>, data: &[u8]) {
        let Some(Beacon { card, .. }) = Beacon::decode(data) else { return };
        let fits = match &self.credential {
            Credential::Code(code) => code.fits(card.network),
            Credential::Ticket(it) => it.invitation.ticket.network.0.starts_with(&card.network),
        };
        if !fits || rssi.is_some_and(|rssi| rssi < self.policy.least_rssi) {
            return;
        }
        let candidate = self.candidates.entry(port).or_default();
        candidate.rssi = rssi.or(candidate.rssi);
        if self.candidates.len() > MAX_CANDIDATES
            && let Some((last, _)) = self.candidates.iter().max_by_key(|(_, it)| it.rank())
        {
            let last = last.clone();
            self.candidates.remove(&last);
        }
    }

    /// Begins an attempt if one is due, and returns its device.
    fn choose(&mut self, now: Time) -> Option<Port> {
        if self.attempt.is_some() || now < self.attempt_at {
            return None;
        }
        let due = self.candidates.iter_mut().filter(|(_, it)| it.retry_at <= now);
        let (port, candidate) = due.min_by_key(|(_, it)| it.rank())?;
        candidate.attempts += 1;
        let port = port.clone();
        let number = candidate.attempts;
        let least = if number > 1 { RECONNECT_TIMEOUT } else { Duration::ZERO };
        let until = now + least.max(number * ATTEMPT_TIMEOUT);
        self.attempt = Some(Attempt { port: port.clone(), number, until, exchange: None });
        if number == 1 {
            self.report(now, Progress::Asking(port.clone()));
        }
        Some(port)
    }

    fn connected(&mut self, now: Time, port: &Port) {
        let attempt = self.attempt.as_mut().filter(|it| it.port == *port && it.exchange.is_none());
        let Some(attempt) = attempt else { return };
        let credential = self.credential.clone();
        attempt.until = now + attempt.number * ATTEMPT_TIMEOUT;
        attempt.exchange =
            Some(Exchange::new(now, credential, self.policy.frame_bytes, &mut self.rng));
    }

    fn exchange(&mut self, port: &Port) -> Option<&mut Exchange> {
        self.attempt.as_mut().filter(|attempt| attempt.port == *port)?.exchange.as_mut()
    }

    fn fail(&mut self, now: Time, error: JoinError) {
        let Some(Attempt { port, number, .. }) = self.attempt.take() else { return };
        tracing::debug!(%port, %error, "cannot join over Bluetooth");
        if let Some(candidate) = self.candidates.get_mut(&port) {
            candidate.retry_at = now + RETRY_PAUSE;
            candidate.failure = candidate.failure.take().max(Some(error.clone()));
        }
        self.attempt_at = now + PAUSE;
        self.outputs.push_back(Output::Radio(Command::Disconnect { port }));
        if number == 1 {
            self.report(now, Progress::Failed(error));
        }
    }

    fn report(&mut self, now: Time, progress: Progress) {
        self.progress_at = now + PROGRESS_INTERVAL;
        self.outputs.push_back(Output::Progress(progress));
    }

    fn finish(&mut self, result: Result<Found, JoinError>) {
        match self.attempt.take() {
            Some(Attempt { port, .. }) => {
                self.outputs.push_back(Output::Radio(Command::Disconnect { port }));
            }
            None => {
                let stop = |adapter| Output::Radio(Command::Scan { adapter, on: false });
                self.outputs.extend(self.adapters.keys().cloned().map(stop));
            }
        }
        self.outputs.push_back(Output::Done(Box::new(result)));
    }
}

impl Candidate {
    const fn has_refused(&self) -> bool {
        matches!(
            self.failure,
            Some(JoinError::NoOffer | JoinError::WrongSecret | JoinError::Expired)
        )
    }

    /// The order of attempts: devices take turns, the nearest first.
    const fn rank(&self) -> (u32, Reverse<Option<i16>>) {
        (self.attempts, Reverse(self.rssi))
    }
}

impl Attempt {
    fn timeout_error(&self) -> JoinError {
        match self.exchange {
            Some(_) => JoinError::NoAnswer,
            None => JoinError::Unreachable("timed out".into()),
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Searching => formatter.write_str("still searching; Ctrl-C stops"),
            Self::Asking(port) => write!(formatter, "asking {}", port.device),
            Self::Failed(error) => write!(formatter, "still searching; so far: {error}"),
        }
    }
}
