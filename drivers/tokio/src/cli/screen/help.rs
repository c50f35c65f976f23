//! The help pages behind `?`: keys, rules of the game, and bets.

use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::craps::odds::Offer;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::felt::brief;
use super::model::{Game, KEYS, Screen, title};
use super::theme::{BOLD, FAINT, REVERSED, Theme, wrap, write};

const KEY: u16 = 8;
/// The widths of the bet name and payout columns.
const NAME: u16 = 13;
const PAYS: u16 = 9;

const CHAT_KEYS: (&str, &str) = ("t B", "send a chat message; ask for a break, or end it");
/// Replaces [`CHAT_KEYS`] while breaks are off.
const CHAT_KEY: (&str, &str) = ("t", "send a chat message");

const ALL_KEYS: [(&str, &str); 18] = [
    ("Space", "take the next step: sit down, roll the dice, or signal ready"),
    ("+ -", "change the chip value; bets are rounded to the table's units"),
    ("p c f", "bet on pass, come or the field; P and C bet don't pass, don't come"),
    ("4 … 9 0", "place a number; 0 is the 10"),
    ("o O", "take odds behind a bet; O takes the maximum"),
    ("h", "bet a hardway: a number rolled as a double"),
    ("b", "search all bets by name, optionally with an amount: place 6 12"),
    ("u", "undo your last bet, until the dice are thrown"),
    ("x w", "take a bet down; turn a bet on or off"),
    ("g", "pass the dice to the next player"),
    CHAT_KEYS,
    ("r s", "ask the host for a re-buy, or withdraw that; show the standings"),
    ("H", "host tools: answer requests, skip, remove, mute, pause, last hand"),
    ("S", "leave the table; contract bets play out, the others come down"),
    ("m n", "list all tables; choose your name"),
    ("Ctrl-L", "redraw the screen"),
    (
        "Ctrl-Z",
        if cfg!(windows) { "not available on Windows" } else { "suspend to the shell; fg resumes" },
    ),
    ("q", "quit; you keep your seat and your bets"),
];

const GAME: [&str; 5] = [
    "A hand begins with a come-out roll. A pass bet wins on 7 or 11 and loses on 2, 3 or 12. Any \
     other number becomes the point, marked by the puck.",
    "The shooter then rolls until the point or a 7 comes up. Pass wins on the point. On a 7 it \
     loses, and the dice go to the next player.",
    "Odds behind a line bet pay true odds, with no house edge: they are the best bet on the table.",
    "Each roll has a betting window, which ends early once every seated player who is not away is \
     ready. If the shooter does not roll in time, the house does.",
    "On the felt, ● is your stake and ◇ the others' total. Anyone can verify a roll: bitcraps receipt.",
];

/// Draws a page; page numbers wrap around.
pub(super) fn draw(page: usize, screen: &Screen, theme: Theme, buffer: &mut Buffer, area: Rect) {
    const PAGES: usize = 3;
    let page = page % PAGES;
    let game = screen.game.as_ref();
    let title = ["Keys", "How to play", "Bets"][page];
    let head =
        format!(" {title} · page {} of {PAGES} · Space for the next page, Esc to close", page + 1);
    write(buffer, area, 0, &Line::from(head));
    buffer.set_style(Rect { height: 1, ..area }, REVERSED);
    let text =
        Rect { x: area.x + 1, y: area.y + 2, width: area.width - 2, height: area.height - 2 };
    match page {
        0 => keys(screen, theme, buffer, text),
        1 => {
            let mut row = 0;
            for paragraph in GAME {
                row += 1 + wrap(buffer, text, row, paragraph, Style::new(), 5);
            }
            if let Some(trust) = game.and_then(|game| game.trust.as_ref()) {
                wrap(buffer, text, row - 1, &trust.dice, Style::new(), 2);
            }
        }
        _ => bets(game, theme, buffer, text),
    }
}

fn keys(screen: &Screen, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let game = screen.game.as_ref();
    let first = game.map_or(0, |game| 1 + wrap(buffer, area, 0, &now(game), BOLD, 3));
    let offered =
        |keys| if keys == CHAT_KEYS && screen.night.are_breaks_off() { CHAT_KEY } else { keys };
    for (row, (key, what)) in (first..).zip(ALL_KEYS.map(offered)) {
        write(buffer, area, row, &Line::from(Span::styled(key, theme.key())));
        let text = Rect { x: area.x + KEY, width: area.width - KEY, ..area };
        write(buffer, text, row, &Line::from(what));
    }
}

/// Describes the current phase and suggests a bet.
fn now(game: &Game) -> String {
    match (game.seat.seated, game.seat.point) {
        (false, _) => "You are watching. Place a bet or press Space to take a seat.".into(),
        (true, None) => "This is a come-out roll: the time to bet on pass (p).".into(),
        (true, Some(point)) => {
            format!("The point is {point}: pass wins if it comes before a 7. Take odds with o.")
        }
    }
}

fn bets(game: Option<&Game>, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let rules = game.map(|game| game.table.rules.clone()).unwrap_or_default();
    let odds = [('o', "odds:pass"), ('h', "hard:8")];
    let mut row = 0;
    for (key, name) in KEYS.into_iter().chain(odds) {
        let Ok(bet) = name.parse::<Bet>() else { continue };
        let at = |column: u16, width: u16| Rect { x: area.x + column, width, ..area };
        write(buffer, at(0, 2), row, &Line::from(Span::styled(key.to_string(), theme.key())));
        write(buffer, at(2, NAME), row, &Line::from(Span::styled(title(name), BOLD)));
        let pays = brief(&Offer::pays(bet, &rules));
        write(buffer, at(2 + NAME, PAYS), row, &Line::from(Span::styled(pays, FAINT)));
        let rest = 2 + NAME + PAYS;
        row += wrap(buffer, at(rest, area.width - rest), row, bet.help(), Style::new(), 2);
    }
    let more = "b lists all bets. bitcraps odds shows the house edge of each.";
    write(buffer, area, row + 1, &Line::from(more));
}
