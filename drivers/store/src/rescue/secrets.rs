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

use super::{Site, highest_block, is_game};
use crate::backup::attachment::{
    Attachment, GROUP_LINK, INVITATIONS, KEY_COPIES, KEY_COPIES_OFF, NETWORK_KEYS, SUCCESSORS,
};
use crate::backup::{Backup, BackupError, Catalog};
use crate::journal::{self, Origin};

/// The number of backups in a target whose attachments a start looks for. Each costs a bucket a
/// request, and a plain node's backups have none.
const QUICK_SEARCH: usize = 4;

/// The height and the creation time of a backup.
type Rank = (Height, u64);

/// The files to restore.
pub(super) struct Secrets {
    /// The new contents by name, the network's keys first.
    pub(super) files: Vec<(String, Vec<u8>)>,
    /// Whether the network may have been private, although no key was found.
    pub(super) is_privacy_unknown: bool,
}

impl Secrets {
    pub(super) fn find(
        site: &Site<'_>,
        origin: Origin,
        keypair: &Keypair,
        link: Option<&RoutedTicket>,
    ) -> Result<Self, BackupError> {
        let home = site.data_dir.directory();
        let mut own_height = highest_block(&journal::directory(home), origin)?;
        let mut found = Vec::new();
        for (index, target) in site.targets().into_iter().enumerate() {
            let catalog = Catalog::open_with_key(target, origin, Some(keypair), site.now)?;
            if index == 0 {
                own_height = own_height.max(catalog.height());
            }
            found.extend(attachments(&catalog, keypair, usize::MAX)?);
        }
        found.sort_by_key(|(rank, _)| Reverse(*rank));
        let is_outdated = found.first().is_some_and(|((height, _), _)| *height > own_height);
        let mut sources: Vec<_> = found.into_iter().map(|(_, attachment)| attachment).collect();
        sources.extend(link.map(|link| of_link(link, origin.peer)));
        sources.extend(of_bot(site));

        let mut files = Vec::new();
        for name in Attachment::names() {
            let own = fs::read(home.join(&name)).ok();
            let merged = merge(&name, own.as_deref(), &sources, is_outdated);
            files.extend(merged.filter(|new| Some(new) != own.as_ref()).map(|new| (name, new)));
        }
        // A directory that has kept its other secrets would have kept the network's keys too.
        let has_survived = [NETWORK_KEYS, GROUP_LINK].iter().any(|name| home.join(name).exists())
            || site.data_dir.has_genesis() && !is_game(site.data_dir);
        Ok(Self { files, is_privacy_unknown: sources.is_empty() && !has_survived })
    }

    /// Returns whether the data directory has no usable network key, although a backup has one.
    pub(super) fn lacks_keys(site: &Site<'_>, catalogs: &[Catalog<'_>], keypair: &Keypair) -> bool {
        if site.data_dir.keys().is_ok_and(|stored| !stored.keys.is_empty()) {
            return false;
        }
        let found = catalogs.iter().filter_map(|it| attachments(it, keypair, QUICK_SEARCH).ok());
        let mut sources = found.flatten().map(|(_, attachment)| attachment).chain(of_bot(site));
        sources.any(|source| source.0.get(NETWORK_KEYS).is_some_and(|it| version(it).is_some()))
    }
}

/// Reads the highest and the most recent intact attachment, with the ranks of their backups.
/// They differ after a restore, which does not undo a rotation of the network's key.
fn attachments(
    catalog: &Catalog<'_>,
    keypair: &Keypair,
    limit: usize,
) -> Result<Vec<(Rank, Attachment)>, BackupError> {
    let recent: Vec<Backup> = catalog.backups.iter().rev().cloned().collect();
    let mut found = Vec::new();
    for backups in [catalog.ranked(), recent] {
        for backup in backups.iter().take(limit) {
            match Attachment::read(catalog.target, backup, keypair) {
                Ok(Some(attachment)) => {
                    found.push(((backup.newest, backup.created), attachment));
                    break;
                }
                Ok(None) | Err(BackupError::Damaged { .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(found)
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
fn of_bot(site: &Site<'_>) -> Option<Attachment> {
    let keys = fs::read(site.data_dir.directory().join("bots/1").join(NETWORK_KEYS)).ok()?;
    Some(Attachment([(NETWORK_KEYS.into(), keys)].into()))
}

/// Returns the content for the file `name`, or `None` to leave it alone. `sources` has the best
/// first, and `is_outdated` says that this one is newer than the data directory.
fn merge(
    name: &str,
    own: Option<&[u8]>,
    sources: &[Attachment],
    is_outdated: bool,
) -> Option<Vec<u8>> {
    let mut all = sources.iter().filter_map(|source| source.0.get(name).map(Vec::as_slice));
    match name {
        NETWORK_KEYS => {
            // Of equal versions, the last one wins.
            let usable = all.rev().chain(own).filter(|keys| version(keys).is_some());
            usable.max_by_key(|keys| version(keys)).map(<[u8]>::to_vec)
        }
        GROUP_LINK | INVITATIONS | SUCCESSORS => union(own.into_iter().chain(all)),
        // Otherwise a key that is missing here was removed at its owner's request.
        KEY_COPIES if is_outdated => union(own.into_iter().chain(all.next())),
        KEY_COPIES_OFF => sources.first().filter(|_| is_outdated)?.0.get(name).cloned(),
        _ => all.next().filter(|_| own.is_none()).map(<[u8]>::to_vec),
    }
}

/// Returns the version of the newest key in an encoded list.
fn version(keys: &[u8]) -> Option<u32> {
    Some(StoredKeys::decode(keys).ok()?.keys.first()?.version())
}

/// Returns the distinct lines of `files` in order, or `None` if there are none.
fn union<'a>(files: impl Iterator<Item = &'a [u8]>) -> Option<Vec<u8>> {
    let mut seen = BTreeSet::new();
    let lines = files.flat_map(|file| file.split(|byte| *byte == b'\n'));
    let lines = lines.filter(|line| !line.is_empty() && seen.insert(*line));
    let text: Vec<u8> = lines.flat_map(|line| [line, b"\n"].concat()).collect();
    (!text.is_empty()).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spare_keys_return_unless_the_directory_is_newer_than_the_backup() {
        let files = [(KEY_COPIES.into(), b"header\nann\nben\n".into())];
        let sources = [Attachment(files.into())];
        let merged = |own: Option<&str>, is_outdated| {
            let merged = merge(KEY_COPIES, own.map(str::as_bytes), &sources, is_outdated);
            merged.map(|bytes| String::from_utf8(bytes).unwrap())
        };
        assert_eq!(merged(None, false).unwrap(), "header\nann\nben\n");
        assert_eq!(merged(Some("header\ncy\nann\n"), true).unwrap(), "header\ncy\nann\nben\n");
        assert_eq!(merged(Some("header\nann\n"), false), None);
    }
}
