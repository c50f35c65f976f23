//! The seeds that a shard of a swarm has to run, and those of them that have no report.

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_sim::record::Origin;
use bitcraps_sim::swarm::Swarm;

use super::flags;
use super::summary::{counted, listed};

/// The most incomplete shards of one range that are listed.
const LISTED_SHARDS: usize = 64;

/// One shard of a range of seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shard {
    /// The first and last seed of the whole swarm.
    pub(super) range: (u64, u64),
    pub(super) count: u64,
    pub(super) index: u64,
}

/// Shards, each with the last seed that it has to run. A budget may end it before its range does.
pub(super) type Plans = SortedMap<Shard, u64>;

/// Returns the shard of a line, and the last seed that it has to run, as far as the line knows.
pub(super) fn plan(origin: &Origin) -> anyhow::Result<(Shard, u64)> {
    let range = flags::seeds(&origin.seeds)?;
    let (index, count) = flags::shard(&origin.shard)?;
    let last = origin.budget_ended_after.as_deref().map(str::parse).transpose()?;
    Ok((Shard { range, count, index }, last.unwrap_or(range.1)))
}

impl Shard {
    pub(super) fn origin(self, scenario: &str, budget_ended_after: Option<u64>) -> Origin {
        Origin {
            scenario: scenario.to_owned(),
            seeds: format!("{}..{}", self.range.0, self.range.1),
            shard: format!("{}/{}", self.index, self.count),
            budget_ended_after: budget_ended_after.map(|seed| seed.to_string()),
        }
    }

    /// Returns the shard's seeds up to `last`.
    pub(super) fn up_to(self, last: u64) -> Swarm {
        let shard = (self.index, self.count);
        Swarm { first: self.range.0, last, shard, jobs: 1, budget: None }
    }

    /// Describes the seeds up to `last` that are not `present`, if there are any.
    pub(super) fn missing(self, last: u64, present: &SortedSet<u64>) -> Option<String> {
        let swarm = self.up_to(last);
        let mut absent = swarm.seeds().filter(|seed| !present.contains(seed)).peekable();
        absent.peek()?;
        // The range may be far too long to iterate over.
        let in_range = present.range(swarm.first..=last);
        let found = in_range.filter(|seed| *seed % self.count == self.index).count();
        let count = swarm.seed_count() - found as u64;
        Some(format!(
            "{self} has no report for {}: {}",
            counted(count, "seed"),
            listed(absent, count)
        ))
    }
}

impl std::fmt::Display for Shard {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { range: (first, last), count, index } = self;
        write!(formatter, "shard {index}/{count} of seeds {first}..{last}")
    }
}

/// Describes the seeds that are not `present`: of the shards in `plans`, and of the other shards of
/// their ranges.
pub(super) fn missing(plans: &Plans, present: &SortedSet<u64>) -> Vec<String> {
    let ranges: SortedSet<_> = plans.keys().map(|shard| (shard.range, shard.count)).collect();
    let mut missing = Vec::new();
    for (range @ (first, last), count) in ranges {
        // Each shard that has a seed has one of the first `count`.
        let lowest = first..=last.min(first.saturating_add(count - 1));
        let mut incomplete = lowest.filter_map(|seed| {
            let shard = Shard { range, count, index: seed % count };
            shard.missing(plans.get(&shard).copied().unwrap_or(last), present)
        });
        missing.extend(incomplete.by_ref().take(LISTED_SHARDS));
        if incomplete.next().is_some() {
            missing.push(format!("further shards of seeds {first}..{last} lack reports"));
        }
    }
    missing
}

#[cfg(test)]
mod tests {
    use super::*;

    fn missing_of(
        range: (u64, u64),
        count: u64,
        known: &[(u64, u64)],
        seeds: &[u64],
    ) -> Vec<String> {
        let plans =
            known.iter().map(|(index, last)| (Shard { range, count, index: *index }, *last));
        missing(&plans.collect(), &seeds.iter().copied().collect())
    }

    #[test]
    fn lost_shards_and_lost_seeds_are_named() {
        let expected = [
            "shard 1/3 of seeds 1..6 has no report for 2 seeds: 1, 4",
            "shard 0/3 of seeds 1..6 has no report for 1 seed: 6",
        ];
        assert_eq!(missing_of((1, 6), 3, &[(0, 6), (2, 6)], &[2, 3, 5]), expected);
    }

    #[test]
    fn seeds_from_another_file_or_after_the_budget_are_not_missing() {
        assert_eq!(missing_of((1, 4), 2, &[(0, 4)], &[1, 2, 3, 4]), [""; 0]);
        assert_eq!(missing_of((1, 99), 2, &[(0, 2), (1, 5)], &[1, 2, 3, 5]), [""; 0]);
        let expected = ["shard 1/2 of seeds 1..99 has no report for 1 seed: 3"];
        assert_eq!(missing_of((1, 99), 2, &[(0, 2), (1, 5)], &[1, 2, 5]), expected);
    }

    #[test]
    fn a_shard_without_seeds_is_not_missing() {
        assert_eq!(missing_of((7, 8), 64, &[(7, 8), (8, 8)], &[7, 8]), [""; 0]);
    }

    #[test]
    fn huge_ranges_are_not_iterated() {
        let missing = missing_of((1, u64::MAX), 1 << 40, &[(1, 1)], &[1]);
        assert_eq!(missing.len(), LISTED_SHARDS + 1);
        let [only] = &missing_of((1, u64::MAX), 1, &[(0, u64::MAX)], &[2])[..] else { panic!() };
        assert!(only.ends_with(&format!("1, 3, 4, 5, 6 and {} more", u64::MAX - 6)), "{only}");
    }
}
