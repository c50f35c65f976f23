//! The durable and the current content of a tree, and the choices that a power cut has between them.

use std::path::PathBuf;

use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::rng::Rng;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::state::{Fate, Item, State, Version, resized};

/// A file or directory. Unlike an inode number, it is never reused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Id(u64);

const ROOT: Id = Id(0);

/// The file system's identity of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Inode {
    pub(super) device: u64,
    pub(super) number: u64,
    pub(super) created_ns: u128,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Kind {
    File,
    Directory,
    Link(String),
}

/// A directory and a name in it.
pub(super) type Name = (Id, String);
pub(super) type Names = SortedMap<Name, Id>;

/// An atomic change of names: a creation, a removal, or both for a rename.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Naming {
    pub(super) id: Id,
    pub(super) from: Option<Name>,
    pub(super) to: Option<Name>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Event {
    /// Everything so far is durable.
    Began,
    /// The next id is taken.
    Created {
        inode: Inode,
        kind: Kind,
    },
    /// A file has this length, and these changed pages at their offsets.
    Written {
        id: Id,
        length: usize,
        pages: Vec<(usize, Bytes)>,
    },
    Named(Naming),
    /// `site` is the source location of the sync.
    Synced {
        id: Id,
        site: String,
    },
    Acknowledged,
}

#[derive(Debug)]
struct Node {
    inode: Inode,
    kind: Kind,
    synced: Version,
    current: Version,
}

#[derive(Debug, Default)]
pub(super) struct Disk {
    nodes: SortedMap<Id, Node>,
    synced: Names,
    pub(super) current: Names,
    /// The changes that lead from the synced names to the current ones.
    pending: Vec<Naming>,
    /// The ids that have changed since the last call of `states`.
    recent: SortedSet<Id>,
    pub(super) next: Id,
    versions: u64,
}

/// The choices of one power cut.
#[derive(Clone)]
struct Outcome {
    fates: SortedMap<Id, Fate>,
    /// Whether each pending change of names is present.
    present: Vec<bool>,
}

impl Disk {
    pub(super) fn apply(&mut self, event: Event) {
        match event {
            Event::Began => {
                self.nodes.values_mut().for_each(|node| node.synced = node.current.clone());
                self.synced = self.current.clone();
                self.pending.clear();
            }
            Event::Created { inode, kind } => {
                let (synced, current) = Default::default();
                self.nodes.insert(self.next, Node { inode, kind, synced, current });
                self.next.0 += 1;
            }
            Event::Written { id, length, pages } => {
                let node = self.nodes.get_mut(&id).expect("only current files are recorded");
                let mut bytes = resized(&node.current.bytes, length);
                for (offset, page) in pages {
                    bytes[offset..][..page.len()].copy_from_slice(&page);
                }
                self.versions += 1;
                node.current = Version { number: self.versions, bytes: bytes.into() };
                self.recent.insert(id);
            }
            Event::Named(naming) => {
                naming.apply(&mut self.current);
                self.recent.insert(naming.id);
                self.pending.push(naming);
            }
            Event::Synced { id, .. } => self.sync(id),
            Event::Acknowledged => {}
        }
    }

    fn sync(&mut self, id: Id) {
        let node = self.nodes.get_mut(&id).expect("only current files are recorded");
        if node.kind == Kind::File {
            node.synced = node.current.clone();
            return;
        }
        // A rename between directories takes the earlier changes of both its names along.
        let mut needed = SortedSet::new();
        let mut durable = Vec::new();
        for index in (0..self.pending.len()).rev() {
            if self.pending[index].names().any(|name| name.0 == id || needed.contains(name)) {
                needed.extend(self.pending[index].names().cloned());
                durable.push(self.pending.remove(index));
            }
        }
        durable.iter().rev().for_each(|naming| naming.apply(&mut self.synced));
        self.forget_unreachable();
    }

    /// Drops the files that no power cut can bring back.
    fn forget_unreachable(&mut self) {
        let mut reachable = SortedSet::from([ROOT]);
        let mut waiting = vec![ROOT];
        while let Some(directory) = waiting.pop() {
            let is_inside = |it: &&Naming| it.to.as_ref().is_some_and(|to| to.0 == directory);
            let new = self.pending.iter().filter(is_inside).map(|naming| naming.id);
            let old = children(&self.synced, directory).map(|(_, id)| id);
            waiting.extend(old.chain(new).filter(|id| reachable.insert(*id)));
        }
        self.nodes.retain(|id, _| reachable.contains(id));
        self.synced.retain(|name, _| reachable.contains(&name.0));
        self.pending.retain(|naming| naming.names().any(|name| reachable.contains(&name.0)));
    }

    /// Returns the ids of the files that have a name now.
    pub(super) fn ids(&self) -> SortedMap<Inode, Id> {
        let ids = self.current.values().copied().chain([ROOT]);
        ids.filter_map(|id| Some((self.nodes.get(&id)?.inode, id))).collect()
    }

    pub(super) fn content(&self, id: Id) -> &[u8] {
        &self.nodes[&id].current.bytes
    }

    pub(super) fn unsynced_paths(&self) -> SortedSet<PathBuf> {
        let lost = self.state(&self.uniform(Fate::Missing, false));
        lost.differences(&self.state(&self.uniform(Fate::Complete, true)))
    }

