//! A node's identity file: a small, owner-only text file in the data directory. Its secret key can
//! be encrypted ("sealed") with a passphrase.
//!
//! A new identity is created together with an empty journal, so that a lost journal is detected
//! before a validator can contradict a forgotten vote.
//!
//! ```text
//! bitcraps identity 2
//! key <public key, 64 hexadecimal digits>
//! proof <proof of work>
//! seed <64 digits>                                            if it is not sealed, otherwise:
//! argon2id <KiB> <passes> <lanes> <salt, 32 digits>
//! check <32 digits>
//! xchacha20poly1305 <nonce, 48 digits> <sealed seed, 96 digits>
//! sum <32 digits of the BLAKE3 of all lines above>
//! ```
//!
//! The checksum distinguishes a damaged file from a wrong passphrase. Version 1, which has neither
//! `key` nor `sum` and is never sealed, is still readable.

#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod given;
mod seal;
mod text;

use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use bitcraps_api::phrase;
use bitcraps_api::saved_text::decoded;
use bitcraps_api::user_file;
use bitcraps_protocol::identity::{Address, Keypair, ProofOfWork};
use zeroize::Zeroizing;

use crate::data_dir::{DataDir, layout};
use crate::files;
use crate::journal;
use crate::lock::{Lock, LockError};
use crate::secret;
pub use given::{GivenError, given_passphrase};
pub use seal::{BadPassphrase, Cost, Passphrase};
use seal::{DecryptError, NONCE_BYTES, SALT_BYTES, Sealed};
use text::{Secret, Stored};

const FILE: &str = "identity";
const FILE_BYTES: u64 = 4096;

/// A secret key and its proof of work.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The secret key.
    pub keypair: Keypair,
    /// Its proof of work.
    pub proof: ProofOfWork,
}

/// The part of an identity file that is readable without a passphrase.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outside {
    /// The address. It is verified only when the secret is loaded.
    pub address: Address,
    /// Whether the secret is sealed.
    pub is_sealed: bool,
}

