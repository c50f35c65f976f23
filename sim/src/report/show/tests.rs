use bitcraps_protocol::collections::SortedSet;
use serde_json::Value;

use super::describe::Topic;
use super::*;
use crate::Runner;
use crate::checks::{Check, Violation};
use crate::config::RunConfig;
use crate::decision::TimedFault;
use crate::recorder::Delivery;
use crate::run::Watch;

fn config() -> RunConfig {
    let mut config =
        RunConfig { faulty_ms: 600, stabilises_ms: 600, blocks: 2, ..RunConfig::dealt() };
    config.link.clear = true;
    config.workload.every_ms = 10;
    config
}

fn recorded(config: &RunConfig) -> RunOutcome {
    Runner::new().watch(Watch { timeline: Some((0, u64::MAX)), ..Watch::default() }).run(config)
}

fn html(outcome: &RunOutcome) -> String {
    render(outcome, &Requested::inferred(std::slice::from_ref(&outcome.report)))
}

/// Returns the data in a page, as a browser would read it.
fn data_in(page: &str) -> Value {
    let (_, rest) = page.split_once("<script id=\"data\" type=\"application/json\">").unwrap();
    serde_json::from_str(rest.split_once("</script>").unwrap().0).unwrap()
}

/// Returns the summaries of all frames, with their topics.
fn summaries(outcome: &RunOutcome) -> SortedSet<(Topic, String)> {
    let (report, timeline) = (&outcome.report, outcome.timeline.as_ref().unwrap());
    let data = Data::new(
        Header::new(report, &Requested::default(), Some(timeline), None),
        report,
        timeline,
    );
    assert_eq!(data.messages.rows.len(), timeline.frames.list.len());
    data.messages.contents.into_iter().map(|it| (it.topic, it.summary)).collect()
}

#[test]
fn recording_does_not_change_the_digest() {
    let mut config = config();
    (config.faults.cuts, config.faults.crashes, config.faults.loss_ppm) = (1, 1, 20_000);
    let plain = config.run();
    assert!(plain.timeline.is_none());
    assert_eq!(recorded(&config).report.digest, plain.report.digest);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_fates_of_frames_add_up_to_the_counters_of_the_network() {
    for datagram in [false, true] {
        let mut config = config();
        config.link.datagram = datagram;
        (config.faults.crashes, config.faults.duplicate_ppm) = (1, 20_000);
        let (left, right) = (vec![0], vec![1, 2, 3]);
        let cut = TimedFault::Cut { id: 99, left, right, one_way: false, breaks: false };
        config.timeline = vec![(200_000, cut), (400_000, TimedFault::Heal { id: 99 })];
        let outcome = recorded(&config);
        let (traffic, frames) = (outcome.report.traffic, outcome.timeline.unwrap().frames.list);
        let count = |has: fn(Delivery) -> bool| {
            frames.iter().filter(|frame| has(frame.delivery)).count() as u64
        };
        // One handshake for each of the six links is sent before the recorder starts.
        let early = traffic.sent + traffic.duplicated - frames.len() as u64;
        assert!((6..=12).contains(&early), "{early}");
        assert_eq!(count(|it| matches!(it, Delivery::Delivered(_))) + early, traffic.delivered);
        assert_eq!(count(|it| it == Delivery::Cut), traffic.cut);
        assert_eq!(frames.iter().filter(|it| it.delays.held).count() as u64, traffic.held);
        assert_eq!((traffic.cut > 0, traffic.held > 0), (datagram, !datagram));
    }
}

/// Fails if the wire format of a link changes and `decode` does not.
#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn every_frame_of_honest_nodes_on_clear_links_is_decoded() {
    for datagram in [false, true] {
        let mut config = config();
        if datagram {
            (config.link.datagram, config.link.mtu) = (true, 100);
        }
        let summaries = summaries(&recorded(&config));
        let malformed: Vec<_> = summaries.iter().filter(|it| it.1.contains("Malformed")).collect();
        assert_eq!(malformed, Vec::<&(Topic, String)>::new());
        let topics: SortedSet<Topic> = summaries.iter().map(|it| it.0).collect();
        for topic in [Topic::Proposal, Topic::Notarize, Topic::Finalize, Topic::Transaction] {
            assert!(topics.contains(&topic), "{topic:?}");
        }
    }
}

#[test]
fn frames_on_encrypted_links_are_not_decoded() {
    let mut config = RunConfig { faulty_ms: 100, stabilises_ms: 100, ..config() };
    config.link.clear = false;
    let topics: SortedSet<Topic> = summaries(&recorded(&config)).iter().map(|it| it.0).collect();
    assert_eq!(topics, [Topic::Link, Topic::Encrypted].into());
}

