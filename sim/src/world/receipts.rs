//! Checks that a node that reports a roll as settled can recompute it and prove it.

use bitcraps_protocol::chain::TableId;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Dice, Round};
use bitcraps_protocol::identity::Epoch;
use bitcraps_protocol::node::Node;
use bitcraps_protocol::receipt::{Asked, BuildReceiptError, MAGIC_4, Receipt, Trust};

use super::World;
use crate::checks::Check;

/// Number of rolls in a run that are recomputed, and of receipts in an epoch that are verified.
/// Redrawn rolls are always checked.
const ROLLS: usize = 48;
const RECEIPTS: usize = 2;

/// The rolls that were checked, each with the epoch of the node that settled it first.
pub(super) type Checked = SortedMap<(TableId, Round), Epoch>;

impl World {
    /// Checks a roll at the first sound full node that settles it.
    pub(super) fn check_receipt(&mut self, index: usize, table: TableId, round: Round, dice: Dice) {
        // A canary must be caught by the check that it was made for.
        let is_redrawn = self.unconfirmed.redrawn.contains(&(table, round));
        let is_due = (is_redrawn || self.receipts.len() < ROLLS) && !self.run_config.is_flawed();
        let Some(node) = self.node(index) else { return };
        if !is_due || self.receipts.contains_key(&(table, round)) {
            return;
        }
        let epoch = node.header().epoch;
        // Receipts are verified with real signatures only.
        let verifies = !self.run_config.stand_in
            && (is_redrawn || self.receipts.values().filter(|it| **it == epoch).count() < RECEIPTS);
        let checked = check(node, table, round, dice, verifies).and_then(|receipt| {
            let Some(receipt) = receipt.filter(|_| is_redrawn) else { return Ok(false) };
            let names_dealers = receipt.encode().starts_with(MAGIC_4);
            names_dealers.then_some(true).ok_or_else(|| "its receipt hides the redraw".to_owned())
        });
        match checked {
            Ok(true) => self.count("receipt of a redrawn roll verified"),
            Ok(false) => {}
            Err(why) => {
                let message = format!("roll {round} at table {} is settled, but {why}", table.0);
                self.violate(Check::Client, index, message);
            }
        }
        self.receipts.insert((table, round), epoch);
    }
}

/// Recomputes a roll. Returns its receipt, if one was verified.
fn check(
    node: &Node,
    table: TableId,
    round: Round,
    dice: Dice,
    verifies: bool,
) -> Result<Option<Receipt>, String> {
    let recomputed = match node.rolls().thrown(table, round) {
        Ok(thrown) => thrown.settle().0.dice,
        // The dice were thrown before the snapshot that the node began with.
        Err(BuildReceiptError::Unknown) => return Ok(None),
        Err(why) => return Err(format!("its history says: {why}")),
    };
    if recomputed != dice {
        return Err(format!("its history has {recomputed} instead of {dice}"));
    }
    // There is no material until a block at or after the roll has a finalization of its own.
    let material = node.rolls().material(table, round).ok().filter(|_| verifies);
    let Some(material) = material else { return Ok(None) };
    let receipt = material.receipt(None).map_err(|why| format!("it has no receipt: {why}"))?;
    let asked = Asked { table: Some(table), round: Some(round), player: None };
    let verdict = receipt.verify(Trust::Genesis(node.genesis()), &asked);
    verdict.result.map_err(|why| format!("its receipt does not verify: {why}"))?;
    Ok(Some(receipt))
}
