//! The bounded queue between the threads that print and the one that writes. It does no I/O.

use std::collections::VecDeque;
use std::time::Duration;

use crate::sys::sync::{Bug, Condvar, Mutex, has, lock, wait_while};

/// The longest single wait of an idle writer.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3600);

/// A standard stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stream {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}

/// Text that is written or dropped as a whole.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) stream: Stream,
    /// Log lines are dropped first, because programs wait for other output.
    pub(crate) is_log: bool,
    pub(crate) bytes: Vec<u8>,
}

/// The messages that were waiting, in order.
pub(crate) struct Batch {
    /// The number of lines that were dropped since the previous batch.
    pub(crate) dropped: u64,
    pub(crate) messages: VecDeque<Message>,
    /// The number of messages that were ever pushed.
    end: u64,
}

/// Holds up to `capacity` bytes, or one larger message, besides the batch that is being written.
pub(crate) struct Queue {
    state: Mutex<State>,
    filled: Condvar,
    written: Condvar,
    capacity: usize,
}

#[derive(Default)]
struct State {
    messages: VecDeque<Message>,
    bytes: usize,
    dropped: u64,
    /// The number of messages that were ever pushed.
    pushed: u64,
    /// The number of those that are written or dropped.
    finished: u64,
    /// Whether a flush has timed out since the last batch was finished.
    is_stalled: bool,
}

impl Message {
    pub(crate) fn lines(&self) -> u64 {
        self.bytes.split_inclusive(|byte| *byte == b'\n').count() as u64
    }
}

impl Queue {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { state: Mutex::default(), filled: Condvar::new(), written: Condvar::new(), capacity }
    }

    /// Adds a message without waiting for the writer, and returns the number of lines that it drops.
    /// The oldest are dropped, so the last words of a failing program always remain.
    pub(crate) fn push(&self, message: Message) -> u64 {
        let mut state = lock(&self.state);
        let mut dropped = 0;
        state.bytes += message.bytes.len();
        while state.bytes > self.capacity {
            let index = state.messages.iter().position(|it| it.is_log).unwrap_or(0);
            let Some(victim) = state.messages.remove(index) else { break };
            state.bytes -= victim.bytes.len();
            dropped += victim.lines();
        }
        state.messages.push_back(message);
        state.pushed += 1;
        state.dropped += dropped;
        drop(state);
        if !has(Bug::OutputWakesNobody) {
            self.filled.notify_one();
        }
        dropped
    }

    /// Waits for messages, and passes all of them to `write`. Only one thread may call this.
    pub(crate) fn write_batch(&self, write: impl FnOnce(&Batch)) {
        let is_empty = |state: &mut State| state.messages.is_empty();
        let mut state = wait_while(&self.filled, lock(&self.state), IDLE_TIMEOUT, is_empty);
        let batch = Batch {
            dropped: std::mem::take(&mut state.dropped),
            messages: std::mem::take(&mut state.messages),
            end: state.pushed,
        };
        state.bytes = 0;
        drop(state);
        write(&batch);
        let mut state = lock(&self.state);
        state.finished = batch.end;
        state.is_stalled = false;
        drop(state);
        if !has(Bug::WriteWakesNobody) {
            self.written.notify_all();
        }
    }

    /// Waits until all earlier messages are written or dropped. Returns `false` after `timeout`.
    pub(crate) fn flush(&self, timeout: Duration) -> bool {
        let state = lock(&self.state);
        let end = state.pushed;
        let mut state = wait_while(&self.written, state, timeout, |state| state.finished < end);
        let is_done = state.finished >= end;
        state.is_stalled |= !is_done;
        is_done
    }

    /// Returns whether the writer has been blocked since a flush timed out.
    pub(crate) fn is_stalled(&self) -> bool {
        lock(&self.state).is_stalled
    }
}

#[cfg(all(test, not(feature = "loom")))]
mod tests {
    use super::*;

    fn message(is_log: bool, text: &str) -> Message {
        Message { stream: Stream::Stderr, is_log, bytes: text.into() }
    }

    fn drain(queue: &Queue) -> (u64, String) {
        let mut result = (0, String::new());
        queue.write_batch(|batch| {
            let texts = batch.messages.iter().map(|it| String::from_utf8_lossy(&it.bytes));
            result = (batch.dropped, texts.collect());
        });
        result
    }

    #[test]
    fn full_queue_drops_old_log_lines_first_and_keeps_the_order() {
        let queue = Queue::new(6);
        let messages =
            [(false, "r\n"), (true, "1\n"), (true, "2\n"), (true, "3\n"), (false, "e\n")];
        let dropped = messages.map(|(is_log, text)| queue.push(message(is_log, text)));
        assert_eq!(dropped, [0, 0, 0, 1, 1]);
        assert_eq!(drain(&queue), (2, "r\n3\ne\n".into()));

        queue.push(message(false, "a\nb\n"));
        queue.push(message(false, "too long\n"));
        assert_eq!(drain(&queue), (2, "too long\n".into()));
    }

    #[test]
    fn queue_is_stalled_from_a_failed_flush_until_the_next_write() {
        let queue = Queue::new(6);
        queue.push(message(true, "1\n"));
        assert_eq!((queue.flush(Duration::ZERO), queue.is_stalled()), (false, true));
        drain(&queue);
        assert_eq!((queue.is_stalled(), queue.flush(Duration::ZERO)), (false, true));
    }
}
