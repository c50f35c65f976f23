//! Chooses bets that a table accepts, and operations on bets that are up.

use bitcraps_protocol::chain::{Operation, TableId};
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::craps::{Bet, Chips, Phase, Player, Table};
use bitcraps_protocol::rng::Rng;

use super::pick;
use crate::sometimes;

/// Number of bets that a player tries before giving up.
const TRIES: u32 = 24;

/// The most that a player stakes to test a limit.
const HIGHEST_STAKE: Chips = Chips(2_000);

/// The catalogue of bets.
#[derive(Debug, Default)]
pub(super) struct Bets {
    pub(super) all: Vec<Bet>,
    by_kind: Vec<Vec<Bet>>,
}

impl Bets {
    pub(super) fn new() -> Self {
        let mut kinds = SortedMap::<String, Vec<Bet>>::new();
        Bet::all().for_each(|bet| kinds.entry(sometimes::kind(bet)).or_default().push(bet));
        Self { all: Bet::all().collect(), by_kind: kinds.into_values().collect() }
    }

    /// Chooses an operation at a table: make a bet, turn one on or off, or take one down. The table
    /// accepts the bet, unless stakes are `varied`: those are sometimes one chip beyond a limit.
    pub(super) fn at(
        &self,
        id: TableId,
        table: &Table,
        me: Player,
        varied: bool,
        rng: &mut Rng,
    ) -> Option<Operation> {
        let Phase::Betting { opened } = table.phase() else { return None };
        let round = table.round();
        let mine: Vec<Bet> =
            table.bets().filter(|(of, ..)| *of == me).map(|(_, bet, _)| bet).collect();
        if !mine.is_empty() && rng.below(6) == 0 {
            let bet = pick(&mine, rng);
            let on = rng.below(2) == 0;
            let amount = (rng.below(3) == 0).then(|| Chips(1 + rng.below(10)));
            return Some(match rng.below(2) {
                0 => Operation::SetWorking { table: id, round, bet, on },
                _ => Operation::TakeDown { table: id, round, bet, amount },
            });
        }
        if varied {
            let (bet, amount) = (0..TRIES).find_map(|_| self.varied(table, me, &mine, rng))?;
            return Some(Operation::Bet { table: id, round, bet, amount });
        }
        // Odds need the right bet to stand behind, which chance alone hardly ever finds.
        if !mine.is_empty() && rng.fork("odds").below(2) == 0 {
            let mut odds = self.all.iter().filter(|bet| bet.flat().is_some());
            if let Some(choice) = odds.find_map(|bet| table.choice_of(me, *bet, Chips(0)).ok()) {
                let (bet, amount) = (choice.bet, choice.minimum);
                return Some(Operation::Bet { table: id, round, bet, amount });
            }
        }
        (0..TRIES).find_map(|_| {
            let bet = self.of_any_kind(rng);
            let amount = Chips(5 * (1 + rng.below(12)));
            let takes = table.clone().bet(me, round, bet, amount, opened).is_ok();
            takes.then_some(Operation::Bet { table: id, round, bet, amount })
        })
    }

    /// Draws a bet and a stake, or `None` if the table does not take that bet now.
    fn varied(
        &self,
        table: &Table,
        me: Player,
        mine: &[Bet],
        rng: &mut Rng,
    ) -> Option<(Bet, Chips)> {
        let backs_mine = |bet: &&Bet| bet.flat().is_some_and(|flat| mine.contains(&flat));
        let odds: Vec<Bet> = self.all.iter().filter(backs_mine).copied().collect();
        let bet = match rng.below(8) {
            0 if !odds.is_empty() => pick(&odds, rng),
            1 => pick(&[Bet::Pass, Bet::DontPass, Bet::Come, Bet::DontCome], rng),
            2 if !mine.is_empty() => pick(mine, rng),
            _ => self.of_any_kind(rng),
        };
        if rng.below(24) == 0 {
            // Perhaps at a time at which the bet is closed.
            return Some((bet, Chips(10)));
        }
        let at_limit = rng.below(4) == 0;
        let chips = if at_limit { HIGHEST_STAKE } else { Chips(0) };
        let choice = table.choice_of(me, bet, chips).ok()?;
        let (least, most, unit) = (choice.minimum.0, choice.maximum.0, choice.unit.0);
        let amount = if at_limit {
            pick(&[least - 1, least, most, most, most + 1, most + unit], rng)
        } else {
            least + pick(&[1, unit], rng) * rng.below(12)
        };
        Some((bet, Chips(amount)))
    }

    fn of_any_kind(&self, rng: &mut Rng) -> Bet {
        pick(&self.by_kind[rng.below(self.by_kind.len() as u64) as usize], rng)
    }
}
