//! The files of a data directory that accompany a backup: secrets that the chain does not hold, such
//! as a private network's keys. They are encrypted like the backup, and stored beside it, where
//! releases that do not know them ignore them. The [`layout`] says which files these are.
//!
//! ```text
//! file    magic 8 · a backup's header, with its own salt
//!         · ChaCha20-Poly1305 of a map from names to contents, with all before as associated data
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use bitcraps_api::user_file;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::{decode, encode};
use chacha20poly1305::aead::{Aead as _, Payload};

use super::file::random_salt;
use super::name::{Tag, Tags};
use super::shared_keys;
use super::{Backup, BackupError, EXTENSION, Found, HEADER_BYTES, Header, Target};
use crate::data_dir::DataDir;
use crate::data_dir::layout::{self, EARLIER_NIGHTS, NIGHT_RECORDS, NIGHTS};
pub(crate) use crate::data_dir::layout::{BACKUP_TARGET, GROUP_LINK, NETWORK_KEYS};
use crate::idempotency_log;
use crate::journal::Origin;

/// The file name suffix of attachments.
#[doc(hidden)]
pub const ATTACHMENT_EXTENSION: &str = ".files";
const MAGIC: &[u8; 8] = b"BITCRFIL";
const PREFIX_BYTES: usize = MAGIC.len() + HEADER_BYTES;
/// Each attachment has its own key, and is its only message.
const NONCE: [u8; 12] = [0; 12];
/// The size limit of an attached file. The largest list of spare keys has 400 kB.
const FILE_BYTES: usize = 1 << 20;
/// The same for [`NIGHTS`]. A hundred nights with the most players take 2.5 MB.
const NIGHTS_BYTES: usize = 4 << 20;
/// The files that grow with every night, newest line first.
const GROWING: [&str; 2] = [NIGHT_RECORDS, EARLIER_NIGHTS];
/// The part of each that is attached: about a thousand nights of eight players.
const GROWING_BYTES: usize = 3 << 19;
/// The size of the newest idempotency keys that are attached: those of about 5,000 transfers.
const IDEMPOTENCY_BYTES: usize = 4 << 20;
/// An upper bound for the prefix, the authentication tag, and the name and length of one file.
const OVERHEAD_BYTES: usize = 1024;
/// The size limit of an attachment.
pub(super) const MAX_BYTES: usize = 8 << 20;

/// The state of a backup's attachment.
#[derive(Debug)]
pub enum Attached {
    /// It has these files.
    Intact(Vec<String>),
    /// It exists, but the key that opens it is not at hand.
    Encrypted,
    /// It was lost, or an earlier release wrote none.
    Missing,
    /// It is damaged, or cannot be read now.
    Unreadable(BackupError),
}

/// Reads as many whole lines as fit into `limit` bytes.
fn first_lines(path: &Path, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(limit as u64).read_to_end(&mut bytes)?;
    bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1));
    Ok(bytes)
}

impl Attached {
    /// Examines the attachment of `backup`. A `keypair` of another node is ignored.
    pub fn of(target: &dyn Target, backup: &Backup, keypair: Option<&Keypair>) -> Self {
        let found = match keypair.filter(|keypair| keypair.peer() == backup.origin.peer) {
            Some(keypair) => Attachment::read_stored(target, &backup.name, backup.origin, keypair)
                .map(|found| found.map(|files| Self::Intact(files.into_names()))),
            None => target.read_attachment(&backup.name).map(|it| it.map(|_| Self::Encrypted)),
        };
        found.map_or_else(Self::Unreadable, |found| found.unwrap_or(Self::Missing))
    }
}

/// The contents of files, by their paths in the data directory.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Attachment(pub(crate) BTreeMap<String, Vec<u8>>);

