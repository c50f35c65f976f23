//! Loom models of this crate's thread synchronization. Each model runs in every interleaving, and
//! then again with an injected bug that it must detect. The journal needs no model, because only
//! the node's thread uses it.
//!
//! ```text
//! cargo test -p bitcraps-host --features loom --lib models -- --nocapture
//! ```

use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bitcraps_protocol::chain::{Genesis, ValidatorCard};
use bitcraps_protocol::event::{CloseReason, Direction, Endpoint, Event, LinkKind};
use bitcraps_protocol::identity::{Keypair, ProofOfWork};
use bitcraps_protocol::node::{Node, Setup, Status, ValidatorReport};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::Text;
use bytes::Bytes;
use loom::thread;

use crate::runtime::inbox::{Inbox, Input, Taken};
use crate::runtime::links::{LinkInbound, LinkSink, Links};
use crate::runtime::status::StatusCell;
use crate::runtime::workers::JobQueue;
use crate::sys::output::queue::{Message, Queue, Stream};
use crate::sys::sync::{Bug, Condvar, INJECTED, Mutex, lock};

const FOR_EVER: Duration = Duration::from_secs(1);

/// Set in the child process that runs a model with its injected bug.
const INJECT_BUG: &str = "BITCRAPS_MODEL_MISTAKEN";

/// Runs `model`, then runs it with `bug` and expects a failure. The second run uses a child
/// process, because a deadlocked thread cannot be unwound.
fn explore(bug: Bug, model: impl Fn() + Sync + Send + 'static) {
    if std::env::var_os(INJECT_BUG).is_some() {
        INJECTED.set(Some(bug));
        return loom::model(model);
    }
    let (explored, start) = (Arc::new(AtomicUsize::new(0)), Instant::now());
    let count = explored.clone();
    loom::model(move || {
        count.fetch_add(1, Ordering::Relaxed);
        model();
    });
    let explored = explored.load(Ordering::Relaxed);
    let test = std::thread::current().name().expect("a test's thread").to_owned();
    println!("{test}: {explored} interleavings in {:?}", start.elapsed());
    let mut again = Command::new(std::env::current_exe().unwrap());
    again.args(["--exact", &test]).env(INJECT_BUG, "1").env("RUST_BACKTRACE", "0");
    let failed = again.output().unwrap();
    assert!(!failed.status.success(), "{bug:?} was not noticed");
}

struct Sink;

impl LinkSink for Sink {
    fn send(&mut self, _frame: Bytes) {}

    fn close(&mut self, _reason: CloseReason) {}
}

fn open(links: &Links, on_credit: impl Fn() + Send + Sync + 'static) -> LinkInbound {
    let endpoint = Endpoint { transport: 9, bytes: Bytes::new() };
    let (kind, direction) = (LinkKind::Stream, Direction::Inbound);
    links.open(kind, 100, direction, endpoint, Box::new(Sink), on_credit)
}

/// Takes inputs until `count` have arrived or the inbox is stopped.
fn take(inbox: &mut Inbox, count: usize) -> usize {
    let mut taken = 0;
    while taken < count {
        match inbox.take(FOR_EVER) {
            Taken::Inputs(inputs) => taken += inputs.len(),
            Taken::Stop => break,
        }
    }
    taken
}

#[test]
fn every_input_wakes_the_loop() {
    explore(Bug::InputWakesNobody, || {
        let mut inbox = Inbox::new();
        let (shared, other) = (inbox.shared(), inbox.shared());
        let first = thread::spawn(move || shared.complete(Event::Tick));
        let second = thread::spawn(move || {
            let asked = other.request(Input::Query(Box::new(|_| {})));
            assert!(asked.is_ok());
        });
        assert_eq!(take(&mut inbox, 2), 2);
        first.join().unwrap();
        second.join().unwrap();
    });
}

#[test]
fn stop_always_wakes_the_loop() {
    explore(Bug::StopWakesNobody, || {
        let mut inbox = Inbox::new();
        let (shared, other) = (inbox.shared(), inbox.shared());
        let stopper = thread::spawn(move || shared.stop());
        let worker = thread::spawn(move || other.complete(Event::Tick));
        while let Taken::Inputs(_) = inbox.take(FOR_EVER) {}
        stopper.join().unwrap();
        worker.join().unwrap();
    });
}

/// A flag that a reader waits for, as a transport's task does.
#[derive(Default)]
struct Credit {
    given: Mutex<bool>,
    changed: Condvar,
}

impl Credit {
    fn give(&self) {
        *lock(&self.given) = true;
        self.changed.notify_one();
    }

    fn wait(&self) {
        let mut given = lock(&self.given);
        while !std::mem::take(&mut *given) {
            given = self.changed.wait(given).unwrap();
        }
    }
}

#[test]
fn blocked_reader_is_notified_of_credit() {
    explore(Bug::StarvedForgotten, || {
        let mut inbox = Inbox::new();
        let links = Links::of(&inbox);
        let reader = thread::spawn(move || {
            let credit = Arc::new(Credit::default());
            let waker = credit.clone();
            let link = open(&links, move || waker.give());
            for frame in [Bytes::from_static(b"a"), Bytes::from_static(b"b")] {
                let mut offered = link.try_receive(frame);
                while let Err(frame) = offered {
                    credit.wait();
                    offered = link.try_receive(frame);
                }
            }
        });
        // Link up, two frames, link down. Each frame uses all the credit.
        assert_eq!(take(&mut inbox, 4), 4);
        reader.join().unwrap();
    });
}