    /// Returns the states of a power cut now; see [`Trace::crashes`](super::Trace::crashes).
    pub(super) fn states(&mut self, limit: usize, rng: &mut Rng) -> Vec<State> {
        let recent = std::mem::take(&mut self.recent);
        let mut outcomes = self.combinations(limit).unwrap_or_else(|| self.deviations(&recent));
        let mut torn = self.uniform(Fate::Complete, true);
        torn.fates.values_mut().for_each(|fate| *fate = Fate::Torn(rng.bytes32()));
        if torn.fates.keys().any(|id| recent.contains(id)) {
            outcomes.push(torn);
        }
        outcomes.iter().map(|outcome| self.state(outcome)).collect()
    }

    fn combinations(&self, limit: usize) -> Option<Vec<Outcome>> {
        let lost = self.uniform(Fate::Missing, false);
        let mut factors = lost.fates.keys().map(|_| 3).chain(lost.present.iter().map(|_| 2));
        let count = factors.try_fold(1, usize::checked_mul).filter(|count| *count <= limit)?;
        let outcome = |mut number: usize| {
            let mut digit = |base| {
                let digit = number % base;
                number /= base;
                digit
            };
            let mut outcome = lost.clone();
            outcome.fates.values_mut().for_each(|fate| *fate = Fate::WHOLE[digit(3)]);
            outcome.present.fill_with(|| digit(2) == 1);
            outcome
        };
        Some((0..count).map(outcome).collect())
    }

    fn deviations(&self, recent: &SortedSet<Id>) -> Vec<Outcome> {
        let mut outcomes = Fate::WHOLE.map(|fate| self.uniform(fate, true)).to_vec();
        outcomes.push(self.uniform(Fate::Missing, false));
        for (base, other) in [(Fate::Missing, Fate::Complete), (Fate::Complete, Fate::Missing)] {
            let base = self.uniform(base, base == Fate::Complete);
            for id in base.fates.keys().filter(|id| recent.contains(id)) {
                let mut outcome = base.clone();
                outcome.fates.insert(*id, other);
                outcomes.push(outcome);
            }
            for index in (0..self.pending.len()).filter(|it| recent.contains(&self.pending[*it].id))
            {
                let mut outcome = base.clone();
                outcome.present[index] ^= true;
                outcomes.push(outcome);
            }
        }
        outcomes
    }

    pub(super) fn draw(&self, rng: &mut Rng) -> State {
        let mut outcome = self.uniform(Fate::Missing, false);
        for fate in outcome.fates.values_mut() {
            let whole = Fate::WHOLE.get(rng.below(4) as usize).copied();
            *fate = whole.unwrap_or_else(|| Fate::Torn(rng.bytes32()));
        }
        outcome.present.fill_with(|| rng.below(2) == 1);
        self.state(&outcome)
    }

    /// Returns a state for each number of pending changes of names, with every unsynced file torn.
    pub(super) fn by_names(&self) -> Vec<State> {
        let state = |count| {
            let mut outcome = self.uniform(Fate::Torn([0; 32]), false);
            outcome.present[..count].fill(true);
            self.state(&outcome)
        };
        (0..=self.pending.len()).map(state).collect()
    }

    fn uniform(&self, fate: Fate, is_present: bool) -> Outcome {
        let unsynced = self.nodes.iter().filter(|(_, node)| node.synced != node.current);
        Outcome {
            fates: unsynced.map(|(id, _)| (*id, fate)).collect(),
            present: vec![is_present; self.pending.len()],
        }
    }

    fn state(&self, outcome: &Outcome) -> State {
        let mut names = self.synced.clone();
        // The changes of one name keep their order.
        let mut behind = SortedSet::new();
        for (naming, is_present) in self.pending.iter().zip(&outcome.present) {
            if *is_present && !naming.names().any(|name| behind.contains(name)) {
                naming.apply(&mut names);
            } else {
                behind.extend(naming.names());
            }
        }
        let mut state = State::default();
        let mut waiting = vec![(String::new(), ROOT)];
        while let Some((prefix, directory)) = waiting.pop() {
            for (name, id) in children(&names, directory) {
                let (path, node) = (format!("{prefix}{name}"), &self.nodes[&id]);
                let fate = outcome.fates.get(&id).copied().unwrap_or(Fate::Complete);
                let item = match &node.kind {
                    Kind::File => Item::file(&node.synced, &node.current, fate),
                    Kind::Link(target) => Item::Link(target.clone()),
                    Kind::Directory => {
                        waiting.push((format!("{path}/"), id));
                        Item::Directory
                    }
                };
                state.0.insert(path, item);
            }
        }
        state
    }
}

impl Naming {
    fn names(&self) -> impl Iterator<Item = &Name> {
        self.from.iter().chain(&self.to)
    }

    fn apply(&self, names: &mut Names) {
        if let Some(from) = &self.from {
            names.remove(from);
        }
        names.extend(self.to.clone().map(|to| (to, self.id)));
    }
}

fn children(names: &Names, directory: Id) -> impl Iterator<Item = (&str, Id)> {
    let range = (directory, String::new())..(Id(directory.0 + 1), String::new());
    names.range(range).map(|((_, name), id)| (name.as_str(), *id))
}
