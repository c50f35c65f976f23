//! `GET /v1/activity`: the events at hosted tables and in games.

use bitcraps_api::RequestError;
use bitcraps_store::history::{Activity, ActivityKind};
use serde::{Deserialize, Serialize};

use super::ask;
use super::blocking::spawn_blocking;
use super::reads::reader::Reader;

/// The number of events after which a response ends with the current block.
pub(super) const PAGE_EVENTS: usize = 1000;

/// A page of the events at hosted tables and in games.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ActivityView {
    /// The events, oldest first.
    pub events: Vec<ActivityEvent>,
    /// The height up to which the page is complete. Pass it as `after` for the next page.
    pub height: u64,
    /// The height of the latest finalized block. If it exceeds `height`, more events may follow.
    pub newest: u64,
}

/// An event at a hosted table or in a game. Fields that do not apply are absent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct ActivityEvent {
    /// The kind of event, such as `away`, `returned`, `closed`, `joined` or `granted`. Later
    /// releases may add kinds.
    #[serde(rename = "type")]
    pub kind: String,
    /// The block height.
    pub height: u64,
    /// The block time, in Unix milliseconds.
    pub time_ms: u64,
    /// The table id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub table: Option<u32>,
    /// The public key of the game's host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// The public key of the affected player, or of the owner of a closed table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub player: Option<String>,
    /// The returned bet, such as `place:6`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bet: Option<String>,
    /// The chips that moved.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chips: Option<u64>,
}

/// Handles `GET /v1/activity`.
pub(super) async fn find(reader: &Reader<'_>, after: u64) -> Result<ActivityView, RequestError> {
    let history = reader.handle.history().ok_or_else(RequestError::halted)?;
    let newest = ask::query(reader.handle, |node| node.header().height.0).await?;
    history.catch_up(newest).await;
    let read = spawn_blocking(move || {
        let indexed = history.facts()?.map_or(0, |facts| facts.height);
        let page = history.activity(after, PAGE_EVENTS)?;
        let events = page.events.into_iter().map(ActivityEvent::of).collect();
        Ok((indexed, ActivityView { events, height: page.height, newest }))
    });
    let (indexed, view) = read.await?;
    // The index may have advanced before the page was read.
    reader.note_indexed(if view.height > after { indexed.max(view.height) } else { indexed }).await;
    Ok(view)
}

impl ActivityEvent {
    fn of((height, time_ms, activity): (u64, u64, Activity)) -> Self {
        Self {
            kind: name(activity.kind),
            height,
            time_ms,
            table: activity.table,
            host: activity.host.map(|host| host.to_string()),
            player: activity.player.map(|player| player.to_string()),
            bet: activity.bet.map(|bet| bet.to_string()),
            chips: activity.chips.map(|chips| chips.0),
        }
    }
}

fn name(kind: ActivityKind) -> String {
    let name = serde_json::to_value(kind).and_then(serde_json::from_value);
    name.expect("a unit variant serializes as its name")
}
