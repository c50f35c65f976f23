//! Connects the page's async tasks with its sans-IO node. A task requests a proof, submits a
//! command or sleeps; [`Page`](crate::Page) executes the requests and polls all tasks after every
//! event, so no wakers are needed. Everything runs on the page's single thread.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use core::cell::{Cell, RefCell};
use core::future::{Future, poll_fn};
use core::task::Poll;
use core::time::Duration;

use bitcraps_api::{EventView, Failure, Outcome, Outcomes};
use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::{StateEntry, StateKey, TableId, TransactionId};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::{Command, CommandId, Notice};
use bitcraps_protocol::light::{Proven, Subject};
use bitcraps_protocol::node::NoProof;
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;

/// How long the latest header counts as current, so that entries proved for it are served from
/// cache.
const TIP_TTL: Duration = Duration::from_millis(200);
/// The capacity of the state entry cache. The oldest entry is evicted.
const CACHED_ENTRIES: usize = 16;
/// The capacity of the receipt cache. The oldest receipt is evicted.
const CACHED_RECEIPTS: usize = 8;

/// A one-shot cell for the response to a request.
pub(crate) type Slot<T> = Rc<Cell<Option<T>>>;

pub(crate) enum Request {
    Proof(Subject, Slot<Result<Proven, NoProof>>),
    Command(Box<Command>, Slot<Result<CommandId, Failure>>),
}

/// A shared handle to the requests, events and caches of one page.
#[derive(Clone, Default)]
pub(crate) struct Bridge(Rc<RefCell<Shared>>);

#[derive(Default)]
struct Shared {
    now: Time,
    /// The wall clock at `now`; 0 if it is not known.
    unix_ms: u64,
    requests: VecDeque<Request>,
    events: VecDeque<EventView>,
    has_changed: bool,
    outcomes: Outcomes,
    wake_at: Option<Time>,
    /// The latest proved header, and the time at which it was proved.
    tip: Option<(Header, Time)>,
    entries: VecDeque<(StateKey, Hash, Option<Box<StateEntry>>)>,
    receipts: VecDeque<(Subject, Proven)>,
}

impl Bridge {
    /// Requests a proof from the neighbours, unless it is cached. The request is queued before the
    /// future is polled.
    pub(crate) fn prove(
        &self,
        subject: Subject,
    ) -> impl Future<Output = Result<Proven, Failure>> + use<> {
        let (bridge, slot) = (self.clone(), Slot::default());
        let mut shared = self.0.borrow_mut();
        match shared.lookup(&subject) {
            Some(known) => slot.set(Some(Ok(known))),
            None => shared.requests.push_back(Request::Proof(subject, slot.clone())),
        }
        async move {
            let proven = filled(&slot).await?;
            bridge.0.borrow_mut().cache(subject, &proven);
            Ok(proven)
        }
    }

    /// Submits a command and returns its id once it is accepted. `roll` is the roll that it
    /// requests.
    pub(crate) async fn submit(
        &self,
        command: Command,
        roll: Option<(TableId, Round)>,
    ) -> Result<CommandId, Failure> {
        let slot = Slot::default();
        self.0.borrow_mut().requests.push_back(Request::Command(Box::new(command), slot.clone()));
        let id = filled(&slot).await?;
        self.0.borrow_mut().outcomes.expect(id, roll);
        Ok(id)
    }

    /// Waits for a transaction's outcome and, for a roll, its settlement.
    pub(crate) async fn settled(&self, id: TransactionId) -> Outcome {
        poll_fn(|_| match self.0.borrow().outcomes.get(id) {
            Outcome::Waiting => Poll::Pending,
            outcome => Poll::Ready(outcome),
        })
        .await
    }

