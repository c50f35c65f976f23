//! Pairs: two backups with the same blocks, either of which serves a restore.
//!
//! A *cumulative* backup needs none of the frequent incremental ones. It is a full backup, or a pair
//! that extends pairs, back to a full pair. So one damaged file never affects a later cumulative
//! backup, although that does not copy the old blocks.
//!
//! ```text
//! full pair ══ month ══ month ══ day ══ day ── hour ── hour
//!                                 └── hour ── hour
//! ```
//!
//! Pairs have no format of their own: they are recognized by their names and headers.

use std::collections::{BTreeMap, BTreeSet};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::{NetworkId, PeerId};

use super::name::{Tag, Tags};
use super::{Backup, BackupError, chain};

/// The seconds after which one pair replaces the short ones, so that the files stay few.
const MERGE_SECONDS: u64 = 30 * 24 * 60 * 60;
/// The number of periods that a pruned journal must hold for pairs to be smaller than full backups.
const MIN_PERIODS: u64 = 4;

/// The backups that have a copy, oldest first.
pub(super) struct Pairs(Vec<Backup>);

/// The facts that the copies of a backup share.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Content {
    network: NetworkId,
    peer: PeerId,
    created: u64,
    after: (Height, Tag),
    newest: (Height, Tag),
}

impl Pairs {
    pub(super) fn of(backups: &[Backup]) -> Self {
        // A truncated file is no usable copy.
        let key = |backup: &Backup| Some((backup.content()?, backup.bytes));
        let mut counts = BTreeMap::new();
        for key in backups.iter().filter_map(key) {
            *counts.entry(key).or_insert(0) += 1;
        }
        let has_copy = |backup: &&Backup| key(backup).is_some_and(|key| counts[&key] > 1);
        Self(backups.iter().filter(has_copy).cloned().collect())
    }

    pub(super) fn contains(&self, backup: &Backup) -> bool {
        self.0.contains(backup)
    }

    /// Returns one copy of each pair, from a full one up to `last`.
    pub(super) fn chain(&self, last: &Backup) -> Result<Vec<Backup>, BackupError> {
        chain(&self.0, last)
    }

    /// Returns the chains of all pairs that add a block, the most recent first.
    pub(super) fn chains(&self) -> impl Iterator<Item = Vec<Backup>> {
        let pairs = self.0.iter().rev().filter(|last| last.adds_blocks());
        pairs.filter_map(|last| self.chain(last).ok())
    }

    pub(super) fn is_cumulative(&self, backup: &Backup) -> bool {
        backup.after == Height(0) || self.contains(backup) && self.chain(backup).is_ok()
    }
}

impl Backup {
    /// Returns whether `other` is this backup or its copy.
    pub(super) fn is_same_as(&self, other: &Self) -> bool {
        self == other || self.content().is_some_and(|own| Some(own) == other.content())
    }

    fn content(&self) -> Option<Content> {
        let tags = Tags::of(&self.name)?;
        Some(Content {
            network: self.origin.network,
            peer: self.origin.peer,
            created: self.created,
            after: (self.after, tags.base),
            newest: (self.newest, tags.tip),
        })
    }
}

/// Selects from `backups` the `wanted` ones and their copies.
pub(super) fn with_copies(backups: &[Backup], wanted: &[Backup]) -> Vec<Backup> {
    let names: BTreeSet<_> = wanted.iter().map(|backup| &backup.name).collect();
    let contents: BTreeSet<_> = wanted.iter().filter_map(Backup::content).collect();
    let is_wanted = |backup: &&Backup| {
        names.contains(&backup.name)
            || backup.content().is_some_and(|content| contents.contains(&content))
    };
    backups.iter().filter(is_wanted).cloned().collect()
}

/// Returns whether the next cumulative backup should be a pair, and not one full backup. The journal
/// begins at `oldest`, the last cumulative backup ends at `cumulative`, and the latest at `latest`.
pub(super) fn is_worthwhile(oldest: Height, cumulative: Height, latest: Height) -> bool {
    let held = latest.0.saturating_sub(oldest.0);
    let period = latest.0.saturating_sub(cumulative.0);
    oldest <= Height(1) || held / MIN_PERIODS >= period
}

/// Returns the part of a chain of `pairs` that a new pair extends at the time `now`.
pub(super) fn base(pairs: &[Backup], now: u64) -> &[Backup] {
    let is_long = |from: &Backup, to: u64| to.saturating_sub(from.created) >= MERGE_SECONDS;
    let long = pairs.windows(2).rposition(|link| is_long(&link[0], link[1].created));
    let merged = long.map_or(0, |index| index + 1);
    if pairs.get(merged).is_some_and(|last| is_long(last, now)) { &pairs[..=merged] } else { pairs }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::wire::Hash;

    use super::*;
    use crate::journal::Origin;

    const DAY: u64 = 24 * 60 * 60;

    #[test]
    fn new_pair_extends_the_last_one_or_merges_a_month() {
        let origin = Origin { network: Hash([1; 32]), peer: PeerId([2; 32]) };
        let pair = |day: &u64| Backup {
            name: day.to_string(),
            origin,
            created: day * DAY,
            after: Height(0),
            newest: Height(1),
            bytes: 1,
        };
        // The days of the pairs, today, and the day of the base.
        let cases: [(&[u64], u64, Option<u64>); 8] = [
            (&[], 5, None),
            (&[1], 2, Some(1)),
            (&[1, 2, 3], 30, Some(3)),
            (&[1, 2, 3], 31, Some(1)),
            (&[1, 31], 32, Some(31)),
            (&[1, 31, 32], 33, Some(32)),
            (&[1, 31, 61, 62], 400, Some(61)),
            (&[50, 51], 7, Some(51)),
        ];
        for (days, today, expected) in cases {
            let pairs: Vec<_> = days.iter().map(pair).collect();
            let day = base(&pairs, today * DAY).last().map(|base| base.created / DAY);
            assert_eq!(day, expected, "{days:?} on day {today}");
        }
    }

    #[test]
    fn journal_that_holds_few_periods_gets_full_backups() {
        let cases = [
            (1, 0, 9000, true),
            (5000, 8000, 9000, true),
            (5001, 8000, 9000, false),
            (5000, 100, 9000, false),
            (5000, 9000, 9000, true),
        ];
        for (oldest, cumulative, latest, expected) in cases {
            let result = is_worthwhile(Height(oldest), Height(cumulative), Height(latest));
            assert_eq!(result, expected, "{oldest} {cumulative} {latest}");
        }
    }
}
