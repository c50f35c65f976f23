//! Submits the API's transactions in order, from one thread.
//!
//! A request with an idempotency key is signed, stored and only then submitted. The queue keeps other
//! requests from taking its nonce in between, and a client that disconnects cannot interrupt it.

use std::path::Path;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::task::{Context, Wake, Waker};
use std::thread::{self, JoinHandle, Thread};
use std::time::{Duration, Instant};

use bitcraps_api::{CauseCode, Code, Effect, Outcome, RequestError};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{Operation, TableId, TransactionId};
use bitcraps_protocol::collections::{Entry, SortedMap};
use bitcraps_protocol::craps::Round;
use bitcraps_protocol::event::{Command, CommandError};
use bitcraps_protocol::time::Time;
use futures_channel::oneshot;

use super::idempotency::{Deduplicator, KeyedRequest, Resumed, ScopedKey, Stored};
use super::purse::Reserved;
use super::reads::barrier::{self, pending_roll};
use super::route::WAIT;
use super::{Hub, InvitationView, inclusion};
use crate::runtime::Handle;
use crate::sys::clock::unix_ms;
use crate::sys::sync::{Mutex, StdArc, lock};

/// The most queued jobs. Further requests are refused as busy.
const QUEUE: usize = 512;
/// How often an idle thread stores the outcomes of keyed transactions.
const FLUSH_INTERVAL: Duration = Duration::from_secs(1);
/// How long a request with an old key waits for a recent block. After a break, an idle network
/// needs about 20 s for one.
const BLOCK_TIME_WAIT: Duration = Duration::from_secs(30);

/// The submission queue of one node. Dropping it stops its thread.
pub(super) struct Submitter {
    handle: Handle,
    jobs: SyncSender<Job>,
    thread: Option<JoinHandle<()>>,
    stop: StdArc<AtomicBool>,
    /// Keys of requests in progress, with the duplicates that wait for them.
    locked: Mutex<SortedMap<ScopedKey, Vec<oneshot::Sender<()>>>>,
}

/// A validated operation that is ready to be signed.
pub(super) struct Prepared {
    pub(super) operation: Operation,
    /// Its cost in a plugin's budget.
    pub(super) reserved: Option<Reserved>,
    /// The invitation that it pays for.
    pub(super) invitation: Option<InvitationView>,
}

pub(super) struct Accepted {
    pub(super) id: TransactionId,
    pub(super) invitation: Option<InvitationView>,
}

type Reply<T> = oneshot::Sender<Result<T, RequestError>>;

struct Resumption {
    request: KeyedRequest,
    /// The end of any wait for a recent block.
    deadline: Instant,
    reply: Reply<Resumed>,
}

enum Job {
    Resume(Resumption),
    Submit {
        key: Option<KeyedRequest>,
        prepared: Box<Prepared>,
        deadline: Instant,
        reply: Reply<Accepted>,
    },
    Remember(TransactionId, Reply<()>),
    Find(TransactionId, Reply<Option<Stored>>),
    Watch(TransactionId),
    BeforeCancel(Reply<()>),
    Barrier(Box<Prepared>, Reply<Accepted>),
}

impl Submitter {
    pub(super) fn start(handle: Handle, hub: StdArc<Hub>, data_dir: &Path) -> Self {
        let (jobs, queue) = sync_channel(QUEUE);
        let stop = StdArc::new(AtomicBool::new(false));
        let keys = Deduplicator::new(handle.clone(), hub.clone(), data_dir);
        let worker = Worker {
            handle: handle.clone(),
            hub,
            keys,
            in_flight: Vec::new(),
            postponed: Vec::new(),
            barrier: None,
        };
        let stopped = stop.clone();
        let thread = thread::Builder::new().name("bitcraps-submit".into());
        let thread = thread.spawn(move || worker.run(&queue, &stopped)).inspect_err(|error| {
            tracing::error!(%error, "the API cannot submit transactions; raise the thread limit and restart");
        });
        Self { handle, jobs, thread: thread.ok(), stop, locked: Mutex::default() }
    }