    /// Sleeps for `pause`. A zero duration yields to other events.
    pub(crate) async fn sleep(&self, pause: Duration) {
        let until = self.now() + pause;
        let mut has_waited = false;
        poll_fn(|_| {
            let mut shared = self.0.borrow_mut();
            if has_waited && shared.now >= until {
                return Poll::Ready(());
            }
            has_waited = true;
            shared.wake_at = Some(shared.wake_at.map_or(until, |at| at.min(until)));
            Poll::Pending
        })
        .await;
    }

    pub(crate) fn now(&self) -> Time {
        self.0.borrow().now
    }

    pub(crate) fn unix_ms(&self) -> u64 {
        self.0.borrow().unix_ms
    }

    /// Advances the time and clears the deadline, which the tasks set again when they are polled.
    pub(crate) fn advance(&self, now: Time, unix_ms: Option<u64>) {
        let mut shared = self.0.borrow_mut();
        shared.now = now;
        shared.unix_ms = unix_ms.unwrap_or_default();
        shared.wake_at = None;
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        self.0.borrow().wake_at
    }

    pub(crate) fn next_request(&self) -> Option<Request> {
        self.0.borrow_mut().requests.pop_front()
    }

    /// Processes a notice. A finalized transaction invalidates older cached proofs, so that a task
    /// that awaited it sees its effects.
    pub(crate) fn note(&self, notice: &Notice) {
        let mut shared = self.0.borrow_mut();
        if let Notice::Done { height, .. } = notice {
            shared.tip = shared.tip.filter(|(tip, _)| tip.height >= *height);
        }
        shared.outcomes.note(notice);
    }

    pub(crate) fn emit(&self, event: EventView) {
        self.0.borrow_mut().events.push_back(event);
    }

    pub(crate) fn event(&self) -> Option<EventView> {
        self.0.borrow_mut().events.pop_front()
    }

    /// Marks the displayed state as possibly changed.
    pub(crate) fn changed(&self) {
        self.0.borrow_mut().has_changed = true;
    }

    pub(crate) fn has_changed(&self) -> bool {
        core::mem::take(&mut self.0.borrow_mut().has_changed)
    }
}

async fn filled<T>(slot: &Slot<T>) -> T {
    poll_fn(|_| slot.take().map_or(Poll::Pending, Poll::Ready)).await
}

impl Shared {
    fn lookup(&self, subject: &Subject) -> Option<Proven> {
        match subject {
            Subject::Headers => None,
            Subject::Receipt { .. } => {
                self.receipts.iter().find(|(of, _)| of == subject).map(|(_, proven)| proven.clone())
            }
            Subject::Entry(key) => {
                let (tip, _) = self.tip.as_ref().filter(|(_, at)| self.now < *at + TIP_TTL)?;
                let root = tip.commitments.state;
                let known = self.entries.iter().find(|(of, at, _)| (of, *at) == (key, root));
                known.map(|(.., entry)| Proven::Entry(Box::new(*tip), entry.clone()))
            }
        }
    }

    fn cache(&mut self, subject: Subject, proven: &Proven) {
        match (subject, proven) {
            (_, Proven::Headers(header)) => self.update_tip(header),
            (Subject::Entry(key), Proven::Entry(header, entry)) => {
                self.update_tip(header);
                self.entries.retain(|(of, ..)| *of != key);
                if self.entries.len() == CACHED_ENTRIES {
                    self.entries.pop_front();
                }
                self.entries.push_back((key, header.commitments.state, entry.clone()));
            }
            (Subject::Receipt { .. }, Proven::Receipt(..)) => {
                if self.receipts.len() == CACHED_RECEIPTS {
                    self.receipts.pop_front();
                }
                self.receipts.push_back((subject, proven.clone()));
            }
            (_, Proven::Entry(..) | Proven::Receipt(..)) => {}
        }
    }

    fn update_tip(&mut self, header: &Header) {
        if self.tip.as_ref().is_none_or(|(tip, _)| tip.height <= header.height) {
            self.tip = Some((*header, self.now));
        }
    }
}
