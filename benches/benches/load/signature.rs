//! The unit of CPU time: one bare signature check, which decompresses an Ed25519 key and strictly
//! verifies a message of a transaction's size.
//!
//! A shared machine's speed changes with time and load, so every phase samples its own unit.

use std::hint::black_box;
use std::ops::AddAssign;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use ed25519_dalek::{Signature, Signer as _, SigningKey, VerifyingKey};
use rustix::time::{ClockId, clock_gettime};

use crate::report::Section;
use crate::wallet;

const MESSAGE_BYTES: usize = 140;

/// Checks per sample, each with another key, because verification takes variable time.
const CASES: usize = 12;

/// Untimed checks before a sample. Cold caches would inflate the unit and flatter the ratios.
const WARM_UP: usize = 2;

/// Sampling takes about 1 % of a core.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

const IDLE_SAMPLES: usize = 500;

/// The thread CPU time of a number of checks.
#[derive(Clone, Copy, Default)]
pub(crate) struct Checks {
    time: Duration,
    count: usize,
}

/// A thread that takes samples until it is stopped or dropped.
pub(crate) struct Sampler {
    stop: Sender<()>,
    thread: JoinHandle<Checks>,
}

struct Case {
    key: [u8; 32],
    message: [u8; MESSAGE_BYTES],
    signature: Signature,
}

/// Measures the check without any load.
pub(crate) fn run() -> Section {
    let (cases, mut checks) = (cases(), Checks::default());
    (0..IDLE_SAMPLES).for_each(|_| checks += sample(&cases));
    let mut section = Section::default();
    section.add("check_us", "one signature check without load, µs", checks.micros());
    section
}

impl Checks {
    /// The mean time of one check.
    pub(crate) fn micros(self) -> f64 {
        1e6 * self.time.as_secs_f64() / self.count as f64
    }
}

impl AddAssign for Checks {
    fn add_assign(&mut self, other: Self) {
        self.time += other.time;
        self.count += other.count;
    }
}

impl Sampler {
    pub(crate) fn start() -> Self {
        let ((stop, stopped), cases) = (mpsc::channel(), cases());
        let thread = thread::spawn(move || {
            let mut checks = sample(&cases);
            while stopped.recv_timeout(SAMPLE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                checks += sample(&cases);
            }
            checks
        });
        Self { stop, thread }
    }

    pub(crate) fn stop(self) -> Checks {
        drop(self.stop);
        self.thread.join().expect("the signatures are valid")
    }
}

fn cases() -> Vec<Case> {
    let case = |index| {
        let key = SigningKey::from_bytes(&wallet::seed("signature", index));
        let message = [index as u8; MESSAGE_BYTES];
        Case { key: key.verifying_key().to_bytes(), message, signature: key.sign(&message) }
    };
    (0..WARM_UP + CASES).map(case).collect()
}

fn sample(cases: &[Case]) -> Checks {
    let (warm_up, timed) = cases.split_at(WARM_UP);
    warm_up.iter().for_each(check);
    let start = thread_time();
    timed.iter().for_each(check);
    Checks { time: thread_time() - start, count: timed.len() }
}

fn check(case: &Case) {
    let Case { key, message, signature } = black_box(case);
    let result = VerifyingKey::from_bytes(key).and_then(|it| it.verify_strict(message, signature));
    assert!(result.is_ok(), "the signature is valid");
}

fn thread_time() -> Duration {
    let time = clock_gettime(ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec.unsigned_abs(), time.tv_nsec.unsigned_abs() as u32)
}
