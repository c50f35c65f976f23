//! The screen's connection to the node: refreshes the table on events and submits actions.

mod stop;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bitcraps_api::{
    ChatRequest, Code, ConditionView, Effect, EventView, OperationRequest, PlayerView, TableSummary,
};
use bitcraps_host::api::NightRequest;
use bitcraps_protocol::node::HaltCause;
use bitcraps_tokio::api_client::{Client, ClientError, Events};
use tokio::sync::Notify;
use tokio::sync::mpsc::{
    Receiver, Sender, UnboundedReceiver, UnboundedSender, channel, unbounded_channel,
};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::model::{Game, Progress};
use crate::cli::events::{self, BUSY_INTERVAL, QUIET_INTERVAL, is_link_change, non_table_event};
use crate::cli::game::tournament::after_readmission;
use crate::cli::game::unseat::skip_shooter;
use crate::cli::outcome::{OnDoubt, send, wait_until_final};
use crate::cli::output::{absence, dice_wait, seat, words};
use crate::cli::suspended::Suspended;

/// The minimum time between refreshes; blocks can arrive faster than anyone can read.
const MIN_REFRESH_INTERVAL: Duration = Duration::from_millis(150);
/// The delay before reconnecting.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The time without a new block after which the network is reported as stalled.
const STALL_THRESHOLD: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(super) enum Update {
    Table(Box<Game>),
    Tables(Vec<TableSummary>),
    Closed,
    /// Whether play has ceased because the host has stopped.
    HostStopped(bool),
    /// The node has halted, because the game was restored from a backup.
    Restored,
    /// A request failed; the feed retries.
    Error(String),
}

/// Follows one table, or the table list, until it is dropped.
pub(super) struct Feed {
    _task: JoinSet<()>,
    update: Receiver<Update>,
}

impl Feed {
    pub(super) fn start(client: Client, table: Option<u32>) -> Self {
        let (sender, update) = channel(1);
        let mut task = JoinSet::new();
        let links = Arc::new(Notify::new());
        if let Some(table) = table {
            task.spawn(stop::watch(client.clone(), table, sender.clone(), links.clone()));
        }
        task.spawn(async move {
            loop {
                let work = async {
                    match table {
                        Some(table) => follow(&client, table, &sender, &links).await,
                        None => list(&client, &sender).await,
                    }
                };
                let Err(error) = tokio::select! {
                    ended = work => ended,
                    found = Suspended::wait(client.data_dir()) => {
                        let _ = sender.send(Update::Error(found.to_string())).await;
                        continue;
                    }
                };
                let update = match error {
                    ClientError::Refused(failure) if failure.code == Code::NotFound => {
                        Update::Closed
                    }
                    ClientError::Refused(failure)
                        if failure.cause == HaltCause::GameRestored.into() =>
                    {
                        Update::Restored
                    }
                    ClientError::Unreachable { .. } => {
                        Update::Error("cannot reach the node; reconnecting…".into())
                    }
                    error => Update::Error(error.to_string()),
                };
                if sender.send(update).await.is_err() {
                    return;
                }
                sleep(RETRY_INTERVAL).await;
            }
        });
        Self { _task: task, update }
    }

    /// Returns the next update. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Update> {
        self.update.recv().await
    }
}

async fn list(client: &Client, update: &Sender<Update>) -> Result<Infallible, ClientError> {
    let mut events = client.events().await?;
    let is_light = client.status().await?.light;
    loop {
        let tables = client.tables().await?;
        // Sending fails only while this task is being aborted.
        let _ = update.send(Update::Tables(tables)).await;
        let earliest = Instant::now() + BUSY_INTERVAL;
        // Without blocks, only a failed read shows an outage.
        let latest = if is_light { earliest } else { Instant::now() + QUIET_INTERVAL };
        events::wait(&mut events, earliest, latest, &mut |event| events::is_block(&event)).await?;
    }
}

/// The round and dice of a roll that may not be settled yet.
type Thrown = Option<(u64, [u8; 2])>;

/// The node's newest block, and since when it has been that.
#[derive(Clone, Copy)]
struct Tip {
    height: u64,
    since: Instant,
}