/// Signals when it is dropped.
struct Dropped(Arc<Credit>);

impl Drop for Dropped {
    fn drop(&mut self) {
        self.0.give();
    }
}

#[test]
fn requests_to_a_dropped_inbox_do_not_hang() {
    explore(Bug::NeverClosed, || {
        let inbox = Inbox::new();
        let shared = inbox.shared();
        let asker = thread::spawn(move || {
            let answered = Arc::new(Credit::default());
            let query = Dropped(answered.clone());
            drop(shared.request(Input::Query(Box::new(move |_| drop(query)))));
            // The closure is eventually dropped, whether or not it was called.
            answered.wait();
        });
        drop(inbox);
        asker.join().unwrap();
    });
}

fn status() -> Status {
    let keypair = Keypair::from_seed([1; 32]);
    let card = ValidatorCard::new(&keypair, ProofOfWork(0));
    let name = Text::new("model").unwrap();
    let genesis = Genesis::new(name, vec![card], vec![], BlockTime(0), 0).unwrap();
    let setup = Setup::new(genesis, keypair, ProofOfWork(0), [2; 32]);
    Node::new(setup, Time::ZERO, []).unwrap().status()
}

#[test]
fn final_status_is_never_lost() {
    static STATUS: std::sync::LazyLock<Status> = std::sync::LazyLock::new(status);
    let at = |height: u64| {
        let mut status = STATUS.clone();
        status.height.0 = height;
        status
    };
    at(0);
    explore(Bug::FinalStatusLost, move || {
        let cell = Arc::new(StatusCell::new(at(0), ValidatorReport::default()));
        let reading = cell.clone();
        let reader = thread::spawn(move || {
            let first = reading.read();
            assert!(first.height <= reading.read().height, "a status of the past came back");
        });
        cell.try_publish(at(1), ValidatorReport::default());
        cell.publish_now(at(2), ValidatorReport::default());
        reader.join().unwrap();
        assert_eq!(cell.read().height.0, 2);
    });
}

/// Passes two jobs to a worker, waits for the results as the loop does, and stops the worker.
fn run_jobs() {
    let (mut inbox, queue) = (Inbox::new(), Arc::new(JobQueue::new()));
    let (jobs, shared) = (queue.clone(), inbox.shared());
    let worker = thread::spawn(move || jobs.work(|job: u32| job * 10, &shared));
    (1..=2).for_each(|job| queue.push(job));
    let mut sum = 0;
    while sum < 30 {
        inbox.take(FOR_EVER);
        sum += queue.take_results().into_iter().map(Result::unwrap).sum::<u32>();
    }
    assert_eq!(sum, 30);
    queue.close();
    worker.join().unwrap();
}

#[test]
fn every_job_wakes_a_worker() {
    explore(Bug::JobWakesNobody, run_jobs);
}

#[test]
fn every_result_wakes_the_loop() {
    explore(Bug::ResultWakesNobody, run_jobs);
}

#[test]
fn closing_the_queue_ends_all_workers() {
    explore(Bug::CloseWakesNobody, || {
        let (inbox, queue) = (Inbox::new(), Arc::new(JobQueue::<(), ()>::new()));
        let threads = [(); 2].map(|()| {
            let (queue, shared) = (queue.clone(), inbox.shared());
            thread::spawn(move || queue.work(|()| (), &shared))
        });
        queue.close();
        threads.into_iter().for_each(|thread| thread.join().unwrap());
    });
}

/// Prints two lines through a queue for one, and flushes it as an exiting program does.
fn print_and_flush() {
    let queue = Arc::new(Queue::new(1));
    let output = Arc::new(Mutex::new((0, Vec::new())));
    let writer = thread::spawn({
        let queue = queue.clone();
        let output = output.clone();
        move || {
            while lock(&output).1.last() != Some(&2) {
                queue.write_batch(|batch| {
                    let (dropped, lines) = &mut *lock(&output);
                    *dropped += batch.dropped;
                    lines.extend(batch.messages.iter().map(|message| message.bytes[0]));
                });
            }
        }
    });
    let message = |line| Message { stream: Stream::Stderr, is_log: true, bytes: vec![line] };
    let counted: u64 = (1..=2).map(|line| queue.push(message(line))).sum();
    assert!(queue.flush(FOR_EVER));
    let (dropped, lines) = lock(&output).clone();
    assert!(lines.is_sorted() && lines.last() == Some(&2), "{lines:?}");
    assert_eq!((dropped, lines.len() as u64), (counted, 2 - counted));
    writer.join().unwrap();
}

#[test]
fn all_output_is_written_in_order_or_counted() {
    explore(Bug::OutputWakesNobody, print_and_flush);
}

#[test]
fn flush_ends_when_the_output_is_written() {
    explore(Bug::WriteWakesNobody, print_and_flush);
}
