//! `play`: the full-screen terminal UI, and its line mode.
//!
//! [`model`] holds the state and handles keys, [`draw`] renders it, [`canvas`] decides whether
//! that is needed, [`feed`] talks to the node, and [`terminal`] manages the terminal. This file runs
//! the event loop.

mod canvas;
mod draw;
mod feed;
mod felt;
mod help;
mod model;
mod night;
mod pick;
mod plain;
mod side;
mod terminal;
#[cfg(test)]
mod tests;
mod theme;

use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use bitcraps_api::{CauseCode, ChatRequest, TableSummary};
use bitcraps_protocol::night::REMATCH;
use bitcraps_protocol::node::{HaltCause, RESTORED_GAME};
use crossterm::event::{Event, EventStream, KeyEventKind};
use futures_util::StreamExt as _;
use tokio::time::sleep_until;

use self::feed::{Action, Feed, Payload, Submitter, Update};
use self::model::night::Night;
use self::model::{Game, Mode, PendingRequest, Request, Screen};
use self::terminal::Tty;
use self::theme::Theme;
use super::args;
use super::exit::{Interrupted, Stopped, refusal};
use super::output::{Output, aside, dice_wait, words};
use super::session::Session;
use super::sys::{Signals, has_unicode};

/// The interval at which a tournament's delays are checked.
const TOURNAMENT_TICK: Duration = Duration::from_millis(250);
const INITIAL_CHIP: u64 = 10;

pub(crate) async fn run(session: Session, arguments: args::Screen) -> anyhow::Result<()> {
    let tables = session.client.tables().await?;
    let table = match (arguments.table, &tables[..]) {
        (Some(table), _) => Some(table),
        (None, [only]) => Some(only.id),
        (None, []) => anyhow::bail!(refusal(CauseCode::NO_SUCH_TABLE, words::tables(&[]))),
        (None, _) => None,
    };
    let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    let has_screen = session.output.is_screen() && io::stdin().is_terminal() && !is_dumb;
    if arguments.plain || !has_screen {
        let output = Output { plain: true, ..session.output };
        return plain::run(&Session { output, ..session }, table, &tables).await;
    }
    if let Some(table) = table {
        // Report an unknown table before switching to the alternate screen.
        session.client.table(table).await?;
    }
    let is_coloured = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let theme = Theme { has_colour: is_coloured, has_unicode: has_unicode() && !arguments.ascii };
    let seat = App::start(session, table, tables, theme)?.run().await?;
    if let Some(seat) = seat {
        aside(&seat);
    }
    Ok(())
}

struct App {
    session: Session,
    screen: Screen,
    tty: Tty,
    feed: Feed,
    night: night::feed::Feed,
    submitter: Submitter,
    /// The table being followed.
    table: Option<u32>,
    read_at: Instant,
    /// The round whose roll is due, and since when.
    due: Option<(u64, Instant)>,
}

impl App {
    fn start(
        session: Session,
        table: Option<u32>,
        tables: Vec<TableSummary>,
        theme: Theme,
    ) -> io::Result<Self> {
        let mut screen = Screen::new(INITIAL_CHIP);
        screen.list(tables);
        Ok(Self {
            screen,
            feed: Feed::start(session.client.clone(), table),
            night: night::feed::Feed::start(session.client.clone(), table),
            submitter: Submitter::new(session.client.clone()),
            tty: Tty::take(theme)?,
            table,
            read_at: Instant::now(),
            due: None,
            session,
        })
    }

    /// Runs until the player quits, and returns a reminder if they are still seated.
    async fn run(mut self) -> anyhow::Result<Option<String>> {
        let mut keys = EventStream::new();
        let mut signals = Signals::with_hangup()?;
        loop {
            self.screen.advance(self.read_at.elapsed());
            self.explain_late_roll();
            if let Some(step) = self.screen.autoplay(Instant::now()) {
                feed::submit_quietly(&self.session.client, step);
            }
            self.screen.observe_stake(Instant::now());
            self.tty.draw(&self.screen)?;
            let deadline = self.deadline();
            let request = tokio::select! {
                event = keys.next() => match event {
                    Some(Ok(Event::Key(key))) if key.kind != KeyEventKind::Release => {
                        if matches!(self.screen.mode, Mode::Table | Mode::Pick { .. }) {
                            self.screen.night.autoplay.on_input(Instant::now());
                        }
                        self.screen.press(key)
                    }
                    Some(Ok(Event::Paste(text))) => {
                        self.screen.paste(&text);
                        None
                    }
                    Some(Ok(_)) => None,
                    // The terminal is gone.
                    Some(Err(_)) | None => Some(Request::Quit),
                },
                Some(update) = self.feed.next() => {
                    self.apply(update)?;
                    self.screen.come_to_night()
                }
                Some(update) = self.night.next() => {
                    match update.rematch {
                        Some(game) => self.screen.show_rematch(game),
                        None => {
                            self.screen.night.outcome = update.outcome;
                            self.screen.show_night(update.game, &update.own);
                        }
                    }
                    self.screen.come_to_night()
                }
                Some(done) = self.submitter.next() => {
                    self.screen.progress(done.id, &done.label, done.progress);
                    None
                }
                () = sleep_until(deadline.unwrap_or(self.read_at).into()), if deadline.is_some() => {
                    None
                }
                () = signals.recv() => return Err(Interrupted.into()),
            };
            if let Some(request) = request
                && self.execute(request)?
            {
                return Ok(self.screen.seat_reminder());
            }
        }
    }

