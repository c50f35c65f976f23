//! The felt: every usual bet in its place, with its key while the table takes it, what it pays, and what
//! the player has on it.

use bitcraps_protocol::craps::odds::Offer;
use bitcraps_protocol::craps::{Bar, Bet, BetChoice, Number};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::theme::{BOLD, FAINT, Look, REVERSED, write_both};
use super::model::{Game, KEYS, Screen, Sent, bet_name, title};

/// Lines of a number's box: its name, what it pays, and three bets.
const BOX: usize = 5;

/// How many lines the felt takes.
pub(super) const HEIGHT: u16 = 17;

/// Cells beside one another, of equal height.
struct Band(Vec<Cell>);

/// The lines of a cell: what stands on the left, and what on the right.
type Cell = Vec<(Line<'static>, Line<'static>)>;

/// Draws the felt.
pub(super) fn draw(screen: &Screen, game: &Game, look: Look, buffer: &mut Buffer, area: Rect) {
    let felt = Felt { screen, game, look };
    let numbers: Vec<Number> =
        Number::ALL.into_iter().filter(|on| felt.is_offered(Bet::Place(*on))).collect();
    let bands = [
        Band(numbers.iter().map(|number| felt.number(*number)).collect()),
        Band(vec![felt.flat(Bet::Come), felt.flat(Bet::DontCome)]),
        Band(vec![felt.field()]),
        Band(vec![
            felt.line(Bet::Pass, Bet::PassOdds),
            felt.line(Bet::DontPass, Bet::DontPassOdds),
        ]),
        Band(vec![felt.others()]),
    ];
    grid(&bands, look, buffer, area);
}

/// Draws bands one below the other, with lines between all cells.
fn grid(bands: &[Band], look: Look, buffer: &mut Buffer, area: Rect) {
    let width = usize::from(area.width.saturating_sub(1));
    // The columns of the lines between cells.
    let edges = |band: &Band| -> Vec<usize> {
        let count = band.0.len().max(1);
        (0..=count).map(|index| width * index / count).collect()
    };
    let mut row = 0;
    let mut above: Vec<usize> = Vec::new();
    for band in bands {
        let below = edges(band);
        rule(buffer, area, row, &above, &below, look);
        let height = band.0.iter().map(Vec::len).max().unwrap_or(0);
        for line in 0..height {
            row += 1;
            for (cell, edge) in band.0.iter().zip(below.windows(2)) {
                let [from, to] = [edge[0], edge[1]].map(|column| area.x + column as u16);
                bar(buffer, area, from, row, look);
                let inner = Rect { x: from + 1, width: to - from - 1, ..area };
                if let Some((left, right)) = cell.get(line) {
                    write_both(buffer, inner, row, left.clone(), right);
                }
            }
            bar(buffer, area, area.x + width as u16, row, look);
        }
        row += 1;
        above = below;
    }
    rule(buffer, area, row, &above, &[], look);
}

fn bar(buffer: &mut Buffer, area: Rect, x: u16, row: u16, look: Look) {
    if row < area.height {
        buffer.set_string(x, area.y + row, "│", look.felt());
    }
}

/// A horizontal line that joins the vertical ones above and below it.
fn rule(buffer: &mut Buffer, area: Rect, row: u16, above: &[usize], below: &[usize], look: Look) {
    if row >= area.height {
        return;
    }
    let last = usize::from(area.width.saturating_sub(1));
    let line: String = (0..=last)
        .map(|column| match (above.contains(&column), below.contains(&column)) {
            (false, true) if column == 0 => '┌',
            (false, true) if column == last => '┐',
            (true, false) if column == 0 => '└',
            (true, false) if column == last => '┘',
            (true, true) if column == 0 => '├',
            (true, true) if column == last => '┤',
            (false, true) => '┬',
            (true, false) => '┴',
            (true, true) => '┼',
            (false, false) => '─',
        })
        .collect();
    buffer.set_string(area.x, area.y + row, line, look.felt());
}

struct Felt<'a> {
    screen: &'a Screen,
    game: &'a Game,
    look: Look,
}