impl Attachment {
    /// Reads the files in `data_dir`. One that is unreadable must not prevent a backup of the chain.
    /// Returns `None` if the network's keys are unreadable.
    pub(super) fn collect(data_dir: &Path) -> Option<Self> {
        if DataDir::new(data_dir).awaits_restored_keys() {
            tracing::warn!("the backup lacks the network's keys; repeat the interrupted restore");
            return None;
        }
        let mut files = BTreeMap::new();
        let is_whole = |name: &str| name != idempotency_log::FILE && !GROWING.contains(&name);
        for (name, _) in layout::attached().filter(|(name, _)| is_whole(name)) {
            let limit = if name.starts_with(NIGHTS) { NIGHTS_BYTES } else { FILE_BYTES };
            match user_file::read(&data_dir.join(&name), limit) {
                Ok(bytes) => drop(files.insert(name, bytes)),
                Err(error) if error.cause.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::warn!(%error, "the backup lacks a file; check its permissions");
                    // Otherwise the attachment would claim that the network is public.
                    if name == NETWORK_KEYS {
                        return None;
                    }
                }
            }
        }
        let mut attachment = Self(files);
        for name in GROWING {
            match first_lines(&data_dir.join(name), attachment.room().min(GROWING_BYTES)) {
                Ok(bytes) => drop(attachment.0.insert(name.to_owned(), bytes)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::warn!(%error, "the backup lacks {name}; check its permissions")
                }
            }
        }
        let (name, limit) = (idempotency_log::FILE, attachment.room().min(IDEMPOTENCY_BYTES));
        match idempotency_log::read_newest(&data_dir.join(name), limit) {
            Ok(bytes) => drop(attachment.0.insert(name.to_owned(), bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => tracing::warn!(%error, "the backup lacks {name}; check its permissions"),
        }
        Some(attachment)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&[u8]> {
        self.0.get(name).map(Vec::as_slice)
    }

    fn into_names(self) -> Vec<String> {
        self.0.into_keys().filter(|name| name != shared_keys::ENTRY).collect()
    }

    /// Returns the size of the largest file that can still be added.
    fn room(&self) -> usize {
        MAX_BYTES.saturating_sub(encode(&self.0).len() + OVERHEAD_BYTES)
    }

    /// Includes the whole file `name` of `data_dir`, or none of it if it is unreadable or too large.
    pub(crate) fn add(&mut self, data_dir: &Path, name: &str) {
        self.0.remove(name);
        if let Ok(bytes) = user_file::read(&data_dir.join(name), self.room()) {
            self.0.insert(name.to_owned(), bytes);
        }
    }

    /// Stores the files beside `backup`, even if there are none: that shows that nothing is lost.
    pub(crate) fn write(
        &self,
        target: &dyn Target,
        backup: &Backup,
        keypair: &Keypair,
    ) -> Result<(), BackupError> {
        let Backup { origin, created, after, .. } = *backup;
        let header = Header { origin, created, after, salt: random_salt()? };
        let prefix = [&MAGIC[..], &header.encode()].concat();
        let payload = Payload { msg: &encode(&self.0), aad: &prefix };
        let sealed = header.cipher(keypair).encrypt(&NONCE.into(), payload);
        let sealed = sealed.expect("the files are bounded");
        target.write_attachment(&backup.name, &[prefix, sealed].concat())
    }

    /// Reads the files beside `backup`, if it has any.
    pub(crate) fn read(
        target: &dyn Target,
        backup: &Backup,
        keypair: &Keypair,
    ) -> Result<Option<Self>, BackupError> {
        let mut files = Self::read_stored(target, &backup.name, backup.origin, keypair)?;
        if let Some(files) = &mut files {
            files.complete_keys(target, backup, keypair)?;
        }
        Ok(files)
    }

    /// Reads the attachment of the backup `name`, without the keys that it shares with others.
    pub(super) fn read_stored(
        target: &dyn Target,
        name: &str,
        origin: Origin,
        keypair: &Keypair,
    ) -> Result<Option<Self>, BackupError> {
        let Some(bytes) = target.read_attachment(name)? else { return Ok(None) };
        let open = || {
            let (prefix, msg) = bytes.split_first_chunk::<PREFIX_BYTES>()?;
            let header = Header::decode(prefix.last_chunk()?)?;
            let cipher = (header.origin == origin).then(|| header.cipher(keypair))?;
            let plain = cipher.decrypt(&NONCE.into(), Payload { msg, aad: prefix }).ok()?;
            decode(&plain, MAX_BYTES).ok()
        };
        let name = attachment_name(name);
        let damaged = BackupError::Damaged { name, what: "its content was modified" };
        open().map(|files| Some(Self(files))).ok_or(damaged)
    }
}

/// Returns the lines of an attached file that are not empty.
pub(crate) fn lines(file: &[u8]) -> impl Iterator<Item = &[u8]> {
    file.split(|byte| *byte == b'\n').filter(|line| !line.is_empty())
}

/// Returns the distinct lines of `files` in order, or `None` if there are none.
pub(crate) fn union<'a>(files: impl Iterator<Item = &'a [u8]>) -> Option<Vec<u8>> {
    let mut seen = BTreeSet::new();
    let lines = files.flat_map(lines).filter(|line| seen.insert(*line));
    let text: Vec<u8> = lines.flat_map(|line| [line, b"\n"].concat()).collect();
    (!text.is_empty()).then_some(text)
}

/// Returns the name under which a target stores the attachment of the backup `name`.
#[doc(hidden)]
pub fn attachment_name(name: &str) -> String {
    format!("{}{ATTACHMENT_EXTENSION}", name.strip_suffix(EXTENSION).unwrap_or(name))
}

/// Selects from the `names` of all files in `target` the attachments from before `began` (Unix
/// seconds) whose backups were never committed or are gone.
#[doc(hidden)]
pub fn orphaned_attachments(
    target: &dyn Target,
    names: &[String],
    began: u64,
) -> Result<Vec<String>, BackupError> {
    let orphan = |name: &String| {
        let backup = format!("{}{EXTENSION}", name.strip_suffix(ATTACHMENT_EXTENSION)?);
        let created: u64 = name.split('-').next()?.parse().ok()?;
        let header = Tags::of(&backup)?.header;
        (created < began && !names.contains(&backup)).then(|| (name.clone(), header))
    };
    let mut orphans: Vec<_> = names.iter().filter_map(orphan).collect();
    if !orphans.is_empty() {
        // A backup may have been renamed without its attachment, or committed meanwhile.
        for found in target.list()? {
            let Ok(Found { header, .. }) = found else { return Ok(Vec::new()) };
            let tag = header.as_ref().and_then(Header::decode).as_ref().map(Tag::of_header);
            orphans.retain(|(_, header)| Some(*header) != tag);
        }
    }
    Ok(orphans.into_iter().map(|(name, _)| name).collect())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use bitcraps_protocol::block::Height;
    use bitcraps_protocol::wire::Hash;

    use super::*;
    use crate::backup::{Directory, create, list};
    use crate::files::quota::FREE;

    fn back_up(home: &Path, target: &Directory, created: u64) -> Result<Backup, BackupError> {
        let key = (&Keypair::from_seed([3; 32]), Hash([1; 32]));
        create(home, b"genesis", key, target, Height(0), created)
    }

    #[test]
    fn disk_without_room_for_the_secrets_gets_no_backup() {
        let [home, place] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        fs::write(home.path().join("key-copies"), [b'x'; 5000]).unwrap();
        let before = FREE.replace(1000);
        let failed = back_up(home.path(), &Directory::new(place.path()), 10);
        FREE.set(before);
        assert!(failed.unwrap_err().to_string().contains(ATTACHMENT_EXTENSION));
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
    }

    #[test]
    fn files_that_grow_with_every_night_are_attached_from_their_first_line() {
        let home = tempfile::tempdir().unwrap();
        let line = "x".repeat(999) + "\n";
        fs::write(home.path().join(NIGHT_RECORDS), line.repeat(5000)).unwrap();
        fs::write(home.path().join(EARLIER_NIGHTS), &line).unwrap();
        let attachment = Attachment::collect(home.path()).unwrap();
        let sizes = GROWING.map(|name| attachment.get(name).unwrap().len());
        assert_eq!(sizes, [GROWING_BYTES / 1000 * 1000, 1000]);
    }

    #[test]
    fn attachment_is_a_leftover_only_without_its_backup() {
        let [home, place] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let target = Directory::new(place.path());
        let [_, renamed, gone] = [(); 3].map(|()| back_up(home.path(), &target, 10).unwrap().name);
        fs::rename(place.path().join(renamed), place.path().join("mine.backup")).unwrap();
        fs::remove_file(place.path().join(&gone)).unwrap();
        fs::write(place.path().join("1-my-own-notes.files"), "").unwrap();
        assert_eq!(target.leftovers(10).unwrap(), [""; 0], "it may still be committed");
        assert_eq!(target.leftovers(11).unwrap(), [attachment_name(&gone)]);
    }

    #[test]
    fn attachment_is_encrypted_authenticated_and_removed_with_its_backup() {
        let [home, place] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        fs::write(home.path().join(GROUP_LINK), "the secret").unwrap();
        fs::write(home.path().join("api.token"), "stays on this machine").unwrap();
        let keypair = Keypair::from_seed([3; 32]);
        let target = Directory::new(place.path());
        let key = (&keypair, Hash([1; 32]));
        let backup = create(home.path(), b"genesis", key, &target, Height(0), 10).unwrap();
        let read = |keypair| Attachment::read(&target, &backup, keypair);
        let expected = BTreeMap::from([(GROUP_LINK.into(), b"the secret".into())]);
        assert_eq!(read(&keypair).unwrap().unwrap().0, expected);
        let stranger = Keypair::from_seed([4; 32]);
        assert!(read(&stranger).is_err());
        let listing = list(&target).unwrap();
        assert_eq!((listing.backups.len(), listing.unreadable.len()), (1, 0));

        let path = place.path().join(attachment_name(&backup.name));
        let bytes = fs::read(&path).unwrap();
        assert_eq!(memchr::memmem::find(&bytes, b"secret"), None);
        for position in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[position] ^= 1;
            for damaged in [&changed[..], &bytes[..position]] {
                fs::write(&path, damaged).unwrap();
                assert!(read(&keypair).is_err(), "byte {position}");
            }
        }
        target.remove(&backup.name).unwrap();
        assert_eq!(fs::read_dir(place.path()).unwrap().count(), 0);
    }
}
