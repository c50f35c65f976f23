//! Decides which backups can be deleted. Age only makes a backup a candidate: it is deleted once a
//! backup that stays has been read, and leads to its last block or beyond. So the highest intact
//! backup of each branch of the chain stays for good, and so does the highest one that has its
//! secrets. A backup that stays keeps both copies of the [pairs](super::pairs) that it needs.

use std::collections::{BTreeMap, BTreeSet};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::event::Record;
use bitcraps_protocol::identity::Keypair;

use super::attachment::{Attached, NETWORK_KEYS};
use super::name::{Tag, Tags};
use super::pairs::{Pairs, with_copies};
use super::read::{last_block, replay_from, verify_checksums};
use super::{Backup, BackupError, Catalog, Unusable, chain};
use crate::journal::{Tip, final_height};

/// The backups to keep besides the best ones.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Retention {
    /// Those that are at most this many seconds old.
    Seconds(u64),
    /// This many cumulative backups, with their incremental ones.
    Full(usize),
}

/// Returns the backups created before `oldest`, except for the newest and the highest of each node,
/// and those that a remaining one needs. It judges by names and headers alone, so
/// [`verify`](super::verify) what remains before removing them.
pub fn obsolete(backups: &[Backup], oldest: u64) -> Vec<Backup> {
    unneeded(backups, |backup| {
        let own = || backups.iter().filter(|other| other.origin == backup.origin);
        backup.created >= oldest
            || own().next_back() == Some(backup)
            || own().max_by_key(|other| other.newest) == Some(backup)
    })
}

fn unneeded(backups: &[Backup], is_kept: impl Fn(&Backup) -> bool) -> Vec<Backup> {
    let pairs = Pairs::of(backups);
    let mut needed = BTreeMap::new();
    for backup in backups.iter().rev().filter(|backup| is_kept(backup)) {
        if needed.insert(backup.name.clone(), backup.clone()).is_none() {
            let chain = chain(backups, backup).unwrap_or_default();
            // The chain may lead through a single backup that ends at the same block as a pair.
            let last_pair = chain.iter().rfind(|base| pairs.contains(base));
            let paired = last_pair.and_then(|last| pairs.chain(last).ok()).unwrap_or_default();
            needed.extend(chain.into_iter().chain(paired).map(|base| (base.name.clone(), base)));
        }
    }
    let needed = with_copies(backups, &needed.into_values().collect::<Vec<_>>());
    let needed = names(&needed);
    backups.iter().filter(|backup| !needed.contains(&backup.name)).cloned().collect()
}

fn names(backups: &[Backup]) -> BTreeSet<&String> {
    backups.iter().map(|backup| &backup.name).collect()
}

/// Adds the block that `record` proves final to `blocks`, if it has one of the `heights`.
fn note_block(record: &Record, heights: &BTreeSet<Height>, blocks: &mut BTreeMap<Height, Tag>) {
    if final_height(record).is_some_and(|height| heights.contains(&height)) {
        blocks.extend(Tip::of_record(record).map(|tip| (tip.height, tip.hash.into())));
    }
}

