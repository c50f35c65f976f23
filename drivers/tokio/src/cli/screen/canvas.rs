//! Draws the screen only if its state or the terminal's size has changed. Laying it out costs
//! milliseconds, even if no cell changes.

use ratatui::Terminal;
use ratatui::backend::Backend;
use ratatui::layout::Size;

use super::draw::draw;
use super::model::Screen;
use super::theme::Theme;

/// A terminal, and what it shows.
pub(super) struct Canvas<B: Backend> {
    pub(super) terminal: Terminal<B>,
    theme: Theme,
    drawn: Option<(Size, Screen)>,
}

impl<B: Backend> Canvas<B> {
    pub(super) fn new(backend: B, theme: Theme) -> Result<Self, B::Error> {
        Ok(Self { terminal: Terminal::new(backend)?, theme, drawn: None })
    }

    pub(super) fn draw(&mut self, screen: &Screen) -> Result<(), B::Error> {
        let size = self.terminal.size()?;
        if self.drawn.as_ref().is_none_or(|drawn| (drawn.0, &drawn.1) != (size, screen)) {
            self.terminal.draw(|frame| draw(screen, self.theme, frame.buffer_mut()))?;
            self.drawn = Some((size, screen.clone()));
        }
        Ok(())
    }

    /// Makes the next draw repaint everything, not only the changes.
    pub(super) fn clear(&mut self) -> Result<(), B::Error> {
        self.drawn = None;
        self.terminal.clear()
    }
}
