//! Checks that a sound node holds what the others may need from it: its share of the dice key, its
//! shares of the coins that final rolls wait for, and the ends of earlier epochs.
//!
//! A network shows that one of these is missing only when too few other nodes have it.

use bitcraps_protocol::beacon::DiceKeyId;
use bitcraps_protocol::block::ValidatorIndex;
use bitcraps_protocol::chain::PendingRoll;
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::node::Node;

use super::World;
use crate::checks::Check;

impl World {
    /// Checks a node that has executed all actions of an event.
    pub(super) fn check_duties(&mut self, index: usize) {
        let Some(node) = self.node(index) else { return };
        let (share, end) = (missing_share(node), missing_end(node));
        if let Some(message) = share {
            self.violate(Check::Dice, index, message);
        }
        if let Some(Epoch(epoch)) = end {
            self.violate(
                Check::Liveness,
                index,
                format!("it cannot serve the end of epoch {epoch}"),
            );
        }
    }
}

/// Describes a share that a validator must have, if it lacks one (rule R2).
fn missing_share(node: &Node) -> Option<String> {
    let (state, own) = (node.state(), node.address().peer);
    let key = DiceKeyId { epoch: state.meta().epoch, version: state.meta().dice_key? };
    let is_holder = match state.generation() {
        Some(generation) => {
            let index = generation.members.iter().position(|member| member.peer == own)?;
            generation.attested.contains(&ValidatorIndex(index as u16))
        }
        None => node.genesis().validators.iter().any(|card| card.address.peer == own),
    };
    if !node.has_key_share(key).filter(|_| is_holder)? {
        return Some(format!("it has not opened its share of {key:?}, and is not about to"));
    }
    let is_withheld = |roll: &&PendingRoll| {
        roll.key_version == key.version && node.has_coin_share(key, roll.view) == Some(false)
    };
    let roll = state.meta().pending.iter().find(is_withheld)?;
    Some(format!("it has no share of the coin of view {}, whose roll is final", roll.view))
}

/// Returns an earlier epoch whose end the node does not have (rule E9).
fn missing_end(node: &Node) -> Option<Epoch> {
    (0..node.validators().1.epoch.0).map(Epoch).find(|epoch| !node.has_end(*epoch))
}
