//! Renders the lobby, the standings, the owner's tools, and their hints at the table.

use std::iter::once;

use bitcraps_api::GameView;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::text;
use crate::cli::game::condition::{Condition, describe_hold};
use crate::cli::game::standings::{self, Period};
use crate::cli::game::text::wants_rebuy;
use crate::cli::game::{plan, scores};
use crate::cli::output::{grouped, hosting, plain};
use crate::cli::screen::model::night::{NO_GAME, Page, Row, Wish};
use crate::cli::screen::model::{Game, Screen};
use crate::cli::screen::theme::{BOLD, FAINT, REVERSED, Theme, hints, wrap, wrap_lines, write};

/// The width of the column of players in the owner's list.
const NAME_WIDTH: u16 = 44;
/// The rows below a page's body: two for the notice, and two for the keys.
const FOOT_HEIGHT: u16 = 4;

const NIGHT_OVER: &str = "This night is over. For its result, run: bitcraps standings --nights";

const HOST_STOPPED: &str =
    "The host has stopped. Your chips and bets are kept, and play goes on when the host is back.";
/// [`plan::TOURNAMENT_REST`] in one line.
const REST: &str = "Over half are offline: play rests until they return or the host resumes.";
const NO_NAME: &str = "Press n to choose your name.";

type Hint = (&'static str, &'static str);

pub(in crate::cli::screen) fn page(
    screen: &Screen,
    page: &Page,
    theme: Theme,
    buffer: &mut Buffer,
    area: Rect,
) {
    let height = area.height - 2 - FOOT_HEIGHT;
    let body = Rect { x: area.x + 1, y: area.y + 2, width: area.width - 2, height };
    let (title, keys) = match page {
        Page::Standings { period, first } => {
            standings(screen, *period, *first, theme, buffer, body)
        }
        Page::Tools { chosen, .. } => tools(screen, chosen.as_deref(), theme, buffer, body),
    };
    write(buffer, area, 0, &Line::from(format!(" {title}")));
    buffer.set_style(Rect { height: 1, ..area }, REVERSED);
    let foot = Rect { y: body.y + height, height: FOOT_HEIGHT, ..body };
    let offer = rematch_offer(screen).filter(|_| matches!(page, Page::Standings { .. }));
    let (notice, style) = match (&screen.connection_error, &offer, &screen.notice) {
        _ if screen.night.has_host_stopped => (HOST_STOPPED, theme.key()),
        (Some(error), ..) => (error.as_str(), theme.bad()),
        (None, Some(offer), _) => (offer.as_str(), theme.key()),
        (None, None, notice) => {
            (notice.text.as_str(), if notice.is_error { theme.bad() } else { Style::new() })
        }
    };
    if let Some(outcome) = &screen.night.outcome {
        write(buffer, area, 1, &Line::from(Span::styled(format!(" {outcome}"), theme.good())));
    }
    wrap(buffer, foot, 0, &plain(notice), style, 2);
    for (row, keys) in (2..).zip(keys) {
        write(buffer, foot, row, &hints(theme, &keys));
    }
}

/// Draws the lobby in place of the felt: the terms, and who has come.
pub(in crate::cli::screen) fn lobby(
    game: &GameView,
    table: &Game,
    theme: Theme,
    buffer: &mut Buffer,
    area: Rect,
) {
    let own = &table.seat.player;
    let hosted = table.seat.hosting.as_ref().map(|hosting| (&table.table, hosting));
    let condition = Condition::new(game, hosted).seen_by(own);
    let arrivals = match condition.players.len() {
        0 => "Nobody has come yet.".to_owned(),
        count => format!("Here ({count}): {}", plain(&condition.attendance())),
    };
    let next =
        if game.host.peer == *own { "press Enter once everybody is in" } else { hosting::LOBBY };
    let paragraphs = [
        (format!("Lobby of night {}", game.night), BOLD),
        (condition.terms.join(" "), Style::new()),
        (arrivals, Style::new()),
        (text::sentence(next), theme.key()),
        (condition.house_rules.map(|it| format!("House rules: {it}.")).unwrap_or_default(), FAINT),
    ];
    let area = Rect { x: area.x + 1, width: area.width - 3, ..area };
    let mut row = 0;
    for (paragraph, style) in paragraphs {
        row += 1 + wrap(buffer, area, row, &paragraph, style, 6);
    }
}

