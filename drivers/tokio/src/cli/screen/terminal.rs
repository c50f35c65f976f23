//! Puts the terminal in raw mode and restores it on exit, including on a panic.

use std::io::{self, stdout};
use std::panic;
use std::process;
use std::sync::Once;

use crossterm::event::{DisableBracketedPaste, EnableBracketedPaste};
use crossterm::execute;
use crossterm::terminal::{
    EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode,
};
use ratatui::backend::CrosstermBackend;

use super::canvas::Canvas;
use super::model::Screen;
use super::theme::Theme;
use crate::cli::sys;

const PANICKED: i32 = 101;

/// A guard that owns the terminal and restores it when dropped.
pub(super) struct Tty {
    canvas: Canvas<CrosstermBackend<io::Stdout>>,
}

impl Tty {
    pub(super) fn take(theme: Theme) -> io::Result<Self> {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let report = panic::take_hook();
            panic::set_hook(Box::new(move |panicked| {
                // Restore first so that the panic message is readable, then stop all threads.
                restore();
                report(panicked);
                process::exit(PANICKED);
            }));
        });
        let tty = Self { canvas: Canvas::new(CrosstermBackend::new(stdout()), theme)? };
        enter()?;
        Ok(tty)
    }

    pub(super) fn draw(&mut self, screen: &Screen) -> io::Result<()> {
        self.canvas.draw(screen)
    }

    /// Makes the next draw repaint everything, not only the changes.
    pub(super) fn redraw(&mut self) -> io::Result<()> {
        self.canvas.clear()
    }

    /// Suspends the process, as Ctrl-Z does, until the shell resumes it.
    pub(super) fn suspend(&mut self) -> io::Result<()> {
        restore();
        sys::suspend()?;
        enter()?;
        self.redraw()
    }
}

impl Drop for Tty {
    fn drop(&mut self) {
        restore();
    }
}

fn enter() -> io::Result<()> {
    enable_raw_mode()?;
    execute!(stdout(), EnterAlternateScreen, EnableBracketedPaste, crossterm::cursor::Hide)
}

/// Restores the terminal, ignoring errors: it may already be closed.
fn restore() {
    let _ =
        execute!(stdout(), DisableBracketedPaste, LeaveAlternateScreen, crossterm::cursor::Show);
    let _ = disable_raw_mode();
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::thread::sleep;
    use std::time::{Duration, Instant};

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);

    #[test]
    #[ignore = "the test below runs it in a terminal"]
    fn panics_on_the_screen() {
        let mut tty = Tty::take(Theme { has_colour: true, has_unicode: true }).unwrap();
        tty.draw(&Screen::new(1)).unwrap();
        panic!("on purpose");
    }

    #[test]
    fn panic_restores_the_terminal() {
        if Command::new("tmux").arg("-V").output().is_err() {
            return crate::skip::left_out("`tmux`");
        }
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name).display().to_string();
        let (test, told) = (std::env::current_exe().unwrap(), at("told"));
        let script = format!(
            "{} --ignored --nocapture --exact cli::screen::terminal::tests::panics_on_the_screen 2>{told}
            echo ended with $? >>{told}; stty -a >>{told}
            tmux display-message -p 'alternate #{{alternate_on}}' >>{told}; mv {told} {}",
            test.display(),
            at("done")
        );
        std::fs::write(at("script"), script).unwrap();
        let mut tmux = Command::new("tmux");
        tmux.args(["-S", &at("tmux")]).args("-f /dev/null new-session -d -x 80 -y 24".split(' '));
        assert!(tmux.arg(format!("sh {}", at("script"))).status().unwrap().success());
        let started = Instant::now();
        let told = loop {
            match std::fs::read_to_string(at("done")) {
                Ok(told) => break told,
                Err(_) if started.elapsed() < TIMEOUT => sleep(Duration::from_millis(20)),
                Err(error) => panic!("it did not end: {error}"),
            }
        };
        for expected in ["on purpose", "ended with 101", " icanon", "alternate 0"] {
            assert!(told.contains(expected), "no {expected:?} in:\n{told}");
        }
    }
}
