//! A night's standings. Every screen, file and proof takes its rows and places from here.

use alloc::vec::Vec;
use core::cmp::Reverse;

use super::{NightResults, Tournament};
use crate::identity::PeerId;

/// One player's row in the standings.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Row {
    /// The player.
    pub key: PeerId,
    /// The chips received as buy-ins and re-buys.
    pub bought_in: u64,
    /// The net winnings.
    pub net: i128,
    /// Whether the player has had a bet decided.
    pub has_bet: bool,
    /// Whether the player has stakes up.
    pub has_stakes: bool,
    /// The position among all rows, from 1. Equal results share one.
    pub rank: u64,
    /// The position among those who can win, from 1.
    pub place: Option<u64>,
    /// Whether the player cannot win, for being late or banned, or for skipping come-outs.
    pub is_late: bool,
    /// Whether the player is banned from a tournament's table.
    pub is_banned: bool,
    /// Whether screens and files leave the row out: it is the bank's account, which has not played.
    pub is_hidden: bool,
    /// The chips from outside the game.
    pub received: u64,
    /// The score in a tournament, once the player has entered.
    pub score: Option<i64>,
    /// The stakes that the player has missed in it.
    pub missed: Option<u64>,
    /// The player's throws in a roll-off.
    pub roll_off: Vec<u8>,
}

impl Row {
    /// Returns a row with the chain's figures, before it is ranked.
    pub const fn new(key: PeerId, bought_in: u64, net: i128, has_stakes: bool) -> Self {
        Self {
            key,
            bought_in,
            net,
            has_bet: false,
            has_stakes,
            rank: 0,
            place: None,
            is_late: false,
            is_banned: false,
            is_hidden: false,
            received: 0,
            score: None,
            missed: None,
            roll_off: Vec::new(),
        }
    }
}

/// Completes the chain's `rows` of the game of `host` with a night's `results`, and lists them by
/// place. Those without one come last.
///
/// A night that has closed keeps its rows, whoever joins or is forgotten later. A tournament is
/// ranked by score, and any other night by net winnings.
pub fn standings(host: PeerId, rows: Vec<Row>, results: &NightResults) -> Vec<Row> {
    rank(Some(host), rows, results, results.tournament.as_ref())
}

/// As [`standings`], with a `tournament` that need not be part of `results`.
pub(super) fn rank(
    host: Option<PeerId>,
    mut rows: Vec<Row>,
    results: &NightResults,
    tournament: Option<&Tournament>,
) -> Vec<Row> {
    if let Some(closed) = &results.closed {
        rows.retain(|row| row.net != 0 || closed.contains_key(&row.key));
    }
    let scored = tournament.into_iter().flat_map(|tournament| tournament.scores.keys());
    for key in results.nets.keys().chain(scored) {
        if rows.iter().all(|row| row.key != *key) {
            rows.push(Row::new(*key, 0, 0, false));
        }
    }
    for row in &mut rows {
        let key = &row.key;
        let closed = results.closed.as_ref().and_then(|closed| closed.get(key));
        row.bought_in = closed.copied().unwrap_or(row.bought_in);
        // The host's word only replaces a figure that the chain has dropped.
        if row.net == 0 {
            row.net = results.nets.get(key).map_or(0, |net| (*net).into());
        }
        row.has_bet |= row.net != 0 || results.bettors.contains(key);
        row.received = results.received.get(key).copied().unwrap_or(0);
        row.is_hidden = Some(*key) == host && !(row.has_bet || row.has_stakes || row.bought_in > 0);
        if let Some(tournament) = tournament {
            let score = tournament.score(key);
            (row.score, row.missed) = score.map(|own| (own.score, own.missed)).unzip();
            row.roll_off = tournament.roll_off(key);
            row.is_banned = tournament.banned.contains(key);
            row.is_late = score.is_some() && !tournament.position(key, false).has_place;
        } else {
            row.is_late = results.contenders.as_ref().is_some_and(|keys| !keys.contains(key));
        }
    }
    rows.sort_by(|one, other| {
        (Reverse(result(one)), one.key).cmp(&(Reverse(result(other)), other.key))
    });
    let (mut rank, mut next_place) = (1, 1);
    for tied in rows.chunk_by_mut(|one, other| result(one) == result(other)) {
        let shared = next_place;
        for row in &mut *tied {
            let has_played = match tournament {
                Some(_) => row.score.is_some(),
                None => (row.has_bet || row.has_stakes) && Some(row.key) != host,
            };
            let can_win = has_played && !row.is_late;
            (row.rank, row.place) = (rank, can_win.then_some(shared));
            next_place += u64::from(can_win);
        }
        rank += tied.len() as u64;
    }
    let (placed, others): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| row.place.is_some());
    [placed, others].concat()
}

/// Returns the figures that order a row. Net winnings matter only between players without a score.
fn result(row: &Row) -> (Option<i64>, &[u8], i128) {
    (row.score, &row.roll_off, if row.score.is_some() { 0 } else { row.net })
}
