//! Connects the page's async tasks with its sans-IO node. A task requests a proof, submits a
//! command or sleeps; [`Page`](crate::Page) executes the requests and polls all tasks after every
//! event, so no wakers are needed. Everything runs on the page's single thread.
//!
//! Proofs of subscribed entries and of pushed receipts are served without network traffic.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::rc::Rc;
use alloc::vec::Vec;
use core::cell::{Cell, RefCell, RefMut};
use core::future::{Future, poll_fn};
use core::task::Poll;
use core::time::Duration;

use bitcraps_api::proofs::Prover;
use bitcraps_api::{Cause, Effect, EventView, Outcome, Outcomes, RequestError, submission_answer};
use bitcraps_protocol::block::{Header, Height};
use bitcraps_protocol::chain::{StateEntry, StateKey, TableId, TransactionId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Round, Table};
use bitcraps_protocol::event::{Command, CommandId, Notice};
use bitcraps_protocol::light::{Proven, Query, QueryError};
use bitcraps_protocol::night::GuestInput;
use bitcraps_protocol::node::{Light, Node};
use bitcraps_protocol::time::Time;
use bitcraps_protocol::wire::Hash;

use crate::scores::Scores;

/// How long the latest header counts as current, so that entries proved for it are served from
/// cache.
const TIP_TTL: Duration = Duration::from_millis(200);
/// The capacity of the state entry cache. The oldest entry is evicted.
const CACHED_ENTRIES: usize = 16;
/// The capacity of the receipt cache. The oldest receipt is evicted.
const CACHED_RECEIPTS: usize = Table::HISTORY + 8;
/// How long a failed receipt query is not repeated. Five a second would exceed the link's budget.
const FAILED_RECEIPT_TTL: Duration = Duration::from_millis(500);

/// State entries by key; `None` for a key that is proved absent.
type Entries = SortedMap<StateKey, Option<Box<StateEntry>>>;

/// A one-shot cell for the response to a request.
pub(crate) type Slot<T> = Rc<Cell<Option<T>>>;

pub(crate) enum Request {
    Proof(Query, Slot<Result<Proven, QueryError>>),
    Command(Box<Command>, Slot<Result<TransactionId, RequestError>>),
    Subscribe(Vec<StateKey>, Option<TableId>),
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
    receipts: VecDeque<(Query, Proven)>,
    /// The latest receipt query that failed, and the time until which it is not repeated.
    failed: Option<(Query, RequestError, Time)>,
    /// The subscribed keys and table.
    subscription: (Vec<StateKey>, Option<TableId>),
    /// Whether the server keeps the subscription up to date.
    is_subscribed: bool,
    /// The header of the latest push, and the subscribed entries after its block.
    pushed: Option<(Header, Entries)>,
    /// Counts pushed updates, and changes of [`Shared::is_pushed`].
    pushes: u64,
    /// The height of the newest header.
    height: Height,
    /// Pushed entries below this height are known to be outdated.
    min_height: Height,
    scores: Scores,
}

impl Prover for Bridge {
    /// Requests a proof from the neighbours, unless it is cached. The request is queued before the
    /// future is polled. A push for the same query completes it too.
    fn prove(&self, query: Query) -> impl Future<Output = Result<Proven, RequestError>> {
        let (bridge, slot) = (self.clone(), Slot::default());
        let mut shared = self.0.borrow_mut();
        let failed = shared.failed.as_ref().filter(|it| it.0 == query && shared.now < it.2);
        let known = shared.current(&query).or_else(|| shared.recent(&query));
        let mut known = known.map(Ok).or(failed.map(|it| Err(it.1.clone())));
        if known.is_none() {
            shared.requests.push_back(Request::Proof(query, slot.clone()));
        }
        poll_fn(move |_| {
            let mut shared = bridge.0.borrow_mut();
            if let Some(known) = known.take() {
                return Poll::Ready(known);
            }
            let answer = slot.take().map(|answer| answer.map_err(RequestError::from));
            match &answer {
                Some(Ok(proven)) => shared.cache(query, proven),
                Some(Err(failure)) if matches!(query, Query::Receipt { .. }) => {
                    let until = shared.now + FAILED_RECEIPT_TTL;
                    shared.failed = Some((query, failure.clone(), until));
                }
                Some(Err(_)) | None => {}
            }
            shared.current(&query).map(Ok).or(answer).map_or(Poll::Pending, Poll::Ready)
        })
    }

    fn unix_ms(&self) -> u64 {
        self.0.borrow().unix_ms
    }
}

