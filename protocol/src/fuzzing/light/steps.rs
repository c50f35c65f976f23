//! Prints the steps of an input that fails. A panic hook does that, because the fuzzer's own hook
//! aborts the process before anything unwinds.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use core::cell::RefCell;
use core::fmt::Arguments;
use std::panic;
use std::sync::Once;

std::thread_local! {
    /// The number and the text of the steps so far, while this thread runs an input.
    static STEPS: RefCell<Option<(usize, String)>> = const { RefCell::new(None) };
}

/// Runs an input. If it panics, its steps precede the panic's message on standard error.
#[expect(clippy::print_stderr, reason = "a panic of the node cannot carry the steps")]
pub(super) fn explained(input: impl FnOnce()) {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if let Some((_, steps)) = STEPS.take() {
                std::eprint!("The input fails:\n{steps}");
            }
            previous(info);
        }));
    });
    STEPS.set(Some((0, "situation: a light node without neighbours\n".into())));
    input();
    STEPS.set(None);
}

/// Describes the next step. Call it first, because the step may panic.
pub(super) fn step(text: Arguments<'_>) {
    STEPS.with_borrow_mut(|steps| {
        if let Some((count, lines)) = steps {
            *count += 1;
            lines.push_str(&format!("{count:4}. {text}\n"));
        }
    });
}

/// Adds a line to the current step.
pub(super) fn detail(text: Arguments<'_>) {
    STEPS.with_borrow_mut(|steps| {
        if let Some((_, lines)) = steps {
            lines.push_str(&format!("        {text}\n"));
        }
    });
}
