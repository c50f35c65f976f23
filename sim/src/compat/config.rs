//! The predecessors of [`RunConfig`] and [`PartialConfig`].

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::adversary;
use crate::config::{
    DiceKeySource, Faults, LinkConfig, PartialConfig, Profile, RunConfig, Workload,
};
use crate::decision::TimedFault;
use crate::latency::Latency;
use crate::topology::Topology;
use crate::world::NodeKind;

/// A [`RunConfig`] whose `flaws` also name its scaled limits and scripts. The order of those names
/// is not significant, and conversions do not keep it.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `RunConfig`")]
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(remote = "Self", deny_unknown_fields)]
pub struct Config {
    pub seed: u64,
    pub nodes: u16,
    pub players: u16,
    #[serde(default)]
    pub light: u16,
    #[serde(default)]
    pub relays: u16,
    #[serde(default)]
    pub hostile_players: u16,
    #[serde(default)]
    pub exclusions: u16,
    #[serde(default)]
    pub absent_ms: u64,
    #[serde(default)]
    pub timeline: Vec<(u64, TimedFault)>,
    pub byzantine: u16,
    pub strategies: Vec<String>,
    #[serde(default)]
    pub scheme: Option<adversary::Scheme>,
    #[serde(default)]
    pub twins: Option<Vec<adversary::Round>>,
    #[serde(default)]
    pub stand_in: bool,
    #[serde(default)]
    pub flaws: Vec<String>,
    #[serde(default = "crate::config::json::stored_dice_key")]
    pub dice_key: DiceKeySource,
    #[serde(default)]
    pub snapshot_blocks: u64,
    #[serde(default)]
    pub private: bool,
    #[serde(default)]
    pub changes: u16,
    #[serde(default)]
    pub rules: Option<u32>,
    #[serde(default)]
    pub upgrade_ms: Option<u64>,
    #[serde(default)]
    pub low_account_limits: bool,
    #[serde(default)]
    pub offloading: bool,
    #[serde(default)]
    pub gathers_from: Option<u16>,
    pub topology: Topology,
    #[serde(default)]
    pub views: Option<u16>,
    pub link: LinkConfig,
    pub faults: Faults,
    pub disk: Latency,
    pub workload: Workload,
    pub faulty_ms: u64,
    pub stabilises_ms: u64,
    pub blocks: u64,
}

/// The name among the flaws of a [`Config`] that carries its scheduler.
const WINDOWS: &str = "scheduler-windows";

/// The name that carries [`RunConfig::awaits_strategies`] in the same way.
const AWAITS_STRATEGIES: &str = "awaits-strategies";

/// Defines both conversions, given the fields of [`Config`].
macro_rules! config_conversions {
    ($($field:ident),*) => {
        impl From<Config> for RunConfig {
            fn from(old: Config) -> Self {
                let mut config = Self { $($field: old.$field,)* ..Self::default() };
                if config.flaws.extract_if(.., |name| name == WINDOWS).count() > 0 {
                    config.scheduler = crate::config::Scheduler::Windows;
                }
                config.awaits_strategies =
                    config.flaws.extract_if(.., |name| name == AWAITS_STRATEGIES).count() > 0;
                config.separate_flaws();
                config
            }
        }

        impl From<RunConfig> for Config {
            fn from(mut config: RunConfig) -> Self {
                config.join_flaws();
                if config.scheduler == crate::config::Scheduler::Windows {
                    config.flaws.push(WINDOWS.to_owned());
                }
                config.flaws.extend(config.awaits_strategies.then(|| AWAITS_STRATEGIES.to_owned()));
                // Without `..`: dropping a new field here would change the run, so decide how to
                // carry it.
                let RunConfig {
                    $($field,)* scheduler: _, scaled: _, scripts: _, given_order: _,
                    awaits_strategies: _
                } = config;
                Self { $($field),* }
            }
        }
    };
}

config_conversions! {
    seed, nodes, players, light, relays, hostile_players, exclusions, absent_ms, timeline,
    byzantine, strategies, scheme, twins, stand_in, flaws, dice_key, snapshot_blocks,
    private, changes, rules, upgrade_ms, low_account_limits, offloading, gathers_from,
    topology, views, link, faults, disk, workload, faulty_ms, stabilises_ms, blocks
}