impl Bridge {
    /// Replaces the subscription, if it differs.
    pub(crate) fn subscribe(&self, keys: Vec<StateKey>, table: Option<TableId>) {
        let mut shared = self.0.borrow_mut();
        if (&shared.subscription.0, shared.subscription.1) != (&keys, table) {
            (shared.subscription, shared.pushed) = ((keys.clone(), table), None);
            shared.requests.push_back(Request::Subscribe(keys, table));
        }
    }

    /// Stores the pushed updates. `is_subscribed` is whether further ones can be expected. Returns
    /// whether a task may be able to make progress.
    pub(crate) fn note_pushes(&self, updates: Vec<(Query, Proven)>, is_subscribed: bool) -> bool {
        let mut shared = self.0.borrow_mut();
        let has_news = !updates.is_empty() || shared.is_subscribed != is_subscribed;
        shared.is_subscribed = is_subscribed;
        shared.pushes += u64::from(has_news);
        for update in updates {
            match update {
                (Query::Entry(key), Proven::Entry(header, entry)) => {
                    let pushed = shared.pushed.get_or_insert_with(|| (*header, SortedMap::new()));
                    pushed.0 = *header;
                    pushed.1.insert(key, entry);
                    shared.update_tip(&header);
                }
                (query, proven) => shared.cache(query, &proven),
            }
        }
        has_news
    }

    /// Whether the subscribed entries are served from pushes.
    pub(crate) fn is_pushed(&self) -> bool {
        self.0.borrow().is_pushed()
    }

    /// Returns a number for [`next_push`](Self::next_push).
    pub(crate) fn pushes(&self) -> u64 {
        self.0.borrow().pushes
    }

    /// Waits for a push after [`pushes`](Self::pushes) returned `seen`, for the start or the end
    /// of pushing, or until the given time.
    pub(crate) async fn next_push(&self, seen: u64, until: Option<Time>) {
        poll_fn(|_| {
            let mut shared = self.0.borrow_mut();
            if shared.pushes != seen || until.is_some_and(|until| until <= shared.now) {
                return Poll::Ready(());
            }
            shared.wake_at = shared.wake_at.into_iter().chain(until).min();
            Poll::Pending
        })
        .await;
    }

    /// Returns the height of the newest header that has arrived.
    pub(crate) fn height(&self) -> Height {
        self.0.borrow().height
    }

