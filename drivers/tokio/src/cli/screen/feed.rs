//! Talks to the node: reads the table whenever something happened there, and sends what the player does.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use bitcraps_host::api::{ChatRequest, Code, EventView, OperationRequest, TableSummary};
use bitcraps_tokio::client::{Client, ClientError, Events};
use tokio::sync::mpsc::{
    Receiver, Sender, UnboundedReceiver, UnboundedSender, channel, unbounded_channel,
};
use tokio::task::JoinHandle;
use tokio::time::{sleep, sleep_until, timeout};

use super::model::Game;
use crate::cli::events::non_table_event;
use crate::cli::output::absence;
use crate::cli::session::end_of;

/// The pause between two readings: blocks may come faster than people look.
const PAUSE: Duration = Duration::from_millis(150);
/// How often the table is read if nothing happens there.
const REFRESH: Duration = Duration::from_secs(1);
/// How often the list of tables is read, and how long a node that does not answer is left alone.
const AGAIN: Duration = Duration::from_secs(1);
/// After what time without a block it matters what the network waits for.
const STUCK: Duration = Duration::from_secs(5);

/// What the node says.
#[derive(Debug)]
pub(super) enum News {
    Table(Box<Game>),
    Tables(Vec<TableSummary>),
    /// The table is not open any more.
    Closed,
    /// The node does not answer. It is asked again.
    Trouble(String),
}

/// Reads one table, or the list of all, until it is dropped.
pub(super) struct Feed {
    task: JoinHandle<()>,
    news: Receiver<News>,
}

impl Feed {
    pub(super) fn start(client: Client, table: Option<u32>) -> Self {
        let (sender, news) = channel(1);
        let task = tokio::spawn(async move {
            loop {
                let ended = match table {
                    Some(table) => follow(&client, table, &sender).await,
                    None => list(&client, &sender).await,
                };
                let Err(error) = ended;
                let news = match error {
                    ClientError::Refused(failure) if failure.code == Code::NotFound => News::Closed,
                    ClientError::Unreachable { .. } => News::Trouble(
                        "the node does not answer; it is asked again and again".into(),
                    ),
                    error => News::Trouble(error.to_string()),
                };
                if sender.send(news).await.is_err() {
                    return;
                }
                sleep(AGAIN).await;
            }
        });
        Self { task, news }
    }

