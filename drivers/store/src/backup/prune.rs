//! Decides which backups can be deleted. Age only makes a backup a candidate: it is deleted once a
//! backup that stays has been read, and leads to its last block or beyond. So the highest intact
//! backup of each branch of the chain stays for good, and so does the highest one that has its
//! secrets.

use std::collections::{BTreeMap, BTreeSet};

use bitcraps_protocol::block::Height;
use bitcraps_protocol::identity::Keypair;

use super::attachment::{Attached, NETWORK_KEYS};
use super::name::{Tag, Tags};
use super::read::{last_block, replay, verify_checksums};
use super::{Backup, BackupError, Catalog, Unusable, chain};
use crate::journal::{Tip, final_height};

/// The backups to keep besides the best ones.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Retention {
    /// Those that are at most this many seconds old.
    Seconds(u64),
    /// This many full backups, with their incremental ones.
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
    let mut needed = BTreeSet::new();
    for backup in backups.iter().rev().filter(|backup| is_kept(backup)) {
        if needed.insert(backup.name.clone()) {
            needed.extend(chain(backups, backup).into_iter().flatten().map(|base| base.name));
        }
    }
    backups.iter().filter(|backup| !needed.contains(&backup.name)).cloned().collect()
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
                let note = |record: &_| {
                    if final_height(record).is_some_and(|height| heights.contains(&height)) {
                        blocks.extend(
                            Tip::of_record(record).map(|tip| (tip.height, tip.hash.into())),
                        );
                    }
                };
                replay((target, chain), keypair, note).map(drop)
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
        for backup in self.with_secrets(&broken, keypair) {
            let chain = chain(&self.backups, &backup).unwrap_or_default();
            obsolete.retain(|old| *old != backup && !chain.contains(old));
        }
        Ok(obsolete)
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
        let mut full = self.ranked();
        full.retain(|backup| backup.after == Height(0));
        let latest = self.latest();
        unneeded(&self.backups, |backup| match retention {
            _ if Some(backup) == latest => true,
            Retention::Seconds(seconds) => backup.created >= self.now.saturating_sub(seconds),
            Retention::Full(count) => {
                let lowest = full.get(count.saturating_sub(1));
                lowest.is_none_or(|lowest| self.rank(backup) >= self.rank(lowest))
            }
        })
    }
}