/// Sends the table whenever it may have changed, and notifies `links` of peers that come or go.
async fn follow(
    client: &Client,
    table: u32,
    update: &Sender<Update>,
    links: &Notify,
) -> Result<Infallible, ClientError> {
    let mut events = client.events().await?;
    // The last known table stays on the screen during an outage, below a notice.
    let client = &client.accepting_stale();
    let mut thrown: Thrown = None;
    let mut last_tip: Option<Tip> = None;
    let mut seat: Option<PlayerView> = None;
    loop {
        let (mut game, condition) = read(client, table).await?;
        game.seat = after_readmission(client, &game.table.owner, seat.as_ref(), game.seat).await?;
        seat = Some(game.seat.clone());
        game.thrown = thrown.filter(|(round, _)| *round == game.seat.round).map(|(_, dice)| dice);
        let (height, is_light) = (condition.status.height, condition.status.light);
        last_tip.take_if(|tip| tip.height != height);
        let tip = *last_tip.get_or_insert_with(|| Tip { height, since: Instant::now() });
        game.stall = stall(client, &condition, tip).await;
        let shown = Shown::of(&game, tip);
        let _ = update.send(Update::Table(Box::new(game))).await;
        let mut matters = |event| {
            if is_link_change(&event) {
                links.notify_one();
                return true;
            }
            needs_refresh(table, is_light, event, &mut thrown)
        };
        shown.wait_until_outdated(client, condition, &mut events, &mut matters).await?;
    }
}

/// The parts of a table's display that can become outdated without an event.
struct Shown {
    tip: Tip,
    stall: String,
    /// The end of the countdown, after which the player has other choices.
    countdown_end: Option<Instant>,
}

impl Shown {
    fn of(game: &Game, tip: Tip) -> Self {
        let left = seat::countdown_ms(&game.seat, 0).map(Duration::from_millis);
        let countdown_end = left.map(|left| Instant::now() + left.max(MIN_REFRESH_INTERVAL));
        Self { tip, stall: game.stall.clone(), countdown_end }
    }

    /// Waits until the table must be read again. Meanwhile it asks only for the node's condition.
    async fn wait_until_outdated(
        &self,
        client: &Client,
        mut condition: ConditionView,
        events: &mut Events,
        matters: &mut (dyn FnMut(EventView) -> bool + Send),
    ) -> Result<(), ClientError> {
        let earliest = Instant::now() + MIN_REFRESH_INTERVAL;
        // A light node learns of a block in time only through a read.
        let is_light = condition.status.light;
        loop {
            let is_busy =
                is_light || !self.stall.is_empty() || !condition.status.waiting_for.is_empty();
            let check_at = Instant::now() + if is_busy { BUSY_INTERVAL } else { QUIET_INTERVAL };
            let countdown_end = self.countdown_end.filter(|end| *end <= check_at);
            let latest = countdown_end.unwrap_or(check_at);
            let has_event = events::wait(events, earliest, latest, matters).await?;
            if has_event || is_light || countdown_end.is_some() {
                return Ok(());
            }
            condition = client.condition().await?;
            if condition.status.height != self.tip.height
                || stall(client, &condition, self.tip).await != self.stall
            {
                return Ok(());
            }
        }
    }
}

/// Describes why the network has stalled or the dice wait; empty otherwise.
async fn stall(client: &Client, condition: &ConditionView, tip: Tip) -> String {
    let wait = match dice_wait::describe(client, condition).await {
        Some(wait) => wait,
        None if tip.since.elapsed() >= STALL_THRESHOLD => {
            absence::waiting_for_whom(client, condition).await
        }
        None => String::new(),
    };
    let Some(stale) = &condition.stale else { return wait };
    format!("{} {}", words::STALE, seat::capital(if wait.is_empty() { stale } else { &wait }))
}

/// Returns whether an event may have changed the table's display.
fn needs_refresh(at: u32, is_light: bool, event: EventView, thrown: &mut Thrown) -> bool {
    match event {
        EventView::Rolled { table, round, dice, .. } if table == at => {
            *thrown = Some((round, dice));
            true
        }
        EventView::Settled { table, .. } => table == at,
        EventView::Said { table, .. } => table == Some(at),
        // Even an empty block can change a table. On a light node, each read would cause the next.
        EventView::Finalized { .. } => !is_light,
        EventView::Missed { .. } | EventView::Halted { .. } => true,
        EventView::Rolled { .. } | non_table_event!() => false,
    }
}

