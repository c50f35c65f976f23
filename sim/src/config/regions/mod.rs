//! Regions: which node is where, and how long a frame takes from one region to another. A
//! [`RegionMatrix`] and a [`Placement`] are what the user writes; [`Regions`] is what a run stores.

mod matrix;
mod placement;

use anyhow::{bail, ensure};
use bitcraps_api::user_text;
use bitcraps_protocol::collections::SortedSet;
use serde::{Deserialize, Serialize};

use super::RunConfig;
use super::latency::Latency;
pub use matrix::RegionMatrix;
pub use placement::Placement;

/// Maximum number of regions. The large cloud providers have fewer together.
const MAX_REGIONS: usize = 256;

const MAX_NAME_CHARS: usize = 100;

/// Longest round trip, in microseconds: an hour.
const MAX_ROUND_TRIP_US: u64 = 3_600_000_000;

/// Maximum number of names that an error lists.
const MAX_LISTED: usize = 10;

/// The regions of a network, with the round-trip times between them and the region of each node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Unchecked")]
pub struct Regions {
    names: Vec<String>,
    /// A row for each sender's region, with a column for each receiver's.
    round_trips_us: Vec<Vec<u64>>,
    /// The region of each node. Nodes beyond its end take the regions in turn.
    placement: Vec<u16>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Unchecked {
    names: Vec<String>,
    round_trips_us: Vec<Vec<u64>>,
    #[serde(default)]
    placement: Vec<u16>,
}

impl TryFrom<Unchecked> for Regions {
    type Error = anyhow::Error;

    fn try_from(Unchecked { names, round_trips_us, placement }: Unchecked) -> anyhow::Result<Self> {
        let count = names.len();
        ensure!((1..=MAX_REGIONS).contains(&count), "there must be 1 to {MAX_REGIONS} regions");
        let mut keys = SortedSet::new();
        for name in &names {
            check_name(name)?;
            ensure!(keys.insert(key(name)), "the region {name:?} is listed twice");
        }
        ensure!(
            round_trips_us.len() == count && round_trips_us.iter().all(|row| row.len() == count),
            "round_trips_us must have {count} rows of {count} numbers"
        );
        ensure!(
            round_trips_us.iter().flatten().all(|micros| *micros <= MAX_ROUND_TRIP_US),
            "a round trip must take at most an hour"
        );
        ensure!(
            placement.iter().all(|region| usize::from(*region) < count),
            "the placement must number the regions from 0 to {}",
            count - 1
        );
        Ok(Self { names, round_trips_us, placement })
    }
}

impl Regions {
    /// Places the nodes of `config`, and keeps only the regions that get one.
    ///
    /// # Errors
    ///
    /// If the placement does not fit the network, or the matrix lacks a pair of those regions.
    pub fn new(
        matrix: &RegionMatrix,
        placement: &Placement,
        config: &RunConfig,
    ) -> anyhow::Result<Self> {
        let placed = placement.assign(matrix.names(), config)?;
        let used = Vec::from_iter(SortedSet::from_iter(placed.iter().copied()));
        let row = |from: &usize| used.iter().map(|to| matrix.round_trip_us(*from, *to)).collect();
        let round_trips_us = used.iter().map(row).collect::<anyhow::Result<_>>()?;
        let names = used.iter().map(|region| matrix.names()[*region].clone()).collect();
        let renumber = |region: &usize| used.partition_point(|other| other < region) as u16;
        let mut placement: Vec<u16> = placed.iter().map(renumber).collect();
        let is_in_turn = |(node, region): (usize, &u16)| node % used.len() == usize::from(*region);
        if placement.iter().enumerate().all(is_in_turn) {
            placement.clear();
        }
        Unchecked { names, round_trips_us, placement }.try_into()
    }

    /// Returns the names of the regions.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns the position of a node's region among the [names](Self::names).
    pub fn index_of(&self, node: usize) -> usize {
        self.placement.get(node).map_or(node % self.names.len(), |region| usize::from(*region))
    }

    /// Returns the time that a frame takes from one node to another, in microseconds.
    pub fn delay_us(&self, from: usize, to: usize) -> u64 {
        one_way(self.round_trips_us[self.index_of(from)][self.index_of(to)])
    }

    /// Returns that time for each pair of regions.
    pub(super) fn delays_us(&self) -> impl Iterator<Item = u64> {
        self.round_trips_us.iter().flatten().copied().map(one_way)
    }
}

impl RunConfig {
    /// Returns the regions of the network, if it has any.
    pub const fn regions(&self) -> Option<&Regions> {
        match &self.link.latency {
            Latency::Regional { regions, .. } => Some(regions),
            Latency::Constant { .. }
            | Latency::Uniform { .. }
            | Latency::LogNormal { .. }
            | Latency::Empirical { .. } => None,
        }
    }

