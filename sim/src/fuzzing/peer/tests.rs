use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::event::Fault;
use bitcraps_protocol::journal::Entry;
use bitcraps_protocol::node::tap::Message;
use bitcraps_protocol::simulation::Flaw;
use bitcraps_protocol::testing::sampling::{sample, step};

use super::edits::{Change, path_of};
use super::forge::Signing;
use super::input::Verb;
use super::kinds::{KINDS, Role};
use super::needless::Needless;
use super::net::LATENCY;
use super::parts::parts_of;
use super::*;
use crate::report::transcript;

/// The options and lists that no script fills, with the reasons. The sweep borrows or invents their
/// content.
const EMPTY_PARTS: [(&[&str], &str); 4] = [
    (
        &[
            "Generation.excluded",
            "Generation.retired",
            "Hosting.first_pause",
            "Hosting.muted",
            "Hosting.removed",
            "Invitation.waiting",
            "Meta.pending",
            "Presence.off",
            "Reconfiguration.marks",
            "Reconfiguration.preparing",
            "Wager.called",
        ],
        "it is in an entry of the state, so any change fails the same check of a Merkle proof",
    ),
    (&["Change.rules"], "the scripts play on the newest rules, which have no upgrade"),
    (&["Outline.rolls"], "it is a copy of Body.rolls, in a block that also has a transaction"),
    (&["VoteSummary.voters.0", "VoteSummary.voters.2"], "the set between them has the same type"),
];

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
    let listed = SortedSet::from_iter(KINDS.iter().map(|(kind, _)| *kind));
    assert_eq!(listed, SortedSet::from_iter(Message::kinds()));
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

