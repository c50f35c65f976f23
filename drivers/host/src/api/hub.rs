//! Passes notices on to requests: outcomes to those that wait for a transaction, events to those
//! that watch.

use std::ops::ControlFlow;
use std::pin::Pin;
use std::task::Poll;

use bitcraps_protocol::chain::{TableId, TransactionId};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::NetworkId;
use bytes::Bytes;
use futures_channel::{mpsc, oneshot};
use serde::Serialize;

use super::events::Events;
use super::{LifeView, Outcome, Outcomes};
use crate::sys::sync::{Mutex, StdArc, lock};

/// How many states of the node a reader may be behind before it is taken for gone.
const STATES: usize = 1024;

/// A timeout: over when the future is ready.
pub(crate) type Patience<'a> = Pin<&'a mut (dyn Future<Output = ()> + Send)>;

/// The outcomes and events of one node.
pub struct Hub {
    outcomes: Mutex<Known>,
    events: StdArc<Events>,
    lives: Mutex<Lives>,
}

/// Those who watch the node's state, and what they were told.
#[derive(Default)]
struct Lives {
    told: Bytes,
    watching: Vec<mpsc::Sender<Bytes>>,
}

#[derive(Default)]
struct Known {
    outcomes: Outcomes,
    /// Requests that wait for a change. Cancelled ones are removed when the next one is added.
    waiting: Vec<oneshot::Sender<()>>,
}

impl Hub {
    /// The hub of a node that is at this height.
    pub(super) fn new(network: NetworkId, height: u64) -> StdArc<Self> {
        let events = StdArc::new(Events::new(network, height));
        StdArc::new(Self { outcomes: Mutex::default(), events, lives: Mutex::default() })
    }

    /// The listener that feeds this hub until it is dropped. Never blocks.
    pub(super) fn listener(
        hub: &StdArc<Self>,
    ) -> impl FnMut(&Notice) -> ControlFlow<()> + Send + 'static {
        let hub = StdArc::downgrade(hub);
        move |notice| match hub.upgrade() {
            Some(hub) => {
                hub.note(notice);
                ControlFlow::Continue(())
            }
            None => ControlFlow::Break(()),
        }
    }

    fn note(&self, notice: &Notice) {
        let mut known = lock(&self.outcomes);
        if known.outcomes.note(notice) {
            for waiting in known.waiting.drain(..) {
                // Fails only if the request was cancelled.
                let _ = waiting.send(());
            }
        }
        drop(known);
        self.events.add(notice);
    }

    /// Starts to track an accepted transaction, and the roll that it asks for.
    pub(crate) fn expect(&self, id: TransactionId, roll: Option<(TableId, Round)>) {
        lock(&self.outcomes).outcomes.expect(id, roll);
    }

    /// Forgets that a transaction has failed, before it is submitted again.
    pub(super) fn forget(&self, id: TransactionId) {
        lock(&self.outcomes).outcomes.forget(id);
    }

    /// Restores an outcome from an earlier notice, without publishing an event.
    pub(super) fn restore(&self, notice: &Notice) {
        lock(&self.outcomes).outcomes.note(notice);
    }

    /// The roll that a transaction asked for, if it was one.
    pub(super) fn roll(&self, id: TransactionId) -> Option<(TableId, Round)> {
        lock(&self.outcomes).outcomes.roll(id)
    }

    /// The outcome of a transaction so far.
    pub(crate) fn outcome(&self, id: TransactionId) -> Outcome {
        lock(&self.outcomes).outcomes.get(id)
    }

    /// Waits until the outcome is no longer [`Outcome::Waiting`], or until `patience` is over.
    pub(crate) async fn settled(&self, id: TransactionId, mut patience: Patience<'_>) -> Outcome {
        loop {
            let mut changed = {
                let mut known = lock(&self.outcomes);
                let outcome = known.outcomes.get(id);
                if outcome != Outcome::Waiting {
                    return outcome;
                }
                let (sender, changed) = oneshot::channel();
                known.waiting.retain(|waiting| !waiting.is_canceled());
                known.waiting.push(sender);
                changed
            };
            let has_changed = std::future::poll_fn(|context| {
                if Pin::new(&mut changed).poll(context).is_ready() {
                    return Poll::Ready(true);
                }
                patience.as_mut().poll(context).map(|()| false)
            });
            if !has_changed.await {
                return self.outcome(id);
            }
        }
    }

    /// The newest events.
    pub(super) fn events(&self) -> &StdArc<Events> {
        &self.events
    }

    /// The node's state, and every other one from then on, each a line of JSON.
    pub(super) fn watch_life(&self, now: &LifeView) -> mpsc::Receiver<Bytes> {
        let (mut sender, receiver) = mpsc::channel(STATES);
        self.note_life(now);
        let mut lives = lock(&self.lives);
        // The channel is empty.
        let _ = sender.try_send(lives.told.clone());
        lives.watching.retain(|watcher| !watcher.is_closed());
        lives.watching.push(sender);
        receiver
    }

    /// Tells the node's state to those who watch, if it is another one.
    pub(super) fn note_life(&self, now: &LifeView) {
        let line = line(now);
        let mut lives = lock(&self.lives);
        if lives.told != line {
            lives.told = line.clone();
            // Whoever has not read a thousand of them is not there.
            lives.watching.retain_mut(|watcher| watcher.try_send(line.clone()).is_ok());
        }
    }

    /// Ends all streams of events.
    pub(super) fn end(&self) {
        lock(&self.lives).watching.clear();
        self.events.end();
    }
}

fn line(value: &impl Serialize) -> Bytes {
    let mut line = serde_json::to_vec(value).expect("plain data has a JSON form");
    line.push(b'\n');
    line.into()
}
