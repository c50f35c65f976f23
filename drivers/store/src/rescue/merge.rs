//! Merges the files that accompany backups with those of a data directory. Neither side may undo the
//! other: an old backup must not readmit an excluded member, nor an old directory drop a spare key.
//! It does no I/O.

use std::collections::BTreeSet;

use bitcraps_protocol::block::Height;
use bitcraps_protocol::keyring::StoredKeys;

use super::facts::{BOT_KEYS, Facts, GENESIS};
use super::stale::{self, Rank, Stale};
use crate::backup::attachment::{Attachment, BACKUP_TARGET, GROUP_LINK, NETWORK_KEYS, union};
use crate::data_dir::layout::{self, NIGHTS, PRIVACY_UNKNOWN, RECOVERED_NIGHTS, Rule, STALE_FILES};
use crate::idempotency_log;

/// The files to restore.
pub(super) struct Merged {
    /// The new contents by name, the network's keys first.
    pub(super) files: Vec<(String, Vec<u8>)>,
    /// The new record, if a copy is still missing.
    pub(super) stale: Option<Stale>,
    pub(super) is_privacy_unknown: bool,
    pub(super) are_files_stale: bool,
}

/// The relation between the directory's files and the blocks that it will have.
pub(super) struct Dating<'a> {
    /// The copy that matches the restored blocks.
    restored: Option<&'a Attachment>,
    /// Whether that copy was made with them, so that a file that it lacks was removed on purpose.
    is_whole: bool,
    age: Age,
    /// Whether anything shows the age of the directory's own files.
    is_dated: bool,
    /// The rank of the restored backup, or else the height of the journal.
    blocks: Rank,
    /// The rank of the newest files for these blocks, apart from overdue ones.
    files: Rank,
    /// The record of an earlier restore that lacked files.
    pub(super) stale: Option<Stale>,
    /// Whether that record comes with `restored`, and not from the data directory.
    is_inherited: bool,
}

/// The age of the data directory's own files, compared with the backups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Age {
    /// They are older than the restored blocks, or belong to another branch.
    Outdated,
    /// Nothing shows which are newer.
    Unknown,
    /// No backup is newer.
    Current,
}

/// Merges the directory's files with their copies, and with the secrets in a `link`.
pub(super) fn merge(facts: &Facts, link: Option<&Attachment>) -> Merged {
    let dating = Dating::of(facts);
    // The copies of all branches, best first.
    let mut all: Vec<_> = facts.copies.iter().chain(&facts.overdue).map(|(_, copy)| copy).collect();
    let is_in_doubt = facts.has(PRIVACY_UNKNOWN) || all.first().is_some_and(|top| !is_certain(top));
    // The best copy from before a restore that lacked it.
    let late = all.iter().copied().find(|copy| is_in_doubt && is_certain(copy));
    // A start in doubt prints links without a key, which prove nothing.
    let has_run_in_doubt = facts.has(PRIVACY_UNKNOWN) && facts.has(GROUP_LINK)
        || all.iter().any(|copy| !is_certain(copy));
    let mut link = link.cloned();
    if has_run_in_doubt && let Some(link) = &mut link {
        link.0.insert(PRIVACY_UNKNOWN.into(), Vec::new());
    }
    let bot = facts.files.get(BOT_KEYS).filter(|keys| !keys.is_empty());
    let bot = bot.map(|keys| Attachment([(NETWORK_KEYS.into(), keys.to_vec())].into()));
    all.extend(link.iter().chain(&bot));

    // A directory that has kept its other secrets would have kept the network's keys too.
    let has_survived = facts.has(GROUP_LINK) || facts.has(GENESIS) && !facts.is_game;
    let is_privacy_known = facts.has(NETWORK_KEYS)
        || has_survived && !facts.has(PRIVACY_UNKNOWN)
        || all.iter().any(|copy| is_certain(copy));

    let old = &facts.files;
    let mut new = old.clone();
    for (name, rule) in layout::attached() {
        if name == STALE_FILES || name == PRIVACY_UNKNOWN && is_privacy_known {
            continue;
        }
        let own = old.get(&name);
        let late = |name: &str| late?.get(name);
        let forced = match name.as_str() {
            RECOVERED_NIGHTS if has_run_in_doubt => late(NIGHTS),
            // The restore that left the doubt had to guess the target. An empty record is `off`.
            BACKUP_TARGET if facts.has(PRIVACY_UNKNOWN) && own != Some(&[]) => late(&name),
            _ => None,
        };
        let usual = || dating.choose(&name, rule, own, &all, late(&name));
        let merged = forced.map(<[u8]>::to_vec).or_else(usual);
        new.0.extend(merged.map(|content| (name, content)));
    }
    let height = dating.blocks.0;
    let stale = dating.merge_overdue(facts, &mut new);
    let files = layout::attached().filter_map(|(name, _)| new.0.remove_entry(&name));
    Merged {
        files: files.filter(|(name, content)| old.0.get(name) != Some(content)).collect(),
        is_privacy_unknown: !is_privacy_known,
        are_files_stale: stale.as_ref().is_some_and(|stale| stale.needs_warning(height)),
        stale,
    }
}

