//! `chat`: messages at a table or with a peer.

use bitcraps_api::{CauseCode, ChatRequest, EventView, LineView, parse_peer};
use bitcraps_host::api::table_named;
use bitcraps_tokio::api_client::{Client, Events};
use tokio::signal::ctrl_c;

use crate::cli::args::Chat;
use crate::cli::exit::{Stopped, refusal};
use crate::cli::output::labels::Labels;
use crate::cli::output::{Output, aside, chat, plain};
use crate::cli::which_table::or_default;

/// A conversation: at a table or with one peer.
enum Room {
    Table(u32),
    Peer(String),
}

/// Sends a message, shows recent ones, or follows new ones.
pub(crate) async fn run(client: &Client, chat: Chat, output: Output) -> anyhow::Result<()> {
    let Chat { room, text, follow, no_wait } = chat;
    let room = match room {
        Some(name) => Room::find(client, name).await?,
        None => Room::Table(or_default(client, None).await?),
    };
    let own = client.status().await?.peer;
    // Subscribe before sending, so that no event is missed.
    let mut events = client.events().await?;
    if text.is_empty() || follow {
        let lines = client.chat_lines(room.table(), room.peer()).await?.lines;
        show(client, &room, &lines, &own, output).await?;
    }
    if !text.is_empty() {
        let (table, peer) = (room.table(), room.peer().map(Into::into));
        let request = ChatRequest { table, peer, text: text.join(" ") };
        let sent = client.chat(&request).await?;
        if room.peer().is_some() && !no_wait && !follow {
            return delivered(&mut events, &sent.id, output).await;
        }
    }
    if !follow {
        return Ok(());
    }
    tokio::select! {
        followed = self::follow(client, &room, &own, &mut events, output) => followed,
        interrupted = ctrl_c() => Ok(interrupted?),
    }
}

impl Room {
    async fn find(client: &Client, name: String) -> anyhow::Result<Self> {
        Ok(match name.parse() {
            Ok(table) => Self::Table(table),
            Err(_) if parse_peer(&name).is_ok() => Self::Peer(name),
            Err(_) => match table_named(&client.tables().await.unwrap_or_default(), &name) {
                Ok(table) => Self::Table(table),
                // Resolved once, so that the conversation stays with one account.
                Err(_) => Self::Peer(client.account(&name).await?.peer),
            },
        })
    }

    const fn table(&self) -> Option<u32> {
        match self {
            Self::Table(table) => Some(*table),
            Self::Peer(_) => None,
        }
    }

    fn peer(&self) -> Option<&str> {
        match self {
            Self::Table(_) => None,
            Self::Peer(peer) => Some(peer),
        }
    }
}

async fn show(
    client: &Client,
    room: &Room,
    lines: &[LineView],
    own: &str,
    output: Output,
) -> anyhow::Result<()> {
    let labels = Labels::fetch(client, lines.iter().map(|it| &it.from)).await;
    // A program gets every message as it was sent.
    let host = match room.table().filter(|_| output.is_screen()) {
        Some(table) => client.table(table).await.ok().map(|table| table.owner),
        None => None,
    };
    lines.iter().try_for_each(|line| {
        let from = if line.from == own { "you" } else { labels.of(&line.from) };
        let shown = match &host {
            Some(host) => chat::shown(line, from, host),
            None => Some((from.to_owned(), plain(&line.text))),
        };
        shown.map_or(Ok(()), |(from, text)| output.answer(line, || format!("{from}: {text}")))
    })
}

/// Waits until a message to a peer is delivered or times out.
async fn delivered(events: &mut Events, of: &str, output: Output) -> anyhow::Result<()> {
    while let Some(event) = events.next().await? {
        if let EventView::Delivered { id, .. } = &event
            && id == of
        {
            return output.answer(&event, || "delivered".into());
        }
        if let EventView::Undelivered { id, .. } = &event
            && id == of
        {
            return Err(
                refusal(CauseCode::UNDELIVERED, "not delivered: the peer did not respond").into()
            );
        }
        if let EventView::Halted { reason } = event {
            return Err(Stopped::halted(reason).because(events.last_cause().cloned()).into());
        }
    }
    Err(Stopped::halted("it was shut down".into()).into())
}

async fn follow(
    client: &Client,
    room: &Room,
    own: &str,
    events: &mut Events,
    output: Output,
) -> anyhow::Result<()> {
    let account = match room.peer() {
        Some(id) => Some(client.account(id).await?.peer),
        None => None,
    };
    while let Some(event) = events.next().await? {
        if let EventView::Said { table, peer, from, at_ms, text } = event {
            if table == room.table() && peer == account {
                show(client, room, &[LineView { from, at_ms, text }], own, output).await?;
            }
        } else if let EventView::Undelivered { to, .. } = event {
            if Some(to) == account {
                aside("your last message was not delivered");
            }
        } else if let EventView::Halted { reason } = event {
            return Err(Stopped::halted(reason).because(events.last_cause().cloned()).into());
        }
    }
    Err(Stopped::halted("it was shut down".into()).into())
}
