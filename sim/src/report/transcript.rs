//! Describes the steps that a fuzz input takes. Descriptions are formatted only while this thread
//! records a transcript.

use std::cell::RefCell;

/// The length at which a step or a detail is truncated, in characters.
const MAX_CHARS: usize = 400;

thread_local! {
    static RECORDING: RefCell<Option<Transcript>> = const { RefCell::new(None) };
}

#[derive(Default)]
struct Transcript {
    lines: Vec<String>,
    steps: usize,
}

/// Describes the state from which the steps start.
pub(crate) fn situation(text: impl FnOnce() -> String) {
    if_recording(|it| it.lines.push(format!("situation: {}", text())));
}

/// Describes the next step. Call it first, because the step may panic.
pub(crate) fn step(text: impl FnOnce() -> String) {
    if_recording(|it| {
        it.steps += 1;
        it.lines.push(format!("{:4}. {:.MAX_CHARS$}", it.steps, text()));
    });
}

/// Adds a line to the current step. Does nothing while the situation is prepared.
pub(crate) fn detail(text: impl FnOnce() -> String) {
    if_recording(|it| {
        if it.steps > 0 {
            it.lines.push(format!("        {:.MAX_CHARS$}", text()));
        }
    });
}

/// Calls `body`, which must not unwind. Returns its result and the lines of its transcript.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn record<T>(body: impl FnOnce() -> T) -> (T, Vec<String>) {
    RECORDING.set(Some(Transcript::default()));
    let result = body();
    (result, RECORDING.take().unwrap_or_default().lines)
}

fn if_recording(write: impl FnOnce(&mut Transcript)) {
    RECORDING.with_borrow_mut(|recording| recording.as_mut().map(write));
}
