//! A node's event stream during play. A client that reconnects resumes after its last event,
//! without gaps or duplicates.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bitcraps_api::{EventView, OperationRequest, TableView};
use bitcraps_protocol::craps::Rules;
use bitcraps_tokio::api_client::{Client, ClientError};
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::time::{sleep, timeout};

use crate::api::Node;
use crate::cluster::{Cluster, LOOK, TIMEOUT, until};
use crate::deadline::Deadline;
use crate::wait::in_time;

/// The number of times that a stream is disconnected.
const CUTS: usize = 100;

/// Reads until nothing has come for a while after `is_last`, or until the time for this connection is
/// over.
async fn read_on(
    client: &Client,
    seen: &mut Vec<EventView>,
    last_id: &mut Option<String>,
    limit: Duration,
    is_last: impl Fn(&EventView) -> bool,
) -> bool {
    let mut events = match last_id {
        Some(id) => client.events_after(id).await.unwrap(),
        None => client.events().await.unwrap(),
    };
    let all = async {
        while let Some(event) = events.next().await.unwrap() {
            *last_id = events.last_id().map(Into::into);
            let is_last = is_last(&event);
            seen.push(event);
            if is_last {
                return true;
            }
        }
        false
    };
    timeout(limit, all).await.unwrap_or(false)
}

/// Reads up to the event that `is_last`, which must come.
async fn read_to(
    client: &Client,
    seen: &mut Vec<EventView>,
    last_id: &mut Option<String>,
    is_last: impl Fn(&EventView) -> bool,
) {
    assert_eq!(in_time(read_on(client, seen, last_id, Duration::MAX, is_last)).await, Ok(true));
}

/// Bets and throws; the number of the roll.
async fn try_roll(client: &Client, table: u32) -> Result<u64, ClientError> {
    let TableView { round, point, .. } = client.table(table).await?;
    let bet = if point.is_none() { "pass" } else { "field" }.into();
    client.execute(OperationRequest::Bet { table, round, bet, amount: 5 }, |_| {}).await?;
    client.execute(OperationRequest::Roll { table, round }, |_| {}).await?;
    Ok(round)
}

