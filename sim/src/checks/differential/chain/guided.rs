//! The steps of a chain pair with operations that fit its tables and games. Each is executed at
//! once, so that the next one can depend on it.

use bitcraps_protocol::chain::game::GameOperation;
use bitcraps_protocol::chain::{Nonce, Operation, Transaction, ValidatorCard};
use bitcraps_protocol::craps::Player;
use bitcraps_protocol::identity::PeerId;

use super::actions::guided;
use super::{Actor, ChainPair, Draws};

/// The number of views among which a roll chooses. Each has another coin, and so other dice.
const ROLL_VIEWS: u64 = 64;

impl<'a> ChainPair<'a> {
    /// Executes an operation that fits the state, or sometimes takes any [step](Self::step).
    pub(crate) fn guided_step(&mut self, draws: &mut Draws<'_>) -> Result<(), String> {
        if self.model.must_close() {
            return Ok(());
        }
        let (actor, operation) = match (draws.below(16), self.model.tables.iter().next()) {
            (0..12, Some((id, table))) => {
                let players =
                    Vec::from_iter(self.actors.iter().map(|it| Player(it.address.peer.0)));
                let (player, operation) = guided::at_table(draws, *id, &table.game, &players);
                (self.actor_of(&PeerId(player.0)).expect("only actors play"), operation)
            }
            (12 | 13, _) => self.in_game(draws),
            (14, _) => self.application(draws),
            _ => return self.step(draws),
        };
        if let Operation::Roll { table, .. } = operation {
            self.slot.time.0 += self.model.tables[&table].game.rules().window_ms;
            self.slot.view.0 += draws.below(ROLL_VIEWS);
        }
        let nonce = self.chain.next_nonce(&actor.address.peer).unwrap_or(Nonce(1));
        let transaction =
            Transaction { sender: actor.address, nonce, expires: self.slot.height, operation };
        self.offer(transaction.sign(&actor.keypair, self.chain.network()))?;
        self.plain_block()?;
        if !self.model.pending.is_empty() && !draws.rarely(8) {
            self.plain_block()?;
        }
        Ok(())
    }

    /// An application to validate, or its removal by the applicant, a validator or anybody.
    fn application(&self, draws: &mut Draws<'_>) -> (&'a Actor, Operation) {
        let actor = self.actor(draws);
        let applicants = self.model.applicants.iter().map(|it| it.card.address.peer);
        let Some(applicant) = draws.any(applicants).filter(|_| !draws.rarely(4)) else {
            let card = ValidatorCard::new(&actor.keypair, actor.address.proof).into();
            return (actor, GameOperation::Apply { card }.into());
        };
        let senders = [self.actor_of(&applicant).unwrap_or(actor), &self.actors[0], actor];
        (draws.pick(&senders), GameOperation::RemoveApplicant { applicant }.into())
    }
}
