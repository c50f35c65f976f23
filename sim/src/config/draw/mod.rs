//! Draws the configuration of a run from its seed, as a swarm does.

mod aimed;
mod restores;
mod small;

use bitcraps_protocol::chain::rules;
use bitcraps_protocol::rng::Rng;

use crate::adversary;
use crate::config::{DiceKeySource, Faults, RunConfig, Scaled, Script, root};
use crate::latency::Latency;
use crate::topology::Topology;
pub(crate) use aimed::Aim;

const HOUR_MS: u64 = 3_600_000;

/// Largest number of validators for which features are drawn that multiply the CPU time of a run.
const SMALL_NODES: u16 = 10;

impl RunConfig {
    /// Draws a configuration from a seed, as a swarm does: size, topology, faults, hostile
    /// validators and workload.
    pub fn drawn(seed: u64) -> Self {
        Self::drawn_with_aim(seed).0
    }

    /// Like [`drawn`](Self::drawn). Also returns the aim of the draw, if it has one.
    pub(crate) fn drawn_with_aim(seed: u64) -> (Self, Option<Aim>) {
        let (config, aim) = Self::drawn_independently(seed);
        let (mut config, aim) = match aimed::draw(&config) {
            Some((aimed, aim)) => (aimed, Some(aim)),
            None if small::is_usual_game(seed) => small::usual_game(config),
            None if aim.is_none() => small::draw(config),
            None => (config, aim),
        };
        config.offloading = root(seed).fork("drawn offloading").below(2) == 0;
        config.scripts.insert(Script::FirstRoll);
        if config.byzantine > 0 {
            config.scripts.insert(Script::NearMisses);
        }
        // An aim may need blocks while an honest founder is away.
        if config.byzantine > 0 && aim.is_none() && config.rules > Some(rules::FIRST) {
            let mut rng = root(seed).fork("drawn founders");
            let odds = [(Script::OlderRules, 2), (Script::FalseGreetings, 3)];
            config.scripts.extend(odds.iter().filter(|it| rng.below(it.1) == 0).map(|it| it.0));
        }
        // Other runs are over before the real wait, and would have no rolls.
        if !config.has_script(Script::StrandedRoll) {
            config.scaled.insert(Scaled::KeyWait);
        }
        (config, aim)
    }

