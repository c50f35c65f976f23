//! The options that describe a network, on the command line and in scenario files, and how they
//! become a [`RunConfig`]. An option that is set is never changed; defaults and drawn values are
//! fitted to it.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bitcraps_protocol::beacon::generation::MEMBERS;
use clap::{Args, ValueEnum};

use super::Timeline;
use super::plain::CASUAL_NODES;
use super::units::{self, Amount, number};
use crate::adversary::{self, How};
use crate::config::regions::{Placement, RegionMatrix, Regions};
use crate::config::{
    DiceKeySource, Faults, LinkConfig, MILLION, PartialConfig, Profile, RADIO_VIEWS, RunConfig,
    Scaled, Scheduler, Script, parse_topology,
};
use crate::latency::Latency;
use crate::nights::Plan;
use crate::topology::Topology;
use crate::verdict::Requested;

/// Largest network whose links are encrypted by default. Every pair of nodes pays for a handshake,
/// and a message must be encrypted again for each link.
const SEALED_NODES: usize = 64;

/// Largest network that runs sequentially by default. Its windows would have too few events to share
/// among threads.
const SEQUENTIAL_NODES: usize = 64;

/// Smallest network whose votes are aggregated by default. A real one of this size aggregates them
/// from its first seconds on, whereas a simulated one may stay in epoch 0.
const GATHERING_NODES: u16 = 64;

/// Largest network with the default duration of faults. The cost of a simulated second grows with
/// the square of the number of nodes, so larger networks get less.
const LASTING_NODES: u64 = 100;

/// Shortest default duration of faults, in milliseconds: several views.
const SHORTEST_MS: u64 = 1_000;

/// Mean time between two player actions in radio networks. The radios share the air, and more
/// traffic from hundreds of players would leave no room for votes.
const RADIO_EVERY_MS: u64 = 500;

/// Strategies that attack changes of the validators.
const AGAINST_CHANGES: [&str; 2] = ["misplaced-body", "early-deal"];

/// The keys of a scenario file.
pub(crate) const KEYS: &str = "seed profile nodes players light relays hostile-players \
    byzantine strategy flaw scale script topology views latency datagram clear sealed stand-in \
    scheduler private exclusions changes gathers-from until rolls blocks crashes absent cuts loss \
    loss-ppm rotten dice-key tables every timeline rules upgrade regions place tournament";

