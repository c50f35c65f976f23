//! The accounts and their names, indexed by key and by skeleton.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Bound::{Excluded, Unbounded};

use bitcraps_protocol::chain::State;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::PeerId;

use super::spelling::Spelling;

/// A set of accounts with their names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Index {
    /// The name of each account as it is stored, empty if there is none, and its spelling.
    accounts: SortedMap<PeerId, (String, Spelling)>,
    skeletons: SortedSet<(String, PeerId)>,
}

impl Index {
    /// Returns the index of `state`. The process caches the latest one, so that a state is
    /// scanned only after its accounts or names have changed, and a name is analysed once.
    #[cfg(feature = "std")]
    pub(super) fn of(state: &State) -> Arc<Self> {
        use std::sync::{Mutex, PoisonError};

        use bitcraps_protocol::wire::Hash;

        static CACHE: Mutex<Option<(Hash, Arc<Index>)>> = Mutex::new(None);
        let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
        let (key, mut index) = cache.take().unwrap_or_default();
        if key != state.roster_key() {
            let changes = index.changes(entries(state));
            if !changes.is_empty() {
                Arc::make_mut(&mut index).apply(changes);
            }
        }
        *cache = Some((state.roster_key(), index.clone()));
        index
    }

    #[cfg(not(feature = "std"))]
    pub(super) fn of(state: &State) -> Arc<Self> {
        let mut index = Self::default();
        index.apply(index.changes(entries(state)));
        Arc::new(index)
    }

    /// Returns the accounts that differ in `entries`, which are ordered by key. A removed account
    /// has `None`.
    pub(super) fn changes<'a>(
        &self,
        entries: impl Iterator<Item = (PeerId, &'a str)>,
    ) -> Vec<(PeerId, Option<&'a str>)> {
        let (mut known, mut changes) = (self.accounts.iter().peekable(), Vec::new());
        for (peer, name) in entries {
            while let Some((removed, _)) = known.next_if(|(key, _)| **key < peer) {
                changes.push((*removed, None));
            }
            if known.next_if(|(key, _)| **key == peer).is_none_or(|(_, (old, _))| old != name) {
                changes.push((peer, Some(name)));
            }
        }
        changes.extend(known.map(|(removed, _)| (*removed, None)));
        changes
    }

    pub(super) fn apply<'a>(
        &mut self,
        changes: impl IntoIterator<Item = (PeerId, Option<&'a str>)>,
    ) {
        for (peer, name) in changes {
            for skeleton in self.accounts.remove(&peer).into_iter().flat_map(|it| it.1.skeletons) {
                self.skeletons.remove(&(skeleton, peer));
            }
            let Some(name) = name else { continue };
            let spelling = Spelling::of(name);
            self.skeletons.extend(spelling.skeletons.iter().map(|it| (it.clone(), peer)));
            self.accounts.insert(peer, (name.into(), spelling));
        }
    }

    pub(super) fn contains(&self, peer: &PeerId) -> bool {
        self.accounts.contains_key(peer)
    }

    /// Returns the account's name, if it has a visible one.
    pub(super) fn spelling(&self, peer: &PeerId) -> Option<&Spelling> {
        self.accounts.get(peer).map(|(_, spelling)| spelling).filter(|it| !it.text.is_empty())
    }

    /// Returns the keys from `first` on, in order.
    pub(super) fn keys_from(&self, first: PeerId) -> impl Iterator<Item = PeerId> {
        self.accounts.range(first..).map(|(peer, _)| *peer)
    }

    /// Returns the keys with this skeleton from `first` on, in order.
    pub(super) fn namesakes_from<'a>(
        &'a self,
        skeleton: &'a str,
        first: PeerId,
    ) -> impl Iterator<Item = PeerId> + 'a {
        let following = self.skeletons.range((String::from(skeleton), first)..);
        following.take_while(move |(it, _)| it == skeleton).map(|(_, peer)| *peer)
    }

    /// Returns the keys before and after `peer`, which share the longest prefixes with it.
    pub(super) fn adjacent_keys(&self, peer: &PeerId) -> impl Iterator<Item = PeerId> {
        let before = self.accounts.range(..*peer).next_back();
        let after = self.accounts.range((Excluded(*peer), Unbounded)).next();
        before.into_iter().chain(after).map(|(peer, _)| *peer)
    }

    /// As [`adjacent_keys`](Self::adjacent_keys), among the accounts with this skeleton.
    pub(super) fn adjacent_namesakes(&self, skeleton: &str, peer: &PeerId) -> Vec<PeerId> {
        let own = (String::from(skeleton), *peer);
        let before = self.skeletons.range(..&own).next_back();
        let after = self.skeletons.range((Excluded(&own), Unbounded)).next();
        let adjacent = before.into_iter().chain(after);
        adjacent.filter(|(it, _)| it == skeleton).map(|(_, peer)| *peer).collect()
    }

    /// Returns the accounts whose skeletons are next to this one in alphabetical order, or all
    /// named accounts if there are at most `each_side`.
    #[cfg(feature = "std")]
    pub(super) fn around(
        &self,
        skeleton: &str,
        each_side: usize,
    ) -> impl Iterator<Item = &(String, PeerId)> {
        let middle = (String::from(skeleton), PeerId([0; 32]));
        let before = self.skeletons.range(..middle.clone()).rev().take(each_side);
        before.chain(self.skeletons.range(middle..).take(each_side))
    }
}

/// Returns all accounts with their names, ordered by key.
fn entries(state: &State) -> impl Iterator<Item = (PeerId, &str)> {
    let mut names = state.names().peekable();
    state.accounts().map(move |(peer, _)| {
        while names.next_if(|(key, _)| *key < peer).is_some() {}
        (peer, names.next_if(|(key, _)| *key == peer).map_or("", |(_, it)| &*it.name))
    })
}