    /// Draws one feature after the other. Some attacks have an aim.
    fn drawn_independently(seed: u64) -> (Self, Option<Aim>) {
        let mut rng = root(seed).fork("configuration");
        let mut base = Self { seed, ..Self::dealt() };
        base.nodes = match rng.below(50) {
            0..45 => 4 + rng.below(4),
            45..49 => 8 + rng.below(7),
            _ => 15 + rng.below(10),
        } as u16;
        base.players = rng.below(4) as u16;
        let scheme = rng.fork("scheme").below(8) as usize;
        base.scheme = adversary::Scheme::ALL.get(scheme).copied();
        base.topology = match rng.below(8) {
            0 => Topology::Star,
            1 => Topology::Ring,
            2 => Topology::SmallWorld { neighbours: 2, rewired_ppm: 200_000 },
            3 => Topology::Radio { radius: 300 },
            4 => Topology::Islands { count: 2 },
            _ => Topology::Full,
        };
        base.link.latency = match rng.below(4) {
            0 => Latency::Constant { micros: 5_000 },
            1 => Latency::Uniform { least: 100, most: 20_000 },
            2 => Latency::LogNormal { median: 30_000 },
            _ => Latency::LogNormal { median: 3_000 },
        };
        base.link.datagram = rng.below(2) == 0;
        base.link.clear = rng.below(4) > 0;
        base.link.kilobits_per_second = if rng.below(4) == 0 { 4_000 } else { 0 };
        base.disk = match rng.below(3) {
            0 => Latency::Constant { micros: 500 },
            1 => Latency::Uniform { least: 100, most: 10_000 },
            _ => Latency::LogNormal { median: 8_000 },
        };
        base.faults = Faults::drawn(&mut rng, base.nodes);
        let tolerated = base.tolerated();
        let spent = base.faults.liars + base.faults.wipes;
        base.byzantine = match rng.below(2) {
            0 => tolerated - spent,
            _ => 0,
        };
        let playable: Vec<_> = adversary::playable().collect();
        for _ in 0..1 + rng.below(3) {
            let strategy = playable[rng.below(playable.len() as u64) as usize];
            base.strategies.push(strategy.name.to_owned());
        }
        if base.byzantine == 0 {
            base.strategies.clear();
        }
        base.workload.every_ms = 20 + rng.below(100);
        base.workload.tables = 1 + rng.below(6) as u16;
        base.workload.mix = [0; 5].map(|_| rng.below(6) as u8);
        base.workload.mix[2] += 1;
        base.faulty_ms = 4_000 + rng.below(8_000);
        base.stabilises_ms = base.faulty_ms * (5 + rng.below(6)) / 10;
        base.draw_more(&mut rng.fork("more"));
        let mut rng = rng.fork("snapshots");
        base.snapshot_blocks = [0, 8, 24, 64][rng.below(4) as usize];
        base.private = rng.fork("private").below(4) == 0;
        let mut rng = rng.fork("changes");
        if rng.below(3) == 0 {
            base.changes = 1 + rng.below(if base.nodes <= SMALL_NODES { 3 } else { 1 }) as u16;
            base.players += 1 + rng.below(3) as u16;
        }
        let gathers = |name: &String| adversary::named(name).is_some_and(|it| it.gathers());
        if rng.fork("gathering").below(4) == 0 || base.strategies.iter().any(gathers) {
            base.gathers_from = Some(1);
        }
        base.draw_links(&mut root(seed).fork("drawn links"));
        base.draw_members(&mut root(seed).fork("drawn members"));
        base.draw_absence(&mut root(seed).fork("drawn absence"));
        crate::workload::draw(&mut base, &mut rng.fork("workload"));
        let aim = adversary::draw(&mut base, &mut rng.fork("adversary"));
        base.faults.restarts_at_milestones = root(seed).fork("drawn restarts").below(4) == 0;
        // Hostile nodes must not be able to take all links of a node.
        base.views = base.views.map(|most| most.max(base.byzantine + base.hostile_players + 3));
        if aim.is_none() {
            base.draw_quiet_hour(&mut root(seed).fork("drawn hour"));
            base.draw_slow_links(&mut root(seed).fork("drawn slow links"));
        }
        base.draw_rules(&mut root(seed).fork("drawn rules"));
        base.draw_scaled_limits(&mut root(seed).fork("drawn scaled limits"));
        (base, aim)
    }

    /// Draws the rules and their upgrade. It must be drawn after the duration and the attacks.
    fn draw_rules(&mut self, rng: &mut Rng) {
        let (start, upgrades) = match rng.below(20) {
            // Leaving rules 1 takes a key generation, whose cost grows with the cube of the size.
            10.. if self.nodes > SMALL_NODES => (rules::FIRST, false),
            0 | 10 => (rules::FIRST, true),
            1 | 11 => (rules::RECONFIGURATION, true),
            12 => (rules::HOSTED, true),
            13 | 14 => (rules::FIRST, false),
            15 => (rules::RECONFIGURATION, false),
            16 | 17 => (rules::HOSTED, false),
            18 => (rules::REDRAW, false),
            19 => (rules::REDRAW, true),
            _ => (rules::NEWEST, false),
        };
        self.rules = Some(start);
        self.upgrade_ms = upgrades.then(|| self.faulty_ms * (2 + rng.below(4)) / 10);
        // A flood of new accounts would take the one place that a throttled block has for them.
        let floods = self.strategies.iter().any(|name| name.ends_with("-flood"));
        self.low_account_limits = self.hostile_players > 0 && !floods && rng.below(3) == 0;
    }

    /// Scales down capacities, timers and the work of a block. It must be drawn after the rules.
    fn draw_scaled_limits(&mut self, rng: &mut Rng) {
        // With seconds between operations, every table would be abandoned before its first bet.
        if self.nodes > SMALL_NODES || self.workload.every_ms >= 500 {
            return;
        }
        let has_circuits = self.private && self.relays > 0;
        let is_hosted = self.final_rules() >= rules::HOSTED;
        // Small caches cost CPU time, so they go to the runs that use circuits or request ends.
        if rng.below(2) == 0 && (has_circuits || self.absent_ms > 0) {
            self.scaled.insert(Scaled::Capacities);
        }
        if rng.below(3) == 0 && (has_circuits || is_hosted && self.workload.varied) {
            self.scaled.insert(Scaled::Timers);
        }
        if rng.below(4) == 0 && is_hosted {
            self.scaled.insert(Scaled::BlockWork);
        }
    }

