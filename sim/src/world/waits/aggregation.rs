//! The wait for the dice if votes, and with them the coin shares, go only to an aggregator.

use bitcraps_protocol::craps::Phase;

use super::bound::{FIRST_TIMEOUT, SHARE_REQUEST};
use super::{Calm, Outcome};

/// The script ends after this many coins whose shares were kept, or after the most rounds.
const KEPT_COINS: u32 = 3;
const MAX_ROUNDS: u32 = 48;

const ROUND: &str = "wait for a roll among hostile aggregators";

impl Calm<'_> {
    /// The script `kept-shares`: each coin needs the shares of all honest validators.
    pub(super) fn kept_shares(&mut self) -> Outcome {
        self.first_key()?;
        let player = crate::plan::first_honest(&self.world.roles);
        let seat = self.sit(player)?;
        // The last validator sees the finalization, and its share arrives.
        let coin_bound = self.bound().and(SHARE_REQUEST).blocks(1);
        // A hostile leader that lacks the coin has nothing to propose.
        let round_bound = self.round_bound(player).times(self.tolerated() as u32, FIRST_TIMEOUT);
        let mut kept = 0;
        for _ in 0..MAX_ROUNDS {
            let seen = self.world.stopwatch.to_dice.len();
            let mut play = seat.play_round(self.world);
            self.expect(ROUND, player, &round_bound, |world| {
                matches!(seat.table(world).phase(), Phase::Rolling { .. }) || play(world)
            })?;
            let final_at = self.world.now;
            self.expect("wait for the coin of a final roll", player, &coin_bound, |world| {
                world.stopwatch.to_dice.len() > seen
            })?;
            if self.world.now.since(final_at) >= SHARE_REQUEST.1 * 9 / 10 {
                self.world.count("wait for shares that an aggregator kept");
                kept += 1;
            }
            self.expect(ROUND, player, &round_bound, play)?;
            if kept == KEPT_COINS {
                break;
            }
        }
        Ok(())
    }
}