    /// What the node says next. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<News> {
        self.news.recv().await
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn list(client: &Client, news: &Sender<News>) -> Result<Infallible, ClientError> {
    loop {
        let tables = client.tables().await?;
        // Nobody reads it any more only while this task is being stopped.
        let _ = news.send(News::Tables(tables)).await;
        sleep(AGAIN).await;
    }
}

/// The dice of a roll that may not be paid yet.
type Thrown = Option<(u64, [u8; 2])>;

async fn follow(
    client: &Client,
    table: u32,
    news: &Sender<News>,
) -> Result<Infallible, ClientError> {
    let mut events = client.events().await?;
    let mut thrown: Thrown = None;
    let (mut height, mut since) = (None, Instant::now());
    loop {
        let mut game = read(client, table).await?;
        game.thrown = thrown.filter(|(round, _)| *round == game.seat.round).map(|(_, dice)| dice);
        if height.replace(game.condition.status.height) != Some(game.condition.status.height) {
            since = Instant::now();
        }
        if since.elapsed() > STUCK {
            game.stuck = absence::waiting_for(&game.condition);
        }
        let _ = news.send(News::Table(Box::new(game))).await;
        let quiet = tokio::time::Instant::now() + PAUSE;
        let happened = async {
            while !is_news(table, next(&mut events).await?, &mut thrown) {}
            Ok::<(), ClientError>(())
        };
        if let Ok(happened) = timeout(REFRESH, happened).await {
            happened?;
        }
        // What else happens until then is in the next reading.
        loop {
            tokio::select! {
                event = next(&mut events) => drop(is_news(table, event?, &mut thrown)),
                () = sleep_until(quiet) => break,
            }
        }
    }
}

async fn next(events: &mut Events) -> Result<EventView, ClientError> {
    let stopped = || ClientError::Broken("the node was shut down".into());
    events.next().await?.ok_or_else(stopped)
}

/// Whether the table may look different after an event.
fn is_news(at: u32, event: EventView, thrown: &mut Thrown) -> bool {
    match event {
        EventView::Rolled { table, round, dice, .. } if table == at => {
            *thrown = Some((round, dice));
            true
        }
        EventView::Settled { table, .. } => table == at,
        EventView::Said { table, .. } => table == Some(at),
        // A light node does not know how many there are; what it misses here is read in a moment.
        EventView::Finalized { transactions, .. } => transactions > 0,
        EventView::Missed { .. } | EventView::Halted { .. } => true,
        EventView::Rolled { .. } | non_table_event!() => false,
    }
}

async fn read(client: &Client, table: u32) -> Result<Game, ClientError> {
    let (view, seat, condition) =
        tokio::try_join!(client.table(table), client.seat(table, None), client.condition())?;
    // The table works without its chat.
    let chat = client.lines_of(Some(table), None).await.map_or_else(|_| vec![], |it| it.lines);
    Ok(Game { table: view, seat, condition, chat, thrown: None, stuck: String::new(), age_ms: 0 })
}

/// What became of a request.
#[derive(Debug)]
pub(super) struct Done {
    pub(super) id: u64,
    pub(super) what: String,
    pub(super) outcome: Result<(), String>,
}

/// Sends what the player does, in its order, and says what becomes of it.
pub(super) struct Hands {
    actions: UnboundedSender<Action>,
    done: UnboundedReceiver<Done>,
}

/// Something that the player does.
pub(super) struct Action {
    pub(super) id: u64,
    pub(super) what: String,
    pub(super) deed: Deed,
}

pub(super) enum Deed {
    /// Operations, of which each needs the one before it.
    Play(Vec<OperationRequest>),
    Say(ChatRequest),
}

impl Hands {
    pub(super) fn new(client: Client) -> Self {
        let (actions, mut waiting) = unbounded_channel::<Action>();
        let (sender, done) = unbounded_channel();
        tokio::spawn(async move {
            while let Some(Action { id, what, deed }) = waiting.recv().await {
                let begun = match deed {
                    Deed::Play(operations) => begin(&client, operations).await,
                    Deed::Say(line) => client.chat(&line).await.map(|_| None),
                };
                let (client, sender) = (client.clone(), sender.clone());
                // The next one need not wait until this one is final.
                tokio::spawn(async move {
                    let outcome = match begun {
                        Ok(Some(id)) => end_of(&client, &id).await.map(drop),
                        Ok(None) => Ok(()),
                        Err(error) => Err(error),
                    };
                    let outcome = outcome.map_err(|error| error.to_string());
                    let _ = sender.send(Done { id, what, outcome });
                });
            }
        });
        Self { actions, done }
    }

    pub(super) fn act(&self, action: Action) {
        // The other end lives as long as this one.
        let _ = self.actions.send(action);
    }

    /// What became of the next request that is done. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Done> {
        self.done.recv().await
    }
}

/// Submits operations; each but the last must be final before the next one. Returns the last one, if it
/// may not be final yet.
async fn begin(
    client: &Client,
    operations: Vec<OperationRequest>,
) -> Result<Option<String>, ClientError> {
    let mut last: Option<String> = None;
    for operation in operations {
        if let Some(id) = last.take() {
            end_of(client, &id).await?;
        }
        if let OperationRequest::Sit { table } = operation {
            // What the screen showed when the key was pressed may have been older than the seat.
            if !client.seat(table, None).await?.seated {
                let id = client.submit(operation, false).await?.id;
                end_of(client, &id).await?;
            }
            continue;
        }
        last = Some(client.submit(operation, false).await?.id);
    }
    Ok(last)
}
