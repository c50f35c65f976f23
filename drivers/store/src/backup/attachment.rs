//! The files of a data directory that a backup holds besides the chain, such as a private network's
//! keys. The [`layout`] says which files these are.
//!
//! Those stored by 0.5.0 to 0.8.0 are beside the backup:
//!
//! ```text
//! file    magic 8 · a backup's header, with its own salt
//!         · ChaCha20-Poly1305 of a map from names to contents, with all before as associated data
//! ```

use std::io;
use std::path::Path;

use bitcraps_api::user_file;
use bitcraps_protocol::collections::{SortedMap, SortedSet};
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::{decode, encode};
use chacha20poly1305::aead::{Aead as _, Payload};

use super::file::{ATTACHMENT, FRAME_BYTES, GENESIS, Reader, VERSION, Writer};
use super::name::{Tag, Tags};
use super::{Backup, BackupError, EXTENSION, Found, HEADER_BYTES, Header, Target};
use crate::data_dir::DataDir;
use crate::data_dir::layout;
pub(crate) use crate::data_dir::layout::{BACKUP_TARGET, GROUP_LINK, NETWORK_KEYS};
use crate::journal::Origin;

/// The file name suffix of the attachments stored by 0.5.0 to 0.8.0.
#[doc(hidden)]
pub const ATTACHMENT_EXTENSION: &str = ".files";
pub(super) const MAGIC: &[u8; 8] = b"BITCRFIL";
const PREFIX_BYTES: usize = MAGIC.len() + HEADER_BYTES;
/// Each of those has its own key, and is its only message.
pub(super) const NONCE: [u8; 12] = [0; 12];
/// Their size limit.
pub(super) const SEPARATE_BYTES: usize = 8 << 20;
/// The size limit of an attached file. The most idempotency keys that can be live take 80 MB.
const FILE_BYTES: usize = 2 << 30;

/// The state of a backup's attachment.
#[derive(Debug)]
pub enum Attached {
    /// It has these files.
    Intact(Vec<String>),
    /// It exists, but the key that opens it is not at hand.
    Encrypted,
    /// It was lost, or was never written.
    Missing,
    /// It is damaged, or cannot be read now.
    Unreadable(BackupError),
}

impl Attached {
    /// Examines the attachment of `backup`. A `keypair` of another node is ignored.
    pub fn of(target: &dyn Target, backup: &Backup, keypair: Option<&Keypair>) -> Self {
        let found = match keypair.filter(|keypair| keypair.peer() == backup.origin.peer) {
            Some(keypair) => Attachment::read(target, backup, keypair)
                .map(|found| found.map(|files| Self::Intact(files.0.into_keys().collect()))),
            None if backup.stands_alone() => return Self::Encrypted,
            None => target.read_attachment(&backup.name).map(|it| it.map(|_| Self::Encrypted)),
        };
        found.map_or_else(Self::Unreadable, |found| found.unwrap_or(Self::Missing))
    }
}

/// The contents of files, by their paths in the data directory.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Attachment(pub(crate) SortedMap<String, Vec<u8>>);

impl Attachment {
    /// Reads the files in `data_dir`, and returns them with the first error. One that is unreadable
    /// must not prevent a backup of the rest, but without the network's keys there is no attachment:
    /// it would claim that the network is public.
    pub(crate) fn collect(data_dir: &Path) -> (Option<Self>, Option<BackupError>) {
        if DataDir::new(data_dir).awaits_restored_keys() {
            let cause = io::Error::other("a restore has moved it aside; repeat that restore");
            return (None, Some(BackupError::at(&data_dir.join(NETWORK_KEYS), "read")(cause)));
        }
        let (mut files, mut fault) = (Self::default(), None);
        for (name, _) in layout::attached() {
            match files.add(data_dir, &name) {
                Err(error) if name == NETWORK_KEYS => return (None, Some(error)),
                result => fault = fault.or(result.err()),
            }
        }
        (Some(files), fault)
    }

    /// Includes the file `name` of `data_dir`, if it exists.
    pub(crate) fn add(&mut self, data_dir: &Path, name: &str) -> Result<(), BackupError> {
        let path = data_dir.join(name);
        match user_file::read(&path, FILE_BYTES) {
            Ok(bytes) => drop(self.0.insert(name.to_owned(), bytes)),
            Err(error) if error.cause.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(BackupError::at(&path, "read")(error.cause)),
        }
        Ok(())
    }

    pub(crate) fn get(&self, name: &str) -> Option<&[u8]> {
        self.0.get(name).map(Vec::as_slice)
    }

    /// Stores the files in a backup, even if there are none: that shows that nothing is lost.
    pub(super) fn write(&self, writer: &mut Writer<'_>) -> Result<(), BackupError> {
        encode(&self.0).chunks(FRAME_BYTES / 2).try_for_each(|piece| writer.item(ATTACHMENT, piece))
    }

    /// Reads the files of `backup`, if it has any.
    pub(crate) fn read(
        target: &dyn Target,
        backup: &Backup,
        keypair: &Keypair,
    ) -> Result<Option<Self>, BackupError> {
        // A name without tags may be that of a renamed backup.
        if backup.stands_alone() || backup.tags.is_none() {
            let mut reader = Reader::open(target, backup, keypair)?;
            if reader.version == VERSION {
                return Self::read_inside(&mut reader);
            }
        }
        let mut files = Self::read_separate(target, &backup.name, backup.origin, keypair)?;
        if let Some(files) = &mut files {
            files.complete_keys(target, backup, keypair)?;
        }
        Ok(files)
    }

    fn read_inside(reader: &mut Reader<'_>) -> Result<Option<Self>, BackupError> {
        let mut bytes = Vec::new();
        while let Some((kind @ (GENESIS | ATTACHMENT), piece)) = reader.item()? {
            if kind == ATTACHMENT {
                bytes.extend_from_slice(&piece);
            }
        }
        if bytes.is_empty() {
            return Ok(None);
        }
        let files = decode(&bytes, bytes.len());
        files.map(|files| Some(Self(files))).map_err(|_| reader.damaged("its files are malformed"))
    }

    /// Reads the attachment beside the backup `name`, without the keys that it shares with others.
    pub(super) fn read_separate(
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
            decode(&plain, SEPARATE_BYTES).ok()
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
    let mut seen = SortedSet::new();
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
        let header = Tags::of(&backup)?.owner;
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
