//! Renders the screen state. The output depends only on that state.
//!
//! From top to bottom: the table and the player's chips; the dice, the call and the countdown; the
//! felt, with players, rolls and chat beside it; the status line; and the key hints.

use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::model::countdown::{BAR_WIDTH, Countdown};
use super::model::position::Position;
use super::model::{Game, Mode, Screen};
use super::theme::{BOLD, FAINT, REVERSED, Theme, hints, to_ascii, wrap, write, write_both};
use super::{felt, help, night, side};
use crate::cli::output::{dice_wait, grouped, hosting, plain, quantity, seat, words};

/// The minimum terminal size: 80×24, less one line for tmux's status bar.
pub(super) const MIN_SIZE: (u16, u16) = (80, 23);
const LARGE_DICE_HEIGHT: u16 = 32;

pub(super) fn draw(screen: &Screen, theme: Theme, buffer: &mut Buffer) {
    let area = buffer.area;
    let (width, height) = MIN_SIZE;
    if area.width < width || area.height < height {
        let text = format!(
            "The terminal is too small: {width}x{height} is needed, and this one is {}x{}. Resize \
             it, or quit with q and try: bitcraps play --plain",
            area.width, area.height
        );
        wrap(buffer, area, 0, &text, Style::new(), area.height);
    } else {
        match (&screen.mode, &screen.game) {
            (Mode::Help { page }, _) => help::draw(*page, screen, theme, buffer, area),
            (Mode::Night(page), _) => night::draw::page(screen, page, theme, buffer, area),
            (_, Some(game)) => table(screen, game, theme, buffer, area),
            (mode, None) => {
                let chosen = if let Mode::Tables { chosen } = mode { *chosen } else { 0 };
                tables(screen, chosen, theme, buffer, area);
            }
        }
    }
    if !theme.has_unicode {
        to_ascii(buffer);
    }
}

fn table(screen: &Screen, game: &Game, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let position = screen.position();
    head(game, position.as_ref(), buffer, area);
    let news = if area.height >= LARGE_DICE_HEIGHT { 5 } else { 2 };
    let below = |row: u16, height: u16| Rect { y: area.y + row, height, ..area };
    let keys = 2;
    let notes = if area.height > MIN_SIZE.1 { 2 } else { 1 };
    let middle = below(1 + news, area.height - 1 - news - notes - keys);
    // Six equal cells for the numbers, plus one column for the right border.
    let wide = (area.width * 7 / 10 - 1) / 6 * 6 + 1;
    let board = Rect { width: wide, ..middle };
    if let Some(lobby) = screen.night.lobby(game) {
        night::draw::lobby(lobby, game, theme, buffer, board);
    } else {
        self::news(
            game,
            position.filter(|_| !screen.awaits_scores()).map_or(0, |position| position.due),
            theme,
            buffer,
            below(1, news),
        );
        felt::draw(screen, game, theme, buffer, board);
        let more = Rect {
            y: board.y + felt::HEIGHT.min(board.height),
            height: board.height.saturating_sub(felt::HEIGHT),
            ..board
        };
        side::open_bets(game, theme, buffer, more);
    }
    let beside = Rect { x: middle.x + wide + 1, width: middle.width - wide - 1, ..middle };
    side::draw(screen, game, theme, buffer, beside);
    if let Mode::Pick { task, text, chosen } = &screen.mode {
        side::pick(screen, *task, text, *chosen, theme, buffer, board);
    }
    let foot = below(area.height - keys - notes, notes + keys);
    self::notes(screen, game, theme, buffer, Rect { height: notes, ..foot });
    self::keys(screen, theme, buffer, Rect { y: foot.y + notes, height: keys, ..foot });
}

/// Draws the table's name and state, and the player's chips or score.
fn head(game: &Game, position: Option<&Position>, buffer: &mut Buffer, area: Rect) {
    let seat = &game.seat;
    let puck =
        seat.point.map_or("come-out roll".to_owned(), |point| format!("the point is {point}"));
    let left = format!(" {} · roll {} · {puck}", plain(&seat.name), grouped(seat.round));
    let on_table = match seat.on_table {
        0 => String::new(),
        chips => format!(", {} on the table", grouped(chips)),
    };
    let purse = position.map_or_else(|| quantity(seat.balance, "chip"), Position::purse);
    let right = format!("{purse}{on_table} ");
    write_both(buffer, area, 0, Line::from(left), &Line::from(right));
    buffer.set_style(Rect { height: 1, ..area }, REVERSED);
}