    /// Submits the result of `prepare`, unless `key` already has a transaction. `prepare` is not
    /// polled then, because its checks may fail once that transaction has taken effect.
    pub(super) async fn submit(
        &self,
        key: Option<KeyedRequest>,
        prepare: impl Future<Output = Result<Prepared, RequestError>>,
    ) -> Result<Accepted, RequestError> {
        let _lock;
        let mut earlier = None;
        if let Some(request) = &key {
            let deadline = Instant::now() + BLOCK_TIME_WAIT;
            _lock = self.lock_key(&request.key).await;
            let mut resumed = self.resume(request, deadline).await;
            if resumed.as_ref().is_err_and(inclusion::is_indexing) {
                inclusion::await_index(&self.handle).await;
                resumed = self.resume(request, deadline).await;
            }
            match resumed? {
                Resumed::Accepted(accepted) => return Ok(accepted),
                Resumed::Free => {}
                Resumed::NeedsBudget(id) => earlier = Some(id),
            }
        }
        let needs_record = key.is_none() && self.handle.status().light;
        let submitted = async {
            let (prepared, deadline) = (Box::new(prepare.await?), Instant::now() + WAIT);
            self.run(|reply| Job::Submit { key, prepared, deadline, reply }).await
        };
        let result = submitted.await;
        let sent = result.as_ref().map_or_else(open_id, |accepted| Some(accepted.id));
        // Before the client learns the id. Play goes on without a disk.
        if let Some(id) = sent.filter(|_| needs_record)
            && let Err(error) = self.run(|reply| Job::Remember(id, reply)).await
        {
            tracing::warn!(%id, %error, "after a restart, only a full node will find this transaction");
        }
        result.map_err(|error| match earlier {
            Some(id) if error.id().is_none() => error.with_effect(Effect::Unknown, Some(id)),
            Some(_) | None => error,
        })
    }

    async fn resume(
        &self,
        request: &KeyedRequest,
        deadline: Instant,
    ) -> Result<Resumed, RequestError> {
        let request = request.clone();
        let resumed = self.enqueue(|reply| Job::Resume(Resumption { request, deadline, reply }));
        // The key may have a transaction.
        let resumed = resumed.map_err(|error| error.with_effect(Effect::Unknown, None))?;
        resumed.await.map_err(|_| RequestError::halted())?
    }

    /// Returns a transaction from the store.
    pub(super) async fn find(&self, id: TransactionId) -> Result<Option<Stored>, RequestError> {
        self.run(|reply| Job::Find(id, reply)).await
    }

    /// Has the outcome of a recalled transaction stored. If the queue is full, the next run searches.
    pub(super) fn watch(&self, id: TransactionId) {
        let _ = self.enqueue::<()>(|_| Job::Watch(id));
    }

    /// Queues an operation before it returns, so that dropping the future cannot stop it.
    pub(super) fn submit_now(
        &self,
        operation: Operation,
    ) -> impl Future<Output = Result<Accepted, RequestError>> {
        let prepared = Box::new(Prepared { operation, reserved: None, invitation: None });
        let deadline = Instant::now() + WAIT;
        let queued = self.enqueue(|reply| Job::Submit { key: None, prepared, deadline, reply });
        async { queued?.await.map_err(|_| RequestError::halted())? }
    }

    /// Waits for queued submissions, so that a cancellation covers them.
    pub(super) async fn before_cancel(&self) -> Result<(), RequestError> {
        self.run(Job::BeforeCancel).await
    }

    /// Queues a read barrier. While a roll is pending, this signs nothing and returns that roll.
    pub(super) fn submit_barrier(
        &self,
        operation: Operation,
    ) -> impl Future<Output = Result<Accepted, RequestError>> + use<> {
        let prepared = Box::new(Prepared { operation, reserved: None, invitation: None });
        let queued = self.enqueue(|reply| Job::Barrier(prepared, reply));
        async { queued?.await.map_err(|_| RequestError::halted())? }
    }

    async fn run<T>(&self, job: impl FnOnce(Reply<T>) -> Job) -> Result<T, RequestError> {
        self.enqueue(job)?.await.map_err(|_| RequestError::halted())?
    }

    fn enqueue<T>(
        &self,
        job: impl FnOnce(Reply<T>) -> Job,
    ) -> Result<oneshot::Receiver<Result<T, RequestError>>, RequestError> {
        let (reply, result) = oneshot::channel();
        self.jobs.try_send(job(reply)).map_err(|error| match error {
            TrySendError::Full(_) => RequestError::new(
                Code::Busy,
                CauseCode::TOO_MANY_REQUESTS,
                "too many requests are queued: retry in a second",
            ),
            TrySendError::Disconnected(_) => RequestError::halted(),
        })?;
        if let Some(thread) = &self.thread {
            thread.thread().unpark();
        }
        Ok(result)
    }

