//! Merges the files that accompany backups with those of a data directory. Neither side may undo the
//! other: an old backup must not readmit an excluded member, nor an old directory drop a spare key.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fs;

use bitcraps_api::ticket::RoutedTicket;
use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::{Keypair, PeerId};
use bitcraps_protocol::keyring::StoredKeys;
use data_encoding::HEXLOWER;

use super::moving::importing_height;
use super::stale::{self, Rank, Stale};
use super::{Plan, Restorer, Source, highest_block, is_game};
use crate::backup::attachment::{Attachment, BACKUP_TARGET, GROUP_LINK, NETWORK_KEYS, union};
use crate::backup::{Backup, BackupError, Catalog, Records, Target};
use crate::data_dir::layout::{self, NIGHTS, PRIVACY_UNKNOWN, RECOVERED_NIGHTS, Rule, STALE_FILES};
use crate::journal::{self, Aside, Loss, Origin, Scanner, Tip, tips};
use crate::{history, idempotency_log};

/// The number of backups in a target whose attachments a start reads. Each costs a bucket a request.
const QUICK_SEARCH: usize = 4;

/// The chain of backups from which the journal is restored, with its target.
type Basis<'a> = (&'a dyn Target, &'a [Backup]);

/// The files to restore.
pub(super) struct Secrets {
    /// The new contents by name, the network's keys first.
    pub(super) files: Vec<(String, Vec<u8>)>,
    /// Whether the network may have been private, although no key was found.
    pub(super) is_privacy_unknown: bool,
    /// Whether the restored blocks are newer than every copy of the other files.
    pub(super) are_files_stale: bool,
    /// The new content of [`STALE_FILES`], or `None` to remove that file.
    pub(super) stale: Option<Vec<u8>>,
}

/// The copies of the files outside the data directory.
struct Copies {
    /// The copies of all branches, best first.
    all: Vec<Attachment>,
    /// The copy that matches the restored blocks.
    restored: Option<Attachment>,
    /// The best copy from before a restore that lacked it.
    late: Option<Attachment>,
    age: Age,
    /// Whether anything shows the age of the directory's own files.
    is_dated: bool,
    /// The rank of the restored backup, or else the height of the journal.
    blocks: Rank,
    /// The rank of the newest files for these blocks, apart from `overdue`.
    files: Rank,
    /// The record of an earlier restore that lacked files.
    stale: Option<Stale>,
    /// Whether that record comes with `restored`, and not from the data directory.
    is_inherited: bool,
    /// The best of the copies that the earlier restore lacked, with its rank.
    overdue: Option<(Rank, Attachment)>,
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

impl Plan<'_> {
    /// Returns the backups that the plan restores, if it uses any.
    pub(super) fn basis(&self) -> Option<Basis<'_>> {
        match &self.source {
            Source::Journal(_) => None,
            Source::Backups(merge) => Some((merge.target, &merge.chain)),
        }
    }
}

impl Secrets {
    /// Plans the files. Call it before the journal is replaced with `basis`.
    pub(super) fn find(
        restorer: &Restorer<'_>,
        origin: Origin,
        keypair: &Keypair,
        link: Option<&RoutedTicket>,
        basis: Option<Basis<'_>>,
    ) -> Result<Self, BackupError> {
        let home = restorer.data_dir.directory();
        let mut copies = Copies::find(restorer, origin, keypair, basis)?;
        let has = |name| home.join(name).exists();
        // A start in doubt prints links without a key, which prove nothing.
        let has_run_in_doubt =
            has(PRIVACY_UNKNOWN) && has(GROUP_LINK) || !copies.all.iter().all(is_certain);
        let link = link.map(|link| of_link(link, origin.peer)).map(|mut link| {
            link.0.extend(has_run_in_doubt.then(|| (PRIVACY_UNKNOWN.into(), Vec::new())));
            link
        });
        copies.all.extend(link);
        copies.all.extend(of_bot(restorer));

        // A directory that has kept its other secrets would have kept the network's keys too.
        let has_survived =
            has(GROUP_LINK) || restorer.data_dir.has_genesis() && !is_game(restorer.data_dir);
        let is_privacy_known = has(NETWORK_KEYS)
            || has_survived && !has(PRIVACY_UNKNOWN)
            || copies.all.iter().any(is_certain);

        let read = |(name, _)| fs::read(home.join(&name)).ok().map(|content| (name, content));
        let old = Attachment(layout::attached().filter_map(read).collect());
        let mut new = old.clone();
        for (name, rule) in layout::attached() {
            if name == STALE_FILES || name == PRIVACY_UNKNOWN && is_privacy_known {
                continue;
            }
            let own = old.get(&name);
            let late = match name.as_str() {
                RECOVERED_NIGHTS if has_run_in_doubt => copies.late(NIGHTS),
                // The restore that left the doubt had to guess the target. An empty record is `off`.
                BACKUP_TARGET if has(PRIVACY_UNKNOWN) && own != Some(&[]) => copies.late(&name),
                _ => None,
            };
            let merged = late.map(<[u8]>::to_vec).or_else(|| copies.merge(&name, rule, own));
            new.0.extend(merged.map(|content| (name, content)));
        }
        let stale = copies.merge_overdue(&old, &mut new);
        let files = layout::attached().filter_map(|(name, _)| new.0.remove_entry(&name));
        Ok(Self {
            files: files.filter(|(name, content)| old.0.get(name) != Some(content)).collect(),
            is_privacy_unknown: !is_privacy_known,
            are_files_stale: stale
                .as_ref()
                .is_some_and(|stale| stale.needs_warning(copies.blocks.0)),
            stale: stale.as_ref().map(Stale::encode),
        })
    }

