//! `table watch`: redraws a terminal with a countdown, or writes one line per event to a pipe.

use std::collections::VecDeque;
use std::io::{self, IsTerminal as _};
use std::time::Duration;

use bitcraps_api::{CauseCode, Code, EventView, LineView, PlayerView, RequestError, TableView};
use bitcraps_tokio::api_client::{Client, ClientError};
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use crate::cli::events::{BUSY_INTERVAL, QUIET_INTERVAL, is_link_change, non_table_event};
use crate::cli::exit::Stopped;
use crate::cli::game::tournament::after_readmission;
use crate::cli::output::{chat, grouped, hosting, names, plain, seat, words};
use crate::cli::session::Session;
use crate::cli::which_table::{find, unless_closed};

const CHAT_LINES: usize = 4;

struct Watch<'s> {
    session: &'s Session,
    id: u32,
    view: TableView,
    seat: PlayerView,
    /// When `view` was fetched.
    at: Instant,
    /// The age of `view` at the last draw.
    drawn_age_ms: u64,
    waiting_for: String,
    /// When to ask for `waiting_for` again.
    check_at: Instant,
    chat: VecDeque<String>,
    /// The last output, to skip identical updates.
    shown: String,
    /// The latest changes that concern the player, for the screen.
    news: String,
    /// The latest roll, which may be the one that closes the table.
    thrown: Option<(u64, [u8; 2])>,
}

/// Shows the table, then every roll and change, until the table closes or the node stops.
pub(crate) async fn run(session: &Session, table: u32) -> anyhow::Result<()> {
    let mut events = session.client.events().await?;
    let mut watch = Watch::start(session, table).await?;
    loop {
        let event = tokio::select! {
            event = events.next() => event?,
            () = sleep_until(watch.deadline()), if session.output.is_screen() => {
                // A wait or an outage can begin and end without a change of the table.
                if Instant::now() >= watch.check_at {
                    let notice = notice(&session.client).await;
                    watch.set_notice(notice.unwrap_or_else(|_| watch.waiting_for.clone()));
                }
                watch.draw()?;
                continue;
            }
        };
        let Some(event) = event else {
            return Err(Stopped::halted("it was shut down".into()).into());
        };
        if let EventView::Halted { reason } = event {
            return Err(Stopped::halted(reason).because(events.last_cause().cloned()).into());
        }
        if is_link_change(&event) {
            watch.check_at = Instant::now();
        }
        watch.handle(event).await?;
    }
}

/// Says what the node waits for, or that the table is out of date.
async fn notice(client: &Client) -> Result<String, ClientError> {
    let condition = client.condition().await?;
    Ok(match condition.stale {
        Some(stale) => format!("{} {}", words::STALE, seat::capital(&stale)),
        None => condition.status.waiting_for,
    })
}

impl<'s> Watch<'s> {
    async fn start(session: &'s Session, id: u32) -> anyhow::Result<Self> {
        let client = &session.client;
        let (view, seat) = (client.table(id).await?, client.seat(id, None).await?);
        let seat = after_readmission(client, &view.owner, None, seat).await?;
        let mut watch = Self {
            session,
            id,
            view,
            seat,
            at: Instant::now(),
            drawn_age_ms: 0,
            waiting_for: String::new(),
            check_at: Instant::now(),
            chat: VecDeque::new(),
            shown: String::new(),
            news: String::new(),
            thrown: None,
        };
        watch.set_notice(notice(client).await?);
        if session.output.is_screen() {
            let lines =
                client.chat_lines(Some(id), None).await.map_or_else(|_| vec![], |it| it.lines);
            lines.iter().for_each(|line| watch.push_chat(line));
            watch.draw()?;
        } else if session.output.json {
            watch.print_json()?;
        } else {
            session.output.words(&seat::screen(&watch.view, &watch.seat, "", 0))?;
        }
        Ok(watch)
    }

    fn set_notice(&mut self, notice: String) {
        let interval = if notice.is_empty() { QUIET_INTERVAL } else { BUSY_INTERVAL };
        (self.waiting_for, self.check_at) = (notice, Instant::now() + interval);
    }

    /// Returns the time of the next check, or of the countdown's next second.
    fn deadline(&self) -> Instant {
        let Some(left_ms) = seat::countdown_ms(&self.seat, self.drawn_age_ms) else {
            return self.check_at;
        };
        let age_ms = self.drawn_age_ms + seat::next_second_ms(left_ms);
        self.check_at.min(self.at + Duration::from_millis(age_ms))
    }

