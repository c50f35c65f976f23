//! The proof that a tournament's rolls belong to the night that its record names.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::chain::game::Game;
use crate::chain::{StateEntry, StateKey, StateProof};
use crate::identity::PeerId;
use crate::wire::{Hash, decode, encode, limits};

/// A game's entry in the state of its night's first roll, with the Merkle proof. It fixes the night's
/// number, start and table.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anchor(Vec<u8>);

impl Anchor {
    pub(super) fn new(game: &StateEntry, proof: &StateProof) -> Self {
        Self(encode(&(game, proof)))
    }

    /// Returns the game, if it is that of `host` in the state with this `root`.
    pub(crate) fn game(&self, host: PeerId, root: &Hash) -> Option<Game> {
        let (entry, proof): (StateEntry, StateProof) = decode(&self.0, limits::BODY_BYTES).ok()?;
        let is_proved = proof.verify(root, &StateKey::Game(host), &entry);
        let StateEntry::Game(game) = entry else { return None };
        is_proved.then_some(*game)
    }
}
