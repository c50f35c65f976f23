//! Reads the host's node for its machine: the [`Sight`], and the events that wake it.

use std::ops::ControlFlow;

use bitcraps_host::runtime::Handle;
use bitcraps_host::sys::clock::unix_ms;
use bitcraps_protocol::chain::TableEntry;
use bitcraps_protocol::chain::game::Game;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::night::host::{Link, Request, Sight};
use bitcraps_protocol::node::Node;
use bitcraps_tokio_node::runtime::Running;
use tokio::sync::{mpsc, oneshot};

use crate::cli::night::signal;

/// The maximum number of players' requests that wait to be read. Later ones are dropped.
const MAX_REQUESTS: usize = 64;

/// A game and its open table on the chain. An empty block can change them too.
pub(super) type Entries = (Game, Option<TableEntry>);

/// Returns `None` if the node has stopped or has no game.
pub(super) async fn read(running: &Running) -> Option<(Sight, Entries)> {
    let handle = running.handle();
    // Before the balances, which then show any payment that is no longer pending.
    let status = handle.status();
    let (reply, reading) = oneshot::channel();
    // Sending fails only if the program is stopping.
    handle.query(move |node| {
        drop(reply.send(node.night_sight(node.address().peer, unix_ms()).zip(entries(node))))
    });
    let (mut sight, entries) = reading.await.ok()??;
    let links = handle.links();
    let peers = status.peers.iter().map(|peer| {
        let is_page = links.is_page(peer.link, peer.transport);
        (peer.peer, Link { is_page, heartbeat_age: links.heartbeat_age(peer.link) })
    });
    (sight.links, sight.has_pending) = (peers.collect(), status.waiting_transactions > 0);
    sight.scene.lead_ms = running.service().lead_ms(sight.scene.started_ms);
    Some((sight, entries))
}

fn entries(node: &Node) -> Option<Entries> {
    let game = node.state().game(&node.address().peer)?;
    Some((game.clone(), node.state().table(game.table).cloned()))
}

/// Returns a signal for the links that come and go.
pub(super) fn link_changes(handle: &Handle) -> mpsc::Receiver<()> {
    let mut linked = SortedSet::new();
    signal::on(handle, move |notice| match notice {
        // A peer that is linked may open further links.
        Notice::PeerUp { peer, .. } => linked.insert(*peer),
        Notice::PeerDown { peer } => {
            linked.remove(peer);
            true
        }
        _ => false,
    })
}

/// Returns the players' requests.
pub(super) fn requests(handle: &Handle) -> mpsc::Receiver<Request> {
    let (sender, requests) = mpsc::channel(MAX_REQUESTS);
    handle.subscribe(move |notice| {
        if let Notice::Said { room, line } = notice
            && let Some(request) = Request::of(*room, line.from, &line.words)
        {
            let _ = sender.try_send(request);
        }
        if sender.is_closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    requests
}