    async fn handle(&mut self, event: EventView) -> anyhow::Result<()> {
        let output = self.session.output;
        match event {
            EventView::Rolled { table, .. } if table == self.id && output.json => {
                output.answer(&event, String::new)?;
            }
            EventView::Rolled { table, round, dice, .. } if table == self.id => {
                self.thrown = Some((round, dice));
            }
            EventView::Settled { table, .. } if table != self.id => {}
            // A hosted table can also change in a block without transactions.
            EventView::Settled { .. } | EventView::Finalized { .. } | EventView::Missed { .. } => {
                self.refresh().await?;
            }
            EventView::Said { table: Some(table), ref from, at_ms, ref text, .. }
                if table == self.id =>
            {
                let line = LineView { from: from.clone(), at_ms, text: text.clone() };
                // The author may have changed their name since the table last changed.
                if let Ok(seat) = self.session.client.seat(self.id, None).await {
                    self.seat.labels = seat.labels;
                }
                if output.is_screen() {
                    self.push_chat(&line);
                    self.draw()?;
                } else if output.json || !io::stdout().is_terminal() {
                    // A program gets every message as it was sent.
                    output.answer(&event, || {
                        format!("{}: {}", names::who(&self.seat, from), plain(text))
                    })?;
                } else if let Some(text) = self.chat_text(&line) {
                    output.words(&text)?;
                }
            }
            EventView::Halted { .. }
            | EventView::Rolled { .. }
            | non_table_event!()
            | EventView::Said { .. } => {}
        }
        Ok(())
    }

    /// Fetches the table and shows what has changed.
    async fn refresh(&mut self) -> anyhow::Result<()> {
        // A long catch-up must not end the command.
        let (client, output) = (&self.session.client.accepting_stale(), self.session.output);
        let Some(view) = find(client, self.id).await? else { return self.finish().await };
        if view == self.view {
            return Ok(());
        }
        let seat = async {
            let seat = client.seat(self.id, None).await?;
            after_readmission(client, &view.owner, Some(&self.seat), seat).await
        };
        let Some(seat) = unless_closed(seat.await)? else {
            return self.finish().await;
        };
        let before = std::mem::replace(&mut self.view, view);
        let seat_before = std::mem::replace(&mut self.seat, seat);
        let changes = hosting::changes(&seat_before, &self.seat, &seat::sit(&self.seat));
        self.at = Instant::now();
        if output.is_screen() {
            let is_here = |seat: &PlayerView| seat.seated && !seat.away;
            if !changes.is_empty() || is_here(&self.seat) && !is_here(&seat_before) {
                self.news = changes.join(" ");
            }
            self.set_notice(notice(client).await?);
            return self.draw();
        }
        if output.json {
            return self.print_json();
        }
        if self.view.round > before.round
            && let Some(last) = &self.seat.last_roll
        {
            output.words(&format!("roll {}: {}", last.round, seat::rolled(last)))?;
            if output.plain {
                output.words(&seat::standing(&self.seat))?;
            }
        }
        let seats = seat::seats(&before, &seat_before);
        for (player, seat) in seat::seats(&self.view, &self.seat) {
            // In line mode, the player's own commands have already printed their results.
            let is_known = output.plain && player == self.seat.player;
            if !is_known && !seats.contains(&(player, seat.clone())) {
                output.words(&seat)?;
            }
        }
        Ok(changes.iter().try_for_each(|change| output.words(change))?)
    }

    /// Reports that the table has closed.
    async fn finish(&self) -> anyhow::Result<()> {
        let Session { client, output } = self.session;
        if let Some((round, dice)) = self.thrown.filter(|(round, _)| *round >= self.view.round) {
            output.words(&format!("roll {round}: {}", words::dice_text(dice)))?;
        }
        if !output.json && self.seat.on_table > 0 {
            // The table is gone, so only the account still shows the outcome.
            let balance = grouped(client.account(&self.seat.player).await?.balance);
            output.words(&format!("Your bets were decided or returned. Balance {balance}."))?;
        }
        let id = self.id;
        Err(ClientError::from(RequestError::new(
            Code::NotFound,
            CauseCode::NO_SUCH_TABLE.with(id),
            format!("table {id} has closed"),
        ))
        .into())
    }

    fn chat_text(&self, line: &LineView) -> Option<String> {
        let (from, text) =
            chat::shown(line, &names::who(&self.seat, &line.from), &self.view.owner)?;
        Some(format!("{from}: {text}"))
    }

    fn push_chat(&mut self, line: &LineView) {
        let Some(text) = self.chat_text(line) else { return };
        if self.chat.len() == CHAT_LINES {
            self.chat.pop_front();
        }
        self.chat.push_back(text);
    }

    /// Redraws the screen if its content has changed.
    fn draw(&mut self) -> anyhow::Result<()> {
        self.drawn_age_ms = u64::try_from(self.at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let seat = seat::aged(&self.seat, self.drawn_age_ms);
        let news =
            if self.news.is_empty() { vec![] } else { seat::paragraph("note", &self.news, 2) };
        let reserved = self.chat.len() + news.len();
        let mut text = seat::screen(&self.view, &seat, &self.waiting_for, reserved);
        text.extend(news.iter().flat_map(|line| ["\n", line]));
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
        let text = json!(self.view).to_string();
        if text != self.shown {
            self.session.output.answer(&self.view, String::new)?;
            self.shown = text;
        }
        Ok(())
    }
}
