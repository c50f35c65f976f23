//! Backups of the validators' disks, and the two ways in which people put them back.

use std::collections::BTreeMap;

use bitcraps_protocol::block::BlockHash;
use bitcraps_protocol::event::{Position, Record};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::Node;

use crate::disk::Disk;
use crate::world::World;

/// How a validator goes back in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    /// Its data directory returns from a system backup, and nobody tells the node.
    Copy,
    /// The operator restores its blocks without its votes, and overrides the loss.
    Restore,
}

/// The disks of all validators at one instant.
#[derive(Clone, Debug)]
pub(super) struct Backup {
    /// Each disk, and whether its node had lost an earlier journal.
    disks: BTreeMap<usize, (Disk, bool)>,
    /// The host's final block, and the ends of the epochs before it.
    tip: BlockHash,
    ends: Vec<BlockHash>,
}

impl Backup {
    pub(super) fn take(world: &World, host: usize) -> Self {
        let node = world.node(host).expect("the host runs");
        let copy =
            |index: usize| (index, (world.places[index].disk.clone(), world.places[index].lost));
        let disks = validators_of(world, node).into_iter().map(copy).collect();
        Self { disks, tip: node.header().hash(), ends: ends_of(node) }
    }

    pub(super) fn validators(&self) -> impl Iterator<Item = usize> {
        self.disks.keys().copied()
    }

    pub(super) const fn tip(&self) -> BlockHash {
        self.tip
    }

    /// Whether the chain of `node` has passed through the epoch of this backup.
    pub(super) fn shares_epoch_with(&self, node: &Node) -> bool {
        ends_of(node).starts_with(&self.ends)
    }

    /// Replaces the disk of a stopped validator.
    pub(super) fn put_back(&self, world: &mut World, node: usize, method: Method) {
        let (disk, was_lost) = &self.disks[&node];
        let it = &mut world.places[node];
        it.promises.clear();
        it.lost = *was_lost || method == Method::Restore;
        it.overrides = method == Method::Restore;
        match method {
            Method::Copy => {
                it.disk = disk.clone();
                world.count("validator started from an old copy");
            }
            Method::Restore => {
                it.disk.wipe();
                let (_, records) = disk.image().expect("the disk is intact");
                let blocks = entries(&records).filter(Entry::proves_itself);
                for (position, entry) in (0..).map(Position).zip(blocks) {
                    it.disk.append(position, entry.without_votes().to_record());
                }
                world.count("validator restored from a backup");
            }
        }
    }
}

/// Returns the validators of the epoch of `node`.
pub(super) fn validators_of(world: &World, node: &Node) -> Vec<usize> {
    let validators = node.validators().0;
    let peers = validators.indexes().filter_map(|index| validators.peer(index));
    peers.filter_map(|peer| world.node_of_peer(&peer)).collect()
}

/// Returns the last final block in a journal.
pub(super) fn last_block(disk: &Disk) -> Option<BlockHash> {
    entries(disk.records()).rev().find_map(|entry| {
        let Entry::Decided(decided) = entry else { return None };
        Some(decided.block.hash())
    })
}

fn entries(records: &[Record]) -> impl DoubleEndedIterator<Item = Entry> {
    records.iter().filter_map(|record| Entry::from_bytes(&record.bytes).ok())
}

fn ends_of(node: &Node) -> Vec<BlockHash> {
    node.state().ends().map(|end| end.block.hash()).collect()
}
