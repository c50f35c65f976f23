//! Forgeries of what a final state proves: answers to light nodes and parts of snapshots.

use bitcraps_protocol::block::Header;
use bitcraps_protocol::chain::{Assembly, Genesis, Part, PartId, State, StateKey};
use bitcraps_protocol::consensus::Finalization;
use bitcraps_protocol::identity::{Epoch, PeerId};
use bitcraps_protocol::light::{Follower, Found, HeaderChain, Proven, Query, Response, Verified};
use bitcraps_protocol::wire::List;

use super::test;
use crate::checks::{Check, Verdict};

/// Tests the answers about an account and about an absent key. `state` follows the last of
/// `headers`, which `finalization` is for.
pub(super) fn light_answers(
    genesis: &Genesis,
    state: &State,
    headers: &[Header],
    finalization: &Finalization,
) -> Verdict {
    let follower = follower_of(genesis, state)?;
    let (Some(tip), Ok(list)) = (headers.last(), List::new(headers.to_vec())) else {
        return Ok(());
    };
    let header_chain = HeaderChain { headers: list, finalization: finalization.clone() };
    let accounts: Vec<_> = state.accounts().take(2).map(|it| StateKey::Account(it.0)).collect();
    let keys = [accounts[0], StateKey::Account(PeerId(tip.hash().0))];
    for key in keys {
        let query = Query::Entry(key);
        let answer = |found| Response { query, header_chain: Some(header_chain.clone()), found };
        let judge = |answer: &Response, least| {
            let mut follower = follower.clone();
            (follower.verify(&query, least, answer.clone()), follower)
        };
        let real = answer(found(state, &key));
        if let (Ok(Verified::Proven(_)), _) = judge(&real, tip.height.next()) {
            return Err(Check::Client.broken("a light node accepts an outdated answer".to_owned()));
        }
        let others = keys.iter().chain(&accounts).chain([&StateKey::Meta]);
        let spliced = others.flat_map(|it| [found(state, it), Found::Absent(bucket(state, it))]);
        // A follower also keeps the headers of an answer that it rejects.
        let accepts = |answer: &Response| {
            let (verified, follower) = judge(answer, tip.height);
            matches!(verified, Ok(Verified::Proven(_))) || !knows_only(&follower, headers)
        };
        let entry = state.prove(&key).map(|(entry, _)| Box::new(entry.clone()));
        let truth = Verified::Proven(Proven::Entry(Box::new(*tip), entry));
        let is_valid = |answer: &Response| {
            let (verified, follower) = judge(answer, tip.height);
            let votes = answer
                .header_chain
                .iter()
                .flat_map(|header_chain| header_chain.finalization.votes());
            let quorum = crate::oracle::quorum(follower.validators().len());
            verified.as_ref() == Ok(&truth)
                && knows_only(&follower, headers)
                && super::is_quorum_of(votes, finalization.votes(), quorum)
        };
        test("answer to a light node", &real, spliced.map(answer).collect(), accepts, is_valid)?;
    }
    Ok(())
}

/// Tests a part of a snapshot of `state`.
pub(super) fn snapshot_part(state: &State) -> Verdict {
    let Some((peer, _)) = state.accounts().next() else { return Ok(()) };
    let whole = PartId::all(2).filter_map(|id| state.part(id, 64 * 1024));
    let Some(real) = whole.max_by_key(Part::len) else { return Ok(()) };
    let accepts = |part: &Part| Assembly::new(state.root(), 2).add(part.clone()).is_ok();
    // The order of the entries does not matter.
    let is_valid = |part: &Part| {
        (part.id(), part.len()) == (real.id(), real.len()) && {
            let mut assembly = Assembly::new(state.root(), 2);
            let others = PartId::all(2).filter(|id| *id != part.id());
            let mut parts =
                others.filter_map(|id| state.part(id, usize::MAX)).chain([part.clone()]);
            parts.all(|part| assembly.add(part).is_ok())
                && assembly.finish().is_some_and(|it| it.root() == state.root())
        }
    };
    let unrequested = *bucket(state, &StateKey::Account(peer));
    test("part of a snapshot", &real, vec![unrequested], accepts, is_valid)
}

/// Returns a follower that has learned the validators of the state's epoch, and no header.
fn follower_of(genesis: &Genesis, state: &State) -> Result<Follower, (Check, String)> {
    let mut follower = Follower::new(genesis.clone());
    for key in (0..state.meta().epoch.0).map(|epoch| StateKey::End(Epoch(epoch))) {
        let (query, least) = (Query::Entry(key), follower.height());
        let answer = Response { query, header_chain: None, found: found(state, &key) };
        let verified = follower.verify(&query, least, answer);
        verified.map_err(|error| {
            Check::Certificate.broken(format!("a light node rejects {key:?}: {error:?}"))
        })?;
    }
    Ok(follower)
}

/// Returns the honest proof of the entry at `key`, or of its absence.
fn found(state: &State, key: &StateKey) -> Found {
    match state.prove(key) {
        Some((entry, proof)) => Found::Entry(Box::new(entry.clone()), proof),
        None => Found::Absent(bucket(state, key)),
    }
}

fn bucket(state: &State, key: &StateKey) -> Box<Part> {
    Box::new(state.part(PartId::holding(key), usize::MAX).expect("every bucket is a part"))
}

/// Whether all headers that a follower has accepted are among `real`.
fn knows_only(follower: &Follower, real: &[Header]) -> bool {
    let heights = (0..=follower.height().0).rev().map(bitcraps_protocol::block::Height);
    heights.map_while(|height| follower.header(height)).all(|header| real.contains(header))
}
