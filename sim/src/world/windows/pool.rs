//! The threads that share the turns of a round.
//!
//! A run has tens of thousands of rounds, most of them shorter than a millisecond. The caller
//! therefore works too, never waits for a thread that has not begun, and idle threads poll for a
//! moment before they sleep.

use std::collections::VecDeque;
use std::sync::mpsc::{Receiver, Sender, SyncSender, TryRecvError, channel, sync_channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// The time for which a thread polls before it sleeps.
const POLLING: Duration = Duration::from_millis(2);

/// The stack size of a program's main thread on Linux.
const STACK_BYTES: usize = 8 << 20;

/// A piece of work that does not depend on the others of its round.
pub(super) trait Task: Send + 'static {
    /// Orders the results. Tasks with the same key tend to run on the same thread, whose cache may
    /// still hold their data.
    fn key(&self) -> usize;

    /// Does the work, without panicking.
    fn run(&mut self);
}

/// Worker threads, which end when this is dropped.
#[derive(Debug)]
pub(super) struct Pool<T> {
    /// The tasks of each thread. The first queue is the caller's.
    queues: Arc<[Mutex<VecDeque<T>>]>,
    wakers: Vec<SyncSender<()>>,
    /// The mutex only keeps the world `Sync`.
    finished: Mutex<Receiver<Vec<T>>>,
}

impl<T: Task> Pool<T> {
    /// Creates a pool of this many threads, including the caller. If the system refuses a thread,
    /// the others take its tasks.
    pub(super) fn new(threads: usize) -> Self {
        let queues: Arc<[_]> = (0..threads.max(1)).map(|_| Mutex::default()).collect();
        let (results, finished) = channel();
        let wakers = (1..threads).map_while(|own| spawn(queues.clone(), own, results.clone()));
        Self { wakers: wakers.collect(), queues, finished: Mutex::new(finished) }
    }

    /// Runs the tasks, and returns them in the order of their keys.
    pub(super) fn run(&self, mut tasks: Vec<T>) -> Vec<T> {
        let count = tasks.len();
        if count < 2 || self.wakers.is_empty() {
            tasks.iter_mut().for_each(T::run);
        } else {
            let mut queues: Vec<_> = self.queues.iter().map(lock).collect();
            for task in tasks {
                queues[task.key() % self.queues.len()].push_back(task);
            }
            drop(queues);
            // A full channel means that the thread has yet to wake for an earlier round.
            self.wakers.iter().take(count - 1).for_each(|waker| _ = waker.try_send(()));
            tasks = work(&self.queues, 0);
            let finished = lock(&self.finished);
            while tasks.len() < count {
                tasks.extend(receive(&finished).expect("threads live as long as their pool"));
            }
        }
        tasks.sort_by_cached_key(T::key);
        tasks
    }
}

impl<T: Task> Default for Pool<T> {
    fn default() -> Self {
        Self::new(1)
    }
}

/// Starts a thread, and returns the channel that wakes it.
fn spawn<T: Task>(
    queues: Arc<[Mutex<VecDeque<T>>]>,
    own: usize,
    results: Sender<Vec<T>>,
) -> Option<SyncSender<()>> {
    let (waker, woken) = sync_channel(1);
    let serve = move || {
        while receive(&woken).is_some() {
            let tasks = work(&queues, own);
            if !tasks.is_empty() && results.send(tasks).is_err() {
                return;
            }
        }
    };
    let builder = thread::Builder::new().name(format!("nodes {own}")).stack_size(STACK_BYTES);
    builder.spawn(serve).ok().map(|_| waker)
}

/// Runs the tasks of a thread's own queue, and then steals from the ends of the others.
fn work<T: Task>(queues: &[Mutex<VecDeque<T>>], own: usize) -> Vec<T> {
    let mut finished = Vec::new();
    for index in (own..queues.len()).chain(0..own) {
        let pop = if index == own { VecDeque::pop_front } else { VecDeque::pop_back };
        let next = || pop(&mut lock(&queues[index]));
        while let Some(mut task) = next() {
            task.run();
            finished.push(task);
        }
    }
    finished
}

/// Waits for a message. Returns `None` if the senders are gone.
fn receive<M>(receiver: &Receiver<M>) -> Option<M> {
    let started = Instant::now();
    while started.elapsed() < POLLING {
        match receiver.try_recv() {
            Ok(message) => return Some(message),
            Err(TryRecvError::Empty) => thread::yield_now(),
            Err(TryRecvError::Disconnected) => return None,
        }
    }
    receiver.recv().ok()
}

fn lock<V>(mutex: &Mutex<V>) -> MutexGuard<'_, V> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::sync::Condvar;

    use super::*;

    impl Task for (usize, u32) {
        fn key(&self) -> usize {
            self.0
        }

        fn run(&mut self) {
            self.1 += 1;
        }
    }

    #[test]
    fn every_task_runs_once_and_returns_in_order() {
        for threads in [0, 1, 2, 8] {
            let pool = Pool::new(threads);
            for count in (0..200).map(|round| round % 40) {
                let finished = pool.run((0..count).rev().map(|key| (key, 0)).collect());
                assert_eq!(finished, (0..count).map(|key| (key, 1)).collect::<Vec<_>>());
            }
        }
    }

    /// Waits until three tasks have begun.
    #[derive(Clone, Default)]
    struct Rendezvous {
        begun: Arc<(Mutex<u32>, Condvar)>,
        has_met: bool,
    }

    impl Task for Rendezvous {
        fn key(&self) -> usize {
            0
        }

        fn run(&mut self) {
            let (begun, changed) = &*self.begun;
            *lock(begun) += 1;
            changed.notify_all();
            let limit = Duration::from_secs(60);
            let waited = changed.wait_timeout_while(lock(begun), limit, |begun| *begun < 3);
            self.has_met = !waited.unwrap().1.timed_out();
        }
    }

    #[test]
    fn idle_threads_steal_tasks_also_after_sleeping() {
        let pool = Pool::new(3);
        for _ in 0..2 {
            assert!(pool.run(vec![Rendezvous::default(); 3]).iter().all(|it| it.has_met));
            thread::sleep(5 * POLLING);
        }
    }
}
