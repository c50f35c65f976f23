//! Networks in which nodes choose their own links: the world advertises reachable nodes to them,
//! and executes their dials.

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::{CloseReason, Endpoint, Event};
use bitcraps_protocol::time::Time;
use bytes::Bytes;

use super::{NodeKind, Task, World};
use crate::run::Views;
use crate::topology::{self, Links, Topology};

/// The transport of all simulated links. Its datagram links are radios.
pub(super) const TRANSPORT: u8 = u8::MAX;

/// Number of addresses that a node on the internet knows when it starts. It learns the rest from
/// peers.
const BOOTSTRAP: usize = 4;

/// The duration of a dial.
pub(super) const DIAL_MICROS: u64 = 50_000;

/// Returns the endpoint of a node.
pub(super) fn endpoint(node: usize) -> Endpoint {
    let bytes = Bytes::copy_from_slice(&(node as u64).to_le_bytes());
    Endpoint { transport: TRANSPORT, bytes }
}

/// Returns the node with this endpoint.
fn node_at(endpoint: &Endpoint) -> Option<usize> {
    let bytes = <[u8; 8]>::try_from(&endpoint.bytes[..]).ok()?;
    usize::try_from(u64::from_le_bytes(bytes)).ok()
}

/// Returns the name of the counter for links that nodes close for this reason.
pub(super) const fn what_closes(reason: CloseReason) -> &'static str {
    match reason {
        CloseReason::Fault(_) => "link closed for a fault",
        CloseReason::Duplicate => "link closed beside another one",
        CloseReason::Oneself => "link to oneself closed",
        CloseReason::TimedOut => "link closed after silence",
        CloseReason::Full => "link closed for lack of room",
        CloseReason::Banned => "link closed to somebody banned",
    }
}

impl World {
    /// Whether nodes choose their own links.
    pub(super) const fn nodes_choose(&self) -> bool {
        self.run_config.views.is_some()
    }

    /// Advertises to a newly started node its own address and the nodes that it can reach: all in
    /// range for radios, otherwise a few.
    pub(super) fn advertise(&mut self, node: usize) {
        self.give(node, Event::Reachable { endpoint: endpoint(node) });
        let pairs = self.pairs.of(node);
        let ends = pairs.iter().map(|pair| self.pairs[*pair].ends);
        let mut others: Vec<usize> = ends.map(|[one, other]| one + other - node).collect();
        others.retain(|other| self.run_config.node_kind(*other) != NodeKind::Light);
        if !matches!(self.run_config.topology, Topology::Radio { .. }) {
            let mut rng = self.seeds.fork(&format!("bootstrap {node}"));
            while others.len() > BOOTSTRAP {
                others.swap_remove(rng.below(others.len() as u64) as usize);
            }
        }
        for other in others {
            self.give(node, Event::Discovered { endpoint: endpoint(other) });
        }
    }

    /// Returns the links of the running honest nodes, if nodes choose their own links.
    pub fn views(&self) -> Option<Views> {
        self.run_config.views?;
        let up = (0..self.pairs.len()).map(|pair| &self.pairs[pair]).filter(|it| it.is_up());
        let links: Links =
            up.map(|it| (it.ends[0].min(it.ends[1]), it.ends[0].max(it.ends[1]))).collect();
        let honest: SortedSet<usize> = (0..self.nodes.len())
            .filter(|it| self.nodes[*it].process.is_some() && !self.roles.byzantine.contains(it))
            .filter(|it| self.run_config.node_kind(*it) != NodeKind::Light)
            .collect();
        let count = |node: &usize| {
            let of_it = links.iter().filter(|(one, other)| one == node || other == node);
            u32::try_from(of_it.count()).unwrap_or(u32::MAX)
        };
        Some(Views {
            least: honest.iter().map(count).min().unwrap_or(0),
            most: honest.iter().map(count).max().unwrap_or(0),
            diameter: topology::diameter(&links, &honest),
            connected: topology::connected(&links, &honest),
        })
    }

    /// Starts a dial, which ends after a while.
    pub(super) fn dials(&mut self, node: usize, endpoint: Endpoint) {
        if self.nodes_choose() || self.nodes[node].client.dials_itself {
            let at = Time::from_micros(self.now.as_micros() + DIAL_MICROS);
            let life = self.nodes[node].life;
            self.cluster.schedule(at, Task::Dialled { node: node as u32, life, endpoint });
        }
    }

    /// Ends a dial with a link, or with a failure if the other node is down, out of reach or
    /// already linked.
    pub(super) fn dialled(&mut self, node: usize, life: u32, endpoint: Endpoint) {
        if self.nodes[node].life != life {
            return;
        }
        let there = node_at(&endpoint).filter(|there| *there < self.nodes.len());
        let joins = |pair: &&usize| there.is_some_and(|it| self.pairs[**pair].joins(it));
        let pair = self.pairs.of(node).iter().find(joins).copied();
        if pair.is_some_and(|pair| self.link(pair, node)) {
            self.count("dial led to a link");
        } else {
            self.count("dial failed");
            self.give(node, Event::DialFailed { endpoint });
        }
    }
}
