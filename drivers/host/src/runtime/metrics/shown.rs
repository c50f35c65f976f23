//! The node's condition as metrics, brought up to date by each reading.

use std::sync::{Mutex, MutexGuard, PoisonError};

use bitcraps_protocol::node::Status;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::Unit;

use super::{Book, Known, Label, Real, Whole};
use crate::runtime::Handle;
use crate::sys::{memory, process};

/// Gauges that follow the node's status.
pub(super) struct Shown {
    height: Whole,
    view: Whole,
    epoch: Whole,
    peers: Whole,
    links: Family<Label, Whole>,
    final_block: Known,
    validators: Whole,
    quorum: Whole,
    connected: Whole,
    is_quorum_available: Whole,
    is_quorum_healthy: Whole,
    votes: Known,
    build_failures: Counter,
    is_congested: Whole,
    evictions: Counter,
    has_dice: Whole,
    round_trips: Family<Label, Real>,
    unreachable: Whole,
    bans: Whole,
    waiting: Whole,
    relayed: Family<Label, Counter>,
    services: Family<Label, Whole>,
    memory: Whole,
    files: Whole,
    /// Held while a reading is made, which must not see half of another one.
    reading: Mutex<()>,
}

impl Shown {
    pub(super) fn new(book: &mut Book) -> Self {
        let version = Info::new([("version", env!("CARGO_PKG_VERSION"))]);
        book.0.register("build", "The program", version);
        Self {
            height: book.whole("height", "Height of the newest final block"),
            view: book.whole("view", "Present view of the node"),
            epoch: book.whole("epoch", "Period in which the present validators serve"),
            peers: book.whole("peers", "Connected peers"),
            links: book.add("links", "Connected peers by transport"),
            final_block: book.known(
                "final_block_timestamp",
                "Agreed Unix time of the newest final block",
                Some(Unit::Seconds),
            ),
            validators: book.whole("validators", "Validators of the network"),
            quorum: book.whole("quorum", "Validators that a block needs"),
            connected: book.whole(
                "validators_connected",
                "Validators that this node reaches, itself included, also through a neighbour",
            ),
            is_quorum_available: book.whole(
                "quorum_available",
                "Whether enough validators for a block take part, 1 or 0",
            ),
            is_quorum_healthy: book
                .whole("quorum_healthy", "Whether all validators are reached, 1 or 0"),
            votes: book.known("votes", "Whether this validator votes, 1 or 0", None),
            build_failures: book.count("block_build_failures", "Own blocks that failed validation"),
            is_congested: book.whole(
                "mempool_congested",
                "Whether transactions are refused because of load, 1 or 0",
            ),
            evictions: book.count("mempool_evictions", "Pending transactions that were evicted"),
            has_dice: book.whole("dice_available", "Whether dice can be thrown, 1 or 0"),
            round_trips: {
                let family = Family::default();
                let help = "Time to a validator and back, by its index";
                book.with_unit("round_trip", help, Unit::Seconds, family)
            },
            unreachable: book
                .whole("peers_unreachable", "Peers from settings and tickets that are not reached"),
            bans: book.whole("bans", "Bans in force"),
            waiting: book.whole("waiting_transactions", "Transactions that wait for a block"),
            relayed: book.counts("relay_messages", "Messages at a relay, by what became of them"),
            services: book.add("service_health", "Whether a part of the node works, 1 or 0"),
            memory: book.bytes("resident_memory", "Memory that the whole process holds"),
            files: book.whole("open_files", "Files and sockets that the whole process has open"),
            reading: Mutex::new(()),
        }
    }

    /// Brings everything up to date. The reading is whole until the guard is dropped.
    pub(super) fn update(&self, handle: &Handle, parts: Vec<(String, bool)>) -> MutexGuard<'_, ()> {
        let guard = self.reading.lock().unwrap_or_else(PoisonError::into_inner);
        let status = handle.status();
        let is_fresh = parts.iter().any(|(name, is_well)| name == "blocks" && *is_well);
        self.follow(&status, is_fresh);
        let standing = handle.standing();
        self.build_failures
            .inc_by(standing.build_failures.saturating_sub(self.build_failures.get()));
        self.evictions.inc_by(standing.evictions.saturating_sub(self.evictions.get()));
        self.is_congested.set(standing.is_congested.into());
        self.unreachable.set(handle.unreachable().len() as u64);
        self.services.clear();
        for (name, is_well) in parts {
            self.services.get_or_create(&[("service_name", name)]).set(is_well.into());
        }
        self.memory.set(memory::resident_bytes().unwrap_or_default());
        self.files.set(process::open_files().unwrap_or_default());
        guard
    }

    /// A fresh block proves that there is a quorum, wherever it is.
    fn follow(&self, status: &Status, is_fresh: bool) {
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
            // An epoch may end without it.
            None => self.votes.forget(),
        }
        self.has_dice.set((status.insecure_dealer || status.dice.version.is_some()).into());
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

/// How many validators the node reaches, itself included.
fn reached(status: &Status) -> u64 {
    let linked = status.peers.iter().filter_map(|peer| peer.validator);
    let relayed = status.relayed.iter().map(|peer| peer.validator);
    let all: std::collections::BTreeSet<u16> =
        linked.chain(relayed).chain(status.validator).collect();
    all.len() as u64
}