    /// Returns the name of a node's region, if the network has regions.
    pub fn region_of(&self, node: usize) -> Option<&str> {
        self.regions().map(|regions| regions.names[regions.index_of(node)].as_str())
    }
}

const fn one_way(round_trip_us: u64) -> u64 {
    round_trip_us.div_ceil(2)
}

/// Returns the form in which names are compared, so that `East US`, `east-us` and `eastus` are equal.
fn key(name: &str) -> String {
    name.to_lowercase().chars().filter(|symbol| symbol.is_alphanumeric()).collect()
}

/// Whether a text can be a region's name, as opposed to the numbers of nodes.
pub(super) fn is_name(text: &str) -> bool {
    text.chars().any(char::is_alphabetic)
}

fn check_name(name: &str) -> anyhow::Result<()> {
    ensure!(
        name.chars().count() <= MAX_NAME_CHARS,
        "a region's name has at most {MAX_NAME_CHARS} characters"
    );
    ensure!(is_name(name), "{name:?} is not a region's name: it needs a letter");
    ensure!(!name.contains(user_text::is_unsafe), "remove the control characters from {name:?}");
    ensure!(
        !["all", "rest", "therest"].contains(&key(name).as_str()),
        "rename the region {name:?}: in a timeline, that word means other nodes"
    );
    Ok(())
}

/// Returns the position of the region that a user means: by its name, or by the code at the end of a
/// name such as `EU (Ireland) eu-west-1`.
pub(super) fn find(names: &[String], wanted: &str) -> anyhow::Result<usize> {
    let wanted_key = key(wanted);
    if let Some(index) = names.iter().position(|name| key(name) == wanted_key) {
        return Ok(index);
    }
    let has_code = |index: &usize| {
        let last = names[*index].rsplit(' ').next();
        last.is_some_and(|code| code.contains('-') && key(code) == wanted_key)
    };
    if let [index] = (0..names.len()).filter(has_code).collect::<Vec<_>>()[..] {
        return Ok(index);
    }
    let mut listed: Vec<&str> = names.iter().map(String::as_str).collect();
    if listed.len() <= MAX_LISTED {
        bail!("there is no region {wanted:?}: the regions are {}", listed.join(", "));
    }
    let start: String = wanted_key.chars().take(MAX_NAME_CHARS).collect();
    listed.sort_by_cached_key(|name| strsim::osa_distance(&key(name), &start));
    bail!("there is no region {wanted:?}: the most similar are {}", listed[..MAX_LISTED].join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn regions(place: &str) -> anyhow::Result<Regions> {
        let matrix = RegionMatrix::parse(",A,B,C,D\nA,,10,20\nB,12,4,30\nC\nD,,,40")?;
        Regions::new(&matrix, &Placement::parse(place)?, &RunConfig::default())
    }

    #[test]
    fn a_frame_takes_half_the_round_trip_in_the_row_of_its_sender() {
        let regions = regions("a, b, c").unwrap();
        let from = |node| [0, 1, 2, 3].map(|to| regions.delay_us(node, to));
        assert_eq!(from(0), [1_000, 5_000, 10_000, 1_000]);
        assert_eq!(from(1), [6_000, 2_000, 15_000, 6_000]);
        assert_eq!(from(2), [10_000, 15_000, 1_000, 10_000]);
    }

    #[test]
    fn only_the_regions_with_nodes_need_latencies() {
        let regions_of_run = regions("node 0 in d; c").unwrap();
        assert_eq!(regions_of_run.names(), ["C", "D"]);
        assert_eq!([0, 1, 2, 3].map(|node| regions_of_run.index_of(node)), [1, 0, 0, 0]);
        let error = regions("a, d").unwrap_err().to_string();
        assert!(error.starts_with("the matrix has no latency between A and D"), "{error}");
    }

    #[test]
    fn names_match_without_case_and_punctuation_or_by_their_code() {
        let names = ["East US", "East US 2", "EU (Ireland) eu-west-1"].map(String::from);
        let found = ["eastus", "east-us-2", "EU-WEST-1", "us"].map(|name| find(&names, name).ok());
        assert_eq!(found, [Some(0), Some(1), Some(2), None]);
    }

    #[test]
    fn stored_regions_are_validated() {
        for (fields, cause) in [
            (r#""names": [], "round_trips_us": []"#, "1 to 256 regions"),
            (r#""names": ["a", "b"], "round_trips_us": [[1, 2], [3]]"#, "2 rows of 2 numbers"),
            (r#""names": ["a"], "round_trips_us": [[1]], "placement": [1]"#, "from 0 to 0"),
            (r#""names": ["a\u001b"], "round_trips_us": [[1]]"#, "control characters"),
            (r#""names": ["a"], "round_trips_us": [[3600000001]]"#, "at most an hour"),
        ] {
            let error = serde_json::from_str::<Regions>(&format!("{{{fields}}}")).unwrap_err();
            assert!(error.to_string().contains(cause), "{error}");
        }
    }
}
