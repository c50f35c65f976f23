//! Snapshot tests of the screen in every phase of a hand at a real table, and tests of keys.
//!
//! `tests/screens/` has each snapshot as plain text and in colour (`cat NAME.ansi`). To update
//! them: `BITCRAPS_DRAW=1 cargo test -p bitcraps-tokio --bin bitcraps screen::`.

mod canvas;
mod night;
mod tournament;

use std::fmt::Write as _;
use std::path::Path;

use bitcraps_api::seat::Sight;
use bitcraps_api::{LineView, OperationRequest, TableSummary, TableView};
use bitcraps_protocol::block::Height;
use bitcraps_protocol::chain::{TableEntry, TableId};
use bitcraps_protocol::craps::{
    Chips, Dice, Moment, Player, RollResult, RollTicket, Rules, Settlement, Table,
};
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::ledger::Account;
use bitcraps_protocol::time::BlockTime;
use bitcraps_protocol::wire::Text;
use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::buffer::{Buffer, Cell};
use ratatui::style::{Color, Modifier};

use super::draw::draw;
use super::model::{Game, Mode, Request, Screen};
use super::theme::Theme;

const ANNA: PeerId = PeerId([0xa1; 32]);
const BERT: PeerId = PeerId([0xb2; 32]);
const OWNER: PeerId = PeerId([0x0c; 32]);

/// A table with two players, seen by Anna.
struct Fixture {
    table: Table,
    balance: u64,
    seconds: u64,
    last: Option<Settlement>,
}

impl Fixture {
    fn new() -> Self {
        let at = Moment { height: Height(1), time: BlockTime(0) };
        let table = Table::open(Rules::default(), Player(OWNER.0), Chips(50_000), at).unwrap();
        Self { table, balance: 1_000, seconds: 0, last: None }
    }

    fn sit(mut self) -> Self {
        self.table.sit(Player(ANNA.0)).unwrap();
        self.table.sit(Player(BERT.0)).unwrap();
        self
    }

    fn at(&self) -> Moment {
        Moment { height: Height(1 + self.seconds), time: BlockTime(self.seconds * 1000) }
    }

    /// Places bets for Anna, or for Bert if prefixed with `bert `.
    fn bet(mut self, bets: &[(&str, u64)]) -> Self {
        let (round, at) = (self.table.round(), self.at());
        for (bet, amount) in bets {
            let (player, bet) = match bet.strip_prefix("bert ") {
                Some(bet) => (BERT, bet),
                None => (ANNA, *bet),
            };
            self.table
                .bet(Player(player.0), round, bet.parse().unwrap(), Chips(*amount), at)
                .unwrap();
            self.balance -= if player == ANNA { *amount } else { 0 };
        }
        self
    }

    fn throw(mut self) -> Self {
        self.seconds += 30;
        let (round, at) = (self.table.round(), self.at());
        let shooter = self.table.shooter();
        self.table.roll(shooter, round, at, RollTicket::default()).unwrap();
        self
    }

    fn land(mut self, first: u8, second: u8) -> Self {
        let at = self.at();
        let settlement = self.table.settle(Dice::new(first, second).unwrap(), at);
        self.balance += settlement.payouts.get(&Player(ANNA.0)).map_or(0, |chips| chips.0);
        self.last = Some(settlement);
        self
    }

    fn roll(self, first: u8, second: u8) -> Self {
        self.throw().land(first, second)
    }

