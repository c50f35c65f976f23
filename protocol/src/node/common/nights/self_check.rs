//! Checks the followed games and the requests about them against `docs/nights.md`.

use super::Nights;
use crate::identity::PeerId;
use crate::self_check::{Checked, OpenLinks, at_most, ensure};

const MAX_GAMES: usize = 8;

impl Nights {
    pub(crate) fn self_check(&self, open: &OpenLinks) -> Checked {
        let relayed = self.games.iter().filter(|game| game.relayed_since.is_some()).count();
        at_most("games that are followed for peers", relayed, MAX_GAMES)?;
        at_most("games that are followed for the driver", self.games.len() - relayed, MAX_GAMES)?;
        let follows =
            |host: &PeerId| self.games.iter().filter(|game| game.night.host == *host).count();
        for game in &self.games {
            ensure!(follows(&game.night.host) == 1, "a game is followed twice");
        }
        open.include("an exchange of night records", self.links.keys().copied())?;
        for link in self.links.values() {
            at_most("games that one peer watches", link.watched.len(), 2 * MAX_GAMES)?;
            let is_stale = link.asked.keys().any(|host| follows(host) == 0);
            ensure!(!is_stale, "a request outlives the interest in its game");
        }
        ensure!(self.outbox.is_empty(), "a message about night records is not sent");
        self.archive.self_check(|host| follows(host) > 0)
    }
}
