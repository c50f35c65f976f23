//! Metrics derived from the node's status, refreshed on each scrape.

use std::sync::{Mutex, MutexGuard, PoisonError};

use bitcraps_api::gateway::{IROH_TRANSPORT, PAGE_TRANSPORT};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::node::Status;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Unit;

use super::{FloatGauge, IntGauge, Label, OptionalGauge, OptionalIntGauge, Registrar};
use crate::runtime::contacts::present;
use crate::runtime::diagnosis::{Findings, STALL_CAUSES, TimeAhead};
use crate::runtime::{Gateways, Handle};
use crate::sys::{memory, output, process};

/// Gauges that follow the node's status.
pub(super) struct Gauges {
    role: Family<Label, IntGauge>,
    height: IntGauge,
    view: IntGauge,
    epoch: IntGauge,
    peers: IntGauge,
    links: Family<Label, IntGauge>,
    gateways: Family<Label, IntGauge>,
    iroh_refusals: Counter,
    remote_connections: Family<Label, Counter>,
    light_clients: IntGauge,
    subscribers: IntGauge,
    final_block: OptionalGauge,
    stalled: Family<Label, IntGauge>,
    time_ahead: FloatGauge,
    validators: IntGauge,
    quorum: IntGauge,
    connected: IntGauge,
    is_quorum_available: IntGauge,
    is_quorum_healthy: IntGauge,
    votes: OptionalGauge,
    build_failures: Counter,
    is_congested: IntGauge,
    evictions: Counter,
    has_dice: OptionalIntGauge,
    round_trips: Family<Label, FloatGauge>,
    unreachable: IntGauge,
    bans: IntGauge,
    waiting: IntGauge,
    relayed: Family<Label, Counter>,
    services: Family<Label, IntGauge>,
    memory: OptionalIntGauge,
    files: OptionalIntGauge,
    dropped_lines: Counter,
    /// Serializes scrapes, so that none sees a partial update.
    scrape: Mutex<()>,
}

impl Gauges {
    pub(super) fn new(reg: &mut Registrar) -> Self {
        let version = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        reg.0.register("build", "Build information", version);
        let round_trip = "Round-trip time to a validator, by index";
        Self {
            role: reg.add("role", "The current role of the node, always 1"),
            height: reg.add("height", "Height of the newest final block"),
            view: reg.add("view", "Current consensus view"),
            epoch: reg.add("epoch", "Current validator set epoch"),
            peers: reg.add("peers", "Connected peers"),
            links: reg.add("links", "Connected peers by transport"),
            gateways: reg.add("gateway_connected", "Whether a gateway is connected, 1 or 0"),
            iroh_refusals: reg
                .add("iroh_refusals", "Inbound iroh connections refused because of a limit"),
            remote_connections: reg.add(
                "remote_connections",
                "TCP connections from other machines, by listen address",
            ),
            light_clients: reg.add("light_clients", "Connected light nodes, including pages"),
            subscribers: reg.add("subscribers", "Light nodes to which changes are pushed"),
            final_block: reg.optional(
                "final_block_timestamp",
                "Agreed Unix time of the newest final block",
                Some(Unit::Seconds),
            ),
            stalled: reg.add("stalled", "Whether the node is stalled, by cause, 1 or 0"),
            time_ahead: reg.with_unit(
                "block_time_ahead",
                "How far block time is ahead because a clock once was; otherwise 0",
                Unit::Seconds,
            ),
            validators: reg.add("validators", "Size of the validator set"),
            quorum: reg.add("quorum", "Votes required for a quorum"),
            connected: reg.add(
                "validators_connected",
                "Validators reachable directly or through a relay, including this node",
            ),
            is_quorum_available: reg
                .add("quorum_available", "Whether a quorum of validators is available, 1 or 0"),
            is_quorum_healthy: reg
                .add("quorum_healthy", "Whether all validators are reachable, 1 or 0"),
            votes: reg.optional("votes", "Whether this validator votes, 1 or 0", None),
            build_failures: reg.add("block_build_failures", "Own blocks that failed validation"),
            is_congested: reg.add(
                "mempool_congested",
                "Whether transactions are refused because of load, 1 or 0",
            ),
            evictions: reg.add("mempool_evictions", "Pending transactions that were evicted"),
            has_dice: OptionalIntGauge(
                reg.add("dice_available", "Whether dice can be rolled, 1 or 0"),
            ),
            round_trips: reg.with_unit("round_trip", round_trip, Unit::Seconds),
            unreachable: reg
                .add("peers_unreachable", "Unreachable peers from settings and tickets"),
            bans: reg.add("bans", "Active bans"),
            waiting: reg.add("waiting_transactions", "Pending transactions"),
            relayed: reg.add("relay_messages", "Messages handled by a relay, by result"),
            services: reg.add("service_health", "Whether a service is healthy, 1 or 0"),
            memory: OptionalIntGauge(reg.with_unit(
                "resident_memory",
                "Resident memory of the process",
                Unit::Bytes,
            )),
            files: OptionalIntGauge(reg.add("open_files", "Open file descriptors of the process")),
            dropped_lines: reg.add(
                "log_dropped_lines",
                "Lines of log and other output lost to a blocked or closed stream",
            ),
            scrape: Mutex::new(()),
        }
    }