    async fn lock_key(&self, key: &ScopedKey) -> KeyLock<'_> {
        loop {
            let (waiter, released) = oneshot::channel();
            match lock(&self.locked).entry(key.clone()) {
                Entry::Vacant(free) => {
                    free.insert(Vec::new());
                    return KeyLock { submitter: self, key: key.clone() };
                }
                Entry::Occupied(mut taken) => {
                    taken.get_mut().retain(|waiter| !waiter.is_canceled());
                    taken.get_mut().push(waiter);
                }
            }
            // Completes when the holder drops the senders.
            let _ = released.await;
        }
    }
}

impl Drop for Submitter {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Release);
        if let Some(thread) = self.thread.take() {
            thread.thread().unpark();
            // A panic has been printed already.
            let _ = thread.join();
        }
    }
}

impl Resumption {
    fn must_wait(&self, keys: &mut Deduplicator) -> bool {
        Instant::now() < self.deadline
            && !self.reply.is_canceled()
            && keys.awaits_block_time(&self.request.key)
    }
}

struct KeyLock<'a> {
    submitter: &'a Submitter,
    key: ScopedKey,
}

impl Drop for KeyLock<'_> {
    fn drop(&mut self) {
        lock(&self.submitter.locked).remove(&self.key);
    }
}

struct Worker {
    handle: Handle,
    hub: StdArc<Hub>,
    keys: Deduplicator,
    /// Submissions without a key that the node has not answered, and so may not have signed.
    in_flight: Vec<oneshot::Receiver<()>>,
    /// At most [`QUEUE`] requests that wait for a recent block, while others go ahead.
    postponed: Vec<Resumption>,
    /// The last read barrier that they have caused.
    barrier: Option<Barrier>,
}

/// A transaction that shows, once it is final, that the node's block time is the network's.
struct Barrier {
    /// The node's height at the signing.
    height: Height,
    signed_at: Time,
    reply: oneshot::Receiver<Result<Accepted, RequestError>>,
    /// Known once the node has accepted it.
    id: Option<TransactionId>,
}

impl Worker {
    fn run(mut self, queue: &Receiver<Job>, stop: &AtomicBool) {
        let waker = Waker::from(StdArc::new(Unpark(thread::current())));
        let mut context = Context::from_waker(&waker);
        self.keys.list_undecided();
        while !stop.load(Ordering::Acquire) {
            // A job that wakes the thread must not wait for the disk.
            let job = self.take_postponed().map_or_else(|| queue.try_recv(), Ok).or_else(|_| {
                thread::park_timeout(FLUSH_INTERVAL);
                queue.try_recv()
            });
            if let Ok(job) = job {
                let mut work = pin!(self.process(job));
                while work.as_mut().poll(&mut context).is_pending() && !stop.load(Ordering::Acquire)
                {
                    thread::park();
                }
            }
            self.keys.store_outcomes();
            self.check_barrier();
            self.keys.watch_clock();
            self.keys.compact_if_due();
        }
    }

    /// Returns a postponed job whose wait has ended.
    fn take_postponed(&mut self) -> Option<Job> {
        let index = self.postponed.iter().position(|job| !job.must_wait(&mut self.keys))?;
        Some(Job::Resume(self.postponed.remove(index)))
    }

    /// Replies fail only if the client has disconnected.
    async fn process(&mut self, job: Job) {
        match job {
            Job::Barrier(prepared, reply) => self.forward_barrier(prepared, reply).await,
            Job::Resume(job) if job.reply.is_canceled() => {}
            Job::Resume(job) if self.postponed.len() < QUEUE && job.must_wait(&mut self.keys) => {
                tracing::info!("a request with an old idempotency key waits for a recent block");
                self.postponed.push(job);
                self.send_barrier().await;
            }
            Job::Resume(job) => drop(job.reply.send(self.keys.resume(&job.request).await)),
            Job::Remember(id, reply) => drop(reply.send(self.keys.remember(id).await)),
            Job::Find(id, reply) => drop(reply.send(self.keys.find(id))),
            Job::Watch(id) => self.keys.watch(id),
            Job::BeforeCancel(reply) => {
                for job in self.postponed.drain(..) {
                    let message = "cancelled while it waited for a recent block";
                    let error = RequestError::new(Code::Failed, CauseCode::WITHDRAWN, message);
                    // It may have been the retry of a payment that is final.
                    drop(job.reply.send(Err(error.with_effect(Effect::Unknown, None))));
                }
                drop(reply.send(Ok(())));
            }
            Job::Submit { deadline, reply, .. } if deadline < Instant::now() => {
                drop(reply.send(Err(CommandError::MempoolFull.into())));
            }
            Job::Submit { key: Some(request), prepared, reply, .. } => {
                for answered in self.in_flight.drain(..) {
                    let _ = answered.await;
                }
                drop(reply.send(self.keys.submit(&request, *prepared).await));
            }
            Job::Submit { key: None, prepared, reply, .. } => self.forward(*prepared, reply),
        }
    }

