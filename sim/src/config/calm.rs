//! The configurations of calm runs, which measure waits (`sim/docs/waits.md`).

use anyhow::ensure;
use bitcraps_protocol::chain::rules;

use super::{DiceKeySource, LinkConfig, RunConfig, Script, root};
use crate::latency::Latency;

const SCRIPTS: [Script; 6] = [
    Script::Waits,
    Script::Outage,
    Script::AbsentValidator,
    Script::KeptShares,
    Script::FailingLeaders,
    Script::SlowLeaders,
];

/// The slowest link plus the slowest disk with which no view of a calm run times out.
const MAX_HOP_US: u64 = 60_000;

const MAX_VALIDATORS: u16 = 7;

impl RunConfig {
    /// Returns the script that makes this a calm run, if it has one.
    pub(crate) fn calm_script(&self) -> Option<Script> {
        SCRIPTS.into_iter().find(|script| self.has_script(*script))
    }

    /// Returns an error if the bounds of a calm run's script do not apply to its network.
    pub(crate) fn check_calm(&self) -> anyhow::Result<()> {
        let Some(script) = self.calm_script() else { return Ok(()) };
        let least = if script == Script::Waits { 1 } else { 4 };
        ensure!(
            (least..=MAX_VALIDATORS).contains(&self.nodes),
            "the script {script} needs --nodes {least} to {MAX_VALIDATORS}"
        );
        ensure!(
            script != Script::Waits || (self.players, self.light, self.stand_in) == (4, 3, false),
            "the script {script} needs --players 4 --light 3, and no --stand-in"
        );
        ensure!(
            script != Script::KeptShares
                || (self.byzantine, self.gathers_from) == (self.tolerated(), Some(1)),
            "the script {script} needs --byzantine {} --gathers-from 1, which are its defaults",
            self.tolerated()
        );
        ensure!(
            !script.has_hostile_leaders() || self.byzantine == self.tolerated(),
            "the script {script} needs --byzantine {}, which is its default",
            self.tolerated()
        );
        ensure!(
            self.hop_us() <= MAX_HOP_US,
            "the script {script} needs a link and a disk that together take at most {} ms",
            MAX_HOP_US / 1_000
        );
        ensure!(
            *self == self.calmed(script),
            "the script {script} needs rules 4 or later, a full mesh of unlimited streams, and no \
             fault, change, scaled limit or other script: start from sim/scenarios/{script}.toml"
        );
        Ok(())
    }

    /// Returns the calm run that follows this drawn one: always for a sole validator, and for
    /// about half of the others.
    #[doc(hidden)]
    pub fn calm_run(&self) -> Option<Self> {
        let rng = &mut root(self.seed).fork("drawn calm run");
        let nodes = if rng.below(4) == 0 { 5 + rng.below(3) as u16 } else { 4 };
        let (script, nodes) = match rng.below(if self.nodes < 4 { 1 } else { 20 }) {
            0 | 1 => (Script::Waits, self.nodes.min(nodes)),
            2 | 3 => (Script::Outage, nodes),
            4 => (Script::AbsentValidator, nodes),
            5 | 6 => (Script::KeptShares, MAX_VALIDATORS),
            7 | 8 => (Script::FailingLeaders, nodes),
            9 | 10 => (Script::SlowLeaders, MAX_VALIDATORS),
            _ => return None,
        };
        let mut config =
            Self { nodes, stand_in: script != Script::Waits, ..self.clone() }.calmed(script);
        (config.players, config.light) = if script == Script::Waits { (4, 3) } else { (0, 0) };
        config.snapshot_blocks = [0, 24][rng.below(2) as usize];
        config.link.clear = true;
        if script.has_hostile_leaders() {
            config.faulty_ms = 4_000 + rng.below(12_000);
            config.stabilises_ms = config.faulty_ms;
        }
        // Only fast links and disks expose the timers of a few milliseconds.
        if rng.below(2) == 0 || config.hop_us() > MAX_HOP_US {
            config.link.latency = Latency::Constant { micros: 200 + rng.below(800) };
            config.disk = Latency::Constant { micros: 100 + rng.below(400) };
        }
        Some(config)
    }

    fn hop_us(&self) -> u64 {
        self.link.latency.most().saturating_add(self.disk.most())
    }

    /// Keeps only the options that the bounds allow for, and those that a calm run ignores.
    pub(crate) fn calmed(&self, script: Script) -> Self {
        let base = Self::default();
        let keeps_shares = script == Script::KeptShares;
        let is_hostile = keeps_shares || script.has_hostile_leaders();
        let latency = self.link.latency.clone();
        Self {
            seed: self.seed,
            nodes: self.nodes,
            byzantine: if is_hostile { self.tolerated() } else { 0 },
            gathers_from: keeps_shares.then_some(1),
            players: self.players,
            light: self.light,
            stand_in: self.stand_in,
            flaws: self.flaws.clone(),
            scripts: [script].into(),
            rules: self.rules.filter(|it| *it == rules::REDRAW).or(Some(rules::NEWEST)),
            dice_key: DiceKeySource::Chain,
            snapshot_blocks: self.snapshot_blocks,
            private: self.private,
            offloading: self.offloading,
            link: LinkConfig { latency, clear: self.link.clear, ..base.link.clone() },
            disk: self.disk.clone(),
            workload: self.workload,
            faulty_ms: self.faulty_ms,
            stabilises_ms: self.stabilises_ms,
            blocks: self.blocks,
            ..base
        }
    }
}