impl Felt<'_> {
    fn is_open(&self, bet: Bet) -> bool {
        self.game.seat.choices.iter().any(|choice| choice.bet == bet)
    }

    fn is_offered(&self, bet: Bet) -> bool {
        let name = bet.to_string();
        self.is_open(bet) || self.game.seat.closed.iter().any(|closed| closed.bets.contains(&name))
    }

    /// What a bet pays, as it stands on a felt: `7:6`.
    fn pays(&self, bet: Bet) -> String {
        let open = self.game.seat.choices.iter().find(|choice| choice.bet == bet);
        let pays =
            open.map_or_else(|| Offer::pays(bet, &self.game.table.rules), |it| it.pays.clone());
        brief(&pays)
    }

    /// A key, if the table takes the bet, and its name.
    fn name(&self, key: char, name: &str, bet: Bet) -> Vec<Span<'static>> {
        let name = name.to_owned();
        if self.is_open(bet) {
            vec![
                Span::styled(key.to_string(), self.look.key()),
                Span::raw(" "),
                Span::styled(name, BOLD),
            ]
        } else {
            vec![Span::raw("  "), Span::styled(name, FAINT)]
        }
    }

    /// The player's chips on a bet, and those on their way.
    fn chips(&self, bet: &str) -> Vec<Span<'static>> {
        let up = self.game.seat.bets.iter().find(|up| up.bet == bet);
        let sent: u64 = self.screen.sent.iter().map(|sent| sent.on(bet)).sum();
        let mut spans = Vec::new();
        if let Some(up) = up {
            let sign = if up.working { "●" } else { "○" };
            spans.push(Span::styled(format!("{sign}{}", short(up.amount)), self.look.chips()));
        }
        if sent > 0 {
            spans.push(Span::styled(format!("+{}…", short(sent)), FAINT));
        }
        spans
    }

    fn number(&self, number: Number) -> Cell {
        let bet = Bet::Place(number);
        let is_point = self.game.seat.point == Some(number.total());
        let name = match number {
            Number::Six => "SIX".to_owned(),
            Number::Nine => "NINE".to_owned(),
            other => other.total().to_string(),
        };
        let puck =
            if is_point { Line::from(Span::styled("ON", REVERSED)) } else { Line::default() };
        let key = KEYS.iter().find(|(_, name)| *name == bet.to_string()).map(|(key, _)| *key);
        let mut pays = Vec::new();
        if let Some(key) = key.filter(|_| self.is_open(bet)) {
            pays.push(Span::styled(key.to_string(), self.look.key()));
            pays.push(Span::raw(" "));
        }
        pays.push(Span::styled(self.pays(bet), FAINT));
        let mut cell =
            vec![(Line::from(Span::styled(name, BOLD)), puck), (Line::from(pays), Line::default())];
        let on = format!(":{}", number.total());
        let bets = self.known_bets().into_iter().filter(|bet| is_in_box(bet) && bet.ends_with(&on));
        for bet in bets.take(BOX - 2) {
            let label = match &bet[..bet.len() - on.len()] {
                "place" => "",
                "odds:come" | "odds:dont_come" | "odds:put" => "odds",
                "dont_come" => "don't",
                "place_to_lose" => "lose",
                family => family,
            };
            cell.push((Line::from(label.to_owned()), Line::from(self.chips(&bet))));
        }
        cell.resize(BOX, (Line::default(), Line::default()));
        cell
    }

    /// The bets that are up or on their way.
    fn known_bets(&self) -> Vec<String> {
        let up = self.game.seat.bets.iter().map(|up| up.bet.clone());
        let mut known: Vec<String> = up.collect();
        for bet in self.screen.sent.iter().flat_map(Sent::bets) {
            if !known.contains(&bet) {
                known.push(bet);
            }
        }
        known
    }

    fn flat(&self, bet: Bet) -> Cell {
        let name = bet.to_string();
        let key = KEYS.iter().find(|(_, it)| *it == name).map_or(' ', |(key, _)| *key);
        let mut left = self.name(key, &title(&name), bet);
        left.push(Span::styled(format!(" {}", self.pays(bet)), FAINT));
        let bar = match self.game.table.rules.bar {
            Bar::Two => " bar 2",
            Bar::Three => " bar 3",
            Bar::Twelve => " bar 12",
            Bar::None => "",
        };
        if matches!(bet, Bet::DontPass | Bet::DontCome) {
            left.push(Span::styled(bar, FAINT));
        }
        vec![(Line::from(left), Line::from(self.chips(&name)))]
    }

    /// A line bet, and the odds behind it.
    fn line(&self, bet: Bet, odds: Bet) -> Cell {
        let mut cell = self.flat(bet);
        let mut left = self.name('o', "odds", odds);
        // What closed odds pay depends on a point that may not be known.
        if self.is_open(odds) {
            left.push(Span::styled(format!(" {}", self.pays(odds)), FAINT));
        }
        cell.push((Line::from(left), Line::from(self.chips(&odds.to_string()))));
        cell
    }

    fn field(&self) -> Cell {
        let five = self.game.table.rules.field.five_for_nine;
        let numbers = if five { "2 3 4 5 10 11 12" } else { "2 3 4 9 10 11 12" };
        let mut left = self.name('f', "Field", Bet::Field);
        left.push(Span::raw(format!(" {numbers} ")));
        left.push(Span::styled(self.pays(Bet::Field), FAINT));
        vec![(Line::from(left), Line::from(self.chips("field")))]
    }

    /// The hardways, and what the player has on bets that have no place here.
    fn others(&self) -> Cell {
        let hard: Vec<Bet> =
            Bet::all().filter(|bet| matches!(bet, Bet::Hard(_)) && self.is_offered(*bet)).collect();
        let mut first = match hard.first() {
            Some(one) => self.name('h', "Hard", *one),
            None => Vec::new(),
        };
        for bet in hard {
            let name = bet.to_string();
            let number = name.rsplit(':').next().unwrap_or_default().to_owned();
            first.push(Span::raw(format!("  {number} ")));
            let chips = self.chips(&name);
            match chips.is_empty() {
                true => first.push(Span::styled(self.pays(bet), FAINT)),
                false => first.extend(chips),
            }
        }
        let mine = self.known_bets().into_iter().filter(|bet| !is_placed(bet));
        let open = more_bets(self.game).count();
        let mut second = Vec::new();
        if open > 0 {
            second.push(Span::styled("b", self.look.key()));
            second.push(Span::styled(format!(" {open} more bets"), BOLD));
        }
        for bet in mine {
            second.push(Span::raw(format!("  {} ", bet_name(&bet))));
            second.extend(self.chips(&bet));
        }
        vec![(Line::from(first), Line::default()), (Line::from(second), Line::default())]
    }
}

