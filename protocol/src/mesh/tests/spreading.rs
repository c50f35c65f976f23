//! Broadcast among up to 300 radios, each linked to five to seven of those in range.

use alloc::vec::Vec;
use core::time::Duration;
use std::eprintln;

use super::crowd::{Conduct, Crowd, component, diameter, radio};
use crate::collections::SortedSet;
use crate::link::LinkKind;
use crate::mesh::Config;
use crate::rng::Rng;
use crate::testing::sampling::choose;

fn nodes() -> usize {
    choose(75, 300)
}

struct Bar {
    crowd: Crowd,
    /// The radios in range of each.
    near: Vec<SortedSet<usize>>,
}

impl Bar {
    /// Creates radios with 20 others in range on average, and five to seven links each.
    fn new(seed: u8, conduct: impl Fn(usize) -> Conduct) -> Self {
        Self::with_links(nodes(), seed, conduct, LinkKind::Stream, 0)
    }

    fn with_links(
        nodes: usize,
        seed: u8,
        conduct: impl Fn(usize) -> Conduct,
        kind: LinkKind,
        loss_percent: u64,
    ) -> Self {
        let mut rng = Rng::new([seed; 32]).fork("places");
        let near = radio(nodes, 20, &mut rng);
        let mut crowd = Crowd::new(nodes, seed, Config::default());
        crowd.conduct = (0..nodes).map(conduct).collect();
        (crowd.kind, crowd.loss_percent) = (kind, loss_percent);
        if kind == LinkKind::Datagram {
            crowd.mtu = 510;
        }
        let mut bar = Self { crowd, near };
        bar.link_up();
        bar.crowd.pass(Duration::from_secs(2));
        bar
    }

    /// Links those who have fewer than five links to others near that have fewer than seven.
    fn link_up(&mut self) {
        let mut neighbours = self.crowd.neighbours();
        let nodes = self.near.len();
        for (wanted, node) in (1..=5).flat_map(|wanted| (0..nodes).map(move |it| (wanted, it))) {
            if self.crowd.meshes[node].is_some() && neighbours[node].len() < wanted {
                self.link_up_one(node, wanted, &mut neighbours);
            }
        }
    }

    fn link_up_one(&mut self, node: usize, wanted: usize, neighbours: &mut [SortedSet<usize>]) {
        let mut free: Vec<usize> = self.near[node]
            .iter()
            .copied()
            .filter(|other| neighbours[*other].len() < 7 && !neighbours[node].contains(other))
            .filter(|other| self.crowd.meshes[*other].is_some())
            .collect();
        for _ in neighbours[node].len()..wanted {
            if free.is_empty() {
                return;
            }
            let chosen = free.swap_remove(self.crowd.random(free.len()));
            self.crowd.connect(node, chosen);
            neighbours[node].insert(chosen);
            neighbours[chosen].insert(node);
        }
    }

    fn is_honest(&self, node: usize) -> bool {
        self.crowd.conduct[node] == Conduct::Honest && self.crowd.meshes[node].is_some()
    }

    /// Lets honest nodes broadcast `messages` messages, a few each second, and returns them.
    fn talk(&mut self, messages: usize, mut meanwhile: impl FnMut(&mut Self)) -> Vec<usize> {
        let mut said = Vec::new();
        while said.len() < messages {
            let node = self.crowd.random(self.near.len());
            if self.is_honest(node) {
                said.push(self.crowd.say(node));
                self.crowd.pass(Duration::from_millis(200));
                meanwhile(self);
            }
        }
        self.crowd.pass(Duration::from_secs(10));
        said
    }

    /// Counts the honest nodes that missed a message despite an honest path from its author.
    fn missed(&self, said: &[usize]) -> usize {
        let neighbours = self.crowd.neighbours();
        let missed = said.iter().map(|message| {
            let reached = &self.crowd.fates[*message].reached;
            let author = *reached.iter().find(|(_, hops)| **hops == 0).unwrap().0;
            let all = component(&neighbours, author, |node| self.is_honest(node));
            all.keys().filter(|node| !reached.contains_key(node)).count()
        });
        missed.sum()
    }

    /// By how much more often than needed messages were pushed, in hundredths.
    fn redundancy(&self, said: &[usize]) -> u64 {
        let fates = said.iter().map(|message| &self.crowd.fates[*message]);
        let (pushes, needed) = fates.fold((0, 0), |(pushes, needed), fate| {
            (pushes + fate.pushes, needed + fate.reached.len() as u64 - 1)
        });
        (pushes * 100).saturating_sub(needed * 100) / needed
    }

