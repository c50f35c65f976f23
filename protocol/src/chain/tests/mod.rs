//! Tests of the chain without consensus.

use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;

use super::model::*;
use super::*;
use crate::beacon::{CoinId, CoinProof, SealingSecret};
use crate::block::{Header, Height, Parent, ValidatorIndex};
use crate::collections::{SortedMap, SortedSet};
use crate::craps::{self, Chips, Round};
use crate::identity::{Address, Epoch, Keypair, ProofOfWork};
use crate::ledger::Account;
use crate::testing::{
    CHIPS, GenesisBuilder, TABLE, TestChain, Tip, WORK_BITS, address, keypairs, quick_rules,
};
use crate::wire::{Hash, List, Text};

mod allowance;
mod blocks;
#[cfg(feature = "simulation")]
mod bounds;
mod dice_key;
mod epochs;
mod fairness;
mod figures;
mod games;
mod genesis;
mod mempool;
mod model;
mod rounds;
mod table_index;
mod wire;

pub(super) use table_index::count_timer;

fn empty_body() -> Body {
    Body {
        coins: List::new(vec![]).unwrap(),
        key_generation: List::new(vec![]).unwrap(),
        transactions: List::new(vec![]).unwrap(),
        rolls: List::new(vec![]).unwrap(),
    }
}

/// A state with so many accounts, among others.
pub(super) fn wide_state(accounts: u32) -> State {
    let peer = |number| PeerId(Hash::of("bitcraps test account", &number).0);
    with_accounts(&TestChain::new(4, 3).genesis.state(), accounts, peer)
}

/// The bucket of every [`crowded_peer`]. Finding real collisions takes 4,096 hashes per key.
pub(super) const CROWDED_BUCKET: u16 = 7;
const CROWDED_PREFIX: &[u8; 28] = b"account in a crowded bucket ";

pub(super) fn is_crowded(key: &StateKey) -> bool {
    matches!(key, StateKey::Account(peer) if peer.0.starts_with(CROWDED_PREFIX))
}

pub(crate) fn crowded_peer(number: u32) -> PeerId {
    PeerId([&CROWDED_PREFIX[..], &number.to_be_bytes()].concat().try_into().unwrap())
}

/// Adds accounts to one bucket of `state`: the crowded peers with odd numbers.
pub(crate) fn crowd(state: &State, accounts: u32) -> State {
    with_accounts(state, accounts, |number| crowded_peer(2 * number + 1))
}

fn with_accounts(genesis: &State, accounts: u32, peer: impl Fn(u32) -> PeerId) -> State {
    let mut entries = SortedMap::new();
    for key in (0..tree::BUCKETS).flat_map(|bucket| genesis.tree().keys(bucket)) {
        entries.insert(*key, genesis.entry(key).unwrap().clone());
    }
    let Some(StateEntry::Meta(meta)) = entries.get_mut(&StateKey::Meta) else {
        panic!("there are totals")
    };
    meta.supply = Chips(meta.supply.0 + u64::from(accounts));
    for number in 0..accounts {
        let account = StateEntry::Account(Account::holding(Chips(1)));
        entries.insert(StateKey::Account(peer(number)), account);
    }
    State::from_entries(entries).unwrap()
}

#[test]
fn roster_key_tracks_accounts_and_names_only() {
    let mut state = wide_state(3);
    let mut changes_key = |entries: &[(StateKey, Option<StateEntry>)]| {
        let (before, entries) = (state.roster_key(), entries.iter().cloned().collect());
        state.apply_unhashed(overlay::Delta { entries, ..Default::default() });
        state.roster_key() != before
    };
    let peer = |number: u32| PeerId(Hash::of("bitcraps test account", &number).0);
    let account = |number, chips: Option<u64>| {
        let entry = chips.map(|chips| StateEntry::Account(Account::holding(Chips(chips))));
        (StateKey::Account(peer(number)), entry)
    };
    let name = |name: Option<&str>| {
        let name = name.map(|it| Name { name: Text::new(it).unwrap(), since: BlockTime(0) });
        (StateKey::Name(peer(0)), name.map(StateEntry::Name))
    };
    assert!(!changes_key(&[account(0, Some(2)), account(1, Some(0))]));
    assert!(changes_key(&[account(1, None)]));
    assert!(changes_key(&[account(3, Some(0))]));
    for text in [Some("Ann"), Some("Bo"), None] {
        assert!(changes_key(&[name(text)]));
    }
}
