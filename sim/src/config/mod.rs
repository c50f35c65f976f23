//! The configuration of a run. Together with the program, it determines the whole run; reports and
//! saved failures contain it as JSON.

mod calm;
mod capacity;
mod check;
pub(crate) mod draw;
mod first_rules;
pub(crate) mod json;
pub mod latency;
mod partial;
pub mod plan;
pub mod regions;
pub(crate) mod rounding;
mod scaled;
pub mod scenario;
mod scheduler;
mod scripts;
pub(crate) mod size;
pub mod topology;

use anyhow::{Context as _, bail, ensure};
use bitcraps_protocol::chain::rules;
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::rng::Rng;
use serde::{Deserialize, Serialize};

use self::latency::Latency;
use self::topology::Topology;
use crate::adversary;
use crate::decision::TimedFault;

pub use partial::PartialConfig;
pub use scaled::Scaled;
pub use scheduler::Scheduler;
pub use scripts::Script;

/// The highest rate, in parts per million.
pub const MILLION: u32 = 1_000_000;

/// The longest time in a configuration, in milliseconds: a year.
pub const LONGEST_MS: u64 = 365 * 24 * 3_600_000;

/// Time that the fault phase continues after the last scripted fault, if it is extended.
pub(crate) const AFTER_TIMELINE_MS: u64 = 1_000;

/// Everything that determines a run. Rates are in parts per million; times have a unit suffix.
///
/// Start from [`default`](Self::default), [`of`](Self::of), [`dealt`](Self::dealt) or
/// [`drawn`](Self::drawn), and set fields. The first two have the newest rules and a generated dice key.
// New options go here, because the types of the fields are frozen. See `json.rs` for their rules.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RunConfig {
    /// Seed from which all random numbers are derived.
    pub seed: u64,
    /// Number of validators, n.
    pub nodes: u16,
    /// Number of nodes that are not validators.
    pub players: u16,
    /// Number of players that run light nodes. They are the last players.
    pub light: u16,
    /// Number of relays, which only forward messages. They are numbered after the players.
    pub relays: u16,
    /// Number of hostile players. They run full nodes.
    pub hostile_players: u16,
    /// Number of members to exclude from a private network.
    pub exclusions: u16,
    /// If not 0, one node is stopped for this long and has to catch up.
    pub absent_ms: u64,
    /// Scripted faults and their times in microseconds, in addition to those that are drawn.
    pub timeline: Vec<(u64, TimedFault)>,
    /// Scripted faults whose times count from the first settled roll. The fault phase waits for
    /// that roll, and lasts beyond them.
    pub after_first_roll: Vec<(u64, TimedFault)>,
    /// Number of hostile validators. With more than f of them, checks may legitimately fail.
    pub byzantine: u16,
    /// Names of the strategies that the hostile validators share. If empty, they send nothing.
    pub strategies: Vec<String>,
    /// Whether the fault phase goes on, within a bound, until each of those strategies has acted.
    pub awaits_strategies: bool,
    /// Whether players who play for rolls pause after the timed faults while the dice wait for a key.
    /// Those of more than 64 full nodes always do.
    pub pauses_for_key: bool,
    /// The scheme by which an omniscient adversary delays frames until `stabilises_ms`.
    pub scheme: Option<adversary::Scheme>,
    /// If the hostile validators are twins: the peers that each twin reaches, from view 1 on.
    pub twins: Option<Vec<adversary::Round>>,
    /// Whether votes and transactions carry keyed hashes instead of signatures. This saves CPU
    /// time; no strategy forges them.
    pub stand_in: bool,
    /// Names of deliberate flaws to inject into every node; see [`canary`](crate::canary).
    pub flaws: Vec<String>,
    /// The groups of limits that are scaled down.
    pub scaled: SortedSet<Scaled>,
    /// The scripts that lead to rare states.
    pub scripts: SortedSet<Script>,
    pub(crate) given_order: json::GivenOrder,
    /// The source of the dice key.
    pub dice_key: DiceKeySource,
    /// Blocks between two snapshots. A node that is twice as many blocks behind fetches a
    /// snapshot. 0 selects the defaults of real nodes.
    pub snapshot_blocks: u64,
    /// Whether the network is private: its messages are encrypted with a network key, which
    /// validators rotate occasionally.
    pub private: bool,
    /// Number of validator changes. Players join and leave the validator set; before the first
    /// change the network upgrades to the rules that allow it.
    pub changes: u16,
    /// The rules with which the network starts. `None` is rules 1 or, in half of the runs with
    /// `changes`, rules 2.
    pub rules: Option<u32>,
    /// The time at which the owners request the upgrade to the newest rules. Otherwise they upgrade
    /// only for `changes`, from rules 1 to rules 2.
    pub upgrade_ms: Option<u64>,
    /// Whether the thresholds for empty accounts are so low that a hostile player exceeds them.
    pub low_account_limits: bool,
    /// Whether most full nodes hand out signature checks and snapshots as jobs.
    pub offloading: bool,
    /// The order in which events are handled.
    pub scheduler: Scheduler,
    /// Minimum number of validators at which the next leader gathers the votes; `None` for never.
    pub gathers_from: Option<u16>,
    /// Which nodes can have links.
    pub topology: Topology,
    /// If set, nodes choose their own links from the topology, at most this many each.
    pub views: Option<u16>,
    /// Properties of all links.
    pub link: LinkConfig,
    /// The faults of the first phase.
    pub faults: Faults,
    /// The latency of making a write durable.
    pub disk: Latency,
    /// The players' behaviour.
    pub workload: Workload,
    /// The tournaments that are played before the other workload begins.
    pub tournament: Option<crate::nights::Plan>,
    /// Duration of the fault phase.
    pub faulty_ms: u64,
    /// Time after which no frame takes longer than `link.latency` allows, as partial synchrony
    /// demands.
    pub stabilises_ms: u64,
    /// Number of further blocks that must become final after the faults, K.
    pub blocks: u64,
}

