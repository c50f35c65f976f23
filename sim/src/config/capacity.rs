//! The size of the networks that the simulator can build.

use anyhow::ensure;
use bitcraps_protocol::keyring;
use bitcraps_protocol::wire::limits::GENESIS_ALLOCATIONS;

use super::RunConfig;
use super::size::fits_in_memory;
use crate::topology::Topology;
use crate::world::LIGHT_LINKS;

/// Maximum number of links of a network that exceeds its genesis: a full mesh of 1,000 nodes, and
/// light nodes for the rest.
const MAX_LINKS: u64 = 700_000;

/// Maximum number of full nodes of such a network.
const MAX_FULL_NODES: usize = 4_000;

/// Number of links above which any other network gets a warning. Only thousands of relays exceed it.
const MANY_LINKS: u64 = 10_000_000;

/// The approximate memory of a run's parts, fitted to the measurements in `benches/README.md`.
const FULL_NODE_BYTES: u64 = 1_500_000;
const OTHER_NODE_BYTES: u64 = 150_000;
const LINK_BYTES: u64 = 10_000;

/// The memory limit of a Linux container: a number of bytes, or `max`.
const CONTAINER_LIMIT: &str = "/sys/fs/cgroup/memory.max";

impl RunConfig {
    /// Returns the nodes that start with chips, if the genesis has room for all of them. Every other
    /// lively player starts without, and joins when it is paid.
    pub(crate) fn first_owners(&self) -> impl Iterator<Item = usize> {
        let validators = usize::from(self.nodes);
        (0..self.member_count())
            .filter(move |node| !self.workload.lively || *node < validators || node % 2 == 0)
    }

    /// Whether there are more players than a genesis can fund.
    pub(crate) fn exceeds_genesis(&self) -> bool {
        self.first_owners().nth(GENESIS_ALLOCATIONS).is_some()
    }

    /// Returns an error if the network is too large to build.
    pub(super) fn check_size(&self) -> anyhow::Result<()> {
        let nodes = self.node_count();
        ensure!(
            u16::try_from(nodes).is_ok(),
            "a network has at most 65535 nodes, not {nodes}: lower --players or --relays"
        );
        // Such a network runs, given enough memory.
        if !self.exceeds_genesis() {
            return Ok(());
        }
        let links = self.max_links();
        let full = self.full_node_count();
        ensure!(
            full <= MAX_FULL_NODES,
            "{full} full nodes need too much memory: make all but a few hundred players light \
             nodes with --light"
        );
        ensure!(
            links <= MAX_LINKS,
            "up to {links} links need too much memory; the limit is {MAX_LINKS}: {}",
            if usize::from(self.relays) > full / 2 {
                "lower --relays"
            } else {
                "make most players light nodes with --light, or use --topology small-world"
            }
        );
        ensure!(
            !self.private || nodes <= keyring::MEMBERS,
            "a private network has at most {} members: lower --players, or omit --private",
            keyring::MEMBERS
        );
        Ok(())
    }

    /// Returns a warning if a valid network may exhaust the memory.
    #[doc(hidden)]
    pub fn size_warning(&self) -> Option<String> {
        let links = self.max_links();
        (links > MANY_LINKS)
            .then(|| format!("up to {links} links may exhaust the memory: lower --relays"))
    }

    /// Returns a warning if a run is estimated to need more memory than this process can get. It
    /// depends on the machine, so it is not part of a report.
    #[doc(hidden)]
    pub fn memory_warning(&self) -> Option<String> {
        let nodes = self.node_count() as u64;
        let full = self.full_node_count() as u64;
        let links = self.max_links().min(self.views.map_or(u64::MAX, |it| nodes * u64::from(it)));
        let bytes = full * FULL_NODE_BYTES + (nodes - full) * OTHER_NODE_BYTES + links * LINK_BYTES;
        let limit = std::fs::read_to_string(CONTAINER_LIMIT).unwrap_or_default();
        let fits = bytes <= limit.trim().parse().unwrap_or(u64::MAX)
            && usize::try_from(bytes).is_ok_and(fits_in_memory);
        (!fits).then(|| {
            format!(
                "{nodes} nodes need roughly {} MB of memory, more than this process can get, so \
                 the run may abort: simulate fewer nodes, or give it more memory",
                bytes / 1_000_000
            )
        })
    }

    /// Estimates the number of links from above, without drawing them.
    fn max_links(&self) -> u64 {
        let full = self.full_node_count() as u64;
        let mesh = full * full.saturating_sub(1) / 2;
        let backbone = match self.topology {
            Topology::Full | Topology::Radio { .. } => mesh,
            Topology::Star => full,
            Topology::Ring => 2 * full,
            Topology::SmallWorld { neighbours, .. } => u64::from(neighbours.max(1)) * full,
            Topology::Islands { count } => mesh / u64::from(count.max(1)) + full,
        };
        backbone.min(mesh)
            + LIGHT_LINKS as u64 * u64::from(self.light)
            + full * u64::from(self.relays)
    }
}