impl<'a> Dating<'a> {
    pub(super) fn of(facts: &'a Facts) -> Self {
        let own = facts.files_height;
        let is_behind = facts.copies.first().is_some_and(|((height, _), _)| *height > own);
        // A restore without attachments has left new blocks beside older files.
        let is_unknown = is_behind || own == Height(0) || facts.has(PRIVACY_UNKNOWN);
        let mut age = if is_unknown { Age::Unknown } else { Age::Current };
        let mut restored = None;
        // The directory's own files are newer than any backup of the same height.
        let (mut files, mut blocks) = ((own, u64::MAX), (own, 0));
        if let Some(basis) = &facts.basis {
            blocks = basis.rank;
            // Another target may have the attachments that the end of this chain lacks.
            let other = facts.copies.iter().find(|(rank, _)| rank.0 <= blocks.0);
            let nearest = other.into_iter().chain(&basis.files).max_by_key(|(rank, _)| rank.0);
            if let Some((rank, copy)) = nearest {
                let is_outdated = match own {
                    Height(0) => facts.files_origin.is_some_and(|origin| *rank > origin),
                    _ => rank.0 > own || basis.is_fork,
                };
                if is_outdated {
                    age = Age::Outdated;
                }
                files = files.max(*rank);
                restored = Some(copy);
            }
            if basis.is_fork {
                files = basis.files.as_ref().map(|(rank, _)| *rank).unwrap_or_default();
            }
        }
        let is_dated = own > Height(0) || age == Age::Outdated;
        let mut recorded = Stale::of(&facts.files);
        // A restore that was killed before it wrote its blocks may be repeated with other ones.
        if let Some(stale) = &mut recorded
            && !is_dated
            && !stale.has_started
            && facts.basis.is_some()
        {
            stale.blocks = blocks;
        }
        let is_inherited = age == Age::Outdated || !is_dated && recorded.is_none();
        let stale = if is_inherited { restored.and_then(Stale::of) } else { recorded };
        let is_whole = facts.basis.as_ref().is_some_and(|basis| {
            basis.files.as_ref().is_some_and(|(rank, copy)| {
                *rank == basis.rank && is_certain(copy) && Stale::of(copy).is_none()
            })
        });
        Self { restored, is_whole, age, is_dated, blocks, files, stale, is_inherited }
    }