/// The source of the dice key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum DiceKeySource {
    /// Dealt by the creator of the genesis
    Dealer,
    /// Generated by the validators in the first blocks
    #[default]
    Chain,
}

/// Properties of all links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LinkConfig {
    /// The latency of a frame.
    pub latency: Latency,
    /// Whether frames may be lost, duplicated and reordered. Otherwise links are streams: a lost
    /// frame is retransmitted and delays those behind it.
    pub datagram: bool,
    /// Largest frame, in bytes.
    #[serde(default = "unlimited_mtu")]
    pub mtu: u32,
    /// Bandwidth per link direction or, with shared channels, per radio. 0 is unlimited.
    pub kilobits_per_second: u64,
    /// If set, radios in range of each other share this many channels.
    #[serde(default)]
    pub channels: Option<u16>,
    /// Size of the send queue, in bytes. Further datagrams are dropped.
    pub queue_bytes: u64,
    /// Whether frames are sent unencrypted, to save CPU time.
    #[serde(default)]
    pub clear: bool,
}

const fn unlimited_mtu() -> u32 {
    65_535
}

impl LinkConfig {
    /// Bluetooth LE: frames of 510 bytes, which most stacks carry; 700 kbit/s of goodput for all
    /// that a radio sends and receives; 37 data channels, shared by all radios in range.
    pub const fn radio() -> Self {
        Self {
            latency: Latency::Uniform { least: 15_000, most: 60_000 },
            datagram: true,
            mtu: 510,
            kilobits_per_second: 700,
            channels: Some(37),
            queue_bytes: 64 * 1024,
            clear: false,
        }
    }
}

/// The faults to inject, with their rates and counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Faults {
    /// Rate of independent losses of frames.
    pub loss_ppm: u32,
    /// Rate at which bursts of losses begin (Gilbert–Elliott model).
    pub burst_ppm: u32,
    /// Rate of duplicated frames, on datagram links only.
    pub duplicate_ppm: u32,
    /// Rate of frames with an extra delay.
    pub delay_ppm: u32,
    /// Longest extra delay.
    pub delay_most_ms: u64,
    /// Number of partitions.
    pub cuts: u16,
    /// Number of crashes, each followed by a restart.
    pub crashes: u16,
    /// Number of validators that crash and lose records which their disk had reported as durable.
    /// They count towards f.
    pub liars: u16,
    /// Number of validators that crash and lose their disk. They count towards f.
    pub wipes: u16,
    /// Number of times that a disk is full for a while, which stops the process.
    pub full_disks: u16,
    /// Number of times that a disk cannot be read for a while, which stops a process that tries to.
    pub unreadable_disks: u16,
    /// Number of validators that crash and find their journal damaged. They refuse it and restart
    /// without one. They count towards f.
    pub rotten: u16,
    /// Number of jumps of wall clocks.
    pub clock_jumps: u16,
    /// Largest drift of a clock, in either direction.
    pub drift_ppm: u32,
    /// Whether nodes restart as soon as the end of an epoch, a fetched state or one of some rolls is
    /// durable. Crashes at random times hardly ever hit these moments.
    pub restarts_at_milestones: bool,
    /// Number of eclipses: a sound node reaches only hostile ones for a while, and so depends on
    /// their responses.
    pub eclipses: u16,
}

