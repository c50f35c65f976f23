//! The panels around the felt: players, rolls, chat and bet lists.

use bitcraps_protocol::craps::{BetChoice, Dice};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::felt::{OTHERS, brief, more_bets, short};
use super::model::{Game, Screen};
use super::night::text::race;
use super::pick::{Task, help};
use super::theme::{BOLD, FAINT, REVERSED, Theme, wrap, wrap_lines, write, write_both};
use crate::cli::output::labels::fit;
use crate::cli::output::names::{bet_name, who};
use crate::cli::output::{chat, hosting};

/// The maximum number of players listed; the rest are counted.
const MAX_PLAYERS: usize = 6;
/// The minimum height for also listing other players' bets.
const DETAIL_HEIGHT: u16 = 24;
/// The width of one roll: `6-6 `.
const ROLL_WIDTH: usize = 4;
/// The maximum number of lines of rolls.
const MAX_ROLL_LINES: usize = 2;
const BET_WIDTH: u16 = 24;

pub(super) fn draw(screen: &Screen, game: &Game, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let race = screen.night.game.as_ref().and_then(|night| race(night, &game.seat.player));
    let mut row = race.map_or(0, |race| wrap(buffer, area, 0, &race, BOLD, 3));
    row += players(screen, game, theme, buffer, below(area, row));
    row += rolls(game, buffer, below(area, row));
    chat(game, theme, buffer, below(area, row));
}

const fn below(area: Rect, rows: u16) -> Rect {
    let rows = if rows < area.height { rows } else { area.height };
    Rect { y: area.y + rows, height: area.height - rows, ..area }
}

/// Draws a heading and returns its height.
fn heading(text: &str, buffer: &mut Buffer, area: Rect) -> u16 {
    let line = "─".repeat(usize::from(area.width).saturating_sub(text.chars().count() + 1));
    let line = vec![Span::styled(text.to_owned(), BOLD), Span::raw(" "), Span::styled(line, FAINT)];
    write(buffer, area, 0, &Line::from(line));
    1
}

fn players(screen: &Screen, game: &Game, theme: Theme, buffer: &mut Buffer, area: Rect) -> u16 {
    let (table, seat) = (&game.table, &game.seat);
    let mut row = heading("Players", buffer, area);
    let plan = screen.night.game.as_ref().and_then(|night| night.plan.as_ref());
    if table.seats.is_empty() {
        write(buffer, area, row, &Line::from(Span::styled("no players", FAINT)));
        return row + 1;
    }
    let shown = if table.seats.len() > MAX_PLAYERS { MAX_PLAYERS - 1 } else { table.seats.len() };
    for player in table.seats.iter().take(shown) {
        let has_dice = table.shooter.as_ref() == Some(&player.player);
        let bets = table.bets.iter().filter(|bet| bet.player == player.player);
        let chips: u64 = bets.map(|bet| bet.amount).sum();
        let mut labels = hosting::labels(seat, &player.player);
        labels.extend(
            plan.is_some_and(|it| crate::cli::game::plan::is_offline(it, &player.player))
                .then_some("offline"),
        );
        labels.extend(if player.leaving {
            Some("leaving")
        } else {
            player.ready.then_some("ready")
        });
        let state: String = labels.into_iter().flat_map(|label| [" ", label]).collect();
        let style = if player.player == seat.player { BOLD } else { Style::new() };
        let sign = if player.player == seat.player { "●" } else { OTHERS };
        let right = if chips > 0 { format!("{sign}{}", short(chips)) } else { String::new() };
        let width = usize::from(area.width).saturating_sub(right.chars().count() + 2);
        let left = vec![
            Span::styled(if has_dice { "▶" } else { " " }, theme.key()),
            Span::styled(fit(&who(seat, &player.player), &player.player, width), style),
            Span::styled(state, FAINT),
        ];
        write_both(buffer, area, row, left.into(), &Span::styled(right, theme.chips()).into());
        row += 1;
        if area.height >= DETAIL_HEIGHT && chips > 0 && player.player != seat.player {
            let bets = table.bets.iter().filter(|bet| bet.player == player.player);
            let bets = bets.map(|bet| format!("{} {}", bet_name(&bet.bet), short(bet.amount)));
            let bets = format!("  {}", bets.collect::<Vec<_>>().join(", "));
            write(buffer, area, row, &Line::from(Span::styled(bets, FAINT)));
            row += 1;
        }
    }
    if shown < table.seats.len() {
        let more = format!(" and {} more", table.seats.len() - shown);
        write(buffer, area, row, &Line::from(Span::styled(more, FAINT)));
        row += 1;
    }
    row
}