/// An error loading or storing an identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// Other users can read the secret key.
    #[error(
        "{path} is readable by other users (mode {mode:o}); if nobody has read it, {remedy}",
        remedy = secret::remedy(.path),
        path = .path.display()
    )]
    Exposed {
        /// The identity file.
        path: PathBuf,
        /// Its permission bits.
        mode: u32,
    },
    /// The file is damaged or has an unsupported format.
    #[error("{path} is not a valid identity file: {what}; restore it from a copy", path = .path.display())]
    Invalid {
        /// The identity file.
        path: PathBuf,
        /// The reason. It never quotes the file.
        what: &'static str,
    },
    /// The secret is sealed, and no passphrase was given.
    #[error(
        "{path} is sealed: give its passphrase at the prompt, in a file named by \
         BITCRAPS_PASSPHRASE_FILE, or in BITCRAPS_PASSPHRASE",
        path = .path.display()
    )]
    NeedsPassphrase {
        /// The identity file.
        path: PathBuf,
    },
    /// The passphrase is wrong.
    #[error("{path} was sealed with another passphrase; the file is not damaged", path = .path.display())]
    WrongPassphrase {
        /// The identity file.
        path: PathBuf,
    },
    /// The passphrase is correct, but the file was modified.
    #[error(
        "{path} was modified after it was sealed; do not use it, restore it from a copy or from \
         its recovery phrase (bitcraps key import)",
        path = .path.display()
    )]
    Tampered {
        /// The identity file.
        path: PathBuf,
    },
    /// An identity or a journal already exists.
    #[error("{path} already exists; {}", conflict_advice(.path), path = .path.display())]
    Exists {
        /// The identity file.
        path: PathBuf,
    },
    /// The text is not a recovery phrase.
    #[error("not a valid 24-word recovery phrase: {0}")]
    BadPhrase(String),
    /// A journal exists, but the key that wrote it does not.
    #[error(
        "{path} is missing, but its key has data here: restore the file from a copy or from its \
         recovery phrase (`bitcraps key import`), or choose another data directory",
        path = .path.display()
    )]
    Missing {
        /// The identity file.
        path: PathBuf,
    },
    /// The data directory is in use.
    #[error(transparent)]
    Locked(#[from] LockError),
    /// A file could not be read or written.
    #[error("cannot use {path}: {source}", path = .path.display())]
    Io {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
}

impl Identity {
    /// Loads the identity in `data_dir`, if there is one. A sealed one needs its passphrase.
    pub fn load(
        data_dir: &Path,
        passphrase: Option<&Passphrase>,
    ) -> Result<Option<Self>, IdentityError> {
        let path = data_dir.join(FILE);
        read(&path)?.map(|stored| Self::open(&stored, passphrase, path)).transpose()
    }

    /// Decrypts and verifies the content of the file at `path`.
    fn open(
        stored: &Stored,
        passphrase: Option<&Passphrase>,
        path: PathBuf,
    ) -> Result<Self, IdentityError> {
        let seed = match &stored.secret {
            Secret::Open(seed) => seed.clone(),
            Secret::Sealed(sealed) => {
                let Some(passphrase) = passphrase else {
                    return Err(IdentityError::NeedsPassphrase { path });
                };
                sealed.open(passphrase, &stored.public_bytes()).map_err(|error| {
                    let path = path.clone();
                    match error {
                        DecryptError::WrongPassphrase => IdentityError::WrongPassphrase { path },
                        DecryptError::Tampered => IdentityError::Tampered { path },
                    }
                })?
            }
        };
        let keypair = Keypair::from_seed(*seed);
        if !stored.has_key(keypair.peer()) {
            return Err(IdentityError::Tampered { path });
        }
        Ok(Self { keypair, proof: stored.proof })
    }

    /// Reads the part of the identity file in `data_dir` that needs no passphrase, if there is one.
    pub fn outside(data_dir: &Path) -> Result<Option<Outside>, IdentityError> {
        let stored = read(&data_dir.join(FILE))?;
        Ok(stored.map(|stored| Outside {
            address: Address { peer: stored.peer, proof: stored.proof },
            is_sealed: matches!(stored.secret, Secret::Sealed(_)),
        }))
    }

    /// Loads the identity in `data_dir`, or creates one. Also returns whether it is new.
    ///
    /// A proof of work weaker than `bits` is replaced. A new identity is sealed if a passphrase is
    /// given. The data directory is locked only while writing.
    pub fn load_or_create(
        data_dir: &Path,
        bits: u8,
        passphrase: Option<&Passphrase>,
    ) -> Result<(Self, bool), IdentityError> {
        if let Some(identity) = Self::load(data_dir, passphrase)?
            && identity.address().is_worth(bits)
        {
            return Ok((identity, false));
        }
        let _lock = Lock::take(data_dir)?;
        // Another process may have created one before the lock was acquired.
        if let Some(outside) = Self::outside(data_dir)?
            && let Some(mut identity) = Self::load(data_dir, passphrase)?
        {
            if !identity.address().is_worth(bits) {
                identity.proof = ProofOfWork::mine(identity.keypair.peer(), bits);
                let sealing = passphrase.filter(|_| outside.is_sealed);
                identity.store(data_dir, sealing, Cost::RECOMMENDED)?;
            }
            return Ok((identity, false));
        }
        Self::check_creation(data_dir)?;
        let journal = journal::directory(data_dir);
        let failed = |source| IdentityError::Io { path: journal.clone(), source };
        let identity = Self::generate(bits)?;
        journal::prepare_for(&journal, identity.keypair.peer()).map_err(failed)?;
        identity.store(data_dir, passphrase, Cost::RECOMMENDED)?;
        Ok((identity, true))
    }

    /// Fails if `data_dir`, which has no identity, must not get a new one because it has a journal,
    /// a game's backups or an interrupted `--set-aside`.
    pub fn check_creation(data_dir: &Path) -> Result<(), IdentityError> {
        let journal = journal::directory(data_dir);
        let is_moving = data_dir.join(layout::UNFINISHED_SET_ASIDE).join(FILE).exists();
        match journal::is_unused(&journal) {
            Ok(true) if !is_moving && !DataDir::new(data_dir).game_backups().exists() => Ok(()),
            Ok(_) => Err(IdentityError::Missing { path: data_dir.join(FILE) }),
            Err(source) => Err(IdentityError::Io { path: journal, source }),
        }
    }

    /// Generates a key from the operating system's entropy, with a proof of work of `bits`,
    /// without storing it. For programs that store the secret themselves; see
    /// [`mark_as_new`](Self::mark_as_new).
    pub fn generate(bits: u8) -> Result<Self, IdentityError> {
        let mut seed = Zeroizing::new([0; 32]);
        fill(&mut *seed)?;
        Ok(Self::of_seed(&seed, bits))
    }

    /// Records in `data_dir` that this key has never been used, so that a validator votes from its
    /// first start there. [`load_or_create`](Self::load_or_create) does this automatically.
    ///
    /// Otherwise a missing journal is treated as lost: the validator abstains until its peers
    /// report the latest view it may have voted in.
    ///
    /// Call this once, when the key is generated, not before each start. Never call it for a key
    /// that was copied, restored or used elsewhere: the validator could contradict its earlier
    /// votes, which is evidence against it.
    ///
    /// # Errors
    ///
    /// [`IdentityError::Exists`] if the directory already has a journal.
    pub fn mark_as_new(&self, data_dir: &Path) -> Result<(), IdentityError> {
        let _lock = Lock::take(data_dir)?;
        let journal = journal::directory(data_dir);
        let failed = |source| IdentityError::Io { path: journal.clone(), source };
        if !journal::is_unused(&journal).map_err(failed)? {
            return Err(IdentityError::Exists { path: journal });
        }
        journal::prepare_for(&journal, self.keypair.peer()).map_err(failed)
    }

    /// Restores an identity from its recovery phrase into `data_dir`, which must not have one. A
    /// journal there must be this key's. Without one, the key's journal is treated as lost.
    pub fn import(
        data_dir: &Path,
        phrase: &str,
        bits: u8,
        passphrase: Option<&Passphrase>,
    ) -> Result<Self, IdentityError> {
        let path = data_dir.join(FILE);
        let seed = phrase::seed(phrase).map_err(IdentityError::BadPhrase)?;
        let _lock = Lock::take(data_dir)?;
        let journal = journal::directory(data_dir);
        let failed = |source| IdentityError::Io { path: journal.clone(), source };
        if path.exists() {
            return Err(IdentityError::Exists { path });
        }
        let identity = Self::of_seed(&seed, bits);
        let origin = journal::origin(&journal).map_err(|error| failed(io::Error::other(error)))?;
        if origin.is_some_and(|origin| origin.peer != identity.keypair.peer()) {
            return Err(IdentityError::Exists { path: journal });
        }
        journal::unprepare(&journal).map_err(failed)?;
        identity.store(data_dir, passphrase, Cost::RECOMMENDED)?;
        Ok(identity)
    }

    /// Returns the 24-word recovery phrase for [`import`](Self::import).
    pub fn phrase(&self) -> Zeroizing<String> {
        phrase::of(&self.keypair.seed())
    }

    /// Replaces the identity file in `data_dir`, sealed if there is a `passphrase`. The caller must
    /// hold the data directory's lock.
    ///
    /// Sealing cannot erase traces that an unsealed file has left on the disk.
    pub fn store(
        &self,
        data_dir: &Path,
        passphrase: Option<&Passphrase>,
        cost: Cost,
    ) -> Result<(), IdentityError> {
        let path = data_dir.join(FILE);
        let stored = self.to_stored(passphrase, cost)?;
        files::create_whole(&path, stored.to_text().as_bytes())
            .map_err(|source| IdentityError::Io { path, source })
    }

    /// Returns the address of this identity.
    pub fn address(&self) -> Address {
        Address { peer: self.keypair.peer(), proof: self.proof }
    }

    fn of_seed(seed: &Zeroizing<[u8; 32]>, bits: u8) -> Self {
        let keypair = Keypair::from_seed(**seed);
        let proof = ProofOfWork::mine(keypair.peer(), bits);
        Self { keypair, proof }
    }

    fn to_stored(
        &self,
        passphrase: Option<&Passphrase>,
        cost: Cost,
    ) -> Result<Stored, IdentityError> {
        let seed = self.keypair.seed();
        let mut stored =
            Stored { peer: self.keypair.peer(), proof: self.proof, secret: Secret::Open(seed) };
        if let Some(passphrase) = passphrase {
            let (mut salt, mut nonce) = ([0; SALT_BYTES], [0; NONCE_BYTES]);
            fill(&mut salt)?;
            fill(&mut nonce)?;
            let seed = self.keypair.seed();
            let public_bytes = stored.public_bytes();
            let sealed = Sealed::seal(passphrase, cost, (salt, nonce), &seed, &public_bytes);
            stored.secret = Secret::Sealed(sealed);
        }
        Ok(stored)
    }
}

fn conflict_advice(path: &Path) -> &'static str {
    match path.ends_with(FILE) {
        true => "move it away if it is unusable, or choose another data directory",
        false => "use the key that wrote it, or choose another data directory",
    }
}

