//! A player's net result for each possible roll, computed by settling copies of the table.

use alloc::vec;
use alloc::vec::Vec;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::craps::{Dice, Moment, Phase, Player, RollResult, RollTicket, Table};
use bitcraps_protocol::time::BlockTime;

/// A moment at which every deadline has passed, so that the house may throw.
const LATEST: Moment = Moment { height: Height(u64::MAX), time: BlockTime(u64::MAX) };

/// The player's net result for each of the 36 rolls, at index `(first - 1) * 6 + (second - 1)`.
/// Empty if they have no bets, or the table is paused.
pub(crate) fn preview(table: &Table, player: Player) -> Vec<i64> {
    if !table.bets().any(|(owner, ..)| owner == player) {
        return Vec::new();
    }
    let mut rolling = table.clone();
    let is_betting = matches!(table.phase(), Phase::Betting { .. });
    if is_betting && rolling.roll(None, table.round(), LATEST, RollTicket::default()).is_err() {
        return Vec::new();
    }
    let index = |first: u8, second: u8| usize::from((first - 1) * 6 + (second - 1));
    let mut nets = vec![0; 36];
    for first in 1..=6 {
        // The order of the dice decides no bet.
        for second in first..=6 {
            let dice = Dice::new(first, second).expect("both faces are 1 to 6");
            let settlement = rolling.clone().settle(dice, LATEST);
            let net = RollResult::of(&settlement, table.rules(), player).net;
            nets[index(first, second)] = net;
            nets[index(second, first)] = net;
        }
    }
    nets
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::craps::{Bet, Chips, Rules, Settlement};
    use proptest::prelude::*;
    use proptest::sample::{Index, select};

    use super::*;

    const PLAYERS: [Player; 2] = [Player([1; 32]), Player([2; 32])];

    #[derive(Clone, Debug)]
    enum Step {
        Bet { player: Player, choice: Index, units: u64 },
        Call { bet: Index, on: bool },
        Roll(u8, u8),
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let bet = (select(&PLAYERS), any::<Index>(), 0..7u64)
            .prop_map(|(player, choice, units)| Step::Bet { player, choice, units });
        let call = any::<(Index, bool)>().prop_map(|(bet, on)| Step::Call { bet, on });
        let roll = (1..=6u8, 1..=6u8).prop_map(|(first, second)| Step::Roll(first, second));
        prop::collection::vec(prop_oneof![8 => bet, 1 => call, 2 => roll], 1..40)
    }

    fn table(rules: &str) -> Table {
        let rules = Rules::preset(rules).unwrap();
        let mut table =
            Table::open(rules, Player([9; 32]), Chips(1 << 40), Moment::default()).unwrap();
        for player in PLAYERS {
            table.sit(player).unwrap();
        }
        table
    }

    /// Has the shooter throw, after a line bet if the come-out needs one.
    fn start_roll(table: &mut Table) {
        let shooter = table.shooter().unwrap();
        let round = table.round();
        if table.roll_refusal(Some(shooter), LATEST).is_some() {
            let line = table.choice_of(shooter, Bet::Pass, Chips(1000)).unwrap();
            table.bet(shooter, round, Bet::Pass, line.minimum, Moment::default()).unwrap();
        }
        table.roll(Some(shooter), round, LATEST, RollTicket::default()).unwrap();
    }

    fn apply(table: &mut Table, step: &Step) {
        let round = table.round();
        match *step {
            Step::Bet { player, choice, units } => {
                let choices = table.choices(player, Chips(1000));
                let open: Vec<_> = choices.filter_map(|(_, choice)| choice.ok()).collect();
                let choice = choice.get(&open);
                let amount = Chips(choice.minimum.0 + units * choice.unit.0).min(choice.maximum);
                table.bet(player, round, choice.bet, amount, Moment::default()).unwrap();
            }
            Step::Call { bet, on } => {
                let bets: Vec<_> = table.bets().collect();
                if let Some(&(player, bet, _)) = bets.get(bet.index(bets.len().max(1))) {
                    // Many bets cannot be called off.
                    table.set_working(player, round, bet, on).ok();
                }
            }
            Step::Roll(first, second) => {
                start_roll(table);
                table.settle(Dice::new(first, second).unwrap(), Moment::default());
            }
        }
    }

    fn settlements(rolling: &Table) -> impl Iterator<Item = Settlement> {
        (0..36).map(|index| {
            let dice = Dice::new(index / 6 + 1, index % 6 + 1).unwrap();
            rolling.clone().settle(dice, Moment::default())
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn preview_equals_settlement(rules in select(Rules::PRESETS.to_vec()), steps in steps()) {
            let mut table = table(rules);
            for step in &steps {
                apply(&mut table, step);
            }
            let shooter = table.shooter().unwrap();
            if let Ok(line) = table.choice_of(shooter, Bet::Pass, Chips(1000)) {
                table.bet(shooter, table.round(), Bet::Pass, line.minimum, Moment::default()).unwrap();
            }
            let mut rolling = table.clone();
            start_roll(&mut rolling);
            for player in PLAYERS {
                let net = |settlement| RollResult::of(&settlement, table.rules(), player).net;
                let has_bets = table.bets().any(|(owner, ..)| owner == player);
                let settled: Vec<_> = settlements(&rolling).map(net).filter(|_| has_bets).collect();
                prop_assert_eq!(&preview(&table, player), &settled);
                prop_assert_eq!(&preview(&rolling, player), &settled);
            }
        }
    }

    #[test]
    fn preview_of_pass_line_and_hard_eight() {
        let mut table = table(Rules::PRESETS[0]);
        let player = PLAYERS[0];
        table.bet(player, table.round(), Bet::Pass, Chips(10), Moment::default()).unwrap();
        apply(&mut table, &Step::Roll(5, 3));
        let hard_eight = "hard:8".parse().unwrap();
        table.bet(player, table.round(), hard_eight, Chips(5), Moment::default()).unwrap();
        let expected = [
            [0, 0, 0, 0, 0, -15],
            [0, 0, 0, 0, -15, 5],
            [0, 0, 0, -15, 5, 0],
            [0, 0, -15, 55, 0, 0],
            [0, -15, 5, 0, 0, 0],
            [-15, 5, 0, 0, 0, 0],
        ];
        assert_eq!(preview(&table, player), expected.concat());
        assert_eq!(preview(&table, PLAYERS[1]), [0; 0]);
    }
}