    /// Returns whether the data directory has no usable network key, although a backup has one.
    pub(super) fn lacks_keys(
        restorer: &Restorer<'_>,
        catalogs: &[Catalog<'_>],
        keypair: &Keypair,
    ) -> bool {
        if restorer.data_dir.keys().is_ok_and(|stored| !stored.keys.is_empty()) {
            return false;
        }
        let found = catalogs.iter().filter_map(|it| attachments(it, keypair, QUICK_SEARCH).ok());
        let mut sources = found.flatten().map(|(_, attachment)| attachment).chain(of_bot(restorer));
        sources.any(|source| source.0.get(NETWORK_KEYS).is_some_and(|it| version(it).is_some()))
    }
}

impl Copies {
    fn find(
        restorer: &Restorer<'_>,
        origin: Origin,
        keypair: &Keypair,
        basis: Option<Basis<'_>>,
    ) -> Result<Self, BackupError> {
        let home = restorer.data_dir.directory();
        let mut own = Height(0);
        let mut found = Vec::new();
        let mut catalogs = Vec::new();
        for (index, target) in restorer.targets().into_iter().enumerate() {
            let catalog = Catalog::open_with_key(target, origin, Some(keypair), restorer.now)?;
            if index == 0 {
                own = own_height(restorer, origin, catalog.height())?;
            }
            found.extend(attachments(&catalog, keypair, usize::MAX)?);
            catalogs.push(catalog);
        }
        found.sort_by_key(|(rank, _)| Reverse(*rank));
        let is_behind = found.first().is_some_and(|((height, _), _)| *height > own);
        // A restore without attachments has left new blocks beside older files.
        let is_unknown = is_behind || own == Height(0) || home.join(PRIVACY_UNKNOWN).exists();
        let mut age = if is_unknown { Age::Unknown } else { Age::Current };
        let mut restored = None;
        // The directory's own files are newer than any backup of the same height.
        let (mut files, mut blocks) = ((own, u64::MAX), (own, 0));
        if let Some((target, chain @ [.., last])) = basis {
            let of_chain = first_intact(target, chain.iter().rev(), keypair)?;
            // Another target may have the attachments that the end of this chain lacks.
            let other = found.iter().find(|(rank, _)| rank.0 <= last.newest).cloned();
            let chain_files = of_chain.as_ref().map_or((Height(0), 0), |(rank, _)| *rank);
            let nearest = other.into_iter().chain(of_chain).max_by_key(|(rank, _)| rank.0);
            let tips = tips(Records::open(target, chain, keypair));
            let is_fork =
                own > Height(0) && Loss::of(&journal::directory(home), origin, tips)?.is_fork;
            let newest = nearest.as_ref().map_or(files, |(rank, _)| files.max(*rank));
            files = if is_fork { chain_files } else { newest };
            blocks = (last.newest, last.created);
            if let Some(((height, _), attachment)) = nearest {
                let is_outdated = if own > Height(0) {
                    height > own || is_fork
                } else {
                    // An interrupted import leaves files without the blocks that would date them.
                    importing_height(restorer.data_dir).is_some_and(|imported| height > imported)
                };
                if is_outdated {
                    age = Age::Outdated;
                }
                restored = Some(attachment);
            }
        }
        let is_dated = own > Height(0) || age == Age::Outdated;
        let mut recorded = Stale::read(restorer.data_dir);
        // A restore that was killed before it wrote its blocks may be repeated with other ones.
        if let Some(stale) = recorded.as_mut().filter(|it| !is_dated && !it.has_started)
            && basis.is_some()
        {
            stale.blocks = blocks;
        }
        let is_inherited = age == Age::Outdated || !is_dated && recorded.is_none();
        let stale = if is_inherited { restored.as_ref().and_then(Stale::of) } else { recorded };
        let overdue = match (&stale, basis) {
            (None, _) => None,
            (Some(stale), Some((target, chain))) => find_overdue(
                stale,
                &catalogs,
                tips(Records::open(target, chain, keypair)),
                keypair,
            )?,
            (Some(stale), None) => {
                let journal = Scanner::open(&journal::directory(home), origin)?;
                find_overdue(stale, &catalogs, tips(journal), keypair)?
            }
        };
        let mut all: Vec<_> = found.into_iter().map(|(_, files)| files).collect();
        all.extend(overdue.iter().map(|(_, files)| files.clone()));
        let is_in_doubt =
            home.join(PRIVACY_UNKNOWN).exists() || !all.first().is_none_or(is_certain);
        let late = all.iter().find(|copy| is_in_doubt && is_certain(copy)).cloned();
        Ok(Self { all, restored, late, age, is_dated, blocks, files, stale, is_inherited, overdue })
    }

