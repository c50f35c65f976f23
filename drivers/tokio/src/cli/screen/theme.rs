//! Colours, symbols and drawing helpers.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};

/// The terminal's capabilities, and the styles that follow from them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Theme {
    pub(super) has_colour: bool,
    /// Whether it supports characters beyond ASCII.
    pub(super) has_unicode: bool,
}

impl Theme {
    fn ink(self, colour: Color) -> Style {
        if self.has_colour { Style::new().fg(colour) } else { Style::new() }
    }

    pub(super) fn key(self) -> Style {
        self.ink(Color::Yellow).add_modifier(Modifier::BOLD)
    }

    pub(super) fn chips(self) -> Style {
        self.ink(Color::Cyan).add_modifier(Modifier::BOLD)
    }

    pub(super) fn felt(self) -> Style {
        self.ink(Color::Green)
    }

    pub(super) fn good(self) -> Style {
        self.ink(Color::Green).add_modifier(Modifier::BOLD)
    }

    pub(super) fn bad(self) -> Style {
        self.ink(Color::Red).add_modifier(Modifier::BOLD)
    }
}

pub(super) const BOLD: Style = Style::new().add_modifier(Modifier::BOLD);
pub(super) const FAINT: Style = Style::new().add_modifier(Modifier::DIM);
/// The style of the puck, the title and the selection.
pub(super) const REVERSED: Style = Style::new().add_modifier(Modifier::REVERSED);

/// Writes a line, with an ellipsis if it does not fit.
pub(super) fn write(buffer: &mut Buffer, area: Rect, row: u16, line: &Line<'_>) {
    if row >= area.height {
        return;
    }
    let (y, width) = (area.y + row, area.width);
    buffer.set_line(area.x, y, line, width);
    if line.width() > usize::from(width) && width > 0 {
        buffer.set_string(area.x + width - 1, y, "…", Style::new());
    }
}

/// Writes a left-aligned and a right-aligned line; the right one wins if they overlap.
pub(super) fn write_both(
    buffer: &mut Buffer,
    area: Rect,
    row: u16,
    left: Line<'_>,
    right: &Line<'_>,
) {
    let taken = u16::try_from(right.width()).unwrap_or(u16::MAX).min(area.width);
    let gap = u16::from(taken > 0);
    let rest = area.width.saturating_sub(taken + gap);
    write(buffer, Rect { width: rest, ..area }, row, &left);
    let edge = Rect { x: area.x + area.width - taken, width: taken, ..area };
    write(buffer, edge, row, right);
}

/// Writes word-wrapped text in at most `max_lines` lines, and returns the number of lines.
pub(super) fn wrap(
    buffer: &mut Buffer,
    area: Rect,
    row: u16,
    text: &str,
    style: Style,
    max_lines: u16,
) -> u16 {
    let lines = wrap_lines(text, usize::from(area.width));
    let shown = lines.len().min(usize::from(max_lines));
    for (index, line) in (0..).zip(lines.iter().take(shown)) {
        let is_cut = usize::from(index) + 1 == shown && shown < lines.len();
        let rest = if is_cut { lines[shown - 1..].join(" ") } else { line.clone() };
        write(buffer, area, row + index, &Line::from(Span::styled(rest, style)));
    }
    u16::try_from(shown).unwrap_or(max_lines)
}

pub(super) fn wrap_lines(text: &str, width: usize) -> Vec<String> {
    let mut lines = vec![String::new()];
    let columns = |text: &str| Span::raw(text.to_owned()).width();
    for word in text.split_whitespace() {
        let line = lines.last_mut().expect("`lines` is never empty");
        if line.is_empty() {
            line.push_str(word);
        } else if columns(line) + 1 + columns(word) <= width {
            line.push(' ');
            line.push_str(word);
        } else {
            lines.push(word.to_owned());
        }
        // Split a word that is longer than a line.
        while let Some(line) = lines.last_mut()
            && width > 0
            && columns(line) > width
        {
            let end = fitting_bytes(line, width);
            if end == line.len() {
                break;
            }
            let rest = line.split_off(end);
            lines.push(rest);
        }
    }
    lines
}

/// Returns the length of the longest start of `text` that fits `width` columns, but at least one
/// character. A character stays with its accents and joined emoji.
fn fitting_bytes(text: &str, width: usize) -> usize {
    let (span, mut bytes, mut columns) = (Span::raw(text), 0, 0);
    for grapheme in span.styled_graphemes(Style::new()) {
        columns += Span::raw(grapheme.symbol).width();
        if columns > width && bytes > 0 {
            return bytes;
        }
        // Control characters are skipped, so search instead of adding up lengths.
        bytes += text[bytes..].find(grapheme.symbol).unwrap_or(0) + grapheme.symbol.len();
    }
    text.len()
}

/// Replaces non-ASCII characters with ASCII approximations.
pub(super) fn to_ascii(buffer: &mut Buffer) {
    for cell in &mut buffer.content {
        if cell.symbol().is_ascii() {
            continue;
        }
        let sign = match cell.symbol() {
            "─" | "·" | "–" => "-",
            "│" => "|",
            "┌" | "┐" | "└" | "┘" | "├" | "┤" | "┬" | "┴" | "┼" => "+",
            "●" => "*",
            "○" => "o",
            "▶" => ">",
            "↑" => "^",
            "↓" => "v",
            "◇" => "=",
            "█" => "#",
            "░" => ".",
            "…" => "~",
            "’" | "‘" => "'",
            "⚀" | "⚁" | "⚂" | "⚃" | "⚄" | "⚅" => " ",
            _ => "?",
        };
        cell.set_symbol(sign);
    }
}

/// Returns a line of keys, each with its action.
pub(super) fn hints(theme: Theme, keys: &[(&str, &str)]) -> Line<'static> {
    let mut spans = Vec::new();
    for (key, what) in keys {
        spans.push(Span::styled((*key).to_owned(), theme.key()));
        spans.push(Span::raw(format!(" {what}   ")));
    }
    spans.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_wraps_between_words() {
        assert_eq!(wrap_lines("one two three", 7), ["one two", "three"]);
        assert_eq!(wrap_lines("abcdefgh ij", 3), ["abc", "def", "gh", "ij"]);
        assert_eq!(wrap_lines("", 3), [""]);
    }

    #[test]
    fn wide_characters_wrap_by_columns() {
        assert_eq!(wrap_lines("a: 今天晚间八点", 5), ["a:", "今天", "晚间", "八点"]);
        assert_eq!(wrap_lines("e\u{301}e\u{301}e", 2), ["e\u{301}e\u{301}", "e"]);
        assert_eq!(wrap_lines("今天", 1), ["今", "天"]);
    }
}
