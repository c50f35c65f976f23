//! The JSON of a [`RunConfig`], which reports and saved runs contain.
//!
//! A new field needs a default that gives the same run as before, so that saved runs replay. It
//! must be skipped while it has that default, because shards name their scenario by a hash of this
//! JSON.

use bitcraps_protocol::collections::SortedSet;
use clap::ValueEnum as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::latency::Latency;
use super::topology::Topology;
use super::{DiceKeySource, Faults, LinkConfig, RunConfig, Scaled, Scheduler, Script, Workload};
use crate::adversary;
use crate::decision::TimedFault;

/// Lists scaled limits and scripts in `flaws`.
impl Serialize for RunConfig {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut config = self.clone();
        config.join_flaws();
        Fields::serialize(&config, serializer)
    }
}

/// Also accepts the names of scaled limits and scripts in `flaws`.
impl<'de> Deserialize<'de> for RunConfig {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut config = Fields::deserialize(deserializer)?;
        config.flaws.retain(|name| !Script::is_retired(name));
        config.separate_flaws();
        Ok(config)
    }
}

/// The order of the names in the `flaws` of a drawn configuration.
const ORDER: [&str; 13] = [
    "stranded-roll",
    "manual-removal",
    "key-sync",
    "key-fork",
    "overload",
    "small-budgets",
    "small-capacities",
    "short-timers",
    "small-blocks",
    "few-table-slots",
    "rollback",
    "first-roll",
    "short-key-wait",
];

/// The names as they were given, so that JSON repeats their order. It has no effect on a run.
#[derive(Clone, Debug, Default, Eq)]
pub(crate) struct GivenOrder(Vec<String>);

impl PartialEq for GivenOrder {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl RunConfig {
    /// Moves the names of scaled limits and scripts from `flaws` to their own fields.
    pub(super) fn separate_flaws(&mut self) {
        let names = std::mem::take(&mut self.flaws);
        for name in &names {
            if let Ok(limits) = Scaled::from_str(name, false) {
                self.scaled.insert(limits);
            } else if let Ok(script) = Script::from_str(name, false) {
                self.scripts.insert(script);
            } else {
                self.flaws.push(name.clone());
            }
        }
        if names.len() > self.flaws.len() {
            self.given_order.0.retain(|name| !names.contains(name));
            self.given_order.0.extend(names);
        }
    }

    /// Moves the scaled limits and the scripts into `flaws`: first the drawn ones, then the others
    /// in their given order.
    fn join_flaws(&mut self) {
        let scaled = std::mem::take(&mut self.scaled).into_iter().map(|it| it.to_string());
        let scripts = std::mem::take(&mut self.scripts).into_iter().map(|it| it.to_string());
        self.flaws.extend(scaled.chain(scripts));
        let given = &self.given_order.0;
        self.flaws.sort_by_key(|name| {
            let drawn = ORDER.iter().position(|it| it == name);
            match given.iter().position(|it| it == name) {
                Some(position) => ORDER.len() + position,
                None => drawn.unwrap_or(usize::MAX),
            }
        });
    }
}

/// The dice key of runs that were stored by 0.1.0 without this field.
pub(crate) const fn stored_dice_key() -> DiceKeySource {
    DiceKeySource::Dealer
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "RunConfig", deny_unknown_fields)]
struct Fields {
    seed: u64,
    nodes: u16,
    players: u16,
    #[serde(default)]
    light: u16,
    #[serde(default)]
    relays: u16,
    #[serde(default)]
    hostile_players: u16,
    #[serde(default)]
    exclusions: u16,
    #[serde(default)]
    absent_ms: u64,
    #[serde(default)]
    timeline: Vec<(u64, TimedFault)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    after_first_roll: Vec<(u64, TimedFault)>,
    byzantine: u16,
    strategies: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    awaits_strategies: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pauses_for_key: bool,
    #[serde(default)]
    scheme: Option<adversary::Scheme>,
    #[serde(default)]
    twins: Option<Vec<adversary::Round>>,
    #[serde(default)]
    stand_in: bool,
    #[serde(default)]
    flaws: Vec<String>,
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    scaled: SortedSet<Scaled>,
    #[serde(default, skip_serializing_if = "SortedSet::is_empty")]
    scripts: SortedSet<Script>,
    #[serde(skip)]
    given_order: GivenOrder,
    #[serde(default = "stored_dice_key")]
    dice_key: DiceKeySource,
    #[serde(default)]
    snapshot_blocks: u64,
    #[serde(default)]
    private: bool,
    #[serde(default)]
    changes: u16,
    #[serde(default)]
    rules: Option<u32>,
    #[serde(default)]
    upgrade_ms: Option<u64>,
    #[serde(default)]
    low_account_limits: bool,
    #[serde(default)]
    offloading: bool,
    #[serde(default, skip_serializing_if = "Scheduler::is_default")]
    scheduler: Scheduler,
    #[serde(default)]
    gathers_from: Option<u16>,
    topology: Topology,
    #[serde(default)]
    views: Option<u16>,
    link: LinkConfig,
    faults: Faults,
    disk: Latency,
    workload: Workload,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    tournament: Option<crate::nights::Plan>,
    faulty_ms: u64,
    stabilises_ms: u64,
    blocks: u64,
}
