//! Feeds the director the rolls of its tournament, and exchanges its records with the node.

use bitcraps_host::api::{Code, ReceiptView};
use bitcraps_host::runtime::Handle;
use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::night::director::{Director, Scene};
use bitcraps_protocol::night::{Audit, Dossier, NightId, Record, Roll};
use bitcraps_protocol::receipt::Receipt;
use bitcraps_protocol::time::BlockTime;
use bitcraps_tokio::api_client::{Client, ClientError};
use tokio::sync::oneshot;

use crate::cli::log_target;
use crate::cli::output::aside;

/// The node cannot supply a receipt yet. The next step tries again.
struct Busy;

/// Scores the rolls that the director wants. Returns whether the node has supplied them all.
pub(super) async fn catch_up(client: &Client, director: &mut Director, scene: &Scene) -> bool {
    while let Some((table, round)) = director.wanted_roll(scene) {
        match fetch(client, table, round).await {
            Ok(Some(roll)) => director.add_roll(scene, &roll),
            Ok(None) if director.note_missing_roll(scene) => aside(&format!(
                "warning: roll {round} does not count for the tournament: this node lacks its block"
            )),
            Ok(None) => {}
            Err(Busy) => return false,
        }
    }
    true
}

/// Gives the director what the node's records of tonight have, and a restore has lost. Returns
/// whether the node has supplied the rolls for that.
pub(super) async fn recover(
    handle: &Handle,
    client: &Client,
    director: &mut Director,
    scene: &Scene,
) -> bool {
    let night = NightId { host: handle.status().peer, started: BlockTime(scene.started_ms) };
    let (reply, held) = oneshot::channel();
    handle.query(move |node| drop(reply.send(node.night_records(night).cloned())));
    // Without records, or once the node has stopped, there is nothing to wait for.
    let Ok(Some(dossier)) = held.await else { return true };
    let mut is_complete = true;
    for single in dossier.parts() {
        if director.hear(scene, single.latest()) {
            let Ok(audit) = audit(client, single, scene).await else {
                is_complete = false;
                continue;
            };
            let before = director.tournament().cloned();
            director.recover_from(scene, &audit);
            if director.tournament() != before.as_ref() {
                aside("note: the tournament continues from the record that a guest has kept");
            }
        }
    }
    is_complete
}

/// Signs the director's records that are not in `published`, and sends them to the guests.
pub(super) fn publish(handle: &Handle, director: &Director, published: &mut Vec<Record>) {
    let records = Vec::from_iter(director.records(handle.status().peer));
    for record in records.iter().filter(|record| !published.contains(record)) {
        handle.publish_night_record(record.clone());
    }
    *published = records;
}

/// Checks whether the chain has the rolls of a record.
async fn audit(client: &Client, dossier: Dossier, scene: &Scene) -> Result<Audit, Busy> {
    let Record { table, next_roll, .. } = *dossier.latest();
    let mut audit = Audit::new(dossier, scene.table.as_ref().map(|table| table.round));
    while let Some(round) = audit.wanted_roll().filter(|round| *round < next_roll) {
        let Some(roll) = fetch(client, table, round).await? else { break };
        audit.add_roll(roll);
    }
    Ok(audit)
}

async fn fetch(client: &Client, table: TableId, round: u64) -> Result<Option<Roll>, Busy> {
    match client.with_retries(0).receipt(table.0, round, None).await {
        Ok(view) => Ok(Some(roll_of(&view).expect("the node has verified its receipt"))),
        Err(ClientError::Refused(failure)) if failure.code == Code::NotFound => Ok(None),
        Err(error) => {
            tracing::info!(
                target: log_target::SCORER,
                %error,
                roll = round,
                "the tournament's scores wait for a receipt"
            );
            Err(Busy)
        }
    }
}

fn roll_of(view: &ReceiptView) -> Option<Roll> {
    Roll::of(&Receipt::decode(&view.bytes()?).ok()?)
}