/// Draws the dice, their result and the countdown, or the stake that is `due`.
fn news(game: &Game, due: u64, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let seat = seat::aged(&game.seat, game.age_ms);
    let last = seat.last_roll.as_ref();
    let faces = game.thrown.or_else(|| last.map(|roll| roll.dice.faces().into()));
    let (call, style) = match (game.thrown, last) {
        (Some([first, second]), _) => (words::dice_text([first, second]), BOLD),
        (None, _) if seat.rolling => ("No more bets.".to_owned(), BOLD),
        (None, Some(roll)) => {
            let style = match roll.net {
                ..0 => theme.bad(),
                0 => BOLD,
                1.. => theme.good(),
            };
            (seat::rolled(roll), style)
        }
        (None, None) => ("No rolls yet.".to_owned(), FAINT),
    };
    let is_tall = area.height >= 5;
    let indent = if is_tall { 21 } else { 4 };
    let faces = faces.filter(|_| game.thrown.is_some() || !seat.rolling);
    match (is_tall, faces) {
        (true, faces) => dice(faces, buffer, area),
        (false, Some([first, second])) => {
            let sign = |face: u8| char::from_u32(0x267f + u32::from(face)).unwrap_or(' ');
            let signs = format!(" {}{}", sign(first), sign(second));
            buffer.set_string(area.x, area.y, signs, BOLD);
        }
        (false, None) => {}
    }
    let text = Rect { x: area.x + indent, width: area.width - indent - 1, ..area };
    let lines = wrap(buffer, text, u16::from(is_tall), &call, style, if is_tall { 2 } else { 1 });
    let row = if is_tall { 1 + lines } else { lines };
    let can_bet = !seat.rolling && hosting::obstacle(&seat, "").is_none();
    let waits = if due > 0 && can_bet {
        let dont = if game.table.rules.crapless { "" } else { ", P for Don't pass" };
        Span::styled(format!("{} due: p for Pass{dont}", grouped(due)), theme.key())
    } else {
        Span::raw(seat::capital(&seat::time(&seat, "press the space bar", "press the space bar")))
    };
    write_both(buffer, text, row, Line::from(waits), &time_bar(game, theme));
}

/// Returns a bar showing the time left to bet, or for the shooter to roll.
fn time_bar(game: &Game, theme: Theme) -> Line<'static> {
    let Some(full) = Countdown::of(game).map(Countdown::columns) else { return Line::default() };
    Line::from(vec![
        Span::styled("█".repeat(full as usize), theme.felt()),
        Span::styled("░".repeat((BAR_WIDTH - full) as usize), FAINT),
    ])
}

/// Draws two large dice, blank while they roll.
fn dice(faces: Option<[u8; 2]>, buffer: &mut Buffer, area: Rect) {
    for (index, at) in [(0, 1), (1, 11)] {
        let pips = faces.map_or([""; 3], |faces| pips(faces[index]));
        let x = area.x + at;
        buffer.set_string(x, area.y, "┌───────┐", BOLD);
        for (row, pips) in (1..).zip(pips) {
            buffer.set_string(x, area.y + row, format!("│ {pips:<5} │"), BOLD);
        }
        buffer.set_string(x, area.y + 4, "└───────┘", BOLD);
    }
}

const fn pips(face: u8) -> [&'static str; 3] {
    match face {
        1 => ["", "  ●", ""],
        2 => ["●", "", "    ●"],
        3 => ["●", "  ●", "    ●"],
        4 => ["●   ●", "", "●   ●"],
        5 => ["●   ●", "  ●", "●   ●"],
        _ => ["●   ●", "●   ●", "●   ●"],
    }
}

/// Draws network problems and the outcome of the player's last request.
fn notes(screen: &Screen, game: &Game, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let reminder = night::draw::reminder(screen, game);
    let alarm = night::draw::alarm(screen);
    let network = match &screen.connection_error {
        Some(connection_error) => Some((seat::capital(connection_error), theme.bad())),
        None if !game.stall.is_empty() => Some((seat::capital(&game.stall), theme.bad())),
        None if game.is_roll_late => Some((dice_wait::LATE.to_owned(), theme.bad())),
        None if alarm.is_some() => alarm.map(|text| (text, theme.bad())),
        None if reminder.is_some() => reminder.map(|text| (text, theme.key())),
        None if game.seat.insecure_dealer => Some((format!("Dice: {}", words::INSECURE), FAINT)),
        // A notice may need all lines.
        None if screen.notice.text.is_empty() => {
            game.trust.as_ref().map(|trust| (trust.dice.clone(), FAINT))
        }
        None => None,
    };
    let notice = &screen.notice;
    let style = if notice.is_error { theme.bad() } else { Style::new() };
    let own = (!notice.text.is_empty()).then(|| (plain(&notice.text), style));
    let lines: Vec<(String, Style)> = match area.height {
        // A tournament's progress must outlast the confirmation of each stake.
        1 if !notice.is_error && screen.position().is_some() => network.into_iter().collect(),
        // With one line, the player's own request takes priority.
        1 => own.or(network).into_iter().collect(),
        _ => network.into_iter().chain(own).collect(),
    };
    let text = Rect { x: area.x + 1, width: area.width - 2, ..area };
    match &lines[..] {
        // A single message may wrap over all lines.
        [(one, style)] => drop(wrap(buffer, text, 0, one, *style, area.height)),
        several => {
            for (row, (line, style)) in (0..).zip(several) {
                write(buffer, text, row, &Line::from(Span::styled(line.clone(), *style)));
            }
        }
    }
}

