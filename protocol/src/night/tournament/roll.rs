//! A settled roll, reduced to what the scores need.

use alloc::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::Tournament;
use crate::chain::TableId;
use crate::collections::SortedMap;
use crate::craps::{Bet, Dice, Moment, Outcome, Phase, Player, Table};
use crate::hooks::flaw;
use crate::identity::PeerId;
use crate::night::NightId;
use crate::receipt::{Anchor, Receipt};
use crate::time::BlockTime;
use crate::wire::Hash;

/// One roll's bets and results, by player.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roll {
    pub(in crate::night) round: u64,
    /// Commits to the throw's block and to its coin.
    pub(in crate::night) id: Hash,
    pub(super) is_come_out: bool,
    /// Whether the line bets are decided.
    pub(in crate::night) ends_come_out: bool,
    /// Whether a closing table throws it only for other bets than the line's.
    is_run_out: bool,
    /// The time and the state root of the throw's block, if the roll is from a receipt.
    pub(in crate::night) block: Option<(BlockTime, Hash)>,
    /// The players who had a seat at a come-out, or whose bets won or lost.
    pub(in crate::night) turns: SortedMap<PeerId, Turn>,
    pub(super) shooter: Option<PeerId>,
    pub(super) pass: Option<Outcome>,
    dont_pass: Option<Outcome>,
}

/// One player's bets on one roll.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::night) struct Turn {
    /// The stake on the pass line, minus that on don't pass.
    pub(super) side: i128,
    pub(super) line: Bets,
    pub(super) others: Bets,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Bets {
    pub(super) stakes: u64,
    net: i128,
}

impl Roll {
    /// Reads a receipt, which the caller has verified. Returns `None` if it shows no roll.
    pub fn of(receipt: &Receipt) -> Option<Self> {
        let table = &receipt.table.table;
        let Phase::Rolling { .. } = table.phase() else { return None };
        let id = Self::id_of(receipt);
        let block = Some((receipt.header.time, receipt.header.commitments.state));
        let mut roll = Self { id, block, ..Self::settle(&mut table.clone(), receipt.claim.dice) };
        if flaw!(OppositeLinesAdd) {
            roll.turns.values_mut().for_each(|turn| turn.side = turn.line.stakes.into());
        }
        Some(roll)
    }

    pub(in crate::night) fn id_of(receipt: &Receipt) -> Hash {
        Hash::of("bitcraps 2026 night roll", &(receipt.header.hash(), receipt.claim.coin))
    }

    #[cfg(any(test, feature = "fuzzing"))]
    pub(crate) fn without_block(self) -> Self {
        Self { block: None, ..self }
    }

    /// Settles the roll in progress at `table`.
    pub(in crate::night) fn settle(table: &mut Table, dice: Dice) -> Self {
        let mut turns = stakes(table);
        let shooter = table.shooter().map(|player| PeerId(player.0));
        let is_run_out = table.is_closing() && turns.values().all(|turn| turn.line.stakes == 0);
        let settlement = table.settle(dice, Moment::default());
        let (rules, point) = (table.rules(), settlement.point_before);
        for bet in &settlement.resolved {
            turns.entry(bet.player).or_default().group(bet.bet).net += bet.net(rules, point);
        }
        // The owner's account holds the bank.
        turns.remove(&table.owner());
        let is_come_out = point.is_none();
        turns.retain(|_, turn| is_come_out || (turn.line.net, turn.others.net) != (0, 0));
        let turns = turns.into_iter().map(|(player, turn)| (PeerId(player.0), turn));
        Self {
            round: settlement.round.0,
            id: Hash::of("bitcraps 2026 night roll", &(settlement.round, dice)),
            is_come_out,
            ends_come_out: settlement.point_after.is_none(),
            is_run_out,
            block: None,
            turns: turns.collect(),
            shooter,
            pass: rules.outcome(Bet::Pass, point, dice),
            dont_pass: rules.outcome(Bet::DontPass, point, dice),
        }
    }

    /// Returns the roll as `tournament` counts it. A close returns the line bets and takes no new ones,
    /// so no stake is due at the rolls that decide the other bets.
    pub(super) fn counted_by(&self, tournament: &Tournament) -> Cow<'_, Self> {
        if !(self.is_run_out && tournament.has_entry_list) {
            return Cow::Borrowed(self);
        }
        let mut roll = Self { is_come_out: false, ends_come_out: false, ..self.clone() };
        roll.turns.retain(|_, turn| turn.others.net != 0);
        Cow::Owned(roll)
    }

    /// Whether `anchor` proves that the roll was thrown in the `night` with this `number`, at its `table`.
    pub(in crate::night) fn is_of(
        &self,
        anchor: Option<&Anchor>,
        night: NightId,
        number: u32,
        table: TableId,
    ) -> bool {
        let game =
            anchor.zip(self.block).and_then(|(anchor, (_, root))| anchor.game(night.host, &root));
        game.is_some_and(|game| {
            (game.started, game.night, game.table) == (night.started, number, table)
        })
    }

    /// Whether this player had a line bet on the table that the roll counts.
    pub(in crate::night) fn has_line_bet(&self, key: &PeerId) -> bool {
        self.turns.get(key).is_some_and(|turn| turn.line.stakes > 0)
    }

    /// Plays a line bet that is not on the table: on pass, or on don't pass if it is negative.
    pub(super) fn play_line(&self, turn: &mut Turn, line: i64) {
        let stakes = line.unsigned_abs();
        let net = match if line < 0 { self.dont_pass } else { self.pass } {
            Some(Outcome::Win) => i128::from(stakes),
            Some(Outcome::Lose) => -i128::from(stakes),
            Some(Outcome::Push) | None => 0,
        };
        turn.side = line.into();
        turn.line = Bets { stakes, net };
    }
}

impl Turn {
    pub(in crate::night) const fn has_stakes(&self) -> bool {
        self.line.stakes > 0 || self.others.stakes > 0
    }

    const fn group(&mut self, bet: Bet) -> &mut Bets {
        if matches!(bet, Bet::Pass | Bet::DontPass) { &mut self.line } else { &mut self.others }
    }
}

impl Bets {
    /// Returns the part of `net` that counts. Chips above the `limit` can lose, but not win.
    pub(super) fn counted(self, limit: u64) -> i128 {
        if self.net > 0 && self.stakes > limit {
            self.net.saturating_mul(limit.into()) / i128::from(self.stakes)
        } else {
            self.net
        }
    }
}

/// Returns the stakes of everybody who has a seat.
fn stakes(table: &Table) -> SortedMap<Player, Turn> {
    let seats = table.seats().iter().map(|seat| (seat.player, Turn::default()));
    let mut turns: SortedMap<_, _> = seats.collect();
    for (player, bet, stake) in table.bets() {
        let turn = turns.entry(player).or_default();
        turn.group(bet).stakes += stake.0;
        if bet == Bet::Pass {
            turn.side += i128::from(stake.0);
        } else if bet == Bet::DontPass {
            turn.side -= i128::from(stake.0);
        }
    }
    turns
}
