//! The counts of a run, and the chi-square test of its dice.

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::craps::Dice;
use serde::{Deserialize, Serialize};

/// Hostile nodes that sound ones have found out, by index. Silence and delay cannot be proved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Caught {
    /// Validators against which a node holds signed evidence.
    pub accused: SortedSet<usize>,
    /// Nodes that a neighbour has penalised for an invalid message or a flood.
    pub penalised: SortedSet<usize>,
}

/// Counts of the blocks, rolls, bets and votes of sound nodes in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tally {
    /// Highest final height.
    pub height: u64,
    /// Highest view.
    pub view: u64,
    /// Number of nullified views.
    pub nullified: u64,
    /// Transactions in final blocks, added up over all nodes.
    pub transactions: u64,
    /// Rolls by the sum of their dice, 2 to 12.
    pub rolls: [u64; 11],
    /// Rolls by outcome, at index (first − 1) · 6 + second − 1.
    pub faces: Vec<u64>,
    /// The same for rolls in blocks of hostile leaders only.
    #[serde(default)]
    pub faces_of_hostile: Vec<u64>,
    /// Number of bets in final blocks, by name.
    #[serde(default)]
    pub bets: SortedMap<String, u64>,
    /// Number of distinct votes.
    pub votes: u64,
}

impl Tally {
    /// Counts a roll. Returns its index in `faces`.
    pub(crate) fn count_roll(&mut self, dice: Dice) -> usize {
        let (first, second) = dice.faces();
        let face = usize::from(first - 1) * 6 + usize::from(second - 1);
        self.rolls[usize::from(dice.total()) - 2] += 1;
        self.faces[face] += 1;
        face
    }

    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Self) {
        self.height += other.height;
        // A view after a jump is the time in microseconds.
        self.view = self.view.saturating_add(other.view);
        self.nullified += other.nullified;
        self.transactions += other.transactions;
        self.votes += other.votes;
        for (sum, more) in self.rolls.iter_mut().zip(other.rolls) {
            *sum += more;
        }
        add_faces(&mut self.faces, &other.faces);
        add_faces(&mut self.faces_of_hostile, &other.faces_of_hostile);
        for (bet, more) in &other.bets {
            *self.bets.entry(bet.clone()).or_default() += more;
        }
    }
}

/// Adds counts of the 36 outcomes.
pub fn add_faces(sum: &mut Vec<u64>, more: &[u64]) {
    sum.resize(36, 0);
    sum.iter_mut().zip(more).for_each(|(sum, more)| *sum += more);
}

/// Lowest expected count per outcome for which the chi-square test is valid.
const LEAST_EXPECTED: u64 = 5;

/// Critical value of chi-square for 35 degrees of freedom at α = 10⁻⁶, in thousandths.
const CRITICAL_THOUSANDTHS: u64 = 89_947;

/// Whether the counts of the 36 outcomes are consistent with fair dice. True if there are too few
/// to tell.
pub fn is_fair(faces: &[u64]) -> bool {
    let total: u64 = faces.iter().sum();
    if faces.len() != 36 || total < 36 * LEAST_EXPECTED {
        return true;
    }
    // Σ (observed − total/36)² / (total/36) = (36 Σ observed² − total²) / total.
    let squares: u128 = faces.iter().map(|count| u128::from(*count) * u128::from(*count)).sum();
    let total = u128::from(total);
    let thousandths = (36 * squares - total * total) * 1_000 / total;
    thousandths <= u128::from(CRITICAL_THOUSANDTHS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chi_square_lets_chance_pass_and_catches_a_loaded_die() {
        assert!(is_fair(&[100; 36]));
        assert!(is_fair(&[1; 36]), "too few to tell");
        let uneven: Vec<u64> = (0..36).map(|face| 100 + face % 9).collect();
        assert!(is_fair(&uneven));
        let mut loaded = [100; 36];
        loaded[7] = 300;
        assert!(!is_fair(&loaded));
    }
}
