//! The screen is drawn after each change of what it shows, and not otherwise.

use std::time::Duration;

use ratatui::backend::TestBackend;

use super::super::canvas::Canvas;
use super::super::model::Screen;
use super::super::theme::Theme;
use super::{Fixture, drawn, press, screen};

const THEME: Theme = Theme { has_colour: true, has_unicode: true };
const SIZE: (u16, u16) = (80, 24);

/// A canvas that has drawn `screen`.
fn canvas(screen: &Screen) -> Canvas<TestBackend> {
    let mut canvas = Canvas::new(TestBackend::new(SIZE.0, SIZE.1), THEME).unwrap();
    assert!(draws(&mut canvas, screen));
    canvas
}

/// Offers `screen` to the canvas, and returns whether it was drawn.
fn draws(canvas: &mut Canvas<TestBackend>, screen: &Screen) -> bool {
    let before = canvas.terminal.get_frame().count();
    canvas.draw(screen).unwrap();
    canvas.terminal.get_frame().count() > before
}

#[test]
fn idle_table_is_not_drawn_again_and_needs_no_timer() {
    let fixture = Fixture::new().sit();
    let mut screen = screen(&fixture);
    let mut canvas = canvas(&screen);
    for seconds in 1..=10 {
        screen.show(fixture.game());
        screen.show_night(None, "");
        screen.advance(Duration::from_secs(seconds));
        assert!(!draws(&mut canvas, &screen));
        assert_eq!((screen.next_frame(), screen.is_in_tournament()), (None, false));
    }
}

#[test]
fn each_kind_of_change_is_drawn_once() {
    type Change = fn(&mut Screen);
    let changes: [(&str, Change); 9] = [
        ("a bet", |screen| screen.show(Fixture::new().sit().bet(&[("pass", 10)]).game())),
        ("the time", |screen| screen.advance(screen.next_frame().unwrap())),
        ("the dice", |screen| screen.game.as_mut().unwrap().thrown = Some([3, 4])),
        ("the chat", |screen| screen.game.as_mut().unwrap().chat.clear()),
        ("a late roll", |screen| screen.game.as_mut().unwrap().is_roll_late = true),
        ("a stall", |screen| screen.game.as_mut().unwrap().stall = "waiting".into()),
        ("an error", |screen| screen.connection_error = Some("no node".into())),
        ("an outcome", |screen| screen.done(1, "your bet", Ok(()))),
        ("a key", |screen| drop(press(screen, "+"))),
    ];
    let mut screen = screen(&Fixture::new().sit());
    let mut canvas = canvas(&screen);
    for (name, change) in changes {
        let before = canvas.terminal.backend().buffer().clone();
        change(&mut screen);
        assert_eq!([(); 2].map(|()| draws(&mut canvas, &screen)), [true, false], "{name}");
        assert_ne!(*canvas.terminal.backend().buffer(), before, "{name}");
    }
    canvas.terminal.backend_mut().resize(90, 30);
    assert_eq!([(); 2].map(|()| draws(&mut canvas, &screen)), [true, false]);
    canvas.clear().unwrap();
    assert_eq!([(); 2].map(|()| draws(&mut canvas, &screen)), [true, false]);
}

#[test]
fn countdown_has_a_frame_for_each_change_of_its_seconds_or_its_bar() {
    let mut game = Fixture::new().sit().bet(&[("pass", 10)]).game();
    // The bar loses a column every 600 ms, and then every 1,500 ms.
    (game.table.rules.window_ms, game.table.rules.shooter_ms) = (12_000, 30_000);
    (game.seat.betting_left_ms, game.seat.house_throws_in_ms) = (Some(2_300), Some(4_300));
    (game.seat.shooter, game.seat.cannot_roll) = (None, None);
    let mut screen = Screen::new(10);
    screen.show(game);
    let mut frames = Vec::new();
    while let Some(due) = screen.next_frame() {
        let shown = drawn(&screen, THEME, SIZE);
        let mut just_before = screen.clone();
        just_before.advance(due - Duration::from_millis(1));
        assert_eq!(just_before, screen);
        screen.advance(due);
        assert_ne!(drawn(&screen, THEME, SIZE), shown, "{due:?}");
        frames.push(due.as_millis());
    }
    assert_eq!(frames, [300, 550, 1_100, 1_300, 1_700, 2_300, 2_800, 3_300, 4_300]);
}

#[test]
fn countdown_behind_the_help_has_no_frames_and_then_catches_up() {
    let mut screen = screen(&Fixture::new().sit().bet(&[("pass", 10)]));
    press(&mut screen, "?");
    assert_eq!(screen.next_frame(), None);
    screen.mode = screen.home();
    screen.advance(Duration::from_secs(7));
    assert_eq!(screen.game.unwrap().age_ms, 7_000);
}