    fn game(&self) -> Game {
        let entry = TableEntry {
            name: Text::new("kitchen").unwrap(),
            owner: OWNER,
            table: self.table.clone(),
        };
        let result = self.last.as_ref();
        let result = result.map(|last| RollResult::of(last, self.table.rules(), Player(ANNA.0)));
        let view = TableView::of(TableId(1), &entry, false);
        let account = Account::holding(Chips(self.balance));
        let (at, names) = (self.at(), vec![(BERT, "bert".to_owned())]);
        let sight = Sight {
            id: TableId(1),
            entry,
            player: ANNA,
            account,
            at,
            insecure_dealer: false,
            names,
        };
        let said = |from: PeerId, text: &str| LineView {
            from: from.to_string(),
            at_ms: 0,
            text: text.to_owned(),
        };
        Game {
            table: view,
            seat: sight.view(result),
            trust: None,
            has_hidden_waits: false,
            chat: vec![
                said(BERT, "come on, seven out is not an option tonight"),
                said(ANNA, "yo!"),
            ],
            thrown: None,
            stall: String::new(),
            is_roll_late: false,
            age_ms: 0,
        }
    }
}

fn screen(fixture: &Fixture) -> Screen {
    let mut screen = Screen::new(10);
    screen.show(fixture.game());
    screen
}

fn press(screen: &mut Screen, keys: &str) -> Option<Request> {
    let mut request = None;
    for key in keys.chars() {
        let code = if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) };
        request = screen.press(KeyEvent::new(code, KeyModifiers::NONE));
    }
    request
}

fn drawn(screen: &Screen, theme: Theme, (width, height): (u16, u16)) -> Buffer {
    let mut terminal = Terminal::new(TestBackend::new(width, height)).unwrap();
    terminal.draw(|frame| draw(screen, theme, frame.buffer_mut())).unwrap();
    terminal.backend().buffer().clone()
}

/// Converts a buffer to text, with ANSI escapes if `has_colour`.
fn snapshot(buffer: &Buffer, has_colour: bool) -> String {
    let mut text = String::new();
    for row in buffer.content.chunks(usize::from(buffer.area.width)) {
        let mut line = String::new();
        let mut before = String::new();
        for cell in row {
            let style = style(cell);
            if has_colour && style != before {
                write!(line, "\u{1b}[0{style}m").unwrap();
            }
            before = style;
            line.push_str(cell.symbol());
        }
        if has_colour && !before.is_empty() {
            line.push_str("\u{1b}[0m");
        }
        writeln!(text, "{}", line.trim_end()).unwrap();
    }
    text
}

fn style(cell: &Cell) -> String {
    let colour = match cell.fg {
        Color::Reset => "",
        Color::Red => ";31",
        Color::Green => ";32",
        Color::Yellow => ";33",
        Color::Cyan => ";36",
        other => panic!("{other:?} has no ANSI code here; add one"),
    };
    let modifiers = [(Modifier::BOLD, ";1"), (Modifier::DIM, ";2"), (Modifier::REVERSED, ";7")];
    let modifiers = modifiers.into_iter().filter(|(modifier, _)| cell.modifier.contains(*modifier));
    colour.to_owned() + &modifiers.map(|(_, code)| code).collect::<String>()
}