/// Options that describe a network.
#[derive(Clone, Debug, Default, Args)]
#[non_exhaustive]
pub struct NetworkOptions {
    /// The seed, if one was chosen
    #[arg(skip)]
    pub seed: Option<u64>,
    /// Whether to play until every strategy has acted
    #[arg(skip)]
    pub(crate) awaits_strategies: bool,
    /// A configuration to start from
    #[arg(skip)]
    pub base: Option<PartialConfig>,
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
    /// Number of hostile validators, or their share, such as 33%, which is rounded down but
    /// not to 0
    #[arg(long, value_parser = units::amount)]
    pub byzantine: Option<Amount>,
    /// Strategy of the hostile validators; see `strategies`. Adds whatever the strategy requires,
    /// such as a hostile validator. Can be repeated [default: drawn from the seed]
    #[arg(long = "strategy", value_name = "NAME")]
    pub strategies: Vec<String>,
    /// Inject this flaw into the core of every node; see `canary`. Can be repeated. Also accepts
    /// the names of --scale and --script
    #[arg(long = "flaw", value_name = "NAME")]
    pub flaws: Vec<String>,
    /// Scale down a group of limits, so that a short run reaches them. Can be repeated
    #[arg(long = "scale", value_name = "LIMITS", value_enum, value_delimiter = ',')]
    pub scaled: Vec<Scaled>,
    /// Run a script that leads to a rare state. Can be repeated
    #[arg(long = "script", value_name = "NAME", value_enum, value_delimiter = ',')]
    pub scripts: Vec<Script>,
    /// Which nodes can have links: full, star, ring, `small-world[:NEIGHBOURS]`, `radio[:RADIUS]` or
    /// `islands[:COUNT]`
    #[arg(long, value_parser = parse_topology)]
    pub topology: Option<Topology>,
    /// Let nodes choose their own links, at most this many each
    #[arg(long, value_name = "LINKS")]
    pub views: Option<u16>,
    /// Latency of all links: constant (5ms), uniform (20ms..80ms) or log-normal with a median
    /// (~40ms). A plain number is in milliseconds. With --regions, it is added to theirs
    #[arg(long, value_name = "TIME", value_parser = units::latency)]
    pub latency: Option<Latency>,
    /// CSV matrix of round-trip times between regions, in milliseconds, whose first row and first
    /// column name the regions. A frame takes half a round trip
    #[arg(long, value_name = "FILE", value_parser = read_regions)]
    pub regions: Option<RegionMatrix>,
    /// Which nodes are in which regions, such as "3 validators in us-east; rest in eu-west, sa-east"
    /// [default: evenly in all regions]
    #[arg(long, value_name = "PLACEMENT", value_parser = parse_placement)]
    pub place: Option<Placement>,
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
    /// Order in which events are handled [default: windows with more than 64 nodes, unless the
    /// configuration is drawn or read from JSON]
    #[arg(long, value_enum, hide_short_help = true)]
    pub scheduler: Option<Scheduler>,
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
    /// Rules version with which the network starts: 1 to 5 [default: the newest; 1 with --upgrade, a
    /// dealt dice key or more than 128 validators]
    #[arg(long, value_name = "VERSION")]
    pub rules: Option<u32>,
    /// Upgrade to the newest rules at this time, such as 2s; the faults last at least as long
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
    /// Scripted faults, such as "at 2s partition 0,1 from 2,3; at 5s heal" or "at first-roll +
    /// 5s crash eu-west for 3s"
    #[arg(long, value_name = "EVENTS", value_parser = parse_timeline)]
    pub timeline: Option<Timeline>,
    /// Source of the dice key in epoch 0. Later rules than 1 generate their own, so `dealer` implies
    /// rules 1 [default: chain; dealer with more than 128 validators]
    #[arg(long, value_enum)]
    pub dice_key: Option<DiceKeySource>,
    /// Play a tournament with this many come-outs in each of its three rounds. A validator hosts it,
    /// and up to 12 players are its guests [default players: 4 with light nodes]
    #[arg(long, value_name = "COME_OUTS")]
    pub tournament: Option<u32>,
    /// Number of craps tables
    #[arg(long)]
    pub tables: Option<u16>,
    /// Mean time between two player actions. A plain number is in milliseconds [default: 60ms;
    /// 500ms on radio links]
    #[arg(long, value_name = "TIME", value_parser = units::milliseconds)]
    pub every: Option<Duration>,
}

impl NetworkOptions {
    /// Returns the seed of a single run: the chosen one, that of the base configuration, or 1.
    pub fn seed(&self) -> u64 {
        self.seed.or(self.base.as_ref().map(|base| base.config.seed)).unwrap_or(1)
    }

    /// Returns the configuration for a seed, or an error if it cannot be run.
    pub fn config(&self, seed: u64) -> anyhow::Result<RunConfig> {
        let mut config = match (self.draw, self.profile, &self.base) {
            (true, ..) => RunConfig::drawn(seed),
            (false, Some(profile), _) => RunConfig::of(profile),
            (false, None, Some(base)) => base.config.clone(),
            (false, None, None) => RunConfig::default(),
        };
        config.seed = seed;
        self.set_validators(&mut config)?;
        self.set_flaws_limits_and_scripts(&mut config);
        self.set_rules(&mut config)?;
        self.set_players(&mut config);
        self.set_tournament(&mut config);
        self.set_strategies(&mut config);
        config.awaits_strategies |= self.awaits_strategies;
        self.set_links(&mut config)?;
        self.set_latency(&mut config)?;
        self.set_faults(&mut config)?;
        self.set_scheduler(&mut config);
        self.set_key_pause(&mut config);
        super::mistakes::check_flaws(&config)?;
        config.check()?;
        self.check_effects(&config)?;
        Ok(config)
    }