fn fill(bytes: &mut [u8]) -> Result<(), IdentityError> {
    getrandom::fill(bytes).map_err(|error| IdentityError::Io {
        path: PathBuf::from("the system's random number generator"),
        source: io::Error::other(error),
    })
}

/// Reads the file at `path`, if it exists.
fn read(path: &Path) -> Result<Option<Stored>, IdentityError> {
    let failed = |source| IdentityError::Io { path: path.to_owned(), source };
    let file = match fs::File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return path
                .parent()
                .map_or(Ok(()), crate::mount::check_links)
                .map(|()| None)
                .map_err(failed);
        }
        opened => opened.map_err(failed)?,
    };
    check_permissions(path, &file.metadata().map_err(failed)?)?;
    let mut bytes = Zeroizing::new(Vec::with_capacity(FILE_BYTES as usize));
    file.take(FILE_BYTES).read_to_end(&mut bytes).map_err(failed)?;
    let invalid = |what| IdentityError::Invalid { path: path.to_owned(), what };
    let text = user_file::text(&bytes).map_err(|_| invalid("it is not valid UTF-8"))?;
    let text = Zeroizing::new(text);
    // An editor may add or remove line breaks at the end.
    let text = Zeroizing::new([text.trim_end_matches('\n'), "\n"].concat());
    Stored::parse(&text).map(Some).map_err(invalid)
}