fn rematch_offer(screen: &Screen) -> Option<String> {
    let GameView { night, table, .. } = screen.night.open_rematch()?;
    Some(format!("Night {night} is open at table {table}: press Enter to join it."))
}

/// Returns the reminder that is shown at the table: of open requests, or else of the night's plan.
pub(in crate::cli::screen) fn reminder(screen: &Screen, table: &Game) -> Option<String> {
    let Some(game) = &screen.night.game else { return rematch_offer(screen) };
    let name = text::is_unnamed(game, &table.seat.player).then(|| NO_NAME.to_owned());
    requests(game, table).or_else(|| {
        if game.is_in_lobby() {
            return name;
        }
        if plan::is_tournament_resting(game) {
            return Some(REST.into());
        }
        if let Some(hold) = plan::hold(game) {
            return Some(format!("{}; B plays on.", describe_hold(game, hold)));
        }
        let progress = match screen.position() {
            Some(_) if screen.awaits_scores() => Some("The host is counting the scores.".into()),
            Some(it) => it
                .excess()
                .or_else(|| it.target(game))
                .or_else(|| Some(text::sentence(&it.progress()))),
            None => {
                Some(Condition::of(game).progress).filter(|it| !it.is_empty()).map(|it| it + ".")
            }
        };
        let parts = [progress, name, scores::mark(game).map(String::from)];
        parts.into_iter().flatten().reduce(|first, second| format!("{first} {second}"))
    })
}

/// Returns the first point in which the host is wrong. It replaces the [`reminder`], except for the
/// cause of a pause.
pub(in crate::cli::screen) fn alarm(screen: &Screen) -> Option<String> {
    let game = screen.night.game.as_ref().filter(|game| plan::hold(game).is_none())?;
    scores::warnings(game).first().map(|warning| plain(warning))
}

fn requests(game: &GameView, table: &Game) -> Option<String> {
    if !table.has_tools() {
        let text = "Your re-buy request is waiting for the host; r withdraws it.";
        return wants_rebuy(game, &table.seat.player).then(|| text.to_owned());
    }
    match game.waiting.len() + game.rebuys.len() {
        0 => None,
        1 => Some("1 request is waiting for you: press H.".to_owned()),
        requests => Some(format!("{requests} requests are waiting for you: press H.")),
    }
}

/// Returns the key hints that replace two less common ones at the table.
pub(in crate::cli::screen) fn table_hints(screen: &Screen) -> [Option<Hint>; 2] {
    let standings = screen.night.game.as_ref().map(|_| ("s", "standings"));
    if screen.game.as_ref().is_some_and(Game::has_tools) {
        [Some(("H", "host tools")), standings]
    } else {
        let hint = |game: &GameView| match game.tournament() {
            Some(_) => ("g", "pass dice"),
            None => ("r", "re-buy"),
        };
        [screen.night.game.as_ref().map(hint), standings]
    }
}

/// Draws the standings, and returns the page's title and keys.
fn standings(
    screen: &Screen,
    period: Period,
    first: usize,
    theme: Theme,
    buffer: &mut Buffer,
    area: Rect,
) -> (String, [Vec<Hint>; 2]) {
    let other = if period == Period::Tonight { "overall" } else { "tonight" };
    let again = match screen.night.can_play_again() {
        true => vec![("a", "play again"), ("e", "play again with equal chips")],
        false if screen.night.host_for_rematch().is_some() => vec![("a", "ask for a rematch")],
        false => Vec::new(),
    };
    let exit = if screen.night.has_host_stopped { ("q", "quit") } else { ("Esc", "back") };
    let keys = [again, vec![("Space", other), ("↑↓", "scroll"), exit]];
    let Some(game) = &screen.night.game else {
        let why = if screen.night.rematch.is_some() { NIGHT_OVER } else { NO_GAME };
        write(buffer, area, 0, &Line::from(Span::styled(why, FAINT)));
        return ("Standings".to_owned(), keys);
    };
    // Many players would push the verdict out of sight.
    let warning = scores::warnings(game).into_iter().next();
    let top = warning.map_or(0, |warning| wrap(buffer, area, 0, &plain(&warning), theme.bad(), 2));
    let mut lines = standings::lines(game, period).into_iter();
    write(buffer, area, top, &Line::from(Span::styled(lines.next().unwrap_or_default(), BOLD)));
    let wrapped = |text: &str| wrap_lines(&plain(text), area.width.into());
    let verdict = standings::verdict(game, period).into_iter().map(|line| wrapped(&line));
    let rows = lines.map(|line| vec![line]).chain(verdict).skip(first).flatten();
    let advice = screen.night.is_host.then(|| text::BANK_ADVICE.to_owned());
    let terms = Some(Condition::of(game).terms.join(" ")).filter(|terms| !terms.is_empty());
    let notes = [terms, advice].into_iter().flatten();
    let notes = notes.flat_map(|note| once(String::new()).chain(wrapped(&note)));
    let notes = notes.map(|note| Span::styled(note, FAINT));
    for (row, line) in (top + 1..area.height).zip(rows.map(Span::raw).chain(notes)) {
        write(buffer, area, row, &Line::from(line));
    }
    (format!("Standings · {}", period.title(game)), keys)
}