/// Draws the key hints, most relevant first.
fn keys(screen: &Screen, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let area = Rect { x: area.x + 1, width: area.width - 2, ..area };
    let typing = |buffer: &mut Buffer, label: &str, text: &str| {
        let line = vec![
            Span::styled(label.to_owned(), theme.key()),
            Span::raw(tail(text, usize::from(area.width) - label.len() - 1)),
            Span::styled(" ", REVERSED),
        ];
        write(buffer, area, 0, &Line::from(line));
    };
    match &screen.mode {
        Mode::Chat { text } => {
            typing(buffer, "say: ", text);
            write(buffer, area, 1, &hints(theme, &[("Enter", "send"), ("Esc", "back")]));
        }
        Mode::Name { text } => {
            typing(buffer, "your name: ", text);
            write(buffer, area, 1, &hints(theme, &[("Enter", "save"), ("Esc", "back")]));
        }
        Mode::Pick { text, task, .. } => {
            typing(buffer, task.prompt(), text);
            let amount =
                if *task == super::pick::Task::Toggle { "" } else { "such as: place 6 12" };
            let all = [("↑↓", "choose"), ("Enter", task.verb()), ("Esc", "back"), ("type", amount)];
            let shown = if amount.is_empty() { &all[..3] } else { &all };
            write(buffer, area, 1, &hints(theme, shown));
        }
        Mode::Table | Mode::Tables { .. } | Mode::Help { .. } | Mode::Night(_) => {
            let chip = grouped(screen.chip);
            let mut first = vec![("+ -", format!("chip {chip}"))];
            if let Some(step) = screen.next_step() {
                first.insert(0, ("Space", step.hint.to_owned()));
            }
            first.push(("u", "undo".into()));
            first.push(("x", "take down".into()));
            first.push(("w", "on or off".into()));
            let first: Vec<(&str, &str)> =
                first.iter().map(|(key, what)| (*key, &**what)).collect();
            write(buffer, area, 0, &hints(theme, &first));
            let [tools, standings] = night::draw::table_hints(screen);
            let second = [
                ("b", "any bet"),
                ("t", "chat"),
                tools.unwrap_or(("g", "pass the dice")),
                ("S", "leave"),
                standings.unwrap_or(("m", "tables")),
                ("?", "help"),
                ("q", "quit"),
            ];
            write(buffer, area, 1, &hints(theme, &second));
        }
    }
}

/// Returns the end of `text` that fits `width` columns.
fn tail(text: &str, width: usize) -> String {
    let mut ends = text.char_indices().map(|(at, _)| &text[at..]);
    ends.find(|end| Span::raw(*end).width() <= width).unwrap_or_default().to_owned()
}

fn tables(screen: &Screen, chosen: usize, theme: Theme, buffer: &mut Buffer, area: Rect) {
    buffer.set_string(area.x, area.y, " Tables", Style::new());
    buffer.set_style(Rect { height: 1, ..area }, REVERSED);
    let list = Rect { y: area.y + 2, height: area.height - 5, ..area };
    let text = words::tables(&screen.tables);
    let first = (chosen + 1).saturating_sub(usize::from(list.height));
    for (row, (index, line)) in (0..).zip(text.lines().enumerate().skip(first)) {
        let is_chosen = index == chosen && !screen.tables.is_empty();
        let style = if is_chosen { REVERSED } else { Style::new() };
        write(buffer, list, row, &Line::from(Span::styled(plain(line), style)));
    }
    let foot =
        Rect { x: area.x + 1, y: area.y + area.height - 2, width: area.width - 2, height: 2 };
    let connection_error = screen.connection_error.clone().unwrap_or_default();
    write(buffer, foot, 0, &Line::from(Span::styled(connection_error, theme.bad())));
    let all = [("↑↓", "choose"), ("Enter", "open"), ("?", "help"), ("q", "quit")];
    write(buffer, foot, 1, &hints(theme, &all));
}
