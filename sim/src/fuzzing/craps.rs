//! Compares one table of the core with the oracle's model of it.

use bitcraps_protocol::fuzzing::Choices;

use super::explanation::run_explained;
use super::guided;
use crate::checks::differential::{Draws, TablePair};
use crate::oracle::Table;

/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 256;

/// The input selects house rules, a bank, player actions and dice. The core and the oracle must
/// accept the same rules and actions, and agree on every price, payout and field of the table. The
/// last byte is the step at which the table is converted to rules 3.
///
/// After the prefix `guided:`, actions and dice build on the bets that are up. If the next byte is
/// even, the table has rules 3 from the start.
pub fn craps(bytes: &[u8]) {
    run_explained(check, bytes);
}

fn check(bytes: &[u8]) {
    if let Err(difference) = play(bytes, |_| {}) {
        panic!("{difference}");
    }
}

/// Plays an input, and calls `observe` after each step.
pub(super) fn play(bytes: &[u8], mut observe: impl FnMut(&Table)) -> Result<(), String> {
    let (bytes, is_guided) = guided::split(bytes);
    let mut choices = Choices::new(bytes);
    let starts_hosted = is_guided && choices.byte().is_multiple_of(2);
    let hosted_from = if starts_hosted { Some(0) } else { bytes.last().copied() };
    let mut tables = TablePair::open(&mut Draws(&mut |end| choices.below(end)))?;
    for step in 0..STEPS {
        if choices.is_over() {
            break;
        }
        if hosted_from.map(usize::from) == Some(step) {
            tables.host();
        }
        let mut below = |end| choices.below(end);
        if is_guided {
            tables.guided_step(&mut Draws(&mut below))?;
        } else {
            tables.step(&mut Draws(&mut below))?;
        }
        observe(&tables.model);
    }
    tables.compare()
}

/// Random games: any bytes make mostly legal actions.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    guided::seeds("craps", 1_024)
}
