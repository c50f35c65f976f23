//! Command output: text or JSON on standard output, notices on standard error. Everything printed
//! here is sanitized, because it may contain users' text.

pub(crate) mod absence;
pub(crate) mod abstention;
pub(crate) mod chat;
pub(crate) mod diagnosis;
pub(crate) mod dice_wait;
pub(crate) mod file;
pub(crate) mod hosting;
pub(super) mod labels;
pub(crate) mod names;
pub(crate) mod qr;
pub(crate) mod radio;
pub(crate) mod seat;
pub(crate) mod words;

use std::io::{self, IsTerminal as _};
use std::sync::atomic::{AtomicBool, Ordering};

use bitcraps_api::user_text;
pub(crate) use bitcraps_api::user_text::line as plain;
use bitcraps_host::sys::output::{self, Stream};
pub(crate) use bitcraps_store::rescue::grouped;
use serde::Serialize;

use super::shell::pasteable;

/// Whether a JSON document has been printed to standard output.
static HAS_JSON: AtomicBool = AtomicBool::new(false);
/// Whether printing to a closed pipe fails although the output is queued.
static NEEDS_READER: AtomicBool = AtomicBool::new(false);

/// Standard output, as text or JSON.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Output {
    pub(crate) json: bool,
    /// Whether to print line by line even on a terminal.
    pub(crate) plain: bool,
}

impl Output {
    /// Prints a result as one line of JSON, or as text.
    pub(crate) fn answer(
        self,
        value: &impl Serialize,
        words: impl FnOnce() -> String,
    ) -> anyhow::Result<()> {
        if self.json {
            HAS_JSON.store(true, Ordering::Relaxed);
            return Ok(print(&json(value)?)?);
        }
        Ok(print(&pasteable(words().trim_end()))?)
    }

    /// Prints a line of text, unless the output is JSON.
    pub(crate) fn words(self, text: &str) -> io::Result<()> {
        if self.json { Ok(()) } else { print(&pasteable(text)) }
    }

    /// Returns whether the output is a terminal that may be redrawn.
    pub(crate) fn is_screen(self) -> bool {
        !self.json && !self.plain && io::stdout().is_terminal()
    }

    /// Redraws the screen, overwriting each line in place to avoid flicker.
    pub(crate) fn redraw(self, text: &str) -> io::Result<()> {
        const HOME: &str = "\u{1b}[H";
        const CLEAR_LINE: &str = "\u{1b}[K";
        const CLEAR_BELOW: &str = "\u{1b}[J";
        let text = user_text::lines(text);
        let lines = text.trim_end().lines().map(|line| format!("{line}{CLEAR_LINE}\n"));
        // A single write, so that the terminal does not show a partial frame.
        write_stdout(format!("{HOME}{}{CLEAR_BELOW}", lines.collect::<String>()).as_bytes())
    }
}

/// The size of a terminal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Size {
    pub(crate) columns: usize,
    pub(crate) rows: usize,
}

/// Returns the size of standard output, if it is a terminal.
pub(crate) fn terminal_size() -> Option<Size> {
    let (columns, rows) = io::stdout().is_terminal().then(crossterm::terminal::size)?.ok()?;
    // A serial line or a new pseudo-terminal reports no size.
    let (columns, rows) = if columns == 0 || rows == 0 { (80, 24) } else { (columns, rows) };
    Some(Size { columns: columns.into(), rows: rows.into() })
}

/// Returns whether a result has been printed as JSON.
pub(crate) fn has_printed_json() -> bool {
    HAS_JSON.load(Ordering::Relaxed)
}

/// Prints a notice to standard error.
pub(crate) fn aside(text: &str) {
    write_stderr(&(user_text::lines(&pasteable(text)) + "\n"));
}

/// Writes text that is already sanitized to standard error.
fn write_stderr(text: &str) {
    // There is nowhere to report a failure to write to standard error.
    let _ = output::print(Stream::Stderr, text.as_bytes());
}

/// Writes text that is already sanitized to standard output, in one piece. A command that runs a
/// node must print through here, or a paused terminal would block it.
pub(crate) fn write_stdout(bytes: &[u8]) -> io::Result<()> {
    output::print(Stream::Stdout, bytes)?;
    if NEEDS_READER.load(Ordering::Relaxed) && output::is_pipe_closed() {
        return Err(io::ErrorKind::BrokenPipe.into());
    }
    Ok(())
}

/// Makes a command with queued output end with its reader, as in `bitcraps dev | head`.
pub(crate) fn fail_on_closed_pipe() {
    NEEDS_READER.store(true, Ordering::Relaxed);
}

/// Serializes `value` as JSON that is harmless in a terminal.
pub(crate) fn json(value: &impl Serialize) -> io::Result<String> {
    Ok(user_text::json(&serde_json::to_string(value)?))
}

fn print(text: &str) -> io::Result<()> {
    // A single write, because a reader may close the pipe after the first line, such as `ready:`.
    write_stdout(format!("{}\n", user_text::lines(text)).as_bytes())
}

/// Pads `text` with spaces to `width` terminal columns.
pub(crate) fn padded(text: &str, width: usize) -> String {
    let text = plain(text);
    let gap = width.saturating_sub(ratatui::text::Span::raw(&text).width());
    text + &" ".repeat(gap)
}

/// Joins names as a sentence does: `anna, ben and cleo`.
pub(crate) fn listed(names: &[&str]) -> String {
    match names {
        [others @ .., last] if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}

/// Formats a grouped number with a noun, which gets an `s` unless the number is 1: `1,200 chips`.
pub(crate) fn quantity(number: u64, noun: &str) -> String {
    format!("{} {noun}{}", grouped(number), if number == 1 { "" } else { "s" })
}

/// Formats a net result with its sign: `+1,200` or `-5`.
pub(crate) fn signed(net: impl Into<i128>) -> String {
    let net = net.into();
    let sign = match net {
        ..0 => "-",
        0 => "",
        1.. => "+",
    };
    let chips = u64::try_from(net.unsigned_abs()).unwrap_or(u64::MAX);
    format!("{sign}{}", grouped(chips))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_is_singular() {
        let texts = [0, 1, 1_001].map(|number| quantity(number, "chip"));
        assert_eq!(texts, ["0 chips", "1 chip", "1,001 chips"]);
    }

    #[test]
    fn thousands_are_grouped() {
        let texts = [0, 7, 999, 1000, 123_456, 1_000_000].map(grouped);
        assert_eq!(texts, ["0", "7", "999", "1,000", "123,456", "1,000,000"]);
    }
}
