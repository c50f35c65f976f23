//! Between the page's tasks and its node. A task is a future that asks here for a proof, submits a
//! command or waits for a time; [`Page`](crate::Page) carries that out and polls all tasks again after
//! every event, so that nothing needs to be woken. All of it runs on the page's one thread.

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

/// How long the newest header counts as such: what was proved for its state is not asked again.
const FRESH: Duration = Duration::from_millis(200);
/// Proved entries of the state that are remembered; the oldest goes.
const ENTRIES: usize = 16;
/// Receipts that are remembered; the oldest goes.
const RECEIPTS: usize = 8;

/// Where the answer to something wanted goes.
pub(crate) type Slot<T> = Rc<Cell<Option<T>>>;

/// What a task wants of the node.
pub(crate) enum Wanted {
    Proof(Subject, Slot<Result<Proven, NoProof>>),
    Command(Box<Command>, Slot<Result<CommandId, Failure>>),
}

/// The desk of one page. Clones are the same desk.
#[derive(Clone, Default)]
pub(crate) struct Desk(Rc<RefCell<Papers>>);

#[derive(Default)]
struct Papers {
    now: Time,
    /// The wall clock at `now`; 0 if it is not known.
    unix_ms: u64,
    wanted: VecDeque<Wanted>,
    events: VecDeque<EventView>,
    has_changed: bool,
    outcomes: Outcomes,
    wake_at: Option<Time>,
    /// The newest header that was proved, and when.
    tip: Option<(Header, Time)>,
    entries: VecDeque<(StateKey, Hash, Option<Box<StateEntry>>)>,
    receipts: VecDeque<(Subject, Proven)>,
}

impl Desk {
    /// Has the neighbours prove something, unless it is known. It is asked for at once.
    pub(crate) fn prove(
        &self,
        subject: Subject,
    ) -> impl Future<Output = Result<Proven, Failure>> + use<> {
        let (desk, slot) = (self.clone(), Slot::default());
        let mut papers = self.0.borrow_mut();
        match papers.recall(&subject) {
            Some(known) => slot.set(Some(Ok(known))),
            None => papers.wanted.push_back(Wanted::Proof(subject, slot.clone())),
        }
        async move {
            let proven = filled(&slot).await?;
            desk.0.borrow_mut().remember(subject, &proven);
            Ok(proven)
        }
    }

    /// Submits a command, and returns its id once it is on its way. `roll` is the roll that it asks for.
    pub(crate) async fn submit(
        &self,
        command: Command,
        roll: Option<(TableId, Round)>,
    ) -> Result<CommandId, Failure> {
        let slot = Slot::default();
        self.0.borrow_mut().wanted.push_back(Wanted::Command(Box::new(command), slot.clone()));
        let id = filled(&slot).await?;
        self.0.borrow_mut().outcomes.expect(id, roll);
        Ok(id)
    }

    /// Waits for the end of a transaction and, if it was a roll, of that.
    pub(crate) async fn settled(&self, id: TransactionId) -> Outcome {
        poll_fn(|_| match self.0.borrow().outcomes.get(id) {
            Outcome::Waiting => Poll::Pending,
            over => Poll::Ready(over),
        })
        .await
    }

    /// Waits for a while. With none, other events get their turn.
    pub(crate) async fn sleep(&self, pause: Duration) {
        let until = self.now() + pause;
        let mut has_waited = false;
        poll_fn(|_| {
            let mut papers = self.0.borrow_mut();
            if has_waited && papers.now >= until {
                return Poll::Ready(());
            }
            has_waited = true;
            papers.wake_at = Some(papers.wake_at.map_or(until, |at| at.min(until)));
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

    /// Time has come to `now`. The tasks are polled next, and say again for what they wait.
    pub(crate) fn turn(&self, now: Time, unix_ms: Option<u64>) {
        let mut papers = self.0.borrow_mut();
        papers.now = now;
        papers.unix_ms = unix_ms.unwrap_or_default();
        papers.wake_at = None;
    }

    pub(crate) fn wake_at(&self) -> Option<Time> {
        self.0.borrow().wake_at
    }

    pub(crate) fn wanted(&self) -> Option<Wanted> {
        self.0.borrow_mut().wanted.pop_front()
    }

    /// Takes in a notice of the node. What was proved before a transaction became final is asked again,
    /// so that whoever waited for it sees what it did.
    pub(crate) fn note(&self, notice: &Notice) {
        let mut papers = self.0.borrow_mut();
        if let Notice::Done { height, .. } = notice {
            papers.tip = papers.tip.filter(|(tip, _)| tip.height >= *height);
        }
        papers.outcomes.note(notice);
    }

    /// Tells the page of an event.
    pub(crate) fn tell(&self, event: EventView) {
        self.0.borrow_mut().events.push_back(event);
    }

    pub(crate) fn event(&self) -> Option<EventView> {
        self.0.borrow_mut().events.pop_front()
    }

    /// What the page shows may differ.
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

impl Papers {
    fn recall(&self, subject: &Subject) -> Option<Proven> {
        match subject {
            Subject::Headers => None,
            Subject::Receipt { .. } => {
                self.receipts.iter().find(|(of, _)| of == subject).map(|(_, proven)| proven.clone())
            }
            Subject::Entry(key) => {
                let (tip, at) = self.tip.as_ref().filter(|(_, at)| self.now < *at + FRESH)?;
                let _ = at;
                let root = tip.commitments.state;
                let known = self.entries.iter().find(|(of, at, _)| (of, *at) == (key, root));
                known.map(|(.., entry)| Proven::Entry(Box::new(*tip), entry.clone()))
            }
        }
    }

    fn remember(&mut self, subject: Subject, proven: &Proven) {
        match (subject, proven) {
            (_, Proven::Headers(header)) => self.reach(header),
            (Subject::Entry(key), Proven::Entry(header, entry)) => {
                self.reach(header);
                self.entries.retain(|(of, ..)| *of != key);
                if self.entries.len() == ENTRIES {
                    self.entries.pop_front();
                }
                self.entries.push_back((key, header.commitments.state, entry.clone()));
            }
            (Subject::Receipt { .. }, Proven::Receipt(..)) => {
                if self.receipts.len() == RECEIPTS {
                    self.receipts.pop_front();
                }
                self.receipts.push_back((subject, proven.clone()));
            }
            (_, Proven::Entry(..) | Proven::Receipt(..)) => {}
        }
    }

    fn reach(&mut self, header: &Header) {
        if self.tip.as_ref().is_none_or(|(tip, _)| tip.height <= header.height) {
            self.tip = Some((*header, self.now));
        }
    }
}