    /// Refreshes all gauges. They stay consistent until the guard is dropped.
    pub(super) fn update(&self, handle: &Handle, parts: Vec<(String, bool)>) -> MutexGuard<'_, ()> {
        let guard = self.scrape.lock().unwrap_or_else(PoisonError::into_inner);
        let status = handle.status();
        let is_fresh = parts.iter().any(|(name, is_healthy)| name == "blocks" && *is_healthy);
        self.follow(&status, is_fresh);
        self.follow_findings(&handle.diagnosis().findings());
        self.follow_gateways(&status, handle.gateways());
        for (at, count) in handle.links().listeners().remote_connections() {
            let counter = self.remote_connections.get_or_create(&[("listener", at.to_string())]);
            counter.inc_by(count.saturating_sub(counter.get()));
        }
        let standing = handle.standing();
        self.build_failures
            .inc_by(standing.build_failures.saturating_sub(self.build_failures.get()));
        self.evictions.inc_by(standing.evictions.saturating_sub(self.evictions.get()));
        self.is_congested.set(standing.is_congested.into());
        self.light_clients.set(standing.light_clients.into());
        self.subscribers.set(standing.subscribers.into());
        self.unreachable.set(handle.unreachable().len() as u64);
        self.services.clear();
        for (name, is_healthy) in parts {
            self.services.get_or_create(&[("service_name", name)]).set(is_healthy.into());
        }
        self.memory.set(memory::resident_bytes());
        self.files.set(process::open_files());
        self.dropped_lines.inc_by(output::dropped_lines().saturating_sub(self.dropped_lines.get()));
        guard
    }

    fn follow_findings(&self, findings: &Findings) {
        let [named @ .., other] = STALL_CAUSES.map(|cause| cause.name());
        let label = |cause: &str| named.into_iter().find(|it| *it == cause).unwrap_or(other);
        let current = findings.stall.as_ref().map(|stall| label(&stall.cause));
        for cause in named.into_iter().chain([other]) {
            let is_stalled = current == Some(cause);
            self.stalled.get_or_create(&[("cause", cause.to_owned())]).set(is_stalled.into());
        }
        self.time_ahead.set(findings.time_ahead.and_then(TimeAhead::of_validators).unwrap_or(0.0));
    }

    fn follow_gateways(&self, status: &Status, gateways: &Gateways) {
        let views = gateways.views();
        if views.is_empty() {
            return;
        }
        for view in views {
            self.gateways.get_or_create(&[("gateway", view.gateway)]).set(view.connected.into());
        }
        let transports = [IROH_TRANSPORT, PAGE_TRANSPORT];
        let links = status.peers.iter().filter(|peer| transports.contains(&peer.transport));
        let (direct, relayed): (Vec<_>, Vec<_>) =
            links.partition(|peer| gateways.route(peer.link).is_some_and(|it| it.is_direct));
        for (name, links) in [("direct", direct), ("gateway", relayed)] {
            self.links.get_or_create(&[("transport", name.to_owned())]).set(links.len() as u64);
        }
        self.iroh_refusals.inc_by(gateways.refusals().saturating_sub(self.iroh_refusals.get()));
    }

    /// Applies `status`. A recent block proves that a quorum exists, even if it is not connected
    /// here.
    fn follow(&self, status: &Status, is_fresh: bool) {
        self.role.clear();
        self.role.get_or_create(&[("role", role(status).into())]).set(1);
        self.height.set(status.height.0);
        self.view.set(status.view.0);
        self.epoch.set(status.epoch.0);
        self.peers.set(status.peers.len() as u64);
        for (transport, name) in [(0, "tcp"), (1, "bluetooth")] {
            let links = status.peers.iter().filter(|peer| peer.transport == transport).count();
            self.links.get_or_create(&[("transport", name.to_owned())]).set(links as u64);
        }
        if status.height.0 > 0 {
            self.final_block.set(status.time.as_millis() as f64 / 1000.0);
        }
        self.validators.set(status.validators.into());
        self.quorum.set(status.quorum.into());
        let connected = reached(status);
        self.connected.set(connected);
        self.is_quorum_available.set((is_fresh || connected >= status.quorum.into()).into());
        self.is_quorum_healthy.set((connected >= status.validators.into()).into());
        match status.validator {
            Some(_) => {
                let votes = status.abstains.is_none() && status.halted.is_none();
                self.votes.set(if votes { 1.0 } else { 0.0 });
            }
            // The node may have left the validator set at an epoch change.
            None => self.votes.clear(),
        }
        let has_dice = status.insecure_dealer || status.dice.version.is_some();
        let follows_dice = !status.light && status.relay.is_none();
        self.has_dice.set(follows_dice.then_some(has_dice.into()));
        self.round_trips.clear();
        for peer in &status.peers {
            if let (Some(validator), Some(time)) = (peer.validator, peer.round_trip) {
                let label = [("validator", validator.to_string())];
                self.round_trips.get_or_create(&label).set(time.as_secs_f64());
            }
        }
        self.bans.set(status.bans.len() as u64);
        self.waiting.set(status.waiting_transactions.into());
        if let Some(relay) = status.relay {
            let counts = [
                ("carried", relay.carried),
                ("refused", relay.refused),
                ("in_the_clear", relay.in_the_clear),
            ];
            for (result, count) in counts {
                let counter = self.relayed.get_or_create(&[("result", result.to_owned())]);
                counter.inc_by(count.saturating_sub(counter.get()));
            }
        }
    }
}

fn role(status: &Status) -> &'static str {
    match status.validator {
        Some(_) => "validator",
        None if status.relay.is_some() => "relay",
        None if status.light => "light",
        None => "player",
    }
}

/// Returns the number of validators that the node reaches, itself included.
fn reached(status: &Status) -> u64 {
    present(status).chain(status.validator).collect::<SortedSet<u16>>().len() as u64
}