    /// Submits a command and returns its id once it is accepted. `roll` is the roll that it
    /// requests.
    pub(crate) async fn submit(
        &self,
        command: Command,
        roll: Option<(TableId, Round)>,
    ) -> Result<TransactionId, RequestError> {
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

    /// Returns the cause and the effect of a transaction's failure, if it failed.
    pub(crate) fn failure(&self, id: TransactionId) -> Option<(Cause, Effect)> {
        let outcomes = &self.0.borrow().outcomes;
        outcomes.cause(id).zip(outcomes.effect(id))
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

    /// Borrows the checks of the tournaments. No other method may be called meanwhile.
    pub(crate) fn scores(&self) -> RefMut<'_, Scores> {
        RefMut::map(self.0.borrow_mut(), |shared| &mut shared.scores)
    }

    /// Passes an event to those checks.
    pub(crate) fn tell_scores(&self, input: GuestInput<'_>) {
        let now = self.now();
        self.scores().handle(now, input);
    }

    pub(crate) fn now(&self) -> Time {
        self.0.borrow().now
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

    /// Processes a notice. A finalized transaction or a settled roll invalidates older proofs, so
    /// that a task that awaited it sees its effects.
    pub(crate) fn note(&self, notice: &Notice) {
        let mut shared = self.0.borrow_mut();
        if let Notice::Finalized { height, .. } = *notice {
            shared.height = height;
        } else if let Notice::Done { height, .. } = *notice {
            shared.invalidate_below(height);
        } else if let Notice::Settled { table, round, .. } = *notice
            && !shared.shows_settled(table, round)
        {
            let height = shared.height;
            shared.invalidate_below(height);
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

type Answer = Slot<Result<TransactionId, RequestError>>;

/// The commands that tasks wait for, bounded by the page's pending requests.
///
/// A player who reads of a doubt will try again. A task whose operation spends chips therefore
/// waits for the last result, and any other ends at the first doubt.
#[derive(Default)]
pub(crate) struct Submissions(Vec<Submission>);

struct Submission {
    id: CommandId,
    /// `None` once the task waits for the transaction's outcome.
    answer: Option<Answer>,
    spends_chips: bool,
    is_transaction: bool,
}

impl Submissions {
    pub(crate) fn start(
        &mut self,
        node: &mut Node<Light>,
        now: Time,
        command: Command,
        answer: Answer,
    ) {
        let spends_chips =
            matches!(&command, Command::Operate(operation) if operation.spending().is_some());
        let is_transaction = !matches!(command, Command::Say { .. });
        match node.submit(now, command) {
            Ok(id) => {
                self.0.push(Submission { id, answer: Some(answer), spends_chips, is_transaction });
            }
            Err(refusal) => answer.set(Some(Err(refusal.into()))),
        }
    }

    /// Answers the tasks that wait for the result in `notice`, if it is one. Returns whether the
    /// page needs the notice too, which it does not if a task got it as an error.
    pub(crate) fn note(&mut self, notice: &mut Notice) -> bool {
        let Some((id, result)) = submission_answer(notice) else { return true };
        let mut is_needed = true;
        self.0.retain_mut(|submission| {
            if submission.id != id {
                return true;
            }
            let (result, waits) = match notice {
                Notice::InDoubt { transaction, is_last: false, .. } if submission.spends_chips => {
                    (Ok(*transaction), true)
                }
                Notice::InDoubt { is_last, .. } => {
                    *is_last = true;
                    (result.clone(), false)
                }
                Notice::Accepted { .. } => (result.clone(), submission.is_transaction),
                _ => (result.clone(), false),
            };
            if let Some(answer) = submission.answer.take() {
                is_needed &= result.is_ok();
                answer.set(Some(result));
            }
            waits
        });
        is_needed
    }
}

async fn filled<T>(slot: &Slot<T>) -> T {
    poll_fn(|_| slot.take().map_or(Poll::Pending, Poll::Ready)).await
}

impl Shared {
    fn is_pushed(&self) -> bool {
        let is_new = |(header, _): &(Header, _)| header.height >= self.min_height;
        self.is_subscribed && self.pushed.as_ref().is_some_and(is_new)
    }

    fn invalidate_below(&mut self, height: Height) {
        let was_pushed = self.is_pushed();
        self.tip = self.tip.filter(|(tip, _)| tip.height >= height);
        self.min_height = self.min_height.max(height);
        self.pushes += u64::from(was_pushed != self.is_pushed());
    }

    fn pushed_entry(&self, key: &StateKey) -> Option<&Option<Box<StateEntry>>> {
        self.pushed.as_ref()?.1.get(key)
    }

    /// Whether the pushed entry of a table is from after this roll.
    fn shows_settled(&self, table: TableId, round: Round) -> bool {
        let entry = self.pushed_entry(&StateKey::Table(table)).and_then(Option::as_deref);
        matches!(entry, Some(StateEntry::Table(entry)) if entry.table.round() > round)
    }

    /// Returns a proof that is known to be up to date: a receipt, or a pushed entry.
    fn current(&self, query: &Query) -> Option<Proven> {
        match query {
            Query::Headers => None,
            Query::Receipt { .. } => {
                self.receipts.iter().find(|(of, _)| of == query).map(|(_, proven)| proven.clone())
            }
            Query::Entry(key) => {
                let (header, entries) = self.pushed.as_ref().filter(|_| self.is_pushed())?;
                entries.get(key).map(|entry| Proven::Entry(Box::new(*header), entry.clone()))
            }
        }
    }

    /// Returns an entry that was fetched for the latest header, while that counts as current.
    fn recent(&self, query: &Query) -> Option<Proven> {
        let Query::Entry(key) = query else { return None };
        let (tip, _) = self.tip.as_ref().filter(|(_, at)| self.now < *at + TIP_TTL)?;
        let root = tip.commitments.state;
        let known = self.entries.iter().find(|(of, at, _)| (of, *at) == (key, root));
        known.map(|(.., entry)| Proven::Entry(Box::new(*tip), entry.clone()))
    }

    fn cache(&mut self, query: Query, proven: &Proven) {
        match (query, proven) {
            (_, Proven::Headers(header)) => self.update_tip(header),
            (Query::Entry(key), Proven::Entry(header, entry)) => {
                self.update_tip(header);
                // The page must not go back from this entry to an older one that was pushed.
                if self.subscription.0.contains(&key) && self.pushed_entry(&key) != Some(entry) {
                    self.invalidate_below(header.height);
                }
                self.entries.retain(|(of, ..)| *of != key);
                if self.entries.len() == CACHED_ENTRIES {
                    self.entries.pop_front();
                }
                self.entries.push_back((key, header.commitments.state, entry.clone()));
            }
            (Query::Receipt { .. }, Proven::Receipt(..)) => {
                self.receipts.retain(|(of, _)| *of != query);
                if self.receipts.len() == CACHED_RECEIPTS {
                    self.receipts.pop_front();
                }
                self.receipts.push_back((query, proven.clone()));
            }
            (_, Proven::Entry(..) | Proven::Receipt(..)) => {}
        }
    }

    fn update_tip(&mut self, header: &Header) {
        let least = self.tip.map_or(self.min_height, |(tip, _)| tip.height);
        if header.height >= least {
            self.tip = Some((*header, self.now));
        }
    }
}