/// Returns the options and lists that are empty in every message that the sweep changes.
fn empty_parts() -> SortedSet<String> {
    let all = Vec::from_iter(moments().starts().map(|(_, moment)| moment));
    let mut swept = Vec::from_iter(all.iter().map(|moment| &*moment.held));
    // A kind that the neighbour never sends is swept as it was overheard.
    for (kind, _) in KINDS {
        if !swept.iter().any(|sample| sample.message.kind() == *kind) {
            swept.extend(all.iter().filter_map(|moment| moment.samples.get(kind, false)));
        }
    }
    let mut is_filled = SortedMap::<String, bool>::new();
    for part in swept.iter().flat_map(|sample| parts_of(sample.value())) {
        *is_filled.entry(part.name).or_default() |= part.is_filled;
    }
    is_filled.into_iter().filter(|(_, is_filled)| !is_filled).map(|(name, _)| name).collect()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_script_fills_every_option_and_list() {
    let exempt = EMPTY_PARTS.iter().flat_map(|(parts, _)| parts.iter().map(ToString::to_string));
    let (empty, exempt) = (empty_parts(), SortedSet::from_iter(exempt));
    let (missing, outdated) = (&empty - &exempt, &exempt - &empty);
    assert!(missing.is_empty(), "fill {missing:?} in a script, or give a reason in EMPTY_PARTS");
    assert!(outdated.is_empty(), "remove {outdated:?} from EMPTY_PARTS");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_content_of_an_empty_part_is_invented() {
    let mut missing = empty_parts();
    for (_, Moment { held, .. }) in moments().starts() {
        for part in parts_of(held.value()) {
            let change = Change { field: part.index as u16, edit: edits::BORROW, value: 0 };
            if missing.contains(&part.name)
                && change.apply(&mut held.value().clone(), &Default::default()).is_some()
            {
                missing.remove(&part.name);
            }
        }
    }
    assert_eq!(missing, SortedSet::new());
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_message_is_needless_once_it_is_stale_or_if_it_is_unrequested() {
    let (_, Moment { net, held, .. }) = start(3, "Transaction");
    let mut net = net.clone();
    assert_eq!(net.why_needless(&held.message, 0), None);
    let control = net.control_for(&held.message, 0, Some(Needless::Stale)).unwrap();
    let actions = net.inject(&held.message, 0).unwrap();
    let effect = catch(|| net.check_unchanged(0, control, &held.message, &actions)).unwrap_err();
    assert!(effect.contains("is stale, but the Transaction has no penalty"), "{effect}");
    let end = net.now + LATENCY * 40;
    while net.step(end) {}
    assert_eq!(net.why_needless(&held.message, 0), Some(Needless::Stale));

    let (_, Moment { net, held, receivers, .. }) = first_of(moments(), "Block");
    assert_eq!(net.why_needless(&held.message, receivers[0]), None);
    assert_eq!(net.why_needless(&held.message, 0), Some(Needless::Unrequested));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_changed_message_is_accepted_only_if_it_is_signed_again() {
    for (situation, kind, path) in [
        (0, "Transaction", "expires"),
        (0, "Chat", "number"),
        (0, "Letter", "number"),
        (3, "Proposal", "Notarize.time"),
        (14, "ViewResponse", "view"),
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

/// Plays one situation with flaws or another configuration.
fn prepare(situation: usize, flaws: Flaws, configure: fn(&mut host::Plan)) -> Moments {
    Moments::prepare(&[Situation { configure, ..SITUATIONS[situation] }], flaws).unwrap()
}

fn first_of<'a>(moments: &'a Moments, kind: &str) -> (Input, &'a Moment) {
    moments.starts().find(|(_, moment)| moment.held.message.kind() == kind).unwrap()
}

/// Returns the failure of these steps, from the first moment of a kind.
fn failure(moments: &Moments, kind: &str, steps: &[Step]) -> String {
    let input = Input { steps: steps.to_vec(), ..first_of(moments, kind).0 };
    catch(|| moments.run(&input)).unwrap_err()
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn an_accepted_invalid_deal_is_noticed_when_it_is_relayed_or_held() {
    let flawed = prepare(3, Flaw::OneTimeKeyUnproven.into(), |_| {});
    let moment = first_of(&flawed, "KeyGeneration").1;
    let change = increment(moment, "knows_one_time.response");
    let why = "a dealer does not prove its one-time key";
    let relayed = failure(&flawed, "KeyGeneration", &[Step { change, ..Step::default() }]);
    assert!(relayed.contains(&format!("it sends an invalid KeyGeneration: {why}")), "{relayed}");

    let (mut net, mut value) = (moment.net.clone(), moment.held.value().clone());
    change.apply(&mut value, &moment.samples);
    let (message, _) = net.forger().finish(value, Signing::Valid).unwrap();
    let control = net.control_for(&message, 0, None).unwrap();
    let actions = net.inject(&message, 0).unwrap();
    let held = catch(|| net.check_unchanged(0, control, &message, &actions)).unwrap_err();
    assert!(held.contains(why) && held.contains("no penalty and changes chain.records"), "{held}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_stored_vote_needs_its_signature() {
    let mut net = start(4, "Nullify").1.net.clone();
    let mut entries =
        net.nodes[1].disk.records.iter().map(|record| Entry::from_bytes(&record.bytes));
    let Some(Ok(Entry::Vote(mut vote))) =
        entries.rfind(|entry| matches!(entry, Ok(Entry::Vote(_))))
    else {
        panic!("it has voted")
    };
    net.check_journal(1, &[Entry::Vote(vote)]);
    vote.signature.0[0] ^= 1;
    let stored = catch(|| net.check_journal(1, &[Entry::Vote(vote)])).unwrap_err();
    assert!(stored.contains("it stores an invalid record"), "{stored}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_view_needs_the_votes_of_the_one_before() {
    let mut net = start(4, "Nullify").1.net.clone();
    net.check_view(1);
    net.watch().voters.values_mut().for_each(|voters| voters.retain(|voter| *voter == 1));
    assert!(catch(|| net.check_view(1)).unwrap_err().contains("at most 2 have voted"));
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn a_node_with_raised_limits_exceeds_the_budgets() {
    let surge = [Step::new(Verb::Surge, 0)];
    let unpaced = prepare(2, Flaws::NONE, |plan| plan.config.mesh.allowance.frames.burst *= 2);
    for (kind, rule) in
        [("AskEnds", "more frames on a link than 5000"), ("Hello", "accepts 20001 frames")]
    {
        let excess = failure(&unpaced, kind, &surge);
        assert!(excess.contains(rule), "{excess}");
    }

    // The queue has a limit, so its growth ends.
    let roomy = prepare(6, Flaws::NONE, |plan| plan.config.mesh.lane_bytes = 2 << 20);
    let growth = failure(&roomy, "AskShares", &[Step::new(Verb::Flood, flood::Origin::Deaf as u8)]);
    assert!(growth.contains("and the budget is"), "{growth}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_sweep_has_deep_forgeries_that_are_valid_and_boundaries_of_the_state() {
    let inputs = moments().sweep(1);
    let steps_of = |situation: u8, kind: &str, verb: Verb| {
        let is_wanted = |input: &&Input| {
            (input.situation, kinds::name_of(input.kind), input.steps[0].verb)
                == (situation, kind, verb)
        };
        let steps = |input| transcript::record(|| moments().run(input)).1.join("\n");
        String::from_iter(inputs.iter().filter(is_wanted).map(steps))
    };
    // The guest has 600 chips, and the table's minimum is far below.
    let amounts = steps_of(0, "Transaction", Verb::SendBoundary);
    assert!(amounts.contains("amount: 10 → 601"), "{amounts}");
    let entries = steps_of(1, "Entry", Verb::SendBoundary);
    assert!(entries.contains(" → Absent("), "{entries}");
    let receipts = steps_of(24, "Receipt", Verb::SendOtherAnswer);
    assert!(receipts.contains("kept from the held answer: query"), "{receipts}");
    let votes = steps_of(5, "Decided", Verb::Edit);
    assert!(votes.contains("votes.voter: 2 → 3"), "{votes}");
}

#[test]
#[cfg_attr(not(slow_tests), ignore = "slow: cargo test-all")]
fn the_sweep_finds_injected_flaws_and_a_failure_shrinks_to_its_steps() {
    for (flaws, situation, kind, rule) in [
        (Flaws::default().and(Flaw::AggregateUnchecked), 16, "Aggregate", "at validator"),
        (Flaws::default().and(Flaw::RefusalBelieved), 1, "Taken", "client at light"),
        (Flaws::default().and(Flaw::AcceptanceBelieved), 1, "Refused", "liveness at light"),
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
