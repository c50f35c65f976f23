//! The files of a data directory that accompany a backup: secrets that the chain does not hold, such
//! as a private network's keys. They are encrypted like the backup, and stored beside it, where
//! releases that do not know them ignore them.
//!
//! ```text
//! file    magic 8 · a backup's header, with its own salt
//!         · ChaCha20-Poly1305 of a map from names to contents, with all before as associated data
//! ```

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use bitcraps_api::user_file;
use bitcraps_protocol::identity::Keypair;
use bitcraps_protocol::wire::{decode, encode};
use chacha20poly1305::aead::{Aead as _, Payload};

use super::file::random_salt;
use super::{Backup, BackupError, EXTENSION, HEADER_BYTES, Header, Target};
use crate::dealer_removal;

const MAGIC: &[u8; 8] = b"BITCRFIL";
const PREFIX_BYTES: usize = MAGIC.len() + HEADER_BYTES;
/// Each attachment has its own key, and is its only message.
const NONCE: [u8; 12] = [0; 12];
/// The size limit of an attached file. The largest list of spare keys has 400 kB.
const FILE_BYTES: usize = 1 << 20;
/// The same for [`NIGHTS`]. A hundred nights with the most players take 2.5 MB.
const NIGHTS_BYTES: usize = 4 << 20;
/// The size limit of an attachment.
pub(super) const MAX_BYTES: usize = 8 << 20;

pub(crate) const NETWORK_KEYS: &str = "network-keys";
pub(crate) const GROUP_LINK: &str = "group-link";
pub(crate) const KEY_COPIES: &str = "key-copies";
pub(crate) const KEY_COPIES_OFF: &str = "key-copies.off";
pub(crate) const INVITATIONS: &str = "invitations";
pub(crate) const SUCCESSORS: &str = "successors";
pub(crate) const BACKUP_TARGET: &str = "game-backups.other";
const GROUP_TERMS: &str = "group-terms";
const NIGHTS: &str = "nights";
/// The number of bots that `host` can run.
const BOTS: u8 = 8;

/// The contents of files, by their paths in the data directory.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Attachment(pub(crate) BTreeMap<String, Vec<u8>>);

impl Attachment {
    /// Returns the paths of the files that are attached if they exist.
    pub(crate) fn names() -> impl Iterator<Item = String> {
        let own = [
            NETWORK_KEYS,
            GROUP_LINK,
            GROUP_TERMS,
            NIGHTS,
            KEY_COPIES,
            KEY_COPIES_OFF,
            INVITATIONS,
            SUCCESSORS,
            BACKUP_TARGET,
            dealer_removal::FILE,
        ];
        let bots = (1..=BOTS).map(|number| format!("bots/{number}/identity"));
        own.into_iter().map(str::to_owned).chain(bots)
    }

    /// Reads the files in `data_dir`. One that is unreadable must not prevent a backup of the chain.
    pub(super) fn collect(data_dir: &Path) -> Self {
        let mut files = BTreeMap::new();
        for name in Self::names() {
            let limit = if name == NIGHTS { NIGHTS_BYTES } else { FILE_BYTES };
            match user_file::read(&data_dir.join(&name), limit) {
                Ok(bytes) => drop(files.insert(name, bytes)),
                Err(error) if error.cause.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    tracing::warn!(%error, "the backup lacks a file; check its permissions");
                    // Otherwise the attachment would claim that the network is public.
                    if name == NETWORK_KEYS {
                        return Self::default();
                    }
                }
            }
        }
        Self(files)
    }

    /// Stores the files beside `backup`, unless there are none.
    pub(super) fn write(
        &self,
        target: &dyn Target,
        backup: &Backup,
        keypair: &Keypair,
    ) -> Result<(), BackupError> {
        if self.0.is_empty() {
            return Ok(());
        }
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
        let Some(bytes) = target.read_attachment(&backup.name)? else { return Ok(None) };
        let open = || {
            let (prefix, msg) = bytes.split_first_chunk::<PREFIX_BYTES>()?;
            let header = Header::decode(prefix.last_chunk()?)?;
            let cipher = (header.origin == backup.origin).then(|| header.cipher(keypair))?;
            let plain = cipher.decrypt(&NONCE.into(), Payload { msg, aad: prefix }).ok()?;
            decode(&plain, MAX_BYTES).ok()
        };
        let name = attachment_name(&backup.name);
        let damaged = BackupError::Damaged { name, what: "its content was modified" };
        open().map(|files| Some(Self(files))).ok_or(damaged)
    }
}

/// Returns the name under which a target stores the attachment of the backup `name`.
#[doc(hidden)]
pub fn attachment_name(name: &str) -> String {
    format!("{}.files", name.strip_suffix(EXTENSION).unwrap_or(name))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use bitcraps_protocol::block::Height;
    use bitcraps_protocol::wire::Hash;

    use super::*;
    use crate::backup::{Directory, create, list};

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