impl Faults {
    /// Whether any frame can be lost, duplicated or delayed.
    pub const fn hit_frames(&self) -> bool {
        self.loss_ppm | self.burst_ppm | self.duplicate_ppm | self.delay_ppm > 0
    }
}

/// The behaviour of simulated players.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Workload {
    /// Mean time between two operations of all players together.
    pub every_ms: u64,
    /// Number of tables that players keep open.
    pub tables: u16,
    /// Maximum number of operations; 0 is unlimited.
    pub operations: u32,
    /// Relative frequency of transfers, bets, rolls, taking or leaving a seat, and overspending.
    pub mix: [u8; 5],
    /// Whether players know the game: they make bets that the table accepts, turn bets off, manage
    /// their tables, throw in turn or let the time run out, and leave the network and return. Some
    /// start without chips.
    #[serde(default)]
    pub lively: bool,
    /// If not 0, players are regulars, and the fault phase lasts until this many rolls are
    /// settled.
    #[serde(default)]
    pub rolls: u32,
    /// Whether players go straight to the tables, and bet and throw without a pause.
    #[serde(default)]
    pub regulars: bool,
    /// Whether tables have random house rules and banks, and players try operations at their limits.
    #[serde(default)]
    pub varied: bool,
    /// Number of additional accounts, all in one bucket of the state.
    #[serde(default)]
    pub crowd: u32,
}

impl Default for Workload {
    fn default() -> Self {
        Self {
            every_ms: 60,
            tables: 3,
            operations: 0,
            mix: [3, 6, 4, 3, 1],
            lively: true,
            rolls: 0,
            regulars: false,
            varied: false,
            crowd: 0,
        }
    }
}

impl Default for RunConfig {
    fn default() -> Self {
        Self {
            seed: 1,
            nodes: 4,
            players: 0,
            light: 0,
            relays: 0,
            hostile_players: 0,
            exclusions: 0,
            absent_ms: 0,
            timeline: Vec::new(),
            after_first_roll: Vec::new(),
            byzantine: 0,
            strategies: Vec::new(),
            awaits_strategies: false,
            pauses_for_key: false,
            scheme: None,
            twins: None,
            stand_in: false,
            flaws: Vec::new(),
            scaled: SortedSet::new(),
            scripts: SortedSet::new(),
            given_order: Default::default(),
            dice_key: DiceKeySource::Chain,
            snapshot_blocks: 0,
            private: false,
            changes: 0,
            rules: Some(rules::NEWEST),
            upgrade_ms: None,
            low_account_limits: false,
            offloading: false,
            scheduler: Scheduler::Sequential,
            gathers_from: None,
            topology: Topology::Full,
            views: None,
            link: LinkConfig {
                latency: Latency::LogNormal { median: 5_000 },
                datagram: false,
                mtu: unlimited_mtu(),
                kilobits_per_second: 0,
                channels: None,
                queue_bytes: 256 * 1024,
                clear: false,
            },
            faults: Faults::default(),
            disk: Latency::Uniform { least: 200, most: 3_000 },
            workload: Workload::default(),
            tournament: None,
            faulty_ms: 5_000,
            stabilises_ms: 5_000,
            blocks: 5,
        }
    }
}

/// Number of links that a phone can hold.
pub const RADIO_VIEWS: u16 = 7;

