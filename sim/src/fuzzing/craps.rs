//! Compares one table of the core with the oracle's model of it.

use bitcraps_protocol::fuzzing::Choices;

use crate::checks::differential::{Draws, TablePair};

/// More steps make inputs slower and find nothing that fewer do not.
const STEPS: usize = 256;

/// The input selects house rules, a bank, player actions and dice. The core and the oracle must
/// accept the same rules and actions, and agree on every price, payout and field of the table. The
/// last byte is the step at which the table is converted to rules 3.
pub fn craps(bytes: &[u8]) {
    if let Err(difference) = play(&mut Choices::new(bytes), bytes.last().copied()) {
        panic!("{difference}");
    }
}

fn play(choices: &mut Choices<'_>, hosted_from: Option<u8>) -> Result<(), String> {
    let mut tables = TablePair::open(&mut Draws(&mut |end| choices.below(end)))?;
    for step in 0..STEPS {
        if choices.is_over() {
            break;
        }
        if hosted_from.map(usize::from) == Some(step) {
            tables.host();
        }
        tables.step(&mut Draws(&mut |end| choices.below(end)))?;
    }
    tables.compare()
}

/// Random games: any bytes make mostly legal actions.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    super::random_inputs("craps", 1_024)
}