impl Default for Config {
    fn default() -> Self {
        RunConfig::default().into()
    }
}

impl PartialEq for Config {
    fn eq(&self, other: &Self) -> bool {
        self.upgraded() == other.upgraded()
    }
}

impl Eq for Config {}

impl Serialize for Config {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

/// Also reads the JSON of a [`RunConfig`]. Binary formats rely on the released list of fields.
impl<'de> Deserialize<'de> for Config {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match deserializer.is_human_readable() {
            true => RunConfig::deserialize(deserializer).map(Self::from),
            false => Self::deserialize(deserializer),
        }
    }
}

/// See the methods of [`RunConfig`] with the same names.
impl Config {
    pub fn of(profile: Profile) -> Self {
        RunConfig::of(profile).into()
    }

    pub fn drawn(seed: u64) -> Self {
        RunConfig::drawn(seed).into()
    }

    pub fn from_json(text: &str) -> anyhow::Result<Self> {
        RunConfig::from_json(text).map(Self::from)
    }

    pub const fn tolerated(&self) -> u16 {
        crate::config::tolerated(self.nodes)
    }

    pub fn check(&self) -> anyhow::Result<()> {
        self.upgraded().check()
    }

    pub fn is_flawed(&self) -> bool {
        self.upgraded().is_flawed()
    }

    pub fn final_rules(&self) -> u32 {
        self.upgraded().final_rules()
    }

    pub fn node_count(&self) -> usize {
        self.upgraded().node_count()
    }

    pub fn full_node_count(&self) -> usize {
        self.upgraded().full_node_count()
    }

    pub fn member_count(&self) -> usize {
        self.upgraded().member_count()
    }

    pub fn node_kind(&self, node: usize) -> NodeKind {
        self.upgraded().node_kind(node)
    }

    pub fn faulty(&self) -> u16 {
        self.upgraded().faulty()
    }

    pub fn scripted_wipes(&self) -> BTreeSet<usize> {
        self.upgraded().scripted_wipes()
    }

    pub fn rounded_number(&self) -> Option<String> {
        self.upgraded().rounded_number()
    }

    pub fn draw_strategies(&mut self) {
        self.update(RunConfig::draw_strategies);
    }

    pub fn fit_faulty_validators(&mut self) {
        self.update(RunConfig::fit_faulty_validators);
    }

    pub fn cover_timeline(&mut self) {
        self.update(RunConfig::cover_timeline);
    }

    pub fn cover(&mut self, ms: u64) {
        self.update(|config| config.cover(ms));
    }

    /// The former name of [`Config::node_count`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `node_count`")]
    pub fn places(&self) -> usize {
        self.node_count()
    }

    /// The former name of [`Config::full_node_count`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `full_node_count`")]
    pub fn full_places(&self) -> usize {
        self.full_node_count()
    }

    /// The former name of [`Config::member_count`].
    #[doc(hidden)]
    #[deprecated(since = "0.5.0", note = "use `member_count`")]
    pub fn member_places(&self) -> usize {
        self.member_count()
    }

    pub(super) fn upgraded(&self) -> RunConfig {
        self.clone().into()
    }

    /// Applies a change to other fields than `flaws`.
    fn update(&mut self, change: impl FnOnce(&mut RunConfig)) {
        let mut config = self.upgraded();
        change(&mut config);
        *self = Self { flaws: std::mem::take(&mut self.flaws), ..config.into() };
    }
}

#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `PartialConfig`")]
#[derive(Clone, Debug)]
pub struct Partial {
    pub config: Config,
    file: PartialConfig,
}

impl From<Partial> for PartialConfig {
    fn from(Partial { config, mut file }: Partial) -> Self {
        file.config = config.into();
        file
    }
}

impl From<PartialConfig> for Partial {
    fn from(file: PartialConfig) -> Self {
        Self { config: file.config.clone().into(), file }
    }
}

/// See the methods of [`PartialConfig`] with the same names.
impl Partial {
    pub fn from_json(text: &str) -> anyhow::Result<Self> {
        PartialConfig::from_json(text).map(Self::from)
    }

    pub fn digest(&self) -> Option<&str> {
        self.file.digest()
    }

    pub fn sets(&self, pointer: &str) -> bool {
        self.file.sets(pointer)
    }
}
