//! Twins: two honest nodes with the same key (Bano and others, *Twins: BFT systems made robust*,
//! 2021). In each view a scenario selects the peers that each twin reaches. This alone covers
//! equivocation, double votes, amnesia and hidden certificates.

use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{self, Signatures};
use serde::{Deserialize, Serialize};

use crate::config::{RunConfig, root};

/// The peers that each twin reaches, in all views.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scenario {
    /// Drawn for each view.
    Drawn,
    /// Listed, from view 1 on. After the last, only the first twin reaches any peers.
    Listed(Vec<Round>),
}

/// The peers that each twin reaches in one view: a bit per peer and twin, in link order. Both
/// twins may reach the same peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Round(pub [u64; 2]);

impl Round {
    /// The first twin reaches all peers, the second none.
    pub const ONE: Self = Self([u64::MAX, 0]);

    /// Whether a peer receives a twin's messages.
    pub const fn hears(self, twin: usize, neighbour: usize) -> bool {
        self.0[twin] >> (neighbour % 64) & 1 == 1
    }

    /// Draws a round. In three of four cases exactly one twin reaches each peer.
    pub fn drawn(rng: &mut Rng) -> Self {
        let first = rng.below(u64::MAX);
        if rng.below(4) < 3 { Self([first, !first]) } else { Self([first, rng.below(u64::MAX)]) }
    }
}

/// Number of possibilities for one peer in one view: it receives from neither twin, the first, the
/// second, or both.
const CELLS: u64 = 4;

/// Returns the scenarios of `rounds` views with `neighbours` peers, or a random sample if there are
/// more than `most`.
///
/// Scenarios that differ only by exchanging peers or twins are counted as one. Since leaders make
/// peers different, this tries every pattern for one assignment of leaders only.
pub fn scenarios(neighbours: u32, rounds: u32, most: usize) -> Vec<Vec<Round>> {
    let columns = CELLS.pow(rounds);
    // A scenario is a multiset of columns, one for each neighbour: what it hears, view by view.
    let mut found = SortedSet::new();
    if multisets(columns, neighbours) <= 2 * most as u128 {
        let mut hears = vec![0; neighbours as usize];
        loop {
            found.insert(canonical(hears.clone(), rounds));
            if !advance(&mut hears, columns) {
                break;
            }
        }
    } else {
        let mut rng = Rng::new(blake3::derive_key("bitcraps-sim 2026 twins", &[]));
        while found.len() < most {
            let hears = (0..neighbours).map(|_| rng.below(columns)).collect();
            found.insert(canonical(hears, rounds));
        }
    }
    found.iter().take(most).map(|hears| scenario(hears, rounds)).collect()
}

impl RunConfig {
    /// Returns a run in which one validator is a pair of twins with these rounds.
    pub fn with_twins(nodes: u16, seed: u64, rounds: Vec<Round>) -> Self {
        Self {
            seed,
            nodes,
            byzantine: 1,
            twins: Some(rounds),
            faulty_ms: 2_000,
            stabilises_ms: 2_000,
            blocks: 3,
            ..Self::default()
        }
    }
}

/// Runs a scenario with consensus machines alone, whose votes carry keyed hashes. Returns the
/// final height.
///
/// # Panics
///
/// If honest validators disagree, break a promise, or stop finalizing blocks.
pub fn bare_twins(nodes: u16, seed: u64, rounds: &[Round]) -> u64 {
    let rounds: Vec<[u64; 2]> = rounds.iter().map(|round| round.0).collect();
    let secret = root(seed).fork("signatures").bytes32();
    simulation::twins(usize::from(nodes), &rounds, seed, Signatures::StandIn(secret))
}

/// Returns the number of multisets of `size` elements of `kinds` kinds.
fn multisets(kinds: u64, size: u32) -> u128 {
    (0..u128::from(size))
        .fold(1, |sets, nth| sets.saturating_mul(u128::from(kinds) + nth) / (nth + 1))
}

/// Advances to the next non-descending sequence, if there is one.
fn advance(hears: &mut [u64], columns: u64) -> bool {
    let Some(last) = hears.iter().rposition(|column| column + 1 < columns) else {
        return false;
    };
    let next = hears[last] + 1;
    hears[last..].fill(next);
    true
}

/// Returns the lowest scenario that differs only by exchanging peers or twins.
fn canonical(mut columns: Vec<u64>, rounds: u32) -> Vec<u64> {
    let exchange = |column: &u64| {
        (0..rounds).fold(0, |exchanged, round| {
            let cell = column >> (2 * round) & 3;
            exchanged | (cell >> 1 | (cell & 1) << 1) << (2 * round)
        })
    };
    let mut exchanged: Vec<u64> = columns.iter().map(exchange).collect();
    exchanged.sort_unstable();
    columns.sort_unstable();
    columns.min(exchanged)
}

fn scenario(columns: &[u64], rounds: u32) -> Vec<Round> {
    let round = |round: u32| {
        let mut masks = [0; 2];
        for (neighbour, column) in columns.iter().enumerate() {
            let cell = column >> (2 * round) & 3;
            masks[0] |= (cell & 1) << neighbour;
            masks[1] |= (cell >> 1) << neighbour;
        }
        Round(masks)
    };
    (0..rounds).map(round).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn no_scenario_of_two_views_harms_four_nodes() {
        for rounds in
            bitcraps_protocol::testing::sampling::sample(scenarios(3, 2, 24).into_iter(), 4)
        {
            let RunConfig { rules, dice_key, .. } = RunConfig::dealt();
            let config = RunConfig { rules, dice_key, ..RunConfig::with_twins(4, 1, rounds) };
            let report = config.run().report;
            assert_eq!(report.violation, None, "{:?}", config.twins);
        }
    }

    /// By Burnside's lemma over exchanging neighbours (multisets) and twins.
    #[test]
    fn every_scenario_comes_once_up_to_exchange() {
        for (neighbours, rounds, expected) in [(1, 1, 3), (2, 1, 7), (3, 1, 13), (3, 2, 430)] {
            let all = scenarios(neighbours, rounds, usize::MAX);
            assert_eq!(all.len(), expected, "{neighbours} neighbours, {rounds} rounds");
        }
    }

    #[test]
    fn a_sample_is_as_large_as_asked_for_and_has_no_scenario_twice() {
        let sample = scenarios(3, 3, 100);
        assert_eq!(sample.len(), 100);
        let distinct: SortedSet<_> = sample.iter().collect();
        assert_eq!(distinct.len(), sample.len());
    }
}
