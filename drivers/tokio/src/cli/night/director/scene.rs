//! Reads the director's [`Scene`] from the host's node.

use std::collections::{BTreeMap, BTreeSet};

use bitcraps_host::clock::unix_ms;
use bitcraps_host::runtime::Handle;
use bitcraps_protocol::chain::game::Game;
use bitcraps_protocol::chain::{State, TableEntry};
use bitcraps_protocol::craps::Player;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::director::{Linked, Scene};
use bitcraps_protocol::time::BlockTime;
use tokio::sync::oneshot;

use crate::cli::night::start::Bans;

pub(super) struct Reading {
    pub(super) scene: Scene,
    pub(super) table: u32,
    /// `None` once the table has closed.
    pub(super) bans: Option<Bans>,
    pub(super) entries: Entries,
}

/// A game and its open table on the chain. An empty block can change them too.
pub(super) type Entries = (Game, Option<TableEntry>);

/// Returns `None` if the node has stopped or has no game.
pub(super) async fn read(handle: &Handle, bots: BTreeSet<String>) -> Option<Reading> {
    let status = handle.status();
    let links = handle.links();
    let pages = status
        .peers
        .iter()
        .map(|peer| (peer.peer.to_string(), links.is_page(peer.link, peer.transport)));
    let pages: BTreeMap<_, _> = pages.collect();
    let (reply, reading) = oneshot::channel();
    handle.query(move |node| {
        // Sending fails only if the program is stopping.
        let _ = reply.send(of_state(node.state(), node.header().time, node.address().peer));
    });
    let mut reading = reading.await.ok()??;
    let scene = &mut reading.scene;
    (scene.now_ms, scene.bots) = (unix_ms(), bots);
    for (key, seat) in scene.table.iter_mut().flat_map(|table| &mut table.seats) {
        seat.is_page = pages.get(key).copied();
    }
    Some(reading)
}

/// Returns the host's links. Pages send heartbeats only `in_tournament`.
pub(super) fn linked(handle: &Handle, in_tournament: bool) -> Linked {
    let links = handle.links();
    let age = |link| if in_tournament { links.heartbeat_age(link) } else { None };
    handle.status().peers.iter().map(|peer| (peer.peer.to_string(), age(peer.link))).collect()
}

/// Whether any link is a page's, whose heartbeats can stop without a notice.
pub(super) fn has_pages(handle: &Handle) -> bool {
    let links = handle.links();
    handle.status().peers.iter().any(|peer| links.is_page(peer.link, peer.transport))
}

fn of_state(state: &State, time: BlockTime, host: PeerId) -> Option<Reading> {
    let game = state.game(&host)?;
    let id = game.table;
    let keys =
        |players: &[Player]| players.iter().map(|player| PeerId(player.0).to_string()).collect();
    let table = state.table(id).map(|entry| &entry.table);
    let bans =
        table.map(|table| Bans { removed: keys(table.removed()), muted: keys(table.muted()) });
    let entries = (game.clone(), state.table(id).cloned());
    Some(Reading { scene: Scene::of(state, time, host)?, table: id.0, bans, entries })
}