    /// Returns the content for the file `name`, or `None` to leave it alone.
    fn choose(
        &self,
        name: &str,
        rule: Rule,
        own: Option<&[u8]>,
        copies: &[&Attachment],
        late: Option<&[u8]>,
    ) -> Option<Vec<u8>> {
        // The others may be of a branch that the game has left.
        let is_settled =
            self.is_whole && matches!(rule, Rule::UnionIfNewer | Rule::Newer | Rule::WithBlocks);
        let others = if is_settled { self.restored.as_slice() } else { copies };
        let mut all = others.iter().filter_map(|copy| copy.get(name));
        let best = self.restored.or(copies.first().copied()).and_then(|copy| copy.get(name));
        let chosen = match (rule, self.age) {
            (Rule::HighestKey, _) => {
                // Of equal versions, the last one wins.
                let usable = all.rev().chain(own).filter(|keys| version(keys).is_some());
                usable.max_by_key(|keys| version(keys))
            }
            (Rule::Union, _) => return union(own.into_iter().chain(best).chain(all)),
            (Rule::UnionIfNewer, Age::Outdated | Age::Unknown) => {
                return union(own.into_iter().chain(best).chain(all.next()).chain(late));
            }
            (Rule::Joined, Age::Current) if own.is_some() => own,
            (Rule::Joined, _) => {
                return idempotency_log::join(own.into_iter().chain(best).chain(all));
            }
            (Rule::UnionIfNewer, Age::Current) => own.or(all.next()),
            #[cfg(test)]
            (Rule::Newer | Rule::WithBlocks, _)
                if super::tests::flaw::Flaw::OldNightsStay.is_on() =>
            {
                own.or(best)
            }
            (Rule::WithBlocks, Age::Unknown) if self.restored.is_some() => {
                best.or(own).or(all.next())
            }
            (Rule::Newer | Rule::WithBlocks, Age::Outdated) => best.or(own).or(all.next()),
            (Rule::Newer | Rule::WithBlocks, Age::Unknown | Age::Current) | (Rule::Own, _) => {
                own.or(best).or(all.next())
            }
            (Rule::Optional, Age::Outdated) => best.or(own),
            (Rule::Optional, Age::Unknown) => own.or(best).or(late),
            (Rule::Optional, Age::Current) => own,
        };
        chosen.map(<[u8]>::to_vec)
    }

    /// Adds the overdue copy to the `new` files. Returns their record if a copy is still missing.
    fn merge_overdue(mut self, facts: &Facts, new: &mut Attachment) -> Option<Stale> {
        let old = &facts.files;
        let is_incomplete = |stale: &Stale| stale.files < stale.blocks;
        if let Some(stale) = &mut self.stale {
            let overdue = facts.overdue.as_ref().map(|(_, copy)| copy);
            let unchanged = stale.unchanged(if self.is_inherited { new } else { old }, overdue);
            if let Some((rank, copy)) = &facts.overdue {
                stale.merge(new, &unchanged, copy);
                stale.files = *rank;
            }
            stale.record(new, &unchanged);
            // The game has not continued from these files, so they only fall further behind.
            if self.files < self.blocks && !stale.has_started && self.files.0 <= stale.blocks.0 {
                stale.blocks = stale.blocks.max(self.blocks);
                return self.stale.filter(is_incomplete);
            }
        }
        if self.files >= self.blocks {
            return self.stale.filter(is_incomplete);
        }
        // Settings of unknown age could be newer, and stricter, than those of any backup.
        let is_older = |(name, rule): &(String, Rule)| {
            let is_restored = |own| self.restored.is_some_and(|copy| copy.get(name) == Some(own));
            self.is_dated || *rule == Rule::WithBlocks || old.get(name).is_none_or(is_restored)
        };
        let older: BTreeSet<_> =
            stale::replaceable().filter(is_older).map(|(name, _)| name).collect();
        let mut stale = Stale::new(self.files, self.blocks);
        stale.record(new, &older);
        Some(stale)
    }
}

/// Returns the closed nights and the settings in `files`, in the order of a restore's writes.
pub(super) fn settings(files: &Attachment) -> Vec<(&String, &Vec<u8>)> {
    // The optional files can also be the choices of a computer that has never had the game.
    let names = stale::replaceable().filter(|(_, rule)| *rule != Rule::Optional);
    names.filter_map(|(name, _)| files.0.get_key_value(&name)).collect()
}

/// Returns whether `copy` shows if the network is private.
pub(super) fn is_certain(copy: &Attachment) -> bool {
    copy.0.contains_key(NETWORK_KEYS) || !copy.0.contains_key(PRIVACY_UNKNOWN)
}

/// Returns whether `files` have a usable network key.
pub(super) fn has_key(files: &Attachment) -> bool {
    files.get(NETWORK_KEYS).and_then(version).is_some()
}

/// Returns the version of the newest key in an encoded list.
fn version(keys: &[u8]) -> Option<u32> {
    Some(StoredKeys::decode(keys).ok()?.keys.first()?.version())
}
