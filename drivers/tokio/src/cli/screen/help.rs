//! The pages behind `?`: what can be done now, all keys, and what the bets are.

use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::craps::odds::Offer;
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Style;
use ratatui::text::{Line, Span};

use super::felt::brief;
use super::theme::{BOLD, FAINT, Look, REVERSED, wrap, write};
use super::model::{Game, KEYS, title};

/// Columns of the keys.
const KEY: u16 = 8;
/// Columns of the names of bets, and of what they pay.
const NAME: u16 = 13;
const PAYS: u16 = 9;

const ALL_KEYS: [(&str, &str); 16] = [
    ("Space", "does what you have to do next: sit, roll the dice, or agree to roll"),
    ("+ -", "choose how many chips a key puts down; the table's steps are kept"),
    ("p c f", "bet on pass, come, the field; capital P and C bet against the shooter"),
    ("4 … 9 0", "bet on a number before a 7; 0 is the 10"),
    ("o O", "put odds behind a bet; capital O as much as the table allows"),
    ("h", "hardways: a number as a double"),
    ("b", "finds any bet by its name. An amount may follow: place 6 12"),
    ("u", "takes your last bet back, until the dice fly"),
    ("x w", "take a bet down; call one on or off"),
    ("g", "gives the dice to the next player"),
    ("t", "says something to the table"),
    ("S", "stands up: bets that may come down do, the others play on"),
    ("m", "shows all tables"),
    ("Ctrl-L", "draws the screen again"),
    ("Ctrl-Z", "gives you the shell; fg returns"),
    ("q", "quits. Your seat and your bets stay"),
];

const GAME: [&str; 5] = [
    "A hand begins with a come-out roll. On pass you win with 7 or 11 and lose with 2, 3 or 12. Any other \
     number becomes the point, and the puck shows it.",
    "Then the dice roll until the point or a 7 comes. The point pays pass; a 7 takes it, and the dice go to \
     the next player.",
    "Odds behind a line bet pay exactly what they are worth: no other bet is so good for you.",
    "Before each roll there is time for bets. The dice fly earlier if everybody with bets is ready. If the \
     shooter does nothing, the house throws.",
    "Nobody can choose or predict the dice. Afterwards everybody can check a roll: bitcraps receipt.",
];

/// Draws a page; after the last one comes the first.
pub(super) fn draw(page: usize, game: Option<&Game>, look: Look, buffer: &mut Buffer, area: Rect) {
    const PAGES: usize = 3;
    let page = page % PAGES;
    let title = ["Keys", "How a hand goes", "Bets"][page];
    let head =
        format!(" {title} · page {} of {PAGES} · Space turns the page, Esc returns", page + 1);
    write(buffer, area, 0, &Line::from(head));
    buffer.set_style(Rect { height: 1, ..area }, REVERSED);
    let text =
        Rect { x: area.x + 1, y: area.y + 2, width: area.width - 2, height: area.height - 2 };
    match page {
        0 => keys(game, look, buffer, text),
        1 => {
            let mut row = 0;
            for paragraph in GAME {
                row += 1 + wrap(buffer, text, row, paragraph, Style::new(), 5);
            }
        }
        _ => bets(game, look, buffer, text),
    }
}

fn keys(game: Option<&Game>, look: Look, buffer: &mut Buffer, area: Rect) {
    let first = game.map_or(0, |game| 1 + wrap(buffer, area, 0, &now(game), BOLD, 3));
    for (row, (key, what)) in (first..).zip(ALL_KEYS) {
        write(buffer, area, row, &Line::from(Span::styled(key, look.key())));
        let text = Rect { x: area.x + KEY, width: area.width - KEY, ..area };
        write(buffer, text, row, &Line::from(what));
    }
}

/// What the table is at, and what is good to do.
fn now(game: &Game) -> String {
    match (game.seat.seated, game.seat.point) {
        (false, _) => "You are watching. The first bet, or the space bar, gives you a seat.".into(),
        (true, None) => "This is a come-out roll: the time to bet on pass (p).".into(),
        (true, Some(point)) => format!(
            "The point is {point}: pass wins if it comes before a 7. Put odds behind your bet (o)."
        ),
    }
}

fn bets(game: Option<&Game>, look: Look, buffer: &mut Buffer, area: Rect) {
    let rules = game.map(|game| game.table.rules.clone()).unwrap_or_default();
    let odds = [('o', "odds:pass"), ('h', "hard:8")];
    let mut row = 0;
    for (key, name) in KEYS.into_iter().chain(odds) {
        let Ok(bet) = name.parse::<Bet>() else { continue };
        let at = |column: u16, width: u16| Rect { x: area.x + column, width, ..area };
        write(buffer, at(0, 2), row, &Line::from(Span::styled(key.to_string(), look.key())));
        write(buffer, at(2, NAME), row, &Line::from(Span::styled(title(name), BOLD)));
        let pays = brief(&Offer::pays(bet, &rules));
        write(buffer, at(2 + NAME, PAYS), row, &Line::from(Span::styled(pays, FAINT)));
        let rest = 2 + NAME + PAYS;
        row += wrap(buffer, at(rest, area.width - rest), row, bet.help(), Style::new(), 2);
    }
    let more = "b lists all others. bitcraps odds shows the house's edge of each.";
    write(buffer, area, row + 1, &Line::from(more));
}
