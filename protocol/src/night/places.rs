//! Orders a night's players, and gives places to those who can win.

use alloc::vec::Vec;
use core::cmp::Reverse;

/// The figures that decide one player's place.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Contestant {
    /// The net winnings.
    pub net: i128,
    /// The score in a tournament, once the player has entered.
    pub score: Option<i64>,
    /// The player's throws in a [roll-off](super::Tournament::roll_off), which order equal scores.
    pub roll_off: Vec<u8>,
    /// Whether the player has had a bet decided, or has stakes up.
    pub has_bet: bool,
    /// Whether the player cannot win whatever the result, like a latecomer or the bank's account.
    pub is_barred: bool,
}

/// One player's position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Place {
    /// The player's index in the list that was ranked.
    pub index: usize,
    /// The position among all players, from 1. Equal results share one.
    pub rank: u64,
    /// The position among those who can win, from 1.
    pub place: Option<u64>,
}

/// Ranks `players`, which must be sorted by net winnings, and lists them best first. If anybody has
/// a score, the scores decide, and only players with one can win.
pub fn rank(players: &[Contestant]) -> Vec<Place> {
    let mut order = Vec::from_iter(players.iter().enumerate());
    // The sort is stable, so players without a score stay in the order of their winnings.
    order.sort_by_key(|(_, player)| Reverse((player.score, &player.roll_off)));
    let is_scored = players.iter().any(|player| player.score.is_some());
    let is_tie = |one: &Contestant, other: &Contestant| {
        // Net winnings matter only between players without a score.
        let has_same_result =
            one.score == other.score && (one.score.is_some() || one.net == other.net);
        has_same_result && one.roll_off == other.roll_off
    };
    let mut places = Vec::new();
    let mut next_place = 1;
    for tied in order.chunk_by(|(_, one), (_, other)| is_tie(one, other)) {
        let (rank, shared) = (places.len() as u64 + 1, next_place);
        for (index, player) in tied {
            let has_played = if is_scored { player.score.is_some() } else { player.has_bet };
            let can_win = has_played && !player.is_barred;
            places.push(Place { index: *index, rank, place: can_win.then_some(shared) });
            next_place += u64::from(can_win);
        }
    }
    places
}
