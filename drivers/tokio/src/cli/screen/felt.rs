//! The felt: each common bet with its key (while it is open), its payout, the player's stake and
//! the other players' total.

use bitcraps_protocol::craps::odds::Offer;
use bitcraps_protocol::craps::{Bar, Bet, BetChoice, Number, Quote};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::text::{Line, Span};

use super::model::{Game, KEYS, PendingRequest, Screen, title};
use super::theme::{BOLD, FAINT, REVERSED, Theme, write_both};
use crate::cli::output::names::bet_name;

/// The height of a number's box: its name, its payout and three bets.
const BOX_HEIGHT: usize = 5;

pub(super) const HEIGHT: u16 = 17;
/// The sign of other players' stakes.
pub(super) const OTHERS: &str = "◇";

/// A row of cells of equal height.
struct Band(Vec<Cell>);

/// A cell's lines, each with a left-aligned and a right-aligned part.
type Cell = Vec<(Line<'static>, Line<'static>)>;

pub(super) fn draw(screen: &Screen, game: &Game, theme: Theme, buffer: &mut Buffer, area: Rect) {
    let felt = Felt { screen, game, theme };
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
    grid(&bands, theme, buffer, area);
}

/// Draws the bands from top to bottom, with borders between all cells.
fn grid(bands: &[Band], theme: Theme, buffer: &mut Buffer, area: Rect) {
    let width = usize::from(area.width.saturating_sub(1));
    // The columns of the vertical borders.
    let edges = |band: &Band| -> Vec<usize> {
        let count = band.0.len().max(1);
        (0..=count).map(|index| width * index / count).collect()
    };
    let mut row = 0;
    let mut above: Vec<usize> = Vec::new();
    for band in bands {
        let below = edges(band);
        rule(buffer, area, row, &above, &below, theme);
        let height = band.0.iter().map(Vec::len).max().unwrap_or(0);
        for line in 0..height {
            row += 1;
            for (cell, edge) in band.0.iter().zip(below.windows(2)) {
                let [from, to] = [edge[0], edge[1]].map(|column| area.x + column as u16);
                bar(buffer, area, from, row, theme);
                let inner = Rect { x: from + 1, width: to - from - 1, ..area };
                if let Some((left, right)) = cell.get(line) {
                    write_both(buffer, inner, row, left.clone(), right);
                }
            }
            bar(buffer, area, area.x + width as u16, row, theme);
        }
        row += 1;
        above = below;
    }
    rule(buffer, area, row, &above, &[], theme);
}

fn bar(buffer: &mut Buffer, area: Rect, x: u16, row: u16, theme: Theme) {
    if row < area.height {
        buffer.set_string(x, area.y + row, "│", theme.felt());
    }
}

/// Draws a horizontal border that joins the vertical ones above and below it.
fn rule(buffer: &mut Buffer, area: Rect, row: u16, above: &[usize], below: &[usize], theme: Theme) {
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
    buffer.set_string(area.x, area.y + row, line, theme.felt());
}

struct Felt<'a> {
    screen: &'a Screen,
    game: &'a Game,
    theme: Theme,
}

