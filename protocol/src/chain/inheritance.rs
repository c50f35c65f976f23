//! The accounts that a successor network takes over from its predecessor's last final state
//! (`docs/epochs.md`, N1, N2 and N6). Whether that state was final is the concern of `succession`.

use alloc::vec::Vec;
use core::cmp::Reverse;

use serde::{Deserialize, Serialize};

use super::state::{Name, State, StateEntry, StateKey};
use crate::block::{BlockHash, Header, Height};
use crate::collections::SortedMap;
use crate::craps::Chips;
use crate::identity::{NetworkId, PeerId};
use crate::wire::encode;

/// The part of a successor's genesis that continues its predecessor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inheritance {
    /// The predecessor's id.
    pub network: NetworkId,
    /// The height of the block whose state is continued.
    pub height: Height,
    /// The hash of that block.
    pub block: BlockHash,
    /// The accounts with chips or a name, in key order. A full genesis lacks the smallest ones.
    pub heirs: Vec<Heir>,
}

/// An inherited account. It needs no proof of work, because the predecessor has checked it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heir {
    /// The account's key.
    pub peer: PeerId,
    /// Its balance, stakes, banks and escrow together.
    pub balance: Chips,
    /// Its name, with the time at which it was chosen.
    pub name: Option<Name>,
}

impl Inheritance {
    /// Derives the inheritance from `state`, the state after the block with this `header`.
    pub fn of(header: &Header, state: &State) -> Self {
        let mut balances: SortedMap<PeerId, Chips> = SortedMap::new();
        for (key, entry) in state.entries_from(StateKey::Meta) {
            for (owner, chips) in owners(key, entry) {
                if chips == Chips::ZERO {
                    continue;
                }
                let balance = balances.entry(owner).or_default();
                *balance = balance.checked_add(chips).expect("a state's chips fit in 64 bits");
            }
        }
        for (peer, _) in state.names() {
            balances.entry(peer).or_default();
        }
        let heir = |(peer, balance)| Heir { peer, balance, name: state.name(&peer).cloned() };
        Self {
            network: header.network,
            height: header.height,
            block: header.hash(),
            heirs: balances.into_iter().map(heir).collect(),
        }
    }

    /// Leaves out accounts in order of balance and key, until the encoding is `bytes` shorter.
    /// Otherwise one player could prevent every successor by spreading chips over many keys.
    pub(super) fn shrink_by(&mut self, bytes: usize) {
        // The list's length prefix is a varint, so it may get shorter too.
        let prefix_bytes = |count: usize| encode(&(count as u64)).len();
        let (count, mut freed) = (self.heirs.len(), 0);
        self.heirs.sort_unstable_by_key(|heir| Reverse((heir.balance, heir.peer)));
        while freed + prefix_bytes(count) - prefix_bytes(self.heirs.len()) < bytes
            && let Some(smallest) = self.heirs.pop()
        {
            freed += encode(&smallest).len();
        }
        self.heirs.sort_unstable_by_key(|heir| heir.peer);
    }

    /// The inherited account with this key, if there is one.
    pub fn heir(&self, peer: &PeerId) -> Option<&Heir> {
        self.heirs.get(self.heirs.binary_search_by_key(peer, |heir| heir.peer).ok()?)
    }

    /// The inherited chips of `peer`.
    pub fn balance(&self, peer: &PeerId) -> Chips {
        self.heir(peer).map_or(Chips::ZERO, |heir| heir.balance)
    }
}

/// Splits the chips of a state entry by owner.
fn owners(key: &StateKey, entry: &StateEntry) -> Vec<(PeerId, Chips)> {
    match (key, entry) {
        (_, StateEntry::Table(open)) => {
            open.table.refunds().map(|(player, chips)| (PeerId(player.0), chips)).collect()
        }
        (StateKey::Account(owner) | StateKey::Game(owner), _) => [(*owner, entry.chips())].into(),
        _ => {
            assert_eq!(entry.chips(), Chips::ZERO, "every chip has an owner");
            Vec::new()
        }
    }
}
