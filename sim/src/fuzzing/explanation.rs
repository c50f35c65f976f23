//! Explains a fuzz input by running it with a [`transcript`]: its situation, its steps, and the
//! rule that it breaks.

use std::cell::Cell;
use std::panic;
use std::sync::Once;

use crate::report::transcript;
use crate::run::{note_panic_location, panic_message};

/// The most lines with which a failing run prints its steps.
const MAX_STEP_LINES: usize = 24;

thread_local! {
    /// Whether this thread is inside [`catch`].
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
}

/// Runs an input of one of this crate's targets. Returns its situation, its steps and the broken
/// rule, if any, as lines of text.
pub fn explain(target: fn(&[u8]), bytes: &[u8]) -> String {
    let (rule, lines) = record(target, bytes);
    render(lines, rule.as_deref())
}

/// Runs an input. Returns the rule that it breaks, with the rule's location, and its steps.
fn record(target: fn(&[u8]), bytes: &[u8]) -> (Option<String>, Vec<String>) {
    transcript::record(|| {
        let failure = catch(|| target(bytes)).err()?;
        Some(match (transcript::locate(&failure), failure.rsplit_once(" (")) {
            (Some(location), Some((message, _))) => format!("{message} ({location})"),
            _ => failure,
        })
    })
}

/// Runs an input. If it fails, prints its steps and panics.
#[expect(clippy::print_stderr, reason = "the original panic cannot carry the steps")]
pub(super) fn run_explained(body: fn(&[u8]), bytes: &[u8]) {
    if IS_CATCHING.get() {
        return body(bytes);
    }
    let Err(rule) = catch(|| body(bytes)) else { return };
    let (located, lines) = record(body, bytes);
    let (rule, lines) = (located.unwrap_or(rule), with_last_steps(lines));
    // The fuzzer saves no file for the empty input with which a target initialises.
    let input = if bytes.is_empty() { "The empty input" } else { "The input" };
    eprintln!("{input} fails:\n{}", render(lines, Some(&rule)));
    // Fuzzing services tell failures apart by the stack of the original panic.
    body(bytes);
    panic!("the failure does not repeat: {rule}");
}

/// Runs `body`, and returns the message of its panic. Skips the existing panic hook meanwhile,
/// because the fuzzer's hook aborts the process.
pub(super) fn catch<T>(body: impl FnOnce() -> T) -> Result<T, String> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| match IS_CATCHING.get() {
            true => note_panic_location(info),
            false => previous(info),
        }));
    });
    let was_catching = IS_CATCHING.replace(true);
    let result = panic::catch_unwind(panic::AssertUnwindSafe(body));
    IS_CATCHING.set(was_catching);
    result.map_err(|panic| panic_message(panic.as_ref()))
}

/// Omits the earlier steps of a long transcript. Most of them do not matter until it is shrunk.
fn with_last_steps(mut lines: Vec<String>) -> Vec<String> {
    let is_step = |line: &String| line.get(4..6) == Some(". ");
    let first = lines.iter().position(is_step).unwrap_or_default();
    let earliest = lines.len().saturating_sub(MAX_STEP_LINES);
    let kept = (earliest..lines.len()).find(|at| is_step(&lines[*at]));
    if let Some(kept) = kept.filter(|kept| *kept > first) {
        let count = lines[first..kept].iter().filter(|line| is_step(line)).count();
        let note = format!("      … {count} earlier steps, which `cargo fuzz fmt` shows");
        lines.splice(first..kept, [note]);
    }
    lines
}

fn render(mut lines: Vec<String>, rule: Option<&str>) -> String {
    lines.push(rule.map_or_else(|| "no rule is broken".into(), |it| format!("broken rule: {it}")));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzzing::{ORACLE_TARGETS, TARGETS};

    fn divide(bytes: &[u8]) {
        transcript::situation(|| "a calculator".into());
        for byte in bytes {
            transcript::step(|| format!("divide by {byte}"));
            assert!(*byte > 0, "the divisor is zero");
        }
        assert!(!bytes.is_empty(), "there is no divisor");
    }

    #[test]
    fn a_failure_ends_with_its_step_and_the_broken_rule() {
        let text = explain(|bytes| run_explained(divide, bytes), &[3, 0, 5]);
        let (text, location) = text.split_once(" (").unwrap();
        assert_eq!(
            text,
            "situation: a calculator\n   1. divide by 3\n   2. divide by 0\n\
             broken rule: the divisor is zero"
        );
        assert!(location.starts_with(file!()), "{location}");
    }

    #[test]
    fn a_finding_is_located_at_its_rule_and_not_at_the_panic() {
        const RULE_LINE: u32 = line!() + 2;
        let check = |_: &[u8]| {
            let (check, message) = crate::checks::Check::Dice.broken("they are loaded".into());
            panic!("{check}: {message}");
        };
        let expected = format!("broken rule: dice: they are loaded ({}:{RULE_LINE}:", file!());
        assert!(explain(check, &[]).starts_with(&expected), "{}", explain(check, &[]));
    }

    #[test]
    fn a_long_failure_shows_its_situation_and_last_steps() {
        let lines = with_last_steps(record(divide, &[1; 30]).1);
        let note = "      … 6 earlier steps, which `cargo fuzz fmt` shows";
        assert_eq!(lines[..3], ["situation: a calculator", note, "   7. divide by 1"]);
        let short = record(divide, &[1; MAX_STEP_LINES]).1;
        assert_eq!(with_last_steps(short.clone()), short);
    }

    #[test]
    fn a_passing_input_formats_nothing() {
        run_explained(|_| transcript::step(|| panic!("it is formatted")), &[]);
    }

    #[test]
    fn a_failure_is_explained_before_the_fuzzers_hook_ends_the_process() {
        const CHILD: &str = "BITCRAPS_TEST_IS_THE_OTHER_PROCESS";
        if std::env::var_os(CHILD).is_some() {
            panic::set_hook(Box::new(|_| std::process::exit(77)));
            return run_explained(divide, &[]);
        }
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        child.args(["a_failure_is_explained_before", "--nocapture"]).env(CHILD, "1");
        let output = child.output().unwrap();
        assert_eq!(output.status.code(), Some(77));
        assert_eq!(
            String::from_utf8(output.stderr).unwrap().split_once(" (").unwrap().0,
            "The empty input fails:\nsituation: a calculator\nbroken rule: there is no divisor"
        );
    }

    #[test]
    fn targets_name_their_situation_and_steps() {
        let input =
            Vec::from_iter((0..90_u8).map(|index| index.saturating_sub(2).wrapping_mul(37)));
        for target in TARGETS.iter().chain(&ORACLE_TARGETS) {
            let text = explain(target.body, &input);
            assert!(text.starts_with("situation: ") && text.contains("\n   3. "), "{text}");
            assert!(text.ends_with("\nno rule is broken"), "{text}");
        }
    }
}