/// Predefined networks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Profile {
    /// Local network: latency below a millisecond, no losses
    Lan,
    /// Internet: varying latency, some losses and crashes
    Wan,
    /// Bluetooth: slow links with bursts of losses, and only some nodes in range
    Ble,
    /// Partitions, crashes, failing disks, drifting clocks and losses together
    Worst,
}

impl RunConfig {
    /// Returns the configuration of a profile.
    pub fn of(profile: Profile) -> Self {
        let base = Self::default();
        match profile {
            Profile::Lan => Self {
                link: LinkConfig {
                    latency: Latency::Uniform { least: 100, most: 500 },
                    ..base.link.clone()
                },
                ..base
            },
            Profile::Wan => Self {
                link: LinkConfig {
                    latency: Latency::LogNormal { median: 40_000 },
                    ..base.link.clone()
                },
                faults: Faults {
                    loss_ppm: 5_000,
                    delay_ppm: 5_000,
                    delay_most_ms: 500,
                    crashes: 2,
                    drift_ppm: 100,
                    ..Faults::default()
                },
                faulty_ms: 20_000,
                stabilises_ms: 15_000,
                ..base
            },
            Profile::Ble => Self {
                topology: Topology::Radio { radius: 350 },
                views: Some(RADIO_VIEWS),
                link: LinkConfig::radio(),
                faults: Faults {
                    loss_ppm: 10_000,
                    burst_ppm: 5_000,
                    duplicate_ppm: 5_000,
                    crashes: 1,
                    ..Faults::default()
                },
                faulty_ms: 30_000,
                stabilises_ms: 20_000,
                ..base
            },
            Profile::Worst => Self {
                faults: Faults {
                    loss_ppm: 20_000,
                    burst_ppm: 2_000,
                    duplicate_ppm: 20_000,
                    delay_ppm: 20_000,
                    delay_most_ms: 2_000,
                    cuts: 4,
                    crashes: 6,
                    liars: 0,
                    wipes: 0,
                    full_disks: 1,
                    unreadable_disks: 1,
                    rotten: 0,
                    clock_jumps: 3,
                    drift_ppm: 50_000,
                    restarts_at_milestones: false,
                    eclipses: 0,
                },
                link: LinkConfig { datagram: true, ..base.link.clone() },
                faulty_ms: 30_000,
                stabilises_ms: 25_000,
                ..base
            },
        }
    }

    /// Draws a strategy for each hostile validator from the seed. Strategies against key
    /// generation are omitted if the key was dealt.
    pub fn draw_strategies(&mut self) {
        let mut rng = root(self.seed).fork("strategies");
        let makes_keys = self.dice_key == DiceKeySource::Chain;
        let mut names: Vec<_> = adversary::playable()
            .filter(|strategy| makes_keys || !strategy.makes_keys())
            .map(|strategy| strategy.name.to_owned())
            .collect();
        plan::shuffle(&mut names, &mut rng);
        names.truncate(usize::from(self.byzantine));
        self.strategies = names;
    }

    /// Reduces the number of faulty validators to at most what the network tolerates.
    pub fn fit_faulty_validators(&mut self) {
        let mut room = self.tolerated();
        let faults = &mut self.faults;
        let kinds = [&mut faults.liars, &mut faults.wipes, &mut faults.rotten, &mut self.byzantine];
        for count in kinds {
            *count = (*count).min(room);
            room -= *count;
        }
    }

    /// Whether the nodes have a deliberate flaw.
    pub const fn is_flawed(&self) -> bool {
        !self.flaws.is_empty()
    }

    /// Returns the rules that the network must have at the end of the run.
    pub fn final_rules(&self) -> u32 {
        let least = if self.changes > 0 { rules::RECONFIGURATION } else { rules::FIRST };
        self.upgrade_ms.map_or(self.rules.unwrap_or(least).max(least), |_| rules::NEWEST)
    }

    /// Returns f, the number of faulty validators that the network tolerates.
    pub const fn tolerated(&self) -> u16 {
        tolerated(self.nodes)
    }

    /// Returns the number of nodes, validators and others.
    pub fn node_count(&self) -> usize {
        usize::from(self.nodes) + usize::from(self.players) + usize::from(self.relays)
    }

    /// Returns the number of validators that count towards f.
    pub fn faulty(&self) -> u16 {
        let Faults { liars, wipes, rotten, .. } = self.faults;
        let kinds = [self.byzantine, liars, wipes, rotten, self.scripted_wipes().len() as u16];
        kinds.into_iter().fold(0, u16::saturating_add)
    }