    /// Draws small frames and self-chosen links.
    fn draw_links(&mut self, rng: &mut Rng) {
        match rng.below(12) {
            _ if self.nodes > SMALL_NODES => {}
            0 | 1 => self.link.mtu = 510,
            2 => self.link.mtu = 256 + rng.below(1_200) as u32,
            _ => {}
        }
        // Nodes can only find a connected set of links if the topology leaves them a choice.
        if self.topology == Topology::Full && rng.below(3) == 0 {
            self.views = Some(5 + rng.below(4) as u16);
        }
    }

    /// Draws relays, exclusions and light nodes.
    fn draw_members(&mut self, rng: &mut Rng) {
        let is_planned = self.views.is_none();
        if is_planned && rng.below(if self.private { 3 } else { 24 }) == 0 {
            self.relays = 1 + u16::from(rng.below(4) == 0);
        }
        if is_planned && self.private && self.nodes <= SMALL_NODES && rng.below(2) == 0 {
            self.exclusions = 1;
            self.players += 1;
        }
        if rng.below(3) == 0 {
            self.light = 1 + rng.below(3) as u16;
            self.players += self.light;
        }
    }

    /// Draws a node that is away for most of the run.
    fn draw_absence(&mut self, rng: &mut Rng) {
        if rng.below(if self.changes > 1 { 2 } else { 6 }) == 0 {
            // A player is absent, so that the validators go on.
            self.players += u16::from(self.players == self.light);
            self.absent_ms = self.faulty_ms * (6 + rng.below(4)) / 10;
            // The others must get far enough ahead.
            self.stabilises_ms = self.stabilises_ms.min(self.absent_ms / 2);
            // A download from a single neighbour takes about 30 blocks, and the journals are pruned.
            let interval = if self.topology == Topology::Star { 40 } else { 8 };
            self.snapshot_blocks = if rng.below(5) == 0 { 0 } else { interval };
        }
    }

    /// Makes the links of a few small runs so slow that no view succeeds within the initial timeout.
    fn draw_slow_links(&mut self, rng: &mut Rng) {
        let is_simple = self.nodes <= 7 && self.topology == Topology::Full && self.changes == 0;
        if !is_simple || self.faulty_ms >= HOUR_MS || rng.below(12) > 0 {
            return;
        }
        self.link.latency = Latency::Constant { micros: 600_000 + rng.below(300_000) };
        for time in [&mut self.faulty_ms, &mut self.stabilises_ms, &mut self.absent_ms] {
            *time *= 5;
        }
        self.workload.every_ms = 500;
    }

    /// Turns a few small runs into quiet ones of an hour or more. It must be drawn after the attacks,
    /// because it removes whatever would keep the network busy.
    fn draw_quiet_hour(&mut self, rng: &mut Rng) {
        if self.nodes > 5 || rng.below(10) > 0 {
            return;
        }
        let stretch = (HOUR_MS + rng.below(HOUR_MS / 4)).div_ceil(self.faulty_ms);
        for time in [&mut self.faulty_ms, &mut self.stabilises_ms, &mut self.absent_ms] {
            *time *= stretch;
        }
        (self.workload.every_ms, self.workload.regulars) = (30_000 + rng.below(60_000), false);
        (self.byzantine, self.hostile_players, self.scheme) = (0, 0, None);
        self.strategies.clear();
        self.link.clear = true;
    }

    fn draw_more(&mut self, rng: &mut Rng) {
        self.faults.unreadable_disks = rng.below(2) as u16;
        let spent = self.byzantine + self.faults.liars + self.faults.wipes;
        if spent < self.tolerated() && rng.below(4) == 0 {
            self.faults.rotten = 1;
        }
        let deals = |name: &String| adversary::named(name).is_some_and(|it| it.makes_keys());
        if rng.below(3) == 0 || self.strategies.iter().any(deals) {
            self.dice_key = DiceKeySource::Chain;
        }
    }
}

