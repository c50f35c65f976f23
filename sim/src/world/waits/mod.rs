//! Calm runs: scripts that measure how long players and operators wait (`sim/docs/waits.md`).
//!
//! The deadlines of an ordinary run must allow for whatever its faults have left behind. A calm run
//! has no workload, and only the fault that its script injects, so each wait has a known path and a
//! tight [`Bound`].

mod aggregation;
mod bound;
mod changes;
mod leaders;
mod outages;
mod play;

use std::ops::Range;
use std::time::Duration;

use bitcraps_protocol::node::Node;
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::time::Time;

use super::World;
use crate::checks::{Check, Violation};
use crate::config::{Script, root};
use bound::Bound;

/// The validator that plays. Faults of a single validator hit the others, if there are any.
const HOST: usize = 0;

/// The shortest interval between two polls. Later ones are a hundredth of the wait apart.
const POLL_INTERVAL: Duration = Duration::from_micros(100);

/// How long a wait is followed beyond its bound, so that the failure can state its length.
const OVERTIME: Duration = Duration::from_secs(120);

type Outcome<T = ()> = Result<T, Violation>;

/// The state of a script.
struct Calm<'a> {
    world: &'a mut World,
    rng: Rng,
    /// A player with a full node.
    friend: usize,
    /// Light nodes: two that subscribe, and one that polls.
    guest: usize,
    spectator: usize,
    poller: usize,
}

/// Runs a new world as a calm one. Returns `None` if its configuration does not ask for that.
pub(crate) fn run(world: &mut World) -> Option<Outcome> {
    let config = &world.run_config;
    let script = config.calm_script().filter(|_| config.check_calm().is_ok())?;
    let mut calm = Calm::new(world);
    Some(if script == Script::Outage {
        calm.quorum_outage()
    } else if script == Script::AbsentValidator {
        calm.absent_validator()
    } else if script == Script::KeptShares {
        calm.kept_shares()
    } else if script == Script::FailingLeaders {
        calm.failing_leaders()
    } else if script == Script::SlowLeaders {
        calm.slow_leaders()
    } else {
        calm.evening()
    })
}

impl<'a> Calm<'a> {
    /// Ends the workload, and makes the wall clocks exact.
    fn new(world: &'a mut World) -> Self {
        let rng = root(world.run_config.seed).fork("waits");
        let guest = world.run_config.full_node_count();
        world.is_playing = false;
        world.owners.finish();
        world.nodes.iter_mut().for_each(|node| node.clock.wall_error_ms = 0);
        Self { world, rng, friend: guest - 1, guest, spectator: guest + 1, poller: guest + 2 }
    }

    /// The script `waits`.
    fn evening(&mut self) -> Outcome {
        self.first_key()?;
        let [host, friend, guest, poller] = [HOST, self.friend, self.guest, self.poller];
        let seats = [self.sit(host)?, self.sit(friend)?, self.sit(guest)?, self.sit(poller)?];
        seats.iter().try_for_each(|seat| self.idle_table(*seat))?;
        self.idle_network()?;
        self.table_timers()?;
        self.burst()?;
        self.partition(seats[1])?;
        self.partition(seats[2])?;
        self.sleep(seats[2])?;
        self.restarts(&seats[..3])?;
        self.changes(seats[0])?;
        self.newcomers()
    }

    /// Requires that the wait called `name`, which begins now, ends within its bound.
    fn expect(
        &mut self,
        name: &'static str,
        node: usize,
        bound: &Bound,
        is_over: impl FnMut(&mut World) -> bool,
    ) -> Outcome {
        self.expect_since(self.world.now, name, node, bound, is_over)
    }

    /// Like [`expect`](Self::expect), for a wait that began at `start`.
    fn expect_since(
        &mut self,
        start: Time,
        name: &'static str,
        node: usize,
        bound: &Bound,
        mut is_over: impl FnMut(&mut World) -> bool,
    ) -> Outcome {
        let world = &mut *self.world;
        let limit = bound.total();
        let mut verb = "took";
        while !is_over(world) {
            let waited = world.now.since(start);
            if waited > limit + OVERTIME {
                verb = "is not over after";
                break;
            }
            world.run_until(world.now + POLL_INTERVAL.max(waited / 100))?;
        }
        let waited = world.now.since(start);
        if waited > limit {
            let message = format!("the {name} {verb} {waited:.1?}; its bound is {bound}");
            return Err(world.failure(Check::Liveness, Some(node), message));
        }
        world.count(name);
        Ok(())
    }

    /// Returns an empty bound for this network.
    fn bound(&self) -> Bound {
        Bound::new(&self.world.run_config)
    }

    /// Runs for a random number of milliseconds.
    fn pause(&mut self, millis: Range<u64>) -> Outcome {
        let micros = millis.start * 1_000 + self.rng.below((millis.end - millis.start) * 1_000);
        self.world.run_for(micros)
    }

    fn validators(&self) -> Range<usize> {
        0..usize::from(self.world.run_config.nodes)
    }

    /// Returns the number of validators that may be down.
    fn tolerated(&self) -> usize {
        self.world.run_config.tolerated().into()
    }

    /// Crashes a node. The others may then skip its views.
    fn crash(&mut self, node: usize) {
        self.world.checks.require_timeouts(Duration::ZERO);
        self.world.crash(node, 1_000, 0);
    }
}

fn host(world: &World) -> &Node {
    world.node(HOST).expect("the host is stopped only between the waits")
}

/// Returns the running full nodes.
fn full_nodes(world: &World) -> impl Iterator<Item = &Node> {
    (0..world.run_config.full_node_count()).filter_map(|node| world.node(node))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::RunConfig;
    use crate::extension::Extensions;
    use crate::latency::Latency;

    #[test]
    #[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
    fn links_that_are_three_times_slower_than_assumed_are_caught() {
        for (micros, passes) in [(5_000, true), (15_000, false)] {
            let mut config = RunConfig::drawn(1).calm_run().expect("the usual game has one");
            config.link.latency = Latency::Constant { micros };
            let mut world = World::create(config, None, Extensions::default());
            world.run_config.link.latency = Latency::Constant { micros: 5_000 };
            let result = run(&mut world).expect("it is calm");
            assert_eq!(result.is_ok(), passes, "{result:?}");
            assert!(result.err().is_none_or(|it| it.message.starts_with("the wait for ")));
        }
    }
}