/// Draws the owner's list of players, and returns the page's title and keys.
fn tools(
    screen: &Screen,
    chosen: Option<&str>,
    theme: Theme,
    buffer: &mut Buffer,
    area: Rect,
) -> (String, [Vec<Hint>; 2]) {
    let rows = screen.rows();
    if rows.is_empty() {
        write(buffer, area, 0, &Line::from(Span::styled("no other players yet", FAINT)));
    }
    let at = rows.iter().position(|row| Some(row.key.as_str()) == chosen);
    let first = at.map_or(0, |at| (at + 1).saturating_sub(usize::from(area.height)));
    let buy_in = screen.night.game.as_ref().map_or(0, |game| game.buy_in);
    let states = Rect { x: area.x + NAME_WIDTH, width: area.width - NAME_WIDTH, ..area };
    for (line, (index, row)) in (0..area.height).zip(rows.iter().enumerate().skip(first)) {
        let (sign, style) = if at == Some(index) { ("▶", REVERSED) } else { (" ", Style::new()) };
        let name = vec![Span::styled(sign, theme.key()), Span::styled(row.label.clone(), style)];
        write(buffer, Rect { width: NAME_WIDTH - 1, ..area }, line, &name.into());
        let style = if row.wish.is_some() { theme.key() } else { FAINT };
        write(buffer, states, line, &Line::from(Span::styled(state(row, buy_in), style)));
    }

    let seat = screen.game.as_ref().map(|game| &game.seat);
    let hosting = seat.and_then(|seat| seat.hosting.clone()).unwrap_or_default();
    let mut title = vec!["Host tools".to_owned()];
    title.extend(seat.map(|seat| plain(&seat.name)));
    title.extend(hosting.paused.then(|| "paused".to_owned()));
    title.extend(hosting.last_hand.then(|| "last hand".to_owned()));
    let mut player = vec![("↑↓", "choose")];
    if let Some(row) = at.map(|at| &rows[at]) {
        if row.wish.is_some() {
            player.extend([("a", "approve"), ("d", "decline")]);
        }
        player.extend(row.is_shooter.then_some(("g", "pass the dice")));
        player.push(("r", if row.is_removed { "readmit" } else { "remove" }));
        player.push(("m", if row.is_muted { "unmute" } else { "mute" }));
    }
    let table = vec![
        ("p", if hosting.paused { "resume" } else { "pause" }),
        ("l", if hosting.last_hand { "cancel the last hand" } else { "last hand" }),
        ("Esc", "back"),
    ];
    (title.join(" · "), [player, table])
}

fn state(row: &Row, buy_in: u64) -> String {
    let wish = row.wish.map(|wish| match wish {
        Wish::Join => "asks to join".to_owned(),
        Wish::Rebuy => format!("asks for a re-buy of {}", grouped(buy_in)),
    });
    let is_only_seated = row.is_seated && !row.is_removed && wish.is_none();
    let flags = [
        (is_only_seated, if row.is_shooter { "shooter" } else { "seated" }),
        (row.is_muted, "muted"),
        (row.is_removed, "removed"),
    ];
    let flags = flags.into_iter().filter(|(is_set, _)| *is_set).map(|(_, word)| word.to_owned());
    wish.into_iter().chain(flags).collect::<Vec<_>>().join(", ")
}
