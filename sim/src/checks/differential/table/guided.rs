//! The steps of a table pair with [`guided`] actions and dice.

use bitcraps_protocol::chain::{Operation, TableId};

use super::actions::guided;
use super::{Draws, PLAYERS, TablePair};

impl TablePair {
    /// Does one thing that fits the table's state, or sometimes takes any [step](Self::step).
    pub(crate) fn guided_step(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        if draws.rarely(if self.model.shooter.is_some() { 8 } else { 2 }) {
            return self.step(draws).map(drop);
        }
        if self.model.opened().is_err() {
            return self.settle_on(guided::dice(draws, &self.model)).map(drop);
        }
        let (player, operation) = guided::at_table(draws, TableId(1), &self.model, &PLAYERS);
        if matches!(operation, Operation::Roll { .. }) {
            self.close_window();
        }
        self.operate(player, &operation)
    }
}