/// Reads a passphrase from the first line of `path`. Fails if other users can read the file.
pub fn read_passphrase(path: &Path) -> Result<Passphrase, IdentityError> {
    const BYTE_ORDER_MARK: u16 = 0xfeff;
    let failed = |source| IdentityError::Io { path: path.to_owned(), source };
    let file = fs::File::open(path).map_err(failed)?;
    check_permissions(path, &file.metadata().map_err(failed)?)?;
    let bytes = Zeroizing::new(user_file::bytes_from(file, user_file::TEXT_BYTES).map_err(failed)?);
    let undecoded = str::from_utf8(&bytes).ok();
    // An identity stored by 0.8.0 may be sealed with a file in UTF-16 that lacks the mark.
    let mark = match bytes[..] {
        [_, 0, ..] => Some(BYTE_ORDER_MARK.to_le_bytes()),
        [0, _, ..] => Some(BYTE_ORDER_MARK.to_be_bytes()),
        _ => None,
    };
    let marked = Zeroizing::new([mark.as_slice().as_flattened(), &bytes].concat());
    let text = Zeroizing::new(match undecoded {
        // A passphrase may contain control characters, which `text` would refuse or convert.
        Some(_) => String::from_utf8_lossy(&Zeroizing::new(decoded(&marked))).into_owned(),
        None => user_file::text(&marked).map_err(failed)?,
    });
    let line = Zeroizing::new(text.lines().next().unwrap_or_default().to_owned());
    let invalid = |_| IdentityError::Invalid {
        path: path.to_owned(),
        what: "its first line is not a passphrase",
    };
    let passphrase = Passphrase::new(line).map_err(invalid)?;
    Ok(match undecoded.and_then(|text| text.lines().next()) {
        Some(line) => passphrase.or_undecoded(line),
        None => passphrase,
    })
}

