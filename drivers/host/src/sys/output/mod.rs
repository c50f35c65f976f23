//! Standard output and standard error that cannot stop a node.
//!
//! A write blocks while a terminal is paused or a pipe is full, and fails once the terminal is
//! closed. After [`log::init_queued`](crate::observe::log::init_queued), only dedicated threads
//! write; everything else goes through bounded queues, which count what they drop. Before that, and
//! in programs that never call it, the functions here write directly.

pub(crate) mod queue;

use std::io::{self, Write as _};
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::thread;
use std::time::Duration;

pub use self::queue::Stream;
use self::queue::{Batch, Message, Queue};

/// The size of each queue: several thousand log lines.
const CAPACITY_BYTES: usize = 1 << 20;
/// How long [`print()`] waits for a stream before it treats that as blocked.
const PRINT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long [`flush`] waits for a stream that accepts nothing.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// How often [`flush`] waits that long for a stream that is only slow.
const FLUSH_ATTEMPTS: usize = 10;

static QUEUES: OnceLock<Queues> = OnceLock::new();
static DROPPED_LINES: AtomicU64 = AtomicU64::new(0);
static WRITTEN_MESSAGES: AtomicU64 = AtomicU64::new(0);
static IS_PIPE_CLOSED: AtomicBool = AtomicBool::new(false);

struct Queues {
    stderr: Queue,
    /// `None` if both streams lead to one file. Sharing a queue then keeps their order.
    stdout: Option<Queue>,
    /// Formats the line that reports a number of dropped lines.
    notice: Box<dyn Fn(u64) -> String + Send + Sync>,
}

/// Starts the writer threads. Later calls do nothing.
pub(crate) fn start(notice: impl Fn(u64) -> String + Send + Sync + 'static) -> io::Result<()> {
    if QUEUES.get().is_some() {
        return Ok(());
    }
    let stdout = (!streams_share_a_file()).then(|| Queue::new(CAPACITY_BYTES));
    let queues = Queues { stderr: Queue::new(CAPACITY_BYTES), stdout, notice: Box::new(notice) };
    for stream in queues.stdout.iter().map(|_| Stream::Stdout).chain([Stream::Stderr]) {
        let write = move || QUEUES.wait().write_forever(stream);
        thread::Builder::new().name("bitcraps-output".to_owned()).spawn(write)?;
    }
    QUEUES.get_or_init(|| queues);
    // The default hook writes directly, so a failed node would never exit.
    std::panic::set_hook(Box::new(|panic| {
        let thread = thread::current();
        let mut text = format!("thread '{}' {panic}\n", thread.name().unwrap_or("<unnamed>"));
        let backtrace = std::backtrace::Backtrace::capture();
        if backtrace.status() == std::backtrace::BacktraceStatus::Captured {
            text += &backtrace.to_string();
        }
        let _ = print(Stream::Stderr, text.as_bytes());
    }));
    Ok(())
}

/// Writes `bytes` in one piece. With queues it never fails, and waits briefly unless the stream is
/// already blocked, so that a program that reads both streams sees them in order.
pub fn print(stream: Stream, bytes: &[u8]) -> io::Result<()> {
    let Some(queues) = QUEUES.get() else { return write(stream, bytes) };
    let wait = |queue: &Queue| queue.is_stalled() || queue.flush(PRINT_TIMEOUT);
    if stream == Stream::Stdout {
        wait(&queues.stderr);
    }
    queues.push(Message { stream, is_log: false, bytes: bytes.into() });
    wait(queues.of(stream));
    Ok(())
}

/// Writes a log line to standard error. With queues, it never waits.
pub(crate) fn log(bytes: &[u8]) -> io::Result<()> {
    let Some(queues) = QUEUES.get() else { return write(Stream::Stderr, bytes) };
    queues.push(Message { stream: Stream::Stderr, is_log: true, bytes: bytes.into() });
    Ok(())
}

/// Waits for the queued output, but gives up on a stream that stays blocked. Call it before the
/// process exits.
pub fn flush() {
    let Some(queues) = QUEUES.get() else { return };
    // Standard error comes last, because it reports the lines that standard output drops.
    for queue in queues.stdout.iter().chain([&queues.stderr]) {
        for _ in 0..FLUSH_ATTEMPTS {
            let before = WRITTEN_MESSAGES.load(Relaxed);
            if queue.flush(FLUSH_TIMEOUT) || WRITTEN_MESSAGES.load(Relaxed) == before {
                break;
            }
        }
    }
}

/// Returns whether a queued write has found that the reader of standard output is gone.
pub fn is_pipe_closed() -> bool {
    IS_PIPE_CLOSED.load(Relaxed)
}

/// Returns the number of lines that this process has dropped, or failed to write.
pub(crate) fn dropped_lines() -> u64 {
    DROPPED_LINES.load(Relaxed)
}

impl Queues {
    fn of(&self, stream: Stream) -> &Queue {
        match stream {
            Stream::Stdout => self.stdout.as_ref().unwrap_or(&self.stderr),
            Stream::Stderr => &self.stderr,
        }
    }

    fn push(&self, message: Message) {
        DROPPED_LINES.fetch_add(self.of(message.stream).push(message), Relaxed);
    }

    fn write_forever(&self, stream: Stream) {
        loop {
            self.of(stream).write_batch(|batch| self.write_batch(stream, batch));
        }
    }

    fn write_batch(&self, own: Stream, batch: &Batch) {
        if batch.dropped > 0 {
            let bytes = (self.notice)(batch.dropped).into_bytes();
            let notice = Message { stream: Stream::Stderr, is_log: false, bytes };
            match own {
                Stream::Stdout => self.push(notice),
                Stream::Stderr => write_or_drop(&notice),
            }
        }
        batch.messages.iter().for_each(write_or_drop);
    }
}

fn write_or_drop(message: &Message) {
    if let Err(error) = write(message.stream, &message.bytes) {
        DROPPED_LINES.fetch_add(message.lines(), Relaxed);
        let is_closed = error.kind() == io::ErrorKind::BrokenPipe;
        IS_PIPE_CLOSED.fetch_or(is_closed && message.stream == Stream::Stdout, Relaxed);
    }
    WRITTEN_MESSAGES.fetch_add(1, Relaxed);
}

fn write(stream: Stream, bytes: &[u8]) -> io::Result<()> {
    match stream {
        Stream::Stdout => {
            let mut out = io::stdout().lock();
            out.write_all(bytes).and_then(|()| out.flush())
        }
        Stream::Stderr => io::stderr().write_all(bytes),
    }
}

#[cfg(unix)]
fn streams_share_a_file() -> bool {
    use std::os::fd::{AsFd as _, BorrowedFd};
    use std::os::unix::fs::MetadataExt as _;

    let id = |stream: BorrowedFd<'_>| {
        let file = std::fs::File::from(stream.try_clone_to_owned().ok()?).metadata().ok()?;
        Some((file.dev(), file.ino()))
    };
    id(io::stdout().as_fd()).is_some_and(|stdout| Some(stdout) == id(io::stderr().as_fd()))
}

#[cfg(not(unix))]
fn streams_share_a_file() -> bool {
    use std::io::IsTerminal as _;
    io::stdout().is_terminal() && io::stderr().is_terminal()
}
