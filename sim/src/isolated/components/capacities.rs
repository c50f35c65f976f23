//! Checks the limit and the idle timeout of circuits, and the size of a page of epoch ends.

use anyhow::{Context as _, Result, ensure};
use bitcraps_protocol::collections::SortedSet;
use bitcraps_protocol::consensus::{Message, Request};
use bitcraps_protocol::event::{LinkId, Record};
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::simulation::{Flaws, LimitGroup, Packet, Simulation};
use bitcraps_protocol::time::Time;

use super::members::{keys_of, open, seal};
use super::neighbours::{Rig, Wire};
use super::relays::RELAY;
use super::same;
use super::script::{Script, clear_links, ends, start};
use crate::isolated::rng::TestRng;

const VALIDATORS: usize = 4;
const MAX_CIRCUITS: usize = 128;
const REPLACEMENTS: usize = 64;
const IDLE_MS: u64 = 20_000;
const REFRESH_MS: u64 = 2_000;

/// The outcomes of a request: whether it is served, and whether its circuit is new.
const NEW: (bool, bool) = (true, true);
const KEPT: (bool, bool) = (true, false);
const REFUSED: (bool, bool) = (false, false);

/// A member replaces idle circuits, and keeps no more than the limit. Accepted circuits shut out
/// neither a further member nor its own circuits.
pub(super) fn circuits(rng: &mut TestRng) -> Result<()> {
    let script = Script::new(VALIDATORS, rng)?;
    let stored = StoredKeys::of(NetworkKey::first(rng.stream()));
    let keys = keys_of(&stored, &script.genesis, &script.members[0], 0);
    let own = script.members[VALIDATORS].peer();
    let mut rig = start(Setup { keys: stored, ..script.setup(VALIDATORS) }, &[])?;
    let relay = rig.join(rng)?;
    // Returns whether a request is served, and whether its circuit is new: those begin with a greeting.
    let request = |rig: &mut Rig<Node>, relay, peer| -> Result<(bool, bool)> {
        let message = seal(&keys, &Packet::AskEnds(Epoch(0)), Some((peer, own)))?.encode();
        rig.packets(relay);
        rig.unicast(relay, &Packet::Relayed { peer, message })?;
        let opened = |packet| {
            let Packet::Relayed { message, .. } = packet else { return None };
            open(&keys, &Packet::decode(&message).ok()?, Some((own, peer)))
        };
        let responses: Vec<_> = rig.packets(relay).into_iter().filter_map(opened).collect();
        let is_greeting = |it: &Packet| {
            matches!(it, Packet::Consensus(Message::Request(Request::Notarization { .. })))
        };
        Ok((
            responses.iter().any(|it| matches!(it, Packet::Ends(_))),
            responses.iter().any(is_greeting),
        ))
    };
    // The circuits of these peers are accepted before it opens any.
    let early: Vec<_> = (0..3).map(|_| PeerId(rng.bytes32())).collect();
    for peer in &early {
        same("the first request of a member", request(&mut rig, relay, *peer)?, NEW)?;
    }
    let validators = script.members[..VALIDATORS].iter();
    let listed = validators.map(|it| it.peer()).chain(early.iter().copied());
    let listed = listed.filter_map(|it| it.0.first_chunk().copied());
    rig.send(relay, &Wire::Neighbours([RELAY].into_iter().chain(listed).collect()))?;
    rig.wait_ms(250)?;
    let early = SortedSet::from_iter(early);
    let first = &recipients(&mut rig, relay) - &early;
    same("circuits that it opens", first.len(), 3)?;

    rig.wait_ms(REFRESH_MS * (1 + rng.below(9)))?;
    for peer in &first {
        same("a request over an open circuit", request(&mut rig, relay, *peer)?, KEPT)?;
    }
    rig.wait_ms(IDLE_MS)?;
    let known = &first | &early;
    ensure!(recipients(&mut rig, relay).is_subset(&known), "a circuit is replaced early");
    rig.wait_ms(REFRESH_MS)?;
    let second = &recipients(&mut rig, relay) - &known;
    let opened = *second.first().context("no idle circuit is replaced")?;

    let crowded = rig.join(rng)?;
    let guest = PeerId(rng.bytes32());
    let crowd: Vec<_> = (1..MAX_CIRCUITS + REPLACEMENTS).map(|_| PeerId(rng.bytes32())).collect();
    let (fitting, further) = crowd.split_at(MAX_CIRCUITS - 1);
    same("the first request of a guest", request(&mut rig, relay, guest)?, NEW)?;
    for peer in fitting {
        same("a first request below the limit", request(&mut rig, crowded, *peer)?, NEW)?;
    }
    same("the oldest circuit at the limit", request(&mut rig, crowded, crowd[0])?, KEPT)?;
    for peer in further {
        same("a first request at the limit", request(&mut rig, crowded, *peer)?, NEW)?;
    }
    let replaced = crowd[REPLACEMENTS - 1];
    same("a replacement above the rate limit", request(&mut rig, crowded, replaced)?, REFUSED)?;
    same("the oldest remaining circuit", request(&mut rig, crowded, crowd[REPLACEMENTS])?, KEPT)?;
    same("an older circuit through another relay", request(&mut rig, relay, guest)?, KEPT)?;
    same("its own circuit at the limit", request(&mut rig, relay, opened)?, KEPT)?;
    let late = PeerId(rng.bytes32());
    same("a first request through another relay", request(&mut rig, relay, late)?, NEW)?;
    // The relays do not list these peers, so the next refresh closes their circuits.
    rig.wait_ms(REFRESH_MS)?;
    same("a request of a peer that had left", request(&mut rig, relay, guest)?, NEW)
}

/// A node that starts from `journal` with pages too small for two ends serves one at a time.
pub(super) fn pages(
    script: &Script,
    setup: Setup,
    journal: &[Record],
    rng: &mut TestRng,
) -> Result<()> {
    let flaws = Flaws::NONE.and_scaled(LimitGroup::Capacities);
    let records = journal[setup.begins.0 as usize..].to_vec();
    let node = Node::simulated(setup, &Simulation { flaws, ..clear_links() }, Time::ZERO, records)?;
    let mut rig = Rig::new(node, script.genesis.network());
    rig.machine.begin_with_rules(bitcraps_protocol::chain::rules::FIRST);
    rig.journal = journal.to_vec();
    let link = rig.join(rng)?;
    for (from, page) in (0..).zip(script.ends.chunks(1)) {
        let served = rig.request(link, &Packet::AskEnds(Epoch(from)))?;
        ensure!(served == [ends(page)?], "it serves a wrong page of ends from epoch {from}");
    }
    Ok(())
}

/// Takes the messages that were sent through a relay, and returns their recipients.
fn recipients(rig: &mut Rig<Node>, relay: LinkId) -> SortedSet<PeerId> {
    let recipient = |it| if let Packet::Relayed { peer, .. } = it { Some(peer) } else { None };
    rig.packets(relay).into_iter().filter_map(recipient).collect()
}