    /// Returns the events that these options request, as opposed to those that the seed draws.
    pub fn requested(&self) -> Requested {
        let is_copy = self.base.as_ref().is_some_and(PartialConfig::is_drawn);
        let base = self.base.as_ref().map(|base| &base.config).filter(|_| !is_copy);
        let faults = Faults {
            crashes: self.crashes.unwrap_or(0),
            cuts: self.cuts.unwrap_or(0),
            rotten: self.rotten.unwrap_or(0),
            ..Faults::default()
        };
        let strategies = match base {
            Some(base) if self.strategies.is_empty() => &base.strategies,
            Some(_) | None => &self.strategies,
        };
        Requested {
            among_drawn: (self.draw || is_copy).then_some(faults),
            strategies: strategies.clone(),
            changes: self.changes.or(base.map(|base| base.changes)).unwrap_or(0),
            exclusions: self.exclusions.or(base.map(|base| base.exclusions)).unwrap_or(0),
            rolls: self.rolls.or(base.map(|base| base.workload.rolls)).unwrap_or(0),
            attacks_among_drawn: (self.draw || is_copy)
                && !matches!(self.byzantine, None | Some(Amount::Count(0) | Amount::Share(0))),
            only_checks: false,
        }
    }

    /// Parses the value of a scenario's key, and sets the option unless it is set already.
    pub(super) fn fill(&mut self, key: &str, value: &str) -> anyhow::Result<()> {
        match key {
            "seed" => fill(&mut self.seed, number(value)?),
            "profile" => fill(&mut self.profile, choice(value)?),
            "nodes" => fill(&mut self.nodes, number(value)?),
            "players" => fill(&mut self.players, number(value)?),
            "light" => fill(&mut self.light, number(value)?),
            "relays" => fill(&mut self.relays, number(value)?),
            "hostile-players" => fill(&mut self.hostile_players, number(value)?),
            "byzantine" => fill(&mut self.byzantine, units::amount(value)?),
            "strategy" | "strategies" => fill_names(&mut self.strategies, value),
            "flaw" | "flaws" => fill_names(&mut self.flaws, value),
            "scale" | "scaled" => fill_choices(&mut self.scaled, value)?,
            "script" | "scripts" => fill_choices(&mut self.scripts, value)?,
            "topology" => fill(&mut self.topology, parse_topology(value)?),
            "views" => fill(&mut self.views, number(value)?),
            "latency" => fill(&mut self.latency, units::latency(value)?),
            "place" => fill(&mut self.place, Placement::parse(value)?),
            "datagram" => self.datagram |= switch(value)?,
            "clear" | "sealed" => {
                let is_clear = switch(value)? == (key == "clear");
                if !self.clear && !self.sealed {
                    (self.clear, self.sealed) = (is_clear, !is_clear);
                }
            }
            "stand-in" => self.stand_in |= switch(value)?,
            "scheduler" => fill(&mut self.scheduler, choice(value)?),
            "private" => self.private |= switch(value)?,
            "exclusions" => fill(&mut self.exclusions, number(value)?),
            "changes" => fill(&mut self.changes, number(value)?),
            "rules" => fill(&mut self.rules, number(value)?),
            "upgrade" => fill(&mut self.upgrade, units::duration(value)?),
            "gathers-from" => fill(&mut self.gathers_from, number(value)?),
            "until" => fill(&mut self.until, units::duration(value)?),
            "rolls" => fill(&mut self.rolls, number(value)?),
            "blocks" => fill(&mut self.blocks, number(value)?),
            "crashes" => fill(&mut self.crashes, number(value)?),
            "absent" => fill(&mut self.absent, units::duration(value)?),
            "cuts" => fill(&mut self.cuts, number(value)?),
            "loss" => fill(&mut self.loss_ppm, units::rate(value)?),
            "loss-ppm" => fill(&mut self.loss_ppm, number(value)?),
            "rotten" => fill(&mut self.rotten, number(value)?),
            "dice-key" => fill(&mut self.dice_key, choice(value)?),
            "tournament" => fill(&mut self.tournament, number(value)?),
            "tables" => fill(&mut self.tables, number(value)?),
            "every" => fill(&mut self.every, units::milliseconds(value)?),
            _ => match KEYS.split(' ').min_by_key(|known| strsim::osa_distance(key, known)) {
                Some(near) if strsim::osa_distance(key, near) <= 2 => {
                    bail!("unknown key: did you mean {near}?")
                }
                Some(_) | None => bail!("unknown key: the keys are {}", KEYS.replace(' ', ", ")),
            },
        }
        Ok(())
    }

    /// Whether the options start from anything but the default network.
    pub(super) const fn is_predefined(&self) -> bool {
        self.draw || self.profile.is_some() || self.base.is_some()
    }