#[test]
fn text_from_the_run_cannot_end_the_data_or_fill_the_template() {
    let mut outcome = recorded(&RunConfig { faulty_ms: 100, stabilises_ms: 100, ..config() });
    let message = "</script><!--<script>/*SCRIPT*/ /*STYLE*/ \"DATA\"".to_owned();
    let violation = Violation { at: 5, check: Check::Panic, node: None, message: message.clone() };
    outcome.report.violation = Some(violation);
    let page = html(&outcome);
    assert_eq!(data_in(&page)["violation"]["message"], message);
    assert_eq!((page.matches("<script").count(), page.matches("</script").count()), (2, 2));
}

#[test]
fn roles_follow_the_order_of_places_even_without_a_timeline() {
    let mut outcome = RunConfig { faulty_ms: 1, stabilises_ms: 1, ..config() }.run();
    let config = &mut outcome.report.config;
    (config.nodes, config.players, config.light, config.relays) = (1, 3, 1, 1);
    config.hostile_players = 1;
    let data = data_in(&html(&outcome));
    let nodes = data["nodes"].as_array().unwrap().iter();
    let nodes: Vec<_> =
        nodes.map(|it| (it["role"].as_str().unwrap(), it["hostile"] == true)).collect();
    let expected = [
        ("validator", false),
        ("player", true),
        ("player", false),
        ("light", false),
        ("relay", false),
    ];
    assert_eq!(nodes, expected);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_page_of_a_view_starts_at_that_view_and_has_only_its_messages() {
    let span = span_of(&recorded(&config()).timeline.unwrap(), 2).unwrap();
    let outcome =
        Runner::new().watch(Watch { timeline: Some(span), ..Watch::default() }).run(&config());
    let data = data_in(&render_view(
        &outcome.report,
        &outcome.timeline.unwrap(),
        Some(2),
        &Requested::default(),
    ));
    assert_eq!(data["focus"], serde_json::json!(span));
    let rows = data["messages"]["rows"].as_array().unwrap();
    assert!(!rows.is_empty());
    assert!(rows.iter().all(|row| (span.0..span.1).contains(&row[0].as_u64().unwrap())));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_offered_file_repeats_a_passed_run_and_a_replay_is_not_repeated_from_its_seed() {
    let mut config = RunConfig { seed: u64::MAX, faulty_ms: 200, stabilises_ms: 200, ..config() };
    config.faults.loss_ppm = 50_000;
    let outcome = recorded(&config);
    let repeat = data_in(&html(&outcome))["header"]["repeat"].take();
    let seed = u64::MAX;
    assert_eq!(
        repeat["command"],
        format!("bitcraps-sim run --config run-{seed}.json --seed {seed}")
    );
    let offered = RunConfig::from_json(repeat["file"][1].as_str().unwrap()).unwrap();
    assert_eq!(offered.run().report.digest, outcome.report.digest);

    let replay = Runner::new()
        .decisions(&[])
        .watch(Watch { timeline: Some((0, 0)), ..Watch::default() })
        .run(&config);
    assert_eq!(data_in(&html(&replay))["header"]["repeat"]["command"], "bitcraps-sim replay FILE");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn notes_faults_and_summaries_name_nodes_and_have_no_debug_text() {
    let mut texts = Vec::new();
    for (strategy, cuts) in [("equivocate", 1), ("garbage", 0)] {
        let strategies = vec![strategy.to_owned()];
        let mut config = RunConfig { byzantine: 1, strategies, ..config() };
        config.faults.cuts = cuts;
        let data = data_in(&html(&recorded(&config)));
        for (list, text) in
            [("/notes", "/2"), ("/faults", "/2"), ("/messages/contents", "/summary")]
        {
            let entries = data.pointer(list).unwrap().as_array().unwrap().iter();
            texts.extend(entries.map(|it| it.pointer(text).unwrap().as_str().unwrap().to_owned()));
        }
    }
    for start in ["suspects node ", "blames node ", "closes a link: ", "Partition 1: node"] {
        assert!(texts.iter().any(|text| text.starts_with(start)), "{start}");
    }
    // Such as `Some(1)`, `[0, 1]` and `OpenTable`.
    let is_debug = |pair: &[u8]| {
        b"[{".contains(&pair[0])
            || pair[0].is_ascii_lowercase() && (pair[1] == b'(' || pair[1].is_ascii_uppercase())
    };
    assert_eq!(texts.iter().find(|text| text.as_bytes().windows(2).any(is_debug)), None);
}
