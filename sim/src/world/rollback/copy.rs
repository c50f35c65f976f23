//! Backups of the validators' disks, and the ways in which people put them back.

use std::fmt;

use bitcraps_protocol::block::{BlockHash, View};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::event::{Position, Record};
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::Node;
use serde::{Deserialize, Serialize};

use crate::world::World;
use bitcraps_protocol::cluster::Disk;

/// How a validator goes back in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Method {
    /// Its data directory returns from a system backup, and nobody tells the node.
    Copy,
    /// The operator restores its blocks without its votes, and overrides the loss.
    Restore,
    /// Its disk is rolled back, and the operator passes `--accept-lost-journal`.
    AcceptedCopy,
}

/// The words between a node and the number of a backup.
impl fmt::Display for Method {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Copy => "starts unawares from the old copy in backup",
            Self::Restore => "is restored from backup",
            Self::AcceptedCopy => "starts with --accept-lost-journal from the old copy in backup",
        })
    }
}

/// The disks of all validators at one instant.
#[derive(Clone, Debug)]
pub(crate) struct Backup {
    number: u8,
    /// Each disk, and whether its node had lost an earlier journal.
    disks: SortedMap<usize, (Disk, bool)>,
    /// The host's final block, and the ends of the epochs before it.
    tip: BlockHash,
    view: View,
    ends: Vec<BlockHash>,
}

impl Backup {
    pub(crate) fn take(world: &World, host: usize, number: u8) -> Self {
        let node = world.node(host).expect("the host runs");
        let copy =
            |index: usize| (index, (world.nodes[index].disk.clone(), world.nodes[index].lost));
        let disks = validators_of(world, node).into_iter().map(copy).collect();
        Self {
            number,
            disks,
            tip: node.header().hash(),
            view: node.header().view,
            ends: ends_of(node),
        }
    }

    pub(super) fn validators(&self) -> impl Iterator<Item = usize> {
        self.disks.keys().copied()
    }

    pub(super) const fn tip(&self) -> BlockHash {
        self.tip
    }

    pub(super) const fn view(&self) -> View {
        self.view
    }

    /// Returns the last final block on each disk.
    pub(super) fn tips(&self) -> impl Iterator<Item = BlockHash> {
        self.disks.values().filter_map(|(disk, _)| last_block(disk))
    }

    /// Whether the chain of `node` has passed through the epoch of this backup.
    pub(super) fn shares_epoch_with(&self, node: &Node) -> bool {
        ends_of(node).starts_with(&self.ends)
    }

    /// Replaces the disk of a stopped validator, and starts it.
    pub(super) fn start(&self, world: &mut World, node: usize, method: Method) {
        self.put_back(world, node, method);
        let block = last_block(&world.nodes[node].disk).unwrap_or(self.tip);
        let block = world.history.branches.describe(block);
        let kind = if method == Method::Restore { "Restore" } else { "Old copy" };
        world.log(Some(node), format!("{kind} from backup {}, which ends in {block}", self.number));
        world.history.views.insert(node, self.view);
        world.start(node);
        world.recorder.went_back(world.now, node, world.nodes[node].height.0);
    }

    /// Replaces the disk of a stopped validator.
    pub(crate) fn put_back(&self, world: &mut World, node: usize, method: Method) {
        let (disk, was_lost) = &self.disks[&node];
        let it = &mut world.nodes[node];
        it.promises.clear();
        it.lost = *was_lost || method == Method::Restore;
        it.overrides = method != Method::Copy;
        match method {
            Method::Copy => {
                it.disk = disk.clone();
                world.count("validator started from an old copy");
            }
            Method::AcceptedCopy => {
                it.disk = disk.clone();
                world.count("operator accepted an old copy");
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
    entries(&disk.records).rev().find_map(|entry| {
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