    /// Adds the overdue copy to the `new` files, which replace the `old` ones. Returns their record
    /// if a copy is still missing.
    fn merge_overdue(&mut self, old: &Attachment, new: &mut Attachment) -> Option<Stale> {
        let mut earlier = self.stale.take();
        if let Some(stale) = &mut earlier {
            let overdue = self.overdue.as_ref().map(|(_, copy)| copy);
            let unchanged = stale.unchanged(if self.is_inherited { new } else { old }, overdue);
            if let Some((rank, copy)) = &self.overdue {
                stale.merge(new, &unchanged, copy);
                stale.files = *rank;
            }
            stale.record(new, &unchanged);
            // The game has not continued from these files, so they only fall further behind.
            if self.files < self.blocks && !stale.has_started && self.files.0 <= stale.blocks.0 {
                stale.blocks = stale.blocks.max(self.blocks);
                return earlier.filter(|it| it.files < it.blocks);
            }
        }
        if self.files >= self.blocks {
            return earlier.filter(|it| it.files < it.blocks);
        }
        // Settings of unknown age could be newer, and stricter, than those of any backup.
        let is_older = |(name, rule): &(String, Rule)| {
            let is_restored = |own| self.restored.iter().any(|copy| copy.get(name) == Some(own));
            self.is_dated || *rule == Rule::WithBlocks || old.get(name).is_none_or(is_restored)
        };
        let older: BTreeSet<_> = stale::replaceable().filter(is_older).map(|it| it.0).collect();
        let mut stale = Stale::new(self.files, self.blocks);
        stale.record(new, &older);
        Some(stale)
    }

    fn late(&self, name: &str) -> Option<&[u8]> {
        self.late.as_ref()?.get(name)
    }