    /// Whether the base configuration sets the field at a JSON pointer.
    fn base_sets(&self, pointer: &str) -> bool {
        self.base.as_ref().is_some_and(|base| base.sets(pointer))
    }

    fn set_scheduler(&self, config: &mut RunConfig) {
        if config.node_count() > SEQUENTIAL_NODES && !self.draw && self.base.is_none() {
            config.scheduler = Scheduler::Windows;
        }
        set(&mut config.scheduler, self.scheduler);
    }

    /// Lets players pause wherever the seed decides whether the dice key is late, or a late one is
    /// costly. Drawn runs shorten that wait instead, and JSON says for itself whether players pause.
    fn set_key_pause(&self, config: &mut RunConfig) {
        if !self.draw && self.base.is_none() && config.awaits_rolls() {
            config.pauses_for_key = config.byzantine > 0 || config.node_count() > CASUAL_NODES;
        }
    }

    fn set_validators(&self, config: &mut RunConfig) -> anyhow::Result<()> {
        set(&mut config.nodes, self.nodes);
        set(&mut config.faults.rotten, self.rotten);
        set(&mut config.dice_key, self.dice_key);
        set(&mut config.changes, self.changes);
        config.gathers_from = self.gathers_from.or(config.gathers_from);
        if config.nodes >= GATHERING_NODES && !self.is_predefined() {
            config.gathers_from = config.gathers_from.or(Some(GATHERING_NODES));
        }
        if self.draw
            && self.nodes.is_none()
            && let Some(Amount::Share(ppm @ 1..)) = self.byzantine
        {
            let enough = u16::try_from(MILLION.div_ceil(ppm)).unwrap_or(u16::MAX);
            config.nodes = config.nodes.max(enough);
        }
        let byzantine = self.byzantine.map(|amount| amount.of(config.nodes));
        set(&mut config.byzantine, byzantine);
        let least = byzantine.unwrap_or(u16::from(!self.strategies.is_empty()));
        if self.draw && (self.nodes.is_some() || least > 0 || self.rotten.is_some()) {
            self.fit_drawn_validators(config, least);
        }
        config.byzantine = config.byzantine.max(least);
        self.strategies.iter().try_for_each(|name| playable(name))
    }

    /// Makes room for `byzantine` hostile validators and the other faulty ones that were asked for:
    /// in a larger network if its size is free, and with fewer of the drawn faulty validators.
    fn fit_drawn_validators(&self, config: &mut RunConfig, byzantine: u16) {
        let rotten = self.rotten.unwrap_or(0);
        let asked = byzantine.saturating_add(rotten);
        if self.nodes.is_none() && !matches!(self.byzantine, Some(Amount::Share(_))) {
            config.nodes = config.nodes.max(asked.saturating_mul(3).saturating_add(1));
        }
        let mut room = config.tolerated().saturating_sub(asked);
        let RunConfig { faults, byzantine: hostile, .. } = config;
        let (liars, wipes) = ((&mut faults.liars, 0), (&mut faults.wipes, 0));
        for (count, asked) in [liars, wipes, (&mut faults.rotten, rotten), (hostile, byzantine)] {
            let drawn = count.saturating_sub(asked).min(room);
            *count = asked + drawn;
            room -= drawn;
        }
        if usize::from(config.nodes) > MEMBERS {
            config.dice_key = self.dice_key.unwrap_or(DiceKeySource::Dealer);
            config.changes = self.changes.unwrap_or(0);
        }
    }

    /// Flaws replace those of the configuration. Scaled limits and scripts are added to its own.
    fn set_flaws_limits_and_scripts(&self, config: &mut RunConfig) {
        if !self.flaws.is_empty() {
            config.flaws.clone_from(&self.flaws);
            config.separate_flaws();
        }
        config.scaled.extend(&self.scaled);
        config.scripts.extend(&self.scripts);
    }

