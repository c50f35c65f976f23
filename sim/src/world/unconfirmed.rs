//! Checks the policy for dice under a key that may still be retired: a node reports them with their
//! settlement, and not before (`protocol/docs/epochs.md`, "Frozen rolls").
//!
//! Dice that are reported early do harm only if their roll is redrawn, which few runs reach.

use bitcraps_protocol::block::View;
use bitcraps_protocol::chain::{PendingRoll, State, TableId};
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Round;

use super::World;
use crate::checks::Check;

/// The rolls that the policy concerns.
#[derive(Debug, Default)]
pub(super) struct Unconfirmed {
    /// The rolls whose dice a process has reported during the current event.
    reported: Vec<(usize, TableId, View)>,
    /// The rolls whose coin a process knows and must withhold, by node, life and table.
    withheld: SortedMap<(usize, u32, TableId), PendingRoll>,
    /// The rolls that were carried over into a later epoch.
    pub(super) redrawn: SortedSet<(TableId, Round)>,
}

impl World {
    /// Notes that a sound full node reports dice.
    pub(super) fn note_rolled(&mut self, node: usize, table: TableId, view: View) {
        self.unconfirmed.reported.push((node, table, view));
        self.unconfirmed.withheld.remove(&(node, self.nodes[node].life, table));
    }

    /// Checks that a sound full node has reported the dice that it withheld, now that it settles them.
    pub(super) fn check_released(&mut self, index: usize, table: TableId, round: Round) {
        let withheld = self.unconfirmed.withheld.remove(&(index, self.nodes[index].life, table));
        let epoch = self.node(index).map(|node| node.state().meta().epoch);
        if withheld.is_some_and(|roll| roll.round == round && Some(roll.epoch) == epoch) {
            let message =
                format!("it settles roll {round} at table {} without reporting its dice", table.0);
            self.violate(Check::Client, index, message);
        }
    }

    /// Checks the dice that a node has reported during an event.
    pub(super) fn check_withheld(&mut self, index: usize) {
        let reported = self.unconfirmed.reported.extract_if(.., |(by, ..)| *by == index);
        let reported: Vec<_> = reported.map(|(_, table, view)| (table, view)).collect();
        let Some(node) = self.node(index).filter(|_| !reported.is_empty()) else { return };
        let early = at_risk(node.state()).find(|roll| reported.contains(&(roll.table, roll.view)));
        if let Some(PendingRoll { table, round, .. }) = early {
            let message = format!(
                "it reports roll {round} at table {} before its settlement, although it may be \
                 redrawn",
                table.0
            );
            self.violate(Check::Dice, index, message);
        }
    }

    /// Notes the rolls that a sound node withholds or has carried over, after a final block.
    pub(super) fn note_withheld(&mut self, index: usize) {
        let Some(node) = self.node(index) else { return };
        let rolls: Vec<PendingRoll> = at_risk(node.state()).collect();
        if rolls.is_empty() {
            return;
        }
        let epoch = node.state().meta().epoch;
        let known: Vec<View> = node.coin_proofs().iter().map(|proof| proof.view).collect();
        for roll in rolls {
            let key = (index, self.nodes[index].life, roll.table);
            if roll.epoch < epoch {
                self.unconfirmed.redrawn.insert((roll.table, roll.round));
            } else if known.contains(&roll.view)
                && self.unconfirmed.withheld.insert(key, roll) != Some(roll)
            {
                self.count("dice withheld");
            }
        }
    }
}

/// Returns the pending rolls whose key is retired, or lacks the attestation of a validator.
fn at_risk(state: &State) -> impl Iterator<Item = PendingRoll> {
    state.meta().pending.iter().copied().filter(|roll| {
        state.generation().is_some_and(|key| {
            (roll.epoch, roll.key_version) != (key.epoch, key.version)
                || key.attested.len() < key.members.len()
        })
    })
}
