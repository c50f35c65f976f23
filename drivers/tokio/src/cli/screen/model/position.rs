//! A player's position in a running tournament: the stake that is due, the score and the limit.

use std::cmp::Ordering;

use bitcraps_api::GameView;
use bitcraps_protocol::craps::Bet;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::Tournament;

use super::Game;
use crate::cli::game::tournament;
use crate::cli::output::grouped;

pub(in crate::cli::screen) struct Position {
    tournament: Tournament,
    own: PeerId,
    /// The chips on pass and on don't pass.
    pub(super) line: [u64; 2],
    /// The table's round.
    pub(super) round: u64,
    on_table: u64,
    pub(super) is_come_out: bool,
    /// The part of the stake that is missing.
    pub(in crate::cli::screen) due: u64,
}

impl Position {
    /// Returns `None` in other nights, in the lobby, and for the bank's account.
    pub(in crate::cli::screen) fn of(game: &GameView, view: &Game) -> Option<Self> {
        let own = &view.seat.player;
        let is_paused = view.seat.hosting.as_ref()?.paused;
        if *own == game.host.peer || is_paused && game.is_in_lobby() {
            return None;
        }
        let tournament = game.tournament()?.clone();
        let has_point = view.table.point.is_some();
        Some(Self {
            due: tournament.due(tournament::line(&view.table, own), has_point),
            line: tournament::line_bets(&view.table, own),
            on_table: view.seat.on_table,
            is_come_out: !has_point,
            round: view.table.round,
            own: own.parse().ok()?,
            tournament,
        })
    }

    /// Returns the number of come-outs that the scores include.
    pub(super) const fn played(&self) -> u32 {
        self.tournament.played
    }

    /// Returns whether the tournament's current round is over once `played` come-outs are decided.
    pub(super) fn is_round_over_after(&self, played: u32) -> bool {
        let come_outs = self.tournament.come_outs.max(1);
        played / come_outs > self.played() / come_outs
    }

    /// Returns the line bet that is nearer to the stake.
    pub(in crate::cli::screen) const fn side(&self) -> Bet {
        if self.line[1] > self.line[0] { Bet::DontPass } else { Bet::Pass }
    }

    /// Returns the chips that complete the stake on `bet`, if that is a line bet and any are due.
    pub(in crate::cli::screen) fn stake_on(&self, bet: Bet) -> Option<u64> {
        let side = [Bet::Pass, Bet::DontPass].iter().position(|line| *line == bet)?;
        let needed = self.tournament.stake().saturating_add(self.line[1 - side]);
        (self.due > 0).then(|| needed - self.line[side])
    }

    /// Returns the chips that the limit leaves for other bets than the stake.
    pub(in crate::cli::screen) fn room(&self) -> u64 {
        self.limit().saturating_sub(self.on_table.saturating_add(self.due))
    }

    pub(in crate::cli::screen) fn limit(&self) -> u64 {
        self.tournament.position(&self.own, !self.is_come_out).limit
    }

    pub(in crate::cli::screen) fn progress(&self) -> String {
        tournament::progress(&self.tournament)
    }

    /// Formats the score and the limit: `score -20, limit 25`.
    pub(in crate::cli::screen) fn purse(&self) -> String {
        let position = self.tournament.position(&self.own, !self.is_come_out);
        let is_late =
            self.tournament.score(&self.own).is_none() && !self.tournament.scores.is_empty();
        let score = if is_late {
            "no score yet".into()
        } else {
            format!("score {}", tournament::score(position.result.score))
        };
        format!("{score}, limit {}", grouped(position.limit))
    }

    /// Warns of bets above the limit.
    pub(in crate::cli::screen) fn excess(&self) -> Option<String> {
        let excess = self.on_table.checked_sub(self.limit()).filter(|chips| *chips > 0)?;
        Some(format!("You are {} above your limit, so winnings count in part.", grouped(excess)))
    }

    /// Says what the player needs to win, before the last come-out.
    pub(in crate::cli::screen) fn target(&self, game: &GameView) -> Option<String> {
        let tournament = &self.tournament;
        if !self.is_come_out || tournament.come_outs_left() != 1 {
            return None;
        }
        let placed = |key: &PeerId| {
            if tournament.position(key, false).has_place { tournament.score(key) } else { None }
        };
        let own = placed(&self.own)?.score;
        let others = game.tonight.players.iter().filter(|row| row.player.key() != self.own);
        let rivals =
            others.filter_map(|row| Some((placed(&row.player.key())?.score, &row.player.called)));
        let (best, name) = rivals.max()?;
        let gap = own.abs_diff(best);
        let need = match own.cmp(&best) {
            Ordering::Greater => format!("you lead {name} by {}", grouped(gap)),
            Ordering::Equal => format!("you are level with {name}"),
            Ordering::Less => format!("to win, gain {} on {name}", grouped(gap.saturating_add(1))),
        };
        Some(format!("Last come-out, stake {}: {need}.", grouped(tournament.stake())))
    }
}