/// Completes a roll, even if an earlier attempt was interrupted.
async fn roll(client: &Client, table: u32) -> u64 {
    let mut deadline = Deadline::after(TIMEOUT);
    loop {
        match try_roll(client, table).await {
            Ok(round) => return round,
            Err(error) => assert!(!deadline.has_passed(), "{error}"),
        }
        sleep(LOOK).await;
    }
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn resumed_stream_has_no_gaps_or_duplicates() {
    let node = Node::start().await;
    let rules = Rules { window_ms: 0, shooter_ms: 1000, ..Rules::default() };
    let table = node.open_table_with(Some(Box::new(rules))).await;
    node.execute(OperationRequest::Sit { table }).await;
    let mut rng = crate::kill::seeded();
    let mut whole = node.client.events().await.unwrap();
    let (mut seen, mut last_id) = (Vec::new(), None);
    // Both begin with the same event.
    let first = roll(&node.client, table).await;
    let is_first =
        |event: &EventView| matches!(event, EventView::Settled { round, .. } if *round == first);
    while !is_first(&whole.next().await.unwrap().unwrap()) {}
    last_id.replace(whole.last_id().unwrap().to_owned());
    let expected = Arc::new(Mutex::new(Vec::new()));
    let told = expected.clone();
    let reading = tokio::spawn(async move {
        while let Some(event) = whole.next().await.unwrap() {
            told.lock().unwrap().push(event);
        }
    });

    let client = node.client.clone();
    let playing = tokio::spawn(async move {
        loop {
            roll(&client, table).await;
        }
    });
    let (mut cuts, mut deadline) = (0, Deadline::after(5 * TIMEOUT));
    while cuts < CUTS || seen.len() <= CUTS {
        assert!(!deadline.has_passed(), "{} events in {cuts} cuts", seen.len());
        cuts += 1;
        let limit = Duration::from_micros(rng.below(30_000));
        read_on(&node.client, &mut seen, &mut last_id, limit, |_| false).await;
    }
    playing.abort();
    let last = roll(&node.client, table).await;
    let is_last =
        |event: &EventView| matches!(event, EventView::Settled { round, .. } if *round == last);
    read_to(&node.client, &mut seen, &mut last_id, is_last).await;
    until("the other reader has come as far", async || {
        (expected.lock().unwrap().len() >= seen.len()).then_some(())
    })
    .await;
    reading.abort();
    assert_eq!(seen, expected.lock().unwrap()[..seen.len()]);
    println!("{cuts} cuts, {} events, none lost or doubled", seen.len());
}

#[tokio::test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
async fn events_are_delivered_once_across_node_kills() {
    let mut cluster = Cluster::start(1).await;
    let table = cluster.members[0].open_table(10_000).await;
    cluster.members[0].execute(OperationRequest::Sit { table }).await;
    let (mut seen, mut last_id) = (Vec::new(), Some("0".to_owned()));
    for _ in 0..4 {
        let client = cluster.members[0].client.clone();
        let round = client.table(table).await.unwrap().round;
        let is_here = |event: &EventView| matches!(event, EventView::Settled { round: settled, .. } if *settled == round);
        roll(&client, table).await;
        read_to(&client, &mut seen, &mut last_id, is_here).await;
        // This one is missed.
        roll(&client, table).await;
        cluster.kill(0).await;
        cluster.restart(0).await;
    }
    let client = cluster.members[0].client.clone();
    let last = roll(&client, table).await;
    let is_last =
        |event: &EventView| matches!(event, EventView::Settled { round, .. } if *round == last);
    read_to(&client, &mut seen, &mut last_id, is_last).await;
    let heights = seen.iter().filter_map(|event| match event {
        EventView::Finalized { height, .. } => Some(*height),
        _ => None,
    });
    let heights: Vec<u64> = heights.collect();
    assert_eq!(heights, (1..=heights.len() as u64).collect::<Vec<_>>());
    let rounds = seen.iter().filter_map(|event| match event {
        EventView::Settled { round, .. } => Some(*round),
        _ => None,
    });
    assert_eq!(rounds.collect::<Vec<_>>(), (1..=last).collect::<Vec<_>>());
    let restarts = seen.iter().filter(|event| matches!(event, EventView::Missed { .. })).count();
    assert_eq!(restarts, 4, "each restart is told");
}

#[test]
fn the_manual_has_every_event_in_its_form() {
    let manual = include_str!("../../../docs/reference/api.md");
    let events = manual.split("### All events").nth(1).unwrap().split("\n## ").next().unwrap();
    let examples = events.split('`').filter(|text| text.starts_with("{\"type\""));
    for example in examples {
        let event = serde_json::from_str::<EventView>(example);
        event.unwrap_or_else(|error| panic!("{example}: {error}"));
    }
    // serde names all that there are.
    let error = serde_json::from_str::<EventView>("{\"type\":\"?\"}").unwrap_err().to_string();
    let names: Vec<&str> = error.split('`').skip(3).step_by(2).collect();
    assert!(names.len() > 10, "{error}");
    for name in names {
        let is_there = [format!("\"type\":\"{name}\""), format!("`{name}`")];
        assert!(is_there.iter().any(|text| events.contains(text)), "{name} is missing");
    }
}

/// The head and the first events of an answer, as they come.
async fn raw(node: &Node, path: &str, headers: &str, enough: &str) -> String {
    let mut stream = UnixStream::connect(node.socket()).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = Vec::new();
    let read = async {
        while !String::from_utf8_lossy(&answer).contains(enough) {
            assert_ne!(stream.read_buf(&mut answer).await.unwrap(), 0);
        }
    };
    in_time(read).await.unwrap();
    String::from_utf8(answer).unwrap()
}

#[tokio::test]
async fn a_stream_begins_with_a_snapshot_and_browsers_read_it() {
    let node = Node::start().await;
    let table = node.open_table().await;
    let answer = raw(&node, "/v1/events?snapshot", "Accept: text/event-stream\r\n", "\n\n").await;
    assert!(answer.contains("content-type: text/event-stream"), "{answer}");
    let data = answer.split("data: ").nth(1).unwrap().lines().next().unwrap();
    let snapshot: Value = serde_json::from_str(data).unwrap();
    assert_eq!(snapshot["type"], "snapshot");
    assert_eq!(snapshot["tables"][0]["id"], table);
    let id = snapshot["event_id"].as_str().unwrap();
    assert!(answer.contains(&format!("id: {id}\n")), "{answer}");

    // The stream repeats nothing in the snapshot, and omits nothing after it.
    let height = snapshot["status"]["height"].as_u64().unwrap();
    node.execute(OperationRequest::Sit { table }).await;
    let seen = format!("Accept: text/event-stream\r\nLast-Event-ID: {id}\r\n");
    let answer = raw(&node, "/v1/events?snapshot", &seen, "\"finalized\"").await;
    assert!(!answer.contains("\"snapshot\""), "{answer}");
    assert!(answer.contains(&format!("\"height\":{}", height + 1)), "{answer}");
}
