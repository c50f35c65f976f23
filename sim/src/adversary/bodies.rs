//! Proposals with the wrong kind of body for their position: closing, opening or ordinary
//! (`protocol/docs/epochs.md`, E11).

use bitcraps_protocol::block::{Closing, Commitments, Height};
use bitcraps_protocol::chain::{Body, State, rules};
use bitcraps_protocol::consensus::{Block, Decided};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::Packet;
use bitcraps_protocol::wire::{List, decode, encode, limits};
use bytes::Bytes;

use super::forge::{Forger, proposals};

/// The prefix of an opening's body.
pub(super) const OPENING: [u8; 2] = [127, 1];

impl Forger {
    /// Returns a body of a random kind for the position of `block`, with the commitments that are
    /// most likely to be accepted. `None` if no epoch has ended yet and the kind needs an end.
    pub(super) fn misplaced_body(
        &self,
        block: &Block,
        history: &[Packet],
        state: &State,
        rng: &mut Rng,
    ) -> Option<(Bytes, Commitments)> {
        let empty = Body::decode(&[0; 4]).expect("four empty lists");
        let header = &block.header;
        let parent = proposals(history).find(|it| it.block.hash() == header.parent.hash);
        let before = parent.map_or(header.commitments, |it| it.block.header.commitments);
        let unchanged = Commitments { transactions: empty.root(), has_rolls: false, ..before };
        let end = end_in(block).or_else(|| state.ends().last().cloned());
        let kind = rng.below(4);
        // The previous closing body can only be executed in place of an opening, which is rare.
        let repeats = block.body.starts_with(&OPENING) && rng.below(4) > 0;
        match if repeats { 0 } else { kind } {
            0 => end.map(|end| (end.block.body, end.block.header.commitments)),
            1 => Some((self.closing_at(block)?.to_body(), unchanged)),
            2 => Some(([&OPENING[..], &encode(&(end?, empty))].concat().into(), unchanged)),
            _ => Some((empty.encode(), unchanged)),
        }
    }

    /// Returns a closing that nobody approved, with the current validators.
    fn closing_at(&self, block: &Block) -> Option<Closing> {
        let peers = self.validators.indexes().filter_map(|index| self.validators.peer(index));
        Some(Closing {
            last: block.header.parent,
            height: Height(block.header.height.0 - 1),
            epoch: Epoch(block.header.epoch.0 + 1),
            rules: rules::RECONFIGURATION,
            validators: List::new(peers.collect()).ok()?,
        })
    }
}

/// Returns the end that an opening carries.
pub(crate) fn end_in(block: &Block) -> Option<Decided> {
    let bytes = block.body.strip_prefix(&OPENING)?;
    decode::<(Decided, Body)>(bytes, limits::BODY_BYTES).ok().map(|(end, _)| end)
}