    /// Returns the next moment at which time alone changes something.
    fn deadline(&self) -> Option<Instant> {
        let frame = self.screen.next_frame().map(|age| self.read_at + age);
        let tick = self.screen.is_in_tournament().then(|| Instant::now() + TOURNAMENT_TICK);
        frame.into_iter().chain(tick).min()
    }

    fn apply(&mut self, update: Update) -> Result<(), Stopped> {
        match update {
            Update::Table(game) => {
                self.read_at = Instant::now();
                self.screen.show(*game);
            }
            Update::Tables(tables) => self.screen.list(tables),
            Update::Closed => {
                self.visit(None);
                self.screen.show_final_standings();
                self.screen.show_error("this table has closed; any bets were decided or returned");
            }
            Update::HostStopped(has_stopped) => self.screen.show_host_stop(has_stopped),
            Update::Error(why) => self.screen.connection_error = Some(why),
            // The message does not fit the status line, and its advice needs the shell.
            Update::Restored => {
                let cause = HaltCause::GameRestored.into();
                return Err(Stopped::halted(RESTORED_GAME.into()).because(Some(cause)));
            }
        }
        Ok(())
    }

    /// Says that a roll is late, on a light node, which cannot know the cause. Its feed has an
    /// update every second.
    fn explain_late_roll(&mut self) {
        let Some(Game { seat, has_hidden_waits, is_roll_late, .. }) = &mut self.screen.game else {
            return;
        };
        let is_thrown = self.screen.pending.iter().any(PendingRequest::is_roll)
            && seat.betting_left_ms.is_none_or(|ms| ms == 0);
        let is_held = seat.rolling || seat.hosting.as_ref().is_some_and(|it| it.paused);
        let is_due = !is_held && (is_thrown || seat.house_throws_in_ms == Some(0));
        let known = self.due.filter(|(round, _)| *round == seat.round);
        self.due = is_due.then(|| known.unwrap_or_else(|| (seat.round, Instant::now())));
        let is_late = self.due.is_some_and(|(_, since)| since.elapsed() >= dice_wait::LATE_AFTER);
        *is_roll_late = is_late && *has_hidden_waits;
    }

    /// Executes a request, and returns whether to quit.
    fn execute(&mut self, request: Request) -> io::Result<bool> {
        match request {
            Request::Act { id, label, operations } => {
                self.submitter.act(Action { id, label, payload: Payload::Play(operations) });
            }
            Request::Skip { id, label, shooter } => {
                let Some(table) = self.table else { return Ok(false) };
                self.submitter.act(Action { id, label, payload: Payload::Skip { table, shooter } });
            }
            Request::Night { id, label, request } => {
                self.submitter.act(Action { id, label, payload: Payload::Night(request) });
            }
            Request::Say { id, text } => {
                let Some(table) = self.table else { return Ok(false) };
                let payload = Payload::Say(ChatRequest::at(table, text));
                self.submitter.act(Action { id, label: "your message".into(), payload });
            }
            Request::Rematch { id, host } => {
                let message = ChatRequest { table: None, peer: Some(host), text: REMATCH.into() };
                let label = "your request for a rematch".into();
                self.submitter.act(Action { id, label, payload: Payload::Say(message) });
            }
            Request::Visit(table) => {
                self.night = night::feed::Feed::start(self.session.client.clone(), table);
                self.screen.night = Night::default();
                self.screen.show_info("");
                self.visit(table);
            }
            Request::Redraw => self.tty.redraw()?,
            Request::Suspend if cfg!(windows) => {
                self.screen.show_error("Windows cannot suspend a program; press q to quit");
            }
            Request::Suspend => self.tty.suspend()?,
            Request::Quit => return Ok(true),
        }
        Ok(false)
    }

    fn visit(&mut self, table: Option<u32>) {
        self.table = table;
        self.screen.leave();
        self.feed = Feed::start(self.session.client.clone(), table);
    }
}
