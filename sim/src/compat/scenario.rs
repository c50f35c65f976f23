//! The predecessor of [`NetworkOptions`], and the functions that take it.

use std::time::Duration;

use clap::Args;

use super::config::{Config, Partial};
use crate::config::{DiceKeySource, Profile, parse_topology};
use crate::latency::Latency;
use crate::scenario::units::{self, Amount};
use crate::scenario::{NetworkOptions, Scenario, Timeline, parse_timeline};
use crate::sweep::Parameter;
use crate::topology::Topology;
use crate::verdict::Requested;

/// Options that describe a network.
// The comments are the help of programs that flatten it into their own options.
#[doc(hidden)]
#[deprecated(since = "0.6.0", note = "use `NetworkOptions`")]
#[derive(Clone, Debug, Default, Args)]
pub struct Options {
    /// The seed, if one was chosen
    #[arg(skip)]
    pub seed: Option<u64>,
    /// A configuration to start from
    #[arg(skip)]
    pub base: Option<Partial>,
    /// Draw the whole configuration from the seed, as `swarm` does
    #[arg(long, conflicts_with = "profile")]
    pub draw: bool,
    /// Start from a predefined network
    #[arg(long, value_enum)]
    pub profile: Option<Profile>,
    /// Number of validators
    #[arg(long)]
    pub nodes: Option<u16>,
    /// Number of players: nodes that are not validators
    #[arg(long)]
    pub players: Option<u16>,
    /// Number of players that run light nodes
    #[arg(long, value_name = "PLAYERS")]
    pub light: Option<u16>,
    /// Number of relays, which only forward messages
    #[arg(long)]
    pub relays: Option<u16>,
    /// Number of hostile players; they run full nodes
    #[arg(long, value_name = "PLAYERS")]
    pub hostile_players: Option<u16>,
    /// Number of hostile validators, or their share, such as 33%
    #[arg(long, value_parser = units::amount)]
    pub byzantine: Option<Amount>,
    /// Strategy of the hostile validators; see `strategies`. Adds whatever the strategy requires,
    /// such as a hostile validator. Can be repeated [default: drawn from the seed]
    #[arg(long = "strategy", value_name = "NAME")]
    pub strategies: Vec<String>,
    /// Inject this flaw into the core of every node; see `canary`. Also takes limits to scale down:
    /// small-budgets, small-capacities, short-timers, small-blocks, short-key-wait or
    /// few-table-slots; and scripts that lead to a rare state: stranded-roll, manual-removal,
    /// key-sync, key-fork, overload or first-roll
    #[arg(long = "flaw", value_name = "NAME")]
    pub flaws: Vec<String>,
    /// Which nodes can have links: full, star, ring, `small-world[:NEIGHBOURS]`, `radio[:RADIUS]` or
    /// `islands[:COUNT]`
    #[arg(long, value_parser = parse_topology)]
    pub topology: Option<Topology>,
    /// Let nodes choose their own links, at most this many each
    #[arg(long, value_name = "LINKS")]
    pub views: Option<u16>,
    /// Latency of all links: constant (5ms), uniform (20ms..80ms) or log-normal with a median
    /// (~40ms). A plain number is in milliseconds
    #[arg(long, value_name = "TIME", value_parser = units::latency)]
    pub latency: Option<Latency>,
    /// Use datagram links, which may lose, duplicate and reorder frames
    #[arg(long)]
    pub datagram: bool,
    /// Do not encrypt links, to save CPU time
    #[arg(long)]
    pub clear: bool,
    /// Encrypt links even with more than 64 nodes
    #[arg(long, conflicts_with = "clear")]
    pub sealed: bool,
    /// Use keyed hashes instead of signatures for votes and transactions, to save CPU time
    #[arg(long)]
    pub stand_in: bool,
    /// Make the network private: messages are encrypted with a network key, which validators
    /// rotate occasionally
    #[arg(long)]
    pub private: bool,
    /// Number of players that are excluded from the network; implies --private
    #[arg(long)]
    pub exclusions: Option<u16>,
    /// Number of validator changes; players join and leave the validator set
    #[arg(long)]
    pub changes: Option<u16>,
    /// Rules version with which the network starts: 1 to 4 [default: the newest; 1 with --upgrade, a
    /// dealt dice key or more than 128 validators]
    #[arg(long, value_name = "VERSION")]
    pub rules: Option<u32>,
    /// Upgrade to the newest rules at this time, such as 2s
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    pub upgrade: Option<Duration>,
    /// Minimum number of validators at which the next leader gathers the votes [default: 64]
    #[arg(long, value_name = "VALIDATORS")]
    pub gathers_from: Option<u16>,
    /// Simulated time during which faults happen, such as 60s, 5m or 2h [default: 5s; less with
    /// more than 100 nodes]
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    pub until: Option<Duration>,
    /// Keep playing until this many rolls are settled
    #[arg(long)]
    pub rolls: Option<u32>,
    /// Number of blocks that must become final after the faults
    #[arg(long)]
    pub blocks: Option<u64>,
    /// Number of crashes, each followed by a restart
    #[arg(long)]
    pub crashes: Option<u16>,
    /// Stop one node for this long, such as 30s; it then has to catch up
    #[arg(long, value_name = "TIME", value_parser = units::duration)]
    pub absent: Option<Duration>,
    /// Number of partitions
    #[arg(long)]
    pub cuts: Option<u16>,
    /// Frame loss rate, such as 2%
    #[arg(long, value_name = "RATE", value_parser = units::rate, conflicts_with = "loss_ppm")]
    pub loss: Option<u32>,
    /// Frame loss rate, in parts per million
    #[arg(long)]
    pub loss_ppm: Option<u32>,
    /// Number of validators whose journal is corrupted on disk
    #[arg(long)]
    pub rotten: Option<u16>,
    /// Scripted faults, such as "at 2s partition 0,1 from 2,3; at 5s heal"
    #[arg(long, value_name = "EVENTS", value_parser = parse_timeline)]
    pub timeline: Option<Timeline>,
    /// Source of the dice key in epoch 0. Later rules than 1 generate their own, so `dealer` implies
    /// rules 1 [default: chain, unless the rules are older or chosen]
    #[arg(long, value_enum)]
    pub dice_key: Option<DiceKeySource>,
    /// Number of craps tables
    #[arg(long)]
    pub tables: Option<u16>,
    /// Mean time between two player actions. A plain number is in milliseconds [default: 60ms;
    /// 500ms on radio links]
    #[arg(long, value_name = "TIME", value_parser = units::milliseconds)]
    pub every: Option<Duration>,
}

