//! The dials of the node: those that wait, and at most one attempt per adapter.

use std::collections::VecDeque;
use std::time::Duration;

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::Endpoint;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;

use crate::greeting::Nonce;
use crate::radio::{Adapter, Device, Port};

/// Maximum number of waiting dials: as many as a node makes at a time. Further ones fail at once.
const WAITING: usize = 8;
/// Largest random delay of a dial, so that two nodes that discover each other do not dial at the
/// same time.
const JITTER: Duration = Duration::from_millis(500);
/// Extra delay for one node of a pair, so that the attempt of the other has ended by then. Two
/// nodes that connect to each other at the same time can fail together again and again.
const YIELD: Duration = Duration::from_secs(10);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(500);
/// Time for which a dial waits for an adapter. The node gives up after 30 s.
const ADAPTER_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for the other side to answer a hello, and time between two hellos.
const GREET: Duration = Duration::from_secs(4);
const HELLO_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Dials {
    waiting: VecDeque<Waiting>,
    attempts: SortedMap<Adapter, Attempt>,
    /// When the next attempt may begin.
    next: Time,
}

#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) endpoint: Endpoint,
    from: Time,
    until: Time,
}

/// An attempt to open a link.
#[derive(Debug)]
pub(super) struct Attempt {
    pub(super) endpoint: Endpoint,
    pub(super) port: Port,
    pub(super) phase: Phase,
    until: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Connecting,
    Greeting { nonce: Nonce, hello_at: Time },
}

impl Dials {
    /// Adds a dial, or returns it if too many are waiting. A dial that `yields` gives the other
    /// side time to connect first.
    pub(super) fn add(
        &mut self,
        now: Time,
        endpoint: Endpoint,
        yields: bool,
        rng: &mut Rng,
    ) -> Result<(), Endpoint> {
        if self.waiting.len() >= WAITING {
            return Err(endpoint);
        }
        let jitter = Duration::from_millis(rng.below(JITTER.as_millis() as u64));
        let from = now + jitter + if yields { YIELD } else { Duration::ZERO };
        self.waiting.push_back(Waiting { endpoint, from, until: now + ADAPTER_TIMEOUT });
        Ok(())
    }

    /// Removes the dials that have waited too long.
    pub(super) fn expire(&mut self, now: Time) -> Vec<Endpoint> {
        let (over, waiting): (VecDeque<Waiting>, _) =
            self.waiting.drain(..).partition(|it| it.until <= now);
        self.waiting = waiting;
        over.into_iter().map(|it| it.endpoint).collect()
    }

    /// Removes the next dial that may start now.
    pub(super) fn ready(&mut self, now: Time) -> Option<Waiting> {
        if now < self.next {
            return None;
        }
        let index = self.waiting.iter().position(|it| it.from <= now)?;
        self.waiting.remove(index)
    }

    /// Adds a dial again because all its adapters are busy.
    pub(super) fn postpone(&mut self, now: Time, dial: Waiting) {
        self.next = now + PAUSE;
        self.waiting.push_back(Waiting { from: now + PAUSE, ..dial });
    }

    /// Starts an attempt. Connecting may take as long as `timeout`.
    pub(super) fn begin(&mut self, now: Time, endpoint: Endpoint, port: Port, timeout: Duration) {
        self.next = now + PAUSE;
        let until = now + timeout;
        let adapter = port.adapter.clone();
        let attempt = Attempt { endpoint, port, phase: Phase::Connecting, until };
        let before = self.attempts.insert(adapter, attempt);
        assert!(before.is_none(), "an adapter makes one connection at a time");
    }

    /// A connection is ready: starts to send hellos. Returns whether there is an attempt for it.
    pub(super) fn greet(&mut self, now: Time, port: &Port, nonce: Nonce) -> bool {
        let Some(attempt) = self.attempt_mut(port) else { return false };
        attempt.phase = Phase::Greeting { nonce, hello_at: now };
        attempt.until = now + GREET;
        true
    }

    /// Returns the hellos to send now.
    pub(super) fn hellos(&mut self, now: Time) -> Vec<(Port, Nonce)> {
        let mut hellos = Vec::new();
        for attempt in self.attempts.values_mut() {
            if let Phase::Greeting { nonce, hello_at } = &mut attempt.phase
                && *hello_at <= now
            {
                *hello_at = now + HELLO_EVERY;
                hellos.push((attempt.port.clone(), *nonce));
            }
        }
        hellos
    }

    /// Returns the nonce of the hello sent over a connection.
    pub(super) fn nonce(&self, port: &Port) -> Option<Nonce> {
        let attempt = self.attempts.get(&port.adapter).filter(|it| it.port == *port)?;
        match attempt.phase {
            Phase::Connecting => None,
            Phase::Greeting { nonce, .. } => Some(nonce),
        }
    }

    pub(super) fn take(&mut self, port: &Port) -> Option<Attempt> {
        self.attempt_mut(port)?;
        self.attempts.remove(&port.adapter)
    }

    /// Ends the attempt for a device whose connection was lost, if there was one.
    pub(super) fn take_greeting(&mut self, port: &Port) -> Option<Attempt> {
        self.nonce(port)?;
        self.take(port)
    }

    /// Ends the attempt of an adapter.
    pub(super) fn take_of(&mut self, adapter: &Adapter) -> Option<Attempt> {
        self.attempts.remove(adapter)
    }

    /// Ends an attempt that has taken too long.
    pub(super) fn take_overdue(&mut self, now: Time) -> Option<Attempt> {
        let overdue = self.attempts.iter().find(|(_, it)| it.until <= now)?.0.clone();
        self.attempts.remove(&overdue)
    }

    /// Whether an adapter is busy with an attempt.
    pub(super) fn connects(&self, adapter: &Adapter) -> bool {
        self.attempts.contains_key(adapter)
    }

    /// Returns the devices of all attempts.
    pub(super) fn tried(&self) -> impl Iterator<Item = &Device> {
        self.attempts.values().map(|it| &it.port.device)
    }

    pub(super) fn is_trying(&self, port: &Port) -> bool {
        self.attempts.get(&port.adapter).is_some_and(|it| it.port == *port)
    }

    pub(super) fn deadline(&self) -> Option<Time> {
        let waiting = self.waiting.iter().map(|it| it.from.max(self.next).min(it.until));
        let attempts = self.attempts.values().map(|it| match it.phase {
            Phase::Connecting => it.until,
            Phase::Greeting { hello_at, .. } => it.until.min(hello_at),
        });
        waiting.chain(attempts).min()
    }

    fn attempt_mut(&mut self, port: &Port) -> Option<&mut Attempt> {
        self.attempts.get_mut(&port.adapter).filter(|it| it.port == *port)
    }
}
