//! A table's encoding. The exposure and the encoded house rules are derived: they are never
//! serialised, and decoding computes them again.

use alloc::collections::VecDeque;
use alloc::vec::Vec;

use serde::Deserialize;

use super::super::layout::Layout;
use super::super::reserve::Exposure;
use super::super::{Chips, Dice, Number, Player, Round, Rules};
use super::{Hand, Phase, Seat, Table};
use crate::time::BlockTime;
use crate::wire::encode;

/// The serialised fields of a [`Table`], in the same order.
#[derive(Deserialize)]
#[serde(rename = "Table")]
pub(super) struct EncodedTable {
    rules: Rules,
    owner: Player,
    bank: Chips,
    round: Round,
    phase: Phase,
    point: Option<Number>,
    hand: Hand,
    seats: Vec<Seat>,
    shooter: Option<Player>,
    turn: BlockTime,
    house_throws: bool,
    layout: Layout,
    history: VecDeque<Dice>,
    queued: Chips,
    asked: Chips,
}

impl Table {
    /// Returns `prefix` followed by the table's encoding, without encoding the house rules again.
    pub(crate) fn encode_after(&self, prefix: &[u8]) -> Vec<u8> {
        let Self {
            rules: _,
            owner,
            bank,
            round,
            phase,
            point,
            hand,
            seats,
            shooter,
            turn,
            house_throws,
            layout,
            history,
            queued,
            asked,
            exposure: _,
            encoded_rules,
        } = self;
        let rest = encode(&(
            (owner, bank, round, phase, point, hand, seats),
            (shooter, turn, house_throws, layout, history, queued, asked),
        ));
        [prefix, &encoded_rules[..], &rest[..]].concat()
    }

    /// Asserts that the running sums equal a full recomputation.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(in super::super) fn assert_derived(&self) {
        let bets = || self.layout.bets().map(|(_, bet, wager)| (bet, wager));
        assert_eq!(self.exposure, Exposure::of(bets(), &self.rules, self.point));
        assert_eq!(self.layout.chips(), bets().map(|(_, wager)| wager.chips()).sum::<u128>());
        assert!(self.layout.bets().is_sorted_by(|one, next| (one.0, one.1) < (next.0, next.1)));
    }
}

impl From<EncodedTable> for Table {
    fn from(table: EncodedTable) -> Self {
        let bets = table.layout.bets().map(|(_, bet, wager)| (bet, wager));
        Self {
            exposure: Exposure::of(bets, &table.rules, table.point),
            encoded_rules: encode(&table.rules).into(),
            rules: table.rules,
            owner: table.owner,
            bank: table.bank,
            round: table.round,
            phase: table.phase,
            point: table.point,
            hand: table.hand,
            seats: table.seats,
            shooter: table.shooter,
            turn: table.turn,
            house_throws: table.house_throws,
            layout: table.layout,
            history: table.history,
            queued: table.queued,
            asked: table.asked,
        }
    }
}
