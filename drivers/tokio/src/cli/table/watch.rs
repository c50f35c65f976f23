//! `table watch`: redraws a terminal with a countdown, or writes one line per event to a pipe.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use bitcraps_host::api::{EventView, LineView, PlayerView, StatusView, TableView};
use serde_json::json;
use tokio::time::{MissedTickBehavior, interval};

use crate::cli::events::non_table_event;
use crate::cli::exit::Stopped;
use crate::cli::output::{plain, seat};
use crate::cli::session::Session;

const CHAT_LINES: usize = 4;
const TICK: Duration = Duration::from_millis(250);

struct Watch<'s> {
    session: &'s Session,
    id: u32,
    table: TableView,
    seat: PlayerView,
    /// When `table` was fetched.
    at: Instant,
    waiting_for: String,
    /// A light node does not know how many transactions a block has.
    is_light: bool,
    chat: VecDeque<String>,
    /// The last output, to skip identical updates.
    shown: String,
}

/// Shows the table, then every roll and change, until the node stops.
pub(crate) async fn run(session: &Session, table: u32) -> anyhow::Result<()> {
    let mut events = session.client.events().await?;
    let mut watch = Watch::start(session, table).await?;
    let mut tick = interval(TICK);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let event = tokio::select! {
            event = events.next() => event?,
            _ = tick.tick(), if session.output.is_screen() => {
                watch.draw()?;
                continue;
            }
        };
        let Some(event) = event else {
            return Err(Stopped::halted("it was shut down".into()).into());
        };
        watch.handle(event).await?;
    }
}

impl<'s> Watch<'s> {
    async fn start(session: &'s Session, id: u32) -> anyhow::Result<Self> {
        let client = &session.client;
        let (table, seat) = (client.table(id).await?, client.seat(id, None).await?);
        let StatusView { waiting_for, light: is_light, .. } = client.status().await?;
        let mut watch = Self {
            session,
            id,
            table,
            seat,
            at: Instant::now(),
            waiting_for,
            is_light,
            chat: VecDeque::new(),
            shown: String::new(),
        };
        if session.output.is_screen() {
            let lines =
                client.lines_of(Some(id), None).await.map_or_else(|_| vec![], |it| it.lines);
            lines.iter().for_each(|line| watch.push_chat(line));
            watch.draw()?;
        } else if session.output.json {
            watch.print_json()?;
        } else {
            session.output.words(&seat::screen(&watch.table, &watch.seat, "", 0))?;
        }
        Ok(watch)
    }

    async fn handle(&mut self, event: EventView) -> anyhow::Result<()> {
        let output = self.session.output;
        match event {
            EventView::Rolled { table, .. } if table == self.id && output.json => {
                output.answer(&event, String::new)?;
            }
            EventView::Settled { table, .. } if table != self.id => {}
            EventView::Settled { .. }
            | EventView::Finalized { transactions: 1.., .. }
            | EventView::Missed { .. } => self.refresh().await?,
            EventView::Finalized { transactions: 0, .. } if self.is_light => self.refresh().await?,
            EventView::Said { table: Some(table), ref from, at_ms, ref text, .. }
                if table == self.id =>
            {
                let line = LineView { from: from.clone(), at_ms, text: text.clone() };
                // The author may have changed their name since the table last changed.
                if let Ok(seat) = self.session.client.seat(self.id, None).await {
                    self.seat.labels = seat.labels;
                }
                self.push_chat(&line);
                match output.is_screen() {
                    true => self.draw()?,
                    false => {
                        output.answer(&event, || self.chat.back().cloned().unwrap_or_default())?
                    }
                }
            }
            EventView::Halted { reason } => return Err(Stopped::halted(reason).into()),
            EventView::Rolled { .. }
            | EventView::Finalized { transactions: 0, .. }
            | non_table_event!()
            | EventView::Said { .. } => {}
        }
        Ok(())
    }

    /// Fetches the table and shows what has changed.
    async fn refresh(&mut self) -> anyhow::Result<()> {
        let Session { client, output } = self.session;
        let table = client.table(self.id).await?;
        if table == self.table {
            return Ok(());
        }
        let before = std::mem::replace(&mut self.table, table);
        self.seat = client.seat(self.id, None).await?;
        self.at = Instant::now();
        if output.is_screen() {
            self.waiting_for = client.status().await?.waiting_for;
            return self.draw();
        }
        if output.json {
            return self.print_json();
        }
        if self.table.round > before.round
            && let Some(last) = &self.seat.last_roll
        {
            output.words(&format!("roll {}: {}", last.round, seat::rolled(last)))?;
            if output.plain {
                output.words(&seat::standing(&self.seat))?;
            }
        }
        let seats = seat::seats(&before, &self.seat);
        for (player, seat) in seat::seats(&self.table, &self.seat) {
            // In line mode, the player's own commands have already printed their results.
            let is_known = output.plain && player == self.seat.player;
            if !is_known && !seats.contains(&(player, seat.clone())) {
                output.words(&seat)?;
            }
        }
        Ok(())
    }

    fn push_chat(&mut self, line: &LineView) {
        let from = seat::who(&self.seat, &line.from);
        if self.chat.len() == CHAT_LINES {
            self.chat.pop_front();
        }
        self.chat.push_back(format!("{from}: {}", plain(&line.text)));
    }

    /// Redraws the screen if its content has changed.
    fn draw(&mut self) -> anyhow::Result<()> {
        let since = u64::try_from(self.at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let mut seat = self.seat.clone();
        for left in [&mut seat.betting_left_ms, &mut seat.house_throws_in_ms] {
            *left = left.map(|left| left.saturating_sub(since));
        }
        let mut text = seat::screen(&self.table, &seat, &self.waiting_for, self.chat.len());
        for (index, line) in self.chat.iter().enumerate() {
            let label = if index == 0 { "chat" } else { "" };
            text.push('\n');
            text += &seat::paragraph(label, line, 1).concat();
        }
        if text != self.shown {
            self.session.output.redraw(&text)?;
            self.shown = text;
        }
        Ok(())
    }

    fn print_json(&mut self) -> anyhow::Result<()> {
        let text = json!(self.table).to_string();
        if text != self.shown {
            self.session.output.answer(&self.table, String::new)?;
            self.shown = text;
        }
        Ok(())
    }
}