    /// Whether any fault is scripted.
    pub const fn has_timeline(&self) -> bool {
        !(self.timeline.is_empty() && self.after_first_roll.is_empty())
    }

    /// Whether the fault phase waits for a roll. The players then play without a pause.
    pub(crate) const fn awaits_rolls(&self) -> bool {
        self.workload.rolls > 0 || !self.after_first_roll.is_empty()
    }

    /// Returns the validators that lose their disk in the timeline.
    pub fn scripted_wipes(&self) -> SortedSet<usize> {
        let wiped = self.timeline.iter().chain(&self.after_first_roll).filter_map(|(_, fault)| {
            let TimedFault::Wipe { node } = fault else { return None };
            (*node < self.nodes).then_some(usize::from(*node))
        });
        wiped.collect()
    }

    /// Extends the fault phase, if needed, to cover [`timeline`](Self::timeline).
    pub fn cover_timeline(&mut self) {
        let last_ms = self.timeline.iter().map(|(at, _)| at / 1_000).max();
        last_ms.into_iter().for_each(|last_ms| self.cover(last_ms));
    }

    /// Extends the fault phase if it does not last beyond this time.
    pub fn cover(&mut self, ms: u64) {
        if ms < self.faulty_ms {
            return;
        }
        let end = ms.saturating_add(AFTER_TIMELINE_MS);
        if self.stabilises_ms >= self.faulty_ms {
            self.stabilises_ms = end;
        }
        self.faulty_ms = end;
    }

    /// Parses and validates a JSON configuration. Omitted fields have their defaults.
    pub fn from_json(text: &str) -> anyhow::Result<Self> {
        let config = PartialConfig::from_json(text)?.config;
        config.check()?;
        Ok(config)
    }
}

/// Returns f for this number of validators.
pub(crate) const fn tolerated(nodes: u16) -> u16 {
    nodes.saturating_sub(1) / 3
}

/// Returns the random stream of a seed, from which all others are forked.
pub fn root(seed: u64) -> Rng {
    Rng::new(blake3::derive_key("bitcraps-sim 2026 seed", &seed.to_le_bytes()))
}

/// Parses `full`, `star`, `ring`, `small-world[:NEIGHBOURS]`, `radio[:RADIUS]` or
/// `islands[:COUNT]`.
pub fn parse_topology(text: &str) -> anyhow::Result<Topology> {
    let (name, number) =
        text.split_once(':').map_or((text, None), |(name, rest)| (name, Some(rest)));
    let number = number.map(str::parse::<u16>).transpose().context("no number after the colon")?;
    ensure!(
        number.is_none() || !["full", "star", "ring"].contains(&name),
        "this topology takes no number: write {name}, and set its size with --nodes"
    );
    Ok(match name {
        "full" => Topology::Full,
        "star" => Topology::Star,
        "ring" => Topology::Ring,
        "small-world" => {
            Topology::SmallWorld { neighbours: number.unwrap_or(3), rewired_ppm: 200_000 }
        }
        "radio" => Topology::Radio { radius: number.unwrap_or(300) },
        "islands" => Topology::Islands { count: number.unwrap_or(2) },
        other => {
            bail!("no topology {other:?}: use full, star, ring, small-world, radio or islands")
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drawn_configurations_are_valid_differ_and_survive_json() {
        let drawn: Vec<RunConfig> = (0..200).map(RunConfig::drawn).collect();
        for config in &drawn {
            config.check().unwrap();
            let faults = config.faults;
            let faulty = config.byzantine + faults.liars + faults.wipes + faults.rotten;
            assert!(faulty <= config.tolerated(), "{config:?}");
            let json = serde_json::to_string(config).unwrap();
            assert_eq!(&RunConfig::from_json(&json).unwrap(), config);
        }
        assert!(drawn.windows(2).all(|pair| pair[0] != pair[1]));
    }

    #[test]
    fn topologies_are_named() {
        assert_eq!(parse_topology("radio:120").unwrap(), Topology::Radio { radius: 120 });
        assert!(parse_topology("torus").is_err() && parse_topology("ring:5").is_err());
    }
}
