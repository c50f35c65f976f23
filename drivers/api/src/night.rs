//! The off-chain state of a night in a game's JSON. Its rules are in [`bitcraps_protocol::night`].

use alloc::vec::Vec;

use bitcraps_protocol::night::HostChat;
pub use bitcraps_protocol::night::{
    Alarm, Award, AwardKind, BACK, BREAK, BREAKS_OFF, BREAKS_ON, Change, ChangeKind, Check, Claim,
    Hold, HoldKind, NextBreak, NightGoal, NightPlan, REMATCH, RebuyLimit, STOPPED, Score,
    Tournament,
};
#[doc(hidden)]
pub use bitcraps_protocol::night::{NightResults, Term, counted, is_signal};

use crate::{GameView, LineView};

impl HostChat for GameView {
    type Line = LineView;

    fn host_texts<'a>(&self, lines: &'a [LineView]) -> Vec<&'a str> {
        let since_start = lines.iter().rev().take_while(|line| line.at_ms >= self.started_ms);
        let own = since_start.filter(|line| line.from == self.host.peer);
        own.map(|line| line.text.as_str()).collect()
    }

    fn buy_in(&self) -> u64 {
        self.buy_in
    }

    fn link_buy_in(&self) -> u64 {
        self.invitation.as_ref().map_or(0, |link| link.buy_in)
    }
}

impl GameView {
    /// Returns the terms and scores, if the night is known to be a tournament.
    #[cfg(feature = "std")]
    pub fn tournament(&self) -> Option<&Tournament> {
        self.plan.as_ref()?.tournament.as_ref()
    }

    /// Whether the night waits for the host to say that everybody is in.
    #[cfg(feature = "std")]
    pub fn is_in_lobby(&self) -> bool {
        self.paused && self.plan.as_ref().is_some_and(|plan| plan.lobby && plan.hold.is_none())
    }

    /// Marks bettors, latecomers, scores and received chips. Once the table has closed, undoes later
    /// arrivals and re-buys in tonight's standings. Ignores the results of another night.
    #[doc(hidden)]
    pub fn apply(&mut self, results: &NightResults) {
        if self.started_ms != results.started_ms {
            return;
        }
        if self.round.is_none()
            && let Some(closed) = &results.closed
        {
            self.tonight.players.retain_mut(|row| {
                closed.get(&row.player.peer).map(|bought_in| row.bought_in = *bought_in).is_some()
            });
        }
        for row in self.tonight.players.iter_mut().chain(&mut self.overall.players) {
            row.has_bet |= results.bettors.contains(&row.player.peer);
        }
        for row in &mut self.tonight.players {
            let key = &row.player.peer;
            row.received = results.received_by(key).unwrap_or(row.received);
            if let Some(tournament) = &results.tournament {
                let score = tournament.score(key);
                row.score = score.map(|own| own.score);
                row.missed = score.map(|own| own.missed);
                row.roll_off = tournament.roll_off(key);
                row.is_banned = tournament.banned.contains(key);
                row.is_late = results.is_late(key);
            } else {
                row.is_late |= results.is_late(key);
            }
        }
        self.rank_players();
    }
}