impl Catalog<'_> {
    /// Returns the backups that can be deleted, oldest first. Without `keypair`, those that stay are
    /// checked by their checksums, and branches cannot be told apart.
    pub fn obsolete(
        &mut self,
        retention: Retention,
        keypair: Option<&Keypair>,
    ) -> Result<Vec<Backup>, Unusable> {
        let mut obsolete = self.expired(retention);
        // An unreadable backup may depend on any of the others.
        if obsolete.is_empty() || !self.unreadable.is_empty() {
            return Ok(Vec::new());
        }
        let mut broken = BTreeSet::new();
        match keypair.and_then(|keypair| self.superseding_chain(&obsolete, keypair)) {
            Some(chain) => obsolete.retain(|old| !chain.contains(old)),
            None => broken = self.keep_branches(&mut obsolete, keypair)?,
        }
        for backup in self.with_secrets(&broken, keypair) {
            obsolete.retain(|old| *old != backup);
        }
        let obsolete = names(&obsolete);
        Ok(unneeded(&self.backups, |backup| !obsolete.contains(&backup.name)))
    }

    /// Returns the chain of the next pair that stays, if that leads to the last blocks of all `expired`
    /// backups. Only its end is read: they depend on the rest just as much.
    fn superseding_chain(&mut self, expired: &[Backup], keypair: &Keypair) -> Option<Vec<Backup>> {
        let from = expired.iter().map(|old| old.after).min()?;
        let heights: BTreeSet<Height> = expired.iter().map(|old| old.newest).collect();
        let to = *heights.last()?;
        let pairs = Pairs::of(&self.backups);
        let is_next = |backup: &&Backup| {
            backup.newest >= to && pairs.contains(backup) && !expired.contains(backup)
        };
        let next = self.backups.iter().filter(is_next).min_by_key(|pair| pair.newest)?.clone();
        let mut lower = self.backups.clone();
        lower.retain(|backup| backup.newest <= to);
        // Every chain of an expired backup has a file that ends at such a height.
        let is_shared = |height: Height| {
            height < from && !lower.iter().any(|file| file.after < height && height < file.newest)
        };
        let target = self.target;
        let mut blocks = BTreeMap::new();
        let read = self.read(&next, |chain| {
            blocks.clear();
            let first = chain.iter().rposition(|file| is_shared(file.after)).unwrap_or(0);
            let note = |record: &Record| note_block(record, &heights, &mut blocks);
            replay_from((target, chain), first, keypair, note)
        });
        let (chain, ()) = read.ok()?;
        let is_superseded = |old: &Backup| {
            Tags::of(&old.name).is_some_and(|tags| blocks.get(&old.newest) == Some(&tags.tip))
        };
        expired.iter().all(is_superseded).then_some(chain)
    }

    /// Takes the highest intact backup of each branch out of `obsolete`. Returns the names of the
    /// backups that have turned out to be unusable.
    fn keep_branches(
        &mut self,
        obsolete: &mut Vec<Backup>,
        keypair: Option<&Keypair>,
    ) -> Result<BTreeSet<String>, Unusable> {
        let mut blocks = BTreeMap::new();
        // The blocks of each chain that stays, at the heights at which backups end.
        let mut branches: Vec<BTreeMap<Height, Tag>> = Vec::new();
        let heights: BTreeSet<Height> = self.backups.iter().map(|backup| backup.newest).collect();
        let target = self.target;
        let mut broken = BTreeSet::new();
        for backup in self.ranked() {
            let tip = match (Tags::of(&backup.name), keypair) {
                (Some(tags), _) => Some(tags.tip),
                (None, Some(key)) if obsolete.contains(&backup) => {
                    last_block(target, &backup, key)?
                }
                (None, _) => None,
            };
            // A pruned node's chain lacks old blocks, and then counts as leading to them.
            let leads_to_it = |blocks: &BTreeMap<Height, Tag>| {
                blocks.get(&backup.newest).zip(tip).is_none_or(|(block, tip)| *block == tip)
            };
            if branches.iter().any(leads_to_it) {
                continue;
            }
            let read = self.read(&backup, |chain| {
                blocks.clear();
                let Some(keypair) = keypair else { return verify_checksums(target, chain) };
                let note = |record: &Record| note_block(record, &heights, &mut blocks);
                replay_from((target, chain), 0, keypair, note)
            });
            if read.is_err() {
                broken.insert(backup.name.clone());
            }
            match read {
                Ok((chain, ())) => {
                    obsolete.retain(|old| !chain.contains(old));
                    branches.push(blocks.clone());
                }
                // A copy of its damaged file may turn up.
                Err(error) if error.is_permanent() && branches.is_empty() => {
                    let chain = chain(&self.backups, &backup).unwrap_or_default();
                    obsolete.retain(|old| *old != backup && !chain.contains(old));
                }
                Err(error) if error.is_permanent() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(broken)
    }

    /// Returns the best backup with an attachment that is not `broken`, and the best one with a
    /// private network's keys. They differ if the node has run without its keys. Also returns those
    /// that may be either, because their attachments cannot be read now.
    fn with_secrets(&self, broken: &BTreeSet<String>, keypair: Option<&Keypair>) -> Vec<Backup> {
        let mut unknown = Vec::new();
        let mut whole = None;
        let mut private = None;
        for backup in self.ranked() {
            let may_have_keys = match Attached::of(self.target, &backup, keypair) {
                Attached::Intact(files) => files.iter().any(|name| name == NETWORK_KEYS),
                Attached::Encrypted => true,
                Attached::Missing | Attached::Unreadable(BackupError::Damaged { .. }) => continue,
                Attached::Unreadable(_) => {
                    unknown.push(backup);
                    continue;
                }
            };
            whole = whole.or_else(|| (!broken.contains(&backup.name)).then(|| backup.clone()));
            private = private.or(may_have_keys.then_some(backup));
            if whole.is_some() && private.is_some() {
                break;
            }
        }
        whole.into_iter().chain(private).chain(unknown).collect()
    }

    fn expired(&self, retention: Retention) -> Vec<Backup> {
        let pairs = Pairs::of(&self.backups);
        let mut cumulative = self.ranked();
        cumulative.retain(|backup| pairs.is_cumulative(backup));
        cumulative.dedup_by(|one, other| one.is_same_as(other));
        let latest = self.latest();
        unneeded(&self.backups, |backup| match retention {
            _ if Some(backup) == latest => true,
            Retention::Seconds(seconds) => backup.created >= self.now.saturating_sub(seconds),
            Retention::Full(count) => {
                let lowest = cumulative.get(count.saturating_sub(1));
                lowest.is_none_or(|lowest| self.rank(backup) >= self.rank(lowest))
            }
        })
    }
}
