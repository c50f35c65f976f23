//! Turns the node's notices into the events that wake the director.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bitcraps_host::api::night::{BACK, BREAK};
use bitcraps_host::runtime::Handle;
use bitcraps_protocol::chat::Room;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::night::REMATCH;
use bitcraps_protocol::night::director::Input;
use tokio::sync::mpsc;

use crate::cli::night::signal;

/// The maximum number of players' requests that wait. Later ones are dropped.
const MAX_REQUESTS: usize = 64;

/// Returns a signal for the notices that can change what the director does, apart from blocks.
pub(super) fn activity(handle: &Handle) -> mpsc::Receiver<()> {
    let mut linked = BTreeSet::new();
    signal::on(handle, move |notice| match notice {
        // A peer that is linked may open further links.
        Notice::PeerUp { peer, .. } => linked.insert(*peer),
        Notice::PeerDown { peer } => {
            linked.remove(peer);
            true
        }
        _ => matches!(notice, Notice::Said { .. } | Notice::Done { .. } | Notice::Failed { .. }),
    })
}

/// Returns the players' requests, with the table if they come from its chat. Counts its `lines`.
pub(super) fn requests(
    handle: &Handle,
    lines: Arc<AtomicUsize>,
) -> mpsc::Receiver<(Option<u32>, Input)> {
    let (request, requests) = mpsc::channel(MAX_REQUESTS);
    handle.subscribe(move |notice| {
        if let Notice::Said { room: Room::Table(table), line } = notice {
            lines.fetch_add(1, Ordering::Relaxed);
            let text = line.words.trim();
            let player = || line.from.to_string();
            if text.eq_ignore_ascii_case(BREAK) {
                let _ = request.try_send((Some(table.0), Input::BreakRequested(player())));
            } else if text.eq_ignore_ascii_case(BACK) {
                let _ = request.try_send((Some(table.0), Input::PlayRequested(player())));
            }
        } else if let Notice::Said { room: Room::Peer(_), line } = notice
            && line.words.trim().eq_ignore_ascii_case(REMATCH)
            // Any peer can send this, so half of the queue stays free for the table.
            && request.capacity() > MAX_REQUESTS / 2
        {
            let _ = request.try_send((None, Input::RematchRequested(line.from.to_string())));
        }
        if request.is_closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    requests
}