impl Faults {
    /// Enables each kind of fault with probability one half, and draws its rate.
    fn drawn(rng: &mut Rng, nodes: u16) -> Self {
        let mut some = |most: u64| if rng.below(2) == 0 { 0 } else { 1 + rng.below(most) };
        let mut faults = Self {
            loss_ppm: some(50_000) as u32,
            burst_ppm: some(5_000) as u32,
            duplicate_ppm: some(50_000) as u32,
            delay_ppm: some(30_000) as u32,
            delay_most_ms: 0,
            cuts: some(4) as u16,
            crashes: some(6) as u16,
            liars: some(1) as u16,
            wipes: some(1) as u16,
            full_disks: some(1) as u16,
            unreadable_disks: 0,
            rotten: 0,
            clock_jumps: some(3) as u16,
            drift_ppm: some(50_000) as u32,
            restarts_at_milestones: false,
            eclipses: 0,
        };
        faults.delay_most_ms = some(1_500);
        let tolerated = nodes.saturating_sub(1) / 3;
        faults.liars = faults.liars.min(tolerated);
        faults.wipes = faults.wipes.min(tolerated - faults.liars);
        if faults.delay_most_ms == 0 {
            faults.delay_ppm = 0;
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Roles;

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn one_of_every_ten_seeds_is_the_usual_game() {
        let is_usual = |seed: &u64| {
            RunConfig::drawn_with_aim(*seed).1.is_some_and(|aim| aim.name == "usual game")
        };
        assert!(is_usual(&1));
        for first in (0..600).step_by(10) {
            let seeds: Vec<u64> = (first..first + 10).filter(is_usual).collect();
            assert_eq!(seeds.len(), 1, "from seed {first}");
            let config = RunConfig::drawn(seeds[0]);
            assert_eq!((config.nodes, config.rules), (1, Some(rules::NEWEST)));
            assert!(config.light > 0);
        }
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn every_feature_is_drawn_and_has_the_nodes_that_it_needs() {
        let drawn: Vec<RunConfig> = (0..600).map(RunConfig::drawn).collect();
        for config in &drawn {
            let roles = Roles::draw(config, &root(config.seed));
            assert!(config.light + config.hostile_players + config.exclusions <= config.players);
            assert!(roles.faulty().iter().all(|node| *node < config.full_node_count()));
            let outcasts = roles.outcasts(config);
            assert_eq!(outcasts.len(), usize::from(config.exclusions), "seed {}", config.seed);
        }
        let count = |has: fn(&RunConfig) -> bool| drawn.iter().filter(|config| has(config)).count();
        assert!((150..280).contains(&count(|it| it.light > 0)));
        assert!(count(|it| it.relays > 0 && it.private) >= 20);
        assert!(count(|it| it.is_scaled(Scaled::Budgets)) >= 30);
        assert!(count(|it| it.exclusions > 0) >= 20);
        assert!(count(|it| it.rules == Some(4) && it.upgrade_ms.is_some()) >= 5);
        assert!(count(|it| it.final_rules() == 4) >= 5);
        assert!(count(|it| it.rules == Some(5)) >= 300 && count(|it| it.rules == Some(3)) >= 60);
        assert!(count(|it| it.rules == Some(1) && it.upgrade_ms.is_some()) >= 30);
        assert!(count(|it| it.rules == Some(2) && it.upgrade_ms.is_some()) >= 30);
        assert!(count(|it| it.final_rules() == 1) >= 30 && count(|it| it.final_rules() == 2) >= 30);
        assert!(count(|it| it.low_account_limits) >= 20);
        assert!(count(|it| it.offloading && it.snapshot_blocks > 0) >= 100);
        assert!(count(|it| it.link.mtu <= 510) >= 20);
        assert!(count(|it| it.views.is_some()) >= 20);
        assert!(count(|it| it.absent_ms > 0 && it.changes > 1) >= 20);
        assert!(count(|it| it.faulty_ms >= HOUR_MS) >= 3);
    }
}