    /// Either option replaces both drawn values. Other networks get the newest rules and a generated
    /// dice key, as far as neither the options nor a file decide them.
    fn set_rules(&self, config: &mut RunConfig) -> anyhow::Result<()> {
        let is_chosen = self.rules.is_some() || self.upgrade.is_some();
        if self.draw && (is_chosen || usize::from(config.nodes) > MEMBERS) {
            (config.rules, config.upgrade_ms) = (None, None);
        }
        if config.calm_script().is_some() {
            config.rules = Some(bitcraps_protocol::chain::rules::NEWEST);
            config.dice_key = self.dice_key.unwrap_or(DiceKeySource::Chain);
        }
        config.rules = self.rules.or(config.rules);
        config.upgrade_ms = self.upgrade.map(millis).transpose()?.or(config.upgrade_ms);
        let is_free = |pointer| !self.base.as_ref().is_some_and(|base| base.fixes(pointer));
        if !self.draw && config.calm_script().is_none() {
            if self.dice_key.is_none() && is_free("/dice_key") {
                config.fit_dice_key();
            }
            if self.rules.is_none() && is_free("/rules") {
                config.fit_rules();
            }
        }
        Ok(())
    }

    fn set_players(&self, config: &mut RunConfig) {
        set(&mut config.players, self.players);
        set(&mut config.light, self.light);
        set(&mut config.hostile_players, self.hostile_players);
        set(&mut config.relays, self.relays);
        set(&mut config.exclusions, self.exclusions);
        set(&mut config.workload.tables, self.tables);
        set(&mut config.workload.rolls, self.rolls);
        config.private |= self.private || self.exclusions.is_some_and(|count| count > 0);
        config.stand_in |= self.stand_in;
        // Light, hostile and excluded players are different nodes.
        let asked = [self.light, self.hostile_players, self.exclusions];
        let kinds = [&mut config.light, &mut config.hostile_players, &mut config.exclusions];
        match self.players {
            None if asked.iter().any(Option::is_some) => {
                let needed = kinds.map(|count| *count).into_iter().fold(0, u16::saturating_add);
                config.players = config.players.max(needed);
            }
            Some(players) if self.draw => {
                let mut room = asked.into_iter().flatten().fold(players, u16::saturating_sub);
                for (count, _) in kinds.into_iter().zip(asked).filter(|(_, it)| it.is_none()) {
                    *count = room.min(*count);
                    room -= *count;
                }
            }
            Some(_) | None => {}
        }
    }

    /// Adds the tournament that was asked for, or that a flaw needs, with guests if there are no players.
    fn set_tournament(&self, config: &mut RunConfig) {
        let is_needed = config.tournament.is_none() && crate::canary::breaks_nights(&config.flaws);
        let Some(come_outs) = self.tournament.or(is_needed.then_some(Plan::COME_OUTS)) else {
            return;
        };
        if let Some(plan) = &mut config.tournament {
            return plan.set_come_outs(come_outs);
        }
        let honest = config.players.saturating_sub(config.hostile_players);
        if honest == 0 && self.players.or(self.light).is_none() || self.draw && honest < 2 {
            config.players = config.players.saturating_add(Plan::GUESTS);
            config.light += Plan::GUESTS;
        }
        if self.draw {
            config.fit_to_tournament();
            config.stand_in |= self.stand_in;
        }
        config.tournament = Some(Plan::plain(come_outs, config));
    }

    /// Chooses the strategies, and gives those that were named what they need.
    fn set_strategies(&self, config: &mut RunConfig) {
        if self.strategies.is_empty() {
            let keeps_shares = config.has_script(Script::KeptShares);
            if keeps_shares || config.scripts.iter().any(|script| script.has_hostile_leaders()) {
                // The script is the attack.
                if self.byzantine.is_none() {
                    config.byzantine = config.tolerated();
                }
                if keeps_shares {
                    config.gathers_from = self.gathers_from.or(Some(1));
                }
            } else if config.strategies.is_empty() && !self.base_sets("/strategies") {
                config.draw_strategies();
            }
            return;
        }
        config.strategies.clone_from(&self.strategies);
        for strategy in self.strategies.iter().filter_map(|name| adversary::named(name)) {
            if strategy.makes_keys() {
                config.dice_key = self.dice_key.unwrap_or(DiceKeySource::Chain);
            }
            if strategy.gathers() {
                config.gathers_from = self.gathers_from.or(Some(1));
            }
            if AGAINST_CHANGES.contains(&strategy.name) && config.changes == 0 {
                config.changes = self.changes.unwrap_or(1);
                config.players = self.players.unwrap_or(config.players.saturating_add(2));
            }
        }
    }

