//! Lets the validators of a private network rotate its key, as their operators would.

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::event::Command;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::keyring::NetworkKey;
use bitcraps_protocol::wire::Hash;

use super::World;

/// Time after which a rotation that has not taken effect is proposed again.
pub(super) const RETRY_US: u64 = 12_000_000;

/// A rotation in progress. Its key is for all members except the excluded ones.
pub(super) struct Rotation<'a> {
    /// The nodes that take part, and must get the key.
    present: &'a SortedSet<usize>,
    validators: Vec<usize>,
    version: u32,
    proposal: Option<Hash>,
    proposals: usize,
    retry_us: u64,
    approved: SortedSet<usize>,
}

impl<'a> Rotation<'a> {
    pub(super) fn new(world: &World, present: &'a SortedSet<usize>, version: u32) -> Self {
        let validators = world.checks.validating().iter().copied();
        Self {
            present,
            validators: validators.filter(|it| present.contains(it)).collect(),
            version,
            proposal: None,
            proposals: 0,
            retry_us: 0,
            approved: SortedSet::new(),
        }
    }

    /// Proposes and approves the key, as far as that is due. Returns a full node that lacks it.
    pub(super) fn advance(&mut self, world: &mut World) -> Option<usize> {
        let has_key = |node: &usize| key_version(world, *node) >= self.version;
        let lacking =
            *self.present.range(..world.run_config.full_node_count()).find(|it| !has_key(it))?;
        if !self.validators.iter().any(has_key) && world.now.as_micros() >= self.retry_us {
            let proposer = *self.validators.get(self.proposals % self.validators.len().max(1))?;
            self.proposal = world.submit(proposer, command(world, proposer)).and_then(Result::ok);
            self.retry_us = world.now.as_micros() + RETRY_US;
            self.proposals += 1;
            self.approved = SortedSet::from([proposer]);
        }
        for node in &self.validators {
            if let Some(rotation) = self.proposal.filter(|_| !self.approved.contains(node))
                && let Some(Ok(_)) = world.submit(*node, Command::Endorse { rotation })
            {
                self.approved.insert(*node);
            }
        }
        Some(lacking)
    }
}

/// Returns the command for a key that all members get except the excluded ones. It decides on every
/// account, because a node that started from a snapshot cannot tell who is a member.
fn command(world: &World, proposer: usize) -> Command {
    let members = (0..world.run_config.member_count()).filter(|it| !world.excluded.contains(it));
    let with: Vec<PeerId> = members.map(|index| world.address(index).peer).collect();
    let accounts = world.node(proposer).into_iter().flat_map(|node| node.state().accounts());
    let excluded = world.excluded.iter().map(|index| world.address(*index).peer);
    let without = accounts.map(|(peer, _)| peer).chain(excluded).filter(|it| !with.contains(it));
    Command::Rotate { without: without.collect(), with }
}

/// Returns the version of the newest network key that a node has saved.
pub(super) fn key_version(world: &World, node: usize) -> u32 {
    world.nodes[node].keys.keys.first().map_or(0, NetworkKey::version)
}
