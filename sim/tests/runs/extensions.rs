//! Tests custom strategies and checks: their hooks, and their use in swarms, replays and shrinking.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use bitcraps_protocol::consensus::Message;
use bitcraps_protocol::event::Notice;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::simulation::Packet;
use bitcraps_sim::Runner;
use bitcraps_sim::checks::Check;
use bitcraps_sim::config::RunConfig;
use bitcraps_sim::decision::Decision;
use bitcraps_sim::extension::{
    Attacker, CustomCheck, CustomStrategy, Extensions, Original, PacketCheck, Received,
};
use bitcraps_sim::failure::{FailedRun, RecordedRun, Replayed};
use bitcraps_sim::run::RunOutcome;
use bitcraps_sim::swarm::Swarm;
use bitcraps_sim::topology::{Links, Topology};
use bitcraps_sim::world::World;

use crate::shell::Shell;

fn short(seed: u64) -> RunConfig {
    let mut config = RunConfig::dealt();
    config.seed = seed;
    config.faulty_ms = 300;
    config.stabilises_ms = 300;
    config.blocks = 1;
    config.stand_in = true;
    config
}

fn hostile() -> RunConfig {
    let mut config = short(1);
    config.byzantine = 1;
    config
}

fn simulate(config: &RunConfig, extensions: &Extensions) -> RunOutcome {
    Runner::new().extensions(|| extensions.clone()).run(config)
}

/// A check that judges the end of a run with a function.
struct AtEnd(fn(&World) -> Result<(), String>);

impl CustomCheck for AtEnd {
    fn on_end(&mut self, world: &World) -> Result<(), String> {
        self.0(world)
    }
}

/// A check that always fails at the end, with the number of notices that it has seen.
#[derive(Default)]
struct CountNotices(u64);

impl CustomCheck for CountNotices {
    fn on_notice(&mut self, _: &World, _: usize, _: &Notice) -> Result<(), String> {
        self.0 += 1;
        Ok(())
    }

    fn on_end(&mut self, _: &World) -> Result<(), String> {
        Err(format!("{} notices", self.0))
    }
}

fn counting() -> Extensions {
    Extensions::default().check(CountNotices::default())
}

/// A strategy that drops half of the packets that it receives.
struct HalfDeaf;

impl CustomStrategy for HalfDeaf {
    fn on_receive(
        &mut self,
        attacker: &mut Attacker<'_>,
        from: Option<PeerId>,
        _: &Packet,
    ) -> Original {
        assert!(attacker.peers().contains(&from.expect("an open network has only members")));
        if attacker.chance(500) { Original::Drop } else { Original::Send }
    }
}