/// Defines both conversions, given the fields of [`Options`] that need none.
macro_rules! option_conversions {
    ($($field:ident),*) => {
        impl From<Options> for NetworkOptions {
            fn from(old: Options) -> Self {
                let scheduler = old.base.is_none().then_some(crate::config::Scheduler::Sequential);
                let base = old.base.map(Into::into);
                Self { base, scheduler, flaws: old.flaws, $($field: old.$field,)* ..Self::default() }
            }
        }

        impl From<NetworkOptions> for Options {
            fn from(options: NetworkOptions) -> Self {
                let mut flaws = options.flaws;
                flaws.extend(options.scaled.iter().map(ToString::to_string));
                flaws.extend(options.scripts.iter().map(ToString::to_string));
                Self { base: options.base.map(Into::into), flaws, $($field: options.$field),* }
            }
        }
    };
}

option_conversions! {
    seed, draw, profile, nodes, players, light, relays, hostile_players, byzantine,
    strategies, topology, views, latency, datagram, clear, sealed, stand_in, private,
    exclusions, changes, rules, upgrade, gathers_from, until, rolls, blocks, crashes,
    absent, cuts, loss, loss_ppm, rotten, timeline, dice_key, tables, every
}

/// See the methods of [`NetworkOptions`] with the same names.
impl Options {
    pub fn seed(&self) -> u64 {
        self.upgraded().seed()
    }

    pub fn config(&self, seed: u64) -> anyhow::Result<Config> {
        self.upgraded().config(seed).map(Config::from)
    }

    pub fn requested(&self) -> Requested {
        self.upgraded().requested()
    }

    pub fn with_default_workload(self) -> anyhow::Result<Self> {
        NetworkOptions::from(self).with_default_workload().map(Self::from)
    }

    fn upgraded(&self) -> NetworkOptions {
        self.clone().into()
    }
}

impl Scenario {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `apply`")]
    pub fn options(&self, flags: &Options) -> anyhow::Result<Options> {
        self.apply(&flags.upgraded()).map(Options::from)
    }
}

impl Parameter {
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `variants`")]
    pub fn vary(self, base: &Options, values: Option<&str>) -> anyhow::Result<Vec<(f64, Options)>> {
        let variants = self.variants(&base.upgraded(), values)?;
        Ok(variants.into_iter().map(|(value, options)| (value, options.into())).collect())
    }

    // A `const` function cannot convert the options.
    #[doc(hidden)]
    #[deprecated(since = "0.6.0", note = "use `is_set_in`")]
    pub const fn is_set(self, options: &Options) -> bool {
        match self {
            Self::Nodes => options.nodes.is_some(),
            Self::Hostile => options.byzantine.is_some(),
            Self::Latency => options.latency.is_some(),
            Self::Loss => options.loss.is_some() || options.loss_ppm.is_some(),
        }
    }
}