    fn set_links(&self, config: &mut RunConfig) -> anyhow::Result<()> {
        set(&mut config.topology, self.topology);
        if matches!(config.topology, Topology::Radio { .. }) && !self.is_predefined() {
            (config.views, config.link) = (Some(RADIO_VIEWS), LinkConfig::radio());
            config.workload.every_ms = RADIO_EVERY_MS;
        }
        set(&mut config.workload.every_ms, self.every.map(millis).transpose()?);
        // Drawn limits on links suit only the drawn topology and members.
        if self.draw && (self.topology.is_some() || self.relays.or(self.exclusions).is_some()) {
            config.views = None;
        }
        config.views = self.views.or(config.views);
        config.link.datagram |= self.datagram;
        let is_resized = self.nodes.or(self.players).is_some();
        let is_free = is_resized || !self.base_sets("/link/clear");
        config.link.clear |= self.clear || is_free && config.node_count() > SEALED_NODES;
        config.link.clear &= !self.sealed;
        Ok(())
    }

    /// A new matrix replaces the latency of a profile or a drawn network. The regions of a base
    /// configuration stay, unless the options change them.
    fn set_latency(&self, config: &mut RunConfig) -> anyhow::Result<()> {
        let place = |matrix: &RegionMatrix| {
            // Without a node, there would be no region.
            config.check_node_counts()?;
            Regions::new(matrix, &self.place.clone().unwrap_or_default(), config)
        };
        let regions = match (&self.regions, config.regions()) {
            (Some(matrix), _) => place(matrix)?,
            (None, Some(stored)) if self.place.is_some() => place(&stored.into())?,
            (None, Some(stored)) => stored.clone(),
            (None, None) => {
                ensure!(self.place.is_none(), "--place needs a matrix: add --regions FILE");
                set(&mut config.link.latency, self.latency.clone());
                return Ok(());
            }
        };
        let added = match (&self.latency, config.regions()) {
            (Some(latency), _) => latency.clone(),
            (None, Some(_)) => config.link.latency.without_regions().clone(),
            (None, None) => Latency::Constant { micros: 0 },
        };
        config.link.latency = Latency::Regional { regions, added: Box::new(added) };
        Ok(())
    }

    fn set_faults(&self, config: &mut RunConfig) -> anyhow::Result<()> {
        set(&mut config.blocks, self.blocks);
        set(&mut config.faults.crashes, self.crashes);
        set(&mut config.faults.cuts, self.cuts);
        set(&mut config.faults.loss_ppm, self.loss.or(self.loss_ppm));
        set(&mut config.absent_ms, self.absent.map(millis).transpose()?);
        let nodes = config.node_count() as u64;
        if nodes > LASTING_NODES && !self.is_predefined() {
            let lasts = config.faulty_ms * LASTING_NODES.pow(2) / nodes.pow(2);
            config.faulty_ms = lasts.max(SHORTEST_MS);
            config.stabilises_ms = config.faulty_ms;
        }
        if let Some(until) = self.until {
            config.faulty_ms = millis(until)?;
            config.stabilises_ms = config.faulty_ms;
        }
        if let Some(timeline) = &self.timeline {
            timeline.apply(config)?;
        }
        config.cover_timeline();
        if self.absent.is_some_and(|time| !time.is_zero()) {
            config.cover(config.absent_ms);
        }
        if let Some(time) = self.upgrade {
            config.cover(millis(time)?);
        }
        Ok(())
    }
}

/// Returns an error for a strategy that hostile validators cannot follow.
fn playable(name: &str) -> anyhow::Result<()> {
    match adversary::named(name).map(|strategy| strategy.how) {
        Some(How::Faults(by)) => bail!("no validator follows {name:?}; instead there are {by}"),
        Some(How::Absent(why)) => bail!("{name:?} is not simulated: {why}"),
        Some(How::Rules(_) | How::Twins) => Ok(()),
        None => bail!("there is no strategy {name:?}; list them with: bitcraps-sim strategies"),
    }
}

/// Parses `--timeline`. clap prints only the outermost error, so the causes are joined.
fn parse_timeline(text: &str) -> Result<Timeline, String> {
    Timeline::parse(text).map_err(|error| format!("{error:#}"))
}

fn parse_placement(text: &str) -> Result<Placement, String> {
    Placement::parse(text).map_err(|error| format!("{error:#}"))
}

fn read_regions(path: &str) -> Result<RegionMatrix, String> {
    RegionMatrix::read(Path::new(path)).map_err(|error| format!("{error:#}"))
}

