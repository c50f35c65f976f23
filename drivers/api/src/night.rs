//! The off-chain state of a night in a game's JSON. Its rules are in [`bitcraps_protocol::night`].

use alloc::string::ToString as _;
use alloc::vec::Vec;
use core::cmp::Reverse;

use bitcraps_protocol::chain::State;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::{NightResults, Row, standings};
#[cfg(feature = "std")]
use bitcraps_protocol::night::{NightView, Tournament};

use crate::names::Directory;
use crate::{GameView, PersonView, RankView, StandingsView};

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

    /// Adds the night's plan, and ranks both standings with its results. A member whom the host has
    /// forgotten gets a row without `last_night`, a name or chips.
    #[cfg(feature = "std")]
    #[doc(hidden)]
    pub fn apply(&mut self, mut night: NightView) {
        // A restore has opened the table again.
        if self.round.is_some() && night.results.closed.take().is_some() {
            night.results.nets.clear();
        }
        let mut season = NightResults { bettors: night.season_bettors, ..NightResults::default() };
        season.bettors.extend(&night.results.bettors);
        self.rank(&night.results, &season);
        self.plan = Some(night.plan);
    }

    /// Ranks both standings, each with its results.
    #[doc(hidden)]
    pub fn rank(&mut self, tonight: &NightResults, overall: &NightResults) {
        let host = self.host.key();
        self.tonight.rank(host, tonight);
        self.overall.rank(host, overall);
    }
}

impl PersonView {
    /// Returns the key; all zeros if [`peer`](Self::peer) is none.
    pub fn key(&self) -> PeerId {
        self.peer.parse().unwrap_or_default()
    }
}

impl StandingsView {
    /// Lists the rows of a screen or a file, in their order.
    pub fn shown(&self) -> impl Iterator<Item = &RankView> {
        let rows = self.players.iter().filter(|row| !row.is_hidden);
        rows.clone().filter(|row| row.place.is_some()).chain(rows.filter(|row| row.place.is_none()))
    }

    /// Lists the rows of the players whom the host has forgotten.
    #[doc(hidden)]
    pub fn forgotten(&mut self) -> impl Iterator<Item = &mut RankView> {
        self.players.iter_mut().filter(|row| row.last_night.is_none())
    }

    /// Adds the labels and chips of those players.
    #[doc(hidden)]
    pub fn describe_forgotten(&mut self, state: &State) {
        let names = Directory::of(state);
        for row in self.forgotten() {
            let key = row.player.key();
            row.player.called = names.label(&key);
            row.chips = state.account(&key).unwrap_or_default().balance.0;
        }
    }

    fn rank(&mut self, host: PeerId, results: &NightResults) {
        let before = core::mem::take(&mut self.players);
        let rows = before
            .iter()
            .map(|own| Row::new(own.player.key(), own.bought_in, own.net, own.on_table > 0));
        let rows = Vec::from_iter(rows);
        let keys = Vec::from_iter(rows.iter().map(|row| row.key));
        for row in standings(host, rows, results) {
            let chain = keys.iter().position(|key| *key == row.key).map(|index| &before[index]);
            self.others_net -= row.net - chain.map_or(0, |own| own.net);
            let unlisted = || PersonView { peer: row.key.to_string(), called: row.key.short() };
            let ranked = RankView {
                rank: row.rank,
                player: chain.map_or_else(unlisted, |own| own.player.clone()),
                bought_in: row.bought_in,
                chips: chain.map_or(0, |own| own.chips),
                on_table: chain.map_or(0, |own| own.on_table),
                net: row.net,
                is_guest: chain.is_some_and(|own| own.is_guest),
                last_night: chain.and_then(|own| own.last_night),
                has_bet: row.has_bet,
                place: row.place,
                is_late: row.is_late,
                received: row.received,
                score: row.score,
                missed: row.missed,
                roll_off: row.roll_off,
                is_banned: row.is_banned,
                is_hidden: row.is_hidden,
            };
            // Equal ranks keep the chain's order.
            let own = (ranked.rank, Reverse(ranked.net), &ranked.player.peer);
            let is_before =
                |other: &RankView| (other.rank, Reverse(other.net), &other.player.peer) < own;
            self.players.insert(self.players.partition_point(is_before), ranked);
        }
    }
}
