//! Lays out the announcement so that the invitation is on the terminal's last screenful.

use std::io;

use ratatui::text::Span;

use crate::cli::output::qr::{Qr, allows_colour};
use crate::cli::output::{Output, Size, plain, terminal_size, write_stdout};
use crate::cli::shell::pasteable;

/// The space between the QR code and the text beside it.
const GAP: &str = "  ";
/// The start of a line that is never wrapped, so that it can be copied.
pub(super) const INDENT: &str = "  ";
/// The narrowest column of text that is placed beside the QR code.
const MIN_SIDE_COLUMNS: usize = 36;
/// The rows below the announcement: the note about sleep, and the cursor.
const ROWS_BELOW: usize = 2;
/// The number of status paragraphs that stay on the screen even if the QR code then does not fit.
const ESSENTIAL_STATUS: usize = 3;

/// The parts of the announcement. Each string has one paragraph per line.
pub(super) struct Layout {
    /// Comes first, and may scroll away.
    pub(super) details: Vec<String>,
    pub(super) qr: Option<Qr>,
    /// How guests join.
    pub(super) invitation: Vec<String>,
    /// The link's terms and any notes, most important first. They get the full width.
    pub(super) status: Vec<String>,
    /// How the night is won. It follows the status, and is never split by the QR code.
    pub(super) terms: Vec<String>,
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
                [wrap(&self.details, usize::MAX), self.text(&self.full_status(), usize::MAX)]
                    .concat()
            }
        };
        // A single write, so that no other output lands inside the QR code.
        write_stdout((lines.join("\n") + "\n").as_bytes())
    }

    fn fit(&self, window: Window) -> Vec<String> {
        let details = wrap(&self.details, window.columns);
        let status = self.full_status();
        let text = self.text(&status, window.columns);
        let Some(qr) = &self.qr else { return [details, text].concat() };
        let columns = qr.columns();
        let mut rows = 0;
        for kept in [status.len(), self.status.len(), self.status.len().min(ESSENTIAL_STATUS)] {
            let (below, above) = status.split_at(kept);
            let screen = self.side_by_side(qr, below, window).unwrap_or_else(|| {
                [qr.lines(window.is_coloured), self.text(below, window.columns)].concat()
            });
            rows = height(&screen, window.columns) + ROWS_BELOW;
            if columns <= window.columns && rows <= window.rows {
                return [details, wrap(above, window.columns), screen].concat();
            }
        }
        let advice = format!(
            "The QR code does not fit. To show it, enlarge the window to {} columns and {} rows, \
             then type: link",
            columns.max(window.columns),
            rows.max(window.rows)
        );
        [details, wrap(&[advice], window.columns), text].concat()
    }

    fn full_status(&self) -> Vec<String> {
        [&self.status[..], &self.terms].concat()
    }

    /// Returns the text that follows the details if it is not beside the QR code.
    fn text(&self, status: &[String], columns: usize) -> Vec<String> {
        [&self.invitation[..], status, &self.next_steps].map(|part| wrap(part, columns)).concat()
    }

    /// Returns the QR code with text beside it and the status below, if the text fits there.
    fn side_by_side(&self, qr: &Qr, status: &[String], window: Window) -> Option<Vec<String>> {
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
        Some([lines, wrap(status, window.columns)].concat())
    }
}

fn window(output: Output) -> Option<Window> {
    let Size { columns, rows } = terminal_size()?;
    Some(Window { columns, rows, is_coloured: allows_colour(), is_plain: output.plain })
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
    use super::super::{how_to_join_by_code, next_steps};
    use super::*;

    fn fit(qr: &str, columns: usize, rows: usize) -> Vec<String> {
        let layout = Layout {
            details: vec!["details".into()],
            qr: Some(Qr::of(qr).unwrap()),
            invitation: vec!["Scan the QR code, or open this address in a browser.".into()],
            status: vec!["terms".into()],
            terms: Vec::new(),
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
    fn first_screen_fits_80_by_24_with_any_address_and_every_note() {
        for (address, notes_below) in [("192.168.178.23:7713", 5), ("192.168.178.123:65535", 3)] {
            let layout = Layout {
                details: Vec::new(),
                qr: Some(Qr::of(&format!("http://{address}/K7HM3XPDK7HM3XPD")).unwrap()),
                invitation: vec![how_to_join_by_code(
                    &"friday night ".repeat(5)[..64],
                    address,
                    "K7HM-3XPD",
                    true,
                )],
                status: (1..=5).map(|number| format!("note {number}")).collect(),
                terms: vec!["rule".into(); 3],
                next_steps: next_steps(true, false),
            };
            let window = Window { columns: 80, rows: 24, is_coloured: false, is_plain: false };
            let lines = layout.fit(window);
            let (above, screen) = lines.split_at(lines.len() + ROWS_BELOW - window.rows);
            assert_eq!(above, &layout.full_status()[notes_below..]);
            assert!(screen[0].starts_with('█') && screen.ends_with(&layout.status[..notes_below]));
            assert!(screen.iter().all(|line| width(line) <= window.columns), "{screen:#?}");
            for text in [address, "\"Show on this TV\"", "last-hand"] {
                assert!(screen.concat().contains(text), "{text}: {screen:#?}");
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
