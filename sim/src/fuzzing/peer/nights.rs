//! The scripts in which the neighbour asks for a night's records, and passes them on.

use bitcraps_protocol::collections::SortedMap;
use bitcraps_protocol::identity::PeerId;
use bitcraps_protocol::night::director::Director;
use bitcraps_protocol::night::host::{Input, Setup, Sight, Step};
use bitcraps_protocol::night::{self, NightHost, NightId, NightView, Record, RulingKind, Score};
use bitcraps_protocol::time::{BlockTime, Time};
use bitcraps_protocol::wire::{List, decode, encode};
use serde_json::json;

use super::play::HOST;
use super::situations::start_night;
use super::stage::Stage;
use bitcraps_protocol::node::AnyNode;

pub(super) fn night_records(stage: &mut Stage) {
    let (night, sight) = begin(stage);
    let mut director = Director::default();
    stage.scene("the neighbour asks for it", "Night");
    publish(stage, &mut director, &sight);
    follow(stage, HOST, night);
    follow(stage, 1, night);
    stage.scene("the neighbour is the guests' only peer", "Night");
    for guest in [2, 3] {
        stage.join(guest, &[1]);
        stage.catch_up(guest);
        follow(stage, guest, night);
    }
    stage.scene("the neighbour passes a new revision on", "Night");
    publish(stage, &mut director, &sight);
    stage.until("the new revision", |net| {
        let held = net.nodes[3].node().and_then(|node| node.night_records(night));
        held.is_some_and(|held| held.latest().revision > 1)
    });
    stage.wait(50);
}

/// The host signs two records that have every optional part, and contradict each other.
pub(super) fn conflicting_records(stage: &mut Stage) {
    let (night, sight) = begin(stage);
    publish(stage, &mut Director::default(), &sight);
    follow(stage, HOST, night);
    let dossier = stage.net.nodes[HOST].node().and_then(|node| node.night_records(night));
    let mut record = dossier.expect("the host has its record").latest().clone();
    fill(&mut record, stage.net.plan.peer(2));
    for _ in 0..2 {
        record.revision += 1;
        record.terms.chips += 1;
        sign(stage, record.clone());
    }
    follow(stage, 1, night);
    stage.scene("the neighbour is a guest's only peer", "Night");
    stage.join(2, &[1]);
    stage.catch_up(2);
    follow(stage, 2, night);
}

fn begin(stage: &mut Stage) -> (NightId, Sight) {
    stage.found(2);
    start_night(stage);
    let host = stage.net.plan.peer(HOST);
    let node = stage.net.nodes[HOST].node().expect("the host runs");
    let sight = node.night_sight(host, 0).expect("the night has begun");
    (NightId { host, started: BlockTime(sight.scene.started_ms) }, sight)
}

/// Gives every option and list of a record some content. Nodes pass a record on without auditing it.
fn fill(record: &mut Record, player: PeerId) {
    let (players, numbers) = (json!([player]), json!(SortedMap::from([(player, 1)])));
    let view = json!({
        "plan": {
            "first_round": 1,
            "goal": { "rolls": 9, "last_round": 9 },
            "rebuys": { "limit": 1, "max_bought_in": 1_200 },
            "hold": { "kind": "break", "by": player, "until_ms": 1 },
            "next_break": { "round": 2, "players": numbers },
            "equal_chips": 600, "stopped_ms": 1,
            "arrivals": players, "offline": players, "leaving": players,
            "holders": players, "rematch": players,
            "brought": numbers, "colours": numbers, "wins": numbers,
        },
        "results": {
            "started_ms": 1, "bettors": players, "contenders": players,
            "closed": numbers, "nets": numbers, "received": numbers,
        },
        "bots": players,
        "season_bettors": players,
    });
    record.view = Some(serde_json::from_value::<NightView>(view).expect("it is a view").into());
    let ruling = encode(&(1_u64, RulingKind::Included(player)));
    let ruling = decode(&ruling, ruling.len()).expect("it is a ruling");
    record.rulings = List::new(vec![ruling]).expect("one ruling fits");
    record.banned = List::new(vec![player]).expect("one player fits");
    record.scores = List::new(vec![(player, Score::default())]).expect("one player fits");
    record.anchor = Some(decode(&[1, 0], 2).expect("an anchor is any string of bytes"));
    record.stage = night::Stage::Running;
}

/// Starts the host's program, which makes a new revision, and signs that.
fn publish(stage: &mut Stage, director: &mut Director, sight: &Sight) {
    let setup = Setup { stored: director.clone(), ..Setup::default() };
    let mut machine = NightHost::new(setup, Time::ZERO, sight);
    machine.handle(Time::ZERO, sight, Input::Tick);
    while let Some(step) = machine.poll() {
        if let Step::Store(stored) = step {
            *director = *stored;
        } else if let Step::Publish(record) = step {
            sign(stage, *record);
        }
    }
}

fn sign(stage: &mut Stage, record: Record) {
    stage.net.call(HOST, |process, now| {
        if let AnyNode::Full(node) = process {
            node.publish_night_record(now, record).expect("it is the host's record");
        }
    });
}

/// The first call only probes the peers' capabilities.
fn follow(stage: &mut Stage, index: usize, night: NightId) {
    for _ in 0..2 {
        stage.net.call(index, |process, now| process.follow_night(now, night));
        stage.wait(50);
    }
}
