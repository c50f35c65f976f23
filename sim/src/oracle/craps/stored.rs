//! Compares a predicted table with one of the core. Fields without an accessor are read from the
//! table's encoding, which is part of the state's format.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{self, Bet, Dice, Phase, Player, Round, Seat};
use bitcraps_protocol::wire::{decode, encode};
use serde::{Deserialize, Serialize};

use super::hosting::Hosting;
use super::table::{Hand, Table};
use crate::oracle::same;

/// A table's encoding after its house rules.
#[derive(Serialize, Deserialize)]
struct StoredTable {
    owner: Player,
    bank: u128,
    round: Round,
    phase: Phase,
    point: Option<u8>,
    hand: StoredHand,
    seats: Vec<Seat>,
    shooter: Option<Player>,
    turn: u64,
    house_throws: bool,
    layout: SortedMap<Player, SortedMap<Bet, StoredWager>>,
    history: Vec<Dice>,
    added: u128,
    asked: u128,
}

/// The stage of the hand. Its last variants hold the state of a hosted table too.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum StoredHand {
    New,
    AfterSeven,
    Underway,
    Hosted(Hand, Hosting),
    Redrawn(Hand, Hosting, Vec<Player>),
}

#[derive(Serialize, Deserialize)]
struct StoredWager {
    stake: u128,
    prepaid: u128,
    called: Option<bool>,
    /// A side bet's progress. Only its payout shows whether it is correct.
    memory: u32,
}

impl Table {
    /// Describes the first difference between this prediction and the core's table.
    pub(crate) fn compare(&self, actual: &craps::Table) -> Result<(), String> {
        let bytes = encode(actual);
        let rest =
            bytes.strip_prefix(&*self.house.encoded).ok_or("its house rules have changed")?;
        let stored: StoredTable =
            decode(rest, usize::MAX).map_err(|why| format!("it cannot be decoded: {why}"))?;
        same("the owner", &stored.owner, &self.owner)?;
        same("the round", &stored.round, &self.round)?;
        same("the phase", &stored.phase, &self.phase)?;
        same("the history", &stored.history, &self.history)?;
        same("the point", &stored.point, &self.point)?;
        let hand = match (self.hosting.clone(), self.hand) {
            (Some(hosting), hand) if !self.faulty_dealers.is_empty() => {
                StoredHand::Redrawn(hand, hosting, self.faulty_dealers.clone())
            }
            (Some(hosting), hand) => StoredHand::Hosted(hand, hosting),
            (None, Hand::New) => StoredHand::New,
            (None, Hand::AfterSeven) => StoredHand::AfterSeven,
            (None, Hand::Underway) => StoredHand::Underway,
        };
        same("the stage of the hand, with any hosting state", &stored.hand, &hand)?;
        same("the seating", &stored.seats, &self.seats)?;
        same("the shooter", &stored.shooter, &self.shooter)?;
        same("the start of the shooter's time", &stored.turn, &self.turn)?;
        same("whether the house throws", &stored.house_throws, &self.house_throws)?;

        let bets = stored.layout.iter().flat_map(|(player, bets)| {
            bets.iter().map(|(bet, it)| {
                let works = actual.is_working(*player, *bet);
                (*player, *bet, it.stake, it.prepaid, it.called, it.memory != 0, works)
            })
        });
        let mut predicted = self.layout.iter().map(|((player, bet), it)| {
            let works = Some(self.terms(*bet).works(it));
            (*player, *bet, it.stake, it.prepaid, it.called, !it.seen.is_empty(), works)
        });
        for bet in bets.map(Some).chain([None]) {
            same("a bet (player, name, stake, vig, called, started, on)", &bet, &predicted.next())?;
        }

        same("the bank", &stored.bank, &self.bank)?;
        same("the bank's queue", &(stored.added, stored.asked), &(self.added, self.asked))?;
        same("the reserve", &actual.reserve().0.into(), &self.reserve())?;
        same("the sum of its chips", &actual.held().0.into(), &self.held())?;
        same("the deadline", &actual.deadline().map(|time| time.0), &self.deadline())
    }
}