#[test]
fn end_of_run_check_does_not_change_the_run() {
    let plain = short(1).run().report;
    let checked = simulate(&short(1), &counting()).report;
    let violation = checked.violation.unwrap();
    assert_eq!((violation.check, violation.at), (Check::Custom, plain.simulated_us));
    assert_eq!((plain.violation, plain.digest), (None, checked.digest));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn each_run_of_a_swarm_and_of_shrinking_has_new_extensions() {
    let swarm = Swarm { first: 1, last: 3, shard: (0, 1), jobs: 2, budget: None };
    let mut failures = Vec::new();
    let runner = Runner::new().extensions(counting);
    runner.swarm(&swarm, short, |_, failure| failures.extend(failure.cloned()));
    assert_eq!(failures.len(), 3);
    let shrunk = runner.shrink(failures[0].clone(), 4, |_| {});
    assert!(shrunk.config.faulty_ms < 300);
    for failure in failures.into_iter().chain([shrunk]) {
        let (replayed, outcome) = runner.replay(&failure);
        assert_eq!(replayed, Replayed::Same);
        assert_eq!(outcome.report.violation.unwrap().message, failure.message);
    }
}

#[test]
fn shrinking_does_not_switch_to_another_custom_check() {
    let extensions = || {
        let five =
            AtEnd(|world| if world.config().nodes == 5 { Err("five".into()) } else { Ok(()) });
        Extensions::default().check(five).check(AtEnd(|_| Err("always".into())))
    };
    let mut config = short(1);
    config.nodes = 5;
    let failure = FailedRun::of(&simulate(&config, &extensions())).unwrap();
    let shrunk = Runner::new().extensions(extensions).shrink(failure, 2, |_| {});
    assert_eq!((shrunk.config.nodes, shrunk.message.as_str()), (5, "five"));
}

#[test]
fn a_packet_check_sees_decrypted_packets_and_their_senders() {
    /// Requires that votes arrive over every link, and over no other.
    struct VotesOnLinks(Links);
    impl PacketCheck for VotesOnLinks {
        fn on_receive(&mut self, _: &World, received: &Received) -> Result<(), String> {
            if let Packet::Consensus(Message::Vote(_)) = received.packet {
                let from = received.from.ok_or("no sender")?;
                self.0.insert((from.min(received.node), from.max(received.node)));
            }
            Ok(())
        }

        fn on_end(&mut self, world: &World) -> Result<(), String> {
            assert_eq!(self.0, world.links);
            Err("reached the end".into())
        }
    }
    let mut config = short(1);
    config.nodes = 6;
    config.topology = Topology::Ring;
    config.private = true;
    let outcome =
        simulate(&config, &Extensions::default().packet_check(VotesOnLinks(Links::new())));
    assert_eq!(outcome.report.violation.unwrap().message, "reached the end");
}

#[test]
fn a_packet_check_can_fail_a_run() {
    struct Silence;
    impl PacketCheck for Silence {
        fn on_receive(&mut self, _: &World, received: &Received) -> Result<(), String> {
            if received.node == 2 { Err("a packet".into()) } else { Ok(()) }
        }
    }
    let outcome = simulate(&short(1), &Extensions::default().packet_check(Silence));
    let violation = outcome.report.violation.unwrap();
    assert_eq!((violation.check, violation.node), (Check::Custom, Some(2)));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_chances_of_a_strategy_are_decisions() {
    let runner = Runner::new().extensions(|| Extensions::default().strategy(HalfDeaf));
    let outcome = runner.run(&hostile());
    assert_eq!(outcome.report.violation, None);
    let choices = outcome.decisions.iter().filter(|it| matches!(it, Decision::Choice { .. }));
    assert_eq!(choices.count() as u64, outcome.report.followed["custom"]);
    let mut saved = RecordedRun::of(&outcome);
    assert_eq!(runner.replay_saved(&saved).report.digest, saved.digest);
    saved.decisions.clear();
    assert_eq!(runner.replay_saved(&saved).report.followed.get("custom"), None);
}

#[test]
fn timers_expire_in_order_and_on_time() {
    /// Records each token, with the microseconds since the start.
    struct Timers(u64, Arc<Mutex<Vec<(u64, u64)>>>);
    impl CustomStrategy for Timers {
        fn on_start(&mut self, attacker: &mut Attacker<'_>) {
            self.0 = attacker.now().as_micros();
            attacker.set_timer(Duration::from_millis(90), 1);
            attacker.set_timer(Duration::from_millis(7), 2);
        }

        fn on_timer(&mut self, attacker: &mut Attacker<'_>, token: u64) {
            self.1.lock().unwrap().push((token, attacker.now().as_micros() - self.0));
            if token == 2 {
                attacker.set_timer(Duration::ZERO, 3);
            }
        }
    }
    let expired = Arc::default();
    let extensions = Extensions::default().strategy(Timers(0, Arc::clone(&expired)));
    assert_eq!(simulate(&hostile(), &extensions).report.violation, None);
    assert_eq!(*expired.lock().unwrap(), [(2, 7_000), (3, 7_001), (1, 90_000)]);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_command_line_replays_only_what_needs_no_extensions() {
    let shell = Shell::new();
    let save = |config: &RunConfig, extensions| RecordedRun::of(&simulate(config, &extensions));
    let passing = || Extensions::default().check(AtEnd(|_| Ok(())));
    let mut of_0_4_0 = save(&short(1), counting());
    of_0_4_0.format = 1;
    for saved in [
        save(&hostile(), Extensions::default().strategy(HalfDeaf)),
        save(&short(1), passing()),
        of_0_4_0,
    ] {
        saved.write(&shell.path("run.sim")).unwrap();
        for command in ["replay", "shrink", "show"] {
            shell.expect(2, &format!("{command} run.sim")).says("a custom strategy or check");
        }
    }
    let mut flawed = short(1);
    flawed.flaws = vec!["quorum-2f".to_owned()];
    save(&flawed, passing()).write(&shell.path("run.sim")).unwrap();
    shell.expect(10, "replay run.sim").says("The run fails as recorded.");
}
