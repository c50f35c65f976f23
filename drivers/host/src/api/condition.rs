//! `GET /v1/status`: the node's status.

use bitcraps_api::{AwayView, ConditionView, RouteView, UnreachableView, status};
use bitcraps_protocol::node::Status;

use crate::runtime::Handle;

/// Returns the node's status, with its unreachable peers and lifecycle state.
pub fn condition(handle: &Handle) -> ConditionView {
    describe(handle, &handle.status())
}

/// Adds the driver's findings to the status of the `core`.
pub(super) fn describe(handle: &Handle, core: &Status) -> ConditionView {
    let unreachable = handle.unreachable().into_iter();
    let unreachable =
        unreachable.map(|it| UnreachableView::new(it.endpoint, it.reason, it.since_ms));
    let away = handle.away().into_iter();
    let away = away.map(|it| AwayView::new(it.validator, it.peer, it.since_ms));
    let mut status = status(core);
    let mut routes = Vec::new();
    // The view lists the linked peers first, in the same order.
    for (view, peer) in status.peers.iter_mut().zip(&core.peers) {
        if let Some(route) = handle.gateways().route(peer.link) {
            routes.push(RouteView::new(peer.peer, route.is_direct));
            view.endpoint = route.endpoint.to_string();
        }
    }
    let view = ConditionView::new(status, unreachable.collect(), away.collect());
    let mut view = view.with_standing(&handle.standing());
    if core.relay.is_none() {
        view.stale = handle.currency().stale().map(|stale| stale.lag.describe(handle));
    }
    let silent = handle.silent().into_iter();
    view.silent = silent.map(|it| AwayView::new(it.validator, it.peer, it.since_ms)).collect();
    view.gateways = handle.gateways().views();
    view.routes = routes;
    view.bluetooth = handle.services().bluetooth();
    view.halt_cause = handle.halted().map(|halt| halt.cause.name().into());
    let findings = handle.diagnosis().findings();
    // The core's status is outdated while the disk blocks its thread.
    if let Some(stall) = findings.stall.as_ref().filter(|_| findings.is_blocked) {
        view.status.waiting_for.clone_from(&stall.description);
    }
    view.stall = findings.stall;
    view.dice_wait = findings.dice_wait;
    view.skipped_leaders = findings.skipped_leaders;
    view.block_time_ahead = findings.time_ahead.map(|ahead| ahead.view());
    view.life = Some(handle.life());
    view
}
