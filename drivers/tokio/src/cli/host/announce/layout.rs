//! Lays out the announcement so that the invitation is on the terminal's last screenful.

use std::io::{self, IsTerminal as _};

use ratatui::text::Span;

use crate::cli::output::qr::{Qr, allows_colour};
use crate::cli::output::{Output, plain, write_stdout};
use crate::cli::shell::pasteable;

/// The space between the QR code and the text beside it.
const GAP: &str = "  ";
/// The start of a line that is never wrapped, so that it can be copied.
pub(super) const INDENT: &str = "  ";
/// The narrowest column of text that is placed beside the QR code.
const MIN_SIDE_COLUMNS: usize = 36;

/// The parts of the announcement. Each string has one paragraph per line.
pub(super) struct Layout {
    /// Comes first, and may scroll away.
    pub(super) details: Vec<String>,
    pub(super) qr: Option<Qr>,
    /// How guests join.
    pub(super) invitation: Vec<String>,
    /// The terms and any notes, which get the full width.
    pub(super) status: Vec<String>,
    pub(super) next_steps: Vec<String>,
}

#[derive(Clone, Copy)]
struct Window {
    columns: usize,
    rows: usize,
    is_coloured: bool,
    /// Whether text must have lines of its own, as screen readers need.
    is_plain: bool,
}

impl Layout {
    /// Prints to standard output. If that is not a terminal, no line is wrapped, and the QR code
    /// goes to standard error.
    pub(super) fn print(&self, output: Output) -> io::Result<()> {
        let lines = match window(output) {
            Some(window) => self.fit(window),
            None => {
                self.qr.iter().for_each(Qr::show);
                [wrap(&self.details, usize::MAX), self.text(usize::MAX)].concat()
            }
        };
        // A single write, so that no other output lands inside the QR code.
        write_stdout((lines.join("\n") + "\n").as_bytes())
    }

    fn fit(&self, window: Window) -> Vec<String> {
        let (details, text) = (wrap(&self.details, window.columns), self.text(window.columns));
        let Some(qr) = &self.qr else { return [details, text].concat() };
        let screen = self.side_by_side(qr, window);
        let screen =
            screen.unwrap_or_else(|| [qr.lines(window.is_coloured), text.clone()].concat());
        // The cursor needs a row too.
        let (columns, rows) = (qr.columns(), height(&screen, window.columns) + 1);
        if columns <= window.columns && rows <= window.rows {
            return [details, screen].concat();
        }
        let advice = format!(
            "The QR code does not fit. To show it, enlarge the window to {} columns and {} rows, \
             then type: link",
            columns.max(window.columns),
            rows.max(window.rows)
        );
        [details, wrap(&[advice], window.columns), text].concat()
    }

    /// Returns the text that follows the details if it is not beside the QR code.
    fn text(&self, columns: usize) -> Vec<String> {
        [&self.invitation, &self.status, &self.next_steps].map(|part| wrap(part, columns)).concat()
    }

    /// Returns the QR code with text beside it and the status below, if the text fits there.
    fn side_by_side(&self, qr: &Qr, window: Window) -> Option<Vec<String>> {
        let columns = window.columns.checked_sub(qr.columns() + GAP.len())?;
        let mut lines = qr.lines(window.is_coloured);
        let side = [wrap(&self.invitation, columns), wrap(&self.next_steps, columns)].concat();
        let is_too_wide = side.iter().any(|line| width(line) > columns);
        if window.is_plain || columns < MIN_SIDE_COLUMNS || is_too_wide {
            return None;
        }
        let margin = lines.len().checked_sub(side.len())? / 2;
        for (line, text) in lines.iter_mut().skip(margin).zip(side) {
            *line += format!("{GAP}{text}").trim_end();
        }
        Some([lines, wrap(&self.status, window.columns)].concat())
    }
}

fn window(output: Output) -> Option<Window> {
    let (columns, rows) = io::stdout().is_terminal().then(crossterm::terminal::size)?.ok()?;
    // A serial line or a new pseudo-terminal reports no size.
    let (columns, rows) = if columns == 0 || rows == 0 { (80, 24) } else { (columns, rows) };
    let (is_coloured, is_plain) = (allows_colour(), output.plain);
    Some(Window { columns: columns.into(), rows: rows.into(), is_coloured, is_plain })
}

/// Sanitizes paragraphs and wraps them between words. Indented lines and commands stay whole.
fn wrap(paragraphs: &[String], columns: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for paragraph in paragraphs.iter().flat_map(|text| text.split('\n')) {
        let command_start = paragraph.find(": bitcraps ").map(|colon| colon + 1);
        let (prose, command) = paragraph.split_at(command_start.unwrap_or(paragraph.len()));
        let prose = plain(&pasteable(prose));
        let command = plain(&pasteable(&format!(":{command}")));
        let words =
            if prose.starts_with(INDENT) { vec![&*prose] } else { prose.split(' ').collect() };
        let mut line = String::new();
        for word in words.into_iter().chain(command.strip_prefix(": ")) {
            if line.is_empty() {
                line = word.to_owned();
            } else if width(&line) + 1 + width(word) <= columns {
                line = format!("{line} {word}");
            } else {
                lines.push(std::mem::replace(&mut line, word.to_owned()));
            }
        }
        lines.push(line);
    }
    lines
}

/// Returns the number of rows that lines take. The terminal wraps a command that is too long.
fn height(lines: &[String], columns: usize) -> usize {
    let is_code = |line: &str| line.starts_with(['\u{1b}', '█']);
    let rows = |line: &String| if is_code(line) { 1 } else { width(line).div_ceil(columns).max(1) };
    lines.iter().map(rows).sum()
}

fn width(text: &str) -> usize {
    Span::raw(text).width()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fit(qr: &str, columns: usize, rows: usize) -> Vec<String> {
        let layout = Layout {
            details: vec!["details".into()],
            qr: Some(Qr::of(qr).unwrap()),
            invitation: vec!["Scan the QR code, or open this address in a browser.".into()],
            status: vec!["terms".into()],
            next_steps: vec!["Type help.".into()],
        };
        layout.fit(Window { columns, rows, is_coloured: false, is_plain: false })
    }

    #[test]
    fn qr_code_is_whole_or_replaced_by_a_size_that_shows_it() {
        let has_code = |lines: &[String]| lines.iter().any(|line| line.contains('▀'));
        for text in ["A".repeat(40), "A".repeat(300)] {
            for (columns, rows) in [(30, 50), (50, 15), (80, 10), (80, 24), (100, 40), (200, 20)] {
                let lines = fit(&text, columns, rows);
                assert!(lines.iter().all(|line| width(line) <= columns), "{lines:#?}");
                if has_code(&lines) {
                    assert!(lines.len() <= rows, "{lines:#?}");
                    continue;
                }
                let advice = lines.join(" ");
                let size: Vec<_> = advice.split(' ').filter_map(|word| word.parse().ok()).collect();
                assert!(has_code(&fit(&text, size[0], size[1])), "{advice}");
            }
        }
    }

    #[test]
    fn links_and_commands_stay_whole_and_control_characters_are_removed() {
        let text =
            "one two\u{1b} three 四五六七\n\n  a link to copy\nto play, run: bitcraps play 1";
        let lines = ["one two", "three", "四五六七", "", "  a link to copy", "to play,", "run:"];
        assert_eq!(wrap(&[text.into()], 10), [&lines[..], &["bitcraps play 1"]].concat());
    }
}