    /// Causes a block, but only once per height: in an outage, more barriers would pile up.
    async fn send_barrier(&mut self) {
        let status = self.handle.status();
        if self.barrier.as_ref().is_some_and(|barrier| barrier.height == status.height) {
            return;
        }
        let Ok(operation) = barrier::operation(status.peer) else { return };
        let prepared = Box::new(Prepared { operation, reserved: None, invitation: None });
        let ((sender, reply), signed_at) = (oneshot::channel(), self.keys.monotonic());
        self.barrier = Some(Barrier { height: status.height, signed_at, reply, id: None });
        self.forward_barrier(prepared, sender).await;
    }

    /// Lets postponed requests trust block time once their barrier is final.
    fn check_barrier(&mut self) {
        let Some(barrier) = &mut self.barrier else { return };
        if let Ok(Some(Ok(Accepted { id, .. }))) = barrier.reply.try_recv() {
            // A roll that stands in for the barrier is older than the request.
            barrier.id = self.hub.roll(id).is_none().then_some(id);
        }
        if let Some(Outcome::Final { height, .. }) = barrier.id.map(|id| self.hub.outcome(id))
            && self.handle.status().height >= height
        {
            self.keys.confirm_block_time(barrier.signed_at);
            self.barrier = None;
        }
    }

    async fn forward_barrier(&mut self, prepared: Box<Prepared>, reply: Reply<Accepted>) {
        for answered in self.in_flight.drain(..) {
            let _ = answered.await;
        }
        if let Some(id) = pending_roll(&self.handle, &self.hub).await {
            return drop(reply.send(Ok(Accepted { id, invitation: None })));
        }
        let deadline = Instant::now() + WAIT;
        Box::pin(self.process(Job::Submit { key: None, prepared, deadline, reply })).await;
    }

    /// Hands an operation to the node without waiting for its answer.
    fn forward(&mut self, prepared: Prepared, reply: Reply<Accepted>) {
        let Prepared { operation, reserved, invitation } = prepared;
        let (hub, roll) = (self.hub.clone(), roll_of(&operation));
        let (pending, answered) = oneshot::channel();
        self.in_flight.retain_mut(|answered| answered.try_recv().is_ok());
        self.in_flight.push(answered);
        let done = move |result: Result<TransactionId, RequestError>| {
            if let Some(id) = result.as_ref().map_or_else(pending_id, |id| Some(*id)) {
                hub.expect(id, roll);
                if let Some(reserved) = reserved {
                    reserved.submitted(id);
                }
            } else if let Some(id) = result.as_ref().err().and_then(open_id) {
                hub.add_undecided(id, unix_ms());
            }
            drop(reply.send(result.map(|id| Accepted { id, invitation })));
            drop(pending);
        };
        self.handle.submit(Command::Operate(operation), done);
    }
}

/// Returns the transaction whose outcome `error` leaves open.
fn open_id(error: &RequestError) -> Option<TransactionId> {
    error.id().filter(|_| error.effect() != Effect::None)
}

/// Returns the transaction that the node still tracks after `error`: a refusal by a light node's
/// peers that the chain has not confirmed.
pub(super) fn pending_id(error: &RequestError) -> Option<TransactionId> {
    let ends = [CauseCode::NONCE_USED, CauseCode::HALTED];
    let has_ended = error.effect() == Effect::None || ends.into_iter().any(|it| error.cause.is(it));
    error.id().filter(|_| !has_ended)
}

/// Whether `error` is of a temporary kind, even if its unknown effect forbids a retry.
pub(super) fn is_overload(error: &RequestError) -> bool {
    RequestError::new(error.code, error.cause.clone(), "").retry_after().is_some()
}

/// Marks the error of a request that is safe to repeat, if an earlier step has taken effect.
pub(super) fn partial(has_begun: bool, error: RequestError) -> RequestError {
    if has_begun { error.with_effect(Effect::Unknown, None) } else { error }
}

/// The roll that an operation requests, if any.
pub(super) fn roll_of(operation: &Operation) -> Option<(TableId, Round)> {
    let Operation::Roll { table, round } = operation else { return None };
    Some((*table, *round))
}

/// A waker that unparks a thread.
pub(super) struct Unpark(pub(super) Thread);

impl Wake for Unpark {
    fn wake(self: StdArc<Self>) {
        self.0.unpark();
    }
}
