//! Network topologies: which nodes can have links.

use std::collections::VecDeque;

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::rng::Rng;
use serde::{Deserialize, Serialize};

/// A topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Topology {
    /// All nodes are linked with each other.
    Full,
    /// All nodes are linked with one honest hub only.
    Star,
    /// A ring in which each node is linked with the next two.
    Ring,
    /// A small world (Watts and Strogatz): a ring with `neighbours` links to each side, some of
    /// which are moved to random nodes.
    SmallWorld {
        /// Number of links to each side.
        neighbours: u16,
        /// Rate of moved links, per million.
        rewired_ppm: u32,
    },
    /// Radios on a square of 1000 × 1000. Those within a radius are linked.
    Radio {
        /// Range of a radio. It is increased until the honest nodes are connected.
        radius: u16,
    },
    /// Full meshes in a row, each joined with the next by one link between honest nodes.
    Islands {
        /// Number of meshes.
        count: u16,
    },
}

/// Undirected links, each once and with the lower end first.
pub type Links = SortedSet<(usize, usize)>;

impl Topology {
    /// Draws the links of a network in which the `honest` nodes are connected without the others.
    pub fn links(&self, nodes: usize, honest: &SortedSet<usize>, rng: &mut Rng) -> Links {
        let mut links = match *self {
            Self::Full => full(&(0..nodes).collect::<Vec<_>>()),
            Self::Star => {
                let hub = honest.first().copied().unwrap_or(0);
                (0..nodes).filter(|node| *node != hub).map(|node| ordered(hub, node)).collect()
            }
            Self::Ring => ring(nodes, 2),
            Self::SmallWorld { neighbours, rewired_ppm } => {
                let regular = ring(nodes, usize::from(neighbours.max(1)));
                let rewire = |(from, to)| {
                    let moved = rng.below(1_000_000) < u64::from(rewired_ppm);
                    let other = if moved { rng.below(nodes as u64) as usize } else { to };
                    if other == from { (from, to) } else { ordered(from, other) }
                };
                regular.into_iter().map(rewire).collect()
            }
            Self::Radio { radius } => radio(nodes, honest, radius, rng),
            Self::Islands { count } => islands(nodes, honest, usize::from(count.max(1))),
        };
        join(&mut links, honest);
        links
    }
}

/// Whether `members` are connected by links among themselves.
pub fn connected(links: &Links, members: &SortedSet<usize>) -> bool {
    members.first().is_none_or(|first| reached(links, members, *first).len() == members.len())
}

/// Returns the greatest distance between two `members`, in links among members. Unconnected pairs
/// do not count.
pub fn diameter(links: &Links, members: &SortedSet<usize>) -> u32 {
    let neighbours = neighbours(links, members);
    let farthest = |from: &usize| distances(&neighbours, *from).iter().map(|(_, far)| *far).max();
    members.iter().filter_map(farthest).max().unwrap_or(0)
}

fn reached(links: &Links, members: &SortedSet<usize>, from: usize) -> SortedSet<(usize, u32)> {
    distances(&neighbours(links, members), from)
}

/// Returns the members that each member is linked with.
fn neighbours(links: &Links, members: &SortedSet<usize>) -> Vec<Vec<usize>> {
    let size = members.last().map_or(0, |last| last + 1);
    let mut neighbours = vec![Vec::new(); size];
    for (one, other) in links {
        if members.contains(one) && members.contains(other) {
            neighbours[*one].push(*other);
            neighbours[*other].push(*one);
        }
    }
    neighbours
}

fn distances(neighbours: &[Vec<usize>], from: usize) -> SortedSet<(usize, u32)> {
    let mut distance = vec![None; neighbours.len()];
    distance[from] = Some(0);
    let mut queue = VecDeque::from([from]);
    let mut found = SortedSet::new();
    while let Some(node) = queue.pop_front() {
        let far = distance[node].unwrap_or(0);
        found.insert((node, far));
        for next in &neighbours[node] {
            if distance[*next].is_none() {
                distance[*next] = Some(far + 1);
                queue.push_back(*next);
            }
        }
    }
    found
}

fn ordered(one: usize, other: usize) -> (usize, usize) {
    (one.min(other), one.max(other))
}

fn full(members: &[usize]) -> Links {
    let pairs = |(index, one): (usize, &usize)| {
        members[index + 1..].iter().map(|other| ordered(*one, *other)).collect::<Vec<_>>()
    };
    members.iter().enumerate().flat_map(pairs).collect()
}

fn ring(nodes: usize, steps: usize) -> Links {
    let all =
        (0..nodes).flat_map(|node| (1..=steps).map(move |step| (node, (node + step) % nodes)));
    all.filter(|(one, other)| one != other).map(|(one, other)| ordered(one, other)).collect()
}

fn radio(nodes: usize, honest: &SortedSet<usize>, radius: u16, rng: &mut Rng) -> Links {
    let positions: Vec<_> = (0..nodes).map(|_| (rng.below(1_000), rng.below(1_000))).collect();
    let mut radius = u64::from(radius.max(1));
    loop {
        let hears = |(one, other): &(usize, usize)| {
            let ((x, y), (u, v)) = (positions[*one], positions[*other]);
            x.abs_diff(u).pow(2) + y.abs_diff(v).pow(2) <= radius.pow(2)
        };
        let links: Links =
            full(&(0..nodes).collect::<Vec<_>>()).into_iter().filter(hears).collect();
        if connected(&links, honest) || radius > 1_500 {
            return links;
        }
        radius += radius / 8 + 1;
    }
}

fn islands(nodes: usize, honest: &SortedSet<usize>, count: usize) -> Links {
    let island = |node: usize| node * count / nodes.max(1);
    let mut links = Links::new();
    let mut ends: Vec<usize> = Vec::new();
    for index in 0..count {
        let members: Vec<usize> = (0..nodes).filter(|node| island(*node) == index).collect();
        links.extend(full(&members));
        ends.extend(members.iter().find(|node| honest.contains(node)));
    }
    links.extend(ends.windows(2).map(|pair| ordered(pair[0], pair[1])));
    links
}

/// Adds links between honest nodes until they are connected.
fn join(links: &mut Links, honest: &SortedSet<usize>) {
    let Some(first) = honest.first() else { return };
    loop {
        let near: SortedSet<usize> =
            reached(links, honest, *first).into_iter().map(|(node, _)| node).collect();
        let Some(far) = honest.difference(&near).next() else { return };
        let last = near.last().copied().unwrap_or(*first);
        links.insert(ordered(last, *far));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn honest_nodes_are_connected_in_every_topology() {
        for topology in [
            Topology::Full,
            Topology::Star,
            Topology::Ring,
            Topology::SmallWorld { neighbours: 2, rewired_ppm: 300_000 },
            Topology::Radio { radius: 100 },
            Topology::Islands { count: 3 },
        ] {
            for seed in 0..20 {
                let mut rng = Rng::new([seed; 32]);
                let honest: SortedSet<usize> = (0..30).filter(|node| node % 3 != 0).collect();
                let links = topology.links(30, &honest, &mut rng);
                assert!(connected(&links, &honest), "{topology:?}");
                assert!(links.iter().all(|(one, other)| one < other && *other < 30));
                assert!(diameter(&links, &honest) >= 1);
            }
        }
    }

    #[test]
    fn ring_diameter_is_half_its_length() {
        let members = (0..10).collect();
        assert_eq!(diameter(&ring(10, 1), &members), 5);
        assert_eq!(diameter(&full(&(0..10).collect::<Vec<_>>()), &members), 1);
    }
}
