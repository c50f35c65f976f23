//! `play`: the whole table on one screen, or line by line.
//!
//! [`model`] is the state and what keys do to it, [`draw`] turns it into a picture, [`feed`] talks to the
//! node, and [`terminal`] to the terminal. This file lets them take turns.

mod draw;
mod feed;
mod felt;
mod help;
mod theme;
mod model;
mod pick;
mod plain;
mod side;
mod terminal;
#[cfg(test)]
mod tests;

use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use bitcraps_host::api::{ChatRequest, TableSummary};
use crossterm::event::{Event, EventStream, KeyEventKind};
use futures_util::StreamExt as _;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::{MissedTickBehavior, interval};

use self::feed::{Action, Deed, Feed, Hands, News};
use self::theme::Look;
use self::model::{Request, Screen};
use self::terminal::Tty;
use super::args;
use super::exit::Interrupted;
use super::output::{Output, aside, has_unicode, words};
use super::session::Session;

/// How often the time that is left is drawn.
const TICK: Duration = Duration::from_millis(250);
/// The chip that a player begins with.
const CHIP: u64 = 10;

/// `bitcraps play …`
pub(crate) async fn run(session: Session, arguments: args::Screen) -> anyhow::Result<()> {
    let tables = session.client.tables().await?;
    let table = match (arguments.table, &tables[..]) {
        (Some(table), _) => Some(table),
        (None, [only]) => Some(only.id),
        (None, []) => anyhow::bail!(words::tables(&[])),
        (None, _) => None,
    };
    let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    let has_screen = session.output.is_screen() && io::stdin().is_terminal() && !is_dumb;
    if arguments.plain || !has_screen {
        let output = Output { plain: true, ..session.output };
        return plain::run(&Session { output, ..session }, table, &tables).await;
    }
    if let Some(table) = table {
        // What is wrong with the table is said before the screen changes.
        session.client.table(table).await?;
    }
    let is_coloured = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
    let look = Look { has_colour: is_coloured, has_unicode: has_unicode() && !arguments.ascii };
    let seat = Play::begin(session, table, tables, look)?.run().await?;
    if let Some(seat) = seat {
        aside(&seat);
    }
    Ok(())
}

/// The parts that take turns.
struct Play {
    session: Session,
    screen: Screen,
    tty: Tty,
    feed: Feed,
    hands: Hands,
    /// The table that is followed.
    table: Option<u32>,
    read_at: Instant,
}

/// Signals that end the program.
struct Ends([Signal; 3]);

impl Ends {
    fn new() -> io::Result<Self> {
        let kinds = [SignalKind::terminate(), SignalKind::hangup(), SignalKind::interrupt()];
        let [one, two, three] = kinds.map(signal);
        Ok(Self([one?, two?, three?]))
    }

    async fn next(&mut self) {
        let [one, two, three] = &mut self.0;
        tokio::select! {
            _ = one.recv() => {}
            _ = two.recv() => {}
            _ = three.recv() => {}
        }
    }
}

impl Play {
    fn begin(
        session: Session,
        table: Option<u32>,
        tables: Vec<TableSummary>,
        look: Look,
    ) -> io::Result<Self> {
        let mut screen = Screen::new(CHIP);
        screen.list(tables);
        Ok(Self {
            screen,
            feed: Feed::start(session.client.clone(), table),
            hands: Hands::new(session.client.clone()),
            tty: Tty::take(look)?,
            table,
            read_at: Instant::now(),
            session,
        })
    }

    /// Plays until the player quits; returns what to say about the seat that is left behind.
    async fn run(mut self) -> anyhow::Result<Option<String>> {
        let mut keys = EventStream::new();
        let mut ends = Ends::new()?;
        let mut tick = interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            if let Some(game) = &mut self.screen.game {
                let age = self.read_at.elapsed().as_millis();
                game.age_ms = u64::try_from(age).unwrap_or(u64::MAX);
            }
            self.tty.draw(&self.screen)?;
            let request = tokio::select! {
                event = keys.next() => match event {
                    Some(Ok(Event::Key(key))) if key.kind != KeyEventKind::Release => {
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
                Some(news) = self.feed.next() => {
                    self.hear(news);
                    None
                }
                Some(done) = self.hands.next() => {
                    self.screen.done(done.id, &done.what, done.outcome);
                    None
                }
                _ = tick.tick() => None,
                () = ends.next() => return Err(Interrupted.into()),
            };
            if let Some(request) = request
                && self.carry_out(request)?
            {
                return Ok(self.screen.left_behind());
            }
        }
    }

    fn hear(&mut self, news: News) {
        match news {
            News::Table(game) => {
                self.read_at = Instant::now();
                self.screen.show(*game);
            }
            News::Tables(tables) => self.screen.list(tables),
            News::Closed => {
                self.visit(None);
                self.screen.complain("this table has closed");
            }
            News::Trouble(why) => self.screen.trouble = Some(why),
        }
    }

    /// Does what the player wants; returns whether that is to quit.
    fn carry_out(&mut self, request: Request) -> io::Result<bool> {
        match request {
            Request::Act { id, what, operations } => {
                self.hands.act(Action { id, what, deed: Deed::Play(operations) });
            }
            Request::Say { id, text } => {
                let Some(table) = self.table else { return Ok(false) };
                let deed = Deed::Say(ChatRequest::at(table, text));
                self.hands.act(Action { id, what: "your message".into(), deed });
            }
            Request::Visit(table) => self.visit(table),
            Request::Redraw => self.tty.redraw()?,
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
