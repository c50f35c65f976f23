//! The players of one table: their schedule of bets and rolls, and what they know of the table.
//!
//! Like real players, they wait for a roll to settle before they bet on the next, and the shooter
//! waits for their bets.

use std::time::Duration;

use bitcraps_protocol::chain::Operation;
use bitcraps_protocol::craps::{Bet, Number, Round, Rules};
use bitcraps_protocol::identity::Address;
use bitcraps_protocol::time::Time;

use super::lookup::{Lookups, View};
use crate::client::Step;
use crate::operations::{bet, table_id};
use crate::wallet::SENDERS;

pub(super) const SEATS: usize = 20;

/// The time in which every player bets once and the shooter rolls.
pub(super) const PERIOD: Duration = Duration::from_secs(10);

/// The time between two players' bets. It is odd, so that other tables' bets do not coincide.
const BET_SPACING: Duration = Duration::from_millis(401);

/// A second after the last bet is due, and 1.4 s before the next.
const ROLL_OFFSET: Duration = Duration::from_millis(8600);

/// While the puck is off, everybody bets on the pass line, which the shooter must.
const POINT_BETS: [Bet; 4] =
    [Bet::Field, Bet::Come, Bet::Place(Number::Six), Bet::Place(Number::Eight)];

pub(super) struct Table {
    index: usize,
    /// The players' public keys in hexadecimal, in the order of their accounts.
    players: Vec<String>,
    start: Time,
    periods: u32,
    /// The next action: its period, and the betting player or [`SEATS`] for the roll.
    next: (u32, usize),
    round: Round,
    is_puck_on: bool,
    shooter: usize,
    state: State,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Waiting for a view of the table.
    Looking,
    Betting {
        in_flight: usize,
    },
    /// The roll is in flight, and nothing else is.
    Rolling,
}

/// The standard rules, with a betting window that has ended when the roll is due.
pub(super) fn rules() -> Rules {
    Rules { window_ms: 5000, ..Rules::default() }
}

/// The index of the table at which an account plays.
pub(super) const fn of_account(account: usize) -> usize {
    (account - SENDERS) / SEATS
}

impl Table {
    pub(super) fn new(
        index: usize,
        addresses: &[Address],
        start: Time,
        periods: u32,
        lookups: &Lookups,
    ) -> Self {
        let players = addresses[SENDERS + index * SEATS..][..SEATS].iter();
        lookups.request(index, Round(1));
        Self {
            index,
            players: players.map(|address| address.peer.to_string()).collect(),
            start,
            periods,
            next: (0, 0),
            round: Round(1),
            is_puck_on: false,
            shooter: 0,
            state: State::Looking,
        }
    }

    /// Returns the next action and when it was due, if it is due and possible.
    pub(super) fn poll(&mut self, now: Time) -> Option<(Step, Time)> {
        let ((period, seat), State::Betting { in_flight }) = (self.next, self.state) else {
            return None;
        };
        let offset = if seat < SEATS { BET_SPACING * seat as u32 } else { ROLL_OFFSET };
        let due = self.start + (PERIOD * period + offset);
        if period == self.periods || now < due || (seat == SEATS && in_flight > 0) {
            return None;
        }
        let (player, operation) = if seat < SEATS {
            (self.next, self.state) =
                ((period, seat + 1), State::Betting { in_flight: in_flight + 1 });
            let kind =
                if self.is_puck_on { POINT_BETS[seat % POINT_BETS.len()] } else { Bet::Pass };
            (seat, bet(self.index, self.round, kind))
        } else {
            (self.next, self.state) = ((period + 1, 0), State::Rolling);
            (self.shooter, Operation::Roll { table: table_id(self.index), round: self.round })
        };
        Some(((SENDERS + self.index * SEATS + player, operation), due))
    }

    /// Handles the end of one of the players' transactions.
    pub(super) fn on_ended(&mut self, is_final: bool, lookups: &Lookups) {
        self.state = match self.state {
            State::Betting { in_flight } => State::Betting { in_flight: in_flight - 1 },
            // After a failed roll, the view corrects whatever the players had wrong.
            State::Rolling => {
                lookups.request(self.index, Round(self.round.0 + u64::from(is_final)));
                State::Looking
            }
            State::Looking => unreachable!("nothing is in flight"),
        };
    }

    pub(super) fn on_view(&mut self, view: &View) {
        (self.round, self.is_puck_on) = (view.round, view.point.is_some());
        let shooter = self.players.iter().position(|it| Some(it) == view.shooter.as_ref());
        self.shooter = shooter.unwrap_or(0);
        self.state = State::Betting { in_flight: 0 };
    }

    /// The period of the bets that are in flight.
    pub(super) const fn period(&self) -> u32 {
        self.next.0
    }

    pub(super) fn is_rolling(&self) -> bool {
        self.state == State::Rolling
    }

    pub(super) fn is_finished(&self) -> bool {
        self.next.0 == self.periods && self.state == State::Betting { in_flight: 0 }
    }

    pub(super) const fn settled_rolls(&self) -> u64 {
        self.round.0 - 1
    }
}