fn millis(time: Duration) -> anyhow::Result<u64> {
    ensure!(time.subsec_micros().is_multiple_of(1_000), "{time:?} must be whole milliseconds");
    u64::try_from(time.as_millis()).context("the time is too long")
}

fn set<T>(field: &mut T, option: Option<T>) {
    if let Some(value) = option {
        *field = value;
    }
}

fn fill<T>(option: &mut Option<T>, value: T) {
    option.get_or_insert(value);
}

fn fill_names(names: &mut Vec<String>, value: &str) {
    if names.is_empty() {
        names.extend(listed(value).map(str::to_owned));
    }
}

fn fill_choices<T: ValueEnum>(choices: &mut Vec<T>, value: &str) -> anyhow::Result<()> {
    if choices.is_empty() {
        *choices = listed(value).map(choice).collect::<anyhow::Result<_>>()?;
    }
    Ok(())
}

fn listed(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|name| !name.is_empty() && !Script::is_retired(name))
}

fn switch(value: &str) -> anyhow::Result<bool> {
    value.parse().ok().with_context(|| format!("{value:?} is neither true nor false"))
}

fn choice<T: ValueEnum>(value: &str) -> anyhow::Result<T> {
    T::from_str(value, true).ok().with_context(|| {
        let values = T::value_variants().iter().filter_map(T::to_possible_value);
        let names: Vec<_> = values.map(|value| value.get_name().to_owned()).collect();
        format!("{value:?} is not one of {}", names.join(", "))
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use clap::{CommandFactory as _, Parser};

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        options: NetworkOptions,
    }

    pub(crate) fn options(line: &str) -> NetworkOptions {
        Line::parse_from(["run"].into_iter().chain(line.split_whitespace())).options
    }

    fn config(line: &str) -> RunConfig {
        options(line).config(1).unwrap()
    }

    #[test]
    fn every_flag_is_a_key_of_scenarios() {
        let command = Line::command();
        let flags: Vec<_> = command.get_arguments().filter_map(|it| it.get_long()).collect();
        assert!(flags.len() > 30);
        for flag in flags.into_iter().filter(|flag| *flag != "draw") {
            assert!(KEYS.split(' ').any(|key| key == flag), "{flag}");
            let error = NetworkOptions::default().fill(flag, "1").err().map(|it| it.to_string());
            assert!(
                ["timeline", "regions"].contains(&flag)
                    || !error.is_some_and(|it| it.contains("unknown key")),
                "{flag}"
            );
        }
    }

    #[test]
    fn flags_reach_the_configuration() {
        let config = config(
            "--light 2 --relays 1 --hostile-players 1 --exclusions 1 --absent 3s --tables 4 \
             --every 20 --rolls 9 --until 2h --rules 2 --upgrade 4s",
        );
        assert_eq!((config.rules, config.upgrade_ms), (Some(2), Some(4_000)));
        let RunConfig { players, light, relays, hostile_players, exclusions, .. } = config;
        assert_eq!([players, light, relays, hostile_players, exclusions], [4, 2, 1, 1, 1]);
        assert_eq!((config.private, config.absent_ms, config.faulty_ms), (true, 3_000, 7_200_000));
        let workload = config.workload;
        assert_eq!((workload.tables, workload.every_ms, workload.rolls), (4, 20, 9));
    }

    #[test]
    fn flaw_accepts_the_names_of_limits_and_scripts() {
        for limits in Scaled::value_variants() {
            let scaled = config(&format!("--scale {limits}"));
            assert_eq!(scaled, RunConfig { scaled: [*limits].into(), ..config("") });
            assert_eq!(config(&format!("--flaw {limits}")), scaled);
            assert_eq!(serde_json::to_value(limits).unwrap(), limits.to_string());
        }
        let config = |line: &str| options(line).config(1).map_err(|error| error.to_string());
        for script in Script::value_variants() {
            // Most scripts refuse one of these networks.
            let networks = ["--nodes 1 --players 4 --light 3", "", "--byzantine 1"];
            let networks = networks.into_iter().chain(["--private --relays 1 --absent 1s"]);
            let mut scripted = Vec::new();
            for network in networks {
                let named = config(&format!("{network} --script {script}"));
                assert_eq!(config(&format!("{network} --flaw {script}")), named);
                scripted.extend(named);
            }
            assert_eq!(scripted[0].scripts, [*script].into());
            assert_eq!(serde_json::to_value(script).unwrap(), script.to_string());
        }
    }

    #[test]
    fn new_flaws_keep_scaled_limits() {
        let base = PartialConfig::from_json(r#"{"flaws": ["nonce-reused", "short-timers"]}"#).ok();
        let options = NetworkOptions { base, ..options("--flaw unpaced --scale small-blocks") };
        let config = options.config(1).unwrap();
        assert_eq!(config.flaws, ["unpaced"]);
        assert_eq!(config.scaled, [Scaled::Timers, Scaled::BlockWork].into());
    }

    #[test]
    fn the_fault_phase_covers_an_absence_and_an_upgrade() {
        assert_eq!(config("--upgrade 10m").faulty_ms, 601_000);
        assert_eq!(config("--upgrade 2s").faulty_ms, 5_000);
        assert_eq!(config("--absent 30s").faulty_ms, 31_000);
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn a_drawn_network_is_fitted_to_the_flags() {
        for seed in 0..200 {
            let drawn = |line: &str| {
                let config = options(&format!("--draw {line}")).config(seed).unwrap();
                assert!(config.faulty() <= config.tolerated(), "{line}, seed {seed}: {config:?}");
                config
            };
            assert_eq!(drawn("--nodes 4").nodes, 4);
            assert_eq!(drawn("--byzantine 2").byzantine, 2);
            assert_eq!(drawn("--nodes 7 --byzantine 2").byzantine, 2);
            assert_eq!(drawn("--byzantine 1 --rotten 2").faults.rotten, 2);
            assert!(drawn("--strategy censor").byzantine > 0);
            assert_eq!(drawn("--players 0").players, 0);
            assert_eq!(drawn("--rules 2").final_rules(), 2);
            assert_eq!(drawn("--upgrade 1s").final_rules(), 5);
            assert_eq!(drawn("--light 5").light, 5);
            assert_eq!(drawn("--nodes 200").nodes, 200);
        }
    }

    #[test]
    fn a_named_strategy_gets_what_it_needs_or_is_refused() {
        assert_eq!(config("--strategy nullify-only").byzantine, 1);
        assert_eq!(config("--strategy bad-shares").dice_key, DiceKeySource::Chain);
        assert_eq!(config("--strategy bad-gatherer").gathers_from, Some(1));
        assert_eq!(config("--strategy early-deal").changes, 1);
        assert_eq!(config("--strategy no-deal --dice-key dealer").dice_key, DiceKeySource::Dealer);
        for name in ["amnesia", "nonsense"] {
            let refused = options(&format!("--strategy {name}")).config(1).unwrap_err().to_string();
            assert!(refused.contains(name), "{refused}");
        }
    }

    #[test]
    fn large_networks_have_a_shorter_fault_phase_by_default() {
        let lasts = |nodes| config(&format!("--nodes {nodes}")).faulty_ms;
        assert_eq!([100, 200, 300].map(lasts), [5_000, 1_250, 1_000]);
        assert_eq!(config("--nodes 300 --until 7s").faulty_ms, 7_000);
    }

    #[test]
    fn players_pause_for_the_key_unless_the_run_is_stored_drawn_or_small_and_honest() {
        for (line, pauses) in [
            ("--nodes 17 --rolls 1", true),
            ("--byzantine 1 --rolls 1", true),
            ("--nodes 16 --rolls 1", false),
            ("--nodes 17", false),
            ("--draw --byzantine 1 --rolls 1", false),
        ] {
            assert_eq!(config(line).pauses_for_key, pauses, "{line}");
        }
        let stored = PartialConfig::from_json(r#"{"nodes": 17, "workload": {"rolls": 1}}"#);
        let options = NetworkOptions { base: Some(stored.unwrap()), ..NetworkOptions::default() };
        assert!(!options.config(1).unwrap().pauses_for_key);
    }

    #[test]
    fn a_complete_configuration_is_not_changed() {
        for config in [config("--nodes 70 --sealed"), config("--byzantine 1"), RunConfig::drawn(42)]
        {
            let base = PartialConfig::from_json(&serde_json::to_string(&config).unwrap()).unwrap();
            let options = NetworkOptions { base: Some(base), ..NetworkOptions::default() };
            assert_eq!(options.config(options.seed()).unwrap(), config);
        }
    }
}
