//! Selects the guided mode of `craps` and `transactions`, whose operations build on each other.

/// The start of a guided input. It is long enough that no other input has it by chance.
/// The targets' dictionaries have it too.
const PREFIX: &[u8] = b"guided:";

/// Returns an input without the prefix, and whether it is guided.
pub(super) fn split(input: &[u8]) -> (&[u8], bool) {
    input.strip_prefix(PREFIX).map_or((input, false), |rest| (rest, true))
}

/// Returns pseudo-random inputs of this length, and a guided variant of each.
pub(super) fn seeds(target: &str, length: usize) -> Vec<Vec<u8>> {
    let seeds = super::random_inputs(target, length).into_iter();
    seeds.flat_map(|seed| [[PREFIX, &seed].concat(), seed]).collect()
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::chain::TableId;
    use bitcraps_protocol::collections::{SortedMap, SortedSet};
    use bitcraps_protocol::craps::Bet;
    use bitcraps_protocol::rng::Rng;
    use bitcraps_protocol::testing::sampling::choose;

    use super::*;
    use crate::fuzzing::{craps, transactions};
    use crate::oracle::Table;

    /// The chains of dependent operations in one input, named by their last link.
    #[derive(Default)]
    struct Chains {
        found: SortedSet<&'static str>,
        previous: Option<Table>,
    }

    impl Chains {
        const AT_TABLE: usize = 8;

        fn observe(&mut self, table: &Table) {
            let Some(before) = self.previous.replace(table.clone()) else { return };
            let has_rolled = table.round > before.round;
            for (player, bet) in before.wagers() {
                let stake = |table: &Table| table.edges(player, bet).1[1];
                let is_off = bet.flat().is_some() && before.is_called_off(player, bet);
                let is_side_bet = (Bet::Fire..=Bet::TwiceAsHard).contains(&bet);
                let chains = [
                    ("pass odds", has_rolled && bet == Bet::PassOdds),
                    ("don't pass odds", has_rolled && bet == Bet::DontPassOdds),
                    ("come odds", has_rolled && matches!(bet, Bet::ComeOdds(_))),
                    ("don't come odds", has_rolled && matches!(bet, Bet::DontComeOdds(_))),
                    ("odds off", has_rolled && is_off),
                    ("odds off and reduced", is_off && (1..stake(&before)).contains(&stake(table))),
                    ("side bet at seven-out", is_side_bet && has_rolled && table.is_open(Bet::All)),
                    ("resumed with bets up", before.is_paused() && !table.is_paused()),
                ];
                self.found.extend(chains.iter().filter(|it| it.1).map(|it| it.0));
            }
        }
    }

    /// Counts the random inputs that have each chain, in both modes. The guided ones must have all
    /// `kinds`, and twice as many chains in total.
    #[expect(clippy::print_stdout, reason = "`--nocapture` shows the counts")]
    fn compare_modes(kinds: usize, length: usize, chains_of: impl Fn(&[u8]) -> Chains) {
        let inputs = choose(24, 100);
        let [unguided, guided] = [&[][..], PREFIX].map(|prefix| {
            let (mut rng, mut counts) = (Rng::new([1; 32]), SortedMap::<_, usize>::new());
            for _ in 0..inputs {
                let mut input = vec![60; length];
                rng.fill(&mut input[1..]);
                for chain in chains_of(&[prefix, &input].concat()).found {
                    *counts.entry(chain).or_default() += 1;
                }
            }
            counts
        });
        println!("of {inputs} inputs\nunguided: {unguided:?}\nguided: {guided:?}");
        assert_eq!(guided.len(), kinds);
        assert!(guided.values().sum::<usize>() >= 2 * unguided.values().sum::<usize>());
    }

    #[test]
    fn guided_tables_have_chains_of_dependent_bets() {
        compare_modes(Chains::AT_TABLE, 1_024, |input| {
            let mut chains = Chains::default();
            craps::play(input, |table| chains.observe(table)).unwrap();
            chains
        });
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn guided_transactions_have_chains_of_dependent_operations() {
        compare_modes(Chains::AT_TABLE + 1, 512, |input| {
            let (mut chains, mut applicants) = (Chains::default(), 0);
            let played = transactions::play(input, |model| {
                if let Some(table) = model.tables.get(&TableId(1)) {
                    chains.observe(&table.game);
                }
                if model.applicants.len() < applicants {
                    chains.found.insert("applicant removed");
                }
                applicants = model.applicants.len();
            });
            assert_eq!(played, Ok(()));
            chains
        });
    }
}