/// Draws the recent rolls, newest first.
fn rolls(game: &Game, buffer: &mut Buffer, area: Rect) -> u16 {
    if game.table.history.is_empty() {
        return 0;
    }
    let mut row = heading("Rolls", buffer, area);
    let rolls: Vec<[u8; 2]> = game.table.history.iter().rev().copied().collect();
    let per_line = (usize::from(area.width) / ROLL_WIDTH).max(1);
    for line in rolls.chunks(per_line).take(MAX_ROLL_LINES) {
        let spans = line.iter().flat_map(|dice| {
            let style = if dice[0] + dice[1] == 7 { BOLD } else { Style::new() };
            [Span::styled(faces(*dice), style), Span::raw(" ")]
        });
        write(buffer, area, row, &Line::from(spans.collect::<Vec<_>>()));
        row += 1;
    }
    row
}

/// Draws the newest messages that fit.
fn chat(game: &Game, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let row = heading("Chat", buffer, area);
    let area = below(area, row);
    let width = usize::from(area.width);
    let mut lines = Vec::new();
    for line in &game.chat {
        let label = who(&game.seat, &line.from);
        let Some((from, text)) = chat::shown(line, &label, &game.table.owner) else { continue };
        let text = wrap_lines(&format!("{from}: {text}"), width);
        for (index, text) in text.into_iter().enumerate() {
            let rest = if index == 0 { text.strip_prefix(&from).map(str::to_owned) } else { None };
            lines.push(match rest {
                Some(rest) => {
                    Line::from(vec![Span::styled(from.clone(), theme.key()), Span::raw(rest)])
                }
                None => Line::from(text),
            });
        }
    }
    if lines.is_empty() {
        lines.push(Line::from(Span::styled("press t to chat", FAINT)));
    }
    let first = lines.len().saturating_sub(usize::from(area.height));
    for (row, line) in (0..).zip(&lines[first..]) {
        write(buffer, area, row, line);
    }
}

/// Draws the other open bets, if there is room below the felt.
pub(super) fn open_bets(game: &Game, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let columns = (area.width / BET_WIDTH).max(1);
    let choices: Vec<&BetChoice> = more_bets(game).collect();
    if area.height < 3 || choices.is_empty() {
        return;
    }
    heading("More bets available now", buffer, area);
    let list = below(area, 1);
    let room = usize::from(list.height * columns);
    let shown = if choices.len() > room { room - 1 } else { choices.len() };
    let position = |index: usize| {
        let index = index as u16;
        let column =
            Rect { x: list.x + index / list.height * BET_WIDTH, width: BET_WIDTH - 2, ..list };
        (column, index % list.height)
    };
    for (index, choice) in choices.iter().take(shown).enumerate() {
        let (column, row) = position(index);
        let pays = Line::from(Span::styled(brief(&choice.pays), FAINT));
        write_both(buffer, column, row, Line::from(bet_name(&choice.bet.to_string())), &pays);
    }
    if shown < choices.len() {
        let (column, row) = position(shown);
        let more = format!("and {} more", choices.len() - shown);
        write(
            buffer,
            column,
            row,
            &Line::from(vec![Span::styled("b ", theme.key()), Span::raw(more)]),
        );
    }
}

pub(super) fn pick(
    screen: &Screen,
    task: Task,
    text: &str,
    chosen: usize,
    theme: Theme,
    buffer: &mut Buffer,
    area: Rect,
) {
    let blank = " ".repeat(usize::from(area.width));
    for row in 0..area.height {
        buffer.set_string(area.x, area.y + row, &blank, Style::reset());
    }
    let items = screen.items(task, text);
    heading(task.prompt().trim_end_matches([' ', ':']), buffer, area);
    let explained = 3;
    let list = Rect { y: area.y + 1, height: area.height - 1 - explained, ..area };
    if items.is_empty() {
        write(buffer, list, 0, &Line::from(Span::styled(task.empty_message(), FAINT)));
        return;
    }
    let first = (chosen + 1).saturating_sub(usize::from(list.height));
    for (row, (index, item)) in (0..).zip(items.iter().enumerate().skip(first)) {
        let style = match (index == chosen, item.is_closed) {
            (true, _) => REVERSED,
            (false, true) => FAINT,
            (false, false) => Style::new(),
        };
        let sign = if item.is_closed { "-" } else { " " };
        let amount = item.amount.map_or(String::new(), |amount| format!(" {amount}"));
        let line = format!("{sign}{:<18} {}", format!("{}{amount}", item.name), item.detail);
        write(buffer, list, row, &Line::from(Span::styled(line, style)));
    }
    let Some(item) = items.get(chosen) else { return };
    let foot = below(area, area.height - explained);
    if item.is_closed {
        wrap(buffer, foot, 1, &item.detail, theme.bad(), explained - 1);
    } else {
        wrap(buffer, foot, 1, help(&item.bet), theme.good(), explained - 1);
    }
}

/// Formats dice, or a question mark if they are not valid.
fn faces(dice: [u8; 2]) -> String {
    Dice::try_from((dice[0], dice[1])).map_or_else(|_| "?".into(), |dice| dice.to_string())
}
