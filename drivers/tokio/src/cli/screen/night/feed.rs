//! Follows the game that is hosted at a table. It is separate from the table's feed, so that a slow
//! or failed request does not delay the table.

use std::time::Duration;

use bitcraps_api::{Code, GameView};
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::cli::events;
use crate::cli::game::tournament;

/// No event reports a change of the night's plan or scores.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The additional interval per member on a light node, which needs two proofs for each.
const LIGHT_INTERVAL_PER_MEMBER: Duration = Duration::from_millis(500);
/// The longest wait for a block while the table has no game.
const MAX_WAIT: Duration = Duration::from_secs(60);

#[derive(Clone, PartialEq)]
pub(in crate::cli::screen) struct Update {
    /// The key of this node's account.
    pub(in crate::cli::screen) own: String,
    pub(in crate::cli::screen) game: Option<GameView>,
    /// The same host's game, once it has moved on from this table.
    pub(in crate::cli::screen) rematch: Option<GameView>,
    /// The result of `game`, if it was a tournament and has closed.
    pub(in crate::cli::screen) outcome: Option<String>,
}

/// Follows a table's game until it is dropped, also after the table has closed.
pub(in crate::cli::screen) struct Feed {
    _task: JoinSet<()>,
    updates: Receiver<Update>,
}

impl Feed {
    /// Starts the feed. Without a table, it has no updates.
    pub(in crate::cli::screen) fn start(client: Client, table: Option<u32>) -> Self {
        let (sender, updates) = channel(1);
        let mut task = JoinSet::new();
        if let Some(table) = table {
            task.spawn(async move {
                // The table's feed reports connection errors.
                while follow(&client, table, &sender).await.is_err() {
                    sleep(POLL_INTERVAL).await;
                }
            });
        }
        Self { _task: task, updates }
    }

    /// Returns the next update. Cancel-safe.
    pub(in crate::cli::screen) async fn next(&mut self) -> Option<Update> {
        self.updates.recv().await
    }
}

/// Sends each change until the receiver is dropped. Fails only before the table has had a game.
async fn follow(client: &Client, table: u32, updates: &Sender<Update>) -> Result<(), ClientError> {
    let (status, owner) = (client.status().await?, client.table(table).await?.owner);
    // A light node learns of a block in time only through a read.
    let mut events = if status.light { None } else { Some(client.events().await?) };
    let (mut was_here, mut last) = (false, None);
    loop {
        let mut game = match client.game(&owner).await {
            Ok(game) => Some(game),
            Err(ClientError::Refused(failure)) if failure.code == Code::NotFound => None,
            Err(_) => {
                sleep(POLL_INTERVAL).await;
                continue;
            }
        };
        let proved = game.as_ref().filter(|_| status.light);
        let members = proved.map_or(0, |game| game.overall.players.len() as u32);
        let rematch = game.take_if(|game| game.table != table).filter(|_| was_here);
        was_here |= game.is_some();
        let outcome = match &game {
            Some(game) => tournament::outcome(game),
            None => None,
        };
        let update = Update { own: status.peer.clone(), game, rematch, outcome };
        if last.as_ref() != Some(&update) {
            last = Some(update.clone());
            if updates.send(update).await.is_err() {
                return Ok(());
            }
        }
        let interval = POLL_INTERVAL + LIGHT_INTERVAL_PER_MEMBER * members;
        events.take_if(|_| was_here);
        match &mut events {
            // Only a block can bring a game to the table.
            Some(events) => {
                let (earliest, latest) = (Instant::now() + interval, Instant::now() + MAX_WAIT);
                events::wait(events, earliest, latest, &mut |event| events::is_block(&event))
                    .await?;
            }
            None => sleep(interval).await,
        }
    }
}
