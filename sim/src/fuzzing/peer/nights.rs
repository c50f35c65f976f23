//! The script in which the neighbour asks for a tournament's record, and passes it on.

use bitcraps_protocol::night::NightId;
use bitcraps_protocol::night::director::{Director, Input, Scene, Settings};
use bitcraps_protocol::time::BlockTime;

use super::host::Process;
use super::play::HOST;
use super::situations::start_night;
use super::stage::Stage;

pub(super) fn night_records(stage: &mut Stage) {
    stage.found(2);
    start_night(stage);
    let host = stage.net.plan.peer(HOST);
    let node = stage.net.hosts[HOST].node().expect("the host runs");
    let scene = Scene::of(node.state(), node.header().time, host).expect("the night has begun");
    let night = NightId { host, started: BlockTime(scene.started_ms) };
    let mut director = Director::default();
    stage.scene("the neighbour asks for it", "Night");
    publish(stage, &mut director, &scene);
    follow(stage, HOST, night);
    follow(stage, 1, night);
    stage.scene("the neighbour is the guests' only peer", "Night");
    for guest in [2, 3] {
        stage.join(guest, &[1]);
        stage.catch_up(guest);
        follow(stage, guest, night);
    }
    stage.scene("the neighbour passes a new revision on", "Night");
    publish(stage, &mut director, &scene);
    stage.until("the new revision", |net| {
        let held = net.hosts[3].node().and_then(|node| node.night_records(night));
        held.is_some_and(|held| held.latest().revision > 1)
    });
    stage.wait(50);
}

/// Starts the host's program, which makes a new revision, and signs that.
fn publish(stage: &mut Stage, director: &mut Director, scene: &Scene) {
    let mut options = Settings::default();
    options.tournament = Some(1);
    director.start(options, scene.started_ms);
    // The first step of a night opens the lobby, and the second finds the table running.
    for _ in 0..2 {
        director.handle(scene, Input::Tick).expect("a tick is never refused");
    }
    let record = director.records(stage.net.plan.peer(HOST)).last().expect("the lobby is over");
    stage.net.call(HOST, |process, now| {
        if let Process::Full(node) = process {
            node.publish_night_record(now, record).expect("it is the host's record");
        }
    });
}

/// The first call only probes the peers' capabilities.
fn follow(stage: &mut Stage, index: usize, night: NightId) {
    for _ in 0..2 {
        stage.net.call(index, |process, now| match process {
            Process::Full(node) => node.follow_night(now, night),
            Process::Light(node) => node.follow_night(now, night),
            Process::Relay(_) => {}
        });
        stage.wait(50);
    }
}