pub(super) async fn read(
    client: &Client,
    table: u32,
) -> Result<(Game, ConditionView), ClientError> {
    let (view, seat, condition) =
        tokio::try_join!(client.table(table), client.seat(table, None), client.condition())?;
    // A chat error must not hide the table.
    let chat = client.chat_lines(Some(table), None).await.map_or_else(|_| vec![], |it| it.lines);
    let game = Game {
        table: view,
        seat,
        trust: condition.trust.clone(),
        has_hidden_waits: condition.status.light && condition.status.validators > 1,
        chat,
        thrown: None,
        stall: String::new(),
        is_roll_late: false,
        age_ms: 0,
    };
    Ok((game, condition))
}

/// Submits an automatic step in the background. Its failure is not reported: the table has usually
/// moved on, and otherwise the step is repeated.
pub(super) fn submit_quietly(client: &Client, operation: OperationRequest) {
    let client = client.clone();
    tokio::spawn(async move { client.submit(operation, false).await.is_ok() });
}

#[derive(Debug)]
pub(super) struct Completion {
    pub(super) id: u64,
    pub(super) label: String,
    pub(super) progress: Progress,
}

/// Submits the player's actions in order and reports their outcomes.
pub(super) struct Submitter {
    actions: UnboundedSender<Action>,
    done: UnboundedReceiver<Completion>,
}

pub(super) struct Action {
    pub(super) id: u64,
    pub(super) label: String,
    pub(super) payload: Payload,
}

pub(super) enum Payload {
    /// Operations, each of which depends on the previous one.
    Play(Vec<OperationRequest>),
    Say(ChatRequest),
    Night(NightRequest),
    /// The owner passes the dice on from this shooter.
    Skip {
        table: u32,
        shooter: String,
    },
}

impl Submitter {
    pub(super) fn new(client: Client) -> Self {
        let (actions, mut waiting) = unbounded_channel::<Action>();
        let (sender, done) = unbounded_channel();
        tokio::spawn(async move {
            while let Some(Action { id, label, payload }) = waiting.recv().await {
                let sender = sender.clone();
                let report = move |progress| {
                    // Fails only if the screen has closed.
                    let _ = sender.send(Completion { id, label: label.clone(), progress });
                };
                let submitted = match payload {
                    Payload::Play(operations) => {
                        submit_all(&client, operations, &|| report(Progress::Asking)).await
                    }
                    Payload::Say(line) => client.chat(&line).await.map(|_| None),
                    Payload::Night(request) => client.change_night(request).await.map(|_| None),
                    Payload::Skip { table, shooter } => {
                        let skipped = skip_shooter(&client, table, Some(&shooter)).await;
                        let outcome = skipped.map(drop).map_err(|error| format!("{error:#}"));
                        report(Progress::Done(outcome));
                        continue;
                    }
                };
                let client = client.clone();
                // Submit the next action without waiting for this one to become final.
                tokio::spawn(async move {
                    let on_doubt = || report(Progress::Asking);
                    let outcome = match submitted {
                        Ok(Some(id)) => wait_until_final(&client, &id, &on_doubt).await.map(drop),
                        Ok(None) => Ok(()),
                        Err(error) => Err(error),
                    };
                    report(match outcome {
                        Err(error) if error.effect() != Effect::None => Progress::Unknown,
                        outcome => Progress::Done(outcome.map_err(|error| error.to_string())),
                    });
                });
            }
        });
        Self { actions, done }
    }

    pub(super) fn act(&self, action: Action) {
        // The receiving task runs as long as this sender exists.
        let _ = self.actions.send(action);
    }

    /// Returns the outcome of the next completed request. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Completion> {
        self.done.recv().await
    }
}

/// Submits operations, waiting for each but the last to become final. Returns the id of the last
/// one if it may still be pending.
async fn submit_all(
    client: &Client,
    operations: Vec<OperationRequest>,
    on_doubt: OnDoubt<'_>,
) -> Result<Option<String>, ClientError> {
    let mut last: Option<String> = None;
    for operation in operations {
        if let Some(id) = last.take() {
            wait_until_final(client, &id, on_doubt).await?;
        }
        if let OperationRequest::Sit { table } = operation {
            // The screen may have been stale when the key was pressed.
            let seat = client.seat(table, None).await?;
            if !seat.seated || seat.away {
                let id = send(client, operation, on_doubt).await?.id;
                wait_until_final(client, &id, on_doubt).await?;
            }
            continue;
        }
        last = Some(send(client, operation, on_doubt).await?.id);
    }
    Ok(last)
}