/// Whether a bet lies in the box of its number.
fn is_in_box(bet: &str) -> bool {
    let family = bet.rsplit_once(':').map_or("", |(family, _)| family);
    matches!(
        family,
        "place"
            | "place_to_lose"
            | "buy"
            | "lay"
            | "put"
            | "yes"
            | "no"
            | "come"
            | "dont_come"
            | "odds:come"
            | "odds:dont_come"
            | "odds:put"
    )
}

/// The bets that the table takes now and that have no place on the felt.
pub(super) fn more_bets(game: &Game) -> impl Iterator<Item = &BetChoice> {
    game.seat.choices.iter().filter(|choice| {
        let bet = choice.bet.to_string();
        !is_on_felt(&bet) && !bet.starts_with("odds:")
    })
}

/// Whether the player's chips on a bet lie somewhere else than in the last line.
fn is_placed(bet: &str) -> bool {
    is_in_box(bet) || is_on_felt(bet)
}

/// Whether a bet has another place of its own.
fn is_on_felt(bet: &str) -> bool {
    matches!(bet, "odds:pass" | "odds:dont_pass")
        || bet.starts_with("hard:")
        || KEYS.iter().any(|(_, it)| *it == bet)
}

/// What a bet pays, as it stands on a felt: `7:6`.
pub(super) fn brief(pays: &str) -> String {
    let pays = pays.replace(", less commission", "").replace(" up to ", "-");
    pays.replace(" to ", ":").replace(" or ", "/")
}

/// An amount that fits a chip: `12.5k` for 12,500. It is cut, never rounded up.
pub(super) fn short(amount: u64) -> String {
    let tenths = |unit: u64, name: &str| match (amount / unit, amount / (unit / 10) % 10) {
        (whole @ 0..100, tenth @ 1..) => format!("{whole}.{tenth}{name}"),
        (whole, _) => format!("{whole}{name}"),
    };
    match amount {
        0..10_000 => amount.to_string(),
        10_000..1_000_000 => tenths(1_000, "k"),
        1_000_000..1_000_000_000 => tenths(1_000_000, "M"),
        _ => tenths(1_000_000_000, "G"),
    }
}
