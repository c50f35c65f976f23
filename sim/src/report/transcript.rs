//! Describes the steps that a fuzz input takes. Descriptions are formatted only while this thread
//! records a transcript.

use std::cell::RefCell;
use std::panic::Location;

/// The length at which a step or a detail is truncated, in characters.
const MAX_CHARS: usize = 400;

thread_local! {
    static RECORDING: RefCell<Option<Transcript>> = const { RefCell::new(None) };
}

#[derive(Default)]
struct Transcript {
    lines: Vec<String>,
    steps: usize,
    /// The message of each rule that did not hold, and the rule's place in the source.
    rules: Vec<(String, &'static Location<'static>)>,
}

/// Describes the state from which the steps start.
pub(crate) fn situation(text: impl FnOnce() -> String) {
    if_recording(|it| it.lines.push(format!("situation: {}", text())));
}

/// Describes the next step. Call it first, because the step may panic.
pub(crate) fn step(text: impl FnOnce() -> String) {
    if_recording(|it| {
        it.steps += 1;
        it.lines.push(format!("{:4}. {}", it.steps, abridge(&text(), MAX_CHARS)));
    });
}

/// Adds a line to the current step. Does nothing while the situation is prepared.
pub(crate) fn detail(text: impl FnOnce() -> String) {
    if_recording(|it| {
        if it.steps > 0 {
            it.lines.push(format!("        {}", abridge(&text(), MAX_CHARS)));
        }
    });
}

/// Notes that a rule does not hold. Checks return their findings, so a panic cannot locate them.
#[track_caller]
pub(crate) fn rule(message: &str) {
    let location = Location::caller();
    if_recording(|transcript| transcript.rules.push((message.to_owned(), location)));
}

/// Returns the location of the innermost [`rule`] that a failure quotes.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn locate(failure: &str) -> Option<&'static Location<'static>> {
    RECORDING.with_borrow(|recording| {
        let mut rules = recording.as_ref()?.rules.iter();
        rules.find(|(message, _)| failure.contains(message)).map(|(_, location)| *location)
    })
}

/// Shortens a text to at most `max_chars` and an ellipsis, between two words if it has several.
pub(crate) fn abridge(text: &str, max_chars: usize) -> String {
    let Some((end, next)) = text.char_indices().nth(max_chars) else { return text.to_owned() };
    let end = text[..end + next.len_utf8()].rfind(' ').unwrap_or(end);
    format!("{} …", &text[..end])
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_ends_between_words() {
        for (max_chars, expected) in [(11, "one two six"), (10, "one two …"), (7, "one two …")]
        {
            assert_eq!(abridge("one two six", max_chars), expected);
        }
        assert_eq!(abridge("éléphant", 3), "élé …");
    }
}
