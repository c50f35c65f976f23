//! Plays on until every hostile strategy has acted, and explains why one has not.

use std::time::Duration;

use bitcraps_protocol::chain::rules;
use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::node;

use super::{POLL_INTERVAL, SMALL_NODES};
use crate::adversary::{self, Strategy};
use crate::checks::Violation;
use crate::config::{DiceKeySource, RunConfig};
use crate::process::Process;
use crate::run::RunReport;
use crate::world::World;

/// Number of views that the wait may take in any network.
const MIN_VIEWS: u64 = 16;

/// The limit on further views times the square of the number of validators, with which the cost of
/// a view grows. Each of 100 validators can lead once more.
const MAX_WORK: u64 = 1_000_000;

/// The longest wait, in simulated time.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Continues a run with [`RunConfig::awaits_strategies`] until no strategy is left that may yet act.
/// Other runs continue only for strategies that the wait for a new dice key has kept from acting.
pub(super) fn complete(world: &mut World) -> Result<(), Violation> {
    let config = &world.run_config;
    let validators = u64::from(config.nodes);
    world.player.awaited = assigned(config).filter(|it| obstacle(config, it).is_none()).collect();
    if !config.awaits_strategies {
        await_dice(world)?;
    }
    let views = MIN_VIEWS + (2 * validators).min(MAX_WORK / validators.pow(2));
    let last_view = world.checks.tally.view + views;
    let deadline = world.now + TIMEOUT;
    while world.checks.tally.view < last_view && world.now < deadline {
        let has_key = world.awaited_key().is_none();
        let awaited = &mut world.player.awaited;
        awaited.retain(|it| !(world.followed.contains_key(it.name) || it.makes_keys() && has_key));
        if awaited.is_empty() {
            break;
        }
        for node in &world.roles.byzantine {
            if let Some(Process::Hostile(hostile)) = &mut world.cluster.nodes[*node].process {
                hostile.take_any_chance(awaited);
            }
        }
        world.run_until(world.now + POLL_INTERVAL)?;
    }
    world.player.awaited.clear();
    Ok(())
}

/// Keeps only the awaited strategies that lack a roll because the dice key lacks an attestation,
/// and waits for that. Scripted and scaled runs choose their own length.
fn await_dice(world: &mut World) -> Result<(), Violation> {
    let config = &world.run_config;
    let full_nodes = config.full_node_count();
    let is_held = |world: &World| {
        let sound = (0..full_nodes).filter(|it| world.is_sound(*it));
        let front = sound.filter_map(|it| world.node(it)).max_by_key(|it| it.header().height);
        front.is_some_and(|node| node.awaits_attestations())
    };
    let is_plain = config.scripts.is_empty() && config.scaled.is_empty();
    let waits = is_plain && full_nodes <= SMALL_NODES && is_held(world);
    let lacks_roll = |it: &Strategy| it.needs_rolls() && !world.followed.contains_key(it.name);
    world.player.awaited.retain(|it| waits && lacks_roll(it));
    let deadline = world.now + TIMEOUT;
    while !world.player.awaited.is_empty() && is_held(world) && world.now < deadline {
        world.run_until(world.now + POLL_INTERVAL)?;
    }
    Ok(())
}

/// Describes the wait for strategies, if the run is in it.
pub(crate) fn wait(world: &World) -> Option<String> {
    let names: Vec<_> = world.player.awaited.iter().map(|it| it.name).collect();
    (!names.is_empty()).then(|| format!("strategies yet to act: {}", names.join(", ")))
}

impl RunReport {
    /// Returns the strategies of hostile validators that never acted, each with the reason. It is
    /// empty after a violation, which ends a run early.
    pub fn idle_strategies(&self) -> SortedMap<&'static str, &'static str> {
        let is_idle =
            |it: &&Strategy| self.violation.is_none() && !self.followed.contains_key(it.name);
        let reason = |strategy: &Strategy| match obstacle(&self.config, strategy) {
            Some(obstacle) => obstacle,
            None if strategy.makes_keys() => "it had no chance during key generation",
            None if strategy.needs_rolls() => "it had no chance during a roll; raise --rolls",
            None => "it had no chance before the run ended; raise --until",
        };
        assigned(&self.config).filter(is_idle).map(|it| (it.name, reason(it))).collect()
    }
}

/// Returns the strategies of the hostile validators.
fn assigned(config: &RunConfig) -> impl Iterator<Item = &'static Strategy> {
    config.strategies.iter().filter(|_| config.byzantine > 0).filter_map(|it| adversary::named(it))
}

/// Returns why a strategy cannot act in a configuration, however long it runs.
fn obstacle(config: &RunConfig, strategy: &Strategy) -> Option<&'static str> {
    let gathers = match config.gathers_from {
        Some(from) => config.nodes >= from,
        None => {
            config.final_rules() > rules::FIRST
                && usize::from(config.nodes) >= node::Config::default().consensus.gathers_from
        }
    };
    if strategy.gathers() && !gathers {
        return Some("votes are not aggregated; use --gathers-from 1");
    }
    let is_dealt = config.dice_key == DiceKeySource::Dealer && config.changes == 0;
    (strategy.makes_keys() && is_dealt).then_some("the dice key is dealt; use --dice-key chain")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::extension::Extensions;
    use crate::run::{Watch, replay};

    /// Returns a run that is over before most validators have led.
    fn short(strategies: &[&str], awaits_strategies: bool) -> RunConfig {
        RunConfig {
            nodes: 10,
            byzantine: strategies.len() as u16,
            strategies: strategies.iter().map(ToString::to_string).collect(),
            awaits_strategies,
            stand_in: true,
            faulty_ms: 1,
            stabilises_ms: 1,
            blocks: 1,
            ..RunConfig::dealt()
        }
    }

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn a_run_waits_for_rare_strategies_and_replays() {
        let strategies = ["stale-parent", "silent-leader", "bad-signatures"];
        assert!(!short(&strategies, false).run().report.idle_strategies().is_empty());

        let outcome = short(&strategies, true).run();
        let report = &outcome.report;
        assert_eq!((&report.violation, report.idle_strategies()), (&None, SortedMap::new()));
        let saved = RunConfig::from_json(&serde_json::to_string(report).unwrap()).unwrap();
        let again =
            replay(&saved, &outcome.decisions, Watch::default(), None, &Extensions::default(), 1);
        assert_eq!(again.report.digest, report.digest);
    }

    #[test]
    fn strategies_that_cannot_act_are_explained_and_not_awaited() {
        let run = |awaits| short(&["bad-gatherer", "no-deal"], awaits).run().report;
        let report = run(true);
        let reasons = [
            ("bad-gatherer", "votes are not aggregated; use --gathers-from 1"),
            ("no-deal", "the dice key is dealt; use --dice-key chain"),
        ];
        assert_eq!(report.idle_strategies(), reasons.into());
        assert_eq!(report.digest, run(false).digest);
    }
}
