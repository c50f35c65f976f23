//! The kind of each node, and the links of light nodes and relays.
//!
//! Nodes are indexed in this order: validators, players with full nodes, players with light nodes,
//! relays.

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::rng::Rng;

use crate::config::{RunConfig, Script};
use crate::plan::{self, Roles, shuffle};
use crate::topology::{self, Links};

/// Number of full nodes that a light node is linked to.
pub(crate) const LIGHT_LINKS: usize = 3;

/// The kind of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeKind {
    /// A validator or a player that executes every block.
    Full,
    /// A player that follows headers and verifies proofs.
    Light,
    /// A node without an account or a network key that forwards messages.
    Relay,
}

impl RunConfig {
    /// Returns the number of full nodes. They have the lowest indexes.
    pub fn full_node_count(&self) -> usize {
        usize::from(self.nodes) + usize::from(self.players.saturating_sub(self.light))
    }

    /// Returns the number of validators and players. Only relays have higher indexes.
    pub fn member_count(&self) -> usize {
        usize::from(self.nodes) + usize::from(self.players)
    }

    /// Returns the kind of the node with this index.
    pub fn node_kind(&self, node: usize) -> NodeKind {
        if node < self.full_node_count() {
            NodeKind::Full
        } else if node < self.member_count() {
            NodeKind::Light
        } else {
            NodeKind::Relay
        }
    }
}

/// Draws all links. The honest nodes are connected without hostile nodes and without the members
/// that will be excluded.
pub(super) fn links(config: &RunConfig, roles: &Roles, rng: &Rng) -> Links {
    let outcasts = roles.outcasts(config);
    let is_honest = |node: &usize| !roles.byzantine.contains(node) && !outcasts.contains(node);
    let honest: SortedSet<usize> = (0..config.full_node_count()).filter(is_honest).collect();
    let mut links =
        config.topology.links(config.full_node_count(), &honest, &mut rng.fork("topology"));
    let anchors: Vec<usize> = honest.difference(&roles.faulty()).copied().collect();
    let mut rng = rng.fork("layout");
    for outcast in outcasts {
        let anchor = plan::pick(&anchors, &mut rng);
        links.insert((anchor.min(outcast), anchor.max(outcast)));
    }
    for relay in config.member_count()..config.node_count() {
        let behind = behind_relay(config, roles, &mut rng);
        insert_relay(config, &mut links, relay, &behind);
    }
    for light in config.full_node_count()..config.member_count() {
        let mut neighbours = SortedSet::from([plan::pick(&anchors, &mut rng)]);
        while neighbours.len() < LIGHT_LINKS.min(config.full_node_count()) {
            neighbours.insert(rng.below(config.full_node_count() as u64) as usize);
        }
        links.extend(neighbours.into_iter().map(|full| (full, light)));
    }
    // The guests of a tournament follow their host's link.
    let host = crate::nights::host_of(roles);
    links.extend(config.guests().into_iter().map(|(guest, _)| (host, guest)));
    links
}

/// Splits the full nodes in two groups, at random unless a script needs certain ones. Returns one.
fn behind_relay(config: &RunConfig, roles: &Roles, rng: &mut Rng) -> Vec<usize> {
    let full = config.full_node_count();
    if config.has_script(Script::KeyFork) {
        return (full / 2..full).collect();
    }
    if config.has_script(Script::KeySync)
        && let Some(absentee) = roles.absentee(config)
    {
        return vec![absentee];
    }
    let mut behind: Vec<usize> = (0..full).collect();
    shuffle(&mut behind, rng);
    behind.truncate(1 + rng.below(full as u64 / 2) as usize);
    behind
}

/// Links a relay to both ends of every link between the full nodes `behind` it and the others. In a
/// private network the relay replaces those links. In an open one they stay, because a relay
/// forwards only sealed gossip.
fn insert_relay(config: &RunConfig, links: &mut Links, relay: usize, behind: &[usize]) {
    let full = config.full_node_count();
    let crosses = |(one, other): &(usize, usize)| {
        *other < full && behind.contains(one) != behind.contains(other)
    };
    for (one, other) in links.iter().copied().filter(crosses).collect::<Vec<_>>() {
        if config.private {
            links.remove(&(one, other));
        }
        links.extend([(one, relay), (other, relay)]);
    }
}

/// Returns those of `nodes` that forward gossip.
pub(super) fn backbone(config: &RunConfig, nodes: &SortedSet<usize>) -> SortedSet<usize> {
    let forwards = |node: &usize| match config.node_kind(*node) {
        NodeKind::Full => true,
        NodeKind::Light => false,
        NodeKind::Relay => config.private,
    };
    nodes.iter().copied().filter(forwards).collect()
}

/// Whether the full nodes among `nodes` are connected, and each light node is linked to one of
/// them.
pub(super) fn is_connected(config: &RunConfig, links: &Links, nodes: &SortedSet<usize>) -> bool {
    let mut backbone = backbone(config, nodes);
    let served: SortedSet<usize> =
        links.iter().filter(|(one, _)| backbone.contains(one)).map(|(_, other)| *other).collect();
    backbone.retain(|node| config.node_kind(*node) == NodeKind::Full || served.contains(node));
    let mut lights = nodes.iter().filter(|node| config.node_kind(**node) == NodeKind::Light);
    lights.all(|light| served.contains(light)) && topology::connected(links, &backbone)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::root;

    #[test]
    fn relay_is_the_only_path_and_honest_nodes_are_connected() {
        for seed in 0..50 {
            let (players, light, relays) = (5, 3, 1);
            let config = RunConfig { seed, players, light, relays, ..RunConfig::dealt() };
            let config = RunConfig { private: true, byzantine: 1, ..config };
            let roles = Roles::draw(&config, &root(seed));
            let links = links(&config, &roles, &root(seed));
            let sound = |nodes: usize| (0..nodes).filter(|it| !roles.is_faulty(*it)).collect();
            assert!(is_connected(&config, &links, &sound(config.node_count())), "seed {seed}");
            let members = (0..config.member_count()).collect();
            assert!(!is_connected(&config, &links, &members), "seed {seed}");
        }
    }
}
