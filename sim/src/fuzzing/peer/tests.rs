use std::collections::BTreeSet;

use bitcraps_protocol::event::Fault;
use bitcraps_protocol::node::tap::Message;
use bitcraps_protocol::simulation::{Flaw, LaterFlaw};
use bitcraps_protocol::testing::sampling::{sample, step};

use super::edits::{Change, path_of};
use super::forge::Signing;
use super::input::Verb;
use super::kinds::{KINDS, Role};
use super::net::LATENCY;
use super::*;
use crate::report::transcript;

/// The first moment at which a validator gets this kind of message in a situation.
fn start(situation: u8, kind: &str) -> (Input, &'static Moment) {
    let is_wanted = |(input, moment): &(Input, &Moment)| {
        (input.situation, moment.held.message.kind()) == (situation, kind)
            && moment.net.plan.roles[moment.receivers[0]] == Role::Validator
    };
    moments().starts().find(is_wanted).unwrap()
}

/// Adds one to the first field whose path ends like this.
fn increment(moment: &Moment, path: &str) -> Change {
    let held = moment.held.value();
    let field = (0..held.count()).find(|it| path_of(held, *it).ends_with(path)).unwrap();
    Change { field: field as u16, edit: 4, value: 0 }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_corpus_breaks_no_rule() {
    assert!(TARGET.replay_sample(12) > 0);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_sample_of_the_sweep_breaks_no_rule() {
    let inputs = moments().sweep(step(23));
    assert!(inputs.len() > 1_000);
    sample(inputs.iter(), 97).for_each(|input| run(&input.encode()));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn every_kind_of_message_reaches_every_role_that_handles_it() {
    let listed = BTreeSet::from_iter(KINDS.iter().map(|(kind, _)| *kind));
    assert_eq!(listed, BTreeSet::from_iter(Message::kinds()));
    let mut missing = Vec::new();
    for (number, (kind, roles)) in (0..).zip(KINDS) {
        for role in *roles {
            let mut starts =
                moments().starts().filter(|(_, it)| it.net.plan.roles[it.receivers[0]] == *role);
            let is_accepted = |(start, _)| {
                let steps = vec![Step::new(Verb::SendNewest, number)];
                moments().run(&Input { steps, is_alone: true, ..start }) == [(*kind, *role, None)]
            };
            missing.extend((!starts.any(is_accepted)).then_some((kind, role)));
        }
    }
    assert_eq!(missing, []);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_changed_message_is_accepted_only_if_it_is_signed_again() {
    for (situation, kind, path) in [
        (0, "Transaction", "expires"),
        (0, "Chat", "number"),
        (0, "Letter", "number"),
        (3, "Proposal", "Notarize.time"),
        (14, "Answer", "view"),
    ] {
        let (start, moment) = start(situation, kind);
        let fault = |signing| -> Option<Fault> {
            let steps = vec![Step { change: increment(moment, path), signing, ..Step::default() }];
            moments().run(&Input { steps, is_alone: true, ..start.clone() })[0].2
        };
        assert_eq!(fault(Signing::Valid), None, "{kind}");
        assert!(fault(Signing::Stale).is_some() && fault(Signing::Invalid).is_some(), "{kind}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn signing_an_unchanged_message_again_gives_the_same_message() {
    for (_, Moment { net, held, scene, .. }) in moments().starts() {
        let (signed, _) = net.forger().finish(held.value().clone(), Signing::Valid).unwrap();
        assert!(signed == held.message, "{} in {scene}", signed.kind());
    }
}

#[test]
fn a_copy_acts_like_its_original() {
    // The copy's hosts are cloned when it runs. The original's are then no longer shared.
    let original = SITUATIONS[0].play(Flaws::default()).net;
    let [of_copy, of_original] = [original.clone(), original].map(|mut net| {
        net.log = Some(Vec::new());
        net.play(1, play::Play::FieldBet, 0);
        let end = net.now + LATENCY * 100;
        while net.step(end) {}
        net.log.unwrap()
    });
    assert!(of_copy.len() > 20 && of_copy == of_original);
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_valid_message_has_an_effect_that_a_forged_one_must_not() {
    for kind in ["Transaction", "Chat"] {
        let (_, Moment { net, held, .. }) = start(0, kind);
        let mut net = net.clone();
        let before = net.progress(0);
        let actions = net.inject(&held.message, 0).unwrap();
        let failure = catch(|| net.check_no_effect(&held.message, 0, &before, &actions));
        assert!(failure.unwrap_err().starts_with("signature at validator 0"), "{kind}");
    }
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn no_bet_settles_without_a_quorum() {
    let mut net = start(4, "Nullify").1.net.clone();
    net.alone = Some(1);
    assert!(catch(|| net.settle(1)).unwrap_err().starts_with("liveness"));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_flood_finds_a_cache_without_a_limit() {
    let configure = |plan: &mut host::Plan| plan.config.mesh.seen_messages = usize::MAX >> 16;
    let leaky =
        Moments::prepare(&[Situation { configure, ..SITUATIONS[11] }], Flaws::default()).unwrap();
    let flood = |moments: &[Moment]| {
        let is_gossip = |it: &&Moment| it.held.message.gossip.is_some();
        let moment = moments.iter().find(is_gossip).unwrap();
        let nonce = usize::from(increment(moment, "nonce").field);
        let numbered = |count, _: forge::Forger<'_>| {
            let mut value = moment.held.value().clone();
            let field = value.nth_mut(nonce)?;
            field.apply(&edits::counted(field, count)?);
            value.decode()
        };
        catch(|| {
            moment.net.flood(moment.receivers[0], flood::Origin::OneLink, (20, 20_000), numbered)
        })
    };
    assert!(flood(&leaky.0[0]).unwrap_err().contains("memory keeps growing"));
    assert_eq!(flood(&moments().0[11]), Ok(()));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_sweep_finds_injected_flaws_and_a_failure_shrinks_to_its_steps() {
    for (flaws, situation, kind, rule) in [
        (Flaws::default().and(Flaw::GatheredUnchecked), 16, "Gathered", "at validator"),
        (Flaws::default().and_later(LaterFlaw::RefusalBelieved), 1, "Taken", "client at light"),
        (
            Flaws::default().and_later(LaterFlaw::AcceptanceBelieved),
            1,
            "Refused",
            "liveness at light",
        ),
    ] {
        let mut flawed = Moments::prepare(&[SITUATIONS[situation]], flaws).unwrap();
        flawed.0[0].retain(|it| it.held.message.kind() == kind);
        flawed.0[0].reverse();
        flawed.0[0].truncate(1);
        let mut inputs = flawed.sweep(1).into_iter().filter(|it| it.steps[0].change.edit > 0);
        let mut found = inputs.find(|input| catch(|| flawed.run(input)).is_err()).unwrap();
        let needed = found.steps.len();
        found.steps.insert(0, Step::new(Verb::Withhold, 0));
        let shrunk = flawed.shrink(found).unwrap();
        assert!(shrunk.steps.len() <= needed);
        let (result, lines) = transcript::record(|| catch(|| flawed.run(&shrunk)));
        assert!(result.unwrap_err().contains(rule));
        assert!(lines[1].contains(&format!("it sends the {kind}")), "{lines:?}");
        assert!(lines[2].contains(" → "), "{lines:?}");
    }
}

#[test]
fn mutated_inputs_keep_their_encoding() {
    let (mut input, mut rng) = (Input::default(), Rng::new([1; 32]));
    for _ in 0..500 {
        input.mutate(&mut rng);
        assert_eq!(Input::decode(&input.encode()), input);
    }
}
