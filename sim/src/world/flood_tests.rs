//! Tests that the adversaries' floods leave a bounded amount of [memory](crate::checks::memory) in
//! an honest validator.

use bitcraps_protocol::craps::Chips;
use bitcraps_protocol::testing::sampling::choose;

use super::*;
use crate::adversary::overload;
use crate::checks::memory::{bytes_of, check_flood};
use crate::config::{DiceKeySource, Scaled};

/// The time between two bursts of a flood, in microseconds.
const PAUSE_US: u64 = 50_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flood {
    Strategy(&'static str),
    Requests,
    Overload,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Chain {
    /// Too few validators run for a quorum, so no block adds memory or drains a buffer.
    Stalled,
    /// Only the flood sends transactions, and they add nothing to the state.
    Running,
}

/// Four validators, one of which floods the others.
struct Flooded {
    world: World,
    hostile: usize,
    victim: usize,
}

impl Flooded {
    /// Starts a network with small caches and no players, and funds the flood's accounts.
    fn new(flood: Flood) -> Self {
        let mut config = RunConfig {
            byzantine: 1,
            strategies: vec!["censor".to_owned()],
            rules: Some(rules::NEWEST),
            dice_key: DiceKeySource::Chain,
            // The puppets of the other floods have real signatures.
            stand_in: flood == Flood::Overload,
            scaled: [Scaled::Capacities].into(),
            faulty_ms: 86_400_000,
            stabilises_ms: 86_400_000,
            ..RunConfig::dealt()
        };
        (config.link.clear, config.link.latency) = (true, Latency::Constant { micros: 5_000 });
        let mut world = World::create(config, None, Extensions::default());
        world.is_playing = false;
        world.checks.only_observe();
        let mesh = &mut world.settings.mesh;
        (mesh.seen_messages, mesh.kept_bytes) = (32, 8 * 1024);
        // A ban would end the flood.
        mesh.access.allow = ["peer:*", "address:*"].map(|it| it.parse().unwrap()).into();
        let hostile = *world.roles.byzantine.first().unwrap();
        let victim = plan::first_honest(&world.roles);
        // Only a new process reads the settings.
        for node in [hostile, victim] {
            world.stop(node);
            world.start(node);
        }
        world.run_for(3_000_000).unwrap();

        let to = overload::account(world.genesis(), hostile);
        let transfer = Operation::Transfer { to, amount: Chips(1_000) };
        world.submit(victim, Command::Operate(transfer)).unwrap().unwrap();
        let mut this = Self { world, hostile, victim };
        this.send(Flood::Strategy("payment-flood"), 0);
        this.world.run_for(1_000_000).unwrap();
        let state = this.world.node(victim).unwrap().state();
        let accounts = [to.peer, crate::adversary::puppet(0).peer()];
        assert!(accounts.iter().all(|peer| state.account(peer).is_some()));
        this
    }

    fn send(&mut self, flood: Flood, burst: u32) {
        let (world, node) = (&mut self.world, self.hostile);
        let now = world.nodes[node].clock.local(world.now);
        let Some(Process::Hostile(hostile)) = &mut world.nodes[node].process else {
            panic!("the hostile validator is down");
        };
        match flood {
            Flood::Strategy(name) => hostile.follow_now(now, name, burst),
            Flood::Requests => hostile.request_now(now, burst),
            Flood::Overload => overload::queue(world, node, u64::from(burst) % overload::POLLS),
        }
        world.give(node, Event::Tick);
    }

    /// A lower bound on the delivered messages: a frame may hold several, and not all are gossip.
    fn messages(&self) -> u64 {
        let gossip = self.world.gossip();
        self.world.network.traffic.delivered.max(gossip.new + gossip.repeated)
    }
}

/// Floods a new network until `length` messages have arrived. Returns the bytes that the victim holds.
fn held_after(flood: Flood, chain: Chain, length: u64) -> u64 {
    let mut net = Flooded::new(flood);
    if chain == Chain::Stalled {
        let others = (0..4).filter(|node| ![net.hostile, net.victim].contains(node));
        others.for_each(|node| net.world.stop(node));
    }
    let (end, height) = (net.messages() + length, net.world.nodes[net.victim].height);
    let mut burst = 0;
    while net.messages() < end {
        // An idle network delivers less than one message in each pause.
        assert!(u64::from(burst) < length, "{flood:?} does not arrive");
        net.send(flood, burst);
        net.world.run_for(PAUSE_US).unwrap();
        burst += 1;
    }
    net.world.run_for(1_000_000).unwrap();
    let victim = &mut net.world.nodes[net.victim];
    assert_eq!(victim.height > height, chain == Chain::Running);
    let process = victim.process.take().unwrap();
    drop(net);
    bytes_of(process)
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_flood_of_ten_times_the_length_holds_no_more_memory() {
    // Each length fills the buffers that its flood reaches.
    let quick = [
        // A running chain adds 600 kB over its first few thousand blocks, and then no more.
        (Flood::Overload, Chain::Running, 40_000),
        (Flood::Strategy("replay-flood"), Chain::Stalled, 1_000),
        (Flood::Strategy("relay-flood"), Chain::Stalled, 1_000),
        (Flood::Strategy("payment-flood"), Chain::Stalled, 800),
    ];
    let slow = [
        (Flood::Strategy("garbage"), Chain::Stalled, 1_000),
        (Flood::Requests, Chain::Stalled, 1_000),
        (Flood::Strategy("unpayable-flood"), Chain::Stalled, 3_200),
        (Flood::Strategy("payment-flood"), Chain::Running, 20_000),
    ];
    for &(flood, chain, shortest) in quick.iter().chain(choose(&[][..], &slow)) {
        let held_after = |length| held_after(flood, chain, length);
        let verdict = check_flood((shortest, 100 * shortest), held_after);
        assert_eq!(verdict, Ok(()), "{flood:?}, {chain:?}");
    }
}