fn check_permissions(path: &Path, metadata: &fs::Metadata) -> Result<(), IdentityError> {
    match secret::exposed(path, metadata) {
        Some(mode) => Err(IdentityError::Exposed { path: path.to_owned(), mode }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use bitcraps_protocol::wire::Hash;

    use super::*;
    use crate::journal::{Origin, Recovery};

    #[test]
    fn identity_is_created_once_and_reloaded() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path().join("node");
        assert!(Identity::load(&data_dir, None).unwrap().is_none());
        let (made, is_new) = Identity::load_or_create(&data_dir, 4, None).unwrap();
        assert!(is_new);
        assert!(made.address().is_worth(4));
        let (found, is_new) = Identity::load_or_create(&data_dir, 4, None).unwrap();
        assert!(!is_new);
        assert_eq!(found.address(), made.address());
    }

    #[test]
    fn weak_proof_of_work_is_replaced_without_changing_the_key() {
        let directory = tempfile::tempdir().unwrap();
        let (cheap, _) = Identity::load_or_create(directory.path(), 0, None).unwrap();
        let (dear, is_new) = Identity::load_or_create(directory.path(), 8, None).unwrap();
        assert!(!is_new);
        assert!(dear.address().is_worth(8));
        assert_eq!(dear.keypair.peer(), cheap.keypair.peer());
        let found = Identity::load(directory.path(), None).unwrap().unwrap();
        assert_eq!(found.address(), dear.address());
    }

    const CHEAP: Cost = Cost { memory_kib: 8, passes: 1, lanes: 1 };

    fn passphrase(text: &str) -> Passphrase {
        Passphrase::new(Zeroizing::new(text.to_owned())).unwrap()
    }

    #[test]
    fn wrong_passphrase_tampering_and_absence_are_distinguished() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path();
        let (identity, _) = Identity::load_or_create(data_dir, 0, None).unwrap();
        identity.store(data_dir, Some(&passphrase("right")), CHEAP).unwrap();
        let outside = Identity::outside(data_dir).unwrap().unwrap();
        assert_eq!(outside, Outside { address: identity.address(), is_sealed: true });

        let load = |text: Option<&str>| Identity::load(data_dir, text.map(passphrase).as_ref());
        assert_eq!(load(Some("right")).unwrap().unwrap().address(), identity.address());
        assert!(matches!(load(None), Err(IdentityError::NeedsPassphrase { .. })));
        assert!(matches!(load(Some("wrong")), Err(IdentityError::WrongPassphrase { .. })));

        // An attacker with write access modifies the plaintext part and recomputes the checksum.
        let path = data_dir.join(FILE);
        let mut stored = read(&path).unwrap().unwrap();
        stored.proof = ProofOfWork(stored.proof.0 + 1);
        files::create_whole(&path, stored.to_text().as_bytes()).unwrap();
        assert!(matches!(load(Some("right")), Err(IdentityError::Tampered { .. })));
        fs::remove_file(&path).unwrap();
        assert!(load(Some("right")).unwrap().is_none());
    }

    #[test]
    fn every_changed_byte_of_the_file_is_reported() {
        let directory = tempfile::tempdir().unwrap();
        let data_dir = directory.path();
        let (identity, _) = Identity::load_or_create(data_dir, 0, None).unwrap();
        let path = data_dir.join(FILE);
        for sealing in [None, Some(passphrase("right"))] {
            identity.store(data_dir, sealing.as_ref(), CHEAP).unwrap();
            let bytes = fs::read(&path).unwrap();
            for position in 0..bytes.len() {
                for flip in [0x01, 0x20, 0x80] {
                    let mut changed = bytes.clone();
                    changed[position] ^= flip;
                    fs::write(&path, changed).unwrap();
                    let refused = Identity::load(data_dir, sealing.as_ref()).unwrap_err();
                    assert!(matches!(refused, IdentityError::Invalid { .. }), "{position}");
                }
            }
        }
    }

    #[test]
    fn recovery_phrase_restores_the_key_with_a_lost_journal() {
        let directory = tempfile::tempdir().unwrap();
        let (old, new) = (directory.path().join("old"), directory.path().join("new"));
        let (identity, _) = Identity::load_or_create(&old, 0, None).unwrap();
        let phrase = identity.phrase();
        assert_eq!(phrase.split(' ').count(), 24);
        let imported = Identity::import(&new, &phrase, 0, None).unwrap();
        assert_eq!(imported.keypair.peer(), identity.keypair.peer());
        assert!(!journal::directory(&new).exists());
        let again = Identity::import(&new, &phrase, 0, None);
        assert!(matches!(again, Err(IdentityError::Exists { .. })));
        let short = phrase.rsplit_once(' ').unwrap().0;
        let other = directory.path().join("other");
        let refused = Identity::import(&other, short, 0, None);
        assert!(matches!(refused, Err(IdentityError::BadPhrase(_))));
    }

    #[test]
    fn import_accepts_only_its_own_journal() {
        let directory = tempfile::tempdir().unwrap();
        let home = directory.path();
        let (identity, _) = Identity::load_or_create(home, 0, None).unwrap();
        let origin = Origin { network: Hash([1; 32]), peer: identity.keypair.peer() };
        let journal = journal::directory(home);
        Recovery::open(&journal, origin).unwrap().finish().unwrap();
        fs::remove_file(home.join(FILE)).unwrap();
        let stranger = Identity::import(home, &Identity::generate(0).unwrap().phrase(), 0, None);
        assert!(matches!(stranger, Err(IdentityError::Exists { path }) if path == journal));
        let imported = Identity::import(home, &identity.phrase(), 0, None).unwrap();
        assert!(!journal_is_lost(home, &imported));
    }

    /// Returns whether a start with `identity` in `data_dir` would treat its journal as lost.
    fn journal_is_lost(data_dir: &Path, identity: &Identity) -> bool {
        let origin = Origin { network: Hash([1; 32]), peer: identity.keypair.peer() };
        Recovery::open(&journal::directory(data_dir), origin).unwrap().opened().journal_lost
    }

    #[test]
    fn only_the_key_that_was_marked_as_new_begins_without_a_lost_journal() {
        let directory = tempfile::tempdir().unwrap();
        let (new, old) = (Identity::generate(0).unwrap(), Identity::generate(0).unwrap());
        assert!(journal_is_lost(directory.path(), &new));
        new.mark_as_new(directory.path()).unwrap();
        assert!(!journal_is_lost(directory.path(), &new));
        assert!(journal_is_lost(directory.path(), &old), "the marker names its key");

        let origin = Origin { network: Hash([1; 32]), peer: new.keypair.peer() };
        let journal = journal::directory(directory.path());
        Recovery::open(&journal, origin).unwrap().finish().unwrap();
        let refused = new.mark_as_new(directory.path()).unwrap_err();
        assert!(matches!(refused, IdentityError::Exists { path } if path == journal));
    }

    #[test]
    fn a_key_copied_or_imported_into_a_prepared_directory_has_lost_its_journal() {
        let directory = tempfile::tempdir().unwrap();
        let (old, new) = (directory.path().join("old"), directory.path().join("new"));
        let (identity, _) = Identity::load_or_create(&old, 0, None).unwrap();
        let (fresh, _) = Identity::load_or_create(&new, 0, None).unwrap();
        assert!(!journal_is_lost(&new, &fresh));
        fs::copy(old.join(FILE), new.join(FILE)).unwrap();
        let copied = Identity::load(&new, None).unwrap().unwrap();
        assert_eq!(copied.address(), identity.address());
        assert!(journal_is_lost(&new, &copied));

        // The import removes a marker that names no key, as written by `journal::prepare`.
        journal::prepare(&journal::directory(&new)).unwrap();
        assert!(!journal_is_lost(&new, &identity));
        fs::remove_file(new.join(FILE)).unwrap();
        let imported = Identity::import(&new, &identity.phrase(), 0, None).unwrap();
        assert!(journal_is_lost(&new, &imported));
    }

    #[test]
    fn passphrase_is_the_first_line_of_an_owner_only_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("passphrase");
        files::create_whole(&path, b"right\n").unwrap();
        assert!(read_passphrase(&path).unwrap().is("right"));
        files::create_whole(&path, b"\n").unwrap();
        assert!(matches!(read_passphrase(&path), Err(IdentityError::Invalid { .. })));
    }

    #[test]
    fn files_saved_on_windows_open_the_identity() {
        let directory = tempfile::tempdir().unwrap();
        let (data_dir, secret) = (directory.path(), directory.path().join("passphrase"));
        let (identity, _) = Identity::load_or_create(data_dir, 0, None).unwrap();
        let utf8 = |text: &str| format!("\u{feff}{}\r\n", text.replace('\n', "\r\n"));
        let utf16 = |text: &str| utf8(text).encode_utf16().flat_map(u16::to_le_bytes).collect();
        let opens = |sealing: &str, save: &dyn Fn(&str) -> Vec<u8>| {
            identity.store(data_dir, Some(&passphrase(sealing)), CHEAP).unwrap();
            let text = fs::read_to_string(data_dir.join(FILE)).unwrap();
            files::create_whole(&data_dir.join(FILE), &save(&text)).unwrap();
            files::create_whole(&secret, &save("right")).unwrap();
            Identity::load(data_dir, Some(&read_passphrase(&secret).unwrap())).is_ok()
        };
        assert!(opens("right", &utf16));
        for bytes_of in [u16::to_le_bytes, u16::to_be_bytes] {
            let unmarked: Vec<u8> = "right\r\n".encode_utf16().flat_map(bytes_of).collect();
            files::create_whole(&secret, &unmarked).unwrap();
            assert!(read_passphrase(&secret).unwrap().is("right"));
        }
        // Earlier releases took the byte order mark for a part of the passphrase.
        let results = ["right", "\u{feff}right", "wrong"]
            .map(|sealing| opens(sealing, &|text| utf8(text).into()));
        assert_eq!(results, [true, true, false]);
    }

    #[test]
    #[cfg(unix)]
    fn a_key_that_others_can_read_is_refused() {
        use std::os::unix::fs::PermissionsExt as _;
        let directory = tempfile::tempdir().unwrap();
        Identity::load_or_create(directory.path(), 0, None).unwrap();
        let path = directory.path().join(FILE);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        let refused = Identity::load(directory.path(), None).unwrap_err();
        assert!(matches!(refused, IdentityError::Exposed { mode: 0o640, .. }), "{refused}");
    }

    #[test]
    fn a_journal_without_its_key_gets_no_new_key() {
        let directory = tempfile::tempdir().unwrap();
        let journal = journal::directory(directory.path());
        fs::create_dir_all(&journal).unwrap();
        fs::write(journal.join("00000000000000000000.journal"), "").unwrap();
        let refused = Identity::load_or_create(directory.path(), 0, None).unwrap_err();
        assert!(matches!(refused, IdentityError::Missing { .. }), "{refused}");
    }
}