    /// Returns the content for the file `name`, or `None` to leave it alone.
    fn merge(&self, name: &str, rule: Rule, own: Option<&[u8]>) -> Option<Vec<u8>> {
        let mut all = self.all.iter().filter_map(|copy| copy.get(name));
        let best = self.restored.as_ref().or(self.all.first());
        let best = best.and_then(|copy| copy.get(name));
        let chosen = match (rule, self.age) {
            (Rule::HighestKey, _) => {
                // Of equal versions, the last one wins.
                let usable = all.rev().chain(own).filter(|keys| version(keys).is_some());
                usable.max_by_key(|keys| version(keys))
            }
            (Rule::Union, _) => return union(own.into_iter().chain(best).chain(all)),
            (Rule::UnionIfNewer, Age::Outdated | Age::Unknown) => {
                return union(own.into_iter().chain(best).chain(all.next()).chain(self.late(name)));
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
            (Rule::Optional, Age::Unknown) => own.or(best).or(self.late(name)),
            (Rule::Optional, Age::Current) => own,
        };
        chosen.map(<[u8]>::to_vec)
    }
}

/// Returns whether `copy` shows if the network is private.
fn is_certain(copy: &Attachment) -> bool {
    copy.0.contains_key(NETWORK_KEYS) || !copy.0.contains_key(PRIVACY_UNKNOWN)
}

/// Returns the height that the data directory's files have seen, or 0 if that is unknown. Its own
/// backups reach the height `local`.
fn own_height(
    restorer: &Restorer<'_>,
    origin: Origin,
    local: Height,
) -> Result<Height, BackupError> {
    let home = restorer.data_dir.directory();
    let directory = journal::directory(home);
    let mut height = highest_block(&directory, origin)?;
    let is_intact = height > Height(0)
        && journal::obstacle(&directory, origin, None).is_ok_and(|damage| damage.is_none());
    // An old copy that is written over the directory leaves the newer backups in place.
    if !is_intact {
        height = height.max(local);
    }
    for path in Aside::Damaged.list(&directory)? {
        height = height.max(highest_block(&path, origin).unwrap_or_default());
    }
    // The index lags, so it cannot show by itself that the files are old.
    if height > Height(0) {
        height = height.max(history::indexed_height(home, origin.network));
    }
    Ok(height)
}

/// Reads the highest and the most recent intact attachment, with the ranks of their backups.
/// They differ after a restore, which does not undo a rotation of the network's key. If neither has
/// that key, the node may have lost it, so earlier attachments are searched too.
fn attachments(
    catalog: &Catalog<'_>,
    keypair: &Keypair,
    limit: usize,
) -> Result<Vec<(Rank, Attachment)>, BackupError> {
    let recent = || catalog.backups.iter().rev().take(limit);
    let mut found = Vec::new();
    found.extend(first_intact(catalog.target, catalog.ranked().iter().take(limit), keypair)?);
    found.extend(first_intact(catalog.target, recent(), keypair)?);
    let has_keys = |(_, files): &(Rank, Attachment)| files.0.contains_key(NETWORK_KEYS);
    if !found.is_empty() && !found.iter().any(has_keys) {
        let mut earlier = recent().skip(1);
        // An old file that cannot be read must not prevent the restore of a public network.
        let next = || first_intact(catalog.target, earlier.by_ref(), keypair).ok().flatten();
        let mut certain = std::iter::from_fn(next).filter(|(_, copy)| is_certain(copy));
        if !found.iter().any(|(_, copy)| is_certain(copy)) {
            found.extend(certain.next());
        }
        if !found.iter().any(has_keys) {
            found.extend(certain.find(has_keys));
        }
    }
    Ok(found)
}

/// Reads the highest attachment that `stale` lacks on the branch of `blocks`, with its rank.
fn find_overdue(
    stale: &Stale,
    catalogs: &[Catalog<'_>],
    blocks: impl Iterator<Item = Tip>,
    keypair: &Keypair,
) -> Result<Option<(Rank, Attachment)>, BackupError> {
    let all = catalogs.iter().flat_map(|it| it.backups.iter().map(|backup| (it.target, backup)));
    let mut candidates: Vec<_> =
        all.filter(|(_, backup)| stale.lacks((backup.newest, backup.created))).collect();
    let mut reached = Height(0);
    for tip in blocks {
        reached = tip.height;
        candidates.retain(|(_, backup)| !backup.contradicts(tip));
        if candidates.is_empty() || reached >= stale.blocks.0 {
            break;
        }
    }
    candidates.retain(|(_, backup)| backup.newest <= reached);
    candidates.sort_by_key(|(_, backup)| Reverse((backup.newest, backup.created)));
    for (target, backup) in candidates {
        let found = first_intact(target, std::iter::once(backup), keypair)?;
        if found.as_ref().is_some_and(|(_, copy)| !stale.is_shared_by(copy)) {
            return Ok(found);
        }
    }
    Ok(None)
}

/// Reads the first intact attachment of `backups`, with the rank of its backup.
fn first_intact<'a>(
    target: &dyn Target,
    backups: impl Iterator<Item = &'a Backup>,
    keypair: &Keypair,
) -> Result<Option<(Rank, Attachment)>, BackupError> {
    for backup in backups {
        match Attachment::read(target, backup, keypair) {
            Ok(Some(files)) => return Ok(Some(((backup.newest, backup.created), files))),
            Ok(None) | Err(BackupError::Damaged { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// Returns the secrets in a game's link, which every guest has.
fn of_link(link: &RoutedTicket, host: PeerId) -> Attachment {
    let key = link.invitation.ticket.key.clone();
    let keys = key.map(|key| (NETWORK_KEYS.into(), StoredKeys::of(key).encode()));
    let pass = link.pass.as_ref().filter(|pass| pass.host == host);
    let pass = pass.map(|pass| (GROUP_LINK.into(), (HEXLOWER.encode(&pass.secret) + "\n").into()));
    Attachment(keys.into_iter().chain(pass).collect())
}

/// Returns the copy of the network's keys that the game's first bot has.
fn of_bot(restorer: &Restorer<'_>) -> Option<Attachment> {
    let keys = fs::read(restorer.data_dir.directory().join("bots/1").join(NETWORK_KEYS)).ok()?;
    Some(Attachment([(NETWORK_KEYS.into(), keys)].into()))
}

/// Returns the version of the newest key in an encoded list.
fn version(keys: &[u8]) -> Option<u32> {
    Some(StoredKeys::decode(keys).ok()?.keys.first()?.version())
}