impl Felt<'_> {
    fn is_open(&self, bet: Bet) -> bool {
        self.game.seat.choices.iter().any(|choice| choice.bet == bet)
    }

    fn is_offered(&self, bet: Bet) -> bool {
        let name = bet.to_string();
        self.is_open(bet) || self.game.seat.closed.iter().any(|closed| closed.bets.contains(&name))
    }

    /// Returns a bet's payout in short form: `7:6`.
    fn pays(&self, bet: Bet) -> String {
        let open = self.game.seat.choices.iter().find(|choice| choice.bet == bet);
        let pays =
            open.map_or_else(|| Offer::pays(bet, &self.game.table.rules), |it| it.pays.clone());
        brief(&pays)
    }

    /// Returns a bet's name, preceded by its key while the bet is open.
    fn name(&self, key: char, name: &str, bet: Bet) -> Vec<Span<'static>> {
        let name = name.to_owned();
        if self.is_open(bet) {
            vec![
                Span::styled(key.to_string(), self.theme.key()),
                Span::raw(" "),
                Span::styled(name, BOLD),
            ]
        } else {
            vec![Span::raw("  "), Span::styled(name, FAINT)]
        }
    }

    /// Returns the player's confirmed and pending stakes on a bet.
    fn chips(&self, bet: &str) -> Vec<Span<'static>> {
        let up = self.game.seat.bets.iter().find(|up| up.bet == bet);
        let pending: u64 = self.screen.pending.iter().map(|pending| pending.on(bet)).sum();
        let mut spans = Vec::new();
        if let Some(up) = up {
            let sign = if up.working { "●" } else { "○" };
            spans.push(Span::styled(format!("{sign}{}", short(up.amount)), self.theme.chips()));
        }
        if pending > 0 {
            spans.push(Span::styled(format!("+{}…", short(pending)), FAINT));
        }
        spans
    }

    /// Returns the other players' total stake on each bet, in order of first appearance.
    fn others_bets(&self) -> Vec<(&str, u64)> {
        let mut totals: Vec<(&str, u64)> = Vec::new();
        for up in self.game.table.bets.iter().filter(|up| up.player != self.game.seat.player) {
            match totals.iter_mut().find(|(bet, _)| *bet == up.bet) {
                Some((_, total)) => *total = total.saturating_add(up.amount),
                None => totals.push((&up.bet, up.amount)),
            }
        }
        totals
    }

    /// Returns the other players' total on a bet, followed by the player's stakes.
    fn all_chips(&self, bet: &str) -> Vec<Span<'static>> {
        let own = self.chips(bet);
        let others = self.others_bets().into_iter().find(|(other, _)| *other == bet);
        let gap = (others.is_some() && !own.is_empty()).then(|| Span::raw(" "));
        others.map(|(_, total)| others_chips(total)).into_iter().chain(gap).chain(own).collect()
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
            pays.push(Span::styled(key.to_string(), self.theme.key()));
            pays.push(Span::raw(" "));
        }
        pays.push(Span::styled(self.pays(bet), FAINT));
        let mut cell =
            vec![(Line::from(Span::styled(name, BOLD)), puck), (Line::from(pays), Line::default())];
        let on = format!(":{}", number.total());
        let is_here = |bet: &str| is_in_box(bet) && bet.ends_with(&on);
        let own = self.known_bets().into_iter().filter(|bet| is_here(bet));
        cell.extend(own.map(|bet| (box_label(&bet), Line::from(self.chips(&bet)))));
        let mut others = self.others_bets();
        others.retain(|(bet, _)| is_here(bet));
        // The last line sums up the other players' bets that do not fit.
        let room = BOX_HEIGHT.saturating_sub(cell.len());
        let listed = if others.len() > room { room.saturating_sub(1) } else { others.len() };
        let (listed, rest) = others.split_at(listed);
        cell.extend(
            listed.iter().map(|(bet, total)| (box_label(bet), others_chips(*total).into())),
        );
        if let Some(total) = rest.iter().map(|(_, total)| *total).reduce(u64::saturating_add) {
            cell.push((Line::from("rest"), others_chips(total).into()));
        }
        cell.resize(BOX_HEIGHT, (Line::default(), Line::default()));
        cell
    }

    /// Returns the player's confirmed and pending bets.
    fn known_bets(&self) -> Vec<String> {
        let up = self.game.seat.bets.iter().map(|up| up.bet.clone());
        let mut known: Vec<String> = up.collect();
        for bet in self.screen.pending.iter().flat_map(PendingRequest::bets) {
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
        vec![(Line::from(left), Line::from(self.all_chips(&name)))]
    }

    /// Returns the cell of a line bet and its odds.
    fn line(&self, bet: Bet, odds: Bet) -> Cell {
        let mut cell = self.flat(bet);
        let mut left = self.name('o', "odds", odds);
        // The payout of odds depends on the point, which may not be set while they are closed.
        if self.is_open(odds) {
            left.push(Span::styled(format!(" {}", self.pays(odds)), FAINT));
        }
        cell.push((Line::from(left), Line::from(self.all_chips(&odds.to_string()))));
        cell
    }

    fn field(&self) -> Cell {
        let totals = Quote::of(Bet::Field, &self.game.table.rules, None).totals();
        let numbers = totals.iter().map(u8::to_string).collect::<Vec<_>>().join(" ");
        let mut left = self.name('f', "Field", Bet::Field);
        left.push(Span::raw(format!(" {numbers} ")));
        left.push(Span::styled(self.pays(Bet::Field), FAINT));
        vec![(Line::from(left), Line::from(self.all_chips("field")))]
    }

    /// Returns the cell for the hardways and for the bets that have no cell of their own.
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
            let chips = self.all_chips(&name);
            match chips.is_empty() {
                true => first.push(Span::styled(self.pays(bet), FAINT)),
                false => first.extend(chips),
            }
        }
        let mut bets = self.known_bets();
        for (bet, _) in self.others_bets() {
            if !bets.iter().any(|known| known == bet) {
                bets.push(bet.to_owned());
            }
        }
        let open = more_bets(self.game).count();
        let mut second = Vec::new();
        if open > 0 {
            second.push(Span::styled("b", self.theme.key()));
            second.push(Span::styled(format!(" {open} more bets"), BOLD));
        }
        for bet in bets.into_iter().filter(|bet| !is_placed(bet)) {
            second.push(Span::raw(format!("  {} ", bet_name(&bet))));
            second.extend(self.all_chips(&bet));
        }
        vec![(Line::from(first), Line::default()), (Line::from(second), Line::default())]
    }
}

fn others_chips(total: u64) -> Span<'static> {
    Span::raw(format!("{OTHERS}{}", short(total)))
}

/// Returns the word before a stake in a number's box.
fn box_label(bet: &str) -> Line<'static> {
    let label = match bet.rsplit_once(':').map_or("", |(family, _)| family) {
        "place" => "",
        "odds:come" | "odds:dont_come" | "odds:put" => "odds",
        "dont_come" => "don't",
        "place_to_lose" => "lose",
        family => family,
    };
    Line::from(label.to_owned())
}

/// Returns whether a bet is shown in its number's box.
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

/// Returns the open bets that are not shown on the felt.
pub(super) fn more_bets(game: &Game) -> impl Iterator<Item = &BetChoice> {
    game.seat.choices.iter().filter(|choice| {
        let bet = choice.bet.to_string();
        !is_on_felt(&bet) && !bet.starts_with("odds:")
    })
}

/// Returns whether a bet is shown anywhere other than the last line.
fn is_placed(bet: &str) -> bool {
    is_in_box(bet) || is_on_felt(bet)
}

/// Returns whether a bet has a fixed position on the felt.
fn is_on_felt(bet: &str) -> bool {
    matches!(bet, "odds:pass" | "odds:dont_pass")
        || bet.starts_with("hard:")
        || KEYS.iter().any(|(_, it)| *it == bet)
}

/// Shortens a payout to the form `7:6`.
pub(super) fn brief(pays: &str) -> String {
    let pays = pays.replace(", less commission", "").replace(" up to ", "-");
    pays.replace(" to ", ":").replace(" or ", "/")
}

/// Abbreviates an amount, rounding down: `12.5k` for 12,500.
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
