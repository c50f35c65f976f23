//! Simulated networks of honest validators: how many blocks they finalize per CPU time, and how
//! soon.

use std::time::Duration;

use bitcraps_protocol::time::Time;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::extension::Extensions;
use bitcraps_sim::latency::Latency;
use bitcraps_sim::recorder::Kind;
use bitcraps_sim::world::World;

use crate::cpu_time;

/// Time for timeouts to adapt to the network, once it has a dice key.
pub const WARM_UP_MS: u64 = 500;

/// Latency of all links, in microseconds: δ.
pub const DELTA: u64 = 10_000;

/// Returns a network with links of latency δ, disks that take no time, and busy players. `stand_in`
/// replaces signatures by keyed hashes, and `gathers` lets the next leader gather the votes.
pub fn network(nodes: u16, stand_in: bool, gathers: bool) -> RunConfig {
    let mut config = RunConfig::default();
    config.nodes = nodes;
    config.stand_in = stand_in;
    config.gathers_from = Some(if gathers { 1 } else { u16::MAX });
    config.link.latency = Latency::Constant { micros: DELTA };
    config.link.clear = true;
    config.disk = Latency::Constant { micros: 0 };
    config.workload.every_ms = 10;
    config
}

/// Measurements of a network over a period of simulated time.
#[derive(Clone, Copy, Debug)]
pub struct Done {
    /// Number of blocks that became final.
    pub blocks: u64,
    /// Number of delivered frames.
    pub frames: u64,
    /// CPU time.
    pub time: Duration,
}

impl Done {
    /// Returns `count` per second of CPU time.
    pub fn per_second(&self, count: u64) -> f64 {
        count as f64 / self.time.as_secs_f64()
    }
}

/// Runs a network for `ms` simulated milliseconds after a warm-up.
pub fn final_blocks(network: RunConfig, ms: u64) -> Done {
    measure(World::create(network, None, Extensions::default()), ms)
}

/// Like [`final_blocks`], with every node checking every signature itself.
pub fn final_blocks_checked_by_all(network: RunConfig, ms: u64) -> Done {
    measure(World::with_separate_verification(network), ms)
}

fn measure(mut world: World, ms: u64) -> Done {
    let start_ms = warm_up(&mut world);
    let (height, frames) = (world.checks.tally.height, world.network.traffic.delivered);
    let start = cpu_time();
    run_until(&mut world, start_ms + ms);
    Done {
        time: cpu_time() - start,
        blocks: world.checks.tally.height - height,
        frames: world.network.traffic.delivered - frames,
    }
}

/// Runs a network until it has a dice key, and then for [`WARM_UP_MS`]. Returns the simulated
/// milliseconds since its start.
pub fn warm_up(world: &mut World) -> u64 {
    let mut ms = 0;
    while world.node(0).is_none_or(|node| node.state().meta().dice_key.is_none()) {
        ms += DELTA / 1_000;
        run_until(world, ms);
    }
    run_until(world, ms + WARM_UP_MS);
    ms + WARM_UP_MS
}

/// Runs a network until `ms` simulated milliseconds after its start.
pub fn run_until(world: &mut World, ms: u64) {
    world.run_until(Time::from_micros(ms * 1_000)).expect("nothing is violated without faults");
}

/// Latencies of a network, in δ.
#[derive(Clone, Copy, Debug)]
pub struct Delays {
    /// Mean time between blocks.
    pub block: f64,
    /// Mean time from when the first node enters a view until its block is final at the last node.
    pub finality: f64,
    /// The same, until the last node reports the dice of the view's rolls.
    pub dice: f64,
}

/// Measures a network for `ms` simulated milliseconds after a warm-up.
pub fn delays(network: RunConfig, ms: u64) -> Delays {
    let nodes = usize::from(network.nodes);
    let mut world = World::create(network, None, Extensions::default());
    let start_ms = warm_up(&mut world);
    world.recorder.keep_timeline((0, 0));
    run_until(&mut world, start_ms + ms);
    let happenings = world.recorder.take_timeline().expect("it was kept").happenings;
    let times = |kind: Kind, view: u64| {
        let of_view = happenings.iter().filter(move |it| it.kind == kind && it.what == view);
        of_view.map(|it| it.at)
    };
    let entered = happenings.iter().filter(|it| it.kind == Kind::Entered);
    let views: Vec<u64> = entered.filter(|it| it.node == 0).map(|it| it.what).collect();
    let until_last = |kind: Kind| {
        let everywhere = views.iter().filter(|view| times(kind, **view).count() >= nodes);
        let delays: Vec<u64> = everywhere
            .filter_map(|view| Some(times(kind, *view).max()? - times(Kind::Entered, *view).min()?))
            .collect();
        delays.iter().sum::<u64>() as f64 / delays.len() as f64 / DELTA as f64
    };
    let block = 1_000.0 * ms as f64 / views.len() as f64 / DELTA as f64;
    Delays { block, finality: until_last(Kind::Finalized), dice: until_last(Kind::Rolled) }
}