    fn last_hop(&self, said: &[usize]) -> u32 {
        let hops = said.iter().filter_map(|it| self.crowd.fates[*it].reached.values().max());
        hops.copied().max().unwrap()
    }

    #[expect(clippy::print_stderr, reason = "figures, for whoever asks with --nocapture")]
    fn report(&self, what: &str, said: &[usize]) {
        let bytes = self.crowd.bytes / self.near.len() as u64 / self.crowd.fates.len() as u64;
        eprintln!(
            "{what}: {} messages, missed {}, redundancy {}.{:02}, last hop {}, diameter of the radio \
             graph {}, of the links {}, {bytes} bytes a node and message of 150",
            said.len(),
            self.missed(said),
            self.redundancy(said) / 100,
            self.redundancy(said) % 100,
            self.last_hop(said),
            diameter(&self.near, |node| self.is_honest(node)),
            diameter(&self.crowd.neighbours(), |node| self.is_honest(node)),
        );
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn gossip_has_low_redundancy_and_few_hops() {
    // The bound on hops is for a large network.
    let mut bar = Bar::with_links(300, 1, |_| Conduct::Honest, LinkKind::Stream, 0);
    let first = bar.talk(200, |_| {});
    bar.report("while the trees form", &first);
    let said = bar.talk(200, |_| {});
    bar.report("in steady state", &said);
    assert_eq!((bar.missed(&first), bar.missed(&said)), (0, 0));
    assert!(bar.redundancy(&said) < 50);
    assert!(bar.last_hop(&said) <= 2 * diameter(&bar.crowd.neighbours(), |_| true));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_fifth_of_all_datagrams_may_be_lost() {
    let mut bar = Bar::with_links(nodes(), 7, |_| Conduct::Honest, LinkKind::Datagram, 20);
    bar.talk(40, |_| {});
    let said = bar.talk(40, |_| {});
    bar.report("with 20 % of all datagrams lost", &said);
    assert_eq!(bar.missed(&said), 0);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn gossip_survives_churn() {
    let mut bar = Bar::new(2, |_| Conduct::Honest);
    bar.talk(100, |_| {});
    // Every second half a second's share of 10 % a minute leaves and others come back.
    let mut gone = Vec::new();
    let mut present = SortedSet::from_iter(0..nodes());
    let said = bar.talk(150, |bar| {
        if bar.crowd.random(10) == 0 {
            let leaver = bar.crowd.random(nodes());
            bar.crowd.stop(leaver);
            present.remove(&leaver);
            gone.push(leaver);
            if gone.len() > 5 {
                let back = gone.remove(0);
                bar.crowd.start(back);
            }
            bar.link_up();
        }
    });
    bar.report("with churn", &said);
    let missed: usize = said
        .iter()
        .map(|message| {
            let reached = &bar.crowd.fates[*message].reached;
            present.iter().filter(|node| !reached.contains_key(node)).count()
        })
        .sum();
    assert_eq!(missed, 0, "of those who were there all the time");
}

#[test]
fn gossip_crosses_a_healed_partition() {
    let mut bar = Bar::new(3, |_| Conduct::Honest);
    bar.talk(50, |_| {});
    let is_left = |node: usize| node.is_multiple_of(2);
    bar.crowd.cut(|one, other| is_left(one) != is_left(other));
    let near = bar.near.clone();
    for (node, neighbours) in bar.near.iter_mut().enumerate() {
        neighbours.retain(|other| is_left(*other) == is_left(node));
    }
    bar.link_up();
    let said = bar.talk(50, |_| {});
    bar.near = near;
    // A node without a free link closes one.
    for node in 0..40 {
        let other = *bar.near[node].iter().find(|it| is_left(**it) != is_left(node)).unwrap();
        bar.crowd.connect(node, other);
    }
    bar.crowd.pass(Duration::from_secs(10));
    bar.report("across a partition that has healed", &said);
    assert_eq!(bar.missed(&said), 0);
    let after = bar.talk(50, |_| {});
    bar.report("after it", &after);
    assert_eq!(bar.missed(&after), 0);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn gossip_survives_a_third_of_hostile_relays() {
    for (seed, conduct) in [(4, Conduct::BlackHole), (5, Conduct::Tamper), (6, Conduct::Poison)] {
        let conduct = |node| if node % 3 == 0 { conduct } else { Conduct::Honest };
        let mut bar = Bar::new(seed, conduct);
        let said = bar.talk(30, |_| {});
        bar.report(&std::format!("{:?}", conduct(0)), &said);
        assert_eq!(bar.missed(&said), 0);
    }
}
