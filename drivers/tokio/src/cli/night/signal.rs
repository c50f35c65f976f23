//! Wakes the host's loops for the node's notices.

use std::ops::ControlFlow;

use bitcraps_host::runtime::Handle;
use bitcraps_protocol::event::Notice;
use tokio::sync::mpsc;

/// Returns a signal for the notices that match. One item may stand for many of them.
pub(super) fn on(
    handle: &Handle,
    mut matches: impl FnMut(&Notice) -> bool + Send + 'static,
) -> mpsc::Receiver<()> {
    let (sender, receiver) = mpsc::channel(1);
    handle.subscribe(move |notice| {
        if matches(notice) {
            // A full channel has the signal already.
            let _ = sender.try_send(());
        }
        if sender.is_closed() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    receiver
}

/// Returns a signal for new final blocks.
pub(super) fn blocks(handle: &Handle) -> mpsc::Receiver<()> {
    on(handle, |notice| matches!(notice, Notice::Finalized { .. }))
}
