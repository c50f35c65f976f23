//! Checks the limit and the idle timeout of circuits, and the size of a page of epoch ends.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use bitcraps_protocol::event::{LinkId, Record};
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::keyring::{NetworkKey, StoredKeys};
use bitcraps_protocol::node::{Node, Setup};
use bitcraps_protocol::rng::Rng;
use bitcraps_protocol::simulation::{Flaws, LimitGroup, Packet, Simulation};
use bitcraps_protocol::time::Time;

use super::members::{keys_of, seal};
use super::neighbours::{Rig, Wire};
use super::relays::RELAY;
use super::same;
use super::script::{Script, clear_links, ends, start};

const VALIDATORS: usize = 4;
const MAX_CIRCUITS: usize = 128;
const IDLE_MS: u64 = 20_000;
const REFRESH_MS: u64 = 2_000;

/// A member replaces idle circuits, and accepts no more than the limit.
pub(super) fn circuits(rng: &mut Rng) -> Result<()> {
    let script = Script::new(VALIDATORS, rng)?;
    let stored = StoredKeys::of(NetworkKey::first(rng));
    let keys = keys_of(&stored, &script.genesis, &script.members[0], 0);
    let own = script.members[VALIDATORS].peer();
    let mut rig = start(Setup { keys: stored, ..script.setup(VALIDATORS) }, &[])?;
    let relay = rig.join(rng)?;
    let is_served = |rig: &mut Rig<Node>, peer| -> Result<bool> {
        let message = seal(&keys, &Packet::AskEnds(Epoch(0)), Some((peer, own)))?.encode();
        rig.packets(relay);
        rig.unicast(relay, &Packet::Relayed { peer, message })?;
        Ok(recipients(rig, relay).contains(&peer))
    };
    let validators = script.members[..VALIDATORS].iter();
    let listed = validators.filter_map(|it| it.peer().0.first_chunk().copied());
    rig.send(relay, &Wire::Neighbours([RELAY].into_iter().chain(listed).collect()))?;
    rig.wait_ms(250)?;
    let first = recipients(&mut rig, relay);
    same("circuits that it opens", first.len(), 3)?;

    rig.wait_ms(REFRESH_MS * (1 + rng.below(9)))?;
    for peer in &first {
        ensure!(is_served(&mut rig, *peer)?, "an open circuit is not served");
    }
    rig.wait_ms(IDLE_MS)?;
    ensure!(recipients(&mut rig, relay).is_subset(&first), "a circuit is replaced early");
    rig.wait_ms(REFRESH_MS)?;
    ensure!(!recipients(&mut rig, relay).is_subset(&first), "no idle circuit is replaced");

    let peers: Vec<_> = (first.len()..=MAX_CIRCUITS).map(|_| PeerId(rng.bytes32())).collect();
    for (open, peer) in (first.len()..).zip(&peers) {
        let what = format!("a circuit is accepted beside {open} others");
        same(&what, is_served(&mut rig, *peer)?, open < MAX_CIRCUITS)?;
    }
    ensure!(is_served(&mut rig, peers[0])?, "an open circuit is not served at the limit");
    // The relay does not list these peers, so the next refresh closes their circuits.
    rig.wait_ms(REFRESH_MS)?;
    ensure!(is_served(&mut rig, PeerId(rng.bytes32()))?, "closed circuits still count");
    Ok(())
}

/// A node that starts from `journal` with pages too small for two ends serves one at a time.
pub(super) fn pages(
    script: &Script,
    setup: Setup,
    journal: &[Record],
    rng: &mut Rng,
) -> Result<()> {
    let flaws = Flaws::NONE.and_scaled(LimitGroup::Capacities);
    let records = journal[setup.begins.0 as usize..].to_vec();
    let node = Node::simulated(setup, &Simulation { flaws, ..clear_links() }, Time::ZERO, records)?;
    let mut rig = Rig::new(node, script.genesis.network());
    rig.journal = journal.to_vec();
    let link = rig.join(rng)?;
    for (from, page) in (0..).zip(script.ends.chunks(1)) {
        let served = rig.request(link, &Packet::AskEnds(Epoch(from)))?;
        ensure!(served == [ends(page)?], "it serves a wrong page of ends from epoch {from}");
    }
    Ok(())
}

/// Takes the messages that were sent through a relay, and returns their recipients.
fn recipients(rig: &mut Rig<Node>, relay: LinkId) -> BTreeSet<PeerId> {
    let recipient = |it| if let Packet::Relayed { peer, .. } = it { Some(peer) } else { None };
    rig.packets(relay).into_iter().filter_map(recipient).collect()
}