/// Compares the screen with its snapshots, in both sizes, with and without colour.
fn expect(name: &str, screen: &Screen) {
    let mut wrong = Vec::new();
    for size in [(80, 24), (120, 40)] {
        for (has_colour, ending) in [(false, "txt"), (true, "ansi")] {
            let theme = Theme { has_colour, has_unicode: true };
            let snapshot = snapshot(&drawn(screen, theme, size), has_colour);
            wrong.extend(compare(&format!("{name}-{}x{}.{ending}", size.0, size.1), &snapshot));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn compare(file: &str, snapshot: &str) -> Option<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/screens").join(file);
    if std::env::var_os("BITCRAPS_DRAW").is_some() {
        std::fs::write(&path, snapshot).unwrap();
    }
    let stored = std::fs::read_to_string(&path).unwrap_or_default();
    (stored != snapshot).then(|| format!("{file} looks different:\n{snapshot}"))
}

#[test]
fn every_phase_of_a_hand_matches_its_snapshot() {
    let bets = [("pass", 10), ("bert pass", 25)];
    let behind = [("odds:pass", 20), ("place:6", 24), ("field", 5), ("hard:8", 2), ("yo", 1)];
    expect("watching", &screen(&Fixture::new()));
    expect("come-out", &screen(&Fixture::new().sit()));
    expect("betting", &screen(&Fixture::new().sit().bet(&bets)));
    let point = || Fixture::new().sit().bet(&bets).roll(5, 4);
    expect("point", &screen(&point().bet(&behind)));
    expect("rolling", &screen(&point().bet(&behind).throw()));
    let travelled =
        point().bet(&behind).bet(&[("come", 10)]).roll(2, 3).bet(&[("odds:come:5", 20)]);
    expect("come", &screen(&travelled));
    let friends = [
        ("bert odds:pass", 50),
        ("bert place:6", 30),
        ("bert buy:6", 20),
        ("bert lay:6", 24),
        ("bert place:8", 12),
        ("bert field", 10),
        ("bert hard:4", 3),
        ("bert any7", 4),
    ];
    expect("others", &screen(&point().bet(&behind).bet(&friends)));
    expect("made", &screen(&point().bet(&behind).roll(6, 3)));
    expect("seven-out", &screen(&point().bet(&behind).roll(5, 2)));
}

#[test]
fn a_table_is_chosen_from_a_list() {
    let summary = |id, name: &str| TableSummary {
        id,
        name: name.into(),
        owner: OWNER.to_string(),
        bank: 50_000,
        seats: 2,
        round: 17,
        point: (id == 2).then_some(6),
        insecure_dealer: false,
        paused: false,
        last_hand: false,
        closing: false,
    };
    let mut screen = Screen::new(10);
    screen.list(vec![summary(1, "kitchen"), summary(2, "garden")]);
    screen.press(KeyEvent::new(KeyCode::Down, KeyModifiers::NONE));
    expect("tables", &screen);
    assert_eq!(press(&mut screen, "\n"), Some(Request::Visit(Some(2))));
}

#[test]
fn every_overlay_matches_its_snapshot() {
    let point = Fixture::new().sit().bet(&[("pass", 10), ("bert pass", 25)]).roll(5, 4);
    for (name, keys) in
        [("help", "?"), ("help-bets", "?  "), ("find", "bhard 8"), ("talk", "tnice")]
    {
        let mut screen = screen(&point);
        press(&mut screen, keys);
        expect(name, &screen);
    }
    let mut closed = screen(&point);
    press(&mut closed, "p");
    expect("refused", &closed);
}

#[test]
fn a_terminal_without_unicode_gets_ascii() {
    let fixture = Fixture::new().sit().bet(&[("pass", 10), ("bert pass", 25)]).roll(5, 4);
    for size in [(80, 24), (120, 40)] {
        let theme = Theme { has_colour: false, has_unicode: false };
        let ascii = |keys: &str| {
            let mut screen = screen(&fixture);
            press(&mut screen, keys);
            let snapshot = snapshot(&drawn(&screen, theme, size), false);
            assert!(snapshot.is_ascii(), "{snapshot}");
            // `?` replaces unmapped characters, and is also the help key.
            let unknown = snapshot.lines().filter(|line| !line.contains("? help"));
            assert!(!unknown.collect::<String>().contains('?'), "{snapshot}");
            snapshot
        };
        for keys in ["b", "t", "x"] {
            ascii(keys);
        }
        let snapshot = ascii("");
        let wrong = compare(&format!("ascii-{}x{}.txt", size.0, size.1), &snapshot);
        assert_eq!(wrong, None);
    }
}

#[test]
fn table_is_drawn_only_from_the_minimum_size() {
    let fixture = Fixture::new().sit();
    let theme = Theme { has_colour: true, has_unicode: true };
    for size in [(1, 1), (10, 3), (79, 24), (80, 22), (80, 23), (81, 23), (300, 100)] {
        let snapshot = snapshot(&drawn(&screen(&fixture), theme, size), false);
        let is_large = size.0 >= 80 && size.1 >= 23;
        assert_eq!(snapshot.contains("Pass"), is_large, "{snapshot}");
    }
}

#[test]
fn bet_keys_respect_the_table_rules() {
    let mut screen = screen(&Fixture::new().sit());
    let bet = |bet: &str, amount| {
        vec![OperationRequest::Bet { table: 1, round: 1, bet: bet.into(), amount }]
    };
    let done = |request: Option<Request>| match request {
        Some(Request::Act { operations, .. }) => operations,
        other => panic!("{other:?}"),
    };
    assert_eq!(done(press(&mut screen, "p")), bet("pass", 10));
    assert_eq!(done(press(&mut screen, "6")), bet("place:6", 12), "rounded to the bet's unit");
    assert_eq!(done(press(&mut screen, "+p")), bet("pass", 25));
    assert_eq!(done(press(&mut screen, "bplace 8 30\n")), bet("place:8", 30));
    assert_eq!(done(press(&mut screen, "b$5 hard 8\n")), bet("hard:8", 5));
    let inside = [bet("place:5", 5), bet("place:6", 6), bet("place:8", 6), bet("place:9", 5)];
    assert_eq!(done(press(&mut screen, "b$22 inside\n")), inside.concat());
    assert_eq!(done(press(&mut screen, "byo\n")), bet("yo", 25));
    assert_eq!(press(&mut screen, "c"), None);
    assert!(
        screen.notice.is_error && screen.notice.text.contains("the puck is off"),
        "{:?}",
        screen.notice
    );
}

#[test]
fn first_bet_takes_a_seat() {
    let mut screen = screen(&Fixture::new());
    let Some(Request::Act { id, operations, .. }) = press(&mut screen, "p") else { panic!() };
    assert_eq!(operations.first(), Some(&OperationRequest::Sit { table: 1 }));
    let Some(Request::Act { operations, .. }) = press(&mut screen, "f") else { panic!() };
    assert_eq!(operations.len(), 1, "sits down only once");
    screen.done(id, "10 on pass", Err("all 20 seats are taken".into()));
    assert_eq!(screen.notice.text, "10 on pass: all 20 seats are taken");
}

#[test]
fn undo_takes_down_the_last_bet() {
    let mut screen = screen(&Fixture::new().sit());
    let Some(Request::Act { id, .. }) = press(&mut screen, "p") else { panic!() };
    screen.done(id, "10 on pass", Ok(()));
    let Some(Request::Act { operations, .. }) = press(&mut screen, "u") else { panic!() };
    let down =
        OperationRequest::TakeDown { table: 1, round: 1, bet: "pass".into(), amount: Some(10) };
    assert_eq!(operations, [down]);
    assert_eq!(press(&mut screen, "u"), None);
}

#[test]
fn space_offers_the_next_step() {
    let next = |fixture: &Fixture| screen(fixture).next_step().map(|step| step.hint);
    assert_eq!(next(&Fixture::new()), Some("sit down"));
    assert_eq!(next(&Fixture::new().sit()), None, "the shooter needs a bet");
    assert_eq!(next(&Fixture::new().sit().bet(&[("pass", 10)])), Some("roll the dice"));
    let bert = Fixture::new().sit().bet(&[("pass", 10), ("bert pass", 5)]).roll(4, 4).roll(4, 3);
    assert_eq!(next(&bert), None);
    assert_eq!(next(&bert.bet(&[("pass", 10)])), Some("ready to roll"));
}

#[test]
fn pasted_text_is_joined_and_sanitized() {
    let mut screen = screen(&Fixture::new().sit());
    press(&mut screen, "t");
    screen.paste("hello\r\nyou\u{1b}[2J");
    assert_eq!(screen.mode, Mode::Chat { text: "hello you[2J".into() });
    let sent = press(&mut screen, "\n");
    assert!(matches!(sent, Some(Request::Say { text, .. }) if text == "hello you[2J"));
    press(&mut screen, "bq");
    assert!(matches!(screen.mode, Mode::Pick { .. }), "q is text during a search");
}
